//! Tests that the journals of 0.3.0 are recovered.

#![cfg(unix)]
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod killed;

use std::fs;
use std::path::Path;

use interlock_undo::internal::{Journal, KeptFile};

use self::killed::JOURNAL;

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
    let (_top, project) = killed::project();
    let (texts, copies) = recover(&project);
    assert_eq!(texts, ["a", "b", "-"]);
    assert!(copies.is_empty());
}

#[test]
fn later_work_stays_and_the_old_content_is_kept() {
    let (_top, project) = killed::project();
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
    let (_top, project) = killed::project();
    let _server = fs::File::options()
        .append(true)
        .open(project.join("a"))
        .unwrap();
    let (texts, copies) = recover(&project);
    assert_eq!(texts, ["of the test", "b", "-"]);
    assert_eq!(copies, ["a"]);
}

#[test]
fn a_moved_project_is_recovered_in_its_new_place() {
    let (_top, project) = killed::project();
    let moved = project.with_file_name("moved");
    fs::rename(&project, &moved).unwrap();
    assert_eq!(recover(&moved).0, ["a", "b", "-"]);
    assert!(!project.exists());
}
