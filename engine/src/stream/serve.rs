//! Reads the messages that a lagging follower requests, and keeps them on disk until the follower
//! has caught up.

use bytes::Bytes;
use interlock_sync::time::{Duration, Instant};

use super::Stream;
use super::catchup::encode_message;
use crate::store::StoreError;

/// The maximum number of messages in one response. `CHUNK_BYTES` limits its size.
const CHUNK_MESSAGES: usize = 512;
const CHUNK_BYTES: usize = 1 << 20;
/// The time for which removed messages stay on disk after a lagging follower's latest request.
const HOLD: Duration = Duration::from_secs(10);
/// The maximum time for which removed messages stay on disk for lagging followers, even if requests
/// keep arriving.
const HOLD_LIMIT: Duration = Duration::from_secs(600);

/// A temporary ban on reclaiming disk space, for followers that are catching up. Messages that
/// existed at log index `index` stay on disk while the ban lasts.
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

    /// Keeps the messages that existed at log index `index` on disk, for a follower that is
    /// catching up. Each call extends the time for which they are kept.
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
            // Do not extend an expired hold. `raise_floor` must clear it first, so that the disk
            // space can be reclaimed.
            Some(held) if held.is_over(now) => {}
            Some(held) => (held.index, held.asked) = (held.index.min(index), now),
        }
    }

    /// Lets the store reclaim the space of messages that were removed up to log index `index`. The
    /// log is never replayed from an earlier index. Messages that a lagging follower still needs
    /// are kept.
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

    /// Returns one chunk of the requested messages as they existed at log index `index`, and the
    /// next sequence to request. A message whose space has since been reclaimed is omitted, and the
    /// follower detects the gap.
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
