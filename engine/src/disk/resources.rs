//! The engine's view of the file descriptors and the disk space that are left.

use crate::core::names::ServerId;

/// The free space of a server's volume. The numbers are sent to other servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Space {
    /// There is plenty, or the amount is unknown.
    Ample = 0,
    /// Logs and stores give back what they can at once.
    Low = 1,
    /// Little more than the reserve is left.
    Full = 2,
}

impl Space {
    pub(crate) fn from_number(number: u64) -> Self {
        match number {
            1 => Self::Low,
            2 => Self::Full,
            _ => Self::Ample,
        }
    }
}

/// The resources of a server process. Only [`Self::descriptor_shortage`] makes system calls.
pub(crate) trait Resources: Send + Sync {
    /// Returns the limit on open files if it is nearly reached.
    fn descriptor_shortage(&self) -> Option<u64>;
    /// Returns this server's free space.
    fn space(&self) -> Space;
    /// Books space for a write that is about to happen. Returns `false` if there is too little.
    fn book(&self, n_bytes: u64) -> bool;
    /// Records the free space that another server has reported.
    fn set_space_of(&self, peer: ServerId, space: Space);
    /// Returns the other servers whose latest report was not [`Space::Ample`].
    fn short_peers(&self) -> Vec<(ServerId, Space)>;
}
