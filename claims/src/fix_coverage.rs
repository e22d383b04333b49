//! Tells from the results of an audit which pieces of its fix are guarded.

use crate::internal::{Audit, ClaimResult, ControlResult, ControlVerdict, Verdict};
use crate::{FixOutline, Unguarded};

/// The extent to which an audit guards its fix.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FixCoverage {
    /// `true` if every piece is guarded, and no other changed code is left.
    pub is_whole: bool,
    /// The pieces, in the order of the manifest.
    pub pieces: Vec<Piece>,
    /// The changed code that no check keeps in place, within pieces or elsewhere.
    pub unguarded: Vec<Unguarded>,
    /// The warnings that the fix brings, if it has just been compared with its parent.
    pub new_warnings: Vec<String>,
}

/// A function whose synchronisation a fix has changed.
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
                .map(|function| Piece::of(function, outline, audit)),
        );
        let mut controls = audit.claims.iter().flat_map(|result| &result.controls);
        FixCoverage {
            is_whole: outline.unguarded.is_empty()
                && pieces.iter().all(|piece| piece.gap.is_none())
                && audit.claims.iter().all(stands)
                && controls.any(is_noticed),
            pieces,
            unguarded: outline.unguarded.clone(),
            new_warnings: outline.new_warnings.clone(),
        }
    }

    /// Returns the functions and files that have unguarded code, each once.
    #[must_use]
    pub fn gaps(&self) -> Vec<&str> {
        let pieces = self.pieces.iter().filter(|piece| piece.gap.is_some());
        let mut places = Vec::from_iter(pieces.map(|piece| piece.function.as_str()));
        for code in &self.unguarded {
            if !places.contains(&code.within.as_str()) {
                places.push(&code.within);
            }
        }
        places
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
