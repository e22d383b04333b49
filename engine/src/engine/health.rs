//! Gathers the facts for the health evaluation. The engine's lock is released before a stream or
//! consumer is queried.

use std::time::Duration;

use super::{AssetKey, Engine};
use crate::core::assignment::RaftGroup;
use crate::core::health::{AssetFacts, EngineFacts, EntityFacts, MetaFacts, NodeFacts};
use crate::core::roster::Standing;
use crate::member::Member;
use crate::raft::Node;
use crate::stream::Stream;

/// A stream or consumer that is assigned to this server, copied out of the assignments.
struct Assigned {
    asset: AssetKey,
    stream: String,
    consumer: Option<String>,
    group: RaftGroup,
    created_ns: u64,
}

impl Engine {
    /// Returns the engine's facts for the health evaluation.
    pub fn health_facts(&self) -> EngineFacts {
        let assets = self
            .assigned_here()
            .iter()
            .map(|assigned| self.asset_facts(assigned))
            .collect();
        if self.context.settings.is_clustered() {
            EngineFacts::Clustered(self.meta_facts(), assets)
        } else {
            EngineFacts::Standalone(assets)
        }
    }

    fn meta_facts(&self) -> MetaFacts {
        let Some(node) = self.meta() else {
            return MetaFacts {
                is_closed: true,
                ..MetaFacts::default()
            };
        };
        let status = node.status();
        MetaFacts {
            write_error: node.write_error().map(|error| error.report()),
            apply_error: self.meta_error().map(|error| error.report()),
            is_closed: node.is_closed(),
            is_recovering: self.is_recovering(),
            has_leader: status.leader.is_some(),
            is_current: status.current,
            excluded: match self.roster().standing(self.me()) {
                Standing::Removed => Some("it was removed from the cluster".to_owned()),
                _ => status.rejoining.map(|stage| stage.to_string()),
            },
        }
    }

    /// Returns the streams and consumers assigned to this server. Streams are sorted by name, and
    /// each is followed by its consumers.
    fn assigned_here(&self) -> Vec<Assigned> {
        let me = self.me();
        let state = self.state.read();

        let mut assets = Vec::new();
        for stream in state.assignments.streams() {
            let name = &stream.assignment.config.name;
            if stream.assignment.group.has(me) {
                assets.push(Assigned {
                    asset: AssetKey::Stream(name.clone()),
                    stream: name.clone(),
                    consumer: None,
                    group: stream.assignment.group.clone(),
                    created_ns: stream.assignment.created_ns,
                });
            }
            for consumer in stream
                .consumers
                .values()
                .filter(|consumer| consumer.group.has(me))
            {
                assets.push(Assigned {
                    asset: AssetKey::Consumer(consumer.key()),
                    stream: name.clone(),
                    consumer: Some(consumer.config.name.clone()),
                    group: consumer.group.clone(),
                    created_ns: consumer.created_ns,
                });
            }
        }
        assets
    }

    fn asset_facts(&self, assigned: &Assigned) -> AssetFacts {
        let entity = match &assigned.asset {
            AssetKey::Stream(name) => {
                let stream = self.stream(name);
                #[cfg(feature = "mutation")]
                if stream.is_none() && crate::mutant!(HealthLeaksEngineLock) {
                    std::mem::forget(self.state.read());
                }
                stream.map(|stream| stream_facts(&stream))
            }
            #[cfg(feature = "mutation")]
            AssetKey::Consumer(key) if crate::mutant!(HealthHoldsConsumerMapGuard) => {
                self.stream(&key.stream).and_then(|stream| {
                    stream.with_consumer(&key.name, |consumer| EntityFacts {
                        is_catching_up: consumer.info().n_pending > u64::from(u32::MAX),
                        ..entity_facts(consumer.member())
                    })
                })
            }
            AssetKey::Consumer(key) => self
                .consumer(key)
                .map(|consumer| entity_facts(consumer.member())),
        };

        let age_ns = self
            .context
            .clock
            .now_ns()
            .saturating_sub(assigned.created_ns);
        AssetFacts {
            stream: assigned.stream.clone(),
            consumer: assigned.consumer.clone(),
            n_replicas: assigned.group.peers.len(),
            age: Duration::from_nanos(age_ns),
            assignment_error: self
                .assignment_error(&assigned.asset)
                .or_else(|| self.lack_of_copies(&assigned.asset)),
            node: self
                .node(&assigned.group.name)
                .map(|node| node_facts(&node)),
            entity,
        }
    }
}

fn stream_facts(stream: &Stream) -> EntityFacts {
    let facts = entity_facts(stream.member());
    let of_staging = || {
        Some(format!(
            "staged batches: {}",
            stream.staging_error()?.report()
        ))
    };
    EntityFacts {
        is_catching_up: stream.is_catching_up(),
        write_error: facts.write_error.or_else(of_staging),
        ..facts
    }
}

fn entity_facts(member: &Member) -> EntityFacts {
    let (node, status) = (member.node(), member.slot.status());
    // The task of an unreplicated stream or consumer may not have started when the create request
    // is answered. It is already registered by then, so count it as running.
    let is_monitored = status.running || (node.is_none() && status.count > 0);
    EntityFacts {
        node: node.map(|node| node_facts(&node)),
        write_error: member.write_error.get().map(|error| error.report()),
        is_monitored,
        is_catching_up: false,
    }
}

fn node_facts(node: &Node) -> NodeFacts {
    let status = node.status();
    NodeFacts {
        group: node.group().clone(),
        incarnation: node.incarnation(),
        write_error: node.write_error().map(|error| error.report()),
        is_healthy: !node.is_closed() && status.leader.is_some(),
        rejoining: status.rejoining.map(|stage| stage.to_string()),
    }
}
