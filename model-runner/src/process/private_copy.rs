//! The runner's side of the private copies, on which tests under the scheduler work
//! (`scheduler/src/private_copy`). It gives each process a folder, and removes what is left in that.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Once;
use std::time::{SystemTime, UNIX_EPOCH};

use interlock_source::internal::{RealPath, tool_directory};

use super::journal;
use super::notice::FileNotice;
use super::private_folder::{
    ANNOUNCED_LINK, CopyRequest, Expected, FOLDER_VARIABLE, Keeping, Part, PrivateFolder,
    ServerAccess, UNFINISHED_EXTENSION, remove_all,
};
use super::project::{caches, may_use_servers, project_of};
use super::temporary_copy::{TEMPORARY_COPY_MARKER, temporary_copy_around};
use crate::protocol::exploration::{Exploration, WriteBack};

/// The directory of the processes' folders, in that of the build.
const FOLDERS: &str = "private";
/// The folder for the old versions of updated files, in the tool's directory.
const REPLACED: &str = "replaced";

/// The directories of a workspace and of its build.
pub(crate) struct Places<'a> {
    pub(crate) root: &'a Path,
    pub(crate) target: &'a Path,
    /// Cargo's `build.build-dir`.
    pub(crate) intermediates: Option<&'a Path>,
    /// The tool's own directory, in one of those two.
    pub(crate) tool: &'a Path,
    /// The directory of the instrumented build, which this command has locked.
    pub(crate) build: &'a Path,
}

/// What the private copies of one command have in common.
#[derive(Clone, Debug)]
pub(crate) struct PrivateCopies {
    /// The directory for the processes' folders.
    folders: PathBuf,
    request: CopyRequest,
}

/// The private copy of one process.
pub(crate) struct PrivateCopy {
    folder: PrivateFolder,
    /// The lock by which the process knows that the command lives.
    _owner: File,
}

/// Names the old versions of files whose writer has not reached its end, once.
fn tell_unfinished_updates(replaced: &Path) {
    for entry in fs::read_dir(replaced).into_iter().flatten().flatten() {
        let marker = entry.path();
        super::saved_files::tell_if_interrupted(&marker);
        if marker.extension() == Some(UNFINISHED_EXTENSION.as_ref()) {
            FileNotice::HalfUpdated(marker.with_extension("")).tell();
            let _ = fs::remove_file(marker);
        }
    }
}

fn since_1970_ns(time: SystemTime) -> u64 {
    let elapsed = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX)
}

impl PrivateCopies {
    /// Clears up after killed commands. A file that changes from now on is not written back.
    pub(crate) fn prepare(places: &Places<'_>) -> io::Result<PrivateCopies> {
        for tool in [
            places.tool,
            &tool_directory(places.root, places.target, None),
        ] {
            journal::recover(&tool.join("undo"))?;
            tell_unfinished_updates(&tool.join(REPLACED));
        }
        let build = places.build.real_path()?;
        let folders = build.join(FOLDERS);
        for entry in fs::read_dir(&folders).into_iter().flatten().flatten() {
            remove(&PrivateFolder::at(&entry.path()));
        }
        fs::create_dir_all(&folders)?;

        let project = project_of(&places.root.real_path()?);
        let tool = places.tool.real_path()?;
        // These directories may be shared, and may even hold the project.
        let apart = |folder: &Path| {
            let folder = folder.real_path().ok();
            (folder.filter(|folder| !project.starts_with(folder))).unwrap_or_else(|| tool.clone())
        };
        let request = CopyRequest {
            servers: unless_allowed(match temporary_copy_around(&project) {
                Some(_) => ServerAccess::Closed,
                None => ServerAccess::Open,
            }),
            target: apart(places.target),
            intermediates: apart(places.intermediates.unwrap_or(places.target)),
            mirror: temporary_copy_around(&project).map(|it| it.join(TEMPORARY_COPY_MARKER)),
            project,
            build,
            caches: caches(),
            keeping: Keeping::Later,
            replaced: tool.join(REPLACED),
            started_ns: since_1970_ns(SystemTime::now()),
            ..CopyRequest::default()
        };
        PrivateFolder::at(&request.build).write_request(&request)?;
        let mut copies = PrivateCopies { folders, request };
        copies.keep_output_in(&tool);
        Ok(copies)
    }

    /// Returns the copies for the steps of the build in this directory, which the command has prepared.
    pub(crate) fn for_build_steps(build: &Path) -> io::Result<PrivateCopies> {
        let mut request = PrivateFolder::at(build).read_request()?;
        request.keeping = Keeping::OnlyBuild;
        request.servers = unless_allowed(ServerAccess::ClosedToScripts);
        request
            .caches
            .extend(temporary_copy_around(&request.project));
        Ok(PrivateCopies {
            folders: request.build.join(FOLDERS),
            request,
        })
    }

    /// Leaves the build's directory and a further `folder` real, also in the copies for that build's steps.
    pub(crate) fn keep_changes_in(mut self, folder: Option<&Path>) -> io::Result<PrivateCopies> {
        self.request.keeping = Keeping::OnlyBuild;
        self.request.output = None;
        self.request
            .caches
            .extend(folder.and_then(|folder| folder.real_path().ok()));
        PrivateFolder::at(&self.request.build).write_request(&self.request)?;
        Ok(self)
    }

    /// Lets a build work on the real files. Returns the new folder for the old versions of those outside `builds`.
    pub(crate) fn save_real_files(&mut self, builds: &[PathBuf]) -> PathBuf {
        let request = &mut self.request;
        request.keeping = Keeping::AtOnce;
        request.output = None;
        request.servers = unless_allowed(ServerAccess::ClosedToScripts);
        let builds = builds.iter().filter_map(|it| it.real_path().ok());
        let is_apart = |folder: &PathBuf| !request.project.starts_with(folder);
        request.caches.extend(builds.filter(is_apart));
        let name = format!("build-{}", request.started_ns / 1_000_000);
        request.replaced.push(name);
        request.replaced.clone()
    }

    /// Returns the places in which a step of a build may change the real files.
    pub(crate) fn real_places(&self) -> Vec<PathBuf> {
        let mut places = self.request.caches.clone();
        places.push(self.request.build.clone());
        places
    }

    /// Keeps a file from being written back that has changed since this earlier time.
    pub(crate) fn start_at(&mut self, time: SystemTime) {
        self.request.started_ns = since_1970_ns(time);
    }

    /// Keeps even passing tests from changing the project.
    pub(crate) fn keep_nothing(&mut self) {
        self.request.keeping = Keeping::Never;
    }

    /// Keeps the tests from the user's servers, as those of a temporary copy are.
    pub(crate) fn close_servers(&mut self) {
        self.request.servers = unless_allowed(ServerAccess::Closed);
    }

    /// Names the tool's directory that gets the files which tests write beside a server.
    pub(crate) fn keep_output_in(&mut self, tool: &Path) {
        let name = (self.request.started_ns / 1_000_000).to_string();
        self.request.output = Some(tool.join("output").join(name));
    }

    /// Has all files kept that an execution writes if it uses a server.
    pub(crate) fn mark_as_program(&mut self) {
        if self.request.servers == ServerAccess::Open {
            self.request.servers = ServerAccess::ForProgram;
        }
    }

    /// Lets a run without the scheduler write its changes to the project, if it passes.
    pub(crate) fn keep_now(&mut self) {
        self.request.keeping = Keeping::Now;
    }

    /// Gives a command a folder for its private copy.
    pub(crate) fn attach(&self, command: &mut Command) -> io::Result<PrivateCopy> {
        let mut number = 0_u64;
        let folder = loop {
            let path = self.folders.join(number.to_string());
            match fs::create_dir(&path) {
                Ok(()) => break PrivateFolder::at(&path),
                Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
                Err(error) => {
                    let text = format!("{} cannot be made: {error}", path.display());
                    return Err(io::Error::other(text));
                }
            }
        };
        folder.write_request(&self.request)?;
        open_lock(&folder, Part::Users)?;
        let owner = open_lock(&folder, Part::Owner)?;
        owner.lock()?;
        command.env(OsStr::from_bytes(FOLDER_VARIABLE.to_bytes()), folder.root());
        Ok(PrivateCopy {
            folder,
            _owner: owner,
        })
    }
}

impl PrivateCopy {
    /// Makes the result of a run without the scheduler mean nothing, unless that takes up this copy.
    pub(crate) fn require_use(&self) -> io::Result<()> {
        fs::write(
            self.folder.path(Part::Stopped),
            "it could not be started on a private copy",
        )
    }

    /// Lets a run replace the files that these searches have changed, while their inputs are in place.
    pub(crate) fn allow_updates(&self, searches: &[&Exploration]) -> io::Result<()> {
        let mut expected = Expected::default();
        for search in searches {
            expected
                .updated
                .extend(search.updated_files.iter().cloned());
            expected.inputs.extend(search.inputs.iter().cloned());
        }
        self.folder.write_expected(&expected)
    }

    /// Waits for the write-back after a run that has ended, and returns its result if it was tried.
    pub(crate) fn write_back(&self) -> Option<WriteBack> {
        await_users(&self.folder);
        serde_json::from_slice(&fs::read(self.folder.path(Part::WriteBack)).ok()?).ok()
    }

    /// Returns `true` if a step of a build has ended, and has written to a file on this copy.
    pub(crate) fn has_changes(&self) -> bool {
        await_users(&self.folder);
        self.folder.path(Part::Changed).exists()
    }

    /// Returns the regular files that such a step has written, or has found outside the project.
    pub(crate) fn used_files(&self) -> Vec<PathBuf> {
        await_users(&self.folder);
        let paths = fs::read_to_string(self.folder.path(Part::Used)).unwrap_or_default();
        let paths = paths.split_terminator('\0').map(PathBuf::from);
        paths.filter(|path| path.is_file()).collect()
    }

    /// Returns `true` if such a step was stopped before it connected to a server.
    pub(crate) fn has_met_server(&self) -> bool {
        await_users(&self.folder);
        self.folder.path(Part::Server).exists()
    }

    /// Returns `true` if a run without the scheduler has ended, and may have had effects that no copy undoes.
    pub(crate) fn has_reached_outside(&self) -> bool {
        await_users(&self.folder);
        self.folder.path(Part::Outside).exists()
    }

    /// Like [`PrivateCopy::has_changes`], but not for a file that has got the content that it had.
    pub(crate) fn differs(&self) -> bool {
        await_users(&self.folder);
        self.folder.path(Part::Differs).exists()
    }

    /// Returns the regular files of the project that a step of a build has looked at.
    pub(crate) fn inputs(&self) -> Vec<String> {
        await_users(&self.folder);
        let paths = fs::read_to_string(self.folder.path(Part::Inputs)).unwrap_or_default();
        let files = paths
            .split('\0')
            .filter(|path| !path.contains('\n') && Path::new(path).is_file());
        files.map(str::to_owned).collect()
    }

    /// Removes the copy of a process that has ended.
    ///
    /// # Errors
    /// The result of a run without the scheduler means nothing, for this reason.
    pub(crate) fn finish(self, has_passed: bool) -> Result<(), String> {
        await_users(&self.folder);
        let read = |part| fs::read_to_string(self.folder.path(part)).ok();
        let reason = read(Part::Stopped).or_else(|| read(Part::Doubt).filter(|_| !has_passed));
        remove(&self.folder);
        reason.map_or(Ok(()), Err)
    }
}

/// Returns `access`, unless the user allows all servers.
fn unless_allowed(access: ServerAccess) -> ServerAccess {
    match may_use_servers() {
        true => ServerAccess::Open,
        false => access,
    }
}

fn remove(folder: &PrivateFolder) {
    await_users(folder);
    folder.clear();
    if folder.path(Part::Unkept).is_symlink() {
        return FileNotice::OutputKept(folder.root().to_owned()).tell();
    }
    if let Ok(output) = folder.path(Part::Output).read_link()
        && output.exists()
    {
        static TOLD: Once = Once::new();
        TOLD.call_once(|| FileNotice::OutputKept(output).tell());
    }
    // It is still there, and empty, if the process was killed before its copy was made.
    let announced = folder
        .root()
        .join(OsStr::from_bytes(ANNOUNCED_LINK.to_bytes()));
    let _ = announced.read_link().and_then(fs::remove_dir);
    remove_all(folder.root());
}

/// Waits until the processes of a test have been killed, and a write to the user's files has ended.
fn await_users(folder: &PrivateFolder) {
    // `cargo clean` may have removed the folder.
    let _ = open_lock(folder, Part::Users).and_then(|users| users.lock());
}

/// Opens a file for locking. NFS gives an exclusive lock only to a writer.
fn open_lock(folder: &PrivateFolder, part: Part) -> io::Result<File> {
    File::options()
        .append(true)
        .create(true)
        .open(folder.path(part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_a_killed_execution_stay_until_they_are_copied() {
        let top = tempfile::tempdir().unwrap();
        let (folder, output) = (
            PrivateFolder::at(&top.path().join("copy")),
            top.path().join("output"),
        );
        let rows = folder.path(Part::Store).join("rows");
        fs::create_dir_all(folder.path(Part::Store)).unwrap();
        fs::write(&rows, "taken").unwrap();
        std::os::unix::fs::symlink(&output, folder.path(Part::Unkept)).unwrap();

        fs::write(&output, "in the way").unwrap();
        remove(&folder);
        assert!(rows.exists());

        fs::remove_file(&output).unwrap();
        remove(&folder);
        let copy = output.join(format!("interrupted-{}/1/rows", std::process::id()));
        assert_eq!(fs::read_to_string(copy).unwrap(), "taken");
        assert!(!folder.root().exists());
    }
}
