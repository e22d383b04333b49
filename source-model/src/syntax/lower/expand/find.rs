//! Resolves a macro call to its `macro_rules!` definition.

use std::sync::Arc;

use super::Expander;
use crate::base::span::TextRange;
use crate::syntax::ir::Name;
use crate::syntax::lower::types::name_of;
use crate::syntax::macros::{Definition, Reachable};

/// Macros of the standard library and common crates, whose arguments are parsed by their known
/// syntax. A call with such a name never resolves to a definition in another file.
const WELL_KNOWN: &[&str] = &[
    "assert",
    "assert_eq",
    "assert_ne",
    "bail",
    "cfg_if",
    "cfg_select",
    "column",
    "concat",
    "dbg",
    "debug",
    "debug_assert",
    "debug_assert_eq",
    "debug_assert_ne",
    "ensure",
    "env",
    "eprint",
    "eprintln",
    "error",
    "file",
    "format",
    "format_args",
    "include",
    "include_bytes",
    "include_str",
    "info",
    "join",
    "json",
    "lazy_static",
    "line",
    "matches",
    "module_path",
    "option_env",
    "panic",
    "pin",
    "pin_project",
    "print",
    "println",
    "quote",
    "ready",
    "select",
    "select_biased",
    "smallvec",
    "stringify",
    "thread_local",
    "todo",
    "trace",
    "try_join",
    "unimplemented",
    "unreachable",
    "vec",
    "warn",
    "write",
    "writeln",
];

/// A macro definition and its relation to the calling file.
pub(super) struct Found {
    pub(super) definition: Arc<Definition>,
    /// The crate that `$crate` refers to, or `None` for the calling file's crate.
    pub(super) krate: Option<Name>,
    /// `true` if the definition is in the calling file.
    pub(super) is_own: bool,
    /// The definition that applies where the `cfg` of this one is false.
    pub(super) otherwise: Option<Arc<Definition>>,
}

impl Expander {
    /// Returns `true` if any known definition has the name of the called macro.
    pub(super) fn has_name_of(&self, call: &syn::Macro) -> bool {
        let Some(last) = call.path.segments.last() else {
            return false;
        };
        let is_own = || {
            self.macros
                .own
                .iter()
                .any(|definition| last.ident == definition.name.as_str())
        };
        self.has_macros() && (is_own() || self.macros.others.contains_key(&name_of(&last.ident)))
    }

    /// Returns the definition of the called macro, if it is unambiguous. `site` is the call's
    /// location in the file. For a call inside an expansion, it is the location of the outermost
    /// call.
    pub(super) fn find(&self, call: &syn::Macro, site: TextRange) -> Option<Found> {
        let mut path: Vec<Name> = call
            .path
            .segments
            .iter()
            .map(|segment| name_of(&segment.ident))
            .collect();
        let name = path.pop()?;
        let found = match path.first() {
            None => self.find_plain(name, site),
            Some(first) if matches!(first.as_str(), "crate" | "self" | "super") => {
                self.find_in(name, None)
            }
            Some(first) if self.macros.library == Some(*first) => self.find_in(name, None),
            Some(first) => self.find_in(name, Some(*first)),
        }?;
        // A wrapper calls its namesake in another crate as `$crate::reexported::name!`.
        let is_wrapper = path.len() > 1
            && !found.definition.is_reexported
            && self.within.as_ref().is_some_and(|outer| outer.name == name);
        (!is_wrapper).then_some(found)
    }

    fn find_plain(&self, name: Name, site: TextRange) -> Option<Found> {
        let in_scope: Vec<_> = self
            .macros
            .own
            .iter()
            .filter(|definition| {
                definition.name == name
                    && definition.scope.start <= site.start
                    && site.start <= definition.scope.end
            })
            .collect();
        if let Some(last) = in_scope.last() {
            let otherwise = Some(in_scope[0])
                .filter(|first| in_scope.len() == 2 && first.complements(last))
                .cloned();
            let is_sure = in_scope.len() == 1
                || otherwise.is_some()
                || in_scope
                    .iter()
                    .all(|definition| definition.predicates.is_empty());
            return is_sure.then(|| Found {
                definition: Arc::clone(last),
                krate: None,
                is_own: true,
                otherwise,
            });
        }
        if WELL_KNOWN.contains(&name.as_str()) {
            return None;
        }
        let within = self.within.as_ref().and_then(|within| within.krate);
        if let Some(import) = self
            .imports
            .iter()
            .find(|import| !import.glob && import.alias == name)
        {
            // Renamed imports are not followed.
            if import.path.last() != Some(&name) {
                return None;
            }
            return match import.path.first().copied() {
                Some(first) if matches!(first.as_str(), "crate" | "self" | "super") => {
                    self.find_in(name, None)
                }
                first if self.macros.library.is_some() && first == self.macros.library => {
                    self.find_in(name, None)
                }
                // A workspace crate may re-export the macro from another workspace crate.
                Some(first) => self
                    .find_in(name, Some(first))
                    .or_else(|| self.find_reexported(name, first)),
                None => None,
            };
        }
        let own = self.find_in(name, None);
        own.or_else(|| within.and_then(|krate| self.find_in(name, Some(krate))))
            .or_else(|| self.find_glob_imported(name))
    }

    /// Returns the macro called `name` in the crate `krate`, if it is unique. `None` means the
    /// calling crate.
    fn find_in(&self, name: Name, krate: Option<Name>) -> Option<Found> {
        let own = self
            .macros
            .own
            .iter()
            .filter(|definition| krate.is_none() && definition.name == name);
        let own = own.filter(|definition| {
            definition.is_exported || definition.is_reexported || definition.is_file_scoped
        });
        let own = own.map(|definition| Found {
            definition: Arc::clone(definition),
            krate: None,
            is_own: true,
            otherwise: None,
        });
        let others = self
            .others(name)
            .filter(|other| other.krate == krate)
            .map(found);
        only(own.chain(others))
    }

    /// Returns a definition that the workspace crate `first` re-exports from another crate.
    fn find_reexported(&self, name: Name, first: Name) -> Option<Found> {
        let is_workspace = self.macros.externs.contains(&first);
        only(
            self.others(name)
                .filter(|other| is_workspace && other.krate.is_some())
                .map(found),
        )
    }

    /// Returns a definition that is in scope through a glob import or `#[macro_use]`.
    fn find_glob_imported(&self, name: Name) -> Option<Found> {
        let is_glob = |krate: Name| {
            self.imports
                .iter()
                .any(|import| import.glob && import.path.first() == Some(&krate))
        };
        only(
            self.others(name)
                .filter(|other| other.needs_no_import || other.krate.is_some_and(is_glob))
                .map(found),
        )
    }

    fn others(&self, name: Name) -> impl Iterator<Item = &Reachable> {
        self.macros.others.get(&name).into_iter().flatten()
    }
}

fn found(other: &Reachable) -> Found {
    Found {
        definition: Arc::clone(&other.definition),
        krate: other.krate,
        is_own: false,
        otherwise: None,
    }
}

/// Returns the only definition, or the first if all have the same text. Two of the calling crate
/// may differ, if a `cfg` chooses between them.
fn only(mut all: impl Iterator<Item = Found>) -> Option<Found> {
    let first = all.next()?;
    match &Vec::from_iter(all.map(|other| other.definition))[..] {
        others
            if others
                .iter()
                .all(|other| other.text == first.definition.text) =>
        {
            Some(first)
        }
        [other] if first.krate.is_none() && other.complements(&first.definition) => Some(Found {
            otherwise: Some(Arc::clone(other)),
            ..first
        }),
        _ => None,
    }
}
