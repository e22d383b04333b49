//! The functions that a claim names or depends on, with their locations, source and digests.

use std::collections::BTreeSet;

use interlock_source::{Function, Name, Workspace};

use crate::base::digests::sha256;
use crate::internal::CheckResult;
use crate::{Claim, Excerpt, Method, Place};

/// A function that a claim names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SymbolRecord {
    /// The symbol as the manifest names it.
    pub symbol: String,
    /// The location of the whole function.
    pub place: Place,
    /// The function's source lines.
    pub excerpt: Excerpt,
    /// SHA-256 of the function's normalised tokens, which layout and comments do not affect.
    pub digest: String,
}

/// The digest of a function.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SymbolDigest {
    /// Path of the function.
    pub path: String,
    /// SHA-256 of the function's normalised tokens. If several functions share the path, it covers
    /// all of them in order.
    pub digest: String,
}

/// Returns the functions named by a claim's checks, controls and scope, in that order and without
/// duplicates.
pub(crate) fn named_symbols(workspace: &Workspace, claim: &Claim) -> Vec<SymbolRecord> {
    let mut records: Vec<SymbolRecord> = Vec::new();
    for symbol in patterns(claim) {
        for function in workspace.find_functions(symbol) {
            let record = record(workspace, symbol, function);
            if records.iter().all(|known| known.place != record.place) {
                records.push(record);
            }
        }
    }
    records
}

/// Returns the symbols of a claim's checks, controls and scope, in that order.
pub(crate) fn patterns(claim: &Claim) -> impl Iterator<Item = &String> {
    let checked = claim.methods.iter().filter_map(Method::symbol);
    let edits = claim.controls.iter().flat_map(|control| &control.edits);
    let undos = claim.bugs.iter().filter_map(|bug| bug.by.undo());
    let undone = undos
        .flat_map(|undo| &undo.edits)
        .flat_map(|edit| &edit.function);
    checked
        .map(|symbol| &symbol.pattern)
        .chain(edits.map(|edit| &edit.symbol))
        .chain(undone)
        .chain(claim.scope.iter().map(|symbol| &symbol.pattern))
}

fn record(workspace: &Workspace, symbol: &str, function: &Function) -> SymbolRecord {
    SymbolRecord {
        symbol: symbol.to_owned(),
        place: Place::of_function(workspace, function),
        excerpt: Excerpt::of(workspace, function.span),
        digest: sha256(&workspace.digest_text(function.span)),
    }
}

/// Returns the digests of every function that a claim names or its checks examined, sorted by path.
pub(crate) fn rests_on(
    builds: &[&Workspace],
    symbols: &[SymbolRecord],
    checks: &[CheckResult],
    followed: &BTreeSet<Name>,
) -> Vec<SymbolDigest> {
    let named = symbols.iter().map(|symbol| symbol.place.item.as_str());
    let looked_into = checks
        .iter()
        .flat_map(|check| &check.outcome.sites)
        .map(|site| site.place.item.as_str());
    let paths: BTreeSet<&str> = named
        .chain(looked_into)
        .chain(followed.iter().map(|path| &**path))
        .collect();

    let digest = |path: &str| {
        let has = |build: &&&Workspace| {
            build
                .functions()
                .binary_search_by(|function| (*function.path).cmp(path))
                .is_ok()
        };
        let workspace = builds.iter().find(has).unwrap_or(&builds[0]);
        let all = workspace.functions();
        // Functions with the same path, as when two targets share a file, are hashed in order.
        let same_path = all[all.partition_point(|function| *function.path < *path)..]
            .iter()
            .take_while(|function| *function.path == *path);
        sha256(
            &same_path
                .map(|function| workspace.digest_text(function.span))
                .collect::<Vec<_>>()
                .join("\n"),
        )
    };

    paths
        .into_iter()
        .map(|path| SymbolDigest {
            path: path.to_owned(),
            digest: digest(path),
        })
        .collect()
}
