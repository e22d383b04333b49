//! The step that would have ended a wait.
//!
//! If `cook` quits before it has ever used a channel, the failing trace does not link it to the test that waits
//! there. The passing trace does: it has the same wait, and the step that ends it. That step is added to the failure
//! as a missing one, and its participant becomes a peer of the wait, whose fate says why the step never came.

use super::ending::{FinalState, status};
use super::race::{adopt_step, counterpart};
use crate::search::trace::resolved::{Action, Peer, Step, Trace};
use crate::trace::Awaited;
use crate::trace_roles::Use;
use crate::waits::internal::ActorStatus;

/// The number of waits that get a missing step.
const WAITS_MAX: usize = 2;
/// The number of signals before the end of a wait that are looked for in the failure.
const SIGNALS_MAX: usize = 64;

/// Gives the first waits for a signal the steps that end them in a pass.
pub(super) fn add(failing: &mut Trace, state: &mut FinalState, passing: &Trace) {
    let found = (0..state.stuck.len()).filter_map(|stuck_idx| {
        let wake = wake_in(passing, failing, state.stuck[stuck_idx].step)?;
        Some((stuck_idx, wake))
    });
    for (stuck_idx, wake) in Vec::from_iter(found.take(WAITS_MAX)) {
        let known = counterpart(failing, passing, wake);
        let step = known.unwrap_or_else(|| adopt_step(failing, passing, wake));
        let participant = failing.steps[step].participant;
        let stuck = &mut state.stuck[stuck_idx];
        // The addresses of the pass mean nothing here.
        if known.is_none() {
            failing.steps[step].object = None;
            failing.steps[step].touches.clear();
        }
        stuck.peers.retain(|peer| peer.participant != participant);
        let status = status(failing, participant).unwrap_or(ActorStatus::Running);
        let peer = Peer {
            participant,
            step: Some(step),
            status,
            has_left_future: false,
            needs_thread: false,
        };
        stuck.peers.insert(0, peer);

        state.context.insert(step);
        let is_shown =
            |step: &Step| !step.is_minor() && !matches!(step.action, Action::Unlock | Action::End);
        state
            .context
            .extend(failing.last_step(participant, is_shown));
        if status != ActorStatus::Running {
            state.add_fate(failing, participant);
        }
    }
}

/// Returns the step of a pass that ends a wait of the failure, which lacks that step.
fn wake_in(passing: &Trace, failing: &Trace, wait: usize) -> Option<usize> {
    let stuck = &failing.steps[wait];
    let is_for_signal = matches!(
        stuck.action,
        Action::Wait(Awaited::Signal(..) | Awaited::Function(_) | Awaited::Unknown)
    );
    if !is_for_signal || stuck.stack.is_empty() || failing.joined_task(stuck).is_some() {
        return None;
    }
    let is_same_call = |trace: &Trace, at: usize| {
        trace.lineage(at) == failing.lineage(wait) && trace.steps[at].stack == stuck.stack
    };
    let has_returned = |trace: &Trace, at: &usize| {
        let step = &trace.steps[*at];
        is_same_call(trace, *at) && !step.is_minor() && !matches!(step.action, Action::Wait(_))
    };
    let n_earlier = (0..wait).filter(|at| has_returned(failing, at)).count();
    let mut returns = (0..passing.steps.len()).filter(|at| has_returned(passing, at));
    let returned = returns.nth(n_earlier)?;

    let waiter = &passing.steps[returned];
    let gives_signal = |step: &Step| match step.action {
        Action::Use(usage @ (Use::Transfer(_) | Use::Notify | Use::Drop(_)))
            if waiter.action != Action::Use(usage) =>
        {
            step.object.is_some() && step.object == waiter.object
        }
        _ => false,
    };
    let signals = (0..returned).rev().filter(|at| {
        let step = &passing.steps[*at];
        step.participant != waiter.participant && !step.is_minor() && gives_signal(step)
    });
    // A signal that the failure has too, only at another time, has not ended its wait.
    let is_missing = |at: &usize| {
        counterpart(failing, passing, *at).is_none_or(|own| failing.steps[own].is_missing)
    };
    let missing = Vec::from_iter(signals.take(SIGNALS_MAX).filter(is_missing));
    let usage = |at: &&usize| match passing.steps[**at].action {
        Action::Use(usage) => Some(usage),
        _ => None,
    };
    // Messages wait in a queue, so the earliest counts. A channel is closed only by the last drop of an end.
    let message = missing
        .iter()
        .rfind(|at| matches!(usage(at), Some(Use::Transfer(_))));
    let notification = || missing.iter().find(|at| usage(at) == Some(Use::Notify));
    message.or_else(notification).or(missing.first()).copied()
}
