//! Suggestions for misspelt names.

/// The minimum similarity, from 0 to 1, for a name to be suggested.
const SIMILARITY_MIN: f64 = 0.75;

/// Returns up to `n_max` candidates most similar to `name`, best first.
pub(crate) fn nearest<'a>(
    name: &str,
    candidates: impl Iterator<Item = &'a str>,
    n_max: usize,
) -> Vec<&'a str> {
    let mut ranked: Vec<(f64, &str)> = candidates
        .map(|candidate| (strsim::jaro_winkler(name, candidate), candidate))
        .filter(|(similarity, _)| *similarity >= SIMILARITY_MIN)
        .collect();
    ranked.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(b.1)));
    ranked.dedup_by_key(|(_, candidate)| *candidate);
    ranked
        .into_iter()
        .take(n_max)
        .map(|(_, candidate)| candidate)
        .collect()
}

/// Returns the last two segments of a path, which is the part that users tend to misspell.
pub(crate) fn last_two_segments(path: &str) -> &str {
    path.rmatch_indices("::")
        .nth(1)
        .map_or(path, |(idx, separator)| &path[idx + separator.len()..])
}

/// Returns up to three paths whose last two segments are most similar to those of `symbol`.
pub(crate) fn nearest_paths<'a>(
    symbol: &str,
    paths: impl Iterator<Item = &'a str>,
) -> Vec<&'a str> {
    let wanted = last_two_segments(symbol);
    let mut ranked: Vec<(f64, &str)> = paths
        .map(|path| (strsim::jaro_winkler(wanted, last_two_segments(path)), path))
        .filter(|(similarity, _)| *similarity >= SIMILARITY_MIN)
        .collect();
    ranked.sort_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(b.1)));
    ranked.dedup_by_key(|(_, path)| *path);
    ranked.into_iter().take(3).map(|(_, path)| path).collect()
}

/// Formats `; did you mean ..?`, or returns an empty string if there are no suggestions.
pub(crate) fn did_you_mean(near: &[&str]) -> String {
    match near {
        [] => String::new(),
        _ => format!("; did you mean `{}`?", near.join("` or `")),
    }
}

/// Returns the last segment of a path. The number of a tuple's field keeps its type.
pub(crate) fn field_name(path: &str) -> &str {
    match path.rsplit_once("::") {
        Some((_, name)) if name.starts_with(char::is_numeric) => last_two_segments(path),
        Some((_, name)) => name,
        None => path,
    }
}
