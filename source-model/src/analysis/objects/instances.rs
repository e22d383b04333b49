//! Tells apart two locks of one declaration whose access paths do not show that they are one.

use crate::analysis::feasibility::locks_along;
use crate::analysis::workspace::Workspace;
use crate::base::locks::{AccessPath, LockClass, LockRef, Projection, Root};
use crate::body::facts::{Effect, Held};

/// The chance that two locks of one class are one object, if their access paths do not show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sameness {
    /// They are siblings, parent and child, or one of them is new.
    Different,
    /// The type has many objects, or the guard's holder picks the second one itself.
    Doubtful,
    /// Nothing suggests a second object.
    Likely,
}

/// Compares the lock of `effect` with that of `guard`, which has the same class.
#[must_use]
pub fn sameness(workspace: &Workspace, guard: &Held, effect: &Effect) -> Sameness {
    let (held, wanted) = (&guard.acquisition.lock, &effect.acquisition.lock);
    let n_common = guard
        .chain
        .iter()
        .zip(&effect.chain)
        .take_while(|(own, other)| own == other)
        .count();
    let calls = &effect.chain[n_common..];
    // A function that locks both itself, or runs itself on the second, knows that there are two.
    let (LockClass::Field { owner, .. }, Some(first), [call, ..]) =
        (&held.class, &held.path, calls)
    else {
        return Sameness::Different;
    };
    let is_recursive = calls
        .iter()
        .any(|step| step.callee == call.item && step.item != call.item)
        || effect.acquisition.span == guard.acquisition.span && guard.chain.is_empty();

    let is_new = |lock: &LockRef| match &lock.path {
        Some(AccessPath {
            root: Root::Local { body, binding, .. },
            projections,
        }) => {
            workspace.is_made_new(body.function, *binding)
                && projections.len() == 1
                && workspace.declares_lock(&lock.class)
        }
        _ => false,
    };
    let are_related = |second| {
        let [first, second] = &[first, second].map(|path| workspace.objects.ways.resolved(path));
        // The one field of a generic wrapper stands for many locks, which their holders tell apart.
        let [own, other] = [first, second].map(|path| path.projections.iter().nth_back(1));
        workspace.is_wrapper(&held.class) && own.zip(other).is_some_and(|(own, other)| own != other)
            || are_siblings(first, second)
            || are_parts(workspace, &held.class, first, second)
            || is_parent(first, second)
            || is_parent(second, first)
    };
    let is_borrowed = matches!(&first.root, Root::Param { body, .. } if workspace.exclusive(*body, held).is_some_and(|borrow| borrow.is_part));
    if is_recursive
        || is_borrowed
        || wanted.path.iter().any(are_related)
        || is_new(held)
        || is_new(wanted)
        || locks_along(workspace, effect).any(|(.., lock)| is_new(&lock))
    {
        return Sameness::Different;
    }

    let is_one_of_few = !workspace.is_made_often(owner) && !workspace.is_wrapper(&held.class);
    let is_given = |path: &AccessPath| path.is_exact() && matches!(path.root, Root::Param { .. });
    let is_likely = match &wanted.path {
        Some(second) if calls.len() == 1 => {
            is_one_of_few
                && (first.root == second.root
                    || second.projections.len() > first.projections.len()
                        && second.projections.ends_with(&first.projections))
        }
        Some(second) => is_one_of_few || is_given(first) && is_given(second),
        None => is_one_of_few && calls.len() > 1,
    };
    if is_likely {
        Sameness::Likely
    } else {
        Sameness::Doubtful
    }
}

/// Returns `true` if two paths part, and no pointer lies on either from there on.
fn are_parts(
    workspace: &Workspace,
    class: &LockClass,
    first: &AccessPath,
    second: &AccessPath,
) -> bool {
    let n_common = first
        .projections
        .iter()
        .zip(&second.projections)
        .take_while(|(one, other)| one == other)
        .count();
    let mut ways = [first, second]
        .into_iter()
        .flat_map(|path| path.projections[n_common..].iter().rev().skip(1));
    first.root == second.root
        && (!workspace.is_pointed_to(class) || workspace.has_own_lock(class))
        && ways.all(|step| match step {
            Projection::Field(name) => !workspace.threads.may_point(*name),
            _ => matches!(step, Projection::Element | Projection::Guarded),
        })
}

/// Returns `true` if two paths end alike after two different fields, parameters or statics, as
/// `self.left.lock` and `self.right.lock` do.
fn are_siblings(first: &AccessPath, second: &AccessPath) -> bool {
    let steps = first.projections.iter().zip(&second.projections);
    let n_differences =
        steps.filter(|(one, other)| one != other).count() + usize::from(first.root != second.root);
    first.projections.len() == second.projections.len() && n_differences == 1
}

/// Returns `true` if the owner of the second lock is a field or an element of the first one's
/// owner. A way through a field of another type may lead back to the same object.
fn is_parent(parent: &AccessPath, child: &AccessPath) -> bool {
    let (own, other) = (&parent.projections, &child.projections);
    parent.root == child.root
        && (0..own.len()).any(|n_common| {
            let between = other
                .strip_prefix(&own[..n_common])
                .and_then(|rest| rest.strip_suffix(&own[n_common..]));
            // The data of a lock belongs to the lock's owner.
            let between = between.map(|way| {
                way.strip_prefix(&own[n_common..])
                    .filter(|rest| rest.first() == Some(&Projection::Guarded))
                    .unwrap_or(way)
            });
            let steps = Vec::from_iter(
                between
                    .into_iter()
                    .flatten()
                    .filter(|step| **step != Projection::Guarded),
            );
            matches!(steps[..], [_] | [.., Projection::Element])
        })
}
