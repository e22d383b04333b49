//! `reentrant-init`: the initialiser of a `OnceLock`, `LazyLock` or similar cell uses that cell.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Display;

use interlock_source::internal::CallBudget;
use interlock_source::{
    Body, BodyId, ChainStep, LazyStatic, LockClass, Node, NodeKind, Operation, Point, Primitive,
    Trees,
};

use crate::findings::finding::{Finding, place, place_of};
use crate::queries::cache_loads::{is_cache_path, repeated_load};
use crate::queries::io_calls::library_call;
use crate::queries::polled::bound_to;
use crate::queries::waits::CELL_WAITS;
use crate::{Certainty, Level, LintContext, Place, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// The initialiser of a `OnceLock`, `OnceCell`, `Once` or lazy static reaches code that
    /// initialises the same cell, directly or through calls. A key of a `moka` or `quick_cache`
    /// cache counts as a cell.
    ///
    /// ## Why it matters
    /// The second call waits for the first, which is its own caller.
    ///
    /// ## Fires
    /// ```rust,fires
    /// static LEVEL: std::sync::OnceLock<u8> = std::sync::OnceLock::new();
    /// fn level() -> u8 { *LEVEL.get_or_init(|| load()) }
    ///                         //^^^^^^^^^^^^^^^^^^^^^^ `example::LEVEL` is needed while it is being initialised
    /// fn load() -> u8 { level() + 1 }
    ///                 //^^^^^^^ calls `example::level`
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// static LEVEL: std::sync::OnceLock<u8> = std::sync::OnceLock::new();
    /// fn level() -> u8 { *LEVEL.get_or_init(|| load()) }
    /// fn load() -> u8 { LEVEL.get().copied().unwrap_or(1) }
    /// ```
    ///
    /// ## Limits
    /// A cell in a field is followed only through calls on `self`. Conditions on the way are not
    /// evaluated, and trait calls are not followed. A key must be an integer or a copy of one
    /// variable, and a static cache is followed within one function.
    pub(crate) static LINT = {
        id: "reentrant-init",
        level: Level::Warn,
        summary: "the initialiser of a cell needs the same cell",
        subject: Subject::Calls,
    }
}

/// The operations that run an initialiser, or wait for one that is running.
const INITIALISES: [&str; 7] = [
    "call_once_force",
    "try_call_once",
    "get_or_init_blocking",
    "get_or_try_init_blocking",
    "call_once",
    "get_or_init",
    "get_or_try_init",
];

/// The operations that store a value. Except in tokio, they wait for a running initialiser.
const SETS: [&str; 3] = ["set", "set_blocking", "try_insert"];

/// A call on the way from an initialiser to the second use of its cell.
type Hop<'t> = (&'t Body, &'t Point);

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let cells = trees
        .operations()
        .iter()
        .filter(|operation| initialises(operation));
    findings.extend(cells.filter_map(|first| of_cell(&trees, first)));
    let statics = context.workspace.lazy_statics().iter();
    findings.extend(statics.filter_map(|lazy| of_static(&trees, lazy)));

    for (body, point) in context.production_points() {
        if library_call(point)
            .and_then(|call| call.path)
            .is_some_and(|path| is_cache_path(&path))
        {
            findings.extend(
                trees
                    .at(body.id, point)
                    .and_then(|call| of_cache(&trees, call)),
            );
        }
    }
}

fn needs_cell(operation: &Operation) -> bool {
    let name = operation.name.as_str();
    let waits =
        CELL_WAITS.contains(&name) || SETS.contains(&name) && !operation.ty.starts_with("tokio::");
    initialises(operation) || operation.primitive == Primitive::Once && waits
}

fn is_never_polled(call: Node<'_>) -> bool {
    call.is_future()
        && match bound_to(call) {
            Some(binding) => binding.uses().next().is_none(),
            None => call
                .parent()
                .is_some_and(|user| matches!(user.kind(), NodeKind::Let | NodeKind::Statement)),
        }
}

fn initialises(operation: &Operation) -> bool {
    operation.primitive == Primitive::Once && INITIALISES.contains(&operation.name.as_str())
}

fn of_cell<'t>(trees: &'t Trees<'t>, first: &Operation) -> Option<Finding> {
    let call = Some(trees.node(first.node)).filter(|call| !is_never_polled(*call))?;
    let subject = trees.node(first.subject);
    let variable = subject.binding().filter(|_| subject.stored_in().is_none());
    let class = match variable {
        Some(variable) => LockClass::Local {
            function: call.body().item,
            name: variable.name().into(),
        },
        None => subject.stored_in()?,
    };
    let is_static = matches!(class, LockClass::Static(_));
    let again = |body: BodyId| {
        let own = trees
            .operations_in(body)
            .iter()
            .filter(|operation| operation.body == body && needs_cell(operation))
            .filter(|operation| !is_never_polled(trees.node(operation.node)));
        let mut cells = own.map(|operation| trees.node(operation.subject));
        let cell = cells.find(|cell| {
            variable.is_some() && cell.binding() == variable
                || cell.stored_in().as_ref() == Some(&class) && (is_static || is_on_self(*cell))
        });
        cell?.parent()
    };
    let follows = |(body, point): Hop<'t>| {
        let is_own_closure = point
            .certain_target()
            .is_some_and(|target| target.part > 0 && target.function == body.id.function);
        is_static || is_own_closure || trees.at(body.id, point).is_some_and(is_on_self)
    };

    // A named function has no node that runs it, but its call shares the span of the cell's method.
    let named = call
        .body()
        .points
        .iter()
        .filter(|point| point.span == call.span());
    let closures = call
        .args()
        .flat_map(Node::descendants)
        .filter_map(Node::starts)
        .take(1);
    let futures = call
        .args()
        .filter_map(Node::last_child)
        .filter_map(Node::starts);
    let called = call
        .args()
        .filter_map(Node::last_child)
        .filter(|node| is_static || is_on_self(*node));
    let starts = closures
        .chain(futures)
        .chain(named.filter_map(Point::certain_target));
    let (second, chain) = search(
        trees,
        starts.chain(called.flat_map(Node::targets)),
        follows,
        again,
    )?;
    let mut finding = finding(&class, place_of(call), &chain, second);
    // The cell of one thread panics instead.
    finding.implies_deadlock = !first.ty.starts_with("std::cell::");
    Some(finding)
}

fn of_static<'t>(trees: &'t Trees<'t>, lazy: &LazyStatic) -> Option<Finding> {
    let class = LockClass::Static(lazy.path);
    let again = |body: BodyId| {
        let mut nodes = trees.of(body)?.own_descendants();
        nodes.find(|node| node.stored_in().as_ref() == Some(&class) && !is_peeked(*node))
    };
    lazy.calls.iter().find_map(|(span, callee)| {
        let (second, chain) = search(trees, [*callee], |_| true, again)?;
        Some(finding(&class, place(*span, &lazy.path), &chain, second))
    })
}

/// Returns `true` for the argument of `LazyLock::get`, which does not initialise it.
fn is_peeked(lazy: Node<'_>) -> bool {
    let call = lazy
        .ancestors()
        .take(2)
        .find(|user| user.kind() == NodeKind::Call);
    call.and_then(Node::path)
        .is_some_and(|path| path.starts_with("std::sync::") || path.starts_with("once_cell::"))
        && call.is_some_and(|call| call.name() == "get")
}

fn of_cache<'t>(trees: &'t Trees<'t>, call: Node<'t>) -> Option<Finding> {
    let (cache, second) = repeated_load(trees, call)?;
    let steps = second.frames().zip(second.frames().skip(1));
    let chain = Vec::from_iter(steps.map(|(call, next)| ChainStep {
        span: call.span(),
        item: call.body().item,
        callee: next.body().item,
    }));
    Some(finding(
        &format!("{cache}[..]"),
        place_of(call),
        &chain,
        second.node,
    ))
}

/// Returns `true` if the node is `self`, a field of it, or a call whose first operand is `self`.
fn is_on_self(node: Node<'_>) -> bool {
    let base = node.child(0).unwrap_or(node);
    base.kind() == NodeKind::Variable && base.name() == "self"
}

/// Returns the nearest node that `again` finds in the bodies reached from `starts`, and the calls
/// that lead to it.
fn search<'t>(
    trees: &'t Trees<'t>,
    starts: impl IntoIterator<Item = BodyId>,
    follows: impl Fn(Hop<'t>) -> bool,
    again: impl Fn(BodyId) -> Option<Node<'t>>,
) -> Option<(Node<'t>, Vec<ChainStep>)> {
    let workspace = trees.workspace();
    let mut reached: BTreeMap<BodyId, Vec<ChainStep>> =
        starts.into_iter().map(|id| (id, Vec::new())).collect();
    let mut open: VecDeque<BodyId> = reached.keys().copied().collect();

    let budget = CallBudget::new(
        workspace,
        "initialisers",
        workspace.body(*open.front()?).span,
    );
    loop {
        let body = workspace.body(open.pop_front().filter(|_| budget.spend())?);
        let chain = reached[&body.id].clone();
        if let Some(second) = again(body.id) {
            return Some((second, chain));
        }
        for (point, target) in body
            .points
            .iter()
            .filter_map(|point| Some((point, point.certain_target()?)))
        {
            if !reached.contains_key(&target) && follows((body, point)) {
                let (span, item, callee) = (point.span, body.item, workspace.body(target).item);
                reached.insert(
                    target,
                    [&chain[..], &[ChainStep { span, item, callee }]].concat(),
                );
                open.push_back(target);
            }
        }
    }
}

fn finding(cell: &impl Display, first: Place, chain: &[ChainStep], second: Node<'_>) -> Finding {
    let message = format!("`{cell}` is needed while it is being initialised");
    let certainty = Certainty::Assumed("the initialiser takes this path".to_owned());
    Finding::new(&LINT, certainty, first.clone(), message)
        .with_subject(cell.to_string())
        .because(first, "the initialiser starts here")
        .through(chain)
        .because(place_of(second), "needed again here: it waits for itself")
        .with_help("compute the value without the cell, and pass it to the code that needs it")
}
