//! Tables of the trait impls that a call may select without naming them.

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::base::ids::{FnId, TypeId};
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::types::index::Index;
use crate::types::infer::TypeScope;
use crate::verify::prover::Prover;

/// The trait impls of a workspace, by trait and by operand.
#[derive(Default)]
pub(super) struct Impls {
    /// The methods of all impls, by the trait's name as written.
    by_trait: HashMap<Name, Vec<Method>>,
    /// The workspace's impls for library types, such as `impl Mul<Weight> for u32`, by the types
    /// that their methods take.
    by_operand: HashMap<TypeId, Vec<usize>>,
    /// The types that impls declare as their `Err` or `Error`.
    pub(super) errors: HashSet<TypeId>,
}

/// A method of a trait impl.
pub(super) struct Method {
    pub(super) function: FnId,
    pub(super) self_ty: Ty,
    /// The type of the first parameter other than `self`.
    pub(super) operand: Option<Ty>,
}

impl Impls {
    pub(super) fn of(index: &Index) -> Impls {
        let mut impls = Impls::default();
        for (idx, data) in index.impls.iter().enumerate() {
            let Some(name) = data.trait_name() else {
                continue;
            };
            let errors = ["Err", "Error"]
                .map(|name| data.assoc.get(&Name::new(name)))
                .into_iter()
                .flatten();
            impls.errors.extend(
                errors.filter_map(|ty| index.lower(ty, &TypeScope::of_module(data.module)).head()),
            );

            let is_for_library = !index.crate_of(data.module).is_model
                && data.self_type.is_none_or(|ty| index.is_model_type(ty));
            let mut functions = Vec::from_iter(data.fns.values().copied());
            functions.sort_unstable();

            for function in functions {
                let declared = index.fn_data(function);
                let (scope, params) = (index.fn_scope(declared, None), &declared.def.params);
                let operands = params.iter().map(|param| index.lower(&param.ty, &scope));
                let operands: Vec<Ty> = operands.collect();
                let taken = operands.iter().filter_map(|ty| ty.peeled().head());
                for ty in taken.filter(|_| is_for_library) {
                    impls.by_operand.entry(ty).or_default().push(idx);
                }
                impls.by_trait.entry(name).or_default().push(Method {
                    function,
                    self_ty: data.header.clone(),
                    operand: operands.into_iter().next(),
                });
            }
        }
        impls.by_operand.values_mut().for_each(Vec::dedup);
        impls
    }

    /// Returns the indices of the impls for library types whose methods take `ty`.
    pub(super) fn taking(&self, ty: TypeId) -> &[usize] {
        self.by_operand.get(&ty).map_or(&[], Vec::as_slice)
    }
}

impl Prover<'_> {
    /// Returns the methods of the impls of `traits`. With `krate`, only the impls that it sees count.
    pub(super) fn methods_of(
        &self,
        traits: &[&str],
        krate: Option<u32>,
    ) -> impl Iterator<Item = &Method> {
        let names = traits.iter().filter_map(|name| Name::find(name));
        let methods = names
            .filter_map(|name| self.impls().by_trait.get(&name))
            .flatten();
        methods.filter(move |method| {
            krate.is_none_or(|krate| self.sees(krate, self.index.fn_data(method.function).module))
        })
    }
}
