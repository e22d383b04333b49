//! A raft node behind a lock, for code that must access it from outside its task.

use std::sync::Arc;

use interlock_sync::channel::mpsc;
use interlock_sync::lock::{AsyncMutex, AsyncMutexGuard};

use super::driver::Input;
use super::machine::Machine;
use crate::core::names::ServerId;

/// A handle to the raft node's lock. The node's task is blocked while the lock is held, so hold the
/// lock briefly and never across an await.
#[derive(Clone)]
pub struct SharedNode {
    pub(super) machine: Arc<AsyncMutex<Machine>>,
    pub(super) inputs: mpsc::UnboundedSender<Input>,
}

impl SharedNode {
    /// Acquires the lock.
    pub async fn lock(&self) -> SharedGuard<'_> {
        SharedGuard {
            machine: self.machine.lock().await,
            inputs: &self.inputs,
        }
    }
}

/// A guard that gives access to the locked raft node.
pub struct SharedGuard<'a> {
    machine: AsyncMutexGuard<'a, Machine>,
    inputs: &'a mpsc::UnboundedSender<Input>,
}

impl SharedGuard<'_> {
    /// Starts an election, unless the node is in observer mode (which forbids elections) or its log
    /// is still being written.
    pub fn campaign(&mut self) {
        self.machine.campaign();
        self.wake();
    }

    /// Starts a leadership transfer to a peer. Returns `true` if the transfer is in progress.
    pub fn transfer(&mut self, to: ServerId) -> bool {
        let is_on_its_way = self.machine.transfer(to);
        self.wake();
        is_on_its_way
    }

    /// Returns `true` if the node is the leader.
    pub fn is_leader(&self) -> bool {
        self.machine.is_leader()
    }

    /// Returns the node's current term.
    pub fn term(&self) -> u64 {
        self.machine.term()
    }

    fn wake(&self) {
        // A driver that has exited does not need to be woken.
        let _ended = self.inputs.send(Input::Wake);
    }
}
