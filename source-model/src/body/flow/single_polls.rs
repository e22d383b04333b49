//! The ways in which a future that is polled once still waits: a loop repeats the poll, a race hands
//! the future back, or the future blocks its thread.

use crate::base::span::TextRange;
use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::combinators::bounded;
use crate::project::behaviours::Behaviour;
use crate::syntax::exits::{FAILS, is_diverging_macro};
use crate::syntax::ir::{Block, Expr, ExprKind, Name, Pat, StmtKind, UnaryOp};
use crate::syntax::walk::{bindings_of, descendants, in_block, subpatterns};

/// A future that has lost a race against a ready one, and that the race hands back.
#[derive(Clone, Debug)]
pub(crate) struct Loser {
    /// The variant of `Either` that has the future.
    variant: &'static str,
    pub(super) work: Vec<Pending>,
}

/// An iteration of a loop in which the poll has failed.
#[derive(Default)]
struct FailedPoll {
    /// The variable with the poll's result.
    result: Option<Name>,
}

/// An early end of such an iteration.
#[derive(PartialEq, Eq)]
enum Jump {
    Retries,
    /// The loop may end, or release a guard.
    GivesUp,
}

impl Builder<'_> {
    /// Moves the wait of `select(future, ready(..))` from the race to the loser in its output.
    pub(super) fn with_loser(
        &mut self,
        name: &str,
        operands: &[Expr],
        values: &[Value],
        race: Value,
    ) -> Value {
        if race.within.is_empty() || !Behaviour::ReturnsLoser.has_name(name) || self.may_retry() {
            return race;
        }
        let (variant, future) = match (operands, values) {
            ([first, _], [_, future]) if self.is_ready(first) => ("Left", future),
            ([_, second], [future, _]) if self.is_ready(second) => ("Right", future),
            _ => return race,
        };
        let work = self.within(future);
        Value {
            within: race.within.into_iter().map(bounded).collect(),
            loser: Some(Box::new(Loser { variant, work })),
            ..race
        }
    }

    /// Gives the loser of a race to its variable in a pattern such as `Right((_, loser))`.
    pub(super) fn bind_loser(&mut self, variant: Name, fields: &[Pat], result: &Value) {
        let Some(loser) = result.loser.as_ref().filter(|own| variant == own.variant) else {
            return;
        };
        if let [pair] = fields {
            self.bind_pair(pair, loser);
        }
    }

    /// Gives a loser to a pattern for the pair whose second it is.
    pub(super) fn bind_pair(&mut self, pair: &Pat, loser: &Loser) {
        let second = match pair {
            Pat::Tuple(parts) => parts.last(),
            _ => None,
        };
        for name in bindings_of(second.unwrap_or(pair)) {
            if let Some(local) = self.env.last_mut().and_then(|scope| scope.get_mut(&name)) {
                local.value.within.clone_from(&loser.work);
                local.value.loser = second.is_none().then(|| Box::new(loser.clone()));
            }
        }
    }

    /// Waits for a loser where it is passed to a function, in which it cannot be followed.
    pub(super) fn pass_on_loser(&mut self, value: &Value, range: TextRange) {
        if let Some(loser) = &value.loser {
            let work = loser.work.iter().map(|work| (work.clone(), None));
            self.run_polled(value, work.collect(), range, None);
        }
    }

    /// Returns `true` if a loop uses a collection or an `Option` of guards, and so may release one.
    pub(super) fn may_release_in(&self, body: &Block) -> bool {
        let names = descendants(in_block(body)).filter_map(Expr::ident);
        let mut locals = names.filter_map(|name| self.peek(&name));
        locals.any(|local| local.value.owner.is_some() && !self.is_bare_guard(&local.value.ty))
    }

    /// Returns `true` if `name` is a single poll that the innermost loop repeats until it succeeds.
    /// A loop whose own variables may hold a guard releases that between its attempts, and does not
    /// count.
    pub(super) fn is_retried(&self, name: &str) -> bool {
        let state = self.state();
        state.loops.last().is_some_and(|frame| {
            let scopes = state.scopes.iter().skip(frame.n_scopes);
            let mut slots = scopes.flat_map(|scope| &scope.slots);
            frame.polls_until_ready
                && Behaviour::PollsOnce.has_name(name)
                && slots.all(|slot| state.slot_names[slot.0 as usize].is_none())
        })
    }

    /// Records the futures that a `block_on` runs.
    pub(super) fn note_blocked_on<'p>(&mut self, futures: impl Iterator<Item = &'p Pending>) {
        let spans = futures.map(|future| match future {
            Pending::Call(call) => call.span,
            Pending::Acquire { acquisition, .. } => acquisition.span,
        });
        self.state_mut().blocked_on.extend(spans);
    }
}

/// Returns `true` if a `loop` or `while` has one single poll, and goes on unchanged until that
/// succeeds.
pub(super) fn polls_until_ready(cond: Option<&Expr>, body: &Block) -> bool {
    let code = Vec::from_iter(cond.into_iter().chain(in_block(body)));
    let [poll] = Vec::from_iter(descendants(code).filter(|expr| is_poll(expr)))[..] else {
        return false;
    };
    if has_changing_operand(poll, body) {
        return false;
    }
    let mut failure = FailedPoll::default();
    let Some(cond) = cond else {
        // A loop that its success does not end does other work, and only tries the future.
        return descendants(in_block(body)).any(is_exit) && failure.repeats_after_block(body);
    };
    failure.value_of(cond) == Some(true) && failure.repeats_after_block(body)
}

/// Returns `true` if a poll uses a variable that each iteration chooses anew.
fn has_changing_operand(poll: &Expr, body: &Block) -> bool {
    let used = Vec::from_iter(descendants(vec![poll]).filter_map(Expr::ident));
    let is_choice = |init: &Expr| matches!(init.kind, ExprKind::If { .. } | ExprKind::Match { .. });
    body.stmts.iter().any(|stmt| match &stmt.kind {
        StmtKind::Let(binding) => {
            binding.init.as_ref().is_some_and(is_choice)
                && bindings_of(&binding.pat)
                    .iter()
                    .any(|name| used.contains(name))
        }
        StmtKind::Expr(_) => false,
    })
}

impl FailedPoll {
    fn repeats_after_block(&mut self, block: &Block) -> bool {
        self.run_block(block) != Err(Jump::GivesUp)
    }

    fn run_block(&mut self, block: &Block) -> Result<(), Jump> {
        for stmt in &block.stmts {
            let binding = match &stmt.kind {
                StmtKind::Let(binding) => binding,
                StmtKind::Expr(expr) => {
                    self.run(expr)?;
                    continue;
                }
            };
            let Some(init) = &binding.init else { continue };
            match (&binding.pat, &binding.otherwise) {
                (Pat::Bind { name, .. }, None) if self.is_result(init) => self.result = Some(*name),
                (pat, None) => {
                    self.run(init)?;
                    self.result
                        .take_if(|result| bindings_of(pat).contains(result));
                }
                (pat, Some(otherwise)) if self.is_result(init) && is_success(pat) => {
                    self.run_block(otherwise)?
                }
                _ => return Err(Jump::GivesUp),
            }
        }
        block.tail.iter().try_for_each(|tail| self.run(tail))
    }

    fn run(&mut self, expr: &Expr) -> Result<(), Jump> {
        match &expr.kind {
            ExprKind::Continue { label: None } => return Err(Jump::Retries),
            ExprKind::Block { block, .. } => return self.run_block(block),
            ExprKind::If {
                cond,
                then,
                otherwise,
            } => match self.value_of(cond) {
                Some(true) => return self.run_block(then),
                Some(false) => return otherwise.iter().try_for_each(|other| self.run(other)),
                None => {}
            },
            ExprKind::Match { scrutinee, arms } if self.is_result(scrutinee) => {
                let taken = arms.iter().find(|arm| !is_success(&arm.pat));
                if let Some(arm) = taken.filter(|arm| arm.guard.is_none()) {
                    return self.run(&arm.body);
                }
            }
            _ => {}
        }
        if descendants(vec![expr]).any(may_give_up) {
            return Err(Jump::GivesUp);
        }
        Ok(())
    }

    /// Returns the value of a condition that tests the poll's result.
    fn value_of(&self, cond: &Expr) -> Option<bool> {
        match &cond.kind {
            ExprKind::Unary { op, base } if *op == UnaryOp::Not => Some(!self.value_of(base)?),
            ExprKind::Let { pat, expr } if self.is_result(expr) => Some(!is_success(pat)),
            ExprKind::MethodCall {
                receiver, method, ..
            } if self.is_result(receiver) => match method.as_str() {
                "is_none" | "is_pending" => Some(true),
                "is_some" | "is_ready" => Some(false),
                _ => None,
            },
            _ => None,
        }
    }

    fn is_result(&self, expr: &Expr) -> bool {
        match &expr.kind {
            ExprKind::Await(future) => is_poll(future),
            _ => is_poll(expr) || self.result.is_some() && expr.ident() == self.result,
        }
    }
}

fn called_name(expr: &Expr) -> Option<Name> {
    match &expr.kind {
        ExprKind::Call { callee, .. } => Some(callee.path()?.name()),
        ExprKind::MethodCall { method, .. } => Some(*method),
        _ => None,
    }
}

fn is_poll(expr: &Expr) -> bool {
    called_name(expr).is_some_and(|name| Behaviour::PollsOnce.has_name(&name))
}

/// Returns `true` for `Some(..)` and `Ready(..)`. The variants of a failed poll have no fields.
fn is_success(pat: &Pat) -> bool {
    match pat {
        Pat::TupleStruct { .. } => true,
        _ => subpatterns(pat).next().is_some() && subpatterns(pat).all(is_success),
    }
}

fn is_exit(expr: &Expr) -> bool {
    matches!(expr.kind, ExprKind::Break { .. } | ExprKind::Return(_))
}

/// Returns `true` for code that may end a loop, or release a guard that was taken before it.
fn may_give_up(expr: &Expr) -> bool {
    let releases =
        |name: Name| Behaviour::Drops.has_name(&name) || Behaviour::TakesContent.has_name(&name);
    match &expr.kind {
        ExprKind::Assign { .. } | ExprKind::Try(_) | ExprKind::Continue { label: Some(_) } => true,
        ExprKind::Macro(call) => call.path.last().is_some_and(|name| {
            is_diverging_macro(name)
                || FAILS.contains(&name.as_str())
                || name.starts_with("assert")
                || name == "ready"
        }),
        _ => is_exit(expr) || called_name(expr).is_some_and(releases),
    }
}
