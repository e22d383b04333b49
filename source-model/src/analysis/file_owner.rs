//! Finds the Cargo package and target that a file belongs to.

use std::path::Path;

use crate::analysis::workspace::Workspace;
use crate::base::span::FileId;
use crate::project::sources::CrateSource;
use crate::project::{Edition, TargetKind};
use crate::syntax::ir::Name;

/// The first target that includes a file as a module.
#[derive(Clone, Copy, Debug)]
pub struct FileOwner<'a> {
    /// The package's name.
    pub package: &'a str,
    /// Cargo's id for the package, or the package's name if `cargo metadata` was not available.
    pub package_id: &'a str,
    /// The package's manifest.
    pub manifest: &'a Path,
    /// The name of the crate.
    pub crate_name: Name,
    /// `lib`, `proc-macro`, `bin`, `test`, `bench` or `example`.
    pub kind: &'static str,
    /// The crate's root file.
    pub root: &'a Path,
    /// The crate's edition, as a year.
    pub edition: &'static str,
}

impl Workspace {
    /// Returns the package and target that a file of this workspace belongs to.
    #[must_use]
    pub fn owner_of(&self, file: FileId) -> FileOwner<'_> {
        let crates = &self.sources.crates;
        // With `--each-feature`, a file may belong only to the crates of another build.
        let nearest = || {
            let folder = |source: &CrateSource| self.file(source.root).absolute.parent();
            let mut above = self.file(file).absolute.ancestors();
            above.find_map(|above| crates.iter().find(|source| folder(source) == Some(above)))
        };
        let source = crates
            .iter()
            .find(|source| source.has_file(file))
            .or_else(nearest)
            .unwrap_or(&crates[0]);
        let package = &self.sources.project.packages[source.package];

        FileOwner {
            package: &package.name,
            package_id: package.id.as_ref().unwrap_or(&package.name),
            manifest: &package.manifest,
            crate_name: source.name,
            kind: match source.kind {
                TargetKind::Lib => "lib",
                TargetKind::ProcMacro => "proc-macro",
                TargetKind::Bin => "bin",
                TargetKind::Test => "test",
                TargetKind::Bench => "bench",
                TargetKind::Example => "example",
            },
            root: &self.file(source.root).absolute,
            edition: match source.edition {
                Edition::E2015 => "2015",
                Edition::E2018 => "2018",
                Edition::E2021 => "2021",
                Edition::E2024 => "2024",
            },
        }
    }
}
