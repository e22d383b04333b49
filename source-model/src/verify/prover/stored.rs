//! Finds the closures and functions that a call of a stored function value may run.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::base::ids::FnId;
use crate::base::locks::{BodyId, Root};
use crate::body::facts::{Body, BodyKind};
use crate::syntax::ir::Name;
use crate::types::index::Owner;
use crate::types::{CallableTy, Ty};
use crate::verify::prover::calls::use_by_name;
use crate::verify::prover::candidates::traits_by_result;
use crate::verify::prover::effects::{Effect, Event, Node, Use};
use crate::verify::prover::identity::may_be_equal;
use crate::verify::prover::lowered::{Cursor, Lowered};
use crate::verify::prover::values::{Origin, Walk, contains, has_unknown};
use crate::verify::prover::waits::may_wait;
use crate::verify::prover::{DoubtStep, Prover, Subject};

/// The facts that decide in which function values a closure may be stored.
pub(super) struct Closure {
    ty: Arc<CallableTy>,
    n_params: usize,
    is_detached: bool,
    is_run: bool,
}

/// A library's or a derived function that may be stored, such as `ToString::to_string`.
pub(super) struct LibraryValue {
    step: DoubtStep,
    name: Name,
    /// The declared type, if a library model has the function.
    ty: Option<Arc<CallableTy>>,
}

impl Closure {
    /// Returns `true` if the closure may end up in a value whose type is `signature`. Without a
    /// signature, the value may also be a lazy cell or an iterator.
    fn may_be_stored_as(&self, signature: Option<&CallableTy>) -> bool {
        let Some(signature) = signature else {
            return !self.is_detached;
        };
        let mut params = self.ty.params.iter().zip(&signature.params);
        !self.is_run
            && self.n_params == signature.params.len()
            && params.all(|(one, other)| may_be_equal(one.peeled(), other.peeled()))
    }
}

impl Prover<'_> {
    /// Returns the event of calling a stored value, with an effect for each closure or function
    /// that `matters`, fits the value's `signature`, and may have been stored.
    pub(super) fn stored_code(
        &self,
        signature: Option<&CallableTy>,
        matters: impl Fn(BodyId) -> bool,
    ) -> Event {
        let fits = |body: &BodyId| match body.part {
            0 => signature.is_none_or(|ty| self.has_signature(FnId(body.function), ty)),
            _ => {
                let mut closures = self.closures.borrow_mut();
                let closure = closures.entry(*body).or_insert_with(|| self.closure(*body));
                closure
                    .as_ref()
                    .is_some_and(|closure| closure.may_be_stored_as(signature))
            }
        };
        let values = self.values().iter().copied().filter(|body| matters(*body));
        let nodes = values.filter(fits).map(Node::Body);
        Event::of(nodes.chain([Node::InStatics]).map(Effect::May).collect())
    }

    /// Returns an event for each library function that a value of type `signature` may hold. Such a
    /// function runs the traits of its arguments and of its result.
    pub(super) fn stored_library_code(
        &self,
        signature: &CallableTy,
    ) -> impl Iterator<Item = Event> {
        let fits = |value: &&LibraryValue| {
            value.ty.as_ref().is_none_or(|ty| {
                let mut params = ty.params.iter().zip(&signature.params);
                ty.params.len() == signature.params.len()
                    && params.all(|(one, other)| may_be_equal(one.peeled(), other.peeled()))
            })
        };
        self.library_values().iter().filter(fits).map(|value| {
            let used = use_by_name(&value.name).unwrap_or(Use::Any);
            let walk = Walk {
                index: self.index,
                used,
                origin: Origin::Stored,
                function: None,
                class: None,
            };
            let mut effects = vec![Effect::May(Node::Impls(
                traits_by_result(&value.name),
                None,
            ))];
            for ty in &signature.params {
                walk.through(ty, &mut effects);
                effects.extend(has_unknown(ty).then_some(Effect::OnArgument(used)));
            }
            effects.extend(may_wait(&value.name).then_some(Effect::Waits));
            Event {
                step: Some(value.step.clone()),
                ..Event::of(effects)
            }
        })
    }

    fn library_values(&self) -> &[LibraryValue] {
        self.library_values.get_or_init(|| {
            let mut users = Vec::from_iter(self.workspace.usage.naming_outside.iter().copied());
            users.sort_unstable();
            let functions = users
                .into_iter()
                .map(|function| self.lowered(FnId(function)));
            let mut values = Vec::new();
            for lowered in functions.chain(self.lowered_statics().map(Arc::new)) {
                let stored = self
                    .exprs(&lowered)
                    .filter(|path| path.is_outside_function && !path.is_run());
                values.extend(stored.map(|path| LibraryValue {
                    step: path.step(),
                    name: path.name(),
                    ty: match &path.value.ty {
                        Ty::Callable(ty) => Some(Arc::clone(ty)),
                        _ => None,
                    },
                }));
            }
            values
        })
    }

    /// Returns the workspace's statics and constants, each with a function as part of which its
    /// initialiser can be lowered.
    fn statics(&self) -> impl Iterator<Item = (u32, FnId)> {
        let user = self
            .workspace
            .bodies()
            .first()
            .map(|body| FnId(body.id.function));
        let statics = (0..).zip(&self.index.statics);
        let own = statics.filter(|(_, data)| !self.index.crate_of(data.module).is_model);
        own.filter_map(move |(id, _)| Some((id, user?)))
    }

    fn lowered_statics(&self) -> impl Iterator<Item = Lowered> {
        self.statics()
            .map(|(id, user)| self.lowered_static(id, user))
    }

    /// Returns the closures, and the functions that are used as values.
    pub(super) fn values(&self) -> &[BodyId] {
        self.values.get_or_init(|| {
            let values = self
                .workspace
                .bodies()
                .iter()
                .filter(|body| self.is_value(body));
            values.map(|body| body.id).collect()
        })
    }

    fn is_value(&self, body: &Body) -> bool {
        let (index, function) = (self.index, FnId(body.id.function));
        let is_named = |id: FnId| self.workspace.usage.named.contains_key(&id.0);
        // The path `Trait::method` stands for each implementation.
        let is_declared_named = |of_trait| {
            let mut namesakes = self.named(index.fn_data(function).name);
            namesakes.any(|id| is_named(id) && index.fn_data(id).owner == Owner::Trait(of_trait))
        };
        let of_trait = || index.trait_impl_of(function)?.of_trait;
        !body.is_test
            && match body.kind {
                BodyKind::Closure => true,
                BodyKind::AsyncBlock => false,
                BodyKind::Function | BodyKind::AsyncFunction => {
                    is_named(function) || of_trait().is_some_and(is_declared_named)
                }
            }
    }

    fn has_signature(&self, function: FnId, signature: &CallableTy) -> bool {
        let data = self.index.fn_data(function);
        let (scope, n_receivers) = (
            self.index.fn_scope(data, None),
            usize::from(data.def.self_param.is_some()),
        );
        let mut params = data
            .def
            .params
            .iter()
            .zip(signature.params.iter().skip(n_receivers));
        data.def.params.len() + n_receivers == signature.params.len()
            && params.all(|(param, given)| {
                may_be_equal(self.index.lower(&param.ty, &scope).peeled(), given.peeled())
            })
    }

    fn closure(&self, body: BodyId) -> Option<Closure> {
        let lowered = self.lowered(FnId(body.function));
        let mut exprs = self.exprs(&lowered);
        let expr = exprs.find(|expr| expr.is_closure() && expr.code() == Some(body))?;
        let Ty::Callable(ty) = &expr.value.ty else {
            return None;
        };
        Some(Closure {
            ty: Arc::clone(ty),
            n_params: expr.children().count() - 1,
            is_detached: expr.is_detached(),
            is_run: expr.is_run(),
        })
    }

    /// Returns the events of the closures and functions that the initialisers of statics and
    /// constants store.
    pub(super) fn stored_in_statics(&self) -> Vec<Event> {
        let mut events = Vec::new();
        for lowered in self.lowered_statics() {
            let is_stored = |expr: &Cursor<'_>| {
                (expr.is_closure() || expr.is_item())
                    && expr.user().is_none_or(|call| !expr.to(call).runs(*expr))
            };
            let values = self.exprs(&lowered).filter(is_stored);
            events.extend(values.flat_map(Cursor::parts).map(Cursor::event));
        }
        events.retain(|event| !event.effects.is_empty());
        events.extend(self.associated_functions());
        events
    }

    /// Returns `true` if the initialiser of a static or constant has an effect that `matters`.
    pub(super) fn has_initialiser(&self, matters: impl Fn(&Effect) -> bool) -> bool {
        self.statics().any(|(id, user)| {
            self.events(Node::Static(id, user))
                .iter()
                .flat_map(|event| &event.effects)
                .any(&matters)
        })
    }

    /// Returns the names of the fields that hold a function or a future.
    pub(super) fn code_fields(&self) -> &BTreeSet<Name> {
        self.code_fields.get_or_init(|| {
            let is_code = |ty: &Ty| matches!(ty, Ty::Callable(_) | Ty::Future(_));
            let types = self.index.types.iter();
            let own = types.filter(|data| !self.index.crate_of(data.module).is_model);
            let fields = own.flat_map(|data| {
                let scope = crate::types::infer::TypeScope::of_module(data.module);
                data.fields()
                    .filter(move |field| contains(&self.index.lower(&field.ty, &scope), &is_code))
            });
            fields.map(|field| field.name).collect()
        })
    }

    /// Returns the step that stands for a whole function or closure.
    pub(super) fn body_step(&self, body: BodyId) -> DoubtStep {
        let function = self.function_step(FnId(body.function));
        if body.part == 0 || !self.workspace.has(body) {
            return function;
        }
        DoubtStep {
            span: self.workspace.body(body).span,
            subject: Subject::Call {
                name: "closure".into(),
                path: None,
            },
            ..function
        }
    }
}

impl Cursor<'_> {
    /// Returns the body of this closure or async block.
    pub(super) fn code(self) -> Option<BodyId> {
        Some(self.subexpressions().next()?.body)
    }

    /// Returns `true` if this value comes from a parameter of a closure that may be stored.
    pub(super) fn is_of_stored_closure(self) -> bool {
        let root = self.value.place.path.as_ref().map(|path| &path.root);
        let mut outer = self.ancestors().map(|outer| self.to(outer));
        matches!(root, Some(Root::Param { body, .. })
            if outer.any(|expr| expr.is_closure() && expr.code() == Some(*body) && !expr.is_run()))
    }

    /// Adds to `effects` the code that may run when the function that this path names applies
    /// `used` to its arguments. A library that only runs the function takes them from its other
    /// operands.
    pub(super) fn receives(self, used: Use, effects: &mut Vec<Effect>) {
        match self.around().next().filter(|_| self.is_run()) {
            Some(call) => call
                .operands()
                .filter(|operand| operand.id != self.id)
                .for_each(|operand| operand.used(used, effects)),
            None => effects.extend(Effect::on_any_value(used)),
        }
    }

    /// Returns `true` if this closure is handed to a library that only runs it.
    fn is_run(self) -> bool {
        self.around().next().is_some_and(|call| call.runs(self))
    }

    /// Returns `true` if this is a library call that takes `code` in order to run it. The library
    /// then has no way to hand it back as a function value.
    fn runs(self, code: Cursor<'_>) -> bool {
        let index = self.index();
        let Some(data) = self.declaration() else {
            return self.callee.is_some() && index.runs_at_once(&self.name());
        };
        let position = self.operands().position(|operand| operand.id == code.id);
        let param = position
            .and_then(|at| at.checked_sub(usize::from(data.def.self_param.is_some())))
            .and_then(|at| data.def.params.get(at));
        let declared = param.map(|param| index.lower(&param.ty, &index.fn_scope(data, None)));
        let is_function = |ty: Ty| match ty {
            Ty::Param(_, bounds) => bounds.iter().any(|bound| {
                matches!(
                    bound.path.rsplit("::").next(),
                    Some("Fn" | "FnMut" | "FnOnce")
                )
            }),
            other => matches!(other, Ty::Callable(_)),
        };
        data.is_model && (data.model.spawn || declared.is_some_and(is_function))
    }
}
