//! Injects faults and operator requests into a cluster while its clients work.

use std::sync::Arc;

use interlock_sync::random::Random;
use interlock_sync::task;
use interlock_sync::time::{Duration, sleep};

use super::clients::Clients;
use super::consumer_clients::{DURABLE, KEPT_ALIVE, WAITED_FOR};
use super::history::Violation;
use super::operator::Operator;
use super::swarm::{Action, Swarm, TestStream};
use super::world::World;
use super::{Link, invariants};
use crate::api::Request;
use crate::core::config::StreamConfig;
use crate::core::names::ServerId;
use crate::disk::{Fault, Operation};
use crate::failpoint;

/// The duration of the part of a run in which faults are injected.
pub(super) const LENGTH: Duration = Duration::from_secs(40);
/// The longest pause between two actions, in milliseconds.
const PAUSE_MS: u64 = 2_000;
/// The longest time for which a task is paused at a failpoint (a named test hook in the engine), in
/// milliseconds.
const LINGER_MS: u64 = 400;
/// The longest time to wait for an injected disk fault to trigger. The server then loses power in
/// any case.
const INJECTION_TIMEOUT: Duration = Duration::from_secs(3);
/// The longest delay between a disk fault and the power loss, in milliseconds.
const CRASH_WITHIN_MS: u64 = 600;
/// The chance that an operator's request is soon followed by another of its kind.
const OVERLAP_PERCENT: u64 = 40;
/// Substrings of the paths whose disk access can be made to hang.
const STALLED: [&str; 3] = ["streams", "groups", "consumers"];

/// The fault injector of a run.
pub(super) struct FaultInjector<'a> {
    pub world: &'a mut World,
    pub random: Random,
    pub log: &'a mut Vec<String>,
    pub clients: &'a Arc<Clients>,
    pub swarm: &'a Swarm,
    pub operator: &'a mut Operator,
}

impl FaultInjector<'_> {
    /// Injects faults and operator requests for the duration `LENGTH`. Returns how many were
    /// injected.
    pub(super) async fn inject_all(mut self) -> Result<usize, Violation> {
        let mut n_actions = 0;
        while self.clients.started.elapsed() < LENGTH {
            sleep(Duration::from_millis(self.random.below(PAUSE_MS))).await;
            invariants::check_while_running(self.world)?;
            let action = self.swarm.draw(&mut self.random);
            let what = self.perform(action).await?;
            self.note(&what);
            n_actions += 1;
        }
        failpoint::linger(None);
        Ok(n_actions)
    }

    /// Adds a line to the run's log.
    pub(super) fn note(&mut self, what: &str) {
        tracing::info!("{what}");
        let seconds = self.clients.started.elapsed().as_secs_f64();
        self.log.push(format!("{seconds:>9.3} s {what}"));
    }

    fn some_server(&mut self) -> ServerId {
        let ids = self.world.ids().to_vec();
        *self.pick(&ids)
    }

    pub(super) fn pick<'b, T>(&mut self, all: &'b [T]) -> &'b T {
        &all[usize::try_from(self.random.below(all.len() as u64)).unwrap_or(0)]
    }

    async fn perform(&mut self, action: Action) -> Result<String, Violation> {
        let id = self.some_server();
        Ok(match action {
            Action::Crash | Action::Restart | Action::BreakDisk | Action::BreakAndCrash
                if self.world.running().len() < self.world.ids().len() =>
            {
                self.restart_all().await
            }
            Action::Crash => {
                self.crash(id);
                format!("{id} loses power")
            }
            Action::Restart => self.restart(id).await?,
            Action::BreakDisk => self.break_disk(id),
            Action::BreakAndCrash => {
                let n_before = self.world.n_write_faults(id);
                let broken = self.break_disk(id);
                // Crash soon after the fault. If the engine ignored the fault, the data that it
                // failed to sync is then lost.
                self.world
                    .until(INJECTION_TIMEOUT, |world| {
                        world.n_write_faults(id) > n_before
                    })
                    .await;
                sleep(Duration::from_millis(self.random.below(CRASH_WITHIN_MS))).await;
                self.crash(id);
                format!("{broken}, and then it loses power")
            }
            Action::KeepDiskBad => self.keep_disk_bad(id).await?,
            Action::BreakReads => {
                let nth = 1 + self.random.below(10);
                self.world
                    .disk(id)
                    .fail(Fault::always(Operation::Read, "", 5).nth(nth));
                format!("{id}: the {nth}. read fails")
            }
            Action::StallDisk => self.stall_disk(id),
            Action::Isolate => {
                let ids = self.world.ids().to_vec();
                self.world.network.isolate(id, &ids);
                format!("{id} is cut off")
            }
            Action::Heal => {
                self.world.network.heal();
                "the network heals".to_owned()
            }
            Action::Lose => {
                let loss = self.random.below(20);
                let link = Link {
                    loss,
                    duplicates: 5,
                    jitter: Duration::from_millis(20),
                    ..Link::default()
                };
                self.world.network.set_link(link);
                format!("{loss} % of the frames are lost")
            }
            Action::Pace => {
                let is_slow = self.random.chance(60);
                let linger = Random::split(self.random.below(u64::MAX), "linger");
                failpoint::linger(is_slow.then_some((linger, Duration::from_millis(LINGER_MS))));
                format!("tasks linger: {is_slow}")
            }
            Action::LoseDisk | Action::Exchange | Action::Damage | Action::Replace => {
                self.operator
                    .perform(self.world, action, id, &mut self.random)
                    .await?
            }
            operation => {
                let request = self.operation(operation, id);
                let mut text = self.ask(request);
                while self.random.chance(OVERLAP_PERCENT) {
                    let within_ms = *self.pick(&[3, 30, 1_200]);
                    sleep(Duration::from_millis(self.random.below(within_ms))).await;
                    let other = self.some_server();
                    let next = self.operation(operation, other);
                    text = format!("{text}, then {}", self.ask(next));
                }
                text
            }
        })
    }

    /// Cuts a server's power. The other servers either see the connection close at once, or notice
    /// later that the server is silent.
    pub(super) fn crash(&mut self, id: ServerId) {
        self.world.crash(id);
        if self.random.chance(50) {
            let others = self
                .world
                .running()
                .into_iter()
                .filter_map(|other| self.world.server(other));
            others.for_each(|server| server.on_disconnect(id));
        }
    }

    /// Builds the operator request for an action.
    fn operation(&mut self, action: Action, id: ServerId) -> Request {
        let replicated = *self.pick(&[TestStream::A, TestStream::B]);

        match action {
            Action::StepDown => Request::StreamStepDown {
                stream: replicated.name().to_owned(),
                preferred: None,
            },
            Action::Remap => {
                let mut peers = self.world.ids().to_vec();
                // With a fourth server, the stream moves instead.
                while peers.len() > 3 {
                    let left_out = *self.pick(&peers);
                    peers.retain(|peer| *peer != left_out);
                }
                Request::StreamMove {
                    stream: replicated.name().to_owned(),
                    peers,
                }
            }
            Action::Move => Request::StreamMove {
                stream: TestStream::C.name().to_owned(),
                peers: vec![id],
            },
            Action::Scale => {
                Request::StreamUpdate(StreamConfig {
                    replicas: *self.pick(&[1, 1, 2, 3, 3]),
                    // This limit is never reached. It tells the configurations apart.
                    max_msgs: Some(1_000_000 + self.random.below(1_000)),
                    ..TestStream::B.config()
                })
            }
            Action::ConsumerRemap => {
                let (stream, consumer) = self.some_consumer();
                Request::ConsumerRemap { stream, consumer }
            }
            Action::ConsumerStepDown => {
                let (stream, consumer) = self.some_consumer();
                Request::ConsumerStepDown { stream, consumer }
            }
            Action::Lifecycle => {
                let name = format!("X{}", self.random.below(2));
                if self.random.chance(40) {
                    return Request::StreamDelete(name);
                }
                let is_single = self.random.chance(50) && !self.swarm.has_operator;
                let replicas = if is_single { 1 } else { 3 };
                let subjects = vec![format!("{name}.>")];
                Request::StreamCreate(StreamConfig {
                    name,
                    subjects,
                    replicas,
                    ..StreamConfig::default()
                })
            }
            _ => Request::MetaStepDown,
        }
    }

    /// Picks the name of a permanent or a short-lived consumer. The consumer may not exist at the
    /// moment.
    fn some_consumer(&mut self) -> (String, String) {
        const NAMES: [&str; 6] = [DURABLE, DURABLE, KEPT_ALIVE, WAITED_FOR, "E0", "E1"];
        let mut name = (*self.pick(&NAMES)).to_owned();
        if [KEPT_ALIVE, WAITED_FOR].contains(&name.as_str()) {
            name.push_str(&(1 + self.random.below(4)).to_string());
        }
        (TestStream::A.name().to_owned(), name)
    }

    pub(super) fn ask(&mut self, request: Request) -> String {
        let server = self.clients.servers.draw(&mut self.random);
        let Some(server) = server else {
            return "nobody is there to be asked".to_owned();
        };
        let text = match &request {
            Request::StreamUpdate(config) => {
                format!("StreamUpdate to {} replicas", config.replicas)
            }
            Request::StreamCreate(config) => format!(
                "StreamCreate {} with {} replicas",
                config.name, config.replicas
            ),
            other => format!("{other:?}"),
        };
        // The request runs concurrently with the next action.
        drop(task::spawn(async move { server.handle(request).await }));
        text
    }

    pub(super) async fn restart(&mut self, id: ServerId) -> Result<String, Violation> {
        // End any simulated disk hang first. A shutdown on a hung disk leaves tasks behind, and
        // this action does not test that case.
        STALLED
            .iter()
            .for_each(|path| self.world.disk(id).release(path));
        if let Some(server) = self.world.server(id) {
            server.hand_over().await;
        }
        invariants::stop_gracefully(self.world, id).await?;
        let started = self.world.try_boot(id).await;
        Ok(format!("{id} is stopped and started: {started}"))
    }

    pub(super) async fn restart_all(&mut self) -> String {
        for id in self.world.ids().to_vec() {
            if self.world.server(id).is_none() {
                self.world.disk(id).heal();
                self.world.try_boot(id).await;
            }
        }
        "everybody is started".to_owned()
    }

    fn break_disk(&mut self, id: ServerId) -> String {
        const OPERATIONS: [Operation; 6] = [
            Operation::Write,
            Operation::Sync,
            Operation::Rename,
            Operation::Create,
            Operation::Remove,
            Operation::SyncFolder,
        ];
        let operation = *self.pick(&OPERATIONS);
        let errno = *self.pick(&[5, 28, 13]);
        let within = *self.pick(&[3, 20]);
        let nth = 1 + self.random.below(within);
        let path = *self.pick(&["", "streams", "groups", "consumers", "meta"]);
        self.world
            .disk(id)
            .fail(Fault::always(operation, path, errno).nth(nth));
        format!("{id}: the {nth}. {operation:?} of {path:?} fails with errno {errno}")
    }

    fn stall_disk(&mut self, id: ServerId) -> String {
        let path = *self.pick(&STALLED);
        let length = Duration::from_millis(self.random.below(4_000));
        let disk = self.world.disk(id);
        disk.stall(path);
        drop(task::spawn(async move {
            sleep(length).await;
            disk.release(path);
        }));
        format!("{id}: the disk hangs at {path} for {length:?}")
    }
}
