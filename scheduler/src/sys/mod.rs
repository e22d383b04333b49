//! The platform layer: all `unsafe` code, and everything that names the system or the processor.
//!
//! Control enters the scheduler here, at [`start`] and through the [`hooks`]. The rest of the crate
//! reaches the system only through the safe items that this module exports.

#[macro_use]
mod declare;

mod arch;
mod arguments;
#[cfg(target_arch = "x86_64")]
mod carrier;
pub(crate) mod files;
mod footprint;
mod hooks;
mod io_faults;
mod linux;
#[cfg(target_arch = "x86_64")]
mod patch;
mod redirect;
mod running;
mod shadow_stack;
mod shims;
mod start;

/// On aarch64 each thread runs on its kernel thread.
#[cfg(target_arch = "aarch64")]
mod carrier {
    pub(super) enum Fork {}
    impl Fork {
        pub(super) fn prepare() -> Option<Fork> {
            None
        }
        pub(super) unsafe fn run(&self) -> super::linux::kernel::Result {
            match *self {}
        }
    }
    pub(super) fn begin() {}
    pub(super) fn await_mount() {}
    pub(super) unsafe fn mount(_: usize) {}
    pub(super) unsafe fn switch(_: usize, _: usize) {}
    pub(super) unsafe fn end(_: usize) {}
    pub(super) unsafe fn before_system_call(_: i64, _: [usize; 6]) {}
    pub(super) fn is_active() -> bool {
        false
    }
    pub(super) fn defer_name(_: super::ThreadHandle, _: &std::ffi::CStr) -> bool {
        false
    }
}

/// On aarch64 nothing is patched: a return address has no fixed place in the caller's frame.
#[cfg(target_arch = "aarch64")]
mod patch {
    use crate::symbols::Symbols;

    pub(super) const COUNTER_MAPPING: i32 = 0;
    pub(super) unsafe fn apply(_: &Symbols, _: &[std::ops::Range<usize>], _: *mut u64) {}
    pub(crate) fn restore_code(_: &Symbols) {}
    pub(crate) fn restore_functions(_: &Symbols, _: &[std::ops::Range<usize>]) -> Option<()> {
        None
    }
    pub(crate) fn is_code_patched() -> bool {
        false
    }
}

pub(crate) use arguments::Argument;
pub(crate) use footprint::claims;
pub(crate) use io_faults::{errors_of, frame_refers_to_error};
pub(crate) use linux::c::{FileId, pollfd as PollRequest, pthread_t as ThreadHandle};
pub(crate) use linux::fork_server::ForkServer;
pub(crate) use linux::kernel::{
    coarse_date_ns, expire_timer, is_ready, monotonic_ns, poll, readable, real_date_ns,
    take_descriptor_activity, writable,
};
pub(crate) use linux::memory::Reader;
pub(crate) use linux::network::{
    acknowledge, drain_loopback, ends, expects_input, has_open_window, has_unsent_data, is_stream,
    push, receives_datagrams, takes_clients,
};
pub(crate) use linux::pages::new_table;
pub(crate) use linux::ports::Ports;
pub(crate) use linux::process::{
    Signal, backtrace, dynamic_symbol_at, entry_point, exit, handles_ending_signal,
    ignore_broken_pipes, writable_data,
};
pub(crate) use linux::replay::{
    interlock_deadlock, interlock_fault, interlock_hang, interlock_panic,
};
pub(crate) use linux::set_up_server::serve_from_here;
pub(crate) use linux::tasks::{descendants, has_busy_sibling};
pub(crate) use linux::thread_locals::ThreadLocals;
pub(crate) use patch::{is_code_patched, restore_code, restore_functions};
pub(crate) use running::{switch_to, with, with_stale_frames};
pub(crate) use shadow_stack::{FastPath, ShadowStack};
