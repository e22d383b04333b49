//! Generates the list of sources that the command embeds for overlays and recorded builds, taken from
//! the checkout or from their copies in a package.

use std::io;
use std::path::{Path, PathBuf};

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
        "model-runner/src/protocol/explore_request.rs",
        "model-runner/src/protocol/explore_result.rs",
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

    let out = std::env::var_os("OUT_DIR").expect("cargo runs this script");
    std::fs::write(Path::new(&out).join("overlay_library.rs"), code + "];\n")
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
