//! The compiler wrapper of an instrumented overlay.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use super::environment::{self, RUNNER_ARGUMENT};
use super::mirror;
use super::platform::AARCH64;
use super::symbols::{SYMBOLIZER_ARGUMENT, symbolize};
use crate::build::canary::compile_in_users_root;
use crate::build::invocation::{Invocation, remap};
use crate::build::patches::{self, LibraryCopy, Profile};

/// The environment variable that makes the command act as the wrapper. It names the overlay's target
/// directory.
pub(super) const FOLDER_VARIABLE: &str = "INTERLOCK_INSTRUMENT_IN";

/// The flags for every crate under test. They come last, so they override a profile's.
const FLAGS: [&str; 9] = [
    // LLVM's `tsan` turns atomic instructions, function entries and function exits into calls.
    "-Cpasses=sancov-module tsan",
    "-Cllvm-args=-tsan-handle-cxx-exceptions=0",
    // It skips `fetch_max` and `fetch_min`, and functions without a call. The coverage pass adds a
    // call to each function, so that the scheduler sees those two being entered.
    "-Cllvm-args=-sanitizer-coverage-level=1",
    "-Cllvm-args=-sanitizer-coverage-trace-pc",
    // The scheduler recognises a library's operations by their frames, which inlining would remove.
    "-Copt-level=0",
    "-Clto=off",
    // It reads their names and lines from the test binary.
    "-Cdebuginfo=line-tables-only",
    "-Csplit-debuginfo=off",
    "-Cstrip=none",
];

/// Runs the compiler if cargo started this process as an overlay's wrapper, and otherwise returns
/// `None`. It also acts as cargo's test runner, which reports a test's environment, and as the
/// scheduler's symbolizer. `arguments` excludes the program's own name.
pub fn run_as_compiler(arguments: &[OsString]) -> Option<io::Result<ExitStatus>> {
    let (first, rest) = arguments
        .split_first()
        .filter(|(first, _)| *first != "interlock")?;
    if first == SYMBOLIZER_ARGUMENT {
        return Some(symbolize(rest.first()?.as_ref()).map(|()| ExitStatus::default()));
    }
    let folder = PathBuf::from(std::env::var_os(FOLDER_VARIABLE)?);
    if first == RUNNER_ARGUMENT {
        return Some(environment::print(rest.first()?).map(|()| ExitStatus::default()));
    }
    Some(compile(arguments, &folder))
}

fn compile(given: &[OsString], folder: &Path) -> io::Result<ExitStatus> {
    let is_program = |word: &&OsString| !matches!(word.as_encoded_bytes(), [b'-' | b'@', ..]);
    let (programs, arguments) = given.split_at(given.iter().take_while(is_program).count());
    let mut rustc = Invocation::new(programs.to_vec(), arguments)?;
    let target = rustc.value_of("--target").map(str::to_owned);
    if target.as_deref() == Some(AARCH64) {
        // System calls in inline assembly cannot be trapped there. Cargo learns of the cfg by asking
        // the compiler, and so gives `rustix` the dependencies that it then needs.
        rustc.arguments.push("--cfg=rustix_use_libc".into());
    }

    let mut is_edited = false;
    let is_question = rustc.arguments.iter().any(|argument| argument == "-");
    if let Some(target) = target.filter(|_| !is_question) {
        rustc.keep_true_paths();
        let is_tokio = is_tokio_with_runtime(&rustc);
        rustc.arguments = instrumented(&rustc.arguments, &folder.join(target))?;
        compile_in_users_root(&mut rustc)?;
        is_edited = is_tokio && patch_tokio(&mut rustc.arguments, folder)?;
    }
    let status = rustc.run(folder, |command| {
        command.envs(real_manifest_folder()).status()
    })?;
    if is_edited && status.code() == Some(1) {
        return Err(io::Error::other(
            "the overlay's edits do not fit this release of tokio",
        ));
    }
    Ok(status)
}

/// Returns `CARGO_MANIFEST_DIR` as it is without the mirror, if the package is a mirrored one.
fn real_manifest_folder() -> Option<(&'static str, PathBuf)> {
    let name = "CARGO_MANIFEST_DIR";
    Some((name, mirror::original(Path::new(&std::env::var_os(name)?))?))
}

/// Returns the compiler's arguments with the instrumentation. The scheduler is in `folder`.
fn instrumented(given: &[OsString], folder: &Path) -> io::Result<Vec<OsString>> {
    let mut arguments = given.to_vec();
    let has = |word: &str| given.iter().any(|argument| argument == word);
    let has_pair = |first: &str, second: &str| {
        given
            .windows(2)
            .any(|pair| pair[0] == first && pair[1] == second)
    };

    // The scheduler is a shared library.
    for argument in &mut arguments {
        if let Some(text) = argument
            .to_str()
            .filter(|text| text.contains("+crt-static"))
        {
            *argument = text.replace("+crt-static", "-crt-static").into();
        }
    }
    arguments.extend(crate::build::optimised::unoptimising_flags(given).map(OsString::from));
    arguments.extend(FLAGS.map(OsString::from));
    // Debug information names the working directory, and outlasts a mirror.
    let current = std::env::current_dir()?;
    arguments.extend(mirror::original(&current).map(|original| remap(&current, &original)));
    // A lint that a newer compiler has added should not keep the tests from running.
    if !given
        .iter()
        .any(|argument| argument.as_encoded_bytes().starts_with(b"--cap-lints"))
    {
        arguments.push("--cap-lints=warn".into());
    }
    // A test has no crate type.
    if !has("--crate-type")
        || ["bin", "cdylib", "dylib"]
            .iter()
            .any(|kind| has_pair("--crate-type", kind))
    {
        let with_folder = |start: &str| OsString::from_iter([start.as_ref(), folder.as_os_str()]);
        arguments.extend([
            with_folder("-Lnative="),
            "-ldylib=interlock_scheduler".into(),
        ]);
        arguments.extend([
            "-Clink-args=-Xlinker -rpath -Xlinker".into(),
            with_folder("-Clink-arg="),
        ]);
    }
    Ok(arguments)
}

/// Returns `true` if the crate is a tokio that is to be edited. One by path may be changed later,
/// which cargo would not notice in the copy.
fn is_tokio_with_runtime(rustc: &Invocation) -> bool {
    rustc.value_of("--crate-name") == Some("tokio")
        && rustc
            .arguments
            .iter()
            .any(|argument| argument == "feature=\"rt\"")
        && rustc.is_dependency()
}

/// Makes the arguments compile an edited copy of tokio, with its multi-thread runtime. Returns `false`
/// if this release is not understood.
fn patch_tokio(arguments: &mut Vec<OsString>, folder: &Path) -> io::Result<bool> {
    let Some(mut copy) = LibraryCopy::of(arguments) else {
        return Ok(false);
    };
    let version = std::env::var("CARGO_PKG_VERSION")
        .unwrap_or_default()
        .parse()
        .map_err(io::Error::other)?;
    if patches::apply(
        &patches::of(Profile::Schedule, "tokio"),
        &version,
        &mut copy,
    )
    .applied
    .is_empty()
    {
        return Ok(false);
    }
    copy.substitute(&folder.join("tokio"), arguments)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn added(line: &str) -> String {
        let given: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        let all = instrumented(&given, Path::new("/t")).unwrap();
        all[given.len()..].join(" ".as_ref()).into_string().unwrap()
    }

    #[test]
    fn only_programs_are_linked_with_the_scheduler() {
        assert_eq!(
            added("--crate-name a --crate-type lib --target x --cap-lints allow"),
            FLAGS.join(" ")
        );
        assert!(added("--crate-name a --cfg test --target x").contains("-Lnative=/t -ldylib"));
    }
}
