//! The patches that make a library call the hooks of the recorder or the scheduler.
//!
//! A new release must not lose a hook unnoticed. So a patch passes on (`?`) the failure of each edit,
//! unless that edit only keeps the copy compiling.

mod crossbeam_channel;
mod dashmap;
mod joins;
mod library_copy;
mod lock_api;
mod parking_lot;
mod recorder_hooks;
mod rewrite;
pub(crate) mod tokio;

use std::ops::Range;

use cargo_metadata::semver::Version;
use interlock_waits::internal::OPERATIONS;

pub(crate) use self::library_copy::LibraryCopy;
use self::library_copy::{EditResult, MissingCode};
use crate::build::files::digest;

/// Each file of patches, as the name of its crate, its patches and its text.
#[rustfmt::skip]
const FILES: &[(&str, &[Patch], &str)] = &[
    ("crossbeam_channel", crossbeam_channel::PATCHES, include_str!("crossbeam_channel.rs")),
    ("dashmap", dashmap::PATCHES, include_str!("dashmap.rs")),
    ("futures_util", joins::FUTURES, include_str!("joins.rs")),
    ("lock_api", lock_api::PATCHES, include_str!("lock_api.rs")),
    ("parking_lot", parking_lot::PATCHES, include_str!("parking_lot.rs")),
    ("tokio", tokio::record::PATCHES, include_str!("tokio/record.rs")),
    ("tokio", tokio::schedule::PATCHES, include_str!("tokio/schedule.rs")),
    ("tokio", tokio::cancel::PATCHES, include_str!("tokio/cancel.rs")),
    ("tokio", joins::TOKIO, include_str!("joins.rs")),
];

/// The purpose of a build.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Profile {
    /// The program runs at its own pace, and reports its locks and waits to the recorder.
    Record,
    /// The scheduler runs the program, one thread at a time.
    Schedule,
}

/// A library's major and minor version.
type Release = (u64, u64);

/// Edits of a library that are made together or not at all.
pub(crate) struct Patch {
    pub(crate) name: &'static str,
    profile: Profile,
    /// The releases that the patch must fit. It is tried on the others too.
    releases: Range<Release>,
    /// `true` if the later patches build on this one.
    is_prerequisite: bool,
    edit: fn(&mut LibraryCopy) -> EditResult,
}

/// A patch that should fit a release and does not.
#[derive(Debug, thiserror::Error)]
#[error("the patch `{patch}` does not fit: {missing}")]
pub(crate) struct Misfit {
    patch: &'static str,
    missing: MissingCode,
}

/// The result of [`apply`].
#[derive(Debug, Default)]
pub(crate) struct Patched {
    /// The names of the patches in the copy. If there are none, the copy must not be used.
    pub(crate) applied: Vec<&'static str>,
    pub(crate) misfits: Vec<Misfit>,
}

impl Patch {
    /// Returns a patch that must fit every release.
    const fn new(
        name: &'static str,
        profile: Profile,
        edit: fn(&mut LibraryCopy) -> EditResult,
    ) -> Patch {
        Patch {
            name,
            profile,
            releases: (0, 0)..(u64::MAX, 0),
            is_prerequisite: false,
            edit,
        }
    }

    const fn since(mut self, first: Release) -> Patch {
        self.releases.start = first;
        self
    }

    const fn before(mut self, end: Release) -> Patch {
        self.releases.end = end;
        self
    }

    const fn prerequisite(mut self) -> Patch {
        self.is_prerequisite = true;
        self
    }
}

/// Returns the patches of a crate, in the order in which they are applied.
pub(crate) fn of(profile: Profile, crate_name: &str) -> Vec<&'static Patch> {
    FILES
        .iter()
        .filter(|(library, ..)| *library == crate_name)
        .flat_map(|(_, patches, _)| *patches)
        .filter(|patch| patch.profile == profile)
        .collect()
}

/// Applies each patch that fits.
pub(crate) fn apply(patches: &[&Patch], version: &Version, copy: &mut LibraryCopy) -> Patched {
    let mut patched = Patched::default();
    for patch in patches {
        let mut attempt = copy.clone();
        let Err(missing) = (patch.edit)(&mut attempt) else {
            *copy = attempt;
            patched.applied.push(patch.name);
            continue;
        };
        if patch.releases.contains(&(version.major, version.minor)) {
            patched.misfits.push(Misfit {
                patch: patch.name,
                missing,
            });
        }
        if patch.is_prerequisite {
            break;
        }
    }
    patched
}

/// Returns a hash of everything that decides the edits of a profile.
pub(crate) fn fingerprint(profile: Profile) -> String {
    let mut sources = vec![
        include_str!("library_copy.rs"),
        include_str!("mod.rs"),
        include_str!("rewrite.rs"),
    ];
    if profile == Profile::Record {
        sources.push(include_str!("recorder_hooks.rs"));
    }
    for (_, patches, source) in FILES {
        if patches.iter().any(|patch| patch.profile == profile) {
            sources.push(source);
        }
    }
    digest((sources, format!("{OPERATIONS:?}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FITS: Patch = Patch::new("fits", Profile::Record, |copy| {
        copy.append("lib.rs", "first")
    });
    const HALF: Patch = Patch::new("half", Profile::Record, |copy| {
        copy.append("lib.rs", "second")?;
        copy.replace("lib.rs", "no such code", "")
    });

    /// Patches this crate's source as if it had the version `1.minor`.
    fn patch(patches: &[&Patch], minor: u64) -> (Patched, String) {
        let root = concat!(env!("CARGO_MANIFEST_DIR"), "/src/lib.rs");
        let mut copy = LibraryCopy::of(&[root.into()]).unwrap();
        let patched = apply(patches, &Version::new(1, minor, 0), &mut copy);
        (patched, copy.text("lib.rs").unwrap())
    }

    #[test]
    fn a_misfit_is_named_and_leaves_no_edit() {
        let (patched, text) = patch(&[&FITS, &HALF], 0);
        assert_eq!(patched.applied, ["fits"]);
        assert_eq!(
            patched.misfits[0].to_string(),
            "the patch `half` does not fit: src/lib.rs lacks `no such code`"
        );
        assert!(text.ends_with("first\n"));
    }

    #[test]
    fn a_patch_must_fit_only_its_releases() {
        let half = HALF.since((1, 2)).before((1, 4));
        let n_misfits = [1, 2, 3, 4].map(|minor| patch(&[&half], minor).0.misfits.len());
        assert_eq!(n_misfits, [0, 1, 1, 0]);
        assert_eq!(patch(&[&FITS.since((1, 2))], 1).0.applied, ["fits"]);
    }

    #[test]
    fn only_a_prerequisite_stops_the_later_patches() {
        assert_eq!(patch(&[&HALF, &FITS], 0).0.applied, ["fits"]);
        assert!(
            patch(&[&HALF.prerequisite(), &FITS], 0)
                .0
                .applied
                .is_empty()
        );
    }
}
