//! The declarations of the C library for paths, locks on files, addresses of sockets and tracing.

#![expect(
    non_upper_case_globals,
    reason = "the names are those of the C headers"
)]

pub(crate) use crate::sys::linux::c::*;

#[cfg(target_arch = "x86_64")]
constants! { c_long:
    SYS_chdir = 80, SYS_chroot = 161, SYS_clone = 56, SYS_copy_file_range = 326, SYS_execve = 59, SYS_execveat = 322,
    SYS_faccessat = 269, SYS_fallocate = 285, SYS_fchmod = 91, SYS_fchmodat = 268, SYS_fchown = 93,
    SYS_fchownat = 260, SYS_fgetxattr = 193, SYS_flistxattr = 196, SYS_fremovexattr = 199,
    SYS_fsetxattr = 190, SYS_fstat = 5, SYS_getcwd = 79, SYS_getpeername = 52, SYS_getsockname = 51,
    SYS_getxattr = 191, SYS_inotify_add_watch = 254, SYS_lgetxattr = 192, SYS_linkat = 265,
    SYS_listxattr = 194, SYS_llistxattr = 195, SYS_lremovexattr = 198, SYS_lseek = 8, SYS_lsetxattr = 189,
    SYS_mknodat = 259, SYS_mmap = 9, SYS_mount = 165, SYS_newfstatat = 262, SYS_open_by_handle_at = 304,
    SYS_pivot_root = 155, SYS_prctl = 157, SYS_process_vm_readv = 310, SYS_process_vm_writev = 311,
    SYS_ptrace = 101, SYS_pwritev = 296, SYS_readlinkat = 267, SYS_removexattr = 197, SYS_renameat = 264,
    SYS_renameat2 = 316, SYS_seccomp = 317, SYS_setns = 308, SYS_setxattr = 188, SYS_statfs = 137,
    SYS_symlinkat = 266, SYS_truncate = 76, SYS_unlinkat = 263,

    SYS_access = 21, SYS_chmod = 90, SYS_chown = 92, SYS_creat = 85, SYS_futimesat = 261, SYS_lchown = 94,
    SYS_link = 86, SYS_lstat = 6, SYS_mkdir = 83, SYS_mknod = 133, SYS_open = 2, SYS_readlink = 89,
    SYS_rename = 82, SYS_rmdir = 84, SYS_stat = 4, SYS_symlink = 88, SYS_unlink = 87, SYS_utime = 132,
    SYS_utimes = 235,
}
#[cfg(target_arch = "aarch64")]
constants! { c_long:
    SYS_chdir = 49, SYS_chroot = 51, SYS_clone = 220, SYS_copy_file_range = 285, SYS_execve = 221, SYS_execveat = 281,
    SYS_faccessat = 48, SYS_fallocate = 47, SYS_fchmod = 52, SYS_fchmodat = 53, SYS_fchown = 55,
    SYS_fchownat = 54, SYS_fgetxattr = 10, SYS_flistxattr = 13, SYS_fremovexattr = 16,
    SYS_fsetxattr = 7, SYS_fstat = 80, SYS_getcwd = 17, SYS_getpeername = 205, SYS_getsockname = 204,
    SYS_getxattr = 8, SYS_inotify_add_watch = 27, SYS_lgetxattr = 9, SYS_linkat = 37,
    SYS_listxattr = 11, SYS_llistxattr = 12, SYS_lremovexattr = 15, SYS_lseek = 62, SYS_lsetxattr = 6,
    SYS_mknodat = 33, SYS_mmap = 222, SYS_mount = 40, SYS_newfstatat = 79, SYS_open_by_handle_at = 265,
    SYS_pivot_root = 41, SYS_prctl = 167, SYS_process_vm_readv = 270, SYS_process_vm_writev = 271,
    SYS_ptrace = 117, SYS_pwritev = 70, SYS_readlinkat = 78, SYS_removexattr = 14, SYS_renameat = 38,
    SYS_renameat2 = 276, SYS_seccomp = 277, SYS_setns = 268, SYS_setxattr = 5, SYS_statfs = 43,
    SYS_symlinkat = 36, SYS_truncate = 45, SYS_unlinkat = 35,
}
constants! { c_long: SYS_faccessat2 = 439, SYS_move_mount = 429, SYS_openat2 = 437, SYS_pidfd_open = 434 }

#[cfg(target_arch = "x86_64")]
constants! { c_int: O_NOFOLLOW = 0x2_0000, O_TMPFILE = 0x41_0000 }
#[cfg(target_arch = "aarch64")]
constants! { c_int: O_NOFOLLOW = 0x8000, O_TMPFILE = 0x40_4000 }

constants! { c_int:
    AF_UNIX = 1,
    AT_FDCWD = -100, AT_SYMLINK_NOFOLLOW = 0x100, AT_REMOVEDIR = 0x200, AT_SYMLINK_FOLLOW = 0x400,
    CLONE_VM = 0x100, CLONE_FS = 0x200, CLONE_FILES = 0x400, CLONE_SIGHAND = 0x800, CLONE_VFORK = 0x4000,
    CLONE_THREAD = 0x1_0000, CLONE_SYSVSEM = 0x4_0000, CLONE_UNTRACED = 0x80_0000,
    ENOENT = 2, ESRCH = 3, ENXIO = 6, E2BIG = 7, EEXIST = 17, ENOTDIR = 20, EISDIR = 21, EMFILE = 24, ENOSPC = 28,
    EXDEV = 18, ETXTBSY = 26, EROFS = 30, ERANGE = 34, ENAMETOOLONG = 36, ELOOP = 40,
    F_RDLCK = 0, F_WRLCK = 1, F_UNLCK = 2, F_OFD_GETLK = 36, F_SETLEASE = 1_024, F_GETLEASE = 1_025,
    LOCK_SH = 1, LOCK_EX = 2,
    O_RDONLY = 0, O_RDWR = 2, O_ACCMODE = 3, O_CLOEXEC = 0x8_0000, O_PATH = 0x20_0000,
    PR_SET_CHILD_SUBREAPER = 36, PR_SET_NO_NEW_PRIVS = 38, PR_SET_PTRACER = 0x5961_6d61,
    PTRACE_EVENT_EXEC = 4, PTRACE_EVENT_SECCOMP = 7, PTRACE_EVENT_STOP = 128,
    PTRACE_O_TRACESYSGOOD = 1, PTRACE_O_TRACEFORK = 2, PTRACE_O_TRACEVFORK = 4, PTRACE_O_TRACECLONE = 8,
    PTRACE_O_TRACEEXEC = 0x10, PTRACE_O_TRACESECCOMP = 0x80, PTRACE_O_EXITKILL = 0x10_0000,
    SEEK_CUR = 1, SEEK_DATA = 3, SEEK_HOLE = 4,
    SIGTRAP = 5, SIGURG = 23,
    W_OK = 2, __WNOTHREAD = 0x2000_0000, __WALL = 0x4000_0000,
}
constants! { c_uint:
    IN_DONT_FOLLOW = 0x200_0000,
    PTRACE_CONT = 7, PTRACE_SYSCALL = 24, PTRACE_GETEVENTMSG = 0x4201, PTRACE_GETREGSET = 0x4204,
    PTRACE_SETREGSET = 0x4205, PTRACE_SEIZE = 0x4206, PTRACE_LISTEN = 0x4208,
    RENAME_NOREPLACE = 1, RENAME_EXCHANGE = 2,
    RLIMIT_NOFILE = 7,
    SECCOMP_SET_MODE_FILTER = 1, SECCOMP_RET_TRACE = 0x7ff0_0000, SECCOMP_RET_ALLOW = 0x7fff_0000,
}
constants! { c_ulong: SECCOMP_FILTER_FLAG_SPEC_ALLOW = 4 }

functions! {
    fn dl_iterate_phdr(visit: Option<unsafe extern "C" fn(*mut dl_phdr_info, usize, *mut c_void) -> c_int>, argument: *mut c_void) -> c_int;
    fn geteuid() -> c_uint;
    fn getrlimit(resource: c_uint, limit: *mut rlimit) -> c_int;
    fn munmap(start: *mut c_void, size: usize) -> c_int;
    fn strdup(text: *const c_char) -> *mut c_char;
}
unsafe extern "C" {
    pub(crate) fn clone(
        function: extern "C" fn(*mut c_void) -> c_int,
        stack: *mut c_void,
        flags: c_int,
        argument: *mut c_void,
        ...
    ) -> c_int;
}

structure! { dl_phdr_info { dlpi_addr: u64, dlpi_name: *const c_char, ..[u64; 6] } }
structure! { sock_filter { code: u16, jt: u8, jf: u8, k: u32, } }
structure! { sock_fprog { len: u16, filter: *const sock_filter, } }
structure! { flock { l_type: c_short, l_whence: c_short, l_start: i64, l_len: i64, l_pid: c_int, } }
