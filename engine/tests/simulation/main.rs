//! Runs the simulated cluster under many seeds, with clients, an operator and faults, and checks
//! that no guarantee is violated.
//!
//! A test replays each seed of `seeds.md`. It expects the row's exact violation with the mutation,
//! and none without it.
//!
//! ```text
//! alias simulate='cargo run --release -p interlock-engine --features mutation --example simulate --'
//! simulate seeds 0 10000    # check a range of seeds
//! simulate replay 25 M-61   # replay one, optionally with a mutation
//! simulate find 1000        # find a seed that detects each mutation
//! ```
//!
//! `cargo test -p interlock-engine --test simulation` runs a few seeds, 40 with
//! `INTERLOCK_SCALE=ci` and 2,000 with `full`. `INTERLOCK_SEED=25` selects one seed, and
//! `INTERLOCK_LOG=interlock_engine=debug` prints the engine's log.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use interlock_engine::mutation::{Mutation, Regression};
use interlock_engine::sim::plan::RunStats;
use interlock_sync::lock::Mutex;

mod runner;
#[path = "../scenarios/scale.rs"]
mod scale;
#[path = "../../../sync/tests/watchdog/mod.rs"]
mod watchdog;

use runner::run;
use scale::scaled;

/// Number of simulation runs that one test executes in parallel. This overlaps the waits for runs
/// whose thread hangs.
const N_AT_A_TIME: usize = 4;

/// The number of seeds that are run at the scale `ci`.
const N_SEEDS_OF_CI: u64 = 40;

/// Returns the single seed to replay, if `INTERLOCK_SEED` is set.
fn replayed() -> Option<u64> {
    std::env::var("INTERLOCK_SEED").ok()?.parse().ok()
}

fn print_logs() {
    if let Ok(filter) = std::env::var("INTERLOCK_LOG") {
        let subscriber = tracing_subscriber::fmt()
            .without_time()
            .with_env_filter(filter)
            .with_test_writer();
        // This fails harmlessly if another test in the process has installed the subscriber.
        let _already = subscriber.try_init();
    }
}

/// Runs `work` on all items, a few in parallel, and returns the results in order of completion.
fn side_by_side<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let (left, done) = (Mutex::new(items.iter()), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        let look = || {
            while let Some(item) = { left.lock().next() } {
                let result = work(item);
                done.lock().push(result);
            }
        };
        (0..N_AT_A_TIME).for_each(|_| drop(scope.spawn(look)));
    });
    done.into_inner()
}

/// Runs all seeds, and adds up their figures. An error has the log of the first seed that fails, and
/// then the violation of each.
fn run_all(seeds: &[u64], bug: Option<Mutation>) -> Result<RunStats, String> {
    let mut runs = side_by_side(seeds, |seed| (*seed, run(*seed, bug)));
    runs.sort_by_key(|(seed, _)| *seed);

    let (mut total, mut lines) = (RunStats::default(), Vec::new());
    for (seed, result) in runs {
        match result {
            Ok(figures) => total.add(figures),
            Err((what, log)) => {
                if lines.is_empty() {
                    lines = log;
                    lines.push(format!("INTERLOCK_SEED={seed} replays the run above"));
                }
                lines.push(format!("seed {seed}: {what}"));
            }
        }
    }
    lines.is_empty().then_some(total).ok_or(lines.join("\n"))
}

#[test]
fn every_failing_seed_is_listed() {
    // `seeds.md` promises only that this one seed finds the bug, so it runs twice.
    let failures = run_all(&[0, 0], "M-113".parse().ok()).unwrap_err();
    assert_eq!(failures.matches("\nseed 0: ").count(), 2, "{failures}");
}

#[test]
fn no_seed_breaks_a_promise() {
    print_logs();
    let seeds: Vec<u64> = replayed().map_or_else(
        || (0..scaled(4, N_SEEDS_OF_CI, 2_000)).collect(),
        |seed| vec![seed],
    );
    let total = run_all(&seeds, None).unwrap_or_else(|failures| panic!("{failures}"));
    #[expect(clippy::print_stdout, reason = "the manual quotes these figures")]
    {
        println!("{} seeds: {total:?}", seeds.len());
    }
    // A run in which most messages are never acknowledged proves nothing.
    assert!(total.n_acknowledged * 2 > total.n_sent, "{total:?}");
    assert!(total.n_faults as u64 > 5 * seeds.len() as u64, "{total:?}");
}

#[test]
fn the_bugs_of_earlier_releases_are_found_within_200_seeds() {
    for (bug, symptom) in [
        (Regression::UpdateIgnoresTarget, "has settled with"),
        (
            Regression::PublishesRetryAlone,
            "overtook an earlier publish",
        ),
    ] {
        Regression::set(Some(bug));
        let (found, _log) = (0..200).find_map(|seed| run(seed, None).err()).unwrap();
        assert!(found.contains(symptom), "{bug:?}: {found}");
    }
    Regression::set(None);
}

#[test]
fn the_seeds_of_ci_find_the_loss_of_a_kept_log() {
    Regression::set(Some(Regression::KeptLogIsSwept));
    // The search begins with a seed that is known to find it, which only saves time.
    let mut seeds = (0..N_SEEDS_OF_CI).map(|n| (n + 39) % N_SEEDS_OF_CI);
    let found = seeds.find_map(|seed| run(seed, None).err());
    Regression::set(None);
    let (found, _log) = found.unwrap();
    assert!(found.contains("acknowledged and lost"), "{found}");
}

/// A row of the table in `seeds.md`: a mutation, the first seed that detects it,
/// and the violation that is reported.
struct Row {
    bug: Mutation,
    seed: u64,
    violation: &'static str,
}

fn rows() -> Vec<Row> {
    let table = include_str!("seeds.md");
    let row = |line: &'static str| {
        let mut cells = line
            .strip_prefix("| ")?
            .strip_suffix(" |")?
            .splitn(3, " | ");
        Some(Row {
            bug: cells.next()?.parse().ok()?,
            seed: cells.next()?.parse().ok()?,
            violation: cells.next()?,
        })
    };
    table.lines().filter_map(row).collect()
}

/// Returns the problem with a row, if there is one. The row's seed must pass on the shipped code,
/// and report the listed violation under the mutation.
fn wrong(
    Row {
        bug,
        seed,
        violation,
    }: &Row,
) -> Option<String> {
    if let Err((without, _)) = run(*seed, None) {
        return Some(format!("seed {seed} without {bug}: {without}"));
    }
    match run(*seed, Some(*bug)) {
        Ok(_) => Some(format!("seed {seed} does not see {bug}")),
        Err((seen, _)) => {
            (seen.lines().next() != Some(violation)).then(|| format!("| {bug} | {seed} | {seen} |"))
        }
    }
}

#[test]
fn each_bug_of_the_table_is_seen_by_its_seed() {
    let all = rows();
    assert!(all.len() >= 40, "{} bugs are in the table", all.len());
    let all: Vec<Row> = all.into_iter().step_by(scaled(14, 1, 1)).collect();
    let mut found: Vec<String> = side_by_side(&all, wrong).into_iter().flatten().collect();
    found.sort();
    assert!(
        found.is_empty(),
        "`simulate find 1000` makes the table anew:\n{}",
        found.join("\n")
    );
}
