//! The calls that give a socket its addresses.

use std::net::SocketAddr;

use super::{output, process, time};
use crate::execution::with;
use crate::shared::Seen;
use crate::sys::linux::c::{self, c_int};
use crate::sys::linux::kernel::{self, Arguments, Errno, Result};
use crate::sys::linux::network::{self, Address, allow_reuse, is_stream};

/// The longest backlog that a test is taken to fill on purpose.
const SHORT_BACKLOG: c_int = 8;

pub(super) unsafe fn bind(arguments: Arguments) -> Result {
    let socket = arguments[0] as c_int;
    // SAFETY: the caller guarantees the call.
    let address = unsafe { Address::of_call(arguments) };
    let port = address.as_ref().and_then(Address::port);
    let result =
        if port == Some(0) && address.is_some_and(|address| bind_reserved_port(socket, address)) {
            Ok(0)
        } else {
            // SAFETY: the caller guarantees the call.
            unsafe { kernel::call(c::SYS_bind, arguments) }
        };

    with(|execution, _| {
        let bound_ports = &mut execution.outside.bound_ports;
        if result.is_ok() {
            bound_ports.extend(network::local_address(socket).map(|address| address.port()));
        } else if result == Err(Errno(c::EADDRINUSE))
            && port.is_some_and(|port| !bound_ports.contains(&port))
        {
            execution.saw(Seen::TAKEN_PORT);
        }
    });
    result
}

/// Returns `true` if a socket could be bound to a port that another one receives on.
fn shares_ports(socket: c_int) -> bool {
    kernel::socket_option(socket, c::SO_REUSEPORT) == Some(1)
        || (!is_stream(socket) && kernel::socket_option(socket, c::SO_REUSEADDR) == Some(1))
}

/// Binds the next port of the search's series. Returns `false` if the kernel must pick one.
fn bind_reserved_port(socket: c_int, mut address: Address) -> bool {
    let port = with(|execution, _| execution.outside.ports.take()).flatten();
    let Some(port) = port.filter(|_| !shares_ports(socket)) else {
        return false;
    };
    address.set_port(port);
    // The last execution has left the port in `TIME_WAIT`.
    allow_reuse(socket);
    let arguments = [
        socket as usize,
        address.bytes.as_ptr() as usize,
        address.length,
    ];
    // SAFETY: the kernel only reads the address.
    unsafe { kernel::call(c::SYS_bind, arguments) }.is_ok()
}

pub(super) unsafe fn listen([socket, backlog, ..]: Arguments) -> Result {
    let address = network::local_address(socket as c_int);
    // A schedule may run all clients before the server accepts one. Those beyond the backlog would
    // try again after a real second. The kernel caps the number (listen(2)).
    let backlog = if address.is_some() && backlog as c_int > SHORT_BACKLOG {
        c_int::MAX as usize
    } else {
        backlog
    };
    // SAFETY: the call takes no pointer.
    unsafe { kernel::call(c::SYS_listen, [socket, backlog]) }?;
    if let Some(address) = network::local_address(socket as c_int) {
        with(|execution, _| execution.outside.listeners.push(address));
    }
    Ok(0)
}

pub(super) unsafe fn connect(arguments: Arguments) -> Result {
    let socket = arguments[0] as c_int;
    if !is_stream(socket) {
        // SAFETY: the caller guarantees the call.
        return unsafe { kernel::call(c::SYS_connect, arguments) };
    }
    let blocks = kernel::is_blocking(socket);
    let deadline_ns = output::deadline_of(socket);
    let result = process::retry(|| {
        // SAFETY: the caller guarantees the call.
        let result = unsafe { kernel::call_nonblocking(&[socket], c::SYS_connect, arguments) };
        // No event tells that the backlog of a Unix socket has room again.
        let waits = blocks && result == Err(Errno(c::EAGAIN));
        (!waits || time::has_passed(deadline_ns)).then_some(result)
    });
    if !matches!(result, Ok(_) | Err(Errno(c::EINPROGRESS))) {
        return result;
    }

    // SAFETY: the kernel has read it too.
    let peer = unsafe { Address::of_call(arguments) }.and_then(|address| address.parse());
    track_connection(socket, peer);
    if result.is_ok() || !blocks {
        return result;
    }
    while !kernel::is_ready(kernel::writable(socket)) {
        match output::wait_for_room(socket, deadline_ns) {
            Err(Errno(c::EAGAIN)) => return result,
            other => other?,
        }
    }
    // SAFETY: as above. A second call gives the outcome of the first.
    unsafe { kernel::call(c::SYS_connect, arguments) }
}

/// Notes a connection that takes real time, because its peer is another process or has no room for it.
fn track_connection(socket: c_int, peer: Option<SocketAddr>) {
    with(|execution, _| {
        if let Some(peer) = peer {
            if !kernel::is_ready(kernel::writable(socket)) {
                execution.drain_loopback();
            }
            let mut listeners = execution.outside.listeners.iter();
            if listeners.any(|listener| reaches(socket, peer, *listener)) {
                if !kernel::is_ready(kernel::writable(socket)) {
                    execution.outside.queued_connections.push(socket);
                }
                return;
            }
        }
        if network::expects_input(socket) {
            execution.outside.remote_connections.push(socket);
            execution.meet_other_process();
        }
    });
}

fn reaches(socket: c_int, peer: SocketAddr, listener: SocketAddr) -> bool {
    peer.port() == listener.port()
        && (peer.ip().is_loopback()
            || peer.ip().is_unspecified()
            || network::local_address(socket).is_some_and(|local| local.ip() == peer.ip()))
}
