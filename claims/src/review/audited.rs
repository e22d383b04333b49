//! Finds the edits of functions that an audited fix has changed, or that a claim is about.

use std::collections::BTreeSet;

use interlock_lints::Level;
use interlock_lints::internal::Finding;
use interlock_source::{Function, Workspace};

use super::{ReviewItem, ReviewTopic};
use crate::Place;
use crate::base::analysis::LintGroup;
use crate::base::nearest::last_two_segments;
use crate::controls::watch::WatchState;
use crate::events::difference::{ChangedPlace, FunctionChange};
use crate::manifest::{Manifest, Terms};
use crate::verdict::symbol_record::patterns;

/// An audit that is kept beside the reviewed code.
pub struct SavedAudit {
    /// The path by which a command names the audit.
    pub path: String,
    /// Its manifest.
    pub manifest: Manifest,
    /// The fix and the bugs that the manifest describes.
    pub terms: Terms,
}

/// Returns an item for each changed function and each audit that it belongs to.
pub(super) fn items(
    (before, after): (&Workspace, &Workspace),
    functions: &[FunctionChange<'_>],
    audits: &[SavedAudit],
) -> Vec<ReviewItem> {
    let mut items = Vec::new();
    for function in functions {
        let Some(old) = function.before else { continue };
        let (at, verb) = match function.after {
            Some(new) => (ChangedPlace::New(Place::of_function(after, new)), "edits"),
            None => (
                ChangedPlace::Old(Place::of_function(before, old)),
                "removes",
            ),
        };
        for audit in audits {
            if let Some(role) = audit.role_of(before, old) {
                let (name, path) = (last_two_segments(&old.path), &audit.path);
                let text = format!("this change {verb} `{name}`, which {role} (`{path}`)");
                items.push(ReviewItem::new(ReviewTopic::AuditedFix, &at, text));
            }
        }
    }
    items
}

/// Returns the paths of the functions that had a bug: those of the `removed` warnings, and of the audits' claims.
pub(super) fn fixed_functions(
    workspace: &Workspace,
    removed: &[Finding],
    audits: &[SavedAudit],
) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    // A guard that was held too long is not fixed by a step that siblings could lack.
    let needs_step =
        |it: &&Finding| it.level >= Level::Warn && LintGroup::of(it.lint) != LintGroup::Guards;
    for finding in removed.iter().filter(needs_step) {
        let steps = finding.steps.iter().map(|step| &step.place);
        paths.extend(
            steps
                .chain([&finding.primary])
                .map(|place| place.item.clone()),
        );
    }
    for claim in audits.iter().flat_map(|audit| &audit.manifest.claims) {
        let edits = claim
            .bugs
            .iter()
            .filter_map(|bug| bug.by.undo())
            .flat_map(|undo| {
                undo.pieces
                    .iter()
                    .chain(undo.edits.iter().flat_map(|edit| &edit.function))
            });
        let functions = patterns(claim)
            .chain(edits)
            .flat_map(|symbol| workspace.find_functions(symbol));
        paths.extend(functions.map(|function| function.path.to_string()));
    }
    paths
}

impl SavedAudit {
    /// Says what a function of the old version is to the audit, as the rest of a sentence.
    fn role_of(&self, workspace: &Workspace, function: &Function) -> Option<String> {
        let name = crate::base::callee::bare_name(&function.path);
        let fix = self.terms.fix.as_ref();
        let watch = fix.into_iter().flat_map(|fix| &fix.watches).find(|watch| {
            watch.function.ends_with(name) && watch.functions(workspace).contains(&function)
        });
        // The reviewed change may be that very fix, together with its audit.
        if watch.is_some_and(|watch| watch.state_of(workspace, function) == WatchState::OldCode) {
            return None;
        }

        let claim = self.manifest.claims.iter().find(|claim| {
            let stored = claim.bugs.iter().filter_map(|bug| bug.by.undo());
            let mut symbols = patterns(claim).chain(stored.flat_map(|undo| &undo.pieces));
            symbols.any(|symbol| workspace.find_functions(symbol).contains(&function))
        });
        let subject = fix.and_then(|fix| fix.message.as_ref()?.lines().next());
        match (subject, claim, watch) {
            (Some(subject), _, Some(_)) => Some(format!("is a part of the fix \"{subject}\"")),
            (_, Some(claim), _) => Some(format!("the claim \"{}\" is about", claim.title)),
            (None, None, Some(watch)) if watch.fails => {
                Some("an audited fix has changed".to_owned())
            }
            _ => None,
        }
    }
}
