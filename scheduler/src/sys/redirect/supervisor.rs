//! The owner of the private copy. One of its threads answers the mailbox, and a further one traces each
//! program that the test starts.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::{self, JoinHandle};

use super::mailbox::{Mailbox, Message, Question};
use super::tracee::Tracee;
use super::{MAILBOX, tracer};
use crate::private_copy::collisions::{claim_name, claim_port};
use crate::private_copy::{Access, Intent, PrivateCopy, Refusal, Stop};
use crate::private_folder::{PrivateFolder, store_beside};
use crate::sys::files;
use crate::sys::footprint::c;
use crate::sys::linux::kernel::{self, Errno};

/// The supervisor of one search or plain run.
pub(crate) struct Supervisor {
    pub(super) mailbox: &'static Mailbox,
    /// Held while one call is prepared. It is taken before `execution`.
    copy: Mutex<PrivateCopy>,
    /// Held only for a moment, and no other lock is taken under it.
    execution: Mutex<Execution>,
    /// Called with the reason of a stop, before the test is killed.
    on_stop: Box<dyn Fn(&Stop) + Send + Sync>,
}

/// What the supervisor knows of the running execution.
#[derive(Default)]
struct Execution {
    tracees: BTreeSet<Tracee>,
    tracers: Vec<JoinHandle<()>>,
    /// `true` while the rest of an ended execution is killed.
    has_ended: bool,
    stop: Option<Stop>,
    /// A call that was refused, and that may be the cause of a failure.
    refusal: Option<Stop>,
    /// The ports to which traced processes have connected, and those of their own sockets.
    peer_ports: BTreeSet<u16>,
    own_ports: BTreeSet<u16>,
    /// `true` if the test's own process was traced, and has exited with success.
    has_succeeded: bool,
    /// `true` if another process was still running then. Nobody checks whether that finishes its work.
    was_outlived: bool,
}

/// Returns `true` if the test waits for the supervisor, which may be copying a large file.
pub(in crate::sys) fn is_answering() -> bool {
    MAILBOX.get().is_some_and(|mailbox| mailbox.has_question())
}

impl Supervisor {
    /// Starts to answer, before any test runs. `temporary` is the test's `TMPDIR`.
    pub(in crate::sys) fn start(
        folder: &PrivateFolder,
        temporary: &Path,
        can_start_again: bool,
        on_stop: impl Fn(&Stop) + Send + Sync + 'static,
    ) -> io::Result<&'static Supervisor> {
        let mailbox = *MAILBOX.get().ok_or(io::ErrorKind::OutOfMemory)?;
        let copy = PrivateCopy::new(folder.read_request()?, temporary, can_start_again)?;
        let (request, store) = (copy.request(), store_beside(copy.temporary()));
        let temporary = PathBuf::from_iter(temporary.components());
        let roots = [
            temporary.as_path(),
            copy.temporary(),
            &request.project,
            &request.target,
            &store,
        ];
        // SAFETY: no test runs yet.
        unsafe { mailbox.set_roots(roots.map(|root| root.as_os_str().as_bytes())) };
        mailbox.supervisor.store(std::process::id() as i32, Release);
        files::allow_many_open_files();

        let supervisor: &Supervisor = Box::leak(Box::new(Supervisor {
            mailbox,
            copy: Mutex::new(copy),
            execution: Mutex::default(),
            on_stop: Box::new(on_stop),
        }));
        supervisor.publish(&mut lock(&supervisor.copy));
        thread::Builder::new().spawn(|| supervisor.serve())?;
        Ok(supervisor)
    }

    /// Calls `action` with the copy, and tells the test's process what that has changed.
    pub(crate) fn with_copy<T>(&self, action: impl FnOnce(&mut PrivateCopy) -> T) -> T {
        let mut copy = lock(&self.copy);
        let result = action(&mut copy);
        self.publish(&mut copy);
        result
    }

    /// Ends what is left of an execution whose own process has ended. Returns the reason why it was stopped.
    pub(crate) fn end_execution(&self, has_passed: bool) -> Option<Stop> {
        let tracers = {
            let mut execution = lock(&self.execution);
            execution.has_ended = true;
            execution
                .tracees
                .iter()
                .for_each(|tracee| kernel::kill(tracee.0));
            std::mem::take(&mut execution.tracers)
        };
        let has_panicked = tracers
            .into_iter()
            .filter_map(|tracer| tracer.join().err())
            .count()
            > 0;
        let mut copy = lock(&self.copy);
        self.mailbox.free_all();
        let unkept = copy.keep_output().err();
        let execution = std::mem::take(&mut *lock(&self.execution));
        let lost = has_panicked
            .then(|| Stop::Unsupported("starts a program that the tool has lost".to_owned()));
        unkept
            .or(execution.stop)
            .or(lost)
            .or(execution.refusal.filter(|_| !has_passed))
    }

    /// Returns `true` if the running execution has changed a file outside its `TMPDIR`, or started a program.
    pub(in crate::sys) fn has_effects(&self) -> bool {
        let has_changes = lock(&self.copy).shortcuts().has_changes;
        has_changes || !lock(&self.execution).tracers.is_empty()
    }

    /// Kills the test's process and a thread that waits before a call.
    pub(super) fn stop(&self, stop: Stop, thread: c::pid_t) {
        let mut execution = lock(&self.execution);
        if execution.stop.is_none() {
            (self.on_stop)(&stop);
            execution.stop = Some(stop);
        }
        if let test @ 1.. = self.mailbox.test_process.load(Acquire)
            && !execution.has_ended
        {
            kernel::kill(test);
        }
        kernel::kill(thread);
    }

    pub(super) fn note_peer_port(&self, port: u16) {
        lock(&self.execution).peer_ports.insert(port);
    }

    pub(super) fn note_own_port(&self, port: u16) {
        lock(&self.execution).own_ports.insert(port);
    }

    /// Returns the reason why a traced run may fail on its copy and pass on the real files, if there is one.
    pub(super) fn doubt(&self) -> Option<&'static str> {
        let uses_server = self.uses_server();
        let copy = lock(&self.copy);
        if copy.shortcuts().has_changes && uses_server {
            Some(
                "it uses a server, which cannot see the files that it writes outside `std::env::temp_dir()`",
            )
        } else {
            (copy.is_outdated()).then_some("it uses a file that has changed since it was opened")
        }
    }

    /// Returns `true` if a traced process has connected to a program that the test has not started.
    pub(super) fn uses_server(&self) -> bool {
        let by_path = lock(&self.copy).uses_server();
        let execution = lock(&self.execution);
        by_path || !execution.peer_ports.is_subset(&execution.own_ports)
    }

    pub(super) fn traces(&self, thread: c::pid_t) -> bool {
        lock(&self.execution).tracees.contains(&Tracee(thread))
    }

    pub(super) fn note_refusal(&self, refusal: Stop) {
        lock(&self.execution).refusal = Some(refusal);
    }

    pub(super) fn add_tracee(&self, tracee: Tracee) {
        let mut execution = lock(&self.execution);
        execution.tracees.insert(tracee);
        if execution.has_ended {
            kernel::kill(tracee.0);
        }
    }

    pub(super) fn note_success(&self, tracee: Tracee) {
        if tracee.0 == self.mailbox.test_process.load(Acquire) {
            let mut execution = lock(&self.execution);
            execution.has_succeeded = true;
            execution.was_outlived = execution.tracees.iter().any(|other| *other != tracee);
        }
    }

    pub(super) fn was_outlived(&self) -> bool {
        lock(&self.execution).was_outlived
    }

    pub(super) fn has_succeeded(&self) -> bool {
        lock(&self.execution).has_succeeded
    }

    pub(super) fn has_tracees(&self) -> bool {
        (lock(&self.execution).tracers.iter()).any(|tracer| !tracer.is_finished())
    }

    pub(super) fn remove_tracee(&self, tracee: Tracee) {
        lock(&self.execution).tracees.remove(&tracee);
    }

    fn serve(&'static self) {
        let mut processor = usize::MAX;
        loop {
            let n_rings = self.mailbox.n_rings();
            let mut wanted = processor;
            let asker = self.with_copy(|copy| {
                // SAFETY: only this thread answers, and the messages are freed under the same lock.
                unsafe {
                    self.mailbox.answer(|message| {
                        wanted = message.processor;
                        self.answer(copy, message);
                        self.publish(copy);
                    })
                }
            });
            match asker {
                Some(asker) => asker.wake(),
                None => self.mailbox.await_question(n_rings),
            }
            // The two sides take turns, and waking another processor costs more than the answer.
            if std::mem::replace(&mut processor, wanted) != wanted {
                kernel::move_to_processor(wanted);
            }
        }
    }

    fn answer(&'static self, copy: &mut PrivateCopy, message: &mut Message) {
        let texts = [0, 1, 2, 3]
            .map(|text_idx| PathBuf::from(OsStr::from_bytes(message.texts.get(text_idx))));
        let access = |path_idx: usize, (intent, follows)| Access {
            base: &texts[2 * path_idx],
            path: &texts[2 * path_idx + 1],
            intent,
            follows,
        };
        let answer = match message.question {
            Question::Redirect(paths) => {
                let accesses = paths.into_iter().flatten().enumerate();
                let accesses =
                    Vec::from_iter(accesses.map(|(path_idx, path)| access(path_idx, path)));
                copy.redirect(message.process, &accesses)
            }
            Question::Name {
                follows,
                must_exist,
            } => {
                let access = access(0, (Intent::Inspect, follows));
                match must_exist {
                    true => copy
                        .real_name(message.process, access)
                        .map(|name| vec![Some(name)]),
                    false => Ok(vec![Some(copy.name(message.process, access))]),
                }
            }
            Question::Identity(private) => {
                message.question = Question::Identity(copy.identity(private).unwrap_or(private));
                Ok(Vec::new())
            }
            Question::SocketName => match copy.socket_name(&texts[0]) {
                Some(name) => Ok(vec![Some(name)]),
                None => Err(Refusal::Errno(c::ENOENT)),
            },
            Question::Trace(thread) => {
                copy.note_process(message.process);
                self.trace(Tracee(thread)).map(|()| Vec::new())
            }
            Question::Untraceable(errno) => Err(Refusal::Stop(Stop::Unsupported(format!(
                "starts a program, whose files cannot be kept private here: ptrace or seccomp gave {}",
                io::Error::from_raw_os_error(errno)
            )))),
            Question::LoadsLibrary
                if copy.can_start_again()
                    && !self.mailbox.traces_executions.swap(true, Release) =>
            {
                Err(Refusal::Stop(Stop::StartsAgain))
            }
            Question::LoadsLibrary => Ok(Vec::new()),
            Question::UntraceableLibrary if std::env::var_os("INTERLOCK_REAL_FILES").is_some_and(|it| it == "1") => Ok(Vec::new()),
            Question::UntraceableLibrary => Err(Refusal::Stop(Stop::Unsupported(
                "uses a shared library of its own, which could change your files under a debugger or without ptrace; INTERLOCK_REAL_FILES=1 allows that".to_owned(),
            ))),
            Question::AbstractPeer => copy.note_server().map(|()| Vec::new()),
            Question::Peer(socket, peer) => copy
                .check_peer((message.process, socket), peer)
                .map(|()| Vec::new()),
            Question::Port(port) => claim_port(port).map(|()| Vec::new()),
            Question::AbstractName => claim_name(texts[0].display().to_string()).map(|()| Vec::new()),
        };

        message.texts.clear();
        let mut push = |path: Option<PathBuf>| {
            message
                .texts
                .push(path.unwrap_or_default().as_os_str().as_bytes())
        };
        message.errno = match answer {
            Ok(paths) => paths
                .into_iter()
                .try_for_each(&mut push)
                .err()
                .map_or(0, |errno| errno.0),
            Err(Refusal::Errno(errno)) => errno,
            Err(Refusal::Stop(stop)) => {
                self.stop(stop, message.process);
                c::EINTR
            }
        };
    }

    /// Traces a thread from a new one, since only the thread that has seized it may.
    fn trace(&'static self, tracee: Tracee) -> Result<(), Refusal> {
        let (sender, receiver) = mpsc::channel();
        let tracer = thread::Builder::new().spawn(move || {
            kernel::allow_all_processors();
            let seized = tracee.seize().inspect(|()| self.add_tracee(tracee));
            if sender.send(seized).is_ok() && seized.is_ok() {
                tracer::trace(self, tracee);
            }
        })?;
        lock(&self.execution).tracers.push(tracer);
        let seized = receiver.recv().unwrap_or(Err(Errno(c::EINTR)));
        seized.map_err(|Errno(errno)| Refusal::Errno(errno))
    }

    fn publish(&self, copy: &mut PrivateCopy) {
        let shortcuts = copy.shortcuts();
        (self.mailbox.is_diverting).store(
            shortcuts.has_changes || shortcuts.has_outside_copies,
            Release,
        );
        self.mailbox.is_exposed.store(shortcuts.is_exposed, Release);
        // SAFETY: the caller has locked the copy.
        unsafe { self.mailbox.share_own_names(&shortcuts.own_names) };
        copy.take_new_inodes()
            .into_iter()
            .for_each(|inode| self.mailbox.add_inode(inode));
    }
}

/// Locks the supervisor's state. After a panic, the search ends with the tracer's or the mailbox's silence.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
