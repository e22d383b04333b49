//! Resolves associated types: through the bounds for type parameters, through the impls for
//! concrete types.

use crate::base::ids::TraitId;
use crate::syntax::ir::{ItemKind, Name, TypeRef};
use crate::types::Ty;
use crate::types::budget::TypeQuery;
use crate::types::index::{Index, TraitData};
use crate::types::infer::{MAX_DEPTH, TypeScope, bound_args};

/// The depth that is counted against the depth limit when an impl's associated type is resolved.
/// The step is costly because the bounds of the impl's parameters may name further associated
/// types.
const IMPL_DEPTH: u32 = 6;

impl Index {
    /// Resolves `<T as Trait>::Name`.
    pub(crate) fn associated(&self, base: &Ty, name: &Name, depth: u32) -> Ty {
        let Some(_question) = TypeQuery::open().filter(|_| depth <= MAX_DEPTH) else {
            return Ty::Unknown("type nested too deeply");
        };

        match (base, name.as_str()) {
            (Ty::Unknown(_), _) => base.clone(),
            (_, "Target") => self
                .deref_step(base)
                .unwrap_or(Ty::Unknown("associated type")),
            (Ty::Future(future), "Output") => future.output.clone(),
            (Ty::Callable(callable), "Output") => callable.ret.clone(),
            (_, "Item" | "IntoIter") => self.iterated(base),
            (Ty::Ref(inner), _) => self.associated(inner, name, depth + 1),
            (Ty::Param(_, bounds) | Ty::Dyn(bounds), _) => bounds
                .iter()
                .flat_map(|bound| &bound.bindings)
                .find(|(bound, _)| bound == name)
                .map(|(_, ty)| ty.clone())
                .or_else(|| {
                    bounds.iter().find_map(|bound| {
                        self.associated_in_trait(bound.of_trait?, name, base, depth)
                    })
                })
                .unwrap_or(Ty::Unknown("associated type of a generic parameter")),
            (Ty::Adt(..), _) => self
                .associated_in_impls(base, name, depth)
                .unwrap_or_else(|| {
                    if name == "Output" {
                        self.awaited(base)
                    } else {
                        Ty::Unknown("associated type")
                    }
                }),
            _ => Ty::Unknown("associated type"),
        }
    }

    /// Resolves an associated type from its declaration in a trait or in one of its supertraits.
    fn associated_in_trait(
        &self,
        of_trait: TraitId,
        name: &Name,
        base: &Ty,
        depth: u32,
    ) -> Option<Ty> {
        let (of_trait, declared) = self
            .with_supers(of_trait)
            .find_map(|at| Some((at, declared_type(self.trait_data(at), name)?)))?;
        let data = self.trait_data(of_trait);
        let mut scope = TypeScope::of_module(data.module);
        match bound_args(base, of_trait) {
            Some(args) => self.bind_params(&data.def.generics, args, &mut scope),
            None => self.declare_params(&data.def.generics, &mut scope),
        }
        scope.self_ty = Some(base.clone());
        Some(self.lower_at(declared, &scope, depth + 1))
    }

    pub(crate) fn associated_in_impls(&self, base: &Ty, name: &Name, depth: u32) -> Option<Ty> {
        let Ty::Adt(id, _) = base else { return None };
        self.impls_of_type(*id).find_map(|data| {
            let ty = data.assoc.get(name)?;
            let depth = depth + IMPL_DEPTH;
            Some(self.lower_at(ty, &self.impl_scope_at(data, base, depth), depth))
        })
    }
}

/// Returns the type that a trait declares for the associated type `name`. It comes from the
/// associated type's bounds or default, or from a supertrait bound such as `Node<Inner = X>`.
fn declared_type<'a>(data: &'a TraitData, name: &Name) -> Option<&'a TypeRef> {
    let declared = data.def.items.iter().find_map(|item| match &item.kind {
        ItemKind::Alias(alias) if item.name == *name && !matches!(alias.ty, TypeRef::Infer) => {
            Some(&alias.ty)
        }
        _ => None,
    });
    // `trait Map: Node<Inner = X>`
    let bound = || {
        let written = data.def.supers.iter().filter_map(|bound| match bound {
            TypeRef::Path(path) => path.segments.last(),
            _ => None,
        });
        written
            .flat_map(|last| &last.bindings)
            .find(|(bound, _)| bound == name)
            .map(|(_, ty)| ty)
    };
    declared.or_else(bound)
}
