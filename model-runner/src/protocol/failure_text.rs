//! The texts by which a failure is known again after edits elsewhere. Tokens and accepted results have their hashes, so they
//! must not change. The scheduler includes this file.

use std::collections::BTreeSet;

use super::hash::hash_of;
use super::panic_report::{Panic, lacks_panic, last_error, own_panics, returned_error};

/// The number of lines that are read of one statement.
const STATEMENT_LINES_MAX: usize = 12;

/// The seed of the fingerprints of a failure that ends its process with an exit code.
pub(crate) const EXIT_SEED: u8 = b'x';
/// The exit code after a panic.
pub(crate) const PANIC_CODE: i32 = 101;

/// The marks that a failed process has left in its output and its exit code.
pub(crate) struct PrintedFailure {
    /// One panic for each place.
    panics: Vec<Panic>,
    /// The place of the last one before the test's end, which it has caused unless there is an error too.
    last: Option<(String, u32)>,
    /// `true` if an error was printed, which the test may have returned or only logged.
    has_error: bool,
    /// The words for a returned error, and for an exit code that nothing explains.
    endings: Vec<String>,
}

impl PrintedFailure {
    /// Reads the end of a `test`. `reports` has all its panics, and `code` is absent after a hang or crash.
    pub(crate) fn read(test: &str, output: &str, reports: &str, code: Option<i32>) -> Self {
        let mut endings = Vec::from_iter(returned_error(output));
        if code.is_some() {
            endings.extend(last_error(output));
            endings.extend(lacks_panic(output).then(|| "no panic".to_owned()));
        }

        let (threads, mut panics): (Vec<&str>, Vec<Panic>) = own_panics(reports).unzip();
        let last_own = threads.iter().rposition(|thread| *thread == test);
        let has_error = !endings.is_empty();
        // A test drops its channels and locks before its error is printed, but after its panic is.
        let n_causes = match (code, last_own) {
            (None, _) => panics.len(),
            (_, Some(own)) => own + 1,
            _ if has_error => (panics.iter())
                .rposition(|panic| !panic.is_consequence())
                .map_or(0, |cause| cause + 1),
            _ => panics.len(),
        };
        // A test without a panic of its own may have resumed that of another thread.
        let last = (panics[..n_causes].last())
            .filter(|_| code.is_some())
            .map(|panic| panic.place.clone());
        let later = panics.split_off(n_causes);
        panics.extend(later.into_iter().filter(|panic| !panic.is_consequence()));

        let is_explained = |code: &i32| *code == PANIC_CODE && (has_error || last.is_some());
        let unexplained = code.filter(|code| !is_explained(code));
        endings.extend(unexplained.map(|code| format!("Exit{code}")));
        let key = |panic: &Panic| (panic.place.clone(), panic.is_at_poison());
        panics.sort_by_key(key);
        panics.dedup_by_key(|panic| key(panic));
        PrintedFailure {
            panics,
            last,
            has_error,
            endings,
        }
    }

    /// Returns one fingerprint for each mark. `source` reads a file.
    pub(crate) fn fingerprints(&self, source: impl Fn(&str) -> Option<String>) -> Vec<u32> {
        let of_panic = |panic: &Panic| {
            // The schedule decides who meets a poisoned lock.
            if panic.is_at_poison() {
                return of_ending("poisoned");
            }
            let (file, line) = &panic.place;
            let code = source(file).and_then(|source| bare_statement(&source, *line as usize));
            let code = code.unwrap_or_else(|| gist(panic.first_line()));
            // A panic that a test expects is listed with its accepted failure, and must not stand for a silent one.
            let role = match self.last.as_ref() == Some(&panic.place) {
                true if self.has_error => "panic beside an error",
                true => "panic",
                false => "other panic",
            };
            hash_of(EXIT_SEED.into(), &format!("{role} {code}"))
        };
        // Otherwise, an error that is accepted after a panic would also be accepted without it.
        let endings = self.endings.iter().map(|words| match self.last {
            Some(_) => of_ending(&format!("after a panic {words}")),
            None => of_ending(words),
        });
        self.panics.iter().map(of_panic).chain(endings).collect()
    }
}

/// Returns the fingerprint of the error that a test has returned, or of other words for its ending.
pub(crate) fn of_ending(words: &str) -> u32 {
    hash_of(EXIT_SEED.into(), &gist(words))
}

/// Returns a line without its spaces, from the start of its chain of calls to its closing parenthesis.
/// A block is left out, because prints may be added to it.
pub(crate) fn statement(source: &str, line: usize) -> Option<String> {
    let lines = Vec::from_iter(source.lines().map(str::trim));
    let start = lines
        .get(..line)?
        .iter()
        .rposition(|text| !text.starts_with('.'))?;
    let mut text = lines[start..line].concat();
    for next in lines[line..].iter().take(STATEMENT_LINES_MAX) {
        if text.matches('(').count() <= text.matches(')').count() || text.ends_with(['{', ';']) {
            break;
        }
        text.push_str(next);
    }
    Some(text.replace(' ', ""))
}

/// Returns the statement at a line without its comments, after its function's name and the number of its twins before it
/// there.
pub(crate) fn bare_statement(source: &str, line: usize) -> Option<String> {
    let (code, line) = without_comments(source, line);
    let source = code.join("\n");
    let own = statement(&source, line)?;

    let mut earlier = code[..line].iter().enumerate().rev();
    let function = earlier.find_map(|(at, text)| Some((at, function_name(text)?)));
    let (start, name) = function.unwrap_or_default();
    let is_twin = |at: &usize| {
        code[*at] == code[line - 1] && statement(&source, at + 1).is_some_and(|it| it == own)
    };
    let n_twins = (start..line - 1).filter(is_twin).count();
    Some(format!("{name} {n_twins} {own}"))
}

/// Returns the lines of code, and the number that a line has among them.
fn without_comments(source: &str, line: usize) -> (Vec<&str>, usize) {
    let is_code = |text: &&str| !text.trim_start().starts_with("//");
    let line = source.lines().take(line).filter(is_code).count();
    let code = source.lines().filter(is_code);
    let code = code.map(|text| text.split(" //").next().unwrap_or(text).trim());
    (code.collect(), line)
}

/// Returns the name of the function that begins in a line.
fn function_name(line: &str) -> Option<&str> {
    let mut words = line.split([' ', '(', '<']).skip_while(|word| *word != "fn");
    words.nth(1).filter(|_| line.contains("fn "))
}

/// Returns the words of a printed error without what varies among runs: numbers, ids, paths, and the order and length of
/// lists. The names of types and variants stay.
fn gist(printed: &str) -> String {
    let plain = without_colours(printed);
    let mut parts = plain.split('[');
    let mut words = String::from_iter(lasting_words(parts.next().unwrap_or_default()));
    for part in parts {
        let (list, rest) = part.split_once(']').unwrap_or(("", part));
        words.extend(BTreeSet::from_iter(lasting_words(list)));
        words.extend(lasting_words(rest));
    }
    words
}

fn lasting_words(text: &str) -> impl Iterator<Item = &str> {
    let is_separator = |char: char| char.is_whitespace() || "(){}],:=\"`".contains(char);
    text.split(is_separator).filter(|word| {
        // `read/write` is none.
        let is_path = word.split_once('/').is_some_and(|(first, rest)| {
            first.is_empty() || rest.contains('/') || word.contains('.')
        });
        !is_path && (word.starts_with(char::is_uppercase) || !word.contains(char::is_numeric))
    })
}

fn without_colours(text: &str) -> String {
    let parts = text.split("\x1b[");
    let coloured = (parts.clone().skip(1)).filter_map(|part| Some(part.split_once('m')?.1));
    parts.take(1).chain(coloured).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_is_read_across_its_lines() {
        let source =
            "assert_eq!(\n  a,\n  b\n);\nqueue\n  .pop()\n  .unwrap();\nscope(|s| {\n  log();\n});";
        assert_eq!(statement(source, 1).as_deref(), Some("assert_eq!(a,b);"));
        assert_eq!(
            statement(source, 7).as_deref(),
            Some("queue.pop().unwrap();")
        );
        assert_eq!(statement(source, 8).as_deref(), Some("scope(|s|{"));
        assert_eq!(statement(source, 0), None);
        assert_eq!(statement(source, 11), None);
    }

    #[test]
    fn a_comment_is_no_part_of_a_statement() {
        let source = "// Why.\nqueue // Slow.\n  // Flaky.\n  .pop();";
        assert_eq!(
            bare_statement(source, 4).as_deref(),
            Some(" 0 queue.pop();")
        );
    }

    #[test]
    fn statements_of_one_text_differ_by_their_function_and_their_order() {
        let source = "fn one() {\n  wait();\n  wait();\n}\npub fn other<T>() {\n  wait();\n}";
        assert_eq!(
            [2, 3, 6].map(|line| bare_statement(source, line).unwrap()),
            ["one 0 wait();", "one 1 wait();", "other 0 wait();"]
        );
    }

    #[test]
    fn a_printed_error_lets_no_panic_pass_for_another() {
        let panic = |thread: &str, line: u32, message: &str| {
            format!("thread '{thread}' panicked at a.rs:{line}:1:\n{message}\n")
        };
        let numbers = |parts: &[&str]| {
            let output = parts.concat();
            let failure = PrintedFailure::read("test", &output, &output, Some(PANIC_CODE));
            BTreeSet::from_iter(failure.fingerprints(|_| None))
        };
        let error = "Error: retrying\n";
        let known = &panic("worker", 1, "known");
        let state = &panic(
            "worker",
            2,
            "assertion failed: state != State::Disconnected",
        );
        let closed = &panic(
            "worker",
            3,
            "called `unwrap()` on an `Err` value: RecvError",
        );
        let (expected, fatal) = (&panic("test", 4, "expected"), &panic("test", 5, "fatal"));
        let cases: [(&[&str], &[&str]); 5] = [
            (&[error], &[state, error]),
            (&[known, error], &[closed, error]),
            (&[error, known], &[error, closed]),
            (&[error, expected, fatal], &[error, expected]),
            (&[expected, error], &[expected]),
        ];
        for (accepted, new) in cases {
            assert!(!numbers(new).is_subset(&numbers(accepted)), "{new:?}");
        }
        assert_eq!(numbers(&[error]), numbers(&[closed, error]));
    }

    #[test]
    fn errors_differ_by_their_kinds_and_not_by_their_values() {
        for (one, other) in [
            ("\"wrong order: [a, b]\"", "\"wrong order: [b, a]\""),
            (
                "no /tmp/.tmpAbc/log after 3ms",
                "no /tmp/.tmpXyz/log after 12ms",
            ),
        ] {
            assert_eq!(gist(one), gist(other));
        }
        for (one, other) in [
            (
                "Condition failed: `count == 2`",
                "Condition failed: `sum == 2`",
            ),
            ("\x1b[91mlost\x1b[0m", "\x1b[91mlate\x1b[0m"),
            ("Many([Lost])", "Many([Late])"),
            ("[\"too slow\"]", "[\"corrupt\"]"),
            ("send/recv mismatch", "read/write mismatch"),
            ("[0, 5) is lost", "[0, 5) is late"),
            ("1 update was lost", "100 coins were lost"),
            (
                "Custom { error: \"lost\" }",
                "Custom { error: \"corrupt\" }",
            ),
        ] {
            assert_ne!(gist(one), gist(other));
        }
        assert_ne!(
            gist("Os { code: 2, kind: NotFound }"),
            gist("Os { code: 17, kind: AlreadyExists }")
        );
    }
}
