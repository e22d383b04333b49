//! The failures that `std` and libtest print. The scheduler includes this file.

/// The words that introduce the place of a panic.
pub(crate) const PANIC: &str = " panicked at ";
/// The way in which `std` prints the error of a poisoned lock.
const POISONED: &str = "PoisonError {";
/// The way in which it prints the error of a refused io_uring.
const REFUSED_CALL: &str = "Os { code: 38,";
/// The prefixes of the lines that follow the message of a panic.
const AFTER_PANIC: [&str; 5] = [
    "note: run with",
    "stack backtrace:",
    "thread '",
    "FAILED",
    "Error: ",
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
        let text = Vec::from_iter(rest.lines().take_while(|line| {
            !is_result_line(line) && !AFTER_PANIC.iter().any(|start| line.starts_with(start))
        }));
        Some(Panic {
            message: text.join("\n").trim_end().to_owned(),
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

    /// Returns `true` if it unwraps the error of a call that the kernel seems to lack, which is the tool's doing.
    pub(crate) fn is_at_refusal(&self) -> bool {
        self.first_line().contains(REFUSED_CALL)
    }
}

/// Returns the panics in an output.
pub(crate) fn read_panics(output: &str) -> Vec<Panic> {
    output
        .split(PANIC)
        .skip(1)
        .filter_map(Panic::parse)
        .collect()
}

/// Returns one for each place, without those that are the tool's doing. Any may have failed the test, since `resume_unwind`
/// prints nothing.
pub(crate) fn own_panics(output: &str) -> Vec<Panic> {
    let mut panics = read_panics(output);
    panics.retain(|panic| !panic.is_at_refusal());
    let key = |panic: &Panic| (panic.place.clone(), panic.is_at_poison());
    panics.sort_by_key(key);
    panics.dedup_by_key(|panic| key(panic));
    panics
}

/// Returns the last panic of the thread of a `test`. Without one, it may have resumed the last of another thread.
pub(crate) fn fatal_panic(output: &str, test: &str) -> Option<Panic> {
    let thread = format!("thread '{test}'");
    let parts = Vec::from_iter(output.split(PANIC));
    let panics = parts.windows(2).filter_map(|parts| {
        let is_own = parts[0].rsplit('\n').next()?.contains(&thread);
        Some((is_own, Panic::parse(parts[1])?))
    });
    let panics = panics.filter(|(_, panic)| !panic.is_at_refusal());
    Some(panics.max_by_key(|(is_own, _)| *is_own)?.1)
}

/// Returns `true` if libtest says that a test should have panicked.
pub(crate) fn lacks_panic(output: &str) -> bool {
    output.contains("test did not panic as expected")
}

/// Returns `true` for the line that libtest prints when one of several parallel tests has ended.
pub(crate) fn is_result_line(line: &str) -> bool {
    line.starts_with("test ") && (line.ends_with(" ... ok") || line.ends_with(" ... FAILED"))
}

/// Returns the last text that may be a returned error. Other output may precede it in its line.
pub(crate) fn last_error(output: &str) -> Option<&str> {
    let after_panics = match output.rsplit_once(PANIC) {
        Some((_, report)) => report.splitn(3, '\n').nth(2)?,
        None => output,
    };
    (after_panics.lines().rev()).find_map(|line| Some(line.split_once("Error: ")?.1))
}

/// Returns the last line that looks like a returned error and is no panic's message. Other threads may panic or hang after it.
pub(crate) fn error_line(output: &str) -> Option<&str> {
    let before_panics = output.split(PANIC).take(1);
    let after_panics = (output.split(PANIC).skip(1)).filter_map(|it| it.splitn(3, '\n').nth(2));
    let lines = before_panics.chain(after_panics).flat_map(str::lines);
    let errors = lines.filter_map(|line| {
        let (before, error) = line.split_once("Error: ")?;
        (before.is_empty() || before.ends_with("... ")).then_some(error)
    });
    errors.last()
}
