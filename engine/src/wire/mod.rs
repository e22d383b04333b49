//! The wire format: frames with a length and a checksum, and their contents.
//!
//! Each submodule specifies its bytes. Frequent messages (publish, fetch, acknowledge,
//! raft) have hand-written encodings, and the rest use postcard. The input is untrusted, so invalid
//! bytes cause an error, never a panic.

mod body;
mod extension;
mod frame;
mod hello;
mod peers;
mod requests;

use thiserror::Error;

pub use body::{Body, put_bytes, put_number, put_text};
pub(crate) use extension::Extension;
pub use frame::{Frame, FrameReader, HEADER_BYTES, Limit, append};
pub use hello::{Greeting, Hello, Role, greeting_of, put_greeting, put_hello};
#[allow(deprecated, reason = "the former name stays available to callers")]
pub use peers::weight;
pub use peers::{estimated_frame_bytes, peer_frame_of, put_peer_frame};
pub use requests::{put_request, put_response, request_of, response_of};

/// The protocol version, sent in every frame's header and in the hello.
pub const VERSION: u8 = 1;

/// The reason why received bytes were rejected. The connection is then closed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum WireError {
    /// A frame's length is above the limit or smaller than its header.
    #[error("a frame of {length} bytes, where {min} to {max} are taken")]
    Length {
        /// The length that the frame declares.
        length: u32,
        /// The minimum accepted length.
        min: u32,
        /// The maximum accepted length.
        max: u32,
    },
    /// A frame's checksum does not match its bytes.
    #[error("a frame's checksum is {found:#010x}, that of its bytes {expected:#010x}")]
    Checksum {
        /// The checksum in the frame.
        found: u32,
        /// The checksum computed from the frame's bytes.
        expected: u32,
    },
    /// A frame has an unsupported protocol version.
    #[error("protocol version {0}, where {VERSION} is spoken")]
    Version(u8),
    /// A frame has a kind that is not expected here.
    #[error("a frame of kind {0:#04x}, which has no place here")]
    Kind(u8),
    /// A body is truncated, has trailing bytes, or contains an invalid value.
    #[error("a frame of kind {kind:#04x} whose {what} cannot be read")]
    Body {
        /// The kind of frame.
        kind: u8,
        /// The name of the field that could not be read.
        what: &'static str,
    },
}
