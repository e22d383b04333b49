//! The command that an audit advises last.

use interlock_claims::NotRunPolicy;
use interlock_claims::internal::{ClaimResult, VerdictKind};
use interlock_claims::shell_word;
use interlock_reports::internal::NextCommand;

use super::decide::Decided;
use crate::args::AuditArgs;
use crate::ending::{typed_with, typed_with_value, typed_without};

/// Returns the advice for the worst claim that fails the command, or for an audit that is not saved.
pub(super) fn next_command(
    decided: &[Decided],
    args: &AuditArgs,
    policy: NotRunPolicy,
) -> Option<NextCommand> {
    let is_unsaved = args.from_fix.is_some() && args.out.is_none();
    let save = |purpose| {
        let folder = format!("audits/{}", decided[0].name);
        NextCommand::new(purpose, typed_with(&["--out", &folder]))
    };
    let Some((audit, result)) = worst_claim(decided, policy) else {
        return is_unsaved.then(|| save("to save the audit and its full report"));
    };

    let one_claim = format!(
        "{} --claim {}",
        audit.whole_command,
        shell_word(&result.claim.id)
    );
    let parent = audit
        .fix
        .as_ref()
        .and_then(|fix| fix.outline.parent.as_deref())
        .unwrap_or_default();
    let unskipped = typed_without(&["--no-run", "--no-controls"]);
    Some(match result.verdict.kind() {
        VerdictKind::Stale => NextCommand::new(
            "to renew the saved results",
            format!("{} --record", audit.whole_command),
        ),
        VerdictKind::NotRun if args.decide.no_run => {
            NextCommand::new("to run the tests too", unskipped)
        }
        VerdictKind::Inconclusive if args.decide.no_controls => {
            NextCommand::new("to put the bugs back too", unskipped)
        }
        VerdictKind::Refuted if args.from_fix.is_some() => NextCommand::new(
            "once you have committed the rest of the fix",
            typed_with_value("--from-fix", &format!("{parent:.12}..HEAD"), &[]),
        ),
        _ if is_unsaved => save("to save the audit, so that you can edit its claims"),
        VerdictKind::Refuted => NextCommand::new(
            "to see the steps of the bug, or to check your correction",
            one_claim,
        ),
        _ => NextCommand::new(
            "to see the evidence, or to check your correction",
            one_claim,
        ),
    })
}

fn worst_claim(decided: &[Decided], policy: NotRunPolicy) -> Option<(&Decided, &ClaimResult)> {
    let failing = decided
        .iter()
        .filter(|own| own.audit.exit_code(policy) != 0);
    failing
        .flat_map(|own| own.audit.claims.iter().map(move |result| (own, result)))
        .filter(|(_, result)| !result.is_overridden)
        .min_by_key(|(_, result)| {
            VerdictKind::ALL
                .iter()
                .position(|kind| *kind == result.verdict.kind())
        })
}
