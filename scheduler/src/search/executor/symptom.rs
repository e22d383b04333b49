//! The way in which a test failed, as its exit and the output of `std` and libtest show. It serves
//! messages and the signatures of tokens, and no verdict.

use super::fault_verdict::{Harm, Victim};
use super::run::{Ending, Run};
use crate::accepted_failure::FailureClass;
use crate::failure_text::{PrintedFailure, of_ending};
use crate::panic_report::{PANIC, Panic, lacks_panic, read_panics};
use crate::script::ViolationKind;
use crate::search::base::output::failed_test;
use crate::search::base::places::Place;
use crate::subject::{MAIN, test_paths};
use crate::sys::Signal;

/// The number of characters of a message.
const MESSAGE_CHARS_MAX: usize = 2_000;

/// A failure without its steps.
pub(crate) struct Symptom {
    kind: Kind,
    /// The words for the test or program.
    subject: &'static str,
    /// The last panic other than the failure itself, and the first, which has often caused the rest.
    earlier_panics: Vec<Panic>,
    printed: PrintedFailure,
}

enum Kind {
    Deadlock,
    OnlyTimers,
    Livelock,
    Spins,
    Ticks,
    /// A signal, with the last words of a process that aborted.
    Killed(Signal, Option<String>),
    MissingPanic,
    Error(String),
    Panic(Panic),
    Exit(i32),
    Victim(Victim),
    /// A scenario's call that no order explains, with the message.
    Violation(ViolationKind, String),
    Other,
}

impl Symptom {
    pub(crate) fn of(ending: Ending, output: &str, test: &str) -> Symptom {
        let mut panics = panics(output, test);
        let kind = match (ending, returned_error(output), panics.last()) {
            (Ending::Deadlock, ..) => Kind::Deadlock,
            (Ending::OnlyTimers, ..) => Kind::OnlyTimers,
            (Ending::Steps, ..) => Kind::Livelock,
            (Ending::Spins, ..) => Kind::Spins,
            (Ending::Ticks, ..) => Kind::Ticks,
            (Ending::Killed(signal), ..) => {
                let last = output.lines().rfind(|line| !line.trim().is_empty());
                Kind::Killed(
                    signal,
                    last.filter(|_| signal == Signal::ABORT).map(str::to_owned),
                )
            }
            _ if lacks_panic(output) => Kind::MissingPanic,
            (_, Some(error), _) => Kind::Error(error.to_owned()),
            (_, None, Some(panic)) => Kind::Panic(panic.clone()),
            (Ending::Failed(code), None, None) => Kind::Exit(code),
            (_, None, None) => Kind::Other,
        };
        if let Kind::Panic(last) = &kind {
            panics.retain(|panic| panic != last);
        }
        panics.retain(|panic| !panic.is_at_refusal());
        let mut earlier_panics = Vec::from_iter(panics.pop());
        earlier_panics.extend(panics.into_iter().next());
        earlier_panics.dedup_by(|a, b| a.place == b.place);
        let code = match ending {
            Ending::Failed(code) => Some(code),
            _ => None,
        };
        Symptom {
            kind,
            printed: PrintedFailure::read(test, output, &without_expected(output, test), code),
            subject: if test == MAIN { "`main`" } else { "the test" },
            earlier_panics,
        }
    }

    /// Returns the failure of an execution, which after a fault may not be the test's own.
    pub(crate) fn of_run(run: &Run, output: &str, test: &str) -> Symptom {
        let kind = match (run.victim(), run.violation()) {
            (Some(victim), _) => Kind::Victim(victim.clone()),
            (None, Some((violation, message))) => Kind::Violation(violation.kind, message.clone()),
            (None, None) => return Symptom::of(run.ending, output, test),
        };
        Symptom {
            kind,
            ..Symptom::of(Ending::Deadlock, output, test)
        }
    }

    /// Returns the fingerprints of the panics, the returned error, and the exit code or signal. `source` reads a file.
    pub(crate) fn fingerprints(&self, source: impl Fn(&str) -> Option<String>) -> Vec<u32> {
        let mut all = self.printed.fingerprints(source);
        if let Kind::Killed(signal, _) = self.kind {
            all.push(of_ending(&signal_name(signal).to_string()));
        }
        all
    }

    /// Returns the first line of the first panic, or else of the failure.
    pub(crate) fn first_cause(&self) -> String {
        let message = match (self.earlier_panics.last(), &self.kind) {
            (Some(panic), _) | (None, Kind::Panic(panic)) => panic.message.clone(),
            _ => self.message(&[]),
        };
        message
            .chars()
            .take_while(|char| *char != '\n')
            .take(MESSAGE_CHARS_MAX)
            .collect()
    }

    /// Returns the protocol's id for this kind of failure.
    pub(crate) fn id(&self) -> &'static str {
        match self.kind {
            Kind::Deadlock
            | Kind::Violation(ViolationKind::Wait, _)
            | Kind::Victim(Victim {
                harm: Harm::Stranded | Harm::Hang,
                ..
            }) => "deadlock",
            Kind::OnlyTimers | Kind::Livelock | Kind::Spins | Kind::Ticks => "livelock",
            Kind::Killed(..) => "signal",
            Kind::Error(_) => "error",
            Kind::Panic(_) => "panic",
            Kind::Exit(_) => "exit",
            Kind::Victim(_) | Kind::Violation(..) | Kind::MissingPanic | Kind::Other => "other",
        }
    }

    /// Returns the messages of the failure and of earlier panics, each panic with its place.
    pub(crate) fn causes(&self) -> Vec<(String, Option<&Place>)> {
        let mut causes = vec![match &self.kind {
            Kind::Panic(panic) => (panic.message.clone(), Some(&panic.place)),
            Kind::Error(error) => (error.clone(), None),
            Kind::Killed(signal, _) if *signal == Signal::ABORT => ("abort".to_owned(), None),
            _ => (self.id().to_owned(), None),
        }];
        for panic in &self.earlier_panics {
            causes.push((panic.message.clone(), Some(&panic.place)));
        }
        causes
    }

    pub(crate) fn class(&self) -> FailureClass {
        match self.id() {
            "deadlock" | "livelock" => FailureClass::Hangs,
            "signal" => FailureClass::Crashes,
            _ => FailureClass::Fails,
        }
    }

    /// Describes the failure. `stuck` has the names of the tasks that never end.
    pub(crate) fn message(&self, stuck: &[String]) -> String {
        let subject = self.subject;
        let mut message = match &self.kind {
            Kind::Deadlock if stuck.is_empty() => "deadlock!".to_owned(),
            Kind::Deadlock => format!("deadlock! blocked tasks: [{}]", stuck.join(", ")),
            Kind::OnlyTimers => format!("{subject} never ends: it waits while only timers fire"),
            Kind::Livelock => {
                format!(
                    "{subject} never ends: threads keep running, though other schedules end early"
                )
            }
            Kind::Spins => {
                format!("{subject} never ends: its threads spin or wait, and nothing changes")
            }
            Kind::Ticks => {
                format!("{subject} never ends: only timers keep it running")
            }
            Kind::Killed(signal, None) => format!("the process died of {}", signal_name(*signal)),
            Kind::Killed(signal, Some(last)) => {
                format!("the process died of {}: {last}", signal_name(*signal))
            }
            Kind::MissingPanic => "the test did not panic as expected".to_owned(),
            Kind::Error(error) => format!("{subject} returned an error: {error}"),
            Kind::Panic(panic) => panic.to_string(),
            Kind::Exit(code) => format!("the process exited with code {code}"),
            Kind::Victim(Victim { text, place, .. }) => match place {
                Some((file, line)) => format!("{text} ({file}:{line})"),
                None => text.clone(),
            },
            Kind::Violation(_, message) => message.clone(),
            Kind::Other => "the test failed".to_owned(),
        };
        for earlier in &self.earlier_panics {
            message = format!("{message}\nan earlier panic: {earlier}");
        }
        message.chars().take(MESSAGE_CHARS_MAX).collect()
    }
}

impl std::fmt::Display for Panic {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (file, line) = &self.place;
        write!(formatter, "{} ({file}:{line})", self.message)
    }
}

/// Describes a failure, given the output of its execution.
pub(crate) fn message(run: &Run, output: &str, test: &str) -> String {
    Symptom::of_run(run, output, test).message(&[])
}

fn signal_name(signal: Signal) -> String {
    match signal {
        Signal::SEGMENTATION_FAULT => {
            "a segmentation fault (a bad pointer, or a stack overflow)".to_owned()
        }
        Signal::ABORT => "an abort".to_owned(),
        _ => format!("signal {signal}"),
    }
}

/// Returns the error that `Termination::report` has printed for the test function.
fn returned_error(output: &str) -> Option<&str> {
    let (before, rest) = output.rsplit_once("Error: ")?;
    let begins_line = before.is_empty() || before.ends_with('\n') || before.ends_with("... ");
    rest.lines()
        .next()
        .filter(|_| begins_line && !rest.contains(PANIC))
}

/// Returns an output without the panics of a pair's test that has passed, and so has expected them.
fn without_expected(output: &str, pair: &str) -> String {
    let has_passed = |path: &&str| {
        let start = format!("test {path} ");
        (output.lines()).any(|line| line.starts_with(&start) && line.ends_with(" ... ok"))
    };
    let Some(passed) = test_paths(pair)
        .filter(|path| *path != pair)
        .find(has_passed)
    else {
        return output.to_owned();
    };
    let start = format!("thread '{passed}' ");
    String::from_iter(
        output
            .split_inclusive('\n')
            .filter(|line| !line.starts_with(&start)),
    )
}

/// Returns the panics up to the last one of a test, or of the first in a pair to fail. Later ones mostly follow from it.
fn panics(output: &str, test: &str) -> Vec<Panic> {
    let test = failed_test(output, test)
        .and_then(|at| test_paths(test).nth(at))
        .unwrap_or(test);
    let last_of_test = output.rfind(&format!("thread '{test}' "));
    let n_panics = last_of_test.map_or(usize::MAX, |at| output[..at].matches(PANIC).count() + 1);
    Vec::from_iter(read_panics(output).take(n_panics).map(|(_, panic)| panic))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chain_of_panics_is_shown_with_its_first() {
        let mut output = String::new();
        for name in ["server", "proxy", "client", "it"] {
            output += &format!("\nthread '{name}' panicked at {name}.rs:1:1:\nlost\n");
        }
        assert_eq!(
            Symptom::of(Ending::Failed(101), &output, "it").message(&[]),
            "lost (it.rs:1)\nan earlier panic: lost (client.rs:1)\nan earlier panic: lost (server.rs:1)"
        );
    }

    #[test]
    fn each_panic_is_read_with_its_place() {
        let output = "test it ... \nthread 'a' (7) panicked at src/lib.rs:3:9:\nleft\nright\nnote: run with `RUST_BACKTRACE=1`\n\n\
                      thread 'it' (6) panicked at tests/it.rs:8:1:\nit: failed\n\nthread 'b' (8) panicked at src/lib.rs:5:1:\nlate\nFAILED\n\nfailures:\n";
        assert_eq!(
            Vec::from_iter(panics(output, "it").iter().map(Panic::to_string)),
            ["left\nright (src/lib.rs:3)", "it: failed (tests/it.rs:8)"]
        );
    }
}
