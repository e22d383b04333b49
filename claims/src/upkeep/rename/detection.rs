//! Finds the new names of the items that a manifest names and today's source lacks.

use std::collections::BTreeSet;

use super::relocation::{Relocation, has_code_of, meant_functions, relocate};
use super::rewriting::{Content, is_operation, strings};
use super::{Rename, SourceNames, is_capitalised};
use crate::UndoEdit;
use crate::base::analysis::Analysis;
use crate::base::callee::bare_name;
use crate::base::nearest::last_two_segments;
use crate::base::words::{Comparison, paths, words};
use crate::internal::Manifest;

/// The old and new code from which renames are inferred.
struct Detection<'a> {
    today: &'a SourceNames<'a>,
    earlier: Option<&'a SourceNames<'a>>,
    edits: Vec<&'a UndoEdit>,
    comparison: Comparison,
    /// The names in the manifest's checks and old code. None of them is a new name.
    taken: BTreeSet<&'a str>,
}

impl SourceNames<'_> {
    /// Returns the renames that `manifest`, whose text is `text`, has missed, in the order in which
    /// they apply. Today's source is compared with `earlier`, or else with the manifest's old code.
    #[must_use]
    pub fn renames(
        &self,
        (manifest, text): (&Manifest, &str),
        earlier: Option<&SourceNames<'_>>,
    ) -> Vec<Rename> {
        let strings = strings(text);
        let named = strings
            .iter()
            .filter(|string| string.content == Content::Names);
        let named = named
            .flat_map(|string| paths(&string.value))
            .filter(|path| !is_operation(*path));
        let named = BTreeSet::from_iter(named.map(|path| path.text));

        let bugs = manifest.claims.iter().flat_map(|claim| &claim.bugs);
        let edits = Vec::from_iter(
            bugs.filter_map(|bug| bug.by.undo())
                .flat_map(|undo| &undo.edits),
        );
        let known = BTreeSet::from_iter(edits.iter().flat_map(|edit| edit.code.known_lines()));
        let old_lines = earlier.map_or(&known, |earlier| &earlier.lines);
        let detection = Detection {
            today: self,
            earlier,
            comparison: Comparison::of(old_lines.iter().copied(), self.lines.iter().copied()),
            taken: named
                .iter()
                .chain(&known)
                .flat_map(|text| words(text))
                .collect(),
            edits,
        };

        let mut renames = detection.moves(manifest);
        // A method of a renamed type has not moved.
        renames.retain(|moved| self.has(&moved.old) || detection.renames_of(&moved.old).is_empty());
        for path in named {
            let was_there = earlier.is_none_or(|earlier| earlier.has(path));
            if was_there && !self.has(path) && renames.iter().all(|known| known.old != path) {
                let mut found = detection.renames_of(path);
                found.retain(|rename| !renames.contains(rename));
                renames.extend(found);
            }
        }

        // Old code may use items that no check names.
        let code = strings
            .iter()
            .filter(|string| string.content == Content::Code);
        for old in BTreeSet::from_iter(code.flat_map(|string| words(&string.value))) {
            for path in earlier
                .iter()
                .flat_map(|earlier| earlier.items_called(old))
                .filter(|path| !self.has(path))
            {
                renames.extend(detection.renames_of(&path));
            }
        }
        renames
    }

    /// Returns the short paths of the functions, locks and types that have this name.
    fn items_called(&self, name: &str) -> BTreeSet<String> {
        let functions = self
            .workspace
            .find_functions(name)
            .into_iter()
            .map(|function| function.path.as_str());
        let locks = self
            .locks
            .iter()
            .map(String::as_str)
            .filter(|lock| bare_name(lock) == name);
        let other = (is_capitalised(name) && self.has(name)).then_some(name);
        functions
            .chain(locks)
            .chain(other)
            .map(|path| last_two_segments(path).to_owned())
            .collect()
    }
}

impl Detection<'_> {
    /// Returns the functions and locks that have moved, or gained a namesake.
    fn moves(&self, manifest: &Manifest) -> Vec<Rename> {
        let workspace = self.today.workspace;
        let analysis = Analysis::of(workspace, None);
        let mut moves = BTreeSet::from_iter(
            manifest
                .claims
                .iter()
                .flat_map(|claim| relocate(&analysis, &mut claim.clone())),
        );
        for edit in &self.edits {
            if let Some(symbol) = edit
                .function
                .as_ref()
                .filter(|symbol| !self.today.has(symbol))
                && let [only] = meant_functions(workspace, symbol, &[edit])[..]
            {
                moves.insert(Relocation {
                    written: symbol.clone(),
                    found: only.path.to_string(),
                });
            }
        }
        moves
            .into_iter()
            .map(
                |Relocation {
                     written: old,
                     found: new,
                 }| Rename { old, new },
            )
            .collect()
    }

    /// Returns the rename of a path's type, and then that of its last name.
    fn renames_of(&self, path: &str) -> Vec<Rename> {
        let (mut renames, name) = (Vec::new(), bare_name(path));
        let mut prefix = path.strip_suffix(name).unwrap_or_default().to_owned();
        let owner = path
            .rsplit("::")
            .nth(1)
            .filter(|owner| is_capitalised(owner) && !self.today.has(owner));
        if let Some((old, new)) = owner.and_then(|owner| Some((owner, self.new_type(owner, path)?)))
        {
            prefix = prefix.replace(&format!("{old}::"), &format!("{new}::"));
            renames.push(Rename {
                old: old.to_owned(),
                new,
            });
        }

        let old = format!("{prefix}{name}");
        // Without history, a bare name that is still in use may be a library's.
        let is_foreign =
            prefix.is_empty() && self.earlier.is_none() && self.today.words.contains(name);
        if self.today.has(&old) || is_foreign {
            return renames;
        }
        let is_possible = |new: &str| {
            let new = format!("{prefix}{new}");
            self.is_new(&new) && !self.has_other_code(path, &new)
        };
        let new = self.comparison.successor(name, is_possible).or_else(|| {
            only(
                self.lookalikes(path, &format!("{prefix}*"))
                    .map(bare_name)
                    .filter(|new| is_possible(new)),
            )
        });
        renames.extend(new.map(|new| Rename {
            old,
            new: prefix + &new,
        }));
        renames
    }

    fn new_type(&self, old: &str, member: &str) -> Option<String> {
        let is_possible = |new: &str| is_capitalised(new) && self.is_new(new);
        self.comparison.successor(old, is_possible).or_else(|| {
            let methods = self.lookalikes(member, bare_name(member));
            only(
                methods
                    .filter_map(|path| path.rsplit("::").nth(1))
                    .filter(|new| is_possible(new)),
            )
        })
    }

    /// Returns `true` if `old` was a function, and shares less than half of all names with `new`.
    fn has_other_code(&self, old: &str, new: &str) -> bool {
        let code = |version: &SourceNames<'_>, symbol| {
            let functions = version.workspace.find_functions(symbol).into_iter();
            String::from_iter(
                functions.map(|function| version.workspace.digest_text(function.span)),
            )
        };
        let texts = [
            self.earlier
                .map(|earlier| code(earlier, old))
                .unwrap_or_default(),
            code(self.today, new),
        ];
        let [old, new] = texts
            .each_ref()
            .map(|text| BTreeSet::from_iter(words(text)));
        !old.is_empty() && 2 * old.intersection(&new).count() < old.union(&new).count()
    }

    fn is_new(&self, path: &str) -> bool {
        self.today.has(path)
            && !self
                .earlier
                .map_or(self.taken.contains(bare_name(path)), |earlier| {
                    earlier.has(path)
                })
    }

    /// Returns the paths of the functions that match `pattern` and have the code of `symbol`.
    fn lookalikes(&self, symbol: &str, pattern: &str) -> impl Iterator<Item = &str> {
        let workspace = self.today.workspace;
        let mut functions = workspace.find_functions(pattern);
        functions.retain(|function| {
            let mut edits = self
                .edits
                .iter()
                .filter(|edit| edit.function.as_deref() == Some(symbol));
            edits.any(|edit| has_code_of(workspace.text(function.span), edit))
        });
        functions.into_iter().map(|function| function.path.as_str())
    }
}

fn only<'a>(mut names: impl Iterator<Item = &'a str>) -> Option<String> {
    names
        .next()
        .filter(|_| names.next().is_none())
        .map(str::to_owned)
}
