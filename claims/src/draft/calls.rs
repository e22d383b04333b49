//! Proposes claims about the calls that a commit added to a function, or moved out from under a
//! lock.

use interlock_source::{
    BodyId, BodyKind, Dispatch, Function, Name, NodeKind, Point, PointKind, Trees, Workspace,
};

use super::DraftClaim;
use super::candidates::Candidate;
use super::fix::{Change, Suspect};
use super::names::Names;
use crate::callee::{Callee, bare_name};
use crate::points::{held_of, points};
use crate::{CheckKind, Method, OrderRule, Symbol};

/// The number of changed functions up to which an ordinary call is taken for the fix. In a larger
/// change, it is incidental.
const N_FUNCTIONS_SMALL: usize = 3;

/// The functions of the standard library that wait or run another task, without a primitive.
const YIELDING: [&str; 3] = [
    "std::task::Waker::wake",
    "std::task::Waker::wake_by_ref",
    "std::thread::sleep",
];

/// The kind of a change, ordered by the likelihood that it fixes a concurrency bug.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// A call that synchronises or waits no longer runs under a lock.
    Unlocked,
    /// A call spawns a task, or uses a channel, an atomic or the like.
    Synchronises,
    /// A function of the workspace acquires a lock or is `async`, or a callback may do anything.
    Waits,
    /// An external function returns a future or does I/O.
    WaitsOutside,
    /// Any other function of the workspace is called.
    Plain,
}

/// A call that a claim may name.
struct Event<'w> {
    name: String,
    rank: Rank,
    body: BodyId,
    point: &'w Point,
}

/// Returns the changes of the likeliest kind that the changed functions have.
pub(super) fn suspects(change: &Change<'_, '_>) -> Vec<Suspect> {
    let (names, mut found) = (&change.names, Vec::new());
    let (old_trees, new_trees) = (
        change.before.workspace.trees(),
        change.after.workspace.trees(),
    );
    for (old, new) in &change.functions {
        let Some(within) = names.function(&new.path) else {
            continue;
        };
        let (path, old, new) = (new.path, events(&old_trees, old), events(&new_trees, new));
        let changes = unlocked(names, &within, &old, &new).into_iter();
        found.extend(
            changes
                .chain(added(&within, &old, &new))
                .map(|own| (path, own)),
        );
    }

    let best = found.iter().map(|(_, (rank, _))| *rank).min();
    let is_small = change.functions.len() <= N_FUNCTIONS_SMALL;
    found.retain(|(_, (rank, _))| Some(*rank) == best && (is_small || *rank <= Rank::Synchronises));
    let suspect = |(path, (_, candidate)): (Name, (Rank, Candidate))| Suspect {
        function: path.to_string(),
        is_cycle: false,
        locks: Vec::new(),
        candidate,
    };
    found.into_iter().map(suspect).collect()
}

/// Returns the function of `before` that has the path of `function`.
pub(super) fn earlier<'w>(before: &'w Workspace, function: &Function) -> Option<&'w Function> {
    let all = before.functions();
    let idx = all.binary_search_by(|own| (*own.path).cmp(&function.path));
    idx.ok().map(|idx| &all[idx])
}

/// Returns `true` if two functions differ in more than layout and comments.
pub(super) fn differs(
    (before, old): (&Workspace, &Function),
    (after, new): (&Workspace, &Function),
) -> bool {
    before.text(old.span) != after.text(new.span)
        && before.digest_text(old.span) != after.digest_text(new.span)
}

/// Returns the calls of a function, in the order of evaluation within each of its bodies.
fn events<'w>(trees: &Trees<'w>, function: &'w Function) -> Vec<Event<'w>> {
    let is_path = |name: &String| {
        !name.is_empty()
            && name
                .chars()
                .all(|c| c.is_alphanumeric() || "_:".contains(c))
    };
    let mut events = Vec::new();
    for (body, point) in points(trees.workspace(), &[function]) {
        let callee =
            Callee::at(point).filter(|own| own.is_resolved() || is_callback(trees, body.id, point));
        let name = callee.map(|own| own.short_name()).filter(is_path);
        // A closure is called by the path of the function that contains it.
        let name = name.filter(|name| !function.path.ends_with(name.as_str()));
        if let (Some(name), Some(rank)) = (name, rank(trees, body.id, point)) {
            events.push(Event {
                name,
                rank,
                body: body.id,
                point,
            });
        }
    }
    events
}

/// Returns `None` for a point that is no call, or calls a library that neither synchronises nor
/// waits.
fn rank(trees: &Trees<'_>, body: BodyId, point: &Point) -> Option<Rank> {
    let call = match &point.kind {
        PointKind::Spawn(_) => return Some(Rank::Synchronises),
        PointKind::Call(call) if call.dispatch != Dispatch::Drop => call,
        _ => return None,
    };
    let workspace = trees.workspace();
    let kinds = || call.targets.iter().map(|id| workspace.body(*id).kind);
    if kinds().any(|kind| matches!(kind, BodyKind::Function | BodyKind::AsyncFunction)) {
        let waits = kinds().any(|kind| kind == BodyKind::AsyncFunction)
            || !workspace.effects(workspace.body(body), point).is_empty();
        return Some(if waits { Rank::Waits } else { Rank::Plain });
    }

    if is_callback(trees, body, point) {
        return Some(Rank::Waits);
    }
    let name = Callee::at(point)?.name();
    if YIELDING.contains(&name.as_str()) {
        return Some(Rank::WaitsOutside);
    }
    let node = trees.at(body, point)?;
    // A call that returns another handle of its receiver's kind is a copy, and no operation.
    let receiver = node.receiver().and_then(|own| own.primitive());
    if receiver.is_some() && receiver != node.primitive() {
        return Some(Rank::Synchronises);
    }
    (node.is_future() || node.is_io_result()).then_some(Rank::WaitsOutside)
}

/// Returns `true` for a call of a function that is stored in a field. A variable's name would not
/// outlast a refactoring.
fn is_callback(trees: &Trees<'_>, body: BodyId, point: &Point) -> bool {
    matches!(&point.kind, PointKind::Call(call) if call.targets.is_empty())
        && trees.at(body, point).is_some_and(|own| {
            own.kind() == NodeKind::ValueCall
                && own
                    .children()
                    .next()
                    .is_some_and(|value| value.kind() == NodeKind::Field)
        })
}

/// Proposes `call-absent-under-lock` for each callee that ran under a lock, and now runs only
/// without it.
fn unlocked(
    names: &Names<'_, '_>,
    within: &Symbol,
    old: &[Event<'_>],
    new: &[Event<'_>],
) -> Vec<(Rank, Candidate)> {
    let mut found = Vec::new();
    for event in old.iter().filter(|own| count(new, own) > 0) {
        for held in &event.point.held {
            let class = &held.acquisition.lock.class;
            let mut now = new.iter().filter(|own| own.name == event.name);
            if now.any(|own| held_of(own.point, class).is_some()) {
                continue;
            }
            let Some(lock) = names.lock(&class.to_string()) else {
                continue;
            };
            let (function, call) = (bare_name(&within.pattern), bare_name(&event.name));
            let check = CheckKind::CallAbsentUnderLock {
                call: event.name.clone(),
                lock: lock.clone(),
                within: within.clone(),
            };
            let parts = [function, call, "outside", bare_name(&lock)];
            let claim = DraftClaim::new(&parts, Method::Function(check));
            let rank = match event.rank {
                Rank::Plain => Rank::Plain,
                _ => Rank::Unlocked,
            };
            found.push((rank, Candidate(vec![claim])));
        }
    }
    found
}

/// Proposes `call-present` for each callee that is called more often than before. If the call
/// stands between two calls that were there before, `order` is preferred.
fn added(within: &Symbol, old: &[Event<'_>], new: &[Event<'_>]) -> Vec<(Rank, Candidate)> {
    let function = bare_name(&within.pattern);
    let mut found = Vec::new();
    for (idx, event) in new.iter().enumerate() {
        if count(new, event) <= count(old, event) {
            continue;
        }
        let call = bare_name(&event.name);
        let is_anchor = |own: &&Event<'_>| {
            own.body == event.body && own.name != event.name && count(old, own) > 0
        };
        let (previous, next) = (
            new[..idx].iter().rfind(is_anchor),
            new[idx..].iter().find(is_anchor),
        );

        let mut claims = Vec::new();
        if let Some((previous, next)) = previous.zip(next).filter(|(a, b)| a.name != b.name) {
            let order = OrderRule::Stated {
                after: Some(previous.name.clone()),
                require: vec![event.name.clone()],
                before: Some(next.name.clone()),
            };
            let within = within.clone();
            let parts = [function, call, "before", bare_name(&next.name)];
            claims.push(DraftClaim::new(&parts, Method::Order { within, order }));
        }
        if count(old, event) == 0 {
            let check = Method::Function(CheckKind::CallPresent {
                call: event.name.clone(),
                within: within.clone(),
            });
            claims.push(DraftClaim::new(&[function, "calls", call], check));
        }
        found.extend((!claims.is_empty()).then_some((event.rank, Candidate(claims))));
    }
    found
}

/// Counts the events that have the callee of `event`.
fn count(events: &[Event<'_>], event: &Event<'_>) -> usize {
    events.iter().filter(|own| own.name == event.name).count()
}
