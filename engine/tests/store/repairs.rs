//! Tests of `inspect` and `repair`.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use interlock_engine::disk::{Fault, Open, Operation, SimulatedDisk, Vfs};
use interlock_engine::store::{Inspection, Repair, Store, StoreError, inspect, repair};
use interlock_sync::random::Random;

use crate::damage::{HEADER_BYTES, RECORD_BYTES, append, block, filled_to, mark, options};
use crate::seqs;

fn inspected(disk: &SimulatedDisk) -> Inspection {
    inspect(&options(disk).disk, Path::new("/stream")).unwrap()
}

fn try_repair(disk: &SimulatedDisk) -> Result<Repair, StoreError> {
    repair(
        &options(disk).disk,
        Path::new("/stream"),
        Path::new("/kept/stream"),
    )
}

/// Checks that each file of `before` is either unchanged or has a copy.
fn assert_kept(disk: &SimulatedDisk, before: &BTreeMap<PathBuf, Vec<u8>>) {
    let after = disk.files();
    for (path, bytes) in before {
        assert!(after.values().any(|kept| kept == bytes), "{path:?} is gone");
    }
}

/// Repairs a damaged store of ten messages, and checks that it loses exactly `lost`.
fn assert_repair_loses(disk: &SimulatedDisk, lost: &[RangeInclusive<u64>]) {
    let left: Vec<u64> = (1..=10)
        .filter(|seq| !lost.iter().any(|lost| lost.contains(seq)))
        .collect();
    let before = disk.files();
    let refused = Store::open(options(disk), None).err().unwrap();
    let seen = inspected(disk);
    assert_eq!(seen.damage, Some(refused.to_string()));
    assert_eq!((seen.n_messages, seen.last_seq), (left.len() as u64, 10));
    assert_eq!(disk.files(), before);

    let repaired = try_repair(disk).unwrap();
    assert_eq!(
        (repaired.n_kept, &repaired.lost[..]),
        (seen.n_messages, lost)
    );
    let disk = disk.after_power_loss(&mut Random::from_seed(1));
    assert_kept(&disk, &before);

    let store = Store::open(options(&disk), None).unwrap();
    assert_eq!(seqs(&store, None), left);
    append(&store, 11, b"next");
    store.close().unwrap();
    assert_eq!(inspected(&disk).damage, None);
}

#[test]
fn a_changed_byte_costs_at_most_its_message() {
    for (number, n_records) in [(1, 4), (2, 4), (3, 2)] {
        for at in (0..HEADER_BYTES + n_records * RECORD_BYTES).step_by(7) {
            let disk = filled_to(10);
            disk.corrupt(&block(number), |bytes| bytes[at] ^= 0x10);
            let record_idx = at.checked_sub(HEADER_BYTES).map(|at| at / RECORD_BYTES);
            let seq = record_idx.map(|record_idx| number * 4 - 3 + record_idx as u64);
            assert_repair_loses(&disk, seq.map(|seq| seq..=seq).as_slice());
        }
    }
}

#[test]
fn a_cut_block_costs_what_was_behind_the_cut() {
    for (number, last) in [(1, 4), (2, 8), (3, 10)] {
        for (n_bytes, n_left) in [(0, 0), (30, 0), (64, 0), (164, 1), (200, 1)] {
            let disk = filled_to(10);
            disk.corrupt(&block(number), |bytes| bytes.truncate(n_bytes));
            let lost = number * 4 - 3 + n_left..=last;
            assert_repair_loses(&disk, &[lost]);
        }
    }
}

#[test]
fn deleted_blocks_cost_their_messages_and_no_sequence_is_used_again() {
    let cases: [(&[u64], &[RangeInclusive<u64>]); 2] =
        [(&[1, 3], &[1..=4, 9..=10]), (&[1, 2, 3], &[1..=10; 1])];
    for (deleted, lost) in cases {
        let disk = filled_to(10);
        for number in deleted {
            disk.remove_file(&block(*number)).unwrap();
        }
        assert_repair_loses(&disk, lost);
    }
}

#[test]
fn a_folder_without_a_mark_is_repaired_too() {
    let disk = filled_to(10);
    disk.remove_file(&mark()).unwrap();
    disk.sync_folder(Path::new("/stream")).unwrap();
    disk.corrupt(&block(1), |bytes| bytes[HEADER_BYTES] ^= 1);
    disk.corrupt(&block(3), |bytes| bytes[HEADER_BYTES] ^= 1);
    assert_repair_loses(&disk, &[1..=1, 9..=9]);
}

#[test]
fn an_interrupted_repair_can_be_run_again_and_keeps_the_originals() {
    for n in 1.. {
        let disk = filled_to(10);
        disk.open(&mark(), Open::Write).unwrap().sync().unwrap();
        disk.corrupt(&block(1), |bytes| bytes[HEADER_BYTES] ^= 1);
        disk.corrupt(&block(3), |bytes| {
            bytes.truncate(HEADER_BYTES + RECORD_BYTES)
        });
        let before = disk.files();
        disk.fail(Fault::always(Operation::AnyWrite, "", 5).nth(n));
        if try_repair(&disk).is_ok() {
            assert!(n > 10);
            break;
        }

        let disk = disk.after_power_loss(&mut Random::from_seed(n));
        assert_eq!(try_repair(&disk).unwrap().n_kept, 8, "n {n}");
        assert_kept(&disk, &before);
        assert_eq!(
            Store::open(options(&disk), None).unwrap().totals().last_seq,
            10
        );
    }
}

#[test]
fn an_undamaged_store_is_left_alone_even_with_a_torn_write() {
    let disk = filled_to(10);
    disk.corrupt(&block(3), |bytes| bytes.extend([7; 30]));
    let before = disk.files();
    disk.fail(Fault::always(Operation::AnyWrite, "", 30));

    let expected = Inspection {
        n_messages: 10,
        first_seq: 1,
        last_seq: 10,
        subjects: vec!["s".to_owned()],
        damage: None,
    };
    assert_eq!(inspected(&disk), expected);
    assert_eq!(
        try_repair(&disk),
        Ok(Repair {
            n_kept: 10,
            lost: Vec::new()
        })
    );
    assert_eq!(disk.files(), before);

    disk.fail(Fault::always(Operation::Read, "2.blk", 5));
    assert!(matches!(try_repair(&disk), Err(StoreError::Read { .. })));
}

#[test]
fn an_inspection_lists_at_most_65_subjects() {
    let disk = SimulatedDisk::default();
    let store = Store::open(options(&disk), None).unwrap();
    for seq in 1..=70 {
        crate::append(&store, seq, &format!("s.{seq}"));
    }
    store.close().unwrap();
    assert_eq!(inspected(&disk).subjects.len(), 65);
}
