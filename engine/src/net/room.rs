//! Bounds the memory of one client connection: its unanswered requests and its unwritten answers.
//!
//! The size of an answer is not known in advance. A get or fetch therefore starts at once, with a
//! [`ReadBudget`] that needs no waiting. If its messages are larger, it has no effect, waits for the
//! room that they need, and is repeated.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use interlock_sync::lock::{OwnedSemaphorePermit, Semaphore};
use interlock_sync::time::{Duration, Instant};

use crate::api::{FETCH_BYTES_MAX, FetchEnd, Request, Response};
use crate::core::api_error::ApiError;
use crate::core::read_budget::ReadBudget;
use crate::server::Server;
use crate::wire::Limit;

/// The size up to which a request or answer is only bounded by the number in flight.
const SMALL_BYTES: usize = 4 << 10;
/// The room for large answers without messages, such as lists of names.
const OTHER_BYTES: usize = 8 << 20;

/// Some bytes of a connection's room, which are free again when this is dropped.
pub(super) type Claim = Option<OwnedSemaphorePermit>;

/// The room of one connection. Each permit is a byte.
pub(super) struct Room {
    requests: Arc<Semaphore>,
    /// The room for first attempts. A waiting fetch may hold it for long, so nothing waits for it.
    guessed: Arc<Semaphore>,
    /// The room for repeated attempts.
    demanded: Arc<Semaphore>,
    other: Arc<Semaphore>,
    /// The budget that was demanded last, which the next read probably needs too.
    guess: AtomicUsize,
}

impl Room {
    pub(super) fn new() -> Self {
        Self {
            requests: Arc::new(Semaphore::new(Limit::CLIENT.0 as usize)),
            guessed: Arc::new(Semaphore::new(FETCH_BYTES_MAX)),
            demanded: Arc::new(Semaphore::new(FETCH_BYTES_MAX)),
            other: Arc::new(Semaphore::new(OTHER_BYTES)),
            guess: AtomicUsize::new(SMALL_BYTES),
        }
    }

    /// Waits for the room of a request.
    pub(super) async fn admit(&self, n_bytes: usize) -> Claim {
        if n_bytes <= SMALL_BYTES {
            return None;
        }
        self.requests
            .clone()
            .acquire_many_owned(permits(n_bytes))
            .await
            .ok()
    }

    /// Lets `server` answer a get or fetch, and returns the answer with its room.
    pub(super) async fn read(&self, server: &Server, mut request: Request) -> (Response, Claim) {
        let (begun, wait) = (Instant::now(), replace_wait(&mut request, Duration::ZERO));
        let mut demand = None;
        loop {
            let (claim, own_wait) = match demand {
                Some(n_bytes) => (
                    self.demanded
                        .clone()
                        .acquire_many_owned(permits(n_bytes))
                        .await
                        .ok(),
                    Duration::ZERO,
                ),
                None => (
                    try_claim(&self.guessed, self.guess.load(Ordering::Acquire)),
                    wait.saturating_sub(begun.elapsed()),
                ),
            };
            replace_wait(&mut request, own_wait);
            let budget = ReadBudget(
                claim
                    .as_ref()
                    .map_or(SMALL_BYTES, OwnedSemaphorePermit::num_permits),
            );

            demand = match server.handle_within(&request, budget).await {
                Response::Error(error)
                    if let Some(ReadBudget(n_bytes)) = ReadBudget::demanded_by(&error) =>
                {
                    self.guess.store(n_bytes, Ordering::Release);
                    Some(n_bytes)
                }
                // Another fetch has taken the messages.
                Response::Fetched(none, FetchEnd::NoMessages)
                    if none.is_empty() && !wait.is_zero() =>
                {
                    if begun.elapsed() >= wait {
                        return (Response::Fetched(none, FetchEnd::Timeout), None);
                    }
                    None
                }
                response => return (response, claim),
            };
        }
    }

    /// Returns the answer to any other request with its room, or an error in its place.
    pub(super) fn keep(&self, response: Response) -> (Response, Claim) {
        let n_bytes = match &response {
            Response::Published(_) | Response::Message(_) | Response::Fetched(..) => 0,
            other => postcard::serialized_size(other).unwrap_or(0),
        };
        if n_bytes <= SMALL_BYTES {
            return (response, None);
        }
        match try_claim(&self.other, n_bytes.min(OTHER_BYTES)) {
            None => {
                let cause = "it was dropped, because this connection has too many unread answers";
                (
                    Response::Error(ApiError::OUTCOME_UNKNOWN.because(cause)),
                    None,
                )
            }
            claim => (response, claim),
        }
    }
}

/// Sets the time that a fetch waits for messages, and returns the earlier one.
fn replace_wait(request: &mut Request, wait: Duration) -> Duration {
    match request {
        Request::Fetch { fetch, .. } => std::mem::replace(&mut fetch.expires, wait),
        _ => Duration::ZERO,
    }
}

fn try_claim(room: &Arc<Semaphore>, n_bytes: usize) -> Claim {
    room.clone().try_acquire_many_owned(permits(n_bytes)).ok()
}

fn permits(n_bytes: usize) -> u32 {
    n_bytes.min(FETCH_BYTES_MAX) as u32
}
