//! Finds the files that models and tests are built from, and computes their digests.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::digests::{of_tokens, short};
use crate::base::words::tokens;

/// The files in the workspace's root that affect every build, cargo's configuration first.
const SETTINGS: [&str; 6] = [
    ".cargo/config",
    ".cargo/config.toml",
    "Cargo.lock",
    "Cargo.toml",
    "rust-toolchain",
    "rust-toolchain.toml",
];

/// The tokens that precede the name of a file which becomes part of the build.
const INCLUSIONS: [&str; 4] = [
    "path = ",
    "include ! ( ",
    "include_str ! ( ",
    "include_bytes ! ( ",
];

/// A search for files, each named by its path from `root`.
struct Search<'a> {
    root: &'a Path,
    folders: BTreeSet<String>,
    digests: BTreeMap<String, String>,
}

/// Returns the digests of the workspace's settings, and of the manifest and Rust files of the
/// package in each of `folders`. Follows patched and path dependencies, `#[path]` and inclusions.
pub(crate) fn file_digests(root: &Path, folders: &[String]) -> BTreeMap<String, String> {
    let mut search = Search {
        root,
        folders: BTreeSet::new(),
        digests: BTreeMap::new(),
    };
    SETTINGS.iter().for_each(|name| search.add_file(name));
    SETTINGS[..2]
        .iter()
        .for_each(|name| search.add_configuration(name));
    folders.iter().for_each(|folder| search.add_folder(folder));
    search.digests
}

impl Search<'_> {
    /// Adds the files of one package, leaving out nested packages and build directories.
    fn add_folder(&mut self, folder: &str) {
        if !self.folders.insert(folder.to_owned()) {
            return;
        }
        let entries = std::fs::read_dir(self.root.join(folder))
            .into_iter()
            .flatten();
        for entry in entries.flatten() {
            let (path, own) = (entry.path(), entry.file_name());
            let own = own.to_string_lossy();
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                // Cargo tags only a target directory that it created itself.
                let marks = ["Cargo.toml", "CACHEDIR.TAG", ".rustc_info.json"];
                if !own.starts_with('.') && !marks.iter().any(|mark| path.join(mark).exists()) {
                    self.add_folder(&joined(folder, &own));
                }
            } else if own.ends_with(".rs") || own == "Cargo.toml" {
                self.add_file(&joined(folder, &own));
            }
        }
    }

    fn add_file(&mut self, name: &str) {
        let path = self.root.join(name);
        let is_new = path.is_file() && !self.digests.contains_key(name);
        let Some(bytes) = is_new.then(|| std::fs::read(&path).ok()).flatten() else {
            return;
        };
        let text = match String::from_utf8(bytes) {
            Ok(text) => text.trim_start_matches('\u{feff}').replace("\r\n", "\n"),
            Err(binary) => binary.as_bytes().escape_ascii().to_string(),
        };

        let folder = joined(name, "..");
        let is_toml = name.ends_with(".toml") || SETTINGS.contains(&name);
        if name.ends_with(".rs") {
            let tokens = tokens(&text);
            self.digests.insert(name.to_owned(), of_tokens(&tokens));
            self.add_included(&folder, &tokens);
        } else if let Some(table) = is_toml.then(|| text.parse::<toml::Table>().ok()).flatten() {
            self.digests
                .insert(name.to_owned(), short(&table.to_string()));
            let folder = folder.strip_suffix(".cargo").unwrap_or(&folder);
            self.add_patches(folder, &table);
            // The root's own dependencies count only if its package is built.
            if !SETTINGS.contains(&name) {
                self.add_dependencies(folder, table.get("dependencies"));
                self.add_dependencies(folder, table.get("build-dependencies"));
            }
        } else {
            self.digests.insert(name.to_owned(), short(&text));
        }
    }

    /// Adds the patches of a file of cargo's configuration, and the files that it includes.
    fn add_configuration(&mut self, name: &str) {
        let path = Some(self.root.join(name)).filter(|path| path.is_file());
        let text = path.and_then(|path| std::fs::read_to_string(path).ok());
        let table: toml::Table = text.and_then(|text| text.parse().ok()).unwrap_or_default();
        self.add_patches(&joined(name, "../.."), &table);

        let entries = table.get("include").and_then(toml::Value::as_array);
        let entries = entries.into_iter().flatten();
        for path in entries.filter_map(|entry| entry.get("path").unwrap_or(entry).as_str()) {
            let included = joined(&joined(name, ".."), path);
            if !self.digests.contains_key(&included) {
                self.add_file(&included);
                self.add_configuration(&included);
            }
        }
    }

    /// Adds the files that a Rust file names. A module brings its directory, for its submodules.
    fn add_included(&mut self, folder: &str, tokens: &str) {
        let rests = INCLUSIONS
            .iter()
            .flat_map(|start| tokens.split(start).skip(1));
        for literal in rests.filter_map(|rest| rest.strip_prefix('"')?.split('"').next()) {
            let name = joined(folder, literal);
            if Path::new(literal).is_relative() && self.root.join(&name).is_file() {
                self.add_file(&name);
                if name.ends_with(".rs") {
                    self.add_folder(&joined(&name, ".."));
                }
            }
        }
    }

    fn add_patches(&mut self, folder: &str, table: &toml::Table) {
        let sources = table.get("patch").and_then(toml::Value::as_table);
        for patches in sources.into_iter().flat_map(toml::Table::values) {
            self.add_dependencies(folder, Some(patches));
        }
        self.add_dependencies(folder, table.get("replace"));
    }

    fn add_dependencies(&mut self, folder: &str, dependencies: Option<&toml::Value>) {
        let dependencies = dependencies.and_then(toml::Value::as_table);
        let entries = dependencies.into_iter().flat_map(toml::Table::values);
        for path in entries.filter_map(|entry| entry.get("path")?.as_str()) {
            self.add_folder(&joined(folder, path));
        }
    }
}

/// Appends `path` to `folder`, resolving `.` and `..`.
fn joined(folder: &str, path: &str) -> String {
    let start = if Path::new(path).has_root() {
        ""
    } else {
        folder
    };
    let mut parts: Vec<&str> = Vec::new();
    for part in start.split('/').chain(path.split(std::path::is_separator)) {
        let is_up = part == ".." && parts.pop_if(|last| *last != "..").is_some();
        if !is_up && !matches!(part, "" | ".") {
            parts.push(part);
        }
    }
    let is_absolute = start.starts_with('/') || path.starts_with('/');
    format!("{}{}", if is_absolute { "/" } else { "" }, parts.join("/"))
}
