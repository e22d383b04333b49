//! Tests of the edits that `audit --from-fix` only watches, beside the claims that have a witness.

use interlock_claims::Claim;
use interlock_claims::internal::{FixOutline, parse_with_terms};

use super::audit_from_fix::{DEPOT, fixed};
use super::audit_subject::{PACKAGE, commit_as, one_command};
use super::harness::{Run, Scratch};
use super::validation::{closed, validate};

const KILN: &str = "use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Condvar, Mutex, mpsc::Sender};
pub struct Kiln { heat: Mutex<u32>, hot: Condvar, cold: Condvar, fired: AtomicU32, out: Sender<u32> }
impl Kiln {
    fn heat(&self) -> u32 { *self.heat.lock().unwrap() }
    async fn report(&self) {}
    pub fn stoke(&self, n: u32) {
        STOKE
    }
    pub fn vent(&self) {
        *self.heat.lock().unwrap() = 0;
    }
}
";
const RAISE: &str = "*self.heat.lock().unwrap() += n;";
const WAKE: &str = "self.hot.notify_all();";
const TWICE: &str = "let mut heat = self.heat.lock().unwrap(); *heat += self.heat();";

fn kiln(lines: &[&str]) -> String {
    KILN.replace("STOKE", &lines.join("\n"))
}

fn history(name: &str, before: &str, after: &str) -> Scratch {
    let scratch = Scratch::new(&format!("pieces-{name}"));
    scratch.package(before).commit();
    commit_as(scratch.package(after), "Tidy up");
    scratch
}

#[track_caller]
fn drafted(scratch: &Scratch, revision: &str, flags: &[&str]) -> (Vec<Claim>, FixOutline) {
    one_command(scratch, revision, &[&["--out", "out"], flags].concat()).assert_exit(0, "wrote");
    let (manifest, terms) = parse_with_terms("", &scratch.read("out/audit.toml")).unwrap();
    (manifest.claims, terms.fix.unwrap())
}

fn ids(claims: &[Claim]) -> Vec<&str> {
    claims.iter().map(|claim| claim.id.as_str()).collect()
}

fn later(scratch: &Scratch, source: &str) -> Run {
    scratch.package(source).run(&["audit", "out"])
}

#[test]
fn an_edit_without_a_witness_is_verified_in_no_format() {
    let scratch = history("formats", &kiln(&[RAISE]), &kiln(&[RAISE, WAKE]));
    assert_eq!(drafted(&scratch, "HEAD", &[]).0, []);
    for format in [
        "markdown",
        "html",
        "json",
        "sarif",
        "junit",
        "github-summary",
        "in-toto",
    ] {
        let run = scratch.run(&["audit", "out", "--format", format]);
        let text = format!("{}{}", run.assert_exit(0, "").out, run.err);
        for word in ["VERIFIED", "PASSED", "Cause"] {
            assert!(!text.contains(word), "{text}");
        }
    }
    scratch
        .run(&["audit", "out"])
        .assert_exit(
            0,
            ": the fix could not be verified\n\nThe commit says: \"Tidy up.\"",
        )
        .assert_exit(0, "`src/lib.rs:9` | it now calls `notify_all` on `hot` |")
        .assert_exit(0, "\n+self.hot.notify_all();\n");

    scratch.package(&kiln(&[RAISE]));
    for (format, failure) in [
        ("sarif", "\"error\""),
        ("junit", "<failure"),
        ("in-toto", "FAILED"),
    ] {
        scratch
            .run(&["audit", "out", "--format", format])
            .assert_exit(3, failure);
    }
    let json = scratch.run(&["audit", "out", "--format=json", "--claim=watched-edits"]);
    validate(closed("audit-1.json"), &json.assert_exit(3, "old-code").out).unwrap();
}

#[test]
fn a_watched_edit_fails_only_if_its_old_code_is_back() {
    let body = |first, last| kiln(&[first, "let a = n;", "let n = a;", RAISE, last]);
    let scratch = history("back", &body("", ""), &body("", WAKE));
    drafted(&scratch, "HEAD", &[]);
    let helper = format!("impl Kiln {{ fn wake(&self) {{ {WAKE} }} }}");
    let early = "if n == 0 { return; }";
    for harmless in [
        body(early, WAKE),
        body("", "self.hot.notify_one();"),
        body("", "self.wake();") + &helper,
        body("self.wake();", "") + &helper,
        body("", WAKE).replace("stoke", "feed"),
    ] {
        later(&scratch, &harmless).assert_exit(0, "note: `Kiln::stoke` has been");
    }
    for old in [
        body("", "// No need.").replace('\n', "\r\n"),
        body(early, ""),
    ] {
        later(&scratch, &old)
            .assert_exit(3, "`Kiln::stoke` has its code from before the fix again");
    }
}

#[test]
fn a_wake_up_of_the_wrong_waiters_is_known_after_their_field_is_renamed() {
    let waiter =
        "impl Kiln { pub fn rest(&self) { drop(self.cold.wait(self.heat.lock().unwrap())); } }";
    let [old, new] =
        [WAKE.replace("hot", "cold"), WAKE.to_owned()].map(|wake| kiln(&[RAISE, &wake]) + waiter);
    let scratch = history("swapped", &old, &new);
    drafted(&scratch, "HEAD", &[]);
    later(&scratch, &old.replace("cold", "cool")).assert_exit(3, "from before the fix again");
    later(
        &scratch,
        &new.replace("cold", "cool").replace("hot", "warm"),
    )
    .assert_exit(0, "has been edited");
}

#[test]
fn every_changed_function_has_a_row_and_only_concurrent_code_fails() {
    let source = |wake, heat: u8, text: &str, n_cones: u8| {
        kiln(&[RAISE, wake]).replace("= 0;", &format!("= {heat};"))
            + &format!(
                "pub fn log(kiln: &Kiln) {{ let _held = kiln.heat.lock(); println!({text:?}); }}\n"
            )
            + &format!("pub fn cones() -> u8 {{ {n_cones} }}")
    };
    let scratch = history("rows", &source("", 0, "a", 5), &source(WAKE, 1, "b", 6));
    drafted(&scratch, "HEAD", &[]);
    let report = scratch.read("out/report.md");
    for row in [
        "**`Kiln::stoke`",
        "**`Kiln::vent`",
        "`sample::log`",
        "`sample::cones`",
    ] {
        assert_eq!(report.matches(&format!("\n| {row}")).count(), 1, "{report}");
    }
    later(&scratch, &source(WAKE, 0, "b", 6)).assert_exit(3, "`Kiln::vent` has its code");
    later(&scratch, &source(WAKE, 1, "a", 5)).assert_exit(0, "note: `sample::log` has its code");
}

#[test]
fn a_new_destructor_must_stay_as_long_as_its_type() {
    let old = kiln(&[RAISE]);
    let new = format!("{old}impl Drop for Kiln {{\nfn drop(&mut self) {{\n{WAKE}\n}}\n}}");
    let scratch = history("drop", &old, &new);
    drafted(&scratch, "HEAD", &[]);
    later(&scratch, &old).assert_exit(3, "`Kiln::drop`, which the fix added, is gone again");
    later(&scratch, &new.replace("Kiln", "Oven")).assert_exit(0, "");
    later(&scratch, "pub fn other() {}").assert_exit(0, "has been removed or renamed");
}

#[test]
fn a_claim_that_holds_outranks_the_text_of_its_function() {
    let scratch = history("outranks", &kiln(&[TWICE]), &kiln(&[RAISE]));
    drafted(&scratch, "HEAD", &[]);
    let harmless = kiln(&[TWICE]).replace("{ *self.heat.lock().unwrap() }", "{ 1 }");
    later(&scratch, &harmless).assert_exit(0, "note: `Kiln::stoke` has its code from before");
}

#[test]
fn the_old_lines_keep_the_numbers_of_their_commit() {
    let moved = "\n".repeat(20) + &kiln(&[RAISE]);
    let scratch = history("numbers", &kiln(&[TWICE]), &moved);
    drafted(&scratch, "HEAD", &[]);
    later(&scratch, &format!("\n{moved}"))
        .assert_exit(0, "## 1. Deadlock: `heat` is locked twice")
        .assert_exit(0, &format!("\n-8┃     {TWICE}"))
        .assert_exit(0, "Now, at `src/lib.rs:29`");
}

#[test]
fn a_warning_that_goes_with_the_end_of_a_guard_is_a_witness() {
    let dock = |end: &str| {
        format!(
            "pub struct Dock {{ boats: std::sync::Mutex<Vec<u32>>, empty: tokio::sync::Notify }}
            impl Dock {{
                pub fn leave(&self) {{ self.boats.lock().unwrap().pop(); self.empty.notify_waiters(); }}
                pub async fn wait(&self) {{ loop {{
                    {{ let boats = &mut *self.boats.lock().unwrap(); if boats.is_empty() {{ break; }} {end}.await;
                }} }}
            }}"
        )
    };
    let scratch = history(
        "guard",
        &dock("} self.empty.notified()"),
        &dock("self.empty.notified() }"),
    );
    assert_eq!(
        ids(&drafted(&scratch, "HEAD", &[]).0),
        ["wait-no-lost-wakeup"]
    );
}

#[test]
fn the_review_names_an_edit_of_an_audited_fix_but_not_the_fix() {
    let scratch = history("review", &kiln(&[RAISE]), &kiln(&[RAISE, WAKE]));
    one_command(&scratch, "HEAD", &["--out", "audits/wake"]).assert_exit(0, "wrote");
    let review = |since| scratch.run(&["check", "--format=review", "--since", since]);
    assert!(
        !review("HEAD^")
            .assert_exit(0, "")
            .out
            .contains("audits/wake")
    );
    scratch.package(&kiln(&[RAISE, "if n > 9 { return; }", WAKE]));
    review("HEAD").assert_exit(
        0,
        "edits `Kiln::stoke`, which is a part of the fix \"Tidy up\" (`audits/wake`)",
    );
}

#[test]
fn a_kept_handle_and_its_join_are_one_claim() {
    let fan = |keep: &str, end: &str| {
        format!(
            "use std::sync::{{Arc, atomic::{{AtomicBool, Ordering::SeqCst}}}};
            pub struct Fan {{ motor: Option<std::thread::JoinHandle<()>>, off: Arc<AtomicBool> }}
            impl Fan {{
                pub fn on(&mut self) {{ let off = self.off.clone(); {} }}
                pub fn off(&mut self) {{
                    self.off.store(true, SeqCst);
                    if let Some(motor) = self.motor.take() {{ {end} }}
                }}
            }}",
            keep.replace(
                '_',
                "std::thread::spawn(move || while !off.load(SeqCst) { println!() })"
            )
        )
    };
    let keep = "self.motor = Some(_);";
    let scratch = history("join", &fan("_;", ""), &fan(keep, "motor.join().unwrap();"));
    let (claims, _) = drafted(&scratch, "HEAD", &[]);
    assert_eq!(ids(&claims), ["on-no-dropped-task-handle"]);
    assert_eq!(claims[0].methods[0].word(), "lint-absent");
    later(&scratch, &fan(keep, "drop(motor);")).assert_exit(3, "REFUTED");
}

#[test]
fn two_bugs_in_one_function_are_two_claims() {
    let send = "let _ = self.out.send(n);";
    let scratch = history(
        "two",
        &kiln(&["self.report();", TWICE]),
        &kiln(&[send, RAISE]),
    );
    let (claims, _) = drafted(&scratch, "HEAD", &[]);
    assert_eq!(
        ids(&claims),
        ["stoke-locks-heat-once", "stoke-no-unawaited-future"]
    );
    later(&scratch, &kiln(&["self.report();", send, RAISE]))
        .assert_exit(3, "REFUTED      stoke-no-unawaited-future");
}

#[test]
fn each_claim_of_a_range_has_the_words_of_its_own_commit() {
    let scratch = history(
        "range",
        &kiln(&[TWICE, "self.report();"]),
        &kiln(&[RAISE, "self.report();"]),
    );
    commit_as(scratch.package(&kiln(&[RAISE, WAKE])), "Tell the potter");
    commit_as(
        scratch.package(&(kiln(&[RAISE, WAKE]) + "pub const CONES: u8 = 6;")),
        "Fix a deadlock",
    );
    let (claims, _) = drafted(&scratch, "HEAD~3..HEAD", &[]);
    let symptoms = Vec::from_iter(claims.iter().filter_map(|own| own.symptom.as_deref()));
    assert_eq!(symptoms, ["Tidy up", "Tell the potter"]);
    assert_eq!(
        claims[0].origin,
        Some(scratch.git(&["rev-parse", "HEAD~2"]))
    );
}

#[test]
fn a_commit_that_only_respells_the_fix_gives_it_no_words() {
    let respelt = |name: &str| {
        kiln(&[&format!(
            "let mut {name} = self.heat.lock().unwrap(); *{name} += n;"
        )])
    };
    let scratch = history("respelt", &kiln(&[TWICE]), &respelt("heat"));
    commit_as(scratch.package(&respelt("glow")), "Format");
    let (claims, _) = drafted(&scratch, "HEAD~2..HEAD", &[]);
    assert_eq!(claims[0].symptom.as_deref(), Some("Tidy up"));
}

#[test]
fn a_fix_that_brings_a_warning_says_so_in_its_summary() {
    let after = kiln(&[RAISE, WAKE]) + DEPOT.trim_start_matches("use std::sync::Mutex;");
    let run = one_command(&history("warning", &kiln(&[TWICE]), &after), "HEAD", &[]);
    run.assert_exit(0, "The change also brings [1 new warning]")
        .assert_exit(0, "not verified (the change adds 1 denied finding)");
}

#[test]
fn a_change_that_synchronises_as_before_gets_no_claim_and_builds_nothing() {
    let helper = format!("impl Kiln {{ fn raise(&self, n: u32) {{ {RAISE} }} }}");
    for (before, after) in [
        (
            "pub fn hum() { std::thread::spawn(|| loop { println!() }); }",
            "pub fn hum() { std::thread::Builder::new().spawn(|| loop { println!() }).unwrap(); }",
        ),
        (&kiln(&[RAISE]), &(kiln(&["self.raise(n);"]) + &helper)),
        (
            "pub fn cones() -> u8 { 5 }",
            "pub fn cones() -> u8 { 6 }\n#[test]\nfn six() { assert_eq!(cones(), 6) }",
        ),
    ] {
        let scratch = history("none", before, after);
        one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(4, "not verified");
        later(&scratch, before).assert_exit(3, "watched-edits");
        assert!(!scratch.0.join("Cargo.lock").exists());
    }
}

#[test]
fn changed_code_that_no_check_keeps_in_place_is_listed() {
    let edits = [
        (
            "const SLOTS: u8 = 0;",
            "const SLOTS: u8 = 1;",
            "definition of `SLOTS`",
        ),
        (
            "struct A { a: u8, b: Arc<A> }",
            "struct A { a: u8, b: Weak<A> }",
            "type of `A::b`",
        ),
        (
            "struct B { a: Map<u8, u8>, b: u8 }",
            "struct B { b: u8, a: Map<u8, u8> }",
            "fields of `B`",
        ),
        (
            "macro_rules! m { () => { 1 } }",
            "macro_rules! m { () => { 2 } }",
            "macro `m`",
        ),
        ("use one::Gate;", "use other::Gate;", "imports `Gate`"),
        (
            "#[cfg(not(any(unix, windows)))] fn off() { 1; }",
            "#[cfg(not(any(unix, windows)))] fn off() { 2; }",
            "audited build leaves out",
        ),
    ];
    let before =
        edits.map(|edit| edit.0).join("\n") + "\nstruct C { a: u8 }\n#[test] fn t() { 1; }";
    let after = edits.map(|edit| edit.1).join("\n")
        + "\npub struct C { new: u8, pub(crate) a: u8 }\nconst NEW: u8 = 1;\n#[test] fn t() { 2; }";
    let scratch = Scratch::new("pieces-unguarded");
    for (version, source) in [(1, DEPOT.to_owned() + &before), (2, fixed(DEPOT) + &after)] {
        let manifest = format!("{PACKAGE}[workspace]\n[dependencies]\nother = '{version}'\n");
        scratch.package(&format!("\u{feff}{source}").replace('\n', "\r\n"));
        scratch.write("Cargo.toml", manifest).commit();
    }

    let (_, FixOutline { unguarded, .. }) = drafted(&scratch, "HEAD", &["--no-run"]);
    for why in edits
        .iter()
        .map(|edit| edit.2)
        .chain(["dependencies (`other`)"])
    {
        assert!(
            unguarded.iter().any(|own| own.why.contains(why)),
            "{why}: {unguarded:#?}"
        );
    }
    assert_eq!(unguarded.len(), edits.len() + 1, "{unguarded:#?}");
}

#[test]
fn a_doubtful_finding_whose_call_goes_in_a_rewrite_is_no_witness() {
    let source = |reap: &str, step: u32| {
        format!(
            "use std::{{process::Child, sync::Mutex}};
            pub struct Job {{ state: Mutex<u32> }}
            impl Job {{
                pub fn reap(&self, child: &mut Child) {{ let mut state = self.state.lock().unwrap(); {reap} }}
                pub fn poke(&self) {{ *self.state.lock().unwrap() += {step}; }}
            }}"
        )
    };
    let before = source("child.wait().unwrap(); *state = 0;", 1);
    for (name, after, n_claims) in [
        (
            "moved",
            source("*state = 0; drop(state); child.wait().unwrap();", 2),
            1,
        ),
        ("swept", source("*state = 0;", 2), 0),
    ] {
        let scratch = history(name, &before, &after);
        assert_eq!(drafted(&scratch, "HEAD", &[]).0.len(), n_claims, "{name}");
    }
}

#[test]
fn a_test_that_was_not_run_is_called_no_bug() {
    let test = "#[test] fn stokes() { std::thread::spawn(|| ()).join().unwrap(); }";
    let after = kiln(&["let n = n + 1;", RAISE]) + test;
    let run = one_command(
        &history("untried", &kiln(&[RAISE]), &after),
        "HEAD",
        &["--no-run"],
    );
    run.assert_exit(4, "Only a test can show the bug, and none was run.")
        .assert_exit(4, "| # | claim |");
    assert!(!run.out.contains("## 1."), "{}", run.out);
}

#[test]
fn similar_code_neither_hides_a_revert_nor_fakes_one() {
    let method = |of: &str, body: &str| {
        format!("impl {of} {{\nfn cool(&self) {{\nlet n = 1;\n{RAISE}\n{body}\n}}\n}}\n")
    };
    let base = kiln(&[WAKE])
        + "struct Oven { heat: Mutex<u32>, hot: Condvar }\ntrait A { fn cool(&self) {} }\ntrait B { fn cool(&self); }\n";
    let unfixed = method("A for Kiln", "");
    for (name, similar, old) in [
        ("other-trait", method("B for Kiln", ""), &*unfixed),
        ("other-type", method("Oven", ""), &*unfixed),
        ("override", method("Oven", WAKE), "impl A for Kiln {}"),
    ] {
        let (rest, new) = (base.clone() + &similar, method("A for Kiln", WAKE));
        let scratch = history(name, &(rest.clone() + old), &(rest.clone() + &new));
        drafted(&scratch, "HEAD", &[]);
        later(&scratch, &(rest.clone() + old)).assert_exit(3, "watched-edits");
        later(&scratch, &(rest + &new.replace("cool", "chill"))).assert_exit(0, "");
    }
}

#[test]
fn an_older_call_does_not_stand_in_for_an_inserted_one() {
    let body = |wake, last| kiln(&["if n == 0 {", wake, "return;", "}", RAISE, WAKE, last]);
    let scratch = history("second", &body("", ""), &body(WAKE, ""));
    drafted(&scratch, "HEAD", &[]);
    later(&scratch, &body("", "println!();")).assert_exit(3, "`Kiln::stoke` has its code");
}

#[test]
fn a_claim_in_doubt_does_not_excuse_old_code() {
    let scratch = history("doubt", &kiln(&[TWICE]), &kiln(&[RAISE]));
    drafted(&scratch, "HEAD", &[]);
    let hidden = kiln(&[TWICE])
        .replace("{ *self.heat.lock().unwrap() }", "{ (self.read)(self) }")
        .replace("hot: ", "read: fn(&Kiln) -> u32, hot: ")
        + "pub fn set(kiln: &mut Kiln) { kiln.read = |it| *it.heat.lock().unwrap(); }";
    later(&scratch, &hidden).assert_exit(3, "REFUTED");
}
