//! The changes that a rollback undoes, chosen from a journal's entries.
//!
//! A journal has gaps: it lacks the calls of the test's programs, and in a plain run those that bypass
//! the C library. If such a call has changed a file, the test's next change to it is most likely a
//! repair, and undoing that would bring the damage back. So that change stays.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::Path;
use std::time::UNIX_EPOCH;

use super::entry::{Entry, EntryKind, FileId};
use super::files::state;

/// An entry about a change, with what the other entries say about it.
pub(super) struct Change<'a> {
    pub(super) entry: Entry<'a>,
    /// `true` if the execution has created the file, or has put it together in `TMPDIR`.
    pub(super) is_new: bool,
    /// `true` if the execution had started a process before.
    pub(super) follows_spawn: bool,
    /// The entry with the file's first content, if the execution has written to it before.
    pub(super) first_writing: Option<Entry<'a>>,
}

/// The signs of calls that the entries so far lack.
#[derive(Default)]
struct Gaps<'a> {
    /// The time since which calls may be unseen.
    since_ns: Option<i64>,
    has_spawned: bool,
    /// The files whose times the test itself may have set.
    written: BTreeSet<FileId>,
    /// The names that the test has given to files. Their directories may have moved since.
    names: BTreeSet<(FileId, Option<&'a OsStr>)>,
    /// The paths from which the test has taken the result of an unseen call, with the entries for that.
    vacated: BTreeMap<&'a Path, Vec<usize>>,
}

/// Returns the changes to undo, by the positions of their entries.
pub(super) fn changes<'a>(entries: &[Entry<'a>]) -> BTreeMap<usize, Change<'a>> {
    let renumbered = (entries.iter()).filter(|entry| entry.kind == EntryKind::Renumbered);
    let new_ids = BTreeMap::from_iter(renumbered.map(|entry| (entry.file.id, entry.new_id)));
    let mut created = BTreeSet::new();
    let mut writings = BTreeMap::new();
    let mut attempts = BTreeMap::new();
    let mut gaps = Gaps::default();
    let mut changes = BTreeMap::new();
    for (index, mut entry) in entries.iter().copied().enumerate() {
        entry.file.id = *new_ids.get(&entry.file.id).unwrap_or(&entry.file.id);
        match entry.kind {
            EntryKind::Undone | EntryKind::Restored | EntryKind::Stranded => continue,
            EntryKind::Creating => _ = attempts.insert(entry.path, index),
            EntryKind::Writing => _ = writings.entry(entry.file.id).or_insert(entry),
            EntryKind::Created | EntryKind::Publishing => {
                created.insert(entry.file.id);
                if let Some(attempt) = attempts.remove(entry.path) {
                    changes.remove(&attempt);
                }
            }
            _ => {}
        }
        let change = Change {
            entry,
            is_new: created.contains(&entry.file.id),
            follows_spawn: gaps.has_spawned,
            first_writing: writings.get(&entry.file.id).copied(),
        };
        let repair = gaps.repair_ending_with(index, &change);
        changes.insert(index, change);
        for index in repair {
            changes.remove(&index);
        }
    }
    changes
}

/// Returns `true` if a new file is gone although no entry says so. An unseen call has then moved it, as
/// `tempfile` does, and may have replaced an older file.
pub(super) fn has_unseen_move(changes: &BTreeMap<usize, Change<'_>>) -> bool {
    let mut places = BTreeMap::new();
    for Change { entry, .. } in changes.values() {
        match entry.kind {
            EntryKind::Created if entry.file.is_regular() => {
                places.insert(entry.file.id, entry.path);
            }
            // The paths of the files in it no longer hold.
            EntryKind::Moving if entry.file.is_directory() => {
                places.retain(|_, path| !path.starts_with(entry.path));
            }
            EntryKind::Moving | EntryKind::Discarding | EntryKind::Removing => {
                places.remove(&entry.file.id);
            }
            _ => {}
        }
    }
    places.into_values().any(|path| state(path).is_none())
}

impl<'a> Gaps<'a> {
    /// Notes the next change. Returns the positions of the entries that stay, if it completes a repair.
    fn repair_ending_with(&mut self, index: usize, change: &Change<'a>) -> Vec<usize> {
        use EntryKind::{Created, Discarding, Linking, Moving, Publishing, Removing, Writing};
        let entry = &change.entry;
        let is_damaged = !change.is_new && self.is_written_unseen(entry);
        let is_vacated = match entry.kind {
            Removing | Moving => is_damaged,
            Discarding => !(self.names).contains(&(entry.file.id, entry.path.file_name())),
            _ => false,
        };
        if is_vacated {
            self.vacated.entry(entry.path).or_default().push(index);
        }

        let new_path = match entry.kind {
            Created | Linking => entry.path,
            Moving | Publishing => entry.other,
            Writing | EntryKind::SettingAttributes => {
                self.written.insert(entry.file.id);
                return Vec::from_iter((is_damaged && entry.kind == Writing).then_some(index));
            }
            EntryKind::Spawning | EntryKind::Unscheduled => {
                self.has_spawned |= entry.kind == EntryKind::Spawning;
                self.since_ns.get_or_insert(entry.file.modified_ns);
                return Vec::new();
            }
            _ => return Vec::new(),
        };
        self.names.insert((entry.file.id, new_path.file_name()));
        // An older file that moves here is missed at its own path, so it goes back.
        match self.vacated.remove(new_path) {
            Some(earlier) if change.is_new => [earlier, vec![index]].concat(),
            _ => Vec::new(),
        }
    }

    fn is_written_unseen(&self, entry: &Entry<'_>) -> bool {
        let now_ns = || UNIX_EPOCH.elapsed().map_or(0, |now| now.as_nanos() as i64);
        let is_later = |since_ns: i64| (since_ns + 1..=now_ns()).contains(&entry.file.modified_ns);
        entry.file.is_regular()
            && !self.written.contains(&entry.file.id)
            && self.since_ns.is_some_and(is_later)
    }
}
