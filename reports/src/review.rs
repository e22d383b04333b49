//! Renders the review of a change as Markdown of at most 300 words.

use std::collections::{BTreeMap, BTreeSet};

use interlock_claims::Place;
use interlock_claims::internal::{Review, ReviewItem, ReviewTopic, ReviewVerdict, Siblings};

use crate::coverage_text::counted;
use crate::markdown_text::{code, prose};

/// The limit of 300 words, less those that the GitHub action adds.
const N_WORDS_MAX: usize = 280;

/// The most siblings of one kind that are named.
const N_SIBLINGS_MAX: usize = 6;

/// The number of items of each topic that come before the other items of any topic.
const N_LEADING: usize = 2;

/// The most items of one topic about one function.
const N_PER_FUNCTION_MAX: usize = 4;

/// Renders a review. Its first line has the verdict, and is the only one if there is no item.
#[must_use]
pub fn review_markdown(review: &Review) -> String {
    let mut shown = BTreeSet::new();
    for idx in by_priority(&review.items).into_iter().take(N_WORDS_MAX) {
        shown.insert(idx);
        if document(review, &shown).split_whitespace().count() > N_WORDS_MAX {
            shown.remove(&idx);
        }
    }
    document(review, &shown)
}

/// Returns the indices of the items in the order in which they get room: the leading ones of each
/// topic, then one for each further function, then the rest.
fn by_priority(items: &[ReviewItem]) -> Vec<usize> {
    let mut order = Vec::new();
    let (mut by_topic, mut by_function) = (BTreeMap::new(), BTreeMap::new());
    let mut named = BTreeSet::new();
    for (idx, item) in items.iter().enumerate() {
        let function = (&item.place.file, &item.place.item);
        let n_earlier = next(by_function.entry((item.topic, function)).or_default());
        let is_first = named.insert(function);
        let round = match n_earlier {
            0 if next(by_topic.entry(item.topic).or_default()) < N_LEADING
                && item.topic < ReviewTopic::Change =>
            {
                0
            }
            0 if is_first || item.topic <= ReviewTopic::Risk => 1,
            _ => 2 + n_earlier,
        };
        order.extend((n_earlier < N_PER_FUNCTION_MAX).then_some((round, idx)));
    }
    order.sort_unstable();
    order.into_iter().map(|(_, idx)| idx).collect()
}

/// Increments a counter, and returns its earlier value.
fn next(counter: &mut usize) -> usize {
    std::mem::replace(counter, *counter + 1)
}

fn document(review: &Review, shown: &BTreeSet<usize>) -> String {
    let mut text = head(review);
    let items = Vec::from_iter(shown.iter().map(|idx| &review.items[*idx]));
    for section in items.chunk_by(|one, other| one.topic == other.topic) {
        text += &format!("\n{}:\n\n", words(section[0].topic).0);
        text.extend(section.iter().map(|item| line(item)));
    }

    let left_out = review
        .items
        .iter()
        .enumerate()
        .filter(|(idx, _)| !shown.contains(idx));
    if shown.len() < review.items.len() {
        text += &format!("\nLeft out: {}.\n", counts(left_out.map(|(_, item)| item)));
    }
    text
}

fn head(review: &Review) -> String {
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
        _ if review.items.is_empty() => "the workspace has no function to read".to_owned(),
        _ => counts(review.items.iter()),
    };
    let cut = if review.is_cut {
        " The search for siblings was cut short."
    } else {
        ""
    };
    format!("**{verdict}**: {summary}.{cut}\n")
}

/// Returns the heading of a topic, and the noun for one of its items.
fn words(topic: ReviewTopic) -> (&'static str, &'static str) {
    match topic {
        ReviewTopic::NewWarning => ("New warnings", "new warning"),
        ReviewTopic::Unread => ("Not read", "unread part"),
        ReviewTopic::Risk => ("Risks", "risk"),
        ReviewTopic::RemovedWarning => ("Removed warnings", "removed warning"),
        ReviewTopic::LockOrder => ("New lock orders", "new lock order"),
        ReviewTopic::Change => ("Synchronisation", "synchronisation change"),
        ReviewTopic::Note => ("Notes", "note"),
    }
}

fn counts<'a>(items: impl Iterator<Item = &'a ReviewItem>) -> String {
    let topics = Vec::from_iter(items.map(|item| item.topic));
    let groups = topics.chunk_by(PartialEq::eq);
    Vec::from_iter(groups.map(|same| counted(same.len(), words(same[0]).1))).join(", ")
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
