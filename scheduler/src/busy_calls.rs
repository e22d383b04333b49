//! The calls at which an execution was most often found (`execution/loops.rs`).

const N_CALLS: usize = 8;

/// The calls in test code with the most samples. This is the summary of Misra and Gries, "Finding
/// Repeated Elements" (1982).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BusyCalls([(u32, usize); N_CALLS]);

/// The workspace's call below which a dependency has computed for the longest time without a step.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Computation {
    /// The return address of that call, and an address in its callee or 0.
    pub(crate) call: usize,
    pub(crate) callee: usize,
    /// The number of function calls in its long stretches.
    pub(crate) n_calls: u64,
}

impl BusyCalls {
    /// Returns the return addresses of the calls that have a tenth of the samples, the busiest first.
    pub(crate) fn busiest(mut self) -> impl Iterator<Item = usize> {
        let n_all: u32 = self.0.iter().map(|(n, _)| n).sum();
        self.0.sort_unstable();
        let calls = self.0.into_iter().rev();
        calls.filter_map(move |(n, call)| (n > n_all / 10).then_some(call))
    }

    pub(crate) fn add(&mut self, call: usize) {
        let known = self.0.iter().position(|(_, other)| *other == call);
        match known.or_else(|| self.0.iter().position(|(n, _)| *n == 0)) {
            Some(at) => self.0[at] = (self.0[at].0 + 1, call),
            None => self.0.iter_mut().for_each(|(n, _)| *n -= 1),
        }
    }
}
