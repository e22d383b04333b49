//! Decides whether a consequence of an expression prevents a proof, and says why.

use super::{Basis, Context, Here, Search};
use crate::base::locks::{Acquisition, LockFamily, Mode, Wait};
use crate::syntax::ir::Name;
use crate::verify::prover::identity::Lock;
use crate::verify::prover::leads::{Escaped, Gap, Lead, Node};
use crate::verify::prover::{Goal, Subject};

impl Search<'_> {
    /// Returns the reason why `lead` prevents a proof, or `None` if it does not.
    pub(super) fn reason(&self, here: Here<'_>, lead: &Lead) -> Option<String> {
        // Code that is only guessed to run counts if it reaches the goal, and not for what it leaves
        // open itself. A stored function whose type fits also counts if it waits or has unread text.
        let Context { basis, guard, .. } = here.visit.context;
        let mut locks = self.under.iter().chain(&self.wanted).peekable();
        let counts = match lead {
            _ if basis < Basis::Stored => true,
            Lead::Waits => basis == Basis::Stored,
            Lead::Unread(_, Gap::Text(_)) => {
                basis == Basis::Stored || here.visit.node == Node::InStatics
            }
            Lead::Acquires(own) => locks.peek().is_none() || locks.any(|lock| lock.is_like(own)),
            Lead::Exposes(..) | Lead::Passes(..) | Lead::Callee | Lead::Suspends => true,
            Lead::Operation(_) => guard.is_some(),
            Lead::Returns(_) => basis < Basis::Any,
            Lead::Escapes(Escaped::Of(own)) => {
                basis < Basis::Any && locks.any(|lock| lock.is_like(own))
            }
            _ => false,
        };
        let counts = counts
            || matches!(
                (lead, self.question.goal),
                (Lead::Acquires(_), Goal::HiddenOrder)
            );
        let guard = guard.filter(|_| counts);
        let guarded = guard.and_then(|guard| self.under_guard(here, guard, lead));
        guarded.or_else(|| self.anywhere(here, lead).filter(|_| counts))
    }

    /// Returns `false` if `lead` is code that was not analysed, and that cannot reach the goal.
    pub(super) fn may_matter(&self, here: Here<'_>, lead: &Lead) -> bool {
        let (Lead::Unread(_, gap), Some(step)) = (lead, &here.event.step) else {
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

    /// Returns the reason why `lead` prevents a proof even if no guard is known to be held, or
    /// `None` if it does not.
    fn anywhere(&self, Here { visit, .. }: Here<'_>, lead: &Lead) -> Option<String> {
        let lock = self.under.as_ref();
        let is_own = self.is_root(visit) && visit.context.basis < Basis::Stored
            || (lock.is_some() && visit.context.basis == Basis::Resolved);
        // Without a guard, a callee does harm only by acquiring the lock twice, or by keeping it.
        let may_hold = || {
            self.is_root(visit)
                || matches!(visit.node, Node::Body(body) if self.reaching().includes(body))
        };

        match (lead, self.question.goal) {
            (Lead::Unread(reason, _), _) if is_own => Some(reason.to_string()),
            (Lead::LosesFuture, Goal::LostFuture) => {
                Some("may make a future that nobody polls".to_owned())
            }
            (Lead::LosesGuard, Goal::LostGuard) if is_own => {
                Some("acquires a guard under which nothing runs".to_owned())
            }
            (Lead::Operation(_), Goal::LostGuard | Goal::Unread) if is_own => {
                Some("is not known and may acquire a lock".to_owned())
            }
            (Lead::Escapes(guard), _) if lock?.may_have(guard) => Some(format!(
                "may keep a guard of `{}` for longer than is followed",
                lock?.acquisition.lock.class
            )),
            (Lead::Returns(guard), _)
                if lock?.may_be(guard) && !self.is_root(visit) && !self.is_resolved(visit) =>
            {
                Some(format!(
                    "gives a guard of `{}` to a caller that is not known",
                    guard.lock.class
                ))
            }
            // Another crate may return a guard of the lock that it is given.
            (Lead::Exposes(..), _) if is_own && lock?.acquisition.family != LockFamily::Map => {
                may_acquire(lock?, lead)
            }
            (Lead::Operation(_) | Lead::Exposes(..), _) if may_hold() => may_acquire(lock?, lead),
            _ => None,
        }
    }

    /// Returns the reason why `lead` prevents a proof when it happens while a guard is held, or
    /// `None` if it does not.
    fn under_guard(&self, here: Here<'_>, guard: Mode, lead: &Lead) -> Option<String> {
        let (goal, context) = (self.question.goal, here.visit.context);
        let waits = |wanted: &Acquisition| wanted.wait != Wait::Never || context.is_repeated;

        let reason = match (lead, goal) {
            (Lead::Unread(reason, _), _) => reason.as_str(),
            (Lead::Elsewhere | Lead::Stored(_), _) => {
                "runs a closure, function pointer or future that was made elsewhere"
            }
            // The outermost loop of a task that holds no lock is its main loop, not a wait.
            (Lead::Polls(true), _) if self.under.is_none() && self.is_root(here.visit) => {
                return None;
            }
            (Lead::Waits | Lead::Polls(_), _) => {
                "may wait for another task or thread, whose work is not followed"
            }
            (Lead::Suspends, Goal::Suspension) => {
                "may park its task while a blocking guard is held"
            }
            (
                Lead::Callee,
                Goal::Call(fits) | Goal::CallInAnyTask(fits) | Goal::CallUnderOwnGuard(fits),
            ) if fits(&here.event.step.as_ref()?.subject) => "has the name of the check's callee",
            (Lead::Acquires(wanted), Goal::HiddenOrder)
                if context.basis > Basis::Resolved && waits(wanted) =>
            {
                "may wait for a lock in an order that the lock graph lacks"
            }
            (Lead::Exposes(..) | Lead::Operation(_), Goal::HiddenOrder) => {
                "may acquire a lock that is not known"
            }
            (Lead::Relocks(ty), _) => {
                let wanted = self
                    .wanted
                    .as_ref()
                    .filter(|own| own.may_have(&Escaped::Typed(ty.clone())))?;
                let class = &wanted.acquisition.lock.class;
                let is_other = self
                    .question
                    .under
                    .is_none_or(|own| own.lock.class != *class);
                return is_other.then(|| format!("may release `{class}` and wait for it again"));
            }
            (Lead::Acquires(wanted), _) => {
                let is_read = guard == Mode::Shared && wanted.mode == Mode::Shared;
                let passes = (is_read && (wanted.family == LockFamily::Map || wanted.reentrant))
                    || (wanted.reentrant && wanted.family == LockFamily::Mutex);
                let counts = waits(wanted) && !(passes && matches!(goal, Goal::Reentry(_)));
                return may_acquire(self.wanted.as_ref().filter(|_| counts)?, lead);
            }
            _ => return may_acquire(self.wanted.as_ref()?, lead),
        };
        Some(reason.to_owned())
    }
}

/// Returns a message for the report if `lead` may acquire `lock`.
fn may_acquire(lock: &Lock<'_>, lead: &Lead) -> Option<String> {
    let class = &lock.acquisition.lock.class;
    match lead {
        Lead::Acquires(wanted) if wanted.lock.class == *class => {
            Some(format!("may wait for `{class}`"))
        }
        Lead::Acquires(wanted) if lock.may_be(wanted) => Some(format!(
            "acquires `{}`, which may be `{class}`",
            wanted.lock.class
        )),
        Lead::Exposes(at, ty) | Lead::Passes(at, ty) if lock.may_be_at(at.as_ref(), ty) => Some(
            format!("is given what may be `{class}`, and may acquire it"),
        ),
        Lead::Operation(name) if lock.has_operation(*name) => {
            Some(format!("is not known and may acquire `{class}`"))
        }
        _ => None,
    }
}
