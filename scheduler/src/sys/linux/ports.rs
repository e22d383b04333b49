//! The ports that a test gets when it binds port 0.
//!
//! The kernel would pick new ones in each execution. Maps of addresses would then have another order
//! in a replay. And since a port stays in `TIME_WAIT` for a minute, a search would use up all of them.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::OnceLock;

use crate::random::mix;

/// The number of searches that can have ports of their own at one time.
const N_SERIES: u16 = 211;
/// The distance between two ports of a series. Linux prefers every other port for `connect`, so
/// those are left out.
const STRIDE: u16 = 2 * N_SERIES;

/// The series of this process.
static RESERVED: OnceLock<Ports> = OnceLock::new();

/// A series of ephemeral ports. The default one is empty.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ports {
    next: u16,
    end: u16,
}

impl Ports {
    /// Reserves a series until this process ends. A test gets the same one whenever that is free.
    pub(crate) fn reserve(test: &str) -> Option<Ports> {
        let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok()?;
        let mut limits = range.split_whitespace().flat_map(str::parse::<u16>);
        let start = limits.next()?;
        let end = limits.next()?;

        let hash = test.bytes().fold(0, |hash, byte| mix(hash, byte.into()));
        let preferred = (hash % u64::from(N_SERIES)) as u16;
        for series in (preferred..N_SERIES).chain(0..preferred) {
            // An abstract name belongs to the network namespace, as the ports do (unix(7)).
            let name = SocketAddr::from_abstract_name(format!("interlock-ports-{series}")).ok()?;
            if let Ok(reservation) = UnixDatagram::bind_addr(&name) {
                std::mem::forget(reservation);
                let next = start.saturating_add(2 * series + 1);
                return Some(*RESERVED.get_or_init(|| Ports { next, end }));
            }
        }
        None
    }

    /// Returns `true` for a port that no other search hands out.
    pub(crate) fn is_reserved(port: u16) -> bool {
        RESERVED.get().is_some_and(|own| {
            (own.next..own.end).contains(&port) && (port - own.next).is_multiple_of(STRIDE)
        })
    }

    pub(crate) fn take(&mut self) -> Option<u16> {
        let port = self.next;
        self.next = port.saturating_add(STRIDE);
        (port < self.end).then_some(port)
    }
}
