//! Names the bug behind a finding, and says what it does to a running program.

use interlock_lints::internal::Finding;
use interlock_lints::{Certainty, Level};

use super::findings::is_lost_update;
use crate::base::callee::bare_name;
use crate::base::nearest::field_name;
use crate::manifest::Account;

/// The kind of a deadlock of which no lint warns.
const POSSIBLE_DEADLOCK: &str = "possible deadlock";

/// Returns the account of a finding whose bug is in the function at `path`.
pub(super) fn of_finding(finding: &Finding, path: &str) -> Account {
    let subject = finding.locks.first().or(finding.subject.as_ref());
    let object = subject.map_or("the lock".to_owned(), |it| format!("`{}`", field_name(it)));
    let function = format!("`{}`", bare_name(path));
    if is_lost_update(finding) {
        let bug = format!("{object} is read and written under two separate locks");
        return account(
            "lost update",
            bug,
            &format!("{function} overwrites what another thread writes in between."),
        );
    }
    let (kind, effect) = effect(finding.lint.id, &function, &object).unzip();
    let is_note = finding.level.min(finding.lint.level) < Level::Warn;
    let kind = kind.map(|kind| {
        if is_note && kind == "deadlock" {
            POSSIBLE_DEADLOCK
        } else {
            kind
        }
    });

    let bug = match finding.lint.id {
        _ if subject.is_none() => finding.message.clone(),
        "reentrant-lock" => format!("{object} is locked twice"),
        "recursive-read" => format!("{object} is locked twice for reading"),
        "dashmap-mutation-in-iteration" => format!("{object} is changed while it is iterated"),
        "guard-across-await" => format!("{object} is held across an await"),
        "unawaited-future" => format!("{object} never runs"),
        "temporary-guard-extended" => format!("{object} is held longer than it is used"),
        "lock-order-inversion" if is_note => return of_possible_cycle(&finding.locks),
        "lock-order-inversion" => opposite_orders(&finding.locks),
        _ => finding.message.clone(),
    };
    Account {
        kind: kind.map(str::to_owned),
        bug: Some(bug),
        effect: effect.map(|effect| match &finding.certainty {
            Certainty::Assumed(assumption) => format!("{effect} Assumed: {assumption}."),
            Certainty::Proven | Certainty::Derived => effect,
        }),
        ..Account::default()
    }
}

/// Returns the account of locks that were taken in contradicting orders, perhaps never at once.
pub(super) fn of_possible_cycle(locks: &[String]) -> Account {
    account(
        POSSIBLE_DEADLOCK,
        opposite_orders(locks),
        "If threads take these locks at the same time, they can wait for each other for ever.",
    )
}

fn opposite_orders(locks: &[String]) -> String {
    let names = Vec::from_iter(locks.iter().map(|lock| format!("`{}`", field_name(lock))));
    let names = match &names[..] {
        [only] => format!("two instances of {only}"),
        _ => names.join(" and "),
    };
    format!("{names} are locked in opposite orders")
}

/// Returns the account of a second acquisition that may be of another instance.
pub(super) fn of_possible_reentry(lock: &str) -> Account {
    account(
        POSSIBLE_DEADLOCK,
        format!("`{}` can be locked twice", field_name(lock)),
        "If both are the same lock, the thread can wait for itself for ever.",
    )
}

fn account(kind: &str, bug: String, effect: &str) -> Account {
    Account {
        kind: Some(kind.to_owned()),
        bug: Some(bug),
        effect: Some(effect.to_owned()),
        ..Account::default()
    }
}

/// Returns the kind of a lint's bug and its effect, or `None` if its findings are no bugs.
pub(super) fn effect(lint: &str, function: &str, object: &str) -> Option<(&'static str, String)> {
    let (kind, effect) = match lint {
        "reentrant-lock" | "reentrant-init" => (
            "deadlock",
            "FUNCTION stops for ever, and so does whoever needs OBJECT next.",
        ),
        "dashmap-guard-reentry" | "dashmap-mutation-in-iteration" => (
            "deadlock",
            "FUNCTION can stop for ever, and with it whoever needs that part of OBJECT.",
        ),
        "recursive-read" => (
            "deadlock",
            "If a writer asks for OBJECT between the two reads, both wait for ever.",
        ),
        "guard-across-await" => (
            "deadlock",
            "While FUNCTION is suspended, a task that needs OBJECT blocks its thread, perhaps the one that should resume it.",
        ),
        "temporary-guard-extended" => (
            "stall",
            "Whoever needs OBJECT waits until FUNCTION has finished that statement.",
        ),
        "lock-order-inversion" => (
            "deadlock",
            "Threads that take these locks at the same time can wait for each other for ever.",
        ),
        "lock-order-violation" => (
            "deadlock",
            "FUNCTION and a thread that takes the locks in the other order can wait for each other for ever.",
        ),
        "callback-under-lock" => ("deadlock", "A callback that needs OBJECT never returns."),
        "guard-held-over-blocking-wait" | "futurelock" | "wait-cycle" | "pool-starvation" => (
            "deadlock",
            "FUNCTION can wait for ever, for something that cannot go on without it.",
        ),
        "endless-join" => ("hang", "FUNCTION can wait for ever."),
        "lost-stop-signal" | "unstoppable-retry" => {
            ("hang", "The task can go on after it was told to stop.")
        }
        "lost-wakeup" => (
            "lost wake-up",
            "The waiter can sleep on, although its condition holds.",
        ),
        "blocking-in-async" => (
            "stall",
            "While FUNCTION blocks, no other task runs on its thread.",
        ),
        "guard-held-over-io" => ("stall", "A slow peer holds up everyone who needs OBJECT."),
        "check-then-act" | "stale-map-slot" | "let-underscore-guard" => (
            "race",
            "Another thread or task can change the data that FUNCTION relies on.",
        ),
        "restart-before-join" => ("race", "The old task and its successor can run at once."),
        "refcell-borrow-across-await" => {
            ("panic", "A task that borrows OBJECT meanwhile can panic.")
        }
        "cancel-unsafe-in-select" => (
            "lost message",
            "When the future is cancelled, what it has taken so far is lost.",
        ),
        "declared-order" | "handler-after-shutdown" => (
            "misplaced step",
            "A step of FUNCTION can run without what it needs.",
        ),
        "dropped-task-handle" | "unawaited-task-handle" | "task-outlives-owner" => {
            ("leaked task", "The task can run on or fail unnoticed.")
        }
        "swallowed-io-error" | "unflushed-writer" => (
            "lost write",
            "FUNCTION can go on as if data were written, although it is not.",
        ),
        "unawaited-future" => (
            "lost call",
            "FUNCTION goes on as if OBJECT had done its work.",
        ),
        _ => return None,
    };
    let parts = effect
        .split("FUNCTION")
        .map(|part| part.replace("OBJECT", object));
    Some((kind, Vec::from_iter(parts).join(function)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_lint_about_a_bug_has_an_effect() {
        let ids = interlock_lints::lints().map(|lint| lint.id);
        let mut lacking = Vec::from_iter(ids.filter(|id| super::effect(id, "", "").is_none()));
        lacking.sort_unstable();
        let no_bugs = [
            "suppression-without-reason",
            "undeclared-lock-order",
            "unused-suppression",
        ];
        assert_eq!(lacking, no_bugs);
    }
}
