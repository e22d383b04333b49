//! The fault points of an execution, and the facts for the verdict. Nothing here takes a step.

use std::ffi::CStr;

use super::Execution;
use crate::cancel::Drain;
use crate::class::{Owner, Role};
use crate::faults::{Fact, FactKind, Fault, FaultKind, InjectedFault, Point, Stack};
use crate::shared::{Actor, EventKind, FRAMES_MAX, Recording};
use crate::sys;

/// The variables of the environment that a test reads to pause and to resume faults. A read needs
/// neither a dependency nor `unsafe`, and does nothing without the scheduler.
const PAUSE: &CStr = c"INTERLOCK_PAUSE_FAULTS";
const RESUME: &CStr = c"INTERLOCK_RESUME_FAULTS";

/// Follows a read of the environment.
pub(crate) fn reads_variable(name: &CStr) {
    if name == PAUSE || name == RESUME {
        sys::with(|execution, _| execution.shared.faults.is_paused = name == PAUSE);
    }
}

impl Execution {
    /// Returns `true` if this execution looks for the points of a kind.
    #[inline]
    pub(crate) fn injects(&self, kind: FaultKind) -> bool {
        self.shared.plan.faults.kinds.has(kind)
    }

    pub(crate) fn has_injected(&self, kind: FaultKind) -> bool {
        let injected_faults = &self.shared.faults.injected_faults;
        injected_faults
            .iter()
            .any(|injected_fault| injected_fault.fault.kind == kind)
    }

    /// Returns the calls that lead here within the calling thread's task.
    pub(crate) fn call_stack(&self, me: usize) -> Stack {
        self.calls_in_task(me, None).collect()
    }

    /// Visits a point. Returns the variant of the fault that is injected there, if any.
    pub(crate) fn fault_point(&mut self, me: usize, point: &Point) -> Option<u8> {
        if !self.injects(point.kind()) || self.shared.faults.is_paused {
            return None;
        }
        let mut fault = self.shared.faults.visit(point);
        let last_variant = point.n_variants.checked_sub(1)?;
        let injected_faults = &self.shared.faults.injected_faults;
        if let Some(earlier) = injected_faults
            .iter()
            .find(|injected_fault| injected_fault.fault.point == fault.point)
        {
            return fault
                .kind
                .is_lasting()
                .then_some(earlier.fault.variant.min(last_variant));
        }
        fault.variant = self.given_fault(&fault)?.variant.min(last_variant);

        let injected_fault_idx = injected_faults.len() as u64;
        let actor = self.actor(me);
        self.shared.faults.injected_faults.push(InjectedFault {
            fault,
            point: *point,
            actor,
        });
        self.add_fact_at(actor, FactKind::Injected, injected_fault_idx, &point.stack);
        self.record(me, EventKind::Fault, injected_fault_idx);
        sys::interlock_fault();
        Some(fault.variant)
    }

    fn given_fault(&self, here: &Fault) -> Option<&Fault> {
        let plan = &self.shared.plan;
        plan.faults.given.iter().find(|given| {
            // A recording repeats an execution exactly, as its token will.
            if given.point == 0 || plan.recording != Recording::Off {
                (given.kind, given.index) == (here.kind, here.index)
            } else {
                (given.point, given.visit) == (here.point, here.visit)
            }
        })
    }

    /// Logs a fact of the calling thread or its task.
    pub(crate) fn add_fact(&mut self, me: usize, kind: FactKind, value: u64) {
        self.add_fact_at(self.actor(me), kind, value, &self.call_stack(me));
    }

    pub(crate) fn add_fact_at(&mut self, actor: Actor, kind: FactKind, value: u64, stack: &Stack) {
        let site = if self.is_traced {
            self.shared.trace.n_entries
        } else {
            0
        };
        self.shared.faults.facts.push(Fact {
            kind,
            actor,
            value,
            stack: *stack,
            site,
        });
    }

    /// Logs a panic. An execution without faults does so too, for `search/executor/panics.rs`.
    pub(super) fn log_panic(&mut self, me: usize) {
        let kind = match self.shared.faults.cancel.drain {
            _ if self.shared.faults.facts.is_cut => return,
            Drain::NotBegun => FactKind::Panicked,
            Drain::Running => FactKind::PanickedInDrain,
            Drain::Complete | Drain::Truncated => return,
        };
        self.shared.faults.has_panic = !self.shared.plan.faults.kinds.is_empty();

        // A panic begins in precompiled code, so only the real stack has its line.
        let mut frames = [0; FRAMES_MAX];
        let n_frames = sys::backtrace(&mut frames);
        let mut calls = Stack::default();
        let mut callees = Stack::default();
        for pair in frames[..n_frames].windows(2) {
            // A call that never returns may be the last instruction of its function.
            let caller = self.symbols.class(pair[1].wrapping_sub(1));
            if caller.role == Role::PollsTask {
                break;
            }
            if caller.owner == Owner::User {
                callees.push(pair[0]);
                calls.push(pair[1]);
            }
        }
        self.add_fact_at(self.actor(me), kind, 0, &calls);
        self.add_fact_at(self.actor(me), FactKind::Unwinds, 0, &callees);
    }

    pub(crate) fn log_thread_join(&mut self, me: usize, thread: usize) {
        if self.is_traced && self.shared.faults.has_panic {
            self.add_fact(me, FactKind::JoinedThread, thread as u64);
        }
    }

    /// Follows a traced access, which in the poll of a `JoinHandle` names its task. That poll may be a
    /// library's, as in a `JoinSet`.
    pub(super) fn log_task_join(&mut self, me: usize, address: usize) {
        if !self.shared.faults.has_panic || !self.is_within(me, Role::JoinsTask) {
            return;
        }
        let Some(origin) = self.shared.trace.origin_of(address) else {
            return;
        };
        let made = u64::from(origin.entry);
        let facts = self.shared.faults.facts.iter().rev();
        let mut recent = facts.take_while(|fact| !fact.kind.is_panic());
        if !recent.any(|fact| fact.kind == FactKind::JoinedTask && fact.value == made) {
            self.add_fact(me, FactKind::JoinedTask, made);
        }
    }
}
