//! Computes the tool's identity for the cache: a digest of the sources that determine which facts
//! are derived from a file.
//!
//! With only a version number, a build from different sources could reuse the cache entries of an
//! earlier build.
//!
//! Also records the platform and its `cfg` options, so that an analysis need not start rustc.

use std::collections::hash_map::DefaultHasher;
use std::hash::Hasher;
use std::path::{Path, PathBuf};

fn main() {
    let mut hasher = DefaultHasher::new();
    for folder in ["src", "models"] {
        println!("cargo::rerun-if-changed={folder}");
        for file in files_below(Path::new(folder)) {
            hasher.write(file.to_string_lossy().as_bytes());
            hasher.write(&std::fs::read(&file).unwrap_or_default());
        }
    }
    println!(
        "cargo::rustc-env=INTERLOCK_SOURCE_DIGEST={:016x}",
        hasher.finish()
    );

    println!("cargo::rustc-check-cfg=cfg(dev_profile)");
    if std::env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        println!("cargo::rustc-cfg=dev_profile");
    }

    // Cargo's `CARGO_CFG_*` variables would reflect this build's own profile and flags.
    let [rustc, target] =
        ["RUSTC", "TARGET"].map(|name| std::env::var(name).expect("cargo sets it"));
    let output = std::process::Command::new(rustc)
        .args(["--print=cfg", "--target", &target])
        .output()
        .expect("rustc has compiled this script");
    assert!(output.status.success(), "{output:?}");
    let cfgs = String::from_utf8_lossy(&output.stdout).replace('\n', " ");
    println!("cargo::rustc-env=INTERLOCK_HOST={target}");
    println!("cargo::rustc-env=INTERLOCK_HOST_CFGS={cfgs}");
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() {
            files.extend(files_below(&path))
        } else {
            files.push(path)
        }
    }
    files.sort();
    files
}
