//! Tests of `[[lock-order]]`, `LOCKS.md` and `graph --propose`.

use super::{nested, source};
use crate::harness::{Scratch, findings};

const VIOLATION: &str = "lock-order-violation";
const UNDECLARED: &str = "undeclared-lock-order";

fn table(names: &str) -> String {
    let lines: String = names.split(' ').map(|it| format!("'{it}',\n")).collect();
    format!("[[lock-order]]\nlocks = [\n{lines}]\n")
}

/// Returns the line and level of each finding of `lint`.
#[track_caller]
fn found(scratch: &Scratch, lint: &str) -> Vec<String> {
    let run = scratch.run(&["check", "-W", UNDECLARED, "--message-format", "json"]);
    assert!(run.code < 2, "{}", run.err);
    let all = findings(&run).into_iter();
    all.filter(|it| it["lint"] == lint)
        .map(|it| format!("{} {}", it["primary"]["line"], it["level"]).replace('"', ""))
        .collect()
}

#[test]
fn each_place_against_the_order_is_found_without_a_cycle() {
    let scratch = Scratch::new("locks-violation");
    let methods = "pub fn far(&self) { let _b = self.b.lock(); self.take() }
fn take(&self) { let _a = self.a.lock(); }
pub fn tries(&self) { let _b = self.b.lock(); let _a = self.a.try_lock(); }
pub fn perhaps(&self, x: u8) { let mut _b = None; if x > 1 { _b = Some(self.b.lock()); } self.take() }
pub fn outer(&self) { self.ba() }
";
    scratch.package(&source(&(nested("ba") + methods)));
    scratch.run(&["check"]).assert_exit(0, "nothing found");

    scratch.write("interlock.toml", table("S::a S::b"));
    assert_eq!(found(&scratch, VIOLATION), ["3 deny", "4 deny", "7 warn"]);
    scratch
        .run(&["check"])
        .assert_exit(1, "against the order at interlock.toml:3")
        .assert_exit(1, "calls `S::take`");
    scratch
        .run(&["config", "--show"])
        .assert_exit(0, "\"S::b\",");

    scratch.write("interlock.toml", table("S::b S::a"));
    scratch.run(&["check"]).assert_exit(0, "nothing found");
}

#[test]
fn lists_combine_and_leave_other_pairs_undeclared() {
    let scratch = Scratch::new("locks-combined");
    scratch.package(&source(&nested("ca bd ab")));
    assert_eq!(found(&scratch, UNDECLARED), [""; 0]);
    scratch.write("interlock.toml", table("S::a S::b") + &table("S::b S::c"));
    assert_eq!(found(&scratch, VIOLATION), ["3 deny"]);
    assert_eq!(found(&scratch, UNDECLARED), ["4 warn"]);
    scratch
        .run(&["check"])
        .assert_exit(1, "and interlock.toml:8 puts `S::b` before");
}

#[test]
fn a_wildcard_takes_the_other_locks_as_one_rank() {
    let scratch = Scratch::new("locks-wildcard");
    scratch.package(&source(&nested("ca bc ad")));
    scratch.write("interlock.toml", table("S::a S::*"));
    assert_eq!(found(&scratch, VIOLATION), ["3 deny"]);
    assert_eq!(found(&scratch, UNDECLARED), ["4 warn"]);
}

#[test]
fn a_lock_named_after_its_wildcard_keeps_its_own_rank() {
    let scratch = Scratch::new("locks-wildcard-first");
    scratch.package(&source(&nested("ab bc da")));
    scratch.write("interlock.toml", table("S::* S::a"));
    assert_eq!(found(&scratch, VIOLATION), ["3 deny"]);
    assert_eq!(found(&scratch, UNDECLARED), ["4 warn"]);
}

#[test]
fn a_faulty_declaration_is_refused_with_its_line() {
    let scratch = Scratch::new("locks-faults");
    let other = "pub struct T { a: Mutex<u8> } pub fn t(t: &T) { let _a = t.a.lock(); }";
    scratch.package(&(source(&nested("abc")) + other));
    let ring = table("S::a S::b") + &table("S::b S::c") + &table("S::c S::a");
    let cases = [
        (table("S::a S::bb"), ":4: `S::bb` matches no lock"),
        (table("S::b a"), ":4: `a` is ambiguous"),
        (
            table("S::a S::b sample::S::a"),
            ":5: `sample::S::a` is listed twice: line 3",
        ),
        (ring, ":13: the lock orders contradict each other"),
        (table("S::a "), ":4: a lock order has an empty name"),
        (table("S::a"), ":3: a lock order needs at least two"),
        (
            "\n[[lock-order]]".to_owned(),
            ":2: a lock order needs either",
        ),
        (
            "[[lock-order]]\nlock = []".to_owned(),
            "did you mean `locks`?",
        ),
        (
            "[[lock-order]]\nfile = 'X.md'".to_owned(),
            ":1: there is no file `X.md`",
        ),
    ];
    for (config, message) in cases {
        scratch.write("interlock.toml", config);
        scratch.run(&["check"]).assert_exit(2, message);
    }

    scratch.write("interlock.toml", table("S::a S::gone? S::b"));
    scratch.run(&["check"]).assert_exit(0, "nothing found");
    scratch.write("interlock.toml", table("S::a S::gone S::b"));
    scratch.run(&["graph", "--propose"]).assert_exit(0, "S::c");
    scratch.package(&(source(&nested("abc")) + "mod absent;"));
    scratch
        .run(&["check"])
        .assert_exit(0, "warning: interlock.toml:4");
}

#[test]
fn a_page_counts_once_it_is_named_and_prefers_its_own_package() {
    let scratch = Scratch::new("locks-page");
    let members = "[workspace]\nmembers = ['one', 'two']\n";
    scratch.write("Cargo.toml", members);
    for name in ["one", "two"] {
        let manifest = format!("[package]\nname = '{name}'\nedition = '2021'\n");
        scratch.write(&format!("{name}/Cargo.toml"), manifest);
        scratch.write(&format!("{name}/src/lib.rs"), source(&nested("ba")));
    }
    let page = "\u{feff}# Order\r\n\r\n1. `S::a`: first\r\n2. `S::b`\r\n";
    let utf16: Vec<u8> = page.encode_utf16().flat_map(u16::to_le_bytes).collect();
    scratch.write("two/LOCKS.md", utf16).write("LOCKS.md", page);
    scratch.run(&["check"]).assert_exit(0, "nothing found");

    let named = "[[workspace.metadata.interlock.lock-order]]\nfile = 'two/LOCKS.md'\n";
    scratch.write("Cargo.toml", format!("{members}{named}"));
    let run = scratch.run(&["check", "--message-format", "short"]);
    run.assert_exit(1, "against the order at two/LOCKS.md:3");
    assert!(!run.out.contains("one::S"), "{}", run.out);

    scratch.write("two/LOCKS.md", "Take the locks in a sensible order.\n");
    scratch
        .run(&["check"])
        .assert_exit(2, "LOCKS.md:1: there is no heading");

    let member = "[package]\nname = 'two'\n[[package.metadata.interlock.lock-order]]\n";
    scratch
        .write("Cargo.toml", members)
        .write("two/Cargo.toml", member);
    scratch
        .run(&["check"])
        .assert_exit(2, "a member cannot declare");
}

#[test]
fn an_old_violation_is_not_new_since_a_revision() {
    let scratch = Scratch::new("locks-check-since");
    scratch.package(&source(&nested("ba")));
    scratch.write("interlock.toml", table("S::a S::b")).commit();
    scratch
        .run(&["check", "--since", "HEAD"])
        .assert_exit(0, "old findings at 1 place");
    scratch.package(&source(&nested("ba ba2")));
    scratch
        .run(&["check", "--since", "HEAD"])
        .assert_exit(1, "src/lib.rs:4");
}

const PROPOSAL: &str = r#"# A thread that holds a lock may wait only for locks that come later in its list.

# The code has cycles. These places go against the order:
#   sample::S::b is acquired under sample::S::a
#     src/lib.rs:3:60 in sample::S::ab
[[lock-order]]
locks = [
    "sample::S::b",
    "sample::S::a",
]

[[lock-order]]
locks = [
    "sample::S::d",
    "sample::S::c",
]
"#;

#[test]
fn a_pasted_proposal_reports_only_the_listed_places() {
    let scratch = Scratch::new("locks-proposal");
    scratch.package(&source(&nested("ab ba ba2 dc")));
    let proposed = scratch.run(&["graph", "--propose"]);
    assert_eq!(proposed.out, PROPOSAL);

    let page = scratch.run(&["graph", "--propose", "markdown"]);
    scratch.write("LOCKS.md", &page.out);
    for config in [PROPOSAL, "[[lock-order]]\nfile = 'LOCKS.md'\n"] {
        scratch.write("interlock.toml", config);
        assert_eq!(found(&scratch, VIOLATION), ["3 deny"]);
        assert_eq!(found(&scratch, UNDECLARED), [""; 0]);
    }
}

#[test]
fn a_declared_order_fails_the_check_whatever_release_is_pinned() {
    let scratch = Scratch::new("locks-as-of");
    scratch.package(&source(&nested("ba")));
    let config = format!("lints-as-of = '0.1'\n{}", table("S::a S::b"));
    scratch.write("interlock.toml", config);
    assert_eq!(found(&scratch, VIOLATION), ["3 deny"]);
}

#[test]
fn an_order_that_nothing_would_read_is_refused() {
    let scratch = Scratch::new("locks-unread");
    scratch.package(&source(&nested("ba")));
    let root = "[package]\nname = 'sample'\n[workspace]\nmembers = ['one']\n";
    let order = |section: &str| {
        table("S::a S::b").replace("[[", &format!("[[{section}.metadata.interlock."))
    };
    scratch
        .write("one/Cargo.toml", "[package]\nname = 'one'\n")
        .write("one/src/lib.rs", "");

    let settings = "[workspace.metadata.interlock]\nfail-on = 'warn'\n";
    scratch.write(
        "Cargo.toml",
        format!("{root}{settings}{}", order("package")),
    );
    scratch.run(&["check"]).assert_exit(2, "is not read");

    scratch.write("Cargo.toml", format!("{root}{}", order("workspace")));
    scratch.run(&["check"]).assert_exit(1, "against the order");
    scratch
        .run(&["graph", "--propose"])
        .assert_exit(0, "not read while an interlock.toml exists");
    scratch.write("interlock.toml", "");
    scratch.run(&["check"]).assert_exit(2, "is not read");

    scratch
        .write("Cargo.toml", root)
        .write("one/interlock.toml", table("S::a S::b"));
    scratch
        .run(&["check"])
        .assert_exit(2, "interlock.toml: a member cannot declare");
}
