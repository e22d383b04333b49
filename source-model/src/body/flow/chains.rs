//! Iterator chains. Adapters store their closures, and the closures run where the iterator is
//! consumed ("driven").

use crate::base::locks::BodyId;
use crate::base::span::{Span, TextRange};
use crate::body::facts::BodyKind;
use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::closures::{call_of, run_of, run_through};
use crate::body::flow::graph::{Op, RawCall, Runnable};
use crate::body::places::element_of;
use crate::syntax::ir::Name;
use crate::types::index::{FnData, Index, Owner};
use crate::types::{Bound, Ty};

impl Builder<'_> {
    /// Handles the closures and iterators passed to a library function. Emits the calls that the
    /// function makes immediately. Returns the calls that only run when its result is consumed or
    /// polled.
    pub(super) fn run_closure_args(
        &mut self,
        data: &FnData,
        values: &[Value],
        span: Span,
    ) -> Vec<RawCall> {
        let (mut kept, mut keeps) = (Vec::new(), None);
        let parallel = values
            .first()
            .and_then(|value| value.chain.first())
            .and_then(|call| call.branch);
        let branches = self.branches_of(&data.name, values.len());

        for (at, value) in values.iter().enumerate() {
            let mut chain = self.chain_of(value);
            if value
                .ty
                .peeled()
                .head()
                .is_some_and(|id| !self.index.is_model_type(id))
                && let Some(next) = self.own_next(value)
                && self.drives_argument(data, value, at)
                && data.name != "size_hint"
            {
                chain.push(next);
            }
            let runnable = self.runnable(value);
            if chain.is_empty() && runnable.is_none() {
                continue;
            }

            let keeps = *keeps.get_or_insert_with(|| self.keeps_closures(data));
            // An `async fn` consumes the iterator only when its future is polled.
            if !keeps && !data.is_async && self.drives_argument(data, value, at) {
                self.drive(chain, span);
            } else if keeps || data.model.same {
                kept.extend(chain);
            }
            if let Some(runnable) = runnable
                && self.calls_argument(data, at)
            {
                if keeps {
                    kept.extend(call_of(&runnable, span).map(|call| RawCall {
                        branch: parallel,
                        ..call
                    }));
                } else {
                    self.consume_if_once(value);
                    let branch = branches.get(at).copied().or(parallel);
                    self.run_conditionally(data, &values[0], (&runnable, branch), span);
                }
            }
        }

        kept
    }

    /// Returns a parallel iterator over `collection`, whose closures run on several threads at
    /// once.
    pub(super) fn in_parallel(&mut self, collection: &Value) -> Value {
        let ty = self.index.iterator_of(self.index.iterated(&collection.ty));
        let branch = self.many();
        let start = RawCall {
            targets: Vec::new(),
            branch,
            ..run_of(self.state().id, self.state().span, Vec::new())
        };
        let place = element_of(&collection.place);
        Value {
            chain: vec![start],
            ..Value::of(ty).at(place)
        }
    }

    /// Returns the calls that run when the iterator `value` is consumed. Usually these are the
    /// closures of its adapters. If the iterator is a parameter, the result is one call that the
    /// caller resolves.
    pub(super) fn chain_of(&self, value: &Value) -> Vec<RawCall> {
        if !value.chain.is_empty() || !self.is_iterator(&value.ty) {
            return value.chain.clone();
        }
        let through = self.through(value, true);
        through
            .map(|through| run_through(through, self.state().span, Vec::new()))
            .into_iter()
            .collect()
    }

    /// Emits the calls of an iterator chain at the current point.
    pub(super) fn drive(&mut self, chain: Vec<RawCall>, span: Span) {
        for call in chain {
            self.op(Op::Call {
                call: Box::new(RawCall { span, ..call }),
                result: None,
            });
        }
    }

    /// Returns the code that runs if a callee consumes the iterator argument `value`.
    pub(super) fn driven(&self, value: &Value) -> Vec<Runnable> {
        let runnable = |call: RawCall| match call.through {
            Some(through) => Runnable::Param(through.param),
            None => Runnable::Future(Box::new(call)),
        };
        self.chain_of(value).into_iter().map(runnable).collect()
    }

    /// Returns the calls that run when the result of `call` is consumed, if a workspace function
    /// returns it as an iterator or closure.
    pub(super) fn returned_chain(&self, call: &RawCall, ty: &Ty) -> Vec<RawCall> {
        if call.targets.is_empty() || !(self.is_iterator(ty) || self.callable(ty).is_some()) {
            return Vec::new();
        }
        let targets = call
            .targets
            .iter()
            .map(|target| BodyId::returned_by(target.function))
            .collect();
        vec![RawCall {
            targets,
            passed: Vec::new(),
            ..call.clone()
        }]
    }

    /// Returns the call that polling performs, if `ty` is a future that was built from the first
    /// closure in `chain`.
    pub(super) fn polled_chain(&self, chain: &[RawCall], ty: &Ty) -> Option<Box<Pending>> {
        let call = chain.first().filter(|_| self.index.is_future(ty))?;
        Some(Box::new(Pending::Call(call.clone())))
    }

    /// Returns a closure that runs all calls in `chain`, creating a synthetic one if needed. Used
    /// for an iterator that a function returns.
    pub(super) fn body_of_chain(&mut self, chain: Vec<RawCall>, span: Span) -> Option<BodyId> {
        match chain.as_slice() {
            [] => None,
            [only] if only.through.is_none() && only.targets.len() == 1 && only.args.is_empty() => {
                Some(only.targets[0])
            }
            _ => {
                let id = self.enter(BodyKind::Closure, span);
                chain.into_iter().for_each(|call| {
                    self.op(Op::Call {
                        call: Box::new(call),
                        result: None,
                    })
                });
                self.leave();
                Some(id)
            }
        }
    }

    /// Handles an unresolved method call on an iterator. If the name is that of a consuming
    /// `Iterator` method, emits the calls of the adapters' closures. Otherwise returns those calls
    /// for later.
    pub(super) fn drive_if_consuming(
        &mut self,
        receiver: &Value,
        method: &Name,
        range: TextRange,
    ) -> Vec<RawCall> {
        let index = self.index;
        let declared = index.trait_data(index.well_known.iterator).fns.get(method);
        if declared.is_none_or(|function| self.keeps_closures(index.fn_data(*function))) {
            return receiver.chain.clone();
        }
        self.drive(receiver.chain.clone(), self.span(range));
        Vec::new()
    }

    /// Returns `true` if a library function stores its closures instead of running them. That is
    /// assumed if it is declared `#[lazy]` or returns an iterator.
    fn keeps_closures(&self, data: &FnData) -> bool {
        let returned = || {
            self.index
                .lower(&data.def.ret, &self.index.fn_scope(data, None))
        };
        data.model.lazy || self.is_iterator(&returned())
    }

    /// Returns `true` if a library function consumes argument `at` as an iterator. The argument
    /// must be the receiver of an iterator method, or its parameter must have an iterator bound.
    fn drives_argument(&self, data: &FnData, value: &Value, at: usize) -> bool {
        let Some(at) = at.checked_sub(usize::from(data.def.self_param.is_some())) else {
            return match data.owner {
                Owner::Trait(of_trait) => of_trait == self.index.well_known.iterator,
                _ => self.is_iterator(&value.ty),
            };
        };
        let param = data.def.params.get(at);
        param.is_some_and(|param| {
            self.is_iterator(
                &self
                    .index
                    .lower(&param.ty, &self.index.fn_scope(data, None)),
            )
        })
    }

    /// Returns `true` if a library call stores the items of an iterator, and these own nothing. A
    /// concurrent map's guard then ends with the iterator, as in `keys.extend(map.iter().map(..))`.
    pub(super) fn drains_into(&self, data: &FnData, values: &[Value]) -> bool {
        let [_, items] = values else { return false };
        data.model.put
            && self.is_iterator(&items.ty)
            && self.drives_argument(data, items, 1)
            && !self.owns(&self.index.iterated(&items.ty))
    }

    pub(super) fn is_iterator(&self, ty: &Ty) -> bool {
        self.index.is_iterator(ty)
    }
}

impl Index {
    pub(super) fn iterator_of(&self, item: Ty) -> Ty {
        let of_trait = self.well_known.iterator;
        let bound = Bound {
            of_trait: Some(of_trait),
            path: self.trait_data(of_trait).path,
            args: Vec::new(),
            bindings: vec![(self.well_known.names.item, item)],
            call: None,
        };
        Ty::Dyn([bound].into())
    }

    /// Returns `true` if the type's bounds or impls show that it is an iterator.
    pub(crate) fn is_iterator(&self, ty: &Ty) -> bool {
        let known = &self.well_known;
        let iterates = |bound: &Bound| {
            [Some(known.iterator), Some(known.into_iterator)].contains(&bound.of_trait)
        };
        self.derefs(ty).any(|at| match at {
            Ty::Dyn(bounds) | Ty::Param(_, bounds) => bounds.iter().any(iterates),
            Ty::Adt(id, _) => self
                .impls_of_type(id)
                .any(|data| data.of_trait == Some(known.iterator)),
            _ => false,
        })
    }
}
