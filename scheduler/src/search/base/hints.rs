//! The analyser's knowledge of the source: the names of locks, and the lines of its findings.

use std::ops::RangeInclusive;
use std::path::Path;

use super::places::Place;
use crate::json::Value;

/// Some lines of a file.
struct Lines {
    file: String,
    range: RangeInclusive<u64>,
}

impl Lines {
    fn of(entry: &Value) -> Option<Lines> {
        Some(Lines {
            file: entry[0].as_str()?.to_owned(),
            range: entry[1].as_u64()?..=entry[2].as_u64()?,
        })
    }

    fn contains(&self, (file, line): &Place) -> bool {
        self.range.contains(&u64::from(*line)) && self.file == *file
    }
}

/// The content of the file that `model-runner/src/discover/guidance.rs` writes.
#[derive(Default)]
pub(crate) struct Hints {
    /// The acquisitions, each with the name of its lock. One inside a wrapper has none.
    locks: Vec<(Lines, Option<String>)>,
    aims: Vec<Lines>,
    /// `true` if a test that takes no lock in the aimed lines is not explored.
    pub(crate) only_aimed: bool,
    /// `true` if the order of tasks on one thread is varied even where the runtime is kept.
    pub(crate) reorders: bool,
    /// `true` if the file could not be read.
    pub(crate) are_lost: bool,
}

impl Hints {
    pub(crate) fn read(path: &Path) -> Hints {
        let text = std::fs::read_to_string(path).unwrap_or_default();
        let hints = Value::parse(&text).unwrap_or_default();
        let mut locks = Vec::new();
        for entry in hints["locks"].elements() {
            if let Some(lines) = Lines::of(entry) {
                locks.push((lines, entry[3].as_str().map(str::to_owned)));
            }
        }
        Hints {
            locks,
            aims: hints["aims"].elements().filter_map(Lines::of).collect(),
            only_aimed: hints["only_aimed"] == true,
            reorders: hints["reorders"] == true,
            are_lost: hints == Value::Null,
        }
    }

    pub(crate) fn has_aims(&self) -> bool {
        !self.aims.is_empty()
    }

    pub(crate) fn aims_at(&self, place: &Place) -> bool {
        self.aims.iter().any(|lines| lines.contains(place))
    }

    /// Returns the name of the only lock that is taken in a line.
    pub(crate) fn lock_at(&self, place: &Place) -> Option<&str> {
        let mut names = self.names_at(place);
        let first = names.next()??;
        names.all(|other| other == Some(first)).then_some(first)
    }

    pub(crate) fn is_in_wrapper(&self, place: &Place) -> bool {
        // `None` sorts first, so this means that there are acquisitions, and that none has a name.
        self.names_at(place).max() == Some(None)
    }

    fn names_at(&self, place: &Place) -> impl Iterator<Item = Option<&str>> {
        let here = self.locks.iter().filter(|(lines, _)| lines.contains(place));
        here.map(|(_, name)| name.as_deref())
    }
}
