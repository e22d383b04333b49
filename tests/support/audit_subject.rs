//! A small crate with a fixed bug, a test of the fix, and an audit of both.

use super::harness::{Run, Scratch};

pub(crate) const SOURCE: &str = r#"
pub struct Monitor { pub is_running: bool, pub n_starts: u8 }
impl Monitor {
    fn retire(&mut self) {}
    fn stop(&mut self) { self.is_running &= std::env::var("BUG").is_ok_and(|bug| bug == "no-stop"); }
    fn start(&mut self) { self.n_starts += u8::from(!self.is_running); }
    pub fn remap(&mut self) {
        self.retire();
        self.stop();
        self.start();
    }
}
"#;

pub(crate) const TESTS: &str = r#"
#[test]
fn unmonitored_is_impossible() {
    let mut monitor = sample::Monitor { is_running: true, n_starts: 0 };
    monitor.remap();
    assert!(monitor.n_starts == 1, "nobody watches");
}
#[test]
#[cfg_attr(test, ignore)]
fn skipped() {}
#[test]
fn leaves() { std::process::exit(0) }
#[test]
fn waits() { loop { std::thread::park() } }
"#;

pub(crate) const HEAD: &str = "
[target]
path = '.'
bug_variable = 'BUG'
[[claim]]
id = 'handoff'
title = 'A remap stops the old monitor first'
";

pub(crate) const ORDER: &str = "
[[claim.check]]
kind = 'order'
within = 'Monitor::remap'
after = 'Monitor::retire'
require = ['Monitor::stop']
before = 'Monitor::start'
";

pub(crate) const TEST: &str = "
[[claim.check]]
kind = 'test'
target = 'remap'
test = 'unmonitored_is_impossible'
";

pub(crate) const EDIT: &str = "
[[claim.control]]
edit = 'Monitor::remap'
replace = 'self.stop();'
with = ''
";

pub(crate) const SWITCH: &str = "
[[claim.control]]
bug = 'no-stop'
symptom = 'nobody watches'
";

pub(crate) fn buggy() -> String {
    SOURCE.replace("        self.stop();\n", "")
}

/// Creates the crate, with a manifest whose one claim has these parts.
pub(crate) fn subject(name: &str, parts: &[&str]) -> Scratch {
    let scratch = Scratch::new(name);
    scratch.package(SOURCE).write("tests/remap.rs", TESTS);
    scratch.claim(parts);
    scratch
}

impl Scratch {
    pub(crate) fn claim(&self, parts: &[&str]) -> &Scratch {
        self.write("audit.toml", format!("{HEAD}{}", parts.concat()))
    }

    pub(crate) fn read(&self, path: &str) -> String {
        std::fs::read_to_string(self.0.join(path)).unwrap()
    }
}

pub(crate) const PACKAGE: &str = "[package]\nname = \"sample\"\nedition = \"2021\"\n";

pub(crate) fn one_command(scratch: &Scratch, revision: &str, more: &[&str]) -> Run {
    scratch.run(&[&["audit", "--from-fix", revision], more].concat())
}

pub(crate) fn commit_as(scratch: &Scratch, message: &str) -> String {
    scratch.commit();
    scratch.git(&["commit", "-q", "--amend", "-m", message]);
    scratch.git(&["rev-parse", "HEAD"])
}
