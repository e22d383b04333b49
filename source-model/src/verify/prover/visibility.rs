//! Rules out guesses that the compiler would reject: code can call only what its crate can see.

use rustc_hash::FxHashSet as HashSet;

use crate::base::ids::FnId;
use crate::syntax::ir::Name;
use crate::types::index::{CrateData, Index, ModuleId, Owner};
use crate::verify::prover::Prover;
use crate::verify::prover::lowered::Cursor;
use crate::verify::prover::values::is_opaque;

/// The names of each crate's direct and indirect dependencies.
pub(super) struct Dependencies(Vec<HashSet<Name>>);

impl Dependencies {
    pub(super) fn of(index: &Index) -> Dependencies {
        let below = |krate: &CrateData| {
            let (mut found, mut open) = (HashSet::default(), vec![krate]);
            while let Some(krate) = open.pop() {
                let new = krate.externs.values().filter(|name| found.insert(**name));
                open.extend(new.flat_map(|name| index.crates_named(name)));
            }
            found
        };
        Dependencies(index.crates.iter().map(below).collect())
    }
}

impl Prover<'_> {
    /// Returns `true` if `module` belongs to the crate `krate` or to one of its dependencies.
    pub(super) fn sees(&self, krate: u32, module: ModuleId) -> bool {
        let other = self.index.crate_of(module);
        self.index.module(module).krate == krate
            || other.is_model
            || (other.is_library && self.dependencies.0[krate as usize].contains(&other.name))
    }
}

impl Cursor<'_> {
    /// Returns the crate of this expression, or `None` in a static's initialiser.
    fn krate(self) -> Option<u32> {
        let data = self.index().fn_data(self.lowered.function);
        (self.lowered.item == data.path).then(|| self.index().module(data.module).krate)
    }

    /// Returns the crate among whose visible impls this expression selects, or `None` if a caller
    /// in any crate may choose the types.
    pub(super) fn selecting_crate(self) -> Option<u32> {
        let (index, data) = (self.index(), self.index().fn_data(self.lowered.function));
        let (scope, mut params) = (index.fn_scope(data, None), data.def.params.iter());
        let is_generic = matches!(data.owner, Owner::Trait(_))
            || !index.all_generics(data).params.is_empty()
            || params.any(|param| is_opaque(&index.lower(&param.ty, &scope)));
        self.krate().filter(|_| !is_generic)
    }

    /// Returns `false` if no call in this expression's crate can name `function` or its trait.
    pub(super) fn can_name(self, function: FnId) -> bool {
        let (index, data) = (self.index(), self.index().fn_data(function));
        let Some(krate) = self.krate().filter(|_| !data.is_model) else {
            return true;
        };
        let sees = |module| self.prover.sees(krate, module);
        match (index.trait_impl_of(function), data.owner) {
            (Some(own), _) => own
                .of_trait
                .is_none_or(|id| sees(index.trait_data(id).module)),
            (None, Owner::Trait(_)) => sees(data.module),
            (None, _) => {
                index.module(data.module).krate == krate || (data.is_public && sees(data.module))
            }
        }
    }
}
