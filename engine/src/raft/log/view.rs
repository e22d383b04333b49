//! The in-memory view of the log: the disk location of each entry, a cache of recent entries, and
//! raft's `Storage` implementation.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use bytes::{BufMut, Bytes, BytesMut};
use interlock_sync::lock::Mutex;
use raft::eraftpb::{Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};

use super::super::fields::{ENTRY_FIELD_BYTES, FieldReader};
use super::budget::{COMMITTED_BYTES_MAX, Share, TOTAL_BYTES_MAX};
use super::format::{Members, Position};
use super::segment_path;
use crate::core::write_error::WriteError;
use crate::disk::{Open, Vfs, VfsFile};

/// The location and checksum of an entry on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::raft) struct EntryLocation {
    pub(super) segment: u64,
    pub(super) position: u64,
    pub(super) n_bytes: usize,
    pub(super) checksum: u32,
}

#[derive(Clone, Copy, Debug)]
struct Slot {
    term: u64,
    /// `None` until the entry has been written.
    place: Option<EntryLocation>,
}

/// A state machine snapshot that is stored on disk.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::raft) struct StoredSnapshot {
    /// The last entry that the snapshot covers. Index 0 means that there is no snapshot.
    pub(in crate::raft) position: Position,
    /// The group's membership at `position`. In a snapshot of an earlier release, it may include
    /// later changes.
    pub(in crate::raft) members: Members,
    /// The encoded state of the state machine.
    pub(in crate::raft) data: Bytes,
}

/// The log's in-memory state, protected by the lock in `LogView`.
#[derive(Debug, Default)]
pub(in crate::raft) struct LogState {
    /// The index and term of the entry just before the first entry that the log still has.
    pub(in crate::raft) base: Position,
    slots: VecDeque<Slot>,
    /// A cache of the most recent entries. It always ends with the log's last entry.
    recent: VecDeque<Entry>,
    recent_bytes: usize,
    recent_bytes_max: usize,
    share: Share,
    pub(in crate::raft) hard_state: HardState,
    pub(in crate::raft) members: Members,
    pub(in crate::raft) snapshot: StoredSnapshot,
    /// The first read error. The driver stops the node when it sees one.
    read_error: Option<WriteError>,
}

impl LogState {
    pub(super) fn new(recent_bytes_max: usize) -> Self {
        Self {
            recent_bytes_max,
            ..Self::default()
        }
    }

    pub(in crate::raft) fn last_index(&self) -> u64 {
        self.base.index + self.slots.len() as u64
    }

    /// Returns the term of the entry at `index`. The term is also known for the entry just before
    /// the start of the log.
    pub(in crate::raft) fn term(&self, index: u64) -> Option<u64> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        let at = usize::try_from(index.checked_sub(self.base.index + 1)?).ok()?;
        self.slots.get(at).map(|slot| slot.term)
    }

    /// Appends entries, replacing existing entries from the first new index on.
    pub(in crate::raft) fn append(&mut self, entries: &[Entry]) {
        let Some(first) = entries.first() else { return };
        let kept = first
            .index
            .checked_sub(self.base.index + 1)
            .expect("committed entries are never replaced");
        assert!(kept <= self.slots.len() as u64, "the log has no holes");
        let n_replaced = self.slots.len() - usize::try_from(kept).expect("no more than there are");
        self.slots.truncate(self.slots.len() - n_replaced);
        for _ in 0..n_replaced.min(self.recent.len()) {
            let replaced = self.recent.pop_back().expect("no more than there are");
            self.recent_bytes -= bytes_of(&replaced);
        }
        self.slots.extend(entries.iter().map(|entry| Slot {
            term: entry.term,
            place: None,
        }));
        self.recent_bytes += entries.iter().map(bytes_of).sum::<usize>();
        self.recent.extend(entries.iter().cloned());
    }

    /// Records the disk locations of the entries that start at `first_index`. Then evicts the
    /// oldest written entries until the cache fits its size limit.
    pub(in crate::raft) fn written(&mut self, first_index: u64, places: &[EntryLocation]) {
        let skipped =
            usize::try_from(first_index - self.base.index - 1).expect("the log fits into memory");
        for (slot, place) in self.slots.iter_mut().skip(skipped).zip(places) {
            slot.place = Some(*place);
        }
        self.evict();
    }

    /// Makes the cache count towards `total`, the size of all caches of the server.
    pub(in crate::raft) fn share_cache(&mut self, total: Arc<AtomicUsize>) {
        self.share = Share::of(total);
        self.evict();
    }

    /// Evicts the oldest written entries until the cache fits its own limit and the server's.
    pub(in crate::raft) fn evict(&mut self) {
        let others = self.share.others();
        while let Some(oldest) = self.recent.front() {
            let total_max = if oldest.index <= self.hard_state.commit {
                COMMITTED_BYTES_MAX
            } else {
                TOTAL_BYTES_MAX
            };
            let fits = self.recent_bytes <= self.recent_bytes_max
                && others + self.cache_bytes() <= total_max;
            if fits
                || self.slots[self.slots.len() - self.recent.len()]
                    .place
                    .is_none()
            {
                break;
            }
            self.recent_bytes -= bytes_of(oldest);
            self.recent.pop_front();
        }
        if self.recent.capacity() > 4 * self.recent.len().max(256) {
            self.recent.shrink_to(2 * self.recent.len());
        }
        self.share.set(self.cache_bytes());
    }

    fn cache_bytes(&self) -> usize {
        self.recent_bytes + self.recent.len() * size_of::<Entry>()
    }

    /// Drops the entries up to and including `base`.
    pub(in crate::raft) fn compact(&mut self, base: Position) {
        if base.index < self.base.index {
            return;
        }
        while self.base.index < base.index && !self.slots.is_empty() {
            if self.recent.len() == self.slots.len() {
                let forgotten = self.recent.pop_front().expect("as many as slots");
                self.recent_bytes -= bytes_of(&forgotten);
            }
            self.slots.pop_front();
            self.base.index += 1;
        }
        self.base = base;
        self.evict();
    }

    /// Drops all entries because a snapshot has replaced them.
    pub(in crate::raft) fn reset(&mut self, base: Position) {
        self.slots.clear();
        self.recent.clear();
        self.recent_bytes = 0;
        self.base = base;
        self.evict();
    }

    fn first_recent(&self) -> u64 {
        self.last_index() + 1 - self.recent.len() as u64
    }
}

fn bytes_of(entry: &Entry) -> usize {
    ENTRY_FIELD_BYTES + entry.data.len() + entry.context.len()
}

/// Shared read access to the log, for raft and the node handles. The `state` lock is never held
/// during disk I/O or while acquiring another lock.
#[derive(Clone)]
pub(in crate::raft) struct LogView {
    state: Arc<Mutex<LogState>>,
    vfs: Arc<dyn Vfs>,
    folder: PathBuf,
}

impl LogView {
    pub(super) fn new(state: LogState, vfs: Arc<dyn Vfs>, folder: &Path) -> Self {
        Self {
            state: Arc::new(Mutex::new(state)),
            vfs,
            folder: folder.to_owned(),
        }
    }

    /// Runs `act` with the state locked.
    pub(in crate::raft) fn with<T>(&self, act: impl FnOnce(&mut LogState) -> T) -> T {
        act(&mut self.state.lock())
    }

    /// Returns the first read error, if any.
    pub(in crate::raft) fn read_error(&self) -> Option<WriteError> {
        self.with(|state| state.read_error.clone())
    }

    /// Reads as many entries of `low..high` as fit into `bytes_max`, but at least one.
    pub(in crate::raft) fn read(&self, low: u64, high: u64, bytes_max: u64) -> Vec<Entry> {
        let (mut entries, old) = self.with(|state| select(state, low, high, bytes_max));
        if old.is_empty() {
            return entries;
        }
        let mut open = None;
        match old
            .into_iter()
            .map(|(index, place)| self.fetch(&mut open, index, place))
            .collect::<Result<Vec<_>, _>>()
        {
            Ok(mut fetched) => {
                fetched.append(&mut entries);
                fetched
            }
            Err(error) => {
                // Return no entries instead of a partial result. Raft continues without them until
                // the driver sees the error.
                self.with(|state| state.read_error.get_or_insert(error).clone());
                Vec::new()
            }
        }
    }

    /// Reads an entry. `open` keeps the latest segment's number and file for the next call.
    fn fetch(
        &self,
        open: &mut Option<(u64, Arc<dyn VfsFile>)>,
        index: u64,
        place: EntryLocation,
    ) -> Result<Entry, WriteError> {
        let path = segment_path(&self.folder, place.segment);
        let damaged =
            || WriteError::other(format!("read {}: entry {index} is damaged", path.display()));
        let mut buffer = vec![0; place.n_bytes];
        let opened = match open.take() {
            Some((segment, file)) if segment == place.segment => Ok(file),
            _ => self.vfs.open(&path, Open::Read),
        };
        let read = opened.and_then(|file| {
            *open = Some((place.segment, file.clone()));
            file.read_exactly(&mut buffer, place.position)
        });
        read.map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => damaged(),
            _ => WriteError::io("read", &path, &error),
        })?;
        let intact = crc32c::crc32c(&buffer) == place.checksum;
        let entry = FieldReader::new(&Bytes::from(buffer))
            .entry()
            .filter(|entry| intact && entry.index == index);
        entry.ok_or_else(damaged)
    }
}

/// Returns the cached entries of `low..high` and the disk locations of the older ones, up to
/// `bytes_max` in total.
fn select(
    state: &LogState,
    low: u64,
    high: u64,
    bytes_max: u64,
) -> (Vec<Entry>, Vec<(u64, EntryLocation)>) {
    let (mut entries, mut old, mut n_bytes) = (Vec::new(), Vec::new(), 0);
    let first_recent = state.first_recent();

    for index in low..high {
        let position =
            |first: u64| usize::try_from(index - first).expect("the log fits into memory");
        let recent = (index >= first_recent).then(|| &state.recent[position(first_recent)]);
        let place = state
            .slots
            .get(position(state.base.index + 1))
            .and_then(|slot| slot.place);

        n_bytes += match (recent, place) {
            (Some(entry), _) => bytes_of(entry) as u64,
            (None, Some(place)) => place.n_bytes as u64,
            (None, None) => return (entries, old),
        };
        if n_bytes > bytes_max && index > low {
            break;
        }
        match (recent, place) {
            (Some(entry), _) => entries.push(entry.clone()),
            (None, Some(place)) => old.push((index, place)),
            (None, None) => break,
        }
    }

    (entries, old)
}

impl Storage for LogView {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(self.with(|state| {
            RaftState::new(state.hard_state.clone(), state.members.conf_state.clone())
        }))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.with(|state| state.base.index) {
            return Err(StorageError::Compacted.into());
        }
        Ok(self.read(low, high, max_size.into().unwrap_or(u64::MAX)))
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        let (term, base) = self.with(|state| (state.term(index), state.base));
        let missing = if index < base.index {
            StorageError::Compacted
        } else {
            StorageError::Unavailable
        };
        term.ok_or_else(|| missing.into())
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.with(|state| state.base.index + 1))
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.with(|state| state.last_index()))
    }

    fn snapshot(&self, request_index: u64, to: u64) -> raft::Result<Snapshot> {
        let mut stored = self.with(|state| state.snapshot.clone());
        if crate::mutant!(SnapshotCarriesLatestMembers) {
            stored.members = self.with(|state| state.members.clone());
        }
        if stored.position.index == 0 || stored.position.index < request_index {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(to_wire_snapshot(&stored, to))
    }
}

/// Builds the snapshot that is sent to the peer `to`. The data starts with the log index of the
/// snapshot's last membership change.
///
/// Raft rejects a snapshot that does not list its receiver. A peer that joined after the snapshot
/// is therefore added as a learner, which changes no majority.
fn to_wire_snapshot(stored: &StoredSnapshot, to: u64) -> Snapshot {
    let members = &stored.members;
    let mut conf_state = members.conf_state.clone();
    let lists = [
        &conf_state.voters,
        &conf_state.voters_outgoing,
        &conf_state.learners,
    ];
    if !lists.iter().any(|list| list.contains(&to)) {
        conf_state.learners.push(to);
    }

    let mut data = BytesMut::with_capacity(8 + stored.data.len());
    data.put_u64_le(members.index);
    data.extend_from_slice(&stored.data);
    let mut snapshot = Snapshot {
        data: data.freeze(),
        ..Snapshot::default()
    };
    let metadata = snapshot.mut_metadata();
    metadata.index = stored.position.index;
    metadata.term = stored.position.term;
    metadata.set_conf_state(conf_state);
    snapshot
}

impl StoredSnapshot {
    /// Decodes a snapshot that another server sent.
    pub(in crate::raft) fn from_wire(snapshot: &Snapshot) -> Result<Self, WriteError> {
        let metadata = snapshot.get_metadata();
        let index = FieldReader::new(&snapshot.data).u64();
        let index = index.ok_or_else(|| {
            WriteError::other(format!("snapshot {}: undecodable", metadata.index))
        })?;
        Ok(Self {
            position: Position {
                index: metadata.index,
                term: metadata.term,
            },
            members: Members {
                index,
                conf_state: metadata.get_conf_state().clone(),
            },
            data: snapshot.data.slice(8..),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::fields::put_entry;

    /// Returns a log with twelve written entries of 1 MiB, none of them committed.
    fn log(total: &Arc<AtomicUsize>) -> LogState {
        let mut state = LogState::new(16 << 20);
        state.share_cache(total.clone());
        let data = Bytes::from(vec![0; 1 << 20]);
        let place = EntryLocation {
            segment: 1,
            position: 0,
            n_bytes: 0,
            checksum: 0,
        };
        for index in 1..=12 {
            state.append(&[Entry {
                index,
                data: data.clone(),
                ..Entry::default()
            }]);
            state.written(index, &[place]);
        }
        state
    }

    #[test]
    fn the_caches_of_a_server_share_one_limit() {
        let total = Arc::default();
        let n_cached = |logs: &[LogState]| logs.iter().map(|log| log.recent.len()).sum::<usize>();
        let mut logs: Vec<_> = (0..20).map(|_| log(&total)).collect();
        assert_eq!(n_cached(&logs), 63);

        for state in &mut logs {
            state.hard_state.commit = 12;
            state.evict();
        }
        assert_eq!(n_cached(&logs), 31);
        assert_eq!(log(&total).recent.len(), 12, "idle logs leave room");

        drop(logs);
        assert_eq!(Share::of(total).others(), 0);
    }

    #[test]
    fn a_decoded_entry_does_not_keep_its_buffer_alive() {
        let entry = Entry {
            data: Bytes::from_static(b"small"),
            ..Entry::default()
        };
        let mut buffer = Vec::new();
        put_entry(&mut buffer, &entry);
        let buffer = Bytes::from(buffer);

        let decoded = FieldReader::new(&buffer).entry();
        assert!(buffer.is_unique());
        assert_eq!(decoded, Some(entry));
    }
}
