//! The settings of a recorded process, from its environment and from the file of lock names.

use std::env;
use std::panic::Location;
use std::path::PathBuf;
use std::sync::LazyLock;

pub(crate) const TESTS_VARIABLE: &str = "INTERLOCK_RECORDS_TESTS";
const HANG_AFTER_VARIABLE: &str = "INTERLOCK_HANG_AFTER_MS";
const HANG_AFTER_MS: u64 = 30_000;

pub(crate) static SETTINGS: LazyLock<Settings> = LazyLock::new(Settings::read);

pub(crate) struct Settings {
    /// The folder of the record, or `None` if nothing is recorded.
    pub(crate) folder: Option<PathBuf>,
    pub(crate) is_test: bool,
    /// The time after which the user takes a wait for a hang.
    pub(crate) chosen_hang_after_ms: Option<u64>,
    pub(crate) held_over_ms: Option<u64>,
    /// The source's digest, the workspace's root, and a line `FILE:LINE:COLUMN\tNAME` for each site.
    /// It ends in `\tstatic` if the lock is part of a static.
    names: String,
}

impl Settings {
    fn read() -> Settings {
        // Without `/proc`, a program knows its file only from its first argument.
        let beside = env::current_exe()
            .ok()
            .or_else(|| env::args_os().next().map(PathBuf::from))
            .unwrap_or_default()
            .with_extension("interlock");
        // A test's child with a cleared environment must not write into the user's tree.
        let is_deployed = beside.exists()
            || !beside
                .ancestors()
                .any(|path| path.join("interlock-runtime").exists());
        let folder =
            env::var_os("INTERLOCK_RECORD").or(is_deployed.then(|| "interlock-record".into()));
        let is_build_script = env::var_os("CARGO_CFG_TARGET_OS").is_some();
        // An empty path is an error, which turns the recorder off.
        let folder = folder
            .filter(|_| !is_build_script)
            .and_then(|path| std::path::absolute(path).ok());

        let mut files = folder.iter().map(|path| path.join("names")).chain([beside]);
        let names = files.find_map(|file| std::fs::read_to_string(file).ok());
        Settings {
            folder,
            is_test: env::var_os(TESTS_VARIABLE).is_some(),
            chosen_hang_after_ms: number(HANG_AFTER_VARIABLE),
            held_over_ms: number("INTERLOCK_HELD_OVER_MS"),
            names: names.unwrap_or_default(),
        }
    }

    pub(crate) fn hang_after_ms(&self) -> u64 {
        self.chosen_hang_after_ms.unwrap_or(HANG_AFTER_MS)
    }

    pub(crate) fn ends_hung_tests(&self) -> bool {
        self.is_test && self.chosen_hang_after_ms.is_some()
    }

    pub(crate) fn source_digest(&self) -> &str {
        self.names.lines().next().unwrap_or_default()
    }

    pub(crate) fn root(&self) -> Option<&str> {
        self.names.lines().nth(1)
    }

    /// Returns the analyser's name for the lock that is taken at a location.
    pub(crate) fn name_at(&self, at: &Location<'_>) -> Option<&str> {
        self.line_of(at)?.split('\t').next()
    }

    pub(crate) fn is_static_at(&self, at: &Location<'_>) -> bool {
        self.line_of(at)
            .is_some_and(|line| line.ends_with("\tstatic"))
    }

    fn line_of(&self, at: &Location<'_>) -> Option<&str> {
        let key = format!("{at}\t").replace('\\', "/");
        self.names.lines().find_map(|line| line.strip_prefix(&key))
    }
}

fn number(variable: &str) -> Option<u64> {
    env::var(variable).ok()?.trim().parse().ok()
}
