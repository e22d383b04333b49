//! Limits how often one file is loaded as a module. If each file in a chain declares the next one
//! twice, the number of modules doubles at every step.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::mount::ModuleTree;

/// The maximum number of modules of one crate that are read from the same file.
const MAX_REPEATS: usize = 256;

/// Removes the `mod` items that would repeat a file too often, and returns the file, line and
/// reason of each. The first item that names a file always stays. The tree must have no cycle.
pub(super) fn limit(tree: &mut ModuleTree) -> Vec<(PathBuf, u32, String)> {
    if tree.links.len() < tree.places.len() {
        return Vec::new();
    }

    let excess = excess(tree);
    let mut gaps = Vec::new();
    for (at, link) in std::mem::take(&mut tree.links).into_iter().enumerate() {
        if excess.contains(&at) {
            let reason = format!("more than {MAX_REPEATS} modules are read from one file");
            gaps.push((link.0, link.1.start.line, reason));
        } else {
            tree.links.push(link);
        }
    }
    gaps
}

/// Returns the indices in `tree.links` of the `mod` items that exceed `MAX_REPEATS`. A file is
/// visited after all files that declare it.
fn excess(tree: &ModuleTree) -> BTreeSet<usize> {
    let mut declared: BTreeMap<&Path, Vec<(usize, &Path)>> = BTreeMap::new();
    let mut n_waiting: BTreeMap<&Path, usize> = BTreeMap::new();
    for (at, (from, _, to)) in tree.links.iter().enumerate() {
        declared.entry(from).or_default().push((at, to));
        *n_waiting.entry(to).or_default() += 1;
    }

    let mut excess = BTreeSet::new();
    let mut n_modules: BTreeMap<&Path, usize> = BTreeMap::new();
    let mut ready: Vec<(&Path, usize)> = tree.root.iter().map(|root| (&**root, 1)).collect();
    while let Some((file, n_repeats)) = ready.pop() {
        for (at, to) in declared.remove(file).unwrap_or_default() {
            let n_modules = n_modules.entry(to).or_default();
            if *n_modules + n_repeats > MAX_REPEATS {
                excess.insert(at);
            } else {
                *n_modules += n_repeats;
            }

            let n_waiting = n_waiting.entry(to).or_default();
            *n_waiting -= 1;
            if *n_waiting == 0 {
                ready.push((to, *n_modules));
            }
        }
    }
    excess
}
