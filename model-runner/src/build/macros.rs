//! The procedural macros of an instrumented or recorded build. They run inside the compiler, which is
//! therefore a `private_step`.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use super::files::digest;
use super::generated_files;
use super::invocation::Invocation;
use super::private_step::{self, SCHEDULER_VARIABLE, Step, USERS_BUILD_VARIABLE};
use super::wrapper::RECORDER_LIBRARY;

/// The extension of the empty file beside a library that depends on no procedural macro.
const NO_MACROS_EXTENSION: &str = "no-macros";

/// Runs the compiler, on a private copy if a macro or the linker could change the user's files.
pub(super) fn run_compiler(folder: &Path, rustc: &Invocation) -> io::Result<ExitStatus> {
    run_compiler_with(folder, rustc, Command::status)
}

/// Like [`run_compiler`], and returns the output that `start` has read.
pub(super) fn read_compiler(
    folder: &Path,
    rustc: &Invocation,
    start: impl Fn(&mut Command) -> io::Result<(ExitStatus, Vec<u8>)> + Sync,
) -> io::Result<(ExitStatus, Vec<u8>)> {
    let mut output = Vec::new();
    let status = run_compiler_with(folder, rustc, |command| {
        let status;
        (status, output) = start(command)?;
        Ok(status)
    })?;
    Ok((status, output))
}

fn run_compiler_with(
    folder: &Path,
    rustc: &Invocation,
    mut start: impl FnMut(&mut Command) -> io::Result<ExitStatus> + Send,
) -> io::Result<ExitStatus> {
    let has_copies = std::env::var_os(SCHEDULER_VARIABLE).is_some();
    let has_macros = may_run_macros(rustc);
    if !has_macros {
        mark_as_without_macros(folder, rustc)?;
    }
    if !has_copies || !(has_macros || instructs_linker(folder, rustc)) {
        return rustc.run(folder, start);
    }

    let status = uncacheable(rustc).run(folder, |command| {
        match private_step::run(folder, command, &mut start)? {
            Step::Ended {
                result,
                differs,
                inputs,
                ..
            } => {
                depend_on_files(rustc, &inputs)?;
                let step = digest(dependency_file(rustc));
                generated_files::note(folder, &step, &features(rustc), differs)?;
                Ok(result)
            }
            Step::UsesServer(error) => Err(error),
            Step::NotPrivate(reason) => {
                private_step::run_read_only(folder, command, &reason, start)
            }
        }
    })?;
    // A macro may have read a file that only the user's build renews, and does not tell cargo so.
    if !private_step::follows_users_build() {
        depend_on_variable(rustc, USERS_BUILD_VARIABLE)?;
    } else if let Some((variable, value)) = generated_files::current_stamp()
        && private_step::have_had_changes(folder)
    {
        depend_on_variable(rustc, &format!("{variable}={value}"))?;
    }
    Ok(status)
}

/// Lets a wrapper such as sccache start its server. On a private copy, that would lose the files of other builds.
pub(super) fn start_server_of(wrapper: &Path) {
    if wrapper.as_os_str().is_empty() {
        return;
    }
    let compiler = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    // Cargo asks the same, unless it has stored the answer. It also reports a wrapper that is broken.
    let _ = Command::new(wrapper).arg(compiler).arg("-vV").output();
}

/// Returns `true` if a procedural macro is within reach. Any library may export one of another crate.
fn may_run_macros(rustc: &Invocation) -> bool {
    let mut libraries = rustc
        .values_of("--extern")
        .filter_map(|library| library.split_once('='))
        .filter(|(_, file)| !file.ends_with(RECORDER_LIBRARY));
    libraries.any(|(_, file)| !Path::new(file).with_extension(NO_MACROS_EXTENSION).exists())
}

/// Tells the dependents of a library that it exports no procedural macro. They may start before it is finished.
fn mark_as_without_macros(folder: &Path, rustc: &Invocation) -> io::Result<()> {
    let output = Path::new(rustc.value_of("--out-dir").unwrap_or_default());
    let is_library = rustc
        .values_of("--crate-type")
        .any(|kind| matches!(kind, "lib" | "rlib"));
    // Only a name with cargo's hash changes when the library gains a dependency.
    match rustc.value_of("-Cextra-filename") {
        Some(hash) if is_library && output.starts_with(folder) => {
            let name = format!("lib{}{hash}.{NO_MACROS_EXTENSION}", rustc.crate_name());
            fs::write(output.join(name), "")
        }
        _ => Ok(()),
    }
}

/// Returns the same compilation in a form that sccache runs in place, because its server has no private copy.
/// It does not cache a command that repeats `--emit`.
fn uncacheable(rustc: &Invocation) -> Invocation {
    let mut repeating = rustc.clone();
    if let Some(outputs) = rustc.value_of("--emit") {
        repeating.arguments.push(format!("--emit={outputs}").into());
    }
    repeating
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

fn features(rustc: &Invocation) -> Vec<String> {
    let quoted = rustc
        .values_of("--cfg")
        .filter_map(|cfg| cfg.strip_prefix("feature="));
    Vec::from_iter(quoted.map(|name| name.trim_matches('"').to_owned()))
}

/// Has cargo compile a crate again once a variable changes. `setting` is `NAME=VALUE`, or `NAME` if it is not set.
fn depend_on_variable(rustc: &Invocation, setting: &str) -> io::Result<()> {
    match File::options().append(true).open(dependency_file(rustc)) {
        Ok(mut inputs) => writeln!(inputs, "\n# env-dep:{setting}"),
        // Cargo has not asked for this compilation.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Has cargo compile a crate again once one of these files changes.
fn depend_on_files(rustc: &Invocation, files: &[String]) -> io::Result<()> {
    let rules = fs::read_to_string(dependency_file(rustc)).unwrap_or_default();
    // Cargo reads only the first rule.
    let Some((first, rest)) = rules.split_once('\n') else {
        return Ok(());
    };
    let added = String::from_iter(
        files
            .iter()
            .map(|file| format!(" {}", file.replace(' ', "\\ "))),
    );
    fs::write(dependency_file(rustc), format!("{first}{added}\n{rest}"))
}

/// Returns the file in which the compiler lists a crate's inputs.
fn dependency_file(rustc: &Invocation) -> PathBuf {
    let output = Path::new(rustc.value_of("--out-dir").unwrap_or_default());
    let suffix = rustc.value_of("-Cextra-filename").unwrap_or_default();
    output.join(format!("{}{suffix}.d", rustc.crate_name()))
}
