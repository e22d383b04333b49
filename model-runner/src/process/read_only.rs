//! Child processes to which the file system is read-only, through Landlock. Unlike a private copy, that needs
//! no `ptrace`.
//!
//! See <https://docs.kernel.org/userspace-api/landlock.html>.

use std::path::PathBuf;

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
