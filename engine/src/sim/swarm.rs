//! The features of a simulation run, chosen from its seed. Each run enables only some of the
//! streams, faults and operations. This reaches interactions that are unlikely when everything is
//! enabled (swarm testing: Groce and others, ISSTA 2012).

use interlock_sync::random::Random;
use interlock_sync::time::Duration;

use crate::core::config::{Retention, StreamConfig};
use crate::raft::NodeHost;

/// One of the streams that a run can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TestStream {
    /// A stream with three replicas, atomic batches and a durable consumer.
    A,
    /// A stream whose replica count changes between one and three, and whose replicas are
    /// reassigned.
    B,
    /// A stream with one replica, which is moved between servers.
    C,
    /// A work queue.
    W,
    /// A stream that keeps only its latest messages.
    P,
    /// A stream that keeps only the latest messages of each subject.
    S,
}

/// The message limit of stream `P`.
pub(super) const KEPT: u64 = 20;
/// The per-subject message limit of stream `S`.
pub(super) const KEPT_OF_SUBJECT: u64 = 4;

impl TestStream {
    /// Returns the stream's name.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::A => "A",
            Self::B => "B",
            Self::C => "C",
            Self::W => "W",
            Self::P => "P",
            Self::S => "S",
        }
    }

    /// Returns the stream's initial configuration.
    pub(super) fn config(self) -> StreamConfig {
        let name = self.name();
        let config = StreamConfig {
            name: name.to_owned(),
            subjects: vec![format!("{name}.>")],
            replicas: 3,
            ..StreamConfig::default()
        };

        match self {
            Self::A => StreamConfig {
                allow_atomic: true,
                ..config
            },
            Self::B => config,
            Self::C => StreamConfig {
                replicas: 1,
                ..config
            },
            Self::W => StreamConfig {
                retention: Retention::WorkQueue,
                ..config
            },
            Self::P => StreamConfig {
                max_msgs: Some(KEPT),
                ..config
            },
            Self::S => StreamConfig {
                max_msgs_per_subject: Some(KEPT_OF_SUBJECT),
                replicas: 1,
                ..config
            },
        }
    }
}

/// A fault or an operator request that is applied to a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Crash,
    Restart,
    Isolate,
    Heal,
    Lose,
    BreakDisk,
    BreakAndCrash,
    KeepDiskBad,
    BreakReads,
    StallDisk,
    Pace,
    StepDown,
    MetaStepDown,
    Remap,
    Move,
    Scale,
    ConsumerRemap,
    ConsumerStepDown,
    Lifecycle,
    LoseDisk,
    Exchange,
    Damage,
    Replace,
}

impl Action {
    /// Returns `true` for an operator request and `false` for a fault.
    fn is_request(self) -> bool {
        use Action::{
            ConsumerRemap, ConsumerStepDown, Lifecycle, MetaStepDown, Move, Remap, Scale, StepDown,
        };
        matches!(
            self,
            StepDown
                | MetaStepDown
                | Remap
                | Move
                | Scale
                | ConsumerRemap
                | ConsumerStepDown
                | Lifecycle
        )
    }
}

/// Each action with its relative weight and the percentage of runs in which it is enabled.
const ACTIONS: [(Action, u64, u64); 18] = [
    (Action::Crash, 4, 80),
    (Action::Restart, 3, 80),
    (Action::Isolate, 4, 80),
    (Action::Heal, 5, 100),
    (Action::Lose, 2, 50),
    (Action::BreakDisk, 5, 70),
    (Action::BreakAndCrash, 4, 60),
    (Action::BreakReads, 2, 30),
    (Action::StallDisk, 2, 30),
    (Action::Pace, 2, 50),
    (Action::StepDown, 2, 80),
    (Action::MetaStepDown, 2, 80),
    (Action::Remap, 3, 80),
    (Action::Move, 3, 80),
    (Action::Scale, 3, 80),
    (Action::ConsumerRemap, 2, 60),
    (Action::ConsumerStepDown, 2, 60),
    (Action::Lifecycle, 3, 50),
];

/// The actions that only runs with an operator have, listed as in `ACTIONS`.
const OPERATOR_ACTIONS: [(Action, u64, u64); 4] = [
    (Action::LoseDisk, 10, 80),
    (Action::Exchange, 2, 50),
    (Action::Damage, 8, 60),
    (Action::Replace, 3, 50),
];

/// The features that are enabled in a run.
pub(super) struct Swarm {
    /// The choice between raft nodes that one task owns and nodes that are shared through a lock.
    pub host: NodeHost,
    /// The streams of the run.
    pub parts: Vec<TestStream>,
    /// `true` if the run has consumers that expire.
    pub has_ephemerals: bool,
    /// `true` if the run deletes single messages and occasionally purges streams.
    pub has_deletions: bool,
    /// `true` if a client pipelines its publishes.
    pub has_bursts: bool,
    /// The snapshot interval, if the run takes frequent snapshots.
    pub snapshot_every: Option<Duration>,
    /// The interval at which the stores sync and free disk space, if the run uses a short one.
    pub sync_every: Option<Duration>,
    /// `true` if the disks support directory syncs.
    pub has_folder_syncs: bool,
    /// `true` if the run loses disks and replaces servers. All its streams have three replicas.
    pub has_operator: bool,
    /// The stream that is resized while a disk stays bad.
    pub resized: TestStream,
    actions: Vec<(Action, u64)>,
}

impl Swarm {
    /// Chooses the features of the run for `seed`.
    pub(super) fn of(seed: u64) -> Self {
        let mut random = Random::split(seed, "swarm");
        let mut parts = vec![TestStream::A, TestStream::B, TestStream::C];
        for part in [TestStream::W, TestStream::P, TestStream::S] {
            if random.chance(40) {
                parts.push(part);
            }
        }

        // In some runs, operator requests are more frequent, so that the changes they cause
        // overlap.
        let haste = if random.chance(25) { 4 } else { 1 };
        let actions = ACTIONS
            .into_iter()
            .filter(|(_, _, percent)| random.chance(*percent));
        let pressed = |action: Action| if action.is_request() { haste } else { 1 };
        let actions = actions
            .map(|(action, weight, _)| (action, weight * pressed(action)))
            .collect();

        let swarm = Self {
            has_operator: false,
            resized: TestStream::B,
            host: host(&mut random),
            parts,
            has_ephemerals: random.chance(50),
            has_deletions: random.chance(40),
            snapshot_every: random
                .chance(40)
                .then(|| Duration::from_millis(500 + random.below(4_000))),
            sync_every: random
                .chance(60)
                .then(|| Duration::from_millis(500 + random.below(4_000))),
            has_folder_syncs: !random.chance(10),
            has_bursts: random.chance(50),
            actions,
        };

        let mut of_operator = Random::split(seed, "operator");
        let mut of_bad_disk = Random::split(seed, "bad disk");
        if of_operator.chance(30) {
            swarm.with_operator(&mut of_operator)
        } else if of_bad_disk.chance(40) {
            swarm.with_bad_disk(&mut of_bad_disk)
        } else {
            swarm
        }
    }

    /// Makes about every tenth action one that keeps a disk bad.
    fn with_bad_disk(mut self, random: &mut Random) -> Self {
        if random.chance(50) {
            self.resized = TestStream::A;
        }
        let total: u64 = self.actions.iter().map(|(_, weight)| weight).sum();
        self.actions.push((Action::KeepDiskBad, total.div_ceil(9)));
        self
    }

    fn with_operator(mut self, random: &mut Random) -> Self {
        self.has_operator = true;
        self.parts.retain(|part| part.config().replicas > 1);
        // A consumer that expires may have one replica too.
        self.has_ephemerals = false;
        self.actions
            .retain(|(action, _)| !matches!(action, Action::Move | Action::Scale));

        let drawn = OPERATOR_ACTIONS
            .into_iter()
            .filter(|(_, _, percent)| random.chance(*percent));
        self.actions
            .extend(drawn.map(|(action, weight, _)| (action, weight)));
        self
    }

    /// Picks the next action at random, by weight.
    pub(super) fn draw(&self, random: &mut Random) -> Action {
        let total: u64 = self.actions.iter().map(|(_, weight)| weight).sum();
        let mut left = random.below(total);
        for (action, weight) in &self.actions {
            match left.checked_sub(*weight) {
                Some(rest) => left = rest,
                None => return *action,
            }
        }
        Action::Heal
    }
}

#[cfg(feature = "shared-lock")]
fn host(random: &mut Random) -> NodeHost {
    if random.chance(25) {
        NodeHost::SharedLock
    } else {
        NodeHost::Actor
    }
}

#[cfg(not(feature = "shared-lock"))]
fn host(_random: &mut Random) -> NodeHost {
    NodeHost::Actor
}
