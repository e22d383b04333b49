//! The explanation of a failing trace: its race, if it has one, and the state in which it ends.
//!
//! The search starts at the end, where a bisection is sure to find something: the last chance to pass (`race`).
//! From there it goes back to the first mistake (`first_mistake`). The pass that has the other order then says
//! which update was interrupted (`interruption`), and who would have ended each wait (`missing_wake`). A failure
//! without a race shows the calls that have overlapped (`overlap`).

use super::ending::FinalState;
use super::race::{self, Pair, Race};
use super::reruns::{Pass, Reruns, Wanted};
use super::{first_mistake, interruption, missing_wake, overlap};
use crate::search::base::notes::LimitReached;
use crate::search::trace::resolved::Trace;

/// A failure with its cause.
pub(super) struct Explanation {
    /// The failing execution, followed by its missing steps.
    pub(super) trace: Trace,
    pub(super) final_state: FinalState,
    pub(super) race: Option<Race>,
    /// The reason why the search for a race has not finished.
    pub(super) cut: Option<LimitReached>,
}

/// A race, with the failing trace that has both of its steps, and the pass that has their other order.
struct Confirmed {
    race: Race,
    failing: Trace,
    passing: Trace,
}

impl Explanation {
    /// Explains a failure that needs no race, as a cycle of waits or the harm of a fault does.
    pub(super) fn without_race(mut trace: Trace) -> Explanation {
        let final_state = FinalState::of(&mut trace, &[]);
        Explanation {
            trace,
            final_state,
            race: None,
            cut: None,
        }
    }

    pub(super) fn find(reruns: &mut impl Reruns, trace: Trace) -> Explanation {
        let mut explanation = Explanation::find_race(reruns, trace);
        if explanation.race.is_none() {
            overlap::add(&explanation.trace, &mut explanation.final_state);
        }
        explanation
    }

    fn find_race(reruns: &mut impl Reruns, trace: Trace) -> Explanation {
        let (pair, pass) = match last_chance(reruns, &trace) {
            Ok(Some(found)) => found,
            other => {
                return Explanation {
                    cut: other.err(),
                    ..Explanation::without_race(trace)
                };
            }
        };
        let Some(passing) = pass.trace.clone() else {
            return Explanation::without_race(trace);
        };
        let mut best = pair.and_then(|pair| Confirmed::of(&trace, pair, pass));
        let candidates = pair.map(|pair| first_mistake::candidates(&trace, &passing, pair));
        let cut = go_back(reruns, &trace, candidates.unwrap_or_default(), &mut best).err();

        let (mut trace, race, passing) = match best {
            Some(Confirmed {
                race,
                failing,
                passing,
            }) => (failing, Some(race), passing),
            None => (trace, None, passing),
        };
        let racing = race.iter().flat_map(|race| [race.early, race.late]);
        let racing = Vec::from_iter(racing.map(|at| trace.steps[at].participant));
        let mut final_state = FinalState::of(&mut trace, &racing);
        missing_wake::add(&mut trace, &mut final_state, &passing);
        Explanation {
            trace,
            final_state,
            race,
            cut,
        }
    }
}

impl Confirmed {
    fn of(failing: &Trace, pair: Pair, pass: Pass) -> Option<Confirmed> {
        let (mut failing, passing) = (failing.clone(), pass.trace?);
        let mut race = race::locate(&mut failing, &passing, pair)?;
        race.is_endless = pass.is_endless;
        race.first_end = interruption::first_end(&failing, &race);
        Some(Confirmed {
            race,
            failing,
            passing,
        })
    }
}

/// Returns the nearest pass, and the two steps whose order it changes.
fn last_chance(
    reruns: &mut impl Reruns,
    failing: &Trace,
) -> Result<Option<(Option<Pair>, Pass)>, LimitReached> {
    let mut found = None;
    for wanted in [Wanted::Nearest, Wanted::Nearer] {
        let Some(pass) = reruns.find_pass(wanted)? else {
            break;
        };
        let pair = race::find(reruns, failing, &pass)?;
        found = Some((pair, pass));
        // Two steps without a common object may only seem to decide, because a passing order was missed.
        if pair.is_some_and(|pair| pair.location.is_some()) {
            break;
        }
    }
    Ok(found)
}

/// Replaces a race by ever earlier ones.
fn go_back(
    reruns: &mut impl Reruns,
    failing: &Trace,
    candidates: Vec<usize>,
    best: &mut Option<Confirmed>,
) -> Result<(), LimitReached> {
    for early in candidates {
        let Some((pair, pass)) = first_mistake::confirm(reruns, failing, early)? else {
            continue;
        };
        // An interrupted update is a mistake in itself. A plain order before it only sets the stage, as when a job
        // must be queued before two workers can both take it.
        let interrupts = |it: &Confirmed| interruption::splits_one_operation(&it.failing, &it.race);
        if let Some(earlier) = Confirmed::of(failing, pair, pass)
            && (interrupts(&earlier) || !best.as_ref().is_some_and(interrupts))
        {
            *best = Some(earlier);
        }
    }
    Ok(())
}
