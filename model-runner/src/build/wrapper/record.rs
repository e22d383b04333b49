//! The wrapper's profile `Record`, which gives every crate the recorder as its `std`.

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use super::{Compilation, RECORDER_LIBRARY, RUNTIME_FILE, RUSTDOC};
use crate::build::files::{digest, lock};
use crate::build::invocation::{Invocation, flag};
use crate::build::patches::{self, Profile};

const OLDEST_MINOR_VERSION: u32 = 86;

/// Cargo's questions and the probes of build scripts ask for no JSON.
pub(super) fn applies_to(rustc: &Invocation) -> bool {
    rustc.value_of("--json").is_some()
}

pub(super) fn instrument(folder: &Path, mut rustc: Invocation) -> io::Result<Compilation> {
    let compiler = rustc.programs.last().ok_or(io::ErrorKind::InvalidInput)?;
    let runtime = build_runtime(compiler, rustc.value_of("--target"), folder)?;
    rustc.arguments.push(flag("-Ldependency=", &runtime));
    if !rustc.is_dependency {
        // Call stacks need lines.
        if matches!(rustc.value_of("-Cdebuginfo"), None | Some("0" | "none")) {
            rustc.arguments.push("-Cdebuginfo=line-tables-only".into());
        }
        rustc.arguments.push("-Cstrip=none".into());
        // Lints such as `large_enum_variant` see other types than usual.
        rustc.cap_lints();
    }

    let with_real_std = Some(rustc.clone());
    rustc.arguments.push(link_as("std", &runtime));
    Ok(Compilation {
        patches: patches::of(Profile::Record, rustc.crate_name()),
        rustc,
        // A library without `std` calls the hooks too.
        hook_arguments: vec![link_as("interlock_recorder", &runtime)],
        with_real_std,
    })
}

/// Runs doctests against the recorded libraries. Their own lines are in no file, so they record nothing.
pub(super) fn run_doctests(folder: &Path, given: &[OsString]) -> io::Result<ExitStatus> {
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let rustdoc = RUSTDOC.inner().unwrap_or_else(|| "rustdoc".into());
    let mut rustdoc = Invocation::new(vec![rustdoc], given)?;
    let runtime = build_runtime(&rustc, rustdoc.value_of("--target"), folder)?;
    rustdoc
        .arguments
        .extend([link_as("std", &runtime), flag("-Ldependency=", &runtime)]);
    rustdoc.run(folder, Command::status)
}

/// Builds the runtime for this compiler and target if necessary, and returns its folder.
fn build_runtime(rustc: &OsStr, target: Option<&str>, folder: &Path) -> io::Result<PathBuf> {
    let version =
        String::from_utf8_lossy(&Command::new(rustc).arg("-V").output()?.stdout).into_owned();
    let minor = version
        .split('.')
        .nth(1)
        .and_then(|minor| minor.parse().ok())
        .unwrap_or(u32::MAX);
    if minor < OLDEST_MINOR_VERSION {
        let problem = format!(
            "recording locks needs Rust 1.{OLDEST_MINOR_VERSION}, not {}",
            version.trim()
        );
        return Err(io::Error::other(problem));
    }

    let sources = Path::new(&std::fs::read_to_string(folder.join(RUNTIME_FILE))?).join("src");
    let built = sources.join(digest((&version, target)));
    let _lock = lock(&sources)?;
    if !built.exists() {
        let unfinished = built.with_extension("new");
        let mut command = Command::new(rustc);
        command
            .args([
                "--crate-name=interlock_recorder",
                "--crate-type=rlib",
                "--edition=2021",
            ])
            .args([
                "-Copt-level=3",
                "-Ccodegen-units=1",
                "--cap-lints=allow",
                "--out-dir",
            ])
            .args([&unfinished, &sources.join("lib.rs")])
            .args(target.into_iter().flat_map(|triple| ["--target", triple]))
            .args((minor < 92).then_some("--cfg=before_1_92"));
        let status = compile_runtime(command)?;
        if !status.success() {
            return Err(io::Error::other(format!(
                "the build of the tool's lock-recording library ended with {status}"
            )));
        }
        std::fs::rename(unfinished, &built)?;
    }
    Ok(built)
}

/// Compiles the runtime with the unstable features of `recorder/src/internals.rs`, or else without.
/// The variable allows them for this one crate, unless the user has set it.
fn compile_runtime(mut plain: Command) -> io::Result<ExitStatus> {
    let mut unstable = Command::new(plain.get_program());
    unstable.args(plain.get_args()).arg("--cfg=std_internals");
    if std::env::var_os("RUSTC_BOOTSTRAP").is_none() {
        unstable.env("RUSTC_BOOTSTRAP", "interlock_recorder");
    }
    let status = unstable.output()?.status;
    if status.success() {
        return Ok(status);
    }
    plain.status()
}

/// Returns the flag that gives a crate the runtime under a name.
fn link_as(name: &str, runtime: &Path) -> OsString {
    flag(
        &format!("--extern={name}="),
        &runtime.join(RECORDER_LIBRARY),
    )
}
