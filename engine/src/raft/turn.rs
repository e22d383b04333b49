//! One turn of the raft node: take a `Ready`, let the driver persist it, and finish it.

use raft::eraftpb::{Entry, EntryType, Message};
use raft::{ReadState, Ready};

use super::appends::repair_appends;
use super::apply::Apply;
use super::conf_change;
use super::log::{Batch, EntryLocation, Members, Position, StoredSnapshot};
use super::machine::Machine;
use crate::core::write_error::WriteError;

/// A `Ready` that has been taken but not yet finished.
#[derive(Default)]
pub(super) struct Turn {
    number: u64,
    /// `None` once raft has been advanced.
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
}

/// The work that remains after a turn has finished.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) applies: Vec<Apply>,
    pub(super) messages: Vec<Message>,
    /// The new membership, which must be persisted before `applies` are delivered.
    pub(super) members: Option<Members>,
    /// `true` if the next turn must wait for an input or a tick.
    pub(super) waits: bool,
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

    /// Takes a `Ready`. No other call may be made to the node until [`Self::finish`] (O-30).
    pub(super) fn begin(&mut self) -> Result<Turn, WriteError> {
        let mut ready = self.node.ready();
        let mut batch = Batch::default();
        let mut snapshot = None;

        if !ready.snapshot().is_empty() {
            let stored = StoredSnapshot::from_wire(ready.snapshot())?;
            batch.reset = Some(stored.position);
            batch.members = Some(stored.members.clone());
            snapshot = Some(stored);
        }

        if ready.must_sync() {
            // This includes the commit index, which need not be durable but is free to write here.
            batch.hard_state = Some(self.node.raft.hard_state());
        }
        batch.entries = ready.take_entries();

        let mut messages = ready.take_messages();
        self.repair_appends(&mut messages);
        if let Some(error) = self.view.read_error() {
            return Err(error);
        }

        Ok(Turn {
            number: ready.number(),
            batch,
            snapshot,
            places: Vec::new(),
            messages,
            persisted_messages: ready.take_persisted_messages(),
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

    /// Records that the turn's batch is durable.
    pub(super) fn persisted(&mut self, turn: &Turn, is_stored: bool) {
        if !is_stored {
            self.store(turn);
        }
        if let Some(first) = turn.batch.entries.first() {
            self.view
                .with(|state| state.written(first.index, &turn.places));
        }
    }

    /// Adds the turn's changes, which are durable or about to be, to the in-memory log that raft
    /// reads.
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

    /// Advances raft before the turn's batch is durable. The turn's messages still wait for the
    /// write.
    pub(super) fn advance_early(&mut self, turn: &mut Turn) {
        self.store(turn);
        if let Some(ready) = turn.ready.take() {
            self.node.advance_append_async(ready);
        }
    }

    /// Finishes a turn whose batch is durable: applies the committed entries and advances raft. The
    /// `LightReady` is handled at once, because raft returns its contents only here (O-31, G-13).
    pub(super) fn finish(&mut self, turn: Turn) -> Result<Outcome, WriteError> {
        let mut outcome = Outcome::default();
        if let Some(snapshot) = turn.snapshot {
            self.delivered = snapshot.position.index;
            outcome.applies.push(installed(&snapshot));
        }
        self.apply(turn.committed, &mut outcome)?;

        match turn.ready {
            Some(ready) => {
                let mut light = self.node.advance_append(ready);
                if !crate::mutant!(DropLightReady) {
                    outcome.messages.append(&mut light.take_messages());
                    self.repair_appends(&mut outcome.messages);
                    self.apply(light.take_committed_entries(), &mut outcome)?;
                }
            }
            None => self.node.on_persist_ready(turn.number),
        }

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
        match self.view.read_error() {
            Some(error) => Err(error),
            None => Ok(outcome),
        }
    }

    fn apply(&mut self, committed: Vec<Entry>, outcome: &mut Outcome) -> Result<(), WriteError> {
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

    /// Applies a membership change, unless the stored or received membership already includes it.
    /// An undecodable change stops the node, because a member that skipped it would count different
    /// votes (G-14).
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
