//! The frame with which a server introduces itself to a peer, after the handshake and with each
//! ping.
//!
//! The handshake of protocol version 1 has no room for more fields. An introduction therefore
//! travels as a proposal for a reserved group, which earlier releases drop.

use serde::{Deserialize, Serialize};

use crate::core::names::{GroupName, ServerId};
use crate::core::roster::{Roster, Standing};
use crate::peer::PeerFrame;

/// The reserved group. The names of real groups have no dot.
const GROUP: &str = "server.introduction";

/// The facts about a server that its cluster has recorded.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Introduction {
    cluster_id: Option<u64>,
    /// The address with which the server was added. It lets a peer that missed the addition reply.
    pub(super) address: Option<String>,
    /// `true` if the server takes the frames of `wire/extension.rs`. Earlier releases
    /// neither send nor read this.
    pub(super) takes_extensions: bool,
}

impl Introduction {
    pub(super) fn new(me: ServerId, roster: &Roster) -> Self {
        let listed = roster.servers.get(&me);
        Self {
            cluster_id: roster.cluster_id,
            address: listed.and_then(|listed| listed.address.clone()),
            takes_extensions: true,
        }
    }

    /// Returns the introduction in a frame, if it is one.
    pub(super) fn of(frame: &PeerFrame) -> Option<Self> {
        match frame {
            PeerFrame::Proposal { group, data } if group.as_str() == GROUP => {
                // The added zero stands for a missing `takes_extensions`.
                postcard::from_bytes(&[data, &[0][..]].concat()).ok()
            }
            _ => None,
        }
    }

    pub(super) fn frame(&self) -> PeerFrame {
        let data = postcard::to_vec(self);
        PeerFrame::Proposal {
            group: GroupName::new(GROUP),
            data: data.expect("a number and a text can be encoded").into(),
        }
    }

    /// Returns the reason to refuse the server `from`, if there is one.
    pub(super) fn refusal(&self, from: ServerId, roster: &Roster) -> Option<String> {
        match (self.cluster_id, roster.cluster_id) {
            (Some(theirs), Some(ours)) if theirs != ours => Some(format!(
                "{from} belongs to another cluster of the same name (id {theirs:x}, not {ours:x}); \
                 check `data` and `[peers]`"
            )),
            _ if roster.standing(from) == Standing::Removed => Some(format!(
                "{from} was removed from the cluster; stop it, or run `interlock-engine server add {} HOST:PORT`",
                from.0
            )),
            _ => None,
        }
    }
}

/// Returns the reason to refuse a server whose address is unknown.
pub(super) fn not_a_member(from: ServerId) -> String {
    format!(
        "{from} is not a member of the cluster; run `interlock-engine server add {} HOST:PORT`",
        from.0
    )
}
