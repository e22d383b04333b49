//! The format of a log segment file: a header followed by frames. A frame is a group of records
//! (items) with one checksum.
//!
//! Integers are little-endian, checksums are CRC-32C, and numbers in parentheses are sizes in
//! bytes.
//!
//! # Segments
//!
//! A segment holds at most 8 MiB (`Limits::segment_bytes`), or a single larger frame. Its header
//! is:
//!
//! - `ilkraft` and the version, 1 (8)
//! - segment number (8)
//! - number of its first frame (8)
//! - checksum (4) of the preceding 24 bytes
//! - zero (4)
//!
//! Numbered frames follow the segment's header without gaps. Reading stops at the first bytes that
//! are not the next frame. The file is preallocated with zeros, so a sync writes no file metadata.
//! A frame that does not fit starts a new segment.
//!
//! A frame is the atomic unit that one sync makes durable:
//!
//! - `0x4d524630` (4)
//! - checksum (4) of the rest of the frame
//! - length of the items (4)
//! - frame number (8), counting from 1 across segments
//! - items: log entries and raft state
//!
//! An append above 16 MiB is split into separately synced frames. The hard state and all other
//! items except log entries go in the first frame. A failed write or sync is never retried: the
//! node records the error and closes.
//!
//! # Items
//!
//! Each item in a frame starts with its kind (1). Numbers in parentheses are sizes in bytes.
//!
//! 1. Hard state: term (8), vote (8), commit (8). The latest one applies.
//! 2. Members: index of the change (8), then the *membership*: auto-leave flag (1), voters,
//!    learners, outgoing voters and next learners. Each list is a count (4) and ids (8 each).
//! 3. Entry: index (8), term (8), kind (1; 0 is normal, 1 and 2 are membership changes), context
//!    and data, each with a length (4). It replaces all entries from its index on.
//! 4. Base: index (8), term (8). The log starts after this position, and later entries remain.
//! 5. Reset: index (8), term (8). A received snapshot at this position has replaced all entries.
//!
//! A frame's items are in this order: reset (a snapshot replaced the log), hard state, members,
//! entries. An entry therefore never survives a crash without the hard state that holds its term.
//! Each segment's first frame repeats the log's start position, the hard state and the members, so
//! older segments can be deleted.
//!
//! The commit index need not be durable, so it is written with the next frame. If no frame follows,
//! it is written once per heartbeat and at shutdown.

use bytes::Bytes;
use raft::eraftpb::{ConfState, Entry, HardState};

use super::super::fields::{FieldReader, put_conf_state, put_entry, put_length, put_u32, put_u64};

/// The size of the header before a segment's first frame.
pub(super) const SEGMENT_HEADER_BYTES: usize = 32;
/// The size of the header before a frame's first item.
pub(super) const FRAME_HEADER_BYTES: usize = 20;

const SEGMENT_MAGIC: [u8; 8] = *b"ilkraft\x01";
const FRAME_MAGIC: u32 = 0x4d52_4630;

const ITEM_HARD_STATE: u8 = 1;
const ITEM_MEMBERS: u8 = 2;
const ITEM_ENTRY: u8 = 3;
const ITEM_BASE: u8 = 4;
const ITEM_RESET: u8 = 5;

/// A position in the log: an entry's index and term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::raft) struct Position {
    pub(in crate::raft) index: u64,
    pub(in crate::raft) term: u64,
}

/// The group's membership as of a given entry.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::raft) struct Members {
    /// The log index of the last membership change that this membership includes.
    pub(in crate::raft) index: u64,
    pub(in crate::raft) conf_state: ConfState,
}

/// A record in a frame. A frame holds any number of items in any order.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Item {
    HardState(HardState),
    Members(Members),
    /// A log entry, with the location and checksum of its bytes. It replaces any previously written
    /// entries with the same or a higher index.
    Entry(Entry, FrameSpan),
    /// The log starts after this position. Older entries have been removed.
    Base(Position),
    /// A snapshot has replaced the whole log, including any entries beyond this position. The log
    /// restarts after this position.
    Reset(Position),
}

/// The location and checksum of an entry's bytes within its frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FrameSpan {
    /// The offset from the frame's first byte.
    pub(super) offset: usize,
    pub(super) n_bytes: usize,
    pub(super) checksum: u32,
}

/// The header of a segment file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SegmentHeader {
    pub(super) number: u64,
    /// The number of the segment's first frame.
    pub(super) first_frame: u64,
}

impl SegmentHeader {
    pub(super) fn encode(self) -> Vec<u8> {
        let mut bytes = SEGMENT_MAGIC.to_vec();
        put_u64(&mut bytes, self.number);
        put_u64(&mut bytes, self.first_frame);
        let checksum = crc32c::crc32c(&bytes);
        put_u32(&mut bytes, checksum);
        put_u32(&mut bytes, 0);
        bytes
    }

    pub(super) fn decode(bytes: &Bytes) -> Option<Self> {
        let header = bytes.get(..SEGMENT_HEADER_BYTES)?;
        let checked = header
            .starts_with(&SEGMENT_MAGIC)
            .then(|| bytes.slice(8..SEGMENT_HEADER_BYTES))?;
        let mut reader = FieldReader::new(&checked);
        let (number, first_frame, checksum) = (reader.u64()?, reader.u64()?, reader.u32()?);
        (checksum == crc32c::crc32c(&header[..24])).then_some(Self {
            number,
            first_frame,
        })
    }
}

/// A builder for one frame.
pub(super) struct FrameWriter {
    bytes: Vec<u8>,
}

impl FrameWriter {
    pub(super) fn new() -> Self {
        Self {
            bytes: vec![0; FRAME_HEADER_BYTES],
        }
    }

    pub(super) fn n_bytes(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn hard_state(&mut self, hard_state: &HardState) {
        self.bytes.push(ITEM_HARD_STATE);
        [hard_state.term, hard_state.vote, hard_state.commit]
            .iter()
            .for_each(|field| put_u64(&mut self.bytes, *field));
    }

    pub(super) fn members(&mut self, members: &Members) {
        self.bytes.push(ITEM_MEMBERS);
        put_u64(&mut self.bytes, members.index);
        put_conf_state(&mut self.bytes, &members.conf_state);
    }

    pub(super) fn entry(&mut self, entry: &Entry) -> FrameSpan {
        self.bytes.push(ITEM_ENTRY);
        let offset = self.bytes.len();
        put_entry(&mut self.bytes, entry);
        let checksum = crc32c::crc32c(&self.bytes[offset..]);
        FrameSpan {
            offset,
            n_bytes: self.bytes.len() - offset,
            checksum,
        }
    }

    pub(super) fn base(&mut self, base: Position) {
        self.position(ITEM_BASE, base);
    }

    pub(super) fn reset(&mut self, base: Position) {
        self.position(ITEM_RESET, base);
    }

    fn position(&mut self, kind: u8, position: Position) {
        self.bytes.push(kind);
        put_u64(&mut self.bytes, position.index);
        put_u64(&mut self.bytes, position.term);
    }

    /// Fills in the header, with `number` as the frame's sequence number in the log, and returns
    /// the encoded frame.
    pub(super) fn finish(mut self, number: u64) -> Vec<u8> {
        let mut checked = Vec::with_capacity(12);
        put_length(&mut checked, self.bytes.len() - FRAME_HEADER_BYTES);
        put_u64(&mut checked, number);
        self.bytes[8..FRAME_HEADER_BYTES].copy_from_slice(&checked);
        let checksum = crc32c::crc32c(&self.bytes[8..]);
        self.bytes[..4].copy_from_slice(&FRAME_MAGIC.to_le_bytes());
        self.bytes[4..8].copy_from_slice(&checksum.to_le_bytes());
        self.bytes
    }
}

/// A decoded frame.
#[derive(Debug, PartialEq)]
pub(super) struct Frame {
    pub(super) number: u64,
    pub(super) n_bytes: usize,
    pub(super) items: Vec<Item>,
}

/// Reads the frame at the start of `bytes`. Returns `None` if there is no complete, valid frame.
pub(super) fn read_frame(bytes: &Bytes) -> Option<Frame> {
    let mut reader = FieldReader::new(bytes);
    let (magic, checksum, length, number) =
        (reader.u32()?, reader.u32()?, reader.u32()?, reader.u64()?);
    let n_bytes = FRAME_HEADER_BYTES.checked_add(usize::try_from(length).ok()?)?;
    let checked = bytes.get(8..n_bytes)?;
    if magic != FRAME_MAGIC || checksum != crc32c::crc32c(checked) {
        return None;
    }
    let body = bytes.slice(..n_bytes);
    let mut items = FieldReader::new(&body);
    for _ in 0..FRAME_HEADER_BYTES {
        items.u8()?;
    }
    let mut found = Vec::new();
    while items.remaining() > 0 {
        found.push(read_item(&body, &mut items)?);
    }
    Some(Frame {
        number,
        n_bytes,
        items: found,
    })
}

fn read_item(body: &Bytes, reader: &mut FieldReader<'_>) -> Option<Item> {
    Some(match reader.u8()? {
        ITEM_HARD_STATE => {
            let (term, vote, commit) = (reader.u64()?, reader.u64()?, reader.u64()?);
            Item::HardState(HardState {
                term,
                vote,
                commit,
                ..HardState::default()
            })
        }
        ITEM_MEMBERS => Item::Members(Members {
            index: reader.u64()?,
            conf_state: reader.conf_state()?,
        }),
        ITEM_ENTRY => {
            let offset = reader.position();
            let entry = reader.entry()?;
            let n_bytes = reader.position() - offset;
            let checksum = crc32c::crc32c(body.get(offset..offset + n_bytes)?);
            Item::Entry(
                entry,
                FrameSpan {
                    offset,
                    n_bytes,
                    checksum,
                },
            )
        }
        ITEM_BASE => Item::Base(Position {
            index: reader.u64()?,
            term: reader.u64()?,
        }),
        ITEM_RESET => Item::Reset(Position {
            index: reader.u64()?,
            term: reader.u64()?,
        }),
        _ => return None,
    })
}

/// Returns `true` if a complete frame numbered `number` or higher starts anywhere in `bytes`.
pub(super) fn has_later_frame(bytes: &Bytes, number: u64) -> bool {
    let magic = FRAME_MAGIC.to_le_bytes();
    let places = bytes
        .windows(4)
        .enumerate()
        .filter(|(_, window)| *window == magic);
    places
        .into_iter()
        .any(|(at, _)| read_frame(&bytes.slice(at..)).is_some_and(|frame| frame.number >= number))
}

#[cfg(test)]
mod tests {
    use super::{FrameWriter, Item, Members, Position, SegmentHeader, has_later_frame, read_frame};
    use bytes::Bytes;
    use raft::eraftpb::{ConfState, Entry, EntryType, HardState};

    fn frame() -> Vec<u8> {
        let mut frame = FrameWriter::new();
        frame.hard_state(&HardState {
            term: 3,
            vote: 1,
            commit: 9,
            ..HardState::default()
        });
        frame.members(&Members {
            index: 4,
            conf_state: ConfState::from((vec![1, 2], vec![3])),
        });
        let mut entry = Entry {
            index: 10,
            term: 3,
            data: Bytes::from_static(b"data"),
            ..Entry::default()
        };
        entry.set_entry_type(EntryType::EntryConfChangeV2);
        frame.entry(&entry);
        frame.base(Position { index: 2, term: 1 });
        frame.reset(Position { index: 11, term: 3 });
        frame.finish(7)
    }

    #[test]
    fn a_frame_is_read_as_it_was_written() {
        let read = read_frame(&Bytes::from(frame())).expect("a whole frame");
        assert_eq!(
            (read.number, read.n_bytes, read.items.len()),
            (7, frame().len(), 5)
        );
        let Item::Entry(entry, stored) = &read.items[2] else {
            panic!("{:?}", read.items)
        };
        assert_eq!((entry.index, entry.data.as_ref()), (10, b"data".as_slice()));
        assert_eq!(
            stored.checksum,
            crc32c::crc32c(&frame()[stored.offset..stored.offset + stored.n_bytes])
        );
    }

    #[test]
    fn a_frame_that_is_cut_or_changed_anywhere_is_none() {
        let whole = frame();
        for at in 0..whole.len() {
            assert_eq!(
                read_frame(&Bytes::copy_from_slice(&whole[..at])),
                None,
                "cut at {at}"
            );
            let mut changed = whole.clone();
            changed[at] ^= 1;
            assert_eq!(read_frame(&Bytes::from(changed)), None, "changed at {at}");
        }
    }

    #[test]
    fn a_later_frame_behind_garbage_is_noticed() {
        let garbage_then_frame = Bytes::from([vec![0xa5; 77], frame()].concat());
        assert!(has_later_frame(&garbage_then_frame, 7));
        assert!(
            !has_later_frame(&garbage_then_frame, 8),
            "an older frame is left over, not lost"
        );
        assert!(!has_later_frame(&garbage_then_frame.slice(..100), 0));
    }

    #[test]
    fn a_segment_header_is_read_as_it_was_written() {
        let header = SegmentHeader {
            number: 3,
            first_frame: 99,
        };
        assert_eq!(header.encode().len(), super::SEGMENT_HEADER_BYTES);
        assert_eq!(
            SegmentHeader::decode(&Bytes::from(header.encode())),
            Some(header)
        );
        let mut changed = header.encode();
        changed[9] ^= 1;
        assert_eq!(SegmentHeader::decode(&Bytes::from(changed)), None);
    }
}
