//! Lowers calls of functions with a known declaration, in the workspace or in a library. Covers the
//! arguments, the closures that run, and the guards, futures and handles returned.

use crate::base::ids::FnId;
use crate::base::locks::BodyId;
use crate::base::names::Name;
use crate::base::span::Span;
use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::collecting::is_collect;
use crate::body::flow::combinators::{bounded, may_run};
use crate::body::flow::graph::{Op, Place, RawCall, Resource, SlotId};
use crate::body::places::{element_of, guarded, static_named, unguarded};
use crate::body::typed::Called;
use crate::types::Ty;
use crate::types::index::FnData;
use crate::types::infer::TypeScope;
use crate::types::type_args::TypeArgs;

/// Methods that store a value in a cell.
const SETTERS: [&str; 5] = ["set", "replace", "insert", "store", "swap"];

impl Builder<'_> {
    /// Lowers a call of a known function.
    pub(super) fn run(&mut self, site: CallSite<'_>) -> Value {
        let index = self.index;
        let data = index.fn_data(site.function);
        let CallSite {
            function,
            through_trait,
            ..
        } = site;
        self.record(|call| {
            call.callee = Some(Called::Function {
                function,
                through_trait,
                self_ty: site.self_ty.clone(),
            })
        });

        let mut scope = index.fn_scope(data, site.self_ty.as_ref());
        let generics = index.all_generics(data);
        for (param, written) in data.def.generics.params.iter().zip(site.turbofish) {
            scope.bind(&param.name, index.lower(written, &self.types));
        }

        let mut values = self.arguments(&site, &mut scope, &generics);
        if data.model.replaces {
            self.replace_arguments(data, &mut values, &mut scope);
        }
        if data.is_model && site.receiver.is_none() {
            self.close_unbound(&mut scope);
        }
        self.fill_self(data, &mut scope);
        if let (true, Some(own), [receiver, ..]) = (data.model.put, &scope.self_ty, &values[..]) {
            self.refine_variable(receiver, own);
        }

        let model = data.model;
        if model.spawn {
            return self.spawn(&site, &values, &scope);
        }

        let callee = BodyId::of(site.function.0);
        let runs = data.def.body.is_some().then_some(callee);
        let mut ty = index.result_type(data, &scope, runs.filter(|_| !data.is_model));
        if let Ty::Unknown(_) = ty
            && let Some(first) = values.first()
            && matches!(site.name.as_str(), "clone" | "cloned" | "copied")
        {
            ty = first.ty.peeled().clone();
        }
        if let (true, [iterator]) = (is_collect(data), values.as_slice()) {
            ty = self.collected_type(&site, iterator, ty);
        }
        if let (Ty::Dyn(bounds), [given]) = (&ty, &values[..])
            && given.may_own()
            && self.carries_guard(&given.ty)
            && bounds.iter().all(|bound| index.is_marker(bound))
        {
            // An `impl Sized` can only hide the guard that was passed in.
            ty = given.ty.clone();
        }
        let place = self.result_place(&site, &scope, &values, &ty);
        let place = self.unshared(&site, &values, place);

        if let Some(acquire) = model.acquire {
            return self.run_acquire(&site, acquire, &values, ty, guarded(place));
        }
        let place = self.construct_by(site.function, &values, &ty, place);
        if model.bounded {
            self.note_timeout(&site);
        }
        self.drop_ignored_future(&site, &values);
        let deferred = values
            .last()
            .filter(|_| model.on_drop)
            .and_then(|last| self.closure_in(last));
        let closures = self.wrapped_closure(&ty, &values);
        self.run_trait_methods(&site, &values, &ty);
        let value = Value {
            closures,
            borrowed: self.viewed_option(model, &values, &ty),
            ..self.run_plain(&site, &scope, values, ty, place)
        };
        self.track_joined_future(&site, &value);
        if !data.is_model || model.drops {
            self.give_up_raw_locks();
        }
        if let (Some(closure), Some(slot)) = (deferred, value.owner) {
            let resource = self.new_resource(Resource::Deferred {
                closure,
                takes_guards: self.once.contains(&closure)
                    || self.moved_params.contains_key(&(closure, 0)),
                made: self.span(site.range),
            });
            self.op(Op::Make { resource, slot });
        }
        if model.ends { self.ends(value) } else { value }
    }

    /// Returns the location that a call's result refers to. For a library function, its declared
    /// attributes decide. For a workspace function, an accessor's body decides, or else the call
    /// itself names the location.
    fn result_place(
        &self,
        site: &CallSite<'_>,
        scope: &TypeScope,
        values: &[Value],
        ty: &Ty,
    ) -> Place {
        let data = self.index.fn_data(site.function);
        let model = data.model;
        let first = values
            .first()
            .map(|value| value.place.clone())
            .unwrap_or_default();

        if let (true, [first, .., callback]) = (model.yields, values) {
            return self.yielded_by(callback, first);
        }
        if model.take {
            // The taken value is no longer reachable through its old location.
            let taken = if model.element {
                element_of(&first)
            } else {
                first
            };
            return Place {
                path: None,
                ..taken
            };
        }
        if model.same && values.is_empty() {
            return static_named(data.path);
        }
        if model.lock_of {
            return unguarded(first);
        }
        if model.same {
            let makes_lock =
                self.leads_to_lock(ty) && !values.iter().any(|value| self.holds_lock(&value.ty));
            return if makes_lock { Place::default() } else { first };
        }
        if model.element {
            return element_of(&first);
        }
        // A copy of a map is another map.
        if model.acquire.is_some() && !self.index.is_lock(ty) {
            return first;
        }

        // A lock returned by value is a new lock. The variable or field that receives it will
        // identify it.
        if data.is_model || matches!(ty, Ty::Scalar | Ty::Str) || self.index.is_lock(ty) {
            return Place::default();
        }
        // A guard refers to the data of its lock, even if another function acquired the lock.
        if self.is_bare_guard(ty) {
            let args: Vec<_> = values
                .iter()
                .map(|value| (value.ty.clone(), value.place.clone()))
                .collect();
            if let Some(lock) =
                crate::body::accessors::acquired(self.index, site.function, &args, 0)
            {
                return guarded(lock);
            }
        }

        let caller = self.index.fn_data(FnId(self.function));
        let chosen = TypeArgs {
            caller,
            scope: Some(scope),
            written: site.turbofish,
        };
        crate::body::accessors::result_place(self.index, site.function, values, &chosen)
    }

    fn run_plain(
        &mut self,
        site: &CallSite<'_>,
        scope: &TypeScope,
        mut values: Vec<Value>,
        ty: Ty,
        place: Place,
    ) -> Value {
        let data = self.index.fn_data(site.function);
        let model = data.model;
        let span = self.span(site.range);
        let mut moved = self.release_borrowed_guards(data, &values);
        let borrowed = self.pass_to_callbacks(data, &mut values);
        let unused = self.take_unused(data, &mut values);
        let kept = match data.is_model {
            true if self.run_in_other_mode(model, &values, span) => Vec::new(),
            true if self.run_alternative(&site.name, &values, span) => Vec::new(),
            true => self.run_closure_args(data, &values, span),
            false => Vec::new(),
        };
        let mut call = self.raw_call(site, scope, &values);
        let is_same = model.same && !model.yields;
        let made = (!is_same || self.yields_untracked(model, &values))
            .then(|| self.result_glue(site, &call, &values, &ty));
        self.note_clone(site, &values);

        if data.is_async {
            return self.run_async(site, call, &mut values, ty, place);
        }

        let (pending, within) = self.deferred_polls(data, &values, &ty);
        self.note_content(data, &values);
        if !model.same || model.yields {
            // The callee becomes responsible for polling or joining a future or handle passed to
            // it.
            values.iter().for_each(|value| self.lend(value));
        }
        let is_lazy = self.index.is_future(&ty)
            || (pending.is_none() && (within.is_empty() || !model.in_place));
        self.note_yielding(data, &values, &ty, &mut call.given);

        let makers = self.unpolled_result(site, &call, &values, &ty);
        let apart = self.split_guard_args(data, &mut values, &ty);
        moved.extend(self.move_guards_into_call(data, &mut values, &ty));

        let stores = call.stores(&self.filled_by(data, &values));
        let owner = self.result_owner(site, values, &ty, span);
        let owner = owner.or_else(|| makers.is_some().then(|| self.new_temporary()));

        self.count(
            call.dispatch,
            call.span,
            "trait method with more implementations than are followed",
        );
        let chain = if data.is_model {
            kept
        } else {
            self.returned_chain(&call, &ty)
        };
        let returned = self
            .returned_future(&call, &ty)
            .or_else(|| self.polled_chain(&chain, &ty));
        // Calling an `async fn` runs nothing yet, even if its trait declares a plain function that
        // returns a future. However, a future that is not awaited here may be polled manually
        // later. It is therefore assumed to run here.
        let is_later = site.awaiting && returned.is_some();
        call.targets
            .retain(|target| !is_later || !self.is_async(*target));
        self.call_with(call, owner, &apart, &moved);
        stores.into_iter().for_each(|store| self.op(store));
        self.consume_all(&borrowed);
        unused.iter().rev().for_each(|arg| self.drop_argument(arg));
        if let (Some(makers), Some(slot)) = (makers, owner) {
            self.track_future(slot, maker_name(data, &makers), span, makers);
        }
        if let (Some(resource), Some(slot)) = (made, owner) {
            self.make_resource(resource, slot);
        }

        let pending = pending.or(returned);
        let value = Value {
            owner,
            chain,
            within,
            ..Value::of(ty).at(place)
        };
        if !is_lazy {
            return self.block_on(data, value, pending);
        }
        if let Some(slot) = owner
            && self.is_bare_guard(&value.ty)
        {
            self.op(Op::Confirm { slot });
        }
        if value.ty == Ty::Never {
            return self.diverge();
        }
        Value { pending, ..value }
    }

    /// Lowers a call of an `async fn`, which consumes its arguments and returns a future.
    fn run_async(
        &mut self,
        site: &CallSite<'_>,
        mut call: RawCall,
        values: &mut [Value],
        ty: Ty,
        place: Place,
    ) -> Value {
        let data = self.index.fn_data(site.function);
        self.tally.n_calls_resolved += 1;
        if site.awaiting {
            call.given.filled = self.filled_by(data, values).into();
        }
        if site.awaiting && !self.is_proving() && values.iter().any(Value::may_own) {
            call.given.guards = self.move_guards_into_call(data, values, &self.index.awaited(&ty));
        }
        if let Some(pending) = self.pending_upgrade(data.model, values, call.span) {
            return Value {
                pending: Some(pending),
                ..Value::of(ty).at(place)
            };
        }
        let within = if data.is_model {
            self.futures_in_result(data, values, &ty)
        } else {
            Vec::new()
        };
        let (guards, others): (Vec<Value>, Vec<Value>) =
            values.iter().cloned().partition(|value| {
                !data.is_model
                    && (self.is_bare_guard(&value.ty)
                        || self.passes_guards_on(&ty) && self.carries_guard(&value.ty))
            });
        self.consume_all(&others);
        let future = self.future(site, call, ty, place);
        self.move_guards_into_future(&guards, &future);
        Value { within, ..future }
    }

    /// Drops, consumes or moves the guards, futures and handles in a call's arguments. Returns the
    /// temporary that owns those in the call's result.
    fn result_owner(
        &mut self,
        site: &CallSite<'_>,
        values: Vec<Value>,
        ty: &Ty,
        span: Span,
    ) -> Option<SlotId> {
        let data = self.index.fn_data(site.function);
        self.extend_to = site.extend_to;
        if let ([value], true) = (
            &values[..],
            data.is_model
                && site
                    .self_ty
                    .as_ref()
                    .is_some_and(|own| self.is_never_dropped(own)),
        ) {
            self.set_manual(value, data.model.forget);
            if data.model.forget {
                self.lend(value);
                return self.gather(&values, ty);
            }
        }
        self.emit_model_drops(site, &values, span);
        if data.model.drops && values.len() == 1 && ty.is_unit() {
            return None;
        }
        let collection = values
            .first()
            .and_then(|first| first.borrowed)
            .filter(|_| data.model.take && data.model.element);
        let values = self.through_transition(data, values, ty);
        let owner = self.move_args_to_result(data, values, ty, span);
        if let Some((collection, taken)) = collection.zip(owner) {
            self.note_exhausted(site.args, ty, collection, taken);
        }
        owner
            .into_iter()
            .for_each(|slot| self.rearrange(data, slot, ty));
        if let (true, Some(slot)) = (data.model.optional, owner) {
            self.op(Op::Doubt { slot });
        }
        let call_result = (owner.is_none() && self.owns(ty)).then(|| {
            self.extend_to = site.extend_to;
            self.new_temporary()
        });
        self.extend_to = None;
        owner.or(call_result)
    }

    /// Records the values that a library function drops, clears from a container or takes out of
    /// one.
    fn emit_model_drops(&mut self, site: &CallSite<'_>, values: &[Value], span: Span) {
        let model = self.index.fn_data(site.function).model;
        if model.drops {
            values.iter().for_each(|value| self.drop_argument(value));
        }
        if let (true, Some(slot)) = (
            model.drops && site.receiver.is_some(),
            values.first().and_then(|first| first.borrowed),
        ) {
            self.op(Op::Doubt { slot });
        }
        if model.optional {
            values
                .iter()
                .skip(1)
                .filter(|value| value.may_own())
                .for_each(|value| self.drop_old(value, span));
        }
        if model.clear || model.drops {
            self.drop_content(site, values, span);
        }
        if let (true, [first, ..]) = (model.take && !model.put, values) {
            self.note_taken(first);
        }
    }

    /// Moves guards, futures and handles from a call's arguments into its result, where the result
    /// can hold them. The rest are consumed. Returns the temporary that owns the result.
    fn move_args_to_result(
        &mut self,
        data: &FnData,
        values: Vec<Value>,
        ty: &Ty,
        span: Span,
    ) -> Option<SlotId> {
        let changed = data
            .model
            .becomes
            .and_then(|change| self.convert_guard(values.first()?, change, span));
        if changed.is_some() {
            return changed;
        }
        if let Some(owner) = self.copy_or_swap(data, &values, ty) {
            return owner;
        }
        if self.drains_into(data, &values) {
            self.consume_all(&values[1..]);
            return None;
        }
        if let Some(owner) = self.through_reference(data.model, &values) {
            return owner;
        }

        // A concurrent map's iterator holds a guard. After `collect`, the guard only survives if
        // the collection stores references into the map.
        if is_collect(data) && !self.carries_guard(ty) {
            self.consume_all(&values);
            return None;
        }

        // In `lock.lock().map(f)`, the guard only survives if the closure returns it. The guard
        // inside a `PoisonError` is ignored.
        let result = if data.model.yields && self.is_lock_result(ty) {
            &ty.arg(0)
        } else {
            ty
        };
        // A library function may convert one guard into another, but only if its result type can
        // hold a guard. The result of `get(key).map(|entry| entry.clone())` cannot.
        if data.is_model && !self.holds_no_guard(result) {
            return self.gather(&values, ty);
        }

        // A value passed to `insert` stays in the container.
        let stays = data.model.put && !data.model.take && !data.model.same;
        let (kept, given): (Vec<Value>, Vec<Value>) = values
            .into_iter()
            .partition(|value| !stays && self.may_flow_to_result(value, result));
        self.consume_all(&given);
        self.gather(&kept, ty)
    }

    /// Returns the call that happens when the result of `call` is polled, if that result is a
    /// future.
    pub(super) fn returned_future(&self, call: &RawCall, ty: &Ty) -> Option<Box<Pending>> {
        let is_future =
            !call.targets.is_empty() && self.index.derefs(ty).any(|at| matches!(at, Ty::Future(_)));
        is_future.then(|| {
            let polled = |target: BodyId| {
                if self.is_async(target) {
                    target
                } else {
                    BodyId::returned_by(target.function)
                }
            };
            let targets = call.targets.iter().map(|target| polled(*target)).collect();
            Box::new(Pending::Call(RawCall {
                targets,
                passed: Vec::new(),
                ..call.clone()
            }))
        })
    }

    /// Returns `true` if the call runs an `async fn` of the workspace.
    pub(super) fn is_async_call(&self, call: &RawCall) -> bool {
        let is_async = |target: &BodyId| target.part == 0 && self.is_async(*target);
        call.targets.iter().any(is_async)
    }

    fn is_async(&self, target: BodyId) -> bool {
        self.index.fn_data(FnId(target.function)).is_async
    }

    /// Returns `true` if a library function calls argument `at` instead of storing it. An `Fn`
    /// bound on the parameter is taken as the sign.
    pub(super) fn calls_argument(&self, data: &FnData, at: usize) -> bool {
        let at = at.checked_sub(usize::from(data.def.self_param.is_some()));
        let param = at.and_then(|at| data.def.params.get(at));
        param.is_some_and(|param| {
            matches!(
                self.index
                    .lower(&param.ty, &self.index.fn_scope(data, None)),
                Ty::Callable(_)
            )
        })
    }

    /// Returns the futures that a library function such as `timeout` or `block_on` polls. The first
    /// value is the argument that it polls directly. The second lists the other futures that run
    /// when its result is awaited.
    fn deferred_polls(
        &mut self,
        data: &FnData,
        values: &[Value],
        ty: &Ty,
    ) -> (Option<Box<Pending>>, Vec<Pending>) {
        let model = data.model;
        let pending = if model.in_place {
            values.iter().find_map(|value| value.pending.clone())
        } else {
            None
        };
        let within =
            match data.is_model && (model.same || model.in_place || self.index.is_future(ty)) {
                true if pending.is_some() => values
                    .iter()
                    .flat_map(|value| value.within.clone())
                    .collect(),
                true => self.futures_in_result(data, values, ty),
                false => Vec::new(),
            };

        if !model.bounded || self.is_retried(&data.name) {
            return (pending, within);
        }
        (
            pending.map(|work| Box::new(bounded(*work))),
            within.into_iter().map(bounded).collect(),
        )
    }

    /// Records the values that a call stores in a collection or cell.
    fn note_content(&mut self, data: &FnData, values: &[Value]) {
        let [receiver, given @ ..] = values else {
            return;
        };
        if data.model.put {
            self.put_into(&receiver.place, &data.name, given);
        }
        if let (true, [value]) = (
            data.is_model && SETTERS.contains(&data.name.as_str()),
            given,
        ) {
            self.note_put(&receiver.place, value);
        }
    }

    /// Returns the futures that run when the result of a library function is awaited.
    fn futures_in_result(&mut self, data: &FnData, values: &[Value], ty: &Ty) -> Vec<Pending> {
        if !values.iter().any(may_run) {
            return Vec::new();
        }
        let (receiver, args) =
            values.split_at(values.len().min(usize::from(data.def.self_param.is_some())));
        match receiver.first() {
            _ if self.is_iterator(ty) => Vec::new(),
            // The closures of the chain run now.
            Some(chain) if self.is_iterator(&chain.ty) => self.collected(&data.name, chain),
            receiver => self.combined(
                &data.name,
                receiver,
                args,
                self.calls_argument(data, values.len() - 1),
            ),
        }
    }

    /// Lowers `block_on(future)`, which runs the future to completion inside the call.
    fn block_on(
        &mut self,
        data: &FnData,
        mut value: Value,
        pending: Option<Box<Pending>>,
    ) -> Value {
        if !data.model.bounded {
            self.note_blocked_on(pending.as_deref().into_iter().chain(&value.within));
        }
        let owner = match value.owner {
            Some(slot) => Some(slot),
            None => self.owns(&value.ty).then(|| self.new_temporary()),
        };
        if let Some(pending) = pending {
            self.run_pending(*pending, owner);
        }
        std::mem::take(&mut value.within)
            .into_iter()
            .for_each(|pending| self.run_pending(pending, None));
        Value { owner, ..value }
    }

    /// Returns the future for a call of an `async fn`. The function's code only runs when the
    /// future is polled.
    fn future(&mut self, site: &CallSite<'_>, call: RawCall, ty: Ty, place: Place) -> Value {
        let pending = Some(Box::new(Pending::Call(call.clone())));
        let is_future = !self.index.fn_data(site.function).is_rewritten;
        let owner = (is_future && (!site.awaiting || self.passes_guards_on(&ty))).then(|| {
            self.extend_to = site.extend_to;
            let slot = self.new_temporary();
            let callee = call.path.clone().unwrap_or_else(|| site.name.clone());
            self.track_future(slot, callee, call.span, Vec::new());
            slot
        });
        Value {
            owner,
            pending,
            ..Value::of(ty).at(place)
        }
    }

    fn consume_all(&mut self, values: &[Value]) {
        values.iter().for_each(|value| self.consume(value));
    }

    fn raw_call(&self, site: &CallSite<'_>, scope: &TypeScope, values: &[Value]) -> RawCall {
        let data = self.index.fn_data(site.function);
        let (targets, dispatch) = self.targets_for(site, values);
        let given = self.given(site, scope, values, &targets);
        RawCall {
            span: self.span(site.range),
            name: site.name.clone(),
            path: Some(data.path.clone()),
            targets,
            dispatch,
            is_bounded: false,
            is_open: site.through_trait.is_some(),
            branch: None,
            args: values.iter().map(|value| value.place.clone()).collect(),
            passed: if data.is_model {
                Vec::new()
            } else {
                self.passed(values)
            },
            through: None,
            given,
        }
    }
}

/// Returns the name by which reports refer to the maker of a future.
fn maker_name(callee: &FnData, makers: &[BodyId]) -> Name {
    if makers.iter().any(|body| body.part != 0) {
        "closure".into()
    } else {
        callee.path
    }
}
