//! The limits of a whole audit: what its author assumes or leaves out, and what was not analysed.

use interlock_claims::Assume;
use interlock_claims::internal::Audit;

use super::one_line;
use super::words::{listed_in_words, paragraph};
use crate::findings::coverage_text::coverage_lines;
use crate::text::markdown::code;

/// Renders each assumption once, with the claims that need it, and the statements that are left out.
pub(super) fn authors_limits(audit: &Audit) -> String {
    let mut assumed: Vec<(&Assume, Vec<String>)> = Vec::new();
    for (position, result) in (1_usize..).zip(&audit.claims) {
        for assume in &result.assumed {
            let is_same =
                |known: &Assume| (&known.about, &known.reason) == (&assume.about, &assume.reason);
            match assumed.iter_mut().find(|(known, _)| is_same(known)) {
                Some((_, users)) => users.push(position.to_string()),
                None => assumed.push((assume, vec![position.to_string()])),
            }
        }
    }
    let assumptions = String::from_iter(assumed.into_iter().map(|(assume, users)| {
        let (about, users) = (code(&assume.about.to_string()), listed_in_words(users));
        format!("- {} ({about}, for {users})\n", paragraph(&assume.reason))
    }));
    let mut left_out = String::new();
    push_list(&mut left_out, audit.preface.not_claimed.iter());

    let lists = [
        ("Assumed by the author, and not checked", assumptions),
        ("Not claimed", left_out),
    ];
    let lists = lists.iter().filter(|(_, rows)| !rows.is_empty());
    lists
        .map(|(heading, rows)| format!("## {heading}\n\n{rows}\n"))
        .collect()
}

pub(crate) fn push_not_analysed(text: &mut String, audit: &Audit) {
    text.push_str("\n### What was not analysed\n\nRead and not read:\n\n");
    push_list(text, coverage_lines(&audit.coverage).iter());
    if !audit.blind_spots.is_empty() {
        text.push_str("\nBlind spots:\n\n");
        push_list(text, audit.blind_spots.iter());
    }
    if !audit.claims.is_empty() {
        text.push_str("\nA verdict covers only what its checks state; a title may say more.\n");
    }
}

fn push_list<'a>(text: &mut String, lines: impl Iterator<Item = &'a String>) {
    for line in lines {
        text.push_str(&format!("- {}\n", one_line(line)));
    }
}
