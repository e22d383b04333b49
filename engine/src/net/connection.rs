//! Framed I/O on a socket, used by both ends of every connection.

use std::io;

use interlock_sync::net::{AsyncReadExt, AsyncWriteExt, OwnedReadHalf, OwnedWriteHalf, TcpStream};
use interlock_sync::time::{Duration, timeout};
use thiserror::Error;

use crate::wire::{
    Frame, FrameReader, Greeting, Hello, Limit, WireError, greeting_of, put_greeting, put_hello,
};

/// The reason why a connection ended.
#[derive(Debug, Error)]
pub enum ConnectionError {
    /// An I/O error occurred.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The other end sent invalid data.
    #[error(transparent)]
    Wire(#[from] WireError),
    /// The handshake was refused.
    #[error("refused: {0}")]
    Refused(String),
    /// The connection was closed in the middle of a frame.
    #[error("closed in the middle of a frame")]
    Cut,
    /// The connection was closed.
    #[error("closed")]
    Closed,
    /// The other end did not respond in time.
    #[error("silent for {} ms", .0.as_millis())]
    Silent(Duration),
}

/// A reader of incoming frames.
pub struct FrameSource {
    half: OwnedReadHalf,
    reader: FrameReader,
}

impl FrameSource {
    /// Creates a reader that rejects frames whose body exceeds `limit`.
    pub fn new(half: OwnedReadHalf, limit: Limit) -> Self {
        Self {
            half,
            reader: FrameReader::new(limit),
        }
    }

    /// Changes the size limit for subsequent frames.
    pub fn set_limit(&mut self, limit: Limit) {
        self.reader.set_limit(limit);
    }

    /// Reads the next frame, or returns `None` if the other end has closed the connection. This
    /// method is cancel safe.
    ///
    /// # Errors
    /// Fails if the connection is broken or the data is not a valid frame.
    pub async fn next(&mut self) -> Result<Option<Frame>, ConnectionError> {
        loop {
            if let Some(frame) = self.reader.next_frame()? {
                return Ok(Some(frame));
            }
            if self.half.read_buf(self.reader.buffer_mut()).await? == 0 {
                return if self.reader.n_left() == 0 {
                    Ok(None)
                } else {
                    Err(ConnectionError::Cut)
                };
            }
        }
    }

    /// Reads the next frame, which must arrive within `limit`.
    ///
    /// # Errors
    /// Fails like [`Self::next`], or if no frame arrives.
    pub async fn next_within(&mut self, limit: Duration) -> Result<Frame, ConnectionError> {
        // Most frames of a busy connection are buffered, and need no timer.
        if let Some(frame) = self.reader.next_frame()? {
            return Ok(frame);
        }
        let frame = timeout(limit, self.next())
            .await
            .map_err(|_| ConnectionError::Silent(limit))?;
        frame?.ok_or(ConnectionError::Closed)
    }
}

/// Connects and performs the handshake. Returns the server's welcome frame and both halves of the
/// socket. The welcome names the cluster and the server.
///
/// # Errors
/// Fails if the connection cannot be made, times out or is refused.
pub(crate) async fn open(
    address: &str,
    hello: &Hello,
    limit: Duration,
) -> Result<(Greeting, FrameSource, OwnedWriteHalf), ConnectionError> {
    let connecting = timeout(limit, TcpStream::connect(address)).await;
    let stream = connecting.map_err(|_| ConnectionError::Silent(limit))??;
    stream.set_nodelay(true)?;
    let (read_half, mut write_half) = stream.into_split();
    let mut bytes = Vec::new();
    put_hello(&mut bytes, hello);
    write_within(&mut write_half, &bytes, limit).await?;
    let mut source = FrameSource::new(read_half, Limit::GREETING);
    let frame = source.next_within(limit).await?;
    match greeting_of(&frame)? {
        Some(Greeting::Refused(reason)) => Err(ConnectionError::Refused(reason)),
        Some(greeting @ Greeting::Welcome { .. }) => Ok((greeting, source, write_half)),
        _ => Err(WireError::Kind(frame.kind).into()),
    }
}

/// Writes all bytes, giving up after `limit`.
///
/// # Errors
/// Fails if the connection is broken or the write times out.
pub(crate) async fn write_within(
    half: &mut OwnedWriteHalf,
    bytes: &[u8],
    limit: Duration,
) -> Result<(), ConnectionError> {
    let written = timeout(limit, half.write_all(bytes)).await;
    Ok(written.map_err(|_| ConnectionError::Silent(limit))??)
}

/// Sends one handshake or keep-alive frame.
///
/// # Errors
/// See [`write_within`].
pub(crate) async fn greet(
    half: &mut OwnedWriteHalf,
    greeting: &Greeting,
    limit: Duration,
) -> Result<(), ConnectionError> {
    let mut bytes = Vec::new();
    put_greeting(&mut bytes, greeting);
    write_within(half, &bytes, limit).await
}
