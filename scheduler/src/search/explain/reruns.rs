//! The further executions that an explanation may ask for. It sees only their traces and counts, so a test can
//! answer from a file (`transcript`) what `probe` otherwise answers by running the test.

use crate::search::base::notes::LimitReached;
use crate::search::trace::resolved::Trace;
use crate::shared::Choice;

/// A source of executions that begin like a failure.
pub(super) trait Reruns {
    /// Returns a passing execution, of which a later [`Prefix`] is a part.
    fn find_pass(&mut self, wanted: Wanted) -> Result<Option<Pass>, LimitReached>;

    /// Returns `true` if one of the continuations passes.
    fn can_pass(&mut self, prefix: Prefix, tried: Tried) -> Result<bool, LimitReached>;

    /// Returns the number of continuations that end as the failure does. Each prefix gets the same ones.
    fn count_failures(&mut self, prefix: Prefix) -> Result<usize, LimitReached>;
}

/// A passing execution to look for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Wanted {
    /// The one that agrees longest with the failure.
    Nearest,
    /// The same, with many more continuations.
    Nearer,
    /// One that follows the failure up to a decision, and then runs a thread only if no other can.
    HeldBack { decision: u64, thread: usize },
}

/// A passing execution that begins like the failure.
pub(super) struct Pass {
    /// The steps, unless they are too many or did not recur.
    pub(super) trace: Option<Trace>,
    /// The number of the first decision that differs.
    pub(super) decision: u64,
    pub(super) kind: Choice,
    /// `true` if the execution was only run until it was well past the failure.
    pub(super) is_endless: bool,
}

/// The first decisions of the last pass that was found.
#[derive(Clone, Copy, Debug)]
pub(super) struct Prefix {
    pub(super) n_decisions: u64,
    /// The thread that runs next.
    pub(super) then: usize,
}

/// The continuations to try.
#[derive(Clone, Copy, Debug)]
pub(super) enum Tried {
    /// The one that passed last, which is enough for a bisection.
    Likeliest,
    Others,
    All,
}
