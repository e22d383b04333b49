//! The state that all parts of one server share: settings, disk, network, clock and tasks.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use interlock_sync::channel::mpsc;
use interlock_sync::task::Tracker;
use interlock_sync::time::WallClock;
use interlock_sync::token::Token;

use crate::api::Response;
use crate::batches::Places;
use crate::calls::{Calls, Seen, Served};
use crate::core::names::{GroupName, ServerId};
use crate::core::write_error::{ErrorClass, WriteError};
use crate::disk::{Disk, Vfs, sync_folder};
use crate::events::{Event, Events};
use crate::peer::{PeerFrame, PeerNetwork};
use crate::raft::{Network, Reactions, Salvage, salvage};
use crate::settings::Settings;
use crate::stream::catchup::CatchupAnswer;

/// A write error whose class concerns the whole server.
pub(crate) struct ClassError {
    pub(crate) source: String,
    pub(crate) error: WriteError,
}

/// What the parts of a server share.
pub struct Context {
    /// What it was told.
    pub settings: Settings,
    /// Its disk.
    pub disk: Disk,
    /// The way to the other servers.
    pub network: Arc<dyn PeerNetwork>,
    /// Its clock.
    pub clock: WallClock,
    /// Cancelled when its shutdown begins.
    pub quit: Token,
    /// Its tasks.
    pub tasks: Tracker,
    /// What happened.
    pub events: Events,
    /// Requests to other servers.
    pub requests: Calls<Response>,
    /// Requests of other servers.
    pub seen: Seen,
    /// Catch-up requests to leaders.
    pub catchups: Calls<CatchupAnswer>,
    /// Catch-ups of other servers that are being answered.
    pub served: Served,
    /// The places of staged batches, of all streams.
    pub(crate) places: Places,
    class_errors: mpsc::UnboundedSender<ClassError>,
}

impl Context {
    pub(crate) fn new(
        settings: Settings,
        disk: Disk,
        network: Arc<dyn PeerNetwork>,
        clock: WallClock,
    ) -> (Arc<Self>, mpsc::UnboundedReceiver<ClassError>) {
        let (class_errors, received) = mpsc::unbounded_channel();
        let context = Self {
            settings,
            disk,
            network,
            clock,
            quit: Token::new(),
            tasks: Tracker::default(),
            events: Events::default(),
            requests: Calls::numbered_from(clock.now_ns()),
            seen: Seen::default(),
            catchups: Calls::numbered_from(clock.now_ns()),
            served: Served::default(),
            places: Places::default(),
            class_errors,
        };
        (Arc::new(context), received)
    }

    /// What parts share that no server has: nobody deals with classes of errors.
    #[cfg(feature = "mutation")]
    pub fn without_server(
        settings: Settings,
        disk: Disk,
        network: Arc<dyn PeerNetwork>,
    ) -> Arc<Self> {
        Self::new(settings, disk, network, WallClock::system()).0
    }

    /// Has the class of an error dealt with, where it concerns the whole server. Returns at once.
    pub fn react(&self, source: &str, error: &WriteError) {
        let concerns_all = match error.class() {
            ErrorClass::Permission => true,
            ErrorClass::Space => !crate::mutant!(M67),
            _ => false,
        };
        if concerns_all {
            let class_error = ClassError {
                source: source.to_owned(),
                error: error.clone(),
            };
            // A receiver that is gone means that the server has ended.
            let _ended = self.class_errors.send(class_error);
        }
    }

    /// What says that a raft group has ended on this server: its folder was removed, or goes on under another name.
    pub fn group_tombstone(&self, group: &GroupName) -> PathBuf {
        self.settings.folder.join("ended").join(group.as_str())
    }

    /// What says that this server does not lead the only replica of a group any more.
    pub fn alone_tombstone(&self, group: &GroupName) -> PathBuf {
        self.settings
            .folder
            .join("ended")
            .join(format!("{group}.alone"))
    }

    /// Notes durably that something has ended on this server, before anything of it goes.
    ///
    /// # Errors
    /// The disk's.
    pub async fn note_ended(&self, tombstone: PathBuf) -> Result<(), WriteError> {
        let made = tombstone.clone();
        let noted = self
            .disk
            .run(&tombstone, move |vfs| make_durably(vfs, &made));
        noted
            .await
            .map_err(|error| WriteError::io("create", &tombstone, &error))
    }

    /// The log of a group that this server is the last of; `None` where there is none, or where it has ended: then what
    /// came since is newer.
    ///
    /// # Errors
    /// The disk's, and damage.
    pub async fn lone_log(&self, group: &GroupName) -> Result<Option<Salvage>, WriteError> {
        let (tombstone, folder) = (self.group_tombstone(group), self.group_folder(group));
        let (ended, left) = (tombstone.clone(), folder.clone());
        let has_ended = self.disk.run(&tombstone, move |vfs| {
            let has_ended = vfs.exists(&ended);
            if has_ended && vfs.exists(&left) {
                // It is of no use; a folder that cannot be removed is tried again at the next start.
                vfs.remove_folder(&left)?;
            }
            Ok(has_ended)
        });
        match has_ended.await {
            Ok(false) => salvage(&self.disk, &folder).await,
            Ok(true) => Ok(None),
            Err(error) => {
                let error: std::io::Error = error;
                tracing::warn!("the log of group {group} stays: {error}");
                Ok(None)
            }
        }
    }

    /// Removes the folder of a group whose log nothing needs any more.
    ///
    /// # Errors
    /// The disk's.
    pub async fn drop_log(&self, group: &GroupName) -> Result<(), WriteError> {
        self.note_ended(self.group_tombstone(group)).await?;
        let folder = self.group_folder(group);
        let removed = folder.clone();
        let outcome = self
            .disk
            .run(&folder, move |vfs| vfs.remove_folder(&removed))
            .await;
        outcome.map_err(|error| WriteError::io("remove", &folder, &error))
    }

    /// The folder of a raft group.
    pub fn group_folder(&self, group: &GroupName) -> PathBuf {
        self.settings.folder.join("groups").join(group.as_str())
    }
}

impl Reactions for Context {
    fn on_write_error(&self, group: &GroupName, error: &WriteError) {
        self.events.tell(Event::WriteError {
            source: format!("group {group}"),
            error: error.to_string(),
        });
        self.react(group.as_str(), error);
    }
}

impl Network for Context {
    fn send(&self, to: ServerId, group: &GroupName, message: raft::eraftpb::Message) {
        self.network.send(
            to,
            PeerFrame::Raft {
                group: group.clone(),
                message: Box::new(message),
            },
        );
    }
}

/// Makes a folder, and makes it durable.
///
/// # Errors
/// The disk's.
pub(crate) fn make_durably(vfs: &dyn Vfs, folder: &Path) -> std::io::Result<()> {
    vfs.create_folders(folder)?;
    folder
        .parent()
        .map_or(Ok(()), |parent| sync_folder(vfs, parent))
}
