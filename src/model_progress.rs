//! Progress output on stderr while models run. It shows the current search bound, the number and
//! rate of executions, and how much of the time budget is used.
//!
//! There is no percentage, because the parts of a search differ too much in size for one to be
//! accurate.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use interlock_model_runner::ModelKind;
use interlock_model_runner::internal::{ModelRun, RunEvent};
use interlock_reports::internal::model_result;

use crate::output::{print_stderr, progress};
use crate::status_line::StatusLine;

/// The interval between progress lines for a running model when stderr is not a terminal.
const PRINT_INTERVAL: Duration = Duration::from_secs(10);

/// The progress display for the running models.
pub(crate) struct ModelProgress {
    quiet: bool,
    status: StatusLine,
    budget: Duration,
    /// The running models, each with its latest progress text and the time when progress was last
    /// printed.
    running: BTreeMap<String, (String, Instant)>,
    /// The number of tests, if they share the budget. The suite then has one status.
    pub(crate) n_sharing: Option<usize>,
    n_finished: usize,
    start: Instant,
}

impl ModelProgress {
    pub(crate) fn new(quiet: bool, budget: Duration) -> ModelProgress {
        ModelProgress {
            quiet,
            status: StatusLine::new(quiet),
            budget,
            running: BTreeMap::new(),
            n_sharing: None,
            n_finished: 0,
            start: Instant::now(),
        }
    }

    /// Updates the display for an event.
    pub(crate) fn handle_event(&mut self, event: RunEvent<'_>) {
        match event {
            RunEvent::Started { name } | RunEvent::Progress { name, .. }
                if let Some(n_tests) = self.n_sharing =>
            {
                let elapsed = self.start.elapsed().as_secs();
                let budget = self.budget.as_secs();
                let words = format!(
                    "{} of {n_tests} tests done, {elapsed} of {budget} s; running {name}",
                    self.n_finished
                );
                self.say(String::new(), words);
            }
            RunEvent::Started { name } => {
                self.running.insert(name.clone(), (name, Instant::now()));
            }
            RunEvent::Progress {
                name,
                bound,
                executions,
                elapsed_ms,
            } => {
                let words = self.words(&name, bound, executions, elapsed_ms);
                self.say(name, words);
            }
            RunEvent::Paused { name } => _ = self.running.remove(&name),
            RunEvent::Finished(run) => self.finish(run),
        }
        self.draw();
    }

    fn words(&self, name: &str, bound: Option<u32>, executions: u64, elapsed_ms: u64) -> String {
        let bound = bound
            .map(|bound| format!("bound {bound}, "))
            .unwrap_or_default();
        let rate = executions * 1000 / elapsed_ms.max(1);
        let elapsed = elapsed_ms / 1000;
        let budget = self.budget.as_secs();
        format!("{name}: {bound}{executions} executions, {rate}/s, {elapsed} of {budget} s")
    }

    fn say(&mut self, name: String, words: String) {
        let said_at = self
            .running
            .get(&name)
            .map_or_else(Instant::now, |(_, at)| *at);
        let is_due = !self.status.is_shown && said_at.elapsed() >= PRINT_INTERVAL;
        if is_due {
            progress(self.quiet, &words);
        }
        self.running
            .insert(name, (words, if is_due { Instant::now() } else { said_at }));
    }

    fn finish(&mut self, run: &ModelRun) {
        let name = run.full_name();
        let shown = model_result(run);
        self.clear();
        let counted = if run.counts_executions() {
            let plural = if run.executions == 1 { "" } else { "s" };
            format!(", {} execution{plural}", run.executions)
        } else {
            String::new()
        };
        let ms = run.elapsed_ms;
        let failure = run.failure.as_ref().filter(|_| run.is_failure());
        let message =
            failure.and_then(|failure| Some(format!(": {}", failure.message.lines().next()?)));
        progress(
            self.quiet,
            &format!(
                "{name}: {shown}{counted} in {ms} ms{}",
                message.unwrap_or_default()
            ),
        );
        self.n_finished += 1;
        self.running.remove(&name);
    }

    /// Draws one status line for all running models, overwriting the previous one.
    fn draw(&self) {
        let words = Vec::from_iter(self.running.values().map(|(words, _)| words.as_str()));
        self.status.show(&words.join(" · "));
    }

    pub(crate) fn clear(&self) {
        self.status.clear();
    }
}

/// Prints advice for the case that no models were found.
pub(crate) fn explain_no_models(n_binaries: usize, kind: ModelKind) {
    let what = match (n_binaries, kind) {
        (0, _) => {
            "this workspace declares no models (tests written with \
             `interlock_models::model!`)\n  help: for loom tests, add `--cfg loom`; for shuttle \
             tests, add `--own-tests` and their `--features`"
        }
        (_, ModelKind::OwnTest | ModelKind::Overlaid) => "the test binaries list no test",
        (_, ModelKind::Interlock) => {
            "no test is declared with `interlock_models::model!`; add --own-tests to run every \
             test as a model"
        }
    };
    print_stderr(&format!("error: nothing to run: {what}"));
}
