//! The parts of a job, and the command of each.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Parser;
use interlock_model_runner::internal::SCHEDULED_PLATFORMS;
use interlock_model_runner::{ModelWorkspace, can_instrument};
use interlock_reports::internal::CiStatus;
use interlock_source::LoadOptions;
use interlock_source::internal::discover;

use crate::args::{CiArgs, Cli, Command, Part};
use crate::audit::audit_places;
use crate::config::{self, CiSettings};
use crate::exit_code::UsageError;
use crate::git::{commit_of, git};

const USUAL_PARTS: [Part; 5] = [
    Part::Check,
    Part::Review,
    Part::Audits,
    Part::Fix,
    Part::Explore,
];

/// The flags of `check` that write, or that conflict with a review. The first take a value.
const VALUED_NOT_FOR_REVIEW: [&str; 4] = ["--message-format", "--format", "--since", "--in-diff"];
const NOT_FOR_REVIEW: [&str; 7] = [
    "--each-feature",
    "--also-check",
    "--fix",
    "--dry-run",
    "--allow-dirty",
    "--allow-staged",
    "--allow-no-vcs",
];

/// The starts of the arguments that leave members out.
const NARROWING: [&str; 4] = ["-p", "--package", "--exclude", "--manifest-path"];

/// All that the configuration and the command line ask of a job.
pub(super) struct Plan {
    pub(super) workspace: String,
    pub(super) root: PathBuf,
    /// The chosen parts, in the order of the summary.
    parts: Vec<Part>,
    /// The configuration, with the arguments of the command line.
    pub(super) settings: CiSettings,
    /// `true` if the command line names the parts.
    has_named_parts: bool,
    /// The revision with which each part compares.
    since: BTreeMap<Part, String>,
    /// A file for the documents that nobody reads.
    unread: PathBuf,
}

/// The work of one part.
pub(super) enum Step {
    /// The words of a command as a user would type it, and the formats that it needs in a job.
    Run {
        words: Vec<String>,
        formats: Vec<String>,
    },
    /// No command runs, for this reason.
    Skip(CiStatus, String),
}

impl Plan {
    /// Makes the plan for the workspace around the current directory. `folder` is a temporary one.
    pub(super) fn of(args: &CiArgs, folder: &Path) -> anyhow::Result<Plan> {
        let options = LoadOptions {
            dir: std::env::current_dir().context("failed to find the current directory")?,
            ..LoadOptions::default()
        };
        // The arguments of a part may name a manifest elsewhere. Otherwise each part says what is missing.
        let project = discover(&options).ok();
        let root = project.as_ref().map_or(&options.dir, |it| &it.root).clone();
        let mut settings = config::load(&root)?.ci;
        for argument in &args.arguments {
            let wrong = || {
                UsageError(format!(
                    "`--arg {argument}` names no part; write it like `--arg explore=--faults`"
                ))
            };
            let (part, word) = Part::split(argument).ok_or_else(wrong)?;
            settings.args.entry(part).or_default().push(word.to_owned());
        }

        let mut parts = match args.parts.is_empty() {
            true => settings.parts.clone().unwrap_or(USUAL_PARTS.to_vec()),
            false => args.parts.clone(),
        };
        parts.sort();
        parts.dedup();
        if parts.is_empty() {
            return Err(UsageError("`parts` in the table `[ci]` is empty".to_owned()).into());
        }

        let common = args.since.iter().rfind(|it| Part::split(it).is_none());
        let mut since = BTreeMap::from_iter(
            USUAL_PARTS
                .into_iter()
                .filter_map(|it| Some((it, common?.clone()))),
        );
        since.extend(
            (args.since.iter())
                .filter_map(|it| Part::split(it).map(|(part, own)| (part, own.to_owned()))),
        );
        // A service gives an empty base for a push.
        since.retain(|_, revision| !revision.is_empty());

        Ok(Plan {
            workspace: match project.as_ref().map(|it| &it.packages[..]) {
                Some([only]) => only.name.clone(),
                _ => root
                    .file_name()
                    .unwrap_or_default()
                    .to_string_lossy()
                    .into_owned(),
            },
            root,
            parts,
            settings,
            has_named_parts: !args.parts.is_empty(),
            since,
            unread: folder.join("unread"),
        })
    }

    /// Returns the chosen parts in the order in which they run.
    pub(super) fn running_order(&self) -> Vec<Part> {
        let mut parts = self.parts.clone();
        // The audit of the change need not search the accepted tests again, if they were explored for the same change.
        let explored = self.since.get(&Part::Explore);
        if explored.is_none() || explored == self.since.get(&Part::Fix) {
            parts.sort_by_key(|part| *part == Part::Fix);
        }
        parts
    }

    /// Returns `true` if the user expects a part to have work.
    pub(super) fn is_asked_for(&self, part: Part) -> bool {
        self.has_named_parts || self.settings.parts.is_some() || !self.arguments(part).is_empty()
    }

    /// Returns the work of a part. Only the audits may need several commands, one for each of their places.
    pub(super) fn steps(&self, part: Part) -> Vec<Step> {
        if part != Part::Audits || self.names_audit() {
            return vec![self.step(part, None)];
        }
        let here = std::env::current_dir().unwrap_or_default();
        let step =
            |place: &PathBuf| self.step(part, Some(place.strip_prefix(&here).unwrap_or(place)));
        match &audit_places(&self.root)[..] {
            [] => vec![Step::Skip(
                CiStatus::Idle,
                "no audit is committed".to_owned(),
            )],
            places => places.iter().map(step).collect(),
        }
    }

    /// Returns `true` if the arguments of the audits name a manifest, or are left to their command to refuse.
    fn names_audit(&self) -> bool {
        let words = ["cargo-interlock", "audit"].into_iter();
        let words = words.chain(self.arguments(Part::Audits).iter().map(String::as_str));
        match Cli::try_parse_from(words).map(|cli| cli.command) {
            Ok(Some(Command::Audit(args))) => args.manifest.is_some(),
            _ => true,
        }
    }

    fn step(&self, part: Part, audits: Option<&Path>) -> Step {
        let since = self.since.get(&part);
        let since_flag = Vec::from_iter(since.map(|revision| format!("--since={revision}")));
        let unread = |format: &str| format!("--format={format}={}", self.unread.display());
        let run = |command: &[&str], further: &[String], format: String| {
            let words = command
                .iter()
                .map(ToString::to_string)
                .chain(further.iter().cloned());
            Step::Run {
                words: words.chain(self.arguments(part).iter().cloned()).collect(),
                formats: vec![format],
            }
        };
        let human = "--format=human".to_owned();
        match (part, since) {
            (Part::Check, _) => run(&["check"], &since_flag, human),
            (Part::Review | Part::Fix, None) => {
                Step::Skip(CiStatus::Idle, "it needs `--since`".to_owned())
            }
            (Part::Review, Some(_)) => {
                let shared = without_writing(self.arguments(Part::Check));
                run(&["check"], &[since_flag, shared].concat(), unread("review"))
            }
            (Part::Audits, _) => {
                let place = Vec::from_iter(audits.map(|it| it.display().to_string()));
                run(&["audit"], &place, unread("json"))
            }
            (Part::Explore, _) if !can_instrument(&self.root) => {
                let platforms = SCHEDULED_PLATFORMS.join(" and ");
                Step::Skip(
                    CiStatus::NotRun,
                    format!("tests can be explored only on {platforms}"),
                )
            }
            (Part::Explore, _) => run(&["test", "--explore"], &since_flag, human),
            (Part::Fix, Some(revision)) => match self.why_no_fix(revision) {
                Some(why) => Step::Skip(CiStatus::Idle, why.to_owned()),
                None => {
                    let mut words = vec![format!("--from-fix={revision}..HEAD")];
                    words.extend(
                        self.shares_workspace_build()
                            .then(|| "--workspace".to_owned()),
                    );
                    run(&["audit"], &words, unread("json"))
                }
            },
            (Part::Test, _) => run(&["test"], &[], human),
        }
    }

    fn arguments(&self, part: Part) -> &[String] {
        self.settings.args.get(&part).map_or(&[], Vec::as_slice)
    }

    /// Returns `true` if the audit of the change can use the build in which the job explores all of several members.
    fn shares_workspace_build(&self) -> bool {
        let has_any = |part: Part, flags: &[&str]| {
            let mut words = self.arguments(part).iter().take_while(|word| *word != "--");
            words.any(|word| flags.iter().any(|flag| word.starts_with(flag)))
        };
        let is_left_to_us =
            !has_any(Part::Fix, &NARROWING) && !has_any(Part::Fix, &["--workspace"]);
        if !self.parts.contains(&Part::Explore)
            || has_any(Part::Explore, &NARROWING)
            || !is_left_to_us
        {
            return false;
        }
        // In a member's directory, cargo selects that member.
        let Ok(workspace) = ModelWorkspace::load(None) else {
            return false;
        };
        let n_members = workspace.n_members();
        let selects_all = has_any(Part::Explore, &["--workspace"])
            || workspace.default_members().len() == n_members;
        n_members > 1 && selects_all && can_instrument(&self.root)
    }

    /// Returns the reason why the commits since a revision cannot be a fix. The audit itself refuses a wrong revision.
    fn why_no_fix(&self, revision: &str) -> Option<&'static str> {
        let range = format!("{}...HEAD", commit_of(&self.root, revision)?);
        let changed = |filter: &str, path: &str| {
            git(
                &self.root,
                &[
                    "diff",
                    "--name-only",
                    "--no-renames",
                    filter,
                    &range,
                    "--",
                    path,
                ],
            )
        };
        if changed("--diff-filter=x", ":/")?.is_empty() {
            return Some("no commit has changed a file");
        }
        (!changed("--diff-filter=A", "Cargo.toml")?.is_empty())
            .then_some("this change adds the workspace, so there is no earlier code")
    }
}

/// Returns those arguments of `check` that a review shares.
fn without_writing(words: &[String]) -> Vec<String> {
    let (mut kept, mut words) = (Vec::new(), words.iter());
    while let Some(word) = words.next() {
        let flag = word.split('=').next().unwrap_or_default();
        if VALUED_NOT_FOR_REVIEW.contains(&word.as_str()) {
            words.next();
        } else if !VALUED_NOT_FOR_REVIEW.contains(&flag) && !NOT_FOR_REVIEW.contains(&flag) {
            kept.push(word.clone());
        }
    }
    kept
}
