//! Tests of guards inside values whose methods release them.

use interlock_lints::Level;

use crate::objects::{check_filled, findings};

const LOCKS: &str = "use parking_lot::{Mutex, MutexGuard};
static M: Mutex<u8> = Mutex::new(0);
static N: Mutex<u8> = Mutex::new(0);";

fn phases() -> String {
    format!(
        "{LOCKS} enum Phase {{ Busy(MutexGuard<'static, u8>), Idle }}
        impl Phase {{ fn next(self) -> Phase {{ HOLE }} }}
        pub fn run() {{ let phase = Phase::Busy(M.lock()); let phase = phase.next(); M.lock(); }}"
    )
}

#[test]
fn a_method_that_returns_a_unit_variant_drops_the_guard() {
    for correct in [
        "Phase::Idle",
        "match self { Phase::Busy(held) => { drop(held); Self::Idle } Phase::Idle => Self::Idle }",
    ] {
        check_filled("reentrant-lock", &phases(), ["self", correct]);
    }
}

#[test]
fn a_method_that_may_change_the_variant_gives_no_error() {
    let levels = |body| {
        let found = findings(&phases().replace("HOLE", body));
        Vec::from_iter(found.iter().map(|finding| finding.level))
    };
    assert_eq!(levels("self"), [Level::Deny]);
    assert_eq!(
        levels("match self { Phase::Busy(_) => Phase::Idle, idle => idle }"),
        [Level::Warn]
    );
}

#[test]
fn a_drop_releases_its_own_guard_and_not_a_shadowed_one() {
    let text = format!(
        "{LOCKS} struct Lease(Option<MutexGuard<'static, u8>>);
        impl Drop for Lease {{ fn drop(&mut self) {{ self.0.take(); M.lock(); }} }}
        pub fn run() {{ HOLE }}"
    );
    let correct = "let held = N.lock(); let held = Lease(Some(M.lock()));";
    for bug in [
        "let held = M.lock(); let held = Lease(None);",
        "let held = M.lock(); let held = Lease(Some(N.lock()));",
    ] {
        let found = findings(&text.replace("HOLE", bug));
        assert!(
            found
                .iter()
                .any(|finding| finding.lint.id == "reentrant-lock"),
            "{bug}"
        );
    }
    assert!(findings(&text.replace("HOLE", correct)).is_empty());
}
