//! The handshake of a connection, in which the caller identifies itself and is accepted or refused.
//!
//! The connecting side must send `hello` within three seconds, and gets `welcome` or `refused`.
//! Only the connecting side sends pings.
//!
//! - `01` hello: version *byte*, cluster *text*, role *byte* (0 client, 1 server). A server adds
//!   its own id and the receiver's id as *varint*s.
//! - `02` welcome: cluster *text*, server id *varint*
//! - `03` refused: reason *text*; the connection then closes
//! - `04` ping, `05` pong: empty
//!
//! A server refuses a `hello` with the wrong version, cluster name or receiver id, or the wrong
//! role for the port. It also refuses a peer that claims the server's own id, and clients beyond
//! `limits.clients`. A client's empty cluster name matches any cluster.

use super::body::{put_number, put_text};
use super::frame::append;
use super::{Body, Frame, VERSION, WireError};
use crate::core::names::ServerId;

pub(super) const HELLO: u8 = 0x01;
const WELCOME: u8 = 0x02;
const REFUSED: u8 = 0x03;
const PING: u8 = 0x04;
const PONG: u8 = 0x05;

/// The role in which a caller opens a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A server that sends frames to another one.
    Server {
        /// The connecting server.
        me: ServerId,
        /// The server that the caller intends to reach.
        you: ServerId,
    },
    /// A client.
    Client,
}

/// The first frame of a connection, sent by the caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The newest protocol version that the caller supports.
    pub version: u8,
    /// The caller's cluster. A client may leave it empty to match any cluster.
    pub cluster: String,
    /// The caller's role.
    pub role: Role,
}

impl Hello {
    /// Creates a hello with this build's protocol version.
    pub fn new(cluster: impl Into<String>, role: Role) -> Self {
        Self {
            version: VERSION,
            cluster: cluster.into(),
            role,
        }
    }

    /// Returns the reason to refuse this handshake, if any. `cluster` and `me` identify the
    /// receiving server. `wants_server` is `true` if the connection arrived on the port for other
    /// servers.
    pub fn refusal(&self, cluster: &str, me: ServerId, wants_server: bool) -> Option<String> {
        if self.version != VERSION {
            return Some(format!(
                "protocol version {VERSION} is spoken here, not {}",
                self.version
            ));
        }
        match self.role {
            Role::Client if wants_server => Some("this is the port for servers".to_owned()),
            Role::Server { .. } if !wants_server => Some("this is the port for clients".to_owned()),
            Role::Client if self.cluster.is_empty() => None,
            _ if self.cluster != cluster => Some(format!(
                "this is cluster `{cluster}`, not `{}`",
                self.cluster
            )),
            Role::Server { you, .. } if you != me => {
                Some(format!("this is server {me}, not {you}"))
            }
            Role::Server { me: other, .. } if other == me => {
                Some(format!("two servers call themselves {me}"))
            }
            _ => None,
        }
    }
}

/// A control frame: the server's reply in the handshake, or a keep-alive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Greeting {
    /// Accepts the connection.
    Welcome {
        /// The server's cluster.
        cluster: String,
        /// The server's id.
        server: ServerId,
    },
    /// Refuses the connection for the given reason.
    Refused(String),
    /// A keep-alive request.
    Ping,
    /// The reply to a ping.
    Pong,
}

/// Appends a hello frame.
pub fn put_hello(buffer: &mut Vec<u8>, hello: &Hello) {
    append(buffer, HELLO, 0, |body| {
        body.push(hello.version);
        put_text(body, &hello.cluster);
        match hello.role {
            Role::Client => body.push(0),
            Role::Server { me, you } => {
                body.push(1);
                put_number(body, me.0);
                put_number(body, you.0);
            }
        }
    });
}

/// Appends a control frame.
pub fn put_greeting(buffer: &mut Vec<u8>, greeting: &Greeting) {
    match greeting {
        Greeting::Welcome { cluster, server } => append(buffer, WELCOME, 0, |body| {
            put_text(body, cluster);
            put_number(body, server.0);
        }),
        Greeting::Refused(reason) => append(buffer, REFUSED, 0, |body| put_text(body, reason)),
        Greeting::Ping => append(buffer, PING, 0, |_| {}),
        Greeting::Pong => append(buffer, PONG, 0, |_| {}),
    }
}

impl TryFrom<Frame> for Hello {
    type Error = WireError;

    fn try_from(frame: Frame) -> Result<Self, WireError> {
        if frame.kind != HELLO {
            return Err(WireError::Kind(frame.kind));
        }

        let mut body = Body::new(frame.kind, frame.body);
        let version = body.byte("version")?;
        let cluster = body.text("cluster")?;
        let role = match body.byte("role")? {
            0 => Role::Client,
            1 => Role::Server {
                me: ServerId(body.number("sender")?),
                you: ServerId(body.number("receiver")?),
            },
            _ => return Err(body.unreadable("role")),
        };

        // Allow extra fields if the caller uses another protocol version. The handshake is refused
        // later anyway, with an error that names the version.
        if version == VERSION {
            body.end()?;
        }
        Ok(Self {
            version,
            cluster,
            role,
        })
    }
}

/// Decodes a control frame, or returns `None` for any other kind of frame.
///
/// # Errors
/// Fails if the body is malformed.
pub fn greeting_of(frame: &Frame) -> Result<Option<Greeting>, WireError> {
    let mut body = Body::new(frame.kind, frame.body.clone());
    let greeting = match frame.kind {
        WELCOME => Greeting::Welcome {
            cluster: body.text("cluster")?,
            server: ServerId(body.number("server")?),
        },
        REFUSED => Greeting::Refused(body.text("reason")?),
        PING => Greeting::Ping,
        PONG => Greeting::Pong,
        _ => return Ok(None),
    };
    body.end()?;
    Ok(Some(greeting))
}

#[cfg(test)]
mod tests {
    use super::{Greeting, Hello, Role, greeting_of, put_greeting, put_hello};
    use crate::core::names::ServerId;
    use crate::wire::{Frame, FrameReader, Limit};

    fn frame_of(put: impl FnOnce(&mut Vec<u8>)) -> Frame {
        let mut bytes = Vec::new();
        put(&mut bytes);
        let mut reader = FrameReader::new(Limit::GREETING);
        reader.buffer_mut().extend_from_slice(&bytes);
        reader.next_frame().unwrap().unwrap()
    }

    fn server(cluster: &str, me: u64, you: u64) -> Hello {
        Hello::new(
            cluster,
            Role::Server {
                me: ServerId(me),
                you: ServerId(you),
            },
        )
    }

    #[test]
    fn greetings_come_back() {
        for hello in [server("c", 1, 2), Hello::new("", Role::Client)] {
            assert_eq!(
                Hello::try_from(frame_of(|bytes| put_hello(bytes, &hello))),
                Ok(hello)
            );
        }
        let welcome = Greeting::Welcome {
            cluster: "c".to_owned(),
            server: ServerId(3),
        };
        for greeting in [
            welcome,
            Greeting::Refused("no".to_owned()),
            Greeting::Ping,
            Greeting::Pong,
        ] {
            let frame = frame_of(|bytes| put_greeting(bytes, &greeting));
            assert_eq!(greeting_of(&frame), Ok(Some(greeting)));
        }
    }

    #[test]
    fn a_server_of_another_cluster_name_or_port_is_refused_with_the_reason() {
        let refusal = |hello: &Hello, wants_server| {
            hello
                .refusal("c", ServerId(2), wants_server)
                .unwrap_or_default()
        };
        assert_eq!(refusal(&server("c", 1, 2), true), "");
        assert_eq!(
            refusal(&server("d", 1, 2), true),
            "this is cluster `c`, not `d`"
        );
        assert_eq!(
            refusal(&server("c", 1, 3), true),
            "this is server s2, not s3"
        );
        assert_eq!(
            refusal(&server("c", 2, 2), true),
            "two servers call themselves s2"
        );
        assert_eq!(
            refusal(&server("c", 1, 2), false),
            "this is the port for clients"
        );

        assert_eq!(
            refusal(&Hello::new("", Role::Client), true),
            "this is the port for servers"
        );
        assert_eq!(refusal(&Hello::new("", Role::Client), false), "");
        assert_eq!(
            refusal(&Hello::new("d", Role::Client), false),
            "this is cluster `c`, not `d`"
        );

        let newer = Hello {
            version: 2,
            ..server("c", 1, 2)
        };
        assert_eq!(
            refusal(&newer, true),
            "protocol version 1 is spoken here, not 2"
        );
    }
}
