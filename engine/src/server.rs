//! The server, which starts and stops its components in the right order.
//!
//! A server runs these tasks:
//!
//! - the handler for fatal write errors, and the heartbeat sender, monitor and election worker;
//! - the task that applies cluster metadata, and the search for unused directories;
//! - one driver per raft node, and one flusher per open store;
//! - one task per stream or consumer, which applies committed entries if there is a raft group;
//! - on a leader, one task for a stream's staged batches or for a consumer's inactivity timer;
//! - one task per peer connection and two per client connection, and one for each stream that such
//!   a connection is publishing to.
//!
//! Cancellations and committed entries are never lost. Node status and assignment updates may be
//! coalesced, but the latest value is always read. Frames between servers may be dropped.

#[cfg_attr(
    not(any(feature = "server", feature = "mutation")),
    allow(dead_code, reason = "only a listener or a simulation has connections")
)]
pub(crate) mod lanes;

use std::sync::Arc;

use interlock_sync::channel::mpsc;
use interlock_sync::lock::RwLock;
use interlock_sync::task::Tracker;
use interlock_sync::time::{Duration, Instant, WallClock, sleep_until, timeout};

use crate::api::{Publish, Request, Response};
use crate::calls::Seen;
pub use crate::context::Context;
use crate::context::FatalError;
use crate::core::api_error::{ApiError, Effect};
use crate::core::health::{self, EngineFacts, Options, Report, ServerFacts};
use crate::core::meta::Assignments;
use crate::core::names::ServerId;
use crate::core::read_budget::ReadBudget;
use crate::core::write_error::{ErrorClass, WriteError};
use crate::disk::Disk;
use crate::engine::Engine;
use crate::events::Event;
use crate::liveness::Liveness;
use crate::peer::{CatchupAnswer, PeerFrame, PeerNetwork};
use crate::requests::is_served_only_by;
pub use crate::settings::Settings;
use crate::sticky::Sticky;
use crate::wire::Extension;

/// The time after which a shutdown abandons the tasks that are still running.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(30);

/// The time that a planned stop waits for successors, and then for the publishes under way.
const HAND_OVER_LIMIT: Duration = Duration::from_secs(1);

/// The interval of the server's own health check, for operators who only watch the log.
const SELF_CHECK: Duration = Duration::from_secs(3600);

/// The record of a write error that shut the engine down.
struct Stop {
    /// The component whose write failed.
    source: String,
    error: WriteError,
    /// The assignments at the time of the error.
    assignments: Assignments,
}

/// A server, which owns the engine and dispatches client requests and peer frames to it.
pub struct Server {
    context: Arc<Context>,
    /// A leaf lock, held only briefly.
    engine: RwLock<Option<Arc<Engine>>>,
    /// The write error that shut the engine down.
    stopped_by: Sticky<Arc<Stop>>,
    /// The liveness of the other servers, or `None` on a standalone server.
    liveness: Option<Liveness>,
    /// The tasks of lanes and of forwarded runs. It is never closed, so that each gets an answer.
    publishing: Tracker,
    /// The numbers of the runs that other servers forwarded recently.
    seen_runs: Seen,
}

impl Server {
    /// Starts a server and recovers its state from disk. Does not wait for other servers.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub async fn start(
        settings: Settings,
        disk: Disk,
        network: Arc<dyn PeerNetwork>,
    ) -> Result<Arc<Self>, WriteError> {
        Self::start_at(settings, disk, network, WallClock::system()).await
    }

    /// Like `start`, but with a custom clock.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub async fn start_at(
        settings: Settings,
        disk: Disk,
        network: Arc<dyn PeerNetwork>,
        clock: WallClock,
    ) -> Result<Arc<Self>, WriteError> {
        let (context, received) = Context::new(settings, disk, network, clock);
        let server = Arc::new_cyclic(|server| Self {
            liveness: context
                .settings
                .is_clustered()
                .then(|| Liveness::start(server.clone(), &context)),
            context: context.clone(),
            engine: RwLock::new(None),
            stopped_by: Sticky::default(),
            publishing: Tracker::default(),
            seen_runs: Seen::default(),
        });

        let engine = Engine::start(context.clone()).await?;
        *server.engine.write() = Some(engine);
        // Spawn this only now that there is an engine to shut down; errors from the startup wait in
        // the channel. The spawn is only refused after the server has shut down.
        let _started = context
            .tasks
            .spawn(handle_fatal_errors(server.clone(), received));
        Ok(server)
    }

    /// Returns the server's shared context.
    pub fn context(&self) -> &Arc<Context> {
        &self.context
    }

    /// Returns the liveness of the other servers, or `None` on a standalone server.
    pub fn liveness(&self) -> Option<&Liveness> {
        self.liveness.as_ref()
    }

    /// Returns the engine, unless it was shut down.
    pub fn engine(&self) -> Option<Arc<Engine>> {
        self.engine.read().clone()
    }

    /// Handles a frame from another server. Never blocks.
    pub fn deliver(&self, from: ServerId, frame: PeerFrame) {
        self.context.note_space(from, &frame);
        if let Some(liveness) = &self.liveness {
            liveness.record_frame(from, &frame);
        }

        match frame {
            // The caller may have timed out, so a late response is dropped.
            PeerFrame::Response { id, response } => {
                let _awaited = self.context.requests.answer(id, *response);
            }
            PeerFrame::CatchupMessages {
                id,
                messages,
                next_seq,
            } => {
                let _awaited = self
                    .context
                    .catchups
                    .answer(id, CatchupAnswer::Messages { messages, next_seq });
            }
            PeerFrame::CatchupRefused { id, reason } => {
                let _awaited = self
                    .context
                    .catchups
                    .answer(id, CatchupAnswer::Refused(reason));
            }
            PeerFrame::Proposal { group, data } if Extension::reserves(&group) => {
                match Extension::decode(&group, data) {
                    Ok(Extension::Publishes { id, stream, run }) => {
                        self.answer_run(from, id, stream, run)
                    }
                    Ok(Extension::Answers { id, responses }) => {
                        let _awaited = self
                            .engine()
                            .is_some_and(|engine| engine.runs.answer(id, responses));
                    }
                    Ok(Extension::Read {
                        id,
                        budget,
                        request,
                    }) => match self.engine() {
                        Some(engine) => engine.answer_peer_within(from, id, *request, budget),
                        None => self.deliver_to_engine(from, PeerFrame::Request { id, request }),
                    },
                    Err(error) => tracing::warn!("{from} has sent {error}"),
                }
            }
            asked => self.deliver_to_engine(from, asked),
        }
    }

    /// Handles a run of publishes that another server forwarded.
    fn answer_run(&self, from: ServerId, id: u64, stream: String, run: Vec<Publish>) {
        if !self.seen_runs.is_first(from, id) {
            return;
        }
        let network = self.context.network.clone();
        let Some(engine) = self.engine() else {
            let errors = run
                .into_iter()
                .map_while(|publish| self.final_error_for_peer(&Request::Publish(publish)));
            let responses = Vec::from_iter(errors.map(Response::Error));
            return network.send(from, Extension::answers(id, &responses));
        };
        let _started = self.publishing.spawn(async move {
            let responses = engine.publish_run_here(&stream, &run).await;
            engine.until_reachable(from).await;
            network.send(from, Extension::answers(id, &responses));
        });
    }

    /// Handles a lost connection to `peer`. Pending requests to `peer` end with an unknown outcome.
    /// Replicas that were fetching messages from `peer` switch to another member, and reads for
    /// `peer` are cancelled.
    pub fn on_disconnect(&self, peer: ServerId) {
        self.context.requests.abandon_calls_to(peer);
        self.context.catchups.abandon_calls_to(peer);
        self.context.served.end(peer);
        if let Some(engine) = self.engine() {
            engine.runs.abandon_calls_to(peer);
        }
    }

    fn deliver_to_engine(&self, from: ServerId, frame: PeerFrame) {
        match (self.engine(), frame) {
            (Some(engine), PeerFrame::Raft { group, message }) => engine.step(&group, *message),
            (Some(engine), PeerFrame::Proposal { group, data }) => {
                engine.take_proposal(&group, data)
            }
            (Some(engine), PeerFrame::Request { id, request }) => {
                engine.answer_peer(from, id, *request)
            }
            (Some(engine), frame @ PeerFrame::CatchupRequest { .. }) => {
                engine.serve_catchup(from, frame)
            }
            (
                Some(engine),
                PeerFrame::Whole {
                    stream,
                    group,
                    applied,
                },
            ) => engine.record_caught_up(from, &stream, &group, applied),
            (None, PeerFrame::Request { id, request }) => {
                let error = self
                    .final_error_for_peer(&request)
                    .unwrap_or(ApiError::NOT_ENABLED);
                let response = Box::new(Response::Error(error));
                self.context
                    .network
                    .send(from, PeerFrame::Response { id, response });
            }
            (_, _) => {}
        }
    }

    /// Returns the write error that shut the engine down, if any.
    pub fn stopped_by(&self) -> Option<String> {
        let stop = self.stopped_by.get()?;
        Some(format!("{}: {}", stop.source, stop.error.report()))
    }

    /// Handles a client request.
    pub async fn handle(&self, request: Request) -> Response {
        self.handle_within(&request, ReadBudget::UNLIMITED).await
    }

    /// Like [`Self::handle`], with a limit on the messages in the answer.
    pub(crate) async fn handle_within(&self, request: &Request, budget: ReadBudget) -> Response {
        let response = match self.engine() {
            Some(engine) => engine.handle_within(request, budget).await,
            None => Response::Error(ApiError::NOT_ENABLED),
        };
        self.with_final_error(request, response)
    }

    /// Replaces a refusal by the write error behind it, if no other server can serve `request`.
    fn with_final_error(&self, request: &Request, response: Response) -> Response {
        // An engine that is still shutting down answers `UNAVAILABLE`.
        if let Response::Error(error) = &response
            && (*error == ApiError::NOT_ENABLED || error.is(&ApiError::UNAVAILABLE))
            && let Some(cause) = self.final_error(request)
        {
            return Response::Error(ApiError::NOT_ENABLED.caused_by(&cause));
        }
        response
    }

    /// Returns the write error that shut the engine down, if no other server can serve `request`.
    /// Other requests get the bare `NOT_ENABLED`, which clients and peers of earlier releases
    /// compare as a whole before they try another server.
    fn final_error(&self, request: &Request) -> Option<WriteError> {
        let (stop, settings) = (self.stopped_by.get()?, &self.context.settings);
        let is_final =
            !settings.is_clustered() || is_served_only_by(&stop.assignments, settings.id, request);
        (is_final && settings.answers_failed_writes).then(|| stop.error.clone())
    }

    /// Like [`Self::final_error`], for a peer. Its own engine runs, so it must not pass `NOT_ENABLED`
    /// on to its client.
    fn final_error_for_peer(&self, request: &Request) -> Option<ApiError> {
        let cause = self.final_error(request)?;
        Some(
            ApiError::STORE_FAILED
                .caused_by(&cause)
                .with_effect(Effect::None),
        )
    }

    /// Evaluates the server's health.
    pub fn health(&self, options: &Options) -> Report {
        let running = self.engine();
        let engine = match &running {
            Some(engine) => engine.health_facts(),
            None => EngineFacts::Disabled(self.stopped_by()),
        };
        let is_ready = !self.context.quit.is_cancelled();
        let mut report = health::evaluate(&ServerFacts { is_ready, engine }, options);

        if *options == Options::default() {
            if let Some(warning) = self.context.space_warning() {
                report.warn(warning);
            }
            for kept in running.iter().flat_map(|found| found.set_aside()) {
                report.warn(kept.to_string());
            }
            for moving in running.iter().flat_map(|found| found.lasting_moves()) {
                report.warn(moving);
            }
        }
        report
    }

    /// Checks the server's health and emits an event if there are problems.
    fn run_self_check(&self) {
        let problems = self.health(&Options::default()).problems;
        if let Some((first, others)) = problems.split_first() {
            let owner = [first.stream.as_deref(), first.consumer.as_deref()]
                .into_iter()
                .flatten()
                .collect::<Vec<_>>();
            let problem = [owner.join(" > "), first.error.clone()]
                .join(" ")
                .trim_start()
                .to_owned();
            self.context.events.emit(Event::Unhealthy {
                problem,
                n_others: others.len(),
            });
        }
    }

    /// Shuts the engine down but keeps the server running. The engine's state stays on disk.
    pub async fn stop_engine(&self) {
        if let Some(engine) = self.engine() {
            engine.shutdown().await;
            *self.engine.write() = None;
        }
    }

    /// Prepares a planned stop: hands every leadership over, and lets the publishes under way finish.
    /// The server stands in no later election.
    pub async fn hand_over(&self) {
        let Some(engine) = self.engine() else { return };
        let groups = engine.groups().into_iter();
        let transfers = Tracker::default();
        for node in groups
            .filter_map(|group| engine.node(&group))
            .chain(engine.meta())
        {
            let successor = engine.successor(&node, None);
            let _started = transfers.spawn(async move {
                // A closed node leads nothing, and a sole voter has no successor.
                if node.set_observer(true).await.is_ok() && node.status().voters.len() > 1 {
                    let _closed = node.step_down(successor).await;
                }
            });
        }
        for tasks in [&transfers, &self.publishing] {
            let _in_time = timeout(HAND_OVER_LIMIT, tasks.wait()).await;
        }
    }

    /// Shuts the server down within a time limit. Tasks that hang in disk I/O are abandoned.
    pub async fn shutdown(&self) {
        self.context.quit.cancel();
        // No task starts from here on. The future of a refused task is dropped, so nothing waits
        // for that task to exit (O-8).
        self.context.tasks.close();
        let orderly = async {
            self.stop_engine().await;
            // The engine has stopped, so no new calls can be made.
            self.context.requests.abandon_all();
            self.context.catchups.abandon_all();
            if let Some(liveness) = &self.liveness {
                liveness.stop().await;
            }
            self.context.tasks.wait().await;
        };
        if timeout(SHUTDOWN_LIMIT, orderly).await.is_err() {
            tracing::warn!(
                "shutdown: {} tasks are left behind",
                self.context.tasks.n_running()
            );
        }
    }

    /// The former name of [`Self::on_disconnect`].
    #[deprecated(note = "renamed to `on_disconnect`")]
    pub fn lose(&self, peer: ServerId) {
        self.on_disconnect(peer)
    }
}

/// Handles write errors that affect the whole server: a full disk or a denied permission. Each of
/// the two is handled once per process, by stopping the engine. Nothing is deleted (W14).
async fn handle_fatal_errors(
    server: Arc<Server>,
    mut received: mpsc::UnboundedReceiver<FatalError>,
) {
    let (mut out_of_space, mut not_permitted) = (false, false);
    let context = server.context.clone();
    let mut check_due = Instant::now() + SELF_CHECK;
    loop {
        let error = interlock_sync::select! {
            biased;
            () = context.quit.cancelled() => return,
            error = received.recv() => error,
            () = sleep_until(check_due) => {
                server.run_self_check();
                check_due = Instant::now() + SELF_CHECK;
                continue;
            }
        };
        let Some(FatalError { source, error }) = error else {
            return;
        };

        let class = error.class();
        let is_first = match class {
            ErrorClass::Space => {
                !std::mem::replace(&mut out_of_space, true)
                    || crate::mutant!(SpaceHandlerRunsRepeatedly)
            }
            _ => !std::mem::replace(&mut not_permitted, true),
        };
        if !is_first {
            continue;
        }

        let assignments = server.engine().map(|engine| engine.assignments());
        server.stopped_by.set(Arc::new(Stop {
            source: source.clone(),
            error,
            assignments: assignments.unwrap_or_default(),
        }));
        context.events.emit(match class {
            ErrorClass::Space => Event::OutOfSpace { source },
            _ => Event::PermissionDenied { source },
        });
        server.stop_engine().await;
        if class == ErrorClass::Permission && crate::mutant!(PermissionHandlerWipesState) {
            let folder = context.settings.folder.clone();
            let _wiped = context
                .disk
                .run(&folder.clone(), move |vfs| vfs.remove_folder(&folder))
                .await;
        }
    }
}
