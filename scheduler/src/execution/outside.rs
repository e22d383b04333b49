//! The waits for all that keeps real time: other processes, signal handlers and the kernel's network.
//!
//! Virtual time must not overtake them, or a timeout would fire on a busy machine. So it stands still
//! while they work, and follows real time while another process sleeps.

use std::net::SocketAddr;

use super::Execution;
use super::threads::{State, Wait};
use crate::shared::{Emulation, Seen, Stop};
use crate::source::Source;
use crate::sys::{self, Ports};
use crate::trace::Detail;

const MILLISECOND_NS: u64 = 1_000_000;
/// The processor time of the test's children for which virtual time stands still. Beyond it, a child
/// may be a busy loop that the test wants to time out.
const FREE_PROCESSOR_TIME_MS: u64 = 1_000;
/// The real time after which an execution stops waiting for busy threads and processes.
const BUSY_WAIT_NS: u64 = 30_000 * MILLISECOND_NS;
/// The real time after which it stops waiting for data that the kernel could send.
const SEND_WAIT_NS: u64 = 2_000 * MILLISECOND_NS;
/// The longest time between two looks at the other processes.
const SLICE_MS: u64 = 20;

/// The execution's dealings with the world outside.
#[derive(Default)]
pub(crate) struct Outside {
    /// The descriptors that are or were sockets.
    sockets: Vec<i32>,
    /// The addresses on which the test has listened.
    pub(crate) listeners: Vec<SocketAddr>,
    /// The sockets that are connected to another process.
    pub(crate) remote_connections: Vec<i32>,
    /// The sockets that found the backlog of one of the test's listeners full.
    pub(crate) queued_connections: Vec<i32>,
    pub(crate) ports: Ports,
    pub(crate) bound_ports: Vec<u16>,
    /// The threads that sleep between two attempts of a call.
    pub(super) retrying: Vec<usize>,
    /// Those of them that wait for the end of a child.
    pub(crate) awaiting_children: Vec<usize>,
    /// The number of timers in a row that only those threads waited for.
    pub(super) n_futile_retries: usize,
    /// `true` if the test has waited for a process that slept.
    has_waited: bool,
    may_have_children: bool,
    /// The ends of the connections whose sender may have unsent data, even if the test has closed it.
    backlogs: Vec<[SocketAddr; 2]>,
    cannot_drain_loopback: bool,
    has_given_up_on_busy: bool,
    has_given_up_on_sending: bool,
    /// The real time minus the virtual time, modulo 2^64, when the test last met another process.
    offset_ns: u64,
    /// The virtual time that has passed without its real time.
    lead_ns: u64,
}

impl Outside {
    pub(super) fn new(ports: Ports) -> Outside {
        Outside {
            ports,
            ..Outside::default()
        }
    }

    pub(crate) fn add_socket(&mut self, socket: i32) {
        self.remote_connections.retain(|closed| *closed != socket);
        self.queued_connections.retain(|closed| *closed != socket);
        if !self.sockets.contains(&socket) {
            self.sockets.push(socket);
        }
    }

    pub(crate) fn duplicate(&mut self, original: i32, copy: i32) {
        if self.sockets.contains(&original) {
            self.add_socket(copy);
        }
        if self.remote_connections.contains(&original) {
            self.remote_connections.push(copy);
        }
    }

    /// Returns `true` if input may arrive of which the scheduler knows nothing.
    pub(super) fn may_receive(&self) -> bool {
        self.cannot_drain_loopback
            || !self.backlogs.is_empty()
            || self.sockets.iter().copied().any(sys::receives_datagrams)
    }

    pub(super) fn has_open_server(&self) -> bool {
        self.sockets.iter().copied().any(sys::takes_clients)
    }

    /// Returns `true` if unsent data waits for the kernel, and not for its receiver to read.
    fn is_sending(&mut self) -> bool {
        let mut is_sending = false;
        self.backlogs.retain(|&[from, to]| {
            let sender = socket_with(&self.sockets, [from, to]);
            if sender.is_some_and(|sender| !sys::has_unsent_data(sender)) {
                return false;
            }
            let receiver = socket_with(&self.sockets, [to, from]);
            is_sending |= sender.is_some_and(sys::has_open_window)
                || receiver.is_some_and(|receiver| !sys::is_ready(sys::readable(receiver)));
            receiver.is_none_or(sys::expects_input)
        });
        is_sending
    }

    pub(crate) fn start_retrying(&mut self, thread: usize) {
        self.retrying.push(thread);
    }

    pub(crate) fn stop_retrying(&mut self, thread: usize) {
        self.retrying.retain(|other| *other != thread);
        self.n_futile_retries = 0;
    }
}

impl Execution {
    /// Returns `true` if the schedule allows the emulations that change the steps of older tokens. The
    /// token of this execution then asks for them.
    pub(crate) fn uses_extended_emulation(&mut self) -> bool {
        let is_allowed = self.shared.plan.emulation != Emulation::Basic;
        self.shared.outcome.has_extended_emulation |= is_allowed;
        is_allowed
    }

    /// Notes that a thread asks for io_uring. Returns `false` if the execution's token predates the refusal.
    pub(crate) fn refuse_ring(&mut self, me: usize) -> bool {
        let is_refused = self.uses_extended_emulation();
        if is_refused {
            self.shared.outcome.has_refused_ring = true;
            self.threads[me].refused_call = self.call_from_workspace(me);
        }
        is_refused
    }

    /// Returns the innermost call of a thread that the workspace's own code has made.
    pub(super) fn call_from_workspace(&self, me: usize) -> Option<usize> {
        let mut calls = self.threads[me].user_calls();
        calls.find(|call| self.symbols.class(call.wrapping_sub(1)).source != Source::Other)
    }

    pub(crate) fn start_child(&mut self, me: usize) {
        self.detail(me, Detail::StartChild);
        if self.outside.may_have_children && !self.shared.outcome.has_parallel_children {
            self.shared.outcome.has_parallel_children = sys::descendants().exist;
        }
        self.outside.may_have_children = true;
        self.meet_other_process();
    }

    pub(crate) fn meet_other_process(&mut self) {
        self.saw(Seen::PROCESS);
        self.use_real_date();
        self.withhold_repeated_numbers();
        self.outside.offset_ns = sys::monotonic_ns().wrapping_sub(self.clock.now_ns);
    }

    pub(crate) fn has_children(&mut self) -> bool {
        self.settle_children();
        self.outside.may_have_children
    }

    pub(super) fn has_running_child(&self) -> bool {
        self.outside.may_have_children && sys::descendants().are_alive
    }

    /// Returns `true` if the test only sleeps while it has a child, and so does not wait for that.
    pub(super) fn sleeps_beside_child(&self) -> bool {
        self.outside.may_have_children
            && self.outside.retrying.is_empty()
            && self.next_deadline_ns().is_some()
            && (self.roster.n_timed > 0 || self.has_seen(Seen::TOKIO))
    }

    /// Returns `true` if something that keeps real time may end a wait.
    pub(super) fn has_real_time_peers(&mut self) -> bool {
        let outside = &mut self.outside;
        outside
            .remote_connections
            .retain(|socket| sys::expects_input(*socket));
        outside
            .queued_connections
            .retain(|socket| !sys::is_ready(sys::writable(*socket)));
        outside.may_have_children
            || !outside.remote_connections.is_empty()
            || !outside.queued_connections.is_empty()
    }

    pub(crate) fn give_up_on_outside(&mut self) -> ! {
        self.stop(Stop::WaitsOutside)
    }

    /// Waits until each process that the test has started sleeps or has ended.
    pub(crate) fn settle_children(&mut self) {
        if !self.outside.may_have_children {
            return;
        }
        let started_ns = sys::monotonic_ns();
        // One look can miss a process that is started or woken by another one.
        let mut n_quiet_looks = 0;
        while n_quiet_looks < 2 {
            let children = sys::descendants();
            self.outside.may_have_children = children.exist;
            if children.are_busy
                && children.processor_time_ms < FREE_PROCESSOR_TIME_MS
                && self.wait_for_busy(started_ns)
            {
                n_quiet_looks = 0;
            } else {
                n_quiet_looks += 1;
            }
        }
        // The end of a child raises `SIGCHLD`.
        self.settle_signals();
    }

    /// Waits for the signal handlers that run on threads without the turn.
    pub(crate) fn settle_signals(&mut self) {
        if self.has_seen(Seen::FOREIGN_THREAD) {
            return;
        }
        let started_ns = sys::monotonic_ns();
        while sys::has_busy_sibling() && self.wait_for_busy(started_ns) {}
    }

    /// Pauses, unless the wait has become too long. Returns `false` in that case.
    fn wait_for_busy(&mut self, started_ns: u64) -> bool {
        self.outside.has_given_up_on_busy |= sys::monotonic_ns() - started_ns > BUSY_WAIT_NS;
        if !self.outside.has_given_up_on_busy {
            self.pause();
        }
        !self.outside.has_given_up_on_busy
    }

    /// Sleeps for a real millisecond.
    pub(crate) fn pause(&mut self) {
        self.poll_in_real_time(&mut [], 1);
    }

    fn poll_in_real_time(&mut self, requests: &mut [sys::PollRequest], timeout_ms: u64) -> bool {
        self.shared.outcome.n_real_waits += 1;
        sys::poll(requests, timeout_ms as i32) != 0
    }

    /// Sends what has just been written to a descriptor. The kernel would hold a small packet back
    /// for some real milliseconds, and so for a number of steps that depends on the machine.
    pub(crate) fn deliver(&mut self, descriptor: i32) {
        if !self.outside.sockets.contains(&descriptor) || !sys::has_unsent_data(descriptor) {
            return;
        }
        if self.uses_extended_emulation() {
            sys::push(descriptor);
        }
        if sys::has_unsent_data(descriptor)
            && let Some(ends) = sys::ends(descriptor)
            && !self.outside.backlogs.contains(&ends)
        {
            self.outside.backlogs.push(ends);
        }
    }

    pub(crate) fn drain_loopback(&mut self) {
        if !self.outside.cannot_drain_loopback {
            self.outside.cannot_drain_loopback = sys::drain_loopback().is_none();
        }
    }

    /// Waits until the data has arrived for which the receivers have room. Returns `true` if some may
    /// still be on its way.
    pub(super) fn settle_network(&mut self) -> bool {
        if !self.outside.bound_ports.is_empty() {
            self.drain_loopback();
        }
        if !self.outside.is_sending() {
            return false;
        }
        if self.outside.has_given_up_on_sending || !self.uses_extended_emulation() {
            return true;
        }

        let started_ns = sys::monotonic_ns();
        while sys::monotonic_ns() - started_ns < SEND_WAIT_NS {
            for socket in &self.outside.sockets {
                sys::acknowledge(*socket);
            }
            if !self.outside.is_sending() || self.has_ready_descriptor() {
                return false;
            }
            self.pause();
        }
        self.outside.has_given_up_on_sending = true;
        true
    }

    pub(super) fn has_ready_descriptor(&mut self) -> bool {
        self.threads
            .iter_mut()
            .any(|thread| match &mut thread.state {
                State::Blocked {
                    wait: Wait::Descriptors(requests),
                    ..
                } => sys::poll(requests, 0) > 0,
                _ => false,
            })
    }

    /// Waits in real time for any descriptor that a thread waits for. If one is ready, returns the time
    /// for which all was quiet before.
    pub(super) fn wait_outside(&mut self, timeout_ms: u64) -> Option<u64> {
        let all = self.threads.iter().flat_map(|thread| match &thread.state {
            State::Blocked {
                wait: Wait::Descriptors(requests),
                ..
            } => requests.as_slice(),
            _ => &[],
        });
        let mut all: Vec<sys::PollRequest> = all.copied().collect();
        let mut waited_ms = 0;
        while waited_ms < timeout_ms {
            // The slices grow, so that the time of an early answer is known more precisely.
            let slice_ms = (waited_ms / 4)
                .clamp(1, SLICE_MS)
                .min(timeout_ms - waited_ms);
            self.poll_in_real_time(&mut all, slice_ms);
            self.settle_children();
            if self.has_ready_descriptor() {
                return Some(waited_ms * MILLISECOND_NS);
            }
            waited_ms += slice_ms;
            if self.has_seen(Seen::PROCESS) {
                self.outside.has_waited = true;
                self.shared.outcome.usage.waited_ms += slice_ms;
            }
        }
        None
    }

    /// Lets virtual time catch up with real time, as far as no timer fires. A test may measure how long
    /// another process has taken.
    pub(crate) fn catch_up(&mut self) {
        // The time of a process that only works would differ in each execution.
        if !std::mem::take(&mut self.outside.has_waited) || !self.uses_extended_emulation() {
            return;
        }
        let time_ns = sys::monotonic_ns().wrapping_sub(self.outside.offset_ns);
        let lag_ns = time_ns.saturating_sub(self.clock.now_ns);
        // A timeout keeps most of its time.
        let reach_ns = time_ns.saturating_add(lag_ns);
        if self
            .next_deadline_ns()
            .is_none_or(|deadline_ns| deadline_ns > reach_ns)
        {
            self.sleep_until(time_ns);
        }
    }

    /// Gives other processes the time by which the clock is sped up for a loop that polls them.
    pub(super) fn keep_pace(&mut self, passes_ns: u64) {
        self.outside.lead_ns += passes_ns;
        let lead_ms = self.outside.lead_ns / MILLISECOND_NS;
        self.outside.lead_ns %= MILLISECOND_NS;
        if lead_ms > 0 && self.has_real_time_peers() {
            self.poll_in_real_time(&mut [], lead_ms);
            self.settle_children();
        }
    }
}

fn socket_with(sockets: &[i32], ends: [SocketAddr; 2]) -> Option<i32> {
    sockets
        .iter()
        .copied()
        .find(|socket| sys::ends(*socket) == Some(ends))
}
