//! The second pass of `check`, which adds the findings in code behind features that are off.

use std::collections::BTreeSet;

use interlock_lints::Level;
use interlock_lints::internal::{Finding, HelpKind, Report};
use interlock_source::internal::SecondPass;
use interlock_source::{Span, Workspace};

use crate::args::{ExtentArgs, WorkspaceArgs};
use crate::config::Settings;
use crate::each_feature::UNUSED_SUPPRESSION;
use crate::levels::Levels;
use crate::output::print_stderr;

/// The release that added the pass.
const RELEASE: (u32, u32) = (0, 2);

/// Analyses the code behind features that are off, unless the command line selects features.
pub(crate) fn analyse(
    first: &Workspace,
    settings: &Settings,
    args: &WorkspaceArgs,
    extent: &ExtentArgs,
) -> Option<SecondPass> {
    is_on(args, extent).then(|| SecondPass::of(first, &settings.skipped_features))
}

/// Returns `true` if the command line leaves the pass on.
pub(crate) fn is_on(args: &WorkspaceArgs, extent: &ExtentArgs) -> bool {
    !args.selects_features() && !extent.each_feature && !extent.no_second_pass
}

/// Adds the findings of the pass to the report on `first`, which is not yet merged by cause.
/// Returns remarks on the code that was and was not read.
pub(crate) fn add_findings(
    pass: SecondPass,
    (settings, levels): (&Settings, &Levels),
    first: &mut Workspace,
    report: &mut Report,
) -> Vec<String> {
    let refused = pass.refused_features().join(", ");
    let mut remarks = Vec::from_iter((!refused.is_empty()).then(|| {
        format!(
            "features that reach a `compile_error!` are not read (see --each-feature): {refused}"
        )
    }));
    let Some(second) = &pass.workspace else {
        return remarks;
    };
    let counted = match first.coverage().n_bodies {
        0 => "counted",
        _ => "not counted in the totals",
    };
    remarks.push(format!(
        "code behind features that are off got a quick second pass ({counted}); --each-feature \
         is more thorough"
    ));
    let gaps = second.coverage().unparsed.iter();
    let gaps = gaps.filter(|gap| !first.coverage().unparsed.contains(gap));
    remarks.extend(gaps.map(|gap| {
        format!(
            "not read in that pass: {}:{}: {}",
            gap.file, gap.line, gap.reason
        )
    }));
    for note in second.cache_notes() {
        print_stderr(&format!("note: {note}"));
    }

    merge(&pass, (settings, levels), second, report);
    pass.add_files_to(first);
    // Freeing an analysis takes time, and the process ends soon.
    std::mem::forget(pass);
    remarks
}

/// Runs the lints on `second`, the workspace of the pass, and adds their new findings to `report`.
pub(crate) fn merge(
    pass: &SecondPass,
    (settings, levels): (&Settings, &Levels),
    second: &Workspace,
    report: &mut Report,
) {
    let mut found = levels.run_by_place(second);
    levels.remove_external(&mut found, second);
    let is_unused = |finding: &Finding| finding.lint.id == UNUSED_SUPPRESSION;
    let unused = found.findings.extract_if(.., |own| is_unused(own));
    let unused = BTreeSet::from_iter(unused.map(|own| own.primary.span));
    report
        .findings
        .retain(|own| !is_unused(own) || unused.contains(&own.primary.span));

    let is_new = |own: &Finding| {
        let suppressed = report.suppressed.iter().map(|(finding, _)| finding);
        let mut known = report.findings.iter().chain(suppressed);
        !known.any(|old| is_same(old, own) && old.level >= own.level)
    };
    let keep = |own| of_features(pass, settings, own).filter(is_new);
    let mut findings = Vec::from_iter(found.findings.into_iter().filter_map(keep));
    // Any lint may be silenced by a function that was left out, such as a caller that holds a gate.
    if findings.iter().any(|own| own.level >= Level::Warn)
        && let Some(whole) = pass.analyse_whole()
    {
        let mut all = levels.run_by_place(&whole);
        levels.remove_external(&mut all, &whole);
        // Other findings would come and go with the candidates, and so would their suppressions.
        all.findings
            .retain(|own| findings.iter().any(|candidate| is_same(own, candidate)));
        findings = all.findings.into_iter().filter_map(keep).collect();
    }
    let suppressed = found.suppressed.into_iter();
    let suppressed =
        Vec::from_iter(suppressed.filter_map(|(own, reason)| Some((keep(own)?, reason))));

    report
        .findings
        .retain(|old| !findings.iter().any(|new| is_same(old, new)));
    report.findings.extend(findings);
    report.suppressed.extend(suppressed);
}

/// Merges findings by cause. Those of the second pass stay apart, so that they change no other
/// finding's fingerprint.
pub(crate) fn join_places(workspace: &Workspace, mut by_place: Report) -> Report {
    let is_apart = |own: &mut Finding| !own.features.is_empty() && !own.locks.is_empty();
    let second = Report {
        findings: by_place.findings.extract_if(.., is_apart).collect(),
        ..Report::default()
    };
    let mut report = interlock_lints::internal::join_places(workspace, by_place);
    report
        .findings
        .extend(interlock_lints::internal::join_places(workspace, second).findings);
    report
}

/// Returns the locations of a finding and of its explanation.
pub(crate) fn spans(finding: &Finding) -> impl Iterator<Item = Span> {
    let steps = finding.story().0.into_iter();
    steps
        .map(|step| step.place.span)
        .chain([finding.primary.span])
}

/// Names a finding's features and caps its level. Returns `None` if it is not about their code.
fn of_features(pass: &SecondPass, settings: &Settings, mut finding: Finding) -> Option<Finding> {
    let features = pass.features_at(spans(&finding));
    // A lint that is not about locks often reports that something is missing, which may be in the
    // functions that the pass left out. Such a candidate is not worth a whole analysis.
    let is_within = || spans(&finding).all(|span| !pass.features_at([span]).is_empty());
    let is_complete = pass.is_whole
        || !finding.locks.is_empty()
        || (finding.lint.id != "declared-order" && is_within());
    if features.is_empty() || !is_complete {
        return None;
    }

    finding.message += &format!(" (with --features {})", features.join(","));
    finding.features = features;
    let (cap, reason) = match settings.is_before(RELEASE) {
        true => (
            Level::Note,
            "`lints-as-of` names a release that did not check features that are off",
        ),
        false => (Level::Warn, "the feature is off"),
    };
    if finding.level > cap {
        let lowered = format!("lowered from {} because {reason}", finding.level);
        finding.help.push(HelpKind::Lowered, lowered);
    }
    Some(finding.at_most(cap))
}

/// Returns `true` if two builds report one bug. Each may explain a cycle by other locations.
fn is_same(old: &Finding, new: &Finding) -> bool {
    let ends = |own: &Finding| (own.primary.span, spans(own).next());
    let is_cycle = old.lint.id == "lock-order-inversion";
    old.lint == new.lint
        && (ends(old) == ends(new)
            || (is_cycle && new.locks.iter().all(|lock| old.locks.contains(lock))))
}
