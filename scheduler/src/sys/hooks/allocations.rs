//! The hooks that tell which memory the program has, and the trace of a hang which of it is a channel's.
//! They are the functions that `std::alloc::System` calls; see malloc(3) and posix_memalign(3).

use std::cell::Cell;
use std::ffi::{c_int, c_void};

use super::original::Original;
use crate::sys::with_stale_frames;

#[unsafe(no_mangle)]
unsafe extern "C" fn malloc(size: usize) -> *mut c_void {
    static ORIGINAL: Original = Original::new(c"malloc");
    // SAFETY: the original has this signature. A `dlsym` that succeeds does not call `malloc`.
    let start = unsafe { ORIGINAL.get::<unsafe extern "C" fn(usize) -> *mut c_void>()(size) };
    if !start.is_null() {
        with_stale_frames(|execution, me| execution.allocated(me, start as usize, size));
    }
    start
}
assert_signature!(malloc(usize) -> *mut c_void);

#[unsafe(no_mangle)]
unsafe extern "C" fn posix_memalign(
    start: *mut *mut c_void,
    alignment: usize,
    size: usize,
) -> c_int {
    static ORIGINAL: Original = Original::new(c"posix_memalign");
    // SAFETY: the original has this signature, and has written to `start` if it succeeds.
    unsafe {
        let error =
            ORIGINAL.get::<unsafe extern "C" fn(_, _, _) -> c_int>()(start, alignment, size);
        if error == 0 {
            with_stale_frames(|execution, me| execution.allocated(me, *start as usize, size));
        }
        error
    }
}
assert_signature!(posix_memalign(*mut *mut c_void, usize, usize) -> c_int);

#[unsafe(no_mangle)]
unsafe extern "C" fn calloc(n_items: usize, size: usize) -> *mut c_void {
    static ORIGINAL: Original = Original::new(c"calloc");
    thread_local!(static IS_LOOKING_UP: Cell<bool> = const { Cell::new(false) });
    // Before glibc 2.34, `dlsym` calls this function, and does without the memory if it gets none.
    if IS_LOOKING_UP.replace(true) {
        return std::ptr::null_mut();
    }
    // SAFETY: the original has this signature.
    let original = unsafe { ORIGINAL.get::<unsafe extern "C" fn(usize, usize) -> *mut c_void>() };
    IS_LOOKING_UP.set(false);
    // SAFETY: it has no preconditions.
    let start = unsafe { original(n_items, size) };
    if !start.is_null() {
        note_change(0, start as usize, n_items * size);
    }
    start
}
assert_signature!(calloc(usize, usize) -> *mut c_void);

#[unsafe(no_mangle)]
unsafe extern "C" fn realloc(old_start: *mut c_void, size: usize) -> *mut c_void {
    static ORIGINAL: Original = Original::new(c"realloc");
    // SAFETY: the original has this signature and the same preconditions.
    let start =
        unsafe { ORIGINAL.get::<unsafe extern "C" fn(_, _) -> *mut c_void>()(old_start, size) };
    if !start.is_null() || size == 0 {
        note_change(old_start as usize, start as usize, size);
    }
    start
}
assert_signature!(realloc(*mut c_void, usize) -> *mut c_void);

#[unsafe(no_mangle)]
unsafe extern "C" fn free(start: *mut c_void) {
    static ORIGINAL: Original = Original::new(c"free");
    note_change(start as usize, 0, 0);
    // SAFETY: the original has this signature and the same preconditions.
    unsafe { ORIGINAL.get::<unsafe extern "C" fn(_)>()(start) }
}
assert_signature!(free(*mut c_void) -> ());

#[inline(always)]
fn note_change(old_start: usize, start: usize, size: usize) {
    with_stale_frames(|execution, me| execution.reallocated(me, old_start, start..start + size));
}
