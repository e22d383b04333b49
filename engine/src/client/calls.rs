//! Typed client methods, one for each kind of request.

use interlock_sync::time::{Duration, Instant, sleep};

use super::{Answer, Client, ClientError, ResponseResult};
use crate::api::{
    AckKind, ConsumerInfo, Delivery, Fetch, FetchEnd, Message, MessageAt, PubAck, Publish, Request,
    Response, ServerInfo, StreamInfo,
};
use crate::core::api_error::ApiError;
use crate::core::config::{ConsumerConfig, StreamConfig};
use crate::core::names::ServerId;

/// The delay before a configuration that has changed meanwhile is read again.
const REREAD_PAUSE: Duration = Duration::from_millis(20);

/// Extracts the expected variant from a response, or returns the matching error.
macro_rules! expect {
    ($answered:expr, $pattern:pat => $value:expr) => {
        match $answered? {
            $pattern => Ok($value),
            Response::Error(error) => Err(ClientError::Refused(error)),
            _ => Err(ClientError::Unexpected),
        }
    };
}

impl Answer {
    /// Waits for the acknowledgement of a publish.
    ///
    /// # Errors
    /// On error, the message may or may not have been stored.
    pub async fn published(self) -> Result<PubAck, ClientError> {
        expect!(self.wait().await, Response::Published(ack) => ack)
    }

    /// Waits for the response to a request that returns no data.
    ///
    /// # Errors
    /// On error, the request may or may not have been executed.
    pub async fn done(self) -> Result<(), ClientError> {
        done(self.wait().await)
    }
}

impl Client {
    /// Creates a stream.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn create_stream(&self, config: StreamConfig) -> Result<StreamInfo, ClientError> {
        stream(self.request(Request::StreamCreate(config)).await)
    }

    /// Updates a stream's configuration.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn update_stream(&self, config: StreamConfig) -> Result<StreamInfo, ClientError> {
        stream(self.request(Request::StreamUpdate(config)).await)
    }

    /// Changes a stream's current configuration. If another update comes between the reading and
    /// the writing, `change` is called again.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn change_stream(
        &self,
        name: &str,
        change: impl Fn(StreamConfig) -> StreamConfig,
    ) -> Result<StreamInfo, ClientError> {
        let begun = Instant::now();
        loop {
            let before = self.stream_info(name).await?.config;
            let mut config = StreamConfig {
                name: before.conditional_name(),
                ..change(before)
            };
            match self.update_stream(config.clone()).await {
                Err(ClientError::Refused(error))
                    if error.is(&ApiError::CONFIG_CHANGED) && begun.elapsed() < self.timeout =>
                {
                    sleep(REREAD_PAUSE).await;
                }
                // Servers of earlier releases have no conditional update.
                Err(ClientError::Refused(error)) if error.is(&ApiError::STREAM_NOT_FOUND) => {
                    name.clone_into(&mut config.name);
                    return self.update_stream(config).await;
                }
                answered => return answered,
            }
        }
    }

    /// Returns a stream's state.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn stream_info(&self, name: &str) -> Result<StreamInfo, ClientError> {
        stream(self.request(Request::StreamInfo(name.to_owned())).await)
    }

    /// Returns the names of all streams.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn stream_names(&self) -> Result<Vec<String>, ClientError> {
        expect!(self.request(Request::StreamNames).await, Response::Names(names) => names)
    }

    /// Brings back an orphaned stream that the connected server has set aside, under
    /// `new_name` if that is given.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn recover_stream(
        &self,
        name: &str,
        new_name: Option<String>,
    ) -> Result<StreamInfo, ClientError> {
        let request = match new_name {
            None => Request::StreamRecover(name.to_owned()),
            Some(new_name) => Request::StreamRecoverAs {
                stream: name.to_owned(),
                new_name,
            },
        };
        stream(self.request(request).await)
    }

    /// Adds a server to the cluster, and returns all servers.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn add_server(
        &self,
        server: ServerId,
        address: &str,
    ) -> Result<Vec<ServerInfo>, ClientError> {
        let request = Request::ServerAdd {
            server,
            address: address.to_owned(),
        };
        expect!(self.request(request).await, Response::Servers(all) => all)
    }

    /// Begins to move a server's replicas to `heir` or other servers and to remove it. Returns all
    /// servers.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn remove_server(
        &self,
        server: ServerId,
        heir: Option<ServerId>,
    ) -> Result<Vec<ServerInfo>, ClientError> {
        let request = Request::ServerRemove { server, heir };
        expect!(self.request(request).await, Response::Servers(all) => all)
    }

    /// Returns the cluster's servers.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn servers(&self) -> Result<Vec<ServerInfo>, ClientError> {
        expect!(self.request(Request::ServerList).await, Response::Servers(all) => all)
    }

    /// Deletes a stream.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn delete_stream(&self, name: &str) -> Result<(), ClientError> {
        done(self.request(Request::StreamDelete(name.to_owned())).await)
    }

    /// Removes messages from a stream and returns their number.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn purge_stream(
        &self,
        name: &str,
        filter: Option<String>,
        keep: u64,
    ) -> Result<u64, ClientError> {
        let request = Request::StreamPurge {
            stream: name.to_owned(),
            filter,
            keep,
        };
        expect!(self.request(request).await, Response::Removed(n_messages) => n_messages)
    }

    /// Moves a stream to the given servers. Returns the stream's state at the start of the move.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn move_stream(
        &self,
        name: &str,
        peers: Vec<ServerId>,
    ) -> Result<StreamInfo, ClientError> {
        stream(
            self.request(Request::StreamMove {
                stream: name.to_owned(),
                peers,
            })
            .await,
        )
    }

    /// Transfers a stream's leadership to another member.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn step_down_stream(
        &self,
        name: &str,
        preferred: Option<ServerId>,
    ) -> Result<(), ClientError> {
        done(
            self.request(Request::StreamStepDown {
                stream: name.to_owned(),
                preferred,
            })
            .await,
        )
    }

    /// Publishes a message and waits until it is stored.
    ///
    /// # Errors
    /// On error, the message may or may not have been stored.
    pub async fn publish(&self, publish: Publish) -> Result<PubAck, ClientError> {
        self.begin(Request::Publish(publish))
            .await?
            .published()
            .await
    }

    /// Reads a message.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn message(&self, stream: &str, at: MessageAt) -> Result<Message, ClientError> {
        let request = Request::MessageGet {
            stream: stream.to_owned(),
            at,
        };
        expect!(self.request(request).await, Response::Message(message) => message)
    }

    /// Reads a message from the replica on the contacted server. That replica may lag behind the
    /// others.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn message_direct(
        &self,
        stream: &str,
        at: MessageAt,
    ) -> Result<Message, ClientError> {
        let request = Request::MessageGetDirect {
            stream: stream.to_owned(),
            at,
        };
        expect!(self.request(request).await, Response::Message(message) => message)
    }

    /// Creates a consumer.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn create_consumer(
        &self,
        stream: &str,
        config: ConsumerConfig,
    ) -> Result<ConsumerInfo, ClientError> {
        let request = Request::ConsumerCreate {
            stream: stream.to_owned(),
            config,
        };
        expect!(self.request(request).await, Response::Consumer(info) => *info)
    }

    /// Deletes a consumer.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn delete_consumer(&self, stream: &str, consumer: &str) -> Result<(), ClientError> {
        let request = Request::ConsumerDelete {
            stream: stream.to_owned(),
            consumer: consumer.to_owned(),
        };
        done(self.request(request).await)
    }

    /// Fetches a batch of messages from a consumer.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn fetch(
        &self,
        stream: &str,
        consumer: &str,
        batch: u32,
        expires: Duration,
    ) -> Result<(Vec<Delivery>, FetchEnd), ClientError> {
        let fetch = Fetch { batch, expires };
        let request = Request::Fetch {
            stream: stream.to_owned(),
            consumer: consumer.to_owned(),
            fetch,
        };
        expect!(self.request(request).await, Response::Fetched(deliveries, end) => (deliveries, end))
    }

    /// Acknowledges a delivery and waits until the acknowledgement is durable.
    ///
    /// # Errors
    /// Fails if the server rejects the request or no response arrives.
    pub async fn ack(
        &self,
        stream: &str,
        consumer: &str,
        seq: u64,
        kind: AckKind,
    ) -> Result<(), ClientError> {
        let request = Request::Ack {
            stream: stream.to_owned(),
            consumer: consumer.to_owned(),
            seq,
            kind,
        };
        done(self.request(request).await)
    }
}

fn stream(answered: ResponseResult) -> Result<StreamInfo, ClientError> {
    expect!(answered, Response::Stream(info) => *info)
}

fn done(answered: ResponseResult) -> Result<(), ClientError> {
    expect!(answered, Response::Done => ())
}
