//! The operations on files that the private copy needs, and that `std` lacks.

use std::ffi::{CString, c_int, c_long};
use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, Read, Write};
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::footprint::c;
use super::linux::kernel::{self, Errno};
use super::linux::tasks::numbers_in;
pub(crate) use c::{
    EADDRINUSE, EEXIST, EINVAL, EISDIR, ELOOP, ENOENT, ENOTDIR, EPERM, EROFS, ETXTBSY, EXDEV,
};

/// The command of fcntl(2) that chooses the signal of a lease.
const F_SETSIG: c_int = 10;
/// The attempts to get a lease, and the pause between them. Another test may just be copying the file.
const N_LEASE_ATTEMPTS: usize = 20;
const LEASE_PAUSE: Duration = Duration::from_millis(5);
/// The longest value of an extended attribute, and the longest list of their names (xattr(7)).
const ATTRIBUTE_BYTES_MAX: usize = 64 << 10;

/// Opens a file only to keep its inode, and to learn its path later.
pub(crate) fn hold(path: &Path) -> io::Result<File> {
    (File::options().read(true))
        .custom_flags(c::O_PATH | c::O_NOFOLLOW)
        .open(path)
}

/// Opens a file that was regular, without harm if a link or a pipe has taken its place.
pub(crate) fn open_without_waiting(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    options.custom_flags(c::O_NONBLOCK | c::O_NOFOLLOW);
    for _ in 1..N_LEASE_ATTEMPTS {
        match options.open(path) {
            // Another test is writing its changes back.
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                std::thread::sleep(LEASE_PAUSE)
            }
            opened => return opened,
        }
    }
    options.custom_flags(c::O_NOFOLLOW).open(path)
}

pub(crate) fn path_of(file: &File) -> io::Result<PathBuf> {
    fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

/// Returns `true` if a process has the file at a canonical path open or mapped, as far as it shows that.
pub(crate) fn is_used_by(process: i32, path: &Path) -> bool {
    let is_at =
        |number| fs::read_link(format!("/proc/{process}/fd/{number}")).is_ok_and(|own| own == path);
    let is_mapped = || {
        let mappings = fs::read(format!("/proc/{process}/maps")).unwrap_or_default();
        let ending = [b" ", path.as_os_str().as_bytes()].concat();
        mappings
            .split(|byte| *byte == b'\n')
            .any(|line| line.ends_with(&ending))
    };
    numbers_in(format!("/proc/{process}/fd")).any(is_at) || is_mapped()
}

/// Returns `true` if a descriptor of a process or thread is a socket for TCP, or if the kernel does not tell.
pub(crate) fn is_tcp_socket(process: i32, descriptor: i32) -> bool {
    let path = format!("/proc/{process}/fd/{descriptor}\0");
    let mut protocol = [0_u8; 32];
    let arguments = [
        path.as_ptr() as usize,
        c"system.sockprotoname".as_ptr() as usize,
        protocol.as_mut_ptr() as usize,
        protocol.len(),
    ];
    // SAFETY: both names end in a null byte, and the buffer has that length.
    let result = unsafe { kernel::call(c::SYS_getxattr, arguments) };
    result.is_err() || protocol.starts_with(b"TCP") || protocol.starts_with(b"MPTCP")
}

/// Creates a symbolic link with the times of another.
pub(crate) fn create_link_like(target: &Path, path: &Path, like: &Metadata) -> io::Result<()> {
    std::os::unix::fs::symlink(target, path)?;
    let path = c_string(path)?;
    let times = [
        like.atime(),
        like.atime_nsec(),
        like.mtime(),
        like.mtime_nsec(),
    ];
    let arguments = [
        c::AT_FDCWD as usize,
        path.as_ptr() as usize,
        times.as_ptr() as usize,
        c::AT_SYMLINK_NOFOLLOW as usize,
    ];
    // Not every file system has times for links.
    let _ = call(c::SYS_utimensat, arguments);
    Ok(())
}

/// Returns `true` if a process executes the file at `path`.
pub(crate) fn is_program_of(process: i32, path: &Path) -> bool {
    fs::read_link(format!("/proc/{process}/exe")).is_ok_and(|program| program == path)
}

/// Returns `true` if this process has the rights of a file's owner.
pub(crate) fn is_owner(file: &Metadata) -> bool {
    // SAFETY: the call takes no argument.
    let user = unsafe { c::geteuid() };
    user == 0 || user == file.uid()
}

pub(crate) fn check_writable(path: &Path) -> io::Result<()> {
    let path = c_string(path)?;
    call(
        c::SYS_faccessat,
        [
            c::AT_FDCWD as usize,
            path.as_ptr() as usize,
            c::W_OK as usize,
        ],
    )
    .map(drop)
}

/// Creates a pipe or a socket if `like` is one, and otherwise an empty file.
pub(crate) fn create_like(path: &Path, like: &Metadata) -> io::Result<()> {
    let is_special = like.file_type().is_fifo() || like.file_type().is_socket();
    let mode = if is_special {
        like.mode()
    } else {
        c::S_IFREG | 0o600
    };
    let path = c_string(path)?;
    call(
        c::SYS_mknodat,
        [c::AT_FDCWD as usize, path.as_ptr() as usize, mode as usize],
    )
    .map(drop)
}

/// Moves a file, unless the new path is taken.
pub(crate) fn rename_to_free(from: &Path, to: &Path) -> io::Result<()> {
    let (old, new, here) = (c_string(from)?, c_string(to)?, c::AT_FDCWD as usize);
    let arguments = [
        here,
        old.as_ptr() as usize,
        here,
        new.as_ptr() as usize,
        c::RENAME_NOREPLACE as usize,
    ];
    match call(c::SYS_renameat2, arguments) {
        // NFS lacks the flag.
        Err(error) if error.raw_os_error() == Some(EINVAL) && to.symlink_metadata().is_err() => {
            fs::rename(from, to)
        }
        result => result.map(drop),
    }
}

/// Returns the first part of a range of a file that is no hole (lseek(2)).
pub(crate) fn next_data(file: &File, range: Range<u64>) -> io::Result<Option<Range<u64>>> {
    let seek = |offset: u64, kind: c_int| {
        let arguments = [file.as_raw_fd() as usize, offset as usize, kind as usize];
        call(c::SYS_lseek, arguments).map(|offset| range.end.min(offset as u64))
    };
    match seek(range.start, c::SEEK_DATA).and_then(|start| Ok(start..seek(start, c::SEEK_HOLE)?)) {
        Err(error) if error.raw_os_error() == Some(c::ENXIO) => Ok(None),
        data => Ok(Some(data?).filter(|data| !data.is_empty())),
    }
}

/// An extended attribute: its name with a null byte, and its value.
pub(crate) type Attribute = (Vec<u8>, Vec<u8>);

/// Returns those extended attributes that this user may read.
pub(crate) fn extended_attributes(file: &File) -> Vec<Attribute> {
    let file = file.as_raw_fd() as usize;
    let Ok(n_bytes @ 1..) = call(c::SYS_flistxattr, [file]) else {
        return Vec::new();
    };
    let (mut names, mut value) = (vec![0_u8; n_bytes], vec![0_u8; ATTRIBUTE_BYTES_MAX]);
    let n_bytes = call(
        c::SYS_flistxattr,
        [file, names.as_mut_ptr() as usize, names.len()],
    );
    let names = names[..n_bytes.unwrap_or(0)].split_inclusive(|byte| *byte == 0);
    let read = |name: &[u8]| {
        let arguments = [
            file,
            name.as_ptr() as usize,
            value.as_mut_ptr() as usize,
            value.len(),
        ];
        let n_bytes = call(c::SYS_fgetxattr, arguments).ok()?;
        Some((name.to_vec(), value[..n_bytes].to_vec()))
    };
    names.filter_map(read).collect()
}

/// Sets those extended attributes that this user may.
pub(crate) fn set_extended_attributes(file: &File, attributes: &[Attribute]) {
    for (name, value) in attributes {
        let (name, start) = (name.as_ptr() as usize, value.as_ptr() as usize);
        let _ = call(
            c::SYS_fsetxattr,
            [file.as_raw_fd() as usize, name, start, value.len()],
        );
    }
}

/// Returns `true` if nobody else has a file open. Whoever opens it then waits until `file` is closed.
///
/// # Errors
/// The kernel does not tell. Only a file's owner gets a lease, and not on every file system.
pub(crate) fn lease(file: &File) -> io::Result<bool> {
    // Such a process raises a signal here, and `SIGIO` would end this one.
    control(file, F_SETSIG, c::SIGURG)?;
    for _ in 0..N_LEASE_ATTEMPTS {
        match control(file, c::F_SETLEASE, c::F_WRLCK) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                std::thread::sleep(LEASE_PAUSE)
            }
            leased => return leased.map(|_| true),
        }
    }
    Ok(false)
}

/// Returns `true` if another process has locked a part of a file with fcntl(2).
pub(crate) fn has_record_lock(path: &Path) -> bool {
    let Ok(file) = open_without_waiting(path, File::options().read(true)) else {
        return false;
    };
    record_lock(&file, c::F_OFD_GETLK, c::F_WRLCK).is_ok_and(|kind| kind != c::F_UNLCK)
}

#[cfg(test)]
pub(crate) fn lock_for_reading(file: &File) {
    record_lock(file, c::F_OFD_SETLK, c::F_RDLCK).unwrap();
}

/// Makes a request about a lock on a whole file, and returns the kind of lock in the answer.
fn record_lock(file: &File, command: i32, kind: i32) -> io::Result<i32> {
    let mut lock = c::flock {
        l_type: kind as _,
        l_whence: 0,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    };
    call(
        c::SYS_fcntl,
        [
            file.as_raw_fd() as usize,
            command as usize,
            (&raw mut lock) as usize,
        ],
    )?;
    Ok(lock.l_type.into())
}

/// Returns `true` if nobody has a lock on a directory. It stays locked until it is closed.
pub(crate) fn try_lock(directory: &File) -> bool {
    call(
        c::SYS_flock,
        [
            directory.as_raw_fd() as usize,
            (c::LOCK_EX | c::LOCK_NB) as usize,
        ],
    )
    .is_ok()
}

/// Returns `true` if a [`lease`] still holds, and nobody waits for its end. The kernel takes it away from a
/// process that is suspended for too long.
pub(crate) fn has_lease(file: &File) -> bool {
    control(file, c::F_GETLEASE, 0).is_ok_and(|kind| kind == c::F_WRLCK as usize)
}

/// Calls `work` in a process that goes on if this one or its group is killed, and returns its result.
pub(crate) fn uninterrupted(work: impl FnOnce() -> Vec<u8>) -> io::Result<Vec<u8>> {
    let (mut reader, mut writer) = io::pipe()?;
    // SAFETY: the child uses only files and the allocator, which the C library keeps sound across a fork.
    let child = unsafe { c::fork() };
    if child < 0 {
        return Err(io::Error::last_os_error());
    } else if child == 0 {
        let all_signals = u64::MAX;
        let _ = call(
            c::SYS_rt_sigprocmask,
            [
                c::SIG_BLOCK as usize,
                (&raw const all_signals) as usize,
                0,
                size_of::<u64>(),
            ],
        );
        // SAFETY: the call takes no pointer.
        unsafe { c::setpgid(0, 0) };
        let _ = writer.write_all(&work());
        super::exit(0);
    }
    drop(writer);
    let (mut result, mut status) = (Vec::new(), -1);
    reader.read_to_end(&mut result)?;
    // SAFETY: the only pointer is to a local variable.
    unsafe { c::waitpid(child, &raw mut status, 0) };
    match status {
        0 => Ok(result),
        _ => Err(io::ErrorKind::Interrupted.into()),
    }
}

/// Keeps a crash from writing a file, which the kernel would put into the real directory.
pub(crate) fn forbid_core_dumps() {
    let none = c::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: the call only reads the limit.
    unsafe { c::setrlimit(c::RLIMIT_CORE, &raw const none) };
}

/// Lets this process open as many files as it may ask for.
pub(crate) fn allow_many_open_files() {
    let mut limit = c::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: the only pointer is to a local variable.
    unsafe {
        if c::getrlimit(c::RLIMIT_NOFILE, &raw mut limit) == 0 {
            limit.rlim_cur = limit.rlim_max;
            c::setrlimit(c::RLIMIT_NOFILE, &raw const limit);
        }
    }
}

fn control(file: &File, command: c_int, value: c_int) -> io::Result<usize> {
    call(
        c::SYS_fcntl,
        [file.as_raw_fd() as usize, command as usize, value as usize],
    )
}

fn call<const N: usize>(number: c_long, arguments: [usize; N]) -> io::Result<usize> {
    // SAFETY: each caller in this file passes live C strings, and buffers with their sizes.
    let result = unsafe { kernel::call(number, arguments) };
    result.map_err(|Errno(errno)| io::Error::from_raw_os_error(errno))
}

fn c_string(path: &Path) -> io::Result<CString> {
    Ok(CString::new(path.as_os_str().as_bytes())?)
}
