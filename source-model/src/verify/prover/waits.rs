//! Detects waits for another task or thread, which may itself need a lock before it responds.

use crate::base::locks::{LockFamily, Wait};
use crate::body::typed::NodeKind;
use crate::types::Ty;
use crate::types::index::TypeData;
use crate::verify::prover::effects::Effect;
use crate::verify::prover::lowered::{Cursor, first_segment, last_segment};

/// The name prefixes of library functions that wait for another task or thread.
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

/// Functions with which a polling loop yields to other tasks, or checks whether they have finished.
const POLLING: [&str; 8] = [
    "is_finished",
    "sleep",
    "sleep_until",
    "snooze",
    "spin_loop",
    "tick",
    "try_join_next",
    "yield_now",
];

/// The depth of calls searched, inside a loop, for a sleep, a yield or a read of shared state.
const N_CALLS_DEEP: u32 = 2;

/// Path fragments of the senders that never wait for capacity.
const UNBOUNDED: [&str; 5] = [
    "Unbounded",
    "oneshot",
    "broadcast",
    "watch",
    "std::sync::mpsc::<Sender>",
];

/// The streams whose other end is in the same process.
const PIPES: [&str; 2] = ["tokio::io::DuplexStream", "tokio::io::SimplexStream"];

/// Returns `true` if code that contains `word` may wait for another task or thread.
pub(super) fn may_wait(word: &str) -> bool {
    matches!(word, "await" | "block_on" | "join" | "reserve" | "send")
        || POLLING.contains(&word)
        || WAITING.iter().any(|start| word.starts_with(start))
}

/// Returns `true` if polling or iterating a value of the type waits for another task.
pub(super) fn is_receiver_or_handle(data: &TypeData) -> bool {
    let name = last_segment(&data.path);
    data.model.handle
        || name.ends_with("Receiver")
        || name.ends_with("JoinHandle")
        || matches!(name, "JoinSet" | "LocalSet")
}

/// Returns `true` for the methods of a once-cell that wait while another thread initialises it.
pub(super) fn is_initialiser(method: &str) -> bool {
    ["get_or_init", "get_or_try_init", "call_once"]
        .iter()
        .any(|name| method.ends_with(name))
}

/// Returns `true` if the type is, or wraps, a stream whose other end is another task.
fn has_pipe(ty: &Ty) -> bool {
    let ty = ty.peeled();
    matches!(ty, Ty::Outside(path, _) if PIPES.contains(&path.as_str()))
        || ty.args().iter().any(has_pipe)
}

impl Cursor<'_> {
    /// Returns [`Effect::Waits`] if this is a library call that waits for another task or thread.
    pub(super) fn wait(self) -> Option<Effect> {
        if self.callee.is_none() || self.declaration().is_some_and(|data| !data.is_model) {
            return None;
        }

        let (name, path) = (self.name(), self.path().unwrap_or_default());
        let is_awaited = self
            .around()
            .next()
            .is_some_and(|outer| outer.kind() == NodeKind::Await);
        let receiver = self
            .receiver()
            .and_then(|receiver| self.index().derefs(&receiver.value.ty).last());
        let is_of_party = receiver
            .as_ref()
            .and_then(Ty::head)
            .is_some_and(|id| is_receiver_or_handle(self.index().type_data(id)));

        let may_be_future = is_awaited || matches!(self.value.ty, Ty::Unknown(_) | Ty::Future(_));
        let waits = match name.as_str() {
            _ if may_be_future && self.operands().any(|operand| has_pipe(&operand.value.ty)) => {
                true
            }
            _ if self.acquires.as_ref().is_some_and(|(acquisition, _)| {
                acquisition.family == LockFamily::Semaphore && acquisition.wait != Wait::Never
            }) =>
            {
                true
            }
            "join" => {
                self.operands().count() == 1 && !self.receiver().is_some_and(Cursor::is_spawn)
            }
            // Without a message, it is a request to another process.
            "send" | "send_timeout" => {
                self.operands().count() > 1 && !UNBOUNDED.iter().any(|kind| path.contains(kind))
            }
            "reserve" | "reserve_owned" | "reserve_many" => is_awaited || path.contains("Sender"),
            "iter" | "into_iter" | "join_all" | "shutdown" => is_of_party,
            "next" | "try_next" => {
                is_awaited && self.declaration().is_none_or(|data| data.is_async)
            }
            // A thread pool may run any job while it waits.
            _ => {
                WAITING.iter().any(|start| name.starts_with(start))
                    || (first_segment(&path) == "rayon" && !self.is_spawn())
            }
        };
        waits.then_some(Effect::Waits)
    }

    /// Returns [`Effect::Polls`] if this is a loop that only ends once another task or thread has
    /// acted.
    pub(super) fn polling(self) -> Option<Effect> {
        let calls =
            |names: &[&str]| self.calls_within(0, &|call| names.contains(&call.name().as_str()));
        let pauses = || {
            self.calls_within(N_CALLS_DEEP, &|call| {
                call.targets().is_empty() && POLLING.contains(&call.name().as_str())
            })
        };
        let asks = |condition: Cursor<'_>| {
            condition.calls_within(N_CALLS_DEEP, &|call| {
                call.targets().is_empty() && call.reads_shared_state()
            })
        };
        let exits =
            |branch: &Cursor<'_>| branch.is_branch() && branch.parts().any(|part| part.is_jump());
        let ends_by_others = || {
            self.parts()
                .filter(exits)
                .filter_map(|branch| branch.operands().next())
                .any(asks)
        };

        let polls = match self.kind() {
            // A loop that drains a queue ends when the queue is empty.
            NodeKind::While
                if self.child(0).is_some_and(|head| {
                    head.kind() == NodeKind::Matches && head.macro_name().is_none()
                }) =>
            {
                calls(&POLLING)
            }
            NodeKind::For => calls(&POLLING) && (calls(&["load", "try_recv"]) || ends_by_others()),
            NodeKind::While => {
                (self.operands().count() == 1 && !calls(&["next", "pop", "pop_front"]))
                    || pauses()
                    || self.operands().take(1).any(asks)
            }
            NodeKind::Loop => {
                let is_exchange = calls(&["compare_exchange", "compare_exchange_weak"]);
                pauses()
                    || ends_by_others()
                    || calls(&["try_recv"])
                    || (calls(&["load", "swap"]) && !is_exchange)
            }
            _ => false,
        };

        let has_spawn = || {
            let mut earlier = self
                .prover
                .exprs(self.lowered)
                .filter(|other| other.id < self.id && other.callee.is_some());
            earlier.any(|other| other.calls_within(N_CALLS_DEEP, &|call| call.is_spawn()))
        };
        polls.then(|| Effect::Polls(self.innermost_loop().is_none() && !has_spawn()))
    }

    /// Returns `true` for a call whose result another thread can change. A compare-exchange against
    /// a value that was just loaded is not a wait.
    fn reads_shared_state(self) -> bool {
        let expects_constant = self
            .operands()
            .nth(1)
            .is_some_and(|old| old.kind() == NodeKind::Literal || old.static_id.is_some());
        self.acquires.is_some()
            || ["borrow", "load", "lock", "strong_count", "swap", "try_recv"]
                .contains(&self.name().as_str())
            || (self.name().starts_with("compare_exchange") && expects_constant)
    }

    /// Returns `true` if a call in this expression, or in its callees down to `depth`, satisfies
    /// `predicate`.
    fn calls_within(self, depth: u32, predicate: &dyn Fn(Cursor<'_>) -> bool) -> bool {
        let in_callee = |callee| {
            let lowered = self.prover.lowered(callee);
            self.prover
                .exprs(&lowered)
                .filter(|statement| statement.user().is_none())
                .any(|statement| statement.calls_within(depth - 1, predicate))
        };
        let mut calls = self.parts().filter(|part| part.is_call());
        calls
            .any(|call| predicate(call) || (depth > 0 && call.targets().into_iter().any(in_callee)))
    }

    pub(super) fn innermost_loop(self) -> Option<Self> {
        self.around().find(|outer| outer.is_loop())
    }
}
