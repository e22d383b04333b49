//! `guard-held-over-io`: a guard is held while a socket waits for its peer, and other code needs
//! the lock.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::NodeFacts;
use interlock_source::{
    Acquisition, Body, BodyId, Held, LockClass, LockFamily, Node, NodeKind, Point, PointKind, Span,
    Trees,
};

use crate::findings::context::exclusive_on_either_side;
use crate::findings::finding::place;
use crate::queries::io_calls::{
    Medium, is_set_nearby, known_medium, library_call, lineage, medium,
};
use crate::queries::opponents::{Opponent, Opponents, Party};
use crate::queries::routes::Routes;
use crate::{Certainty, Finding, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A guard held, directly or through calls, while a socket, pipe or HTTP request waits for its
    /// peer without a timeout, and other code needs the lock for something else. A lock around the
    /// socket itself is reported only if code that only listens keeps others out.
    ///
    /// ## Why it matters
    /// One slow or silent peer stops every user of the lock.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::{io::Write, net::TcpStream, sync::Mutex};
    /// pub struct Hub { peers: Mutex<Vec<TcpStream>> }
    /// impl Hub {
    ///     pub fn join(&self, peer: TcpStream) { self.peers.lock().unwrap().push(peer); }
    ///     pub fn tell(&self, text: &[u8]) -> std::io::Result<()> {
    ///         for peer in self.peers.lock().unwrap().iter_mut() {
    ///             peer.write_all(text)?;
    ///                //^^^ `example::Hub::peers` is held while `write_all` waits for a peer
    ///         }
    ///         Ok(())
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use std::{io::Write, net::TcpStream, sync::Mutex};
    /// pub fn tell(peer: &Mutex<TcpStream>, text: &[u8]) -> std::io::Result<()> {
    ///     peer.lock().unwrap().write_all(text)
    /// }
    /// ```
    ///
    /// ## Limits
    /// File I/O is not reported. A socket's own timeout counts if the same source file sets it.
    pub(crate) static LINT = {
        id: "guard-held-over-io",
        level: Level::Allow,
        summary: "a guard is held while I/O waits for a peer",
        subject: Subject::ANY_LOCK,
    }
}

/// Calls that limit the waits of a socket or HTTP client.
const LIMITS: [&str; 4] = [
    "set_nonblocking",
    "set_read_timeout",
    "set_write_timeout",
    "timeout",
];

/// Methods that reach the elements of a collection.
const LOOKUPS: [&str; 6] = ["get", "get_mut", "iter", "iter_mut", "values", "values_mut"];

/// Methods that add to a collection.
const ADDERS: [&str; 4] = ["entry", "insert", "push", "push_back"];

/// The direction of an I/O call.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Io {
    Read,
    Write,
    Connect,
    Close,
}

/// A call whose name suggests I/O.
#[derive(Clone, Copy)]
struct Event<'w> {
    body: &'w Body,
    point: &'w Point,
    name: &'static str,
    io: Io,
}

/// An event that happens under a guard, at or through a call of the guard's holder.
struct Site<'w> {
    body: &'w Body,
    point: &'w Point,
    held: &'w Held,
    event: usize,
}

/// The kinds of I/O that each body does while it holds a lock.
type Uses<'w> = BTreeMap<(&'w LockClass, BodyId), BTreeSet<Io>>;

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let workspace = context.workspace;
    let events: Vec<Event<'_>> = context.production_points().filter_map(event).collect();
    let bodies = events.iter().map(|event| event.body.id);
    let routes = Routes::to(workspace, bodies, |_, point| !is_bounded(point));
    let sites = sites(context, &events, &routes);

    let mut uses = Uses::new();
    for site in &sites {
        let key = (&site.held.acquisition.lock.class, site.body.id);
        uses.entry(key).or_default().insert(events[site.event].io);
    }

    let (trees, opponents) = (workspace.trees(), Opponents::of(workspace));
    let mut reported = BTreeSet::new();
    for site in &sites {
        let (event, lock) = (events[site.event], &site.held.acquisition);
        if reported.contains(&lock.span) || is_bounded(site.point) || !waits(&trees, event) {
            continue;
        }

        let is_own = guards_socket(&trees, &routes, site, event);
        let ours = &uses[&(&lock.lock.class, site.body.id)];
        let listens = ours.contains(&Io::Read) && !ours.contains(&Io::Write);
        let competes = |body: &Body, wanted: &Acquisition| {
            let is_kept_out = match uses.get(&(&wanted.lock.class, body.id)) {
                Some(theirs) => listens && !theirs.contains(&Io::Read),
                None => listens || !is_own,
            };
            exclusive_on_either_side(lock, wanted) && is_kept_out
        };
        let holder = (site.body, site.point.span, &site.point.held[..]);
        let (opponent, shared_name) = match opponents.of_guard_among(holder, lock, competes) {
            named @ (Opponent::Surely(Some(_)) | Opponent::Perhaps(Some(_))) => (named, None),
            _ => match namesake(context, site, competes) {
                Some(party) => (
                    Opponent::Perhaps(Some(party)),
                    Some(lock.lock.class.to_string()),
                ),
                None => continue,
            },
        };

        let (class, name) = (&lock.lock.class, event.name);
        let message = format!("`{class}` is held while `{name}` waits for a peer without limit");
        let primary = place(site.point.span, &site.body.item);
        let finding = Finding::new(&LINT, Certainty::Derived, primary, message)
            .because(place(lock.span, &site.body.item), "the lock is taken here")
            .through_held(site.held)
            .through(&routes.chain(site.body, site.point, site.event))
            .because(
                place(event.point.span, &event.body.item),
                format!("`{name}` waits here"),
            )
            .with_help("release the guard before the I/O, or give the I/O a timeout")
            .by_name(
                shared_name
                    .as_deref()
                    .and_then(|class| class.rsplit("::").next()),
                "is the same lock in the other function",
            )
            .about([class])
            .capped(Level::Warn, "the wait ends when the peer acts");
        reported.insert(lock.span);
        findings.extend(finding.against(opponent, "waits for the lock until the peer acts"));
    }
}

fn event<'w>((body, point): (&'w Body, &'w Point)) -> Option<Event<'w>> {
    let call = library_call(point)?;
    let name = call.name.as_str();
    let io = match name {
        "accept" | "next_line" | "peek" | "read" | "read_buf" | "read_exact" | "read_line"
        | "read_to_end" | "read_to_string" | "read_until" | "recv_from" | "next" | "recv"
        | "wait" => Io::Read,
        "write" | "write_all" | "write_all_buf" | "write_buf" | "send" | "send_to" => Io::Write,
        "connect" | "connect_async" => Io::Connect,
        "close" | "kill" | "shutdown" => Io::Close,
        "get"
            if matches!(
                call.path?.as_str(),
                "reqwest::get" | "reqwest::blocking::get"
            ) =>
        {
            Io::Write
        }
        _ if name.starts_with("read_u") => Io::Read,
        _ if name.starts_with("write_u") => Io::Write,
        _ => return None,
    };
    let is_channel_or_iterator = call.path.is_some_and(|path| {
        let parts = ["Barrier", "Sender", "Receiver", "Iter", "Condvar"];
        parts.iter().any(|part| path.contains(part))
    });
    (!is_channel_or_iterator).then_some(Event {
        body,
        point,
        name,
        io,
    })
}

fn is_bounded(point: &Point) -> bool {
    matches!(&point.kind, PointKind::Call(call) if call.is_bounded)
}

/// Returns the events that happen under a guard.
fn sites<'w>(
    context: &'w LintContext<'_>,
    events: &[Event<'w>],
    routes: &Routes<'w>,
) -> Vec<Site<'w>> {
    let own = (events.iter().enumerate()).map(|(at, event)| (event.body, event.point, at));
    let called = context
        .production_points()
        .filter(|(_, point)| !point.held.is_empty())
        .flat_map(|(body, point)| routes.through(point).map(move |at| (body, point, at)));
    let guarded = own.chain(called).flat_map(|(body, point, event)| {
        let guards = point.held.iter().filter(|held| is_data_guard(held));
        guards.map(move |held| Site {
            body,
            point,
            held,
            event,
        })
    });
    guarded.collect()
}

/// Returns `true` if a guard is certainly held throughout a call, and is no permit or borrow.
fn is_data_guard(held: &Held) -> bool {
    let Acquisition { family, .. } = *held.acquisition;
    let is_lock = !matches!(family, LockFamily::Semaphore | LockFamily::Cell);
    is_lock && held.must && held.argument.is_none()
}

/// Returns `true` if an event can wait for a peer without limit.
fn waits(trees: &Trees<'_>, event: Event<'_>) -> bool {
    let Some(call) = trees.at(event.body.id, event.point) else {
        return false;
    };
    let medium = match event.name {
        "close" | "kill" | "shutdown" | "send_to" => return false,
        "wait" if call.scope().descendants().any(|node| node.name() == "kill") => {
            return false;
        }

        "wait"
            if call
                .receiver()
                .is_some_and(|child| child.ty().walk().any(|ty| ty.name() == "Child")) =>
        {
            Some(Medium::Peer)
        }
        // Channels, iterators and clients have these names too.
        "connect" | "next" | "peek" | "recv" | "send" | "wait" => known_medium(call),
        _ => Some(medium(trees.workspace(), call)),
    };

    let is_raced = call.parent().is_some_and(|parent| {
        parent.kind() == NodeKind::SelectArm || parent.name().starts_with("timeout")
    });
    medium == Some(Medium::Peer) && !is_raced && !is_set_nearby(trees, call, &LIMITS)
}

/// Returns `true` if the lock guards the one connection that does the I/O, or the slot for it.
fn guards_socket(
    trees: &Trees<'_>,
    routes: &Routes<'_>,
    site: &Site<'_>,
    event: Event<'_>,
) -> bool {
    let lock = &site.held.acquisition;
    let is_guard = |node: Node<'_>| {
        let taken = site.held.chain.first().map_or(lock.span, |call| call.span);
        node.span() == taken
    };
    let is_guarded_whole = |value: Node<'_>| {
        let mut whole = lineage(value).take_while(|node| !is_element(*node));
        whole.any(is_guard)
    };
    let is_stored = |node: Node<'_>| {
        ADDERS.contains(&node.name()) && node.receiver().is_some_and(is_guarded_whole)
    };
    trees
        .at(site.body.id, site.point)
        .is_some_and(|call| match event.io {
            Io::Connect => !call.scope().own_descendants().any(is_stored),
            _ => {
                let chain = routes.chain(site.body, site.point, site.event);
                let spans = chain.iter().map(|step| step.span).chain([event.point.span]);
                match socket_of(trees, call, &spans.skip(1).collect::<Vec<_>>()) {
                    Some(socket) => is_guarded_whole(socket),
                    None => call.children().any(is_guarded_whole),
                }
            }
        })
}

/// Returns the operand of `call` that is or holds the socket. `below` lists the calls that lead
/// from its callee to the I/O.
fn socket_of<'t>(trees: &'t Trees<'_>, call: Node<'t>, below: &[Span]) -> Option<Node<'t>> {
    let Some((next, rest)) = below.split_first() else {
        return call.child(0);
    };
    let callee = trees.of(call.point()?.certain_target()?)?;
    let mut nodes = callee.descendants();
    let inner =
        nodes.find(|node| node.call().and(node.point()).map(|point| point.span) == Some(*next))?;
    let variable = lineage(socket_of(trees, inner, rest)?).last()?.binding()?;
    call.child(callee.children().position(|param| param == variable)?)
}

fn is_element(node: Node<'_>) -> bool {
    let is_iterated = node
        .parent()
        .is_some_and(|parent| parent.kind() == NodeKind::For);
    is_iterated || LOOKUPS.contains(&node.name())
}

/// Returns a competing acquisition of a lock that is a parameter. A variable or parameter of the
/// same name and type in the same file is taken to be that lock.
fn namesake(
    context: &LintContext<'_>,
    site: &Site<'_>,
    competes: impl Fn(&Body, &Acquisition) -> bool,
) -> Option<Party> {
    let held = &site.held.acquisition;
    let LockClass::Param { name: own, .. } = held.lock.class else {
        return None;
    };
    let bodies = context.workspace.bodies().iter();
    let near = bodies.filter(|body| body.span.file == site.body.span.file && !body.is_test);
    let mut points = near.flat_map(|body| body.points.iter().map(move |point| (body, point)));
    points.find_map(|(body, point)| {
        let PointKind::Acquire(wanted) = &point.kind else {
            return None;
        };
        let (LockClass::Param { name, .. } | LockClass::Local { name, .. }) = wanted.lock.class
        else {
            return None;
        };
        let is_same = (name, wanted.lock_type) == (own, held.lock_type);
        (is_same && competes(body, wanted)).then(|| Party {
            place: place(point.span, &body.item),
            operation: wanted.operation,
            started_in: None,
            is_apart: true,
            is_task: false,
        })
    })
}
