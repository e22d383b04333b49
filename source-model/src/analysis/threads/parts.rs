//! Computes which types own values of which other types, without a shared pointer in between.

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::base::ids::{TypeId, position};
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::types::index::Index;
use crate::types::infer::TypeScope;

/// The maximum depth to which fields of fields are followed.
const MAX_DEPTH: usize = 4;

/// Maps each type to the types and traits in its fields, and each trait to its implementing types,
/// all by path.
#[derive(Debug, Default)]
pub(super) struct Parts {
    parts: HashMap<Name, Vec<Name>>,
}

impl Parts {
    pub(super) fn of(index: &Index) -> Parts {
        let mut parts: HashMap<Name, Vec<Name>> = HashMap::default();
        for (at, data) in index.types.iter().enumerate() {
            if index.is_model_type(TypeId(position(at))) {
                continue;
            }
            let mut scope = TypeScope::of_module(data.module);
            index.declare_params(data.generics(), &mut scope);
            let mut own = Vec::new();
            data.fields()
                .for_each(|field| collect(index, &index.lower(&field.ty, &scope), &mut own));
            if !own.is_empty() {
                parts.entry(data.path).or_default().extend(own);
            }
        }

        for data in &index.impls {
            if let (Some(of), Some(ty)) = (data.of_trait, data.self_type)
                && !index.is_model_type(ty)
            {
                parts
                    .entry(index.trait_data(of).path)
                    .or_default()
                    .push(index.type_data(ty).path);
            }
        }

        Parts { parts }
    }

    /// Returns `true` if a value of type `outer` can contain a value of type `inner`.
    pub(super) fn can_own(&self, outer: Name, inner: Name) -> bool {
        let mut seen = HashSet::from_iter([outer]);
        let mut level = vec![outer];
        for _ in 0..MAX_DEPTH {
            let parts = level
                .iter()
                .filter_map(|name| self.parts.get(name))
                .flatten();
            level = parts.filter(|part| seen.insert(**part)).copied().collect();
            if level.contains(&inner) {
                return true;
            }
        }
        false
    }
}

fn collect(index: &Index, ty: &Ty, into: &mut Vec<Name>) {
    match ty {
        Ty::Tuple(parts) => parts.iter().for_each(|part| collect(index, part, into)),
        Ty::Slice(item) => collect(index, item, into),
        Ty::Adt(id, _) if index.well_known.shares(*id) || index.well_known.lends(*id) => {}
        Ty::Adt(id, args) if index.is_model_type(*id) => {
            args.iter().for_each(|arg| collect(index, arg, into))
        }
        Ty::Adt(id, _) => into.push(index.type_data(*id).path),
        Ty::Dyn(bounds) | Ty::Param(_, bounds) => {
            let traits = bounds
                .iter()
                .filter_map(|bound| bound.of_trait)
                .map(|of| index.trait_data(of));
            into.extend(
                traits
                    .filter(|of| !index.crate_of(of.module).is_model)
                    .map(|of| of.path),
            );
        }
        _ => {}
    }
}
