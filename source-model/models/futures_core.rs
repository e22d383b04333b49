// Library model of `futures_core` 0.3.
// The declarations are in the library model of `futures`.

pub use futures::{Future, Stream, future, stream, task};
