//! The input of the audit formats, and the wording that they share.

use interlock_claims::{Audit, ClaimResult, Place, Status, Verdict};

use crate::Provenance;

/// An audit, with the facts about its run that the formats for machines need.
#[derive(Clone, Copy, Debug)]
pub struct AuditReport<'a> {
    /// The audit's name: that of its directory or manifest.
    pub name: &'a str,
    /// The audit.
    pub audit: &'a Audit,
    /// The date, commit and command line.
    pub provenance: Provenance<'a>,
    /// The address of the target's repository, if it has one.
    pub repository: Option<&'a str>,
    /// `true` if the audited source differs from the commit.
    pub is_dirty: bool,
    /// The workspace's directory within its repository. It is empty, or ends in `/`.
    pub workspace_prefix: &'a str,
    /// The manifest's path within its repository.
    pub manifest_path: &'a str,
}

/// Returns the reason for a verdict other than VERIFIED, as unescaped text.
#[must_use]
pub fn claim_reason(result: &ClaimResult) -> Option<String> {
    match &result.verdict {
        Verdict::Verified => None,
        Verdict::Refuted => Some(failures(result).join("; ")),
        Verdict::Inconclusive(why) | Verdict::NotRun(why) => Some(why.clone()),
        Verdict::Stale if result.changes.is_empty() => {
            Some("a function that the recorded verdict rests on has changed since".to_owned())
        }
        Verdict::Stale => Some(result.changes.join("; ")),
    }
}

/// Describes each failing check by its first counterexample, or by the failure of its run.
fn failures(result: &ClaimResult) -> Vec<String> {
    let checks = (1..).zip(&result.checks);
    let failed = checks.filter(|(_, check)| check.outcome.status == Status::Fail);
    let failure = |(number, check): (usize, &interlock_claims::CheckResult)| {
        let mut runs = result.executions.iter();
        let run = runs.find(|run| run.check == number && run.control.is_none());
        let found = check.outcome.evidence.first().map(|found| &found.message);
        match found.or(run.and_then(|run| run.failure.as_ref())) {
            Some(message) => format!("check {number} fails: {message}"),
            None => format!("check {number} fails"),
        }
    };
    failed.map(failure).collect()
}

/// Returns the verdict with its confidence or its reason, as unescaped text.
pub(crate) fn claim_outcome(result: &ClaimResult) -> String {
    match (result.confidence, claim_reason(result)) {
        (_, Some(why)) => format!("{}: {why}", result.verdict),
        (Some(confidence), None) => format!("{}, confidence {confidence}", result.verdict),
        (None, None) => result.verdict.to_string(),
    }
}

/// Describes the override that applies to a claim, as unescaped text.
#[must_use]
pub fn claim_override(result: &ClaimResult) -> Option<String> {
    let own = result.claim.overridden.as_ref();
    let own = own.filter(|_| result.is_overridden)?;
    let (by, until, why) = (&own.by, &own.until, &own.reason);
    Some(format!("accepted by {by} until {until}: {why}"))
}

/// Returns the location that a developer would open first: a counterexample, or else the first
/// function that the claim names.
pub(crate) fn first_place(result: &ClaimResult) -> Option<&Place> {
    let outcomes = result.checks.iter().map(|check| &check.outcome);
    let failed = outcomes.filter(|outcome| outcome.status == Status::Fail);
    let found = failed.flat_map(|outcome| &outcome.evidence);
    let named = result.symbols.iter().map(|symbol| &symbol.place);
    found.map(|found| &found.primary).chain(named).next()
}
