//! Tests of an audit's multiple builds, and of the provenance in its report.

use super::harness::Scratch;

const SOURCE: &str = r#"
pub struct Node { log: std::sync::Mutex<Vec<u8>> }
pub fn append(node: &Node) {
    let mut log = node.log.lock().unwrap();
    log.push(1);
    #[cfg(metrics)]
    log.reserve(1);
}
"#;

const CLAIM: &str = "
[[claim]]
id = 'once'
title = 'The log is locked once'
check = [{ kind = 'lock-not-acquired-while', lock = 'Node::log', within = 'append' }]
control = [{ edit = 'append', insert_before = 'log.push(1)', with = 'let again = node.log.lock();' }]
";

#[test]
fn a_claim_is_decided_in_every_build() {
    let scratch = Scratch::new("builds");
    scratch
        .package(SOURCE)
        .write("audit.toml", format!("[target]\npath = '.'\n{CLAIM}"));
    scratch.run(&["audit", "."]).assert_exit(4, "cfg(metrics)");
    scratch
        .run(&["audit", ".", "--cfg", "metrics"])
        .assert_exit(0, "audit . --cfg metrics");
    scratch.write(
        "audit.toml",
        format!("[target]\npath = '.'\n[[target.build]]\ncfg = ['metrics']\n{CLAIM}"),
    );
    scratch.run(&["audit", "."]).assert_exit(0, "VERIFIED");
    scratch.package(&SOURCE.replace("log.reserve", "node.log.lock().unwrap().reserve"));
    scratch.run(&["audit", "."]).assert_exit(3, "in build 2");
}

#[test]
fn a_report_says_when_the_tree_is_not_the_commit_of_the_manifest() {
    let scratch = Scratch::new("provenance");
    let commit = scratch.package(SOURCE).commit();
    scratch.write(
        "audit.toml",
        format!("[target]\nrepository = 'https://example.com/a'\ncommit = '{commit}'\n{CLAIM}"),
    );

    let audit = || scratch.run(&["audit", ".", "--target", ".", "--cfg", "metrics"]);
    let digest = |report: &str| {
        report
            .lines()
            .find(|line| line.contains("Source read"))
            .unwrap()
            .to_owned()
    };

    let clean = audit();
    assert!(
        !clean.assert_exit(0, &commit).err.contains("note:"),
        "{}",
        clean.err
    );

    scratch.package(&format!("{SOURCE} fn more() {{}}"));
    assert_ne!(
        digest(
            &audit()
                .assert_exit(0, "uncommitted changes in `src/lib.rs`")
                .out
        ),
        digest(&clean.out)
    );

    let later = scratch.commit();
    audit().assert_exit(0, &format!("the audited code is at `{later}`"));
}

#[test]
fn packages_limit_the_analysis_to_themselves_and_their_dependencies() {
    let scratch = Scratch::new("audit-packages");
    let members = "[workspace]\nmembers = ['app', 'log', 'tool']";
    let dependency = "[dependencies]\nlog = { path = '../log' }";
    for (name, more, source) in [
        ("app", dependency, "fn f() {}"),
        ("log", "", SOURCE),
        ("tool", "", "fn g() {}"),
    ] {
        let manifest = format!("[package]\nname = '{name}'\nedition = '2021'\n{more}");
        scratch
            .write(&format!("{name}/Cargo.toml"), manifest)
            .write(&format!("{name}/src/lib.rs"), source);
    }
    let audit = |package: &str| {
        let target = format!("[target]\npath = '.'\ncfg = ['metrics']\npackages = ['{package}']");
        scratch
            .write("Cargo.toml", members)
            .write("audit.toml", target + CLAIM)
            .run(&["audit"])
    };
    audit("app").assert_exit(0, "read with default features, only `app`");
    audit("tool").assert_exit(4, "no function is called `append`");
    audit("absent").assert_exit(2, "no package `absent`");
}

#[test]
fn any_function_of_a_pattern_refutes_its_claim() {
    let scratch = Scratch::new("pattern");
    let methods = "impl Node { pub fn first(&self) { append(self) } pub fn last(&self) {} }";
    let check = "kind = 'lock-not-reachable', lock = 'Node::log', from = 'Node::*', matches = 2";
    let manifest =
        format!("[target]\npath = '.'\n[[claim]]\nid = 'a'\ntitle = 'a'\ncheck = [{{ {check} }}]");
    scratch
        .package(&format!("{SOURCE}{methods}"))
        .write("audit.toml", manifest)
        .run(&["audit"])
        .assert_exit(3, "Node::first");
}
