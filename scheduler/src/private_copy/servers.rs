//! The servers that a test may not reach from the tool's temporary copy of a workspace.
//!
//! No copy covers a server's data. Today's tests may use it as they do under `cargo test`. But old code, or a copy whose
//! settings differ in any way, may choose another database there, such as the developer's own.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;

/// The sockets of the system's services for names and logs, which the C library uses unasked.
const SYSTEM_SOCKETS: [&str; 5] = [
    "/dev/log",
    "/run/dbus",
    "/run/nscd",
    "/run/systemd",
    "/var/lib/sss",
];
/// The state of a listening socket in the kernel's tables (proc_net(5)).
const LISTENING: &str = "0A";

/// The servers of this machine.
pub(super) struct Servers {
    /// The sockets that listened before the test began, each as its port and inode.
    listeners: BTreeSet<(u16, u64)>,
}

impl Servers {
    pub(super) fn running() -> Servers {
        Servers {
            listeners: listeners(),
        }
    }

    /// Returns `true` if a connection by TCP may reach a program that the test has not started.
    pub(super) fn have_address(&self, address: SocketAddr) -> bool {
        let has_port = |(port, _): &(u16, u64)| *port == address.port();
        // Only an address of this machine can be bound.
        let is_remote = !address.ip().is_loopback() && UdpSocket::bind((address.ip(), 0)).is_err();
        // The listener may have been that of another test, which has ended since.
        is_remote
            || (self.listeners.iter().any(has_port)
                && self.listeners.intersection(&listeners()).any(has_port))
    }

    /// Returns `true` if one of the user's Unix sockets may lead to data.
    pub(super) fn have_path(socket: &Path) -> bool {
        !SYSTEM_SOCKETS.iter().any(|known| socket.starts_with(known))
    }
}

fn listeners() -> BTreeSet<(u16, u64)> {
    let listener = |line: String| {
        let columns = Vec::from_iter(line.split_whitespace());
        let (_, port) = columns.get(1)?.rsplit_once(':')?;
        let socket = (
            u16::from_str_radix(port, 16).ok()?,
            columns.get(9)?.parse().ok()?,
        );
        (columns[3] == LISTENING).then_some(socket)
    };
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(File::open);
    // The listeners come first, and the closed connections of a search are many.
    let of_table = |table| {
        BufReader::new(table)
            .lines()
            .skip(1)
            .map_while(|line| listener(line.ok()?))
    };
    tables.into_iter().flatten().flat_map(of_table).collect()
}
