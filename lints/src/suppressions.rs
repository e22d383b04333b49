//! Suppression comments, written as `// interlock: allow(id): reason` on a line or an item.

use interlock_source::{Directive, FileId, Span, Workspace};

use crate::finding::{Certainty, Finding, Level, Place};
use crate::rules::{suppression_without_reason, unused_suppression};
use crate::{Config, Lint, Report};

/// A parsed suppression comment.
struct Suppression<'a> {
    file: FileId,
    directive: &'a Directive,
    ids: Vec<String>,
    reason: String,
    used: bool,
}

/// Splits findings into active and suppressed ones, and reports faulty suppression comments.
pub(crate) fn apply(workspace: &Workspace, config: &Config, findings: Vec<Finding>) -> Report {
    let mut suppressions = all(workspace);
    let mut report = Report::default();
    for finding in findings {
        let mut reason_at = |at: Span| {
            let first = suppressions.partition_point(|own| own.file < at.file);
            let mut of_file = suppressions[first..]
                .iter_mut()
                .take_while(|own| own.file == at.file);
            let found = of_file.find(|own| covers(own, finding.lint, at))?;
            found.used = true;
            Some(found.reason.clone())
        };
        // A comment at a further holder of a cycle takes effect once the others are accepted too.
        for step in finding.steps.iter().filter(|step| step.is_further_holder()) {
            reason_at(step.place.span);
        }
        let spans = holder_spans(&finding)
            .into_iter()
            .chain([finding.primary.span]);
        match Vec::from_iter(spans.filter_map(reason_at)).pop() {
            Some(reason) => report.suppressed.push((finding, reason)),
            None => report.findings.push(finding),
        }
    }
    for suppression in &suppressions {
        report_faults(suppression, config, &mut report.findings);
    }
    report
}

/// Returns the locations at which the holders of a finding get their guards, and make the calls that
/// lead on.
pub(crate) fn holder_spans(finding: &Finding) -> Vec<Span> {
    let steps = finding.story().0;
    let mut spans = Vec::new();
    for thread in steps
        .split_inclusive(|step| step.ends_thread())
        .filter(|_| !finding.locks.is_empty())
    {
        let calls = thread[1..]
            .iter()
            .filter(|step| step.calls() && step.item() == thread[0].item());
        spans.extend(thread[..1].iter().chain(calls).map(|step| step.place.span));
    }
    spans
}

/// Returns the comment that suppresses a finding.
pub(crate) fn comment_of(workspace: &Workspace, finding: &Finding) -> Option<Span> {
    let spans = holder_spans(finding)
        .into_iter()
        .chain([finding.primary.span]);
    spans
        .rev()
        .find_map(|at| comment_for(workspace, finding.lint, at))
}

/// Returns `true` if a comment suppresses `lint` at the span `at`.
pub(crate) fn is_allowed(workspace: &Workspace, lint: &Lint, at: Span) -> bool {
    comment_for(workspace, lint, at).is_some()
}

/// Returns the first comment that suppresses `lint` at the span `at`.
fn comment_for(workspace: &Workspace, lint: &Lint, at: Span) -> Option<Span> {
    let found = in_file(workspace, at.file).find(|suppression| covers(suppression, lint, at))?;
    Some(Span {
        file: found.file,
        range: found.directive.range,
    })
}

fn all(workspace: &Workspace) -> Vec<Suppression<'_>> {
    let files =
        (0..workspace.files().len()).map(|at| FileId(u32::try_from(at).unwrap_or(u32::MAX)));
    files.flat_map(|file| in_file(workspace, file)).collect()
}

fn in_file(workspace: &Workspace, file: FileId) -> impl Iterator<Item = Suppression<'_>> {
    workspace
        .file(file)
        .outline
        .directives
        .iter()
        .map(move |directive| {
            let (ids, reason) = read(&directive.text);
            Suppression {
                file,
                directive,
                ids,
                reason,
                used: false,
            }
        })
}

/// Parses `allow(a, b): reason` into ids and reason. Returns no ids if the text has another form.
fn read(text: &str) -> (Vec<String>, String) {
    let allowed = text
        .split_once('(')
        .filter(|(word, _)| word.trim().eq_ignore_ascii_case("allow"));
    let Some((ids, rest)) = allowed.and_then(|(_, rest)| rest.split_once(')')) else {
        return (Vec::new(), String::new());
    };
    let ids = ids
        .split(',')
        .map(crate::normalised_id)
        .filter(|id| !id.is_empty())
        .collect();
    let reason = rest
        .trim_start()
        .strip_prefix(':')
        .map(str::trim)
        .unwrap_or_default();
    (ids, reason.to_owned())
}

fn covers(suppression: &Suppression<'_>, lint: &Lint, at: Span) -> bool {
    let names_it = suppression.ids.iter().any(|id| id == lint.id);
    let in_place = suppression.directive.line == at.range.start.line
        || suppression
            .directive
            .item
            .is_some_and(|item| item.contains(at.range));
    suppression.file == at.file && names_it && in_place && !suppression.reason.is_empty()
}

fn report_faults(suppression: &Suppression<'_>, config: &Config, findings: &mut Vec<Finding>) {
    let mut push = |lint: &'static Lint, message: String| {
        let level = config.level(lint);
        if level > Level::Allow {
            let place = Place {
                span: Span {
                    file: suppression.file,
                    range: suppression.directive.range,
                },
                item: String::new(),
            };
            let mut finding = Finding::new(lint, Certainty::Derived, place, message);
            finding.level = level;
            findings.push(finding);
        }
    };

    if suppression.ids.is_empty() {
        let said = &suppression.directive.text;
        push(
            &unused_suppression::LINT,
            format!("`{said}` is no suppression: write `allow(lint-id): reason`"),
        );
        return;
    }

    for id in &suppression.ids {
        if let Err(unknown) = crate::find(id) {
            push(&unused_suppression::LINT, unknown.to_string());
        }
    }

    if suppression.reason.is_empty() {
        push(
            &suppression_without_reason::LINT,
            "this suppression gives no reason".to_owned(),
        );
    } else if !suppression.used
        && suppression
            .ids
            .iter()
            .all(|id| crate::find(id).is_ok_and(|lint| config.level(lint) > Level::Allow))
    {
        push(
            &unused_suppression::LINT,
            "this suppression suppresses nothing".to_owned(),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::read;

    #[test]
    fn ids_and_reason_are_read() {
        let (ids, reason) = read("allow(a, b): because");
        assert_eq!(
            (ids, reason.as_str()),
            (vec!["a".to_owned(), "b".to_owned()], "because")
        );
        assert_eq!(read("allow(a)").1, "");
        assert!(read("deny(a)").0.is_empty());
    }
}
