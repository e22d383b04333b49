//! The patches of `dashmap`. Its shards are locks of `lock_api`, which only need the user's line.

use super::Patch;
use super::Profile::Record;
use super::library_copy::{EditResult, LibraryCopy, any_of};
use super::recorder_hooks::ENTER;

pub(super) const PATCHES: &[Patch] = &[
    Patch::new("shards", Record, shards),
    Patch::new("iterators", Record, iterators),
];

fn shards(copy: &mut LibraryCopy) -> EditResult {
    // Before version 5, the shards have a lock of their own making.
    any_of([
        copy.require("../Cargo.toml", "dependencies.lock_api"),
        copy.require("../Cargo.toml", "dependencies.parking_lot"),
    ])?;
    for file in ["lib.rs", "set.rs"] {
        copy.prefix(file, "pub fn ", ENTER)?;
        copy.prefix(file, "fn into_iter", ENTER)?;
    }
    Ok(())
}

/// An adapter of `std` may call `next`, so an iterator keeps the line that created it.
fn iterators(copy: &mut LibraryCopy) -> EditResult {
    copy.replace("iter.rs", "shard_i: usize,", "$0 caller: H::Caller,")?;
    copy.replace("iter.rs", "shard_i: 0,", "$0 caller: H::Caller::get(),")?;
    copy.prefix("iter.rs", "fn next(", "let _caller = self.caller.enter();")
}
