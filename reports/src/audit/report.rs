//! The input of the audit formats, and the wording that they share.

use interlock_claims::internal::{Audit, ClaimResult, Evidence, FixCoverage, Listing, Verdict};
use interlock_claims::{Method, Place, Status};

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

/// An audit with the code of its claims and the pieces of its fix.
#[derive(Clone, Copy, Debug)]
pub struct AuditPage<'a> {
    /// The audit.
    pub report: AuditReport<'a>,
    /// The code of each claim.
    pub listings: &'a [Listing],
    /// The guarded and unguarded pieces, if the audit is about a fix.
    pub fix: Option<&'a FixCoverage>,
}

impl<'a> AuditPage<'a> {
    /// Returns the page of an audit that has no listings and is about no fix.
    #[must_use]
    pub fn without_code(report: AuditReport<'a>) -> AuditPage<'a> {
        AuditPage {
            report,
            listings: &[],
            fix: None,
        }
    }

    /// Returns the page for a document that travels without the source tree.
    pub(crate) fn travelling(mut self) -> AuditPage<'a> {
        let base = &mut self.report.provenance.source_base;
        *base = base.filter(|own| is_web(own));
        self
    }
}

pub(crate) fn is_web(address: &str) -> bool {
    address.starts_with("https://") || address.starts_with("http://")
}

/// Returns `true` for VERIFIED and GUARDED, the verdicts that pass an audit.
pub(crate) fn holds(verdict: &Verdict) -> bool {
    verdict.kind().holds()
}

/// Returns the calls that keep a GUARDED claim from being VERIFIED.
pub(crate) fn unfollowed(result: &ClaimResult) -> impl Iterator<Item = &Evidence> {
    let outcomes = result.checks.iter().map(|check| &check.outcome);
    outcomes
        .filter(|own| result.verdict.is_guarded() && own.status != Status::Pass)
        .flat_map(|own| &own.evidence)
}

/// Returns the first counterexample in the audited code.
pub(crate) fn counterexample(result: &ClaimResult) -> Option<&Evidence> {
    let outcomes = result.checks.iter().map(|check| &check.outcome);
    let failed = outcomes.filter(|outcome| outcome.status == Status::Fail);
    failed.flat_map(|outcome| &outcome.evidence).next()
}

/// Returns the reason for a verdict other than VERIFIED, as unescaped text.
#[must_use]
pub fn claim_reason(result: &ClaimResult) -> Option<String> {
    match &result.verdict {
        Verdict::Refuted if result.account.is_incomplete => Some(format!(
            "the fix is incomplete: {}",
            failures(result).join("; ")
        )),
        Verdict::Refuted => Some(failures(result).join("; ")),
        Verdict::Stale if result.changes.is_empty() => {
            Some("a function that the saved verdict depends on has changed since".to_owned())
        }
        Verdict::Stale => Some(result.changes.join("; ")),
        verdict => verdict.reason().map(str::to_owned),
    }
}

/// Describes each failing check by its first counterexample, or by the failure of its run.
pub(crate) fn failures(result: &ClaimResult) -> Vec<String> {
    let checks = (1..).zip(&result.checks);
    let failed = checks.filter(|(_, check)| check.outcome.status == Status::Fail);
    let failure = |(number, check): (usize, &interlock_claims::internal::CheckResult)| {
        let mut runs = result.executions.iter();
        let run = runs.find(|run| run.check == number && run.control.is_none());
        let found = check.outcome.evidence.first().map(|found| &found.message);
        match found.or(run.and_then(|run| run.failure.as_ref())) {
            Some(message) if result.claim.methods == [Method::Watches] => message.clone(),
            Some(message) => format!("check {number} fails: {}", joined_lines(message)),
            None => format!("check {number} fails"),
        }
    };
    failed.map(failure).collect()
}

/// Puts a panic's message on one line.
pub(crate) fn joined_lines(text: &str) -> String {
    Vec::from_iter(text.lines().map(str::trim).filter(|line| !line.is_empty())).join(", ")
}

/// Returns the verdict with its reason, as unescaped text.
pub(crate) fn claim_outcome(result: &ClaimResult) -> String {
    match claim_reason(result) {
        Some(why) => format!("{}: {why}", result.verdict),
        None => result.verdict.to_string(),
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
    let named = result.symbols.first().map(|symbol| &symbol.place);
    counterexample(result).map(|found| &found.primary).or(named)
}

#[cfg(test)]
mod tests {
    use crate::internal::{AuditPage, pages_in_toto, pages_json, pages_junit, pages_sarif};
    use crate::sample;

    #[test]
    fn a_guarded_claim_passes_but_is_never_verified() {
        let mut audit = sample::audit::audit();
        audit.claims.retain(|own| own.verdict.is_guarded());
        let pages = [AuditPage::without_code(sample::audit::report(&audit))];
        for (text, expected) in [
            (pages_json(&pages), r#""verdict":"GUARDED""#),
            (pages_sarif(&pages), r#""results": []"#),
            (
                pages_junit(&pages),
                r#"failures="0" errors="0" skipped="0""#,
            ),
            (pages_junit(&pages), "not followed: src/cluster.rs:4"),
            (pages_in_toto(&pages), r#""warnedTests":["hooked"]"#),
        ] {
            assert!(text.contains(expected), "{expected} in {text}");
            assert!(!text.contains("VERIFIED"), "{text}");
        }
    }
}
