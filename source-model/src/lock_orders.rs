//! Declared lock orders, as the user wrote them. `lockgraph` resolves their names.

use std::path::{Path, PathBuf};

use crate::ir::Name;
use crate::locks::LockClass;
use crate::sources::{Sources, in_pool};
use crate::workspace::Workspace;

/// A list of locks. A thread that holds one of them must not wait for an earlier one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LockOrder {
    /// The file that holds the list, relative to the workspace root.
    pub file: String,
    /// The names by rank, outermost first. Locks of one rank have no order among themselves.
    pub ranks: Vec<Vec<ListedLock>>,
    /// The directory of a list whose names are looked up in the surrounding package first.
    pub folder: Option<PathBuf>,
}

/// One name in a [`LockOrder`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedLock {
    /// The symbol pattern.
    pub name: String,
    /// The line of the name in its file.
    pub line: u32,
    /// `true` if the name may match no lock, as for a lock that only some builds have.
    pub is_optional: bool,
}

impl ListedLock {
    /// Parses a name. A trailing `?` makes it optional.
    #[must_use]
    pub fn new(written: &str, line: u32) -> ListedLock {
        let written = written.trim();
        let name = written.strip_suffix('?');
        ListedLock {
            name: name.unwrap_or(written).trim_end().to_owned(),
            line,
            is_optional: name.is_some(),
        }
    }
}

impl Sources {
    /// Returns these sources with the given declared lock orders.
    #[must_use]
    pub fn with_lock_orders(mut self, orders: Vec<LockOrder>) -> Sources {
        self.lock_orders = orders.into();
        self
    }
}

impl Workspace {
    /// Returns the orders that were given to [`Sources::with_lock_orders`].
    #[must_use]
    pub fn lock_orders(&self) -> &[LockOrder] {
        &self.sources.lock_orders
    }

    /// Returns `true` if the lock is a field or static that the workspace declares, whether or not
    /// any code acquires it.
    #[must_use]
    pub fn declares(&self, class: &LockClass) -> bool {
        let index = || in_pool(|| self.definitions());
        match class {
            LockClass::Field { owner, field } => {
                let owners = index().types.iter().filter(|own| own.path == *owner);
                owners
                    .flat_map(|own| own.fields())
                    .any(|own| own.name == *field)
            }
            LockClass::Static(path) => index().statics.iter().any(|own| own.path == *path),
            LockClass::Element(collection) => self.declares(collection),
            LockClass::Local { .. } | LockClass::Param { .. } | LockClass::Accessor(_) => false,
        }
    }

    /// Returns the names of the crates of the innermost package that contains `folder`.
    #[must_use]
    pub fn crates_around(&self, folder: &Path) -> Vec<Name> {
        let packages = &self.sources.project.packages;
        let innermost = folder.ancestors().find_map(|above| {
            let mut all = packages.iter();
            all.position(|package| package.manifest.parent() == Some(above))
        });
        let crates = self.sources.crates.iter();
        crates
            .filter(|source| Some(source.package) == innermost)
            .map(|source| source.name)
            .collect()
    }
}
