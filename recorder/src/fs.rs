//! `std::fs`, with functions that keep their last failure for the report of a hang.

pub use std::fs::*;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::{fs as real, io};

use crate::actor::with_local;
use crate::diagnostics::FailedCall;
use crate::site::is_in_workspace;

macro_rules! reported {
    ($($name:ident($($other:ident: $Other:ident as $Borrowed:ty)?) -> $Output:ty;)*) => {$(
        #[track_caller]
        pub fn $name<P: AsRef<Path> $(, $Other: AsRef<$Borrowed>)?>(
            path: P $(, $other: $Other)?
        ) -> io::Result<$Output> {
            let path = path.as_ref();
            let result = real::$name(path $(, $other)?);
            if let Err(error) = &result {
                note_failure(stringify!($name), path, error);
            }
            result
        }
    )*};
}

// `metadata` and its kin are left out, because programs call them to learn whether a file exists.
reported! {
    canonicalize() -> PathBuf;
    copy(to: Q as Path) -> u64;
    create_dir() -> ();
    create_dir_all() -> ();
    hard_link(link: Q as Path) -> ();
    read() -> Vec<u8>;
    read_dir() -> ReadDir;
    read_link() -> PathBuf;
    read_to_string() -> String;
    remove_dir() -> ();
    remove_dir_all() -> ();
    remove_file() -> ();
    rename(to: Q as Path) -> ();
    write(contents: C as [u8]) -> ();
}

#[track_caller]
fn note_failure(function: &'static str, path: &Path, error: &io::Error) {
    let at = Location::caller();
    if !is_in_workspace(at) {
        return;
    }
    with_local(|local| {
        local.actor.act().diagnostics().failed_call = Some(FailedCall {
            function,
            path: path.to_owned(),
            at,
            code: error.raw_os_error(),
            kind: error.kind(),
        });
    });
}
