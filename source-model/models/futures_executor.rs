// Library model of `futures_executor` 0.3.
// The declarations are in the library model of `futures`.

pub use futures::executor::*;
