//! The effect of each system call on files.

use std::ffi::{c_int, c_long, c_uint};

use super::c;
use super::files::Effect;
use super::paths::At;
use crate::sys::linux::kernel::Arguments;
use crate::sys::linux::memory;

/// Returns the effect of a system call.
///
/// # Safety
/// The call must be sound.
pub(in crate::sys) unsafe fn effect_of(number: c_long, arguments: Arguments) -> Effect {
    let [first, second, third, fourth, fifth, _] = arguments;
    let at = At::new(first, second);
    match number {
        c::SYS_openat => Effect::of_open(at, third as c_int),
        c::SYS_openat2 if memory::check_readable(third).is_ok() => {
            // SAFETY: the caller passes an `open_how`, which begins with the flags.
            Effect::of_open(at, unsafe { (third as *const u64).read_unaligned() }
                as c_int)
        }
        c::SYS_truncate => Effect::Opens(At::working_directory(first).following(true)),
        c::SYS_mkdirat | c::SYS_mknodat => Effect::Creates(at),
        c::SYS_symlinkat => Effect::Creates(At::new(second, third)),
        c::SYS_unlinkat => Effect::Removes(at),
        c::SYS_linkat => Effect::Links {
            from: with_flags(at, fifth).following(fifth as c_int & c::AT_SYMLINK_FOLLOW != 0),
            to: At::new(third, fourth),
        },
        c::SYS_renameat2 if fifth as c_uint & c::RENAME_EXCHANGE != 0 => {
            Effect::Exchanges(at, At::new(third, fourth))
        }
        c::SYS_renameat | c::SYS_renameat2 => Effect::Moves {
            from: at,
            to: At::new(third, fourth),
        },

        c::SYS_fchmod | c::SYS_fchown => Effect::SetsAttributes(At::descriptor(first)),
        c::SYS_utimensat if second == 0 => Effect::SetsAttributes(At::descriptor(first)),
        c::SYS_fchmodat => sets_attributes(at, 0),
        c::SYS_utimensat => sets_attributes(at, fourth),
        c::SYS_fchownat => sets_attributes(at, fifth),

        c::SYS_write | c::SYS_writev | c::SYS_pwrite64 | c::SYS_pwritev | c::SYS_pwritev2 => {
            Effect::Writes(first)
        }
        c::SYS_fallocate | c::SYS_ftruncate | c::SYS_sendfile => Effect::Writes(first),
        c::SYS_copy_file_range | c::SYS_splice => Effect::Writes(third),
        c::SYS_flock => Effect::Locks(first),
        _ => effect_of_older_call(number, arguments),
    }
}

/// Returns the effect of a call that takes `AT_SYMLINK_NOFOLLOW` and `AT_EMPTY_PATH`.
pub(in crate::sys) fn sets_attributes(at: At, flags: usize) -> Effect {
    let follows = flags as c_int & c::AT_SYMLINK_NOFOLLOW == 0;
    Effect::SetsAttributes(with_flags(at, flags).following(follows))
}

fn with_flags(mut at: At, flags: usize) -> At {
    at.flags |= flags as c_int & c::AT_EMPTY_PATH;
    at
}

/// Only x86-64 has the calls without a directory.
#[cfg(target_arch = "x86_64")]
fn effect_of_older_call(number: c_long, [first, second, ..]: Arguments) -> Effect {
    let (from, to) = (At::working_directory(first), At::working_directory(second));
    match number {
        c::SYS_open => Effect::of_open(from, second as c_int),
        c::SYS_creat => Effect::of_open(from, c::O_CREAT),
        c::SYS_mkdir => Effect::Creates(from),
        c::SYS_symlink => Effect::Creates(to),
        c::SYS_rmdir | c::SYS_unlink => Effect::Removes(from),
        c::SYS_link => Effect::Links { from, to },
        c::SYS_rename => Effect::Moves { from, to },
        c::SYS_chmod => sets_attributes(from, 0),
        _ => Effect::None,
    }
}

#[cfg(target_arch = "aarch64")]
fn effect_of_older_call(_: c_long, _: Arguments) -> Effect {
    Effect::None
}
