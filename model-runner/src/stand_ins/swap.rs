//! The dependencies that are replaced when a crate is built for the model checker, and their
//! replacements.

use cargo_metadata::Dependency;
use toml::{Table, Value};

use super::library::SHIMS;

/// A crate that replaces a dependency, under that dependency's name.
struct Swap {
    /// The name of the replaced crate. `majors` lists the versions that can be replaced.
    name: &'static str,
    majors: &'static [(u64, u64)],
    /// The name of the replacement package.
    package: &'static str,
    from: PackageSource,
    /// The features that the replacement supports.
    features: &'static [&'static str],
}

/// The source of a replacement package.
enum PackageSource {
    /// This version from the registry, with its `shuttle` feature enabled.
    Registry(&'static str),
    /// A directory under `loom-models/overlay`.
    Shim(&'static str),
}

/// The replacements. Versions are `(major, minor)`, and the minor matters only below 1.0, because
/// semver compatibility goes by the first non-zero number.
const SWAPS: [Swap; 6] = [
    Swap {
        name: "tokio",
        majors: &[(1, 0)],
        package: "shuttle-tokio",
        from: PackageSource::Shim("tokio"),
        features: &[
            "bytes",
            "fs",
            "full",
            "io-std",
            "io-uring",
            "io-util",
            "libc",
            "macros",
            "mio",
            "net",
            "parking_lot",
            "process",
            "rt",
            "rt-multi-thread",
            "signal",
            "signal-hook-registry",
            "sync",
            "taskdump",
            "test-util",
            "time",
            "tokio-macros",
            "tracing",
            "windows-sys",
        ],
    },
    Swap {
        name: "tokio-stream",
        majors: &[(0, 1)],
        package: "shuttle-tokio-stream",
        from: PackageSource::Registry("0.1"),
        features: &["fs", "full", "io-util", "net", "signal", "sync", "time"],
    },
    Swap {
        name: "tokio-util",
        majors: &[(0, 7)],
        package: "shuttle-tokio-util",
        from: PackageSource::Registry("0.7"),
        features: &[
            "codec", "compat", "full", "io", "io-util", "net", "rt", "time",
        ],
    },
    Swap {
        name: "parking_lot",
        majors: &[(0, 13), (0, 12), (0, 11), (0, 10)],
        package: "interlock-overlay-parking-lot",
        from: PackageSource::Shim("parking_lot"),
        features: &["arc_lock", "owning_ref", "send_guard", "serde"],
    },
    Swap {
        name: "dashmap",
        majors: &[(6, 0), (5, 0), (4, 0)],
        package: "shuttle-dashmap",
        from: PackageSource::Registry("6"),
        features: &[
            "arbitrary",
            "inline",
            "raw-api",
            "rayon",
            "serde",
            "typesize",
        ],
    },
    Swap {
        name: "rand",
        majors: &[(0, 8)],
        package: "shuttle-rand",
        from: PackageSource::Registry("0.8"),
        features: &[
            "alloc",
            "getrandom",
            "log",
            "min_const_gen",
            "serde1",
            "small_rng",
            "std",
            "std_rng",
        ],
    },
];

/// Returns the names of the crates that can be replaced.
pub(super) fn names() -> impl Iterator<Item = &'static str> {
    SWAPS.iter().map(|swap| swap.name)
}

/// Returns `true` if this dependency is replaced at the version that it requires.
pub(super) fn is_swapped(dependency: &Dependency) -> bool {
    of(dependency).is_some()
}

fn of(dependency: &Dependency) -> Option<&'static Swap> {
    let swap = SWAPS
        .iter()
        .find(|swap| swap.name == dependency.name && dependency.path.is_none())?;
    let asked = dependency.req.comparators.first()?;
    let is_known = |(major, minor): &(u64, u64)| {
        asked.major == *major && (*major > 0 || asked.minor.is_none_or(|asked| asked == *minor))
    };
    swap.majors.iter().any(is_known).then_some(swap)
}

/// Returns the manifest entry of this dependency's replacement, and the requested features that the
/// replacement lacks.
pub(super) fn stand_in(dependency: &Dependency) -> Option<(Table, Vec<String>)> {
    let swap = of(dependency)?;
    let (known, unknown): (Vec<String>, Vec<String>) = dependency
        .features
        .iter()
        .cloned()
        .partition(|feature| swap.features.contains(&feature.as_str()));
    let mut table = Table::from_iter([("package".to_owned(), Value::from(swap.package))]);
    let mut features = known;
    match swap.from {
        PackageSource::Registry(version) => {
            table.insert("version".to_owned(), version.into());
            features.push("shuttle".to_owned());
        }
        PackageSource::Shim(folder) => {
            table.insert("path".to_owned(), format!("../../{SHIMS}/{folder}").into());
        }
    }
    table.insert("features".to_owned(), Value::from(features));
    Some((table, unknown))
}

/// Returns `true` if a dependency's feature, such as `rt` in `tokio/rt`, still exists after
/// replacement.
pub(super) fn has_feature(dependency: &Dependency, feature: &str) -> bool {
    of(dependency).is_none_or(|swap| feature == "default" || swap.features.contains(&feature))
}
