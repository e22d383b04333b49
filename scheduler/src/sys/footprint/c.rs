//! The declarations of the C library for paths, locks on files and addresses of sockets.

#![expect(
    non_upper_case_globals,
    reason = "the names are those of the C headers"
)]

pub(crate) use crate::sys::linux::c::*;

#[cfg(target_arch = "x86_64")]
constants! { c_long:
    SYS_copy_file_range = 326, SYS_faccessat = 269, SYS_fallocate = 285, SYS_fchmod = 91,
    SYS_fchmodat = 268, SYS_fchown = 93, SYS_fchownat = 260, SYS_getcwd = 79, SYS_linkat = 265,
    SYS_mknodat = 259, SYS_openat2 = 437, SYS_pwritev = 296, SYS_readlinkat = 267, SYS_renameat = 264,
    SYS_renameat2 = 316, SYS_symlinkat = 266, SYS_truncate = 76, SYS_unlinkat = 263,

    SYS_chmod = 90, SYS_creat = 85, SYS_link = 86, SYS_mkdir = 83, SYS_open = 2, SYS_rename = 82,
    SYS_rmdir = 84, SYS_symlink = 88, SYS_unlink = 87,
}
#[cfg(target_arch = "aarch64")]
constants! { c_long:
    SYS_copy_file_range = 285, SYS_faccessat = 48, SYS_fallocate = 47, SYS_fchmod = 52,
    SYS_fchmodat = 53, SYS_fchown = 55, SYS_fchownat = 54, SYS_getcwd = 17, SYS_linkat = 37,
    SYS_mknodat = 33, SYS_openat2 = 437, SYS_pwritev = 70, SYS_readlinkat = 78, SYS_renameat = 38,
    SYS_renameat2 = 276, SYS_symlinkat = 36, SYS_truncate = 45, SYS_unlinkat = 35,
}

#[cfg(target_arch = "x86_64")]
constants! { c_int: O_NOFOLLOW = 0x2_0000 }
#[cfg(target_arch = "aarch64")]
constants! { c_int: O_NOFOLLOW = 0x8000 }

constants! { c_int:
    AF_UNIX = 1,
    AT_FDCWD = -100, AT_SYMLINK_NOFOLLOW = 0x100, AT_REMOVEDIR = 0x200, AT_SYMLINK_FOLLOW = 0x400,
    EMFILE = 24, ENOENT = 2, ENOSPC = 28,
    F_RDLCK = 0, F_WRLCK = 1, F_UNLCK = 2, F_OFD_GETLK = 36, F_SETLEASE = 1_024,
    SIGURG = 23,
    LOCK_SH = 1,
    O_RDONLY = 0, O_RDWR = 2, O_ACCMODE = 3, O_CLOEXEC = 0x8_0000, O_PATH = 0x20_0000,
    PR_SET_CHILD_SUBREAPER = 36,
    W_OK = 2,
}
constants! { c_uint:
    RENAME_EXCHANGE = 2,
    STATX_BASIC_STATS = 0x7ff,
}

structure! { flock { l_type: c_short, l_whence: c_short, l_start: i64, l_len: i64, l_pid: c_int, } }
