//! A typed body with the prover's side table: the guards held before and after each reachable
//! expression.

use std::sync::Arc;

use crate::analysis::guards::solve::solve;
use crate::base::ids::FnId;
use crate::base::locks::Acquisition;
use crate::base::pool::in_pool;
use crate::body::facts::Point;
use crate::body::flow::graph::Moment;
use crate::body::flow::inference::{Purpose, infer_function, infer_static};
use crate::body::typed::{Called, ExprRef, NodeKind, TypedBody};
use crate::syntax::ir::Name;
use crate::types::index::{FnData, Index};
use crate::verify::prover::{DoubtStep, Prover, Subject};

/// A lowered function or static initialiser.
pub(super) struct Lowered {
    pub(super) function: FnId,
    pub(super) item: Name,
    pub(super) typed: TypedBody,
    /// The guards held before and after each expression, by its id.
    pub(super) guards: Vec<Guards>,
    /// The acquisitions, calls, awaits and spawns of each body of the function, indexed by
    /// `BodyId::part`.
    pub(super) points: Vec<Vec<Point>>,
    /// `true` if the function has more guards and values than the analysis tracks.
    pub(super) is_cut_off: bool,
}

/// The guards held before and after one expression.
#[derive(Clone, Default)]
pub(super) struct Guards {
    pub(super) is_live: bool,
    pub(super) before: Vec<Arc<Acquisition>>,
    pub(super) after: Vec<Arc<Acquisition>>,
    /// The guards that the expression's value owns.
    pub(super) owned: Vec<Arc<Acquisition>>,
}

/// A reference to one expression of a lowered function, from which its parent and operands can be
/// reached.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'a> {
    pub(super) prover: &'a Prover<'a>,
    pub(super) lowered: &'a Lowered,
    pub(super) expr: ExprRef<'a>,
}

impl Prover<'_> {
    pub(super) fn lowered(&self, function: FnId) -> Arc<Lowered> {
        let (index, workspace) = (self.index, self.workspace);
        let lower = || {
            let (typed, bodies) = infer_function(index, function, Purpose::Proof);
            let (item, guards) = (
                index.fn_data(function).path,
                vec![Guards::default(); typed.n_nodes()],
            );
            let mut lowered = Lowered {
                function,
                item,
                typed,
                guards,
                points: Vec::new(),
                is_cut_off: false,
            };

            for body in bodies {
                let solved = solve(&workspace.objects.named(body), &workspace.summaries);
                for mark in solved.marks {
                    let guards = &mut lowered.guards[mark.expr as usize];
                    match mark.moment {
                        Moment::Before => (guards.is_live, guards.before) = (true, mark.held),
                        _ => (guards.owned, guards.after) = (mark.owned, mark.held),
                    }
                }
                lowered.is_cut_off |= solved.is_cut_off;
                lowered.points.push(solved.points);
            }
            lowered
        };

        workspace
            .verifier()
            .proved
            .lowered
            .get(function, || Arc::new(in_pool(lower)))
    }

    pub(super) fn lowered_static(&self, id: u32, function: FnId) -> Lowered {
        let index = self.index;
        let typed = in_pool(|| infer_static(index, id, function));

        // Guard scopes are not computed for an initialiser, so each guard counts as held at every
        // other expression.
        let acquired = Vec::from_iter(
            typed
                .evaluated()
                .filter_map(|expr| Some((expr.id, Arc::new(expr.acquires.as_ref()?.0.clone())))),
        );
        let guards = typed
            .root()
            .descendants()
            .map(|expr| {
                let others = acquired.iter().filter(|(id, _)| *id != expr.id);
                Guards {
                    is_live: expr.is_evaluated(),
                    before: others.map(|(_, guard)| Arc::clone(guard)).collect(),
                    ..Guards::default()
                }
            })
            .collect();

        Lowered {
            function,
            item: index.statics[id as usize].path,
            typed,
            guards,
            points: Vec::new(),
            is_cut_off: false,
        }
    }

    /// Returns the expressions that some path reaches.
    pub(super) fn exprs<'a>(&'a self, lowered: &'a Lowered) -> impl Iterator<Item = Cursor<'a>> {
        let live = lowered
            .typed
            .evaluated()
            .filter(|expr| lowered.guards[expr.id as usize].is_live);
        live.map(move |expr| Cursor {
            prover: self,
            lowered,
            expr,
        })
    }
}

impl<'a> std::ops::Deref for Cursor<'a> {
    type Target = ExprRef<'a>;

    fn deref(&self) -> &ExprRef<'a> {
        &self.expr
    }
}

impl<'a> Cursor<'a> {
    pub(super) fn index(self) -> &'a Index {
        self.prover.index
    }

    pub(super) fn guards(self) -> &'a Guards {
        &self.lowered.guards[self.id as usize]
    }

    /// Returns the direct subexpressions. A closure's code is excluded, because it is a separate
    /// body.
    pub(super) fn operands(self) -> impl Iterator<Item = Cursor<'a>> {
        self.subexpressions()
            .filter(move |inner| inner.body == self.body)
            .map(move |inner| self.to(inner))
    }

    pub(super) fn is_first_operand(self, operand: Cursor<'_>) -> bool {
        self.operands()
            .next()
            .is_some_and(|first| first.id == operand.id)
    }

    pub(super) fn to(self, expr: ExprRef<'a>) -> Cursor<'a> {
        Cursor { expr, ..self }
    }

    /// Returns the enclosing expressions within the same body, innermost first.
    pub(super) fn around(self) -> impl Iterator<Item = Cursor<'a>> {
        self.ancestors()
            .filter(|outer| outer.is_evaluated())
            .take_while(move |outer| outer.body == self.body)
            .map(move |outer| self.to(outer))
    }

    /// Returns this expression and all its descendants.
    pub(super) fn parts(self) -> impl Iterator<Item = Cursor<'a>> {
        self.descendants()
            .filter(|part| part.is_evaluated())
            .map(move |part| self.to(part))
    }

    /// Returns `true` if this expression is `outer` or a descendant of it.
    pub(super) fn is_within(self, outer: Cursor<'_>) -> bool {
        outer.contains(self.expr)
    }

    pub(super) fn receiver(self) -> Option<Cursor<'a>> {
        self.operands()
            .next()
            .filter(|_| self.kind() == NodeKind::MethodCall)
    }

    /// Returns the declaration of the function that this expression calls.
    pub(super) fn declaration(self) -> Option<&'a FnData> {
        match self.callee {
            Some(Called::Function { function, .. }) => Some(self.index().fn_data(function)),
            _ => None,
        }
    }

    pub(super) fn is_spawn(self) -> bool {
        self.declaration().is_some_and(|data| data.model.spawn)
    }

    /// Returns `true` if the value is moved into the enclosing expression, or is dropped there.
    pub(super) fn is_moved(self) -> bool {
        let Some(outer) = self.around().next() else {
            return true;
        };
        match outer.kind() {
            NodeKind::Field | NodeKind::Borrow | NodeKind::Deref | NodeKind::Formatted => false,
            _ if outer.is_operator() => false,
            NodeKind::MethodCall if outer.is_first_operand(self) => outer
                .declaration()
                .and_then(|data| data.def.self_param.as_ref())
                .is_some_and(|param| !param.by_ref),
            _ => true,
        }
    }

    /// Returns the name by which reports refer to this expression.
    pub(super) fn name(self) -> Name {
        if let Some(id) = self.static_id {
            return last_segment(self.index().statics[id as usize].path.as_str()).into();
        }
        if let Some(name) = self.macro_name() {
            return format!("{name}!").into();
        }
        let named_after = match self.kind() {
            NodeKind::Variable
            | NodeKind::Path
            | NodeKind::Field
            | NodeKind::MethodCall
            | NodeKind::Call => return self.ident(),
            NodeKind::Loop => return "loop".into(),
            NodeKind::While => return "while".into(),
            NodeKind::Closure | NodeKind::Async => return "closure".into(),
            NodeKind::Update => self.operands().last(),
            _ => self.operands().next(),
        };
        named_after.map_or_else(|| "expression".into(), Cursor::name)
    }

    pub(super) fn path(self) -> Option<Name> {
        match self.callee {
            Some(Called::Outside(path)) => Some(path),
            None if matches!(self.kind(), NodeKind::Await | NodeKind::Try) => {
                self.operands().next()?.path()
            }
            _ => self.declaration().map(|data| data.path),
        }
    }

    pub(super) fn step(self) -> DoubtStep {
        let subject = Subject::Call {
            name: self.name(),
            path: self.path(),
        };
        DoubtStep {
            span: self.span(),
            item: self.lowered.item,
            subject,
        }
    }
}

pub(super) fn last_segment(path: &str) -> &str {
    path.rsplit(':').next().unwrap_or(path)
}

pub(super) fn first_segment(path: &str) -> &str {
    path.split(':').next().unwrap_or(path)
}
