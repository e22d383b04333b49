//! Handles requests to create, change and delete consumers. Runs on the leader of the cluster's
//! metadata group.

use std::sync::Arc;

use super::placing::{n_replicas_in, renamed_group, servers_of_consumer};
use crate::api::{Request, Response};
use crate::core::admission::{refuse_change, refuse_config, refuse_consumer};
use crate::core::api_error::{ApiError, Effect};
use crate::core::assignment::{ConsumerAssignment, RaftGroup, RequestOrigin, StreamAssignment};
use crate::core::config::{ConsumerConfig, Retention};
use crate::core::meta::{Identity, MetaChange};
use crate::core::names::{ConsumerKey, refuse_name};
use crate::engine::Engine;

impl Engine {
    pub(super) async fn create_consumer(
        self: &Arc<Self>,
        stream: &str,
        mut config: ConsumerConfig,
    ) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }
        let Some(of_stream) = self.stream_assignment(stream) else {
            return Response::Error(ApiError::STREAM_NOT_FOUND);
        };

        if config.name.is_empty() && !config.durable {
            config.name = format!("e{:x}", self.context().clock.now_ns());
        }
        if let Some(error) = refuse_config(&config) {
            return Response::Error(error);
        }
        if let Some(reason) = refuse_name(&config.name) {
            return Response::Error(ApiError::invalid_config(reason));
        }

        let key = ConsumerKey {
            stream: stream.to_owned(),
            name: config.name.clone(),
        };
        if let Some(error) = self.check_against_siblings(stream, &config) {
            return Response::Error(error);
        }
        let assignment = match self.consumer_assignment(&key) {
            Some(old) if old.config == config => {
                return self.consumer_info_once_it_runs(&key).await;
            }
            Some(old) => match self.changed_consumer(&of_stream, old, config) {
                Ok(assignment) => assignment,
                Err(error) => return Response::Error(error),
            },
            None => match self.new_consumer(&of_stream, config) {
                Ok(assignment) => assignment,
                Err(error) => return Response::Error(error),
            },
        };

        match self.change(MetaChange::AssignConsumer(assignment)).await {
            Ok(()) => self.consumer_info_once_it_runs(&key).await,
            Err(error) => self.refusal(error),
        }
    }

    fn check_against_siblings(&self, stream: &str, config: &ConsumerConfig) -> Option<ApiError> {
        let assigned = self.assigned_stream(stream)?;
        refuse_consumer(
            &assigned.assignment.config,
            config,
            assigned.consumers.values().map(|other| &other.config),
        )
    }

    /// Returns a consumer's assignment with a new configuration, which may change its number of
    /// replicas.
    fn changed_consumer(
        &self,
        of_stream: &StreamAssignment,
        old: ConsumerAssignment,
        config: ConsumerConfig,
    ) -> Result<ConsumerAssignment, ApiError> {
        if let Some(error) = refuse_change(&of_stream.config, &old.config, &config) {
            return Err(error);
        }

        let peers = &of_stream.group.wanted();
        let n_replicas = n_replicas(&config, of_stream.config.retention, peers.len())?;
        let current = &old.group.wanted();
        if n_replicas == current.len() {
            return Ok(ConsumerAssignment { config, ..old });
        }

        let wanted = servers_of_consumer(peers, current, n_replicas);
        let name = self.new_group_name("C", &format!("{}-{}", old.stream, config.name));
        Ok(ConsumerAssignment {
            group: self.moved_group(&old.group, wanted, name),
            config,
            ..old
        })
    }

    fn new_consumer(
        &self,
        of_stream: &StreamAssignment,
        config: ConsumerConfig,
    ) -> Result<ConsumerAssignment, ApiError> {
        if let Some(error) = self.context().refuse_for_descriptors() {
            return Err(error);
        }
        let peers = &of_stream.group.wanted();
        let n_replicas = n_replicas(&config, of_stream.config.retention, peers.len())?;

        let created_ns = self.context().clock.now_ns();
        // Vary the first server, so that single-replica consumers spread over the stream's servers.
        let offset = usize::try_from(created_ns / 1000 % peers.len() as u64).unwrap_or(0);
        let servers = peers
            .iter()
            .cycle()
            .skip(offset)
            .take(n_replicas)
            .copied()
            .collect();

        let stream = of_stream.config.name.clone();
        let group = RaftGroup::fresh(
            self.new_group_name("C", &format!("{stream}-{}", config.name)),
            servers,
        );
        let asker = RequestOrigin {
            server: Some(self.me()),
            request: 0,
        };
        Ok(ConsumerAssignment {
            stream,
            config,
            created_ns,
            group,
            asker,
            revision: 0,
        })
    }

    async fn consumer_info_once_it_runs(self: &Arc<Self>, key: &ConsumerKey) -> Response {
        let request = Request::ConsumerInfo {
            stream: key.stream.clone(),
            consumer: key.name.clone(),
        };
        let info = self.info_after_change(&request, |info| {
            self.consumer_assignment(key).is_none() || matches!(info, Response::Consumer(_))
        });
        match info.await {
            // Only the request for the info had no effect. The change is decided.
            Response::Error(error) if error.effect() == Some(Effect::None) => {
                Response::Error(error.with_unknown_effect())
            }
            response => response,
        }
    }

    pub(super) async fn delete_consumer(self: &Arc<Self>, key: ConsumerKey) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }
        let Some(old) = self.consumer_assignment(&key) else {
            return Response::Error(ApiError::CONSUMER_NOT_FOUND);
        };
        match self
            .change(MetaChange::RemoveConsumer(Identity::of(&old)))
            .await
        {
            Ok(()) => Response::Done,
            Err(error) => self.refusal(error),
        }
    }

    pub(super) async fn remap_consumer(self: &Arc<Self>, key: ConsumerKey) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }
        let Some(old) = self.consumer_assignment(&key) else {
            return Response::Error(ApiError::CONSUMER_NOT_FOUND);
        };
        let name = self.new_group_name("C", &format!("{}-{}", key.stream, key.name));
        let group = renamed_group(&old.group, name);
        match self
            .change(MetaChange::AssignConsumer(ConsumerAssignment {
                group,
                ..old
            }))
            .await
        {
            Ok(()) => self.consumer_info_once_it_runs(&key).await,
            Err(error) => self.refusal(error),
        }
    }

    pub(super) fn consumer_names(&self, stream: &str) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }
        match self.assignments().stream(stream) {
            Some(assigned) => Response::Names(assigned.consumers.keys().cloned().collect()),
            None => Response::Error(ApiError::STREAM_NOT_FOUND),
        }
    }
}

/// Returns a consumer's number of replicas, or an error if the requested number is not possible.
fn n_replicas(
    config: &ConsumerConfig,
    retention: Retention,
    of_stream: usize,
) -> Result<usize, ApiError> {
    let n_replicas = n_replicas_in(config, retention, of_stream);
    let is_asked_for = config.replicas == 0 || usize::from(config.replicas) == n_replicas;
    if is_asked_for {
        Ok(n_replicas)
    } else {
        Err(ApiError::CONSUMER_REPLICAS)
    }
}
