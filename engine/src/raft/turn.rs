//! Handles one `Ready`, raft's batch of pending work, in three steps: take it, let the driver
//! persist it, and finish it. One such round is called a *turn*.

use raft::eraftpb::{Entry, EntryType, Message};
use raft::{ReadState, Ready};

use super::appends::repair_appends;
use super::apply::Apply;
use super::conf_change;
use super::log::{Batch, EntryLocation, Members, Position, StoredSnapshot};
use super::machine::Machine;
use crate::core::write_error::WriteError;

/// The contents of one `Ready` (raft's batch of pending work) while the driver persists and handles
/// them.
#[derive(Default)]
pub(super) struct Turn {
    number: u64,
    /// The `Ready` itself. `None` once it has been handed back to raft.
    ready: Option<Ready>,
    /// The changes to persist before `persisted_messages` are sent or entries are applied.
    pub(super) batch: Batch,
    pub(super) snapshot: Option<StoredSnapshot>,
    /// The disk locations of the batch's entries.
    pub(super) places: Vec<EntryLocation>,
    pub(super) messages: Vec<Message>,
    pub(super) persisted_messages: Vec<Message>,
    committed: Vec<Entry>,
    pub(super) reads: Vec<ReadState>,
    /// `true` if the member must be marked as rejoining before anything else is written.
    pub(super) begins_rejoin: bool,
}

/// The work that remains after a `Ready` has been handled: messages to send and committed entries
/// to deliver.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) applies: Vec<Apply>,
    pub(super) messages: Vec<Message>,
    /// The new membership, which must be persisted before `applies` are delivered.
    pub(super) members: Option<Members>,
    /// `true` if the driver must wait for an input or a tick before it handles another `Ready`.
    pub(super) waits: bool,
    /// `true` if the member has finished rejoining, so that its marker must be removed.
    pub(super) has_rejoined: bool,
}

/// Builds the apply queue item for a snapshot that was received or loaded from disk.
pub(super) fn installed(snapshot: &StoredSnapshot) -> Apply {
    let Position { index, term } = snapshot.position;
    Apply::Snapshot {
        index,
        term,
        data: snapshot.data.clone(),
    }
}

impl Machine {
    pub(super) fn has_ready(&self) -> bool {
        self.node.has_ready()
    }

    /// Takes raft's next batch of pending work (`Ready`). No other call may be made to the node
    /// until [`Self::finish`] (O-30).
    pub(super) fn begin(&mut self) -> Result<Turn, WriteError> {
        let mut ready = self.node.ready();
        self.has_ready_out = true;
        let mut batch = Batch::default();
        let mut snapshot = None;

        if !ready.snapshot().is_empty() {
            let stored = StoredSnapshot::from_wire(ready.snapshot())?;
            batch.reset = Some(stored.position);
            batch.members = Some(stored.members.clone());
            snapshot = Some(stored);
        }

        if ready.must_sync() {
            // The hard state includes the commit index. That index need not be durable, but writing
            // it here costs nothing extra.
            batch.hard_state = Some(self.node.raft.hard_state());
        }
        batch.entries = ready.take_entries();

        let mut messages = ready.take_messages();
        self.repair_appends(&mut messages);
        self.describe_commits(&mut messages);
        if let Some(error) = self.view.read_error() {
            return Err(error);
        }

        let mut persisted_messages = ready.take_persisted_messages();
        // A sole voter leads as soon as it campaigns. If it sent entries before its term is durable,
        // it could crash and send other entries in the same term.
        let durable_term = self.view.with(|state| state.hard_state.term);
        if self.node.raft.term != durable_term && !crate::mutant!(SendBeforeTermIsDurable) {
            persisted_messages.append(&mut messages);
        }

        Ok(Turn {
            number: ready.number(),
            batch,
            snapshot,
            places: Vec::new(),
            messages,
            persisted_messages,
            begins_rejoin: std::mem::take(&mut self.rejoin.needs_marker),
            committed: ready.take_committed_entries(),
            reads: ready.take_read_states(),
            ready: Some(ready),
        })
    }

    fn repair_appends(&self, messages: &mut Vec<Message>) {
        // No entry has term 0. That term is valid only for index 0, before the first entry.
        repair_appends(messages, |index| {
            self.node
                .raft
                .raft_log
                .term(index)
                .ok()
                .filter(|term| *term != 0 || index == 0)
        });
    }

    /// Updates the in-memory log after `turn.batch` has been written to disk.
    pub(super) fn persisted(&mut self, turn: &Turn, is_stored: bool) {
        if !is_stored {
            self.store(turn);
        }
        if let Some(first) = turn.batch.entries.first() {
            self.view
                .with(|state| state.written(first.index, &turn.places));
        }
    }

    /// Adds the snapshot, entries and hard state of `turn` to the in-memory log that raft reads.
    /// They may not be on disk yet.
    fn store(&mut self, turn: &Turn) {
        if turn.snapshot.is_some() {
            self.refresh_members();
        }
        self.view.with(|state| {
            if let Some(snapshot) = &turn.snapshot {
                state.reset(snapshot.position);
                state.members = snapshot.members.clone();
                state.snapshot = snapshot.clone();
            }
            state.append(&turn.batch.entries);
            if let Some(hard_state) = &turn.batch.hard_state {
                state.hard_state = hard_state.clone();
            }
        });
    }

    /// Hands the `Ready` back to raft before `turn.batch` is on disk, so that raft can continue.
    /// The messages that depend on the write are still held back.
    pub(super) fn advance_early(&mut self, turn: &mut Turn) {
        self.store(turn);
        if let Some(ready) = turn.ready.take() {
            self.node.advance_append_async(ready);
            self.has_ready_out = false;
        }
    }

    /// Finishes a `Ready` whose changes are on disk: advances raft and collects the committed
    /// entries for delivery. Advancing returns follow-up work (`LightReady`). That work is handled
    /// at once, because raft never returns it again (O-31, G-13).
    pub(super) fn finish(&mut self, turn: Turn) -> Result<Outcome, WriteError> {
        let mut outcome = Outcome::default();
        if let Some(snapshot) = turn.snapshot {
            self.delivered = snapshot.position.index;
            outcome.applies.push(installed(&snapshot));
        }

        // Entries are applied after advancing, because a membership change can end the leadership.
        let mut committed = turn.committed;
        if crate::mutant!(StepDownBeforeAdvance) {
            self.apply(std::mem::take(&mut committed), &mut outcome)?;
        }
        match turn.ready {
            Some(ready) => {
                let mut light = self.node.advance_append(ready);
                self.has_ready_out = false;
                if !crate::mutant!(DropLightReady) {
                    outcome.messages.append(&mut light.take_messages());
                    self.repair_appends(&mut outcome.messages);
                    self.describe_commits(&mut outcome.messages);
                    committed.append(&mut light.take_committed_entries());
                }
            }
            None => self.node.on_persist_ready(turn.number),
        }
        self.apply(committed, &mut outcome)?;

        let commit = self.node.raft.raft_log.committed;
        self.view.with(|state| state.hard_state.commit = commit);
        self.node.advance_apply_to(self.delivered);

        if self
            .recovers_until
            .is_some_and(|until| until <= self.delivered)
        {
            self.recovers_until = None;
            outcome.applies.push(Apply::RecoveryDone);
        }
        if self.finish_rejoin() {
            outcome.has_rejoined = true;
            outcome.applies.push(Apply::RecoveryDone);
        }

        match self.view.read_error() {
            Some(error) => Err(error),
            None => Ok(outcome),
        }
    }

    fn apply(&mut self, committed: Vec<Entry>, outcome: &mut Outcome) -> Result<(), WriteError> {
        self.backlog.add(&committed);
        for entry in committed {
            let (index, term) = (entry.index, entry.term);
            assert!(
                index > self.delivered,
                "an entry is delivered once, and in order"
            );
            let apply = match entry.get_entry_type() {
                EntryType::EntryNormal => Apply::Entry {
                    index,
                    term,
                    data: entry.data,
                },
                EntryType::EntryConfChange | EntryType::EntryConfChangeV2 => {
                    self.apply_change(&entry, outcome)?
                }
            };
            self.delivered = index;
            outcome.applies.push(apply);
        }
        Ok(())
    }

    /// Applies a membership change, unless the current membership already includes it, as after a
    /// restart or a snapshot. A change that cannot be decoded stops the node. Skipping it would
    /// make this member disagree with the others about who votes (G-14).
    fn apply_change(&mut self, entry: &Entry, outcome: &mut Outcome) -> Result<Apply, WriteError> {
        if entry.index > self.view.with(|state| state.members.index) {
            let change = conf_change::decode(&entry.data)
                .filter(|_| entry.get_entry_type() == EntryType::EntryConfChangeV2);
            let change = change.ok_or_else(|| {
                WriteError::other(format!(
                    "entry {}: undecodable change of members",
                    entry.index
                ))
            })?;
            match self.node.apply_conf_change(&change) {
                Ok(conf_state) => {
                    let members = Members {
                        index: entry.index,
                        conf_state,
                    };
                    self.view.with(|state| state.members = members.clone());
                    self.refresh_members();
                    outcome.messages.append(&mut self.step_down_if_removed());
                    outcome.members = Some(members);
                }
                // Every member rejects the change in the same way.
                Err(error) => {
                    tracing::warn!(index = entry.index, %error, "a change of members is refused")
                }
            }
        }

        let (voters, learners) = (self.voters(), self.learners());
        Ok(Apply::Members {
            index: entry.index,
            term: entry.term,
            voters,
            learners,
        })
    }
}
