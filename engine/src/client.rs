//! The client. It connects to one of several servers at a time, keeps many requests in flight, and
//! turns to the next server when that one fails. `engine/examples/client.rs` shows its use.
//!
//! Requests are sent in the order in which they were started. If the connection breaks before the
//! response arrives, the request may or may not have been executed. The caller must find out which,
//! or use a message id to make a retry safe.

use std::sync::Arc;

use interlock_sync::channel::{mpsc, oneshot};
use interlock_sync::lock::Mutex;
use interlock_sync::task;
use interlock_sync::time::{Duration, Instant, timeout};
use thiserror::Error;

use crate::api::{Request, Response};
use crate::core::api_error::ApiError;
use crate::core::names::ServerId;
use crate::wire::Limit;

mod calls;
mod connector;

use connector::Connector;

/// The maximum number of requests in one write.
const BATCH_REQUESTS: usize = 512;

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
    begun: Instant,
    /// The number of servers that have referred the request to another.
    n_refusals: usize,
}

impl PendingRequest {
    fn finish(self, result: ResponseResult) {
        // The caller may have stopped waiting.
        let _unwanted = self.answer.send(result);
    }
}

/// A connection to a cluster. Clones share the connection, which closes when the last clone is
/// dropped.
#[derive(Clone)]
pub struct Client {
    sender: mpsc::Sender<PendingRequest>,
    state: Arc<State>,
    timeout: Duration,
}

/// The state shared with the client's task.
#[derive(Default)]
struct State {
    /// A leaf lock.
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
        let connector = Connector::new(options, receiver, state.clone());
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
                begun: Instant::now(),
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
