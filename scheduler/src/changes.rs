//! The functions of the test binary whose source has changed (`model-runner/src/run/dry_run.rs`).

use std::ops::Range;

use crate::explore_request::CHANGED_FUNCTIONS_MAX;

/// The changed functions, in shared memory.
pub(crate) struct Changes {
    /// `true` if an execution notes which of them it enters.
    pub(crate) are_watched: bool,
    n_functions: usize,
    /// The addresses of each function, sorted.
    functions: [Range<usize>; CHANGED_FUNCTIONS_MAX],
    is_entered: [bool; CHANGED_FUNCTIONS_MAX],
}

impl Changes {
    /// Reads a line `START END` for each function. Their addresses in memory are higher by `base`.
    pub(crate) fn read(&mut self, text: &str, base: usize) -> Option<()> {
        for line in text.lines() {
            let (start, end) = line.split_once(' ')?;
            let [start, end] = [start, end].map(|number| base.checked_add(number.parse().ok()?));
            *self.functions.get_mut(self.n_functions)? = start?..end?;
            self.n_functions += 1;
        }
        Some(())
    }

    pub(crate) fn functions(&self) -> &[Range<usize>] {
        &self.functions[..self.n_functions]
    }

    /// Returns the index of the function that contains `address`.
    fn position(&self, address: usize) -> Option<usize> {
        let at = self
            .functions()
            .partition_point(|function| function.end <= address);
        self.functions().get(at)?.contains(&address).then_some(at)
    }

    #[cold]
    pub(crate) fn note_entry(&mut self, address: usize) {
        if let Some(at) = self.position(address) {
            self.is_entered[at] = true;
        }
    }

    /// Returns the indices of the functions that were entered.
    pub(crate) fn entered(&self) -> Vec<usize> {
        (0..self.n_functions)
            .filter(|at| self.is_entered[*at])
            .collect()
    }
}
