//! Tests that no check passes while a guard may live on, and that ordinary code leaves no doubt.

use interlock_claims::{ControlMode, Manifest, run_builds};
use interlock_source::{Edition, Sources, Workspace};

const ITEMS: &str = "
use std::cell::RefCell;
use std::mem::{forget, swap};
use std::pin::pin;
use std::sync::{Mutex, MutexGuard};
type Guard<'a> = MutexGuard<'a, Option<u32>>;
pub struct State { mutex: Mutex<Option<u32>>, map: dashmap::DashMap<u32, other::Row>, cell: RefCell<u32>, raw: parking_lot::RawMutex }
struct Wrapper<T>(T);
struct Holder<'a> { guard: Guard<'a> }
impl<T> Wrapper<T> { fn lose(self) { forget(self) } }
impl Holder<'_> { fn lose(self) { forget(self) } fn finish(self) {} }
trait Wrap: Sized { fn wrap(self) -> Wrapper<Self> { Wrapper(self) } }
impl<T> Wrap for T {}
fn lose<T>(value: T) -> Option<T> { forget(value); None }
async fn lose_later<T>(value: T) { forget(value) }
fn capture(guard: Guard<'_>) { forget(move || guard.is_some()) }
fn in_array(state: &State) -> [Guard<'_>; 1] { [LOCK] }
fn in_error(state: &State) -> Result<(), Guard<'_>> { Err(LOCK)?; Ok(()) }
fn finish(mut guard: Guard<'_>, rows: &mut other::Rows<u8>, then: impl Fn()) -> other::Result<u8> {
    (0..2).for_each(|n| *guard = Some(n));
    other::done()
}
";

/// A lock of `State`, and a statement that acquires it.
type Lock = (&'static str, &'static str);

const MUTEX: Lock = ("mutex", "drop(LOCK);");
const MAP: Lock = ("map", "drop(state.map.get_mut(&1));");
const CELL: Lock = ("cell", "drop(state.cell.borrow_mut());");

/// Asserts the status of a check against double locking, for each body followed by an acquisition.
/// The bodies that use only `std` were compiled and run to learn whether the lock is still held.
#[track_caller]
fn check((lock, acquire): Lock, expected: &str, bodies: &[&str]) {
    let manifest = format!(
        "[target]\npath = '.'\n[[claim]]\nid = 'c'\ntitle = 't'\n[[claim.check]]\n\
         kind = 'lock-not-acquired-while'\nlock = 'State::{lock}'\nwithin = 'run'\n"
    );
    let manifest = Manifest::parse("audit.toml", &manifest).unwrap();

    let status = |body: &str| {
        let text = format!(
            "{ITEMS} pub async fn run(state: &State, flag: bool) {{ {acquire} {body} {acquire} }}"
        );
        let text = text.replace("LOCK", "state.mutex.lock().unwrap()");
        let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2024, &text));
        assert_eq!(workspace.coverage().unparsed, []);
        let mut audit = run_builds(&manifest, &[&workspace], ControlMode::Skip, &mut |_| ());
        audit.claims.remove(0).checks.remove(0).outcome.status
    };
    let statuses = bodies.iter().map(|body| (*body, status(body)));
    let wrong: Vec<_> = statuses
        .filter(|(_, status)| status.word() != expected)
        .collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_let_extends_the_temporaries_that_its_value_borrows() {
    check(
        MUTEX,
        "fail",
        &[
            "let x = Some(&*LOCK);",
            "let _ = Wrapper((1, &LOCK));",
            "let x = if flag { &Some(&LOCK) } else { return };",
            "let x = std::panic::AssertUnwindSafe(&LOCK);",
            "let x = ..&*LOCK;",
            "let x = std::ptr::addr_of!(*LOCK);",
            "let x = format_args!(\"{:?}\", LOCK);",
            "let x = Some(format_args!(\"{a:?}\", a = *LOCK));",
            "let x = pin!(Some(&LOCK));",
            "let x = &[LOCK][0];",
            "let x = &*{ LOCK };",
            "let x = &*(LOCK as Guard);",
            "let x = &*dbg!(LOCK);",
            "let take = || LOCK; let x = &*take();",
        ],
    );
}

#[test]
fn other_temporaries_end_with_their_statement() {
    check(
        MUTEX,
        "pass",
        &[
            "let x = Some(*LOCK);",
            "let x = Some(LOCK.is_some());",
            "let x = format_args!(\"{}\", LOCK.is_some());",
            "let x = format_args!(\"{:?}\", LOCK).to_string();",
            "let x = pin!(LOCK.is_some());",
            "let x = &[&LOCK][0];",
            "let x = other::to_json(&*LOCK);",
            "let x = serde_json::json!({\"a\": *LOCK, \"b\": *LOCK});",
        ],
    );
}

#[test]
fn a_guard_is_followed_through_the_macros_and_leaks_of_std() {
    check(
        MUTEX,
        "fail",
        &[
            "let x = [LOCK; 1];",
            "let x = dbg!(1, LOCK);",
            "let x = pin!(LOCK); drop(x);",
            "Box::leak(Box::new(LOCK));",
            "vec![LOCK].leak();",
            "let mut x = None; { let mut y = Some(LOCK); swap(&mut x, &mut y); }",
            "let x = vec![LOCK].into_iter();",
            "let x = in_array(state);",
            "cfg_select! { false => {} _ => { let x = LOCK; } }",
        ],
    );
    check(
        MAP,
        "fail",
        &["for row in (&state.map).into_iter() { state.map.remove(&1); }"],
    );
}

#[test]
fn a_guard_may_live_on_in_a_construct_without_a_rule() {
    check(
        MUTEX,
        "unresolved",
        &[
            "let x = std::num::Wrapping(&LOCK);",
            "let x = vec![std::rc::Rc::new(LOCK); 2];",
            "other::keep!(LOCK);",
            "let x = other::borrow!(*LOCK);",
            "other::declare! { let x = LOCK; }",
            "let x = LOCK; tokio::pin!(x); drop(x);",
            "let guard = LOCK; let x = pin!(async move { drop(guard) }); drop(x);",
            "cfg_select! { _ => { use std::mem; let x = LOCK; } }",
        ],
    );
}

#[test]
fn a_guard_may_live_on_in_a_library() {
    check(
        MUTEX,
        "unresolved",
        &[
            "let x = flag.then_some(LOCK);",
            "let x = std::io::Cursor::new(LOCK);",
            "Box::into_raw(Box::new(LOCK));",
            "let x: &std::cell::OnceCell<Guard> = other::cell(); x.set(LOCK);",
            "let mut x = std::collections::HashMap::new(); x.entry(1).or_insert(LOCK);",
            "let mut x = Vec::new(); { let mut y = vec![LOCK]; x.append(&mut y); }",
            "let mut x = vec![LOCK]; x.truncate(1);",
            "let mut x = vec![Some(LOCK), None]; x.pop();",
            "let x: Box<_> = Some(LOCK).map(|guard| guard.into()).unwrap();",
            "state.mutex.lock().map(forget);",
            "state.mutex.lock().map(std::mem::ManuallyDrop::new);",
        ],
    );
    check(
        MAP,
        "unresolved",
        &[
            "let x = state.map.iter().map(|row| *row.key()).peekable();",
            "let x: Vec<_> = state.map.iter().map(|row| other::wrap(row)).collect();",
            "let x = state.map.iter().fold(None, |_, row| Some(row));",
        ],
    );
}

#[test]
fn a_guard_may_live_on_in_a_workspace_function() {
    check(
        MUTEX,
        "unresolved",
        &[
            "Holder { guard: LOCK }.lose();",
            "Wrapper(LOCK).lose();",
            "drop(lose(LOCK));",
            "let later = lose_later(LOCK); later.await;",
            "capture(LOCK);",
            "let x = LOCK.wrap();",
            "let x = in_error(state);",
        ],
    );
}

#[test]
fn cloning_or_comparing_a_cell_borrows_it() {
    check(
        CELL,
        "fail",
        &[
            "{ let x = state.cell.borrow_mut(); state.cell.clone(); }",
            "{ let x = state.cell.borrow_mut(); state.cell == state.cell; }",
        ],
    );
}

#[test]
fn ordinary_uses_of_a_guard_leave_no_doubt() {
    check(
        MUTEX,
        "pass",
        &[
            "{ let x = state.mutex.lock().unwrap_or_else(|error| error.into_inner()); }",
            "{ let x = state.mutex.lock().map_err(other::Error::from)?; }",
            "{ let x = state.mutex.lock().or(Err(()))?; }",
            "let x = state.mutex.lock().map(|guard| *guard).unwrap_or_default();",
            "state.mutex.lock().map(drop).ok();",
            "let mut x: Option<Guard> = None; x = Some(LOCK); drop(x);",
            "swap(&mut *LOCK, &mut None);",
            "Holder { guard: LOCK }.finish();",
            "let x = finish(LOCK, &mut other::Rows::<u8>::new(), || ());",
            "let guard = LOCK; let end = async move || drop(guard); end().await;",
        ],
    );
    check(
        MAP,
        "pass",
        &[
            "let x = state.map.get(&1).map(|row| row.name());",
            "let x = state.map.get(&1).map_or(other::none(), |row| row.name());",
            "let x: Vec<_> = state.map.iter().filter_map(|row| row.name()).take(3).collect();",
            "let x = state.map.iter().map(|row| row.name()).max();",
            "let mut x = Vec::new(); x.extend(state.map.iter().map(|row| row.name()));",
            "state.map.entry(1).or_insert(other::row());",
        ],
    );
}

#[test]
fn a_scope_guard_may_run_while_a_panic_unwinds() {
    check(
        MUTEX,
        "unresolved",
        &[
            "{ let x; let y = scopeguard::guard_on_unwind((), |_| drop(LOCK)); x = LOCK; assert!(flag); }",
        ],
    );
}

#[test]
fn a_raw_lock_may_outlive_the_function_that_takes_it() {
    let body = "fn take(state: &State) { state.raw.lock(); } take(state); take(state);";
    let raw = ("raw", "state.raw.lock(); unsafe { state.raw.unlock() };");
    check(raw, "unresolved", &[body]);
}

#[test]
fn the_definition_of_a_macro_that_is_off_leaves_a_doubt() {
    let body = "#[cfg(feature = \"off\")] macro_rules! again { () => { drop(LOCK) } }
        #[cfg(not(feature = \"off\"))] macro_rules! again { () => { () } }
        { let guard = LOCK; again!(); }";
    check(MUTEX, "unresolved", &[body]);
}
