//! The first step of most commands: loading and analysing the workspace.

use std::time::Instant;

use anyhow::Context;
use interlock_reports::internal::counted;
use interlock_source::internal::{check_profile, selects_package, unmatched_target};
use interlock_source::{LoadError, LoadOptions, Project, Sources, Workspace};

use crate::args::WorkspaceArgs;
use crate::config::{self, Settings};
use crate::ending::{advised, retry};
use crate::exit_code::UsageError;
use crate::output::{print_stderr, progress};

/// The maximum number of manifests that an error suggests.
const N_MANIFESTS_MAX: usize = 10;

/// Loads the files and the configuration of the workspace that the options select.
pub(crate) fn read(options: &LoadOptions) -> anyhow::Result<(Sources, Settings)> {
    let sources = Sources::load(options).context("failed to load the workspace")?;
    check_profile(&sources.project.root, options).map_err(anyhow::Error::msg)?;
    if let Some(flag) = unmatched_target(&sources.project, options) {
        let problem = format!("`{flag}` matches no target that is built with these features");
        return Err(UsageError(problem).into());
    }
    let settings = config::load(&sources.project.root).map_err(|error| advised(error, retry()))?;
    Ok((sources, settings))
}

/// Returns the names of the packages that the values of `--package` or `--exclude` select.
pub(crate) fn package_names(
    project: &Project,
    specs: &[String],
) -> Result<Vec<String>, UsageError> {
    let packages = || project.packages.iter();
    let is_unmatched = |spec: &&String| !packages().any(|own| selects_package(spec, own));
    if let Some(spec) = specs.iter().find(is_unmatched) {
        let names = Vec::from_iter(packages().map(|own| own.name.as_str()));
        let hint = config::suggestion(spec, &names);
        return Err(UsageError(format!("no package is called `{spec}`{hint}")));
    }
    let selected = packages().filter(|own| specs.iter().any(|spec| selects_package(spec, own)));
    Ok(selected.map(|own| own.name.clone()).collect())
}

/// Analyses the sources, and reports the time elapsed since `start`.
pub(crate) fn analyse(
    sources: Sources,
    settings: &Settings,
    args: &WorkspaceArgs,
    start: Instant,
) -> Workspace {
    if args.verbose > 0 {
        note_targets(&sources.project);
    }
    let workspace = Workspace::analyse(settings.apply_to(sources).ignoring(&args.without));
    for note in workspace.cache_notes() {
        print_stderr(&format!("note: {note}"));
    }

    let coverage = workspace.coverage();
    let (name, ms) = (workspace.name(), start.elapsed().as_millis());
    progress(
        args.quiet,
        &format!(
            "analysed {name}: {}, {} in {ms} ms",
            counted(coverage.n_files, "file"),
            counted(coverage.n_lines, "line")
        ),
    );
    if let Some(hint) = workspace.features_hint() {
        print_stderr(&format!("warning: {hint}"));
    }
    for order in workspace.declared_orders() {
        for name in workspace.unmatched_names(order) {
            let paths: Vec<&str> = workspace
                .functions()
                .iter()
                .map(|own| own.path.as_str())
                .collect();
            print_stderr(&format!(
                "warning: the order `{}` names `{name}`, which matches nothing in the workspace{}",
                order.id,
                config::suggestion(name, &paths)
            ));
        }
    }
    workspace
}

/// Prints the code that could not be read to stderr.
pub(crate) fn note_gaps(workspace: &Workspace) {
    const N_NAMED_MAX: usize = 10;

    let gaps = &workspace.coverage().unparsed;
    if gaps.len() > N_NAMED_MAX {
        print_stderr(&format!(
            "note: {} parts of the source could not be read; `check --format full` names all",
            gaps.len()
        ));
    }
    for gap in gaps.iter().take(N_NAMED_MAX) {
        crate::output::print_stderr(&format!(
            "note: not read: {}:{}: {}",
            gap.file, gap.line, gap.reason
        ));
    }
}

/// Names the manifests one directory below, if the error is that none was found.
pub(crate) fn note_manifests_below(error: &anyhow::Error) {
    let Some(LoadError::NoManifest(folder)) = error.downcast_ref() else {
        return;
    };
    let entries = folder.read_dir().into_iter().flatten().flatten();
    let mut manifests = Vec::from_iter(entries.map(|entry| entry.path().join("Cargo.toml")));
    manifests.retain(|manifest| manifest.is_file());
    manifests.sort_unstable();

    let here = std::env::current_dir().unwrap_or_default();
    for manifest in manifests.iter().take(N_MANIFESTS_MAX) {
        let path = manifest.strip_prefix(&here).unwrap_or(manifest);
        let path = path
            .to_string_lossy()
            .replace(std::path::MAIN_SEPARATOR, "/");
        print_stderr(&format!(
            "note: a subdirectory has a Cargo.toml: --manifest-path {path}"
        ));
    }
    if let n_more @ 1.. = manifests.len().saturating_sub(N_MANIFESTS_MAX) {
        print_stderr(&format!("note: and {n_more} more"));
    }
}

fn note_targets(project: &Project) {
    for package in &project.packages {
        let features = Vec::from_iter(package.features.iter().map(String::as_str)).join(", ");
        for root in package.targets.iter().map(|target| &target.root) {
            let root = root.strip_prefix(&project.root).unwrap_or(root);
            let root = root
                .to_string_lossy()
                .replace(std::path::MAIN_SEPARATOR, "/");
            print_stderr(&format!(
                "note: analysing {root} of `{}`, features [{features}]",
                package.name
            ));
        }
    }
}

/// Returns `false` for files that are checked alone, which no other command can read.
pub(crate) fn has_manifest(sources: &Sources) -> bool {
    let mut packages = sources.project.packages.iter();
    packages.any(|package| package.manifest.is_file())
}
