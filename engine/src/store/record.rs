//! The format of a block file: its header and records.
//!
//! Integers are little-endian and checksums are CRC-32C. A block starts with a 64-byte header:
//!
//! | offset | bytes | field |
//! | --- | --- | --- |
//! | 0 | 8 | `ilkstore` |
//! | 8 | 4 | format version, 1 |
//! | 12 | 4 | checksum of bytes 16 to 63 |
//! | 16 | 8 | block number |
//! | 24 | 8 | zero |
//! | 32 | 8 | raft index of the last record before this block |
//! | 40 | 8 | first sequence: all lower sequences are removed |
//! | 48 | 8 | last sequence: higher sequences in earlier blocks are invalid |
//! | 56 | 8 | zero |
//!
//! A block's header holds the stream's first and last sequence at the start of the block. Earlier
//! blocks' records that move those bounds (`compact` and `skip`) are therefore no longer needed.
//! Records follow the header:
//!
//! | offset | bytes | field |
//! | --- | --- | --- |
//! | 0 | 4 | length of the whole record, at least 40 and below 2^31 |
//! | 4 | 4 | checksum of the block number (8 bytes), the record's file offset (8 bytes) and the record from byte 8 on |
//! | 8 | 1 | kind |
//! | 9 | 1 | flags. Bit 0: all earlier bytes of the block were durable when the record was created. Bit 1: the next record belongs to the same batch |
//! | 10 | 2 | subject length |
//! | 12 | 4 | headers length |
//! | 16 | 8 | sequence |
//! | 24 | 8 | raft index of the entry that caused the record, or 0 without a group |
//! | 32 | 8 | `message`: publish time in nanoseconds since 1970. `remove`: last removed sequence |
//! | 40 | | subject (UTF-8), headers, payload |
//!
//! A record's checksum covers its position, so leftover bytes, or a record embedded in a payload,
//! never pass as valid. An atomic batch is a run of records in one block and counts only if its
//! last record is present.
//!
//! The record kinds are:
//!
//! 1. `message` stores a message. Sequences ascend.
//! 2. `remove` removes the messages from `sequence` to the sequence at offset 32.
//! 3. `compact` removes everything below `sequence`. The stream's last sequence becomes at least
//!    `sequence - 1`.
//! 4. `skip` sets the stream's last sequence without storing a message.

/// The size of a block's header.
pub(super) const HEADER_BYTES: usize = 64;
/// The size of a record's fixed fields, which precede the subject.
pub(super) const RECORD_BYTES: usize = 40;
const MAGIC: &[u8; 8] = b"ilkstore";
const VERSION: u32 = 1;
/// A record flag: all earlier data in the block was durable when this record was created.
const AFTER_DURABLE: u8 = 1;
/// A record flag: the next record belongs to the same atomic batch, and neither is valid without
/// the other.
const CONTINUES: u8 = 1 << 1;

/// The type of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A message.
    Message = 1,
    /// Removes the messages from sequence `seq` to the sequence stored in `time_ns`.
    Remove = 2,
    /// Removes all messages below `seq` and raises the last sequence to at least `seq - 1`.
    Compact = 3,
    /// Sets the last sequence to `seq` without storing a message.
    Skip = 4,
}

impl Kind {
    fn of(byte: u8) -> Option<Self> {
        [Self::Message, Self::Remove, Self::Compact, Self::Skip]
            .into_iter()
            .find(|kind| *kind as u8 == byte)
    }
}

/// A record. Its slices borrow from the buffer that it was read from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Record<'a> {
    pub(super) kind: Kind,
    pub(super) seq: u64,
    pub(super) index: u64,
    pub(super) time_ns: u64,
    pub(super) subject: &'a str,
    pub(super) headers: &'a [u8],
    pub(super) payload: &'a [u8],
    /// `true` if the block's next record belongs to the same batch. A batch is stored completely or
    /// not at all.
    pub(super) continues: bool,
}

impl<'a> Record<'a> {
    /// Creates a record that carries no message.
    pub(super) fn mark(kind: Kind, seq: u64, index: u64) -> Self {
        Self {
            kind,
            seq,
            index,
            time_ns: 0,
            subject: "",
            headers: &[],
            payload: &[],
            continues: false,
        }
    }

    /// Creates a record that removes a range of messages.
    pub(super) fn removal(from: u64, to: u64, index: u64) -> Self {
        Self {
            time_ns: to,
            ..Self::mark(Kind::Remove, from, index)
        }
    }

    /// Returns the encoded size of the record, or `None` if a field is too large.
    pub(super) fn length(&self) -> Option<u32> {
        let fits = self.subject.len() <= usize::from(u16::MAX);
        let bytes = RECORD_BYTES + self.subject.len() + self.headers.len() + self.payload.len();
        // The in-memory index uses the top bit of a length to mark a removed message, so that bit
        // must be free.
        u32::try_from(bytes)
            .ok()
            .filter(|bytes| fits && *bytes <= u32::MAX >> 1)
    }

    /// Appends the encoded record to `into`. `at` is the position that it will have on disk.
    pub(super) fn encode(&self, at: Position, is_after_durable: bool, into: &mut Vec<u8>) {
        let begin = into.len();
        let length = self
            .length()
            .expect("whoever makes a record asks for its length first");
        into.extend(length.to_le_bytes());
        into.extend([0; 4]);
        let flags =
            (u8::from(is_after_durable) * AFTER_DURABLE) | (u8::from(self.continues) * CONTINUES);
        into.extend([self.kind as u8, flags]);
        into.extend((self.subject.len() as u16).to_le_bytes());
        into.extend((self.headers.len() as u32).to_le_bytes());
        into.extend(self.seq.to_le_bytes());
        into.extend(self.index.to_le_bytes());
        into.extend(self.time_ns.to_le_bytes());
        into.extend(self.subject.as_bytes());
        into.extend(self.headers);
        into.extend(self.payload);
        let checksum = at.checksum(&into[begin + 8..]);
        into[begin + 4..begin + 8].copy_from_slice(&checksum.to_le_bytes());
    }

    /// Decodes the record at the start of `bytes` and returns it with its length. Returns `None` if
    /// there is no complete, valid record.
    pub(super) fn decode(at: Position, bytes: &'a [u8]) -> Option<(Self, u32)> {
        let length = u32_at(bytes, 0)?;
        let bytes = bytes
            .get(..length as usize)
            .filter(|bytes| bytes.len() >= RECORD_BYTES)?;

        let kind = Kind::of(bytes[8])?;
        let subject_end = RECORD_BYTES + usize::from(u16::from_le_bytes([bytes[10], bytes[11]]));
        let headers_end = subject_end.checked_add(u32_at(bytes, 12)? as usize)?;
        let (subject, headers) = (
            bytes.get(RECORD_BYTES..subject_end)?,
            bytes.get(subject_end..headers_end)?,
        );

        if at.checksum(&bytes[8..]) != u32_at(bytes, 4)? {
            return None;
        }

        let (seq, index, time_ns) = (u64_at(bytes, 16)?, u64_at(bytes, 24)?, u64_at(bytes, 32)?);
        let subject = std::str::from_utf8(subject).ok()?;
        let (payload, continues) = (&bytes[headers_end..], bytes[9] & CONTINUES != 0);
        Some((
            Self {
                kind,
                seq,
                index,
                time_ns,
                subject,
                headers,
                payload,
                continues,
            },
            length,
        ))
    }
}

/// The position of a record on disk. The record's checksum covers the position, so a copy at
/// another position is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Position {
    pub(super) block: u64,
    pub(super) offset: u64,
}

impl Position {
    fn checksum(self, bytes: &[u8]) -> u32 {
        let mut place = [0; 16];
        place[..8].copy_from_slice(&self.block.to_le_bytes());
        place[8..].copy_from_slice(&self.offset.to_le_bytes());
        crc32c::crc32c_append(crc32c::crc32c(&place), bytes)
    }
}

/// A block's header, which holds the store's state before the block's first record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Header {
    /// The block's number.
    pub(super) block: u64,
    /// The raft index of the last record before this block.
    pub(super) index: u64,
    /// All messages below this sequence are removed.
    pub(super) first_seq: u64,
    /// The stream's last sequence number when this block starts. A message with a higher number in
    /// an earlier block was truncated and is invalid.
    pub(super) last_seq: u64,
}

impl Header {
    pub(super) fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[..8].copy_from_slice(MAGIC);
        bytes[8..12].copy_from_slice(&VERSION.to_le_bytes());
        let fields = [self.block, 0, self.index, self.first_seq, self.last_seq];
        for (field, place) in fields.iter().zip(bytes[16..].as_chunks_mut().0) {
            *place = field.to_le_bytes();
        }
        let checksum = crc32c::crc32c(&bytes[16..]);
        bytes[12..16].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// Decodes the header at the start of `bytes`, or returns a description of the problem.
    pub(super) fn decode(bytes: &[u8]) -> Result<Self, String> {
        let header = bytes.get(..HEADER_BYTES).ok_or("the header is cut off")?;
        if header[..8] != MAGIC[..] {
            return Err("this is no block".to_owned());
        }
        let field = |at: usize| u64_at(header, 16 + at * 8).unwrap_or_default();
        if u32_at(header, 12) != Some(crc32c::crc32c(&header[16..])) {
            return Err("the header's checksum differs".to_owned());
        }
        match u32_at(header, 8) {
            Some(VERSION) => {}
            version => return Err(format!("format {version:?} is unknown, this is {VERSION}")),
        }
        Ok(Self {
            block: field(0),
            index: field(2),
            first_seq: field(3),
            last_seq: field(4),
        })
    }
}

pub(super) fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    bytes
        .get(at..at + 4)
        .and_then(|bytes| bytes.try_into().ok())
        .map(u32::from_le_bytes)
}

pub(super) fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    bytes
        .get(at..at + 8)
        .and_then(|bytes| bytes.try_into().ok())
        .map(u64::from_le_bytes)
}

/// An iterator over the complete records of a block, starting at an offset.
pub(super) struct Records<'a> {
    pub(super) block: u64,
    /// The file's contents from its first byte.
    pub(super) bytes: &'a [u8],
    /// The offset of the next record. After iteration, the end of the last complete record.
    pub(super) offset: usize,
}

impl<'a> Iterator for Records<'a> {
    /// The record's offset, its length and the record.
    type Item = (u32, u32, Record<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        let at = Position {
            block: self.block,
            offset: self.offset as u64,
        };
        let (record, length) = Record::decode(at, self.bytes.get(self.offset..)?)?;
        let offset = self.offset as u32;
        self.offset += length as usize;
        Some((offset, length, record))
    }
}

/// Returns the offset at which the last complete batch ends. A batch whose last record is missing
/// does not count.
pub(super) fn end_of_complete_batches(block: u64, bytes: &[u8], from: usize) -> usize {
    let mut end = from;
    for (offset, length, record) in (Records {
        block,
        bytes,
        offset: from,
    }) {
        if !record.continues {
            end = (offset + length) as usize;
        }
    }
    end
}

/// The state of a block's bytes after its last complete record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tail {
    /// There are no more bytes, or only zeros.
    Clean,
    /// A crash interrupted a write. The remaining bytes were never durable.
    Torn,
    /// Durable data is corrupt. A flag in a later record proves that the unreadable bytes had been
    /// synced.
    Damaged,
}

/// Classifies the bytes after the last complete record.
pub(super) fn tail(block: u64, bytes: &[u8], end: usize) -> Tail {
    if bytes[end..].iter().all(|byte| *byte == 0) {
        return Tail::Clean;
    }
    let is_proof = |offset: &usize| {
        let at = Position {
            block,
            offset: *offset as u64,
        };
        Record::decode(at, &bytes[*offset..]).is_some() && bytes[*offset + 9] & AFTER_DURABLE != 0
    };
    let behind = (end + 1)..bytes.len().saturating_sub(RECORD_BYTES - 1);
    if behind.into_iter().any(|offset| is_proof(&offset)) {
        Tail::Damaged
    } else {
        Tail::Torn
    }
}
