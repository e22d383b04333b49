//! Tests of closures, futures and guards that are passed to other code, or that it returns.

use interlock_lints::{Certainty, Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const HEAD: &str = "
use std::{cell::RefCell, collections::HashMap, future::Future, ops::Deref, pin::Pin, sync::Arc};
use parking_lot::{Mutex, MutexGuard, RwLock};
type M = Mutex<u32>;
type Job = Pin<Box<dyn Future<Output = ()>>>;
async fn step(n: u32) {}
async fn work(m: &tokio::sync::Mutex<u32>) { *m.lock().await += 1; step(1).await; }
pub struct Room { gate: M }
impl Room { fn open(&self) -> u32 { *self.gate.lock() } }
";

/// Returns each finding as its lint, followed by its assumption if it has one.
fn findings(text: &str) -> Vec<String> {
    let sources = Sources::of_text("example", Edition::E2021, &format!("{HEAD}{text}"));
    let workspace = Workspace::analyse(sources);
    assert_eq!(workspace.coverage().unparsed, []);
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    let about_locks = report
        .findings
        .iter()
        .filter(|finding| finding.lint.id != "dropped-task-handle");
    about_locks
        .map(|finding| match &finding.certainty {
            Certainty::Assumed(assumption) => format!("{}: {assumption}", finding.lint.id),
            _ => finding.lint.id.to_owned(),
        })
        .collect()
}

/// Checks that `text` has one finding that starts with `expected`, and none after replacing `bug`
/// with `fix`.
#[track_caller]
fn check(text: &str, expected: &str, (bug, fix): (&str, &str)) {
    let found = findings(text);
    assert!(
        found.len() == 1 && found[0].starts_with(expected),
        "{found:?}"
    );
    assert!(text.contains(bug));
    assert_eq!(findings(&text.replace(bug, fix)), [""; 0]);
}

#[test]
fn a_callee_holds_a_guard_passed_by_value_until_it_drops_it() {
    for (generics, ty) in [
        ("", "MutexGuard<u32>"),
        ("<G>", "G"),
        ("<G: Deref>", "G"),
        ("", "impl Deref<Target = u32>"),
    ] {
        let text = format!(
            "fn g{generics}(held: {ty}, m: &M) {{ /**/ *m.lock() += 1; }} pub fn f(m: &M) {{ g(m.lock(), m) }}"
        );
        check(&text, "reentrant-lock", ("/**/", "drop(held);"));
        check(&text, "reentrant-lock", ("/**/", "outside::keep(held);"));
    }
    let tuple = "fn g((n, held): (u8, MutexGuard<u32>), m: &M) { /**/ *m.lock() += 1; } pub fn f(m: &M) { g((1, m.lock()), m) }";
    check(tuple, "reentrant-lock", ("/**/", "drop(held);"));
}

#[test]
fn a_guard_passed_by_value_is_released_after_the_call_and_for_callbacks() {
    assert_eq!(
        findings(
            "fn g(held: MutexGuard<u32>) {} pub fn f(m: &M) { let held = m.lock(); g(held); *m.lock() += 1; }"
        ),
        [""; 0]
    );
    assert_eq!(
        findings(
            "fn g(held: MutexGuard<u32>, then: impl Fn()) { drop(held); then() } pub fn f(m: &M) { g(m.lock(), || *m.lock() += 1) }"
        ),
        [""; 0]
    );
}

#[test]
fn the_future_of_an_async_fn_holds_its_guard_arguments() {
    let text = "async fn g(held: MutexGuard<'_, u32>) {} pub async fn f(m: &M) { let later = g(m.lock()); *m.lock() += 1; later.await; }";
    check(
        text,
        "reentrant-lock",
        (
            "*m.lock() += 1; later.await;",
            "later.await; *m.lock() += 1;",
        ),
    );
}

#[test]
fn a_function_that_only_creates_a_future_does_nothing() {
    for (ty, value) in [
        ("Job", "Box::pin(async {})"),
        ("impl Future<Output = ()>", "async {}"),
        ("impl Future<Output = ()>", "step(1)"),
        ("Until", "Until"),
    ] {
        let text = format!(
            "pub struct Until; impl Future for Until {{ type Output = (); }} fn g() -> {ty} {{ /**/ {value} }} pub async fn f() {{ g(); }}"
        );
        check(&text, "unawaited-future", ("g();", "g().await;"));
        check(&text, "unawaited-future", ("/**/", "outside::start();"));
    }
}

#[test]
fn a_future_of_a_workspace_type_may_be_stored() {
    let text = "pub struct Until; impl Future for Until { type Output = (); } fn g() -> Until { Until }
        pub async fn f(n: Option<u8>) { let later = g(); let other = n.map(|_| g()); outside::both(later, other).await; }";
    assert_eq!(findings(text), [""; 0]);
}

#[test]
fn futures_from_closures_and_wrappers_can_be_forgotten() {
    for (value, fix) in [
        ("callback(1)", "callback(1).await"),
        ("(async |n: u32| {})(1)", "(async |n: u32| {})(1).await"),
        ("n.map(|n| step(n))", "n.map(|n| step(n)).unwrap().await"),
        ("async { step(1) }.await", "async { step(1) }.await.await"),
        (
            "tokio::time::timeout(d, step(1))",
            "tokio::time::timeout(d, step(1)).await",
        ),
        (
            "tokio::task::spawn_blocking(|| step(1)).await",
            "tokio::task::spawn_blocking(|| step(1)).await.unwrap().await",
        ),
        (
            "std::thread::spawn(|| async {})",
            "std::thread::spawn(|| async {}).join().unwrap().await",
        ),
    ] {
        let text = format!(
            "pub async fn f<F: Fn(u32) -> R, R: Future>(callback: F, n: Option<u32>, d: std::time::Duration) {{ let _ = {value}; }}"
        );
        check(&text, "unawaited-future", (value, fix));
    }
}

#[test]
fn a_future_that_select_borrows_keeps_its_place_in_the_queue() {
    for first in ["work(m)", "m.lock()"] {
        let text = format!(
            "pub async fn f(m: &tokio::sync::Mutex<u32>) {{
            let mut first = Box::pin({first});
            tokio::select! {{ _ = &mut first => {{}} _ = step(1) => {{ /**/ work(m).await }} }}
        }}"
        );
        let expected = "reentrant-lock: `first` holds this lock or is queued for it";
        check(&text, expected, ("&mut first", "first"));
        check(&text, expected, ("/**/", "drop(first);"));
    }
}

#[test]
fn the_precondition_of_a_select_branch_runs() {
    let text = "pub fn f(m: &M) { let held = m.lock(); futures::select! { _ = step(1), if *m.lock() > 0 => {} } }";
    assert!(findings(text).contains(&"reentrant-lock".to_owned()));
}

#[test]
fn an_unknown_function_is_assumed_to_run_a_closure_that_borrows() {
    let text = "pub fn f(m: &M) { let held = m.lock(); outside::retry(|| *m.lock() += 1); }";
    let expected = "reentrant-lock: `outside::retry` runs the closure before it returns";
    check(text, expected, ("retry", "spawn_scoped"));

    let owning = "pub fn f(m: Arc<M>) { let own = m.clone(); let held = m.lock(); outside::retry(move || *own.lock() += 1); }";
    assert_eq!(findings(owning), [""; 0]);
}

#[test]
fn a_function_passed_by_name_gets_the_receivers_content() {
    let text =
        "pub fn f(a: &Room, b: &Room) { let held = a.gate.lock(); Some(a).map(Room::open); }";
    check(text, "reentrant-lock", ("Some(a)", "Some(b)"));
}

#[test]
fn a_guard_that_a_closure_returns_stays_in_the_result() {
    let option =
        "pub fn f(m: &M, n: Option<u32>) { let held = n.map(|_| m.lock()); *m.lock() += 1; }";
    check(option, "reentrant-lock", ("|_| m.lock()", "|_| *m.lock()"));

    let list = "pub fn f(map: &dashmap::DashMap<u8, u8>, keys: &[u8]) {
        let hits: Vec<_> = keys.iter().filter_map(|key| map.get(key)).collect();
        map.insert(1, 1);
    }";
    check(
        list,
        "dashmap-guard-reentry",
        (".collect()", ".map(|hit| *hit).collect()"),
    );
}

#[test]
fn collect_keeps_the_element_type() {
    for (rooms, first) in [
        (
            "let rooms: Vec<_> = all.iter().cloned().collect();",
            "&rooms[0]",
        ),
        ("let rooms = all.iter().collect::<Vec<_>>();", "rooms[0]"),
        (
            "let rooms: HashMap<_, _> = all.iter().map(|room| (1, room.clone())).collect();",
            "rooms.get(&1).unwrap()",
        ),
        (
            "let rooms = all.iter().map(|room| Some(room.clone())).collect::<Option<Vec<_>>>().unwrap();",
            "&rooms[0]",
        ),
    ] {
        let text = format!(
            "pub fn f(all: &[Arc<Room>]) {{ {rooms} let room = {first}; let held = room.gate.lock(); room.open(); }}"
        );
        check(
            &text,
            "reentrant-lock",
            ("room.open();", "drop(held); room.open();"),
        );
    }
}

#[test]
fn clones_collected_from_a_map_hold_no_guard() {
    let text = "pub trait Peer {} pub fn f(map: &dashmap::DashMap<u8, Arc<dyn Peer>>) {
        let peers: Vec<_> = map.iter().map(|peer| peer.value().clone()).collect();
        map.clear();
    }";
    assert_eq!(findings(text), [""; 0]);
}

#[test]
fn unit_structs_and_cleared_options_run_their_drop() {
    let head = "static N: M = Mutex::new(0); pub struct Unit; impl Drop for Unit { fn drop(&mut self) { *N.lock() -= 1; } }";
    for statement in ["let _unit = Unit;", "*slot = None;"] {
        let text = format!(
            "{head} pub fn f(slot: &mut Option<Unit>) {{ let held = N.lock(); /**/ {statement} }}"
        );
        check(&text, "reentrant-lock", ("/**/", "drop(held);"));
    }
}

#[test]
fn a_cell_that_is_borrowed_twice_panics() {
    let text = "pub fn f(cell: &RefCell<u32>) { let first = cell.borrow_mut(); let second = cell.borrow(); }";
    check(text, "reentrant-lock", ("borrow_mut", "borrow"));
}

#[test]
fn an_upgradable_read_admits_a_read_but_no_second_upgradable_read() {
    let text = "pub struct S { l: RwLock<u32> } impl S {
        pub fn f(&self) { let first = self.l.upgradable_read(); let second = self.l.upgradable_read(); }
        pub fn set(&self) { *self.l.write() = 1; }
    }";
    check(
        text,
        "reentrant-lock",
        ("second = self.l.upgradable_read", "second = self.l.read"),
    );
}

#[test]
fn an_assumption_names_the_trait_call_and_the_surest_path_is_shown() {
    let text = "pub trait Visit { fn visit(&self, room: &Room); }
        pub struct A; impl Visit for A { fn visit(&self, room: &Room) { room.open(); } }
        pub struct B; impl Visit for B { fn visit(&self, room: &Room) {} }
        fn far(room: &Room) { farther(room) } fn farther(room: &Room) { farthest(room) } fn farthest(room: &Room) { room.open(); }
        fn both(room: &Room, guest: &dyn Visit) { /**/ guest.visit(room); }
        pub fn f(room: &Room, guest: &dyn Visit) { let held = room.gate.lock(); both(room, guest); }";
    assert_eq!(
        findings(text),
        [
            "reentrant-lock: the call of `example::Visit::visit` runs `example::A::visit`, one of 2 implementations"
        ]
    );
    assert_eq!(
        findings(&text.replace("/**/", "far(room);")),
        ["reentrant-lock"]
    );
}

#[test]
fn a_method_call_never_means_a_function_without_self() {
    let text = "pub fn f(map: Arc<dashmap::DashMap<u8, u8>>) { let held = map.get_mut(&1); map.remove(&1); }";
    check(
        text,
        "dashmap-guard-reentry",
        ("map.remove", "drop(held); map.remove"),
    );
}

#[test]
fn two_clones_of_a_map_are_two_maps() {
    let text = "pub fn f(map: &dashmap::DashMap<u8, u8>) { let (a, b) = (map.clone(), map.clone()); let held = a.get(&1); a.remove(&1); }";
    check(text, "dashmap-guard-reentry", ("a.remove", "b.remove"));
}

#[test]
fn then_of_a_bool_runs_its_closure() {
    let text = "pub fn f(m: &M, on: bool) { let held = m.lock(); on.then(|| *m.lock()); }";
    check(text, "reentrant-lock", ("on.then", "drop(held); on.then"));
}

#[test]
fn futures_that_are_passed_on_or_may_have_started_are_not_reported() {
    for statement in [
        "n.map(|n| step(n)).map(tokio::spawn);",
        "for next in n.map(|n| step(n)) { next.await; }",
        "let ref mut next = boxed(); next.await;",
        "logged();",
    ] {
        let text = format!(
            "fn boxed() -> Job {{ Box::pin(async {{}}) }}
            fn logged() -> Job {{ println!(\"started\"); Box::pin(async {{}}) }}
            pub async fn f(n: Option<u32>) {{ {statement} }}"
        );
        assert_eq!(findings(&text), [""; 0], "{statement}");
    }
}

#[test]
fn lazy_adapters_and_pools_do_not_run_their_closure_in_place() {
    let text = "pub fn f(m: &M, x: outside::X) { let held = m.lock(); x.retry(|_| *m.lock()); }";
    for deferring in ["map_ok", "take_while", "execute"] {
        check(text, "reentrant-lock", ("retry", deferring));
    }
}

#[test]
fn a_clone_of_a_cell_is_another_cell() {
    let text = "#[derive(Clone)] pub struct D { c: RefCell<u32> }
        pub fn f(a: &D) { let b = a; let first = b.c.borrow_mut(); let second = a.c.borrow(); }";
    check(text, "reentrant-lock", ("let b = a;", "let b = a.clone();"));
}

#[test]
fn a_future_that_preconditions_exclude_holds_nothing() {
    let text = "pub async fn f(m: &tokio::sync::Mutex<u32>, on: bool) {
        let mut first = Box::pin(work(m));
        tokio::select! { _ = &mut first, if on => {} _ = step(1) /**/ => work(m).await }
    }";
    check(text, "reentrant-lock", ("/**/", ", if !on"));
}

/// Returns a function that runs `code` with a future `first` that locks `m`.
fn with_first(code: &str) -> String {
    format!(
        "async fn at_once(n: u8) {{ let a = n; let b = a; }}
        pub async fn f(m: &tokio::sync::Mutex<u32>, d: std::time::Duration, mut done: bool) {{
            use tokio::time::{{sleep, timeout}};
            let mut first = Box::pin(work(m));
            {code}
        }}"
    )
}

#[test]
fn a_future_behind_a_ready_branch_of_a_biased_select_is_never_polled() {
    for ready in ["async {}", "std::future::ready(())", "at_once(1)"] {
        let text = with_first(&format!(
            "tokio::select! {{ /**/ _ = {ready} => work(m).await, _ = &mut first => {{}} }}"
        ));
        check(&text, "reentrant-lock", ("/**/", "biased;"));
        let waiting = text.replace("/**/", "biased;").replace(ready, "sleep(d)");
        check(&waiting, "reentrant-lock", ("sleep(d)", ready));
    }
}

#[test]
fn a_finished_future_holds_nothing() {
    let text = with_first(
        "/**/ loop { tokio::select! {
            biased;
            _ = &mut first, if !done => done = true,
            _ = sleep(d) => if d.is_zero() { work(m).await },
        } }",
    );
    check(&text, "reentrant-lock", ("d.is_zero()", "done"));
    check(&text, "reentrant-lock", ("!done", "false"));
    check(&text, "reentrant-lock", ("/**/", "first.as_mut().await;"));
}

#[test]
fn a_borrowed_future_is_parked_until_the_handler_uses_it() {
    let bug = "work(m).await; first.await;";
    let text = with_first(&format!(
        "tokio::select! {{ _ = &mut first => {{}} _ = sleep(d) => {{ {bug} }} }}"
    ));
    for fix in [
        "first.await; work(m).await;",
        "tokio::join!(work(m), first);",
        "tokio::join!(work(m), async { first.await });",
        "first = Box::pin(work(m)); work(m).await;",
    ] {
        check(&text, "reentrant-lock", (bug, fix));
    }
}

#[test]
fn a_future_that_a_timeout_borrows_is_parked_after_the_time_out() {
    for (code, fix) in [
        ("if T.is_err() { W }", ("is_err", "is_ok")),
        ("if T.is_ok() {} else { W }", ("is_ok", "is_err")),
        ("if !T.is_ok() { W }", ("&mut first", "first")),
        ("while T.is_err() { W }", ("is_err", "is_ok")),
        ("if let Err(_) = T { W }", ("Err", "Ok")),
        ("match T { Err(_) => { W } _ => {} }", ("Err", "Ok")),
        ("let Ok(_) = T else { W; return };", ("Ok(_)", "Ok(1)")),
    ] {
        let code = code.replace('T', "timeout(d, &mut first).await");
        let text = with_first(&code.replace('W', "work(m).await"));
        check(&text, "reentrant-lock: `first` holds this lock", fix);
    }
}

#[test]
fn an_adapter_that_is_kept_does_not_run_its_closure_in_place() {
    for (receiver, method) in [
        ("list.iter()", "update"),
        ("list.iter()", "pad_using"),
        ("x", "update"),
    ] {
        let text = format!(
            "pub fn f(m: &M, list: Vec<u8>, x: outside::X) {{
                let held = m.lock(); /**/ {receiver}.{method}(|_| *m.lock()).rest();
            }}"
        );
        check(&text, "reentrant-lock", ("/**/", "let later ="));
    }
    let text = "pub fn f(m: &M, list: Vec<u8>) { let held = m.lock(); let all = list.iter().sorted_by_key(|_| *m.lock()); }";
    check(text, "reentrant-lock", ("sorted_by_key", "unique_by"));
}

#[test]
fn a_callee_holds_an_optional_guard_until_it_uses_it() {
    let text = "fn g(held: Option<MutexGuard<u32>>, m: &M) { *m.lock() += 1; } pub fn f(m: &M) { g(Some(m.lock()), m) }";
    check(text, "reentrant-lock", ("Some(m.lock())", "None"));
    for fix in [
        "drop(held); *m.lock() += 1;",
        "let own = held.unwrap_or_else(|| m.lock());",
        "let is_free = held.is_none(); if is_free { *m.lock() += 1; }",
    ] {
        check(text, "reentrant-lock", ("*m.lock() += 1;", fix));
    }
}

#[test]
fn an_upgradeable_read_of_spin_joins_readers_but_keeps_new_ones_out() {
    let bug = "let a = l.upgradeable_read(); let b = l.read();";
    let text = format!("pub fn f(l: &spin::RwLock<u8>) {{ {bug} }}");
    for fix in [
        "let b = l.read(); let a = l.upgradeable_read();",
        "let a = l.upgradeable_read().downgrade(); let b = l.read();",
        "let a = l.upgradeable_read(); let b = a.upgrade();",
    ] {
        check(&text, "reentrant-lock", (bug, fix));
    }
}

#[test]
fn a_future_that_a_joined_thread_returns_can_be_forgotten() {
    for rest in [".unwrap();", ".map(|_| ()).unwrap();"] {
        let text = format!("pub async fn f() {{ std::thread::spawn(|| async {{}}).join(){rest} }}");
        check(&text, "unawaited-future", (rest, ".unwrap().await;"));
        check(
            &text,
            "unawaited-future",
            (rest, ".map(|job| outside::run(job));"),
        );
    }
}

#[test]
fn a_possible_task_handle_or_a_reference_is_not_parked() {
    let text = with_first(
        "let mut second = first; if timeout(d, &mut second).await.is_err() { work(m).await }",
    );
    for fix in [
        "= outside::spawn(first);",
        "= &mut first;",
        "= first.as_mut();",
    ] {
        check(&text, "reentrant-lock", ("= first;", fix));
    }
}
