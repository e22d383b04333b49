//! Tests of this library on shuttle.

#[path = "../opposite/mod.rs"]
mod opposite;

mod counts;
mod declared;
mod facade;
mod known_bugs;
mod programs;
mod released_paths;
