//! The raft log of one group: a directory of segment and snapshot files, and an in-memory view of
//! them.
//!
//! Each member of a raft group has a directory with log segments (`00000000000000000001.log`) and
//! at most one current snapshot (`00000000000000000064-3.snapshot`). Integers are little-endian,
//! checksums are CRC-32C, and numbers in parentheses are sizes in bytes.

mod budget;
mod format;
mod mark;
mod recovery;
mod snapshot;
#[cfg(test)]
mod tests;
mod view;
mod writer;

use std::path::{Path, PathBuf};

pub(super) use budget::COMMITTED_BYTES_MAX;
pub(super) use format::{Members, Position};
pub(super) use recovery::{LogSizeLimits, Recovered, recover};
pub(super) use snapshot::{
    adopted_path, is_temp_file, remove_older, write_initial_snapshot, write_temp_file,
};
pub(super) use view::{EntryLocation, LogView, StoredSnapshot};
pub(super) use writer::{Batch, LogWriter};

fn segment_path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("{number:020}.log"))
}
