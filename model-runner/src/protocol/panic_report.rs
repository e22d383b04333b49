//! The failures that `std` and libtest print. The scheduler includes this file.

/// The words that introduce the place of a panic.
pub(crate) const PANIC: &str = " panicked at ";
/// The word that introduces a returned error.
const ERROR: &str = "Error: ";
/// The way in which `std` prints the error of a poisoned lock.
const POISONED: &str = "PoisonError {";
/// The ways in which it and the common channels print that the other end is gone.
const CLOSED: [&str; 3] = ["SendError", "RecvError", "Disconnected"];
/// The way in which it prints the error of a refused io_uring.
const REFUSED_CALL: &str = "Os { code: 38,";
/// The prefixes of the lines that follow the message of a panic.
const AFTER_PANIC: [&str; 5] = [
    "note: run with",
    "stack backtrace:",
    "thread '",
    "FAILED",
    ERROR,
];

/// A printed panic.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Panic {
    pub(crate) message: String,
    /// The file and the line.
    pub(crate) place: (String, u32),
}

impl Panic {
    /// Reads the text that follows [`PANIC`].
    fn parse(report: &str) -> Option<Panic> {
        let (place, rest) = report.split_once(":\n")?;
        let (place, _column) = place.rsplit_once(':')?;
        let (file, line) = place.rsplit_once(':')?;
        Some(Panic {
            message: up_to_next_report(rest),
            place: (file.to_owned(), line.parse().ok()?),
        })
    }

    /// Returns the line that has the error, if it unwraps one.
    pub(crate) fn first_line(&self) -> &str {
        self.message.lines().next().unwrap_or_default()
    }

    /// Returns `true` if it unwraps the error of a poisoned lock.
    pub(crate) fn is_at_poison(&self) -> bool {
        self.first_line().contains(POISONED)
    }

    /// Returns `true` if the end of another thread can explain it.
    pub(crate) fn is_consequence(&self) -> bool {
        let unwrapped = self.first_line().rsplit(": ").next().unwrap_or_default();
        let is_closed = |name: &&str| unwrapped.trim_start_matches('"').starts_with(name);
        self.is_at_poison() || CLOSED.iter().any(is_closed)
    }

    /// Returns `true` if it unwraps the error of a call that the kernel seems to lack, which is the tool's doing.
    pub(crate) fn is_at_refusal(&self) -> bool {
        self.first_line().contains(REFUSED_CALL)
    }
}

/// Returns the panics in an output, each after the name of its thread.
pub(crate) fn read_panics(output: &str) -> impl Iterator<Item = (&str, Panic)> {
    let parts = output.split(PANIC);
    (parts.clone().zip(parts.skip(1))).filter_map(|(before, report)| {
        let line = before.rsplit('\n').next()?;
        Some((
            line.rsplit('\'').nth(1).unwrap_or_default(),
            Panic::parse(report)?,
        ))
    })
}

/// Returns those that are not the tool's doing.
pub(crate) fn own_panics(output: &str) -> impl Iterator<Item = (&str, Panic)> {
    read_panics(output).filter(|(_, panic)| !panic.is_at_refusal())
}

/// Returns `true` if libtest says that a test should have panicked.
pub(crate) fn lacks_panic(output: &str) -> bool {
    output.contains("test did not panic as expected")
}

/// Returns `true` for the line that libtest prints when one of several parallel tests has ended.
pub(crate) fn is_result_line(line: &str) -> bool {
    line.starts_with("test ") && (line.ends_with(" ... ok") || line.ends_with(" ... FAILED"))
}

/// Returns the last text after all panics that may be a returned error, with all its lines. Other output may precede it in
/// its line.
pub(crate) fn last_error(output: &str) -> Option<String> {
    let after_panics = between_panics(output).last()?;
    let (at, _) = after_panics.rmatch_indices(ERROR).next()?;
    let line_start = after_panics[..at].rfind('\n').map_or(0, |at| at + 1);
    let (_, error) = after_panics[line_start..].split_once(ERROR)?;
    Some(up_to_next_report(error))
}

/// Returns the last error that begins a line, as a returned one does. Other threads may panic or hang after it.
pub(crate) fn returned_error(output: &str) -> Option<String> {
    let errors = between_panics(output).filter_map(|text| {
        let mut splits = text.rmatch_indices(ERROR).map(|(at, _)| text.split_at(at));
        splits.find(|(before, _)| {
            before.is_empty() || before.ends_with('\n') || before.ends_with("... ")
        })
    });
    Some(with_causes(&errors.last()?.1[ERROR.len()..]))
}

/// Returns the pieces of an output around the place and the first line of each panic.
fn between_panics(output: &str) -> impl Iterator<Item = &str> {
    let parts = output.split(PANIC);
    let after = parts.clone().skip(1);
    (parts.take(1)).chain(after.map(|report| report.splitn(3, '\n').nth(2).unwrap_or_default()))
}

/// Returns the lines of a message, which ends where `std` or libtest print something else.
fn up_to_next_report(text: &str) -> String {
    let lines = text.lines().take_while(|line| {
        !is_result_line(line) && !AFTER_PANIC.iter().any(|start| line.starts_with(start))
    });
    Vec::from_iter(lines).join("\n").trim_end().to_owned()
}

/// Returns the first line of a text, with the causes that `anyhow` and `eyre` list below it.
fn with_causes(text: &str) -> String {
    let is_cause = |line: &&str| line.is_empty() || line.starts_with("  ") || *line == "Caused by:";
    let causes = text.lines().skip(1).take_while(is_cause);
    Vec::from_iter(text.lines().take(1).chain(causes)).join("\n")
}
