//! The last state in which a test has left each file that it writes. After a kill, a file in another
//! state may hold the user's later work.
//!
//! A test may write millions of times, so each file has one slot, which is overwritten. Of two files
//! that share a slot, one has no stamp, and is taken for the user's.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::entry::FileState;

const N_SLOTS: u64 = 1 << 16;
const SLOT_BYTES: usize = 32;

/// The bytes of a file's state, and their place among the stamps.
#[derive(Clone, Copy, Debug)]
pub struct Stamp {
    /// The position of the slot.
    pub offset: u64,
    /// The content of the slot.
    pub bytes: [u8; SLOT_BYTES],
}

impl Stamp {
    /// Returns the stamp of a state.
    #[must_use]
    pub fn of(file: &FileState) -> Stamp {
        let words = [
            file.id.inode,
            file.id.birth_ns,
            file.size,
            file.modified_ns as u64,
        ];
        let mut bytes = [0; SLOT_BYTES];
        bytes.copy_from_slice(words.map(u64::to_ne_bytes).as_flattened());
        Stamp {
            offset: file.id.inode % N_SLOTS * SLOT_BYTES as u64,
            bytes,
        }
    }

    /// Returns `true` if the file at `stamps` has this stamp.
    pub(super) fn is_in(&self, stamps: &Path) -> bool {
        let mut bytes = [0; SLOT_BYTES];
        let read = File::open(stamps).and_then(|file| file.read_exact_at(&mut bytes, self.offset));
        read.is_ok() && bytes == self.bytes
    }
}
