//! Finds gates: locks that two code locations both hold, so that they cannot run at the same time.

use interlock_source::internal::are_one_gate_by_back_reference;
use interlock_source::{Aliasing, BodyId, Gate, Held, LockClass, LockRef, Mode, Workspace};

/// A body that acquires `locks`, with the guards that it holds at that point.
pub(crate) struct Guarded<'a> {
    pub(crate) body: BodyId,
    pub(crate) held: &'a [Held],
    pub(crate) locks: &'a [&'a LockRef],
}

/// The evidence that two code locations hold one gate, from weakest to strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Gated {
    /// One location runs inside the data of the gate, which probably refers back to its owner.
    ByBackReference,
    /// Both reach the inner lock from the gate by one path, which has a pointer.
    ThroughPointer,
    Surely,
}

/// Looks for a gate: an outer lock that keeps `first` and `second` from running at the same time.
/// Both must hold it, and at least one exclusively. It must be one object whenever the inner lock
/// that both acquire is one object. Returns how certain the gate is.
pub(crate) fn gate_between(
    workspace: &Workspace,
    first: &Guarded<'_>,
    second: &Guarded<'_>,
) -> Option<Gated> {
    let mut found = None;
    let others = second.gates(workspace);
    for gate in first.gates(workspace) {
        for other in others
            .iter()
            .filter(|other| gate.mode == Mode::Exclusive || other.mode == Mode::Exclusive)
        {
            for (lock, wanted) in first.shared_with(second) {
                let sides = [(&gate, lock), (other, wanted)];
                found = found.max(match workspace.are_one_gate(sides[0], sides[1]) {
                    Some(Aliasing::Certain) => return Some(Gated::Surely),
                    Some(Aliasing::Assumed(_)) => Some(Gated::ThroughPointer),
                    None => are_one_gate_by_back_reference(sides).then_some(Gated::ByBackReference),
                });
            }
        }
    }
    found
}

impl Guarded<'_> {
    fn gates(&self, workspace: &Workspace) -> Vec<Gate> {
        let is_gate = |class: &LockClass| !self.locks.iter().any(|lock| lock.class == *class);
        let around = workspace.gates_around(self.body).iter().cloned();
        around
            .chain(self.held.iter().filter_map(|held| workspace.gate(held)))
            .filter(|gate| is_gate(&gate.class))
            .collect()
    }

    fn shared_with<'a>(
        &'a self,
        other: &'a Guarded<'_>,
    ) -> impl Iterator<Item = (&'a LockRef, &'a LockRef)> {
        self.locks.iter().flat_map(move |lock| {
            other
                .locks
                .iter()
                .filter(|wanted| wanted.class == lock.class)
                .map(move |wanted| (*lock, *wanted))
        })
    }
}
