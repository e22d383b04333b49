//! `swallowed-io-error`: a write fails, and neither the caller nor a log hears of it.

use std::collections::BTreeSet;

use interlock_source::internal::{CallBudget, NodeFacts, Object};
use interlock_source::{Body, Node, NodeId, NodeKind, Point, PointKind, Trees};

use crate::findings::finding::{Finding, place_of};
use crate::queries::calls::owner_and_name;
use crate::queries::io_calls::{IoTarget, io_target};
use crate::queries::words::{
    ACK_VERBS, DIRTY_WORDS, SHUTS_DOWN, STORING_VERBS, UNRELATED_ERRORS, has_verb, has_word,
    is_closing_name, named, users_name,
};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// - The error of a file's write, flush, sync or rename is dropped, directly or from a helper,
    ///   and success is reported, the data is forgotten, or a destructor or background loop hides it.
    /// - Such an error is replaced by an unrelated one, such as a timeout.
    ///
    /// ## Why it matters
    /// The caller believes that its data is stored, even on a full disk.
    ///
    /// ## Fires
    /// ```rust,fires
    /// fn commit(log: &std::fs::File) -> std::io::Result<()> {
    ///     let _ = log.sync_all();
    ///               //^^^ the error of `sync_all` is dropped, and success is reported
    ///     Ok(())
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// fn commit(log: &std::fs::File) -> std::io::Result<()> {
    ///     log.sync_all()?;
    ///     let _ = std::fs::remove_file("journal");
    ///     Ok(())
    /// }
    /// ```
    ///
    /// ## Limits
    /// Errors of sockets, removals, incidental writes and clean-up after another error are not
    /// reported.
    pub(crate) static LINT = {
        id: "swallowed-io-error",
        level: Level::Allow,
        summary: "the error of a write reaches neither the caller nor a log",
        subject: Subject::Calls,
    }
}

/// The reason why a swallowed error does harm.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Loss {
    Success,
    Timeout,
    OtherOutcome,
    MarkedStored,
    LastChance,
    BackgroundLoop,
}

impl Loss {
    fn description(self) -> &'static str {
        match self {
            Loss::Success => "this reports success regardless",
            Loss::Timeout => "this wait's timeout has the same outcome",
            Loss::OtherOutcome => "this outcome hides the cause",
            Loss::MarkedStored => "this treats the data as stored regardless",
            Loss::LastChance => "this is the last chance to store the data",
            Loss::BackgroundLoop => "this background loop can fail in every round unnoticed",
        }
    }
}

/// The end of an error.
enum FinalUse<'t> {
    /// The error is dropped by this code.
    Dropped(Node<'t>),
    /// The error is dropped, and only this test of the result remains.
    Tested(Node<'t>),
    /// The error is replaced by this outcome.
    Replaced(Node<'t>),
    /// The function returns the error.
    Returned,
    Handled,
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let mut seen = BTreeSet::new();
    for (body, point) in context.production_points() {
        if let Some(write) = file_write(&trees, body, point) {
            let budget = CallBudget::new(context.workspace, "errors", write.span());
            follow(&trees, (write, write), &budget, &mut seen, findings);
        }
    }
}

/// Returns the call at a point if it writes to a file.
fn file_write<'t>(trees: &'t Trees<'_>, body: &Body, point: &Point) -> Option<Node<'t>> {
    let PointKind::Call(call) = &point.kind else {
        return None;
    };
    let path = call.path.map_or("", |path| path.as_str());
    let is_file_write = |node: &Node<'_>| match io_target(trees.workspace(), *node) {
        IoTarget::File => true,
        IoTarget::Unknown => {
            let awaited = node.parent().is_some_and(Node::is_io_result);
            node.is_io_result() || awaited || path.contains("BufWriter")
        }
        IoTarget::Peer | IoTarget::Other => false,
    };
    let node = || trees.at(body.id, point);
    match call.name.as_str() {
        "sync_all" | "sync_data" => node(),
        "write" | "rename" | "copy" if path.contains("::fs::") && !path.contains("Options") => {
            node().filter(|call| !writes_marker(*call))
        }
        "write_all" | "persist" | "sync" => node().filter(is_file_write),
        "flush" => node().filter(|flush| is_file_write(flush) && !is_synced_later(*flush)),
        // A buffer has a `set_len` too, which returns nothing.
        "set_len" => node().filter(|call| is_file_write(call) && !is_statement(*call)),
        _ => None,
    }
}

/// Returns `true` if the call creates a file with constant content, which only marks something.
fn writes_marker(call: Node<'_>) -> bool {
    let content = call.child(1).filter(|_| call.name() == "write");
    content.is_some_and(|content| content.kind() == NodeKind::Literal) && is_discarded(call)
}

fn is_discarded(call: Node<'_>) -> bool {
    call.parent()
        .is_some_and(|parent| parent.kind() == NodeKind::Let)
}

fn is_statement(call: Node<'_>) -> bool {
    call.parent()
        .is_some_and(|parent| parent.kind() == NodeKind::Statement)
}

/// Returns `true` if the flushed variable is also synced. It is then a file without a buffer.
fn is_synced_later(flush: Node<'_>) -> bool {
    let uses = flush
        .receiver()
        .and_then(Node::binding)
        .into_iter()
        .flat_map(Node::uses);
    uses.filter_map(Node::parent)
        .any(|call| call.name().starts_with("sync_"))
}

/// Reports the end of the error of `write`, which `call` yields.
fn follow<'t>(
    trees: &'t Trees<'_>,
    (write, call): (Node<'t>, Node<'t>),
    budget: &CallBudget<'_>,
    seen: &mut BTreeSet<NodeId>,
    findings: &mut Vec<Finding>,
) {
    if !seen.insert(call.id()) || is_clean_up(call) {
        return;
    }

    let name = call.name();
    let (message, end) = match final_use(call) {
        FinalUse::Returned if let Some(budget) = budget.enter(call.body().id) => {
            let calls = trees.workspace().calls_of(call.body().id);
            let calls = calls.filter(|(body, _)| !trees.workspace().is_non_production(body));
            for outer in calls.filter_map(|(body, point)| trees.at(body.id, point)) {
                follow(trees, (write, outer), &budget, seen, findings);
            }
            return;
        }
        FinalUse::Returned | FinalUse::Handled => return,
        FinalUse::Dropped(by) => match success_after(by) {
            Some(end) => (
                format!("the error of `{name}` is dropped, and success is reported"),
                Some((end, Loss::Success)),
            ),
            None => (
                format!("the error of `{name}` is dropped, so data is lost without a trace"),
                silent_loss(trees, (write, call), by),
            ),
        },
        FinalUse::Tested(test) => (
            format!("the error of `{name}` cannot be told from a timeout"),
            timed_wait(test).map(|end| (end, Loss::Timeout)),
        ),
        FinalUse::Replaced(outcome) => (
            format!("the error of `{name}` is reported as `{}`", outcome.name()),
            Some((outcome, Loss::OtherOutcome)),
        ),
    };
    // A helper that writes in passing is often meant to be best effort.
    let writes_stream = has_verb(name, &["write"])
        && write.name() != "write"
        && io_target(trees.workspace(), write) == IoTarget::File;
    let is_storing = call == write || has_verb(name, STORING_VERBS) || writes_stream;
    let end = end.filter(|_| is_storing);
    findings.extend(end.map(|(end, loss)| {
        Finding::new(&LINT, Certainty::Derived, place_of(call), message)
            .with_subject(name)
            .because(place_of(write), format!("`{}` can fail here", write.name()))
            .because(place_of(end), loss.description())
            .by_name(users_name(call), "is meant to store data")
            .by_name(
                Some(owner_and_name(call.body()).1)
                    .filter(|name| loss == Loss::LastChance && *name != "drop"),
                SHUTS_DOWN,
            )
            .by_name(
                named(end, DIRTY_WORDS).filter(|_| forgets(end, call)),
                "marks unsaved data",
            )
            .by_name(
                Some(end.name())
                    .filter(|name| UNRELATED_ERRORS.iter().any(|word| name.contains(word))),
                "has another cause",
            )
            .acknowledged_by(end)
            .with_help("return the error, or log it")
    }));
}

/// Returns the code that turns an error that `by` drops into a loss of data.
fn silent_loss<'t>(
    trees: &Trees<'_>,
    (write, call): (Node<'t>, Node<'t>),
    by: Node<'t>,
) -> Option<(Node<'t>, Loss)> {
    let is_sync = write.name().starts_with("sync_");
    if !is_sync && io_target(trees.workspace(), write) != IoTarget::File {
        return None;
    }

    let mut later = by
        .scope()
        .own_descendants()
        .filter(|node| by.precedes(*node));
    if let Some(mark) = later.find(|node| forgets(*node, call)) {
        return Some((mark, Loss::MarkedStored));
    }

    // A bare flush at the end is what the standard library's own writers do.
    if call == write && !is_sync {
        return None;
    }
    let body = call.body();
    if owner_and_name(body).1 == "drop" || is_closing_name(owner_and_name(body).1) {
        return Some((by, Loss::LastChance));
    }
    trees.workspace().started_in(body.id)?;
    let repeated = call
        .enclosing()
        .find(|outer| matches!(outer.kind(), NodeKind::Loop | NodeKind::While))?;
    Some((repeated, Loss::BackgroundLoop))
}

/// Returns `true` if a node resets a dirty flag, or empties what `call` was given to store.
fn forgets(node: Node<'_>, call: Node<'_>) -> bool {
    let resets = |flag: Option<Node<'_>>, value: Option<Node<'_>>| {
        flag.is_some_and(|flag| has_word(flag.name(), DIRTY_WORDS))
            && value.map(Node::name) == Some("false")
    };
    match (node.kind(), node.name()) {
        (NodeKind::Assign, _) => resets(node.child(1), node.child(0)),
        (_, "store") => resets(node.child(0), node.child(1)),
        (_, "clear") => {
            let emptied = node.receiver().and_then(|value| Object::of(value, &[]));
            call.args()
                .filter_map(|value| Object::of(value, &[]))
                .any(|data| Some(data) == emptied)
        }
        _ => false,
    }
}

/// Returns `true` if a call only runs after another error.
fn is_clean_up(call: Node<'_>) -> bool {
    call.enclosing().any(|outer| {
        let head = outer.child(0).filter(|head| !head.contains(call));
        let is_branch = matches!(outer.kind(), NodeKind::Arm | NodeKind::If);
        let mut words = head.into_iter().flat_map(Node::descendants);
        is_branch && words.any(|word| matches!(word.name(), "Err" | "is_err"))
    })
}

/// Returns the end of the error in the `Result` that `value` yields.
fn final_use(value: Node<'_>) -> FinalUse<'_> {
    let Some(parent) = value.parent() else {
        return FinalUse::Handled;
    };
    match (parent.kind(), parent.name()) {
        (NodeKind::If | NodeKind::Match, _) if parent.child(0) != Some(value) => final_use(parent),
        (NodeKind::Await | NodeKind::Block | NodeKind::Arm, _)
        | (_, "map" | "and_then" | "context" | "with_context") => final_use(parent),
        (
            NodeKind::Try
            | NodeKind::Return
            | NodeKind::Function
            | NodeKind::Closure
            | NodeKind::Async,
            _,
        ) => FinalUse::Returned,
        (NodeKind::Statement, _) | (_, "drop") => FinalUse::Dropped(parent),
        (_, "ok" | "is_ok" | "is_err" | "unwrap_or" | "unwrap_or_default") => {
            match final_use(parent) {
                FinalUse::Returned => FinalUse::Tested(parent),
                final_use => final_use,
            }
        }
        (_, "map_err") => match parent.last_child().and_then(replacement) {
            Some(outcome) => FinalUse::Replaced(outcome),
            None if parent.last_child().is_some_and(has_macro) => FinalUse::Handled,
            None => final_use(parent),
        },
        (NodeKind::Let, _) => match parent.child(1).map(|pattern| (pattern.kind(), pattern)) {
            Some((NodeKind::Wildcard, _)) => FinalUse::Dropped(parent),
            Some((NodeKind::Binding, variable)) if variable.uses().next().is_none() => {
                FinalUse::Dropped(parent)
            }
            _ => FinalUse::Handled,
        },
        (NodeKind::Matches, _) => final_use_in_test(parent).unwrap_or(FinalUse::Handled),
        (NodeKind::Match, _) => {
            let is_error =
                |arm: &Node<'_>| arm.child(0).is_some_and(|pattern| pattern.name() != "Ok");
            let last = parent.children().skip(1).filter(is_error).last();
            last.map_or(FinalUse::Handled, |arm| final_use_in_branch(arm, arm))
        }
        _ => FinalUse::Handled,
    }
}

/// Returns the end of an error in an `if let`.
fn final_use_in_test(test: Node<'_>) -> Option<FinalUse<'_>> {
    let choice = test
        .parent()
        .filter(|parent| parent.kind() == NodeKind::If)?;
    match (test.child(1)?.name(), choice.child(2)) {
        ("Err", _) => Some(final_use_in_branch(test, choice.child(1)?)),
        (_, Some(otherwise)) => Some(final_use_in_branch(otherwise, otherwise)),
        // Code that binds the value is after that value, and does without it on an error.
        (_, None) => (test.child(1)?.child(0)?.kind() != NodeKind::Binding)
            .then_some(FinalUse::Dropped(choice)),
    }
}

/// Returns the end of the error that a pattern in `head` binds, and that `branch` handles.
fn final_use_in_branch<'t>(head: Node<'t>, branch: Node<'t>) -> FinalUse<'t> {
    let mut uses = head
        .descendants()
        .filter(|node| node.kind() == NodeKind::Binding)
        .flat_map(Node::uses);
    if uses.any(|error| !is_ignored(error)) || has_macro(branch) {
        return FinalUse::Handled;
    }
    if let Some(outcome) = unrelated_outcome(branch) {
        return FinalUse::Replaced(outcome);
    }

    // A branch that does other work may retry, fall back or report the failure in its own way.
    let is_inert = |node: Node<'_>| match node.kind() {
        NodeKind::Call | NodeKind::MethodCall => matches!(node.name(), "Ok" | "kind" | "push"),
        NodeKind::Assign | NodeKind::Update | NodeKind::Continue | NodeKind::Break => false,
        _ => node.name() != "false",
    };
    let is_conditional = |node: Node<'_>| {
        let mut around = node.enclosing().take_while(|outer| *outer != branch);
        around.any(|outer| outer.kind() == NodeKind::If)
    };
    let mut always = branch
        .descendants()
        .skip(1)
        .filter(|node| !is_conditional(*node));
    if always.all(is_inert) {
        FinalUse::Dropped(branch)
    } else {
        FinalUse::Handled
    }
}

/// Returns `true` if a use of an error only asks for its kind, or adds it to a list that is only
/// counted.
fn is_ignored(error: Node<'_>) -> bool {
    let is_counted = |list: Node<'_>| {
        let mut calls = list.uses().filter_map(Node::parent);
        calls.all(|call| matches!(call.name(), "push" | "len" | "is_empty"))
    };
    error.parent().is_some_and(|call| match call.name() {
        "push" => call
            .receiver()
            .and_then(Node::binding)
            .is_some_and(is_counted),
        name => name == "kind",
    })
}

/// Returns `true` if the code calls a macro, which may log an error that it names in a string.
fn has_macro(code: Node<'_>) -> bool {
    let mut nodes = code.descendants();
    nodes.any(|node| matches!(node.kind(), NodeKind::Macro | NodeKind::Other))
}

/// Returns the unrelated outcome of a closure that ignores its argument.
fn replacement(closure: Node<'_>) -> Option<Node<'_>> {
    let ignores = closure.child(0)?.uses().next().is_none();
    unrelated_outcome(closure).filter(|_| ignores && !has_macro(closure))
}

fn unrelated_outcome(code: Node<'_>) -> Option<Node<'_>> {
    let mut nodes = code.last_child()?.descendants();
    nodes.find(|node| {
        UNRELATED_ERRORS
            .iter()
            .any(|word| node.name().contains(word))
    })
}

/// Returns a wait with a timeout in the function that returns `test`.
fn timed_wait(test: Node<'_>) -> Option<Node<'_>> {
    let mut nodes = test.scope().own_descendants();
    nodes.find(|node| node.point().is_some() && node.name().contains("timeout"))
}

/// Returns the code that reports success in or after `by`: an `Ok` that is returned or sent, or a
/// step that relies on the data being stored.
pub(super) fn success_after(by: Node<'_>) -> Option<Node<'_>> {
    let is_success = |node: &Node<'_>| match (node.kind(), node.name()) {
        (NodeKind::Call, "Ok") => {
            let is_sent = node.parent().is_some_and(|outer| outer.name() == "send");
            is_sent || matches!(final_use(*node), FinalUse::Returned)
        }
        (NodeKind::Call, "rename" | "remove_file") => !by.contains(*node),
        (NodeKind::MethodCall, name) => has_verb(name, ACK_VERBS),
        _ => false,
    };
    // An `if let Ok` drops the error by skipping its block.
    let is_inside = |node: Node<'_>| by.kind() != NodeKind::If && by.contains(node);
    let nodes = by.scope().own_descendants();
    nodes
        .filter(|node| by.precedes(*node) || is_inside(*node))
        .find(is_success)
}
