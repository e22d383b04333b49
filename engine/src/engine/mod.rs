//! The engine of a server. It owns the server's streams, its raft nodes and its replica of the meta
//! layer (the raft group for cluster metadata).
//!
//! At shutdown a server stops its streams, each with a final snapshot, and then the meta layer (the
//! raft group for cluster metadata). Tasks that still run after 30 s are abandoned. After a
//! restart, the server waits for the meta layer to recover, plus 30 s. It then sets aside
//! *orphans*: files that no assignment names, unless it has seen them deleted or moved.

mod changes;
mod direct;
mod founding;
mod healing;
pub(crate) mod health;
mod members;
pub mod meta;
mod orphan_recovery;
mod orphans;
mod placement;
mod reconcile;
mod removal;
mod resets;
mod retry;
mod roster;
mod running;
mod serving;
#[cfg(feature = "mutation")]
mod unstarted;
mod upkeep;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use interlock_sync::channel::watch;
use interlock_sync::lock::RwLock;
use interlock_sync::time::{Duration, Instant, sleep, timeout};
use interlock_sync::token::CancellationToken;

use crate::api::{Request, Response};
use crate::calls::Calls;
use crate::consumer::Consumer;
use crate::context::Context;
use crate::core::assignment::{ConsumerAssignment, StreamAssignment};
use crate::core::meta::{AssignedStream, Assignments, MetaEntry, Refused, decode};
use crate::core::names::{ConsumerKey, GroupName, ServerId};
use crate::core::read_budget::ReadBudget;
use crate::core::write_error::WriteError;
use crate::folder::SetAside;
use crate::peer::PeerFrame;
use crate::raft::{ApplyQueue, Node, PeerLog, answer_in};
use crate::sticky::Sticky;
use crate::stream::Stream;

pub use changes::ChangeError;
pub use founding::Foundation;

/// The total time that a shutdown waits for two things: a start or removal of a replica that is in
/// progress, and the task that applies cluster metadata.
const STOP_LIMIT: Duration = Duration::from_secs(10);
/// The minimum time that a shutdown waits for the task that applies cluster metadata.
const STOP_AT_LEAST: Duration = Duration::from_secs(1);

/// The maximum time that a shutdown waits for another server to take over the meta leadership.
const META_TRANSFER_LIMIT: Duration = Duration::from_secs(2);
/// The maximum time that a response waits for a connection to the requesting server.
const REACH_LIMIT: Duration = Duration::from_secs(5);
const REACH_PAUSE: Duration = Duration::from_millis(20);

/// The key that identifies a stream or a consumer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AssetKey {
    /// A stream.
    Stream(String),
    /// A consumer.
    Consumer(ConsumerKey),
}

impl std::fmt::Display for AssetKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Stream(name) => write!(f, "stream {name}"),
            Self::Consumer(key) => write!(f, "consumer {key}"),
        }
    }
}

/// A raft node that the engine runs, and its queue of committed entries. The first task that
/// applies the entries takes the queue.
struct TableEntry {
    node: Node,
    queue: Option<ApplyQueue>,
}

/// The state that the engine's lock protects. In the lock order, the engine's lock comes after the
/// locks of streams and stores. It is never held across a call to a stream or consumer.
#[derive(Default)]
struct State {
    meta: Option<Node>,
    assignments: Assignments,
    nodes: BTreeMap<GroupName, TableEntry>,
    streams: BTreeMap<String, Arc<Stream>>,
    /// The error for each stream or consumer that is assigned to this server but not running.
    errors: BTreeMap<AssetKey, String>,
    /// The number of failed attempts to start each raft group from this server's data.
    founding_failures: BTreeMap<GroupName, u32>,
    /// The time at which each stream was last reopened.
    last_reopened: BTreeMap<String, Instant>,
    /// The assignments that the local replicas match while the meta layer is recovering.
    carried_out: Assignments,
    /// The paths of changed assignments, until unused directories have been cleared away.
    released: Option<BTreeSet<PathBuf>>,
    /// The replicas to start again once the metadata is up to date, each with its group.
    retries: BTreeMap<AssetKey, GroupName>,
    /// The replicas led here that are not as wanted, each with the time since when.
    differences: BTreeMap<AssetKey, (Instant, reconcile::Difference)>,
    set_aside: Vec<SetAside>,
    /// The cluster's id in the data directory.
    stored_cluster_id: Option<u64>,
    /// `true` if the server started without cluster metadata.
    began_empty: bool,
    /// `true` if the operator has allowed this start to give up lost data.
    accepts_loss: bool,
}

/// The stream engine of one server.
pub struct Engine {
    context: Arc<Context>,
    state: RwLock<State>,
    /// The first error of the meta layer. Once it is set, no more meta entries are applied.
    meta_error: Sticky<WriteError>,
    /// `true` while the meta layer is replaying its log after a start.
    recovering: watch::Sender<bool>,
    /// Cancelled when the engine's shutdown begins, before anything is stopped (O-37).
    stopping: CancellationToken,
    /// Cancelled once the streams are stopped.
    cluster_quit: CancellationToken,
    /// Pending assignment changes that this server proposed.
    changes: Calls<Result<(), Refused>>,
    /// Pending runs of publishes that this server forwarded.
    pub(crate) runs: Calls<Vec<Response>>,
    /// Pending questions for the peers' logs of a group that does not run here.
    questions: Calls<PeerLog>,
    /// Serializes assignment changes on a standalone server. Acquired before `placing`.
    standalone: interlock_sync::lock::AsyncMutex<()>,
    /// Serializes the starting, changing and removing of local replicas. Held while an assignment
    /// change or a stream reset is executed. Acquired before every lock of a stream or consumer.
    placing: interlock_sync::lock::AsyncMutex<()>,
    /// Held while orphans are set aside or brought back. Acquired before `standalone`.
    orphans: interlock_sync::lock::AsyncMutex<()>,
    /// The backoff state of streams that were recently wiped and recreated. A leaf lock.
    resets: interlock_sync::lock::Mutex<resets::Resets>,
    /// Tracks the task that applies cluster metadata, so that shutdown can wait for it.
    meta_slot: crate::slot::Slot,
}

impl Engine {
    /// Starts the engine: recovers the meta layer, then everything that is assigned to this server.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub async fn start(context: Arc<Context>) -> Result<Arc<Self>, WriteError> {
        let engine = Self::new(context);
        engine.take_consent_to_loss().await?;
        engine.list_set_aside().await;
        if engine.context.settings.is_clustered() {
            engine.load_cluster_id().await?;
            meta::start(&engine).await?;
        } else {
            engine.recover_standalone().await?;
        }

        // The spawn is refused during shutdown.
        let _started = engine.context.tasks.spawn(engine.clone().upkeep());
        Ok(engine)
    }

    fn new(context: Arc<Context>) -> Arc<Self> {
        let changes = Calls::numbered_from(context.clock.now_ns());
        let now_ns = context.clock.now_ns();
        Arc::new(Self {
            runs: Calls::numbered_from(now_ns),
            questions: Calls::numbered_from(now_ns),
            context,
            state: RwLock::new(State {
                released: Some(BTreeSet::new()),
                ..State::default()
            }),
            orphans: interlock_sync::lock::AsyncMutex::new(()),
            meta_error: Sticky::default(),
            recovering: watch::Sender::new(true),
            stopping: CancellationToken::new(),
            cluster_quit: CancellationToken::new(),
            changes,
            standalone: interlock_sync::lock::AsyncMutex::new(()),
            placing: interlock_sync::lock::AsyncMutex::new(()),
            resets: interlock_sync::lock::Mutex::default(),
            meta_slot: crate::slot::Slot::default(),
        })
    }

    /// Returns the server's shared context.
    pub fn context(&self) -> &Arc<Context> {
        &self.context
    }

    /// Returns this server's id.
    pub fn me(&self) -> ServerId {
        self.context.settings.id
    }

    /// Returns `true` once the engine's shutdown has begun. The server itself may keep running.
    pub fn is_stopping(&self) -> bool {
        self.stopping.is_cancelled()
    }

    /// Returns the cancellation token that is cancelled when the engine's shutdown begins.
    pub fn stopping(&self) -> &CancellationToken {
        &self.stopping
    }

    /// Returns the cancellation token that is cancelled when the meta layer stops.
    pub fn cluster_quit(&self) -> &CancellationToken {
        &self.cluster_quit
    }

    /// Returns `true` while the meta layer is replaying its log.
    pub fn is_recovering(&self) -> bool {
        *self.recovering.borrow()
    }

    /// Returns the meta layer's raft node, if there is one.
    pub fn meta(&self) -> Option<Node> {
        self.state.read().meta.clone()
    }

    /// Returns the first error of the meta layer, if any.
    pub fn meta_error(&self) -> Option<WriteError> {
        self.meta_error.get()
    }

    /// Returns `true` if the task that applies cluster metadata is running.
    pub fn meta_is_monitored(&self) -> bool {
        self.meta_slot.status().running
    }

    /// Looks up a stream that runs on this server.
    pub fn stream(&self, name: &str) -> Option<Arc<Stream>> {
        self.state.read().streams.get(name).cloned()
    }

    /// Returns the streams that run on this server, sorted by name.
    pub fn streams(&self) -> Vec<Arc<Stream>> {
        self.state.read().streams.values().cloned().collect()
    }

    /// Looks up a consumer that runs on this server.
    pub fn consumer(&self, key: &ConsumerKey) -> Option<Arc<Consumer>> {
        // The engine's lock is released before calling into the stream.
        let stream = self.stream(&key.stream)?;
        stream.consumer(&key.name)
    }

    /// Returns a stream's assignment.
    pub fn stream_assignment(&self, name: &str) -> Option<StreamAssignment> {
        self.state
            .read()
            .assignments
            .stream(name)
            .map(|stream| stream.assignment.clone())
    }

    /// Returns the assignments of a stream and its consumers.
    pub(crate) fn assigned_stream(&self, name: &str) -> Option<AssignedStream> {
        self.state.read().assignments.stream(name).cloned()
    }

    /// Returns a consumer's assignment.
    pub fn consumer_assignment(&self, key: &ConsumerKey) -> Option<ConsumerAssignment> {
        self.state.read().assignments.consumer(key).cloned()
    }

    /// Calls `look` with the assignments under the read lock, which avoids an expensive clone.
    pub(crate) fn with_assignments<T>(&self, look: impl FnOnce(&Assignments) -> T) -> T {
        look(&self.state.read().assignments)
    }

    /// Returns the first `Some` that `look` yields for a stream assignment.
    pub(crate) fn find_assigned<T>(
        &self,
        look: impl Fn(&StreamAssignment) -> Option<T>,
    ) -> Option<T> {
        let state = self.state.read();
        state
            .assignments
            .streams()
            .find_map(|stream| look(&stream.assignment))
    }

    /// Returns the names and creation times of a stream's consumers, or `None` if no stream has
    /// this name and creation time.
    pub(crate) fn consumers_of(&self, stream: &str, created_ns: u64) -> Option<Vec<(String, u64)>> {
        let state = self.state.read();
        let assigned = state
            .assignments
            .stream(stream)
            .filter(|known| known.assignment.created_ns == created_ns)?;
        Some(
            assigned
                .consumers
                .values()
                .map(|consumer| (consumer.config.name.clone(), consumer.created_ns))
                .collect(),
        )
    }

    /// Returns `true` if the meta layer is available, which is always so on a standalone server.
    pub fn has_meta(&self) -> bool {
        !self.context.settings.is_clustered() || self.meta().is_some()
    }

    /// Returns a copy of all assignments.
    pub fn assignments(&self) -> Assignments {
        self.state.read().assignments.clone()
    }

    /// Returns the error that keeps an assigned stream or consumer from running on this server.
    pub fn assignment_error(&self, asset: &AssetKey) -> Option<String> {
        self.state.read().errors.get(asset).cloned()
    }

    /// Returns the local raft node of `group`, if there is one.
    pub fn node(&self, group: &GroupName) -> Option<Node> {
        self.state
            .read()
            .nodes
            .get(group)
            .map(|entry| entry.node.clone())
    }

    /// Returns the names of the groups that have a node on this server.
    pub fn groups(&self) -> Vec<GroupName> {
        self.state.read().nodes.keys().cloned().collect()
    }

    /// Takes a raft node's queue of committed entries. Later calls return `None`.
    pub(crate) fn take_queue(&self, group: &GroupName) -> Option<ApplyQueue> {
        self.state.write().nodes.get_mut(group)?.queue.take()
    }

    /// Passes a raft message to its group's node. Without a local node, only the answer to a
    /// question counts. Other messages are dropped, since raft resends them.
    pub fn step(&self, group: &GroupName, message: raft::eraftpb::Message) {
        let node = if group.as_str() == meta::GROUP {
            self.meta()
        } else {
            self.node(group)
        };
        if let Some(node) = node {
            node.step(message);
        } else if let Some((nonce, log)) = answer_in(&message) {
            self.questions.answer(nonce, log);
        }
    }

    /// Proposes a meta change that another server forwarded. The sender gets no response.
    pub fn take_proposal(self: &Arc<Self>, group: &GroupName, data: Bytes) {
        let Some(node) = self.meta().filter(|_| group.as_str() == meta::GROUP) else {
            return;
        };
        // An undecodable entry would stop every server at the same index (G-21).
        if let Err(error) = decode::<MetaEntry>("meta entry", &data) {
            tracing::warn!(%error, "a change that was passed on is not proposed");
            return;
        }
        let proposing = async move {
            // Do not forward the proposal again: the sender retries it.
            let _outcome = node.propose(None, data).await;
        };
        // The spawn is refused during shutdown, when nothing should be proposed.
        let _started = self.context.tasks.spawn(proposing);
    }

    /// Handles a client request that another server forwarded, and sends the response back.
    pub fn answer_peer(self: &Arc<Self>, from: ServerId, id: u64, request: Request) {
        self.answer_peer_within(from, id, request, ReadBudget::UNLIMITED);
    }

    pub(crate) fn answer_peer_within(
        self: &Arc<Self>,
        from: ServerId,
        id: u64,
        request: Request,
        budget: ReadBudget,
    ) {
        if !self.context.seen.is_first(from, id) {
            return;
        }
        let engine = self.clone();
        let answering = async move {
            let response = Box::new(engine.handle_here(request, budget).await);
            engine.until_reachable(from).await;
            engine
                .context
                .network
                .send(from, PeerFrame::Response { id, response });
        };
        // Start the future inline, so that requests from one server keep their order. During
        // shutdown the spawn is refused and no response is sent.
        if let Err(waits) = interlock_sync::task::begin(answering) {
            let _started = self.context.tasks.spawn(waits);
        }
    }

    /// Waits until `server` is reachable. A server that has just started may send a request before
    /// the connection back to it exists.
    pub(crate) async fn until_reachable(&self, server: ServerId) {
        let reaching = async {
            while !self.context.network.is_reachable(server) {
                sleep(REACH_PAUSE).await;
            }
        };
        // After the timeout, the requester has given up or is down.
        let _reached = timeout(REACH_LIMIT, reaching).await;
    }

    /// Shuts the engine down. All data stays on disk, and each stream snapshots its applied state.
    pub async fn shutdown(&self) {
        self.stopping.cancel();
        self.changes.abandon_all();
        // An observer has tried to hand over already.
        if let Some(meta) = self
            .meta()
            .filter(|meta| meta.status().is_leader() && !meta.status().observer)
        {
            // Hand over leadership now, so that the other servers need not wait for an election
            // timeout.
            let _in_time = timeout(META_TRANSFER_LIMIT, meta.step_down(None)).await;
        }

        // Wait for any assignment change in progress first. If it continued on closed streams, it
        // could delete a log that is still needed. No new change starts, because each checks for
        // shutdown after taking the lock.
        let deadline = Instant::now() + STOP_LIMIT;
        let has_ended = timeout(STOP_LIMIT, self.placing.lock()).await.is_ok();
        if !has_ended {
            tracing::warn!("a change of what runs here did not end in {STOP_LIMIT:?}");
        }

        for stream in self.streams() {
            stream.shutdown(self).await;
        }

        let meta = self.meta();
        self.cluster_quit.cancel();
        let left = deadline
            .saturating_duration_since(Instant::now())
            .max(STOP_AT_LEAST);
        if timeout(left, self.meta_slot.stop()).await.is_err() {
            tracing::warn!("the meta monitor did not end in {left:?}");
        }
        if let Some(meta) = meta {
            meta.stop().await;
        }

        // A placement change that did not finish in time may have started more streams since.
        for stream in self.streams() {
            stream.shutdown(self).await;
        }
        for group in self.groups() {
            if let Some(node) = self.node(&group) {
                node.stop().await;
            }
        }

        self.runs.abandon_all();
        let mut state = self.state.write();
        state.meta = None;
        state.streams.clear();
        state.nodes.clear();
    }
}
