//! The date, and the times of files.
//!
//! Code seeds its random numbers from the date, so every execution of a day starts at the same time:
//! shortly after noon of the next day, which is later than any file or certificate. A test that deals
//! with other processes must agree with them, and gets the real date. A plan may move the start by some
//! minutes, seconds and milliseconds, so that such a seed varies.

use std::collections::{BTreeMap, BTreeSet};

use super::Execution;
use crate::class::Purpose;
use crate::random::Random;
use crate::shared::{REAL_DAY, Seen, Shared};
use crate::sys::{self, FileId};

const DAY_NS: u64 = 86_400 * 1_000_000_000;
/// The time of day at the start, 12:20:05 UTC. No minute or hour ends soon after it.
const START_NS: u64 = 44_405 * 1_000_000_000;

/// The wall clock of one execution.
pub(super) struct WallClock {
    /// The reading at the start of the execution.
    epoch_ns: u64,
    is_real: bool,
    /// The earliest time that the kernel can have given to a file during the execution.
    real_start_ns: u64,
    files: BTreeMap<FileId, FileTimes>,
    /// The times that the test has given to files itself.
    kept_times: BTreeSet<u64>,
    /// The moments of jumps, and of looks at a file. They date the changes that no hook sees.
    marks: Vec<Moment>,
}

/// The real date, and the virtual one, at one moment.
#[derive(Clone, Copy, Debug)]
struct Moment {
    real_ns: u64,
    virtual_ns: u64,
}

#[derive(Clone, Copy, Debug)]
struct FileTimes {
    birth: Moment,
    change: Moment,
}

/// Returns the day on which executions start by default, counted from 1970.
pub(crate) fn default_day() -> u16 {
    (sys::real_date_ns() / DAY_NS + 1) as u16
}

/// Returns a time by which the start may move. No second ends within the usual delay of a thread.
fn shift_ns(seed: u64) -> u64 {
    let mut random = Random(seed);
    let seconds = random.below(3_600);
    (1_000 * seconds + random.below(980)) as u64 * 1_000_000
}

impl WallClock {
    pub(super) fn new(shared: &Shared) -> WallClock {
        let is_real = shared.has_real_date || shared.plan.day == REAL_DAY;
        let start_ns = START_NS
            + if shared.plan.varies_date {
                shift_ns(shared.plan.seed)
            } else {
                0
            };
        let epoch_ns = match shared.plan.day {
            _ if is_real => 0,
            0 => u64::from(shared.default_day) * DAY_NS + start_ns,
            day => u64::from(day) * DAY_NS + start_ns,
        };
        WallClock {
            epoch_ns,
            is_real,
            real_start_ns: sys::coarse_date_ns(),
            files: BTreeMap::new(),
            kept_times: BTreeSet::new(),
            marks: Vec::new(),
        }
    }
}

impl Execution {
    /// Returns the wall clock's reading at the start of the execution.
    pub(crate) fn epoch_ns(&mut self) -> u64 {
        let clock = &mut self.wall_clock;
        if clock.is_real {
            // Virtual time may have stood still for another process.
            let epoch_ns = sys::real_date_ns().saturating_sub(self.clock.now_ns);
            clock.epoch_ns = clock.epoch_ns.max(epoch_ns);
        }
        clock.epoch_ns
    }

    /// Advances the date by the time that real work would have taken, before the test reads it. Tests name
    /// files by the millisecond, and steps alone are too quick to give two of them different names. The
    /// monotonic clock stays, so no timer fires because of this.
    pub(crate) fn add_lag(&mut self, me: usize) {
        if !self.wall_clock.is_real && self.is_under_test(me) && self.uses_extended_emulation() {
            self.wall_clock.epoch_ns += self.clock.take_lag_ns();
        }
    }

    /// Notes that the test learns the date, which a replay must then repeat.
    pub(crate) fn reveal_date(&mut self, me: usize) {
        if !self.wall_clock.is_real && self.is_under_test(me) {
            self.shared.outcome.day = (self.wall_clock.epoch_ns / DAY_NS) as u16;
            self.note_clock_seed(me);
        }
    }

    /// Notes a use of the clock from which the code under test may make random numbers.
    pub(super) fn note_clock_seed(&mut self, me: usize) {
        let frames = &self.threads[me].frames;
        let is_idle = frames
            .iter()
            .any(|frame| frame.is_logging || frame.purpose == Purpose::TemporaryName);
        if self.is_in_user_code(me) && !is_idle {
            self.saw(Seen::CLOCK_SEED);
        }
    }

    /// Switches to the real date: for later executions, and for this one unless it has used the other. In that case
    /// the execution starts again.
    pub(super) fn use_real_date(&mut self) {
        self.shared.has_real_date = true;
        let clock = &mut self.wall_clock;
        if clock.is_real {
            return;
        }
        if self.shared.outcome.day == 0 && clock.files.is_empty() && clock.marks.is_empty() {
            clock.is_real = true;
            clock.epoch_ns = 0;
        } else {
            // A server would act on the other date, as by expiring its rows.
            self.shared.outcome.starts_again = true;
            sys::exit(1);
        }
    }

    fn this_moment(&mut self) -> Moment {
        Moment {
            real_ns: sys::real_date_ns(),
            virtual_ns: self.epoch_ns().saturating_add(self.clock.now_ns),
        }
    }

    /// Notes that the virtual clock is about to jump.
    pub(super) fn note_jump(&mut self) {
        if !self.wall_clock.files.is_empty() || self.has_seen(Seen::PROCESS) {
            self.mark_time();
        }
    }

    /// Gives the present time to the changes of files that have none yet.
    pub(crate) fn mark_time(&mut self) {
        if self.has_test_begun || !self.wall_clock.files.is_empty() {
            let moment = self.this_moment();
            self.wall_clock.marks.push(moment);
        }
    }

    /// Returns `true` if a file has no stamp yet. It may have the number of a deleted one.
    pub(crate) fn is_new_file(&self, file: FileId, real_birth_ns: u64) -> bool {
        let times = self.wall_clock.files.get(&file);
        times.is_none_or(|times| times.birth.real_ns < real_birth_ns)
    }

    /// Notes that a file has just been created or changed.
    pub(crate) fn stamp_file(&mut self, file: FileId, real_birth_ns: u64) {
        let change = self.this_moment();
        let birth = if self.is_new_file(file, real_birth_ns) {
            change
        } else {
            self.wall_clock.files[&file].birth
        };
        self.wall_clock
            .files
            .insert(file, FileTimes { birth, change });
    }

    pub(crate) fn keep_file_time(&mut self, time_ns: u64) {
        self.wall_clock.kept_times.insert(time_ns);
    }

    /// Translates the kernel's time of a file's creation.
    pub(crate) fn time_of_birth(&mut self, file: FileId, real_ns: u64) -> u64 {
        let stamp = self.wall_clock.files.get(&file).map(|times| times.birth);
        self.translate(stamp, real_ns)
    }

    /// Translates the kernel's time of a change to a file.
    pub(crate) fn time_of_change(&mut self, file: FileId, real_ns: u64) -> u64 {
        let stamp = self.wall_clock.files.get(&file).map(|times| times.change);
        self.translate(stamp, real_ns)
    }

    fn translate(&mut self, stamp: Option<Moment>, real_ns: u64) -> u64 {
        if self.wall_clock.kept_times.contains(&real_ns) {
            return real_ns;
        }
        if real_ns < self.wall_clock.real_start_ns {
            // A replay may have an earlier date than the files.
            return real_ns.min(self.epoch_ns());
        }
        if let Some(stamp) = stamp.filter(|stamp| real_ns <= stamp.real_ns) {
            return stamp.virtual_ns;
        }

        let marks = &self.wall_clock.marks;
        let index = marks.partition_point(|mark| mark.real_ns < real_ns);
        marks.get(index).map_or(real_ns, |mark| mark.virtual_ns)
    }
}
