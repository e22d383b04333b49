//! Catch-up: a follower that received a snapshot fetches the messages it lacks from the leader.
//!
//! The follower requests the messages that existed at the snapshot's index. Members also serve
//! messages that were removed later, as long as the records are still on disk. If a missing message
//! precedes the follower's last one, the follower wipes and rebuilds its replica.
//!
//! A lost connection or a stopping server ends the request at once on both sides, and each side
//! emits an event. The follower then pauses and asks another member. Such a failure says nothing
//! about the messages, so at first it does not count as an attempt. It counts once three unanswered
//! attempts would have timed out.
//!
//! A stream snapshot contains no messages. It holds the configuration, the applied index, the first
//! and last sequence, the ranges of removed sequences, and the message and byte totals. It also
//! holds the count of rejected messages (`clfs`), the last message's time and id, and recent
//! message ids for detecting duplicates.
//!
//! When a follower receives a snapshot, it deletes the messages that the snapshot lists as removed.
//! It fetches the messages it lacks, trying the leader and the other members in turn, and syncs
//! them. Only then does it install the snapshot. A message that arrives damaged causes a write
//! error and is not requested again.
//!
//! A follower fetching missing messages waits 5 s for each response and makes three attempts, 2 s
//! apart. If all fail, the messages may no longer exist, so it asks the leader for a newer
//! snapshot. If none arrives within 20 s, or its own store has lost messages, the follower *resets*
//! the stream: if another voter answers that it has the messages, it deletes its copy and fetches
//! everything again. Consecutive resets are 1, 2, 4, 8 and then 16 s apart. A group's only voter
//! fails instead, until the operator accepts the loss.

use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use interlock_sync::time::{Duration, Instant, sleep, timeout};
use interlock_sync::token::CancellationToken;

use super::Stream;
use super::apply::Failure;
use crate::calls::Unanswered;
use crate::core::meta::decode;
use crate::core::names::ServerId;
use crate::core::stream::{StreamSnapshot, StreamState};
use crate::core::write_error::WriteError;
use crate::engine::Engine;
use crate::events::Event;
pub use crate::peer::CatchupAnswer;
use crate::peer::PeerFrame;
use crate::raft::Node;
use crate::store::{NewMessage, StoredMessage};

/// The maximum time to wait for each response when fetching missing messages.
const START_LIMIT: Duration = Duration::from_secs(5);
/// The number of attempts to fetch missing messages. `PAUSE` is the delay between attempts.
const ATTEMPTS: u32 = 3;
const PAUSE: Duration = Duration::from_secs(2);

/// The result of bringing the local replica up to a snapshot received from the leader.
pub(super) enum CatchupEnd {
    /// All messages are present and durable.
    Complete,
    /// The monitor was asked to exit.
    StopRequested,
    /// The catch-up failed, and a retry would fail too.
    Failed(Failure),
    /// The local data cannot be completed, so the store must be refilled from scratch.
    NeedsReset(String),
    /// None of the members that were asked has this snapshot's messages, so a newer snapshot is
    /// needed.
    NeedsNewerSnapshot(String),
}

/// The reason why one catch-up attempt failed.
enum AttemptEnd {
    Again(String),
    /// The connection to the source was lost. The source may still have the messages.
    Lost(&'static str),
    Failed(Failure),
}

impl AttemptEnd {
    fn again(why: &str) -> Self {
        Self::Again(why.to_owned())
    }
}

impl From<Failure> for AttemptEnd {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// Encodes a message for transfer: a checksum, then its fields.
pub(super) fn encode_message(message: &StoredMessage) -> Bytes {
    let mut body = Vec::with_capacity(
        32 + message.subject.len() + message.headers.len() + message.payload.len(),
    );
    body.put_u64_le(message.seq);
    body.put_u64_le(message.time_ns);
    body.put_u32_le(u32::try_from(message.subject.len()).unwrap_or(u32::MAX));
    body.put_u32_le(u32::try_from(message.headers.len()).unwrap_or(u32::MAX));
    body.put_slice(message.subject.as_bytes());
    body.put_slice(&message.headers);
    body.put_slice(&message.payload);
    let mut bytes = Vec::with_capacity(4 + body.len());
    bytes.put_u32_le(crc32c::crc32c(&body));
    bytes.put_slice(&body);
    bytes.into()
}

/// Decodes a transferred message. Returns `None` if it is corrupt.
pub(super) fn decode_message(bytes: &Bytes) -> Option<StoredMessage> {
    let number = |at: usize| Some(u32::from_le_bytes(bytes.get(at..at + 4)?.try_into().ok()?));
    let long = |at: usize| Some(u64::from_le_bytes(bytes.get(at..at + 8)?.try_into().ok()?));
    if number(0)? != crc32c::crc32c(bytes.get(4..)?) {
        return None;
    }
    let (seq, time_ns) = (long(4)?, long(12)?);
    let subject_end = 28 + usize::try_from(number(20)?).ok()?;
    let headers_end = subject_end + usize::try_from(number(24)?).ok()?;
    let subject = std::str::from_utf8(bytes.get(28..subject_end)?)
        .ok()?
        .to_owned();
    let headers = (headers_end <= bytes.len()).then(|| bytes.slice(subject_end..headers_end))?;
    Some(StoredMessage {
        seq,
        time_ns,
        subject,
        headers,
        payload: bytes.slice(headers_end..),
    })
}

impl Stream {
    /// Brings the stream up to a received snapshot. Applies the snapshot's deletions, fetches the
    /// missing messages, then installs the snapshot's state.
    pub(super) async fn adopt_snapshot(
        self: &Arc<Self>,
        engine: &Arc<Engine>,
        node: &Node,
        token: &CancellationToken,
        data: &[u8],
    ) -> CatchupEnd {
        let snapshot = match decode::<StreamSnapshot>("stream snapshot", data) {
            Ok(snapshot) => snapshot,
            Err(error) => {
                return CatchupEnd::Failed(Failure::Write(WriteError::other(error.to_string())));
            }
        };

        self.inner.lock().is_caught_up = false;
        if let Err(failure) = self.adopt_deletes(&snapshot).await {
            return CatchupEnd::Failed(failure);
        }

        self.catching_up.send_replace(true);
        let node_quit = node.quit();
        let caught_up = interlock_sync::select! {
            biased;
            () = token.cancelled() => None,
            () = node_quit.cancelled() => None,
            () = engine.context().quit.cancelled() => None,
            end = self.fetch_missing(engine, node, &snapshot) => Some(end),
        };
        if let Some(Err(CatchupEnd::NeedsReset(reason) | CatchupEnd::NeedsNewerSnapshot(reason))) =
            &caught_up
            && node.status().is_sole_voter(engine.me())
        {
            self.catching_up.send_replace(false);
            return self.give_up_missing(engine, snapshot, reason);
        }
        // A stream that waits for a newer snapshot still counts as catching up.
        self.catching_up.send_replace(matches!(
            caught_up,
            Some(Err(CatchupEnd::NeedsNewerSnapshot(_)))
        ));

        match caught_up {
            None => CatchupEnd::StopRequested,
            Some(Err(end)) => end,
            Some(Ok(())) => self.finish_catchup(snapshot).await,
        }
    }

    async fn adopt_deletes(&self, snapshot: &StreamSnapshot) -> Result<(), Failure> {
        let extent = &snapshot.extent;
        if self.store.totals().last_seq > extent.last_seq {
            self.store.truncate(extent.last_seq)?;
        }
        self.store.compact(extent.first_seq, snapshot.applied)?;
        for gone in extent.deleted.iter() {
            // Reads go to the store, so it must not contain messages that the other replicas
            // deleted.
            let mut from = *gone.start();
            while let Some(seq) = self
                .store
                .seq_at_or_above(from, None)?
                .filter(|seq| seq <= gone.end())
            {
                self.store.remove(seq, snapshot.applied)?;
                from = seq + 1;
            }
        }
        Ok(self.flush().await?)
    }

    async fn fetch_missing(
        &self,
        engine: &Arc<Engine>,
        node: &Node,
        snapshot: &StreamSnapshot,
    ) -> Result<(), CatchupEnd> {
        let mut why = String::new();
        let begun = Instant::now();
        let (mut n_asked, mut n_failed) = (0, 0);
        while n_failed < ATTEMPTS {
            let missing = snapshot.extent.missing(self.store.as_ref());
            let (Some(first), Some(last)) = (missing.first(), missing.last()) else {
                return Ok(());
            };
            let range = *first.start()..=*last.end();
            if *range.start() <= self.store.totals().last_seq {
                return Err(CatchupEnd::NeedsReset(format!(
                    "sequence {} is lost",
                    range.start()
                )));
            }

            if n_asked > 0 {
                sleep(PAUSE).await;
            }
            if crate::mutant!(FailCatchupOfNewLeader) && node.status().leader == Some(engine.me()) {
                let error = WriteError::other(format!("stream {}: already the leader", self.name));
                return Err(CatchupEnd::Failed(Failure::Write(error)));
            }
            let source = self.source(engine, node, n_asked).await;
            (n_asked, n_failed) = (n_asked + 1, n_failed + 1);
            let Some(source) = source else {
                "nobody is there to be asked".clone_into(&mut why);
                continue;
            };

            match self.attempt(engine, source, snapshot, range).await {
                Ok(()) => {}
                Err(AttemptEnd::Failed(failure)) => return Err(CatchupEnd::Failed(failure)),
                Err(AttemptEnd::Again(reason)) => why = reason,
                Err(AttemptEnd::Lost(reason)) => {
                    why = format!("{source}: {reason}");
                    let lost = Event::CatchupEnded {
                        stream: self.name.clone(),
                        with: source,
                        reason,
                    };
                    engine.context().events.emit(lost);
                    // A lost connection does not count as a failure until all attempts would have
                    // timed out anyway.
                    n_failed -= u32::from(begun.elapsed() < START_LIMIT * ATTEMPTS);
                }
            }
        }

        if snapshot.extent.missing(self.store.as_ref()).is_empty() {
            return Ok(());
        }
        Err(CatchupEnd::NeedsNewerSnapshot(format!(
            "{ATTEMPTS} attempts to catch up failed: {why}"
        )))
    }

    async fn attempt(
        &self,
        engine: &Arc<Engine>,
        source: ServerId,
        snapshot: &StreamSnapshot,
        range: RangeInclusive<u64>,
    ) -> Result<(), AttemptEnd> {
        let mut next = *range.start();
        while next <= *range.end() {
            // Register the call before sending, so that the response always finds it (O-40).
            let context = engine.context();
            let call = context.catchups.begin_to(source);
            let request = PeerFrame::CatchupRequest {
                id: call.number(),
                stream: self.name.clone(),
                created_ns: self.created_ns,
                index: snapshot.applied,
                first_seq: next,
                last_seq: *range.end(),
            };
            if !context.network.is_reachable(source) || !context.network.try_send(source, request) {
                return Err(AttemptEnd::Lost("there is no connection"));
            }

            match call.outcome(START_LIMIT).await {
                Err(Unanswered::Late) => return Err(AttemptEnd::again("no answer came")),
                Err(Unanswered::Ended) => return Err(AttemptEnd::Lost("the connection is lost")),
                Ok(CatchupAnswer::Refused(reason)) => {
                    return Err(AttemptEnd::Again(format!("{source} refused: {reason}")));
                }
                Ok(CatchupAnswer::Messages { messages, next_seq }) => {
                    self.take_messages(snapshot, &messages)?;
                    if next_seq <= next {
                        return Err(AttemptEnd::again("none of them came"));
                    }
                    self.check_for_gap(snapshot, next_seq.min(*range.end() + 1))?;
                    next = next_seq;
                }
            }
        }
        Ok(())
    }

    /// Chooses the server to fetch messages from: the leader first, then the other members in turn.
    /// Even the leader may lack the snapshot's messages.
    async fn source(&self, engine: &Arc<Engine>, node: &Node, attempt: u32) -> Option<ServerId> {
        if attempt == 0 {
            let mut status = node.watch();
            let known = timeout(
                START_LIMIT,
                status.wait_for(|status| status.leader.is_some()),
            )
            .await;
            let leader = known.ok().and_then(Result::ok).and_then(|seen| seen.leader);
            if let Some(leader) = leader.filter(|leader| *leader != engine.me()) {
                return Some(leader);
            }
        }
        let group = self.member.group();
        let others: Vec<ServerId> = group
            .peers
            .into_iter()
            .filter(|peer| *peer != engine.me())
            .collect();
        let turn = usize::try_from(attempt).unwrap_or(0) % others.len().max(1);
        others.get(turn).copied()
    }

    fn take_messages(
        &self,
        snapshot: &StreamSnapshot,
        messages: &[Bytes],
    ) -> Result<(), AttemptEnd> {
        for bytes in messages {
            let Some(message) = decode_message(bytes) else {
                if crate::mutant!(RetryCorruptCatchupMessage) {
                    return Err(AttemptEnd::again("a message is damaged"));
                }
                // Do not retry: the leader would send the same bytes again.
                let error = WriteError::other(format!(
                    "stream {}: a catch-up message is damaged",
                    self.name
                ));
                return Err(Failure::Write(error).into());
            };

            if !snapshot.extent.is_live(message.seq) || self.store.totals().last_seq >= message.seq
            {
                continue;
            }
            self.check_for_gap(snapshot, message.seq)?;
            let stored = self.store_caught_up(snapshot.applied, &message);
            stored.map_err(AttemptEnd::Failed)?;
        }
        Ok(())
    }

    /// Fails if the sender skipped a message below `seq` that the snapshot contains. Nothing past
    /// the gap is stored, so another server can still supply that message.
    fn check_for_gap(&self, snapshot: &StreamSnapshot, seq: u64) -> Result<(), AttemptEnd> {
        let next = snapshot.extent.next_live(self.store.totals().last_seq + 1);
        match next.filter(|live| *live < seq) {
            Some(live) => Err(AttemptEnd::Again(format!("sequence {live} is gone"))),
            None => Ok(()),
        }
    }

    fn store_caught_up(&self, index: u64, message: &StoredMessage) -> Result<(), Failure> {
        if message.seq > self.store.totals().last_seq + 1 {
            self.store.skip(message.seq - 1, index)?;
        }
        Ok(self.store.append(&NewMessage {
            seq: message.seq,
            index,
            time_ns: message.time_ns,
            subject: &message.subject,
            headers: &message.headers,
            payload: &message.payload,
        })?)
    }

    /// Flushes the store, then installs the snapshot's state. The flush comes first because a
    /// leader may rely on whatever a follower claims to have (O-21).
    async fn finish_catchup(&self, snapshot: StreamSnapshot) -> CatchupEnd {
        if snapshot.extent.last_seq > self.store.totals().last_seq
            && let Err(error) = self.store.skip(snapshot.extent.last_seq, snapshot.applied)
        {
            return CatchupEnd::Failed(error.into());
        }
        if let Err(error) = self.flush().await
            && !crate::mutant!(IgnoreCatchupFlushError)
        {
            return CatchupEnd::Failed(error.into());
        }
        match StreamState::restore(snapshot, self.store.as_ref()) {
            Ok(state) => self.complete_catchup(state),
            Err(lost) => CatchupEnd::NeedsReset(lost.to_string()),
        }
    }

    /// Goes on without messages that no other server can supply, if the operator allows it.
    fn give_up_missing(&self, engine: &Engine, snapshot: StreamSnapshot, why: &str) -> CatchupEnd {
        if !engine.accepts_loss() {
            return CatchupEnd::Failed(Failure::Write(WriteError::damage(format!(
                "stream {}: {why}, and no other server has joined it; restore the directory, or \
                 accept the loss with `interlock-engine folder repair DIR --accept-loss`",
                self.name
            ))));
        }
        match self.adopt_rest(snapshot) {
            Ok(state) => self.complete_catchup(state),
            Err(error) => CatchupEnd::Failed(error.into()),
        }
    }

    fn complete_catchup(&self, state: StreamState) -> CatchupEnd {
        let last_seq = state.extent().last_seq;
        let mut inner = self.inner.lock();
        inner.state = state;
        inner.is_caught_up = true;
        drop(inner);
        self.last_seq.send_replace(last_seq);
        CatchupEnd::Complete
    }
}

#[cfg(test)]
mod tests {
    use super::{decode_message, encode_message};
    use crate::store::StoredMessage;
    use bytes::Bytes;

    #[test]
    fn a_message_comes_back_and_a_damaged_one_does_not() {
        let message = StoredMessage {
            seq: 7,
            time_ns: 9,
            subject: "orders.eu".to_owned(),
            headers: Bytes::from_static(b"h: 1"),
            payload: Bytes::from_static(b"payload"),
        };
        let bytes = encode_message(&message);
        assert_eq!(decode_message(&bytes), Some(message));
        for at in 0..bytes.len() {
            let mut damaged = bytes.to_vec();
            damaged[at] ^= 1;
            assert_eq!(decode_message(&damaged.into()), None, "byte {at}");
        }
        for length in 0..bytes.len() {
            assert_eq!(
                decode_message(&bytes.slice(..length)),
                None,
                "cut at {length}"
            );
        }
    }
}
