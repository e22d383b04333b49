//! The client of the symbolizer (`model-runner/src/build/instrument/symbols.rs`): a process that reads the
//! test binary's debug information.

use std::fmt::Display;
use std::io::{self, BufRead, BufReader, Write};
use std::ops::Range;
use std::path::PathBuf;
use std::process::{ChildStdin, ChildStdout, Command, Stdio};

use crate::explore_request::THREAD_LOCALS_REQUEST;
use crate::json::Value;
use crate::sys;

/// A position in the source.
pub(crate) struct Line {
    pub(crate) file: PathBuf,
    pub(crate) line: u32,
    /// The column, or 0.
    pub(crate) column: u32,
    /// The function's name in the debug information, or nothing.
    pub(crate) function: String,
}

/// A symbolizer that starts at its first use, and ends with this process.
pub(crate) struct Symbolizer<'a> {
    command: &'a [String],
    connection: Option<io::Result<Connection>>,
}

struct Connection {
    requests: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl<'a> Symbolizer<'a> {
    pub(crate) fn new(command: &'a [String]) -> Symbolizer<'a> {
        Symbolizer {
            command,
            connection: None,
        }
    }

    /// Returns the line of each function at an address of the binary's file, inlined ones first.
    pub(crate) fn lines_at(&mut self, address: usize) -> Vec<Option<Line>> {
        self.ask(address).iter().map(parse_line).collect()
    }

    /// Returns the name of each thread-local, and its bytes within a thread's block.
    pub(crate) fn thread_locals(&mut self) -> Vec<(String, Range<usize>)> {
        let answer = self.ask(THREAD_LOCALS_REQUEST);
        answer.iter().filter_map(parse_variable).collect()
    }

    fn ask(&mut self, request: impl Display) -> Vec<Value> {
        let Ok(connection) = self
            .connection
            .get_or_insert_with(|| Connection::open(self.command))
        else {
            return Vec::new();
        };
        connection.ask(request).unwrap_or_else(|error| {
            self.connection = Some(Err(error));
            Vec::new()
        })
    }

    /// Returns a note if some lines could not be read.
    pub(crate) fn problem(&self) -> Option<String> {
        let error = self.connection.as_ref()?.as_ref().err()?;
        Some(format!(
            "the lines of the test binary could not be read: {error}"
        ))
    }
}

impl Connection {
    fn open(command: &[String]) -> io::Result<Connection> {
        let (program, arguments) = command.split_first().ok_or(io::ErrorKind::NotFound)?;
        // `std` would do this in `main`, which the search never reaches.
        sys::ignore_broken_pipes();
        let child = Command::new(program)
            .args(arguments)
            .arg(std::env::current_exe()?)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let requests = child.stdin.ok_or(io::ErrorKind::BrokenPipe)?;
        let answers = child.stdout.ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Connection {
            requests,
            answers: BufReader::new(answers),
        })
    }

    fn ask(&mut self, request: impl Display) -> io::Result<Vec<Value>> {
        self.requests.write_all(format!("{request}\n").as_bytes())?;
        let mut answer = String::new();
        self.answers.read_line(&mut answer)?;
        match Value::parse(&answer) {
            Some(Value::Array(items)) => Ok(items),
            _ => Err(io::Error::other("the symbolizer gave no answer")),
        }
    }
}

fn parse_variable(variable: &Value) -> Option<(String, Range<usize>)> {
    let (start, size) = (variable[1].as_u64()?, variable[2].as_u64()?);
    let bytes = start as usize..(start + size) as usize;
    Some((variable[0].as_str()?.to_owned(), bytes))
}

fn parse_line(frame: &Value) -> Option<Line> {
    Some(Line {
        file: frame[0].as_str()?.into(),
        line: frame[1].as_u64()? as u32,
        column: frame[2].as_u64().unwrap_or(0) as u32,
        function: frame[3].as_str().unwrap_or_default().to_owned(),
    })
}
