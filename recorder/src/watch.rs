//! The thread that keeps the time, and looks for deadlocks, hangs and long holds.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::actor::{HandleState, State, Status, Target, unrecorded};
use crate::callers::{self, Stacks};
use crate::ending::Ending;
use crate::hooks::{Probe, note_lost_failure};
use crate::settings::SETTINGS;
use crate::snapshot::{ActorState, Edge, Snapshot};
use crate::system::{self, IS_FORKED, IS_SIGNALLED};
use crate::waits::internal::{BlockReason, Mode};
use crate::{listing, locked, record, registry, stacks};

const TICK_MS: u64 = 100;
/// The time without an event after which an actor's state is trusted. The states are copied one after
/// the other, so only those that have not changed meanwhile fit together.
const QUIET_MS: u64 = 3 * TICK_MS;
/// The most ticks for which a test binary delays its exit while a cycle of waits is examined.
const N_EXIT_TICKS_MAX: u32 = 10;
const STACKS_EVERY_MS: u64 = 5_000;
/// The processor time in one tick from which on the process is not idle.
const BUSY_US: u32 = 1_000;
/// The most waiters for locks with which the account of a hang begins. It lists the rest later.
const N_LOCK_WAITERS_MAX: usize = 4;
/// The most actors whose call stacks are taken, and the time that this may take.
const N_TRACED_MAX: usize = 256;
const TRACING_TIMEOUT: Duration = Duration::from_secs(20);
/// The exit code of a failed test binary.
const FAILED: i32 = 101;

/// Time is counted in ticks, so it stands still while the process is stopped.
static N_TICKS: AtomicU32 = AtomicU32::new(0);
static IS_EXITING: AtomicBool = AtomicBool::new(false);
/// `true` once a test is stuck, so that the process fails even if the harness ends it.
static HAS_FAILED: AtomicBool = AtomicBool::new(false);
/// Held while a hang is explained, so that the process does not exit meanwhile. It comes first.
static REPORTING: Mutex<()> = Mutex::new(());

/// The watching thread's memory of what it has reported.
#[derive(Default)]
struct Watch {
    deadlocked: BTreeSet<u32>,
    ending: Ending,
    listed_ms: Option<u64>,
    /// The last tick in which the program used the processor.
    busy_ms: u64,
}

#[inline]
pub(crate) fn now_ms() -> u64 {
    u64::from(N_TICKS.load(Relaxed)) * TICK_MS
}

pub(crate) fn start() {
    extern "C" fn at_exit() {
        if !IS_FORKED.load(Relaxed) {
            unrecorded(finish);
        }
    }
    system::at_exit(at_exit);
    #[cfg(unix)]
    let _blocked = {
        system::unix::notice_forks();
        if !SETTINGS.is_test {
            system::unix::catch_quit();
        }
        system::unix::BlockedSignals::new()
    };

    let thread = std::thread::Builder::new().name("interlock".to_owned());
    if let Err(error) = thread.spawn(|| unrecorded(|| Watch::default().run())) {
        record::note(&format!(
            "no hang is reported, because a thread failed to start: {error}"
        ));
    }
}

fn finish() {
    drop(locked(&REPORTING));
    for actor in registry::actors() {
        let state = actor.state();
        if state.handle == HandleState::Unread {
            note_lost_failure(&actor, &state);
        }
    }
    stacks::write();
    if SETTINGS.is_test && !IS_EXITING.swap(true, Relaxed) {
        outwait_cycle();
        if HAS_FAILED.load(Relaxed) {
            system::exit_from_handler(FAILED);
        }
    }
}

/// Lets the watching thread judge a cycle that closed less than `QUIET_MS` before the last test ended.
fn outwait_cycle() {
    for _ in 0..N_EXIT_TICKS_MAX {
        let snapshot = Snapshot::new(registry::actors());
        let suspects = snapshot
            .deadlock_graph(now_ms())
            .stuck(|edge, stuck| snapshot.is_lasting(edge, stuck, may_be_closed));
        if suspects.is_empty() || HAS_FAILED.load(Relaxed) {
            return;
        }
        std::thread::sleep(Duration::from_millis(TICK_MS));
    }
}

/// Ends the process as a failed test binary.
fn fail() -> ! {
    // A process may call exit(3) only once.
    if IS_EXITING.swap(true, Relaxed) {
        system::exit_at_once(FAILED);
    }
    std::process::exit(FAILED)
}

impl Watch {
    fn run(&mut self) {
        let mut n_actors = 0;
        loop {
            self.sleep();
            let n_ticks = N_TICKS.fetch_add(1, Relaxed) as usize;
            if now_ms() % STACKS_EVERY_MS == 0 {
                stacks::write();
            }
            // With many actors the looks are rarer, which bounds their share of the processor.
            if n_ticks % (1 + n_actors / 2_000) == 0 {
                let snapshot = Snapshot::new(registry::actors());
                n_actors = snapshot.actors.len();
                self.report_deadlocks(&snapshot);
                self.report_hang(&snapshot);
                note_overdue(&snapshot);
                let is_exiting = IS_EXITING.load(Relaxed);
                if self.ending.has_begun()
                    && (self.ending).is_due(&snapshot, now_ms(), self.busy_ms, is_exiting)
                {
                    fail();
                }
            }
        }
    }

    /// Sleeps for a tick. Processor time that passes meanwhile is the program's.
    fn sleep(&mut self) {
        let before_us = system::processor_time_us();
        std::thread::sleep(Duration::from_millis(TICK_MS));
        let times_us = before_us.zip(system::processor_time_us());
        if times_us.is_none_or(|(before, after)| after.wrapping_sub(before) >= BUSY_US) {
            self.busy_ms = now_ms() + TICK_MS;
        }
    }

    fn report_deadlocks(&mut self, snapshot: &Snapshot) {
        let Some(quiet_ms) = now_ms().checked_sub(QUIET_MS) else {
            return;
        };
        let graph = snapshot.deadlock_graph(quiet_ms);
        let suspects = graph.stuck(|edge, stuck| snapshot.is_lasting(edge, stuck, may_be_closed));
        let suspects = Vec::from_iter(suspects.keys().map(|id| &snapshot.actors[id]));
        if suspects.is_empty()
            || suspects
                .iter()
                .any(|suspect| has_lost_guard(&suspect.state))
        {
            return;
        }

        for cycle in graph.deadlocks(|edge, stuck| snapshot.is_lasting(edge, stuck, is_closed)) {
            let waiters = BTreeSet::from_iter(cycle.iter().map(|edge| edge.wait.waiter));
            if self.deadlocked.is_disjoint(&waiters) {
                self.deadlocked.extend(waiters);
                record::write(&stuck_line(snapshot, &cycle));
                record::print(&listing::deadlock(snapshot, &cycle));
                stacks::write();
            }
        }
        if SETTINGS.is_test && !self.deadlocked.is_empty() {
            HAS_FAILED.store(true, Relaxed);
            let stuck = graph.stuck(|edge, stuck| snapshot.is_lasting(edge, stuck, is_closed));
            let actors = stuck.keys().map(|id| &snapshot.actors[id]);
            self.ending.give_up(actors, now_ms());
        }

        // A later tick reads the results of these probes.
        for ActorState { actor, state } in suspects {
            if let (Probe::None, Some(waker)) = (&state.probe, &state.waker) {
                actor.state().probe = Probe::Requested;
                waker.wake_by_ref();
            }
        }
    }

    fn report_hang(&mut self, snapshot: &Snapshot) {
        if IS_EXITING.load(Relaxed) {
            return;
        }
        if IS_SIGNALLED.swap(false, Relaxed) {
            let account = listing::hang(snapshot, &[], &Stacks::new());
            record::print(&format!("threads and tasks{account}"));
        }
        let Some(hung) = self.hung_actors(snapshot) else {
            return;
        };
        self.listed_ms = Some(now_ms());
        let report = hang_report(snapshot, &hung, &Stacks::new());
        if SETTINGS.ends_hung_tests() {
            self.end_hung_test(snapshot, &hung, report);
        } else {
            record::print(&report);
        }
    }

    /// Returns the actors whose waits are to be explained, or `None` if there is no new hang.
    fn hung_actors(&self, snapshot: &Snapshot) -> Option<Vec<u32>> {
        let is_stalled = self
            .stalled_since_ms(snapshot)
            .is_some_and(|since_ms| self.is_new_hang(since_ms));
        let mut hung = Vec::new();
        let mut lock_waiters = Vec::new();
        for ActorState { actor, state } in snapshot.actors.values() {
            let mut overdue = state
                .waits
                .iter()
                .filter(|wait| self.is_new_hang(wait.since_ms));
            if actor.is_test() {
                if is_stalled || overdue.next().is_some() {
                    hung.push(actor.id);
                }
            } else if overdue.any(|wait| matches!(wait.target, Target::Lock(..))) {
                // Only locks count here, since an idle worker may wait for a message for ever.
                lock_waiters.push(actor.id);
            }
        }
        hung.extend(lock_waiters.into_iter().take(N_LOCK_WAITERS_MAX));
        (is_stalled || !hung.is_empty()).then_some(hung)
    }

    /// Returns the last sign of life of the whole process, if the user has asked to watch for that.
    fn stalled_since_ms(&self, snapshot: &Snapshot) -> Option<u64> {
        SETTINGS.chosen_hang_after_ms?;
        let actors = &snapshot.actors;
        let last_event_ms = actors.values().map(|entry| entry.state.active_ms).max()?;
        if actors.values().any(|entry| !entry.state.waits.is_empty()) {
            return Some(last_event_ms);
        }
        // Without a recorded wait, only the processor tells a test that waits from one that computes.
        let has_test = actors.values().any(|entry| entry.actor.is_test());
        has_test.then_some(last_event_ms.max(self.busy_ms))
    }

    fn is_new_hang(&self, since_ms: u64) -> bool {
        now_ms() - since_ms > SETTINGS.hang_after_ms() && Some(since_ms) > self.listed_ms
    }

    fn end_hung_test(&mut self, snapshot: &Snapshot, hung: &[u32], without_stacks: String) {
        let is_printed = Arc::new(AtomicBool::new(false));
        let _reporting = locked(&REPORTING);
        HAS_FAILED.store(true, Relaxed);
        record::write("hang");
        stacks::write();

        // A thread that is stopped for its stack could hold a lock that the report or the exit needs.
        let is_done = Arc::clone(&is_printed);
        let deadline = std::thread::Builder::new().spawn(move || {
            std::thread::sleep(TRACING_TIMEOUT);
            if !is_done.swap(true, Relaxed) {
                unrecorded(|| record::print(&without_stacks));
                system::exit_at_once(FAILED)
            }
        });
        let mut stacks = Stacks::new();
        if deadline.is_ok() {
            let asleep = snapshot
                .actors
                .values()
                .filter(|entry| self.is_asleep(entry));
            stacks = callers::collect(asleep.take(N_TRACED_MAX));
        }
        let report = hang_report(snapshot, hung, &stacks);
        if !is_printed.swap(true, Relaxed) {
            record::print(&report);
        }
        // Without a hung actor, the whole process has stalled.
        let actors = snapshot.actors.values();
        let actors = actors.filter(|it| hung.is_empty() || hung.contains(&it.actor.id));
        self.ending.give_up(actors, now_ms());
    }

    /// Returns `true` for an actor in the workspace's code that can be stopped for its stack.
    fn is_asleep(&self, ActorState { actor, state }: &ActorState) -> bool {
        let quiet_ms = now_ms().saturating_sub(QUIET_MS);
        match state.status {
            Status::Suspended => actor.is_of_workspace(),
            Status::Blocked => state.active_ms <= quiet_ms,
            Status::Running => {
                actor.is_of_workspace() && state.active_ms.max(self.busy_ms) <= quiet_ms
            }
            Status::Ended(_) => false,
        }
    }
}

fn hang_report(snapshot: &Snapshot, hung: &[u32], stacks: &Stacks) -> String {
    let limit = listing::seconds(SETTINGS.hang_after_ms());
    let account = listing::hang(snapshot, hung, stacks);
    format!("a wait has lasted for {limit}{account}")
}

fn may_be_closed(state: &State) -> bool {
    !matches!(state.probe, Probe::Open)
}

fn is_closed(state: &State) -> bool {
    matches!(&state.probe, Probe::Closed(waker) if !waker.is_woken.load(Relaxed))
}

/// Returns `true` if another actor may have released one of the guards during the snapshot.
fn has_lost_guard(state: &State) -> bool {
    state
        .held
        .iter()
        .any(|hold| hold.mode() != Mode::Permit && registry::has_moved(hold.lock))
}

/// Notes the guards that are held, and the failures that are unread, for too long.
fn note_overdue(snapshot: &Snapshot) {
    for ActorState { actor, state } in snapshot.actors.values() {
        if state.handle == HandleState::Unread
            && now_ms() - state.active_ms > SETTINGS.hang_after_ms()
        {
            note_lost_failure(actor, state);
        }
        let Some(limit_ms) = SETTINGS.held_over_ms else {
            continue;
        };
        for hold in state
            .held
            .iter()
            .filter(|hold| now_ms() - hold.since_ms >= limit_ms + TICK_MS)
        {
            let lock = hold.site.lock_name();
            let at = hold.site.call.at;
            record::note(&format!(
                "{lock}, taken at {at}, was held for over {limit_ms} ms"
            ));
        }
    }
}

fn stuck_line(snapshot: &Snapshot, cycle: &[Edge]) -> String {
    let test = snapshot.actors[&cycle[0].wait.waiter].actor.test;
    let fields = Vec::from_iter(cycle.iter().filter_map(stuck_field));
    format!("stuck\t{test}\t{}", fields.join("\t"))
}

fn stuck_field(edge: &Edge) -> Option<String> {
    let wait = edge.wait.site;
    Some(match edge.reason {
        BlockReason::Guard(_, hold) => format!("guard {}:{}", wait.site()?.id, hold.site()?.id),
        BlockReason::QueuedWriter(_) => format!("queue {}", wait.site()?.id),
        BlockReason::Join => format!("join {}", wait.line()?),
        BlockReason::Thread => "thread".to_owned(),
    })
}
