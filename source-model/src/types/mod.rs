//! Resolved types, as far as type inference can determine them. A type that cannot be inferred is
//! `Ty::Unknown`, with the reason.

pub(crate) mod associated;
pub(crate) mod budget;
pub(crate) mod derived;
pub(crate) mod drops;
pub(crate) mod index;
pub(crate) mod infer;
pub(crate) mod methods;
pub(crate) mod primitives;
pub(crate) mod resolve;
pub(crate) mod signatures;
pub(crate) mod type_args;
pub(crate) mod unify;

use std::sync::Arc;

use crate::base::ids::{TraitId, TypeId};
use crate::base::locks::BodyId;
use crate::syntax::ir::{Name, PathRef};
use crate::types::index::Index;

/// A resolved type. Lifetimes and constants are dropped; `*const T` is `Ref`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Ty {
    /// A type that could not be inferred. Holds the reason, by which `--stats` groups its counts.
    Unknown(&'static str),
    /// A type of the workspace or of a curated library model.
    Adt(TypeId, Arc<[Ty]>),
    /// A type of another crate, by path.
    Outside(Name, Arc<[Ty]>),
    /// `&T`, `&mut T`.
    Ref(Arc<Ty>),
    /// `(A, B)`; the unit type is the empty tuple.
    Tuple(Arc<[Ty]>),
    /// `[T]`, `[T; N]`.
    Slice(Arc<Ty>),
    /// A generic parameter with its bounds.
    Param(Name, Arc<[Bound]>),
    /// `dyn A + B`, `impl A + B`.
    Dyn(Arc<[Bound]>),
    /// A future with its output, and the body that runs when it is polled.
    Future(Arc<FutureTy>),
    /// A function pointer, function item or closure.
    Callable(Arc<CallableTy>),
    /// Numbers, `bool`, `char`.
    Scalar,
    /// `str`.
    Str,
    /// `!`
    Never,
}

/// A future.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct FutureTy {
    /// The future's output type.
    pub(crate) output: Ty,
    /// The body that runs when the future is polled.
    pub(crate) runs: Option<BodyId>,
}

/// The type of a function pointer, function item or closure.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct CallableTy {
    /// Parameter types.
    pub(crate) params: Vec<Ty>,
    /// Return type.
    pub(crate) ret: Ty,
    /// The body of a closure.
    pub(crate) body: Option<BodyId>,
    /// `true` if the type is declared as `FnOnce`, so that a call consumes the value.
    pub(crate) is_once: bool,
}

/// A trait bound.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Bound {
    /// The trait, if it is in the index.
    pub(crate) of_trait: Option<TraitId>,
    /// The trait's path, resolved if possible and otherwise as written.
    pub(crate) path: Name,
    /// Type arguments.
    pub(crate) args: Vec<Ty>,
    /// The bindings of associated types.
    pub(crate) bindings: Vec<(Name, Ty)>,
    /// The signature of an `Fn` bound.
    pub(crate) call: Option<Arc<CallableTy>>,
}

impl Ty {
    pub(crate) fn unit() -> Ty {
        Ty::Tuple(Arc::from([]))
    }

    pub(crate) fn reference(inner: Ty) -> Ty {
        Ty::Ref(Arc::new(inner))
    }

    pub(crate) fn is_unknown(&self) -> bool {
        matches!(self, Ty::Unknown(_))
    }

    pub(crate) fn is_unit(&self) -> bool {
        matches!(self, Ty::Tuple(parts) if parts.is_empty())
    }

    /// Returns the type behind any number of references.
    pub(crate) fn peeled(&self) -> &Ty {
        match self {
            Ty::Ref(inner) => inner.peeled(),
            other => other,
        }
    }

    /// Returns the id of a type declared in the workspace or in a library model.
    pub(crate) fn head(&self) -> Option<TypeId> {
        match self {
            Ty::Adt(id, _) => Some(*id),
            _ => None,
        }
    }

    /// Returns the type arguments of a named type.
    pub(crate) fn args(&self) -> &[Ty] {
        match self {
            Ty::Adt(_, args) | Ty::Outside(_, args) => args,
            _ => &[],
        }
    }

    /// Returns the type argument at `position`, or `Unknown`.
    pub(crate) fn arg(&self, position: usize) -> Ty {
        self.args()
            .get(position)
            .cloned()
            .unwrap_or(Ty::Unknown("missing type argument"))
    }
}

/// Returns the names of a path's segments.
pub(crate) fn segment_names(path: &PathRef) -> Vec<Name> {
    path.segments
        .iter()
        .map(|segment| segment.name.clone())
        .collect()
}

impl Index {
    /// Returns the path of a type or trait that the workspace declares.
    pub(crate) fn declared_name(&self, ty: Option<&Ty>) -> Option<Name> {
        match ty? {
            Ty::Adt(id, _) if !self.is_model_type(*id) => Some(self.type_data(*id).path),
            Ty::Dyn(bounds) => bounds
                .iter()
                .find(|bound| bound.of_trait.is_some())
                .map(|bound| bound.path),
            _ => None,
        }
    }

    /// Formats a type for display.
    pub(crate) fn show(&self, ty: &Ty) -> String {
        match ty {
            Ty::Adt(id, _) => self.type_data(*id).path.to_string(),
            Ty::Outside(path, _) => path.to_string(),
            Ty::Ref(inner) => format!("&{}", self.show(inner)),
            Ty::Param(name, _) => name.to_string(),
            Ty::Dyn(bounds) => format!(
                "dyn {}",
                bounds.first().map_or("_", |bound| bound.path.as_str())
            ),
            Ty::Unknown(_) => "_".to_owned(),
            _ => "value".to_owned(),
        }
    }
}
