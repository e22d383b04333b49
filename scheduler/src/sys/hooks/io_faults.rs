//! The functions of the C library that only matter to `--faults=io`. Each calls its original unless a
//! fault is injected.

use super::original::Original;
use crate::sys::io_faults::c::{self, c_char, c_int, c_uint, c_void, iovec};
use crate::sys::io_faults::inject;
use crate::sys::linux::kernel::{self, Errno};
use crate::sys::with_stale_frames;

/// Defines functions that can fail as a system call with the same arguments does.
macro_rules! failing {
    ($($number:ident, $symbol:expr, fn $name:ident($($parameter:ident: $type:ty),*) -> $result:ty;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($parameter: $type),*) -> $result {
            static ORIGINAL: Original = Original::new($symbol);
            let arguments = kernel::pad([$($parameter as usize),*]);
            // SAFETY: the original has this signature, and the caller guarantees the arguments.
            let result = unsafe {
                    inject(c::$number, arguments).unwrap_or_else(|| {
                        let original = ORIGINAL.get::<unsafe extern "C" fn($($type),*) -> $result>();
                        usize::try_from(original($($parameter),*)).map_err(|_| Errno::last())
                    })
            };
            result.inspect_err(|errno| errno.set_last()).map_or(-1, |value| value as $result)
        }
        assert_signature!($name($($type),*) -> $result);
    )*};
}

failing! {
    SYS_copy_file_range, c"copy_file_range", fn copy_file_range(source: c_int, from: *mut i64, target: c_int, to: *mut i64, length: usize, flags: c_uint) -> isize;
    SYS_fallocate, c"fallocate", fn fallocate(file: c_int, mode: c_int, offset: i64, length: i64) -> c_int;
    SYS_ftruncate, c"ftruncate", fn ftruncate(file: c_int, length: i64) -> c_int;
    SYS_pwrite64, c"pwrite", fn pwrite(file: c_int, buffer: *const c_void, length: usize, offset: i64) -> isize;
    SYS_pwritev, c"pwritev", fn pwritev(file: c_int, buffers: *const iovec, n: c_int, offset: i64) -> isize;
}

/// Reserves room for a file. Unlike the others, this function returns the error's number.
#[unsafe(no_mangle)]
unsafe extern "C" fn posix_fallocate(file: c_int, offset: i64, length: i64) -> c_int {
    static ORIGINAL: Original = Original::new(c"posix_fallocate");
    // SAFETY: the call takes no address.
    if let Some(Err(errno)) = unsafe { inject(c::SYS_fallocate, kernel::pad([file as usize])) } {
        return errno.0;
    }
    // SAFETY: the original has this signature.
    unsafe { ORIGINAL.get::<unsafe extern "C" fn(_, _, _) -> c_int>()(file, offset, length) }
}
assert_signature!(posix_fallocate(c_int, i64, i64) -> c_int);

/// Describes an error. This is the symbol of the POSIX form of strerror_r(3), which `std` uses.
#[unsafe(no_mangle)]
unsafe extern "C" fn __xpg_strerror_r(errno: c_int, text: *mut c_char, size: usize) -> c_int {
    static ORIGINAL: Original = Original::new(c"__xpg_strerror_r");
    with_stale_frames(|execution, me| execution.note_error_text(me, errno));
    // SAFETY: the original has this signature, and the caller guarantees the buffer.
    unsafe { ORIGINAL.get::<unsafe extern "C" fn(_, _, _) -> c_int>()(errno, text, size) }
}
