//! Tests of this library on loom.

#[path = "../opposite/mod.rs"]
mod opposite;

mod facade;
mod searches;
