//! Checks that edits which keep a program's meaning keep its `derived` findings. New names for
//! its methods also keep the `assumed` findings of the lints that are on by default.
//!
//! `INTERLOCK_RESPELL` lists further workspaces to check, separated like `PATH`.

#![expect(clippy::disallowed_methods, reason = "these tests edit the text")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use interlock_lints::{Certainty, Level, run_by_place};
use interlock_lockgraph::LockGraph;
use interlock_source::{
    Edition, FileId, LineCol, LoadOptions, Node, NodeKind, Sources, Span, TextRange, Workspace,
};

use crate::examples::with_pedantic_lints;
use crate::marked::{check, lock_orders_in, orders_in};

/// An edit of one file. It keeps the numbers of the lines.
type Edit = fn(&Workspace, FileId) -> String;

const EDITS: [(&str, Edit); 3] = [
    ("comments", with_comments),
    ("locals", with_locals_renamed),
    ("aliases", with_aliases),
];

/// Words that would mislead a rule which searches the text.
const BAIT: &str =
    "WouldBlock .set_nonblocking(true .timeout( TcpStream File> <Child> current_thread return move";

/// Names of libraries' methods, which would mislead a rule that goes by the name of a call.
const LIBRARY_NAMES: &str = "accept as_ref context flush get insert join load lock next parse pop \
    push read recv send set store swap sync_all take tick unwrap wait write write_all";

/// Parts of the names from which a rule may guess a method's purpose, and says so.
const TELLING_WORDS: &str = "abort cancel close flush save shut signal start stop";

/// Splits a text into words and single other characters.
fn pieces(text: &str) -> Vec<&str> {
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_' || !byte.is_ascii();
    let pieces = text
        .as_bytes()
        .chunk_by(|last, next| is_word(last) && is_word(next));
    pieces.map(|piece| str::from_utf8(piece).unwrap()).collect()
}

/// Replaces each piece for which `new` returns a text. It also gets the text before and after.
fn replaced(text: &str, mut new: impl FnMut(&str, &str, &str) -> Option<String>) -> String {
    let (mut edited, mut start) = (String::new(), 0);
    for piece in pieces(text) {
        edited += new(&text[..start], piece, &text[start + piece.len()..])
            .as_deref()
            .unwrap_or(piece);
        start += piece.len();
    }
    edited
}

/// Puts a comment after each `fn`, and one at the top that seems to declare and use every name.
fn with_comments(workspace: &Workspace, file: FileId) -> String {
    let text = workspace.file(file).text().trim_start_matches('\u{feff}');
    let names = BTreeSet::from_iter(pieces(text))
        .into_iter()
        .filter(|piece| piece.len() > 1);
    let mentions =
        String::from_iter(names.map(|name| format!("struct {name} dyn {name} ::{name} ")));
    let code = replaced(text, |_, piece, _| {
        (piece == "fn").then(|| format!("fn /* {BAIT} */"))
    });
    format!("/* {mentions} */ {code}")
}

/// Gives each local variable a name without meaning.
fn with_locals_renamed(workspace: &Workspace, file: FileId) -> String {
    let (trees, source) = (workspace.trees(), workspace.file(file));
    let functions = workspace
        .functions()
        .iter()
        .filter(|function| function.span.file == file);
    let functions =
        BTreeMap::from_iter(functions.map(|function| (function.span, function.bodies[0])));
    let (mut edited, mut n_done) = (String::new(), 0);
    for (span, body) in functions {
        let (bytes, code) = (source.bytes(span.range), workspace.text(span));
        // Macros and nested functions have names that the tree does not show.
        let is_plain =
            bytes.start >= n_done && code.matches("fn ").count() == 1 && !code.contains('$');
        let Some(root) = trees.of(body).filter(|_| is_plain) else {
            continue;
        };
        let locals = renamable(root, code);
        edited += &source.text()[n_done..bytes.start];
        edited += &replaced(code, |before, piece, after| {
            let is_member = (before.ends_with('.') && !before.ends_with(".."))
                || before.ends_with("::")
                || before.ends_with("fn ")
                || after.starts_with("::");
            let number = locals
                .iter()
                .position(|local| *local == piece)
                .filter(|_| {
                    !is_member
                        && !before.ends_with(['\\', '\''])
                        && !after.starts_with(['"', '#', '\''])
                })?;
            Some(format!(
                "{}v{number}_{}",
                if piece.starts_with('_') { "_" } else { "" },
                body.function
            ))
        });
        n_done = bytes.end;
    }
    edited + &source.text()[n_done..]
}

/// Returns the names of a function's variables, except those that also name something else.
fn renamable(function: Node<'_>, code: &str) -> Vec<&'static str> {
    let is_shorthand = |node: Node<'_>| {
        node.parent().is_some_and(|pattern| {
            pattern.kind() == NodeKind::Pattern
                && !pattern.name().is_empty()
                && code.contains(&format!("{} {{", pattern.name()))
        })
    };
    let mut locals = BTreeSet::from_iter(
        function
            .descendants()
            .filter(|node| node.kind() == NodeKind::Binding)
            .map(Node::name),
    );
    for node in function.descendants() {
        if node.name() == "self"
            || code.contains(&format!("r#{}", node.name()))
            || is_shorthand(node)
            || matches!(
                node.kind(),
                NodeKind::Call | NodeKind::FieldValue | NodeKind::Macro | NodeKind::Path
            )
        {
            locals.remove(node.name());
        }
    }
    locals.into_iter().collect()
}

/// Imports each type a second time under an alias, and uses that up to the first inline module or
/// macro definition.
fn with_aliases(workspace: &Workspace, file: FileId) -> String {
    let (mut aliases, mut is_import, mut is_over) = (BTreeMap::new(), false, false);
    replaced(workspace.file(file).text(), |before, piece, after| {
        let starts_line = (before.is_empty() || before.ends_with('\n')) && !before.ends_with("]\n");
        is_import = (is_import && piece != ";") || (piece == "use" && starts_line);
        is_over |=
            piece == "macro_rules" || (piece == "mod" && after.lines().next()?.contains('{'));
        if is_over || !piece.starts_with(char::is_uppercase) {
            None
        } else if is_import && after.starts_with([',', ';', '}']) && !before.ends_with(" as ") {
            let alias = format!("Alias{}x{}", file.0, aliases.len());
            aliases.insert(piece.to_owned(), alias.clone());
            Some(format!("{{{piece}, {piece} as {alias}}}"))
        } else {
            let is_type =
                (after.starts_with('<') || after.starts_with("::")) && !before.ends_with("::");
            aliases.get(piece).filter(|_| is_type).cloned()
        }
    })
}

/// Returns the methods of the workspace whose name occurs only in their one declaration and in
/// calls that resolve to it. Each has a `self`, and implements no trait.
fn renamable_methods(workspace: &Workspace) -> Vec<&'static str> {
    let trees = workspace.trees();
    let functions = workspace.functions().iter();
    let roots = Vec::from_iter(functions.filter_map(|function| trees.of(function.bodies[0])));
    let name_of = |root: &Node<'_>| root.body().item.as_str().rsplit("::").next().unwrap();

    let mut n_unexplained: BTreeMap<&str, isize> = BTreeMap::new();
    let mut of_traits = BTreeSet::new();
    for file in workspace.files() {
        let mut is_in_trait = false;
        // The marks of a test name methods in their messages.
        let lines = file.text().lines();
        for line in lines.filter_map(|line| line.split("//^").next()?.split("//~").next()) {
            let words = pieces(line);
            is_in_trait &= !line.trim_start().starts_with("impl");
            is_in_trait |=
                words.contains(&"trait") || words.contains(&"impl") && words.contains(&"for");
            of_traits.extend(
                line.split("fn ")
                    .skip(1)
                    .filter(|_| is_in_trait)
                    .filter_map(|rest| pieces(rest).first().copied()),
            );
            words
                .into_iter()
                .for_each(|word| *n_unexplained.entry(word).or_default() += 1);
        }
    }
    for call in roots.iter().flat_map(|root| root.descendants()) {
        let is_resolved = call.receiver().is_some() && call.targets().len() == 1;
        *n_unexplained.entry(call.name()).or_default() -= isize::from(is_resolved);
    }

    let methods = roots
        .iter()
        .filter(|root| root.child(0).is_some_and(|first| first.name() == "self"));
    let names = methods.map(name_of).filter(|name| {
        n_unexplained.get(name) == Some(&1)
            && !of_traits.contains(name)
            && !TELLING_WORDS.split(' ').any(|word| name.contains(word))
    });
    names.collect()
}

/// Returns the findings that change when the methods get the names of libraries' methods. In each
/// round a method gets the next name, unless a function of the workspace has it.
fn changes_of_methods(workspace: &Workspace) -> Vec<String> {
    let methods = renamable_methods(workspace);
    let is_free = |name: &&str| {
        let declared = format!("::{name}");
        !workspace
            .functions()
            .iter()
            .any(|function| function.path.ends_with(&declared))
    };
    let names = &Vec::from_iter(LIBRARY_NAMES.split_whitespace().filter(is_free));
    let rounds = methods.chunks(names.len().max(1)).flat_map(|methods| {
        (0..names.len()).map(move |round| {
            let new = names.iter().cycle().skip(round).copied();
            BTreeMap::from_iter(methods.iter().copied().zip(new))
        })
    });
    let rounds = Vec::from_iter(rounds.map(|new| (format!("{new:?}"), new)));
    if rounds.is_empty() {
        return Vec::new();
    }

    let edits = Vec::from_iter(rounds.iter().map(|(title, new)| {
        let edit = move |workspace: &Workspace, file: FileId| {
            replaced(workspace.file(file).text(), |_, piece, _| {
                new.get(piece).map(|name| (*name).to_owned())
            })
        };
        (title.as_str(), edit)
    }));
    changes_in(workspace, &edits, |workspace| {
        listed(workspace, |lint, certainty| {
            lint != Level::Allow || *certainty == Certainty::Derived
        })
    })
}

pub(crate) fn derived(workspace: &Workspace) -> BTreeSet<String> {
    listed(workspace, |_, certainty| *certainty == Certainty::Derived)
}

/// Returns the level, lint and line of each finding whose lint's default level and whose certainty
/// are wanted.
fn listed(workspace: &Workspace, is_wanted: fn(Level, &Certainty) -> bool) -> BTreeSet<String> {
    let findings = run_by_place(
        workspace,
        &LockGraph::build(workspace),
        &with_pedantic_lints(),
    )
    .findings;
    let wanted = findings
        .iter()
        .filter(|finding| is_wanted(finding.lint.level, &finding.certainty));
    wanted
        .map(|finding| {
            let Span { file, range } = finding.primary.span;
            format!(
                "{}[{}] {}:{}",
                finding.level,
                finding.lint.id,
                workspace.file(file).path,
                range.start.line
            )
        })
        .collect()
}

/// Returns the `derived` findings that an edit of all files removes or adds.
fn changes(workspace: &Workspace, edits: &[(&str, Edit)]) -> Vec<String> {
    changes_in(workspace, edits, derived)
}

/// Returns the `findings` that an edit of all files removes or adds.
fn changes_in(
    workspace: &Workspace,
    edits: &[(&str, impl Fn(&Workspace, FileId) -> String)],
    findings: impl Fn(&Workspace) -> BTreeSet<String>,
) -> Vec<String> {
    let (before, mut changes) = (findings(workspace), Vec::new());
    for (name, edit) in edits {
        let texts = (0..)
            .map(FileId)
            .zip(workspace.files())
            .map(|(file, source)| {
                let (line, last) = (1..).zip(source.text().split('\n')).last().unwrap();
                let column = u32::try_from(last.chars().count()).unwrap() + 1;
                let range = TextRange {
                    start: LineCol { line: 1, column: 1 },
                    end: LineCol { line, column },
                };
                (Span { file, range }, edit(workspace, file))
            });
        let edited = workspace.with_texts(&texts.collect()).unwrap();
        let broken = edited
            .coverage()
            .unparsed
            .iter()
            .filter(|gap| !workspace.coverage().unparsed.contains(gap));
        changes.extend(broken.map(|gap| format!("{name} break {gap:?}")));
        let after = findings(&edited);
        changes.extend(
            before
                .difference(&after)
                .map(|finding| format!("{name} remove {finding}")),
        );
        changes.extend(
            after
                .difference(&before)
                .map(|finding| format!("{name} add {finding}")),
        );
    }
    changes
}

pub(crate) fn analysed(text: &str) -> Workspace {
    let sources =
        Sources::of_text("example", Edition::E2021, text).with_lock_orders(lock_orders_in(text));
    Workspace::analyse(sources.with_orders(orders_in(text)))
}

pub(crate) fn changes_of_text(text: &str) -> Vec<String> {
    let workspace = analysed(text);
    [changes(&workspace, &EDITS), changes_of_methods(&workspace)].concat()
}

pub(crate) fn changes_of_method_names(text: &str) -> Vec<String> {
    changes_of_methods(&analysed(text))
}

#[test]
fn no_workspace_depends_on_its_spelling() {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/p0-3-buggy");
    let further = std::env::var_os("INTERLOCK_RESPELL");
    let mut report = Vec::new();
    for dir in further
        .iter()
        .flat_map(std::env::split_paths)
        .chain([fixture])
    {
        let workspace = Workspace::load(&LoadOptions {
            dir,
            ..LoadOptions::default()
        })
        .unwrap();
        report.extend(
            [changes(&workspace, &EDITS), changes_of_methods(&workspace)]
                .concat()
                .iter()
                .map(|change| format!("{}: {change}", workspace.name())),
        );
    }
    assert!(report.is_empty(), "{}", report.join("\n"));
}

#[test]
fn each_edit_changes_the_text_and_a_change_of_meaning_is_caught() {
    let workspace = analysed(
        "use std::sync::Mutex;\npub fn f(lock: &Mutex<u8>) { let _first = lock.lock(); let _second = lock.lock(); }",
    );
    for ((name, edit), part) in EDITS
        .iter()
        .zip(["fn /* WouldBlock", "= v2_", "&Alias0x0<u8>"])
    {
        assert!(edit(&workspace, FileId(0)).contains(part), "{name}");
    }
    let fix: Edit = |workspace, file| {
        workspace
            .file(file)
            .text()
            .replace("let _second", "drop(_first); let _second")
    };
    assert_eq!(
        changes(&workspace, &[("fixes", fix)]),
        ["fixes remove deny[reentrant-lock] src/lib.rs:2"]
    );
}

#[test]
fn a_method_is_renamed_only_if_all_its_uses_are_known() {
    let workspace = analysed(
        "pub struct Log;
        impl Log { fn dump(&self) {} fn size(&self) {} fn make() {} }
        impl Iterator for Log { type Item = u8; fn next(&mut self) -> Option<u8> { None } }
        pub fn run(log: Log) { log.dump(); log.size(); other::log().size(); }",
    );
    assert_eq!(renamable_methods(&workspace), ["dump"]);
}

#[test]
fn a_finding_that_rests_on_a_name_says_which() {
    let workspace = analysed(
        "async fn run(quit: tokio::sync::broadcast::Sender<()>, work: &tokio::sync::Notify) {
            loop {
                let mut ends = quit.subscribe();
                tokio::select! { _ = ends.recv() => break, _ = work.notified() => {} }
                tokio::task::yield_now().await;
            }
        }",
    );
    let report = run_by_place(
        &workspace,
        &LockGraph::build(&workspace),
        &with_pedantic_lints(),
    );
    assert_eq!(
        report.findings[0].certainty,
        Certainty::Assumed("`quit` tells a task to stop, as its name suggests".to_owned())
    );
}

#[test]
fn an_aliased_set_of_futures_is_followed_through_five_calls() {
    check(
        "futurelock",
        "use futures::stream::{FuturesUnordered as Jobs, StreamExt};
        type Lock = tokio::sync::Mutex<u8>;
        async fn f1(lock: &Lock) { let _held = lock.lock().await; tokio::task::yield_now().await; }
        async fn f2(lock: &Lock) { f1(lock).await }
        async fn f3(lock: &Lock) { f2(lock).await }
        async fn f4(lock: &Lock) { f3(lock).await }
        async fn f5(lock: &Lock) { f4(lock).await }
        pub async fn run(lock: &Lock) {
            let mut jobs = Jobs::new();
            jobs.push(f1(lock));
            jobs.push(f1(lock));
            while let Some(()) = jobs.next().await { f5(lock).await; } //~ warn
        }",
    );
}

#[test]
fn an_aliased_pointer_still_shares_its_lock() {
    let text = "use std::sync::{Arc, Mutex};
        type Shared = Arc<Mutex<u8>>;
        pub struct Bank { a: Shared, b: Arc<Mutex<u8>> }
        pub fn pay(bank: Bank) { let _a = bank.a.lock(); let _b = bank.b.lock(); }
        pub fn audit(bank: Bank) { let _b = bank.b.lock(); let _a = bank.a.lock(); }";
    assert_eq!(derived(&analysed(text)).len(), 1);
    assert_eq!(changes_of_text(text), [""; 0]);
}
