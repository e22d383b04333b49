//! `cargo interlock audit`.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use interlock_claims::{
    Activity, Audit, Build, ControlMode, Manifest, NotRunPolicy, Progress, TargetSource, Verdict,
};
use interlock_reports::{Provenance, audit_markdown};
use interlock_source::{LoadOptions, Sources, Workspace};

use crate::args::AuditArgs;
use crate::config;
use crate::exit_code::{Outcome, UsageError};
use crate::input::read_text;
use crate::output::{print, print_stderr, progress, write_file};
use crate::provenance::{Checkout, command_line, today};

/// Checks the claims of an audit manifest and writes the report.
pub(crate) fn run(args: &AuditArgs) -> anyhow::Result<Outcome> {
    let file = manifest_file(&args.manifest);
    ensure!(
        file.exists(),
        "there is no audit manifest {}; name one, or its folder",
        file.display()
    );
    let text = read_text(&file)?;
    let mut manifest = Manifest::parse(&file.display().to_string(), &text)
        .map_err(|error| UsageError(error.to_string()))?;
    let root = target_root(&manifest, &file, args)?;
    for build in &mut manifest.builds {
        build.features.extend(
            args.features
                .iter()
                .flat_map(|list| list.split_whitespace())
                .map(str::to_owned),
        );
        build.cfgs.extend(args.cfgs.iter().cloned());
    }

    let builds = manifest
        .builds
        .iter()
        .map(|build| load(build, &root, args))
        .collect::<anyhow::Result<Vec<_>>>()?;
    if builds[0].coverage().n_bodies == 0 {
        return Ok(Outcome::NothingAnalysed);
    }

    let mode = if args.no_controls {
        ControlMode::Skip
    } else {
        ControlMode::Run
    };
    let mut tell = |at: Progress<'_>| progress(args.quiet, &described(&at));
    let mut audit = interlock_claims::run_builds(
        &manifest,
        &builds.iter().collect::<Vec<_>>(),
        mode,
        &mut tell,
    );

    let checkout = Checkout::of(&builds, commit_of(&manifest));
    // Link to the local tree if it differs from the manifest's commit, because the line numbers
    // would not match.
    let local = args
        .target
        .as_ref()
        .filter(|_| commit_of(&manifest).is_none() || !checkout.differences.is_empty());
    let (date, command, source_base) = (
        today(),
        command_line(args),
        local.map(|root| root.display().to_string()),
    );
    audit.reading.differences = checkout.differences;
    let provenance = Provenance {
        date: Some(&date),
        commit: checkout.commit.as_deref(),
        command: &command,
        source_base: source_base.as_deref(),
    };
    let report = audit_markdown(&audit, provenance);
    match &args.out {
        Some(folder) => write_file(&folder.join("report.md"), &report)?,
        None => print(&report)?,
    }

    summarise(&audit);
    Ok(outcome(&audit, args))
}

/// Returns the manifest's path. A directory means the `audit.toml` in it.
fn manifest_file(given: &Path) -> PathBuf {
    if given.is_dir() {
        given.join("audit.toml")
    } else {
        given.to_owned()
    }
}

fn commit_of(manifest: &Manifest) -> Option<&str> {
    match &manifest.target.source {
        TargetSource::Commit { commit, .. } => Some(commit),
        TargetSource::Path(_) => None,
    }
}

fn target_root(manifest: &Manifest, file: &Path, args: &AuditArgs) -> Result<PathBuf, UsageError> {
    match (&args.target, &manifest.target.source) {
        (Some(given), _) => Ok(given.clone()),
        (None, TargetSource::Path(path)) => Ok(file.parent().unwrap_or(Path::new(".")).join(path)),
        (None, TargetSource::Commit { repository, commit }) => Err(UsageError(format!(
            "the target is {repository} at {commit}: check that commit out and name the folder with --target DIR"
        ))),
    }
}

fn load(build: &Build, root: &Path, args: &AuditArgs) -> anyhow::Result<Workspace> {
    let manifest_path = if root.is_dir() {
        root.join("Cargo.toml")
    } else {
        root.to_owned()
    };
    let options = LoadOptions {
        manifest_path: Some(manifest_path),
        features: build.features.clone(),
        cfgs: build.cfgs.clone(),
        no_default_features: build.no_default_features,
        ..LoadOptions::default()
    };
    let sources = Sources::load(&options).context("failed to load the audit's target")?;
    let models = config::load(&sources.project.root)?.models;
    let workspace = Workspace::analyse(sources.with_models(models));
    let coverage = workspace.coverage();
    let (name, files, lines) = (workspace.name(), coverage.n_files, coverage.n_lines);
    progress(
        args.quiet,
        &format!("analysed {name}: {files} files, {lines} lines"),
    );
    Ok(workspace)
}

fn described(at: &Progress<'_>) -> String {
    let (number, n_claims, claim) = (at.claim_number, at.n_claims, at.claim);
    match at.activity {
        Activity::Check(check) => format!("claim {number}/{n_claims} {claim}: check {check}"),
        Activity::Control(control) => {
            format!("claim {number}/{n_claims} {claim}: control {control}, the bug put back")
        }
    }
}

/// Prints one line per claim to stderr, so that a log shows the verdicts without the report.
fn summarise(audit: &Audit) {
    audit
        .reading
        .differences
        .iter()
        .for_each(|difference| print_stderr(&format!("note: {difference}")));
    for result in &audit.claims {
        let n_sites: usize = result
            .checks
            .iter()
            .map(|check| check.outcome.sites.len())
            .sum();
        let (word, id) = (result.verdict.to_string(), &result.claim.id);
        let why = match &result.verdict {
            Verdict::Inconclusive(why) | Verdict::NotRun(why) => format!(": {why}"),
            Verdict::Verified if !result.assumed.is_empty() => {
                let assumed: Vec<String> = result
                    .assumed
                    .iter()
                    .map(|assume| assume.about.to_string())
                    .collect();
                format!(", assuming {}", assumed.join(" and "))
            }
            _ => String::new(),
        };

        print_stderr(&format!(
            "{word:<12} {id} ({n_sites} sites examined, {} controls){why}",
            result.controls.len()
        ));
        result
            .remarks
            .iter()
            .for_each(|remark| print_stderr(&format!("  note: {remark}")));
    }
}

fn outcome(audit: &Audit, args: &AuditArgs) -> Outcome {
    let policy = if args.allow_not_run {
        NotRunPolicy::Allowed
    } else {
        NotRunPolicy::Fails
    };
    match audit.exit_code(policy) {
        0 => Outcome::Clean,
        3 => Outcome::Refuted,
        _ => Outcome::Undecided,
    }
}
