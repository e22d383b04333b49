//! The reading of a trace with details into a resolved [`Trace`].
//!
//! An operation has several entries: its beginning, and then what the scheduler has learnt of it, such
//! as the lock that it got. They become one step.

use std::collections::BTreeMap;
use std::ops::Range;

use super::frames::{Frames, Stack};
use super::resolved::{Action, Participant, Step, Touch, Trace, Turn};
use crate::random::mix;
use crate::search::base::places::{Effect, ObjectKind, Places};
use crate::shared::Actor;
use crate::trace::{
    Access, Awaited, Borrow, Detail, Entry, EntryKind, Io, IoVerb, Object, RawTrace,
};
use crate::trace_roles::{End, Use};

/// The number of locations that are kept of one operation.
const TOUCHES_MAX: usize = 64;
/// The number of steps in which the previous poll of a future is looked for.
const POLL_STEPS_MAX: usize = 2_000;

/// An execution, and the step of each entry of its trace.
pub(crate) struct Reading {
    pub(crate) trace: Trace,
    pub(crate) step_of_entry: Vec<Option<usize>>,
}

/// The participants to which the steps of joined futures belong.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Branches {
    WithTask,
    Apart,
}

struct Reader<'a, 'p> {
    trace: Trace,
    step_of_entry: Vec<Option<usize>>,
    places: &'a mut Places<'p>,
    frames: &'a mut Frames,
    start_of_code: usize,
    progress: Vec<Progress>,
    by_actor: BTreeMap<Actor, usize>,
    by_header: BTreeMap<usize, usize>,
    /// The blocking task that each thread runs, and the participant for which it has run last.
    blocking: BTreeMap<usize, usize>,
    running: BTreeMap<usize, usize>,
    branches: Branches,
    /// The participants of the joined futures by their addresses, and the futures that each task is polling.
    by_branch: BTreeMap<usize, usize>,
    polled: BTreeMap<usize, Vec<(usize, usize)>>,
    /// The step in which a participant has acquired a lock.
    guards: BTreeMap<(usize, usize), usize>,
    /// `true` if a child process runs during the next system call.
    is_beside_child: bool,
}

/// The state of a participant.
#[derive(Default)]
struct Progress {
    last_step: Option<usize>,
    /// The step of the running operation, while an entry may still say more about it.
    open_step: Option<usize>,
    /// The numbers of the threads and of the tasks that it has spawned.
    n_children: [u64; 2],
}

/// Returns `None` if the trace had no room for everything.
pub(crate) fn read(
    places: &mut Places<'_>,
    frames: &mut Frames,
    raw: &RawTrace,
    test_thread: usize,
    branches: Branches,
) -> Option<Reading> {
    let (entries, accesses) = (raw.entries()?, raw.accesses.all()?);
    let turns = raw.turns.all()?;
    let mut reader = Reader {
        trace: Trace::default(),
        step_of_entry: Vec::with_capacity(entries.len()),
        places,
        frames,
        start_of_code: raw.start_of_code,
        progress: Vec::new(),
        by_actor: BTreeMap::new(),
        by_header: BTreeMap::new(),
        blocking: BTreeMap::new(),
        running: BTreeMap::new(),
        branches,
        by_branch: BTreeMap::new(),
        polled: BTreeMap::new(),
        guards: BTreeMap::new(),
        is_beside_child: false,
    };

    let starts = turns.iter().map(|turn| (turn.n_entries, turn.n_accesses));
    let ends = starts.chain([(entries.len(), accesses.len())]);
    let mut start = (0, 0);
    let whose = [(0, 0)].into_iter();
    let whose = whose.chain(turns.iter().map(|turn| (turn.thread, turn.n_decided)));
    for ((thread, n_decided), end) in whose.zip(ends) {
        let steps = reader.add_turn(thread, entries, start.0..end.0, &accesses[start.1..end.1]);
        reader.trace.turns.push(Turn {
            thread,
            n_decided,
            steps,
        });
        start = end;
    }
    reader.trace.test = reader.participant_of(Actor::Thread(test_thread));
    Some(Reading {
        trace: reader.trace,
        step_of_entry: reader.step_of_entry,
    })
}

impl Reader<'_, '_> {
    /// Returns the thread's steps in a turn. The threads that it starts run there too, up to their first.
    fn add_turn(
        &mut self,
        thread: usize,
        entries: &[Entry],
        range: Range<usize>,
        accesses: &[Access],
    ) -> Vec<usize> {
        for entry in &entries[range.clone()] {
            let step = self.add_entry(entry);
            self.step_of_entry.push(step);
        }
        accesses.iter().for_each(|access| self.add_access(access));

        let continued = accesses.iter().map(|access| access.operation as usize);
        let own = continued.chain(range).filter(|at| {
            entries[*at].thread == thread
                && !matches!(entries[*at].kind, EntryKind::Detail(Detail::Delay { .. }))
        });
        let mut steps = Vec::from_iter(own.filter_map(|at| self.step_of_entry[at]));
        steps.sort_unstable();
        steps.dedup();
        // Code without a step can race too, on plain memory.
        if steps.is_empty() {
            let participant = self.participant_of(Actor::Thread(thread));
            let participant = *self.running.get(&thread).unwrap_or(&participant);
            // A worker marks its task as finished some turns after that has returned.
            if let Some(last) = self.progress[participant].last_step
                && self.trace.ends_task(last)
            {
                return vec![last];
            }
            steps.push(self.trace.steps.len());
            self.trace.steps.push(self.resumption(participant));
        }
        steps
    }

    fn add_access(&mut self, access: &Access) {
        let Some(step) = self.step_of_entry[access.operation as usize] else {
            return;
        };
        let step = &mut self.trace.steps[step];
        let Access { before, after, .. } = *access;
        // A `Once` changes its state in precompiled code.
        let initialises = matches!(step.action, Action::Lock(_))
            && step.callee.object_kind == Some(ObjectKind::Once);
        let changes = initialises || (access.writes && before != after);
        if let (Action::Call, Some(ty)) = (step.action, step.callee.atomic) {
            step.action = Action::Atomic { ty, before, after };
        }
        // A library may read a global before it changes its object.
        let is_first_change = changes && !step.touches.iter().any(|touch| touch.changes);
        if step.callee.object_kind == Some(ObjectKind::Channel) && access.object.made.is_some() {
            step.object.get_or_insert(Object {
                address: 0,
                ..access.object
            });
        } else if step.object.is_none() || (step.action == Action::Call && is_first_change) {
            step.object = Some(access.object);
        }
        if step.touches.len() < TOUCHES_MAX {
            step.touch(exact(access.object, changes));
        }
    }

    fn add_entry(&mut self, entry: &Entry) -> Option<usize> {
        if let EntryKind::Detail(Detail::Poll(header)) = entry.kind {
            self.begin_poll(entry, header)?;
        }
        let participant = match self.blocking.get(&entry.thread) {
            Some(participant) if entry.task == 0 => *participant,
            _ => self.participant_of(Actor::of(entry.thread, entry.task)),
        };
        let participant = self.follow_branches(entry, participant)?;
        self.running.insert(entry.thread, participant);
        match entry.kind {
            EntryKind::Step => {}
            EntryKind::Detail(Detail::Borrow(borrow)) => self.add_borrow(participant, borrow),
            EntryKind::Detail(Detail::ChildRuns) => self.is_beside_child = true,
            _ => return self.add_step(entry, participant),
        }
        None
    }

    /// Notes an access through a guard. Among several guards, a mutable one may belong to any.
    fn add_borrow(&mut self, participant: usize, borrow: Borrow) {
        let held = self
            .guards
            .range((participant, 0)..=(participant, usize::MAX));
        let is_only = held.clone().count() == 1;
        for (_, acquisition) in held {
            let known = &mut self.trace.steps[*acquisition].borrow;
            if is_only || borrow == Borrow::Mutable {
                *known = (*known).max(Some(borrow));
            }
        }
    }

    fn add_step(&mut self, entry: &Entry, participant: usize) -> Option<usize> {
        let step = Step {
            participant,
            stack: (self.frames).stack(self.places, self.start_of_code, &entry.calls),
            ..Step::default()
        };
        let plain = |action: Action| Step {
            action,
            ..step.clone()
        };
        Some(match entry.kind {
            EntryKind::Detail(detail) => self.add_detail(entry, detail, step),
            EntryKind::Spawn { thread, .. } => {
                let child = self.add_child(&step, false);
                self.name(child, Actor::Thread(thread));
                self.refine(step, Action::Spawn(child), None)
            }
            EntryKind::Used { usage, object, .. } => {
                let at = self.refine(step, Action::Use(usage), Some(object));
                let changes = matches!(usage, Use::Drop(_) | Use::Transfer(End::Sender));
                self.trace.steps[at].touch(rough(object, changes));
                at
            }
            EntryKind::Wait(awaited) => self.add_wait(step, awaited),
            EntryKind::Release(_) if self.is_in_condvar(&step) => {
                self.progress[participant].last_step?
            }
            EntryKind::Acquire(lock, _) if self.is_in_condvar(&step) => {
                self.relock(participant, lock)?
            }
            EntryKind::Acquire(lock, mode) | EntryKind::Convert(lock, mode) => {
                let at = self.refine(step, Action::Lock(mode), Some(Object::at(lock)));
                self.guards.insert((participant, lock), at);
                at
            }
            EntryKind::Release(lock) => self.add_unlock(step, lock),
            EntryKind::FailedCall(errno) => self.add_aside(plain(Action::FailedCall(errno))),
            EntryKind::PassedError => self.add_aside(plain(Action::PassError)),
            EntryKind::Elapsed => self.add(plain(Action::TimeOut)),
            EntryKind::Panic => self.add(plain(Action::Panic)),
            EntryKind::Cancel => self.add(Step {
                action: Action::Cancel,
                ..self.resumption(participant)
            }),
            EntryKind::End => self.add_end(participant),
            _ => return None,
        })
    }

    /// Returns the participant of a task's entry, or `None` if the entry only says which future is polled.
    fn follow_branches(&mut self, entry: &Entry, task: usize) -> Option<usize> {
        let polled = self.polled.entry(task).or_default();
        let participant = polled.last().map_or(task, |(_, participant)| *participant);
        match entry.kind {
            EntryKind::Detail(Detail::EnterBranch(address)) => {
                if self.branches == Branches::Apart {
                    let branch = self.branch_at(entry, participant, address);
                    self.polled.entry(task).or_default().push((address, branch));
                }
            }
            EntryKind::Detail(Detail::LeaveBranch { is_pending }) => {
                if let Some((address, _)) = polled.pop().filter(|_| !is_pending) {
                    self.by_branch.remove(&address);
                }
            }
            // A panic unwinds through the polls.
            EntryKind::Panic => {
                polled.clear();
                return Some(participant);
            }
            _ => return Some(participant),
        }
        None
    }

    fn branch_at(&mut self, entry: &Entry, parent: usize, address: usize) -> usize {
        if let Some(known) = self.by_branch.get(&address) {
            return *known;
        }
        let join = Step {
            participant: parent,
            stack: (self.frames).stack(self.places, self.start_of_code, &entry.calls),
            ..Step::default()
        };
        let branch = self.add_child(&join, true);
        self.trace.participants[branch].is_branch = true;
        self.by_branch.insert(address, branch);
        branch
    }

    fn add_detail(&mut self, entry: &Entry, detail: Detail, mut step: Step) -> usize {
        let participant = step.participant;
        match detail {
            Detail::Operation { callee } => {
                step.callee = self.frames.callee(self.places, callee);
                // The failure may come before the call returns.
                if let Some(end) = step.callee.drops {
                    step.action = Action::Use(Use::Drop(end));
                }
                self.open(step)
            }
            Detail::KeepWaker { callee } => {
                step.callee = self.frames.callee(self.places, callee);
                step.action = Action::KeepWaker;
                self.open(step)
            }
            Detail::Resume | Detail::TimeOut => self.add_end_of_wait(step, detail),
            Detail::Suspend { callee } => match self.progress[participant].last_step {
                Some(last) if matches!(self.trace.steps[last].action, Action::Wait(_)) => last,
                _ => {
                    step.callee = self.frames.callee(self.places, callee);
                    step.action = Action::Wait(Awaited::Unknown);
                    self.place_at_spawn(&mut step);
                    self.add(step)
                }
            },
            Detail::SpawnTask(header) => {
                let child = self.add_child(&step, true);
                self.by_header.insert(header.address, child);
                self.trace.participants[child].header = Some(header);
                self.refine(step, Action::Spawn(child), None)
            }
            Detail::Poll(_) => {
                let mut step = self.resumption(participant);
                step.touch(exact(self.life_of(participant), false));
                self.add(step)
            }
            Detail::EndBlockingTask => {
                self.blocking.remove(&entry.thread);
                self.add_end(participant)
            }
            Detail::Joined(thread) => {
                let joined = self.participant_of(Actor::Thread(thread));
                step.action = Action::Join(joined);
                step.touch(rough(self.life_of(joined), false));
                self.add(step)
            }
            Detail::Delay { ns } => {
                step.action = Action::Delay { ns };
                self.add_aside(step)
            }
            Detail::Fault(injected_fault) => {
                step.action = Action::Fault(injected_fault);
                self.add_aside(step)
            }
            Detail::StartChild => {
                step.action = Action::StartChild;
                self.add(step)
            }
            Detail::EnterBranch(_)
            | Detail::LeaveBranch { .. }
            | Detail::Borrow(_)
            | Detail::ChildRuns => {
                unreachable!("these are no steps")
            }
            Detail::Io(io) => self.add_io(step, io),
        }
    }

    fn add_wait(&mut self, step: Step, awaited: Awaited) -> usize {
        let open = &mut self.progress[step.participant].open_step;
        if let Some(kept) = open.take_if(|at| self.trace.steps[*at].action == Action::KeepWaker) {
            self.trace.steps[kept].stack = step.stack;
            return kept;
        }
        // A second poll of tokio's `Notified` begins at an atomic of that future, and not of the `Notify`.
        let mut earlier = self.trace.steps.iter().rev().take(POLL_STEPS_MAX);
        let last = earlier.find(|it| it.participant == step.participant && !it.is_minor());
        let awaited = match (
            awaited,
            last.filter(|it| it.stack == step.stack).map(|it| it.action),
        ) {
            (
                Awaited::Signal(Use::AwaitNotify, _),
                Some(Action::Wait(first @ Awaited::Signal(Use::AwaitNotify, _))),
            ) => first,
            _ => awaited,
        };
        let object = match awaited {
            Awaited::Lock(lock, _) => Some(Object::at(lock)),
            Awaited::Signal(_, object) => Some(object),
            _ => None,
        };
        self.refine(step, Action::Wait(awaited), object)
    }

    /// Makes the end of the wait on a condition variable an acquisition, which it is in precompiled code.
    fn relock(&mut self, participant: usize, lock: usize) -> Option<usize> {
        let last = self.progress[participant].last_step?;
        let steps = &mut self.trace.steps;
        let own = (0..=last)
            .rev()
            .filter(|at| steps[*at].participant == participant);
        let mut in_wait = own.take_while(|at| steps[*at].stack == steps[last].stack);
        let end = in_wait.find(|at| steps[*at].action != Action::Call);
        let resumed = end.filter(|at| {
            matches!(
                steps[*at].action,
                Action::Resume | Action::Use(Use::AwaitCondvar)
            )
        });
        let Some((resumed, first)) = resumed.zip(self.guards.get(&(participant, lock))) else {
            return Some(last);
        };
        let first = steps[*first].clone();
        let step = &mut steps[resumed];
        (step.action, step.object) = (first.action, first.object);
        first
            .touches
            .into_iter()
            .for_each(|touch| step.touch(touch));
        self.progress[participant].open_step = None;
        Some(resumed)
    }

    /// Adds a release. If a dependency's helper has returned the guard, its caller counts as the taker.
    fn add_unlock(&mut self, step: Step, lock: usize) -> usize {
        if let Some(taken) = self.guards.remove(&(step.participant, lock)) {
            let stack = &mut self.trace.steps[taken].stack;
            if let [helper, caller, ..] = &stack[..]
                && helper
                    .package()
                    .is_some_and(|it| Some(it) == caller.package())
                && step
                    .stack
                    .first()
                    .is_some_and(|it| it.is_in_function_of(caller))
            {
                *stack = stack[1..].into();
            }
        }
        self.refine(step, Action::Unlock, Some(Object::at(lock)))
    }

    /// Adds the end of a blocking wait, which depends on whoever has changed the awaited object.
    fn add_end_of_wait(&mut self, mut step: Step, detail: Detail) -> usize {
        if let Some(wait) = self.progress[step.participant].last_step {
            let wait = &self.trace.steps[wait];
            step.callee = wait.callee.clone();
            step.object = wait.object;
            step.touches = Vec::from_iter(wait.touches.iter().map(|touch| Touch {
                changes: false,
                ..*touch
            }));
            let is_pause = matches!(wait.action, Action::Wait(Awaited::Timer | Awaited::Child));
            if detail == Detail::TimeOut && !is_pause {
                step.action = Action::TimeOut;
                return self.add(step);
            }
        }
        step.action = Action::Resume;
        self.open(step)
    }

    fn add_io(&mut self, mut step: Step, io: Io) -> usize {
        self.place_at_spawn(&mut step);
        let location = Object::at(io.identity as usize);
        let is_file = io.file_name().is_some();
        let at = self.refine(step, Action::Io(io), is_file.then_some(location));
        self.trace.steps[at].is_beside_child = std::mem::take(&mut self.is_beside_child);
        self.trace.steps[at].touch(Touch {
            location,
            changes: !matches!(io.verb, IoVerb::Inspect | IoVerb::Open | IoVerb::Read),
            is_rough: !is_file,
        });
        at
    }

    /// Gives a step without source the call that has spawned its participant, as for the work of `tokio::fs`.
    fn place_at_spawn(&self, step: &mut Step) {
        if step.stack.is_empty() {
            step.stack = self.trace.participants[step.participant].spawned_at.clone();
        }
    }

    fn add_end(&mut self, participant: usize) -> usize {
        self.add(Step {
            participant,
            action: Action::End,
            stack: self.trace.participants[participant].spawned_at.clone(),
            touches: vec![exact(self.life_of(participant), true)],
            ..Step::default()
        })
    }

    /// Returns the step with which a participant starts, or goes on from its last one.
    fn resumption(&self, participant: usize) -> Step {
        let (action, stack) = match self.progress[participant].last_step {
            Some(last) => (Action::Resume, &self.trace.steps[last].stack),
            None => (
                Action::Start,
                &self.trace.participants[participant].spawned_at,
            ),
        };
        Step {
            participant,
            action,
            stack: stack.clone(),
            ..Step::default()
        }
    }

    /// Returns the location that says whether a participant has ended. No memory has a participant's number.
    fn life_of(&self, participant: usize) -> Object {
        (self.trace.participants[participant].header).unwrap_or(Object::at(participant + 1))
    }

    /// Returns `true` in the wait on a condition variable, whose guard lives on.
    fn is_in_condvar(&self, step: &Step) -> bool {
        self.progress[step.participant]
            .last_step
            .is_some_and(|last| {
                let last = &self.trace.steps[last];
                last.callee.effect == Effect::Waits && last.stack == step.stack
            })
    }

    /// Says what the running operation does, or adds a step if that is known already.
    fn refine(&mut self, step: Step, action: Action, object: Option<Object>) -> usize {
        let open = self.progress[step.participant].open_step.take();
        let open = open.filter(|open| {
            let open = &self.trace.steps[*open];
            open.stack == step.stack && open.callee.atomic.is_none()
        });
        let at = open.unwrap_or_else(|| self.add(step));
        let step = &mut self.trace.steps[at];
        step.action = action;
        step.object = object.or(step.object);
        // The user's code holds the guard of a map's shard, so the lock goes by the map.
        if matches!(
            action,
            Action::Lock(_) | Action::Unlock | Action::Wait(Awaited::Lock(..))
        ) && let Some(caller @ 1..) = step.stack.iter().position(|it| !it.is_in_sharded_map())
        {
            step.stack = step.stack[caller..].into();
        }
        at
    }

    fn open(&mut self, step: Step) -> usize {
        let participant = step.participant;
        let at = self.add(step);
        self.progress[participant].open_step = Some(at);
        at
    }

    fn add(&mut self, step: Step) -> usize {
        let progress = &mut self.progress[step.participant];
        progress.last_step = Some(self.trace.steps.len());
        progress.open_step = None;
        self.add_aside(step)
    }

    /// Adds a step that leaves the running operation open.
    fn add_aside(&mut self, step: Step) -> usize {
        self.trace.steps.push(step);
        self.trace.steps.len() - 1
    }

    /// Returns `None` for a task whose spawn was not traced, such as a runtime's worker.
    fn begin_poll(&mut self, entry: &Entry, header: usize) -> Option<()> {
        let participant = *self.by_header.get(&header)?;
        if entry.task == 0 {
            self.blocking.insert(entry.thread, participant);
            self.trace.participants[participant].actor = Some(Actor::Thread(entry.thread));
        } else {
            self.name(participant, Actor::Task(entry.task));
        }
        Some(())
    }

    fn participant_of(&mut self, actor: Actor) -> usize {
        if let Some(participant) = self.by_actor.get(&actor) {
            return *participant;
        }
        let lineage = self.trace.participants.len() as u64;
        let participant =
            self.add_participant(lineage, matches!(actor, Actor::Task(_)), Stack::default());
        self.name(participant, actor);
        participant
    }

    fn name(&mut self, participant: usize, actor: Actor) {
        self.by_actor.insert(actor, participant);
        self.trace.participants[participant].actor = Some(actor);
    }

    /// Counts threads and tasks apart, because a pool starts a thread only if none is idle.
    fn add_child(&mut self, spawn: &Step, is_task: bool) -> usize {
        let n_children = &mut self.progress[spawn.participant].n_children[usize::from(is_task)];
        *n_children += 1;
        let position = 2 * *n_children + u64::from(is_task);
        let lineage = mix(self.trace.participants[spawn.participant].lineage, position);
        self.add_participant(lineage, is_task, spawn.stack.clone())
    }

    fn add_participant(&mut self, lineage: u64, is_task: bool, spawned_at: Stack) -> usize {
        self.trace.participants.push(Participant {
            lineage,
            is_task,
            spawned_at,
            ..Participant::default()
        });
        self.progress.push(Progress::default());
        self.progress.len() - 1
    }
}

fn exact(location: Object, changes: bool) -> Touch {
    Touch {
        location,
        changes,
        is_rough: false,
    }
}

fn rough(location: Object, changes: bool) -> Touch {
    Touch {
        is_rough: true,
        ..exact(location, changes)
    }
}
