//! Tells from the results of an audit which pieces of its fix are guarded.

use crate::FixOutline;
use crate::internal::{Audit, ClaimResult, ControlResult, ControlVerdict, Verdict};

/// The extent to which an audit guards its fix.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FixCoverage {
    /// `true` if every piece is guarded, and no other changed code is left.
    pub is_whole: bool,
    /// The pieces, in the order of the manifest.
    pub pieces: Vec<Piece>,
    /// The fix as the manifest states it.
    pub outline: FixOutline,
}

/// A function that a fix has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Piece {
    /// The function's symbol.
    pub function: String,
    /// The ids of the claims that notice when the piece is set back.
    pub claims: Vec<String>,
    /// The reason why the piece is not guarded, or `None` if it is.
    pub gap: Option<String>,
}

impl FixCoverage {
    /// Compares the outline of a fix with the controls that were noticed.
    #[must_use]
    pub fn of(outline: &FixOutline, audit: &Audit) -> FixCoverage {
        let pieces = Vec::from_iter(
            outline
                .pieces
                .iter()
                .chain(outline.watches.iter().map(|watch| &watch.function))
                .map(|function| Piece::of(function, outline, audit)),
        );
        let mut controls = audit.claims.iter().flat_map(|result| &result.controls);
        FixCoverage {
            is_whole: outline.unguarded.is_empty()
                && pieces.iter().all(|piece| piece.gap.is_none())
                && audit.claims.iter().all(stands)
                && controls.any(is_noticed),
            pieces,
            outline: outline.clone(),
        }
    }
}

impl Piece {
    fn of(function: &String, outline: &FixOutline, audit: &Audit) -> Piece {
        let (mut claims, mut gap) = (Vec::new(), None);
        for result in &audit.claims {
            let controls = result.claim.bugs.iter().zip(&result.controls);
            let controls = controls.filter(|(bug, _)| {
                bug.by
                    .undo()
                    .is_some_and(|undo| undo.pieces.contains(function))
            });
            let (controls, id) = (
                Vec::from_iter(controls.map(|(_, control)| control)),
                &result.claim.id,
            );
            match controls.first() {
                None => {}
                Some(_) if !stands(result) => {
                    gap = Some(format!("the claim `{id}` is {}", result.verdict))
                }
                Some(_) if controls.iter().copied().any(is_noticed) => claims.push(id.clone()),
                Some(control) => {
                    gap = Some(format!(
                        "undoing it in the claim `{id}` {}",
                        control.verdict.predicate()
                    ))
                }
            }
        }

        let listed = outline
            .unguarded
            .iter()
            .find(|code| code.within == *function);
        let unclaimed = claims
            .is_empty()
            .then(|| "no claim tries undoing this change".to_owned());
        Piece {
            function: function.clone(),
            gap: gap.or(listed.map(|code| code.why.clone())).or(unclaimed),
            claims,
        }
    }
}

/// Returns `true` if every check of the claim that was run holds.
fn stands(result: &ClaimResult) -> bool {
    matches!(result.verdict, Verdict::Verified | Verdict::NotRun(_)) || result.verdict.is_guarded()
}

fn is_noticed(control: &ControlResult) -> bool {
    control.verdict == ControlVerdict::MadeFail
}
