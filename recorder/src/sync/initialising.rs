//! The lock that a once-cell counts as while its initialiser runs. The cell is borrowed for that time,
//! so its address finds the lock, and it needs no more room than that of `std`.

use std::panic::Location;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, Weak};

use super::locks::{block, request};
use crate::actor::with_local;
use crate::hooks::{Acquiring, Blocked, Lock, WaitPoint};
use crate::locked;
use crate::operations::Acquisition;
use crate::site::is_in_workspace;

/// A cell's address and size. The size tells it from a cell in its own value.
type Place = (usize, usize);

/// The locks of the cells that are being initialised. No lock comes after this one.
static LOCKS: Mutex<Vec<(Place, Weak<Lock>)>> = Mutex::new(Vec::new());
static N_ENTERED: AtomicUsize = AtomicUsize::new(0);

/// A call that runs a cell's initialiser or waits for it.
pub(super) struct Entered(Arc<Lock>);

/// Begins to wait for a cell. The caller drops the second value when its own initialiser starts.
#[track_caller]
pub(super) fn enter<C>(
    cell: &C,
    how: Acquisition,
    guarded: &'static str,
) -> (Option<Entered>, Option<Acquiring>) {
    let Some(lock) = lock_of(place_of(cell)) else {
        return (None, None);
    };
    N_ENTERED.fetch_add(1, Relaxed);
    let acquiring = block(&lock, how, guarded);
    (Some(Entered(lock)), acquiring)
}

/// Begins a wait for someone else to initialise a cell. `name` completes "waits for ..".
#[track_caller]
pub(super) fn wait<C>(cell: &C, name: &'static str, guarded: &'static str) -> Option<Blocked> {
    const HOW: Acquisition = Acquisition::of("Once", "call_once");
    // Until an initialiser runs, anyone may end the wait.
    match lock_of(place_of(cell)).filter(|lock| Arc::strong_count(lock) > 1) {
        Some(lock) => request(&lock, HOW, guarded)?.wait_point().block(),
        None => WaitPoint::outside(name).block(),
    }
}

fn place_of<C>(cell: &C) -> Place {
    (std::ptr::from_ref(cell) as usize, size_of::<C>())
}

/// Returns `None` for a cell that only dependencies have entered.
#[track_caller]
fn lock_of(place: Place) -> Option<Arc<Lock>> {
    let is_of_workspace = is_in_workspace(Location::caller());
    if !is_of_workspace && N_ENTERED.load(Relaxed) == 0 {
        return None;
    }
    with_local(|_| {
        let mut locks = locked(&LOCKS);
        locks.retain(|(_, lock)| lock.strong_count() > 0);
        let known = locks.iter().find(|(other, _)| *other == place);
        known.and_then(|(_, lock)| lock.upgrade()).or_else(|| {
            let lock = is_of_workspace.then(Arc::default)?;
            locks.push((place, Arc::downgrade(&lock)));
            Some(lock)
        })
    })?
}

impl Drop for Entered {
    fn drop(&mut self) {
        self.0.release();
        N_ENTERED.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_cell_has_the_size_of_the_real_one() {
        macro_rules! sizes {
            ($std:ident) => {
                [
                    size_of::<$std::sync::Once>(),
                    size_of::<$std::sync::OnceLock<Box<u8>>>(),
                    size_of::<$std::sync::LazyLock<u8>>(),
                    size_of::<$std::sync::LazyLock<String>>(),
                ]
            };
        }
        assert_eq!(sizes!(crate), sizes!(std));
    }
}
