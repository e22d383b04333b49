//! The words by which rules guess the purpose of a user's name, where no type shows it.

use interlock_source::Node;

use crate::{Certainty, Finding};

/// The words of a signal that is set to stop a task, or of a function that stops something.
pub(crate) const STOP_WORDS: &[&str] = &[
    "abort",
    "cancel",
    "close",
    "exit",
    "halt",
    "interrupt",
    "kill",
    "quit",
    "shut",
    "shutdown",
    "stop",
    "terminate",
];

/// The words of a flag that is cleared to stop a task.
pub(crate) const RUN_WORDS: &[&str] = &["active", "alive", "running"];

/// The words of the time between two turns of a loop.
pub(crate) const PERIODS: &[&str] = &["backoff", "interval", "period"];

/// The endings with which a word keeps its meaning.
const ENDINGS: [&str; 13] = [
    "", "able", "ation", "e", "ed", "er", "ers", "es", "ible", "ing", "ion", "or", "s",
];

/// The nouns that only say how a signal travels.
pub(crate) const CARRIERS: &[&str] = &[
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
pub(crate) fn is_stop_name(name: &str) -> bool {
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

#[cfg(test)]
mod tests {
    use super::is_stop_name;

    #[test]
    fn a_word_counts_in_its_forms_but_not_inside_another() {
        for name in "stop2 stopflag isStopped SHUTTING_DOWN closing CancellationToken".split(' ') {
            assert!(is_stop_name(name), "{name}");
        }
        for name in "stopwatch closure closest backstop shuttle größe".split(' ') {
            assert!(!is_stop_name(name), "{name}");
        }
    }
}
