//! Decides whether code runs once as a program starts, or again and again while it lives.

use std::collections::{BTreeSet, VecDeque};

use interlock_source::internal::{
    Behaviour, CallBudget, CallGraph, Follow, LibraryCall, NodeFacts,
};
use interlock_source::{LockClass, Node, NodeKind, Primitive, Trees};

use crate::queries::calls::{N_NEAR_CALLS, function_of, owner_and_name, with_callers};
use crate::queries::looping_tasks::exits;

/// The occasions on which a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recurrence<'t> {
    /// Once in a process, from `main` or under a guard.
    Once,
    /// For each event of a nearby loop, through this call.
    Often(Node<'t>),
    /// Whenever a distant loop, a framework or another crate asks for it.
    OnDemand,
}

impl<'t> Recurrence<'t> {
    pub(crate) fn of(trees: &'t Trees<'_>, node: Node<'t>) -> Recurrence<'t> {
        let workspace = trees.workspace();
        let budget = CallBudget::new(workspace, "callers", node.span());
        let (mut found, mut seen) = (Recurrence::OnDemand, BTreeSet::new());
        let mut open = VecDeque::from([(node, 0)]);
        while let Some((call, n_calls)) = open.pop_front() {
            let is_near = n_calls <= N_NEAR_CALLS + 1;
            if is_near && is_guarded(trees, call) {
                found = Recurrence::Once;
                continue;
            }
            if event_loop(call).is_some() {
                return if is_near {
                    Recurrence::Often(call)
                } else {
                    found
                };
            }
            if call
                .ancestors()
                .any(|outer| outer.does(Behaviour::MakesService))
            {
                return Recurrence::OnDemand;
            }
            if owner_and_name(call.body()).1 == "main"
                || n_calls <= 1 && is_initialiser(trees, call)
            {
                found = Recurrence::Once;
            }

            let function = function_of(call.body().id);
            if seen.insert(function) {
                let sites = CallGraph::of(workspace).sites(function, Follow::ThroughSpawns);
                let sites = sites
                    .filter(|site| !workspace.is_non_production(site.caller) && budget.spend());
                let calls = sites.filter_map(|site| trees.at(site.caller.id, site.point));
                open.extend(calls.map(|call| (call, n_calls + 1)));
            }
        }
        found
    }
}

/// Returns `true` if a public function that only other crates call leads to `node`.
pub(crate) fn is_exported(trees: &Trees<'_>, node: Node<'_>) -> bool {
    let workspace = trees.workspace();
    let callers = with_callers(workspace, &[node.body().id])
        .into_iter()
        .map(function_of);
    let roots = callers.filter(|body| {
        CallGraph::of(workspace)
            .program_sites(*body, Follow::ThroughSpawns)
            .next()
            .is_none()
    });
    roots.filter_map(|body| trees.of(body)).any(|root| {
        root.is_in_public_function() && workspace.owner_of(root.span().file).kind == "lib"
    })
}

/// Returns the innermost loop around `node` that repeats it for as long as events arrive.
pub(crate) fn event_loop(node: Node<'_>) -> Option<Node<'_>> {
    let is_event = |part: Node<'_>| part.kind() == NodeKind::Await || part.primitive().is_some();
    node.ancestors().find(|outer| {
        let mut head = outer.child(0).into_iter().flat_map(Node::own_descendants);
        match outer.kind() {
            _ if outer.is_loop() && is_counted(*outer) => false,
            NodeKind::Loop => true,
            NodeKind::While => head.any(|part| is_event(part) || is_accept(part)),
            NodeKind::For => head.any(is_accept),
            _ => false,
        }
    })
}

/// Returns `true` for a call that waits for the next peer.
pub(crate) fn is_accept(call: Node<'_>) -> bool {
    call.receiver().is_some() && call.does_or_wraps(Behaviour::Accepts)
}

/// Returns `true` for a loop that ends after a number of turns.
fn is_counted(repeat: Node<'_>) -> bool {
    let steps = || {
        let block = repeat.last_child().into_iter().flat_map(Node::children);
        block.flat_map(|step| step.child(0).into_iter().chain([step]))
    };
    let updates = steps().filter(|step| step.kind() == NodeKind::Update);
    let counters = Vec::from_iter(updates.filter_map(|update| update.child(1)?.binding()));
    let ends = steps().filter(|step| {
        step.kind() == NodeKind::If
            && exits(repeat).any(|exit| exit.kind() != NodeKind::Try && step.contains(exit))
    });
    let mut compared = ends.filter_map(|end| end.child(0)).flat_map(Node::children);
    repeat
        .child(0)
        .is_some_and(|values| values.does(Behaviour::Limits))
        || compared.any(|value| value.binding().is_some_and(|own| counters.contains(&own)))
}

/// Returns `true` inside a private function without parameters or callers, which
/// is the initialiser of a static.
fn is_initialiser(trees: &Trees<'_>, node: Node<'_>) -> bool {
    let function = function_of(node.body().id);
    let mut sites = CallGraph::of(trees.workspace()).sites(function, Follow::ThroughSpawns);
    let has_parameters = trees.of(function).and_then(|root| root.child(1)).is_some();
    !has_parameters && !node.is_in_public_function() && sites.next().is_none()
}

/// Returns `true` if a cell or an atomic flag lets only the first caller run `call`.
fn is_guarded(trees: &Trees<'_>, call: Node<'_>) -> bool {
    let initialises = |outer: Node<'_>| outer.does(Behaviour::RunsOnce);
    let mut choices = call
        .scope()
        .own_descendants()
        .filter(|node| node.kind() == NodeKind::If);
    call.ancestors().chain([call]).any(initialises)
        || choices.any(|choice| {
            let decides = choice.contains(call)
                || choice.precedes(call)
                    && exits(choice).any(|exit| exit.kind() == NodeKind::Return);
            let test = choice
                .child(0)
                .filter(|test| decides && !test.contains(call));
            test.into_iter().flat_map(Node::descendants).any(|part| {
                let callees = part.targets().into_iter().filter_map(|body| trees.of(body));
                matches!(part.stored_in(), Some(LockClass::Static(_)))
                    && matches!(part.content(), Some(Primitive::Atomic | Primitive::Once))
                    || callees
                        .flat_map(Node::descendants)
                        .chain([part])
                        .any(is_claim)
            })
        })
}

fn is_claim(call: Node<'_>) -> bool {
    call.does(Behaviour::Exchanges)
}
