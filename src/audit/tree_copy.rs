//! Temporary copies of an audit's target: at another commit, with a patch, or with edited files.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use anyhow::{Context, bail, ensure};
use interlock_claims::internal::Build;
use interlock_claims::{ChangedCopy, Copies, TestCheck, TreeChange};
use interlock_model_runner::internal::TEMPORARY_COPY_MARKER;
use interlock_source::Workspace;
use interlock_source::internal::RealPath;

use super::decide::{analyse, analyse_without_unknown_features};
use super::kept_tests::{keep_only_tests, keep_tests, with_warnings_allowed};
use super::local_files::{Checkout, small_ignored_files};
use super::tree_files::{
    Committed, Content, Extent, Files, content_of, files_at, is_rust, is_setting, normalised,
    working_files, working_paths,
};
use super::vendored::{inherited_configuration, with_original_sources};
use crate::exit_code::UsageError;
use crate::git::{command, commit_of, output, repository_root};
use crate::output::print_stderr;
use crate::temp_folder::TempFolder;

/// The place of a target in the working tree.
#[derive(Clone)]
pub(super) struct Origin {
    /// The directory that contains the workspace and its path dependencies.
    top: PathBuf,
    /// The workspace's directory below `top`.
    workspace: PathBuf,
    /// The directories that are copied if git does not list the workspace's files.
    packages: Vec<PathBuf>,
    /// The root of the checkout, which is at or below `top`.
    repository: Option<PathBuf>,
}

/// A target at one commit, written to a temporary directory.
pub(super) struct Snapshot {
    pub(super) commit: String,
    origin: Origin,
    files: Files,
    /// The tests of the working tree that are added to the commit's files.
    later_tests: Vec<TestCheck>,
    folder: Folder,
}

/// A copy of a target, which is only made once a control needs it.
pub(crate) struct TreeCopy {
    origin: Origin,
    /// The directory that stands for the origin's top in the audited tree.
    audited: PathBuf,
    build: Build,
    original: Option<Files>,
    folder: Option<Folder>,
    analysed: Option<AnalysedCommit>,
}

/// The last commit that was analysed.
struct AnalysedCommit {
    /// The commit's id, and the files that were set back.
    change: (String, Vec<String>),
    workspace: Rc<Workspace>,
    /// The workspace reads the texts of its files from here.
    _folder: Folder,
}

/// A temporary directory for a tree.
struct Folder {
    path: PathBuf,
    guard: TempFolder,
}

impl Origin {
    /// Locates the workspace in `root`, whose packages are in the directories `packages`.
    pub(super) fn of(root: &Path, packages: impl IntoIterator<Item = PathBuf>) -> Origin {
        let real = |path: PathBuf| path.real_path().unwrap_or(path);
        let root = real(root.to_owned());
        let mut packages: Vec<PathBuf> = packages.into_iter().map(real).collect();
        packages.retain(|own| !own.starts_with(&root));
        packages.push(root.clone());

        let repository = repository_root(&root);
        let holds_all = |above: &&Path| packages.iter().all(|own| own.starts_with(above));
        let top = repository.unwrap_or(&root).ancestors().find(holds_all);
        let top = top.unwrap_or(&root).to_owned();
        Origin {
            workspace: root.strip_prefix(&top).unwrap_or(&root).to_owned(),
            repository: repository.map(Path::to_owned),
            top,
            packages,
        }
    }

    /// Returns the checkout's root, and its path below the top.
    fn repository(&self) -> anyhow::Result<(&Path, &Path)> {
        let repository = self.repository.as_deref();
        let repository = repository.context("the audited code is not in a git repository")?;
        Ok((
            repository,
            repository.strip_prefix(&self.top).unwrap_or(Path::new("")),
        ))
    }

    fn commit(&self, revision: &str) -> anyhow::Result<String> {
        commit_of(self.repository()?.0, revision).with_context(|| {
            format!("`{revision}` is not a revision of the audited repository; a shallow clone may lack \
             it, and after a squash or rebase `[[claim.control]]` must name a commit that is \
             still in the history and has the bug")
        })
    }

    fn working_files(&self, extent: Extent) -> anyhow::Result<Files> {
        let listed = (self.repository.as_deref(), self.packages.as_slice());
        let mut files = working_files(&self.top, listed, extent)?;
        // The lock file decides the versions that are built, even if git ignores it.
        let lock = self.workspace.join("Cargo.lock");
        if self.top.join(&lock).is_file() {
            files.insert(lock.clone(), content_of(&self.top.join(lock))?);
        }
        if matches!(extent, Extent::Whole) {
            for name in self.ignored_settings() {
                files.insert(name.clone(), content_of(&self.top.join(name))?);
            }
        }
        Ok(files)
    }

    /// Returns the paths below the top of the small files that git ignores.
    fn ignored_settings(&self) -> Vec<PathBuf> {
        let paths = self
            .repository
            .iter()
            .flat_map(|repository| small_ignored_files(repository));
        paths
            .filter_map(|path| Some(path.strip_prefix(&self.top).ok()?.to_owned()))
            .collect()
    }

    /// Returns `today` with the files below `names`, or else the whole repository's, replaced by
    /// those of a commit.
    fn set_back(
        &self,
        today: &Files,
        (commit, names): (&str, &[String]),
        extent: Extent,
    ) -> anyhow::Result<Files> {
        let (repository, prefix) = self.repository()?;
        let Committed { files, missing } = files_at(repository, commit, extent)?;
        let below_top = |(name, own): (PathBuf, Content)| (prefix.join(name), own);
        let then: Files = files.into_iter().map(below_top).collect();

        let mut wanted = Vec::new();
        for name in names {
            let path = normalised(&self.workspace.join(name));
            let mut known = then.keys().chain(today.keys());
            let object = format!(
                "{commit}:{}",
                path.strip_prefix(prefix).unwrap_or(&path).display()
            )
            .replace(std::path::MAIN_SEPARATOR, "/");
            let is_known = known.any(|own| own.starts_with(&path))
                || self.top.join(&path).exists()
                || output(command(repository).args(["rev-parse", "--verify", &object])).is_ok();
            ensure!(
                is_known,
                "neither the audited code nor `{commit}` has `{name}`"
            );
            wanted.push(path);
        }
        wanted.extend(names.is_empty().then(|| prefix.to_owned()));
        let is_wanted = |path: &Path| wanted.iter().any(|own| path.starts_with(own));

        // Today's file stands in for one that git lacks, unless it could hide the bug.
        let missing = missing.iter().map(|name| prefix.join(name));
        let (sources, mut kept): (Vec<_>, Vec<_>) =
            missing.partition(|own| is_rust(own) || is_setting(own));
        for name in sources.iter().filter(|own| is_wanted(own)) {
            let name = name.display();
            print_stderr(&format!(
                "note: git does not have {name} of commit {commit:.10}, so it is missing from \
                 the temporary copy of that commit"
            ));
        }
        kept.extend(names.is_empty().then(|| self.workspace.join("Cargo.lock")));
        kept.extend(self.ignored_settings());
        // A commit does not contain the files of its submodules, so today's stay.
        let mut submodules = today
            .keys()
            .filter_map(|own| own.parent())
            .collect::<BTreeSet<_>>();
        submodules.retain(|folder| {
            let mut above = folder.ancestors().take_while(|own| *own != prefix);
            above.any(|own| self.top.join(own).join(".git").exists())
        });
        let is_in_submodule =
            |path: &Path| path.parent().is_some_and(|own| submodules.contains(own));

        let mut files = today.clone();
        files.retain(|path, _| !is_wanted(path) || kept.contains(path) || is_in_submodule(path));
        files.extend(then.into_iter().filter(|(path, _)| is_wanted(path)));
        if extent == Extent::Whole && names.is_empty() {
            self.keep_as_checkout(&mut files, commit)?;
        }
        Ok(files)
    }

    /// Gives the `files` of a commit what `git checkout` would leave of the working tree.
    fn keep_as_checkout(&self, files: &mut Files, commit: &str) -> anyhow::Result<()> {
        let (repository, prefix) = self.repository()?;
        let checkout = Checkout::of(repository, commit)?;
        let is_kept = |path: &Path| {
            path.strip_prefix(prefix)
                .is_ok_and(|own| checkout.keeps(own))
        };
        let is_deleted = |path: &Path| {
            path.strip_prefix(prefix)
                .is_ok_and(|own| checkout.is_uncommitted(own))
                && !self.top.join(path).exists()
        };
        files.retain(|path, _| !(is_kept(path) && is_deleted(path)));
        let today = self.working_files(Extent::Whole)?;
        files.extend(today.into_iter().filter(|(path, _)| is_kept(path)));
        Ok(())
    }

    /// Makes a directory contain exactly `files`, as a tree that can be built.
    fn write(&self, folder: &Folder, files: &Files) -> anyhow::Result<()> {
        folder.set(&with_original_sources(files, &self.top))?;
        let listed = working_paths((self.repository.as_deref(), &self.packages));
        let present = BTreeSet::from_iter(files.keys().flat_map(|name| name.ancestors()));
        let names = listed
            .iter()
            .filter_map(|path| path.strip_prefix(&self.top).ok());
        let mut lacking = BTreeSet::from_iter(
            names
                .flat_map(Path::ancestors)
                .filter(|name| !present.contains(name)),
        );
        // Git keeps a directory that has other files.
        for name in lacking.clone().into_iter().rev() {
            let mut entries = std::fs::read_dir(self.top.join(name))
                .into_iter()
                .flatten()
                .flatten();
            if entries.any(|entry| !lacking.contains(&*name.join(entry.file_name()))) {
                lacking.remove(name);
            }
        }
        folder.name_later_files(&lacking)
    }

    /// Returns the files of a commit, with today's where it has none: outside the repository, and in
    /// its submodules.
    fn files_at(&self, commit: &str, extent: Extent) -> anyhow::Result<Files> {
        self.set_back(&self.working_files(extent)?, (commit, &[]), extent)
    }

    fn folder(&self) -> anyhow::Result<Folder> {
        let folder = Folder::new(&self.top)?;
        let configuration = inherited_configuration(&self.top.join(&self.workspace));
        if !configuration.is_empty() {
            let above = folder.path.with_file_name(".cargo");
            std::fs::create_dir_all(&above)
                .and_then(|()| std::fs::write(above.join("config.toml"), configuration.to_string()))
                .context("failed to write cargo's configuration for a copy")?;
        }
        Ok(folder)
    }
}

impl Snapshot {
    pub(super) fn of_revision(
        root: &Path,
        revision: &str,
        extent: Extent,
    ) -> anyhow::Result<Snapshot> {
        let origin = Origin::of(root, []);
        let commit = origin.commit(revision).map_err(|_| {
            let root = root.display();
            UsageError(format!(
                "`{revision}` is neither a file of saved results nor a git revision of {root}"
            ))
        })?;
        Snapshot::of_commit(origin, commit, extent)
    }

    pub(super) fn of_commit(
        origin: Origin,
        commit: String,
        extent: Extent,
    ) -> anyhow::Result<Snapshot> {
        let (files, folder) = (origin.files_at(&commit, extent)?, origin.folder()?);
        origin.write(&folder, &files)?;
        Ok(Snapshot {
            commit,
            origin,
            files,
            later_tests: Vec::new(),
            folder,
        })
    }

    /// Adds tests of the working tree, with what they need to be built.
    pub(super) fn add_tests(&mut self, tests: Vec<TestCheck>) -> anyhow::Result<()> {
        self.later_tests = tests;
        self.complete()
    }

    /// Writes all files of the commit anew, so that cargo takes none of them for built.
    pub(super) fn complete(&mut self) -> anyhow::Result<()> {
        self.files = self.origin.files_at(&self.commit, Extent::Whole)?;
        if !self.later_tests.is_empty() {
            let (today, tests) = (
                self.origin.working_files(Extent::Whole)?,
                Vec::from_iter(&self.later_tests),
            );
            keep_tests(&mut self.files, &today, (&self.origin.workspace, &tests))?;
        }
        self.folder.set(&Files::new())?;
        self.origin.write(&self.folder, &self.files)
    }

    pub(super) fn root(&self) -> PathBuf {
        self.folder.path.join(&self.origin.workspace)
    }
}

impl TreeCopy {
    pub(crate) fn of_workspace(workspace: &Workspace, build: &Build) -> TreeCopy {
        let (root, folders) = (workspace.root(), workspace.packages().into_iter());
        let origin = Origin::of(root, folders.map(|(_, own)| root.join(own)));
        TreeCopy {
            audited: origin.top.clone(),
            origin,
            build: build.clone(),
            original: None,
            folder: None,
            analysed: None,
        }
    }

    pub(super) fn of_snapshot(snapshot: &Snapshot, build: &Build) -> TreeCopy {
        TreeCopy {
            origin: snapshot.origin.clone(),
            audited: snapshot.folder.path.clone(),
            build: build.clone(),
            original: Some(snapshot.files.clone()),
            folder: None,
            analysed: None,
        }
    }

    /// Takes over the commit that `other`, a copy of the same build, has analysed.
    pub(super) fn with_analysis_of(self, other: &mut TreeCopy) -> TreeCopy {
        TreeCopy {
            analysed: other.analysed.take(),
            ..self
        }
    }

    /// Analyses the sources with `names`, or else all, set back to a commit. Features that do not
    /// exist there are left out.
    pub(super) fn analysed_at(
        &mut self,
        revision: &str,
        names: &[String],
    ) -> anyhow::Result<Rc<Workspace>> {
        let change = (self.origin.commit(revision)?, names.to_vec());
        if let Some(known) = self.analysed.as_ref().filter(|own| own.change == change) {
            return Ok(Rc::clone(&known.workspace));
        }
        self.analysed = None;

        let today = match &self.original {
            Some(original) => original.clone(),
            None => self.origin.working_files(Extent::Sources)?,
        };
        let files = self
            .origin
            .set_back(&today, (&change.0, names), Extent::Sources)?;
        ensure_differs(&files, &today, revision)?;
        let folder = self.origin.folder()?;
        folder.set(&files)?;
        let root = folder.path.join(&self.origin.workspace);
        let workspace = Rc::new(analyse_without_unknown_features(&self.build, &root)?);
        self.analysed = Some(AnalysedCommit {
            change,
            workspace: Rc::clone(&workspace),
            _folder: folder,
        });
        Ok(workspace)
    }

    fn original(&mut self) -> anyhow::Result<Files> {
        match self.original.clone() {
            Some(original) => Ok(original),
            None => Ok(self
                .original
                .insert(self.origin.working_files(Extent::Whole)?)
                .clone()),
        }
    }

    fn changed(&mut self, change: TreeChange<'_>) -> anyhow::Result<ChangedCopy> {
        let (mut files, mut commit) = (self.original()?, None);
        match change {
            TreeChange::Files(edited) => self.replace(&mut files, edited)?,
            TreeChange::Commit {
                revision,
                files: names,
            } => {
                let id = commit.insert(self.origin.commit(revision)?);
                let then = self.origin.set_back(&files, (id, names), Extent::Whole)?;
                ensure_differs(&then, &files, revision)?;
                files = then;
            }
            TreeChange::Patch(_) => files.iter_mut().for_each(with_line_feeds),
        }

        let root = self.write(&files)?;
        if let (TreeChange::Patch(patch), Some(folder)) = (change, &self.folder) {
            folder.apply(patch, &root)?;
        }
        Ok(ChangedCopy { root, commit })
    }

    fn replace(&self, files: &mut Files, edited: &[(PathBuf, String)]) -> anyhow::Result<()> {
        for (path, text) in edited {
            let name = path.strip_prefix(&self.audited).ok();
            let file = name.and_then(|name| files.get_mut(name));
            let file = file.with_context(|| format!("{} is not copied", path.display()))?;
            file.bytes = text.as_bytes().into();
        }
        Ok(())
    }

    fn with_old_code(
        &mut self,
        edited: &[(PathBuf, String)],
        tests: &[&TestCheck],
    ) -> anyhow::Result<ChangedCopy> {
        let (mut files, mut edited) = (self.original()?, edited.to_vec());
        for (_, text) in edited.iter_mut().filter(|(path, _)| is_rust(path)) {
            *text = with_warnings_allowed(text);
        }
        self.replace(&mut files, &edited)?;
        keep_only_tests(&mut files, &self.original()?, tests);
        Ok(ChangedCopy {
            root: self.write(&files)?,
            commit: None,
        })
    }

    fn with_tests_at(
        &mut self,
        revision: &str,
        tests: &[&TestCheck],
    ) -> anyhow::Result<ChangedCopy> {
        let (today, commit) = (self.original()?, self.origin.commit(revision)?);
        let mut files = self
            .origin
            .set_back(&today, (&commit, &[]), Extent::Whole)?;
        ensure_differs(&files, &today, revision)?;
        keep_tests(&mut files, &today, (&self.origin.workspace, tests))?;
        Ok(ChangedCopy {
            root: self.write(&files)?,
            commit: Some(commit),
        })
    }

    /// Writes the copy, and returns the root of its workspace.
    fn write(&mut self, files: &Files) -> anyhow::Result<PathBuf> {
        let folder = self
            .folder
            .take()
            .map_or_else(|| self.origin.folder(), Ok)?;
        let folder = self.folder.insert(folder);
        self.origin.write(folder, files)?;
        Ok(folder.path.join(&self.origin.workspace))
    }
}

impl Copies for TreeCopy {
    fn change(&mut self, change: TreeChange<'_>) -> Result<ChangedCopy, String> {
        self.changed(change).map_err(|error| format!("{error:#}"))
    }

    fn commit(&self, revision: &str) -> Option<String> {
        self.origin.commit(revision).ok()
    }

    fn analyse(&self, root: &Path) -> Result<Workspace, String> {
        analyse(&self.build, root).map_err(|error| format!("{error:#}"))
    }

    fn analyse_commit(
        &mut self,
        revision: &str,
        files: &[String],
    ) -> Result<Rc<Workspace>, String> {
        self.analysed_at(revision, files)
            .map_err(|error| format!("{error:#}"))
    }

    fn files_with_tests(
        &mut self,
        files: &[(PathBuf, String)],
        tests: &[&TestCheck],
    ) -> Result<ChangedCopy, String> {
        self.with_old_code(files, tests)
            .map_err(|error| format!("{error:#}"))
    }

    fn commit_with_tests(
        &mut self,
        revision: &str,
        tests: &[&TestCheck],
    ) -> Result<ChangedCopy, String> {
        self.with_tests_at(revision, tests)
            .map_err(|error| format!("{error:#}"))
    }
}

impl Folder {
    /// Makes the directory for a copy of `top`.
    fn new(top: &Path) -> anyhow::Result<Folder> {
        let below = match top.strip_prefix("/") {
            // A private copy finds the files that this one lacks by their paths (`private_copy/mirror.rs`).
            Ok(path) if cfg!(target_os = "linux") && top.parent().is_some() => path,
            // A workspace without a root package is called after its directory.
            _ => top.file_name().map_or(Path::new("tree"), Path::new),
        };
        let guard = TempFolder::new("interlock-copy")?;
        let path = guard.path().real_path()?.join(below);
        std::fs::create_dir_all(&path)
            .and_then(|()| std::fs::write(guard.path().join(TEMPORARY_COPY_MARKER), ""))
            .context("failed to make a temporary folder")?;
        Ok(Folder { path, guard })
    }

    /// Makes the directory contain exactly `files`. Unchanged files keep their times, so that cargo
    /// rebuilds only what has changed.
    fn set(&self, files: &Files) -> anyhow::Result<()> {
        self.remove_others(&self.path, files)?;
        for (name, content) in files {
            let path = self.path.join(name);
            if std::fs::read(&path).is_ok_and(|old| *old == *content.bytes) {
                continue;
            }
            std::fs::create_dir_all(path.with_file_name(""))
                .and_then(|()| std::fs::write(&path, &content.bytes))
                .and_then(|()| set_executable(&path, content))
                .with_context(|| format!("failed to write {}", path.display()))?;
        }
        Ok(())
    }

    /// Tells private copies which of today's files and directories this tree lacks on purpose.
    fn name_later_files(&self, names: &BTreeSet<&Path>) -> anyhow::Result<()> {
        let paths = names
            .iter()
            .map(|name| self.path.join(name).into_os_string().into_encoded_bytes());
        std::fs::write(
            self.guard.path().join(TEMPORARY_COPY_MARKER),
            Vec::from_iter(paths).join(&0),
        )
        .context("failed to write to a temporary folder")
    }

    /// Removes empty directories, links, and the files that `files` lacks.
    fn remove_others(&self, folder: &Path, files: &Files) -> anyhow::Result<()> {
        for entry in std::fs::read_dir(folder)? {
            let entry = entry?;
            let (path, kind) = (entry.path(), entry.file_type()?);
            if kind.is_dir() {
                self.remove_others(&path, files)?;
                // This fails, as intended, if the directory still has files.
                let _ = std::fs::remove_dir(&path);
            } else if !kind.is_file() || !files.contains_key(path.strip_prefix(&self.path)?) {
                std::fs::remove_file(&path)?;
            }
        }
        Ok(())
    }

    /// Applies a patch whose paths are relative to the top or to `root`, with or without `a/` and
    /// `b/`.
    fn apply(&self, patch: &str, root: &Path) -> anyhow::Result<()> {
        let file = self.path.with_file_name("control.patch");
        let newline = if patch.ends_with('\n') { "" } else { "\n" };
        std::fs::write(&file, format!("{patch}{newline}")).context("failed to write the patch")?;
        let attempt = |folder: &Path, strip: &str| {
            let mut git = command(folder);
            git.env("GIT_CEILING_DIRECTORIES", self.path.with_file_name(""));
            git.args([
                "-c",
                "core.autocrlf=false",
                "apply",
                "--whitespace=nowarn",
                strip,
            ]);
            output(git.arg(&file))
        };
        let others = [(&*self.path, "-p1"), (root, "-p0"), (&*self.path, "-p0")];
        match attempt(root, "-p1") {
            Err(error)
                if others
                    .iter()
                    .all(|(folder, strip)| attempt(folder, strip).is_err()) =>
            {
                bail!("the patch does not apply: {error:#}")
            }
            _ => Ok(()),
        }
    }
}

fn ensure_differs(then: &Files, today: &Files, revision: &str) -> anyhow::Result<()> {
    ensure!(
        then != today,
        "`{revision}` has the same files as the audited code, so it cannot put the bug back"
    );
    Ok(())
}

/// Converts CRLF to LF in a source file, because a patch is read with LF.
fn with_line_feeds((name, content): (&PathBuf, &mut Content)) {
    let is_source = name
        .extension()
        .is_some_and(|own| own == "rs" || own == "toml");
    if let (true, Ok(text)) = (is_source, str::from_utf8(&content.bytes)) {
        content.bytes = text.replace("\r\n", "\n").as_bytes().into();
    }
}

#[cfg(unix)]
fn set_executable(path: &Path, content: &Content) -> std::io::Result<()> {
    use std::os::unix::fs::PermissionsExt;
    let mode = if content.is_executable { 0o755 } else { 0o644 };
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))
}

#[cfg(not(unix))]
fn set_executable(_: &Path, _: &Content) -> std::io::Result<()> {
    Ok(())
}
