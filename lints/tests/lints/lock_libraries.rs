//! Tests of the library models of `std` and the lock libraries. Each row has a silent twin.

use interlock_lints::{Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// The imports of every example.
const IMPORTS: &str = "
use std::{cell, collections::*, sync as s, sync::Arc, time::Duration};
use {async_lock as a, dashmap::*, parking_lot as p, tokio::sync as t};
";

/// The lints that report a lock which its holder acquires again.
const REENTRY: [&str; 4] = [
    "reentrant-lock",
    "recursive-read",
    "dashmap-guard-reentry",
    "dashmap-mutation-in-iteration",
];

/// Returns `true` if the body of a function with these parameters acquires a lock that it holds.
fn reenters(params: &str, body: &str) -> bool {
    let text = format!("{IMPORTS} pub async fn f({params}) {{ {body} }}");
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    let graph = LockGraph::build(&workspace);
    let report = run(&workspace, &graph, &Config::default());
    let mut findings = report.findings.iter();
    findings.any(|finding| REENTRY.contains(&finding.lint.id))
}

/// The type of `l`, an expression that holds `l`, and a statement that conflicts with it.
#[rustfmt::skip]
const GUARDS: &[[&str; 3]] = &[
    ["s::RwLock<u8>", "s::RwLockWriteGuard::downgrade(l.write().unwrap())", "l.write()"],
    ["s::RwLock<u8>", "s::RwLockReadGuard::map(l.read().unwrap(), |n| n)", "l.replace(1)"],
    ["s::Mutex<u8>", "s::MutexGuard::filter_map(l.lock().unwrap(), |n| Some(n))", "l.set(1)"],
    ["s::nonpoison::Mutex<u8>", "l.lock()", "l.with_mut(|n| *n += 1)"],
    ["s::nonpoison::RwLock<u8>", "l.write()", "l.get_cloned()"],
    ["cell::RefCell<p::Mutex<u8>>", "l.try_borrow().unwrap().lock()", "l.borrow().lock()"],
    ["std::io::Stdin", "l.lock()", "l.read_line(&mut String::new())"],
    ["p::Mutex<u8>", "p::MutexGuard::try_map(l.lock(), |n| Some(n))", "l.lock()"],
    ["p::FairMutex<u8>", "p::FairMutexGuard::map(l.lock(), |n| n)", "l.lock()"],
    ["Arc<p::Mutex<u8>>", "l.try_lock_arc_for(Duration::ZERO).unwrap()", "l.lock()"],
    ["p::RwLock<u8>", "p::RwLockWriteGuard::downgrade_to_upgradable(l.write())", "l.write()"],
    ["Arc<p::RwLock<u8>>", "p::ArcRwLockWriteGuard::downgrade(l.write_arc())", "l.write()"],
    ["p::RecursiveRwLock<u8>", "l.try_read_for(Duration::ZERO).unwrap()", "l.write()"],
    ["lock_api::RwLock<p::RawRwLock, u8>", "lock_api::RwLockReadGuard::try_map(l.read(), |n| Some(n))", "l.write()"],
    ["t::RwLock<u8>", "t::RwLockWriteGuard::map(l.write().await, |n| n)", "l.read().await"],
    ["t::RwLock<u8>", "t::RwLockWriteGuard::downgrade_map(l.write().await, |n| n)", "l.write().await"],
    ["Arc<t::RwLock<u8>>", "l.clone().try_write_owned().unwrap().downgrade()", "l.write().await"],
    ["Arc<t::Mutex<u8>>", "t::OwnedMutexGuard::map(l.clone().lock_owned().await, |n| n)", "l.lock().await"],
    ["t::SetOnce<t::Mutex<u8>>", "l.wait().await.lock().await", "l.get().unwrap().lock().await"],
    ["Arc<a::RwLock<u8>>", "a::RwLockWriteGuardArc::downgrade(l.write_arc().await)", "l.write().await"],
    ["smol::lock::Mutex<u8>", "l.lock().await", "l.lock().await"],
    ["async_std::sync::RwLock<u8>", "l.write().await", "l.read().await"],
    ["spin::mutex::TicketMutex<u8>", "l.lock()", "l.lock()"],
    ["spin::lock_api::Mutex<u8>", "l.lock()", "l.lock()"],
    ["spin::RwLock<u8>", "l.write().downgrade()", "l.write()"],
    ["spin::LazyLock<spin::Mutex<u8>>", "l.lock()", "l.lock()"],
    ["spin::Once<spin::Mutex<u8>>", "l.wait().lock()", "l.wait().lock()"],
    ["once_cell::sync::OnceCell<p::Mutex<u8>>", "l.wait().lock()", "l.wait().lock()"],
    ["once_cell::race::OnceBox<p::Mutex<u8>>", "l.get().unwrap().lock()", "l.get().unwrap().lock()"],
    ["DashMap<u8, u8>", "l.get_mut(&1).unwrap().map(|n| n)", "l.clone()"],
    ["DashMap<u8, u8>", "l.get(&1).unwrap().try_map(|n| Some(n))", "l.remove(&1)"],
    ["DashMap<u8, u8>", "l.entry(1).insert_entry(2)", "l.capacity()"],
    ["DashMap<u8, u8>", "l.entry_ref(&1).or_default()", "l.len()"],
    ["DashSet<u8>", "l.get(&1)", "l.remove_if(&1, |_| true)"],
];

#[test]
fn a_guard_holds_its_lock_until_it_is_dropped() {
    for [lock, guard, again] in GUARDS {
        let params = format!("l: &{lock}");
        let held = format!("let held = {guard}; let _again = {again}; drop(held);");
        assert!(reenters(&params, &held), "{lock}: {held}");
        let dropped = format!("let held = {guard}; drop(held); let _again = {again};");
        assert!(!reenters(&params, &dropped), "{lock}: {dropped}");
    }
}

/// The type of `x`, and a call that runs `LOCK` before it returns.
#[rustfmt::skip]
const CALLBACKS: &[[&str; 2]] = &[
    ["u8", "std::panic::catch_unwind(|| LOCK)"],
    ["u8", "std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| LOCK))"],
    ["u8", "std::array::from_fn(|_| LOCK)"],
    ["[u8; 2]", "x.map(|_| LOCK)"],
    ["Option<u8>", "x.take_if(|_| LOCK)"],
    ["Result<u8, u8>", "x.is_err_and(|_| LOCK)"],
    ["Vec<u8>", "x.partition_point(|_| LOCK)"],
    ["Vec<u8>", "x.extract_if(.., |_| LOCK).count()"],
    ["Vec<u8>", "x.iter().rposition(|_| LOCK)"],
    ["VecDeque<u8>", "x.retain_mut(|_| LOCK)"],
    ["BTreeSet<u8>", "x.retain(|_| LOCK)"],
    ["s::Once", "x.call_once_force(|_| { LOCK; })"],
    ["s::atomic::AtomicU8", "x.fetch_update(SeqCst, SeqCst, |n| LOCK.then_some(n))"],
    ["&'static std::thread::LocalKey<cell::RefCell<u8>>", "x.with_borrow(|_| LOCK)"],
    ["p::RwLock<u8>", "x.upgradable_read().with_upgraded(|_| LOCK)"],
    ["spin::Once<bool>", "x.call_once(|| LOCK)"],
    ["tokio::task::LocalSet", "x.run_until(async { LOCK }).await"],
    ["&'static tokio::task::LocalKey<u8>", "x.scope(1, async { LOCK }).await"],
    ["u8", "smol::block_on(async { LOCK })"],
    ["u8", "async_std::task::block_on(async { LOCK })"],
];

#[test]
fn a_callback_runs_under_the_guards_of_the_caller() {
    for [ty, call] in CALLBACKS {
        let params = format!("l: &s::Mutex<bool>, mut x: {ty}");
        let call = call.replace("LOCK", "l.lock().is_ok()");
        let held = format!("let held = l.lock(); {call}; drop(held);");
        assert!(reenters(&params, &held), "{held}");
        let dropped = format!("let held = l.lock(); drop(held); {call};");
        assert!(!reenters(&params, &dropped), "{dropped}");
    }
}

/// The type of `l`, a body that acquires `l` while it is held, and a similar one that does not.
#[rustfmt::skip]
const TWINS: &[[&str; 3]] = &[
    ["p::Mutex<u8>",
        "p::MutexGuard::leak(l.lock()); let _b = l.lock();",
        "p::MutexGuard::unlock_fair(l.lock()); let _b = l.lock();"],
    ["p::Mutex<u8>",
        "let mut a = l.lock(); p::MutexGuard::unlocked(&mut a, || ()); let _b = l.lock();",
        "let mut a = l.lock(); p::MutexGuard::unlocked(&mut a, || *l.lock());"],
    ["Arc<p::Mutex<u8>>",
        "let mut a = l.lock_arc(); p::ArcMutexGuard::bump(&mut a); let _b = l.lock();",
        "let a = l.lock_arc(); let _arc = p::ArcMutexGuard::into_arc(a); let _b = l.lock();"],
    ["p::Mutex<p::Mutex<u8>>",
        "let a: p::ArcMutexGuard<p::RawMutex, p::Mutex<u8>> = made(); let _b = a.lock(); let _c = a.lock();",
        "let a: p::ArcMutexGuard<p::RawMutex, p::Mutex<u8>> = made(); a.lock(); let _c = a.lock();"],
    ["p::RwLock<(u8, p::Mutex<u8>)>",
        "let a = p::RwLockReadGuard::map(l.read(), |pair| &pair.1); let _b = a.lock(); let _c = a.lock();",
        "let a = p::RwLockReadGuard::map(l.read(), |pair| &pair.1); a.lock(); let _c = a.lock();"],
    ["DashMap<u8, (p::Mutex<u8>, p::Mutex<u8>)>",
        "let a = l.get(&1).unwrap().map(|v| &v.0); let _b = a.lock(); let _c = a.lock();",
        "let a = l.get(&1).unwrap().map(|v| &v.0); let b = l.get(&1).unwrap().map(|v| &v.1); let _c = (a.lock(), b.lock());"],
    ["cell::RefCell<Arc<p::Mutex<u8>>>",
        "let old = l.take(); let _a = old.lock(); let _b = old.lock();",
        "let old = l.take(); let _a = old.lock(); let new = l.borrow(); let _b = new.lock();"],
    ["DashMap<u8, u8>",
        "for row in l.iter() { l.remove(row.key()); }",
        "let copy = l.clone(); for row in copy.iter() { l.remove(row.key()); }"],
    ["DashSet<u8>",
        "let copy = l.clone(); for row in copy.iter() { copy.remove(row.key()); }",
        "let copy = l.clone(); for row in l.iter() { copy.remove(row.key()); }"],
    ["DashMap<u8, u8>",
        "let a = l.entry(1); let key = *a.key(); l.insert(key, 1);",
        "let a = l.entry(1); let key = a.into_key(); l.insert(key, 1);"],
    ["DashMap<u8, u8>",
        "l.par_iter().for_each(|row| { l.remove(row.key()); });",
        "l.par_iter().for_each(|row| { row.key(); }); l.remove(&1);"],
    ["Arc<s::Mutex<u8>>",
        "let _a = l.lock(); smol::block_on(async { l.lock().is_ok() });",
        "let _a = l.lock(); smol::spawn(async { l.lock().is_ok() }).detach();"],
    ["Arc<s::Mutex<u8>>",
        "let _a = l.lock(); tokio::task::unconstrained(async { l.lock().is_ok() }).await;",
        "let _a = l.lock(); tokio::task::JoinSet::new().spawn_on(async { l.lock().is_ok() }, &handle());"],
    ["Arc<s::Mutex<u8>>",
        "let _a = l.lock(); std::iter::once_with(|| l.lock().is_ok()).count();",
        "let _a = l.lock(); tokio::runtime::Builder::new_multi_thread().on_thread_start(|| { l.lock(); });"],
];

#[test]
fn released_copied_and_postponed_locks_are_not_held() {
    for [lock, held, free] in TWINS {
        let params = format!("l: &{lock}");
        assert!(reenters(&params, held), "{held}");
        assert!(!reenters(&params, free), "{free}");
    }
}
