//! One server's replica of a stream: its state, its store and its raft group membership.

mod apply;
mod batch;
pub mod catchup;
mod envelope;
mod monitor;
mod newer_snapshot;
mod publish;
mod read;
mod retention;
mod serve;
mod snapshot;
mod space;
mod unreplicated;
mod view;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use interlock_sync::channel::watch;
use interlock_sync::lock::Mutex;
use interlock_sync::time::{Duration, sleep};

use apply::Failure;

use crate::calls::Calls;
use crate::consumer::Consumer;
use crate::context::Context;
use crate::core::assignment::StreamAssignment;
use crate::core::config::StreamConfig;
use crate::core::meta::{decode, encode};
use crate::core::names::GroupName;
use crate::core::stream::{Answer, StreamSnapshot, StreamState};
use crate::core::write_error::WriteError;
use crate::engine::{Engine, Foundation};
use crate::events::Event;
use crate::folder::holdings;
use crate::member::Member;
use crate::raft::Salvage;
use crate::store::{Store, StoreError, StoreOptions, SyncPolicy, flusher};
use batch::Stage;
use serve::Hold;

pub(crate) use publish::{NoAnswer, not_proposed};
pub(crate) use read::message;
use retention::Candidates;

/// The number of retries after a read error. `REREAD_PAUSE` is the delay before each.
const REREADS: usize = 3;
const REREAD_PAUSE: Duration = Duration::from_millis(100);

/// Returns a stream's directory. A recreated stream of the same name gets a different one.
pub fn folder(context: &Context, assignment: &StreamAssignment) -> PathBuf {
    holdings::store_folder(&context.settings.folder, assignment)
}

/// The local replica of a stream.
pub struct Stream {
    name: String,
    created_ns: u64,
    context: Arc<Context>,
    member: Member,
    store: Arc<Store>,
    /// The logical state. This lock also serializes access to the store, and is acquired before the
    /// store's and the engine's locks.
    inner: Mutex<Inner>,
    /// The log entries that this server proposed and that have not been applied yet.
    answers: Calls<Answer>,
    /// A leaf lock: nothing is called while it is held.
    consumers: Mutex<BTreeMap<String, Arc<Consumer>>>,
    /// The last sequence, which consumers watch for new messages.
    last_seq: watch::Sender<u64>,
    /// The highest entry index that a waiting request needs to have synced to disk. Only used while
    /// the stream is unreplicated.
    wanted_index: watch::Sender<u64>,
    /// The index up to which all entries are durable.
    durable_index: watch::Sender<Durable>,
    /// `true` while missing messages are being fetched from the leader.
    catching_up: watch::Sender<bool>,
    /// The read error that requires the stream to be reopened, if any.
    unreadable: watch::Sender<Option<String>>,
    /// The index up to which the group's entries are applied. Readers wait on it.
    applied_index: watch::Sender<u64>,
    /// Messages that interest or work-queue retention may have to remove.
    candidates: Candidates,
    /// Atomic batches that wait for their last message.
    stage: Stage,
    /// Keeps removed messages on disk while a follower that is catching up may still fetch them. A
    /// leaf lock.
    hold: Mutex<Option<Hold>>,
}

struct Inner {
    state: StreamState,
    /// `true` if the state matches the group's. It is `false` while a snapshot's messages are
    /// missing.
    is_caught_up: bool,
    /// `true` if entries may be applied directly, without a raft group. That is allowed while the
    /// stream is unreplicated, except while a new group is being started from the stream's data.
    is_unreplicated: bool,
}

/// The progress of making entries durable.
#[derive(Clone, Copy, Default)]
struct Durable {
    index: u64,
    /// `true` if a flush failed. Nothing more becomes durable after that.
    has_failed: bool,
}

impl Stream {
    /// Opens a stream and recovers its store. A replicated stream starts at its raft group's
    /// snapshot, and a background task then replays the rest of the log.
    ///
    /// # Errors
    /// Fails on a disk error, or on corruption that the store cannot repair.
    pub async fn open(
        engine: &Arc<Engine>,
        assignment: &StreamAssignment,
    ) -> Result<Arc<Self>, WriteError> {
        let context = engine.context().clone();
        let node = engine.node(&assignment.group.name);
        // A leftover log of an earlier group matters only if the current group has not started.
        // Otherwise that log was already applied.
        let lone_log = assignment
            .group
            .lone_log(context.settings.id)
            .filter(|_| node.is_none());
        let salvaged = match lone_log {
            Some(group) => context.salvage_log(group).await?,
            None => None,
        };
        let covered = |log: &Salvage| log.snapshot.as_ref().map_or(0, |(index, _)| *index);
        let replay_from = node
            .as_ref()
            .map(|node| node.status().snapshot_index)
            .or(salvaged.as_ref().map(covered));

        let options = StoreOptions {
            block_bytes: context.settings.block_bytes,
            ..StoreOptions::new(folder(&context, assignment), context.disk.clone())
        };
        let opened = context
            .disk
            .run(&options.folder.clone(), move |_vfs| {
                Store::open(options, replay_from)
            })
            .await;
        let store = opened.map_err(|error| write_error(&assignment.config.name, &error))?;

        let mut state = StreamState::new(assignment.config.clone());
        if replay_from.is_none() {
            adopt_all(&mut state, &store, context.clock.now_ns())
                .map_err(|error| write_error(&assignment.config.name, &error))?;
        }

        let last_seq = store.totals().last_seq;
        let answers = Calls::numbered_from(context.clock.now_ns());
        let stream = Self {
            name: assignment.config.name.clone(),
            created_ns: assignment.created_ns,
            context,
            member: Member::new(assignment.group.clone()),
            store,
            inner: Mutex::new(Inner {
                state,
                is_caught_up: true,
                is_unreplicated: false,
            }),
            answers,
            consumers: Mutex::default(),
            last_seq: watch::Sender::new(last_seq),
            wanted_index: watch::Sender::new(0),
            durable_index: watch::Sender::new(Durable::default()),
            catching_up: watch::Sender::new(false),
            unreadable: watch::Sender::new(None),
            applied_index: watch::Sender::new(0),
            candidates: Candidates::default(),
            stage: Stage::default(),
            hold: Mutex::default(),
        };

        stream.remove_staged().await;
        if let (Some(salvaged), Some(group)) = (salvaged, lone_log) {
            stream.take_over(engine, salvaged, group).await?;
        }

        let quit = stream.context.quit.clone();
        // The spawn is refused during shutdown, which flushes the stores as it closes them.
        let _started = stream
            .context
            .tasks
            .spawn(flusher(stream.store.clone(), quit));
        Ok(Arc::new(stream))
    }

    /// Applies the log that the stream's former raft group left behind, then deletes that log.
    async fn take_over(
        &self,
        engine: &Engine,
        salvaged: Salvage,
        group: &GroupName,
    ) -> Result<(), WriteError> {
        let failed = |error: &dyn std::fmt::Display| {
            WriteError::other(format!("stream {}: {error}", self.name))
        };
        if let Some((_, data)) = salvaged.snapshot {
            let snapshot = decode::<StreamSnapshot>("stream snapshot", &data)
                .map_err(|error| failed(&error))?;
            let state = match StreamState::restore(snapshot.clone(), self.store.as_ref()) {
                Ok(state) => state,
                Err(_) if engine.accepts_loss() => self
                    .adopt_rest(snapshot)
                    .map_err(|error| write_error(&self.name, &error))?,
                Err(lost) => {
                    return Err(WriteError::damage(format!("stream {}: {lost}", self.name)));
                }
            };
            self.inner.lock().state = state;
        }
        for (index, data) in salvaged.entries {
            self.apply_entry(index, &data)
                .map_err(|failure| match failure {
                    Failure::Write(error) => error,
                    other => failed(&format!("{other:?}")),
                })?;
        }
        self.persist().await?;
        self.context.drop_log(group).await
    }

    /// Returns the state at `snapshot` without the messages that the store has lost.
    fn adopt_rest(&self, snapshot: StreamSnapshot) -> Result<StreamState, StoreError> {
        let (index, last_seq) = (snapshot.applied, snapshot.extent.last_seq);
        if self.store.totals().last_seq < last_seq {
            self.store.skip(last_seq, index)?;
        }
        let mut state = StreamState::new(snapshot.config);
        adopt_all(&mut state, &self.store, self.context.clock.now_ns())?;
        state.adopt_end(index, last_seq);
        Ok(state)
    }

    /// Returns the stream's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the creation time in nanoseconds since 1970.
    pub fn created_ns(&self) -> u64 {
        self.created_ns
    }

    /// Returns the stream's raft group membership.
    pub fn member(&self) -> &Member {
        &self.member
    }

    /// Returns the stream's message store.
    pub fn store(&self) -> &Arc<Store> {
        &self.store
    }

    /// Returns the configuration as of the last entry applied on this server.
    pub fn config(&self) -> StreamConfig {
        self.inner.lock().state.config().clone()
    }

    /// Returns the applied index.
    pub fn applied(&self) -> u64 {
        self.inner.lock().state.applied()
    }

    /// Returns the last processed index and a digest of the logical state.
    pub fn digest(&self) -> (u64, u32) {
        let inner = self.inner.lock();
        (inner.state.processed(), inner.state.hash())
    }

    /// Returns `true` while missing messages are being fetched from the leader.
    pub fn is_catching_up(&self) -> bool {
        *self.catching_up.borrow()
    }

    /// Subscribes to changes of the last sequence.
    pub fn watch_last_seq(&self) -> watch::Receiver<u64> {
        self.last_seq.subscribe()
    }

    /// Returns the applied index and snapshot from which a new raft group starts.
    pub fn foundation(&self) -> Foundation {
        let inner = self.inner.lock();
        let snapshot = Bytes::from(encode(&inner.state.snapshot()));
        Foundation {
            applied: inner.state.applied(),
            snapshot,
        }
    }

    /// Looks up a consumer of this stream that runs on this server.
    pub fn consumer(&self, name: &str) -> Option<Arc<Consumer>> {
        self.consumers.lock().get(name).cloned()
    }

    /// Returns the stream's consumers that run on this server, sorted by name.
    pub fn consumers(&self) -> Vec<Arc<Consumer>> {
        // Copy the consumers out under the lock. The map is never read without it.
        self.consumers.lock().values().cloned().collect()
    }

    /// Implements a test-only bug: calls `ask` while the consumer map is locked. The consumer then
    /// calls back into its stream.
    #[cfg(feature = "mutation")]
    pub(crate) fn with_consumer<T>(
        &self,
        name: &str,
        ask: impl FnOnce(&Consumer) -> T,
    ) -> Option<T> {
        self.consumers
            .lock()
            .get(name)
            .map(|consumer| ask(consumer))
    }

    pub(crate) fn add_consumer(&self, consumer: Arc<Consumer>) {
        let earlier = self
            .consumers
            .lock()
            .insert(consumer.key().name.clone(), consumer);
        drop(earlier);
        self.request_full_scan();
    }

    pub(crate) fn forget_consumer(&self, name: &str) {
        let removed = self.consumers.lock().remove(name);
        drop(removed);
        self.request_full_scan();
    }

    /// Proposes the assignment's configuration if this server is the leader, so that all replicas
    /// change at the same entry.
    pub(crate) async fn update_config(self: &Arc<Self>, assignment: &StreamAssignment) {
        if self.member.leads() && self.config() != assignment.config {
            self.propose_config(assignment.config.clone()).await;
        }
    }

    /// Records a permanent write error and gives up leadership. See [`Member::fail`].
    pub(crate) async fn fail(&self, error: &WriteError) {
        if self.member.fail(error.clone()).await {
            let source = format!("stream {}", self.name);
            self.context.events.emit(Event::WriteError {
                source,
                error: error.to_string(),
            });
        }
    }

    /// Makes the applied entries durable.
    ///
    /// # Errors
    /// Fails if the store cannot be flushed.
    pub(crate) async fn persist(&self) -> Result<(), WriteError> {
        let index = self.inner.lock().state.processed();
        let mut flushed = self.flush().await;
        for _ in 0..REREADS {
            // A read error loses no data and may be transient, so retry.
            if !matches!(flushed, Err(StoreError::Read { .. })) {
                break;
            }
            sleep(REREAD_PAUSE).await;
            flushed = self.flush().await;
        }
        flushed.map_err(|error| write_error(&self.name, &error))?;
        // Wake the waiters here, because the task that normally wakes them may have exited.
        self.durable_index
            .send_modify(|durable| durable.index = durable.index.max(index));
        Ok(())
    }

    /// Enables or disables applying entries without a group.
    pub(crate) fn set_unreplicated(&self, is_unreplicated: bool) {
        self.inner.lock().is_unreplicated = is_unreplicated;
        // A replica needs no sync here: its applied entries are in its log, which is synced on
        // every append.
        let is_synced = is_unreplicated && self.context.settings.sync_always;
        self.store.set_sync(if is_synced {
            SyncPolicy::Always
        } else {
            SyncPolicy::OnFlush
        });
    }

    /// Drops the store's last message, to imitate undetected corruption.
    #[cfg(feature = "mutation")]
    pub fn diverge(&self) {
        let last_seq = self.store.totals().last_seq;
        // This only fails if there is already a write error.
        let _truncated = self.store.truncate(last_seq.saturating_sub(1));
    }

    /// Clears the flag that shows that the stream is fetching missing messages from other replicas.
    pub(crate) fn stop_catchup(&self) {
        self.catching_up.send_replace(false);
    }

    /// Stops the stream for the engine's shutdown. The stream's task takes a snapshot and exits,
    /// and only then is the store closed (O-9).
    pub(crate) async fn shutdown(&self, engine: &Engine) {
        for consumer in self.consumers() {
            consumer.shutdown(engine).await;
        }
        self.member.end_leadership();
        // Close the slot first. The exiting monitor task then leaves the raft node running, and
        // this function stops it (O-7).
        self.member.slot.close();
        if !crate::mutant!(SkipShutdownSnapshot) {
            self.member.slot.stop().await;
        }
        if let Some(node) = self.member.node() {
            node.stop().await;
        }
        // No more entries are applied, so pending calls will never be answered.
        self.answers.abandon_all();
        self.close_store().await;
    }

    /// Closes the stream and keeps its data.
    pub(crate) async fn close(&self, engine: &Engine) {
        for consumer in self.consumers() {
            consumer.shutdown(engine).await;
        }
        self.member.end_leadership();
        self.member.slot.close();
        self.answers.abandon_all();
        self.close_store().await;
    }

    /// Returns the read error that requires the stream to be reopened, if any.
    pub(crate) fn unreadable(&self) -> Option<String> {
        self.unreadable.borrow().clone()
    }

    /// Waits until the stream must be reopened, and returns the read error.
    pub(super) async fn until_unreadable(&self) -> String {
        let mut unreadable = self.unreadable.subscribe();
        // The sender lives as long as this stream.
        let reason = unreadable
            .wait_for(Option::is_some)
            .await
            .map(|reason| reason.clone());
        reason.ok().flatten().unwrap_or_default()
    }

    /// Closes the stream and removes its data from this server.
    pub(crate) async fn remove(&self, engine: &Engine) {
        self.close(engine).await;
        let (store, folder) = (self.store.clone(), self.store.folder().to_owned());
        let removed = self
            .context
            .disk
            .run(&folder, move |_vfs| store.delete())
            .await;
        self.remove_staged().await;
        if let Err(error) = removed {
            tracing::warn!(
                "stream {}: its folder stays until the next start: {error}",
                self.name
            );
        }
    }

    async fn close_store(&self) {
        let (store, folder) = (self.store.clone(), self.store.folder().to_owned());
        let closed = self
            .context
            .disk
            .run(&folder, move |_vfs| store.close())
            .await;
        if let Err(error) = closed {
            tracing::warn!("stream {}: {error}", self.name);
            // Record the error, so that the raft log is not deleted. The log still holds the data
            // that the store failed to write.
            let _first = self.member.write_error.set(write_error(&self.name, &error));
        }
    }
}

/// Rebuilds the state from the store of a stream that has no log. Only recent messages are read in
/// full; the index suffices for the others.
fn adopt_all(state: &mut StreamState, store: &Store, now_ns: u64) -> Result<(), StoreError> {
    let window_ns = u64::try_from(state.config().duplicate_window.as_nanos()).unwrap_or(u64::MAX);
    let remembered_from_ns = now_ns.saturating_sub(window_ns);
    let mut from = 0;
    while let Some(seq) = store.seq_at_or_above(from, None)? {
        from = seq + 1;
        let Some(facts) = view::facts_of(store, seq)? else {
            continue;
        };
        let is_recent = facts.time_ns >= remembered_from_ns || seq == store.totals().last_seq;
        let msg_id = if is_recent {
            msg_id_of(store, seq)?
        } else {
            None
        };
        state.adopt(seq, &facts, msg_id.as_deref());
    }
    state.adopt_end(store.last_index(), store.totals().last_seq);
    Ok(())
}

fn msg_id_of(store: &Store, seq: u64) -> Result<Option<String>, StoreError> {
    let stored = store.load(seq)?;
    Ok(envelope::unpack(&stored.headers).and_then(|(msg_id, _)| msg_id))
}

/// Converts a store error into the stream's write error.
fn write_error(stream: &str, error: &StoreError) -> WriteError {
    match error {
        StoreError::Write(error) => error.clone(),
        damage if damage.is_damage() => WriteError::damage(format!("stream {stream}: {damage}")),
        other => WriteError::other(format!("stream {stream}: {other}")),
    }
}
