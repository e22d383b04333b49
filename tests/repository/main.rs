//! Tests of this repository itself: its layout, style, generated pages and lock order.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod arrows;
mod docs;
mod house_rules;
mod layers;
mod links;
mod locks;
mod method_names;
mod released_paths;
mod static_mutations;
mod tiers;
mod wording;
