//! The digests that a record keeps of functions.

use std::collections::BTreeMap;

use interlock_source::Workspace;
use sha2::{Digest, Sha256};

/// The number of hexadecimal digits that a record keeps of a SHA-256.
const N_DIGITS: usize = 24;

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
        (!texts.is_empty()).then(|| of_tokens(&texts.join("\n")))
    };
    let digest = |path: &str| builds.iter().find_map(|build| in_build(build, path));
    paths
        .filter_map(|path| Some((path.to_owned(), digest(path)?)))
        .collect()
}

/// Returns the digest of tokens that are joined by spaces. Trailing commas are left out, because a
/// formatter adds and removes them.
pub(crate) fn of_tokens(joined: &str) -> String {
    let without = |text: String, close| text.replace(&format!(" , {close}"), &format!(" {close}"));
    short(&")]}>".chars().fold(joined.to_owned(), without))
}

pub(crate) fn short(text: &str) -> String {
    let mut digest = sha256(text);
    digest.truncate(N_DIGITS);
    digest
}

/// Returns the SHA-256 of `text` in hexadecimal.
pub(crate) fn sha256(text: &str) -> String {
    Sha256::digest(text.as_bytes())
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}
