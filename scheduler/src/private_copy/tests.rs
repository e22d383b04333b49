//! Tests of what comes back from a private copy. `tests/builds/explore_files.rs` compares the calls on it
//! with those on real files.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

use super::{Access, Intent, Obstacle, PrivateCopy, Scope, write_back};
use crate::private_folder::{CopyRequest, Expected, Keeping, PrivateFolder, remove_all};
use crate::random::Random;
use crate::sys::{coarse_date_ns, files};

/// A project with the files `a`, `b` and `d/c`, each of which holds its name, and a private copy of it.
struct Subject {
    top: PathBuf,
    copy: PrivateCopy,
    /// The files that the explored executions have updated, if not the same.
    expected: Option<Expected>,
}

impl Subject {
    fn new(name: &str) -> Subject {
        let temporary = std::env::temp_dir().canonicalize().unwrap();
        let top = temporary.join(format!("private-copy-{}-{name}", std::process::id()));
        for folder in ["project/d", "folder", "interlock-tmp"] {
            fs::create_dir_all(top.join(folder)).unwrap();
        }
        for name in ["a", "b", "d/c", "../outside"] {
            fs::write(top.join("project").join(name), name).unwrap();
        }
        // Files are dated by a coarse clock.
        let started_ns = UNIX_EPOCH.elapsed().unwrap().as_nanos() as u64;
        while coarse_date_ns() <= started_ns {}
        let request = CopyRequest {
            folder: top.join("folder"),
            project: top.join("project"),
            target: top.join("project/target"),
            intermediates: top.join("project/target"),
            replaced: top.join("replaced"),
            started_ns,
            keeping: Keeping::Now,
            ..CopyRequest::default()
        };
        let copy = PrivateCopy::new(request, &top.join("interlock-tmp"), false).unwrap();
        Subject {
            top,
            copy,
            expected: None,
        }
    }

    fn real(&self, name: &str) -> PathBuf {
        self.top.join("project").join(name)
    }

    fn private(&mut self, name: &str, intent: Intent) -> PathBuf {
        let (base, path, follows) = (&self.real(""), Path::new(name), !intent.concerns_entry());
        let paths = self.copy.redirect(
            1,
            &[Access {
                base,
                path,
                intent,
                follows,
            }],
        );
        paths.unwrap().remove(0).unwrap_or_else(|| self.real(name))
    }

    /// Changes `a`, and moves the texts of `b` and `d/c` to `new` and `e/f`.
    fn change_everything(&mut self) {
        fs::write(self.private("a", Intent::Write), "a of the test").unwrap();
        fs::remove_file(self.private("b", Intent::Remove)).unwrap();
        fs::remove_file(self.private("d/c", Intent::Remove)).unwrap();
        fs::create_dir(self.private("e", Intent::Create)).unwrap();
        for (name, text) in [("e/f", "d/c"), ("new", "b")] {
            fs::write(self.private(name, Intent::Create), text).unwrap();
        }
    }

    fn write_back(&mut self) -> Result<PathBuf, Obstacle> {
        let changes = self.copy.changes();
        let expected = self.expected.take().unwrap_or_else(|| Expected {
            updated: changes.updated().map(Path::to_owned).collect(),
            ..Expected::default()
        });
        write_back(&mut self.copy, &changes, &expected)
    }

    /// Returns the texts of the user's files, with `-` for a missing one.
    fn texts(&self) -> [String; 5] {
        let strays = self.real("").read_dir().unwrap().flatten();
        let strays = strays.filter(|file| file.file_name().to_string_lossy().starts_with('.'));
        assert_eq!(strays.count(), 0);
        ["a", "b", "d/c", "e/f", "new"]
            .map(|name| fs::read_to_string(self.real(name)).unwrap_or("-".into()))
    }
}

impl Drop for Subject {
    fn drop(&mut self) {
        PrivateFolder::at(&self.top.join("folder")).clear();
        remove_all(&self.top);
    }
}

const BEFORE: [&str; 5] = ["a", "b", "d/c", "-", "-"];
const AFTER: [&str; 5] = ["a of the test", "-", "-", "d/c", "b"];

#[test]
fn all_changes_come_back_and_the_old_versions_are_saved() {
    let mut subject = Subject::new("all");
    subject.change_everything();
    assert_eq!(subject.texts(), BEFORE);
    let saved = subject.write_back().unwrap();
    assert_eq!(subject.texts(), AFTER);
    for name in ["a", "b", "d/c"] {
        assert_eq!(fs::read_to_string(saved.join(name)).unwrap(), name);
    }
}

#[test]
fn nothing_comes_back_once_the_user_has_written_one_path() {
    for (name, is_before_the_test) in [
        ("a", true),
        ("a", false),
        ("b", false),
        ("new", false),
        ("e", false),
    ] {
        let mut subject = Subject::new("written");
        if !is_before_the_test {
            subject.change_everything();
        }
        fs::write(subject.real(name), "mine").unwrap();
        if is_before_the_test {
            subject.change_everything();
        }
        let before = subject.texts();
        assert!(subject.write_back().is_err(), "{name}");
        assert_eq!(subject.texts(), before);
        assert_eq!(fs::read_to_string(subject.real(name)).unwrap(), "mine");
    }
}

#[test]
fn nothing_comes_back_while_a_file_is_open() {
    let mut subject = Subject::new("open");
    subject.change_everything();
    let _server = File::options()
        .append(true)
        .open(subject.real("b"))
        .unwrap();
    assert_eq!(subject.write_back(), Err(Obstacle::Open(subject.real("b"))));
    assert_eq!(subject.texts(), BEFORE);
}

#[test]
fn nothing_comes_back_without_a_change_outside_the_project() {
    let mut subject = Subject::new("outside");
    subject.change_everything();
    fs::write(subject.private("../outside", Intent::Write), "backup").unwrap();
    let outside = subject.top.join("outside");
    assert_eq!(
        subject.write_back(),
        Err(Obstacle::Beyond(outside.clone(), Scope::Outside))
    );
    assert_eq!(subject.texts(), BEFORE);
    assert_eq!(fs::read_to_string(outside).unwrap(), "../outside");
}

#[test]
fn nothing_comes_back_without_a_file_in_a_dropped_place() {
    let mut subject = Subject::new("leftover");
    fs::create_dir(subject.real("target")).unwrap();
    fs::write(subject.real("target/older"), "last archive").unwrap();
    for name in ["target/new", "target/older"] {
        subject.change_everything();
        fs::write(subject.private(name, Intent::WriteOrCreate), "archive").unwrap();
        assert!(
            matches!(subject.write_back(), Err(Obstacle::Beyond(..))),
            "{name}"
        );
        assert_eq!(subject.texts(), BEFORE);
        subject.copy.reset();
    }
}

#[test]
fn nothing_comes_back_if_a_file_has_come_or_gone_since_the_search() {
    let mut subject = Subject::new("unexpected");
    subject.change_everything();
    subject.expected = Some(Expected::default());
    assert_eq!(
        subject.write_back(),
        Err(Obstacle::Unexpected(subject.real("a")))
    );
    assert_eq!(subject.texts(), BEFORE);

    let mut subject = Subject::new("stashed");
    subject.private("d", Intent::Read);
    subject.expected = Some(Expected {
        updated: [subject.real("a")].into(),
        inputs: subject.copy.inputs(),
    });
    fs::remove_file(subject.real("d/c")).unwrap();
    fs::write(subject.private("a", Intent::Write), "index").unwrap();
    assert_eq!(
        subject.write_back(),
        Err(Obstacle::Changed(subject.real("d/c")))
    );
}

#[test]
fn nothing_comes_back_once_something_that_was_only_read_has_changed() {
    for (read, written) in [
        ("../outside", "../outside"),
        ("free", "free"),
        ("d", "d/mine"),
    ] {
        let mut subject = Subject::new("read");
        let (base, path) = (&subject.real(""), Path::new(read));
        let access = Access {
            base,
            path,
            intent: Intent::Read,
            follows: true,
        };
        assert_eq!(subject.copy.redirect(1, &[access]).is_ok(), read != "free");
        subject.change_everything();
        fs::write(subject.real(written), "mine").unwrap();
        let changed = subject.real(read).canonicalize().unwrap();
        assert_eq!(subject.write_back(), Err(Obstacle::Changed(changed)));
        assert_eq!(subject.texts(), BEFORE);
    }
}

#[test]
fn nothing_comes_back_from_a_source_that_was_edited_after_the_start() {
    for name in ["lib.rs", "../sibling.rs"] {
        let mut subject = Subject::new("source");
        fs::write(subject.real(name), "half done").unwrap();
        subject.private(name, Intent::Inspect);
        subject.change_everything();
        let source = subject.real(name).canonicalize().unwrap();
        assert_eq!(subject.write_back(), Err(Obstacle::Changed(source)));
    }
}

#[test]
fn nothing_comes_back_after_a_change_to_a_hard_link() {
    let mut subject = Subject::new("linked");
    fs::hard_link(subject.real("a"), subject.real("mirror")).unwrap();
    fs::remove_file(subject.private("a", Intent::Remove)).unwrap();
    assert_eq!(
        subject.write_back(),
        Err(Obstacle::Linked(subject.real("a")))
    );
}

#[test]
fn nothing_comes_back_while_a_file_that_was_read_is_locked() {
    let mut subject = Subject::new("locked");
    subject.private("b", Intent::Read);
    fs::write(subject.private("a", Intent::Write), "reset").unwrap();
    let server = File::open(subject.real("b")).unwrap();
    files::lock_for_reading(&server);
    assert_eq!(subject.write_back(), Err(Obstacle::Open(subject.real("b"))));
}

#[test]
fn nothing_comes_back_after_a_listing_that_has_missed_a_new_file() {
    let mut subject = Subject::new("listing");
    subject.copy.processes.insert(std::process::id() as i32);
    let _listing = subject.private("d", Intent::Read).read_dir().unwrap();
    fs::write(subject.private("d/new", Intent::Create), "").unwrap();
    assert_eq!(
        subject.write_back(),
        Err(Obstacle::Stale(subject.real("d")))
    );
}

#[test]
fn nothing_comes_back_after_a_lock_that_was_taken_on_the_real_file() {
    for name in ["d", "../outside"] {
        let mut subject = Subject::new("split-lock");
        subject.private(name, Intent::Lock);
        subject.change_everything();
        assert!(
            matches!(subject.write_back(), Err(Obstacle::Stale(_))),
            "{name}"
        );
    }
}

#[test]
fn an_updated_file_is_newer_than_a_build_beside_the_run() {
    let mut subject = Subject::new("dated");
    subject.change_everything();
    let built = std::time::SystemTime::now();
    subject.write_back().unwrap();
    assert!(subject.real("a").metadata().unwrap().modified().unwrap() >= built);
}

#[test]
fn no_folder_is_moved_even_if_it_is_made_again() {
    let mut subject = Subject::new("rotated");
    fs::rename(
        subject.private("d", Intent::Move),
        subject.private("e", Intent::Replace),
    )
    .unwrap();
    fs::create_dir(subject.private("d", Intent::Create)).unwrap();
    assert_eq!(
        subject.write_back(),
        Err(Obstacle::Directory(subject.real("d")))
    );
}

#[test]
fn no_file_is_deleted() {
    for name in ["b", "empty", "link"] {
        let mut subject = Subject::new("deleted");
        fs::write(subject.real("empty"), "").unwrap();
        std::os::unix::fs::symlink("a", subject.real("link")).unwrap();
        fs::remove_file(subject.private(name, Intent::Remove)).unwrap();
        assert_eq!(
            subject.write_back(),
            Err(Obstacle::Deleted(subject.real(name)))
        );
    }
}

#[test]
fn no_folder_is_removed() {
    let mut subject = Subject::new("folder");
    subject.change_everything();
    fs::remove_dir(subject.private("d", Intent::Remove)).unwrap();
    assert_eq!(
        subject.write_back(),
        Err(Obstacle::Directory(subject.real("d")))
    );
    assert_eq!(subject.texts(), BEFORE);
}

#[test]
fn the_store_seems_empty_and_nothing_comes_back_once_it_was_cleaned() {
    let mut subject = Subject::new("cleaned");
    subject.change_everything();
    let shadow = subject.private(".", Intent::Read);
    let root = shadow.parent().unwrap();
    let listed = subject.private(root.to_str().unwrap(), Intent::Read);
    assert_eq!(listed.read_dir().unwrap().count(), 0);

    for file in [root, &shadow]
        .iter()
        .flat_map(|folder| folder.read_dir().unwrap())
    {
        let _ = fs::remove_file(file.unwrap().path());
    }
    assert!(subject.write_back().is_err());
    assert!(!subject.copy.store.is_intact());
    assert_eq!(subject.texts(), BEFORE);
}

#[test]
fn a_moved_file_keeps_its_attributes() {
    let mut subject = Subject::new("moved");
    File::open(subject.real("b"))
        .unwrap()
        .set_modified(UNIX_EPOCH)
        .unwrap();
    let tags = [(b"user.tags\0".to_vec(), b"mine".to_vec())];
    files::set_extended_attributes(&File::open(subject.real("b")).unwrap(), &tags);
    let tags = files::extended_attributes(&File::open(subject.real("b")).unwrap());
    subject.copy.request.started_ns = u64::MAX;

    let source = subject.private("b", Intent::Move);
    fs::rename(source, subject.private("d/c", Intent::Replace)).unwrap();
    subject.write_back().unwrap();
    assert_eq!(subject.texts(), ["a", "-", "b", "-", "-"]);
    assert_eq!(
        files::extended_attributes(&File::open(subject.real("d/c")).unwrap()),
        tags
    );
    assert_eq!(
        subject.real("d/c").metadata().unwrap().modified().unwrap(),
        UNIX_EPOCH
    );
}

#[test]
fn a_file_that_is_moved_back_or_repaired_is_unchanged() {
    let mut subject = Subject::new("repaired");
    for (from, to) in [("d", "x"), ("x", "d")] {
        let source = subject.private(from, Intent::Move);
        fs::rename(source, subject.private(to, Intent::Replace)).unwrap();
    }
    for text in ["damage", "a"] {
        fs::write(subject.private("a", Intent::Write), text).unwrap();
    }
    assert_eq!(subject.copy.changes().updated().count(), 0);
}

#[test]
fn a_new_time_comes_back_beside_an_update() {
    let mut subject = Subject::new("touched");
    fs::write(subject.private("a", Intent::Write), "index").unwrap();
    let touched = File::open(subject.private("b", Intent::SetAttributes)).unwrap();
    touched.set_modified(UNIX_EPOCH).unwrap();
    subject.write_back().unwrap();
    assert_eq!(
        subject.real("b").metadata().unwrap().modified().unwrap(),
        UNIX_EPOCH
    );
}

#[test]
fn a_writer_at_any_moment_of_the_write_back_loses_nothing() {
    let mut first = Subject::new("timed");
    first.change_everything();
    let started = Instant::now();
    first.write_back().unwrap();
    let duration_ns = started.elapsed().min(Duration::from_millis(20)).as_nanos() as usize;

    let mut random = Random(96);
    for round in 0..300 {
        let mut subject = Subject::new("race");
        subject.change_everything();
        let (path, saves) = (
            subject.real(random.among(&["a", "b", "new"])),
            random.one_in(2),
        );
        let delay = Duration::from_nanos(random.below(duration_ns) as u64);
        let saved = subject.top.join("saved");
        let has_written_back = std::thread::scope(|scope| {
            scope.spawn(|| {
                std::thread::sleep(delay);
                let written = if saves { &saved } else { &path };
                let mut file = File::options()
                    .append(true)
                    .create(true)
                    .open(written)
                    .unwrap();
                file.write_all(b" mine").unwrap();
                drop(file);
                fs::rename(written, &path).unwrap_or_else(|error| assert!(!saves, "{error}"));
            });
            subject.write_back().is_ok()
        });

        let text = fs::read_to_string(&path).unwrap();
        assert!(text.ends_with(" mine"), "round {round}: {text}");
        let expected = if has_written_back { AFTER } else { BEFORE };
        for (found, expected) in subject.texts().iter().zip(expected) {
            assert!(
                found == expected || *found == text,
                "round {round}: {found}"
            );
        }
    }
}
