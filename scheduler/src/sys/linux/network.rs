//! The state of sockets, and the delivery of the packets that the kernel still holds.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::os::fd::AsRawFd;

use super::c::{self, c_int};
use super::kernel::{self, Arguments, Errno};
use super::memory::check_readable;

/// The states of a TCP socket, from `netinet/tcp.h`.
const ESTABLISHED: u8 = 1;
const SYN_SENT: u8 = 2;
const FIN_WAIT1: u8 = 4;
const FIN_WAIT2: u8 = 5;

/// The number of packets that can follow from one another: those of a handshake.
const N_HOPS: usize = 3;
/// The real time after which a packet on the loopback interface counts as lost.
const LOOPBACK_WAIT_MS: c_int = 1_000;

/// The size of `sockaddr_storage`.
const ADDRESS_BYTES_MAX: usize = 128;

/// A copy of a `sockaddr`, followed by a null byte.
pub(crate) struct Address {
    pub(crate) bytes: [u8; ADDRESS_BYTES_MAX + 1],
    pub(crate) length: usize,
}

impl Address {
    pub(crate) const EMPTY: Address = Address {
        bytes: [0; ADDRESS_BYTES_MAX + 1],
        length: 0,
    };

    /// Copies the address of `bind` or `connect`, unless it is empty or the kernel would refuse it.
    ///
    /// # Safety
    /// The call must be sound.
    pub(crate) unsafe fn of_call([_, start, length, ..]: Arguments) -> Option<Address> {
        let length = length as u32 as usize;
        if !(3..=ADDRESS_BYTES_MAX).contains(&length) {
            return None;
        }
        check_readable(start).ok()?;
        check_readable(start + length - 1).ok()?;
        let mut bytes = [0; ADDRESS_BYTES_MAX + 1];
        // SAFETY: the memory is readable, and fits.
        unsafe { bytes.as_mut_ptr().copy_from(start as *const u8, length) };
        Some(Address { bytes, length })
    }

    pub(crate) fn family(&self) -> c_int {
        u16::from_ne_bytes([self.bytes[0], self.bytes[1]]).into()
    }

    pub(crate) fn port(&self) -> Option<u16> {
        self.parse().map(|address| address.port())
    }

    /// Reads a `sockaddr_in` or `sockaddr_in6` (ip(7), ipv6(7)).
    pub(crate) fn parse(&self) -> Option<SocketAddr> {
        let bytes = &self.bytes;
        let host = match self.family() {
            c::AF_INET => IpAddr::from(*bytes[4..].first_chunk::<4>()?),
            c::AF_INET6 => IpAddr::from(*bytes[8..].first_chunk::<16>()?).to_canonical(),
            _ => return None,
        };
        let port = u16::from_be_bytes([bytes[2], bytes[3]]);
        Some(SocketAddr::new(host, port))
    }

    pub(crate) fn set_port(&mut self, port: u16) {
        self.bytes[2..4].copy_from_slice(&port.to_be_bytes());
    }
}

/// The words of a `tcp_info` (`linux/tcp.h`). Those that an older kernel lacks are zero.
struct TcpInfo([u32; 58]);

impl TcpInfo {
    const SEGMENT_SIZE_IDX: usize = 4;
    const SEND_WINDOW_IDX: usize = 57;

    fn of(socket: c_int) -> Option<TcpInfo> {
        // SAFETY: any bytes are valid integers.
        unsafe { kernel::read_socket_option(socket, c::IPPROTO_TCP, c::TCP_INFO) }.map(TcpInfo)
    }

    fn state(&self) -> u8 {
        self.0[0].to_ne_bytes()[0]
    }
}

pub(crate) fn local_address(socket: c_int) -> Option<SocketAddr> {
    address_by(c::getsockname, socket)
}

/// Returns the local and the remote address of a connection.
pub(crate) fn ends(socket: c_int) -> Option<[SocketAddr; 2]> {
    Some([local_address(socket)?, address_by(c::getpeername, socket)?])
}

fn address_by(
    get: unsafe extern "C" fn(c_int, *mut c::sockaddr, *mut c::socklen_t) -> c_int,
    socket: c_int,
) -> Option<SocketAddr> {
    let mut bytes = [0; ADDRESS_BYTES_MAX + 1];
    let mut size = ADDRESS_BYTES_MAX as c::socklen_t;
    // SAFETY: both pointers are to local variables. After a failure, the family stays unspecified.
    unsafe { get(socket, bytes.as_mut_ptr().cast(), &raw mut size) };
    let length = size as usize;
    Address { bytes, length }.parse()
}

pub(crate) fn is_stream(socket: c_int) -> bool {
    kernel::socket_option(socket, c::SO_TYPE) == Some(c::SOCK_STREAM)
}

pub(crate) fn receives_datagrams(socket: c_int) -> bool {
    kernel::socket_option(socket, c::SO_TYPE).is_some_and(|kind| kind != c::SOCK_STREAM)
}

/// Returns `true` if a socket listens, or takes datagrams from anyone.
pub(crate) fn takes_clients(socket: c_int) -> bool {
    kernel::socket_option(socket, c::SO_ACCEPTCONN) == Some(1)
        || (receives_datagrams(socket) && ends(socket).is_none())
}

/// Sets `SO_REUSEADDR` on a stream socket. Datagram sockets with that option would share a port.
pub(crate) fn allow_reuse(socket: c_int) {
    let errno = Errno::last();
    if is_stream(socket) {
        set_option(socket, c::SOL_SOCKET, c::SO_REUSEADDR, 1);
    }
    errno.set_last();
}

/// Returns the process that has made the other end of a Unix socket (unix(7)).
fn peer_process(socket: c_int) -> Option<u32> {
    // SAFETY: any bytes are valid integers.
    let [process, _user, _group]: [u32; 3] =
        unsafe { kernel::read_socket_option(socket, c::SOL_SOCKET, c::SO_PEERCRED) }?;
    Some(process)
}

/// Sets an integer option, if the socket has it.
fn set_option(socket: c_int, level: c_int, name: c_int, value: c_int) {
    let size = size_of::<c_int>() as c::socklen_t;
    // SAFETY: the pointer is to a local variable of this size.
    unsafe { c::setsockopt(socket, level, name, (&raw const value).cast(), size) };
}

/// Returns `true` if a descriptor is a socket whose peer may still send something.
pub(crate) fn expects_input(socket: c_int) -> bool {
    match TcpInfo::of(socket) {
        Some(info) => matches!(info.state(), ESTABLISHED | SYN_SENT | FIN_WAIT1 | FIN_WAIT2),
        None => peer_process(socket).is_some_and(|peer| peer != std::process::id()),
    }
}

/// Returns `true` if the kernel holds back data that was written to a TCP socket.
pub(crate) fn has_unsent_data(socket: c_int) -> bool {
    let mut n_bytes: c_int = 0;
    // SAFETY: the request writes one integer, or fails if this is no TCP socket.
    unsafe { c::ioctl(socket, c::SIOCOUTQNSD, &raw mut n_bytes) };
    n_bytes > 0
}

/// Returns `true` if the peer of a socket has room for a whole segment.
pub(crate) fn has_open_window(socket: c_int) -> bool {
    TcpInfo::of(socket).is_some_and(|TcpInfo(words)| {
        words[TcpInfo::SEND_WINDOW_IDX] >= words[TcpInfo::SEGMENT_SIZE_IDX]
    })
}

/// Sends the data that Nagle's algorithm holds back. Setting `TCP_NODELAY` does that (tcp(7)).
pub(crate) fn push(socket: c_int) {
    // SAFETY: any bytes are a valid integer.
    let before = unsafe { kernel::read_socket_option(socket, c::IPPROTO_TCP, c::TCP_NODELAY) };
    if let Some(before) = before {
        set_option(socket, c::IPPROTO_TCP, c::TCP_NODELAY, 1);
        set_option(socket, c::IPPROTO_TCP, c::TCP_NODELAY, before);
    }
}

/// Sends a socket's delayed acknowledgement.
pub(crate) fn acknowledge(socket: c_int) {
    set_option(socket, c::IPPROTO_TCP, c::TCP_QUICKACK, 1);
}

/// Waits until the packets that this processor has sent over the loopback interface have arrived.
/// They mostly do within the call that sends them, but a busy kernel leaves them to a thread of its
/// own. The queue keeps their order, so a later datagram arrives after them. Returns `None` if there
/// is no way to tell.
pub(crate) fn drain_loopback() -> Option<()> {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).ok()?;
    let address = socket.local_addr().ok()?;
    let mut requests = [kernel::readable(socket.as_raw_fd())];
    for _ in 0..N_HOPS {
        socket.send_to(&[], address).ok()?;
        if kernel::poll(&mut requests, LOOPBACK_WAIT_MS) <= 0 {
            return None;
        }
        socket.recv(&mut []).ok()?;
    }
    Some(())
}
