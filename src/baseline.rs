//! `cargo interlock baseline`, and the file that it writes.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Instant;

use interlock_claims::shell_word;
use interlock_lints::internal::{AcceptedHolders, Report};
use interlock_lints::{Baseline, BaselineEntry, Level};
use interlock_source::{Sources, Workspace};

use crate::args::{BaselineArgs, CheckArgs};
use crate::each_feature::Builds;
use crate::ending::{advised, retry};
use crate::exit_code::{Outcome, UsageError};
use crate::input::read_optional;
use crate::levels::Levels;
use crate::output::{print_stderr, write_file};
use crate::record::store::Store;
use crate::second_pass;

/// The file name of the baseline in a workspace's root.
pub(crate) const FILE: &str = "interlock.baseline";

/// Writes a new baseline, or removes the fixed findings from the existing one.
pub(crate) fn run(args: &BaselineArgs) -> anyhow::Result<Outcome> {
    let start = Instant::now();
    let (sources, settings) = crate::run::read(&args.workspace.options())?;
    let file = args
        .baseline
        .clone()
        .unwrap_or_else(|| sources.project.root.join(FILE));
    let mut old = if args.accept_new { None } else { read(&file)? };
    let builds = Builds::of(sources, &args.workspace, &args.extent)?;
    let levels = Levels::of(&builds.first, &settings, &args.levels)?.reporting(&args.extent, &[]);

    let (mut workspace, mut report, _) = builds.run(&settings, &levels, &args.workspace, start);
    if let Some(pass) = second_pass::analyse(&workspace, &settings, &args.workspace, &args.extent) {
        second_pass::add_findings(pass, (&settings, &levels), &mut workspace, &mut report);
    }
    if workspace.coverage().n_bodies == 0 {
        print_stderr("nothing was analysed, so no baseline is written");
        return Ok(Outcome::NothingAnalysed);
    }

    let holders = accepted_holders(old.as_mut(), &workspace, &mut report);

    let is_wanted = |entry: &BaselineEntry| {
        entry.level > Level::Note || args.notes || settings.fail_on <= Level::Note
    };
    let mut baseline = Baseline::of_findings(&workspace, &report.findings);
    let (gaps, mut n_new) = (&workspace.coverage().unparsed, 0);
    crate::run::note_gaps(&workspace);
    if let Some(old) = &old {
        let positions = old.positions_of(&baseline);
        n_new = positions
            .iter()
            .zip(&baseline.entries)
            .filter(|(position, entry)| position.is_none() && is_wanted(entry))
            .count();
        let matched = BTreeSet::from_iter(positions.iter().flatten());
        // A missing function may be in code that could not be parsed.
        let is_unread =
            |at: &usize| !gaps.is_empty() && !baseline.has_functions_of(&old.entries[*at]);
        let stays = |at: &usize| {
            !matched.contains(at) && (is_unread(at) || baseline.has_cycle(&old.entries[*at]))
        };
        let kept: Vec<_> = (0..old.entries.len())
            .filter(stays)
            .map(|at| old.entries[at].clone())
            .collect();

        let mut positions = positions.into_iter();
        baseline.entries.retain_mut(|entry| {
            // Keep the old level, so that a finding whose level has risen still counts as new.
            let known = positions
                .next()
                .flatten()
                .inspect(|at| entry.level = old.entries[*at].level);
            known.is_some()
        });
        baseline.entries.extend(kept);
    } else {
        let n_notes = baseline
            .entries
            .extract_if(.., |own| !is_wanted(own))
            .count();
        if n_notes > 0 {
            print_stderr(&format!(
                "note: findings of level `note` at {} are not added to the baseline, since they \
                 fail nothing; `--notes` adds them",
                places(n_notes)
            ));
        }
    }

    let n_kept = baseline.entries.len();
    baseline.entries.extend(holders);
    write_file(&file, &baseline.to_string())?;
    let before = old
        .map(|old| format!(" ({} before)", old.entries.len()))
        .unwrap_or_default();
    print_stderr(&format!(
        "wrote {} with {}{before}; commit it",
        file.display(),
        places(n_kept)
    ));
    if n_new > 0 {
        print_stderr(&format!(
            "note: new findings at {} are not added; `--accept-new` adds them",
            places(n_new)
        ));
    }
    Ok(Outcome::Clean)
}

/// Returns the options, quoted for a shell, with which `baseline` accepts the findings of a check.
pub(crate) fn options_for(sources: &Sources, check: &CheckArgs, fail_on: Level) -> Vec<String> {
    let workspace = &check.workspace;
    let extent = &check.extent;
    let ignores_file = check.no_baseline && sources.project.root.join(FILE).exists();
    let mut options = Vec::new();
    for (flag, is_set) in [
        ("--all-targets", workspace.all_targets),
        ("--each-feature", extent.each_feature),
        ("--no-second-pass", extent.no_second_pass),
        ("--external-paths", extent.external_paths),
        ("--no-record", extent.recorded.no_record),
        ("--notes", fail_on <= Level::Note),
        ("--accept-new", ignores_file),
    ] {
        if is_set {
            options.push(flag.to_owned());
        }
    }

    options.extend(analysis_options(sources, check));
    if extent.recorded.record != [Store::of(sources).latest()] {
        for path in &extent.recorded.record {
            options.push(format!("--record={}", path.display()));
        }
    }
    options.iter().map(|option| shell_word(option)).collect()
}

/// Returns the options of `check` that choose the workspace, its build and the levels, unquoted.
pub(crate) fn analysis_options(sources: &Sources, check: &CheckArgs) -> Vec<String> {
    let (workspace, mut options) = (&check.workspace, Vec::new());
    options.extend(workspace.targets.flags());
    options.extend(workspace.build.platform_flag());
    options.extend(workspace.cargo.code_flags());
    options.extend_from_slice(&check.levels.flags);
    for cfg in workspace.reserved.iter().chain(&workspace.cfgs) {
        options.push(format!("--cfg={cfg}"));
    }

    if let Some(path) = &workspace.manifest_path {
        options.push(format!("--manifest-path={}", path.display()));
    } else if !std::env::current_dir().is_ok_and(|here| here.starts_with(&sources.project.root)) {
        let path = sources.project.root.join("Cargo.toml");
        options.push(format!("--manifest-path={}", path.display()));
    }
    if let Some(path) = &workspace.cargo.target_dir {
        options.push(format!("--target-dir={}", path.display()));
    }
    options
}

/// Takes the holders out of `old`, reports later ones, and returns those of the new baseline.
fn accepted_holders(
    old: Option<&mut Baseline>,
    workspace: &Workspace,
    report: &mut Report,
) -> Vec<BaselineEntry> {
    let known = old.map(AcceptedHolders::take_from);
    let mut holders = known.map_or_else(Vec::new, |own| own.report_later_ones(workspace, report));
    let today = AcceptedHolders::of(workspace, report);
    holders.retain(|old| {
        today
            .entries()
            .iter()
            .all(|own| own.functions != old.functions)
    });
    holders.extend_from_slice(today.entries());
    holders
}

/// Reads the baseline from a file. Returns `None` if the file does not exist.
pub(crate) fn read(file: &Path) -> anyhow::Result<Option<Baseline>> {
    let Some(text) = read_optional(file)? else {
        return Ok(None);
    };
    let baseline = Baseline::parse(&text).map_err(|error| {
        let problem = format!(
            "{}: {error} (`cargo interlock baseline --accept-new` writes it anew)",
            file.display()
        );
        advised(UsageError(problem), retry())
    })?;
    let (theirs, ours) = (&baseline.version, env!("CARGO_PKG_VERSION"));
    if theirs != ours {
        print_stderr(&format!(
            "note: {} was written by {theirs}, and version {ours} may find more in the same code",
            file.display()
        ));
    }
    Ok(Some(baseline))
}

/// Formats a count as `1 place` or `2 places`.
pub(crate) fn places(n_places: usize) -> String {
    format!("{n_places} place{}", if n_places == 1 { "" } else { "s" })
}
