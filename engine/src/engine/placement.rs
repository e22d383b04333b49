//! Starts, changes and removes this server's replicas when an assignment changes. The steps come
//! from `core::assignment`.

use std::future::Future;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;

use super::running::Running;
use super::{AssetKey, Engine, TableEntry};
use crate::consumer::Consumer;
use crate::core::assignment::{
    ConsumerAssignment, Placement, RaftGroup, Step, StreamAssignment, plan,
};
use crate::core::meta::Changed;
use crate::core::names::{GroupName, ServerId};
use crate::core::write_error::WriteError;
use crate::events::Event;
use crate::failpoint;
use crate::folder::holdings::Holdings;
use crate::stream::Stream;

/// The stream or consumer whose assignment is changing. It may not exist yet, or may have been
/// removed.
pub(super) enum Entity {
    Stream {
        name: String,
        new: Option<StreamAssignment>,
    },
    Consumer {
        key: crate::core::names::ConsumerKey,
        new: Option<ConsumerAssignment>,
    },
}

impl Entity {
    pub(super) fn asset(&self) -> AssetKey {
        match self {
            Self::Stream { name, .. } => AssetKey::Stream(name.clone()),
            Self::Consumer { key, .. } => AssetKey::Consumer(key.clone()),
        }
    }

    pub(super) fn new_group(&self) -> Option<&RaftGroup> {
        match self {
            Self::Stream { new, .. } => new.as_ref().map(|new| &new.group),
            Self::Consumer { new, .. } => new.as_ref().map(|new| &new.group),
        }
    }

    /// Returns the replica's directories under the new assignment.
    pub(super) fn holdings(&self, root: &Path, me: ServerId) -> Option<Holdings> {
        Some(match self {
            Self::Stream { new, .. } => Holdings::of_stream(root, me, new.as_ref()?),
            Self::Consumer { new, .. } => Holdings::of_consumer(root, me, new.as_ref()?),
        })
    }
}

impl Engine {
    /// Starts, changes or removes the local replica to match a changed assignment. Waits until any
    /// task that has to stop has exited.
    pub(super) async fn carry_out(self: &Arc<Self>, changed: Changed) {
        failpoint!("before_placing");
        let _one_at_a_time = self.placing.lock().await;
        // Anything started after shutdown would never be stopped. The next start finds the change
        // in the meta log.
        if !self.is_stopping() {
            self.place(changed).await;
        }
    }

    /// Starts, changes or removes the local replica to match a changed assignment. The caller must
    /// hold the `placing` lock.
    pub(super) async fn place(self: &Arc<Self>, changed: Changed) {
        match changed {
            Changed::Stream { old, new } => self.place_stream(old, new).await,
            Changed::Consumer { old, new } => self.place_consumer(old, new).await,
        }
    }

    /// Returns `place` as a boxed future. The box breaks the type recursion when `place` spawns a
    /// task that calls `place` again.
    pub(super) fn place_boxed<'a>(
        self: &'a Arc<Self>,
        changed: Changed,
    ) -> Pin<Box<dyn Future<Output = ()> + Send + 'a>> {
        Box::pin(self.place(changed))
    }

    async fn place_stream(
        self: &Arc<Self>,
        old: Option<StreamAssignment>,
        new: Option<StreamAssignment>,
    ) {
        let Some(name) = new
            .as_ref()
            .or(old.as_ref())
            .map(|any| any.config.name.clone())
        else {
            return;
        };
        if let Some(stream) = self.stream(&name) {
            let groups = (
                old.as_ref().map(|old| &old.group),
                new.as_ref().map(|new| &new.group),
            );
            self.close_if_inconsistent(Running::Stream(stream), groups)
                .await;
        }

        let old = old.filter(|old| {
            let entity = self.stream(&name).map(Running::Stream);
            self.was_placed(
                entity.as_ref(),
                &old.group,
                new.as_ref().map(|new| &new.group),
            )
        });

        let steps = plan(
            self.me(),
            old.as_ref().map(|old| Placement {
                group: &old.group,
                created_ns: old.created_ns,
            }),
            new.as_ref().map(|new| Placement {
                group: &new.group,
                created_ns: new.created_ns,
            }),
            self.stream(&name).is_some(),
        );

        let is_made = steps.contains(&Step::CreateEntity);
        let old_group = old.map(|old| old.group);
        self.take_steps(
            &Entity::Stream {
                name: name.clone(),
                new,
            },
            old_group.as_ref(),
            steps,
        )
        .await;

        if is_made && self.stream(&name).is_some() {
            // Start any consumers that were assigned before the stream was created on this server.
            let assigned = self
                .assignments()
                .stream(&name)
                .map(|stream| stream.consumers.clone());
            for consumer in assigned.unwrap_or_default().into_values() {
                self.place_consumer(None, Some(consumer)).await;
            }
        }
    }

    async fn place_consumer(
        self: &Arc<Self>,
        old: Option<ConsumerAssignment>,
        new: Option<ConsumerAssignment>,
    ) {
        let Some(key) = new.as_ref().or(old.as_ref()).map(ConsumerAssignment::key) else {
            return;
        };
        let running = self.consumer(&key);
        if let (None, Some(new), Some(running)) = (&old, &new, &running)
            && running.is_assigned(new)
            && !self.must_found_group(&Running::Consumer(running.clone()), &new.group)
        {
            // The consumer was already started together with its stream.
            return;
        }

        if let Some(running) = running {
            let groups = (
                old.as_ref().map(|old| &old.group),
                new.as_ref().map(|new| &new.group),
            );
            self.close_if_inconsistent(Running::Consumer(running), groups)
                .await;
        }

        let old = old.filter(|old| {
            let entity = self.consumer(&key).map(Running::Consumer);
            self.was_placed(
                entity.as_ref(),
                &old.group,
                new.as_ref().map(|new| &new.group),
            )
        });

        let steps = plan(
            self.me(),
            old.as_ref().map(|old| Placement {
                group: &old.group,
                created_ns: old.created_ns,
            }),
            new.as_ref().map(|new| Placement {
                group: &new.group,
                created_ns: new.created_ns,
            }),
            self.consumer(&key).is_some(),
        );
        let old_group = old.map(|old| old.group);
        self.take_steps(&Entity::Consumer { key, new }, old_group.as_ref(), steps)
            .await;
    }

    /// Returns `true` if the `old` assignment has taken effect on this server. Returns `false` if
    /// this server still has to start the raft group from its own data, so that any assignment
    /// change retries the start.
    fn was_placed(
        &self,
        running: Option<&Running>,
        old: &RaftGroup,
        new: Option<&RaftGroup>,
    ) -> bool {
        let must_found_group =
            |group: &RaftGroup| running.is_some_and(|entity| self.must_found_group(entity, group));
        !new.is_some_and(|group| old.name == group.name && must_found_group(group))
    }

    /// Closes a stream or consumer whose in-memory state is unfit for an assignment change, so that
    /// it is reopened from disk. There are two cases.
    ///
    /// First, a read failure may have left the state and the store inconsistent. Second, the group
    /// may be shrinking to this one replica before the whole log is applied, for example after a
    /// restart. The reopened replica then applies the rest of the log. A leader is first given
    /// time to apply it, because clients are waiting. A server that learns at once that the group
    /// has shrunk and grown again always reopens the replica, which also ends the old log.
    async fn close_if_inconsistent(
        self: &Arc<Self>,
        running: Running,
        (old, new): (Option<&RaftGroup>, Option<&RaftGroup>),
    ) {
        let node = old.and_then(|group| self.node(&group.name));
        let goes_on_alone = old.is_some_and(RaftGroup::is_replicated)
            && new.is_some_and(|group| !group.is_replicated() && group.has(self.me()));
        if let Some(node) = &node
            && goes_on_alone
            && node.status().is_leader()
        {
            running.drain(node).await;
        }
        let is_behind = node
            .as_ref()
            .is_some_and(|node| running.processed() < node.status().last_index);
        let skips_downgrade = old.zip(new).is_some_and(|(from, to)| {
            from.is_replicated() && to.is_replicated() && to.lone_log(self.me()) == Some(&from.name)
        });
        let leaves_log = goes_on_alone && is_behind || skips_downgrade;
        if !(running.is_unreadable() || leaves_log) {
            return;
        }
        tracing::info!("{}: it is opened anew from the disk", running.asset());
        if let Some(node) = node {
            node.stop().await;
            self.state.write().nodes.remove(node.group());
        }
        running.member().slot.stop().await;
        self.forget(&running);
        self.close(running).await;
    }

    async fn take_steps(
        self: &Arc<Self>,
        entity: &Entity,
        old: Option<&RaftGroup>,
        steps: Vec<Step>,
    ) {
        tracing::debug!("{}: {}: {steps:?}", self.me(), entity.asset());
        for step in steps {
            if let Err(error) = self.take_step(entity, old, step).await {
                self.handle_failed_step(entity, step, &error).await;
                return;
            }
        }
        // A success clears any error that an earlier failure left for the health check (O-39).
        self.note_error(entity.asset(), None);
    }

    /// Handles a failed step of an assignment change. If this server holds the only replica and was
    /// about to start a raft group, the replica stays readable (W8). No other server has the data
    /// until the group exists.
    async fn handle_failed_step(self: &Arc<Self>, entity: &Entity, step: Step, error: &WriteError) {
        let founds = matches!(step, Step::EndAlone | Step::CreateGroup);
        let group = entity
            .new_group()
            .filter(|new| step == Step::CreateGroup && self.has_failed_to_found(&new.name));
        match self
            .running(entity)
            .filter(|running| founds && running.member().leads())
        {
            // The stream's own task will reopen the stream, which executes the assignment again.
            Some(running) if running.is_unreadable() => {}
            Some(_) if group.is_some() => {}
            Some(running) => {
                // The data of the stream or consumer cannot be made durable.
                running.fail(error).await;
                self.note_failure(entity, error);
            }
            None => {
                self.give_up(entity, error).await;
                self.retry_if_curable(entity, error).await;
            }
        }
        if let Some(unfounded) = group.filter(|_| !self.is_stopping()) {
            self.schedule_founding_retry(entity.asset(), unfounded.name.clone(), error);
        }
    }

    fn running(&self, entity: &Entity) -> Option<Running> {
        match entity {
            Entity::Stream { name, .. } => self.stream(name).map(Running::Stream),
            Entity::Consumer { key, .. } => self.consumer(key).map(Running::Consumer),
        }
    }

    async fn take_step(
        self: &Arc<Self>,
        entity: &Entity,
        old: Option<&RaftGroup>,
        step: Step,
    ) -> Result<(), WriteError> {
        let running = self.running(entity);
        match (step, running) {
            (Step::CreateGroup, running) => self.create_group(entity, running.as_ref()).await?,
            (Step::CreateEntity, None) => self.create_entity(entity).await?,
            (Step::ClearGroupNode, _) => self.forget_group(old).await?,
            // Keep the log. The store failed to make some data durable, and the next start recovers
            // that data from the log.
            (Step::DeleteGroup, Some(running)) if running.member().write_error.is_set() => {
                running.member().mark_behind_kept_log();
                self.forget_node(old);
            }
            (Step::DeleteGroup, _) => self.delete_group(old).await?,
            (_, None) => {}
            (Step::StepDown, Some(running)) => {
                let preferred = entity.new_group().and_then(|group| group.preferred);
                if let Some(node) = running.member().node() {
                    // A closed node is no longer the leader, so the error is ignored.
                    let _closed = node.step_down(preferred).await;
                }
            }
            (Step::RetireNode, Some(running)) => self.retire_node(&running).await,
            (Step::DeleteNode, Some(running)) => self.delete_node(&running).await?,
            (Step::StopSlot, Some(running)) => self.stop_slot(&running).await,
            (Step::EndAlone, running) => self.end_unreplicated_leadership(entity, running).await?,
            (Step::StopCatchup, Some(running)) => {
                if let Running::Stream(stream) = &running {
                    stream.stop_catchup();
                    stream.abandon_proposals();
                }
            }
            (Step::Persist, Some(running)) => running.persist().await?,
            (Step::CreateEntity, Some(_)) => {}
            (Step::LinkAssignment, Some(running)) => self.link(entity, &running).await,
            (Step::UpdateConfig, Some(running)) => self.update_config(entity, &running).await,
            (Step::SpawnMonitor, Some(running)) => self.spawn_monitor(running).await,
            (Step::LeadAlone, Some(running)) => self.lead_unreplicated(running).await,
            (Step::RemoveHere, Some(running)) => self.remove(running, old, false).await?,
            (Step::Delete, Some(running)) => self.remove(running, old, true).await?,
        }
        Ok(())
    }

    async fn retire_node(&self, running: &Running) {
        if let Some(node) = running.member().take_node() {
            node.stop().await;
        }
        failpoint!("after_node_delete");
    }

    async fn delete_node(&self, running: &Running) -> Result<(), WriteError> {
        if let Some(node) = running.member().take_node() {
            self.end_group(node.group()).await?;
            delete(&node).await;
        }
        failpoint!("after_node_delete");
        Ok(())
    }

    async fn stop_slot(&self, running: &Running) {
        failpoint!("before_slot_stop");
        if matches!(running, Running::Consumer(_)) && crate::mutant!(ConsumerSkipsMonitorWait) {
            return;
        }
        running.member().slot.stop().await;
    }

    /// Removes the old group's raft node from the engine's table. A node that is still running is
    /// also deleted, because no stream or consumer was using it.
    async fn forget_group(&self, old: Option<&RaftGroup>) -> Result<(), WriteError> {
        let Some(old) = old else { return Ok(()) };
        let entry = self.state.write().nodes.remove(&old.name);
        if let Some(TableEntry { node, .. }) = entry
            && !node.quit().is_cancelled()
        {
            self.end_group(node.group()).await?;
            delete(&node).await;
        }
        Ok(())
    }

    /// Removes the old group's node from the table and deletes its directory.
    async fn delete_group(&self, old: Option<&RaftGroup>) -> Result<(), WriteError> {
        let Some(old) = old else { return Ok(()) };
        let entry = self.state.write().nodes.remove(&old.name);
        if let Some(TableEntry { node, .. }) = entry {
            self.end_group(node.group()).await?;
            delete(&node).await;
        }
        Ok(())
    }

    /// Removes a stopped node from the table and keeps its log.
    fn forget_node(&self, old: Option<&RaftGroup>) {
        let entry = old.and_then(|old| self.state.write().nodes.remove(&old.name));
        drop(entry);
    }

    async fn link(&self, entity: &Entity, running: &Running) {
        let Some(group) = entity.new_group() else {
            return;
        };
        let node = self.node(&group.name);
        if crate::mutant!(SignalAssignmentTooEarly) {
            running.member().link(group.clone(), node);
            interlock_sync::task::yield_now().await;
            running.link(entity);
            return;
        }
        running.link(entity);
        // Update the `Member` last, because doing so wakes the tasks that read the new assignment.
        running.member().link(group.clone(), node);
    }

    async fn update_config(&self, entity: &Entity, running: &Running) {
        match (entity, running) {
            (Entity::Stream { new: Some(new), .. }, Running::Stream(stream)) => {
                stream.update_config(new).await
            }
            (Entity::Consumer { .. }, Running::Consumer(consumer)) => {
                consumer.update_config().await
            }
            _ => {}
        }
    }

    async fn create_entity(self: &Arc<Self>, entity: &Entity) -> Result<(), WriteError> {
        if let Some(group) = entity.new_group() {
            if !group.is_replicated() {
                self.ensure_may_lead_unreplicated(&group.name).await?;
            } else if self.has_failed_to_found(&group.name) {
                // The failed attempt did not leave a valid log. The group will start from the files
                // of the stream or consumer instead.
                self.remove_partial_log(&group.name).await?;
            } else if self.has_log(group).await? || self.has_lost_log(group).await? {
                // The group has run before, so its log holds the current state. The files of the
                // stream or consumer may be outdated.
                self.create_group(entity, None).await?;
            }
        }

        match entity {
            Entity::Stream {
                name,
                new: Some(new),
            } => {
                let stream = self.open_stream(new).await?;
                self.state.write().streams.insert(name.clone(), stream);
            }
            Entity::Consumer {
                key,
                new: Some(new),
            } => {
                let Some(stream) = self.stream(&key.stream) else {
                    return Err(WriteError::postponed(format!(
                        "stream {} does not run here",
                        key.stream
                    )));
                };
                stream.add_consumer(Consumer::new(self, &stream, new));
            }
            _ => {}
        }
        Ok(())
    }

    async fn spawn_monitor(self: &Arc<Self>, running: Running) {
        let slot = running.member().slot.clone();
        let registration = slot.register().await;
        let started = match running {
            Running::Stream(stream) => self
                .context
                .tasks
                .spawn(stream.monitor(self.clone(), registration)),
            Running::Consumer(consumer) => self
                .context
                .tasks
                .spawn(consumer.monitor(self.clone(), registration)),
        };
        if !started && crate::mutant!(IgnoreRefusedSpawn) {
            std::mem::forget(slot.register().await);
        }
        // A refused future is dropped, which also ends the registration (O-8).
        if !started {
            tracing::debug!("the server shuts down: no monitor");
        }
    }

    async fn lead_unreplicated(self: &Arc<Self>, running: Running) {
        running.member().lead_unreplicated();
        if let Running::Consumer(consumer) = &running
            && crate::mutant!(UnregisteredLeadershipTask)
        {
            // The bug: the task registers with another slot, so the consumer's slot does not know
            // about it.
            let unregistered = crate::slot::Slot::default().register().await;
            let _started = self.context.tasks.spawn(
                consumer
                    .clone()
                    .drive_unreplicated(self.clone(), unregistered),
            );
            return;
        }
        if let Running::Consumer(consumer) = &running
            && crate::mutant!(LeadershipWorkRunsInline)
        {
            consumer.clone().become_unreplicated_leader(self).await;
            return;
        }

        let registration = running.member().slot.register().await;
        let _started = match running {
            Running::Stream(stream) => self
                .context
                .tasks
                .spawn(stream.drive_unreplicated(self.clone(), registration)),
            Running::Consumer(consumer) => self
                .context
                .tasks
                .spawn(consumer.drive_unreplicated(self.clone(), registration)),
        };
    }

    /// Starts the task for an unreplicated consumer that the cluster did not assign, such as a
    /// server's internal (direct) consumer.
    pub(super) async fn lead_consumer_unreplicated(self: &Arc<Self>, consumer: Arc<Consumer>) {
        self.lead_unreplicated(Running::Consumer(consumer)).await;
    }

    async fn close(&self, running: Running) {
        match running {
            Running::Stream(stream) => stream.close(self).await,
            Running::Consumer(consumer) => consumer.close(self).await,
        }
    }

    async fn remove(
        &self,
        running: Running,
        old: Option<&RaftGroup>,
        everywhere: bool,
    ) -> Result<(), WriteError> {
        if let Some(old) = old.filter(|old| !old.is_replicated()) {
            self.record_unreplicated_ended(&old.name).await?;
        }

        match running {
            Running::Stream(stream) => {
                self.state.write().streams.remove(stream.name());
                for consumer in stream
                    .consumers()
                    .into_iter()
                    .filter(|consumer| consumer.is_direct())
                {
                    consumer.remove(self).await;
                }
                stream.remove(self).await;
                if everywhere {
                    self.context.events.emit(Event::StreamDeleted {
                        stream: stream.name().to_owned(),
                    });
                }
            }
            Running::Consumer(consumer) => {
                if let Some(stream) = self.stream(&consumer.key().stream) {
                    stream.forget_consumer(&consumer.key().name);
                }
                consumer.remove(self).await;
                if everywhere {
                    self.context.events.emit(Event::ConsumerDeleted {
                        consumer: consumer.key().clone(),
                    });
                }
            }
        }
        Ok(())
    }

    fn note_failure(&self, entity: &Entity, error: &WriteError) {
        let asset = entity.asset();
        if error.is_postponed() {
            tracing::info!("{asset} does not start yet: {error}");
        } else {
            self.context.events.emit(Event::WriteError {
                source: asset.to_string(),
                error: error.to_string(),
            });
            self.context.report_fatal_error(&asset.to_string(), error);
        }
        self.note_error(asset, Some(error.to_string()));
    }

    fn forget(&self, running: &Running) {
        match running {
            Running::Stream(stream) => self.forget_stream(stream),
            Running::Consumer(consumer) => {
                if let Some(stream) = self.stream(&consumer.key().stream) {
                    stream.forget_consumer(&consumer.key().name);
                }
            }
        }
    }

    /// Removes a stream and the raft nodes of its consumers from the engine's tables. Those nodes
    /// stop and restart together with the stream.
    pub(super) fn forget_stream(&self, stream: &Stream) {
        let groups: Vec<_> = stream
            .consumers()
            .iter()
            .map(|consumer| consumer.member().group().name)
            .collect();
        let mut state = self.state.write();
        state.streams.remove(stream.name());
        for group in groups {
            state.nodes.remove(&group);
        }
    }

    /// Stops a stream or consumer after its assignment change failed, and records the error for the
    /// health check. The data stays on disk.
    async fn give_up(self: &Arc<Self>, entity: &Entity, error: &WriteError) {
        if self.is_stopping() {
            tracing::debug!("{}: {error}", entity.asset());
            return;
        }
        self.note_failure(entity, error);
        let group: Option<GroupName> = entity.new_group().map(|group| group.name.clone());
        let entry = group.and_then(|group| self.state.write().nodes.remove(&group));
        if let Some(TableEntry { node, .. }) = entry {
            node.stop().await;
        }
        if let Some(running) = self.running(entity) {
            running.member().slot.stop().await;
            // A closed stream or consumer is unusable. Forget it, so that the next assignment
            // change recreates it.
            self.forget(&running);
            self.close(running).await;
        }
    }
}

/// Deletes a raft node. If its directory cannot be removed now, the next start removes it.
async fn delete(node: &crate::raft::Node) {
    if let Err(error) = node.delete().await {
        tracing::warn!("group {}: its folder stays: {error}", node.group());
    }
}
