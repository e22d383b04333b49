//! Caps the number of findings per lock. Only generated code repeats the same mistake in a thousand
//! functions.

use std::collections::{BTreeMap, BTreeSet};

use crate::Certainty;
use crate::findings::finding::Finding;

/// The maximum number of functions that one lint reports for the same locks.
const MAX_FUNCTIONS: usize = 64;

/// The functions that hold one set of locks, split into reported and omitted ones.
#[derive(Default)]
struct Holders {
    reported: BTreeSet<String>,
    others: BTreeSet<String>,
}

/// Limits the findings for each lint and set of locks to `MAX_FUNCTIONS` functions. Findings that
/// are not `assumed` are kept first. Also returns notes that count the omitted functions.
pub(crate) fn cut(mut findings: Vec<Finding>) -> (Vec<Finding>, Vec<String>) {
    let of_lints: BTreeSet<String> = findings
        .iter_mut()
        .filter_map(|finding| finding.coverage_note.take())
        .collect();

    let mut holders: BTreeMap<(&str, Vec<String>), Holders> = BTreeMap::new();
    let is_assumed = |finding: &&Finding| matches!(finding.certainty, Certainty::Assumed(_));
    let certain = findings.iter().filter(|finding| !is_assumed(finding));
    for finding in certain.chain(findings.iter().filter(is_assumed)) {
        holders
            .entry(key(finding))
            .or_default()
            .add(holder(finding));
    }

    let is_reported = |finding: &Finding| {
        finding.locks.is_empty() || holders[&key(finding)].reported.contains(holder(finding))
    };
    let kept = findings.into_iter().filter(is_reported).collect();

    let cut = holders
        .iter()
        .filter(|((_, locks), holders)| !locks.is_empty() && !holders.others.is_empty());
    let notes = cut.map(|((lint, locks), holders)| {
        let (n_told, n_others) = (holders.reported.len(), holders.others.len());
        format!(
            "`{lint}` reports {n_told} functions that hold `{}`, and leaves out {n_others} others",
            locks.join("`, `")
        )
    });
    (kept, notes.chain(of_lints).collect())
}

impl Holders {
    fn add(&mut self, function: &str) {
        let is_reported = self.reported.len() < MAX_FUNCTIONS || self.reported.contains(function);
        let functions = if is_reported {
            &mut self.reported
        } else {
            &mut self.others
        };
        functions.insert(function.to_owned());
    }
}

fn key(finding: &Finding) -> (&'static str, Vec<String>) {
    (finding.lint.id, finding.locks.clone())
}

/// Returns the path of the function that holds the finding's locks.
fn holder(finding: &Finding) -> &str {
    finding
        .steps
        .first()
        .map_or(&finding.primary.item, |step| &step.place.item)
}
