//! Simulated clients that publish and read while faults are injected. They record the responses
//! that they receive.

use std::sync::Arc;

use interlock_sync::lock::Mutex;
use interlock_sync::random::Random;
use interlock_sync::task;
use interlock_sync::time::{Duration, Instant, sleep, timeout};

use super::history::{Attempt, Batch, History, LastSeqRead, Purge, Removal};
use super::swarm::{Swarm, TestStream};
use super::world::Servers;
use super::{Connection, consumer_clients, pipeline};
use crate::api::{Expectations, Publish, Request, Response};
use crate::core::api_error::{ApiError, Effect};
use crate::core::entry::BatchPart;
use crate::server::Server;

/// The time that a client waits for a response.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The number of clients that publish one message at a time.
const N_PUBLISHERS: u64 = 3;
/// The maximum number of times that a client sends a message that has a deduplication id.
const MAX_TRIES: usize = 4;

/// The state shared by the clients of a run.
pub(super) struct Clients {
    /// The servers that clients can send requests to.
    pub servers: Servers,
    /// The requests and responses observed so far.
    pub history: Mutex<History>,
    /// The time at which the clients started.
    pub started: Instant,
    parts: Vec<TestStream>,
    is_over: Mutex<bool>,
}

impl Clients {
    /// Creates the shared state for a run that starts now.
    pub(super) fn new(servers: Servers, parts: &[TestStream]) -> Arc<Self> {
        Arc::new(Self {
            servers,
            history: Mutex::default(),
            started: Instant::now(),
            parts: parts.to_vec(),
            is_over: Mutex::new(false),
        })
    }

    /// Returns the time since the run started, in nanoseconds.
    pub(super) fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Returns `true` if the clients should stop.
    pub(super) fn is_over(&self) -> bool {
        *self.is_over.lock()
    }

    /// Signals the clients to stop.
    pub(super) fn end(&self) {
        *self.is_over.lock() = true;
    }

    /// Sends a request to a random running server.
    pub(super) async fn ask(&self, random: &mut Random, request: Request) -> Response {
        let server = self.servers.draw(random);
        let Some(server) = server else {
            return Response::Silence;
        };
        match request {
            Request::Publish(_) => {
                self.receive(&server, Connection::to(&server).send(request))
                    .await
            }
            _ => self.receive(&server, server.handle(request)).await,
        }
    }

    /// Waits for an answer of `server`, as long as a client does.
    pub(super) async fn receive(
        &self,
        server: &Arc<Server>,
        answer: impl Future<Output = Response>,
    ) -> Response {
        let response = timeout(TIMEOUT, answer).await.unwrap_or(Response::Silence);
        // A response from a server that has lost power never reaches the client.
        if self.servers.is_running(server) {
            response
        } else {
            Response::Silence
        }
    }

    /// Records a response that a correct engine could not have given.
    pub(super) fn record_impossible(&self, what: String) {
        self.history.lock().impossible.push(what);
    }

    pub(super) fn some_stream(&self, random: &mut Random) -> &'static str {
        let n_parts = self.parts.len() as u64;
        self.parts[usize::try_from(random.below(n_parts)).unwrap_or(0)].name()
    }

    /// Spawns all client tasks.
    pub(super) fn begin(self: &Arc<Self>, seed: u64, swarm: &Swarm) -> Vec<task::JoinHandle<()>> {
        let random = |name: &str| Random::split(seed, name);

        let mut tasks: Vec<_> = (0..N_PUBLISHERS)
            .map(|number| {
                task::spawn(publish_for_ever(
                    self.clone(),
                    random(&format!("publisher {number}")),
                    number,
                ))
            })
            .collect();
        tasks.push(task::spawn(send_batches(self.clone(), random("batches"))));
        tasks.push(task::spawn(read_for_ever(self.clone(), random("reader"))));
        tasks.push(task::spawn(consumer_clients::consume(
            self.clone(),
            random("consumer"),
        )));

        if swarm.parts.contains(&TestStream::W) {
            tasks.push(task::spawn(consumer_clients::work(
                self.clone(),
                random("worker"),
            )));
        }
        if swarm.has_ephemerals {
            tasks.push(task::spawn(consumer_clients::churn_consumers(
                self.clone(),
                random("ephemerals"),
            )));
            tasks.push(task::spawn(consumer_clients::keep_alive(
                self.clone(),
                random("keeper"),
            )));
            tasks.push(task::spawn(consumer_clients::process_slowly(
                self.clone(),
                random("sloth"),
            )));
        }
        if swarm.has_bursts {
            tasks.push(task::spawn(pipeline::publish_in_bursts(
                self.clone(),
                random("bursts"),
            )));
        }
        if swarm.has_deletions {
            tasks.push(task::spawn(delete_for_ever(
                self.clone(),
                random("deletions"),
            )));
        }
        tasks
    }
}

/// The mode in which a message is published.
enum PublishMode {
    /// A single attempt.
    Plain,
    /// With a message id, retried until it is acknowledged.
    WithId,
    /// The client reads the stream's last sequence number, and publishes on condition that this
    /// number has not changed.
    Expecting,
}

async fn publish_for_ever(clients: Arc<Clients>, mut random: Random, number: u64) {
    let mut count = 0_u64;
    while !clients.is_over() {
        sleep(Duration::from_millis(random.below(400))).await;
        count += 1;
        let stream = clients.some_stream(&mut random);
        let manner = match random.below(10) {
            0 | 1 => PublishMode::WithId,
            2 => PublishMode::Expecting,
            _ => PublishMode::Plain,
        };

        let payload = format!("{number}/{count}").into_bytes();
        publish(
            &clients,
            &mut random,
            Sending {
                stream,
                subject: format!("{stream}.{number}"),
                payload,
                manner,
            },
        )
        .await;
    }
}

/// A message to be published.
struct Sending {
    stream: &'static str,
    subject: String,
    payload: Vec<u8>,
    manner: PublishMode,
}

async fn publish(clients: &Arc<Clients>, random: &mut Random, sending: Sending) {
    let Sending {
        stream,
        subject,
        payload,
        manner,
    } = sending;
    let mut message = Publish {
        subject: subject.clone(),
        payload: payload.clone(),
        ..Publish::default()
    };
    let mut tries = 1;

    match manner {
        PublishMode::Plain => {}
        PublishMode::WithId => {
            message.msg_id = Some(String::from_utf8_lossy(&payload).into_owned());
            tries = MAX_TRIES;
        }
        PublishMode::Expecting => {
            let Response::Stream(info) = clients
                .ask(random, Request::StreamInfo(stream.to_owned()))
                .await
            else {
                return;
            };
            message.expect = Expectations {
                last_seq: Some(info.totals.last_seq),
                ..Expectations::default()
            };
        }
    }

    let expected = message.expect.last_seq;
    let sent = clients.now();
    let mut attempt = Attempt {
        stream: stream.to_owned(),
        subject,
        payload,
        sent,
        acknowledged: None,
        is_refused: false,
    };

    for _ in 0..tries {
        let response = clients.ask(random, Request::Publish(message.clone())).await;
        tracing::debug!(
            stream,
            "{} of {sent}: {response:?} at {}",
            attempt.text(),
            clients.now()
        );
        if let Response::Published(ack) = &response {
            attempt.acknowledged = Some((ack.seq, clients.now()));
            if expected.is_some_and(|last_seq| ack.seq != last_seq + 1) {
                clients.record_impossible(format!(
                    "{} went behind {expected:?} of {stream}, and is {}",
                    attempt.text(),
                    ack.seq
                ));
            }
            break;
        }
        // After several tries, the last response says nothing about the earlier ones.
        attempt.is_refused = (expected.is_some() && is_wrong_sequence(&response))
            || (tries == 1 && had_no_effect(&response));
    }

    clients.history.lock().attempts.push(attempt);
}

/// Returns `true` for an error that promises that the message is not stored.
pub(super) fn had_no_effect(response: &Response) -> bool {
    matches!(response, Response::Error(error) if error.effect() == Some(Effect::None)
        || error.err_code == ApiError::UNAVAILABLE.err_code)
}

fn is_wrong_sequence(response: &Response) -> bool {
    matches!(response, Response::Error(error) if error.err_code == ApiError::wrong_last_sequence(0).err_code)
}

async fn send_batches(clients: Arc<Clients>, mut random: Random) {
    let mut count = 0_u64;
    while !clients.is_over() {
        sleep(Duration::from_millis(random.below(5_000))).await;
        count += 1;
        let n_messages = 2 + u32::try_from(random.below(3)).unwrap_or(0);
        let payloads: Vec<Vec<u8>> = (1..=n_messages)
            .map(|seq| format!("batch {count}/{seq}").into_bytes())
            .collect();
        send_batch(&clients, &mut random, &format!("batch {count}"), payloads).await;
    }
}

async fn send_batch(clients: &Arc<Clients>, random: &mut Random, id: &str, payloads: Vec<Vec<u8>>) {
    let stream = TestStream::A.name();
    let sent = clients.now();
    let n_messages = payloads.len();
    let mut last_seq = None;
    let subject = format!("{stream}.batch");

    // Sometimes delay the commit until just before or after the batch's timeout.
    let pause = if random.chance(10) {
        Duration::from_millis(8_500 + random.below(3_000))
    } else {
        Duration::ZERO
    };

    for (seq, payload) in (1_u32..).zip(&payloads) {
        let commit = usize::try_from(seq).is_ok_and(|seq| seq == n_messages);
        if commit {
            sleep(pause).await;
        }
        let batch = Some(BatchPart {
            id: id.to_owned(),
            seq,
            commit,
        });
        let message = Publish {
            subject: subject.clone(),
            payload: payload.clone(),
            batch,
            ..Publish::default()
        };
        match clients.ask(random, Request::Publish(message)).await {
            Response::Published(ack) if commit => last_seq = Some((ack.seq, clients.now())),
            Response::Done if !commit => {}
            // The batch has failed, so sending the rest is pointless.
            _ => break,
        }
    }

    let mut history = clients.history.lock();
    for (behind, payload) in (0_u64..).zip(payloads.iter().rev()) {
        let acknowledged = last_seq.map(|(seq, at)| (seq.saturating_sub(behind), at));
        let (stream, subject, payload) = (stream.to_owned(), subject.clone(), payload.clone());
        history.attempts.push(Attempt {
            stream,
            subject,
            payload,
            sent,
            acknowledged,
            is_refused: false,
        });
    }
    history.batches.push(Batch {
        stream: stream.to_owned(),
        payloads,
    });
}

async fn read_for_ever(clients: Arc<Clients>, mut random: Random) {
    while !clients.is_over() {
        sleep(Duration::from_millis(random.below(900))).await;
        let stream = clients.some_stream(&mut random);
        let sent = clients.now();
        let response = clients
            .ask(&mut random, Request::StreamInfo(stream.to_owned()))
            .await;
        if let Response::Stream(info) = response {
            let (answered, last_seq) = (clients.now(), info.totals.last_seq);
            tracing::debug!(
                "{stream} read of {sent}: {last_seq} at {answered} of {:?}",
                info.cluster
            );
            let read = LastSeqRead {
                stream: stream.to_owned(),
                sent,
                answered,
                last_seq,
            };
            clients.history.lock().reads.push(read);
        }
    }
}

/// Deletes acknowledged messages from streams `B` and `C`, and occasionally purges one of them.
/// These are the streams whose replica count or servers change during a run.
async fn delete_for_ever(clients: Arc<Clients>, mut random: Random) {
    while !clients.is_over() {
        sleep(Duration::from_millis(random.below(3_000))).await;
        let stream = if random.chance(50) {
            TestStream::B
        } else {
            TestStream::C
        }
        .name();
        if random.chance(5) {
            purge(&clients, &mut random, stream).await;
            continue;
        }

        let known: Vec<u64> = {
            let history = clients.history.lock();
            let of_stream = history
                .attempts
                .iter()
                .filter(|attempt| attempt.stream == stream);
            of_stream
                .filter_map(|attempt| attempt.acknowledged)
                .map(|(seq, _)| seq)
                .collect()
        };
        let Some(seq) = known.get(usize::try_from(random.below(known.len() as u64)).unwrap_or(0))
        else {
            continue;
        };

        let request = Request::MessageDelete {
            stream: stream.to_owned(),
            seq: *seq,
        };
        let is_confirmed = clients.ask(&mut random, request).await == Response::Done;
        clients.history.lock().removals.push(Removal {
            stream: stream.to_owned(),
            seq: *seq,
            is_confirmed,
        });
    }
}

async fn purge(clients: &Clients, random: &mut Random, stream: &str) {
    let sent = clients.now();
    let request = Request::StreamPurge {
        stream: stream.to_owned(),
        filter: None,
        keep: 0,
    };
    let confirmed = match clients.ask(random, request).await {
        Response::Removed(_) => Some(clients.now()),
        _ => None,
    };
    clients.history.lock().purges.push(Purge {
        stream: stream.to_owned(),
        sent,
        confirmed,
    });
}
