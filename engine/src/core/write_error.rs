//! Classification of errors on write paths, and which classes are sticky (kept until a restart).
//!
//! `docs/engine/write-errors.md` has the table.

use std::fmt;
use std::io;
use std::sync::Arc;

/// The class of an I/O error, which determines its consequences for the component that was writing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorClass {
    /// The store was closed, or there was nothing to do.
    Ignored,
    /// A file is missing. Only the caller knows whether the file should exist, and so whether data
    /// was lost.
    NotFound,
    /// A read or a decoding failed; nothing was written.
    Read,
    /// Permission was denied, or the file system is read-only.
    Permission,
    /// The volume or the quota is full.
    Space,
    /// Any other failure of a write, a sync, a rename or a close.
    Other,
}

impl ErrorClass {
    /// Classifies an error from a write, sync, rename, create or remove.
    pub fn of_write(error: &io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::NotFound => Self::NotFound,
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => Self::Permission,
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::Space,
            _ => Self::Other,
        }
    }

    /// Returns `true` if an error of this class is kept until a restart. For `NotFound`, the caller
    /// decides.
    pub fn latches(self) -> bool {
        matches!(self, Self::Permission | Self::Space | Self::Other)
    }
}

impl fmt::Display for ErrorClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ignored => "ignored",
            Self::NotFound => "not found",
            Self::Read => "read",
            Self::Permission => "permission",
            Self::Space => "out of space",
            Self::Other => "other",
        })
    }
}

/// A write error: what failed, where, and its class. Cheap to clone, because several layers store
/// it.
#[derive(Clone, Debug)]
pub struct WriteError {
    class: ErrorClass,
    text: Arc<str>,
}

impl WriteError {
    /// Creates an error for a failed `operation` ("write", "sync", "rename") on `path`.
    pub fn io(operation: &str, path: &std::path::Path, error: &io::Error) -> Self {
        let text = format!("{operation} {}: {error}", path.display());
        Self {
            class: ErrorClass::of_write(error),
            text: text.into(),
        }
    }

    /// Creates an error that is not an I/O error, such as an undecodable entry or a checksum
    /// mismatch.
    pub fn other(text: impl AsRef<str>) -> Self {
        Self {
            class: ErrorClass::Other,
            text: text.as_ref().into(),
        }
    }

    /// Returns the error with a different class. For example, a missing file means data loss in an
    /// open store, but is harmless after a concurrent removal.
    pub fn reclassified(mut self, class: ErrorClass) -> Self {
        self.class = class;
        self
    }

    /// Returns the error's class.
    pub fn class(&self) -> ErrorClass {
        self.class
    }

    /// Formats the error with its class, for operators.
    pub fn report(&self) -> String {
        format!("{self} (class: {})", self.class)
    }
}

impl PartialEq for WriteError {
    fn eq(&self, other: &Self) -> bool {
        self.class == other.class && self.text == other.text
    }
}

impl fmt::Display for WriteError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for WriteError {}

#[cfg(test)]
mod tests {
    use super::{ErrorClass, WriteError};
    use std::io::Error;
    use std::path::Path;

    /// Linux errno values.
    const CASES: [(i32, ErrorClass, bool); 8] = [
        (2, ErrorClass::NotFound, false),
        (1, ErrorClass::Permission, true),
        (13, ErrorClass::Permission, true),
        (30, ErrorClass::Permission, true),
        (28, ErrorClass::Space, true),
        (122, ErrorClass::Space, true),
        (5, ErrorClass::Other, true),
        (27, ErrorClass::Other, true),
    ];

    #[test]
    fn classes_follow_the_error_and_not_its_text() {
        for (errno, class, latches) in CASES {
            let error = WriteError::io(
                "write",
                Path::new("1.blk"),
                &Error::from_raw_os_error(errno),
            );
            assert_eq!(error.class(), class, "errno {errno}");
            assert_eq!(error.class().latches(), latches, "errno {errno}");
        }
    }
}
