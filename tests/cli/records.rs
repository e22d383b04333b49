//! Tests how `check`, `baseline` and `graph` read the stored records of runs.

use interlock_lints::ProofRecord;

use super::harness::{Run, Scratch, findings};

const SOURCE: &str = "use std::sync::Mutex;
pub struct S { a: Mutex<u8>, b: Mutex<u8> }
impl S {
    pub fn forth(&self) { let _a = self.a.lock(); other::call(); }
    pub fn called(&self) { let _b = self.b.lock(); }
    pub fn back(&self) { let _b = self.b.lock(); let _a = self.a.lock(); }
}
";

/// A record of version 1, which every later release must read.
const RECORD: &str = "cargo interlock record 1
site\t1\tsrc/lib.rs:4:43\tWrite\tStd\ttrue\tu8
site\t2\tsrc/lib.rs:5:44\tWrite\tStd\ttrue\tu8
nest\t7\tone\t1:0\t2:2 1:1
stack\t7\tsrc/lib.rs:5:44\tsrc/lib.rs:4:51
site\t3\tsrc/lib.rs:6:42\tWrite\tStd\ttrue\tu8
site\t4\tsrc/lib.rs:6:66\tWrite\tStd\ttrue\tu8
same\t1\t4
nest\t8\ttwo\t2:0\t4:1 3:2
";

fn check(scratch: &Scratch, record: impl AsRef<[u8]>) -> Run {
    scratch
        .write("run/1.record", record)
        .run(&["check", "--record", "run"])
}

#[test]
fn a_record_adds_an_ordinary_finding_and_an_edge() {
    let scratch = Scratch::new("records-finding");
    scratch
        .package(SOURCE)
        .run(&["check"])
        .assert_exit(0, "nothing found");
    check(&scratch, RECORD).assert_exit(1, "(ran in `one`)");
    assert!(!scratch.run(&["graph"]).out.contains("lib.rs:5"));
    scratch
        .run(&["graph", "--record", "run"])
        .assert_exit(0, "lib.rs:5");

    scratch.package(&SOURCE.replace(
        "call(); }",
        "call(); } // interlock: allow(lock-order-inversion): known",
    ));
    check(&scratch, RECORD).assert_exit(0, "suppressed");
    scratch
        .package(SOURCE)
        .run(&["baseline", "--record", "run"]);
    check(&scratch, RECORD).assert_exit(0, "baseline");
}

#[test]
fn a_spawn_between_the_two_orders_rules_the_cycle_out() {
    let scratch = Scratch::new("records-spawn");
    check(scratch.package(SOURCE), RECORD.replace("2:0", "2:0 1:0"))
        .assert_exit(0, "nothing found");
}

#[test]
fn a_record_is_read_as_people_save_it_or_refused_with_the_cause() {
    let scratch = Scratch::new("records-saved");
    let clean = check(scratch.package(SOURCE), RECORD).out;
    assert_eq!(
        check(
            &scratch,
            format!("\u{feff}{}", RECORD.replace('\n', "\r\n"))
        )
        .out,
        clean
    );
    assert_eq!(
        check(&scratch, format!("{RECORD}nest\t9\tcut o")).out,
        clean
    );

    check(&scratch, RECORD.replace("record 1", "record 2")).assert_exit(2, "version 2");
    check(&scratch, RECORD.replace("4:1", "5:1")).assert_exit(2, "line 9 is damaged");
    check(&scratch, b"\xff\xfec\0\n\0").assert_exit(2, "UTF-8");
    scratch
        .run(&["check", "--record", "src"])
        .assert_exit(2, "contains no recorded run");
}

#[test]
fn every_start_of_a_record_is_one_and_no_lost_byte_causes_a_panic() {
    use interlock_lints::internal::{Joined, Record};
    use interlock_source::{Edition, Sources, Workspace};

    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2024, SOURCE));
    let graph = interlock_lockgraph::LockGraph::build(&workspace);
    for at in 0..RECORD.len() {
        assert_eq!(Record::default().add(&RECORD[..at]), Ok(()));
        let mut record = Record::default();
        if record
            .add(&[&RECORD[..at], &RECORD[at + 1..]].concat())
            .is_ok()
        {
            assert!(Joined::new(&workspace, &graph, &record).graph().edges.len() <= 2);
        }
    }
}

#[test]
fn a_later_acquisition_in_a_known_callee_adds_nothing_to_the_source() {
    let scratch = Scratch::new("records-known-callee");
    let source = SOURCE.replace("other::call()", "self.called()").replace(
        "let _b = self.b.lock(); }",
        "drop(self.b.lock()); drop(self.b.lock()); }",
    );
    let forth = RECORD
        .split("site\t3")
        .next()
        .unwrap()
        .replace("5:44", "5:61");
    scratch.package(&source).write("run/1.record", forth);
    let run = scratch.run(&["check", "--record", "run", "--format", "json"]);
    run.assert_exit(1, "lock-order-inversion");
    assert!(!run.out.contains("ran in"), "{}", run.out);
}

/// A `warn`, because it assumes that both elements are one.
const ASSUMED: &str = "pub fn f(n: &[std::sync::Mutex<u8>], i: usize) {
    let _a = n[i].lock();
    let _b = n[i].lock();
}
";

#[test]
fn a_finding_that_hung_is_deny_unless_a_lower_level_is_configured() {
    let scratch = Scratch::new("records-hung");
    let found = findings(&scratch.package(ASSUMED).run(&["--format=json"]));
    assert_eq!(found[0]["level"], "warn");
    let assert_levels = |flags: &[&str]| {
        let run = |more: &[&str]| scratch.run(&[&["--format=short"], flags, more].concat());
        run(&[]).assert_exit(1, "deny[reentrant-lock]: proven");
        run(&["-Wreentrant-lock"]).assert_exit(0, "warn[reentrant-lock]: proven");
    };

    let record = "cargo interlock record 1
site\t1\tsrc/lib.rs:2:19\tWrite\tStd\ttrue\tu8
site\t2\tsrc/lib.rs:3:19\tWrite\tStd\ttrue\tu8
stuck\tone\tguard 2:1
";
    scratch.write("run/1.record", record);
    assert_levels(&["--record=run"]);

    let id = found[0]["fingerprint"].as_str().unwrap();
    let subject = format!("{id} {{\"sample\": ({{}}, [])}} [] []");
    let proof = ProofRecord::new(&subject, &["missing"], |_| None);
    scratch.write(&format!("target/interlock/proofs/{id}"), proof.text());
    assert_levels(&[]);
}
