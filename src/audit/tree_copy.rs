//! Temporary copies of an audit's target: at another commit, with a patch, or with edited files.

use std::collections::BTreeMap;
use std::io::{Seek, Write};
use std::path::{Component, Path, PathBuf};
use std::rc::Rc;

use anyhow::{Context, bail, ensure};
use interlock_claims::{Build, ChangedCopy, Copies, TreeChange};
use interlock_source::Workspace;
use tempfile::TempDir;

use super::decide::analyse;
use crate::exit_code::UsageError;
use crate::git::{command, commit_of, output, repository_root};

/// The total size of the files above which a target is not copied.
const N_BYTES_MAX: u64 = 1 << 30;

/// The files of a tree, by their path below its top.
type Files = BTreeMap<PathBuf, Content>;

#[derive(Clone, PartialEq, Eq)]
struct Content {
    bytes: Rc<[u8]>,
    is_executable: bool,
}

/// One commit of a repository, written to a temporary directory.
pub(super) struct Snapshot {
    pub(super) commit: String,
    repository: PathBuf,
    /// The workspace's directory below the top.
    workspace: PathBuf,
    files: Files,
    folder: Folder,
}

/// A copy of a target, which is only made once a control needs it.
pub(crate) struct TreeCopy {
    /// The directory that contains the workspace and its path dependencies.
    top: PathBuf,
    /// The workspace's directory below `top`.
    workspace: PathBuf,
    /// The directories that are copied if git does not list the workspace's files.
    packages: Vec<PathBuf>,
    /// The root of the checkout whose commits correspond to `top`.
    repository: Option<PathBuf>,
    build: Build,
    original: Option<Files>,
    folder: Option<Folder>,
}

/// A temporary directory for a tree.
struct Folder {
    path: PathBuf,
    _guard: TempDir,
}

impl Snapshot {
    pub(super) fn of_commit(root: &Path, revision: &str) -> anyhow::Result<Snapshot> {
        let unknown = || {
            let root = root.display();
            UsageError(format!(
                "`{revision}` is neither a record nor a git revision of {root}"
            ))
        };
        let repository = repository_root(root).ok_or_else(unknown)?;
        let commit = commit_of(repository, revision).ok_or_else(unknown)?;
        let (files, folder) = (files_at(repository, &commit)?, Folder::new()?);
        folder.set(&files)?;
        Ok(Snapshot {
            commit,
            repository: repository.to_owned(),
            workspace: root.strip_prefix(repository)?.to_owned(),
            files,
            folder,
        })
    }

    pub(super) fn root(&self) -> PathBuf {
        self.folder.path.join(&self.workspace)
    }
}

impl TreeCopy {
    pub(crate) fn of_workspace(workspace: &Workspace, build: &Build) -> TreeCopy {
        let real = |path: PathBuf| path.canonicalize().unwrap_or(path);
        let root = real(workspace.root().to_owned());
        let folders = workspace.packages().into_iter();
        let mut packages: Vec<PathBuf> = folders.map(|(_, own)| real(root.join(own))).collect();
        packages.retain(|own| !own.starts_with(&root));
        packages.push(root.clone());

        let repository = repository_root(&root);
        let holds_all = |above: &&Path| packages.iter().all(|own| own.starts_with(above));
        let top = repository.unwrap_or(&root).ancestors().find(holds_all);
        let top = top.unwrap_or(&root).to_owned();
        TreeCopy {
            workspace: root.strip_prefix(&top).unwrap_or(&root).to_owned(),
            repository: repository.map(Path::to_owned),
            top,
            packages,
            build: build.clone(),
            original: None,
            folder: None,
        }
    }

    pub(super) fn of_snapshot(snapshot: &Snapshot, build: &Build) -> TreeCopy {
        TreeCopy {
            top: snapshot.folder.path.clone(),
            workspace: snapshot.workspace.clone(),
            packages: Vec::new(),
            repository: Some(snapshot.repository.clone()),
            build: build.clone(),
            original: Some(snapshot.files.clone()),
            folder: None,
        }
    }

    fn changed(&mut self, change: TreeChange<'_>) -> anyhow::Result<ChangedCopy> {
        let original = match self.original.clone() {
            Some(original) => original,
            None => self.original.insert(self.working_files()?).clone(),
        };
        let (mut files, mut commit) = (original.clone(), None);
        match change {
            TreeChange::Files(edited) => {
                for (path, text) in edited {
                    let name = path.strip_prefix(&self.top).ok();
                    let file = name.and_then(|name| files.get_mut(name));
                    let file = file.with_context(|| format!("{} is not copied", path.display()))?;
                    file.bytes = text.as_bytes().into();
                }
            }
            TreeChange::Commit {
                revision,
                files: names,
            } => {
                commit = Some(self.set_back(&mut files, revision, names)?);
                ensure!(
                    files != original,
                    "`{revision}` has the same files as the target"
                );
            }
            TreeChange::Patch(_) => files.iter_mut().for_each(with_line_feeds),
        }

        let folder = self.folder.take().map_or_else(Folder::new, Ok)?;
        let folder = self.folder.insert(folder);
        folder.set(&files)?;
        let root = folder.path.join(&self.workspace);
        if let TreeChange::Patch(patch) = change {
            folder.apply(patch, &root)?;
        }
        Ok(ChangedCopy { root, commit })
    }

    /// Replaces the files below `names`, or else the whole repository's, with those of a commit.
    /// Returns the commit's id.
    fn set_back(
        &self,
        files: &mut Files,
        revision: &str,
        names: &[String],
    ) -> anyhow::Result<String> {
        let repository = self
            .repository
            .as_ref()
            .context("the target is in no git repository")?;
        let commit = commit_of(repository, revision).with_context(|| {
            format!("`{revision}` is no revision of the target; a shallow clone may lack it")
        })?;
        let prefix = repository.strip_prefix(&self.top).unwrap_or(Path::new(""));
        let then = files_at(repository, &commit)?.into_iter();
        let then: Files = then.map(|(name, own)| (prefix.join(name), own)).collect();

        let mut wanted = Vec::new();
        for name in names {
            let path = normalised(&self.workspace.join(name));
            let is_known = then
                .keys()
                .chain(files.keys())
                .any(|own| own.starts_with(&path));
            ensure!(is_known, "neither the target nor `{revision}` has `{name}`");
            wanted.push(path);
        }
        wanted.extend(names.is_empty().then(|| prefix.to_owned()));

        let is_wanted = |path: &Path| wanted.iter().any(|own| path.starts_with(own));
        // A commit does not contain the files of its submodules, so today's stay.
        let is_in_submodule = |path: &Path| {
            let mut above = path.ancestors().take_while(|own| *own != prefix);
            above.any(|own| self.top.join(own).join(".git").exists())
        };
        files.retain(|path, _| !is_wanted(path) || is_in_submodule(path));
        files.extend(then.into_iter().filter(|(path, _)| is_wanted(path)));
        Ok(commit)
    }

    /// Reads the files that git does not ignore. For packages that git does not list, reads all
    /// files outside build directories.
    fn working_files(&self) -> anyhow::Result<Files> {
        let mut paths = Vec::new();
        if let Some(repository) = &self.repository {
            let list = [
                "ls-files",
                "-z",
                "--cached",
                "--others",
                "--exclude-standard",
            ];
            let listed = output(command(repository).args(list)).unwrap_or_default();
            let listed = String::from_utf8_lossy(&listed);
            for name in listed.split_terminator('\0') {
                // Git lists the files of a build directory that it is not told to ignore.
                let mut above = Path::new(name).ancestors();
                if !above.any(|own| is_built(&repository.join(own))) {
                    add_files(&repository.join(name), &mut paths);
                }
            }
        }
        for package in &self.packages {
            if !paths.contains(&package.join("Cargo.toml")) {
                add_files(package, &mut paths);
            }
        }
        // The lock file decides the versions that are built, even if git ignores it.
        add_files(
            &self.top.join(&self.workspace).join("Cargo.lock"),
            &mut paths,
        );

        let sizes = paths
            .iter()
            .filter_map(|path| Some(path.metadata().ok()?.len()));
        refuse_large(sizes.sum())?;
        let read = |path: &PathBuf| {
            let content = Content {
                bytes: std::fs::read(path)
                    .with_context(|| format!("failed to read {}", path.display()))?
                    .into(),
                is_executable: is_executable(path),
            };
            Ok((path.strip_prefix(&self.top)?.to_owned(), content))
        };
        paths.iter().map(read).collect()
    }
}

impl Copies for TreeCopy {
    fn change(&mut self, change: TreeChange<'_>) -> Result<ChangedCopy, String> {
        self.changed(change).map_err(|error| format!("{error:#}"))
    }

    fn commit(&self, revision: &str) -> Option<String> {
        commit_of(self.repository.as_ref()?, revision)
    }

    fn analyse(&self, root: &Path) -> Result<Workspace, String> {
        analyse(&self.build, root).map_err(|error| format!("{error:#}"))
    }
}

impl Folder {
    fn new() -> anyhow::Result<Folder> {
        let made = tempfile::Builder::new().prefix("interlock-copy").tempdir();
        let guard = made.context("failed to make a temporary folder")?;
        let path = guard.path().canonicalize()?.join("tree");
        std::fs::create_dir(&path).context("failed to make a temporary folder")?;
        Ok(Folder {
            path,
            _guard: guard,
        })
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

/// Reads the files of a commit. A symbolic link to one of them becomes a copy of it.
fn files_at(repository: &Path, commit: &str) -> anyhow::Result<Files> {
    let listed = output(command(repository).args(["ls-tree", "-r", "-z", "--long", commit]))?;
    let listed = String::from_utf8_lossy(&listed);
    let entries = listed.split_terminator('\0').filter_map(|entry| {
        let (facts, name) = entry.split_once('\t')?;
        let is_below = Path::new(name)
            .components()
            .all(|own| matches!(own, Component::Normal(_)));
        match facts.split_whitespace().collect::<Vec<_>>()[..] {
            [mode, "blob", id, size] if is_below => {
                Some((name, mode, id, size.parse::<usize>().ok()?))
            }
            _ => None,
        }
    });
    let entries: Vec<_> = entries.collect();
    refuse_large(entries.iter().map(|entry| entry.3 as u64).sum())?;

    let mut ids = tempfile::tempfile().context("failed to make a temporary file")?;
    let lines: Vec<String> = entries
        .iter()
        .map(|entry| format!("{}\n", entry.2))
        .collect();
    ids.write_all(lines.concat().as_bytes())?;
    ids.rewind()?;
    let blobs = output(
        command(repository)
            .args(["cat-file", "--batch=."])
            .stdin(ids),
    )?;

    // Git prints the line `.`, the content and a newline for each file.
    let (mut files, mut links, mut rest) = (Files::new(), Vec::new(), blobs.as_slice());
    for (name, mode, _, size) in entries {
        let parts = rest
            .strip_prefix(b".\n")
            .and_then(|own| own.split_at_checked(size + 1));
        let (bytes, after) = parts.with_context(|| format!("git lacks the content of {name}"))?;
        let (name, bytes) = (PathBuf::from(name), &bytes[..size]);
        rest = after;
        if mode == "120000" {
            let target = name.with_file_name(&*String::from_utf8_lossy(bytes));
            links.push((name, normalised(&target)));
        } else {
            let (bytes, is_executable) = (bytes.into(), mode == "100755");
            files.insert(
                name,
                Content {
                    bytes,
                    is_executable,
                },
            );
        }
    }
    for (name, target) in links {
        let content = files.get(&target).cloned();
        files.extend(content.map(|content| (name, content)));
    }
    Ok(files)
}

fn refuse_large(n_bytes: u64) -> anyhow::Result<()> {
    let (size, limit) = (n_bytes >> 20, N_BYTES_MAX >> 20);
    ensure!(
        n_bytes <= N_BYTES_MAX,
        "the target has {size} MiB, and at most {limit} MiB are copied"
    );
    Ok(())
}

/// Adds a file, or the files below a directory. Links to directories are not followed.
fn add_files(path: &Path, paths: &mut Vec<PathBuf>) {
    if path.ends_with(".git") || is_built(path) {
        return;
    }
    if path.is_file() {
        paths.push(path.to_owned());
    } else if !path.is_symlink() {
        for entry in std::fs::read_dir(path).into_iter().flatten().flatten() {
            add_files(&entry.path(), paths);
        }
    }
}

/// Returns `true` for a build directory.
fn is_built(folder: &Path) -> bool {
    folder.join("CACHEDIR.TAG").exists()
}

/// Resolves `.` and `..` without asking the file system.
fn normalised(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in path.components().filter(|own| *own != Component::CurDir) {
        if part != Component::ParentDir || normal.ends_with("..") || !normal.pop() {
            normal.push(part);
        }
    }
    normal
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
fn is_executable(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    path.metadata()
        .is_ok_and(|own| own.permissions().mode() & 0o100 != 0)
}

#[cfg(not(unix))]
fn is_executable(_: &Path) -> bool {
    false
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
