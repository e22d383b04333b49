//! The claims on the addresses of sockets, and the reuse of ports.
//!
//! A closed connection keeps its port for a minute, in the state `TIME_WAIT`, and a search makes
//! thousands in that time. Linux binds such a port again only if both the old and the new socket
//! have `SO_REUSEADDR` (socket(7), "Notes"). A port on which a socket listens is still refused.

use std::ffi::c_int;

use super::c;
use crate::sys::linux::kernel::Arguments;
use crate::sys::linux::network::{Address, allow_reuse};
use crate::sys::redirect;

impl Address {
    /// Returns `true` for the name of a Unix socket that starts with a null byte, and has no file (unix(7)).
    pub(in crate::sys) fn is_abstract(&self) -> bool {
        self.family() == c::AF_UNIX && self.bytes[2] == 0
    }
}

/// # Safety
/// The call must be sound.
pub(super) unsafe fn before_bind(arguments: Arguments) {
    // SAFETY: the caller guarantees the address.
    let Some(address) = (unsafe { Address::of_call(arguments) }) else {
        return;
    };
    match address.port() {
        Some(port @ 1..) => {
            redirect::claim_port(port);
            allow_reuse(arguments[0] as c_int);
        }
        None if address.is_abstract() => {
            let name = address
                .bytes
                .map(|byte| if byte == 0 { b'@' } else { byte });
            redirect::claim_name(&name[2..address.length]);
        }
        _ => {}
    }
}

/// # Safety
/// The call must be sound.
pub(super) unsafe fn before_connect(arguments: Arguments) {
    // SAFETY: the caller guarantees the address.
    let Some(address) = (unsafe { Address::of_call(arguments) }) else {
        return;
    };
    if address.is_abstract() {
        redirect::check_peer(arguments[0] as c_int, None);
    } else if let Some(peer) = address.parse() {
        redirect::check_peer(arguments[0] as c_int, Some(peer));
        // The port that this socket is given may be the fixed port of a later test.
        allow_reuse(arguments[0] as c_int);
    }
}
