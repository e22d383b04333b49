//! Loads the target of an audit and decides its claims. Audits of one target share its analysis and
//! the runs of its models and tests.

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::Context;
use interlock_claims::internal::{
    Acceptance, AcceptsNothing, Audit, Build, FixCoverage, Listing, Manifest, SavedSchedules,
    Terms, run_with_listings,
};
use interlock_claims::{
    Activity, ControlMode, Means, Progress, Record, Restoration, Runner, RunnerOptions,
};
use interlock_model_runner::internal::CargoFlags;
use interlock_reports::Provenance;
use interlock_reports::internal::{AuditReport, counted};
use interlock_source::internal::{RealPath, check_profile, profile_cfg};
use interlock_source::{LoadError, LoadOptions, Sources, Workspace};

use super::accepted::Accepted;
use super::given_build::cargo_flags;
use super::manifests::Loaded;
use super::provenance::{self, Checkout};
use super::tree_copy::{Snapshot, TreeCopy};
use super::tree_files::Extent;
use crate::args::DecideArgs;
use crate::config;
use crate::exit_code::UsageError;
use crate::explore::TIME_LIMIT;
use crate::explore::regressions::saved_schedules;
use crate::model_overlay::instrumentation;
use crate::output::{progress, progress_once};
use crate::record::evidence::recorder;

/// The use that an audit makes of its record.
#[derive(Clone, Copy)]
pub(super) enum RecordUse<'r> {
    None,
    /// Moved functions and the last verified commit are looked up.
    Consult(&'r Record),
    /// Controls, models and tests are taken from the record too.
    Recall(&'r Record),
}

/// A decided audit, with the facts about its run.
pub(super) struct Decided {
    pub(super) name: String,
    pub(super) file: PathBuf,
    pub(super) audit: Audit,
    /// The code of each claim.
    pub(super) listings: Vec<Listing>,
    pub(super) fix: Option<FixCoverage>,
    /// The command that decides the audit again.
    pub(super) command: String,
    /// The same without `--claim`, because only a whole audit can be recorded.
    pub(super) whole_command: String,
    date: String,
    checkout: Checkout,
    manifest_path: String,
}

/// The state that consecutive audits share.
pub(super) struct Decider<'a> {
    args: &'a DecideArgs,
    /// The last target, with the analysis of each build.
    analysed: Option<(PathBuf, Vec<Build>, Vec<Workspace>)>,
    /// The last workspace whose code ran, with the flags of its builds.
    runner: Option<(PathBuf, CargoFlags, Runner)>,
}

impl Decided {
    /// Returns the workspace's directory, if it has the audited lines.
    pub(super) fn local_root(&self) -> Option<&Path> {
        (!self.checkout.is_copy).then_some(&self.audit.target.root)
    }

    pub(super) fn report(&self) -> AuditReport<'_> {
        AuditReport {
            name: &self.name,
            audit: &self.audit,
            provenance: Provenance {
                date: Some(&self.date),
                commit: self.checkout.commit.as_deref(),
                command: &self.command,
                source_base: None,
            },
            repository: self.checkout.repository.as_deref(),
            is_dirty: self.checkout.is_dirty,
            workspace_prefix: &self.checkout.workspace_prefix,
            manifest_path: &self.manifest_path,
        }
    }
}

impl<'a> Decider<'a> {
    pub(super) fn new(args: &'a DecideArgs) -> Decider<'a> {
        Decider {
            args,
            analysed: None,
            runner: None,
        }
    }

    /// Decides an audit in the working tree. Returns `None` if the target has no code.
    pub(super) fn decide(
        &mut self,
        loaded: Loaded,
        record: RecordUse<'_>,
    ) -> anyhow::Result<Option<Decided>> {
        let (args, manifest, start) = (self.args, &loaded.manifest, Start::now());
        let root = loaded.root(args)?;
        let key = root.real_path().unwrap_or_else(|_| root.clone());
        let known = self.analysed.take();
        let builds = match known.filter(|own| own.0 == key && own.1 == manifest.builds) {
            Some((.., builds)) => builds,
            None => analyse_builds(manifest, &root, args)?,
        };
        let builds = &self
            .analysed
            .insert((key, manifest.builds.clone(), builds))
            .2;
        if builds[0].coverage().n_bodies == 0 {
            return Ok(None);
        }

        let runner = match record {
            RecordUse::Recall(_) => None,
            _ => runner_for(&mut self.runner, manifest, builds[0].root(), args)?,
        };
        let mut copies = TreeCopy::of_workspace(&builds[0], &manifest.builds[0]);
        let (mut audit, listings) = run(
            (manifest, &loaded.terms),
            &Vec::from_iter(builds),
            (runner, &mut copies, record),
            args,
        );
        start.stamp(&mut audit);

        let checkout = Checkout::of(builds, &audit);
        Ok(Some(finish(&loaded, (audit, listings), checkout, args)))
    }

    /// Decides an audit in a temporary copy of one commit of its target.
    pub(super) fn decide_at(
        &mut self,
        loaded: &Loaded,
        revision: &str,
    ) -> anyhow::Result<Option<Decided>> {
        let (args, manifest, start) = (self.args, &loaded.manifest, Start::now());
        let root = loaded.root(args)?;
        let root = root
            .real_path()
            .with_context(|| format!("failed to find {}", root.display()))?;
        let root = if root.is_file() {
            root.with_file_name("")
        } else {
            root
        };

        let mut runner = runner_for(&mut self.runner, manifest, &root, args)?;
        runner.iter_mut().for_each(|own| own.reserve_copies());
        let mut bugs = manifest.claims.iter().flat_map(|claim| &claim.bugs);
        let is_patched = bugs.any(|bug| matches!(bug.by, Restoration::Patch { .. }));
        let extent = match runner.is_some() || is_patched {
            true => Extent::Whole,
            false => Extent::Sources,
        };
        let snapshot = Snapshot::of_revision(&root, revision, extent)?;
        let builds = analyse_builds(manifest, &snapshot.root(), args)?;
        if builds[0].coverage().n_bodies == 0 {
            return Ok(None);
        }

        let mut runner = runner.map(|own| own.for_copy(&snapshot.root()));
        let mut copies = TreeCopy::of_snapshot(&snapshot, &manifest.builds[0]);
        let means = (runner.as_mut(), &mut copies, RecordUse::None);
        let (mut audit, listings) = run(
            (manifest, &loaded.terms),
            &Vec::from_iter(&builds),
            means,
            args,
        );
        start.stamp(&mut audit);

        let checkout = Checkout {
            commit: Some(snapshot.commit.clone()),
            ..Checkout::default()
        };
        Ok(Some(finish(loaded, (audit, listings), checkout, args)))
    }
}

/// The moment at which an audit started.
pub(super) struct Start(String, Instant);

impl Start {
    pub(super) fn now() -> Start {
        Start(provenance::now(), Instant::now())
    }

    pub(super) fn stamp(self, audit: &mut Audit) {
        if let (Some(environment), None) = (&mut audit.environment, &audit.recalled) {
            (environment.started, environment.duration_s) = (self.0, self.1.elapsed().as_secs());
        }
    }
}

pub(super) fn run(
    manifest: (&Manifest, &Terms),
    builds: &[&Workspace],
    (runner, copies, record): (Option<&mut Runner>, &mut TreeCopy, RecordUse<'_>),
    args: &DecideArgs,
) -> (Audit, Vec<Listing>) {
    let today = provenance::latest_day();
    let means = Means {
        control_mode: match args.no_controls {
            true => ControlMode::Skip,
            false => ControlMode::Run,
        },
        runner,
        copies: Some(copies),
        record: match record {
            RecordUse::None => None,
            RecordUse::Consult(record) | RecordUse::Recall(record) => Some(record),
        },
        is_recalled: matches!(record, RecordUse::Recall(_)),
        today: Some(&today),
    };
    let mut tell = |at: Progress<'_>| progress(args.quiet, &described(&at));
    // Settings that cannot be read accept nothing.
    let accepted = Accepted::read(builds[0].sources(), builds[0].root());
    let accepts: Acceptance<'_> = match &accepted {
        Ok(accepted) => accepted,
        Err(_) => &AcceptsNothing,
    };
    run_with_listings(manifest, builds, (means, accepts), &mut tell)
}

pub(super) fn finish(
    loaded: &Loaded,
    (mut audit, listings): (Audit, Vec<Listing>),
    checkout: Checkout,
    args: &DecideArgs,
) -> Decided {
    audit.reading.differences.clone_from(&checkout.differences);
    Decided {
        name: loaded.name.clone(),
        file: loaded.file.clone(),
        fix: loaded
            .terms
            .fix
            .as_ref()
            .map(|fix| FixCoverage::of(fix, &audit)),
        audit,
        listings,
        command: provenance::command_line(&loaded.argument, &args.claims, args),
        whole_command: provenance::command_line(&loaded.argument, &[], args),
        date: provenance::today(),
        checkout,
        manifest_path: provenance::in_repository(&loaded.file),
    }
}

/// Returns the runner for the workspace in `root`, if the audit executes anything.
fn runner_for<'r>(
    last: &'r mut Option<(PathBuf, CargoFlags, Runner)>,
    manifest: &Manifest,
    root: &Path,
    args: &DecideArgs,
) -> anyhow::Result<Option<&'r mut Runner>> {
    if args.no_run || !manifest.executes() {
        return Ok(None);
    }
    let flags = cargo_flags(&manifest.builds[0], &args.selection, root)?;
    if last
        .as_ref()
        .is_none_or(|known| known.0 != root || known.1 != flags)
    {
        *last = Some((
            root.to_owned(),
            flags.clone(),
            new_runner(root, flags, saved_schedules(root), args)?,
        ));
    }
    Ok(last.as_mut().map(|(.., runner)| runner))
}

pub(super) fn new_runner(
    root: &Path,
    flags: CargoFlags,
    saved: SavedSchedules,
    args: &DecideArgs,
) -> anyhow::Result<Runner> {
    let available = || std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let options = RunnerOptions {
        build: args.cargo.build_options(args.quiet),
        suites: config::load(root)?.suites,
        budget: args.limits.budget(),
        silence: args.limits.hang_after,
        memory_bytes: args.limits.memory,
        jobs: args.jobs.map_or_else(available, usize::from),
        say: progress_once,
    };
    let runner = Runner::new(root, options)
        .with_flags(flags)
        .with_search(saved, args.limits.budget.unwrap_or(TIME_LIMIT))
        .with_tools(instrumentation()?, recorder);
    Ok(if args.verbose {
        runner
    } else {
        runner.with_silent_copies()
    })
}

fn analyse_builds(
    manifest: &Manifest,
    root: &Path,
    args: &DecideArgs,
) -> anyhow::Result<Vec<Workspace>> {
    let each = manifest.builds.iter().map(|build| {
        let workspace = analyse(build, root)?;
        let coverage = workspace.coverage();
        let (name, files, lines) = (workspace.name(), coverage.n_files, coverage.n_lines);
        let message = format!(
            "analysed {name}: {}, {}",
            counted(files, "file"),
            counted(lines, "line")
        );
        progress(args.quiet, &message);
        Ok(workspace)
    });
    each.collect()
}

/// Analyses one build of the workspace whose directory or `Cargo.toml` is `root`.
pub(super) fn analyse(build: &Build, root: &Path) -> anyhow::Result<Workspace> {
    analysed(load(build, root)?)
}

/// Like [`analyse`], for a tree that may be older than some of the build's features.
pub(super) fn analyse_without_unknown_features(
    build: &Build,
    root: &Path,
) -> anyhow::Result<Workspace> {
    let mut build = build.clone();
    loop {
        let (loaded, n_features) = (load(&build, root), build.features.len());
        if let Some(LoadError::UnknownFeature(name)) =
            loaded.as_ref().err().and_then(|own| own.downcast_ref())
        {
            build.features.retain(|own| own != name);
        }
        if build.features.len() == n_features {
            return analysed(loaded?);
        }
    }
}

pub(super) fn analysed(sources: Sources) -> anyhow::Result<Workspace> {
    let settings = config::load(&sources.project.root)?;
    Ok(Workspace::analyse(settings.apply_to(sources)))
}

/// Returns the options that load one build of the workspace in `root`.
pub(super) fn load_options(build: &Build, root: &Path) -> LoadOptions {
    let manifest_path = if root.is_dir() {
        root.join("Cargo.toml")
    } else {
        root.to_owned()
    };
    let mut cfgs = build.cfgs.clone();
    cfgs.extend(build.profile.as_deref().map(profile_cfg));
    LoadOptions {
        manifest_path: Some(manifest_path),
        features: build.features.clone(),
        all_features: build.all_features,
        cfgs,
        no_default_features: build.no_default_features,
        ..LoadOptions::default()
    }
}

pub(super) fn load(build: &Build, root: &Path) -> anyhow::Result<Sources> {
    let options = load_options(build, root);
    let sources = match build.packages.is_empty() {
        true => Sources::load(&options),
        false => Sources::load_packages(&options, &build.packages),
    };
    let sources = sources.context("failed to load the audited workspace")?;
    check_profile(&sources.project.root, &options).map_err(anyhow::Error::msg)?;
    let is_loaded = |name: &&String| {
        sources
            .project
            .packages
            .iter()
            .any(|own| own.name == **name)
    };
    if let Some(name) = build.packages.iter().find(|name| !is_loaded(name)) {
        return Err(UsageError(format!("the audited workspace has no package `{name}`")).into());
    }
    Ok(sources)
}

fn described(at: &Progress<'_>) -> String {
    let (number, n_claims, claim) = (at.claim_number, at.n_claims, at.claim);
    match at.activity {
        Activity::Check(check) => format!("claim {number}/{n_claims} {claim}: check {check}"),
        Activity::Control(control) => {
            format!(
                "claim {number}/{n_claims} {claim}: checking with the bug put back (control {control})"
            )
        }
    }
}
