//! The output formats of `check`.

use interlock_claims::internal::Review;
use interlock_lints::internal::{Report, sort_by_harm};
use interlock_lints::{FindingWitnesses, Level};
use interlock_lockgraph::LockGraph;
use interlock_reports::internal::{
    self as reports, CiPart, first_screen, review_markdown, review_verdict, visible_line,
    without_commands,
};
use interlock_reports::{Heading, HumanStyle, RepositoryFiles};
use interlock_source::Workspace;

use crate::args::{CheckArgs, Color};
use crate::documents::{Target, targets};
use crate::exit_code::{Outcome, UsageError};
use crate::git::repository_root;
use crate::output::{wants_color, width};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Format {
    Human,
    Full,
    Short,
    Steps,
    Json,
    RustcJson,
    Sarif,
    Github,
    Gitlab,
    Junit,
    Markdown,
    Html,
    Review,
    ReviewVerdict,
}

const FORMATS: [(&str, Format); 14] = [
    ("human", Format::Human),
    ("full", Format::Full),
    ("short", Format::Short),
    ("steps", Format::Steps),
    ("json", Format::Json),
    ("rustc-json", Format::RustcJson),
    ("sarif", Format::Sarif),
    ("github", Format::Github),
    ("gitlab", Format::Gitlab),
    ("junit", Format::Junit),
    ("markdown", Format::Markdown),
    ("html", Format::Html),
    ("review", Format::Review),
    ("review-verdict", Format::ReviewVerdict),
];

/// Parses the requested documents.
pub(super) fn targets_of(args: &CheckArgs) -> Result<Vec<Target<Format>>, UsageError> {
    if asks_for_review(args) && args.since.is_none() && args.in_diff.is_none() {
        return Err(UsageError(
            "a review needs a change: use `check --since REV` or `check --in-diff FILE`".to_owned(),
        ));
    }
    targets(&args.message_format, &FORMATS)
}

pub(super) fn asks_for_review(args: &CheckArgs) -> bool {
    let mut asked = targets(&args.message_format, &FORMATS)
        .into_iter()
        .flatten();
    asked.any(|target| matches!(target.format, Format::Review | Format::ReviewVerdict))
}

impl Format {
    /// Returns `true` if the format reports the code that could not be read.
    pub(super) fn has_coverage(self) -> bool {
        !matches!(
            self,
            Format::Short
                | Format::Steps
                | Format::RustcJson
                | Format::Github
                | Format::Gitlab
                | Format::Review
                | Format::ReviewVerdict
        )
    }
}

/// The result of a `check` run.
pub(super) struct Checked<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) report: &'a Report,
    pub(super) witnesses: &'a FindingWitnesses,
    pub(super) fail_on: Level,
    pub(super) outcome: Outcome,
    /// Remarks on the findings that were omitted.
    pub(super) remarks: Vec<String>,
    pub(super) advice: Vec<String>,
    /// The options of the `baseline` command, if it is advised.
    pub(super) baseline_options: Option<Vec<String>>,
    /// The sentence on what was looked for, if nothing was found.
    pub(super) worth_of_silence: Option<String>,
    /// The JSON lines of `--also-check`.
    pub(super) cargo_lines: String,
    /// The review, if that format is requested.
    pub(super) review: Option<Review>,
}

impl Checked<'_> {
    pub(super) fn render(&self, target: &Target<Format>, color: Color) -> String {
        let Checked {
            workspace,
            report,
            witnesses,
            fail_on,
            ..
        } = *self;
        let heading = Heading {
            workspace: workspace.name(),
            version: env!("CARGO_PKG_VERSION"),
        };
        let style = HumanStyle {
            color: target.path.is_none() && wants_color(color),
            width: width(),
        };
        let hosted = || {
            RepositoryFiles::of(
                workspace,
                repository_root(workspace.root()).unwrap_or(workspace.root()),
            )
        };
        let for_people = [&self.remarks[..], self.worth_of_silence.as_slice()].concat();
        let remarks: String = for_people
            .iter()
            .map(|remark| without_commands(&visible_line(remark)) + "\n")
            .collect();

        let noted = || self.with_notes(&self.remarks);
        let by_harm = |mut report: Report| {
            sort_by_harm(&mut report.findings);
            report
        };

        match target.format {
            Format::Human => {
                let shown = fail_on.min(Level::Warn);
                let remarks = [&for_people[..], &self.advice].concat();
                let options = self.baseline_options.as_deref();
                first_screen(
                    report, witnesses, workspace, style, shown, &remarks, options,
                )
            }
            Format::Full => reports::overview_with_witnesses(
                report,
                witnesses,
                workspace,
                style,
                Level::Note,
                &for_people,
            ),
            Format::Short => reports::short(&by_harm(report.clone()), workspace) + &remarks,
            Format::Steps => {
                reports::steps_table_with_witnesses(
                    &by_harm(report.clone()),
                    witnesses,
                    workspace,
                    style,
                ) + &remarks
            }
            Format::Github => reports::github(report, &hosted()) + &remarks,
            Format::Gitlab => reports::gitlab(report, &hosted()),
            Format::Json => reports::json_with_witnesses(&noted(), witnesses, heading, workspace),
            Format::Sarif => reports::sarif(&noted(), heading, &hosted()),
            Format::Junit => reports::junit(&noted(), heading, workspace, fail_on),
            Format::Markdown => reports::markdown_with_witnesses(
                &by_harm(self.with_notes(&for_people)),
                witnesses,
                heading,
                workspace,
            ),
            Format::Html => reports::html(
                report,
                &for_people,
                witnesses,
                &LockGraph::build(workspace),
                heading,
                workspace,
            ),
            Format::Review => self.review.iter().map(review_markdown).collect(),
            Format::ReviewVerdict => self.review.iter().map(review_verdict).collect(),
            Format::RustcJson => {
                let findings = reports::rustc_json(
                    report,
                    workspace,
                    HumanStyle {
                        color: color == Color::Always,
                        ..style
                    },
                );
                let is_success = self.outcome == Outcome::Clean;
                format!(
                    "{}{findings}{{\"reason\":\"build-finished\",\"success\":{is_success}}}\n",
                    self.cargo_lines
                )
            }
        }
    }

    /// Returns the account for a CI job: the review if there is one, and else the findings.
    pub(super) fn ci_part(&self) -> CiPart {
        if let Some(review) = &self.review {
            return CiPart::of_review(review);
        }
        let root = self.workspace.root();
        let files = RepositoryFiles::of(self.workspace, repository_root(root).unwrap_or(root));
        CiPart::of_findings(self.report, self.fail_on, &files)
    }

    /// Returns the report with `notes` added to its coverage notes.
    fn with_notes(&self, notes: &[String]) -> Report {
        let mut report = self.report.clone();
        report.coverage.notes.extend_from_slice(notes);
        report
    }
}
