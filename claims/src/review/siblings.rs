//! Finds the places that do the same thing as a changed one, with or without its step.
//!
//! A *step* is a wait, signal or guard. Its *anchor* is an action next to it, such as the removal of
//! a node. The siblings are the anchor's other places.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::rc::Rc;

use interlock_source::{Function, Node};

use super::outline::{Action, Outline, Outlines, own_node};
use super::{Siblings, plans};
use crate::events::Role;
use crate::manifest::EventName;
use crate::{Place, Qualifier};

/// The number of actions on each side of a step that may be its anchor.
pub(super) const N_NEIGHBOURS: usize = 3;

/// An action that more functions have is too common to define siblings.
const N_USERS_MAX: usize = 30;

/// The most siblings without a new step, for each place with it, that still suggest an omission.
const N_LACKING_EACH_MAX: usize = 3;

/// Something that accompanies an anchor.
#[derive(Clone, Copy)]
pub(super) enum Step<'a> {
    /// An event or planned variant of this name on a path through the anchor.
    Named(&'a EventName),
    /// A guard that is held at the anchor.
    Guard(&'a Qualifier),
}

/// A place of an anchor.
type Site<'t> = (Rc<Outline<'t>>, Node<'t>);

/// Returns the siblings of a place in `function` that has lost a step, if two thirds have it.
pub(super) fn of_removed(
    code: &Outlines<'_>,
    function: &Function,
    anchors: &[&Action<'_>],
    step: Step<'_>,
) -> Option<Siblings> {
    let candidates = anchors.iter().filter_map(|anchor| {
        let mut siblings = compare(code, sites(code, anchor), anchor, step);
        let own = siblings
            .lacking
            .iter()
            .position(|place| place.item == *function.path)?;
        siblings.lacking.remove(own);
        (siblings.having.len() >= (2 * siblings.lacking.len()).max(1)).then_some(siblings)
    });
    candidates.min_by_key(|own| Reverse(own.having.len() - own.lacking.len()))
}

/// Returns the siblings of a place that has gained a step. `anchors` are those of the new version.
pub(super) fn of_added(
    code: &Outlines<'_>,
    changed: &Action<'_>,
    anchors: &[&Action<'_>],
    step: Step<'_>,
) -> Option<Siblings> {
    let candidates = anchors.iter().filter_map(|anchor| {
        let mut siblings = compare(code, other_sites(code, anchor), anchor, step);
        let own = code.place(changed.node);
        siblings.having.retain(|place| *place != own);
        siblings
            .lacking
            .retain(|place| is_comparable(&own, place, anchor, step));
        let is_pattern = siblings.lacking.len() <= (siblings.having.len() + 1) * N_LACKING_EACH_MAX;
        (is_pattern && siblings.having.len() + siblings.lacking.len() > 0).then_some(siblings)
    });
    candidates.min_by_key(|own| Reverse(own.having.len()))
}

/// Returns a step that a new place of an anchor lacks, while two thirds of the others have it.
pub(super) fn missing_step<'t>(
    code: &Outlines<'t>,
    outline: &Outline<'t>,
    anchor: &Action<'t>,
) -> Option<(EventName, Siblings)> {
    let sites = other_sites(code, anchor);
    let near = sites
        .iter()
        .flat_map(|(other, node)| other.around(*node, N_NEIGHBOURS));
    let mut seen = BTreeSet::new();
    let steps = near
        .filter(|own| seen.insert(&own.name) && own.callee != Some(anchor.node.body().item))
        .filter(|own| match own.role {
            Some(role) => role > Role::Poll,
            None => plans::effect(code, own).is_some(),
        });
    let missing = steps
        .filter(|own| step_around(code, outline, anchor.node, Step::Named(&own.name)).is_none());
    let candidates = missing.filter_map(|step| {
        let siblings = compare(code, sites.clone(), anchor, Step::Named(&step.name));
        let functions = BTreeSet::from_iter(siblings.having.iter().map(|place| &place.item));
        (functions.len() >= 2 * siblings.lacking.len().max(1))
            .then(|| (step.name.clone(), siblings))
    });
    candidates.min_by_key(|(_, own)| Reverse(own.having.len()))
}

/// Returns `true` if the old version has an action, so that there may be a usual way to take it. A
/// signal counts also if its field has moved to another type.
pub(super) fn has_custom(before: &Outlines<'_>, action: &Action<'_>) -> bool {
    match action.role {
        Some(role) if role <= Role::Poll => !sites(before, action).is_empty(),
        _ => !before.users(action).is_empty(),
    }
}

/// Returns the remaining places of a step that has no anchor.
pub(super) fn namesakes(code: &Outlines<'_>, step: &Action<'_>) -> Option<Siblings> {
    let having = Vec::from_iter(sites(code, step).iter().map(|(_, node)| code.place(*node)));
    (!having.is_empty()).then_some(Siblings {
        anchor: None,
        having,
        lacking: Vec::new(),
    })
}

/// Returns `false` if `other` has a plain reason to lack the guard that `changed` has gained: it is
/// another branch of the same function, or it shares only a helper with it, and not its type.
fn is_comparable(changed: &Place, other: &Place, anchor: &Action<'_>, step: Step<'_>) -> bool {
    let [owner, other_owner] =
        [changed, other].map(|it| it.item.rsplit_once("::").map(|(owner, _)| owner));
    matches!(step, Step::Named(_))
        || other.item != changed.item && (anchor.name.object.is_some() || owner == other_owner)
}

/// Sorts places of an anchor by whether they have a step. Those that do are located at the step.
fn compare<'t>(
    code: &Outlines<'t>,
    sites: Vec<Site<'t>>,
    anchor: &Action<'_>,
    step: Step<'_>,
) -> Siblings {
    let (mut having, mut lacking) = (Vec::new(), Vec::new());
    for (outline, node) in sites {
        match step_around(code, &outline, node, step) {
            Some(found) => having.push(code.place(found)),
            None => lacking.push(code.place(node)),
        }
    }
    having.sort();
    having.dedup();
    Siblings {
        anchor: Some(anchor.name.quoted()),
        having,
        lacking,
    }
}

fn sites<'t>(code: &Outlines<'t>, anchor: &Action<'_>) -> Vec<Site<'t>> {
    let users = Some(code.users(anchor)).filter(|users| users.len() <= N_USERS_MAX);
    let mut sites = Vec::new();
    for outline in users
        .into_iter()
        .flatten()
        .filter_map(|user| code.get(user))
    {
        sites.extend(
            outline
                .named(&anchor.name)
                .map(|own| (Rc::clone(&outline), own.node)),
        );
    }
    sites
}

fn other_sites<'t>(code: &Outlines<'t>, anchor: &Action<'_>) -> Vec<Site<'t>> {
    let mut sites = sites(code, anchor);
    sites.retain(|(_, node)| node.span() != anchor.node.span());
    sites
}

/// Returns the step of a place, or the place itself if every call of its function has the step.
fn step_around<'t>(
    code: &Outlines<'t>,
    outline: &Outline<'t>,
    node: Node<'t>,
    step: Step<'_>,
) -> Option<Node<'t>> {
    let has_it_at_calls = |caller: &&Function| {
        code.get(caller).is_some_and(|outer| {
            let own = outer.trace.events().take_while(|event| event.depth() == 0);
            let calls =
                Vec::from_iter(own.filter(|event| event.callee() == Some(node.body().item)));
            !calls.is_empty()
                && calls
                    .iter()
                    .all(|call| own_step(&outer, call.node(), step).is_some())
        })
    };
    own_step(outline, node, step).or_else(|| {
        let callers = code.callers(code.owner(node)?);
        (!callers.is_empty() && callers.iter().all(has_it_at_calls)).then_some(node)
    })
}

fn own_step<'t>(outline: &Outline<'t>, node: Node<'t>, step: Step<'_>) -> Option<Node<'t>> {
    match step {
        Step::Guard(guard) => outline
            .trace
            .events()
            .any(|event| event.node() == node && event.has(guard))
            .then_some(node),
        Step::Named(name) => {
            let events = outline.trace.named(name).into_iter().map(own_node);
            let mut places = events.chain(outline.named(name).map(|own| own.node));
            places.find(|other| other.precedes(node) || node.precedes(*other))
        }
    }
}
