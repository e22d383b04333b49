//! The paths that 09bd164 re-exports from other crates, which `cargo semver-checks` cannot follow.
//! This file stops compiling if one of them goes away.
#![allow(unused_imports, deprecated, reason = "the imports are the test")]

use interlock_models::choose;
use interlock_sync::channel::{mpsc::error as _, oneshot::error as _};
