//! Evaluates a server's health from previously gathered facts, in the order given below.
//!
//! The caller gathers the facts. It copies the assignments under the engine's lock, releases the
//! lock, and then queries each stream and consumer. The evaluation itself takes no locks.
//!
//! `/healthz` runs these checks in order. The response's `status` is `ok` for HTTP 200,
//! `unavailable` for 404 and 503, and `error` otherwise. A server also checks itself hourly and
//! reports problems as an event.
//!
//! 1. 400: the query names a stream without an account, or a consumer without a stream.
//! 2. 500: the server is not ready for connections. The option `js-server-only` stops here.
//! 3. 503: a write error has shut the engine down. `js-enabled-only` stops here.
//! 4. 503: the meta layer (the raft group for cluster metadata) has a write or apply error, or is
//!    closed, rejoining, recovering, leaderless or behind, or the server
//!    was removed. `js-meta-only` stops here.
//! 5. 404: the named stream or consumer is not on this server.
//! 6. 503: an assigned stream or consumer has a problem.
//!
//! For each stream or consumer (*entity*), health reports the first problem that applies:
//!
//! 1. The server failed to create or change the entity as the cluster decided, or it leads an
//!    entity that has had too few copies for 30 s.
//! 2. The entity is not running. A new consumer has 5 s to start; a stream being restored is not
//!    exempt.
//! 3. An entity with one replica has a write error, or no task drives it. The remaining checks
//!    apply only to replicated entities.
//! 4. The engine and the entity should hold the same raft node, but one has none or they differ.
//! 5. The node or the entity has a write error, checked in that order.
//! 6. No task applies the entity's committed entries.
//! 7. The entity is rejoining its group, or catching up to a snapshot.
//! 8. The node is closed or knows no leader.

#[cfg(test)]
mod tests;

use std::fmt;
use std::time::Duration;

use super::names::GroupName;

/// The grace period for a new consumer. During this time, the health check does not report the
/// consumer as missing.
pub const CONSUMER_GRACE: Duration = Duration::from_secs(5);

/// The options of a health request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Only check that the engine is enabled.
    pub enabled_only: bool,
    /// Only check that the server accepts connections.
    pub server_only: bool,
    /// Check the cluster's metadata group, but no streams or consumers.
    pub meta_only: bool,
    /// The account of the stream or consumer to check.
    pub account: Option<String>,
    /// If set, check only this stream.
    pub stream: Option<String>,
    /// If set, check only this consumer of the stream.
    pub consumer: Option<String>,
}

/// The state of a raft node, as seen from the engine or from a stream or consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeFacts {
    /// The node's group.
    pub group: GroupName,
    /// A number that distinguishes node instances, even of the same group.
    pub incarnation: u64,
    /// The node's write error, if any.
    pub write_error: Option<String>,
    /// `true` if the node is open and knows a leader.
    pub is_healthy: bool,
    /// The progress of a node that has lost its log, until it has caught up.
    pub rejoining: Option<String>,
}

/// The state of a stream or consumer that runs on this server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntityFacts {
    /// The raft node that the stream or consumer uses.
    pub node: Option<NodeFacts>,
    /// The write error of the stream or consumer, if any.
    pub write_error: Option<String>,
    /// `true` if the task that runs the stream or consumer is alive.
    pub is_monitored: bool,
    /// `true` if the stream has received a snapshot and is still fetching the snapshot's messages.
    pub is_catching_up: bool,
}

/// A stream or consumer that is assigned to this server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AssetFacts {
    /// The stream's name.
    pub stream: String,
    /// The consumer's name, or `None` for a stream.
    pub consumer: Option<String>,
    /// The number of replicas.
    pub n_replicas: usize,
    /// The time since the stream or consumer was created.
    pub age: Duration,
    /// The error that occurred when this server tried to start or update the stream or consumer, if
    /// any.
    pub assignment_error: Option<String>,
    /// The raft node that the engine has registered for the assigned group.
    pub node: Option<NodeFacts>,
    /// The running stream or consumer, or `None` if it is not running on this server.
    pub entity: Option<EntityFacts>,
}

/// The state of this server's replica of the meta layer, the raft group for cluster metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetaFacts {
    /// The write error of the meta layer's node or state.
    pub write_error: Option<String>,
    /// The error from applying an entry, if any.
    pub apply_error: Option<String>,
    /// `true` if the meta node is closed.
    pub is_closed: bool,
    /// `true` while the log is still being replayed.
    pub is_recovering: bool,
    /// `true` if a leader is known.
    pub has_leader: bool,
    /// `true` if this server has applied the leader's recent commits.
    pub is_current: bool,
    /// The reason why this server has no vote in the cluster, if it has none.
    pub excluded: Option<String>,
}

/// The engine on this server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EngineFacts {
    /// The engine was shut down, with the error that caused this, if any.
    Disabled(Option<String>),
    /// A standalone engine, with the state of each stream and consumer.
    Standalone(Vec<AssetFacts>),
    /// A clustered engine, with the state of its metadata group and of each stream and consumer
    /// assigned to this server.
    Clustered(MetaFacts, Vec<AssetFacts>),
}

/// The inputs of a server's health evaluation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerFacts {
    /// `true` if the server accepts connections.
    pub is_ready: bool,
    /// The state of the server's engine.
    pub engine: EngineFacts,
}

/// The component that a problem concerns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The request.
    Request,
    /// The client listener.
    Connection,
    /// The engine.
    Engine,
    /// The meta layer.
    Meta,
    /// A stream.
    Stream,
    /// A consumer.
    Consumer,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Request => "BAD_REQUEST",
            Self::Connection => "CONNECTION",
            Self::Engine | Self::Meta => "JETSTREAM",
            Self::Stream => "STREAM",
            Self::Consumer => "CONSUMER",
        })
    }
}

/// A failed health check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The affected component.
    pub subject: Subject,
    /// The affected stream, if any.
    pub stream: Option<String>,
    /// The affected consumer, if any.
    pub consumer: Option<String>,
    /// A description of the problem.
    pub error: String,
}

/// The result of a health evaluation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The HTTP status.
    pub http_status: u16,
    /// The problems found, in order of evaluation. With status 200, they are only warnings.
    pub problems: Vec<Problem>,
}

impl Report {
    fn healthy() -> Self {
        Self {
            http_status: 200,
            problems: Vec::new(),
        }
    }

    fn of(http_status: u16, subject: Subject, error: impl Into<String>) -> Self {
        let problem = Problem {
            subject,
            stream: None,
            consumer: None,
            error: error.into(),
        };
        Self {
            http_status,
            problems: vec![problem],
        }
    }

    /// Adds a warning, which does not change the status.
    pub fn warn(&mut self, warning: String) {
        self.problems.push(Problem {
            subject: Subject::Engine,
            stream: None,
            consumer: None,
            error: warning,
        });
    }

    /// Returns the status as text: `ok`, `unavailable` or `error`.
    pub fn word(&self) -> &'static str {
        match self.http_status {
            200 => "ok",
            404 | 503 => "unavailable",
            _ => "error",
        }
    }
}

/// Evaluates a server's health.
pub fn evaluate(facts: &ServerFacts, options: &Options) -> Report {
    if options.stream.is_some() && options.account.is_none() {
        return Report::of(
            400,
            Subject::Request,
            "account must be set when checking for a stream",
        );
    }
    if options.consumer.is_some() && options.stream.is_none() {
        return Report::of(
            400,
            Subject::Request,
            "stream must be set when checking for a consumer",
        );
    }

    if !facts.is_ready {
        return Report::of(500, Subject::Connection, "not ready for connections");
    }
    if options.server_only {
        return Report::healthy();
    }

    match &facts.engine {
        EngineFacts::Disabled(reason) => {
            let reason = reason
                .as_ref()
                .map(|reason| format!(": {reason}"))
                .unwrap_or_default();
            Report::of(
                503,
                Subject::Engine,
                format!("the stream engine is not enabled{reason}"),
            )
        }
        EngineFacts::Standalone(_) | EngineFacts::Clustered(..) if options.enabled_only => {
            Report::healthy()
        }
        EngineFacts::Standalone(_) if options.meta_only => Report::healthy(),
        EngineFacts::Standalone(assets) => of_assets(assets, options),
        EngineFacts::Clustered(meta, assets) => match problem_of_meta(meta) {
            Some(error) => Report::of(503, Subject::Meta, error),
            None if options.meta_only => Report::healthy(),
            None => of_assets(assets, options),
        },
    }
}

fn problem_of_meta(meta: &MetaFacts) -> Option<String> {
    if let Some(error) = &meta.write_error {
        Some(format!("meta layer write error: {error}"))
    } else if let Some(error) = &meta.apply_error {
        Some(format!("meta layer apply error: {error}"))
    } else if meta.is_closed {
        Some("the meta layer is closed".to_owned())
    } else if let Some(reason) = &meta.excluded {
        Some(format!("this server is not in the meta layer: {reason}"))
    } else if meta.is_recovering {
        Some("the meta layer is still recovering".to_owned())
    } else if !meta.has_leader {
        Some("no contact with the meta leader".to_owned())
    } else if !meta.is_current {
        Some("the meta layer is not current".to_owned())
    } else {
        None
    }
}

fn of_assets(assets: &[AssetFacts], options: &Options) -> Report {
    let is_asked = |asset: &&AssetFacts| {
        let is_of_stream = options
            .stream
            .as_ref()
            .is_none_or(|stream| asset.stream == *stream);
        is_of_stream && (options.consumer.is_none() || asset.consumer == options.consumer)
    };
    let asked: Vec<&AssetFacts> = assets.iter().filter(is_asked).collect();

    if let (Some(stream), true) = (&options.stream, asked.is_empty()) {
        let (subject, name) = match &options.consumer {
            Some(consumer) => (
                Subject::Consumer,
                format!("consumer '{stream} > {consumer}'"),
            ),
            None => (Subject::Stream, format!("stream '{stream}'")),
        };
        return Report::of(404, subject, format!("{name} not found"));
    }

    let problems: Vec<Problem> = asked.into_iter().filter_map(problem_of_asset).collect();
    Report {
        http_status: if problems.is_empty() { 200 } else { 503 },
        problems,
    }
}

fn problem_of_asset(asset: &AssetFacts) -> Option<Problem> {
    let error = error_of_asset(asset)?;
    let subject = if asset.consumer.is_some() {
        Subject::Consumer
    } else {
        Subject::Stream
    };
    Some(Problem {
        subject,
        stream: Some(asset.stream.clone()),
        consumer: asset.consumer.clone(),
        error,
    })
}

fn error_of_asset(asset: &AssetFacts) -> Option<String> {
    if let Some(error) = &asset.assignment_error {
        return Some(format!("assignment error: {error}"));
    }
    let Some(entity) = &asset.entity else {
        let is_tolerated = asset.consumer.is_some() && asset.age < CONSUMER_GRACE;
        return (!is_tolerated).then(|| "not found".to_owned());
    };

    // A single replica has no raft node, but its disk can still fail (G-11).
    if asset.n_replicas <= 1 && crate::mutant!(HealthHidesSingleReplicaError) {
        return None;
    }
    let not_running = || (!entity.is_monitored).then(|| "monitor not running".to_owned());
    if asset.n_replicas <= 1 {
        return error_of_write(entity).or_else(not_running);
    }

    let Some(group_node) = &asset.node else {
        return Some("group node missing".to_owned());
    };
    let Some(node) = &entity.node else {
        return Some("has no node".to_owned());
    };
    if group_node.group != node.group || group_node.incarnation != node.incarnation {
        return Some(format!(
            "node skew: runs on {}, assigned to {}",
            node.group, group_node.group
        ));
    }

    let error_of_node = node
        .write_error
        .as_ref()
        .map(|error| format!("node write error: {error}"));
    let catching_up = || entity.is_catching_up.then(|| "catching up".to_owned());
    let unhealthy = || (!node.is_healthy).then(|| "group node unhealthy".to_owned());
    error_of_node
        .or_else(|| error_of_write(entity))
        .or_else(not_running)
        .or_else(|| node.rejoining.clone())
        .or_else(catching_up)
        .or_else(unhealthy)
}

fn error_of_write(entity: &EntityFacts) -> Option<String> {
    entity
        .write_error
        .as_ref()
        .map(|error| format!("write error: {error}"))
}
