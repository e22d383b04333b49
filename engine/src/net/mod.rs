//! A server's sockets for peers, clients and HTTP monitoring. The module `wire` describes
//! the wire format.
//!
//! This module has no engine logic. It passes frames and requests to a [`Host`] and sends back the
//! responses.

pub mod clients;
pub mod config;
mod connection;
mod counters;
pub mod http;
mod introduction;
pub mod peers;
mod room;
pub mod serve;
pub mod server;

use std::collections::BTreeMap;
use std::sync::Arc;

use prometheus_client::registry::Registry;

use crate::api::{Request, Response};
use crate::core::health;
use crate::core::names::ServerId;
use crate::peer::PeerFrame;

pub use connection::{ConnectionError, FrameSource};
pub(crate) use connection::{open as open_connection, write_within};
pub use counters::Counters;

/// The backend behind the sockets: the real server or a test double.
pub trait Host: Send + Sync + 'static {
    /// Handles a frame from another server. Never blocks.
    fn deliver(&self, from: ServerId, frame: PeerFrame);
    /// Reports that a connection to a peer was lost. Frames in transit are lost too, so responses
    /// from that peer may never arrive. Never blocks.
    fn lose(&self, peer: ServerId);
    /// Handles a client's request. For [`Response::Silence`], nothing is sent to the client.
    ///
    /// Requests of one connection run concurrently. Only the first poll of each future happens in
    /// request order, so work that depends on that order must precede the first await.
    fn handle(self: Arc<Self>, request: Request) -> impl Future<Output = Response> + Send;
    /// Returns the real server. Publishes, gets and fetches then go to it directly and not through
    /// [`Self::handle`], which keeps their order and bounds their answers.
    fn server(&self) -> Option<Arc<crate::server::Server>> {
        None
    }
    /// Runs a health check.
    fn health(&self, options: &health::Options) -> impl Future<Output = health::Report> + Send;
    /// Returns the server's statistics for `/varz`.
    fn varz(&self) -> serde_json::Map<String, serde_json::Value>;
    /// Returns the stream and consumer statistics for `/jsz`, given the raw query parameters.
    fn jsz(&self, options: &BTreeMap<String, String>) -> serde_json::Value;
    /// Registers the host's metrics.
    fn register(self: Arc<Self>, registry: &mut Registry);
    /// Waits until the cluster has a leader.
    fn leader_is_known(&self) -> impl Future<Output = ()> + Send;
    /// Performs an orderly shutdown.
    fn shutdown(&self) -> impl Future<Output = ()> + Send;
}
