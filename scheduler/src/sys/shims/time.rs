//! Clocks, sleeps and timers, on the virtual clock. A deadline is in nanoseconds since the start of
//! the execution.

use super::signals::{self, Restart};
use crate::execution::{self, Timer, Wait, with};
use crate::sys::linux::c::{self, SECOND_NS, c_int, itimerspec, timespec};
use crate::sys::linux::kernel::{self, Arguments, Result};
use crate::sys::linux::memory;

/// The reading of the monotonic clocks at the start of an execution. Tests subtract from an `Instant`.
const MONOTONIC_START_NS: u64 = 1_000_000 * SECOND_NS;
/// A reading that no real clock has reached, and that the kernel can still represent.
const FAR_FUTURE_NS: u64 = 8_000_000_000 * SECOND_NS;
const VALUE_OFFSET: usize = std::mem::offset_of!(itimerspec, it_value);

pub(super) unsafe fn clock_gettime(arguments: Arguments) -> Result {
    let [clock, reading, ..] = arguments;
    let clock = clock as c_int;
    if !is_always_supported(clock) {
        // SAFETY: the caller guarantees the call.
        unsafe { kernel::call(c::SYS_clock_gettime, arguments) }?;
    }
    if shows_date(clock) {
        with(|execution, me| execution.add_lag(me));
    }
    let mut elapsed_ns = read_clock().unwrap_or(0);
    if shows_date(clock) {
        with(|execution, me| execution.reveal_date(me));
    } else if counts_processor_time(clock) {
        elapsed_ns = with(|execution, _| execution.clock.processor_time_ns()).unwrap_or(0);
    }
    // SAFETY: the kernel would write there too.
    unsafe { memory::write_time_ns(reading, start_ns(clock).saturating_add(elapsed_ns)) }?;
    Ok(0)
}

pub(super) unsafe fn nanosleep([time, remainder, ..]: Arguments) -> Result {
    // SAFETY: the caller guarantees both pointers.
    unsafe { clock_nanosleep([c::CLOCK_MONOTONIC as usize, 0, time, remainder, 0, 0]) }
}

pub(super) unsafe fn clock_nanosleep([clock, flags, time, remainder, ..]: Arguments) -> Result {
    if !is_always_supported(clock as c_int) {
        // SAFETY: the kernel only reads the constant.
        unsafe { kernel::call(c::SYS_clock_nanosleep, [clock, flags, kernel::no_wait()]) }?;
    }
    // SAFETY: the kernel would read it too.
    let time_ns = unsafe { memory::read_time_ns(time) }?;
    if flags as c_int & c::TIMER_ABSTIME != 0 {
        return sleep(Some(deadline_at(clock as c_int, time_ns)), Restart::Never);
    }

    let deadline_ns = deadline_after(time_ns);
    let result = sleep(Some(deadline_ns), Restart::Never);
    if result.is_err() && remainder != 0 {
        // SAFETY: the kernel would write there too.
        unsafe { memory::write_time_ns(remainder, time_until(deadline_ns)) }?;
    }
    result
}

/// Arms a virtual timer. The real one stays disarmed until the virtual clock makes it expire.
pub(super) unsafe fn timerfd_settime([descriptor, flags, new, old, ..]: Arguments) -> Result {
    // SAFETY: the kernel would read it too.
    let period_ns = unsafe { memory::read_time_ns(new) }?;
    // SAFETY: as above.
    let value_ns = unsafe { memory::read_time_ns(new + VALUE_OFFSET) }?;
    let descriptor = descriptor as c_int;
    let flags = flags as c_int;
    kernel::set_timer(descriptor, flags, 0)?;

    let deadline_ns = if flags & c::TFD_TIMER_ABSTIME == 0 {
        deadline_after(value_ns)
    } else {
        deadline_at(clock_of_timer(descriptor)?, value_ns)
    };
    let previous = with(|execution, _| execution.clock.disarm(descriptor)).flatten();
    if value_ns != 0 {
        with(|execution, _| {
            execution.clock.arm(Timer {
                descriptor,
                deadline_ns,
                period_ns,
            })
        });
    }

    if old != 0 {
        // SAFETY: the kernel would write there too.
        unsafe { write_setting(old, previous) }?;
    }
    Ok(0)
}

pub(super) unsafe fn timerfd_gettime(arguments: Arguments) -> Result {
    // SAFETY: the caller guarantees the call.
    unsafe { kernel::call(c::SYS_timerfd_gettime, arguments) }?;
    let timer = with(|execution, _| execution.clock.timer(arguments[0] as c_int)).flatten();
    // SAFETY: the kernel has just written there.
    unsafe { write_setting(arguments[1], timer) }?;
    Ok(0)
}

/// Stores the `itimerspec` of a timer, or of one that is disarmed.
unsafe fn write_setting(address: usize, timer: Option<Timer>) -> Result<()> {
    let period_ns = timer.map_or(0, |timer| timer.period_ns);
    // Zero would mean that the timer is disarmed.
    let left_ns = timer.map_or(0, |timer| time_until(timer.deadline_ns).max(1));
    // SAFETY: the caller guarantees the address.
    unsafe {
        memory::write_time_ns(address, period_ns)?;
        memory::write_time_ns(address + VALUE_OFFSET, left_ns)
    }
}

/// Returns the clock of a timer descriptor. No call tells it, but the time that is left until an
/// absolute expiry gives the clock's reading.
fn clock_of_timer(descriptor: c_int) -> Result<c_int> {
    kernel::set_timer(descriptor, c::TFD_TIMER_ABSTIME, FAR_FUTURE_NS)?;
    let left_ns = kernel::set_timer(descriptor, 0, 0)?;
    Ok(clock_of_reading(FAR_FUTURE_NS.saturating_sub(left_ns)))
}

/// Tells the wall clock from the monotonic one by a reading. They are decades apart.
fn clock_of_reading(reading_ns: u64) -> c_int {
    if reading_ns > start_ns(c::CLOCK_REALTIME) / 2 {
        c::CLOCK_REALTIME
    } else {
        c::CLOCK_MONOTONIC
    }
}

/// Blocks until the deadline, or until a signal interrupts the call. Other threads may run even if
/// the deadline has passed.
pub(super) fn sleep(deadline_ns: Option<u64>, restart: Restart) -> Result {
    loop {
        execution::block(Wait::Time, deadline_ns);
        signals::check_interruption(restart)?;
        if has_passed(deadline_ns) {
            return Ok(0);
        }
    }
}

/// Returns the deadline of the relative timeout at an address, or `None` for a null pointer.
pub(super) unsafe fn read_deadline(timeout: usize) -> Result<Option<u64>> {
    // SAFETY: the kernel would read it too.
    let timeout_ns = unsafe { memory::read_timeout_ns(timeout) }?;
    Ok(timeout_ns.map(deadline_after))
}

pub(super) fn deadline_after(timeout_ns: u64) -> u64 {
    now_ns().saturating_add(timeout_ns)
}

/// Returns the deadline of a timeout of poll(2), for which a negative value means none.
pub(super) fn deadline_after_ms(timeout_ms: c_int) -> Option<u64> {
    let timeout_ms = u64::try_from(timeout_ms).ok()?;
    Some(deadline_after(timeout_ms * 1_000_000))
}

pub(super) fn deadline_at(clock: c_int, reading_ns: u64) -> u64 {
    reading_ns.saturating_sub(start_ns(clock))
}

/// Returns the deadline of a wait on a condition variable, whose clock is private to the C library.
/// Returns `None` if the time is invalid. Unlike the kernel, the library accepts negative seconds.
pub(in crate::sys) fn deadline_of_condition(mut time: timespec) -> Option<u64> {
    time.tv_sec = time.tv_sec.max(0);
    let reading_ns = time.to_ns()?;
    Some(deadline_at(clock_of_reading(reading_ns), reading_ns))
}

/// Like [`deadline_of_condition`], for a wait that names its clock. Only two clocks are valid.
pub(in crate::sys) fn deadline_on_clock(clock: c_int, mut time: timespec) -> Option<u64> {
    time.tv_sec = time.tv_sec.max(0);
    let reading_ns = time.to_ns().filter(|_| is_always_supported(clock))?;
    Some(deadline_at(clock, reading_ns))
}

pub(super) fn has_passed(deadline_ns: Option<u64>) -> bool {
    deadline_ns.is_some_and(|deadline_ns| deadline_ns <= now_ns())
}

pub(super) fn time_until(deadline_ns: u64) -> u64 {
    deadline_ns.saturating_sub(now_ns())
}

/// Reads the virtual clock for the test. That takes time, and may let other threads run.
pub(in crate::sys) fn read_clock() -> Option<u64> {
    let (now_ns, is_polling) = with(|execution, me| execution.read_clock(me))?;
    if is_polling {
        execution::yield_now();
    }
    Some(now_ns)
}

fn now_ns() -> u64 {
    with(|execution, _| execution.clock.now_ns).unwrap_or(0)
}

/// Returns a clock's reading at the start of the execution.
fn start_ns(clock: c_int) -> u64 {
    if shows_date(clock) {
        with(|execution, _| execution.epoch_ns()).unwrap_or(0)
    } else if counts_processor_time(clock) {
        0
    } else {
        MONOTONIC_START_NS
    }
}

fn shows_date(clock: c_int) -> bool {
    matches!(
        clock,
        c::CLOCK_REALTIME | c::CLOCK_REALTIME_ALARM | c::CLOCK_REALTIME_COARSE | c::CLOCK_TAI
    )
}

/// Returns `true` for the clocks of `std`, about which the kernel need not be asked.
fn is_always_supported(clock: c_int) -> bool {
    matches!(clock, c::CLOCK_REALTIME | c::CLOCK_MONOTONIC)
}

fn counts_processor_time(clock: c_int) -> bool {
    // The clocks from clock_getcpuclockid(3) and pthread_getcpuclockid(3) have negative numbers.
    matches!(
        clock,
        ..0 | c::CLOCK_PROCESS_CPUTIME_ID | c::CLOCK_THREAD_CPUTIME_ID
    )
}
