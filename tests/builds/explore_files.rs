//! Tests that exploring leaves the user's files as `cargo test` would. The tests that it explores are
//! generated: each changes a folder of its own, and ends in some way at some point.

mod scripts;
mod tree;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use serde_json::Value;

use self::scripts::{End, Script};
use self::tree::{Tree, plant};
use super::harness::{Run, Scratch, command, interlock_with};
use super::processes::{descendants, freeze_when, is_alive, signal_to, wait_until};

/// The tests that are written by hand.
const CASES: &str = include_str!("../../fixtures/isolation/src/files.rs");

/// A package with the generated tests.
struct Subject {
    scratch: Scratch,
    scripts: Vec<Script>,
}

/// The checks share one build, and must not run at once.
#[test]
fn the_users_files_survive() {
    let is_full = std::env::var("INTERLOCK_SCALE").is_ok_and(|scale| scale == "full");
    let mut random = SmallRng::seed_from_u64(77);
    let subject = Subject::new(scripts::draw(&mut random, if is_full { 400 } else { 30 }));

    subject.check_endings();
    subject.check_signals(&mut random, if is_full { 60 } else { 6 });
    subject.check_next_start_after_a_kill();
    subject.check_what_cannot_be_kept();
    if cfg!(target_arch = "x86_64") {
        subject.check_backup_after("fails_after_a_raw_call");
        subject.check_backup_after("fails_after_a_raw_write");
    }
    subject.check_large_snapshots();
    subject.check_repairs();
    subject.check_another_writer();

    // On another file system, a removed file can be neither linked nor moved.
    let journals = tempfile::tempdir_in("/dev/shm").unwrap();
    let link = subject.path("target/interlock/undo");
    std::fs::remove_dir_all(&link).unwrap();
    std::os::unix::fs::symlink(journals.path(), link).unwrap();
    subject.check_endings();
    subject.check_signals(&mut random, if is_full { 60 } else { 3 });
}

impl Subject {
    fn new(scripts: Vec<Script>) -> Subject {
        let scratch = Scratch::new("explore-files");
        let tests = String::from_iter(scripts.iter().map(Script::source));
        scratch.package(&format!("{CASES}\n{tests}"));
        std::fs::create_dir(scratch.0.join("tmp")).unwrap();
        Subject { scratch, scripts }
    }

    /// After failures, hangs, cuts and faults each folder is as it was. A test that passes has changed
    /// it once.
    fn check_endings(&self) {
        let mut expected = Vec::new();
        for script in &self.scripts {
            let folder = self.path("data").join(&script.name);
            plant(&folder);
            if script.end == End::Passes {
                let elsewhere = self.path("plain");
                plant(&elsewhere.join("data").join(&script.name));
                self.run_plainly(&script.name, &elsewhere);
                expected.push(Tree::of(&elsewhere.join("data").join(&script.name)));
            } else {
                expected.push(Tree::of(&folder));
            }
        }

        let run = self.explore("script_ --faults=io --executions=8 --steps=200000 --format=json");
        let lines = run
            .out
            .lines()
            .map(|line| serde_json::from_str(line).unwrap());
        let results =
            BTreeMap::from_iter(lines.map(|line: Value| (line["path"].to_string(), line)));
        let mut n_faults = 0;
        for (script, expected) in self.scripts.iter().zip(expected) {
            let result = &results[&format!("{:?}", script.name)];
            assert_eq!(result["outcome"], script.end.outcome(), "{result}");
            n_faults += usize::from(
                result["fault_search"]["executions"].as_u64() > Some(0)
                    && result["outcome"] == "ok",
            );
            let mut found = Tree::of(&self.path("data").join(&script.name));
            if script.end == End::Passes {
                found.forget_times_like(&expected);
            }
            assert_eq!(found, expected, "{}\n{}", script.source(), run.err);
        }
        assert!(n_faults > 0);
        assert!(!run.err.contains("put back"), "{}", run.err);
        assert_eq!(self.path("tmp").read_dir().unwrap().count(), 0);
    }

    /// A signal at any moment ends all the command's processes, and the folder is as it was.
    fn check_signals(&self, random: &mut SmallRng, n_rounds: usize) {
        let folder = self.path("data/restless");
        let kept = self.path("target/interlock/undo/kept");
        for round in 0..n_rounds {
            plant(&folder);
            let before = Tree::of(&folder);
            let _ = std::fs::remove_dir_all(&kept);
            let mut child = self.start("restless --executions=100000000");
            wait_until(|| !folder.join("a").exists());
            let processes = descendants(child.id());
            std::thread::sleep(Duration::from_micros(random.gen_range(0..20_000)));
            // A terminal signals the whole group.
            let (signal, target) = [("INT", "-"), ("KILL", ""), ("KILL", "-")][round % 3];
            signal_to(signal, &[format!("{target}{}", child.id())]);
            child.wait().unwrap();
            if signal == "KILL" {
                wait_until(|| !processes.iter().any(|process| is_alive(*process)));
            }
            // After a kill in the middle of a write, the bytes could be anyone's. Both versions stay.
            if !kept.exists() {
                assert_eq!(Tree::of(&folder), before, "round {round}");
            }
        }
    }

    /// If nothing is left to put the files back, the next command does. It spares the user's edits.
    fn check_next_start_after_a_kill(&self) {
        let folder = self.path("data/stays");
        for is_edited in [false, true] {
            plant(&folder);
            let before = Tree::of(&folder);
            let mut child = self.start("stays_changed --steps=9000000000000");
            let processes = freeze_when(child.id(), || folder.join("done").exists());
            signal_to("KILL", &processes);
            child.wait().unwrap();
            wait_until(|| !processes.iter().any(|process| is_alive(*process)));
            assert_ne!(Tree::of(&folder), before);
            // A container's restart does this.
            std::fs::remove_dir_all(self.path("tmp")).unwrap();
            std::fs::create_dir(self.path("tmp")).unwrap();

            if !is_edited {
                self.explore("--no-run").assert_exit(0, "are put back");
                assert_eq!(Tree::of(&folder), before);
                continue;
            }
            for name in ["a", "b", "new"] {
                std::fs::write(folder.join(name), "the user's later work").unwrap();
            }
            let run = self.explore("--no-run");
            for name in ["a", "b", "new"] {
                assert_eq!(
                    self.scratch.read(&format!("data/stays/{name}")),
                    "the user's later work"
                );
            }
            let copies = run
                .err
                .lines()
                .filter_map(|line| line.split_once("the test is in "));
            let mut old =
                Vec::from_iter(copies.map(|(_, copy)| std::fs::read_to_string(copy).unwrap()));
            old.sort();
            assert_eq!(old, ["text of a", "text of b"], "{}", run.err);
            assert_eq!(self.scratch.read("data/stays/d/c"), "text of d/c");
        }
    }

    fn check_what_cannot_be_kept(&self) {
        let large = std::fs::File::create(self.path("large")).unwrap();
        large.set_len(1 << 30).unwrap();
        drop(large);
        self.explore("truncates_a_large_file")
            .assert_exit(4, "large, which is too large to copy");
        assert_eq!(self.path("large").metadata().unwrap().len(), 1 << 30);

        self.scratch.write("lent", "the only copy");
        let run = self.explore("lends_a_file_to_a_program");
        run.assert_exit(
            1,
            "warning: `lends_a_file_to_a_program` starts another program",
        );
        let (_, kept) = run.err.split_once("are kept in ").unwrap();
        let copy = Path::new(kept.lines().next().unwrap()).join("1/lent");
        assert_eq!(std::fs::read_to_string(copy).unwrap(), "the only copy");

        std::fs::remove_dir_all(self.path("tmp")).unwrap();
        std::fs::create_dir(self.path("tmp")).unwrap();
    }

    /// The backup of a test that changes a file unseen is kept, and one note names it.
    fn check_backup_after(&self, test: &str) {
        self.scratch.write("raw", "the only copy");
        let run = self.explore(test);
        let output = format!("{}{}", run.err, run.out);
        assert_eq!(output.matches("are kept in ").count(), 1, "{output}");
        let (_, kept) = run.err.split_once("are kept in ").unwrap();
        let backup = self.scratch.0.canonicalize().unwrap().join("raw.bak");
        let copy = format!("{}/1{}", kept.lines().next().unwrap(), backup.display());
        assert_eq!(std::fs::read_to_string(copy).unwrap(), "the only copy");
    }

    /// The change of a passing test stays, however late in a file it is.
    fn check_large_snapshots(&self) {
        for name in ["large", "large.twin"] {
            let file = std::fs::File::create(self.path(name)).unwrap();
            file.set_len((16 << 20) + 3).unwrap();
        }
        for (test, name) in [
            ("updates_the_end", "large"),
            ("exchanges_large_files", "large.twin"),
        ] {
            self.explore(test).assert_exit(0, "ok");
            assert!(self.scratch.read(name).ends_with("new"), "{test}");
        }
    }

    /// A test's own repair of a file is not undone, and what a failure leaves does not hide its race.
    fn check_repairs(&self) {
        let files = ["a", "b", "c", "d", "e", "f"].map(|name| format!("data/repairs/{name}"));
        self.scratch.write("data/snapshot", "old");
        for (test, code, text) in [
            ("repairs_what_a_program", 1, "FAILED"),
            ("repairs_what_a_raw_call", 1, "should show it"),
            ("repairs_in_a_detached_thread", 0, "ok"),
            ("moves_back_in_a_detached_thread", 0, "ok"),
            ("locks_a_folder_for_a_program", 1, "FAILED"),
        ] {
            for file in &files {
                self.scratch.write(file, "the user's");
            }
            let run = self.explore(test);
            run.assert_exit(code, text);
            // What looks like damage may be the user's own edit.
            if test == "repairs_what_a_raw_call" && cfg!(target_arch = "x86_64") {
                let warning = run.err.lines().find(|line| line.contains("repairs/b held"));
                let (_, copy) = warning.unwrap().split_once(" is now in ").unwrap();
                assert_eq!(std::fs::read_to_string(copy).unwrap(), "th");
            }
            for file in &files {
                assert_eq!(self.scratch.read(file), "the user's", "{test}: {file}");
            }
        }
        assert!(!self.path("pid").exists());
        assert_eq!(self.scratch.read("data/snapshot"), "new");
        std::fs::remove_dir_all(self.path("tmp")).unwrap();
        std::fs::create_dir(self.path("tmp")).unwrap();
    }

    fn check_another_writer(&self) {
        self.scratch.write("shared", "old");
        let mut child = self.start("shares_a_file --steps=9000000000000");
        let processes = freeze_when(child.id(), || self.path("opened").exists());
        self.scratch.write("shared", "the user's work");
        signal_to("CONT", &processes);
        wait_until(|| self.path("written").exists());
        signal_to("INT", &[format!("-{}", child.id())]);
        child.wait().unwrap();

        assert!(self.scratch.read("shared").starts_with("the user's work"));
        let kept = self.path("target/interlock/undo/kept").read_dir().unwrap();
        let mut copies =
            kept.map(|folder| std::fs::read_to_string(folder.unwrap().path().join("shared")));
        assert!(copies.any(|copy| copy.is_ok_and(|text| text == "old")));

        let _writer = std::fs::File::create(self.path("shared")).unwrap();
        self.explore("shares_a_file")
            .assert_exit(4, "shared, which another process writes to");
    }

    fn path(&self, name: &str) -> PathBuf {
        self.scratch.0.join(name)
    }

    fn explore(&self, arguments: &str) -> Run {
        let line = format!("test --explore {arguments}");
        let variables = [
            ("TMPDIR", self.path("tmp")),
            ("CARGO_TARGET_DIR", self.path("target")),
        ];
        let variables = variables
            .each_ref()
            .map(|(name, path)| (*name, path.as_path()));
        interlock_with(
            &self.scratch.0,
            &variables,
            &Vec::from_iter(line.split(' ')),
        )
    }

    fn start(&self, arguments: &str) -> Child {
        let mut command = command();
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        command
            .args(format!("test --explore {arguments}").split(' '))
            .current_dir(&self.scratch.0)
            .env("TMPDIR", self.path("tmp"))
            .env("CARGO_TARGET_DIR", self.path("target"))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap()
    }

    /// Runs a test without the tool, on the files in `folder`.
    fn run_plainly(&self, name: &str, folder: &Path) {
        let binary = self.path("plain-tests");
        if !binary.exists() {
            let mut rustc = Command::new("rustc");
            rustc
                .args(["--test", "--edition=2021", "src/lib.rs", "-o"])
                .arg(&binary);
            assert!(
                rustc
                    .current_dir(&self.scratch.0)
                    .status()
                    .unwrap()
                    .success()
            );
        }
        let temporary = tempfile::tempdir_in(&self.scratch.0).unwrap();
        let mut test = Command::new(binary);
        test.args(["--exact", name])
            .current_dir(folder)
            .env("TMPDIR", temporary.path());
        assert!(test.output().unwrap().status.success());
    }
}
