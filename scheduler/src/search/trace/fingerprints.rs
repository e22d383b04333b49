//! The fingerprints of a failure, by which `interlock-accepted.toml` knows it again. Users commit them, so they must not
//! change.
//!
//! A failure has one for each statement that panics or waits for ever, and is accepted if all of them are. So the
//! combinations that one bug shows under different schedules need no entries of their own.

use std::collections::BTreeSet;

use super::signature::{Kind, hash_of, statement};
use super::steps::{Row, StepKind};
use crate::search::base::places::{Place, Places};
use crate::search::executor::run::Run;
use crate::search::executor::symptom::Symptom;
use crate::shared::Actor;

/// The number of an actor's last steps in which its loop is sought.
const LOOP_STEPS_MAX: usize = 64;

/// Returns the fingerprints of a failure. Those of a hang need its `rows`.
pub(crate) fn fingerprints(
    places: &Places<'_>,
    (kind, run): (Kind, &Run),
    symptom: &Symptom,
    rows: &[Row],
) -> BTreeSet<u32> {
    let code_at = |(file, line): &Place| bare_statement(&places.source(file)?, *line as usize);
    let code_of = |rows: Vec<&Row>| {
        BTreeSet::from_iter(rows.iter().filter_map(|row| code_at(&row.call.place)))
    };
    let mut texts = match (kind, run.violation()) {
        (_, Some((violation, _))) => {
            let operation = run.scenario().calls()[violation.call_idx].operation;
            BTreeSet::from([operation.0.to_string()])
        }
        (Kind::Exit | Kind::Signal, _) => symptom.ending().map(gist).into_iter().collect(),
        // The same statements can form another cycle.
        (Kind::Cycle, _) => BTreeSet::from([code_of(in_cycle(rows)).into_iter().collect()]),
        (Kind::Wait | Kind::Livelock, _) => code_of(last_steps(run.main_waiter(), rows)),
        (Kind::Victim, _) => {
            let place = run.victim().and_then(|victim| victim.place.as_ref());
            place.and_then(code_at).into_iter().collect()
        }
    };
    for (message, place) in symptom.own_panics() {
        let code = code_at(place).unwrap_or_else(|| gist(message.to_owned()));
        texts.insert(format!("panic {code}"));
    }
    if texts.is_empty() {
        texts.insert(String::new());
    }
    BTreeSet::from_iter(texts.iter().map(|text| hash_of(kind as u64, text)))
}

/// Returns the waits of those who hold what another waits for. The bystanders vary with the schedule.
pub(super) fn in_cycle(rows: &[Row]) -> Vec<&Row> {
    let stuck = rows.iter().filter(|row| row.kind == StepKind::Stuck);
    let holds = stuck.clone().flat_map(|row| &row.holders);
    let holders = BTreeSet::from_iter(holds.map(|hold| hold.holder));
    stuck.filter(|row| holders.contains(&row.actor)).collect()
}

/// Returns the test's wait, and the waits and loops to which that leads through joins and locks. If it names nobody, as
/// the end of a scope or of a `JoinSet` does, it may be for anybody.
fn last_steps(test: Actor, rows: &[Row]) -> Vec<&Row> {
    let last = Vec::from_iter(rows.iter().filter(|row| row.kind.is_final()));
    let awaited = |row: &Row| {
        let actors = row.holders.iter().map(|hold| hold.holder).chain(row.joins);
        Vec::from_iter(actors.filter(|actor| last.iter().any(|it| it.actor == *actor)))
    };
    let mut chain = vec![test];
    let mut n_followed = 0;
    while let Some(&actor) = chain.get(n_followed) {
        n_followed += 1;
        let waits = last.iter().filter(|row| row.actor == actor);
        for next in waits.flat_map(|row| awaited(row)) {
            if !chain.contains(&next) {
                chain.push(next);
            }
        }
    }

    // An actor that ticks beside a wait for a message is most often a bystander.
    let awaits_object = (last.iter()).any(|it| it.actor == test && it.call.object_kind.is_some());
    let mut steps = Vec::new();
    for &row in &last {
        let is_looping = row.kind == StepKind::Unfinished || row.is_timed;
        let may_be_awaited = chain.len() == 1 && !(is_looping && awaits_object);
        let is_end = (chain.contains(&row.actor) || may_be_awaited) && awaited(row).is_empty();
        if row.actor != test && !is_end {
            continue;
        }
        let repeated = match is_looping {
            true => loop_of(row.actor, rows),
            false => Vec::new(),
        };
        steps.extend(repeated.is_empty().then_some(row));
        steps.extend(repeated);
    }
    steps
}

/// Returns the steps that an actor keeps repeating, of which any may be its last.
fn loop_of(actor: Actor, rows: &[Row]) -> Vec<&Row> {
    let own = (rows.iter().rev()).filter(|row| row.actor == actor && !row.kind.is_final());
    let own = Vec::from_iter(own.take(LOOP_STEPS_MAX));
    let is_alike = |a: &Row, b: &Row| a.kind == b.kind && a.call.place == b.call.place;
    let has_period = |n: &usize| (0..*n).all(|at| is_alike(own[at], own[at + n]));
    // One round may itself repeat a line.
    let period = (1..=own.len() / 2).rfind(has_period);
    own[..period.unwrap_or(0)].to_vec()
}

/// Returns the statement at a line without its comments, after its function's name and the number of its twins before it
/// there.
fn bare_statement(source: &str, line: usize) -> Option<String> {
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
fn gist(printed: String) -> String {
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
        let gist = |text: &str| gist(text.to_owned());
        assert_eq!(gist("\"wrong order: Ab\""), gist("\"wrong order: Ba\""));
        assert_ne!(gist("\"wrong order: ab\""), gist("\"too late: ab\""));
        assert_ne!(
            gist("Os { code: 2, kind: NotFound }"),
            gist("Os { code: 17, kind: AlreadyExists }")
        );
    }
}
