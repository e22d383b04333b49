//! The state machines for atomic batches. Every replica collects a batch's messages from the log.
//! Before that, the leader buffers (stages) the batch and decides whether to commit or abandon it.

use std::fmt;
use std::time::Duration;

use super::api_error::ApiError;
use super::entry::Publish;
use super::write_error::WriteError;

/// The maximum number of messages in a batch.
pub const MAX_MESSAGES: usize = 1000;
/// The maximum total size of a batch's subjects, headers and payloads. A batch is proposed
/// consecutively and stored in a single block.
pub const MAX_BYTES: u64 = 32 << 20;

/// A batch whose messages are still arriving through the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenBatch {
    /// The batch's id.
    pub id: String,
    /// The log index of the first message.
    pub start_index: u64,
    /// The messages received so far.
    pub parts: Vec<Publish>,
    /// The total size of the messages received so far.
    pub n_bytes: u64,
}

/// The result of adding a message to the collector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Collected {
    /// More messages are expected.
    Waiting,
    /// The message completed the batch.
    Complete(OpenBatch),
    /// The batch exceeds the message or size limit.
    TooLarge(OpenBatch),
    /// The preceding messages of the batch are missing.
    Orphan(Publish),
}

/// Collects a batch from the log. At most one batch is open, because a leader proposes a batch's
/// messages consecutively.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Collector {
    open: Option<OpenBatch>,
}

impl Collector {
    /// Returns the open batch, if any.
    pub fn open(&self) -> Option<&OpenBatch> {
        self.open.as_ref()
    }

    /// Removes and returns the open batch, which will not be completed.
    pub fn take(&mut self) -> Option<OpenBatch> {
        self.open.take()
    }

    /// Adds a batch message. Returns the earlier unfinished batch if this message interrupts it,
    /// and the result for the message itself.
    pub fn add(&mut self, index: u64, publish: Publish) -> (Option<OpenBatch>, Collected) {
        let Some(part) = publish.batch.clone() else {
            return (self.take(), Collected::Orphan(publish));
        };
        let continues = |open: &OpenBatch| {
            open.id == part.id && usize::try_from(part.seq) == Ok(open.parts.len() + 1)
        };
        match self.open.take() {
            Some(open) if continues(&open) => (None, self.extend(open, publish, part.commit)),
            abandoned if part.seq == 1 => {
                let open = OpenBatch {
                    id: part.id,
                    start_index: index,
                    parts: Vec::new(),
                    n_bytes: 0,
                };
                (abandoned, self.extend(open, publish, part.commit))
            }
            abandoned => (abandoned, Collected::Orphan(publish)),
        }
    }

    fn extend(&mut self, mut open: OpenBatch, publish: Publish, is_last: bool) -> Collected {
        open.n_bytes += publish.stored_bytes();
        open.parts.push(publish);
        if open.parts.len() > MAX_MESSAGES || open.n_bytes > MAX_BYTES {
            Collected::TooLarge(open)
        } else if is_last {
            Collected::Complete(open)
        } else {
            self.open = Some(open);
            Collected::Waiting
        }
    }
}

// ---- staging on the leader ----

/// The time after which an unfinished batch is abandoned.
pub const TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of unfinished batches that one stream may buffer.
pub const MAX_STAGED_PER_STREAM: usize = 50;
/// The maximum number of unfinished batches that one server may buffer.
pub const MAX_STAGED_PER_SERVER: usize = 1000;

/// The reason why a staged batch was abandoned, as reported in the event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AbandonReason {
    /// The batch's last message did not arrive in time.
    Timeout,
    /// Messages are missing.
    Incomplete,
    /// The batch exceeds the message or size limit.
    Large,
    /// The buffered messages could not be written or synced (G-4). The stream itself is intact.
    FlushError,
}

impl AbandonReason {
    /// Returns the name of this reason in events.
    pub fn word(self) -> &'static str {
        match self {
            Self::Timeout => "timeout",
            Self::Incomplete => "incomplete",
            Self::Large => "large",
            Self::FlushError => "flush_error",
        }
    }

    /// Returns the error that is sent to the client.
    pub fn error(self) -> ApiError {
        match self {
            Self::Large => ApiError::BATCH_TOO_LARGE,
            Self::Timeout | Self::Incomplete => ApiError::BATCH_INCOMPLETE,
            Self::FlushError => ApiError::BATCH_NOT_STAGED,
        }
    }
}

impl fmt::Display for AbandonReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

/// Returns an error if a new batch has an invalid id or too many batches are staged.
pub fn refuse_new(
    id: &str,
    n_staged_in_stream: usize,
    n_staged_on_server: usize,
) -> Option<ApiError> {
    if id.is_empty() || id.len() > 64 {
        Some(ApiError::BATCH_ID_INVALID)
    } else if n_staged_in_stream >= MAX_STAGED_PER_STREAM
        || n_staged_on_server >= MAX_STAGED_PER_SERVER
    {
        Some(ApiError::TOO_MANY_BATCHES)
    } else {
        None
    }
}

/// The action that the caller must take next for a buffered (staged) batch. Each batch yields
/// exactly one `Commit` or `Abandon`. The caller that receives it also removes the buffered data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Staged {
    /// Stage the message and wait for more.
    Wait,
    /// Flush the staged data and report the result to [`Staging::flushed`].
    Flush,
    /// Propose all messages, then clean up the staged data.
    Commit,
    /// Clean up the staged data, send the client an error and emit the event.
    Abandon(AbandonReason),
    /// Do nothing, because the batch has already ended.
    Ended,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Collecting,
    Flushing,
    Ended,
}

/// The state machine of a staged batch and its timer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Staging {
    n_messages: usize,
    n_bytes: u64,
    phase: Phase,
}

impl Default for Staging {
    fn default() -> Self {
        Self {
            n_messages: 0,
            n_bytes: 0,
            phase: Phase::Collecting,
        }
    }
}

impl Staging {
    /// Records a message of `n_bytes`. `commit` marks the last message, which stops the timer.
    ///
    /// If the timer has already fired, the batch has ended and must not be committed (O-29).
    pub fn message(&mut self, seq: u32, n_bytes: u64, commit: bool) -> Staged {
        let is_late = self.phase != Phase::Collecting;
        if is_late && !(commit && crate::mutant!(IgnoreBatchTimerStopResult)) {
            return Staged::Ended;
        }
        self.n_messages += 1;
        self.n_bytes += n_bytes;
        if usize::try_from(seq) != Ok(self.n_messages) {
            self.abandon(AbandonReason::Incomplete)
        } else if self.n_messages > MAX_MESSAGES || self.n_bytes > MAX_BYTES {
            self.abandon(AbandonReason::Large)
        } else if commit {
            self.phase = Phase::Flushing;
            Staged::Flush
        } else {
            Staged::Wait
        }
    }

    /// Handles the timeout. Has no effect once the last message has arrived.
    pub fn timer_fired(&mut self) -> Staged {
        if self.phase == Phase::Collecting {
            self.abandon(AbandonReason::Timeout)
        } else {
            Staged::Ended
        }
    }

    /// Handles the result of flushing the staged data. The caller logs any error.
    pub fn flushed(&mut self, flush: Result<(), &WriteError>) -> Staged {
        if self.phase != Phase::Flushing {
            return Staged::Ended;
        }
        match flush {
            Ok(()) => {
                self.phase = Phase::Ended;
                Staged::Commit
            }
            Err(_) if crate::mutant!(ReportFlushErrorAsTimeout) => {
                self.abandon(AbandonReason::Timeout)
            }
            Err(_) => self.abandon(AbandonReason::FlushError),
        }
    }

    /// Abandons the batch, because the stream is stopping or has lost leadership.
    pub fn give_up(&mut self) -> Staged {
        match self.phase {
            Phase::Ended => Staged::Ended,
            Phase::Collecting | Phase::Flushing => self.abandon(AbandonReason::Incomplete),
        }
    }

    fn abandon(&mut self, reason: AbandonReason) -> Staged {
        self.phase = Phase::Ended;
        Staged::Abandon(reason)
    }
}

#[cfg(test)]
mod tests {
    use super::{AbandonReason, MAX_BYTES, MAX_MESSAGES, Staged, Staging, refuse_new};
    use crate::core::api_error::ApiError;
    use crate::core::write_error::WriteError;

    #[test]
    fn a_batch_is_flushed_and_then_committed_once() {
        let mut staging = Staging::default();
        assert_eq!(staging.message(1, 10, false), Staged::Wait);
        assert_eq!(staging.message(2, 10, true), Staged::Flush);
        assert_eq!(staging.timer_fired(), Staged::Ended);
        assert_eq!(staging.flushed(Ok(())), Staged::Commit);
        assert_eq!(staging.flushed(Ok(())), Staged::Ended);
        assert_eq!(staging.give_up(), Staged::Ended);
    }

    #[test]
    fn each_way_of_failing_has_its_reason() {
        let staged = || {
            let mut staging = Staging::default();
            staging.message(1, 10, false);
            staging
        };

        assert_eq!(
            staged().timer_fired(),
            Staged::Abandon(AbandonReason::Timeout)
        );
        assert_eq!(
            staged().message(3, 10, false),
            Staged::Abandon(AbandonReason::Incomplete)
        );
        assert_eq!(
            staged().give_up(),
            Staged::Abandon(AbandonReason::Incomplete)
        );

        let mut large = Staging::default();
        let last = (1..=1001).map(|seq| large.message(seq, 10, false)).last();
        assert_eq!(
            (last, MAX_MESSAGES),
            (Some(Staged::Abandon(AbandonReason::Large)), 1000)
        );
        let mut heavy = staged();
        assert_eq!(
            heavy.message(2, MAX_BYTES, false),
            Staged::Abandon(AbandonReason::Large)
        );

        let mut failing = staged();
        failing.message(2, 10, true);
        let error = WriteError::other("flush 1.stage: EIO");
        assert_eq!(
            failing.flushed(Err(&error)),
            Staged::Abandon(AbandonReason::FlushError)
        );
        assert_eq!(
            AbandonReason::FlushError.error(),
            ApiError::BATCH_NOT_STAGED
        );

        let mut misreported = staged();
        misreported.message(2, 10, true);
        crate::mutation::set(Some(crate::mutation::Mutation::ReportFlushErrorAsTimeout));
        assert_eq!(
            misreported.flushed(Err(&error)),
            Staged::Abandon(AbandonReason::Timeout)
        );
        crate::mutation::set(None);
    }

    #[test]
    fn the_number_of_staged_batches_is_bounded() {
        assert_eq!(refuse_new("x", 49, 999), None);
        assert_eq!(refuse_new("x", 50, 50), Some(ApiError::TOO_MANY_BATCHES));
        assert_eq!(refuse_new("x", 0, 1000), Some(ApiError::TOO_MANY_BATCHES));
        assert_eq!(refuse_new("", 0, 0), Some(ApiError::BATCH_ID_INVALID));
        assert_eq!(
            refuse_new(&"x".repeat(65), 0, 0),
            Some(ApiError::BATCH_ID_INVALID)
        );
    }
}
