//! The comparing, moving and rewriting of files, with their attributes.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::os::unix::fs::{PermissionsExt, lchown, symlink};
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use super::entry::{FileId, FileState};

/// The name under which a file from another file system is completed, beside its place.
const UNFINISHED: &str = ".interlock-unfinished";

/// Returns the state of a file, or of a symbolic link itself.
pub(super) fn state(path: &Path) -> Option<FileState> {
    Some(FileState::of(&path.symlink_metadata().ok()?))
}

/// Returns `true` if two regular files have the same bytes, or two symbolic links the same target.
pub(super) fn have_same_content(first: &Path, second: &Path) -> bool {
    match (state(first), state(second)) {
        (Some(a), Some(b)) if a.is_regular() && b.is_regular() => {
            a.size == b.size && have_same_bytes(first, second).unwrap_or(false)
        }
        (Some(a), Some(b)) if a.is_symlink() && b.is_symlink() => {
            first.read_link().ok() == second.read_link().ok()
        }
        _ => false,
    }
}

/// Returns the files that processes have open for writing, as far as proc(5) shows them.
pub(super) fn open_for_writing() -> BTreeSet<FileId> {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let links = entries(Path::new("/proc")).flat_map(|process| entries(&process.path().join("fd")));
    let written = links.filter(|link| {
        link.metadata()
            .is_ok_and(|own| !own.permissions().readonly())
    });
    written
        .filter_map(|link| Some(state(&link.path().read_link().ok()?)?.id))
        .collect()
}

/// Gives a file the content of `copy`. It keeps its other names.
pub(super) fn rewrite(path: &Path, copy: &Path) -> io::Result<()> {
    let mut file = File::options().write(true).open(path)?;
    let length = io::copy(&mut File::open(copy)?, &mut file)?;
    file.set_len(length)
}

/// Moves a file or directory back to its path, unless that is taken or its parent has gone.
pub(super) fn move_back(from: &Path, to: &Path) -> io::Result<()> {
    if state(to).is_some() {
        return Err(ErrorKind::AlreadyExists.into());
    }
    to.parent().map(Path::metadata).transpose()?;
    move_to(from, to)
}

/// Moves a file or directory to a free path, also on another file system. A part of it never has that
/// name.
pub(super) fn move_to(from: &Path, to: &Path) -> io::Result<()> {
    if let Some(parent) = to.parent() {
        fs::create_dir_all(parent)?;
    }
    match fs::rename(from, to) {
        Err(error) if error.kind() == ErrorKind::CrossesDevices => {}
        result => return result,
    }
    let unfinished = to.with_file_name(UNFINISHED);
    remove_all(&unfinished)?;
    if let Err(error) = copy_all(from, &unfinished).and_then(|()| fs::rename(&unfinished, to)) {
        return remove_all(&unfinished).and(Err(error));
    }
    remove_all(from)
}

/// Gives a file the owner, permissions and time of a state. A directory keeps its time, which any
/// change inside it sets.
pub(super) fn set_attributes(path: &Path, wanted: &FileState) -> io::Result<()> {
    let now = FileState::of(&path.symlink_metadata()?);
    // Only the owner may set a time, and only root an owner. The content matters more than either.
    if now.is_regular() && now.modified_ns != wanted.modified_ns {
        let distance = Duration::from_nanos(wanted.modified_ns.unsigned_abs());
        let time = match wanted.modified_ns {
            0.. => UNIX_EPOCH + distance,
            _ => UNIX_EPOCH - distance,
        };
        let _ = File::open(path).and_then(|file| file.set_modified(time));
    }
    if now.owner != wanted.owner {
        let _ = lchown(path, Some(wanted.owner.0), Some(wanted.owner.1));
    }
    if now.mode != wanted.mode && !now.is_symlink() {
        fs::set_permissions(path, Permissions::from_mode(wanted.mode & 0o7_777))?;
    }
    Ok(())
}

/// Removes a file, or a directory with its content, if there is one.
fn remove_all(path: &Path) -> io::Result<()> {
    match state(path) {
        Some(file) if file.is_directory() => fs::remove_dir_all(path),
        Some(_) => fs::remove_file(path),
        None => Ok(()),
    }
}

fn have_same_bytes(first: &Path, second: &Path) -> io::Result<bool> {
    let mut first = BufReader::new(File::open(first)?);
    let mut second = BufReader::new(File::open(second)?);
    loop {
        let (a, b) = (first.fill_buf()?, second.fill_buf()?);
        let length = a.len().min(b.len());
        if length == 0 || a[..length] != b[..length] {
            return Ok(a.is_empty() && b.is_empty());
        }
        first.consume(length);
        second.consume(length);
    }
}

/// Copies a file or a directory. Sockets and pipes hold no data, and are left out.
fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    let file = FileState::of(&from.symlink_metadata()?);
    if file.is_directory() {
        fs::create_dir(to)?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            copy_all(&from.join(&name), &to.join(&name))?;
        }
    } else if file.is_symlink() {
        symlink(from.read_link()?, to)?;
    } else if file.is_regular() {
        fs::copy(from, to)?;
    } else {
        return Ok(());
    }
    set_attributes(to, &file)
}
