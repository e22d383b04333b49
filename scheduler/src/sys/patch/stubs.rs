//! The short forms of the hooks. They work on the thread's [`ShadowStack`], and jump to the full hook
//! if that does not suffice. A copy of them lies near the test's code, within reach of a direct call.

use std::arch::{asm, global_asm};
use std::mem::offset_of;

use crate::sys::hooks::{__tsan_func_entry, __tsan_func_exit};
use crate::sys::linux::c;
use crate::sys::linux::pages::{PAGE_BYTES, map};
use crate::sys::shadow_stack::{DeferredCall, ShadowStack};

/// The offsets of the stubs in their page. Four words of data precede them.
pub(super) const LIBRARY_ENTRY: usize = 64;
pub(super) const USER_ENTRY: usize = 128;
pub(super) const EXIT: usize = 256;
pub(super) const MUTABLE_USER_ENTRY: usize = 320;
pub(super) const MUTABLE_FULL_ENTRY: usize = 384;
const N_BYTES: usize = 448;

global_asm!(
    ".pushsection .rodata.interlock_stubs,\"a\"",
    ".globl interlock_stubs",
    ".hidden interlock_stubs",
    "interlock_stubs:",
    ".Lshadow_stack: .quad 0",
    ".Lcounter: .quad 0",
    ".Lentry_hook: .quad 0",
    ".Lexit_hook: .quad 0",

    ".org {library_entry}",
    "mov rax, [rip + .Lshadow_stack]",
    "cmp byte ptr fs:[rax + {skips_library}], 0",
    "je .Lnot_skipped",
    ".Lskipped:",
    "mov rax, [rip + .Lcounter]",
    "inc qword ptr [rax]",
    "ret",
    ".Lnot_skipped:",
    "mov rcx, fs:[rax + {top}]",
    "cmp rcx, fs:[rax + {library_limit}]",
    "jb .Ldefer",
    ".Lfull_entry:",
    "jmp [rip + .Lentry_hook]",

    ".org {user_entry}",
    "mov rax, [rip + .Lshadow_stack]",
    ".Luser_entry:",
    "mov rcx, fs:[rax + {top}]",
    "cmp rcx, fs:[rax + {user_limit}]",
    "jae .Lfull_entry",
    ".Ldefer:",
    "add rcx, {call_bytes}",
    "mov rdx, [rsp]",
    "mov fs:[rax + rcx + {stack}], rsp",
    "mov fs:[rax + rcx + {caller}], rdi",
    "mov fs:[rax + rcx + {address}], rdx",
    "mov fs:[rax + {top}], rcx",
    "mov rax, [rip + .Lcounter]",
    "inc qword ptr [rax]",
    "ret",

    ".org {exit}",
    "mov rax, [rip + .Lshadow_stack]",
    "mov rcx, fs:[rax + {top}]",
    "cmp rsp, fs:[rax + rcx + {stack}]",
    "jae .Lhas_frame",
    "ret",
    ".Lhas_frame:",
    "jne .Lfull_exit",
    "sub rcx, {call_bytes}",
    "jb .Lfull_exit",
    "mov fs:[rax + {top}], rcx",
    "ret",
    ".Lfull_exit:",
    "jmp [rip + .Lexit_hook]",

    ".org {mutable_user_entry}",
    "mov rax, [rip + .Lshadow_stack]",
    "cmp byte ptr fs:[rax + {is_muted}], 0",
    "jne .Lskipped",
    "jmp .Luser_entry",

    ".org {mutable_full_entry}",
    "mov rax, [rip + .Lshadow_stack]",
    "cmp byte ptr fs:[rax + {is_muted}], 0",
    "jne .Lskipped",
    "jmp [rip + .Lentry_hook]",
    ".org {n_bytes}",
    ".popsection",
    mutable_user_entry = const MUTABLE_USER_ENTRY,
    mutable_full_entry = const MUTABLE_FULL_ENTRY,
    is_muted = const offset_of!(ShadowStack, is_muted),
    library_entry = const LIBRARY_ENTRY,
    user_entry = const USER_ENTRY,
    exit = const EXIT,
    n_bytes = const N_BYTES,
    top = const offset_of!(ShadowStack, top),
    skips_library = const offset_of!(ShadowStack, skips_library),
    library_limit = const offset_of!(ShadowStack, library_limit),
    user_limit = const offset_of!(ShadowStack, user_limit),
    call_bytes = const size_of::<DeferredCall>(),
    stack = const offset_of!(ShadowStack, calls) + offset_of!(DeferredCall, stack),
    caller = const offset_of!(ShadowStack, calls) + offset_of!(DeferredCall, caller),
    address = const offset_of!(ShadowStack, calls) + offset_of!(DeferredCall, address),
);

unsafe extern "C" {
    safe static interlock_stubs: [u8; N_BYTES];
}

/// Maps a copy of the stubs, at `hint` if that page is free, and returns its address.
pub(super) fn install(hint: usize, counter: *mut u64) -> Option<usize> {
    let thread_pointer: usize;
    // SAFETY: the first word of a thread's control block is its own address.
    unsafe { asm!("mov {}, fs:[0]", out(reg) thread_pointer, options(nostack, readonly)) };
    // Under the initial-exec model, the offset is the same in every thread.
    let words = [
        (std::ptr::from_ref(ShadowStack::current()) as usize).wrapping_sub(thread_pointer),
        counter as usize,
        __tsan_func_entry as *const () as usize,
        __tsan_func_exit as *const () as usize,
    ];
    let page = map(hint, PAGE_BYTES)?;
    page[..N_BYTES].copy_from_slice(&interlock_stubs);
    page[..size_of_val(&words)].copy_from_slice(words.map(usize::to_ne_bytes).as_flattened());
    let start = page.as_mut_ptr();
    // SAFETY: the page is not written again.
    let result = unsafe { c::mprotect(start.cast(), PAGE_BYTES, c::PROT_READ | c::PROT_EXEC) };
    (result == 0).then_some(start as usize)
}
