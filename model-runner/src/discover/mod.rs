//! Discovers models by listing the tests of the test binaries.

pub(crate) mod guidance;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use cargo_metadata::Package;

use crate::build::TestBinary;
use crate::build::instrument::environment::Environment;
use crate::build::private_run::run_privately;
use crate::process::child::{self, Limits, Liveness, Termination};
use crate::protocol::Description;
use crate::protocol::explore_request::PROGRAM_VARIABLE;
use crate::protocol::subject::{PAIR_SEPARATOR, PROGRAM_PREFIX, Subject, tests_of_pair};
use crate::suite::target_filter::{TargetFilter, TargetKind};
use crate::suite::{ModelKind, Suite};

/// The variable that marks the process of a listing (`scheduler/src/sys/footprint/mod.rs`).
const LISTING_VARIABLE: &str = "INTERLOCK_OVERLAY_LISTING";

/// The suffix of the path of a test that implements the model protocol.
pub(crate) const MODEL_SUFFIX: &str = "::interlock_model";
/// The environment variable that lists the directories of the code under test. A test built with
/// replaced dependencies uses the list to find that code in stack traces.
const SOURCES_VARIABLE: &str = "INTERLOCK_OVERLAY_SOURCES";
/// The environment variable that tells a test process that the model checker does not control all
/// of the tested code.
const PARTLY_REAL_VARIABLE: &str = "INTERLOCK_OVERLAY_PARTLY_REAL";
/// The limits for listing tests. A binary that takes longer does not know `--list` and is doing
/// something else.
pub(crate) const LIST_LIMITS: Limits = Limits {
    time: Duration::from_secs(60),
    silence: Duration::from_secs(60),
    memory_bytes: 1 << 32,
    kept_bytes: 16 << 20,
};

/// The identity of a model: its package, build, binary and path.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ModelId {
    /// The package.
    pub package: String,
    /// The features and cfgs of the build.
    pub suite: String,
    /// The test binary.
    pub binary: String,
    /// The test's path in the binary, without `::interlock_model`.
    pub path: String,
}

impl ModelId {
    /// Returns the name that depends neither on features nor on the other models of a run.
    #[doc(hidden)]
    #[must_use]
    pub fn full_name(&self) -> String {
        format!("{}/{}::{}", self.package, self.binary, self.path)
    }
}

impl std::fmt::Display for ModelId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let ModelId {
            package,
            suite,
            binary,
            path,
        } = self;
        write!(f, "{package}/{binary}[{suite}]::{path}")
    }
}

/// A model that can be run.
#[derive(Clone, Debug)]
pub struct FoundModel {
    /// The identity of the model.
    pub id: ModelId,
    /// The display name: the shortest form of the id that is unique among the models.
    pub name: String,
    /// The kind of test.
    pub kind: ModelKind,
    pub(crate) binary: TestBinary,
    pub(crate) folder: PathBuf,
    pub(crate) package_version: String,
    /// Further variables of the test's process.
    pub(crate) environment: Environment,
    /// The directories of the code under test, if the crate was built with replaced dependencies
    /// (an overlay).
    pub(crate) sources: Vec<PathBuf>,
    /// `true` if the checker does not control all of the source under test.
    pub(crate) is_partly_real: bool,
    /// `true` if the test is marked `#[ignore]`.
    pub(crate) is_ignored: bool,
    /// `true` if the test is run even though it is ignored.
    pub(crate) is_included: bool,
    /// The model's description, if it was read from the source.
    pub(crate) declared: Option<Description>,
    /// `true` for two tests that run together.
    pub(crate) is_pair: bool,
}

impl FoundModel {
    /// Returns a test of the overlay's canary, whose package is in `folder`.
    pub(crate) fn of_canary(binary: &TestBinary, folder: &Path, test: &str) -> FoundModel {
        FoundModel {
            id: ModelId {
                path: test.to_owned(),
                ..ModelId::default()
            },
            name: test.to_owned(),
            kind: ModelKind::Overlaid,
            binary: binary.clone(),
            folder: folder.to_owned(),
            package_version: String::new(),
            environment: Environment::new(),
            sources: Vec::new(),
            is_partly_real: false,
            is_ignored: false,
            is_included: false,
            declared: None,
            is_pair: false,
        }
    }

    /// Returns the pair of this test and a later one of its binary.
    pub(crate) fn paired_with(&self, other: &FoundModel) -> FoundModel {
        let mut pair = self.clone();
        pair.id.path = format!("{}{PAIR_SEPARATOR}{}", self.id.path, other.id.path);
        pair.name = pair.id.full_name();
        pair.is_ignored |= other.is_ignored;
        pair.is_included = true;
        pair.is_pair = true;
        pair
    }

    pub(crate) fn subject(&self) -> Subject {
        match self.binary.program {
            Some(_) => Subject::Program,
            None if self.is_pair => Subject::Pair,
            None => Subject::Test,
        }
    }

    /// Returns `true` if cargo's configuration makes the tests of this binary run one after the other.
    pub(crate) fn runs_alone(&self) -> bool {
        self.binary
            .environment
            .get("RUST_TEST_THREADS")
            .is_some_and(|n_threads| n_threads == "1")
    }

    /// Makes the test run even if it is marked `#[ignore]`.
    pub fn include_ignored(&mut self) {
        self.is_included = true;
    }

    /// Returns `true` if `name` is the model's whole name, path or id.
    #[must_use]
    pub fn is_called(&self, name: &str) -> bool {
        self.name == name
            || self.id.path == name
            || self.id.full_name() == name
            || self.id.to_string() == name
    }

    /// Returns `true` if the test is marked `#[ignore]`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_ignored(&self) -> bool {
        self.is_ignored
    }

    /// Returns `true` if the canary of the test's build has failed, so that a pass means nothing.
    #[doc(hidden)]
    #[must_use]
    pub fn has_failed_canary(&self) -> bool {
        self.binary.misfit.is_some()
    }

    /// Returns the test's binary.
    #[doc(hidden)]
    #[must_use]
    pub fn executable(&self) -> &Path {
        &self.binary.executable
    }

    /// Returns cargo's option that selects the test's target.
    #[doc(hidden)]
    #[must_use]
    pub fn target_filter(&self) -> TargetFilter {
        match self.binary.kind {
            TargetKind::Lib => TargetFilter::Kind(TargetKind::Lib),
            kind => TargetFilter::Named(kind, self.binary.name.clone()),
        }
    }

    /// Returns the package's folder, or for a program that of the user, as in cargo.
    pub(crate) fn working_directory(&self) -> &Path {
        if self.binary.program.is_some() {
            Path::new(".")
        } else {
            &self.folder
        }
    }

    /// Returns the command that runs only this model, as `cargo test` would.
    pub(crate) fn command(&self) -> Command {
        let path = match self.kind {
            ModelKind::Interlock => format!("{}{MODEL_SUFFIX}", self.id.path),
            ModelKind::OwnTest | ModelKind::Overlaid => self.id.path.clone(),
        };
        let mut command = self.binary.command();
        match &self.binary.program {
            Some(arguments) => command
                .args(arguments)
                .env(PROGRAM_VARIABLE, self.binary.name.replace('-', "_")),
            None if self.is_pair => command
                .arg("--exact")
                .args(path.split(PAIR_SEPARATOR))
                .args(["--nocapture", "--test-threads=2"]),
            None => command.args(["--exact", &path, "--nocapture", "--test-threads=1"]),
        };
        command
            .args(self.is_ignored.then_some("--include-ignored"))
            .current_dir(self.working_directory());
        command
            .envs(&self.environment)
            .env("CARGO_MANIFEST_DIR", &self.folder)
            .env("CARGO_PKG_NAME", &self.id.package);
        command.env("CARGO_PKG_VERSION", &self.package_version);
        if let Ok(sources) = std::env::join_paths(&self.sources)
            && !sources.is_empty()
        {
            command.env(SOURCES_VARIABLE, sources);
        }
        if self.is_partly_real {
            command.env(PARTLY_REAL_VARIABLE, "1");
        }
        command
    }
}

/// The models found in the test binaries.
#[derive(Clone, Debug, Default)]
pub struct Discovery {
    /// The models, sorted by id.
    pub models: Vec<FoundModel>,
    /// The binaries that were expected to contain models but contain none, with the reason.
    pub empty: Vec<EmptyBinary>,
    /// The number of test binaries that were listed.
    pub n_binaries: usize,
}

/// A test binary that should contain a model but contains none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EmptyBinary {
    /// The package.
    pub package: String,
    /// The features and cfgs of the build.
    pub suite: String,
    /// The test binary.
    pub binary: String,
    /// The reason, such as what the binary listed instead.
    pub cause: String,
}

/// The tests of one test target.
pub(crate) struct Listed {
    /// The test binary. It has only a name if the tests were read from the source.
    pub(crate) binary: TestBinary,
    /// The tests, or the reason why the binary did not list them.
    pub(crate) tests: Result<Vec<ListedTest>, String>,
}

/// One test of a test target.
pub(crate) struct ListedTest {
    pub(crate) path: String,
    pub(crate) is_ignored: bool,
    /// The description of the test's model, if it was read from the source.
    pub(crate) description: Option<Description>,
}

impl Discovery {
    /// Returns the pair with this full name, if both its tests exist.
    #[doc(hidden)]
    #[must_use]
    pub fn pair(&self, name: &str) -> Option<FoundModel> {
        let [first, second] =
            tests_of_pair(name)?.map(|name| self.models.iter().find(|test| test.name == name));
        Some(first?.paired_with(second?))
    }

    /// Adds the models among a target's tests, or the reason why it has none.
    pub(crate) fn add(&mut self, package: &Package, suite: &Suite, listed: Listed) {
        let binary = listed.binary.name.clone();
        self.add_as(package, suite, &binary, listed);
    }

    /// Like [`Discovery::add`], with `binary` as the target's name in the ids.
    pub(crate) fn add_as(
        &mut self,
        package: &Package,
        suite: &Suite,
        binary: &str,
        listed: Listed,
    ) {
        self.n_binaries += 1;
        if let Some(cause) = cause_of_emptiness(suite, &listed) {
            self.empty.push(EmptyBinary {
                package: suite.package.clone(),
                suite: suite.label(),
                binary: binary.to_owned(),
                cause,
            });
        }

        let overlaid = suite.overlaid.clone().unwrap_or_default();
        for test in listed.tests.unwrap_or_default() {
            let Some(path) = model_path(&test.path, suite.kind) else {
                continue;
            };
            self.models.push(FoundModel {
                id: ModelId {
                    package: suite.package.clone(),
                    suite: suite.label(),
                    binary: binary.to_owned(),
                    path: path.to_owned(),
                },
                name: String::new(),
                kind: suite.kind,
                binary: listed.binary.clone(),
                folder: folder(package, suite),
                package_version: package.version.to_string(),
                environment: Environment::new(),
                sources: overlaid.sources.clone(),
                is_partly_real: overlaid.is_partly_real,
                is_ignored: test.is_ignored,
                is_included: false,
                declared: test.description,
                is_pair: false,
            });
        }
    }

    pub(crate) fn sorted_and_named(mut self) -> Discovery {
        self.models.sort_by(|a, b| a.id.cmp(&b.id));
        self.models.dedup_by(|a, b| a.id == b.id);
        name_models(&mut self.models);
        self
    }
}

/// Returns the reason why a target that should contain a model contains none.
fn cause_of_emptiness(suite: &Suite, listed: &Listed) -> Option<String> {
    let tests = match &listed.tests {
        Ok(tests) => tests,
        Err(ending) => return Some(format!("it does not list its tests: {ending}")),
    };
    let has_model = tests
        .iter()
        .any(|test| model_path(&test.path, suite.kind).is_some());
    if has_model || !suite.expects(&listed.binary.name, tests.len()) {
        return None;
    }
    match tests.len() {
        0 => Some("it lists no test".to_owned()),
        n => Some(format!("none of its {n} tests ends in `{MODEL_SUFFIX}`")),
    }
}

/// Returns the working directory of a suite's tests.
fn folder(package: &Package, suite: &Suite) -> PathBuf {
    match &suite.overlaid {
        Some(from) => from.folder.clone(),
        None => crate::suite::folder(package),
    }
}

/// Asks a test binary for its tests.
pub(crate) fn list_binary(package: &Package, suite: &Suite, binary: &TestBinary) -> Listed {
    Listed {
        binary: binary.clone(),
        tests: list_tests(binary, &folder(package, suite)),
    }
}

fn list_tests(binary: &TestBinary, folder: &Path) -> Result<Vec<ListedTest>, String> {
    if let Some(arguments) = &binary.program {
        // Other arguments have other results, so they share no accepted result or saved schedule.
        let arguments = arguments.join(" ".as_ref());
        return Ok(vec![ListedTest {
            path: format!("{PROGRAM_PREFIX}{})", arguments.to_string_lossy()),
            is_ignored: false,
            description: None,
        }]);
    }
    let paths = list_paths(binary, folder, &[])?;
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    // A harness that does not know the option has no ignored tests.
    let ignored = list_paths(binary, folder, &["--ignored"]).unwrap_or_default();

    let mut tests = Vec::new();
    for path in paths {
        tests.push(ListedTest {
            is_ignored: ignored.contains(&path),
            path,
            description: None,
        });
    }
    Ok(tests)
}

fn list_paths(
    binary: &TestBinary,
    folder: &Path,
    arguments: &[&str],
) -> Result<BTreeSet<String>, String> {
    let mut command = binary.command();
    command
        .args(["--list", "--format", "terse"])
        .args(arguments)
        .current_dir(folder);
    // A harness of its own may run its tests in place of listing them, and a constructor runs anyway.
    let copy = binary
        .attach_copy(&mut command)
        .map_err(|error| error.to_string())?;
    command.envs(copy.is_some().then_some((LISTING_VARIABLE, "1")));
    let list = |command: &mut Command| {
        child::run(command, None, LIST_LIMITS, Liveness::Lines, &mut |_| ())
    };
    let ended = run_privately(binary.private_runs.as_ref(), &mut command, None, list)?;
    copy.map_or(Ok(()), |copy| copy.finish(true))?;
    match &ended.ending {
        Termination::Ended(status) if status.success() => Ok(test_paths(&ended.stdout_text())),
        Termination::Ended(status) => Err(status.to_string()),
        ending => Err(format!("{ending:?}")),
    }
}

/// Extracts the tests' paths from `path: test` lines.
fn test_paths(text: &str) -> BTreeSet<String> {
    let tests = text.lines().filter_map(|line| line.strip_suffix(": test"));
    tests.map(str::to_owned).collect()
}

/// Returns the path of the model that a test is, if it is one.
fn model_path(test: &str, kind: ModelKind) -> Option<&str> {
    match kind {
        ModelKind::Interlock => test.strip_suffix(MODEL_SUFFIX),
        ModelKind::OwnTest | ModelKind::Overlaid => Some(test),
    }
}

/// Gives each model its shortest unique name.
fn name_models(models: &mut [FoundModel]) {
    let mut n_claims: BTreeMap<String, usize> = BTreeMap::new();
    for model in &*models {
        for name in BTreeSet::from(possible_names(model)) {
            *n_claims.entry(name).or_default() += 1;
        }
    }
    for model in models {
        let unique = possible_names(model)
            .into_iter()
            .find(|name| n_claims[name] == 1);
        model.name = unique.unwrap_or_else(|| model.id.to_string());
    }
}

fn possible_names(model: &FoundModel) -> [String; 4] {
    let path = &model.id.path;
    let short = match model.kind {
        ModelKind::Interlock => path.rsplit("::").next().unwrap_or(path),
        ModelKind::OwnTest | ModelKind::Overlaid => path.as_str(),
    };
    [
        short.to_owned(),
        path.clone(),
        model.id.full_name(),
        model.id.to_string(),
    ]
}

/// Returns the models that `name` selects: the exact match, or else all whose name or path contains
/// it.
#[must_use]
pub fn matching<'a>(models: &'a [FoundModel], name: &str) -> Vec<&'a FoundModel> {
    let found: Vec<&FoundModel> = models
        .iter()
        .filter(|model| model.is_called(name))
        .collect();
    if found.is_empty() {
        return models
            .iter()
            .filter(|model| model.id.path.contains(name) || model.name.contains(name))
            .collect();
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn model(package: &str, binary: &str, path: &str) -> FoundModel {
        let id = ModelId {
            package: package.to_owned(),
            suite: String::new(),
            binary: binary.to_owned(),
            path: path.to_owned(),
        };
        let name = String::new();
        let kind = ModelKind::Interlock;
        FoundModel {
            id,
            name,
            kind,
            binary: TestBinary::default(),
            folder: PathBuf::new(),
            package_version: String::new(),
            environment: Environment::new(),
            sources: Vec::new(),
            is_partly_real: false,
            is_ignored: false,
            is_included: false,
            declared: None,
            is_pair: false,
        }
    }

    fn listed(text: &str, kind: ModelKind) -> Vec<String> {
        let tests = test_paths(text);
        let models = tests.iter().filter_map(|test| model_path(test, kind));
        models.map(str::to_owned).collect()
    }

    #[test]
    fn models_are_told_from_other_tests() {
        let text = "a::hand_off::interlock_model: test\nother: test\nspeed: benchmark\n\n3 tests, 1 benchmark\n";
        assert_eq!(listed(text, ModelKind::Interlock), ["a::hand_off"]);
        assert_eq!(
            listed(text, ModelKind::OwnTest),
            ["a::hand_off::interlock_model", "other"]
        );
    }

    #[test]
    fn a_name_is_as_long_as_it_has_to_be() {
        let mut models = [
            model("p", "b", "slot::stop"),
            model("p", "b", "map::stop"),
            model("p", "c", "map::stop"),
            model("p", "c", "one::alone"),
        ];
        name_models(&mut models);
        let names = models.each_ref().map(|model| model.name.as_str());
        assert_eq!(
            names,
            ["slot::stop", "p/b::map::stop", "p/c::map::stop", "alone"]
        );
    }

    #[test]
    fn a_name_means_one_model_or_all_that_contain_it() {
        let mut models = [
            model("p", "b", "stop"),
            model("p", "b", "stop_late"),
            model("p", "b", "sweep"),
        ];
        name_models(&mut models);
        let names = |name| {
            matching(&models, name)
                .into_iter()
                .map(|model| model.name.as_str())
                .collect::<Vec<_>>()
        };
        assert_eq!(names("stop"), ["stop"]);
        assert_eq!(names("p/b::stop"), ["stop"]);
        assert_eq!(names("st"), ["stop", "stop_late"]);
        assert_eq!(names("none"), Vec::<&str>::new());
    }
}
