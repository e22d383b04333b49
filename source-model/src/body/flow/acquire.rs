//! Lowers calls that acquire a lock or spawn a task. Library models (declarations that describe a
//! library's API) say which functions do so.

use crate::base::ids::{FnId, TypeId};
use crate::base::locks::{
    Acquisition, BodyId, Extent, LockClass, LockFamily, LockRef, Mode, Root, Wait,
};
use crate::base::span::TextRange;
use crate::body::facts::{BodyKind, Spawn, TaskOutput};
use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::closures::call_of;
use crate::body::flow::graph::{Op, Place, RawCall, Resource, Runnable, SlotId};
use crate::project::library_models::{AcquireModel, GuardModel, TypeModel};
use crate::types::Ty;
use crate::types::infer::TypeScope;
use crate::types::type_args::is_open;

impl Builder<'_> {
    pub(super) fn run_acquire(
        &mut self,
        site: &CallSite<'_>,
        model: AcquireModel,
        values: &[Value],
        ty: Ty,
        place: Place,
    ) -> Value {
        let data = self.index.fn_data(site.function);
        let acquisition = self.acquisition(site, model, values, &ty);
        let lock = site
            .self_ty
            .as_ref()
            .or(values.first().map(|first| &first.ty));
        self.record(|call| {
            call.acquires = lock.map(|lock| (acquisition.clone(), lock.peeled().clone()))
        });

        let is_future = self.index.is_future(&ty);
        let output = if is_future {
            self.index.awaited(&ty)
        } else {
            ty.clone()
        };
        // A wrapper method may panic where it cannot get the lock. If it returns no `Result`, it
        // always yields a guard.
        let is_sure = model.wraps.is_some() && !self.is_result(&output);
        let fallible = (model.is_try && !is_sure) || self.is_optional(&output);
        self.tally.n_calls_resolved += 1;
        values
            .iter()
            .skip(usize::from(site.receiver.is_some()))
            .for_each(|value| self.consume(value));

        if is_future {
            let pending = Some(Box::new(Pending::Acquire {
                acquisition,
                fallible,
            }));
            let owner = (!site.awaiting).then(|| {
                let slot = self.new_temporary();
                let span = self.span(site.range);
                self.track_future(slot, data.path, span, Vec::new());
                slot
            });
            let closures = values
                .iter()
                .filter_map(|value| call_of(&self.runnable(value)?, self.span(site.range)));
            return Value {
                within: closures.map(Pending::Call).collect(),
                pending,
                owner,
                ..Value::of(ty).at(place)
            };
        }

        if data.model.forget {
            self.lock_raw(acquisition);
            return Value::of(ty);
        }

        self.extend_to = site.extend_to;
        let owner = self.owns(&output).then(|| self.new_temporary());
        self.extend_to = None;
        let closures: Vec<Runnable> = values
            .iter()
            .filter_map(|value| self.runnable(value))
            .collect();
        let keeps = owner.filter(|_| !acquisition.momentary);
        match keeps.filter(|_| model.bars_readers) {
            Some(slot) => self.acquire_barring(acquisition, fallible, slot),
            None => self.acquire_around(acquisition, fallible, keeps, &closures, site.range),
        }

        // The type that a wrapper puts around the guard may have its own `Drop`.
        let is_around = model.wraps.is_some() && self.guard_model(&ty).is_none();
        let value = Value {
            owner,
            ..Value::of(ty).at(place)
        };
        if is_around {
            self.made(value, site.range)
        } else {
            value
        }
    }

    /// Emits a read that waits like any other, but whose guard blocks others as an exclusive one
    /// does.
    fn acquire_barring(&mut self, acquisition: Acquisition, fallible: bool, slot: SlotId) {
        let held = Acquisition {
            mode: Mode::Exclusive,
            ..acquisition.clone()
        };
        self.acquire(acquisition, fallible, None);
        let resource = self.new_resource(Resource::Guard {
            acquisition: held.into(),
            fallible,
        });
        self.op(Op::Make { resource, slot });
    }

    /// Emits an acquisition, and runs the closures that the operation calls while it holds the
    /// lock.
    fn acquire_around(
        &mut self,
        acquisition: Acquisition,
        fallible: bool,
        owner: Option<SlotId>,
        closures: &[Runnable],
        range: TextRange,
    ) {
        if closures.is_empty() {
            self.acquire(acquisition, fallible, owner);
            return;
        }
        self.push_scope(false);
        let held = owner.unwrap_or_else(|| self.new_temporary());
        self.acquire(acquisition, fallible, Some(held));
        let span = self.span(range);
        for closure in closures {
            self.run_here(closure, span, None, None);
        }
        self.pop_scope();
    }

    pub(crate) fn acquire(
        &mut self,
        acquisition: Acquisition,
        fallible: bool,
        slot: Option<SlotId>,
    ) {
        let resource = self.new_resource(Resource::Guard {
            acquisition: acquisition.into(),
            fallible,
        });
        self.op(Op::Acquire { resource, slot });
    }

    fn acquisition(
        &self,
        site: &CallSite<'_>,
        model: AcquireModel,
        values: &[Value],
        ty: &Ty,
    ) -> Acquisition {
        let index = self.index;
        let data = index.fn_data(site.function);
        let lock_ty = site
            .self_ty
            .clone()
            .unwrap_or_else(|| values.first().map_or(Ty::Never, |value| value.ty.clone()));
        let lock_ty = match lock_ty.peeled() {
            // A thread-local key acquires the cell in it.
            key if data.is_model && !index.is_lock(key) && index.is_lock(&key.arg(0)) => key.arg(0),
            lock => lock.clone(),
        };
        let wrapped = model.wraps.map(|wrapped| Ty::Adt(wrapped.lock, [].into()));
        let of_library = wrapped.as_ref().unwrap_or(&lock_ty);
        let type_model = match of_library {
            Ty::Adt(id, _) => index.type_data(*id).model,
            _ => TypeModel::default(),
        };
        let known_guard = model
            .through
            .map(|through| through.guard)
            .or(model.wraps.map(|wrapped| wrapped.guard));

        let place = values
            .first()
            .map(|value| value.place.clone())
            .unwrap_or_default();
        let class = self.lock_class(&place, &lock_ty);
        let is_future = index.is_future(ty);
        let output = if is_future {
            index.awaited(ty)
        } else {
            ty.clone()
        };
        Acquisition {
            lock: LockRef {
                class,
                path: place.path,
            },
            lock_type: match model.through {
                Some(through) => index.trait_data(through.of_trait).path,
                None => index.show(of_library).into(),
            },
            guarded: index.declared_name(lock_ty.args().first()),
            family: type_model
                .family
                .or(model.through.map(|through| through.family))
                .unwrap_or(LockFamily::Mutex),
            mode: model.mode,
            wait: match (model.is_try, is_future) {
                (true, _) => Wait::Never,
                (false, true) => Wait::Task,
                (false, false) => Wait::Thread,
            },
            blocking_guard: known_guard.or_else(|| self.guard_model(&output))
                == Some(GuardModel::Blocking),
            reentrant: type_model.reentrant
                || (model.mode == Mode::Shared
                    && (model.recursive || type_model.reader_preferring)),
            extent: if type_model.family == Some(LockFamily::Map) {
                model.extent
            } else {
                Extent::Whole
            },
            upgradable: model.upgradable,
            operation: site.name.clone(),
            assumed: model.through.is_some_and(|through| through.is_assumed),
            momentary: match known_guard {
                Some(_) => false,
                // The future's output is named in the future type's declaration, not in this
                // signature.
                None if is_future && !data.is_async => self.guard_model(&output).is_none(),
                None => !self.names_guard(data.module, &data.def.ret, 0),
            },
            span: self.span(site.range),
            in_macro: index.in_definition(self.file, site.range),
        }
    }

    /// Returns the lock class (the declaration) of the lock at `place`. If the declaration is
    /// unknown, returns a class named after the lock's type.
    pub(super) fn lock_class(&self, place: &Place, lock: &Ty) -> LockClass {
        place
            .class
            .clone()
            .unwrap_or_else(|| self.synthetic_class(lock.peeled()))
    }

    /// Returns a stand-in class for a lock whose declaration is unknown. The class is named after
    /// the lock's type and the current function. If that type is generic, the lock counts as a
    /// parameter, so each caller has a different lock.
    fn synthetic_class(&self, lock: &Ty) -> LockClass {
        let inner = lock
            .args()
            .first()
            .map_or_else(|| "_".to_owned(), |inner| self.index.show(inner));
        let name = format!("<{}<{inner}>>", self.index.show(lock));
        if is_open(self.index, self.index.fn_data(FnId(self.function)), lock) {
            return LockClass::Param {
                function: self.item,
                name: name.into(),
            };
        }
        LockClass::Accessor(format!("{}::{name}", self.item).into())
    }

    pub(super) fn spawn(
        &mut self,
        site: &CallSite<'_>,
        values: &[Value],
        scope: &TypeScope,
    ) -> Value {
        let data = self.index.fn_data(site.function);
        let task = values
            .iter()
            .skip(usize::from(data.def.self_param.is_some()))
            .next_back();
        let (body, output) = task.map_or((None, Ty::Unknown("spawned task")), |value| {
            self.task_of(value)
        });

        let spawn = Spawn {
            function: data.path.clone(),
            body,
            output: self.task_output(&output),
            runs_forever: false,
            loops: false,
        };
        if let Some(body) = body {
            self.hold_from_start(body);
        }

        let span = self.span(site.range);
        self.tally.n_calls_resolved += 1;
        values.iter().for_each(|value| self.consume(value));
        self.op(Op::Spawn {
            spawn: Box::new(spawn.clone()),
            span,
        });

        let ty = self.index.result_type(data, scope, None);
        if !self.is_handle(&ty) {
            return Value::of(ty);
        }

        self.extend_to = site.extend_to;
        let slot = self.new_temporary();
        let resource = self.new_resource(Resource::Handle {
            spawn,
            spawned: span,
        });
        self.op(Op::Make { resource, slot });
        if let Some(task) = task {
            self.track_spawned_future(task, slot, span);
        }
        Value {
            owner: Some(slot),
            ..Value::of(ty)
        }
    }

    /// Returns the body that a spawned future or closure runs, and its output type.
    fn task_of(&mut self, value: &Value) -> (Option<BodyId>, Ty) {
        let is_own = |place: &Place| {
            matches!(
                place.class,
                Some(LockClass::Local { .. } | LockClass::Param { .. })
            ) || place
                .path
                .as_ref()
                .is_some_and(|path| matches!(path.root, Root::Local { .. }))
        };
        let is_given_locks =
            |call: &RawCall| call.through.is_none() && call.args.iter().any(is_own);

        let by_pending = match value.pending.as_deref() {
            // Only this call site knows which locks the task receives. Wrap the call in a synthetic
            // async block that keeps the arguments.
            Some(Pending::Call(call)) if call.targets.len() == 1 && is_given_locks(call) => {
                let call = call.clone();
                let id = self.enter(BodyKind::AsyncBlock, call.span);
                self.run_pending(Pending::Call(call), None);
                self.leave();
                Some(id)
            }
            Some(Pending::Call(call)) if call.targets.len() == 1 => Some(call.targets[0]),
            _ => None,
        };
        let by_pending = by_pending.or_else(|| {
            if value.within.is_empty() {
                None
            } else {
                self.polling_body(value)
            }
        });

        match &value.ty {
            Ty::Future(future) => (by_pending.or(future.runs), future.output.clone()),
            Ty::Callable(callable) => (callable.body, callable.ret.clone()),
            other => (by_pending, self.index.awaited(other)),
        }
    }

    fn task_output(&self, ty: &Ty) -> TaskOutput {
        match ty {
            Ty::Never => TaskOutput::Unit,
            ty if ty.is_unit() => TaskOutput::Unit,
            Ty::Adt(id, _) if *id == self.index.well_known.result => match ty.arg(1) {
                // `()` carries no information, and a channel error only means that the other end is
                // closed.
                error if error.is_unit() || error == Ty::Never => TaskOutput::Value,
                Ty::Adt(id, _) if self.index.is_model_type(id) && self.is_of_channel(id) => {
                    TaskOutput::Value
                }
                _ => TaskOutput::Result,
            },
            Ty::Unknown(_) => TaskOutput::Unknown,
            _ => TaskOutput::Value,
        }
    }

    fn is_of_channel(&self, id: TypeId) -> bool {
        let path = self.index.type_data(id).path;
        path.ends_with("SendError") || path.ends_with("RecvError")
    }
}
