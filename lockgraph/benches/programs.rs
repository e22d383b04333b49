//! Times the search on each known program, as a ratio to 100 schedules of it under shuttle.

#![allow(
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a benchmark prints its figures, and fails by panicking"
)]

#[path = "../tests/programs/known.rs"]
mod known;
#[path = "../tests/programs/on_shuttle.rs"]
mod on_shuttle;

use std::hint::black_box;
use std::time::{Duration, Instant};

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort_unstable();
    times[times.len() / 2]
}

fn time<T>(n_rounds: usize, run: impl Fn() -> T) -> Duration {
    let round = |_| {
        let start = Instant::now();
        black_box(run());
        start.elapsed()
    };
    median((0..n_rounds).map(round).collect())
}

fn main() {
    // Shuttle reports each deadlock as a panic and on stderr, so the table is printed last.
    std::panic::set_hook(Box::new(|_| {}));

    let (mut searches, mut samples) = (Vec::new(), Vec::new());
    let mut table = String::new();
    for known in known::all() {
        let program = &known.program;
        let search = time(101, || program.search(usize::MAX));
        let sample = time(3, || on_shuttle::gets_stuck(program, 100));
        let answer = if known.gets_stuck { "stuck" } else { "ends" };
        let n_states = program.search(usize::MAX).n_states;
        table += &format!(
            "{:<44} {answer:<5} {n_states:>4} states {search:>9.1?} {sample:>9.1?}\n",
            known.name
        );
        searches.push(search);
        samples.push(sample);
    }

    let (search, sample) = (median(searches), median(samples));
    let ratio = search.as_secs_f64() / sample.as_secs_f64();
    println!("{table}median: search {search:.1?}, shuttle {sample:.1?}, ratio {ratio:.3}");
}
