//! Direct consumers, which a server creates for its own use. They have no assignment in the meta
//! layer, and other servers do not know them.
//!
//! A direct consumer runs on one server, stops with its engine, and is deleted locally when it
//! becomes inactive.

use std::sync::Arc;

use super::Engine;
use crate::consumer::Consumer;
use crate::core::api_error::ApiError;
use crate::core::assignment::{ConsumerAssignment, RaftGroup, RequestOrigin};
use crate::core::config::ConsumerConfig;
use crate::core::names::GroupName;

impl Engine {
    /// Creates a direct consumer with a generated name that no client can use.
    ///
    /// # Errors
    /// Fails if the stream is not running on this server.
    pub async fn add_direct_consumer(
        self: &Arc<Self>,
        stream: &str,
        config: ConsumerConfig,
    ) -> Result<Arc<Consumer>, ApiError> {
        let _one_at_a_time = self.placing.lock().await;
        if self.is_stopping() {
            return Err(ApiError::UNAVAILABLE);
        }
        let of_stream = self.stream(stream).ok_or(ApiError::STREAM_NOT_FOUND)?;

        let mut created_ns = self.context.clock.now_ns();
        let name = |at_ns: u64| format!("direct.{at_ns:x}");
        while of_stream.consumer(&name(created_ns)).is_some() {
            created_ns += 1;
        }

        let config = ConsumerConfig {
            name: name(created_ns),
            durable: false,
            replicas: 1,
            direct: true,
            ..config
        };
        let group = RaftGroup::fresh(GroupName::new(config.name.clone()), vec![self.me()]);
        let asker = RequestOrigin {
            server: Some(self.me()),
            request: 0,
        };
        let assignment = ConsumerAssignment {
            stream: stream.to_owned(),
            config,
            created_ns,
            group,
            asker,
            revision: 0,
        };

        let consumer = Consumer::new(self, &of_stream, &assignment);
        of_stream.add_consumer(consumer.clone());
        self.lead_consumer_unreplicated(consumer.clone()).await;
        Ok(consumer)
    }
}
