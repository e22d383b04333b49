//! The effects of library functions on a task's handle, or on a container of handles.

use crate::analysis::library_calls::LibraryCall;
use crate::analysis::typed::{Node, NodeKind};
use crate::project::behaviours::Behaviour;

/// The effect of a library function on the handles in one of its operands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandleEffect {
    /// Waits for the tasks.
    Joins,
    /// Waits for the tasks, but may give up before they end.
    Races,
    /// Waits for one of the tasks, and yields the other handles as the last of three values.
    JoinsOne,
    /// Asks the tasks to stop, and does not wait.
    Aborts,
    /// `drop`, or a method that detaches the tasks.
    Detaches,
    /// Leaves the handles where they are.
    Inspects,
    /// Returns this value if no running task is in the operand. `None` stands for a count.
    TestsEmpty(Option<bool>),
    /// Returns a reference to the handles, or a guard or iterator that leads to them.
    Lends,
    /// Moves handles out of the container, and returns them.
    Takes,
    /// Returns the operand in another wrapper, or unwrapped.
    Passes,
    /// Returns the operand as another collection or iterator, whose elements may have other fields.
    Collects,
    /// Calls its closure with the handles.
    Applies,
    /// Puts the argument into the first operand.
    Stores,
    /// Drops the handles of the receiver that its arguments replace, or returns them.
    Replaces,
    /// Drops the handles in the receiver.
    Clears,
}

/// Behaviours with their effects. The first row that fits a call decides.
type Effects = [(Behaviour, HandleEffect)];

const ON_RECEIVER: &Effects = &[
    (Behaviour::JoinsTasks, HandleEffect::Joins),
    (Behaviour::AbortsTasks, HandleEffect::Aborts),
    (Behaviour::DetachesTasks, HandleEffect::Detaches),
    (Behaviour::TrueIfIdle, HandleEffect::TestsEmpty(Some(true))),
    (
        Behaviour::FalseIfIdle,
        HandleEffect::TestsEmpty(Some(false)),
    ),
    (Behaviour::Counts, HandleEffect::TestsEmpty(None)),
    (Behaviour::KeepsHandles, HandleEffect::Inspects),
    (Behaviour::LendsContent, HandleEffect::Lends),
    (Behaviour::RemovesContent, HandleEffect::Takes),
    (Behaviour::Rewraps, HandleEffect::Passes),
    (Behaviour::Unwraps, HandleEffect::Passes),
    (Behaviour::Regroups, HandleEffect::Collects),
    (Behaviour::AppliesClosure, HandleEffect::Applies),
    (Behaviour::Replaces, HandleEffect::Replaces),
    (Behaviour::Stores, HandleEffect::Inspects),
    (Behaviour::Clears, HandleEffect::Clears),
];

/// The effects on the handles that a closure returns.
const ON_CLOSURE: &Effects = &[
    (Behaviour::YieldsClosure, HandleEffect::Collects),
    (Behaviour::StoresClosure, HandleEffect::Stores),
];

const ON_METHOD_ARGUMENT: &Effects = &[
    (Behaviour::AwaitsArgument, HandleEffect::Joins),
    (Behaviour::Regroups, HandleEffect::Collects),
    (Behaviour::Stores, HandleEffect::Stores),
];

const ON_FUNCTION_ARGUMENT: &Effects = &[
    (Behaviour::Drops, HandleEffect::Detaches),
    (Behaviour::AwaitsArgument, HandleEffect::Joins),
    (Behaviour::TimesOut, HandleEffect::Races),
    (Behaviour::ReturnsRest, HandleEffect::JoinsOne),
    (Behaviour::Replaces, HandleEffect::Stores),
    (Behaviour::Forgets, HandleEffect::Inspects),
    (Behaviour::Pins, HandleEffect::Passes),
    (Behaviour::JoinsArguments, HandleEffect::Collects),
    (Behaviour::Regroups, HandleEffect::Collects),
];

const ON_MACRO_ARGUMENT: &Effects = &[
    (Behaviour::Joins, HandleEffect::Joins),
    (Behaviour::Pins, HandleEffect::Passes),
    (Behaviour::Regroups, HandleEffect::Collects),
];

/// Returns the effect of `call` on the handles in its child `operand`, if it calls a known library
/// function.
#[must_use]
pub fn handle_effect(call: Node<'_>, operand: Node<'_>) -> Option<HandleEffect> {
    let is_first = call.child(0) == Some(operand);
    let effects = match call.kind() {
        NodeKind::MethodCall if is_first => {
            // Futures and iterators both have a `map`, and `take` also limits an iterator.
            if operand.primitive().is_some() && call.does(Behaviour::MapsFuture) {
                return Some(HandleEffect::Passes);
            }
            if call.child(1).is_none() && call.does(Behaviour::TakesContent) {
                return Some(HandleEffect::Takes);
            }
            ON_RECEIVER
        }
        NodeKind::MethodCall if operand.kind() == NodeKind::Closure => ON_CLOSURE,
        NodeKind::MethodCall => ON_METHOD_ARGUMENT,
        NodeKind::Call if matches!(call.name(), "Ok" | "Some") => {
            return Some(HandleEffect::Passes);
        }
        // Like a `Drop` that aborts, this wrapper does all that can be done without a wait.
        NodeKind::Call if call.library_type() == Some("AbortOnDropHandle") => {
            return Some(HandleEffect::Detaches);
        }
        NodeKind::Call
            if is_first
                && (call.does(Behaviour::TakesContent) || call.does(Behaviour::Replaces)) =>
        {
            return Some(HandleEffect::Takes);
        }
        NodeKind::Call => ON_FUNCTION_ARGUMENT,
        NodeKind::Macro => ON_MACRO_ARGUMENT,
        _ => return None,
    };
    let fitting = effects.iter().find(|(behaviour, _)| call.does(*behaviour));
    fitting.map(|(_, effect)| *effect)
}

/// Returns `true` if a call runs a function of the workspace, and not only a closure that it gets.
#[must_use]
pub fn calls_own_function(call: Node<'_>) -> bool {
    call.targets().iter().any(|target| target.part == 0)
}
