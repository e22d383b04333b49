//! The steps in which an execution fails: its panics, or its waits that never end and those who could
//! have ended them.

use std::collections::BTreeSet;

use crate::search::base::places::Place;
use crate::search::executor::run::{Ending, Run};
use crate::search::trace::frames::Code;
use crate::search::trace::history::History;
use crate::search::trace::reader::Reading;
use crate::search::trace::resolved::{Action, ExecutionTrace, Peer, Step, Stuck};
use crate::shared::{Actor, Seen};
use crate::trace::{Awaited, Object};
use crate::trace_roles::{End, Use};
use crate::waits::internal::{self as waits, ActorStatus, Signal, Target, Wait};

/// The number of participants whose waits are followed, and of those that are added on suspicion.
const FOLLOWED_MAX: usize = 8;
const SUSPECTS_MAX: usize = 3;
/// The number of waits of one participant, and of peers of one wait.
const ALIKE_MAX: usize = 3;

/// The actors whose waits are told beside the test's.
#[derive(Clone, Copy)]
pub(crate) enum Involved<'a> {
    /// Any that may be why a wait has no peer.
    Suspects,
    Racing(&'a [Actor]),
    /// These are in a cycle, to which the test may be a bystander.
    Cycle(&'a [Actor]),
}

/// The end of a failing execution.
#[derive(Default)]
pub(crate) struct FinalState {
    /// The steps in which the failure shows.
    pub(crate) steps: BTreeSet<usize>,
    /// The steps that a reader needs as well, but not their causes.
    pub(crate) context: BTreeSet<usize>,
    pub(crate) stuck: Vec<Stuck>,
    /// The place of the first panic, unless that is the failure itself or in test code.
    pub(crate) earlier_panic: Option<Place>,
}

struct Follower<'a> {
    reading: &'a Reading,
    history: &'a History<'a>,
    has_local_tasks: bool,
    /// `true` in a scenario, whose table of calls says what the others have done.
    follows_only_holders: bool,
    final_state: FinalState,
}

/// Removes the steps that follow the failure from an execution, and returns its end. `panicked_at` is the
/// place in the failure's message.
pub(crate) fn read(
    reading: &mut Reading,
    history: &History<'_>,
    run: &Run,
    involved: Involved<'_>,
    panicked_at: Option<&Place>,
) -> FinalState {
    let mut follower = Follower {
        reading,
        history,
        has_local_tasks: run.outcome.seen.has(Seen::LOCAL_TASKS),
        follows_only_holders: run.scenario_run.is_some(),
        final_state: FinalState::default(),
    };
    let test = run.main_waiter();
    match (run.victim(), involved) {
        (Some(victim), _) => follower.follow(vec![victim.actor], follower.suspects()),
        _ if !run.ending.is_hang() => {}
        (_, Involved::Cycle(actors @ [_, ..])) => {
            follower.follow(actors.to_vec(), follower.suspects())
        }
        (_, Involved::Racing(actors)) => {
            let waits =
                |it: &Actor| *it != test && history.graph.status(*it) == ActorStatus::Waiting;
            let waiting = actors.iter().copied().filter(waits);
            follower.follow([test].into_iter().chain(waiting).collect(), Vec::new());
        }
        _ => follower.follow(vec![test], follower.suspects()),
    }
    let mut final_state = follower.final_state;

    let execution = &mut reading.execution;
    for stuck in &final_state.stuck {
        let step = &mut execution.steps[stuck.step];
        step.object = stuck.object.or(step.object);
    }
    if run.victim().is_none() && run.violation().is_none() && !run.ending.is_hang() {
        final_state
            .steps
            .extend(cut_at_failure(execution, run.ending, panicked_at));
    }
    if let Some(last) = execution
        .steps
        .last()
        .filter(|it| it.action == Action::Fail && matches!(run.ending, Ending::Failed(_)))
    {
        final_state
            .context
            .extend(execution.last_step(last.participant, |it| it.action == Action::PassError));
    }
    let all = || (0..).zip(&execution.steps);
    let first_panic = all().find(|(_, step)| step.action == Action::Panic);
    final_state.steps.extend(first_panic.map(|(at, _)| at));
    let mut injected_faults = BTreeSet::new();
    for (at, step) in all() {
        if matches!(step.action, Action::Fault(injected_fault) if injected_faults.insert(injected_fault))
        {
            final_state.steps.insert(at);
        }
    }
    final_state
}

/// Makes the failure an execution's last step, and returns that.
fn cut_at_failure(
    execution: &mut ExecutionTrace,
    ending: Ending,
    panicked_at: Option<&Place>,
) -> Option<usize> {
    let is_killed = matches!(ending, Ending::Killed(_));
    let panic = execution.last_step(execution.test, |step| step.action == Action::Panic);
    // A scope catches the test's panic, and raises it again when its threads have ended.
    let reported = execution.steps.iter().rposition(|step| {
        let line = step.stack.first().map(|frame| frame.line);
        step.action == Action::Panic
            && (step.participant == execution.test
                || execution.participants[step.participant].is_branch)
            && line == panicked_at.map(|(_, line)| *line)
    });
    let in_branch = || {
        execution.steps.iter().rposition(|step| {
            step.action == Action::Panic && execution.participants[step.participant].is_branch
        })
    };
    // A program ends at the panic of any thread.
    let last = execution
        .steps
        .len()
        .checked_sub(1)
        .filter(|at| execution.steps[*at].action == Action::Panic);
    if let Some(panic) = reported
        .or(panic)
        .or_else(in_branch)
        .or(last)
        .filter(|_| !is_killed)
    {
        execution.steps.truncate(first_raise(execution, panic) + 1);
    } else {
        // A test that has ended has returned an error. Otherwise its process ends in the last turn.
        let end = execution.last_step(execution.test, |step| step.action == Action::End);
        execution
            .steps
            .truncate(end.map_or(usize::MAX, |end| end + 1));
        execution.steps.push(Step {
            participant: execution.steps.last()?.participant,
            action: Action::Fail,
            ..Step::default()
        });
    }
    let n_steps = execution.steps.len();
    for turn in &mut execution.turns {
        turn.steps.retain(|step| *step < n_steps);
    }
    Some(n_steps - 1)
}

/// Returns the step that has begun a panic, which is seen again after a drop has interrupted it.
fn first_raise(execution: &ExecutionTrace, panic: usize) -> usize {
    let last = &execution.steps[panic];
    let line = |step: &Step| step.stack.first().map(|frame| frame.line);
    let own = (0..panic).rev().map(|at| (at, &execution.steps[at]));
    let mut own = own.filter(|(_, step)| step.participant == last.participant);
    let before = own.find(|(_, step)| !step.is_minor() && step.action != Action::Unlock);
    match before {
        Some((at, step)) if step.action == Action::Panic && line(step) == line(last) => at,
        _ => panic,
    }
}

impl Follower<'_> {
    /// Follows the waits of some actors from peer to peer.
    fn follow(&mut self, mut chain: Vec<Actor>, mut suspects: Vec<Actor>) {
        let mut n_followed = 0;
        while let Some(&actor) = chain.get(n_followed).filter(|_| n_followed < FOLLOWED_MAX) {
            n_followed += 1;
            let mut next = Vec::new();
            self.add_fate(actor);
            for wait in self.history.graph.waits_of(actor).iter().take(ALIKE_MAX) {
                let peers = self.add_wait(wait);
                if self.follows_only_holders
                    && (peers.is_empty() || matches!(wait.target, Target::Signal(..)))
                {
                    continue;
                }
                // One that fails before its first use of a channel is nobody's peer. Nor is one
                // that has been given a sender or a guard, since a move is no step.
                let is_own = peers.iter().all(|peer| *peer == actor);
                if peers.is_empty() || (is_own && self.may_be_given_away(wait)) {
                    let others = suspects.drain(..);
                    next.extend(others.filter(|it| !chain.contains(it)).take(SUSPECTS_MAX));
                }
                next.extend(peers);
            }
            for actor in next {
                if !chain.contains(&actor) {
                    chain.push(actor);
                }
            }
        }
    }

    /// Returns `true` if what could end a wait can be moved to another task.
    fn may_be_given_away(&self, wait: &Wait<Actor, Object, usize>) -> bool {
        let peers = self.history.graph.ranked_peers(wait).into_iter();
        let mut steps = peers.filter_map(|peer| self.step_of(peer.site?));
        matches!(wait.target, Target::Signal(..))
            || steps.any(|at| {
                self.reading.execution.steps[at]
                    .callee
                    .method
                    .ends_with("_owned")
            })
    }

    /// Returns the user's threads and tasks that have failed, and then those that wait.
    fn suspects(&self) -> Vec<Actor> {
        let is_own = |site: &usize| {
            let step = self
                .step_of(*site)
                .map(|at| &self.reading.execution.steps[at]);
            step.is_some_and(|step| step.stack.iter().any(|it| it.code != Code::Dependency))
        };
        let (mut failed, mut waiting) = (Vec::new(), Vec::new());
        for (actor, life) in &self.history.actors {
            let failures = [life.panic, life.passed_error, life.cancelled_wait];
            match self.history.graph.status(*actor) {
                ActorStatus::Ended(_) if failures.iter().flatten().any(is_own) => {
                    failed.push(*actor)
                }
                ActorStatus::Waiting if life.waits.iter().any(is_own) => waiting.push(*actor),
                _ => {}
            }
        }
        failed.truncate(SUSPECTS_MAX - 1);
        [failed, waiting].concat()
    }

    /// Adds the steps that say how an actor has ended, or what it does instead of waiting.
    fn add_fate(&mut self, actor: Actor) -> Option<()> {
        let execution = &self.reading.execution;
        let (participant, life) = (
            self.participant_of(actor)?,
            self.history.actors.get(&actor)?,
        );
        let mut sites = vec![life.timeout.map(|(timeout, _)| timeout)];
        match self.history.graph.status(actor) {
            ActorStatus::Ended(_) => {
                sites.extend([life.panic, life.passed_error, life.cancelled_wait]);
                sites.push(life.failed_call.filter(|_| life.passed_error.is_some()));
                let cancel = execution.last_step(participant, |step| step.action == Action::Cancel);
                let end = execution.last_step(participant, |step| step.action == Action::End);
                self.final_state.steps.extend(cancel.or(end));
            }
            ActorStatus::Running => {
                let step = execution.last_step(participant, |it| {
                    !it.is_minor() && it.action != Action::Unlock
                })?;
                self.add_stuck(step, None, Vec::new());
            }
            ActorStatus::Waiting => {}
        }
        let steps = Vec::from_iter(sites.into_iter().filter_map(|site| self.step_of(site?)));
        self.final_state.context.extend(steps);
        Some(())
    }

    /// Adds a wait, and returns the actor to follow for each of its peers.
    fn add_wait(&mut self, wait: &Wait<Actor, Object, usize>) -> Vec<Actor> {
        let history = self.history;
        let Some(step) = self.step_of(wait.site) else {
            return Vec::new();
        };
        let mut ranked = history.graph.ranked_peers(wait);
        // Of those that gave a signal in one place and have ended alike, the last says all.
        if let Target::Signal(..) = wait.target {
            let likeness = |peer: &waits::Peer<Actor, usize>| {
                (
                    peer.status,
                    peer.site.map(|site| history.entries[site].calls[0]),
                )
            };
            let all = ranked.clone();
            ranked.retain(|peer| {
                !all.iter()
                    .any(|it| it.site > peer.site && likeness(it) == likeness(peer))
            });
        }
        if self.follows_only_holders
            && matches!(wait.target, Target::Signal(_, Signal::Notification))
        {
            ranked.retain(|peer| peer.site > Some(wait.site));
        }
        let found = ranked.into_iter().take(ALIKE_MAX);
        let mut found = Vec::from_iter(found.map(|peer| (peer.actor, peer.site, false)));
        // The graph has no edge to a blocking task, nor to one that had not been polled yet.
        let execution = &self.reading.execution;
        let joined = execution
            .joined_task(&execution.steps[step])
            .filter(|_| found.is_empty());
        found.extend(
            joined.and_then(|task| Some((execution.participants[task].actor?, None, false))),
        );
        let unpolled = history.unpolled_waiter(wait.target);
        found.extend(unpolled.map(|(actor, site)| (actor, Some(site), true)));

        let mut peers = Vec::new();
        for &(actor, site, has_left_future) in &found {
            peers.extend(self.participant_of(actor).map(|participant| Peer {
                participant,
                step: site.and_then(|site| self.step_of(site)),
                status: history.graph.status(actor),
                has_left_future,
                needs_thread: actor != wait.waiter && self.blocks_thread_of(wait, site),
            }));
        }
        if let Target::Signal(channel, Signal::Message) = wait.target {
            let clones = history.users(channel, Use::Clone(End::Sender));
            let steps = Vec::from_iter(clones.filter_map(|(_, site)| self.step_of(site)));
            self.final_state
                .context
                .extend(steps.into_iter().take(ALIKE_MAX));
        }
        let object = match wait.target {
            Target::Signal(object, _) => Some(object),
            _ => None,
        };
        // A future keeps its waker some steps before it is suspended.
        let steps = &execution.steps;
        let suspended = execution.last_step(steps[step].participant, |it| {
            matches!(it.action, Action::Wait(_))
        });
        let suspended =
            suspended.filter(|it| *it > step && steps[step].action == Action::KeepWaker);
        self.add_stuck(suspended.unwrap_or(step), object, peers);
        self.final_state
            .steps
            .insert(self.awaited_future(step).unwrap_or(step));
        // The own wait of a task that cannot run says nothing.
        let followed = |(actor, site, _)| {
            if self.blocks_thread_of(wait, site) {
                wait.waiter
            } else {
                actor
            }
        };
        found.into_iter().map(followed).collect()
    }

    /// Returns the wait of the future for which an executor such as `block_on` parks its thread.
    fn awaited_future(&self, parked: usize) -> Option<usize> {
        let steps = &self.reading.execution.steps;
        let executor = &steps[parked];
        let is_wait = |step: &Step| {
            step.participant == executor.participant
                && matches!(step.action, Action::Wait(_) | Action::KeepWaker)
        };
        let earlier = steps[..parked].iter().rposition(is_wait)?;
        let (future, callers) = (&steps[earlier].stack, executor.stack.get(1..)?);
        let is_within = future.len() > executor.stack.len() && future.ends_with(callers);
        (executor.action == Action::Wait(Awaited::Unknown) && is_within).then_some(earlier)
    }

    /// Returns `true` if a wait for a blocking lock is on the only thread of the task that holds it.
    fn blocks_thread_of(&self, wait: &Wait<Actor, Object, usize>, hold: Option<usize>) -> bool {
        let entries = self.history.entries;
        let step = self
            .step_of(wait.site)
            .map(|at| &self.reading.execution.steps[at]);
        self.has_local_tasks
            && step
                .and_then(Step::object_kind)
                .is_some_and(|kind| kind.blocks())
            && hold.is_some_and(|hold| entries[hold].thread == entries[wait.site].thread)
    }

    fn add_stuck(&mut self, step: usize, object: Option<Object>, peers: Vec<Peer>) {
        if self.final_state.steps.insert(step) {
            let uses = peers.iter().filter_map(|peer| peer.step);
            self.final_state.context.extend(uses);
            self.final_state.stuck.push(Stuck {
                step,
                object,
                peers,
            });
        }
    }

    fn step_of(&self, site: usize) -> Option<usize> {
        self.reading.step_of_entry[site]
    }

    fn participant_of(&self, actor: Actor) -> Option<usize> {
        let mut participants = self.reading.execution.participants.iter();
        participants.rposition(|participant| participant.actor == Some(actor))
    }
}
