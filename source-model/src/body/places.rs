//! Builds the places for the fields, elements and tuple parts of another place.

use std::sync::Arc;

use crate::base::ids::TypeId;
use crate::base::locks::{AccessPath, LockClass, Projection, Root};
use crate::body::flow::graph::Place;
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::types::index::{Index, Shape};
use crate::types::infer::TypeScope;

/// Returns the place of a field of `base`. `owner` is the type that declares the field, or `None`
/// for a tuple.
pub(crate) fn field_of(index: &Index, base: &Place, owner: Option<TypeId>, name: &Name) -> Place {
    // Two kinds of field are the same place as `base`. One is the lock inside a wrapper type. The
    // other is `.1` of a collection's `(key, value)` pair, so that iteration and lookup give the
    // same place.
    let is_lock = base.class.is_some() && owner.is_some_and(|ty| index.is_wrapped_lock(ty, *name));
    let is_paired =
        owner.is_none() && *name == "1" && matches!(base.class, Some(LockClass::Element(_)));
    if is_lock || is_paired {
        return base.clone();
    }
    let path = base.path.clone().and_then(|path| path.stepped_to(*name));
    let class = match (owner, &base.class) {
        (Some(ty), _) => Some(LockClass::Field {
            owner: index.type_data(ty).path.clone(),
            field: name.clone(),
        }),
        (None, Some(class)) => Some(tuple_part(class, name)),
        (None, None) => None,
    };
    Place { path, class }
}

/// Returns the place of a struct literal, given its fields that may lead to a lock. The place is
/// only known if exactly one of those fields has an access path.
pub(crate) fn holder_of<'a>(fields: impl IntoIterator<Item = (Name, &'a Place)>) -> Place {
    let mut known = fields
        .into_iter()
        .filter_map(|(name, place)| Some((name, place.path.clone()?)));
    let (Some((name, mut path)), None) = (known.next(), known.next()) else {
        return Place::default();
    };
    path.projections.push(Projection::Holder(name));
    Place {
        path: Some(path),
        class: None,
    }
}

/// Returns the place of the data that a lock guards. It is distinct from the lock, and is reached
/// through a guard.
pub(crate) fn guarded(mut place: Place) -> Place {
    if let Some(path) = &mut place.path {
        path.projections.push(Projection::Guarded);
    }
    place
}

/// Returns the type and place of a static of the workspace or a library model.
pub(crate) fn static_of(index: &Index, id: u32) -> (Ty, Place) {
    let data = &index.statics[id as usize];
    (
        index.lower(&data.def.ty, &TypeScope::of_module(data.module)),
        static_named(data.path),
    )
}

/// Returns the place of the only object with this path.
pub(crate) fn static_named(path: Name) -> Place {
    Place {
        path: Some(AccessPath {
            root: Root::Static(path),
            projections: Vec::new(),
        }),
        class: Some(LockClass::Static(path)),
    }
}

/// Returns the place of the lock that a guard at `place` belongs to.
pub(crate) fn unguarded(mut place: Place) -> Place {
    if let Some(path) = &mut place.path {
        path.projections.pop_if(|last| *last == Projection::Guarded);
    }
    place
}

/// Returns the place of an element of a collection.
pub(crate) fn element_of(place: &Place) -> Place {
    let path = place.path.clone().map(|mut path| {
        if path.projections.last() != Some(&Projection::Element) {
            path.projections.push(Projection::Element);
        }
        path
    });
    let class = place.class.clone().map(|class| match class {
        LockClass::Element(_) => class,
        other => LockClass::Element(Arc::new(other)),
    });
    Place { path, class }
}

/// Returns the lock class of a part of a tuple.
fn tuple_part(class: &LockClass, part: &Name) -> LockClass {
    let extended = |name: &Name| Name::from(format!("{name}.{part}"));
    match class {
        LockClass::Field { owner, field } => LockClass::Field {
            owner: owner.clone(),
            field: extended(field),
        },
        LockClass::Static(path) => LockClass::Static(extended(path)),
        LockClass::Local { function, name } => LockClass::Local {
            function: function.clone(),
            name: extended(name),
        },
        LockClass::Param { function, name } => LockClass::Param {
            function: function.clone(),
            name: extended(name),
        },
        LockClass::Element(of) => LockClass::Element(Arc::new(tuple_part(of, part))),
        LockClass::Accessor(path) => LockClass::Accessor(extended(path)),
    }
}

/// Like [`field_of`], for a field of a struct or of one variant of an enum.
pub(crate) fn variant_field_of(
    index: &Index,
    base: &Place,
    ty: TypeId,
    variant: Option<u32>,
    name: &Name,
) -> Place {
    let (data, mut place) = (index.type_data(ty), field_of(index, base, Some(ty), name));
    if let (Shape::Enum(def), Some(variant)) = (&data.shape, variant) {
        let owner = format!("{}::{}", data.path, def.variants[variant as usize].name);
        place.class = Some(LockClass::Field {
            owner: owner.into(),
            field: *name,
        });
    }
    place
}
