//! A cluster for tests, whose servers can be started, stopped, crashed and sent requests.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use interlock_sync::lock::Mutex;
use interlock_sync::random::Random;
use interlock_sync::time::{Duration, Instant, WallClock, sleep};

use super::SimulatedNetwork;
use crate::api::{Fetch, FetchEnd, PubAck, Publish, Request, Response};
use crate::consumer::Consumer;
use crate::core::config::{ConsumerConfig, StreamConfig};
use crate::core::names::{ConsumerKey, ServerId};
use crate::disk::{Disk, SimulatedDisk, Vfs};
use crate::engine::Engine;
use crate::events::Event;
use crate::folder::{self, Identity};
use crate::raft::NodeHost;
use crate::server::Server;
use crate::settings::Settings;
use crate::stream::Stream;

/// The start time of a simulated cluster's clock, in nanoseconds since the Unix epoch.
const EPOCH_NS: u64 = 1_700_000_000_000_000_000;
/// The polling interval of [`World::until`].
const POLL_INTERVAL: Duration = Duration::from_millis(10);

thread_local! {
    /// The `NodeHost` that new simulated clusters on this thread use, and the number of clusters
    /// created since it was set.
    static HOST: Cell<(NodeHost, u64)> = const { Cell::new((NodeHost::Actor, 0)) };
}

/// A callback that adjusts a server's settings before it starts.
pub type Adjust = Arc<dyn Fn(&mut Settings) + Send + Sync>;

#[derive(Default)]
struct Machine {
    disk: SimulatedDisk,
    /// The number of write faults on the disk when the server was started.
    n_write_faults: u64,
    incarnation: u64,
    server: Option<Arc<Server>>,
}

/// The set of running servers. Client tasks use this handle while the test holds the [`World`]
/// mutably. Clones share the same set.
#[derive(Clone, Default)]
pub struct Servers {
    running: Arc<Mutex<BTreeMap<ServerId, Arc<Server>>>>,
    /// The consumers whose removal was proposed by a server that has since stopped.
    past_removals: Arc<Mutex<Vec<ConsumerKey>>>,
}

fn removals_of(server: &Server) -> Vec<ConsumerKey> {
    let proposed = server
        .context()
        .events
        .matching(|event| matches!(event, Event::RemovalProposed { .. }));
    let consumer = |event| match event {
        Event::RemovalProposed { consumer, .. } => Some(consumer),
        _ => None,
    };
    proposed.into_iter().filter_map(consumer).collect()
}

impl Servers {
    /// Picks a running server at random.
    pub fn draw(&self, random: &mut Random) -> Option<Arc<Server>> {
        let running = self.running.lock();
        let n_servers = running.len() as u64;
        running
            .values()
            .nth(usize::try_from(random.below(n_servers)).unwrap_or(0))
            .cloned()
    }

    /// Returns `true` if `server` is still running.
    pub(super) fn is_running(&self, server: &Arc<Server>) -> bool {
        self.running
            .lock()
            .values()
            .any(|running| Arc::ptr_eq(running, server))
    }

    /// Returns the number of times that any server has proposed removing the consumer.
    pub(super) fn n_removals(&self, key: &ConsumerKey) -> usize {
        let running: Vec<Arc<Server>> = self.running.lock().values().cloned().collect();
        let mut all = self.past_removals.lock().clone();
        all.extend(running.iter().flat_map(|server| removals_of(server)));
        all.iter().filter(|consumer| *consumer == key).count()
    }

    fn remove(&self, id: ServerId) {
        let removed = self.running.lock().remove(&id);
        if let Some(server) = removed {
            self.past_removals.lock().extend(removals_of(&server));
        }
    }
}

/// A simulated cluster.
pub struct World {
    /// The cluster's network.
    pub network: SimulatedNetwork,
    /// The world's random number generator.
    pub random: Random,
    seed: u64,
    clock: WallClock,
    ids: Vec<ServerId>,
    machines: BTreeMap<ServerId, Machine>,
    servers: Servers,
    /// The choice between raft nodes that one task owns and nodes that are shared through a lock.
    pub host: NodeHost,
    /// The callback that adjusts each server's settings before it starts.
    pub adjust: Adjust,
    /// `true` if the marks of synced data survive a power loss. Damage to data that a mark does not
    /// cover yet cannot be told from a torn write.
    pub(super) keeps_marks: bool,
}

impl World {
    /// Sets the [`NodeHost`] for the simulated clusters that this thread creates from now on. It
    /// says if a raft node is owned by one task or shared through a lock.
    pub fn set_node_host(host: NodeHost) {
        HOST.set((host, 0));
    }

    /// Returns the number of simulated clusters that this thread has created since the last call to
    /// [`Self::set_node_host`].
    pub fn n_made() -> u64 {
        HOST.get().1
    }

    /// Starts a cluster of `n_servers` servers and waits until its metadata raft group has a
    /// leader.
    pub async fn start(n_servers: u64, seed: u64) -> Self {
        let mut world = Self::machines(n_servers, seed);
        for id in world.ids.clone() {
            world.boot(id).await;
        }
        if n_servers > 1 {
            world
                .until(Duration::from_secs(60), |world| {
                    world.meta_leader().is_some()
                })
                .await;
        }
        world
    }

    /// Creates a cluster of `n_servers` machines without starting any server.
    pub fn machines(n_servers: u64, seed: u64) -> Self {
        crate::failpoint::clear();
        let (host, n_made) = HOST.get();
        HOST.set((host, n_made + 1));

        let ids: Vec<ServerId> = (1..=n_servers).map(ServerId).collect();
        let machine = |id: &ServerId| (*id, Machine::default());
        Self {
            network: SimulatedNetwork::new(seed),
            random: Random::split(seed, "world"),
            seed,
            clock: WallClock::starting_at(EPOCH_NS),
            machines: ids.iter().map(machine).collect(),
            ids,
            servers: Servers::default(),
            host,
            adjust: Arc::new(|_| {}),
            keeps_marks: false,
        }
    }

    /// Returns a handle to the running servers, for clients.
    pub fn servers(&self) -> Servers {
        self.servers.clone()
    }

    /// Returns the ids of all servers.
    pub fn ids(&self) -> &[ServerId] {
        &self.ids
    }

    fn machine(&self, id: ServerId) -> &Machine {
        self.machines.get(&id).expect("the world has this server")
    }

    /// Returns a server's disk.
    pub fn disk(&self, id: ServerId) -> SimulatedDisk {
        self.machine(id).disk.clone()
    }

    /// Returns the number of writes that have failed since the server was started.
    pub fn n_write_faults(&self, id: ServerId) -> u64 {
        let machine = self.machine(id);
        machine
            .disk
            .n_write_faults()
            .saturating_sub(machine.n_write_faults)
    }

    /// Adds a machine with an empty disk, and returns its id. Every server that starts from now on
    /// lists it as a peer.
    pub fn add_machine(&mut self) -> ServerId {
        let id = ServerId(self.machines.keys().last().map_or(1, |last| last.0 + 1));
        self.machines.insert(id, Machine::default());
        self.ids.push(id);
        id
    }

    /// Takes a stopped server out of the list of servers.
    pub fn remove_machine(&mut self, id: ServerId) {
        self.ids.retain(|other| *other != id);
    }

    /// Gives a stopped server an empty disk, and returns the old one.
    pub fn replace_disk(&mut self, id: ServerId) -> SimulatedDisk {
        self.mount(id, SimulatedDisk::default())
    }

    /// Gives a stopped server `disk`, and returns the old one.
    ///
    /// # Panics
    /// Panics if the world has no such server.
    pub fn mount(&mut self, id: ServerId, disk: SimulatedDisk) -> SimulatedDisk {
        let machine = self
            .machines
            .get_mut(&id)
            .expect("the world has this server");
        std::mem::replace(&mut machine.disk, disk)
    }

    /// Exchanges the data directories of two stopped servers.
    ///
    /// # Panics
    /// Panics if a disk has an injected fault.
    pub fn exchange_folders(&mut self, one: ServerId, other: ServerId) {
        for (from, to) in [(one, other), (other, one)] {
            let renamed = self
                .disk(from)
                .rename(&Self::folder(from), &Self::folder(to));
            renamed.expect("the disk has no fault");
        }
        let of_one = self.mount(one, self.disk(other));
        self.mount(other, of_one);
    }

    /// Returns a server's data directory.
    pub fn folder(id: ServerId) -> PathBuf {
        PathBuf::from(format!("/{id}"))
    }

    /// Starts a server on its disk.
    ///
    /// # Panics
    /// Panics if the server cannot start on its disk.
    pub async fn boot(&mut self, id: ServerId) {
        assert!(self.try_boot(id).await, "{id} does not start");
    }

    /// Starts a server on its disk. Returns `true` if it started.
    pub async fn try_boot(&mut self, id: ServerId) -> bool {
        let machine = self
            .machines
            .get_mut(&id)
            .expect("the world has this server");
        machine.incarnation += 1;
        machine.n_write_faults = machine.disk.n_write_faults();
        let (incarnation, disk) = (
            machine.incarnation,
            Disk::in_place(Arc::new(machine.disk.clone())),
        );

        let mut settings = Settings::new(id, self.ids.clone(), Self::folder(id));
        settings.seed = self.seed.wrapping_mul(31).wrapping_add(incarnation);
        settings.host = self.host;
        (self.adjust)(&mut settings);

        let identity = Identity::new("simulated", id, settings.servers.len());
        if let Err(error) = folder::claim(disk.vfs().as_ref(), &settings.folder, &identity) {
            tracing::warn!("{id}: {error}");
            return false;
        }

        let endpoint = self.network.endpoint(id, incarnation);
        match Server::start_at(settings, disk, endpoint, self.clock).await {
            Ok(server) => {
                self.network.connect(id, &server);
                self.servers.running.lock().insert(id, server.clone());
                self.machines.get_mut(&id).expect("it was there").server = Some(server);
                true
            }
            Err(error) => {
                tracing::warn!("{id}: {error}");
                false
            }
        }
    }

    /// Shuts a server down gracefully. Returns the number of its tasks that are still running
    /// afterwards.
    pub async fn stop(&mut self, id: ServerId) -> usize {
        self.servers.remove(id);
        let server = self
            .machines
            .get_mut(&id)
            .and_then(|machine| machine.server.take());
        let mut n_left = 0;
        if let Some(server) = server {
            server.shutdown().await;
            n_left = server.context().tasks.n_running();
        }
        self.network.disconnect(id);
        n_left
    }

    /// Cuts a server's power. Data that was not synced may be lost.
    pub fn crash(&mut self, id: ServerId) {
        self.servers.remove(id);
        self.network.disconnect(id);
        let machine = self
            .machines
            .get_mut(&id)
            .expect("the world has this server");
        if self.keeps_marks {
            machine.disk.write_back("synced");
        }
        machine.disk = machine.disk.after_power_loss(&mut self.random);

        let Some(server) = machine.server.take() else {
            return;
        };
        server.context().quit.cancel();
        // Stop the server's raft nodes too, so that none of them keeps ticking.
        if let Some(engine) = server.engine() {
            let nodes = engine
                .groups()
                .into_iter()
                .filter_map(|group| engine.node(&group));
            engine
                .meta()
                .into_iter()
                .chain(nodes)
                .for_each(|node| node.quit().cancel());
        }
    }

    /// Returns the server with this id, if it is running.
    pub fn server(&self, id: ServerId) -> Option<Arc<Server>> {
        self.machine(id).server.clone()
    }

    /// Returns the ids of the running servers.
    pub fn running(&self) -> Vec<ServerId> {
        self.ids
            .iter()
            .copied()
            .filter(|id| self.machine(*id).server.is_some())
            .collect()
    }

    /// Returns a server's engine.
    pub fn engine(&self, id: ServerId) -> Option<Arc<Engine>> {
        self.server(id)?.engine()
    }

    /// Returns a server's replica of a stream.
    pub fn stream(&self, id: ServerId, name: &str) -> Option<Arc<Stream>> {
        self.engine(id)?.stream(name)
    }

    /// Returns a server's replica of a consumer.
    pub fn consumer(&self, id: ServerId, stream: &str, name: &str) -> Option<Arc<Consumer>> {
        self.engine(id)?.consumer(&ConsumerKey {
            stream: stream.to_owned(),
            name: name.to_owned(),
        })
    }

    /// Returns a server that considers itself the leader of the cluster's metadata raft group.
    pub fn meta_leader(&self) -> Option<ServerId> {
        let leads = |id: &ServerId| {
            let meta = self.engine(*id).and_then(|engine| engine.meta());
            meta.is_some_and(|meta| meta.status().is_leader())
        };
        self.running().into_iter().find(leads)
    }

    /// Returns a server that considers itself the stream's leader.
    pub fn stream_leader(&self, name: &str) -> Option<ServerId> {
        let leads = |id: &ServerId| {
            self.stream(*id, name)
                .is_some_and(|stream| stream.member().leads())
        };
        self.running().into_iter().find(leads)
    }

    /// Returns a server that considers itself the consumer's leader.
    pub fn consumer_leader(&self, stream: &str, name: &str) -> Option<ServerId> {
        let leads = |id: &ServerId| {
            self.consumer(*id, stream, name)
                .is_some_and(|consumer| consumer.member().leads())
        };
        self.running().into_iter().find(leads)
    }

    /// Waits up to `limit` until `holds` returns `true`. Returns `false` on timeout.
    pub async fn until(&self, limit: Duration, holds: impl Fn(&Self) -> bool) -> bool {
        let deadline = Instant::now() + limit;
        while !holds(self) {
            if Instant::now() >= deadline {
                return false;
            }
            sleep(POLL_INTERVAL).await;
        }
        true
    }

    /// Sends a client request to the server `via`.
    pub async fn request(&self, via: ServerId, request: Request) -> Response {
        match self.server(via) {
            Some(server) => server.handle(request).await,
            None => Response::Silence,
        }
    }

    /// Sends a client request to the first running server.
    pub async fn ask(&self, request: Request) -> Response {
        match self.running().first() {
            Some(via) => self.request(*via, request).await,
            None => Response::Silence,
        }
    }

    /// Creates a stream for the subjects `<name>.>` and waits until it has a leader.
    ///
    /// # Errors
    /// Returns a description of the response if the stream was not created.
    pub async fn create_stream(&self, name: &str, replicas: u8) -> Result<(), String> {
        self.create(StreamConfig {
            name: name.to_owned(),
            subjects: vec![format!("{name}.>")],
            replicas,
            ..StreamConfig::default()
        })
        .await
    }

    /// Creates a stream.
    ///
    /// # Errors
    /// Returns a description of the response if the stream was not created.
    pub async fn create(&self, config: StreamConfig) -> Result<(), String> {
        match self.ask(Request::StreamCreate(config)).await {
            Response::Stream(_) => Ok(()),
            other => Err(format!("no stream was created: {other:?}")),
        }
    }

    /// Creates a consumer.
    ///
    /// # Errors
    /// Returns a description of the response if the consumer was not created.
    pub async fn create_consumer(
        &self,
        stream: &str,
        config: ConsumerConfig,
    ) -> Result<(), String> {
        match self
            .ask(Request::ConsumerCreate {
                stream: stream.to_owned(),
                config,
            })
            .await
        {
            Response::Consumer(_) => Ok(()),
            other => Err(format!("no consumer was created: {other:?}")),
        }
    }

    /// Publishes a message and returns its acknowledgement.
    ///
    /// # Errors
    /// Returns a description of the response if it is not an acknowledgement.
    pub async fn publish(
        &self,
        via: ServerId,
        subject: &str,
        payload: &[u8],
    ) -> Result<PubAck, String> {
        let publish = Publish {
            subject: subject.to_owned(),
            payload: payload.to_vec(),
            ..Publish::default()
        };
        match self.request(via, Request::Publish(publish)).await {
            Response::Published(ack) => Ok(ack),
            other => Err(format!("not acknowledged: {other:?}")),
        }
    }

    /// Fetches messages. Returns their sequences and the reason why the fetch ended.
    ///
    /// # Errors
    /// Returns a description of the response if it is not a fetch result.
    pub async fn fetch(
        &self,
        via: ServerId,
        stream: &str,
        consumer: &str,
        fetch: Fetch,
    ) -> Result<(Vec<u64>, FetchEnd), String> {
        let (stream, consumer) = (stream.to_owned(), consumer.to_owned());
        match self
            .request(
                via,
                Request::Fetch {
                    stream,
                    consumer,
                    fetch,
                },
            )
            .await
        {
            Response::Fetched(deliveries, end) => Ok((
                deliveries
                    .into_iter()
                    .map(|delivery| delivery.message.seq)
                    .collect(),
                end,
            )),
            other => Err(format!("nothing was fetched: {other:?}")),
        }
    }

    /// Returns the payloads in a server's own replica of a stream, in order.
    pub fn payloads(&self, id: ServerId, name: &str) -> Vec<Vec<u8>> {
        let Some(stream) = self.stream(id, name) else {
            return Vec::new();
        };
        let (mut payloads, mut from) = (Vec::new(), 0);
        while let Ok(Some(stored)) = stream.store().next(from, None) {
            from = stored.seq + 1;
            payloads.push(stored.payload.to_vec());
        }
        payloads
    }

    /// The former name of [`Self::set_node_host`].
    #[deprecated(note = "renamed to `set_node_host`")]
    pub fn host_by(host: NodeHost) {
        Self::set_node_host(host)
    }
}
