//! A copy of the workspace in which tests are appended to one file, and run under the overlay.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail};
use interlock_claims::internal::Build;
use interlock_claims::{Copies, TreeChange};
use interlock_lints::internal::SourceLines;
use interlock_model_runner::internal::{ModelRun, RunEvent, run_all, run_in_rounds};
use interlock_model_runner::{Shard, can_instrument};
use interlock_source::{FileId, Membership, Sources, Workspace};

use super::compile_errors::errors_in;
use super::steps::move_lines;
use crate::args::{
    CargoArgs, CopyBuild, ModelBuildArgs, ModelLimitArgs, OverlaySearchArgs, PackageArgs, ProveArgs,
};
use crate::audit::tree_copy::TreeCopy;
use crate::exit_code::UsageError;
use crate::model;
use crate::model_failures::Failures;
use crate::output::{print_stderr, print_stderr_lines};
use crate::temp_folder::TempFolder;

/// The name of the appended module.
const MODULE: &str = "interlock_proof";

/// The factor by which the budget of all the package's own tests exceeds that of one written test.
const SUITE_BUDGET_FACTOR: u32 = 12;

/// A copy of a workspace, and the options with which it is built.
pub(super) struct Bench<'a> {
    args: &'a ProveArgs,
    sources: &'a Sources,
    workspace: &'a Workspace,
    file: FileId,
    /// The lines at which the finding's parties wait.
    aims: Vec<SourceLines>,
    copy: TreeCopy,
    /// The root of the copy, and the tests that it has, once it is made.
    made: Option<(PathBuf, String)>,
    /// The directory for the results, and the temporary directory of the tests.
    scratch: TempFolder,
    /// The target directory. The copy must not share the workspace's, in which cargo would take the
    /// copy's artifacts for fresh.
    target: PathBuf,
    /// Keeps other proofs out of `target`.
    _lock: File,
}

/// The tests of one run.
#[derive(Clone, Copy)]
enum Selection<'a> {
    /// The package's own tests, which share one budget.
    Package,
    /// The appended tests whose paths begin like one of these.
    Appended(&'a [String]),
}

/// The result of building and running tests.
pub(super) enum Ran {
    Tests(Vec<ModelRun>),
    /// The compiler's errors in the tests, each with its line in their text.
    Errors(Vec<(usize, String)>),
}

impl<'a> Bench<'a> {
    pub(super) fn new(
        args: &'a ProveArgs,
        sources: &'a Sources,
        workspace: &'a Workspace,
        file: FileId,
        aims: Vec<SourceLines>,
    ) -> anyhow::Result<Bench<'a>> {
        let target = sources.project.tool_directory().join("prove");
        let lock = std::fs::create_dir_all(&target)
            .and_then(|()| File::create(target.join("lock")))
            .with_context(|| format!("failed to write to {}", target.display()))?;
        if lock.try_lock().is_err() {
            print_stderr("waiting for another proof in this workspace");
            lock.lock().context("failed to lock the target directory")?;
        }

        Ok(Bench {
            args,
            sources,
            workspace,
            file,
            aims,
            copy: TreeCopy::of_workspace(workspace, &Build::default()),
            made: None,
            scratch: TempFolder::new("interlock-proof")?,
            target,
            _lock: lock,
        })
    }

    /// Runs the package's own tests, and returns those that failed. Only those that reach the finding's
    /// lines are explored.
    pub(super) fn run_package_tests(&mut self) -> anyhow::Result<Result<Vec<ModelRun>, String>> {
        let root = self.copy_with(&[])?;
        let runs = self.explore(&root, Selection::Package)?;
        Ok(runs.map(|runs| runs.into_iter().filter(ModelRun::is_failure).collect()))
    }

    fn copy_with(&mut self, edited: &[(PathBuf, String)]) -> anyhow::Result<PathBuf> {
        let copy = self.copy.change(TreeChange::Files(edited));
        Ok(copy
            .map_err(|reason| anyhow!("failed to copy the workspace: {reason}"))?
            .root)
    }

    /// Appends `tests` as a module, and runs those with the given names, or else all.
    pub(super) fn run(&mut self, tests: &str, names: &[String]) -> anyhow::Result<Ran> {
        let file = self.workspace.file(self.file);
        let above = format!(
            "{}\n#[cfg(test)]\n#[allow(warnings, unused, let_underscore_lock)]\nmod {MODULE} {{\n",
            file.text()
        );
        let root = match self.made.take() {
            Some((root, known)) if known == tests => root,
            _ => self.copy_with(&[(file.absolute.clone(), format!("{above}{tests}\n}}\n"))])?,
        };
        self.made = Some((root.clone(), tests.to_owned()));

        let mut paths = Vec::from_iter(names.iter().map(|name| format!("{MODULE}::{name}")));
        paths.extend(names.is_empty().then(|| format!("{MODULE}::")));

        let n_above = above.lines().count();
        let diagnostics = match self.explore(&root, Selection::Appended(&paths))? {
            Ok(mut runs) if !runs.is_empty() => {
                runs.iter_mut()
                    .for_each(|run| move_lines(run, (&file.path, n_above)));
                return Ok(Ran::Tests(runs));
            }
            Ok(_) => {
                let problem = format!(
                    "no `#[test]` function was built at the end of {}",
                    file.path
                );
                return Err(UsageError(problem).into());
            }
            Err(diagnostics) => diagnostics,
        };
        let errors = errors_in(&diagnostics, &file.path).into_iter();
        let errors = errors.filter_map(|(lines, message)| {
            let line = lines.into_iter().find(|line| *line > n_above)?;
            Some((line - n_above, message.to_owned()))
        });
        match Vec::from_iter(errors) {
            errors if !errors.is_empty() => Ok(Ran::Errors(errors)),
            _ => {
                print_stderr_lines(diagnostics.trim_end());
                let package = self.workspace.owner_of(self.file).package;
                bail!("failed to build the unit tests of `{package}` for exploring")
            }
        }
    }

    /// Builds the copy and explores some of its tests. Returns their runs, or else the build's diagnostics.
    fn explore(
        &self,
        root: &Path,
        selection: Selection<'_>,
    ) -> anyhow::Result<Result<Vec<ModelRun>, String>> {
        let log = self.scratch.path().join("cargo.log");
        File::create(&log).with_context(|| format!("failed to write {}", log.display()))?;
        let args = self.build_args(root, selection, &log);
        let built = match model::build(&args) {
            Ok(built) => built,
            Err(error) => {
                let printed = std::fs::read(&log).unwrap_or_default();
                let printed = String::from_utf8_lossy(&printed);
                return Ok(Err(format!("{printed}error: {error:#}")));
            }
        };

        let mut options = model::options(&built, &ModelLimitArgs::default(), None, Shard::WHOLE);
        let mut failures = Failures::new(&built, &args, false);
        let mut on_event = |event: RunEvent<'_>| {
            if let RunEvent::Finished(run) = event {
                failures.post_process(run);
            }
        };
        let mut runs = match selection {
            Selection::Package => {
                options.budget = self.args.budget.saturating_mul(SUITE_BUDGET_FACTOR);
                run_in_rounds(&built.discovery.models, &options, &mut on_event).runs
            }
            Selection::Appended(paths) => {
                options.budget = self.args.budget;
                let mut tests = model::chosen(&built.discovery, paths).unwrap_or_default();
                for test in &mut tests {
                    if paths.iter().any(|path| test.is_called(path)) {
                        test.include_ignored();
                    }
                }
                run_all(&tests, &options, &mut on_event).runs
            }
        };
        failures.error.map_or(Ok(()), Err)?;
        runs.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(Ok(runs))
    }

    fn build_args(&self, root: &Path, selection: Selection<'_>, log: &Path) -> ModelBuildArgs {
        let owner = self.workspace.owner_of(self.file);
        let is_appended = matches!(selection, Selection::Appended(_));
        let has_scheduler = can_instrument(root);
        ModelBuildArgs {
            manifest_path: Some(root.join(self.manifest())),
            cargo: self.cargo_args(),
            selection: PackageArgs {
                packages: vec![owner.package.to_string()],
                ..PackageArgs::default()
            },
            lib: is_appended && owner.kind == "lib",
            copy: Some(CopyBuild {
                variables: self.variables(),
                log: log.to_owned(),
            }),
            overlay: true,
            stand_ins: !has_scheduler,
            aim: self.aims.clone(),
            only_aimed: !is_appended,
            search: OverlaySearchArgs {
                // Tasks that share one thread must not run in parallel, or the hang could be the overlay's.
                keep_runtime: has_scheduler,
                ..OverlaySearchArgs::default()
            },
            quiet: true,
            ..ModelBuildArgs::default()
        }
    }

    /// Returns the variables of cargo and of the tests.
    fn variables(&self) -> BTreeMap<String, String> {
        let scratch = self.scratch.path().display().to_string();
        let mut variables = vec![
            ("CARGO_TARGET_DIR", self.target.display().to_string()),
            ("CARGO_TERM_COLOR", "never".to_owned()),
        ];
        // The copy stays out of the user's `build.build-dir`. Cargo would read a brace as the start of a template.
        let builds = Some(self.target.display().to_string()).filter(|it| !it.contains(['{', '}']));
        variables.extend(builds.map(|folder| ("CARGO_BUILD_BUILD_DIR", folder)));
        variables.extend(["TMPDIR", "TMP", "TEMP"].map(|name| (name, scratch.clone())));
        let jobs = self.args.workspace.build.n_threads;
        variables.extend(jobs.map(|n_jobs| ("CARGO_BUILD_JOBS", n_jobs.to_string())));

        let cfgs = &self.args.workspace.cfgs;
        if !cfgs.is_empty() {
            let mut flags = self.sources.project.rustflags.clone();
            flags.extend(cfgs.iter().map(|cfg| format!("--cfg={cfg}")));
            variables.push(("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f")));
        }
        BTreeMap::from_iter((variables.into_iter()).map(|(name, value)| (name.to_owned(), value)))
    }

    /// Returns the manifest of the file's package, below the root. Cargo's resolver 1 applies
    /// features to the package of the given manifest, whichever is selected.
    fn manifest(&self) -> &Path {
        let project = &self.sources.project;
        let owner = self.workspace.owner_of(self.file);
        let package = project.packages.iter().find(|package| {
            package.name == owner.package && package.membership == Membership::Member
        });
        package
            .and_then(|package| package.manifest.strip_prefix(&project.root).ok())
            .unwrap_or(Path::new("Cargo.toml"))
    }

    /// Returns the options that build the file's target with the features that were analysed.
    fn cargo_args(&self) -> CargoArgs {
        let owner = self.workspace.owner_of(self.file);
        let given = &self.args.workspace;
        let mut cargo = given.cargo.clone();
        cargo.features.clear();
        let members = self.sources.project.packages.iter();
        for package in members.filter(|package| package.membership == Membership::Member) {
            let on = package.features.intersection(&package.declared_features);
            if package.name == owner.package {
                let is_of_dependency = |request: &String| {
                    let key = request
                        .split_once(['?', '/'])
                        .map(|(key, _)| key.replace('-', "_"));
                    package
                        .dependencies
                        .iter()
                        .any(|dependency| Some(dependency.extern_name.as_str()) == key.as_deref())
                };
                cargo.features.extend(on.cloned());
                cargo.features.extend(
                    given
                        .cargo
                        .feature_names()
                        .into_iter()
                        .filter(is_of_dependency),
                );
            } else if given.selects_features() {
                // The overlay drops those of the members that the package does not depend on.
                let added = on.filter(|feature| !package.default_features.contains(*feature));
                cargo
                    .features
                    .extend(added.map(|feature| format!("{}?/{feature}", package.name)));
            }
        }
        cargo
    }
}

/// Returns the name of a run's test within the appended module.
pub(super) fn test_name(run: &ModelRun) -> &str {
    let within = run.name.rsplit_once(&format!("{MODULE}::"));
    within.map_or(&run.name, |(_, name)| name)
}
