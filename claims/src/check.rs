//! Runs one check of a claim against a workspace.

use interlock_source::{Acquisition, Function};

use crate::checks::{
    call_absent_under_lock, call_present, lint_absent, lock_not_acquired_while, lock_not_reachable,
};
use crate::doubts::CheckContext;
use crate::outcome::{Outcome, Status};
use crate::{CheckKind, subject};

/// Resolves the functions and the lock that a check names, then runs the check.
pub(crate) fn run(context: &CheckContext<'_, '_>, kind: &CheckKind) -> Outcome {
    let functions = kind
        .symbol()
        .map(|symbol| subject::functions(context.analysis.workspace, symbol))
        .transpose();
    let lock = kind
        .lock()
        .map(|name| subject::lock(context.analysis, name))
        .transpose();
    match (functions, lock) {
        (Err(why), _) => Outcome::without_sites(Status::Unresolved(why)),
        (_, Err(why)) => Outcome::without_sites(Status::Vacuous(why)),
        (Ok(functions), Ok(lock)) => run_on(context, kind, &functions.unwrap_or_default(), lock),
    }
}

/// Runs a check on already resolved functions and on the lock that `lock` acquires.
pub(crate) fn run_on(
    context: &CheckContext<'_, '_>,
    kind: &CheckKind,
    functions: &[&Function],
    lock: Option<&Acquisition>,
) -> Outcome {
    match (kind, lock) {
        (CheckKind::LintAbsent { lint, .. }, _) => lint_absent::check(context, lint, functions),
        (CheckKind::CallPresent { call, .. }, _) => call_present::check(context, call, functions),
        (CheckKind::LockNotAcquiredWhile { .. }, Some(lock)) => {
            lock_not_acquired_while::check(context, lock, functions)
        }
        (CheckKind::LockNotReachable { .. }, Some(lock)) => {
            lock_not_reachable::check(context, lock, functions)
        }
        (CheckKind::CallAbsentUnderLock { call, .. }, Some(lock)) => {
            call_absent_under_lock::check(context, call, lock, functions)
        }
        _ => {
            let why = format!(
                "checks of kind `{}` are not supported by this version",
                kind.word()
            );
            Outcome::without_sites(Status::NotRun(why))
        }
    }
}
