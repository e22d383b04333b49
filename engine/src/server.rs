//! A server: the order in which its parts start and stop.

use std::sync::Arc;

use interlock_sync::channel::mpsc;
use interlock_sync::lock::RwLock;
use interlock_sync::time::{Duration, Instant, WallClock, sleep_until, timeout};

use crate::api::{Request, Response};
use crate::context::ClassError;
pub use crate::context::Context;
use crate::core::api_error::ApiError;
use crate::core::health::{self, EngineFacts, Options, Report, ServerFacts};
use crate::core::names::ServerId;
use crate::core::write_error::{ErrorClass, WriteError};
use crate::disk::Disk;
use crate::engine::Engine;
use crate::events::Event;
use crate::liveness::Liveness;
use crate::peer::{PeerFrame, PeerNetwork};
pub use crate::settings::Settings;
use crate::sticky::Sticky;
use crate::stream::catchup::CatchupAnswer;

/// How long a shutdown may take before what still runs is left behind.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(30);

/// How often a server looks at its own health, for the sake of who reads its log only.
const SELF_CHECK: Duration = Duration::from_secs(3600);

/// A server.
pub struct Server {
    context: Arc<Context>,
    /// A leaf lock, held for a moment.
    engine: RwLock<Option<Arc<Engine>>>,
    /// The write error that the engine was shut down for: whose it was, and what.
    stopped_by: Sticky<String>,
    /// The other servers, where there are any.
    liveness: Option<Liveness>,
}

impl Server {
    /// Starts a server: recovers what it has on its disk. Does not wait for other servers.
    ///
    /// # Errors
    /// The disk's.
    pub async fn start(
        settings: Settings,
        disk: Disk,
        network: Arc<dyn PeerNetwork>,
    ) -> Result<Arc<Self>, WriteError> {
        Self::start_at(settings, disk, network, WallClock::system()).await
    }

    /// The same with a clock of one's own.
    ///
    /// # Errors
    /// The disk's.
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
        });
        let engine = Engine::start(context.clone()).await?;
        *server.engine.write() = Some(engine);
        // Now, and not before: an error of the start has been kept, and there is an engine to be shut down for it. The
        // tasks are refused only once the server has shut down.
        let _started = context
            .tasks
            .spawn(deal_with_classes(server.clone(), received));
        Ok(server)
    }

    /// What its parts share.
    pub fn context(&self) -> &Arc<Context> {
        &self.context
    }

    /// The other servers, as they are seen from here; `None` where there is no cluster.
    pub fn liveness(&self) -> Option<&Liveness> {
        self.liveness.as_ref()
    }

    /// Its engine, unless that was shut down.
    pub fn engine(&self) -> Option<Arc<Engine>> {
        self.engine.read().clone()
    }

    /// Takes a frame of another server. Never blocks.
    pub fn deliver(&self, from: ServerId, frame: PeerFrame) {
        if let Some(liveness) = &self.liveness {
            liveness.heard(from, &frame);
        }
        match frame {
            // Whoever asked may have given up: a late answer is nobody's.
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
            asked => self.deliver_to_engine(from, asked),
        }
    }

    /// A connection with another server is gone: what waits for its answer learns that it is not known what became of
    /// it. Who catches up asks another member; what is being read for the other server is of no use.
    pub fn lose(&self, peer: ServerId) {
        self.context.requests.abandon_calls_to(peer);
        self.context.catchups.abandon_calls_to(peer);
        self.context.served.end(peer);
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
            ) => engine.note_whole(from, &stream, &group, applied),
            (None, PeerFrame::Request { id, .. }) => {
                let response = Box::new(Response::Error(ApiError::NOT_ENABLED));
                self.context
                    .network
                    .send(from, PeerFrame::Response { id, response });
            }
            (_, _) => {}
        }
    }

    /// The write error that its engine was shut down for.
    pub fn stopped_by(&self) -> Option<String> {
        self.stopped_by.get()
    }

    /// Answers a client.
    pub async fn handle(&self, request: Request) -> Response {
        match self.engine() {
            Some(engine) => engine.handle(request).await,
            None => Response::Error(ApiError::NOT_ENABLED),
        }
    }

    /// What is wrong with it.
    pub fn health(&self, options: &Options) -> Report {
        let engine = match self.engine() {
            Some(engine) => engine.health_facts(),
            None => EngineFacts::Disabled(self.stopped_by()),
        };
        health::evaluate(
            &ServerFacts {
                is_ready: !self.context.quit.is_cancelled(),
                engine,
            },
            options,
        )
    }

    /// Tells of its health where it is not well.
    fn check_itself(&self) {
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
            self.context.events.tell(Event::Unhealthy {
                problem,
                n_others: others.len(),
            });
        }
    }

    /// Shuts the engine down and keeps the server: its state stays on the disk.
    pub async fn stop_engine(&self) {
        if let Some(engine) = self.engine() {
            engine.shutdown().await;
            *self.engine.write() = None;
        }
    }

    /// Shuts the server down. Returns within a limit: what hangs in the disk is left behind.
    pub async fn shutdown(&self) {
        self.context.quit.cancel();
        // From here on nothing starts: whoever registered for a task that is refused takes that back (O-8).
        self.context.tasks.close();
        let orderly = async {
            self.stop_engine().await;
            // No engine is left that would ask again.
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
}

/// Runs the class handlers: each class once in the life of the process. They end the engine and remove nothing (W14).
async fn deal_with_classes(server: Arc<Server>, mut received: mpsc::UnboundedReceiver<ClassError>) {
    let (mut out_of_space, mut not_permitted) = (false, false);
    let context = server.context.clone();
    let mut check_due = Instant::now() + SELF_CHECK;
    loop {
        let error = interlock_sync::select! {
            biased;
            () = context.quit.cancelled() => return,
            error = received.recv() => error,
            () = sleep_until(check_due) => {
                server.check_itself();
                check_due = Instant::now() + SELF_CHECK;
                continue;
            }
        };
        let Some(ClassError { source, error }) = error else {
            return;
        };
        let class = error.class();
        let is_first = match class {
            ErrorClass::Space => !std::mem::replace(&mut out_of_space, true) || crate::mutant!(M68),
            _ => !std::mem::replace(&mut not_permitted, true),
        };
        if !is_first {
            continue;
        }
        server
            .stopped_by
            .set(format!("{source}: {}", error.report()));
        context.events.tell(match class {
            ErrorClass::Space => Event::OutOfSpace { source },
            _ => Event::PermissionDenied { source },
        });
        server.stop_engine().await;
        if class == ErrorClass::Permission && crate::mutant!(M69) {
            let folder = context.settings.folder.clone();
            let _wiped = context
                .disk
                .run(&folder.clone(), move |vfs| vfs.remove_folder(&folder))
                .await;
        }
    }
}
