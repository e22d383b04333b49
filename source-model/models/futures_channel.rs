// Library model of `futures_channel` 0.3.
// The declarations are in the library model of `futures`.

pub use futures::channel::*;
