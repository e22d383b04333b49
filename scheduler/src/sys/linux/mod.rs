//! The services of Linux and the GNU C library.

mod blocked_call;
pub(super) mod c;
pub(super) mod fork_server;
pub(super) mod kernel;
pub(super) mod memory;
pub(super) mod network;
pub(super) mod pages;
pub(super) mod ports;
pub(super) mod process;
pub(super) mod replay;
pub(super) mod set_up_server;
pub(super) mod tasks;
pub(super) mod thread_locals;
