//! Events of interest to a server's operator. Each is logged, and the most recent ones are stored.

use std::collections::VecDeque;
use std::fmt;
use std::path::{Path, PathBuf};

use interlock_sync::lock::Mutex;

use crate::core::names::{ConsumerKey, ServerId};

/// The maximum number of stored events. Older ones are dropped.
const MAX_EVENTS: usize = 4096;

/// An event of interest to an operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A volume is full. The engine shuts down and keeps its state.
    OutOfSpace {
        /// The component whose write failed.
        source: String,
    },
    /// A write was not permitted. The engine shuts down and keeps its state.
    PermissionDenied {
        /// The component whose write failed.
        source: String,
    },
    /// A stream, a consumer or a raft group recorded a write error. The error remains until a
    /// restart.
    WriteError {
        /// The component whose write failed.
        source: String,
        /// The error.
        error: String,
    },
    /// A stream was deleted by a decision of the cluster.
    StreamDeleted {
        /// The stream's name.
        stream: String,
    },
    /// A consumer was deleted by a decision of the cluster.
    ConsumerDeleted {
        /// The deleted consumer.
        consumer: ConsumerKey,
    },
    /// A consumer's removal was proposed because it is inactive.
    RemovalProposed {
        /// The inactive consumer.
        consumer: ConsumerKey,
        /// The number of earlier proposals.
        n_earlier: u64,
    },
    /// An inactive consumer's removal was postponed, because this server cannot decide it now.
    RemovalWaits {
        /// The inactive consumer.
        consumer: ConsumerKey,
        /// The reason for postponing.
        reason: &'static str,
    },
    /// A message reached the delivery limit without an acknowledgement, and is not redelivered.
    DeliveriesExhausted {
        /// The consumer.
        consumer: ConsumerKey,
        /// The message's sequence in the stream.
        seq: u64,
        /// The number of times the message was delivered.
        n_deliveries: u32,
    },
    /// A client declined all further deliveries of a message.
    MessageGivenUp {
        /// The consumer.
        consumer: ConsumerKey,
        /// The message's sequence in the stream.
        seq: u64,
    },
    /// The periodic health check found problems.
    Unhealthy {
        /// The first problem.
        problem: String,
        /// The number of further problems.
        n_others: usize,
    },
    /// An atomic batch was abandoned.
    BatchAbandoned {
        /// The stream's name.
        stream: String,
        /// The batch's id.
        batch: String,
        /// `timeout`, `incomplete`, `large` or `flush_error`.
        reason: &'static str,
        /// The underlying error, if any.
        cause: String,
    },
    /// A stream is wiped and recreated, because it cannot continue.
    Reset {
        /// The stream's name.
        stream: String,
        /// The reason for the reset.
        reason: String,
    },
    /// A stream is reopened after a read failure.
    OpenedAgain {
        /// The stream's name.
        stream: String,
        /// The read error.
        reason: String,
    },
    /// A replica's request for missing messages ended before it was answered.
    CatchupEnded {
        /// The stream's name.
        stream: String,
        /// The other server, which either sent or received the request.
        with: ServerId,
        /// The reason why the request ended.
        reason: &'static str,
    },
    /// A raft group could not be started from this server's data. The attempt is retried.
    FoundingFailed {
        /// The stream or consumer that the group belongs to.
        asset: String,
        /// The error.
        error: String,
        /// The number of earlier attempts.
        n_earlier: u32,
    },
    /// A second task tried to run a stream or consumer that already has one, and was rejected.
    DriverTurnedAway {
        /// The stream or consumer concerned.
        asset: String,
    },
    /// An inactive consumer's removal could not be sent to a meta leader. The attempt is retried.
    RemovalNotSent {
        /// The inactive consumer.
        consumer: ConsumerKey,
    },
    /// An inactive consumer is still open although its assignment was replaced or removed. Its timer
    /// ends, and it is cleaned up when the new assignments are carried out.
    ConsumerSuperseded {
        /// The consumer.
        consumer: ConsumerKey,
    },
    /// A replica whose files are lost or damaged is rebuilt from the other servers.
    Rebuilding {
        /// The stream, consumer or metadata concerned.
        asset: String,
        /// The damage.
        reason: String,
        /// The directory that keeps the old files, if there were any.
        kept: Option<PathBuf>,
    },
    /// Directories that no assignment names were set aside.
    OrphansSetAside {
        /// The names of the directories.
        names: Vec<String>,
        /// The directory that keeps them.
        folder: PathBuf,
    },
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OutOfSpace { source } => {
                write!(f, "out of space at {source}: the engine goes down")
            }
            Self::PermissionDenied { source } => {
                write!(f, "no permission to write {source}: the engine goes down")
            }
            Self::WriteError { source, error } => write!(f, "write error of {source}: {error}"),
            Self::StreamDeleted { stream } => write!(f, "stream {stream} was deleted"),
            Self::ConsumerDeleted { consumer } => write!(f, "consumer {consumer} was deleted"),
            Self::RemovalProposed {
                consumer,
                n_earlier,
            } => write_proposal(f, consumer, *n_earlier),
            Self::RemovalWaits { consumer, reason } => {
                write!(f, "inactive consumer {consumer} stays: {reason}")
            }
            Self::DeliveriesExhausted {
                consumer,
                seq,
                n_deliveries,
            } => {
                write!(
                    f,
                    "consumer {consumer}: message {seq} was delivered {n_deliveries} times, and is not again"
                )
            }
            Self::MessageGivenUp { consumer, seq } => {
                write!(f, "consumer {consumer}: message {seq} was given up")
            }
            Self::Unhealthy {
                problem,
                n_others: 0,
            } => write!(f, "not healthy: {problem}"),
            Self::Unhealthy { problem, n_others } => {
                write!(f, "not healthy: {problem}, and {n_others} others")
            }
            Self::BatchAbandoned {
                stream,
                batch,
                reason,
                cause,
            } => {
                write!(
                    f,
                    "batch {batch} of stream {stream} was abandoned: {reason} {cause}"
                )
            }
            Self::Reset { stream, reason } => write!(f, "stream {stream} is reset: {reason}"),
            Self::OpenedAgain { stream, reason } => {
                write!(f, "stream {stream} is opened again: {reason}")
            }
            Self::CatchupEnded {
                stream,
                with,
                reason,
            } => {
                write!(
                    f,
                    "a catch-up of stream {stream} with {with} ended: {reason}"
                )
            }
            Self::FoundingFailed {
                asset,
                error,
                n_earlier,
            } => {
                write!(
                    f,
                    "the group of {asset} is not founded after {n_earlier} attempts before: {error}"
                )
            }
            Self::Rebuilding {
                asset,
                reason,
                kept,
            } => write_rebuilding(f, asset, reason, kept.as_deref()),
            Self::OrphansSetAside { names, folder } => write_orphans(f, names, folder),
            Self::DriverTurnedAway { asset } => {
                write!(f, "{asset} is driven already: the second driver leaves")
            }
            Self::RemovalNotSent { consumer } => write!(
                f,
                "inactive consumer {consumer} stays: nothing could be sent to a meta leader, will retry"
            ),
            Self::ConsumerSuperseded { consumer } => write!(
                f,
                "consumer {consumer} is forcibly cleaned up due to an assignment change"
            ),
        }
    }
}

fn write_proposal(
    f: &mut fmt::Formatter<'_>,
    consumer: &ConsumerKey,
    n_earlier: u64,
) -> fmt::Result {
    match n_earlier {
        0 => write!(
            f,
            "consumer {consumer} is inactive: its removal is proposed"
        ),
        _ => write!(
            f,
            "consumer {consumer} is not cleaned up after {n_earlier} proposals: proposed again"
        ),
    }
}

fn write_rebuilding(
    f: &mut fmt::Formatter<'_>,
    asset: &str,
    reason: &str,
    kept: Option<&Path>,
) -> fmt::Result {
    write!(f, "{asset} is rebuilt from the other servers: {reason}")?;
    kept.map_or(Ok(()), |folder| {
        write!(f, "; the old files are in {}", folder.display())
    })
}

fn write_orphans(f: &mut fmt::Formatter<'_>, names: &[String], folder: &Path) -> fmt::Result {
    write!(
        f,
        "no assignment names {}: these orphans were moved to {}; \
         `interlock-engine stream recover NAME` brings a stream back",
        names.join(", "),
        folder.display()
    )
}

/// The recent events of a server.
#[derive(Default)]
pub struct Events {
    /// A leaf lock: nothing is called while it is held.
    kept: Mutex<VecDeque<Event>>,
}

impl Events {
    /// Logs and stores an event.
    pub fn emit(&self, event: Event) {
        tracing::warn!("{event}");
        let mut kept = self.kept.lock();
        if kept.len() == MAX_EVENTS {
            kept.pop_front();
        }
        kept.push_back(event);
    }

    /// Returns the stored events that match the predicate.
    pub fn matching(&self, fits: impl Fn(&Event) -> bool) -> Vec<Event> {
        // Copy the events first, so that the caller's closure does not run under the lock.
        let kept: Vec<Event> = self.kept.lock().iter().cloned().collect();
        kept.into_iter().filter(|event| fits(event)).collect()
    }

    /// The former name of [`Self::emit`].
    #[deprecated(note = "renamed to `emit`")]
    pub fn tell(&self, event: Event) {
        self.emit(event)
    }
}
