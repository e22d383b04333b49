//! A command line of the compiler or of rustdoc, as cargo gives it to a wrapper.

use std::ffi::{OsStr, OsString};
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};

use crate::build::recording::RECORD_VARIABLE;

/// The length from which arguments go into a file. Windows allows 32,767 characters, with quotes.
const N_BYTES_MAX: usize = 24_000;

/// The flags that change the paths in a program.
const PATH_FLAGS: [&str; 5] = [
    "--remap-path-prefix",
    "--remap-path-scope",
    "-Zremap-path-scope",
    "-Zremap-cwd-prefix",
    "-Zlocation-detail",
];

#[derive(Clone)]
pub(crate) struct Invocation {
    /// The user's wrappers, followed by the compiler.
    pub(crate) programs: Vec<OsString>,
    pub(crate) arguments: Vec<OsString>,
    /// `true` if cargo found the arguments too long for a command line.
    has_file: bool,
}

impl Invocation {
    /// Replaces each argument `@FILE` by the file's lines.
    pub(crate) fn new(programs: Vec<OsString>, given: &[OsString]) -> io::Result<Invocation> {
        let (mut arguments, mut has_file) = (Vec::new(), false);
        for argument in given {
            let file = argument.to_str().and_then(|own| own.strip_prefix('@'));
            match file.filter(|own| Path::new(own).is_file()) {
                Some(file) => {
                    arguments.extend(std::fs::read_to_string(file)?.lines().map(OsString::from));
                    has_file = true;
                }
                None => arguments.push(argument.clone()),
            }
        }
        Ok(Invocation {
            programs,
            arguments,
            has_file,
        })
    }

    /// Returns the last value of a flag such as `--target` or `-Cdebuginfo`.
    pub(crate) fn value_of(&self, flag: &str) -> Option<&str> {
        let mut starts = (0..self.arguments.len()).rev();
        starts.find_map(|start| Some(leading_value(&self.arguments[start..], flag)?.0))
    }

    /// Returns `true` for a crate from a registry or from git. Cargo caps their lints, but so may the
    /// user's flags those of the workspace, whose files have relative paths.
    pub(crate) fn is_dependency(&self) -> bool {
        let mut paths = self.arguments.iter().map(Path::new);
        let source = paths.find(|own| own.extension().is_some_and(|own| own == "rs"));
        self.value_of("--cap-lints").is_some() && source.is_none_or(Path::is_absolute)
    }

    /// Removes every occurrence of a flag, with its value.
    pub(crate) fn remove(&mut self, flag: &str) {
        for start in (0..self.arguments.len()).rev() {
            if let Some((_, n_words)) = leading_value(&self.arguments[start..], flag) {
                self.arguments.drain(start..start + n_words);
            }
        }
    }

    /// Removes the flags that change paths. The recorder and the scheduler know the workspace's lines,
    /// and tell them from those of dependencies, by their paths.
    pub(crate) fn keep_true_paths(&mut self) {
        for flag in PATH_FLAGS {
            self.remove(flag);
        }
    }

    /// Runs the command through `start`. A file of arguments lies in `folder` meanwhile.
    pub(crate) fn run<T>(
        &self,
        folder: &Path,
        start: impl FnOnce(&mut Command) -> io::Result<T>,
    ) -> io::Result<T> {
        let (program, others) = self
            .programs
            .split_first()
            .ok_or(io::ErrorKind::InvalidInput)?;
        let mut command = Command::new(program);
        // Macros run inside the compiler, and have the runtime too.
        command.args(others).env(RECORD_VARIABLE, "");
        let lines = self.arguments.join(OsStr::new("\n"));
        let needs_file = self.has_file || (cfg!(windows) && lines.len() > N_BYTES_MAX);
        if !needs_file {
            return start(command.args(&self.arguments));
        }

        let file = folder.join(format!("arguments-{}", std::process::id()));
        std::fs::write(&file, lines.as_encoded_bytes())?;
        let result = start(command.arg(flag("@", &file)));
        std::fs::remove_file(file)?;
        result
    }
}

/// Returns an argument that ends in a path.
pub(crate) fn flag(start: &str, path: &Path) -> OsString {
    OsString::from_iter([start.as_ref(), path.as_os_str()])
}

/// Returns the flag that makes a program name the files below `from` as if they were below `to`.
pub(crate) fn remap(from: &Path, to: &Path) -> OsString {
    OsString::from_iter([
        "--remap-path-prefix=".as_ref(),
        from.as_os_str(),
        "=".as_ref(),
        to.as_os_str(),
    ])
}

/// Runs a command, and returns a copy of its stderr. Each line is passed on at once, because cargo
/// waits for one of them to start the crate's dependents.
pub(crate) fn run_aloud(command: &mut Command) -> io::Result<(ExitStatus, Vec<u8>)> {
    let mut child = command.stderr(Stdio::piped()).spawn()?;
    let mut stream = BufReader::new(child.stderr.take().expect("stderr is piped"));
    let mut copy = Vec::new();
    while let n_bytes @ 1.. = stream.read_until(b'\n', &mut copy)? {
        io::stderr().write_all(&copy[copy.len() - n_bytes..])?;
    }
    Ok((child.wait()?, copy))
}

/// Returns the value of a flag with which the words begin, and the number of words that both take.
fn leading_value<'a>(words: &'a [OsString], flag: &str) -> Option<(&'a str, usize)> {
    let word = |word_idx: usize| words.get(word_idx)?.to_str();
    let after = |word: &'a str, name: &str| word.strip_prefix(name)?.strip_prefix('=');
    match word(0)? {
        first if first == flag => Some((word(1)?, 2)),
        first @ ("-C" | "-Z") => Some((after(word(1)?, flag.strip_prefix(first)?)?, 2)),
        first => Some((after(first, flag)?, 1)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_is_found_in_each_spelling() {
        let words = "--a 1 -C b=2 --ab=3 --a=4=5 -Cb=6 -C c=7".split(' ');
        let mut line = Invocation::new(Vec::new(), &Vec::from_iter(words.map(Into::into))).unwrap();
        assert_eq!(
            ["--a", "-Cb", "-Cc", "-Cd"].map(|flag| line.value_of(flag)),
            [Some("4=5"), Some("6"), Some("7"), None]
        );

        line.remove("--a");
        line.remove("-Cb");
        assert_eq!(line.arguments, ["--ab=3", "-C", "c=7"]);
    }
}
