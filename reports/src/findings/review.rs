//! Renders the review of a change as Markdown of at most 300 words.

use interlock_claims::Place;
use interlock_claims::internal::{
    ChangedFunction, Review, ReviewItem, ReviewTopic, ReviewVerdict, Siblings,
};

use crate::text::markdown::{code, prose};
use crate::text::plural::counted;

/// The limit of 300 words, less those that the GitHub action adds.
const N_WORDS_MAX: usize = 280;

/// The most siblings of one kind that are named.
const N_SIBLINGS_MAX: usize = 6;

/// The most changed functions that the first line names.
const N_FUNCTIONS_MAX: usize = 3;

/// Renders a review. Its first line has the verdict, and is the only one if there is no item.
#[must_use]
pub fn review_markdown(review: &Review) -> String {
    let (verdict, summary) = head(review);
    let items = review_items(review);
    let gap = if items.is_empty() { "" } else { "\n" };
    format!("**{verdict}**: {summary}\n{gap}{items}")
}

/// Returns the first line of a review, as unescaped text.
pub(crate) fn review_line(review: &Review) -> String {
    let (verdict, summary) = head(review);
    format!("{verdict}: {summary}")
}

/// Renders the list of a review's items.
pub(crate) fn review_items(review: &Review) -> String {
    let items = &review.items;
    // The topics take turns, so that a long one hides no other.
    let mut by_turn = Vec::from_iter(0..items.len());
    by_turn.sort_by_key(|idx| idx - items.partition_point(|it| it.topic < items[*idx].topic));

    let mut n_words = review_line(review).split_whitespace().count();
    by_turn.retain(|idx| {
        n_words += line(&items[*idx]).split_whitespace().count();
        n_words <= N_WORDS_MAX
    });
    by_turn.sort_unstable();

    let mut text = String::from_iter(by_turn.iter().map(|idx| line(&items[*idx])));
    if let n_left_out @ 1.. = items.len() - by_turn.len() {
        text += &format!("\nAnd {n_left_out} more.\n");
    }
    text
}

/// Renders the verdict of a review as one fixed word, for scripts.
#[must_use]
pub fn review_verdict(review: &Review) -> String {
    let word = match review.verdict() {
        ReviewVerdict::NewWarnings => "new-warnings",
        ReviewVerdict::Incomplete => "incomplete",
        ReviewVerdict::FewerWarnings => "fewer-warnings",
        ReviewVerdict::ReadClosely => "read-closely",
        ReviewVerdict::Changed => "changed",
        ReviewVerdict::Unchanged => "unchanged",
    };
    format!("{word}\n")
}

/// Returns the verdict of a review, and its reasons.
fn head(review: &Review) -> (&'static str, String) {
    let verdict = match review.verdict() {
        ReviewVerdict::NewWarnings => "NEW WARNINGS",
        ReviewVerdict::Incomplete => "INCOMPLETE",
        ReviewVerdict::FewerWarnings => "FEWER WARNINGS",
        ReviewVerdict::ReadClosely => "READ CLOSELY",
        ReviewVerdict::Changed => "CHANGED",
        ReviewVerdict::Unchanged => "UNCHANGED",
    };
    let summary = match review.verdict() {
        ReviewVerdict::Unchanged => {
            "no change of findings, lock orders, joins, signals or guards was found".to_owned()
        }
        ReviewVerdict::Changed if review.items.is_empty() => match changed_functions(review) {
            Some(names) => {
                format!("code that synchronises is edited in {names}")
            }
            None => format!("{} came or went", counted(review.n_notes, "note")),
        },
        ReviewVerdict::Changed | ReviewVerdict::ReadClosely => match changed_functions(review) {
            Some(names) => format!(
                "{}. Code that synchronises is also edited in {names}",
                counts(review)
            ),
            None => counts(review),
        },
        _ if review.items.is_empty() => "the workspace has no function to read".to_owned(),
        _ => counts(review),
    };
    let cut = if review.is_cut {
        " The search for similar code elsewhere stopped at its limit."
    } else {
        ""
    };
    (verdict, format!("{summary}.{cut}"))
}

/// Names the functions that synchronise in a new way and have no item, as a place to start reading.
fn changed_functions(review: &Review) -> Option<String> {
    let has_item = |place: &Place| review.items.iter().any(|it| it.place.item == place.item);
    let mut functions = review
        .changed
        .iter()
        .filter(|it| !it.place.as_ref().is_some_and(has_item));
    let name = |function: &ChangedFunction| {
        let place = function.place.as_ref().map_or("gone".to_owned(), location);
        format!("{} ({place})", code(&function.name))
    };
    let mut names = Vec::from_iter(functions.by_ref().take(N_FUNCTIONS_MAX).map(name));
    if let n_more @ 1.. = functions.count() {
        names.push(format!("and {n_more} more"));
    }
    (!names.is_empty()).then(|| names.join(", "))
}

fn counts(review: &Review) -> String {
    let words = Vec::from_iter(review.items.iter().map(|item| match item.topic {
        ReviewTopic::NewWarning => ("new warning", ""),
        ReviewTopic::Unread => ("part", " that could not be read"),
        ReviewTopic::Risk | ReviewTopic::AuditedFix | ReviewTopic::Sibling => {
            ("thing", " to check")
        }
        ReviewTopic::RemovedWarning => ("removed warning", ""),
        ReviewTopic::LockOrder => ("new lock order", ""),
        ReviewTopic::HiddenWarning => ("warning", " no longer reported"),
    }));
    let groups = words.chunk_by(|one, other| one == other);
    Vec::from_iter(groups.map(|same| counted(same.len(), same[0].0) + same[0].1)).join(", ")
}

fn line(item: &ReviewItem) -> String {
    let age = if item.is_old { " (old)" } else { "" };
    let siblings = item.siblings.as_ref().map(siblings).unwrap_or_default();
    format!(
        "- {}{age}: {}.{siblings}\n",
        location(&item.place),
        prose(&item.text)
    )
}

fn siblings(siblings: &Siblings) -> String {
    let anchor = siblings
        .anchor
        .as_ref()
        .map(|own| format!(" with {}", prose(own)))
        .unwrap_or_default();
    let kinds = [
        (&siblings.having, ["has", "have"]),
        (&siblings.lacking, ["lacks", "lack"]),
    ];
    let mut clauses = Vec::new();
    for (places, verbs) in kinds.into_iter().filter(|(places, _)| !places.is_empty()) {
        let subject = match clauses.is_empty() {
            true => counted(places.len(), "other place") + &anchor,
            false => places.len().to_string(),
        };
        let mut named = Vec::from_iter(places.iter().take(N_SIBLINGS_MAX).map(location));
        named.extend((places.len() > N_SIBLINGS_MAX).then(|| "…".to_owned()));
        clauses.push(format!(
            "{subject} {} it ({})",
            verbs[usize::from(places.len() > 1)],
            named.join(", ")
        ));
    }
    format!(" {}.", clauses.join("; "))
}

fn location(place: &Place) -> String {
    code(&format!("{}:{}", place.file, place.range.start.line))
}
