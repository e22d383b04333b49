//! Renders the functions that a claim names: their locations, digests and source lines.

use std::collections::BTreeSet;

use interlock_claims::internal::ClaimResult;
use interlock_claims::{Method, Place, SymbolRecord};

use super::evidence::N_LISTED_MAX;
use super::link::Links;
use crate::text::markdown::{code, listing};
use crate::text::plural::counted;

/// The maximum number of functions whose source is shown for one claim.
const N_EXCERPTS_MAX: usize = 6;
/// The maximum number of source lines shown for one function.
const N_LINES_MAX: usize = 24;
/// The number of context lines before and after each examined location, if the function is too long
/// to show in full.
const N_LINES_AROUND: u32 = 2;

/// Appends the functions that a claim names.
pub(crate) fn push_symbols(text: &mut String, links: &Links, result: &ClaimResult) {
    if result.symbols.is_empty() {
        let mut symbols = result.claim.methods.iter().filter_map(Method::symbol);
        text.push_str(match symbols.next().or(result.claim.scope.first()) {
            Some(_) => "\nThe audited code has none of the functions that this claim names.\n",
            None => "\nThe claim names no function.\n",
        });
    }
    let examined_places = examined_places(result);
    for (idx, record) in result.symbols.iter().take(N_LISTED_MAX).enumerate() {
        push_symbol(text, links, record);
        if idx < N_EXCERPTS_MAX {
            push_excerpt(text, record, &examined_places);
        }
    }
    if result.symbols.len() > N_LISTED_MAX {
        text.push_str(&format!(
            "\nAnd {} more, not shown.\n",
            result.symbols.len() - N_LISTED_MAX
        ));
    }
}

fn push_symbol(text: &mut String, links: &Links, record: &SymbolRecord) {
    let (place, digest) = (links.place(&record.place), code(&record.digest));
    text.push_str(&format!("\n{place}, SHA-256 {digest}\n"));
}

/// Returns the code locations that the checks examined, and those that their evidence refers to.
fn examined_places(result: &ClaimResult) -> Vec<&Place> {
    let outcomes = || result.checks.iter().map(|check| &check.outcome);
    let sites = outcomes()
        .flat_map(|outcome| &outcome.sites)
        .map(|site| &site.place);
    let evidence = outcomes().flat_map(|outcome| &outcome.evidence);
    let argued = evidence.flat_map(|one| {
        one.steps
            .iter()
            .map(|step| &step.place)
            .chain([&one.primary])
    });
    sites.chain(argued).collect()
}

fn push_excerpt(text: &mut String, record: &SymbolRecord, examined_places: &[&Place]) {
    let numbered: Vec<(u32, &str)> = (record.excerpt.first_line..)
        .zip(record.excerpt.text.lines())
        .collect();
    let shown = shown_lines(&numbered, &lines_of(record, examined_places));
    for run in shown.chunk_by(|(one, _), (next, _)| one + 1 == *next) {
        text.push_str(&format!("\n{}", listing(run, 0)));
    }
    if shown.len() < numbered.len() {
        text.push_str(&format!(
            "\nShown: {} of {}.\n",
            shown.len(),
            counted(numbered.len(), "line")
        ));
    }
}

fn lines_of(record: &SymbolRecord, examined_places: &[&Place]) -> BTreeSet<u32> {
    let in_file = examined_places
        .iter()
        .filter(|place| place.file == record.place.file);
    in_file.map(|place| place.range.start.line).collect()
}

/// Selects the source lines of a function to show. A short function is shown in full. For a long
/// one, the result is its first line and as many lines around `sites` as fit.
fn shown_lines<'a>(numbered: &[(u32, &'a str)], sites: &BTreeSet<u32>) -> Vec<(u32, &'a str)> {
    if numbered.len() <= N_LINES_MAX {
        return numbered.to_vec();
    }
    let is_near = |line: u32| {
        sites
            .iter()
            .any(|site| site.abs_diff(line) <= N_LINES_AROUND)
    };
    let near = numbered.iter().skip(1).filter(|(line, _)| is_near(*line));
    let shown: Vec<_> = numbered
        .iter()
        .take(1)
        .chain(near)
        .take(N_LINES_MAX)
        .copied()
        .collect();
    if shown.len() > 1 {
        shown
    } else {
        numbered[..N_LINES_MAX].to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(n_lines: u32, sites: &[u32], expected: &[u32]) {
        let numbered: Vec<(u32, &str)> = (1..=n_lines).map(|line| (line, "x")).collect();
        let shown = shown_lines(&numbered, &sites.iter().copied().collect());
        assert_eq!(
            shown.iter().map(|(line, _)| *line).collect::<Vec<_>>(),
            expected
        );
    }

    #[test]
    fn a_short_symbol_is_shown_whole() {
        check(3, &[2], &[1, 2, 3]);
    }

    #[test]
    fn of_a_long_symbol_the_lines_around_the_sites_are_shown() {
        check(90, &[40, 60], &[1, 38, 39, 40, 41, 42, 58, 59, 60, 61, 62]);
    }

    #[test]
    fn without_sites_a_long_symbol_is_cut() {
        check(90, &[], &(1..=24).collect::<Vec<_>>());
    }
}
