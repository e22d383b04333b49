//! Lowers imports: `extern crate` items, and `use` trees, which become flat lists of leaves.

use crate::syntax::ir::{Item, ItemKind, Name, UseLeaf};
use crate::syntax::lower::items::Head;
use crate::syntax::lower::ranges::visibility_start;
use crate::syntax::lower::types::name_of;

pub(crate) fn extern_crate(import: &syn::ItemExternCrate) -> Item {
    let name = import
        .rename
        .as_ref()
        .map_or(&import.ident, |(_, rename)| rename);
    let words = [visibility_start(&import.vis)];
    let head = Head::new(
        name_of(name),
        &import.attrs,
        &words,
        import.extern_token.span,
        import.semi_token.span,
    );
    head.item(ItemKind::ExternCrate(name_of(&import.ident)))
}

/// Returns the imports of a file, including those in its inline modules.
pub(crate) fn all_leaves(items: &[syn::Item]) -> Vec<UseLeaf> {
    let mut leaves = Vec::new();
    for item in items {
        match item {
            syn::Item::Use(import) => {
                use_leaves(
                    &import.tree,
                    &mut Vec::new(),
                    import.leading_colon.is_some(),
                    &mut leaves,
                );
            }
            syn::Item::Mod(syn::ItemMod {
                content: Some((_, items)),
                ..
            }) => leaves.extend(all_leaves(items)),
            _ => {}
        }
    }
    leaves
}

pub(crate) fn use_item(import: &syn::ItemUse) -> Item {
    let mut leaves = Vec::new();
    use_leaves(
        &import.tree,
        &mut Vec::new(),
        import.leading_colon.is_some(),
        &mut leaves,
    );
    let words = [visibility_start(&import.vis)];
    let head = Head::new(
        "".into(),
        &import.attrs,
        &words,
        import.use_token.span,
        import.semi_token.span,
    );
    head.item(ItemKind::Use(leaves))
}

fn use_leaves(
    tree: &syn::UseTree,
    prefix: &mut Vec<Name>,
    absolute: bool,
    leaves: &mut Vec<UseLeaf>,
) {
    let mut leaf = |prefix: &[Name], last: Option<Name>, alias: Name, glob: bool| {
        let last = last.filter(|last| last != "self");
        let mut path = Vec::with_capacity(prefix.len() + usize::from(last.is_some()));
        path.extend(prefix.iter().cloned().chain(last));
        leaves.push(UseLeaf {
            path,
            alias,
            glob,
            absolute,
        });
    };

    match tree {
        syn::UseTree::Path(path) => {
            prefix.push(name_of(&path.ident));
            use_leaves(&path.tree, prefix, absolute, leaves);
            prefix.pop();
        }
        syn::UseTree::Name(name) => {
            let name = name_of(&name.ident);
            let alias = if name == "self" {
                prefix.last().cloned().unwrap_or_default()
            } else {
                name.clone()
            };
            leaf(prefix, Some(name), alias, false);
        }
        syn::UseTree::Rename(rename) => {
            leaf(
                prefix,
                Some(name_of(&rename.ident)),
                name_of(&rename.rename),
                false,
            );
        }
        syn::UseTree::Glob(_) => leaf(prefix, None, Name::default(), true),
        syn::UseTree::Group(group) => {
            for tree in &group.items {
                use_leaves(tree, prefix, absolute, leaves);
            }
        }
    }
}
