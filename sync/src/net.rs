//! Sockets, process signals and child processes, for servers and their clients.

use tokio::signal::unix::{Signal, SignalKind, signal};

pub use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader, stdin};
pub use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
pub use tokio::net::{TcpListener, TcpStream};
pub use tokio::process::{Child, ChildStdin, Command};

/// A listener for the shutdown signals `SIGINT` and `SIGTERM`.
pub struct ShutdownSignals {
    interrupt: Signal,
    terminate: Signal,
}

impl ShutdownSignals {
    /// Installs handlers for both signals, so that neither terminates the process by itself any
    /// more.
    ///
    /// # Errors
    /// The operating system refuses to install a signal handler.
    pub fn take() -> std::io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Waits for the next shutdown signal.
    pub async fn next(&mut self) {
        tokio::select! {
            biased;
            _signal = self.terminate.recv() => {}
            _signal = self.interrupt.recv() => {}
        }
    }
}

/// Runs a future on a new runtime with one thread per core. Tasks that still run when the future
/// completes are abandoned, so that a hung disk cannot keep the process alive.
///
/// # Errors
/// The operating system refuses to create threads or event queues.
pub fn run<T>(future: impl Future<Output = T>) -> std::io::Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;
    let output = runtime.block_on(future);
    runtime.shutdown_background();
    Ok(output)
}

/// The former name of [`ShutdownSignals`].
#[deprecated(note = "renamed to `ShutdownSignals`")]
pub type EndSignals = ShutdownSignals;
