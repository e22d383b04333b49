//! Decides if two witnesses (code that holds one lock and acquires another) can be part of one
//! deadlock. One must block the other, and both must be able to run at the same time.

use interlock_lockgraph::Witness;
use interlock_source::internal::{are_seen_together, differ_in_type, share_one_run};
use interlock_source::{
    Acquisition, Assumption, Body, Held, LockClass, LockFamily, LockRef, Mode, Name, Overlap,
    Projection, Root, Workspace,
};

use super::flags::follows_by_flag;
use super::{DeadlockCycle, ObjectOrigins, Search, Writer, has_unshared_lock};
use crate::Certainty;
use crate::findings::context::exclusive_on_either_side;
use crate::queries::gates::{Gated, Guarded, gate_between};
use crate::queries::opponents::{Opponent, Opponents};

/// The likelihood that two code locations can be part of the same deadlock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fit {
    Never,
    Perhaps(Premise),
    /// Two readers, which block each other only if a writer is queued between them.
    BehindWriter,
    Surely,
}

/// Describes if a method's `self` gives it exclusive access to the lock that it holds and the lock
/// that it acquires.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Receiver {
    Shared,
    /// Both locks are reached through `&mut self` of this type, so any concurrent caller has a
    /// different object.
    Exclusive(Name),
    /// One of the locks is stored inline in `&mut self`, so no other thread can reach it.
    Unshared,
}

/// A circumstance that two code locations need in order to deadlock, and that the source leaves open.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Premise {
    SameObjects,
    RunConcurrently,
    TwoGates,
    TwoRuns,
    TwoOwners,
    ForeignGate,
}

/// The first thing that a cycle takes for granted.
pub(super) enum CycleAssumption {
    /// A condition on the path of one thread, in words.
    OfPath(String),
    /// A condition on two threads.
    OfPair(Premise),
}

impl Premise {
    pub(crate) fn certainty(self) -> Certainty {
        let text = match self {
            Premise::SameObjects => "both places lock the same objects",
            Premise::RunConcurrently => "both places run at the same time",
            Premise::TwoGates => "the two places hold different instances of their outer lock",
            Premise::TwoRuns => "the one function that leads to both places runs twice at once",
            Premise::TwoOwners => "two objects of one type share these locks",
            Premise::ForeignGate => {
                "the data behind the common outer lock refers to another object than that lock's owner"
            }
        };
        Certainty::Assumed(text.to_owned())
    }
}

/// The source's conditions on threads, gates and exclusive access, for witnesses from a run.
pub(crate) struct Conditions<'a>(Search<'a>);

/// Whether two threads can be at two places at the same time.
pub(crate) enum Meeting {
    Never,
    /// One of them borrows the locks' owner exclusively.
    OnlyWithSecondOwner,
    Possible,
}

impl<'a> Conditions<'a> {
    pub(crate) fn of(workspace: &'a Workspace) -> Conditions<'a> {
        Conditions(Search {
            opponents: Opponents::of(workspace),
            workspace,
            holders: ObjectOrigins::of(workspace),
            writers: [].into(),
            trees: workspace.trees(),
            undecided: [].into(),
        })
    }

    pub(crate) fn meeting(&self, first: &Witness, second: &Witness) -> Meeting {
        let is_exclusive = |witness| has_unshared_lock(self.0.workspace, witness);
        match self.0.concurrency(first, second) {
            Fit::Never => Meeting::Never,
            Fit::Perhaps(Premise::TwoOwners) => Meeting::OnlyWithSecondOwner,
            _ if is_exclusive(first) || is_exclusive(second) => Meeting::OnlyWithSecondOwner,
            _ => Meeting::Possible,
        }
    }
}

impl Search<'_> {
    /// Sets [`DeadlockCycle::is_seen`] and [`DeadlockCycle::n_parties`]. One thread's code may be
    /// any of its `others` that closes the cycle as certainly.
    pub(super) fn with_evidence(&self, cycle: DeadlockCycle) -> DeadlockCycle {
        if cycle.certainty != Certainty::Derived || cycle.is_unlikely {
            return cycle;
        }
        let together = |one: &Witness, other: &Witness| {
            are_seen_together(
                self.workspace,
                (one.body, &one.held.acquisition.lock.class),
                (other.body, &other.held.acquisition.lock.class),
            )
        };
        let are_seen = |threads: &[&Witness]| {
            (0..threads.len()).all(|at| threads[..at].iter().all(|it| together(it, threads[at])))
                && (0..threads.len())
                    .all(|at| self.is_writer_seen(threads[at], threads[(at + 1) % threads.len()]))
        };

        let chosen = Vec::from_iter(cycle.links.iter().map(|link| &link.witness));
        let mut fewest = are_seen(&chosen).then_some(cycle.n_parties);
        for (at, link) in cycle.links.iter().enumerate() {
            for other in &link.others {
                let mut threads = chosen.clone();
                threads[at] = other;
                let n_parties = self.n_parties(&threads);
                if fewest.is_none_or(|known| n_parties < known)
                    && are_seen(&threads)
                    && self.certainty(&threads) == Certainty::Derived
                    && !self.is_unlikely(other)
                {
                    fewest = Some(n_parties);
                }
            }
        }
        DeadlockCycle {
            is_seen: fewest.is_some(),
            n_parties: fewest.unwrap_or(cycle.n_parties),
            ..cycle
        }
    }

    /// Counts the threads of a cycle, and the writers that must queue between two of its readers.
    pub(super) fn n_parties(&self, threads: &[&Witness]) -> usize {
        let next = threads.iter().cycle().skip(1);
        let pairs = threads.iter().zip(next);
        let writers = pairs.filter_map(|(wants, holds)| self.writer(wants, holds));
        threads.len() + writers.count()
    }

    /// Returns `true` if `wants` needs no writer to wait for `holds`, or if one is seen to run at
    /// the same time as both.
    fn is_writer_seen(&self, wants: &Witness, holds: &Witness) -> bool {
        if self.writer(wants, holds).is_none() {
            return true;
        }
        let held = &holds.held.acquisition;
        let class = &held.lock.class;
        let is_seen = |body: &Body, wanted: &Acquisition| {
            let meets = |reader: &Witness| {
                are_seen_together(self.workspace, (reader.body, class), (body.id, class))
            };
            wanted.mode == Mode::Exclusive && meets(holds) && meets(wants)
        };
        let holder = (
            self.workspace.body(holds.body),
            holds.acquired.begins_at(),
            &holds.gates[..],
        );
        matches!(
            self.opponents.of_guard_among(holder, held, is_seen),
            Opponent::Surely(_)
        )
    }

    /// Decides if `wants` waits for the lock that `holds` holds.
    pub(super) fn blocks(&self, wants: &Witness, holds: &Witness) -> Fit {
        let (wanted, held) = (&wants.acquired.acquisition, &holds.held.acquisition);
        if !self.workspace.may_be_one_lock(&wanted.lock, &held.lock)
            || is_one_activation(wants, holds)
        {
            return Fit::Never;
        }
        if self.workspace.is_thread_local(&held.lock.class) {
            return Fit::Never;
        }
        let locks = [(wants.body, &wanted.lock), (holds.body, &held.lock)];
        if already_holds(wants, held.mode) || differ_in_type(&self.trees, locks) {
            return Fit::Never;
        }
        let fit = meeting(wants, &wanted.lock, holds, &held.lock);
        if exclusive_on_either_side(held, wanted) || (held.upgradable && wanted.upgradable) {
            return fit;
        }
        if fit == Fit::Surely && self.writer(wants, holds).is_some() {
            Fit::BehindWriter
        } else {
            Fit::Never
        }
    }

    /// Returns the writer that makes the reader `wants` wait for a lock that the reader `holds`
    /// holds.
    pub(super) fn writer(&self, wants: &Witness, holds: &Witness) -> Option<Writer> {
        let (wanted, held) = (&wants.acquired.acquisition, &holds.held.acquisition);
        let is_read = wanted.mode == Mode::Shared && held.mode == Mode::Shared && !wanted.reentrant;
        // Readers of a concurrent map's shard do not queue behind a waiting writer, and no writer
        // can queue while an upgradable read is held.
        if is_read && wanted.family != LockFamily::Map && !held.upgradable {
            self.writers.get(&held.lock.class).cloned()
        } else {
            None
        }
    }

    /// Decides if two threads can be at `first` and `second` at the same time. They must run
    /// concurrently, and no common outer lock may serialise them. The pair is rejected as too
    /// uncertain if both depend on trait dispatch.
    pub(super) fn concurrency(&self, first: &Witness, second: &Witness) -> Fit {
        let concurrency = self.workspace.runs_concurrently(first.body, second.body);
        if concurrency == Overlap::Never || (is_dispatched(first) && is_dispatched(second)) {
            return Fit::Never;
        }

        if follows_by_flag(&self.trees, first, second)
            || follows_by_flag(&self.trees, second, first)
        {
            return Fit::Never;
        }
        let locks = [
            &first.held.acquisition.lock,
            &first.acquired.acquisition.lock,
        ];
        let others = [
            &second.acquired.acquisition.lock,
            &second.held.acquisition.lock,
        ];
        if locks.iter().any(|lock| {
            others.contains(lock) && share_one_run(&self.trees, [first.body, second.body], lock)
        }) {
            return Fit::Never;
        }
        let receivers = (self.receiver(first), self.receiver(second));
        if receivers.0 == Receiver::Unshared || receivers.1 == Receiver::Unshared {
            return Fit::Never;
        }

        let gate = |gate: &Held| {
            second
                .gates
                .iter()
                .map(|other| gates(first, gate, second, other))
                .max()
        };
        let own_gate = first.gates.iter().filter_map(gate).max();
        match (own_gate, self.gate_around(first, second)) {
            (Some(Fit::Surely), _) | (_, Some(Gated::Surely)) => Fit::Never,
            (Some(Fit::Perhaps(_)), _) | (_, Some(Gated::ThroughPointer)) => {
                Fit::Perhaps(Premise::TwoGates)
            }
            _ if self.borrows_against(&receivers.0, second)
                || self.borrows_against(&receivers.1, first) =>
            {
                Fit::Perhaps(Premise::TwoOwners)
            }
            _ if concurrency == Overlap::Perhaps => Fit::Perhaps(Premise::RunConcurrently),
            _ if self
                .workspace
                .have_common_dominator(first.body, second.body) =>
            {
                Fit::Perhaps(Premise::TwoRuns)
            }
            (_, Some(Gated::ByBackReference)) => Fit::Perhaps(Premise::ForeignGate),
            _ => Fit::Surely,
        }
    }

    /// Decides if a common outer lock serialises the two threads. Locks held by their callers count
    /// too.
    fn gate_around(&self, first: &Witness, second: &Witness) -> Option<Gated> {
        let locks = |of: &Witness| {
            [
                of.held.acquisition.lock.clone(),
                of.acquired.acquisition.lock.clone(),
            ]
        };
        let (own, other) = (locks(first), locks(second));
        let (own, other) = (own.each_ref(), other.each_ref());
        let first = Guarded {
            body: first.body,
            held: &first.gates,
            locks: &own,
        };
        let second = Guarded {
            body: second.body,
            held: &second.gates,
            locks: &other,
        };
        gate_between(self.workspace, &first, &second)
    }

    /// Returns `true` if `other` needs to borrow the object that `receiver` has borrowed
    /// exclusively.
    fn borrows_against(&self, receiver: &Receiver, other: &Witness) -> bool {
        let Receiver::Exclusive(of) = receiver else {
            return false;
        };
        let has_both = match self.receiver(other) {
            Receiver::Exclusive(own) => {
                own == *of || self.workspace.can_own(own, *of) || self.workspace.can_own(*of, own)
            }
            _ => false,
        };
        has_both || is_field_of(&other.acquired.acquisition.lock, of)
    }

    /// Determines if the method that contains `witness` has exclusive access to its two locks
    /// through `&mut self`.
    fn receiver(&self, witness: &Witness) -> Receiver {
        let locks = [
            &witness.held.acquisition.lock,
            &witness.acquired.acquisition.lock,
        ];
        let [held, acquired] = locks.map(|lock| self.workspace.exclusive(witness.body, lock));
        match (held, acquired) {
            (Some(own), _) | (_, Some(own)) if own.is_part => Receiver::Unshared,
            (Some(held), Some(acquired)) if held.of == acquired.of => Receiver::Exclusive(held.of),
            _ => Receiver::Shared,
        }
    }
}

/// Returns `true` if `lock` is accessed as a field of the type `of`, rather than through a pointer
/// copied out of it earlier.
fn is_field_of(lock: &LockRef, of: &Name) -> bool {
    let LockClass::Field { owner, field } = &lock.class else {
        return false;
    };
    let last = lock.path.as_ref().and_then(|path| {
        path.projections
            .iter()
            .rev()
            .find(|step| **step != Projection::Guarded)
    });
    owner == of && last == Some(&Projection::Field(*field))
}

/// Returns `true` if the thread already holds the lock that it wants, so that no other thread can
/// hold it in mode `held`.
fn already_holds(wants: &Witness, held: Mode) -> bool {
    let wanted = &wants.acquired.acquisition.lock;
    // Locks that cannot be told apart are treated as one object, as elsewhere in the cycle.
    let is_other = |lock: &LockRef| match (&lock.path, &wanted.path) {
        (Some(path), Some(wanted)) => {
            path.root == wanted.root && path != wanted && path.is_exact() && wanted.is_exact()
        }
        _ => false,
    };
    let gates = wants.gates.iter().map(|gate| &gate.acquisition);
    wanted.class.is_declaration()
        && gates
            .filter(|gate| gate.mode == Mode::Exclusive || held == Mode::Exclusive)
            .any(|gate| gate.lock.class == wanted.class && !is_other(&gate.lock))
}

/// Returns `true` if `wants` and `holds` lock the same local variable in the same function. Each
/// invocation has its own variable, so this cannot form a cycle.
fn is_one_activation(wants: &Witness, holds: &Witness) -> bool {
    let (wanted, held) = (
        &wants.acquired.acquisition.lock,
        &holds.held.acquisition.lock,
    );
    let own = |lock: &LockRef| match (&lock.class, lock.path.as_ref().map(|path| &path.root)) {
        (LockClass::Local { .. }, Some(Root::Local { body, binding, .. })) => {
            Some((*body, *binding))
        }
        _ => None,
    };
    wants.body == holds.body
        && own(wanted)
            .is_some_and(|own_wanted| own_wanted.0 == wants.body && own(held) == Some(own_wanted))
}

/// Returns `true` if the acquisition depends on which of several trait implementations runs.
fn is_dispatched(witness: &Witness) -> bool {
    witness.acquired.assumed == Some(Assumption::TraitDispatch)
}

/// Decides if two outer guards serialise the threads: `gate`, held at `first`, and `other`, held at
/// `second`.
fn gates(first: &Witness, gate: &Held, second: &Witness, other: &Held) -> Fit {
    let (gate, other) = (&gate.acquisition, &other.acquisition);
    let excludes = gate.mode == Mode::Exclusive || other.mode == Mode::Exclusive;
    if !excludes || gate.lock.class != other.lock.class {
        return Fit::Never;
    }
    if matches!(gate.lock.class, LockClass::Static(_))
        || gate.lock.path.is_none()
        || other.lock.path.is_none()
    {
        return Fit::Surely;
    }
    // The cycle already assumes that both threads lock the same objects, so the other locks in
    // those objects are the same too.
    let is_owned = shares_root_with_lock(first, gate) && shares_root_with_lock(second, other);
    let fit = meeting(first, &gate.lock, second, &other.lock);
    if is_owned || fit == Fit::Never {
        fit
    } else {
        Fit::Perhaps(Premise::SameObjects)
    }
}

/// Returns `true` if the outer lock `gate` is reached from the same variable as one of the two
/// locks of `witness`.
fn shares_root_with_lock(witness: &Witness, gate: &Acquisition) -> bool {
    let root = |lock: &LockRef| lock.path.as_ref().map(|path| path.root.clone());
    let own = root(&gate.lock);
    own == root(&witness.held.acquisition.lock) || own == root(&witness.acquired.acquisition.lock)
}

/// Decides if `lock` at `first` is the same object as `other` at `second`. They differ if exact
/// access paths lead to them from one variable through different fields.
fn meeting(first: &Witness, lock: &LockRef, second: &Witness, other: &LockRef) -> Fit {
    let (Some(path), Some(known)) = (&lock.path, &other.path) else {
        return Fit::Perhaps(Premise::SameObjects);
    };

    let equal = path.projections == known.projections;
    if path.root == known.root {
        let exact = path.is_exact() && known.is_exact();
        return if equal {
            Fit::Surely
        } else if exact {
            Fit::Never
        } else {
            Fit::Perhaps(Premise::SameObjects)
        };
    }

    // Methods of different types reach the same object through paths of different length.
    let owner = |item: &str| item.rsplit_once("::").map(|(owner, _)| owner.to_owned());
    let nested = path.projections.ends_with(&known.projections)
        || known.projections.ends_with(&path.projections);
    let fits = if owner(&first.item) == owner(&second.item) {
        equal
    } else {
        nested
    };
    if fits {
        Fit::Surely
    } else {
        Fit::Perhaps(Premise::SameObjects)
    }
}
