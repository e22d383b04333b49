//! Builds the nodes of a typed tree from a function's code, its points and its notes.

use super::{Detail, FunctionSource, NodeData, NodeKind};
use crate::analysis::workspace::Workspace;
use crate::base::ids::position;
use crate::base::locks::BodyId;
use crate::base::span::{Span, TextRange};
use crate::body::facts::{Body, Point, PointKind};
use crate::body::notes::{Note, Noted};
use crate::project::expansions::Expansions;
use crate::syntax::ir::{
    Arm, BinaryOp, Block, Expr, ExprKind, Literal, MacroArgs, MacroCall, Name, Pat, PathRef,
    SelectBranch, StmtKind, UnaryOp,
};

/// Returns the nodes of a function in pre-order.
pub(super) fn nodes<'w>(
    workspace: &'w Workspace,
    source: &'w FunctionSource,
) -> Box<[NodeData<'w>]> {
    let bodies = workspace.bodies_of(source.id);
    let mut points: Vec<(u32, &Point)> = bodies
        .iter()
        .flat_map(|body| body.points.iter().map(|point| (body.id.part, point)))
        .collect();
    points.sort_by_key(|(_, point)| point.span.range);

    let mut tree = TreeBuilder {
        source,
        expansions: &workspace.trees.expansions,
        bodies,
        points,
        nodes: Vec::new(),
        parent: 0,
        part: 0,
        variables: Vec::new(),
        loops: Vec::new(),
    };
    let block = source.code.decode();
    tree.node(NodeKind::Function, Name::default(), block.range, |tree| {
        for name in &source.params {
            tree.binding(*name, block.range, None);
        }
        tree.block(&block, None);
    });
    tree.nodes.into()
}

struct TreeBuilder<'w> {
    source: &'w FunctionSource,
    expansions: &'w Expansions,
    bodies: &'w [Body],
    /// The points of all bodies with their parts, sorted by range.
    points: Vec<(u32, &'w Point)>,
    nodes: Vec<NodeData<'w>>,
    parent: u32,
    part: u32,
    /// The bindings in scope, innermost last.
    variables: Vec<(Name, u32)>,
    /// The enclosing loops and labelled blocks, innermost last.
    loops: Vec<(Option<Name>, u32)>,
}

impl<'w> TreeBuilder<'w> {
    /// Adds a node, and the children that `fill` adds. Returns the node's index.
    fn node(
        &mut self,
        kind: NodeKind,
        name: Name,
        range: TextRange,
        fill: impl FnOnce(&mut Self),
    ) -> usize {
        let Span {
            file,
            range: extent,
        } = self.expansions.span(self.source.file, range);
        let at = self.nodes.len();
        self.nodes.push(NodeData {
            file,
            kind,
            name,
            extent,
            range: extent,
            ir_range: range,
            detail: Detail::None,
            is_borrowed: false,
            is_dereferenced: false,
            parent: self.parent,
            end: 0,
            link: 0,
            parts: (self.part, self.part),
            point: None,
            notes: &[],
        });

        let parent = std::mem::replace(&mut self.parent, position(at));
        fill(self);
        self.parent = parent;
        self.nodes[at].end = position(self.nodes.len());
        at
    }

    /// Adds a nameless node whose bindings go out of scope at its end.
    fn scope(&mut self, kind: NodeKind, range: TextRange, fill: impl FnOnce(&mut Self)) -> usize {
        let n_variables = self.variables.len();
        let at = self.node(kind, Name::default(), range, fill);
        self.variables.truncate(n_variables);
        at
    }

    /// Adds a node whose children are expressions.
    fn of<'e>(
        &mut self,
        kind: NodeKind,
        name: Name,
        range: TextRange,
        parts: impl IntoIterator<Item = &'e Expr>,
    ) -> usize {
        self.node(kind, name, range, |tree| {
            parts.into_iter().for_each(|part| tree.expr(part));
        })
    }

    /// Returns the range in the file. Code from a macro lies at the macro's call.
    fn placed(&self, range: TextRange) -> TextRange {
        self.expansions.span(self.source.file, range).range
    }

    fn notes_at(&self, range: TextRange) -> &'w [Noted] {
        let notes = &self.source.notes;
        let notes = &notes[notes.partition_point(|noted| noted.range < range)..];
        &notes[..notes.partition_point(|noted| noted.range == range)]
    }

    fn is_disabled(&self, range: TextRange) -> bool {
        let mut notes = self.notes_at(range).iter();
        notes.any(|noted| matches!(noted.note, Note::Disabled))
    }

    /// Returns the point of a node. One span may have several: the closures that a call runs, the
    /// values that it drops, and all code of one macro.
    fn point_of(&self, node: &NodeData<'w>) -> Option<&'w Point> {
        let first = self
            .points
            .partition_point(|(_, point)| point.span.range < node.range);
        let here = self.points[first..].iter();
        let mut here = here.take_while(|(_, point)| point.span.range == node.range);
        let is_call = matches!(node.kind, NodeKind::Call | NodeKind::MethodCall);
        let is_own = |point: &Point| match &point.kind {
            PointKind::Await { .. } => matches!(
                node.kind,
                NodeKind::Await | NodeKind::Select | NodeKind::Macro
            ),
            PointKind::Call(call) if is_call => call.name == node.name,
            PointKind::Call(_) => node.kind == NodeKind::ValueCall,
            PointKind::Acquire(acquisition) => is_call && acquisition.operation == node.name,
            PointKind::Spawn(spawn) => is_call && spawn.function.ends_with(node.name.as_str()),
            _ => false,
        };
        here.find(|(part, point)| *part == self.part && is_own(point))
            .map(|(_, point)| *point)
    }

    fn block(&mut self, block: &Block, label: Option<Name>) {
        self.scope(NodeKind::Block, block.range, |tree| {
            tree.loops.extend(label.map(|_| (label, tree.parent)));
            for stmt in &block.stmts {
                match &stmt.kind {
                    _ if stmt.cfg.is_some() && tree.is_disabled(stmt.range) => {}
                    StmtKind::Expr(expr) => {
                        tree.of(NodeKind::Statement, Name::default(), stmt.range, [expr]);
                    }
                    StmtKind::Let(binding) => {
                        tree.node(NodeKind::Let, Name::default(), stmt.range, |tree| {
                            binding.init.iter().for_each(|init| tree.expr(init));
                            let n_before = tree.variables.len();
                            tree.pattern(&binding.pat, stmt.range);
                            let bound = tree.variables.split_off(n_before);
                            binding
                                .otherwise
                                .iter()
                                .for_each(|block| tree.block(block, None));
                            tree.variables.extend(bound);
                        });
                    }
                }
            }
            block.tail.iter().for_each(|tail| tree.expr(tail));
            tree.loops
                .truncate(tree.loops.len() - usize::from(label.is_some()));
        });
    }

    fn expr(&mut self, expr: &Expr) {
        let (range, nameless) = (expr.range, Name::default());
        let operands = || crate::syntax::walk::operands(&expr.kind);
        let at = match &expr.kind {
            ExprKind::Ref(inner)
            | ExprKind::Deref(inner)
            | ExprKind::Cast { expr: inner, .. }
            | ExprKind::Unary {
                op: UnaryOp::Display | UnaryOp::Debug,
                base: inner,
            } => {
                let at = self.nodes.len();
                self.expr(inner);
                let node = &mut self.nodes[at];
                node.is_dereferenced |= matches!(expr.kind, ExprKind::Deref(_));
                node.is_borrowed = matches!(expr.kind, ExprKind::Ref(_) | ExprKind::Unary { .. });
                return;
            }
            ExprKind::Block { label, block } => return self.block(block, *label),
            ExprKind::Path(path) => self.path(path, range),
            ExprKind::Field { name, .. } => self.of(NodeKind::Field, *name, range, operands()),
            ExprKind::MethodCall {
                method, call_range, ..
            } => {
                let at = self.of(NodeKind::MethodCall, *method, range, operands());
                self.nodes[at].range = self.placed(*call_range);
                at
            }
            ExprKind::Call { callee, args } => match &callee.kind {
                ExprKind::Path(path) if self.variable(path).is_none() => {
                    self.of(NodeKind::Call, last_name(path), range, args)
                }
                _ => self.of(NodeKind::ValueCall, nameless, range, operands()),
            },
            ExprKind::Await(_) => self.of(NodeKind::Await, nameless, range, operands()),
            ExprKind::Try(_) => self.of(NodeKind::Try, nameless, range, operands()),
            ExprKind::Index { .. } => self.of(NodeKind::Index, nameless, range, operands()),
            ExprKind::Return(_) => self.of(NodeKind::Return, nameless, range, operands()),
            ExprKind::Unary { .. } | ExprKind::Binary { .. } => {
                self.of(NodeKind::Operator, operator(&expr.kind), range, operands())
            }
            ExprKind::Assign { left, right } => {
                self.of(NodeKind::Assign, nameless, range, [&**right, left])
            }
            ExprKind::AssignOp { left, right, .. } => {
                self.of(NodeKind::Update, nameless, range, [&**right, left])
            }
            ExprKind::Tuple(_)
            | ExprKind::Array(_)
            | ExprKind::Range(_)
            | ExprKind::Repeat { .. } => self.of(NodeKind::Tuple, nameless, range, operands()),
            ExprKind::Struct { path, fields, rest } => {
                self.node(NodeKind::Struct, last_name(path), range, |tree| {
                    for (name, value) in fields {
                        tree.of(NodeKind::FieldValue, *name, value.range, [value]);
                    }
                    rest.iter().for_each(|rest| tree.expr(rest));
                })
            }
            ExprKind::Literal(literal) => {
                self.of(NodeKind::Literal, literal_name(*literal), range, [])
            }
            ExprKind::Macro(call) => self.macro_call(call, range),
            _ => self.control(expr),
        };
        self.nodes[at].detail = detail(&expr.kind);
        self.nodes[at].notes = self.notes_at(range);
        self.nodes[at].point = self.point_of(&self.nodes[at]);
    }

    fn control(&mut self, expr: &Expr) -> usize {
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
                tree.block(then, None);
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
                tree.expr(cond);
                tree.loop_body(*label, body);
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
                self.nested(NodeKind::Async, range, |tree| tree.block(block, None))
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

    /// Adds a closure or async block. If lowering gave it no body, it becomes unmodelled code.
    fn nested(&mut self, kind: NodeKind, range: TextRange, fill: impl FnOnce(&mut Self)) -> usize {
        let (placed, outer) = (self.placed(range), self.part);
        let parent = BodyId {
            function: self.source.id,
            part: outer,
        };
        let is_taken = |part: u32| {
            self.nodes
                .iter()
                .rev()
                .any(|node| node.parts == (outer, part))
        };
        let is_own = |body: &&Body| {
            body.span.range == placed
                && body.parent == Some(parent)
                && (placed == range || !is_taken(body.id.part))
        };
        let Some(part) = self.bodies.iter().find(is_own).map(|body| body.id.part) else {
            return self.of(NodeKind::Other, Name::default(), range, []);
        };

        let loops = std::mem::take(&mut self.loops);
        let at = self.scope(kind, range, |tree| {
            tree.part = part;
            fill(tree);
        });
        (self.part, self.loops) = (outer, loops);
        self.nodes[at].parts.1 = part;
        at
    }

    fn loop_body(&mut self, label: Option<Name>, body: &Block) {
        self.loops.push((label, self.parent));
        self.block(body, None);
        self.loops.pop();
    }

    fn jump(
        &mut self,
        kind: NodeKind,
        label: Option<Name>,
        value: Option<&Expr>,
        range: TextRange,
    ) -> usize {
        let at = self.of(kind, Name::default(), range, value);
        let is_target = |(own, at): &&(Option<Name>, u32)| match label {
            Some(_) => *own == label,
            None => self.nodes[*at as usize].kind != NodeKind::Block,
        };
        self.nodes[at].link = self.loops.iter().rfind(is_target).map_or(0, |(_, at)| *at);
        at
    }

    fn arm(&mut self, arm: &Arm) {
        if arm.cfg.is_none() || !self.is_disabled(arm.body.range) {
            self.scope(NodeKind::Arm, arm.body.range, |tree| {
                tree.pattern(&arm.pat, arm.body.range);
                arm.guard.iter().for_each(|guard| tree.expr(guard));
                tree.expr(&arm.body);
            });
        }
    }

    fn macro_call(&mut self, call: &MacroCall, range: TextRange) -> usize {
        let name = call.path.last().copied().unwrap_or_default();
        match &call.args {
            MacroArgs::Exprs(exprs) => self.of(NodeKind::Macro, name, range, exprs),
            MacroArgs::Block(block) => {
                self.node(NodeKind::Macro, name, range, |tree| tree.block(block, None))
            }
            MacroArgs::Select(branches) => self.scope(NodeKind::Select, range, |tree| {
                branches.iter().for_each(|branch| tree.select_arm(branch));
            }),
            MacroArgs::Matches(arm, scrutinee) => self.scope(NodeKind::Matches, range, |tree| {
                tree.expr(scrutinee);
                tree.pattern(&arm.pat, range);
                arm.guard.iter().for_each(|guard| tree.expr(guard));
            }),
            MacroArgs::Unread => self.of(NodeKind::Other, name, range, []),
        }
    }

    fn select_arm(&mut self, branch: &SelectBranch) {
        let range = branch.future.as_ref().unwrap_or(&branch.body).range;
        self.scope(NodeKind::SelectArm, range, |tree| {
            if let Some(future) = &branch.future {
                tree.expr(future);
                tree.pattern(branch.pat.as_ref().unwrap_or(&Pat::Wild), range);
                branch.cond.iter().for_each(|cond| tree.expr(cond));
            }
            tree.expr(&branch.body);
        });
    }

    /// Returns the binding that a path names, if it is a local variable.
    fn variable(&self, path: &PathRef) -> Option<u32> {
        let ([only], None) = (path.segments.as_slice(), &path.qself) else {
            return None;
        };
        let found = self.variables.iter().rfind(|(name, _)| *name == only.name);
        found.map(|(_, at)| *at)
    }

    fn path(&mut self, path: &PathRef, range: TextRange) -> usize {
        let binding = self.variable(path);
        let kind = binding.map_or(NodeKind::Path, |_| NodeKind::Variable);
        let at = self.of(kind, last_name(path).as_written(), range, []);
        self.nodes[at].link = binding.unwrap_or_default();
        at
    }

    fn binding(&mut self, name: Name, range: TextRange, sub: Option<&Pat>) {
        let at = self.node(NodeKind::Binding, name.as_written(), range, |tree| {
            sub.into_iter().for_each(|sub| tree.pattern(sub, range));
        });
        self.variables.push((name, position(at)));
    }

    /// Adds a pattern. Only bindings have a range of their own, so the others get `around`.
    fn pattern(&mut self, pat: &Pat, around: TextRange) {
        let (kind, name, parts): (NodeKind, Name, Vec<&Pat>) = match pat {
            Pat::Ref(inner) | Pat::Typed(inner, _) => return self.pattern(inner, around),
            Pat::Bind { name, .. } if name.starts_with(char::is_uppercase) => {
                (NodeKind::Pattern, *name, Vec::new())
            }
            Pat::Bind {
                name, sub, range, ..
            } => return self.binding(*name, *range, sub.as_deref()),
            Pat::Wild | Pat::Rest => (NodeKind::Wildcard, Name::default(), Vec::new()),
            Pat::Literal => (NodeKind::Literal, Name::default(), Vec::new()),
            Pat::Path(path) => (NodeKind::Pattern, last_name(path), Vec::new()),
            Pat::Tuple(parts) | Pat::Slice(parts) => {
                (NodeKind::Pattern, Name::default(), parts.iter().collect())
            }
            Pat::Or(parts) => (NodeKind::Pattern, "|".into(), parts.iter().collect()),
            Pat::TupleStruct { path, elems } => {
                (NodeKind::Pattern, last_name(path), elems.iter().collect())
            }
            Pat::Struct { path, fields } => {
                let parts = fields.iter().map(|(_, part)| part).collect();
                (NodeKind::Pattern, last_name(path), parts)
            }
        };
        self.node(kind, name, around, |tree| {
            parts
                .into_iter()
                .for_each(|part| tree.pattern(part, around));
        });
    }
}

fn last_name(path: &PathRef) -> Name {
    path.segments
        .last()
        .map(|last| last.name)
        .unwrap_or_default()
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
            BinaryOp::Order => "<".into(),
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
        Literal::Str | Literal::Bytes | Literal::Scalar | Literal::Integer(_) => Name::default(),
    }
}

fn detail(kind: &ExprKind) -> Detail {
    match kind {
        ExprKind::Literal(Literal::One) => Detail::Integer(1),
        ExprKind::Literal(Literal::Integer(value)) => Detail::Integer(*value),
        ExprKind::Binary { op, .. } | ExprKind::AssignOp { op, .. } => Detail::Operator(*op),
        ExprKind::Async { is_move: true, .. } => Detail::Move,
        ExprKind::Closure(def) if def.is_move => Detail::Move,
        _ => Detail::None,
    }
}
