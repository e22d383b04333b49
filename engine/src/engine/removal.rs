//! Consumer removals and stream resets that a server starts on its own, without a decision of the
//! cluster.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use interlock_sync::time::{Duration, Instant, sleep};

use super::Engine;
use crate::consumer::Consumer;
use crate::core::meta::{Changed, Identity, MetaChange};
use crate::core::write_error::WriteError;
use crate::events::Event;
use crate::failpoint;
use crate::stream::Stream;

/// If a stream must be reopened again within this time, the previous reopening is considered to
/// have failed.
const REOPEN_WINDOW: Duration = Duration::from_secs(60);

impl Engine {
    /// Deletes an inactive consumer that the cluster does not manage: one on a standalone server,
    /// or a direct consumer.
    pub(crate) async fn delete_inactive(self: &Arc<Self>, consumer: &Arc<Consumer>) {
        let key = consumer.key().clone();
        let assigned = self.consumer_assignment(&key);
        if !self.context.settings.is_clustered()
            && let Some(assignment) = assigned
        {
            let removal = MetaChange::RemoveConsumer(Identity::of(&assignment));
            if let Err(error) = self.change(removal).await {
                tracing::warn!("inactive consumer {key} stays: {error}");
            }
            return;
        }
        if let Some(stream) = self.stream(&key.stream) {
            stream.forget_consumer(&key.name);
        }
        consumer.remove(self).await;
        self.context
            .events
            .emit(Event::ConsumerDeleted { consumer: key });
    }

    /// Wipes a stream and rebuilds it from the raft log and the leader. Must run on its own task,
    /// because it waits for the stream's monitor task to exit, and that task requests the reset.
    pub(crate) fn reset_stream(
        self: Arc<Self>,
        stream: Arc<Stream>,
    ) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        // Boxed because of recursion: a reset starts a monitor, and a monitor may start a reset.
        Box::pin(self.recreate(stream, true))
    }

    /// Reopens a stream after a read failure, rebuilding its index from disk. Must run on its own
    /// task.
    ///
    /// If the failure recurs soon, a replicated stream is wiped and rebuilt from its peers. An
    /// unreplicated stream stops accepting writes instead.
    pub(crate) fn reopen(
        self: Arc<Self>,
        stream: Arc<Stream>,
        reason: String,
    ) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(async move {
            let now = Instant::now();
            let earlier = self
                .state
                .write()
                .last_reopened
                .insert(stream.name().to_owned(), now);
            let lasted = earlier.is_none_or(|earlier| now.duration_since(earlier) > REOPEN_WINDOW);
            if lasted {
                self.recreate(stream, false).await;
            } else if stream.member().group().is_replicated() {
                self.recreate(stream, true).await;
            } else {
                stream.fail(&WriteError::other(reason)).await;
            }
        })
    }

    /// Recreates a stream: empty if `is_wiped` and another voter can refill it, otherwise from its
    /// data on disk.
    async fn recreate(self: Arc<Self>, stream: Arc<Stream>, is_wiped: bool) {
        if is_wiped {
            let pause = self.resets.lock().pause(stream.name(), Instant::now());
            let (quit, stopping) = (self.context.quit.clone(), self.stopping.clone());
            interlock_sync::select! {
                biased;
                () = quit.cancelled() => return,
                () = stopping.cancelled() => return,
                () = sleep(pause) => {}
            }
        }

        let _one_at_a_time = self.placing.lock().await;
        let is_the_same = |running: Arc<Stream>| Arc::ptr_eq(&running, &stream);
        if self.is_stopping() || !self.stream(stream.name()).is_some_and(is_the_same) {
            return;
        }

        stream.member().slot.stop().await;
        let (mut has_other_voter, mut snapshot_index) = (false, 0);
        if let Some(node) = stream.member().take_node() {
            has_other_voter = !node.status().is_sole_voter(self.me());
            node.stop().await;
            snapshot_index = node.status().snapshot_index;
        }
        self.forget_stream(&stream);
        self.state
            .write()
            .nodes
            .remove(&stream.member().group().name);

        // The other voters may lag or have new disks. The log here has all that follows its snapshot.
        let group = stream.member().group();
        if is_wiped && has_other_voter && self.has_filled_peer(&group, snapshot_index).await {
            stream.remove(&self).await;
        } else {
            stream.close(&self).await;
        }

        failpoint!("between_close_and_place");
        let Some(assignment) = self.stream_assignment(stream.name()) else {
            return;
        };
        // Starting the stream also starts its consumers.
        self.place(Changed::Stream {
            old: None,
            new: Some(assignment),
        })
        .await;
    }
}

#[cfg(feature = "mutation")]
impl Engine {
    /// Spawns a second monitor for a stream that already has one. The engine itself never does
    /// this.
    pub async fn spawn_second_monitor(self: &Arc<Self>, stream: &Arc<Stream>) {
        let registration = stream.member().slot.register().await;
        let _started = self
            .context
            .tasks
            .spawn(stream.clone().monitor(self.clone(), registration));
    }

    /// Replaces the meta layer's node and returns the previous one.
    pub fn swap_meta(&self, node: Option<crate::raft::Node>) -> Option<crate::raft::Node> {
        std::mem::replace(&mut self.state.write().meta, node)
    }
}
