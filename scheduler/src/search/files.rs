//! The fate of an execution's changes to its private copy of the user's files. They are dropped, so that
//! the next execution finds the same files. Only a test that passes, and always changes a file of the
//! project, has the changes of one further execution written back.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::protocol;
use super::runs::Runs;
use super::token::Schedule;
use crate::json::{Value, json};
use crate::private_copy::{Changes, Ledger, Obstacle, PrivateCopy, Scope, Stop, write_back};
use crate::settings::Settings;
use crate::shared::Recording;
use crate::subject::Subject;
use crate::sys;

/// The number of paths that are named for a program.
const N_NAMED_MAX: usize = 1_000;

/// The effect of the executions so far on the user's files.
pub(super) enum Changing {
    /// Nothing will come back. If a passing execution has left the files alone, a change is an accident of
    /// the schedule, such as a restore that is late.
    Never,
    NoPass,
    /// Each pass has changed some. This is the first schedule that has changed the fewest, with their number.
    Always(Box<Schedule>, usize),
    /// The next execution stands for the one run of `cargo test`.
    Last,
    /// The executions are those of a program, which would have changed these paths.
    Program(BTreeSet<PathBuf>),
}

/// What the files say about an execution.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Settled {
    /// It has passed, and has left this many of the project's files changed, if that matters.
    Passed {
        n_changed: usize,
    },
    Unfinished,
    StartsAgain,
}

impl Changing {
    pub(super) fn of(settings: &Settings) -> Changing {
        let is_own_search = settings.token.is_none() && !settings.search.only_surveys;
        match settings.subject {
            Subject::Test if is_own_search => Changing::NoPass,
            Subject::Program if !settings.only_confirms => Changing::Program(BTreeSet::new()),
            _ => Changing::Never,
        }
    }

    pub(super) fn note_pass(&mut self, schedule: &Schedule, n_changed: usize) {
        match self {
            Changing::Never | Changing::Last | Changing::Program(_) => {}
            _ if n_changed == 0 => *self = Changing::Never,
            Changing::Always(_, fewest) if *fewest <= n_changed => {}
            _ => *self = Changing::Always(Box::new(schedule.clone()), n_changed),
        }
    }
}

impl Runs<'_> {
    /// Drops the changes of the last execution. Ends the process if the execution was stopped for good.
    pub(super) fn settle_files(&mut self, has_passed: bool) -> Settled {
        let supervisor = self.server.supervisor;
        let stop = supervisor.end_execution(has_passed);
        sys::release_claims();
        let settled = supervisor.with_copy(|copy| {
            // A test that has never passed may wait for a file that a server writes.
            let needs_others =
                !self.has_passed && !has_passed && stop.is_none() && copy.is_outdated();
            let settled = match stop.is_some() || needs_others {
                false => self.look_at_changes(copy, has_passed),
                true => Settled::StartsAgain,
            };
            self.has_passed |= matches!(settled, Settled::Passed { .. });
            copy.reset();
            if needs_others {
                copy.stop_remembering();
            }
            settled
        });
        match stop {
            None | Some(Stop::StartsAgain) => settled,
            Some(Stop::Collision(resource)) => {
                self.halt(&json!({"line": "collision", "resource": resource}))
            }
            Some(stop) => self.halt(&json!({"line": "stopped", "reason": stop.to_string()})),
        }
    }

    /// If each passing execution has changed a file of the project, such as a snapshot, repeats one and
    /// writes its changes back. It does not count.
    pub(super) fn leave_changes(&mut self) {
        let Changing::Always(schedule, _) = &self.changing else {
            return;
        };
        let (schedule, work) = (schedule.clone(), self.work);
        self.changing = Changing::Last;
        self.execute(&schedule, Recording::Off);
        self.work = work;
        if matches!(self.changing, Changing::Last) {
            let reason = "it did not pass once more within its time";
            self.tell("not-kept", std::iter::empty(), reason);
        }
    }

    fn look_at_changes(&mut self, copy: &mut PrivateCopy, has_passed: bool) -> Settled {
        let mut n_changed = 0;
        match &mut self.changing {
            Changing::Program(named)
                if copy.shortcuts().has_changes && named.len() < N_NAMED_MAX =>
            {
                let changes = copy.changes();
                let paths = [Scope::Project, Scope::Repository, Scope::Outside]
                    .map(|scope| changes.paths(scope));
                let new = Vec::from_iter(
                    paths
                        .into_iter()
                        .flatten()
                        .filter(|path| named.insert(path.into())),
                );
                if !new.is_empty() {
                    self.tell("dropped", new.into_iter(), "");
                }
            }
            Changing::NoPass | Changing::Always(..)
                if has_passed
                    && copy.shortcuts().has_changes
                    && copy.request().ledger.is_some() =>
            {
                n_changed = copy.changes().older_paths(Scope::Project).count();
            }
            Changing::Last if has_passed => {
                self.changing = Changing::Never;
                let changes = copy.changes();
                self.keep(copy, &changes);
            }
            _ => {}
        }
        match has_passed {
            true => Settled::Passed { n_changed },
            false => Settled::Unfinished,
        }
    }

    fn keep(&self, copy: &mut PrivateCopy, changes: &Changes) {
        let binary = std::env::current_exe().unwrap_or_default();
        let test = format!("{} {}", binary.display(), self.settings.test);
        let ledger = copy.request().ledger.clone().unwrap_or_default();
        let failed = |error: std::io::Error| Obstacle::Failed(ledger.clone(), error.to_string());
        let written = Ledger::open(&ledger)
            .map_err(failed)
            .and_then(|mut ledger| {
                if ledger.has_test(&test) || changes.older_paths(Scope::Project).next().is_none() {
                    return Ok(None);
                }
                let written = write_back(copy, changes, &mut ledger);
                if !matches!(written, Err(Obstacle::OtherTest(_))) {
                    // Without the line, a further search of this test makes its changes again.
                    let _ = ledger.add_test(&test);
                }
                written.map(Some)
            });

        let paths = changes.paths(Scope::Project);
        match written {
            Ok(None) => {}
            Ok(Some(folder)) => self.tell("kept", paths, &folder.to_string_lossy()),
            // The runner searches this test again, on the files that the other has left.
            Err(Obstacle::OtherTest(path)) => {
                self.halt(&json!({"line": "collision", "resource": path.display().to_string()}))
            }
            Err(obstacle) => self.tell("not-kept", paths, &obstacle.to_string()),
        }
    }

    fn tell<'p>(&self, fate: &str, paths: impl Iterator<Item = &'p Path>, detail: &str) {
        let paths = Vec::from_iter(paths.map(|path| path.display().to_string()));
        let line = json!({"line": "files", "fate": fate, "paths": paths, "detail": detail});
        protocol::write(self.settings, &line);
    }

    fn halt(&self, line: &Value) -> ! {
        protocol::write(self.settings, line);
        sys::exit(0)
    }
}
