//! A command line of the compiler or of rustdoc, as cargo gives it to a wrapper.

use std::ffi::{OsStr, OsString};
use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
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
    /// Changes to the environment.
    pub(crate) variables: Vec<(&'static str, OsString)>,
    /// `true` for a crate from a registry or from git.
    pub(crate) is_dependency: bool,
    /// `true` if cargo found the arguments too long for a command line.
    has_file: bool,
}

impl Invocation {
    /// Replaces each argument `@FILE` by the file's lines.
    pub(crate) fn new(programs: Vec<OsString>, given: &[OsString]) -> io::Result<Invocation> {
        let mut arguments = Vec::new();
        let mut has_file = false;
        for argument in given {
            let file = argument.to_str().and_then(|text| text.strip_prefix('@'));
            match file.filter(|file| Path::new(file).is_file()) {
                Some(file) => {
                    arguments.extend(std::fs::read_to_string(file)?.lines().map(OsString::from));
                    has_file = true;
                }
                None => arguments.push(argument.clone()),
            }
        }
        let mut invocation = Invocation {
            programs,
            arguments,
            // Macros run inside the compiler, and have the recorder too.
            variables: vec![(RECORD_VARIABLE, OsString::new())],
            is_dependency: false,
            has_file,
        };
        // Cargo caps the lints of dependencies, but so may the user's flags those of the workspace,
        // whose files have relative paths.
        invocation.is_dependency = invocation.value_of("--cap-lints").is_some()
            && invocation.source().is_none_or(Path::is_absolute);
        Ok(invocation)
    }

    fn source(&self) -> Option<&Path> {
        let mut paths = self.arguments.iter().map(Path::new);
        paths.find(|path| is_source(path))
    }

    /// Replaces the path of the crate's root, if that is absolute and `moved` has another.
    pub(crate) fn move_source(&mut self, moved: impl FnOnce(&Path) -> Option<PathBuf>) {
        let mut arguments = self.arguments.iter_mut();
        if let Some(source) = arguments.find(|argument| is_source(argument.as_ref()))
            && Path::new(source).is_absolute()
            && let Some(other) = moved(source.as_ref())
        {
            *source = other.into();
        }
    }

    pub(crate) fn crate_name(&self) -> &str {
        self.value_of("--crate-name").unwrap_or_default()
    }

    /// Returns `true` for a binary, example or test. A test has no crate type.
    pub(crate) fn is_program(&self) -> bool {
        self.values_of("--crate-type").all(|kind| kind == "bin")
    }

    /// Returns `true` for a program or a shared library.
    pub(crate) fn is_linked(&self) -> bool {
        let mut kinds = self.values_of("--crate-type");
        self.is_program() || kinds.any(|kind| matches!(kind, "bin" | "cdylib" | "dylib"))
    }

    pub(crate) fn has(&self, word: &str) -> bool {
        self.arguments.iter().any(|argument| argument == word)
    }

    /// Returns the last value of a flag such as `--target` or `-Cdebuginfo`.
    pub(crate) fn value_of(&self, flag: &str) -> Option<&str> {
        self.values_of(flag).last()
    }

    pub(crate) fn values_of<'a>(&'a self, flag: &str) -> impl Iterator<Item = &'a str> {
        let starts = 0..self.arguments.len();
        starts.filter_map(move |start| Some(leading_value(&self.arguments[start..], flag)?.0))
    }

    /// Turns denied lints into warnings.
    pub(crate) fn cap_lints(&mut self) {
        if self.value_of("--cap-lints").is_none() {
            self.arguments.push("--cap-lints=warn".into());
        }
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
        command.args(others).envs(self.variables.iter().cloned());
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

fn is_source(argument: &Path) -> bool {
    argument.extension() == Some("rs".as_ref())
}

/// Returns the value of a flag with which the words begin, and the number of words that both take.
fn leading_value<'a>(words: &'a [OsString], flag: &str) -> Option<(&'a str, usize)> {
    let first = words.first()?.to_str()?;
    if first == flag {
        return Some((words.get(1)?.to_str()?, 2));
    }
    let (setting, name, n_words) = match first {
        "-C" | "-Z" => (words.get(1)?.to_str()?, flag.strip_prefix(first)?, 2),
        _ => (first, flag, 1),
    };
    Some((setting.strip_prefix(name)?.strip_prefix('=')?, n_words))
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
