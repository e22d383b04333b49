//! The hooks that replace atomic instructions. They ignore the requested ordering: every access is
//! sequentially consistent.

use std::ffi::c_int;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicU8, AtomicU16, AtomicU32, AtomicU64};

use crate::execution::{Access, Values, access};

/// Defines the hook `__tsan_atomic<bits>_<name>`. The compiler passes a pointer to a live atomic,
/// which has the representation of a reference.
macro_rules! hook {
    ($bits:literal $name:literal, |$atomic:ident: $type:ty $(, $value:ident: $int:ty)*| -> $result:ty, $kind:ident, $perform:expr) => {
        const _: () = {
            #[unsafe(export_name = concat!("__tsan_atomic", $bits, "_", $name))]
            extern "C" fn hook($atomic: &$type $(, $value: $int)*, _ordering: c_int) -> $result {
                access($atomic.as_ptr() as usize, Access::$kind, || {
                    let before = $atomic.load(SeqCst);
                    let result = $perform;
                    let after = $atomic.load(SeqCst);
                    let is_sum = matches!($name, "fetch_add" | "fetch_sub");
                    (result, Values { before: before.into(), after: after.into(), is_sum })
                })
            }
        };
    };
}

/// Defines the hooks for atomics of one size.
macro_rules! hooks {
    ($bits:literal, $type:ty, $int:ty) => {
        hook!($bits "load", |atomic: $type| -> $int, Read, atomic.load(SeqCst));
        hook!($bits "store", |atomic: $type, value: $int| -> (), Write, atomic.store(value, SeqCst));
        hook!($bits "exchange", |atomic: $type, value: $int| -> $int, Write, atomic.swap(value, SeqCst));
        hook!($bits "fetch_add", |atomic: $type, value: $int| -> $int, Write, atomic.fetch_add(value, SeqCst));
        hook!($bits "fetch_sub", |atomic: $type, value: $int| -> $int, Write, atomic.fetch_sub(value, SeqCst));
        hook!($bits "fetch_and", |atomic: $type, value: $int| -> $int, Write, atomic.fetch_and(value, SeqCst));
        hook!($bits "fetch_or", |atomic: $type, value: $int| -> $int, Write, atomic.fetch_or(value, SeqCst));
        hook!($bits "fetch_xor", |atomic: $type, value: $int| -> $int, Write, atomic.fetch_xor(value, SeqCst));
        hook!($bits "fetch_nand", |atomic: $type, value: $int| -> $int, Write, atomic.fetch_nand(value, SeqCst));
        hook!(
            $bits "compare_exchange_val", |atomic: $type, old: $int, new: $int, _on_success: c_int| -> $int, Write,
            atomic.compare_exchange(old, new, SeqCst, SeqCst).unwrap_or_else(|found| found)
        );
    };
}

hooks!(8, AtomicU8, u8);
hooks!(16, AtomicU16, u16);
hooks!(32, AtomicU32, u32);
hooks!(64, AtomicU64, u64);

#[unsafe(no_mangle)]
extern "C" fn __tsan_atomic_thread_fence(_ordering: c_int) {
    std::sync::atomic::fence(SeqCst);
}

#[unsafe(no_mangle)]
extern "C" fn __tsan_atomic_signal_fence(_ordering: c_int) {}
