//! The wrapper's profile `Schedule`, which makes every function and atomic access call the scheduler.

use std::ffi::OsString;
use std::io;
use std::path::Path;

use super::Compilation;
use super::computing::{self, UNOPTIMISED_VARIABLE, only_computes};
use super::optimised::unoptimising_flags;
use crate::build::invocation::{Invocation, flag};
use crate::build::mirror;
use crate::build::patches::{self, Profile};
use crate::suite::platform::AARCH64;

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

/// The flags for the library of scenarios, whose own work has no hooks and so no steps. From level 2 on,
/// no other crate borrows its copies of generic functions.
const SCENARIO_FLAGS: [&str; 3] = ["--cfg=interlock_scheduler", "-Copt-level=2", "-Clto=off"];

/// Adds the settings that build scripts, macros and cargo's questions need too.
pub(super) fn configure(rustc: &mut Invocation) -> io::Result<()> {
    if rustc.value_of("--target") == Some(AARCH64) {
        // System calls in inline assembly cannot be trapped there. Cargo learns of the cfg by asking
        // the compiler, and so gives `rustix` the dependencies that it then needs.
        rustc.arguments.push("--cfg=rustix_use_libc".into());
    }
    // A path that is compiled in outlasts the mirror.
    rustc.variables.extend(mirror::original_variables());
    rustc.move_source(mirror::original);
    // Debug information names the working directory, and a macro may write there.
    match mirror::original(&std::env::current_dir()?) {
        Some(original) => std::env::set_current_dir(original),
        None => Ok(()),
    }
}

/// Build scripts and macros get no `--target`, and cargo's questions read their source from stdin.
pub(super) fn applies_to(rustc: &Invocation) -> bool {
    rustc.value_of("--target").is_some() && !rustc.has("-")
}

pub(super) fn instrument(folder: &Path, mut rustc: Invocation) -> io::Result<Compilation> {
    // The scheduler is a shared library.
    for argument in &mut rustc.arguments {
        if let Some(text) = argument.to_str() {
            *argument = text.replace("+crt-static", "-crt-static").into();
        }
    }
    let mut flags = Vec::from_iter(unoptimising_flags(&rustc.arguments).map(OsString::from));
    let package = std::env::var("CARGO_PKG_NAME").unwrap_or_default();
    if rustc.crate_name() == "interlock_scenarios" && !rustc.is_linked() {
        flags.extend(SCENARIO_FLAGS.map(OsString::from));
    } else if rustc.is_dependency
        && only_computes(&package)
        && std::env::var_os(UNOPTIMISED_VARIABLE).is_none()
    {
        flags.extend(computing::flags(&rustc.arguments).map(OsString::from));
    } else {
        flags.extend(FLAGS.map(OsString::from));
    }
    // A debugger shows the variables of the very binary that failed, so its token always fits. Cargo
    // caps the lints of all packages but those by path.
    if rustc.value_of("--cap-lints").is_none() {
        flags.push("-Cdebuginfo=2".into());
    }
    if rustc.is_linked() {
        let scheduler_folder = folder.join(rustc.value_of("--target").unwrap_or_default());
        flags.extend([
            flag("-Lnative=", &scheduler_folder),
            "-ldylib=interlock_scheduler".into(),
            "-Clink-args=-Xlinker -rpath -Xlinker".into(),
            flag("-Clink-arg=", &scheduler_folder),
        ]);
    }
    rustc.arguments.extend(flags);
    // A lint that a newer compiler has added should not keep the tests from running.
    rustc.cap_lints();

    let patches = if rustc.crate_name() == "tokio" && !rustc.has("feature=\"rt\"") {
        Vec::from_iter(patches::tokio::schedule::WITHOUT_RUNTIME)
    } else {
        patches::of(Profile::Schedule, rustc.crate_name())
    };
    Ok(Compilation {
        rustc,
        patches,
        hook_arguments: Vec::new(),
        with_real_std: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn added(line: &str) -> String {
        let given: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        let rustc = Invocation::new(Vec::new(), &given).unwrap();
        let all = instrument(Path::new("/t"), rustc).unwrap().rustc.arguments;
        all[given.len()..].join(" ".as_ref()).into_string().unwrap()
    }

    #[test]
    fn only_programs_are_linked_with_the_scheduler() {
        assert_eq!(
            added("--crate-name a --crate-type lib --target x --cap-lints allow"),
            FLAGS.join(" ")
        );
        assert!(added("--crate-name a --cfg test --target x").contains("-Lnative=/t/x -ldylib"));
    }
}
