//! Inspects and repairs the directory of a store that is not open.
//!
//! A repair copies damaged files aside and rewrites them with every intact record. It reuses no
//! claimed sequence. A message whose removal was lost comes back.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use super::compaction::Image;
use super::error::StoreError;
use super::mark::{Claim, mark_path};
use super::record::{HEADER_BYTES, Header, Kind, RECORD_BYTES, Record, Records};
use super::recovery::{Files, block_path, check_block, scan};
use super::state::State;
use crate::core::write_error::WriteError;
use crate::disk::{self, Disk, Open, Vfs};

/// The number of subjects that an inspection lists at most.
const SUBJECTS_MAX: usize = 65;

/// The contents of a store. For a damaged store, they are those that [`repair`] would leave.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inspection {
    /// The number of messages.
    pub n_messages: u64,
    /// The sequence of the first message, or the last sequence plus one if there is none.
    pub first_seq: u64,
    /// The last assigned sequence.
    pub last_seq: u64,
    /// At most 65 distinct subjects of the messages, sorted.
    pub subjects: Vec<String>,
    /// The error with which the store refuses to open, if it is damaged.
    pub damage: Option<String>,
}

/// The result of a repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repair {
    /// The number of messages in the store after the repair.
    pub n_kept: u64,
    /// The sequences whose messages may be lost, in ascending order.
    pub lost: Vec<RangeInclusive<u64>>,
}

/// A store as a repair would leave it.
struct Plan {
    /// The store's files, with the new contents of the damaged blocks.
    files: Files,
    state: State,
    lost: Vec<RangeInclusive<u64>>,
    damage: Option<StoreError>,
}

/// The progress of a walk through the intact records of a damaged store.
#[derive(Default)]
struct Salvage {
    last_seq: u64,
    last_index: u64,
    /// The first sequence after damage, until a message or header shows where the loss ends.
    lost_from: Option<u64>,
    lost: Vec<RangeInclusive<u64>>,
    /// All messages below this sequence were removed, so they are no loss.
    first_seq: u64,
}

/// Reads a store without writing anything. Blocks on the disk.
///
/// # Errors
/// Fails if the directory or a file cannot be read. Damage is not an error.
pub fn inspect(disk: &Disk, folder: &Path) -> Result<Inspection, StoreError> {
    let Plan { state, damage, .. } = plan(disk.vfs().as_ref(), folder)?;
    let names = state.subjects.names().take(SUBJECTS_MAX);
    let mut subjects: Vec<String> = names.map(str::to_owned).collect();
    subjects.sort();

    Ok(Inspection {
        n_messages: state.messages,
        first_seq: state.first_seq,
        last_seq: state.last_seq,
        subjects,
        damage: damage.map(|error| error.to_string()),
    })
}

/// Makes a damaged store open again, with every intact record and without reusing a sequence that
/// the mark covers. A message whose removal was lost comes back. Changes nothing in an undamaged
/// store. Blocks on the disk.
///
/// Each file that will change is first copied into the directory `keep`. A copy whose name is taken
/// there gets a number appended.
///
/// # Errors
/// Fails on a disk error. The repair can then be run again.
pub fn repair(disk: &Disk, folder: &Path, keep: &Path) -> Result<Repair, StoreError> {
    let vfs = disk.vfs().as_ref();
    let plan = plan(vfs, folder)?;
    if plan.damage.is_some() {
        keep_copies(vfs, &plan.files, keep)?;
        write_repaired(vfs, &plan.files)?;
    }
    Ok(Repair {
        n_kept: plan.state.messages,
        lost: plan.lost,
    })
}

fn plan(vfs: &dyn Vfs, folder: &Path) -> Result<Plan, StoreError> {
    let mut files = Files::list(vfs, folder)?;
    let (scanned, lost, damage) = match scan(vfs, &files, None) {
        Ok(scanned) => (scanned, Vec::new(), None),
        Err(damage) if damage.is_damage() => {
            let lost = rebuild_blocks(vfs, &mut files)?;
            (scan(vfs, &files, None)?, lost, Some(damage))
        }
        Err(error) => return Err(error),
    };
    Ok(Plan {
        files,
        state: scanned.state,
        lost,
        damage,
    })
}

/// Gives each damaged or missing block new contents and a matching claim, in memory. Returns the
/// sequences that may be lost.
fn rebuild_blocks(
    vfs: &dyn Vfs,
    files: &mut Files,
) -> Result<Vec<RangeInclusive<u64>>, StoreError> {
    let present: BTreeSet<u64> = files.numbers.iter().copied().collect();
    let claimed: BTreeSet<u64> = files.mark.claims.keys().copied().collect();
    files.numbers = present.union(&claimed).copied().collect();

    let mut salvage = Salvage::default();
    let mut repaired = BTreeMap::new();
    for &number in &files.numbers {
        let bytes = match present.contains(&number) {
            true => files.read(vfs, number)?,
            false => Vec::new(),
        };
        let is_last = files.numbers.last() == Some(&number);
        let claimed_bytes = files.mark.claims.get(&number).map(|claim| claim.bytes);

        let sound_end = check_block(number, &bytes, is_last)
            .filter(|end| *end as u64 >= claimed_bytes.unwrap_or(0));
        let intact = &bytes[..sound_end.unwrap_or(bytes.len())];
        let (mut image, is_whole) = salvage.walk(number, intact);
        if sound_end.is_some() && is_whole {
            continue;
        }

        if intact.len() < claimed_bytes.unwrap_or(0) as usize {
            salvage.begin_loss();
        }
        if is_last {
            let skip = salvage.skip_to(files.mark.last());
            image.push(&skip, RECORD_BYTES as u32, None);
        }
        let claim = Claim {
            block: number,
            bytes: image.bytes.len() as u64,
            last_seq: salvage.last_seq,
            last_index: salvage.last_index,
        };
        repaired.insert(number, (claim, image.bytes));
    }

    for (number, (claim, bytes)) in repaired {
        files.mark.claims.insert(number, claim);
        files.repaired.insert(number, bytes);
    }
    Ok(salvage.into_lost())
}

impl Salvage {
    /// Returns a block with the intact records of `bytes`, and `true` if nothing was left out.
    fn walk(&mut self, number: u64, bytes: &[u8]) -> (Image, bool) {
        let records = intact_records(number, bytes);
        let found = Header::decode(bytes)
            .ok()
            .filter(|header| header.block == number);
        let header = found.unwrap_or_else(|| self.substitute_header(number, &records));
        if found.is_some() {
            self.end_loss(header.last_seq);
        }
        self.last_seq = header.last_seq;
        self.last_index = header.index;
        self.first_seq = header.first_seq;

        let mut image = Image::new(header);
        let mut end = HEADER_BYTES;
        for (offset, length, record) in records {
            if record.kind == Kind::Message && record.seq <= self.last_seq {
                continue;
            }
            if offset as usize != end {
                self.begin_loss();
            }
            self.take(&record);
            image.push(&record, length, None);
            end = offset as usize + length as usize;
        }
        if end != bytes.len() {
            self.begin_loss();
        }

        let is_whole = found.is_some() && image.bytes.len() == bytes.len();
        (image, is_whole)
    }

    /// Returns a header for a block that has lost its own. It removes no message, unless the
    /// block's first message shows that the stream was truncated.
    fn substitute_header(&self, number: u64, records: &[(u32, u32, Record<'_>)]) -> Header {
        let first = records
            .iter()
            .find(|(_, _, record)| record.kind == Kind::Message);
        let before_first = first.map_or(u64::MAX, |(_, _, record)| record.seq.saturating_sub(1));
        let last_seq = self.last_seq.min(before_first);
        Header {
            block: number,
            index: self.last_index,
            first_seq: self.first_seq.min(last_seq + 1),
            last_seq,
        }
    }

    fn take(&mut self, record: &Record<'_>) {
        self.last_index = self.last_index.max(record.index);
        match record.kind {
            Kind::Message => {
                self.end_loss(record.seq - 1);
                self.last_seq = record.seq;
            }
            Kind::Compact => {
                self.first_seq = self.first_seq.max(record.seq);
                self.last_seq = self.last_seq.max(record.seq.saturating_sub(1));
            }
            Kind::Skip => self.last_seq = self.last_seq.max(record.seq),
            Kind::Remove => {}
        }
    }

    /// Returns the record that ends the last block, so that no synced sequence is used again.
    fn skip_to(&mut self, last_claim: Option<Claim>) -> Record<'static> {
        let (last_seq, last_index) =
            last_claim.map_or((0, 0), |claim| (claim.last_seq, claim.last_index));
        if last_seq > self.last_seq {
            self.begin_loss();
        }
        self.take(&Record::mark(Kind::Skip, last_seq, last_index));
        Record::mark(Kind::Skip, self.last_seq, self.last_index)
    }

    fn begin_loss(&mut self) {
        self.lost_from.get_or_insert(self.last_seq + 1);
    }

    fn end_loss(&mut self, to: u64) {
        let Some(from) = self.lost_from.take().filter(|from| *from <= to) else {
            return;
        };
        let adjacent = self.lost.pop_if(|last| last.end() + 1 == from);
        let from = adjacent.map_or(from, |last| *last.start());
        self.lost.push(from..=to);
    }

    fn into_lost(mut self) -> Vec<RangeInclusive<u64>> {
        self.end_loss(self.last_seq);
        self.lost
            .iter()
            .map(|lost| self.first_seq.max(*lost.start())..=self.last_seq.min(*lost.end()))
            .filter(|lost| !lost.is_empty())
            .collect()
    }
}

/// Returns every valid record of a block with its offset and length, searching byte by byte behind
/// damage. A record's checksum covers its position, so no payload passes for a record.
fn intact_records(block: u64, bytes: &[u8]) -> Vec<(u32, u32, Record<'_>)> {
    let mut records = Records {
        block,
        bytes,
        offset: HEADER_BYTES,
    };
    let mut intact = Vec::new();
    while records.offset < bytes.len() {
        intact.extend(records.by_ref());
        records.offset += 1;
    }
    intact
}

/// Durably copies the files that the repair will change into `keep`.
fn keep_copies(vfs: &dyn Vfs, files: &Files, keep: &Path) -> Result<(), StoreError> {
    let new_folders: Vec<&Path> = keep
        .ancestors()
        .take_while(|folder| !folder.as_os_str().is_empty() && !vfs.exists(folder))
        .collect();
    vfs.create_folders(keep)
        .map_err(|error| WriteError::io("create", keep, &error))?;

    let blocks = files.repaired.keys();
    let blocks = blocks.map(|number| block_path(&files.folder, *number));
    for path in blocks.chain([mark_path(&files.folder)]) {
        if !vfs.exists(&path) {
            continue;
        }
        let bytes = vfs
            .open(&path, Open::Read)
            .and_then(|file| file.read_from(0))
            .map_err(|error| StoreError::read(&path, error))?;
        let copy = unused_path(vfs, keep, &path);
        write_new_file(vfs, &copy, &bytes)
            .map_err(|error| WriteError::io("write", &copy, &error))?;
    }

    let parents = new_folders.iter().filter_map(|folder| folder.parent());
    for folder in std::iter::once(keep).chain(parents) {
        // The parent of a relative path with one component is empty.
        let folder = match folder.as_os_str().is_empty() {
            true => Path::new("."),
            false => folder,
        };
        disk::sync_folder(vfs, folder).map_err(|error| WriteError::io("sync", folder, &error))?;
    }
    Ok(())
}

/// Returns a path in `keep` for a copy of `original` that overwrites no earlier copy.
fn unused_path(vfs: &dyn Vfs, keep: &Path, original: &Path) -> PathBuf {
    let name = original.file_name().unwrap_or_default().to_string_lossy();
    let mut path = keep.join(name.as_ref());
    let mut n_taken = 0;
    while vfs.exists(&path) {
        n_taken += 1;
        path = keep.join(format!("{name}.{n_taken}"));
    }
    path
}

fn write_new_file(vfs: &dyn Vfs, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let file = vfs.open(path, Open::Create)?;
    file.write_all_at(bytes, 0)?;
    file.sync()
}

/// Replaces the damaged blocks, and only then the mark. A store whose repair is interrupted
/// therefore stays damaged until all of its blocks are repaired.
fn write_repaired(vfs: &dyn Vfs, files: &Files) -> Result<(), StoreError> {
    for (number, bytes) in &files.repaired {
        let path = block_path(&files.folder, *number);
        disk::replace_file(vfs, &path, bytes)
            .map_err(|error| WriteError::io("write", &path, &error))?;
    }
    Ok(files.mark.write_durably(vfs, &files.folder)?)
}
