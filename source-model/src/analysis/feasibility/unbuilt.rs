//! Finds the variants of the workspace's enums that nothing builds.

use super::Feasibility;
use crate::analysis::typed::{NodeKind, Trees};
use crate::analysis::workspace::Workspace;
use crate::base::names::Name;
use crate::syntax::ir::{Item, ItemKind};
use crate::syntax::walk::all_items;

/// The derives that make no value, except as a copy.
const PASSIVE_DERIVES: [&str; 9] = [
    "Clone",
    "Copy",
    "Debug",
    "Eq",
    "Hash",
    "Ord",
    "PartialEq",
    "PartialOrd",
    "Serialize",
];

/// Decides whether a value can be the variant of this name.
pub(super) fn can_be_built(trees: &Trees<'_>, variant: &'static str) -> Feasibility {
    let workspace = trees.workspace();
    match variant {
        "Err" | "None" | "Ok" | "Some" | "false" | "true" => Feasibility::Possible,
        _ => workspace.usage.variants.get(variant, || {
            unbuilt(workspace, variant).unwrap_or(Feasibility::Possible)
        }),
    }
}

/// Returns the verdict on a variant whose name occurs only in its declaration and in patterns.
fn unbuilt(workspace: &Workspace, variant: &'static str) -> Option<Feasibility> {
    let (mut verdict, mut enums, mut qualifiers) = (None, vec![Name::from("Self")], Vec::new());
    for (file_idx, tokens) in workspace.tokens_of_files_with(variant) {
        // Constants, unread macros and disabled code have only tokens.
        let n_mentions = tokens.filter(|token| *token == variant).count();
        if n_mentions == 0 {
            continue;
        }

        let functions = workspace
            .functions()
            .iter()
            .filter(|function| function.span.file.0 as usize == file_idx);
        let mut n_explained = 0;
        for tree in functions.filter_map(|function| workspace.tree(function.bodies[0])) {
            for node in tree
                .root()
                .expr()
                .descendants()
                .filter(|node| node.ident() == variant)
            {
                (node.kind() == NodeKind::Pattern).then(|| n_explained += 1)?;
                qualifiers.push(*node.segments().iter().nth_back(1)?);
            }
        }
        for item in all_items(&workspace.files()[file_idx].items()) {
            if matches!(&item.kind, ItemKind::Enum(def) if def.variants.iter().any(|own| own.name == variant))
                && is_passive(item)
            {
                n_explained += 1;
                enums.push(item.name);
                verdict = verdict.max(Some(if item.is_public {
                    Feasibility::Unbuilt(variant)
                } else {
                    Feasibility::Impossible
                }));
            }
        }
        if n_explained != n_mentions {
            return None;
        }
    }

    // A pattern may name a variant of another crate's enum.
    verdict.filter(|_| qualifiers.iter().all(|name| enums.contains(name)))
}

fn is_passive(item: &Item) -> bool {
    item.attrs.iter().all(|attr| {
        attr.name == "derive"
            && attr
                .args
                .iter()
                .all(|name| PASSIVE_DERIVES.contains(&name.as_str()))
    })
}
