//! The differences between two records of an audit.

use super::{Changes, Record, RecordedClaim};
use crate::manifest::VerdictKind;
use crate::verdict::Confidence;

/// The differences between two records.
#[derive(Clone, Debug)]
pub struct AuditDiff<'r> {
    /// The earlier record.
    pub old: &'r Record,
    /// The later record.
    pub new: &'r Record,
    /// The claims of the later record, followed by those that only the earlier one has.
    pub claims: Vec<ClaimDiff<'r>>,
    /// The changes in the packages that models and tests were built from.
    pub files: Changes,
}

/// The differences in one claim.
#[derive(Clone, Debug)]
pub struct ClaimDiff<'r> {
    /// The claim's id.
    pub id: &'r str,
    /// The claim in the earlier record.
    pub old: Option<&'r RecordedClaim>,
    /// The claim in the later record.
    pub new: Option<&'r RecordedClaim>,
    /// The direction in which the verdict moved.
    pub trend: Trend,
    /// `true` if the two manifests define the claim differently.
    pub is_redefined: bool,
    /// The changes in the functions that the verdict rests on.
    pub functions: Changes,
}

/// The direction in which a claim's verdict moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Trend {
    /// The verdict and its confidence are as strong as before.
    Same,
    /// The verdict or its confidence is stronger.
    Better,
    /// The verdict or its confidence is weaker.
    Worse,
    /// Only the later record has the claim.
    Added,
    /// Only the earlier record has the claim.
    Removed,
}

impl<'r> AuditDiff<'r> {
    /// Compares two records. Claims are matched by id.
    #[must_use]
    pub fn between(old: &'r Record, new: &'r Record) -> AuditDiff<'r> {
        let removed = old.claims.iter().filter(|own| new.claim(&own.id).is_none());
        let claim = |claim: &'r RecordedClaim| {
            let (old, new) = (old.claim(&claim.id), new.claim(&claim.id));
            let both = old.zip(new);
            ClaimDiff {
                id: &claim.id,
                old,
                new,
                trend: trend(old, new),
                is_redefined: both.is_some_and(|(old, new)| old.definition != new.definition),
                functions: both
                    .map(|(old, new)| Changes::between(&old.functions, &new.functions))
                    .unwrap_or_default(),
            }
        };
        let built = old.environment.as_ref().zip(new.environment.as_ref());
        AuditDiff {
            old,
            new,
            claims: new.claims.iter().chain(removed).map(claim).collect(),
            files: built
                .map(|(old, new)| Changes::between(&old.files, &new.files))
                .unwrap_or_default(),
        }
    }

    /// Returns 3 if a claim has become REFUTED, otherwise 4 if one that was VERIFIED or GUARDED is weaker or
    /// gone, otherwise 0.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        let mut code = 0;
        for claim in &self.claims {
            let old = claim.old.and_then(RecordedClaim::verdict_kind);
            let new = claim.new.and_then(RecordedClaim::verdict_kind);
            if new == Some(VerdictKind::Refuted) && old != new {
                return 3;
            }
            if old.is_some_and(VerdictKind::holds)
                && matches!(claim.trend, Trend::Worse | Trend::Removed)
            {
                code = 4;
            }
        }
        code
    }
}

impl Trend {
    /// Returns the trend as one lower-case word.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Trend::Same => "same",
            Trend::Better => "better",
            Trend::Worse => "worse",
            Trend::Added => "added",
            Trend::Removed => "removed",
        }
    }
}

fn trend(old: Option<&RecordedClaim>, new: Option<&RecordedClaim>) -> Trend {
    match (old.map(strength), new.map(strength)) {
        (None, _) => Trend::Added,
        (_, None) => Trend::Removed,
        (old, new) if new > old => Trend::Better,
        (old, new) if new < old => Trend::Worse,
        _ => Trend::Same,
    }
}

fn strength(claim: &RecordedClaim) -> (u8, Option<Confidence>) {
    let verdict = match claim.verdict_kind() {
        Some(VerdictKind::Refuted) => 0,
        Some(VerdictKind::Guarded) => 2,
        Some(VerdictKind::Verified) => 3,
        _ => 1,
    };
    (verdict, claim.confidence_level())
}
