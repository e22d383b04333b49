//! The stand-ins for rustc and rustdoc in a recorded build.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use cargo_metadata::semver::Version;

use super::blame::blame;
use super::{RUSTC, RUSTDOC, StandIn};
use crate::build::canary::compile_in_users_root;
use crate::build::instrument::digest;
use crate::build::instrument::scheduler::replace;
use crate::build::invocation::{Invocation, flag, run_aloud};
use crate::build::patches::{self, LibraryCopy, Patch, Profile};

/// The directory with a file `NAME@VERSION` for each library that could not be edited.
pub(super) const UNINSTRUMENTED: &str = "uninstrumented";

/// The directory with an empty file `NAME@VERSION` for each library that was edited.
pub(super) const INSTRUMENTED: &str = "instrumented";

const LIBRARY: &str = "libinterlock_recorder.rlib";
const OLDEST_MINOR_VERSION: u32 = 86;

/// Runs the compiler or rustdoc if cargo started this process as a stand-in of a recorded build, and
/// otherwise returns `None`. `arguments` begins with the program's own name.
#[must_use]
pub fn run_as_recording_compiler(arguments: &[OsString]) -> Option<io::Result<ExitStatus>> {
    let (program, arguments) = arguments.split_first()?;
    let (folder, name) = (
        Path::new(program).parent()?,
        Path::new(program).file_stem()?,
    );
    if name == RUSTC.name {
        Some(compile(arguments, folder))
    } else {
        (name == RUSTDOC.name).then(|| test_documentation(arguments, folder))
    }
}

fn compile(given: &[OsString], folder: &Path) -> io::Result<ExitStatus> {
    let is_program = |own: &&OsString| !matches!(own.as_encoded_bytes(), [b'-' | b'@', ..]);
    let (programs, arguments) = given.split_at(given.iter().take_while(is_program).count());
    let wrapped = inner(&RUSTC).into_iter().chain(programs.iter().cloned());
    let mut plain = Invocation::new(wrapped.collect(), arguments)?;
    // Cargo's questions and the probes of build scripts ask for no JSON.
    if plain.value_of("--json").is_none() {
        return plain.run(folder, Command::status);
    }

    let rustc = programs.last().ok_or(io::ErrorKind::InvalidInput)?;
    let runtime = build_runtime(rustc, plain.value_of("--target"), folder)?;
    let is_dependency = plain.is_dependency();
    plain.arguments.push(flag("-Ldependency=", &runtime));
    plain.keep_true_paths();
    compile_in_users_root(&mut plain)?;
    if !is_dependency {
        // Call stacks need lines. Lints such as `large_enum_variant` see other types than usual.
        let lacks_lines = matches!(plain.value_of("-Cdebuginfo"), None | Some("0" | "none"));
        let lacks_cap = plain.value_of("--cap-lints").is_none();
        let flags = [
            lacks_lines.then_some("-Cdebuginfo=line-tables-only"),
            Some("-Cstrip=none"),
            lacks_cap.then_some("--cap-lints=warn"),
        ];
        plain
            .arguments
            .extend(flags.into_iter().flatten().map(OsString::from));
    }
    let mut recorded = plain.clone();
    recorded.arguments.push(link_as("std", &runtime));

    let patches = patches::of(
        Profile::Record,
        plain.value_of("--crate-name").unwrap_or_default(),
    );
    if !patches.is_empty() {
        let package = ["CARGO_PKG_NAME", "CARGO_PKG_VERSION"]
            .map(|own| std::env::var(own).unwrap_or_default());
        let note = folder.join(UNINSTRUMENTED).join(package.join("@"));
        let cause = if is_dependency {
            let version = Version::parse(&package[1]).map_err(io::Error::other)?;
            let mut edited = recorded.clone();
            edited
                .arguments
                .push(link_as("interlock_recorder", &runtime));
            compile_edited(folder, edited, &patches, &version)?
        } else {
            Some("it is given by path, and cargo would not notice its changes in a copy\n".into())
        };
        match cause {
            Some(cause) => replace(&note, &cause)?,
            None => {
                replace(&folder.join(INSTRUMENTED).join(package.join("@")), &[])?;
                return Ok(ExitStatus::default());
            }
        }
    }

    let (status, stderr) = recorded.run(folder, run_aloud)?;
    // Any other failure is a crash or a signal.
    if status.code() == Some(1)
        && let Some(message) = blame(plain, &stderr, folder)?
    {
        writeln!(io::stderr(), "{message}")?;
    }
    Ok(status)
}

/// Compiles an edited copy of a library. Returns the cause if that fails.
fn compile_edited(
    folder: &Path,
    mut rustc: Invocation,
    patches: &[&Patch],
    version: &Version,
) -> io::Result<Option<Vec<u8>>> {
    let Some(mut copy) = LibraryCopy::of(&rustc.arguments) else {
        return Ok(Some("it has no src/lib.rs\n".into()));
    };
    if let Some(misfit) = patches::apply(patches, version, &mut copy).misfits.first() {
        return Ok(Some(format!("{misfit}\n").into()));
    }
    copy.substitute(&folder.join("libraries"), &mut rustc.arguments)?;
    let output = rustc.run(folder, Command::output)?;
    match output.status.code() {
        Some(0) => io::stderr().write_all(&output.stderr).map(|()| None),
        Some(_) => Ok(Some(output.stderr)),
        None => Err(io::Error::other(output.status.to_string())),
    }
}

/// Runs doctests against the recorded libraries. Their own lines are in no file, so they record nothing.
fn test_documentation(given: &[OsString], folder: &Path) -> io::Result<ExitStatus> {
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let rustdoc = inner(&RUSTDOC).unwrap_or_else(|| "rustdoc".into());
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
        .and_then(|own| own.parse().ok())
        .unwrap_or(u32::MAX);
    if minor < OLDEST_MINOR_VERSION {
        let problem = format!(
            "the recorder needs Rust 1.{OLDEST_MINOR_VERSION}, not {}",
            version.trim()
        );
        return Err(io::Error::other(problem));
    }

    let sources = folder.join("runtime/src");
    let built = sources.join(digest((&version, target)));
    let lock = File::create(sources.join("lock"))?;
    lock.lock()?;
    if !built.exists() {
        let unfinished = built.with_extension("new");
        let status = Command::new(rustc)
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
            .args(target.into_iter().flat_map(|own| ["--target", own]))
            .args((minor < 92).then_some("--cfg=before_1_92"))
            .status()?;
        if !status.success() {
            return Err(io::Error::other(format!(
                "the build of the recorder ended with {status}"
            )));
        }
        std::fs::rename(unfinished, &built)?;
    }
    Ok(built)
}

/// Returns the flag that gives a crate the runtime under a name.
fn link_as(name: &str, runtime: &Path) -> OsString {
    flag(&format!("--extern={name}="), &runtime.join(LIBRARY))
}

fn inner(stand_in: &StandIn) -> Option<OsString> {
    std::env::var_os(stand_in.inner_variable).filter(|own| !own.is_empty())
}
