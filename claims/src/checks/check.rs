//! Runs one check of a claim against a workspace.

use interlock_source::{Acquisition, DeclaredOrder, Function};

use crate::checks::context::CheckContext;
use crate::checks::outcome::{Outcome, Status};
use crate::checks::{
    acquired_before, call_absent_under_lock, call_present, events, graph_acyclic, lint_absent,
    lock_not_acquired_while, lock_not_reachable, order,
};
use crate::manifest::subject;
use crate::{CheckKind, Method, OrderRule, Symbol};

/// Runs a static check. A model or test is reported as not run.
pub(crate) fn run(context: &CheckContext<'_, '_>, method: &Method) -> Outcome {
    let not_run = |why: &str| Outcome::without_sites(Status::NotRun(why.to_owned()));
    let unresolved = |why: String| Outcome::without_sites(Status::Unresolved(why));
    match method {
        Method::Function(kind) => run_in_functions(context, kind),
        Method::Order { within, order } => run_order(context, within, order),
        Method::Events { within, rules } => {
            match subject::functions(context.analysis.workspace, within) {
                Ok(functions) => events::check(context, rules, &functions),
                Err(why) => unresolved(why),
            }
        }
        Method::GraphAcyclic { module } => graph_acyclic::check(context, module.as_deref()),
        Method::AcquiredBefore {
            first,
            second,
            within,
        } => match acquired_before::resolve(context, (first, second), within) {
            Ok(named) => acquired_before::check(context, &named),
            Err(why) => unresolved(why),
        },
        Method::LintAbsentFor { lint, lock, within } => {
            let functions = subject::functions(context.analysis.workspace, within);
            match (functions, subject::lock(context.analysis, lock)) {
                (Ok(functions), Ok(lock)) => {
                    lint_absent::check(context, lint, Some(lock), &functions)
                }
                (Err(why), _) | (_, Err(why)) => unresolved(why),
            }
        }
        Method::Guarded { check, .. } => {
            let is_guarded = true;
            run(
                &CheckContext {
                    is_guarded,
                    ..*context
                },
                check,
            )
        }
        Method::Model(_)
        | Method::Test(_)
        | Method::OverlaidTest(_)
        | Method::RecordedTest(_)
        | Method::ExploredTest(..) => not_run("this audit does not run models and tests"),
        // A check that only lacks keys is a placeholder. One with a mistake was meant to run.
        Method::Malformed { why, .. } => unresolved(why.clone()),
        Method::Incomplete { why, .. } => not_run(why),
        Method::Watches => not_run("no manifest states this check"),
    }
}

/// Resolves the functions and the order that a check names, then runs the check.
fn run_order(context: &CheckContext<'_, '_>, within: &Symbol, rule: &OrderRule) -> Outcome {
    let workspace = context.analysis.workspace;
    let order = match rule.clone() {
        OrderRule::Declared(id) => {
            let mut declared = workspace.declared_orders().iter();
            let found = declared.find(|order| order.id == id).cloned();
            found.ok_or_else(|| format!("the configuration has no `[[order]]` with the id `{id}`"))
        }
        OrderRule::Stated {
            after,
            require,
            before,
        } => Ok(DeclaredOrder {
            after,
            require,
            before,
            ..DeclaredOrder::default()
        }),
    };
    match (order, subject::functions(workspace, within)) {
        (Ok(order), Ok(functions)) => order::check(context, &order, &functions),
        (Err(why), _) | (_, Err(why)) => Outcome::without_sites(Status::Unresolved(why)),
    }
}

/// Resolves the functions and the lock that a check names, then runs the check.
fn run_in_functions(context: &CheckContext<'_, '_>, kind: &CheckKind) -> Outcome {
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
        (CheckKind::LintAbsent { lint, .. }, _) => {
            lint_absent::check(context, lint, None, functions)
        }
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
            let why = format!("a check of kind `{}` lacks its arguments", kind.word());
            Outcome::without_sites(Status::NotRun(why))
        }
    }
}
