//! Tests that a wrapper of a library's lock behaves like that lock, and is acquired where the
//! wrapper's methods are called.

use interlock_lints::{Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const LOCKS: &str = "
use std::{ops::Deref, sync::Arc, time::Duration};
use parking_lot::{MutexGuard, RwLockReadGuard, RwLockWriteGuard};
pub struct Timed<T>(parking_lot::Mutex<T>);
impl<T> Timed<T> {
    pub fn lock(&self) -> MutexGuard<'_, T> { self.lock_for(1) }
    pub fn lock_for(&self, secs: u64) -> MutexGuard<'_, T> {
        let limit = Duration::from_secs(secs);
        if cfg!(test) { self.0.try_lock_for(limit).unwrap_or_else(|| panic!()) } else { self.0.lock() }
    }
    pub fn if_free(&self) -> Option<MutexGuard<'_, T>> { self.0.try_lock() }
    pub fn touch(&self) { let own = self.0.lock(); }
}
pub struct Ranked<T> { rank: u8, inner: Timed<T> }
pub struct Entered<'a, T> { guard: MutexGuard<'a, T>, rank: u8 }
impl<T> Deref for Entered<'_, T> { type Target = T; fn deref(&self) -> &T { &self.guard } }
impl<T> Ranked<T> {
    pub fn lock(&self) -> Entered<'_, T> { let guard = self.inner.lock(); Entered { guard, rank: self.rank } }
}
pub struct Table<T>(parking_lot::RwLock<T>);
impl<T> Table<T> {
    pub fn read(&self) -> RwLockReadGuard<'_, T> { self.0.read() }
    pub fn peek(&self) -> RwLockReadGuard<'_, T> { self.0.read_recursive() }
    pub fn write(&self) -> RwLockWriteGuard<'_, T> { self.0.write() }
}
";

/// Asserts that the findings are exactly those named in the trailing `// lint-id` comments of
/// `code`.
#[track_caller]
fn expect(code: &str) {
    let text = format!("{LOCKS}\n{code}\n");
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    assert_eq!(workspace.coverage().unparsed, []);
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    let found: Vec<(u32, &str)> = report
        .findings
        .iter()
        .map(|finding| (finding.primary.span.range.start.line, finding.lint.id))
        .collect();
    let marks = (1..)
        .zip(text.lines())
        .filter_map(|(line, text)| Some((line, text.split_once("// ")?.1)));
    assert_eq!(found, marks.collect::<Vec<_>>());
}

#[test]
fn a_finding_stands_where_the_wrapper_is_called() {
    expect(
        "pub fn twice(a: &Timed<u32>) { let first = a.lock();
            let second = a.lock_for(2); // reentrant-lock
        }
        pub fn tried(a: &Timed<u32>) { let first = a.lock(); let second = a.if_free(); }",
    );
}

#[test]
fn other_methods_of_a_wrapper_reach_the_same_lock() {
    let code = |ends: &str| {
        format!(
            "pub struct S {{ a: Timed<u32> }} pub fn f(s: &S) {{ let a = s.a.lock(); {ends}; s.a.touch(); }}"
        )
    };
    let n_findings = |code: &str| {
        let workspace = Workspace::analyse(Sources::of_text(
            "example",
            Edition::E2021,
            &format!("{LOCKS}{code}"),
        ));
        run(
            &workspace,
            &LockGraph::build(&workspace),
            &Config::default(),
        )
        .findings
        .len()
    };

    assert_eq!(
        (n_findings(&code("drop(a)")), n_findings(&code(""))),
        (0, 1)
    );
}

#[test]
fn wrappers_with_further_fields_are_told_apart() {
    expect(
        "pub struct S { a: Ranked<u32>, b: Ranked<u32> }
        pub fn both(s: &S) { let a = s.a.lock(); let b = s.b.lock(); }
        pub fn twice(s: &S) { let a = s.a.lock();
            let again = s.a.lock(); // reentrant-lock
        }",
    );
}

#[test]
fn readers_queue_as_the_wrapped_operation_does() {
    expect(
        "pub struct S { t: Table<u32> }
        pub fn change(s: &S) { *s.t.write() += 1; }
        pub fn past(s: &S) { let first = s.t.read(); let second = s.t.peek(); }
        pub fn behind(s: &S) { let first = s.t.read();
            let second = s.t.read(); // recursive-read
        }",
    );
}

#[test]
fn a_guard_blocks_as_the_wrapped_one_does() {
    let code = |inner: &str, method: &str, mark: &str| {
        format!(
            "pub struct Own<T>(Arc<{inner}::Mutex<T>>); impl<T> Own<T> {{ pub {method} }}
            pub async fn twice(a: &Own<u32>) {{ let first = a.lock().await;
                let second = a.lock().await; {mark}
            }}"
        )
    };
    let awaits = "async fn lock(&self) -> tokio::sync::MutexGuard<'_, T> { self.0.lock().await }";
    expect(&code("tokio::sync", awaits, "// reentrant-lock"));
    expect(
        "pub struct Again<T>(parking_lot::ReentrantMutex<T>);
        impl<T> Again<T> { pub fn lock(&self) -> parking_lot::ReentrantMutexGuard<'_, T> { self.0.lock() } }
        pub fn twice(a: &Again<u32>) { let first = a.lock(); let second = a.lock(); }",
    );
}

#[test]
fn what_a_wrapper_does_beside_is_still_followed() {
    expect(
        "static LOG: parking_lot::Mutex<u32> = parking_lot::Mutex::new(0);
        pub struct Logged<T>(parking_lot::Mutex<T>);
        impl<T> Logged<T> { pub fn lock(&self) -> MutexGuard<'_, T> {
            *LOG.lock() += 1; // reentrant-lock
            self.0.lock()
        } }
        pub fn f(a: &Logged<u32>) { let log = LOG.lock(); let a = a.lock(); }",
    );
    expect(
        "static LOG: parking_lot::Mutex<u32> = parking_lot::Mutex::new(0);
        pub struct Logged<T>(parking_lot::Mutex<T>);
        pub struct Noted<'a, T>(MutexGuard<'a, T>);
        impl<T> Deref for Noted<'_, T> { type Target = T; fn deref(&self) -> &T { &self.0 } }
        impl<T> Drop for Noted<'_, T> { fn drop(&mut self) {
            *LOG.lock() += 1; // reentrant-lock
        } }
        impl<T> Logged<T> { pub fn lock(&self) -> Noted<'_, T> { Noted(self.0.lock()) } }
        pub fn f(a: &Logged<u32>) { let a = a.lock(); let log = LOG.lock(); drop(a); }",
    );
}

#[test]
fn readers_of_a_lock_written_by_hand_are_not_said_to_queue() {
    let code = |state: &str, mark: &str| {
        format!(
            "pub struct Own<T> {{ state: {state}, value: std::cell::UnsafeCell<T> }}
            pub struct Open<'a, T>(&'a Own<T>);
            impl<T> Deref for Open<'_, T> {{ type Target = T; fn deref(&self) -> &T {{ todo!() }} }}
            impl<T> Drop for Open<'_, T> {{ fn drop(&mut self) {{}} }}
            impl<T> Own<T> {{ pub fn read(&self) -> Open<'_, T> {{ todo!() }} pub fn write(&self) -> Open<'_, T> {{ todo!() }} }}
            pub struct S {{ own: Own<u32> }}
            pub fn change(s: &S) {{ let own = s.own.write(); }}
            pub fn twice(s: &S) {{ let first = s.own.read(); let second = s.own.read(); }} {mark}
            pub fn upgrade(s: &S) {{ let first = s.own.read(); let second = s.own.write(); }} // reentrant-lock"
        )
    };
    expect(&code("std::sync::atomic::AtomicUsize", ""));
    expect(&code("parking_lot::RwLock<()>", "// recursive-read"));
}
