//! The stand-in for `journal` on the systems that have no scheduler.

use std::io;
use std::path::Path;
use std::process::Command;

use crate::process::notice::FileNotice;

pub(crate) enum Journal {}

pub(crate) struct Settled {
    pub(crate) was_stopped: bool,
    pub(crate) notices: Vec<FileNotice>,
}

impl Journal {
    pub(crate) fn attach(_: &mut Command, _: &Path) -> io::Result<Journal> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) fn settle(self, _has_passed: bool) -> Settled {
        match self {}
    }
}

pub(crate) fn recover(_: &Path) -> io::Result<()> {
    Ok(())
}
