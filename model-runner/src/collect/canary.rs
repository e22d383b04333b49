//! The overlay's canary (`canaries/overlay.rs`). It is linked with the very tokio of the user's tests.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use cargo_metadata::Artifact;
use cargo_metadata::semver::Version;
use serde_json::json;

use crate::build::canary::Canary;
use crate::build::files::digest;
use crate::build::instrument::{OPTIONS_VARIABLE, symbols};
use crate::build::patches::Patch;
use crate::build::patches::tokio::schedule::{PARALLEL, RUNTIME_ORDER};
use crate::build::wrapper::patch_report::{PatchProblem, PatchReport};
use crate::build::{TestBinary, build_in, cargo};
use crate::discover::FoundModel;
use crate::protocol::shard::Shard;
use crate::protocol::verdict::Verdict;
use crate::results::model_run::ModelRun;
use crate::run::{RunOptions, run_without_twins};
use crate::suite::ModelWorkspace;
use crate::suite::instrumented::Instrumented;

const SOURCE: &str = include_str!("../../canaries/overlay.rs");

/// The message with which the canary's races fail.
const RACE_MESSAGE: &str = "the known race";

/// The first release of tokio with every known function. Earlier ones cannot change any more, and
/// are asked only for the races that their patches allow.
const FULLY_KNOWN_TOKIO: Version = Version::new(1, 21, 0);

/// The oldest release of `futures-util` that its patch is known to fit.
const KNOWN_FUTURES: Version = Version::new(0, 3, 21);

/// A test of the canary, the part of the overlay that it tries, and its right result.
type Probe = (&'static str, &'static str, Expected);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Expected {
    Race,
    Pass,
    /// A pass in which every known function is recognised.
    RollCall,
}

const STD_PROBES: [Probe; 4] = [
    ("roll_call", "names of functions", Expected::RollCall),
    ("threads_race", "threads", Expected::Race),
    ("threads_twin", "threads", Expected::Pass),
    ("virtual_time", "virtual time", Expected::Pass),
];
const PARALLEL_PROBES: [Probe; 2] = [
    ("tasks::parallel_race", "parallel tasks", Expected::Race),
    ("tasks::parallel_twin", "parallel tasks", Expected::Pass),
];
const ORDER_PROBES: [Probe; 2] = [
    ("tasks::order_race", "order of tasks", Expected::Race),
    ("tasks::order_twin", "order of tasks", Expected::Pass),
];

/// A build of tokio with its runtime.
struct Tokio<'a> {
    artifact: &'a Artifact,
    version: Version,
    /// The wrapper's report, or `None` for a tokio by path, which is not patched.
    report: Option<io::Result<PatchReport>>,
}

/// A finished build of the user's tests.
pub(super) struct Subject<'a> {
    pub(super) instrumented: &'a Instrumented,
    pub(super) workspace: &'a ModelWorkspace,
    pub(super) libraries: &'a [Artifact],
    /// One of the tests, whose environment the canary gets.
    pub(super) test: &'a TestBinary,
    pub(super) is_quiet: bool,
}

/// Returns the reason why the overlay cannot be trusted with a build, if there is one.
pub(super) fn misfit(subject: &Subject<'_>) -> Option<String> {
    let platform = &subject.instrumented.platform;
    let under_test = subject.workspace.target.join(&platform.triple);
    let builds = Vec::from_iter(
        subject
            .libraries
            .iter()
            .filter_map(|artifact| Tokio::of(artifact, &subject.workspace.target, &under_test)),
    );
    let heading = format!("the tool's self-test fails with {}", platform.compiler);
    let futures = subject
        .libraries
        .iter()
        .filter(|library| library.target.name == "futures_util");
    let mut reports = futures.filter_map(|library| {
        PatchReport::of_library(
            &subject.workspace.target,
            library.filenames.first()?.as_ref(),
        )
        .ok()
    });
    if let Some(problem) = reports.find_map(futures_problem) {
        return Some(format!("{heading} and {problem}"));
    }
    if builds.is_empty() {
        let error = check(subject, None).err()?;
        return Some(format!("{heading}: {error}"));
    }

    // Under `panic = "abort"`, cargo builds a second tokio for the programs, which no test can link.
    let mut passed = BTreeSet::new();
    let mut failed = Vec::new();
    for tokio in &builds {
        match check(subject, Some(tokio)) {
            Ok(()) => _ = passed.insert(&tokio.artifact.package_id),
            Err(error) => failed.push((tokio, error)),
        }
    }
    let (tokio, error) = failed
        .into_iter()
        .find(|(tokio, _)| !passed.contains(&tokio.artifact.package_id))?;
    Some(format!("{heading} and tokio {}: {error}", tokio.version))
}

/// Describes why the order of joined futures cannot be varied with this build of `futures-util`.
fn futures_problem(report: PatchReport) -> Option<String> {
    let problem = report.problem?;
    (report.version >= KNOWN_FUTURES && !matches!(problem, PatchProblem::ByPath))
        .then(|| format!("{} {}: {problem}", report.package, report.version))
}

impl<'a> Tokio<'a> {
    fn of(artifact: &'a Artifact, target: &Path, under_test: &Path) -> Option<Tokio<'a>> {
        let has_runtime =
            artifact.target.name == "tokio" && artifact.features.iter().any(|name| name == "rt");
        let library = artifact.filenames.first()?.as_std_path();
        if !has_runtime || !library.starts_with(under_test) {
            return None;
        }
        // A fork may inherit its version from a workspace; it is then held to the newest rules.
        let version =
            declared_version(artifact.manifest_path.as_ref()).unwrap_or(FULLY_KNOWN_TOKIO);
        let is_by_path = artifact.package_id.repr.contains("path+file:");
        let report = (!is_by_path).then(|| PatchReport::of_library(target, library));
        (version.major > 0).then_some(Tokio {
            artifact,
            version,
            report,
        })
    }

    fn has_patch(&self, patch: &Patch) -> bool {
        let Some(Ok(report)) = &self.report else {
            return false;
        };
        report.applied.iter().any(|name| name == patch.name)
    }

    /// Describes why the build lacks a patch that it should have.
    fn patch_problem(&self) -> Option<String> {
        match self.report.as_ref()? {
            Ok(report) => report.problem.as_ref().map(ToString::to_string),
            Err(error) => Some(error.to_string()),
        }
    }

    /// Returns the features, with the one that the wrapper adds.
    fn features(&self) -> impl Iterator<Item = &str> {
        let added = self.has_patch(&PARALLEL).then_some("rt-multi-thread");
        self.artifact
            .features
            .iter()
            .map(String::as_str)
            .chain(added)
    }
}

fn declared_version(manifest: &Path) -> Option<Version> {
    let manifest: toml::Table = std::fs::read_to_string(manifest).ok()?.parse().ok()?;
    manifest
        .get("package")?
        .get("version")?
        .as_str()?
        .parse()
        .ok()
}

fn check(subject: &Subject<'_>, tokio: Option<&Tokio<'_>>) -> io::Result<()> {
    let mut probes = STD_PROBES.to_vec();
    let mut parts = vec!["std"];
    if let Some(tokio) = tokio {
        if let Some(problem) = tokio.patch_problem() {
            return Err(io::Error::other(problem));
        }
        if tokio.version >= FULLY_KNOWN_TOKIO {
            parts.extend(tokio.features());
        }
        if tokio.has_patch(&PARALLEL) {
            probes.extend(PARALLEL_PROBES);
        }
        if tokio.has_patch(&RUNTIME_ORDER) {
            probes.extend(ORDER_PROBES);
        }
    }

    let variant = tokio.map(|tokio| &tokio.artifact.filenames);
    let canary = Canary::write(&subject.workspace.target, variant, SOURCE, "")?;
    let executable = build(subject, &canary, tokio)?;
    let setting = (&subject.instrumented.tools.scheduler, &subject.test.runner);
    canary.run_once(&executable, setting, || {
        if !subject.is_quiet {
            // This continues cargo's lines of progress.
            let _ = writeln!(
                io::stderr(),
                "    Checking that the tool finds known bugs in this build (once)"
            );
        }
        symbols::list_functions(&executable)?;
        let binary = TestBinary {
            executable: executable.clone(),
            preemptions: None,
            program: None,
            ..subject.test.clone()
        };
        for (test, part, expected) in probes {
            let options = json!({
                "roll_call": (expected == Expected::RollCall).then_some(&parts),
                "symbolizer": subject.instrumented.tools.symbolizer(),
            });
            let mut model = FoundModel::of_canary(&binary, canary.folder(), test);
            model.binary.schedules = Some(if expected == Expected::Race {
                1_000
            } else {
                10
            });
            model
                .environment
                .insert(OPTIONS_VARIABLE.to_owned(), options.to_string());
            if let Some(fault) = fault(&run(model), expected) {
                return Err(io::Error::other(format!("{part}: {fault}")));
            }
        }
        Ok(())
    })
}

fn build(subject: &Subject<'_>, canary: &Canary, tokio: Option<&Tokio<'_>>) -> io::Result<PathBuf> {
    let Subject {
        instrumented,
        workspace,
        ..
    } = subject;
    let mut cargo = cargo(&workspace.root);
    cargo.envs(&workspace.flags.variables).args([
        "rustc",
        "--profile=test",
        "--message-format=json-render-diagnostics",
    ]);
    canary.select(&mut cargo, &workspace.root);
    build_in(&mut cargo, &workspace.target);
    instrumented.wrap_compiler(&mut cargo, &workspace.target);
    if let Some(tokio) = tokio {
        // Cargo does not look into the file, so other members' libraries cause no new build.
        let files = subject
            .libraries
            .iter()
            .flat_map(|library| &library.filenames);
        let folders = BTreeSet::from_iter(files.filter_map(|file| file.parent()));
        let lines = folders
            .iter()
            .map(|folder| format!("-Ldependency={folder}\n"));
        let search_path = canary.folder().join("search-path");
        std::fs::write(&search_path, String::from_iter(lines))?;
        cargo.arg("--").arg(format!("@{}", search_path.display()));

        cargo.args(
            tokio
                .features()
                .map(|name| format!("--cfg=feature=\"{name}\"")),
        );
        for file in &tokio.artifact.filenames {
            // Nor does it know of this dependency, whose new build must cause one.
            let built_at = digest(std::fs::metadata(file)?.modified()?);
            cargo.args([
                format!("--extern=tokio={file}"),
                format!("--cfg=tokio_{built_at}"),
            ]);
        }
    }
    canary.build(&mut cargo)
}

fn run(model: FoundModel) -> ModelRun {
    // The searches are bounded by their numbers of schedules. The times only end a hang.
    let options = RunOptions {
        budget: Duration::from_secs(300),
        silence: Duration::from_secs(60),
        memory_bytes: u64::MAX,
        jobs: 1,
        shard: Shard::WHOLE,
        scale: "ci".to_owned(),
        folder: model.folder.clone(),
        root: model.folder.clone(),
    };
    let mut runs = run_without_twins(&[model], &options, &mut |_| ()).runs;
    runs.pop().unwrap_or_default()
}

/// Describes how a result differs from the right one.
fn fault(run: &ModelRun, expected: Expected) -> Option<String> {
    let failure = run
        .failure
        .as_ref()
        .filter(|_| run.verdict == Verdict::Failed);
    match (&run.verdict, failure) {
        (_, Some(failure))
            if expected == Expected::Race && failure.message.contains(RACE_MESSAGE) =>
        {
            None
        }
        (_, Some(failure)) => {
            let message = failure.message.lines().next().unwrap_or_default();
            Some(format!("`{}` failed: {message}", run.name))
        }
        _ if !run.needs_attention() => {
            (expected == Expected::Race).then(|| "a known race was missed".to_owned())
        }
        (Verdict::CutOff { reason, .. }, _) => Some(reason.to_string()),
        (verdict, _) => Some(format!(
            "`{}` {verdict}: {}",
            run.name,
            verdict.cause().unwrap_or("no cause is known")
        )),
    }
}
