//! Generates the list of files that the command embeds for overlays and recorded builds: sources from
//! the checkout or from their copies in a package, and in a release the scheduler's library.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

fn main() -> io::Result<()> {
    // The main thread gets 1 MiB on Windows, and 8 MiB elsewhere.
    if std::env::var("CARGO_CFG_TARGET_ENV").is_ok_and(|own| own == "msvc") {
        println!("cargo::rustc-link-arg-bins=/STACK:{}", 8 << 20);
    }

    let root = std::env::current_dir()?;
    // `dist/README.md` explains why a package stores these sources elsewhere.
    let (library, manifest) = match root.join("sync/Cargo.toml").exists() {
        true => (root.clone(), root.join("Cargo.toml")),
        false => (root.join("dist/library"), root.join("Cargo.toml.orig")),
    };

    let mut code = format!(
        "const MANIFEST: &str = include_str!({manifest:?});\nconst FILES: &[(&str, &[u8])] = &[\n"
    );
    for part in [
        "sync",
        "loom-models",
        "scheduler",
        "model-runner/src/process/private_folder.rs",
        "model-runner/src/protocol/accepted_failure.rs",
        "model-runner/src/protocol/explore_request.rs",
        "model-runner/src/protocol/explore_result.rs",
        "model-runner/src/protocol/failure_text.rs",
        "model-runner/src/protocol/hash.rs",
        "model-runner/src/protocol/panic_report.rs",
        "recorder/src",
        "scenarios",
        "waits/src",
    ] {
        println!("cargo::rerun-if-changed={}", library.join(part).display());
        for file in files_below(&library.join(part))? {
            let name = file
                .strip_prefix(&library)
                .unwrap_or(&file)
                .to_string_lossy()
                .replace('\\', "/");
            code += &format!(
                "({:?}, include_bytes!({file:?})),\n",
                name.replace("manifest.toml", "Cargo.toml")
                    .replace("versions.toml", "Cargo.lock")
            );
        }
    }

    let out = PathBuf::from(std::env::var_os("OUT_DIR").expect("cargo runs this script"));
    if let Some(file) = build_scheduler(&library, &out)? {
        let name = format!("scheduler/{}.so", variable("TARGET"));
        code += &format!("({name:?}, include_bytes!({file:?})),\n");
    }
    std::fs::write(out.join("overlay_library.rs"), code + "];\n")
}

/// Builds the scheduler's library for a release, whose first run would otherwise spend most of its time on that.
/// Without it, the command builds the library on first use, as it does for another platform.
fn build_scheduler(library: &Path, out: &Path) -> io::Result<Option<PathBuf>> {
    let target = variable("TARGET");
    let is_scheduled = matches!(
        target.as_str(),
        "x86_64-unknown-linux-gnu" | "aarch64-unknown-linux-gnu"
    );
    if variable("PROFILE") != "release" || !is_scheduled {
        return Ok(None);
    }

    // Cargo would need a registry for the manifest's dev-dependencies, and the lock of this build.
    let file = out.join("libinterlock_scheduler.so");
    let linker = std::env::var("RUSTC_LINKER").ok();
    let status = Command::new(variable("RUSTC"))
        .arg(library.join("scheduler/src/lib.rs"))
        .args(["--crate-name=interlock_scheduler", "--crate-type=cdylib"])
        .args(["--edition=2024", "--cap-lints=allow", "--target", &target])
        .args(["-Copt-level=2", "-Ccodegen-units=1", "-Cstrip=debuginfo"])
        .args(linker.map(|linker| format!("-Clinker={linker}")))
        .arg("-o")
        .arg(&file)
        .status()?;
    if !status.success() {
        println!(
            "cargo::warning=the scheduler did not build, so the command builds it on first use"
        );
    }
    Ok(status.success().then_some(file))
}

fn variable(name: &str) -> String {
    std::env::var(name).expect("cargo sets this variable for a build script")
}

/// Returns the manifests and sources under a directory, excluding tests, or else the one file.
fn files_below(folder: &Path) -> io::Result<Vec<PathBuf>> {
    if folder.is_file() {
        return Ok(vec![folder.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        match entry?.path() {
            path if path.ends_with("tests") || path.ends_with("target") => {}
            path if path.is_dir() => files.extend(files_below(&path)?),
            path => files.push(path),
        }
    }
    files.sort();
    Ok(files)
}
