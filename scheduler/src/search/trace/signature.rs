//! The signature of a failure, by which a replay knows it again under another schedule.
//!
//! It follows a token's schedule, after a `~`. It hashes the text of the failing statements and not
//! their line numbers or values, so it survives logging and edits elsewhere.

use std::collections::BTreeSet;

use super::fingerprints::in_cycle;
use super::steps::{Row, StepKind};
use crate::failure_text::{EXIT_SEED, statement};
use crate::hash::hash_of;
use crate::search::base::places::{Place, Places};
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom::Symptom;

/// The identity of a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Signature {
    pub(crate) kind: Kind,
    hash: u32,
    /// A hash of the [fingerprints](super::fingerprints), if those must match too. It is in no token.
    pub(crate) of_fingerprints: Option<u64>,
}

/// The part of a signature that needs neither output nor steps. Its value is its letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Kind {
    Exit = EXIT_SEED,
    Signal = b's',
    Cycle = b'c',
    Wait = b'w',
    Livelock = b'l',
    /// A fault has harmed a thread or task.
    Victim = b'v',
}

impl Kind {
    /// Returns `None` if the execution is no failure.
    pub(crate) fn of(run: &Run) -> Option<Kind> {
        Some(match run.ending {
            _ if run.victim().is_some() => Kind::Victim,
            _ if run.verdict.is_some() && run.harm().is_none() => return None,
            Ending::Failed(_) => Kind::Exit,
            Ending::Killed(_) => Kind::Signal,
            Ending::Deadlock if run.has_cycle() => Kind::Cycle,
            Ending::Deadlock | Ending::OnlyTimers => Kind::Wait,
            Ending::Steps | Ending::Spins | Ending::Ticks => Kind::Livelock,
            _ => return None,
        })
    }

    pub(crate) fn needs_steps(self) -> bool {
        matches!(self, Kind::Cycle | Kind::Wait)
    }
}

impl Signature {
    pub(crate) fn of(
        places: &Places<'_>,
        run: &Run,
        symptom: &Symptom,
        rows: &[Row],
    ) -> Option<Signature> {
        let kind = Kind::of(run)?;
        let mut stuck = Vec::from_iter(rows.iter().filter(|row| row.kind == StepKind::Stuck));
        let mut texts = BTreeSet::new();
        match kind {
            // The token's scenario says enough.
            _ if run.violation().is_some() => stuck.clear(),
            Kind::Exit | Kind::Signal => {
                for (message, place) in symptom.causes() {
                    let source = place.and_then(|place| statement_at(places, place));
                    texts.insert(source.unwrap_or_else(|| fixed_words(&message)));
                }
            }
            Kind::Cycle => stuck = in_cycle(rows),
            Kind::Wait => stuck.retain(|row| row.actor == run.main_waiter()),
            Kind::Livelock => stuck.clear(),
            Kind::Victim => {
                stuck.clear();
                let place = run.victim()?.place.as_ref();
                texts.extend(place.and_then(|place| statement_at(places, place)));
            }
        }
        for row in stuck {
            texts.extend(statement_at(places, &row.call.place));
        }

        Some(Signature {
            kind,
            hash: hash_of(0, &String::from_iter(texts)),
            of_fingerprints: None,
        })
    }

    pub(crate) fn parse(text: &str) -> Option<Signature> {
        let kinds = [
            Kind::Exit,
            Kind::Signal,
            Kind::Cycle,
            Kind::Wait,
            Kind::Livelock,
            Kind::Victim,
        ];
        let kind = kinds
            .into_iter()
            .find(|kind| text.starts_with(char::from(*kind as u8)))?;
        let hash = u32::from_str_radix(&text[1..], 16).ok()?;
        let signature = Signature {
            kind,
            hash,
            of_fingerprints: None,
        };
        (signature.to_string() == text).then_some(signature)
    }
}

impl std::fmt::Display for Signature {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            formatter,
            "{}{:08x}",
            char::from(self.kind as u8),
            self.hash
        )
    }
}

fn statement_at(places: &Places<'_>, (file, line): &Place) -> Option<String> {
    statement(&places.source(file)?, *line as usize)
}

/// Returns the words of a message before its first number or path.
fn fixed_words(message: &str) -> String {
    message
        .split_whitespace()
        .take_while(|word| !word.contains(|char: char| char.is_ascii_digit() || char == '/'))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_signature_is_refused() {
        assert!(Signature::parse("c0000beef").is_some());
        for text in ["", "c", "c0000bee", "q0000beef", "é0000beef"] {
            assert_eq!(Signature::parse(text), None, "{text}");
        }
    }
}
