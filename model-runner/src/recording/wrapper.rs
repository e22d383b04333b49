//! The stand-ins for rustc and rustdoc in a recorded build.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, ExitStatus};

use super::{RECORD_VARIABLE, RUSTC, RUSTDOC, StandIn, libraries};
use crate::instrument::digest;
use crate::instrument::library_copy::LibraryCopy;
use crate::instrument::scheduler::replace;

/// The directory with a file `NAME@VERSION` for each library that could not be edited.
pub(super) const UNINSTRUMENTED: &str = "uninstrumented";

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
    let mut arguments = Vec::from_iter(inner(&RUSTC).into_iter().chain(given.iter().cloned()));
    let has_start = |start: &str| {
        given
            .iter()
            .any(|own| own.as_encoded_bytes().starts_with(start.as_bytes()))
    };
    // Cargo's questions and the probes of build scripts ask for no JSON.
    if !has_start("--json=") && !has_start("@") {
        return command(&arguments)?.status();
    }

    let programs = given
        .iter()
        .take_while(|own| !matches!(own.as_encoded_bytes(), [b'-' | b'@', ..]));
    arguments.extend(runtime_flags(
        programs.last().ok_or(io::ErrorKind::InvalidInput)?,
        given,
        folder,
    )?);
    let is_dependency = has_start("--cap-lints");
    if !is_dependency {
        // Call stacks need lines. Lints such as `large_enum_variant` see other types than usual.
        let has_lines = has_start("debuginfo=") && !has_start("debuginfo=0");
        arguments.extend((!has_lines).then(|| "-Cdebuginfo=line-tables-only".into()));
        arguments.extend(["-Cstrip=none", "--cap-lints=warn"].map(OsString::from));
    }

    let name = value_of(given, "--crate-name").and_then(OsStr::to_str);
    if let Some(edit) = name.and_then(libraries::edit_of) {
        let package = ["CARGO_PKG_NAME", "CARGO_PKG_VERSION"]
            .map(|own| std::env::var(own).unwrap_or_default());
        let note = folder.join(UNINSTRUMENTED).join(package.join("@"));
        let cause = match is_dependency {
            true => compile_edited(arguments.clone(), edit, folder)?,
            false => Some(
                "it is given by path, and cargo would not notice its changes in a copy\n".into(),
            ),
        };
        match cause {
            Some(cause) => replace(&note, &cause)?,
            None => return Ok(ExitStatus::default()),
        }
    }
    command(&arguments)?.status()
}

/// Compiles an edited copy of a library. Returns the cause if that fails.
fn compile_edited(
    mut arguments: Vec<OsString>,
    edit: libraries::Edit,
    folder: &Path,
) -> io::Result<Option<Vec<u8>>> {
    let Some(copy) =
        LibraryCopy::of(&arguments).and_then(|mut copy| edit(&mut copy).map(|()| copy))
    else {
        return Ok(Some(
            "this release lacks code that the recorder edits\n".into(),
        ));
    };
    copy.substitute(&folder.join("libraries"), &mut arguments)?;
    let output = command(&arguments)?.output()?;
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
    command(
        &[
            &[rustdoc][..],
            given,
            &runtime_flags(&rustc, given, folder)?,
        ]
        .concat(),
    )?
    .status()
}

/// Builds the runtime for this compiler and target if necessary, and returns the flags that link it.
fn runtime_flags(rustc: &OsStr, given: &[OsString], folder: &Path) -> io::Result<Vec<OsString>> {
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

    let (target, sources) = (value_of(given, "--target"), folder.join("runtime"));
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
            .args(
                target
                    .into_iter()
                    .flat_map(|own| ["--target".as_ref(), own]),
            )
            .args((minor < 92).then_some("--cfg=before_1_92"))
            .status()?;
        if !status.success() {
            return Err(io::Error::other(format!(
                "the build of the recorder ended with {status}"
            )));
        }
        std::fs::rename(unfinished, &built)?;
    }

    let flag = |start: &str, path: &Path| OsString::from_iter([start.as_ref(), path.as_os_str()]);
    Ok(vec![
        flag("--extern=std=", &built.join(LIBRARY)),
        flag("--extern=interlock_recorder=", &built.join(LIBRARY)),
        flag("-Ldependency=", &built),
    ])
}

fn command(words: &[OsString]) -> io::Result<Command> {
    let (program, arguments) = words.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let mut command = Command::new(program);
    // Macros run inside the compiler, and have the runtime too.
    command.args(arguments).env(RECORD_VARIABLE, "");
    Ok(command)
}

fn inner(stand_in: &StandIn) -> Option<OsString> {
    std::env::var_os(stand_in.inner_variable).filter(|own| !own.is_empty())
}

fn value_of<'a>(arguments: &'a [OsString], flag: &str) -> Option<&'a OsStr> {
    let pair = arguments.windows(2).find(|pair| pair[0] == flag)?;
    Some(&pair[1])
}
