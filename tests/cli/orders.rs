//! Tests of `[[order]]` and `check --propose`.

use super::harness::Scratch;

const STREAM: &str = "pub struct Stream { quit: std::sync::mpsc::Sender<()> }
impl Stream {
    fn remove_node(&self) {}
    fn stop(&self) { let _ = self.quit.send(()); }
    async fn wait(&self) {}
    fn start_monitor(&self) {}
    pub async fn reset(&self) { self.remove_node(); self.stop(); self.wait().await; }
    pub async fn leave(&self) { self.remove_node(); self.stop(); self.wait().await; }
    pub async fn delete(&self) { self.remove_node(); self.stop(); self.wait().await }
    pub async fn remap(&self) { self.remove_node(); self.start_monitor(); }
    pub async fn downgrade(&self) { self.remove_node(); }
}
";

const PROPOSAL: &str = r#"# after `Stream::remove_node`, `Stream::stop` and then `Stream::wait` come before the function returns
# kept at 3 of 5 places: reset, leave, delete
# deviates: src/lib.rs:10 in sample::Stream::remap
# deviates: src/lib.rs:11 in sample::Stream::downgrade
[[order]]
id = "stop-after-remove-node"
after = "Stream::remove_node"
require = ["Stream::stop", "Stream::wait"]
"#;

#[test]
fn a_pasted_proposal_reports_the_deviations() {
    let scratch = Scratch::new("order-proposal");
    scratch.package(STREAM);
    scratch.run(&["check"]).assert_exit(0, "nothing found");
    let proposed = scratch.run(&["check", "--propose"]);
    assert_eq!(proposed.out, PROPOSAL);

    scratch.write("interlock.toml", &proposed.out);
    scratch
        .run(&["check"])
        .assert_exit(1, "2 deny")
        .assert_exit(1, "src/lib.rs:10")
        .assert_exit(1, "src/lib.rs:11");
    scratch
        .run(&["check", "--propose"])
        .assert_exit(0, "no order of calls");
    scratch
        .run(&["config", "--show"])
        .assert_exit(0, "id = \"stop-after-remove-node\"");

    scratch.run(&["baseline"]);
    scratch.run(&["check"]).assert_exit(0, "baseline");
}

#[test]
fn two_places_are_no_habit() {
    let scratch = Scratch::new("order-rare");
    scratch.package(&STREAM.replace("pub async fn leave", "// "));
    scratch
        .run(&["check", "--propose"])
        .assert_exit(0, "no order of calls");
}

#[test]
fn a_wrong_table_is_explained() {
    let scratch = Scratch::new("order-errors");
    scratch.package(STREAM);
    let twice = "after = 'a'\nrequire = ['b']\n[[order]]\nid = 'o'\nafter = 'a'\nrequire = ['b']";
    let cases = [
        (
            "after = 'a'\nrequires = ['b']",
            2,
            "did you mean `require`?",
        ),
        ("after = 'a'\nrequire = []", 2, "requires nothing"),
        ("after = ''\nrequire = ['b']", 2, "has an empty name"),
        ("require = ['b']", 2, "needs `after`, `before` or both"),
        (twice, 2, "is declared twice"),
        (
            "after = 'remove_nod'\nrequire = ['stop']",
            0,
            "`remove_nod`, which matches nothing",
        ),
        (
            "after = 'stop'\nrequire = ['wait']\nwithin = 'gone'",
            0,
            "`gone`, which matches nothing",
        ),
    ];
    for (table, code, message) in cases {
        scratch.write("interlock.toml", format!("[[order]]\nid = 'o'\n{table}"));
        scratch.run(&["check"]).assert_exit(code, message);
    }
}
