//! The frame format: length, checksum, version, kind, request number and body.
//!
//! Kinds are written in hexadecimal. Fixed-width integers are little-endian. Every frame has this
//! layout:
//!
//! | offset | bytes | field |
//! | --- | --- | --- |
//! | 0 | 4 | length of the rest of the frame, at least 14 |
//! | 4 | 4 | CRC-32C of everything after this field |
//! | 8 | 1 | version, 1 |
//! | 9 | 1 | kind |
//! | 10 | 8 | request number, which the response repeats; otherwise 0 |
//! | 18 | | body |

use bytes::{Buf, Bytes, BytesMut};

use super::{VERSION, WireError};

/// The size of a frame's header: 4 bytes of length, 4 of checksum, 1 of version, 1 of kind and 8 of
/// request number.
pub const HEADER_BYTES: usize = 18;
/// The number of header bytes that a frame's length includes: the whole header except the 4-byte
/// length field itself.
const COUNTED_HEADER_BYTES: usize = HEADER_BYTES - 4;

/// A frame with a valid length and checksum and a supported version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The frame's type.
    pub kind: u8,
    /// The number of the request that the frame carries or answers, or 0 if there is none.
    pub number: u64,
    /// The bytes after the header.
    pub body: Bytes,
}

/// The maximum size of a frame's body, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit(pub u32);

impl Limit {
    /// The limit during the handshake, whose frames are short.
    pub const GREETING: Self = Self(1024);
    /// The limit for a client's frames: a message of 8 MiB with its subject and headers.
    pub const CLIENT: Self = Self(9 << 20);
    /// The limit for frames from other servers. It leaves room for a batch of raft entries, or of
    /// messages for a lagging replica.
    pub const PEER: Self = Self(64 << 20);
}

/// Appends a frame whose body the closure writes.
pub fn append(buffer: &mut Vec<u8>, kind: u8, number: u64, put_body: impl FnOnce(&mut Vec<u8>)) {
    let start = buffer.len();
    buffer.extend_from_slice(&[0; 8]);
    buffer.extend_from_slice(&[VERSION, kind]);
    buffer.extend_from_slice(&number.to_le_bytes());
    put_body(buffer);
    // A length that does not fit is written as `u32::MAX`. The reader then rejects the frame as too
    // large.
    let length = u32::try_from(buffer.len() - start - 4).unwrap_or(u32::MAX);
    let checksum = crc32c::crc32c(&buffer[start + 8..]);
    buffer[start..start + 4].copy_from_slice(&length.to_le_bytes());
    buffer[start + 4..start + 8].copy_from_slice(&checksum.to_le_bytes());
}

/// An incremental decoder that extracts frames from received bytes.
pub struct FrameReader {
    buffer: BytesMut,
    limit: Limit,
}

impl FrameReader {
    /// Creates a reader that rejects bodies larger than `limit`.
    pub fn new(limit: Limit) -> Self {
        Self {
            buffer: BytesMut::with_capacity(64 << 10),
            limit,
        }
    }

    /// Changes the size limit for subsequent frames.
    pub fn set_limit(&mut self, limit: Limit) {
        self.limit = limit;
    }

    /// Returns the buffer to append received bytes to. It always has spare capacity.
    pub fn buffer_mut(&mut self) -> &mut BytesMut {
        self.buffer.reserve(16 << 10);
        &mut self.buffer
    }

    /// Returns the number of buffered bytes that have not been decoded into a frame.
    pub fn n_left(&self) -> usize {
        self.buffer.len()
    }

    /// Returns the next frame, or `None` if it is not complete yet.
    ///
    /// # Errors
    /// Fails if the bytes are not a valid frame or the frame is rejected. The reader must not be
    /// used afterwards.
    pub fn next_frame(&mut self) -> Result<Option<Frame>, WireError> {
        let Some((length_bytes, rest)) = self.buffer.split_first_chunk::<4>() else {
            return Ok(None);
        };
        let length = u32::from_le_bytes(*length_bytes);
        let (min, max) = (
            COUNTED_HEADER_BYTES as u32,
            COUNTED_HEADER_BYTES as u32 + self.limit.0,
        );
        if !(min..=max).contains(&length) {
            return Err(WireError::Length { length, min, max });
        }
        let n_bytes = length as usize;
        if rest.len() < n_bytes {
            // Reserve the whole frame at once. This is safe because the length is within the limit.
            self.buffer.reserve(4 + n_bytes - self.buffer.len());
            return Ok(None);
        }
        self.buffer.advance(4);
        whole_frame(self.buffer.split_to(n_bytes).freeze()).map(Some)
    }

    /// The former name of [`Self::buffer_mut`].
    #[deprecated(note = "renamed to `buffer_mut`")]
    pub fn room(&mut self) -> &mut BytesMut {
        self.buffer_mut()
    }
}

/// Verifies and decodes the bytes that follow a frame's length field.
fn whole_frame(mut bytes: Bytes) -> Result<Frame, WireError> {
    let found = bytes.get_u32_le();
    let expected = crc32c::crc32c(&bytes);
    if found != expected {
        return Err(WireError::Checksum { found, expected });
    }
    let version = bytes.get_u8();
    if version != VERSION {
        return Err(WireError::Version(version));
    }
    Ok(Frame {
        kind: bytes.get_u8(),
        number: bytes.get_u64_le(),
        body: bytes,
    })
}

#[cfg(test)]
mod tests {
    use super::{Frame, FrameReader, HEADER_BYTES, Limit, append};
    use crate::wire::WireError;

    fn read(bytes: &[u8]) -> Result<Option<Frame>, WireError> {
        let mut reader = FrameReader::new(Limit(100));
        reader.buffer_mut().extend_from_slice(bytes);
        reader.next_frame()
    }

    fn frame_of(body: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        append(&mut bytes, 7, 42, |buffer| buffer.extend_from_slice(body));
        bytes
    }

    #[test]
    fn a_frame_has_its_documented_bytes() {
        let found = frame_of(b"body");
        // The length counts 14 bytes of header and 4 bytes of body.
        assert_eq!(found[..4], [18, 0, 0, 0]);
        assert_eq!(found[4..8], crc32c::crc32c(&found[8..]).to_le_bytes());
        assert_eq!(
            found[8..],
            [1, 7, 42, 0, 0, 0, 0, 0, 0, 0, b'b', b'o', b'd', b'y']
        );
    }

    #[test]
    fn frames_come_out_whole_wherever_the_bytes_are_split() {
        let bytes = [frame_of(b"one"), frame_of(b""), frame_of(b"three")].concat();
        for split in 0..=bytes.len() {
            let mut reader = FrameReader::new(Limit(100));
            let mut bodies = Vec::new();
            for part in [&bytes[..split], &bytes[split..]] {
                reader.buffer_mut().extend_from_slice(part);
                while let Some(frame) = reader.next_frame().unwrap() {
                    assert_eq!((frame.kind, frame.number), (7, 42));
                    bodies.push(frame.body);
                }
            }
            assert_eq!(bodies, [&b"one"[..], b"", b"three"]);
            assert_eq!(reader.n_left(), 0);
        }
    }

    #[test]
    fn a_frame_above_the_limit_is_refused_by_its_length_alone() {
        let bytes = frame_of(&[0; 101]);
        assert_eq!(
            read(&bytes[..4]),
            Err(WireError::Length {
                length: 115,
                min: 14,
                max: 114
            })
        );
        assert!(read(&frame_of(&[0; 100])).unwrap().is_some());
        assert_eq!(
            read(&[13, 0, 0, 0]),
            Err(WireError::Length {
                length: 13,
                min: 14,
                max: 114
            })
        );
    }

    #[test]
    fn each_flipped_bit_is_noticed() {
        let bytes = frame_of(b"body");
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            // A flipped bit in the length may make the frame look incomplete instead of invalid.
            let is_unharmed = matches!(read(&flipped), Ok(Some(_)));
            assert!(!is_unharmed, "bit {bit}");
        }
    }

    #[test]
    fn another_version_is_named() {
        let mut bytes = frame_of(b"");
        bytes[8] = 9;
        let checksum = crc32c::crc32c(&bytes[8..]);
        bytes[4..8].copy_from_slice(&checksum.to_le_bytes());
        assert_eq!(read(&bytes), Err(WireError::Version(9)));
        assert_eq!(HEADER_BYTES, bytes.len());
    }
}
