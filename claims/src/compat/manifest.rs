//! The released manifest and its builds.

use std::fmt;

use super::{old_wording, released};
use crate::manifest::read_patches;
use crate::{Assume, Claim, ManifestError, Method, Preface, Target, internal};

/// A parsed `audit.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// The manifest's path, as the caller passed it.
    pub file: String,
    /// SHA-256 of the manifest's text.
    pub digest: String,
    /// The code base to audit.
    pub target: Target,
    /// The builds of the target in which each claim must hold. The build from `[target]` comes
    /// first.
    pub builds: Vec<Build>,
    /// The claims, in the order of the manifest; at least one.
    pub claims: Vec<Claim>,
    /// The text that introduces the report.
    pub preface: Preface,
    /// The assumptions that apply to every claim. Each claim's own list contains them too.
    pub assumes: Vec<Assume>,
}

impl From<internal::Manifest> for Manifest {
    fn from(rich: internal::Manifest) -> Manifest {
        Manifest {
            file: rich.file,
            digest: rich.digest,
            target: rich.target,
            builds: released(rich.builds),
            claims: rich
                .claims
                .into_iter()
                .map(old_wording::write_claim)
                .collect(),
            preface: rich.preface,
            assumes: rich.assumes,
        }
    }
}

impl Manifest {
    /// Parses a manifest. `file` is the name shown in errors. The keys `strict` and `[fix]` are
    /// checked, but only the `audit` command acts on them.
    pub fn parse(file: &str, text: &str) -> Result<Manifest, ManifestError> {
        internal::Manifest::parse(file, text).map(Manifest::from)
    }

    /// Reads the patch of each control that has one. `read` receives the path as the manifest
    /// states it.
    ///
    /// # Errors
    /// `read` fails.
    pub fn read_patches<E>(
        &mut self,
        read: impl FnMut(&str) -> Result<String, E>,
    ) -> Result<(), E> {
        read_patches(&mut self.claims, read)
    }

    /// Returns `true` if a check builds and runs code of the target.
    #[must_use]
    pub fn executes(&self) -> bool {
        let mut methods = self.claims.iter().flat_map(|claim| &claim.methods);
        methods.any(Method::is_executed)
    }

    pub(super) fn to_internal(&self) -> internal::Manifest {
        internal::Manifest {
            file: self.file.clone(),
            digest: self.digest.clone(),
            target: self.target.clone(),
            builds: self.builds.iter().map(Build::to_internal).collect(),
            claims: self.claims.iter().map(old_wording::read_claim).collect(),
            preface: self.preface.clone(),
            assumes: self.assumes.clone(),
        }
    }
}

/// A set of features and cfgs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Build {
    /// The enabled features.
    pub features: Vec<String>,
    /// Configuration options, written as for `--cfg`.
    pub cfgs: Vec<String>,
    /// `true` if the default features are disabled.
    pub no_default_features: bool,
    /// The packages that are analysed, with those that they depend on. Empty means all.
    pub packages: Vec<String>,
}

impl From<internal::Build> for Build {
    fn from(rich: internal::Build) -> Build {
        old_wording::write_build(rich)
    }
}

impl Build {
    /// Returns `true` if all features are enabled.
    #[must_use]
    pub fn has_all_features(&self) -> bool {
        self.to_internal().all_features
    }

    /// Returns the form that the tool works on.
    #[doc(hidden)]
    #[must_use]
    pub fn to_internal(&self) -> internal::Build {
        old_wording::read_build(self)
    }
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_internal().fmt(f)
    }
}

/// A record of everything that the audit read from the target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// SHA-256 over the names and contents of the source files, the Cargo manifests and the user's
    /// library models.
    pub digest: String,
    /// The builds in which the claims were decided.
    pub builds: Vec<Build>,
    /// The library models that the target defines, each as its crate name and location.
    pub models: Vec<String>,
    /// Path dependencies that were not read, because they are missing or not part of the build.
    pub unread_dependencies: Vec<String>,
    /// Differences between the working tree and its commit, or the manifest's commit. Filled in by
    /// the caller.
    pub differences: Vec<String>,
}

impl From<internal::Reading> for Reading {
    fn from(rich: internal::Reading) -> Reading {
        Reading {
            digest: rich.digest,
            builds: released(rich.builds),
            models: rich.models,
            unread_dependencies: rich.unread_dependencies,
            differences: rich.differences,
        }
    }
}

impl Reading {
    pub(super) fn to_internal(&self) -> internal::Reading {
        internal::Reading {
            digest: self.digest.clone(),
            builds: self.builds.iter().map(Build::to_internal).collect(),
            models: self.models.clone(),
            unread_dependencies: self.unread_dependencies.clone(),
            differences: self.differences.clone(),
        }
    }
}
