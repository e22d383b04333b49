//! Starts a node: opens or creates its log and spawns the driver.
//!
//! All founding members start with the same log: one membership change per member, in term 1. A
//! server that joins later starts with no members and an empty log, and learns the membership from
//! the log or a snapshot. A member that is marked as rejoining starts as `rejoin.rs` describes.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use interlock_sync::channel::mpsc;
#[cfg(feature = "shared-lock")]
use interlock_sync::lock::AsyncMutex;
use interlock_sync::task;
use raft::eraftpb::{ConfState, Entry, EntryType, HardState};

use super::driver::{Driver, Input};
use super::host::Host;
use super::log::{
    Batch, LogSizeLimits, Members, Position, Recovered, StoredSnapshot, is_temp_file, recover,
    write_initial_snapshot,
};
use super::machine::Machine;
use super::node::Shared;
use super::options::{GroupOptions, NodeContext, NodeHost};
use super::rejoin::is_rejoining;
use super::turn::installed;
use crate::core::names::ServerId;
use crate::core::write_error::WriteError;
use crate::disk::Vfs;

/// A node whose driver has started.
pub(super) struct Started {
    pub(super) shared: Arc<Shared>,
    pub(super) inputs: mpsc::UnboundedSender<Input>,
    #[cfg(feature = "shared-lock")]
    pub(super) lock: Option<super::shared::SharedNode>,
}

/// Opens the log and starts the driver.
pub(super) async fn start(
    mut options: GroupOptions,
    context: NodeContext,
) -> Result<Started, WriteError> {
    let (Recovered { view, writer, .. }, rejoins) = open(&options, &context).await?;
    let (snapshot, last_index) = view.with(|state| {
        // Applied entries were committed, even if the log's commit index does not record that.
        state.hard_state.commit = state
            .hard_state
            .commit
            .max(options.applied.min(state.last_index()));
        state.share_cache(context.disk.cached_bytes.clone());
        (state.snapshot.clone(), state.last_index())
    });
    if options.applied > last_index {
        let (folder, applied) = (options.folder.display(), options.applied);
        return Err(WriteError::damage(format!(
            "open {folder}: {applied} is applied, the log ends at {last_index}"
        )));
    }

    // Restore the snapshot even if the log still has the entries that the snapshot covers. The data
    // that the state machine stores elsewhere matches the snapshot, not an earlier index.
    let processed = options.applied;
    let restores = processed < snapshot.position.index;
    if restores {
        options.applied = snapshot.position.index;
    }

    let mut machine = Machine::new(&options, view.clone(), options.applied)?;
    if rejoins {
        machine.begin_rejoin();
    }
    let (inputs, receiver) = mpsc::unbounded_channel();
    let host = options.host;
    let shared = Arc::new(Shared::new(options, context, view, processed));
    if restores {
        shared.applies.push(vec![installed(&snapshot)]);
    }
    shared
        .status
        .send_modify(|status| machine.write_status(status));

    let driver = Driver::new(shared.clone(), receiver, writer);
    let host = match host {
        NodeHost::Actor => Host::Actor(Box::new(machine)),
        #[cfg(feature = "shared-lock")]
        NodeHost::SharedLock => Host::SharedLock(Arc::new(AsyncMutex::new(machine))),
    };
    #[cfg(feature = "shared-lock")]
    let lock = match &host {
        Host::Actor(_) => None,
        Host::SharedLock(shared_machine) => Some(super::shared::SharedNode {
            machine: shared_machine.clone(),
            inputs: inputs.clone(),
        }),
    };

    // The task exits when the node is closed, and then cancels `Shared::ended`.
    drop(task::spawn(driver.run(host)));
    Ok(Started {
        shared,
        inputs,
        #[cfg(feature = "shared-lock")]
        lock,
    })
}

/// Opens or creates the log. Also returns `true` if the member has to rejoin its group.
async fn open(
    options: &GroupOptions,
    context: &NodeContext,
) -> Result<(Recovered, bool), WriteError> {
    let limits = LogSizeLimits {
        segment: options.limits.segment_bytes,
        recent: options.limits.recent_bytes,
    };
    let (folder, shared_vfs) = (options.folder.clone(), context.disk.vfs().clone());
    let (voters, learners) = (options.voters.clone(), options.learners.clone());
    let snapshot = options.snapshot.clone();
    let opening = context.disk.run(&options.folder, move |vfs| {
        if let Some((index, data)) = snapshot
            && !has_log_or_snapshot(vfs, &folder)
                .map_err(|error| WriteError::io("list", &folder, &error))?
        {
            bootstrap_from_snapshot(vfs, &folder, &voters, index, data)?;
        }
        let mut recovered = recover(&shared_vfs, &folder, limits)?;
        let rejoins = is_rejoining(vfs, &folder);
        if recovered.is_new && !voters.is_empty() && !rejoins {
            bootstrap(vfs, &mut recovered, voters, learners)?;
        }
        Ok((recovered, rejoins))
    });
    opening.await
}

/// Returns `true` if the directory holds a log or a snapshot. Temporary files that a crash left
/// behind do not count.
///
/// # Errors
/// Fails on a disk error.
pub(crate) fn has_log_or_snapshot(vfs: &dyn Vfs, folder: &Path) -> std::io::Result<bool> {
    let paths = if vfs.exists(folder) {
        vfs.list(folder)?
    } else {
        Vec::new()
    };
    Ok(paths.iter().any(|path| !is_temp_file(path)))
}

/// Bootstraps a group from a state machine's existing state. The log starts after `index`.
fn bootstrap_from_snapshot(
    vfs: &dyn Vfs,
    folder: &Path,
    voters: &[ServerId],
    index: u64,
    data: Bytes,
) -> Result<(), WriteError> {
    let voters: Vec<u64> = voters.iter().map(|voter| voter.0).collect();
    let snapshot = StoredSnapshot {
        position: Position { index, term: 1 },
        members: Members {
            index,
            conf_state: ConfState::from((voters, Vec::new())),
        },
        data,
    };
    write_initial_snapshot(vfs, folder, &snapshot)
        .map_err(|error| WriteError::io("found", folder, &error))
}

/// Writes the first entries of a new group's log, one for each initial member. All initial members
/// write the same entries. A server that joins later thus learns the initial members from ordinary
/// membership changes.
fn bootstrap(
    vfs: &dyn Vfs,
    recovered: &mut Recovered,
    mut voters: Vec<ServerId>,
    mut learners: Vec<ServerId>,
) -> Result<(), WriteError> {
    voters.sort_unstable();
    learners.sort_unstable();

    let entries = founding_entries(&voters, &learners);
    let commit = entries.len() as u64;
    let ids = |servers: &[ServerId]| servers.iter().map(|server| server.0).collect::<Vec<_>>();

    let batch = Batch {
        hard_state: Some(HardState {
            term: 1,
            commit,
            ..HardState::default()
        }),
        members: Some(Members {
            index: commit,
            conf_state: ConfState::from((ids(&voters), ids(&learners))),
        }),
        entries,
        reset: None,
    };

    let places = recovered.writer.append(vfs, &batch)?;
    recovered.view.with(|state| {
        state.append(&batch.entries);
        state.written(1, &places);
        state.hard_state = batch.hard_state.unwrap_or_default();
        state.members = batch.members.unwrap_or_default();
    });
    Ok(())
}

/// Returns the first entries of a new group's log, for sorted lists of members.
pub(super) fn founding_entries(voters: &[ServerId], learners: &[ServerId]) -> Vec<Entry> {
    let changes = voters
        .iter()
        .map(|voter| (0, voter.0))
        .chain(learners.iter().map(|learner| (2, learner.0)));
    (1..)
        .zip(changes)
        .map(|(index, (kind, server))| change(index, kind, server))
        .collect()
}

/// Builds an entry that adds one member, in raft's protobuf encoding.
fn change(index: u64, kind: u8, server: u64) -> Entry {
    let mut single = vec![0x08, kind, 0x10];
    let mut rest = server;
    while rest >= 0x80 {
        single.push((rest & 0x7f) as u8 | 0x80);
        rest >>= 7;
    }
    single.push(rest as u8);
    let n_bytes = u8::try_from(single.len()).expect("two fields of at most eleven bytes");
    let data = Bytes::from([vec![0x12, n_bytes], single].concat());
    let mut entry = Entry {
        index,
        term: 1,
        data,
        ..Entry::default()
    };
    entry.set_entry_type(EntryType::EntryConfChangeV2);
    entry
}
