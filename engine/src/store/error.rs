//! The errors of a store. A write error is permanent: every later write fails with it. Other errors
//! affect only one call.

use std::path::{Path, PathBuf};

use crate::core::write_error::{ErrorClass, WriteError};

/// The reason why a store operation failed. Its message completes the phrase "failed to ...".
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum StoreError {
    /// The store was closed.
    #[error("the store is closed")]
    Closed,
    /// No message has this sequence.
    #[error("no message has sequence {0}")]
    NotFound(u64),
    /// An appended message or a skip of sequence numbers does not continue from the store's last
    /// sequence number.
    #[error("the next sequence is {expected}, not {given}")]
    Sequence {
        /// The sequence that the store expected.
        expected: u64,
        /// The sequence that the caller passed.
        given: u64,
    },
    /// A message does not fit into a record.
    #[error("a record of {bytes} bytes is too large")]
    TooLarge {
        /// The record's length in bytes.
        bytes: u64,
    },
    /// Data could not be read, or an open store found it corrupt. The store is unchanged.
    #[error("cannot read {}: {what}", path.display())]
    Read {
        /// The affected file.
        path: PathBuf,
        /// A description of the problem.
        what: String,
    },
    /// A write, sync, rename or removal failed in this or an earlier call. Holds the store's first
    /// error.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// The store does not open because durable data is corrupt or missing. Its files are unchanged.
    #[error("cannot read {}: {what}", path.display())]
    Damaged {
        /// The affected file.
        path: PathBuf,
        /// A description of the damage.
        what: String,
    },
}

impl StoreError {
    pub(super) fn read(path: &Path, what: impl ToString) -> Self {
        Self::Read {
            path: path.to_owned(),
            what: what.to_string(),
        }
    }

    pub(super) fn damaged(path: &Path, what: impl ToString) -> Self {
        Self::Damaged {
            path: path.to_owned(),
            what: what.to_string(),
        }
    }

    /// Returns `true` if a store did not open because of what its files contain or lack. Unlike
    /// after a failed read, another attempt cannot succeed.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged { .. })
    }

    /// Returns the error's class. The class is never that of an exceeded stream limit, because the
    /// store does not enforce limits.
    pub fn class(&self) -> ErrorClass {
        match self {
            Self::Closed => ErrorClass::Ignored,
            Self::NotFound(_) => ErrorClass::NotFound,
            Self::Sequence { .. }
            | Self::TooLarge { .. }
            | Self::Read { .. }
            | Self::Damaged { .. } => ErrorClass::Read,
            Self::Write(error) => error.class(),
        }
    }

    /// Returns the inner write error, if this is one.
    pub fn write_error(&self) -> Option<&WriteError> {
        match self {
            Self::Write(error) => Some(error),
            _ => None,
        }
    }
}
