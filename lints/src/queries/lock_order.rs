//! Findings about one edge of the lock graph.

use interlock_lockgraph::Witness;
use interlock_source::Workspace;

use crate::findings::context::{MAX_ASSUMED_CHAIN, is_dropped_by_callee};
use crate::findings::finding::{Finding, from_guard, place};
use crate::{Certainty, Level, Lint};

/// Creates a finding for one place of an edge. It is reported where the holder of the guard makes
/// the call or acquisition.
pub(crate) fn edge_finding(
    workspace: &Workspace,
    lint: &'static Lint,
    witness: &Witness,
    message: String,
) -> Finding {
    let Witness {
        item,
        held,
        acquired,
        ..
    } = witness;
    let (outer, inner) = (
        &held.acquisition.lock.class,
        &acquired.acquisition.lock.class,
    );
    let primary = place(acquired.begins_at(), item);
    let (held_at, calls) = from_guard(held, item, &acquired.chain);

    let found = Finding::new(lint, certainty(workspace, witness), primary, message)
        .because(held_at, format!("`{outer}` is locked here"))
        .through_held(held)
        .through(calls)
        .because(
            place(acquired.acquisition.span, &acquired.item),
            format!("`{inner}` is acquired here"),
        )
        .about([outer, inner]);
    let is_far = acquired.assumed.is_some() && acquired.chain.len() > MAX_ASSUMED_CHAIN;
    if is_far || is_dropped_by_callee(acquired) {
        found.capped(
            Level::Note,
            "the second lock is taken in a callee's `Drop`, or deep inside a call whose \
             target is only guessed",
        )
    } else {
        found
    }
}

/// Returns the certainty that the one lock is held while the other is acquired. An order is one of
/// declarations, so the objects do not matter.
fn certainty(workspace: &Workspace, witness: &Witness) -> Certainty {
    let Witness { held, acquired, .. } = witness;
    let of_held = held.acquisition.assumption();
    let assumption = workspace
        .assumption_of(acquired)
        .or(of_held.map(|assumption| assumption.text().to_owned()))
        .or((!held.must).then(|| "the guard is held on some of the paths to here".to_owned()));
    assumption.map_or(Certainty::Derived, Certainty::Assumed)
}
