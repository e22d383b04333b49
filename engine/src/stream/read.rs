//! Reads a stream's messages and totals. Reads keep working after a write error, except behind a
//! kept log.

use std::sync::Arc;

use interlock_sync::time::{Duration, timeout};

use super::publish::NoAnswer;
use super::{Stream, envelope};
use crate::api::{Message, MessageAt, StreamInfo, StreamTotals};
use crate::core::api_error::ApiError;
use crate::core::contents::Extent;
use crate::store::{StoreError, StoredMessage, Totals};

/// The maximum time a read waits for this server to apply the entries committed before it.
const READ_LIMIT: Duration = Duration::from_secs(5);

impl Stream {
    /// Checks that this replica can answer a read at all, if only with older data.
    ///
    /// # Errors
    /// Fails if acknowledged messages may be only in a kept log, here or on the server that has yet
    /// to start the replica's group.
    pub(crate) fn ensure_readable(&self) -> Result<(), NoAnswer> {
        if self.member.is_behind_kept_log() {
            return Err(NoAnswer::NotWritten);
        }
        match self.member.node() {
            // A joining member learns the voters with the first data that it gets.
            Some(node) if node.status().voters.is_empty() => Err(NoAnswer::NotLeader),
            _ => Ok(()),
        }
    }

    /// Waits until this leader has applied everything committed before the call, which makes a
    /// following read linearizable.
    pub(crate) async fn until_current(&self) -> Result<(), NoAnswer> {
        self.ensure_readable()?;
        let leads = self
            .member
            .node()
            .map_or_else(|| self.member.leads(), |node| node.status().is_leader());
        if leads {
            self.until_caught_up().await
        } else {
            Err(NoAnswer::NotLeader)
        }
    }

    /// Waits until this replica has applied everything committed before the call. A follower asks
    /// the leader for the commit index.
    pub(crate) async fn until_caught_up(&self) -> Result<(), NoAnswer> {
        let Some(node) = self.member.node() else {
            return Ok(());
        };
        let reading = async {
            let index = node.read_index().await.map_err(|_| NoAnswer::NotLeader)?;
            self.until_applied(index).await;
            Ok(())
        };
        timeout(READ_LIMIT, reading)
            .await
            .unwrap_or(Err(NoAnswer::Unknown))
    }

    /// Waits until the log is applied up to `index`. The task that applies the entries must not
    /// call this, because it would wait for itself.
    pub(super) async fn until_applied(&self, index: u64) {
        let mut applied = self.applied_index.subscribe();
        // The stream owns the sender, so it outlives every waiter.
        let _reached = applied.wait_for(|applied| *applied >= index).await;
    }

    /// Reads a message.
    pub(crate) fn message(&self, at: &MessageAt) -> Result<Message, ApiError> {
        // Hold the stream's lock, so that a half-applied batch is never seen.
        let inner = self.inner.lock();
        let found = match at {
            MessageAt::Sequence(seq) => self.store.load(*seq).map(Some),
            MessageAt::LastOf(subject) => self.store.last_of(subject),
            MessageAt::Next { from, filter } => self.store.next(*from, filter.as_deref()),
        };
        drop(inner);
        match found {
            Ok(Some(stored)) => Ok(message(stored)),
            Ok(None) | Err(StoreError::NotFound(_) | StoreError::Closed) => {
                Err(ApiError::NO_MESSAGE_FOUND)
            }
            Err(error) => {
                self.store.warn_of(&error);
                Err(ApiError::cannot_read(error))
            }
        }
    }

    /// Returns the stream's message and byte counts. After a write error these come from the store,
    /// because the state machine counts messages that were never written.
    pub fn totals(&self) -> StreamTotals {
        if self.store.write_error().is_some() {
            let Totals {
                messages,
                bytes,
                first_seq,
                last_seq,
                ..
            } = self.store.totals();
            return StreamTotals {
                messages,
                bytes,
                first_seq,
                last_seq,
                consumers: self.consumers().len() as u64,
            };
        }
        self.decided_totals()
    }

    /// Returns the state machine's totals. For a replicated stream these are valid even if the
    /// local store failed, because a majority of the logs hold every acknowledged entry.
    fn decided_totals(&self) -> StreamTotals {
        let consumers = self.consumers().len() as u64;
        let inner = self.inner.lock();
        let Extent {
            n_messages,
            bytes,
            first_seq,
            last_seq,
            ..
        } = *inner.state.extent();
        StreamTotals {
            messages: n_messages,
            bytes,
            first_seq,
            last_seq,
            consumers,
        }
    }

    /// Returns the state that is reported to clients.
    pub(crate) fn info(self: &Arc<Self>) -> StreamInfo {
        StreamInfo {
            config: self.config(),
            created_ns: self.created_ns,
            totals: if self.member.node().is_some() {
                self.decided_totals()
            } else {
                self.totals()
            },
            cluster: self.member.cluster_info(self.context.settings.id),
        }
    }
}

/// Converts a stored message to an API message. Strips the message id that the store keeps in front
/// of the headers.
pub(crate) fn message(stored: StoredMessage) -> Message {
    let headers = envelope::unpack(&stored.headers)
        .map(|(_, headers)| headers)
        .unwrap_or_default();
    Message {
        seq: stored.seq,
        time_ns: stored.time_ns,
        subject: stored.subject,
        headers: headers.into(),
        payload: stored.payload.into(),
    }
}
