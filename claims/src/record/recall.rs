//! Takes the results of controls, models and tests from a record instead of running them, and
//! finds the changes that make such a result stale.
//!
//! Static checks are cheap and see changes that no digest covers, such as a new `Drop`
//! implementation, so they are never taken from a record.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{SymbolPattern, Workspace};

use super::{Changes, Record, RecordedClaim, RecordedControl};
use crate::base::built_files::file_digests;
use crate::base::digests::function_digests;
use crate::checks::outcome::Status;
use crate::internal::{ClaimResult, Verdict};
use crate::manifest::subject::symbol_of;
use crate::verdict::symbol_record::patterns;
use crate::{Claim, Copies, RestoredBug};

/// A record, compared with today's source.
pub(crate) struct Recall<'r> {
    record: &'r Record,
    /// The changes in the packages that the recorded models and tests were built from.
    built: Changes,
}

impl<'r> Recall<'r> {
    pub(crate) fn of(record: &'r Record, workspace: &Workspace) -> Recall<'r> {
        let built = record.environment.as_ref().map(|then| {
            Changes::between(&then.files, &file_digests(workspace.root(), &then.folders))
        });
        Recall {
            record,
            built: built.unwrap_or_default(),
        }
    }

    /// Returns the recorded claim, if the manifest still defines it in the same way.
    pub(crate) fn claim(&self, claim: &Claim, definition: &str) -> Option<&'r RecordedClaim> {
        self.record.claim(&claim.id).filter(|then| {
            then.definition == definition
                && then.checks.len() == claim.checks.len()
                && then.controls.len() == claim.controls.len()
        })
    }

    /// Turns a result STALE if anything that it rests on differs from the record. A static check
    /// that fails today refutes the claim, whatever was recorded.
    pub(crate) fn age(
        &self,
        result: &mut ClaimResult,
        builds: &[&Workspace],
        copies: Option<&dyn Copies>,
    ) {
        let claim = &result.claim;
        let mut checks = claim.methods.iter().zip(&result.checks);
        if checks.any(|(method, own)| !method.is_executed() && own.outcome.status == Status::Fail) {
            return;
        }

        result.changes = match self.claim(claim, &result.definition) {
            Some(then) => {
                // A function that the checks no longer visit is no change while it stays as it was.
                let paths = then.functions.keys().map(String::as_str);
                let mut today = function_digests(builds, paths);
                today.extend(result.functions.clone());
                let mut changes = Changes::between(&then.functions, &today).of_functions();
                changes.extend(
                    copies
                        .into_iter()
                        .flat_map(|own| moved_revisions(claim, then, own)),
                );
                if claim.methods.iter().any(crate::Method::is_executed) {
                    let built = self.built.of_files().into_iter();
                    changes.extend(built.map(|own| format!("in the executed source, {own}")));
                }
                changes
            }
            None if self.record.claim(&claim.id).is_some() => {
                vec!["the manifest defines the claim differently".to_owned()]
            }
            None => vec!["no result was saved for this claim".to_owned()],
        };
        if !result.changes.is_empty() {
            (result.verdict, result.confidence) = (Verdict::Stale, None);
        }
    }
}

/// Describes each control whose revision, such as a branch, names another commit than it did.
fn moved_revisions(claim: &Claim, then: &RecordedClaim, copies: &dyn Copies) -> Vec<String> {
    let moved = |(bug, control): (&RestoredBug, &RecordedControl)| {
        let (revision, _) = bug.by.commit()?;
        let is_moved = copies.commit(revision)? != *control.digest.as_ref()?;
        is_moved.then(|| format!("`{revision}` names another commit"))
    };
    claim
        .bugs
        .iter()
        .zip(&then.controls)
        .filter_map(moved)
        .collect()
}

/// Proposes a new symbol for each one that matches no function today, if exactly one function has
/// the digest that was recorded for it.
pub(crate) fn moved_symbols(
    workspace: &Workspace,
    claim: &Claim,
    then: &RecordedClaim,
) -> Vec<String> {
    let lost: BTreeSet<&String> = patterns(claim)
        .filter(|symbol| workspace.find_functions(symbol).is_empty())
        .collect();
    if lost.is_empty() {
        return Vec::new();
    }

    let paths = workspace.functions().iter().map(|own| own.path.as_str());
    let paths = paths.filter(|path| !then.functions.contains_key(*path));
    let mut by_digest: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (path, digest) in function_digests(&[workspace], paths) {
        by_digest.entry(digest).or_default().push(path);
    }

    let proposal = |symbol: &String| {
        let pattern = SymbolPattern::new(symbol);
        let (_, digest) = then.functions.iter().find(|own| pattern.matches(own.0))?;
        let [path] = by_digest.get(digest)?.as_slice() else {
            return None;
        };
        let function = workspace
            .functions()
            .iter()
            .find(|own| *own.path == **path)?;
        let file = &workspace.file(function.span.file).path;
        let new = symbol_of(workspace, function);
        Some(format!(
            "`{symbol}` seems to be `{path}` in {file} now, since its code is the same: write \
             `{new}` for it"
        ))
    };
    lost.into_iter().filter_map(proposal).collect()
}
