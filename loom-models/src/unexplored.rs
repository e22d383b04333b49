//! Sections of an execution that run in one fixed order, without exploration: a model's set-up and
//! teardown.

use std::cell::Cell;

use interlock_sync::model::recorder;

use crate::outcome::Note;

thread_local! {
    static DEPTH: Cell<u32> = const { Cell::new(0) };
    static EVER: Cell<bool> = const { Cell::new(false) };
}

/// A guard that stops the checker from exploring schedules while it lives: no task is preempted,
/// and tasks run in one fixed order. Every result of `choose` is still explored.
#[derive(Debug)]
pub struct WithoutExploration(());

/// Runs the following code in one fixed order, until the returned guard is dropped.
///
/// A model's set-up (electing a leader, filling a stream) has far more interleavings than the code
/// under test. Skipping these interleavings can hide a bug in the set-up, so the result of the
/// search carries a note.
pub fn without_exploration() -> WithoutExploration {
    set_depth(DEPTH.get() + 1);
    EVER.set(true);
    // Loom panics if exploration is stopped twice.
    #[cfg(feature = "model-loom")]
    if DEPTH.get() == 1 {
        loom::stop_exploring();
    }
    WithoutExploration(())
}

impl Drop for WithoutExploration {
    fn drop(&mut self) {
        // Saturating, because a failed execution may have been abandoned before this drop.
        set_depth(DEPTH.get().saturating_sub(1));
        #[cfg(feature = "model-loom")]
        if DEPTH.get() == 0 && !std::thread::panicking() {
            loom::explore();
        }
    }
}

/// Returns `true` if exploration is currently disabled.
#[cfg(feature = "model-shuttle")]
pub(crate) fn is_on() -> bool {
    DEPTH.get() > 0
}

/// Returns `true` if exploration was disabled in any execution of the search.
pub(crate) fn was_on() -> bool {
    EVER.get()
}

/// Resets the state for a new search.
pub(crate) fn forget() {
    EVER.set(false);
}

/// Resets the state for a new execution.
pub(crate) fn restart() {
    set_depth(0);
}

fn set_depth(depth: u32) {
    DEPTH.set(depth);
    recorder::set_quiet(depth > 0);
}

/// Returns a note to print with the search's result if any code ran in one fixed order, with its
/// other schedules unexplored.
pub(crate) fn note() -> Option<Note> {
    was_on().then(|| Note {
        topic: "fixed-order",
        text: "what the model does quietly was run in one order".to_owned(),
    })
}
