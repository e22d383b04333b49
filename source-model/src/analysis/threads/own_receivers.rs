//! Decides whether each thread that makes a call has its own receiver for it.

use crate::analysis::call_graph::Follow;
use crate::analysis::cuts::CallBudget;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::analysis::value_flow::parts::Part;
use crate::base::locks::BodyId;

/// The code of a spawned thread or task, and a receiver that it reaches.
type Use<'t> = (Node<'t>, Part<'t>);

/// Returns `true` if only spawned threads or tasks make these method calls, and the source shows
/// that no two of them do so on one object.
#[must_use]
pub fn have_own_receivers<'t>(trees: &'t Trees<'_>, calls: &[Node<'t>]) -> bool {
    let mut made = Vec::new();
    for call in calls {
        let budget = CallBudget::new(trees.workspace(), "the objects of threads", call.span());
        let receiver = call.receiver().map(|receiver| Part::of(receiver, &[]));
        let Some(uses) = receiver.and_then(|receiver| uses(trees, receiver, &budget)) else {
            return false;
        };
        for (thread, receiver) in uses {
            let Some(maker) = maker(thread, &receiver.owners(trees, &budget)) else {
                return false;
            };
            made.push((thread, maker));
        }
    }

    // A thread that spawns another sees the same maker through more calls.
    made.iter().all(|(thread, maker)| {
        let mut others = made.iter().filter(|(other, _)| other != thread);
        others.all(|(_, other)| !other.ends_with(maker))
    })
}

/// Returns every way in which a thread reaches `receiver`, or `None` if other code does too.
fn uses<'t>(
    trees: &'t Trees<'_>,
    receiver: Part<'t>,
    budget: &CallBudget<'_>,
) -> Option<Vec<Use<'t>>> {
    let node = receiver.frames()[0];
    let spawned = |spawn: Node<'t>| spawn.spawned().filter(|thread| thread.contains(node));
    if let Some(thread) = node.ancestors().find_map(spawned) {
        return Some(vec![(thread, receiver)]);
    }

    // A closure may be handed to any number of threads.
    let function = BodyId::of(node.body().id.function);
    let calls = trees.workspace().calls();
    let sites = Vec::from_iter(calls.program_sites(function, Follow::ThroughSpawns));
    if sites.is_empty()
        || node
            .ancestors()
            .any(|outer| outer.kind() == NodeKind::Closure)
    {
        return None;
    }
    let mut found = Vec::new();
    for site in sites {
        let call = trees.at(site.caller.id, site.point)?;
        let call = call.spawned().unwrap_or(call);
        let outer = Part::of(receiver.value, &[&[call], &receiver.calls[..]].concat());
        found.extend(uses(trees, outer, &budget.enter(function)?)?);
    }
    Some(found)
}

/// Returns the frames of the expression that makes the object with these `owners`, if each spawn of
/// `thread` gets another.
fn maker<'t>(thread: Node<'t>, owners: &[Part<'t>]) -> Option<Vec<Node<'t>>> {
    let frames = owners.last().filter(|part| part.is_made())?.frames();
    let repeats = thread
        .ancestors()
        .take_while(|outer| !outer.contains(frames[0]))
        .filter(|outer| outer.is_loop() || outer.kind() == NodeKind::Closure);

    // Each turn of one loop may take an element of a list, if that has a new object in each.
    let takes_element = |repeat: Node<'t>| {
        let mut bindings = owners.iter().filter_map(|part| part.value.binding());
        bindings
            .any(|binding| binding.ancestors().find(|outer| !outer.is_pattern()) == Some(repeat))
    };
    let makes_elements = |part: &Part<'t>| {
        let pair = part.mapper().zip(frames.get(part.calls.len()));
        pair.is_some_and(|(closure, frame)| closure.contains(*frame))
    };
    let is_own = match Vec::from_iter(repeats)[..] {
        [] => true,
        [repeat] => takes_element(repeat) && owners.iter().any(makes_elements),
        _ => false,
    };
    is_own.then_some(frames)
}
