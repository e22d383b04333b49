//! Fills the side tables of a typed body while its control-flow graph is built.
//!
//! The graph then has a mark before and after each expression, at which `solve` reports the guards.

use crate::base::ids::FnId;
use crate::body::facts::BodyKind;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::exprs::merged;
use crate::body::flow::graph::{Moment, Op, RawBody};
use crate::body::typed::{
    BodyBuilder, Detail, ExprId, ExprRef, Inferred, NodeKind, SourceMap, SyntaxPtr, TypedBody,
    parameters,
};
use crate::syntax::ir::{BinaryOp, Block, Code, Expr, ExprKind, Literal, PathRef};
use crate::types::Ty;
use crate::types::index::{Def, Index, ModuleId};
use crate::types::infer::TypeScope;
use crate::types::resolve::Namespace;

/// The first `BodyId::part` of the bodies in a static's initialiser. No function has this many
/// bodies.
const FIRST_PART_OF_STATIC: u32 = 1 << 24;

/// The use of the graph that inference builds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Where the analysis has no rule, guards have the longest possible scope. Branches that a
    /// constant condition never takes are left out.
    Proof,
    /// The graph is that of the lints, with further marks inside each block.
    Positions,
}

/// A typed body whose side tables are being filled.
pub(crate) struct Inference {
    body: TypedBody,
    source_map: SourceMap,
    purpose: Purpose,
    /// The innermost expression that is being lowered.
    current: Option<ExprId>,
    /// The expression that was completed last.
    last: ExprId,
}

impl Index {
    pub(crate) fn body_builder<'a>(
        &'a self,
        module: ModuleId,
        source_map: Option<&'a mut SourceMap>,
    ) -> BodyBuilder<'a> {
        BodyBuilder::new(
            &self.expansions,
            self.module(module).file,
            &self.crate_of(module).cfg,
            source_map,
        )
    }
}

/// Returns the typed body of a function, and the graphs that refer to it.
pub(crate) fn infer_function(
    index: &Index,
    id: FnId,
    purpose: Purpose,
) -> (TypedBody, Vec<RawBody>) {
    let (data, mut source_map) = (index.fn_data(id), SourceMap::default());
    let block = data.def.body.as_ref().map(Code::decode).unwrap_or_default();
    let body = index
        .body_builder(data.module, Some(&mut source_map))
        .function(&parameters(&data.def), &block);
    Builder::new(index, id, data).infer(body, source_map, purpose, |builder| {
        if data.def.body.is_some() {
            builder.function_body(&block);
        }
    })
}

/// Returns the typed body of a static's initialiser. It counts as part of the function `user`,
/// which may be the first to access the static.
pub(crate) fn infer_static(index: &Index, id: u32, user: FnId) -> TypedBody {
    let (data, mut source_map) = (&index.statics[id as usize], SourceMap::default());
    let init = data.def.init.as_ref().map(Code::decode).unwrap_or_default();
    let body = index
        .body_builder(data.module, Some(&mut source_map))
        .initialiser(&init);
    if data.def.init.is_none() {
        return body;
    }

    let mut builder = Builder::new(index, user, index.fn_data(user));
    builder.types = TypeScope::of_module(data.module);
    builder.file = index.module(data.module).file;
    builder.n_parts = FIRST_PART_OF_STATIC;
    builder.enter(BodyKind::Closure, builder.span(init.range));
    builder
        .infer(body, source_map, Purpose::Proof, |builder| {
            _ = builder.expr(&init)
        })
        .0
}

impl Builder<'_> {
    fn infer(
        mut self,
        body: TypedBody,
        source_map: SourceMap,
        purpose: Purpose,
        lower: impl FnOnce(&mut Self),
    ) -> (TypedBody, Vec<RawBody>) {
        self.inference = Some(Inference {
            body,
            source_map,
            purpose,
            current: None,
            last: 0,
        });
        lower(&mut self);
        (self.inference.expect("it was set above").body, self.done)
    }

    /// Lowers an expression in evaluation order.
    pub(crate) fn expr(&mut self, expr: &Expr) -> Value {
        let Some(expr) = self.compiled(expr) else {
            return Value::unit();
        };
        let is_awaited = self.awaiting;
        let value = self.evaluate(SyntaxPtr::Expr(expr), |builder| {
            if let (Some(_), ExprKind::Path(path)) = (&builder.inference, &expr.kind) {
                builder.record_path(path);
            }
            builder.expr_by_kind(expr)
        });
        self.note_value(expr, &value, is_awaited);
        value
    }

    pub(super) fn is_proving(&self) -> bool {
        self.inference
            .as_ref()
            .is_some_and(|inference| inference.purpose == Purpose::Proof)
    }

    /// Runs `lower`, and records its value as that of the node for `ptr`.
    pub(super) fn evaluate(
        &mut self,
        ptr: SyntaxPtr,
        lower: impl FnOnce(&mut Self) -> Value,
    ) -> Value {
        let Some(inference) = &mut self.inference else {
            return lower(self);
        };
        // Only the results of `matches!` are made up, and so have no node.
        let Some(&id) = inference.source_map.get(&ptr) else {
            return lower(self);
        };
        dev_assert!(
            !inference.body.at(id).is_evaluated(),
            "code is lowered once"
        );
        let outer = inference.current.replace(id);

        self.mark(id, Moment::Before, &Value::unit());
        let value = lower(self);
        self.mark(id, Moment::After, &value);
        self.complete(id, outer, &value);
        value
    }

    fn complete(&mut self, id: ExprId, outer: Option<ExprId>, value: &Value) {
        let is_generic =
            !self.types.generics.is_empty() || matches!(self.types.self_ty, Some(Ty::Param(..)));
        let ty = if is_generic {
            value.ty.clone()
        } else {
            without_params(&value.ty)
        };
        let Some(inference) = &mut self.inference else {
            return;
        };
        (inference.current, inference.last) = (outer, id);
        let constant = constant_of(self.index, inference.body.at(id));
        self.update(id, |inferred| {
            inferred.value = Value {
                ty,
                ..value.clone()
            };
            inferred.constant = constant;
        });
    }

    fn mark(&mut self, expr: ExprId, moment: Moment, value: &Value) {
        self.op(Op::Mark {
            expr,
            moment,
            owners: value.slots().into(),
        });
    }

    /// Marks the start or the end of a block's code, if positions are asked for.
    pub(super) fn mark_block(&mut self, block: &Block, moment: Moment) {
        if let Some(inference) = &self.inference
            && inference.purpose == Purpose::Positions
            && let Some(&id) = inference.source_map.get(&SyntaxPtr::Block(block))
        {
            self.update(id, |_| {});
            self.mark(id, moment, &Value::unit());
        }
    }

    fn update(&mut self, id: ExprId, change: impl FnOnce(&mut Inferred)) {
        let body = self.state().id;
        if let Some(inference) = &mut self.inference {
            change(inference.body.inferred_mut(id, body));
        }
    }

    /// Updates the results for the expression that is being lowered.
    pub(super) fn record(&mut self, change: impl FnOnce(&mut Inferred)) {
        if let Some(id) = self
            .inference
            .as_ref()
            .and_then(|inference| inference.current)
        {
            self.update(id, change);
        }
    }

    fn record_path(&mut self, path: &PathRef) {
        if let ([only], None) = (&path.segments[..], &path.qself)
            && self.peek(&only.name).is_some()
        {
            if let Some(Inference {
                body,
                current: Some(id),
                ..
            }) = &mut self.inference
            {
                body.resolve_to_variable(*id);
            }
        } else if let Some(found) =
            self.index
                .resolve_path(self.types.module, path, Namespace::Values)
            && let Def::Static(id) = found.def
        {
            self.record(|inferred| inferred.static_id = Some(id));
        }
    }

    /// Returns the constant `bool` value of the last lowered expression, if a proof may rely on it.
    pub(super) fn last_constant(&self) -> Option<bool> {
        let inference = self.inference.as_ref().filter(|_| self.is_proving())?;
        inference.body.at(inference.last).constant
    }

    /// Fills in the unknown parts of the last lowered expression's type. `declared` is the type of
    /// the variable that the expression initialises.
    pub(super) fn record_declared(&mut self, declared: &Ty) {
        if let Some(inference) = &self.inference {
            self.update(inference.last, |init| {
                init.value.ty = merged(init.value.ty.clone(), without_params(declared))
            });
        }
    }
}

/// Returns the value of a `bool` expression that is the same in every run.
fn constant_of(index: &Index, expr: ExprRef<'_>) -> Option<bool> {
    let mut parts = expr.subexpressions().map(|part| part.constant);
    match expr.detail() {
        Detail::Literal(Literal::Bool(value)) => Some(*value),
        Detail::Binary(op @ (BinaryOp::And | BinaryOp::Or)) => {
            let (decides, both) = (Some(*op == BinaryOp::Or), [parts.next()?, parts.next()?]);
            if both.contains(&decides) {
                decides
            } else {
                both[0].and(both[1])
            }
        }
        _ if expr.is_not() => parts.next()?.map(|value| !value),
        _ if expr.is_plain_block() => parts.last()?,
        _ if expr.kind() == NodeKind::Variable => expr.fixed_value()?.constant,
        _ => {
            let def = &index.statics[expr.static_id? as usize].def;
            def.init
                .as_ref()
                .and_then(Code::flag)
                .filter(|_| def.is_const)
        }
    }
}

/// Replaces type parameters that a callee left unbound, as in the result of `Vec::new()`, with
/// unknown types.
fn without_params(ty: &Ty) -> Ty {
    let all = |types: &[Ty]| types.iter().map(without_params).collect();
    match ty {
        Ty::Param(..) => Ty::Unknown("inferred type argument"),
        Ty::Adt(id, args) => Ty::Adt(*id, all(args)),
        Ty::Outside(path, args) => Ty::Outside(*path, all(args)),
        Ty::Tuple(parts) => Ty::Tuple(all(parts)),
        Ty::Ref(inner) => Ty::reference(without_params(inner)),
        Ty::Slice(inner) => Ty::Slice(without_params(inner).into()),
        other => other.clone(),
    }
}
