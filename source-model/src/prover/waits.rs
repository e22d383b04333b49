//! Waits for another task or thread, which may need a lock before it answers.

use crate::flow::trace::{Form, Traced};
use crate::index::TypeData;
use crate::locks::{LockFamily, Wait};
use crate::prover::leads::Lead;
use crate::prover::lowered::{Cursor, first_segment, last_segment};
use crate::types::Ty;

/// The beginnings of the names that libraries give to functions which wait for somebody else.
const WAITING: [&str; 16] = [
    "acquire",
    "blocking_recv",
    "blocking_send",
    "cancelled",
    "changed",
    "closed",
    "join_next",
    "listen",
    "notified",
    "park",
    "pending",
    "poll_recv",
    "recv",
    "send_async",
    "wait",
    "par_",
];

/// Functions by which a loop lets others go on, or asks whether they are done.
const POLLING: [&str; 8] =
    ["is_finished", "sleep", "sleep_until", "snooze", "spin_loop", "tick", "try_join_next", "yield_now"];

/// Senders that never wait for room.
const UNBOUNDED: [&str; 5] = ["Unbounded", "oneshot", "broadcast", "watch", "std::sync::mpsc::<Sender>"];

/// True if to poll or iterate a value of the type is to wait for another task.
pub(super) fn is_waited_for(data: &TypeData) -> bool {
    let name = last_segment(&data.path);
    data.model.handle || name.ends_with("Receiver") || name.ends_with("JoinHandle") || name == "JoinSet"
}

impl Cursor<'_> {
    /// The wait that a call of a library is.
    pub(super) fn wait(self) -> Option<Lead> {
        if self.callee.is_none() || self.declaration().is_some_and(|data| !data.is_model) {
            return None;
        }
        let (name, path) = (self.name(), self.path().unwrap_or_default());
        let is_awaited = self.around().next().is_some_and(|outer| outer.form == Form::Await);
        let receiver = self.receiver().and_then(|own| self.index().derefs(&own.value.ty).last());
        let is_of_party =
            receiver.as_ref().and_then(Ty::head).is_some_and(|id| is_waited_for(self.index().type_data(id)));
        let waits = match name.as_str() {
            _ if self
                .acquires
                .as_ref()
                .is_some_and(|(own, _)| own.family == LockFamily::Semaphore && own.wait != Wait::Never) =>
            {
                true
            }
            "join" => self.operands().count() == 1 && !self.receiver().is_some_and(Cursor::is_spawn),
            "send" | "send_timeout" => !UNBOUNDED.iter().any(|kind| path.contains(kind)),
            "reserve" | "reserve_owned" | "reserve_many" => is_awaited || path.contains("Sender"),
            "iter" | "into_iter" | "shutdown" => is_of_party,
            "next" | "try_next" => is_awaited && self.declaration().is_none(),
            // A pool runs any job while it waits.
            _ => {
                WAITING.iter().any(|start| name.starts_with(start))
                    || (first_segment(&path) == "rayon" && !self.is_spawn())
            }
        };
        waits.then_some(Lead::Waits)
    }

    /// The wait that a loop is which ends when somebody else has done something.
    pub(super) fn polling(self) -> Option<Lead> {
        let trace = &self.lowered.trace;
        let calls = |exprs: &[Traced], names: &[&str]| {
            exprs.iter().any(
                |expr| matches!(expr.form, Form::Method(name) | Form::Call(name) if names.contains(&name.as_str())),
            )
        };
        let all = trace.within(self.at);
        let is_exchange = calls(all, &["compare_exchange", "compare_exchange_weak"]);
        let polls = match self.form {
            // A loop that drains a queue ends when that is empty.
            Form::While { is_let: true } | Form::For => {
                calls(all, &POLLING) && (self.form != Form::For || calls(all, &["load", "try_recv"]))
            }
            Form::While { .. } => {
                self.children.len() == 1
                    || calls(all, &POLLING)
                    || calls(
                        trace.within(self.children[0]),
                        &["load", "swap", "try_recv", "lock", "read", "borrow", "strong_count"],
                    )
            }
            Form::Loop => {
                calls(all, &POLLING) || calls(all, &["try_recv"]) || (calls(all, &["load", "swap"]) && !is_exchange)
            }
            _ => false,
        };
        let has_spawn = || self.prover.exprs(self.lowered).any(|other| other.is_spawn() && other.at < self.at);
        polls.then(|| Lead::Polls(self.innermost_loop().is_none() && !has_spawn()))
    }

    pub(super) fn innermost_loop(self) -> Option<Self> {
        self.around().find(|outer| matches!(outer.form, Form::For | Form::While { .. } | Form::Loop))
    }
}
