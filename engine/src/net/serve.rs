//! Runs a server with its sockets, and defines the order of startup and shutdown.

use std::future::Future;
use std::io;
use std::sync::Arc;

use interlock_sync::net::TcpListener;
use interlock_sync::select;
use interlock_sync::task::{self, JoinHandle};
use interlock_sync::time::{Duration, timeout};
use interlock_sync::token::CancellationToken;
use thiserror::Error;

use super::clients::{ClientLimits, Clients};
use super::config::Config;
use super::peers::{PeerLimits, PeerOptions, Peers};
use super::{Counters, Host, http};

/// The time that client connections get to close after the backend has shut down.
const CLIENTS_LIMIT: Duration = Duration::from_secs(8);

/// The reason why a server failed to start.
#[derive(Debug, Error)]
pub enum ServeError {
    /// An address is in use or does not belong to this machine.
    #[error("failed to listen on {address} (`listen.{key}`): {error}")]
    Listen {
        /// The key in the configuration.
        key: &'static str,
        /// The address that could not be bound.
        address: String,
        /// The underlying I/O error.
        error: io::Error,
    },
    /// The backend behind the sockets failed to start.
    #[error("failed to start: {0}")]
    Host(String),
}

/// The listeners for clients, peers and HTTP.
struct Listeners {
    clients: TcpListener,
    peers: TcpListener,
    http: TcpListener,
}

impl Listeners {
    async fn bind(config: &Config) -> Result<Self, ServeError> {
        Ok(Self {
            clients: bind("clients", &config.listen.clients).await?,
            peers: bind("peers", &config.listen.peers).await?,
            http: bind("http", &config.listen.http).await?,
        })
    }
}

async fn bind(key: &'static str, address: &str) -> Result<TcpListener, ServeError> {
    let refused = |error| ServeError::Listen {
        key,
        address: address.to_owned(),
        error,
    };
    TcpListener::bind(address).await.map_err(refused)
}

/// Runs a server until `quit` is cancelled. `make_host` starts the backend on top of the peer
/// transport.
///
/// # Errors
/// Fails if an address cannot be bound or the host does not start.
pub async fn serve<H: Host, F>(
    config: &Config,
    make_host: impl FnOnce(Arc<Peers>) -> F,
    quit: CancellationToken,
) -> Result<(), ServeError>
where
    F: Future<Output = Result<Arc<H>, String>>,
{
    let counters = Counters::default();
    let peers = Peers::new(peer_options(config), counters.clone());
    let host = make_host(peers.clone()).await.map_err(ServeError::Host)?;

    let peers_quit = CancellationToken::new();
    let started = start(config, &peers, &host, &counters, [&quit, &peers_quit]).await;
    if started.is_ok() {
        until(&quit, host.leader_is_known()).await;
        if !quit.is_cancelled() {
            tracing::info!("ready: the cluster has a leader");
        }
        quit.cancelled().await;
        tracing::info!("shutting down");
    }

    quit.cancel();
    // Shut down the backend first. That completes the waiting requests, so the connections can
    // still write the responses. It needs its peers to hand its leaderships over.
    host.shutdown().await;
    peers_quit.cancel();
    peers.wait().await;
    started?.wait().await;
    Ok(())
}

/// The running client listener and HTTP server.
struct Started {
    clients: Clients,
    pages: JoinHandle<io::Result<()>>,
}

impl Started {
    async fn wait(mut self) {
        if timeout(CLIENTS_LIMIT, self.clients.wait()).await.is_err() {
            tracing::warn!("shutdown: connections of clients are left behind");
        }
        match timeout(CLIENTS_LIMIT, &mut self.pages).await {
            Ok(Ok(Ok(()))) => {}
            // A slow reader of a page is left behind like a client, and must not delay the exit.
            Err(_) => drop(self.pages),
            Ok(Ok(Err(error))) => tracing::warn!("the pages ended early: {error}"),
            Ok(Err(error)) => tracing::warn!("the pages ended early: {error}"),
        }
    }
}

/// Binds the listeners and starts serving. The caller must not wait for a leader before this call,
/// because election votes arrive through the listeners (O-36).
async fn start<H: Host>(
    config: &Config,
    peers: &Arc<Peers>,
    host: &Arc<H>,
    counters: &Counters,
    [quit, peers_quit]: [&CancellationToken; 2],
) -> Result<Started, ServeError> {
    if crate::mutant!(AwaitLeaderBeforeListening) {
        until(quit, host.leader_is_known()).await;
    }

    let Listeners {
        clients: for_clients,
        peers: for_peers,
        http: for_http,
    } = Listeners::bind(config).await?;
    peers.start(for_peers, host, peers_quit);

    let limits = client_limits(config);
    let clients = Clients::new(
        config.cluster.clone(),
        config.id(),
        limits,
        counters.clone(),
        quit.clone(),
    );
    clients.start(for_clients, host);
    let pages = task::spawn(http::serve(
        for_http,
        host.clone(),
        counters.clone(),
        quit.clone(),
    ));

    let listen = &config.listen;
    tracing::info!(
        "listening: clients {} · peers {} · http {}",
        listen.clients,
        listen.peers,
        listen.http
    );
    Ok(Started { clients, pages })
}

/// Waits until `future` completes or `quit` is cancelled.
pub(super) async fn until(quit: &CancellationToken, future: impl Future<Output = ()>) {
    select! {
        biased;
        () = quit.cancelled() => {}
        () = future => {}
    }
}

fn peer_options(config: &Config) -> PeerOptions {
    let limits = PeerLimits {
        queue_frames: config.limits.peer_queue_frames,
        queue_bytes: config.limits.peer_queue_bytes,
        ..PeerLimits::default()
    };
    PeerOptions {
        cluster: config.cluster.clone(),
        me: config.id(),
        addresses: config.others(),
        limits,
    }
}

fn client_limits(config: &Config) -> ClientLimits {
    ClientLimits {
        n_connections: config.limits.clients,
        n_in_flight: config.limits.in_flight,
        ..ClientLimits::default()
    }
}
