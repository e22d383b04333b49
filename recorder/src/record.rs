//! The process's record file. `lints/src/recorded/record.rs` reads it, and describes the format.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::{LazyLock, Mutex};
use std::time::UNIX_EPOCH;

use crate::actor::hash;
use crate::locked;
use crate::settings::SETTINGS;

static FILE: LazyLock<Mutex<Option<File>>> =
    LazyLock::new(|| Mutex::new(create().inspect_err(complain).ok()));

/// Appends a line. Nothing is buffered, so a killed process loses no line.
pub(crate) fn write(line: &str) {
    let mut file = locked(&FILE);
    let line = line.replace(['\n', '\r'], " ") + "\n";
    if let Some(Err(error)) = file.as_mut().map(|file| file.write_all(line.as_bytes())) {
        complain(&error);
        *file = None;
    }
}

/// Appends a line unless the record has it. Returns `true` if it was new.
pub(crate) fn write_once(line: &str) -> bool {
    static WRITTEN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let is_new = locked(&WRITTEN).insert(line.to_owned());
    if is_new {
        write(line);
    }
    is_new
}

/// Records a remark for the user. A test's processes do not print it, since their output may be tested.
pub(crate) fn note(text: &str) {
    if write_once(&format!("note\t{text}")) && !SETTINGS.is_test {
        print(text);
    }
}

/// Prints to stderr, past the capture of the test harness.
pub(crate) fn print(text: &str) {
    // A stuck thread may hold the lock of `stderr`, which a second descriptor avoids.
    #[cfg(unix)]
    let stream = std::os::fd::AsFd::as_fd(&io::stderr())
        .try_clone_to_owned()
        .map(File::from);
    #[cfg(not(unix))]
    let stream = io::Result::Ok(io::stderr());
    let _ =
        stream.and_then(|mut stream| stream.write_all(format!("\ninterlock: {text}\n").as_bytes()));
}

fn create() -> io::Result<File> {
    let folder = SETTINGS.folder.as_ref().ok_or(io::ErrorKind::NotFound)?;
    std::fs::create_dir_all(folder)?;

    // The digest lists every source file, so only the first process of a build writes it.
    let source = SETTINGS.source_digest();
    let written = create_file(
        folder,
        format!("source-{:x}", hash(source)),
        format!("source\t{source}\n"),
    );
    if matches!(&written, Err(error) if error.kind() != io::ErrorKind::AlreadyExists) {
        return written;
    }
    let now_ns = UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
    create_file(
        folder,
        format!("{now_ns}-{}", std::process::id()),
        String::new(),
    )
}

fn create_file(folder: &Path, name: String, facts: String) -> io::Result<File> {
    let path = folder.join(name + ".record");
    let mut file = File::options().append(true).create_new(true).open(path)?;
    file.write_all(format!("cargo interlock record 1\n{facts}").as_bytes())?;
    Ok(file)
}

fn complain(error: &io::Error) {
    print(&format!(
        "failed to write the record, which ends here: {error}"
    ));
}
