//! Bounds the memory of one client connection: its unanswered requests and its unwritten answers.
//!
//! The size of an answer is not known in advance. A request for messages therefore waits until
//! there is room for as many of the largest that the connection has read. An answer that is larger
//! than that takes spare room, and is dropped if there is none.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use interlock_sync::lock::{AsyncMutex, OwnedSemaphorePermit, Semaphore};
use interlock_sync::time::Duration;

use super::Host;
use crate::api::{FETCH_BYTES_MAX, FetchEnd, MESSAGE_BYTES_MAX, Message, Request, Response};
use crate::core::api_error::ApiError;

const REQUEST_BYTES: usize = 16 << 20;
const EXPECTED_BYTES: usize = 32 << 20;
const SPARE_BYTES: usize = 32 << 20;
/// The size up to which a request or answer is only bounded by the number in flight.
const SMALL_BYTES: usize = 2 << 10;
/// The least room that a request for messages waits for. It bounds how many run at once.
const RESERVED_BYTES_MIN: usize = 512 << 10;

/// Some bytes of a connection's room, which are free again when this is dropped.
pub(super) type Space = Option<OwnedSemaphorePermit>;

/// The room of one connection. Each permit is a byte.
pub(super) struct Room {
    requests: Arc<Semaphore>,
    expected: Arc<Semaphore>,
    spare: Arc<Semaphore>,
    /// The size of the largest message that was read, or 0 before the first.
    largest: AtomicUsize,
    /// Held while a request waits for `expected`, so that the next one estimates its answer late.
    turn: AsyncMutex<()>,
}

impl Room {
    pub(super) fn new() -> Self {
        Self {
            requests: Arc::new(Semaphore::new(REQUEST_BYTES)),
            expected: Arc::new(Semaphore::new(EXPECTED_BYTES)),
            spare: Arc::new(Semaphore::new(SPARE_BYTES)),
            largest: AtomicUsize::new(0),
            turn: AsyncMutex::new(()),
        }
    }

    /// Waits for the room of a request.
    pub(super) async fn admit(&self, n_bytes: usize) -> Space {
        if n_bytes <= SMALL_BYTES {
            return None;
        }
        self.requests
            .clone()
            .acquire_many_owned(permits(n_bytes))
            .await
            .ok()
    }

    /// Lets `host` answer a request, and returns the answer with its room.
    pub(super) async fn answer<H: Host>(
        &self,
        host: &Arc<H>,
        request: Request,
    ) -> (Response, Space) {
        match &request {
            Request::MessageGet { .. } | Request::MessageGetDirect { .. } => loop {
                let reserved = self.reserve(1).await;
                // The next reservation covers an answer that did not fit.
                if let Some(kept) = self.keep(host.clone().handle(request.clone()).await, reserved)
                {
                    return kept;
                }
            },
            // A fetch may wait for long, so it holds room only for the messages that are there.
            Request::Fetch { fetch, .. } => {
                let reserved = self.reserve(fetch.batch as usize).await;
                let response = host.clone().handle(without_wait(request.clone())).await;
                if fetch.expires.is_zero()
                    || response != Response::Fetched(Vec::new(), FetchEnd::NoMessages)
                {
                    return self.keep_or_replace(response, reserved);
                }
            }
            _ => {}
        }
        self.keep_or_replace(host.clone().handle(request).await, None)
    }

    /// Returns an answer with its room, or an error in its place.
    pub(super) fn keep_or_replace(&self, response: Response, reserved: Space) -> (Response, Space) {
        self.keep(response, reserved).unwrap_or_else(|| {
            let cause = "the answer was dropped, because this connection has too many unread ones";
            (
                Response::Error(ApiError::OUTCOME_UNKNOWN.because(cause)),
                None,
            )
        })
    }

    async fn reserve(&self, n_messages: usize) -> Space {
        let _turn = self.turn.lock().await;
        let n_each = match self.largest.load(Ordering::Acquire) {
            0 => MESSAGE_BYTES_MAX,
            largest => largest,
        };
        let n_bytes = n_messages
            .saturating_mul(n_each)
            .clamp(RESERVED_BYTES_MIN, FETCH_BYTES_MAX);
        self.expected
            .clone()
            .acquire_many_owned(permits(n_bytes))
            .await
            .ok()
    }

    fn keep(&self, response: Response, reserved: Space) -> Option<(Response, Space)> {
        let n_bytes = self.measure(&response);
        if n_bytes <= SMALL_BYTES {
            return Some((response, None));
        }
        let take =
            |room: &Arc<Semaphore>| room.clone().try_acquire_many_owned(permits(n_bytes)).ok();
        let space = reserved
            .and_then(|mut all| all.split(n_bytes))
            .or_else(|| take(&self.expected))
            .or_else(|| take(&self.spare))?;
        Some((response, Some(space)))
    }

    /// Returns the size of an answer, and notes that of its messages.
    fn measure(&self, response: &Response) -> usize {
        let of_message = |message: &Message| {
            let n_bytes = size_of::<Message>()
                + message.subject.len()
                + message.headers.len()
                + message.payload.len();
            self.largest.fetch_max(n_bytes, Ordering::AcqRel);
            n_bytes
        };
        let n_bytes = match response {
            Response::Published(_) => 0,
            Response::Message(message) => of_message(message),
            Response::Fetched(all, _) => all.iter().map(|own| of_message(&own.message)).sum(),
            other => postcard::serialize_with_flavor(other, postcard::ser_flavors::Size::default())
                .unwrap_or(0),
        };
        n_bytes.min(FETCH_BYTES_MAX)
    }
}

fn without_wait(mut request: Request) -> Request {
    if let Request::Fetch { fetch, .. } = &mut request {
        fetch.expires = Duration::ZERO;
    }
    request
}

fn permits(n_bytes: usize) -> u32 {
    u32::try_from(n_bytes).expect("no frame has 4 GiB")
}
