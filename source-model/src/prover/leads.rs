//! The graph that the prover searches: nodes have events, and an event leads on to nodes, locks and doubts.

use std::sync::Arc;

use crate::ir::Name;
use crate::locks::{Acquisition, BodyId, LockClass};
use crate::prover::DoubtStep;
use crate::types::{FnId, TraitId, Ty, TypeId};

/// The things that code outside the workspace, or the compiler's own, does with a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Use {
    Drop,
    Clone,
    /// `Debug`, `Display` and their like.
    Format,
    /// The other traits of the standard library: operators, `Hash`, `Ord`, `AsRef`.
    Operate,
    /// Calls it, polls it or iterates it.
    Run,
    /// All that a crate can do which does not know the workspace, but for a drop.
    Any,
    /// Code of the workspace whose types are not known comes to its fields, and acquires what is there.
    Reach,
}

/// Code that may run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Node {
    Body(BodyId),
    /// The initialiser of a static, with a function that names it.
    Static(u32, FnId),
    /// The implementations of a type of the workspace that a use runs, and those of its fields.
    Type(TypeId, Use),
    /// The same of the implementations for `dyn Trait` itself.
    Object(TraitId, Use),
    /// An operation of each concurrent map in a field of that name.
    MapsNamed(Name),
    /// All code that fills a cell of that name.
    Initialisers(Name),
    /// A use of all types.
    AnyType(Use),
    /// A use of any value that went into a variable of the function, and whose type does not say all of it.
    Variables(FnId, Use),
    /// A use of what callers give the function for its parameters and type parameters.
    Arguments(FnId, Use),
    /// Any use of what the function gives to the constructors of a type of another crate.
    Wrapped(FnId, Name),
    /// Every closure, and every function that is named without being called.
    AnyStored,
    /// The closures and implementations that a crate without a model may have kept from earlier calls.
    KeptBy(Name),
}

/// An expression that may run something, or a node's own way on.
#[derive(Clone, Debug, Default)]
pub(super) struct Event {
    pub(super) step: Option<DoubtStep>,
    /// The guards that its own function holds meanwhile.
    pub(super) held: Vec<Arc<Acquisition>>,
    /// The guards that are held where the innermost loop around it begins.
    pub(super) in_loop: Option<Vec<Arc<Acquisition>>>,
    pub(super) leads: Vec<Lead>,
}

/// A thing that an event may come to.
#[derive(Clone, Debug)]
pub(super) enum Lead {
    /// A body by a call that is resolved.
    Calls(BodyId),
    /// Code that types or names allow.
    May(Node),
    /// The event is a call of its subject.
    Callee,
    Acquires(Arc<Acquisition>),
    /// A lock goes to code that is not read.
    Exposes(Option<LockClass>, Ty),
    /// A lock goes to a generic function of the workspace, which knows it by no type.
    Passes(Option<LockClass>, Ty),
    /// A method with the name of an acquisition, on a receiver that is not known.
    Operation(Name),
    /// A guard goes where its end is not followed.
    Escapes(Escaped),
    /// A guard goes to the caller, which takes it over only if its call is resolved.
    Returns(Arc<Acquisition>),
    /// A lead of a task that is started here.
    InTask(Box<Lead>),
    /// The task may be parked.
    Suspends,
    /// A wait for another task or thread.
    Waits,
    /// The same by a loop that asks again and again; true for one that no other loop of its function encloses.
    Polls(bool),
    /// A call of a value that is not known.
    Stored,
    /// Code that was not read, and why.
    Unread(Name),
    LosesFuture,
    LosesGuard,
}

/// A guard by its acquisition, or else by its type.
#[derive(Clone, Debug)]
pub(super) enum Escaped {
    Of(Arc<Acquisition>),
    Typed(Ty),
}

impl Lead {
    /// A function may run.
    pub(super) fn may_call(function: FnId) -> Lead {
        Lead::May(Node::Body(own_body(function)))
    }
}

pub(super) fn own_body(function: FnId) -> BodyId {
    BodyId {
        function: function.0,
        part: 0,
    }
}
