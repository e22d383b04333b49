//! `unflushed-writer`: a buffered writer or async file is dropped without a flush.

use interlock_source::internal::{Behaviour, CallBudget, LibraryCall, derivation};
use interlock_source::{Body, Node, NodeKind, Point, Trees};

use super::swallowed_io_error::success_after;
use crate::findings::finding::{Finding, place_of};
use crate::queries::io_calls::{IoTarget, known_io_target, library_call};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A local `BufWriter` or tokio `File` is written and dropped without a flush, and the function
    /// reports success.
    ///
    /// ## Why it matters
    /// `std`'s writer ignores the error of its last write, and tokio's loses its buffer. A tokio
    /// `File` writes in the background, so the next reader may find it incomplete. Its `sync_all`
    /// waits for that write, but does not report its error.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::io::{BufWriter, Write};
    /// fn save(file: std::fs::File) -> std::io::Result<()> {
    ///     let mut out = BufWriter::new(file);
    ///                 //^^^ this writer is dropped without a flush: the error of its last write is lost
    ///     out.write_all(b"row")?;
    ///     Ok(())
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use std::io::{BufWriter, Write};
    /// fn save(file: std::fs::File) -> std::io::Result<()> {
    ///     let mut out = BufWriter::new(file);
    ///     out.write_all(b"row")?;
    ///     out.flush()
    /// }
    /// ```
    ///
    /// ## Limits
    /// A writer that is stored, returned or given to unknown code is not reported.
    pub(crate) static LINT = {
        id: "unflushed-writer",
        level: Level::Warn,
        summary: "a buffered writer or async file is dropped without a flush",
        subject: Subject::Calls,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let points = context.production_points();
    findings.extend(points.filter_map(|(body, point)| unflushed(&trees, body, point)));
}

/// Reports the writer that a call creates, if it is written and dropped without a flush.
fn unflushed(trees: &Trees<'_>, body: &Body, point: &Point) -> Option<Finding> {
    let call = library_call(point).filter(|call| {
        matches!(
            call.name.as_str(),
            "new" | "with_capacity" | "create" | "open"
        )
    })?;
    let path = call.path.map_or("", |path| path.as_str());
    let harm = match call.path.map(|path| path.as_str()) {
        Some("std::io::BufWriter") => "the error of its last write is lost",
        Some("tokio::io::BufWriter" | "tokio::io::BufStream" | "futures::io::BufWriter") => {
            "its buffered data is lost"
        }
        _ if matches!(call.name.as_str(), "create" | "open")
            && body.points.iter().any(is_async_file_call)
            && opens_async_file(trees.at(body.id, point)?) =>
        {
            "its last write may be unfinished or fail unnoticed"
        }
        _ => return None,
    };

    let made = trees.at(body.id, point)?;
    let is_wrapper = |outer: &Node<'_>| {
        matches!(outer.kind(), NodeKind::Await | NodeKind::Try) || outer.does(Behaviour::Unwraps)
    };
    let value = made
        .ancestors()
        .take_while(is_wrapper)
        .last()
        .unwrap_or(made);
    let budget = CallBudget::new(trees.workspace(), "flushes", value.span());
    let write = *writes_of(trees, value, &budget)?.last()?;
    let is_in_memory = derivation(made.last_child().unwrap_or(made))
        .any(|node| node.path() == Some("std::vec::<Vec>::new"));
    let is_discarded = is_in_memory || known_io_target(made) == Some(IoTarget::Other);
    let end = success_after(made).or(path.contains("tokio::io").then_some(made));
    let end = end.filter(|_| !is_discarded)?;

    let message = format!("this writer is dropped without a flush: {harm}");
    let finding = Finding::new(&LINT, Certainty::Derived, place_of(made), message)
        .because(
            place_of(write),
            "this write can return before the data is out",
        )
        .with_help("call `flush` and check its result before the writer is dropped");
    Some(finding.acknowledged_by(end))
}

fn is_async_file_call(point: &Point) -> bool {
    let path = library_call(point).and_then(|call| call.path);
    path.is_some_and(|path| path.starts_with("tokio::fs::"))
}

fn opens_async_file(open: Node<'_>) -> bool {
    // The method `create` only sets an option.
    if (open.kind(), open.name()) == (NodeKind::MethodCall, "create") {
        return false;
    }
    let maker = derivation(open).find(|node| node.kind() == NodeKind::Call);
    maker
        .and_then(Node::path)
        .is_some_and(|path| path.starts_with("tokio::fs::"))
}

/// Returns the writes to a writer, or `None` if it may be flushed or leaves the function.
fn writes_of<'t>(
    trees: &'t Trees<'_>,
    writer: Node<'t>,
    budget: &CallBudget<'_>,
) -> Option<Vec<Node<'t>>> {
    let of_variable = |variable: Node<'t>, budget: &CallBudget<'_>| {
        let each = variable.uses().map(|used| writes_of(trees, used, budget));
        Some(each.collect::<Option<Vec<_>>>()?.concat())
    };
    let user = writer.parent()?;
    let later = user.targets().pop().filter(|_| user.is_future());
    if let Some(target) = later.or_else(|| user.point()?.certain_target()) {
        let position = user.children().position(|arg| arg == writer)?;
        let param = trees.of(target)?.child(position)?;
        return of_variable(param, &budget.enter(target)?);
    }

    match user.kind() {
        NodeKind::Let => of_variable(user.child(1)?, budget),
        _ if user.does(Behaviour::Drops) || leaves_write_error(user) => Some(Vec::new()),
        _ => user.does(Behaviour::Writes).then(|| vec![user]),
    }
}

/// Returns `true` for a call such as `sync_all`, on a file or on the file behind a buffer.
fn leaves_write_error(call: Node<'_>) -> bool {
    call.does(Behaviour::LeavesWriteError)
        || call.does(Behaviour::LendsInner) && call.parent().is_some_and(leaves_write_error)
}
