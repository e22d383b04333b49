//! Tests of the engine as its operator meets it: ordinary mistakes and failing disks.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod clients;
