//! Test helpers that create temporary workspaces and run the command in them.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use super::target_folder;

/// A function with a `reentrant-lock` finding.
pub(crate) const TWICE: &str =
    "pub fn twice(m: &std::sync::Mutex<u8>) { let a = m.lock(); let b = m.lock(); }\n";

/// A temporary directory for one test, removed on drop.
pub(crate) struct Scratch(pub(crate) PathBuf);

impl Scratch {
    pub(crate) fn new(name: &str) -> Scratch {
        let folder =
            std::env::temp_dir().join(format!("interlock-cli-{}-{name}", std::process::id()));
        let _ = std::fs::remove_dir_all(&folder);
        std::fs::create_dir_all(&folder).unwrap();
        Scratch(folder)
    }

    /// Like [`Scratch::new`], but this thread's commands then build in a [`target_folder`]. Cargo tells
    /// packages of one name apart only by the times of their files, so an earlier one must not be used again.
    pub(crate) fn with_warm_target(name: &str) -> Scratch {
        target_folder::lease();
        Scratch::new(name)
    }

    /// Returns a directory with the same path in every run. Only its builds are left from the last one.
    pub(crate) fn lasting(name: &str) -> Scratch {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR"))
            .join("model")
            .join(name);
        target_folder::remove_all_but(&folder, |name| name == "target");
        Scratch(folder)
    }

    pub(crate) fn write(&self, path: &str, text: impl AsRef<[u8]>) -> &Scratch {
        let file = self.0.join(path);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, text).unwrap();
        self
    }

    /// Copies a folder of `fixtures` here, without its builds. Its dependencies on this
    /// repository's crates get absolute paths.
    pub(crate) fn with_fixture(self, name: &str) -> Scratch {
        let fixture = root().join("fixtures").join(name);
        let mut unvisited = vec![fixture.clone()];
        while let Some(path) = unvisited.pop() {
            let relative = path.strip_prefix(&fixture).unwrap().to_str().unwrap();
            match relative {
                "target" => {}
                "Cargo.toml" | "manifest.toml" => {
                    let repository = format!("{}/", root().display()).replace('\\', "/");
                    let manifest = std::fs::read_to_string(&path).unwrap();
                    self.write("Cargo.toml", manifest.replace("../../", &repository));
                }
                _ if path.is_dir() => {
                    unvisited.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
                }
                _ => _ = self.write(relative, std::fs::read(&path).unwrap()),
            }
        }
        self
    }

    /// Writes a package whose `src/lib.rs` contains `text`.
    pub(crate) fn package(&self, text: &str) -> &Scratch {
        self.write(
            "Cargo.toml",
            "[package]\nname = \"sample\"\nedition = \"2021\"\n[workspace]\n",
        );
        self.write("src/lib.rs", text)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

pub(crate) struct Run {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) err: String,
}

/// Returns `cargo interlock`. All tests share one build of the scheduler.
pub(crate) fn command() -> Command {
    let scheduler = Path::new(env!("CARGO_TARGET_TMPDIR")).join("scheduler");
    let mut command = Command::new(env!("CARGO_BIN_EXE_cargo-interlock"));
    command
        .arg("interlock")
        .env("NO_COLOR", "1")
        // The tests expect the searches of one scale, whatever their own is.
        .env_remove("INTERLOCK_SCALE")
        .env("INTERLOCK_SCHEDULER_DIR", scheduler)
        .envs(target_folder::leased().map(|folder| ("CARGO_TARGET_DIR", folder)));
    command
}

pub(crate) fn interlock_in(folder: &Path, arguments: &[&str]) -> Run {
    interlock_with(folder, &[], arguments)
}

/// Runs the command with more environment variables.
pub(crate) fn interlock_with(
    folder: &Path,
    variables: &[(&str, &Path)],
    arguments: &[&str],
) -> Run {
    let output: Output = command()
        .args(arguments)
        .current_dir(folder)
        .env("CI", "1")
        .env("COLUMNS", "100")
        .envs(variables.iter().copied())
        .output()
        .unwrap();
    Run {
        code: output.status.code().unwrap(),
        out: String::from_utf8(output.stdout).unwrap(),
        err: String::from_utf8(output.stderr).unwrap(),
    }
}

pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

pub(crate) fn check_fixture(name: &str, arguments: &[&str]) -> Run {
    let manifest = format!("fixtures/{name}/Cargo.toml");
    interlock_in(
        root(),
        &[&["check", "--manifest-path", &manifest], arguments].concat(),
    )
}

pub(crate) fn findings(run: &Run) -> Vec<serde_json::Value> {
    let lines = run
        .out
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    lines.filter(|line| line["reason"] == "finding").collect()
}

impl Scratch {
    pub(crate) fn run(&self, arguments: &[&str]) -> Run {
        interlock_in(&self.0, arguments)
    }

    pub(crate) fn git(&self, arguments: &[&str]) -> String {
        let settings = [
            "-c",
            "user.name=test",
            "-c",
            "user.email=test@example.com",
            "-c",
            "commit.gpgsign=false",
        ];
        let output = Command::new("git")
            .args(settings)
            .args(arguments)
            .current_dir(&self.0)
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Commits everything except the target directory, and returns the commit id.
    pub(crate) fn commit(&self) -> String {
        self.write(".gitignore", "target\n")
            .git(&["init", "-q", "-b", "main"]);
        self.git(&["add", "-A"]);
        self.git(&["commit", "-q", "-m", "change"]);
        self.git(&["rev-parse", "HEAD"])
    }
}

impl Run {
    /// Asserts the exit code, and that stdout or stderr contains `text`.
    #[track_caller]
    pub(crate) fn assert_exit(&self, code: i32, text: &str) -> &Run {
        let all = format!("{}{}", self.out, self.err);
        assert!(
            self.code == code && all.contains(text),
            "exit code {}, expected {code} and {text:?}:\n{all}",
            self.code
        );
        self
    }
}
