//! Finds the calls that a function definitely can reach, by following only resolved calls and
//! spawned tasks. This is an under-approximation of reachability.

use std::collections::{BTreeSet, VecDeque};

use crate::analysis::workspace::Function;
use crate::base::ids::FnId;
use crate::base::locks::Root;
use crate::base::span::Span;
use crate::body::facts::{ChainStep, Dispatch, Point, PointKind};
use crate::body::typed::{Detail, ExprRef, NodeKind};
use crate::syntax::ir::{BinaryOp, Name, Pat};
use crate::types::Ty;
use crate::verify::prover::Prover;
use crate::verify::prover::effects::own_body;
use crate::verify::prover::identity::may_be_equal;
use crate::verify::prover::lowered::Cursor;

/// A call, acquisition or spawn that is reachable from the queried function.
#[derive(Clone, Debug)]
pub struct LiveCall {
    /// The reachable operation.
    pub point: Point,
    /// The path of the function that contains the operation.
    pub item: Name,
    /// The calls that lead from the queried function to the operation.
    pub chain: Vec<ChainStep>,
    /// The reason why the operation may never run or have no effect, if there is one, as a
    /// lower-case sentence fragment.
    pub doubt: Option<&'static str>,
    /// The paths of the receiver's type arguments.
    pub receiver_args: Vec<String>,
}

impl Prover<'_> {
    /// Returns the calls, acquisitions and spawns that `function` can reach, starting with its own.
    /// `is_assumed` receives `"if"` or `"return"`, and returns `true` if the user asserts that the
    /// conditions of such branches can go either way.
    #[must_use]
    pub fn live_calls(
        &self,
        function: &Function,
        is_assumed: &dyn Fn(&str) -> bool,
    ) -> Vec<LiveCall> {
        let Some(&root) = function.bodies.first() else {
            return Vec::new();
        };

        let returned = self
            .workspace
            .summaries
            .run_by(crate::base::locks::BodyId::returned_by(root.function))
            // A returned closure may never be called.
            .filter(|_| {
                let data = self.index.fn_data(FnId(root.function));
                let result = self
                    .index
                    .lower(&data.def.ret, &self.index.fn_scope(data, None));
                !self
                    .index
                    .derefs(&result)
                    .any(|ty| matches!(ty, Ty::Callable(_)))
            });
        let mut open: VecDeque<_> = [root]
            .into_iter()
            .chain(returned)
            .map(|body| (body, Vec::new(), None, Vec::new()))
            .collect();
        let (mut seen, mut calls) = (BTreeSet::from([(root, false, Vec::new())]), Vec::new());

        while let Some((body, chain, outer, fixed)) = open.pop_front() {
            let lowered = self.lowered(FnId(body.function));
            for point in lowered.points.get(body.part as usize).into_iter().flatten() {
                let exprs = self.exprs(&lowered).filter(|expr| {
                    expr.body == body && expr.span().range.contains(point.span.range)
                });
                let expr = exprs.last();
                let doubt = outer.or(expr.and_then(|expr| expr.skip_reason(&fixed, is_assumed)));

                let (targets, is_one_of_many) = match &point.kind {
                    PointKind::Call(call) => {
                        (call.targets.as_slice(), call.dispatch != Dispatch::Direct)
                    }
                    PointKind::Spawn(spawn) => (spawn.body.as_slice(), false),
                    _ => (&[][..], false),
                };
                let inner = doubt.or(is_one_of_many.then_some("another implementation may run"));
                for target in targets {
                    let given = expr
                        .map(|call| call.fixed_parameters(FnId(target.function), &fixed))
                        .unwrap_or_default();
                    if !seen.insert((*target, inner.is_some(), given.clone())) {
                        continue;
                    }
                    let callee = self.index.fn_data(FnId(target.function)).path;
                    let step = (callee != lowered.item).then_some(ChainStep {
                        span: point.span,
                        item: lowered.item,
                        callee,
                    });
                    open.push_back((
                        *target,
                        chain.iter().cloned().chain(step).collect(),
                        inner,
                        given,
                    ));
                }

                let receiver = expr
                    .and_then(|expr| self.index.derefs(&expr.operands().next()?.value.ty).last());
                let doubt = doubt
                    .or_else(|| self.other_channel(FnId(root.function), expr?, receiver.as_ref()?));
                let receiver_args = receiver
                    .iter()
                    .flat_map(Ty::args)
                    .map(|arg| self.index.show(arg))
                    .collect();
                calls.push(LiveCall {
                    point: point.clone(),
                    item: lowered.item,
                    chain: chain.clone(),
                    doubt,
                    receiver_args,
                });
            }
        }
        calls
    }

    /// Returns the reason why a `send` may go to the wrong channel, if there is one. Either the
    /// function creates such a channel itself, or the sender is not the one passed to `root`.
    fn other_channel(&self, root: FnId, call: Cursor<'_>, receiver: &Ty) -> Option<&'static str> {
        let (index, data) = (self.index, self.index.fn_data(root));
        if !receiver.head().is_some_and(|ty| {
            index.is_model_type(ty) && index.type_data(ty).path.ends_with("Sender")
        }) {
            return None;
        }

        let scope = index.fn_scope(data, None);
        let params = data
            .def
            .params
            .iter()
            .filter_map(|param| index.derefs(&index.lower(&param.ty, &scope)).last());
        let given: Vec<Ty> = params.filter(|ty| ty.head() == receiver.head()).collect();
        let own = self.lowered(root);
        let is_param = |expr: &Cursor<'_>| {
            expr.value.place.path.as_ref().is_some_and(|path| {
                matches!(path.root, Root::Param { .. }) && path.projections.is_empty()
            })
        };
        let is_used = self.exprs(&own).filter(is_param).any(|expr| {
            index
                .derefs(&expr.value.ty)
                .any(|ty| ty.head() == receiver.head())
                && expr.around().any(|outer| outer.callee.is_some())
        });
        if !given.is_empty() && (!is_used || !given.iter().any(|ty| may_be_equal(ty, receiver))) {
            return Some("the sender is not the one that the function is given");
        }

        let makes = |expr: Cursor<'_>| {
            expr.callee.is_some()
                && matches!(&expr.value.ty, Ty::Tuple(ends) if ends.iter().any(|end| may_be_equal(end, receiver) && end.head().is_some()))
        };
        (self.exprs(call.lowered).any(makes) || self.exprs(&own).any(makes))
            .then_some("the function makes such a channel itself")
    }

    /// Returns the callees of `function` that must be defined in the workspace but have no
    /// declaration.
    #[must_use]
    pub fn missing_callees(&self, function: &Function) -> BTreeSet<Name> {
        let Some(root) = function.bodies.first() else {
            return BTreeSet::new();
        };
        let lowered = self.lowered(FnId(root.function));
        self.exprs(&lowered)
            .filter(|expr| expr.callee.is_some() && expr.is_missing())
            .map(Cursor::name)
            .collect()
    }

    /// Returns the statements and closure bodies of `function` that start while a guard is held, in
    /// order.
    #[must_use]
    pub fn guarded_code(&self, function: &Function) -> Vec<Span> {
        let Some(root) = function.bodies.first() else {
            return Vec::new();
        };
        let lowered = self.lowered(FnId(root.function));
        let guarded = self.exprs(&lowered).filter(|expr| {
            !expr.guards().before.is_empty()
                || expr
                    .around()
                    .next()
                    .is_some_and(|outer| outer.acquires.is_some())
        });
        let whole = guarded.filter(|expr| {
            (expr.is_closure()
                || (expr.kind() == NodeKind::Statement && *expr.detail() == Detail::None))
                && expr.subexpressions().count() == 1
        });
        whole
            .filter_map(|expr| Some(expr.subexpressions().next()?.span()))
            .collect()
    }
}

impl Cursor<'_> {
    /// Returns `true` if any part of this expression may have a different value in another run.
    /// `fixed` lists the parameters known to be constant.
    fn varies(self, fixed: &[Name]) -> bool {
        let is_constant = |callee: &FnId| {
            let callee = self.prover.lowered(*callee);
            let mut exprs = callee.typed.evaluated();
            exprs.next().is_some_and(|first| first.constant.is_some()) && exprs.next().is_none()
        };
        self.parts().any(|part| match part.kind() {
            _ if let Some(id) = part.static_id => !self.index().statics[id as usize].def.is_const,
            NodeKind::Variable => {
                !fixed.contains(&part.ident())
                    && !part
                        .fixed_value()
                        .is_some_and(|value| value.is_item() && value.ty().head().is_some())
            }
            NodeKind::Field | NodeKind::Closure | NodeKind::Async => true,
            _ => {
                part.callee.is_some() && !is_empty(*part) && !part.targets().iter().any(is_constant)
            }
        })
    }

    /// Returns the parameters of `callee` for which this call passes constants.
    fn fixed_parameters(self, callee: FnId, fixed: &[Name]) -> Vec<Name> {
        let call = if self.kind() == NodeKind::Await {
            self.operands().next().unwrap_or(self)
        } else {
            self
        };

        let given = self
            .index()
            .fn_data(callee)
            .def
            .params
            .iter()
            .rev()
            .zip(Vec::from_iter(call.operands()).into_iter().rev());
        let constants =
            given.filter(|(_, given)| call.targets().contains(&callee) && !given.varies(fixed));
        constants
            .filter_map(|(param, _)| {
                if let Pat::Bind { name, .. } = &param.pat {
                    Some(name.as_written())
                } else {
                    None
                }
            })
            .collect()
    }

    /// Returns `true` for a branch or loop whose condition may be constant: it has no variables, or
    /// compares a value with an extreme such as `MAX` or with itself.
    fn is_fixed(self, fixed: &[Name]) -> bool {
        let Some(head) = self
            .operands()
            .next()
            .filter(|head| self.is_conditional() && head.constant.is_none())
        else {
            return false;
        };
        if let (Some(left), Some(right)) = (head.child(0), head.child(1)) {
            // A loop over numbers runs unless its range is empty. Only a large one has no value
            // here.
            if self.kind() == NodeKind::For
                && head.kind() == NodeKind::Tuple
                && right.kind() == NodeKind::Literal
                && let Some(start) = left.integer()
            {
                return right.integer().is_some_and(|end| start >= end);
            }
            let is_extreme = right
                .descendants()
                .next_back()
                .is_some_and(|last| matches!(last.ident().as_str(), "ZERO" | "MIN" | "MAX"))
                || (right.integer() == Some(0)
                    && matches!(head.detail(), Detail::Binary(BinaryOp::Lt | BinaryOp::Ge)));
            if head.is_operator() && (is_extreme || left.syntax_hash() == right.syntax_hash()) {
                return true;
            }
        }

        let selects_all_or_none = |part: Cursor<'_>| match part.kind() {
            NodeKind::Closure | NodeKind::Async => {
                part.subexpressions().any(|code| code.constant.is_some())
            }
            NodeKind::MethodCall => {
                part.ident() == "take" && part.child(1).and_then(ExprRef::integer) == Some(0)
            }
            _ => false,
        };
        !head.varies(fixed) || head.parts().any(selects_all_or_none)
    }

    /// Returns the reason why this expression may never run, although the control-flow graph has a
    /// path to it.
    fn skip_reason(
        self,
        fixed: &[Name],
        is_assumed: &dyn Fn(&str) -> bool,
    ) -> Option<&'static str> {
        if let Some(reason) = self.path_skip_reason(fixed, is_assumed) {
            return Some(reason);
        }

        let is_of_library = self.declaration().is_some_and(|data| data.is_model);
        let is_variant = |receiver: Cursor<'_>| {
            receiver.value.ty.head() == Some(self.index().well_known.option)
                && !receiver.varies(fixed)
        };
        if is_of_library && self.receiver().is_some_and(is_variant) && !is_assumed("if") {
            return Some(
                "it runs on an option that may be `None` in every run (if it is not, assume `call = \"if\"`)",
            );
        }
        if self.is_spawn()
            && self
                .prover
                .exprs(self.lowered)
                .any(|other| other.name() == "abort")
        {
            return Some("its task may be aborted");
        }
        if self.loses_future()
            || self
                .operands()
                .any(|given| given.is_async_closure() && given.loses_future())
        {
            return Some("its future may never be polled");
        }

        self.around().find_map(|outer| match outer.macro_name() {
            _ if outer.cfg_of(NodeKind::Statement).is_some() => Some("other builds lack it"),
            Some(name) if name.starts_with("assert") || name == "ensure" => {
                let mut message = outer.operands().skip(1 + usize::from(name.contains('_')));
                message
                    .any(|part| self.is_within(part))
                    .then_some("only a failed assertion evaluates its message")
            }
            Some(name) if !EVALUATING.contains(&name.as_str()) => {
                Some("the macro around it may not evaluate it")
            }
            _ => None,
        })
    }

    /// Returns the reason why the path to this expression may never be taken: a fixed condition, an
    /// early `return` or a call that never returns.
    fn path_skip_reason(
        self,
        fixed: &[Name],
        is_assumed: &dyn Fn(&str) -> bool,
    ) -> Option<&'static str> {
        let workspace = self.prover.workspace;
        let is_around = |other: &Cursor<'_>| self.around().any(|outer| outer.id == other.id);
        let earlier = || {
            self.prover
                .exprs(self.lowered)
                .filter(|other| other.id < self.id && other.body == self.body && !is_around(other))
        };
        let exits =
            |branch: &Cursor<'_>| branch.is_branch() && branch.parts().any(|part| part.is_jump());

        if !is_assumed("if")
            && self
                .around()
                .chain(earlier().filter(exits))
                .any(|branch| branch.is_fixed(fixed))
        {
            return Some(
                "a condition on the way may be the same in every run (if it is not, assume `call = \"if\"`)",
            );
        }

        let returns = |part: Cursor<'_>| part.kind() == NodeKind::Return;
        let compares = |branch: &Cursor<'_>| {
            branch
                .operands()
                .next()
                .is_some_and(|head| head.is_operator())
        };
        if !is_assumed("return")
            && earlier()
                .filter(exits)
                .filter(compares)
                .any(|branch| branch.parts().any(returns))
        {
            return Some(
                "it stands behind a `return` whose comparison is not evaluated (if that can fail, assume `call = \"return\"`)",
            );
        }

        let is_on_way = |call: &Cursor<'_>| {
            call.around()
                .filter(|outer| outer.is_branch() || outer.is_spawn())
                .all(|outer| is_around(&outer))
        };
        let never_returns = |call: Cursor<'_>| {
            call.targets()
                .first()
                .is_some_and(|target| workspace.summaries.never_returns(own_body(*target)))
        };
        if earlier().filter(is_on_way).any(never_returns) {
            return Some("a call before it never returns");
        }

        None
    }
}

/// Returns `true` for a call of a constructor without arguments.
fn is_empty(call: ExprRef<'_>) -> bool {
    call.kind() == NodeKind::Call
        && call.subexpressions().next().is_none()
        && matches!(call.ident().as_str(), "new" | "default" | "empty")
}

/// Macros that evaluate their arguments in every build and at every log level.
const EVALUATING: [&str; 10] = [
    "dbg", "eprintln", "format", "join", "matches", "pin", "println", "select", "try_join", "vec",
];
