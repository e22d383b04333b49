//! The fate of an execution's changes to files. Each execution finds the files that the first one found,
//! and a search that passes leaves them as one run of `cargo test` would.

use super::protocol;
use super::runs::Runs;
use super::token::Schedule;
use crate::json::json;
use crate::shared::Recording;
use crate::sys;
use crate::undo::internal::{Ending, EntryKind};

/// The effect of the passing executions so far on older files.
pub(super) enum Changing {
    NoPass,
    /// Each has changed some. This is the first schedule that has changed the fewest, with their number.
    Always(Box<Schedule>, usize),
    /// One has left them alone, so a change is an accident of the schedule, such as a restore that is late.
    NotAlways,
}

impl Changing {
    pub(super) fn note_pass(&mut self, schedule: &Schedule, n_changed: usize) {
        match self {
            _ if n_changed == 0 => *self = Changing::NotAlways,
            Changing::NotAlways => {}
            Changing::Always(_, fewest) if *fewest <= n_changed => {}
            _ => *self = Changing::Always(Box::new(schedule.clone()), n_changed),
        }
    }
}

impl Runs<'_> {
    /// Undoes or keeps the changes of the last execution, and returns the number of older files that a
    /// pass had left changed. Ends the process if the execution was stopped before a change.
    pub(super) fn settle_files(&mut self, has_passed: bool) -> usize {
        let ending = match (has_passed, self.keeps_changes) {
            (true, true) => Ending::PassedLast,
            (true, false) => Ending::Passed,
            (false, _) => Ending::Unfinished,
        };
        let line = match sys::settle(ending) {
            Ok(aftermath) => match aftermath.stop {
                None => return aftermath.n_changed,
                Some((EntryKind::Collided, resource)) => {
                    json!({"line": "collision", "resource": resource.display().to_string()})
                }
                Some((kind, path)) => json!({
                    "line": "unsaved", "path": path.display().to_string(),
                    "too_large": kind == EntryKind::TooLarge, "in_use": kind == EntryKind::InUse,
                }),
            },
            Err(error) => json!({"line": "journal", "error": error.to_string()}),
        };
        protocol::write(self.settings, &line);
        sys::exit(0)
    }

    /// If each passing execution has changed an older file, such as a snapshot, repeats one and lets its
    /// changes stay. It does not count.
    pub(super) fn leave_changes(&mut self) {
        if let Changing::Always(schedule, _) =
            std::mem::replace(&mut self.changing, Changing::NotAlways)
        {
            let work = self.work;
            self.keeps_changes = true;
            self.execute(&schedule, Recording::Off);
            self.keeps_changes = false;
            self.work = work;
        }
    }
}
