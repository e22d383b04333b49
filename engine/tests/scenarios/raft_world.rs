//! A raft group of several servers in one process, with simulated disks, a faulty network, a log of
//! all messages, and on each server a state machine that records what it applies.
#![allow(dead_code, reason = "scenarios use what they need of it")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use interlock_engine::core::names::{GroupName, ServerId};
use interlock_engine::core::write_error::WriteError;
use interlock_engine::disk::{Disk, SimulatedDisk, Vfs};
use interlock_engine::raft::eraftpb::{Message, MessageType};
use interlock_engine::raft::{
    Apply, ApplyQueue, CheckpointRefused, GroupOptions, Limits, Network, Node, NodeContext,
    NodeHost, Reactions, Role, Status, Timing, codec,
};
use interlock_sync::random::Random;

use crate::harness::Outcome;
use crate::node_lock::{WatchedDisk, Writes};

/// Conditions of the simulated network: the range of delays, and the percentages of lost and
/// duplicated messages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkQuality {
    pub(crate) delay_ms: (u64, u64),
    pub(crate) lost: u64,
    pub(crate) doubled: u64,
}

pub(crate) const GOOD_LINK: LinkQuality = LinkQuality {
    delay_ms: (1, 3),
    lost: 0,
    doubled: 0,
};

struct Wires {
    random: Random,
    weather: LinkQuality,
    cut: BTreeSet<(u64, u64)>,
    /// The sender, receiver and type of the messages that are dropped on links that are not cut.
    blocked: Vec<(u64, u64, MessageType)>,
    /// `true` if a sender learns that its message was dropped at a cut or blocked link.
    reports_drops: bool,
    nodes: BTreeMap<u64, Node>,
    sent: Vec<Message>,
}

/// The simulated network. Every message is encoded and logged, and is then delivered with a delay,
/// duplicated or lost.
#[derive(Clone)]
pub(crate) struct Wire(Arc<Mutex<Wires>>);

impl Network for Wire {
    fn send(&self, to: ServerId, group: &GroupName, message: Message) {
        self.try_send(to, group, message);
    }

    fn try_send(&self, to: ServerId, _group: &GroupName, message: Message) -> bool {
        let bytes = Bytes::from(codec::encode(&message));
        let mut wires = self.0.lock().unwrap();
        let link = (message.from, to.0);
        let is_blocked = wires
            .blocked
            .contains(&(link.0, link.1, message.get_msg_type()));
        wires.sent.push(message);
        if is_blocked || wires.cut.contains(&link) {
            return !wires.reports_drops;
        }

        let weather = wires.weather;
        if wires.random.chance(weather.lost) {
            return true;
        }
        let n_copies = 1 + u64::from(wires.random.chance(weather.doubled));
        for _ in 0..n_copies {
            let (low, high) = weather.delay_ms;
            let delay = Duration::from_millis(low + wires.random.below(high - low + 1));
            let (wire, bytes) = (self.clone(), bytes.clone());
            let _arriving = tokio::spawn(async move {
                tokio::time::sleep(delay).await;
                wire.arrive(link, &bytes);
            });
        }
        true
    }
}

impl Wire {
    fn arrive(&self, link: (u64, u64), bytes: &Bytes) {
        let wires = self.0.lock().unwrap();
        if let Some(node) = wires
            .nodes
            .get(&link.1)
            .filter(|_| !wires.cut.contains(&link))
        {
            node.step(codec::decode(bytes).unwrap());
        }
    }

    /// Returns all messages of one kind that a server has sent so far.
    pub(crate) fn sent(&self, from: u64, kind: MessageType) -> Vec<Message> {
        let wires = self.0.lock().unwrap();
        wires
            .sent
            .iter()
            .filter(|m| m.from == from && m.get_msg_type() == kind)
            .cloned()
            .collect()
    }

    pub(crate) fn all_sent(&self) -> Vec<Message> {
        self.0.lock().unwrap().sent.clone()
    }

    /// Cuts the links between a server and all others, in both directions.
    pub(crate) fn isolate(&self, server: u64) {
        let mut wires = self.0.lock().unwrap();
        for other in 1..=9 {
            wires.cut.extend([(server, other), (other, server)]);
        }
    }

    pub(crate) fn cut(&self, from: u64, to: u64) {
        self.0.lock().unwrap().cut.insert((from, to));
    }

    /// Cuts the links between two sets of servers, in both directions.
    pub(crate) fn split(&self, these: &[u64], those: &[u64]) {
        for one in these {
            for other in those {
                self.cut(*one, *other);
                self.cut(*other, *one);
            }
        }
    }

    /// Drops the messages of one type on a link.
    pub(crate) fn block(&self, from: u64, to: u64, kind: MessageType) {
        self.0.lock().unwrap().blocked.push((from, to, kind));
    }

    /// Tells senders from now on about the messages that a cut or blocked link drops.
    pub(crate) fn report_drops(&self) {
        self.0.lock().unwrap().reports_drops = true;
    }

    pub(crate) fn heal(&self) {
        let mut wires = self.0.lock().unwrap();
        wires.cut.clear();
        wires.blocked.clear();
    }

    pub(crate) fn set_link_quality(&self, weather: LinkQuality) {
        self.0.lock().unwrap().weather = weather;
    }
}

/// Records the write errors that a node reports to its engine, whether the node was already closed
/// at each report, and how many reports came while a snapshot was in progress.
#[derive(Clone, Default)]
pub(crate) struct WriteErrorRecorder(
    Arc<Mutex<Vec<(WriteError, bool)>>>,
    Arc<Mutex<Option<Node>>>,
    Arc<Mutex<usize>>,
);

impl Reactions for WriteErrorRecorder {
    fn on_write_error(&self, _group: &GroupName, error: &WriteError) {
        let is_closed = self.1.lock().unwrap().as_ref().is_some_and(Node::is_closed);
        self.0.lock().unwrap().push((error.clone(), is_closed));
        let refused = self
            .1
            .lock()
            .unwrap()
            .as_ref()
            .and_then(|node| node.checkpoint(false).err());
        *self.2.lock().unwrap() += usize::from(refused == Some(CheckpointRefused::InProgress));
    }
}

impl WriteErrorRecorder {
    pub(crate) fn errors(&self) -> Vec<(WriteError, bool)> {
        self.0.lock().unwrap().clone()
    }

    pub(crate) fn n_in_progress(&self) -> usize {
        *self.2.lock().unwrap()
    }
}

/// Everything that a state machine has applied since it started.
#[derive(Clone, Debug, Default)]
pub(crate) struct Applied {
    /// All items received from the apply queue, in order.
    pub(crate) given: Vec<Apply>,
    /// The machine's state: the data of all entries, including those restored from a snapshot.
    pub(crate) data: Vec<(u64, Bytes)>,
    pub(crate) index: u64,
    pub(crate) has_recovered: bool,
    /// The node's status at the time each entry was delivered, by index.
    pub(crate) shown: BTreeMap<u64, Status>,
}

impl Applied {
    fn take(&mut self, apply: Apply) {
        self.given.push(apply.clone());
        self.index = apply.index().unwrap_or(self.index);
        match apply {
            Apply::Entry { index, data, .. } if !data.is_empty() => self.data.push((index, data)),
            Apply::Snapshot { data, .. } => self.data = decode_state(&data),
            Apply::RecoveryDone => self.has_recovered = true,
            Apply::Entry { .. } | Apply::Members { .. } => {}
        }
    }

    /// Encodes the state as a snapshot.
    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = Vec::new();
        for (index, data) in &self.data {
            bytes.extend_from_slice(&index.to_le_bytes());
            bytes.extend_from_slice(&(data.len() as u64).to_le_bytes());
            bytes.extend_from_slice(data);
        }
        bytes.into()
    }

    pub(crate) fn n_snapshots(&self) -> usize {
        self.given
            .iter()
            .filter(|apply| matches!(apply, Apply::Snapshot { .. }))
            .count()
    }
}

fn decode_state(bytes: &Bytes) -> Vec<(u64, Bytes)> {
    let (mut at, mut data) = (0, Vec::new());
    let number = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().unwrap());
    while at < bytes.len() {
        let end = at + 16 + usize::try_from(number(at + 8)).unwrap();
        data.push((number(at), bytes.slice(at + 16..end)));
        at = end;
    }
    data
}

/// One running server of the simulated group.
pub(crate) struct Server {
    pub(crate) node: Node,
    pub(crate) disk: SimulatedDisk,
    pub(crate) reported: WriteErrorRecorder,
    pub(crate) applied: Arc<Mutex<Applied>>,
}

/// A simulated raft group, with its servers, disks and network.
pub(crate) struct World {
    pub(crate) servers: BTreeMap<u64, Server>,
    pub(crate) wire: Wire,
    pub(crate) host: NodeHost,
    pub(crate) limits: Limits,
    pub(crate) seed: u64,
    /// If set, the servers that start from then on record their disk writes here.
    pub(crate) writes: Option<Writes>,
    disks: BTreeMap<u64, SimulatedDisk>,
    voters: Vec<ServerId>,
    n_starts: u64,
}

pub(crate) fn timing() -> Timing {
    Timing {
        tick: Duration::from_millis(100),
        heartbeat_ticks: 10,
        election_ticks: 40..90,
        ..Timing::default()
    }
}

pub(crate) fn small_limits() -> Limits {
    Limits {
        segment_bytes: 16 << 10,
        recent_bytes: 4 << 10,
        kept_entries: 8,
        ..Limits::default()
    }
}

pub(crate) fn folder() -> PathBuf {
    PathBuf::from("/raft/g")
}

impl World {
    /// Creates a world whose servers are not started yet.
    pub(crate) fn new(n_voters: u64, host: NodeHost, seed: u64) -> Self {
        let wires = Wires {
            random: Random::from_seed(seed),
            weather: GOOD_LINK,
            cut: BTreeSet::new(),
            blocked: Vec::new(),
            reports_drops: false,
            nodes: BTreeMap::new(),
            sent: Vec::new(),
        };
        Self {
            servers: BTreeMap::new(),
            wire: Wire(Arc::new(Mutex::new(wires))),
            host,
            limits: small_limits(),
            seed,
            writes: None,
            disks: BTreeMap::new(),
            voters: (1..=n_voters).map(ServerId).collect(),
            n_starts: 0,
        }
    }

    /// Creates a world and starts its voters.
    pub(crate) async fn started(n_voters: u64, host: NodeHost, seed: u64) -> Self {
        let mut world = Self::new(n_voters, host, seed);
        for server in 1..=n_voters {
            world.start(server).await.unwrap();
        }
        world
    }

    pub(crate) fn disk(&mut self, server: u64) -> SimulatedDisk {
        self.disks.entry(server).or_default().clone()
    }

    /// Gives a stopped server another disk.
    pub(crate) fn mount(&mut self, server: u64, disk: SimulatedDisk) {
        self.disks.insert(server, disk);
    }

    /// Restarts a server on an empty disk, marked as the engine marks a member that lost its log.
    pub(crate) async fn lose_disk(&mut self, server: u64) {
        self.stop(server).await;
        let disk = SimulatedDisk::default();
        let marker = folder().join("rejoining");
        disk.create_folders(&marker).unwrap();
        for parent in marker.ancestors().skip(1) {
            disk.sync_folder(parent).unwrap();
        }
        self.mount(server, disk);
        self.start(server).await.unwrap();
    }

    /// Stops a server gracefully and starts it again.
    pub(crate) async fn restart(&mut self, server: u64) {
        self.stop(server).await;
        self.start(server).await.unwrap();
    }

    fn options(&self, server: u64) -> GroupOptions {
        let voters = if self.voters.contains(&ServerId(server)) {
            self.voters.clone()
        } else {
            Vec::new()
        };
        let mut options =
            GroupOptions::new(GroupName::new("g"), ServerId(server), voters, folder());
        options.host = self.host;
        options.timing = timing();
        options.limits = self.limits.clone();
        options.seed = self.seed;
        options.rejoin.peers = self.voters.clone();
        options.rejoin.nonce = self.n_starts << 32;
        options
    }

    /// Starts or restarts a server with an empty state machine.
    pub(crate) async fn start(&mut self, server: u64) -> Result<(), WriteError> {
        self.n_starts += 1;
        let disk = self.disk(server);
        let reported = WriteErrorRecorder::default();
        let vfs: Arc<dyn Vfs> = match self.writes.clone() {
            Some(writes) => Arc::new(WatchedDisk {
                disk: disk.clone(),
                node: reported.1.clone(),
                writes,
            }),
            None => Arc::new(disk.clone()),
        };
        let context = NodeContext {
            disk: Disk::in_place(vfs),
            network: Arc::new(self.wire.clone()),
            reactions: Arc::new(reported.clone()),
        };
        let (node, queue) = Node::start(self.options(server), context).await?;

        *reported.1.lock().unwrap() = Some(node.clone());
        self.wire
            .0
            .lock()
            .unwrap()
            .nodes
            .insert(server, node.clone());

        let applied = Arc::new(Mutex::new(Applied::default()));
        let _machine = tokio::spawn(run(queue, node.clone(), applied.clone()));
        self.servers.insert(
            server,
            Server {
                node,
                disk,
                reported,
                applied,
            },
        );
        Ok(())
    }

    /// Crashes a server with a simulated power loss.
    pub(crate) async fn crash(&mut self, server: u64, random: &mut Random) {
        let crashed = self.servers.remove(&server).unwrap();
        crashed.disk.power_off(random);
        self.wire.0.lock().unwrap().nodes.remove(&server);
        crashed.node.stop().await;
        crashed.disk.power_on();
        crashed.disk.heal();
    }

    /// Stops a server gracefully.
    pub(crate) async fn stop(&mut self, server: u64) {
        let stopped = self.servers.remove(&server).unwrap();
        self.wire.0.lock().unwrap().nodes.remove(&server);
        stopped.node.stop().await;
    }

    pub(crate) fn node(&self, server: u64) -> &Node {
        &self.servers[&server].node
    }

    pub(crate) fn applied(&self, server: u64) -> Applied {
        self.servers[&server].applied.lock().unwrap().clone()
    }

    /// Returns the leader with the highest term, if there is one.
    pub(crate) fn leader(&self) -> Option<u64> {
        let leaders = self
            .servers
            .iter()
            .filter(|(_, server)| server.node.status().role == Role::Leader);
        leaders
            .max_by_key(|(_, server)| server.node.status().term)
            .map(|(id, _)| *id)
    }

    /// Waits for a leader that all running servers follow, and returns it.
    pub(crate) async fn elect(&self) -> u64 {
        for _ in 0..6000 {
            let follows = |leader| {
                self.servers
                    .values()
                    .all(|server| server.node.status().leader == Some(ServerId(leader)))
            };
            match self.leader() {
                Some(leader) if follows(leader) => return leader,
                _ => tokio::time::sleep(Duration::from_millis(10)).await,
            }
        }
        panic!("no leader within a minute");
    }

    /// Waits for a leader that a majority of its own voters follow, and returns it.
    pub(crate) async fn elect_among_members(&self) -> u64 {
        for _ in 0..6000 {
            if let Some(leader) = self.leader() {
                let voters = self.node(leader).status().voters;
                let of = |voter: &&ServerId| {
                    self.servers
                        .get(&voter.0)
                        .map(|server| server.node.status().leader)
                };
                let n_following = voters
                    .iter()
                    .filter(|voter| of(voter) == Some(Some(ServerId(leader))))
                    .count();
                if n_following * 2 > voters.len() {
                    return leader;
                }
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("no leader within a minute");
    }

    /// Proposes `data` on the leader, waits until the leader has applied it, and returns the
    /// entry's index.
    pub(crate) async fn write(&self, data: impl Into<Bytes>) -> Option<u64> {
        let leader = self.leader()?;
        let data = data.into();
        let proposed = self.node(leader).propose(None, data.clone()).await.ok()?;
        self.applies(leader, proposed.index, Duration::from_secs(30))
            .await
            .then_some(proposed.index)
    }

    /// Returns `true` if the server applies all entries up to `index` within the time limit.
    pub(crate) async fn applies(&self, server: u64, index: u64, within: Duration) -> bool {
        let applied = &self.servers[&server].applied;
        let until = tokio::time::Instant::now() + within;
        while applied.lock().unwrap().index < index {
            if tokio::time::Instant::now() >= until {
                return false;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        true
    }
}

/// Runs a scenario twice: with nodes owned by their drivers, and with nodes behind a shared lock.
pub(crate) async fn with_both_hosts<F: Future<Output = Outcome>>(
    scenario: impl Fn(NodeHost) -> F,
) -> Outcome {
    for host in [NodeHost::Actor, NodeHost::SharedLock] {
        scenario(host)
            .await
            .map_err(|symptom| format!("{host:?}: {symptom}"))?;
    }
    Ok(())
}

/// Sleeps for this many milliseconds of virtual time.
pub(crate) async fn pause(milliseconds: u64) {
    tokio::time::sleep(Duration::from_millis(milliseconds)).await;
}

async fn run(mut queue: ApplyQueue, node: Node, applied: Arc<Mutex<Applied>>) {
    while let Some(applies) = queue.pop_all().await {
        for apply in applies {
            if let Some(index) = apply.index() {
                applied.lock().unwrap().shown.insert(index, node.status());
            }
            applied.lock().unwrap().take(apply);
        }
        node.applied(applied.lock().unwrap().index);
    }
}
