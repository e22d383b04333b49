//! A stream on a disk that is filling up: it refuses messages before a write fails, and frees the
//! space of removed messages without waiting for the periodic sync.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::Stream;
use super::apply::Failure;
use crate::api::Publish;
use crate::core::api_error::{ApiError, Effect};
use crate::core::names::ServerId;
use crate::core::snapshot::SnapshotTrigger;
use crate::core::write_error::WriteError;
use crate::disk::Space;
use crate::generation::Generation;

impl Stream {
    /// Returns an error if this server leads the stream and the disks have no room for a message.
    pub(super) fn refuse_for_space(&self, publish: &Publish) -> Option<ApiError> {
        let resources = self.context.disk.resources()?;
        let (me, own) = (self.context.settings.id, resources.space());
        let mut short = resources.short_peers();
        if own != Space::Ample {
            short.push((me, own));
        }

        let full = self.blocking_server(&short).or_else(|| {
            // A replica writes a message to its log and to its store.
            let n_copies = 1 + usize::from(self.context.settings.is_clustered());
            let booked = (publish.estimated_bytes() * n_copies) as u64;
            (own != Space::Full && !resources.book(booked)).then_some(me)
        })?;
        self.ensure_writable().is_ok().then(|| no_room_on(full))
    }

    /// Returns a member whose full disk stops the stream. A minority does not stop a majority that
    /// has ample space: those members write until they fail, and the others go on.
    fn blocking_server(&self, short: &[(ServerId, Space)]) -> Option<ServerId> {
        if short.iter().all(|(_, space)| *space != Space::Full) {
            return None;
        }
        let members = self.member.group().peers;
        let is_full = |member: &&ServerId| short.contains(&(**member, Space::Full));
        let full = *members.iter().find(is_full)?;

        let has_room = |member: &&ServerId| {
            short.iter().all(|(server, _)| server != *member)
                && (**member == self.context.settings.id
                    || self.context.network.is_reachable(**member))
        };
        (2 * members.iter().filter(has_room).count() <= members.len()).then_some(full)
    }

    /// Frees the space of removed messages if the disk is short of it.
    pub(super) async fn reclaim_if_short(&self) {
        if !self.should_reclaim() {
            return;
        }
        let store = self.store.clone();
        let reclaiming = self
            .context
            .disk
            .run(self.store.folder(), move |_vfs| store.reclaim_all());
        if let Err(error) = reclaiming.await {
            self.latch(&Failure::from(error)).await;
        }
    }

    /// Like [`Self::reclaim_if_short`], for a replica. A removal must be in a snapshot first, so
    /// one call takes the snapshot and the next frees the space.
    pub(super) async fn reclaim_replica_if_short(
        self: &Arc<Self>,
        generation: &mut Generation,
    ) -> Result<(), Failure> {
        if !self.should_reclaim() {
            return Ok(());
        }
        let Generation { node, schedule, .. } = generation;
        let status = node.status();
        self.raise_floor(status.snapshot_index);
        self.reclaim_if_short().await;

        if status.applied > status.snapshot_index && self.should_reclaim() {
            self.take_snapshot(node, schedule, SnapshotTrigger::Requested)
                .await?;
        }
        Ok(())
    }

    fn should_reclaim(&self) -> bool {
        self.context.disk.space() != Space::Ample && self.store.has_garbage()
    }
}

fn no_room_on(server: ServerId) -> ApiError {
    let cause = WriteError::io("write", Path::new(""), &io::ErrorKind::StorageFull.into());
    let text = format!("the disk of {server} is full: purge or delete a stream, or add space");
    let error = ApiError {
        description: text.into(),
        ..ApiError::STORE_FAILED
    };
    error.caused_by(&cause).with_effect(Effect::None)
}
