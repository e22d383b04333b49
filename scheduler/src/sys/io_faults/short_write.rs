//! The write during which a disk fills up. It returns a short count, and only the next one fails.

use super::c::{self, FileId, c_int, c_long};
use crate::sys::linux::kernel::{self, Arguments};

/// The size of a block in the common file systems. A write runs out of room only where it needs a new one.
const BLOCK_BYTES: usize = 4_096;

/// Returns the number of bytes that a write to a file would get through on a full disk, if that is
/// neither none nor all.
pub(super) fn n_bytes_that_fit(number: c_long, arguments: Arguments) -> Option<usize> {
    if !matches!(number, c::SYS_write | c::SYS_pwrite64) {
        return None;
    }
    let [file, _, length, offset, ..] = arguments;
    let position = seek(file, 0, c::SEEK_CUR)?;
    let size = seek(file, 0, c::SEEK_END)?;
    seek(file, position, c::SEEK_SET)?;

    let start = if kernel::flags(file as c_int)? & c::O_APPEND != 0 {
        size
    } else if number == c::SYS_pwrite64 {
        offset
    } else {
        position
    };
    n_bytes_before_new_block(size, start, length)
}

/// Returns `true` if a call writes to this file.
pub(super) fn continues(file: FileId, number: c_long, arguments: Arguments) -> bool {
    let [descriptor, _, length, ..] = arguments;
    matches!(number, c::SYS_write | c::SYS_pwrite64)
        && length > 0
        && kernel::status(descriptor as c_int).is_some_and(|status| status.file() == file)
}

/// The disk is taken to have room for the block in which the write starts.
fn n_bytes_before_new_block(size: usize, start: usize, length: usize) -> Option<usize> {
    let end = size
        .max(start.checked_add(1)?)
        .checked_next_multiple_of(BLOCK_BYTES)?;
    Some(end - start).filter(|n_bytes| *n_bytes < length)
}

fn seek(file: usize, offset: usize, whence: c_int) -> Option<usize> {
    // SAFETY: the call takes no address.
    unsafe { kernel::call(c::SYS_lseek, [file, offset, whence as usize]) }.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_cut_where_the_file_needs_a_new_block() {
        assert_eq!(n_bytes_before_new_block(4_090, 4_090, 10), Some(6));
        assert_eq!(n_bytes_before_new_block(0, 0, 10_000), Some(4_096));
        assert_eq!(n_bytes_before_new_block(8_192, 0, 10_000), Some(8_192));
    }

    #[test]
    fn a_write_within_one_block_or_over_old_data_is_whole() {
        assert_eq!(n_bytes_before_new_block(10, 10, 100), None);
        assert_eq!(n_bytes_before_new_block(4_096, 4_096, 4_096), None);
        assert_eq!(n_bytes_before_new_block(20_000, 0, 10_000), None);
    }
}
