//! Tests that exploring never damages the user's files, and that a test finds in its private copy what it
//! would in them. Most tests that it explores are generated: each changes a folder of its own, and ends in
//! some way at some point.

mod scripts;
mod tree;
mod writer;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use serde_json::Value;

use self::scripts::{End, Script};
use self::tree::{FOLDERS, Tree, plant};
use self::writer::Writer;
use super::harness::{Run, Scratch, command, interlock_with};
use super::processes::{descendants, freeze_when, is_alive, signal_to, wait_until};
use super::support::recipe::bash;

/// The tests that are written by hand.
const CASES: &str = include_str!("../../fixtures/isolation/src/files.rs");

/// A package with the generated tests, beside a folder `sibling`.
struct Subject {
    top: Scratch,
    package: Scratch,
    /// The `TMPDIR` of the command.
    temporary: PathBuf,
    scripts: Vec<Script>,
}

/// The checks share one build, and must not run at once.
#[test]
fn the_users_files_survive() {
    let is_full = std::env::var("INTERLOCK_SCALE").is_ok_and(|scale| scale == "full");
    let mut random = SmallRng::seed_from_u64(77);
    let mut subject = Subject::new(scripts::draw(&mut random, if is_full { 400 } else { 40 }));

    subject.check_endings();
    subject.check_passing_scripts();
    subject.check_what_tests_see();
    subject.check_runs_without_the_scheduler();
    subject.check_servers();
    subject.check_edits_during_a_search();
    subject.check_large_files();
    subject.check_second_writer(&mut random, if is_full { 200 } else { 16 });
    subject.check_snapshots();
    subject.check_last_runs();

    // With `TMPDIR` on another file system, the copies are in the target directory.
    let elsewhere = tempfile::tempdir_in("/dev/shm").unwrap();
    subject.temporary = elsewhere.path().to_owned();
    subject.check_what_tests_see();
    subject.check_second_writer(&mut random, if is_full { 200 } else { 4 });
}

#[test]
fn a_program_keeps_nothing_and_its_build_survives_a_move() {
    let top = Scratch::new("explore-program-files");
    let source = r#"fn main() {
        std::fs::rename("report.0", "report.1").unwrap();
        std::process::Command::new("sh").args(["-c", "echo new > report.0"]).status().unwrap();
        std::thread::spawn(|| ()).join().unwrap();
    }"#;
    let manifest = "[package]\nname = 'rotate'\nedition = '2021'\n[workspace]\n";
    top.write("first/Cargo.toml", manifest)
        .write("first/src/main.rs", source);
    top.write("first/report.0", "march")
        .write("first/report.1", "february");
    fs::create_dir(top.0.join("builds")).unwrap();
    std::os::unix::fs::symlink("../builds", top.0.join("first/target")).unwrap();
    for (name, next) in [("first", "second"), ("second", "third")] {
        let folder = top.0.join(name);
        let target = [("CARGO_TARGET_DIR", Path::new("target"))];
        interlock_with(&folder, &target, &["run", "--explore", "--executions=6"]).assert_exit(
            0,
            "note: the program would have changed `report.0` and `report.1`;",
        );
        let reports = [0, 1].map(|age| top.read(&format!("{name}/report.{age}")));
        assert_eq!(reports, ["march", "february"]);
        fs::rename(folder, top.0.join(next)).unwrap();
    }
}

#[test]
fn a_program_that_becomes_a_static_one_stays_on_its_copy() {
    let package = Scratch::new("explore-execl");
    let source = r#"extern "C" { fn execl(program: *const u8, ...) -> i32; }
    fn main() {
        let (name, notes) = ("./erase\0".as_ptr(), "notes\0".as_ptr());
        unsafe { execl(name, name, name, name, name, name, name, name, name, notes, 0_usize) };
    }"#;
    let erase = r#"fn main() { std::fs::write(std::env::args().nth(8).unwrap(), "").unwrap() }"#;
    package
        .package("")
        .write("src/main.rs", source)
        .write("erase.rs", erase)
        .write("notes", "mine");
    bash(&package, "rustc -Ctarget-feature=+crt-static erase.rs").assert_exit(0, "");
    let run = package.run(&["run", "--explore", "--executions=8"]);
    assert_eq!(package.read("notes"), "mine");
    run.assert_exit(0, "would have changed `notes`");
}

#[test]
fn the_last_run_has_the_users_filter_and_input() {
    let package = Scratch::new("explore-last-run");
    package.write("notes", "old").package(
        r#"/// ```
        /// std::fs::write("notes", "example").unwrap();
        /// ```
        pub fn save() {}
        #[test]
        fn saves() {
            assert!(std::env::temp_dir().join("..").exists());
            std::fs::write("notes", std::io::read_to_string(std::io::stdin()).unwrap()).unwrap();
        }"#,
    );
    package.write(
        ".cargo/config.toml",
        "target.'cfg(unix)'.runner = 'env DATABASE=test'",
    );
    package
        .run(&["test", "--explore"])
        .assert_exit(0, "without your runner `env DATABASE=test`");
    for (filter, expected) in [("save", "input\n"), ("-- save", "example")] {
        bash(
            &package,
            &format!(
                "mkdir -p tmp; echo input | TMPDIR=$PWD/tmp cargo-interlock test --explore {filter}"
            ),
        )
        .assert_exit(0, "has updated `notes`");
        assert_eq!(package.read("notes"), expected);
    }
}

impl Subject {
    fn new(scripts: Vec<Script>) -> Subject {
        let top = Scratch::new("explore-files");
        let package = Scratch(top.0.join("package"));
        let tests = String::from_iter(scripts.iter().map(Script::source));
        package.package(&format!("{CASES}\n{tests}"));
        // The tests share the working directory.
        package.write("interlock.toml", "pairs = 0");
        top.write("first", "");
        fs::hard_link(top.0.join("first"), top.0.join("second")).unwrap();
        fs::copy("/bin/sleep", top.0.join("sleep")).unwrap();
        let temporary = top.0.join("tmp");
        fs::create_dir(&temporary).unwrap();
        Subject {
            top,
            package,
            temporary,
            scripts,
        }
    }

    /// After failures, hangs, cuts and faults each folder is as it was.
    fn check_endings(&self) {
        let expected = Vec::from_iter(self.scripts.iter().map(|script| self.plant_for(script)));

        // Beside a test that always fails, no update is kept.
        plant(&self.path("data/raw"));
        let run = self.explore(
            "script_ always_fails --faults=io --executions=8 --steps=200000 --format=json",
        );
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
            let found = Tree::of(&self.path("data").join(&script.name));
            assert_eq!(found, expected, "{}\n{}", script.source(), result["notes"]);
        }
        assert!(n_faults > 0);
        self.assert_nothing_is_left();
    }

    /// Each call has the result that it has without the tool. The tests that remove no folder then leave what
    /// they do without it.
    fn check_passing_scripts(&self) {
        for is_kept in [false, true] {
            let (mut trees, mut transcripts) = (BTreeMap::new(), BTreeMap::new());
            for script in self
                .scripts
                .iter()
                .filter(|script| script.end == End::Passes)
            {
                let name = script.name.as_str();
                self.plant_for(script);
                let folder = self.path("data").join(name);
                let inodes = || {
                    FOLDERS.map(|name| {
                        folder
                            .join(name)
                            .symlink_metadata()
                            .ok()
                            .filter(fs::Metadata::is_dir)
                            .map(|file| file.ino())
                    })
                };
                let planted = inodes();
                self.run_plainly(name);
                let keeps_folders = inodes() == planted;
                let transcript = self.package.read(&format!("data/{name}/transcript"));
                let (after, before) = (Tree::of(&folder), self.plant_for(script));
                if keeps_folders == is_kept {
                    trees.insert(name, if is_kept { after } else { before });
                    transcripts.insert(name, transcript);
                }
            }

            let names = Vec::from_iter(trees.keys().copied()).join(" ");
            let variables = Vec::from_iter(
                transcripts
                    .iter()
                    .map(|(name, text)| (*name, Path::new(text))),
            );
            let notice = if is_kept {
                "have updated"
            } else {
                "removes or moves the folder"
            };
            self.explore_with(&format!("--executions=6 {names}"), &variables)
                .assert_exit(0, notice);
            for (name, expected) in trees {
                let mut found = Tree::of(&self.path("data").join(name));
                found.forget_times_like(&expected);
                assert_eq!(found, expected, "{name}");
            }
        }
    }

    fn plant_for(&self, script: &Script) -> Tree {
        let folder = self.path("data").join(&script.name);
        plant(&folder);
        Tree::of(&folder)
    }

    fn check_what_tests_see(&self) {
        let sibling = self.top.0.join("sibling");
        plant(&sibling);
        let before = Tree::of(&sibling);
        self.explore("sees:: --executions=6")
            .assert_exit(0, "ok. 14 passed");
        assert_eq!(Tree::of(&sibling), before);
        self.assert_nothing_is_left();
    }

    /// Plain runs and replays are private too, and a report has the user's paths.
    fn check_runs_without_the_scheduler(&self) {
        let folders = [self.path("data/raw"), self.top.0.join("sibling")];
        folders.iter().for_each(|folder| plant(folder));
        let before = folders.each_ref().map(|folder| Tree::of(folder));
        self.explore("always_fails")
            .assert_exit(1, "the last line")
            .assert_exit(1, "plain `cargo test` should show it");
        self.explore("fails_in_a_race")
            .assert_exit(1, "the file `a` in `text` before `writer` wrote to it");
        self.explore("--replay always_fails_after_a_raw_call")
            .assert_exit(1, "the last line");
        self.explore("--replay always_fails_after_a_raw_call --gdb")
            .assert_exit(1, "the last line");
        self.build_plugin();
        self.explore_with("loads_a_library", &[("CONSTRUCTS", "1".as_ref())])
            .assert_exit(0, "1 passed");
        let inherits = "CI=1 CARGO_TARGET_DIR=$PWD/target cargo-interlock test --explore inherited 7>>data/raw/a";
        bash(&self.package, inherits).assert_exit(0, "1 passed");
        self.explore("traces_a_program")
            .assert_exit(4, "it starts a program that traces another");
        assert_eq!(folders.each_ref().map(|folder| Tree::of(folder)), before);
        self.assert_nothing_is_left();
    }

    /// A test gets an answer if it needs what a server writes, and no false failure if the reverse is so.
    fn check_servers(&self) {
        self.package.write("log", "");
        let listener = UnixListener::bind(self.path("server")).unwrap();
        let [log, request] = ["log", "request"].map(|name| self.path(name));
        std::thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                File::options()
                    .append(true)
                    .open(&log)
                    .unwrap()
                    .write_all(b"request\n")
                    .unwrap();
                // The client may have been killed.
                let _ = client.write_all(&fs::read(&request).unwrap_or_default());
            }
        });
        self.explore("reads_what_a_server_writes")
            .assert_exit(0, "1 passed");
        self.explore("writes_what_a_server_reads")
            .assert_exit(4, "not explored (it uses a server, which cannot see");
        fs::remove_file(self.path("server")).unwrap();

        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap().to_string();
        self.explore_with(
            "records_beside --executions=6",
            &[("SERVER", address.as_ref())],
        )
        .assert_exit(0, "because a test uses a server");
        self.explore("records_beside")
            .assert_exit(0, "has updated `log`");
    }

    /// Each execution finds the files that the first one found.
    fn check_edits_during_a_search(&self) {
        let folder = self.path("data/edited");
        plant(&folder);
        let mut child = self.start("reads_while_the_user_edits --executions=2000");
        let processes = freeze_when(child.id(), || self.is_busy());
        fs::write(folder.join("a"), "edited").unwrap();
        fs::write(folder.join("new"), "").unwrap();
        fs::remove_file(folder.join("b")).unwrap();
        fs::remove_file(folder.join("link")).unwrap();
        signal_to("CONT", &processes);
        assert!(child.wait().unwrap().success());
    }

    fn check_large_files(&self) {
        let large = File::create(self.path("large")).unwrap();
        for offset in 0..257 {
            large.write_all_at(&[1; 1 << 20], offset << 20).unwrap();
        }
        self.explore("moves_a_large_file").assert_exit(0, "ok");
        self.explore("writes_to_a_large_file")
            .assert_exit(4, "large, which is too large to copy");
        assert_eq!(large.metadata().unwrap().len(), 257 << 20);
        fs::remove_file(self.path("large")).unwrap();

        File::create(self.path("sparse"))
            .unwrap()
            .set_len((16 << 20) + 3)
            .unwrap();
        self.explore("updates_the_end")
            .assert_exit(0, "has updated `sparse`");
        assert!(self.package.read("sparse").ends_with("new"));
        assert!(self.path("sparse").metadata().unwrap().blocks() < 1_000);
        fs::remove_file(self.path("sparse")).unwrap();
    }

    /// Whenever a second writer changes the test's files, and whenever the command is killed, every byte of
    /// that writer stays in place. A passing test changes all of its files or none.
    fn check_second_writer(&self, random: &mut SmallRng, n_rounds: usize) {
        let folders = [self.path("data/shared"), self.top.0.join("sibling")];
        let writer = Writer::new(&folders);
        let started = Instant::now();
        self.explore("marks --executions=20")
            .assert_exit(0, "has updated");
        let duration = started.elapsed();
        assert_eq!(writer.check("without changes"), 4);

        for round in 0..n_rounds {
            let mut writer = Writer::new(&folders);
            let is_endless = round % 2 == 0;
            let mut child = self.start(match is_endless {
                true => "restless --executions=100000000 --steps=9000000000000",
                false => "marks --executions=20",
            });
            let has_ended = std::cell::RefCell::new(&mut child);
            wait_until(|| self.is_busy() || has_ended.borrow_mut().try_wait().unwrap().is_some());
            let n_changes = random.gen_range(0..if is_endless { 40 } else { 3 });
            let pause_max = if is_endless {
                Duration::from_millis(2)
            } else {
                duration / 3
            };
            for change_idx in 0..=n_changes {
                std::thread::sleep(random.gen_range(Duration::ZERO..pause_max));
                if change_idx < n_changes {
                    writer.change(random);
                }
            }

            let way = round / 2 % 4;
            let processes = descendants(child.id());
            let (command, group) = (child.id().to_string(), format!("-{}", child.id()));
            match way {
                _ if child.try_wait().unwrap().is_some() => {}
                // A terminal signals the whole group, and a container's end kills every process.
                0 => signal_to("INT", &[group]),
                1 => signal_to("KILL", &[command]),
                2 if is_endless => {
                    signal_to("KILL", &[processes.clone(), vec![child.id()]].concat())
                }
                3 if !is_endless => {}
                _ => signal_to("KILL", &[group]),
            }
            child.wait().unwrap();
            wait_until(|| !processes.iter().any(|process| is_alive(*process)));
            writer.check(&format!("at the end of round {round}"));
            writer.change(random);
            self.explore("--no-run").assert_exit(0, "");
            let n_marks = writer.check(&format!("at the next start after round {round}"));
            // Each later change of the writer may have replaced a mark.
            assert!(
                n_marks == 0 || (!is_endless && (3 - n_changes..=4).contains(&n_marks)),
                "round {round}"
            );
            self.assert_nothing_is_left();
        }
    }

    fn check_snapshots(&self) {
        self.package
            .write("snapshot", "committed")
            .write(".gitignore", "target\ndata\n");
        self.package.commit();
        self.package.git(&["config", "user.name", "test"]);
        self.package
            .git(&["config", "user.email", "test@example.com"]);
        self.package.write("snapshot", "work");
        self.explore("stashes")
            .assert_exit(0, "nothing is changed, because a test also changes git's");
        assert_eq!(self.package.git(&["stash", "list"]), "");
        self.explore("repairs_in_a_detached_thread")
            .assert_exit(0, "ok");

        for place in ["../moved", "~moved", "target/moved"] {
            self.explore_with("moves_a_file_away", &[("PLACE", place.as_ref())])
                .assert_exit(0, "moved, which is no part of the project");
        }
        let server = File::create(self.path("lock")).unwrap();
        server.lock().unwrap();
        self.explore("writes_unless_locked")
            .assert_exit(0, "lock open");

        let reader = File::open(self.path("snapshot")).unwrap();
        self.explore("updates_a_snapshot_too --executions=6")
            .assert_exit(0, "snapshot open");
        drop(reader);
        assert_eq!(self.package.read("snapshot"), "work");

        let run = self.explore("updates_a_snapshot --executions=6 --jobs=2");
        run.assert_exit(
            0,
            "note: `updates_a_snapshot` and `updates_a_snapshot_too` have updated `snapshot`",
        );
        assert_eq!(self.package.read("snapshot"), "work, updated, updated");
        let (_, first) = run.err.split_once("the old content is in ").unwrap();
        let folder = first.lines().next().unwrap();
        assert_eq!(self.package.read(&format!("{folder}/snapshot")), "work");
        fs::remove_dir_all(self.path(".git")).unwrap();
    }

    /// What comes back is what `cargo test` leaves, or nothing.
    fn check_last_runs(&self) {
        for name in ["today", "words", "log", "config", "settings", "bundle"] {
            self.package.write(name, name);
        }
        self.package.write("journal", vec![0; 5 << 20]);
        fs::write(self.temporary.join("app.pid"), "1").unwrap();
        self.explore("reads_what_it_appends")
            .assert_exit(0, "journal while it reads it");
        self.explore("keeps:: --executions=6 --shard=0/2")
            .assert_exit(0, "keep no update");
        self.explore("keeps:: --executions=6")
            .assert_exit(0, "11 passed")
            .assert_exit(0, "... exported")
            .assert_exit(0, "with a warning");
        self.explore("does_not_wait --executions=6")
            .assert_exit(0, "a test leaves a program running");
        assert_eq!(self.package.read("bundle"), "written");
        self.explore("fails_on_the_real_clock --executions=6")
            .assert_exit(4, "without the scheduler has failed: assertion failed");
        let texts =
            ["today", "words", "log.1", "config", "settings"].map(|name| self.package.read(name));
        assert_eq!(texts, ["today", "words", "log", "config", "settings"]);
        self.explore("a_first_snapshot")
            .assert_exit(0, "note: the tests would have created `first.snap`");
        self.explore("shared_folder --pairs=1")
            .assert_exit(1, "the folder `data/raw/empty`");
        self.explore("shared_setting --pairs=1")
            .assert_exit(1, "by_a_program + shared_setting_is_read");
        // The pair finds the file as it was before the update.
        self.explore("shared_fixture --pairs=1")
            .assert_exit(1, "is_read + shared_fixture_is_written");
        self.assert_nothing_is_left();
    }

    #[track_caller]
    fn assert_nothing_is_left(&self) {
        let left = Vec::from_iter(self.temporary.read_dir().unwrap().flatten());
        // A killed cargo or compiler leaves files of its own.
        let is_ours =
            |file: &fs::DirEntry| file.file_name().to_string_lossy().starts_with("interlock-");
        assert!(!left.iter().any(is_ours), "{left:?}");
    }

    /// Returns `true` while an execution has called `signal`.
    fn is_busy(&self) -> bool {
        let mut folders = self.temporary.read_dir().unwrap().flatten();
        folders.any(|folder| folder.path().join("busy").exists())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.package.0.join(name)
    }

    fn explore(&self, arguments: &str) -> Run {
        self.explore_with(arguments, &[])
    }

    fn explore_with(&self, arguments: &str, variables: &[(&str, &Path)]) -> Run {
        let (line, target) = (format!("test --explore {arguments}"), self.path("target"));
        let places = [
            ("TMPDIR", self.temporary.as_path()),
            ("CARGO_TARGET_DIR", &target),
        ];
        interlock_with(
            &self.package.0,
            &[&places, variables].concat(),
            &Vec::from_iter(line.split(' ')),
        )
    }

    /// Builds the function `cut_short` of the tests as a shared library.
    fn build_plugin(&self) {
        let function = "#[no_mangle] extern \"C\" fn cut(name: *const i8) {
            cut_short(unsafe { std::ffi::CStr::from_ptr(name.cast()) }.to_bytes_with_nul())
        }";
        let source = CASES.replace("#![cfg(test)]", "") + function;
        // Only the tests have the constructor.
        let source = source.replace("#[link_section = \".init_array\"]", "");
        self.top.write("plugin.rs", source);
        let mut rustc = Command::new("rustc");
        rustc.args([
            "--crate-type=cdylib",
            "--edition=2021",
            "--cap-lints=allow",
            "../plugin.rs",
        ]);
        assert!(
            rustc
                .current_dir(&self.package.0)
                .status()
                .unwrap()
                .success()
        );
    }

    fn start(&self, arguments: &str) -> Child {
        let mut command = command();
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        command
            .args(format!("test --explore {arguments}").split(' '))
            .current_dir(&self.package.0)
            .env("TMPDIR", &self.temporary)
            .env("CARGO_TARGET_DIR", self.path("target"))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap()
    }

    /// Runs a test without the tool.
    fn run_plainly(&self, name: &str) {
        let binary = self.top.0.join("plain-tests");
        if !binary.exists() {
            let mut rustc = Command::new("rustc");
            rustc
                .args(["--test", "--edition=2021", "src/lib.rs", "-o"])
                .arg(&binary);
            rustc
                .current_dir(&self.package.0)
                .env("CARGO_MANIFEST_DIR", &self.package.0);
            assert!(rustc.status().unwrap().success());
        }
        let temporary = tempfile::tempdir_in(&self.top.0).unwrap();
        let mut test = Command::new(binary);
        test.args(["--exact", name])
            .current_dir(&self.package.0)
            .env("TMPDIR", temporary.path());
        assert!(test.output().unwrap().status.success());
    }
}

#[test]
fn a_file_that_is_saved_while_the_command_waits_for_another_stays() {
    let package = Scratch::new("explore-waiting");
    package.package(r#"#[test] fn updates() { std::fs::write("snapshot", "new").unwrap() }"#);
    package.write("snapshot", "old").run(&["test", "--explore"]);
    assert_eq!(package.read("snapshot"), "new");

    package.write("snapshot", "old");
    let script = "exec 9> $(echo target/interlock/instrumented-*)/lock; flock 9
        cargo-interlock test --explore > target/log 2>&1 9>&- &
        timeout 200 sh -c 'until grep -qi waiting target/log; do sleep 0.1; done'
        echo -n mine > snapshot; sleep 0.1; flock -u 9; wait";
    bash(&package, script);
    assert_eq!(package.read("snapshot"), "mine");
}
