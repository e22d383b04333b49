//! The parts of a finding by which fingerprints and baselines know it.

use interlock_source::Workspace;

use crate::findings::finding::Finding;
use crate::findings::step::Step;

/// Returns the text from which a finding's fingerprint is computed. It excludes lines, columns and
/// the step that raised the level, so that unrelated edits do not change it.
pub(crate) fn identity(workspace: &Workspace, finding: &Finding) -> String {
    identity_with(finding, &workspace.digest_text(finding.primary.span))
}

pub(crate) fn identity_with(finding: &Finding, tokens: &str) -> String {
    let own = finding
        .steps
        .iter()
        .filter(|step| finding.raised_by.as_ref() != Some(*step));
    let mut items: Vec<&str> = own.map(|step| step.place.item.as_str()).collect();
    items.push(&finding.primary.item);
    items.sort_unstable();
    items.dedup();
    format!(
        "{}\n{}\n{}\n{tokens}{}",
        finding.lint.id,
        finding.locks.join(","),
        items.join(","),
        finding.fingerprint
    )
}

/// Returns the functions that identify a finding. Intermediate calls and the competing thread are
/// excluded, because unrelated changes can replace them.
pub(crate) fn functions(finding: &Finding) -> Vec<&str> {
    let mut items: Vec<&str> = holders(finding).map(Step::item).collect();
    if items.is_empty() {
        items.extend(
            finding
                .steps
                .first()
                .map(Step::item)
                .into_iter()
                .chain([finding.primary.item.as_str()]),
        );
        items.dedup();
    }
    items.retain(|item| !item.is_empty());
    items
}

pub(crate) fn holders(finding: &Finding) -> impl Iterator<Item = &Step> {
    finding
        .steps
        .iter()
        .filter(|step| step.holds() || step.is_further_holder())
}
