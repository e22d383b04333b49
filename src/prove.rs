//! `cargo interlock prove`.

mod bench;
pub(crate) mod command;
mod compile_errors;
pub(crate) mod records;
mod steps;

use std::path::Path;
use std::time::Instant;

use anyhow::Context;
use interlock_claims::shell_word;
use interlock_lints::ProofGoal;
use interlock_lints::internal::{Finding, join_places, waiting_lines};
use interlock_model_runner::can_instrument;
use interlock_model_runner::internal::{
    CutReason, Failure, ModelRun, StaticFacts, StepKind, Verdict,
};
use interlock_reports::internal::{
    NextCommand, proof_html, proof_json, proof_markdown, proof_text, provable_text,
};
use interlock_reports::{Heading, ProofReport};
use interlock_source::{FileId, Sources, Trials, Workspace};

use self::bench::{Bench, Ran};
use self::records::Records;
use self::steps::{TEST, never_ends, stuck_tasks, task_at};
use crate::args::{CheckArgs, ProveArgs};
use crate::check::KnownFindings;
use crate::documents::targets;
use crate::ending::{explain, explore_for, print_next, typed_with};
use crate::exit_code::{Outcome, UsageError};
use crate::levels::Levels;
use crate::output::{print, print_stderr, progress, write_report};

/// The beginning of the line of a test file that names the file to which it is appended.
const APPENDED_TO: &str = "// Appended to:";

/// The number of generated tests that run before the first look at the results. Each further round
/// has twice as many.
const N_FIRST_TRIALS: usize = 2;

#[derive(Clone, Copy)]
enum Format {
    Human,
    Markdown,
    Html,
    Json,
}

const FORMATS: [(&str, Format); 4] = [
    ("human", Format::Human),
    ("markdown", Format::Markdown),
    ("html", Format::Html),
    ("json", Format::Json),
];

/// One finding, and the means to run tests of it.
struct Attempt<'a> {
    args: &'a ProveArgs,
    sources: &'a Sources,
    workspace: &'a Workspace,
    finding: &'a Finding,
    goal: ProofGoal,
}

/// Runs tests of one finding under the overlay, and records the proof if one hangs as it describes.
pub(crate) fn run(args: &ProveArgs) -> anyhow::Result<Outcome> {
    let start = Instant::now();
    let args = &mut args.clone();
    args.workspace.select_members(&args.selection);
    if !args.workspace.build.cfgs().is_empty() {
        let problem = "`prove` runs its tests on this machine, so it takes no --target";
        return Err(UsageError(problem.to_owned()).into());
    }
    let targets = targets(&args.message_format, &FORMATS)?;
    let own_test = args.with_test.as_deref().map(read_test).transpose()?;
    let (sources, settings) = crate::run::read(&args.workspace.options())?;
    let levels = Levels::of(&sources, &settings, &args.levels)?;
    let workspace = crate::run::analyse(sources.clone(), &settings, &args.workspace, start);
    crate::run::note_gaps(&workspace);
    let mut by_place = levels.run_by_place(&workspace);
    let check = CheckArgs {
        workspace: args.workspace.clone(),
        since: args.since.clone(),
        in_diff: args.in_diff.clone(),
        baseline: args.baseline.clone(),
        ..CheckArgs::default()
    };
    let known = KnownFindings::of(&sources, &settings, &levels, &check)?;
    let without_baseline = join_places(&workspace, by_place.clone()).findings;
    known.report_later_holders(&mut by_place, &workspace);
    let mut findings = join_places(&workspace, by_place.clone()).findings;
    let records = Records::of(&sources, &args.workspace);
    let members = args.selection.members(&sources.project)?;
    let is_selected = |finding: &Finding| {
        let package = workspace.owner_of(finding.primary.span.file).package;
        !args.selection.narrows() || members.iter().any(|member| *member == package)
    };

    let Some(prefix) = &args.fingerprint else {
        findings.retain(is_selected);
        records.mark(&workspace, &levels, &mut findings);
        return list(&findings, &workspace);
    };
    // A merged finding has another fingerprint where `check` has left out its known locations.
    known.remove_from(&mut by_place.findings, &workspace, &levels);
    let mut views = [
        findings,
        without_baseline,
        join_places(&workspace, by_place).findings,
    ]
    .into_iter();
    let mut findings = views
        .find(|all| all.iter().any(|finding| has_prefix(finding, prefix)))
        .unwrap_or_default();
    findings.retain(is_selected);
    let finding = chosen(&findings, prefix)?;
    // The files are read first, so that an edit during the run makes the proof stale.
    let record = records.of_present(finding, &workspace);
    let mut report = ProofReport::default();
    match ProofGoal::of_finding(&workspace, finding) {
        Err(reason) => report.obstacles.push(reason),
        Ok(goal) => {
            let attempt = Attempt {
                args,
                sources: &sources,
                workspace: &workspace,
                finding,
                goal,
            };
            match &own_test {
                Some(text) => attempt.run_own(text, &mut report)?,
                None => attempt.run_generated(&mut report)?,
            }
        }
    }
    if args.no_run && report.file.is_some() {
        for obstacle in &report.obstacles {
            print_stderr(&format!("note: {obstacle}"));
        }
        return Ok(Outcome::Clean);
    }

    if report.proof.is_some() {
        records.store(finding, &record)?;
    }
    let heading = Heading {
        workspace: workspace.name(),
        version: env!("CARGO_PKG_VERSION"),
    };
    for target in &targets {
        target.write(&match target.format {
            Format::Human => proof_text(&report, finding, &workspace),
            Format::Markdown => proof_markdown(&report, finding, &workspace),
            Format::Html => proof_html(&report, finding, heading, &workspace),
            Format::Json => proof_json(&report, finding, heading, &workspace),
        })?;
    }
    print_next(&next_command(args, &report, finding));
    Ok(match report.proof {
        Some(_) => Outcome::Findings,
        None => Outcome::Undecided,
    })
}

fn next_command(args: &ProveArgs, report: &ProofReport, finding: &Finding) -> NextCommand {
    if report.proof.is_none()
        && report.file.is_none()
        && let Some(next) = explore_for(finding.lint.id)
    {
        next
    } else if report.proof.is_some() || report.file.is_none() || args.export_test.is_some() {
        explain(finding.lint.id)
    } else if args.with_test.is_some() {
        NextCommand::new("once you have edited the test", typed_with(&[]))
    } else {
        NextCommand::new(
            "to get a test that you can edit",
            typed_with(&["--export-test", "interlock_proof.rs"]),
        )
    }
}

fn read_test(path: &Path) -> anyhow::Result<String> {
    let missing = || UsageError(format!("{}: no such file", path.display()));
    Ok(crate::input::read_optional(path)?.ok_or_else(missing)?)
}

fn list(findings: &[Finding], workspace: &Workspace) -> anyhow::Result<Outcome> {
    if workspace.coverage().n_bodies == 0 {
        print_stderr("error: the workspace has no function to analyse");
        return Ok(Outcome::NothingAnalysed);
    }
    let has_goal = |finding: &&Finding| ProofGoal::of_finding(workspace, finding).is_ok();
    let provable: Vec<&Finding> = findings.iter().filter(has_goal).collect();
    if provable.is_empty() {
        print_stderr("there is no finding that `prove` could write a test for");
    }
    print(&provable_text(&provable, workspace))?;
    Ok(Outcome::Clean)
}

fn has_prefix(finding: &Finding, prefix: &str) -> bool {
    let wanted = prefix.trim().to_ascii_lowercase();
    !wanted.is_empty() && finding.fingerprint.starts_with(&wanted)
}

/// Returns the only finding whose fingerprint starts with `prefix`.
fn chosen<'a>(findings: &'a [Finding], prefix: &str) -> Result<&'a Finding, UsageError> {
    let matching = findings
        .iter()
        .filter(|finding| has_prefix(finding, prefix));
    let problem = match Vec::from_iter(matching)[..] {
        [only] => return Ok(only),
        [] => format!("no finding's id starts with `{prefix}`"),
        ref several => format!(
            "the ids of {} findings start with `{prefix}`",
            several.len()
        ),
    };
    Err(UsageError(format!(
        "{problem}\nhelp: `cargo interlock prove` lists the ids; pass it the features, levels, \
         `--baseline` and `--since` that `check` had"
    )))
}

impl Attempt<'_> {
    fn bench(&self, file: FileId) -> anyhow::Result<Bench<'_>> {
        Bench::new(
            self.args,
            self.sources,
            self.workspace,
            file,
            waiting_lines(self.workspace, &self.goal),
        )
    }

    fn run_package_tests(
        &self,
        bench: &mut Bench<'_>,
        report: &mut ProofReport,
    ) -> anyhow::Result<()> {
        progress(
            self.args.workspace.quiet,
            "building and running the package's own tests, to see whether one hangs there",
        );
        match bench.run_package_tests()? {
            Ok(failed) => self.judge(failed, report),
            Err(_) => report
                .obstacles
                .push("the package's own tests could not be built for exploring".to_owned()),
        }
        if report.proof.is_some() {
            report.file = None;
            report.obstacles.clear();
        }
        Ok(())
    }

    /// Runs the tests of a user's file.
    fn run_own(&self, text: &str, report: &mut ProofReport) -> anyhow::Result<()> {
        let mut lines = text.lines();
        let file = match lines.find_map(|line| line.trim().strip_prefix(APPENDED_TO)) {
            Some(path) => self.file_at(path.trim())?,
            None => self.goal.plan().parties[0].1.file,
        };
        report.file = Some(self.workspace.file(file).path.clone());

        let mut bench = self.bench(file)?;
        match bench.run(text, &[])? {
            Ran::Tests(runs) => self.judge(runs, report),
            Ran::Errors(errors) => {
                let path = self
                    .args
                    .with_test
                    .as_deref()
                    .unwrap_or(Path::new(""))
                    .display();
                let errors = errors
                    .iter()
                    .map(|(line, error)| format!("\n{path}:{line}: {error}"));
                anyhow::bail!("the test does not compile:{}", errors.collect::<String>());
            }
        }
        Ok(())
    }

    fn file_at(&self, path: &str) -> Result<FileId, UsageError> {
        let mut files = (0..).zip(self.workspace.files());
        let found = files.find(|(_, file)| file.path == path.replace('\\', "/"));
        found.map(|(at, _)| FileId(at)).ok_or_else(|| {
            UsageError(format!(
                "the test is appended to `{path}`, which is not a source file of the workspace"
            ))
        })
    }

    /// Runs the package's own tests, and then written ones that compile, until one proves.
    fn run_generated(&self, report: &mut ProofReport) -> anyhow::Result<()> {
        let Some(trials) = self.workspace.trials(self.goal.plan()) else {
            let reason = "one side of the deadlock is not in a function that a test could call";
            report.obstacles.push(reason.to_owned());
            return Ok(());
        };
        report.file = Some(self.workspace.file(trials.file).path.clone());
        report.obstacles.clone_from(&trials.obstacles);

        let mut kept: Vec<usize> = (0..trials.bodies.len()).collect();
        let tries_package =
            self.args.export_test.is_none() && can_instrument(&self.sources.project.root);
        if !self.args.no_run && (tries_package || !kept.is_empty()) {
            if !can_instrument(&self.sources.project.root) {
                crate::output::print_stderr(crate::model_overlay::STAND_INS_WARNING);
            }
            let mut bench = self.bench(trials.file)?;
            if tries_package {
                self.run_package_tests(&mut bench, report)?;
            }
            if report.proof.is_none() && !kept.is_empty() {
                kept = vec![self.run_trials(&mut bench, &trials, &mut kept, report)?];
            }
        }
        if let Some(path) = &self.args.export_test {
            let mut text = trials.module(&self.heading(trials.file), &kept).text;
            if kept.is_empty() {
                let parties = self.goal.plan().parties.iter();
                let calls: String = parties
                    .map(|(function, _)| format!("    // Call `{function}`.\n"))
                    .collect();
                text += &format!("\n#[test]\nfn trial() {{\n{calls}}}\n");
            }
            self.keep_old_version(path, &text)?;
            write_report(path, &text)?;
        }
        Ok(())
    }

    /// Copies a file that is about to get other `text`. It may have the user's own tests, or edits of exported ones.
    fn keep_old_version(&self, path: &Path, text: &str) -> anyhow::Result<()> {
        let old = records::regular_file(path.to_owned());
        let Some(old) = old.filter(|old| !old.is_empty() && old != text.as_bytes()) else {
            return Ok(());
        };
        let replaced = self.sources.project.tool_directory().join("replaced");
        std::fs::create_dir_all(&replaced)?;
        let folder = tempfile::Builder::new()
            .prefix("export-")
            .tempdir_in(replaced)?
            .keep();
        let copy = folder.join(path.file_name().unwrap_or_default());
        std::fs::write(&copy, old)
            .with_context(|| format!("failed to write {}", copy.display()))?;
        print_stderr(&format!(
            "note: {} is replaced; its old content is in {}",
            path.display(),
            copy.display()
        ));
        Ok(())
    }

    /// Returns the index of the trial that proves the finding, or else of the most promising one.
    fn run_trials(
        &self,
        bench: &mut Bench<'_>,
        trials: &Trials,
        kept: &mut Vec<usize>,
        report: &mut ProofReport,
    ) -> anyhow::Result<usize> {
        let heading = self.heading(trials.file);
        let mut n_run = 0;
        while n_run < kept.len() && report.proof.is_none() {
            let round = &kept[n_run..kept.len().min(2 * n_run + N_FIRST_TRIALS)];
            let names: Vec<String> = round.iter().map(|at| Trials::name(*at)).collect();
            let last = n_run + names.len();
            let n_kept = kept.len();
            let message = format!(
                "building and running generated tests {} to {last} of {n_kept}",
                n_run + 1
            );
            progress(self.args.workspace.quiet, &message);

            let module = trials.module(&heading, kept);
            match bench.run(&module.text, &names)? {
                Ran::Tests(mut runs) => {
                    // Lines are counted from the first statement of each test.
                    for (run, lines) in runs.iter_mut().zip(&module.lines[n_run..]) {
                        steps::move_lines(run, (TEST, lines.start() + 1));
                    }
                    self.judge(runs, report);
                    n_run = last;
                }
                Ran::Errors(errors) => {
                    let mut lines = module.lines.iter();
                    kept.retain(|at| {
                        let lines = lines.next();
                        let error = errors
                            .iter()
                            .find(|(line, _)| lines.is_some_and(|lines| lines.contains(line)));
                        let miss = error.map(|(_, error)| format!("did not compile: {error}"));
                        report
                            .misses
                            .extend(miss.map(|miss| (Trials::name(*at), miss)));
                        error.is_none()
                    });
                    if kept.len() == n_kept
                        && let Some((_, error)) = errors.first()
                    {
                        report
                            .obstacles
                            .push(format!("the tests' module did not compile: {error}"));
                        break;
                    }
                }
            }
        }

        report.misses.sort();
        let proving = report
            .proof
            .as_ref()
            .and_then(|(name, _)| kept.iter().find(|at| Trials::name(**at) == *name));
        report.statements = proving
            .map(|at| trials.bodies[*at].clone())
            .unwrap_or_default();
        Ok(proving.or(kept.first()).copied().unwrap_or(0))
    }

    fn heading(&self, file: FileId) -> String {
        let finding = self.finding;
        let path = &self.workspace.file(file).path;
        let flags = [
            self.args.selection.flags(),
            self.args.workspace.cargo.code_flags(),
        ]
        .concat();
        let flags = String::from_iter(flags.iter().map(|flag| format!(" {}", shell_word(flag))));
        let mut heading = format!(
            "// A test of a finding of `{}`. It runs as a module at the end of the file below, with\n\
             // cargo interlock prove {}{flags} --with-test FILE\n{APPENDED_TO} {path}\n",
            finding.lint.id, finding.fingerprint
        );
        if self.workspace.owner_of(file).edition == "2015" {
            heading += "\nuse std;";
        }
        heading
    }

    /// Adds the first run that proves the finding to the report, and the runs before it.
    fn judge(&self, runs: Vec<ModelRun>, report: &mut ProofReport) {
        for run in runs {
            let name = bench::test_name(&run).to_owned();
            match self.hang_of(run) {
                Ok(mut failure) => {
                    StaticFacts::new(self.workspace, &[]).add_classes(&mut failure);
                    report.story = failure.story.take();
                    let releases = failure
                        .steps
                        .iter()
                        .filter(|step| step.kind == StepKind::Release);
                    report.releases = releases.map(|step| step.step).collect();
                    report.proof = Some((name, failure.into()));
                    return;
                }
                Err(result) => report.misses.push((name, result)),
            }
        }
    }

    /// Returns the hang of a run if it is the finding's, and otherwise a description of the run.
    fn hang_of(&self, run: ModelRun) -> Result<Failure, String> {
        let failure = match (&run.verdict, run.failure) {
            (Verdict::Failed, Some(failure)) => failure,
            (
                Verdict::Complete
                | Verdict::CompleteUpTo { .. }
                | Verdict::Sampled(_)
                | Verdict::Passed,
                _,
            ) => {
                return Err("did not get stuck".to_owned());
            }
            (Verdict::NothingExplored(cause), _) if cause.is_empty() => {
                return Err("did not get stuck".to_owned());
            }
            (
                Verdict::CutOff {
                    reason: CutReason::Budget,
                    ..
                },
                _,
            ) => {
                return Err("did not get stuck within the time limit (--budget)".to_owned());
            }
            (Verdict::CutOff { reason, .. }, _) => {
                return Err(format!("was stopped early: {reason}"));
            }
            (verdict, _) => {
                let cause = verdict.cause().and_then(|cause| cause.lines().next());
                let cause = cause.map(|cause| format!(": {cause}")).unwrap_or_default();
                return Err(format!("ended as `{}`{cause}", verdict.kind()));
            }
        };
        if !never_ends(&failure) {
            let message = failure.message.lines().next().unwrap_or_default();
            return Err(format!("failed without a hang: {message}"));
        }

        let stuck = stuck_tasks(&failure.steps);
        let all = Vec::from_iter(failure.steps.iter().filter_map(task_at));
        self.goal.judge(self.workspace, &stuck, &all)?;
        Ok(failure)
    }
}
