//! The resolved trace of an execution: all that its threads and tasks did, in order, and how each ended. It
//! has places for addresses, so an explanation needs nothing else.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::frames::{Callee, Code, Frame, Stack, ValueType};
use crate::search::base::places::{Effect, ObjectKind};
use crate::shared::Actor;
use crate::subject::Subject;
use crate::trace::{Awaited, Borrow, Io, Object};
use crate::trace_roles::Use;
use crate::waits::internal::{ActorStatus, Mode};

/// An execution. Participants and steps are known by their indices.
#[derive(Clone, Default)]
pub(crate) struct Trace {
    pub(crate) subject: Subject,
    pub(crate) participants: Vec<Participant>,
    pub(crate) steps: Vec<Step>,
    pub(crate) turns: Vec<Turn>,
    /// The participant that runs the test's function.
    pub(crate) test: usize,
    /// `true` if the test makes the calls of a scenario.
    pub(crate) is_scenario: bool,
    /// The description of each injected fault.
    pub(crate) faults: Vec<String>,
    pub(crate) result: TestResult,
}

/// The way in which a trace ends.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum TestResult {
    #[default]
    Passed,
    /// The last step is a panic or an exit with an error.
    Failed,
    /// The last step is the end of the process by a signal.
    Killed,
    /// A call of a scenario has had a result that no order explains.
    WrongResult,
    /// This participant never ends.
    Hang(usize),
    /// These participants wait for each other.
    Cycle(Vec<usize>),
    /// A fault has harmed this participant.
    Victim(usize),
}

/// A thread, a task, a task of `spawn_blocking`, or a joined future.
#[derive(Clone, Default)]
pub(crate) struct Participant {
    /// A hash of its place in the tree of spawns, by which another execution knows it.
    pub(crate) lineage: u64,
    pub(crate) is_task: bool,
    /// `true` for a future that its task has joined with others. It also counts as a task.
    pub(crate) is_branch: bool,
    /// A task has none before its first poll.
    pub(crate) actor: Option<Actor>,
    pub(crate) spawned_at: Stack,
    /// The header of a task.
    pub(crate) header: Option<Object>,
    /// The name that a thread has given itself.
    pub(crate) given_name: Option<String>,
    /// Only a hang and the harm of a fault have this.
    pub(crate) fate: Option<Fate>,
}

/// The state of a participant when the execution ends, with its last steps of some kinds.
#[derive(Clone)]
pub(crate) struct Fate {
    pub(crate) status: ActorStatus,
    pub(crate) waits: Vec<FinalWait>,
    /// A panic, an error that was passed on, or the wait in which the participant was cancelled.
    pub(crate) failures: Vec<usize>,
    /// The system call whose error was passed on.
    pub(crate) failed_call: Option<usize>,
    pub(crate) timeout: Option<usize>,
}

/// A wait that has not ended.
#[derive(Clone)]
pub(crate) struct FinalWait {
    pub(crate) step: usize,
    /// The channel, `Notify` or condition variable, if the wait is for a signal.
    pub(crate) signal: Option<Object>,
    pub(crate) peers: Vec<Peer>,
    /// The steps that have cloned a sender of the channel.
    pub(crate) clones: Vec<usize>,
}

/// A stretch in which one thread runs.
#[derive(Clone)]
pub(crate) struct Turn {
    pub(crate) thread: usize,
    /// The number of decisions up to the one that picked the thread.
    pub(crate) n_decided: u64,
    pub(crate) steps: Vec<usize>,
}

/// One thing that a participant did.
#[derive(Clone, Default)]
pub(crate) struct Step {
    pub(crate) participant: usize,
    pub(crate) action: Action,
    pub(crate) stack: Stack,
    pub(crate) callee: Rc<Callee>,
    /// The object that the source names here.
    pub(crate) object: Option<Object>,
    pub(crate) touches: Vec<Touch>,
    /// `true` if the innermost frame is a method of the workspace's own lock, which does nothing else.
    pub(crate) is_in_lock_wrapper: bool,
    /// For an acquisition, the strongest access through its guard, if that is known.
    pub(crate) borrow: Option<Borrow>,
    /// `true` for a system call during which a child process was running.
    pub(crate) is_beside_child: bool,
    /// `true` for a step that only a passing execution has. An explanation appends these.
    pub(crate) is_missing: bool,
}

/// A step's use of a location, such as one of a channel's atomics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Touch {
    pub(crate) location: Object,
    pub(crate) changes: bool,
    /// `true` if the location stands for several, so that it proves no race.
    pub(crate) is_rough: bool,
}

/// The kind of a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Action {
    /// An operation of which only the callee is known.
    #[default]
    Call,
    Atomic {
        ty: ValueType,
        before: u64,
        after: u64,
    },
    Lock(Mode),
    Unlock,
    Use(Use),
    Io(Io),
    Wait(Awaited),
    KeepWaker,
    Start,
    Resume,
    TimeOut,
    Spawn(usize),
    Join(usize),
    End,
    Cancel,
    Panic,
    /// The test's process ends with an error or a signal, and nothing has panicked.
    Fail,
    /// A call has set `errno` to this value.
    FailedCall(i32),
    PassError,
    Delay {
        ns: u64,
    },
    Fault(usize),
    StartChild,
}

/// A participant that could have ended a wait, or that is in its way.
#[derive(Clone, Copy)]
pub(crate) struct Peer {
    pub(crate) participant: usize,
    /// Its acquisition, its own wait, or its last use of the object.
    pub(crate) step: Option<usize>,
    pub(crate) status: ActorStatus,
    /// `true` if it has left a future in the object's queue, and no longer polls it.
    pub(crate) has_left_future: bool,
    /// `true` if it needs the thread that the wait blocks.
    pub(crate) needs_thread: bool,
}

impl Step {
    /// Returns `true` for bookkeeping, which is shown only if the failure is about it.
    pub(crate) fn is_minor(&self) -> bool {
        match self.action {
            _ if self.stack.is_empty() => true,
            Action::Call => {
                matches!(self.callee.effect, Effect::Counts | Effect::Drives)
                    || self.callee.makes_channel
                    || matches!(&*self.callee.method, "JoinHandle::drop" | "Notified::drop")
                    || self.callee.method.ends_with("Guard::drop")
                    || self.is_in_unlock_of_map()
            }
            Action::Atomic { .. } => self.is_in_unlock_of_map(),
            Action::Use(usage) => matches!(usage, Use::Clone(_) | Use::AwaitCondvar),
            Action::KeepWaker
            | Action::Start
            | Action::Resume
            | Action::FailedCall(_)
            | Action::PassError => true,
            _ => false,
        }
    }

    /// Returns `true` for the work behind the release of a map's guard, which is a step of its own.
    fn is_in_unlock_of_map(&self) -> bool {
        let entrance = self
            .stack
            .iter()
            .rfind(|frame| frame.code == Code::Dependency);
        entrance
            .is_some_and(|frame| frame.is_in_sharded_map() && frame.method().starts_with("unlock"))
    }

    /// Returns the number of inner frames that only pass the call on, as a dependency's own
    /// `Atomic::load` does. Their callers have the better name for the object.
    pub(crate) fn n_wrappers(&self) -> usize {
        if self.is_in_lock_wrapper {
            return 1;
        }
        let passes_on = |frame: &&Frame| {
            frame.code == Code::Dependency
                && match self.action {
                    Action::Atomic { .. } => frame.method().starts_with(&self.callee.method),
                    Action::Lock(_) => frame.method() == self.callee.method,
                    _ => false,
                }
        };
        let inner = &self.stack[..self.stack.len().saturating_sub(1)];
        inner.iter().take_while(passes_on).count()
    }

    /// Returns a location that both steps use and one changes.
    pub(crate) fn conflict_with(&self, other: &Step) -> Option<Object> {
        let conflicts = |touch: &&Touch| {
            let mut others = other.touches.iter().filter(|it| !it.is_rough);
            others.any(|it| it.location == touch.location && (it.changes || touch.changes))
        };
        let mut exact = self.touches.iter().filter(|touch| !touch.is_rough);
        exact.find(conflicts).map(|touch| touch.location)
    }

    pub(crate) fn object_kind(&self) -> Option<ObjectKind> {
        match self.action {
            Action::Use(usage) | Action::Wait(Awaited::Signal(usage, _))
                if usage.is_of_channel() =>
            {
                Some(ObjectKind::Channel)
            }
            Action::Lock(_) | Action::Unlock | Action::Wait(Awaited::Lock(..)) => {
                self.callee.object_kind.or(Some(ObjectKind::Lock))
            }
            _ => self.callee.object_kind,
        }
    }

    pub(crate) fn touch(&mut self, touch: Touch) {
        let mut known = self.touches.iter_mut();
        match known.find(|it| (it.location, it.is_rough) == (touch.location, touch.is_rough)) {
            Some(known) => known.changes |= touch.changes,
            None => self.touches.push(touch),
        }
    }
}

impl Trace {
    /// Marks the acquisitions in a function that passes its call on, and has no step at another place.
    pub(crate) fn mark_lock_wrappers(&mut self) {
        let told = self.steps.iter().filter(|step| !step.is_minor());
        // Equal stacks share their memory.
        let stacks =
            BTreeMap::from_iter(told.map(|step| (step.stack.as_ptr(), step.stack.clone())));
        let frames = BTreeSet::from_iter(stacks.values().flat_map(|stack| stack.iter()));
        for step in &mut self.steps {
            if let Action::Lock(_) | Action::Wait(Awaited::Lock(..)) = step.action
                && let [frame, caller, ..] = &step.stack[..]
            {
                step.is_in_lock_wrapper = frame.code != Code::Dependency
                    && frame.method() == step.callee.method
                    && caller.lock_class.is_some()
                    && frames
                        .iter()
                        .all(|it| *it == frame || !it.is_in_function_of(frame));
            }
        }
    }

    /// Returns the first turn that follows a decision, which may be the one that picked its thread.
    pub(crate) fn turn_after(&self, decision: u64) -> usize {
        self.turns.partition_point(|turn| turn.n_decided < decision)
    }

    /// Returns the task whose handle a step polls.
    pub(crate) fn joined_task(&self, step: &Step) -> Option<usize> {
        let polled = step
            .touches
            .first()
            .filter(|_| step.callee.object_kind == Some(ObjectKind::Task));
        let header = polled?.location;
        self.participants
            .iter()
            .rposition(|it| it.header == Some(header))
    }

    /// Returns `true` if a step gives a permit up without an operation that gives it back.
    pub(crate) fn forgets_permit(&self, at: usize) -> bool {
        let step = &self.steps[at];
        let is_taken =
            |it: &Step| (it.action, it.object) == (Action::Lock(Mode::Permit), step.object);
        let next = self.steps[at + 1..]
            .iter()
            .find(|it| it.participant == step.participant);
        step.action == Action::Unlock
            && step.touches.is_empty()
            && next.is_some_and(|next| next.stack != step.stack)
            && self.steps[..at].iter().any(is_taken)
    }

    /// Returns who did what up to the first panic, without waits and bookkeeping.
    pub(crate) fn order(&self) -> Vec<(u64, &Stack)> {
        let steps = self
            .steps
            .iter()
            .take_while(|it| it.action != Action::Panic);
        let waits = |step: &Step| {
            matches!(step.action, Action::Wait(_))
                || (self.joined_task(step).is_some() && step.callee.method.ends_with("poll"))
        };
        let deeds = steps.filter(|step| !step.is_minor() && !waits(step));
        Vec::from_iter(deeds.map(|it| (self.participants[it.participant].lineage, &it.stack)))
    }

    /// Returns the participant that an actor has run last.
    pub(crate) fn participant_of(&self, actor: Actor) -> Option<usize> {
        let mut participants = self.participants.iter();
        participants.rposition(|participant| participant.actor == Some(actor))
    }

    pub(crate) fn ends_task(&self, at: usize) -> bool {
        let step = &self.steps[at];
        step.action == Action::End && self.participants[step.participant].is_task
    }

    pub(crate) fn lineage(&self, step: usize) -> u64 {
        self.participants[self.steps[step].participant].lineage
    }

    pub(crate) fn last_step(
        &self,
        participant: usize,
        is_wanted: fn(&Step) -> bool,
    ) -> Option<usize> {
        let mut steps = self.steps.iter();
        steps.rposition(|step| {
            step.participant == participant && !step.is_missing && is_wanted(step)
        })
    }
}
