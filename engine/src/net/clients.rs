//! The listener for clients. A connection can have many requests in flight. Responses are written
//! in batches, in order of completion.
//!
//! The server responds in any order. It stores the publishes to a stream in the order received, and
//! starts another request to that stream after them. It stops reading while `limits.in_flight`
//! requests are pending, or 9 MiB of them. It disconnects a client after 60 s of silence; the
//! bundled client pings every second. At shutdown the server stops reading, answers pending
//! requests for up to 5 s, and closes.

use std::sync::Arc;

use interlock_sync::channel::mpsc;
use interlock_sync::lock::{OwnedSemaphorePermit, Semaphore};
use interlock_sync::net::{AsyncWriteExt, OwnedWriteHalf, TcpListener, TcpStream};
use interlock_sync::select;
use interlock_sync::task::{Tracker, begin};
use interlock_sync::time::{Duration, sleep, timeout};
use interlock_sync::token::CancellationToken;

use super::connection::{self, ConnectionError, FrameSource};
use super::peers::refuse;
use super::room::{Claim, Room};
use super::{Counters, Host};
use crate::api::{Request, Response};
use crate::core::names::ServerId;
use crate::disk::descriptors::{self, Purpose};
use crate::server::lanes::{Lanes, Reply};
use crate::wire::{
    Frame, Greeting, HEADER_BYTES, Hello, Limit, WireError, greeting_of, put_greeting,
    put_response, request_of,
};

/// The maximum number of responses in one write.
const BATCH_RESPONSES: usize = 512;
/// The size from which the responses so far are written.
const BATCH_BYTES: usize = 1 << 20;
/// The capacity to which a larger write buffer is shrunk after use.
const KEPT_BUFFER_BYTES: usize = 4 << 20;
/// The maximum number of unanswered gets on one connection.
const GETS_MAX: u32 = 1 << 20;
/// The delay after a failed `accept`.
const ACCEPT_RETRY: Duration = Duration::from_millis(50);

/// The limits of the client listener.
#[derive(Clone, Copy, Debug)]
pub struct ClientLimits {
    /// The maximum number of concurrent clients.
    pub n_connections: usize,
    /// The maximum number of unanswered requests per client. At the limit, no further request is
    /// read.
    pub n_in_flight: usize,
    /// The time after which a silent client is disconnected. The engine's own client sends pings to
    /// stay connected.
    pub idle: Duration,
    /// The timeout for the handshake.
    pub greeting: Duration,
    /// The time that in-flight requests get to finish when the server stops.
    pub grace: Duration,
}

impl Default for ClientLimits {
    fn default() -> Self {
        Self {
            n_connections: 1024,
            n_in_flight: 4096,
            idle: Duration::from_secs(60),
            greeting: Duration::from_secs(3),
            grace: Duration::from_secs(5),
        }
    }
}

/// The client listener of one server.
#[derive(Clone)]
pub struct Clients {
    cluster: String,
    me: ServerId,
    limits: ClientLimits,
    counters: Counters,
    tasks: Tracker,
    quit: CancellationToken,
}

/// An item to write to a client. It keeps its room until it is written.
struct Outgoing {
    /// A request's number and response, or `None` for a pong.
    response: Option<(u64, Response)>,
    /// The permit that counts the request as unanswered, and the room of the response.
    held: (OwnedSemaphorePermit, Claim),
}

/// The state that the tasks handling one connection's requests share.
struct Connection<H> {
    host: Arc<H>,
    lanes: Option<Arc<Lanes<Ticket>>>,
    room: Arc<Room>,
    tasks: Tracker,
    /// Each unanswered get holds one of [`GETS_MAX`] permits, so that a removal can wait for all.
    gets: Arc<Semaphore>,
    in_flight: Arc<Semaphore>,
    sender: mpsc::UnboundedSender<Outgoing>,
    /// Cancelled when the client disconnects, so that fetches stop waiting for messages.
    gone: CancellationToken,
}

impl Clients {
    /// Creates a listener that, once started, accepts clients until `quit` is cancelled.
    pub fn new(
        cluster: String,
        me: ServerId,
        limits: ClientLimits,
        counters: Counters,
        quit: CancellationToken,
    ) -> Self {
        Self {
            cluster,
            me,
            limits,
            counters,
            tasks: Tracker::default(),
            quit,
        }
    }

    /// Starts accepting clients.
    pub fn start<H: Host>(&self, listener: TcpListener, host: &Arc<H>) {
        let is_started = self
            .tasks
            .spawn(self.clone().accept(listener, host.clone()));
        debug_assert!(
            is_started,
            "nobody closes the tracker before it is waited for"
        );
    }

    /// Waits until the listener and all connections have exited. The caller must have cancelled
    /// `quit`.
    pub async fn wait(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }

    async fn accept<H: Host>(self, listener: TcpListener, host: Arc<H>) {
        let permits = Arc::new(Semaphore::new(self.limits.n_connections));
        loop {
            let accepted = select! {
                biased;
                () = self.quit.cancelled() => return,
                accepted = descriptors::accept(&listener, Purpose::Client) => accepted,
            };
            let stream = match accepted {
                Ok((stream, _)) => stream,
                Err(error) => {
                    tracing::warn!("failed to take a client's connection: {error}");
                    sleep(ACCEPT_RETRY).await;
                    continue;
                }
            };

            let permit = permits.clone().try_acquire_owned().ok();
            let (clients, host) = (self.clone(), host.clone());
            let is_started = self.tasks.spawn(async move {
                clients.serve(stream, host, permit.is_some()).await;
                drop(permit);
            });
            if !is_started {
                return;
            }
        }
    }

    /// Serves one client until it disconnects or the server stops.
    async fn serve<H: Host>(&self, stream: TcpStream, host: Arc<H>, has_room: bool) {
        let address = stream
            .peer_addr()
            .map_or_else(|_| "an unknown address".to_owned(), |from| from.to_string());
        let (source, write_half) = match self.welcome(stream, has_room).await {
            Ok(halves) => halves,
            Err(error) => {
                self.counters.client_refusals.inc();
                tracing::debug!("client {address}: {error}");
                return;
            }
        };
        self.counters.client_connects.inc();
        self.counters.client_connections.inc();
        let ended = self.requests_of(source, write_half, host).await;
        self.counters.client_connections.dec();
        tracing::debug!("client {address} is gone: {ended}");
    }

    async fn welcome(
        &self,
        stream: TcpStream,
        has_room: bool,
    ) -> Result<(FrameSource, OwnedWriteHalf), ConnectionError> {
        let limit = self.limits.greeting;
        stream.set_nodelay(true)?;
        let (read_half, mut write_half) = stream.into_split();
        let mut source = FrameSource::new(read_half, Limit::GREETING);

        let hello = select! {
            biased;
            () = self.quit.cancelled() => return Err(ConnectionError::Closed),
            frame = source.next_within(limit) => Hello::try_from(frame?)?,
        };
        let too_many = || {
            format!(
                "{} clients are connected already",
                self.limits.n_connections
            )
        };
        let refusal = hello.refusal(&self.cluster, self.me, false);
        if let Some(reason) = refusal.or_else(|| (!has_room).then(too_many)) {
            return refuse(&mut write_half, reason, limit).await;
        }

        let welcome = Greeting::Welcome {
            cluster: self.cluster.clone(),
            server: self.me,
        };
        connection::greet(&mut write_half, &welcome, limit).await?;
        source.set_limit(Limit::CLIENT);
        Ok((source, write_half))
    }

    /// Reads requests until the client disconnects or the server stops. On a stop, first answers
    /// the requests in flight.
    async fn requests_of<H: Host>(
        &self,
        mut source: FrameSource,
        write_half: OwnedWriteHalf,
        host: Arc<H>,
    ) -> ConnectionError {
        let (sender, receiver) = mpsc::unbounded_channel();
        let in_flight = Arc::new(Semaphore::new(self.limits.n_in_flight));
        let connection = Arc::new(Connection {
            lanes: host.server().map(Lanes::new),
            room: Arc::new(Room::new()),
            gets: Arc::new(Semaphore::new(GETS_MAX as usize)),
            host,
            tasks: self.tasks.clone(),
            in_flight: in_flight.clone(),
            sender,
            gone: CancellationToken::new(),
        });
        let writer = Writer {
            half: write_half,
            counters: self.counters.clone(),
            limit: self.limits.idle,
        };
        let is_writing = self
            .tasks
            .spawn(writer.run(receiver, connection.gone.clone()));

        let ended = select! {
            biased;
            () = self.quit.cancelled() => ConnectionError::Closed,
            () = connection.gone.cancelled() => ConnectionError::Closed,
            ended = self.read(&mut source, &connection) => ended,
        };

        if is_writing && self.quit.is_cancelled() {
            // Each unanswered request holds a permit, so wait for all permits.
            let all = u32::try_from(self.limits.n_in_flight).unwrap_or(u32::MAX);
            let _in_time = timeout(self.limits.grace, in_flight.acquire_many(all)).await;
        }
        connection.gone.cancel();
        ended
    }

    async fn read<H: Host>(
        &self,
        source: &mut FrameSource,
        connection: &Arc<Connection<H>>,
    ) -> ConnectionError {
        loop {
            let accepted = match source.next_within(self.limits.idle).await {
                Ok(frame) => {
                    self.counters
                        .client_bytes_received
                        .inc_by((HEADER_BYTES + frame.body.len()) as u64);
                    self.take(&frame, connection).await
                }
                Err(error) => Err(error),
            };
            if let Err(error) = accepted {
                return error;
            }
        }
    }

    /// Waits until the connection has room for a frame, and passes it on.
    async fn take<H: Host>(
        &self,
        frame: &Frame,
        connection: &Arc<Connection<H>>,
    ) -> Result<(), ConnectionError> {
        let permit = connection
            .in_flight
            .clone()
            .acquire_owned()
            .await
            .map_err(|_| ConnectionError::Closed)?;
        let claim = connection.room.admit(frame.body.len()).await;
        let Some(request) = request_of(frame)? else {
            let pong = Outgoing {
                response: None,
                held: (permit, None),
            };
            return match greeting_of(frame)? {
                // If the writer has exited, it has already cancelled the connection.
                Some(Greeting::Ping) => connection
                    .sender
                    .send(pong)
                    .map_err(|_| ConnectionError::Closed),
                _ => Err(WireError::Kind(frame.kind).into()),
            };
        };

        self.counters.client_requests.inc();
        let as_get = match request {
            Request::MessageGet { .. } | Request::MessageGetDirect { .. } => {
                connection.gets.clone().acquire_owned().await.ok()
            }
            // A get that waits for room must still find its message.
            Request::MessageDelete { .. } | Request::StreamPurge { .. } => {
                drop(connection.gets.acquire_many(GETS_MAX).await);
                None
            }
            _ => None,
        };
        let ticket = Ticket {
            _as_get: as_get,
            sender: connection.sender.clone(),
            room: connection.room.clone(),
            number: frame.number,
            permit,
            _of_request: claim,
        };
        match (&connection.lanes, request) {
            (Some(lanes), Request::Publish(publish)) => lanes.publish(publish, ticket),
            (Some(lanes), other) => {
                let connection = connection.clone();
                lanes.after_publishes(other, move |started| connection.start(started, ticket));
            }
            (None, other) => connection.start(other, ticket),
        }
        Ok(())
    }
}

impl<H: Host> Connection<H> {
    /// Starts handling a request. Its future is polled once here, so that requests start in the
    /// order of arrival. If the future is not ready, a spawned task completes it.
    fn start(self: &Arc<Self>, request: Request, ticket: Ticket) {
        let connection = self.clone();
        let answering = async move {
            let is_read = matches!(
                request,
                Request::Fetch { .. }
                    | Request::MessageGet { .. }
                    | Request::MessageGetDirect { .. }
            );
            let answer = async {
                match connection.host.server().filter(|_| is_read) {
                    Some(server) => connection.room.read(&server, request).await,
                    None => connection
                        .room
                        .keep(connection.host.clone().handle(request).await),
                }
            };
            select! {
                biased;
                // A disconnected client needs no messages, and fetched ones would count as delivered.
                () = connection.gone.cancelled(), if is_read => {}
                kept = answer => ticket.redeem(kept),
            }
        };
        if begin(answering).is_err_and(|pending| !self.tasks.spawn(pending)) {
            self.gone.cancel();
        }
    }
}

/// The right to answer one request.
struct Ticket {
    sender: mpsc::UnboundedSender<Outgoing>,
    room: Arc<Room>,
    number: u64,
    permit: OwnedSemaphorePermit,
    _of_request: Claim,
    _as_get: Option<OwnedSemaphorePermit>,
}

impl Ticket {
    fn redeem(self, (response, claim): (Response, Claim)) {
        // A disconnected client needs no response.
        let _gone = self.sender.send(Outgoing {
            response: Some((self.number, response)),
            held: (self.permit, claim),
        });
    }
}

impl Reply for Ticket {
    fn send(self, response: Response) {
        let answer = self.room.keep(response);
        self.redeem(answer);
    }
}

/// The task that writes a connection's responses, batching all that are queued.
struct Writer {
    half: OwnedWriteHalf,
    counters: Counters,
    limit: Duration,
}

impl Writer {
    async fn run(
        mut self,
        mut receiver: mpsc::UnboundedReceiver<Outgoing>,
        gone: CancellationToken,
    ) {
        let mut outgoing = Vec::with_capacity(BATCH_RESPONSES);
        let mut bytes = Vec::new();
        loop {
            let n_outgoing = select! {
                biased;
                n_outgoing = receiver.recv_many(&mut outgoing, BATCH_RESPONSES) => n_outgoing,
                // This branch comes second, so that responses that are already queued are written
                // before the task exits.
                () = gone.cancelled() => 0,
            };
            if n_outgoing == 0 {
                break;
            }
            if let Err(error) = self.write(&mut outgoing, &mut bytes).await {
                tracing::debug!("a client's answers cannot be written: {error}");
                break;
            }
        }
        gone.cancel();
        // The connection is closed even if the shutdown fails.
        let _closed = timeout(self.limit, self.half.shutdown()).await;
    }

    async fn write(
        &mut self,
        outgoing: &mut Vec<Outgoing>,
        bytes: &mut Vec<u8>,
    ) -> Result<(), ConnectionError> {
        let mut unwritten = Vec::with_capacity(outgoing.len());
        for Outgoing { response, held } in outgoing.drain(..) {
            match response {
                // Nothing is sent, so the client waits until it times out.
                Some((_, Response::Silence)) => {}
                Some((number, answer)) => {
                    put_response(bytes, number, &answer);
                    self.counters.client_responses.inc();
                }
                None => put_greeting(bytes, &Greeting::Pong),
            }
            unwritten.push(held);
            if bytes.len() >= BATCH_BYTES {
                self.flush(bytes).await?;
                unwritten.clear();
            }
        }
        self.flush(bytes).await
    }

    async fn flush(&mut self, bytes: &mut Vec<u8>) -> Result<(), ConnectionError> {
        if !bytes.is_empty() {
            connection::write_within(&mut self.half, bytes, self.limit).await?;
            self.counters.client_writes.inc();
            self.counters.client_bytes_sent.inc_by(bytes.len() as u64);
            bytes.clear();
            bytes.shrink_to(KEPT_BUFFER_BYTES);
        }
        Ok(())
    }
}
