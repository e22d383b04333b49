//! Decides whether a consequence of an expression prevents a proof, and says why.

use super::{Basis, Context, Here, Search};
use crate::base::locks::{Acquisition, LockFamily, Mode, Wait};
use crate::syntax::ir::Name;
use crate::verify::prover::effects::{Effect, Escaped, Gap, Node};
use crate::verify::prover::identity::Lock;
use crate::verify::prover::{Goal, Subject};

impl Search<'_> {
    /// Returns the reason why `effect` prevents a proof, or `None` if it does not.
    pub(super) fn reason(&self, here: Here<'_>, effect: &Effect) -> Option<String> {
        // Code that is only guessed to run counts if it reaches the goal, and not for what it leaves
        // open itself. A stored function whose type fits also counts if it waits or has unread text.
        let Context { basis, guard, .. } = here.visit.context;
        let mut locks = self.under.iter().chain(&self.wanted).peekable();
        let counts = match effect {
            _ if basis < Basis::Stored => true,
            Effect::Waits => basis == Basis::Stored,
            Effect::Unread(_, Gap::Text(_)) => {
                basis == Basis::Stored || here.visit.node == Node::InStatics
            }
            Effect::Acquires(own) => locks.peek().is_none() || locks.any(|lock| lock.is_like(own)),
            Effect::Exposes(..) | Effect::Passes(..) | Effect::Callee | Effect::Suspends => true,
            Effect::Operation(_) => guard.is_some(),
            Effect::Returns(_) => basis < Basis::Any,
            Effect::Escapes(Escaped::Of(own)) => {
                basis < Basis::Any && locks.any(|lock| lock.is_like(own))
            }
            _ => false,
        };
        let counts = counts
            || matches!(
                (effect, self.question.goal),
                (Effect::Acquires(_), Goal::HiddenOrder)
            );
        let guard = guard.filter(|_| counts);
        let guarded = guard.and_then(|guard| self.under_guard(here, guard, effect));
        guarded.or_else(|| self.anywhere(here, effect).filter(|_| counts))
    }

    /// Returns `false` if `effect` is code that was not analysed, and that cannot reach the goal.
    pub(super) fn may_matter(&self, here: Here<'_>, effect: &Effect) -> bool {
        let (Effect::Unread(_, gap), Some(step)) = (effect, &here.event.step) else {
            return true;
        };
        let is_goal = |word: Name| {
            let mut locks = self.under.iter().chain(&self.wanted);
            locks.any(|lock| lock.has_operation(word))
                || matches!(self.question.goal,
                    Goal::Call(fits) | Goal::CallInAnyTask(fits) | Goal::CallUnderOwnGuard(fits)
                    if fits(&Subject::Call { name: word, path: None }))
        };
        match (gap, self.question.goal) {
            (
                _,
                Goal::Unread
                | Goal::UnreadText
                | Goal::LostFuture
                | Goal::LostGuard
                | Goal::HiddenOrder,
            )
            | (Gap::Unknown, _) => true,
            (Gap::Undeclared(name), _) => self.prover.may_be_unread(*name),
            (Gap::Generated, _) => {
                let mut roots = self.question.functions.iter();
                self.reaching().is_visible_in(step.span.file)
                    || roots.any(|root| root.span.file == step.span.file)
            }
            (Gap::Rewritten, _) => {
                self.is_root(here.visit)
                    || self.reaching().is_visible_in(step.span.file)
                    || matches!(here.visit.node, Node::Body(body) if self.reaching().includes(body))
            }
            (Gap::Text(text), _) => self.reaching().may_be_run_by(self.prover, text, is_goal),
        }
    }

    /// Returns the reason why `effect` prevents a proof even if no guard is known to be held, or
    /// `None` if it does not.
    fn anywhere(&self, Here { visit, .. }: Here<'_>, effect: &Effect) -> Option<String> {
        let lock = self.under.as_ref();
        let is_own = self.is_root(visit) && visit.context.basis < Basis::Stored
            || (lock.is_some() && visit.context.basis == Basis::Resolved);
        // Without a guard, a callee does harm only by acquiring the lock twice, or by keeping it.
        let may_hold = || {
            self.is_root(visit)
                || matches!(visit.node, Node::Body(body) if self.reaching().includes(body))
        };

        match (effect, self.question.goal) {
            (Effect::Unread(reason, _), _) if is_own => Some(reason.to_string()),
            (Effect::LosesFuture, Goal::LostFuture) => {
                Some("may make a future that nobody polls".to_owned())
            }
            (Effect::LosesGuard, Goal::LostGuard) if is_own => {
                Some("acquires a guard under which nothing runs".to_owned())
            }
            (Effect::Operation(_), Goal::LostGuard | Goal::Unread) if is_own => {
                Some("is not known and may acquire a lock".to_owned())
            }
            (Effect::Escapes(guard), _) if lock?.may_have(guard) => Some(format!(
                "may keep a guard of `{}` for longer than is followed",
                lock?.acquisition.lock.class
            )),
            (Effect::Returns(guard), _)
                if lock?.may_be(guard) && !self.is_root(visit) && !self.is_resolved(visit) =>
            {
                Some(format!(
                    "gives a guard of `{}` to a caller that is not known",
                    guard.lock.class
                ))
            }
            // Another crate may return a guard of the lock that it is given.
            (Effect::Exposes(..), _) if is_own && lock?.acquisition.family != LockFamily::Map => {
                may_acquire(lock?, effect)
            }
            (Effect::Operation(_) | Effect::Exposes(..), _) if may_hold() => {
                may_acquire(lock?, effect)
            }
            _ => None,
        }
    }

    /// Returns the reason why `effect` prevents a proof when it happens while a guard is held, or
    /// `None` if it does not.
    fn under_guard(&self, here: Here<'_>, guard: Mode, effect: &Effect) -> Option<String> {
        let (goal, context) = (self.question.goal, here.visit.context);
        let waits = |wanted: &Acquisition| wanted.wait != Wait::Never || context.is_repeated;

        let reason = match (effect, goal) {
            (Effect::Unread(reason, _), _) => reason.as_str(),
            (Effect::Elsewhere | Effect::Stored(_), _) => {
                "runs a closure, function pointer or future that was made elsewhere"
            }
            // The outermost loop of a task that holds no lock is its main loop, not a wait.
            (Effect::Polls(true), _) if self.under.is_none() && self.is_root(here.visit) => {
                return None;
            }
            (Effect::Waits | Effect::Polls(_), _) => {
                "may wait for another task or thread, whose work is not followed"
            }
            (Effect::Suspends, Goal::Suspension) => {
                "may park its task while a blocking guard is held"
            }
            (
                Effect::Callee,
                Goal::Call(fits) | Goal::CallInAnyTask(fits) | Goal::CallUnderOwnGuard(fits),
            ) if fits(&here.event.step.as_ref()?.subject) => "has the name of the check's callee",
            (Effect::Acquires(wanted), Goal::HiddenOrder)
                if context.basis > Basis::Resolved && waits(wanted) =>
            {
                "may wait for a lock in an order that the lock graph lacks"
            }
            (Effect::Exposes(..) | Effect::Operation(_), Goal::HiddenOrder) => {
                "may acquire a lock that is not known"
            }
            (Effect::Relocks(ty), _) => {
                let wanted = self
                    .wanted
                    .as_ref()
                    .filter(|lock| lock.may_have(&Escaped::Typed(ty.clone())))?;
                let class = &wanted.acquisition.lock.class;
                let is_other = self
                    .question
                    .under
                    .is_none_or(|lock| lock.lock.class != *class);
                return is_other.then(|| format!("may release `{class}` and wait for it again"));
            }
            (Effect::Acquires(wanted), _) => {
                let is_read = guard == Mode::Shared && wanted.mode == Mode::Shared;
                let passes = (is_read && (wanted.family == LockFamily::Map || wanted.reentrant))
                    || (wanted.reentrant && wanted.family == LockFamily::Mutex);
                let counts = waits(wanted) && !(passes && matches!(goal, Goal::Reentry(_)));
                return may_acquire(self.wanted.as_ref().filter(|_| counts)?, effect);
            }
            _ => return may_acquire(self.wanted.as_ref()?, effect),
        };
        Some(reason.to_owned())
    }
}

/// Returns a message for the report if `effect` may acquire `lock`.
fn may_acquire(lock: &Lock<'_>, effect: &Effect) -> Option<String> {
    let class = &lock.acquisition.lock.class;
    match effect {
        Effect::Acquires(wanted) if wanted.lock.class == *class => {
            Some(format!("may wait for `{class}`"))
        }
        Effect::Acquires(wanted) if lock.may_be(wanted) => Some(format!(
            "acquires `{}`, which may be `{class}`",
            wanted.lock.class
        )),
        Effect::Exposes(at, ty) | Effect::Passes(at, ty) if lock.may_be_at(at.as_ref(), ty) => {
            Some(format!(
                "is given what may be `{class}`, and may acquire it"
            ))
        }
        Effect::Operation(name) if lock.has_operation(*name) => {
            Some(format!("is not known and may acquire `{class}`"))
        }
        _ => None,
    }
}
