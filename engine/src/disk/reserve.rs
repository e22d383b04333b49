//! Measures a volume's free space, and holds some back in the file `reserve`.
//!
//! Removing data takes space: for a log entry, a snapshot or a rewritten block. The engine stops
//! taking messages while a margin is still free. If another program takes the margin, a write that
//! finds no space gets a piece of the reserve and is repeated. A sync is never repeated.
//!
//! The atomics are estimates that guard no other data, so `Relaxed` suffices.

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use interlock_sync::lock::Mutex;
use interlock_sync::time::{Duration, Instant};
use rustix::fs::{FallocateFlags, fallocate, fstatvfs, statvfs};
use rustix::process::{Resource, getrlimit};

use super::standard::StandardFile;
use super::{Open, Space};
use crate::core::write_error::ErrorClass;

/// A volume smaller than this cannot hold one log segment, and has nothing to spare.
const VOLUME_BYTES_MIN: u64 = 8 << 20;
/// The reserve and the margin each take a tenth of the volume, up to this size.
const RESERVE_BYTES_MAX: u64 = 64 << 20;
/// Space is low if less than half of the volume is free, and less than this.
const LOW_BYTES_MAX: u64 = 1 << 30;
/// Space still counts as low for this long, so that a purge frees the store as well as the log.
const LOW_LINGER: Duration = Duration::from_secs(5);
/// The reserve is given up in pieces, because another program may take whatever becomes free.
const PIECE_BYTES: u64 = 128 << 10;

/// The reserve and the free space of one volume.
pub(super) struct Reserve {
    file: File,
    margin_bytes: u64,
    low_bytes: u64,
    /// Guards the file's length. A leaf lock, held while the volume is measured or the file resized.
    state: Mutex<State>,
    /// The number of the current [`Space`].
    space: AtomicU64,
    /// The free bytes at the latest measurement, and the bytes written since.
    free_bytes: AtomicU64,
    written_bytes: AtomicU64,
    /// The bytes that are booked and not written yet.
    booked_bytes: AtomicU64,
}

struct State {
    bytes: u64,
    wanted_bytes: u64,
    /// The part that this process leaves to the next, so that a failed server can start again.
    kept_bytes: u64,
    low_until: Instant,
}

impl Reserve {
    /// Opens or creates the reserve of a data directory. Returns `None` on a tiny volume.
    pub(super) fn open(folder: &Path) -> io::Result<Option<Self>> {
        let volume = statvfs(folder)?;
        let volume_bytes = volume.f_blocks.saturating_mul(volume.f_frsize);
        if volume_bytes < VOLUME_BYTES_MIN {
            return Ok(None);
        }

        let file = StandardFile::open(&folder.join("reserve"), Open::Create)?.0;
        // A copy of the file may be sparse.
        let metadata = file.metadata()?;
        let bytes = metadata.len().min(metadata.blocks() * 512);
        let margin_bytes = (volume_bytes / 10).min(RESERVE_BYTES_MAX);
        let file_bytes_max = getrlimit(Resource::Fsize).current.unwrap_or(u64::MAX);
        let reserve = Self {
            file,
            margin_bytes,
            low_bytes: (volume_bytes / 2).min(LOW_BYTES_MAX),
            state: Mutex::new(State {
                bytes,
                wanted_bytes: margin_bytes.min(file_bytes_max),
                kept_bytes: bytes / 4,
                low_until: Instant::now(),
            }),
            space: AtomicU64::new(Space::Ample as u64),
            free_bytes: AtomicU64::new(u64::MAX),
            written_bytes: AtomicU64::new(0),
            booked_bytes: AtomicU64::new(0),
        };
        reserve.measure();
        Ok(Some(reserve))
    }

    pub(super) fn space(&self) -> Space {
        Space::from_number(self.space.load(Relaxed))
    }

    /// Books space for a coming write. Bookings may reach halfway into the margin, so that a volume
    /// which messages have filled ends up as [`Space::Full`].
    pub(super) fn book(&self, n_bytes: u64) -> bool {
        let taken = self.written_bytes.load(Relaxed) + self.margin_bytes / 2;
        let room = self.free_bytes.load(Relaxed).saturating_sub(taken);
        let add = |booked| Some(booked + n_bytes).filter(|sum| *sum <= room);
        self.booked_bytes.try_update(Relaxed, Relaxed, add).is_ok()
    }

    /// Takes account of a write.
    pub(super) fn count(&self, n_bytes: u64) {
        self.unbook(n_bytes);
        if self.written_bytes.fetch_add(n_bytes, Relaxed) + n_bytes > self.margin_bytes / 2 {
            self.measure();
        }
    }

    /// Does the periodic work. Bookings fade, because a rejected message is never written.
    pub(super) fn refresh(&self) {
        self.unbook(self.booked_bytes.load(Relaxed).div_ceil(8));
        self.measure();
    }

    /// Gives up a piece of the reserve, which doubles with each earlier attempt of the same call.
    /// Returns `false` if no more will help.
    pub(super) fn release(&self, n_earlier: u32) -> bool {
        // The reserve grows back if the call lacks something else, such as an inode.
        let piece_bytes = PIECE_BYTES << n_earlier;
        if piece_bytes > RESERVE_BYTES_MAX {
            return false;
        }

        let mut state = self.state.lock();
        self.set_space(Space::Full);
        let bytes = state
            .bytes
            .saturating_sub(piece_bytes)
            .max(state.kept_bytes);
        let is_released = bytes < state.bytes && self.file.set_len(bytes).is_ok();
        if is_released {
            state.bytes = bytes;
        }
        is_released
    }

    fn unbook(&self, n_bytes: u64) {
        let subtract = |booked: u64| Some(booked.saturating_sub(n_bytes));
        let _never_refused = self.booked_bytes.try_update(Relaxed, Relaxed, subtract);
    }

    /// Measures the free space, and restores the reserve if there is enough.
    fn measure(&self) {
        let mut state = self.state.lock();
        self.written_bytes.store(0, Relaxed);
        let available = fstatvfs(&self.file).map_or(u64::MAX, |volume| {
            volume.f_bavail.saturating_mul(volume.f_frsize)
        });
        let missing = state.wanted_bytes.saturating_sub(state.bytes);
        let mut free = available.saturating_sub(missing);

        if missing > 0 && free >= self.margin_bytes {
            let wanted = state.wanted_bytes;
            match fallocate(&self.file, FallocateFlags::empty(), 0, wanted) {
                Ok(()) => (state.bytes, state.kept_bytes) = (wanted, wanted / 4),
                // A quota does not show in the volume's figures.
                Err(errno) if ErrorClass::of_write(&errno.into()) == ErrorClass::Space => free = 0,
                Err(errno) => {
                    tracing::warn!("no disk space is held in reserve: {errno}");
                    state.wanted_bytes = 0;
                }
            }
        }

        let now = Instant::now();
        if free < self.low_bytes {
            state.low_until = now + LOW_LINGER;
        }
        self.free_bytes.store(free, Relaxed);
        self.set_space(if free < self.margin_bytes {
            Space::Full
        } else if now < state.low_until {
            Space::Low
        } else {
            Space::Ample
        });
    }

    fn set_space(&self, space: Space) {
        let before = Space::from_number(self.space.swap(space as u64, Relaxed));
        match (before == Space::Full, space == Space::Full) {
            (false, true) => tracing::warn!("the disk is full"),
            (true, false) => tracing::info!("the disk has space again"),
            _ => {}
        }
    }
}
