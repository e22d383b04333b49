//! A trace as text, so that a test can explain a failure without building it.
//!
//! Each line is a word and a JSON value. A struct is the array of its fields, and a variant is its name, or an
//! array that begins with that. A step names its stack and its callee by their positions among the earlier lines
//! of their kind. The format serves only this repository's tests, and may change with the types.

use std::path::PathBuf;
use std::rc::Rc;

use super::frames::{Callee, Code, Frame, Stack, ValueType};
use super::resolved::{
    Action, Fate, FinalWait, Participant, Peer, Step, TestResult, Touch, Trace, Turn,
};
use crate::json::{Value, json};
use crate::search::base::places::{Effect, ObjectKind};
use crate::shared::Actor;
use crate::subject::Subject;
use crate::trace::{Awaited, Borrow, Io, IoVerb, Object};
use crate::trace_roles::{End, Use};
use crate::waits::internal::{ActorStatus, Ending, Mode};

/// The lines so far, and the values that later lines name by their positions.
#[derive(Default)]
pub(crate) struct Text {
    pub(crate) lines: Vec<String>,
    frames: Vec<Frame>,
    stacks: Vec<Stack>,
    callees: Vec<Rc<Callee>>,
}

/// A type that has a form in the text.
trait Saved: Sized {
    fn save(&self, text: &mut Text) -> Value;

    #[cfg(test)]
    fn load(value: &Value, text: &Text) -> Option<Self>;
}

impl Text {
    /// Appends a trace, which ends with the line `trace`.
    pub(crate) fn add_trace(&mut self, trace: &Trace) {
        trace
            .participants
            .iter()
            .for_each(|it| self.add("participant", it));
        trace.steps.iter().for_each(|it| self.add("step", it));
        self.add("turns", &trace.turns);
        self.add("trace", trace);
    }

    /// Reads lines up to the end of a trace.
    #[cfg(test)]
    pub(crate) fn read_trace<'a>(
        &mut self,
        lines: &mut impl Iterator<Item = &'a str>,
    ) -> Option<Trace> {
        let (mut participants, mut steps, mut turns) = (Vec::new(), Vec::new(), Vec::new());
        loop {
            let (word, value) = lines.next()?.split_once(' ')?;
            let value = Value::parse(value)?;
            match word {
                "frame" => self.frames.push(Saved::load(&value, self)?),
                "stack" => {
                    let positions = Vec::<usize>::load(&value, self)?.into_iter();
                    let frames = positions.map(|at| self.frames.get(at).cloned());
                    self.stacks.push(frames.collect::<Option<_>>()?);
                }
                "callee" => self.callees.push(Rc::new(Saved::load(&value, self)?)),
                "participant" => participants.push(Saved::load(&value, self)?),
                "step" => steps.push(Saved::load(&value, self)?),
                "turns" => turns = Saved::load(&value, self)?,
                "trace" => {
                    return Some(Trace {
                        participants,
                        steps,
                        turns,
                        ..Saved::load(&value, self)?
                    });
                }
                _ => return None,
            }
        }
    }

    fn add(&mut self, word: &str, item: &impl Saved) {
        let value = item.save(self);
        self.lines.push(format!("{word} {value}"));
    }

    fn position_of_frame(&mut self, frame: &Frame) -> usize {
        let known = self.frames.iter().position(|it| it == frame);
        known.unwrap_or_else(|| {
            self.add("frame", frame);
            self.frames.push(frame.clone());
            self.frames.len() - 1
        })
    }
}

impl Saved for Stack {
    fn save(&self, text: &mut Text) -> Value {
        let known = text.stacks.iter().position(|it| it == self);
        json!(known.unwrap_or_else(|| {
            let frames = Vec::from_iter(self.iter().map(|it| text.position_of_frame(it)));
            text.add("stack", &frames);
            text.stacks.push(self.clone());
            text.stacks.len() - 1
        }))
    }

    #[cfg(test)]
    fn load(value: &Value, text: &Text) -> Option<Stack> {
        text.stacks.get(usize::load(value, text)?).cloned()
    }
}

impl Saved for Rc<Callee> {
    fn save(&self, text: &mut Text) -> Value {
        let known = text.callees.iter().position(|it| it == self);
        json!(known.unwrap_or_else(|| {
            text.add("callee", &**self);
            text.callees.push(self.clone());
            text.callees.len() - 1
        }))
    }

    #[cfg(test)]
    fn load(value: &Value, text: &Text) -> Option<Rc<Callee>> {
        text.callees.get(usize::load(value, text)?).cloned()
    }
}

/// Implements [`Saved`] by an expression for each direction.
macro_rules! values {
    ($([$($generics:tt)*] $type:ty: |$item:pat_param, $text:pat_param| $save:expr, |$value:pat_param| $load:expr;)*) => {$(
        impl<$($generics)*> Saved for $type {
            fn save(&self, $text: &mut Text) -> Value {
                let $item = self;
                $save
            }

            #[cfg(test)]
            fn load($value: &Value, $text: &Text) -> Option<Self> {
                $load
            }
        }
    )*};
}

values! {
    [] bool: |flag, _| json!(u64::from(*flag)), |value| Some(value.as_u64()? != 0);
    [] i32: |number, _| json!(number.unsigned_abs()), |value| value.as_u64()?.try_into().ok();
    [] u32: |number, _| json!(number), |value| value.as_u64()?.try_into().ok();
    [] u64: |number, _| json!(number), |value| value.as_u64();
    [] usize: |number, _| json!(number), |value| value.as_u64()?.try_into().ok();
    [] String: |string, _| json!(string), |value| value.as_str().map(str::to_owned);
    // A file's path on the machine that has run the test is of no use elsewhere.
    [] PathBuf: |_, _| Value::Null, |_| Some(PathBuf::new());
    [const N: usize] [u8; N]: |name, _| json!(String::from_utf8_lossy(name).trim_end_matches('\0')), |value| {
        let bytes = value.as_str()?.as_bytes();
        Some(std::array::from_fn(|at| bytes.get(at).copied().unwrap_or(0)))
    };
    [T: Saved] Option<T>: |option, text| option.as_ref().map_or(Value::Null, |it| it.save(text)), |value| match value {
        Value::Null => Some(None),
        _ => T::load(value, text).map(Some),
    };
    [T: Saved] Vec<T>: |list, text| Value::Array(list.iter().map(|it| it.save(text)).collect()),
        |value| value.as_array()?.iter().map(|it| T::load(it, text)).collect();
}

/// Implements [`Saved`] for structs, given their fields. Those after `..` have their own lines.
macro_rules! structs {
    ($($type:ident { $($field:ident)* $(.. $rest:expr)? })*) => {$(
        impl Saved for $type {
            fn save(&self, text: &mut Text) -> Value {
                Value::Array(vec![$(self.$field.save(text)),*])
            }

            #[cfg(test)]
            fn load(value: &Value, text: &Text) -> Option<$type> {
                let mut fields = value.elements();
                Some($type { $($field: Saved::load(fields.next()?, text)?,)* $(..$rest)? })
            }
        }
    )*};
}

structs! {
    Trace { subject test is_scenario faults result ..Trace::default() }
    Participant { lineage is_task is_branch actor spawned_at header given_name fate }
    Fate { status waits failures failed_call timeout }
    FinalWait { step signal peers clones }
    Peer { participant step status has_left_future needs_thread }
    Turn { thread n_decided steps }
    Step { participant action stack callee object touches is_in_lock_wrapper borrow is_beside_child is_missing }
    Touch { location changes is_rough }
    Frame { function file line column code path lock_class wraps_lock }
    Callee { method effect object_kind atomic makes_channel drops }
    Object { address made }
    Io { verb identity name }
}

/// Implements [`Saved`] for enums, given their variants.
macro_rules! enums {
    ($($type:ident { $($variant:ident $(($($item:ident),*))? $({ $($field:ident),* })?),* })*) => {$(
        impl Saved for $type {
            #[allow(unused_variables, reason = "some enums have no fields")]
            fn save(&self, text: &mut Text) -> Value {
                let mut parts = match self {$(
                    $type::$variant $(($($item),*))? $({ $($field),* })? => {
                        vec![json!(stringify!($variant)), $($($item.save(text)),*)? $($($field.save(text)),*)?]
                    }
                )*};
                if parts.len() == 1 { parts.remove(0) } else { Value::Array(parts) }
            }

            #[cfg(test)]
            #[allow(unused_variables, unused_mut, reason = "some enums have no fields")]
            fn load(value: &Value, text: &Text) -> Option<$type> {
                let mut parts = value.elements().skip(1);
                match value.as_str().or(value[0].as_str())? {
                    $(stringify!($variant) => {
                        $($(let $item = Saved::load(parts.next()?, text)?;)*)?
                        $($(let $field = Saved::load(parts.next()?, text)?;)*)?
                        Some($type::$variant $(($($item),*))? $({ $($field),* })?)
                    })*
                    _ => None,
                }
            }
        }
    )*};
}

enums! {
    Action {
        Call, Atomic { ty, before, after }, Lock(mode), Unlock, Use(usage), Io(io), Wait(awaited), KeepWaker,
        Start, Resume, TimeOut, Spawn(child), Join(child), End, Cancel, Panic, Fail, FailedCall(errno), PassError,
        Delay { ns }, Fault(fault), StartChild
    }
    Actor { Thread(thread), Task(task), Clock }
    ActorStatus { Running, Waiting, Ended(ending) }
    Awaited {
        Lock(lock, mode), Join(actor), Scope(scope), Signal(usage, object), Timer, Descriptor, Child,
        Function(address), Unknown
    }
    Borrow { Shared, Mutable }
    Code { Test, Tested, Dependency }
    Effect { None, Locks, Unlocks, Waits, Counts, ReadsCounts, Drives }
    End { Sender, Receiver }
    Ending { Returned, Failed, Panicked, Cancelled }
    IoVerb { Inspect, Open, Read, OpenToWrite, Create, Write, Replace, Remove }
    Mode { Write, Read, RecursiveRead, Upgradable, Upgrade, Reentrant, Permit }
    ObjectKind { Lock, Shard, Once, AsyncLock, Semaphore, Condvar, Channel, Notify, Task }
    Subject { Test, Pair, Program }
    TestResult { Passed, Failed, Killed, WrongResult, Hang(waiter), Cycle(waiters), Victim(victim) }
    Use { Transfer(end), Clone(end), Drop(end), Notify, Subscribe, AwaitNotify, AwaitCondvar }
    ValueType { Bool, Pointer, Signed { bits }, Unsigned }
}
