//! Examines and repairs the data directory of a server that is not running.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::aside::{Reason, SetAside, list_set_aside, set_aside};
use super::dry_run::DryRun;
use super::holdings::{Holdings, log_of, store_folder};
use super::{
    ACCEPT_LOSS, ASSIGNMENTS, FolderError, Identity, RESTORED, list_folders, name_of, stream_in,
};
use crate::context::create_dir_durably;
use crate::core::meta::{Assignments, MetaEntry, decode};
use crate::disk::{Disk, Open, Vfs};
use crate::engine::meta;
use crate::raft::{Salvage, has_log_or_snapshot, is_rejoining, mark_rejoining, salvage};
use crate::store::{self, Repair, StoreError};

/// The state of one store, raft log or list of streams.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The directory or file.
    pub path: PathBuf,
    /// A summary of the contents, or a description of the damage.
    pub state: Result<String, String>,
    /// `true` if other servers have a copy, from which a running server rebuilds this one.
    pub is_replicated: bool,
}

/// The contents of a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inspection {
    /// The directory's owner. Earlier releases recorded none.
    pub identity: Option<Identity>,
    /// The state of a standalone server's list of streams.
    pub assignments: Option<Finding>,
    /// The state of each stream's store.
    pub stores: Vec<Finding>,
    /// The state of each raft log.
    pub logs: Vec<Finding>,
    /// The data that was set aside.
    pub set_aside: Vec<SetAside>,
}

impl Inspection {
    /// Iterates over all findings.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.assignments
            .iter()
            .chain(&self.stores)
            .chain(&self.logs)
    }
}

/// Reads every store and raft log in a data directory, and changes nothing.
///
/// # Errors
/// Fails if a directory cannot be listed or the identity is damaged.
pub async fn inspect(vfs: Arc<dyn Vfs>, folder: &Path) -> Result<Inspection, FolderError> {
    let disk = Disk::in_place(Arc::new(DryRun(vfs.clone())));
    let (vfs, failed) = (vfs.as_ref(), FolderError::at(folder));
    let groups = raft_logs(vfs, folder).map_err(&failed)?;

    let identity = Identity::read(vfs, folder)?;
    let meta_log = salvage(&disk, &folder.join(meta::GROUP)).await;
    let only_copies = match (&identity, meta_log) {
        (Some(owner), Ok(Some(log))) => {
            only_copies(disk.vfs(), folder, owner, log).map_err(&failed)?
        }
        _ => Vec::new(),
    };

    let mut logs = Vec::new();
    for path in &groups {
        let note = if is_rejoining(vfs, path) {
            ", rejoining"
        } else {
            ""
        };
        let state = salvage(&disk, path).await.map(|log| {
            let ends = log
                .iter()
                .flat_map(|log| log.snapshot.iter().chain(&log.entries));
            let last_index = ends.map(|(index, _)| *index).max().unwrap_or(0);
            format!("entries up to {last_index}{note}")
        });
        logs.push(Finding {
            path: path.clone(),
            state: state.map_err(|error| error.to_string()),
            is_replicated: !only_copies.contains(path),
        });
    }

    let mut stores = Vec::new();
    for path in list_folders(vfs, &folder.join("streams")).map_err(&failed)? {
        if let Some((name, _)) = stream_in(&path) {
            stores.push(Finding {
                state: state_of_store(&disk, &path),
                is_replicated: !only_copies.contains(&path)
                    && log_of(vfs, folder, &name).map_err(&failed)?.is_some(),
                path,
            });
        }
    }

    let path = folder.join(ASSIGNMENTS);
    let listed = vfs.exists(&path).then(|| read_assignments(vfs, &path));
    if let Some(Ok(assignments)) = &listed {
        stores.extend(missing_stores(vfs, folder, assignments));
    }
    Ok(Inspection {
        identity,
        assignments: listed.map(|listed| Finding {
            path,
            state: listed.map(|found| format!("{} streams", found.streams().count())),
            is_replicated: false,
        }),
        stores,
        logs,
        set_aside: list_set_aside(vfs, folder).map_err(failed)?,
    })
}

/// Returns the directories of a member that no peer can refill, according to its metadata's log.
fn only_copies(
    vfs: &Arc<dyn Vfs>,
    folder: &Path,
    owner: &Identity,
    meta_log: Salvage,
) -> std::io::Result<Vec<PathBuf>> {
    let snapshot = meta_log.snapshot.unwrap_or_default().1;
    let mut assignments = Assignments::from_snapshot(&snapshot).unwrap_or_default();
    for (_, data) in meta_log.entries {
        if let Ok(entry) = decode::<MetaEntry>("meta entry", &data) {
            // Every server refuses the same entries.
            let _refused = assignments.apply(entry.change);
        }
    }

    let mut paths = Vec::new();
    for holdings in Holdings::of_server(folder, owner.server, &assignments) {
        if holdings.is_only_copy(vfs, owner.server)? {
            paths.extend(holdings.with_data(vfs.as_ref())?);
        }
    }
    Ok(paths)
}

fn state_of_store(disk: &Disk, path: &Path) -> Result<String, String> {
    let found = store::inspect(disk, path).map_err(|error| error.to_string())?;
    found.damage.map_or(Ok(()), Err)?;
    Ok(format!(
        "{} messages, last sequence {}",
        found.n_messages, found.last_seq
    ))
}

fn read_assignments(vfs: &dyn Vfs, path: &Path) -> Result<Assignments, String> {
    let file = vfs.open(path, Open::Read);
    let bytes = file.and_then(|opened| opened.read_from(0));
    let bytes = bytes.map_err(|error| error.to_string())?;
    decode(ASSIGNMENTS, &bytes).map_err(|error| error.to_string())
}

/// Returns a finding for each stream that a standalone server has run and no longer has.
fn missing_stores(vfs: &dyn Vfs, folder: &Path, assignments: &Assignments) -> Vec<Finding> {
    let streams = assignments.streams().map(|stream| &stream.assignment);
    let missing = streams.filter_map(|stream| {
        let path = store_folder(folder, stream);
        let was_held = vfs.exists(&folder.join("held").join(stream.group.name.as_str()));
        (was_held && !vfs.exists(&path)).then(|| Finding {
            path,
            state: Err("the directory is missing".to_owned()),
            is_replicated: false,
        })
    });
    missing.collect()
}

/// Returns the directories of all raft logs, that of the cluster's metadata first.
fn raft_logs(vfs: &dyn Vfs, folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let of_meta = Some(folder.join(meta::GROUP)).filter(|path| vfs.exists(path));
    let mut of_assets = list_folders(vfs, &folder.join("groups"))?;
    of_assets.retain(|path| {
        ["S-", "C-"]
            .iter()
            .any(|kind| name_of(path).starts_with(kind))
    });
    Ok(of_meta.into_iter().chain(of_assets).collect())
}

/// Marks a data directory, which may be empty, as an old state of its server. Each raft log then
/// rejoins its group before it votes, and the server founds no cluster.
///
/// # Errors
/// Fails on a disk error.
pub fn mark_restored(vfs: &dyn Vfs, folder: &Path) -> Result<(), FolderError> {
    if !vfs.exists(&folder.join(ASSIGNMENTS)) {
        create_dir_durably(vfs, &folder.join(RESTORED)).map_err(FolderError::at(folder))?;
    }
    mark_copied(vfs, folder)
}

/// Marks every raft log in a data directory as an old copy.
pub(super) fn mark_copied(vfs: &dyn Vfs, folder: &Path) -> Result<(), FolderError> {
    for log in raft_logs(vfs, folder).map_err(FolderError::at(folder))? {
        // In the directory of a group that failed to start, the marker would pass for a log.
        if has_log_or_snapshot(vfs, &log).map_err(FolderError::at(&log))? {
            mark_rejoining(vfs, &log).map_err(FolderError::at(&log))?;
        }
    }
    Ok(())
}

/// Allows the server's next start to continue without data that no server has any more.
///
/// # Errors
/// Fails on a disk error.
pub fn accept_loss(vfs: &dyn Vfs, folder: &Path) -> Result<(), FolderError> {
    create_dir_durably(vfs, &folder.join(ACCEPT_LOSS)).map_err(FolderError::at(folder))
}

/// Rewrites a damaged store with the messages that are intact. The original files are set aside.
///
/// # Errors
/// Fails on a disk error.
pub fn repair_stream(
    disk: &Disk,
    folder: &Path,
    store: &Path,
    now_ns: u64,
) -> Result<Repair, StoreError> {
    let keep = Reason::Damaged.folder(folder, now_ns).join("streams");
    store::repair(disk, store, &keep.join(name_of(store)))
}

/// Sets a damaged file of the data directory `folder` aside.
///
/// # Errors
/// Fails on a disk error.
pub fn discard(vfs: &dyn Vfs, folder: &Path, file: &Path, now_ns: u64) -> Result<(), FolderError> {
    let moved = set_aside(vfs, folder, Reason::Damaged, now_ns, &[file.to_owned()]);
    moved.map(|_kept| ()).map_err(FolderError::at(file))
}
