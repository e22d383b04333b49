//! Tests of code that a constant or a `cfg` leaves out.

use crate::objects::{check_filled, findings};

const METER: &str = "use parking_lot::Mutex;
const TRACES: bool = HOLE;
fn traces() -> bool { HOLE }
macro_rules! traced { () => {{ #[cfg(any())] let on = other::on(); #[cfg(all())] let on = HOLE; on }} }
pub struct Meter { total: Mutex<u8> }
impl Meter {
    const TRACES: bool = HOLE;
    fn is_zero(&self) -> bool { *self.total.lock() == 0 }
    pub fn add(&self, n: u8) { let total = self.total.lock(); BODY }
}";

#[test]
fn code_behind_a_false_constant_does_not_run() {
    for body in [
        "if HOLE { self.is_zero(); }",
        "if TRACES { self.is_zero(); }",
        "if Self::TRACES { self.is_zero(); }",
        "if Meter::TRACES { self.is_zero(); }",
        "if traces() { self.is_zero(); }",
        "if traced!() { self.is_zero(); }",
        "let on = TRACES; if n > 1 && on { self.is_zero(); }",
        "if !TRACES { return; } self.is_zero();",
        "if !TRACES || n > 1 {} else { self.is_zero(); }",
        "while TRACES { self.is_zero(); }",
        "let is_zero = TRACES && self.is_zero();",
        "match TRACES { false => {} _ => drop(self.is_zero()) }",
    ] {
        let text = METER.replace("BODY", body);
        check_filled("reentrant-lock", &text, ["true", "false"]);
    }
}

#[test]
fn a_comparison_of_constants_is_a_constant() {
    let items = "mod log { pub const LEVEL: u8 = HOLE; pub const IS_LOUD: bool = LEVEL > 2; }
        fn is_loud() -> bool { log::LEVEL > 2 }
        struct Log; impl Log { const LEVEL: u8 = log::LEVEL; const NEXT: u8 = Self::LEVEL + 1; }";
    for condition in [
        "log::LEVEL > 2",
        "3 <= log::LEVEL",
        "log::LEVEL & 1 != 0",
        "log::IS_LOUD",
        "is_loud()",
        "1 << log::LEVEL == 8",
        "-(log::LEVEL as i32) < -2",
        "log::IS_LOUD == true",
        "Log::NEXT == 4",
    ] {
        let text = format!(
            "{items} pub fn twice(m: &parking_lot::Mutex<u8>) {{
                let _first = m.lock(); if {condition} {{ m.lock(); }}
            }}"
        );
        check_filled("reentrant-lock", &text, ["3", "2"]);
    }
}

#[test]
fn a_type_parameter_hides_a_type_of_its_name() {
    let text = "struct Log; impl Log { const ON: bool = false; }
        pub fn twice<HOLE: other::Switch>(m: &parking_lot::Mutex<u8>) {
            let _first = m.lock(); if Log::ON { m.lock(); }
        }";
    check_filled("reentrant-lock", text, ["Log", "T"]);
}

#[test]
fn a_constant_that_names_itself_has_no_value() {
    let text = "const ON: bool = HOLE;
        pub fn twice(m: &parking_lot::Mutex<u8>) { let _first = m.lock(); if ON { m.lock(); } }";
    check_filled("reentrant-lock", text, ["ON || ON || ON", "1 > 2"]);
}

#[test]
fn a_constant_that_a_feature_chooses_may_have_either_value() {
    let text = "#[cfg(not(HOLE))] const ON: bool = false;
        pub fn twice(m: &parking_lot::Mutex<u8>) { let _first = m.lock(); if ON { m.lock(); } }";
    check_filled("reentrant-lock", text, ["feature = \"x\"", "any()"]);
}

#[test]
fn a_closure_in_dead_code_does_not_run() {
    let text = "const ON: bool = HOLE;
        pub fn start(m: &'static parking_lot::Mutex<u8>) {
            if !ON { return; }
            other::later(move || { let first = m.lock(); m.lock(); });
        }";
    check_filled("reentrant-lock", text, ["true", "false"]);
}

#[test]
fn a_variable_that_can_differ_is_no_constant() {
    for body in [
        "let mut on = false; on |= n > 1; if on { self.is_zero(); }",
        "let on = false; let on = n > 1; if on { self.is_zero(); }",
        "let on = false; if let Some(on) = other::on() { if on { self.is_zero(); } }",
        "let traces = || n > 1; if traces() { self.is_zero(); }",
        "if TRACES || n > 1 { self.is_zero(); }",
        "debug_assert!(TRACES); self.is_zero();",
    ] {
        let text = METER.replace("BODY", body).replace("HOLE", "false");
        assert_eq!(findings(&text).len(), 1, "{body}");
    }
}

#[test]
fn a_future_that_dead_code_awaits_is_not_forgotten() {
    let text = "const ON: bool = false; async fn sweep() {}
        pub async fn run() { let later = sweep(); if ON { HOLE; } }";
    assert!(findings(&text.replace("HOLE", "later.await")).is_empty());
}

#[test]
fn a_select_branch_counts_if_its_cfg_holds() {
    let text = "use tokio::sync::{Mutex, Notify};
        pub async fn serve(total: &Mutex<u8>, wake: &Notify, stop: &Notify) {
            let held = total.lock().await;
            tokio::select! {
                #[cfg(HOLE)]
                _ = wake.notified() => drop(total.lock().await),
                _ = stop.notified() => {}
            }
        }";
    check_filled("reentrant-lock", text, ["all()", "any()"]);
}
