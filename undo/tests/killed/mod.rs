//! A project that a killed command of 0.3.0 has left. A journal names its files by their inodes, so none can be
//! stored here: this module writes the bytes that the release wrote.

use std::fs::{self, File, Metadata};
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use tempfile::TempDir;

/// The numbers of the kinds of entry.
const CREATED: u64 = 1;
const WRITING: u64 = 3;
const REMOVING: u64 = 5;
pub(crate) const JOURNAL: &str = "target/interlock/undo/0.journal";

/// Returns a project in which a killed test has overwritten `a`, removed `b` and created `new`.
pub(crate) fn project() -> (TempDir, PathBuf) {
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
    let [path, other] = [path, other].map(|name| name.as_os_str().as_bytes());
    let [n_path, n_other] = [path, other].map(|name| name.len() as u64);
    let header = [
        kind, inode, birth, mode, user, group, size, time, 0, 0, 0, n_path, n_other,
    ];
    [header.map(u64::to_ne_bytes).as_flattened(), path, other].concat()
}
