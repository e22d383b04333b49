//! Gives a copy of a workspace the vendored sources and the settings that are not among its files.
//!
//! A copy has the files that git lists. The vendored crates, and the configuration of cargo that
//! names them, are often ignored or outside the repository. So are the variables that choose the tests' database.

use std::path::Path;

use interlock_source::LoadOptions;
use interlock_source::internal::configuration_files;
use toml::{Table, Value};

use super::tree_files::{Content, Files, normalised};
use crate::args::cargo_home;
use crate::git::git;

/// Points each source whose directory `files` lacks at the original, which is relative to `top`. Each variable gets
/// today's value.
pub(super) fn with_original_sources(files: &Files, top: &Path) -> Files {
    let mut edited = files.clone();
    for (name, content) in files
        .iter()
        .filter(|(name, _)| name.with_file_name("").ends_with(".cargo"))
    {
        let written: Table = content
            .text()
            .unwrap_or_default()
            .parse()
            .unwrap_or_default();
        let mut table = written.clone();
        for folder in source_folders(&mut table) {
            let path = normalised(&name.join("../..").join(&folder));
            if !files.keys().any(|own| own.starts_with(&path)) {
                *folder = normalised(&top.join(path)).display().to_string();
            }
        }
        let today = crate::input::read_text(&top.join(name)).unwrap_or_default();
        if let Some(Value::Table(variables)) = today
            .parse::<Table>()
            .ok()
            .and_then(|mut it| it.remove("env"))
            && let Some(Value::Table(old)) = table.get_mut("env")
        {
            old.extend(variables);
        }
        if table != written {
            edited.insert(name.clone(), Content::of_text(&table.to_string()));
        }
    }
    edited
}

/// Returns the settings that hold in `root` and that an older commit may lack, as a configuration for the directory above a
/// copy: today's variables and runners, and the sources and profiles that no commit has.
pub(super) fn inherited_configuration(root: &Path) -> Table {
    let (mut merged, home) = (Table::new(), cargo_home());
    for file in configuration_files(root, &LoadOptions::default())
        .iter()
        .rev()
    {
        if file.parent() == home.as_deref() {
            continue;
        }
        let is_tracked = git(
            root,
            &["ls-files", "--error-unmatch", &file.to_string_lossy()],
        )
        .is_some();
        // A broken file is left for cargo to report.
        let text = crate::input::read_text(file).unwrap_or_default();
        let mut table: Table = text.parse().unwrap_or_default();
        table.retain(|key, _| {
            matches!(key, "env" | "target") || (!is_tracked && matches!(key, "source" | "profile"))
        });
        let absolute = |path: &mut String| {
            *path = normalised(&file.join("../..").join(&path))
                .display()
                .to_string()
        };
        source_folders(&mut table).for_each(absolute);
        keep_only_runners(&mut table, &absolute);
        for variable in subtables(&mut table, "env") {
            if variable.remove("relative") == Some(Value::Boolean(true))
                && let Some(Value::String(path)) = variable.get_mut("value")
            {
                absolute(path);
            }
        }
        merge(&mut merged, table);
    }
    merged
}

/// Removes all settings of platforms but their runners, whose programs get `absolute` paths.
fn keep_only_runners(table: &mut Table, absolute: &dyn Fn(&mut String)) {
    for platform in subtables(table, "target") {
        platform.retain(|key, _| key == "runner");
        // Cargo cannot merge a list with a string, so each keeps its form.
        let start = match platform.get_mut("runner") {
            Some(Value::Array(words)) => words.first_mut(),
            text => text,
        };
        if let Some(Value::String(start)) = start {
            let rest = start.split_off(start.find(' ').unwrap_or(start.len()));
            if start.contains(['/', '\\']) {
                absolute(start);
            }
            *start += &rest;
        }
    }
}

fn subtables<'t>(table: &'t mut Table, key: &str) -> impl Iterator<Item = &'t mut Table> + use<'t> {
    let entries = table
        .get_mut(key)
        .and_then(Value::as_table_mut)
        .into_iter()
        .flatten();
    entries.filter_map(|(_, own)| own.as_table_mut())
}

/// Returns the directories of a configuration's local sources.
fn source_folders(table: &mut Table) -> impl Iterator<Item = &mut String> {
    subtables(table, "source")
        .flatten()
        .filter_map(|(key, value)| match (key.as_str(), value) {
            ("directory" | "local-registry", Value::String(folder)) => Some(folder),
            _ => None,
        })
}

fn merge(table: &mut Table, nearer: Table) {
    for (key, value) in nearer {
        match (table.get_mut(&key), value) {
            (Some(Value::Table(known)), Value::Table(more)) => merge(known, more),
            (_, value) => drop(table.insert(key, value)),
        }
    }
}
