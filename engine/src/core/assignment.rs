//! Assignments, which place a stream or consumer on servers, and the plans that a server follows
//! when an assignment changes.
//!
//! A plan is an ordered list of steps, which `engine/placement.rs` executes.
//! `engine/tests/tables/plans.tsv` lists the plan for each change.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::config::{ConsumerConfig, StreamConfig};
use super::names::{ConsumerKey, GroupName, ServerId};

/// The raft group of a stream or consumer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftGroup {
    /// The group's name. A different name means that the group was recreated.
    pub name: GroupName,
    /// Servers that hold a replica.
    pub peers: Vec<ServerId>,
    /// The servers that hold the data when the group starts. Other servers join later through a
    /// raft membership change.
    pub founders: Vec<ServerId>,
    /// The desired replica set while replicas are being moved. The group's leader changes the
    /// membership to match, then reports completion to the cluster's metadata group.
    pub target: Option<Vec<ServerId>>,
    /// The group's earlier names, oldest first. A renamed group keeps its members and its log, and
    /// a server that was offline may still have the log under any of these names.
    pub predecessors: Vec<GroupName>,
    /// The single-replica group from which this group was scaled up.
    pub grown_from: Option<GroupName>,
    /// The preferred leader.
    pub preferred: Option<ServerId>,
}

impl RaftGroup {
    /// Creates a new group in which all peers start empty.
    pub fn fresh(name: GroupName, peers: Vec<ServerId>) -> Self {
        let preferred = peers.first().copied();
        Self {
            name,
            founders: peers.clone(),
            peers,
            target: None,
            predecessors: Vec::new(),
            grown_from: None,
            preferred,
        }
    }

    /// Returns `true` if `server` holds a replica.
    pub fn has(&self, server: ServerId) -> bool {
        self.peers.contains(&server)
    }

    /// Iterates over the group's names, oldest first.
    pub(crate) fn names(&self) -> impl Iterator<Item = &GroupName> {
        self.predecessors.iter().chain([&self.name])
    }

    /// Returns the servers that hold a replica once a pending move is complete. Earlier releases
    /// let an operator name a server twice.
    pub(crate) fn wanted(&self) -> Vec<ServerId> {
        let mut wanted = self.target.as_ref().unwrap_or(&self.peers).clone();
        let mut seen = BTreeSet::new();
        wanted.retain(|server| seen.insert(*server));
        wanted
    }

    /// Returns `true` if the group starts from the data of `server`, with the other peers joining
    /// later.
    pub fn is_founded_by(&self, server: ServerId) -> bool {
        self.founders == [server] && self.is_replicated()
    }

    /// Returns the name of a raft group whose log may survive only on `server`. That is this group
    /// if it has one replica, or else the single-replica group that it grew from. Acknowledged
    /// writes may exist only in that log.
    pub fn lone_log(&self, server: ServerId) -> Option<&GroupName> {
        if !self.is_replicated() {
            Some(&self.name)
        } else {
            self.grown_from
                .as_ref()
                .filter(|_| self.is_founded_by(server))
        }
    }

    /// Returns `true` if the group has more than one replica and so needs consensus.
    pub fn is_replicated(&self) -> bool {
        self.peers.len() > 1
    }
}

/// The origin of a request. It is used only to route the response, and is ignored when deciding
/// whether two assignments describe the same stream or consumer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestOrigin {
    /// The server that received the request.
    pub server: Option<ServerId>,
    /// The request's number on that server.
    pub request: u64,
}

/// The cluster's record of a stream: its configuration and the servers that host it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamAssignment {
    /// The stream's configuration.
    pub config: StreamConfig,
    /// The creation time in nanoseconds since 1970, set once by the proposer.
    pub created_ns: u64,
    /// The raft group that hosts the stream.
    pub group: RaftGroup,
    /// The request to respond to.
    pub asker: RequestOrigin,
    /// A counter of changes. Each change names the revision it is based on, so only one of two
    /// concurrent changes is applied.
    pub revision: u64,
}

/// The cluster's record of a consumer: its configuration and the servers that host it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsumerAssignment {
    /// The stream that the consumer reads.
    pub stream: String,
    /// The consumer's configuration.
    pub config: ConsumerConfig,
    /// The creation time in nanoseconds since 1970, set once by the proposer.
    pub created_ns: u64,
    /// The raft group that hosts the consumer.
    pub group: RaftGroup,
    /// The request to respond to.
    pub asker: RequestOrigin,
    /// A counter of changes. Each change names the revision it is based on, so only one of two
    /// concurrent changes is applied.
    pub revision: u64,
}

impl ConsumerAssignment {
    /// Returns the consumer's key.
    pub fn key(&self) -> ConsumerKey {
        ConsumerKey {
            stream: self.stream.clone(),
            name: self.config.name.clone(),
        }
    }
}

/// The raft group and creation time of a stream or consumer. These determine whether a server
/// starts, changes or removes its replica.
#[derive(Clone, Copy, Debug)]
pub struct Placement<'a> {
    /// The raft group of the stream or consumer.
    pub group: &'a RaftGroup,
    /// The creation time, which distinguishes streams or consumers that have the same name.
    pub created_ns: u64,
}

/// One step that a server takes to start, change or remove its replica of a stream or consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Transfer leadership, to the preferred member if there is one.
    StepDown,
    /// Stop the raft node, wait for its tasks and drop the handle. The log is kept for the
    /// successor group.
    RetireNode,
    /// Stop the raft node, wait for its tasks, drop the handle and remove the node's directory.
    DeleteNode,
    /// Stop the task that runs the stream or consumer, and wait until it has exited.
    StopSlot,
    /// Durably record that this server has stopped acting as the only replica.
    EndAlone,
    /// Stop exchanging missing messages with other replicas. Only a replicated stream needs that
    /// exchange.
    StopCatchup,
    /// Remove the old group's raft node from the engine's table of nodes.
    ClearGroupNode,
    /// Make the applied state durable, so that the log is no longer needed.
    Persist,
    /// Remove the old group's node from the engine's table, and delete its directory.
    DeleteGroup,
    /// Create the stream or consumer, and its store.
    CreateEntity,
    /// Give the stream or consumer its new assignment.
    LinkAssignment,
    /// Start the group's raft node and add it to the engine's table.
    CreateGroup,
    /// Spawn the monitor, the task that applies committed entries. The task is registered first,
    /// and unregistered if the spawn is refused.
    SpawnMonitor,
    /// Run the stream or consumer as its only replica, without a raft group.
    LeadAlone,
    /// Apply the new configuration and notify the task that applies committed entries.
    UpdateConfig,
    /// Close the stream or consumer and remove its data from this server only. Other servers keep
    /// running it.
    RemoveHere,
    /// Close the stream or consumer and remove its data, because it was deleted.
    Delete,
}

/// Returns the steps that server `me` takes when the placement of a stream or consumer changes from
/// `old` to `new`.
///
/// `exists` is `true` if the stream or consumer is running on this server.
pub fn plan(
    me: ServerId,
    old: Option<Placement<'_>>,
    new: Option<Placement<'_>>,
    exists: bool,
) -> Vec<Step> {
    let Some(new) = new else {
        return if exists {
            vec![
                Step::DeleteNode,
                Step::StopSlot,
                Step::Delete,
                Step::ClearGroupNode,
            ]
        } else {
            vec![]
        };
    };

    let is_another = old.is_some_and(|old| old.created_ns != new.created_ns);
    match (exists, new.group.has(me)) {
        (false, false) => vec![],
        (false, true) => create(me, new.group),
        (true, false) => remove_here(),
        (true, true) if is_another => {
            let mut steps = vec![
                Step::DeleteNode,
                Step::StopSlot,
                Step::Delete,
                Step::ClearGroupNode,
            ];
            steps.extend(create(me, new.group));
            steps
        }
        (true, true) => change(old.map(|old| old.group), new.group),
    }
}

fn create(me: ServerId, group: &RaftGroup) -> Vec<Step> {
    if !group.is_replicated() {
        vec![Step::CreateEntity, Step::LinkAssignment, Step::LeadAlone]
    } else if group.is_founded_by(me) {
        // The group starts from the data of the stream or consumer, so that data is opened first.
        vec![
            Step::CreateEntity,
            Step::EndAlone,
            Step::CreateGroup,
            Step::LinkAssignment,
            Step::SpawnMonitor,
        ]
    } else {
        // The store is opened at the index of the group's snapshot.
        vec![
            Step::CreateGroup,
            Step::CreateEntity,
            Step::LinkAssignment,
            Step::SpawnMonitor,
        ]
    }
}

fn remove_here() -> Vec<Step> {
    let mut steps = vec![Step::StepDown];
    steps.push(Step::DeleteNode);
    if !crate::mutant!(RemovalLeaksNewNode) {
        steps.push(Step::ClearGroupNode);
    }
    steps.extend([Step::StopSlot, Step::RemoveHere]);
    steps
}

fn change(old: Option<&RaftGroup>, new: &RaftGroup) -> Vec<Step> {
    let was_replicated = old.is_some_and(RaftGroup::is_replicated);
    let is_same = old.is_some_and(|old| old.name == new.name)
        || (crate::mutant!(ReuseNodeAfterGroupRename) && was_replicated);
    match (was_replicated, new.is_replicated()) {
        (_, true) if is_same && was_replicated => vec![Step::LinkAssignment, Step::UpdateConfig],
        (false, false) => vec![Step::LinkAssignment, Step::UpdateConfig],
        (true, true) => remap(),
        (false, true) => scale_up(),
        (true, false) => scale_down(),
    }
}

/// Returns the steps for renaming the raft group of a stream or consumer.
///
/// The raft node stops first, so that the monitor (the task that applies entries) exits without a
/// snapshot (O-3). The old monitor must have exited before the new one starts (O-1). The engine
/// drops the old node before it sets up the new group (O-10).
///
/// The stream or consumer receives its assignment before the new group starts (O-11). It receives
/// the new node before the new monitor starts (O-12).
fn remap() -> Vec<Step> {
    let mut steps = vec![Step::RetireNode];
    if !crate::mutant!(RemapSkipsMonitorWait) {
        steps.push(Step::StopSlot);
    }
    steps.push(Step::ClearGroupNode);
    steps.extend([
        Step::LinkAssignment,
        Step::CreateGroup,
        Step::LinkAssignment,
        Step::SpawnMonitor,
    ]);
    steps
}

fn scale_up() -> Vec<Step> {
    vec![
        Step::StopSlot,
        Step::EndAlone,
        Step::LinkAssignment,
        Step::CreateGroup,
        Step::LinkAssignment,
        Step::SpawnMonitor,
    ]
}

/// Returns the steps for scaling down to one replica. The monitor (the task that applies entries)
/// stops before anything that it uses (O-2). The log is deleted last, because it may be the only
/// durable copy of applied entries.
fn scale_down() -> Vec<Step> {
    let mut steps = vec![Step::RetireNode];
    if !crate::mutant!(DowngradeSkipsMonitorWait) {
        steps.push(Step::StopSlot);
    }
    steps.extend([
        Step::StopCatchup,
        Step::Persist,
        Step::DeleteGroup,
        Step::LinkAssignment,
        Step::LeadAlone,
    ]);
    steps
}

/// The former name of [`RequestOrigin`].
#[deprecated(note = "renamed to `RequestOrigin`")]
pub type Asker = RequestOrigin;

#[cfg(test)]
mod tests {
    use super::{Placement, RaftGroup, Step, plan};
    use crate::core::names::{GroupName, ServerId};

    const ME: ServerId = ServerId(1);

    fn group(name: &str, peers: &[u64]) -> RaftGroup {
        RaftGroup::fresh(
            GroupName::new(name),
            peers.iter().copied().map(ServerId).collect(),
        )
    }

    fn at(group: &RaftGroup, created_ns: u64) -> Option<Placement<'_>> {
        Some(Placement { group, created_ns })
    }

    #[test]
    fn a_new_stream_of_three_gets_its_group_before_its_monitor() {
        let new = group("g1", &[1, 2, 3]);
        let steps = plan(ME, None, at(&new, 1), false);
        assert_eq!(
            steps,
            [
                Step::CreateGroup,
                Step::CreateEntity,
                Step::LinkAssignment,
                Step::SpawnMonitor
            ]
        );
    }

    #[test]
    fn a_stream_of_one_leads_alone() {
        let new = group("g1", &[1]);
        assert_eq!(
            plan(ME, None, at(&new, 1), false),
            [Step::CreateEntity, Step::LinkAssignment, Step::LeadAlone]
        );
    }

    #[test]
    fn what_lives_elsewhere_is_left_alone() {
        let new = group("g1", &[2, 3, 4]);
        assert_eq!(plan(ME, None, at(&new, 1), false), []);
        assert_eq!(plan(ME, at(&new, 1), None, false), []);
    }

    #[test]
    fn a_remap_waits_for_the_old_monitor_before_the_new_group() {
        let (old, new) = (group("g1", &[1, 2, 3]), group("g2", &[1, 2, 3]));
        let expected = [
            Step::RetireNode,
            Step::StopSlot,
            Step::ClearGroupNode,
            Step::LinkAssignment,
            Step::CreateGroup,
            Step::LinkAssignment,
            Step::SpawnMonitor,
        ];
        assert_eq!(plan(ME, at(&old, 1), at(&new, 1), true), expected);
    }

    #[test]
    fn a_downgrade_waits_before_it_clears_what_the_monitor_uses() {
        let (old, new) = (group("g1", &[1, 2, 3]), group("g2", &[1]));
        let expected = [
            Step::RetireNode,
            Step::StopSlot,
            Step::StopCatchup,
            Step::Persist,
            Step::DeleteGroup,
            Step::LinkAssignment,
            Step::LeadAlone,
        ];
        assert_eq!(plan(ME, at(&old, 1), at(&new, 1), true), expected);
    }

    #[test]
    fn an_upgrade_stops_who_leads_alone_first() {
        let (old, new) = (group("g1", &[1]), group("g2", &[1, 2, 3]));
        assert_eq!(plan(ME, at(&old, 1), at(&new, 1), true)[0], Step::StopSlot);
    }

    #[test]
    fn a_server_that_leaves_removes_its_copy_and_node() {
        let (old, new) = (group("g1", &[1, 2, 3]), group("g1", &[2, 3, 4]));
        let expected = [
            Step::StepDown,
            Step::DeleteNode,
            Step::ClearGroupNode,
            Step::StopSlot,
            Step::RemoveHere,
        ];
        assert_eq!(plan(ME, at(&old, 1), at(&new, 1), true), expected);
    }

    #[test]
    fn a_deletion_deletes_and_a_new_one_of_the_name_replaces() {
        let (old, new) = (group("g1", &[1, 2, 3]), group("g2", &[1]));
        let deletion = [
            Step::DeleteNode,
            Step::StopSlot,
            Step::Delete,
            Step::ClearGroupNode,
        ];
        assert_eq!(plan(ME, at(&old, 1), None, true), deletion);
        let replaced = plan(ME, at(&old, 1), at(&new, 2), true);
        assert_eq!(replaced[..4], deletion);
        assert_eq!(
            replaced[4..],
            [Step::CreateEntity, Step::LinkAssignment, Step::LeadAlone]
        );
    }

    #[test]
    fn a_change_of_configuration_stops_nothing() {
        let old = group("g1", &[1, 2, 3]);
        assert_eq!(
            plan(ME, at(&old, 1), at(&old, 1), true),
            [Step::LinkAssignment, Step::UpdateConfig]
        );
    }
}
