//! Errors returned to clients, with the error codes that NATS clients know.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::write_error::{ClientClass, WriteError};

/// The end of the description of a request that was refused before anything was written.
const NO_EFFECT: &str = "; the request had no effect";
/// The end of the description of a request whose own write or sync failed.
const UNKNOWN_EFFECT: &str = "; the request may have taken effect";

/// The end of the description of a request that only the asked server cannot serve.
const TRY_ANOTHER: &str = "; try another server";

/// The effect of a request that met a write error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Nothing of the request is stored, now or after a restart.
    None,
    /// The data may have reached the disk, and may be there after a restart.
    Unknown,
}

/// An error returned to a client: an HTTP-like status, a specific error code and a description.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiError {
    /// The status. For a write error it gives the class: see [`Self::write_class`].
    pub code: u16,
    /// The specific error code that clients match on.
    pub err_code: u16,
    /// A human-readable description, in lower case and without a full stop.
    pub description: Cow<'static, str>,
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.description, self.err_code)
    }
}

impl std::error::Error for ApiError {}

macro_rules! fixed {
    ($($(#[doc = $doc:literal])+ $name:ident = $code:literal $err_code:literal $text:literal;)+) => {
        impl ApiError {
            $($(#[doc = $doc])+ pub const $name: Self =
                Self { code: $code, err_code: $err_code, description: Cow::Borrowed($text) };)+
        }
    };
}

fixed! {
    /// Too few servers are available to host the stream or consumer.
    NO_SUITABLE_PEERS = 400 10005 "no suitable peers for placement";
    /// No server takes the request. Clients get this error with its cause added, so match it by
    /// `err_code`.
    UNAVAILABLE = 503 10008 "JetStream system temporarily unavailable";
    /// The request reached a server that is not the leader.
    NOT_LEADER = 500 10009 "JetStream cluster can not handle request";
    /// The consumer's name is taken.
    CONSUMER_NAME_IN_USE = 400 10013 "consumer name already in use";
    /// No such consumer.
    CONSUMER_NOT_FOUND = 404 10014 "consumer not found";
    /// A limit of the account or the server is reached.
    INSUFFICIENT_RESOURCES = 503 10023 "insufficient resources";
    /// The request is not valid JSON.
    INVALID_JSON = 400 10025 "invalid JSON";
    /// No message matches the request.
    NO_MESSAGE_FOUND = 404 10037 "no message found";
    /// JetStream is disabled for this account.
    NOT_ENABLED_FOR_ACCOUNT = 503 10039 "JetStream not enabled for account";
    /// No message has this sequence.
    SEQUENCE_NOT_FOUND = 400 10043 "sequence not found";
    /// The storage limit is reached.
    STORAGE_EXCEEDED = 500 10047 "insufficient storage resources available";
    /// The message is larger than the stream allows.
    MESSAGE_TOO_LARGE = 400 10054 "message size exceeds maximum allowed";
    /// The stream name in the request differs from the one in the subject.
    STREAM_MISMATCH = 400 10056 "stream name in subject does not match request";
    /// A stream with this name exists and has a different configuration.
    STREAM_NAME_EXISTS = 400 10058 "stream name already in use with a different configuration";
    /// No such stream.
    STREAM_NOT_FOUND = 404 10059 "stream not found";
    /// The publisher expected a different stream.
    STREAM_NOT_MATCH = 400 10060 "expected stream does not match";
    /// Another stream already stores these subjects.
    SUBJECT_OVERLAP = 400 10065 "subjects overlap with an existing stream";
    /// More than one replica was requested on a standalone server.
    REPLICAS_NOT_SUPPORTED = 500 10074 "replicas > 1 not supported in non-clustered mode";
    /// JetStream is disabled.
    NOT_ENABLED = 503 10076 "JetStream not enabled";
    /// The stream's limit on the number of messages is reached.
    MAX_MESSAGES = 503 10077 "maximum messages exceeded";
    /// The stream's size limit is reached.
    MAX_BYTES = 503 10077 "maximum bytes exceeded";
    /// Writing to the store failed. Clients get this error with the class added by
    /// [`Self::caused_by`], so match it by `err_code` and [`Self::write_class`].
    STORE_FAILED = 503 10077 "store failed";
    /// A work-queue consumer must acknowledge each message explicitly.
    WORK_QUEUE_NEEDS_EXPLICIT_ACK = 400 10098 "workqueue stream requires explicit ack";
    /// An unfiltered consumer must be the only consumer of a work queue.
    WORK_QUEUE_HAS_A_CONSUMER = 400 10099 "multiple non-filtered consumers not allowed on workqueue stream";
    /// The filters of a work queue's consumers must not overlap.
    WORK_QUEUE_FILTERS_OVERLAP = 400 10100 "filtered consumer not unique on workqueue stream";
    /// A work-queue consumer must start at the first message.
    WORK_QUEUE_DELIVERS_ALL = 400 10101 "consumer must be deliver all on workqueue stream";
    /// The request was forwarded or proposed, but its outcome is unknown: it may have taken effect,
    /// or may do so later. This code is specific to the engine.
    OUTCOME_UNKNOWN = 503 19001 "no answer came: it is not known whether the request was carried out";
    /// The acknowledged message was never delivered, or its delivery was lost in a crash and will
    /// be repeated. This code is specific to the engine.
    NOT_DELIVERED = 404 19002 "the message was not delivered";
    /// A conditional update was based on a configuration that has changed since. This code is
    /// specific to the engine.
    CONFIG_CHANGED = 409 19021 "the stream's configuration has changed meanwhile";
    /// The stream's servers are unreachable.
    STREAM_OFFLINE = 500 10118 "stream is offline";
    /// The consumer's servers are unreachable.
    CONSUMER_OFFLINE = 500 10119 "consumer is offline";
    /// A consumer cannot have more replicas than its stream.
    CONSUMER_REPLICAS = 400 10126 "consumer config replica count exceeds parent stream";
    /// The consumer to create already exists.
    CONSUMER_EXISTS = 400 10148 "consumer already exists";
    /// The consumer to update does not exist.
    CONSUMER_DOES_NOT_EXIST = 400 10149 "consumer does not exist";
    /// Another message with the same id is still being stored.
    DUPLICATE_IN_FLIGHT = 409 10158 "duplicate message id is in process";
    /// Another message on the subject is still being stored, so the subject's last sequence is not
    /// known yet.
    WRONG_LAST_SEQUENCE_IN_FLIGHT = 400 10164 "wrong last sequence";
    /// The stream does not allow atomic batches.
    BATCH_DISABLED = 400 10174 "atomic publish is disabled";
    /// A batch message has no sequence number.
    BATCH_SEQUENCE_MISSING = 400 10175 "atomic publish sequence is missing";
    /// Parts of the batch are missing or late.
    BATCH_INCOMPLETE = 400 10176 "atomic publish batch is incomplete";
    /// The batch could not be written or synced while it was staged, and none of it is stored. This
    /// code is specific to the engine.
    BATCH_NOT_STAGED = 500 19004 "atomic publish batch could not be staged";
    /// The batch id is empty or too long.
    BATCH_ID_INVALID = 400 10179 "atomic publish batch ID is invalid";
    /// The batch exceeds the maximum size.
    BATCH_TOO_LARGE = 400 10199 "atomic publish batch is too large";
    /// The batch contains a duplicate message id.
    BATCH_DUPLICATE = 400 10201 "atomic publish batch contains duplicate message id";
    /// The stream or the server has too many open batches.
    TOO_MANY_BATCHES = 429 10210 "atomic publish too many inflight";
}

impl ApiError {
    /// Adds a cause to the description.
    pub(crate) fn because(mut self, cause: impl fmt::Display) -> Self {
        self.description = format!("{}: {cause}", self.description).into();
        self
    }

    /// Returns `true` if both errors have the same code, whatever their causes.
    pub(crate) fn is(&self, other: &Self) -> bool {
        self.err_code == other.err_code
    }

    /// Returns the error of a server that cannot serve a request which another server might.
    pub(crate) fn unavailable_here(cause: impl fmt::Display) -> Self {
        Self::UNAVAILABLE.because(format!("{cause}{TRY_ANOTHER}"))
    }

    /// Returns `true` if the request had no effect, and the client should turn to another server.
    pub fn suggests_another_server(&self) -> bool {
        self.is(&Self::NOT_ENABLED)
            || (self.is(&Self::UNAVAILABLE) && self.description.ends_with(TRY_ANOTHER))
    }

    /// Adds the class and the OS message of a write error, but not its path. The class also sets
    /// the status.
    pub fn caused_by(self, error: &WriteError) -> Self {
        let class = error.client_class();
        let os_message = error.os_message().map(|message| format!(": {message}"));
        let (text, os_message) = (self.description, os_message.unwrap_or_default());
        Self {
            code: status_of(class),
            err_code: self.err_code,
            description: format!("{text}{os_message}{}", label_of(class)).into(),
        }
    }

    /// Adds to the description whether the request may have taken effect.
    pub fn with_effect(mut self, effect: Effect) -> Self {
        self.description.to_mut().push_str(match effect {
            Effect::None => NO_EFFECT,
            Effect::Unknown => UNKNOWN_EFFECT,
        });
        self
    }

    /// Takes back the promise that the request had no effect.
    pub(crate) fn with_unknown_effect(mut self) -> Self {
        self.description = self.description.replace(NO_EFFECT, UNKNOWN_EFFECT).into();
        self
    }

    /// Returns the class of the write error that caused this error, if one did.
    pub fn write_class(&self) -> Option<ClientClass> {
        use ClientClass::{Full, Other, Permission, ReadOnly};

        // Other errors have the status 500 too, so the status alone is not enough.
        [Full, ReadOnly, Permission, Other]
            .into_iter()
            .find(|class| {
                self.code == status_of(*class) && self.description.contains(&label_of(*class))
            })
    }

    /// Returns the effect that [`Self::with_effect`] added, if any.
    pub fn effect(&self) -> Option<Effect> {
        if self.description.ends_with(NO_EFFECT) {
            Some(Effect::None)
        } else {
            self.description
                .ends_with(UNKNOWN_EFFECT)
                .then_some(Effect::Unknown)
        }
    }

    /// Returns the error for a publish that expected a different last sequence.
    pub fn wrong_last_sequence(last_seq: u64) -> Self {
        Self {
            code: 400,
            err_code: 10071,
            description: format!("wrong last sequence: {last_seq}").into(),
        }
    }

    /// Returns the error for a publish that expected a different last message id.
    pub fn wrong_last_message_id(last: &str) -> Self {
        Self {
            code: 400,
            err_code: 10070,
            description: format!("wrong last msg ID: {last}").into(),
        }
    }

    /// Returns the error for an invalid stream or consumer configuration.
    pub fn invalid_config(reason: impl fmt::Display) -> Self {
        Self {
            code: 500,
            err_code: 10052,
            description: reason.to_string().into(),
        }
    }

    /// Returns the error for a failed restore, after which the stream does not exist.
    pub fn restore_failed(reason: impl fmt::Display) -> Self {
        Self {
            code: 500,
            err_code: 10062,
            description: format!("restore failed: {reason}").into(),
        }
    }

    /// Returns the error for a stored message that cannot be read. This code is specific to the
    /// engine.
    pub fn cannot_read(reason: impl fmt::Display) -> Self {
        Self {
            code: 500,
            err_code: 19003,
            description: format!("cannot read: {reason}").into(),
        }
    }

    /// Returns the error for a refused change of the cluster's servers. This code is specific to the
    /// engine.
    pub fn membership(reason: impl fmt::Display) -> Self {
        Self {
            code: 400,
            err_code: 19020,
            description: reason.to_string().into(),
        }
    }

    /// Returns the error for a failed purge.
    pub fn purge_failed(reason: impl fmt::Display) -> Self {
        Self {
            code: 500,
            err_code: 10110,
            description: reason.to_string().into(),
        }
    }

    /// Returns the error for a failed message deletion.
    pub fn delete_failed(reason: impl fmt::Display) -> Self {
        Self {
            code: 500,
            err_code: 10057,
            description: reason.to_string().into(),
        }
    }
}

fn status_of(class: ClientClass) -> u16 {
    match class {
        ClientClass::Full => 507,
        ClientClass::ReadOnly => 423,
        ClientClass::Permission => 403,
        ClientClass::Other => 500,
    }
}

fn label_of(class: ClientClass) -> String {
    format!(" (class: {class})")
}
