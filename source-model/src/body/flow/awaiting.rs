//! Lowers `.await`, and any other polling of a future to completion.

use crate::base::ids::FnId;
use crate::base::span::{LineCol, TextRange};
use crate::body::facts::Branch;
use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::graph::{Op, SlotId};
use crate::body::flow::polling::exact_poll_targets;
use crate::syntax::ir::Expr;
use crate::types::Ty;

impl Builder<'_> {
    /// Returns `true` for the future of a generic `async fn` whose output has guards that its
    /// declaration does not name. They can only come from its arguments.
    pub(super) fn passes_guards_on(&self, future: &Ty) -> bool {
        let Ty::Future(future) = future else {
            return false;
        };
        future.runs.is_some_and(|body| {
            let data = self.index.fn_data(FnId(body.function));
            body.part == 0
                && self.carries_guard(&future.output)
                && !self.names_guard(data.module, &data.def.ret, 0)
        })
    }

    pub(super) fn await_expr(
        &mut self,
        expr: &Expr,
        base: &Expr,
        extend_to: Option<usize>,
    ) -> Value {
        self.awaiting = true;
        let value = self.expr(base);
        self.awaiting = false;
        self.note_finished(base);
        self.extend_to = extend_to;
        self.poll(value, expr.range, keyword_at_end(expr.range), None)
    }

    /// Lowers polling a future to completion. Emits the await, followed by the future's calls and
    /// lock acquisitions. `at` is the location of the await within `range`.
    pub(crate) fn poll(
        &mut self,
        value: Value,
        range: TextRange,
        at: TextRange,
        branch: Option<Branch>,
    ) -> Value {
        let value = self.future_of(value, range);
        let ty = self.index.awaited(&value.ty);
        let passes_guards = self.passes_guards_on(&value.ty);
        self.lend(&value);
        self.consume_if_once(&value);
        if matches!(value.pending.as_deref(), Some(Pending::Call(call)) if self.is_async_call(call) && !passes_guards)
        {
            // From here on the `async fn` decides when the guards among its arguments are released.
            self.consume(&value);
        }
        let span = self.span(range);
        let suspension = Op::Await {
            span,
            at: self.span(at),
            polls: exact_poll_targets(&value, range),
        };
        let moved = match value.pending.as_deref() {
            Some(Pending::Call(call)) if self.is_async_call(call) => call.given.guards.clone(),
            _ => Vec::new(),
        };
        // The callee may release the guards that it takes before it suspends.
        let late_suspension = if moved.is_empty() {
            self.op(suspension);
            None
        } else {
            Some(suspension)
        };

        let owner = self.owns(&ty).then(|| self.new_temporary());
        let by_type = || {
            if value.within.is_empty() {
                self.pending_of(&value.ty, span)
            } else {
                None
            }
        };
        let pending = value.pending.clone().or_else(by_type);
        let pending = pending.or_else(|| self.pending_param(&value, span));
        let mut polled = pending
            .map(|pending| (*pending, owner))
            .into_iter()
            .collect::<Vec<_>>();
        let of_joined = owner.filter(|_| self.guard_model(&ty).is_some());
        polled.extend(
            value
                .within
                .iter()
                .map(|within| (within.clone(), of_joined)),
        );
        self.run_polled(&value, polled, range, branch);
        self.release_moved_guards(&moved);
        late_suspension.into_iter().for_each(|op| self.op(op));
        if let Some(slot) = owner.filter(|_| passes_guards) {
            self.move_to(&value, slot);
        }

        // Awaiting consumes the future and drops it on completion.
        self.consume(&value);
        if let Some(slot) = owner {
            self.track_awaited_future(&ty, slot, span);
        }
        Value {
            owner,
            place: value.place,
            loser: value.loser,
            ..Value::of(ty)
        }
    }

    /// Emits a path on which joined futures get their guards from right to left, as they do if the first lock is busy.
    /// The path then ends, since the code after the join has all guards in either order.
    pub(super) fn acquire_backwards(&mut self, futures: &[Value], range: TextRange) {
        let yields_guard = |future: &Value| self.carries_guard(&self.index.awaited(&future.ty));
        let n_futures = futures
            .iter()
            .rposition(yields_guard)
            .map_or(0, |last| last + 1);
        let span = self.span(range);
        let pending = |it: &Value| it.pending.clone().or_else(|| self.pending_of(&it.ty, span));
        let mut pending = Vec::from_iter(
            futures[..n_futures]
                .iter()
                .filter_map(pending)
                .map(|it| *it),
        );
        // One lock that is taken twice waits for itself in any order.
        pending.dedup_by(|next, last| match (next, last) {
            (
                Pending::Acquire {
                    acquisition: next, ..
                },
                Pending::Acquire {
                    acquisition: last, ..
                },
            ) => next.lock.class == last.lock.class,
            _ => false,
        });
        if pending.len() < 2 {
            return;
        }

        let entry = self.state().current;
        self.continue_in_new();
        let polled = pending
            .into_iter()
            .rev()
            .map(|it| (it, Some(self.new_temporary())));
        let polled = Vec::from_iter(polled);
        self.run_polled(&Value::unit(), polled, range, None);
        self.switch_to(entry);
        self.continue_in_new();
    }

    /// Emits the calls and acquisitions of the future `value`, each with the owner of its result.
    pub(super) fn run_polled(
        &mut self,
        value: &Value,
        polled: Vec<(Pending, Option<SlotId>)>,
        range: TextRange,
        branch: Option<Branch>,
    ) {
        self.push_scope(false);
        self.run_own_poll(value, range);

        for (pending, owner) in polled {
            match pending {
                Pending::Call(mut call) => {
                    // The future was created elsewhere, but its code runs at this await.
                    if !range.contains(call.span.range) {
                        call.span = self.span(range);
                    }
                    call.branch = branch.or(call.branch);
                    let stores = call.stores(&call.given.filled);
                    self.op(Op::Call {
                        call: Box::new(call),
                        result: owner,
                    });
                    stores.into_iter().for_each(|store| self.op(store));
                }
                Pending::Acquire {
                    acquisition,
                    fallible,
                } => {
                    let keeps = owner.filter(|_| !acquisition.momentary);
                    // The closures of an operation that returns no guard run under its lock.
                    let is_around = acquisition.momentary
                        && value.pending.is_some()
                        && !value.within.is_empty();
                    let keeps = keeps.or_else(|| {
                        is_around.then(|| self.slot_in(self.state().scopes.len() - 1, None))
                    });
                    self.acquire(acquisition, fallible, keeps);
                }
            }
        }
        self.pop_scope();
    }
}

const AWAIT_LEN: u32 = "await".len() as u32;

/// Returns the range of the `await` keyword at the end of an await expression. If the await comes
/// from a macro, `range` covers only one token and is returned unchanged.
fn keyword_at_end(range: TextRange) -> TextRange {
    let is_first_token =
        range.end.line == range.start.line && range.end.column <= range.start.column + AWAIT_LEN;
    if is_first_token {
        return range;
    }
    let start = LineCol {
        column: range.end.column.saturating_sub(AWAIT_LEN),
        ..range.end
    };
    TextRange {
        start,
        end: range.end,
    }
}
