//! The declarations of the C library.

#![expect(non_camel_case_types, reason = "the names are those of the C headers")]

pub(crate) use std::ffi::{c_char, c_int, c_long, c_short, c_uint, c_ulong, c_void};

pub(crate) use crate::sys::arch::c::*;

pub(crate) type pid_t = i32;
pub(crate) type pthread_key_t = c_uint;
pub(crate) type pthread_t = c_ulong;
pub(crate) type socklen_t = u32;

// The scheduler only passes pointers to these on.
pub(crate) type epoll_event = c_void;
pub(crate) type iovec = c_void;
pub(crate) type posix_spawn_file_actions_t = c_void;
pub(crate) type posix_spawnattr_t = c_void;
pub(crate) type pthread_attr_t = c_void;
pub(crate) type pthread_cond_t = c_void;
pub(crate) type pthread_mutex_t = c_void;
pub(crate) type sem_t = c_void;
pub(crate) type sockaddr = c_void;

structure! { cpu_set_t { ..[u64; 16] } }
structure! { itimerspec { it_interval: timespec, it_value: timespec, } }
structure! { msghdr { msg_name: *mut c_void, msg_namelen: socklen_t, msg_iov: *mut iovec, msg_iovlen: usize, ..[usize; 3] } }
structure! { pollfd { fd: c_int, events: c_short, revents: c_short, } }
structure! { rlimit { rlim_cur: u64, rlim_max: u64, } }
structure! { sigaction { sa_sigaction: usize, sa_mask: sigset_t, sa_flags: c_int, ..usize } }
structure! { siginfo_t { si_signo: c_int, si_errno: c_int, si_code: c_int, ..[u64; 14] } }
structure! { sigset_t { ..[u64; 16] } }
structure! { statx {
    stx_mask: u32, stx_blksize: u32, stx_attributes: u64, stx_nlink: u32, stx_uid: u32, stx_gid: u32,
    stx_mode: u16, stx_ino: u64, stx_size: u64, stx_blocks: u64, stx_attributes_mask: u64,
    stx_atime: statx_timestamp, stx_btime: statx_timestamp, stx_ctime: statx_timestamp, stx_mtime: statx_timestamp,
    stx_rdev_major: u32, stx_rdev_minor: u32, stx_dev_major: u32, stx_dev_minor: u32, ..[u64; 14]
} }
structure! { statx_timestamp { tv_sec: i64, tv_nsec: u32, ..u32 } }
structure! { timespec { tv_sec: i64, tv_nsec: i64, } }
structure! { timeval { tv_sec: i64, tv_usec: i64, } }

impl cpu_set_t {
    pub(crate) const ALL: cpu_set_t = cpu_set_t {
        rest: [u64::MAX; 16],
    };

    /// Returns the set of one processor, unless its number is too high for a set.
    pub(crate) fn only(processor: usize) -> Option<cpu_set_t> {
        let mut rest = [0; 16];
        *rest.get_mut(processor / 64)? = 1 << (processor % 64);
        Some(cpu_set_t { rest })
    }
}

impl siginfo_t {
    /// Returns the child that `waitid` reports. It is the first field of the union.
    ///
    /// # Safety
    /// That field must be initialised. The others need not be.
    pub(crate) unsafe fn si_pid(info: *const siginfo_t) -> pid_t {
        // SAFETY: the caller guarantees the field.
        unsafe { (&raw const (*info).rest).cast::<pid_t>().read_unaligned() }
    }
}

/// The device and the inode of a file.
pub(crate) type FileId = (u32, u32, u64);

impl statx {
    pub(crate) fn file(&self) -> FileId {
        (self.stx_dev_major, self.stx_dev_minor, self.stx_ino)
    }

    pub(crate) fn kind(&self) -> c_uint {
        c_uint::from(self.stx_mode) & S_IFMT
    }
}

impl statx_timestamp {
    /// Returns 0 for a time before 1970.
    pub(crate) fn to_ns(self) -> u64 {
        let time = timespec {
            tv_sec: self.tv_sec,
            tv_nsec: self.tv_nsec.into(),
        };
        time.to_ns().unwrap_or(0)
    }

    /// Replaces the time. One that has no number of nanoseconds stays as it is, if `change` keeps it.
    pub(crate) fn update(&mut self, change: impl FnOnce(u64) -> u64) {
        let time_ns = change(self.to_ns());
        if time_ns != self.to_ns() {
            self.tv_sec = (time_ns / SECOND_NS) as i64;
            self.tv_nsec = (time_ns % SECOND_NS) as u32;
        }
    }
}

pub(crate) const SECOND_NS: u64 = 1_000_000_000;

impl timespec {
    /// A deadline at which the C library gives up without a system call.
    pub(crate) const PAST: timespec = timespec {
        tv_sec: -1,
        tv_nsec: 0,
    };

    pub(crate) fn from_ns(time_ns: u64) -> timespec {
        timespec {
            tv_sec: (time_ns / SECOND_NS) as i64,
            tv_nsec: (time_ns % SECOND_NS) as i64,
        }
    }

    /// Converts a timeout of poll(2), for which a negative value means none.
    pub(crate) fn from_ms(timeout_ms: c_int) -> Option<timespec> {
        let timeout_ms = u64::try_from(timeout_ms).ok()?;
        Some(timespec::from_ns(timeout_ms * 1_000_000))
    }

    /// Returns `None` for a time that the kernel refuses (nanosleep(2), `EINVAL`).
    pub(crate) fn to_ns(self) -> Option<u64> {
        let seconds = u64::try_from(self.tv_sec).ok()?;
        let nanoseconds = u64::try_from(self.tv_nsec).ok()?;
        if nanoseconds >= SECOND_NS {
            return None;
        }
        Some(
            seconds
                .saturating_mul(SECOND_NS)
                .saturating_add(nanoseconds),
        )
    }
}

constants! { c_int:
    ADDR_NO_RANDOMIZE = 0x4_0000,
    AF_INET = 2, AF_INET6 = 10,
    AT_EMPTY_PATH = 0x1000,
    CLOCK_REALTIME = 0, CLOCK_MONOTONIC = 1, CLOCK_PROCESS_CPUTIME_ID = 2, CLOCK_THREAD_CPUTIME_ID = 3,
    CLOCK_REALTIME_COARSE = 5, CLOCK_MONOTONIC_COARSE = 6, CLOCK_REALTIME_ALARM = 8, CLOCK_TAI = 11,
    EPERM = 1, EINTR = 4, EBADF = 9, EAGAIN = 11, EWOULDBLOCK = 11, EFAULT = 14, EBUSY = 16, EINVAL = 22,
    EDEADLK = 35, ENOSYS = 38, EOPNOTSUPP = 95, EADDRINUSE = 98, ETIMEDOUT = 110, EINPROGRESS = 115,
    FUTEX_WAIT = 0, FUTEX_WAKE = 1, FUTEX_REQUEUE = 3, FUTEX_CMP_REQUEUE = 4, FUTEX_WAKE_OP = 5,
    FUTEX_WAIT_BITSET = 9, FUTEX_WAKE_BITSET = 10,
    FUTEX_PRIVATE_FLAG = 128, FUTEX_CLOCK_REALTIME = 256,
    FUTEX_CMD_MASK = !0x780,
    F_GETFD = 1, F_GETFL = 3, F_SETFL = 4, FD_CLOEXEC = 1,
    F_SETLK = 6, F_SETLKW = 7, F_OFD_SETLK = 37, F_OFD_SETLKW = 38, F_DUPFD_CLOEXEC = 1_030,
    IPPROTO_TCP = 6, TCP_NODELAY = 1, TCP_INFO = 11, TCP_QUICKACK = 12,
    ITIMER_REAL = 0,
    LOCK_NB = 4,
    MADV_DONTNEED = 4, MADV_HUGEPAGE = 14,
    MAP_SHARED = 1, MAP_PRIVATE = 2, MAP_ANONYMOUS = 0x20, PROT_READ = 1, PROT_WRITE = 2,
    MSG_PEEK = 2, MSG_DONTWAIT = 0x40, MSG_WAITALL = 0x100, MSG_ERRQUEUE = 0x2000, MSG_NOSIGNAL = 0x4000,
    MS_ASYNC = 1, MS_SYNC = 4,
    M_ARENA_MAX = -8,
    O_WRONLY = 1, O_CREAT = 0x40, O_EXCL = 0x80, O_TRUNC = 0x200, O_APPEND = 0x400, O_NONBLOCK = 0x800,
    PR_SET_PDEATHSIG = 1,
    RWF_NOWAIT = 8,
    SA_RESTART = 0x1000_0000, SA_RESETHAND = c_int::MIN,
    SIGABRT = 6, SIGKILL = 9, SIGSEGV = 11, SIGPIPE = 13, SIGTERM = 15, SIG_BLOCK = 0, SIG_SETMASK = 2,
    SOCK_STREAM = 1, SOCK_NONBLOCK = 0x800, SOCK_CLOEXEC = 0x8_0000,
    SOL_SOCKET = 1, SO_REUSEADDR = 2, SO_TYPE = 3, SO_REUSEPORT = 15, SO_PEERCRED = 17,
    SO_RCVTIMEO = 20, SO_SNDTIMEO = 21, SO_ACCEPTCONN = 30,
    STDERR_FILENO = 2,
    TFD_TIMER_ABSTIME = 1, TIMER_ABSTIME = 1,
    WNOHANG = 1,
}
constants! { c_short: POLLIN = 1, POLLOUT = 4 }
constants! { c_uint:
    SPLICE_F_NONBLOCK = 2,
    STATX_TYPE = 1, STATX_INO = 0x100, STATX_BTIME = 0x800,
    S_IFMT = 0o170_000, S_IFIFO = 0o10_000, S_IFDIR = 0o40_000, S_IFREG = 0o100_000, S_IFSOCK = 0o140_000,
}
constants! { c_uint: MFD_CLOEXEC = 1, RLIMIT_CORE = 4 }
structure! { Elf64_Phdr { p_type: u32, p_flags: u32, p_offset: u64, p_vaddr: u64, p_paddr: u64, p_filesz: u64, p_memsz: u64, ..u64 } }
constants! { u32: PF_W = 2, PT_LOAD = 1, PT_PHDR = 6, PT_TLS = 7 }
constants! { c_ulong: AT_PHDR = 3, AT_PHNUM = 5, AT_ENTRY = 9, AT_RANDOM = 25, SIOCOUTQNSD = 0x894b }
constants! { usize: SIG_DFL = 0, SIG_IGN = 1 }
pub(crate) const MAP_FAILED: *mut c_void = usize::MAX as *mut c_void;
pub(crate) const RTLD_NEXT: *mut c_void = usize::MAX as *mut c_void;

structure! { Dl_info { dli_fname: *const c_char, dli_fbase: *mut c_void, dli_sname: *const c_char, dli_saddr: *mut c_void, } }

type Callback = Option<unsafe extern "C" fn()>;

functions! {
    fn __errno_location() -> *mut c_int;
    fn _exit(code: c_int) -> !;
    fn dladdr(address: *const c_void, info: *mut Dl_info) -> c_int;
    fn dlsym(library: *mut c_void, name: *const c_char) -> *mut c_void;
    fn dlvsym(library: *mut c_void, name: *const c_char, version: *const c_char) -> *mut c_void;
    fn dup2(old: c_int, new: c_int) -> c_int;
    fn execv(program: *const c_char, arguments: *const *const c_char) -> c_int;
    fn fork() -> pid_t;
    fn getauxval(key: c_ulong) -> c_ulong;
    fn getenv(name: *const c_char) -> *mut c_char;
    fn getpeername(socket: c_int, address: *mut sockaddr, size: *mut socklen_t) -> c_int;
    fn getpid() -> pid_t;
    fn getsockname(socket: c_int, address: *mut sockaddr, size: *mut socklen_t) -> c_int;
    fn getsockopt(socket: c_int, level: c_int, name: c_int, value: *mut c_void, size: *mut socklen_t) -> c_int;
    fn kill(process: pid_t, signal: c_int) -> c_int;
    fn madvise(start: *mut c_void, size: usize, advice: c_int) -> c_int;
    fn malloc_trim(padding: usize) -> c_int;
    fn mallopt(option: c_int, value: c_int) -> c_int;
    fn memfd_create(name: *const c_char, flags: c_uint) -> c_int;
    fn mmap(address: *mut c_void, size: usize, access: c_int, flags: c_int, file: c_int, offset: i64) -> *mut c_void;
    fn personality(flags: c_ulong) -> c_int;
    fn pthread_atfork(before: Callback, in_parent: Callback, in_child: Callback) -> c_int;
    fn pthread_attr_destroy(attributes: *mut pthread_attr_t) -> c_int;
    fn pthread_attr_getstack(attributes: *const pthread_attr_t, start: *mut *mut c_void, size: *mut usize) -> c_int;
    fn pthread_attr_getstacksize(attributes: *const pthread_attr_t, size: *mut usize) -> c_int;
    fn pthread_attr_setstacksize(attributes: *mut pthread_attr_t, size: usize) -> c_int;
    fn pthread_getattr_np(thread: pthread_t, attributes: *mut pthread_attr_t) -> c_int;
    fn pthread_key_create(key: *mut pthread_key_t, destructor: Option<unsafe extern "C" fn(*mut c_void)>) -> c_int;
    fn pthread_mutex_timedlock(mutex: *mut pthread_mutex_t, time: *const timespec) -> c_int;
    fn pthread_mutex_trylock(mutex: *mut pthread_mutex_t) -> c_int;
    fn pthread_self() -> pthread_t;
    fn pthread_setspecific(key: pthread_key_t, value: *const c_void) -> c_int;
    fn pthread_sigmask(how: c_int, new: *const sigset_t, old: *mut sigset_t) -> c_int;
    fn pthread_timedjoin_np(thread: pthread_t, result: *mut *mut c_void, time: *const timespec) -> c_int;
    fn putenv(entry: *mut c_char) -> c_int;
    fn raise(signal: c_int) -> c_int;
    fn sched_setaffinity(process: pid_t, size: usize, set: *const cpu_set_t) -> c_int;
    fn sem_trywait(semaphore: *mut sem_t) -> c_int;
    fn setpgid(process: pid_t, group: pid_t) -> c_int;
    fn setrlimit(resource: c_uint, limit: *const rlimit) -> c_int;
    fn setsockopt(socket: c_int, level: c_int, name: c_int, value: *const c_void, size: socklen_t) -> c_int;
    fn sigaction(signal: c_int, new: *const sigaction, old: *mut sigaction) -> c_int;
    fn sigismember(set: *const sigset_t, signal: c_int) -> c_int;
    fn signal(signal: c_int, handler: usize) -> usize;
    fn waitpid(process: pid_t, status: *mut c_int, options: c_int) -> pid_t;
}

unsafe extern "C" {
    pub(crate) fn ioctl(descriptor: c_int, request: c_ulong, ...) -> c_int;
    pub(crate) fn prctl(operation: c_int, ...) -> c_int;

    // This one belongs to the dynamic loader. It takes a module's number and an offset.
    pub(crate) fn __tls_get_addr(index: &[usize; 2]) -> *mut c_void;

    // These two belong to the unwinder that `std` links.
    pub(crate) fn _Unwind_Backtrace(
        visit: unsafe extern "C" fn(*mut c_void, *mut c_void) -> c_int,
        argument: *mut c_void,
    ) -> c_int;
    pub(crate) fn _Unwind_GetIP(frame: *mut c_void) -> usize;
}
