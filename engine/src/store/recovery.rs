//! Opens a store and recovers it from any crash. Durable data is never dropped silently.
//!
//! Opening a store takes these steps:
//!
//! 1. Blocks are read in order, up to the first record or header above `replay_from`, the index
//!    from which the raft log will be replayed.
//! 2. On damage, the store changes nothing and refuses to open. Damage is a block that is missing
//!    or holds less than its claim, invalid bytes before the last block, or invalid bytes before a
//!    record whose flag bit 0 says they were synced. With `replay_from`, a missing end is only a
//!    warning.
//! 3. Unfinished rewrites (`<n>.new`) are removed.
//! 4. The rest is truncated: a torn write, an incomplete batch, or changes to be replayed. This
//!    also restores messages removed after `replay_from`.
//! 5. An interrupted truncation can leave records with a sequence above the last sequence that a
//!    later header states. Blocks are rewritten without those records.
//!
//! Before its first write or flush, a reopened store rewrites and syncs the last block and syncs
//! the directory. A killed process or a failed sync may have left both only in the page cache.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use super::block::sticky_write_error;
use super::error::StoreError;
use super::mark::{Claim, Mark};
use super::message::{StoreOptions, SyncPolicy};
use super::record::{
    HEADER_BYTES, Header, Kind, Record, Records, Tail, end_of_complete_batches, tail,
};
use super::state::State;
use crate::core::write_error::WriteError;
use crate::disk::{self, Open, Vfs};

const BLOCK_EXTENSION: &str = "blk";
const TEMP_EXTENSION: &str = "new";

/// Returns the path of a block's file.
pub(super) fn block_path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("{number}.{BLOCK_EXTENSION}"))
}

/// Returns the temporary path to which a block is rewritten before it replaces the block's file.
pub(super) fn temp_block_path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("{number}.{TEMP_EXTENSION}"))
}

/// The files in a store's directory.
pub(super) struct Files {
    pub(super) folder: PathBuf,
    /// The numbers of the blocks, sorted.
    pub(super) numbers: Vec<u64>,
    pub(super) mark: Mark,
    /// The blocks for which a repair has made new contents. These are read instead of the files.
    pub(super) repaired: BTreeMap<u64, Vec<u8>>,
    /// The temporary files of unfinished rewrites.
    leftovers: Vec<PathBuf>,
}

/// The result of reading a store's files.
pub(super) struct Scan {
    pub(super) state: State,
    /// For each block in `state`, the claim that covers all records that were read.
    claims: Vec<Claim>,
    cut: Option<TruncationPoint>,
    /// `true` if the store ends before its mark does, which only a replica may.
    lacks_tail: bool,
}

/// The point at which recovery truncates the store. The data after this point either was never
/// durable or will be restored from the raft log.
struct TruncationPoint {
    /// The position of the block to truncate in the sorted list of blocks. All later blocks are
    /// removed.
    at: usize,
    /// The number of bytes of that block to keep. With 0, the block is removed too.
    bytes: u64,
    /// `true` if the data after this point is a torn write.
    is_torn: bool,
}

/// The reason why the reading of a block ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The file has no more bytes.
    Whole,
    /// The rest was never completely written, unless the mark says otherwise.
    Torn,
    /// The rest is invalid although it was durable.
    Damaged,
    /// The raft log will replay the rest.
    Replayed,
}

struct Recovery<'a> {
    files: &'a Files,
    /// Records with a higher raft index than this are undone.
    replay_from: Option<u64>,
    scan: Scan,
}

/// Reads the blocks in the store's directory and cuts off partly written records. Also drops the
/// records above raft index `replay_from`, because the raft log will replay those changes.
pub(super) fn recover(
    options: &StoreOptions,
    replay_from: Option<u64>,
) -> Result<State, StoreError> {
    let vfs = options.disk.vfs().as_ref();
    let was_made = make_folder(vfs, &options.folder)?;
    let files = Files::list(vfs, &options.folder)?;
    let scan = scan(vfs, &files, replay_from)?;

    for path in &files.leftovers {
        remove_file(vfs, path)?;
    }
    if scan.cut.is_some() || scan.lacks_tail {
        warn_of_missing_tail(vfs, &files, &scan);
        lowered_mark(&files.mark, &scan.claims).write_durably(vfs, &files.folder)?;
    }
    if let Some(cut) = &scan.cut {
        cut_files(vfs, &files, &scan.state, cut)?;
    }

    let mut state = scan.state;
    state.sync = options.sync;
    state.is_recovery_synced = was_made;
    state.recovered_mark = files.mark.with_claims(scan.claims);
    state.folder_changes = u64::from(!was_made);
    state.next_block = files.numbers.last().map_or(1, |last| last + 1);
    Ok(state)
}

/// Reads the blocks up to raft index `replay_from` and compares them with the mark. Writes nothing.
pub(super) fn scan(
    vfs: &dyn Vfs,
    files: &Files,
    replay_from: Option<u64>,
) -> Result<Scan, StoreError> {
    let mut recovery = Recovery {
        files,
        replay_from,
        scan: Scan {
            state: State::new(SyncPolicy::OnFlush, replay_from.unwrap_or(u64::MAX)),
            claims: Vec::new(),
            cut: None,
            lacks_tail: false,
        },
    };

    let mut expected = files.mark.claims.values().peekable();
    for (at, &number) in files.numbers.iter().enumerate() {
        if let Some(missing) = expected.next_if(|claim| claim.block < number) {
            return Err(recovery.shortfall(missing, None));
        }
        let claim = expected.next_if(|claim| claim.block == number);
        let is_last = at + 1 == files.numbers.len();
        let contents = files.read(vfs, number)?;
        let (bytes, end) = recovery.read_block(number, &contents, is_last)?;

        let unmet = claim.filter(|claim| bytes < claim.bytes && end != End::Replayed);
        // A replica can refill an end that is gone. Cutting a corrupt end would destroy the intact
        // records in it.
        let is_refillable = |of_block: &Claim| {
            is_last && replay_from.is_some() && (contents.len() as u64) < of_block.bytes
        };
        match unmet {
            Some(broken) if !is_refillable(broken) || end == End::Damaged => {
                return Err(recovery.shortfall(broken, Some(bytes)));
            }
            None if end == End::Damaged => {
                let what = format!("offset {bytes}: the record is damaged");
                return Err(StoreError::damaged(&files.path(number), what));
            }
            _ => recovery.scan.lacks_tail = unmet.is_some(),
        }

        if end != End::Whole {
            let is_torn = end == End::Torn && unmet.is_none();
            recovery.scan.cut = Some(TruncationPoint { at, bytes, is_torn });
            break;
        }
    }

    if let Some(missing) = expected.find(|claim| files.numbers.last() < Some(&claim.block)) {
        if replay_from.is_none() {
            return Err(recovery.shortfall(missing, None));
        }
        recovery.scan.lacks_tail = true;
    }
    Ok(recovery.scan)
}

/// Returns the offset at which a block's valid records end, or `None` if the rest is damage rather
/// than a torn write.
pub(super) fn check_block(number: u64, bytes: &[u8], is_last: bool) -> Option<usize> {
    if bytes.len() < HEADER_BYTES {
        return None;
    }
    let end = end_of_complete_batches(number, bytes, HEADER_BYTES);
    (classify_rest(number, bytes, end, is_last) != End::Damaged).then_some(end)
}

/// Classifies the bytes after a block's last complete record.
fn classify_rest(number: u64, bytes: &[u8], end: usize, is_last: bool) -> End {
    if end == bytes.len() {
        End::Whole
    } else if is_last && tail(number, bytes, end) != Tail::Damaged {
        End::Torn
    } else {
        End::Damaged
    }
}

/// Creates the directory if it is missing. Returns `true` if it was created.
fn make_folder(vfs: &dyn Vfs, folder: &Path) -> Result<bool, StoreError> {
    if vfs.exists(folder) {
        return Ok(false);
    }
    let made = vfs
        .create_folders(folder)
        .and_then(|()| match folder.parent() {
            Some(parent) if !parent.as_os_str().is_empty() => disk::sync_folder(vfs, parent),
            _ => Ok(()),
        });
    made.map_err(|error| WriteError::io("create", folder, &error))?;
    Ok(true)
}

impl Files {
    /// Lists the store's directory and reads its mark.
    pub(super) fn list(vfs: &dyn Vfs, folder: &Path) -> Result<Self, StoreError> {
        let (mut numbers, mut leftovers) = (Vec::new(), Vec::new());
        for path in vfs
            .list(folder)
            .map_err(|error| StoreError::read(folder, error))?
        {
            match path.extension().and_then(|extension| extension.to_str()) {
                Some(BLOCK_EXTENSION) => numbers.extend(number_of(&path)),
                Some(TEMP_EXTENSION) => leftovers.push(path),
                _ => {}
            }
        }
        numbers.sort_unstable();

        let mark = if crate::mutant!(IgnoreStoreMark) {
            Mark::default()
        } else {
            Mark::read(vfs, folder)?
        };
        Ok(Self {
            folder: folder.to_owned(),
            numbers,
            mark,
            repaired: BTreeMap::new(),
            leftovers,
        })
    }

    /// Returns the contents of a block.
    pub(super) fn read(&self, vfs: &dyn Vfs, number: u64) -> Result<Vec<u8>, StoreError> {
        if let Some(bytes) = self.repaired.get(&number) {
            return Ok(bytes.clone());
        }
        let path = self.path(number);
        vfs.open(&path, Open::Read)
            .and_then(|file| file.read_from(0))
            .map_err(|error| StoreError::read(&path, error))
    }

    fn path(&self, number: u64) -> PathBuf {
        block_path(&self.folder, number)
    }
}

fn number_of(path: &Path) -> Option<u64> {
    path.file_stem()
        .and_then(|stem| stem.to_str())
        .and_then(|stem| stem.parse().ok())
}

fn remove_file(vfs: &dyn Vfs, path: &Path) -> Result<(), StoreError> {
    vfs.remove_file(path)
        .map_err(|error| WriteError::io("remove", path, &error).into())
}

impl Recovery<'_> {
    /// Reads a block into the state. Returns the number of bytes that were taken, and the reason
    /// why no more were.
    fn read_block(
        &mut self,
        number: u64,
        bytes: &[u8],
        is_last: bool,
    ) -> Result<(u64, End), StoreError> {
        let path = self.files.path(number);
        let replay_from = self.replay_from.unwrap_or(u64::MAX);

        let header = match Header::decode(bytes) {
            Ok(header) if header.block == number => header,
            // The header is synced before any record is written, so a crash may tear it only in a
            // block that has no record.
            Err(_) if is_last && bytes.len() <= HEADER_BYTES => return Ok((0, End::Torn)),
            Ok(_) => return Err(StoreError::damaged(&path, "the block has another number")),
            Err(what) => return Err(StoreError::damaged(&path, what)),
        };
        if header.index > replay_from {
            return Ok((0, End::Replayed));
        }

        let state = &mut self.scan.state;
        state.begin_block(&header);
        // The recovered mark lists its claims in the order of the blocks.
        let block = state.add_block(path.clone(), header, state.slots.len());
        // Every block except the last was fully synced, so only the last can end in an incomplete
        // batch.
        let whole = if is_last {
            end_of_complete_batches(number, bytes, HEADER_BYTES)
        } else {
            bytes.len()
        };

        let mut records = Records {
            block: number,
            bytes: &bytes[..whole],
            offset: HEADER_BYTES,
        };
        let mut replayed = None;
        while let Some((offset, length, record)) = records.next() {
            if record.index > replay_from {
                records.offset = offset as usize;
                replayed = Some(End::Replayed);
                break;
            }
            self.take(&path, &record, offset, length)?;
        }
        let end = replayed.unwrap_or_else(|| classify_rest(number, bytes, records.offset, is_last));

        let mut inner = block.lock();
        inner.written = records.offset as u64;
        // Every block except the last is durable. After a process crash, the last block may exist
        // only in the page cache.
        inner.synced = if is_last { 0 } else { inner.written };
        inner.need_sync = inner.synced < inner.written;
        inner.entries.shrink();
        self.scan.claims.push(inner.marker.claim(inner.written));
        Ok((inner.written, end))
    }

    fn take(
        &mut self,
        path: &Path,
        record: &Record<'_>,
        offset: u32,
        length: u32,
    ) -> Result<(), StoreError> {
        let state = &mut self.scan.state;
        if record.kind == Kind::Message && record.seq <= state.last_seq {
            let what = format!(
                "offset {offset}: message {} comes behind {}",
                record.seq, state.last_seq
            );
            return Err(StoreError::damaged(path, what));
        }
        if let Some(block) = state.last_block() {
            let mut inner = block.lock();
            inner.last_index = inner.last_index.max(record.index);
            inner.n_removals += u64::from(record.kind == Kind::Remove);
            inner.marker.note(record);
        }
        state.last_index = state.last_index.max(record.index);
        state.apply(record, offset, length);
        Ok(())
    }

    /// Returns the error for the block that was just read and has only `readable_bytes` of what
    /// `claim` says, or for a block that has no file.
    fn shortfall(&self, claim: &Claim, readable_bytes: Option<u64>) -> StoreError {
        // If no later block is left, everything up to the end of the mark is missing.
        let is_tail = self.files.numbers.last() <= Some(&claim.block);
        let furthest = self.files.mark.last().filter(|_| is_tail);
        let synced = furthest.unwrap_or(*claim).last_seq;
        let readable = self.scan.state.last_seq;

        let messages = format!("synced up to message {synced}, readable up to {readable}");
        let what = match (readable_bytes, readable < synced) {
            (Some(_), true) => messages,
            (Some(bytes), false) => {
                format!("synced up to byte {}, readable up to {bytes}", claim.bytes)
            }
            (None, true) => format!("the file is missing: {messages}"),
            (None, false) => "the file is missing".to_owned(),
        };
        StoreError::damaged(&self.files.path(claim.block), what)
    }
}

/// Logs that a replica's store ends before its mark does. The reading may have stopped at the
/// replayed records before it could notice, so the length of the last file is compared too.
fn warn_of_missing_tail(vfs: &dyn Vfs, files: &Files, scan: &Scan) {
    let Some(claim) = files.mark.last() else {
        return;
    };
    let path = files.path(claim.block);
    let length = || vfs.open(&path, Open::Read).and_then(|file| file.length());
    if scan.lacks_tail || length().is_ok_and(|bytes| bytes < claim.bytes) {
        tracing::warn!(
            path = %path.display(),
            synced_seq = claim.last_seq,
            kept_seq = scan.state.last_seq,
            "the synced end of the store is missing; it is refilled from the raft log and the peers"
        );
    }
}

/// Returns the part of `mark` that is still true when the store holds only what `kept` covers.
fn lowered_mark(mark: &Mark, kept: &[Claim]) -> Mark {
    mark.with_claims(kept.iter().filter_map(|kept| {
        let claim = mark.claims.get(&kept.block)?;
        Some(if claim.bytes < kept.bytes {
            *claim
        } else {
            *kept
        })
    }))
}

/// Truncates the store at `cut`. Removes the newest block first, so that a crash never leaves a gap
/// between blocks. Syncs the result, so that truncated data cannot reappear after later writes.
fn cut_files(
    vfs: &dyn Vfs,
    files: &Files,
    state: &State,
    cut: &TruncationPoint,
) -> Result<(), StoreError> {
    let n_kept = if cut.bytes == 0 { cut.at } else { cut.at + 1 };
    for number in files.numbers[n_kept..].iter().rev() {
        remove_file(vfs, &files.path(*number))?;
    }

    if cut.bytes > 0 {
        let path = files.path(files.numbers[cut.at]);
        if cut.is_torn {
            tracing::warn!(path = %path.display(), end = cut.bytes, "a torn write is cut off");
        }
        let cut_off = set_length(vfs, &path, cut.bytes);
        cut_off.map_err(|error| sticky_write_error("cut", &path, &error))?;
        if let Some(block) = state.last_block() {
            let mut inner = block.lock();
            (inner.synced, inner.need_sync) = (inner.written, false);
        }
    }

    disk::sync_folder(vfs, &files.folder)
        .map_err(|error| sticky_write_error("sync", &files.folder, &error).into())
}

fn set_length(vfs: &dyn Vfs, path: &Path, bytes: u64) -> io::Result<()> {
    let file = vfs.open(path, Open::Write)?;
    file.set_len(bytes)?;
    file.sync()
}
