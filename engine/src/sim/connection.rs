//! A client's connection to a simulated server.

use std::sync::Arc;

use interlock_sync::channel::oneshot;
use interlock_sync::task;

use crate::api::{Request, Response};
use crate::server::Server;
use crate::server::lanes::{Lanes, Reply};

/// A connection, whose requests reach the server in order.
pub struct Connection {
    server: Arc<Server>,
    lanes: Arc<Lanes<oneshot::Sender<Response>>>,
}

impl Connection {
    /// Connects to a server.
    pub fn to(server: &Arc<Server>) -> Self {
        Self {
            server: server.clone(),
            lanes: Lanes::new(server.clone()),
        }
    }

    /// Sends a request at once, and returns its future answer.
    pub fn send(&self, request: Request) -> impl Future<Output = Response> + use<> {
        let (server, (reply, answer)) = (self.server.clone(), oneshot::channel());
        match request {
            Request::Publish(publish) => self.lanes.publish(publish, reply),
            other => self.lanes.after_publishes(other, |started| {
                drop(task::spawn(async move {
                    Reply::send(reply, server.handle(started).await)
                }));
            }),
        }
        async { answer.await.expect("a server answers each request") }
    }
}

impl Reply for oneshot::Sender<Response> {
    fn send(self, response: Response) {
        // The client may have stopped waiting.
        let _unwanted = oneshot::Sender::send(self, response);
    }
}
