//! The functions of the C library that create, change or remove a file or an address. They are no
//! steps: `footprint` only watches them.

use std::ffi::{CStr, c_char, c_int, c_long, c_uint, c_void};

use super::original::{Original, c_string};
use crate::sys::footprint::c;
use crate::sys::footprint::files::{Effect, with_effect};
use crate::sys::footprint::paths::At;
use crate::sys::footprint::system_calls::sets_attributes;
use crate::sys::linux::c::{sockaddr, socklen_t};
use crate::sys::linux::kernel::{self, Errno};
use crate::sys::shims;

type Name = *const c_char;
type Pointer = *mut c_void;

/// Defines functions that are one system call.
macro_rules! watch {
    ($(fn $name:ident($($parameter:ident: $type:ty),*) = $number:ident($($argument:expr),*);)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($parameter: $type),*) -> c_int {
            // SAFETY: the caller vouches for the arguments.
            unsafe { call(c::$number, [$($argument as usize),*]) }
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

/// Defines functions that call their original, whose own system calls reach no hook. `$failure` is the
/// result after an error.
macro_rules! watch_original {
    ($($($name:ident)|+: $parameters:tt -> $result:ty, $failure:expr => $effect:expr;)*) => {
        $($(watch_original!(@ $name $parameters -> $result, $failure => $effect);)+)*
    };
    (@ $name:ident($($parameter:ident: $type:ty),*) -> $result:ty, $failure:expr => $effect:expr) => {
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($parameter: $type),*) -> $result {
            static ORIGINAL: Original = Original::new(c_string(concat!(stringify!($name), "\0")));
            // SAFETY: the original has this signature, and the caller vouches for the arguments.
            unsafe {
                let original = ORIGINAL.get::<unsafe extern "C" fn($($type),*) -> $result>();
                let result = with_effect($effect, || match original($($parameter),*) {
                    value if value as usize == $failure => Err(Errno::last()),
                    value => Ok(value as usize),
                });
                result.unwrap_or($failure) as $result
            }
        }
    };
}

// Those that end in `_2` stand for `open` and `openat` in C code with `_FORTIFY_SOURCE`.
watch_original! {
    fopen | fopen64: (path: Name, mode: Name) -> Pointer, 0 => opens_stream(path, mode);
    freopen | freopen64: (path: Name, mode: Name, stream: Pointer) -> Pointer, 0 => opens_stream(path, mode);
    creat | creat64: (path: Name, mode: c_uint) -> c_int, usize::MAX => Effect::of_open(at(path), c::O_CREAT);
    __open_2 | __open64_2: (path: Name, flags: c_int) -> c_int, usize::MAX => Effect::of_open(at(path), flags);
    __openat_2 | __openat64_2: (folder: c_int, path: Name, flags: c_int) -> c_int, usize::MAX => Effect::of_open(At::new(folder as usize, path as usize), flags);
    truncate | truncate64: (path: Name, length: i64) -> c_int, usize::MAX => Effect::Opens(at(path).following(true));
    remove: (path: Name) -> c_int, usize::MAX => Effect::Removes(at(path));

    mkstemp | mkstemp64: (pattern: Name) -> c_int, usize::MAX => Effect::CreatesUnique(at(pattern));
    mkostemp | mkostemp64 | mkstemps | mkstemps64: (pattern: Name, option: c_int) -> c_int, usize::MAX => Effect::CreatesUnique(at(pattern));
    mkdtemp: (pattern: Name) -> Pointer, 0 => Effect::CreatesUnique(at(pattern));

    chmod: (path: Name, mode: c_uint) -> c_int, usize::MAX => sets_attributes(at(path), 0);
    chown: (path: Name, user: c_uint, group: c_uint) -> c_int, usize::MAX => sets_attributes(at(path), 0);
    lchown: (path: Name, user: c_uint, group: c_uint) -> c_int, usize::MAX => Effect::SetsAttributes(at(path));
    fchmod: (file: c_int, mode: c_uint) -> c_int, usize::MAX => Effect::SetsAttributes(At::descriptor(file as usize));
    fchown: (file: c_int, user: c_uint, group: c_uint) -> c_int, usize::MAX => Effect::SetsAttributes(At::descriptor(file as usize));
    fchmodat: (folder: c_int, path: Name, mode: c_uint, flags: c_int) -> c_int, usize::MAX => sets_attributes(At::new(folder as usize, path as usize), flags as usize);
    fchownat: (folder: c_int, path: Name, user: c_uint, group: c_uint, flags: c_int) -> c_int, usize::MAX => sets_attributes(At::new(folder as usize, path as usize), flags as usize);
}

fn at(path: Name) -> At {
    At::working_directory(path as usize)
}

/// # Safety
/// The mode must be a C string.
unsafe fn opens_stream(path: Name, mode: Name) -> Effect {
    // SAFETY: the caller vouches for the mode.
    match unsafe { CStr::from_ptr(mode) }.to_bytes() {
        [b'r', rest @ ..] if !rest.contains(&b'+') => Effect::None,
        _ => Effect::Opens(at(path).following(true)),
    }
}

unsafe fn call<const N: usize>(number: c_long, arguments: [usize; N]) -> c_int {
    let arguments = kernel::pad(arguments);
    // SAFETY: the caller vouches for the arguments.
    match unsafe { shims::system_call(number, arguments) } {
        Ok(value) => value as c_int,
        Err(errno) => {
            errno.set_last();
            -1
        }
    }
}
