// Library model of `crossbeam_channel` 0.5.
// The declarations are in the library model of `crossbeam`.

pub use crossbeam::channel::*;
