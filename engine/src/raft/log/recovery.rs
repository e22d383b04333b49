//! Recovers a group's log after a shutdown or crash. Reads the complete frames, cuts off a partly
//! written frame, and rejects a log that has lost data.
//!
//! A node opens its log in these steps:
//!
//! 1. Remove unfinished (`.new`) files. If the segment numbers have a gap, remove the segments
//!    before it: they were deleted earlier, but a crash brought them back.
//! 2. Read the segments in order. Frame numbers must be consecutive.
//! 3. Truncate a torn write at the end. If a frame or segment follows the invalid bytes, or the log
//!    ends before the mark, it is damaged. It is then set aside, and the member
//!    rejoins.
//! 4. Rewrite and sync the last frame, which a failed sync may have left only in the page cache.
//! 5. Sync the directory.
//! 6. Load the latest complete snapshot. If the log lacks the snapshot's index and term, discard
//!    all entries. Refuse to start if the log begins after the snapshot.
//! 7. Lower the commit index if it is past the last entry. Raise it if it is before the snapshot or
//!    the start of the log.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use raft::eraftpb::Entry;

use super::format::{
    Frame, Item, Position, SEGMENT_HEADER_BYTES, SegmentHeader, has_later_frame, read_frame,
};
use super::mark::{self, Mark};
use super::segment_path;
use super::snapshot::{is_temp_file, latest};
use super::view::{EntryLocation, LogState, LogView};
use super::writer::{Batch, LogWriter, Tail};
use crate::core::write_error::WriteError;
use crate::disk::{Open, Vfs, VfsFile, sync_folder};

/// The result of opening a log.
pub(in crate::raft) struct Recovered {
    pub(in crate::raft) view: LogView,
    pub(in crate::raft) writer: LogWriter,
    /// `true` if the log has never held an entry, a term or a snapshot.
    pub(in crate::raft) is_new: bool,
}

/// The size limits of a log, in bytes.
#[derive(Clone, Copy, Debug)]
pub(in crate::raft) struct LogSizeLimits {
    /// The size at which a new segment is started.
    pub(in crate::raft) segment: u64,
    /// The total size of the recent entries that are cached in memory.
    pub(in crate::raft) recent: usize,
}

/// Opens the log in `folder`, creating the directory if it is missing.
///
/// # Errors
/// Fails on a disk error, or if the log has lost data that it had reported as durable.
pub(in crate::raft) fn recover(
    vfs: &Arc<dyn Vfs>,
    folder: &Path,
    limits: LogSizeLimits,
) -> Result<Recovered, WriteError> {
    let failed = |error: io::Error| WriteError::io("open", folder, &error);
    vfs.create_folders(folder).map_err(failed)?;
    if let Some(parent) = folder.parent() {
        sync_folder(vfs.as_ref(), parent).map_err(failed)?;
    }

    let paths = vfs.list(folder).map_err(failed)?;
    paths
        .iter()
        .filter(|path| is_temp_file(path))
        .try_for_each(|path| vfs.remove_file(path))
        .map_err(failed)?;

    let mut reading = LogRecovery::new(vfs.as_ref(), folder, limits);
    reading.synced = mark::read(vfs.as_ref(), folder).map_err(failed)?;
    reading.segments(&paths)?;
    reading.state.snapshot = latest(vfs.as_ref(), folder).map_err(failed)?;
    // Make renames and removals from before the crash durable before anything depends on them. A
    // segment that outlives its snapshot would pass for the log of an empty group.
    sync_folder(vfs.as_ref(), folder).map_err(failed)?;
    reading.adopt_snapshot()?;

    // A segment alone proves nothing, because the write of its first batch may have failed.
    let is_new = reading.state.last_index() == 0
        && reading.state.hard_state.term == 0
        && reading.state.snapshot.position.index == 0;
    let LogRecovery { state, writer, .. } = reading;
    Ok(Recovered {
        view: LogView::new(state, vfs.clone(), folder),
        writer,
        is_new,
    })
}

struct LogRecovery<'a> {
    vfs: &'a dyn Vfs,
    folder: &'a Path,
    state: LogState,
    writer: LogWriter,
    /// The index of the last entry that is missing because its segment was removed. The gap is an
    /// error unless a later record moves the start of the log past it.
    hole: Option<u64>,
    /// The number of the last frame that the mark records as synced.
    synced: u64,
}

impl<'a> LogRecovery<'a> {
    fn new(vfs: &'a dyn Vfs, folder: &'a Path, limits: LogSizeLimits) -> Self {
        let writer = LogWriter {
            folder: folder.to_owned(),
            segment_bytes: limits.segment,
            segments: BTreeMap::new(),
            tail: None,
            next_frame: 1,
            mark: Mark::default(),
            base: Position::default(),
            hard_state: raft::eraftpb::HardState::default(),
            members: super::Members::default(),
        };
        Self {
            vfs,
            folder,
            state: LogState::new(limits.recent),
            writer,
            hole: None,
            synced: 0,
        }
    }

    fn segments(&mut self, paths: &[PathBuf]) -> Result<(), WriteError> {
        let number_of = |path: &PathBuf| {
            path.file_name()?
                .to_str()?
                .strip_suffix(".log")?
                .parse::<u64>()
                .ok()
        };
        let mut numbers: Vec<u64> = paths.iter().filter_map(number_of).collect();
        numbers.sort_unstable();
        let last = numbers.last().copied();

        // A crash can undo the deletion of an old segment, which leaves a gap in the segment
        // numbers. Skip the segments before the gap. The check below notices if needed entries are
        // then missing.
        let n_resurrected = numbers
            .windows(2)
            .rposition(|pair| pair[0] + 1 != pair[1])
            .map_or(0, |at| at + 1);
        let resurrected: Vec<u64> = numbers.drain(..n_resurrected).collect();

        for number in numbers {
            self.segment(number, last == Some(number))?;
        }
        self.ensure_nothing_lost()?;
        if let Some(hole) = self.hole {
            return Err(WriteError::damage(format!(
                "open {}: entries up to {hole} are missing",
                self.folder.display()
            )));
        }

        // Remove the skipped segments only now, so that a rejected log is left untouched.
        for number in resurrected {
            let path = segment_path(self.folder, number);
            self.vfs
                .remove_file(&path)
                .map_err(|error| WriteError::io("remove", &path, &error))?;
        }

        self.writer.base = self.state.base;
        self.writer.hard_state = self.state.hard_state.clone();
        self.writer.members = self.state.members.clone();
        Ok(())
    }

    fn segment(&mut self, number: u64, is_last: bool) -> Result<(), WriteError> {
        let path = segment_path(self.folder, number);
        let failed = |error: io::Error| WriteError::io("read", &path, &error);
        let how = if is_last { Open::Write } else { Open::Read };
        let file = self.vfs.open(&path, how).map_err(failed)?;
        let bytes = Bytes::from(file.read_from(0).map_err(failed)?);

        let is_first = self.writer.segments.is_empty();
        let header = SegmentHeader::decode(&bytes).filter(|header| header.number == number);
        let header =
            header.filter(|header| is_first || header.first_frame == self.writer.next_frame);
        let Some(header) = header else {
            // The header and the first frame are synced together, so a segment without them was
            // never used.
            let is_torn = is_last
                && !has_later_frame(
                    &bytes,
                    if is_first {
                        0
                    } else {
                        self.writer.next_frame + 1
                    },
                );
            return if is_torn {
                self.ensure_nothing_lost()?;
                self.vfs.remove_file(&path).map_err(failed)
            } else {
                Err(damaged(&path, 0))
            };
        };

        if is_first {
            self.writer.next_frame = header.first_frame;
        }
        self.writer.segments.insert(number, 0);
        let (position, last_frame) = self.frames(number, &bytes);

        let rest = bytes.slice(position..);
        let is_clean = rest.iter().all(|byte| *byte == 0);
        if !is_clean && (!is_last || has_later_frame(&rest, self.writer.next_frame)) {
            return Err(damaged(&path, position));
        }

        if !is_last {
            return Ok(());
        }
        self.ensure_nothing_lost()?;
        if position == SEGMENT_HEADER_BYTES {
            self.writer.segments.remove(&number);
            return self.vfs.remove_file(&path).map_err(failed);
        }
        self.reopen(number, file, &bytes, position, last_frame, is_clean)
    }

    /// Fails if the frames read so far end before the last one that was synced.
    fn ensure_nothing_lost(&self) -> Result<(), WriteError> {
        if self.writer.next_frame > self.synced {
            return Ok(());
        }
        Err(WriteError::damage(format!(
            "open {}: synced up to frame {}, readable up to frame {}",
            self.folder.display(),
            self.synced,
            self.writer.next_frame - 1
        )))
    }

    /// Applies the frames of a segment. Returns two offsets: where the last valid frame ends, and
    /// where it starts.
    fn frames(&mut self, number: u64, bytes: &Bytes) -> (usize, usize) {
        let (mut position, mut last_frame) = (SEGMENT_HEADER_BYTES, SEGMENT_HEADER_BYTES);
        while let Some(frame) = read_frame(&bytes.slice(position..)) {
            if frame.number != self.writer.next_frame {
                break;
            }
            last_frame = position;
            let n_bytes = frame.n_bytes;
            self.apply(number, position, frame);
            position += n_bytes;
            self.writer.next_frame += 1;
        }
        (position, last_frame)
    }

    fn apply(&mut self, number: u64, position: usize, frame: Frame) {
        for item in frame.items {
            match item {
                Item::HardState(hard_state) => self.state.hard_state = hard_state,
                Item::Members(members) => self.state.members = members,
                Item::Base(base) => self.base(base),
                Item::Reset(base) => {
                    self.state.reset(base);
                    self.hole = None;
                }
                Item::Entry(entry, stored) => {
                    let position = (position + stored.offset) as u64;
                    let (n_bytes, checksum) = (stored.n_bytes, stored.checksum);
                    self.entry(
                        &entry,
                        EntryLocation {
                            segment: number,
                            position,
                            n_bytes,
                            checksum,
                        },
                    );
                }
            }
        }
    }

    fn base(&mut self, base: Position) {
        self.state.compact(base);
        self.hole = self.hole.filter(|hole| *hole > base.index);
    }

    fn entry(&mut self, entry: &Entry, place: EntryLocation) {
        let highest = self.writer.segments.entry(place.segment).or_default();
        *highest = (*highest).max(entry.index);
        if entry.index <= self.state.base.index {
            // The entry was already compacted away, but its segment has not been removed yet.
            return;
        }
        if entry.index > self.state.last_index() + 1 {
            self.hole = Some(entry.index - 1);
            self.state.reset(Position {
                index: entry.index - 1,
                term: 0,
            });
        }
        self.state.append(std::slice::from_ref(entry));
        self.state.written(entry.index, &[place]);
    }

    /// Reopens the last segment for appending and cuts off a partly written frame. Also writes the
    /// last complete frame again, because a failed sync may have left that frame only in the page
    /// cache.
    fn reopen(
        &mut self,
        number: u64,
        file: Arc<dyn VfsFile>,
        bytes: &Bytes,
        position: usize,
        last_frame: usize,
        is_clean: bool,
    ) -> Result<(), WriteError> {
        let path = segment_path(self.folder, number);
        let failed = |error: io::Error| WriteError::io("repair", &path, &error);

        if !is_clean {
            file.set_len(position as u64).map_err(failed)?;
        }

        // For a segment's first frame, also rewrite the segment header, because the two were
        // written together.
        let from = if last_frame == SEGMENT_HEADER_BYTES {
            0
        } else {
            last_frame
        };
        file.write_all_at(&bytes[from..position], from as u64)
            .map_err(failed)?;
        file.sync().map_err(failed)?;

        self.writer
            .mark
            .advance(self.vfs, self.folder, self.writer.next_frame - 1);

        let reserved = if is_clean {
            bytes.len() as u64
        } else {
            position as u64
        };
        self.writer.tail = Some(Tail {
            number,
            file,
            position: position as u64,
            reserved,
        });
        Ok(())
    }

    /// Makes the log consistent with the snapshot, since a crash may have happened between writing
    /// the snapshot and updating the log.
    fn adopt_snapshot(&mut self) -> Result<(), WriteError> {
        let state = &mut self.state;
        let (position, members) = (state.snapshot.position, state.snapshot.members.clone());

        if position.index < state.base.index {
            return Err(WriteError::damage(format!(
                "open {}: the log begins behind {}, and the snapshot ends at {}",
                self.folder.display(),
                state.base.index,
                position.index
            )));
        }

        if position.index > state.base.index && state.term(position.index) != Some(position.term) {
            let hard_state = Some(raft::eraftpb::HardState {
                term: state.hard_state.term.max(position.term),
                commit: position.index,
                // A vote is valid only in the term in which it was cast.
                vote: if state.hard_state.term >= position.term {
                    state.hard_state.vote
                } else {
                    0
                },
                ..raft::eraftpb::HardState::default()
            });
            let members = Some(members.clone());
            let batch = Batch {
                reset: Some(position),
                hard_state,
                members,
                entries: Vec::new(),
            };
            self.writer.append(self.vfs, &batch)?;
            state.reset(position);
            state.hard_state = batch.hard_state.unwrap_or_default();
        }

        if members.index > state.members.index {
            state.members = members;
        }
        let commit = state.hard_state.commit.min(state.last_index());
        state.hard_state.commit = commit.max(position.index).max(state.base.index);
        Ok(())
    }
}

fn damaged(path: &Path, position: usize) -> WriteError {
    WriteError::damage(format!(
        "open {}: damaged at byte {position}, and not torn by a crash",
        path.display()
    ))
}
