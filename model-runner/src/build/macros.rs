//! The procedural macros of an instrumented build. They run inside the compiler, which is therefore a
//! `private_step`.

use std::env::consts::DLL_EXTENSION;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, ExitStatus};

use super::invocation::Invocation;
use super::private_step::{self, SCHEDULER_VARIABLE, Step, USERS_BUILD_VARIABLE};

/// Runs the compiler, on a private copy if a macro or the linker could change the user's files.
pub(super) fn run_compiler(folder: &Path, rustc: &Invocation) -> io::Result<ExitStatus> {
    let is_users = std::env::var_os(SCHEDULER_VARIABLE).is_some();
    if !is_users || !(may_run_macros(rustc) || instructs_linker(folder, rustc)) {
        return rustc.run(folder, Command::status);
    }
    let status = rustc.run(folder, |command| {
        match private_step::run(folder, command, Command::status)? {
            Step::Ended { result, .. } => Ok(result),
            Step::NotPrivate(reason) => {
                private_step::note_exposure(folder, &reason)?;
                command.status()
            }
        }
    })?;
    if status.success() && !private_step::follows_users_build() {
        expire_with_users_build(rustc)?;
    }
    Ok(status)
}

/// Lets a wrapper such as sccache start its server. On a private copy, that would lose the files of other builds.
pub(super) fn start_server_of(wrapper: &Path) {
    let compiler = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    // Cargo asks the same, unless it has stored the answer. It also reports a wrapper that is broken.
    let _ = Command::new(wrapper).arg(compiler).arg("-vV").output();
}

/// Returns `true` if a procedural macro is within reach. Any library may export one of another crate.
fn may_run_macros(rustc: &Invocation) -> bool {
    let folders = (rustc.values_of("-L")).filter_map(|path| path.strip_prefix("dependency="));
    let mut files = folders.flat_map(|folder| fs::read_dir(folder).into_iter().flatten().flatten());
    rustc
        .values_of("--extern")
        .any(|library| library.contains('='))
        && files.any(|file| file.path().extension() == Some(DLL_EXTENSION.as_ref()))
}

/// Returns `true` if the linker gets arguments, such as `-Map=FILE`, besides the scheduler's path.
fn instructs_linker(folder: &Path, rustc: &Invocation) -> bool {
    let mut arguments = rustc
        .values_of("-Clink-arg")
        .chain(rustc.values_of("-Clink-args"));
    rustc.is_linked()
        && arguments.any(|argument| {
            !argument.ends_with("-rpath -Xlinker") && !Path::new(argument).starts_with(folder)
        })
}

/// Has cargo compile a crate again once the user's build is made. A macro may have read a file that only that
/// build renews, and does not tell cargo so.
fn expire_with_users_build(rustc: &Invocation) -> io::Result<()> {
    let output = Path::new(rustc.value_of("--out-dir").unwrap_or_default());
    let suffix = rustc.value_of("-Cextra-filename").unwrap_or_default();
    let inputs = output.join(format!("{}{suffix}.d", rustc.crate_name()));
    match File::options().append(true).open(inputs) {
        Ok(mut inputs) => writeln!(inputs, "\n# env-dep:{USERS_BUILD_VARIABLE}"),
        // Cargo has not asked for this compilation.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}
