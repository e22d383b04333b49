//! The texts by which a failure is known again after edits elsewhere. Tokens and accepted results have their hashes, so they
//! must not change. The scheduler includes this file.

use super::hash::hash_of;
use super::panic_report::{Panic, error_line, fatal_panic, lacks_panic, last_error, own_panics};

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
    /// The place of the one that has ended the test.
    fatal: Option<(String, u32)>,
    /// The words for a returned error, and for an exit code that nothing explains.
    endings: Vec<String>,
}

impl PrintedFailure {
    /// Reads the end of a `test`. `reports` has all its panics, and `code` is absent after a hang or crash.
    pub(crate) fn read(test: &str, output: &str, reports: &str, code: Option<i32>) -> Self {
        let error = match code {
            Some(_) if lacks_panic(output) => Some("no panic"),
            Some(_) => last_error(output).or(error_line(output)),
            None => error_line(output),
        };
        let fatal = code.and(fatal_panic(reports, test));
        let is_explained = |code: &i32| *code == PANIC_CODE && (error.is_some() || fatal.is_some());
        let exit = (code.filter(|code| !is_explained(code))).map(|code| format!("Exit{code}"));
        PrintedFailure {
            panics: own_panics(reports),
            fatal: fatal.map(|panic| panic.place),
            endings: error.map(str::to_owned).into_iter().chain(exit).collect(),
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
            let role = match self.fatal.as_ref() == Some(&panic.place) {
                true => "panic",
                false => "other panic",
            };
            hash_of(EXIT_SEED.into(), &format!("{role} {code}"))
        };
        let endings = self.endings.iter().map(|words| of_ending(words));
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
    let is_code = |text: &&str| !text.trim_start().starts_with("//");
    let line = source.lines().take(line).filter(is_code).count();
    let code = source.lines().filter(is_code);
    let code = Vec::from_iter(code.map(|text| text.split(" //").next().unwrap_or(text).trim()));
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

fn function_name(line: &str) -> Option<&str> {
    let mut words = line.split([' ', '(', '<']).skip_while(|word| *word != "fn");
    words.nth(1).filter(|_| line.contains("fn "))
}

/// Returns the parts of a test's printed error that no value changes: its first words, and the names of types and variants.
fn gist(printed: &str) -> String {
    let is_plain = |char: char| char.is_alphabetic() || char == ' ';
    let text = printed.trim_start_matches('"');
    let start = text.split(|char| !is_plain(char)).next();
    let unquoted = printed.split('"').step_by(2);
    let names = unquoted.flat_map(|part| part.split(|char: char| !char.is_alphanumeric()));
    let names = names.filter(|word| word.starts_with(char::is_uppercase));
    start.into_iter().chain(names).collect()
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
    fn errors_differ_by_their_kinds_and_not_by_their_values() {
        assert_eq!(gist("\"wrong order: Ab\""), gist("\"wrong order: Ba\""));
        assert_ne!(gist("\"wrong order: ab\""), gist("\"too late: ab\""));
        assert_ne!(
            gist("Os { code: 2, kind: NotFound }"),
            gist("Os { code: 17, kind: AlreadyExists }")
        );
    }
}
