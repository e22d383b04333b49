//! `cargo interlock baseline`, and the file that it writes.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Instant;

use interlock_lints::internal::{AcceptedHolders, Report};
use interlock_lints::{Baseline, BaselineEntry, Level};
use interlock_source::Workspace;

use crate::args::{BaselineArgs, LevelArgs};
use crate::each_feature::Builds;
use crate::exit_code::{Outcome, UsageError};
use crate::input::read_optional;
use crate::levels::Levels;
use crate::output::{print_stderr, write_file};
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
    let levels =
        Levels::of(&builds.first, &settings, &LevelArgs::default())?.reporting(&args.extent, &[]);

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
                "note: notes at {} fail nothing and are not added; `--notes` adds them",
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
        UsageError(format!(
            "{}: {error} (`cargo interlock baseline --accept-new` writes it anew)",
            file.display()
        ))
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
