//! The log of the part `test`, from which the job learns which tests have failed. Only libtest knows that.

use std::io::{self, BufRead, BufReader, Write};
use std::process::{Command, ExitStatus};
use std::sync::mpsc::{self, Sender};
use std::time::Duration;

use interlock_reports::internal::FailedTest;

/// The time for which the log is still read after its command has ended. A test may leave a process that keeps it open.
const DRAIN_TIME: Duration = Duration::from_secs(2);
/// The number of lines that are kept of one test's output.
const N_LINES_MAX: usize = 30;

/// The state of the reading, after one of the two lines `failures:` that libtest prints for a binary.
#[derive(Default)]
struct Reader {
    /// The tests whose output has been printed.
    outputs: Vec<FailedTest>,
    /// The lines since the last `failures:`, while they can be its list of names.
    names: Option<Vec<String>>,
}

/// Runs a command whose output goes to stderr. Also returns the tests that it reports as failed.
pub(super) fn run(mut command: Command) -> io::Result<(ExitStatus, Vec<FailedTest>)> {
    let (log, writer) = io::pipe()?;
    let mut child = command.stdout(writer.try_clone()?).stderr(writer).spawn()?;
    // The command has the pipe's other end.
    drop(command);
    let (sender, failures) = mpsc::channel();
    // Not joined: the log stays open for as long as a process that a test has left behind.
    drop(std::thread::spawn(move || {
        copy(BufReader::new(log), &sender);
    }));
    let status = child.wait()?;
    let failed = std::iter::from_fn(|| failures.recv_timeout(DRAIN_TIME).ok());
    Ok((status, failed.collect()))
}

fn copy(log: impl BufRead, failures: &Sender<FailedTest>) {
    let mut reader = Reader::default();
    for mut line in log.split(b'\n').map_while(Result::ok) {
        let failed = reader.read(&String::from_utf8_lossy(&line));
        line.push(b'\n');
        // Without a log or a listener, the tests must still go on.
        let _ = io::stderr().write_all(&line);
        for test in failed {
            let _ = failures.send(test);
        }
    }
}

impl Reader {
    /// Takes the next line, which nextest indents. Returns the failed tests of a binary at its last one.
    fn read(&mut self, line: &str) -> Vec<FailedTest> {
        let text = line.trim();
        let heading = (text.strip_prefix("---- ")).and_then(|it| it.strip_suffix(" stdout ----"));
        if let Some(name) = heading {
            self.names = None;
            self.outputs.push(FailedTest::new(name));
        } else if text == "failures:" {
            self.names = Some(Vec::new());
        } else if text.starts_with("test result: ") {
            return self.finish();
        } else if let Some(names) = &mut self.names {
            names.extend((!text.is_empty()).then(|| text.to_owned()));
        } else if let Some(test) = self.outputs.last_mut() {
            if test.output.len() == N_LINES_MAX {
                test.output.remove(0);
            }
            test.output.push(line.trim_end().to_owned());
        }
        Vec::new()
    }

    fn finish(&mut self) -> Vec<FailedTest> {
        let Reader { outputs, names } = std::mem::take(self);
        let test = |name: String| {
            let printed = outputs.iter().find(|test| test.name == name);
            printed.cloned().unwrap_or_else(|| FailedTest::new(&name))
        };
        names.into_iter().flatten().map(test).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_list_before_a_result_names_failed_tests() {
        let log = "test a ... FAILED\n\nfailures:\n\n---- a stdout ----\nlost\n\nfailures:\n    a\n    b\n\n\
                   test result: FAILED. 0 passed\nrunning 1 test\ntest result: ok. 1 passed\n";
        let mut reader = Reader::default();
        let failed = Vec::from_iter(log.lines().flat_map(|line| reader.read(line)));
        let failed = failed.iter().map(|it| (&*it.name, it.output.concat()));
        assert_eq!(
            Vec::from_iter(failed),
            [("a", "lost".to_owned()), ("b", String::new())]
        );
    }
}
