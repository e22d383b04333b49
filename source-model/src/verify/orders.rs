//! Declared orders: rules such as "after `A`, `B` comes before `C`", decided on every path.
//! `docs/lock-order.md` has the rules.
//!
//! `annotate` resolves the calls and patterns of each typed body (`code`). `events` finds the code
//! that can reach an order's events. `eval`, `invoke` and `deferred` run that code on the states of
//! the order's automaton (`state`), and summarise each callee once for each state and arguments.
//! `hidden` finds the code that runs without being named, and `tasks` the code that runs later.
//! An event is a callee's path, or a set of nodes that the caller has chosen (`marks`).

mod annotate;
mod breaches;
mod code;
mod conditions;
mod deferred;
mod eval;
mod events;
mod hidden;
mod invoke;
mod loops;
mod marks;
mod paths;
mod proposals;
pub(crate) mod released;
mod sites;
mod state;
mod tasks;

use std::collections::BTreeSet;
use std::fmt;

use crate::analysis::workspace::{Function, Workspace};
use crate::base::locks::BodyId;
use crate::base::span::Span;
use crate::project::declared_orders::DeclaredOrder;
use crate::syntax::ir::Name;
use crate::verify::prover::Subject;

pub use breaches::order_breaches;
pub(crate) use code::Program;
use events::{AFTER, BEFORE};
pub use marks::{Mark, Marking, Marks, OrderEvent};
use paths::{Machine, Query};
pub use proposals::Habit;

pub(crate) const MAY_FULFIL: &str =
    "the required event may happen here, which an assumption cannot establish";
pub(crate) const MAY_BE_IMPOSSIBLE: &str =
    "the path needs this condition to differ from its earlier test";

/// The result of following all paths through one function.
#[derive(Clone, Debug, Default)]
pub struct OrderPaths {
    /// The paths that break the order. It holds if there are none.
    pub breaches: Vec<Breach>,
    /// The events that the paths pass, sorted by location.
    pub events: Vec<OrderStep>,
    /// The order's `after` or `before` event, if no path reaches it.
    pub unreached: Option<String>,
    /// The paths of the functions that were followed.
    pub followed: BTreeSet<Name>,
}

/// A path on which a required event is missing.
#[derive(Clone, Debug)]
pub struct Breach {
    /// The location and description of the breach, in the innermost function that has all of it.
    pub at: OrderStep,
    /// The event that comes too early, or else the one that is missing.
    pub event: String,
    /// The events, calls and branches on the path, in order.
    pub steps: Vec<OrderStep>,
    /// The code that was not followed and on which the path rests. `None` for a definite path.
    pub doubt: Option<OrderDoubt>,
}

/// A location on a path, and its description.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OrderStep {
    /// The source location.
    pub span: Span,
    /// The path of the enclosing function.
    pub item: Name,
    /// The description, as a lower-case fragment.
    pub message: String,
    /// The function that the path enters here.
    pub callee: Option<Name>,
}

/// Code whose effect on an order is not known.
#[derive(Clone, Debug)]
pub struct OrderDoubt {
    /// The location of the code, and the reason why its effect is not known.
    pub at: OrderStep,
    /// The name by which the user can declare the code harmless.
    pub subject: Subject,
    /// `true` if an assumption about the subject removes the doubt.
    pub is_assumable: bool,
}

/// The answer to whether some path has one event after another.
#[derive(Clone, Debug)]
pub enum Sequence {
    /// Some path has the events in this order.
    Occurs,
    /// No path has them in this order.
    Never,
    /// The answer depends on code that is not followed.
    Unknown(OrderDoubt),
}

impl fmt::Display for DeclaredOrder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(within) = &self.within {
            write!(f, "in `{within}`, ")?;
        }
        if let Some(after) = &self.after {
            write!(f, "after `{after}`, ")?;
        }
        let required = self.require.join("` and then `");
        let verb = if self.require.len() == 1 {
            "comes"
        } else {
            "come"
        };
        match &self.before {
            Some(before) => write!(f, "`{required}` {verb} before `{before}`"),
            None => write!(f, "`{required}` {verb} before the function returns"),
        }
    }
}

impl Workspace {
    /// Returns the orders that were given to [`crate::Sources::with_orders`].
    #[must_use]
    pub fn declared_orders(&self) -> &[DeclaredOrder] {
        &self.sources.orders
    }

    fn program(&self) -> &Program {
        self.verifier().program.get_or_init(|| Program::of(self))
    }
}

/// Follows all paths through `function` and its callees. `order.within` is ignored.
/// `is_assumed` returns `true` for code that the user has declared harmless.
#[must_use]
pub fn order_paths(
    workspace: &Workspace,
    order: &DeclaredOrder,
    function: &Function,
    is_assumed: &dyn Fn(&Subject) -> bool,
) -> OrderPaths {
    follow(
        Machine::new(workspace.program(), order, is_assumed),
        function,
    )
}

/// Like [`order_paths`], for events that are given as marks.
#[must_use]
pub fn marked_order_paths(
    workspace: &Workspace,
    order: &DeclaredOrder,
    marks: &Marks,
    function: &Function,
    is_assumed: &dyn Fn(&Subject) -> bool,
) -> OrderPaths {
    let machine = Machine::asking(
        workspace.program(),
        Query::Order,
        order,
        Some(marks),
        is_assumed,
    );
    follow(machine, function)
}

/// Decides whether a path through `function` starts the `Before` event of `marks` when an `After`
/// event is complete. Events in different rounds of a loop are in no sequence.
#[must_use]
pub fn sequence(workspace: &Workspace, marks: &Marks, function: BodyId) -> Sequence {
    // Such a path breaks an order whose required event never happens.
    let order = DeclaredOrder {
        after: Some(String::new()),
        require: vec![String::new()],
        before: Some(String::new()),
        ..DeclaredOrder::default()
    };
    let mut machine = Machine::asking(
        workspace.program(),
        Query::Sequence,
        &order,
        Some(marks),
        &|_| false,
    );
    let mut answer = Sequence::Never;
    for found in machine.root(function.function) {
        match found.breach.doubt {
            None => return Sequence::Occurs,
            Some(doubt) => answer = Sequence::Unknown(doubt),
        }
    }
    answer
}

/// Returns the functions whose code has a field, path or other node with this name.
#[must_use]
pub fn functions_naming(workspace: &Workspace, name: &str) -> Vec<BodyId> {
    let name = Name::new(name);
    let functions = workspace.program().functions.iter();
    functions
        .filter(|(_, routine)| {
            routine
                .body()
                .root()
                .descendants()
                .any(|node| node.ident() == name)
        })
        .map(|(id, _)| BodyId::of(*id))
        .collect()
}

fn follow(mut machine: Machine<'_>, function: &Function) -> OrderPaths {
    let order = machine.order;
    let root = function.bodies.first();
    let mut found = root.map_or_else(Vec::new, |root| machine.root(root.function));
    found.sort_by(|a, b| a.breach.at.cmp(&b.breach.at));

    let ends = [(AFTER, &order.after), (BEFORE, &order.before)];
    let mut unreached = ends
        .into_iter()
        .filter(|(end, _)| machine.reached & end == 0);
    OrderPaths {
        breaches: found.into_iter().map(|found| found.breach).collect(),
        unreached: unreached.find_map(|(_, name)| name.clone()),
        events: machine.seen.into_iter().collect(),
        followed: machine.followed,
    }
}
