//! Says how much of a fix an audit guards, in the words that all formats share.

use interlock_claims::Method;
use interlock_claims::internal::{ClaimResult, FixCoverage, Piece, Unguarded, Verdict};
use serde_json::{Value, json};

use crate::audit::report::AuditPage;
use crate::text::markdown::{code, prose};

/// The limit of a claim for which [`only_pins`] holds.
pub const ONLY_PINS: &str =
    "the checks show that the fix is still in place, but not that it cures the bug";

/// The number of places that a headline names.
const N_PLACES_MAX: usize = 3;

/// Returns `true` if all checks of a claim only keep events in place.
#[must_use]
pub fn only_pins(result: &ClaimResult) -> bool {
    result.claim.methods.iter().all(Method::is_pin)
}

/// Returns the new warnings, the headline, and a line for each piece and gap, as unescaped text.
#[must_use]
pub fn fix_lines(fix: &FixCoverage) -> Vec<String> {
    let entries = entries(fix).into_iter().map(|entry| format!("  {entry}"));
    let warnings = fix
        .new_warnings
        .iter()
        .map(|warning| format!("the change introduces a warning at {warning}"));
    warnings.chain([headline(fix)]).chain(entries).collect()
}

/// Renders a Markdown paragraph for each audit whose fix is only partly guarded.
#[must_use]
pub fn fixes_markdown(pages: &[AuditPage<'_>]) -> String {
    let paragraph = |page: &AuditPage<'_>| {
        // A bug that has returned is no gap in the audit.
        let mut claims = page.report.audit.claims.iter();
        let is_refuted = claims.any(|result| result.verdict == Verdict::Refuted);
        let fix = page.fix.filter(|fix| !fix.is_whole && !is_refuted)?;
        Some(format!(
            "\nIn {}, {}.\n",
            code(page.report.name),
            prose(&headline(fix))
        ))
    };
    pages.iter().filter_map(paragraph).collect()
}

/// Returns the names of a claim's grounds. Pinned events do not prove that a bug is absent.
pub(crate) fn ground_names(result: &ClaimResult) -> Vec<&'static str> {
    let (mut grounds, mut methods) = (result.grounds, result.claim.methods.iter());
    let is_pinned = methods.all(|method| method.is_pin() || method.is_executed())
        && std::mem::take(&mut grounds.static_proof);
    is_pinned
        .then_some("pinned events")
        .into_iter()
        .chain(grounds.names())
        .collect()
}

pub(crate) fn headline(fix: &FixCoverage) -> String {
    let gaps = fix.gaps();
    let named = gaps[..gaps.len().min(N_PLACES_MAX)]
        .join("`, `")
        .replace(char::is_control, " ");
    match gaps.len() {
        0 if fix.is_whole => "the audit covers the whole fix".to_owned(),
        0 => "the audit covers only part of the fix: a claim is not shown to hold".to_owned(),
        1..=N_PLACES_MAX => {
            format!("the audit covers only part of the fix, with gaps in `{named}`")
        }
        n_gaps => format!(
            "the audit covers only part of the fix, with gaps in `{named}` and {} more",
            n_gaps - N_PLACES_MAX
        ),
    }
}

/// Describes each piece, and each other place with a gap. The gaps come first.
pub(crate) fn entries(fix: &FixCoverage) -> Vec<String> {
    let gap = |place: &str| {
        let piece = fix.pieces.iter().find(|piece| piece.function == place);
        let listed = Vec::from_iter(fix.unguarded.iter().filter(|code| code.within == place));
        let why = piece
            .and_then(|piece| piece.gap.as_ref())
            .or(listed.first().map(|code| &code.why));
        let mut text = match piece.is_some_and(|piece| !piece.claims.is_empty()) {
            true => format!("`{place}` is covered in part"),
            false => format!("`{place}` is not covered"),
        };
        text.extend(why.map(|why| format!(": {why}")));
        let shown = listed
            .first()
            .filter(|first| !first.code.is_empty() && Some(&first.why) == why);
        text.extend(shown.map(|first| match listed.len() - 1 {
            0 => format!(" (`{}`)", first.code),
            n_more => format!(" (`{}` and {n_more} more)", first.code),
        }));
        text
    };
    let guarded = fix.pieces.iter().filter(|piece| piece.gap.is_none());
    let guarded = guarded.map(|piece| {
        format!(
            "`{}` is covered by the claim `{}`",
            piece.function,
            piece.claims.join("`, `")
        )
    });
    fix.gaps().into_iter().map(gap).chain(guarded).collect()
}

pub(crate) fn fix_json(fix: &FixCoverage) -> Value {
    let piece = |piece: &Piece| {
        json!({
            "function": piece.function, "guarded": piece.gap.is_none(),
            "claims": piece.claims, "reason": piece.gap,
        })
    };
    let unguarded =
        |code: &Unguarded| json!({ "within": code.within, "code": code.code, "reason": code.why });
    json!({
        "guarded": if fix.is_whole { "wholly" } else { "partly" },
        "pieces": fix.pieces.iter().map(piece).collect::<Value>(),
        "unguarded": fix.unguarded.iter().map(unguarded).collect::<Value>(),
    })
}

/// Returns the ids of the claims that only pin events, if the audit is about a fix.
pub(crate) fn pinning_claims<'a>(page: &AuditPage<'a>) -> Vec<&'a str> {
    let claims = page
        .report
        .audit
        .claims
        .iter()
        .filter(|result| page.fix.is_some() && only_pins(result));
    claims.map(|result| result.claim.id.as_str()).collect()
}

/// Returns [`fix_lines`], and a line for each claim that only pins events.
pub(crate) fn fix_notes(page: &AuditPage<'_>) -> Vec<String> {
    let pins = pinning_claims(page)
        .into_iter()
        .map(|id| format!("{id}: {ONLY_PINS}"));
    page.fix
        .into_iter()
        .flat_map(fix_lines)
        .chain(pins)
        .collect()
}
