//! The events of a function, and what a change did to them.
//!
//! An *event* is an operation on an object, such as `notify_waiters on Inn::free`. A [`Trace`] lists
//! the events of a function and its callees. Each has *qualifiers*: the guards that it runs under,
//! its conditions, and so on. Names contain no variable and no line, so that they outlast edits.
//!
//! The check `events` counts the events that fit a rule, and `marking` hands them to the search of
//! paths that decides every order. `difference` compares two traces of a function. Drafts and reviews
//! are both made from its result.

mod alignment;
pub(crate) mod changed_code;
mod conditions;
mod corroboration;
pub(crate) mod difference;
mod excuses;
mod functions;
pub(crate) mod marking;
mod naming;
mod parts;
mod qualifiers;
mod roles;
mod runners;
mod sections;
mod selection;
#[cfg(test)]
mod tests;
mod trace;
mod wording;

pub(crate) use alignment::statement_of;
pub(crate) use qualifiers::{DROPPED, LOOP, PASSED_ON, TASK};
pub use roles::Role;
pub(crate) use trace::{Event, Trace};
