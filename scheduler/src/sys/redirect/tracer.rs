//! The redirection of the calls of traced processes.
//!
//! A thread stops before a call that the filter selects. If a path must change, the new one is written to
//! memory that the thread has been made to map: the space below its stack pointer may belong to another
//! goroutine. It then stops again after the call, since its code relies on the registers of the arguments.

use std::collections::BTreeMap;
use std::ffi::{OsStr, c_int, c_long};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::{AcqRel, Acquire};

use super::calls::{self, ADDRESS_BYTES, Call, Operand, PathCall, StatusBuffer, Text};
use super::mailbox::PATH_BYTES;
use super::script::FirstLine;
use super::supervisor::Supervisor;
use super::tracee::Tracee;
use crate::private_copy::collisions::claim_port;
use crate::private_copy::{Access, Intent, Refusal, Stop};
use crate::sys::arch::Registers;
use crate::sys::footprint::c;
use crate::sys::linux::kernel::{self, Arguments, Errno};
use crate::sys::linux::network::Address;

/// The signals that stop a whole process: `SIGSTOP`, `SIGTSTP`, `SIGTTIN` and `SIGTTOU`.
const STOPPING_SIGNALS: std::ops::RangeInclusive<c_int> = 19..=22;
/// The signal with which a thread stops after a call (`PTRACE_O_TRACESYSGOOD`).
const AFTER_CALL: c_int = c::SIGTRAP | 0x80;

/// The size of the memory that a thread maps for its paths, or for the arguments of a script.
const ROOM_BYTES: usize = 1 << 20;

type Result<T> = std::result::Result<T, Refusal>;

/// The tracer of one thread and of all that it starts.
struct Tracer {
    supervisor: &'static Supervisor,
    threads: BTreeMap<Tracee, Thread>,
}

#[derive(Default)]
struct Thread {
    /// The address of its room for paths.
    room: Option<usize>,
    /// The registers before the call that is under way, and what is left to do after it.
    pending: Option<(Registers, Sequel)>,
    /// Its process, while a signal has stopped that.
    suspended: Option<c::pid_t>,
}

#[derive(Clone, Copy)]
enum Sequel {
    None,
    /// The call has been replaced by the mapping of the room, and is to be made again.
    Room,
    Status(StatusBuffer),
    /// The call binds a socket to this port, unless a server has it.
    Bound(u16),
    /// The call gives the address of a socket, for which it has this many bytes.
    SocketName {
        address_idx: usize,
        room: usize,
    },
}

/// The fate of a call.
enum Verdict {
    Unchanged,
    /// This call is made in its place.
    Made(c_long, Arguments, Sequel),
    /// It is skipped, with this result.
    Answered(isize),
}

/// Traces a thread that the calling one has seized, until all that it has started have ended.
pub(super) fn trace(supervisor: &'static Supervisor, first: Tracee) {
    let mut tracer = Tracer {
        supervisor,
        threads: BTreeMap::from([(first, Thread::default())]),
    };
    loop {
        let mut status: c_int = 0;
        let arguments = [
            usize::MAX,
            (&raw mut status) as usize,
            (c::__WALL | c::__WNOTHREAD) as usize,
        ];
        // SAFETY: the only pointer is to a local variable.
        match unsafe { kernel::call(c::SYS_wait4, arguments) } {
            Ok(thread) => tracer.on_event(Tracee(thread as c::pid_t), status),
            Err(Errno(c::EINTR)) => {}
            Err(_) => return,
        }
    }
}

impl Tracer {
    /// Handles a status of wait(2).
    fn on_event(&mut self, tracee: Tracee, status: c_int) {
        let (is_stopped, signal, event) =
            (status & 0xff == 0x7f, (status >> 8) & 0xff, status >> 16);
        if !self.threads.contains_key(&tracee) && is_stopped {
            self.supervisor.add_tracee(tracee);
        }
        let thread = self.threads.entry(tracee).or_default();
        if let Some(process) = thread.suspended.take() {
            self.replace_suspended(process, 0);
        }
        if status == 0 {
            self.supervisor.note_success(tracee);
        }
        if !is_stopped {
            self.threads.remove(&tracee);
            return self.supervisor.remove_tracee(tracee);
        }

        match (event, signal) {
            (c::PTRACE_EVENT_SECCOMP, _) => self.before_call(tracee),
            (0, AFTER_CALL) => {
                // An error means that the thread has been killed.
                let _ = self.after_call(tracee);
                tracee.resume(c::PTRACE_CONT, 0);
            }
            (0, signal) => tracee.resume(c::PTRACE_CONT, signal),
            (c::PTRACE_EVENT_EXEC, _) => {
                // The thread now has the id of its process, and new memory.
                if let Some(former) = tracee
                    .other_of_event()
                    .ok()
                    .filter(|former| *former != tracee)
                {
                    self.threads.remove(&former);
                    self.supervisor.remove_tracee(former);
                }
                self.threads.insert(tracee, Thread::default());
                tracee.resume(c::PTRACE_CONT, 0);
            }
            (c::PTRACE_EVENT_STOP, signal) if STOPPING_SIGNALS.contains(&signal) => {
                let process = tracee.process();
                self.threads.entry(tracee).or_default().suspended = process;
                process.inspect(|process| self.replace_suspended(0, *process));
                tracee.resume(c::PTRACE_LISTEN, 0);
            }
            _ => tracee.resume(c::PTRACE_CONT, 0),
        }
    }

    fn replace_suspended(&self, old: c::pid_t, new: c::pid_t) {
        let all = &self.supervisor.mailbox.suspended;
        if new == 0 || all.iter().all(|slot| slot.load(Acquire) != new) {
            all.iter()
                .any(|slot| slot.compare_exchange(old, new, AcqRel, Acquire).is_ok());
        }
    }

    fn before_call(&mut self, tracee: Tracee) {
        let Ok(registers) = tracee.registers() else {
            return;
        };
        let Some(before) = registers else {
            return self
                .supervisor
                .stop(unsupported("is built for another processor"), tracee.0);
        };
        let verdict = match self.decide(tracee, &before) {
            Ok(verdict) => verdict,
            Err(Refusal::Errno(errno)) => Verdict::Answered(-errno as isize),
            Err(Refusal::Stop(stop)) => return self.supervisor.stop(stop, tracee.0),
        };
        let (prepared, request) = match verdict {
            Verdict::Unchanged => (Ok(()), c::PTRACE_CONT),
            Verdict::Answered(result) => (tracee.skip_call(before, result), c::PTRACE_CONT),
            Verdict::Made(number, arguments, sequel) => {
                self.threads.entry(tracee).or_default().pending = Some((before, sequel));
                (
                    tracee.replace_call(before, number, arguments),
                    c::PTRACE_SYSCALL,
                )
            }
        };
        match prepared {
            Ok(()) => tracee.resume(request, 0),
            Err(Errno(c::ESRCH)) => {}
            Err(_) => self
                .supervisor
                .stop(unsupported("cannot be traced"), tracee.0),
        }
    }

    fn decide(&mut self, tracee: Tracee, before: &Registers) -> Result<Verdict> {
        let arguments = before.arguments();
        match calls::describe(before.number(), arguments) {
            // It is newer than this table, and may take a path.
            None => Err(Refusal::Errno(c::ENOSYS)),
            Some(Call::Paths(call)) => self.redirect(tracee, before, call, false),
            Some(Call::OpenHow) => {
                let mut how = [[0; 8]; 3];
                tracee
                    .read(arguments[2], how.as_flattened_mut())
                    .map_err(unreadable)?;
                match calls::describe_open_how(arguments, how.map(u64::from_ne_bytes)) {
                    (Call::Paths(call), is_confined) => {
                        self.redirect(tracee, before, call, is_confined)
                    }
                    _ => Err(Refusal::Errno(c::ENOSYS)),
                }
            }
            Some(Call::WorkingDirectory) => self.working_directory(tracee, arguments),
            Some(Call::SocketName(address_idx)) => {
                let mut room = [0; 4];
                tracee
                    .read(arguments[address_idx + 1], &mut room)
                    .map_err(unreadable)?;
                let room = u32::from_ne_bytes(room) as usize;
                Ok(Verdict::Made(
                    before.number(),
                    arguments,
                    Sequel::SocketName { address_idx, room },
                ))
            }
            Some(Call::Queue) => {
                self.supervisor.note_refusal(unsupported("uses io_uring"));
                Err(Refusal::Errno(c::ENOSYS))
            }
            Some(Call::Unsupported(action)) => Err(Refusal::Stop(unsupported(action))),
        }
    }

    fn redirect(
        &mut self,
        tracee: Tracee,
        before: &Registers,
        mut call: PathCall,
        is_confined: bool,
    ) -> Result<Verdict> {
        let mut texts = Vec::new();
        for operand in call.operands.iter().flatten() {
            let address = match operand.text {
                Text::Address(start, length) => address_at(tracee, start, length),
                _ => None,
            };
            if operand.intent == Intent::Connect
                && address.as_ref().is_some_and(Address::is_abstract)
            {
                self.supervisor.with_copy(|copy| copy.note_server())?;
            }
            if let Some(address) = address
                .and_then(|it| it.parse())
                .filter(|it| it.port() != 0)
            {
                if operand.intent == Intent::Bind {
                    self.supervisor.with_copy(|_| claim_port(address.port()))?;
                    return Ok(Verdict::Made(
                        before.number(),
                        before.arguments(),
                        Sequel::Bound(address.port()),
                    ));
                }
                let socket = (tracee.0, before.arguments()[0] as c_int);
                self.supervisor
                    .with_copy(|copy| copy.check_peer(socket, address))?;
                self.supervisor.note_peer_port(address.port());
            }
            let Some((base, path)) = read_operand(tracee, operand)? else {
                return Ok(Verdict::Unchanged);
            };
            texts.push((*operand, base, path));
        }
        let accesses = Vec::from_iter(texts.iter().map(|(operand, base, path)| Access {
            base,
            path,
            intent: operand.intent,
            follows: operand.follows,
        }));
        let (paths, has_changes) = self.supervisor.with_copy(|copy| {
            Ok::<_, Refusal>((
                copy.redirect(tracee.0, &accesses)?,
                copy.shortcuts().has_changes,
            ))
        })?;
        if paths.iter().all(Option::is_none) {
            // One of the test's own files may be a link to a copy.
            return Ok(match call.status.filter(|_| has_changes) {
                Some(buffer) => {
                    Verdict::Made(before.number(), before.arguments(), Sequel::Status(buffer))
                }
                None => Verdict::Unchanged,
            });
        } else if is_confined {
            return Err(Refusal::Errno(c::ENOSYS));
        }

        let Some(room) = self.threads.entry(tracee).or_default().room else {
            let (access, flags) = (
                c::PROT_READ | c::PROT_WRITE,
                c::MAP_PRIVATE | c::MAP_ANONYMOUS,
            );
            let arguments = [
                0,
                ROOM_BYTES,
                access as usize,
                flags as usize,
                usize::MAX,
                0,
            ];
            return Ok(Verdict::Made(c::SYS_mmap, arguments, Sequel::Room));
        };
        if let (c::SYS_execve, [Some(script)]) = (call.number, paths.as_slice())
            && let Some(line) = FirstLine::of(script)
        {
            return self.interpret(tracee, call.arguments, &line, room);
        }
        for (operand_idx, ((operand, ..), path)) in texts.iter().zip(paths).enumerate() {
            let Some(path) = path.as_ref().map(|path| path.as_os_str().as_bytes()) else {
                continue;
            };
            let (address, length) = calls::address_of_path(path);
            let bytes = match operand.text {
                Text::Address(..) => address[..length].to_vec(),
                _ if path.len() >= PATH_BYTES => return Err(Refusal::Errno(c::ENAMETOOLONG)),
                _ => [path, &[0]].concat(),
            };
            let start = room + operand_idx * PATH_BYTES;
            tracee.write(start, &bytes).map_err(unreadable)?;
            call.replace(operand, start, bytes.len());
        }
        Ok(Verdict::Made(
            call.number,
            call.arguments,
            call.status.map_or(Sequel::None, Sequel::Status),
        ))
    }

    /// Starts a script's interpreter as the kernel would. The kernel would tell it the script's private path,
    /// and would look for it among the real files.
    fn interpret(
        &self,
        tracee: Tracee,
        [script, words, variables, ..]: Arguments,
        line: &FirstLine,
        room: usize,
    ) -> Result<Verdict> {
        let base = tracee.base(c::AT_FDCWD)?;
        let access = Access {
            base: &base,
            path: &line.interpreter,
            intent: Intent::Execute,
            follows: true,
        };
        let redirected = self
            .supervisor
            .with_copy(|copy| copy.redirect(tracee.0, &[access]))?
            .remove(0);
        let program = redirected.as_deref().unwrap_or(&line.interpreter);

        let mut bytes = [program.as_os_str().as_bytes(), &[0]].concat();
        let mut new_words = Vec::new();
        for word in [line.interpreter.as_os_str()]
            .into_iter()
            .chain(line.argument.as_deref())
        {
            new_words.push(room + bytes.len());
            bytes.extend([word.as_bytes(), &[0]].concat());
        }
        new_words.push(script);
        new_words.extend(
            tracee
                .read_list(words, ROOM_BYTES)
                .map_err(unreadable)?
                .into_iter()
                .skip(1),
        );
        new_words.push(0);
        let list = bytes.len().next_multiple_of(size_of::<usize>());
        bytes.resize(list, 0);
        bytes.extend(new_words.into_iter().flat_map(usize::to_ne_bytes));
        if bytes.len() > ROOM_BYTES {
            return Err(Refusal::Errno(c::E2BIG));
        }
        tracee.write(room, &bytes).map_err(unreadable)?;
        Ok(Verdict::Made(
            c::SYS_execve,
            [room, room + list, variables, 0, 0, 0],
            Sequel::None,
        ))
    }

    fn working_directory(&self, tracee: Tracee, [buffer, size, ..]: Arguments) -> Result<Verdict> {
        let Ok(base) = tracee.base(c::AT_FDCWD) else {
            return Ok(Verdict::Unchanged);
        };
        let access = Access {
            base: &base,
            path: Path::new("."),
            intent: Intent::Inspect,
            follows: true,
        };
        let name = self
            .supervisor
            .with_copy(|copy| copy.real_name(tracee.0, access))?;
        if name == base {
            return Ok(Verdict::Unchanged);
        }
        let bytes = [name.as_os_str().as_bytes(), &[0]].concat();
        if bytes.len() > size {
            return Err(Refusal::Errno(c::ERANGE));
        }
        tracee.write(buffer, &bytes).map_err(unreadable)?;
        Ok(Verdict::Answered(bytes.len() as isize))
    }

    fn after_call(&mut self, tracee: Tracee) -> kernel::Result<()> {
        let thread = self.threads.entry(tracee).or_default();
        let (Some((mut registers, sequel)), Some(after)) =
            (thread.pending.take(), tracee.registers()?)
        else {
            return Ok(());
        };
        let result = after.result();
        match sequel {
            Sequel::Room if result >= 0 => {
                thread.room = Some(result as usize);
                registers.repeat_call();
                return tracee.set_registers(&registers);
            }
            Sequel::Status(buffer) if result == 0 => {
                let mut bytes = vec![0; buffer.length()];
                tracee.read(buffer.address, &mut bytes)?;
                if let Some(shown) = self
                    .supervisor
                    .with_copy(|copy| copy.identity(buffer.read(&bytes)))
                {
                    buffer.write(&mut bytes, shown);
                    tracee.write(buffer.address, &bytes)?;
                }
            }
            Sequel::Bound(port) if result == 0 => self.supervisor.note_own_port(port),
            Sequel::SocketName { address_idx, room } if result >= 0 => {
                let [address, size] =
                    [0, 1].map(|offset| registers.arguments()[address_idx + offset]);
                // This is how a process learns which port the kernel has chosen.
                if registers.number() == c::SYS_getsockname
                    && let Some(port @ 1..) =
                        address_at(tracee, address, room).and_then(|own| own.port())
                {
                    self.supervisor.note_own_port(port);
                }
                let mut bytes = vec![0; room.min(ADDRESS_BYTES)];
                tracee.read(address, &mut bytes)?;
                let path =
                    calls::path_in_address(&bytes).map(|path| Path::new(OsStr::from_bytes(path)));
                if let Some(name) =
                    path.and_then(|path| self.supervisor.with_copy(|copy| copy.socket_name(path)))
                {
                    let (shown, length) = calls::address_of_path(name.as_os_str().as_bytes());
                    tracee.write(address, &shown[..length.min(room)])?;
                    tracee.write(size, &(length as u32).to_ne_bytes())?;
                }
            }
            _ => {}
        }
        registers.set_result(result);
        tracee.set_registers(&registers)
    }
}

/// Returns the name of a path's directory and the path, unless it names no file.
fn read_operand(tracee: Tracee, operand: &Operand) -> Result<Option<(PathBuf, PathBuf)>> {
    let path = match operand.text {
        Text::None => Vec::new(),
        Text::Path(start) | Text::PathOrEmpty(start) => {
            tracee.read_path(start).map_err(unreadable)?
        }
        Text::Address(start, length @ 1..=ADDRESS_BYTES) if start != 0 => {
            let mut address = vec![0; length];
            tracee.read(start, &mut address).map_err(unreadable)?;
            calls::path_in_address(&address)
                .unwrap_or_default()
                .to_vec()
        }
        Text::Address(..) => Vec::new(),
    };
    if path.is_empty() && !matches!(operand.text, Text::None | Text::PathOrEmpty(_)) {
        return Ok(None);
    }
    let base = match path.starts_with(b"/") {
        true => PathBuf::from("/"),
        false => tracee
            .base(operand.directory)
            .map_err(|error| match error.raw_os_error() {
                Some(c::ENOENT) | None => Refusal::Errno(c::EBADF),
                Some(errno) => unreadable(Errno(errno)),
            })?,
    };
    // A pipe or a socket has a name such as `pipe:[7]`.
    Ok(base
        .has_root()
        .then(|| (base, OsStr::from_bytes(&path).into())))
}

/// Reads the address of a socket.
fn address_at(tracee: Tracee, start: usize, length: usize) -> Option<Address> {
    let mut address = Address::EMPTY;
    address.length = (length as u32 as usize).min(ADDRESS_BYTES);
    tracee
        .read(start, &mut address.bytes[..address.length])
        .ok()?;
    Some(address)
}

/// Converts an error from a thread's memory or from its directory in /proc.
fn unreadable(Errno(errno): Errno) -> Refusal {
    match errno {
        c::EFAULT | c::ENAMETOOLONG | c::ESRCH => Refusal::Errno(errno),
        _ => Refusal::Stop(unsupported(
            "hides its memory, as one does that changes its user",
        )),
    }
}

fn unsupported(action: &str) -> Stop {
    Stop::Unsupported(format!("starts a program that {action}"))
}
