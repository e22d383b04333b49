//! Cargo's options that select targets, and their meaning for one package.
//!
//! Cargo asks only that some selected member has a named target. Each member is built alone here, so it
//! gets the options that select one of its own targets.

use std::collections::BTreeSet;

use cargo_metadata::{CrateType, Package, Target};
use interlock_source::internal::RealPath;

use crate::suite::ModelWorkspace;

/// The kind of a target that is built as a test.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TargetKind {
    /// A library of any crate type.
    #[default]
    Lib,
    /// A binary.
    Bin,
    /// An integration test.
    Test,
    /// An example.
    Example,
    /// A benchmark.
    Bench,
}

/// One option that selects targets. It is displayed as cargo's argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TargetFilter {
    /// `--lib`, `--bins`, `--tests`, `--examples` or `--benches`.
    Kind(TargetKind),
    /// An option such as `--test`, with a name that may contain `*` and `?`.
    Named(TargetKind, String),
    /// `--all-targets`.
    All,
}

impl TargetKind {
    pub(crate) fn of(target: &Target) -> TargetKind {
        if target.is_bin() {
            TargetKind::Bin
        } else if target.is_test() {
            TargetKind::Test
        } else if target.is_example() {
            TargetKind::Example
        } else if target.is_bench() {
            TargetKind::Bench
        } else {
            TargetKind::Lib
        }
    }

    /// Returns `true` if an audit's check means the target of this kind and name by `wanted`.
    pub(crate) fn is_called(self, name: &str, wanted: &str) -> bool {
        match self {
            TargetKind::Lib => wanted == self.word(),
            TargetKind::Test => wanted == name && wanted != TargetKind::Lib.word(),
            _ => false,
        }
    }

    /// Returns a target's name in a form that is unique in its package, such as `test/api`.
    pub(crate) fn qualify(self, name: &str) -> String {
        match self {
            TargetKind::Lib => self.word().to_owned(),
            _ => format!("{}/{name}", self.word()),
        }
    }

    fn word(self) -> &'static str {
        match self {
            TargetKind::Lib => "lib",
            TargetKind::Bin => "bin",
            TargetKind::Test => "test",
            TargetKind::Example => "example",
            TargetKind::Bench => "bench",
        }
    }
}

impl TargetFilter {
    /// Returns `true` if cargo refuses the option when it selects nothing.
    #[must_use]
    pub fn must_match(&self) -> bool {
        matches!(
            self,
            TargetFilter::Named(..) | TargetFilter::Kind(TargetKind::Lib)
        )
    }

    /// Returns `true` if the option can select an example or a benchmark without `test = true`.
    pub(crate) fn goes_beyond_tests(&self) -> bool {
        match self {
            TargetFilter::All => true,
            TargetFilter::Kind(kind) | TargetFilter::Named(kind, _) => {
                matches!(kind, TargetKind::Example | TargetKind::Bench)
            }
        }
    }

    pub(crate) fn applies_to(&self, package: &Package) -> bool {
        package
            .targets
            .iter()
            .any(|target| !target.is_custom_build() && self.may_select(target))
    }

    fn may_select(&self, target: &Target) -> bool {
        match self {
            // `cargo metadata` does not say which targets have `bench = true`.
            TargetFilter::All | TargetFilter::Kind(TargetKind::Bench) => true,
            TargetFilter::Kind(TargetKind::Test) => target.test,
            TargetFilter::Kind(kind) => *kind == TargetKind::of(target),
            TargetFilter::Named(kind, pattern) => {
                *kind == TargetKind::of(target) && matches_pattern(pattern, &target.name)
            }
        }
    }
}

impl std::fmt::Display for TargetFilter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            TargetFilter::All => f.write_str("--all-targets"),
            TargetFilter::Kind(TargetKind::Lib) => f.write_str("--lib"),
            TargetFilter::Kind(TargetKind::Bench) => f.write_str("--benches"),
            TargetFilter::Kind(kind) => write!(f, "--{}s", kind.word()),
            TargetFilter::Named(kind, name) => write!(f, "--{}={name}", kind.word()),
        }
    }
}

impl ModelWorkspace {
    /// Returns the targets of all members, named like `broker/test/api`.
    #[doc(hidden)]
    #[must_use]
    pub fn all_targets(&self) -> BTreeSet<String> {
        self.target_names(|_, _| true)
    }

    /// Returns the targets that are built as tests without any option on targets, whatever the
    /// features are. There are none if the flags have such an option.
    #[doc(hidden)]
    #[must_use]
    pub fn default_test_targets(&self) -> BTreeSet<String> {
        if !self.flags.targets.is_empty() {
            return BTreeSet::new();
        }
        self.target_names(|package, target| {
            self.is_selected(package) && target.test && target.required_features.is_empty()
        })
    }

    fn target_names(&self, is_wanted: impl Fn(&Package, &Target) -> bool) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for package in &self.packages {
            for target in &package.targets {
                if !target.is_custom_build() && is_wanted(package, target) {
                    let name = TargetKind::of(target).qualify(&target.name);
                    names.insert(format!("{}/{name}", package.name));
                }
            }
        }
        names
    }

    /// Returns `true` if the option applies to one of the selected members.
    #[doc(hidden)]
    #[must_use]
    pub fn has_target(&self, filter: &TargetFilter) -> bool {
        self.packages
            .iter()
            .any(|package| self.is_selected(package) && filter.applies_to(package))
    }

    /// Returns `true` for a file whose code may run in the build, and so be in no test binary: that of a proc
    /// macro, of a build dependency, or of a module that a build script may have.
    #[doc(hidden)]
    #[must_use]
    pub fn runs_in_the_build(&self, file: &std::path::Path) -> bool {
        let is_in = |folder: &cargo_metadata::camino::Utf8Path| {
            folder
                .as_std_path()
                .real_path()
                .is_ok_and(|it| file.starts_with(it))
        };
        let is_beside =
            |target: &cargo_metadata::Target| target.src_path.parent().is_some_and(is_in);
        let targets = || self.packages.iter().flat_map(|package| &package.targets);
        let mut dependencies = self
            .packages
            .iter()
            .flat_map(|package| &package.dependencies);
        // The folder of a build script also holds those of the other targets.
        let is_only_beside_script = targets().any(is_beside)
            && targets()
                .filter(|it| is_beside(it))
                .all(|it| it.is_custom_build());
        is_only_beside_script && file.extension().is_some_and(|it| it == "rs")
            || targets().any(|target| target.is_proc_macro() && is_beside(target))
            || dependencies.any(|it| {
                it.kind == cargo_metadata::DependencyKind::Build
                    && it.path.as_deref().is_some_and(is_in)
            })
    }

    /// Returns the programs that `cargo run` could mean with the flags' targets, each with its package.
    #[doc(hidden)]
    #[must_use]
    pub fn programs(&self) -> Vec<(String, TargetFilter)> {
        let mut programs = Vec::new();
        let mut defaults = Vec::new();
        for package in self
            .packages
            .iter()
            .filter(|package| self.is_selected(package))
        {
            // An example may be a library.
            for target in package
                .targets
                .iter()
                .filter(|it| it.crate_types.contains(&CrateType::Bin))
            {
                let program = (
                    package.name.to_string(),
                    TargetFilter::Named(TargetKind::of(target), target.name.clone()),
                );
                match &self.flags.targets[..] {
                    [] if target.is_bin() && package.default_run.as_ref() == Some(&target.name) => {
                        defaults.push(program)
                    }
                    [] if target.is_bin() => programs.push(program),
                    filters if filters.iter().any(|filter| filter.may_select(target)) => {
                        programs.push(program)
                    }
                    _ => {}
                }
            }
        }
        if defaults.is_empty() {
            programs
        } else {
            defaults
        }
    }

    /// Returns `true` if plain `cargo test` would look for doctests in the selected members.
    #[doc(hidden)]
    #[must_use]
    pub fn may_have_doctests(&self) -> bool {
        self.packages.iter().any(|package| {
            self.is_selected(package) && package.targets.iter().any(|target| target.doctest)
        })
    }
}

fn matches_pattern(pattern: &str, name: &str) -> bool {
    let mut rests = vec![name];
    for wanted in pattern.chars() {
        rests = match (wanted, rests.first()) {
            ('*', Some(longest)) => (0..=longest.len())
                .filter_map(|at| longest.get(at..))
                .collect(),
            _ => rests
                .iter()
                .filter_map(|rest| rest.strip_prefix(|found| wanted == '?' || found == wanted))
                .collect(),
        };
    }
    rests.contains(&"")
}

#[cfg(test)]
mod tests {
    use super::matches_pattern;

    #[test]
    fn a_pattern_matches_the_whole_name() {
        for pattern in ["raft_log", "raft_*", "*_l?g", "*", "r*t*g*"] {
            assert!(matches_pattern(pattern, "raft_log"), "{pattern}");
        }
        for pattern in ["raft", "*raft", "raft_log?", ""] {
            assert!(!matches_pattern(pattern, "raft_log"), "{pattern}");
        }
    }
}
