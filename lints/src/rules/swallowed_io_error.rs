//! `swallowed-io-error`: a write fails, and neither the caller nor a log hears of it.

mod final_uses;
mod flags;

use std::collections::BTreeSet;

use interlock_source::internal::{CallBudget, NodeFacts, Object};
use interlock_source::{Body, Call, Dispatch, Node, NodeId, NodeKind, Point, PointKind, Trees};

use self::final_uses::{FinalUse, final_use, is_expiry, is_unrelated};
use crate::findings::finding::{Finding, place_of};
use crate::queries::calls::owner_and_name;
use crate::queries::io_calls::{IoTarget, io_target};
use crate::queries::words::{
    ACK_VERBS, DIRTY_WORDS, FLUSHING_VERBS, SHUTS_DOWN, STORING_VERBS, has_verb, has_word,
    is_closing_name, named, users_name,
};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// - The error of a file's write, flush, sync or rename is dropped, directly or from a helper,
    ///   and success is reported, the data is forgotten, or a destructor or background loop hides it.
    /// - Such an error is replaced by an unrelated one, such as a timeout, also by way of a `bool` or an `Option`.
    ///   This holds too for a function of the workspace that is named like `flush`, and returns a `Result`.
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

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let mut seen = BTreeSet::new();
    let points = || context.production_points();
    let of_files = points().filter_map(|(body, point)| file_write(&trees, body, point));
    for write in of_files.chain(points().filter_map(|(body, point)| own_flush(&trees, body, point)))
    {
        let budget = CallBudget::new(context.workspace, "errors", write.span());
        follow(&trees, (write, write), &budget, &mut seen, findings);
    }
}

/// Returns the call at a point if it is to a function that may fail to store data, judging by its name and type.
fn own_flush<'t>(trees: &'t Trees<'_>, body: &Body, point: &Point) -> Option<Node<'t>> {
    let PointKind::Call(call) = &point.kind else {
        return None;
    };
    let flushes = has_verb(&call.name, FLUSHING_VERBS);
    if !flushes && !has_verb(&call.name, STORING_VERBS) || !is_own(call) {
        return None;
    }
    let call = trees.at(body.id, point)?;
    let awaited = call.parent().filter(|it| it.kind() == NodeKind::Await);
    let result = awaited.unwrap_or(call);
    (result.is_io_result() || flushes && result.ty().name() == "Result").then_some(call)
}

/// Returns `true` for a call of the workspace's code, which may be a trait without an implementation.
fn is_own(call: &Call) -> bool {
    matches!(call.dispatch, Dispatch::Direct | Dispatch::Trait)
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
    let end = match final_use(call) {
        FinalUse::Tested(flag) if let Some(outcome) = flag.outcome(trees, budget) => {
            FinalUse::Replaced(outcome)
        }
        end => end,
    };
    let is_seen_write = write
        .point()
        .is_some_and(|point| file_write(trees, write.body(), point).is_some());
    let (message, end) = match end {
        FinalUse::Returned if let Some(budget) = budget.enter(call.body().id) => {
            let calls = trees.workspace().calls_of(call.body().id);
            let calls = calls.filter(|(body, _)| !trees.workspace().is_non_production(body));
            for outer in calls.filter_map(|(body, point)| trees.at(body.id, point)) {
                follow(trees, (write, outer), &budget, seen, findings);
            }
            return;
        }
        FinalUse::Returned | FinalUse::Handled => return,
        FinalUse::Dropped(_) | FinalUse::Tested(_) if !is_seen_write => return,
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
        FinalUse::Tested(flag) => (
            format!("the error of `{name}` cannot be told from a timeout"),
            timed_wait(flag.value).map(|end| (end, Loss::Timeout)),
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
    let end = end.filter(|(end, _)| is_storing || is_expiry(*end));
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
            .by_name(is_unrelated(end).then(|| end.name()), "has another cause")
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

/// Returns a wait with a timeout in the function that returns `test`.
fn timed_wait(test: Node<'_>) -> Option<Node<'_>> {
    let is_returned = test.receiver().is_some() && matches!(final_use(test), FinalUse::Returned);
    let mut nodes = test.scope().own_descendants().filter(|_| is_returned);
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
