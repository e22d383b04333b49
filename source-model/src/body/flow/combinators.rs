//! Tracks future combinators such as `join_all` and `then`. Awaiting a combinator's result runs the
//! futures and closures that were passed to the combinator.

use crate::base::ids::TraitId;
use crate::base::locks::{BodyId, Wait};
use crate::base::span::Span;
use crate::body::facts::{BodyKind, Branch};
use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::callee::Callee;
use crate::body::flow::closures::{body_of_future, call_of, param_of, run_of, run_through};
use crate::body::flow::graph::{Op, ParamCall, Place, RawCall, SlotId};
use crate::project::behaviours::Behaviour;
use crate::syntax::ir::{Expr, ExprKind, MacroArgs, Name};
use crate::types::{CallableTy, FutureTy, Ty};

use std::sync::Arc;

/// The maximum number of futures tracked inside one value. Any further futures are assumed to
/// behave like the tracked ones.
const MAX_INNER_FUTURES: usize = 16;

/// The concurrency with which a function polls the futures passed to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Concurrency {
    /// The futures run one after the other.
    Sequential,
    /// The arguments are polled concurrently with each other, as in `join`.
    Arguments,
    /// Many futures from one argument are polled concurrently, as in `join_all`.
    Many,
}

/// Classifies a combinator by the names that libraries commonly use.
fn concurrency_of(name: &str) -> Concurrency {
    match name {
        "join_all"
        | "try_join_all"
        | "select_all"
        | "select_ok"
        | "buffered"
        | "buffer_unordered"
        | "try_buffered"
        | "try_buffer_unordered"
        | "for_each_concurrent"
        | "try_for_each_concurrent"
        | "flatten_unordered" => Concurrency::Many,
        "join" | "join3" | "join4" | "join5" | "try_join" | "try_join3" | "try_join4"
        | "try_join5" | "select" | "try_select" | "race" | "zip" => Concurrency::Arguments,
        _ => Concurrency::Sequential,
    }
}

/// Returns `true` if the name suggests that the function stores or sends its arguments instead of
/// running them.
fn stores_arguments(name: &str) -> bool {
    ["send", "push", "insert"]
        .iter()
        .any(|word| name.contains(word))
}

impl Builder<'_> {
    /// Returns the futures among the receiver and arguments that run when the function's result is
    /// awaited.
    pub(super) fn combined(
        &mut self,
        name: &str,
        receiver: Option<&Value>,
        args: &[Value],
        runs_closures: bool,
    ) -> Vec<Pending> {
        let args = if stores_arguments(name) { &[] } else { args };
        // A closure that borrows nothing may be stored and run elsewhere.
        let kept: Vec<u32> = self
            .escaping_args(name, args)
            .into_iter()
            .map(|(at, _)| at)
            .collect();
        let args = (0..)
            .zip(args)
            .filter(|(at, _)| runs_closures || !kept.contains(at))
            .map(|(_, value)| value);
        let is_adapter =
            runs_closures && receiver.is_some_and(|receiver| self.is_polled_type(receiver));
        let mut given: Vec<Vec<Pending>> = receiver
            .into_iter()
            .chain(args)
            .map(|value| match self.within(value) {
                none if none.is_empty() && is_adapter => Vec::from_iter(
                    self.runnable(value)
                        .and_then(|closure| call_of(&closure, self.state().span))
                        .filter(|_| self.callable(&value.ty).is_some())
                        .map(Pending::Call),
                ),
                none if none.is_empty() && (name == "pin" || Behaviour::Races.has_name(name)) => {
                    Vec::from_iter(
                        value
                            .pending
                            .as_deref()
                            .filter(|pending| is_timer(pending))
                            .cloned(),
                    )
                }
                within => within,
            })
            .collect();
        if given.iter().all(Vec::is_empty) {
            return Vec::new();
        }

        // A closure may return the `Poll` of a manual poll to `poll_fn`, which then waits.
        let is_repeated = given.len() > 1 && self.state().kind == BodyKind::Closure;
        if Behaviour::PollsOnce.has_name(name) && !is_repeated && !self.is_retried(name) {
            given[0] = given[0].drain(..).map(bounded).collect();
        }

        let branches = self.branches_of(name, given.len());
        let mut all = Vec::new();
        for (at, pending) in given.into_iter().enumerate() {
            let branch = branches.get(at).copied();
            all.extend(pending.into_iter().map(|pending| match pending {
                Pending::Call(call) => Pending::Call(RawCall {
                    branch: branch.or(call.branch),
                    ..call
                }),
                acquire => acquire,
            }));
        }

        if Behaviour::Races.has_name(name) && all.iter().any(is_timer) {
            all = all.into_iter().map(against_timer).collect();
        }
        all.truncate(MAX_INNER_FUTURES);
        all
    }

    /// Bounds the futures of a race that one of its `operands` wins at its first poll. The wait may
    /// go on if a loop retries the race, or if it [hands back its loser](Self::with_loser).
    pub(super) fn against_ready<'e>(
        &mut self,
        name: &str,
        mut operands: impl Iterator<Item = &'e Expr>,
        within: Vec<Pending>,
    ) -> Vec<Pending> {
        if Behaviour::Races.has_name(name)
            && !Behaviour::ReturnsLoser.has_name(name)
            && !self.may_retry()
            && operands.any(|operand| self.is_ready(operand))
        {
            return within.into_iter().map(bounded).collect();
        }
        within
    }

    /// Returns `true` for a future that completes at its first poll: `ready(value)`, or an async
    /// block that only names a value.
    pub(super) fn is_ready(&mut self, future: &Expr) -> bool {
        let wraps = |name: Name| Behaviour::WrapsFuture.has_name(&name);
        match &future.kind {
            ExprKind::Call { callee, args }
                if callee.path().is_some_and(|path| wraps(path.name())) =>
            {
                matches!(&args[..], [inner] if self.is_ready(inner))
            }
            ExprKind::Macro(call) if call.path.last().copied().is_some_and(wraps) => {
                matches!(&call.args, MacroArgs::Exprs(all) if all.len() == 1 && self.is_ready(&all[0]))
            }
            ExprKind::MethodCall {
                receiver, method, ..
            } if wraps(*method) => self.is_ready(receiver),
            ExprKind::Async { block, .. } => {
                let is_value =
                    |tail: &Expr| matches!(tail.kind, ExprKind::Path(_) | ExprKind::Literal(_));
                block.stmts.is_empty() && block.tail.as_deref().is_none_or(is_value)
            }
            ExprKind::Call { callee, .. } => matches!(
                callee.path().map(|path| self.callee(path)),
                Some(Callee::Function(id, _)) if self.index.fn_data(id).path == "std::future::ready"
            ),
            _ => false,
        }
    }

    /// Returns `true` for a future or stream, whose adapters run their closures when it is polled.
    pub(super) fn is_polled_type(&self, value: &Value) -> bool {
        let is_stream = |id: Option<TraitId>| {
            id.is_some_and(|id| self.index.trait_data(id).path == "futures::stream::Stream")
        };
        self.index.derefs(&value.ty).any(|ty| match ty {
            Ty::Future(_) => true,
            Ty::Unknown(_) => !value.within.is_empty(),
            Ty::Dyn(bounds) | Ty::Param(_, bounds) => {
                bounds.iter().any(|bound| is_stream(bound.of_trait))
            }
            Ty::Adt(id, _) => self
                .index
                .impls_of_type(id)
                .any(|data| is_stream(data.of_trait)),
            _ => false,
        })
    }

    /// Returns the futures that `collect` gathers from an iterator. Polling the collection polls
    /// them concurrently.
    pub(super) fn collected(&mut self, name: &str, chain: &Value) -> Vec<Pending> {
        let item = self.index.iterated(&chain.ty);
        let Some(body) = self
            .future_in(&item)
            .filter(|_| name.starts_with("collect"))
        else {
            return Vec::new();
        };
        let branch = self.many();
        vec![Pending::Call(RawCall {
            branch,
            ..run_of(body, self.state().span, Vec::new())
        })]
    }

    /// Starts a new group of concurrently polled futures. Returns one `Branch` that represents any
    /// number of futures in the group, as for `join_all`.
    pub(super) fn many(&mut self) -> Option<Branch> {
        self.new_join().next().map(|first| Branch {
            at: Branch::MANY,
            ..first
        })
    }

    /// Returns one concurrent branch for each argument of a combinator such as `join`. The result
    /// is empty if the function `name` does not poll its arguments concurrently.
    pub(super) fn branches_of(&mut self, name: &str, n_args: usize) -> Vec<Branch> {
        match concurrency_of(name) {
            Concurrency::Sequential => Vec::new(),
            Concurrency::Arguments => self.new_join().take(n_args).collect(),
            Concurrency::Many => self.many().into_iter().cycle().take(n_args).collect(),
        }
    }

    /// Returns the calls and lock acquisitions that awaiting `value` performs. The value may be a
    /// future, contain futures, or be a closure that creates one.
    pub(super) fn within(&self, value: &Value) -> Vec<Pending> {
        if !may_run(value) {
            return Vec::new();
        }
        let span = self.state().span;
        if let Some(callable) = self.callable(&value.ty) {
            return self.closure_future_calls(value, &callable, span);
        }

        let runs = |pending: &&Pending| match pending {
            Pending::Call(call) => !call.targets.is_empty() || call.through.is_some(),
            Pending::Acquire { .. } => true,
        };
        let mut within: Vec<Pending> = value
            .pending
            .as_deref()
            .filter(runs)
            .cloned()
            .into_iter()
            .collect();
        within.extend(value.within.iter().cloned());
        if !within.is_empty() || value.ty.is_unknown() {
            return within;
        }

        if let Some(body) = self.future_in(&value.ty) {
            return vec![Pending::Call(run_of(body, span, Vec::new()))];
        }
        let item = self.index.iterated(&value.ty);
        let polled = self.future_in(&item);
        if polled.is_some() || (item.is_unknown() && self.is_iterator(&value.ty)) {
            within.extend(value.chain.iter().cloned().map(Pending::Call));
        }
        within.extend(polled.map(|body| Pending::Call(run_of(body, span, Vec::new()))));
        within
    }

    /// Returns the calls for a closure that returns a future. Both the closure and its future run
    /// when the combinator's result is awaited.
    fn closure_future_calls(
        &self,
        value: &Value,
        callable: &CallableTy,
        span: Span,
    ) -> Vec<Pending> {
        if let Some(poll) = body_of_future(&callable.ret) {
            let bodies = callable.body.into_iter().chain([poll]);
            return bodies
                .map(|body| Pending::Call(run_of(body, span, Vec::new())))
                .collect();
        }
        let param = param_of(&value.place)
            .filter(|_| self.index.is_future(&callable.ret) && callable.body.is_none());
        let through = param.into_iter().flat_map(|param| {
            [false, true].map(|polls| ParamCall {
                param,
                polls,
                field: None,
            })
        });
        through
            .map(|through| Pending::Call(run_through(through, span, Vec::new())))
            .collect()
    }

    /// Emits the call or lock acquisition that polling a future performs.
    pub(super) fn run_pending(&mut self, pending: Pending, owner: Option<SlotId>) {
        match pending {
            Pending::Call(call) => self.op(Op::Call {
                call: Box::new(call),
                result: owner,
            }),
            Pending::Acquire {
                acquisition,
                fallible,
            } => self.acquire(acquisition, fallible, owner),
        }
    }

    /// Returns an async block or function that polls the futures in `value`, creating a synthetic
    /// block if needed. Used when the value's type does not show which code runs.
    pub(super) fn polling_body(&mut self, value: &Value) -> Option<BodyId> {
        let has_own = value.pending.is_some() || !value.within.is_empty();
        let within = if has_own {
            self.within(value)
        } else {
            Vec::new()
        };

        match within.as_slice() {
            [] => None,
            [Pending::Call(call)]
                if call.args.is_empty() && call.through.is_none() && call.targets.len() == 1 =>
            {
                Some(call.targets[0])
            }
            [Pending::Call(call), ..] | [_, Pending::Call(call), ..] if call.through.is_some() => {
                None
            }
            _ => {
                let id = self.enter(BodyKind::AsyncBlock, self.state().span);
                // The combinator may suspend even if the futures inside it do not.
                self.note_unread();
                within
                    .into_iter()
                    .for_each(|pending| self.run_pending(pending, None));
                self.leave();
                Some(id)
            }
        }
    }

    /// Records futures that are pushed or inserted into a variable. They run when a value taken
    /// from that variable is awaited.
    pub(super) fn put_into(&mut self, receiver: &Place, name: &str, values: &[Value]) {
        if receiver.path.is_none() || name.contains("send") || !stores_arguments(name) {
            return;
        }

        let within: Vec<Pending> = values.iter().flat_map(|value| self.within(value)).collect();
        if within.is_empty() {
            return;
        }

        let further = self.many();
        let own = self.state().id;
        let mut locals = self
            .env
            .iter_mut()
            .rev()
            .flat_map(|scope| scope.values_mut());
        let local =
            locals.find(|local| local.body == own && local.value.place.path == receiver.path);
        if let Some(local) = local.filter(|local| local.value.within.len() < MAX_INNER_FUTURES) {
            // All futures in one collection are polled concurrently.
            let first = local.value.within.iter().find_map(|pending| match pending {
                Pending::Call(call) => call.branch,
                Pending::Acquire { .. } => None,
            });
            let branch = first.or(further);
            local
                .value
                .within
                .extend(within.into_iter().map(|pending| match pending {
                    Pending::Call(call) => Pending::Call(RawCall { branch, ..call }),
                    acquire => acquire,
                }));
        }
    }
}

/// Returns `true` if the value may be, contain or create a future. This is called for most values,
/// so it only inspects the value and its type.
pub(super) fn may_run(value: &Value) -> bool {
    let has_own = value.pending.is_some() || !value.within.is_empty() || !value.chain.is_empty();
    has_own || names_future(&value.ty)
}

fn names_future(ty: &Ty) -> bool {
    match ty {
        Ty::Future(_) | Ty::Callable(_) => true,
        Ty::Ref(inner) | Ty::Slice(inner) => names_future(inner),
        Ty::Adt(_, args) | Ty::Outside(_, args) => args.iter().any(names_future),
        Ty::Dyn(bounds) | Ty::Param(_, bounds) => bounds
            .iter()
            .flat_map(|bound| &bound.bindings)
            .any(|(_, ty)| names_future(ty)),
        _ => false,
    }
}

/// Returns `ty`, changed to record that polling its future runs `body`.
pub(super) fn polled_by(ty: Ty, body: BodyId) -> Ty {
    match ty {
        Ty::Future(future) => Ty::Future(Arc::new(FutureTy {
            output: future.output.clone(),
            runs: Some(body),
        })),
        Ty::Adt(id, args)
            if body_of_future(&args.first().cloned().unwrap_or(Ty::Never)).is_some() =>
        {
            let first = polled_by(args[0].clone(), body);
            Ty::Adt(
                id,
                std::iter::once(first)
                    .chain(args.iter().skip(1).cloned())
                    .collect(),
            )
        }
        Ty::Unknown(cause) => Ty::Future(Arc::new(FutureTy {
            output: Ty::Unknown(cause),
            runs: Some(body),
        })),
        other => other,
    }
}

/// Marks a future's call or lock acquisition as running under a timeout or for a single poll, so
/// that it cannot wait forever.
pub(super) fn bounded(mut pending: Pending) -> Pending {
    match &mut pending {
        Pending::Call(call) => call.is_bounded = true,
        Pending::Acquire { acquisition, .. } => acquisition.wait = Wait::Never,
    }
    pending
}

pub(super) fn is_timer(pending: &Pending) -> bool {
    matches!(pending, Pending::Call(RawCall { path: Some(path), .. }) if matches!(path.as_str(), "tokio::time::sleep" | "tokio::time::sleep_until" | "async_std::task::sleep"))
}

/// Bounds an acquisition that races a timer, as a timeout does. A call may block its thread, so it
/// is left to the search for a witness.
pub(super) fn against_timer(pending: Pending) -> Pending {
    match pending {
        Pending::Acquire { .. } => bounded(pending),
        call => call,
    }
}
