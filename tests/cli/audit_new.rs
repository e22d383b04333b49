//! Tests of `audit new`.

use interlock_claims::Manifest;

use super::harness::{Run, Scratch};

const DEPOT: &str = "use std::sync::Mutex;
pub struct Depot { shelf: Mutex<u32>, till: Mutex<u32> }
impl Depot {
    fn count(&self) -> u32 { *self.shelf.lock().unwrap() }
    pub fn restock(&self) { let mut shelf = self.shelf.lock().unwrap(); *shelf += self.count(); }
    pub fn sell(&self) { let mut shelf = self.shelf.lock().unwrap(); *shelf -= *self.till.lock().unwrap(); }
}
";

const STREAM: &str = "pub struct Stream { state: std::sync::Mutex<u32> }
impl Stream {
    fn remove(&self) {}
    fn stop(&self) {}
    fn start(&self) {}
    fn flush(&self) {}
    pub fn remap(&self, _hard: bool) { self.remove(); self.start(); }
    pub fn close(&self) { self.remove(); }
    pub fn save(&self) { let mut state = self.state.lock().unwrap(); *state += 1; self.start(); self.flush(); }
}
";

fn fixed_depot() -> String {
    DEPOT.replace("+= self.count()", "+= 1")
}

/// Commits two versions of a package, and returns the commit ids.
fn history(name: &str, before: &str, after: &str) -> (Scratch, String, String) {
    let scratch = Scratch::new(name);
    let parent = scratch.package(before).commit();
    let fix = scratch.package(after).commit();
    (scratch, parent, fix)
}

fn from_head(scratch: &Scratch) -> Run {
    scratch.run(&["audit", "new", "--from-fix", "HEAD"])
}

#[track_caller]
fn parsed(run: &Run) -> Manifest {
    run.assert_exit(0, "");
    Manifest::parse("audit.toml", &run.out).unwrap()
}

#[track_caller]
fn ids(run: &Run) -> Vec<String> {
    let claims = parsed(run).claims.into_iter();
    claims.map(|claim| claim.id).collect()
}

#[test]
fn a_finding_is_refuted_until_it_is_fixed() {
    let scratch = Scratch::new("new-first");
    let head = scratch.package(DEPOT).commit();
    let run = scratch.run(&["audit", "new", "--out", "audits/first"]);
    run.assert_exit(0, "REFUTED      restock-locks-shelf-once");
    let text = std::fs::read_to_string(scratch.0.join("audits/first/audit.toml")).unwrap();
    assert!(text.contains("path = \"../..\""), "{text}");
    assert!(text.contains(&format!("commit = \"{head}\"")), "{text}");
    assert!(text.contains("`Depot::shelf` -> `Depot::till`"), "{text}");
    scratch.run(&["audit"]).assert_exit(3, "REFUTED");

    scratch.package(&fixed_depot());
    scratch
        .run(&["audit"])
        .assert_exit(0, "VERIFIED     restock-locks-shelf-once")
        .assert_exit(0, "VERIFIED     lock-order");
}

#[test]
fn an_edge_to_or_from_a_map_is_reversed() {
    let scratch = Scratch::new("new-map");
    for body in [
        "let n = self.n.lock().unwrap(); self.map.insert(*n, 1);",
        "for mut own in self.map.iter_mut() { *own = *self.n.lock().unwrap(); }",
    ] {
        scratch.package(&format!(
            "pub struct S {{ n: std::sync::Mutex<u32>, map: dashmap::DashMap<u32, u32> }}
            impl S {{ pub fn f(&self) {{ {body} }} }}"
        ));
        let package = "[package]\nname = \"sample\"\nedition = \"2021\"\n[workspace]\n";
        let dependencies = "[dependencies]\ndashmap = \"6\"\n";
        scratch.write("Cargo.toml", format!("{package}{dependencies}"));
        let run = scratch.run(&["audit", "new"]);
        run.assert_exit(0, "VERIFIED     lock-order");
    }
}

#[test]
fn a_manifest_is_never_overwritten() {
    let scratch = Scratch::new("new-exists");
    scratch.package(DEPOT).write("audit.toml", "mine");
    let run = scratch.run(&["audit", "new", "--out", "."]);
    run.assert_exit(2, "exists already");
    let text = std::fs::read_to_string(scratch.0.join("audit.toml")).unwrap();
    assert_eq!(text, "mine");
}

#[test]
fn an_uncommitted_bug_is_kept_in_the_manifest_as_its_control() {
    let scratch = Scratch::new("new-dirty");
    let without_git = scratch.package(DEPOT).run(&["audit", "new"]);
    scratch.package(&fixed_depot()).commit();
    let run = scratch.package(DEPOT).run(&["audit", "new"]);
    assert_eq!(run.out, without_git.out);

    scratch
        .package(&fixed_depot())
        .write("audit.toml", &run.out);
    scratch
        .run(&["audit"])
        .assert_exit(0, "VERIFIED     restock-locks-shelf-once");
}

#[test]
fn namesakes_get_their_own_symbols_and_the_limit_counts_the_rest() {
    let scratch = Scratch::new("new-namesakes");
    scratch.package(&format!("pub mod a {{ {DEPOT} }}\npub mod b {{ {DEPOT} }}"));
    let run = scratch.run(&["audit", "new"]);
    run.assert_exit(0, "within = \"a::Depot::restock\"")
        .assert_exit(0, "lock = \"b::Depot::shelf\"")
        .assert_exit(0, "REFUTED      restock-locks-shelf-once-2");

    let run = scratch.run(&["audit", "new", "--limit", "1"]);
    run.assert_exit(0, "# skipped 1 finding over the limit");
    assert_eq!(ids(&run), ["restock-locks-shelf-once", "lock-order"]);
}

#[test]
fn suppressed_and_allowed_findings_are_not_claimed() {
    let scratch = Scratch::new("new-suppressed");
    let comment = "// interlock: allow(reentrant-lock): never called\n    fn count";
    scratch.package(&DEPOT.replace("fn count", comment));
    assert_eq!(ids(&scratch.run(&["audit", "new"])), ["lock-order"]);

    let levels = "[lints]\nreentrant-lock = \"note\"\n";
    scratch.package(DEPOT).write("interlock.toml", levels);
    assert_eq!(ids(&scratch.run(&["audit", "new"])), ["lock-order"]);

    let run = scratch.package(STREAM).run(&["audit", "new"]);
    assert_eq!(
        run.assert_exit(4, "nothing that an audit could check").out,
        ""
    );
}

#[test]
fn a_fixed_finding_is_verified_against_the_parent() {
    let (scratch, parent, fix) = history("new-gone", DEPOT, &fixed_depot());
    let run = from_head(&scratch);
    run.assert_exit(0, "VERIFIED     restock-locks-shelf-once")
        .assert_exit(0, &format!("commit = \"{parent}\""));
    assert_eq!(parsed(&run).claims[0].origin, Some(fix));
    scratch.write("audit.toml", &run.out);
    scratch.run(&["audit"]).assert_exit(0, "VERIFIED");

    let run = from_head(scratch.package(DEPOT));
    run.assert_exit(0, "REFUTED      restock-locks-shelf-once");
}

#[test]
fn a_changed_order_is_one_claim_that_fails_at_the_parent() {
    let with = |first: &str, second: &str| {
        let guards = format!("let a = self.{first}.lock(); let b = self.{second}.lock();");
        format!(
            "{}impl Depot {{ pub fn refund(&self) {{ {guards} }} }}",
            fixed_depot()
        )
    };
    let (before, after) = (with("till", "shelf"), with("shelf", "till"));
    let (scratch, ..) = history("new-order", &before, &after);
    let run = from_head(&scratch);
    assert_eq!(ids(&run), ["refund-locks-shelf-before-till"]);
    scratch.write("audit.toml", &run.out);
    scratch.run(&["audit"]).assert_exit(0, "VERIFIED");
    scratch
        .package(&before)
        .run(&["audit"])
        .assert_exit(3, "REFUTED");
}

#[test]
fn a_fix_that_cannot_be_proven_is_guarded() {
    let waiting = |source: &str| source.replace("*shelf +=", "other::task().join(); *shelf +=");
    let (scratch, ..) = history("new-guarded", &waiting(DEPOT), &waiting(&fixed_depot()));
    scratch.write("audit.toml", &from_head(&scratch).out);
    scratch.run(&["audit"]).assert_exit(0, "GUARDED");
    scratch.package(&waiting(DEPOT));
    scratch.run(&["audit"]).assert_exit(3, "REFUTED");
}

#[test]
fn changed_calls_are_watched_and_not_claimed() {
    let after = STREAM
        .replace(
            "self.remove(); self.s",
            "self.remove(); self.stop(); self.s",
        )
        .replace("self.remove(); }", "self.remove(); self.flush(); }")
        .replace("start(); self.flush", "start(); drop(state); self.flush");
    let (scratch, ..) = history("new-calls", STREAM, &after);
    let run = from_head(&scratch);
    assert_eq!(ids(&run), [""; 0]);
    run.assert_exit(0, "no longer calls `Stream::flush` while it holds `state`");
    scratch.write("audit.toml", &run.out);
    scratch
        .run(&["audit"])
        .assert_exit(0, "watching 3 changed functions");
}

#[test]
fn a_call_that_the_parent_made_indirectly_distinguishes_nothing() {
    let before = STREAM.replace("fn remove(&self) {}", "fn remove(&self) { self.flush() }");
    let after = before.replace("self.remove(); }", "self.remove(); self.flush(); }");
    let (scratch, ..) = history("new-indirect", &before, &after);
    let run = from_head(&scratch);
    run.assert_exit(4, "found no check or test")
        .assert_exit(4, "one that runs `Stream::close` beside");
    assert_eq!(run.out, "");
}

#[test]
fn an_added_test_is_offered_as_a_comment() {
    let scratch = Scratch::new("new-test");
    let old = "#[test]\nfn old() {}\n";
    scratch.package(DEPOT).write("tests/no-hang.rs", old);
    scratch.commit();
    let new = format!("{old}fn helper() {{}}\n#[test]\nfn restocks() {{ helper() }}\n");
    scratch.package(&fixed_depot());
    scratch.write("tests/no-hang.rs", new).commit();

    let run = from_head(&scratch);
    assert!(!parsed(&run).executes());
    let (active, offered) = run.out.split_at(run.out.find("# # A test").unwrap());
    let (offered, old_code) = offered.split_at(offered.find("\n\n").unwrap());
    let offered = offered.lines().map(|line| line.get(2..).unwrap_or(""));
    let text = format!(
        "{active}{}{old_code}",
        offered.collect::<Vec<_>>().join("\n")
    );
    let claims = Manifest::parse("audit.toml", &text).unwrap().claims;
    assert_eq!(claims.len(), 2, "{text}");
    run.assert_exit(0, "# test = \"restocks\"")
        .assert_exit(0, "# target = \"no-hang\"")
        .assert_exit(0, "# undo = \"the whole fix\"");
}

#[test]
fn an_added_test_is_claimed_untried_if_nothing_else_is() {
    let scratch = Scratch::new("new-only-test");
    let old = "#[test]\nfn moved() {}\n";
    scratch.package("pub fn f() -> u8 { 1 }");
    scratch.write("tests/one.rs", old).commit();
    scratch.package("pub fn f() -> u8 { 2 }");
    let new = format!("{old}#[test]\nfn added() {{ std::thread::spawn(sample::f); }}\n");
    scratch.write("tests/one.rs", "").write("tests/two.rs", new);
    scratch.commit();

    let run = from_head(&scratch);
    assert_eq!(
        ids(run.assert_exit(0, "but were not run")),
        ["added-passes"]
    );
    assert!(!scratch.0.join("Cargo.lock").exists());
}

#[test]
fn any_subject_gives_a_valid_manifest() {
    let (scratch, ..) = history("new-subject", DEPOT, &fixed_depot());
    let subject = "Fix \"\"\" ''' \\u \u{1b}[2J \u{7f} \r \u{202e}\n[[claim]] \\";
    for (subject, start) in [(subject, "Fix \"\"\" ''' \\u "), ("", "`Depot::restock`")] {
        let amend = ["commit", "--amend", "--allow-empty-message", "-m", subject];
        scratch.git(&amend);
        let run = from_head(&scratch);
        assert!(
            parsed(&run).claims[0].title.starts_with(start),
            "{}",
            run.out
        );
        assert!(!run.out.contains(['\u{1b}', '\u{7f}', '\r', '\u{202e}']));
    }
}

#[test]
fn a_revision_without_a_parent_is_a_usage_error() {
    let scratch = Scratch::new("new-revisions");
    from_head(scratch.package(DEPOT)).assert_exit(2, "is not in a git repository");
    scratch.commit();
    from_head(&scratch).assert_exit(2, "root commit");
    let run = scratch.run(&["audit", "new", "--from-fix", "nowhere"]);
    run.assert_exit(2, "`nowhere` is not a git revision");
}
