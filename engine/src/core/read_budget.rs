//! The bytes of messages that an answer may have, so that no server builds an answer for which the
//! client's connection has no room.

use super::api_error::ApiError;

/// The code of the error with which a server asks for a larger budget. Its description is the
/// number of bytes. The request has had no effect, and no client gets this error.
const TOO_SMALL: u16 = 19022;

/// A limit in bytes on the messages of one answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReadBudget(pub(crate) usize);

impl ReadBudget {
    pub(crate) const UNLIMITED: Self = Self(usize::MAX);

    /// Returns the error that asks for this budget.
    pub(crate) fn demand(self) -> ApiError {
        ApiError {
            code: 413,
            err_code: TOO_SMALL,
            description: self.0.to_string().into(),
        }
    }

    /// Returns the budget that an error asks for, if it does.
    #[cfg(feature = "server")]
    pub(crate) fn demanded_by(error: &ApiError) -> Option<Self> {
        let n_bytes = error.description.parse().ok()?;
        (error.err_code == TOO_SMALL).then_some(Self(n_bytes))
    }
}
