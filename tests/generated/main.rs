//! Compares `check` and the prover with the compiler, on generated programs that use a guard.
//!
//! There are 300 programs, and 20,000 with `INTERLOCK_SCALE=full`. `INTERLOCK_SEED` sets the first
//! seed, `INTERLOCK_COUNT` the number of programs, and `INTERLOCK_SHOWN` the number of failures to
//! print of each kind. `INTERLOCK_BINARY` is the absolute path of another build to test.

#![expect(clippy::print_stdout, reason = "the test reports its figures")]

mod analysis;
mod execution;
mod program;

use std::{collections::BTreeMap, env, io, thread};

use analysis::Answer;
use program::Program;

/// A large build shares the instances of generic functions.
const PROGRAMS_PER_BUILD: usize = 500;
/// Each control analyses the whole package again, so a large one takes quadratic time.
const PROGRAMS_PER_PACKAGE: usize = 50;
const MIN_FOUND_PERCENT: usize = 98;
const MIN_VERIFIED_PERCENT: usize = 18;

struct Outcome {
    program: Program,
    hangs: Option<bool>,
    answer: Answer,
}

fn setting(name: &str, default: usize) -> usize {
    env::var(name).map_or(default, |it| it.parse().expect("the setting is a number"))
}

fn examine(mut programs: Vec<Program>) -> io::Result<Vec<Outcome>> {
    let hangs = execution::hangs(&mut programs)?;
    let mut answers = Vec::new();
    for package in programs.chunks(PROGRAMS_PER_PACKAGE) {
        answers.extend(analysis::answers(package)?);
    }
    let outcome = |((program, hangs), answer)| Outcome {
        program,
        hangs,
        answer,
    };
    Ok(programs
        .into_iter()
        .zip(hangs)
        .zip(answers)
        .map(outcome)
        .collect())
}

/// Prints the smallest failures and their likely causes, and returns the number of failures.
fn report(title: &str, outcomes: &[&Outcome], fails: fn(&Answer) -> bool) -> usize {
    let mut failures: Vec<_> = outcomes.iter().filter(|it| fails(&it.answer)).collect();
    failures.sort_by_key(|it| (it.program.body.len(), it.program.seed));
    println!("\n== {title}: {} of {}", failures.len(), outcomes.len());
    for Outcome { program, .. } in failures.iter().take(setting("INTERLOCK_SHOWN", 10)) {
        let (seed, edition) = (program.seed, program.edition);
        println!("// seed {seed}, edition {edition}\n{}", program.source());
    }

    let mut tally = BTreeMap::<&str, (f64, f64)>::new();
    for outcome in outcomes {
        for template in &outcome.program.templates {
            let (n_failures, n_uses) = tally.entry(template).or_default();
            *n_failures += f64::from(fails(&outcome.answer));
            *n_uses += 1.0;
        }
    }
    let rate = failures.len() as f64 / outcomes.len() as f64;
    let excess = |(n_failures, n_uses): (f64, f64)| (n_failures - rate * n_uses) / n_uses.sqrt();
    let mut tally: Vec<_> = tally.into_iter().filter(|it| excess(it.1) > 0.0).collect();
    tally.sort_by(|a, b| excess(b.1).total_cmp(&excess(a.1)));
    for (template, (n_failures, n_uses)) in tally.iter().take(25) {
        println!("{n_failures:5} of {n_uses:5} with  {template}");
    }
    failures.len()
}

/// Returns the requirements that the outcomes violate.
fn violations(outcomes: &[Outcome]) -> Vec<&'static str> {
    let (hanging, free): (Vec<_>, Vec<_>) = outcomes.iter().partition(|it| it.hangs == Some(true));
    // Code that would hang is a finding even if nothing calls it, and the run cannot tell.
    let (dormant, free): (Vec<_>, Vec<&Outcome>) = free
        .into_iter()
        .partition(|it| it.hangs.is_none() && it.program.may_lie_dormant);
    report("deny without a run to judge it", &dormant, |it| {
        it.level == Some("deny")
    });
    let is_verified = |answer: &Answer| answer.verdict == "VERIFIED";
    let n_unsound = report("false VERIFIED", &hanging, is_verified);
    let n_denied = report("false deny", &free, |it| it.level == Some("deny"));
    report("false warn", &free, |it| it.level == Some("warn"));
    let n_found = hanging.len() - report("missed", &hanging, |it| it.level.is_none());
    let n_verified = free.iter().filter(|it| is_verified(&it.answer)).count();
    println!("\n== hangs found: {n_found} of {}", hanging.len());
    println!("== free and VERIFIED: {n_verified} of {}", free.len());

    let finds_few = n_found * 100 < hanging.len() * MIN_FOUND_PERCENT;
    let proves_few = n_verified * 100 < free.len() * MIN_VERIFIED_PERCENT;
    let requirements = [
        (n_unsound > 0, "false VERIFIED"),
        (n_denied > 0, "false deny"),
        (finds_few, "too few hangs found"),
        (proves_few, "too few VERIFIED"),
        (
            hanging.len().min(free.len()) < outcomes.len() / 5,
            "one-sided programs",
        ),
    ];
    requirements
        .iter()
        .filter(|it| it.0)
        .map(|it| it.1)
        .collect()
}

#[test]
fn the_analysis_agrees_with_the_compiler() {
    let is_full = env::var("INTERLOCK_SCALE").is_ok_and(|scale| scale == "full");
    let first = setting("INTERLOCK_SEED", 0);
    let end = first + setting("INTERLOCK_COUNT", if is_full { 20_000 } else { 300 });
    // Every second seed has the same edition.
    let of_edition = |first: usize| -> Vec<Outcome> {
        let seeds: Vec<_> = (first as u64..end as u64).step_by(2).collect();
        let generate = |seeds: &[u64]| seeds.iter().copied().map(Program::generate).collect();
        let builds = seeds.chunks(PROGRAMS_PER_BUILD).map(generate);
        builds.flat_map(|build| examine(build).unwrap()).collect()
    };
    let outcomes: Vec<_> = thread::scope(|scope| {
        let threads = [first, first + 1].map(|first| scope.spawn(move || of_edition(first)));
        threads
            .into_iter()
            .flat_map(|it| it.join().unwrap())
            .collect()
    });
    println!("== compiled: {} of {}", outcomes.len(), end - first);
    assert!(outcomes.len() * 100 >= (end - first) * 99);
    assert_eq!(violations(&outcomes), [""; 0]);
}

#[test]
fn the_answers_for_the_wrong_edition_are_caught() {
    let mut outcomes = [2021, 2024].map(|edition| {
        let mut program = Program::generate(0);
        program.edition = edition;
        program.body = "if let None = *$m.lock().unwrap() {} else if $c { probe(); }".to_owned();
        examine(vec![program]).unwrap().remove(0)
    });
    assert_eq!(violations(&outcomes), [""; 0]);

    let [old, new] = &mut outcomes;
    std::mem::swap(&mut old.answer, &mut new.answer);
    let expected = "false VERIFIED, false deny, too few hangs found, too few VERIFIED";
    assert_eq!(violations(&outcomes).join(", "), expected);
}
