//! Tests of typed trees: the order of nodes, and the origins of channels and handles.

use interlock_source::{Edition, Node, NodeKind, Origin, Sources, Trees, Workspace};

fn analysed(text: &str) -> Workspace {
    Workspace::analyse(Sources::of_text("example", Edition::E2021, text))
}

/// Returns the first node with this name in the function `f`.
fn named<'t>(trees: &'t Trees<'t>, name: &str) -> Option<Node<'t>> {
    let function = trees.workspace().find_functions("f")[0].bodies[0];
    trees
        .of(function)?
        .descendants()
        .find(|node| node.name() == name)
}

/// Returns the lines of the operations that may act on the same object as the one on `line`.
fn related(text: &str, line: u32) -> Vec<u32> {
    let workspace = analysed(text);
    let trees = workspace.trees();
    let line_of = |id| trees.node(id).span().range.start.line;
    let own = trees
        .operations()
        .iter()
        .find(|own| line_of(own.node) == line);
    let related = trees.related(own.expect("an operation on that line"));
    let mut lines: Vec<u32> = related.iter().map(|other| line_of(other.node)).collect();
    lines.sort_unstable();
    lines
}

#[test]
fn branches_and_early_exits_are_in_no_order() {
    let workspace = analysed(
        "fn f(flag: bool) {
            first();
            if flag { left(); } else { right(); }
            if flag { leaving(); return; }
            for _ in 0..2 { if flag { breaking(); break; } skipped(); }
            if flag { both(); if flag { return; } else { panic!(); } }
            last(inner());
        }",
    );
    let trees = workspace.trees();
    let precedes = |a, b| {
        named(&trees, a)
            .unwrap()
            .precedes(named(&trees, b).unwrap())
    };

    assert!(precedes("first", "right") && precedes("left", "last") && precedes("inner", "last"));
    assert!(precedes("breaking", "last") && !precedes("both", "last"));
    assert!(!precedes("left", "right") && !precedes("leaving", "last"));
    assert!(!precedes("breaking", "skipped") && !precedes("last", "first"));
}

#[test]
fn a_variable_leads_to_its_own_definition() {
    let workspace =
        analysed("fn f() { let x = one(); let x = two(x); { let x = three(); } take(x); }");
    let trees = workspace.trees();
    let definition = |call| {
        named(&trees, call)
            .unwrap()
            .child(0)
            .unwrap()
            .definition()
            .unwrap()
            .name()
    };

    assert_eq!([definition("two"), definition("take")], ["one", "two"]);
}

#[test]
fn disabled_code_has_no_nodes() {
    let workspace = analysed("fn f() { #[cfg(any())] off(); on(); }");
    let trees = workspace.trees();

    assert_eq!(named(&trees, "off"), None);
    assert_eq!(named(&trees, "on").map(Node::kind), Some(NodeKind::Call));
}

#[test]
fn the_ends_of_a_channel_meet_through_results_fields_and_arguments() {
    let text = "use std::sync::mpsc::{Receiver, Sender, channel};
        struct Desk { first: Option<Sender<u8>>, second: Sender<u8> }
        fn open() -> (Desk, Receiver<u8>, Receiver<u8>) {
            let (first, a) = channel();
            let (second, b) = channel();
            (Desk { first: Some(first), second }, a, b)
        }
        fn read(end: &Receiver<u8>) { end.recv(); }
        fn f() {
            let (desk, a, b) = open();
            desk.first.as_ref().unwrap().send(1);
            desk.second.clone().send(2);
            read(&a);
            b.recv();
        }";

    assert_eq!(related(text, 11), [8, 11]);
    assert_eq!(related(text, 12), [12, 14]);
}

#[test]
fn a_message_is_not_its_channel() {
    let text = "use std::sync::mpsc::{Sender, channel};
        fn f() {
            let (outer, inbox) = channel::<Sender<u8>>();
            let reply = inbox.recv().unwrap();
            reply.send(1);
            outer.send(make());
        }";

    assert_eq!(related(text, 4), [4, 6]);
}

#[test]
fn a_handle_in_a_collection_leads_to_its_spawn() {
    let workspace = analysed(
        "fn f() {
            let mut all: Vec<std::thread::JoinHandle<()>> = Vec::new();
            all.push(std::thread::spawn(|| {}));
            for own in all { [own].into_iter().for_each(|handle| { handle.join(); }); }
        }",
    );
    let trees = workspace.trees();
    let origins = trees.origins(named(&trees, "join").unwrap().child(0).unwrap());

    assert!(
        matches!(origins[..], [Origin::Made(id, _)] if trees.node(id).name() == "spawn"),
        "{origins:?}"
    );
}

#[test]
fn local_types_of_one_name_are_distinct() {
    let text = "use std::sync::Condvar;
        fn f() { struct Pair { bell: Condvar } fn ring(pair: &Pair) { pair.bell.notify_one(); } }
        fn g() { struct Pair { bell: Condvar } fn ring(pair: &Pair) { pair.bell.notify_one(); } }";

    assert_eq!(related(text, 2), [2]);
}

#[test]
fn nodes_look_through_references_and_leave_out_disabled_code() {
    let workspace =
        analysed("fn f((a, b): (u8, &u8)) { #[cfg(any())] let b = off(); g(&*b as _, a) }");
    let trees = workspace.trees();
    let call = named(&trees, "g").unwrap();
    let args = Vec::from_iter(
        call.args()
            .map(|arg| (arg.kind(), arg.name(), arg.parent())),
    );
    assert_eq!(
        args,
        ["b", "a"].map(|name| (NodeKind::Variable, name, Some(call)))
    );
    assert_eq!(call.child(0).unwrap().definition(), None);
    assert_eq!(named(&trees, "off"), None);
}

#[test]
fn a_function_starts_at_the_first_line_of_its_docs() {
    let workspace = analysed("//! a\n//! b\n/// c\n///\n/// d\nfn f() {}");
    let range = workspace.find_functions("f")[0].span.range;
    assert_eq!((range.start.line, range.end.line), (3, 6));
}
