//! The words by which rules guess the purpose of a user's name, where no type shows it.

use interlock_source::internal::{Behaviour, LibraryCall};
use interlock_source::{Node, NodeKind};

use crate::Certainty;
use crate::findings::finding::Finding;

/// The words of a signal that is set to stop a task, or of a function that stops something.
pub(crate) const STOP_WORDS: &[&str] = &[
    "abort",
    "cancel",
    "cancellations",
    "cancels",
    "close",
    "exit",
    "halt",
    "interrupt",
    "kill",
    "quit",
    "shut",
    "shutdown",
    "shutdowns",
    "stop",
    "terminate",
];

/// The words of a flag that is cleared to stop a task.
pub(crate) const RUN_WORDS: &[&str] = &["active", "alive", "running"];

/// The words of the time between two turns of a loop.
pub(crate) const PERIODS: &[&str] = &["backoff", "interval", "period"];

/// The words of a short time.
pub(crate) const BRIEF_WORDS: &[&str] = &["millis", "min", "poll"];

/// The words of a helper that waits between two attempts.
pub(crate) const PAUSE_WORDS: &[&str] = &[
    "back", "backoff", "delay", "pause", "sleep", "snooze", "wait",
];

/// The words of a bound on attempts.
pub(crate) const LIMIT_WORDS: &[&str] = &[
    "attempt",
    "attempts",
    "deadline",
    "elapsed",
    "remaining",
    "retries",
    "timeout",
    "timeouts",
    "tries",
];

/// The words of a function that may end the future passed to it.
pub(crate) const RACE_WORDS: &[&str] =
    &["abortable", "cancel", "race", "select", "timeout", "until"];

/// The words of a function that may end another task's wait.
pub(crate) const WAKE_WORDS: &[&str] = &[
    "close", "connect", "drop", "kill", "notify", "send", "unpark", "wake",
];

/// The words of a function that runs more than once for one object.
pub(crate) const REPEAT_WORDS: &[&str] = &[
    "changed",
    "reconfigure",
    "reconnect",
    "reload",
    "restart",
    "update",
];

/// The words of a file or folder that only supports tests, or shows how to use a library.
pub(crate) const TEST_WORDS: &[&str] = &[
    "bench", "demo", "example", "examples", "loadtest", "mock", "test", "tests",
];

/// The words of a flag for unsaved data.
pub(crate) const DIRTY_WORDS: &[&str] = &["dirty"];

/// The verbs of a function that may undo a shutdown.
pub(crate) const OPENING_VERBS: &[&str] = &[
    "connect",
    "init",
    "open",
    "reconnect",
    "reopen",
    "reset",
    "restart",
    "resume",
    "spawn",
    "start",
];

/// The verbs of a helper whose purpose is to store data.
pub(crate) const STORING_VERBS: &[&str] = &[
    "append",
    "checkpoint",
    "close",
    "commit",
    "finish",
    "flush",
    "persist",
    "save",
    "store",
    "sync",
];

/// The verbs of a function that sends a request.
pub(crate) const SENDING_VERBS: &[&str] = &["send", "write"];

/// The verbs of a method that reports success.
pub(crate) const ACK_VERBS: &[&str] = &["ack", "acknowledge"];

/// Parts of the names of errors that ask for another attempt.
pub(crate) const EXPIRIES: &[&str] = &["Elapsed", "TimedOut", "Timeout", "WouldBlock"];

/// Parts of the names of errors that report a lack of time.
pub(crate) const EXPIRED_ERRORS: &[&str] = &[
    "Deadline", "Elapsed", "Expired", "TimedOut", "TimeOut", "Timeout",
];

/// Parts of the names of other errors that say nothing about a failed write.
pub(crate) const UNRELATED_ERRORS: &[&str] = &["Cancel", "NotFound"];

/// The verbs of a function that makes data durable.
pub(crate) const FLUSHING_VERBS: &[&str] = &["flush", "fsync", "persist", "sync"];

/// The meanings that several rules give to [`Finding::by_name`].
pub(crate) const SHUTS_DOWN: &str = "shuts something down";
pub(crate) const IS_ONE_OBJECT: &str = "is the same object in both places";

/// The endings with which a word keeps its meaning. A plural has none of them: `interrupts` and
/// `exits` are streams of events, after which the work goes on.
const ENDINGS: [&str; 11] = [
    "", "able", "ation", "e", "ed", "er", "ers", "ible", "ing", "ion", "or",
];

/// The nouns that only say how a signal travels.
const CARRIERS: &[&str] = &[
    "chan", "channel", "flag", "handler", "listener", "receiver", "rx", "stream", "switch",
    "token", "tx",
];

impl Finding {
    /// Makes the finding `assumed` if it rests on the meaning of a name.
    pub(crate) fn by_name(mut self, name: Option<&str>, meaning: &str) -> Finding {
        if let Some(name) = name {
            let guess = format!("`{name}` {meaning}, as its name suggests");
            self.certainty = Certainty::Assumed(match self.certainty {
                Certainty::Derived | Certainty::Proven => guess,
                Certainty::Assumed(earlier) => format!("{earlier}, and {guess}"),
            });
        }
        self
    }

    /// Makes the finding `assumed` if only the name of `success` shows that it reports success.
    pub(crate) fn acknowledged_by(self, success: Node<'_>) -> Finding {
        self.by_name(
            Some(success.name()).filter(|name| has_verb(name, ACK_VERBS)),
            "reports success",
        )
    }
}

/// Returns `true` if a part of `name` is a form of one of `words`. `isStopped` and `stop2` have
/// "stop", and `stopwatch` has not.
pub(crate) fn has_word(name: &str, words: &[&str]) -> bool {
    let parts = name.as_bytes().split(|byte| !byte.is_ascii_alphabetic());
    let mut parts = parts.flat_map(|part| {
        part.chunk_by(|last, next| last.is_ascii_uppercase() || next.is_ascii_lowercase())
    });
    parts.any(|part| words.iter().any(|word| is_form_of(part, word)))
}

fn is_form_of(part: &[u8], word: &str) -> bool {
    let stem = word.strip_suffix('e').unwrap_or(word).as_bytes();
    let Some((head, rest)) = part.split_at_checked(stem.len()) else {
        return false;
    };
    let is_ending = |rest: &[u8]| {
        ENDINGS
            .iter()
            .chain(CARRIERS)
            .any(|ending| rest.eq_ignore_ascii_case(ending.as_bytes()))
    };
    // English doubles the last letter of some stems: "stopped".
    head.eq_ignore_ascii_case(stem)
        && (is_ending(rest) || (rest.first() == head.last() && is_ending(&rest[1..])))
}

/// Returns the first name at or below a node that has one of `words`.
pub(crate) fn named(node: Node<'_>, words: &[&str]) -> Option<&'static str> {
    node.descendants()
        .map(Node::name)
        .find(|name| has_word(name, words))
}

/// Returns `true` if the name is typical of a stop signal or of a function that stops.
pub fn is_stop_name(name: &str) -> bool {
    has_word(name, STOP_WORDS) || has_word(name, RUN_WORDS)
}

/// Returns `true` if the node or one below it has a name with one of `words`.
pub(crate) fn mentions(node: Node<'_>, words: &[&str]) -> bool {
    named(node, words).is_some()
}

/// Returns `true` if the node or one below it is named like a stop signal.
pub(crate) fn mentions_stop(node: Node<'_>) -> bool {
    node.descendants().any(|part| is_stop_name(part.name()))
}

/// Returns `true` if a name starts with one of the verbs as a whole word.
pub(crate) fn has_verb(name: &str, verbs: &[&str]) -> bool {
    verbs.contains(&name.split('_').next().unwrap_or(name))
}

/// Returns `true` for the name of a function that closes or stops something.
pub(crate) fn is_closing_name(name: &str) -> bool {
    // A lost connection is no request to stop, so this verb is not among the stop words. With an
    // object, as in `exit_scope`, "exit" only leaves that object.
    has_verb(name, STOP_WORDS) && !name.starts_with("exit_") || has_verb(name, &["disconnect"])
}

/// Returns `true` for the name of a stop signal, or of a signal to the process.
pub(crate) fn is_signal_name(name: &str) -> bool {
    // `signal_strength` is no signal, but `term_signal` is.
    let noun = name
        .rsplit('_')
        .find(|word| !CARRIERS.contains(word))
        .unwrap_or_default();
    has_word(name, STOP_WORDS) || has_word(noun, &["signal", "signals"]) || name.contains("ctrl_c")
}

/// Returns `true` for a call with this behaviour, and for a variable or field that is named after
/// such a call.
pub(crate) fn is_result_of(value: Node<'_>, behaviour: Behaviour) -> bool {
    match value.kind() {
        NodeKind::Field | NodeKind::Variable => behaviour.has_name(value.name()),
        _ => value.does_or_wraps(behaviour),
    }
}

/// Returns the name of a called function, if the workspace has chosen it.
pub(crate) fn users_name(call: Node<'_>) -> Option<&'static str> {
    (!call.targets().is_empty()).then(|| call.name())
}
