//! Names a guard that `_` drops at once, so that it is held to the end of its block.
//!
//! The guard then borrows its lock for longer, and the rest of the block runs under it. That code
//! must be fully known, and must wait neither for the same lock nor for another task or thread.
//!
//! **Name the guard** (`let-underscore-guard`). `let _ = ..` becomes `let _guard = ..`.
//!
//! - The guard borrows no temporary, and no variable that later code may change or move, not even
//!   through a reference.
//! - The rest of the block, with everything that it calls, does not take the same lock, wait on a
//!   channel, task or signal, run a `loop` or `while`, or make a call whose target is unknown.
//! - The guard of a blocking lock would not be held across an await.

use std::collections::BTreeSet;

use super::site::{Site, root_of};
use super::value_types::parts_of;
use super::{Refusal, Rewrite};
use crate::analysis::value_flow::operations::Operation;
use crate::base::locks::BodyId;
use crate::base::span::{Span, TextRange};
use crate::body::facts::{Dispatch, Held, Point, PointKind};
use crate::body::typed::{Called, ExprRef, NodeKind};
use crate::types::Ty;

/// The prefixes of the names of the operations on channels, tasks and signals that never wait.
const NEVER_WAIT: [&str; 12] = [
    "abort",
    "compare_",
    "fetch_",
    "is_",
    "len",
    "load",
    "notify",
    "store",
    "subscribe",
    "swap",
    "try_",
    "unbounded_",
];

pub(super) fn rewrite(
    site: &Site<'_>,
    guard: &Held,
    origin: TextRange,
) -> Result<Rewrite, Refusal> {
    let call = site.plain_node_at(origin)?;
    let stmt = call.ancestors().find(|outer| outer.is_statement());
    let (stmt, block) = stmt
        .zip(stmt.and_then(ExprRef::parent))
        .ok_or(NO_WILDCARD)?;
    let bytes = site.bytes(stmt.range());
    let (wildcard, keyword) = match site.words(bytes.clone())[..] {
        ["let", "_", "=" | ":", ..] => (1, ""),
        ["_", "=", ..] => (0, "let "),
        _ => return Err(NO_WILDCARD),
    };

    let rest = TextRange {
        start: stmt.range().end,
        end: block.range().end,
    };
    check_borrows(site, guard, call, rest)?;
    check_rest(site, guard, rest)?;

    let name = site.fresh_name("_guard");
    Ok(site.rewrite(
        site.tokens_in(bytes)[wildcard].clone(),
        format!("{keyword}{name}"),
        format!("named the guard `{name}`, which keeps it to the end of the block"),
    ))
}

const NO_WILDCARD: Refusal = Refusal::Form("the statement is not `let _ = ..;` or `_ = ..;`");

/// Checks that the guard borrows no temporary, and no variable that the code in `rest` needs.
/// `call` yields the guard.
fn check_borrows(
    site: &Site<'_>,
    guard: &Held,
    call: ExprRef<'_>,
    rest: TextRange,
) -> Result<(), Refusal> {
    let mut around = call.ancestors().take_while(|outer| !outer.is_statement());
    let passes_on = |outer: ExprRef<'_>| match outer.kind() {
        NodeKind::MethodCall | NodeKind::Assign => {
            outer.child(0).is_some_and(|value| value.contains(call))
        }
        other => matches!(other, NodeKind::Await | NodeKind::Try),
    };
    if !call.is_call() || !around.all(passes_on) {
        return Err(Refusal::Form("the guard is only a part of the value"));
    }
    if guard.chain.is_empty() && guard.acquisition.operation.ends_with("_owned") {
        return Ok(());
    }

    let n_callees = usize::from(call.kind() != NodeKind::MethodCall);
    let operands = call.children().skip(n_callees);
    for operand in operands.filter(|operand| operand.kind() != NodeKind::Literal) {
        let root = root_of(operand).ok_or(Refusal::Form(
            "a named guard might outlive a temporary that it borrows",
        ))?;
        let name = site.source(root.range());
        if site.is_copy(operand.ty()) || site.is_shared(root) {
            continue;
        }
        let borrowed = match site.is_owned(root.ty()) {
            true => vec![name],
            false => with_lenders(site, name, root.range()),
        };
        let is_needed = |variable: &&str| site.mentions(site.bytes(rest), variable);
        if let Some(needed) = borrowed.into_iter().find(is_needed) {
            return Err(Refusal::WouldBorrow(needed.to_owned()));
        }
    }
    Ok(())
}

/// Returns `name` and the variables from which it may borrow at `at`, directly or through others.
fn with_lenders<'a>(site: &Site<'_>, name: &'a str, at: TextRange) -> Vec<&'a str> {
    let lenders = site
        .variables()
        .filter(|other| other.ident() != name && !site.is_shared(*other));
    let mut others = Vec::from_iter(lenders.map(|variable| variable.ident().as_str()));
    let end = site.bytes(at).start;
    let (mut found, mut open) = (Vec::new(), vec![name]);
    while let Some(borrower) = open.pop() {
        found.push(borrower);
        for bound in site.variables().filter(|bound| bound.ident() == borrower) {
            let declared = site.bytes(bound.declaration().range());
            let source = match bound.declaration().kind() {
                NodeKind::Function => continue,
                // A mutable variable may receive a borrow after its declaration.
                _ if site.is_mutable(bound) => declared.start..end,
                _ => declared.start..declared.end.min(end),
            };
            open.extend(others.extract_if(.., |other| site.mentions(source.clone(), other)));
        }
    }
    found
}

/// Returns the bodies that another crate can call through traits, if `call` passes values to it.
fn callbacks(site: &Site<'_>, call: ExprRef<'_>) -> Vec<BodyId> {
    let is_own = matches!(call.callee, Some(Called::Function { function, .. })
        if !site.index.fn_data(function).is_model);
    if is_own || !call.is_call() {
        return Vec::new();
    }
    let types = call
        .subexpressions()
        .flat_map(|operand| parts_of(operand.ty().peeled()));
    let types = types.filter_map(Ty::head);
    let impls = types
        .filter(|id| !site.index.is_model_type(*id))
        .flat_map(|id| site.index.impls_of_type(id));
    let functions = impls
        .filter(|data| data.trait_name().is_some())
        .flat_map(|data| data.fns.values());
    let bodies = functions.flat_map(|function| site.workspace.bodies_of(function.0));
    bodies.map(|body| body.id).collect()
}

/// Returns `true` for a static whose initialiser may run at its first use.
fn is_lazy(site: &Site<'_>, expr: ExprRef<'_>) -> bool {
    let path = match &expr.value.ty {
        Ty::Adt(id, _) => site.index.type_data(*id).path,
        Ty::Outside(path, _) => *path,
        _ => return false,
    };
    expr.static_id.is_some() && path.contains("::Lazy")
}

/// Returns `true` for a loop that may poll for another task or thread, or never end. Unread code
/// may have one.
fn may_be_open_loop(expr: ExprRef<'_>) -> bool {
    matches!(expr.kind(), NodeKind::Loop | NodeKind::While)
        || (expr.kind() == NodeKind::Other && expr.macro_name().is_some())
}

/// Checks that the code in `rest`, and everything that it calls, may run under the guard.
fn check_rest(site: &Site<'_>, guard: &Held, rest: TextRange) -> Result<(), Refusal> {
    let workspace = site.workspace;
    let held = |what: &str, at: Span| {
        let (file, line) = (&workspace.file(at.file).path, at.range.start.line);
        Err(Refusal::WouldBeHeld(format!("{what} ({file}:{line})")))
    };
    if site.data.is_test {
        return Err(Refusal::Form("the waits of test code are not analysed"));
    }
    for expr in site.exprs_in(rest) {
        match expr.kind() {
            NodeKind::Await if guard.acquisition.blocking_guard => {
                return held("the task is suspended", expr.span());
            }
            NodeKind::Disabled | NodeKind::Other => {
                return held("code runs that is not analysed", expr.span());
            }
            _ if is_lazy(site, expr) => {
                return held("the initialiser of a static may run", expr.span());
            }
            _ => {}
        }
    }

    let calls = site.exprs_in(rest);
    let mut reached: BTreeSet<BodyId> = calls.flat_map(|call| callbacks(site, call)).collect();
    let called_back = reached.iter().flat_map(|id| &workspace.body(*id).points);
    let mut open: Vec<&Point> = called_back.chain(site.points_in(rest)).collect();
    while let Some(point) = open.pop() {
        match &point.kind {
            PointKind::Acquire(wanted) if wanted.lock.class == guard.acquisition.lock.class => {
                return held("the same lock is acquired", point.span);
            }
            PointKind::Await { at } if guard.acquisition.blocking_guard => {
                return held("the task is suspended", *at);
            }
            PointKind::Call(call) if call.dispatch == Dispatch::Unknown => {
                let what = format!("`{}` runs, whose target is unknown", call.name);
                return held(&what, point.span);
            }
            PointKind::Call(call) => {
                for target in call.targets.iter().chain(&call.handed) {
                    let is_analysed = workspace.has(*target);
                    if is_analysed && reached.insert(*target) {
                        open.extend(&workspace.body(*target).points);
                    }
                }
            }
            _ => {}
        }
    }

    let here = site.exprs_in(rest).any(may_be_open_loop).then_some(Span {
        file: site.file,
        range: rest,
    });
    let called = reached.iter().find(|id| {
        workspace.tree(**id).is_some_and(|tree| {
            tree.code(**id)
                .is_some_and(|code| code.expr().descendants().any(may_be_open_loop))
        })
    });
    if let Some(span) = here.or(called.map(|id| workspace.body(*id).span)) {
        return held("a loop runs that may wait or never end", span);
    }

    let trees = workspace.trees();
    let span_of = |operation: &Operation| trees.node(operation.node).span();
    let wait = trees.operations().iter().find(|operation| {
        let is_in_rest = || {
            let span = span_of(operation);
            span.file == site.file && rest.contains(span.range)
        };
        !NEVER_WAIT
            .iter()
            .any(|prefix| operation.name.starts_with(prefix))
            && (reached.contains(&operation.body) || is_in_rest())
    });
    wait.map_or(Ok(()), |wait| {
        let what = format!("`{}` may wait for another task or thread", wait.name);
        held(&what, span_of(wait))
    })
}
