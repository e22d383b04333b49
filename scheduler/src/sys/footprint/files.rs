//! The claims and the journal's entries for a call that changes files.
//!
//! All that a rollback needs is written before the call, since the process may not outlive it.

use std::ffi::c_int;

use super::origins::{self, Origin, is_private};
use super::paths::{AbsolutePath, At, Status};
use super::{c, claims, is_in_search, journal};
use crate::sys::linux::kernel::{self, Errno, Result};
use crate::undo::internal::{Entry, EntryKind, FileState};

/// The name through which the rollback undoes an exchange of two files.
const EXCHANGED: &[u8] = b".interlock-exchanged";

/// The command of fcntl(2) that chooses the signal of a lease.
const F_SETSIG: c_int = 10;

/// The effect of a call on files, if it succeeds.
#[derive(Clone, Copy)]
pub(in crate::sys) enum Effect {
    None,
    /// The call fails if the file exists.
    Creates(At),
    /// The call creates a file, and writes its name into the path.
    CreatesUnique(At),
    /// The call opens a file for writing or truncates it, and may create it.
    Opens(At),
    /// The call writes to an open file.
    Writes(usize),
    SetsAttributes(At),
    Removes(At),
    /// The call gives a file another name, and may replace a file of that name.
    Moves {
        from: At,
        to: At,
    },
    Exchanges(At, At),
    Links {
        from: At,
        to: At,
    },
    Locks(usize),
}

/// The work that is left when a call has succeeded.
#[derive(Clone, Copy)]
enum Sequel {
    None,
    /// A new file is at this path.
    Created(At),
    /// A file that had this status is at this path, and may have changed.
    Changed(At, Status),
}

/// A path, and the file that is there.
struct Subject {
    path: AbsolutePath,
    status: Option<Status>,
}

impl Effect {
    pub(in crate::sys) fn of_open(path: At, flags: c_int) -> Effect {
        if flags & c::O_CREAT != 0 && flags & c::O_EXCL != 0 {
            Effect::Creates(path)
        } else if flags & (c::O_CREAT | c::O_TRUNC | c::O_ACCMODE) != 0 {
            Effect::Opens(path.following(flags & c::O_NOFOLLOW == 0))
        } else {
            Effect::None
        }
    }
}

/// Makes a call that has this effect.
///
/// # Safety
/// No other thread may change the memory of the paths.
pub(in crate::sys) unsafe fn with_effect(effect: Effect, call: impl FnOnce() -> Result) -> Result {
    if !journal::is_open() {
        return call();
    }
    let sequel = match effect {
        Effect::Writes(file) if origins::is_any_known() => {
            before_writing(file);
            Sequel::None
        }
        Effect::None | Effect::Writes(_) => Sequel::None,
        // SAFETY: the precondition is the same.
        _ => unsafe { prepare(effect) }.unwrap_or(Sequel::None),
    };
    let result = call()?;
    match (effect, sequel) {
        (Effect::Writes(file), _) if origins::is_any_known() => note_write(file),
        // SAFETY: the precondition is the same.
        (_, Sequel::Created(at)) => unsafe { note_creation(at) },
        (_, Sequel::Changed(at, before)) => note_change(at, &before),
        (_, Sequel::None) => {}
    }
    Ok(result)
}

/// Claims the paths, and writes the entries. The paths take much stack, which other system calls should
/// not pay for.
#[inline(never)]
unsafe fn prepare(effect: Effect) -> Option<Sequel> {
    // SAFETY: the caller vouches for the paths.
    unsafe {
        match effect {
            Effect::None | Effect::Writes(_) => None,
            Effect::Creates(at) => before_creating(at, Subject::public(at)?),
            Effect::CreatesUnique(at) => Some(Sequel::Created(at)),
            Effect::Opens(at) => before_opening(at, Subject::public(at)?),
            Effect::SetsAttributes(at) => {
                let mut file = Subject::public(at)?;
                let status = file.claim()?;
                file.note(EntryKind::SettingAttributes, &status, None);
                Some(Sequel::Changed(at, status))
            }
            Effect::Removes(at) => {
                before_removing(&mut Subject::public(at)?);
                None
            }
            Effect::Moves { from, to } => {
                let status = before_moving(Subject::of(from)?, Subject::of(to)?)?;
                Some(Sequel::Changed(to, status))
            }
            Effect::Exchanges(first, second) => {
                before_exchanging(Subject::of(first)?, Subject::of(second)?)
            }
            Effect::Links { from, to } => before_linking(from, to),
            Effect::Locks(descriptor) => {
                claims::take(Subject::public(At::descriptor(descriptor))?.path.as_bytes());
                None
            }
        }
    }
}

fn before_creating(at: At, mut file: Subject) -> Option<Sequel> {
    // Tests with folders of their own all call `create_dir_all` on the common parent.
    if file.status.is_some_and(|status| status.file.is_directory()) {
        claims::share(file.path.as_bytes());
        // Another test may have removed the directory before it gave up its claim.
        if at.status().is_ok() {
            return None;
        }
    }
    claims::take(file.path.as_bytes());
    // The last holder of the claim may have removed the file meanwhile.
    file.status = at.status().ok();
    file.status.is_none().then(|| file.announce(at))
}

fn before_opening(at: At, mut file: Subject) -> Option<Sequel> {
    if file.status.is_some_and(|status| !status.file.is_regular()) {
        return None;
    }
    let is_there = file.status.is_some();
    let status = match file.claim() {
        Some(status) if status.file.is_regular() => status,
        Some(_) if is_there => return None,
        _ => return Some(file.announce(at)),
    };
    note_other_writer(&status);
    if origins::of(&status) == Origin::Older {
        if let Err(reason) = journal::save(EntryKind::Writing, &file.path, &status) {
            stop_if_writable(reason, &file.path, at);
            return None;
        }
        origins::set(&status, Origin::Copied);
        journal::stamp(&status.file);
    }
    Some(Sequel::Changed(at, status))
}

#[inline(never)]
fn before_writing(descriptor: usize) {
    if let Ok(status) = At::descriptor(descriptor).status() {
        note_other_writer(&status);
    }
}

/// Notes a write of something else to an older file, which the test's next stamp would hide. Outside a
/// search, it could be that of another thread.
fn note_other_writer(status: &Status) {
    let is_copied = status.file.is_regular() && origins::of(status) == Origin::Copied;
    if is_copied && is_in_search() && !journal::has_stamp(&status.file) {
        // Without the entry, the rollback keeps no copy of what was written.
        let _ = journal::append(&Entry::about(EntryKind::Shared, status.file, "".as_ref()));
    }
}

fn before_removing(file: &mut Subject) {
    let Some(status) = file.claim() else {
        return;
    };
    if status.file.is_directory() {
        // Older files may have passed through a new directory. One of a process is not made again.
        if !origins::is_of_process(&status) {
            file.note(EntryKind::Removing, &status, None);
        }
    } else if origins::of(&status) == Origin::New {
        file.note(EntryKind::Discarding, &status, None);
    } else if let Err(reason) = journal::save(EntryKind::Removing, &file.path, &status) {
        let mut parent = file.path.clone();
        parent.pop();
        stop_if_writable(reason, &file.path, parent.at());
    }
}

/// Returns the status of the file that moves, unless it stays private.
fn before_moving(mut from: Subject, mut to: Subject) -> Option<Status> {
    let mut kind = EntryKind::Moving;
    let mut status = from.status?;
    if is_private(&from.path) {
        if is_private(&to.path) {
            return None;
        }
        kind = EntryKind::Publishing;
        origins::set(&status, Origin::New);
    } else {
        status = from.claim()?;
        origins::expose(&to.path);
        // A restart after a kill may empty `TMPDIR`. Short of that, the move itself can be undone.
        if origins::is_temporary(&to.path)
            && status.file.is_regular()
            && origins::of(&status) != Origin::New
        {
            let _ = journal::save(EntryKind::Removing, &from.path, &status);
        }
    }
    before_removing(&mut to);
    from.note(kind, &status, Some(&to.path));
    Some(status)
}

/// Notes an exchange as the three moves that have the same result.
fn before_exchanging(mut first: Subject, mut second: Subject) -> Option<Sequel> {
    if is_private(&first.path) && is_private(&second.path) {
        return None;
    }
    origins::expose(&first.path);
    origins::expose(&second.path);
    let (of_first, of_second) = (first.claim()?, second.claim()?);
    let mut aside = Subject {
        path: first.path.clone(),
        status: None,
    };
    aside.path.pop();
    aside.path.push(EXCHANGED);
    first.note(EntryKind::Moving, &of_first, Some(&aside.path));
    second.note(EntryKind::Moving, &of_second, Some(&first.path));
    aside.note(EntryKind::Moving, &of_first, Some(&second.path));
    None
}

unsafe fn before_linking(from: At, to: At) -> Option<Sequel> {
    let status = from.status().ok()?;
    // SAFETY: the caller vouches for the paths.
    let (source, mut link) = unsafe { (Subject::public(from), Subject::of(to)?) };
    if source.is_some() {
        origins::expose(&link.path);
    }
    if is_private(&link.path) || link.claim().is_some() {
        return None;
    }
    if source.is_none() {
        origins::set(&status, Origin::New);
    }
    link.note(EntryKind::Linking, &status, None);
    Some(Sequel::Changed(to, status))
}

/// Returns `true` if a file is open for writing, since the kernel then refuses a read lease (fcntl(2)).
fn has_writer(at: At) -> bool {
    let Ok(file) = at.open(c::O_RDONLY) else {
        return false;
    };
    let control = |command: c_int, value: c_int| {
        // SAFETY: neither command takes a pointer.
        unsafe { kernel::call(c::SYS_fcntl, [file.0, command as usize, value as usize]) }
    };
    // A writer that comes during the lease raises a signal, and `SIGIO` would end the process.
    let _ = control(F_SETSIG, c::SIGURG);
    control(c::F_SETLEASE, c::F_RDLCK) == Err(Errno(c::EAGAIN))
}

/// Ends the process before it changes a file that has no copy, unless the call will fail anyway.
fn stop_if_writable(reason: EntryKind, file: &AbsolutePath, changed: At) {
    let arguments = [
        changed.directory as usize,
        changed.address,
        c::W_OK as usize,
    ];
    // SAFETY: the kernel checks the path's address.
    if unsafe { kernel::call(c::SYS_faccessat, arguments) }.is_ok() || file.is_cut {
        journal::stop(reason, file.as_path());
    }
}

#[inline(never)]
unsafe fn note_creation(at: At) {
    // SAFETY: the caller vouches for the path.
    let Some(file) = (unsafe { Subject::public(at) }) else {
        return;
    };
    if let Some(status) = file.status {
        origins::set(&status, Origin::New);
        file.note(EntryKind::Created, &status, None);
    }
}

#[inline(never)]
fn note_change(at: At, before: &Status) {
    let Ok(status) = at.status() else {
        return;
    };
    if status.file.id != before.file.id {
        let entry = Entry {
            new_id: status.file.id,
            ..Entry::about(EntryKind::Renumbered, before.file, "".as_ref())
        };
        // Without the entry, the rollback takes the file for another one, and sets it aside.
        let _ = journal::append(&entry);
        match origins::of(before) {
            Origin::Older => {}
            origin => origins::set(&status, origin),
        }
    }
    journal::stamp(&status.file);
}

#[inline(never)]
fn note_write(descriptor: usize) {
    if let Ok(status) = At::descriptor(descriptor).status()
        && status.file.is_regular()
        && origins::of(&status) != Origin::Older
    {
        journal::stamp(&status.file);
    }
}

impl Subject {
    /// Returns `None` if the test's call will fail, or if its file has no name.
    unsafe fn of(at: At) -> Option<Subject> {
        let status = match at.status() {
            Ok(status) if status.n_names == 0 => return None,
            Ok(status) => Some(status),
            Err(Errno(c::ENOENT)) => None,
            Err(_) => return None,
        };
        // SAFETY: the kernel has just read a C string there.
        let path = unsafe { at.resolve() };
        // A pipe or a socket has a text such as `pipe:[7]`.
        (path.is_cut || path.as_path().is_absolute()).then_some(Subject { path, status })
    }

    /// Like [`Subject::of`], for a path that others can see.
    unsafe fn public(at: At) -> Option<Subject> {
        // SAFETY: the precondition is the same.
        unsafe { Subject::of(at) }.filter(|file| !is_private(&file.path))
    }

    /// Claims the path and an older file that is there, and returns that file's status.
    fn claim(&mut self) -> Option<Status> {
        if self.path.is_cut {
            return self.status;
        }
        claims::take(self.path.as_bytes());
        // The last holder of the claim may have changed the file meanwhile.
        self.status = self.path.at().status().ok();
        let status = self.status?;
        if origins::of(&status) == Origin::Older && status.file.is_regular() {
            claims::hold(&status, self.path.as_path());
            if has_writer(self.path.at()) {
                journal::stop(EntryKind::InUse, self.path.as_path());
            }
        }
        Some(status)
    }

    /// Notes that a file is about to be created.
    fn announce(&self, at: At) -> Sequel {
        // A symbolic link that leads nowhere has a status, and the file will be elsewhere.
        if !self.path.is_cut && self.status.is_none() {
            let path = self.path.as_path();
            // Without the entry, a kill may leave an empty file.
            let _ = journal::append(&Entry::about(
                EntryKind::Creating,
                FileState::default(),
                path,
            ));
        }
        Sequel::Created(at)
    }

    /// Writes an entry. If that fails, a new file may be left, and an older one is not changed.
    fn note(&self, kind: EntryKind, status: &Status, other: Option<&AbsolutePath>) {
        let entry = Entry {
            other: other.map_or("".as_ref(), AbsolutePath::as_path),
            ..Entry::about(kind, status.file, self.path.as_path())
        };
        let is_cut = self.path.is_cut || other.is_some_and(|other| other.is_cut);
        let is_written = !is_cut && journal::append(&entry).is_ok();
        if !is_written && kind != EntryKind::Created && origins::of(status) != Origin::New {
            journal::stop(EntryKind::NotCopied, entry.path);
        }
    }
}
