//! Cancellation tokens: a one-time signal that is never lost and can be awaited.

#[cfg(any(feature = "model-loom", feature = "model-shuttle"))]
pub use crate::model::token::CancellationToken;
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
pub use tokio_util::sync::CancellationToken;

/// The former name of [`CancellationToken`].
#[deprecated(note = "renamed to `CancellationToken`")]
pub type Token = CancellationToken;
