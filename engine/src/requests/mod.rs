//! Routes each client request to the server that can handle it.

mod causes;
mod consumers;
mod placing;
mod restore;
mod runs;
mod servers;
mod streams;

use std::sync::Arc;

use interlock_sync::time::{Duration, Instant, sleep, timeout};

use crate::api::{AckKind, MessageAt, Request, Response, StreamInfo};
use crate::consumer::Consumer;
use crate::core::api_error::ApiError;
use crate::core::meta::Assignments;
use crate::core::names::{ConsumerKey, ServerId};
use crate::core::read_budget::ReadBudget;
use crate::engine::{AssetKey, Engine};
use crate::member::Member;
use crate::peer::PeerFrame;
use crate::raft::Node;
use crate::stream::{NoAnswer, Stream};
use crate::wire::Extension;

/// The maximum time to search for a leader.
pub(crate) const LEADER_LIMIT: Duration = Duration::from_secs(4);
/// The delay between attempts to find a leader.
const LEADER_PAUSE: Duration = Duration::from_millis(50);
/// The polling interval while waiting for another server's decision to be applied locally.
const KNOWN_PAUSE: Duration = Duration::from_millis(5);
/// The maximum time to wait for another server's response, on top of the request's own wait.
const PEER_LIMIT: Duration = Duration::from_secs(12);

/// The additional time allowed for a restore.
const RESTORE_LIMIT: Duration = Duration::from_secs(300);

/// The server that can handle a request.
enum Route {
    /// The leader of the meta layer.
    MetaLeader,
    /// The leader of a stream.
    Stream(String),
    /// Any server that has a replica of the stream.
    Replica(String),
    /// The leader of a consumer.
    Consumer(ConsumerKey),
    /// The server that received the request.
    Here,
    /// No server: the request fails with this error.
    Unroutable(ApiError),
}

impl Route {
    fn asset(&self) -> Option<AssetKey> {
        match self {
            Self::Stream(name) | Self::Replica(name) => Some(AssetKey::Stream(name.clone())),
            Self::Consumer(key) => Some(AssetKey::Consumer(key.clone())),
            Self::MetaLeader | Self::Here | Self::Unroutable(_) => None,
        }
    }
}

impl Engine {
    /// Handles a client request, locally or by forwarding it to the responsible server.
    pub async fn handle(self: &Arc<Self>, request: Request) -> Response {
        self.handle_within(&request, ReadBudget::UNLIMITED).await
    }

    /// Like [`Self::handle`], with a limit on the messages in the answer.
    pub(crate) async fn handle_within(
        self: &Arc<Self>,
        request: &Request,
        budget: ReadBudget,
    ) -> Response {
        let deadline = Instant::now() + LEADER_LIMIT;
        loop {
            let response = self.try_once(request, budget).await;
            let Some(declined) = declined_with(&response).cloned() else {
                return response;
            };
            if let Err(error) = self
                .pause_or_refuse(&self.route(request), declined, deadline)
                .await
            {
                return Response::Error(error);
            }
        }
    }

    /// Pauses before the next attempt to find a leader.
    ///
    /// # Errors
    /// There is no further attempt, for the cause that the error names.
    async fn pause_or_refuse(
        &self,
        route: &Route,
        declined: ApiError,
        deadline: Instant,
    ) -> Result<(), ApiError> {
        if let Some(error) = self.retirement() {
            Err(error)
        } else if Instant::now() < deadline {
            sleep(LEADER_PAUSE).await;
            Ok(())
        } else if declined.is(&ApiError::UNAVAILABLE) {
            Err(declined)
        } else {
            Err(self.unavailability(route))
        }
    }

    /// Brings the assignments up to date, and returns the error for a subject that no stream has
    /// even then.
    pub(crate) async fn refusal_of_unknown_subjects(&self, deadline: Instant) -> ApiError {
        while !self.learns_assignments().await {
            if let Err(error) = self
                .pause_or_refuse(&Route::MetaLeader, ApiError::NOT_LEADER, deadline)
                .await
            {
                return error;
            }
        }
        ApiError::STREAM_NOT_FOUND
    }

    /// Brings the assignments up to date within a request's time. Returns `false` if that fails.
    async fn learns_assignments(&self) -> bool {
        self.retirement().is_none()
            && timeout(LEADER_LIMIT, self.sync_assignments())
                .await
                .unwrap_or(false)
    }

    async fn try_once(self: &Arc<Self>, request: &Request, budget: ReadBudget) -> Response {
        let route = match self.route(request) {
            // This server's metadata may be outdated, so it cannot conclude that the stream or
            // consumer does not exist.
            Route::Unroutable(_) if !self.learns_assignments().await => {
                return Response::Error(ApiError::NOT_LEADER);
            }
            Route::Unroutable(_) => self.route(request),
            route => route,
        };
        let candidates = match route {
            Route::Unroutable(error) => return Response::Error(error),
            route => self.candidates(&route),
        };
        let mut response = Response::Error(ApiError::NOT_LEADER);
        for server in candidates {
            response = self.ask(server, request, budget).await;
            if declined_with(&response).is_none() {
                return response;
            }
        }
        response
    }

    async fn ask(
        self: &Arc<Self>,
        server: ServerId,
        request: &Request,
        budget: ReadBudget,
    ) -> Response {
        if server == self.me() {
            return self.handle_here(request.clone(), budget).await;
        }

        let call = self.context().requests.begin_to(server);
        let network = &self.context().network;
        let frame = if budget != ReadBudget::UNLIMITED && network.takes_extensions(server) {
            Extension::read(call.number(), budget, request)
        } else {
            PeerFrame::Request {
                id: call.number(),
                request: Box::new(request.clone()),
            }
        };
        if !network.is_reachable(server) || !network.try_send(server, frame) {
            // The request was not sent, so a retry is safe, and by then another server may lead.
            return Response::Error(ApiError::NOT_LEADER);
        }

        let own_wait = match request {
            Request::Fetch { fetch, .. } => fetch.expires,
            Request::StreamRestore { .. } | Request::StreamFill { .. } => RESTORE_LIMIT,
            _ => Duration::ZERO,
        };
        let response = match call.wait(PEER_LIMIT + own_wait).await {
            // The other server's engine is shut down, so the request had no effect and another
            // server will take over.
            Some(Response::Error(error)) if error == ApiError::NOT_ENABLED => {
                Response::Error(ApiError::NOT_LEADER)
            }
            Some(response) => response,
            // The request is idempotent, so it is retried with the next leader.
            None if is_idempotent(request) => Response::Error(ApiError::NOT_LEADER),
            None => Response::Error(ApiError::OUTCOME_UNKNOWN),
        };

        self.wait_until_applied_locally(request, &response).await;
        response
    }

    /// After another server has created a stream or consumer, waits until this server knows of it,
    /// since the client may use it next. The wait has a timeout, because this server may be cut off
    /// from the others.
    async fn wait_until_applied_locally(&self, request: &Request, response: &Response) {
        let deadline = Instant::now() + LEADER_LIMIT;
        let is_known = || match (request, response) {
            (Request::StreamCreate(_), Response::Stream(info)) => {
                self.stream_assignment(&info.config.name).is_some()
            }
            (Request::ConsumerCreate { stream, .. }, Response::Consumer(info)) => {
                let key = ConsumerKey {
                    stream: stream.clone(),
                    name: info.config.name.clone(),
                };
                self.consumer_assignment(&key).is_some()
            }
            _ => true,
        };
        while !is_known() && Instant::now() < deadline && !self.is_stopping() {
            sleep(KNOWN_PAUSE).await;
        }
    }

    fn route(&self, request: &Request) -> Route {
        match request {
            Request::StreamCreate(_)
            | Request::StreamUpdate(_)
            | Request::StreamRestore { .. }
            | Request::StreamDelete(_)
            | Request::StreamMove { .. }
            | Request::StreamNames
            | Request::ConsumerCreate { .. }
            | Request::ConsumerDelete { .. }
            | Request::ConsumerRemap { .. }
            | Request::ConsumerNames(_)
            | Request::ServerAdd { .. }
            | Request::ServerRemove { .. }
            | Request::ServerList
            | Request::MetaStepDown => Route::MetaLeader,
            Request::StreamRecover(_) | Request::StreamRecoverAs { .. } => Route::Here,
            Request::Publish(publish) => match self.stream_of(&publish.subject) {
                Some(stream) => Route::Stream(stream),
                None => Route::Unroutable(ApiError::STREAM_NOT_FOUND),
            },
            Request::StreamInfo(stream)
            | Request::StreamFill { stream, .. }
            | Request::StreamPurge { stream, .. }
            | Request::StreamStepDown { stream, .. }
            | Request::MessageGet { stream, .. }
            | Request::MessageDelete { stream, .. } => match self.stream_assignment(stream) {
                Some(_) => Route::Stream(stream.clone()),
                None => Route::Unroutable(ApiError::STREAM_NOT_FOUND),
            },
            Request::MessageGetDirect { stream, .. } => match self.stream_assignment(stream) {
                Some(_) => Route::Replica(stream.clone()),
                None => Route::Unroutable(ApiError::STREAM_NOT_FOUND),
            },
            Request::ConsumerInfo { stream, consumer }
            | Request::ConsumerStepDown { stream, consumer }
            | Request::Fetch {
                stream, consumer, ..
            }
            | Request::Ack {
                stream, consumer, ..
            } => {
                let key = ConsumerKey {
                    stream: stream.clone(),
                    name: consumer.clone(),
                };
                let runs_here = self.consumer(&key).is_some();
                match self.consumer_assignment(&key) {
                    Some(_) => Route::Consumer(key),
                    None if runs_here => Route::Consumer(key),
                    None => Route::Unroutable(ApiError::CONSUMER_NOT_FOUND),
                }
            }
        }
    }

    /// Returns the name of the stream that stores `subject`.
    pub(crate) fn stream_of(&self, subject: &str) -> Option<String> {
        self.with_assignments(|assignments| assignments.stream_of(subject).map(str::to_owned))
    }

    /// Returns the servers that may be the leader, most likely first.
    fn candidates(&self, route: &Route) -> Vec<ServerId> {
        if let Route::Replica(name) = route {
            let peers = self
                .stream_assignment(name)
                .map(|assignment| assignment.group.peers)
                .unwrap_or_default();
            // Try this server first if it has a replica. An incomplete replica declines the
            // request, and then the other servers are tried.
            let here = peers.iter().copied().filter(|peer| *peer == self.me());
            return here
                .chain(peers.iter().copied().filter(|peer| *peer != self.me()))
                .collect();
        }

        let me = self.me();
        let leader = match route {
            Route::MetaLeader if self.context().settings.is_clustered() => {
                self.meta().and_then(|meta| meta.leader())
            }
            Route::MetaLeader | Route::Here => Some(me),
            Route::Stream(name) => self.stream(name).and_then(|own| own.member().leader(me)),
            Route::Consumer(key) => self.consumer(key).and_then(|own| own.member().leader(me)),
            Route::Replica(_) | Route::Unroutable(_) => None,
        };
        if let Some(leader) = leader {
            return vec![leader];
        }

        // This server is not a member or knows no leader, so try the other members.
        let group = route.asset().and_then(|asset| self.group_of(&asset));
        let peers = group.into_iter().flat_map(|own| own.peers);
        peers.filter(|peer| *peer != me).collect()
    }

    /// Returns the voter that should lead after this server. Raft itself would also choose one that
    /// has only just stopped.
    pub(crate) fn successor(&self, node: &Node, preferred: Option<ServerId>) -> Option<ServerId> {
        let status = node.status();
        let fit = status.peers.iter().rev().filter(|peer| {
            peer.heard && status.voters.contains(&peer.server) && self.is_in_reach(peer.server)
        });
        Some(
            fit.max_by_key(|peer| (Some(peer.server) == preferred, peer.matched))?
                .server,
        )
    }

    /// Handles a request locally. Returns `NOT_LEADER` if this server cannot handle it.
    pub(crate) async fn handle_here(
        self: &Arc<Self>,
        request: Request,
        budget: ReadBudget,
    ) -> Response {
        match request {
            Request::ConsumerInfo { .. }
            | Request::ConsumerStepDown { .. }
            | Request::Fetch { .. }
            | Request::Ack { .. } => self.handle_for_consumer(request, budget).await,
            _ if matches!(request, Request::Publish(_)) || request.stream().is_some() => {
                self.handle_for_stream(request, budget).await
            }
            // The box keeps the futures of these rare requests out of every other request's.
            _ => Box::pin(self.administer(request)).await,
        }
    }

    async fn administer(self: &Arc<Self>, request: Request) -> Response {
        match request {
            Request::StreamCreate(config) => self.create_stream(config).await,
            Request::StreamUpdate(config) => self.update_stream(config).await,
            Request::StreamRestore { config, messages } => {
                self.restore_stream(config, messages).await
            }
            Request::StreamDelete(name) => self.delete_stream(&name).await,
            Request::StreamMove { stream, peers } => self.move_stream(&stream, peers).await,
            Request::StreamNames => self.stream_names(),
            Request::ConsumerCreate { stream, config } => {
                self.create_consumer(&stream, config).await
            }
            Request::ConsumerDelete { stream, consumer } => {
                self.delete_consumer(ConsumerKey {
                    stream,
                    name: consumer,
                })
                .await
            }
            Request::ConsumerRemap { stream, consumer } => {
                self.remap_consumer(ConsumerKey {
                    stream,
                    name: consumer,
                })
                .await
            }
            Request::ConsumerNames(stream) => self.consumer_names(&stream),
            Request::MetaStepDown => self.meta_step_down().await,
            Request::ServerAdd { server, address } => self.add_server(server, address).await,
            Request::ServerRemove { server, heir } => self.remove_server(server, heir).await,
            Request::ServerList => self.list_servers(),
            Request::StreamRecoverAs { stream, new_name } => {
                Box::pin(self.recover_orphan_as(&stream, &new_name)).await
            }
            Request::StreamRecover(name) => Box::pin(self.recover_orphan(&name)).await,
            _ => Response::Error(ApiError::NOT_LEADER),
        }
    }

    async fn handle_for_stream(self: &Arc<Self>, request: Request, budget: ReadBudget) -> Response {
        let name = match &request {
            Request::Publish(publish) => self.stream_of(&publish.subject),
            other => other.stream().map(str::to_owned),
        };
        let Some(name) = name else {
            return Response::Error(ApiError::NOT_LEADER);
        };
        let Some(stream) = self.stream(&name) else {
            return Response::Error(self.absence(&AssetKey::Stream(name)));
        };

        let answered = match request {
            Request::Publish(publish) => stream.publish(publish).await,
            Request::StreamInfo(_) => stream
                .until_current()
                .await
                .map(|()| Response::Stream(Box::new(self.info_of(&stream)))),
            Request::StreamFill { messages, .. } => Ok(stream.fill(messages).await),
            Request::StreamPurge { filter, keep, .. } => stream.purge(filter, keep).await,
            Request::StreamStepDown { preferred, .. } => step_down(self, &stream, preferred).await,
            Request::MessageGet { at, .. } => stream
                .until_current()
                .await
                .map(|()| read(&stream, &at, budget)),
            Request::MessageGetDirect { at, .. }
                if stream.is_caught_up() && !stream.member().is_rejoining() =>
            {
                stream
                    .ensure_readable()
                    .map(|()| read(&stream, &at, budget))
            }
            Request::MessageDelete { seq, .. } => stream.remove_message(seq).await,
            _ => Err(NoAnswer::NotLeader),
        };
        answered.unwrap_or_else(|no_answer| self.response_for_failure(stream.member(), &no_answer))
    }

    /// Returns a stream's state. After a write error it applies no further configuration, but
    /// updates must build on the last one.
    fn info_of(&self, stream: &Arc<Stream>) -> StreamInfo {
        let mut info = stream.info();
        if stream.member().write_error.is_set()
            && let Some(assigned) = self.stream_assignment(stream.name())
        {
            info.config = assigned.config;
        }
        info
    }

    async fn handle_for_consumer(
        self: &Arc<Self>,
        request: Request,
        budget: ReadBudget,
    ) -> Response {
        let key = match &request {
            Request::ConsumerInfo { stream, consumer }
            | Request::ConsumerStepDown { stream, consumer }
            | Request::Fetch {
                stream, consumer, ..
            }
            | Request::Ack {
                stream, consumer, ..
            } => ConsumerKey {
                stream: stream.clone(),
                name: consumer.clone(),
            },
            _ => return Response::Error(ApiError::NOT_LEADER),
        };
        let Some(consumer) = self.consumer(&key) else {
            return Response::Error(self.absence(&AssetKey::Consumer(key)));
        };
        if !consumer.member().leads() {
            return self.response_without_leadership(&consumer);
        }
        // The info counts the pending messages in the stream's store.
        if matches!(
            request,
            Request::Fetch { .. } | Request::ConsumerInfo { .. }
        ) && let Some(stream) = self.stream(&key.stream)
            && let Err(no_answer) = stream.ensure_readable()
        {
            return self.response_for_failure(stream.member(), &no_answer);
        }

        let answered = match request {
            Request::ConsumerInfo { .. } => match consumer.begin().await {
                // A consumer with a write error can still report its state.
                Ok(()) | Err(NoAnswer::NotWritten) => {
                    let mut info = consumer.info();
                    info.n_pending = consumer.n_pending().unwrap_or(info.n_pending);
                    Ok(Response::Consumer(Box::new(info)))
                }
                Err(no_answer) => Err(no_answer),
            },
            Request::ConsumerStepDown { .. } => {
                if let Some(node) = consumer.member().node() {
                    // This only fails if the node is closed, and then it is not the leader.
                    let _closed = node.step_down(self.successor(&node, None)).await;
                }
                Ok(Response::Done)
            }
            Request::Fetch { fetch, .. } => consumer.fetch(&fetch, budget).await,
            Request::Ack { seq, kind, .. } => consumer.acknowledge(seq, kind).await,
            _ => Err(NoAnswer::NotLeader),
        };
        match answered {
            Ok(response) => response,
            Err(NoAnswer::NotLeader) => self.response_without_leadership(&consumer),
            Err(no_answer) => self.response_for_failure(consumer.member(), &no_answer),
        }
    }

    /// Returns the response to a request that `member` could not carry out (W9).
    fn response_for_failure(&self, member: &Member, no_answer: &NoAnswer) -> Response {
        Response::Error(match no_answer {
            NoAnswer::NotLeader => ApiError::NOT_LEADER,
            NoAnswer::Unknown => ApiError::OUTCOME_UNKNOWN,
            _ if !self.context().settings.answers_failed_writes => return Response::Silence,
            NoAnswer::NotWritten | NoAnswer::NotDurable => match member.write_error.get() {
                Some(error) => ApiError::STORE_FAILED
                    .caused_by(&error)
                    .with_effect(no_answer.effect()),
                // The write has not failed, but did not finish in time.
                None => ApiError::OUTCOME_UNKNOWN,
            },
        })
    }

    /// Returns the response of a consumer that does not lead. The only replica stops leading when
    /// its write fails, and no other server will take over.
    fn response_without_leadership(&self, consumer: &Consumer) -> Response {
        let member = consumer.member();
        let has_failed_for_good = self.context().settings.answers_failed_writes
            && member.write_error.is_set()
            && self
                .consumer_assignment(consumer.key())
                .is_some_and(|assigned| assigned.group.peers == [self.me()]);
        if has_failed_for_good {
            self.response_for_failure(member, &NoAnswer::NotWritten)
        } else {
            Response::Error(ApiError::NOT_LEADER)
        }
    }
}

/// Returns the error with which a server has declined a request, which may then be repeated.
fn declined_with(response: &Response) -> Option<&ApiError> {
    match response {
        Response::Error(error)
            if error.is(&ApiError::NOT_LEADER) || error.is(&ApiError::UNAVAILABLE) =>
        {
            Some(error)
        }
        _ => None,
    }
}

/// Returns `true` if `server` has the only replica of the stream or consumer that a request reads
/// or writes.
pub(crate) fn is_served_only_by(
    assignments: &Assignments,
    server: ServerId,
    request: &Request,
) -> bool {
    let of_stream = |name: &str| Some(&assignments.stream(name)?.assignment.group);
    let group = match request {
        Request::Publish(publish) => assignments.stream_of(&publish.subject).and_then(of_stream),
        Request::StreamInfo(stream)
        | Request::StreamFill { stream, .. }
        | Request::StreamPurge { stream, .. }
        | Request::MessageGet { stream, .. }
        | Request::MessageGetDirect { stream, .. }
        | Request::MessageDelete { stream, .. } => of_stream(stream),
        Request::ConsumerInfo { stream, consumer }
        | Request::Fetch {
            stream, consumer, ..
        }
        | Request::Ack {
            stream, consumer, ..
        } => assignments
            .stream(stream)
            .and_then(|stream| stream.consumers.get(consumer))
            .map(|consumer| &consumer.group),
        _ => None,
    };
    group.is_some_and(|group| group.peers == [server])
}

/// Returns `true` if a request is idempotent, so that it can be retried when its outcome is
/// unknown.
fn is_idempotent(request: &Request) -> bool {
    match request {
        Request::StreamInfo(_)
        | Request::StreamNames
        | Request::MessageGet { .. }
        | Request::MessageGetDirect { .. }
        | Request::ConsumerInfo { .. }
        | Request::ServerAdd { .. }
        | Request::ServerRemove { .. }
        | Request::ServerList
        | Request::ConsumerNames(_) => true,
        Request::Ack { kind, .. } => matches!(kind, AckKind::Ack | AckKind::Term),
        _ => false,
    }
}

fn read(stream: &Stream, at: &MessageAt, budget: ReadBudget) -> Response {
    match stream.message(at) {
        Ok(message) if message.estimated_bytes() <= budget.0 => Response::Message(message),
        Ok(message) => {
            Response::Error(ReadBudget(message.estimated_bytes().next_power_of_two()).demand())
        }
        Err(error) => Response::Error(error),
    }
}

async fn step_down(
    engine: &Engine,
    stream: &Arc<Stream>,
    preferred: Option<ServerId>,
) -> Result<Response, NoAnswer> {
    if let Some(error) =
        streams::refuse_servers(preferred.as_slice(), &stream.member().group().peers)
    {
        return Ok(Response::Error(error));
    }
    match stream.member().node() {
        Some(node) if node.status().is_leader() => {
            node.step_down(engine.successor(&node, preferred))
                .await
                .map_err(|_| NoAnswer::NotLeader)?;
            Ok(Response::Done)
        }
        Some(_) => Err(NoAnswer::NotLeader),
        None => Ok(Response::Done),
    }
}
