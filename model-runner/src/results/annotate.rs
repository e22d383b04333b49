//! Adds results of the static analysis to a model's failure: the names of the locks involved (their
//! *lock classes*), and the lints that detect this kind of failure.
//!
//! A step of the failure gives the line that acquires a lock, and the analyser knows which lock
//! that is. The analyser runs only if there is a failure, and for at most [`ANALYSIS_MAX`].
//! Anything that it cannot determine is omitted, with a note.
//!
//! The workspace is read with the model's cargo feature off. A lock gets only a kind and number
//! if it is in the model's own body or shares a line with another lock. A lock created or acquired
//! inside `std` (`Arc::default()`) is located at the calling code.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc;
use std::time::Duration;

use interlock_lints::Config;
use interlock_lints::internal::Finding;
use interlock_lockgraph::LockGraph;
use interlock_source::{LoadOptions, PointKind, Sources, Span, UserModel, Workspace};

use crate::protocol::failure::{Failure, RelatedLint};
use crate::protocol::note::Note;
use crate::protocol::step::{FailureStep, ObjectKey};
use crate::results::deadlock_lints::deadlock_lints;
use crate::results::model_run::ModelRun;
use crate::suite::MODEL_FEATURES;

/// The maximum time to wait for the analysis.
const ANALYSIS_MAX: Duration = Duration::from_secs(20);
/// The maximum number of findings reported per lint.
const FINDINGS_MAX: usize = 3;

/// The options for running the analyser.
#[derive(Clone, Debug)]
pub struct AnnotatorOptions {
    /// The workspace to load. Each model adds its own features and cfgs.
    pub load: LoadOptions,
    /// The user's descriptions of the locks in other libraries.
    pub models: Vec<UserModel>,
    /// The settings of the lints.
    pub lints: Config,
}

/// Adds the names of the locks involved and the relevant lints to model failures. Each build
/// configuration is analysed once, on first use.
#[derive(Debug)]
pub struct Annotator {
    options: AnnotatorOptions,
    known: BTreeMap<(String, String), Result<StaticFacts, String>>,
}

/// The analyser's results, indexed by file and line.
#[derive(Debug, Default)]
pub struct StaticFacts {
    /// The operation and lock class of each acquisition, by file and line.
    acquisitions: BTreeMap<(String, u32), BTreeSet<(String, String)>>,
    findings: Vec<IndexedFinding>,
}

#[derive(Debug)]
struct IndexedFinding {
    lint: &'static str,
    locks: Vec<String>,
    /// The source locations of the finding and its steps.
    places: BTreeSet<(String, u32)>,
    text: String,
}

impl Annotator {
    /// Creates an annotator that has not analysed anything yet.
    #[must_use]
    pub fn new(options: AnnotatorOptions) -> Annotator {
        Annotator {
            options,
            known: BTreeMap::new(),
        }
    }

    /// Adds static-analysis results to a run's failure: the declaration (lock class) of each step's
    /// lock, and the lints that detect this kind of failure.
    pub fn annotate(&mut self, run: &mut ModelRun) {
        let Some(failure) = &mut run.failure else {
            return;
        };
        if !failure
            .steps
            .iter()
            .any(|step| step.is_on_lock() && step.file.is_some())
        {
            return;
        }

        let key = (run.id.package.clone(), run.id.suite.clone());
        let options = &self.options;
        let facts = self
            .known
            .entry(key)
            .or_insert_with_key(|(package, suite)| analyse(options, package, suite));
        let facts = match facts {
            Ok(facts) => &*facts,
            Err(why) => {
                let text = format!("the locks in this failure are shown only by number: {why}");
                run.notes.push(Note::about("no-analysis", text));
                &StaticFacts::default()
            }
        };

        facts.add_classes(failure);
        facts.add_lints(failure);
    }
}

impl StaticFacts {
    /// Indexes an analysed workspace and its findings.
    #[must_use]
    pub fn new(workspace: &Workspace, findings: &[Finding]) -> StaticFacts {
        let mut facts = StaticFacts::default();
        for point in workspace.bodies().iter().flat_map(|body| &body.points) {
            if let PointKind::Acquire(acquisition) = &point.kind {
                let on_line = facts
                    .acquisitions
                    .entry(place(workspace, acquisition.span))
                    .or_default();
                on_line.insert((
                    acquisition.operation.to_string(),
                    acquisition.lock.class.to_string(),
                ));
            }
        }

        for finding in findings {
            let (file, line) = place(workspace, finding.primary.span);
            let steps = finding
                .steps
                .iter()
                .map(|step| place(workspace, step.place.span));
            facts.findings.push(IndexedFinding {
                lint: finding.lint.id,
                locks: finding.locks.clone(),
                text: format!("{file}:{line}: {}", finding.message),
                places: steps.chain([(file, line)]).collect(),
            });
        }
        facts
    }

    /// Sets the lints that cover a failure's deadlock, each with its findings on the same locks or
    /// lines.
    pub fn add_lints(&self, failure: &mut Failure) {
        let mut places = BTreeSet::new();
        for step in failure.steps.iter().filter(|step| step.is_stuck()) {
            places.extend(step.file.clone().zip(step.line));
            places.extend(
                step.holders
                    .iter()
                    .map(|holder| (holder.file.clone(), holder.line)),
            );
        }

        failure.lints.clear();
        for (id, because) in deadlock_lints(failure) {
            let mut findings = Vec::new();
            for finding in self.findings.iter().filter(|finding| finding.lint == id) {
                let shares_lock = finding
                    .locks
                    .iter()
                    .any(|lock| failure.classes.contains(lock));
                if shares_lock || !finding.places.is_disjoint(&places) {
                    findings.push(finding.text.clone());
                }
            }
            findings.truncate(FINDINGS_MAX);
            failure.lints.push(RelatedLint {
                id: id.to_owned(),
                because,
                findings,
            });
        }
    }

    /// Sets the lock class of each step, and adds those of the contended locks to the failure's.
    pub fn add_classes(&self, failure: &mut Failure) {
        let mut classes_of: BTreeMap<ObjectKey, BTreeSet<String>> = BTreeMap::new();
        for step in failure.steps.iter_mut().filter(|step| step.is_on_lock()) {
            step.class = self.class_at(step).cloned();
            classes_of
                .entry(step.object_key())
                .or_default()
                .extend(step.class.clone());
        }

        for step in &mut failure.steps {
            // The other steps on the same lock settle a line that is ambiguous.
            if let Some(class) = classes_of.get(&step.object_key()).and_then(only_class) {
                step.class = Some(class.clone());
            }
            if step.is_stuck() && !step.holders.is_empty() {
                failure.classes.extend(step.class.clone());
            }
        }
        failure.classes.sort_unstable();
        failure.classes.dedup();
    }

    /// Returns the class of the lock that is acquired on a step's line, unless several fit.
    fn class_at(&self, step: &FailureStep) -> Option<&String> {
        let on_line = self.acquisitions.get(&(step.file.clone()?, step.line?))?;
        let same_operation = on_line
            .iter()
            .filter(|(operation, _)| *operation == step.operation);
        only_class(same_operation.map(|(_, class)| class))
            .or_else(|| only_class(on_line.iter().map(|(_, class)| class)))
    }
}

fn only_class<'a>(classes: impl IntoIterator<Item = &'a String>) -> Option<&'a String> {
    let mut classes = classes.into_iter();
    let first = classes.next()?;
    classes.all(|class| class == first).then_some(first)
}

/// Analyses the workspace on a separate thread, which is abandoned if it takes too long.
fn analyse(options: &AnnotatorOptions, package: &str, suite: &str) -> Result<StaticFacts, String> {
    let AnnotatorOptions {
        mut load,
        models,
        lints,
    } = options.clone();

    let mut words = suite.split_whitespace();
    while let Some(word) = words.next() {
        match word {
            "--cfg" => load.cfgs.extend(words.next().map(str::to_owned)),
            // Skip the model-checker features: they replace the real locks with the checker's, and
            // the analysis needs the real ones.
            feature if MODEL_FEATURES.contains(&feature) => {}
            feature if feature.contains('/') => load.features.push(feature.to_owned()),
            feature => load.features.push(format!("{package}/{feature}")),
        }
    }

    let (sender, receiver) = mpsc::channel();
    // Nobody waits for an analysis that takes too long.
    drop(std::thread::spawn(move || {
        let analysed = Sources::load(&load)
            .map_err(|error| error.to_string())
            .map(|sources| {
                let workspace = Workspace::analyse(sources.with_models(models));
                let graph = LockGraph::build(&workspace);
                let report = interlock_lints::internal::run(&workspace, &graph, &lints);
                StaticFacts::new(&workspace, &report.findings)
            });
        // The receiver may have timed out.
        let _ = sender.send(analysed);
    }));

    match receiver.recv_timeout(ANALYSIS_MAX) {
        Ok(analysed) => analysed,
        Err(mpsc::RecvTimeoutError::Timeout) => {
            Err(format!("the analysis takes longer than {ANALYSIS_MAX:?}"))
        }
        Err(mpsc::RecvTimeoutError::Disconnected) => Err("the analysis has failed".to_owned()),
    }
}

fn place(workspace: &Workspace, span: Span) -> (String, u32) {
    (
        workspace.file(span.file).path.clone(),
        span.range.start.line,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::old_wording::complete;
    use crate::protocol::step::HolderAt;

    fn step(task: &str, line: u32, what: &str, object: &str) -> FailureStep {
        FailureStep {
            task: task.to_owned(),
            file: Some("src/lib.rs".to_owned()),
            line: Some(line),
            what: what.to_owned(),
            object: object.to_owned(),
            ..FailureStep::default()
        }
    }

    fn stuck(
        task: &str,
        line: u32,
        object: &str,
        holder: Option<(&str, &str, u32)>,
    ) -> FailureStep {
        let holder = holder.map(|(task, operation, line)| HolderAt {
            task: task.to_owned(),
            operation: operation.to_owned(),
            file: "src/lib.rs".to_owned(),
            line,
            mode: None,
        });
        FailureStep {
            holders: holder.into_iter().collect(),
            ..step(task, line, "STUCK", object)
        }
    }

    fn facts() -> StaticFacts {
        let at = |line| ("src/lib.rs".to_owned(), line);
        let lock = |operation: &str, class: &str| (operation.to_owned(), class.to_owned());
        let acquisitions = [
            (at(10), vec![lock("lock", "bank::Account::balance")]),
            (
                at(20),
                vec![
                    lock("lock", "bank::Account::balance"),
                    lock("read", "bank::Bank::accounts"),
                ],
            ),
            (
                at(30),
                vec![
                    lock("lock", "bank::Account::balance"),
                    lock("lock", "bank::Log::lines"),
                ],
            ),
        ];

        let found = IndexedFinding {
            lint: "lock-order-inversion",
            locks: vec!["bank::Account::balance".to_owned()],
            places: BTreeSet::new(),
            text: "src/lib.rs:10: a cycle".to_owned(),
        };
        let acquisitions = acquisitions
            .into_iter()
            .map(|(at, locks)| (at, locks.into_iter().collect()))
            .collect();
        StaticFacts {
            acquisitions,
            findings: vec![found],
        }
    }

    #[track_caller]
    fn check(steps: Vec<FailureStep>, classes: &[&str], lints: &[&str]) {
        let mut failure = Failure {
            steps,
            ..Failure::default()
        };
        complete(&mut failure);
        facts().add_classes(&mut failure);
        facts().add_lints(&mut failure);
        let named = failure.lints.iter().map(|lint| {
            assert!(interlock_lints::find(&lint.id).is_ok(), "{}", lint.id);
            format!(
                "{}: {}; {}",
                lint.id,
                lint.because,
                lint.findings.join(", ")
            )
        });
        assert_eq!(
            (failure.classes.clone(), named.collect::<Vec<_>>()),
            (strings(classes), strings(lints))
        );
    }

    fn strings(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    #[test]
    fn two_that_wait_for_each_other_are_an_inversion() {
        check(
            vec![
                stuck("a", 10, "lock Mutex 1", Some(("b", "lock", 20))),
                stuck("b", 20, "lock Mutex 2", Some(("a", "lock", 10))),
            ],
            &["bank::Account::balance"],
            &["lock-order-inversion: a and b wait for each other; src/lib.rs:10: a cycle"],
        );
    }

    #[test]
    fn a_cycle_may_run_through_a_queued_writer_or_a_join() {
        check(
            vec![
                stuck("a", 1, "read RwLock 1", Some(("b", "read", 2))),
                stuck("b", 3, "lock Mutex 1", Some(("a", "lock", 4))),
                stuck("c", 5, "write RwLock 1", Some(("b", "read", 2))),
            ],
            &[],
            &["lock-order-inversion: a, b and c wait for each other; "],
        );

        let join = FailureStep {
            joins: Some("b".to_owned()),
            ..stuck("a", 1, "join", None)
        };
        check(
            vec![join, stuck("b", 3, "lock Mutex 1", Some(("a", "lock", 4)))],
            &[],
            &["guard-held-over-blocking-wait: a and b wait for each other; "],
        );
    }

    #[test]
    fn who_waits_for_itself_is_told_by_what_it_holds() {
        let itself = |object: &str, held: &str, lint: &str| {
            let write = format!("write {}", object.split_once(' ').unwrap().1);
            let because = format!("{lint}: a waits for a lock that it holds itself; ");
            check(
                vec![
                    stuck("a", 1, object, Some(("a", held, 1))),
                    stuck("writer", 2, &write, Some(("a", held, 1))),
                ],
                &[],
                &[&because],
            );
        };
        itself("lock Mutex 1", "lock", "reentrant-lock");
        itself("write RwLock 1", "read", "reentrant-lock");
        itself("read RwLock 1", "read", "recursive-read");
        itself("remove Shard 1", "iter", "dashmap-mutation-in-iteration");
        itself("get Shard 1", "iter", "dashmap-guard-reentry");
        itself("insert Shard 1", "get", "dashmap-guard-reentry");
    }

    #[test]
    fn who_waits_for_one_that_awaits_is_told_and_who_waits_for_a_worker_is_not() {
        let awaits = |object: &str| {
            vec![
                stuck("a", 1, object, Some(("b", "lock", 1))),
                stuck("b", 2, "recv mpsc 1", None),
            ]
        };
        check(
            awaits("lock Mutex 1"),
            &[],
            &["guard-across-await: b awaits and holds what a waits for; "],
        );
        check(awaits("lock AsyncMutex 1"), &[], &[]);
        check(
            vec![stuck("a", 1, "lock Mutex 1", Some(("b", "lock", 1)))],
            &[],
            &[],
        );
        check(vec![stuck("a", 1, "recv mpsc 1", None)], &[], &[]);
    }

    #[test]
    fn a_line_with_several_locks_is_told_by_its_operation_or_by_other_lines() {
        let class = |steps: Vec<FailureStep>| {
            let mut failure = Failure {
                steps,
                ..Failure::default()
            };
            complete(&mut failure);
            facts().add_classes(&mut failure);
            failure.steps.last().unwrap().class.clone()
        };
        let taken = |line, object| step("a", line, "takes", object);
        assert_eq!(
            class(vec![taken(20, "read RwLock 1")]).as_deref(),
            Some("bank::Bank::accounts")
        );
        assert_eq!(class(vec![taken(30, "lock Mutex 1")]), None);
        let both = vec![taken(10, "lock Mutex 1"), taken(30, "lock Mutex 1")];
        assert_eq!(class(both).as_deref(), Some("bank::Account::balance"));
        assert_eq!(
            class(vec![taken(10, "lock Mutex 2"), taken(30, "lock Mutex 1")]),
            None
        );
        assert_eq!(class(vec![taken(10, "recv mpsc 1")]), None);
    }
}
