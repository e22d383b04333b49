//! Runs models in parallel. Each model has its own process, and so does each twin (a rerun with a
//! known bug switched on).

mod accepted;
pub(crate) mod dry_run;
pub(crate) mod explore;
pub(crate) mod pairs;
pub(crate) mod replay;
pub(crate) mod sequence;
pub(crate) mod test_run;

mod confirm;
mod isolation;
mod plain;
mod rounds;
mod stress_loop;
pub(crate) mod updates;

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use self::isolation::perform;
use crate::build::BUILD_VARIABLE;
use crate::build::instrument::OPTIONS_VARIABLE;
use crate::build::private_run::run_privately;
use crate::discover::{FoundModel, ModelId};
use crate::process::child::{self, Ended, Limits, Liveness};
use crate::process::interrupt::is_interrupted;
use crate::process::notice::{FileNotice, as_shown};
use crate::process::workspace_copy::WorkspaceCopy;
use crate::protocol::explore_request::{ExploreRequest, SEARCH_VARIABLE};
use crate::protocol::note::Note;
use crate::protocol::shard::Shard;
use crate::protocol::verdict::{CutReason, Verdict};
use crate::protocol::{Line, OUT_VARIABLE, REQUEST_VARIABLE, Request, RequestKind, Twin};
use crate::results::model_run::ModelRun;
use crate::results::set_aside::SetAside;
use crate::results::transcript::Transcript;
use crate::suite::ModelKind;

/// The number of output bytes kept at the start of a process's output, and again at the end.
pub(crate) const KEPT_BYTES: usize = 16 * 1024;

/// The environment variable that names the file to which shuttle writes its event trace when a
/// failure is replayed.
const TRACE_FILE_VARIABLE: &str = "SHUTTLE_ANNOTATION_FILE";

/// The time beyond its budget that the scheduler takes to examine a failure.
const REPORT_TIME: Duration = Duration::from_secs(60);

/// The defaults of `--schedules` at the scales `ci` and `full`.
const N_SCHEDULES: u64 = 1_000;
const N_SCHEDULES_FULL: u64 = 20_000;

/// The options for running models.
#[derive(Clone, Debug)]
pub struct RunOptions {
    /// The time budget of each search.
    pub budget: Duration,
    /// The maximum time that a process may show no sign of life.
    pub silence: Duration,
    /// The memory limit per process, on systems where it can be monitored.
    pub memory_bytes: u64,
    /// The number of processes that run in parallel.
    pub jobs: usize,
    /// The part of the run that this machine executes.
    pub shard: Shard,
    /// The size of the searches: `ci` for the default, `full` for the larger one.
    pub scale: String,
    /// The directory for the temporary protocol files.
    pub folder: PathBuf,
    /// The workspace root. Source locations are reported relative to it.
    pub root: PathBuf,
}

/// The results of this machine's part of a run (its shard), and the list of runs left to other
/// shards.
#[derive(Clone, Debug, Default)]
pub struct Runs {
    /// The result of each model, followed by the results of its twins (reruns with a known bug
    /// switched on).
    pub runs: Vec<ModelRun>,
    /// The runs that cannot be split and are left to another shard. Each is a model, with the name
    /// of a known bug if the run switches one on.
    pub elsewhere: Vec<(ModelId, Option<String>)>,
}

/// A progress event of a run.
#[derive(Debug)]
pub enum RunEvent<'a> {
    /// A process has started.
    Started {
        /// The model's name, followed by `+BUG` if a known bug is switched on.
        name: String,
    },
    /// A process has reported progress.
    Progress {
        /// The model's name, followed by `+BUG` if a known bug is switched on.
        name: String,
        /// The current limit on preemptions or delays.
        bound: Option<u32>,
        /// Executions so far.
        executions: u64,
        /// The time since the process started, in milliseconds.
        elapsed_ms: u64,
    },
    /// A process has ended, and its result is to be confirmed when no other runs.
    Paused {
        /// The test's name.
        name: String,
    },
    /// A process has finished. The handler may move large parts of the result to files, because
    /// results stay in memory until all runs are done.
    Finished(&'a mut ModelRun),
}

/// A message from a worker thread that runs processes.
enum WorkerMessage {
    Event(RunEvent<'static>),
    Done(Box<ModelRun>),
}

/// A process to run.
#[derive(Clone)]
struct Job<'a> {
    model: &'a FoundModel,
    run: ModelRun,
    ask: RequestKind,
    /// The search of a test under the scheduler.
    search: ExploreRequest,
    /// The outer limit on this job's time, if not that of all jobs, and the time at which all end.
    time_limit: Option<Duration>,
    deadline: Option<Instant>,
    /// `true` if a stress loop follows a thin search.
    loops: bool,
}

/// A way to run jobs.
type Perform = fn(Vec<Job<'_>>, &RunOptions, &mut dyn FnMut(RunEvent<'_>)) -> Vec<ModelRun>;

/// Requests each model's description. A model that does not respond gets a verdict with the reason.
pub fn describe_all(
    models: &[FoundModel],
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Vec<ModelRun> {
    let jobs = models
        .iter()
        .filter(|model| describes_itself(model))
        .map(|model| Job {
            ask: RequestKind::Describe,
            ..job(model, &ModelRun::default(), None, Shard::WHOLE)
        });
    let mut described = perform(jobs.collect(), options, on_event).into_iter();

    let mut runs = Vec::new();
    for model in models {
        let mut run = if describes_itself(model) {
            described.next().unwrap_or_default()
        } else {
            ModelRun {
                description: model.declared.clone(),
                ..ModelRun::of(model, None, Shard::WHOLE)
            }
        };
        if !is_wanted(model) {
            run.notes.push(SetAside::Ignored.to_note());
        }
        runs.push(run);
    }
    runs
}

/// Returns `true` unless the test is ignored and the user has not asked for it.
fn is_wanted(model: &FoundModel) -> bool {
    !model.is_ignored || model.is_included
}

/// Returns `true` if the test is linked with the scheduler of an instrumented overlay.
fn is_scheduled(model: &FoundModel) -> bool {
    model.binary.environment.contains_key(OPTIONS_VARIABLE)
}

/// Returns the path of a temporary file of this process.
fn scratch_file(options: &RunOptions, name: &str) -> PathBuf {
    options
        .folder
        .join(format!("{}-{name}", std::process::id()))
}

/// Returns `true` if only the model's process knows its description.
fn describes_itself(model: &FoundModel) -> bool {
    model.kind == ModelKind::Interlock && model.declared.is_none()
}

/// Runs each model once normally, and once with each of its known bugs switched on.
pub fn run_all(
    models: &[FoundModel],
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Runs {
    run_some(models, options, |_| true, perform_sized, on_event)
}

/// Runs the tests of an instrumented overlay, which share `options.budget`. A test may be `Started`
/// several times.
pub fn run_in_rounds(
    models: &[FoundModel],
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Runs {
    run_some(models, options, |_| false, rounds::perform, on_event)
}

/// Runs each model once, without any of its known bugs.
pub fn run_without_twins(
    models: &[FoundModel],
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Runs {
    run_some(models, options, |_| false, perform_sized, on_event)
}

/// Runs the jobs. A test under the scheduler must finish a given number of executions.
fn perform_sized(
    mut jobs: Vec<Job<'_>>,
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Vec<ModelRun> {
    let by_scale = if options.scale == "full" {
        N_SCHEDULES_FULL
    } else {
        N_SCHEDULES
    };
    for job in &mut jobs {
        job.search.executions = job.model.binary.schedules.or(Some(by_scale));
        job.search.least = job.search.executions;
    }
    perform(jobs, options, on_event)
}

fn run_some(
    models: &[FoundModel],
    options: &RunOptions,
    runs_twin: fn(&&Twin) -> bool,
    perform: Perform,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Runs {
    let described = describe_all(models, options, &mut |_| ());
    let mut result = Runs::default();
    let mut jobs = Vec::new();
    let mut not_run = Vec::new();

    for (model, mut described) in models.iter().zip(described) {
        if described.set_aside() == Some(SetAside::Ignored) {
            described.verdict = Verdict::NothingExplored(String::new());
        }
        let shard = shard_of(&described, options.shard);
        let key = model.id.to_string();
        if described.verdict != Verdict::NotRun {
            // The model is ignored, or could not even describe itself, so it is not run.
            if options.shard.has(&key) {
                not_run.push(described);
            } else {
                result.elsewhere.push((model.id.clone(), None));
            }
            continue;
        }
        match shard {
            Some(shard) => jobs.push(job(model, &described, None, shard)),
            None => result.elsewhere.push((model.id.clone(), None)),
        }
        for twin in described.declared_twins().iter().filter(runs_twin) {
            // A run with a known bug only has to find that bug once, so it is never split among
            // shards.
            if options.shard.has(&format!("{key}+{}", twin.bug)) {
                jobs.push(job(model, &described, Some(twin), Shard::WHOLE));
            } else {
                result
                    .elsewhere
                    .push((model.id.clone(), Some(twin.bug.clone())));
            }
        }
    }

    result.runs = perform(jobs, options, on_event);
    let updating = result
        .runs
        .iter_mut()
        .filter(|run| run.is_fine() && !run.exploration.updates.is_empty());
    updates::refuse(
        updating.collect(),
        "`model run` keeps no update".to_owned(),
        options,
    );
    result.runs.extend(not_run);
    for run in &mut result.runs {
        run.check_pinned(&options.scale);
    }
    // Put each model's normal run before its runs with known bugs. The sort is stable, so the bugs
    // stay in declaration order.
    result
        .runs
        .sort_by(|a, b| (&a.id, a.twin.is_some()).cmp(&(&b.id, b.twin.is_some())));
    result
}

/// Replays a failure of a model, with the known bug `bug` switched on if one is given.
pub fn replay(
    model: &FoundModel,
    bug: Option<&str>,
    token: &str,
    options: &RunOptions,
) -> ModelRun {
    let described = describe_all(std::slice::from_ref(model), options, &mut |_| ())
        .pop()
        .unwrap_or_default();
    if described.verdict != Verdict::NotRun {
        return described;
    }

    let twin = bug.map(|bug| described.twin_for(bug));
    let mut job = job(model, &described, twin.as_ref(), Shard::WHOLE);
    job.ask = RequestKind::Replay(token.to_owned());
    perform(vec![job], options, &mut |_| ())
        .pop()
        .unwrap_or_default()
}

/// Returns the part of a model's search that `shard` executes. A search that cannot be split runs
/// entirely in one shard, and the others get `None`.
fn shard_of(described: &ModelRun, shard: Shard) -> Option<Shard> {
    if described.search().splits() {
        Some(shard)
    } else {
        shard.has(&described.id.to_string()).then_some(Shard::WHOLE)
    }
}

fn job<'a>(
    model: &'a FoundModel,
    described: &ModelRun,
    twin: Option<&Twin>,
    shard: Shard,
) -> Job<'a> {
    let run = ModelRun {
        description: described.description.clone(),
        ..ModelRun::of(model, twin, shard)
    };
    Job {
        model,
        run,
        ask: RequestKind::Run,
        search: ExploreRequest {
            preemptions: model.binary.preemptions,
            probes_delays: true,
            needs_choice: true,
            ..ExploreRequest::default()
        },
        time_limit: None,
        deadline: None,
        loops: false,
    }
}

/// Calls `work` with each index below `n_jobs`, on as many threads as `options` allows.
fn in_parallel(
    n_jobs: usize,
    options: &RunOptions,
    work: &(impl Fn(usize, &dyn Fn(RunEvent<'static>)) -> ModelRun + Sync),
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Vec<ModelRun> {
    let mut results: Vec<Option<ModelRun>> = vec![None; n_jobs];
    let next = &AtomicUsize::new(0);

    std::thread::scope(|scope| {
        let (sender, receiver) = mpsc::channel();
        for _ in 0..options.jobs.clamp(1, n_jobs.max(1)) {
            let sender = sender.clone();
            scope.spawn(move || {
                loop {
                    // A plain counter: each index is taken once, and nothing else is ordered by it.
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    if at >= n_jobs {
                        break;
                    }
                    // A send cannot fail: the receiver outlives all senders.
                    let run = work(at, &|event| {
                        let _ = sender.send((at, WorkerMessage::Event(event)));
                    });
                    let _ = sender.send((at, WorkerMessage::Done(Box::new(run))));
                }
            });
        }
        drop(sender);

        for (at, message) in receiver {
            match message {
                WorkerMessage::Event(event) => on_event(event),
                WorkerMessage::Done(mut run) => {
                    on_event(RunEvent::Finished(&mut run));
                    results[at] = Some(*run);
                }
            }
        }
    });

    results.into_iter().flatten().collect()
}

fn run_confirmed(
    at: usize,
    job: &Job<'_>,
    options: &RunOptions,
    report: &dyn Fn(RunEvent<'static>),
) -> ModelRun {
    let mut run = start(at, job, options, report);
    confirm::confirm(at, job, &mut run, options);
    run
}

/// Announces a job and runs it, unless the user has interrupted the run or its time is up.
fn start(
    at: usize,
    job: &Job<'_>,
    options: &RunOptions,
    report: &dyn Fn(RunEvent<'static>),
) -> ModelRun {
    if is_interrupted() {
        return job.run.clone().cut_off(CutReason::Interrupted);
    }
    crate::process::late_builds::note_start();
    let mut options = options.clone();
    options.budget = job.time_limit.unwrap_or(options.budget);
    if let Some(deadline) = job.deadline {
        let Some(left) = deadline.checked_duration_since(Instant::now()) else {
            return job.run.clone().cut_off(CutReason::Budget);
        };
        options.budget = options.budget.min(left);
    }
    report(RunEvent::Started {
        name: job.run.full_name(),
    });
    let mut run = run_one(at, job, &options, report);
    if job.loops {
        stress_loop::follow_search(job, &mut run, &options);
    }
    run
}

fn run_one(
    at: usize,
    job: &Job<'_>,
    options: &RunOptions,
    report: &dyn Fn(RunEvent<'static>),
) -> ModelRun {
    let mut run = job.run.clone();
    let name = run.full_name();
    let budget_ms = u64::try_from(options.budget.as_millis()).unwrap_or(u64::MAX);
    let file = scratch_file(options, &format!("{at}.jsonl"));
    let uses_protocol = run.kind != ModelKind::OwnTest;
    let trace_file = scratch_file(options, &format!("{at}.told"));

    let mut command = job.model.command();
    let workspace_copy = match copy_for_stand_ins(job, &mut command) {
        Ok(copy) => copy,
        Err(error) => {
            let reason = format!("its workspace cannot be copied: {error}");
            return run.cut_off(CutReason::Other(reason));
        }
    };
    run.notes
        .extend(workspace_copy.iter().filter_map(WorkspaceCopy::note));
    if uses_protocol {
        let twin = run.twin.as_ref().map(|twin| twin.bug.as_str());
        let request = Request {
            ask: &job.ask,
            twin,
            budget_ms,
            shard: run.shard,
            scale: &options.scale,
        };
        command
            .env(BUILD_VARIABLE, "1")
            .env(OUT_VARIABLE, &file)
            .env(REQUEST_VARIABLE, request.encoded());
        command.env(TRACE_FILE_VARIABLE, &trace_file);
    }
    if is_scheduled(job.model) {
        command.env(SEARCH_VARIABLE, job.search.to_string());
    }

    let copy = match job.model.binary.attach_copy(&mut command) {
        Ok(copy) => copy,
        Err(error) => return run.cut_off(CutReason::Other(error.to_string())),
    };

    let mut transcript = Transcript::default();
    let private = job.model.binary.private_runs.as_ref();
    let ended = run_privately(private, &mut command, Some(&options.folder), |command| {
        let ended;
        (ended, transcript) = follow(
            command,
            uses_protocol.then_some(&file),
            limits(options, run.kind),
            &name,
            report,
        );
        ended
    });
    // A search gives the reason for a stop in its lines.
    let _ = copy.map(|copy| copy.finish(false));
    run.notes
        .extend(tell_dropped(&transcript.take_dropped(), &options.root));
    for file in [&file, &trace_file] {
        let _ = std::fs::remove_file(file);
    }
    let ended = match ended {
        Ok(ended) => ended,
        Err(reason) => return run.cut_off(CutReason::Other(reason)),
    };

    // A process that only describes its model exits without a verdict.
    let is_described = job.ask == RequestKind::Describe && transcript.description.is_some();
    transcript.fill(&mut run, &ended, budget_ms);
    if matches!(run.verdict, Verdict::Crashed(_)) && !job.model.binary.executable.exists() {
        return run.cut_off(CutReason::Other(
            "its build was removed while it ran".to_owned(),
        ));
    }
    complete(&mut run, job.model, &options.root);
    if is_described {
        run.verdict = Verdict::NotRun;
    }
    run
}

/// Runs the process of the model `name`, and reads the protocol that it writes to `file`, if it has one.
fn follow(
    command: &mut Command,
    file: Option<&Path>,
    limits: Limits,
    name: &str,
    report: &dyn Fn(RunEvent<'static>),
) -> (Ended, Transcript) {
    let liveness = match file {
        Some(file) => {
            let _ = std::fs::remove_file(file);
            Liveness::Lines
        }
        None => Liveness::Processor,
    };
    let mut transcript = Transcript::default();
    let ended = child::run(command, file, limits, liveness, &mut |line| {
        transcript.add_line(&line);
        if let Line::Progress {
            bound,
            executions,
            elapsed_ms,
        } = line
        {
            report(RunEvent::Progress {
                name: name.to_owned(),
                bound,
                executions,
                elapsed_ms,
            });
        }
    });
    (ended, transcript)
}

/// Tells the user which files a program would have changed, and returns that as a note.
fn tell_dropped(paths: &[PathBuf], root: &Path) -> Option<Note> {
    let notice = (!paths.is_empty()).then(|| FileNotice::Dropped(as_shown(paths, root)))?;
    notice.tell();
    Some(notice.to_note())
}

/// Adds to a run what its process cannot know: the source of its failure, and the result of the self-test.
fn complete(run: &mut ModelRun, model: &FoundModel, root: &Path) {
    if let Some(failure) = &mut run.failure {
        failure.relative_to(root);
        failure.read_source();
    }
    if let Some(story) = &mut run.exploration.followed {
        story.read_source();
    }
    if let Some(misfit) = &model.binary.misfit {
        distrust(run, misfit);
    }
}

/// Moves the command of a test that is built on stand-ins to a copy of its workspace.
fn copy_for_stand_ins(job: &Job<'_>, command: &mut Command) -> io::Result<Option<WorkspaceCopy>> {
    let model = job.model;
    if model.kind != ModelKind::Overlaid || is_scheduled(model) {
        return Ok(None);
    }
    let root = model
        .sources
        .first()
        .filter(|root| model.folder.starts_with(root));
    WorkspaceCopy::attach(root.unwrap_or(&model.folder), &model.folder, command).map(Some)
}

/// Takes the pass from a run whose canary has failed. A failure stands, with a note.
fn distrust(run: &mut ModelRun, misfit: &str) {
    if run.verdict.claims_completion()
        || matches!(run.verdict, Verdict::Passed | Verdict::NothingExplored(_))
    {
        run.verdict = Verdict::CutOff {
            reason: CutReason::Other(misfit.to_owned()),
            done: None,
        };
    } else {
        run.notes.push(Note::about("canary", misfit));
    }
}

/// Returns the time and memory limits for a test's process. A model stops itself when its budget
/// runs out, so it gets extra time to report its result. A test that uses another library gets
/// exactly the budget.
fn limits(options: &RunOptions, kind: ModelKind) -> Limits {
    let time = match kind {
        ModelKind::Interlock => options.budget + options.silence,
        ModelKind::Overlaid => options.budget + options.silence + REPORT_TIME,
        ModelKind::OwnTest => options.budget,
    };
    Limits {
        time,
        silence: options.silence,
        memory_bytes: options.memory_bytes,
        kept_bytes: KEPT_BYTES,
    }
}
