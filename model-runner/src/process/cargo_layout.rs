//! Where cargo keeps the files that its messages do not name.
//!
//! Each compilation, and each run of a build script, is a *unit*. The user's cargo may have either layout:
//!
//! | | since cargo 1.100 | before |
//! | --- | --- | --- |
//! | a unit's directory, in a profile's | `build/PACKAGE/HASH` | `build/PACKAGE-HASH`, only for scripts |
//! | what a script has printed, in that | `run/stdout` | `output` |
//! | libraries and programs | `out`, in the unit's directory | `deps` and `examples`, in the profile's |

use std::fs;
use std::path::{Path, PathBuf};

/// Returns the file with what a build script has printed in the run that has this `OUT_DIR`.
pub(crate) fn script_output(out_dir: &Path) -> PathBuf {
    let run = out_dir.with_file_name("run");
    match run.is_dir() {
        true => run.join("stdout"),
        false => out_dir.with_file_name("output"),
    }
}

/// Returns the `out` of each of a package's units in a profile's directory. That of a script's run is its `OUT_DIR`.
pub(crate) fn out_dirs(profile: &Path, package: &str) -> Vec<PathBuf> {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let build = profile.join("build");
    let flat = entries(&build).filter(|unit| {
        let name = unit.file_name();
        (name.to_string_lossy().rsplit_once('-')).is_some_and(|(name, _hash)| name == package)
    });
    let units = entries(&build.join(package)).chain(flat);
    let out_dirs = units.map(|unit| unit.path().join("out"));
    Vec::from_iter(out_dirs.filter(|out_dir| out_dir.is_dir()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scripts_output_is_found_in_both_layouts() {
        for (unit, output) in [("a-b/01", "run/stdout"), ("a-b-01", "output")] {
            let profile = tempfile::tempdir().unwrap();
            let build = profile.path().join("build");
            for unit in [unit, "a/02", "a-03", "a-b-c/04", "a-b-c-05"] {
                fs::create_dir_all(build.join(unit).join("out")).unwrap();
            }
            let output = build.join(unit).join(output);
            fs::create_dir_all(output.parent().unwrap()).unwrap();

            let found = out_dirs(profile.path(), "a-b");
            assert_eq!(found, [build.join(unit).join("out")]);
            assert_eq!(script_output(&found[0]), output);
        }
    }
}
