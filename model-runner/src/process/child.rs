//! Runs one child process: starts it, monitors it, kills it if it exceeds its time or memory limit,
//! and reaps it.
//!
//! The process's output is read and mostly discarded. The protocol lines in its output file are
//! read as they arrive.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::process::capture::{Capture, captured};
use crate::process::interrupt::is_interrupted;
use crate::process::silence::Silence;
use crate::process::standstill::is_at_standstill;
use crate::process::{cpu_ms, memory_bytes};
use crate::protocol::Line;

/// The longest interval between two polls of a process.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The time to wait for the remaining output of a process that has exited.
const OUTPUT_DRAIN_TIMEOUT: Duration = Duration::from_millis(500);
/// The number of polls in a row that must find a standstill. One does not see all threads at once.
const N_STANDSTILLS: u32 = 60;
/// The size of the protocol file, in bytes, above which a process is killed.
const LINES_BYTES_MAX: u64 = 96 * 1024 * 1024;
/// The maximum number of bytes read from the protocol file at once.
const READ_BYTES_MAX: u64 = 1024 * 1024;

/// The time and memory limits of a process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// The maximum total running time.
    pub(crate) time: Duration,
    /// The maximum time without a sign of life. For a process that reports in JSON lines, that is a
    /// new line. For any other process, it is any use of the CPU. Waits for a processor or a disk
    /// do not count.
    pub(crate) silence: Duration,
    pub(crate) memory_bytes: u64,
    /// The number of output bytes kept at the start, and again at the end.
    pub(crate) kept_bytes: usize,
}

/// The evidence that a child process has not hung: new JSON lines, or CPU use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Liveness {
    Lines,
    Processor,
    /// There is none, and a process that nothing can wake has hung already.
    None,
}

/// The reason why a process was killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    Silent {
        after: Duration,
        cpu_ms: Option<u64>,
    },
    OutOfTime,
    OutOfMemory {
        bytes: u64,
    },
    TooManyLines,
    Interrupted,
}

/// The way in which a process ended.
#[derive(Debug)]
pub(crate) enum Termination {
    NotStarted(String),
    Ended(ExitStatus),
    Stopped(Stop),
}

/// The result and output of a finished process.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) ending: Termination,
    pub(crate) elapsed: Duration,
    /// The processor time of the process and its descendants.
    pub(crate) cpu_ms: u64,
    pub(crate) stdout: Arc<Mutex<Capture>>,
    pub(crate) stderr: Arc<Mutex<Capture>>,
    /// The error for the first protocol line that could not be parsed.
    pub(crate) unreadable: Option<String>,
}

impl Ended {
    pub(crate) fn first_panic(&self) -> Option<String> {
        let on_stderr = lock(&self.stderr).first_panic();
        on_stderr.or_else(|| lock(&self.stdout).first_panic())
    }

    /// Returns the first lines of each panic, even if the output around it is left out.
    pub(crate) fn panics(&self) -> String {
        let on_stdout = lock(&self.stdout).panics();
        on_stdout + &lock(&self.stderr).panics()
    }

    pub(crate) fn printed_bytes(&self) -> u64 {
        let on_stdout = lock(&self.stdout).n_bytes();
        on_stdout + lock(&self.stderr).n_bytes()
    }

    pub(crate) fn stdout_text(&self) -> String {
        lock(&self.stdout).text()
    }

    pub(crate) fn stderr_text(&self) -> String {
        lock(&self.stderr).text()
    }
}

/// Locks a capture. Its bytes are still worth showing if its reader has panicked.
fn lock(capture: &Mutex<Capture>) -> MutexGuard<'_, Capture> {
    capture.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs a process until it exits or is killed. Calls `on_line` with each protocol line as it
/// arrives.
pub(crate) fn run(
    command: &mut Command,
    lines: Option<&Path>,
    limits: Limits,
    life: Liveness,
    on_line: &mut dyn FnMut(Line),
) -> Ended {
    match spawn(command, Stdio::null()) {
        Ok(child) => supervise(child, lines, limits, life, on_line),
        Err(error) => not_started(&error),
    }
}

/// Runs a process that has no protocol, and gives it this command's standard input.
pub(crate) fn run_with_input(command: &mut Command, limits: Limits) -> Ended {
    match spawn(command, Stdio::inherit()) {
        Ok(child) => supervise(child, None, limits, Liveness::Processor, &mut |_| ()),
        Err(error) => not_started(&error),
    }
}

/// Runs a process for at most `limits.silence`, and then kills the processes that it has left.
pub(crate) fn run_as_group(command: &mut Command, limits: Limits) -> Ended {
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(command, 0);
    let child = match spawn(command, Stdio::null()) {
        Ok(child) => child,
        Err(error) => return not_started(&error),
    };
    let kill = format!("kill -s KILL -- -{}", child.id());
    let ended = supervise(child, None, limits, Liveness::None, &mut |_| ());
    if cfg!(unix) {
        // `std` cannot signal a group. The command fails if the group is empty, as most are.
        let _ = Command::new("sh").args(["-c", &kill]).output();
    }
    ended
}

fn spawn(command: &mut Command, input: Stdio) -> std::io::Result<Child> {
    command
        .stdin(input)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
}

fn supervise(
    mut child: Child,
    lines: Option<&Path>,
    limits: Limits,
    life: Liveness,
    on_line: &mut dyn FnMut(Line),
) -> Ended {
    let start = Instant::now();
    let kept = limits.kept_bytes;
    let stdout = child
        .stdout
        .take()
        .map_or_else(Arc::default, |stream| captured(stream, kept));
    let stderr = child
        .stderr
        .take()
        .map_or_else(Arc::default, |stream| captured(stream, kept));

    let mut lines = Lines::new(lines);
    let mut cpu_ms = 0;
    let ending = watch(&mut child, &mut lines, &mut cpu_ms, limits, life, on_line);
    // Read the remaining lines, including a last one without a newline.
    lines.read(on_line);
    lines.finish(on_line);

    let elapsed = start.elapsed();
    wait_for_output(&[&stdout, &stderr]);
    Ended {
        ending,
        elapsed,
        cpu_ms,
        stdout,
        stderr,
        unreadable: lines.unreadable,
    }
}

fn not_started(error: &std::io::Error) -> Ended {
    Ended {
        ending: Termination::NotStarted(error.to_string()),
        elapsed: Duration::ZERO,
        cpu_ms: 0,
        stdout: Arc::default(),
        stderr: Arc::default(),
        unreadable: None,
    }
}

fn watch(
    child: &mut Child,
    lines: &mut Lines,
    used_cpu_ms: &mut u64,
    limits: Limits,
    life: Liveness,
    on_line: &mut dyn FnMut(Line),
) -> Termination {
    let start = Instant::now();
    let mut silence = Silence::begin(cpu_ms(child.id()));
    let mut n_standstills = 0;
    loop {
        // A process that has ended keeps its times until it is reaped.
        let cpu = cpu_ms(child.id());
        let has_run = cpu > Some(*used_cpu_ms);
        *used_cpu_ms = cpu.unwrap_or(0).max(*used_cpu_ms);
        match child.try_wait() {
            // A terminal interrupts the child too, which is no crash.
            _ if is_interrupted() => {
                stopped(child, Stop::Interrupted);
                return Termination::Stopped(Stop::Interrupted);
            }
            Ok(Some(status)) => return Termination::Ended(status),
            Ok(None) => {}
            Err(error) => {
                return Termination::NotStarted(format!("it cannot be waited for: {error}"));
            }
        }

        let is_alive = lines.read(on_line)
            || (life == Liveness::Processor && (cpu.is_none() || cpu > silence.first_cpu_ms));
        if is_alive {
            silence = Silence::begin(cpu);
        } else {
            silence.extend(child.id(), cpu);
        }

        let is_still = life == Liveness::None && !has_run && is_at_standstill(child.id());
        n_standstills = if is_still { n_standstills + 1 } else { 0 };

        let memory = memory_bytes(child.id()).unwrap_or(0);
        let stop = if memory > limits.memory_bytes {
            Some(Stop::OutOfMemory { bytes: memory })
        } else if lines.n_bytes > LINES_BYTES_MAX {
            Some(Stop::TooManyLines)
        } else if silence.length > limits.silence || n_standstills == N_STANDSTILLS {
            let cpu_ms = cpu
                .zip(silence.first_cpu_ms)
                .map(|(now, then)| now.saturating_sub(then));
            Some(Stop::Silent {
                after: limits.silence,
                cpu_ms,
            })
        } else if start.elapsed() > limits.time {
            Some(Stop::OutOfTime)
        } else {
            None
        };
        if let Some(stop) = stop {
            return stopped(child, stop);
        }

        // Poll often at first, so that a short process is not delayed by a long sleep.
        std::thread::sleep(POLL_INTERVAL.min(start.elapsed() / 4 + Duration::from_millis(1)));
    }
}

/// Kills the process and reaps it. A process that has exited in the meantime is reported as a
/// normal exit.
fn stopped(child: &mut Child, stop: Stop) -> Termination {
    if let Ok(Some(status)) = child.try_wait() {
        return Termination::Ended(status);
    }
    let killed = child.kill();
    match (killed, child.wait()) {
        (Ok(()), Ok(_)) => Termination::Stopped(stop),
        (Err(error), _) | (_, Err(error)) => {
            Termination::NotStarted(format!("it cannot be stopped: {error}"))
        }
    }
}

/// Waits briefly for the reader threads, each of which drops its reference at the end of its
/// stream.
fn wait_for_output(captures: &[&Arc<Mutex<Capture>>]) {
    let start = Instant::now();
    while captures
        .iter()
        .any(|capture| Arc::strong_count(capture) > 1)
        && start.elapsed() < OUTPUT_DRAIN_TIMEOUT
    {
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// An incremental reader of the file that a process appends its protocol lines to.
struct Lines {
    path: Option<PathBuf>,
    n_bytes: u64,
    /// An incomplete last line.
    partial: Vec<u8>,
    unreadable: Option<String>,
}

impl Lines {
    fn new(path: Option<&Path>) -> Lines {
        Lines {
            path: path.map(Path::to_owned),
            n_bytes: 0,
            partial: Vec::new(),
            unreadable: None,
        }
    }

    /// Reads new data in bounded chunks. Returns `true` if a complete line was read.
    fn read(&mut self, on_line: &mut dyn FnMut(Line)) -> bool {
        let mut was_line = false;
        while let Some(piece) = self.piece().filter(|piece| !piece.is_empty()) {
            for byte in piece {
                if byte == b'\n' {
                    was_line = true;
                    self.finish(on_line);
                } else {
                    self.partial.push(byte);
                }
            }
            if self.n_bytes > LINES_BYTES_MAX {
                break;
            }
        }
        was_line
    }

    fn piece(&mut self) -> Option<Vec<u8>> {
        let mut file = File::open(self.path.as_ref()?).ok()?;
        file.seek(SeekFrom::Start(self.n_bytes)).ok()?;
        let mut piece = Vec::new();
        let n_read = file.take(READ_BYTES_MAX).read_to_end(&mut piece).ok()?;
        self.n_bytes += u64::try_from(n_read).unwrap_or(u64::MAX);
        Some(piece)
    }

    /// Parses the buffered line and passes it on.
    fn finish(&mut self, on_line: &mut dyn FnMut(Line)) {
        let line = std::mem::take(&mut self.partial);
        if line.iter().all(u8::is_ascii_whitespace) {
            return;
        }
        match serde_json::from_slice(&line) {
            Ok(line) => on_line(line),
            Err(error) => {
                self.unreadable
                    .get_or_insert_with(|| format!("a line of its output cannot be read: {error}"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Limits = Limits {
        time: Duration::from_secs(300),
        silence: Duration::from_secs(300),
        memory_bytes: 1 << 30,
        kept_bytes: 1000,
    };

    #[cfg(unix)]
    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    #[cfg(unix)]
    fn lines_are_read_as_they_come_and_the_last_needs_no_end() {
        let file =
            std::env::temp_dir().join(format!("interlock-child-{}.jsonl", std::process::id()));
        let script = format!(
            r#"echo '{{"line":"checked","executions":7}}' >> '{0}'; echo nonsense >> '{0}'; printf '{{"line":"x"}}' >> '{0}'"#,
            file.display()
        );
        let mut seen = Vec::new();
        let ended = run(
            &mut shell(&script),
            Some(&file),
            LIMITS,
            Liveness::Lines,
            &mut |line| seen.push(line),
        );
        let _ = std::fs::remove_file(&file);
        assert_eq!(seen, [Line::Checked { executions: 7 }, Line::Unknown]);
        assert!(
            ended
                .unreadable
                .is_some_and(|what| what.starts_with("a line of its output cannot be read"))
        );
    }

    #[test]
    #[cfg(unix)]
    fn a_silent_process_is_stopped_and_reaped() {
        let limits = Limits {
            silence: Duration::from_millis(100),
            ..LIMITS
        };
        let ended = run(
            &mut shell("exec sleep 600"),
            None,
            limits,
            Liveness::Lines,
            &mut |_| (),
        );
        assert!(
            matches!(ended.ending, Termination::Stopped(Stop::Silent { .. })),
            "{ended:?}"
        );
        assert!(ended.elapsed < LIMITS.time);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_process_that_computes_is_alive_until_its_time_is_up() {
        // A busy machine may give the process no tick within a short silence.
        let runs_out_of_time = |silence: Duration| {
            let limits = Limits {
                silence,
                time: 2 * silence,
                ..LIMITS
            };
            let ended = run(
                &mut shell("while :; do :; done"),
                None,
                limits,
                Liveness::Processor,
                &mut |_| (),
            );
            matches!(ended.ending, Termination::Stopped(Stop::OutOfTime))
        };
        let silences = [400, 4_000, 40_000].map(Duration::from_millis);
        assert!(silences.into_iter().any(runs_out_of_time));
    }

    #[test]
    #[cfg(unix)]
    fn a_grandchild_that_holds_the_streams_is_not_waited_for() {
        let start = Instant::now();
        let ended = run(
            &mut shell("sleep 600 & echo $!"),
            None,
            LIMITS,
            Liveness::Lines,
            &mut |_| (),
        );
        assert!(
            matches!(ended.ending, Termination::Ended(status) if status.success()),
            "{ended:?}"
        );
        assert!(start.elapsed() < LIMITS.time);
        let grandchild: u32 = ended.stdout_text().trim().parse().unwrap();
        assert!(
            shell(&format!("kill {grandchild}"))
                .status()
                .unwrap()
                .success()
        );
    }

    #[test]
    fn what_cannot_be_started_is_said() {
        let ended = run(
            &mut Command::new("/no/such/program"),
            None,
            LIMITS,
            Liveness::Lines,
            &mut |_| (),
        );
        assert!(matches!(ended.ending, Termination::NotStarted(_)));
    }
}
