//! Turns the return of watched code into a refuted claim, which every format shows as a failure.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lints::Certainty;
use interlock_source::{LineCol, TextRange};

use crate::base::evidence::Evidence;
use crate::checks::outcome::{CheckResult, Outcome, Status};
use crate::controls::watch::Watched;
use crate::manifest::{Account, Watch};
use crate::verdict::{ClaimResult, Grounds, Verdict};
use crate::{Check, Claim, Method, Place};

/// Returns the functions whose old code a claim has been shown to notice, if that claim was decided.
pub(super) fn decided_functions(claims: &[ClaimResult]) -> BTreeSet<&str> {
    claims
        .iter()
        .filter(|result| result.verdict.kind().holds() || result.verdict == Verdict::Refuted)
        // An ordinary run may pass by luck.
        .filter(|result| {
            let mut methods = result.claim.methods.iter();
            result.verdict == Verdict::Refuted || !methods.all(|it| matches!(it, Method::Test(_)))
        })
        .flat_map(|result| &result.claim.bugs)
        .filter_map(|bug| bug.by.undo())
        .flat_map(|undo| undo.pieces.iter().map(String::as_str))
        .collect()
}

/// Returns the claim that no old code is back, if some is.
pub(super) fn refutation(watched: &[Watched]) -> Option<ClaimResult> {
    let evidence = Vec::from_iter(watched.iter().filter(|it| it.is_failure).map(evidence));
    if evidence.is_empty() {
        return None;
    }
    let check = Check {
        line: 1,
        kind: Method::Watches.kind(),
    };
    let claim = Claim {
        checks: vec![check.clone()],
        methods: vec![Method::Watches],
        ..Claim::titled(Watch::CLAIM_ID, "The code from before the fix stays out")
    };
    let outcome = Outcome {
        evidence,
        ..Outcome::without_sites(Status::Fail)
    };
    Some(ClaimResult {
        claim,
        account: Account {
            bug: Some("The code from before the fix is back".to_owned()),
            ..Account::default()
        },
        verdict: Verdict::Refuted,
        confidence: None,
        grounds: Grounds::default(),
        checks: vec![CheckResult {
            check,
            is_executed: false,
            outcome,
        }],
        controls: Vec::new(),
        symbols: Vec::new(),
        rests_on: Vec::new(),
        assumed: Vec::new(),
        unread: Vec::new(),
        remarks: Vec::new(),
        executions: Vec::new(),
        control_digests: Vec::new(),
        definition: String::new(),
        functions: BTreeMap::new(),
        changes: Vec::new(),
        last_verified: None,
        is_overridden: false,
    })
}

fn evidence(edit: &Watched) -> Evidence {
    let Watch { function, file, .. } = &edit.watch;
    if let Some(place) = &edit.place {
        let message = format!("`{function}` has its code from before the fix again");
        return Evidence::new(Certainty::Derived, place.clone(), message);
    }
    let start = LineCol { line: 1, column: 1 };
    let place = Place {
        file: file.clone(),
        range: TextRange { start, end: start },
        item: String::new(),
        line_text: String::new(),
    };
    let message = format!("`{function}`, which the fix added, is gone again");
    Evidence::new(Certainty::Derived, place, message)
}
