//! The declarations of the C library that only the injection of errors needs.

#![expect(
    non_upper_case_globals,
    reason = "the names are those of the C headers"
)]

pub(crate) use crate::sys::footprint::c::*;

#[cfg(target_arch = "x86_64")]
constants! { c_long: SYS_lseek = 8 }
#[cfg(target_arch = "aarch64")]
constants! { c_long: SYS_lseek = 62 }

#[cfg(target_arch = "x86_64")]
constants! { c_int: O_TMPFILE = 0x41_0000 }
#[cfg(target_arch = "aarch64")]
constants! { c_int: O_TMPFILE = 0x40_4000 }

constants! { c_int:
    EIO = 5, ENFILE = 23, ECONNRESET = 104,
    SEEK_SET = 0, SEEK_CUR = 1, SEEK_END = 2,
    SHUT_RDWR = 2, SO_ERROR = 4,
}
