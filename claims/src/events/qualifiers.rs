//! The circumstances of an event, and the events that fit a rule.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts, OrderDoubt, Sequence};
use interlock_source::{Held, Node, NodeKind, Span};

use super::conditions::{Condition, EarlyExit, of_branch};
use super::naming::{function_name, literal};
use super::parts::Parts;
use super::roles::{
    PENDING, Role, is_cell, is_dropped, is_workspace_call, operation, passes_error_on, result_of,
};
use super::runners::runners;
use super::{Event, Trace};
use crate::{Bound, EventRule, Qualifier, QualifierKey};

pub(crate) const TASK: &str = "task";
pub(crate) const LOOP: &str = "loop";
pub(super) const SELECT: &str = "select";
pub(super) const BIASED_SELECT: &str = "biased select";
pub(crate) const PASSED_ON: &str = "passed on";
pub(crate) const DROPPED: &str = "dropped";

/// A qualifier of one event, with the code that causes it.
#[derive(Clone)]
pub(super) struct Circumstance<'t> {
    pub(super) qualifier: Qualifier,
    /// The acquisition, test or construct. Events that share it change together.
    pub(super) cause: Span,
    pub(super) condition: Option<Condition<'t>>,
    /// `false` for a guard that only some paths hold.
    is_certain: bool,
}

impl<'t> Circumstance<'t> {
    fn new(qualifier: Qualifier, cause: Span) -> Circumstance<'t> {
        Circumstance {
            qualifier,
            cause,
            condition: None,
            is_certain: true,
        }
    }
}

impl<'t> Trace<'t> {
    /// Returns the events that a rule counts. An `after` that is in doubt does not break the rule.
    pub(crate) fn fitting(&self, rule: &EventRule) -> Vec<Event<'_, 't>> {
        let mut events = self.possibly_fitting(rule);
        if matches!(rule.bound, Bound::AtMost(_)) {
            events.retain(|event| event.doubt_about(rule).is_none());
        }
        events
    }

    /// Returns the doubts about a rule's `after`, if they may decide against the rule.
    pub(crate) fn doubts_about(&self, rule: &EventRule) -> Vec<OrderDoubt> {
        let events = self.possibly_fitting(rule);
        let doubts = Vec::from_iter(events.iter().filter_map(|event| event.doubt_about(rule)));
        let n_named = self.meeting(&rule.name()).len();
        let extremes = [events.len() - doubts.len(), events.len()];
        if extremes
            .iter()
            .all(|n_events| rule.bound.allows(*n_events, n_named))
        {
            Vec::new()
        } else {
            doubts
        }
    }

    fn possibly_fitting(&self, rule: &EventRule) -> Vec<Event<'_, 't>> {
        let mut events = match rule.bound {
            Bound::AtMost(_) => self.named(&rule.name()),
            _ => self.meeting(&rule.name()),
        };
        for qualifier in &rule.qualifiers {
            let value = qualifier.value.as_str();
            match qualifier.key {
                QualifierKey::After => {
                    events.retain(|event| !matches!(event.follows(value), Sequence::Never))
                }
                QualifierKey::Via => events
                    .retain(|event| event.callers().any(|call| call.name().to_string() == value)),
                QualifierKey::With if !matches!(rule.bound, Bound::AtMost(_)) => {
                    let stronger = stronger_orderings(value)
                        .iter()
                        .map(|ordering| QualifierKey::With.of(*ordering));
                    events.retain(|event| {
                        event.has(qualifier) || stronger.clone().any(|other| event.has(&other))
                    });
                }
                QualifierKey::By => {
                    events.retain(|event| function_name(&event.node().body().item) == value)
                }
                _ => events.retain(|event| {
                    let mut same = event
                        .circumstances()
                        .iter()
                        .filter(|own| own.qualifier == *qualifier);
                    same.any(|own| own.is_certain || matches!(rule.bound, Bound::AtMost(_)))
                }),
            }
        }
        events
    }

    pub(crate) fn keeps(&self, rule: &EventRule) -> bool {
        rule.bound
            .allows(self.fitting(rule).len(), self.meeting(&rule.name()).len())
    }
}

impl<'a, 't> Event<'a, 't> {
    fn doubt_about(self, rule: &EventRule) -> Option<OrderDoubt> {
        let after = rule
            .qualifiers
            .iter()
            .find(|own| own.key == QualifierKey::After)?;
        match self.follows(&after.value) {
            Sequence::Unknown(doubt) => Some(doubt),
            Sequence::Occurs | Sequence::Never => None,
        }
    }

    /// Returns the event's circumstances, the innermost of each kind first.
    pub(super) fn circumstances(self) -> &'a [Circumstance<'t>] {
        self.data().circumstances.get_or_init(|| {
            let own = self.constants().into_iter().chain(self.result());
            let mut all = Vec::from_iter(
                own.map(|qualifier| Circumstance::new(qualifier, self.node().span())),
            );
            all.extend(self.guards(self.node()));
            all.extend(self.surroundings());
            all.extend(self.conditions());

            let of_caller = self.callers().take(1).flat_map(Event::circumstances);
            let inherited = of_caller.filter(|outer| {
                !matches!(
                    outer.qualifier.key,
                    QualifierKey::With | QualifierKey::Result | QualifierKey::Under
                )
            });
            all.extend(inherited.cloned());
            all
        })
    }

    pub(crate) fn qualifiers(self) -> impl Iterator<Item = &'a Qualifier> {
        self.circumstances().iter().map(|own| &own.qualifier)
    }

    pub(crate) fn has(self, qualifier: &Qualifier) -> bool {
        self.qualifiers().any(|own| own == qualifier)
    }

    /// Returns the expressions that the event takes, besides its object.
    pub(super) fn operands(self) -> Vec<Node<'t>> {
        let node = self.node();
        match node.kind() {
            NodeKind::Assign if self.role() == Role::Close => Vec::new(),
            NodeKind::Assign | NodeKind::Update => node.children().take(1).collect(),
            NodeKind::Field | NodeKind::Await => Vec::new(),
            _ => node.args().collect(),
        }
    }

    /// Returns the literals, constants and variants among the operands.
    pub(super) fn constants(self) -> Vec<Qualifier> {
        let mut names = Vec::from_iter(
            self.node()
                .operator()
                .map(|operator| format!("{operator}=")),
        );
        for operand in self.operands() {
            let (_, value) = self.naming().resolved(operand);
            let is_constant = matches!(
                value.kind(),
                NodeKind::Path | NodeKind::Call | NodeKind::Struct
            ) && value.name().starts_with(char::is_uppercase);
            names.extend(if is_constant {
                Some(value.name().to_owned())
            } else {
                literal(value)
            });
        }
        names
            .into_iter()
            .map(|name| QualifierKey::With.of(name))
            .collect()
    }

    fn result(self) -> Option<Qualifier> {
        let mut result = result_of(self.node());
        if self.role() == Role::Spawn {
            // The result that matters is the handle, which a builder wraps in a `Result`.
            let unwraps = |user: &Node<'_>| {
                user.kind() == NodeKind::Try || user.does(Behaviour::PanicsOnError)
            };
            result = result.parent().filter(unwraps).unwrap_or(result);
            return is_dropped(result).then(|| QualifierKey::Result.of(DROPPED));
        }
        (passes_error_on(self.node()) || is_returned(result))
            .then(|| QualifierKey::Result.of(PASSED_ON))
    }

    /// Returns the constructs around the event in its function, up to a spawn.
    fn surroundings(self) -> Vec<Circumstance<'t>> {
        let mut found = Vec::new();
        let mut inner = self.node();
        for outer in self.node().ancestors() {
            let is_argument = matches!(outer.kind(), NodeKind::Call | NodeKind::MethodCall)
                && outer.receiver() != Some(inner);
            let is_deferred = self.node().body().id != outer.body().id || inner == self.node();
            let construct = match outer.kind() {
                NodeKind::For if outer.operand() == Some(inner) => None,
                _ if outer.is_loop()
                    || is_argument && Behaviour::VisitsEach.has_name(outer.name()) =>
                {
                    Some(LOOP)
                }
                NodeKind::SelectArm if outer.operand() == Some(inner) => Some(SELECT),
                NodeKind::Select if outer.is_biased() => Some(BIASED_SELECT),
                _ if is_spawn(outer) && is_argument && is_deferred || is_spawned_later(outer) => {
                    Some(TASK)
                }
                NodeKind::Call
                    if Behaviour::LimitsTime.has_name(outer.name())
                        && outer.last_child() == Some(inner) =>
                {
                    Some("timeout")
                }
                _ if is_argument && inner.starts().is_some() && is_workspace_call(outer) => {
                    outer.path().map(function_name)
                }
                _ => None,
            };
            found.extend(
                construct
                    .map(|name| Circumstance::new(QualifierKey::Inside.of(name), outer.span())),
            );
            if construct == Some(TASK) {
                break;
            }
            inner = outer;
        }
        found
    }

    /// Returns the guards under which a node of the event's function runs, the callers' included.
    fn guards(self, node: Node<'t>) -> Vec<Circumstance<'t>> {
        if node.kind() == NodeKind::Function {
            let of_caller = self.callers().take(1).flat_map(Event::circumstances);
            return of_caller
                .filter(|outer| outer.qualifier.key == QualifierKey::Under)
                .cloned()
                .collect();
        }
        // The spawner only creates a future that it passes directly.
        if node
            .parent()
            .is_some_and(|user| is_spawn(user) && user.receiver() != Some(node))
        {
            return Vec::new();
        }
        if node.is_future() && node.point().is_none() {
            return self.guards_of_runners(node);
        }

        let scope = node.scope();
        let outer = match scope.kind() {
            NodeKind::Function => self.guards(scope),
            _ => self.guards_of_runners(scope),
        };
        [self.guards_in_body(node), outer].concat()
    }

    /// Returns the guards at the places that run a closure or future.
    fn guards_of_runners(self, code: Node<'t>) -> Vec<Circumstance<'t>> {
        let runs = Vec::from_iter(
            runners(self.trace.trees, code)
                .into_iter()
                .map(|runner| self.guards(runner)),
        );
        let mut guards: Vec<Circumstance<'t>> = Vec::new();
        for guard in runs.iter().flatten() {
            let is_held =
                |other: &Circumstance<'t>| other.is_certain && other.qualifier == guard.qualifier;
            let is_certain = runs.iter().all(|run| run.iter().any(is_held));
            if !guards
                .iter()
                .any(|known| known.cause == guard.cause && known.qualifier == guard.qualifier)
            {
                guards.push(Circumstance {
                    is_certain,
                    ..guard.clone()
                });
            }
        }
        guards
    }

    /// Returns the guards that the node's own function, closure or async block holds.
    fn guards_in_body(self, node: Node<'t>) -> Vec<Circumstance<'t>> {
        let mut users = node
            .enclosing()
            .take_while(|user| user.kind() != NodeKind::Block);
        // An `.await` or `join!` that cannot suspend has no point, but the run of its future has one.
        let of_future = || {
            let mut points = node.body().points.iter();
            let extent = node.extent().range;
            points.rfind(|point| (extent.start..extent.end).contains(&point.span.range.start))
        };
        let own = match node.kind() {
            NodeKind::Await | NodeKind::Macro => node.point().or_else(of_future),
            _ => node.point(),
        };
        let point = own.or_else(|| users.find_map(Node::point));
        let circumstance = |held: &Held| Circumstance {
            is_certain: held.must,
            ..Circumstance::new(
                QualifierKey::Under.of(self.naming().lock(&held.acquisition)),
                held.chain
                    .first()
                    .map_or(held.acquisition.span, |call| call.span),
            )
        };
        point
            .into_iter()
            .flat_map(|point| point.held.iter().rev())
            .filter(|held| !is_cell(&held.acquisition))
            .map(circumstance)
            .collect()
    }

    fn conditions(self) -> Vec<Circumstance<'t>> {
        let (frame, naming, node) = (self.frame(), self.naming(), self.node());
        let mut conditions = Vec::new();
        for branch in [node].into_iter().chain(node.ancestors()) {
            let mut known = frame.branches.borrow_mut();
            conditions.extend_from_slice(
                known
                    .entry(branch.id())
                    .or_insert_with(|| of_branch(naming, branch)),
            );
        }
        let exits = frame
            .exits
            .get_or_init(|| EarlyExit::all_in(naming, frame.root));
        for exit in exits.iter().rev().filter(|exit| exit.skips(node)) {
            conditions.extend_from_slice(&exit.otherwise);
        }

        // That the object exists is no condition: `map` and `unwrap` need it too.
        let containers = self.containers();
        conditions.retain(|condition| {
            !(condition.variant == "Some"
                && containers.iter().any(|part| {
                    part.kind() == condition.node.kind() && part.is_same_expression(condition.node)
                }))
        });

        // `ready!` hides the test of the `Pending` that it passes on.
        if self.data().operation.name == PENDING
            && conditions
                .first()
                .is_some_and(|nearest| nearest.variant == "Pending")
            && node.kind() == NodeKind::Path
        {
            conditions.remove(0);
        }

        let mut found = Vec::new();
        for condition in conditions {
            let keys = [QualifierKey::When]
                .into_iter()
                .chain(condition.is_necessary.then_some(QualifierKey::OnlyWhen));
            found.extend(keys.map(|key| Circumstance {
                condition: Some(condition.clone()),
                ..Circumstance::new(key.of(&condition.text), condition.node.span())
            }));
        }
        found
    }
}

pub(super) fn is_spawn(node: Node<'_>) -> bool {
    matches!(node.kind(), NodeKind::Call | NodeKind::MethodCall)
        && operation(node).is_some_and(|operation| operation.role == Role::Spawn)
}

/// Returns `true` for the `let` of a closure or future that a spawn takes.
fn is_spawned_later(node: Node<'_>) -> bool {
    let (NodeKind::Let, Some(value), Some(binding)) = (node.kind(), node.operand(), node.pattern())
    else {
        return false;
    };
    (value.starts().is_some() || value.is_future())
        && binding.uses().filter_map(Node::parent).any(is_spawn)
}

fn stronger_orderings(ordering: &str) -> &'static [&'static str] {
    match ordering {
        "Acquire" | "Release" | "AcqRel" => &["AcqRel", "SeqCst"],
        _ => &[],
    }
}

fn is_returned(value: Node<'_>) -> bool {
    value.parent().is_some_and(|user| match user.kind() {
        NodeKind::Return | NodeKind::Function | NodeKind::Closure | NodeKind::Async => true,
        NodeKind::Block | NodeKind::Arm => user.last_child() == Some(value) && is_returned(user),
        NodeKind::If | NodeKind::Match => user.operand() != Some(value) && is_returned(user),
        _ => false,
    })
}
