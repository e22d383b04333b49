//! The declarations of the C library that only the injection of errors needs.

pub(crate) use crate::sys::footprint::c::*;

constants! { c_int:
    EIO = 5, ENFILE = 23, ECONNRESET = 104,
    SEEK_SET = 0, SEEK_END = 2,
    SHUT_RDWR = 2, SO_ERROR = 4,
}
