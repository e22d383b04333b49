//! The prover's view of a function: a list of its typed expressions, and the guards held before and
//! after each reachable one.

use std::sync::Arc;

use crate::analysis::guards::solve::solve;
use crate::base::ids::FnId;
use crate::base::locks::Acquisition;
use crate::base::pool::in_pool;
use crate::body::facts::Point;
use crate::body::flow::trace::{Called, Form, Trace, Traced, trace_function, trace_static};
use crate::syntax::ir::Name;
use crate::types::index::{FnData, Index};
use crate::verify::prover::{DoubtStep, Prover, Subject};

/// A lowered function or static initialiser.
pub(super) struct Lowered {
    pub(super) function: FnId,
    pub(super) item: Name,
    pub(super) trace: Trace,
    /// The guards held before and after each expression, indexed like `trace.exprs`.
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
    pub(super) at: usize,
}

impl Prover<'_> {
    pub(super) fn lowered(&self, function: FnId) -> Arc<Lowered> {
        let (index, workspace) = (self.index, self.workspace);
        let lower = || {
            let (trace, bodies) = trace_function(index, function);
            let (item, guards) = (
                index.fn_data(function).path,
                vec![Guards::default(); trace.exprs.len()],
            );
            let mut lowered = Lowered {
                function,
                item,
                trace,
                guards,
                points: Vec::new(),
                is_cut_off: false,
            };

            for body in bodies {
                let solved = solve(&workspace.objects.named(body), &workspace.summaries);
                for mark in solved.marks {
                    let guards = &mut lowered.guards[mark.expr];
                    match mark.owned {
                        None => (guards.is_live, guards.before) = (true, mark.held),
                        Some(owned) => (guards.owned, guards.after) = (owned, mark.held),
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
        let trace = in_pool(|| trace_static(index, id, function));

        // Guard scopes are not computed for an initialiser, so each guard counts as held at every
        // other expression.
        let acquired = trace
            .exprs
            .iter()
            .enumerate()
            .filter_map(|(at, expr)| Some((at, Arc::new(expr.acquires.as_ref()?.0.clone()))));
        let acquired: Vec<(usize, Arc<Acquisition>)> = acquired.collect();
        let around = |at: usize| {
            let before = acquired
                .iter()
                .filter(|(own, _)| *own != at)
                .map(|(_, guard)| Arc::clone(guard))
                .collect();
            Guards {
                is_live: true,
                before,
                ..Guards::default()
            }
        };
        let guards = (0..trace.exprs.len()).map(around).collect();

        Lowered {
            function,
            item: index.statics[id as usize].path,
            trace,
            guards,
            points: Vec::new(),
            is_cut_off: false,
        }
    }

    /// Returns the expressions that some path reaches.
    pub(super) fn exprs<'a>(&'a self, lowered: &'a Lowered) -> impl Iterator<Item = Cursor<'a>> {
        let live = (0..lowered.guards.len()).filter(|at| lowered.guards[*at].is_live);
        live.map(move |at| Cursor {
            prover: self,
            lowered,
            at,
        })
    }
}

impl std::ops::Deref for Cursor<'_> {
    type Target = Traced;

    fn deref(&self) -> &Traced {
        &self.lowered.trace.exprs[self.at]
    }
}

impl<'a> Cursor<'a> {
    pub(super) fn index(self) -> &'a Index {
        self.prover.index
    }

    pub(super) fn guards(self) -> &'a Guards {
        &self.lowered.guards[self.at]
    }

    /// Returns the direct subexpressions. A closure's code is excluded, because it is a separate
    /// body.
    pub(super) fn operands(self) -> impl DoubleEndedIterator<Item = Cursor<'a>> {
        let children = self.lowered.trace.exprs[self.at]
            .children
            .iter()
            .map(move |at| Cursor { at: *at, ..self });
        children.filter(move |child| child.body == self.body)
    }

    /// Returns the enclosing expressions within the same body, innermost first.
    pub(super) fn around(self) -> impl Iterator<Item = Cursor<'a>> {
        let ancestors = self
            .lowered
            .trace
            .ancestors(self.at)
            .map(move |at| Cursor { at, ..self });
        ancestors.take_while(move |outer| outer.body == self.body)
    }

    /// Returns this expression and all its descendants.
    pub(super) fn parts(self) -> impl Iterator<Item = Cursor<'a>> {
        (self.at..self.at + self.lowered.trace.within(self.at).len())
            .map(move |at| Cursor { at, ..self })
    }

    /// Returns `true` if this expression is `outer` or a descendant of it.
    pub(super) fn is_within(self, outer: Cursor<'_>) -> bool {
        (outer.at..outer.at + self.lowered.trace.within(outer.at).len()).contains(&self.at)
    }

    pub(super) fn receiver(self) -> Option<Cursor<'a>> {
        self.operands()
            .next()
            .filter(|_| matches!(self.form, Form::Method(_)))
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
        match outer.form {
            Form::Field(_) | Form::Borrow | Form::Deref | Form::Formatted | Form::Operator => false,
            Form::Method(_) if outer.children[0] == self.at => outer
                .declaration()
                .and_then(|data| data.def.self_param.as_ref())
                .is_some_and(|own| !own.by_ref),
            _ => true,
        }
    }

    /// Returns the name by which reports refer to this expression.
    pub(super) fn name(self) -> Name {
        match self.form {
            Form::Variable(name) => name.as_written(),
            Form::Item(name) | Form::Field(name) | Form::Method(name) => name,
            Form::Call(name) if !name.is_empty() => name,
            Form::Static(id) => {
                last_segment(self.index().statics[id as usize].path.as_str()).into()
            }
            Form::Macro { name, .. } => format!("{name}!").into(),
            Form::Loop => "loop".into(),
            Form::While { .. } => "while".into(),
            Form::Closure => "closure".into(),
            _ => self
                .operands()
                .next()
                .map_or_else(|| "expression".into(), Cursor::name),
        }
    }

    pub(super) fn path(self) -> Option<Name> {
        match self.callee {
            Some(Called::Outside(path)) => Some(path),
            None if matches!(self.form, Form::Await | Form::Try) => self.operands().next()?.path(),
            _ => self.declaration().map(|data| data.path),
        }
    }

    pub(super) fn step(self) -> DoubtStep {
        let subject = Subject::Call {
            name: self.name(),
            path: self.path(),
        };
        DoubtStep {
            span: self.span,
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
