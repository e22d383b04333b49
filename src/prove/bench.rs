//! A copy of the workspace in which tests are appended to one file, and run under the overlay.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, anyhow, bail};
use interlock_claims::internal::Build;
use interlock_claims::{Copies, TreeChange};
use interlock_lints::internal::SourceLines;
use interlock_model_runner::internal::{ModelRun, merge};
use interlock_model_runner::{ShardResults, can_instrument};
use interlock_source::{FileId, Membership, Sources, Workspace};

use super::compile_errors::errors_in;
use super::steps::move_lines;
use crate::args::ProveArgs;
use crate::audit::tree_copy::TreeCopy;
use crate::exit_code::UsageError;
use crate::output::{print_stderr, print_stderr_lines};
use crate::temp_folder::TempFolder;

/// The name of the appended module.
const MODULE: &str = "interlock_proof";

/// The exit code of `model run` for a build without any test.
const NO_MODEL: i32 = 5;

/// The factor by which the budget of all the package's own tests exceeds that of one written test.
const SUITE_BUDGET_FACTOR: u128 = 12;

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
        let target = sources
            .project
            .target_directory
            .join("interlock")
            .join("prove");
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
        let budget_ms = SUITE_BUDGET_FACTOR * self.args.budget.as_millis();
        let runs = self.run_overlay(
            &root,
            &[
                "--only-aimed".to_owned(),
                format!("--suite-budget={budget_ms}ms"),
            ],
        )?;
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

        let mut selection = vec![format!("--budget={}ms", self.args.budget.as_millis())];
        selection
            .extend((self.workspace.owner_of(self.file).kind == "lib").then(|| "--lib".to_owned()));
        selection.extend(names.iter().map(|name| format!("{MODULE}::{name}")));
        selection.extend(names.is_empty().then(|| format!("{MODULE}::")));

        let n_above = above.lines().count();
        let diagnostics = match self.run_overlay(&root, &selection)? {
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

    /// Runs `model run --overlay` on the copy. Returns its runs, or else its diagnostics.
    ///
    /// It is a process of its own, because the compiler's errors must be read, and the tests need
    /// their own temporary directory.
    fn run_overlay(
        &self,
        root: &Path,
        selection: &[String],
    ) -> anyhow::Result<Result<Vec<ModelRun>, String>> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args([
            "model",
            "run",
            "--overlay",
            "--in-copy",
            "--may-be-missing",
            "--ends-with-input",
            "--quiet",
            "--message-format",
            "json",
        ]);
        command
            .arg("--manifest-path")
            .arg(root.join(self.manifest()));
        command.args(self.build_options());
        // Tasks that share one thread must not run in parallel, or the hang could be the overlay's.
        command.args(can_instrument(root).then_some("--keep-runtime"));
        command.args(self.aims.iter().map(|lines| format!("--aim={lines}")));
        command.args(selection);

        let (input, _open_until_the_end) = std::io::pipe().context("failed to create a pipe")?;
        command.current_dir(root).stdin(input);
        command.env("CARGO_TARGET_DIR", &self.target);
        let jobs = self.args.workspace.build.n_threads;
        command.envs(jobs.map(|n_jobs| ("CARGO_BUILD_JOBS", n_jobs.to_string())));
        command.env("CARGO_TERM_COLOR", "never");
        command.envs(["TMPDIR", "TMP", "TEMP"].map(|name| (name, self.scratch.path())));
        if !self.args.workspace.cfgs.is_empty() {
            let cfgs = self
                .args
                .workspace
                .cfgs
                .iter()
                .map(|cfg| format!("--cfg={cfg}"));
            let flags = Vec::from_iter(self.sources.project.rustflags.iter().cloned().chain(cfgs));
            command.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"));
        }

        let output = command
            .output()
            .context("failed to start the process that explores the tests")?;
        let results = ShardResults::read("", &String::from_utf8_lossy(&output.stdout));
        let mut runs = results
            .map(|shard| merge(&[shard]).runs)
            .unwrap_or_default();
        runs.sort_by(|a, b| a.name.cmp(&b.name));
        let diagnostics = String::from_utf8_lossy(&output.stderr);
        let has_no_test = output.status.code() == Some(NO_MODEL);
        Ok(if runs.is_empty() && !has_no_test {
            Err(diagnostics.into_owned())
        } else {
            Ok(runs)
        })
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
    fn build_options(&self) -> Vec<String> {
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
        [vec![format!("--package={}", owner.package)], cargo.flags()].concat()
    }
}

/// Returns the name of a run's test within the appended module.
pub(super) fn test_name(run: &ModelRun) -> &str {
    let within = run.name.rsplit_once(&format!("{MODULE}::"));
    within.map_or(&run.name, |(_, name)| name)
}
