//! `cargo interlock model`: lists, runs and replays models, and merges the shards of a run.

use std::fs::File;
use std::time::Duration;

use anyhow::Context;
use interlock_model_runner::internal::{
    ModelReport, Note, Replayed, RunEvent, StaticFacts, Verdict, catch_interrupt, describe_all,
    discover_tests, is_interrupted, merge, run_all, run_in_rounds,
};
use interlock_model_runner::{
    BuildError, BuildOptions, Discovery, FoundModel, ListEvent, ModelCommand as Done, ModelKind,
    ModelWorkspace, RunOptions, Shard, ShardResults, Suite, SuiteError, SuiteRequest, discover,
    matching, suites, watches_memory,
};
use interlock_reports::internal::{
    model_github, model_html, model_json, model_junit, model_markdown, model_text,
};
use interlock_reports::{Heading, ModelTextStyle};
use interlock_source::LoadOptions;
use interlock_source::internal::check_profile;

use crate::args::{
    Color, ModelArgs, ModelBuildArgs, ModelCommand, ModelLimitArgs, ModelListArgs, ModelOutputArgs,
    ModelReplayArgs, ModelRunArgs, PackageArgs,
};
use crate::config::{self, Settings, suggestion};
use crate::documents::{Target, targets};
use crate::ending::print_next;
use crate::exit_code::{Outcome, UsageError};
use crate::explore::TIME_LIMIT;
use crate::git::path_in_repository;
use crate::model_advice::next_command;
use crate::model_failures::Failures;
use crate::model_guidance::guidance;
use crate::model_overlay;
use crate::model_progress::{ModelProgress, explain_no_models};
use crate::output::{progress, wants_color};
use crate::replay::{Replay, ReplayRequest};

/// The subdirectory of the target directory in which each model's process writes its results as
/// JSON lines.
const LINES_FOLDER: &str = "lines";

/// The default of `--suite-budget`.
const SUITE_BUDGET: Duration = Duration::from_secs(300);

/// The note on a list of test functions that was read from the source.
const READ_FROM_SOURCE: &str = "the tests were read from the source: any that a derive macro or an \
    attribute on a type generates are missing; `--build` asks the test binaries";

/// A way to find the models of suites: by building them, or from their source.
pub(crate) type FindModels<'a> =
    &'a mut dyn FnMut(&ModelWorkspace, &[Suite], BuildOptions) -> Result<Discovery, BuildError>;

#[derive(Clone, Copy)]
pub(crate) enum Format {
    Human,
    Github,
    Html,
    Json,
    Junit,
    Markdown,
}

pub(crate) const FORMATS: [(&str, Format); 6] = [
    ("human", Format::Human),
    ("github", Format::Github),
    ("html", Format::Html),
    ("json", Format::Json),
    ("junit", Format::Junit),
    ("markdown", Format::Markdown),
];

/// Lists, runs, merges or replays models.
pub(crate) fn run(args: &ModelArgs) -> anyhow::Result<Outcome> {
    match &args.command {
        ModelCommand::List(args) => list(args),
        ModelCommand::Run(args) if args.merge.is_empty() => run_models(args),
        ModelCommand::Run(args) => join(args),
        ModelCommand::Replay(args) => replay_failure(args),
    }
}

/// A workspace whose models have been built.
pub(crate) struct Built {
    pub(crate) workspace: ModelWorkspace,
    pub(crate) discovery: Discovery,
    /// The kind of test that was searched for.
    kind: ModelKind,
    /// Notes on the build, for the report.
    pub(crate) notes: Vec<String>,
    /// A file lock that keeps other runs out of the workspace that `--overlay` generates.
    _lock: Option<File>,
    /// The workspace's configuration, or `None` with `--overlay`.
    pub(crate) settings: Option<Settings>,
    /// The analysis that guides an overlay's search, if there was one.
    pub(crate) facts: Option<StaticFacts>,
}

fn list(args: &ModelListArgs) -> anyhow::Result<Outcome> {
    let documents = Documents::of(&args.output)?;
    let built = if args.builds_all {
        find_models(&args.build, &mut discover)?
    } else {
        read(&args.build)?
    };
    let limits = ModelLimitArgs::default();
    let options = options(&built, &limits, None, Shard::WHOLE);
    let runs = describe_all(&built.discovery.models, &options, &mut |_| ());
    let report = ModelReport {
        runs,
        ..report(&built, &options, Done::List)
    };
    finish(&report, &built, &documents, &args.build)
}

fn run_models(args: &ModelRunArgs) -> anyhow::Result<Outcome> {
    let documents = Documents {
        with_twins: args.verbose,
        ..Documents::of(&args.output)?
    };
    if args.ends_with_input {
        crate::process::end_with_input();
    }
    let mut built = build(&args.build)?;
    built.discovery.models = match chosen(&built.discovery, &args.names) {
        Err(_) if args.may_be_missing => return Ok(Outcome::NothingAnalysed),
        models => models?,
    };
    let is_skipped = |model: &FoundModel| args.skip.iter().any(|text| model.name.contains(text));
    if !built.discovery.models.is_empty() && built.discovery.models.iter().all(is_skipped) {
        return Err(UsageError("--skip leaves no model".to_owned()).into());
    }
    built.discovery.models.retain(|model| !is_skipped(model));
    for model in &mut built.discovery.models {
        if args.include_ignored || args.names.iter().any(|name| model.is_called(name)) {
            model.include_ignored();
        }
    }
    if !args.names.is_empty() && !built.discovery.models.is_empty() {
        // The requested models exist, so binaries without models are not an error.
        built.discovery.empty.clear();
    }

    let mut options = options(
        &built,
        &args.limits,
        args.jobs,
        args.shard.unwrap_or_default(),
    );
    let shared = suite_budget(args);
    options.budget = shared.unwrap_or(options.budget);
    let mut display = ModelProgress::new(args.build.quiet, options.budget);
    display.n_sharing = shared.map(|_| built.discovery.models.len());
    let mut failures = Failures::new(&built, &args.build, documents.with_twins);
    catch_interrupt().context("failed to handle interrupts")?;
    let run = if shared.is_some() {
        run_in_rounds
    } else {
        run_all
    };
    let result = run(&built.discovery.models, &options, &mut |mut event| {
        if let RunEvent::Finished(run) = &mut event {
            failures.post_process(run);
        }
        display.handle_event(event);
    });
    display.clear();
    failures.error.map_or(Ok(()), Err)?;

    let mut report = report(&built, &options, Done::Run);
    report.runs = result.runs;
    report.elsewhere = result.elsewhere;
    report
        .problems
        .extend(is_interrupted().then(|| "the run was interrupted".to_owned()));
    finish(&report, &built, &documents, &args.build)
}

/// Returns the budget that all tests share, unless a search of some size is asked for each.
fn suite_budget(args: &ModelRunArgs) -> Option<Duration> {
    let search = &args.build.search;
    let is_sized = args.limits.budget.is_some()
        || search.schedules.is_some()
        || search.preemptions.is_some()
        || scale() == "full";
    let budget = args.suite_budget.or((!is_sized).then_some(SUITE_BUDGET));
    budget.filter(|_| model_overlay::is_instrumented(&args.build))
}

/// Returns the models that `names` select, or all models if `names` is empty.
pub(crate) fn chosen(
    discovery: &Discovery,
    names: &[String],
) -> Result<Vec<FoundModel>, UsageError> {
    if names.is_empty() || discovery.models.is_empty() {
        return Ok(discovery.models.clone());
    }
    let mut chosen: Vec<FoundModel> = Vec::new();
    for name in names {
        let found = matching(&discovery.models, name);
        if found.is_empty() {
            return Err(no_model(discovery, name));
        }
        chosen.extend(found.into_iter().cloned());
    }
    chosen.sort_by(|a, b| a.id.cmp(&b.id));
    chosen.dedup_by(|a, b| a.id == b.id);
    Ok(chosen)
}

pub(crate) fn no_model(discovery: &Discovery, name: &str) -> UsageError {
    let known: Vec<&str> = discovery
        .models
        .iter()
        .map(|model| model.name.as_str())
        .collect();
    UsageError(format!(
        "no model is called `{name}`{}",
        suggestion(name, &known)
    ))
}

fn replay_failure(args: &ModelReplayArgs) -> anyhow::Result<Outcome> {
    let documents = Documents {
        with_twins: true,
        ..Documents::of(&args.output)?
    };
    let replay = Replay::prepare(ReplayRequest {
        token: &args.token,
        build: &args.build,
        gdb: args.gdb,
        trace: args.trace.as_deref(),
    })?;
    let options = options(&replay.built, &args.limits, None, Shard::WHOLE);
    let Replayed { mut run, trace } = replay.run(&options)?;
    if !run.verdict.is_failure()
        && !run.is_failure_gone()
        && !matches!(run.verdict, Verdict::Refused(_))
    {
        run.notes
            .push(Note::about("replay", "the failure did not happen again"));
    }

    let report = ModelReport {
        runs: vec![run],
        empty: Vec::new(),
        ..report(&replay.built, &options, Done::Replay)
    };
    let outcome = finish(&report, &replay.built, &documents, &replay.build)?;
    replay.finish(&report.runs[0], trace, &options)?;
    Ok(outcome)
}

fn join(args: &ModelRunArgs) -> anyhow::Result<Outcome> {
    let documents = Documents {
        with_twins: args.verbose,
        ..Documents::of(&args.output)?
    };
    let mut parts = Vec::new();
    for path in &args.merge {
        let text = std::fs::read_to_string(path)
            .with_context(|| format!("failed to read {}", path.display()))?;
        let part = ShardResults::read(&path.display().to_string(), &text);
        parts.push(part.map_err(|error| UsageError(error.to_string()))?);
    }
    let report = merge(&parts);
    write(&report, &documents, &args.build)?;
    Ok(conclude(&report, &args.build))
}

/// Converts a suite error. A nonexistent package is a usage error; other errors are not.
pub(crate) fn usage(error: SuiteError) -> anyhow::Error {
    match &error {
        SuiteError::NoPackage { name, known } => {
            let known: Vec<&str> = known.iter().map(String::as_str).collect();
            UsageError(format!("{error}{}", suggestion(name, &known))).into()
        }
        // The message includes that of its source, which would otherwise be printed twice.
        SuiteError::Metadata(_) => anyhow::Error::msg(error.to_string()),
    }
}

/// Builds the requested suites and discovers their models.
pub(crate) fn build(args: &ModelBuildArgs) -> anyhow::Result<Built> {
    let mut find = if args.explores {
        discover_tests
    } else {
        discover
    };
    let mut built = find_models(args, &mut find)?;
    if model_overlay::is_instrumented(args) {
        let file = built.workspace.target.join("hints.json");
        let (guidance, facts) = guidance(
            args,
            &built.workspace.root,
            &built.discovery.models,
            &mut built.notes,
        )?;
        built.facts = facts;
        guidance
            .give_to(&mut built.discovery.models, &file)
            .with_context(|| format!("failed to write {}", file.display()))?;
    }
    Ok(built)
}

/// Reads the models of the requested suites from their source, and builds only the targets whose
/// source does not settle them.
fn read(args: &ModelBuildArgs) -> anyhow::Result<Built> {
    let mut is_any_read = false;
    let mut on_event = |event: ListEvent<'_>| match event {
        ListEvent::Builds { target, reason } => {
            progress(
                args.quiet,
                &format!("building `{target}` to list it: {reason}"),
            );
        }
        _ => is_any_read = true,
    };
    let mut built = find_models(args, &mut |workspace, suites, options| {
        interlock_model_runner::list(workspace, suites, options, &scale(), &mut on_event)
    })?;
    if is_any_read && built.kind != ModelKind::Interlock {
        built.notes.push(READ_FROM_SOURCE.to_owned());
    }
    Ok(built)
}

/// Replaces the selection with the names of members. Without a manifest or the selected profile, it
/// fails as `check` does.
pub(crate) fn with_package_names(mut args: ModelBuildArgs) -> anyhow::Result<ModelBuildArgs> {
    let options = LoadOptions {
        manifest_path: args.manifest_path.clone(),
        dir: std::env::current_dir()?,
        ..LoadOptions::default()
    };
    let has_manifest = args.manifest_path.is_some()
        || options
            .dir
            .ancestors()
            .any(|above| above.join("Cargo.toml").exists());
    let mut packages = args.selection.named().to_vec();
    let has_only_names = args.selection.exclude.is_empty()
        && !packages.iter().any(|spec| spec.contains(['*', '?', '@']));
    if !has_manifest || !has_only_names || args.cargo.profile.is_some() {
        let project = interlock_source::internal::discover(&options)?;
        check_profile(&project.root, &args.load_options(&project.root))
            .map_err(anyhow::Error::msg)?;
        packages = args.selection.members(&project)?;
    }
    args.selection = PackageArgs {
        packages,
        ..PackageArgs::default()
    };
    Ok(args)
}

fn find_models(args: &ModelBuildArgs, find: FindModels<'_>) -> anyhow::Result<Built> {
    let args = &with_package_names(args.clone())?;
    let options = args.cargo.build_options(args.quiet);
    if args.overlay {
        return model_overlay::build(args, &explicit(args), options, find);
    }

    let mut workspace = ModelWorkspace::load(args.manifest_path.as_deref()).map_err(usage)?;
    workspace.flags = args.cargo_flags();
    workspace.make_scripts_private(model_overlay::instrumentation()?);
    let settings = config::load(&workspace.root)?;
    let request = SuiteRequest {
        packages: args.selection.packages.clone(),
        explicit: explicit(args),
    };
    let suites = suites(&workspace, &request, &settings.suites).map_err(usage)?;

    let discovery = find(&workspace, &suites, options)?;
    Ok(Built {
        settings: Some(settings),
        ..Built::new(
            workspace,
            discovery,
            request.explicit.kind,
            Vec::new(),
            None,
        )?
    })
}

impl Built {
    /// Wraps a finished build, and creates the directory in which the models' processes write their
    /// results.
    pub(crate) fn new(
        workspace: ModelWorkspace,
        discovery: Discovery,
        kind: ModelKind,
        notes: Vec<String>,
        lock: Option<File>,
    ) -> anyhow::Result<Built> {
        let lines = workspace.target.join(LINES_FOLDER);
        std::fs::create_dir_all(&lines)
            .with_context(|| format!("failed to make the folder {}", lines.display()))?;
        Ok(Built {
            workspace,
            discovery,
            kind,
            notes,
            _lock: lock,
            settings: None,
            facts: None,
        })
    }
}

/// Returns the test targets and build options that the command line selects. The result is the
/// default suite if it selects nothing.
fn explicit(args: &ModelBuildArgs) -> Suite {
    let takes_every_test = args.own_tests || !args.cfgs.is_empty();
    Suite {
        package: String::new(),
        features: args.cargo.feature_names(),
        cfgs: args.cfgs.clone(),
        no_default_features: args.cargo.no_default_features,
        tests: args.tests.clone(),
        lib: args.lib,
        kind: if takes_every_test {
            ModelKind::OwnTest
        } else {
            ModelKind::Interlock
        },
        ..Suite::default()
    }
}

pub(crate) fn options(
    built: &Built,
    limits: &ModelLimitArgs,
    jobs: Option<u16>,
    shard: Shard,
) -> RunOptions {
    let available = || std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    RunOptions {
        budget: limits.budget.unwrap_or(TIME_LIMIT),
        silence: limits.hang_after,
        memory_bytes: limits.memory,
        jobs: jobs.map_or_else(available, usize::from),
        shard,
        scale: scale(),
        folder: built.workspace.target.join(LINES_FOLDER),
        root: built.workspace.root.clone(),
    }
}

/// Returns the size of the searches that the environment asks for.
fn scale() -> String {
    let scale = std::env::var("INTERLOCK_SCALE").ok();
    let full = scale.filter(|scale| scale == "full");
    full.unwrap_or_else(|| "ci".to_owned())
}

/// Returns the features that any build of `suite` enables: its own, and those that its test targets
/// require. They decide which optional dependencies an overlay has to cover.
pub(crate) fn all_features(args: &ModelBuildArgs, suite: &Suite) -> anyhow::Result<Vec<String>> {
    let mut features = suite.features.clone();
    if !suite.tests.is_empty() {
        let workspace = ModelWorkspace::load(args.manifest_path.as_deref()).map_err(usage)?;
        features.extend(workspace.required_features(&args.selection.packages, &suite.tests));
    }
    Ok(features)
}

/// Creates a report that has no runs yet.
fn report(built: &Built, options: &RunOptions, command: Done) -> ModelReport {
    let unwatched = "the memory of processes is not watched on this system".to_owned();
    ModelReport {
        workspace: built.workspace.name(),
        command,
        shard: options.shard,
        scale: options.scale.clone(),
        budget_ms: u64::try_from(options.budget.as_millis()).unwrap_or(u64::MAX),
        empty: built.discovery.empty.clone(),
        notes: built
            .notes
            .iter()
            .cloned()
            .chain((!watches_memory()).then_some(unwatched))
            .collect(),
        ..ModelReport::default()
    }
}

/// The output documents of the command, and their options.
struct Documents {
    targets: Vec<Target<Format>>,
    color: Color,
    /// `true` if the steps of expected failures are printed too. These come from twins, which rerun
    /// a model with a known bug put back.
    with_twins: bool,
}

impl Documents {
    fn of(output: &ModelOutputArgs) -> Result<Documents, UsageError> {
        let targets = targets(&output.message_format, &FORMATS)?;
        Ok(Documents {
            targets,
            color: output.color,
            with_twins: false,
        })
    }
}

/// Writes the documents, and prints advice if there was nothing to run.
fn finish(
    report: &ModelReport,
    built: &Built,
    documents: &Documents,
    build: &ModelBuildArgs,
) -> anyhow::Result<Outcome> {
    let Discovery {
        models,
        empty,
        n_binaries,
    } = &built.discovery;
    if models.is_empty() && empty.is_empty() {
        explain_no_models(*n_binaries, built.kind);
    }
    write(report, documents, build)?;
    Ok(conclude(report, build))
}

fn write(
    report: &ModelReport,
    documents: &Documents,
    build: &ModelBuildArgs,
) -> anyhow::Result<()> {
    let heading = Heading {
        workspace: &report.workspace,
        version: env!("CARGO_PKG_VERSION"),
    };
    for target in &documents.targets {
        let color = target.path.is_none() && wants_color(documents.color);
        let text = match target.format {
            Format::Human => model_text(
                report,
                ModelTextStyle {
                    color,
                    with_twins: documents.with_twins,
                },
            ),
            Format::Json => model_json(report, heading.version),
            Format::Github => {
                // The results of shards can be merged without their workspace.
                let workspace = ModelWorkspace::load(build.manifest_path.as_deref());
                model_github(report, &|file| match &workspace {
                    Ok(workspace) => path_in_repository(&workspace.root, file),
                    Err(_) => Some(file.to_owned()),
                })
            }
            Format::Html => model_html(report, heading),
            Format::Junit => model_junit(report),
            Format::Markdown => model_markdown(report, heading),
        };
        target.write(&text)?;
    }
    Ok(())
}

/// Returns the outcome, and prints the next command unless it is clean.
fn conclude(report: &ModelReport, build: &ModelBuildArgs) -> Outcome {
    if report.exit_code() != 0 {
        print_next(&next_command(report, build));
    }
    match report.exit_code() {
        0 => Outcome::Clean,
        1 => Outcome::Findings,
        5 => Outcome::NothingAnalysed,
        _ => Outcome::Undecided,
    }
}
