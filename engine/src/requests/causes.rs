//! Finds out why no server takes a request, for the description of error 10008.

use super::Route;
use crate::core::api_error::ApiError;
use crate::core::assignment::RaftGroup;
use crate::core::names::{ServerId, list_servers};
use crate::core::roster::Standing;
use crate::engine::{AssetKey, Engine};
use crate::raft::Node;

impl Engine {
    /// Returns the error of a server that takes no request any more.
    pub(super) fn retirement(&self) -> Option<ApiError> {
        let me = self.me();
        let cause = match self.with_assignments(|all| all.roster().standing(me)) {
            _ if self.is_stopping() => "is shutting down",
            Standing::Removed => "was removed from the cluster",
            _ => return None,
        };
        Some(ApiError::unavailable_here(format!("{me} {cause}")))
    }

    /// Returns the error for a request that found no leader in time.
    pub(super) fn unavailability(&self, route: &Route) -> ApiError {
        let asset = route.asset();
        if let Some(failure) = asset
            .as_ref()
            .and_then(|own| self.failure_of_only_replica(own))
        {
            return failure;
        }
        if let Some(silent) = self.missing_majority(&self.servers()) {
            let cause = format!("{} is cut off from {silent}, or they are down", self.me());
            return ApiError::unavailable_here(cause);
        }

        let cause = match asset.and_then(|own| Some((self.group_of(&own)?, own))) {
            Some((group, own)) => format!(
                "{own} {}",
                self.state_of(&group.peers, self.node(&group.name))
            ),
            None => format!(
                "the meta layer {}",
                self.state_of(&self.servers(), self.meta())
            ),
        };
        ApiError::UNAVAILABLE.because(cause)
    }

    /// Returns the error that declines a request for a replica that does not run here.
    pub(super) fn absence(&self, asset: &AssetKey) -> ApiError {
        self.failure_of_only_replica(asset)
            .unwrap_or(ApiError::NOT_LEADER)
    }

    fn failure_of_only_replica(&self, asset: &AssetKey) -> Option<ApiError> {
        let me = self.me();
        // Clients are not told where the data directory is.
        let folder = self.context().settings.folder.join("");
        let error = self
            .assignment_error(asset)?
            .replace(&*folder.to_string_lossy(), "");
        (self.group_of(asset)?.peers == [me]).then(|| {
            ApiError::UNAVAILABLE.because(format!(
                "the only replica of {asset} does not run on {me}: {error}"
            ))
        })
    }

    fn state_of(&self, members: &[ServerId], node: Option<Node>) -> String {
        if let Some(silent) = self.missing_majority(members) {
            return format!("has too few replicas without {silent}; start or reconnect them");
        }
        let status = node.map(|own| own.status()).unwrap_or_default();
        match (status.rejoining, status.leader) {
            (Some(stage), _) => format!("waits on {}: {stage}", self.me()),
            (None, Some(leader)) if self.is_in_reach(leader) => {
                format!("is led by {leader}, which is overloaded or hands over")
            }
            (None, _) => format!(
                "has no leader yet; if that lasts, see /healthz of {}",
                list_servers(members)
            ),
        }
    }

    /// Lists the members that are out of reach, if the others are no majority.
    fn missing_majority(&self, members: &[ServerId]) -> Option<String> {
        let mut silent = members.to_vec();
        silent.retain(|server| !self.is_in_reach(*server));
        (2 * silent.len() >= members.len()).then(|| list_servers(&silent))
    }

    pub(super) fn is_in_reach(&self, server: ServerId) -> bool {
        server == self.me() || self.context().network.is_reachable(server)
    }

    pub(super) fn group_of(&self, asset: &AssetKey) -> Option<RaftGroup> {
        match asset {
            AssetKey::Stream(name) => Some(self.stream_assignment(name)?.group),
            AssetKey::Consumer(key) => Some(self.consumer_assignment(key)?.group),
        }
    }
}
