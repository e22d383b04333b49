//! A client's connection to a simulated server.

use std::sync::Arc;

use interlock_sync::task;

use crate::api::{Request, Response};
use crate::server::Server;

/// A connection, whose requests reach the server in order.
pub struct Connection(Arc<Server>);

impl Connection {
    /// Connects to a server.
    pub fn to(server: &Arc<Server>) -> Self {
        Self(server.clone())
    }

    /// Sends a request at once, and returns its future answer.
    pub fn send(&self, request: Request) -> impl Future<Output = Response> + use<> {
        let server = self.0.clone();
        let answer = task::spawn(async move { server.handle(request).await });
        async { answer.await.expect("a server answers each request") }
    }
}
