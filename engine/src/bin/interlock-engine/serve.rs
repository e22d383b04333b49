//! The `serve` command, which runs one server.

use anyhow::Context;
use interlock_engine::net::config::Config;
use interlock_engine::net::server;
use interlock_sync::net::{AsyncReadExt, ShutdownSignals};
use interlock_sync::select;
use interlock_sync::task;
use interlock_sync::token::CancellationToken;
use rustix::process::{Resource, getrlimit, setrlimit};

use crate::args::ServeArgs;

/// The exit code that shells use for a process interrupted by Ctrl-C.
const EXIT_INTERRUPTED: i32 = 130;

/// Runs the server until a termination signal arrives. A second signal exits immediately.
pub(crate) async fn run(args: &ServeArgs) -> anyhow::Result<()> {
    let config = Config::load(&args.config)?;
    raise_descriptor_limit();
    let mut signals = ShutdownSignals::take().context("failed to take signals")?;
    let quit = CancellationToken::new();
    let (asked, with_stdin) = (quit.clone(), args.end_with_stdin);
    // This task runs until the process exits.
    drop(task::spawn(async move {
        select! {
            biased;
            () = signals.next() => {}
            () = end_of_stdin(with_stdin) => {}
        }
        asked.cancel();
        signals.next().await;
        tracing::warn!("asked to end twice: leaving at once");
        std::process::exit(EXIT_INTERRUPTED);
    }));
    server::serve(&config, quit)
        .await
        .with_context(|| format!("server {} of {}", config.id(), config.cluster))
}

/// Raises the soft limit on open files to the hard one.
fn raise_descriptor_limit() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    if let Err(error) = setrlimit(Resource::Nofile, limit) {
        tracing::warn!("the limit on open files is not raised: {error}");
    }
}

/// Waits until stdin is closed, or forever if `is_wanted` is `false`.
async fn end_of_stdin(is_wanted: bool) {
    if !is_wanted {
        return std::future::pending().await;
    }
    let mut stdin = interlock_sync::net::stdin();
    let mut ignored = [0; 64];
    while stdin
        .read(&mut ignored)
        .await
        .is_ok_and(|n_bytes| n_bytes > 0)
    {}
}
