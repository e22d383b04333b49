//! Tests that lock types defined in the workspace are recognised by the guards that their methods
//! return.

use interlock_lints::{Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const SPIN: &str = "
use std::{cell::UnsafeCell, ops::{Deref, DerefMut}, sync::{LockResult, Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard}};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
pub struct Spin<T> { taken: AtomicBool, value: UnsafeCell<T> }
pub struct SpinGuard<'a, T> { of: &'a Spin<T> }
impl<T> Spin<T> {
    pub fn lock_irq(&self) -> SpinGuard<'_, T> { while self.taken.swap(true, Ordering::Acquire) {} SpinGuard { of: self } }
    pub fn try_lock(&self) -> Option<SpinGuard<'_, T>> { (!self.taken.swap(true, Ordering::Acquire)).then(|| SpinGuard { of: self }) }
}
impl<T> Deref for SpinGuard<'_, T> { type Target = T; fn deref(&self) -> &T { unsafe { &*self.of.value.get() } } }
impl<T> DerefMut for SpinGuard<'_, T> { fn deref_mut(&mut self) -> &mut T { unsafe { &mut *self.of.value.get() } } }
impl<T> Drop for SpinGuard<'_, T> { fn drop(&mut self) { self.of.taken.store(false, Ordering::Release) } }
pub struct Fair<T> { inner: RwLock<T>, n_waiting: AtomicUsize, last: Mutex<Option<u32>> }
impl<T> Fair<T> {
    pub fn read(&self) -> LockResult<RwLockReadGuard<'_, T>> { self.inner.read() }
    pub fn write(&self) -> LockResult<RwLockWriteGuard<'_, T>> { self.n_waiting.fetch_add(1, Ordering::Relaxed); let own = self.inner.write(); *self.last.lock().unwrap() = Some(1); own }
}
pub struct S { a: Spin<u32>, b: Spin<u32>, f: Fair<u32>, g: Fair<u32> }
";

/// Asserts which lints report `code`, and for which locks.
#[track_caller]
fn expect(code: &str, expected: &[(&str, &[&str])]) {
    let workspace = Workspace::analyse(Sources::of_text(
        "example",
        Edition::E2021,
        &format!("{SPIN}\n{code}\n"),
    ));
    assert_eq!(workspace.coverage().unparsed, []);
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );

    let found: Vec<(&str, Vec<&str>)> = report
        .findings
        .iter()
        .map(|finding| {
            (
                finding.lint.id,
                finding.locks.iter().map(String::as_str).collect(),
            )
        })
        .collect();
    let expected: Vec<(&str, Vec<&str>)> = expected
        .iter()
        .map(|(lint, locks)| (*lint, locks.to_vec()))
        .collect();
    assert_eq!(found, expected);
}

#[test]
fn a_type_that_gives_guards_of_its_parameter_is_a_lock() {
    let ab = "pub fn ab(&self) { let a = self.a.lock_irq(); let b = self.b.lock_irq(); }";
    let ba = "pub fn ba(&self) { let b = self.b.lock_irq(); let a = self.a.lock_irq(); }";
    let ring: (&str, &[&str]) = ("lock-order-inversion", &["example::S::a", "example::S::b"]);
    expect(&format!("impl S {{ {ab} {ba} }}"), &[ring]);
    expect(
        &format!(
            "impl S {{ {ab} {} }}",
            ba.replace("a.lock_irq", "a.try_lock")
        ),
        &[],
    );
}

#[test]
fn a_lock_around_a_lock_is_named_where_it_is_declared() {
    let fg = "pub fn fg(&self) { let f = self.f.write(); let g = self.g.write(); }";
    expect(&format!("impl S {{ {fg} }}"), &[]);
    let gf = "pub fn gf(&self) { let g = self.g.write(); let f = self.f.write(); }";
    expect(
        &format!("impl S {{ {fg} {gf} }}"),
        &[("lock-order-inversion", &["example::S::f", "example::S::g"])],
    );
}

#[test]
fn what_gives_no_guard_of_its_parameter_is_none() {
    let pool = "
pub struct Pool<T> { free: Vec<T> }
pub struct Taken<'a, T> { of: &'a Pool<T>, value: T }
impl<T> Deref for Taken<'_, T> { type Target = T; fn deref(&self) -> &T { &self.value } }
impl<T> Drop for Taken<'_, T> { fn drop(&mut self) {} }
impl<T> Pool<T> { pub fn take(&self) -> Taken<'_, T> { todo!() } pub fn lock(&self) -> bool { true } }
pub struct P { a: Pool<u32>, b: Pool<u32> }
impl P { pub fn f(&self) { let a = self.a.take(); let b = self.b.take(); let c = self.a.take(); self.a.lock(); } }";
    expect(pool, &[]);
}

#[test]
fn what_is_taken_out_of_guarded_data_is_not_the_guard() {
    let both = |takes: &str, ends: &str| {
        format!(
            "use std::sync::MutexGuard;
            pub struct Held<'a, T>(MutexGuard<'a, T>);
            impl<T> Deref for Held<'_, T> {{ type Target = T; fn deref(&self) -> &T {{ &self.0 }} }}
            impl<T> DerefMut for Held<'_, T> {{ fn deref_mut(&mut self) -> &mut T {{ &mut self.0 }} }}
            #[derive(Default)] pub struct Job {{ done: bool }}
            impl Drop for Job {{ fn drop(&mut self) {{ assert!(self.done); }} }}
            pub struct Desk {{ next: Option<Job>, all: Vec<Option<Job>> }}
            pub struct Shop {{ desk: Mutex<Desk>, till: Mutex<u32> }}
            impl Shop {{
                fn desk(&self) -> Held<'_, Desk> {{ Held(self.desk.lock().unwrap()) }}
                pub fn close(&self) {{ let mut desk = self.desk(); let job = {takes}; {ends}; *self.till.lock().unwrap() += 1; }}
                pub fn count(&self) {{ let till = self.till.lock().unwrap(); self.desk().all.len(); }}
            }}"
        )
    };
    let ring: (&str, &[&str]) = (
        "lock-order-inversion",
        &["example::Shop::desk", "example::Shop::till"],
    );
    for takes in [
        "desk.next.take()",
        "desk.all[0].take()",
        "std::mem::take(&mut desk.all)",
    ] {
        expect(&both(takes, "drop(desk)"), &[]);
        expect(&both(takes, "drop(job)"), &[ring]);
    }
}

#[test]
fn a_method_that_tries_waits_for_nobody() {
    let twice = |name: &str| {
        format!(
            "impl<T> Spin<T> {{ pub fn {name}(&self) -> Option<SpinGuard<'_, T>> {{ self.try_lock() }} }}
            impl S {{ pub fn f(&self) {{ let a = self.a.lock_irq(); let again = self.a.{name}(); }} }}"
        )
    };
    expect(&twice("write_try_lock"), &[]);
    expect(
        &twice("write_lock"),
        &[("reentrant-lock", &["example::S::a"])],
    );
}

#[test]
fn a_read_that_takes_a_closure_is_not_the_locks_own() {
    let twice = |argument: &str| {
        format!("pub fn f(l: &RwLock<u8>) {{ let n = l.read({argument}); l.write(); }}")
    };
    expect(&twice("|n| *n"), &[]);
    expect(&twice(""), &[("reentrant-lock", &["example::f::l"])]);
}
