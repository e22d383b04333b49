//! Infers the element type of a collection that `collect` builds. Also finds the closures whose
//! returned guards end up in a library function's result.

use crate::base::locks::BodyId;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::exprs::merged;
use crate::body::flow::graph::RawCall;
use crate::types::Ty;
use crate::types::index::FnData;

/// Returns `true` if the call is `Iterator::collect`.
pub(super) fn is_collect(data: &FnData) -> bool {
    data.is_model && data.name == "collect"
}

impl Builder<'_> {
    /// Returns the type of a `collect` call: the type in its turbofish or its `let`, with each `_`
    /// filled in from the iterator's item.
    pub(super) fn collected_type(&self, site: &CallSite<'_>, iterator: &Value, ty: Ty) -> Ty {
        let ty = match &self.declared_result {
            Some((range, declared)) if *range == site.range && site.turbofish.is_empty() => {
                declared.clone()
            }
            _ => ty,
        };
        self.filled(ty, self.index.iterated(&iterator.ty))
    }

    fn filled(&self, collection: Ty, item: Ty) -> Ty {
        let Ty::Adt(id, args) = &collection else {
            return collection;
        };
        if args.is_empty() || item.is_unknown() || !self.index.is_model_type(*id) {
            return collection;
        }

        let path = self.index.type_data(*id).path;
        let inferred = match &item {
            _ if self.is_optional(&collection) || self.is_result(&collection) => {
                vec![self.filled(args[0].clone(), item.arg(0)), item.arg(1)]
            }
            Ty::Tuple(pair) if path.ends_with("Map") => pair.to_vec(),
            _ if path.ends_with("Map") || self.is_box(&collection) => return collection,
            _ if self.index.derefs(&collection).count() > 1 && !path.ends_with("Vec") => {
                return collection;
            }
            _ => vec![item],
        };
        let inferred = Ty::Adt(*id, inferred.into());
        merged(collection, inferred)
    }

    /// Returns the closures whose returned guards end up in a library function's result. Examples
    /// are the closure of `Option::map`, and the adapter closures before a `collect`.
    pub(super) fn guard_yielding_closures(
        &self,
        data: &FnData,
        values: &[Value],
        result: &Ty,
    ) -> Vec<BodyId> {
        if !data.is_model || !self.carries_guard(result) {
            return Vec::new();
        }
        match values {
            [iterator, ..] if !iterator.chain.is_empty() && !self.is_iterator(result) => {
                let bodies = |call: &RawCall| call.targets.clone();
                iterator.chain.iter().flat_map(bodies).collect()
            }
            [.., last] if data.model.yields || self.calls_argument(data, values.len() - 1) => {
                let closure = self.callable(&last.ty);
                let yields = closure.filter(|closure| self.carries_guard(&closure.ret));
                yields
                    .and_then(|closure| closure.body)
                    .into_iter()
                    .collect()
            }
            _ => Vec::new(),
        }
    }
}
