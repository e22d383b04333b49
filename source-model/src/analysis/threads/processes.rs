//! Determines which crates can be linked into one program, and so can run in the same process.

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::analysis::call_graph::close_over;
use crate::project::{Package, TargetKind};
use crate::syntax::ir::Name;

/// The processes that each crate can be part of.
#[derive(Debug, Default)]
pub(crate) struct Processes {
    by_crate: HashMap<Name, ProcessSet>,
    all: ProcessSet,
    /// The libraries that a binary of the workspace links.
    in_programs: HashSet<Name>,
}

/// A bit set of processes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProcessSet(Vec<u64>);

impl ProcessSet {
    fn add(&mut self, process: usize) {
        let (word, bit) = (process / 64, process % 64);
        if self.0.len() <= word {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << bit;
    }

    /// Returns `true` if the two sets have a process in common.
    pub(crate) fn meets(&self, other: &ProcessSet) -> bool {
        self.0
            .iter()
            .zip(&other.0)
            .any(|(word, other)| word & other != 0)
    }

    /// Adds the processes of `other`. Returns `true` if the set grew.
    pub(crate) fn extend(&mut self, other: &ProcessSet) -> bool {
        if self.0.len() < other.0.len() {
            self.0.resize(other.0.len(), 0);
        }
        let mut has_more = false;
        for (own, other) in self.0.iter_mut().zip(&other.0) {
            has_more |= *other & !*own != 0;
            *own |= other;
        }
        has_more
    }
}

impl Processes {
    /// Computes which crates share a process. Each binary, test, bench and example is one process,
    /// together with the libraries that it depends on. Two more processes represent external
    /// programs. One has all publishable libraries; the other has the libraries that no workspace
    /// binary uses.
    pub(crate) fn of(packages: &[Package]) -> Processes {
        let (dependencies, mut processes) = (Dependencies::of(packages), Vec::new());
        for package in packages {
            let libraries = dependencies.libraries(|other| other.name == package.name);
            for target in &package.targets {
                if !target.kind.is_library() {
                    processes.push([&libraries[..], &[target.crate_name.as_str()]].concat());
                }
            }
        }
        let in_programs = dependencies.libraries(has_binary);
        let is_apart = |name: &str| !in_programs.contains(&name);
        processes.push(dependencies.libraries(|package| !package.is_internal));
        processes.push(dependencies.libraries(|package| package.library().is_some_and(is_apart)));

        let mut found = Processes {
            in_programs: in_programs.iter().map(|name| Name::new(name)).collect(),
            ..Processes::default()
        };
        for (at, crates) in processes.iter().enumerate() {
            found.all.add(at);
            crates
                .iter()
                .for_each(|name| found.by_crate.entry(Name::new(name)).or_default().add(at));
        }
        found
    }

    /// Returns `true` if a binary of the workspace links the library `krate`.
    pub(crate) fn is_in_program(&self, krate: &str) -> bool {
        Name::find(krate).is_some_and(|name| self.in_programs.contains(&name))
    }

    /// Returns the processes that the item at `path` can be part of, or all processes if its crate
    /// is unknown.
    pub(crate) fn of_item(&self, path: &str) -> &ProcessSet {
        let name = path.split(':').next().map(Name::new);
        name.and_then(|name| self.by_crate.get(&name))
            .unwrap_or(&self.all)
    }
}

/// Returns the names of the crates that are linked into a workspace binary and that no external
/// crate can depend on.
pub(crate) fn crates_of_programs(packages: &[Package]) -> HashSet<&str> {
    let linked = Dependencies::of(packages).linked(has_binary);
    let internal = linked.into_iter().filter(|package| package.is_internal);
    let targets = internal.flat_map(|package| &package.targets);
    targets.map(|target| target.crate_name.as_str()).collect()
}

fn has_binary(package: &Package) -> bool {
    let mut targets = package.targets.iter();
    targets.any(|target| target.kind == TargetKind::Bin)
}

/// The packages, and the position of each library's package.
struct Dependencies<'a>(&'a [Package], HashMap<&'a str, usize>);

impl<'a> Dependencies<'a> {
    fn of(packages: &'a [Package]) -> Dependencies<'a> {
        let libraries = (0..packages.len()).filter_map(|idx| Some((packages[idx].library()?, idx)));
        Dependencies(packages, libraries.collect())
    }

    /// Returns the packages that `is_root` accepts, with their transitive dependencies.
    fn linked(&self, is_root: impl Fn(&Package) -> bool) -> Vec<&'a Package> {
        let (Dependencies(packages, by_library), mut found) = (self, HashSet::default());
        let roots = (0..packages.len()).filter(|idx| is_root(&packages[*idx]));
        close_over(&mut found, roots, |idx| {
            let used = packages[idx].dependencies.iter();
            used.filter_map(|used| by_library.get(used.crate_name.as_str()).copied())
        });
        found.into_iter().map(|idx| &packages[idx]).collect()
    }

    fn libraries(&self, is_root: impl Fn(&Package) -> bool) -> Vec<&'a str> {
        let linked = self.linked(is_root).into_iter();
        linked.filter_map(Package::library).collect()
    }
}
