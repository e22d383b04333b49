//! A story as the runner gets it (`model-runner/src/protocol/story.rs`). The runner reads the names of
//! objects from the source, at the uses that are listed here.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use super::ending::FinalState;
use super::explanation::Explanation;
use super::race::Race;
use super::slice::{self, Length, Row};
use super::table::{mode_id, object_kind_id};
use crate::json::{Value, json};
use crate::search::base::places::Effect;
use crate::search::trace::frames::{Code, Frame, ValueType};
use crate::search::trace::resolved::{Action, Peer, Step, Trace};
use crate::shared::Actor;
use crate::subject::Subject;
use crate::trace::{Awaited, Borrow, IoVerb, Object};
use crate::trace_roles::{End, Use};
use crate::waits::internal::{ActorStatus, Ending, Mode};

/// The number of places that are offered for the name of an object.
const USES_MAX: usize = 6;
/// The value from which a number is shown in hexadecimal, since it is probably a set of bits.
const DECIMAL_MAX: u64 = 99_999;

/// All that a story is written from.
struct Writer<'a> {
    trace: &'a Trace,
    final_state: &'a FinalState,
    race: Option<&'a Race>,
    rows: &'a [Row],
    names: &'a BTreeMap<Actor, String>,
}

/// The things that the steps refer to by position.
#[derive(Default)]
struct Cast {
    participants: Vec<usize>,
    objects: Vec<Object>,
    pointers: Vec<u64>,
}

/// Returns the story of a failure. `names` are those of the table of steps.
pub(super) fn story(
    explanation: &Explanation,
    names: &BTreeMap<Actor, String>,
    length: Length,
) -> Value {
    let Explanation {
        trace,
        final_state,
        race,
        ..
    } = explanation;
    let write = |length, participants| {
        let rows = &slice::rows(trace, final_state, race.as_ref(), length);
        Writer {
            trace,
            final_state,
            race: race.as_ref(),
            rows,
            names,
        }
        .story(participants)
    };
    let (short, participants) = write(Length::Short, Vec::new());
    match length {
        Length::Short => short,
        // Namesakes are numbered in this order, so they keep their numbers.
        Length::Long => write(Length::Long, participants).0,
    }
}

/// Returns a story that has only these rows, and tells of no failure.
pub(super) fn story_of_rows(trace: &Trace, rows: &[Row]) -> Value {
    let writer = Writer {
        trace,
        final_state: &FinalState::default(),
        race: None,
        rows,
        names: &BTreeMap::new(),
    };
    writer.story(Vec::new()).0
}

impl Writer<'_> {
    /// Returns the story and its participants, which begin with the given ones.
    fn story(&self, participants: Vec<usize>) -> (Value, Vec<usize>) {
        let mut cast = Cast {
            participants,
            ..Cast::default()
        };
        let with_rows = self
            .rows
            .iter()
            .map(|row| self.trace.steps[row.step].participant);
        for participant in BTreeSet::from_iter(with_rows) {
            position(&mut cast.participants, participant);
        }
        let rows = Vec::from_iter(self.rows.iter().map(|row| self.step(row, &mut cast)));
        let mut stuck = Vec::new();
        for wait in &self.final_state.stuck {
            let peers = Vec::from_iter(wait.peers.iter().map(|it| self.peer(it, &mut cast)));
            stuck.push(json!({"step": self.row_of(wait.step), "peers": peers}));
        }
        let race = self.race.map(|race| {
            let object = race.location.map(|it| position(&mut cast.objects, it));
            json!({
                "early": self.row_of(race.early), "late": self.row_of(race.late), "object": object, "endless": race.is_endless,
                "first_end": race.first_end.and_then(|step| self.row_of(step)),
                "reader": self.only_reader(race).and_then(|step| self.row_of(step)),
            })
        });
        let story = json!({
            "actors": Vec::from_iter(cast.participants.iter().map(|participant| self.actor(*participant))),
            "objects": Vec::from_iter(cast.objects.iter().map(|object| self.object(*object))),
            "steps": rows, "race": race, "stuck": stuck, "subject": self.trace.subject.id(),
            "unresumed": Vec::from_iter(self.final_state.unresumed.iter().filter_map(|step| self.row_of(*step))),
            "beside_child": self.final_state.look_beside_child.and_then(|step| self.row_of(step)),
        });
        (story, cast.participants)
    }

    /// Returns the racing acquisition that only reads the lock's data, if the other one changes that.
    fn only_reader(&self, race: &Race) -> Option<usize> {
        match [race.early, race.late].map(|at| self.trace.steps[at].borrow) {
            _ if race.location.is_none() => None,
            [Some(Borrow::Shared), Some(Borrow::Mutable)] => Some(race.early),
            [Some(Borrow::Mutable), Some(Borrow::Shared)] => Some(race.late),
            _ => None,
        }
    }

    fn row_of(&self, step: usize) -> Option<usize> {
        self.rows.iter().position(|row| row.step == step)
    }

    fn racing_rows(&self, race: &Race) -> impl Iterator<Item = &Row> {
        let steps = [race.early, race.late];
        self.rows
            .iter()
            .filter(move |row| steps.contains(&row.step))
    }

    fn is_between_calls(&self, race: &Race) -> bool {
        self.racing_rows(race).all(|row| row.is_call(self.trace))
    }

    /// Returns a step's object. The two racing calls may begin at different atomics of theirs.
    fn object_of(&self, step: &Step) -> Option<Object> {
        let object = step.object?;
        let contested = self.race.and_then(|race| {
            let objects = [race.early, race.late].map(|at| self.trace.steps[at].object);
            let is_its_channel = |it: &Object| {
                object.address == 0 && object.made == it.made && self.is_between_calls(race)
            };
            race.location
                .filter(|it| objects.contains(&Some(object)) || is_its_channel(it))
        });
        Some(contested.unwrap_or(object))
    }

    fn step(&self, row: &Row, cast: &mut Cast) -> Value {
        let step = &self.trace.steps[row.step];
        let is_missing = step.is_missing;
        let mut value = json!({
            "actor": position(&mut cast.participants, step.participant),
            "calls": Vec::from_iter(step.stack[row.n_hidden..].iter().map(site)),
            "missing": is_missing,
        });
        if row.is_call(self.trace) {
            value["action"] = match step.action {
                Action::Wait(_) => json!({"kind": "wait", "until": "wake-up"}),
                _ => json!({"kind": "call"}),
            };
            value["method"] = json!(step.stack[row.n_hidden - 1].function);
            return value;
        }
        value["action"] = match step.action {
            // Its values are those of the other order.
            Action::Atomic { .. } if is_missing && step.callee.method != "store" => {
                json!({"kind": "call"})
            }
            _ if self.trace.forgets_permit(row.step) => json!({"kind": "call"}),
            _ => self.action(step, row, cast),
        };
        value["method"] = json!(step.callee.method);
        if !matches!(step.action, Action::Spawn(_)) {
            value["object"] = json!(
                self.object_of(step)
                    .map(|it| position(&mut cast.objects, it))
            );
        }
        value
    }

    fn action(&self, step: &Step, row: &Row, cast: &mut Cast) -> Value {
        let mut actor = |participant: usize| position(&mut cast.participants, participant);
        let kind = match step.action {
            Action::Atomic { ty, before, after } => {
                let [before, after] = [before, after].map(|it| cast.value(ty, it));
                if before == after && step.callee.method != "store" {
                    return json!({"kind": "read", "value": before});
                }
                return json!({"kind": "write", "before": before, "after": after});
            }
            Action::Lock(mode) => {
                return json!({"kind": "lock", "mode": mode_id(mode), "brief": row.is_brief});
            }
            Action::Wait(_) if self.trace.joined_task(step).is_some() => {
                return json!({"kind": "wait", "until": "end"});
            }
            Action::Wait(awaited) => return json!({"kind": "wait", "until": awaited_id(awaited)}),
            Action::Io(io) => return json!({"kind": "io", "verb": verb_id(io.verb)}),
            Action::Spawn(child) => return json!({"kind": "spawn", "actor": actor(child)}),
            Action::Join(child) => return json!({"kind": "join", "actor": actor(child)}),
            Action::FailedCall(errno) => {
                let error = io::Error::from_raw_os_error(errno);
                return json!({"kind": "error", "text": error.to_string()});
            }
            Action::Fault(injected_fault) => {
                let text = self.trace.faults.get(injected_fault).cloned();
                return json!({"kind": "fault", "text": text.unwrap_or_default()});
            }
            Action::Delay { ns } => {
                return json!({"kind": "delay", "text": format!("{:?}", Duration::from_nanos(ns))});
            }
            Action::Use(Use::Drop(End::Sender)) => "drop-sender",
            Action::Use(Use::Drop(End::Receiver)) => "drop-receiver",
            Action::Call | Action::Use(_) => "call",
            Action::Unlock => "unlock",
            Action::KeepWaker if step.callee.method == "will_wake" => "compare-waker",
            Action::KeepWaker => "keep-waker",
            Action::Start => "start",
            Action::Resume => "resume",
            Action::TimeOut => "time-out",
            Action::End => "end",
            Action::Cancel => "cancel",
            Action::Panic => "panic",
            Action::Fail => "fail",
            Action::PassError => "pass-error",
            Action::StartChild => "start-child",
        };
        json!({"kind": kind})
    }

    fn peer(&self, peer: &Peer, cast: &mut Cast) -> Value {
        let fate = match peer.status {
            _ if peer.has_left_future => "left-future",
            ActorStatus::Ended(Ending::Returned | Ending::Failed) => "ended",
            ActorStatus::Ended(Ending::Panicked) => "panicked",
            ActorStatus::Ended(Ending::Cancelled) => "cancelled",
            _ if peer.needs_thread => "needs-thread",
            ActorStatus::Waiting => "waits",
            ActorStatus::Running => "runs",
        };
        json!({
            "actor": position(&mut cast.participants, peer.participant),
            "step": peer.step.and_then(|step| self.row_of(step)), "fate": fate,
        })
    }

    fn actor(&self, participant_idx: usize) -> Value {
        let participant = &self.trace.participants[participant_idx];
        let given = participant.given_name.as_deref();
        // An address or a number says less than a function.
        let given = given.filter(|name| name.contains(char::is_alphabetic));
        let (kind, name) = match participant.is_task {
            _ if participant_idx == self.trace.test && self.trace.subject == Subject::Test => {
                ("test", Some("test"))
            }
            _ if participant.is_branch => ("future", self.function_of(participant_idx)),
            true => ("task", self.function_of(participant_idx)),
            false => ("thread", given.or(self.function_of(participant_idx))),
        };
        json!({
            "kind": kind, "name": name.unwrap_or_default(),
            "task": participant.actor.and_then(|actor| self.names.get(&actor)),
            "spawned": Vec::from_iter(participant.spawned_at.iter().map(site)),
        })
    }

    /// Returns the function that a participant runs. A closure goes by the only function of the workspace in
    /// which it has steps.
    fn function_of(&self, participant: usize) -> Option<&str> {
        let spawners = &self.trace.participants[participant].spawned_at;
        let mut functions = BTreeSet::new();
        let own = self
            .trace
            .steps
            .iter()
            .filter(|step| step.participant == participant);
        for step in own.filter(|step| !step.is_minor() && step.action != Action::End) {
            let is_closure = |frame: &&Frame| spawners.iter().any(|it| it.is_in_function_of(frame));
            let called = step.stack.iter().rev().find(|frame| !is_closure(frame));
            let is_in_dependency = step.stack.iter().all(|it| it.code == Code::Dependency);
            let called = called.filter(|it| it.code != Code::Dependency || is_in_dependency);
            if called.is_none_or(|frame| frame.method() != "drop")
                && !matches!(step.action, Action::Use(Use::Drop(_)) | Action::Panic)
            {
                functions.insert(called.map(Frame::method));
            }
        }
        let function = functions.pop_first()?;
        function.filter(|_| functions.is_empty())
    }

    fn object(&self, object: Object) -> Value {
        // A race between two whole calls is on the object of those calls.
        if let Some(race) = self
            .race
            .filter(|it| it.location == Some(object) && self.is_between_calls(it))
        {
            let calls = self
                .racing_rows(race)
                .map(|row| &self.trace.steps[row.step].stack[row.n_hidden]);
            return json!({"uses": Vec::from_iter(calls.map(site))});
        }

        let stuck = self.final_state.stuck.iter().map(|stuck| stuck.step);
        let shown = stuck
            .chain(self.rows.iter().map(|row| row.step))
            .map(|at| &self.trace.steps[at]);
        let steps = shown.chain(self.trace.steps.iter().rev());
        let (mut kind, mut name, mut uses) = (None, None, Vec::new());
        for step in steps.filter(|step| self.object_of(step) == Some(object)) {
            match step.action {
                Action::Io(io) => return json!({"kind": "file", "name": io.file_name()}),
                Action::Atomic { .. } => kind = kind.or(Some("atomic")),
                _ => kind = kind.or(step.object_kind().map(object_kind_id)),
            }
            let is_drop = matches!(step.action, Action::Unlock | Action::Use(Use::Drop(_)))
                || step.callee.method.ends_with("::drop");
            // The call that takes a lock again after a wait names only the condition variable.
            if matches!(step.action, Action::Lock(_)) && step.callee.effect == Effect::Waits {
                continue;
            }
            let is_lock = matches!(
                step.action,
                Action::Lock(_) | Action::Wait(Awaited::Lock(..))
            );
            let frames = step.stack[step.n_wrappers()..].iter();
            let mut frames = frames.filter(|it| !is_lock || !it.is_in_sharded_map());
            let frame = frames.find(|it| !is_lock || !it.wraps_lock);
            if let Some(frame) = frame.filter(|frame| !is_drop && !uses.contains(frame)) {
                name = name.or(frame
                    .lock_class
                    .as_deref()
                    .filter(|it| is_lock && !it.contains('<')));
                uses.push(frame);
            }
            if uses.len() == USES_MAX {
                break;
            }
        }
        json!({"kind": kind, "name": name, "uses": Vec::from_iter(uses.into_iter().map(site))})
    }
}

impl Cast {
    /// Shows the value of an atomic. Addresses are numbered, since only their equality matters.
    fn value(&mut self, ty: ValueType, bits: u64) -> String {
        match ty {
            ValueType::Bool => (bits != 0).to_string(),
            ValueType::Pointer if bits == 0 => "null".to_owned(),
            ValueType::Pointer if bits > DECIMAL_MAX => {
                format!("pointer {}", position(&mut self.pointers, bits) + 1)
            }
            ValueType::Signed { bits: size } => {
                let unused = u64::BITS.saturating_sub(size);
                ((bits << unused) as i64 >> unused).to_string()
            }
            _ if bits > DECIMAL_MAX => format!("{bits:#x}"),
            _ => bits.to_string(),
        }
    }
}

/// Returns the position of an item in a list, to which it is added if necessary.
fn position<T: PartialEq>(list: &mut Vec<T>, item: T) -> usize {
    list.iter().position(|it| *it == item).unwrap_or_else(|| {
        list.push(item);
        list.len() - 1
    })
}

fn site(frame: &Frame) -> Value {
    json!({
        "function": frame.function, "file": frame.file, "line": frame.line, "column": frame.column,
        "path": frame.path.display().to_string(), "dependency": frame.code == Code::Dependency,
        "test": frame.code == Code::Test,
    })
}

fn awaited_id(awaited: Awaited) -> &'static str {
    match awaited {
        Awaited::Lock(_, Mode::Permit) => "permit",
        Awaited::Lock(..) => "lock",
        Awaited::Join(_) | Awaited::Scope(_) => "end",
        Awaited::Signal(Use::Transfer(End::Receiver), _) => "message",
        Awaited::Signal(Use::Transfer(End::Sender), _) => "room",
        Awaited::Signal(Use::AwaitNotify | Use::AwaitCondvar, _) => "notification",
        Awaited::Timer => "timer",
        Awaited::Descriptor => "io",
        Awaited::Child => "child",
        Awaited::Signal(..) | Awaited::Function(_) | Awaited::Unknown => "wake-up",
    }
}

fn verb_id(verb: IoVerb) -> &'static str {
    match verb {
        IoVerb::Inspect => "inspect",
        IoVerb::Open => "open",
        IoVerb::OpenToWrite => "open-to-write",
        IoVerb::Read => "read",
        IoVerb::Create => "create",
        IoVerb::Write => "write",
        IoVerb::Replace => "replace",
        IoVerb::Remove => "remove",
    }
}
