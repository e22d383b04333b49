//! The care for a test or program that uses both files and a server.
//!
//! The server keeps what each execution does, and the copy does not. So the copy may be the only place of some data: of
//! the rows that a program has moved into a file, or of a file that a test restores after the server has replaced it. Such
//! files are kept. An execution is stopped if its safety rests on a move or a lock, which no other process sees.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File, Metadata};
use std::hash::{DefaultHasher, Hasher};
use std::io::{self, BufRead, BufReader};
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};

use super::changes::Scope;
use super::collisions::{claim_port, claim_servers};
use super::copies::CHANGED_BYTES_MAX;
use super::redirect::STICKY;
use super::servers::Servers;
use super::{Intent, PrivateCopy, Refusal, Stop};
use crate::private_folder::{CopyRequest, Part, PrivateFolder, ServerAccess};
use crate::sys::Ports;

/// The end of the name of a file's content as the search first saw it.
const FIRST_VERSION_SUFFIX: &str = ".before";

/// The dealings of a search with servers.
#[derive(Default)]
pub(super) struct ServerUse {
    /// `true` once an execution is known to have connected to one.
    is_known: bool,
    /// `true` if that is known of this execution.
    has_connected: bool,
    /// The connections of this execution, by process. Most lead to the test itself, and that is slow to tell.
    peers: BTreeSet<(i32, SocketAddr)>,
    /// The step of this execution that must not meet a server. The text completes "it ..".
    hazard: Option<String>,
    /// The files that somebody else has changed, and whose versions have been considered.
    disturbed: BTreeSet<PathBuf>,
    /// The kept files, each with the hash of its content.
    kept: BTreeSet<(PathBuf, u64)>,
    n_kept_bytes: u64,
}

impl PrivateCopy {
    /// Notes or refuses a thread's connection of this socket.
    pub(crate) fn check_peer(
        &mut self,
        (thread, socket): (i32, i32),
        peer: SocketAddr,
    ) -> Result<(), Refusal> {
        // Nobody may listen yet, and the test may rely on that.
        let claim_peer = || match peer.ip().is_loopback() {
            true => claim_port(peer.port()),
            false => Ok(()),
        };
        if !crate::sys::files::is_tcp_socket(thread, socket) {
            return claim_peer();
        }
        let is_closed = |servers: &Servers| servers.have_address((thread, &self.processes), peer);
        if self.closed_servers.as_ref().is_some_and(is_closed) {
            return Err(Refusal::Stop(Stop::Server(peer.to_string())));
        }
        if self.is_program() {
            let is_server = Servers::ALL.have_address((thread, &self.processes), peer);
            return if is_server {
                self.note_server()
            } else {
                Ok(())
            };
        }
        let is_server = |copy: &PrivateCopy| {
            !Ports::is_reserved(peer.port())
                && Servers::ALL.have_address((thread, &copy.processes), peer)
        };
        claim_servers(|| is_server(self))?;
        let address = match peer.ip().is_loopback() {
            true => format!("localhost:{}", peer.port()),
            false => peer.to_string(),
        };
        self.note_server_use(address, is_server);
        claim_peer()?;
        self.server_use.peers.insert((thread, peer));
        self.check_hazard()
    }

    /// Notes or refuses a process's call on one of the user's files or sockets.
    pub(super) fn check_original(
        &mut self,
        process: i32,
        intent: Intent,
        (path, file): (&Path, &Metadata),
    ) -> Result<(), Refusal> {
        let shown = path.display();
        let hazard = match intent {
            Intent::Connect => {
                if (self.closed_servers.as_ref()).is_some_and(|it| it.have_path(process, path)) {
                    return Err(Refusal::Stop(Stop::Server(shown.to_string())));
                }
                let is_server = Servers::ALL.have_path(process, path);
                return if is_server {
                    claim_servers(|| true)?;
                    self.note_server_use(shown.to_string(), |_| true);
                    self.note_server()
                } else {
                    Ok(())
                };
            }
            Intent::Read | Intent::Write | Intent::WriteOrCreate if file.file_type().is_fifo() => {
                return self.note_server();
            }
            Intent::Move if self.is_program() && self.server_use.has_connected => return Ok(()),
            Intent::Move => {
                format!("moves {shown}, which a server that it uses would still find in place")
            }
            Intent::Lock | Intent::Write | Intent::WriteOrCreate
                if self.is_program() && is_locked(path) =>
            {
                format!("uses a server, and {shown}, which another process has locked")
            }
            _ => return Ok(()),
        };
        if self.is_users_data(path)
            && std::env::var_os("INTERLOCK_REAL_FILES").is_none_or(|it| it != "1")
        {
            self.server_use.hazard = Some(hazard);
        }
        self.check_hazard()
    }

    /// Returns `true` if ending the execution now could lose what it has taken from a server, or would restore after it.
    pub(super) fn may_hold_data(&mut self) -> bool {
        self.server_use.has_connected
            || (!self.server_use.peers.is_empty() && self.uses_open_server())
    }

    /// Returns `true` if the execution may have had effects that no copy undoes: through a program, a server or a named pipe.
    pub(crate) fn has_reached_outside(&mut self, test: i32) -> bool {
        // In an ordinary build, the test's own process begins as a launcher.
        self.executing.iter().any(|process| *process != test) || self.may_hold_data()
    }

    /// Keeps the files of an ended execution that may be in no other place.
    ///
    /// # Errors
    /// They cannot all be kept, so no further execution may run.
    pub(crate) fn keep_output(&mut self) -> Result<(), Stop> {
        let may_have_met = self.server_use.has_connected
            || self.server_use.is_known
            || !self.server_use.peers.is_empty();
        let result = if may_have_met {
            self.keep_files()
        } else {
            Ok(())
        };
        if std::mem::take(&mut self.server_use.has_connected) && result.is_ok() {
            let _ = fs::remove_file(PrivateFolder::at(&self.request.folder).path(Part::Unkept));
        }
        self.server_use.peers.clear();
        self.server_use.hazard = None;
        result.map_err(|error| {
            Stop::Unsupported(format!(
                "uses a server, and its files cannot be kept: {error}"
            ))
        })
    }

    fn keep_files(&mut self) -> io::Result<()> {
        let considered = self.server_use.disturbed.clone();
        let files = self.endangered_files()?;
        if files.is_empty() || !self.uses_open_server() {
            // A later execution may be the first to use a server.
            self.server_use.disturbed = considered;
            return Ok(());
        }
        let mut folder = None;
        for (path, content) in files {
            self.keep(&path, &content, &mut folder)?;
        }
        match self.server_use.n_kept_bytes > CHANGED_BYTES_MAX {
            true => Err(io::Error::other("they are too large")),
            false => Ok(()),
        }
    }

    /// Returns the private files that may be needed, each by the name under which it is kept. A program's data may be
    /// anywhere. A test's is its own, until somebody else has changed one of the files that it uses.
    fn endangered_files(&mut self) -> io::Result<BTreeMap<PathBuf, PathBuf>> {
        let mut touched = self.touched_paths();
        let mut disturbed = touched.clone();
        disturbed.extend(self.copies.originals().map(Path::to_owned));
        disturbed.retain(|path| {
            !self.server_use.disturbed.contains(path)
                && self.has_real_change(path)
                && self.is_users_data(path)
        });

        let mut files = BTreeMap::new();
        if disturbed.is_empty() && !self.is_program() {
            return Ok(files);
        }
        self.add_moved_paths(&mut touched)?;
        touched.insert(self.temporary().to_owned());
        for path in touched {
            if !(self.request.caches.iter()).any(|cache| path.starts_with(cache))
                && let Some(content) = self.private_content(&path)?
            {
                add_files(path, content, &mut files)?;
            }
        }
        for path in &disturbed {
            if let Some(first) = self.copies.first_content_of(path) {
                let mut name = path.clone().into_os_string();
                name.push(FIRST_VERSION_SUFFIX);
                files.insert(name.into(), first.to_owned());
            }
        }
        self.server_use.disturbed.extend(disturbed);
        Ok(files)
    }

    fn is_program(&self) -> bool {
        self.request.servers == ServerAccess::ForProgram
    }

    /// Notes that the execution has reached a server. If a program is killed now, the runner keeps its files.
    pub(crate) fn note_server(&mut self) -> Result<(), Refusal> {
        self.server_use.is_known = true;
        self.check_hazard()?;
        if !std::mem::replace(&mut self.server_use.has_connected, true)
            && self.is_program()
            && let Some(output) = &self.request.output
        {
            let link = PrivateFolder::at(&self.request.folder).path(Part::Unkept);
            symlink(output, &link).map_err(|error| Refusal::not_copied(&link, &error))?;
        }
        Ok(())
    }

    fn is_users_data(&mut self, path: &Path) -> bool {
        matches!(self.scope_of(path), Scope::Project | Scope::Outside)
    }

    fn check_hazard(&mut self) -> Result<(), Refusal> {
        match self
            .server_use
            .hazard
            .clone()
            .filter(|_| self.uses_open_server())
        {
            Some(hazard) => Err(Refusal::Stop(Stop::Unsupported(format!(
                "{hazard}; INTERLOCK_REAL_FILES=1 allows that"
            )))),
            None => Ok(()),
        }
    }

    /// Returns `true` if a test or program has connected to a server that it has not started.
    fn uses_open_server(&mut self) -> bool {
        let ServerUse {
            is_known, peers, ..
        } = &mut self.server_use;
        if self.request.output.is_none() {
            return false;
        }
        let is_server =
            |(process, peer)| Servers::ALL.have_address((process, &self.processes), peer);
        *is_known = *is_known || std::mem::take(peers).into_iter().any(is_server);
        *is_known
    }

    /// Copies the `content` of a path into the execution's `folder`, unless an earlier one has that.
    fn keep(
        &mut self,
        path: &Path,
        content: &Path,
        folder: &mut Option<PathBuf>,
    ) -> io::Result<()> {
        if !(self.server_use.kept).insert((path.to_owned(), hash_of(content)?)) {
            return Ok(());
        }

        let folder = match folder {
            Some(folder) => folder,
            None => folder.insert(new_folder(&self.request)?),
        };
        let relative = path
            .strip_prefix(&self.request.project)
            .or(path.strip_prefix("/"));
        let copy = folder.join(relative.map_err(io::Error::other)?);
        fs::create_dir_all(copy.parent().unwrap_or(folder))?;
        self.server_use.n_kept_bytes += fs::copy(content, copy)?;
        Ok(())
    }

    /// Returns `true` if the real file may have been changed or removed since the command started.
    fn has_real_change(&mut self, path: &Path) -> bool {
        let started_ns = i128::from(self.request.started_ns);
        let is_new = |file: &Metadata| {
            i128::from(file.ctime()) * 1_000_000_000 + i128::from(file.ctime_nsec()) >= started_ns
        };
        match path.symlink_metadata() {
            Ok(file) => !file.is_dir() && is_new(&file),
            Err(_) if self.scope_of(path) == Scope::Project => self
                .original(path.to_owned())
                .is_ok_and(|known| known.is_some()),
            // Nothing is remembered here, but a removal dates the directory. Shared ones such as /tmp always change.
            Err(_) => (path.parent().and_then(|parent| parent.metadata().ok()))
                .is_some_and(|parent| is_new(&parent) && parent.mode() & STICKY == 0),
        }
    }
}

/// Adds the regular files at and below `content`, which has the private version of `path`.
fn add_files(
    path: PathBuf,
    content: PathBuf,
    files: &mut BTreeMap<PathBuf, PathBuf>,
) -> io::Result<()> {
    let file = content.symlink_metadata()?;
    if file.is_dir() {
        for entry in fs::read_dir(content)? {
            let entry = entry?;
            add_files(path.join(entry.file_name()), entry.path(), files)?;
        }
    } else if file.is_file() {
        files.insert(path, content);
    }
    Ok(())
}

/// Makes the next numbered directory in that of the command, and tells the runner of it.
fn new_folder(request: &CopyRequest) -> io::Result<PathBuf> {
    let parent = request.output.as_ref().ok_or(io::ErrorKind::NotFound)?;
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(parent)?;
    // The link exists from the second time on.
    let _ = symlink(
        parent,
        PrivateFolder::at(&request.folder).path(Part::Output),
    );

    let mut number = 1_u64;
    loop {
        let folder = parent.join(number.to_string());
        match fs::create_dir(&folder) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
            made => return made.map(|()| folder),
        }
    }
}

fn hash_of(path: &Path) -> io::Result<u64> {
    let (mut reader, mut hasher) = (BufReader::new(File::open(path)?), DefaultHasher::new());
    while let bytes @ [_, ..] = reader.fill_buf()? {
        hasher.write(bytes);
        let n_bytes = bytes.len();
        reader.consume(n_bytes);
    }
    Ok(hasher.finish())
}

/// Returns `true` if some process has a lock of any kind on a file (proc_locks(5)).
fn is_locked(path: &Path) -> bool {
    // The table has the device of the superblock, which `stat` does not give on every file system.
    let Ok(inode) = path.metadata().map(|file| format!(":{}", file.ino())) else {
        return false;
    };
    let table = fs::read_to_string("/proc/locks").unwrap_or_default();
    table.split_whitespace().any(|word| word.ends_with(&inode))
}
