//! The `cluster` command, which runs servers as child processes on this machine.

mod child;
mod layout;

use std::time::Duration;

use anyhow::Context;
use interlock_engine::client::{Client, ClientOptions};
use interlock_sync::net::ShutdownSignals;
use interlock_sync::select;
use interlock_sync::task::Tracker;
use interlock_sync::time::{Instant, sleep};
use interlock_sync::token::CancellationToken;

use crate::args::ClusterArgs;
use crate::pages;

pub(crate) use child::Supervision;
pub(crate) use layout::{Node, lay_out};

/// The interval between checks for a cluster leader.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The time after which waiting for a leader is given up.
const LEADER_LIMIT: Duration = Duration::from_secs(60);

/// A set of supervised server processes.
pub(crate) struct Cluster {
    pub(crate) nodes: Vec<Node>,
    quit: CancellationToken,
    tasks: Tracker,
}

impl Cluster {
    /// Starts a child process for each node.
    pub(crate) fn start(nodes: Vec<Node>, supervision: &Supervision) -> Self {
        let cluster = Self {
            nodes,
            quit: CancellationToken::new(),
            tasks: Tracker::default(),
        };
        for node in &cluster.nodes {
            let supervised =
                child::supervise(node.clone(), supervision.clone(), cluster.quit.clone());
            let is_started = cluster.tasks.spawn(supervised);
            debug_assert!(
                is_started,
                "nobody closes the tracker before the cluster is stopped"
            );
        }
        cluster
    }

    /// Returns a client that can connect to any of the nodes.
    pub(crate) fn client(&self, timeout: Duration) -> Client {
        let addresses = self.nodes.iter().map(|node| node.clients.clone()).collect();
        Client::new(ClientOptions {
            timeout,
            ..ClientOptions::new(addresses)
        })
    }

    /// Waits until requests that need a leader are answered.
    pub(crate) async fn wait_for_leader(&self) -> anyhow::Result<Duration> {
        let begun = Instant::now();
        let client = self.client(Duration::from_secs(1));
        while begun.elapsed() < LEADER_LIMIT {
            if let Ok(_names) = client.stream_names().await {
                return Ok(begun.elapsed());
            }
            sleep(POLL_INTERVAL).await;
        }
        anyhow::bail!("no leader within {} s", LEADER_LIMIT.as_secs())
    }

    /// Stops all child processes, gracefully if possible.
    pub(crate) async fn stop(self) {
        self.quit.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }
}

/// Runs a cluster until the process receives a termination signal.
pub(crate) async fn run(args: &ClusterArgs, log: &str) -> anyhow::Result<()> {
    let mut signals = ShutdownSignals::take().context("failed to take signals")?;
    let nodes = lay_out(args.nodes, &args.dir, args.port, args.quick)?;
    for node in &nodes {
        println!(
            "s{} clients {} · peers {} · http {}",
            node.number, node.clients, node.peers, node.http
        );
    }

    let supervision = Supervision {
        log: log.to_owned(),
        restarts: args.restart,
        prints_events: true,
    };
    let cluster = Cluster::start(nodes, &supervision);

    select! {
        biased;
        () = signals.next() => {}
        outcome = announce(&cluster) => {
            if let Err(error) = outcome {
                println!("{error}; see the logs");
            }
            signals.next().await;
        }
    }

    println!("stopping");
    let quick = async {
        signals.next().await;
        println!("leaving at once");
    };
    select! {
        biased;
        () = cluster.stop() => {}
        () = quick => {}
    }
    Ok(())
}

async fn announce(cluster: &Cluster) -> anyhow::Result<()> {
    let waited = cluster.wait_for_leader().await?;
    let servers: Vec<&str> = cluster
        .nodes
        .iter()
        .map(|node| node.clients.as_str())
        .collect();
    let leader = leader_of(cluster)
        .await
        .unwrap_or_else(|| "not known".to_owned());
    println!(
        "ready after {:.1} s; leader of the meta layer: {leader}",
        waited.as_secs_f64()
    );
    println!("clients: --servers {}", servers.join(","));
    println!("Ctrl-C stops all");
    Ok(())
}

/// Returns the leader of the cluster's metadata raft group, as reported by the first server that
/// knows one.
async fn leader_of(cluster: &Cluster) -> Option<String> {
    for node in &cluster.nodes {
        let Ok(text) = pages::get(&node.http, "/varz").await else {
            continue;
        };
        let Ok(varz) = serde_json::from_str::<serde_json::Value>(&text) else {
            continue;
        };
        if let Some(leader) = varz["jetstream"]["meta"]["leader"]
            .as_str()
            .filter(|leader| !leader.is_empty())
        {
            return Some(leader.to_owned());
        }
    }
    None
}
