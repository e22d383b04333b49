//! The redirection of the calls that the test's own process makes through the hooks.

use std::ffi::{CStr, c_int, c_long};
use std::io::Write;
use std::sync::atomic::Ordering::{Acquire, Release};

use super::calls::{self, ADDRESS_BYTES, Call, Operand, PathCall, StatusBuffer, Text};
use super::mailbox::{Mailbox, PATH_BYTES, Question, Root, Slot};
use super::shortcuts::{Shortcut, below};
use super::{active_mailbox, mailbox_for_hooks};
use crate::private_copy::Intent;
use crate::sys::footprint::c;
use crate::sys::linux::kernel::{self, Arguments, Errno, Result};
use crate::sys::linux::memory::check_readable;

/// Makes a system call through `call`, with its paths redirected.
///
/// # Safety
/// The call must be sound. A pointer that the kernel would refuse is allowed.
#[inline]
pub(in crate::sys) unsafe fn around(
    number: c_long,
    arguments: Arguments,
    mut call: impl FnMut(c_long, Arguments) -> Result,
) -> Result {
    match mailbox_for_hooks().filter(|_| calls::describe(number, arguments).is_some()) {
        // SAFETY: the precondition is the same.
        Some(mailbox) => unsafe { redirect(mailbox, number, arguments, &mut call) },
        None => call(number, arguments),
    }
}

/// Makes a system call that has no emulation, with its paths redirected.
///
/// # Safety
/// As for [`around`].
pub(in crate::sys) unsafe fn real_call(number: c_long, arguments: Arguments) -> Result {
    // SAFETY: the precondition is the same.
    unsafe {
        around(number, arguments, |number, arguments| {
            kernel::call(number, arguments)
        })
    }
}

/// Calls `call` with the replacement of a path, if it needs one.
///
/// # Safety
/// A readable path must be a C string.
pub(in crate::sys) unsafe fn with_path(
    operand: Operand,
    call: impl FnOnce(Option<&[u8]>) -> Result,
) -> Result {
    let Some(mailbox) = mailbox_for_hooks() else {
        return call(None);
    };
    // SAFETY: the precondition is the same.
    let answer = unsafe { ask_about(mailbox, [Some(operand), None]) }?;
    call(
        answer
            .as_ref()
            .map(|slot| slot.texts.get(0))
            .filter(|path| !path.is_empty()),
    )
}

/// Calls `read` with the absolute path under which the test knows a file, which need not exist.
///
/// # Safety
/// A readable path must be a C string.
pub(in crate::sys) unsafe fn with_name<T>(
    operand: Operand,
    read: impl FnOnce(&[u8]) -> T,
) -> Option<T> {
    let mailbox = active_mailbox()?;
    let mut slot = mailbox.take();
    // SAFETY: the precondition is the same.
    if !unsafe { write_operand(&mut slot, &operand) }.ok()? {
        return None;
    }
    slot.ask(Question::Name {
        follows: operand.follows,
        must_exist: false,
    })
    .ok()?;
    Some(read(slot.texts.get(0)))
}

/// Calls `read` with the canonical path of a file, unless the real files give the same.
///
/// # Safety
/// A readable path must be a C string.
pub(in crate::sys) unsafe fn with_real_name(
    path: usize,
    read: impl FnOnce(Option<&[u8]>) -> Result,
) -> Result {
    let Some(mailbox) = mailbox_for_hooks() else {
        return read(None);
    };
    let mut slot = mailbox.take();
    let operand = Operand::new(c::AT_FDCWD, path, Intent::Inspect);
    // SAFETY: the precondition is the same.
    if !unsafe { write_operand(&mut slot, &operand) }?
        || shortcut(mailbox, &slot, 0, operand.intent) == Some(Shortcut::Unchanged)
    {
        return read(None);
    }
    slot.ask(Question::Name {
        follows: true,
        must_exist: true,
    })?;
    read(Some(slot.texts.get(0)))
}

/// Calls `read` with the name of the working directory, unless the kernel's name is right.
pub(in crate::sys) fn working_directory(read: impl FnOnce(Option<&[u8]>) -> Result) -> Result {
    match mailbox_for_hooks().filter(|mailbox| mailbox.is_diverting.load(Acquire)) {
        // SAFETY: the path is a C string.
        Some(_) => unsafe { with_real_name(c".".as_ptr() as usize, read) },
        None => read(None),
    }
}

/// Returns the rest of a canonical path in the test's `TMPDIR`.
pub(in crate::sys) fn within_temporary(path: &[u8]) -> Option<&[u8]> {
    below(path, active_mailbox()?.root(Root::CanonicalTemporary))
}

/// Ends the execution if it may not connect a socket to this address. `None` stands for an abstract Unix socket.
pub(in crate::sys) fn check_peer(socket: i32, peer: Option<std::net::SocketAddr>) {
    let question = peer.map_or(Question::AbstractPeer, |peer| Question::Peer(socket, peer));
    let mailbox = mailbox_for_hooks();
    if mailbox.is_some_and(|mailbox| mailbox.take().ask(question).is_err()) {
        crate::sys::exit(1);
    }
}

/// Ends the execution if another test uses this port.
pub(in crate::sys) fn claim_port(port: u16) {
    if active_mailbox().is_some_and(|mailbox| mailbox.take().ask(Question::Port(port)).is_err()) {
        crate::sys::exit(1);
    }
}

/// Ends the execution if another test uses this abstract address.
pub(in crate::sys) fn claim_name(name: &[u8]) {
    if let Some(mailbox) = active_mailbox() {
        let mut slot = mailbox.take();
        if slot.texts.push(name).is_ok() && slot.ask(Question::AbstractName).is_err() {
            crate::sys::exit(1);
        }
    }
}

#[inline(never)]
unsafe fn redirect(
    mailbox: &'static Mailbox,
    number: c_long,
    arguments: Arguments,
    call: &mut dyn FnMut(c_long, Arguments) -> Result,
) -> Result {
    // SAFETY: the caller guarantees the arguments, and each buffer is read after the kernel has filled it.
    unsafe {
        let (described, is_confined) = match calls::describe(number, arguments) {
            Some(Call::OpenHow) if check_readable(arguments[2]).is_ok() => {
                calls::describe_open_how(
                    arguments,
                    (arguments[2] as *const [u64; 3]).read_unaligned(),
                )
            }
            Some(described) => (described, false),
            None => return call(number, arguments),
        };
        match described {
            Call::Paths(paths) => {
                let result = match ask_about(mailbox, paths.operands)? {
                    None => call(number, arguments),
                    // Its callers know this error from older kernels.
                    Some(_) if is_confined => Err(Errno(c::ENOSYS)),
                    Some(slot) => call_with_answer(paths, &slot, call),
                }?;
                paths
                    .status
                    .inspect(|buffer| show_identity(mailbox, *buffer));
                Ok(result)
            }
            Call::WorkingDirectory => working_directory(|name| match name {
                None => call(number, arguments),
                Some(name) if name.len() >= arguments[1] => Err(Errno(c::ERANGE)),
                Some(name) => {
                    (arguments[0] as *mut u8).copy_from(name.as_ptr(), name.len() + 1);
                    Ok(name.len() + 1)
                }
            }),
            Call::SocketName(address_idx) => {
                let (start, size) = (arguments[address_idx], arguments[address_idx + 1]);
                let room = (start != 0 && check_readable(size).is_ok())
                    .then(|| (size as *const u32).read_unaligned());
                let result = call(number, arguments)?;
                room.inspect(|room| {
                    show_socket_name(mailbox, start, size as *mut u32, *room as usize)
                });
                Ok(result)
            }
            _ => call(number, arguments),
        }
    }
}

fn call_with_answer(
    mut paths: PathCall,
    slot: &Slot,
    call: &mut dyn FnMut(c_long, Arguments) -> Result,
) -> Result {
    let (address, address_length) = calls::address_of_path(slot.texts.get(0));
    for (operand_idx, operand) in paths.operands.into_iter().flatten().enumerate() {
        match (slot.texts.get(operand_idx), operand.text) {
            ([], _) => {}
            (_, Text::Address(..)) => {
                paths.replace(&operand, address.as_ptr() as usize, address_length)
            }
            (path, _) => paths.replace(&operand, path.as_ptr() as usize, path.len()),
        }
    }
    call(paths.number, paths.arguments)
}

/// Returns the message with the replacements of a call's paths, if any has one.
unsafe fn ask_about(
    mailbox: &'static Mailbox,
    operands: [Option<Operand>; 2],
) -> Result<Option<Slot>> {
    let mut slot = mailbox.take();
    let mut shortcuts = [Some(Shortcut::Unchanged), Some(Shortcut::Unchanged)];
    for (operand_idx, operand) in operands.iter().flatten().enumerate() {
        // SAFETY: the caller guarantees the path.
        if !unsafe { write_operand(&mut slot, operand) }? {
            return Ok(None);
        }
        shortcuts[operand_idx] = shortcut(mailbox, &slot, operand_idx, operand.intent);
    }
    if let [Some(first), Some(second)] = &shortcuts {
        slot.texts.clear();
        slot.texts.push(first.replacement())?;
        slot.texts.push(second.replacement())?;
    } else {
        mailbox
            .test_process
            .store(std::process::id() as i32, Release);
        slot.ask(Question::Redirect(operands.map(|given| {
            given.map(|operand| (operand.intent, operand.follows))
        })))?;
    }
    let has_replacement =
        (0..operands.len()).any(|operand_idx| !slot.texts.get(operand_idx).is_empty());
    Ok(has_replacement.then_some(slot))
}

fn shortcut(
    mailbox: &Mailbox,
    slot: &Slot,
    operand_idx: usize,
    intent: Intent,
) -> Option<Shortcut> {
    let [base, path] = [0, 1].map(|text_idx| slot.texts.get(2 * operand_idx + text_idx));
    Shortcut::of(mailbox, base, path, intent)
}

/// Adds the two texts of a path. Returns `false` if it names no file, so that the kernel can have it.
unsafe fn write_operand(slot: &mut Slot, operand: &Operand) -> Result<bool> {
    // SAFETY: the memory is readable, and the caller guarantees its form.
    let path = unsafe {
        match operand.text {
            Text::None => Some(&b""[..]),
            Text::Path(start) | Text::PathOrEmpty(start) if check_readable(start).is_ok() => {
                Some(CStr::from_ptr(start as *const _).to_bytes()).filter(|path| {
                    path.len() < PATH_BYTES
                        && (!path.is_empty() || operand.text != Text::Path(start))
                })
            }
            Text::Address(start, length @ 1..=ADDRESS_BYTES)
                if start != 0
                    && check_readable(start)
                        .and(check_readable(start + length - 1))
                        .is_ok() =>
            {
                calls::path_in_address(std::slice::from_raw_parts(start as *const u8, length))
            }
            _ => None,
        }
    };
    let Some(path) = path else {
        return Ok(false);
    };

    let mut is_in_tree = true;
    let base = slot.texts.push_with(|room| {
        let length = if path.starts_with(b"/") {
            0
        } else {
            read_base(operand.directory, room)?
        };
        // A pipe or a socket has a name such as `pipe:[7]`.
        is_in_tree = length == 0 || room[0] == b'/';
        Ok(length)
    });
    let is_closed =
        || operand.directory != c::AT_FDCWD && kernel::flags(operand.directory).is_none();
    match base {
        // Without the directory's name, nobody can tell where a change would go.
        Err(error) if operand.intent.changes() && !is_closed() => Err(error),
        Err(_) => Ok(false),
        Ok(()) => slot.texts.push(path).map(|()| is_in_tree),
    }
}

/// Reads the kernel's name of an open file or of the working directory, and returns its length.
fn read_base(directory: c_int, room: &mut [u8]) -> Result {
    let (start, length) = (room.as_mut_ptr() as usize, room.len());
    if directory == c::AT_FDCWD {
        // SAFETY: the buffer has this size. The result counts the null byte.
        return unsafe { kernel::call(c::SYS_getcwd, [start, length]) }.map(|n_bytes| n_bytes - 1);
    }
    let mut link = [0_u8; 48];
    write!(&mut link[..], "/proc/thread-self/fd/{directory}").expect("a number has few digits");
    // SAFETY: the link is a C string, and the buffer has this size.
    unsafe {
        kernel::call(
            c::SYS_readlinkat,
            [c::AT_FDCWD as usize, link.as_ptr() as usize, start, length],
        )
    }
}

/// Gives a copy or a shadow the identity of its original, in a status that the kernel has just written.
unsafe fn show_identity(mailbox: &'static Mailbox, buffer: StatusBuffer) {
    // SAFETY: the caller guarantees the memory.
    let bytes =
        unsafe { std::slice::from_raw_parts_mut(buffer.address as *mut u8, buffer.length()) };
    let private = buffer.read(bytes);
    if !mailbox.may_have_inode(private.id.1) {
        return;
    }
    let mut slot = mailbox.take();
    if let (Ok(()), Question::Identity(shown)) =
        (slot.ask(Question::Identity(private)), slot.question)
    {
        buffer.write(bytes, shown);
    }
}

/// Gives a socket the path that the test chose, in an address that the kernel has just written.
unsafe fn show_socket_name(mailbox: &'static Mailbox, start: usize, size: *mut u32, room: usize) {
    // SAFETY: the kernel has written the size, and as much of the address as there is room for.
    let address = unsafe {
        std::slice::from_raw_parts_mut(start as *mut u8, room.min(size.read_unaligned() as usize))
    };
    let Some(path) = calls::path_in_address(address).filter(|_| mailbox.is_diverting.load(Acquire))
    else {
        return;
    };
    let mut slot = mailbox.take();
    if slot
        .texts
        .push(path)
        .and_then(|()| slot.ask(Question::SocketName))
        .is_ok()
    {
        let (shown, length) = calls::address_of_path(slot.texts.get(0));
        // SAFETY: the caller has this much room.
        unsafe {
            (start as *mut u8).copy_from(shown.as_ptr(), length.min(room));
            size.write_unaligned(length as u32);
        }
    }
}
