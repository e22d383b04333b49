//! Renders a check's evidence and the code locations that it examined. A location is shown with its
//! function's name, and the reasoning as numbered steps.

use interlock_claims::internal::Evidence;
use interlock_claims::{Place, Site};
use interlock_lints::Certainty;

use super::link::Links;
use super::one_line;
use crate::text::markdown::code;
use crate::text::plural::counted;

/// The maximum number of entries in a list of code locations or functions. The JSON
/// report has them all.
pub(crate) const N_LISTED_MAX: usize = 8;

/// Appends the number of code locations that a check examined, and lists the first few.
pub(crate) fn push_sites(text: &mut String, links: &Links, sites: &[Site]) {
    if sites.is_empty() {
        text.push_str("\nIt examined no code.\n");
        return;
    }
    text.push_str(&format!(
        "\nIt examined {}:\n\n",
        counted(sites.len(), "site")
    ));
    for site in sites.iter().take(N_LISTED_MAX) {
        text.push_str(&format!(
            "- {}: {}{}\n",
            links.place(&site.place),
            one_line(&site.what),
            line_of(&site.place)
        ));
    }
    push_more(text, sites.len(), N_LISTED_MAX);
}

/// Appends the list item that says how many items were omitted.
fn push_more(text: &mut String, n_items: usize, n_listed_max: usize) {
    if n_items > n_listed_max {
        text.push_str(&format!(
            "- and {} more, not listed\n",
            n_items - n_listed_max
        ));
    }
}

/// Appends at most `n_max` numbered pieces of evidence, each headed by `label`. The others take
/// one line each.
pub(crate) fn push_evidence(
    text: &mut String,
    links: &Links,
    label: &str,
    evidence: &[Evidence],
    n_max: usize,
) {
    for (position, evidence) in (1..).zip(evidence).take(n_max) {
        push_one(text, links, &format!("{label} {position}"), evidence);
    }
    if evidence.len() > n_max {
        text.push_str(&format!("\nAnd {} more:\n\n", evidence.len() - n_max));
    }
    for found in evidence.iter().skip(n_max) {
        let (place, message) = (links.place(&found.primary), one_line(&found.message));
        text.push_str(&format!("- {place}: {message}\n"));
    }
}

fn push_one(text: &mut String, links: &Links, label: &str, evidence: &Evidence) {
    let (message, place) = (one_line(&evidence.message), links.place(&evidence.primary));
    let is_a_step = evidence
        .steps
        .iter()
        .any(|step| step.place == evidence.primary);
    let line = if is_a_step {
        String::new()
    } else {
        line_of(&evidence.primary)
    };
    let certainty = certainty(&evidence.certainty);
    text.push_str(&format!(
        "\n**{label}** ({certainty}): {message}, at {place}{line}\n"
    ));

    if !evidence.steps.is_empty() {
        text.push('\n');
    }
    for (position, step) in (1..).zip(&evidence.steps) {
        let (place, message) = (links.place(&step.place), one_line(&step.message));
        text.push_str(&format!(
            "{position}. {place}: {message}{}\n",
            line_of(&step.place)
        ));
    }
}

/// Returns the source line of a location, formatted to follow its description.
fn line_of(place: &Place) -> String {
    if place.line_text.is_empty() {
        String::new()
    } else {
        format!(": {}", code(&place.line_text))
    }
}

fn certainty(certainty: &Certainty) -> String {
    match certainty {
        Certainty::Proven | Certainty::Derived => certainty.word().to_owned(),
        Certainty::Assumed(what) => format!("assumed: {}", one_line(what)),
    }
}
