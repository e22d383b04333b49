//! Tests of the rules of `model-runner/docs/faults.md`, each with its near miss. This file has the words in which
//! their records are written.

mod cancel;
mod capacity;
mod general;
mod io;

use super::cancel::FinalState;
use super::record::{ControlRun, Observation, Record};
use super::verdict::judge;
use crate::cancel::{Drain, Phase, Position, Scope, ScopePoll};
use crate::faults::{Fact, FactKind, Fault, InjectedFault, Operation, Point};
use crate::search::base::places::{Location, Locations, Origin};
use crate::search::executor::fault_verdict::Verdict;
use crate::search::executor::run::Ending;
use crate::shared::Actor;
use crate::trace::{Awaited, Calls, Entry, EntryKind, Object};
use crate::trace_roles::{End, Use};
use crate::waits::internal::Mode;

const MAIN: Actor = Actor::Thread(1);
const FIRST: Actor = Actor::Thread(2);
const SECOND: Actor = Actor::Thread(3);
const FAILED: Ending = Ending::Failed(101);

// An address is its own line number. Test code comes first, then the code under test, and then `std`.
const TEST: usize = 1;
const HELPER: usize = 2;
const PUT: usize = 10;
const GET: usize = 11;
const START: usize = 12;
const WORK: usize = 13;
const DROP: usize = 14;
const UNWRAP: usize = 20;
const ASSERT: usize = 21;
const CATCH: usize = 22;

/// The channel that the first entry of a trace makes.
const CHANNEL: Object = Object {
    address: 0,
    made: Some(0),
};
const MESSAGE: Awaited = Awaited::Signal(Use::Transfer(End::Receiver), CHANNEL);
const LOCK: Awaited = Awaited::Lock(8, Mode::Write);

/// Begins the record of an execution with this ending.
fn execution(ending: Ending) -> Observation {
    let target = ScopePoll {
        scope: Scope {
            operation: Operation::Call,
            address: 0,
            branch: 0,
        },
        number: 0,
        thread: 1,
        task: 1,
        stack: 0,
        n_outer_calls: 0,
        is_internal: false,
        entry: None,
        has_other_steps: false,
    };
    Observation {
        ending,
        main: MAIN,
        is_tolerated: false,
        has_cycle: false,
        is_cut: false,
        is_at_limit: false,
        injected_faults: Vec::new(),
        facts: Vec::new(),
        lacks_facts: false,
        trace: Some(Vec::new()),
        start_of_code: 0,
        cancel: FinalState {
            phase: Phase::NotInjected,
            target,
            drain: Drain::NotBegun,
            tasks: Vec::new(),
            main: Position::default(),
        },
    }
}

impl Observation {
    fn with(&self, change: impl FnOnce(&mut Self)) -> Self {
        let mut changed = self.clone();
        change(&mut changed);
        changed
    }

    fn tolerated(&self) -> Self {
        self.with(|run| run.is_tolerated = true)
    }

    fn ending(&self, ending: Ending) -> Self {
        self.with(|run| run.ending = ending)
    }

    fn fact(&self, actor: Actor, kind: FactKind, stack: &[usize]) -> Self {
        let fact = Fact {
            kind,
            actor,
            value: 0,
            stack: stack.iter().copied().collect(),
            site: self.trace.as_ref().unwrap().len(),
        };
        self.with(|run| run.facts.push(fact))
    }

    fn entry(&self, actor: Actor, kind: EntryKind, stack: &[usize]) -> Self {
        let mut calls = Calls::default();
        for (call, address) in calls.iter_mut().zip(stack) {
            *call = *address as u32;
        }
        let entry = Entry {
            kind,
            thread: thread_of(actor),
            task: 0,
            poll: 0,
            calls,
        };
        self.with(|run| run.trace.as_mut().unwrap().push(entry))
    }

    fn inject(&self, actor: Actor, operation: Operation, stack: &[usize]) -> Self {
        let point = Point::new(operation, stack.iter().copied().collect());
        let fault = Fault {
            kind: point.kind(),
            ..Fault::default()
        };
        self.with(|run| {
            run.injected_faults.push(InjectedFault {
                fault,
                point,
                actor,
            })
        })
        .fact(actor, FactKind::Injected, stack)
    }

    fn fails(&self, actor: Actor, operation: Operation, stack: &[usize]) -> Self {
        self.inject(actor, operation, stack)
            .fact(actor, FactKind::CallFailed, stack)
    }

    fn spawns(&self, actor: Actor, child: Actor, stack: &[usize]) -> Self {
        let (thread, scope) = (thread_of(child), None);
        self.entry(actor, EntryKind::Spawn { thread, scope }, stack)
    }

    fn waits(&self, actor: Actor, awaited: Awaited, stack: &[usize]) -> Self {
        self.entry(actor, EntryKind::Wait(awaited), stack)
    }

    fn uses(&self, actor: Actor, usage: Use, stack: &[usize]) -> Self {
        self.entry(
            actor,
            EntryKind::Used {
                usage,
                object: CHANNEL,
                since: 0,
            },
            stack,
        )
    }

    fn sends(&self, actor: Actor, stack: &[usize]) -> Self {
        self.uses(actor, Use::Transfer(End::Sender), stack)
    }

    fn panics(&self, actor: Actor, callee: usize, stack: &[usize]) -> Self {
        self.fact(actor, FactKind::Panicked, stack)
            .fact(actor, FactKind::Unwinds, &[callee])
            .entry(actor, EntryKind::Panic, stack)
    }

    /// Adds an `unwrap` of the injected error.
    fn unwraps(&self, actor: Actor, stack: &[usize]) -> Self {
        self.fact(actor, FactKind::ErrorFormatted, stack)
            .fact(actor, FactKind::Printed, stack)
            .panics(actor, UNWRAP, stack)
    }

    fn ends(&self, actor: Actor) -> Self {
        self.entry(actor, EntryKind::End, &[])
    }

    /// Checks the verdict, given that nothing happens without the fault.
    #[track_caller]
    fn check(&self, expected: &str) {
        self.check_beside(&[], expected);
    }

    /// Checks the verdict. An expected note may leave out the end of its text.
    #[track_caller]
    fn check_beside(&self, controls: &[(ControlRun, Observation)], expected: &str) {
        let usual = [
            (ControlRun::Faultless, execution(Ending::Passed)),
            (ControlRun::FaultlessTraced, execution(Ending::Passed)),
            (ControlRun::Traced, self.clone()),
            (ControlRun::Repeated, self.clone()),
        ];
        let found = self.verdict(&[controls, &usual].concat());
        assert!(found.starts_with(expected), "{found}");
        assert_eq!(found.lines().count(), 1, "{found}");
    }

    fn verdict(&self, controls: &[(ControlRun, Observation)]) -> String {
        let run = &self.with(|run| run.trace = None);
        let all = controls.iter().map(|(_, control)| control).chain([run]);
        let addresses = all.flat_map(Observation::addresses);
        let locations = &Locations(addresses.map(|call| (call, location(call))).collect());
        match judge(&Record {
            run,
            controls,
            locations,
        }) {
            Err(control) => format!("needs {control:?}"),
            Ok(Verdict::Unknown) => "unknown".to_owned(),
            Ok(Verdict::Fails(harm)) => format!("fails: {}", harm.id()),
            Ok(Verdict::Harms(victim)) => format!("fails: {}", victim.harm.id()),
            Ok(Verdict::Survives(notes)) if notes.is_empty() => "passes".to_owned(),
            Ok(Verdict::Survives(notes)) => {
                Vec::from_iter(notes.iter().map(|note| format!("note: {}", note.text))).join("\n")
            }
        }
    }
}

fn location(address: usize) -> Location {
    let function = match address {
        DROP => "store::Store::drop",
        UNWRAP => "core::result::unwrap_failed",
        ASSERT => "core::panicking::assert_failed",
        CATCH => "std::panic::catch_unwind",
        _ => &format!("store::function_{address}"),
    };
    Location {
        function: function.to_owned(),
        origin: (TEST..UNWRAP).contains(&address).then(|| Origin {
            place: ("src/lib.rs".to_owned(), address as u32),
            is_test_code: address < PUT,
        }),
    }
}

fn thread_of(actor: Actor) -> usize {
    match actor {
        Actor::Thread(thread) => thread,
        _ => panic!("a written trace has only threads"),
    }
}
