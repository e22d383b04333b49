//! Parses suppression comments, and decides which locations each one covers.

use interlock_source::{Directive, FileId, Span, Workspace};

use crate::Lint;
use crate::findings::finding::Finding;

/// A parsed suppression comment.
pub(crate) struct Suppression<'a> {
    pub(crate) file: FileId,
    pub(crate) directive: &'a Directive,
    pub(crate) ids: Vec<String>,
    pub(crate) reason: String,
    pub(crate) used: bool,
}

impl Suppression<'_> {
    pub(crate) fn span(&self) -> Span {
        Span {
            file: self.file,
            range: self.directive.range,
        }
    }
}

/// Returns, for each thread of a finding, the locations at which its holder gets the guard and
/// makes the calls that lead on.
pub(crate) fn holder_spans(finding: &Finding) -> impl Iterator<Item = Vec<Span>> + use<> {
    let steps = finding.story().0;
    let threads = steps.split_inclusive(|step| step.ends_thread());
    let spans = threads.filter(|_| !finding.locks.is_empty()).map(|thread| {
        let calls = thread[1..]
            .iter()
            .filter(|step| step.calls() && step.item() == thread[0].item());
        thread[..1]
            .iter()
            .chain(calls)
            .map(|step| step.place.span)
            .collect()
    });
    Vec::from_iter(spans).into_iter()
}

/// Returns `true` if a comment for `lint` covers the span `at`.
pub(crate) fn is_allowed(workspace: &Workspace, lint: &Lint, at: Span) -> bool {
    in_file(workspace, at.file).any(|suppression| covers(&suppression, lint, at))
}

pub(crate) fn in_file(
    workspace: &Workspace,
    file: FileId,
) -> impl Iterator<Item = Suppression<'_>> {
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

pub(crate) fn covers(suppression: &Suppression<'_>, lint: &Lint, at: Span) -> bool {
    let names_it = suppression.ids.iter().any(|id| id == lint.id);
    let in_place = suppression.directive.line == at.range.start.line
        || suppression
            .directive
            .item
            .is_some_and(|item| item.contains(at.range));
    suppression.file == at.file && names_it && in_place && !suppression.reason.is_empty()
}

/// Parses `allow(a, b): reason` into ids and reason. Returns no ids if the text has another form.
pub fn read(text: &str) -> (Vec<String>, String) {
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
