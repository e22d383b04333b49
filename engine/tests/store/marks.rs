//! Tests of the mark: a store that holds less than it had synced does not open.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use interlock_engine::core::write_error::ErrorClass;
use interlock_engine::disk::{Disk, Fault, Open, Operation, SimulatedDisk, Vfs, VfsFile};
use interlock_engine::store::{Store, StoreOptions, SyncPolicy};
use interlock_sync::random::Random;

use crate::damage::{
    HEADER_BYTES, RECORD_BYTES, append, block, filled, filled_to, mark, n_whole, options,
};

/// Returns the error of an open that must fail on damage and change nothing.
fn refusal(disk: &SimulatedDisk, replay_from: Option<u64>) -> String {
    let before = disk.files();
    let error = Store::open(options(disk), replay_from).err().unwrap();
    assert!(error.is_damage(), "{error}");
    assert_eq!(error.class(), ErrorClass::Read);
    assert_eq!(disk.files(), before);
    error.to_string()
}

#[test]
fn a_last_block_that_is_cut_anywhere_is_damage() {
    for n_bytes in 0..HEADER_BYTES + 2 * RECORD_BYTES {
        let disk = filled();
        disk.open(Path::new("/stream/1.new"), Open::Create).unwrap();
        disk.corrupt(&block(2), |bytes| bytes.truncate(n_bytes));
        let readable = 4 + n_bytes.saturating_sub(HEADER_BYTES) / RECORD_BYTES;
        assert_eq!(
            refusal(&disk, None),
            format!("cannot read /stream/2.blk: synced up to message 6, readable up to {readable}")
        );
    }
}

#[test]
fn a_deleted_block_is_damage() {
    let cases: [(&[u64], u64, u64); 5] = [
        (&[3], 10, 8),
        (&[2, 3], 10, 4),
        (&[1, 2, 3], 10, 0),
        (&[2], 8, 4),
        (&[1], 4, 0),
    ];
    for (deleted, synced, readable) in cases {
        let disk = filled_to(10);
        for number in deleted {
            disk.remove_file(&block(*number)).unwrap();
        }
        let expected = format!(
            "cannot read /stream/{}.blk: the file is missing: synced up to message {synced}, readable up to {readable}",
            deleted[0]
        );
        assert_eq!(refusal(&disk, None), expected);
    }
}

#[test]
fn a_sealed_block_that_is_cut_between_records_is_damage_also_in_a_replica() {
    for replay_from in [None, Some(6)] {
        let disk = filled();
        disk.corrupt(&block(1), |bytes| {
            bytes.truncate(HEADER_BYTES + RECORD_BYTES)
        });
        let error = refusal(&disk, replay_from);
        assert!(
            error.ends_with("1.blk: synced up to message 4, readable up to 1"),
            "{error}"
        );
    }
}

#[test]
fn a_lost_removal_is_damage() {
    let disk = filled();
    let store = Store::open(options(&disk), None).unwrap();
    store.remove(2, 7).unwrap();
    store.close().unwrap();
    disk.corrupt(&block(2), |bytes| {
        bytes.truncate(HEADER_BYTES + 2 * RECORD_BYTES)
    });
    assert!(refusal(&disk, None).ends_with("synced up to byte 304, readable up to 264"));
}

#[test]
fn a_failed_read_is_not_damage() {
    for path in ["1.blk", "synced"] {
        let disk = filled();
        disk.fail(Fault::always(Operation::Read, path, 5));
        assert!(!Store::open(options(&disk), None).err().unwrap().is_damage());
    }
}

#[test]
fn a_replica_opens_without_its_tail_and_leaves_a_mark_that_is_true() {
    for seed in 0..24 {
        let disk = filled();
        disk.open(&mark(), Open::Write).unwrap().sync().unwrap();
        match seed % 4 {
            0 => disk.remove_file(&block(2)).unwrap(),
            1 => disk.corrupt(&block(2), |bytes| bytes.truncate(HEADER_BYTES)),
            2 => disk.corrupt(&block(2), |bytes| bytes.truncate(HEADER_BYTES + 10)),
            _ => disk.corrupt(&block(2), Vec::clear),
        }
        disk.sync_folder(Path::new("/stream")).unwrap();
        assert_eq!(n_whole(&Store::open(options(&disk), Some(5)).unwrap()), 4);

        let disk = disk.after_power_loss(&mut Random::from_seed(seed));
        assert_eq!(n_whole(&Store::open(options(&disk), None).unwrap()), 4);
    }
}

#[test]
fn a_folder_without_a_valid_mark_opens_and_gets_one() {
    let changes: [fn(&SimulatedDisk); 3] = [
        |disk| disk.remove_file(&mark()).unwrap(),
        |disk| disk.corrupt(&mark(), |bytes| bytes.truncate(20)),
        |disk| {
            disk.corrupt(&mark(), |bytes| {
                bytes.iter_mut().for_each(|byte| *byte ^= 1)
            })
        },
    ];
    for change in changes {
        for number in [1, 2] {
            let disk = filled();
            change(&disk);
            let store = Store::open(options(&disk), None).unwrap();
            assert_eq!(n_whole(&store), 6);
            store.close().unwrap();
            disk.remove_file(&block(number)).unwrap();
            refusal(&disk, None);
        }
    }
}

#[test]
fn a_mark_that_cannot_be_raised_fails_no_write_and_catches_up() {
    for operation in [Operation::Create, Operation::Write] {
        let disk = filled();
        disk.fail(Fault::always(operation, "synced", 28));
        let store = Store::open(options(&disk), None).unwrap();
        for seq in 7..=9 {
            append(&store, seq, &[seq as u8; 59]);
            store.flush().unwrap();
        }
        disk.heal();
        append(&store, 10, &[10; 59]);
        store.close().unwrap();
        disk.remove_file(&block(3)).unwrap();
        assert!(refusal(&disk, None).contains("synced up to message 10,"));
    }
}

#[test]
fn a_flush_does_not_sync_the_mark() {
    let disk = filled();
    let store = Store::open(options(&disk), None).unwrap();
    store.flush().unwrap();
    let before = disk.n_syncs();
    append(&store, 7, &[7; 59]);
    store.flush().unwrap();
    assert_eq!(disk.n_syncs(), before + 1);
}

#[test]
fn a_sync_that_ends_after_its_block_was_rewritten_claims_nothing() {
    let disk = filled_to(3);
    let store = Store::open(options(&disk), None).unwrap();
    append(&store, 4, &[4; 59]);
    let in_flush = store.clone();
    store.set_hook(Some(Arc::new(move |point| {
        if point == "store_synced_a_block" {
            in_flush.set_sync(SyncPolicy::Always);
            in_flush.compact(4, 5).unwrap();
        }
    })));
    store.flush().unwrap();
    store.set_hook(None);
    assert_eq!(disk.files()[&block(1)].len(), HEADER_BYTES + RECORD_BYTES);
    assert_eq!(
        Store::open(options(&disk), None).unwrap().totals().messages,
        1
    );
}

#[test]
fn an_interrupted_deletion_is_not_damage() {
    let disk = filled();
    let store = Store::open(options(&disk), None).unwrap();
    disk.fail(Fault::always(Operation::Remove, "", 5).nth(2));
    assert!(store.delete().is_err());
    disk.remove_file(&block(2)).unwrap();
    assert!(Store::open(options(&disk), None).is_ok());
}

/// A disk that knows which of its files are open.
struct WatchedDisk {
    disk: SimulatedDisk,
    opened: Mutex<Vec<Weak<dyn VfsFile>>>,
}

impl WatchedDisk {
    fn n_open(&self) -> usize {
        let opened = self.opened.lock().unwrap();
        opened.iter().filter_map(Weak::upgrade).count()
    }
}

impl Vfs for WatchedDisk {
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn VfsFile>> {
        let file = self.disk.open(path, how)?;
        self.opened.lock().unwrap().push(Arc::downgrade(&file));
        Ok(file)
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<PathBuf>> {
        self.disk.list(folder)
    }

    fn create_folders(&self, folder: &Path) -> io::Result<()> {
        self.disk.create_folders(folder)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_file(path)
    }

    fn remove_folder(&self, folder: &Path) -> io::Result<()> {
        self.disk.remove_folder(folder)
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        self.disk.sync_folder(folder)
    }

    fn exists(&self, path: &Path) -> bool {
        self.disk.exists(path)
    }
}

#[test]
fn the_mark_is_open_only_while_the_last_block_is() {
    let watched = Arc::new(WatchedDisk {
        disk: SimulatedDisk::default(),
        opened: Mutex::default(),
    });
    let options = StoreOptions {
        disk: Disk::in_place(watched.clone()),
        idle_after: Duration::ZERO,
        ..options(&watched.disk)
    };
    let store = Store::open(options, None).unwrap();
    for seq in 1..=6 {
        append(&store, seq, &[seq as u8; 59]);
        store.flush().unwrap();
    }
    assert_eq!(watched.n_open(), 3, "two blocks and the mark");
    store.sync_pass().unwrap();
    assert_eq!(watched.n_open(), 0);

    append(&store, 7, &[7; 59]);
    store.close().unwrap();
    assert_eq!(watched.n_open(), 0);
}
