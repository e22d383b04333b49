//! Runs random operations on a store, with a fault at a random disk operation and a power loss, and
//! checks the recovered state.

use std::sync::Arc;

use interlock_engine::disk::{Disk, Fault, Operation as DiskOperation, SimulatedDisk};
use interlock_engine::store::{Store, StoreError, StoreOptions, SyncPolicy, inspect};
use interlock_sync::random::Random;

use crate::model::{Model, Operation};
use crate::scale::scaled;

/// A store under test, the states that it has gone through, and the earliest of them to which it
/// may recover.
pub(crate) struct Run {
    seed: u64,
    random: Random,
    pub(crate) disk: SimulatedDisk,
    options: StoreOptions,
    pub(crate) store: Arc<Store>,
    states: Vec<Model>,
    /// Index in `states` of the last durable state.
    durable: usize,
    index: u64,
    /// The log index that a durable snapshot covers, or `None` for a store without a raft group.
    snapshot: Option<u64>,
    n_states_before: usize,
    /// A readable log of the steps so far, for failure messages.
    trace: Vec<String>,
}

impl Run {
    pub(crate) fn new(seed: u64, sync: SyncPolicy, snapshot: Option<u64>) -> Self {
        let disk = SimulatedDisk::default();
        let of_store = Disk::in_place(Arc::new(disk.clone()));
        let options = StoreOptions {
            block_bytes: 1500,
            sync,
            ..StoreOptions::new("/stream", of_store)
        };
        let store = Store::open(options.clone(), snapshot).expect("nothing fails yet");

        let states = vec![Model::default()];
        let random = Random::from_seed(seed);
        Self {
            seed,
            random,
            disk,
            options,
            store,
            states,
            durable: 0,
            index: 0,
            snapshot,
            n_states_before: 1,
            trace: Vec::new(),
        }
    }

    fn now(&self) -> &Model {
        self.states.last().expect("there is always a state")
    }

    fn context(&self) -> String {
        let Self {
            seed,
            index,
            durable,
            snapshot,
            trace,
            ..
        } = self;
        let trace = trace[trace.len().saturating_sub(30)..].join("\n");
        format!("{trace}\nseed {seed} index {index} durable {durable} snapshot {snapshot:?}")
    }

    /// Performs one random operation or flush.
    pub(crate) fn step(&mut self) -> Result<(), StoreError> {
        self.n_states_before = self.states.len();
        let draw = self.random.below(100);
        self.trace
            .push(format!("step {draw} from {:?}", self.now()));
        match draw {
            0..5 => self.flush(),
            5..8 => {
                self.store.write_pending();
                // The next mutating call surfaces the error of that write, if any.
                self.store.append_all(&[])
            }
            8..12 => {
                self.store.sync_pass()?;
                self.durable = self.states.len() - 1;
                Ok(())
            }
            12..14 if self.snapshot.is_some() => self.take_snapshot(),
            _ => self.operate(),
        }
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        self.store.flush()?;
        self.durable = self.states.len() - 1;
        Ok(())
    }

    fn take_snapshot(&mut self) -> Result<(), StoreError> {
        self.flush()?;
        self.snapshot = Some(self.index);
        self.store.set_reclaim_floor(self.index);
        Ok(())
    }

    fn operate(&mut self) -> Result<(), StoreError> {
        let operation = Operation::draw(
            &mut self.random,
            self.states.last().expect("there is always a state"),
        );
        if operation.is_truncation() && self.snapshot.is_some() {
            // A replica's store is never truncated; its raft log is truncated instead.
            return Ok(());
        }
        self.index += 1;
        self.trace.push(format!("  {operation:?}"));
        let seq = self.now().last_seq + 1;
        let after = self.now().after(&operation, self.index);
        self.states.push(after);
        operation.act(&self.store, seq, self.index)?;
        if self.options.sync == SyncPolicy::Always || operation.is_truncation() {
            self.durable = self.states.len() - 1;
        }
        Ok(())
    }

    /// Simulates a power loss or a killed process, and reopens the store. The disk may fail during
    /// the first attempt to reopen it.
    pub(crate) fn crash(&mut self) {
        let loses_power = self.random.chance(70);
        self.trace.push(format!("crash, power loss: {loses_power}"));
        self.disk.heal();
        if loses_power {
            self.lose_power();
        }
        if self.random.chance(30) {
            self.disk
                .fail(Fault::always(DiskOperation::AnyWrite, "", 5).nth(1 + self.random.below(6)));
            let opened = Store::open(self.options.clone(), self.snapshot);
            self.trace.push(format!(
                "  first attempt: {:?}",
                opened.as_ref().map(|_| ())
            ));
            drop(opened);
            self.disk.heal();
            if loses_power {
                self.lose_power();
            }
        }
        self.reopen(loses_power);
    }

    /// Continues after the last operation failed on a read. The store must be in one of the states
    /// that the operation passes through.
    pub(crate) fn resume(&mut self) {
        let held = Model::of(&self.store);
        let reached = (self.n_states_before - 1..self.states.len())
            .find(|at| self.states[*at].holds_same(&held));
        let Some(at) = reached else {
            panic!("{}: a failed read left {held:?}", self.context())
        };
        self.states.truncate(at + 1);
    }

    /// Returns `true` if `held` is a valid state after a failed call: a state that the call passes
    /// through, minus the lost messages.
    pub(crate) fn accepts(&self, held: &Model) -> bool {
        let lost = self.store.lost_range();
        self.states[self.n_states_before - 1..]
            .iter()
            .any(|state| state.without(lost).holds_same(held))
    }

    fn damage(&self) -> Option<String> {
        let inspection = inspect(&self.options.disk, &self.options.folder);
        inspection.expect("no read fails").damage
    }

    /// Checks that the mark of a flushed store covers every block: none can be missed unnoticed.
    fn check_mark(&self) {
        let files = self.disk.files();
        let blocks = files.iter().filter(|(path, _)| path.extension().is_some());
        for (path, whole) in blocks {
            self.disk
                .corrupt(path, |bytes| bytes.truncate(whole.len() - 1));
            let damage = self.damage();
            assert!(
                damage.as_ref().is_some_and(
                    |damage| damage.contains("synced up to") || damage.contains("header")
                ),
                "{}: {path:?}: {damage:?}",
                self.context()
            );
            self.disk.corrupt(path, |bytes| bytes.clone_from(whole));
        }
    }

    fn lose_power(&mut self) {
        self.disk.power_off(&mut self.random);
        self.disk.power_on();
    }

    fn reopen(&mut self, lost_power: bool) {
        let context = self.context();
        // An inspection replays no log, so it accepts no missing tail in a replica either.
        assert_eq!(self.damage(), None, "{context}");
        let opened = Store::open(self.options.clone(), self.snapshot);
        self.store = opened.unwrap_or_else(|error| panic!("{context}: {error}"));

        let held = Model::of(&self.store);
        let found = match self.snapshot {
            Some(index) => {
                let state = self.states.iter().rposition(|state| state.index <= index);
                state.filter(|at| self.states[*at].holds_same(&held))
            }
            None => (self.durable..self.states.len())
                .rev()
                .find(|at| self.states[*at].holds_same(&held)),
        };
        let Some(at) = found else {
            panic!(
                "{context}: holds {held:?}, durable was {:?}, now {:?}",
                self.states[self.durable],
                self.now()
            );
        };

        self.states[at].check(&self.store, &context);
        self.index = self.snapshot.unwrap_or(self.index);
        if lost_power || self.snapshot.is_some() {
            // Either the recovered state is durable, or the log is replayed from this state on.
            let state = self.states.swap_remove(at);
            self.states = vec![Model {
                index: self.index,
                ..state
            }];
            self.durable = 0;
        } else {
            self.states.truncate(at + 1);
        }
    }

    /// Runs a random number of operations, or until a write fails, and then crashes the store.
    fn round(&mut self) {
        let n_steps = self.random.below(120);
        if self.random.chance(70) {
            let fault =
                Fault::always(DiskOperation::AnyWrite, "", 5).nth(1 + self.random.below(80));
            self.disk.fail(if self.random.chance(50) {
                fault.short()
            } else {
                fault
            });
        }

        for _ in 0..n_steps {
            let stepped = self.step();
            self.trace.push(format!("  -> {stepped:?}"));
            match stepped {
                Ok(()) => {}
                Err(StoreError::Write(_)) => break,
                Err(error) => panic!("{}: {error}", self.context()),
            }
            if self.random.chance(10) {
                self.now().check(&self.store, &self.context());
            }
        }

        self.crash();
    }
}

fn run(seeds: std::ops::Range<u64>, sync: SyncPolicy, snapshot: Option<u64>) {
    for seed in seeds {
        let mut run = Run::new(seed, sync, snapshot);
        for _ in 0..6 {
            run.round();
        }

        for _ in 0..40 {
            run.step().expect("the disk is healed");
        }
        run.flush().expect("the disk is healed");
        run.check_mark();
    }
}

#[test]
fn what_was_flushed_survives_and_what_survives_was_a_state() {
    run(0..scaled(30, 300, 300), SyncPolicy::OnFlush, None);
}

#[test]
fn with_a_sync_for_each_call_each_call_survives() {
    run(0..scaled(30, 300, 300), SyncPolicy::Always, None);
}

#[test]
fn a_replica_comes_back_as_it_was_at_its_snapshot() {
    run(0..scaled(30, 300, 300), SyncPolicy::OnFlush, Some(0));
}

#[test]
fn a_replica_that_syncs_each_call_does_too() {
    run(0..scaled(20, 200, 200), SyncPolicy::Always, Some(0));
}
