//! The digests that a record keeps of a claim, of functions and of files.

use std::collections::BTreeMap;
use std::path::Path;

use interlock_source::Workspace;

use crate::manifest::sha256;
use crate::suggestions::tokens;
use crate::{Build, Claim, Restoration, control};

/// The number of hexadecimal digits that a record keeps of a SHA-256.
const N_DIGITS: usize = 24;

/// Returns the digest of everything in the manifest that decides a claim's verdict.
pub(crate) fn definition(claim: &Claim, builds: &[Build]) -> String {
    let mut lines = vec![claim.title.clone()];
    lines.extend(builds.iter().map(ToString::to_string));
    lines.extend(claim.scope.iter().map(|symbol| symbol.pattern.clone()));
    lines.extend(claim.assumes.iter().map(|own| own.about.to_string()));
    for method in &claim.methods {
        let matches = method.symbol().map(|symbol| symbol.matches);
        lines.push(format!("{method} {matches:?}"));
        match method {
            crate::Method::Model(model) => lines.extend(model.package.clone()),
            crate::Method::Test(test) => lines.extend(test.target.arguments()),
            _ => {}
        }
    }
    for (control, bug) in claim.controls.iter().zip(&claim.bugs) {
        lines.push(format!("{:?} {:?}", control.checks, bug.symptom));
        lines.push(match &bug.by {
            Restoration::Edits => control::described(control),
            Restoration::Patch { text, .. } => text.clone().unwrap_or_default(),
            Restoration::Commit { revision, files } => format!("{revision} {files:?}"),
            Restoration::Switch { bug, variable } => format!("{bug} {variable:?}"),
        });
    }
    short(&lines.join("\0"))
}

/// Returns the digest of the functions at each path, from the first build that has the path. The
/// function's own name is left out, so that a renamed function keeps its digest.
pub(crate) fn function_digests<'a>(
    builds: &[&Workspace],
    paths: impl Iterator<Item = &'a str>,
) -> BTreeMap<String, String> {
    let in_build = |workspace: &Workspace, path: &str| {
        let all = workspace.functions();
        let from = all.partition_point(|function| *function.path < *path);
        let name = format!("fn {} ", path.rsplit("::").next().unwrap_or(path));
        let same = all[from..].iter().take_while(|own| *own.path == *path);
        let texts: Vec<String> = same
            .map(|own| workspace.digest_text(own.span).replacen(&name, "fn ", 1))
            .collect();
        (!texts.is_empty()).then(|| short(&texts.join("\n")))
    };
    let digest = |path: &str| builds.iter().find_map(|build| in_build(build, path));
    paths
        .filter_map(|path| Some((path.to_owned(), digest(path)?)))
        .collect()
}

/// Returns the digests of the workspace's manifest and lock file, and of the manifest and Rust
/// files of the package in each of `folders`. Layout and comments do not affect a Rust file's.
pub(crate) fn file_digests(root: &Path, folders: &[String]) -> BTreeMap<String, String> {
    let mut names = vec!["Cargo.toml".to_owned(), "Cargo.lock".to_owned()];
    for folder in folders {
        add_files(root, folder, &mut names);
    }
    let digest = |name: String| {
        let bytes = std::fs::read(root.join(&name)).ok()?;
        let text = String::from_utf8_lossy(&bytes).replace("\r\n", "\n");
        let text = text.trim_start_matches('\u{feff}');
        let digest = match name.ends_with(".rs") {
            true => short(&tokens(text)),
            false => short(text),
        };
        Some((name, digest))
    };
    names.into_iter().filter_map(digest).collect()
}

/// Adds the files of one package, leaving out nested packages and build directories.
fn add_files(root: &Path, folder: &str, names: &mut Vec<String>) {
    let entries = std::fs::read_dir(root.join(folder)).into_iter().flatten();
    for entry in entries.flatten() {
        let (path, own) = (entry.path(), entry.file_name());
        let own = own.to_string_lossy();
        let name = format!("{folder}/{own}");
        let name = name.trim_start_matches('/');
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            let marks = ["Cargo.toml", "CACHEDIR.TAG"];
            if !own.starts_with('.') && !marks.iter().any(|mark| path.join(mark).exists()) {
                add_files(root, name, names);
            }
        } else if (own.ends_with(".rs") || own == "Cargo.toml") && path.is_file() {
            names.push(name.to_owned());
        }
    }
}

fn short(text: &str) -> String {
    let mut digest = sha256(text);
    digest.truncate(N_DIGITS);
    digest
}
