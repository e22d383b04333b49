//! Renders the review of a change as Markdown of at most 300 words.

use std::collections::{BTreeMap, BTreeSet};

use interlock_claims::Place;
use interlock_claims::internal::{Review, ReviewItem, ReviewTopic, ReviewVerdict, Siblings};

use crate::text::markdown::{code, prose};
use crate::text::plural::counted;

/// The limit of 300 words, less those that the GitHub action adds.
const N_WORDS_MAX: usize = 280;

/// The most siblings of one kind that are named.
const N_SIBLINGS_MAX: usize = 6;

/// The number of entries of each topic that come before the other entries of any topic.
const N_LEADING: usize = 2;

/// The most further lines that an entry names.
const N_LINES_MAX: usize = 6;

/// One bullet: an item in full, and more of its topic and function by their lines.
struct Entry<'a> {
    item: &'a ReviewItem,
    further: Vec<&'a ReviewItem>,
}

/// Renders a review. Its first line has the verdict, and is the only one if there is no item.
#[must_use]
pub fn review_markdown(review: &Review) -> String {
    let fits = |text: &str| text.split_whitespace().count() <= N_WORDS_MAX;
    let each_risk = entries(review, &[ReviewTopic::Change]);
    let whole = document(review, &each_risk.iter().enumerate().collect());
    if fits(&whole) {
        return whole;
    }

    let entries = entries(review, &[ReviewTopic::Risk, ReviewTopic::Change]);
    let mut shown = BTreeMap::new();
    for idx in by_priority(&entries).into_iter().take(N_WORDS_MAX) {
        shown.insert(idx, &entries[idx]);
        if !fits(&document(review, &shown)) {
            shown.remove(&idx);
        }
    }
    document(review, &shown)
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

/// Makes one entry of a function's items in each `grouped` topic. Items with siblings stay apart.
fn entries<'a>(review: &'a Review, grouped: &[ReviewTopic]) -> Vec<Entry<'a>> {
    let (mut entries, mut firsts) = (Vec::<Entry<'_>>::new(), BTreeMap::new());
    for item in &review.items {
        let key = (item.topic, &item.place.file, &item.place.item, item.is_old);
        let joins = grouped.contains(&item.topic) && item.siblings.is_none();
        let first = *firsts.entry(key).or_insert(entries.len());
        match entries.get_mut(first).filter(|_| joins) {
            Some(entry) => entry
                .further
                .extend((entry.further.len() < N_LINES_MAX).then_some(item)),
            None => entries.push(Entry {
                item,
                further: Vec::new(),
            }),
        }
    }
    entries
}

/// Returns the indices of the entries in the order in which they get room: the leading ones of each
/// topic, then one for each further function, then the rest.
fn by_priority(entries: &[Entry<'_>]) -> Vec<usize> {
    let (mut order, mut named) = (Vec::new(), BTreeSet::new());
    for (idx, Entry { item, .. }) in entries.iter().enumerate() {
        let rank = idx - entries.partition_point(|other| other.item.topic < item.topic);
        let is_leading = rank < N_LEADING && item.topic != ReviewTopic::Note;
        // One new call can bring many lock orders, in callers that did not change.
        let is_first = item.topic != ReviewTopic::LockOrder
            && named.insert((&item.place.file, &item.place.item, item.is_old));
        order.push((!is_leading, !is_leading && !is_first, idx));
    }
    order.sort_unstable();
    order.into_iter().map(|(.., idx)| idx).collect()
}

fn document(review: &Review, shown: &BTreeMap<usize, &Entry<'_>>) -> String {
    let (mut text, mut left_out) = (head(review), tally(review));
    let entries = Vec::from_iter(shown.values());
    for section in entries.chunk_by(|one, other| one.item.topic == other.item.topic) {
        let topic = section[0].item.topic;
        text += &format!("\n{}:\n\n", words(topic).0);
        for entry in section {
            text += &line(entry);
            left_out
                .entry(topic)
                .and_modify(|n_items| *n_items -= 1 + entry.further.len());
        }
    }

    left_out.retain(|_, n_items| *n_items > 0);
    if !left_out.is_empty() {
        text += &format!("\nLeft out: {}.\n", counts(&left_out));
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
        _ => counts(&tally(review)),
    };
    let cut = if review.is_cut {
        " The search for similar code elsewhere stopped at its limit."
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

fn tally(review: &Review) -> BTreeMap<ReviewTopic, usize> {
    let groups = review.items.chunk_by(|one, other| one.topic == other.topic);
    groups.map(|same| (same[0].topic, same.len())).collect()
}

fn counts(tally: &BTreeMap<ReviewTopic, usize>) -> String {
    Vec::from_iter(
        tally
            .iter()
            .map(|(topic, n_items)| counted(*n_items, words(*topic).1)),
    )
    .join(", ")
}

fn line(Entry { item, further }: &Entry<'_>) -> String {
    let age = if item.is_old { " (old)" } else { "" };
    let mut text = format!("- {}{age}: {}.", location(&item.place), prose(&item.text));
    text.extend(item.siblings.as_ref().map(siblings));

    let lines = BTreeSet::from_iter(further.iter().map(|own| own.place.range.start.line));
    match &Vec::from_iter(lines.iter().map(u32::to_string))[..] {
        [] => text + "\n",
        [line] => format!("{text} Also line {line}.\n"),
        lines => format!("{text} Also lines {}.\n", lines.join(", ")),
    }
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
