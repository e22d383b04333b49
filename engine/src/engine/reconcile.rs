//! Compares what is configured with what runs, corrects a difference, and reports one that lasts.

use std::sync::Arc;

use interlock_sync::time::{Duration, Instant};

use super::{AssetKey, Engine};
use crate::core::assignment::{RaftGroup, StreamAssignment};
use crate::core::meta::MetaChange;
use crate::core::names::{ServerId, list_servers};
use crate::member::Member;
use crate::stream::Stream;

/// The time from which a difference is reported.
const LASTING: Duration = Duration::from_secs(30);

/// A difference between the wanted and the actual replicas of a stream or consumer.
#[derive(Clone)]
pub(super) enum Difference {
    /// Fewer servers have a whole copy than are configured.
    TooFew { n_copies: usize, n_wanted: usize },
    /// There are enough copies, but not yet on exactly these servers.
    Moving(Vec<ServerId>),
}

impl std::fmt::Display for Difference {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::TooFew { n_copies, n_wanted } => {
                write!(f, "has {n_copies} of its {n_wanted} replicas")
            }
            Self::Moving(servers) => write!(f, "is still moving to {}", list_servers(servers)),
        }
    }
}

impl Engine {
    /// Does one round for the streams and consumers that this server leads.
    pub(super) async fn reconcile(self: &Arc<Self>) {
        let mut found = Vec::new();
        for stream in self.streams() {
            let Some(assignment) = self.stream_assignment(stream.name()) else {
                continue;
            };
            let n_wanted = usize::from(assignment.config.replicas);
            found.extend(
                difference(stream.member(), &assignment.group, n_wanted)
                    .map(|own| (AssetKey::Stream(stream.name().to_owned()), own)),
            );
            for consumer in stream.consumers() {
                let group = consumer.member().group();
                found.extend(
                    difference(consumer.member(), &group, group.wanted().len())
                        .map(|own| (AssetKey::Consumer(consumer.key().clone()), own)),
                );
            }

            if assignment.group.wanted().len() != n_wanted && stream.member().leads() {
                self.propose_resize(assignment).await;
            } else if !assignment.group.is_replicated() && assignment.config != stream.config() {
                self.reconfigure(&stream).await;
            }
        }

        let differences = &mut self.state.write().differences;
        let earlier = std::mem::take(differences);
        for (asset, own) in found {
            let since = earlier
                .get(&asset)
                .map_or_else(Instant::now, |known| known.0);
            differences.insert(asset, (since, own));
        }
    }

    /// Gives an unreplicated stream the configuration that its last monitor did not get to.
    async fn reconfigure(&self, stream: &Arc<Stream>) {
        // Without the lock, this could undo a newer configuration.
        let _one_at_a_time = self.placing.lock().await;
        if let Some(assignment) = self.stream_assignment(stream.name())
            && assignment.created_ns == stream.created_ns()
            && !self.is_recovering()
        {
            stream.update_config(&assignment).await;
        }
    }

    /// Proposes as many replicas as are configured. The proposal is rejected if `old` is outdated.
    async fn propose_resize(self: &Arc<Self>, old: StreamAssignment) {
        if crate::failpoint::regressed!(UpdateIgnoresTarget) {
            return;
        }
        if let Some(group) = self.resized_group(&old.group, &old.config, Some(self.me())) {
            let (name, n_wanted) = (&old.config.name, old.config.replicas);
            tracing::warn!("stream {name} gets the {n_wanted} replicas that it is configured with");
            self.propose_change(MetaChange::UpdateStream(StreamAssignment { group, ..old }))
                .await;
        }
    }

    /// Describes a lasting lack of copies, which fails the health check.
    pub(super) fn lack_of_copies(&self, asset: &AssetKey) -> Option<String> {
        let (since, own) = self.state.read().differences.get(asset)?.clone();
        (matches!(own, Difference::TooFew { .. }) && since.elapsed() >= LASTING)
            .then(|| own.to_string())
    }

    /// Describes the lasting moves, which are warnings of the health check.
    pub(crate) fn lasting_moves(&self) -> Vec<String> {
        let all = self.state.read().differences.clone().into_iter();
        all.filter(|(_, (since, own))| {
            matches!(own, Difference::Moving(_)) && since.elapsed() >= LASTING
        })
        .map(|(asset, (_, own))| format!("{asset} {own}"))
        .collect()
    }
}

/// Returns the difference that a leader sees. A member has a whole copy once it votes.
fn difference(member: &Member, group: &RaftGroup, n_wanted: usize) -> Option<Difference> {
    let n_copies = member.node().map_or(1, |node| node.status().voters.len());
    if !member.leads() {
        None
    } else if n_copies < n_wanted {
        Some(Difference::TooFew { n_copies, n_wanted })
    } else {
        group.target.clone().map(Difference::Moving)
    }
}
