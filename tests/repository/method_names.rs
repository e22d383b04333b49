//! Checks that the rules compare no more bare names than they do now. A rule asks what a call does
//! with `LibraryCall::does`, because a method of the workspace may have any name.

use crate::house_rules::own_files;

/// The most comparisons in the rules and queries. Lower it when you remove some.
const MAX_COMPARISONS: usize = 94;

/// The same for the events of audits and reviews.
const MAX_IN_EVENTS: usize = 3;

/// The code after `.name()` that compares the name with a lower-case word.
const BEFORE_WORD: [&str; 6] = [
    " == \"",
    " != \"",
    ", \"",
    ".contains(\"",
    ".ends_with(\"",
    ".starts_with(\"",
];

/// The code after `.name()` that starts a `match` on the name.
const BEFORE_ARMS: [&str; 2] = [" {", ") {"];

/// The words that name no function.
const KEYWORDS: [&str; 3] = ["false\"", "self\"", "true\""];

fn n_comparisons(text: &str) -> usize {
    let is_function = |word: &str| {
        word.starts_with(char::is_lowercase) && !KEYWORDS.iter().any(|own| word.starts_with(own))
    };
    let compares = |after: &&str| {
        let mut words = BEFORE_WORD
            .iter()
            .filter_map(|code| after.strip_prefix(code));
        words.any(is_function) || BEFORE_ARMS.iter().any(|code| after.starts_with(code))
    };
    text.split(".name()").skip(1).filter(compares).count()
}

#[test]
fn the_comparisons_of_bare_names_do_not_grow() {
    let folders = ["lints/src/queries/", "lints/src/rules/"];
    let n_found: usize = own_files()
        .iter()
        .filter(|file| folders.iter().any(|folder| file.path.starts_with(folder)))
        .map(|file| n_comparisons(&file.text))
        .sum();
    assert!(
        n_found <= MAX_COMPARISONS,
        "{n_found} comparisons of bare names: ask `call.does(Behaviour::..)` instead"
    );
}

#[test]
fn the_events_of_audits_compare_no_more_bare_names() {
    let n_found: usize = own_files()
        .iter()
        .filter(|file| file.path.starts_with("claims/src/events/"))
        .map(|file| n_comparisons(&file.text))
        .sum();
    assert!(
        n_found <= MAX_IN_EVENTS,
        "{n_found} comparisons of bare names: add a row to behaviours.txt instead"
    );
}

#[test]
fn a_comparison_of_a_bare_name_is_counted() {
    let bare = r#"a.name() == "send" || matches!(b.name(), "recv" | "next"); match c.name() {}"#;
    assert_eq!(n_comparisons(bare), 3);
    let others = r#"a.does(Behaviour::Sends) || b.name() == "self" || c.name() == "Ok""#;
    assert_eq!(n_comparisons(others), 0);
}
