//! The serving side of a catch-up: reads messages for a follower, and keeps them from being
//! reclaimed meanwhile.

use bytes::Bytes;
use interlock_sync::time::{Duration, Instant};

use super::Stream;
use super::catchup::encode_message;
use crate::store::StoreError;

/// The maximum number of messages in one response. `CHUNK_BYTES` limits its size.
const CHUNK_MESSAGES: usize = 512;
const CHUNK_BYTES: usize = 1 << 20;
/// The time for which a hold lasts after a follower's latest request.
const HOLD: Duration = Duration::from_secs(10);
/// The maximum duration of a hold, even if followers keep sending requests.
const HOLD_LIMIT: Duration = Duration::from_secs(600);

/// A hold for followers that are catching up. Messages that were live at `index` are not reclaimed
/// while it lasts.
pub(super) struct Hold {
    index: u64,
    since: Instant,
    asked: Instant,
}

impl Hold {
    fn is_over(&self, now: Instant) -> bool {
        now - self.asked > HOLD || now - self.since > HOLD_LIMIT
    }
}

impl Stream {
    /// Returns `true` if this replica has every live message up to `seq`.
    pub(crate) fn has_all_up_to(&self, seq: u64) -> bool {
        let inner = self.inner.lock();
        inner.is_caught_up && inner.state.extent().last_seq >= seq
    }

    /// Starts or extends the hold for a follower that is catching up to the snapshot at `index`.
    pub(crate) fn hold(&self, index: u64) {
        let now = Instant::now();
        let mut hold = self.hold.lock();
        match hold.as_mut() {
            None => {
                *hold = Some(Hold {
                    index,
                    since: now,
                    asked: now,
                })
            }
            // An expired hold is not renewed until the space has been reclaimed.
            Some(held) if held.is_over(now) => {}
            Some(held) => (held.index, held.asked) = (held.index.min(index), now),
        }
    }

    /// Lets the store reclaim messages removed up to `index`, since the log is never replayed from
    /// below it. A hold for a follower that is catching up lowers that bound.
    pub(super) fn raise_floor(&self, index: u64) {
        let held = {
            let mut hold = self.hold.lock();
            if hold
                .as_ref()
                .is_some_and(|held| held.is_over(Instant::now()))
            {
                *hold = None;
            }
            hold.as_ref().map_or(u64::MAX, |held| held.index)
        };
        self.store.set_reclaim_floor(index.min(held));
    }

    /// Returns a chunk of the messages in a range that were live at `index`, and the next sequence
    /// to request. A message that was since removed and reclaimed is omitted, and the follower
    /// detects the gap.
    ///
    /// # Errors
    /// Fails if the store is closed, or if the chunk's first message cannot be read.
    pub(crate) fn chunk(
        &self,
        index: u64,
        first_seq: u64,
        last_seq: u64,
    ) -> Result<(Vec<Bytes>, u64), StoreError> {
        let (mut messages, mut n_bytes, mut next) = (Vec::new(), 0, first_seq);
        let seqs = self
            .store
            .seqs_as_of((first_seq, last_seq), index, CHUNK_MESSAGES)?;
        let is_all = seqs.len() < CHUNK_MESSAGES;

        for seq in seqs {
            if n_bytes >= CHUNK_BYTES {
                return Ok((messages, next));
            }
            match self.store.load_kept(seq) {
                Ok(Some(message)) => {
                    let bytes = encode_message(&message);
                    n_bytes += bytes.len();
                    messages.push(bytes);
                }
                Ok(None) => {}
                Err(error) if messages.is_empty() => return Err(error),
                // The unreadable message starts the next chunk.
                Err(_) => return Ok((messages, next)),
            }
            next = seq + 1;
        }
        Ok((messages, if is_all { last_seq + 1 } else { next }))
    }
}
