//! Determines which crates can be linked into one program, and so can run in the same process.

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::project::{Package, TargetKind};
use crate::syntax::ir::Name;

/// The processes that each crate can be part of.
#[derive(Debug, Default)]
pub(crate) struct Processes {
    by_crate: HashMap<Name, ProcessSet>,
    all: ProcessSet,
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
        let by_library = packages
            .iter()
            .filter_map(|package| Some((package.library()?, package)))
            .collect();

        let mut processes: Vec<HashSet<Name>> = Vec::new();
        let mut in_programs: HashSet<Name> = HashSet::default();
        for package in packages {
            let programs = package
                .targets
                .iter()
                .filter(|target| !target.kind.is_library());
            let libraries = below(&by_library, vec![package]);
            if programs
                .clone()
                .any(|target| target.kind == TargetKind::Bin)
            {
                in_programs.extend(&libraries);
            }
            processes.extend(programs.map(|target| {
                libraries
                    .iter()
                    .copied()
                    .chain([target.crate_name])
                    .collect()
            }));
        }

        processes.push(below(
            &by_library,
            packages
                .iter()
                .filter(|package| !package.is_internal)
                .collect(),
        ));
        let is_apart = |package: &&Package| {
            package
                .library()
                .is_some_and(|name| !in_programs.contains(&Name::new(name)))
        };
        processes.push(below(
            &by_library,
            packages.iter().filter(is_apart).collect(),
        ));

        let mut found = Processes::default();
        for (at, crates) in processes.iter().enumerate() {
            found.all.add(at);
            crates
                .iter()
                .for_each(|name| found.by_crate.entry(*name).or_default().add(at));
        }
        found
    }

    /// Returns the processes that the item at `path` can be part of, or all processes if its crate
    /// is unknown.
    pub(crate) fn of_item(&self, path: &str) -> &ProcessSet {
        let name = path.split(':').next().map(Name::new);
        name.and_then(|name| self.by_crate.get(&name))
            .unwrap_or(&self.all)
    }
}

/// Returns the libraries of the given packages and of their transitive dependencies.
fn below<'a>(by_library: &HashMap<&str, &'a Package>, mut open: Vec<&'a Package>) -> HashSet<Name> {
    let mut seen: HashSet<&str> = HashSet::default();
    let mut libraries: HashSet<Name> = HashSet::default();
    while let Some(package) = open.pop() {
        if seen.insert(&package.name) {
            libraries.extend(package.library().map(Name::new));
            let used = package
                .dependencies
                .iter()
                .filter_map(|used| by_library.get(used.crate_name.as_str()));
            open.extend(used.copied());
        }
    }
    libraries
}
