//! The fork of a process whose carrier runs the harness's thread and the test's. A fork copies only the
//! calling kernel thread, but that carries both. The child only needs another one that is parked.

use std::sync::atomic::AtomicI32;
use std::sync::atomic::Ordering::{Acquire, Release};

use super::{
    FIRST_THREAD, IS_ACTIVE, N_MOUNTED, SUSPENDED, identity, is_active, replace_signal_mask, switch,
};
use crate::sys::linux::{c, kernel};
use crate::sys::running;

/// The places at which the C library keeps the ids of the two threads.
pub(in crate::sys) struct Fork([&'static AtomicI32; 2]);

impl Fork {
    /// Returns `None` unless the carrier has two threads, of which the caller is the second.
    pub(in crate::sys) fn prepare() -> Option<Fork> {
        if !is_active() || N_MOUNTED.load(Acquire) != 2 {
            return None;
        }
        // SAFETY: the C library describes this field for debuggers, by its size, count and offset. A
        // handle is the address of the structure that has it, and neither thread ever ends for real.
        let ids = unsafe {
            let field = c::dlsym(c::RTLD_NEXT, c"_thread_db_pthread_tid".as_ptr());
            let [_, _, offset] = *field.cast::<[u32; 3]>().as_ref()?;
            [FIRST_THREAD.load(Acquire), c::pthread_self() as usize]
                .map(|handle| &*((handle + offset as usize) as *const AtomicI32))
        };
        (ids.map(|id| id.load(Acquire)) == [0, 1].map(running::id_of)).then_some(Fork(ids))
    }

    /// Returns as fork(2) does. It runs no handlers, by which the test could tell.
    ///
    /// # Safety
    /// The process must have no further threads.
    pub(in crate::sys) unsafe fn run(&self) -> kernel::Result {
        // SAFETY: the parked kernel thread holds no lock.
        let child = unsafe { kernel::call(identity::SYS_fork, []) }?;
        if child != 0 {
            return Ok(child);
        }
        let mask = replace_signal_mask(u64::MAX);
        // SAFETY: signals are blocked, and `go_back` clears the flag only when the thread is suspended.
        let parked = unsafe { switch::start_parked(&SUSPENDED[1], &IS_ACTIVE) };
        replace_signal_mask(mask);
        assert!(parked > 0, "the system has refused a thread");
        for (thread, id) in [kernel::thread_id(), parked].into_iter().enumerate() {
            self.0[thread].store(id, Release);
            running::set_id(thread, id);
        }
        Ok(0)
    }
}
