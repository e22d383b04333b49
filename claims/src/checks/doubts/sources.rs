//! The doubtful code behind a call, as a guarded check records it.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use interlock_source::internal::{Blind, Cause};
use interlock_source::{Name, Span, Workspace};

use super::{DIGEST, is_closure, step_name};
use crate::base::digests::{function_digests, of_tokens};

const N_DIGITS: usize = 8;
/// The number of guessed functions that a record lists. A longer list would change with every commit.
const N_GUESSES_MAX: usize = 12;
const MANY_GUESSES: &str = "many guessed functions";
const CALLS: &str = " calls";

/// The names and places of the doubtful code behind the calls of one name in one function.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Sources {
    /// The code to which resolved calls lead. The call itself is the empty text.
    reached: BTreeSet<String>,
    guessed: BTreeSet<String>,
    /// The number of calls, as far as they were counted.
    pub(super) n_calls: usize,
}

impl Sources {
    /// Returns the sources of a call that is doubtful by itself.
    pub(super) fn own() -> Sources {
        Sources {
            reached: BTreeSet::from([String::new()]),
            ..Sources::default()
        }
    }

    /// Names the causes of one call. Code in which the bug could return unseen is named with its
    /// digest, so that a change to it is a new doubt.
    pub(super) fn of(workspace: &Workspace, causes: &[&Cause]) -> Sources {
        let mut sources = Sources::default();
        let mut closures: BTreeMap<String, HashSet<Span>> = BTreeMap::new();
        for cause in causes {
            let steps = &cause.doubt.steps;
            let (first, last) = (&steps[0], &steps[steps.len() - 1]);
            if let Some(code) = &cause.guessed {
                let spans = closures.entry(step_name(code)).or_default();
                spans.extend(is_closure(code).then_some(code.span));
                continue;
            }
            let name = steps[1..].last().map(step_name).unwrap_or_default();
            let digest = cause.blind.map(|blind| match blind {
                Blind::Text => short_digest(&workspace.digest_text(last.span)),
                Blind::Values => digest(
                    workspace,
                    &Vec::from_iter(cause.through.iter().map(Name::as_str)),
                ),
                _ => digest(workspace, &[&first.item, &last.item]),
            });
            let names = match cause.is_guess && digest.is_none() && !name.is_empty() {
                true => &mut sources.guessed,
                false => &mut sources.reached,
            };
            names.insert(match digest {
                Some(digest) => format!("{name}{DIGEST}{digest}").trim_start().to_owned(),
                None => name,
            });
        }
        for (name, spans) in closures {
            let further = (2..=spans.len()).map(|n| format!("{name} ({n})"));
            sources.guessed.extend(further);
            sources.guessed.insert(name);
        }
        sources
    }

    pub(super) fn extend(&mut self, other: Sources) {
        self.reached.extend(other.reached);
        self.guessed.extend(other.guessed);
        self.n_calls = self.n_calls.max(other.n_calls);
    }

    /// Returns the names with which a check records these sources.
    pub(super) fn names(self) -> Vec<String> {
        let guessed = match self.guessed.len() > N_GUESSES_MAX {
            true => BTreeSet::from([MANY_GUESSES.to_owned()]),
            false => self.guessed,
        };
        let count = (self.n_calls > 1).then(|| format!("{}{CALLS}", self.n_calls));
        self.reached
            .into_iter()
            .chain(guessed)
            .chain(count)
            .collect()
    }

    /// Returns `true` if the recorded `names` cover all of these sources.
    pub(super) fn are_among(&self, names: &BTreeSet<&str>) -> bool {
        let is_known = |own: &String| names.contains(own.as_str());
        let counts = names
            .iter()
            .filter_map(|own| own.strip_suffix(CALLS)?.parse().ok());
        self.reached.iter().all(is_known)
            && (names.contains(MANY_GUESSES) || self.guessed.iter().all(is_known))
            && self.n_calls <= counts.max().unwrap_or(1)
    }
}

/// Returns a digest of the code of the functions with these paths.
pub(crate) fn digest(workspace: &Workspace, paths: &[&str]) -> String {
    let digests = function_digests(&[workspace], paths.iter().copied());
    short_digest(&Vec::from_iter(digests.into_values()).join(" "))
}

fn short_digest(tokens: &str) -> String {
    of_tokens(tokens)[..N_DIGITS].to_owned()
}
