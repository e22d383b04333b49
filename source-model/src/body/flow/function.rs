//! Lowers a whole function: its parameters, its block and its return value.

use crate::base::ids::{FnId, position};
use crate::body::facts::BodyKind;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::graph::{Op, RawBody, Resource};
use crate::body::flow::tally::Tally;
use crate::body::flow::value_facts::FIRST_CONST;
use crate::body::notes::Noted;
use crate::syntax::ir::Block;
use crate::types::Ty;
use crate::types::index::{FnData, Index, Owner};

/// The control-flow graphs of a function, and statistics on how many of its calls were resolved.
#[derive(Debug, Default)]
pub(crate) struct BuiltFn {
    pub(crate) bodies: Vec<RawBody>,
    pub(crate) tally: Tally,
    /// The notes for the function's typed tree, sorted by range.
    pub(crate) notes: Vec<Noted>,
}

/// Lowers a function with a body.
pub(crate) fn build_function(index: &Index, id: FnId) -> BuiltFn {
    let mut builder = Builder::new(index, id, index.fn_data(id));
    if let Some(code) = &index.fn_data(id).def.body {
        builder.function_body(&code.decode());
    }
    builder.notes.sort_by_key(|noted| noted.range);
    BuiltFn {
        notes: builder.notes,
        bodies: builder.done,
        tally: builder.tally,
    }
}

/// Lowers a function as if it had no parameters and no code.
pub(crate) fn build_empty_function(index: &Index, id: FnId) -> BuiltFn {
    let data = index.fn_data(id);
    let mut builder = Builder::new(index, id, data);
    let kind = if data.def.is_async {
        BodyKind::AsyncFunction
    } else {
        BodyKind::Function
    };
    builder.enter(kind, data.span);
    builder.note_if_may_suspend(data, &Block::default());
    builder.finish_with(Value::of(Ty::unit()));
    builder.leave();
    BuiltFn {
        bodies: builder.done,
        ..BuiltFn::default()
    }
}

impl Builder<'_> {
    pub(super) fn function_body(&mut self, block: &Block) {
        let data = self.index.fn_data(FnId(self.function));
        let kind = if data.def.is_async {
            BodyKind::AsyncFunction
        } else {
            BodyKind::Function
        };

        self.enter(kind, data.span);
        self.parameters(data);
        self.note_if_may_suspend(data, block);
        let value = self.block(block);
        self.yields_object(&value.place);
        let chain = if data.def.is_async {
            Vec::new()
        } else {
            value.chain.clone()
        };

        let ty = self.finish_with(value);
        self.leave();
        let chain = self.body_of_chain(chain, data.span);

        self.done.sort_by_key(|body| body.id.part);
        self.add_moved_guards();
        self.done[0].yields = self.future_in(&ty).or(chain).or_else(|| {
            self.callable(&ty)
                .filter(|closure| !data.def.is_async && self.future_in(&closure.ret).is_none())?
                .body
        });
        let declared = self.index.lower(&data.def.ret, &self.types);
        self.done[0].keeps_guards = !self.index.may_hold_guard(&declared);
    }

    fn parameters(&mut self, data: &FnData) {
        let body = self.state().id;
        let mut index = 0;
        if let Some(self_param) = &data.def.self_param {
            let own = self
                .types
                .self_ty
                .clone()
                .unwrap_or(Ty::Unknown("self outside an impl"));
            let ty = match &self_param.ty {
                Some(written) => self.index.lower(written, &self.types),
                None if self_param.by_ref => Ty::reference(own),
                None => own,
            };
            let place = self.param_place(body, 0, &"self".into());
            let name = "self".into();
            let owner = self.is_guard_holder(&ty).then(|| self.new_slot(Some(name)));
            if let Some(slot) = owner {
                let resource = self.new_resource(Resource::Given { param: 0 });
                self.op(Op::Make { resource, slot });
            }
            let borrowed = self.borrowed_param(data, 0, name, &ty);
            self.declare(
                name,
                Value {
                    owner,
                    borrowed,
                    ..Value::of(ty).at(place)
                },
                None,
            );
            index = 1;
        }
        dev_assert!(matches!(data.owner, Owner::Module) || self.types.self_ty.is_some());

        for param in &data.def.params {
            let ty = self.index.lower(&param.ty, &self.types);
            let name =
                crate::body::flow::patterns::first_name(&param.pat).unwrap_or_else(|| "_".into());
            let place = self.param_place(body, index, &name);
            let is_guard = self.tracks_as_guard(&ty);
            let slot = (is_guard || self.owns(&ty)).then(|| self.new_slot(Some(name)));
            if let Some(slot) = slot {
                self.make_value(&ty, slot, data.span);
                if is_guard {
                    let resource = self.new_resource(Resource::Given { param: index });
                    self.op(Op::Make { resource, slot });
                }
            }
            self.track_optional_guard(data, index, name, &ty);
            let value = Value {
                owner: slot,
                borrowed: self.borrowed_param(data, index, name, &ty),
                ..Value::of(ty).at(place)
            };
            self.bind(&param.pat, value);
            index += 1;
        }

        for (at, name) in data.def.generics.consts.iter().enumerate() {
            let place = self.param_place(body, FIRST_CONST + position(at), name);
            self.declare(*name, Value::of(Ty::Scalar).at(place), None);
        }
    }
}
