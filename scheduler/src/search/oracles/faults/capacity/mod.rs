//! The rules for faults of the kind `capacity`.
//!
//! A shrunk queue stands for a load that the test lacks. Unlike a failed write, it never occurs in the
//! real program, and correct code may rely on the real size. So a hang counts only if its trace shows
//! that more load would cause it too.

mod blocking_pool;
mod full_channel;
mod load;

use std::collections::BTreeMap;

use super::hangs::Blame;
use super::{Evidence, Rules};
use crate::faults::{InjectedFault, Operation, Point};
use crate::search::base::places::{Locations, Place};
use crate::search::executor::fault_verdict::FaultNote;
use crate::search::trace::history::History;
use crate::shared::Actor;
use crate::trace::{Calls, Entry, EntryKind, N_INNER_CALLS, Object};
use crate::waits::internal::{Signal, Target};
use load::Load;

pub(super) struct Capacity;

/// The trace of a hang, and that of the same schedule without faults.
struct Traces<'a> {
    evidence: &'a Evidence<'a>,
    hang: &'a History<'a>,
    baseline: &'a History<'a>,
    /// The loads of the baseline's channels.
    loads: &'a BTreeMap<Object, Load>,
}

/// The part that test code has in a call.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Caller {
    /// Test code makes the call itself.
    Test,
    /// The code under test makes it, within the test's call that returns to this offset.
    CalledByTest(u32),
    /// The stack has no test code.
    Background,
    /// The trace lacks the outer calls.
    Unknown,
}

impl Rules for Capacity {
    fn describe(&self, injected_fault: &InjectedFault) -> String {
        let real = injected_fault.point.detail;
        match injected_fault.point.operation {
            Operation::BlockingPool => format!("the blocking pool has 1 thread instead of {real}"),
            Operation::Processors => format!("the machine has 1 processor instead of {real}"),
            _ => format!("the channel's capacity is 1 instead of {real}"),
        }
    }

    /// The size of a dependency's own channel may be part of its protocol.
    fn is_worth_trying(&self, locations: &Locations, point: &Point) -> bool {
        let maker = point.stack.first();
        point.operation != Operation::Channel
            || maker.is_some_and(|call| locations.place(*call).is_some())
    }

    fn excuses_hang(&self, evidence: &Evidence<'_>) -> bool {
        !matches!(blame(evidence), Blame::Code)
    }

    fn notes(&self, evidence: &Evidence<'_>) -> Vec<FaultNote> {
        if evidence.run.ending.is_hang()
            && let Blame::Unclear(note) = blame(evidence)
        {
            vec![note]
        } else {
            Vec::new()
        }
    }
}

fn blame(evidence: &Evidence<'_>) -> Blame {
    let (Some(hang), Some(baseline)) = (evidence.history, evidence.baseline_history) else {
        return unclear(None, "the test never ends, and is too long to find out why");
    };
    let traces = Traces {
        evidence,
        hang,
        baseline,
        loads: &Load::of_channels(baseline),
    };
    if traces.has_exhausted_pool() || traces.lacks_processors() {
        return Blame::Code;
    }
    traces.blame_for_full_channels()
}

fn unclear(place: Option<Place>, text: &str) -> Blame {
    Blame::Unclear(FaultNote {
        id: "doubtful-hang",
        place,
        text: text.to_owned(),
    })
}

impl Traces<'_> {
    /// Returns `true` if the code under test hangs on a real machine with one processor.
    fn lacks_processors(&self) -> bool {
        if !self.has_shrunk(Operation::Processors) || self.may_have_filled_queue() {
            return false;
        }
        let hang = self.hang;
        let main = self.evidence.main();
        // The number of processors may be the size of a queue or semaphore that the test overfills.
        for wait in hang.graph.waits() {
            if matches!(
                wait.target,
                Target::Signal(_, Signal::Capacity) | Target::Lock(..)
            ) && self.evidence.is_part_of_test(wait.waiter)
                && self.check_deadlock(wait.waiter).is_err()
            {
                return false;
            }
        }

        // Test code may occupy the only worker of a pool.
        let mut occupants = BTreeMap::new();
        for entry in hang.entries {
            occupants.insert(entry.thread, actor_of(entry));
        }
        occupants
            .into_values()
            .filter(|actor| *actor != main)
            .flat_map(|actor| hang.graph.waits_of(actor))
            .all(|wait| {
                let caller = self.caller(&hang.entries[wait.site].calls);
                matches!(caller, Caller::Background | Caller::Unknown)
            })
    }

    /// Returns `true` if a shrunk channel or pool may have had an effect.
    fn may_have_filled_queue(&self) -> bool {
        let mut entries = self.hang.entries.iter();
        let uses_pool = entries.any(|entry| entry.kind == EntryKind::SpawnBlocking);
        (uses_pool && self.has_shrunk(Operation::BlockingPool))
            || Load::of_channels(self.hang).iter().any(|(channel, load)| {
                (load.peak > 1 || load.has_blocked) && self.real_capacity(*channel).is_some()
            })
    }

    fn has_shrunk(&self, operation: Operation) -> bool {
        let mut injected_faults = self.evidence.run.injected_faults.iter();
        injected_faults.any(|injected_fault| injected_fault.point.operation == operation)
    }

    fn address(&self, offset: u32) -> usize {
        self.evidence.run.start_of_code + offset as usize
    }

    fn caller(&self, calls: &Calls) -> Caller {
        let mut has_tested_code = false;
        for offset in &calls[..N_INNER_CALLS] {
            if *offset == 0 {
                return Caller::Background;
            }
            match self.evidence.origin(&[self.address(*offset)]) {
                Some(origin) if !origin.is_test_code => has_tested_code = true,
                Some(_) if has_tested_code => return Caller::CalledByTest(*offset),
                Some(_) => return Caller::Test,
                None => {}
            }
        }
        Caller::Unknown
    }

    /// Returns the calls up to the innermost one in the workspace.
    fn up_to_workspace<'c>(&self, calls: &'c Calls) -> &'c [u32] {
        let innermost = calls.iter().position(|offset| {
            *offset == 0 || self.evidence.origin(&[self.address(*offset)]).is_some()
        });
        innermost.map_or(calls, |call_idx| &calls[..=call_idx])
    }
}

fn actor_of(entry: &Entry) -> Actor {
    Actor::of(entry.thread, entry.task)
}
