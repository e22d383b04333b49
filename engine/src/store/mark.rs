//! The mark: the file `synced`, which says how much of each block is durable. A store that holds
//! less than its mark says is damaged, because no crash takes synced data away.
//!
//! The file is a row of claims, one per block. Each has its own checksum and is true by itself, so
//! any mixture of old and new claims that a power loss leaves is true too. A claim is raised after
//! its block was synced, without a sync of its own. It is lowered durably before the block shrinks.
//!
//! The file `synced` has one 32-byte claim per block: checksum (4), synced bytes (4), block number,
//! last sequence and raft index (8 each). Invalid claims are ignored. A store without a mark gets
//! one.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::block::sticky_write_error;
use super::error::StoreError;
use super::record::{Header, Kind, Record, u32_at, u64_at};
use crate::core::write_error::WriteError;
use crate::disk::{self, Open, Vfs, VfsFile};

const FILE_NAME: &str = "synced";
/// The size of a claim. It divides the size of a sector, so no claim lies in two sectors.
const CLAIM_BYTES: usize = 32;

/// The statement that the first bytes of a block are durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Claim {
    /// The block's number.
    pub(super) block: u64,
    /// The number of durable bytes, including the header.
    pub(super) bytes: u64,
    /// The stream's last sequence at the end of those bytes.
    pub(super) last_seq: u64,
    /// The highest raft index in those bytes.
    pub(super) last_index: u64,
}

/// The contents of a mark, apart from its open file.
#[derive(Clone, Debug, Default)]
pub(super) struct Mark {
    /// The claims by block number.
    pub(super) claims: BTreeMap<u64, Claim>,
    /// The file's length when it was read, or 0 if there was no file.
    file_bytes: usize,
}

/// A block's means to keep its claim current. The block's lock protects it.
pub(super) struct Marker {
    path: PathBuf,
    /// The position of the block's claim in the row.
    claim_idx: usize,
    /// The mark's file, which is open only while the block's file is.
    file: Option<Arc<dyn VfsFile>>,
    /// The claim that will be true once all of the block's records are synced, except for `bytes`.
    next: Claim,
    /// The highest number of bytes claimed, or `None` unless the block is the one that grows.
    claimed_bytes: Option<u64>,
    /// `true` if the last write of the claim failed, which is logged only once.
    is_failing: bool,
}

/// Returns the path of a store's mark.
pub(super) fn mark_path(folder: &Path) -> PathBuf {
    folder.join(FILE_NAME)
}

/// Removes a store's mark durably, if there is one.
pub(super) fn remove_mark(vfs: &dyn Vfs, folder: &Path) -> io::Result<()> {
    let path = mark_path(folder);
    if !vfs.exists(&path) {
        return Ok(());
    }
    vfs.remove_file(&path)?;
    disk::sync_folder(vfs, folder)
}

impl Claim {
    fn encode(&self) -> [u8; CLAIM_BYTES] {
        let mut bytes = [0; CLAIM_BYTES];
        let length = u32::try_from(self.bytes).unwrap_or(u32::MAX);
        bytes[4..8].copy_from_slice(&length.to_le_bytes());
        let fields = [self.block, self.last_seq, self.last_index];
        for (field, place) in fields.iter().zip(bytes[8..].as_chunks_mut().0) {
            *place = field.to_le_bytes();
        }
        let checksum = crc32c::crc32c(&bytes[4..]);
        bytes[..4].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let claim = Self {
            block: u64_at(bytes, 8)?,
            bytes: u64::from(u32_at(bytes, 4)?),
            last_seq: u64_at(bytes, 16)?,
            last_index: u64_at(bytes, 24)?,
        };
        (claim.encode() == bytes).then_some(claim)
    }
}

impl Mark {
    /// Reads a store's mark. A missing file and a torn claim claim nothing.
    pub(super) fn read(vfs: &dyn Vfs, folder: &Path) -> Result<Self, StoreError> {
        let path = mark_path(folder);
        if !vfs.exists(&path) {
            return Ok(Self::default());
        }
        let bytes = vfs
            .open(&path, Open::Read)
            .and_then(|file| file.read_from(0))
            .map_err(|error| StoreError::read(&path, error))?;

        let (whole, _torn) = bytes.as_chunks::<CLAIM_BYTES>();
        let mut claims: Vec<Claim> = whole
            .iter()
            .filter_map(|claim| Claim::decode(claim))
            .collect();
        // A power loss may leave two claims for one block. The map keeps the larger one.
        claims.sort_by_key(|claim| claim.bytes);
        Ok(Self {
            claims: claims.iter().map(|claim| (claim.block, *claim)).collect(),
            file_bytes: bytes.len(),
        })
    }

    /// Returns the claim of the newest block.
    pub(super) fn last(&self) -> Option<Claim> {
        self.claims.values().next_back().copied()
    }

    /// Returns a mark with other claims that can be written over this one.
    pub(super) fn with_claims(&self, claims: impl IntoIterator<Item = Claim>) -> Self {
        Self {
            claims: claims
                .into_iter()
                .map(|claim| (claim.block, claim))
                .collect(),
            file_bytes: self.file_bytes,
        }
    }

    /// Overwrites the whole file and syncs it. Does nothing if there was no file to correct.
    pub(super) fn write_durably(&self, vfs: &dyn Vfs, folder: &Path) -> Result<(), WriteError> {
        if self.file_bytes == 0 {
            return Ok(());
        }
        let path = mark_path(folder);
        self.overwrite(vfs, &path)
            .and_then(|file| file.sync())
            .map_err(|error| sticky_write_error("write", &path, &error))
    }

    /// Overwrites the whole file without a sync, with the claims in the order of their blocks. If
    /// that fails, the file is removed, because its claims are not where the blocks expect them.
    pub(super) fn write_or_remove(&self, vfs: &dyn Vfs, folder: &Path) -> Result<(), WriteError> {
        if self.claims.is_empty() && self.file_bytes == 0 {
            return Ok(());
        }
        let path = mark_path(folder);
        let Err(error) = self.overwrite(vfs, &path) else {
            return Ok(());
        };
        tracing::warn!(%error, path = %path.display(), "the mark cannot be written");
        remove_mark(vfs, folder).map_err(|cause| sticky_write_error("remove", &path, &cause))
    }

    fn overwrite(&self, vfs: &dyn Vfs, path: &Path) -> io::Result<Arc<dyn VfsFile>> {
        let mut bytes: Vec<u8> = self.claims.values().flat_map(Claim::encode).collect();
        bytes.resize(bytes.len().max(self.file_bytes), 0);
        let file = vfs.open(path, Open::Create)?;
        file.write_all_at(&bytes, 0)?;
        Ok(file)
    }
}

impl Marker {
    /// Creates the marker of the block at `block_path`. It claims nothing before [`Self::start`].
    pub(super) fn new(block_path: &Path, header: &Header, claim_idx: usize) -> Self {
        Self {
            path: block_path.with_file_name(FILE_NAME),
            claim_idx,
            file: None,
            next: Claim {
                block: header.block,
                bytes: 0,
                last_seq: header.last_seq,
                last_index: header.index,
            },
            claimed_bytes: None,
            is_failing: false,
        }
    }

    /// Takes account of a record that was added to the block.
    pub(super) fn note(&mut self, record: &Record<'_>) {
        let last_seq = match record.kind {
            Kind::Message | Kind::Skip => record.seq,
            Kind::Compact => record.seq.saturating_sub(1),
            Kind::Remove => 0,
        };
        self.next.last_seq = self.next.last_seq.max(last_seq);
        self.next.last_index = self.next.last_index.max(record.index);
    }

    /// Returns the claim for a block whose records end at offset `bytes`.
    pub(super) fn claim(&self, bytes: u64) -> Claim {
        Claim { bytes, ..self.next }
    }

    /// Claims the first `bytes` of the last block and lets later syncs raise the claim. Those bytes
    /// and the block's directory entry must be durable.
    pub(super) fn start(&mut self, vfs: &dyn Vfs, bytes: u64) {
        self.claimed_bytes = Some(0);
        self.raise(vfs, self.claim(bytes));
    }

    /// Ends the raising of the claim. A sync that finishes later may be one of a replaced file.
    pub(super) fn stop(&mut self) {
        self.claimed_bytes = None;
        self.close();
    }

    /// Closes the mark's file until it is needed again.
    pub(super) fn close(&mut self) {
        self.file = None;
    }

    /// Writes a claim that a sync has made true. After a failure, the mark only lags.
    pub(super) fn raise(&mut self, vfs: &dyn Vfs, claim: Claim) {
        if self.claimed_bytes.is_none_or(|bytes| bytes >= claim.bytes) {
            return;
        }
        self.claimed_bytes = Some(claim.bytes);

        let written = self.write_claim(vfs, &claim);
        if let (Err(error), false) = (&written, self.is_failing) {
            tracing::warn!(%error, path = %self.path.display(), "the mark cannot be written");
        }
        self.is_failing = written.is_err();
    }

    /// Durably lowers the claim before the block's file is replaced. Both the old and the new file
    /// must have `bytes` durable bytes.
    pub(super) fn lower(
        &mut self,
        vfs: &dyn Vfs,
        bytes: u64,
        last_seq: u64,
    ) -> Result<(), WriteError> {
        self.stop();
        self.next.last_seq = self.next.last_seq.min(last_seq);
        self.replace_claim(vfs, &self.claim(bytes).encode())
    }

    /// Durably withdraws the claim before the block's file is removed.
    pub(super) fn withdraw(&mut self, vfs: &dyn Vfs) -> Result<(), WriteError> {
        self.stop();
        self.replace_claim(vfs, &[0; CLAIM_BYTES])
    }

    fn offset(&self) -> u64 {
        (self.claim_idx * CLAIM_BYTES) as u64
    }

    fn write_claim(&mut self, vfs: &dyn Vfs, claim: &Claim) -> io::Result<()> {
        let file = match self.file.take() {
            Some(file) => file,
            None => vfs.open(&self.path, Open::Create)?,
        };
        file.write_all_at(&claim.encode(), self.offset())?;
        self.file = Some(file);
        Ok(())
    }

    fn replace_claim(&self, vfs: &dyn Vfs, bytes: &[u8]) -> Result<(), WriteError> {
        if !vfs.exists(&self.path) {
            return Ok(());
        }
        let replaced = vfs.open(&self.path, Open::Write).and_then(|file| {
            // A claim that was never written needs no space now, when the disk may be full.
            if file.length()? > self.offset() {
                file.write_all_at(bytes, self.offset())?;
            }
            file.sync()
        });
        replaced.map_err(|error| sticky_write_error("write", &self.path, &error))
    }
}
