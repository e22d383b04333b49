//! The end of an execution's changes to its private copy of the user's files. They are dropped, so that
//! the next execution finds the same files. The runner only learns of them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::runs::Runs;
use crate::json::{Value, json};
use crate::private_copy::{PrivateCopy, Scope, Stop, texts};
use crate::private_folder::Keeping;
use crate::search::base::protocol;
use crate::settings::Settings;
use crate::subject::Subject;
use crate::sys;

/// The number of paths that are named.
const N_NAMED_MAX: usize = 1_000;

/// The effect of the executions so far on the user's files.
pub(crate) enum Changing {
    /// Nothing will come back. If a passing execution has left the files alone, a change is an accident of
    /// the schedule, such as a restore that is late.
    Never,
    /// Each pass, if there was any, has changed a file that the project had.
    Always {
        /// All changed paths, and those of them that were taken.
        paths: BTreeSet<PathBuf>,
        older: BTreeSet<PathBuf>,
    },
    /// The executions are those of a program, which would have changed these paths.
    Program(BTreeSet<PathBuf>),
}

/// What the files say about an execution.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Settled {
    Counts,
    StartsAgain,
}

impl Changing {
    pub(crate) fn of(settings: &Settings) -> Changing {
        let is_own_search = settings.token.is_none() && !settings.search.is_dry_run;
        match settings.subject {
            Subject::Test if is_own_search => Changing::Always {
                paths: BTreeSet::new(),
                older: BTreeSet::new(),
            },
            Subject::Program if !settings.only_confirms => Changing::Program(BTreeSet::new()),
            _ => Changing::Never,
        }
    }
}

impl Runs<'_> {
    /// Drops the changes of the last execution. Ends the process if the execution was stopped for good.
    pub(crate) fn settle_files(&mut self, has_passed: bool) -> Settled {
        let supervisor = self.server.supervisor;
        let stop = supervisor.end_execution(has_passed);
        let settled = supervisor.with_copy(|copy| {
            // A test that has never passed may wait for a file that a server writes.
            let needs_others =
                !self.has_passed && !has_passed && stop.is_none() && copy.is_outdated();
            let settled = match stop.is_some() || needs_others {
                false => Settled::Counts,
                true => Settled::StartsAgain,
            };
            if settled == Settled::Counts {
                self.look_at_changes(copy, has_passed);
                self.has_passed |= has_passed;
            }
            self.has_used_server |= copy.uses_server();
            copy.reset();
            if needs_others {
                copy.stop_remembering();
            }
            settled
        });
        match stop {
            None | Some(Stop::StartsAgain) => settled,
            Some(Stop::Collision(resource)) => self.halt(
                &json!({"line": "collision", "resource": resource, "has_failed": self.has_failed}),
            ),
            Some(stop @ Stop::Server(_)) => {
                let reason = format!("{stop}; set INTERLOCK_REAL_FILES=1 to allow that");
                self.halt(&json!({"line": "stopped", "reason": reason}))
            }
            Some(stop) => self.halt(&json!({"line": "stopped", "reason": stop.to_string()})),
        }
    }

    /// Names the paths of a test that always updates a file of the project, such as a snapshot.
    pub(crate) fn tell_updates(&self) {
        if let Changing::Always { paths, older } = &self.changing
            && !paths.is_empty()
        {
            let inputs = self.server.supervisor.with_copy(PrivateCopy::inputs);
            let inputs = Vec::from_iter(
                inputs
                    .iter()
                    .map(|(path, inode)| vec![json!(path.display().to_string()), json!(*inode)]),
            );
            let line = json!({"line": "updates", "paths": texts(paths), "older": texts(older), "inputs": inputs});
            protocol::write(self.settings, &line);
        }
    }

    fn look_at_changes(&mut self, copy: &mut PrivateCopy, has_passed: bool) {
        let may_keep = copy.request().keeping != Keeping::Never;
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
                    protocol::write(
                        self.settings,
                        &json!({"line": "dropped", "paths": texts(new)}),
                    );
                }
            }
            Changing::Always { paths, older } if has_passed => {
                let changes = (may_keep && copy.shortcuts().has_changes).then(|| copy.changes());
                match changes {
                    Some(changes) if changes.updated().next().is_none() => {
                        let created = texts(changes.paths(Scope::Project).take(N_NAMED_MAX));
                        protocol::write(
                            self.settings,
                            &json!({"line": "created", "paths": created}),
                        );
                        self.changing = Changing::Never;
                    }
                    Some(_) if paths.len() >= N_NAMED_MAX => {}
                    Some(changes) => {
                        paths.extend(changes.paths(Scope::Project).map(Path::to_owned));
                        older.extend(changes.updated().map(Path::to_owned));
                    }
                    None => self.changing = Changing::Never,
                }
            }
            _ => {}
        }
    }

    fn halt(&self, line: &Value) -> ! {
        protocol::write(self.settings, line);
        sys::exit(0)
    }
}
