//! The signatures and attributes of functions, which are decoded on demand.

use std::sync::Arc;

use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::TextRange;
use crate::syntax::ir::{FnDef, Item, ItemKind, Name};

/// Returns the arguments of the attribute `name` on the function of `body`, without white space.
#[must_use]
pub fn attribute_args(workspace: &Workspace, body: BodyId, name: &str) -> Vec<Name> {
    let attrs = workspace
        .item_of(body)
        .into_iter()
        .flat_map(|item| item.attrs);
    attrs
        .filter(|attr| attr.name == name)
        .flat_map(|attr| attr.args)
        .collect()
}

/// Returns `true` if an `allow` or `expect` on or in the function of `body` names a lint of the
/// compiler or of clippy.
#[must_use]
pub fn allows_lint(workspace: &Workspace, body: BodyId, lint: &str) -> bool {
    workspace
        .function_of(body)
        .is_some_and(|def| def.allowed_lints.iter().any(|name| name == lint))
}

impl Workspace {
    /// Returns the definition of the function that contains `body`. Returns `None` if the function
    /// comes from a macro that is defined elsewhere.
    pub(crate) fn function_of(&self, body: BodyId) -> Option<Arc<FnDef>> {
        self.declarations
            .get(body.function, || match self.item_of(body)?.kind {
                ItemKind::Fn(def) => Some(def),
                _ => None,
            })
    }

    fn item_of(&self, body: BodyId) -> Option<Item> {
        let function = self.body(BodyId::of(body.function)).span;
        function_at(&self.sources.file(function.file).items(), function.range).cloned()
    }
}

fn function_at(items: &[Item], range: TextRange) -> Option<&Item> {
    items.iter().find_map(|item| match item.kind {
        ItemKind::Fn(_) => (item.range.plain() == range).then_some(item),
        _ => function_at(item.members(), range),
    })
}
