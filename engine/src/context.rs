//! The state that all parts of one server share: settings, disk, network, clock and tasks.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use interlock_sync::channel::mpsc;
use interlock_sync::task::Tracker;
use interlock_sync::time::WallClock;
use interlock_sync::token::CancellationToken;
use raft::eraftpb::{Message, MessageType};

use crate::api::Response;
use crate::batches::StagedBatchCount;
use crate::calls::{Calls, Seen, Served};
use crate::core::api_error::ApiError;
use crate::core::names::{GroupName, ServerId};
use crate::core::write_error::{ErrorClass, WriteError};
use crate::disk::{Disk, Space, Vfs, sync_folder};
use crate::events::{Event, Events};
use crate::folder::holdings;
use crate::peer::{CatchupAnswer, PeerFrame, PeerNetwork};
use crate::raft::{Network, Reactions, Salvage, salvage};
use crate::settings::Settings;

/// A write error that affects the whole server, such as a full disk or a denied permission.
pub(crate) struct FatalError {
    pub(crate) source: String,
    pub(crate) error: WriteError,
}

/// The state shared by all components of a server.
pub struct Context {
    /// The server's settings.
    pub settings: Settings,
    /// The server's disk.
    pub disk: Disk,
    /// The transport to the other servers.
    pub network: Arc<dyn PeerNetwork>,
    /// The server's wall clock.
    pub clock: WallClock,
    /// Cancelled when the server starts to shut down.
    pub quit: CancellationToken,
    /// The tracker of the server's tasks.
    pub tasks: Tracker,
    /// The server's event log.
    pub events: Events,
    /// Pending requests to other servers.
    pub requests: Calls<Response>,
    /// The numbers of recent requests from other servers, for deduplication.
    pub seen: Seen,
    /// This server's unanswered requests for stream messages that its replicas lack.
    pub catchups: Calls<CatchupAnswer>,
    /// Cancellation tokens for the tasks that send missing stream messages to other servers.
    pub served: Served,
    /// The number of unfinished atomic batches across all streams.
    pub(crate) staged_batches: StagedBatchCount,
    fatal_errors: mpsc::UnboundedSender<FatalError>,
}

impl Context {
    pub(crate) fn new(
        settings: Settings,
        disk: Disk,
        network: Arc<dyn PeerNetwork>,
        clock: WallClock,
    ) -> (Arc<Self>, mpsc::UnboundedReceiver<FatalError>) {
        let (fatal_errors, received) = mpsc::unbounded_channel();
        let context = Self {
            settings,
            disk,
            network,
            clock,
            quit: CancellationToken::new(),
            tasks: Tracker::default(),
            events: Events::default(),
            requests: Calls::numbered_from(clock.now_ns()),
            seen: Seen::default(),
            catchups: Calls::numbered_from(clock.now_ns()),
            served: Served::default(),
            staged_batches: StagedBatchCount::default(),
            fatal_errors,
        };
        (Arc::new(context), received)
    }

    /// Creates a context without a server, for tests. Fatal write errors reported to this context
    /// are ignored.
    #[cfg(feature = "mutation")]
    pub fn without_server(
        settings: Settings,
        disk: Disk,
        network: Arc<dyn PeerNetwork>,
    ) -> Arc<Self> {
        Self::new(settings, disk, network, WallClock::system()).0
    }

    /// Reports a write error to the server if the disk is full or permission was denied. Does not
    /// block.
    pub fn report_fatal_error(&self, source: &str, error: &WriteError) {
        let concerns_all = match error.class() {
            ErrorClass::Permission => true,
            ErrorClass::Space => !crate::mutant!(SpaceHandlerUnreachable),
            _ => false,
        };
        if concerns_all {
            let class_error = FatalError {
                source: source.to_owned(),
                error: error.clone(),
            };
            // The receiver is only dropped once the server has stopped.
            let _ended = self.fatal_errors.send(class_error);
        }
    }

    /// Returns an error if this server has too few file descriptors for a new stream or consumer.
    pub(crate) fn refuse_for_descriptors(&self) -> Option<ApiError> {
        let limit = self.disk.resources()?.descriptor_shortage()?;
        let text = format!(
            "{} has nearly used up its {limit} file descriptors: raise the hard limit \
             (`ulimit -Hn`), or remove streams, consumers or connections",
            self.settings.id
        );
        Some(ApiError {
            description: text.into(),
            ..ApiError::INSUFFICIENT_RESOURCES
        })
    }

    /// Returns the health check's warning if this server's disk is full.
    pub(crate) fn space_warning(&self) -> Option<String> {
        (self.disk.space() == Space::Full)
            .then(|| "the disk is full: purge or delete a stream, or add space".to_owned())
    }

    /// Records the free space that a frame reports of its sender.
    pub(crate) fn note_space(&self, from: ServerId, frame: &PeerFrame) {
        if let (Some(resources), PeerFrame::Raft { message, .. }) = (self.disk.resources(), frame)
            && carries_space(message)
        {
            resources.set_space_of(from, Space::from_number(message.commit_term));
        }
    }

    /// Returns the path of a raft group's tombstone, an on-disk marker that records that the group
    /// was removed from this server or renamed.
    pub fn group_tombstone(&self, group: &GroupName) -> PathBuf {
        holdings::tombstone(&self.settings.folder, group)
    }

    /// Returns the path of a tombstone (an on-disk marker). It records that this server has stopped
    /// acting as the only replica of `group`.
    pub fn unreplicated_tombstone(&self, group: &GroupName) -> PathBuf {
        self.settings
            .folder
            .join("ended")
            .join(format!("{group}.alone"))
    }

    /// Durably creates a tombstone, an on-disk marker that a group or a leadership has ended. Call
    /// this before removing the corresponding data.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub async fn write_tombstone(&self, tombstone: PathBuf) -> Result<(), WriteError> {
        let made = tombstone.clone();
        let noted = self
            .disk
            .run(&tombstone, move |vfs| create_dir_durably(vfs, &made));
        noted
            .await
            .map_err(|error| WriteError::io("create", &tombstone, &error))
    }

    /// Reads the log that a raft group left behind when this server was its last member. Returns
    /// `None` if there is no log, or if the group is marked as ended. In the second case, newer
    /// state exists elsewhere on the disk.
    ///
    /// # Errors
    /// Fails on a disk error or a corrupt log.
    pub async fn salvage_log(&self, group: &GroupName) -> Result<Option<Salvage>, WriteError> {
        let (tombstone, folder) = (self.group_tombstone(group), self.group_folder(group));
        let (ended, left) = (tombstone.clone(), folder.clone());
        let is_live = self.disk.run(&tombstone, move |vfs| {
            // If the removal of an obsolete log fails, it is retried at the next start.
            if vfs.exists(&ended)
                && vfs.exists(&left)
                && let Err(error) = vfs.remove_folder(&left)
            {
                tracing::warn!("the obsolete log {} stays: {error}", left.display());
            }
            holdings::is_live_log(vfs, &left)
        });
        match is_live.await {
            Ok(true) => salvage(&self.disk, &folder).await,
            Ok(false) => Ok(None),
            Err(error) => Err(WriteError::io("list", &folder, &error)),
        }
    }

    /// Marks a raft group as ended on disk and removes its directory. Call this once the group's
    /// log is no longer needed.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub async fn drop_log(&self, group: &GroupName) -> Result<(), WriteError> {
        self.write_tombstone(self.group_tombstone(group)).await?;
        let folder = self.group_folder(group);
        let removed = folder.clone();
        let outcome = self
            .disk
            .run(&folder, move |vfs| vfs.remove_folder(&removed))
            .await;
        outcome.map_err(|error| WriteError::io("remove", &folder, &error))
    }

    /// Returns the directory of a raft group.
    pub fn group_folder(&self, group: &GroupName) -> PathBuf {
        holdings::log_folder(&self.settings.folder, group)
    }

    /// The former name of [`Self::report_fatal_error`].
    #[deprecated(note = "renamed to `report_fatal_error`")]
    pub fn react(&self, source: &str, error: &WriteError) {
        self.report_fatal_error(source, error)
    }

    /// The former name of [`Self::unreplicated_tombstone`].
    #[deprecated(note = "renamed to `unreplicated_tombstone`")]
    pub fn alone_tombstone(&self, group: &GroupName) -> PathBuf {
        self.unreplicated_tombstone(group)
    }

    /// The former name of [`Self::write_tombstone`].
    #[deprecated(note = "renamed to `write_tombstone`")]
    pub async fn note_ended(&self, tombstone: PathBuf) -> Result<(), WriteError> {
        self.write_tombstone(tombstone).await
    }

    /// The former name of [`Self::salvage_log`].
    #[deprecated(note = "renamed to `salvage_log`")]
    pub async fn lone_log(&self, group: &GroupName) -> Result<Option<Salvage>, WriteError> {
        self.salvage_log(group).await
    }
}

impl Reactions for Context {
    fn on_write_error(&self, group: &GroupName, error: &WriteError) {
        self.events.emit(Event::WriteError {
            source: format!("group {group}"),
            error: error.to_string(),
        });
        self.report_fatal_error(group.as_str(), error);
    }
}

impl Network for Context {
    fn send(&self, to: ServerId, group: &GroupName, message: Message) {
        let _is_sent = self.try_send(to, group, message);
    }

    fn try_send(&self, to: ServerId, group: &GroupName, mut message: Message) -> bool {
        if carries_space(&message) {
            message.commit_term = self.disk.space() as u64;
        }
        self.network.try_send(
            to,
            PeerFrame::Raft {
                group: group.clone(),
                message: Box::new(message),
            },
        )
    }
}

/// Returns `true` if a message's `commit_term` holds its sender's [`Space`]. Raft uses that field
/// only in elections, so earlier releases send 0 and ignore it.
fn carries_space(message: &Message) -> bool {
    matches!(
        message.get_msg_type(),
        MessageType::MsgAppendResponse | MessageType::MsgHeartbeatResponse
    )
}

/// Creates a directory and syncs its parent.
///
/// # Errors
/// Fails on a disk error.
pub(crate) fn create_dir_durably(vfs: &dyn Vfs, folder: &Path) -> std::io::Result<()> {
    vfs.create_folders(folder)?;
    folder
        .parent()
        .map_or(Ok(()), |parent| sync_folder(vfs, parent))
}
