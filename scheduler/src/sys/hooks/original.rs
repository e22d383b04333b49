//! The functions that the hooks hide, found with `RTLD_NEXT` (dlsym(3)).

use std::ffi::CStr;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::sys::arch;
use crate::sys::linux::c;

/// The functions that most executions call. Each look-up would cost them several page faults.
static COMMON: [Original; 7] = [
    Original::new(c"calloc"),
    Original::new(c"fcntl"),
    Original::new(c"posix_memalign"),
    Original::new(c"pthread_create"),
    Original::new(c"pthread_getattr_np"),
    Original::new(c"pthread_setname_np"),
    Original::new(c"realloc"),
];

/// The original of a function that a hook replaces.
pub(in crate::sys) struct Original {
    name: &'static CStr,
    version: Option<&'static CStr>,
    address: AtomicUsize,
}

impl Original {
    pub(in crate::sys) const fn new(name: &'static CStr) -> Original {
        Original {
            name,
            version: None,
            address: AtomicUsize::new(0),
        }
    }

    /// Names a function of condition variables, of which the C library may also keep an older version.
    pub(in crate::sys) const fn of_condition(name: &'static CStr) -> Original {
        Original {
            version: arch::CONDITION_VERSION,
            ..Original::new(name)
        }
    }

    /// Returns the function.
    ///
    /// # Safety
    /// `F` must be the function's pointer type.
    pub(in crate::sys) unsafe fn get<F: Copy>(&self) -> F {
        // A `OnceLock` could block, which would enter the hooks. Racing threads find the same address.
        let mut address = self.address.load(Ordering::Acquire);
        if address == 0
            && let Some(common) = COMMON.iter().find(|common| common.name == self.name)
        {
            address = common.address.load(Ordering::Acquire);
        }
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
        // SAFETY: the caller guarantees the type.
        unsafe { std::mem::transmute_copy(&address) }
    }
}

/// Looks up the common functions, for the processes that are forked later.
pub(crate) fn bind_common_functions() {
    for function in &COMMON {
        // SAFETY: the function is not called.
        unsafe { function.get::<unsafe extern "C" fn()>() };
    }
}

/// Returns a text that ends in a null byte as a C string.
pub(in crate::sys) const fn c_string(text: &str) -> &CStr {
    match CStr::from_bytes_with_nul(text.as_bytes()) {
        Ok(text) => text,
        Err(_) => panic!("the text must end in a null byte"),
    }
}
