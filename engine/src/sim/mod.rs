//! A simulated cluster on one thread, with virtual time. A random seed determines the behaviour of
//! its network and disks.

mod clients;
mod consumer_clients;
mod faults;
pub mod history;
mod invariants;
mod network;
mod operator;
pub mod plan;
mod rest;
mod swarm;
mod world;

pub use network::{Link, SimulatedNetwork};
pub use world::{Adjust, Servers, World};
