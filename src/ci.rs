//! `cargo interlock ci`: runs the other commands as the parts of one job, and sums them up.
//!
//! Each part is a process of its own, so that it behaves and advises as the typed command does, and so that a
//! crash of one leaves the results of the others.

pub(crate) mod account;
mod plan;
pub(crate) mod recipes;
mod test_log;

use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::Context;
use interlock_reports::internal::{
    CiJob, CiPart, CiResult, CiStatus, NextCommand, ci_github, ci_html, ci_junit, ci_markdown,
    ci_sarif, ci_text,
};

use self::plan::{Plan, Step};
use crate::args::{CiArgs, Part};
use crate::documents::targets;
use crate::ending::{command_line, print_next};
use crate::exit_code::Outcome;
use crate::git::path_in_repository;
use crate::output::print_stderr_lines;
use crate::temp_folder::TempFolder;

#[derive(Clone, Copy)]
enum Format {
    Human,
    Markdown,
    Html,
    Sarif,
    Junit,
    Github,
}

const FORMATS: [(&str, Format); 6] = [
    ("human", Format::Human),
    ("markdown", Format::Markdown),
    ("html", Format::Html),
    ("sarif", Format::Sarif),
    ("junit", Format::Junit),
    ("github", Format::Github),
];

pub(crate) fn run(args: &CiArgs) -> anyhow::Result<Outcome> {
    let targets = targets(&args.format, &FORMATS)?;
    let folder = TempFolder::new("interlock-ci")?;
    let plan = Plan::of(args, folder.path())?;

    let (mut results, mut failures) = (Vec::new(), Vec::new());
    let steps = (plan.running_order().into_iter())
        .flat_map(|part| plan.steps(part).into_iter().map(move |step| (part, step)));
    for (idx, (part, step)) in steps.enumerate() {
        let (status, account) = match step {
            Step::Skip(status, why) => (status, CiPart::of_line(&why)),
            Step::Run { words, formats } => {
                print_stderr_lines(&format!("\n==> {}", command_line(&words)));
                let file = folder.path().join(idx.to_string());
                let (outcome, account) = run_part(part, &words, &formats, &file)?;
                let status = match account.has_failed_tests() {
                    true => CiStatus::Failed,
                    false => status_of(&plan, part, outcome),
                };
                if matches!(status, CiStatus::Failed | CiStatus::Incomplete) {
                    failures.push((outcome, part, words));
                }
                (status, account)
            }
        };
        let result = CiResult {
            name: part.name(),
            status,
            part: account,
        };
        results.push((part, result));
    }

    results.sort_by_key(|(part, _)| *part);
    let job = CiJob {
        workspace: plan.workspace.clone(),
        parts: results.into_iter().map(|(_, result)| result).collect(),
    };
    let manifest = path_in_repository(&plan.root, "Cargo.toml").unwrap_or("Cargo.toml".to_owned());
    print_stderr_lines("");
    let written = Vec::from_iter(targets.iter().map(|target| {
        target.write(&match target.format {
            Format::Human => ci_text(&job),
            Format::Markdown => ci_markdown(&job),
            Format::Html => ci_html(&job),
            Format::Sarif => ci_sarif(&job, &manifest),
            Format::Junit => ci_junit(&job),
            Format::Github => ci_github(&job),
        })
    }));
    written.into_iter().collect::<anyhow::Result<()>>()?;

    let Some((outcome, _, words)) = failures
        .into_iter()
        .min_by_key(|(outcome, part, _)| (outcome.rank(), *part))
    else {
        return Ok(Outcome::Clean);
    };
    print_next(&NextCommand::new(
        "to run that part alone",
        command_line(&words),
    ));
    Ok(outcome)
}

/// Runs a command of this tool, whose output is the job's log, and reads its account from `file`.
fn run_part(
    part: Part,
    words: &[String],
    formats: &[String],
    file: &Path,
) -> anyhow::Result<(Outcome, CiPart)> {
    // The user's arguments come last, because they may contain `--`.
    let mut command = Command::new(std::env::current_exe()?);
    command
        .arg(&words[0])
        .args(formats)
        .args(&words[1..])
        .env(account::FILE_VARIABLE, file)
        .stdin(Stdio::null());
    let ended = match part {
        Part::Test => test_log::run(command),
        _ => (command.stdout(std::io::stderr()).status()).map(|status| (status, Vec::new())),
    };
    let (status, failed_tests) = ended.context("failed to start a part of the job")?;
    let outcome = Outcome::of_code(status.code());
    let saved = std::fs::read_to_string(file).ok();
    Ok(match saved.as_deref().and_then(CiPart::parse) {
        // A test that passes may print the log of another, and nextest may retry one.
        Some(account) if outcome == Outcome::Clean => (outcome, account),
        Some(account) => (outcome, account.with_failed_tests(&failed_tests)),
        // An argument such as `--no-run` or `--help` may have kept the command from its work.
        None if outcome == Outcome::Clean => (
            Outcome::Undecided,
            CiPart::of_line("its command gave no result"),
        ),
        None => (
            outcome,
            CiPart::of_line(&format!("its command ended with {status}; see the log")),
        ),
    })
}

fn status_of(plan: &Plan, part: Part, outcome: Outcome) -> CiStatus {
    match (part, outcome) {
        (_, Outcome::Usage) => CiStatus::Incomplete,
        // Nobody has agreed to the claims of a draft.
        (Part::Fix, Outcome::Refuted) if plan.settings.fail_on_incomplete_fix => CiStatus::Failed,
        (Part::Fix, Outcome::Internal | Outcome::Incomplete)
            if plan.settings.fail_on_incomplete_fix =>
        {
            CiStatus::Incomplete
        }
        (Part::Review | Part::Fix, Outcome::Internal | Outcome::Incomplete) => CiStatus::NotRun,
        (Part::Review | Part::Fix, _) => CiStatus::Informs,
        (Part::Explore, Outcome::NothingAnalysed) if !plan.is_asked_for(part) => CiStatus::NotRun,
        (_, Outcome::Clean) => CiStatus::Passed,
        (_, Outcome::Findings | Outcome::Refuted) => CiStatus::Failed,
        _ => CiStatus::Incomplete,
    }
}
