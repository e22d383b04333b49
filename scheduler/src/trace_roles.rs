//! The functions that the trace of a hang follows: those of channels, notifications and wakers.

use crate::class::Name;
use crate::error_roles::ErrorRole;
use crate::trace::Borrow;

/// The modules of channels. They all call their ends `..Sender` and `..Receiver`.
const CHANNELS: [&str; 10] = [
    "std::sync::mpsc::",
    "std::sync::mpmc::",
    "tokio::sync::mpsc::",
    "tokio::sync::oneshot::",
    "tokio::sync::watch::",
    "tokio::sync::broadcast::",
    "crossbeam_channel::",
    "futures_channel::",
    "async_channel::",
    "flume::",
];
/// Parts of the names of the methods that send, and of those that receive.
const SENDS: [&str; 3] = ["send", "reserve", "poll_ready"];
const RECEIVES: [&str; 8] = [
    "recv", "poll", "next", "select", "changed", "wait_for", "borrow", "drain",
];

/// The meaning of a function to the trace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum TraceRole {
    #[default]
    None,
    /// The memory that this call allocates is one channel.
    MakesChannel,
    /// The memory that this call allocates is a task, or may contain a `Notify` or `Condvar`.
    Allocates,
    Uses(Use),
    /// The closure in which a condition variable of `parking_lot` first looks at its state.
    NamesCondvar,
    /// A future must keep its waker before it returns `Pending`:
    /// <https://doc.rust-lang.org/std/future/trait.Future.html#tymethod.poll>.
    KeepsWaker,
    Wakes,
    /// A method of an atomic that calls a closure between its accesses.
    UpdatesAtomic,
    /// The runtime of panics, whose crates look like the user's.
    Unwinds,
    /// The operator `?` passes on an `Err`.
    PassesError,
    Error(ErrorRole),
    CancelsTask,
    /// The dereferencing of a lock's guard.
    Borrows(Borrow),
}

/// A call that uses a channel, `Notify` or condition variable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Use {
    Transfer(End),
    Clone(End),
    Drop(End),
    Notify,
    /// `Notify::notified`, which only makes a future.
    Subscribe,
    AwaitNotify,
    AwaitCondvar,
}

/// An end of a channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum End {
    Sender,
    Receiver,
}

impl Use {
    pub(crate) fn is_of_channel(self) -> bool {
        matches!(self, Use::Transfer(_) | Use::Clone(_) | Use::Drop(_))
    }
}

impl Name {
    pub(crate) fn trace_role(&self) -> TraceRole {
        if CHANNELS.iter().any(|module| self.path.starts_with(module)) {
            return self.channel_role();
        }
        let library = self.path.split("::").next().unwrap_or_default();
        match (library, self.parent(), self.function()) {
            ("core", "Waker", "clone" | "clone_from" | "will_wake") => TraceRole::KeepsWaker,
            ("core", "Waker", "wake" | "wake_by_ref") => TraceRole::Wakes,
            ("core", _, "fetch_update" | "try_update") => TraceRole::UpdatesAtomic,
            ("core", atomic, "update") if atomic.starts_with("Atomic") => TraceRole::UpdatesAtomic,
            ("std" | "lock_api" | "tokio", guard, "deref") if guard.ends_with("Guard") => {
                TraceRole::Borrows(Borrow::Shared)
            }
            ("std" | "lock_api" | "tokio", guard, "deref_mut") if guard.ends_with("Guard") => {
                TraceRole::Borrows(Borrow::Mutable)
            }
            ("__rustc" | "panic_unwind", ..) => TraceRole::Unwinds,
            ("core", "Result" | "Poll", "from_residual") => TraceRole::PassesError,
            ("alloc", "Arc", "new" | "default") | ("tokio", _, "new_task") => TraceRole::Allocates,
            ("tokio", _, "cancel_task") => TraceRole::CancelsTask,
            ("tokio", "Notify", "notified" | "notified_owned") => TraceRole::Uses(Use::Subscribe),
            ("tokio", "Notified" | "OwnedNotified", "poll") => TraceRole::Uses(Use::AwaitNotify),
            ("parking_lot", "Condvar" | "RawCondvar", _) if self.is_closure() => {
                TraceRole::NamesCondvar
            }
            ("std" | "parking_lot" | "lock_api", "Condvar", method)
                if method.starts_with("wait") =>
            {
                TraceRole::Uses(Use::AwaitCondvar)
            }
            ("tokio" | "parking_lot" | "lock_api", "Notify" | "Condvar", method)
                if method.starts_with("notify") =>
            {
                TraceRole::Uses(Use::Notify)
            }
            _ => self
                .error_role(library)
                .map_or(TraceRole::None, TraceRole::Error),
        }
    }

    fn channel_role(&self) -> TraceRole {
        let owner = self.parent();
        let method = self.function();
        let is_sender = owner.ends_with("Sender");
        let is_receiver = owner.ends_with("Receiver");
        let end = if is_sender {
            End::Sender
        } else {
            End::Receiver
        };
        TraceRole::Uses(match (owner, method) {
            (_, "channel" | "sync_channel" | "unbounded_channel" | "bounded" | "unbounded") => {
                return TraceRole::MakesChannel;
            }
            // The ends of tokio's queues leave their `Drop` to a field.
            ("Tx", "drop") => Use::Drop(End::Sender),
            ("Rx", "drop") => Use::Drop(End::Receiver),
            ("Send" | "SendFut", "poll")
            | ("SendSink", "poll_ready" | "poll_flush")
            | ("SelectedOperation", "send") => Use::Transfer(End::Sender),
            ("Recv" | "RecvFut", "poll")
            | ("RecvStream", "poll_next")
            | ("Iter" | "IntoIter" | "TryIter", "next") => Use::Transfer(End::Receiver),
            (_, "clone") if is_sender || is_receiver => Use::Clone(end),
            (_, "drop") if is_sender || is_receiver => Use::Drop(end),
            _ if is_sender && SENDS.iter().any(|part| method.contains(part)) => Use::Transfer(end),
            _ if is_receiver && RECEIVES.iter().any(|part| method.contains(part)) => {
                Use::Transfer(end)
            }
            _ => return TraceRole::None,
        })
    }
}
