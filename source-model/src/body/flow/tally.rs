//! Statistics on how much of the code the analysis could resolve, collected during lowering.

use crate::base::coverage::Receiver;
use crate::base::span::Span;
use crate::syntax::ir::Name;

/// Coverage statistics: the receivers of lock-like methods, and the resolved and unresolved calls.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Tally {
    pub(crate) receivers: Vec<Receiver>,
    pub(crate) n_calls_resolved: usize,
    pub(crate) unknown_calls: Vec<(Name, Span)>,
}

impl Tally {
    pub(crate) fn add(&mut self, other: Tally) {
        self.receivers.extend(other.receivers);
        self.n_calls_resolved += other.n_calls_resolved;
        self.unknown_calls.extend(other.unknown_calls);
    }
}
