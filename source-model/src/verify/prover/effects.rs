//! The graph that the prover searches. A [`Node`] is a piece of code. Its [`Event`]s are computed
//! from its typed body or its type, each with the [`Effect`]s that it may have: running another
//! node, acquiring a lock, and so on.

use std::sync::Arc;

use rustc_hash::FxHashSet as HashSet;

use crate::base::ids::{FnId, TraitId, TypeId};
use crate::base::locks::{Acquisition, BodyId, LockClass};
use crate::syntax::ir::Name;
use crate::types::{CallableTy, Ty};
use crate::verify::prover::DoubtStep;

/// An operation that external or compiler-generated code may perform on a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Use {
    Drop,
    Clone,
    /// Creating the value with `Default`.
    Default,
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
    /// The trait methods that may run when an operation such as drop or clone is applied to a
    /// workspace type, including those of its fields.
    Type(TypeId, Use),
    /// The methods that may run when an operation such as drop or format is applied to a
    /// `dyn Trait`. Covers only impls written for the trait object, such as
    /// `impl Debug for dyn Trait`.
    Object(TraitId, Use),
    /// The methods of every impl of the traits with these names that a crate sees, or that any
    /// does.
    Impls(&'static [&'static str], Option<u32>),
    /// The code that may run when the operation is applied to any error type of the workspace.
    AnyError(Use),
    /// An operation on any concurrent map that is stored in a field of this name.
    MapsNamed(Name),
    /// All code that initialises a cell of this name.
    Initialisers(Name),
    /// The code that may run when the operation (drop, clone, ..) is applied to a value of any
    /// workspace type.
    AnyType(Use),
    /// The code that may run when the operation (drop, clone, ..) is applied to the values stored
    /// in the function's variables. It is used when a variable's type is not fully known.
    Variables(FnId, Use),
    /// The code that may run when the operation (drop, clone, ..) is applied to the arguments that
    /// callers pass to the function.
    Arguments(FnId, Use),
    /// The part of `Arguments` for one caller. The fields are the caller, the callee and the use.
    Passed(FnId, FnId, Use),
    /// The code that an external type may run on the values that the function passed to that type's
    /// constructors.
    Wrapped(FnId, Name),
    /// The closures and functions that may be stored in a value of one type. The search keeps the
    /// list of these types.
    Stored(usize),
    /// The closures and functions that the initialisers of statics store.
    InStatics,
    /// The closures and trait objects that the named external crate may have stored during earlier
    /// calls, and may run now.
    KeptBy(Name),
}

/// One operation in the prover's search graph, with its possible consequences. It is usually an
/// expression; `step` is `None` if it has no source location.
#[derive(Clone, Debug, Default)]
pub(super) struct Event {
    pub(super) step: Option<DoubtStep>,
    /// The guards that the enclosing function holds during this operation.
    pub(super) held: Vec<Arc<Acquisition>>,
    /// The guards held at the start of the innermost enclosing loop.
    pub(super) in_loop: Option<Vec<Arc<Acquisition>>>,
    pub(super) effects: Vec<Effect>,
}

/// A possible consequence of evaluating an expression, which the prover must follow or report.
#[derive(Clone, Debug)]
pub(super) enum Effect {
    /// A resolved call of a body.
    Calls(BodyId),
    /// Code that may run, judging by types.
    May(Node),
    /// A body that may run, judging only by its name or its trait.
    Named(BodyId),
    /// A method of an impl that a result of unknown type may select.
    Converts(BodyId),
    /// An operation on a closure's argument of unknown type. It may be of any type if the closure
    /// was reached as a stored one.
    OnArgument(Use),
    /// The expression is a call. Its name is matched against the call that the query searches for.
    Callee,
    Acquires(Arc<Acquisition>),
    /// A guard of this type is released and acquired again.
    Relocks(Ty),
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
    /// A consequence that happens in a task spawned here, not in the current task.
    InTask(Box<Effect>),
    /// The task may be parked.
    Suspends,
    /// A wait for another task or thread.
    Waits,
    /// A wait for another task or thread by a polling loop. The flag is `true` if no other loop of
    /// the function encloses this one.
    Polls(bool),
    /// A call of an unknown function value, with its type if that is known.
    Stored(Option<Arc<CallableTy>>),
    /// A future or a constant function runs, whose origin is not followed.
    Elsewhere,
    /// Code that was not analysed, with the reason.
    Unread(Name, Gap),
    LosesFuture,
    LosesGuard,
}

/// The knowledge about code that was not analysed.
#[derive(Clone, Debug)]
pub(super) enum Gap {
    /// It may do anything.
    Unknown,
    /// It is a function of this name, whose declaration was not found.
    Undeclared(Name),
    /// It consists of items that a build generates.
    Generated,
    /// It is the output of an attribute macro on a function.
    Rewritten,
    /// It has this text.
    Text(Arc<str>),
}

/// A guard whose release is no longer tracked. It is identified by its acquisition if that is
/// known, and otherwise by its type.
#[derive(Clone, Debug)]
pub(super) enum Escaped {
    Of(Arc<Acquisition>),
    Typed(Ty),
}

impl Event {
    /// Removes the repeated effects that run one node. A walk through a large type finds many.
    pub(super) fn dedup(&mut self) {
        let mut seen = HashSet::default();
        self.effects
            .retain(|effect| !matches!(effect, Effect::May(node) if !seen.insert(*node)));
    }

    /// Creates an event without a place or guards.
    pub(super) fn of(effects: Vec<Effect>) -> Event {
        Event {
            effects,
            ..Event::default()
        }
    }
}

impl Effect {
    /// Returns the effects of applying the operation `used` to a value of unknown type.
    pub(super) fn on_any_value(used: Use) -> Vec<Effect> {
        let stored = matches!(used, Use::Run | Use::Any).then_some(Effect::Stored(None));
        let types = Effect::May(Node::AnyType(used));
        stored.into_iter().chain([types]).collect()
    }

    /// Returns an effect for a possible call of `function`.
    pub(super) fn may_call(function: FnId) -> Effect {
        Effect::May(Node::Body(own_body(function)))
    }

    /// Returns an effect for a conversion by `function` that is only guessed.
    pub(super) fn conversion(function: FnId) -> Effect {
        Effect::Converts(own_body(function))
    }

    /// Returns an effect for a call of `function` that is only guessed.
    pub(super) fn guess(function: FnId) -> Effect {
        Effect::Named(own_body(function))
    }
}

pub(super) fn own_body(function: FnId) -> BodyId {
    BodyId::of(function.0)
}
