//! The process that forks once per execution. It never allocates, so every execution starts from the
//! same memory.
//!
//! It never reads the request either, whose length would move every address on the heap. Locks of
//! `parking_lot` behave by their address, so a replay would then differ from its search.

use std::ffi::CString;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek, Write};
use std::ops::Range;
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::OnceLock;

use crate::json::{Value, json};
use crate::private_folder::remove_all;
use crate::settings::{self, Settings};
use crate::shared::{Shared, Stop};
use crate::symbols::Symbols;
use crate::sys::footprint::{self, children};
use crate::sys::linux::blocked_call::Observer;
use crate::sys::linux::c;
use crate::sys::linux::kernel;
use crate::sys::linux::replay::{self, EventStream};
use crate::sys::linux::set_up_server;
use crate::sys::redirect::{self, Supervisor};
use crate::sys::{hooks, patch};

/// The number of bytes that are read from the end of an execution's output.
const OUTPUT_BYTES_MAX: u64 = 4 << 20;

/// The argument with which personality(2) changes nothing.
const QUERY_PERSONALITY: c::c_ulong = 0xffff_ffff;

/// The signals by which the server learns that the search has ended.
const ENDING_SIGNALS: [c::c_int; 2] = [c::SIGTERM, c::SIGPIPE];

/// The executions' directory for temporary files. They get the same random numbers, and may be
/// killed, so it is emptied for each.
static TEMPORARY: OnceLock<PathBuf> = OnceLock::new();

/// The part that a process plays after the forks.
pub(crate) enum Role {
    Search(ForkServer, Box<Settings>),
    Execution(&'static mut Shared, Symbols),
}

/// A message of the search to a server.
#[derive(Clone, Copy)]
pub(super) enum Command {
    Execute,
    /// The execution that has offered to serve goes on as an ordinary one.
    GoOn,
    /// The server of a set-up ends, and the first server takes over.
    Leave,
}

/// The search's connection to the fork server.
pub(crate) struct ForkServer {
    process: c::pid_t,
    /// The owner of the executions' private copy of the user's files.
    pub(crate) supervisor: &'static Supervisor,
    shared: *mut Shared,
    socket: UnixStream,
    /// The standard output and error of the last execution.
    output: File,
    is_abandoned: bool,
    /// While executions are forked after their set-up, the length of its output.
    set_up_output: Option<u64>,
    /// `true` if no execution may serve after its set-up.
    pub(crate) refuses_set_ups: bool,
    /// The parent, if that is the execution, under a debugger. There is no server then.
    debugged: Option<u32>,
}

/// Restarts the program without address randomisation, if the system allows that. Code that hashes
/// or orders addresses then replays in another process.
///
/// # Safety
/// The process must have only one thread.
pub(crate) unsafe fn fix_addresses() {
    let fixed = c::ADDR_NO_RANDOMIZE;
    // SAFETY: `personality` only reads and sets flags of this process.
    let is_changed = unsafe {
        let before = c::personality(QUERY_PERSONALITY);
        before >= 0
            && before & fixed == 0
            && c::personality((before | fixed) as c::c_ulong) >= 0
            && c::personality(QUERY_PERSONALITY) & fixed != 0
    };
    if is_changed {
        // If this fails, the search goes on with random addresses.
        // SAFETY: there is only one thread.
        unsafe { restart() };
    }
}

/// Replaces the process by a new run of its program. Returns if that fails, as it does under an
/// emulator; `Command::exec` would then have a shell interpret the binary.
///
/// # Safety
/// The process must have only one thread.
unsafe fn restart() -> Option<()> {
    let program = std::env::current_exe().ok()?.into_os_string();
    let words = std::iter::once(program).chain(std::env::args_os().skip(1));
    let words: Vec<CString> = words
        .map(|word| CString::new(word.into_vec()).ok())
        .collect::<Option<_>>()?;
    let mut pointers = Vec::from_iter(words.iter().map(|word| word.as_ptr()));
    pointers.push(std::ptr::null());
    // SAFETY: the list has C strings and ends in null. Before `main`, there is only one thread.
    unsafe {
        // Adding these later would copy the environment to the heap.
        std::env::set_var("TMPDIR", std::env::temp_dir());
        std::env::set_var("RUST_BACKTRACE", "0");
        c::execv(pointers[0], pointers.as_ptr());
    }
    None
}

/// Forks the server. Returns once in this process, and once in each execution.
///
/// # Safety
/// The process must have only one thread.
pub(crate) unsafe fn start() -> Result<Role, String> {
    let (socket, server_socket) = UnixStream::pair().map_err(|_| last_error("socketpair"))?;
    let temporary =
        footprint::new_temporary().ok_or_else(|| last_error("a temporary directory"))?;
    let temporary = TEMPORARY.get_or_init(|| temporary);
    // SAFETY: there is only one thread.
    unsafe { std::env::set_var("TMPDIR", temporary) };
    redirect::prepare().ok_or_else(|| last_error("shared memory"))?;
    let shared = map_shared().ok_or_else(|| last_error("shared memory"))?;
    let output = new_output_file().ok_or_else(|| last_error("shared memory"))?;

    let debugged = replay::is_debugged().then(std::process::id);
    // SAFETY: there is only one thread, so the child inherits no held lock (fork(2)).
    let process = unsafe { c::fork() };
    if process < 0 {
        return Err(last_error("fork"));
    }
    if (process == 0) == debugged.is_none() {
        drop(socket);
        // SAFETY: there is only one thread. Zero bytes are a valid `Shared`, and the search does
        // not borrow it while an execution runs.
        unsafe {
            prepare_environment();
            let (symbols, functions) = read_symbols(&server_socket)?;
            patch::apply(&symbols, &functions, &raw mut (*shared).outcome.n_calls);
            // A debugger has its breakpoints in the original code. The addresses stay as in a search.
            if debugged.is_some() {
                patch::restore_code(&symbols);
            }
            drop(functions);
            hooks::bind_common_functions();
            // Each page that the process keeps makes every fork slower.
            super::process::trim_heap();
            super::pages::move_heap_to_huge_pages();
            if debugged.is_some() {
                await_plan(server_socket, &output).map_err(|_| "the token was refused")?;
            } else {
                serve(server_socket, &output, shared);
            }
            replay::set_backtraces((*shared).backtraces);
            return Ok(Role::Execution(&mut *shared, symbols));
        }
    }

    drop(server_socket);
    // Under a debugger, nothing else would tell why the test has gone.
    let supervisor = footprint::supervise(temporary, debugged.is_some())
        .map_err(|error| format!("the private copy of the workspace: {error}"))?;
    let mut server = ForkServer {
        process,
        supervisor,
        shared,
        socket,
        output,
        is_abandoned: false,
        set_up_output: None,
        refuses_set_ups: false,
        debugged,
    };
    let settings = Settings::from_environment()?;
    server.shared().has_carrier = settings.token.is_none();
    server
        .introduce(&settings)
        .map_err(|_| "the fork server has ended")?;
    Ok(Role::Search(server, Box::new(settings)))
}

fn last_error(subject: &str) -> String {
    format!("{subject}: {}", std::io::Error::last_os_error())
}

/// Maps zeroed memory that stays shared across a fork (mmap(2)).
fn map_shared() -> Option<*mut Shared> {
    let access = c::PROT_READ | c::PROT_WRITE;
    let flags = c::MAP_SHARED | c::MAP_ANONYMOUS | patch::COUNTER_MAPPING;
    // SAFETY: the kernel chooses an unused address.
    let start = unsafe {
        c::mmap(
            std::ptr::null_mut(),
            size_of::<Shared>(),
            access,
            flags,
            -1,
            0,
        )
    };
    (start != c::MAP_FAILED).then_some(start.cast())
}

/// Creates a file in memory. Unlike a pipe, it never blocks an execution that prints a lot.
fn new_output_file() -> Option<File> {
    // SAFETY: the name is a C string, and nothing else owns the new descriptor.
    unsafe {
        let descriptor = c::memfd_create(c"output".as_ptr(), c::MFD_CLOEXEC);
        if descriptor < 0 {
            return None;
        }
        // The processes share one offset, which truncating the file does not reset.
        kernel::set_flags(descriptor, c::O_APPEND);
        Some(File::from_raw_fd(descriptor))
    }
}

/// # Safety
/// The process must have only one thread.
unsafe fn prepare_environment() {
    // SAFETY: no other thread reads the environment.
    unsafe {
        // Programs that the test starts must not answer the request too.
        for name in settings::VARIABLES {
            std::env::remove_var(name);
        }
        // A backtrace takes longer than a hundred executions.
        std::env::set_var("RUST_BACKTRACE", "0");
    }
}

/// Receives the names of the test and of the tested crates, and classifies the functions by them.
fn read_symbols(socket: &UnixStream) -> Result<(Symbols, Vec<Range<usize>>), String> {
    let mut line = String::new();
    BufReader::new(socket)
        .read_line(&mut line)
        .map_err(|error| error.to_string())?;
    let names = Value::parse(&line).ok_or("the search has ended")?;
    let crates = names["crates"].elements();
    let crates = Vec::from_iter(crates.filter_map(Value::as_str).map(str::to_owned));
    Symbols::of_executable(names["test"].as_str().unwrap_or_default(), &crates)
}

/// Forks an execution for each byte received, and answers with its exit status. Returns only in the
/// executions.
///
/// # Safety
/// The process must have only one thread.
unsafe fn serve(mut socket: UnixStream, output: &File, shared: *const Shared) {
    // SAFETY: these calls take no pointers except to local variables, and there is only one thread.
    unsafe {
        // The whole group ends with the search, even if that is killed (prctl(2)).
        c::setpgid(0, 0);
        let handlers = ENDING_SIGNALS.map(|signal| {
            (
                signal,
                c::signal(signal, end_group as extern "C" fn(i32) as usize),
            )
        });
        c::prctl(c::PR_SET_PDEATHSIG, c::SIGTERM);
        children::adopt_orphans();
        // Only one thread runs at a time, and an arena per thread is slow to set up.
        c::mallopt(c::M_ARENA_MAX, 1);
        c::dup2(output.as_raw_fd(), 1);
        c::dup2(output.as_raw_fd(), 2);
        let allowed = allowed_processors();
        let is_ready = socket.write_all(&[0]).is_ok();
        while is_ready && socket.read_exact(&mut [0]).is_ok() {
            let mut status = c::SIGKILL;
            stay_on_one_processor();
            match c::fork() {
                ..0 => {}
                0 => {
                    for (signal, handler) in handlers {
                        c::signal(signal, handler);
                    }
                    c::prctl(c::PR_SET_PDEATHSIG, c::SIGKILL);
                    if (*shared).plan.set_up_seed.is_some() {
                        set_up_server::inherit(&socket, allowed);
                    }
                    return;
                }
                child => status = children::wait_for(child),
            }
            // Between two executions, the kernel may find a processor that is less busy.
            c::sched_setaffinity(0, size_of_val(&allowed), &raw const allowed);
            if socket.write_all(&status.to_ne_bytes()).is_err() {
                break;
            }
        }
    }
    end_group(0);
    super::process::exit(0)
}

/// Prepares this process as [`serve`] prepares an execution, and waits until it is planned.
fn await_plan(mut socket: UnixStream, output: &File) -> std::io::Result<()> {
    socket.write_all(&[0])?;
    socket.read_exact(&mut [0])?;
    replay::close_input();
    // SAFETY: these calls take no pointers.
    unsafe {
        c::mallopt(c::M_ARENA_MAX, 1);
        c::dup2(output.as_raw_fd(), 1);
        c::dup2(output.as_raw_fd(), 2);
    }
    Ok(())
}

/// Kills the execution and the processes that it has left, removes its files, and ends the server. The
/// handler may allocate, because the code that it interrupts never does.
extern "C" fn end_group(_: i32) {
    for signal in ENDING_SIGNALS {
        // SAFETY: no handler is installed.
        unsafe { c::signal(signal, c::SIG_IGN) };
    }
    children::kill_all();
    clean_up();
    // SAFETY: the server leads the group of this number, or else there is no such group.
    unsafe { c::kill(-c::getpid(), c::SIGKILL) };
}

/// Removes the private files and the temporary directory.
fn clean_up() {
    footprint::clear();
    TEMPORARY.get().inspect(|temporary| remove_all(temporary));
}

fn allowed_processors() -> c::cpu_set_t {
    let mut set = c::cpu_set_t::ALL;
    // After a failure, all are allowed.
    // SAFETY: the size is that of the set.
    let _ = unsafe {
        kernel::call(
            c::SYS_sched_getaffinity,
            [0, size_of_val(&set), (&raw mut set) as usize],
        )
    };
    set
}

/// Keeps the next execution on the current processor, whose caches have the server's memory. A switch
/// between its threads is several times as fast there.
pub(super) fn stay_on_one_processor() {
    if let Some(processor) = kernel::current_processor() {
        kernel::move_to_processor(processor);
    }
}

impl ForkServer {
    /// Sends the line that `read_symbols` reads, and waits until the server is ready.
    fn introduce(&mut self, settings: &Settings) -> std::io::Result<()> {
        let line = format!(
            "{}\n",
            json!({"test": settings.test, "crates": settings.tested_crates})
        );
        self.socket.write_all(line.as_bytes())?;
        self.socket.read_exact(&mut [0])
    }

    /// Returns the shared memory.
    pub(crate) fn shared(&mut self) -> &mut Shared {
        // SAFETY: the mapping is never removed, and `run` leaves no execution running.
        unsafe { &mut *self.shared }
    }

    /// Runs one execution. While it lasts, `keeps_waiting` is called twice a second with its number
    /// of calls. If that returns `false`, or if the server has died, this call and all later ones
    /// return `None`.
    pub(crate) fn run(&mut self, keeps_waiting: impl FnMut(u64) -> bool) -> Option<ExitStatus> {
        if self.is_abandoned {
            return None;
        }
        let status = self.execute(keeps_waiting);
        if status.is_none() {
            self.abandon();
        }
        status
    }

    /// Returns `true` if the next execution would be forked after the set-up of an earlier one.
    pub(crate) fn has_set_up(&self) -> bool {
        self.set_up_output.is_some()
    }

    /// Makes the next execution run its own set-up.
    pub(crate) fn drop_set_up(&mut self) -> Option<()> {
        if self.set_up_output.take().is_some() {
            self.send(Command::Leave)?;
            self.socket.read_exact(&mut [0; 4]).ok()?;
        }
        Some(())
    }

    fn send(&mut self, command: Command) -> Option<()> {
        self.socket.write_all(&[command as u8]).ok()
    }

    pub(crate) fn is_abandoned(&self) -> bool {
        self.is_abandoned
    }

    /// Ends the server, and with it an execution that is still running.
    fn abandon(&mut self) {
        if std::mem::replace(&mut self.is_abandoned, true) || self.debugged.is_some() {
            return;
        }
        // SAFETY: the process is a child of this one, and has not been waited for.
        unsafe {
            c::kill(self.process, c::SIGTERM);
            c::waitpid(self.process, std::ptr::null_mut(), 0);
        }
    }

    fn execute(&mut self, keeps_waiting: impl FnMut(u64) -> bool) -> Option<ExitStatus> {
        self.output.set_len(self.set_up_output.unwrap_or(0)).ok()?;
        for entry in std::fs::read_dir(TEMPORARY.get()?)
            .into_iter()
            .flatten()
            .flatten()
        {
            remove_all(&entry.path());
        }
        self.send(Command::Execute)?;
        if let Some(execution) = self.debugged {
            replay::copy_output(&self.output, execution);
            self.supervisor.end_execution(false);
            clean_up();
            return None;
        }
        self.await_end(keeps_waiting)
    }

    fn answer_offer(&mut self, process: c::pid_t) -> Option<()> {
        let is_safe = set_up_server::is_safe(process, self.process, TEMPORARY.get()?);
        if self.refuses_set_ups || self.supervisor.has_effects() || !is_safe.unwrap_or(false) {
            return self.send(Command::GoOn);
        }
        self.set_up_output = Some(self.output.metadata().ok()?.len());
        self.send(Command::Execute)
    }

    fn await_end(&mut self, mut keeps_waiting: impl FnMut(u64) -> bool) -> Option<ExitStatus> {
        let timeout_ms = 500;
        let mut observer = Observer::default();
        let mut stuck_call = None;
        while kernel::poll(&mut [kernel::readable(self.socket.as_raw_fd())], timeout_ms) <= 0 {
            // SAFETY: the counter is aligned and mapped. A stale value does no harm.
            let n_calls = unsafe { (&raw const (*self.shared).outcome.n_calls).read_volatile() };
            // SAFETY: as above.
            let n_waits =
                unsafe { (&raw const (*self.shared).outcome.n_real_waits).read_volatile() };
            if !keeps_waiting(n_calls + n_waits) {
                return None;
            }
            // SAFETY: as above.
            let thread =
                unsafe { (&raw const (*self.shared).outcome.running_thread).read_volatile() };
            if !redirect::is_answering() {
                stuck_call = stuck_call.or_else(|| observer.end_if_stuck(thread));
            }
        }
        let mut status = [0; 4];
        self.socket.read_exact(&mut status).ok()?;
        let status = i32::from_ne_bytes(status);
        if status < 0 {
            self.answer_offer(-status)?;
            return self.await_end(keeps_waiting);
        }
        if let Some(call) = stuck_call {
            let outcome = &mut self.shared().outcome;
            outcome.stop = Stop::Unsupported;
            outcome.unsupported = call;
        }
        Some(ExitStatus::from_raw(status))
    }

    /// Returns the end of the last execution's output.
    pub(crate) fn output(&mut self) -> String {
        self.last_output(OUTPUT_BYTES_MAX)
    }

    pub(crate) fn event_stream(&self) -> EventStream {
        EventStream(self.shared)
    }

    /// Returns at most `n_bytes` from the end of the last execution's output.
    pub(crate) fn last_output(&mut self, n_bytes: u64) -> String {
        let length = self.output.metadata().map_or(0, |file| file.len());
        let mut bytes = Vec::new();
        let start = std::io::SeekFrom::Start(length.saturating_sub(n_bytes));
        // The output only adds detail to a failure, which stands without it.
        let _ = self
            .output
            .seek(start)
            .and_then(|_| self.output.read_to_end(&mut bytes));
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

impl Drop for ForkServer {
    fn drop(&mut self) {
        self.abandon();
    }
}
