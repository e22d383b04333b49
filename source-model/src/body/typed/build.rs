//! Builds the arena of a typed body from the IR, and resolves its variables and jumps.

mod patterns;

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::{Detail, ExprId, Inferred, NodeData, NodeKind, TypedBody};
use crate::base::cfg::{CfgExpr, CfgSet};
use crate::base::ids::position;
use crate::base::locks::BodyId;
use crate::base::span::{FileId, TextRange};
use crate::project::expansions::Expansions;
use crate::syntax::ir::{
    Arm, BinaryOp, Block, Expr, ExprKind, FnDef, Literal, MacroArgs, MacroCall, Name, Pat, PathRef,
    SelectBranch, Stmt, StmtKind, TypeRef, UnaryOp,
};
use crate::syntax::lower::literals::hash;
use crate::syntax::walk::{bindings_of, operands};

/// The identity of a piece of decoded IR. A range is none, because a macro can repeat its argument.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum SyntaxPtr {
    Expr(*const Expr),
    Stmt(*const Stmt),
    Block(*const Block),
    Arm(*const Arm),
    Branch(*const SelectBranch),
}

/// The node of each piece of IR. It is valid while that IR lives and does not move.
pub(crate) type SourceMap = FxHashMap<SyntaxPtr, ExprId>;

/// A variable that the parameters of a function bind.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Parameter {
    Whole(Name),
    /// The first variable of a pattern, which stands for its parameter.
    First(Name),
    Further(Name),
}

/// The state of building one arena.
pub(crate) struct BodyBuilder<'a> {
    body: TypedBody,
    cfg: &'a CfgSet,
    source_map: Option<&'a mut SourceMap>,
    parent: ExprId,
    /// The bindings in scope, innermost last.
    variables: Vec<(Name, ExprId)>,
    /// The enclosing loops and labelled blocks, innermost last.
    loops: Vec<(Option<Name>, ExprId)>,
}

/// Returns one variable for each parameter, starting with `self`, and then the further ones.
pub(crate) fn parameters(def: &FnDef) -> Box<[Parameter]> {
    let (mut all, mut further) = (
        Vec::with_capacity(def.params.len() + usize::from(def.self_param.is_some())),
        Vec::new(),
    );
    all.extend(
        def.self_param
            .iter()
            .map(|_| Parameter::Whole("self".into())),
    );
    for param in &def.params {
        let pat = if let Pat::Ref(inner) = &param.pat {
            inner
        } else {
            &param.pat
        };
        if let Pat::Bind {
            name, sub: None, ..
        } = *pat
        {
            all.push(Parameter::Whole(name));
            continue;
        }
        let mut names = bindings_of(&param.pat).into_iter();
        all.push(Parameter::First(names.next().unwrap_or_default()));
        further.extend(names.map(Parameter::Further));
    }
    all.append(&mut further);
    all.into()
}

impl<'a> BodyBuilder<'a> {
    pub(crate) fn new(
        expansions: &Arc<Expansions>,
        file: FileId,
        cfg: &'a CfgSet,
        source_map: Option<&'a mut SourceMap>,
    ) -> BodyBuilder<'a> {
        let body = TypedBody {
            nodes: Vec::with_capacity(64),
            segments: Vec::new(),
            inferred: vec![Inferred::blank(BodyId::default())],
            file,
            expansions: Arc::clone(expansions),
        };
        BodyBuilder {
            body,
            cfg,
            source_map,
            parent: 0,
            variables: Vec::new(),
            loops: Vec::new(),
        }
    }

    pub(crate) fn function(mut self, parameters: &[Parameter], block: &Block) -> TypedBody {
        self.scope(NodeKind::Function, block.range, |tree| {
            for parameter in parameters {
                let (Parameter::Whole(name) | Parameter::First(name) | Parameter::Further(name)) =
                    parameter;
                let id = tree.binding(*name, block.range, None);
                tree.data(id).is_hidden = matches!(parameter, Parameter::Further(_));
                if let Parameter::Whole(_) = parameter {
                    tree.data(id).detail = Detail::Binding {
                        is_ref: false,
                        is_mutable: false,
                    };
                }
            }
            tree.block(block);
        });
        self.body.nodes.shrink_to_fit();
        self.body
    }

    /// Builds the initialiser of a static, as the only child of a `Function`.
    pub(crate) fn initialiser(mut self, init: &Expr) -> TypedBody {
        self.of(NodeKind::Function, Name::default(), init.range, [init]);
        self.body
    }

    fn data(&mut self, id: ExprId) -> &mut NodeData {
        &mut self.body.nodes[id as usize]
    }

    fn detailed(&mut self, id: ExprId, detail: Detail) -> ExprId {
        self.data(id).detail = detail;
        id
    }

    /// Maps a piece of IR to the node that is added next.
    fn map_next(&mut self, ptr: SyntaxPtr) {
        if let Some(source_map) = &mut self.source_map {
            source_map.insert(ptr, position(self.body.nodes.len()));
        }
    }

    /// Adds a node, and the children that `fill` adds.
    fn node(
        &mut self,
        kind: NodeKind,
        name: Name,
        range: TextRange,
        fill: impl FnOnce(&mut Self),
    ) -> ExprId {
        let id = position(self.body.nodes.len());
        let parent = std::mem::replace(&mut self.parent, id);
        let is_hidden = matches!(
            kind,
            NodeKind::Borrow
                | NodeKind::Deref
                | NodeKind::Cast
                | NodeKind::Formatted
                | NodeKind::Disabled
        );
        self.body.nodes.push(NodeData {
            kind,
            is_hidden,
            name,
            range,
            detail: Detail::None,
            parent,
            rest: 0,
            end: 0,
            link: 0,
            inferred_idx: 0,
        });
        fill(self);
        self.parent = parent;
        self.data(id).end = position(self.body.nodes.len());
        id
    }

    /// Adds a nameless node whose bindings go out of scope at its end.
    fn scope(&mut self, kind: NodeKind, range: TextRange, fill: impl FnOnce(&mut Self)) -> ExprId {
        let n_variables = self.variables.len();
        let id = self.node(kind, Name::default(), range, fill);
        self.variables.truncate(n_variables);
        id
    }

    /// Adds a node whose children are expressions.
    fn of<'e>(
        &mut self,
        kind: NodeKind,
        name: Name,
        range: TextRange,
        parts: impl IntoIterator<Item = &'e Expr>,
    ) -> ExprId {
        self.node(kind, name, range, |tree| {
            parts.into_iter().for_each(|part| tree.expr(part));
        })
    }

    /// Runs `fill` with only the first `n_variables` in scope.
    fn seeing_only(&mut self, n_variables: usize, fill: impl FnOnce(&mut Self)) {
        let later = self.variables.split_off(n_variables);
        fill(self);
        self.variables.extend(later);
    }

    /// Runs `fill`, below a `Disabled` node if `cfg` is false.
    fn under_cfg(&mut self, cfg: Option<&CfgExpr>, range: TextRange, fill: impl FnOnce(&mut Self)) {
        let Some(predicate) = cfg.filter(|predicate| !self.cfg.matches(predicate)) else {
            return fill(self);
        };
        let id = self.scope(NodeKind::Disabled, range, fill);
        self.detailed(id, Detail::Cfg(Box::new(predicate.clone())));
        self.body.hide_descendants(id);
    }

    fn block(&mut self, block: &Block) {
        self.labelled_block(block, None, block.range);
    }

    fn labelled_block(&mut self, block: &Block, label: Option<Name>, range: TextRange) -> ExprId {
        self.map_next(SyntaxPtr::Block(block));
        let n_loops = self.loops.len();
        let id = self.scope(NodeKind::Block, range, |tree| {
            tree.loops.extend(label.map(|_| (label, tree.parent)));
            for stmt in &block.stmts {
                tree.map_next(SyntaxPtr::Stmt(stmt));
                tree.under_cfg(stmt.cfg.as_ref(), stmt.range, |tree| tree.statement(stmt));
            }
            block.tail.iter().for_each(|tail| tree.expr(tail));
        });
        self.loops.truncate(n_loops);
        self.detailed(
            id,
            Detail::Block {
                scope: block.scope,
                is_labelled: label.is_some(),
            },
        )
    }

    fn statement(&mut self, stmt: &Stmt) {
        let id = match &stmt.kind {
            StmtKind::Expr(expr) => {
                self.of(NodeKind::Statement, Name::default(), stmt.range, [expr])
            }
            StmtKind::Let(binding) => {
                self.node(NodeKind::Let, Name::default(), stmt.range, |tree| {
                    binding.init.iter().for_each(|init| tree.expr(init));
                    let n_before = tree.variables.len();
                    match (&binding.pat, &binding.otherwise) {
                        // An irrefutable name is a variable, also with a capital letter.
                        (
                            Pat::Bind {
                                name,
                                by_ref,
                                mutable,
                                sub: None,
                                range,
                            },
                            None,
                        ) => {
                            let id = tree.binding(*name, *range, None);
                            tree.detailed(
                                id,
                                Detail::Binding {
                                    is_ref: *by_ref,
                                    is_mutable: *mutable,
                                },
                            )
                        }
                        (pat, _) => tree.pattern(pat, stmt.range),
                    };
                    if let Some(otherwise) = &binding.otherwise {
                        tree.seeing_only(n_before, |tree| tree.block(otherwise));
                    }
                })
            }
        };
        if let Some(predicate) = &stmt.cfg {
            self.detailed(id, Detail::Cfg(Box::new(predicate.clone())));
        }
    }

    fn expr(&mut self, expr: &Expr) {
        self.map_next(SyntaxPtr::Expr(expr));
        let (range, nameless) = (expr.range, Name::default());
        let id = match &expr.kind {
            ExprKind::Cfg(predicate, base) => {
                return self.under_cfg(Some(predicate), range, |tree| tree.expr(base));
            }
            ExprKind::Ref(base) => self.of(NodeKind::Borrow, nameless, range, [&**base]),
            ExprKind::Deref(base) => self.of(NodeKind::Deref, nameless, range, [&**base]),
            ExprKind::Cast { expr, .. } => self.of(NodeKind::Cast, nameless, range, [&**expr]),
            ExprKind::Await(base) => self.of(NodeKind::Await, nameless, range, [&**base]),
            ExprKind::Try(base) => self.of(NodeKind::Try, nameless, range, [&**base]),
            ExprKind::Field { name, base } => self.of(NodeKind::Field, *name, range, [&**base]),
            ExprKind::Unary {
                op: UnaryOp::Display | UnaryOp::Debug,
                base,
            } => self.of(NodeKind::Formatted, nameless, range, [&**base]),
            ExprKind::Block { label, block } => self.labelled_block(block, *label, range),
            ExprKind::Path(path) => self.path(path, range),
            ExprKind::MethodCall {
                method,
                receiver,
                args,
                ..
            } => self.of(
                NodeKind::MethodCall,
                *method,
                range,
                [&**receiver].into_iter().chain(args),
            ),
            ExprKind::Call { callee, args } => self.call(callee, args, range),
            ExprKind::Index { base, index } => {
                self.of(NodeKind::Index, nameless, range, [&**base, index])
            }
            ExprKind::Return(value) => self.of(NodeKind::Return, nameless, range, value.as_deref()),
            ExprKind::Unary { .. } | ExprKind::Binary { .. } => self.of(
                NodeKind::Operator,
                operator(&expr.kind),
                range,
                operands(&expr.kind),
            ),
            ExprKind::Assign { left, right } => {
                self.of(NodeKind::Assign, nameless, range, [&**right, left])
            }
            ExprKind::AssignOp { left, right, .. } => {
                self.of(NodeKind::Update, nameless, range, [&**right, left])
            }
            ExprKind::Tuple(_)
            | ExprKind::Array(_)
            | ExprKind::Range(..)
            | ExprKind::Repeat { .. } => {
                self.of(NodeKind::Tuple, nameless, range, operands(&expr.kind))
            }
            ExprKind::Struct { path, fields, rest } => {
                let id = self.node(NodeKind::Struct, path.name(), range, |tree| {
                    for (name, value) in fields {
                        tree.of(NodeKind::FieldValue, *name, value.range, [value]);
                    }
                    rest.iter().for_each(|rest| tree.expr(rest));
                });
                self.with_path(id, path)
            }
            ExprKind::Literal(literal) => {
                self.of(NodeKind::Literal, literal_name(*literal), range, [])
            }
            ExprKind::Macro(call) => self.macro_call(call, range),
            _ => self.control(expr),
        };
        self.data(id).rest = match &expr.kind {
            ExprKind::Path(path) => hash(path),
            ExprKind::MethodCall { turbofish, .. } => hash(turbofish),
            ExprKind::Cast { ty, .. } => hash(ty),
            ExprKind::Range(_, form) => hash(form),
            _ => 0,
        };
        if let Some(detail) = detail(&expr.kind) {
            self.detailed(id, detail);
        }
    }

    fn call(&mut self, callee: &Expr, args: &[Expr], range: TextRange) -> ExprId {
        let (kind, name) = match &callee.kind {
            ExprKind::Path(path) if self.variable(path).is_none() => (NodeKind::Call, path.name()),
            _ => (NodeKind::ValueCall, Name::default()),
        };
        let id = self.of(kind, name, range, [callee].into_iter().chain(args));
        self.data(id + 1).is_hidden |= kind == NodeKind::Call;
        id
    }

    fn control(&mut self, expr: &Expr) -> ExprId {
        let range = expr.range;
        match &expr.kind {
            ExprKind::Let { pat, expr } => {
                self.node(NodeKind::Matches, Name::default(), range, |tree| {
                    tree.expr(expr);
                    tree.pattern(pat, range);
                })
            }
            ExprKind::If {
                cond,
                then,
                otherwise,
            } => self.scope(NodeKind::If, range, |tree| {
                let n_variables = tree.variables.len();
                tree.expr(cond);
                tree.block(then);
                tree.variables.truncate(n_variables);
                otherwise.iter().for_each(|otherwise| tree.expr(otherwise));
            }),
            ExprKind::Match { scrutinee, arms } => self.scope(NodeKind::Match, range, |tree| {
                tree.expr(scrutinee);
                arms.iter().for_each(|arm| tree.arm(arm));
            }),
            ExprKind::Loop { label, body } => {
                self.scope(NodeKind::Loop, range, |tree| tree.loop_body(*label, body))
            }
            ExprKind::While { label, cond, body } => self.scope(NodeKind::While, range, |tree| {
                // A labelled jump in the condition can name this loop.
                tree.loops.push((*label, tree.parent));
                tree.expr(cond);
                tree.block(body);
                tree.loops.pop();
            }),
            ExprKind::For {
                label,
                pat,
                iter,
                body,
            } => self.scope(NodeKind::For, range, |tree| {
                tree.expr(iter);
                tree.pattern(pat, iter.range);
                tree.loop_body(*label, body);
            }),
            ExprKind::Break { label, value } => {
                self.jump(NodeKind::Break, *label, value.as_deref(), range)
            }
            ExprKind::Continue { label } => self.jump(NodeKind::Continue, *label, None, range),
            ExprKind::Async { block, .. } => {
                self.nested(NodeKind::Async, range, |tree| tree.block(block))
            }
            ExprKind::Closure(def) => self.nested(NodeKind::Closure, def.range, |tree| {
                for param in &def.params {
                    tree.pattern(&param.pat, range);
                }
                tree.expr(&def.body);
            }),
            _ => self.of(NodeKind::Other, Name::default(), range, []),
        }
    }

    fn loop_body(&mut self, label: Option<Name>, body: &Block) {
        self.loops.push((label, self.parent));
        self.block(body);
        self.loops.pop();
    }

    fn select_arm(&mut self, branch: &SelectBranch) {
        let range = branch.future.as_ref().unwrap_or(&branch.body).range;
        self.scope(NodeKind::SelectArm, range, |tree| {
            if let Some(future) = &branch.future {
                tree.expr(future);
                let n_before = tree.variables.len();
                tree.pattern(branch.pat.as_ref().unwrap_or(&Pat::Wild), range);
                if let Some(cond) = &branch.cond {
                    tree.seeing_only(n_before, |tree| tree.expr(cond));
                }
            }
            tree.expr(&branch.body);
        });
    }

    /// Returns the binding that a path names, if it is a local variable.
    fn variable(&self, path: &PathRef) -> Option<ExprId> {
        let ident = path.ident()?;
        let found = self.variables.iter().rfind(|(name, _)| *name == ident);
        found.map(|(_, id)| *id)
    }

    /// Adds a closure or async block, which no jump can leave.
    fn nested(&mut self, kind: NodeKind, range: TextRange, fill: impl FnOnce(&mut Self)) -> ExprId {
        let loops = std::mem::take(&mut self.loops);
        let id = self.scope(kind, range, fill);
        self.loops = loops;
        id
    }

    fn jump(
        &mut self,
        kind: NodeKind,
        label: Option<Name>,
        value: Option<&Expr>,
        range: TextRange,
    ) -> ExprId {
        let id = self.of(kind, Name::default(), range, value);
        let target = self.loops.iter().rfind(|(declared, outer)| match label {
            Some(_) => *declared == label,
            None => self.body.at(*outer).is_loop(),
        });
        self.data(id).link = target.map_or(0, |(_, outer)| *outer);
        id
    }

    fn arm(&mut self, arm: &Arm) {
        self.map_next(SyntaxPtr::Arm(arm));
        self.under_cfg(arm.cfg.as_ref(), arm.body.range, |tree| {
            tree.scope(NodeKind::Arm, arm.body.range, |tree| {
                tree.pattern(&arm.pat, arm.body.range);
                arm.guard.iter().for_each(|guard| tree.expr(guard));
                tree.expr(&arm.body);
            });
        });
    }

    fn macro_call(&mut self, call: &MacroCall, range: TextRange) -> ExprId {
        let name = call.path.last().copied().unwrap_or_default();
        match &call.args {
            MacroArgs::Exprs(exprs) => self.of(NodeKind::Macro, name, range, exprs),
            MacroArgs::Cfg(predicate) => {
                let id = self.of(NodeKind::Macro, name, range, []);
                self.detailed(id, Detail::Cfg(predicate.clone()))
            }
            MacroArgs::Block(block) => {
                let id = self.node(NodeKind::Macro, name, range, |tree| tree.block(block));
                self.detailed(id, Detail::Statements)
            }
            MacroArgs::Select(branches) => {
                let id = self.scope(NodeKind::Select, range, |tree| {
                    for branch in branches {
                        let start = branch.future.as_ref().unwrap_or(&branch.body).range;
                        tree.map_next(SyntaxPtr::Branch(branch));
                        tree.under_cfg(branch.cfg.as_ref(), start.to(branch.body.range), |tree| {
                            tree.select_arm(branch)
                        });
                    }
                });
                let is_biased = branches.iter().any(|branch| branch.is_biased);
                self.detailed(id, Detail::Macro { name, is_biased })
            }
            MacroArgs::Matches(arm, scrutinee) => {
                let id = self.scope(NodeKind::Matches, range, |tree| {
                    tree.expr(scrutinee);
                    tree.pattern(&arm.pat, range);
                    arm.guard.iter().for_each(|guard| tree.expr(guard));
                });
                self.detailed(
                    id,
                    Detail::Macro {
                        name,
                        is_biased: false,
                    },
                )
            }
            MacroArgs::Unread => self.of(NodeKind::Other, name, range, []),
        }
    }

    fn path(&mut self, path: &PathRef, range: TextRange) -> ExprId {
        let name = path.name().as_written();
        let Some(binding) = self.variable(path) else {
            let id = self.of(NodeKind::Path, name, range, []);
            return self.with_path(id, path);
        };
        let id = self.of(NodeKind::Variable, name, range, []);
        self.data(id).link = binding;
        id
    }

    fn with_path(&mut self, id: ExprId, path: &PathRef) -> ExprId {
        let self_type = match path.qself.as_deref() {
            Some(TypeRef::Path(ty)) => &ty.segments[..],
            _ => &[],
        };
        let has_type_args =
            path.qself.is_some() || path.segments.iter().any(|segment| !segment.args.is_empty());
        self.with_segments(
            id,
            self_type
                .iter()
                .chain(&path.segments)
                .map(|segment| segment.name),
            has_type_args,
        )
    }

    fn with_segments(
        &mut self,
        id: ExprId,
        names: impl IntoIterator<Item = Name>,
        has_type_args: bool,
    ) -> ExprId {
        let start = position(self.body.segments.len());
        self.body.segments.extend(names);
        let end = position(self.body.segments.len());
        self.detailed(
            id,
            Detail::Path {
                start,
                end,
                has_type_args,
            },
        )
    }
}

fn operator(kind: &ExprKind) -> Name {
    match kind {
        ExprKind::Unary {
            op: UnaryOp::Not, ..
        } => "!".into(),
        ExprKind::Binary { op, .. } => match op {
            BinaryOp::And => "&&".into(),
            BinaryOp::Or => "||".into(),
            BinaryOp::Eq => "==".into(),
            BinaryOp::Ne => "!=".into(),
            BinaryOp::Lt | BinaryOp::Le | BinaryOp::Gt | BinaryOp::Ge => "<".into(),
            _ => Name::default(),
        },
        _ => Name::default(),
    }
}

fn literal_name(literal: Literal) -> Name {
    match literal {
        Literal::Bool(true) => "true".into(),
        Literal::Bool(false) => "false".into(),
        Literal::One => "1".into(),
        Literal::Str(_) | Literal::Bytes(_) | Literal::Scalar(_) | Literal::Integer(_) => {
            Name::default()
        }
    }
}

fn detail(kind: &ExprKind) -> Option<Detail> {
    Some(match kind {
        ExprKind::Literal(literal) => Detail::Literal(*literal),
        ExprKind::Unary { op, .. } => Detail::Unary(*op),
        ExprKind::Binary { op, .. } | ExprKind::AssignOp { op, .. } => Detail::Binary(*op),
        ExprKind::Async { is_move, .. } => Detail::Closure {
            is_move: *is_move,
            is_async: false,
        },
        ExprKind::Closure(def) => Detail::Closure {
            is_move: def.is_move,
            is_async: def.is_async,
        },
        ExprKind::MethodCall {
            call_range,
            turbofish,
            ..
        } => Detail::Method {
            range: *call_range,
            has_type_args: !turbofish.is_empty(),
        },
        ExprKind::Repeat { .. } => Detail::Repeat,
        ExprKind::Range(..) => Detail::Range,
        _ => return None,
    })
}
