//! One simulation run for one random seed. Clients use a cluster while faults and operator requests
//! are injected. The cluster then gets time to recover, and every invariant is checked.

use std::sync::Arc;

use interlock_sync::random::Random;

use super::clients::Clients;
use super::consumer_clients::{DURABLE, WORKER, durable};
use super::faults::FaultInjector;
use super::history::{History, Violation};
use super::operator::Operator;
use super::swarm::{KEPT, KEPT_OF_SUBJECT, Swarm, TestStream};
use super::world::World;
use super::{invariants, rest};

/// The number of servers in a run.
const N_SERVERS: u64 = 3;
/// The size of a message block. It is small so that blocks are filled, compacted and removed within
/// a run.
const BLOCK_BYTES: u64 = 2_048;

/// The statistics of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RunStats {
    /// The number of messages sent.
    pub n_sent: usize,
    /// The number of messages acknowledged.
    pub n_acknowledged: usize,
    /// The number of injected faults and operator requests.
    pub n_faults: usize,
    /// The number of deliveries.
    pub n_deliveries: usize,
}

impl RunStats {
    /// Adds the statistics of another run.
    pub fn add(&mut self, other: Self) {
        self.n_sent += other.n_sent;
        self.n_acknowledged += other.n_acknowledged;
        self.n_faults += other.n_faults;
        self.n_deliveries += other.n_deliveries;
    }
}

/// A failed run: the violation and the run's log.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The violation that was found.
    pub violation: Violation,
    /// The operator requests and faults of the run, with their times.
    pub log: Vec<String>,
}

/// Runs the simulation for one seed. Requires a single-threaded runtime with a paused clock.
///
/// # Errors
/// Returns the first violation.
pub async fn run(seed: u64) -> Result<RunStats, Failure> {
    let mut log = Vec::new();
    let outcome = run_logged(seed, &mut log).await;
    outcome.map_err(|violation| Failure { violation, log })
}

async fn run_logged(seed: u64, log: &mut Vec<String>) -> Result<RunStats, Violation> {
    let swarm = Swarm::of(seed);
    let mut world = begin(seed, &swarm).await?;
    let clients = Clients::new(world.servers(), &swarm.parts);
    let tasks = clients.begin(seed, &swarm);

    let random = Random::split(seed, "storm");
    let mut operator = Operator::default();
    let storm = FaultInjector {
        operator: &mut operator,
        world: &mut world,
        random,
        log,
        clients: &clients,
        swarm: &swarm,
    };
    let n_faults = storm.inject_all().await?;

    clients.end();
    for task in tasks {
        task.await
            .map_err(|error| Violation::Broken(format!("a client ended: {error}")))?;
    }

    log.push("the faults end".to_owned());
    rest::settle(&world).await?;
    log.push("all are started again".to_owned());
    rest::restart(&mut world, &operator, &swarm).await?;

    let history = std::mem::take(&mut *clients.history.lock());
    check(&mut world, &swarm, history, n_faults).await
}

/// Starts the cluster of a run and creates its streams and consumers.
async fn begin(seed: u64, swarm: &Swarm) -> Result<World, Violation> {
    let mut world = World::machines(N_SERVERS, seed);
    world.host = swarm.host;
    world.keeps_marks = swarm.has_operator;
    let (snapshot_every, sync_every) = (swarm.snapshot_every, swarm.sync_every);
    // With one replica, only this keeps the durable consumer from messages that a power loss takes.
    let sync_always = swarm.resized == TestStream::A;
    world.adjust = Arc::new(move |settings| {
        settings.block_bytes = BLOCK_BYTES;
        settings.snapshot_every = snapshot_every;
        settings.sync_every = sync_every;
        settings.sync_always = sync_always;
    });

    for id in world.ids().to_vec() {
        if !swarm.has_folder_syncs {
            world.disk(id).lack_folder_syncs();
        }
        world.boot(id).await;
    }
    rest::until(&world, "a leader of the meta layer", |world| {
        world.meta_leader().is_some()
    })
    .await?;

    for part in &swarm.parts {
        world
            .create(part.config())
            .await
            .map_err(Violation::Broken)?;
    }
    world
        .create_consumer(TestStream::A.name(), durable(DURABLE))
        .await
        .map_err(Violation::Broken)?;
    if swarm.parts.contains(&TestStream::W) {
        world
            .create_consumer(TestStream::W.name(), durable(WORKER))
            .await
            .map_err(Violation::Broken)?;
    }
    Ok(world)
}

async fn check(
    world: &mut World,
    swarm: &Swarm,
    mut history: History,
    n_faults: usize,
) -> Result<RunStats, Violation> {
    if let Some(what) = history.impossible.first() {
        return Err(Violation::Broken(what.clone()));
    }

    history.limits.insert(TestStream::P.name().to_owned(), KEPT);
    history
        .limits_of_subjects
        .insert(TestStream::S.name().to_owned(), KEPT_OF_SUBJECT);
    for part in &swarm.parts {
        let held = invariants::agreed_contents(world, part.name())?;
        tracing::debug!("{} holds {:?}", part.name(), invariants::shown(&held));
        history.check(part.name(), &held)?;
    }

    history.check_deliveries()?;
    invariants::check_at_rest(world)?;
    rest::check_use(world, swarm, &history).await?;

    for id in world.ids().to_vec() {
        invariants::stop_at_rest(world, id).await?;
    }

    let n_acknowledged = history
        .attempts
        .iter()
        .filter(|attempt| attempt.acknowledged.is_some())
        .count();
    Ok(RunStats {
        n_sent: history.attempts.len(),
        n_acknowledged,
        n_faults,
        n_deliveries: history.deliveries.len(),
    })
}

/// The former name of [`RunStats`].
#[deprecated(note = "renamed to `RunStats`")]
pub type Figures = RunStats;
