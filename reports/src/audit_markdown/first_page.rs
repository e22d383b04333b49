//! The page for a reader who must sign the audit: what was claimed, what was tried, and what is not
//! known.

use std::collections::{BTreeMap, BTreeSet};

use interlock_claims::{
    Audit, Build, ClaimResult, ControlMode, ControlVerdict, Execution, Status, Verdict,
};

use super::claim::{because, heading};
use super::{anchor, one_line, paragraph};
use crate::audit_report::claim_override;
use crate::coverage_text::counted;
use crate::markdown_text::code;

/// The maximum number of claims whose own limits are spelt out. Others are referred to by number.
const N_LIMITS_MAX: usize = 3;

const EXCLUSIONS: &str = "Assumptions and exclusions";

pub(super) fn push_summary(text: &mut String, audit: &Audit) {
    text.push_str(
        "\n## Executive summary\n\nA claim is VERIFIED if its checks pass on the audited code, and fail \
         when its bug is planted.\n",
    );
    if audit.coverage.n_bodies == 0 {
        text.push_str(
            "\nNo function body of the target was read, so this audit says nothing about it.\n",
        );
    }
    if audit.control_mode == ControlMode::Skip {
        text.push_str(
            "\nThe controls were not run: a claim that has or needs one cannot be VERIFIED.\n",
        );
    }

    text.push_str("\n### What was claimed\n\n");
    for (position, result) in (1..).zip(&audit.claims) {
        text.push_str(&claimed(position, result));
    }
    for (heading, lines) in [
        ("What was tried", tried(audit)),
        ("What is not known", unknown(audit)),
    ] {
        text.push_str(&format!("\n### {heading}\n\n"));
        text.extend(lines.iter().map(|line| format!("- {line}\n")));
    }
}

fn claimed(position: usize, result: &ClaimResult) -> String {
    let (title, verdict) = (one_line(&result.claim.title), &result.verdict);
    let mut outcome = match result.confidence {
        Some(confidence) => format!(", confidence {confidence}"),
        None if is_unchallenged(result) => {
            ": its checks pass, but it is not shown that they would notice the bug".to_owned()
        }
        None => because(result),
    };
    outcome.extend(claim_override(result).map(|why| format!("; {}", one_line(&why))));
    let anchor = anchor(&heading(position, result));
    format!("{position}. {title}: **{verdict}**{outcome} [details](#{anchor})\n")
}

/// Returns `true` if a claim is INCONCLUSIVE although its checks pass, and a control went unnoticed.
/// The full reason then describes a planted bug, which a hurried reader takes for a real one.
fn is_unchallenged(result: &ClaimResult) -> bool {
    let mut controls = result.controls.iter();
    matches!(result.verdict, Verdict::Inconclusive(_))
        && result
            .checks
            .iter()
            .all(|own| own.outcome.status == Status::Pass)
        && controls.any(|own| matches!(own.verdict, ControlVerdict::DidNotFail(_)))
}

fn tried(audit: &Audit) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(origin) = &audit.recalled {
        lines.push(format!(
            "**Only the static checks ran today.** The other results are those recorded on {}.",
            one_line(origin)
        ));
    }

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

    let (models, tests) = (runs(audit, "model"), runs(audit, "test"));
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
        |own: &&&interlock_claims::ControlResult| own.verdict == ControlVerdict::MadeFail;
    lines.push(format!(
        "**Controls** plant a bug on purpose, to show that the checks can fail: {} of {} were noticed.",
        controls.iter().filter(is_noticed).count(),
        controls.len()
    ));
    lines.push(
        "**Confidence** is HIGH if a static check and a model or test both catch a planted bug, MEDIUM \
         if only one kind does, and LOW if the checks only show that a call exists, with no bug planted."
            .to_owned(),
    );
    lines
}

/// Returns each model or test that ran on the unchanged code, once.
fn runs<'a>(audit: &'a Audit, kind: &str) -> Vec<&'a Execution> {
    let all = audit.claims.iter().flat_map(|own| &own.executions);
    let mut seen = BTreeSet::new();
    all.filter(|run| run.control.is_none() && run.kind == kind && seen.insert(&run.command))
        .collect()
}

fn extent(run: &Execution) -> &str {
    match run.result.as_str() {
        "complete" => "tried every schedule",
        "complete-up-to" | "complete-up-to-delays" => "tried every schedule up to a bound",
        "sampled" => "tried a sample",
        "passed" => "passed within an unknown bound",
        "failed" | "crashed" => "failed",
        _ => "gave no result",
    }
}

fn tally<'a>(words: impl Iterator<Item = &'a str>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    words.for_each(|word| *counts.entry(word).or_default() += 1);
    let counts = counts.iter().map(|(word, n)| format!("{n} {word}"));
    one_line(&counts.collect::<Vec<_>>().join(", "))
}

/// Returns the numbers of the claims that satisfy `is_such`, as `claim 1` or `claims 1, 2`.
fn numbers(audit: &Audit, is_such: impl Fn(&ClaimResult) -> bool) -> Option<String> {
    let such = (1..).zip(&audit.claims).filter(|(_, own)| is_such(own));
    let numbers: Vec<String> = such.map(|(n, _): (usize, _)| n.to_string()).collect();
    match &numbers[..] {
        [] => None,
        [one] => Some(format!("claim {one}")),
        all if all.len() == audit.claims.len() => Some("any claim".to_owned()),
        some => Some(format!("claims {}", some.join(", "))),
    }
}

fn unknown(audit: &Audit) -> Vec<String> {
    let is_verified = |own: &ClaimResult| own.verdict == Verdict::Verified;
    let is_open = |own: &ClaimResult| !is_verified(own) && own.verdict != Verdict::Refuted;
    let unexecuted = numbers(audit, |own| is_verified(own) && !own.grounds.execution);
    let unproven = numbers(audit, |own| is_verified(own) && !own.grounds.static_proof);
    let mut lines: Vec<String> = [
        numbers(audit, is_open).map(|own| format!("Nothing is shown either way for {own}.")),
        unexecuted.map(|own| format!("No model or test ran for {own}.")),
        unproven.map(|own| {
            format!("No static check supports {own}: only the cases that ran are known.")
        }),
    ]
    .into_iter()
    .flatten()
    .collect();

    let is_partial = |run: &&Execution| run.result != "complete";
    if runs(audit, "model").iter().any(is_partial) || !runs(audit, "test").is_empty() {
        let limit = "A model or test covers its own scenario, and a model only the schedules within its bound.";
        lines.push(limit.to_owned());
    }
    lines.extend(builds(audit));

    let limits = (1..).zip(&audit.claims).filter_map(|(position, own)| {
        let limits = one_line(own.claim.limits.as_ref()?);
        Some(format!("Claim {position}: {limits}"))
    });
    let limits: Vec<String> = limits.collect();
    if limits.len() <= N_LIMITS_MAX {
        lines.extend(limits);
    } else {
        let (n_limited, n_claims) = (limits.len(), audit.claims.len());
        lines.push(format!(
            "{n_limited} of the {n_claims} claims state what their checks do not show: see **Not shown** in each."
        ));
    }

    let counts = [
        (assumptions(audit).len(), "unchecked assumption"),
        (audit.preface.not_claimed.len(), "statement"),
    ];
    let [assumed, left_out] = counts.map(|(n, noun)| (n > 0).then(|| counted(n, noun)));
    let parts = [
        assumed.map(|own| format!("relies on {own}")),
        left_out.map(|own| format!("leaves out {own}")),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    if !parts.is_empty() {
        lines.push(format!(
            "The author {}: see the [list](#{}).",
            parts.join(" and "),
            anchor(EXCLUSIONS)
        ));
    }
    lines.push(
        "A claim's wording is its author's: the tool decides only the checks under it. The analysis has \
         [blind spots](#what-was-not-analysed), such as unsafe code and other crates."
            .to_owned(),
    );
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

/// Appends the author's assumptions and the statements that are not claimed, if there are any.
pub(super) fn push_exclusions(text: &mut String, audit: &Audit) {
    let left_out = audit.preface.not_claimed.iter();
    let lists = [
        (
            "Assumed by the author, and not checked by this audit:",
            assumptions(audit),
        ),
        ("Not claimed:", left_out.map(|own| paragraph(own)).collect()),
    ];
    if lists.iter().any(|(_, lines)| !lines.is_empty()) {
        text.push_str(&format!("\n## {EXCLUSIONS}\n"));
    }
    for (label, lines) in lists.iter().filter(|(_, lines)| !lines.is_empty()) {
        text.push_str(&format!("\n{label}\n\n"));
        text.extend(lines.iter().map(|line| format!("- {line}\n")));
    }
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
            let users = numbers(audit, |own| own.assumed.iter().any(is_same))?;
            Some(format!(
                "For {}, {}: {}",
                users.replace("any claim", "every claim"),
                code(&assume.about.to_string()),
                one_line(&assume.reason)
            ))
        })
        .collect()
}
