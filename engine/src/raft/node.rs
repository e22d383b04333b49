//! The handle to one member of a raft group.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use bytes::Bytes;
use interlock_sync::channel::{mpsc, oneshot, watch};
use interlock_sync::lock::Mutex;
use interlock_sync::token::CancellationToken;
use raft::eraftpb::{ConfChangeV2, Message};

use super::apply::{ApplyChannel, ApplyQueue};
use super::checkpoint::{Checkpoint, CheckpointRefused, CheckpointSlot, InstallError};
use super::driver::Input;
use super::error::{ChangeError, Closed, ProposeError, ReadIndexError};
use super::log::LogView;
use super::machine::Proposed;
use super::options::{GroupOptions, NodeContext};
use super::start;
use super::status::{Role, Status};
use crate::core::names::{GroupName, ServerId};
use crate::core::write_error::WriteError;

/// The state shared between the `Node` handles and the driver task that runs the node.
pub(super) struct Shared {
    pub(super) options: GroupOptions,
    pub(super) context: NodeContext,
    pub(super) view: LogView,
    pub(super) applies: Arc<ApplyChannel>,
    pub(super) status: watch::Sender<Status>,
    /// The last log index that the state machine has reported as applied. `processed` can be
    /// higher, because it also counts the entries of an unfinished atomic batch. It is lower until
    /// the snapshot from which the node starts is restored.
    pub(super) applied: AtomicU64,
    pub(super) processed: AtomicU64,
    /// The numbers of messages and proposals in the driver's input queue.
    pub(super) n_messages: AtomicUsize,
    pub(super) n_proposals: AtomicUsize,
    pub(super) n_dropped: AtomicU64,
    pub(super) n_syncs: AtomicU64,
    /// The first write error. No other lock is acquired while this one is held.
    error: Mutex<Option<WriteError>>,
    /// Cancelled when the node is first stopped or deleted, or when it fails.
    pub(super) quit: CancellationToken,
    /// Cancelled when the driver has exited.
    pub(super) ended: CancellationToken,
    pub(super) checkpoint: Mutex<CheckpointSlot>,
    pub(super) blocks_snapshots: AtomicBool,
    /// `true` once the driver refuses proposals. It has replied to all that it accepted.
    pub(super) is_sealed: AtomicBool,
}

impl Shared {
    pub(super) fn write_error(&self) -> Option<WriteError> {
        self.error.lock().clone()
    }

    /// Stores `error` unless an error is already stored. Returns `true` if it is the first.
    pub(super) fn latch(&self, error: &WriteError) -> bool {
        let mut latched = self.error.lock();
        let is_first = latched.is_none();
        latched.get_or_insert_with(|| error.clone());
        is_first
    }

    /// Records the node's first write error and starts the error handler. Later errors are ignored.
    ///
    /// The order matters (O-20, G-5): any snapshot in progress is aborted first, then the handler
    /// starts, and only then does the caller close the node (W12).
    pub(super) fn fail(&self, error: &WriteError) {
        if !self.latch(error) {
            return;
        }
        tracing::error!(group = %self.options.name, server = %self.options.server, %error, "raft write error");
        self.checkpoint.lock().abort();
        if crate::mutant!(AssertBeforeErrorHandler) {
            self.close();
            assert!(
                !error.class().latches(),
                "the node was shut down by a write error"
            );
        }
        self.context
            .reactions
            .on_write_error(&self.options.name, error);
    }

    /// Closes the node: it accepts no more requests, and its status becomes `Closed`.
    pub(super) fn close(&self) {
        self.quit.cancel();
        self.checkpoint.lock().abort();
        self.status.send_modify(|status| {
            status.role = Role::Closed;
            status.leader = None;
            status.current = false;
            status.peers.clear();
        });
        self.applies.close();
    }

    pub(super) fn closed(&self) -> Closed {
        Closed {
            cause: self.write_error(),
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        self.quit.is_cancelled()
    }

    pub(super) fn ensure_unsealed(&self) -> Result<(), ProposeError> {
        if self.is_sealed.load(Ordering::Acquire) {
            return Err(ProposeError::Dropped);
        }
        Ok(())
    }

    /// Returns the error for a proposal without a reply. A sealed node cannot have accepted it.
    fn unanswered(&self, closed: Closed) -> ProposeError {
        self.ensure_unsealed().err().unwrap_or(closed.into())
    }
}

/// A guard that stops the node when the last handle is dropped.
struct StopOnDrop(Arc<Shared>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.quit.cancel();
    }
}

/// A member of a raft group. All clones refer to the same node, which stops when the last clone is
/// dropped.
#[derive(Clone)]
pub struct Node {
    pub(super) shared: Arc<Shared>,
    inputs: mpsc::UnboundedSender<Input>,
    #[cfg(feature = "shared-lock")]
    pub(super) lock: Option<super::shared::SharedNode>,
    _life: Arc<StopOnDrop>,
}

impl Node {
    /// Opens the member's log and starts its task.
    ///
    /// # Errors
    /// Fails if the log cannot be opened or has lost data that it had reported as durable.
    pub async fn start(
        options: GroupOptions,
        context: NodeContext,
    ) -> Result<(Self, ApplyQueue), WriteError> {
        let started = start::start(options, context).await?;
        let node = Self {
            inputs: started.inputs,
            #[cfg(feature = "shared-lock")]
            lock: started.lock,
            _life: Arc::new(StopOnDrop(started.shared.clone())),
            shared: started.shared.clone(),
        };
        Ok((node, ApplyQueue::new(started.shared.applies.clone())))
    }

    /// Returns the group's name.
    pub fn group(&self) -> &GroupName {
        &self.shared.options.name
    }

    /// Returns the server that this member runs on.
    pub fn server(&self) -> ServerId {
        self.shared.options.server
    }

    /// Queues a message from another member. The message is dropped if the queue is full.
    pub fn step(&self, message: Message) {
        if self.shared.n_messages.fetch_add(1, Ordering::Relaxed)
            >= self.shared.options.limits.inbound
        {
            // Relaxed ordering suffices, because this is only a counter.
            self.shared.n_messages.fetch_sub(1, Ordering::Relaxed);
            self.shared.n_dropped.fetch_add(1, Ordering::Relaxed);
            return;
        }
        // A stopped node drops messages, as a lossy network would.
        let _ended = self.inputs.send(Input::Message(message));
    }

    /// Returns the number of messages dropped because the queue was full.
    pub fn n_dropped(&self) -> u64 {
        self.shared.n_dropped.load(Ordering::Relaxed)
    }

    /// Returns the number of batches that the log was asked to persist.
    pub fn n_syncs(&self) -> u64 {
        self.shared.n_syncs.load(Ordering::Relaxed)
    }

    /// Proposes an entry and returns its log position. This member must be the leader. If `term` is
    /// set, it must be the current term.
    ///
    /// # Errors
    /// See [`ProposeError`]. After `Closed`, the entry may or may not be in the log. After any
    /// other error, it is not.
    pub async fn propose(&self, term: Option<u64>, data: Bytes) -> Result<Proposed, ProposeError> {
        self.admit_proposal()?;
        self.ask(|reply| Input::Propose { term, data, reply })
            .await
            .map_err(|closed| self.shared.unanswered(closed))?
    }

    /// Proposes entries that are appended to the log consecutively, with no other entry between
    /// them.
    ///
    /// # Errors
    /// See [`ProposeError`]. The entries are accepted or refused together.
    pub async fn propose_all(
        &self,
        term: Option<u64>,
        entries: Vec<Bytes>,
    ) -> Result<(), ProposeError> {
        self.admit_proposal()?;
        self.ask(|reply| Input::ProposeAll {
            term,
            entries,
            reply,
        })
        .await
        .map_err(|closed| self.shared.unanswered(closed))?
    }

    /// Makes the node refuse all further proposals with [`ProposeError::Dropped`], so that it can
    /// stop without leaving an outcome unknown. Returns the log's last index.
    ///
    /// # Errors
    /// Fails if the node is closed.
    pub(crate) async fn seal(&self) -> Result<u64, Closed> {
        self.ask(|reply| Input::Seal { reply }).await
    }

    fn admit_proposal(&self) -> Result<(), ProposeError> {
        if self.shared.is_closed() {
            return Err(self.shared.unanswered(self.shared.closed()));
        }
        if self.shared.n_proposals.fetch_add(1, Ordering::Relaxed)
            >= self.shared.options.limits.proposals
        {
            self.shared.n_proposals.fetch_sub(1, Ordering::Relaxed);
            return Err(ProposeError::Dropped);
        }
        Ok(())
    }

    /// Proposes a membership change. If several members change at once, the group passes through
    /// raft's joint configuration, in which both the old and the new voters must agree.
    ///
    /// # Errors
    /// See [`ChangeError`].
    pub async fn change_members(&self, change: ConfChangeV2) -> Result<Proposed, ChangeError> {
        self.ask(|reply| Input::Change { change, reply }).await?
    }

    /// Returns a log index that covers everything committed before this call. Once that index is
    /// applied, a read of the state machine is up to date. The call waits until there is a leader
    /// that has committed an entry in its current term.
    ///
    /// # Errors
    /// Fails if the node closes before the index is known.
    pub async fn read_index(&self) -> Result<u64, ReadIndexError> {
        Ok(self.ask(|reply| Input::Read { reply }).await?)
    }

    /// Starts a leadership transfer to a member, and returns `true` if it is in progress. The
    /// transfer completes or fails within one election timeout.
    ///
    /// # Errors
    /// Fails if the node is closed.
    pub async fn transfer(&self, to: ServerId) -> Result<bool, Closed> {
        self.ask(|reply| Input::Transfer { to, reply }).await
    }

    /// Starts an election now, unless observer mode forbids it (see [`Self::set_observer`]).
    ///
    /// # Errors
    /// Fails if the node is closed.
    pub async fn campaign(&self) -> Result<(), Closed> {
        self.ask(|reply| Input::Campaign { reply }).await
    }

    /// Gives up leadership, and returns once this member is no longer the leader. The successor is
    /// `preferred` or else the most up-to-date responsive peer. If the transfer takes more than
    /// three heartbeats, the member becomes a follower anyway.
    ///
    /// # Errors
    /// Fails if the node is closed.
    pub async fn step_down(&self, preferred: Option<ServerId>) -> Result<(), Closed> {
        self.ask(|reply| Input::StepDown { preferred, reply }).await
    }

    /// Turns observer mode on or off. An observer follows the leader and votes, but never starts an
    /// election.
    ///
    /// # Errors
    /// Fails if the node is closed.
    pub async fn set_observer(&self, observer: bool) -> Result<(), Closed> {
        self.ask(|reply| Input::Observer { observer, reply }).await
    }

    async fn ask<T>(&self, input: impl FnOnce(oneshot::Sender<T>) -> Input) -> Result<T, Closed> {
        let (reply, answer) = oneshot::channel();
        if self.shared.is_closed() || self.inputs.send(input(reply)).is_err() {
            return Err(self.shared.closed());
        }
        answer.await.map_err(|_ended| self.shared.closed())
    }

    /// Returns the last published status. Never waits for the node's task.
    pub fn status(&self) -> Status {
        let mut status = self.shared.status.borrow().clone();
        status.applied = self.shared.applied.load(Ordering::Acquire);
        status
    }

    /// Returns the role of the last published status, without copying the rest.
    pub(crate) fn role(&self) -> Role {
        self.shared.status.borrow().role
    }

    /// Like [`Self::role`], for the leader.
    pub(crate) fn leader(&self) -> Option<ServerId> {
        self.shared.status.borrow().leader
    }

    /// Returns the known leader and its term.
    pub(crate) fn leadership(&self) -> Option<(ServerId, u64)> {
        let status = self.shared.status.borrow();
        Some((status.leader?, status.term))
    }

    /// Subscribes to status changes. A receiver may miss intermediate values but always sees the
    /// latest.
    pub fn watch(&self) -> watch::Receiver<Status> {
        self.shared.status.subscribe()
    }

    /// Reports that the state machine has applied all entries up to `index`. A snapshot may now
    /// include those entries.
    pub fn applied(&self, index: u64) {
        self.shared.applied.fetch_max(index, Ordering::AcqRel);
        self.processed(index);
    }

    /// Reports that the state machine has read all entries up to `index`. Unlike with
    /// [`Self::applied`], some may not have taken effect yet, because they belong to an unfinished
    /// atomic batch.
    pub fn processed(&self, index: u64) {
        self.shared.processed.fetch_max(index, Ordering::AcqRel);
    }

    /// Returns a number that distinguishes this node from other nodes, including those of the same
    /// group.
    pub fn incarnation(&self) -> u64 {
        Arc::as_ptr(&self.shared).addr() as u64
    }

    /// Returns the first write error, if any.
    pub fn write_error(&self) -> Option<WriteError> {
        self.shared.write_error()
    }

    /// Returns a cancellation token that is cancelled when the node is first stopped or deleted, or
    /// when it fails.
    pub fn quit(&self) -> CancellationToken {
        self.shared.quit.clone()
    }

    /// Returns `true` if the node is closed.
    pub fn is_closed(&self) -> bool {
        self.shared.is_closed()
    }

    /// Stops the node and waits for its task. The node's files stay on disk.
    pub async fn stop(&self) {
        self.shared.quit.cancel();
        self.shared.ended.cancelled().await;
    }

    /// Stops the node, waits for its task and removes its directory.
    ///
    /// # Errors
    /// Fails if the directory cannot be removed.
    pub async fn delete(&self) -> Result<(), WriteError> {
        self.stop().await;
        let folder = self.shared.options.folder.clone();
        let removed = self
            .shared
            .context
            .disk
            .run(&folder.clone(), move |vfs| vfs.remove_folder(&folder))
            .await;
        match removed {
            // A concurrent delete has already removed the directory.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
            removed => removed
                .map_err(|error| WriteError::io("remove", &self.shared.options.folder, &error)),
        }
    }

    /// Pauses delivery from the apply queue to the state machine.
    pub fn pause_apply(&self) {
        self.shared.applies.pause(true);
    }

    /// Resumes delivery from the apply queue.
    pub fn resume_apply(&self) {
        self.shared.applies.pause(false);
    }

    /// Returns the length of the apply queue.
    pub fn n_waiting(&self) -> usize {
        self.shared.applies.len()
    }

    /// Asks the leader for a snapshot that covers this member's whole log. The member accepts no
    /// entries until the snapshot arrives. A state machine calls this method when it cannot use the
    /// latest snapshot.
    ///
    /// The call does nothing if no leader is known or if this member is the leader, so the caller
    /// must repeat it.
    pub fn request_snapshot(&self) {
        // A stopped node needs no snapshot.
        let _ended = self.inputs.send(Input::RequestSnapshot);
    }

    /// Starts a snapshot of the state machine at its applied index. Flush the state machine after
    /// this call and before encoding its state.
    ///
    /// # Errors
    /// See [`CheckpointRefused`]. With `force`, the snapshot starts even while another member is
    /// catching up from the previous one.
    pub fn checkpoint(&self, force: bool) -> Result<Checkpoint, CheckpointRefused> {
        Checkpoint::begin(self, force)
    }

    /// Stores `data` as the snapshot at the applied index, and aborts any other snapshot in
    /// progress. Used at shutdown. Returns `false` if an existing snapshot already covers that
    /// index, or if a membership change is not applied yet.
    ///
    /// # Errors
    /// See [`InstallError`].
    pub async fn install_forced(&self, data: Bytes) -> Result<bool, InstallError> {
        match Checkpoint::begin_forced(self) {
            Ok(checkpoint) => checkpoint.install(data).await.map(|()| true),
            Err(CheckpointRefused::NothingApplied | CheckpointRefused::MembersAhead) => Ok(false),
            Err(_closed) => Err(InstallError::Closed),
        }
    }

    /// Compacts the log up to `index` and waits for completion. A durable snapshot must already
    /// cover `index`.
    pub(super) async fn compact(&self, index: u64) -> Result<(), Closed> {
        self.ask(|reply| Input::Compact { index, reply }).await
    }

    /// Makes [`Self::checkpoint`] fail as if a peer were catching up from a snapshot. Pass `false`
    /// to allow snapshots again.
    #[cfg(feature = "mutation")]
    pub fn block_snapshots(&self, blocked: bool) {
        self.shared
            .blocks_snapshots
            .store(blocked, Ordering::Release);
    }

    /// Returns the shared raft node, if this node is hosted behind a lock.
    #[cfg(feature = "shared-lock")]
    pub fn shared(&self) -> Option<super::shared::SharedNode> {
        self.lock.clone()
    }
}

impl Shared {
    pub(super) fn new(
        options: GroupOptions,
        context: NodeContext,
        view: LogView,
        processed: u64,
    ) -> Self {
        let applied = options.applied;
        Self {
            options,
            context,
            view,
            applies: Arc::default(),
            status: watch::Sender::new(Status::default()),
            applied: AtomicU64::new(applied),
            processed: AtomicU64::new(processed),
            n_messages: AtomicUsize::new(0),
            n_proposals: AtomicUsize::new(0),
            n_dropped: AtomicU64::new(0),
            n_syncs: AtomicU64::new(0),
            error: Mutex::new(None),
            quit: CancellationToken::new(),
            ended: CancellationToken::new(),
            checkpoint: Mutex::new(CheckpointSlot::default()),
            blocks_snapshots: AtomicBool::new(false),
            is_sealed: AtomicBool::new(false),
        }
    }
}
