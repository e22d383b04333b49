//! Turns the return of watched code into a refuted claim, which every format shows as a failure.

use std::collections::BTreeMap;

use interlock_lints::Certainty;
use interlock_source::{LineCol, TextRange};

use crate::base::evidence::Evidence;
use crate::base::nearest::last_two_segments;
use crate::checks::outcome::{CheckResult, Outcome, Status};
use crate::controls::watch::Watched;
use crate::manifest::{Account, Watch};
use crate::verdict::{ClaimResult, Grounds, Verdict};
use crate::{Check, Claim, Method, Place};

/// Returns `true` if a claim knows better than a watch whether the old code of its function does harm.
pub(super) fn outranks(result: &ClaimResult, edit: &Watched) -> bool {
    let watch = &edit.watch;
    if edit.is_line_claimed {
        let is_about_it = edit
            .place
            .iter()
            .any(|place| result.functions.contains_key(&place.item));
        // A remark with lines for the manifest is about code that nobody has read.
        let has_new_doubts = result.remarks.iter().any(|remark| remark.toml.is_some());
        return is_about_it && !(result.verdict.kind().holds() && has_new_doubts);
    }
    let mut undos = result.claim.bugs.iter().filter_map(|bug| bug.by.undo());
    let is_piece = undos.any(|undo| undo.pieces.contains(&watch.function));
    let mut shown = result
        .checks
        .iter()
        .flat_map(|check| &check.outcome.evidence);
    let shows_bug = (edit.returned_bug.as_ref())
        .is_some_and(|bug| shown.any(|it| it.primary.item == bug.primary.item));
    // A claim that holds may be about another line of the function.
    if !result.verdict.kind().holds() || watch.has_unclaimed_lines() || edit.returned_bug.is_some()
    {
        return (is_piece || shows_bug) && result.verdict == Verdict::Refuted;
    }

    let analysed = Vec::from_iter(result.checks.iter().filter(|check| !check.is_executed));
    let is_proven =
        !analysed.is_empty() && analysed.iter().all(|it| it.outcome.status == Status::Pass);
    // A test may have been weakened, so it counts only if it has just failed in that function.
    let controls = result.executions.iter().filter(|run| run.control.is_some());
    let steps = controls
        .filter_map(|run| run.story.as_ref())
        .flat_map(|story| &story.steps);
    // A proof may be about another bug of the function.
    is_piece && is_proven && !edit.has_old_operations
        || steps
            .flat_map(|step| &step.calls)
            .any(|site| watch.has_site(site))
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
    let mut failures = watched.iter().filter(|it| it.is_failure);
    let bug = match failures.any(|it| it.returned_bug.is_none()) {
        true => "The code from before the fix is back",
        false => "A finding that the fix removed is back",
    };
    Some(ClaimResult {
        claim,
        account: Account {
            bug: Some(bug.to_owned()),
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
    if let Some(found) = &edit.returned_bug {
        let message = format!(
            "a finding is back like one that the fix removed from `{function}`: {}",
            found.message
        );
        return Evidence {
            message,
            ..found.clone()
        };
    }
    if let Some(evidence) = &edit.returned_operations {
        return evidence.clone();
    }
    if let Some(place) = &edit.place {
        let message = match &edit.returned_line {
            Some(line) => format!(
                "`{}` has a line from before the fix again: `{line}`",
                last_two_segments(&place.item)
            ),
            None => format!("`{function}` has its code from before the fix again"),
        };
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
