//! The client. It connects to one of several servers at a time, keeps many requests in flight, and
//! reconnects when the connection breaks.
//!
//! Requests are sent in the order in which they were started. If the connection breaks before the
//! response arrives, the request may or may not have been executed. The caller must find out which,
//! or use a message id to make a retry safe.

use std::collections::BTreeMap;
use std::sync::Arc;

use interlock_sync::channel::{mpsc, oneshot};
use interlock_sync::lock::Mutex;
use interlock_sync::net::OwnedWriteHalf;
use interlock_sync::select;
use interlock_sync::task;
use interlock_sync::time::{Duration, Instant, interval, sleep, timeout};
use thiserror::Error;

use crate::api::{Request, Response};
use crate::core::api_error::ApiError;
use crate::core::names::ServerId;
use crate::net::{ConnectionError, FrameSource, open_connection, write_within};
use crate::wire::{
    Greeting, HEADER_BYTES, Hello, Limit, Role, WireError, greeting_of, put_greeting, put_request,
    response_of,
};

mod calls;

/// The maximum number of requests in one write.
const BATCH_REQUESTS: usize = 512;
/// The initial delay before reconnecting. It doubles up to [`RECONNECT_MAX`].
const RECONNECT_START: Duration = Duration::from_millis(20);
const RECONNECT_MAX: Duration = Duration::from_secs(1);
/// The interval between pings. A connection that is silent for three intervals is closed.
const PING: Duration = Duration::from_secs(10);

/// The connection settings of a client.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// The servers' addresses as `host:port`, tried in turn.
    pub addresses: Vec<String>,
    /// The expected cluster name. An empty name accepts any cluster.
    pub cluster: String,
    /// The timeout of a request, including the time to connect.
    pub timeout: Duration,
}

impl ClientOptions {
    /// Creates options for these servers with a timeout of ten seconds.
    pub fn new(addresses: Vec<String>) -> Self {
        Self {
            addresses,
            cluster: String::new(),
            timeout: Duration::from_secs(10),
        }
    }
}

/// The reason why a request failed.
#[derive(Clone, Debug, Error)]
pub enum ClientError {
    /// The server rejected the request.
    #[error(transparent)]
    Refused(#[from] ApiError),
    /// The connection broke before the response arrived. The request may have been executed.
    #[error("the connection was lost before the answer came: {0}")]
    Lost(String),
    /// No response arrived in time.
    #[error("no answer within {} ms{}", .limit.as_millis(), .reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default())]
    Timeout {
        /// The timeout that elapsed.
        limit: Duration,
        /// The last connection error, if the client is not connected.
        reason: Option<String>,
    },
    /// The request exceeds the servers' size limit and was not sent.
    #[error("the request has {n_bytes} bytes, and a server takes {}", Limit::CLIENT.0)]
    TooLarge {
        /// The request's size in bytes.
        n_bytes: usize,
    },
    /// The client is closed.
    #[error("the client is closed")]
    Closed,
    /// The response's type does not match the request.
    #[error("the server answered with something else")]
    Unexpected,
}

impl ClientError {
    /// Returns `true` if the same request will fail again until an operator acts. A stream at its
    /// limit does not count, because consumers or expiry may make room.
    pub fn is_permanent(&self) -> bool {
        match self {
            Self::Refused(error) => {
                let permanent = [
                    ApiError::STREAM_NOT_FOUND,
                    ApiError::STREAM_NOT_MATCH,
                    ApiError::MESSAGE_TOO_LARGE,
                    ApiError::invalid_config(""),
                ];
                // The next batch is staged in a new file, which may succeed.
                let is_sticky = error.write_class().is_some()
                    && error.err_code != ApiError::BATCH_NOT_STAGED.err_code;
                is_sticky
                    || permanent
                        .iter()
                        .any(|known| known.err_code == error.err_code)
            }
            Self::TooLarge { .. } | Self::Closed | Self::Unexpected => true,
            Self::Lost(_) | Self::Timeout { .. } => false,
        }
    }
}

type ResponseResult = Result<Response, ClientError>;

struct PendingRequest {
    request: Request,
    answer: oneshot::Sender<ResponseResult>,
    /// The number of servers that refused the request because they have shut down their stream
    /// engine.
    n_refusals: usize,
}

/// A connection to a cluster. Clones share the connection, which closes when the last clone is
/// dropped.
#[derive(Clone)]
pub struct Client {
    sender: mpsc::Sender<PendingRequest>,
    state: Arc<State>,
    timeout: Duration,
}

/// The state shared by the client's tasks. No other lock is acquired while one of its locks is
/// held.
#[derive(Default)]
struct State {
    /// The requests in flight, by request number.
    waiting: Mutex<BTreeMap<u64, PendingRequest>>,
    /// A request to resend to the next server. The previous server did not execute it, because that
    /// server has shut down its stream engine.
    refused: Mutex<Option<PendingRequest>>,
    link: Mutex<Link>,
}

#[derive(Default)]
struct Link {
    server: Option<ServerId>,
    last_error: Option<String>,
}

/// A pending response.
pub struct Answer {
    receiver: oneshot::Receiver<ResponseResult>,
    state: Arc<State>,
    limit: Duration,
}

impl Answer {
    /// Waits for the response, up to the client's timeout. For a fetch, the time that the server
    /// may wait for messages is added to the timeout.
    ///
    /// # Errors
    /// Fails if no response arrives.
    pub async fn wait(self) -> ResponseResult {
        match timeout(self.limit, self.receiver).await {
            Ok(Ok(answered)) => answered,
            Ok(Err(_)) => Err(ClientError::Closed),
            Err(_) => Err(ClientError::Timeout {
                limit: self.limit,
                reason: self.state.link.lock().last_error.clone(),
            }),
        }
    }
}

impl Client {
    /// Creates a client and starts connecting in the background.
    pub fn new(options: ClientOptions) -> Self {
        let (sender, receiver) = mpsc::channel(BATCH_REQUESTS);
        let state = Arc::new(State::default());
        let timeout = options.timeout;
        let connector = Connector {
            options,
            receiver,
            state: state.clone(),
            last_number: 0,
            next_address: 0,
        };
        // The task exits when the last clone of the client is dropped, which closes its channel.
        drop(task::spawn(connector.run()));
        Self {
            sender,
            state,
            timeout,
        }
    }

    /// Queues a request after all earlier ones, without waiting for the response.
    ///
    /// # Errors
    /// Fails if the client is closed or the request cannot be queued in time.
    pub async fn begin(&self, request: Request) -> Result<Answer, ClientError> {
        let own_wait = if let Request::Fetch { fetch, .. } = &request {
            fetch.expires
        } else {
            Duration::ZERO
        };

        let (answer, receiver) = oneshot::channel();
        let limit = self.timeout.saturating_add(own_wait);
        let queued = timeout(
            limit,
            self.sender.send(PendingRequest {
                request,
                answer,
                n_refusals: 0,
            }),
        )
        .await;
        let timed_out = |_| ClientError::Timeout {
            limit,
            reason: self.state.link.lock().last_error.clone(),
        };
        queued
            .map_err(timed_out)?
            .map_err(|_| ClientError::Closed)?;

        Ok(Answer {
            receiver,
            state: self.state.clone(),
            limit,
        })
    }

    /// Sends a request and waits for its response.
    ///
    /// # Errors
    /// Fails if no response arrives.
    pub async fn request(&self, request: Request) -> ResponseResult {
        self.begin(request).await?.wait().await
    }

    /// Returns the server that the client is connected to.
    pub fn server(&self) -> Option<ServerId> {
        self.state.link.lock().server
    }
}

/// The background task that connects and reconnects.
struct Connector {
    options: ClientOptions,
    receiver: mpsc::Receiver<PendingRequest>,
    state: Arc<State>,
    last_number: u64,
    next_address: usize,
}

/// The reason why a connection ended.
enum Ended {
    Broken(ConnectionError),
    ClientDropped,
}

impl Connector {
    async fn run(mut self) {
        let mut wait = RECONNECT_START;

        loop {
            let begun = Instant::now();
            let error = match self.connect_and_talk().await {
                Ended::Broken(error) => error.to_string(),
                Ended::ClientDropped => return,
            };
            self.fail_in_flight(&error);
            if self.receiver.is_closed() && self.receiver.is_empty() {
                return;
            }

            // Try every server once before pausing.
            let was_up = begun.elapsed() > RECONNECT_MAX;
            wait = if was_up { RECONNECT_START } else { wait };
            if was_up
                || self
                    .next_address
                    .is_multiple_of(self.options.addresses.len().max(1))
            {
                sleep(wait).await;
                wait = (wait * 2).min(RECONNECT_MAX);
            }
        }
    }

    fn fail_in_flight(&self, error: &str) {
        *self.state.link.lock() = Link {
            server: None,
            last_error: Some(error.to_owned()),
        };
        let lost = std::mem::take(&mut *self.state.waiting.lock());
        for begun in lost.into_values() {
            // The caller may have stopped waiting.
            let _unwanted = begun.answer.send(Err(ClientError::Lost(error.to_owned())));
        }
    }

    async fn connect_and_talk(&mut self) -> Ended {
        let n_addresses = self.options.addresses.len();
        let Some(address) = self
            .options
            .addresses
            .get(self.next_address % n_addresses.max(1))
            .cloned()
        else {
            return Ended::ClientDropped;
        };
        self.next_address += 1;

        let hello = Hello::new(self.options.cluster.clone(), Role::Client);
        let (source, write_half) = match open_connection(&address, &hello, RECONNECT_MAX).await {
            Ok((greeting, source, write_half)) => {
                if let Greeting::Welcome { server, .. } = greeting {
                    *self.state.link.lock() = Link {
                        server: Some(server),
                        last_error: None,
                    };
                }
                (source, write_half)
            }
            Err(error) => return Ended::Broken(error),
        };

        let reader = read(source, self.state.clone(), n_addresses);
        interlock_sync::pin!(reader);
        select! {
            biased;
            error = &mut reader => Ended::Broken(error),
            ended = write(&mut self.receiver, &mut self.last_number, &self.state, write_half) => ended,
        }
    }
}

/// Passes each response to its caller until the connection breaks.
///
/// Disconnects if the server has shut down its stream engine and another server can be tried. Such
/// a server has not executed the request, and will refuse every request until it is restarted.
async fn read(mut source: FrameSource, state: Arc<State>, n_servers: usize) -> ConnectionError {
    source.set_limit(Limit::PEER);
    loop {
        let frame = match source.next_within(PING * 3).await {
            Ok(frame) => frame,
            Err(error) => return error,
        };

        match response_of(&frame) {
            Ok(Some(response)) => {
                let Some(mut begun) = state.waiting.lock().remove(&frame.number) else {
                    continue;
                };
                begun.n_refusals += 1;
                if matches!(&response, Response::Error(error) if error.err_code == ApiError::NOT_ENABLED.err_code)
                    && begun.n_refusals < n_servers
                {
                    *state.refused.lock() = Some(begun);
                    return ConnectionError::Refused(
                        "the engine of the server is shut down".to_owned(),
                    );
                }
                // The caller may have stopped waiting.
                let _unwanted = begun.answer.send(Ok(response));
            }
            Ok(None) => match greeting_of(&frame) {
                Ok(Some(Greeting::Pong)) => {}
                Ok(_) => return WireError::Kind(frame.kind).into(),
                Err(error) => return error.into(),
            },
            Err(error) => return error.into(),
        }
    }
}

/// Sends the queued requests, batching all that are waiting into one write.
async fn write(
    receiver: &mut mpsc::Receiver<PendingRequest>,
    last_number: &mut u64,
    state: &State,
    mut write_half: OwnedWriteHalf,
) -> Ended {
    let mut ping_interval = interval(PING);
    let mut batch = Vec::with_capacity(BATCH_REQUESTS);
    let mut bytes = Vec::new();
    let refused = state.refused.lock().take();
    batch.extend(refused);

    loop {
        if batch.is_empty() {
            select! {
                biased;
                _tick = ping_interval.tick() => put_greeting(&mut bytes, &Greeting::Ping),
                n_begun = receiver.recv_many(&mut batch, BATCH_REQUESTS) => {
                    if n_begun == 0 {
                        return Ended::ClientDropped;
                    }
                }
            }
        }

        for begun in batch.drain(..).filter(|begun| !begun.answer.is_closed()) {
            *last_number += 1;
            let begin = bytes.len();
            put_request(&mut bytes, *last_number, &begun.request);
            let n_bytes = bytes.len() - begin - HEADER_BYTES;
            if n_bytes > Limit::CLIENT.0 as usize {
                // Do not send an oversized request. The server would close the connection and so
                // fail all requests in flight.
                bytes.truncate(begin);
                let _unwanted = begun.answer.send(Err(ClientError::TooLarge { n_bytes }));
                continue;
            }
            state.waiting.lock().insert(*last_number, begun);
        }

        if let Err(error) = write_within(&mut write_half, &bytes, PING * 3).await {
            return Ended::Broken(error);
        }
        bytes.clear();
        bytes.shrink_to(4 << 20);
    }
}
