//! Tests of guards and futures in return values: a clone holds no guard, and a struct keeps its
//! futures.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const HEAD: &str = "
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
pub struct Entry { n: u64 }
impl Drop for Entry { fn drop(&mut self) { println!(\"{}\", self.n); } }
";

/// Returns the ids of the lints that report more than a note.
fn found(text: &str) -> Vec<&'static str> {
    let workspace = Workspace::analyse(Sources::of_text(
        "example",
        Edition::E2021,
        &format!("{HEAD}{text}"),
    ));
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    let loud = report
        .findings
        .iter()
        .filter(|finding| finding.level > Level::Note);
    loud.map(|finding| finding.lint.id).collect()
}

#[test]
fn a_clone_out_of_a_map_holds_no_reference_into_it() {
    let all = |taken: &str| {
        found(&format!(
            "pub struct All {{ map: dashmap::DashMap<u64, Arc<HashMap<u64, Entry>>> }}
            impl All {{ pub fn swap(&self, id: u64) {{ let old = {taken}; self.map.remove(&id); drop(old); }} }}"
        ))
    };
    assert_eq!(all("self.map.get(&id).map(|entry| entry.clone())"), [""; 0]);
    assert_eq!(all("self.map.get(&id)"), ["dashmap-guard-reentry"]);
}

#[test]
fn a_struct_keeps_its_futures_whatever_else_it_drops() {
    let made = |made: &str| {
        found(&format!(
            "pub struct Timer {{ entry: Arc<Entry>, next: std::pin::Pin<Box<tokio::time::Sleep>> }}
            pub fn timer(entry: Arc<Entry>, wait: std::time::Duration) -> Timer {{ {made} }}"
        ))
    };
    let kept = "let mut timer = Timer { entry, next: Box::pin(tokio::time::sleep(wait)) }; timer";
    assert_eq!(made(kept), [""; 0]);
    let lost = format!("tokio::time::sleep(wait); {kept}");
    assert_eq!(made(&lost), ["unawaited-future"]);
}

#[test]
fn the_pairs_of_slog_are_evaluated_from_the_last() {
    let shown = |pairs: &str| {
        found(&format!(
            "pub struct Cache {{ all: parking_lot::RwLock<Vec<u8>>, log: slog::Logger }}
            impl Cache {{
                fn size(&self) -> usize {{ self.all.read().len() }}
                pub fn show(&self) {{ slog::info!(self.log, \"cache\"; {pairs}); }}
                pub fn add(&self) {{ self.all.write().push(1); }}
            }}"
        ))
    };
    assert_eq!(
        shown("\"first\" => self.all.read().first().copied(), \"size\" => self.size()"),
        [""; 0]
    );
    assert_eq!(
        shown("\"size\" => self.size(), \"first\" => self.all.read().first().copied()"),
        ["recursive-read"]
    );
}

#[test]
fn elements_that_two_functions_take_are_two() {
    let passed = |held: &str| {
        found(&format!(
            "pub struct All {{ list: Vec<Mutex<u64>> }}
            impl All {{
                fn hold(&self, at: usize) -> std::sync::MutexGuard<'_, u64> {{ self.list[at].lock().unwrap() }}
                fn add(&self, at: usize) {{ *self.list[at].lock().unwrap() += 1; }}
                pub fn pass(&self, from: usize, to: usize) {{ let held = {held}; self.add(to); drop(held); }}
            }}"
        ))
    };
    assert_eq!(passed("self.hold(from)"), [""; 0]);
    assert_eq!(
        passed("self.list[from].lock().unwrap()"),
        ["reentrant-lock"]
    );
}

#[test]
fn a_guard_leaves_a_function_only_where_its_type_has_room_for_one() {
    let read = |of: &str, read: &str| {
        found(&format!(
            "fn even(n: &Arc<Entry>) -> Option<(Arc<Entry>, bool)> {{ (n.n % 2 == 0).then(|| (n.clone(), true)) }}
            pub struct All {{ last: Mutex<Arc<Entry>> }}
            impl All {{
                fn open(&self) -> Option<std::sync::MutexGuard<'_, Arc<Entry>>> {{ self.last.lock().ok() }}
                fn read(&self) -> {of} {{
                    let read = self.open().map(|guard| even(&guard).ok_or(guard));
                    {read}
                }}
                pub fn pass(&self) -> u64 {{ let read = self.read(); let n = self.last.lock().unwrap().n; drop(read); n }}
            }}"
        ))
    };
    // The returned value has a `Drop`, so the caller tracks it as a resource.
    let even = "match read { Some(Ok((even, _))) => return Some(even), _ => None }";
    assert_eq!(read("Option<Arc<Entry>>", even), [""; 0]);
    let all = "Option<Result<(Arc<Entry>, bool), std::sync::MutexGuard<'_, Arc<Entry>>>>";
    assert_eq!(read(all, "read"), ["reentrant-lock"]);
}

/// Returns the lints that report the given methods of a type with two locks.
fn in_desk(methods: &str) -> Vec<&'static str> {
    found(&format!(
        "use std::sync::{{MutexGuard, RwLock, RwLockWriteGuard}};
        pub struct Desk {{ count: Mutex<u32>, list: Mutex<Vec<u32>>, shelf: RwLock<u32> }}
        impl Desk {{ {methods} }}"
    ))
}

#[test]
fn a_guard_that_its_type_only_calls_a_value_to_drop_is_held() {
    let hold = |of: &str, yields: &str| {
        in_desk(&format!(
            "fn hold(&self) -> {of} {{ {yields} }}
            pub fn read(&self) -> u32 {{ let held = self.hold(); let n = *self.count.lock().unwrap(); drop(held); n }}"
        ))
    };
    assert_eq!(
        hold("impl Drop + '_", "self.count.lock().unwrap()"),
        ["reentrant-lock"]
    );
    assert_eq!(
        hold("impl Sized + Send + '_", "self.count.lock().unwrap()"),
        ["reentrant-lock"]
    );
    assert_eq!(
        hold(
            "impl Drop + '_",
            "*self.count.lock().unwrap() = 1; Entry { n: 1 }"
        ),
        [""; 0]
    );
}

#[test]
fn an_error_of_their_own_may_be_the_guard() {
    let first = |error: &str| {
        in_desk(&format!(
            "pub fn first(&self) {{
                let first = self.list.lock().map_err(|poisoned| poisoned.into_inner())
                    .and_then(|list| match list.first().copied() {{ Some(first) => Ok(first), None => Err({error}) }});
                self.list.lock().unwrap().push(1);
                drop(first);
            }}"
        ))
    };
    assert_eq!(first("list"), ["reentrant-lock"]);
}

#[test]
fn one_of_two_guards_that_a_callee_drops_is_not_the_other() {
    let close = |shelf: &str| {
        in_desk(&format!(
            "fn close<'a>(&'a self, count: MutexGuard<'a, u32>, shelf: Option<RwLockWriteGuard<'a, u32>>)
                -> Option<RwLockWriteGuard<'a, u32>> {{ drop(count); println!(\"{{}}\", *self.shelf.read().unwrap()); shelf }}
            pub fn run(&self) {{ let count = self.count.lock().unwrap(); let rest = self.close(count, {shelf}); drop(rest); }}"
        ))
    };
    assert_eq!(
        close("Some(self.shelf.write().unwrap())"),
        ["reentrant-lock"]
    );
    assert_eq!(close("None"), [""; 0]);
}

#[test]
fn a_call_that_writes_under_its_lock_may_be_meant_for_that() {
    let entered = |first: &str, lock: &str| {
        let of = if lock == "shelf.read()" {
            "std::sync::RwLockReadGuard"
        } else {
            "MutexGuard"
        };
        in_desk(&format!(
            "fn enter(&self) -> {of}<'_, u32> {{ {first}; self.{lock}.unwrap() }}
            pub fn print(&self) {{ let _ = self.enter(); println!(\"alone\"); }}"
        ))
    };

    assert_eq!(
        entered("*self.shelf.write().unwrap() = 1", "shelf.read()"),
        [""; 0]
    );
    assert_eq!(
        entered(
            "println!(\"{}\", *self.shelf.read().unwrap())",
            "shelf.read()"
        ),
        ["let-underscore-guard"]
    );
    assert_eq!(
        entered(
            "println!(\"{}\", *self.count.lock().unwrap())",
            "count.lock()"
        ),
        ["let-underscore-guard"]
    );
}

#[test]
fn a_closure_that_returns_a_foreign_value_drops_its_guard() {
    crate::marked::check_with_twin(
        "reentrant-lock",
        "pub struct Editor { link: std::sync::Mutex<Option<other::Link<Box<dyn Send>>>> }
pub fn twice(e: &Editor) {
    let link = e.link.lock().ok().and_then(|guard| Some(guard));
    e.link.lock(); //~ warn
}",
        ("Some(guard)", "guard.as_ref().cloned()"),
    );
}

#[test]
fn a_sender_of_permits_keeps_no_reference_into_its_map() {
    crate::marked::check_with_twin(
        "dashmap-guard-reentry",
        "pub struct Job(tokio::sync::OwnedSemaphorePermit);
#[derive(Clone)] pub struct Route { jobs: tokio::sync::mpsc::Sender<Job> }
pub fn take(routes: &dashmap::DashMap<u8, Route>) {
    let route = routes.get(&1).map(|entry| entry);
    routes.remove(&1); //~ warn
}",
        ("| entry)", "| entry.value().clone())"),
    );
}
