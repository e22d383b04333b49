//! Recognises calls that do file or network I/O. The I/O libraries have no model, so a call is
//! judged by its name, and by the type of its receiver or the calls that produced it.

use interlock_source::internal::{CallGraph, NodeFacts};
use interlock_source::{Call, Node, NodeKind, Point, PointKind, Trees, Workspace};

use crate::queries::polled::is_timeout;

/// Parts of the paths of library items, and the medium that each stands for.
const PATHS: [(&str, Medium); 16] = [
    ("::io::DuplexStream", Medium::Peer),
    ("ReadHalf", Medium::Peer),
    ("WriteHalf", Medium::Peer),
    ("::fs::", Medium::File),
    ("tempfile::", Medium::File),
    ("::net::Tcp", Medium::Peer),
    ("::net::tcp", Medium::Peer),
    ("::net::Udp", Medium::Peer),
    ("::net::Unix", Medium::Peer),
    ("::process::Child", Medium::Peer),
    ("::codec::Framed", Medium::Peer),
    ("reqwest::", Medium::Peer),
    ("tungstenite::", Medium::Peer),
    ("::io::Cursor", Medium::Other),
    ("::io::std", Medium::Other),
    ("::io::Std", Medium::Other),
];

/// The thing that an I/O call reads or writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Medium {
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

/// Returns an expression and those that its value is derived from, nearest first.
pub(crate) fn lineage(value: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    std::iter::successors(Some(value), |node| match node.kind() {
        NodeKind::Variable => node.definition(),
        NodeKind::Call if node.name() == "with_capacity" => node.last_child(),
        NodeKind::Await
        | NodeKind::Call
        | NodeKind::Field
        | NodeKind::Index
        | NodeKind::Match
        | NodeKind::MethodCall
        | NodeKind::Try => node.child(0),
        _ => None,
    })
}

/// Returns the medium that the paths of a call and of its receiver's sources show.
pub(crate) fn known_medium(call: Node<'_>) -> Option<Medium> {
    let mut paths = lineage(call).filter_map(Node::path);
    paths.find_map(medium_of_path)
}

/// Returns the medium of a call. If no path shows it, the types of its receiver's sources decide. A
/// generic reader or writer counts as a socket in a file that uses sockets.
pub(crate) fn medium(workspace: &Workspace, call: Node<'_>) -> Medium {
    let types = lineage(call).skip(1).flat_map(|source| source.ty().walk());
    let near = workspace
        .bodies()
        .iter()
        .filter(|body| body.span.file == call.span().file && !body.is_test);
    let paths_nearby = near
        .flat_map(|body| &body.points)
        .filter_map(|point| library_call(point)?.path);
    known_medium(call)
        .or_else(|| types.filter_map(|ty| ty.path()).find_map(medium_of_path))
        .or_else(|| {
            paths_nearby
                .filter_map(|path| medium_of_path(&path))
                .find(|medium| *medium == Medium::Peer)
        })
        .unwrap_or(Medium::Unknown)
}

fn medium_of_path(path: &str) -> Option<Medium> {
    PATHS
        .iter()
        .find(|(part, _)| path.contains(part))
        .map(|(_, medium)| *medium)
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

/// Returns `true` if a name starts with one of the verbs as a whole word.
pub(crate) fn has_verb(name: &str, verbs: &[&str]) -> bool {
    verbs.contains(&name.split('_').next().unwrap_or(name))
}
