//! The list of all actors, and the guards that have moved between them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, Once, Weak};

use crate::actor::{Actor, Hold};
use crate::settings::SETTINGS;
use crate::waits::internal::{Ending, Mode};
use crate::{locked, record, watch};

/// The most failed actors that are kept, and the most other ended ones.
const N_ENDED_MAX: usize = 64;

static ACTORS: Mutex<Vec<Weak<Actor>>> = Mutex::new(Vec::new());
/// For each lock, the number of guards that an actor other than their taker has released.
static MOVED: Mutex<BTreeMap<u32, usize>> = Mutex::new(BTreeMap::new());

pub(crate) fn register(actor: Actor) -> Arc<Actor> {
    static START: Once = Once::new();
    START.call_once(watch::start);
    let actor = Arc::new(actor);
    let mut all = locked(&ACTORS);
    // Sweeping only when the list is full keeps the amortised cost of a spawn constant.
    if all.len() == all.capacity() {
        all.retain(|actor| actor.strong_count() > 0);
        let n_alive = all.len();
        all.reserve(n_alive);
    }
    all.push(Arc::downgrade(&actor));
    actor
}

/// Leaves the release of another actor's guard to the next tick, which visits all actors anyway.
pub(crate) fn release_moved(lock: u32) {
    *locked(&MOVED).entry(lock).or_default() += 1;
}

/// Records that the guards of a site leave their taker, so that its nestings prove nothing.
pub(crate) fn mark_moved(hold: &Hold) {
    if hold.mode() != Mode::Permit {
        record::write_once(&format!("moved\t{}", hold.site.id));
    }
}

/// Returns `true` if a guard of the lock has been released by another actor since [`actors`].
pub(crate) fn has_moved(lock: u32) -> bool {
    locked(&MOVED).contains_key(&lock)
}

/// Keeps an ended actor for a while, because others may be left waiting for it.
pub(crate) fn keep_ended(actor: Arc<Actor>, ending: Ending) {
    // Two queues, so that many ordinary ends do not push out the one failure.
    static FAILED: Mutex<VecDeque<Arc<Actor>>> = Mutex::new(VecDeque::new());
    static OTHERS: Mutex<VecDeque<Arc<Actor>>> = Mutex::new(VecDeque::new());
    let mut queue = match ending {
        _ if !actor.is_of_workspace() => return,
        Ending::Failed | Ending::Panicked => locked(&FAILED),
        _ if SETTINGS.is_test || SETTINGS.chosen_hang_after_ms.is_some() => locked(&OTHERS),
        // A server's short tasks would contend for the lock, and soon push each other out.
        _ => return,
    };
    if queue.len() == N_ENDED_MAX {
        queue.pop_front();
    }
    queue.push_back(actor);
}

/// Returns the actors, after taking from them the guards that others have released.
pub(crate) fn actors() -> Vec<Arc<Actor>> {
    let mut moved = std::mem::take(&mut *locked(&MOVED));
    let actors = Vec::from_iter(locked(&ACTORS).iter().filter_map(Weak::upgrade));
    if moved.is_empty() {
        return actors;
    }
    // If this takes the wrong guard, that guard's own release will take the right one.
    for actor in &actors {
        let mut state = actor.state();
        let wanted = actor.is_acquiring.load(Relaxed).then(|| state.held.pop());
        state.held.retain_mut(|hold| {
            let Some(n_moved @ 1..) = moved.get_mut(&hold.lock) else {
                return true;
            };
            let n_released = hold.count.min(*n_moved);
            *n_moved -= n_released;
            hold.count -= n_released;
            mark_moved(hold);
            hold.count > 0
        });
        state.held.extend(wanted.flatten());
    }
    actors
}
