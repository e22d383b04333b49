//! Connects the engine's [`Server`] to the sockets and monitoring endpoints, and runs it in a
//! process.

mod counted_disk;
mod stats;

use std::collections::BTreeMap;
use std::sync::Arc;

use interlock_sync::time::Duration;
use interlock_sync::token::CancellationToken;
use prometheus_client::registry::Registry;
use serde_json::{Map, Value};

use super::Host;
use super::config::{self, Config};
use super::peers::Peers;
use super::serve::{self, ServeError};
use crate::api::{Request, Response};
use crate::core::health;
use crate::core::names::ServerId;
use crate::disk::StandardVfs;
use crate::folder::{self, FolderError, FolderLock, Identity};
use crate::heartbeat;
use crate::peer::PeerFrame;
use crate::raft;
use crate::server::Server;
use crate::settings::Settings;

pub use counted_disk::{CountedVfs, DiskCounters};

/// The number of times per `peer_silence_ms` that the server checks for silent peers. More checks
/// detect a dead peer sooner.
const SCANS_PER_SILENCE: u32 = 6;

/// A server together with its disk counters.
struct Served {
    server: Arc<Server>,
    disk: DiskCounters,
}

/// Runs a server with this configuration until `quit` is cancelled.
///
/// # Errors
/// Fails if the data directory is in use or belongs to another server, if an address cannot be
/// bound, or if the data on disk cannot be recovered.
pub async fn serve(config: &Config, quit: CancellationToken) -> Result<(), ServeError> {
    let _lock = claim(config).map_err(|error| ServeError::Host(error.to_string()))?;
    let settings = settings(config);
    let make = |peers: Arc<Peers>| async move {
        let (volume, disk) = CountedVfs::of_server(&settings.folder);
        let server = Server::start(settings, volume, peers).await;
        let server = server.map_err(|error| error.to_string())?;
        Ok(Arc::new(Served { server, disk }))
    };
    serve::serve(config, make, quit).await
}

/// Locks the data directory and checks that it belongs to this server.
fn claim(config: &Config) -> Result<FolderLock, FolderError> {
    let identity = Identity::new(&config.cluster, config.id(), config.servers().len());
    let lock = FolderLock::create(&config.data)?;
    folder::claim(&StandardVfs, &config.data, &identity)?;
    lock.distrust_if_copied()?;
    Ok(lock)
}

fn settings(config: &Config) -> Settings {
    let mut settings = Settings::new(config.id(), config.servers(), config.data.clone());
    let timing = &config.timing;
    settings.timing = raft::Timing {
        tick: timing.tick(),
        heartbeat_ticks: timing.ticks(timing.heartbeat_ms),
        election_ticks: timing.ticks(timing.election_min_ms)..timing.ticks(timing.election_max_ms),
        ..raft::Timing::default()
    };
    settings.heartbeats = heartbeats(timing);
    settings.block_bytes = config.store.block_bytes;
    settings.sync_always = config.store.sync_always;
    settings.answers_failed_writes = config.store.answer_failed_writes;
    settings
}

fn heartbeats(timing: &config::Timing) -> heartbeat::Timing {
    let silence = Duration::from_millis(timing.peer_silence_ms);
    heartbeat::Timing {
        heartbeat: Duration::from_millis(timing.peer_heartbeat_ms),
        scan: silence / SCANS_PER_SILENCE,
        silence,
        election: silence,
        ..heartbeat::Timing::default()
    }
}

impl Host for Served {
    fn deliver(&self, from: ServerId, frame: PeerFrame) {
        self.server.deliver(from, frame);
    }

    fn lose(&self, peer: ServerId) {
        self.server.on_disconnect(peer);
    }

    async fn handle(self: Arc<Self>, request: Request) -> Response {
        self.server.handle(request).await
    }

    fn server(&self) -> Option<Arc<Server>> {
        Some(self.server.clone())
    }

    async fn health(&self, options: &health::Options) -> health::Report {
        self.server.health(options)
    }

    fn varz(&self) -> Map<String, Value> {
        stats::of_server(&self.server)
    }

    fn jsz(&self, options: &BTreeMap<String, String>) -> Value {
        stats::of_engine(&self.server, options)
    }

    fn register(self: Arc<Self>, registry: &mut Registry) {
        self.disk.register(registry);
        registry.register_collector(Box::new(stats::ServerCollector(self.server.clone())));
    }

    async fn leader_is_known(&self) {
        let meta = self.server.engine().and_then(|engine| engine.meta());
        // A standalone server needs no leader.
        let Some(meta) = meta else { return };
        let mut status = meta.watch();
        // An error means that the node has stopped, so there is nothing to wait for.
        let _ended = status.wait_for(|status| status.leader.is_some()).await;
    }

    async fn shutdown(&self) {
        self.server.hand_over().await;
        self.server.shutdown().await;
    }
}
