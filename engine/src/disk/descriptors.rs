//! Shares the process's file descriptors between files and sockets, so that a shortage never
//! becomes a write error.
//!
//! A [`PooledFile`] gives up its descriptor when they run short, and reopens itself on its next
//! use. A call that still gets none waits. It may hold locks that stall the whole server meanwhile,
//! so the server's own sockets must never be the cause: [`accept`] leaves the last descriptors to
//! files.
//!
//! The system hands out the lowest free number. A new descriptor's number therefore tells that all
//! below it are in use.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsRawFd, RawFd};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Weak};

use interlock_sync::lock::Mutex;
use interlock_sync::net::{TcpListener, TcpStream};
use interlock_sync::task;
use interlock_sync::time::{Duration, sleep};
use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};

use super::Open;
use super::VfsFile;
use super::standard::StandardFile;

/// The pause between two attempts to get a descriptor.
const PAUSE: Duration = Duration::from_millis(20);

/// The file that last had each descriptor. A leaf lock.
static POOL: LazyLock<Mutex<BTreeMap<RawFd, Weak<PooledFile>>>> = LazyLock::new(Mutex::default);

/// The use of a descriptor. A use with the value `n` leaves the last `1/n` of the limit free.
#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    NewReplica = 8,
    Client = 16,
    PeerOrPage = 32,
    File = 64,
}

impl Purpose {
    fn may_keep(self, descriptor: RawFd) -> bool {
        let limit = limit();
        u64::from(descriptor.unsigned_abs()) < limit - limit / self as u64
    }
}

/// A file whose descriptor may be closed between two calls. It must not be used after a rename.
pub(super) struct PooledFile {
    path: PathBuf,
    reopens_as: Open,
    /// Guards the descriptor. A leaf lock, held during I/O only for the sync before closing.
    state: Mutex<Descriptor>,
}

#[derive(Default)]
struct Descriptor {
    file: Option<Arc<StandardFile>>,
    /// The error of the sync before closing. The system reports it only once.
    sync_error: Option<Errno>,
}

impl PooledFile {
    pub(super) fn open(path: &Path, how: Open) -> io::Result<Arc<Self>> {
        let pooled = Arc::new(Self {
            path: path.to_owned(),
            reopens_as: if how == Open::Read { how } else { Open::Write },
            state: Mutex::default(),
        });
        pooled.attach(how)?;
        Ok(pooled)
    }

    /// Returns the open file. It stays open while the caller holds it.
    pub(super) fn get(self: &Arc<Self>) -> io::Result<Arc<StandardFile>> {
        let file = self.state.lock().file.clone();
        file.map_or_else(|| self.attach(self.reopens_as), Ok)
    }

    /// Makes the contents durable, including those written through an earlier descriptor.
    pub(super) fn sync(&self) -> io::Result<()> {
        let state = self.state.lock();
        let (file, error) = (state.file.clone(), state.sync_error);
        drop(state);
        match (file, error) {
            (_, Some(errno)) => Err(errno.into()),
            (Some(open), None) => open.sync(),
            (None, None) => Ok(()),
        }
    }

    fn attach(self: &Arc<Self>, how: Open) -> io::Result<Arc<StandardFile>> {
        let opened = with_descriptor(|| StandardFile::open(&self.path, how))?;
        if !Purpose::File.may_keep(opened.0.as_raw_fd()) {
            close_idle_files();
        }
        let file = Arc::clone(self.state.lock().file.get_or_insert(Arc::new(opened)));
        POOL.lock().insert(file.0.as_raw_fd(), Arc::downgrade(self));
        Ok(file)
    }

    fn close_if_idle(&self) {
        let mut state = self.state.lock();
        // The system may forget a failed write-back once the file is closed, so sync first.
        if let Some(file) = state.file.take_if(|file| Arc::strong_count(file) == 1)
            && self.reopens_as != Open::Read
            && let Err(error) = file.sync()
        {
            let errno = Errno::from_io_error(&error).unwrap_or(Errno::IO);
            state.sync_error.get_or_insert(errno);
        }
    }
}

/// The listener for HTTP, which takes its connections through [`accept`].
pub(crate) struct PageListener(pub(crate) TcpListener);

impl axum::serve::Listener for PageListener {
    type Io = TcpStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (TcpStream, SocketAddr) {
        loop {
            match accept(&self.0, Purpose::PeerOrPage).await {
                Ok(accepted) => return accepted,
                Err(error) => tracing::warn!("failed to take a connection for a page: {error}"),
            }
            sleep(PAUSE).await;
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

/// Accepts a connection. Closes it and fails if it would take one of the last descriptors. This
/// function is cancel safe.
pub(crate) async fn accept(
    listener: &TcpListener,
    purpose: Purpose,
) -> io::Result<(TcpStream, SocketAddr)> {
    let (stream, address) = listener.accept().await?;
    if purpose.may_keep(stream.as_raw_fd()) {
        return Ok((stream, address));
    }

    close_idle_files();
    let lower = stream.into_std()?.try_clone()?;
    if purpose.may_keep(lower.as_raw_fd()) {
        Ok((TcpStream::from_std(lower)?, address))
    } else {
        Err(Errno::MFILE.into())
    }
}

/// Returns the limit on open files if too few are left for a new stream or consumer.
pub(super) fn shortage(folder: &Path) -> Option<u64> {
    let is_short = match std::fs::File::open(folder) {
        Ok(probe) => !Purpose::NewReplica.may_keep(probe.as_raw_fd()),
        Err(error) => is_shortage(&error),
    };
    is_short.then(limit)
}

/// Repeats `call` for as long as it fails for lack of a descriptor.
pub(super) fn with_descriptor<T>(call: impl Fn() -> io::Result<T>) -> io::Result<T> {
    let mut n_failures = 0_u64;
    loop {
        match call() {
            Err(error) if is_shortage(&error) => {
                n_failures += 1;
                if n_failures == 2 {
                    tracing::warn!("waiting for a file descriptor: {error}");
                }
            }
            result => return result,
        }
        if n_failures > 1 {
            task::block_in_place(|| std::thread::sleep(PAUSE));
        }
        close_idle_files();
    }
}

fn close_idle_files() {
    let files: Vec<Arc<PooledFile>> = POOL.lock().values().filter_map(Weak::upgrade).collect();
    task::block_in_place(|| files.iter().for_each(|file| file.close_if_idle()));
}

fn is_shortage(error: &io::Error) -> bool {
    matches!(
        Errno::from_io_error(error),
        Some(Errno::MFILE | Errno::NFILE)
    )
}

fn limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::os::fd::OwnedFd;

    use super::*;

    #[test]
    fn a_sync_that_failed_before_closing_is_never_forgotten() {
        // A pipe cannot be synced.
        let (_reader, writer) = io::pipe().unwrap();
        let pooled = PooledFile {
            path: PathBuf::new(),
            reopens_as: Open::Write,
            state: Mutex::default(),
        };
        pooled.state.lock().file = Some(Arc::new(StandardFile(OwnedFd::from(writer).into())));

        pooled.close_if_idle();
        assert!(pooled.state.lock().file.is_none());
        assert!(pooled.sync().is_err());
        assert!(pooled.sync().is_err());
    }
}
