//! A TCP proxy that a test can cut, or make discard all data while its connections stay open.

use std::sync::Arc;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// The proxy's behaviour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProxyMode {
    /// Forwards all data.
    Good,
    /// Reads all data and forwards none, like a half-open connection.
    Swallows,
    /// Closes existing connections and refuses new ones.
    Cut,
}

/// A running proxy.
pub(crate) struct Proxy {
    pub(crate) address: String,
    line: watch::Sender<ProxyMode>,
}

impl Proxy {
    /// Starts a proxy that forwards to `target`.
    pub(crate) async fn to(target: String) -> Arc<Self> {
        let (listener, address) = crate::listener().await;
        let proxy = Arc::new(Self {
            address,
            line: watch::Sender::new(ProxyMode::Good),
        });
        tokio::spawn(accept(listener, target, proxy.line.clone()));
        proxy
    }

    pub(crate) fn set(&self, line: ProxyMode) {
        self.line.send_replace(line);
    }
}

async fn accept(listener: TcpListener, target: String, line: watch::Sender<ProxyMode>) {
    while let Ok((inner, _)) = listener.accept().await {
        if *line.borrow() == ProxyMode::Cut {
            continue;
        }
        let Ok(outer) = TcpStream::connect(&target).await else {
            continue;
        };
        let (inner_read, inner_write) = inner.into_split();
        let (outer_read, outer_write) = outer.into_split();
        tokio::spawn(carry(inner_read, outer_write, line.subscribe()));
        tokio::spawn(carry(outer_read, inner_write, line.subscribe()));
    }
}

async fn carry(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut line: watch::Receiver<ProxyMode>,
) {
    let mut buffer = vec![0; 4096];
    loop {
        let n_bytes = tokio::select! {
            biased;
            _cut = line.wait_for(|line| *line == ProxyMode::Cut) => return,
            read = from.read(&mut buffer) => read.unwrap_or(0),
        };
        let passes = *line.borrow() == ProxyMode::Good;
        if n_bytes == 0 || (passes && to.write_all(&buffer[..n_bytes]).await.is_err()) {
            return;
        }
    }
}
