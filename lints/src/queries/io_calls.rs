//! Recognises calls that do file or network I/O. The I/O libraries have no model, so a call is
//! judged by its name and by the calls that produced its receiver.

use interlock_source::{Call, Node, NodeKind, Point, PointKind, Workspace};

/// Parts of the paths of library items, and the medium that each stands for.
const PATHS: [(&str, Medium); 13] = [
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

/// Names of types that are connected to another process.
const PEER_TYPES: [&str; 8] = [
    "ChildStd",
    "DuplexStream",
    "ReadHalf",
    "TcpListener",
    "TcpStream",
    "UdpSocket",
    "UnixStream",
    "WriteHalf",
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
    paths.find_map(|path| {
        let known = PATHS.iter().find(|(part, _)| path.contains(part));
        known.map(|(_, medium)| *medium)
    })
}

/// Returns the medium of a call. If no path shows it, the types that its source file names decide.
pub(crate) fn medium(workspace: &Workspace, call: Node<'_>) -> Medium {
    known_medium(call).unwrap_or_else(|| {
        let text = workspace.file(call.span().file).text();
        let has_peer = PEER_TYPES.iter().any(|name| text.contains(name));
        match (has_peer, text.contains("File>")) {
            (true, false) => Medium::Peer,
            (false, true) => Medium::File,
            _ => Medium::Unknown,
        }
    })
}

/// Returns `true` if a name starts with one of the verbs as a whole word.
pub(crate) fn has_verb(name: &str, verbs: &[&str]) -> bool {
    verbs.contains(&name.split('_').next().unwrap_or(name))
}

/// Returns the function, closure or async block that evaluates a node.
pub(crate) fn scope_of(node: Node<'_>) -> Node<'_> {
    let scope = node.ancestors().find(|outer| outer.starts().is_some());
    scope.unwrap_or(node)
}
