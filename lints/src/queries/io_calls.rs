//! Recognises calls that do file or network I/O. The I/O libraries have no model, so a call is
//! judged by its name, and by the type of its receiver or the calls that produced it.

use interlock_source::internal::{CallGraph, NodeFacts, derivation};
use interlock_source::{Call, Node, Point, PointKind, Trees, Workspace};

use crate::queries::polled::is_timeout;

/// Parts of the paths of library items, and the target that each stands for.
const PATHS: [(&str, IoTarget); 17] = [
    ("::io::DuplexStream", IoTarget::Peer),
    ("ReadHalf", IoTarget::Peer),
    ("WriteHalf", IoTarget::Peer),
    ("::fs::", IoTarget::File),
    ("tempfile::", IoTarget::File),
    ("::net::Tcp", IoTarget::Peer),
    ("::net::tcp", IoTarget::Peer),
    ("::net::Udp", IoTarget::Peer),
    ("::net::Unix", IoTarget::Peer),
    ("::process::Child", IoTarget::Peer),
    ("::codec::Framed", IoTarget::Peer),
    ("reqwest::", IoTarget::Peer),
    ("tungstenite::", IoTarget::Peer),
    ("::fmt::", IoTarget::Other),
    ("::io::Cursor", IoTarget::Other),
    ("::io::std", IoTarget::Other),
    ("::io::Std", IoTarget::Other),
];

/// The thing that an I/O call reads or writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IoTarget {
    File,
    /// A socket or pipe, whose other end decides how long a call takes.
    Peer,
    /// Memory or the terminal.
    Other,
    Unknown,
}

/// Returns the call at a point if it runs no code of the workspace.
pub(crate) fn library_call(point: &Point) -> Option<&Call> {
    match &point.kind {
        PointKind::Call(call) => Some(call).filter(|call| call.targets.is_empty()),
        _ => None,
    }
}

/// Returns the target that the paths of a call and of its receiver's sources show.
pub(crate) fn known_io_target(call: Node<'_>) -> Option<IoTarget> {
    let mut paths = derivation(call).filter_map(Node::path);
    paths.find_map(io_target_of_path)
}

/// Returns the target of a call. If no path shows it, the types of its receiver's sources decide. A
/// generic reader or writer counts as a socket in a file that uses sockets.
pub(crate) fn io_target(workspace: &Workspace, call: Node<'_>) -> IoTarget {
    let types = derivation(call)
        .skip(1)
        .flat_map(|source| source.ty().walk());
    let near = workspace
        .bodies()
        .iter()
        .filter(|body| body.span.file == call.span().file && !body.is_test);
    let paths_nearby = near
        .flat_map(|body| &body.points)
        .filter_map(|point| library_call(point)?.path);
    known_io_target(call)
        .or_else(|| types.filter_map(|ty| ty.path()).find_map(io_target_of_path))
        .or_else(|| {
            paths_nearby
                .filter_map(|path| io_target_of_path(&path))
                .find(|target| *target == IoTarget::Peer)
        })
        .unwrap_or(IoTarget::Unknown)
}

fn io_target_of_path(path: &str) -> Option<IoTarget> {
    PATHS
        .iter()
        .find(|(part, _)| path.contains(part))
        .map(|(_, target)| *target)
}

/// Returns `true` if the file of `node` calls one of these library functions outside tests.
/// Settings are not followed to their objects, so one that is made nearby counts.
pub(crate) fn is_set_nearby(trees: &Trees<'_>, node: Node<'_>, setters: &[&str]) -> bool {
    let sites = setters
        .iter()
        .flat_map(|name| CallGraph::of(trees.workspace()).external_calls(name));
    let near = sites.filter(|site| site.caller.span.file == node.span().file);
    let mut calls = near.filter_map(|site| trees.at(site.caller.id, site.point));
    // `timeout(limit, future)` limits one future, and sets nothing.
    calls.any(|call| {
        !is_timeout(call)
            && call
                .args()
                .all(|value| !matches!(value.name(), "false" | "None"))
    })
}
