//! Processes: which crates can be parts of one program, and so meet in one run.

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::ir::Name;
use crate::project::{Package, TargetKind};

/// The processes that each crate can be a part of.
#[derive(Debug, Default)]
pub(crate) struct Processes {
    by_crate: HashMap<Name, ProcessSet>,
    all: ProcessSet,
}

/// A set of processes, a bit for each.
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

    /// Whether any process is in both sets.
    pub(crate) fn meets(&self, other: &ProcessSet) -> bool {
        self.0
            .iter()
            .zip(&other.0)
            .any(|(own, other)| own & other != 0)
    }

    /// Adds the processes of another set; says whether there are more now.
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
    /// Every binary, test, bench and example is a process with all libraries below it. Somebody else's program may have all
    /// libraries that others can depend on, and so may it have those that no program here has.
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

    /// The processes that an item can be a part of, by its path: all if its crate is not known.
    pub(crate) fn of_item(&self, path: &str) -> &ProcessSet {
        let name = path.split("::").next().and_then(Name::find);
        name.and_then(|name| self.by_crate.get(&name))
            .unwrap_or(&self.all)
    }
}

/// The libraries of some packages and of all that they depend on.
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
