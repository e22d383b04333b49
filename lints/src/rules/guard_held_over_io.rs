//! `guard-held-over-io`: a guard is held while a socket waits for its peer, and other code needs
//! the lock.

use std::collections::BTreeSet;

use interlock_source::internal::{NodeFacts, argument, derivation};
use interlock_source::{Acquisition, Body, LockClass, LockFamily, Node, NodeKind, Point, Trees};

use crate::findings::context::exclusive_on_either_side;
use crate::findings::finding::{Finding, place, place_of};
use crate::queries::branches::neighbours;
use crate::queries::io_calls::{IoTarget, io_target, is_set_nearby, known_io_target, library_call};
use crate::queries::opponents::{Opponent, Opponents};
use crate::queries::polled::is_timeout;
use crate::queries::routes::{GuardedEvent, is_guard, under_guards};
use crate::queries::sections::{ADDERS, is_among};
use crate::queries::waits::has_timeout;
use crate::queries::words::has_verb;
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A guard held, directly or through calls, while a socket, pipe or HTTP request waits for its
    /// peer without a timeout, and other code needs the lock for something else. A lock around the
    /// socket itself is reported if its holder only listens, or gives other waits a timeout.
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
    /// File I/O is not reported. A socket's own timeout counts if the same source file sets it. A
    /// lock that a listener gets as a parameter is assumed to be shared.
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

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Io {
    Read,
    Write,
    Connect,
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let (trees, opponents) = (context.workspace.trees(), Opponents::of(context.workspace));
    let events = context
        .production_points()
        .filter_map(|(body, point)| Some(((body, Some(point)), io_at(point)?)));
    let (events, kinds): (Vec<_>, Vec<_>) = events.unzip();
    let mut sites = under_guards(context, &events, |point| !has_timeout(point));
    sites.retain(|site| {
        site.held.must
            && !matches!(
                site.held.acquisition.family,
                LockFamily::Semaphore | LockFamily::Cell
            )
    });
    let uses = BTreeSet::from_iter(sites.iter().map(|site| {
        (
            &site.held.acquisition.lock.class,
            site.body.id,
            kinds[site.event],
        )
    }));

    let mut reported = BTreeSet::new();
    for site in &sites {
        let ((body, point), lock) = (events[site.event], &site.held.acquisition);
        let call = point
            .filter(|_| !reported.contains(&lock.span))
            .and_then(|point| trees.at(body.id, point));
        let Some(call) = call.filter(|call| waits_for_peer(&trees, *call)) else {
            continue;
        };
        let does =
            |body: &Body, lock: &Acquisition, io| uses.contains(&(&lock.lock.class, body.id, io));
        let listens = does(site.body, lock, Io::Read) && !does(site.body, lock, Io::Write);
        if !listens && guards_connection(&trees, site, call, kinds[site.event]) {
            continue;
        }

        // Code that does the same I/O would wait for the peer anyway.
        let competes = |body: &Body, wanted: &Acquisition| {
            exclusive_on_either_side(lock, wanted)
                && !does(body, wanted, Io::Read)
                && (listens || !does(body, wanted, Io::Write) && !does(body, wanted, Io::Connect))
        };
        let opponent = opponents.of_guard_among(
            (site.body, site.point.span, &site.point.held),
            lock,
            competes,
        );
        let (class, name) = (&lock.lock.class, call.name());
        let is_borrowed = listens && matches!(class, LockClass::Param { .. });
        let certainty = match opponent {
            Opponent::Surely(Some(_)) | Opponent::Perhaps(Some(_)) => Certainty::Derived,
            _ if is_borrowed => Certainty::Assumed("the caller shares the lock".to_owned()),
            _ => continue,
        };

        let message = format!("`{class}` is held while `{name}` waits for a peer without limit");
        let finding = Finding::new(
            &LINT,
            certainty,
            place(site.point.span, &site.body.item),
            message,
        )
        .because(place(lock.span, &site.body.item), "the lock is taken here")
        .through_held(site.held)
        .through(&site.chain)
        .because(place_of(call), format!("`{name}` waits here"))
        .with_help("release the guard before the I/O, or give the I/O a timeout")
        .about([class])
        .capped(Level::Warn, "the wait ends when the peer acts");
        reported.insert(lock.span);
        findings.extend(finding.against(opponent, "waits for the lock until the peer acts"));
    }
}

fn io_at(point: &Point) -> Option<Io> {
    let call = library_call(point)?;
    let path = call.path.unwrap_or_default();
    let io = match call.name.split('_').next()? {
        "accept" | "next" | "peek" | "read" | "recv" | "wait" => Io::Read,
        "send" | "write" => Io::Write,
        "get" if matches!(path.as_str(), "reqwest::get" | "reqwest::blocking::get") => Io::Write,
        "connect" => Io::Connect,
        _ => return None,
    };
    let others = ["Barrier", "Condvar", "Iter", "Receiver", "Sender"];
    (!others.iter().any(|ty| path.contains(ty))).then_some(io)
}

fn waits_for_peer(trees: &Trees<'_>, call: Node<'_>) -> bool {
    let is_peer = match call.name() {
        name if name == "send_to" || name.ends_with("timeout") => false,
        "wait" => {
            call.receiver()
                .is_some_and(|child| child.ty().walk().any(|ty| ty.name() == "Child"))
                && neighbours(call).all(|node| node.name() != "kill")
        }
        name if has_verb(name, &["accept", "read", "write"]) || name == "next_line" => {
            call.receiver().is_some() && io_target(trees.workspace(), call) == IoTarget::Peer
        }
        // Channels, iterators and clients have the other names too.
        _ => known_io_target(call) == Some(IoTarget::Peer),
    };
    let is_raced = call
        .parent()
        .is_some_and(|user| user.kind() == NodeKind::SelectArm || is_timeout(user));
    is_peer
        && !is_raced
        && !call.point().is_some_and(has_timeout)
        && !is_set_nearby(trees, call, &LIMITS)
}

/// Returns `true` if the lock is there for the one connection that `call` uses or makes.
fn guards_connection<'t>(
    trees: &'t Trees<'_>,
    site: &GuardedEvent<'_>,
    call: Node<'t>,
    io: Io,
) -> bool {
    let is_guarded = |value: Node<'t>| {
        let mut whole = derivation(value).take_while(|source| {
            source.parent().map(Node::kind) != Some(NodeKind::For)
                && !has_verb(source.name(), &["get", "iter", "values"])
        });
        whole.any(|source| is_guard(source, site.held))
    };
    let mut code = trees
        .of(site.body.id)
        .into_iter()
        .flat_map(Node::descendants);
    if io == Io::Connect {
        return !code
            .any(|node| is_among(node.name(), ADDERS) && node.receiver().is_some_and(is_guarded));
    }
    let calls = site
        .calls
        .iter()
        .rev()
        .filter_map(|(body, point)| trees.at(body.id, point));
    let socket = calls.fold(call, |value, call| {
        derivation(value)
            .last()
            .and_then(|root| argument(root, call))
            .unwrap_or(value)
    });
    let mut operands = trees
        .at(site.body.id, site.point)
        .filter(|outer| outer.scope() != socket.scope())
        .into_iter()
        .flat_map(Node::children);
    // A holder that limits its other waits does not trust the peer.
    (is_guarded(socket) || operands.any(is_guarded)) && !code.any(is_timeout)
}
