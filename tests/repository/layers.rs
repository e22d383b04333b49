//! Checks that the folders of the larger crates are the layers of ARCHITECTURE.md, and that imports go
//! one way.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The layers of each crate, lowest first. A layer may name only itself and those before it.
const LAYERS: [(&str, &str); 5] = [
    (
        "source-model",
        "base syntax project types body analysis verify edit compat",
    ),
    (
        "lints",
        "findings queries rules recorded driver explain fixes compat",
    ),
    (
        "model-runner",
        "protocol process suite stand_ins build discover results run collect compat",
    ),
    (
        "claims",
        "base manifest events checks upkeep execution controls verdict record audit draft review compat",
    ),
    (
        "reports",
        "text story model findings explore graph explain page audit ci compat sample",
    ),
];

/// The layers of `scheduler/src/search`.
const SEARCH_LAYERS: &str = "base executor trace oracles explain triage strategies";

const ROOT_EXPORT: &str = "\npub use ";
const INTERNAL_EXPORT: &str = "\n    pub use crate::";

fn rust_files(folder: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let files = paths.flat_map(|path| {
        if path.is_dir() {
            rust_files(&path)
        } else {
            vec![path]
        }
    });
    files
        .filter(|path| path.extension() == Some("rs".as_ref()))
        .collect()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|char: char| !char.is_alphanumeric() && char != '_')
        .filter(|word| !word.is_empty())
}

/// Returns the layer of each item that `lib` exports in a statement that begins with `start`.
fn exports<'a>(lib: &'a str, start: &str) -> BTreeMap<&'a str, &'a str> {
    let mut homes = BTreeMap::new();
    for rest in lib.split(start).skip(1) {
        let (path, items) = rest.split_once(';').unwrap().0.rsplit_once("::").unwrap();
        homes.extend(words(items).map(|item| (item, words(path).next().unwrap())));
    }
    homes
}

/// Returns the names after `prefix` that belong to one of the `higher` layers. Comments and unit
/// tests may name any layer.
fn upward(
    code: &str,
    prefix: &str,
    exports: &BTreeMap<&str, &str>,
    higher: &[&str],
) -> Vec<String> {
    let lines = code.lines().take_while(|line| *line != "mod tests {");
    let code = Vec::from_iter(lines.filter(|line| !line.trim().starts_with("//"))).join("\n");
    let names = code.split(prefix).skip(1).flat_map(|rest| {
        let n_names = if rest.starts_with('{') { usize::MAX } else { 1 };
        words(rest.split(';').next().unwrap()).take(n_names)
    });
    names
        .filter(|name| higher.contains(exports.get(name).unwrap_or(name)))
        .map(str::to_owned)
        .collect()
}

#[test]
fn each_folder_is_a_layer_that_imports_only_lower_ones() {
    for (package, layers) in LAYERS {
        let src = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join(package)
            .join("src");
        let lib = std::fs::read_to_string(src.join("lib.rs")).unwrap();
        let layers = Vec::from_iter(words(layers));
        let internal = exports(&lib, INTERNAL_EXPORT);
        let mut exports = exports(&lib, ROOT_EXPORT);
        // A function may have the name of a layer.
        exports.retain(|item, _| !layers.contains(item));
        let mut seen = BTreeSet::new();
        for file in rust_files(&src) {
            let path = file.strip_prefix(&src).unwrap().to_str().unwrap();
            if path == "lib.rs" || file.ends_with("tests.rs") {
                continue;
            }
            let rank = layers
                .iter()
                .position(|layer| file.starts_with(src.join(layer)));
            let rank = rank.unwrap_or_else(|| panic!("{package}: {path} is in no layer"));
            let code = std::fs::read_to_string(&file).unwrap();
            let higher = &layers[rank + 1..];
            let mut found = upward(&code, "crate::", &exports, higher);
            found.extend(upward(&code, "crate::internal::", &internal, higher));
            assert!(found.is_empty(), "{package}: {path} imports {found:?}");
            seen.insert(rank);
        }
        assert_eq!(seen.len(), layers.len(), "{package} lacks a layer");
    }
}

/// Control enters the scheduler through the hooks and what they call, so those parts of `sys` are above
/// `execution`. The rest is below it.
#[test]
fn the_scheduler_has_its_search_above_its_execution_and_the_system_below() {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("scheduler/src");
    let entrances = [
        "execution",
        "sys/hooks",
        "sys/shims",
        "sys/io_faults",
        "sys/running.rs",
    ];
    for file in rust_files(&src) {
        let is_in = |parts: &[&str]| parts.iter().any(|part| file.starts_with(src.join(part)));
        let higher: &[&str] = if is_in(&["search", "sys/start.rs"]) {
            &[]
        } else if is_in(&entrances) {
            &["search"]
        } else {
            &["search", "execution"]
        };
        let code = std::fs::read_to_string(&file).unwrap();
        let found = upward(&code, "crate::", &BTreeMap::new(), higher);
        assert!(found.is_empty(), "{} imports {found:?}", file.display());
    }
}

#[test]
fn each_folder_of_the_search_is_a_layer_that_imports_only_lower_ones() {
    let search = Path::new(env!("CARGO_MANIFEST_DIR")).join("scheduler/src/search");
    let layers = Vec::from_iter(words(SEARCH_LAYERS));
    let mut seen = BTreeSet::new();
    for file in rust_files(&search) {
        if file == search.join("mod.rs") {
            continue;
        }
        let rank = layers
            .iter()
            .position(|layer| file.starts_with(search.join(layer)));
        let rank = rank.unwrap_or_else(|| panic!("{} is in no layer", file.display()));
        let code = std::fs::read_to_string(&file).unwrap();
        for prefix in ["search::", "super::"] {
            let found = upward(&code, prefix, &BTreeMap::new(), &layers[rank + 1..]);
            assert!(found.is_empty(), "{} imports {found:?}", file.display());
        }
        seen.insert(rank);
    }
    assert_eq!(seen.len(), layers.len(), "the search lacks a layer");
}

#[test]
fn an_upward_import_is_caught_also_through_the_root() {
    let exports = exports(
        "\npub use high::run::{run, Run};\npub use low::Fact;",
        ROOT_EXPORT,
    );
    let code =
        "use crate::{\nFact, Run};\n// crate::run\nfn f() { crate::high::g(crate::low::high) }";
    assert_eq!(
        upward(code, "crate::", &exports, &["high"]),
        ["Run", "high"]
    );
}
