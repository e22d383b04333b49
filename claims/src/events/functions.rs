//! Pairs the functions and fields of two versions of a workspace, through moves and renames.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::has_field;
use interlock_source::{Function, Name, NodeKind, Span, Trees, Workspace};

use super::naming::{Renames, UNKNOWN, field_name, function_name};
use crate::base::callee::bare_name;

/// The functions outside tests that a change touches.
#[derive(Default)]
pub(super) struct ChangedFunctions<'w> {
    /// The functions that differ in more than layout and comments, before and after.
    pub(super) edited: Vec<(&'w Function, &'w Function)>,
    pub(super) added: Vec<&'w Function>,
    pub(super) removed: Vec<&'w Function>,
    pub(super) renames: Renames,
}

/// The properties by which a function is recognised again, the surest first.
const IDENTITIES: [fn(&Workspace, &Function) -> String; 5] = [
    |workspace, function| format!("{} {}", function.path, workspace.text(function.span)),
    // A method and that of a trait can have one path.
    |workspace, function| {
        let mut head = function.span;
        head.range.end = function
            .body_range
            .map_or(head.range.end, |body| body.start);
        format!("{} {}", function.path, workspace.text(head))
    },
    |_, function| function.path.to_string(),
    |_, function| function_name(&function.path).to_owned(),
    |workspace, function| {
        workspace.digest_text(Span {
            range: function.body_range.unwrap_or(function.span.range),
            ..function.span
        })
    },
];

impl<'w> ChangedFunctions<'w> {
    pub(super) fn between(before: &'w Workspace, after: &'w Workspace) -> ChangedFunctions<'w> {
        let shipped = |workspace: &'w Workspace| {
            workspace
                .functions()
                .iter()
                .filter(|function| !function.is_test)
                .collect()
        };
        let mut changed = ChangedFunctions {
            removed: shipped(before),
            added: shipped(after),
            ..ChangedFunctions::default()
        };
        for identity in IDENTITIES {
            let mut unpaired: BTreeMap<String, Vec<&Function>> = BTreeMap::new();
            for old in changed.removed.drain(..).rev() {
                unpaired.entry(identity(before, old)).or_default().push(old);
            }
            for new in std::mem::take(&mut changed.added) {
                match unpaired.get_mut(&identity(after, new)).and_then(Vec::pop) {
                    Some(old) => changed.pair((before, old), (after, new)),
                    None => changed.added.push(new),
                }
            }
            changed.removed = unpaired.into_values().flatten().collect();
            changed.removed.sort_by_key(|function| function.span);
        }
        changed
    }

    fn pair(
        &mut self,
        (before, old): (&Workspace, &'w Function),
        (after, new): (&Workspace, &'w Function),
    ) {
        if old.path != new.path {
            for name in [function_name, bare_name] {
                self.renames
                    .insert(name(&old.path).to_owned(), name(&new.path).to_owned());
            }
        }
        if before.text(old.span) != after.text(new.span)
            && before.digest_text(old.span) != after.digest_text(new.span)
        {
            self.edited.push((old, new));
        }
    }

    /// Takes a field for renamed if a function uses a new field in the place of one that is gone.
    pub(super) fn find_renamed_fields(&mut self, before: &Trees<'_>, after: &Trees<'_>) {
        for (old, new) in &self.edited {
            let gone = fields_lacking_in(after.workspace(), before, old);
            let fresh = fields_lacking_in(before.workspace(), after, new);
            for name in &gone {
                let moved = fresh
                    .iter()
                    .find(|other| bare_name(other) == bare_name(name));
                self.renames
                    .extend(moved.map(|moved| (name.clone(), moved.clone())));
            }
            if gone.len() == fresh.len() {
                for (name, other) in gone.into_iter().zip(fresh) {
                    self.renames.entry(name).or_insert(other);
                }
            }
        }
    }

    /// Returns the paths of the functions that only one version has. Their events count as their
    /// callers', so that extracting a helper changes nothing.
    pub(super) fn helpers(&self) -> BTreeSet<Name> {
        self.added
            .iter()
            .chain(&self.removed)
            .map(|function| function.path)
            .collect()
    }
}

/// Returns the fields that a function uses and the workspace `other` lacks, by their first use.
fn fields_lacking_in(other: &Workspace, trees: &Trees<'_>, function: &Function) -> Vec<String> {
    let nodes = trees
        .of(function.bodies[0])
        .into_iter()
        .flat_map(|root| root.descendants());
    let mut seen = BTreeSet::new();
    let mut names = Vec::from_iter(
        nodes
            .filter(|node| node.kind() == NodeKind::Field)
            .map(field_name),
    );
    names.retain(|name| seen.insert(name.clone()));
    names.retain(|name| {
        name.split_once("::")
            .is_some_and(|(owner, field)| owner != UNKNOWN && !has_field(other, owner, field))
    });
    names
}
