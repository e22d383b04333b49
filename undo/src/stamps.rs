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

/// Returns `true` if the file at `stamps` has this state in the file's slot.
pub(super) fn is_stamped(stamps: &Path, file: &FileState) -> bool {
    let words = [
        file.id.inode,
        file.id.birth_ns,
        file.size,
        file.modified_ns as u64,
    ];
    let offset = file.id.inode % N_SLOTS * SLOT_BYTES as u64;
    let mut bytes = [0; SLOT_BYTES];
    let read = File::open(stamps).and_then(|file| file.read_exact_at(&mut bytes, offset));
    read.is_ok() && bytes == words.map(u64::to_ne_bytes).as_flattened()
}
