//! The hooks around the polls of joined futures (`model-runner/src/build/patches/joins.rs`).

use crate::execution::with;

#[unsafe(no_mangle)]
extern "C" fn __interlock_adds_branch(address: usize) {
    with(|execution, me| execution.add_branch(me, address));
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_holds_branch(address: usize) -> bool {
    with(|execution, me| execution.holds_branch(me, address)).unwrap_or(false)
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_polled_branch(address: usize, is_pending: bool) {
    with(|execution, me| execution.polled_branch(me, address, is_pending));
}
