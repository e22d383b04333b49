//! The last run of the tests that update files of the project, such as snapshots. It is the only one whose
//! changes are kept, so it is the run of `cargo test`: without the scheduler, with the real clock and random
//! numbers, and in one process for the tests that share a file.

use std::collections::{BTreeMap, BTreeSet};

use super::plain::without_scheduler;
use super::{KEPT_BYTES, RunOptions};
use crate::discover::{FoundModel, ModelId};
use crate::process::child::{self, Limits, Liveness, Termination};
use crate::process::interrupt::is_interrupted;
use crate::process::notice::{FileNotice, as_shown};
use crate::protocol::exploration::{UsedFiles, WriteBack};
use crate::protocol::note::Note;
use crate::results::model_run::ModelRun;

/// The reason why a test whose last run fails has not passed.
pub(super) const FAILS_PLAINLY: &str =
    "it passes under the scheduler, but has failed in a run without it";

/// A test that has been searched.
struct Searched<'a, 'r> {
    test: &'a FoundModel,
    run: &'r mut ModelRun,
    /// The paths that it updates, if it has passed.
    updates: Option<UsedFiles>,
}

/// The end of a last run.
enum LastRun {
    Passed(WriteBack),
    /// It has failed with this message.
    Failed(String),
}

/// Makes the updates of the runs that have passed, which their flags tell. Returns the names of the tests
/// that have then failed.
pub(super) fn make(
    tests: &[FoundModel],
    runs: Vec<(bool, &mut ModelRun)>,
    options: &RunOptions,
) -> BTreeSet<ModelId> {
    let tests = BTreeMap::from_iter(tests.iter().map(|test| (&test.id, test)));
    let mut searched = Vec::from_iter(runs.into_iter().filter_map(|(has_passed, run)| {
        let paths = &run.exploration.updates;
        let updates = (has_passed && !paths.is_empty())
            .then(|| UsedFiles::of(paths.iter().map(AsRef::as_ref)));
        let test = *tests.get(&run.id)?;
        Some(Searched { test, run, updates })
    }));
    searched.sort_by(|a, b| a.test.id.cmp(&b.test.id));

    let mut failed = BTreeSet::new();
    for group in groups(&searched) {
        let last_run = match outsider(&searched, &group) {
            Some(other) => refused(format!("`{}` uses the same files", other.test.id.path)),
            None => run(
                Vec::from_iter(group.iter().map(|idx| searched[*idx].test)),
                options,
            ),
        };
        if matches!(last_run, LastRun::Failed(_)) {
            failed.extend(group.iter().map(|idx| searched[*idx].test.id.clone()));
        }
        let notes = report(&searched, &group, last_run, options);
        for idx in group {
            searched[idx].run.notes.extend(notes.iter().cloned());
        }
    }
    failed
}

impl Searched<'_, '_> {
    /// Returns `true` if this test uses a file that the other updates.
    fn depends_on(&self, other: &Searched<'_, '_>) -> bool {
        other.updates.as_ref().is_some_and(|paths| {
            paths.overlaps(&self.run.exploration.used_files)
                || self
                    .updates
                    .as_ref()
                    .is_some_and(|mine| mine.overlaps(paths))
        })
    }
}

/// Returns the positions of the updating tests, with those of one binary together that depend on each other.
fn groups(searched: &[Searched<'_, '_>]) -> Vec<Vec<usize>> {
    let mut groups = Vec::<Vec<usize>>::new();
    for (idx, test) in searched.iter().enumerate() {
        if test.updates.is_none() {
            continue;
        }
        let is_related = |other: &Searched<'_, '_>| {
            other.test.binary.executable == test.test.binary.executable
                && (test.depends_on(other) || other.depends_on(test))
        };
        let related = groups.extract_if(.., |group| {
            group.iter().any(|idx| is_related(&searched[*idx]))
        });
        let mut group = Vec::from_iter(related.flatten().chain([idx]));
        group.sort_unstable();
        groups.push(group);
    }
    groups
}

/// Returns a further test that uses a file which a group updates. Under `cargo test`, it might restore that.
fn outsider<'s, 'a, 'r>(
    searched: &'s [Searched<'a, 'r>],
    group: &[usize],
) -> Option<&'s Searched<'a, 'r>> {
    let others = (searched.iter().enumerate()).filter(|(idx, _)| !group.contains(idx));
    (others.map(|(_, other)| other))
        .find(|other| group.iter().any(|idx| other.depends_on(&searched[*idx])))
}

/// Runs tests of one binary, one after the other. Their supervisor writes the changes back if all pass.
fn run(tests: Vec<&FoundModel>, options: &RunOptions) -> LastRun {
    if is_interrupted() {
        return refused("the command was interrupted".to_owned());
    }
    let mut first = tests[0].clone();
    first.is_ignored = tests.iter().any(|test| test.is_ignored);
    if let Some(copies) = &mut first.binary.copies {
        copies.keep_now();
    }
    let mut command = first.command();
    command.args(tests[1..].iter().map(|test| &test.id.path));
    let copy = match without_scheduler(&first.binary, &mut command) {
        Ok(copy) => copy,
        Err(error) => return refused(error.to_string()),
    };

    let limits = Limits {
        time: options.budget,
        silence: options.silence,
        memory_bytes: options.memory_bytes,
        kept_bytes: KEPT_BYTES,
    };
    let ended = child::run(&mut command, None, limits, Liveness::Processor, &mut |_| ());
    let written = copy.write_back();
    match (written, copy.finish(true), &ended.ending) {
        (Some(written), ..) => LastRun::Passed(written),
        (None, Err(reason), _) => refused(reason),
        (None, _, Termination::Ended(status)) if !status.success() => {
            LastRun::Failed(ended.first_panic().unwrap_or_else(|| status.to_string()))
        }
        (None, _, Termination::Stopped(child::Stop::Silent { after, .. })) => {
            LastRun::Failed(format!("it took no processor time for {after:?}"))
        }
        _ => refused("its run without the scheduler gave no result".to_owned()),
    }
}

fn refused(reason: String) -> LastRun {
    LastRun::Passed(WriteBack::Refused { reason })
}

/// Tells the user about a group's files, and returns the notes for each of its tests.
fn report(
    searched: &[Searched<'_, '_>],
    group: &[usize],
    last_run: LastRun,
    options: &RunOptions,
) -> Vec<Note> {
    let members = || group.iter().map(|idx| &searched[*idx]);
    let names = Vec::from_iter(members().map(|member| member.test.id.path.as_str()));
    let test = names.join(" + ");
    let not_updated = |reason| FileNotice::NotUpdated {
        test: test.clone(),
        paths: as_shown(
            members().flat_map(|member| &member.run.exploration.updates),
            &options.root,
        ),
        reason,
    };
    let notice = match last_run {
        // The updates were due to the scheduler's clock, or to another of its inputs.
        LastRun::Passed(WriteBack::Unchanged) => return Vec::new(),
        LastRun::Passed(WriteBack::Written { paths, replaced }) => FileNotice::Updated {
            test,
            paths: as_shown(&paths, &options.root),
            replaced: as_shown([&replaced], &options.root).remove(0),
        },
        LastRun::Passed(WriteBack::Refused { reason }) => not_updated(reason),
        LastRun::Failed(message) => {
            not_updated(format!("it has failed without the scheduler: {message}"))
        }
    };
    notice.tell();
    vec![notice.to_note()]
}
