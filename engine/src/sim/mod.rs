//! A simulated cluster on one thread, with virtual time. A random seed determines the behaviour of
//! its network and disks.
//!
//! `engine/src/sim` runs three servers in one thread, with virtual time, a seeded network, and
//! disks that lose unsynced bytes on power loss. A seed always produces the same run and log.
//! Because `tokio::sync::watch` wakes waiters in random order, the `replay` feature substitutes a
//! first-in, first-out version.
//!
//! # A run
//!
//! A run has 40 s of faults, 15 s without faults or restarts, a restart of all servers, final
//! checks and a shutdown. Each seed enables a random subset of the following, because some
//! interactions never occur when everything is enabled at once.
//!
//! - **Streams:** `A` has three replicas, batches and a durable consumer. `B` is scaled, moved and
//!   *remapped* (its raft group is renamed). `C` has one replica and moves. `W` is a work queue.
//!   `P` keeps the last 20 messages, and `S` (one replica) the last 4 per subject. `X` is created
//!   and deleted.
//! - **Servers** take snapshots and sync at production intervals, or every few seconds. A tenth of
//!   the runs cannot sync directories, and a quarter share each raft node through a lock.
//! - **Clients** publish (plainly, with ids and retries, with expected sequences, in bursts on one
//!   connection, or in batches that sometimes time out), read, delete and purge. They also create,
//!   use, abandon, remap and delete consumers.
//! - **An operator** transfers leadership, remaps, moves and scales streams, and restarts servers.
//!   A change often follows another that is still under way.
//! - **Mistakes** occur in three runs of ten, which have only streams with three replicas. One
//!   server at a time gets an empty disk, another's directory, or a cut or flipped file. A fourth
//!   server may replace one. In these runs, the marks of synced data survive a power loss.
//! - **Faults** are power loss, partitions, lost, duplicated or reordered frames, a hanging disk,
//!   and tasks delayed at failpoints. Any kind of disk call can also fail with EIO, ENOSPC or
//!   EACCES, optionally followed by a power loss.
//! - **A disk stays bad** in about a quarter of the runs, also across restarts and power losses.
//!   Meanwhile, `B` is resized, or `A` with `sync_always`. The operator also restarts the server and
//!   waits long. The faults of such a run last up to three minutes.
//!
//! # Checks
//!
//! - **After each fault or operation:** a term has at most one leader, and no task panics. Only
//!   failed writes cause errors that last until a restart. `/healthz` reports those errors, and no
//!   error handler runs twice.
//! - **When the faults end:** each server runs exactly its assigned streams and consumers, with one
//!   task for each healthy one. No failed replica leads, fatal errors were handled, and every
//!   healthy majority has a leader.
//! - **After the restart:** all servers are healthy, replicas agree, and no stale directory
//!   remains. Nothing was rebuilt unless it was damaged. No task outlives the shutdown, and the
//!   final snapshot covers every applied entry. Every stream has settled as it is configured.
//! - **In the clients' history:** no acknowledged message is lost, and none is duplicated or
//!   invented. Appends and reads of the last sequence are linearizable, and batches are atomic.
//!   Deletes, purges and limits remove the right messages. Consumers deliver every message, and
//!   never again once its acknowledgement is confirmed. Exactly the inactive consumers are deleted.
//!   A connection's acknowledged publishes are in order.

mod bad_disk;
mod clients;
mod connection;
mod consumer_clients;
mod faults;
pub mod history;
mod invariants;
mod network;
mod operator;
mod pipeline;
pub mod plan;
mod rest;
mod swarm;
mod world;

pub use connection::Connection;
pub use network::{Link, SimulatedNetwork};
pub use world::{Adjust, Servers, World};
