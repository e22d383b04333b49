//! The last run of the tests that update files of the project, such as snapshots. It is the only one whose
//! changes are kept, so it is the run of `cargo test`: without the scheduler, with the real clock and random
//! numbers, and in one process for the tests that share a file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::plain::without_scheduler;
use super::{KEPT_BYTES, RunOptions};
use crate::discover::{FoundModel, ModelId};
use crate::process::child::{self, Limits, Liveness, Stop, Termination};
use crate::process::interrupt::is_interrupted;
use crate::process::notice::{FileNotice, as_shown};
use crate::process::private_copy::PrivateCopies;
use crate::protocol::exploration::{UsedFiles, WriteBack};
use crate::protocol::note::Note;
use crate::results::model_run::ModelRun;

/// The reason why a test whose last run fails has not passed.
pub(super) const FAILS_PLAINLY: &str =
    "it passes under the scheduler, but a run without that has not";

/// A test that has been searched.
struct Searched<'a> {
    test: &'a FoundModel,
    run: &'a mut ModelRun,
    has_passed: bool,
    /// The paths that it updates, if it has passed.
    updates: Option<UsedFiles>,
}

/// The end of a run without the scheduler.
#[derive(Clone)]
enum PlainEnd {
    Passed(WriteBack),
    /// It has failed with this message.
    Failed(String),
    /// It has reached a limit. The text completes "it ..".
    Stopped(String),
}

/// Makes the updates of the runs that have passed, which their flags tell. Returns the tests that then have not.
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
        Some(Searched {
            test,
            run,
            has_passed,
            updates,
        })
    }));
    searched.sort_by(|a, b| a.test.id.cmp(&b.test.id));

    // All trials come before the first update, so that they find the files that the searches found.
    let mut trials = BTreeMap::new();
    let groups = Vec::from_iter(groups(&searched).into_iter().map(|group| {
        let objection = objection(&searched, &group, &mut trials, options);
        (group, objection)
    }));
    let mut failed = BTreeSet::new();
    for (group, objection) in groups {
        let members = Vec::from_iter(group.iter().map(|idx| &searched[*idx]));
        let end = objection.unwrap_or_else(|| run(&members, PrivateCopies::keep_now, options));
        if !matches!(end, PlainEnd::Passed(_)) {
            failed.extend(members.iter().map(|member| member.test.id.clone()));
        }
        let note = report(&members, end, options);
        for idx in group {
            searched[idx].run.notes.extend(note.clone());
        }
    }
    failed
}

impl Searched<'_> {
    /// Returns `true` if this test uses a file that the other updates.
    fn depends_on(&self, other: &Searched<'_>) -> bool {
        other.updates.as_ref().is_some_and(|paths| {
            paths.overlaps(&self.run.exploration.used_files)
                || (self.updates.as_ref()).is_some_and(|mine| mine.overlaps(paths))
        })
    }

    fn binary(&self) -> &Path {
        &self.test.binary.executable
    }

    fn updated_files(&self) -> impl Iterator<Item = &Path> {
        self.run
            .exploration
            .updated_files
            .iter()
            .map(PathBuf::as_path)
    }
}

/// Returns the positions of the updating tests, with those of one binary together that depend on each other.
fn groups(searched: &[Searched<'_>]) -> Vec<Vec<usize>> {
    let mut groups = Vec::<Vec<usize>>::new();
    for (idx, test) in searched.iter().enumerate() {
        if test.updates.is_none() {
            continue;
        }
        let is_related = |other: &Searched<'_>| {
            other.binary() == test.binary() && (test.depends_on(other) || other.depends_on(test))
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

/// Returns the end of a group's update if, under `cargo test`, a further test might restore its files.
/// `trials` has the result of running all passing tests of a binary.
fn objection(
    searched: &[Searched<'_>],
    group: &[usize],
    trials: &mut BTreeMap<PathBuf, PlainEnd>,
    options: &RunOptions,
) -> Option<PlainEnd> {
    let members = || group.iter().map(|idx| &searched[*idx]);
    let mut others = (searched.iter().enumerate()).filter(|(idx, _)| !group.contains(idx));
    if let Some((_, other)) =
        others.find(|(_, other)| members().any(|member| other.depends_on(member)))
    {
        return Some(refused(format!(
            "`{}` uses the same files",
            other.test.id.path
        )));
    }

    // A test that restores a file from a static does nothing while it is alone.
    let binary = members().next()?.binary();
    let passing = Vec::from_iter(
        searched
            .iter()
            .filter(|test| test.has_passed && test.binary() == binary),
    );
    if passing.len() == group.len() {
        return None;
    }
    let trial = (trials.entry(binary.to_owned()))
        .or_insert_with(|| run(&passing, PrivateCopies::try_out, options));
    match trial {
        PlainEnd::Passed(WriteBack::Tried { paths }) => {
            let files = || members().flat_map(Searched::updated_files);
            let unchanged = files().find(|file| !paths.contains(*file))?;
            Some(match files().any(|file| paths.contains(file)) {
                true => refused(format!(
                    "a plain run of all tests leaves {} as it is",
                    unchanged.display()
                )),
                false => PlainEnd::Passed(WriteBack::Unchanged),
            })
        }
        // The limits are those of one test.
        PlainEnd::Stopped(how) => Some(refused(format!("a plain run of all tests {how}"))),
        end => Some(end.clone()),
    }
}

/// Runs tests of one binary in one process, one after the other. `purpose` says what becomes of the changes.
fn run(tests: &[&Searched<'_>], purpose: fn(&mut PrivateCopies), options: &RunOptions) -> PlainEnd {
    let interrupted = || refused("the command was interrupted".to_owned());
    if is_interrupted() {
        return interrupted();
    }
    let mut first = tests[0].test.clone();
    first.is_ignored = tests.iter().any(|member| member.test.is_ignored);
    first.binary.copies.iter_mut().for_each(purpose);
    let mut command = first.command();
    command.args(tests[1..].iter().map(|member| &member.test.id.path));
    let files = Vec::from_iter(tests.iter().flat_map(|member| member.updated_files()));
    let copy = without_scheduler(&first.binary, &mut command);
    let copy = match copy.and_then(|copy| copy.allow_updates(&files).map(|()| copy)) {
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
    match (copy.write_back(), copy.finish(true), &ended.ending) {
        (Some(written), ..) => PlainEnd::Passed(written),
        (None, Err(reason), _) => refused(reason),
        (None, _, Termination::Stopped(Stop::Interrupted)) => interrupted(),
        (None, _, Termination::Ended(status)) if status.success() => {
            refused("its run without the scheduler could not be traced".to_owned())
        }
        (None, _, Termination::Ended(status)) => {
            PlainEnd::Failed(ended.first_panic().unwrap_or_else(|| status.to_string()))
        }
        (None, _, Termination::NotStarted(error)) => PlainEnd::Failed(error.clone()),
        (None, _, Termination::Stopped(Stop::Silent { after, .. })) => {
            PlainEnd::Stopped(format!("took no processor time for {after:?}"))
        }
        (None, _, Termination::Stopped(_)) => {
            PlainEnd::Stopped("reached the limit on time or memory".to_owned())
        }
    }
}

fn refused(reason: String) -> PlainEnd {
    PlainEnd::Passed(WriteBack::Refused { reason })
}

/// Tells the user about a group's files, and returns the note for each of its tests.
fn report(members: &[&Searched<'_>], end: PlainEnd, options: &RunOptions) -> Option<Note> {
    let names = Vec::from_iter(members.iter().map(|member| member.test.id.path.as_str()));
    let test = names.join(" + ");
    let paths = members
        .iter()
        .flat_map(|member| &member.run.exploration.updates);
    let not_updated = |reason| FileNotice::NotUpdated {
        test: test.clone(),
        paths: as_shown(paths, &options.root),
        reason,
    };
    let notice = match end {
        // `cargo test` would leave the files as they are.
        PlainEnd::Passed(WriteBack::Unchanged | WriteBack::Tried { .. }) => return None,
        PlainEnd::Passed(WriteBack::Written { paths, replaced }) => FileNotice::Updated {
            test: test.clone(),
            paths: as_shown(&paths, &options.root),
            replaced: as_shown([&replaced], &options.root).remove(0),
        },
        PlainEnd::Passed(WriteBack::Refused { reason }) => not_updated(reason),
        PlainEnd::Failed(message) => {
            not_updated(format!("a run without the scheduler has failed: {message}"))
        }
        PlainEnd::Stopped(how) => not_updated(format!("a run without the scheduler {how}")),
    };
    notice.tell();
    Some(notice.to_note())
}
