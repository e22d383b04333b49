//! The directories in which a server has the acknowledged data of a replica. All code that deletes,
//! sets aside, repairs or brings back a replica's files asks here.
//!
//! | directory | holds acknowledged data |
//! | --- | --- |
//! | the stream's store or the consumer's state | always |
//! | the log of the replica's raft group, under any of the group's names | always |
//! | the *kept log* | until its tombstone is written |
//!
//! A group that shrinks to one replica leaves its log behind until the store has synced every
//! entry. If the store fails, that log is kept. It has the only copy of the latest entries, also
//! after restarts and after the replica is assigned a new group, which cannot start without them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{list_folders, name_of};
use crate::core::assignment::{ConsumerAssignment, RaftGroup, StreamAssignment};
use crate::core::meta::Assignments;
use crate::core::names::{GroupName, ServerId};
use crate::disk::Vfs;
use crate::raft::{has_log_or_snapshot, voters_in};

/// The directories of one replica. They need not exist.
#[derive(Clone, Debug)]
pub(crate) struct Holdings {
    /// The directory of the stream's store, or of the consumer's state.
    pub(crate) state: PathBuf,
    /// The places of the raft group's log. A replica without peers has none.
    pub(crate) logs: Vec<PathBuf>,
    /// The place of a kept log, if the replica is the only one or has founded its group.
    kept_log: Option<PathBuf>,
}

impl Holdings {
    /// Returns the directories of a stream's replica on the server `me`, whose data is in `root`.
    pub(crate) fn of_stream(root: &Path, me: ServerId, stream: &StreamAssignment) -> Self {
        Self::new(root, me, &stream.group, store_folder(root, stream))
    }

    /// Like [`Self::of_stream`], for a consumer.
    pub(crate) fn of_consumer(root: &Path, me: ServerId, consumer: &ConsumerAssignment) -> Self {
        Self::new(root, me, &consumer.group, state_folder(root, consumer))
    }

    /// Returns the directories of each replica that is assigned to the server `me`.
    pub(crate) fn of_server(root: &Path, me: ServerId, assignments: &Assignments) -> Vec<Self> {
        let mut all = Vec::new();
        for stream in assignments.streams() {
            if stream.assignment.group.has(me) {
                all.push(Self::of_stream(root, me, &stream.assignment));
            }
            let here = stream.consumers.values().filter(|own| own.group.has(me));
            all.extend(here.map(|consumer| Self::of_consumer(root, me, consumer)));
        }
        all
    }

    fn new(root: &Path, me: ServerId, group: &RaftGroup, state: PathBuf) -> Self {
        let is_forgotten = group.is_replicated() && crate::failpoint::regressed!(KeptLogIsSwept);
        let kept = group.lone_log(me).filter(|_| !is_forgotten);
        let names = group.names().filter(|_| group.is_replicated());
        Self {
            state,
            logs: names.map(|name| log_folder(root, name)).collect(),
            kept_log: kept.map(|name| log_folder(root, name)),
        }
    }

    /// Iterates over all directories, whatever they hold.
    pub(crate) fn places(self) -> impl Iterator<Item = PathBuf> {
        self.logs
            .into_iter()
            .chain(self.kept_log)
            .chain([self.state])
    }

    /// Returns the directories that may hold acknowledged data, the store or state first. They are
    /// complete only together.
    pub(crate) fn with_data(&self, vfs: &dyn Vfs) -> io::Result<Vec<PathBuf>> {
        let kept_log = self.kept_log(vfs)?;
        let all = [&self.state].into_iter().chain(kept_log).chain(&self.logs);
        Ok(all.cloned().collect())
    }

    /// Returns `true` if no peer is sure to have the data of the server `me`, because the replica has
    /// no raft group yet or is its only voter. The server must not be running.
    pub(crate) fn is_only_copy(&self, vfs: &Arc<dyn Vfs>, me: ServerId) -> io::Result<bool> {
        for log in &self.logs {
            if has_log_or_snapshot(vfs.as_ref(), log)? {
                // A damaged log is left to the server, which asks its peers.
                return Ok(voters_in(vfs, log).is_ok_and(|voters| voters == [me]));
            }
        }
        Ok(self.kept_log.is_some())
    }

    /// Returns the kept log, if there is one.
    pub(crate) fn kept_log(&self, vfs: &dyn Vfs) -> io::Result<Option<&PathBuf>> {
        match &self.kept_log {
            Some(log) if is_live_log(vfs, log)? => Ok(Some(log)),
            _ => Ok(None),
        }
    }
}

/// Returns the directory of a stream's store in the data directory `root`.
pub(crate) fn store_folder(root: &Path, stream: &StreamAssignment) -> PathBuf {
    let name = format!("{}-{}", stream.config.name, stream.created_ns);
    root.join("streams").join(name)
}

/// Returns the directory of a consumer's state in the data directory `root`.
pub(crate) fn state_folder(root: &Path, consumer: &ConsumerAssignment) -> PathBuf {
    let (stream, name) = (&consumer.stream, &consumer.config.name);
    let folder = format!("{stream}-{name}-{}", consumer.created_ns);
    root.join("consumers").join(folder)
}

/// Returns the directory of a group's log in the data directory `root`.
pub(crate) fn log_folder(root: &Path, group: &GroupName) -> PathBuf {
    root.join("groups").join(group.as_str())
}

/// Returns the path of the marker that a group has ended in the data directory `root`.
pub(crate) fn tombstone(root: &Path, group: &GroupName) -> PathBuf {
    root.join("ended").join(group.as_str())
}

/// Returns `true` if a group's directory has a log that has not ended. Only such a log may be
/// replayed, because a replay first cuts the store back to the log's snapshot.
pub(crate) fn is_live_log(vfs: &dyn Vfs, log: &Path) -> io::Result<bool> {
    let (root, group) = (log.ancestors().nth(2), GroupName::new(name_of(log)));
    let has_ended = root.is_some_and(|root| vfs.exists(&tombstone(root, &group)));
    Ok(!has_ended && has_log_or_snapshot(vfs, log)?)
}

/// Returns the log that belongs to the store of a stream whose assignment is unknown. `root` is a
/// data directory, or a directory of data that was set aside.
pub(crate) fn log_of(vfs: &dyn Vfs, root: &Path, stream: &str) -> io::Result<Option<PathBuf>> {
    let prefix = format!("S-{stream}-");
    let named_ns = |log: &Path| u64::from_str_radix(name_of(log).strip_prefix(&prefix)?, 16).ok();
    let mut latest = None;
    for log in list_folders(vfs, &root.join("groups"))? {
        if let Some(at_ns) = named_ns(&log)
            && is_live_log(vfs, &log)?
        {
            latest = latest.max(Some((at_ns, log)));
        }
    }
    Ok(latest.map(|(_, log)| log))
}
