//! `cargo interlock check`.

mod advice;
mod cargo_check;
pub(crate) mod change;
mod fix;
mod formats;
mod known;
mod review;
pub(crate) mod scope;

use std::path::PathBuf;
use std::time::Instant;

use interlock_lints::Level;
use interlock_lints::internal::{Report, is_recorded, join_callers, run_witnesses};
use interlock_reports::internal::{counted, worth_of_silence};
use interlock_reports::stats;

use crate::args::CheckArgs;
use crate::config::{Settings, parse_level};
use crate::documents::Target;
use crate::each_feature::Builds;
use crate::exit_code::Outcome;
use crate::levels::Levels;
use crate::output::{print_stderr, progress};
use crate::prove::command::ProveOptions;
use crate::prove::records::Records;
use crate::second_pass::{self, add_findings, join_places};
use fix::Fixer;
use formats::{Checked, Format, asks_for_review, targets_of};
use scope::Scope;

pub(crate) use known::KnownFindings;

/// Runs the lints and writes the requested documents.
pub(crate) fn run(args: &CheckArgs, paths: &[PathBuf]) -> anyhow::Result<Outcome> {
    let (start, args) = (Instant::now(), &scope::with_members(args.clone()));
    let targets = targets_of(args)?;
    let fail_on = args.fail_on.as_deref().map(parse_level).transpose()?;
    let (sources, settings, scope) = Scope::read(args, paths)?;
    if args.propose {
        return crate::propose::run(sources, &settings, &args.workspace, start);
    }
    let fail_on = threshold(fail_on, args, &settings);
    fix::check_version_control(&sources, &args.fix)?;
    let baseline_options = crate::baseline::options_for(&sources, args, fail_on);
    let has_manifest = crate::run::has_manifest(&sources);
    let prove_options = ProveOptions::of(&sources, args);
    let mut builds = Builds::of(sources, &args.workspace, &args.extent)?;
    builds.lists_nestings = args.stats;
    let has_hung = builds.record.as_ref().is_some_and(|own| own.has_hung);
    let levels = Levels::of(&builds.first, &settings, &args.levels)?
        .reporting(&args.extent, &scope.packages);
    let mut known = KnownFindings::of(&builds.first, &settings, &levels, args)?;
    let proofs = Records::of(&builds.first, &args.workspace);

    let (mut workspace, mut by_place, mut remarks) =
        builds.run(&settings, &levels, &args.workspace, start);
    crate::graph::refuse_order_faults(&workspace)?;
    let fixer = args.fix.fix.then_some(Fixer {
        args: &args.fix,
        levels: &levels,
        known: &known,
        scope: &scope,
    });
    if let Some(fixer) = fixer
        && let Some(edited) = fixer.apply(&workspace)?
    {
        workspace = edited;
        by_place = levels.run_by_place(&workspace);
        remarks = Vec::from_iter(levels.remove_external(&mut by_place, &workspace));
    }
    let with_features = asks_for_review(args)
        .then(|| review::with_features(&workspace, &settings, args))
        .flatten();
    if !args.only_recorded
        && let Some(pass) =
            second_pass::analyse(&workspace, &settings, &args.workspace, &args.extent)
    {
        let config = (&settings, &levels);
        remarks.extend(add_findings(pass, config, &mut workspace, &mut by_place));
    }
    remarks.extend(args.workspace.targets.remark());
    remarks.extend(known.report_later_holders(&mut by_place, &workspace));
    let earlier = known.take_reviewed(&by_place.findings, &workspace);
    remarks.extend(known.remove_from(&mut by_place.findings, &workspace, &levels));
    if args.only_recorded {
        remarks.extend(keep_recorded(&mut by_place));
    }
    let mut report = join_places(&workspace, by_place);
    remarks.extend(scope.narrow(&mut report, &workspace));

    let witnesses = args.witness.then(|| run_witnesses(&workspace, &mut report));
    remarks.extend(proofs.mark(&workspace, &levels, &mut report.findings));
    report.findings = join_callers(report.findings);
    prove_options.add_commands(&workspace, &mut report.findings);

    if let Some(id) = &args.explained_id {
        return crate::explain::explain_finding(id, &report.findings, &workspace);
    }
    if args.fix.dry_run {
        return Ok(outcome(&report, fail_on, args));
    }

    let compiled = args
        .also_check
        .then(|| cargo_check::run(args, workspace.root(), cargo_format(&targets)))
        .transpose()?;
    let outcome = match &compiled {
        Some(compiled) if !compiled.is_success => Outcome::Incomplete,
        _ if has_hung && args.only_recorded => Outcome::Findings,
        _ => outcome(&report, fail_on, args),
    };
    // A run that has hung fails whatever the baseline says.
    let can_accept = has_manifest && known.is_empty() && !(has_hung && args.only_recorded);
    let fails = report.findings.iter().any(|found| found.level >= fail_on);
    let cargo_lines = compiled.map(|compiled| compiled.lines).unwrap_or_default();
    let checked = Checked {
        worth_of_silence: worth_of_silence(&report, levels.common())
            .filter(|_| !args.only_recorded),
        workspace: &workspace,
        report: &report,
        witnesses: &witnesses.unwrap_or_default(),
        fail_on,
        outcome,
        remarks,
        advice: advice::hints(args, &report, &workspace, fail_on),
        baseline_options: (can_accept && fails).then_some(baseline_options),
        cargo_lines,
        review: earlier.map(|it| it.review(&scope, (&workspace, with_features.as_ref()), &report)),
    };
    write(&checked, &targets, args)?;
    Ok(outcome)
}

/// Checks the formats and the level, for a command that does long work before it reports.
pub(crate) fn validate(args: &CheckArgs) -> anyhow::Result<()> {
    targets_of(args)?;
    args.fail_on.as_deref().map(parse_level).transpose()?;
    Ok(())
}

/// Writes the documents, and prints to stderr what they lack.
fn write(
    checked: &Checked<'_>,
    targets: &[Target<Format>],
    args: &CheckArgs,
) -> anyhow::Result<()> {
    crate::ci::account::save(|| checked.ci_part());
    for target in targets {
        target.write(&checked.render(target, args.color))?;
    }
    let mut printed = targets.iter().filter(|target| target.path.is_none());
    if !printed.any(|target| target.format.has_coverage()) {
        crate::run::note_gaps(checked.workspace);
    }
    if args.stats && !args.only_recorded {
        print_stderr(stats(&checked.report.coverage, checked.workspace).trim_end());
    }
    let mut printed = targets.iter().filter(|target| target.path.is_none());
    if printed.any(|target| matches!(target.format, Format::Human | Format::Full)) {
        advice::print_ending(checked, args);
    }
    if targets.iter().all(|target| target.path.is_some()) {
        let paths = Vec::from_iter(
            targets
                .iter()
                .flat_map(|it| &it.path)
                .map(|path| path.display().to_string()),
        );
        let findings = counted(checked.report.findings.len(), "finding");
        progress(
            args.workspace.quiet,
            &format!("wrote {} with {findings}", paths.join(" and ")),
        );
    }
    Ok(())
}

/// Returns the message format for `--also-check`.
fn cargo_format(targets: &[Target<Format>]) -> &'static str {
    let is_for_editor = targets.iter().any(|own| own.format == Format::RustcJson);
    if is_for_editor { "json" } else { "human" }
}

/// Returns the lowest level that fails the run.
fn threshold(chosen: Option<Level>, args: &CheckArgs, settings: &Settings) -> Level {
    let configured = if args.levels.denies_warnings {
        settings.fail_on.min(Level::Warn)
    } else {
        settings.fail_on
    };
    chosen.unwrap_or(configured).max(Level::Note)
}

/// Removes the findings that no recorded run supports, and returns a remark on them.
fn keep_recorded(report: &mut Report) -> Option<String> {
    report.suppressed.retain(|(own, _)| is_recorded(own));
    let others = report.findings.extract_if(.., |own| !is_recorded(own));
    let n_others = others.filter(|own| own.level >= Level::Warn).count();
    (n_others > 0).then(|| "reading the source finds more than this run showed: cargo interlock check --all-targets".to_owned())
}

fn outcome(report: &Report, fail_on: Level, args: &CheckArgs) -> Outcome {
    if report.coverage.n_bodies == 0 {
        return Outcome::NothingAnalysed;
    }
    if report
        .findings
        .iter()
        .any(|finding| finding.level >= fail_on)
    {
        Outcome::Findings
    } else if args.fail_on_unread && !report.coverage.unparsed.is_empty() {
        Outcome::Undecided
    } else {
        Outcome::Clean
    }
}
