//! Keeps the publishes of one connection in order.
//!
//! The publishes to a stream wait in a *lane*. Its task takes those that have gathered as one *run*,
//! and sends the next run only when that one is answered. So no retry, change of leader or reordered
//! frame lets a publish overtake an acknowledged one, and a slow stream holds up no other.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use interlock_sync::lock::Mutex;
use interlock_sync::select;
use interlock_sync::time::{Duration, Instant, sleep};

use super::Server;
use crate::api::{Publish, Request, Response};
use crate::core::api_error::ApiError;
use crate::requests::LEADER_LIMIT;

/// The number of publishes, and of their bytes, at which a run ends.
const RUN_PUBLISHES: usize = 1024;
const RUN_BYTES: usize = 4 << 20;

/// The time for which an unknown subject may hold up requests to known streams.
const SORT_TIMEOUT: Duration = Duration::from_millis(500);

/// The receiver of one response.
pub(crate) trait Reply: Send + 'static {
    fn send(self, response: Response);
}

/// The lanes of one connection.
pub(crate) struct Lanes<R> {
    server: Arc<Server>,
    /// The lanes that have a task. A leaf lock.
    waiting: Mutex<BTreeMap<Lane, VecDeque<Item<R>>>>,
    /// `true` if an unsorted item only waits for those before it.
    is_held_up: AtomicBool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Lane {
    /// A publish whose stream this server does not know yet, and everything after it.
    Unsorted,
    Stream(String),
}

enum Item<R> {
    /// A publish, with the time until which it may wait for a leader.
    Publish(Publish, Instant, R),
    /// The start of another request to this stream.
    Start(String, Box<dyn FnOnce() + Send>),
}

/// The publishes that a lane's task has taken and not answered.
struct Backlog<R> {
    publishes: VecDeque<Publish>,
    replies: VecDeque<(Instant, R)>,
    /// The time at which a leader last took a run. Waiting before that was no wait for a leader.
    last_taken: Instant,
}

impl<R: Reply> Lanes<R> {
    pub(crate) fn new(server: Arc<Server>) -> Arc<Self> {
        Arc::new(Self {
            server,
            waiting: Mutex::default(),
            is_held_up: AtomicBool::new(false),
        })
    }

    /// Stores a message after the earlier ones to its stream.
    pub(crate) fn publish(self: &Arc<Self>, publish: Publish, reply: R) {
        if crate::failpoint::regressed!(PublishesRetryAlone) {
            let server = self.server.clone();
            let alone = async move { reply.send(server.handle(Request::Publish(publish)).await) };
            let _started = self.server.publishing.spawn(alone);
            return;
        }
        let item = Item::Publish(publish, Instant::now() + LEADER_LIMIT, reply);
        self.enter(item);
    }

    /// Calls `start` once the earlier publishes to the request's stream are answered.
    pub(crate) fn after_publishes(
        self: &Arc<Self>,
        request: Request,
        start: impl FnOnce(Request) + Send + 'static,
    ) {
        let Some(name) = request.stream().map(str::to_owned) else {
            return start(request);
        };
        if self.is_busy(&Lane::Unsorted) || self.is_busy(&Lane::Stream(name.clone())) {
            self.enter(Item::Start(name, Box::new(|| start(request))));
        } else {
            start(request);
        }
    }

    fn enter(self: &Arc<Self>, item: Item<R>) {
        let mut lane = self.lane_of(&item);
        if lane != Lane::Unsorted && self.is_busy(&Lane::Unsorted) {
            self.is_held_up.store(true, Ordering::Release);
            lane = Lane::Unsorted;
        }
        self.push(lane, item);
    }

    fn is_busy(&self, lane: &Lane) -> bool {
        self.waiting.lock().contains_key(lane)
    }

    fn lane_of(&self, item: &Item<R>) -> Lane {
        match item {
            Item::Publish(publish, ..) => self
                .server
                .engine()
                .and_then(|engine| engine.stream_of(&publish.subject))
                .map_or(Lane::Unsorted, Lane::Stream),
            Item::Start(name, _) => Lane::Stream(name.clone()),
        }
    }

    fn push(self: &Arc<Self>, lane: Lane, item: Item<R>) {
        {
            let mut waiting = self.waiting.lock();
            if let Some(items) = waiting.get_mut(&lane) {
                return items.push_back(item);
            }
            waiting.insert(lane.clone(), VecDeque::from([item]));
        }
        let (lanes, tasks) = (self.clone(), &self.server.publishing);
        let is_started = match lane {
            Lane::Unsorted => tasks.spawn(lanes.sort()),
            Lane::Stream(name) => tasks.spawn(lanes.drain(name)),
        };
        debug_assert!(is_started, "the tracker is never closed");
    }

    /// Takes all items of a lane. If it has none, the lane ends, and so must its task.
    fn take(&self, lane: &Lane) -> Option<VecDeque<Item<R>>> {
        let mut waiting = self.waiting.lock();
        let items = std::mem::take(waiting.get_mut(lane)?);
        if items.is_empty() {
            waiting.remove(lane);
            return None;
        }
        Some(items)
    }

    /// Moves the unsorted items to their lanes, once this server's assignments are up to date.
    async fn sort(self: Arc<Self>) {
        while let Some(items) = self.take(&Lane::Unsorted) {
            let mut refusal = None;
            for item in items {
                if let Item::Publish(_, deadline, _) = item
                    && refusal.is_none()
                    && self.lane_of(&item) == Lane::Unsorted
                {
                    refusal = Some(self.learn_subjects(deadline).await);
                }
                match (self.lane_of(&item), item, &refusal) {
                    (Lane::Unsorted, Item::Publish(publish, _, reply), error) => {
                        self.refuse(
                            publish,
                            error.as_ref().unwrap_or(&ApiError::STREAM_NOT_FOUND),
                            reply,
                        );
                    }
                    (lane, sorted, _) => self.push(lane, sorted),
                }
            }
        }
        self.is_held_up.store(false, Ordering::Release);
    }

    /// Brings the assignments up to date, and returns the error for a subject that stays unknown.
    async fn learn_subjects(&self, deadline: Instant) -> ApiError {
        let Some(engine) = self.server.engine() else {
            return ApiError::NOT_ENABLED;
        };
        let timeout_elapsed = async {
            sleep(SORT_TIMEOUT).await;
            while !self.is_held_up.load(Ordering::Acquire) {
                sleep(SORT_TIMEOUT).await;
            }
        };
        select! {
            biased;
            refusal = engine.refusal_of_unknown_subjects(deadline) => refusal,
            () = timeout_elapsed => ApiError::UNAVAILABLE.because("the subject is unknown here, and the meta layer does not answer"),
        }
    }

    /// Works through a stream's lane.
    async fn drain(self: Arc<Self>, name: String) {
        let lane = Lane::Stream(name.clone());
        let mut backlog = Backlog {
            publishes: VecDeque::new(),
            replies: VecDeque::new(),
            last_taken: Instant::now(),
        };
        while let Some(items) = self.take(&lane) {
            for item in items {
                match item {
                    Item::Publish(publish, deadline, reply) => {
                        backlog.publishes.push_back(publish);
                        backlog.replies.push_back((deadline, reply));
                    }
                    Item::Start(_, start) => {
                        self.store(&name, &mut backlog).await;
                        start();
                    }
                }
            }
            self.store(&name, &mut backlog).await;
        }
    }

    /// Sends runs until each publish has its reply.
    async fn store(&self, name: &str, backlog: &mut Backlog<R>) {
        let Backlog {
            publishes,
            replies,
            last_taken,
        } = backlog;
        while let Some(&(deadline, _)) = replies.front() {
            let deadline = deadline.max(*last_taken + LEADER_LIMIT);
            let run = first_run(publishes.make_contiguous());
            let answered = match self.server.engine() {
                Some(engine) => engine.publish_run(name, run, deadline).await,
                None => Err(ApiError::NOT_ENABLED),
            };

            let n_settled = match &answered {
                Ok(responses) => {
                    *last_taken = Instant::now();
                    responses.len().min(run.len())
                }
                Err(_) => replies.partition_point(|(own, _)| *own <= deadline.max(Instant::now())),
            };
            let settled = publishes.drain(..n_settled).zip(replies.drain(..n_settled));
            match answered {
                Ok(responses) => settled
                    .zip(responses)
                    .for_each(|((_, (_, reply)), response)| reply.send(response)),
                Err(error) => {
                    settled.for_each(|(publish, (_, reply))| self.refuse(publish, &error, reply))
                }
            }
        }
    }

    fn refuse(&self, publish: Publish, error: &ApiError, reply: R) {
        let response = Response::Error(error.clone());
        reply.send(
            self.server
                .with_final_error(&Request::Publish(publish), response),
        );
    }
}

/// Returns the first publishes that need one commit: plain messages, or parts of atomic batches up to
/// the end of one.
fn first_run(publishes: &[Publish]) -> &[Publish] {
    let mut n_bytes = 0;
    let n_further = publishes
        .array_windows()
        .take(RUN_PUBLISHES - 1)
        .take_while(|[last, next]| {
            n_bytes += last.estimated_bytes();
            n_bytes < RUN_BYTES
                && last.batch.is_some() == next.batch.is_some()
                && last.batch.as_ref().is_none_or(|part| !part.commit)
        });
    &publishes[..=n_further.count()]
}
