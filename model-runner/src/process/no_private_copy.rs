//! The stand-in for `private_copy` on the systems that have no scheduler.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::protocol::exploration::{Exploration, WriteBack};

#[derive(Clone, Debug)]
pub(crate) struct PrivateCopies;

pub(crate) enum PrivateCopy {}

#[allow(dead_code, reason = "only a scheduler reads them")]
pub(crate) struct Places<'a> {
    pub(crate) root: &'a Path,
    pub(crate) target: &'a Path,
    pub(crate) intermediates: Option<&'a Path>,
    pub(crate) tool: &'a Path,
    pub(crate) build: &'a Path,
}

impl PrivateCopies {
    pub(crate) fn prepare(_: &Places<'_>) -> io::Result<PrivateCopies> {
        Ok(PrivateCopies)
    }

    pub(crate) fn start_at(&mut self, _: std::time::SystemTime) {}

    pub(crate) fn for_build_steps(_: &Path) -> io::Result<PrivateCopies> {
        Ok(PrivateCopies)
    }

    pub(crate) fn keep_changes_in(self, _: Option<&Path>) -> io::Result<PrivateCopies> {
        Ok(self)
    }

    pub(crate) fn save_real_files(&mut self, _: &[PathBuf]) -> PathBuf {
        PathBuf::new()
    }

    pub(crate) fn real_places(&self) -> Vec<PathBuf> {
        Vec::new()
    }

    pub(crate) fn keep_nothing(&mut self) {}

    pub(crate) fn keep_now(&mut self) {}

    pub(crate) fn close_servers(&mut self) {}

    pub(crate) fn keep_output_in(&mut self, _: &Path) {}

    pub(crate) fn mark_as_program(&mut self) {}

    pub(crate) fn attach(&self, _: &mut Command) -> io::Result<PrivateCopy> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl PrivateCopy {
    pub(crate) fn require_use(&self) -> io::Result<()> {
        match *self {}
    }

    pub(crate) fn allow_updates(&self, _: &[&Exploration]) -> io::Result<()> {
        match *self {}
    }

    pub(crate) fn write_back(&self) -> Option<WriteBack> {
        match *self {}
    }

    pub(crate) fn used_files(&self) -> Vec<PathBuf> {
        match *self {}
    }

    pub(crate) fn has_changes(&self) -> bool {
        match *self {}
    }

    pub(crate) fn has_met_server(&self) -> bool {
        false
    }

    pub(crate) fn differs(&self) -> bool {
        match *self {}
    }

    pub(crate) fn finish(self, _has_passed: bool) -> Result<(), String> {
        match self {}
    }
}
