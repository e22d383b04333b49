//! Prints a line for each test as it ends, and writes the documents after the last.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use interlock_reports::internal::{
    ExploreReport, ExploreStyle, ExploredTest, explore_end, explore_github, explore_html,
    explore_json, explore_junit, explore_line, explore_markdown, explore_start, explore_text,
    visible_line,
};

use super::request::Request;
use crate::documents::{Target, targets};
use crate::exit_code::UsageError;
use crate::git::path_in_repository;
use crate::model::{FORMATS, Format};
use crate::output::{print, print_stderr_lines};
use crate::status_line::StatusLine;

/// The time after which a running test is named, as libtest does.
const SLOW_S: u64 = 60;

/// The output of a run. The text for people goes to stdout, or to stderr if another format is there.
pub(super) struct Printer {
    /// The documents other than that text.
    documents: Vec<Target<Format>>,
    uses_stdout: bool,
    /// The word for the things that run.
    noun: &'static str,
    /// The root of the workspace.
    root: PathBuf,
    style: ExploreStyle,
    slow_tests: BTreeSet<(String, u64)>,
    status: StatusLine,
    /// The tests that have started and have no result yet, each with its executions so far.
    pub(super) running: BTreeMap<String, u64>,
    n_tests: usize,
    n_ended: usize,
    /// The first failure to print.
    error: Option<anyhow::Error>,
}

impl Printer {
    pub(super) fn new(request: &Request) -> Result<Printer, UsageError> {
        let mut documents = targets(&request.formats, &FORMATS)?;
        let n_asked = documents.len();
        documents.retain(|target| target.path.is_some() || !matches!(target.format, Format::Human));
        let uses_stdout =
            documents.len() < n_asked || documents.iter().all(|target| target.path.is_some());
        Ok(Printer {
            documents,
            uses_stdout,
            noun: if request.is_program() {
                "program"
            } else {
                "test"
            },
            root: request.workspace.root.clone(),
            style: ExploreStyle {
                color: request.style.color && uses_stdout,
                // A replay shows its output even if it passes.
                verbose: request.style.verbose || request.explore.replay.is_some(),
                ..request.style
            },
            slow_tests: BTreeSet::new(),
            status: StatusLine::new(request.style.terse),
            running: BTreeMap::new(),
            n_tests: 0,
            n_ended: 0,
            error: None,
        })
    }

    pub(super) fn shows_accepted_failures(&self) -> bool {
        self.style.verbose || !self.documents.is_empty()
    }

    pub(super) fn start(&mut self, report: &ExploreReport, n_tests: usize) {
        self.n_tests = n_tests;
        self.show(&explore_start(report, n_tests));
    }

    pub(super) fn still_running(&mut self, label: &str, n_executions: u64, elapsed_ms: u64) {
        self.running.insert(label.to_owned(), n_executions);
        let seconds = elapsed_ms / 1000 / SLOW_S * SLOW_S;
        if seconds > 0 && self.slow_tests.insert((label.to_owned(), seconds)) {
            let label = visible_line(label);
            self.show(&format!(
                "{} {label} has been running for over {seconds} seconds (execution {})\n",
                self.noun,
                n_executions + 1
            ));
        }
        self.show_status();
    }

    pub(super) fn ended(&mut self, test: &ExploredTest) {
        if !test.is_interrupted() {
            self.show(&explore_line(test, self.style));
            self.running.remove(&test.label);
            self.n_ended += 1;
            self.show_status();
        }
    }

    /// Takes a test off the status line while its failure waits to be confirmed.
    pub(super) fn paused(&mut self, label: &str) {
        self.running.remove(label);
        self.show_status();
    }

    fn show_status(&self) {
        let running = self.running.iter();
        let running =
            Vec::from_iter(running.map(|(label, n)| format!("{label} (execution {})", n + 1)));
        // Cargo may print between the searches.
        if running.is_empty() {
            return self.status.clear();
        }
        let (n_ended, n_tests) = (self.n_ended.min(self.n_tests), self.n_tests);
        self.status.show(&format!(
            "{n_ended} of {n_tests} done; exploring {}",
            running.join(", ")
        ));
    }

    /// Prints the end of the text, and writes every document that can be written.
    pub(super) fn finish(mut self, report: &ExploreReport) -> anyhow::Result<()> {
        self.show(&explore_end(report, self.style));
        let version = env!("CARGO_PKG_VERSION");
        let plain = ExploreStyle {
            verbose: self.style.verbose,
            ..ExploreStyle::default()
        };
        for target in &self.documents {
            let text = match target.format {
                Format::Human => explore_text(report, plain),
                Format::Github => {
                    explore_github(report, &|file| path_in_repository(&self.root, file))
                }
                Format::Html => explore_html(report, version),
                Format::Json => explore_json(report, version),
                Format::Junit => explore_junit(report),
                Format::Markdown => explore_markdown(report, version),
            };
            if let Err(error) = target.write(&text) {
                self.error.get_or_insert(error);
            }
        }
        self.error.map_or(Ok(()), Err)
    }

    fn show(&mut self, text: &str) {
        self.status.clear();
        if self.uses_stdout {
            if let Err(error) = print(text) {
                self.error.get_or_insert(error);
            }
        } else if !self.style.terse {
            print_stderr_lines(text.trim_end());
        }
    }
}
