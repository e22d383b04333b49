//! A simulated network between servers on one thread. A random seed decides which frames are lost,
//! delayed, duplicated and reordered.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::sync::{Arc, Weak};

use interlock_sync::channel::Notify;
use interlock_sync::lock::Mutex;
use interlock_sync::random::Random;
use interlock_sync::task;
use interlock_sync::time::{Duration, Instant, sleep_until};

use crate::core::names::ServerId;
use crate::peer::{PeerFrame, PeerNetwork};
use crate::raft::eraftpb::MessageType;
use crate::server::Server;
use crate::wire::Extension;

/// The quality of the link between two servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Link {
    /// The minimum delay.
    pub delay: Duration,
    /// The maximum random delay that is added to `delay`.
    pub jitter: Duration,
    /// The percentage of frames that are lost.
    pub loss: u64,
    /// The percentage of frames that arrive twice.
    pub duplicates: u64,
}

impl Default for Link {
    fn default() -> Self {
        Self {
            delay: Duration::from_micros(200),
            jitter: Duration::from_micros(300),
            loss: 0,
            duplicates: 0,
        }
    }
}

struct InFlightFrame {
    to: ServerId,
    from: ServerId,
    frame: PeerFrame,
}

struct State {
    random: Random,
    link: Link,
    servers: BTreeMap<ServerId, Weak<Server>>,
    /// The start count (incarnation) of each running server. Frames that a server sends from an
    /// earlier start are dropped.
    powered: BTreeMap<ServerId, u64>,
    /// The directed links that are cut.
    cut: BTreeSet<(ServerId, ServerId)>,
    /// The raft groups whose messages are dropped between two servers, as `(from, to, group)`.
    cut_groups: BTreeSet<(ServerId, ServerId, String)>,
    /// `true` if the requests of lagging replicas for messages are dropped.
    are_catchups_cut: bool,
    /// The number of proposals still to drop on their way from a follower to the leader.
    n_proposals_to_lose: u64,
    /// The number of catch-up responses (batches of messages for a lagging replica) still to
    /// corrupt.
    n_catchups_to_damage: u64,
    n_catchup_requests: u64,
    n_proposals: u64,
    n_sent: u64,
    /// The leader of each raft group in each term, inferred from the messages that only a leader
    /// sends.
    leaders: BTreeMap<(String, u64), ServerId>,
    two_leaders: Option<String>,
    queue: BinaryHeap<Reverse<(Instant, u64)>>,
    parcels: BTreeMap<u64, InFlightFrame>,
}

/// The simulated network. Clones share the same network.
#[derive(Clone)]
pub struct SimulatedNetwork {
    shared: Arc<(Mutex<State>, Notify)>,
}

/// One server's endpoint on the network.
struct Endpoint {
    network: SimulatedNetwork,
    id: ServerId,
    incarnation: u64,
}

impl SimulatedNetwork {
    /// Creates a network whose randomness comes from `seed`, and spawns the task that delivers its
    /// frames.
    pub fn new(seed: u64) -> Self {
        let state = State {
            random: Random::split(seed, "network"),
            link: Link::default(),
            servers: BTreeMap::new(),
            powered: BTreeMap::new(),
            cut: BTreeSet::new(),
            cut_groups: BTreeSet::new(),
            are_catchups_cut: false,
            n_proposals_to_lose: 0,
            n_catchups_to_damage: 0,
            n_catchup_requests: 0,
            n_proposals: 0,
            n_sent: 0,
            leaders: BTreeMap::new(),
            two_leaders: None,
            queue: BinaryHeap::new(),
            parcels: BTreeMap::new(),
        };
        let network = Self {
            shared: Arc::new((Mutex::new(state), Notify::new())),
        };

        // This task runs until the test's runtime shuts down.
        drop(task::spawn(network.clone().deliver()));
        network
    }

    fn with<T>(&self, act: impl FnOnce(&mut State) -> T) -> T {
        act(&mut self.shared.0.lock())
    }

    /// Creates the network endpoint to pass to a starting server. `incarnation` distinguishes this
    /// start from the server's earlier ones.
    pub fn endpoint(&self, id: ServerId, incarnation: u64) -> Arc<dyn PeerNetwork> {
        self.with(|state| {
            state.servers.remove(&id);
            state.powered.insert(id, incarnation);
        });
        Arc::new(Endpoint {
            network: self.clone(),
            id,
            incarnation,
        })
    }

    /// Connects a started server.
    pub fn connect(&self, id: ServerId, server: &Arc<Server>) {
        self.with(|state| state.servers.insert(id, Arc::downgrade(server)));
    }

    /// Disconnects a server permanently. Frames that it sends later are dropped too.
    pub fn disconnect(&self, id: ServerId) {
        self.with(|state| {
            state.servers.remove(&id);
            state.powered.remove(&id);
        });
    }

    /// Sets the quality of all links from now on.
    pub fn set_link(&self, link: Link) {
        self.with(|state| state.link = link);
    }

    /// Cuts the link in one direction.
    pub fn cut(&self, from: ServerId, to: ServerId) {
        self.with(|state| state.cut.insert((from, to)));
    }

    /// Cuts the links between a server and `others` in both directions.
    pub fn isolate(&self, id: ServerId, others: &[ServerId]) {
        for other in others.iter().filter(|other| **other != id) {
            self.cut(id, *other);
            self.cut(*other, id);
        }
    }

    /// Drops all raft messages of `group` that `from` sends to `to`.
    pub fn cut_group(&self, from: ServerId, to: ServerId, group: &str) {
        self.with(|state| state.cut_groups.insert((from, to, group.to_owned())));
    }

    /// Drops the requests of lagging replicas for messages, until [`Self::heal`].
    pub fn cut_catchups(&self) {
        self.with(|state| state.are_catchups_cut = true);
    }

    /// Restores all links to their default state.
    pub fn heal(&self) {
        self.with(|state| {
            state.cut.clear();
            state.cut_groups.clear();
            state.are_catchups_cut = false;
            state.link = Link::default();
        });
    }

    /// Drops the next `n` proposals that a server forwards to its group's leader.
    pub fn lose_proposals(&self, n: u64) {
        self.with(|state| state.n_proposals_to_lose = n);
    }

    /// Corrupts one message in each of the next `n` catch-up responses, which carry messages to a
    /// lagging replica.
    pub fn damage_catchups(&self, n: u64) {
        self.with(|state| state.n_catchups_to_damage = n);
    }

    /// Returns the number of times that a lagging replica has requested missing messages.
    pub fn n_catchup_requests(&self) -> u64 {
        self.with(|state| state.n_catchup_requests)
    }

    /// Returns the number of proposals forwarded so far, including dropped ones.
    pub fn n_proposals(&self) -> u64 {
        self.with(|state| state.n_proposals)
    }

    /// Returns a description of a group that had two leaders in one term, if any did.
    pub fn two_leaders(&self) -> Option<String> {
        self.with(|state| state.two_leaders.clone())
    }

    async fn deliver(self) {
        loop {
            let next = self.with(|state| state.queue.peek().map(|Reverse((at, _))| *at));
            let notified = self.shared.1.notified();
            match next {
                None => notified.await,
                Some(at) if at > Instant::now() => {
                    interlock_sync::select! {
                        biased;
                        () = notified => {}
                        () = sleep_until(at) => {}
                    }
                }
                Some(_) => self.deliver_next(),
            }
        }
    }

    fn deliver_next(&self) {
        let next = self.with(|state| {
            let Reverse((_, number)) = state.queue.pop()?;
            let parcel = state.parcels.remove(&number)?;
            let server = state.servers.get(&parcel.to)?.upgrade()?;
            Some((server, parcel))
        });
        if let Some((server, parcel)) = next {
            server.deliver(parcel.from, parcel.frame);
        }
    }
}

impl State {
    fn is_lost(&mut self, from: ServerId, to: ServerId, frame: &PeerFrame) -> bool {
        if self.cut.contains(&(from, to)) || self.random.chance(self.link.loss) {
            return true;
        }
        match frame {
            PeerFrame::Raft { group, .. } => {
                !self.cut_groups.is_empty()
                    && self.cut_groups.contains(&(from, to, group.to_string()))
            }
            PeerFrame::Proposal { group, .. } if !Extension::reserves(group) => {
                self.n_proposals += 1;
                let is_lost = self.n_proposals_to_lose > 0;
                self.n_proposals_to_lose -= u64::from(is_lost);
                is_lost
            }
            PeerFrame::CatchupRequest { .. } => self.are_catchups_cut,
            _ => false,
        }
    }

    fn post(&mut self, from: ServerId, to: ServerId, frame: PeerFrame) {
        let jitter_us = u64::try_from(self.link.jitter.as_micros()).unwrap_or(u64::MAX);
        let at =
            Instant::now() + self.link.delay + Duration::from_micros(self.random.below(jitter_us));
        self.n_sent += 1;
        self.queue.push(Reverse((at, self.n_sent)));
        self.parcels
            .insert(self.n_sent, InFlightFrame { to, from, frame });
    }

    fn note_leader(&mut self, from: ServerId, frame: &PeerFrame) {
        let PeerFrame::Raft { group, message } = frame else {
            return;
        };
        let speaks_as_leader = matches!(
            message.get_msg_type(),
            MessageType::MsgAppend | MessageType::MsgHeartbeat | MessageType::MsgSnapshot
        );
        if speaks_as_leader {
            let leader = *self
                .leaders
                .entry((group.to_string(), message.term))
                .or_insert(from);
            if leader != from {
                self.two_leaders = Some(format!(
                    "{leader} and {from} led {group} in term {}",
                    message.term
                ));
            }
        }
    }

    fn damage(&mut self, frame: &mut PeerFrame) {
        match frame {
            PeerFrame::CatchupRequest { .. } => self.n_catchup_requests += 1,
            PeerFrame::CatchupMessages { messages, .. } if self.n_catchups_to_damage > 0 => {
                self.n_catchups_to_damage -= 1;
                if let Some(first) = messages.first_mut() {
                    let mut bytes = first.to_vec();
                    if let Some(last) = bytes.last_mut() {
                        *last ^= 1;
                    }
                    *first = bytes.into();
                }
            }
            _ => {}
        }
    }
}

impl PeerNetwork for Endpoint {
    /// Every third start of a server treats its peers as an earlier release.
    fn takes_extensions(&self, _server: ServerId) -> bool {
        !self.incarnation.is_multiple_of(3)
    }

    fn try_send(&self, to: ServerId, mut frame: PeerFrame) -> bool {
        self.network.with(|state| {
            let is_alive = state.powered.get(&self.id) == Some(&self.incarnation);
            if is_alive {
                state.note_leader(self.id, &frame);
            }
            if !is_alive || state.is_lost(self.id, to, &frame) {
                return;
            }
            state.damage(&mut frame);
            if state.random.chance(state.link.duplicates) {
                state.post(self.id, to, frame.clone());
            }
            state.post(self.id, to, frame);
        });
        self.network.shared.1.notify_one();
        // Always report success, because the sender cannot know that a frame was lost in transit.
        true
    }
}
