//! Notices replicas whose files are lost or damaged, and rebuilds them from the other servers.
//!
//! A marker in `held/` records that this server has run a replica of a group. Missing files then
//! mean a loss, not a new replica. A replicated stream or consumer rejoins its group without a
//! vote. A stream with one replica is refused until the operator accepts the loss. The data from
//! which a group has grown stays in place until another voter says that it has a whole copy.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use interlock_sync::time::Duration;

use super::Engine;
use super::placement::Entity;
use crate::context::create_dir_durably;
use crate::core::assignment::{RaftGroup, StreamAssignment};
use crate::core::meta::Assignments;
use crate::core::names::{GroupName, ServerId, list_servers};
use crate::core::write_error::WriteError;
use crate::disk::{Vfs, sync_folder};
use crate::events::Event;
use crate::folder::holdings::Holdings;
use crate::folder::{ACCEPT_LOSS, RESTORED, Reason, UNCERTAIN, list, set_aside};
use crate::raft::{Network, PeerLog, RejoinOptions, mark_rejoining, question};
use crate::stream::Stream;

/// The marker that keeps the directory of a started replica from being empty.
const STARTED: &str = "started";
/// The maximum time to wait for a peer's answer about its log.
const ANSWER_LIMIT: Duration = Duration::from_secs(1);

/// Logs that a replica runs without its markers, as on a full disk.
fn warn_unrecorded(group: &GroupName, error: &WriteError) {
    tracing::warn!("a loss of the files of {group} would go unnoticed: {error}");
}

impl Engine {
    /// Runs `work` on the disk. An error names `operation` and `path`.
    pub(super) async fn on_disk<T: Send + 'static>(
        &self,
        operation: &str,
        path: PathBuf,
        work: impl FnOnce(&dyn Vfs, &Path) -> std::io::Result<T> + Send + 'static,
    ) -> Result<T, WriteError> {
        let moved = path.clone();
        let done = self.context.disk.run(&path, move |vfs| work(vfs, &moved));
        done.await
            .map_err(|error| WriteError::io(operation, &path, &error))
    }

    pub(super) async fn exists(&self, path: PathBuf) -> bool {
        let moved = path.clone();
        self.context
            .disk
            .run(&path, move |vfs| vfs.exists(&moved))
            .await
    }

    /// Durably removes a marker. Returns `true` if it existed.
    pub(super) async fn take_marker(&self, marker: PathBuf) -> Result<bool, WriteError> {
        self.on_disk("remove", marker, |vfs, path| {
            let Some(parent) = path.parent().filter(|_| vfs.exists(path)) else {
                return Ok(false);
            };
            vfs.remove_folder(path)?;
            sync_folder(vfs, parent).map(|()| true)
        })
        .await
    }

    /// Reads the operator's consent to give up lost data. It is valid for one start.
    pub(super) async fn take_consent_to_loss(&self) -> Result<(), WriteError> {
        let marker = self.context.settings.folder.join(ACCEPT_LOSS);
        let accepts_loss = self.take_marker(marker).await?;
        if accepts_loss {
            tracing::warn!("this start gives up the data that no server has any more");
        }
        self.state.write().accepts_loss = accepts_loss;
        Ok(())
    }

    /// Returns `true` if the operator has allowed this start to give up lost data.
    pub(crate) fn accepts_loss(&self) -> bool {
        self.state.read().accepts_loss
    }

    /// Returns the options with which a local raft node rejoins a group of `peers`.
    pub(super) fn rejoin_options(&self, peers: &[ServerId]) -> RejoinOptions {
        RejoinOptions {
            peers: peers.to_vec(),
            nonce: self.context.clock.now_ns(),
            may_found: false,
            accepts_loss: self.accepts_loss(),
        }
    }

    pub(super) fn held_marker(&self, group: &GroupName) -> PathBuf {
        self.context
            .settings
            .folder
            .join("held")
            .join(group.as_str())
    }

    pub(super) async fn record_held(&self, group: &GroupName) -> Result<(), WriteError> {
        let marker = self.held_marker(group);
        if self.exists(marker.clone()).await {
            return Ok(());
        }
        self.on_disk("create", marker, create_dir_durably).await
    }

    /// Records a member of `group` that has just started. A joining member has no log yet, so it
    /// gets a marker in the log's directory, which must not look emptied.
    pub(super) async fn record_member(&self, group: &RaftGroup) {
        let marker = self.context.group_folder(&group.name).join(STARTED);
        let marked = match self.has_log(group).await {
            Ok(false) => self.on_disk("create", marker, create_dir_durably).await,
            looked => looked.map(|_has_log| ()),
        };
        let recorded = match marked {
            Ok(()) => self.record_held(&group.name).await,
            failed => failed,
        };
        if let Err(error) = recorded {
            warn_unrecorded(&group.name, &error);
        }
    }

    /// Records that the cluster's metadata may assign replicas that this server has forgotten.
    pub(super) async fn mark_uncertain(&self) -> Result<(), WriteError> {
        let marker = self.context.settings.folder.join(UNCERTAIN);
        self.on_disk("create", marker, create_dir_durably).await
    }

    /// Counts every assigned replica as held, if the server has rejoined the cluster. It may have
    /// run each of them before.
    pub(super) async fn resolve_uncertain(
        &self,
        assignments: &Assignments,
    ) -> Result<(), WriteError> {
        let marker = self.context.settings.folder.join(UNCERTAIN);
        if !self.exists(marker.clone()).await {
            return Ok(());
        }

        // The decisions that released this copy's files were about newer ones, so none is deleted.
        self.state.write().released = Some(BTreeSet::new());

        let groups: Vec<&RaftGroup> = assignments.groups().collect();
        for group in groups {
            if group.has(self.me()) && !crate::mutant!(NewFolderFoundsStreamLogs) {
                self.record_held(&group.name).await?;
            }
        }
        self.take_marker(self.context.settings.folder.join(RESTORED))
            .await?;
        self.take_marker(marker).await.map(|_existed| ())
    }

    /// Returns `true` if this server has run a member of `group` and no longer has its log.
    pub(super) async fn has_lost_log(&self, group: &RaftGroup) -> Result<bool, WriteError> {
        let mut was_held = false;
        for name in group.names() {
            was_held |= self.exists(self.held_marker(name)).await;
        }
        Ok(was_held
            && !self.exists(self.context.group_tombstone(&group.name)).await
            && !self.has_log(group).await?)
    }

    /// Opens a stream. A damaged store is replaced by an empty one if another voter can refill it.
    pub(super) async fn open_stream(
        self: &Arc<Self>,
        assignment: &StreamAssignment,
    ) -> Result<Arc<Stream>, WriteError> {
        self.ensure_store_exists(assignment).await?;
        let group = &assignment.group;
        let has_other_voter = self
            .node(&group.name)
            .is_some_and(|node| !node.status().is_sole_voter(self.me()));
        let stream = match Stream::open(self, assignment).await {
            Err(error) if error.is_damage() && has_other_voter => {
                let asset = format!("stream {}", assignment.config.name);
                let store = crate::stream::folder(&self.context, assignment);
                self.set_aside_damaged(asset, error.to_string(), vec![store])
                    .await?;
                Stream::open(self, assignment).await?
            }
            Err(error) if error.is_damage() => {
                return Err(WriteError::damage(format!(
                    "{error}; restore the directory, or keep what is intact with \
                     `interlock-engine folder repair DIR --accept-loss`"
                )));
            }
            opened => opened?,
        };

        if !group.is_replicated()
            && let Err(error) = self
                .record_store(stream.store().folder(), &group.name)
                .await
        {
            warn_unrecorded(&group.name, &error);
        }
        Ok(stream)
    }

    /// Records the store of a stream with one replica. A store without messages has no files, so it
    /// gets a marker, and so does the record. An emptied directory is then told from a new one.
    async fn record_store(&self, store: &Path, group: &GroupName) -> Result<(), WriteError> {
        self.record_held(group).await?;
        for marker in [store.join(STARTED), self.held_marker(group).join(STARTED)] {
            if !self.exists(marker.clone()).await {
                self.on_disk("create", marker, create_dir_durably).await?;
            }
        }
        Ok(())
    }

    /// Returns `true` if a store's directory is missing, or has been emptied.
    async fn is_gone(&self, store: &Path, group: &GroupName) -> Result<bool, WriteError> {
        if self.exists(self.held_marker(group).join(STARTED)).await {
            let contents = self.on_disk("list", store.to_owned(), list).await?;
            return Ok(contents.is_empty());
        }
        Ok(!self.exists(store.to_owned()).await)
    }

    async fn has_kept_log(&self, holdings: Holdings) -> Result<bool, WriteError> {
        let root = self.context.settings.folder.clone();
        let looking = move |vfs: &dyn Vfs, _root: &Path| Ok(holdings.kept_log(vfs)?.is_some());
        self.on_disk("list", root, looking).await
    }

    /// Returns the directories that may hold a replica's acknowledged data.
    async fn paths_with_data(&self, holdings: Holdings) -> Result<Vec<PathBuf>, WriteError> {
        let root = self.context.settings.folder.clone();
        let looking = move |vfs: &dyn Vfs, _root: &Path| holdings.with_data(vfs);
        self.on_disk("list", root, looking).await
    }

    /// Fails if this server has held the only copy of a stream, and that copy is gone.
    async fn ensure_store_exists(&self, stream: &StreamAssignment) -> Result<(), WriteError> {
        let (context, group) = (&self.context, &stream.group);
        let Some(sole) = group.lone_log(self.me()) else {
            return Ok(());
        };
        let holdings = Holdings::of_stream(&context.settings.folder, self.me(), stream);
        let store = holdings.state.clone();
        let has_ended =
            group.is_replicated() && self.exists(context.group_tombstone(&group.name)).await;
        let is_lost = !has_ended
            && self.node(&group.name).is_none()
            && self.exists(self.held_marker(sole)).await
            && self.is_gone(&store, sole).await?
            && !self.has_kept_log(holdings).await?;
        if !is_lost {
            return Ok(());
        }
        if self.accepts_loss() {
            return self.reset_consumers(stream).await;
        }

        Err(WriteError::damage(format!(
            "{} is missing, and no other server has the stream; restore it, delete the stream, or \
             accept the loss with `interlock-engine folder repair DIR --accept-loss`",
            store.display()
        )))
    }

    /// Sets aside the positions of a lost stream's consumers. The stream starts again at sequence 1,
    /// and the consumers would skip its new messages.
    async fn reset_consumers(&self, stream: &StreamAssignment) -> Result<(), WriteError> {
        let name = &stream.config.name;
        let consumers = self
            .assigned_stream(name)
            .into_iter()
            .flat_map(|assigned| assigned.consumers.into_values());
        let mut paths = Vec::new();
        for consumer in consumers {
            let holdings =
                Holdings::of_consumer(&self.context.settings.folder, self.me(), &consumer);
            paths.extend(self.paths_with_data(holdings).await?);
        }

        tracing::warn!("stream {name} is lost: it and its consumers start again at sequence 1");
        self.move_aside(paths).await.map(|_kept| ())
    }

    /// Sets aside what is left of a replica, so that it rejoins its group with an empty log. The
    /// replica must not be running.
    ///
    /// # Errors
    /// Fails on a disk error. If no peer can refill the replica, its start is postponed instead.
    pub(super) async fn start_over(
        &self,
        entity: &Entity,
        group: &RaftGroup,
        reason: String,
    ) -> Result<(), WriteError> {
        let Some(holdings) = entity.holdings(&self.context.settings.folder, self.me()) else {
            return Ok(());
        };
        // A crash between the next steps must not make the group look new.
        self.record_held(&group.name).await?;

        if let Some(obstacle) = self.keep_only_copy(&holdings, group).await? {
            let (asset, name) = (entity.asset(), group.name.clone());
            self.state.write().retries.insert(asset, name);
            return Err(WriteError::postponed(format!("{reason}; {obstacle}")));
        }

        // An empty log would truncate the store, which may have the last copy of a message.
        let paths = self.paths_with_data(holdings).await?;
        self.set_aside_damaged(entity.asset().to_string(), reason, paths)
            .await?;
        let log = self.context.group_folder(&group.name);
        self.on_disk("mark", log, mark_rejoining).await
    }

    /// Checks if the data from which `group` has grown is still its only copy. If it may be, returns
    /// what the replica waits for. If it is, the group's log is forgotten, so that the next attempt
    /// founds the group again.
    async fn keep_only_copy(
        &self,
        holdings: &Holdings,
        group: &RaftGroup,
    ) -> Result<Option<String>, WriteError> {
        let Some(grown_from) = group.lone_log(self.me()) else {
            return Ok(None);
        };
        if !self.exists(holdings.state.clone()).await
            && !self.has_kept_log(holdings.clone()).await?
        {
            return Ok(None);
        }

        // Without this tombstone, these files have never been part of the group.
        let has_handed_over = self.context.unreplicated_tombstone(grown_from);
        let (mut may_lack, mut silent) = (self.exists(has_handed_over).await, Vec::new());
        let mut copying = Vec::new();
        for peer in group.peers.iter().copied().filter(|id| *id != self.me()) {
            match self.ask_for_log(peer, group).await {
                Some(PeerLog::Filled(_)) => return Ok(None),
                Some(PeerLog::Joining | PeerLog::Copying) => copying.push(peer),
                Some(PeerLog::Unused) => {}
                Some(PeerLog::Lost) => may_lack = true,
                None => silent.push(peer),
            }
        }
        if !silent.is_empty() {
            let silent = list_servers(&silent);
            return Ok(Some(format!("it has no vote until it hears from {silent}")));
        }
        // They cannot refill this replica, and their entries would conflict with a second founding.
        if !copying.is_empty() {
            let (copying, name) = (list_servers(&copying), &group.name);
            return Ok(Some(format!(
                "no other server has a whole copy; to go on from this server's data, stop {copying} \
                 and move `groups/{name}` out of the data directory there"
            )));
        }
        if may_lack && !self.accepts_loss() {
            let advice = "no other server has one; go on from this server's data with \
                          `interlock-engine folder repair DIR --accept-loss`";
            return Ok(Some(advice.to_owned()));
        }

        self.move_aside(holdings.logs.clone()).await?;
        for name in group.names() {
            self.take_marker(self.held_marker(name)).await?;
        }
        Ok(Some("it starts again from this server's data".to_owned()))
    }

    /// Returns `true` if another voter answers that it has the data of `group` up to `index`.
    pub(super) async fn has_filled_peer(&self, group: &RaftGroup, index: u64) -> bool {
        for peer in group.peers.iter().copied().filter(|id| *id != self.me()) {
            let answer = self.ask_for_log(peer, group).await;
            if matches!(answer, Some(PeerLog::Filled(reached)) if reached >= index) {
                return true;
            }
        }
        false
    }

    /// Returns `None` if the peer stays silent.
    async fn ask_for_log(&self, peer: ServerId, group: &RaftGroup) -> Option<PeerLog> {
        let call = self.questions.begin();
        let asking = question(self.me(), peer, call.number());
        self.context.send(peer, &group.name, asking);
        call.wait(ANSWER_LIMIT).await
    }

    /// Moves the files of a replica that is about to be rebuilt out of the way, and reports it.
    pub(super) async fn set_aside_damaged(
        &self,
        asset: String,
        reason: String,
        paths: Vec<PathBuf>,
    ) -> Result<(), WriteError> {
        let kept = self.move_aside(paths).await?;
        self.context.events.emit(Event::Rebuilding {
            asset,
            reason,
            kept,
        });
        Ok(())
    }

    async fn move_aside(&self, paths: Vec<PathBuf>) -> Result<Option<PathBuf>, WriteError> {
        let (folder, now_ns) = (
            self.context.settings.folder.clone(),
            self.context.clock.now_ns(),
        );
        let moving =
            move |vfs: &dyn Vfs, root: &Path| set_aside(vfs, root, Reason::Damaged, now_ns, &paths);
        let kept = self.on_disk("set aside in", folder, moving).await?;
        self.list_set_aside().await;
        Ok(kept)
    }
}
