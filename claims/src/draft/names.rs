//! Chooses short symbols that name exactly one function or lock in every state of a workspace.

use crate::Symbol;
use crate::base::analysis::Analysis;
use crate::manifest::subject;

/// The states of a workspace in which a symbol must be unambiguous.
pub(super) struct Names<'a, 'w>(pub(super) &'a [Analysis<'w>]);

impl Names<'_, '_> {
    /// Returns the symbol of the function at `path`, unless a state has none or several there.
    pub(super) fn function(&self, path: &str) -> Option<Symbol> {
        let is_exact = |pattern: &String| {
            self.0.iter().all(|state| {
                matches!(state.workspace.find_functions(pattern)[..], [only] if *only.path == *path)
            })
        };
        let pattern = patterns(path).find(is_exact)?;
        Some(Symbol {
            pattern,
            matches: 1,
        })
    }

    /// Returns the symbol of a lock class, unless a state has none or several of that name.
    pub(super) fn lock(&self, class: &str) -> Option<String> {
        patterns(class).find(|pattern| {
            let mut states = self.0.iter();
            states.all(|state| subject::lock(state, pattern).is_ok())
        })
    }
}

/// Returns the suffixes of `path` that have at least two segments, shortest first, and then the
/// path from the crate's root.
fn patterns(path: &str) -> impl Iterator<Item = String> {
    let suffixes = path.rmatch_indices("::").skip(1);
    let suffixes = suffixes.map(|(at, separator)| &path[at + separator.len()..]);
    let from_root = path
        .split_once("::")
        .map(|(_, rest)| format!("crate::{rest}"));
    let all = suffixes.chain([path]).map(str::to_owned).chain(from_root);
    all.filter(|pattern| !pattern.contains('*'))
}
