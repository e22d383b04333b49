//! Tests the side effects of a run: it starts only `cargo metadata --no-deps`, writes only in the
//! target directory, and has no network code. Each detector is also tested on a violation.
//! `tests/builds/connections.rs` watches the system calls.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use cargo_metadata::{DependencyKind, MetadataCommand};

const SOURCE: &str = "
use std::sync::Mutex;
pub struct Depot { shelf: Mutex<u32> }
impl Depot {
    pub fn count(&self) -> u32 { let first = self.shelf.lock().unwrap(); *first + *self.shelf.lock().unwrap() }
}
";

/// A sandbox directory with a workspace, home, temporary and working directories, and wrapper
/// programs that log their use.
struct Sandbox(PathBuf);

impl Sandbox {
    fn new(name: &str) -> Sandbox {
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR"))
            .join(format!("sandbox-{}-{name}", std::process::id()));
        let _ = std::fs::remove_dir_all(&folder);
        let sandbox = Sandbox(folder);
        for part in ["home", "tmp", "work", "bin", "tree/src"] {
            std::fs::create_dir_all(sandbox.0.join(part)).unwrap();
        }
        std::fs::write(sandbox.0.join("tree/src/lib.rs"), SOURCE).unwrap();
        let manifest =
            "[package]\nname = \"sample\"\nversion = \"0.1.0\"\nedition = \"2021\"\n[workspace]\n";
        std::fs::write(sandbox.0.join("tree/Cargo.toml"), manifest).unwrap();
        for program in ["cargo", "rustc", "git", "sh"] {
            sandbox.program(program);
        }
        sandbox
    }

    /// Installs a wrapper that logs its parent process and arguments. The `cargo` and `rustc`
    /// wrappers then run the real program.
    fn program(&self, name: &str) {
        let real = match name {
            "cargo" => env!("CARGO"),
            "rustc" => "rustc",
            _ => "true",
        };
        let path = std::env::var("PATH").unwrap_or_default();
        let log = self.0.join("log");
        let script = format!(
            "#!/bin/sh\necho \"$PPID {name} $*\" >> '{}'\nPATH='{path}' exec {real} \"$@\"\n",
            log.to_string_lossy()
        );
        let file = self.0.join("bin").join(name);
        // A file that is open for writing cannot run. If this process wrote it, a child that
        // another test is starting could keep it open.
        let write = r#"printf %s "$0" > "$1" && chmod +x "$1""#;
        let status = Command::new("sh")
            .args(["-c", write, &script])
            .arg(file)
            .status();
        assert!(status.unwrap().success());
    }

    fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let mut command = Command::new(program);
        command
            .current_dir(self.0.join("work"))
            .env("HOME", self.0.join("home"))
            .env("TMPDIR", self.0.join("tmp"))
            .env("PATH", self.0.join("bin"))
            .env("CARGO", self.0.join("bin/cargo"))
            .env("CARGO_HOME", self.0.join("home/.cargo"))
            .env("CARGO_TARGET_DIR", self.0.join("tree/target"))
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Runs `check` and returns its exit code and process id.
    fn check(&self) -> (Option<i32>, u32) {
        let mut command = self.command(env!("CARGO_BIN_EXE_cargo-interlock"));
        let child = command
            .args(["interlock", "check", "-q", "--manifest-path"])
            .arg(self.manifest())
            .spawn()
            .unwrap();
        let id = child.id();
        (child.wait_with_output().unwrap().status.code(), id)
    }

    fn manifest(&self) -> PathBuf {
        self.0.join("tree/Cargo.toml")
    }

    /// Returns the logged commands that the process `id` started.
    fn started_by(&self, id: u32) -> Vec<String> {
        let log = std::fs::read_to_string(self.0.join("log")).unwrap_or_default();
        let of_it = |line: &str| line.strip_prefix(&format!("{id} ")).map(str::to_owned);
        log.lines().filter_map(of_it).collect()
    }

    /// Returns every file in the sandbox with its contents, except the log and the target
    /// directory.
    fn files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let mut files = BTreeMap::new();
        collect(&self.0, &mut files);
        let target = self.0.join("tree/target");
        files.retain(|file, _| *file != self.0.join("log") && !file.starts_with(&target));
        files
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

fn collect(folder: &Path, into: &mut BTreeMap<PathBuf, Vec<u8>>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect(&path, into);
        } else {
            into.insert(path.clone(), std::fs::read(&path).unwrap());
        }
    }
}

#[test]
fn the_only_process_is_cargo_metadata() {
    let sandbox = Sandbox::new("process");
    let (code, id) = sandbox.check();
    assert_eq!(code, Some(1), "the finding of the example is there");
    let started = sandbox.started_by(id);
    let is_metadata =
        |line: &String| line.starts_with("cargo metadata ") && line.contains("--no-deps");
    assert!(
        started.len() == 1 && started.iter().all(is_metadata),
        "{started:?}"
    );
}

#[test]
fn the_log_shows_every_program_that_is_started() {
    let sandbox = Sandbox::new("logged");
    for program in ["git", "sh"] {
        assert!(
            sandbox
                .command(sandbox.0.join("bin").join(program))
                .status()
                .unwrap()
                .success()
        );
    }
    let started = sandbox.started_by(std::process::id());
    assert_eq!(
        started.iter().map(|line| line.trim()).collect::<Vec<_>>(),
        ["git", "sh"]
    );
}

#[test]
fn nothing_is_written_outside_the_target_folder() {
    let sandbox = Sandbox::new("files");
    let before = sandbox.files();
    assert_eq!(sandbox.check().0, Some(1));
    assert_eq!(changed(&before, &sandbox.files()), Vec::<PathBuf>::new());
    assert!(
        sandbox.0.join("tree/target").exists(),
        "the facts were kept, so the run could write"
    );
    for folder in ["home", "tmp", "work", "tree/src"] {
        std::fs::write(sandbox.0.join(folder).join("planted"), "").unwrap();
    }
    std::fs::write(sandbox.manifest(), "").unwrap();
    assert_eq!(
        changed(&before, &sandbox.files()).len(),
        5,
        "the comparison sees new and changed files"
    );
}

fn changed(
    before: &BTreeMap<PathBuf, Vec<u8>>,
    after: &BTreeMap<PathBuf, Vec<u8>>,
) -> Vec<PathBuf> {
    let differs = |file: &&PathBuf| before.get(*file) != after.get(*file);
    let mut all: Vec<&PathBuf> = before.keys().chain(after.keys()).filter(differs).collect();
    all.sort();
    all.dedup();
    all.into_iter().cloned().collect()
}

#[test]
fn no_package_that_is_built_in_knows_the_network() {
    let lock =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.lock")).unwrap();
    let built_in = packages_under("cargo-interlock", &lock);
    assert!(built_in.len() > 20, "{built_in:?}");
    assert_eq!(network_packages(&built_in), Vec::<String>::new());
    // The engine uses sockets, which shows that this check can detect a network package.
    assert_ne!(
        network_packages(&packages_under("interlock-engine", &lock)),
        Vec::<String>::new()
    );
}

/// Returns the normal and build dependencies of each member of the workspace.
fn dependencies_of_members() -> BTreeMap<String, Vec<String>> {
    let mut command = MetadataCommand::new();
    command.current_dir(env!("CARGO_MANIFEST_DIR")).no_deps();
    let members = command.exec().unwrap().packages.into_iter();
    members
        .map(|member| {
            let built_in = (member.dependencies.into_iter())
                .filter(|dependency| dependency.kind != DependencyKind::Development)
                .map(|dependency| dependency.name);
            (member.name.to_string(), built_in.collect())
        })
        .collect()
}

/// Returns `root` and all its transitive dependencies in a lock file.
fn packages_under(root: &str, lock: &str) -> BTreeSet<String> {
    let lock: toml::Table = lock.parse().unwrap();
    let packages = lock["package"].as_array().unwrap();
    let mut dependencies: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for package in packages {
        let listed = package
            .get("dependencies")
            .and_then(toml::Value::as_array)
            .into_iter()
            .flatten();
        // A dependency may be listed as `name version`. All versions count as one package.
        let names = listed.filter_map(|name| name.as_str()?.split(' ').next());
        dependencies
            .entry(package["name"].as_str().unwrap())
            .or_default()
            .extend(names);
    }
    // The lock file also lists what only a member's tests use.
    let members = dependencies_of_members();
    for (member, built_in) in &members {
        dependencies.insert(member, built_in.iter().map(String::as_str).collect());
    }

    let (mut found, mut waiting) = (BTreeSet::new(), vec![root]);
    while let Some(name) = waiting.pop() {
        if found.insert(name.to_owned()) {
            waiting.extend(dependencies.get(name).into_iter().flatten());
        }
    }
    found
}

fn network_packages(packages: &BTreeSet<String>) -> Vec<String> {
    const KNOWN: [&str; 10] = [
        "async-std",
        "curl",
        "hyper",
        "mio",
        "native-tls",
        "reqwest",
        "rustls",
        "socket2",
        "tokio",
        "ureq",
    ];
    packages
        .iter()
        .filter(|name| KNOWN.contains(&name.as_str()))
        .cloned()
        .collect()
}
