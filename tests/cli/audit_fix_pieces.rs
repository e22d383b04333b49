//! Tests of the claims that `audit --from-fix` drafts from changed events, and of the code that it
//! lists as unguarded.

use interlock_claims::Claim;
use interlock_claims::internal::{FixOutline, parse_with_terms};

use super::audit_from_fix::{DEPOT, fixed};
use super::audit_subject::{PACKAGE, commit_as, one_command};
use super::harness::{Run, Scratch};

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
fn the_pins_of_a_commit_are_one_claim_with_a_control_for_each_function() {
    let both = |lines| kiln(lines).replace("= 0;", "= 0; self.cold.notify_all();");
    let scratch = history("both", &kiln(&[RAISE]), &both(&[RAISE, WAKE]));
    let (claims, fix) = drafted(&scratch, "HEAD", &[]);
    assert_eq!(ids(&claims), ["stoke-notify-all-hot"]);
    assert!(
        claims[0]
            .title
            .starts_with("Tidy up: `Kiln::stoke` now has")
    );
    assert_eq!(claims[0].controls.len(), 2);
    assert_eq!(fix.pieces, ["Kiln::stoke", "Kiln::vent"]);
    assert_eq!(fix.unguarded, []);

    let (_, fix) = drafted(&scratch, "HEAD", &["--limit", "1"]);
    assert_eq!(fix.unguarded[0].within, "Kiln::vent");
    later(&scratch, &both(&["if n == 0 { return; }", RAISE, WAKE]))
        .assert_exit(0, "only part of the fix");
    later(&scratch, &both(&[RAISE])).assert_exit(3, "REFUTED");
}

#[test]
fn a_changed_order_or_signal_is_claimed() {
    let (count, send) = (
        "self.fired.fetch_add(1, SeqCst);",
        "self.out.send(n).unwrap();",
    );
    let other = "self.cold.notify_all();";
    for (id, before, after) in [
        ("stoke-fetch-add-fired", [send, count], [count, send]),
        (
            "stoke-notify-all-hot",
            [other, "self.hot.notify_one();"],
            [other, WAKE],
        ),
    ] {
        let scratch = history(id, &kiln(&before), &kiln(&after));
        assert_eq!(ids(&drafted(&scratch, "HEAD", &[]).0), [id]);
        later(&scratch, &kiln(&before)).assert_exit(3, "REFUTED");
    }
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
    assert_eq!(ids(&claims), ["off-join-motor"]);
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
    assert_eq!(ids(&claims), ["stoke-locks-heat-once", "stoke-send-out"]);
    later(&scratch, &kiln(&["self.report();", send, RAISE]))
        .assert_exit(3, "REFUTED      stoke-send-out");
}

#[test]
fn a_claim_about_a_lock_does_not_explain_a_new_order_of_other_events() {
    let (count, send) = (
        "self.fired.fetch_add(1, SeqCst);",
        "let _ = self.out.send(n);",
    );
    let scratch = history(
        "beside",
        &kiln(&[send, count, TWICE]),
        &kiln(&[count, send, RAISE]),
    );
    let (claims, _) = drafted(&scratch, "HEAD", &[]);
    assert_eq!(
        ids(&claims),
        ["stoke-locks-heat-once", "stoke-fetch-add-fired"]
    );
}

#[test]
fn each_claim_of_a_range_has_the_words_of_its_own_commit() {
    let scratch = history("range", &kiln(&[TWICE]), &kiln(&[RAISE]));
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
    let woken = |code: &str| kiln(&[RAISE, code]);
    let scratch = history(
        "respelt",
        &kiln(&[RAISE]),
        &woken("let bell = &self.hot; bell.notify_all();"),
    );
    commit_as(
        scratch.package(&woken("let gong = &self.hot;\ngong.notify_all();")),
        "Format",
    );
    let (claims, _) = drafted(&scratch, "HEAD~2..HEAD", &[]);
    assert_eq!(claims[0].symptom.as_deref(), Some("Tidy up"));
}

#[test]
fn a_fix_that_brings_a_warning_is_not_headed_verified() {
    let after =
        kiln(&[RAISE, WAKE]) + &format!("impl Kiln {{ pub fn double(&self) {{ {TWICE} }} }}");
    let run = one_command(&history("warning", &kiln(&[RAISE]), &after), "HEAD", &[]);
    run.assert_exit(
        0,
        "- **Status**: **NEW WARNINGS**, the first at src/lib.rs:",
    );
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
        assert_eq!(
            one_command(&scratch, "HEAD", &[])
                .assert_exit(4, "no audit was written")
                .out,
            ""
        );
        assert!(!scratch.0.join("Cargo.lock").exists());
    }
}

#[test]
fn changed_code_that_no_check_keeps_in_place_is_listed() {
    let edits = [
        ("fn gone() {}", "", "removes this function"),
        (
            "pub fn cones(n: u8) -> u8 { n + 1 }",
            "pub fn cones(n: u8) -> u8 { n + 2 }",
            "if this change were undone",
        ),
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

    let (_, FixOutline { unguarded, .. }) = drafted(&scratch, "HEAD", &[]);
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
