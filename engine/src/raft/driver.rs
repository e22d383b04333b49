//! The driver: the task that runs a raft node. It takes inputs and handles one `Ready` (raft's
//! batch of pending work) at a time. It persists state before it sends messages that depend on that
//! state.
//!
//! Between taking a `Ready` and advancing raft (reporting the `Ready` as handled), the driver makes
//! no other call to the node.
//!
//! One iteration of the driver's loop is called a *turn* and has these steps:
//!
//! 1. Take a bounded number of inputs, and a tick if one is due.
//! 2. Take a `Ready`. A leader sends its messages now.
//! 3. Persist the snapshot, entries and hard state. On failure, the driver starts the error handler
//!    and stops the node without sending or advancing anything.
//! 4. Send the messages that waited for the write, apply membership changes, and handle the
//!    follow-up work (`LightReady`) that advancing returns.
//! 5. Publish the status, and then deliver the committed entries.
//!
//! If other tasks share the node through a lock, the driver advances raft before the write, and
//! reports afterwards that the write is durable. The lock is therefore never held during a write,
//! and no other task can use the node between taking a `Ready` and advancing raft.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use interlock_sync::channel::{mpsc, oneshot};
use interlock_sync::select;
use interlock_sync::time::{Instant, sleep_until};
use raft::ReadState;
use raft::eraftpb::{ConfChangeV2, Message, MessageType};

use super::error::{ChangeError, ProposeError};
use super::host::{Host, NodeGuard};
use super::log::LogWriter;
use super::machine::{Machine, Proposed};
use super::node::Shared;
use super::status::Status;
use super::turn::{Outcome, Turn};
use crate::core::names::ServerId;
use crate::core::write_error::WriteError;

/// The maximum number of inputs that the driver processes in one loop iteration.
const INPUTS_PER_TURN: usize = 4096;

/// The mask for the low bits of a read request's id, which hold a counter. The remaining bits hold
/// the server id.
const READ_NUMBER: u64 = (1 << 40) - 1;

/// A request from a node handle to the driver.
pub(super) enum Input {
    Message(Message),
    Propose {
        term: Option<u64>,
        data: Bytes,
        reply: oneshot::Sender<Result<Proposed, ProposeError>>,
    },
    /// Proposes entries that must be consecutive in the log.
    ProposeAll {
        term: Option<u64>,
        entries: Vec<Bytes>,
        reply: oneshot::Sender<Result<(), ProposeError>>,
    },
    /// Refuses all later proposals, and replies with the log's last index.
    Seal {
        reply: oneshot::Sender<u64>,
    },
    Change {
        change: ConfChangeV2,
        reply: oneshot::Sender<Result<Proposed, ChangeError>>,
    },
    Read {
        reply: oneshot::Sender<u64>,
    },
    Transfer {
        to: ServerId,
        reply: oneshot::Sender<bool>,
    },
    Campaign {
        reply: oneshot::Sender<()>,
    },
    StepDown {
        preferred: Option<ServerId>,
        reply: oneshot::Sender<()>,
    },
    Observer {
        observer: bool,
        reply: oneshot::Sender<()>,
    },
    Compact {
        index: u64,
        reply: oneshot::Sender<()>,
    },
    /// The state machine needs a newer snapshot.
    RequestSnapshot,
    /// Wakes the driver because another task has locked and changed the node.
    #[cfg(feature = "shared-lock")]
    Wake,
}

/// The reason why the driver's loop stopped.
pub(super) enum ExitReason {
    /// The node was closed.
    Quit,
    /// The node failed with a write error.
    Failed(WriteError),
}

impl From<WriteError> for ExitReason {
    fn from(error: WriteError) -> Self {
        Self::Failed(error)
    }
}

/// Says if the driver's next loop iteration starts at once or waits for an input or a tick.
enum Next {
    Again,
    Wait,
}

/// The driver's state, excluding the raft node.
pub(super) struct Driver {
    pub(super) shared: Arc<Shared>,
    inputs: mpsc::UnboundedReceiver<Input>,
    /// The log writer. `None` while a write is in progress.
    pub(super) writer: Option<LogWriter>,
    next_tick: Instant,
    /// The last published status, reused as the buffer for the next one.
    shown: Status,
    reads: BTreeMap<u64, oneshot::Sender<u64>>,
    n_reads: u64,
    /// `true` if the node could serve reads at the end of the driver's previous loop iteration.
    answers_reads: bool,
    /// The highest log index that every responsive peer has stored. Known only on the leader.
    pub(super) slowest: Option<u64>,
    /// The unanswered requests to give up leadership. Each has a deadline in ticks, at which the
    /// node becomes a follower even without a successor.
    pending_step_downs: Vec<(oneshot::Sender<()>, u64)>,
    /// Replies to send at the end of the current loop iteration, after the raft messages have been
    /// sent.
    replies: Vec<oneshot::Sender<()>>,
    pub(super) compactions: Vec<(u64, oneshot::Sender<()>)>,
    /// `true` if it is time to write the commit index to disk, should it have changed. Set once per
    /// heartbeat interval.
    pub(super) commit_write_due: bool,
    /// The receiver and type of each message that the transport dropped in this loop iteration.
    dropped: Vec<(u64, MessageType)>,
}

/// A guard that closes the node when the driver's task exits for any reason.
struct CloseOnExit(Arc<Shared>);

impl Drop for CloseOnExit {
    fn drop(&mut self) {
        if !self.0.is_closed() {
            // Raft panics when its invariants are violated. Record the panic as the node's error.
            self.0
                .latch(&WriteError::other("the driver ended by a panic"));
        }
        self.0.close();
        self.0.ended.cancel();
    }
}

impl Driver {
    pub(super) fn new(
        shared: Arc<Shared>,
        inputs: mpsc::UnboundedReceiver<Input>,
        writer: LogWriter,
    ) -> Self {
        Self {
            next_tick: Instant::now() + shared.options.timing.tick,
            shared,
            shown: Status::default(),
            inputs,
            writer: Some(writer),
            reads: BTreeMap::new(),
            n_reads: 0,
            answers_reads: false,
            slowest: None,
            pending_step_downs: Vec::new(),
            replies: Vec::new(),
            compactions: Vec::new(),
            commit_write_due: false,
            dropped: Vec::new(),
        }
    }

    /// Drives the node until it is closed or fails.
    pub(super) async fn run(mut self, mut host: Host) {
        let _ending = CloseOnExit(self.shared.clone());
        let mut next = Next::Again;

        let end = loop {
            let input = match next {
                Next::Again => None,
                Next::Wait => match self.next_input().await {
                    Ok(input) => input,
                    Err(end) => break end,
                },
            };
            next = match self.turn(&mut host, input).await {
                Ok(follows) => follows,
                Err(end) => break end,
            };
        };

        match end {
            ExitReason::Quit => self.leave().await,
            ExitReason::Failed(error) => {
                host.hold().await.forget_vote();
                self.shared.fail(&error);
            }
        }
        self.shared.close();
    }

    /// Waits for an input or a tick.
    async fn next_input(&mut self) -> Result<Option<Input>, ExitReason> {
        let quit = self.shared.quit.clone();
        select! {
            biased;
            () = quit.cancelled() => Err(ExitReason::Quit),
            input = self.inputs.recv() => input.map(Some).ok_or(ExitReason::Quit),
            () = sleep_until(self.next_tick) => Ok(None),
        }
    }

    async fn turn(&mut self, host: &mut Host, input: Option<Input>) -> Result<Next, ExitReason> {
        if self.shared.is_closed() {
            return Err(ExitReason::Quit);
        }
        self.take_inputs(&mut *host.hold().await, input);
        let outcome = self.handle_ready(host).await?;
        let mut held = host.hold().await;
        self.conclude(&mut held);
        // Always publish the status before delivering entries. The task that applies an entry then
        // finds that entry's leader in the status (G-15).
        self.publish(&held);
        let goes_on = held.has_ready() && !outcome.waits;
        // Release the node's lock first, because the task that receives the entries may acquire it
        // (O-35).
        held.release();
        self.deliver(outcome).await?;
        self.compact().await?;
        self.replies.drain(..).for_each(|reply| answer(reply, ()));
        Ok(if goes_on || !self.inputs.is_empty() {
            Next::Again
        } else {
            Next::Wait
        })
    }

    /// Handles raft's next batch of pending work (`Ready`), if there is one. Persists the batch,
    /// sends the messages that had to wait for the write (O-23, O-24, W13), and collects the
    /// committed entries for delivery.
    async fn handle_ready(&mut self, host: &mut Host) -> Result<Outcome, ExitReason> {
        let mut held = host.hold().await;
        if !held.has_ready() {
            return Ok(Outcome::default());
        }
        let mut turn = held.begin()?;
        // A leader may send before its own write is durable, because the followers'
        // acknowledgements count independently.
        self.send(std::mem::take(&mut turn.messages));
        self.answer_reads(std::mem::take(&mut turn.reads));
        #[cfg(feature = "mutation")]
        if crate::mutant!(HoldNodeLockDuringIo) {
            self.persist(&mut turn).await?;
            return self.settle(held, turn, false).await;
        }
        // If other tasks share the node, advance raft now, so that they can use the node during the
        // disk write. Otherwise raft is advanced after the write.
        let is_early = held.is_shared() && !crate::mutant!(UnlockBetweenReadyAndAdvance);
        if is_early {
            held.advance_early(&mut turn);
        }
        held.release();
        self.persist(&mut turn).await?;
        self.settle(host.hold().await, turn, is_early).await
    }

    /// Finishes handling a `Ready` after its changes are on disk. Sends the messages that waited
    /// for the write, and returns the committed entries to deliver.
    async fn settle(
        &mut self,
        mut held: NodeGuard<'_>,
        mut turn: Turn,
        is_early: bool,
    ) -> Result<Outcome, ExitReason> {
        held.persisted(&turn, is_early);
        if crate::mutant!(SnapshotReadyNeverAdvanced) && turn.snapshot.is_some() {
            return Ok(Outcome {
                applies: turn.snapshot.iter().map(super::turn::installed).collect(),
                waits: true,
                ..Outcome::default()
            });
        }
        self.send(std::mem::take(&mut turn.persisted_messages));
        let mut outcome = held.finish(turn)?;
        #[cfg(all(feature = "shared-lock", feature = "mutation"))]
        if crate::mutant!(ConfChangeRelocksNode) && outcome.members.is_some() {
            held.lock_again().await;
        }
        self.send(std::mem::take(&mut outcome.messages));
        Ok(outcome)
    }

    fn send(&mut self, messages: Vec<Message>) {
        for message in messages {
            let (to, kind) = (message.to, message.get_msg_type());
            let Shared {
                context, options, ..
            } = &*self.shared;
            if !context
                .network
                .try_send(ServerId(to), &options.name, message)
            {
                self.dropped.push((to, kind));
            }
        }
    }

    fn answer_reads(&mut self, reads: Vec<ReadState>) {
        for read in reads {
            let number = u64_of(&read.request_ctx).map(|context| context & READ_NUMBER);
            if let Some(reply) = number.and_then(|number| self.reads.remove(&number)) {
                answer(reply, read.index);
            }
        }
    }

    /// Processes pending inputs, up to a limit, and a tick if one is due.
    fn take_inputs(&mut self, machine: &mut Machine, first: Option<Input>) {
        machine.set_processed(self.shared.processed.load(Ordering::Acquire));
        let mut input = first;
        for _ in 0..INPUTS_PER_TURN {
            let Some(taken) = input.take().or_else(|| self.inputs.try_recv().ok()) else {
                break;
            };
            self.take_input(machine, taken);
        }
        let now = Instant::now();
        if now >= self.next_tick {
            // Schedule from the current time, so that ticks missed during a slow disk write are
            // skipped.
            self.next_tick = now + self.shared.options.timing.tick;
            machine.tick();
            let is_heartbeat = machine
                .n_ticks()
                .is_multiple_of(self.shared.options.timing.heartbeat_ticks as u64);
            if is_heartbeat {
                self.commit_write_due = true;
                self.retry_reads(machine);
            }
        }
    }

    fn take_input(&mut self, machine: &mut Machine, input: Input) {
        match input {
            Input::Message(message) => {
                self.shared.n_messages.fetch_sub(1, Ordering::Relaxed);
                machine.step(message);
            }
            Input::Propose { term, data, reply } => {
                self.shared.n_proposals.fetch_sub(1, Ordering::Relaxed);
                let admitted = self.shared.ensure_unsealed();
                answer(reply, admitted.and_then(|()| machine.propose(term, data)));
            }
            Input::ProposeAll {
                term,
                entries,
                reply,
            } => {
                self.shared.n_proposals.fetch_sub(1, Ordering::Relaxed);
                let admitted = self.shared.ensure_unsealed();
                let proposed = admitted.and_then(|()| machine.propose_all(term, entries));
                answer(reply, proposed.map(|_| ()));
            }
            Input::Seal { reply } => {
                self.shared.is_sealed.store(true, Ordering::Release);
                answer(reply, machine.node.raft.raft_log.last_index());
            }
            Input::Change { change, reply } => answer(reply, machine.change_members(change)),
            Input::Read { reply } => {
                self.n_reads += 1;
                self.reads.insert(self.n_reads, reply);
                machine.read_index(self.read_context(self.n_reads));
            }
            Input::Transfer { to, reply } => answer(reply, machine.transfer(to)),
            Input::Campaign { reply } => {
                machine.campaign();
                self.replies.push(reply);
            }
            Input::StepDown { preferred, reply } => {
                machine.step_down(preferred);
                let timeout_ticks = 3 * self.shared.options.timing.heartbeat_ticks as u64;
                self.pending_step_downs
                    .push((reply, machine.n_ticks() + timeout_ticks));
            }
            Input::Observer { observer, reply } => {
                machine.set_observer(observer);
                self.replies.push(reply);
            }
            Input::Compact { index, reply } => self.compactions.push((index, reply)),
            Input::RequestSnapshot => {
                let _asked_again = machine.request_snapshot();
            }
            #[cfg(feature = "shared-lock")]
            Input::Wake => {}
        }
    }

    /// Returns the id (raft's "context") of a read request. The id must be unique in the group,
    /// because the leader serves the reads of all members.
    fn read_context(&self, number: u64) -> u64 {
        (self.shared.options.server.0 << READ_NUMBER.count_ones()) | (number & READ_NUMBER)
    }

    /// Resubmits the unanswered read requests. Raft ignores a read until the leader has committed
    /// an entry in its current term, and a message may be lost.
    fn retry_reads(&mut self, machine: &mut Machine) {
        self.reads.retain(|_, reply| !reply.is_closed());
        for number in self.reads.keys() {
            machine.read_index(self.read_context(*number));
        }
    }

    /// Does the bookkeeping at the end of a loop iteration. Completes requests to step down,
    /// retries reads if they have become possible, and records the slowest peer's index for log
    /// compaction.
    fn conclude(&mut self, machine: &mut Machine) {
        for (peer, kind) in self.dropped.drain(..) {
            machine.report_dropped(peer, kind);
        }

        let now = machine.n_ticks();
        if machine.is_leader()
            && self
                .pending_step_downs
                .iter()
                .any(|(_, until)| now >= *until)
        {
            machine.follow();
        }
        let answers_reads = machine.answers_reads();
        if answers_reads && !std::mem::replace(&mut self.answers_reads, answers_reads) {
            self.retry_reads(machine);
        }
        self.answers_reads = answers_reads;
        if !self.compactions.is_empty() {
            self.slowest = machine.min_responsive_match();
        }
        if !machine.is_leader() {
            self.replies
                .extend(self.pending_step_downs.drain(..).map(|(reply, _)| reply));
        }
    }

    fn publish(&mut self, machine: &Machine) {
        machine.write_status(&mut self.shown);
        self.shared.status.send_if_modified(|published| {
            let is_new = *published != self.shown;
            if is_new {
                published.clone_from(&self.shown);
            }
            is_new
        });
    }
}

fn u64_of(bytes: &[u8]) -> Option<u64> {
    bytes.try_into().ok().map(u64::from_le_bytes)
}

/// Sends a reply, ignoring that the caller may have stopped waiting.
pub(super) fn answer<T>(reply: oneshot::Sender<T>, value: T) {
    let _gone = reply.send(value);
}
