//! The output of an execution, as a report shows it.

use crate::panic_report::{PANIC, is_result_line};
use crate::subject::test_paths;

/// The number of lines that a search shows of a failing test's output, and the length of each.
const LINES_MAX: usize = 30;
const LINE_CHARS_MAX: usize = 400;
/// The number of panics that a failure's message has.
const N_PANICS_TOLD: usize = 3;

/// Returns all that a test has printed, without colours and without the lines of libtest.
pub(crate) fn whole(output: &str, test: &str) -> String {
    if let Some(output) = output.trim_start().strip_prefix("running 2 tests\n") {
        let end = output
            .rfind("\nfailures:\n\nfailures:\n")
            .or(output.rfind("\ntest result: "));
        let lines = output[..end.unwrap_or(output.len())]
            .lines()
            .filter(|line| !is_result_line(line));
        return without_colours(Vec::from_iter(lines).join("\n").trim_matches('\n'));
    }
    let output = output.trim_start().trim_start_matches("running 1 test\n");
    let output = output
        .strip_prefix(&format!("test {test} "))
        .and_then(|rest| rest.split_once("... "))
        .map_or(output, |(_, rest)| rest);
    // A test may pass beside a deadlock.
    let end = output
        .rfind("FAILED\n\nfailures:\n")
        .max(output.rfind("ok\n\ntest result: ok"));
    without_colours(output[..end.unwrap_or(output.len())].trim_matches('\n'))
}

/// Returns the position in its pair of the test that libtest has failed first. The story is told from there.
pub(crate) fn failed_test(output: &str, pair: &str) -> Option<usize> {
    let mut failures = output.lines().filter(|line| line.ends_with(" ... FAILED"));
    failures
        .find_map(|line| test_paths(pair).position(|path| line.contains(&format!("test {path} "))))
}

/// Returns the last lines of a test's output, unless they would only repeat the failure's message.
pub(crate) fn end(output: &str, test: &str) -> Option<String> {
    let output = whole(output, test);
    let is_one_panic = output.starts_with("thread '")
        && output.matches(PANIC).count() == 1
        && output.lines().next_back().is_some_and(is_advice);
    if is_one_panic || output.trim().is_empty() {
        return None;
    }

    let mut rest = output.lines().rev().filter(|line| !is_advice(line));
    let mut lines = Vec::from_iter(rest.by_ref().take(LINES_MAX).map(shortened));
    if rest.next().is_some() {
        lines.push("..".to_owned());
    }
    lines.reverse();
    Some(lines.join("\n"))
}

/// Returns `true` if a test has printed only the panics or the error of its failure's message.
pub(crate) fn repeats_message(output: &str, test: &str) -> bool {
    let output = whole(output, test);
    let is_panic = |text: &str| {
        text.starts_with("thread '")
            && text.contains(PANIC)
            && !text.lines().rev().skip(1).any(is_advice)
    };
    let has_only_panics =
        output.split("\n\n").all(is_panic) && output.matches(PANIC).count() <= N_PANICS_TOLD;
    has_only_panics || (output.starts_with("Error: ") && output.lines().count() == 1)
}

/// Returns `true` for the advice of `std` on backtraces, which only a replay obeys.
fn is_advice(line: &str) -> bool {
    line.starts_with("note: run with `RUST_BACKTRACE=1`")
}

/// Cuts a long line, and removes the id of a panicking thread, which differs in every run.
fn shortened(line: &str) -> String {
    if let Some((thread, place)) = line.split_once(PANIC)
        && let Some((name, _id)) = thread.rsplit_once("' (")
    {
        return format!("{name}'{PANIC}{place}");
    }
    match line.char_indices().nth(LINE_CHARS_MAX) {
        Some((at, _)) => format!("{} ..", &line[..at]),
        None => line.to_owned(),
    }
}

/// Removes the sequences that set a colour or style (SGR in console_codes(4)). Loggers write them to
/// files too, and a report would show them as text.
fn without_colours(text: &str) -> String {
    const START: &str = "\x1b[";
    let mut parts = text.split(START);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let command = part.trim_start_matches(|char: char| char.is_ascii_digit() || char == ';');
        match command.strip_prefix('m') {
            Some(rest) => plain.push_str(rest),
            None => plain.extend([START, part]),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    fn end_after(printed: &str) -> Option<String> {
        let output = format!(
            "\nrunning 1 test\ntest it ... {printed}\nthread 'it' (7) panicked at a.rs:1:2:\nlost\n\
             note: run with `RUST_BACKTRACE=1` and so on\nFAILED\n\nfailures:\n\nfailures:\n    it\n"
        );
        end(&output, "it")
    }

    #[test]
    fn the_end_has_neither_colours_nor_the_harness_nor_a_lone_panic() {
        assert_eq!(
            end_after("\x1b[1;32mINFO\x1b[0m up\x1b[2J\n").as_deref(),
            Some("INFO up\x1b[2J\n\nthread 'it' panicked at a.rs:1:2:\nlost")
        );
        assert_eq!(end_after(""), None);
    }

    #[test]
    fn a_name_that_ends_in_ok_is_no_result() {
        let output = "\nrunning 1 test\ntest is_ok ... up\nFAILED\n\nfailures:\n\nfailures:\n    is_ok\n\ntest result: FAILED.";
        assert_eq!(whole(output, "is_ok"), "up");
    }
}
