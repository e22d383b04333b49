//! The functions of the C library that take a path. They are no steps: each only has its path
//! [redirected](redirect). The library's own system calls reach no hook, so every such function needs one.

use std::ffi::{CStr, c_char, c_int, c_long, c_uint, c_void};
use std::sync::atomic::{AtomicU8, Ordering};

use super::original::{Original, c_string};
use crate::private_copy::Intent;
use crate::sys::footprint::c;
use crate::sys::linux::c::{sockaddr, socklen_t};
use crate::sys::linux::kernel::{self, Errno, Result};
use crate::sys::redirect::{self, Operand};
use crate::sys::{arch, shims};

type Name = *const c_char;
type Pointer = *mut c_void;

/// Defines functions that are one system call, which a shim, a fault or a report may need to see.
macro_rules! watch {
    ($(fn $name:ident($($parameter:ident: $type:ty),*) = $number:ident($($argument:expr),*);)*) => {$(
        #[unsafe(no_mangle)]
        #[allow(
            invalid_runtime_symbol_definitions,
            reason = "`open` is variadic, which Rust 1.88 cannot define; Linux passes its mode like a fixed argument"
        )]
        unsafe extern "C" fn $name($($parameter: $type),*) -> c_int {
            // SAFETY: the caller guarantees the arguments.
            unsafe { super::c_library::call(c::$number, [$($argument as usize),*]) as c_int }
        }
    )*};
}

// The originals of `open` are variadic, like `syscall`. The kernel ignores a mode that is not needed.
watch! {
    fn bind(socket: c_int, address: *const sockaddr, size: socklen_t) = SYS_bind(socket, address, size);
    fn link(from: Name, to: Name) = SYS_linkat(c::AT_FDCWD, from, c::AT_FDCWD, to);
    fn linkat(from_folder: c_int, from: Name, to_folder: c_int, to: Name, flags: c_int) = SYS_linkat(from_folder, from, to_folder, to, flags);
    fn mkdir(path: Name, mode: c_uint) = SYS_mkdirat(c::AT_FDCWD, path, mode);
    fn mkdirat(folder: c_int, path: Name, mode: c_uint) = SYS_mkdirat(folder, path, mode);
    fn mkfifo(path: Name, mode: c_uint) = SYS_mknodat(c::AT_FDCWD, path, mode | c::S_IFIFO);
    fn open(path: Name, flags: c_int, mode: c_uint) = SYS_openat(c::AT_FDCWD, path, flags, mode);
    fn open64(path: Name, flags: c_int, mode: c_uint) = SYS_openat(c::AT_FDCWD, path, flags, mode);
    fn openat(folder: c_int, path: Name, flags: c_int, mode: c_uint) = SYS_openat(folder, path, flags, mode);
    fn openat64(folder: c_int, path: Name, flags: c_int, mode: c_uint) = SYS_openat(folder, path, flags, mode);
    fn rename(from: Name, to: Name) = SYS_renameat(c::AT_FDCWD, from, c::AT_FDCWD, to);
    fn renameat(from_folder: c_int, from: Name, to_folder: c_int, to: Name) = SYS_renameat(from_folder, from, to_folder, to);
    fn renameat2(from_folder: c_int, from: Name, to_folder: c_int, to: Name, flags: c_uint) = SYS_renameat2(from_folder, from, to_folder, to, flags);
    fn rmdir(path: Name) = SYS_unlinkat(c::AT_FDCWD, path, c::AT_REMOVEDIR);
    fn symlink(target: Name, path: Name) = SYS_symlinkat(target, c::AT_FDCWD, path);
    fn symlinkat(target: Name, folder: c_int, path: Name) = SYS_symlinkat(target, folder, path);
    fn unlink(path: Name) = SYS_unlinkat(c::AT_FDCWD, path);
    fn unlinkat(folder: c_int, path: Name, flags: c_int) = SYS_unlinkat(folder, path, flags);
}

/// Defines functions that are one system call, which only the redirection needs to see.
macro_rules! direct {
    ($($($name:ident)|+: $parameters:tt = $number:ident $arguments:tt;)*) => {
        $($(direct!(@ $name $parameters = $number $arguments);)+)*
    };
    (@ $name:ident($($parameter:ident: $type:ty),*) = $number:ident($($argument:expr),*)) => {
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($parameter: $type),*) -> isize {
            // SAFETY: the caller guarantees the arguments. One that expects an `int` reads the lower half.
            unsafe { unscheduled(c::$number, [$($argument as usize),*]) }
        }
    };
}

// The names with `__` stand for others in C code with `_FORTIFY_SOURCE`, or from before glibc 2.33.
direct! {
    creat | creat64: (path: Name, mode: c_uint) = SYS_openat(c::AT_FDCWD, path, c::O_CREAT | c::O_WRONLY | c::O_TRUNC, mode);
    __open_2 | __open64_2: (path: Name, flags: c_int) = SYS_openat(c::AT_FDCWD, path, flags);
    __openat_2 | __openat64_2: (folder: c_int, path: Name, flags: c_int) = SYS_openat(folder, path, flags);
    truncate | truncate64: (path: Name, length: i64) = SYS_truncate(path, length);
    mknod: (path: Name, mode: c_uint, device: u64) = SYS_mknodat(c::AT_FDCWD, path, mode, device);
    mknodat: (folder: c_int, path: Name, mode: c_uint, device: u64) = SYS_mknodat(folder, path, mode, device);
    mkfifoat: (folder: c_int, path: Name, mode: c_uint) = SYS_mknodat(folder, path, mode | c::S_IFIFO);

    chmod: (path: Name, mode: c_uint) = SYS_fchmodat(c::AT_FDCWD, path, mode);
    fchmod: (file: c_int, mode: c_uint) = SYS_fchmod(file, mode);
    chown: (path: Name, user: c_uint, group: c_uint) = SYS_fchownat(c::AT_FDCWD, path, user, group);
    lchown: (path: Name, user: c_uint, group: c_uint) = SYS_fchownat(c::AT_FDCWD, path, user, group, c::AT_SYMLINK_NOFOLLOW);
    fchown: (file: c_int, user: c_uint, group: c_uint) = SYS_fchown(file, user, group);
    fchownat: (folder: c_int, path: Name, user: c_uint, group: c_uint, flags: c_int) = SYS_fchownat(folder, path, user, group, flags);

    setxattr: (path: Name, name: Name, value: Pointer, size: usize, flags: c_int) = SYS_setxattr(path, name, value, size, flags);
    lsetxattr: (path: Name, name: Name, value: Pointer, size: usize, flags: c_int) = SYS_lsetxattr(path, name, value, size, flags);
    fsetxattr: (file: c_int, name: Name, value: Pointer, size: usize, flags: c_int) = SYS_fsetxattr(file, name, value, size, flags);
    removexattr: (path: Name, name: Name) = SYS_removexattr(path, name);
    lremovexattr: (path: Name, name: Name) = SYS_lremovexattr(path, name);
    fremovexattr: (file: c_int, name: Name) = SYS_fremovexattr(file, name);
    getxattr: (path: Name, name: Name, value: Pointer, size: usize) = SYS_getxattr(path, name, value, size);
    lgetxattr: (path: Name, name: Name, value: Pointer, size: usize) = SYS_lgetxattr(path, name, value, size);
    listxattr: (path: Name, list: Pointer, size: usize) = SYS_listxattr(path, list, size);
    llistxattr: (path: Name, list: Pointer, size: usize) = SYS_llistxattr(path, list, size);

    stat | stat64: (path: Name, status: Pointer) = SYS_newfstatat(c::AT_FDCWD, path, status);
    lstat | lstat64: (path: Name, status: Pointer) = SYS_newfstatat(c::AT_FDCWD, path, status, c::AT_SYMLINK_NOFOLLOW);
    fstat | fstat64: (file: c_int, status: Pointer) = SYS_fstat(file, status);
    fstatat | fstatat64: (folder: c_int, path: Name, status: Pointer, flags: c_int) = SYS_newfstatat(folder, path, status, flags);
    __xstat | __xstat64: (_version: c_int, path: Name, status: Pointer) = SYS_newfstatat(c::AT_FDCWD, path, status);
    __lxstat | __lxstat64: (_version: c_int, path: Name, status: Pointer) = SYS_newfstatat(c::AT_FDCWD, path, status, c::AT_SYMLINK_NOFOLLOW);
    __fxstat | __fxstat64: (_version: c_int, file: c_int, status: Pointer) = SYS_fstat(file, status);
    __fxstatat | __fxstatat64: (_version: c_int, folder: c_int, path: Name, status: Pointer, flags: c_int) = SYS_newfstatat(folder, path, status, flags);
    statfs | statfs64: (path: Name, status: Pointer) = SYS_statfs(path, status);
    access: (path: Name, mode: c_int) = SYS_faccessat(c::AT_FDCWD, path, mode);
    readlink | __readlink_chk: (path: Name, target: Pointer, size: usize) = SYS_readlinkat(c::AT_FDCWD, path, target, size);
    readlinkat | __readlinkat_chk: (folder: c_int, path: Name, target: Pointer, size: usize) = SYS_readlinkat(folder, path, target, size);
    inotify_add_watch: (watcher: c_int, path: Name, events: u32) = SYS_inotify_add_watch(watcher, path, events);
    getsockname: (socket: c_int, address: Pointer, size: Pointer) = SYS_getsockname(socket, address, size);
    getpeername: (socket: c_int, address: Pointer, size: Pointer) = SYS_getpeername(socket, address, size);
}

/// Defines functions that call their original with another `$path`. `$failure` is the result after an error.
macro_rules! with_original {
    ($($($name:ident)|+: $parameters:tt -> $result:ty, $failure:expr, $path:ident => $operand:expr;)*) => {
        $($(with_original!(@ $name $parameters -> $result, $failure, $path => $operand);)+)*
    };
    (@ $name:ident($($parameter:ident: $type:ty),*) -> $result:ty, $failure:expr, $path:ident => $operand:expr) => {
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($parameter: $type),*) -> $result {
            static ORIGINAL: Original = Original::new(c_string(concat!(stringify!($name), "\0")));
            // SAFETY: the original has this signature, and the caller guarantees the arguments.
            let result = unsafe {
                redirect::with_path($operand, |replacement| {
                    let $path = replacement.map_or($path, |own| own.as_ptr().cast());
                    Ok(ORIGINAL.get::<unsafe extern "C" fn($($type),*) -> $result>()($($parameter),*) as usize)
                })
            };
            result.inspect_err(|errno| errno.set_last()).unwrap_or($failure) as $result
        }
    };
}

/// The result -1.
const FAILED: usize = usize::MAX;

with_original! {
    fopen | fopen64 | setmntent: (path: Name, mode: Name) -> Pointer, 0, path => stream(path, mode);
    opendir: (path: Name) -> Pointer, 0, path => listing(path);
    scandir | scandir64: (path: Name, list: Pointer, filter: Pointer, order: Pointer) -> c_int, FAILED, path => listing(path);
    remove: (path: Name) -> c_int, FAILED, path => here(path, Intent::Remove);
    faccessat: (folder: c_int, path: Name, mode: c_int, flags: c_int) -> c_int, FAILED, path => Operand::new(folder, path as usize, Intent::Inspect).with_flags(flags);
    eaccess | euidaccess: (path: Name, mode: c_int) -> c_int, FAILED, path => here(path, Intent::Inspect);
    statvfs | statvfs64: (path: Name, status: Pointer) -> c_int, FAILED, path => here(path, Intent::Inspect);
    pathconf: (path: Name, name: c_int) -> c_long, FAILED, path => here(path, Intent::Inspect);
    freopen | freopen64: (path: Name, mode: Name, old: Pointer) -> Pointer, 0, path => reopened(path, mode, old);

    fchmodat: (folder: c_int, path: Name, mode: c_uint, flags: c_int) -> c_int, FAILED, path => Operand::new(folder, path as usize, Intent::SetAttributes).with_flags(flags);
    lchmod: (path: Name, mode: c_uint) -> c_int, FAILED, path => here(path, Intent::SetAttributes).with_flags(c::AT_SYMLINK_NOFOLLOW);
    utime | utimes: (path: Name, times: Pointer) -> c_int, FAILED, path => here(path, Intent::SetAttributes);
    lutimes: (path: Name, times: Pointer) -> c_int, FAILED, path => here(path, Intent::SetAttributes).with_flags(c::AT_SYMLINK_NOFOLLOW);
    futimesat: (folder: c_int, path: Name, times: Pointer) -> c_int, FAILED, path => Operand::new(folder, path as usize, Intent::SetAttributes).with_flags(c::AT_EMPTY_PATH);
}

/// Defines functions that replace the end of a pattern by a free name, and create that.
macro_rules! with_pattern {
    ($($($name:ident)|+: $parameters:tt -> $result:ty, $failure:expr;)*) => {
        $($(with_pattern!(@ $name $parameters -> $result, $failure);)+)*
    };
    (@ $name:ident($pattern:ident $(, $parameter:ident)*) -> $result:ty, $failure:expr) => {
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($pattern: *mut c_char $(, $parameter: c_int)*) -> $result {
            static ORIGINAL: Original = Original::new(c_string(concat!(stringify!($name), "\0")));
            // SAFETY: the original has this signature, and the caller guarantees the pattern.
            let result = unsafe {
                create_unique($pattern, |pattern| {
                    ORIGINAL.get::<unsafe extern "C" fn(_ $(, ignore!($parameter, c_int))*) -> $result>()(pattern $(, $parameter)*) as usize
                })
            };
            result.inspect_err(|errno| errno.set_last()).unwrap_or($failure) as $result
        }
    };
}

/// Expands to its second argument, once for each of the first.
macro_rules! ignore {
    ($each:ident, $type:ty) => {
        $type
    };
}

with_pattern! {
    mkstemp | mkstemp64: (pattern) -> c_int, FAILED;
    mkostemp | mkostemp64 | mkstemps | mkstemps64: (pattern, option) -> c_int, FAILED;
    mkostemps | mkostemps64: (pattern, n_suffix_bytes, flags) -> c_int, FAILED;
    mkdtemp: (pattern) -> Pointer, 0;
}

/// Sets the times of an open file, which the test may have opened only for reading.
#[unsafe(no_mangle)]
unsafe extern "C" fn futimes(file: c_int, times: Pointer) -> c_int {
    // SAFETY: the caller guarantees the times. A null path names the descriptor.
    unsafe { futimesat(file.max(-1), std::ptr::null(), times) }
}

/// Returns the canonical path of a file, in `buffer` or else on the heap.
#[unsafe(no_mangle)]
unsafe extern "C" fn realpath(path: Name, buffer: *mut c_char) -> *mut c_char {
    // `dlsym` may find the old version of this function, which needs a buffer.
    static INTO_BUFFER: Original = Original::new(c"realpath");
    static ONTO_HEAP: Original = Original::new(c"canonicalize_file_name");
    // SAFETY: the originals have these signatures, and the caller guarantees the arguments.
    let result = unsafe {
        shims::note_lookup(path as usize);
        redirect::with_real_name(path as usize, |name| {
            Ok(match name {
                Some(name) => give_name(name, buffer),
                None if buffer.is_null() => {
                    ONTO_HEAP.get::<unsafe extern "C" fn(_) -> *mut c_char>()(path)
                }
                None => {
                    INTO_BUFFER.get::<unsafe extern "C" fn(_, _) -> *mut c_char>()(path, buffer)
                }
            } as usize)
        })
    };
    result.inspect_err(|errno| errno.set_last()).unwrap_or(0) as *mut c_char
}

#[unsafe(no_mangle)]
unsafe extern "C" fn __realpath_chk(path: Name, buffer: *mut c_char) -> *mut c_char {
    // SAFETY: the preconditions are the same.
    unsafe { realpath(path, buffer) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn canonicalize_file_name(path: Name) -> *mut c_char {
    // SAFETY: the preconditions are the same.
    unsafe { realpath(path, std::ptr::null_mut()) }
}

/// Opens shared memory, which is a file in `/dev/shm`. The test's other processes see that path.
#[unsafe(no_mangle)]
unsafe extern "C" fn shm_open(name: Name, flags: c_int, mode: c_uint) -> c_int {
    let flags = (flags | c::O_NOFOLLOW | c::O_CLOEXEC) as usize;
    // SAFETY: the caller guarantees the name.
    unsafe {
        with_shared_memory(name, |path| {
            unscheduled(
                c::SYS_openat,
                [c::AT_FDCWD as usize, path, flags, mode as usize],
            )
        })
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn shm_unlink(name: Name) -> c_int {
    // SAFETY: the caller guarantees the name.
    unsafe {
        with_shared_memory(name, |path| {
            unscheduled(c::SYS_unlinkat, [c::AT_FDCWD as usize, path])
        })
    }
}

/// Loads a library, which the test may have built. The original searches the run path of its caller, so
/// it must find the test's return address.
#[unsafe(no_mangle)]
#[unsafe(naked)]
unsafe extern "C" fn dlopen(path: Name, flags: c_int) -> Pointer {
    #[repr(C)]
    struct Forward(Name, usize);

    unsafe extern "C" fn prepare(path: Name, flags: c_int) -> Forward {
        static ORIGINAL: Original = Original::new(c"dlopen");
        /// The last replacement. The loader copies it before it runs any of the library's code.
        static PATH: [AtomicU8; 4_096] = [const { AtomicU8::new(0) }; 4_096];
        // SAFETY: the caller passes a C string or null, and the original's address is not called here.
        unsafe {
            let name = (!path.is_null()).then(|| CStr::from_ptr(path).to_bytes());
            name.inspect(|name| redirect::before_loading(name, flags));
            let is_path = name.is_some_and(|name| name.contains(&b'/'));
            let replaced = is_path.then(|| {
                redirect::with_path(here(path, Intent::Inspect), |replacement| {
                    let bytes = replacement.ok_or(Errno(c::ENOENT))?.iter().chain(&[0]);
                    PATH.iter()
                        .zip(bytes)
                        .for_each(|(place, byte)| place.store(*byte, Ordering::Release));
                    Ok(PATH.as_ptr() as usize)
                })
            });
            Forward(
                replaced
                    .and_then(Result::ok)
                    .map_or(path, |own| own as Name),
                ORIGINAL.get(),
            )
        }
    }
    std::arch::naked_asm!(arch::forward_with_new_argument!(), sym prepare)
}

/// Makes a system call that the scheduler need not see, and reports an error by -1 and `errno`.
pub(super) unsafe fn unscheduled<const N: usize>(number: c_long, arguments: [usize; N]) -> isize {
    // SAFETY: the caller guarantees the arguments.
    let result = unsafe { redirect::real_call(number, kernel::pad(arguments)) };
    result
        .inspect_err(|errno| errno.set_last())
        .unwrap_or(FAILED) as isize
}

/// Copies a name, which a null byte follows, into a buffer that is large enough, or else onto the heap.
pub(super) unsafe fn give_name(name: &[u8], buffer: *mut c_char) -> *mut c_char {
    // SAFETY: the caller guarantees both.
    unsafe {
        if buffer.is_null() {
            return c::strdup(name.as_ptr().cast());
        }
        buffer.copy_from(name.as_ptr().cast(), name.len() + 1);
    }
    buffer
}

fn here(path: Name, intent: Intent) -> Operand {
    Operand::new(c::AT_FDCWD, path as usize, intent)
}

unsafe fn listing(path: Name) -> Operand {
    // SAFETY: the caller guarantees the path.
    unsafe { shims::threads::before_opening(path as usize) };
    here(path, Intent::Read)
}

/// # Safety
/// The mode must be a C string.
unsafe fn stream(path: Name, mode: Name) -> Operand {
    // SAFETY: the caller guarantees the mode.
    let mode = unsafe { CStr::from_ptr(mode) }.to_bytes();
    let letters = mode.split(|byte| *byte == b',').next().unwrap_or_default();
    let flags = match letters {
        [b'r', rest @ ..] if rest.contains(&b'+') => c::O_RDWR,
        [b'r', ..] => c::O_RDONLY,
        _ if letters.contains(&b'x') => c::O_CREAT | c::O_EXCL,
        _ => c::O_CREAT,
    };
    here(path, Intent::Read).opened_with(flags)
}

/// Like [`stream`], for `freopen`, which takes a null path for the file of the stream `old`.
///
/// # Safety
/// The mode must be a C string, and the stream must be open.
unsafe fn reopened(path: Name, mode: Name, old: Pointer) -> Operand {
    unsafe extern "C" {
        fn fileno(stream: Pointer) -> c_int;
    }

    // SAFETY: the caller guarantees both.
    unsafe {
        let named = stream(path, mode);
        match path.is_null() {
            true => Operand::open_file(fileno(old), named.intent),
            false => named,
        }
    }
}

/// Calls a function such as `mkstemp` with a redirected pattern, and gives the caller the chosen name.
unsafe fn create_unique(pattern: *mut c_char, create: impl FnOnce(*mut c_char) -> usize) -> Result {
    // SAFETY: the caller guarantees the pattern. Its replacement ends in the same name, and is this call's own.
    unsafe {
        // The pattern is not the name that is created, so it may be taken.
        redirect::with_path(here(pattern, Intent::Replace), |replacement| {
            let Some(replacement) = replacement else {
                return Ok(create(pattern));
            };
            let (start, length) = (
                replacement.as_ptr().cast_mut().cast::<c_char>(),
                replacement.len(),
            );
            let own = CStr::from_ptr(pattern).to_bytes();
            let n_name_bytes = own
                .rsplit(|byte| *byte == b'/')
                .next()
                .map_or(0, <[u8]>::len);
            let name = pattern.add(own.len() - n_name_bytes);
            let result = create(start);
            name.copy_from(start.add(length - n_name_bytes), n_name_bytes);
            Ok(if result == start as usize {
                pattern as usize
            } else {
                result
            })
        })
    }
}

/// Calls `call` with the path of a name of shm_overview(7).
unsafe fn with_shared_memory(name: Name, call: impl FnOnce(usize) -> isize) -> c_int {
    const FOLDER: &[u8] = b"/dev/shm/";
    const NAME_BYTES_MAX: usize = 255;
    // SAFETY: the caller guarantees the name.
    let mut name = unsafe { CStr::from_ptr(name) }.to_bytes();
    while let [b'/', rest @ ..] = name {
        name = rest;
    }
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains(&b'/') {
        Errno(c::EINVAL).set_last();
        return -1;
    }
    let mut path = [0; FOLDER.len() + NAME_BYTES_MAX + 1];
    path[..FOLDER.len()].copy_from_slice(FOLDER);
    path[FOLDER.len()..][..name.len()].copy_from_slice(name);
    call(path.as_ptr() as usize) as c_int
}
