//! Finds the workspace's types and trait objects that may hold a lock guard, directly in a field or
//! nested in a field's type.

use rustc_hash::FxHashSet as HashSet;

use super::{Index, Mentions, position};
use crate::base::ids::{TraitId, TypeId};
use crate::types::Ty;
use crate::types::infer::TypeScope;

/// The maximum depth to which nested types are searched.
const MAX_DEPTH: usize = 4;

/// The types and traits whose values may hold a guard.
#[derive(Debug, Default)]
pub(crate) struct GuardHolders {
    types: HashSet<TypeId>,
    /// The traits that a guard or a guard-holding type may implement.
    traits: HashSet<TraitId>,
}

impl Index {
    pub(super) fn find_guard_holders(&self, mentions: &Mentions) -> GuardHolders {
        let types = self.types_with_guards(mentions);
        let holds = |id: TypeId| types.contains(&id) || self.type_data(id).model.guard.is_some();
        let of_holders = self
            .impls
            .iter()
            .filter(|data| data.self_type.is_none_or(holds));
        let traits = of_holders.filter_map(|data| data.of_trait).collect();
        GuardHolders { types, traits }
    }

    fn types_with_guards(&self, mentions: &Mentions) -> HashSet<TypeId> {
        let ids = (0..position(self.types.len())).map(TypeId);
        let mut inner: Vec<TypeId> = ids
            .filter(|id| self.type_data(*id).model.guard.is_some())
            .collect();
        let mut holders: HashSet<TypeId> = HashSet::default();
        for _ in 0..MAX_DEPTH {
            let candidates: HashSet<TypeId> = inner
                .iter()
                .flat_map(|id| mentions.of_type(self, *id))
                .collect();
            inner = candidates
                .into_iter()
                .filter(|id| !holders.contains(id) && self.has_guard(*id, &holders))
                .collect();
            holders.extend(&inner);
        }
        holders
    }

    /// Returns `true` if a field of the type contains a guard or one of the types in `holders`.
    fn has_guard(&self, id: TypeId, holders: &HashSet<TypeId>) -> bool {
        let data = self.type_data(id);
        let mut scope = TypeScope::of_module(data.module);
        self.declare_params(data.generics(), &mut scope);
        let mut fields = data.fields();
        data.model.guard.is_none()
            && fields.any(|field| self.holds(&self.lower(&field.ty, &scope), holders))
    }

    fn holds(&self, ty: &Ty, holders: &HashSet<TypeId>) -> bool {
        match ty {
            Ty::Adt(id, args) => {
                let is_one = self.type_data(*id).model.guard.is_some() || holders.contains(id);
                is_one || args.iter().any(|arg| self.holds(arg, holders))
            }
            Ty::Outside(_, args) | Ty::Tuple(args) => {
                args.iter().any(|arg| self.holds(arg, holders))
            }
            Ty::Slice(item) => self.holds(item, holders),
            _ => false,
        }
    }

    /// Returns `true` if values of the workspace type `id` may hold a guard.
    pub(crate) fn holds_guard(&self, id: TypeId) -> bool {
        self.guard_holders.types.contains(&id)
    }

    /// Returns `true` if a guard or a guard-holding type may implement the trait: such an impl was
    /// seen, or the trait is `Drop` or a marker trait.
    fn may_be_implemented_by_guard(&self, id: TraitId) -> bool {
        let is_marker = || {
            self.with_supers(id)
                .all(|id| self.trait_data(id).fns.is_empty())
        };
        self.guard_holders.traits.contains(&id) || id == self.well_known.drop || is_marker()
    }

    /// Returns `true` if a value of the type may hold a guard. Unknown types are assumed to.
    pub(crate) fn may_hold_guard(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Scalar | Ty::Str | Ty::Never | Ty::Ref(_) => false,
            Ty::Tuple(parts) => parts.iter().any(|part| self.may_hold_guard(part)),
            Ty::Slice(item) => self.may_hold_guard(item),
            Ty::Adt(id, args) => {
                let is_guard = self.type_data(*id).model.guard.is_some();
                is_guard || self.holds_guard(*id) || args.iter().any(|arg| self.may_hold_guard(arg))
            }
            Ty::Dyn(bounds)
                if bounds
                    .iter()
                    .flat_map(|bound| &bound.bindings)
                    .any(|(_, item)| self.holds(item, &self.guard_holders.types)) =>
            {
                true
            }
            Ty::Dyn(bounds) => bounds.iter().all(|bound| {
                bound
                    .of_trait
                    .is_none_or(|id| self.may_be_implemented_by_guard(id))
            }),
            Ty::Outside(_, args) => args.iter().any(|arg| self.may_hold_guard(arg)),
            Ty::Unknown(_) | Ty::Param(..) | Ty::Future(_) | Ty::Callable(_) => true,
        }
    }
}
