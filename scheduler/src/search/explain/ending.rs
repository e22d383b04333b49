//! The steps in which a failure shows: its panics, or its waits that never end and those who could have ended them.
//!
//! A hang is followed from the test's own wait to its peers, and from their waits to theirs. If the test joins
//! `clerk`, which waits for a message whose sender the test still has, that gives both waits, and no other
//! participant appears. Only a wait without a peer makes *suspects* of those that have failed or wait too, since
//! one that fails before its first use of a channel is nobody's peer.

use std::collections::BTreeSet;

use crate::search::trace::frames::Code;
use crate::search::trace::resolved::{Action, FinalWait, Peer, Step, TestResult, Trace};
use crate::trace::{Awaited, IoVerb};
use crate::waits::internal::ActorStatus;

/// The number of participants whose waits are followed.
const FOLLOWED_MAX: usize = 8;
/// The number of participants that are added on suspicion.
const SUSPECTS_MAX: usize = 3;
/// The number of a hang's last steps among which a participant must have so many to count as spinning.
const LATEST_STEPS: usize = 4_000;
const SPINNING_STEPS_MIN: usize = 100;

/// The end of a failing execution.
#[derive(Default)]
pub(super) struct FinalState {
    /// The steps in which the failure shows.
    pub(super) steps: BTreeSet<usize>,
    /// The steps that a reader needs as well, but not their causes.
    pub(super) context: BTreeSet<usize>,
    pub(super) stuck: Vec<Stuck>,
    /// The last steps of participants that have not gone on by the failure, which is no hang.
    pub(super) unresumed: Vec<usize>,
    /// The last look at a file before the failure, if a child process was still running then.
    pub(super) look_beside_child: Option<usize>,
}

/// The last step of a participant that never ends.
pub(super) struct Stuck {
    pub(super) step: usize,
    pub(super) peers: Vec<Peer>,
}

impl FinalState {
    /// Reads the end of a trace. The waits of the `racing` participants replace those of any suspects.
    pub(super) fn of(trace: &mut Trace, racing: &[usize]) -> FinalState {
        let mut state = FinalState::default();
        match trace.result.clone() {
            TestResult::Hang(waiter) if !racing.is_empty() => {
                let waits =
                    |it: &usize| *it != waiter && status(trace, *it) == Some(ActorStatus::Waiting);
                let chain = [waiter]
                    .into_iter()
                    .chain(racing.iter().copied().filter(waits))
                    .collect();
                state.follow(trace, chain, Vec::new());
            }
            TestResult::Hang(first) | TestResult::Victim(first) => {
                state.follow(trace, vec![first], suspects(trace))
            }
            TestResult::Cycle(waiters) => state.follow(trace, waiters, suspects(trace)),
            TestResult::Failed | TestResult::Killed => state.add_last_step(trace, racing),
            TestResult::Passed | TestResult::WrongResult => {}
        }

        let mut steps = trace.steps.iter();
        state
            .steps
            .extend(steps.position(|step| step.action == Action::Panic && !step.is_missing));
        let mut faults = BTreeSet::new();
        for (at, step) in trace.steps.iter().enumerate() {
            if matches!(step.action, Action::Fault(fault) if faults.insert(fault)) {
                state.steps.insert(at);
            }
        }
        state
    }

    fn add_last_step(&mut self, trace: &Trace, racing: &[usize]) {
        let Some(last) = trace.steps.iter().rposition(|step| !step.is_missing) else {
            return;
        };
        let Step {
            participant,
            action,
            ..
        } = trace.steps[last];
        self.steps.insert(last);
        if action == Action::Fail && trace.result == TestResult::Failed {
            self.context
                .extend(trace.last_step(participant, |it| it.action == Action::PassError));
        }

        let looks = |step: &Step| {
            let reads = matches!(step.action, Action::Io(io) if matches!(io.verb, IoVerb::Inspect | IoVerb::Open | IoVerb::Read));
            reads && step.object.is_some() && !step.stack.is_empty()
        };
        let look = trace.last_step(participant, looks);
        if let Some(look) = look.filter(|at| racing.is_empty() && trace.steps[*at].is_beside_child)
        {
            self.look_beside_child = Some(look);
            self.context.insert(look);
            let mut earlier = trace.steps[..look].iter();
            self.context
                .extend(earlier.rposition(|it| it.action == Action::StartChild));
        }
    }

    /// Follows the waits of some participants from peer to peer.
    fn follow(&mut self, trace: &mut Trace, mut chain: Vec<usize>, mut suspects: Vec<usize>) {
        let mut n_followed = 0;
        while let Some(&waiter) = chain.get(n_followed).filter(|_| n_followed < FOLLOWED_MAX) {
            n_followed += 1;
            self.add_fate(trace, waiter);
            let fate = trace.participants[waiter].fate.as_ref();
            for wait in fate.map_or_else(Vec::new, |fate| fate.waits.clone()) {
                self.add_wait(trace, &wait);
                // The table of a scenario's calls says what the others have done.
                if trace.is_scenario && (wait.peers.is_empty() || wait.signal.is_some()) {
                    continue;
                }
                // The own wait of a task that cannot run says nothing.
                let others = wait
                    .peers
                    .iter()
                    .filter(|it| it.participant != waiter && !it.needs_thread);
                let mut next = Vec::from_iter(others.map(|peer| peer.participant));
                if wait.peers.is_empty() || (next.is_empty() && may_be_given_away(trace, &wait)) {
                    let unknown = suspects.drain(..).filter(|it| !chain.contains(it));
                    next.extend(unknown.take(SUSPECTS_MAX));
                }
                for participant in next {
                    if !chain.contains(&participant) {
                        chain.push(participant);
                    }
                }
            }
        }
    }

    /// Adds the steps that say how a participant has ended, or what it does instead of waiting.
    pub(super) fn add_fate(&mut self, trace: &Trace, participant: usize) {
        let Some(fate) = &trace.participants[participant].fate else {
            return;
        };
        self.context.extend(fate.timeout);
        match fate.status {
            ActorStatus::Ended(_) => {
                self.context
                    .extend(fate.failures.iter().chain(&fate.failed_call));
                let cancel = trace.last_step(participant, |step| step.action == Action::Cancel);
                let end = trace.last_step(participant, |step| step.action == Action::End);
                self.steps.extend(cancel.or(end));
            }
            ActorStatus::Running => {
                let is_shown = |step: &Step| !step.is_minor() && step.action != Action::Unlock;
                if let Some(last) = trace.last_step(participant, is_shown) {
                    self.add_stuck(last, &[]);
                }
            }
            ActorStatus::Waiting => {}
        }
    }

    fn add_wait(&mut self, trace: &mut Trace, wait: &FinalWait) {
        self.context.extend(&wait.clones);
        // A future keeps its waker some steps before it is suspended.
        let step = &trace.steps[wait.step];
        let suspension =
            trace.last_step(step.participant, |it| matches!(it.action, Action::Wait(_)));
        let suspension =
            suspension.filter(|it| *it > wait.step && step.action == Action::KeepWaker);
        let shown = suspension.unwrap_or(wait.step);
        // The wait-for graph may know the awaited object better than the step.
        let object = &mut trace.steps[shown].object;
        *object = wait.signal.or(*object);

        self.add_stuck(shown, &wait.peers);
        self.steps
            .insert(awaited_future(trace, wait.step).unwrap_or(wait.step));
    }

    fn add_stuck(&mut self, step: usize, peers: &[Peer]) {
        if self.steps.insert(step) {
            self.context
                .extend(peers.iter().filter_map(|peer| peer.step));
            self.stuck.push(Stuck {
                step,
                peers: peers.to_vec(),
            });
        }
    }
}

pub(super) fn status(trace: &Trace, participant: usize) -> Option<ActorStatus> {
    Some(trace.participants[participant].fate.as_ref()?.status)
}

/// Returns `true` if the means to end a wait can be moved to another task. A move is no step.
fn may_be_given_away(trace: &Trace, wait: &FinalWait) -> bool {
    let mut steps = wait.peers.iter().filter_map(|peer| peer.step);
    wait.signal.is_some() || steps.any(|at| trace.steps[at].callee.method.ends_with("_owned"))
}

/// Returns the user's threads and tasks that have failed, that keep running, and that wait. One that has a timer
/// goes on by itself, so it does not hang.
fn suspects(trace: &Trace) -> Vec<usize> {
    let is_own = |at: usize| {
        trace.steps[at]
            .stack
            .iter()
            .any(|it| it.code != Code::Dependency)
    };
    let is_timer = |wait: &FinalWait| trace.steps[wait.step].action == Action::Wait(Awaited::Timer);
    let mut by_actor = Vec::from_iter(trace.participants.iter().enumerate());
    by_actor.sort_by_key(|(_, participant)| participant.actor);

    // A thread that was only ready to run has no part in the end.
    let latest = trace.steps.len().saturating_sub(LATEST_STEPS)..trace.steps.len();
    let spins = |participant: usize| {
        let own = latest
            .clone()
            .filter(|at| trace.steps[*at].participant == participant && is_own(*at));
        own.count() >= SPINNING_STEPS_MIN
    };
    let (mut failed, mut running, mut waiting) = (Vec::new(), Vec::new(), Vec::new());
    for (participant, fate) in by_actor
        .iter()
        .filter_map(|(at, it)| Some((*at, it.fate.as_ref()?)))
    {
        match fate.status {
            ActorStatus::Ended(_) if fate.failures.iter().copied().any(is_own) => {
                failed.push(participant)
            }
            ActorStatus::Running if spins(participant) => running.push(participant),
            ActorStatus::Waiting
                if fate.waits.iter().any(|it| is_own(it.step))
                    && !fate.waits.iter().any(is_timer) =>
            {
                waiting.push(participant)
            }
            _ => {}
        }
    }
    failed.truncate(SUSPECTS_MAX - 1);
    [failed, running, waiting].concat()
}

/// Returns the wait of the future for which an executor such as `block_on` parks its thread.
fn awaited_future(trace: &Trace, parked: usize) -> Option<usize> {
    let executor = &trace.steps[parked];
    let is_wait = |step: &Step| {
        step.participant == executor.participant
            && matches!(step.action, Action::Wait(_) | Action::KeepWaker)
    };
    let earlier = trace.steps[..parked].iter().rposition(is_wait)?;
    let (future, callers) = (&trace.steps[earlier].stack, executor.stack.get(1..)?);
    let is_within = future.len() > executor.stack.len() && future.ends_with(callers);
    (executor.action == Action::Wait(Awaited::Unknown) && is_within).then_some(earlier)
}
