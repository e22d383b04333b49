//! Tells apart the locks of one generic type by its type arguments.

use rustc_hash::FxHashSet;

use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{NodeKind, Trees};
use crate::base::locks::{AccessPath, BodyId, LockClass, LockRef, Projection, Root};
use crate::body::places::static_of;
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::types::index::Index;

/// The types at the end of an access path.
struct Reached {
    /// The struct whose field the path ends in.
    owner: Ty,
    lock: Ty,
    /// `true` if the field is the lock, and not a pointer to it.
    is_inline: bool,
}

/// Returns `true` if two locks of one field of a generic type cannot be one object, as in
/// `Slot<Orders>` and `Slot<Bills>`. Each lock comes with the body that refers to it.
#[must_use]
pub fn differ_in_type(trees: &Trees<'_>, locks: [(BodyId, &LockRef); 2]) -> bool {
    let workspace = trees.workspace();
    let [(_, first), (_, second)] = locks;
    let is_generic = matches!(&first.class, LockClass::Field { owner, .. }
        if workspace.objects.generic_types.contains(owner));
    // Types are costly, and those of two `self` have the same parameters.
    let is_of_self = |lock: &LockRef| {
        matches!(&lock.path, Some(AccessPath { root: Root::Param { name, .. }, projections })
            if *name == "self" && projections.len() == 1)
    };
    if !is_generic || first.class != second.class || is_of_self(first) && is_of_self(second) {
        return false;
    }

    let [Some(one), Some(other)] = locks.map(|(body, lock)| reached(trees, body, lock)) else {
        return false;
    };
    let index = workspace.definitions();
    let arguments_differ = |one: &Ty, other: &Ty| {
        one.head() == other.head() && any_differ(index, one.args(), other.args())
    };
    arguments_differ(&one.lock, &other.lock)
        || one.is_inline && other.is_inline && arguments_differ(&one.owner, &other.owner)
}

/// Returns the paths of the types that have type parameters.
pub(super) fn generic_types(index: &Index) -> FxHashSet<Name> {
    let types = index.types.iter();
    let generic = types.filter(|data| !data.generics().params.is_empty());
    generic.map(|data| data.path).collect()
}

fn reached(trees: &Trees<'_>, body: BodyId, lock: &LockRef) -> Option<Reached> {
    let path = lock.path.as_ref()?;
    let index = trees.workspace().definitions();
    let lock_in = |ty: &Ty| index.derefs(ty).find(|at| index.is_lock(at));

    let (mut owner, mut ty) = (None, root_type(trees, body, &path.root)?);
    for step in &path.projections {
        (owner, ty) = match step {
            Projection::Field(name) => {
                let (field, id) = index.field(&ty, name)?;
                let is_owner = |at: &Ty| matches!(at, Ty::Adt(own, _) if Some(*own) == id);
                (index.derefs(&ty).find(is_owner), field)
            }
            Projection::Guarded => (None, lock_in(&ty)?.arg(0)),
            Projection::Element => (None, index.element(&ty)),
            _ => return None,
        };
    }
    Some(Reached {
        owner: owner?,
        lock: lock_in(&ty)?,
        is_inline: index.is_lock(&ty),
    })
}

/// Returns the type of a static, or the one type of the function's variables with the root's name.
fn root_type(trees: &Trees<'_>, body: BodyId, root: &Root) -> Option<Ty> {
    let name = match root {
        Root::Param { name, .. } | Root::Local { name, .. } => name,
        Root::Static(path) => {
            let index = trees.workspace().definitions();
            let mut statics = (0..).zip(&index.statics);
            let (id, _) = statics.find(|(_, data)| data.path == *path)?;
            return Some(static_of(index, id).0);
        }
    };
    let nodes = trees.of(BodyId::of(body.function))?.descendants();
    let mut types = nodes
        .filter(|node| node.kind() == NodeKind::Binding && *name == node.name())
        .map(|binding| binding.ty().ty);
    let first = types.next()?;
    types.all(|other| other == first).then_some(first)
}

fn any_differ(index: &Index, first: &[Ty], second: &[Ty]) -> bool {
    let mut pairs = first.iter().zip(second);
    pairs.any(|(one, other)| differ(index, one, other))
}

/// Returns `true` if two types are known and not the same. Another library may export one type
/// under two paths.
fn differ(index: &Index, first: &Ty, second: &Ty) -> bool {
    let is_known = |ty: &Ty| match ty {
        Ty::Adt(id, _) => {
            !index.is_model_type(*id) || index.type_data(*id).path.starts_with("std::")
        }
        Ty::Scalar | Ty::Tuple(_) => true,
        _ => false,
    };
    match (first, second) {
        (Ty::Adt(one, own), Ty::Adt(other, others)) if one == other => {
            any_differ(index, own, others)
        }
        (Ty::Tuple(own), Ty::Tuple(others)) if own.len() == others.len() => {
            any_differ(index, own, others)
        }
        _ => first != second && is_known(first) && is_known(second),
    }
}
