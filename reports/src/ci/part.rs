//! The account that a command gives of its results, when it runs as a part of a CI job.

use interlock_claims::internal::{ClaimResult, Review, Verdict};
use interlock_lints::Level;
use interlock_lints::internal::{Finding, Report, sort_by_harm};
use serde::{Deserialize, Serialize};

use crate::audit::fix::{audit_result, is_verified};
use crate::audit::markdown::page_outcome;
use crate::audit::report::{AuditPage, claim_reason, failures, first_place, holds, joined_lines};
use crate::audit::summary::page_comment;
use crate::explore::causes::{Cause, causes};
use crate::explore::faults::line_notes;
use crate::explore::markdown::cause_markdown;
use crate::explore::report::{ExploreReport, TestStatus};
use crate::explore::words::{counts, details, has_note, unreached, verdict};
use crate::findings::coverage_text;
use crate::findings::explanation::{headline, plain_explanation};
use crate::findings::markdown::finding_markdown;
use crate::findings::review::{review_items, review_line};
use crate::model::failure::{self, places_of_failure};
use crate::story::sentences::bug_of;
use crate::text::annotation::RepositoryPath;
use crate::text::markdown::fenced;
use crate::text::place::Files;
use crate::text::plural::counted;

/// The rule of the item of a [`FailedTest`].
const FAILED_TEST: &str = "failed-test";

/// The results of one command. They travel as JSON, between two processes of one release.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct CiPart {
    /// The result in one line, as unescaped text.
    pub(super) line: String,
    /// A list that follows the summary, as Markdown.
    pub(super) remarks: String,
    pub(super) items: Vec<Item>,
}

/// A test that has failed in a recorded run.
#[derive(Clone, Debug)]
pub struct FailedTest {
    /// Its name in libtest's list.
    pub name: String,
    /// The last lines that it has printed.
    pub output: Vec<String>,
}

/// A finding, a cause of failed tests, or an audit.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Item {
    pub(super) kind: ItemKind,
    /// The lint, or else a word for the kind of item.
    pub(super) rule: String,
    /// A name that outlasts edits.
    pub(super) id: String,
    /// One sentence, as unescaped text.
    pub(super) title: String,
    /// The file from the repository's root, and the line.
    pub(super) place: Option<(String, u32)>,
    /// The whole account, as plain text and as Markdown.
    pub(super) text: String,
    pub(super) markdown: String,
}

/// The weight of an item, in the order of a summary.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) enum ItemKind {
    Failed,
    Undecided,
    Verified,
    /// A drafted audit that neither proves nor fails.
    Unverified,
    Warning,
    Notice,
}

impl FailedTest {
    /// Returns a test that has printed nothing.
    #[must_use]
    pub fn new(name: &str) -> FailedTest {
        FailedTest {
            name: name.to_owned(),
            output: Vec::new(),
        }
    }
}

impl CiPart {
    /// Returns the part of a command that has only this to say.
    #[must_use]
    pub fn of_line(line: &str) -> CiPart {
        CiPart::default().with_line(line)
    }

    /// Returns this part with another result.
    #[must_use]
    pub fn with_line(self, line: &str) -> CiPart {
        CiPart {
            line: joined_lines(line),
            ..self
        }
    }

    /// Returns the part of a recorded run, with the tests that have failed in it.
    #[must_use]
    pub fn with_failed_tests(mut self, tests: &[FailedTest]) -> CiPart {
        if !tests.is_empty() {
            self.line = format!("{}; {}", counted(tests.len(), "failed test"), self.line);
            self.items.extend(tests.iter().map(Item::of_failed_test));
        }
        self
    }

    /// Returns `true` if [`CiPart::with_failed_tests`] has added any.
    #[must_use]
    pub fn has_failed_tests(&self) -> bool {
        self.items.iter().any(|item| item.rule == FAILED_TEST)
    }

    /// Returns the part of `check` or of a recorded run, whose findings fail from the level `fail_on`.
    #[must_use]
    pub fn of_findings(report: &Report, fail_on: Level, files: &dyn Files) -> CiPart {
        let mut findings = report.findings.clone();
        sort_by_harm(&mut findings);
        let item = |finding: &Finding| Item {
            kind: match finding.level {
                level if level >= fail_on => ItemKind::Failed,
                level if level >= Level::Warn => ItemKind::Warning,
                _ => ItemKind::Notice,
            },
            rule: finding.lint.id.to_owned(),
            id: finding.fingerprint.clone(),
            title: headline(finding),
            place: Some((
                files.path(finding.primary.span.file).to_owned(),
                finding.primary.span.range.start.line,
            )),
            text: plain_explanation(finding, files),
            markdown: finding_markdown(finding, files),
        };
        CiPart {
            items: findings.iter().map(item).collect(),
            ..CiPart::of_line(&coverage_text::verdict(report))
        }
    }

    /// Returns the part of the review of a change.
    #[must_use]
    pub fn of_review(review: &Review) -> CiPart {
        CiPart {
            remarks: review_items(review),
            ..CiPart::of_line(&review_line(review))
        }
    }

    /// Returns the part of `test --explore`, whose `notes` say how the tests were selected.
    #[must_use]
    pub fn of_explored(
        report: &ExploreReport,
        notes: &[String],
        path: RepositoryPath<'_>,
    ) -> CiPart {
        let statuses = [
            TestStatus::Failed,
            TestStatus::NotExplored,
            TestStatus::NotSupported,
        ];
        let all = statuses.into_iter().flat_map(|it| causes(report, it));
        let mut items = Vec::from_iter(all.map(|cause| Item::of_cause(&cause, path)));
        for found in line_notes(report) {
            let place = found
                .note
                .file
                .as_deref()
                .and_then(path)
                .zip(found.note.line);
            items.push(Item::notice(&found.note.kind, found.text(), place));
        }
        for function in &report.unreached {
            let place = path(&function.file).map(|file| (file, function.line));
            items.push(Item::notice("not-tested", unreached(function), place));
        }
        let mut line = counts(report);
        if let n_tests @ 1.. = report
            .tests
            .iter()
            .filter(|it| has_note(it, "no-io-uring"))
            .count()
        {
            line += &format!("; {n_tests} ran without io_uring");
        }
        line.extend(notes.iter().map(|note| format!("; {note}")));
        if !report.unreached.is_empty() {
            let functions = counted(report.unreached.len(), "changed function");
            line += &format!("; no test executes {functions}");
        }
        CiPart {
            items,
            ..CiPart::of_line(&line)
        }
    }

    /// Returns the part of the committed audits. `path` takes the index of an audit, and a file of its target.
    #[must_use]
    pub fn of_audits(
        pages: &[AuditPage<'_>],
        n_skipped: usize,
        path: &dyn Fn(usize, &str) -> Option<String>,
    ) -> CiPart {
        let item = |(idx, page)| Item::of_audit(page, &|file| path(idx, file));
        let mut items = Vec::from_iter(pages.iter().enumerate().map(item));
        items.retain(|item| item.kind <= ItemKind::Undecided);
        for item in &mut items {
            item.title = format!("`{}`: {}", item.id, item.title);
        }
        let audits = counted(pages.len(), "audit");
        let mut line = match items.len() {
            0 => format!("{audits}, {}", audit_result(pages)),
            n_open => format!("{n_open} of {audits} did not pass"),
        };
        line.extend((n_skipped > 0).then(|| format!("; {n_skipped} more skipped")));
        CiPart {
            items,
            ..CiPart::of_line(&line)
        }
    }

    /// Returns the part of the drafted audit of a change that looks like a fix.
    #[must_use]
    pub fn of_draft(page: &AuditPage<'_>, path: RepositoryPath<'_>) -> CiPart {
        let item = Item::of_audit(page, path);
        let line = match item.kind {
            ItemKind::Failed => "if this change is a fix, it is incomplete".to_owned(),
            _ => audit_result(std::slice::from_ref(page)),
        };
        CiPart {
            items: vec![item],
            ..CiPart::of_line(&line)
        }
    }

    /// Returns the text from which [`CiPart::parse`] makes this part again.
    #[must_use]
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a part has only text and numbers")
    }

    /// Reads the text of [`CiPart::to_json`].
    #[must_use]
    pub fn parse(json: &str) -> Option<CiPart> {
        serde_json::from_str(json).ok()
    }
}

impl Item {
    fn notice(rule: &str, text: String, place: Option<(String, u32)>) -> Item {
        Item {
            kind: ItemKind::Notice,
            rule: rule.to_owned(),
            id: text.clone(),
            title: joined_lines(&text),
            place,
            text,
            markdown: String::new(),
        }
    }

    fn of_failed_test(test: &FailedTest) -> Item {
        let text = test.output.join("\n").trim_matches('\n').to_owned();
        Item {
            kind: ItemKind::Failed,
            rule: FAILED_TEST.to_owned(),
            id: test.name.clone(),
            title: joined_lines(&format!("`{}` fails", test.name)),
            place: None,
            markdown: fenced("text", &text),
            text,
        }
    }

    fn of_cause(cause: &Cause<'_>, path: RepositoryPath<'_>) -> Item {
        let (test, run) = (cause.first, &cause.first.result.run);
        let failed = run
            .failure
            .as_ref()
            .filter(|_| test.status() == TestStatus::Failed);
        let what = match failed {
            Some(failed) => match failed.story.as_ref().and_then(bug_of) {
                Some((kind, bug)) => format!("{kind}: {bug}"),
                None => joined_lines(&failure::headline(failed)),
            },
            None => verdict(test),
        };
        let others = String::from_iter(cause.others_sentence().map(|it| format!("\n\n{it}")));
        let mut places = run.failure.iter().flat_map(places_of_failure);
        Item {
            kind: match test.status() {
                TestStatus::Failed => ItemKind::Failed,
                _ => ItemKind::Undecided,
            },
            rule: "explored-test".to_owned(),
            id: run.name.clone(),
            title: format!("`{}`: {what}", test.label),
            place: places.find_map(|(file, line)| path(&file?).zip(line)),
            text: format!("{}\n{}{others}", verdict(test), details(test)),
            markdown: cause_markdown(cause),
        }
    }

    fn of_audit(page: &AuditPage<'_>, path: RepositoryPath<'_>) -> Item {
        let is_open = |result: &&ClaimResult| !holds(&result.verdict) && !result.is_overridden;
        let open = page.report.audit.claims.iter().filter(is_open);
        let worst = open.min_by_key(|result| result.verdict != Verdict::Refuted);
        let mut title = page_outcome(page);
        let reason = |result: &ClaimResult| match result.verdict {
            Verdict::Refuted => Some(failures(result).join("; ")),
            _ => claim_reason(result),
        };
        title.extend(worst.and_then(reason).map(|why| format!("; {why}")));
        Item {
            kind: match worst {
                Some(result) if result.verdict == Verdict::Refuted => ItemKind::Failed,
                Some(_) => ItemKind::Undecided,
                None if is_verified(page) => ItemKind::Verified,
                None => ItemKind::Unverified,
            },
            rule: "audit".to_owned(),
            id: page.report.name.to_owned(),
            text: title.clone(),
            title: joined_lines(&title),
            place: (worst.and_then(first_place))
                .and_then(|place| Some((path(&place.file)?, place.range.start.line))),
            markdown: page_comment(&page.travelling()),
        }
    }
}
