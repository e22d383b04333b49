//! Rewrites a callee's locks and places so that they start at the caller's variables, by
//! substituting the arguments for the parameters.

use std::sync::Arc;

use crate::base::locks::{AccessPath, Acquisition, BodyId, LockClass, LockRef, Projection, Root};
use crate::body::flow::graph::Place;

/// The maximum length of an access path. Longer paths are discarded, leaving only the lock class.
const MAX_PROJECTIONS: usize = 8;

/// Returns the body that declares the parameters for a call from `from` to `target`. If `target` is
/// a future returned by another function, that function's own body declares them.
pub(crate) fn as_called(from: BodyId, target: BodyId) -> BodyId {
    if from.function == target.function {
        target
    } else {
        BodyId::of(target.function)
    }
}

/// Returns a callee's acquisition with the caller's arguments substituted for the parameters.
pub(crate) fn substitute(
    acquisition: &Arc<Acquisition>,
    args: &[Place],
    callee: BodyId,
) -> Arc<Acquisition> {
    match substitute_lock(&acquisition.lock, args, callee) {
        None => Arc::clone(acquisition),
        Some(lock) => Arc::new(Acquisition {
            lock,
            ..(**acquisition).clone()
        }),
    }
}

/// Rewrites a callee's lock by substituting the caller's arguments for the parameters. Returns
/// `None` if the lock is unchanged.
pub(crate) fn substitute_lock(lock: &LockRef, args: &[Place], callee: BodyId) -> Option<LockRef> {
    let path = lock.path.as_ref()?;
    match &path.root {
        Root::Param { body, index, .. } if *body == callee => {
            let unknown = Place::default();
            let place = args.get(*index as usize).unwrap_or(&unknown);
            let class = substitute_class(&lock.class, path.projections.is_empty(), place);
            Some(LockRef {
                class,
                path: place
                    .path
                    .as_ref()
                    .and_then(|base| joined(base, &path.projections)),
            })
        }

        // A callee's local variables are different objects in every call.
        Root::Local { body, .. } | Root::Param { body, .. }
            if callee.part == 0 && body.function == callee.function =>
        {
            Some(LockRef {
                class: lock.class.clone(),
                path: None,
            })
        }
        _ => None,
    }
}

/// Appends `steps` to `base`. Returns `None` if the path would be too long, or leads to a struct
/// field whose value is not tracked.
fn joined(base: &AccessPath, steps: &[Projection]) -> Option<AccessPath> {
    if base.projections.len() + steps.len() > MAX_PROJECTIONS {
        return None;
    }
    let (mut path, mut steps) = (base.clone(), steps);
    if let (Some(Projection::Holder(_)), [first, rest @ ..]) = (base.projections.last(), steps) {
        let Projection::Field(name) = first else {
            return None;
        };
        path = path.stepped_to(*name)?;
        steps = rest;
    }
    path.projections.extend_from_slice(steps);
    Some(path)
}

/// Returns a callee's place with the caller's arguments substituted for the parameters.
pub(crate) fn substitute_place(place: &Place, args: &[Place], callee: BodyId) -> Place {
    let Some(class) = &place.class else {
        return Place::default();
    };
    let lock = LockRef {
        class: class.clone(),
        path: place.path.clone(),
    };
    let lock = substitute_lock(&lock, args, callee).unwrap_or(lock);
    Place {
        path: lock.path,
        class: Some(lock.class),
    }
}

fn substitute_class(class: &LockClass, is_whole: bool, place: &Place) -> LockClass {
    match (class, &place.class) {
        (LockClass::Param { .. }, Some(given)) if is_whole => given.clone(),
        (LockClass::Element(of), Some(given)) if matches!(**of, LockClass::Param { .. }) => {
            LockClass::Element(Arc::new(given.clone()))
        }
        _ => class.clone(),
    }
}
