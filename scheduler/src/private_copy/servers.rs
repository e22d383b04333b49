//! The servers that a test or a build script may not reach, because the user has not asked for this run.
//!
//! No copy covers a server's data. Today's tests may use it as they do under `cargo test`. But old code or another feature
//! may choose another database there, such as the developer's own, and a script that is not due may reset that.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader, ErrorKind};
use std::net::{SocketAddr, UdpSocket};
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};

use crate::private_folder::{CopyRequest, ServerAccess};

/// The sockets of the system's services for names and logs, which the C library uses unasked.
const SYSTEM_SOCKETS: [&str; 4] = ["/run/dbus", "/run/nscd", "/run/systemd", "/var/lib/sss"];
/// The ports of other machines from which a build script downloads.
const DOWNLOAD_PORTS: [u16; 3] = [22, 80, 443];
const SCCACHE_PORT: u16 = 4226;
const PROXY_VARIABLES: [&str; 3] = ["all_proxy", "http_proxy", "https_proxy"];
const PACKAGE_VARIABLE: &str = "CARGO_MANIFEST_DIR";
/// The state of a listening socket in the kernel's tables (proc_net(5)).
const LISTENING: &str = "0A";

/// The servers of this machine.
pub(super) struct Servers {
    /// In a step of a build, where only scripts are concerned: the directories of the packages that cargo has downloaded.
    downloads: Option<Vec<PathBuf>>,
}

impl Servers {
    pub(super) const ALL: Servers = Servers { downloads: None };

    /// Returns the servers that are closed to a run or a step, if any are.
    pub(super) fn closed_by(request: &CopyRequest) -> Option<Servers> {
        let is_download = |cache: &&PathBuf| cache.ends_with("registry") || cache.ends_with("git");
        let downloads = match request.servers {
            ServerAccess::Open | ServerAccess::ForProgram => return None,
            ServerAccess::Closed => None,
            ServerAccess::ClosedToScripts => {
                Some(request.caches.iter().filter(is_download).cloned().collect())
            }
        };
        Some(Servers { downloads })
    }

    /// Returns `true` if a process's connection by TCP may reach a program that is none of the run's `processes`.
    pub(super) fn have_address(
        &self,
        (process, processes): (i32, &BTreeSet<i32>),
        address: SocketAddr,
    ) -> bool {
        // Only an address of this machine can be bound.
        let is_remote = !address.ip().is_loopback() && UdpSocket::bind((address.ip(), 0)).is_err();
        let has_other_listener = || {
            let mut others = listeners(address.port());
            for own in [process].iter().chain(processes) {
                if others.is_empty() {
                    break;
                }
                others = &others - &sockets_of(*own);
            }
            // The run may have closed its own listener meanwhile.
            !others.is_empty() && !others.is_disjoint(&listeners(address.port()))
        };
        self.concern(process, Some((address.port(), is_remote)))
            && (is_remote || has_other_listener())
    }

    /// Returns `true` if one of the user's Unix sockets may lead to data.
    pub(super) fn have_path(&self, process: i32, socket: &Path) -> bool {
        // This makes no connection. It is refused if nobody listens, and fails in another way if the socket is for streams.
        let probe = UnixDatagram::unbound().and_then(|probe| probe.connect(socket));
        probe.is_err_and(|error| error.kind() != ErrorKind::ConnectionRefused)
            && !SYSTEM_SOCKETS.iter().any(|known| socket.starts_with(known))
            && self.concern(process, None)
    }

    /// Returns `false` for a download, and for cargo and the compiler, whose macros may check queries against a database.
    /// `peer` is the port, and whether that is on another machine.
    fn concern(&self, process: i32, peer: Option<(u16, bool)>) -> bool {
        let Some(downloads) = &self.downloads else {
            return true;
        };
        // Cargo gives `NUM_JOBS` only to a script, which may start its programs without any variable.
        let mut lineage =
            std::iter::successors(Some(process), |child| parent_of(*child)).map(variables_of);
        let Some(script) = lineage.find(|variables| {
            variables.contains_key("NUM_JOBS") && variables.contains_key(PACKAGE_VARIABLE)
        }) else {
            return false;
        };
        let is_download = |(port, is_remote): (u16, bool)| {
            let mut proxies = script
                .iter()
                .filter(|(name, _)| PROXY_VARIABLES.contains(&&*name.to_lowercase()));
            let is_proxy = |(_, url): (&String, &String)| {
                let is_local = ["localhost:", "127.0.0.1:", "[::1]:"]
                    .iter()
                    .any(|host| url.contains(host));
                is_local != is_remote && url.trim_end_matches('/').ends_with(&format!(":{port}"))
            };
            let is_usual = if is_remote {
                DOWNLOAD_PORTS.contains(&port)
            } else {
                port == SCCACHE_PORT
            };
            is_usual || proxies.any(is_proxy)
        };
        let package = Path::new(&script[PACKAGE_VARIABLE])
            .canonicalize()
            .unwrap_or_default();
        !peer.is_some_and(is_download)
            && !downloads.iter().any(|folder| package.starts_with(folder))
    }
}

fn parent_of(process: i32) -> Option<i32> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let parent = status.lines().find_map(|line| line.strip_prefix("PPid:"))?;
    parent.trim().parse().ok()
}

fn variables_of(process: i32) -> BTreeMap<String, String> {
    let bytes = fs::read(format!("/proc/{process}/environ")).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let pairs = text.split('\0').filter_map(|entry| entry.split_once('='));
    pairs
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

/// Returns the inodes of the sockets that a process has open.
fn sockets_of(process: i32) -> BTreeSet<u64> {
    let descriptors = fs::read_dir(format!("/proc/{process}/fd"))
        .into_iter()
        .flatten()
        .flatten();
    let inode = |descriptor: fs::DirEntry| {
        let name = descriptor.path().read_link().ok()?;
        name.to_str()?
            .strip_prefix("socket:[")?
            .strip_suffix(']')?
            .parse()
            .ok()
    };
    descriptors.filter_map(inode).collect()
}

/// Returns the inodes of the sockets that listen on a port.
fn listeners(port: u16) -> BTreeSet<u64> {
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
    let all = tables.into_iter().flatten().flat_map(of_table);
    all.filter_map(|(own, inode)| (own == port).then_some(inode))
        .collect()
}
