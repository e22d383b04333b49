//! The undoing of a journal's entries, from the last to the first.
//!
//! The rollback destroys only what the execution has written. An older file that cannot go back to
//! its path is *stranded*: earlier entries then apply to it where it lies, and the user is told.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::changes::Change;
use super::entry::{Entry, EntryKind, FileId, FileState};
use super::files::{self, have_same_content, state};
use super::journal::{Backups, Journal, KeptFile, Part};
use super::stamps::is_stamped;

/// A rollback in progress. Files go by the identities that they have in the entries.
pub(super) struct Rollback<'a> {
    journal: &'a Journal,
    log: &'a File,
    /// The files that some process has open for writing.
    in_use: BTreeSet<FileId>,
    /// `true` if calls that the journal lacks may have changed older files.
    has_gaps: bool,
    /// The files that were restored from a copy, each with the identity of that copy.
    copies: BTreeSet<(FileId, FileId)>,
    stranded: BTreeMap<FileId, Stranded>,
    /// For each file that was looked at, `true` if it was in the last state that the journal knows.
    is_as_noted: BTreeMap<FileId, bool>,
    /// The directory for the files that may be backups.
    backups: &'a Backups<'a>,
    /// The path of the last older file that was put back.
    restored: Option<PathBuf>,
}

struct Stranded {
    path: PathBuf,
    place: PathBuf,
}

impl<'a> Rollback<'a> {
    pub(super) fn new(
        journal: &'a Journal,
        log: &'a File,
        has_gaps: bool,
        backups: &'a Backups<'a>,
    ) -> Rollback<'a> {
        Rollback {
            journal,
            log,
            in_use: files::open_for_writing(),
            has_gaps,
            copies: BTreeSet::new(),
            stranded: BTreeMap::new(),
            is_as_noted: BTreeMap::new(),
            backups,
            restored: None,
        }
    }

    /// Undoes the entries that are not undone yet. Returns the path of an older file that was put back.
    pub(super) fn run(
        mut self,
        entries: &[Entry<'_>],
        changes: &BTreeMap<usize, Change<'_>>,
    ) -> io::Result<Option<PathBuf>> {
        let mut n_left = entries.len();
        for entry in entries {
            self.learn(entry);
            if entry.kind == EntryKind::Undone {
                n_left = entry.index as usize;
            }
        }
        for (index, change) in changes.range(..n_left).rev() {
            self.undo(change)?;
            self.write(&Entry {
                index: *index as u64,
                ..Entry::new(EntryKind::Undone)
            })?;
        }
        self.hand_over_stranded()?;
        Ok(self.restored)
    }

    fn undo(&mut self, change: &Change<'_>) -> io::Result<()> {
        let entry = &change.entry;
        match entry.kind {
            EntryKind::Creating => remove_if_empty(entry.path),
            EntryKind::Created | EntryKind::Linking => self.remove(change)?,
            EntryKind::Writing if !change.is_new => self.rewrite(entry)?,
            EntryKind::SettingAttributes => self.reset_attributes(change),
            EntryKind::Removing if entry.file.is_directory() => self.recreate(change)?,
            EntryKind::Removing if !change.is_new => self.relink(change)?,
            EntryKind::Moving | EntryKind::Publishing => self.move_back(change)?,
            _ => {}
        }
        Ok(())
    }

    /// Removes a name that the execution has made. One that cannot be removed stays: it holds no older
    /// data, and if it matters, a schedule that has passed will fail.
    fn remove(&mut self, change: &Change<'_>) -> io::Result<()> {
        let entry = &change.entry;
        let is_created = entry.kind == EntryKind::Created;
        let path = match is_created {
            true => self.place_of(entry, entry.path),
            false => entry.path.to_owned(),
        };
        if is_created {
            self.mark_stranded(entry, None)?;
        }
        let Some(file) = self.find(entry, &path) else {
            return Ok(());
        };
        // The file may be a backup of one that an unseen call has changed.
        let may_be_only_copy = self.has_gaps
            && file.is_regular()
            && file.size > 0
            && path.metadata().is_ok_and(|file| file.nlink() == 1);
        if file.is_directory() {
            let _ = fs::remove_dir(&path);
        } else if self.is_untouched(entry, &file) {
            match (may_be_only_copy, change.follows_spawn) {
                (false, _) => _ = fs::remove_file(&path),
                (true, false) => _ = self.backups.take(&path, entry.path),
                // The process may have removed the user's file from this path.
                (true, true) => {}
            }
        }
        Ok(())
    }

    /// Gives a file the content of its copy.
    fn rewrite(&mut self, entry: &Entry<'_>) -> io::Result<()> {
        let (path, copy) = (self.place_of(entry, entry.path), entry.other);
        let Some(file) = self.find(entry, &path) else {
            // It may be the user who has removed or replaced the file.
            if !have_same_content(&path, copy) {
                return self.mark_stranded(entry, Some(copy));
            }
            return self.put_back(entry, copy);
        };
        let is_untouched = self.is_untouched(entry, &file);
        if !have_same_content(&path, copy) {
            if !is_untouched || files::rewrite(&path, copy).is_err() {
                return self.mark_stranded(entry, Some(copy));
            }
            self.restored = Some(entry.path.to_owned());
        }
        if is_untouched {
            // The content is back, which is what counts.
            let _ = files::set_attributes(&path, &entry.file);
        }
        Ok(())
    }

    fn reset_attributes(&mut self, Change { entry, is_new, .. }: &Change<'_>) {
        let path = self.place_of(entry, entry.path);
        if let Some(file) = self.find(entry, &path)
            && self.is_untouched(entry, &file)
            && files::set_attributes(&path, &entry.file).is_ok()
            && file.mode != entry.file.mode
            && !is_new
        {
            self.restored = Some(entry.path.to_owned());
        }
    }

    /// Makes an empty directory again. If that fails, the files that were in it are stranded.
    fn recreate(&mut self, Change { entry, is_new, .. }: &Change<'_>) -> io::Result<()> {
        if !state(entry.path).is_some_and(|file| file.is_directory()) {
            if fs::create_dir(entry.path).is_err() {
                return Ok(());
            }
            let _ = files::set_attributes(entry.path, &entry.file);
            if !is_new {
                self.restored = Some(entry.path.to_owned());
            }
        }
        self.adopt(entry, entry.path)
    }

    /// Gives a file the name back that it has lost.
    fn relink(&mut self, change: &Change<'_>) -> io::Result<()> {
        let entry = &change.entry;
        // A copy would miss the undoing of what was written under another of the file's names.
        if let Some(first) = change.first_writing
            && state(entry.other).is_some_and(|copy| copy.id != entry.file.id)
            && !have_same_content(entry.other, first.other)
        {
            files::rewrite(entry.other, first.other)?;
        }
        self.put_back(entry, &self.place_of(entry, entry.other))
    }

    /// Moves a file's copy to the file's path, unless the file is still there.
    fn put_back(&mut self, entry: &Entry<'_>, copy: &Path) -> io::Result<()> {
        if self.find(entry, entry.path).is_some() {
            return Ok(());
        }
        // An earlier rollback may have come this far.
        if state(copy).is_none() || have_same_content(entry.path, copy) {
            return self.adopt(entry, entry.path);
        }
        let _ = files::set_attributes(copy, &entry.file);
        if files::move_back(copy, entry.path).is_err() {
            self.adopt(entry, copy)?;
            return self.mark_stranded(entry, Some(copy));
        }
        self.restored = Some(entry.path.to_owned());
        self.mark_stranded(entry, None)?;
        self.adopt(entry, entry.path)
    }

    fn move_back(&mut self, Change { entry, is_new, .. }: &Change<'_>) -> io::Result<()> {
        if self.find(entry, entry.path).is_some() {
            return self.mark_stranded(entry, None);
        }
        let place = self.place_of(entry, entry.other);
        let Some(file) = self.find(entry, &place) else {
            return Ok(());
        };
        // The user may have put work into what was the test's.
        let is_published = entry.kind == EntryKind::Publishing;
        let is_users = !self.is_untouched(entry, &file) || (is_published && file.is_directory());
        if is_users && *is_new {
            return Ok(());
        }
        if is_users || files::move_back(&place, entry.path).is_err() {
            return match is_published {
                true => Ok(()),
                false => self.mark_stranded(entry, Some(&place)),
            };
        }
        if !is_new {
            self.restored = Some(entry.path.to_owned());
        }
        self.mark_stranded(entry, None)?;
        self.adopt(entry, entry.path)
    }

    /// Takes the stranded files out of the directories that will be emptied, and lists them.
    fn hand_over_stranded(&mut self) -> io::Result<()> {
        let temporary = self.journal.temporary();
        let is_temporary =
            |path: &Path| temporary.as_ref().is_some_and(|own| path.starts_with(own));
        for Stranded { path, place } in std::mem::take(&mut self.stranded).into_values() {
            if is_temporary(&path) || state(&place).is_none() {
                continue;
            }
            let is_copy = place.parent().is_some_and(|folder| {
                let copies = state(&self.journal.path(Part::Copies));
                state(folder).map(|own| own.id) == copies.map(|own| own.id)
            });
            let copy = match is_copy || is_temporary(&place) {
                true => self.journal.set_aside(&place, &path)?,
                false => place,
            };
            self.journal.note_kept(&KeptFile::Older { path, copy })?;
        }
        Ok(())
    }

    /// Returns the present state of an entry's file, if it is at `path`.
    fn find(&self, entry: &Entry<'_>, path: &Path) -> Option<FileState> {
        let id = entry.file.id;
        let is_elsewhere = self.stranded.get(&id).is_some_and(|own| own.place != path);
        let is_same = |file: &FileState| file.id == id || self.copies.contains(&(id, file.id));
        state(path).filter(|file| is_same(file) && !is_elsewhere)
    }

    /// Returns the place of an entry's file, which should be at `path`.
    fn place_of(&self, entry: &Entry<'_>, path: &Path) -> PathBuf {
        let stranded = self.stranded.get(&entry.file.id);
        stranded.map_or(path, |own| &own.place).to_owned()
    }

    /// Returns `false` if somebody else may have written to a file, or is about to. The first answer holds, because the
    /// rollback changes the file too.
    fn is_untouched(&mut self, entry: &Entry<'_>, file: &FileState) -> bool {
        if !file.is_regular() {
            return true;
        }
        let stamps = self.journal.path(Part::Stamps);
        *self.is_as_noted.entry(entry.file.id).or_insert_with(|| {
            let is_as_before =
                (file.size, file.modified_ns) == (entry.file.size, entry.file.modified_ns);
            !self.in_use.contains(&file.id) && (is_as_before || is_stamped(&stamps, file))
        })
    }

    /// Takes the file at `path` for the entry's file from now on.
    fn adopt(&mut self, entry: &Entry<'_>, path: &Path) -> io::Result<()> {
        match state(path) {
            Some(file) if file.id != entry.file.id => self.write(&Entry {
                new_id: file.id,
                ..Entry::about(EntryKind::Restored, entry.file, path)
            }),
            _ => Ok(()),
        }
    }

    /// Notes the place of a file that cannot go to the entry's path, or that it is no longer stranded.
    fn mark_stranded(&mut self, entry: &Entry<'_>, place: Option<&Path>) -> io::Result<()> {
        if let Some(place) = place {
            // The file at the old place is the user's now. Its earlier entries are about this one.
            self.adopt(entry, place)?;
        } else if !self.stranded.contains_key(&entry.file.id) {
            return Ok(());
        }
        self.write(&Entry {
            other: place.unwrap_or(Path::new("")),
            ..Entry::about(EntryKind::Stranded, entry.file, entry.path)
        })
    }

    fn write(&mut self, entry: &Entry<'_>) -> io::Result<()> {
        self.learn(entry);
        self.log.write_all(&entry.encode())
    }

    /// Applies an entry that this or an earlier rollback has written.
    fn learn(&mut self, entry: &Entry<'_>) {
        let id = entry.file.id;
        match entry.kind {
            EntryKind::Restored => {
                self.copies.insert((id, entry.new_id));
                self.is_as_noted.insert(id, true);
            }
            EntryKind::Shared => _ = self.is_as_noted.insert(id, false),
            EntryKind::Stranded if entry.other.as_os_str().is_empty() => {
                self.stranded.remove(&id);
            }
            EntryKind::Stranded => {
                let (path, place) = (entry.path.to_owned(), entry.other.to_owned());
                self.stranded.insert(id, Stranded { path, place });
            }
            _ => {}
        }
    }
}

/// Removes what a call may have created just before its process was killed.
fn remove_if_empty(path: &Path) {
    let _ = match state(path) {
        Some(file) if file.is_directory() => fs::remove_dir(path),
        Some(file) if file.size == 0 || file.is_symlink() => fs::remove_file(path),
        _ => Ok(()),
    };
}
