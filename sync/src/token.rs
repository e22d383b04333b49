//! Cancellation tokens: a one-time signal that is never lost and can be awaited.

#[cfg(any(feature = "model-loom", feature = "model-shuttle"))]
pub use crate::model::token::Token;
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
pub use tokio_util::sync::CancellationToken as Token;
