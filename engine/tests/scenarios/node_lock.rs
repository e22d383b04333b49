//! A disk that looks at a raft node's lock during each write, and the scenario that leads a node
//! through all of its writes on that disk.

use std::io;
use std::path::{Path, PathBuf};
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};

use interlock_engine::disk::{Open, SimulatedDisk, Vfs, VfsFile};
use interlock_engine::raft::eraftpb::MessageType;
use interlock_engine::raft::{Node, NodeHost};

use crate::driver::adding;
use crate::harness::expect;
use crate::raft_world::{World, pause};

/// The path of each write, with `true` if the node of that disk was locked meanwhile.
pub(crate) type Writes = Arc<Mutex<Vec<(PathBuf, bool)>>>;

/// A simulated disk that records its writes once its node has started.
#[derive(Clone)]
pub(crate) struct WatchedDisk {
    pub(crate) disk: SimulatedDisk,
    pub(crate) node: Arc<Mutex<Option<Node>>>,
    pub(crate) writes: Writes,
}

/// An open file of a [`WatchedDisk`].
struct WatchedFile {
    file: Arc<dyn VfsFile>,
    path: PathBuf,
    disk: WatchedDisk,
}

impl WatchedDisk {
    /// Records a write to `path`, and returns the disk to perform it on.
    fn writing(&self, path: &Path) -> &SimulatedDisk {
        if let Some(shared) = self.node.lock().unwrap().as_ref().and_then(Node::shared) {
            // Without `unconstrained`, a task that has used up its budget finds a free lock taken.
            let locking = pin!(tokio::task::unconstrained(shared.lock()));
            let is_locked = locking
                .poll(&mut Context::from_waker(Waker::noop()))
                .is_pending();
            let write = (path.to_owned(), is_locked);
            self.writes.lock().unwrap().push(write);
        }
        &self.disk
    }
}

impl Vfs for WatchedDisk {
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn VfsFile>> {
        if how != Open::Read {
            self.writing(path);
        }
        Ok(Arc::new(WatchedFile {
            file: self.disk.open(path, how)?,
            path: path.to_owned(),
            disk: self.clone(),
        }))
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<PathBuf>> {
        self.disk.list(folder)
    }

    fn create_folders(&self, folder: &Path) -> io::Result<()> {
        self.writing(folder).create_folders(folder)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.writing(to).rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.writing(path).remove_file(path)
    }

    fn remove_folder(&self, folder: &Path) -> io::Result<()> {
        self.writing(folder).remove_folder(folder)
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        self.writing(folder).sync_folder(folder)
    }

    fn exists(&self, path: &Path) -> bool {
        self.disk.exists(path)
    }

    fn stalled(&self, path: &Path) -> Option<Pin<Box<dyn Future<Output = ()> + Send>>> {
        self.disk.stalled(path)
    }
}

impl WatchedFile {
    /// Records a write, and returns the file to perform it on.
    fn writing(&self) -> &dyn VfsFile {
        self.disk.writing(&self.path);
        self.file.as_ref()
    }
}

impl VfsFile for WatchedFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.file.read_at(buffer, position)
    }

    fn write_at(&self, bytes: &[u8], position: u64) -> io::Result<usize> {
        self.writing().write_at(bytes, position)
    }

    fn sync(&self) -> io::Result<()> {
        self.writing().sync()
    }

    fn set_len(&self, bytes: u64) -> io::Result<()> {
        self.writing().set_len(bytes)
    }

    fn length(&self) -> io::Result<u64> {
        self.file.length()
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.writing().reserve(bytes)
    }
}

scenario!(no_write_happens_under_the_lock, "S-00", [HoldNodeLockDuringIo => "is written under the lock"], async {
    let mut world = World::new(3, NodeHost::SharedLock, 104);
    let writes = Writes::default();
    world.writes = Some(writes.clone());
    let check = |step: &str, part: &str| {
        let writes = std::mem::take(&mut *writes.lock().unwrap());
        let locked = writes.iter().find(|(_, is_locked)| *is_locked);
        expect(locked.is_none(), format!("{step}: {locked:?} is written under the lock"))?;
        let is_written = writes.iter().any(|(path, _)| path.to_string_lossy().contains(part));
        expect(is_written, format!("{step}: nothing is written to {part}"))
    };

    for server in 1..=3 {
        world.start(server).await.map_err(|error| error.to_string())?;
    }
    let leader = world.elect().await;
    check("an election", ".log")?;

    let laggard = leader % 3 + 1;
    world.wire.isolate(laggard);
    for number in 0..60 {
        world.write(vec![number; 1000]).await.ok_or("a write failed")?;
    }
    pause(4000).await;
    check("appends", ".log")?;

    let checkpoint = world.node(leader).checkpoint(false).map_err(|refused| refused.to_string())?;
    checkpoint.install(world.applied(leader).encode()).await.map_err(|error| error.to_string())?;
    check("a snapshot and its compaction", ".snapshot")?;

    world.wire.heal();
    pause(15_000).await;
    check("a received snapshot", "received")?;

    // A commit index beyond the end of its log tells a follower that its disk is an old copy.
    let mut beats = world.wire.sent(leader, MessageType::MsgHeartbeat);
    let mut beat = beats.pop().ok_or("no heartbeat")?;
    beat.commit += 1000;
    world.node(beat.to).step(beat);
    pause(30_000).await;
    check("a rejoin", "rejoining")?;

    world.start(4).await.map_err(|error| error.to_string())?;
    world.node(leader).change_members(adding(4)).await.map_err(|error| error.to_string())?;
    pause(5000).await;
    check("a change of members", ".log")?;

    // The commit index of the last entry is not on the disk yet, so the stop writes it.
    world.write("last").await.ok_or("a write failed")?;
    check("the last append", ".log")?;
    world.stop(leader).await;
    check("a stop", ".log")
});
