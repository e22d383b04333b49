//! Traces: a record of every expression of a function with its value and callee, in lowering order.
//!
//! Only audits and `held_at` request a trace. The control-flow graph then has a marker before
//! and after each expression. It omits branches that a constant condition never takes.

use rustc_hash::FxHashMap as HashMap;

use crate::base::cfg::CfgExpr;
use crate::base::ids::{FnId, TraitId};
use crate::base::locks::{Acquisition, BodyId};
use crate::base::span::{Span, TextRange};
use crate::body::facts::BodyKind;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::exprs::merged;
use crate::body::flow::graph::{Op, Place, RawBody};
use crate::body::notes::Note;
use crate::syntax::ir::{
    BinaryOp, Code, Expr, ExprKind, Literal, MacroArgs, Name, Pat, PathRef, UnaryOp,
};
use crate::types::Ty;
use crate::types::index::{Def, Index};
use crate::types::infer::TypeScope;
use crate::types::resolve::Namespace;

/// The first `BodyId::part` of the bodies in a static's initialiser. No function has this many
/// bodies.
const FIRST_PART_OF_STATIC: u32 = 1 << 24;

/// The expressions and statements of one function, outer ones first.
#[derive(Debug, Default)]
pub(crate) struct Trace {
    pub(crate) exprs: Vec<Traced>,
    /// The indices of the expressions that are currently being lowered.
    open: Vec<usize>,
    /// Immutable variables that are bound to a constant `bool`.
    constants: HashMap<Name, (Place, bool)>,
    /// The indices of the entries for the insides of blocks, if the trace records those.
    blocks: Option<Vec<usize>>,
}

/// An expression or statement in a trace.
#[derive(Debug)]
pub(crate) struct Traced {
    pub(crate) body: BodyId,
    pub(crate) span: Span,
    /// The range in the IR. Unlike `span`, it tells the parts of an expanded macro apart.
    pub(crate) range: TextRange,
    pub(crate) form: Form,
    pub(crate) value: Value,
    pub(crate) parent: Option<usize>,
    /// The subexpressions in evaluation order. A method's receiver comes first, as does the right
    /// side of an assignment.
    pub(crate) children: Vec<usize>,
    pub(crate) callee: Option<Called>,
    /// The function that a path names, if the function is used as a value.
    pub(crate) named: Option<FnId>,
    /// `true` if a path names a function without code in the workspace, and is used as a value.
    pub(crate) is_outside_function: bool,
    /// The number of parameters of a closure. Its type has them only where a signature was expected.
    pub(crate) n_params: Option<usize>,
    /// The acquisition that the expression performs, with the type of the lock.
    pub(crate) acquires: Option<(Acquisition, Ty)>,
    pub(crate) constant: Option<bool>,
}

/// The kind of an expression or statement.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Form {
    Variable(Name),
    Static(u32),
    /// Any other path, by its last segment.
    Item(Name),
    Field(Name),
    Method(Name),
    Call(Name),
    Macro {
        name: Name,
        is_read: bool,
    },
    Await,
    Try,
    Borrow,
    Deref,
    Not,
    And,
    Or,
    /// Any other operator, or an index.
    Operator,
    /// An argument of a format string.
    Formatted,
    Assign,
    /// A struct, tuple or array expression, or a cast.
    Aggregate,
    /// A closure or async block.
    Closure,
    /// `if` or `match`.
    Branch,
    For,
    While {
        is_let: bool,
    },
    Loop,
    Block,
    /// `return`, `break` or `continue`.
    Exit,
    Literal(Option<bool>),
    Let,
    /// An expression statement, with its enabled `cfg` predicate if it has one.
    Statement(Option<CfgExpr>),
    /// A statement or arm that is disabled by its `cfg` predicate.
    Off(CfgExpr),
    /// Syntax that is not modelled.
    Opaque,
    Other,
}

/// The callee of a call.
#[derive(Clone, Debug)]
pub(crate) enum Called {
    /// A function of the workspace or of a library model.
    Function {
        function: FnId,
        through_trait: Option<TraitId>,
        self_ty: Option<Ty>,
    },
    /// A closure or function pointer, which is the call's first child.
    Value,
    /// An external function of which only the path is known.
    Outside(Name),
    Unknown,
}

/// Lowers a function with a trace.
pub(crate) fn trace_function(index: &Index, id: FnId) -> (Trace, Vec<RawBody>) {
    trace_into(index, id, Trace::default())
}

/// Like [`trace_function`], but adds an entry for the inside of each block. It ends before the
/// block's variables are dropped. The graph keeps the branches of constant conditions, as it does
/// for the lints.
pub(crate) fn trace_with_blocks(index: &Index, id: FnId) -> (Trace, Vec<RawBody>) {
    let trace = Trace {
        blocks: Some(Vec::new()),
        ..Trace::default()
    };
    trace_into(index, id, trace)
}

fn trace_into(index: &Index, id: FnId, trace: Trace) -> (Trace, Vec<RawBody>) {
    let mut builder = Builder::new(index, id, index.fn_data(id));
    builder.trace = Some(trace);
    builder.function_body();
    (builder.trace.unwrap_or_default(), builder.done)
}

/// Lowers a static's initialiser and returns the record of its expressions. The initialiser counts
/// as part of the function `user`, which may be the first to access the static.
pub(crate) fn trace_static(index: &Index, id: u32, user: FnId) -> Trace {
    let data = &index.statics[id as usize];
    let Some(init) = &data.def.init else {
        return Trace::default();
    };
    let mut builder = Builder::new(index, user, index.fn_data(user));
    builder.trace = Some(Trace::default());
    builder.types = TypeScope::of_module(data.module);
    builder.file = index.module(data.module).file;
    builder.n_parts = FIRST_PART_OF_STATIC;
    builder.enter(BodyKind::Closure, builder.span(init.range));
    builder.expr(&init.decode());
    builder.trace.unwrap_or_default()
}

impl Builder<'_> {
    /// Lowers an expression in evaluation order.
    pub(crate) fn expr(&mut self, expr: &Expr) -> Value {
        let is_awaited = self.awaiting;
        let value = self.traced(
            expr.range,
            |builder| builder.form_of(expr),
            |builder| builder.untraced(expr),
        );
        self.note_value(expr, &value, is_awaited);
        value
    }

    /// Returns `true` if the function is lowered for a proof. Where the analysis has no rule, a
    /// proof needs the longest possible guard scope, and a finding the shortest.
    pub(super) fn is_proving(&self) -> bool {
        self.trace.as_ref().is_some_and(|it| it.blocks.is_none())
    }

    /// Runs `lower`, and records its value if a trace is being built.
    pub(super) fn traced(
        &mut self,
        range: TextRange,
        form: impl FnOnce(&Self) -> Form,
        lower: impl FnOnce(&mut Self) -> Value,
    ) -> Value {
        if self.trace.is_none() {
            return lower(self);
        }
        self.open_traced(range, form(self));
        let value = lower(self);
        self.close_traced(&value);
        value
    }

    /// Starts the entry for the inside of a block, if the trace records those.
    pub(super) fn open_block(&mut self, range: TextRange) {
        if let Some(trace) = &mut self.trace
            && let Some(blocks) = &mut trace.blocks
        {
            blocks.push(trace.exprs.len());
            self.open_traced(range, Form::Block);
        }
    }

    /// Ends the entry that `open_block` started.
    pub(super) fn close_block(&mut self, value: &Value) {
        if self.trace.as_ref().is_some_and(|it| it.blocks.is_some()) {
            self.close_traced(value);
        }
    }

    fn open_traced(&mut self, range: TextRange, form: Form) {
        let (body, span) = (self.state().id, self.span(range));
        let Some(trace) = &mut self.trace else { return };
        let (at, parent) = (trace.exprs.len(), trace.open.last().copied());
        let (value, children) = (Value::unit(), Vec::new());

        trace.exprs.push(Traced {
            body,
            span,
            range,
            form,
            value,
            parent,
            children,
            callee: None,
            named: None,
            is_outside_function: false,
            n_params: None,
            acquires: None,
            constant: None,
        });
        parent
            .into_iter()
            .for_each(|parent| trace.exprs[parent].children.push(at));
        trace.open.push(at);
        self.op(Op::Mark {
            expr: at,
            owners: None,
        });
    }

    fn close_traced(&mut self, value: &Value) {
        let Some((at, trace)) = self
            .trace
            .as_mut()
            .and_then(|trace| Some((trace.open.pop()?, trace)))
        else {
            return;
        };

        let is_generic =
            !self.types.generics.is_empty() || matches!(self.types.self_ty, Some(Ty::Param(..)));
        let ty = if is_generic {
            value.ty.clone()
        } else {
            without_params(&value.ty)
        };
        trace.exprs[at].value = Value {
            ty,
            ..value.clone()
        };
        trace.exprs[at].constant = trace.constant_of(self.index, at);

        self.op(Op::Mark {
            expr: at,
            owners: Some(value.slots().into()),
        });
    }

    /// Updates the trace entry of the expression that is being lowered.
    pub(super) fn note_traced(&mut self, note: impl FnOnce(&mut Traced)) {
        if let Some(trace) = &mut self.trace
            && let Some(at) = trace.open.last()
        {
            note(&mut trace.exprs[*at]);
        }
    }

    /// Records code that is disabled by a `cfg` predicate.
    pub(super) fn note_cfg_disabled(&mut self, range: TextRange, predicate: Option<&CfgExpr>) {
        if let Some(predicate) = predicate {
            self.note(range, Note::Disabled);
            self.traced(range, |_| Form::Off(predicate.clone()), |_| Value::unit());
        }
    }

    /// Returns the constant `bool` value of the last lowered expression, if it has one.
    pub(super) fn last_constant(&self) -> Option<bool> {
        let trace = self.trace.as_ref().filter(|it| it.blocks.is_none())?;
        trace.exprs[*trace.exprs[*trace.open.last()?].children.last()?].constant
    }

    /// Fills in the unknown parts of the last lowered expression's type. `declared` is the type of
    /// the variable that the expression initialises.
    pub(super) fn note_declared(&mut self, declared: &Ty) {
        if let Some(trace) = &mut self.trace
            && let Some(&at) = trace
                .open
                .last()
                .and_then(|open| trace.exprs[*open].children.last())
        {
            trace.exprs[at].value.ty =
                merged(trace.exprs[at].value.ty.clone(), without_params(declared));
        }
    }

    /// Records a variable that was just bound to a constant.
    pub(super) fn note_constant(&mut self, pat: &Pat) {
        if let (
            Pat::Bind {
                name,
                mutable: false,
                by_ref: false,
                ..
            },
            Some(constant),
        ) = (pat, self.last_constant())
            && let (Some(local), Some(trace)) = (self.peek(name), &mut self.trace)
        {
            trace.constants.insert(*name, (local.value.place, constant));
        }
    }

    fn form_of(&self, expr: &Expr) -> Form {
        match &expr.kind {
            ExprKind::Path(path) => self.form_of_path(path),
            ExprKind::Field { name, .. } => Form::Field(*name),
            ExprKind::MethodCall { method, .. } => Form::Method(*method),
            ExprKind::Call { callee, .. } => Form::Call(match &callee.kind {
                ExprKind::Path(path) => last_name(path),
                _ => Name::default(),
            }),
            ExprKind::Macro(call) => Form::Macro {
                name: call.path.last().copied().unwrap_or_default(),
                is_read: !matches!(call.args, MacroArgs::Unread),
            },
            ExprKind::Repeat { .. } => Form::Macro {
                name: "vec".into(),
                is_read: true,
            },
            ExprKind::Await(_) => Form::Await,
            ExprKind::Try(_) => Form::Try,
            ExprKind::Ref(_) => Form::Borrow,
            ExprKind::Deref(_) => Form::Deref,
            ExprKind::Unary {
                op: UnaryOp::Not, ..
            } => Form::Not,
            ExprKind::Unary {
                op: UnaryOp::Debug | UnaryOp::Display,
                ..
            } => Form::Formatted,
            ExprKind::Binary {
                op: BinaryOp::And, ..
            } => Form::And,
            ExprKind::Binary {
                op: BinaryOp::Or, ..
            } => Form::Or,
            ExprKind::Unary { .. }
            | ExprKind::Binary { .. }
            | ExprKind::AssignOp { .. }
            | ExprKind::Index { .. } => Form::Operator,
            ExprKind::Assign { .. } => Form::Assign,
            ExprKind::Struct { .. }
            | ExprKind::Tuple(_)
            | ExprKind::Array(_)
            | ExprKind::Cast { .. } => Form::Aggregate,
            ExprKind::Closure(_) | ExprKind::Async { .. } => Form::Closure,
            ExprKind::If { .. } | ExprKind::Match { .. } => Form::Branch,
            ExprKind::For { .. } => Form::For,
            ExprKind::While { cond, .. } => Form::While {
                is_let: matches!(cond.kind, ExprKind::Let { .. }),
            },
            ExprKind::Loop { .. } => Form::Loop,
            ExprKind::Block { label: None, .. } => Form::Block,
            ExprKind::Return(_) | ExprKind::Break { .. } | ExprKind::Continue { .. } => Form::Exit,
            ExprKind::Literal(Literal::Bool(value)) => Form::Literal(Some(*value)),
            ExprKind::Literal(_) => Form::Literal(None),
            ExprKind::Opaque => Form::Opaque,
            ExprKind::Block { .. } | ExprKind::Let { .. } | ExprKind::Range(_) => Form::Other,
        }
    }

    fn form_of_path(&self, path: &PathRef) -> Form {
        let name = last_name(path);
        if path.qself.is_none() && path.segments.len() == 1 && self.peek(&name).is_some() {
            return Form::Variable(name);
        }
        match self
            .index
            .resolve_path(self.types.module, path, Namespace::Values)
            .map(|found| found.def)
        {
            Some(Def::Static(id)) => Form::Static(id),
            _ => Form::Item(name),
        }
    }
}

impl Trace {
    /// Forgets the constant value of a variable that a new declaration shadows.
    pub(super) fn shadow(&mut self, name: Name) {
        self.constants.remove(&name);
    }

    /// Returns `true` if the entry is the inside of a block that is not part of a macro definition.
    pub(crate) fn is_block(&self, at: usize) -> bool {
        let blocks = self.blocks.as_deref().unwrap_or_default();
        blocks.binary_search(&at).is_ok() && self.exprs[at].range.start.call() == 0
    }

    /// Returns the ancestors of an expression, innermost first.
    pub(crate) fn ancestors(&self, at: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(self.exprs[at].parent, |at| self.exprs[*at].parent)
    }

    /// Returns an expression and all of its descendants.
    pub(crate) fn within(&self, at: usize) -> &[Traced] {
        let last =
            std::iter::successors(Some(at), |at| self.exprs[*at].children.last().copied()).last();
        &self.exprs[at..=last.unwrap_or(at)]
    }

    fn constant_of(&self, index: &Index, at: usize) -> Option<bool> {
        let expr = &self.exprs[at];
        let mut parts = expr
            .children
            .iter()
            .map(|child| self.exprs[*child].constant);

        match expr.form {
            Form::Literal(value) => value,
            Form::Not => parts.next()?.map(|value| !value),
            Form::Block => parts.next_back()?,
            Form::And | Form::Or => {
                let (decides, both) = (Some(expr.form == Form::Or), [parts.next()?, parts.next()?]);
                if both.contains(&decides) {
                    decides
                } else {
                    both[0].and(both[1])
                }
            }
            Form::Variable(name) => {
                let (place, value) = self.constants.get(&name)?;
                (place.path.is_some() && *place == expr.value.place).then_some(*value)
            }
            Form::Static(id) => {
                let def = &index.statics[id as usize].def;
                def.init
                    .as_ref()
                    .and_then(Code::flag)
                    .filter(|_| def.is_const)
            }
            _ => None,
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

fn last_name(path: &PathRef) -> Name {
    path.segments
        .last()
        .map(|last| last.name)
        .unwrap_or_default()
}
