//! Tests the reading of the call at a position of the debug information.

use interlock_source::LineCol;
use interlock_source::internal::{WrittenCall, WrittenCalls};

use super::cache::TestRng;

/// Reads the call at the `@` in a source.
fn call(marked: &str) -> Option<WrittenCall> {
    let (before, _) = marked.split_once('@').unwrap();
    let position = LineCol {
        line: 1 + before.matches('\n').count() as u32,
        column: 1 + before.rsplit('\n').next().unwrap().chars().count() as u32,
    };
    WrittenCalls::of(&marked.replace('@', "")).at(position)
}

#[test]
fn a_call_has_its_code_its_receiver_and_its_method() {
    for (source, expected) in [
        (
            "if !self.on.@swap(true, o) {}",
            "self.on.swap(true, o) | self.on | swap",
        ),
        (
            "é = @self.on.load(o).max(1);",
            "self.on.load(o) | self.on | load",
        ),
        (
            "a()?\r\n  .b[i] // c\r\n  .@lock();",
            "a()?.b[i].lock() | a()?.b[i] | lock",
        ),
        ("match (*p).n.@load(o) {}", "(*p).n.load(o) | (*p).n | load"),
        ("m!(0..rx.recv().@await)", "rx.recv().await | rx | recv"),
        (
            "f::pending::<()>().@await",
            "f::pending::<()>().await |  | pending",
        ),
        (
            "map.@get::<Vec<u8>>(1)",
            "map.get::<Vec<u8>>(1) | map | get",
        ),
        (
            "@Arc::strong_count(&a.b)",
            "Arc::strong_count(&a.b) | a.b | strong_count",
        ),
        ("for x in @inbox {}", "inbox | inbox | "),
        ("tx.@send(\n1)", "tx.send(..) | tx | send"),
    ] {
        let call = call(source).unwrap();
        let parts = [Some(call.code), call.receiver, call.method];
        assert_eq!(parts.map(Option::unwrap_or_default).join(" | "), expected);
    }
}

#[test]
fn only_a_let_binds_a_result() {
    assert_eq!(
        call("let mut a = s.@spawn(f);").unwrap().binding.unwrap(),
        "a"
    );
    assert_eq!(call("b.a = s.@spawn(f);").unwrap().binding, None);
}

#[test]
fn the_end_of_a_scope_is_no_call() {
    assert_eq!(call("{ let a = b(); @}"), None);
}

#[test]
fn a_call_in_any_text_contains_its_position() {
    let parts = Vec::from_iter("a é await let . .. :: < > ( ) [ ] { } ? ! & = \"".split(' '));
    let mut random = TestRng(1);
    for _ in 0..5_000 {
        let text = String::from_iter((0..10).map(|_| parts[random.next(parts.len())]));
        let calls = WrittenCalls::of(&text);
        for position in (1..30).map(|column| LineCol { line: 1, column }) {
            if let Some(WrittenCall { range, .. }) = calls.at(position) {
                assert!((range.start..range.end).contains(&position), "{text}");
            }
        }
    }
}
