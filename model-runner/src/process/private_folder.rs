//! The folder that a test's process gets for its private copy of the user's files, and the request that
//! describes those files. The scheduler includes this file, so it needs only `std`.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

/// The variable of the environment with the folder's path.
pub(crate) const FOLDER_VARIABLE: &std::ffi::CStr = c"INTERLOCK_OVERLAY_FILES";
/// The start of the name of a private `TMPDIR`.
pub(crate) const TEMPORARY_PREFIX: &str = "interlock-";
/// The link in a [`PrivateFolder`] to the `TMPDIR` that its process is about to create.
pub(crate) const ANNOUNCED_LINK: &std::ffi::CStr = c"announced";

/// The extension of the file beside a folder of old versions, which exists while the user's files are being changed.
pub(crate) const UNFINISHED_EXTENSION: &str = "unfinished";

/// The folder of one process.
#[derive(Clone, Debug)]
pub(crate) struct PrivateFolder(PathBuf);

/// A file in that folder.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Part {
    Request,
    /// An empty file, which the command locks while it lives.
    Owner,
    /// An empty file, which those processes lock that end the test's when the command has gone.
    Users,
    /// A symbolic link to the test's private `TMPDIR`.
    Temporary,
    /// The directory of the private files that are not kept beside that.
    Store,
    /// The reason why a run without the scheduler was stopped.
    Stopped,
    /// An empty file, if that reason is a server.
    Server,
    /// An empty file, if such a run has started a program, or has reached a server or a named pipe.
    Outside,
    /// The reason why a failure of such a run may be due to the copy.
    Doubt,
    /// An [`Expected`]: for each file its inode or `-`, a space, its path and a null byte.
    Expected,
    /// The result of writing a run's changes to the user's files, as JSON.
    WriteBack,
    /// An empty file, which says that a step of a build has written to a file on its copy.
    Changed,
    /// The paths that it has written, and those that it has found outside the project, each followed by a null byte.
    Used,
    /// An empty file, if the result of that differs from the real files.
    Differs,
    /// The files of the project that such a step has found, each followed by a null byte.
    Inputs,
    /// A symbolic link to the directory with the files that executions have written beside a server.
    Output,
    /// A symbolic link to that directory, while a program's execution has used a server and its files are not there yet.
    Unkept,
}

/// The time at which a test's changes are written to the user's files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Keeping {
    #[default]
    Never,
    /// This process only finds out which files the test updates.
    Later,
    /// At the end of this run without the scheduler.
    Now,
    /// This is a step of a build. Its changes to [`CopyRequest::build`] and to the caches are real, and no others.
    OnlyBuild,
    /// This is an ordinary build. All its changes are real, and the old versions go to [`CopyRequest::replaced`].
    AtOnce,
}

/// The processes that are stopped before they connect to a server which they have not started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ServerAccess {
    #[default]
    Open,
    /// Like `Open`. A program may move a server's data into files, so those are kept.
    ForProgram,
    Closed,
    /// This is a step of a build, and only the scripts of the user's packages are stopped.
    ClosedToScripts,
}

/// The places that a private copy must know. All paths are canonical.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CopyRequest {
    /// The process's own [`PrivateFolder`].
    pub(crate) folder: PathBuf,
    /// The repository of the workspace, or else its root.
    pub(crate) project: PathBuf,
    /// The marker of the tool's temporary copy of a workspace, if the project is one. Its directory stands for `/`, and
    /// it has the paths of later commits, separated by null bytes.
    pub(crate) mirror: Option<PathBuf>,
    pub(crate) servers: ServerAccess,
    /// Cargo's target directory, which is no part of the project.
    pub(crate) target: PathBuf,
    /// The same for cargo's intermediate files, if `build.build-dir` puts them elsewhere. Otherwise it is `target`.
    pub(crate) intermediates: PathBuf,
    /// The directory of the instrumented build.
    pub(crate) build: PathBuf,
    /// The caches, such as those in cargo's home, of which nothing is worth keeping.
    pub(crate) caches: Vec<PathBuf>,
    pub(crate) keeping: Keeping,
    /// The directory for the old versions of updated files.
    pub(crate) replaced: PathBuf,
    /// The directory for the files that may be in no other place once a server has acted. A build has none.
    pub(crate) output: Option<PathBuf>,
    /// The date at which the command started.
    pub(crate) started_ns: u64,
}

/// What the searches of the updating tests have seen, which the last run must find too.
#[derive(Debug, Default)]
pub(crate) struct Expected {
    /// The files of the project that they have changed.
    pub(crate) updated: BTreeSet<PathBuf>,
    /// Those that they have found, each with its inode.
    pub(crate) inputs: BTreeSet<(PathBuf, u64)>,
}

impl CopyRequest {
    /// Returns `true` for a path in one of the two directories of cargo's builds.
    pub(crate) fn is_built(&self, path: &Path) -> bool {
        path.starts_with(&self.target) || path.starts_with(&self.intermediates)
    }
}

impl Keeping {
    /// Returns `true` for a run that must find all files as cargo would give them to it.
    pub(crate) fn is_as_under_cargo(self) -> bool {
        matches!(self, Keeping::Now | Keeping::OnlyBuild | Keeping::AtOnce)
    }
}

impl Part {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Part::Request => "request",
            Part::Owner => "owner",
            Part::Users => "users",
            Part::Temporary => "temporary",
            Part::Store => "store",
            Part::Stopped => "stopped",
            Part::Server => "server",
            Part::Outside => "outside",
            Part::Output => "output",
            Part::Unkept => "unkept",
            Part::Doubt => "doubt",
            Part::Expected => "expected",
            Part::WriteBack => "write-back",
            Part::Changed => "changed",
            Part::Used => "used",
            Part::Differs => "differs",
            Part::Inputs => "inputs",
        }
    }
}

impl PrivateFolder {
    pub(crate) fn at(path: &Path) -> PrivateFolder {
        PrivateFolder(path.to_owned())
    }

    pub(crate) fn root(&self) -> &Path {
        &self.0
    }

    pub(crate) fn path(&self, part: Part) -> PathBuf {
        self.0.join(part.name())
    }

    /// Notes the test's `TMPDIR`. Returns the free paths for private files: beside that, and in this folder.
    pub(crate) fn link(&self, temporary: &Path) -> io::Result<[PathBuf; 2]> {
        // A debugger may start the test again.
        self.clear();
        symlink(temporary, self.path(Part::Temporary))?;
        Ok([store_beside(temporary), self.path(Part::Store)])
    }

    /// Removes the private files and the test's `TMPDIR`. Those of a killed execution that has used a server are copied first,
    /// and stay if that fails.
    pub(crate) fn clear(&self) {
        let link = self.path(Part::Temporary);
        if let Ok(output) = self.path(Part::Unkept).read_link() {
            let temporary = link.read_link().unwrap_or_default();
            let folders = [store_beside(&temporary), temporary, self.path(Part::Store)];
            let name = format!("interrupted-{}", std::process::id());
            let mut folders = folders
                .iter()
                .filter(|folder| folder.is_absolute() && folder.exists())
                .zip(1..);
            let copied = folders.try_for_each(|(folder, number)| {
                copy_files(folder, &output.join(format!("{name}/{number}")))
            });
            if copied.is_err() {
                return;
            }
            let _ = fs::rename(self.path(Part::Unkept), self.path(Part::Output));
        }
        if let Ok(temporary) = link.read_link()
            && (temporary.file_name())
                .is_some_and(|name| name.to_string_lossy().starts_with(TEMPORARY_PREFIX))
        {
            remove_all(&store_beside(&temporary));
            remove_all(&temporary);
        }
        remove_all(&self.path(Part::Store));
        remove_all(&link);
    }

    pub(crate) fn write_request(&self, request: &CopyRequest) -> io::Result<()> {
        let keeping = PathBuf::from(format!("{:?}", request.keeping));
        let started = PathBuf::from(request.started_ns.to_string());
        let mirror = request.mirror.clone().unwrap_or_default();
        let output = request.output.clone().unwrap_or_default();
        let servers = PathBuf::from(format!("{:?}", request.servers));
        let fixed = [
            &request.project,
            &mirror,
            &servers,
            &request.target,
            &request.intermediates,
            &request.build,
            &keeping,
            &request.replaced,
            &output,
            &started,
        ];
        let fields = fixed.into_iter().chain(&request.caches);
        let fields = Vec::from_iter(fields.map(|field| field.as_os_str().as_encoded_bytes()));
        fs::write(self.path(Part::Request), fields.join(&0))
    }

    pub(crate) fn write_expected(&self, expected: &Expected) -> io::Result<()> {
        let inputs = expected
            .inputs
            .iter()
            .map(|(path, inode)| format!("{inode} {}\0", path.display()));
        let updated = expected
            .updated
            .iter()
            .map(|path| format!("- {}\0", path.display()));
        fs::write(
            self.path(Part::Expected),
            String::from_iter(inputs.chain(updated)),
        )
    }

    /// Returns the expected files. If they cannot be read, a run may replace none.
    pub(crate) fn read_expected(&self) -> Expected {
        let text = fs::read_to_string(self.path(Part::Expected)).unwrap_or_default();
        let mut expected = Expected::default();
        for (inode, path) in text.split('\0').filter_map(|entry| entry.split_once(' ')) {
            match inode.parse() {
                Ok(inode) => expected.inputs.insert((path.into(), inode)),
                Err(_) => expected.updated.insert(path.into()),
            };
        }
        expected
    }

    pub(crate) fn read_request(&self) -> io::Result<CopyRequest> {
        let bytes = fs::read(self.path(Part::Request))?;
        let mut fields = (bytes.split(|byte| *byte == 0))
            .map(|field| PathBuf::from(OsString::from_vec(field.to_vec())));
        let mut next = || fields.next().ok_or(ErrorKind::UnexpectedEof);
        Ok(CopyRequest {
            folder: self.0.clone(),
            project: next()?,
            mirror: Some(next()?).filter(|mirror| mirror.has_root()),
            servers: match next()?.to_str() {
                Some("Open") => ServerAccess::Open,
                Some("ForProgram") => ServerAccess::ForProgram,
                Some("ClosedToScripts") => ServerAccess::ClosedToScripts,
                _ => ServerAccess::Closed,
            },
            target: next()?,
            intermediates: next()?,
            build: next()?,
            keeping: match next()?.to_str() {
                Some("Later") => Keeping::Later,
                Some("Now") => Keeping::Now,
                Some("OnlyBuild") => Keeping::OnlyBuild,
                Some("AtOnce") => Keeping::AtOnce,
                _ => Keeping::Never,
            },
            replaced: next()?,
            output: Some(next()?).filter(|output| output.has_root()),
            started_ns: next()?
                .to_string_lossy()
                .parse()
                .map_err(io::Error::other)?,
            caches: fields.collect(),
        })
    }
}

/// Copies the files that have content, from one directory into another that only the user can read.
fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (file, copy) = (entry.metadata()?, to.join(entry.file_name()));
        if file.is_dir() {
            copy_files(&entry.path(), &copy)?;
        } else if file.is_file() && file.len() > 0 {
            fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(to)?;
            fs::copy(entry.path(), copy)?;
        }
    }
    Ok(())
}

/// Removes a private file or directory as far as that is possible, whatever permissions the test has set.
pub(crate) fn remove_all(path: &Path) {
    if fs::remove_file(path).is_ok() || fs::remove_dir_all(path).is_ok() {
        return;
    }
    if path.symlink_metadata().is_ok_and(|file| file.is_dir()) {
        let _ = fs::set_permissions(path, Permissions::from_mode(0o700));
        for entry in fs::read_dir(path).into_iter().flatten().flatten() {
            remove_all(&entry.path());
        }
        let _ = fs::remove_dir(path);
    }
}

/// Returns the directory of the private files that are kept beside a test's `TMPDIR`.
pub(crate) fn store_beside(temporary: &Path) -> PathBuf {
    temporary.with_extension("files")
}
