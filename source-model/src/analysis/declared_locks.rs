//! The queries with which the names in a declared lock order are resolved.

use std::path::Path;

use crate::analysis::workspace::Workspace;
use crate::base::locks::LockClass;
use crate::base::pool::in_pool;
use crate::project::declared_orders::LockOrder;
use crate::syntax::ir::Name;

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
                let owners = index().types.iter().filter(|data| data.path == *owner);
                owners
                    .flat_map(|data| data.fields())
                    .any(|declared| declared.name == *field)
            }
            LockClass::Static(path) => index().statics.iter().any(|data| data.path == *path),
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
