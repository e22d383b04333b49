//! Finds the closures and functions that a call of a stored function value may run.

use crate::flow::trace::Form;
use crate::ir::Name;
use crate::locks::BodyId;
use crate::prover::identity::may_be_equal;
use crate::prover::leads::{Event, Lead, Node};
use crate::prover::lowered::Cursor;
use crate::prover::reaching::Reaching;
use crate::prover::values::contains;
use crate::prover::{DoubtStep, Prover, Subject};
use crate::types::{CallableTy, FnId, Ty};

impl Prover<'_> {
    /// Returns the event of calling a stored value, with a lead for each closure or function that
    /// fits its `signature`, may have been stored, and may reach the goal.
    pub(super) fn stored_code(&self, code: &Reaching, signature: Option<&CallableTy>) -> Event {
        let fits = |body: BodyId| {
            let data = self.index.fn_data(FnId(body.function));
            if body.part == 0 {
                let n_params = data.def.params.len() + usize::from(data.def.self_param.is_some());
                return signature.is_none_or(|own| own.params.len() == n_params);
            }
            let lowered = self.lowered(FnId(body.function));
            let mut closures = self.exprs(&lowered);
            let closure =
                closures.find(|own| own.form == Form::Closure && own.code() == Some(body));
            closure.is_some_and(|closure| closure.may_be_stored_as(signature))
        };
        let bodies = code.values(self.workspace).map(|body| body.id);
        let nodes = bodies.filter(|body| fits(*body)).map(Node::Body);
        Event {
            leads: nodes.chain([Node::InStatics]).map(Lead::May).collect(),
            ..Event::default()
        }
    }

    /// Returns the events of the closures and functions that the initialisers of statics store.
    pub(super) fn stored_in_statics(&self) -> Vec<Event> {
        let Some(user) = self.workspace.bodies().first() else {
            return Vec::new();
        };
        let statics = (0..).zip(&self.index.statics);
        let statics = statics.filter(|(_, data)| !self.index.crate_of(data.module).is_model);
        let mut events = Vec::new();
        for (id, _) in statics {
            let lowered = self.lowered_static(id, FnId(user.id.function));
            let is_stored = |own: &Cursor<'_>| {
                matches!(own.form, Form::Closure | Form::Item(_))
                    && own
                        .parent
                        .is_none_or(|at| !Cursor { at, ..*own }.runs(*own))
            };
            let values = self.exprs(&lowered).filter(is_stored);
            events.extend(values.flat_map(Cursor::parts).map(Cursor::event));
        }
        events.retain(|event| !event.leads.is_empty());
        events
    }

    /// Returns `true` if some field called `name` holds a function or a future.
    pub(super) fn names_stored_code(&self, name: Name) -> bool {
        let fields = self.code_fields.get_or_init(|| {
            let is_code = |ty: &Ty| matches!(ty, Ty::Callable(_) | Ty::Future(_));
            let types = self.index.types.iter();
            let own = types.filter(|data| !self.index.crate_of(data.module).is_model);
            let fields = own.flat_map(|data| {
                let scope = crate::infer::TypeScope::of_module(data.module);
                data.fields()
                    .filter(move |field| contains(&self.index.lower(&field.ty, &scope), &is_code))
            });
            fields.map(|field| field.name).collect()
        });
        fields.contains(&name)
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
        let first = self.children.first()?;
        Some(self.lowered.trace.exprs[*first].body)
    }

    /// Returns `true` if this closure may end up in a value whose type is `signature`. Without a
    /// signature, the value may also be a lazy cell or an iterator.
    fn may_be_stored_as(self, signature: Option<&CallableTy>) -> bool {
        let Ty::Callable(own) = &self.value.ty else {
            return false;
        };
        let Some(signature) = signature else {
            return !self.is_detached();
        };
        let mut params = own.params.iter().zip(&signature.params);
        self.n_params.is_none_or(|n| n == signature.params.len())
            && params.all(|(one, other)| may_be_equal(one.peeled(), other.peeled()))
            && !self.around().next().is_some_and(|call| call.runs(self))
    }

    /// Returns `true` if this is a library call that takes `code` in order to run it. The library
    /// then has no way to hand it back as a function value.
    fn runs(self, code: Cursor<'_>) -> bool {
        let index = self.index();
        let Some(data) = self.declaration() else {
            return self.callee.is_some() && index.runs_at_once(&self.name());
        };
        let position = self.operands().position(|own| own.at == code.at);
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
