//! The calls that can fail on a listener or a TCP connection of the test, and the reset of a connection.

use super::c::{self, c_int, c_long};
use crate::execution::Execution;
use crate::faults::Operation;
use crate::sys::linux::{kernel, network};

/// Returns the fault that can be injected into a call whose first argument is `socket`.
pub(super) fn operation(execution: &Execution, number: c_long, socket: c_int) -> Option<Operation> {
    match number {
        c::SYS_accept | c::SYS_accept4 => {
            (kernel::socket_option(socket, c::SO_ACCEPTCONN)? == 1).then_some(Operation::Accept)
        }
        c::SYS_read | c::SYS_readv | c::SYS_recvfrom | c::SYS_recvmsg => {
            is_connected_to_test(execution, socket).then_some(Operation::Reset)
        }
        _ => (is_write(number) && is_connected_to_test(execution, socket))
            .then_some(Operation::Reset),
    }
}

pub(super) fn is_write(number: c_long) -> bool {
    matches!(
        number,
        c::SYS_write | c::SYS_writev | c::SYS_sendto | c::SYS_sendmsg
    )
}

/// Returns the fault that a call makes up for.
pub(super) fn retried_by(number: c_long) -> Option<Operation> {
    match number {
        c::SYS_accept | c::SYS_accept4 => Some(Operation::Accept),
        c::SYS_connect => Some(Operation::Reset),
        _ => None,
    }
}

/// Resets a connection at both ends, as a firewall between them may. The caller reports the error of
/// this end, after which reads give the end of the stream, and writes `EPIPE`.
pub(super) fn reset(socket: c_int) {
    // An address of the family `AF_UNSPEC`, which is 0, dissolves a connection (connect(2)).
    let address = [0_u8; 16];
    let descriptor = socket as usize;
    // SAFETY: the kernel only reads the address.
    unsafe {
        let arguments = [descriptor, address.as_ptr() as usize, address.len()];
        let _ = kernel::call(c::SYS_connect, arguments);
        // This fails with `ENOTCONN`, but has its effect: without it, reads would give that error.
        let _ = kernel::call(c::SYS_shutdown, [descriptor, c::SHUT_RDWR as usize]);
    }
    // Reading the pending error clears it (socket(7)).
    kernel::socket_option(socket, c::SO_ERROR);
}

fn is_connected_to_test(execution: &Execution, socket: c_int) -> bool {
    let listeners = &execution.outside.listeners;
    if listeners.is_empty() || !network::is_stream(socket) {
        return false;
    }
    let Some([local, peer]) = network::ends(socket) else {
        return false;
    };
    let ports = [local.port(), peer.port()];
    (peer.ip().is_loopback() || peer.ip() == local.ip())
        && listeners
            .iter()
            .any(|listener| ports.contains(&listener.port()))
}
