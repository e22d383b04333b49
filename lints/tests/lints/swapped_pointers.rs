//! Tests of the objects that are loaded from an `ArcSwap` before and after a store.

use interlock_lints::Level;

use crate::objects::findings;

/// `roll` holds the lock of one segment while it runs `CODE`.
const LOG: &str = "use std::sync::{Arc, Mutex}; use arc_swap::{ArcSwap, ArcSwapOption};
pub struct Segment { rows: Mutex<u8>, index: Arc<Mutex<u8>> }
fn segment() -> Arc<Segment> { Arc::new(Segment { rows: Mutex::new(0), index: Arc::new(Mutex::new(0)) }) }
pub struct Log { head: ArcSwap<Segment>, spare: ArcSwap<Segment> }
impl Log {
    fn head(&self) -> Arc<Segment> { self.head.load_full() }
    fn append(&self) { self.head().rows.lock(); }
    fn set(&self, segment: Arc<Segment>) { self.head.store(segment); }
    fn open(&self) -> std::io::Result<()> { other::create()?; self.set(segment()); Ok(()) }
    fn reopen(&self) -> std::io::Result<()> { self.open()?; Ok(()) }
    async fn set_later(&self) { self.set(segment()); }
    pub fn roll(&self, given: Arc<Segment>) -> std::io::Result<()> {
        let old = self.head.load_full();
        let rows = old.rows.lock();
        CODE;
        Ok(())
    }
}";

#[track_caller]
fn check(text: &str, expected: &[Level], codes: &[&str]) {
    for code in codes {
        let found = findings(&text.replace("CODE", code));
        let levels = Vec::from_iter(found.iter().map(|finding| finding.level));
        assert_eq!(levels, expected, "{code}");
    }
}

#[test]
fn a_load_after_a_store_is_another_object() {
    let codes = [
        "self.head.store(segment()); self.head.load().rows.lock()",
        "self.head.swap(given); self.append()",
        "self.head.rcu(|_| segment()); self.append()",
        "self.open()?; self.append()",
        "self.reopen()?; self.append()",
        "if other::is_full() { self.set(segment()); self.append(); }",
    ];
    check(LOG, &[], &codes);
    let optional = LOG
        .replace("head: ArcSwap<", "head: ArcSwapOption<")
        .replace("load_full()", "load_full().unwrap()");
    let code = "self.head.store(Some(segment())); self.append()";
    let matched = "ArcSwapOption::store(&self.head, Some(segment()));
        if let Some(new) = &*self.head.load() { new.rows.lock(); }";
    check(&optional, &[], &[code, matched]);
    check(&optional, &[Level::Deny], &["self.append()"]);
}

#[test]
fn a_store_elsewhere_leaves_one_object() {
    let codes = [
        "self.append(); self.set(segment())",
        "self.set(segment()); old.rows.lock()",
        "let same = self.head(); self.set(segment()); same.rows.lock()",
        "self.spare.store(segment()); self.append()",
        "self.set(old.clone()); self.append()",
        "self.set(segment()); self.set(Arc::clone(&old)); self.append()",
        "if other::is_full() { self.set(segment()) } else { self.append() }",
    ];
    check(LOG, &[Level::Deny], &codes);
    let earlier = LOG.replace("let old", "self.set(segment()); let old");
    check(&earlier, &[Level::Deny], &["self.append()"]);
}

#[test]
fn an_uncertain_store_is_an_assumption() {
    let codes = [
        "if other::is_full() { self.set(segment()); } self.append()",
        "self.open().ok(); self.append()",
        "self.set(other::next(&old)); self.append()",
        "self.reopen().ok(); self.append()",
        "self.head.rcu(|old| { if other::is_small() { return old.clone(); } segment() }); self.append()",
        "let later = self.set_later(); self.append(); other::keep(later)",
        "'full: { if other::is_small() { break 'full; } self.set(segment()); } self.append()",
        "self.head.compare_and_swap(&given, segment()); self.append()",
    ];
    check(LOG, &[Level::Warn], &codes);
    let stored = LOG.replace(
        "let old",
        "let own = segment(); self.set(own.clone()); let old",
    );
    check(&stored, &[Level::Warn], &["self.set(own); self.append()"]);
}

#[test]
fn a_caller_or_a_destructor_may_store_the_old_object() {
    let code = "self.set(given); self.append()";
    let called = |given| format!("{LOG} pub fn turn(log: &Log) {{ log.roll({given}); }}");
    check(&called("segment()"), &[], &[code]);
    check(&called("log.head()"), &[Level::Warn], &[code]);

    let undo = "struct Undo<'a>(&'a Log, Arc<Segment>);
        impl Drop for Undo<'_> { fn drop(&mut self) { self.0.set(self.1.clone()); } }";
    let code = "{ let undo = Undo(self, old.clone()); self.set(segment()); } self.append()";
    check(&format!("{LOG} {undo}"), &[Level::Warn], &[code]);
}

#[test]
fn a_new_object_may_point_to_the_old_lock() {
    let text = LOG.replace("rows.lock", "index.lock");
    check(&text, &[], &["self.set(segment()); self.append()"]);
    check(&text, &[Level::Warn], &["self.set(given); self.append()"]);
    let code = "self.set(Arc::new(Segment { rows: Mutex::new(0), index: old.index.clone() })); self.append()";
    check(&text, &[Level::Deny], &[code]);
}

#[test]
fn a_caller_may_load_the_old_object() {
    let text = LOG.replace("let rows = old.rows.lock();", "")
        + "impl Log {
        fn seal(&self, old: &Segment) {
            drop(old.rows.lock());
            let rows = old.rows.lock(); self.set(segment()); self.head.load().rows.lock();
        }
        fn copy(&self, from: &Segment, to: &Segment) { let rows = from.rows.lock(); to.rows.lock(); }
        fn after_roll(&self, then: impl Fn()) { self.set(segment()); then(); } }";
    let codes = [
        "self.set(segment()); self.copy(&old, &self.head())",
        "self.set(segment()); self.copy(&self.head(), &old)",
    ];
    check(&text, &[], &codes);
    // The note is about `seal` by itself, where the origin of `old` is unknown.
    check(
        &text,
        &[Level::Note],
        &["self.seal(&old)", "self.seal(&self.head.load())"],
    );
    let same = "self.copy(&old, &self.head()); self.set(segment())";
    check(&text, &[Level::Deny], &[same]);
    let called_back = "let rows = old.rows.lock(); self.after_roll(|| self.append())";
    check(&text, &[Level::Warn, Level::Note], &[called_back]);
}

#[test]
fn a_callback_before_the_store_loads_the_old_object() {
    let text = LOG.to_owned()
        + "impl Log { fn before_roll(&self, first: impl Fn()) { first(); self.set(segment()); } }";
    check(
        &text,
        &[Level::Deny],
        &["self.before_roll(|| self.append())"],
    );
}

#[test]
fn each_branch_of_a_callee_may_take_the_first_guard() {
    let text = "use std::sync::Mutex;
        fn either(a: &Mutex<u8>, b: &Mutex<u8>, is_fast: bool) {
            if is_fast { let first = a.lock().unwrap(); b.lock().unwrap(); }
            else { let first = a.lock().unwrap(); b.lock().unwrap(); }
        }
        fn main() { let rows = Mutex::new(0); either(&rows, &rows, CODE); }";
    check(text, &[Level::Deny], &["true", "false"]);
}
