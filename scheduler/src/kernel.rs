//! System calls that bypass the hooks.

use std::ffi::CStr;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

/// The arguments of a system call.
pub(crate) type Arguments = [usize; 6];

/// Makes a system call. An error is returned as its negated number.
///
/// # Safety
/// The arguments must be valid for the call.
pub(crate) unsafe fn call(number: i64, arguments: Arguments) -> isize {
    let result;
    // SAFETY: this is the kernel's calling convention, and the caller vouches for the arguments.
    unsafe {
        std::arch::asm!(
            "syscall",
            inlateout("rax") number as isize => result,
            in("rdi") arguments[0],
            in("rsi") arguments[1],
            in("rdx") arguments[2],
            in("r10") arguments[3],
            in("r8") arguments[4],
            in("r9") arguments[5],
            lateout("rcx") _,
            lateout("r11") _,
            options(nostack),
        );
    }
    result
}

/// Ends the process without running its exit handlers.
pub(crate) fn exit(code: i32) -> ! {
    // SAFETY: `_exit` has no preconditions.
    unsafe { libc::_exit(code) }
}

/// Returns the number of descriptors that are ready, after waiting for at most `timeout_ms`.
pub(crate) fn poll(descriptors: &mut [libc::pollfd], timeout_ms: i32) -> isize {
    let (start, length) = (descriptors.as_mut_ptr() as usize, descriptors.len());
    // SAFETY: the pointer and the length are those of a slice.
    unsafe {
        call(
            libc::SYS_poll,
            [start, length, timeout_ms as usize, 0, 0, 0],
        )
    }
}

/// Returns the request to `poll` whether a descriptor can be read.
pub(crate) fn readable(descriptor: i32) -> libc::pollfd {
    libc::pollfd {
        fd: descriptor,
        events: libc::POLLIN,
        revents: 0,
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
        self.futex(libc::FUTEX_WAKE, 1);
    }

    /// Blocks until the turn is given.
    pub(crate) fn wait(&self) {
        while self.0.swap(0, Ordering::Acquire) == 0 {
            self.futex(libc::FUTEX_WAIT, 0);
        }
    }

    fn futex(&self, operation: i32, value: usize) {
        let operation = (operation | libc::FUTEX_PRIVATE_FLAG) as usize;
        // SAFETY: the futex is borrowed for the duration of the call.
        unsafe {
            call(
                libc::SYS_futex,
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

    /// Names a function of condition variables, of which the C library also keeps an older version.
    pub(crate) const fn of_condition(name: &'static CStr) -> Original {
        Original {
            version: Some(c"GLIBC_2.3.2"),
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
                    Some(version) => {
                        libc::dlvsym(libc::RTLD_NEXT, self.name.as_ptr(), version.as_ptr())
                    }
                    None => libc::dlsym(libc::RTLD_NEXT, self.name.as_ptr()),
                }
            } as usize;
            assert!(address != 0, "no library defines {:?}", self.name);
            self.address.store(address, Ordering::Release);
        }
        // SAFETY: the caller vouches for the type.
        unsafe { std::mem::transmute_copy(&address) }
    }
}
