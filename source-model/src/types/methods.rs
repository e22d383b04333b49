//! Method lookup: autoderef, inherent and trait methods, impl selection, and the possible targets
//! of a trait call.

use std::iter::once;

use crate::base::ids::{FnId, TraitId, TypeId};
use crate::syntax::ir::Name;
use crate::types::index::{ImplData, Index, Owner};
use crate::types::infer::{TypeScope, bound_args};
use crate::types::{Bound, Ty};

/// The result of looking up a method on a receiver.
#[derive(Clone, Debug)]
pub(crate) struct MethodMatch {
    pub(crate) function: FnId,
    /// The receiver type that the method is declared for, after autoderef.
    pub(crate) self_ty: Ty,
    /// The number of dereferences from the written receiver to `self_ty`, not counting plain
    /// references.
    pub(crate) n_derefs: usize,
    /// The trait, if the method is reached through a bound or trait object. Its implementations
    /// then determine which code runs.
    pub(crate) through_trait: Option<TraitId>,
}

impl Index {
    /// Finds a method by autoderef, trying inherent methods before trait methods at each step.
    /// Blanket impls are tried last, because not every inherent method is known.
    pub(crate) fn method(&self, receiver: &Ty, name: &Name) -> Option<MethodMatch> {
        self.method_where(receiver, name, |_| true)
    }

    /// Finds a method for a call with `n_args` arguments. A call without arguments never matches a
    /// method that has parameters, whatever traits the receiver implements.
    pub(crate) fn method_taking(
        &self,
        receiver: &Ty,
        name: &Name,
        n_args: usize,
    ) -> Option<MethodMatch> {
        self.method_where(receiver, name, |function| {
            let def = &self.fn_data(function).def;
            def.self_param.is_some() && (n_args > 0 || def.params.is_empty())
        })
    }

    /// Returns the trait impl that contains `function`.
    pub(crate) fn trait_impl_of(&self, function: FnId) -> Option<&ImplData> {
        let Owner::Impl(id) = self.fn_data(function).owner else {
            return None;
        };
        Some(&self.impls[id as usize]).filter(|data| data.def.of_trait.is_some())
    }

    /// Finds the first method, in autoderef order, that satisfies `fits`.
    pub(crate) fn method_where(
        &self,
        receiver: &Ty,
        name: &Name,
        fits: impl Fn(FnId) -> bool,
    ) -> Option<MethodMatch> {
        let found = self.method_by(receiver, |ty| {
            self.method_of(ty, name, &fits)
                .filter(|found| fits(found.0))
        });
        let blanket = |ty: &Ty| {
            self.method_of_blanket(ty, name)
                .filter(|function| fits(*function))
        };
        found.or_else(|| self.method_by(receiver, |ty| Some((blanket(ty)?, None))))
    }

    fn method_by(
        &self,
        receiver: &Ty,
        find: impl Fn(&Ty) -> Option<(FnId, Option<TraitId>)>,
    ) -> Option<MethodMatch> {
        let mut n_derefs = 0;
        self.derefs(receiver).find_map(|at| {
            if let Some((function, through_trait)) = find(&at) {
                return Some(MethodMatch {
                    function,
                    self_ty: at,
                    n_derefs,
                    through_trait,
                });
            }
            n_derefs += usize::from(!matches!(at, Ty::Ref(_)));
            None
        })
    }

    fn method_of(
        &self,
        ty: &Ty,
        name: &Name,
        is_wanted: &dyn Fn(FnId) -> bool,
    ) -> Option<(FnId, Option<TraitId>)> {
        match ty {
            Ty::Adt(id, _) => self
                .method_of_type(*id, ty, name, is_wanted)
                .map(|function| (function, None)),
            Ty::Slice(_) => self
                .method_of_type(self.well_known.slice, ty, name, is_wanted)
                .map(|function| (function, None)),
            Ty::Scalar => self
                .method_of_type(self.well_known.scalar, ty, name, is_wanted)
                .map(|function| (function, None)),
            Ty::Str => self
                .method_of_type(self.well_known.str, ty, name, is_wanted)
                .map(|function| (function, None)),
            Ty::Param(_, bounds) | Ty::Dyn(bounds) => bounds.iter().find_map(|bound| {
                let of_trait = bound.of_trait?;
                self.method_of_trait(of_trait, name)
                    .map(|(function, of_trait)| (function, Some(of_trait)))
            }),
            _ => None,
        }
    }

    fn method_of_type(
        &self,
        id: TypeId,
        ty: &Ty,
        name: &Name,
        is_wanted: &dyn Fn(FnId) -> bool,
    ) -> Option<FnId> {
        let fits = |data: &&ImplData| self.impl_fits(data, ty);
        let inherent = self
            .impls_of_type(id)
            .filter(|data| data.def.of_trait.is_none())
            .filter(fits);
        let of_traits = self
            .impls_of_type(id)
            .filter(|data| data.def.of_trait.is_some())
            .filter(fits);

        inherent
            .chain(of_traits)
            .filter_map(|data| data.fns.get(name).copied())
            .find(|function| is_wanted(*function))
            .or_else(|| {
                self.impls_of_type(id)
                    .filter(fits)
                    .filter_map(|data| data.of_trait)
                    .find_map(|of_trait| self.method_of_trait(of_trait, name).map(|found| found.0))
            })
    }

    /// Returns `true` if the impl applies to `ty`: the type arguments of its header match those of
    /// `ty`.
    pub(crate) fn impl_fits(&self, data: &ImplData, ty: &Ty) -> bool {
        data.header
            .args()
            .iter()
            .zip(ty.args())
            .all(|(written, actual)| self.fits(written, actual.peeled(), 0))
    }

    fn fits(&self, written: &Ty, actual: &Ty, depth: u32) -> bool {
        if depth > 4 {
            return true;
        }

        match (written.peeled(), actual) {
            (Ty::Unknown(_), _) | (_, Ty::Unknown(_) | Ty::Param(..)) => true,
            (Ty::Param(_, bounds), _) => bounds.iter().all(|bound| self.satisfies(actual, bound)),
            (Ty::Adt(written, args), Ty::Adt(actual, others)) => {
                written == actual
                    && args
                        .iter()
                        .zip(others.iter())
                        .all(|(a, b)| self.fits(a, b.peeled(), depth + 1))
            }
            (Ty::Outside(written, _), Ty::Outside(actual, _)) => written == actual,
            (Ty::Dyn(wanted), Ty::Dyn(own)) => {
                let mut wanted = wanted.iter().filter(|bound| !self.is_marker(bound));
                wanted.all(|bound| {
                    own.iter()
                        .any(|known| self.is_same_bound(bound, known, depth + 1))
                })
            }
            // `impl X for Arc<dyn Y>` does not apply to `Arc<Z>`.
            (written, actual) => std::mem::discriminant(written) == std::mem::discriminant(actual),
        }
    }

    /// Returns `true` if two bounds name the same trait and their known type arguments match.
    fn is_same_bound(&self, written: &Bound, actual: &Bound, depth: u32) -> bool {
        let is_same_trait = match (written.of_trait, actual.of_trait) {
            (Some(written), Some(actual)) => written == actual,
            (None, None) => written.path.rsplit("::").next() == actual.path.rsplit("::").next(),
            _ => false,
        };
        is_same_trait && self.all_fit(&written.args, &actual.args, depth)
    }

    fn all_fit(&self, written: &[Ty], actual: &[Ty], depth: u32) -> bool {
        written
            .iter()
            .zip(actual)
            .all(|(written, actual)| self.fits(written, actual.peeled(), depth))
    }

    /// Returns `true` if `actual` may implement `bound`. Traits of external crates are assumed to
    /// be implemented.
    fn satisfies(&self, actual: &Ty, bound: &Bound) -> bool {
        let Some(wanted) = bound.of_trait else {
            return true;
        };
        if self.crate_of(self.trait_data(wanted).module).is_model {
            return true;
        }

        let implemented = |self_type: Option<TypeId>| {
            let is_open =
                |header: &Ty| matches!(header, Ty::Param(..) | Ty::Future(_) | Ty::Callable(_));
            self.impls_of_trait(wanted)
                .any(|data| data.self_type == self_type || is_open(&data.header))
        };
        match actual {
            Ty::Adt(id, _) => implemented(Some(*id)),
            Ty::Scalar | Ty::Str | Ty::Tuple(_) | Ty::Outside(..) => implemented(None),
            Ty::Dyn(own) => {
                let asks = |known: &Bound| {
                    known
                        .of_trait
                        .is_none_or(|of_trait| self.is_subtrait_of(of_trait, wanted))
                };
                own.iter().any(asks)
                    || self
                        .impls_of_trait(wanted)
                        .any(|data| self.is_header_of(&data.header, actual))
            }
            _ => true,
        }
    }

    /// Returns `true` if an impl header covers the trait object `actual`: the header is a type
    /// parameter or a matching trait object.
    fn is_header_of(&self, header: &Ty, actual: &Ty) -> bool {
        matches!(header, Ty::Param(..))
            || matches!(header, Ty::Dyn(_)) && self.fits(header, actual, 0)
    }

    /// Returns `true` if `of_trait` is `wanted` or has it as a supertrait.
    pub(crate) fn is_subtrait_of(&self, of_trait: TraitId, wanted: TraitId) -> bool {
        of_trait == wanted || self.trait_data(of_trait).supers.contains(&wanted)
    }

    /// Finds a method in a trait or its supertraits.
    fn method_of_trait(&self, of_trait: TraitId, name: &Name) -> Option<(FnId, TraitId)> {
        self.with_supers(of_trait)
            .find_map(|at| Some((*self.trait_data(at).fns.get(name)?, at)))
    }

    /// Iterates over a trait and then its supertraits.
    pub(crate) fn with_supers(&self, of_trait: TraitId) -> impl Iterator<Item = TraitId> {
        once(of_trait).chain(self.trait_data(of_trait).supers.iter().copied())
    }

    /// Finds a method in a blanket impl (`impl<T: Bound> Trait for T`). The trait must declare the
    /// method. The bounds must definitely hold, because an external type may have an unknown method
    /// of the same name.
    fn method_of_blanket(&self, ty: &Ty, name: &Name) -> Option<FnId> {
        if ty.is_unknown() || matches!(ty, Ty::Ref(_)) {
            return None;
        }

        let holds = |data: &ImplData| match &data.header {
            Ty::Param(_, bounds) => {
                let mut known = bounds
                    .iter()
                    .filter(|bound| !self.is_marker(bound))
                    .peekable();
                let is_bounded = known.peek().is_some();
                (is_bounded || self.is_of_workspace(ty))
                    && known.all(|bound| self.surely_satisfies(ty, bound))
            }
            // An `impl<T: Future>` or similar has a future, a callable or a trait object as its
            // self type, so `ty` must be of the same kind.
            other => std::mem::discriminant(other) == std::mem::discriminant(ty),
        };

        let found = self.blanket_impls().filter_map(|data| {
            let of_trait = data
                .of_trait
                .and_then(|of_trait| self.trait_data(of_trait).fns.get(name));
            let function = data.fns.get(name).or(of_trait)?;
            holds(data).then_some(*function)
        });
        // If several extension traits have a method of this name, prefer the workspace's trait to
        // one from a built-in library model.
        found.min_by_key(|function| {
            let data = self.fn_data(*function);
            data.is_model && !self.is_of_user_model(data)
        })
    }

    fn is_of_workspace(&self, ty: &Ty) -> bool {
        matches!(ty, Ty::Adt(id, _) if !self.is_model_type(*id))
    }

    /// Returns `true` for bounds such as `Send` and `Sized`, which say nothing about a type's
    /// methods.
    pub(crate) fn is_marker(&self, bound: &Bound) -> bool {
        matches!(
            bound.path.rsplit("::").next(),
            Some("Send" | "Sync" | "Sized" | "Unpin" | "Copy" | "Clone" | "Debug")
        )
    }

    /// Returns `true` if the index shows that `actual` implements `bound`.
    fn surely_satisfies(&self, actual: &Ty, bound: &Bound) -> bool {
        match (actual, bound.of_trait) {
            (Ty::Param(_, own) | Ty::Dyn(own), _) => own
                .iter()
                .any(|known| known.of_trait == bound.of_trait && known.path == bound.path),
            (_, None) => false,
            (Ty::Adt(id, _), Some(wanted)) => self
                .impls_of_trait(wanted)
                .any(|data| data.self_type == Some(*id)),
            _ => false,
        }
    }

    /// Returns the functions that a call of a trait method may run: the workspace's
    /// implementations, and the default body.
    ///
    /// `receiver` is the receiver's type, as far as it is known, and narrows the result.
    /// `impl Handler<X> for T` does not match `Handler<Y>`, and a supertrait's method only runs for
    /// types that also implement the subtrait.
    pub(crate) fn implementations(
        &self,
        of_trait: TraitId,
        function: FnId,
        receiver: Option<&Ty>,
    ) -> Vec<FnId> {
        let name = &self.fn_data(function).name;
        let args = receiver
            .and_then(|ty| bound_args(ty, of_trait))
            .unwrap_or_default();
        let bounds = self.bounds_to_meet(of_trait, receiver);

        let mut found: Vec<FnId> = Vec::new();
        let mut default_used = self.impls_of_trait(of_trait).next().is_none();
        let fits = |data: &&ImplData| {
            self.implements_with(data, args)
                && bounds
                    .iter()
                    .all(|bound| self.satisfies(&data.header, bound))
        };

        for data in self.impls_of_trait(of_trait).filter(fits) {
            match data.fns.get(name) {
                Some(own) => found.push(*own),
                None => default_used = true,
            }
        }

        if default_used && self.fn_data(function).def.body.is_some() {
            found.push(function);
        }
        found
    }

    /// Returns the trait bounds of `receiver`, other than `of_trait`, for which the index has at
    /// least one impl. Impls generated by a derive are not in the index.
    fn bounds_to_meet<'t>(&self, of_trait: TraitId, receiver: Option<&'t Ty>) -> Vec<&'t Bound> {
        let Some(Ty::Param(_, bounds) | Ty::Dyn(bounds)) = receiver else {
            return Vec::new();
        };
        let is_known = |of_trait: TraitId| self.impls_of_trait(of_trait).next().is_some();
        bounds
            .iter()
            .filter(|bound| {
                bound
                    .of_trait
                    .is_some_and(|id| id != of_trait && is_known(id))
            })
            .collect()
    }

    /// Returns `true` if the impl implements its trait with the type arguments `args`.
    fn implements_with(&self, data: &ImplData, args: &[Ty]) -> bool {
        let written = data
            .def
            .of_trait
            .as_ref()
            .and_then(|path| path.segments.last());
        let Some(written) = written.filter(|last| !last.args.is_empty() && !args.is_empty()) else {
            return true;
        };
        let mut scope = TypeScope::of_module(data.module);
        self.declare_params(&data.def.generics, &mut scope);
        scope.self_ty = Some(data.header.clone());
        let written: Vec<Ty> = written
            .args
            .iter()
            .map(|arg| self.lower(arg, &scope))
            .collect();
        self.all_fit(&written, args, 0)
    }

    /// Returns the versions of the method `function` that accept the argument types `given`. This
    /// chooses between impls such as `impl Handler<X> for T` and `impl Handler<Y> for T`. The
    /// result is empty if there is only one impl.
    pub(crate) fn by_arguments(&self, function: FnId, self_ty: &Ty, given: &[Ty]) -> Vec<FnId> {
        let chosen = self.fn_data(function);
        let Owner::Impl(id) = chosen.owner else {
            return Vec::new();
        };
        let (own, ty) = (&self.impls[id as usize], self_ty.peeled());
        let is_generic = own
            .def
            .of_trait
            .iter()
            .flat_map(|path| &path.segments)
            .any(|one| !one.args.is_empty());
        let (Some(of_trait), Some(head), true) = (own.of_trait, own.self_type, is_generic) else {
            return Vec::new();
        };

        let others = self
            .impls_of_type(head)
            .filter(|data| data.of_trait == Some(of_trait) && self.impl_fits(data, ty));
        let found: Vec<FnId> = others
            .filter_map(|data| data.fns.get(&chosen.name).copied())
            .collect();
        let takes = |function: &FnId| {
            let data = self.fn_data(*function);
            let scope = self.fn_scope(data, Some(ty));
            let written: Vec<Ty> = data
                .def
                .params
                .iter()
                .map(|param| self.lower(&param.ty, &scope))
                .collect();
            self.all_fit(&written, given, 0)
        };

        if found.len() > 1 {
            found.into_iter().filter(takes).collect()
        } else {
            Vec::new()
        }
    }
}
