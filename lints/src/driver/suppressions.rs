//! Suppression comments, written as `// interlock: allow(id): reason` on a line or an item.
//!
//! A comment accepts the findings whose primary location it covers. At a holder's guard or call, it
//! accepts a finding only if it could mean no other bug.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{FileId, LineGap, Span, Workspace};

use crate::findings::allow_comments::{Suppression, covers, holder_spans, in_file};
use crate::findings::finding::{Certainty, Finding, Level, Place};
use crate::findings::report::Report;
use crate::rules::{suppression_without_reason, unused_suppression};
use crate::{Config, Lint};

/// The comments that concern one finding, as positions in the list of all comments.
#[derive(Default)]
struct Comments {
    at_primary: Option<usize>,
    at_holder: Vec<usize>,
    /// The comments at a holder that could also mean another bug.
    ambiguous: Vec<usize>,
}

/// A suppressed finding and the comment that accepts it.
pub(crate) struct Accepted<'a> {
    pub(crate) finding: &'a Finding,
    pub(crate) reason: &'a str,
    pub(crate) comment: Span,
    /// `true` if the function that holds the lock has no comment of its own.
    pub(crate) is_in_callee: bool,
}

/// Splits findings into active and suppressed ones, and reports faulty suppression comments. A
/// finding at `allow`, from a case of a lint that is off, only marks its comments as used.
pub(crate) fn apply(workspace: &Workspace, config: &Config, findings: Vec<Finding>) -> Report {
    let suppressions = all(workspace);
    let comments = comments_of(&suppressions, &Vec::from_iter(&findings));
    let (mut report, mut used) = (Report::default(), BTreeSet::new());
    for (finding, own) in findings.into_iter().zip(comments) {
        // A comment at a further holder of a cycle takes effect once the others are accepted too.
        let further = finding.steps.iter().filter(|step| step.is_further_holder());
        used.extend(
            further.filter_map(|step| position(&suppressions, finding.lint, step.place.span)),
        );
        used.extend(
            own.at_primary
                .iter()
                .chain(&own.at_holder)
                .chain(&own.ambiguous),
        );
        match own.accepting() {
            _ if finding.level == Level::Allow => {}
            Some(at) => report
                .suppressed
                .push((finding, suppressions[at].reason.clone())),
            None if own.ambiguous.is_empty() => report.findings.push(finding),
            None => report.findings.push(finding.with_help(
                "the `allow` comment at this guard could mean another bug; to accept this \
                 one, put a comment at its call or second lock",
            )),
        }
    }
    for (at, mut suppression) in suppressions.into_iter().enumerate() {
        // Another build may need a comment on code that this one leaves out.
        suppression.used = used.contains(&at)
            || matches!(
                workspace.gaps_at(suppression.file, suppression.directive.line)[..],
                [LineGap::Disabled(_)]
            );
        report_faults(&suppression, config, &mut report.findings);
    }
    report
}

/// Returns the suppressed findings of a report that is not yet merged, in their order.
pub(crate) fn accepted<'a>(workspace: &Workspace, report: &'a Report) -> Vec<Accepted<'a>> {
    let suppressions = all(workspace);
    let suppressed = report.suppressed.iter().map(|(finding, _)| finding);
    let comments = comments_of(
        &suppressions,
        &Vec::from_iter(suppressed.chain(&report.findings)),
    );
    let accepted = |((finding, reason), suppression): (&'a (Finding, String), Comments)| Accepted {
        finding,
        reason,
        // A finding of another feature's build may have its comment in code that this build lacks.
        comment: suppression
            .accepting()
            .map_or(finding.primary.span, |at| suppressions[at].span()),
        is_in_callee: suppression.at_holder.is_empty()
            && holder_spans(finding).next().is_some()
            && finding.steps[0].item() != finding.primary.item,
    };
    report
        .suppressed
        .iter()
        .zip(comments)
        .map(accepted)
        .collect()
}

impl Comments {
    fn accepting(&self) -> Option<usize> {
        self.at_primary.or(self.at_holder.last().copied())
    }
}

fn comments_of(suppressions: &[Suppression<'_>], findings: &[&Finding]) -> Vec<Comments> {
    // The bugs that each comment could mean. A bug is its locks, and the holder's call that leads
    // to it or else its primary location.
    let mut bugs: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    let mut all = Vec::new();
    for finding in findings {
        let mut means = |comment: usize, at: Option<Span>| {
            let own = bugs.entry((comment, finding.lint.id)).or_default();
            own.insert((&finding.locks, at));
        };
        let position = |at: &Span| position(suppressions, finding.lint, *at);
        let mut own = Comments {
            at_primary: position(&finding.primary.span),
            ..Comments::default()
        };
        if let Some(comment) = own.at_primary {
            means(comment, Some(finding.primary.span));
        }
        for (thread_idx, spans) in holder_spans(finding).enumerate() {
            let primary = (thread_idx == 0).then_some(finding.primary.span);
            for comment in spans.iter().filter_map(position) {
                means(comment, spans[1..].last().copied().or(primary));
                own.at_holder.push(comment);
            }
        }
        all.push(own);
    }

    for (finding, own) in findings.iter().zip(&mut all) {
        let is_ambiguous = |comment: &mut usize| {
            own.at_primary != Some(*comment) && bugs[&(*comment, finding.lint.id)].len() > 1
        };
        own.ambiguous = own.at_holder.extract_if(.., is_ambiguous).collect();
    }
    all
}

/// Returns the position of the first comment for `lint` that covers the span `at`.
fn position(suppressions: &[Suppression<'_>], lint: &Lint, at: Span) -> Option<usize> {
    let first = suppressions.partition_point(|suppression| suppression.file < at.file);
    let mut of_file = suppressions[first..]
        .iter()
        .take_while(|suppression| suppression.file == at.file);
    Some(first + of_file.position(|suppression| covers(suppression, lint, at))?)
}

fn all(workspace: &Workspace) -> Vec<Suppression<'_>> {
    let files =
        (0..workspace.files().len()).map(|at| FileId(u32::try_from(at).unwrap_or(u32::MAX)));
    files.flat_map(|file| in_file(workspace, file)).collect()
}

fn report_faults(suppression: &Suppression<'_>, config: &Config, findings: &mut Vec<Finding>) {
    let mut push = |lint: &'static Lint, subject: Option<&str>, message: String| {
        let level = config.level(lint);
        if level > Level::Allow {
            let place = Place {
                span: suppression.span(),
                item: String::new(),
            };
            let mut finding = Finding::new(lint, Certainty::Derived, place, message);
            finding.level = level;
            finding.subject = subject.map(str::to_owned);
            findings.push(finding);
        }
    };

    if suppression.ids.is_empty() {
        let said = &suppression.directive.text;
        // Baselines have the comment up to its first backtick.
        let subject = said.split('`').next();
        push(
            &unused_suppression::LINT,
            subject,
            format!("`{said}` is no suppression: write `allow(lint-id): reason`"),
        );
        return;
    }

    for id in &suppression.ids {
        if let Err(unknown) = crate::find(id) {
            push(
                &unused_suppression::LINT,
                Some(&unknown.id),
                unknown.to_string(),
            );
        }
    }

    if suppression.reason.is_empty() {
        push(
            &suppression_without_reason::LINT,
            None,
            "this suppression gives no reason after a colon".to_owned(),
        );
    } else if !suppression.used
        && suppression
            .ids
            .iter()
            .all(|id| crate::find(id).is_ok_and(|lint| config.level(lint) > Level::Allow))
    {
        push(
            &unused_suppression::LINT,
            None,
            "this suppression suppresses nothing".to_owned(),
        );
    }
}
