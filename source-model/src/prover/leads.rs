//! The graph that the prover searches. Each node has events, and each event has leads: edges to
//! further nodes, locks and doubts.

use std::sync::Arc;

use crate::ir::Name;
use crate::locks::{Acquisition, BodyId, LockClass};
use crate::prover::DoubtStep;
use crate::types::{FnId, TraitId, Ty, TypeId};

/// An operation that external or compiler-generated code may perform on a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Use {
    Drop,
    Clone,
    /// Formatting with `Debug`, `Display` or a similar trait.
    Format,
    /// The other traits of the standard library: operators, `Hash`, `Ord`, `AsRef`.
    Operate,
    /// Calling, polling or iterating the value.
    Run,
    /// Anything that a crate can do without knowing the workspace's types, except dropping the
    /// value.
    Any,
    /// Access to the value's fields by workspace code whose types are unknown, which may acquire
    /// the locks stored there.
    Reach,
}

/// A node of the search graph: a piece of code that may run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Node {
    Body(BodyId),
    /// The initialiser of a static, with a function that refers to the static.
    Static(u32, FnId),
    /// The trait methods that may run when the operation (`Use`) is applied to a workspace type,
    /// including the methods of its fields.
    Type(TypeId, Use),
    /// The methods that may run when the operation (`Use`) is applied to a `dyn Trait`. Covers only
    /// impls written for the trait object, such as `impl Debug for dyn Trait`.
    Object(TraitId, Use),
    /// An operation on any concurrent map that is stored in a field of this name.
    MapsNamed(Name),
    /// All code that initialises a cell of this name.
    Initialisers(Name),
    /// A use of a value of any type.
    AnyType(Use),
    /// A use of any value that was stored in a variable of the function and whose type is partly
    /// opaque.
    Variables(FnId, Use),
    /// A use of the arguments and type arguments that callers pass to the function.
    Arguments(FnId, Use),
    /// Any use of the values that the function passes to the constructors of an external type.
    Wrapped(FnId, Name),
    /// Every closure, and every function that is used as a value.
    AnyStored,
    /// The closures and trait objects that a crate without a library model may have stored during
    /// earlier calls.
    KeptBy(Name),
}

/// An expression that may run code, or an outgoing edge of a node that has no source location.
#[derive(Clone, Debug, Default)]
pub(super) struct Event {
    pub(super) step: Option<DoubtStep>,
    /// The guards that the event's own function holds during the event.
    pub(super) held: Vec<Arc<Acquisition>>,
    /// The guards held at the start of the innermost enclosing loop.
    pub(super) in_loop: Option<Vec<Arc<Acquisition>>>,
    pub(super) leads: Vec<Lead>,
}

/// A possible consequence of an event.
#[derive(Clone, Debug)]
pub(super) enum Lead {
    /// A resolved call of a body.
    Calls(BodyId),
    /// Code that may run, judging by types or names.
    May(Node),
    /// The event is a call of its subject.
    Callee,
    Acquires(Arc<Acquisition>),
    /// A lock is passed to code that is not analysed.
    Exposes(Option<LockClass>, Ty),
    /// A lock is passed to a generic workspace function, which does not know its concrete type.
    Passes(Option<LockClass>, Ty),
    /// A method named like an acquisition is called on a receiver of unknown type.
    Operation(Name),
    /// A guard escapes to where its release is not tracked.
    Escapes(Escaped),
    /// A guard is returned. The caller tracks it only if the call is resolved.
    Returns(Arc<Acquisition>),
    /// A lead within a task that is spawned here.
    InTask(Box<Lead>),
    /// The task may be parked.
    Suspends,
    /// A wait for another task or thread.
    Waits,
    /// A wait for another task or thread by a polling loop. The flag is `true` if no other loop of
    /// the function encloses this one.
    Polls(bool),
    /// A call of an unknown function value.
    Stored,
    /// Code that was not analysed, with the reason.
    Unread(Name),
    LosesFuture,
    LosesGuard,
}

/// An escaped guard, identified by its acquisition or else by its type.
#[derive(Clone, Debug)]
pub(super) enum Escaped {
    Of(Arc<Acquisition>),
    Typed(Ty),
}

impl Lead {
    /// Returns a lead for a possible call of `function`.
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
