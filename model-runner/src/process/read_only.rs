//! Child processes to which the file system is read-only, through Landlock. Unlike a private copy, that needs
//! no `ptrace`.
//!
//! See <https://docs.kernel.org/userspace-api/landlock.html>.

use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::process::Command;

/// Calls `start`, whose processes can write only below `writable`. Returns `None`, without calling it, if the
/// kernel cannot ensure that.
#[cfg(target_os = "linux")]
pub(crate) fn except<T: Send>(writable: &[PathBuf], start: impl FnOnce() -> T + Send) -> Option<T> {
    // A restriction is for good, and holds for one thread and its children.
    std::thread::scope(|scope| {
        let restricted = scope.spawn(|| restrict_this_thread(writable).ok().map(|()| start()));
        restricted
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn except<T>(_writable: &[PathBuf], _start: impl FnOnce() -> T) -> Option<T> {
    None
}

#[cfg(target_os = "linux")]
fn restrict_this_thread(writable: &[PathBuf]) -> Result<(), landlock::RulesetError> {
    use landlock::{
        ABI, AccessFs, CompatLevel, Compatible, Ruleset, RulesetAttr, RulesetCreatedAttr,
        path_beneath_rules,
    };

    // Older versions let a process truncate any file.
    let writes = AccessFs::from_write(ABI::V3);
    Ruleset::default()
        .set_compatibility(CompatLevel::HardRequirement)
        .handle_access(writes)?
        .create()?
        .add_rules(path_beneath_rules(writable, writes))?
        .add_rules(path_beneath_rules(["/dev/null", "/dev/tty"], writes))?
        .restrict_self()?;
    Ok(())
}

/// Has sccache start a server for this build alone. The user's server would run the macros on the real files.
pub(crate) fn use_own_sccache_server(cargo: &mut Command) {
    let unused = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).and_then(|socket| socket.local_addr());
    cargo.env_remove("SCCACHE_SERVER_UDS");
    // Without a loopback interface, there is no such server either.
    if let Ok(address) = unused {
        cargo.env("SCCACHE_SERVER_PORT", address.port().to_string());
    }
}
