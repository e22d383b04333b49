//! Supervises one child process: starts, monitors, restarts and stops it.

use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use anyhow::Context;
use interlock_sync::net::{AsyncBufReadExt, BufReader, Child, ChildStdin, Command};
use interlock_sync::select;
use interlock_sync::task;
use interlock_sync::time::{sleep, timeout};
use interlock_sync::token::CancellationToken;

use super::Node;

/// The time that a child process gets to shut down.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(40);
/// The delay before a child process that exited is restarted.
const RESTART_AFTER: Duration = Duration::from_secs(1);

/// The settings for supervising child processes.
#[derive(Clone, Debug)]
pub(crate) struct Supervision {
    /// The log filter of the child processes.
    pub(crate) log: String,
    /// `true` to restart a child process that exited.
    pub(crate) restarts: bool,
    /// `true` to print when a child process starts or exits.
    pub(crate) prints_events: bool,
}

impl Supervision {
    fn report(&self, text: &str) {
        if self.prints_events {
            println!("{text}");
        }
    }
}

/// Supervises a node's process until `quit` is cancelled.
pub(crate) async fn supervise(node: Node, supervision: Supervision, quit: CancellationToken) {
    loop {
        let (mut child, stdin) = match start(&node, &supervision) {
            Ok(started) => started,
            Err(error) => {
                supervision.report(&format!("s{} does not start: {error:#}", node.number));
                quit.cancelled().await;
                return;
            }
        };

        let ended = select! {
            biased;
            () = quit.cancelled() => return end(child, stdin, &node, &supervision).await,
            status = child.wait() => status,
        };
        let how = ended.map_or_else(|error| error.to_string(), |status| describe_exit(&status));
        supervision.report(&format!("s{} {how}", node.number));

        if !supervision.restarts {
            quit.cancelled().await;
            return;
        }
        select! {
            biased;
            () = quit.cancelled() => return,
            () = sleep(RESTART_AFTER) => {}
        }
    }
}

fn start(node: &Node, supervision: &Supervision) -> anyhow::Result<(Child, Option<ChildStdin>)> {
    let program = std::env::current_exe().context("this program's own path is not known")?;
    let mut command = Command::new(program);
    command
        .arg("serve")
        .arg("--config")
        .arg(&node.config)
        .arg("--end-with-stdin")
        .arg("--log")
        .arg(&supervision.log);
    // Use a separate process group, so that Ctrl-C reaches only this process, which then stops its
    // children gracefully.
    command.process_group(0).kill_on_drop(true);
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());

    let mut child = command.spawn().context("failed to start a process")?;
    let pid = child.id().unwrap_or(0);
    supervision.report(&format!("s{} runs as process {pid}", node.number));

    if let Some(stderr) = child.stderr.take() {
        let number = node.number;
        // This task exits when the child process does.
        drop(task::spawn(async move {
            let mut lines = BufReader::new(stderr).lines();
            while let Ok(Some(line)) = lines.next_line().await {
                eprintln!("s{number} | {line}");
            }
        }));
    }
    let stdin = child.stdin.take();
    Ok((child, stdin))
}

/// Stops a child process by closing its stdin, and kills it if it hangs.
async fn end(mut child: Child, stdin: Option<ChildStdin>, node: &Node, supervision: &Supervision) {
    drop(stdin);
    match timeout(SHUTDOWN_LIMIT, child.wait()).await {
        Ok(Ok(status)) => {
            supervision.report(&format!("s{} {}", node.number, describe_exit(&status)))
        }
        Ok(Err(error)) => supervision.report(&format!("s{}: {error}", node.number)),
        Err(_) => {
            supervision.report(&format!("s{} hangs: it is killed", node.number));
            if let Err(error) = child.kill().await {
                supervision.report(&format!("s{} cannot be killed: {error}", node.number));
            }
        }
    }
}

fn describe_exit(status: &ExitStatus) -> String {
    use std::os::unix::process::ExitStatusExt;
    match (status.code(), status.signal()) {
        (Some(0), _) => "has ended".to_owned(),
        (Some(code), _) => format!("has ended with exit code {code}"),
        (None, Some(9)) => "was killed (signal 9)".to_owned(),
        (None, Some(signal)) => format!("was ended by signal {signal}"),
        (None, None) => "has ended".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::describe_exit;
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    #[test]
    fn ends_are_told_apart() {
        assert_eq!(describe_exit(&ExitStatus::from_raw(0)), "has ended");
        assert_eq!(
            describe_exit(&ExitStatus::from_raw(1 << 8)),
            "has ended with exit code 1"
        );
        assert_eq!(
            describe_exit(&ExitStatus::from_raw(9)),
            "was killed (signal 9)"
        );
        assert_eq!(
            describe_exit(&ExitStatus::from_raw(15)),
            "was ended by signal 15"
        );
    }
}
