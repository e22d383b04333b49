//! Runs an ordinary test of an unmodified crate under the model checker. The replacements for
//! `#[test]` and `#[tokio::test]` in `overlay/` call this module.

use std::path::Path;
use std::sync::Arc;

use interlock_sync::model::{Config, TimeMode, configure};

use crate::child;
use crate::model::{Limits, Model, Search};
use crate::plan::Plan;
use crate::request::{OUT, REQUEST};

/// The default search for an ordinary test, which states no limit on preemptions. Random schedules
/// run first. A systematic search follows, and covers every schedule of a small test.
const SEARCH: Search = Search::Portfolio { schedules: 1_000 };
const FULL_SEARCH: Search = Search::Portfolio { schedules: 20_000 };

/// Larger limits, because code that was not written for a model checker may have large stack
/// frames.
const LIMITS: Limits = Limits {
    steps: 100_000,
    stack_bytes: 0x40_0000,
    ..Limits::DEFAULT
};

/// The maximum number of timers that may fire in one execution. A test that keeps sleeping without
/// finishing then fails with a message that says so.
const TIMERS_MAX: usize = 1_000;

/// Runs a test's body under every schedule that the search explores. Panics if the test panics or
/// deadlocks under any of them.
pub fn overlaid(body: impl Fn() + Send + Sync + 'static) {
    let name = test_name().leak();
    let body = move || {
        configure(Config {
            time: TimeMode::WhenAlone,
            max_fired: TIMERS_MAX,
            ..Config::default()
        });
        body();
    };
    if let (Some(out), Ok(request)) = (std::env::var_os(OUT), std::env::var(REQUEST)) {
        child::answer(&model(name), Arc::new(body), Path::new(&out), &request);
        return;
    }
    let plan = Plan {
        limits: LIMITS,
        ..Plan::new(name, SEARCH)
    };
    let outcome = plan.run(body);
    if let Some(failure) = &outcome.failure {
        panic!("{}", failure.message);
    }
}

/// Returns `true` if the runner reported that the tested crate uses code that the model checker
/// does not control. No search counts as complete in that case.
pub(crate) fn is_partly_real() -> bool {
    std::env::var_os("INTERLOCK_OVERLAY_PARTLY_REAL").is_some()
}

fn model(name: &'static str) -> Model {
    Model {
        name,
        question: "does the test pass under each schedule?",
        property: "nothing panics, and every task that is waited for ends",
        search: SEARCH,
        full: Some(FULL_SEARCH),
        limits: LIMITS,
        ..Model::DEFAULT
    }
}

/// Returns the test's name. The harness either runs the test on a thread of that name, or runs it
/// alone with the name after `--exact`.
fn test_name() -> String {
    let thread = std::thread::current();
    let of_thread = thread
        .name()
        .filter(|name| *name != "main")
        .map(str::to_owned);
    let of_argument = || {
        std::env::args()
            .skip_while(|argument| argument != "--exact")
            .nth(1)
    };
    of_thread
        .or_else(of_argument)
        .unwrap_or_else(|| "test".to_owned())
}
