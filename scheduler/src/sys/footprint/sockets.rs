//! The claims on the addresses of sockets, and the reuse of ports.
//!
//! A closed connection keeps its port for a minute, in the state `TIME_WAIT`, and a search makes
//! thousands in that time. Linux binds such a port again only if both the old and the new socket
//! have `SO_REUSEADDR` (socket(7), "Notes"). A port on which a socket listens is still refused.

use std::ffi::c_int;
use std::io::Write;

use super::{c, claims};
use crate::sys::linux::kernel::Arguments;
use crate::sys::linux::network::{Address, allow_reuse};

/// # Safety
/// The call must be sound.
pub(super) unsafe fn before_bind(arguments: Arguments) {
    // SAFETY: the caller guarantees the address.
    let Some(address) = (unsafe { Address::of_call(arguments) }) else {
        return;
    };
    match address.port() {
        Some(port @ 1..) => {
            claim_port(port, claims::take);
            allow_reuse(arguments[0] as c_int);
        }
        // An abstract name starts with a null byte, and has no file (unix(7)).
        None if address.family() == c::AF_UNIX && address.bytes[2] == 0 => {
            let name = address
                .bytes
                .map(|byte| if byte == 0 { b'@' } else { byte });
            claims::take(&name[2..address.length]);
        }
        _ => {}
    }
}

/// # Safety
/// The call must be sound.
pub(super) unsafe fn before_connect(arguments: Arguments) {
    // SAFETY: the caller guarantees the address.
    if let Some(peer) = unsafe { Address::of_call(arguments) }.and_then(|peer| peer.parse()) {
        crate::sys::redirect::check_peer(arguments[0] as c_int, peer);
        claim_port(peer.port(), claims::share);
        // The port that this socket is given may be the fixed port of a later test.
        allow_reuse(arguments[0] as c_int);
    }
}

fn claim_port(port: u16, claim: fn(&[u8])) {
    let mut name = [b' '; 10];
    write!(&mut name[..], "port {port}").expect("a port has at most five digits");
    claim(name.trim_ascii_end());
}
