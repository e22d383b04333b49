//! The transport between servers: an outgoing connection to each peer, and a listener for incoming
//! connections.
//!
//! A frame that cannot be sent at once is dropped and counted. Raft retries, and a late frame would
//! be useless.
//!
//! Each server connects to every peer and sends only on its own connections, apart from pongs. It
//! closes a connection that stays silent for the idle timeout (10 s), and pings three times per
//! timeout. It reconnects after 50 ms, doubling up to 1 s.
//!
//! The frames queued for a peer go out in batches. If there is no connection or the queue is full
//! (`limits.peer_queue_frames`, `limits.peer_queue_bytes`), a frame is dropped and counted in
//! `interlock_peer_frames_dropped`. Raft then resends its messages, and requests time out.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use interlock_sync::channel::{Notify, mpsc};
use interlock_sync::lock::{Mutex, RwLock, Semaphore};
use interlock_sync::net::{OwnedWriteHalf, TcpListener, TcpStream};
use interlock_sync::select;
use interlock_sync::task::Tracker;
use interlock_sync::time::{Duration, Instant, interval, sleep};
use interlock_sync::token::CancellationToken;

use super::connection::{self, ConnectionError, FrameSource};
use super::introduction::{Introduction, not_a_member};
use super::serve::until;
use super::{Counters, Host};
use crate::core::names::ServerId;
use crate::core::roster::{Roster, Standing};
use crate::disk::descriptors::{self, Purpose};
use crate::peer::{PeerFrame, PeerNetwork};
use crate::wire::{
    Greeting, Hello, Limit, Role, WireError, estimated_frame_bytes, greeting_of, peer_frame_of,
    put_greeting, put_peer_frame,
};

/// The maximum number of frames in one write. This bounds the time during which the sender handles
/// nothing else.
const BATCH_FRAMES: usize = 512;
/// The size from which a write takes no further frame.
const BATCH_BYTES: usize = 1 << 20;
/// The capacity to which a larger write buffer is shrunk after use.
const KEPT_BUFFER_BYTES: usize = 4 << 20;
/// The initial delay before reconnecting. It doubles up to [`PeerLimits::reconnect_max`].
const RECONNECT_START: Duration = Duration::from_millis(50);

/// The limits of the peer transport.
#[derive(Clone, Copy, Debug)]
pub struct PeerLimits {
    /// The maximum number of frames queued for one peer.
    pub queue_frames: usize,
    /// The maximum estimated number of bytes queued for one peer.
    pub queue_bytes: usize,
    /// The time after which a silent connection is closed. A ping is sent every third of this time.
    pub idle: Duration,
    /// The timeout for connecting and for the handshake.
    pub greeting: Duration,
    /// The maximum delay between connection attempts.
    pub reconnect_max: Duration,
    /// The maximum number of incoming connections.
    pub n_connections: usize,
}

impl Default for PeerLimits {
    fn default() -> Self {
        Self {
            queue_frames: 8192,
            queue_bytes: 256 << 20,
            idle: Duration::from_secs(10),
            greeting: Duration::from_secs(3),
            reconnect_max: Duration::from_secs(1),
            n_connections: 256,
        }
    }
}

/// The configuration of the peer transport.
#[derive(Clone, Debug)]
pub struct PeerOptions {
    /// The cluster's name. Servers of other clusters are refused.
    pub cluster: String,
    /// This server's id.
    pub me: ServerId,
    /// The addresses of the other servers, as `host:port`.
    pub addresses: BTreeMap<ServerId, String>,
    /// The transport's limits.
    pub limits: PeerLimits,
}

/// The transport of one server.
pub struct Peers {
    options: PeerOptions,
    /// A leaf lock, held to look up, add or remove a link.
    links: RwLock<BTreeMap<ServerId, Arc<Link>>>,
    /// Notified when a link is added, so that its sending task is started.
    link_added: Notify,
    /// The cluster's record of its servers. A leaf lock.
    roster: Mutex<Roster>,
    counters: Counters,
    tasks: Tracker,
}

/// The send queue and connection state for one peer.
struct Link {
    /// The peer's address. A leaf lock.
    address: Mutex<String>,
    /// Cancelled when the peer is removed from the cluster.
    removed: CancellationToken,
    /// `true` if the peer has sent an [`Introduction`] on its latest connection.
    is_introduced: AtomicBool,
    /// `true` if that introduction offers to take the frames of `wire/extension.rs`.
    takes_extensions: AtomicBool,
    /// `true` while an outgoing connection is draining the queue.
    is_up: AtomicBool,
    /// The number of connections from the peer to this server. The peer's frames arrive on them.
    n_incoming: AtomicUsize,
    /// Notified when the peer connects to this server. The peer is then evidently up, so this
    /// server retries its own connection at once.
    peer_connected: Notify,
    /// The estimated size of the queued frames, in bytes. Increased before a frame is queued, and
    /// decreased when the frame leaves the queue.
    queued_bytes: AtomicUsize,
    sender: mpsc::Sender<PeerFrame>,
    /// The queue's receiver, until the sending task takes it. The lock is held only to take the
    /// receiver, and no other lock is acquired meanwhile.
    receiver: Mutex<Option<mpsc::Receiver<PeerFrame>>>,
}

impl Link {
    fn new(address: &str, limits: PeerLimits) -> Arc<Self> {
        let (sender, receiver) = mpsc::channel(limits.queue_frames);
        Arc::new(Self {
            address: Mutex::new(address.to_owned()),
            removed: CancellationToken::new(),
            is_introduced: AtomicBool::new(false),
            takes_extensions: AtomicBool::new(false),
            is_up: AtomicBool::new(false),
            n_incoming: AtomicUsize::new(0),
            peer_connected: Notify::new(),
            queued_bytes: AtomicUsize::new(0),
            sender,
            receiver: Mutex::new(Some(receiver)),
        })
    }

    /// Queues a frame. Returns `false` if there is no connection or the queue is full.
    fn offer(&self, frame: PeerFrame, bytes_max: usize) -> bool {
        if !self.is_up.load(Ordering::Acquire) {
            return false;
        }
        let n_bytes = estimated_frame_bytes(&frame);
        let before = self.queued_bytes.fetch_add(n_bytes, Ordering::AcqRel);
        // An empty queue accepts any frame, so that a large frame is not refused forever.
        let fits = before == 0 || before + n_bytes <= bytes_max;
        let is_queued = fits && self.sender.try_send(frame).is_ok();
        if !is_queued {
            self.queued_bytes.fetch_sub(n_bytes, Ordering::AcqRel);
        }
        is_queued
    }
}

/// A guard that counts an incoming connection from a peer while that connection is open.
struct Incoming(Option<Arc<Link>>);

impl Incoming {
    fn new(link: Option<Arc<Link>>) -> Self {
        if let Some(link) = &link {
            link.n_incoming.fetch_add(1, Ordering::AcqRel);
            link.peer_connected.notify_one();
        }
        Self(link)
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        if let Some(link) = &self.0 {
            link.n_incoming.fetch_sub(1, Ordering::AcqRel);
        }
    }
}

impl PeerNetwork for Peers {
    fn try_send(&self, to: ServerId, frame: PeerFrame) -> bool {
        // Drop an oversized frame here. On receiving it, the peer would close the connection that
        // all raft groups share, and the frame would be resent endlessly.
        let is_readable = estimated_frame_bytes(&frame) <= Limit::PEER.0 as usize;
        if !is_readable {
            tracing::error!(%to, "a frame of {} bytes is more than a server takes, and is dropped", estimated_frame_bytes(&frame));
        }
        let queue_bytes = self.options.limits.queue_bytes;
        let is_queued = is_readable
            && self
                .link(to)
                .is_some_and(|link| link.offer(frame, queue_bytes));
        if !is_queued {
            self.counters.peer_frames_dropped.inc();
        }
        is_queued
    }

    fn is_reachable(&self, to: ServerId) -> bool {
        // Both directions must be up, because responses arrive on the peer's own connection.
        let is_up = |link: Arc<Link>| {
            link.is_up.load(Ordering::Acquire) && link.n_incoming.load(Ordering::Acquire) > 0
        };
        self.link(to).is_some_and(is_up)
    }

    fn set_roster(&self, roster: Roster) {
        for (peer, listed) in &roster.servers {
            let address = self.options.addresses.get(peer).or(listed.address.as_ref());
            match (listed.standing, address) {
                (Standing::Removed, _) => {
                    let removed = self.links.write().remove(peer);
                    if let Some(link) = removed {
                        link.removed.cancel();
                    }
                }
                (_, Some(address)) if *peer != self.options.me => {
                    drop(self.add_link(*peer, address))
                }
                _ => {}
            }
        }
        *self.roster.lock() = roster;
    }

    fn takes_extensions(&self, server: ServerId) -> bool {
        self.link(server)
            .is_some_and(|link| link.takes_extensions.load(Ordering::Acquire))
    }

    fn knows_rosters(&self, server: ServerId) -> Option<bool> {
        Some(
            self.link(server)
                .is_some_and(|link| link.is_introduced.load(Ordering::Acquire)),
        )
    }
}

impl Peers {
    /// Creates the transport, which does nothing until [`Self::start`]. The two steps are separate
    /// because the [`Host`] that `start` needs is itself built from the transport.
    pub fn new(options: PeerOptions, counters: Counters) -> Arc<Self> {
        let others = options
            .addresses
            .iter()
            .filter(|(peer, _)| **peer != options.me);
        let links = others
            .map(|(peer, address)| (*peer, Link::new(address, options.limits)))
            .collect();
        Arc::new(Self {
            options,
            links: RwLock::new(links),
            link_added: Notify::new(),
            roster: Mutex::default(),
            counters,
            tasks: Tracker::default(),
        })
    }

    /// Accepts connections from peers and connects to them, until `quit` is cancelled.
    pub fn start<H: Host>(
        self: &Arc<Self>,
        listener: TcpListener,
        host: &Arc<H>,
        quit: &CancellationToken,
    ) {
        self.spawn(quit, self.clone().start_senders(host.clone(), quit.clone()));
        self.spawn(
            quit,
            self.clone().accept(listener, host.clone(), quit.clone()),
        );
    }

    /// Starts a sending task for each link, including those that are added later.
    async fn start_senders<H: Host>(self: Arc<Self>, host: Arc<H>, quit: CancellationToken) {
        loop {
            let links = self.links.read().clone();
            for (peer, link) in links {
                let Some(receiver) = link.receiver.lock().take() else {
                    continue;
                };
                let removed = link.removed.clone();
                let sender = Sender {
                    peers: self.clone(),
                    host: host.clone(),
                    peer,
                    link,
                    receiver,
                };
                self.spawn(&quit, async move { until(&removed, sender.run()).await });
            }
            // `Notify` stores a permit, so a link that was added meanwhile is not missed.
            self.link_added.notified().await;
        }
    }

    fn link(&self, peer: ServerId) -> Option<Arc<Link>> {
        self.links.read().get(&peer).cloned()
    }

    /// Returns the link to `peer`, which is created or given a new address as needed.
    fn add_link(&self, peer: ServerId, address: &str) -> Arc<Link> {
        let create = || Link::new(address, self.options.limits);
        let link = self
            .links
            .write()
            .entry(peer)
            .or_insert_with(create)
            .clone();
        address.clone_into(&mut link.address.lock());
        self.link_added.notify_one();
        link
    }

    /// Checks a peer's introduction, and returns the link for replies or the reason for a refusal.
    fn admit(&self, from: ServerId, introduction: &Introduction) -> Result<Arc<Link>, String> {
        let refusal = introduction.refusal(from, &self.roster.lock());
        refusal.map_or(Ok(()), Err)?;

        let added = || Some(self.add_link(from, introduction.address.as_ref()?));
        let link = self
            .link(from)
            .or_else(added)
            .ok_or_else(|| not_a_member(from))?;
        link.is_introduced.store(true, Ordering::Release);
        link.takes_extensions
            .store(introduction.takes_extensions, Ordering::Release);
        Ok(link)
    }

    fn introduction(&self) -> PeerFrame {
        Introduction::new(self.options.me, &self.roster.lock()).frame()
    }

    /// Waits until all tasks have exited. The cancellation token passed to [`Self::start`] must
    /// have been cancelled.
    pub async fn wait(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// Spawns a task that runs until it finishes or `quit` is cancelled. It may be cancelled at any
    /// await.
    fn spawn(&self, quit: &CancellationToken, future: impl Future<Output = ()> + Send + 'static) {
        let quit = quit.clone();
        let is_spawned = self.tasks.spawn(async move { until(&quit, future).await });
        if !is_spawned {
            tracing::debug!("a connection came while the transport ends");
        }
    }

    async fn accept<H: Host>(
        self: Arc<Self>,
        listener: TcpListener,
        host: Arc<H>,
        quit: CancellationToken,
    ) {
        let permits = Arc::new(Semaphore::new(self.options.limits.n_connections));
        loop {
            let stream = match descriptors::accept(&listener, Purpose::PeerOrPage).await {
                Ok((stream, _)) => stream,
                Err(error) => {
                    // Keep listening: either file descriptors ran out or the connection closed
                    // before it was accepted.
                    tracing::warn!("failed to take a connection of a server: {error}");
                    sleep(RECONNECT_START).await;
                    continue;
                }
            };
            let Ok(permit) = permits.clone().try_acquire_owned() else {
                self.counters.peer_refusals.inc();
                continue;
            };
            let (peers, host) = (self.clone(), host.clone());
            self.spawn(&quit, async move {
                peers.receive(stream, host.as_ref()).await;
                drop(permit);
            });
        }
    }

    /// Serves one incoming connection from a peer until it closes.
    async fn receive<H: Host>(&self, stream: TcpStream, host: &H) {
        let address = stream
            .peer_addr()
            .map_or_else(|_| "an unknown address".to_owned(), |from| from.to_string());
        match self.welcome(stream).await {
            Ok((from, source, write_half)) => {
                tracing::debug!("server {from} at {address} is connected");

                let Err(ended) = self.deliver_all(from, source, write_half, host).await;
                tracing::debug!("the connection of server {from} ends: {ended}");
                // The peer's responses arrived on this connection, so some may be lost.
                host.lose(from);
            }
            Err(error) => {
                self.counters.peer_refusals.inc();
                tracing::warn!("a connection of {address} on the port for servers: {error}");
            }
        }
    }

    async fn welcome(
        &self,
        stream: TcpStream,
    ) -> Result<(ServerId, FrameSource, OwnedWriteHalf), ConnectionError> {
        let (limits, me) = (self.options.limits, self.options.me);
        stream.set_nodelay(true)?;
        let (read_half, mut write_half) = stream.into_split();
        let mut source = FrameSource::new(read_half, Limit::GREETING);

        let hello = Hello::try_from(source.next_within(limits.greeting).await?)?;
        let refusal = hello.refusal(&self.options.cluster, me, true);
        let Role::Server { me: from, .. } = hello.role else {
            return refuse(
                &mut write_half,
                "this is the port for servers".to_owned(),
                limits.greeting,
            )
            .await;
        };
        if let Some(reason) = refusal {
            return refuse(&mut write_half, reason, limits.greeting).await;
        }

        let welcome = Greeting::Welcome {
            cluster: self.options.cluster.clone(),
            server: me,
        };
        connection::greet(&mut write_half, &welcome, limits.greeting).await?;
        source.set_limit(Limit::PEER);
        Ok((from, source, write_half))
    }

    async fn deliver_all<H: Host>(
        &self,
        from: ServerId,
        mut source: FrameSource,
        mut write_half: OwnedWriteHalf,
        host: &H,
    ) -> Result<Infallible, ConnectionError> {
        let limits = self.options.limits;
        let mut counted = Incoming::new(self.link(from));
        if let Some(link) = &counted.0 {
            link.is_introduced.store(false, Ordering::Release);
            link.takes_extensions.store(false, Ordering::Release);
        }

        loop {
            let frame = source.next_within(limits.idle).await?;
            match greeting_of(&frame)? {
                Some(Greeting::Ping) => {
                    connection::greet(&mut write_half, &Greeting::Pong, limits.idle).await?;
                    continue;
                }
                Some(_) => return Err(WireError::Kind(frame.kind).into()),
                None => {}
            }

            let frame = peer_frame_of(&frame)?;
            let Some(introduction) = Introduction::of(&frame) else {
                self.counters.peer_frames_received.inc();
                host.deliver(from, frame);
                continue;
            };
            match self.admit(from, &introduction) {
                Ok(link)
                    if counted
                        .0
                        .as_ref()
                        .is_some_and(|old| Arc::ptr_eq(old, &link)) => {}
                Ok(link) => counted = Incoming::new(Some(link)),
                Err(reason) => {
                    self.counters.peer_refusals.inc();
                    tracing::warn!("a server is refused: {reason}");
                    return refuse(&mut write_half, reason, limits.greeting).await;
                }
            }
        }
    }
}

/// Sends a refusal with `reason` and returns it as the error.
pub(super) async fn refuse<T>(
    write_half: &mut OwnedWriteHalf,
    reason: String,
    limit: Duration,
) -> Result<T, ConnectionError> {
    connection::greet(write_half, &Greeting::Refused(reason.clone()), limit).await?;
    Err(ConnectionError::Refused(reason))
}

/// The task that sends frames to one peer and reconnects as needed.
struct Sender<H> {
    peers: Arc<Peers>,
    host: Arc<H>,
    peer: ServerId,
    link: Arc<Link>,
    receiver: mpsc::Receiver<PeerFrame>,
}

impl<H: Host> Sender<H> {
    async fn run(mut self) {
        let mut wait = RECONNECT_START;
        let (mut last_reason, mut was_refused) = (String::new(), false);
        loop {
            let begun = Instant::now();
            let ended = self.connect_and_send(!was_refused).await;
            was_refused = matches!(ended, ConnectionError::Refused(_));
            let reason = ended.to_string();
            let was_up = self.link.is_up.swap(false, Ordering::AcqRel);
            self.forget_queued();
            if was_up {
                // Report the loss only after clearing `is_up`. New frames are then refused, so the
                // report covers every frame that was lost.
                self.host.lose(self.peer);
            }

            // Log a reason once instead of on every attempt.
            if reason != last_reason && was_refused {
                tracing::warn!("no connection to server {}: {reason}", self.peer);
            } else if reason != last_reason {
                tracing::info!("no connection to server {}: {reason}", self.peer);
            }
            last_reason = reason;

            let limits = self.peers.options.limits;
            wait = if begun.elapsed() > limits.reconnect_max {
                RECONNECT_START
            } else {
                wait
            };
            select! {
                biased;
                () = self.link.peer_connected.notified(), if !was_refused => {}
                () = sleep(wait) => {}
            }
            wait = (wait * 2).min(limits.reconnect_max);
        }
    }

    /// Drops the frames queued for a lost connection, because they would be stale after
    /// reconnecting.
    fn forget_queued(&mut self) {
        while let Ok(frame) = self.receiver.try_recv() {
            self.link
                .queued_bytes
                .fetch_sub(estimated_frame_bytes(&frame), Ordering::AcqRel);
            self.peers.counters.peer_frames_dropped.inc();
        }
    }

    async fn connect_and_send(&mut self, logs_success: bool) -> ConnectionError {
        let options = &self.peers.options;
        let address = self.link.address.lock().clone();
        let hello = Hello::new(
            options.cluster.clone(),
            Role::Server {
                me: options.me,
                you: self.peer,
            },
        );
        match connection::open(&address, &hello, options.limits.greeting).await {
            Ok((_, source, write_half)) => {
                if logs_success {
                    tracing::info!("connected to server {} at {address}", self.peer);
                }
                self.peers.counters.peer_connects.inc();
                self.link.is_up.store(true, Ordering::Release);
                self.send_all(source, write_half).await
            }
            Err(error) => error,
        }
    }

    async fn send_all(
        &mut self,
        mut source: FrameSource,
        mut write_half: OwnedWriteHalf,
    ) -> ConnectionError {
        let limits = self.peers.options.limits;
        let mut ping_interval = interval(limits.idle / 3);
        let mut heard = Instant::now();
        let mut bytes = Vec::new();
        // The peer must see the introduction before any other frame.
        put_peer_frame(&mut bytes, &self.peers.introduction());

        loop {
            select! {
                biased;
                received = source.next() => match received.and_then(only_pong) {
                    Ok(()) => heard = Instant::now(),
                    Err(error) => return error,
                },
                _tick = ping_interval.tick() => {
                    if heard.elapsed() > limits.idle {
                        return ConnectionError::Silent(limits.idle);
                    }
                    put_greeting(&mut bytes, &Greeting::Ping);
                    put_peer_frame(&mut bytes, &self.peers.introduction());
                }
                queued = self.receiver.recv() => match queued {
                    Some(first) => self.encode(first, &mut bytes),
                    None => return ConnectionError::Closed,
                },
            }

            if let Err(error) = self.write(&mut write_half, &mut bytes).await {
                return error;
            }
        }
    }

    /// Encodes a frame, and those behind it that fit into one write.
    fn encode(&mut self, first: PeerFrame, bytes: &mut Vec<u8>) {
        let further = std::iter::from_fn(|| self.receiver.try_recv().ok());
        for frame in [first].into_iter().chain(further).take(BATCH_FRAMES) {
            put_peer_frame(bytes, &frame);
            self.peers.counters.peer_frames_sent.inc();
            self.link
                .queued_bytes
                .fetch_sub(estimated_frame_bytes(&frame), Ordering::AcqRel);
            if bytes.len() >= BATCH_BYTES {
                break;
            }
        }
    }

    /// Writes all encoded frames in one write.
    async fn write(
        &self,
        write_half: &mut OwnedWriteHalf,
        bytes: &mut Vec<u8>,
    ) -> Result<(), ConnectionError> {
        if bytes.is_empty() {
            return Ok(());
        }
        connection::write_within(write_half, bytes, self.peers.options.limits.idle).await?;
        self.peers.counters.peer_writes.inc();
        self.peers
            .counters
            .peer_bytes_sent
            .inc_by(bytes.len() as u64);
        bytes.clear();
        bytes.shrink_to(KEPT_BUFFER_BYTES);
        Ok(())
    }
}

/// Checks that a frame is a pong. On a connection that this server opened, a peer may send
/// nothing else but a refusal.
fn only_pong(frame: Option<crate::wire::Frame>) -> Result<(), ConnectionError> {
    let frame = frame.ok_or(ConnectionError::Closed)?;
    match greeting_of(&frame)? {
        Some(Greeting::Pong) => Ok(()),
        Some(Greeting::Refused(reason)) => Err(ConnectionError::Refused(reason)),
        _ => Err(WireError::Kind(frame.kind).into()),
    }
}
