//! The part of the shared memory that serves a test of `interlock-scenarios`.

use crate::script::{History, List, Scenario, THREAD_NAMES};

/// The room for the text of a list.
const LIST_BYTES_MAX: usize = 1 << 15;

/// The scenario of an execution. With an empty one, the test only shows its list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ScenarioPlan {
    pub(crate) calls: Scenario,
    /// `true` if calls are awaited beside timers and loops until it is certain that they never return.
    pub(crate) has_long_timeout: bool,
    /// The call that is made again once nothing can run.
    pub(crate) retried: Option<usize>,
}

/// All that an execution has recorded of its scenario.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ScenarioLog {
    pub(crate) history: History,
    /// The execution's thread for each of the scenario's, or 0.
    pub(crate) threads: [usize; THREAD_NAMES.len()],
    /// `true` if an execution with the long timeout would have waited longer for a call.
    pub(crate) timed_out_early: bool,
}

/// The test's list of operations, as text.
pub(crate) struct ListText {
    n_bytes: usize,
    bytes: [u8; LIST_BYTES_MAX],
}

impl ListText {
    /// Returns `None` if the text does not fit.
    pub(crate) fn write(&mut self, text: &[u8]) -> Option<()> {
        self.bytes.get_mut(..text.len())?.copy_from_slice(text);
        self.n_bytes = text.len();
        Some(())
    }

    pub(crate) fn read(&self) -> Option<List> {
        List::parse(str::from_utf8(&self.bytes[..self.n_bytes]).ok()?)
    }
}
