//! Handles requests to create, change and delete streams. Runs on the leader of the cluster's
//! metadata group.

use std::sync::Arc;

use interlock_sync::time::{Duration, Instant, sleep};

use crate::api::{Request, Response};
use crate::core::admission::streams_overlap;
use crate::core::api_error::{ApiError, Effect};
use crate::core::assignment::{RaftGroup, RequestOrigin, StreamAssignment};
use crate::core::config::StreamConfig;
use crate::core::meta::{MetaChange, Refused};
use crate::core::names::{ServerId, list_servers, refuse_name};
use crate::core::subject::refuse_filter;
use crate::engine::{ChangeError, Engine};

/// The maximum time to wait for a new stream's leader before responding to the client.
const START_LIMIT: Duration = Duration::from_secs(10);
const START_PAUSE: Duration = Duration::from_millis(20);

/// Converts a failed assignment change into an error for the client.
fn error_of(error: ChangeError) -> ApiError {
    match error {
        ChangeError::Refused(Refused::StreamExists) => ApiError::STREAM_NAME_EXISTS,
        ChangeError::Refused(Refused::StreamsOverlap) => ApiError::SUBJECT_OVERLAP,
        ChangeError::Refused(Refused::ConsumersOverlap) => ApiError::WORK_QUEUE_FILTERS_OVERLAP,
        ChangeError::Refused(Refused::NoStream) => ApiError::STREAM_NOT_FOUND,
        ChangeError::Refused(Refused::NoConsumer) => ApiError::CONSUMER_NOT_FOUND,
        // `NOT_LEADER` causes a retry: another server leads, or a concurrent change won.
        ChangeError::NotLeader(_) | ChangeError::Refused(Refused::Outdated) => ApiError::NOT_LEADER,
        ChangeError::Unknown => ApiError::OUTCOME_UNKNOWN,
        ChangeError::Unavailable(_) => {
            ApiError::UNAVAILABLE.because("the meta layer takes no changes")
        }
    }
}

/// Returns an error if an operator has named a server twice, or one that is not `eligible`.
pub(super) fn refuse_servers(named: &[ServerId], eligible: &[ServerId]) -> Option<ApiError> {
    let cause = named.iter().enumerate().find_map(|(idx, server)| {
        if eligible.contains(server) {
            named[..idx]
                .contains(server)
                .then(|| format!("{server} is named twice"))
        } else {
            Some(format!("{server} is not among {}", list_servers(eligible)))
        }
    })?;
    Some(ApiError::NO_SUITABLE_PEERS.because(cause))
}

impl Engine {
    /// Returns the response to a failed assignment change. On a standalone server, a change is only
    /// unavailable if its file could not be replaced.
    pub(super) fn refusal(&self, error: ChangeError) -> Response {
        let settings = &self.context().settings;
        let is_failed_write = matches!(error, ChangeError::Unavailable(_))
            && !settings.is_clustered()
            && settings.answers_failed_writes;
        Response::Error(match is_failed_write.then(|| self.meta_error()).flatten() {
            Some(cause) => ApiError::STORE_FAILED
                .caused_by(&cause)
                .with_effect(Effect::Unknown),
            None => error_of(error),
        })
    }

    /// Returns `true` if this server leads the cluster's metadata group or is standalone.
    pub(super) fn leads_meta(&self) -> bool {
        !self.context().settings.is_clustered()
            || self.meta().is_some_and(|meta| meta.status().is_leader())
    }

    pub(super) async fn create_stream(self: &Arc<Self>, mut config: StreamConfig) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }

        if config.subjects.is_empty() {
            config.subjects = vec![config.name.clone()];
        }
        if let Some(existing) = self.stream_assignment(&config.name) {
            return if existing.config == config {
                self.info_once_it_runs(&config.name).await
            } else {
                Response::Error(ApiError::STREAM_NAME_EXISTS)
            };
        }

        if let Some(error) = self.refuse_stream(&config) {
            return Response::Error(error);
        }
        if let Some(error) = self.context().refuse_for_descriptors() {
            return Response::Error(error);
        }
        let Some(servers) = self.choose_servers(usize::from(config.replicas), &[]) else {
            return Response::Error(ApiError::NO_SUITABLE_PEERS);
        };

        let name = config.name.clone();
        let assignment = StreamAssignment {
            group: RaftGroup::fresh(self.new_group_name("S", &name), servers),
            created_ns: self.context().clock.now_ns(),
            config,
            asker: RequestOrigin {
                server: Some(self.me()),
                request: 0,
            },
            revision: 0,
        };

        match self.change(MetaChange::AssignStream(assignment)).await {
            Ok(()) => self.info_once_it_runs(&name).await,
            Err(error) => self.refusal(error),
        }
    }

    pub(crate) fn refuse_stream(&self, config: &StreamConfig) -> Option<ApiError> {
        if let Some(reason) = refuse_name(&config.name) {
            return Some(ApiError::invalid_config(reason));
        }
        if config.replicas == 0 || config.replicas > 5 {
            return Some(ApiError::invalid_config("a stream has 1 to 5 replicas"));
        }
        if config.replicas > 1 && !self.context().settings.is_clustered() {
            return Some(ApiError::REPLICAS_NOT_SUPPORTED);
        }
        if let Some(reason) = config
            .subjects
            .iter()
            .find_map(|subject| refuse_filter(subject))
        {
            return Some(ApiError::invalid_config(reason));
        }
        let overlaps =
            |other: &StreamAssignment| streams_overlap(config, &other.config).then_some(());
        self.find_assigned(overlaps)
            .map(|()| ApiError::SUBJECT_OVERLAP)
    }

    /// Waits until a stream runs with its configuration, and returns the state that its leader
    /// reports.
    async fn info_once_it_runs(self: &Arc<Self>, name: &str) -> Response {
        self.info_after_change(&Request::StreamInfo(name.to_owned()), |response| {
            self.stream_assignment(name).is_none_or(|assigned| {
                matches!(response, Response::Stream(info) if info.config == assigned.config)
            })
        })
        .await
    }

    /// Asks for the state of a stream or consumer until `is_final` accepts it.
    pub(super) async fn info_after_change(
        self: &Arc<Self>,
        request: &Request,
        is_final: impl Fn(&Response) -> bool,
    ) -> Response {
        let deadline = Instant::now() + START_LIMIT;
        loop {
            let response = Box::pin(self.handle(request.clone())).await;
            let has_failed =
                matches!(&response, Response::Error(error) if error.write_class().is_some());
            if has_failed || is_final(&response) || Instant::now() >= deadline || self.is_stopping()
            {
                return match response {
                    // This error would promise that the change had no effect.
                    Response::Error(error) if error.is(&ApiError::UNAVAILABLE) => {
                        Response::Error(ApiError {
                            description: format!(
                                "accepted, but not carried out yet: {}",
                                error.description
                            )
                            .into(),
                            ..ApiError::OUTCOME_UNKNOWN
                        })
                    }
                    response => response,
                };
            }
            sleep(START_PAUSE).await;
        }
    }

    pub(super) async fn update_stream(self: &Arc<Self>, mut config: StreamConfig) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }

        let asked = config.name.clone();
        config.name.truncate(asked.find('.').unwrap_or(asked.len()));
        if config.subjects.is_empty() {
            config.subjects = vec![config.name.clone()];
        }
        let Some(old) = self.stream_assignment(&config.name) else {
            return Response::Error(ApiError::STREAM_NOT_FOUND);
        };
        if asked != config.name && asked != old.config.conditional_name() {
            return Response::Error(ApiError::CONFIG_CHANGED);
        }
        if let Some(error) = self.refuse_stream(&config) {
            return Response::Error(error);
        }
        if config.retention != old.config.retention {
            return Response::Error(ApiError::invalid_config(
                "the retention of a stream cannot change",
            ));
        }

        let leader = self.leader_of_stream(&config.name).await;
        let Some(group) = self.resized_group(&old.group, &config, leader) else {
            return Response::Error(ApiError::NO_SUITABLE_PEERS);
        };
        let is_moved = group != old.group;

        let name = config.name.clone();
        let changed = self
            .change(MetaChange::UpdateStream(StreamAssignment {
                config,
                group,
                ..old
            }))
            .await;
        if let Err(error) = changed {
            return self.refusal(error);
        }

        if is_moved {
            crate::failpoint!("stream_moved");
            self.move_consumers(&name).await;
        }
        self.info_once_it_runs(&name).await
    }

    async fn leader_of_stream(self: &Arc<Self>, name: &str) -> Option<ServerId> {
        if let Some(leader) = self
            .stream(name)
            .and_then(|stream| stream.member().leader(self.me()))
        {
            return Some(leader);
        }
        match Box::pin(self.handle(Request::StreamInfo(name.to_owned()))).await {
            Response::Stream(info) => info.cluster.leader,
            _ => None,
        }
    }

    pub(super) async fn move_stream(
        self: &Arc<Self>,
        name: &str,
        peers: Vec<ServerId>,
    ) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }
        let Some(old) = self.stream_assignment(name) else {
            return Response::Error(ApiError::STREAM_NOT_FOUND);
        };

        if let Some(error) = refuse_servers(&peers, &self.open_servers()) {
            return Response::Error(error);
        }
        if peers.len() != usize::from(old.config.replicas) {
            let cause = format!("stream {name} has {} replicas", old.config.replicas);
            return Response::Error(ApiError::NO_SUITABLE_PEERS.because(cause));
        }

        let group = self.moved_group(&old.group, peers.clone(), self.new_group_name("S", name));
        match self
            .change(MetaChange::UpdateStream(StreamAssignment { group, ..old }))
            .await
        {
            Ok(()) => {
                self.move_consumers(name).await;
                self.info_once_it_runs(name).await
            }
            Err(error) => self.refusal(error),
        }
    }

    pub(super) async fn delete_stream(self: &Arc<Self>, name: &str) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }
        let Some(old) = self.stream_assignment(name) else {
            return Response::Error(ApiError::STREAM_NOT_FOUND);
        };
        let removal = MetaChange::RemoveStream {
            name: name.to_owned(),
            created_ns: old.created_ns,
        };
        match self.change(removal).await {
            Ok(()) => Response::Done,
            Err(error) => self.refusal(error),
        }
    }

    pub(super) fn stream_names(&self) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }
        let assignments = self.assignments();
        Response::Names(
            assignments
                .streams()
                .map(|stream| stream.assignment.config.name.clone())
                .collect(),
        )
    }

    pub(super) async fn meta_step_down(&self) -> Response {
        match self.meta() {
            Some(meta) if meta.status().is_leader() => {
                match meta.step_down(self.successor(&meta, None)).await {
                    Ok(()) => Response::Done,
                    Err(_) => Response::Error(ApiError::NOT_LEADER),
                }
            }
            _ => Response::Error(ApiError::NOT_LEADER),
        }
    }
}
