// Curated library model of `crossbeam-channel`. The declarations are in the library model of
// `crossbeam`.

pub use crossbeam::channel::*;
