//! Lowers macro calls. Arguments are evaluated in order, and `select!` and `join!` poll futures.

use rustc_hash::FxHashMap as HashMap;

use crate::base::span::TextRange;
use crate::body::facts::Branch;
use crate::body::flow::blocks::is_place;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::combinators::{against_timer, bounded, is_timer, may_run};
use crate::body::flow::exprs::position_name;
use crate::body::flow::graph::{Op, SlotId};
use crate::body::flow::polling::{exact_poll_targets, is_format_call};
use crate::syntax::ir::{Arm, Expr, ExprKind, Literal, MacroArgs, MacroCall, Pat, SelectBranch};
use crate::types::Ty;
use crate::types::index::Def;
use crate::types::resolve::{Namespace, Resolved};

/// The lifetime of the temporaries in a macro's arguments.
enum ArgumentScope {
    /// They live until the end of the enclosing statement, like those of call arguments.
    Expression,
    /// They are dropped together at the end of the macro, which wraps all arguments in one
    /// statement.
    Statement,
    /// They are dropped after each argument.
    Each,
    /// The expansion is unknown. Lints treat this like `Each`, so that one argument's guards are
    /// not assumed to be held during another.
    Unknown,
}

/// Returns `true` if the analysis knows what the macro does with the guards in its arguments.
pub(crate) fn has_rule(name: &str) -> bool {
    let is_special = matches!(
        name,
        "join"
            | "try_join"
            | "select"
            | "select_biased"
            | "assert"
            | "debug_assert"
            | "ensure"
            | "assert_matches"
            | "debug_assert_matches"
    );
    is_special || !matches!(scope_of_arguments(name), ArgumentScope::Unknown)
}

/// Returns the temporary scope that a well-known macro gives its arguments.
fn scope_of_arguments(name: &str) -> ArgumentScope {
    match name {
        "vec" | "smallvec" | "write" | "writeln" | "format_args" | "assert_eq" | "assert_ne"
        | "debug_assert_eq" | "debug_assert_ne" | "dbg" | "pin" | "ready" | "addr_of"
        | "addr_of_mut" | "span" | "trace_span" | "debug_span" | "info_span" | "warn_span"
        | "error_span" | "matches" => ArgumentScope::Expression,
        "format" | "print" | "println" | "eprint" | "eprintln" | "log" | "event" | "trace"
        | "debug" | "info" | "warn" | "error" | "anyhow" | "eyre" | "format_err" => {
            ArgumentScope::Statement
        }
        _ if crate::syntax::exits::is_diverging_macro(name) => ArgumentScope::Statement,
        "json" => ArgumentScope::Each,
        _ => ArgumentScope::Unknown,
    }
}

impl Builder<'_> {
    /// Lowers a macro call. Temporaries that the expansion borrows may live until the scope
    /// `extendable` ends.
    pub(crate) fn macro_call(
        &mut self,
        expr: &Expr,
        call: &MacroCall,
        extendable: Option<usize>,
    ) -> Value {
        let name = call
            .path
            .last()
            .filter(|_| !self.is_futures_macro_lookalike(call))
            .copied()
            .unwrap_or_default();
        self.state_mut().calls_macro = true;
        match &call.args {
            MacroArgs::Exprs(exprs) => self.macro_exprs(expr, &name, exprs, extendable),
            MacroArgs::Block(block) => {
                // The macro's use of the block's value is unknown.
                let value = self.in_scope(|builder| builder.block(block));
                self.consume(&value);
                self.note_unread();
                self.macro_value(&name, Vec::new(), expr.range)
            }
            MacroArgs::Select(branches) => {
                let branches = self.compiled_branches(branches);
                if self.is_futures_macro(call) {
                    self.select(expr.range, &branches)
                } else {
                    self.select_channels(&branches)
                }
            }
            MacroArgs::Matches(arm, scrutinee) => {
                // Expands to a `match`: the scrutinee's temporaries live to the end of the
                // enclosing scope.
                let value = self.expr(scrutinee);
                let body = Expr {
                    range: expr.range,
                    kind: ExprKind::Literal(Literal::Bool(false)),
                };
                let rest = Arm {
                    pat: Pat::Wild,
                    guard: None,
                    body,
                    cfg: None,
                };
                self.match_value(scrutinee, &value, &[arm, &rest]);
                Value::of(Ty::Scalar)
            }
            MacroArgs::Cfg(_) => self.macro_exprs(expr, &name, &[], extendable),
            MacroArgs::Unread => {
                self.note_unread();
                Value::unknown("unread macro")
            }
        }
    }

    fn macro_exprs(
        &mut self,
        expr: &Expr,
        name: &str,
        exprs: &[Expr],
        extendable: Option<usize>,
    ) -> Value {
        if matches!(name, "join" | "try_join") {
            return self.join_macro(expr.range, exprs, name == "try_join");
        }
        if let ("assert" | "debug_assert" | "ensure", [condition, arguments @ ..]) = (name, exprs) {
            // A release build goes on after `debug_assert!(false)`.
            let is_skipped = name == "debug_assert" && self.constant(condition) == Some(false);
            let entry = self.state().current;
            if is_skipped {
                self.continue_in_new();
            }
            self.assertion(condition, arguments, name == "ensure");
            if is_skipped {
                self.switch_to(entry);
                self.continue_in_new();
            }
            return Value::unit();
        }

        // As a statement, `pin!(x)` is tokio's, which leaves `x` where it is.
        if let ("pin", [pinned]) = (name, exprs)
            && !self.short_lived.contains(&expr.range)
        {
            return self.pinned(pinned, extendable.unwrap_or(self.state().scopes.len() - 1));
        }

        let values = match scope_of_arguments(name) {
            _ if matches!(name, "format_args" | "addr_of" | "addr_of_mut") => {
                self.borrowed_args(exprs, extendable)
            }
            ArgumentScope::Unknown if self.is_proving() && !is_format_call(name, exprs) => {
                self.borrowed_args(exprs, extendable)
            }
            ArgumentScope::Expression => self.args_in_current_scope(exprs),
            ArgumentScope::Statement => self.args_in_own_scope(exprs),
            ArgumentScope::Each | ArgumentScope::Unknown => exprs
                .chunks(1)
                .flat_map(|one| self.args_in_own_scope(one))
                .collect(),
        };
        if crate::syntax::exits::is_diverging_macro(name) {
            if name == "bail" {
                self.drop_down_to(0);
            }
            return self.diverge();
        }

        let is_plain = is_format_call(name, exprs) && !values.iter().any(may_run);
        let value = self.macro_value(name, values, expr.range);
        if value.ty.is_unknown()
            && !is_plain
            && matches!(
                scope_of_arguments(name),
                ArgumentScope::Each | ArgumentScope::Unknown
            )
        {
            self.note_unread();
        }
        value
    }

    /// Lowers `pin!(value)`. The value moves to a temporary that lives until `scope`
    /// ends, and the result only borrows it.
    fn pinned(&mut self, expr: &Expr, scope: usize) -> Value {
        self.extendable = Some(scope);
        let value = self.expr(expr);
        self.lend(&value);
        // A future stays with its `Pin`, through which it is polled to completion.
        if (self.index.is_future(&value.ty) && !self.is_proving() && !self.carries_guard(&value.ty))
            || !value.may_own()
        {
            return value;
        }

        let value = self.lift(value, scope);
        let is_guard = self.guard_model(&value.ty).is_some();
        Value {
            ty: if is_guard {
                Ty::reference(value.ty.clone())
            } else {
                value.ty.clone()
            },
            borrowed: value.owner,
            ..value.unowned()
        }
    }

    /// Lowers arguments that the macro's value borrows, so that their temporaries live until the
    /// scope `extendable` ends.
    fn borrowed_args(&mut self, exprs: &[Expr], extendable: Option<usize>) -> Vec<Value> {
        let lower = |arg| {
            self.extendable = extendable;
            let value = self.extended(arg, extendable);
            self.lend(&value);
            value
        };
        exprs.iter().map(lower).collect()
    }

    fn args_in_current_scope(&mut self, exprs: &[Expr]) -> Vec<Value> {
        let mut values = Vec::new();
        for arg in exprs {
            let value = self.expr(arg);
            // `format!` and similar macros borrow their arguments. Other macros may move them.
            // Either way, a future or task handle counts as used.
            self.lend(&value);
            values.push(value);
        }
        values
    }

    /// Lowers macro arguments in their own temporary scope, which also drops the argument values.
    /// An argument that is a variable keeps its guards.
    fn args_in_own_scope(&mut self, exprs: &[Expr]) -> Vec<Value> {
        self.push_scope(false);
        let values = self.args_in_current_scope(exprs);
        self.pop_scope();
        values
    }

    /// Lowers `assert!(condition, text, arguments)`. The arguments are only evaluated if the
    /// condition fails, before the panic. `ensure!` returns an error instead of panicking.
    fn assertion(&mut self, condition: &Expr, arguments: &[Expr], returns: bool) {
        let failed = self.new_block();
        self.plain_condition(condition, failed);
        let holds = self.state().current;
        self.switch_to(failed);
        for argument in arguments {
            self.expr(argument);
        }
        if returns {
            self.drop_down_to(0);
        }
        self.diverge();
        self.switch_to(holds);
    }

    /// Returns the value of a call of a well-known macro.
    fn macro_value(&mut self, name: &str, mut values: Vec<Value>, range: TextRange) -> Value {
        let index = self.index;
        match name {
            "vec" | "smallvec" => {
                let item = values
                    .first()
                    .map_or(Ty::Unknown("empty vec"), |value| value.ty.clone());
                let ty = index.vec_of(item);
                let owner = self.gather(&values, &ty);
                let within = values.iter().filter(|value| value.pending.is_some());

                let within = within.flat_map(|value| self.within(value)).collect();
                Value {
                    owner,
                    within,
                    ..Value::of(ty)
                }
            }
            "json" => Value::of(Ty::Outside("serde_json::Value".into(), [].into())),
            "format" => Value::of(index.string()),
            "println" | "print" | "eprintln" | "eprint" | "info" | "debug" | "warn" | "error"
            | "trace" | "assert" | "assert_eq" | "assert_ne" | "debug_assert"
            | "debug_assert_eq" | "debug_assert_ne" => Value::unit(),
            "write" | "writeln" => {
                if let Some(writer) = values.first().filter(|_| !self.is_proving()) {
                    self.write_to(writer, range);
                }
                Value::of(index.result_of(Ty::unit(), Ty::Unknown("error of write!")))
            }
            "dbg" | "pin" | "ready" if values.len() == 1 => values.remove(0),
            "dbg" => {
                let ty = Ty::Tuple(values.iter().map(|value| value.ty.clone()).collect());
                let parts = (0..).map(position_name).zip(values).collect();
                Value {
                    parts,
                    ..Value::of(ty)
                }
            }
            "addr_of" | "addr_of_mut" if values.len() == 1 => {
                let value = values.remove(0);
                Value::of(Ty::reference(value.ty)).at(value.place)
            }
            "concat" | "stringify" | "env" | "include_str" => Value::of(Ty::reference(Ty::Str)),
            "span" | "trace_span" | "debug_span" | "info_span" | "warn_span" | "error_span" => {
                let path = ["tracing".into(), "Span".into()];
                match index.resolve(self.types.module, &path, Namespace::Types) {
                    Some(Resolved {
                        def: Def::Type(span),
                        ..
                    }) => Value::of(Ty::Adt(span, [].into())),
                    _ => Value::unknown("value of a macro"),
                }
            }
            "line" | "column" | "cfg" | "matches" => Value::of(Ty::Scalar),
            _ => Value::unknown("value of a macro"),
        }
    }

    /// Lowers the futures of a `join!` or `select!` as if created in one `let` statement. Their
    /// temporaries are dropped before any future is polled.
    fn futures<'e>(
        &mut self,
        exprs: impl Iterator<Item = Option<&'e Expr>>,
        extends: bool,
    ) -> Vec<Option<Value>> {
        let owner = self.state().scopes.len() - 1;
        self.push_scope(false);
        let mut futures = Vec::new();
        for expr in exprs {
            self.extendable = extends.then_some(owner);
            futures.push(expr.map(|expr| (self.expr(expr), is_place(expr))));
        }
        self.extendable = None;

        let kept = |builder: &mut Self, (value, is_place): (Value, bool)| {
            // A variable stays in its own scope.
            if is_place {
                value
            } else {
                builder.lift(value, owner)
            }
        };
        let futures = futures
            .into_iter()
            .map(|future| future.map(|future| kept(self, future)))
            .collect();

        self.pop_scope();
        futures
    }

    /// Starts a new group of concurrently polled futures, as for `join!`. Returns an id for each
    /// branch of the group.
    pub(super) fn new_join(&mut self) -> impl Iterator<Item = Branch> + use<> {
        let state = self.state_mut();
        state.n_joins = state.n_joins.saturating_add(1);
        let join = state.n_joins;
        (0..Branch::MANY).map(move |at| Branch { join, at })
    }

    /// Lowers `join!(a, b)`, which polls all futures within the current task.
    fn join_macro(&mut self, range: TextRange, exprs: &[Expr], is_try: bool) -> Value {
        let futures = self.futures(exprs.iter().map(Some), false);
        let futures = Vec::from_iter(futures.into_iter().flatten());
        self.acquire_backwards(&futures, range);
        let futures = futures.into_iter().zip(self.new_join());
        let outputs: Vec<Value> = futures
            .map(|(future, branch)| self.poll(future, range, range, Some(branch)))
            .collect();

        if !is_try {
            let types: Vec<Ty> = outputs.iter().map(|output| output.ty.clone()).collect();
            let parts = outputs
                .into_iter()
                .enumerate()
                .map(|(at, output)| (position_name(at), output))
                .collect();
            return Value {
                parts,
                ..Value::of(Ty::Tuple(types.into()))
            };
        }

        let oks: Vec<Ty> = outputs.iter().map(|output| output.ty.arg(0)).collect();
        let ty = self
            .index
            .result_of(Ty::Tuple(oks.into()), Ty::Unknown("error of try_join!"));
        let owner = self.gather(&outputs, &ty);
        Value {
            owner,
            ..Value::of(ty)
        }
    }

    /// Lowers `select!`: all futures are created, one is polled to completion, and its handler
    /// runs.
    fn select(&mut self, range: TextRange, branches: &[&SelectBranch]) -> Value {
        for precondition in branches.iter().filter_map(|branch| branch.cond.as_ref()) {
            self.in_scope(|builder| builder.expr(precondition));
        }

        self.push_scope(false);
        let futures = self.futures(branches.iter().map(|branch| branch.future.as_ref()), true);
        for future in futures.iter().flatten() {
            self.lend(future);
        }
        let owned = self
            .state()
            .scopes
            .last()
            .map(|scope| scope.slots.clone())
            .unwrap_or_default();
        let span = self.span(range);

        let polled: Vec<_> = futures
            .iter()
            .flatten()
            .map(|future| exact_poll_targets(future, range))
            .collect();
        let is_known = polled.iter().all(|polls| !polls.is_empty());
        let polls = if is_known {
            polled.concat().into()
        } else {
            Box::default()
        };
        self.op(Op::Await {
            span,
            at: span,
            polls,
        });

        let mut joined = self.start_join();
        let outer = self.state().scopes.len() - 2;
        let after = self.new_block();
        let entry = self.state().current;
        for (running, at) in (0..branches.len()).zip(self.new_join()) {
            self.switch_to(entry);
            self.continue_in_new();
            let value = self.select_branch(branches, &futures, (running, at), &owned);
            let value = self.lift(value, outer);
            self.join(&mut joined, value);
            self.edge(after);
        }

        self.switch_to(after);
        // The handler's value outlives the futures.
        let value = self.lift(Self::finish_join(joined), outer);
        self.pop_scope();
        value
    }

    /// Lowers the `select!` branch whose future completed. All futures, and the temporaries that
    /// they borrow, are dropped before the handler runs.
    fn select_branch(
        &mut self,
        branches: &[&SelectBranch],
        futures: &[Option<Value>],
        (running, at): (usize, Branch),
        owned: &[SlotId],
    ) -> Value {
        let branch = branches[running];
        self.env.push(HashMap::default());
        let outer = self.state().scopes.len() - 1;
        self.push_scope(true);

        let output = futures[running].clone().map(|mut future| {
            let mut rivals = futures
                .iter()
                .zip(branches)
                .filter(|(_, other)| other.cond.is_none());
            if rivals.any(|(rival, _)| {
                rival
                    .as_ref()
                    .and_then(|rival| rival.pending.as_deref())
                    .is_some_and(is_timer)
            }) && self.state().loop_depth == 0
            {
                // In a loop, the wait would start again.
                future.pending = future.pending.map(|work| Box::new(against_timer(*work)));
            }
            if !self.may_retry() && branches.iter().any(|other| self.always_wins(other)) {
                future.pending = future.pending.map(|work| Box::new(bounded(*work)));
                future.within = future.within.into_iter().map(bounded).collect();
            }
            let range = branch
                .future
                .as_ref()
                .map(|future| future.range)
                .unwrap_or_default();
            self.poll(future, range, range, Some(at))
        });
        for slot in owned.iter().rev() {
            self.op(Op::Drop { slot: *slot });
        }
        self.park_futures(branches, futures, running);
        if let (Some(pat), Some(output)) = (&branch.pat, output) {
            self.bind(pat, output);
        }

        let value = self.in_scope(|builder| builder.expr(&branch.body));
        let value = self.lift(value, outer);
        self.pop_scope();
        self.env.pop();
        value
    }
}
