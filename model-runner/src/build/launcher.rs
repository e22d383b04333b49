//! Starts a program on a private copy of the user's files, without the scheduler.

use std::io;
use std::process::Command;

use super::TestBinary;
use crate::process::private_copy::PrivateCopy;

/// The variable that marks the process of a plain run. Its value is the user's `LD_PRELOAD`
/// (`scheduler/src/sys/footprint/mod.rs`).
const PLAIN_VARIABLE: &str = "INTERLOCK_OVERLAY_PLAIN";

/// The variable with which the scheduler's library replaces its process by the program in the arguments, and
/// a harmless program to load it into. In the test itself, it would begin after other libraries.
const LAUNCH_VARIABLE: &str = "INTERLOCK_OVERLAY_LAUNCH";
pub(crate) const LAUNCHER: &str = "false";

/// Returns the variables with which [`LAUNCHER`] gives a private copy to a program that is not instrumented.
pub(crate) fn launcher_variables(binary: &TestBinary) -> Option<[(&'static str, String); 3]> {
    // The library must be loaded first, by a name without spaces. An emulator would load it itself.
    let library = &binary.scheduler;
    let name = library
        .file_name()?
        .to_str()
        .filter(|_| binary.runner.is_empty())?;
    let inherited = |name: &str| {
        let value = binary.environment.get(name).cloned();
        value.or_else(|| std::env::var(name).ok()).into_iter()
    };
    let folders = inherited("LD_LIBRARY_PATH").chain([library.parent()?.to_str()?.to_owned()]);
    let libraries = std::iter::once(name.to_owned()).chain(inherited("LD_PRELOAD"));
    Some([
        ("LD_LIBRARY_PATH", Vec::from_iter(folders).join(":")),
        ("LD_PRELOAD", Vec::from_iter(libraries).join(":")),
        (LAUNCH_VARIABLE, "1".to_owned()),
    ])
}

/// Makes a command of an instrumented binary run without the scheduler, on the private copy that it returns.
pub(crate) fn without_scheduler(
    binary: &TestBinary,
    command: &mut Command,
) -> io::Result<PrivateCopy> {
    let preload = binary.environment.get("LD_PRELOAD").cloned();
    let preload = preload.or_else(|| std::env::var("LD_PRELOAD").ok());
    command.env(PLAIN_VARIABLE, preload.unwrap_or_default());
    let copy = binary.attach_copy(command)?;
    let copy = copy.ok_or(io::ErrorKind::Unsupported)?;
    copy.require_use()?;
    Ok(copy)
}
