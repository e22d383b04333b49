//! System calls that bypass the hooks.

use std::ffi::CStr;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use super::c;
use crate::sys::arch;
pub(crate) use crate::sys::arch::system_call as call;

/// The arguments of a system call.
pub(crate) type Arguments = [usize; 6];

/// Returns the number of descriptors that are ready, after waiting for at most `timeout_ms`.
pub(crate) fn poll(descriptors: &mut [c::pollfd], timeout_ms: i32) -> isize {
    let (start, length) = (descriptors.as_mut_ptr() as usize, descriptors.len());
    let mut timeout = timeout_of(timeout_ms);
    // SAFETY: the pointer and the length are those of a slice, and the timeout is a local variable.
    unsafe {
        call(
            c::SYS_ppoll,
            [start, length, address_of(&mut timeout), 0, 0, 0],
        )
    }
}

/// Converts a timeout of `poll`, which is no system call on aarch64, to one of `ppoll`.
pub(crate) fn timeout_of(timeout_ms: i32) -> Option<c::timespec> {
    let timeout_ms = i64::from(timeout_ms);
    (timeout_ms >= 0).then_some(c::timespec {
        tv_sec: timeout_ms / 1_000,
        tv_nsec: timeout_ms % 1_000 * 1_000_000,
    })
}

/// Returns the argument that passes a timeout to the kernel.
pub(crate) fn address_of(timeout: &mut Option<c::timespec>) -> usize {
    timeout
        .as_mut()
        .map_or(0, |time| std::ptr::from_mut(time) as usize)
}

/// Returns the request to `poll` whether a descriptor can be read.
pub(crate) fn readable(descriptor: i32) -> c::pollfd {
    c::pollfd {
        fd: descriptor,
        events: c::POLLIN,
        revents: 0,
    }
}

/// Returns `true` if the kernel holds back data that was written to a TCP socket.
pub(crate) fn has_unsent_data(socket: i32) -> bool {
    let mut n_bytes: i32 = 0;
    // SAFETY: the request writes one integer, or fails if this is no TCP socket.
    unsafe { c::ioctl(socket, c::SIOCOUTQNSD, &raw mut n_bytes) };
    n_bytes > 0
}

/// Makes a timer descriptor readable.
pub(crate) fn expire_timer(descriptor: i32) {
    let long_ago = [0_usize, 0, 0, 1];
    let arguments = [
        descriptor as usize,
        c::TFD_TIMER_ABSTIME as usize,
        long_ago.as_ptr() as usize,
        0,
        0,
        0,
    ];
    // SAFETY: the array has the layout of an `itimerspec`.
    if unsafe { call(c::SYS_timerfd_settime, arguments) } == 0 {
        poll(&mut [readable(descriptor)], 100);
    }
}

/// A signal on which one thread waits for its turn.
pub(crate) struct Turn(AtomicU32);

impl Turn {
    pub(crate) const fn new() -> Turn {
        Turn(AtomicU32::new(0))
    }

    /// Lets the waiting thread go on. It sees every write that precedes this call.
    pub(crate) fn give(&self) {
        self.0.store(1, Ordering::Release);
        self.futex(c::FUTEX_WAKE, 1);
    }

    /// Blocks until the turn is given.
    pub(crate) fn wait(&self) {
        while self.0.swap(0, Ordering::Acquire) == 0 {
            self.futex(c::FUTEX_WAIT, 0);
        }
    }

    fn futex(&self, operation: i32, value: usize) {
        let operation = (operation | c::FUTEX_PRIVATE_FLAG) as usize;
        // SAFETY: the futex is borrowed for the duration of the call.
        unsafe {
            call(
                c::SYS_futex,
                [self.0.as_ptr() as usize, operation, value, 0, 0, 0],
            )
        };
    }
}

/// The original of a function that a hook replaces.
pub(crate) struct Original {
    name: &'static CStr,
    version: Option<&'static CStr>,
    address: AtomicUsize,
}

impl Original {
    pub(crate) const fn new(name: &'static CStr) -> Original {
        Original {
            name,
            version: None,
            address: AtomicUsize::new(0),
        }
    }

    /// Names a function of condition variables, of which the C library may also keep an older version.
    pub(crate) const fn of_condition(name: &'static CStr) -> Original {
        Original {
            version: arch::CONDITION_VERSION,
            ..Original::new(name)
        }
    }

    /// Returns the function.
    ///
    /// # Safety
    /// `F` must be the function's pointer type.
    pub(crate) unsafe fn get<F: Copy>(&self) -> F {
        let mut address = self.address.load(Ordering::Acquire);
        if address == 0 {
            // SAFETY: the name ends in a null byte.
            address = unsafe {
                match self.version {
                    Some(version) => c::dlvsym(c::RTLD_NEXT, self.name.as_ptr(), version.as_ptr()),
                    None => c::dlsym(c::RTLD_NEXT, self.name.as_ptr()),
                }
            } as usize;
            assert!(address != 0, "no library defines {:?}", self.name);
            self.address.store(address, Ordering::Release);
        }
        // SAFETY: the caller vouches for the type.
        unsafe { std::mem::transmute_copy(&address) }
    }
}
