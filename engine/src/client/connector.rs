//! The client's background task, which talks to one server after another.
//!
//! It leaves a server that breaks the connection, stays silent, or says that another should be
//! tried. In the last case it sends the refused requests to the next server, in their order.

use std::collections::BTreeMap;
use std::sync::Arc;

use interlock_sync::channel::mpsc;
use interlock_sync::lock::Mutex;
use interlock_sync::net::OwnedWriteHalf;
use interlock_sync::select;
use interlock_sync::time::{Duration, Instant, interval, sleep, timeout};

use super::{BATCH_REQUESTS, ClientError, ClientOptions, Link, PendingRequest, State};
use crate::api::{Request, Response};
use crate::core::api_error::ApiError;
use crate::net::{ConnectionError, FrameSource, open_connection, write_within};
use crate::wire::{
    Greeting, HEADER_BYTES, Hello, Limit, Role, WireError, greeting_of, put_greeting, put_request,
    response_of,
};

/// The initial delay before reconnecting. It doubles up to [`RECONNECT_MAX`].
const RECONNECT_START: Duration = Duration::from_millis(20);
const RECONNECT_MAX: Duration = Duration::from_secs(1);
/// The interval between pings.
const PING: Duration = Duration::from_secs(1);
/// The silence after which a server is left for another. It doubles up to [`SILENCE_MAX`] while
/// connections keep ending that way, because a slow network looks the same.
const SILENCE_START: Duration = Duration::from_secs(5);
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The time that a server gets for its other answers after it has refused a request.
const PARTING: Duration = Duration::from_millis(250);

/// The background task that connects and reconnects.
pub(super) struct Connector {
    options: ClientOptions,
    receiver: mpsc::Receiver<PendingRequest>,
    state: Arc<State>,
    /// The requests to send before those in `receiver`.
    unsent: Vec<PendingRequest>,
    next_address: usize,
    silence: Duration,
}

/// The requests of one connection that have no result yet, by number.
#[derive(Default)]
struct InFlight {
    waiting: BTreeMap<u64, PendingRequest>,
    refused: BTreeMap<u64, (PendingRequest, ApiError)>,
    /// The highest number of a publish that was stored.
    last_stored: u64,
}

impl Connector {
    pub(super) fn new(
        options: ClientOptions,
        receiver: mpsc::Receiver<PendingRequest>,
        state: Arc<State>,
    ) -> Self {
        Self {
            options,
            receiver,
            state,
            unsent: Vec::new(),
            next_address: 0,
            silence: SILENCE_START,
        }
    }

    pub(super) async fn run(mut self) {
        let mut wait = RECONNECT_START;
        loop {
            let (begun, in_flight) = (Instant::now(), Mutex::default());
            let Err(error) = self.connect_and_talk(&in_flight).await else {
                return;
            };
            self.settle(in_flight.into_inner(), &error.to_string());
            if self.receiver.is_closed() && self.receiver.is_empty() {
                return;
            }

            if begun.elapsed() > 2 * SILENCE_MAX {
                self.silence = SILENCE_START;
            } else if matches!(error, ConnectionError::Silent(limit) if limit == self.silence) {
                self.silence = (2 * self.silence).min(SILENCE_MAX);
            }

            // Try every server once before pausing.
            let was_up = begun.elapsed() > RECONNECT_MAX;
            wait = if was_up { RECONNECT_START } else { wait };
            if was_up
                || self
                    .next_address
                    .is_multiple_of(self.options.addresses.len())
            {
                sleep(wait).await;
                wait = (wait * 2).min(RECONNECT_MAX);
            }
        }
    }

    /// Fails the requests of an ended connection, or keeps them for the next.
    fn settle(&mut self, in_flight: InFlight, error: &str) {
        *self.state.link.lock() = Link {
            server: None,
            last_error: Some(error.to_owned()),
        };
        for lost in in_flight.waiting.into_values() {
            lost.finish(Err(ClientError::Lost(error.to_owned())));
        }
        for (number, (mut pending, refusal)) in in_flight.refused {
            pending.n_refusals += 1;
            let is_overtaken =
                matches!(pending.request, Request::Publish(_)) && number < in_flight.last_stored;
            // The caller should learn the cause rather than time out at the next server.
            let has_time = 2 * pending.begun.elapsed() < self.options.timeout;
            if has_time && !is_overtaken && pending.n_refusals < self.options.addresses.len() {
                self.unsent.push(pending);
            } else {
                pending.finish(Ok(Response::Error(refusal)));
            }
        }
    }

    /// Talks to the next server. Returns `Ok` if the client has no further use for any.
    async fn connect_and_talk(
        &mut self,
        in_flight: &Mutex<InFlight>,
    ) -> Result<(), ConnectionError> {
        let addresses = &self.options.addresses;
        let Some(address) = addresses.get(self.next_address % addresses.len().max(1)) else {
            return Ok(());
        };
        self.next_address += 1;

        let hello = Hello::new(self.options.cluster.clone(), Role::Client);
        let (greeting, mut source, mut write_half) =
            open_connection(address, &hello, RECONNECT_MAX).await?;
        if let Greeting::Welcome { server, .. } = greeting {
            *self.state.link.lock() = Link {
                server: Some(server),
                last_error: None,
            };
        }
        source.set_limit(Limit::PEER);

        let mut reader = Reader {
            source,
            in_flight,
            silence: (addresses.len() > 1).then_some(self.silence),
        };
        let ended = select! {
            biased;
            refusal = reader.until_refused() => ConnectionError::Refused(refusal?),
            written = self.write(in_flight, &mut write_half) => match written {
                Ok(()) => return Ok(()),
                Err(error) => error,
            },
        };
        // The requests that are still unanswered after this count as lost.
        let _in_time = timeout(PARTING, reader.until_answered()).await;
        Err(ended)
    }

    /// Sends the queued requests, all that are waiting in one write, until the client is dropped.
    async fn write(
        &mut self,
        in_flight: &Mutex<InFlight>,
        half: &mut OwnedWriteHalf,
    ) -> Result<(), ConnectionError> {
        let (mut pings, mut bytes, mut number) = (interval(PING), Vec::new(), 0);
        loop {
            if self.unsent.is_empty() {
                select! {
                    biased;
                    _tick = pings.tick() => put_greeting(&mut bytes, &Greeting::Ping),
                    n_begun = self.receiver.recv_many(&mut self.unsent, BATCH_REQUESTS) => {
                        if n_begun == 0 {
                            return Ok(());
                        }
                    }
                }
            }

            for pending in self.unsent.drain(..).filter(|own| !own.answer.is_closed()) {
                number += 1;
                let begin = bytes.len();
                put_request(&mut bytes, number, &pending.request);
                let n_bytes = bytes.len() - begin - HEADER_BYTES;
                if n_bytes > Limit::CLIENT.0 as usize {
                    // Do not send an oversized request. The server would close the connection and
                    // so fail all requests in flight.
                    bytes.truncate(begin);
                    pending.finish(Err(ClientError::TooLarge { n_bytes }));
                } else {
                    in_flight.lock().waiting.insert(number, pending);
                }
            }

            write_within(half, &bytes, SILENCE_MAX).await?;
            bytes.clear();
            bytes.shrink_to(4 << 20);
        }
    }
}

/// The half of a connection that passes each response to its caller.
struct Reader<'a> {
    source: FrameSource,
    /// A leaf lock, shared with the writing half.
    in_flight: &'a Mutex<InFlight>,
    /// The silence after which the server is left, or `None` if there is no other.
    silence: Option<Duration>,
}

impl Reader<'_> {
    async fn until_refused(&mut self) -> Result<String, ConnectionError> {
        loop {
            if let Some(refusal) = self.next().await? {
                return Ok(refusal);
            }
        }
    }

    async fn until_answered(&mut self) {
        while !self.in_flight.lock().waiting.is_empty() && self.next().await.is_ok() {}
    }

    /// Handles one frame. Returns the server's words if they are a reason to leave it.
    async fn next(&mut self) -> Result<Option<String>, ConnectionError> {
        let frame = self
            .source
            .next_within(self.silence.unwrap_or(SILENCE_MAX))
            .await?;
        let Some(response) = response_of(&frame)? else {
            return match greeting_of(&frame)? {
                Some(Greeting::Pong) => Ok(None),
                _ => Err(WireError::Kind(frame.kind).into()),
            };
        };

        let mut in_flight = self.in_flight.lock();
        let Some(pending) = in_flight.waiting.remove(&frame.number) else {
            return Ok(None);
        };
        match response {
            Response::Error(error) if self.silence.is_some() && error.suggests_another_server() => {
                let words = error.to_string();
                in_flight.refused.insert(frame.number, (pending, error));
                return Ok(Some(words));
            }
            Response::Published(_) => {
                in_flight.last_stored = in_flight.last_stored.max(frame.number)
            }
            _ => {}
        }
        drop(in_flight);
        pending.finish(Ok(response));
        Ok(None)
    }
}
