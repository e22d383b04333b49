//! The extent of a whole audit: what was tried, what is not known, and what the author leaves out.

use std::collections::{BTreeMap, BTreeSet};

use interlock_claims::Status;
use interlock_claims::internal::{
    Audit, Build, ClaimResult, ControlVerdict, Execution, ExecutionKind, ExecutionResult, Verdict,
};

use super::one_line;
use crate::audit::report::holds;
use crate::text::markdown::code;
use crate::text::plural::counted;

pub(super) fn push_extent(text: &mut String, audit: &Audit) {
    let left_out = audit.preface.not_claimed.iter();
    let lists = [
        ("What was tried", tried(audit)),
        ("What is not known", unknown(audit)),
        ("Assumed by the author, and not checked", assumptions(audit)),
        ("Not claimed", left_out.map(|own| one_line(own)).collect()),
    ];
    for (heading, lines) in lists.iter().filter(|(_, lines)| !lines.is_empty()) {
        text.push_str(&format!("\n### {heading}\n\n"));
        text.extend(lines.iter().map(|line| format!("- {line}\n")));
    }
}

fn tried(audit: &Audit) -> Vec<String> {
    let mut lines = Vec::new();
    let claims = || audit.claims.iter();
    let checks = claims().flat_map(|own| own.claim.methods.iter().zip(&own.checks));
    let outcomes: Vec<_> = checks
        .filter(|(method, _)| !method.is_executed())
        .map(|(_, check)| &check.outcome)
        .filter(|outcome| !matches!(outcome.status, Status::NotRun(_)))
        .collect();
    if !outcomes.is_empty() {
        lines.push(format!(
            "**Reading**: {} examined {} in the source, without running it; {} passed.",
            counted(outcomes.len(), "static check"),
            counted(outcomes.iter().map(|own| own.sites.len()).sum(), "place"),
            outcomes
                .iter()
                .filter(|own| own.status == Status::Pass)
                .count()
        ));
    }

    let models = runs(audit, &ExecutionKind::Model);
    let tests = runs(audit, &ExecutionKind::Test);
    if !models.is_empty() {
        let n_schedules = models.iter().filter_map(|run| run.executions).sum::<u64>();
        lines.push(format!(
            "**Models** run parts of the code, with stand-ins for the rest, under many schedules of their tasks: {} ran {n_schedules} schedules; {}.",
            counted(models.len(), "model"),
            tally(models.iter().map(|run| extent(run)))
        ));
    }
    if !tests.is_empty() {
        let results = tally(tests.iter().map(|run| run.summary.as_str()));
        lines.push(format!("**Tests**: {} ran; {results}.", tests.len()));
    }

    let controls: Vec<_> = claims().flat_map(|own| &own.controls).collect();
    let is_noticed =
        |own: &&&interlock_claims::internal::ControlResult| own.verdict == ControlVerdict::MadeFail;
    lines.push(format!(
        "**Controls** put the bug back on purpose, to show that the checks can fail: {} of {} \
         were caught.",
        controls.iter().filter(is_noticed).count(),
        controls.len()
    ));
    lines.push(
        "**Confidence** is HIGH if a static check and a model or test both catch a planted bug, MEDIUM \
         if only one kind does, and LOW if the checks only show that a call exists, with no bug planted. \
         Assumptions about calls lower it by one level."
            .to_owned(),
    );
    lines
}

/// Returns each model or test that ran on the unchanged code, once.
fn runs<'a>(audit: &'a Audit, kind: &ExecutionKind) -> Vec<&'a Execution> {
    let all = audit.claims.iter().flat_map(|own| &own.executions);
    let mut seen = BTreeSet::new();
    all.filter(|run| run.control.is_none() && run.kind == *kind && seen.insert(&run.command))
        .collect()
}

fn extent(run: &Execution) -> &str {
    match run.result {
        ExecutionResult::Complete => "tried every schedule",
        ExecutionResult::CompleteUpToPreemptions | ExecutionResult::CompleteUpToDelays => {
            "tried every schedule up to a bound"
        }
        ExecutionResult::Sampled => "tried a sample",
        ExecutionResult::Passed => "passed within an unknown bound",
        ExecutionResult::Failed | ExecutionResult::Crashed => "failed",
        _ => "gave no result",
    }
}

fn tally<'a>(words: impl Iterator<Item = &'a str>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    words.for_each(|word| *counts.entry(word).or_default() += 1);
    let counts = counts.iter().map(|(word, n)| format!("{n} {word}"));
    one_line(&counts.collect::<Vec<_>>().join(", "))
}

/// Returns the numbers of the claims that satisfy `is_such`, as `claim 1` or `claims 1, 2`, or
/// `for_all` if all of several do.
fn numbers(audit: &Audit, for_all: &str, is_such: impl Fn(&ClaimResult) -> bool) -> Option<String> {
    let such = (1..).zip(&audit.claims).filter(|(_, own)| is_such(own));
    let numbers: Vec<String> = such.map(|(n, _): (usize, _)| n.to_string()).collect();
    match &numbers[..] {
        [] => None,
        [one] => Some(format!("claim {one}")),
        all if all.len() == audit.claims.len() => Some(for_all.to_owned()),
        some => Some(format!("claims {}", some.join(", "))),
    }
}

fn unknown(audit: &Audit) -> Vec<String> {
    let is_verified = |own: &ClaimResult| own.verdict == Verdict::Verified;
    let is_open = |own: &ClaimResult| !holds(&own.verdict) && own.verdict != Verdict::Refuted;
    let unexecuted = numbers(audit, "any claim", |own| {
        holds(&own.verdict) && !own.grounds.execution
    });
    let unproven = numbers(audit, "any claim", |own| {
        is_verified(own) && !own.grounds.static_proof
    });
    let mut lines: Vec<String> = [
        numbers(audit, "any claim", is_open)
            .map(|own| format!("Nothing is shown either way for {own}.")),
        unexecuted.map(|own| format!("No model or test ran for {own}.")),
        unproven.map(|own| {
            format!("No analysis of the source supports {own}: the result holds only for the cases that ran.")
        }),
    ]
    .into_iter()
    .flatten()
    .collect();

    let is_partial = |run: &&Execution| run.result != ExecutionResult::Complete;
    if runs(audit, &ExecutionKind::Model).iter().any(is_partial)
        || !runs(audit, &ExecutionKind::Test).is_empty()
    {
        let limit = "A model or test covers its own scenario, and a model only the schedules within its bound.";
        lines.push(limit.to_owned());
    }
    lines.extend(builds(audit));
    lines
}

/// Says which builds were examined, unless that is only the default build of the whole workspace.
fn builds(audit: &Audit) -> Option<String> {
    let builds = &audit.reading.builds;
    let described = builds.iter().map(|build| format!("({build})"));
    let described: Vec<String> = described.collect();
    let is_plain = builds.iter().all(|own| *own == Build::default());
    (!is_plain).then(|| {
        one_line(&format!(
            "The static checks read only {}: {}.",
            counted(builds.len(), "build"),
            described.join(" and ")
        ))
    })
}

fn assumptions(audit: &Audit) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let all = audit.claims.iter().flat_map(|own| &own.assumed);
    let distinct = all.filter(|own| seen.insert((own.about.to_string(), &own.reason)));
    distinct
        .filter_map(|assume| {
            let is_same = |own: &interlock_claims::Assume| {
                own.about == assume.about && own.reason == assume.reason
            };
            let users = numbers(audit, "every claim", |own| own.assumed.iter().any(is_same))?;
            Some(format!(
                "For {users}, {}: {}",
                code(&assume.about.to_string()),
                one_line(&assume.reason)
            ))
        })
        .collect()
}
