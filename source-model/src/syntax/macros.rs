//! The workspace's `macro_rules!` definitions as text, with their locations and the files that can
//! use them.
//!
//! A file's IR depends on its own text, and on the macros that it can use from other files. Macros
//! are collected before any file is parsed, so that each file's cache key can include them.

mod definitions;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rayon::prelude::*;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::syntax::ir::Name;
pub(crate) use definitions::{Definition, definitions};
use definitions::{MacroUses, called_names};

/// The macro definitions of a workspace.
#[derive(Clone, Debug, Default)]
pub(crate) struct Macros {
    packages: Arc<[PackageInfo]>,
    by_name: BTreeMap<Name, Vec<PackageMacro>>,
    /// The `#[macro_use]` attributes of each package.
    mentions: FxHashMap<usize, MacroUses>,
    /// The definitions in each file that has some, with the digest of the text that was scanned.
    by_file: FxHashMap<PathBuf, (blake3::Hash, Vec<Arc<Definition>>)>,
}

/// A definition and the package whose directory contains it.
#[derive(Clone, Debug)]
struct PackageMacro {
    definition: Arc<Definition>,
    home: usize,
}

/// The information about a package that macro resolution needs.
#[derive(Debug)]
pub(crate) struct PackageInfo {
    pub(crate) directory: PathBuf,
    pub(crate) library: Option<Name>,
    /// The extern crate names of the package's workspace dependencies, each with the dependency's
    /// package index.
    pub(crate) externs: Vec<(Name, usize)>,
}

/// A macro definition that the calling file can use, although it is in another file.
#[derive(Clone, Debug)]
pub(crate) struct Reachable {
    pub(crate) definition: Arc<Definition>,
    /// The calling package's name for the defining crate, or `None` if the definition is in the
    /// same package.
    pub(crate) krate: Option<Name>,
    /// `true` if the macro needs no import, because it is in the same package or under
    /// `#[macro_use] extern crate`.
    pub(crate) needs_no_import: bool,
}

/// The macro definitions that one file can use.
#[derive(Clone, Debug, Default)]
pub(crate) struct FileMacros {
    /// The file's own definitions, in order.
    pub(crate) own: Vec<Arc<Definition>>,
    /// The definitions in other files, by name.
    pub(crate) others: FxHashMap<Name, Vec<Reachable>>,
    /// The library crate name of the file's package.
    pub(crate) library: Option<Name>,
    /// The extern names of the workspace crates that the file's package depends on.
    pub(crate) externs: Vec<Name>,
}

impl FileMacros {
    /// Collects the definitions of a standalone text.
    pub(crate) fn of_text(text: &str) -> FileMacros {
        FileMacros {
            own: definitions(text, Path::new("")),
            ..FileMacros::default()
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.own.is_empty() && self.others.is_empty()
    }

    /// Returns `true` if a rule may depend on the lines of a doc comment.
    pub(crate) fn may_match_docs(&self) -> bool {
        let others = self
            .others
            .values()
            .flatten()
            .map(|other| &other.definition);
        self.own
            .iter()
            .chain(others)
            .any(|definition| definition.text.contains("[doc"))
    }

    /// Returns a description of everything outside the file that affects its macro expansions, for
    /// the cache key.
    pub(crate) fn digest_input(&self) -> String {
        let mut names: Vec<&Name> = self.others.keys().collect();
        names.sort_unstable();
        if self.is_empty() {
            return String::new();
        }
        let mut whole = format!("{:?}\n", (&self.library, &self.externs));
        for reachable in names.into_iter().flat_map(|name| &self.others[name]) {
            let Reachable {
                definition,
                krate,
                needs_no_import,
            } = reachable;
            whole += &format!("{:?}\n", (definition, krate, needs_no_import));
        }
        whole
    }
}

impl Macros {
    /// Collects the macro definitions in the files of these packages.
    pub(crate) fn read(packages: Arc<[PackageInfo]>, files: &[PathBuf]) -> Macros {
        let mut macros = Macros {
            packages,
            ..Macros::default()
        };

        let read = |path: &PathBuf| {
            let text = std::fs::read(path).ok()?;
            let text = str::from_utf8(&text).ok()?;
            let found = definitions(text, path);
            let mentions = MacroUses::of(text);
            (!found.is_empty() || !mentions.is_empty())
                .then(|| (found, mentions, blake3::hash(text.as_bytes())))
        };
        let all: Vec<_> = files.par_iter().map(read).collect();

        for (path, found) in files.iter().zip(all) {
            let Some((found, mentions, digest)) = found else {
                continue;
            };
            macros.by_file.insert(path.clone(), (digest, found.clone()));
            let Some(package) = macros.package_of(path) else {
                continue;
            };
            macros.mentions.entry(package).or_default().add(mentions);
            macros.add(package, found);
        }
        macros
    }

    /// Returns a copy in which the definitions of `file` are replaced by those in `text`.
    pub(crate) fn with_text(&self, file: &Path, text: &str) -> Macros {
        let mut macros = self.clone();
        for known in macros.by_name.values_mut() {
            known.retain(|known| known.definition.file != file);
        }
        if let Some(package) = macros.package_of(file) {
            macros.add(package, definitions(text, file));
        }
        macros
    }

    /// Returns `true` if the workspace defines a macro with this name.
    pub(crate) fn defines(&self, name: Name) -> bool {
        self.by_name
            .get(&name)
            .is_some_and(|known| !known.is_empty())
    }

    /// Returns `true` if the file defines any macro.
    pub(crate) fn has_any_of(&self, file: &Path) -> bool {
        self.by_name
            .values()
            .flatten()
            .any(|known| known.definition.file == file)
    }

    fn add(&mut self, home: usize, found: Vec<Arc<Definition>>) {
        for definition in found {
            self.by_name
                .entry(definition.name)
                .or_default()
                .push(PackageMacro { definition, home });
        }
    }

    /// Returns the innermost package whose directory contains the file.
    fn package_of(&self, file: &Path) -> Option<usize> {
        let holding = self.packages.iter().enumerate().filter(|(_, package)| {
            // Comparing bytes first spares most of the parsing of paths.
            let [inner, outer] =
                [file, &package.directory].map(|path| path.as_os_str().as_encoded_bytes());
            inner.starts_with(outer) && file.starts_with(&package.directory)
        });
        holding
            .max_by_key(|(_, package)| package.directory.as_os_str().len())
            .map(|(position, _)| position)
    }

    /// Returns the macro definitions that a file can use. This includes macros that are only called
    /// by other macros.
    pub(crate) fn of_file(&self, file: &Path, text: &str) -> FileMacros {
        let own = match self.by_file.get(file) {
            Some((digest, known)) if *digest == blake3::hash(text.as_bytes()) => known.clone(),
            _ => definitions(text, file),
        };
        let mut macros = FileMacros {
            own,
            ..FileMacros::default()
        };
        let Some(package) = self.package_of(file).filter(|_| !self.by_name.is_empty()) else {
            return macros;
        };

        let member = &self.packages[package];
        macros.library = member.library;
        macros.externs = member.externs.iter().map(|(name, _)| *name).collect();

        let mut open: Vec<Name> = called_names(text).filter_map(Name::find).collect();
        let mut seen: FxHashSet<Name> = open.iter().copied().collect();
        while let Some(name) = open.pop() {
            let reachable: Vec<Reachable> = self
                .by_name
                .get(&name)
                .into_iter()
                .flatten()
                .filter(|known| known.definition.file != file)
                .filter_map(|known| self.reach(package, file, known))
                .collect();
            for called in reachable
                .iter()
                .flat_map(|reachable| called_names(&reachable.definition.text))
            {
                open.extend(Name::find(called).filter(|called| seen.insert(*called)));
            }
            if !reachable.is_empty() {
                macros.others.insert(name, reachable);
            }
        }

        macros
    }

    /// Returns `known` with the crate name and import that `file` needs to call it. Returns `None`
    /// if the macro is not visible from `file`, which belongs to `package`.
    fn reach(&self, package: usize, file: &Path, known: &PackageMacro) -> Option<Reachable> {
        let mentions = self.mentions.get(&package);
        let (definition, home) = (Arc::clone(&known.definition), known.home);
        if home == package {
            let is_visible = definition.is_exported
                || definition.is_reexported
                || definition.is_file_scoped
                    && (is_ancestor_module(&definition.file, file)
                        || mentions.is_some_and(|mentions| mentions.uses_module(&definition.file)));
            return is_visible.then_some(Reachable {
                definition,
                krate: None,
                needs_no_import: true,
            });
        }

        if !definition.is_exported {
            return None;
        }
        let externs = &self.packages[package].externs;
        let direct = externs
            .iter()
            .find(|(_, meant)| *meant == home)
            .map(|(name, _)| *name);
        let krate = direct.or(self.packages[home].library)?;
        let needs_no_import = mentions.is_some_and(|mentions| mentions.uses_crate(krate.as_str()));
        Some(Reachable {
            definition,
            krate: Some(krate),
            needs_no_import,
        })
    }
}

/// Returns `true` if `file` is a descendant module of `above`, so that the `macro_rules!` of
/// `above` are in its textual scope.
fn is_ancestor_module(above: &Path, file: &Path) -> bool {
    let Some(directory) = above.parent() else {
        return false;
    };
    let is_folder_root = above
        .file_name()
        .is_some_and(|name| name == "lib.rs" || name == "main.rs" || name == "mod.rs");
    let modules = if is_folder_root {
        directory.to_owned()
    } else {
        above.with_extension("")
    };
    file.starts_with(modules)
}
