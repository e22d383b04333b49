//! Tests that the journals of 0.3.0 are recovered. A journal names its files by their inodes, so none can be
//! stored here: these tests write the bytes that the release wrote.

#![cfg(unix)]
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs::{self, File, Metadata};
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use interlock_undo::internal::{Journal, KeptFile};
use tempfile::TempDir;

/// The numbers of the kinds of entry.
const CREATED: u64 = 1;
const WRITING: u64 = 3;
const REMOVING: u64 = 5;
const JOURNAL: &str = "target/interlock/undo/0.journal";

/// Returns a project in which a killed test has overwritten `a`, removed `b` and created `new`.
fn killed() -> (TempDir, PathBuf) {
    let top = tempfile::tempdir().unwrap();
    let project = top.path().canonicalize().unwrap().join("project");
    let journal = project.join(JOURNAL);
    fs::create_dir_all(journal.join("copies")).unwrap();
    File::create(journal.join("kept")).unwrap();
    let mut entries = File::create(journal.join("entries")).unwrap();
    let stamps = File::create(journal.join("stamps")).unwrap();

    for (kind, name) in [(WRITING, "a"), (REMOVING, "b"), (CREATED, "new")] {
        let (path, copy) = (project.join(name), journal.join("copies").join(name));
        fs::write(&path, if kind == CREATED { "" } else { name }).unwrap();
        let other = if kind == CREATED {
            Path::new("")
        } else {
            &copy
        };
        entries.write_all(&entry(kind, &path, other)).unwrap();
        match kind {
            REMOVING => fs::rename(&path, &copy).unwrap(),
            _ => {
                if kind == WRITING {
                    fs::copy(&path, &copy).unwrap();
                }
                fs::write(&path, "of the test").unwrap();
                let [inode, birth, size, time] = state(&path.metadata().unwrap());
                let stamp = [inode, birth, size, time].map(u64::to_ne_bytes);
                stamps
                    .write_all_at(stamp.as_flattened(), inode % (1 << 16) * 32)
                    .unwrap();
            }
        }
    }
    (top, project)
}

fn state(file: &Metadata) -> [u64; 4] {
    let birth = file.created().map_or(0, |time| {
        time.duration_since(UNIX_EPOCH).unwrap().as_nanos()
    });
    let time = file
        .modified()
        .unwrap()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_nanos();
    [
        file.ino(),
        birth.try_into().unwrap(),
        file.len(),
        time.try_into().unwrap(),
    ]
}

fn entry(kind: u64, path: &Path, other: &Path) -> Vec<u8> {
    let file = path.metadata().unwrap();
    let [inode, birth, size, time] = state(&file);
    let [mode, user, group] = [file.mode(), file.uid(), file.gid()].map(u64::from);
    let [path, other] = [path, other].map(|own| own.as_os_str().as_bytes());
    let [n_path, n_other] = [path, other].map(|own| own.len() as u64);
    let header = [
        kind, inode, birth, mode, user, group, size, time, 0, 0, 0, n_path, n_other,
    ];
    [header.map(u64::to_ne_bytes).as_flattened(), path, other].concat()
}

/// Recovers a project. Returns its texts, with `-` for a missing file, and those of the kept copies.
fn recover(project: &Path) -> ([String; 3], Vec<String>) {
    let journal = Journal::at(&project.join(JOURNAL));
    journal.recover().unwrap();
    let text = |path: &Path| fs::read_to_string(path).unwrap_or("-".to_owned());
    let mut copies = Vec::from_iter(journal.kept_files().unwrap().iter().map(|kept| match kept {
        KeptFile::Older { copy, .. } | KeptFile::Doubtful(copy) => text(copy),
    }));
    copies.sort();
    (
        ["a", "b", "new"].map(|name| text(&project.join(name))),
        copies,
    )
}

#[test]
fn the_files_are_put_back() {
    let (_top, project) = killed();
    let (texts, copies) = recover(&project);
    assert_eq!(texts, ["a", "b", "-"]);
    assert!(copies.is_empty());
}

#[test]
fn later_work_stays_and_the_old_content_is_kept() {
    let (_top, project) = killed();
    for name in ["a", "b", "new"] {
        fs::write(project.join(name), "the user's later work").unwrap();
    }
    let (texts, copies) = recover(&project);
    assert_eq!(texts, ["the user's later work"; 3]);
    assert_eq!(copies, ["a", "b"]);
}

#[cfg(target_os = "linux")]
#[test]
fn a_file_that_a_process_has_open_for_writing_stays() {
    let (_top, project) = killed();
    let _server = File::options()
        .append(true)
        .open(project.join("a"))
        .unwrap();
    let (texts, copies) = recover(&project);
    assert_eq!(texts, ["of the test", "b", "-"]);
    assert_eq!(copies, ["a"]);
}

#[test]
fn a_moved_project_is_recovered_in_its_new_place() {
    let (_top, project) = killed();
    let moved = project.with_file_name("moved");
    fs::rename(&project, &moved).unwrap();
    assert_eq!(recover(&moved).0, ["a", "b", "-"]);
    assert!(!project.exists());
}
