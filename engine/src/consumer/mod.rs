//! One server's replica of a consumer: its state, its raft group membership and its waiting
//! requests.
//!
//! # Delivery
//!
//! When a client fetches, the consumer's leader picks the messages that are new or whose
//! acknowledgement is overdue. It proposes their delivery as a raft entry, and delivers them when
//! that entry is applied. The engine confirms an acknowledgement once it is durable, in a majority
//! of the logs or in the saved state of a single replica. The message is then never redelivered.
//!
//! A message is *settled* when the client acknowledges or terminates (gives up on) it. If the
//! consumer uses no acknowledgements, delivery settles it. A message that reaches its maximum
//! number of deliveries is not settled: it stays until a client acknowledges or removes it. The
//! leader emits one event for each message that reaches the limit or is terminated.
//!
//! # Replicas
//!
//! Consumers run on their stream's servers and move with the stream. They leave a server before the
//! stream does. Under interest or work-queue retention, a consumer always has as many replicas as
//! its stream. Otherwise it has the requested number, at most the stream's. By default, a durable
//! consumer (which outlives its clients) has the stream's number, and an ephemeral one has 1.

mod apply;
mod fetch;
mod inactivity_timer;
mod monitor;
mod unreplicated;

use std::path::PathBuf;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use interlock_sync::channel::watch;
use interlock_sync::lock::{AsyncMutex, Mutex};
use interlock_sync::random::Random;
use interlock_sync::time::Duration;

use crate::api::ConsumerInfo;
use crate::calls::Calls;
use crate::context::Context;
use crate::core::assignment::ConsumerAssignment;
use crate::core::config::ConsumerConfig;
use crate::core::consumer::ConsumerState;
use crate::core::entry::{ConsumerEntry, Encoded};
use crate::core::inactivity::{self, Activity, Facts};
use crate::core::names::ConsumerKey;
use crate::core::subject;
use crate::core::write_error::WriteError;
use crate::disk::Open;
use crate::engine::{Engine, Foundation};
use crate::events::Event;
use crate::folder::holdings;
use crate::member::Member;
use crate::store::StoreError;
use crate::stream::Stream;

pub(crate) use fetch::Sent;

/// Returns the directory in which an unreplicated consumer stores its state.
pub fn folder(context: &Context, assignment: &ConsumerAssignment) -> PathBuf {
    holdings::state_folder(&context.settings.folder, assignment)
}

/// The result of applying a proposal that this server made.
pub(crate) enum Answer {
    /// These deliveries were assigned to the fetch request.
    Sent(Vec<Sent>),
    /// The acknowledgement was applied.
    Confirmed,
    /// The acknowledgement refers to a message that was not delivered.
    NotDelivered,
}

/// The local replica of a consumer.
pub struct Consumer {
    key: ConsumerKey,
    created_ns: u64,
    context: Arc<Context>,
    stream: Weak<Stream>,
    folder: PathBuf,
    member: Member,
    /// The delivery and acknowledgement state. Acquired before the store's lock.
    inner: Mutex<Inner>,
    /// The log entries that this server proposed and that have not been applied yet.
    answers: Calls<Answer>,
    /// Lets only one fetch at a time propose a delivery, since concurrent fetches would select the
    /// same messages. Held until the proposal is applied.
    offering: AsyncMutex<()>,
    /// A counter that wakes waiting fetches. It is incremented on changes such as acknowledgements
    /// and shortened redelivery delays.
    state_changes: watch::Sender<u64>,
    /// `true` if an unreplicated consumer's state has unsaved changes.
    dirty: watch::Sender<bool>,
    /// The highest entry index that a waiting request needs to have saved on disk. Only used while
    /// the consumer is unreplicated.
    wanted_index: watch::Sender<u64>,
    /// The index up to which the state is saved.
    saved: watch::Sender<Saved>,
    /// `true` once an unreplicated consumer's state has been loaded. Held across disk I/O.
    is_loaded: AsyncMutex<bool>,
}

/// The progress of saving the state to disk.
#[derive(Clone, Copy, Default)]
struct Saved {
    index: u64,
    /// `true` if a save failed. Nothing more is saved after that.
    has_failed: bool,
}

struct Inner {
    state: ConsumerState,
    /// The consumer's copy of its assignment (its configuration and placement). Before an inactive
    /// consumer is deleted, this copy is compared with the cluster's current one.
    assignment: Option<Arc<ConsumerAssignment>>,
    activity: Activity,
    threshold: Option<Duration>,
    n_waiting: usize,
    /// `true` if the server was part of a cluster when the consumer was created. The value is
    /// cached, because a shutdown clears the server's cluster state (G-7).
    is_clustered: bool,
    random: Random,
}

impl Consumer {
    /// Creates a consumer with an empty state. A background task later loads the saved state, or
    /// replays the raft log if the consumer is replicated.
    pub fn new(
        engine: &Arc<Engine>,
        stream: &Arc<Stream>,
        assignment: &ConsumerAssignment,
    ) -> Arc<Self> {
        let context = engine.context().clone();
        let folder = folder(&context, assignment);
        let state = ConsumerState::new(assignment.config.clone());
        let owner = format!("{}/{}", assignment.stream, assignment.config.name);
        let mut random = Random::split(context.settings.seed, &owner);
        let threshold = jittered_threshold(&assignment.config, &mut random);

        let inner = Inner {
            state,
            assignment: Some(Arc::new(assignment.clone())),
            activity: Activity::starting_at(context.clock.now_ns()),
            threshold,
            n_waiting: 0,
            is_clustered: context.settings.is_clustered(),
            random,
        };
        let answers = Calls::numbered_from(context.clock.now_ns());

        Arc::new(Self {
            key: assignment.key(),
            created_ns: assignment.created_ns,
            context,
            stream: Arc::downgrade(stream),
            folder,
            member: Member::new(assignment.group.clone()),
            inner: Mutex::new(inner),
            answers,
            offering: AsyncMutex::new(()),
            state_changes: watch::Sender::new(0),
            dirty: watch::Sender::new(false),
            wanted_index: watch::Sender::new(0),
            saved: watch::Sender::new(Saved::default()),
            is_loaded: AsyncMutex::new(false),
        })
    }

    /// Loads the state of an unreplicated consumer, unless it is already loaded.
    ///
    /// # Errors
    /// Fails on a disk error, or if the state cannot be decoded.
    pub(crate) async fn load(&self) -> Result<(), WriteError> {
        let mut is_loaded = self.is_loaded.lock().await;
        if !*is_loaded {
            if let Some(state) = load(&self.context, self.folder.clone()).await? {
                self.inner.lock().state = state;
            }
            self.take_over_log().await?;
            *is_loaded = true;
            self.request_retention_scan();
        }
        Ok(())
    }

    /// Applies and then deletes the log that a former raft group left behind. Such a log exists if
    /// this server was the group's last member.
    async fn take_over_log(&self) -> Result<(), WriteError> {
        let group = self.member.group();
        let lone_log = group
            .lone_log(self.context.settings.id)
            .filter(|_| self.member.node().is_none());
        let Some(left) = lone_log else { return Ok(()) };
        let Some(salvaged) = self.context.salvage_log(left).await? else {
            return Ok(());
        };

        // After a crash between saving the state and deleting the log, the state file is ahead of
        // the log.
        let applied = self.inner.lock().state.applied();
        if let Some((_, data)) = salvaged.snapshot.filter(|(index, _)| *index > applied) {
            let state = ConsumerState::decode(&data)
                .map_err(|error| WriteError::other(error.to_string()))?;
            self.inner.lock().state = state;
        }

        for (index, data) in salvaged.entries {
            let is_new = index > self.inner.lock().state.applied();
            if is_new {
                self.apply_entry(index, &data)?;
            }
        }

        self.persist().await?;
        self.context.drop_log(left).await
    }

    /// Returns the consumer's stream and name.
    pub fn key(&self) -> &ConsumerKey {
        &self.key
    }

    /// Returns the creation time in nanoseconds since 1970.
    pub fn created_ns(&self) -> u64 {
        self.created_ns
    }

    /// Returns `true` if `assignment` equals the consumer's current assignment.
    pub(crate) fn is_assigned(&self, assignment: &ConsumerAssignment) -> bool {
        self.inner
            .lock()
            .assignment
            .as_ref()
            .is_some_and(|own| **own == *assignment)
    }

    /// Returns `true` for a direct consumer, which a server creates for its own use.
    pub(crate) fn is_direct(&self) -> bool {
        self.inner.lock().state.config().direct
    }

    /// Returns the directory that holds the state while the consumer is unreplicated.
    pub(crate) fn folder(&self) -> &PathBuf {
        &self.folder
    }

    /// Returns the index of the last applied log entry.
    pub(crate) fn applied(&self) -> u64 {
        self.inner.lock().state.applied()
    }

    /// Returns the consumer's raft group membership.
    pub fn member(&self) -> &Member {
        &self.member
    }

    /// Returns the applied index and a digest of the state at that index.
    pub fn digest(&self) -> (u64, u32) {
        let inner = self.inner.lock();
        (inner.state.applied(), inner.state.hash())
    }

    /// Marks the state as loaded, so that the raft log is the only source of state. A state file
    /// saved while the consumer was unreplicated is then ignored.
    pub(super) async fn mark_replicated(&self) {
        *self.is_loaded.lock().await = true;
    }

    /// Returns the applied index and snapshot from which a new raft group starts.
    ///
    /// # Errors
    /// Fails on a disk error, if the state has to be loaded first.
    pub async fn foundation(&self) -> Result<Foundation, WriteError> {
        if self.member.group().is_founded_by(self.context.settings.id) {
            self.load().await?;
        }
        let inner = self.inner.lock();
        Ok(Foundation {
            applied: inner.state.applied(),
            snapshot: Bytes::from(inner.state.encode()),
        })
    }

    /// Stores the consumer's new assignment and updates the inactivity threshold. Each server
    /// computes its own threshold.
    pub(crate) fn link(&self, assignment: &ConsumerAssignment) {
        let mut inner = self.inner.lock();
        let own = Some(Arc::new(assignment.clone()));
        let old = std::mem::replace(&mut inner.assignment, own);
        let shown = |config: &ConsumerConfig| (inactivity::shown_threshold(config), config.mode);
        if old.is_none_or(|old| shown(&old.config) != shown(&assignment.config)) {
            let threshold = jittered_threshold(&assignment.config, &mut inner.random);
            inner.threshold = threshold;
        }
    }

    /// Proposes the assigned configuration if it differs from the applied one and this server is
    /// the leader. Every new leader does this again, because a proposal may be lost.
    pub(crate) async fn update_config(self: &Arc<Self>) {
        let wanted = {
            let inner = self.inner.lock();
            let own = inner.assignment.as_ref().map(|own| own.config.clone());
            own.filter(|own| own != inner.state.config())
        };
        if let Some(config) = wanted
            && self.member.leads()
            && let Err(reason) = self
                .propose(ConsumerEntry::Configure(Box::new(config)))
                .await
        {
            tracing::debug!(
                "consumer {}: its configuration waits for the next leader: {reason:?}",
                self.key
            );
        }
    }

    /// Clears the consumer's own assignment, to imitate an interrupted startup.
    #[cfg(feature = "mutation")]
    pub fn forget_assignment(&self) {
        self.inner.lock().assignment = None;
    }

    /// Returns the inputs of the inactivity timer, reading the consumer's state in one critical
    /// section.
    pub(crate) fn facts(&self) -> Facts {
        let is_leader = self.member.leads();
        let is_closed = self.member.slot.is_closed();
        let inner = self.inner.lock();
        let config = inner.state.config();
        Facts {
            key: self.key.clone(),
            is_closed,
            is_leader,
            is_direct: config.direct,
            is_clustered: inner.is_clustered,
            mode: config.mode,
            threshold: inner.threshold,
            has_interest: false,
            has_waiting: inner.n_waiting > 0,
            activity: inner.activity,
            last_due_ns: inner.state.last_due_ns(),
            assignment: inner.assignment.clone(),
        }
    }

    /// Returns `true` if the message may still be delivered or redelivered.
    pub(crate) fn wants(&self, stream_seq: u64, subject: &str) -> bool {
        let inner = self.inner.lock();
        let state = &inner.state;
        let fits = state
            .config()
            .filter
            .as_ref()
            .is_none_or(|filter| subject::matches_filter(filter, subject));
        fits && !state.has_settled(stream_seq)
    }

    /// Returns `true` if the message matches the consumer's filter and the consumer has finished
    /// with it, for example after an acknowledgement.
    pub(crate) fn has_settled(&self, stream_seq: u64, subject: &str) -> bool {
        let inner = self.inner.lock();
        let state = &inner.state;
        let fits = state
            .config()
            .filter
            .as_ref()
            .is_none_or(|filter| subject::matches_filter(filter, subject));
        fits && state.has_settled(stream_seq)
    }

    /// Returns the number of undelivered messages that match the filter and are still in the
    /// stream.
    pub(crate) fn n_pending(&self) -> Result<u64, StoreError> {
        let Some(stream) = self.stream.upgrade() else {
            return Ok(0);
        };
        let (next_seq, filter) = {
            let inner = self.inner.lock();
            (inner.state.next_seq(), inner.state.config().filter.clone())
        };
        stream.store().count(next_seq, filter.as_deref())
    }

    /// Returns the consumer state that is reported to clients. Its `n_pending` is only an upper
    /// bound; [`Self::n_pending`] returns the exact count.
    pub(crate) fn info(&self) -> ConsumerInfo {
        let last_seq = self
            .stream
            .upgrade()
            .map_or(0, |stream| stream.totals().last_seq);
        let cluster = self.member.cluster_info(self.context.settings.id);
        let inner = self.inner.lock();
        let state = &inner.state;
        let config = inner
            .assignment
            .as_ref()
            .map_or_else(|| state.config().clone(), |own| own.config.clone());

        ConsumerInfo {
            stream: self.key.stream.clone(),
            config,
            created_ns: self.created_ns,
            delivered_seq: state.delivered().stream_seq,
            ack_floor: state.ack_floor().stream_seq,
            n_ack_pending: state.pending().len() as u64,
            n_redelivered: state.n_redelivered(),
            n_waiting: inner.n_waiting as u64,
            n_pending: last_seq.saturating_sub(state.delivered().stream_seq),
            cluster,
        }
    }

    /// Records a permanent write error and gives up leadership. See [`Member::fail`].
    pub(crate) async fn fail(&self, error: &WriteError) {
        if self.member.fail(error.clone()).await {
            let source = format!("consumer {}", self.key);
            self.context.events.emit(Event::WriteError {
                source,
                error: error.to_string(),
            });
        }
    }

    /// Stops the consumer when the engine or its stream shuts down. The stored state is kept.
    pub(crate) async fn shutdown(&self, _engine: &Engine) {
        self.member.end_leadership();
        self.member.slot.close();
        self.member.slot.stop().await;
        if let Some(node) = self.member.node() {
            node.stop().await;
        }
    }

    /// Abandons pending calls and stops the consumer. The stored state is kept.
    pub(crate) async fn close(&self, engine: &Engine) {
        self.answers.abandon_all();
        self.shutdown(engine).await;
    }

    /// Closes the consumer and removes its state from this server.
    pub(crate) async fn remove(&self, engine: &Engine) {
        self.close(engine).await;
        let folder = self.folder.clone();
        let removed = self.context.disk.run(&self.folder, move |vfs| {
            if vfs.exists(&folder) {
                vfs.remove_folder(&folder)
            } else {
                Ok(())
            }
        });
        if let Err(error) = removed.await {
            tracing::warn!(
                "consumer {}: its folder stays until the next start: {error}",
                self.key
            );
        }
    }
}

fn jittered_threshold(config: &ConsumerConfig, random: &mut Random) -> Option<Duration> {
    let bound = u64::try_from(inactivity::THRESHOLD_JITTER.as_nanos()).unwrap_or(u64::MAX);
    inactivity::effective_threshold(config, Duration::from_nanos(random.below(bound)))
}

async fn load(
    context: &Arc<Context>,
    folder: PathBuf,
) -> Result<Option<ConsumerState>, WriteError> {
    let path = folder.join("state");
    let read = path.clone();
    let bytes = context.disk.run(&path, move |vfs| {
        vfs.create_folders(&folder)?;
        if vfs.exists(&read) {
            vfs.open(&read, Open::Read)?.read_from(0).map(Some)
        } else {
            Ok(None)
        }
    });
    let bytes = bytes
        .await
        .map_err(|error| WriteError::io("read", &path, &error))?;
    let decoded = bytes.map(|bytes| ConsumerState::decode(&bytes)).transpose();
    decoded.map_err(|error| WriteError::other(format!("{}: {error}", path.display())))
}
