//! The wrapper's report on each build of a library that has patches. It is a file, because cargo does
//! not start the wrapper again while the build is fresh.

use std::io;
use std::path::{Path, PathBuf};

use cargo_metadata::semver::Version;
use serde::{Deserialize, Serialize};

use crate::build::files::replace;
use crate::build::invocation::Invocation;

/// The directory of the reports, in the target directory.
const REPORTS: &str = "patched";

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct PatchReport {
    pub(crate) package: String,
    pub(crate) version: Version,
    /// The names of the patches in the compiled library.
    pub(crate) applied: Vec<String>,
    pub(crate) problem: Option<PatchProblem>,
}

/// The reason why a library lacks patches that it should have.
#[derive(Debug, Deserialize, Serialize, thiserror::Error)]
pub(crate) enum PatchProblem {
    #[error("it is a path dependency, which the tool cannot instrument")]
    ByPath,
    #[error("its root is not src/lib.rs")]
    UnknownLayout,
    #[error("{}", .0.join("; "))]
    Misfits(Vec<String>),
    #[error(
        "it does not compile with the tool's instrumentation, and was built without it; see {log}"
    )]
    CompileError { log: String },
}

impl PatchReport {
    /// Reads the report on the build that produced the file `library`.
    pub(crate) fn of_library(folder: &Path, library: &Path) -> io::Result<PatchReport> {
        let name = library.file_name().unwrap_or_default();
        read(&folder.join(REPORTS).join(name).with_extension("json"))
    }

    /// Reads each report in a target directory.
    pub(crate) fn all(folder: &Path) -> impl Iterator<Item = io::Result<PatchReport>> + use<> {
        let entries = std::fs::read_dir(folder.join(REPORTS))
            .into_iter()
            .flatten();
        entries
            .flatten()
            .map(|entry| entry.path())
            .filter(|file| file.extension() == Some("json".as_ref()))
            .map(|file| read(&file))
    }

    /// Returns an empty report on the package that cargo has started this process for.
    pub(super) fn of_current_package() -> io::Result<PatchReport> {
        let version = std::env::var("CARGO_PKG_VERSION").map_err(io::Error::other)?;
        Ok(PatchReport {
            package: std::env::var("CARGO_PKG_NAME").map_err(io::Error::other)?,
            version: version.parse().map_err(io::Error::other)?,
            applied: Vec::new(),
            problem: None,
        })
    }

    /// Returns the report's file. It is named like the library's, so a build with other features or
    /// flags has another.
    pub(super) fn file_for(folder: &Path, rustc: &Invocation) -> PathBuf {
        let hash = rustc.value_of("-Cextra-filename").unwrap_or_default();
        folder
            .join(REPORTS)
            .join(format!("lib{}{hash}.json", rustc.crate_name()))
    }

    pub(super) fn with_problem(mut self, problem: PatchProblem) -> PatchReport {
        self.problem = Some(problem);
        self
    }

    pub(super) fn write(&self, file: &Path) -> io::Result<()> {
        replace(file, &serde_json::to_vec(self)?)
    }
}

fn read(file: &Path) -> io::Result<PatchReport> {
    std::fs::read(file)
        .and_then(|bytes| Ok(serde_json::from_slice(&bytes)?))
        .map_err(|error| io::Error::other(format!("{} cannot be read: {error}", file.display())))
}
