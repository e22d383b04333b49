//! Uses heartbeats to track whether the other servers, and the raft groups that they lead, are
//! alive. It builds on [`crate::heartbeat`], with raft groups as the partitions.
//!
//! Raft replaces a failed leader by itself within an election timeout. If a group stays silent for
//! longer, the response depends on this server's member of the group:
//!
//! - If there is no member (the group was deleted or renamed), or the member is the leader, nothing
//!   is done.
//! - If the member still follows a leader, the election fails. The leader's raft node is alive, but
//!   no task there applies its entries.
//! - If the member is an observer, the election fails, because an observer must not lead.
//! - If the member follows no leader, it campaigns. Without a majority, the election times out.
//!
//! Independently of raft, each server sends each peer a heartbeat every 10 s (`peer_heartbeat_ms`).
//! The heartbeat lists the raft groups that the sender leads and the peer belongs to. A group is
//! listed only while a task applies its entries. The leader's appends and snapshots also show that
//! a group is alive, and any frame shows that a server is alive.
//!
//! A scan every 5 s finds raft groups that have been silent for 30 s (`peer_silence_ms`). If the
//! local member follows no leader, it campaigns for up to 30 s, unless it is an *observer*, which
//! never campaigns. Pre-vote keeps it from disrupting a live leader. A group that stays silent
//! causes one attempt and one warning per silence period. The metadata group (`__meta`) is watched
//! but never triggers such an election.
//!
//! A dead peer does not fail `/healthz` by itself. The `liveness` section of `/varz` shows `alive`,
//! `silent_ms` and `groups_led` for each peer, and counts watched groups and election triggers.
//! `/metrics` has `interlock_peers`, `interlock_peers_alive`, `interlock_groups_watched` and
//! `interlock_election_triggers`.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Weak};

use interlock_sync::lock::{Mutex, RwLock};
use interlock_sync::select;
use interlock_sync::time::{Duration, Instant, MissedTickBehavior, interval};

use crate::context::Context;
use crate::core::names::{GroupName, ServerId};
use crate::engine::{Engine, meta};
use crate::heartbeat::{
    Connection, ElectionFailed, Elector, Partition, Receiver, ReceiverStatus, Timing,
};
use crate::member::Member;
use crate::peer::PeerFrame;
use crate::raft::eraftpb::MessageType;
use crate::server::Server;

/// The liveness of another server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerLiveness {
    /// The server.
    pub server: ServerId,
    /// The time since the server's last frame of any kind, or `None` before the first one.
    pub silent_for: Option<Duration>,
    /// `true` if `silent_for` is below the failure threshold.
    pub is_alive: bool,
    /// The number of raft groups that the server leads, according to its last heartbeat. Only
    /// groups with a member on this server count.
    pub n_led: usize,
}

/// The heartbeat state of another server.
struct Peer {
    connection: Connection,
    heard: Option<Instant>,
    n_led: usize,
}

/// The liveness of all other servers, as seen from this one.
pub struct Liveness {
    timing: Timing,
    receiver: Receiver,
    /// The outer lock is a leaf. A peer's lock is held while one frame is handled, and only the
    /// heartbeat table is accessed under it.
    peers: RwLock<BTreeMap<ServerId, Arc<Mutex<Peer>>>>,
}

impl Liveness {
    /// Starts watching the other servers and sending heartbeats, until the server shuts down.
    pub(crate) fn start(server: Weak<Server>, context: &Arc<Context>) -> Self {
        let (settings, timing) = (&context.settings, context.settings.heartbeats);
        let receiver = Receiver::start(
            Arc::new(GroupElector {
                server: server.clone(),
            }),
            timing,
            &context.quit,
        );

        // The spawn is refused during shutdown, when no heartbeats are needed.
        let _started = context
            .tasks
            .spawn(send_heartbeats(server, context.clone()));
        let liveness = Self {
            timing,
            receiver,
            peers: RwLock::default(),
        };
        liveness.watch(settings.id, &settings.servers);
        liveness
    }

    /// Watches exactly the `servers` other than `me` from now on.
    fn watch(&self, me: ServerId, servers: &[ServerId]) {
        let known = self.peers.read().clone();
        let fresh = || {
            Arc::new(Mutex::new(Peer {
                connection: self.receiver.connect(),
                heard: None,
                n_led: 0,
            }))
        };
        let others = servers.iter().filter(|id| **id != me);
        let peers = others
            .map(|id| (*id, known.get(id).cloned().unwrap_or_else(fresh)))
            .collect();
        *self.peers.write() = peers;
    }

    /// Records a frame from another server.
    pub(crate) fn record_frame(&self, from: ServerId, frame: &PeerFrame) {
        let Some(peer) = self.peers.read().get(&from).cloned() else {
            return;
        };

        let now = Instant::now();
        let mut peer = peer.lock();
        peer.heard = Some(now);
        match frame {
            PeerFrame::Heartbeat { partitions } => {
                let led: BTreeSet<Partition> = partitions
                    .iter()
                    .map(|(topic, number)| Partition::new(topic, *number))
                    .collect();
                peer.n_led = led.len();
                peer.connection.carries(led, now);
                peer.connection.heartbeat_frame(now);
            }
            PeerFrame::Raft { group, message }
                if matches!(
                    message.get_msg_type(),
                    MessageType::MsgAppend | MessageType::MsgSnapshot
                ) =>
            {
                peer.connection.data_frame(&partition_of(group), now);
            }
            _ => {}
        }
    }

    /// Returns the liveness of the other servers, sorted by id.
    pub fn peers(&self) -> Vec<PeerLiveness> {
        let now = Instant::now();
        let seen = |(server, peer): (&ServerId, &Arc<Mutex<Peer>>)| {
            let peer = peer.lock();
            let silent_for = peer.heard.map(|heard| now.saturating_duration_since(heard));
            let is_alive = silent_for.is_some_and(|silence| silence < self.timing.silence);
            PeerLiveness {
                server: *server,
                silent_for,
                is_alive,
                n_led: peer.n_led,
            }
        };
        let peers = self.peers.read().clone();
        peers.iter().map(seen).collect()
    }

    /// Returns the counters of the heartbeat receiver.
    pub fn status(&self) -> ReceiverStatus {
        self.receiver.status()
    }

    /// Stops the monitor and the worker, and waits until they have exited.
    pub(crate) async fn stop(&self) {
        self.receiver.stop().await;
    }
}

/// Returns the key of `group` in the heartbeat table. The cluster's metadata group maps to an
/// internal topic, so that its silence triggers no election here; raft alone elects its leader.
fn partition_of(group: &GroupName) -> Partition {
    match group.as_str() {
        meta::GROUP => Partition::new(format!("__{}", meta::GROUP), 0),
        name => Partition::new(name, 0),
    }
}

/// Periodically sends a heartbeat to every other server. The heartbeat lists the raft groups that
/// this server leads and that include the recipient.
async fn send_heartbeats(server: Weak<Server>, context: Arc<Context>) {
    let mut beats = interval(context.settings.heartbeats.heartbeat);
    beats.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        select! {
            biased;
            () = context.quit.cancelled() => return,
            _ = beats.tick() => {}
        }

        let Some(server) = server.upgrade() else {
            return;
        };
        if let (Some(liveness), Some(engine)) = (server.liveness(), server.engine()) {
            liveness.watch(engine.me(), &engine.servers());
        }
        for (to, groups) in locally_led_groups(&context, server.engine().as_deref()) {
            let partitions = groups
                .iter()
                .map(partition_of)
                .map(|partition| (partition.topic.to_string(), 0));
            context.network.send(
                to,
                PeerFrame::Heartbeat {
                    partitions: partitions.collect(),
                },
            );
        }
    }
}

/// Returns the raft groups that this server leads, listed under each other server that is a member.
/// Without an engine, every list is empty.
fn locally_led_groups(
    context: &Context,
    engine: Option<&Engine>,
) -> BTreeMap<ServerId, Vec<GroupName>> {
    let settings = &context.settings;
    let servers = engine.map_or_else(|| settings.servers.clone(), Engine::servers);
    let others = servers.iter().filter(|id| **id != settings.id);
    let mut led: BTreeMap<ServerId, Vec<GroupName>> = others.map(|id| (*id, Vec::new())).collect();
    let Some(engine) = engine else { return led };
    if engine.meta().is_some_and(|meta| meta.status().is_leader()) {
        led.values_mut()
            .for_each(|groups| groups.push(GroupName::new(meta::GROUP)));
    }
    for stream in engine.streams() {
        add_led(&mut led, stream.member());
        stream
            .consumers()
            .iter()
            .for_each(|consumer| add_led(&mut led, consumer.member()));
    }
    led
}

/// If this server leads the member's raft group, adds the group to each peer's list in `led`. Being
/// the raft leader is not enough: the stream or consumer must also have begun acting as leader.
fn add_led(led: &mut BTreeMap<ServerId, Vec<GroupName>>, member: &Member) {
    let Some(node) = member.node().filter(|node| node.status().is_leader()) else {
        return;
    };
    if member.leadership().is_none() {
        return;
    }
    for peer in member.group().peers {
        if let Some(groups) = led.get_mut(&peer) {
            groups.push(node.group().clone());
        }
    }
}

/// An elector for the raft groups that have a member on this server.
struct GroupElector {
    server: Weak<Server>,
}

impl Elector for GroupElector {
    fn elect<'a>(
        &'a self,
        partition: &'a Partition,
    ) -> Pin<Box<dyn Future<Output = Result<(), ElectionFailed>> + Send + 'a>> {
        Box::pin(async move {
            let engine = self.server.upgrade().and_then(|server| server.engine());
            match engine {
                Some(engine) => elect(&engine, &GroupName::new(&*partition.topic)).await,
                None => Ok(()),
            }
        })
    }
}

/// Campaigns once more for a group that has been silent for longer than raft's election timeout and
/// has no leader. Members that still hear from a leader refuse their vote.
async fn elect(engine: &Engine, group: &GroupName) -> Result<(), ElectionFailed> {
    // The group was removed from this server or renamed, so there is nothing to do here.
    let Some(node) = engine.node(group) else {
        return Ok(());
    };

    let closed = |_| ElectionFailed("its member here is closed".to_owned());
    let mut status = node.watch();
    let (leader, is_observer) = {
        let seen = status.borrow_and_update();
        (seen.leader, seen.observer)
    };

    match leader {
        Some(leader) if leader == engine.me() => return Ok(()),
        Some(leader) => {
            return Err(ElectionFailed(format!(
                "server {leader} leads it and serves nobody"
            )));
        }
        None if is_observer => {
            return Err(ElectionFailed("its member here only observes".to_owned()));
        }
        None => {}
    }

    node.campaign()
        .await
        .map_err(|error| ElectionFailed(error.to_string()))?;
    status
        .wait_for(|status| status.leader.is_some())
        .await
        .map(|_| ())
        .map_err(closed)
}
