//! Finds the values that an expression can have while a variable still holds its handle.
//!
//! A timeout of the handle has then failed, a `select!` has taken another branch, and a collection
//! is not empty. A path that needs another value loses no handle.

use interlock_source::internal::{
    Behaviour, HandleEffect, LibraryCall, NodeFacts, inputs, may_go_on,
};
use interlock_source::{Node, NodeKind};

use super::paths::{Walk, is_waited_for_again};
use crate::queries::handle_moves::{Move, move_of};

/// The most expressions that are read for one test.
const MAX_EXPRESSIONS: usize = 256;

/// The outermost part of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Flag(bool),
    Variant(&'static str),
    /// A count above zero.
    Positive,
    Unknown,
}

impl Outcome {
    /// Returns whether the value matches a pattern, if that is known.
    pub(super) fn fits(self, pattern: Node<'_>) -> Option<bool> {
        let is_total = |part: Node<'_>| {
            matches!(part.kind(), NodeKind::Binding | NodeKind::Wildcard) && part.child(0).is_none()
        };
        match self {
            _ if is_total(pattern) => Some(true),
            Outcome::Flag(value) => Some(pattern.boolean()? == value),
            Outcome::Variant(name) if name == pattern.name() => {
                pattern.children().all(is_total).then_some(true)
            }
            Outcome::Variant(_) if is_variant(pattern) => Some(false),
            _ => None,
        }
    }

    /// Returns whether a `?` goes on with the value, if that is known.
    pub(super) fn is_success(self) -> Option<bool> {
        match self {
            Outcome::Variant("Ok" | "Some") => Some(true),
            Outcome::Variant("Err" | "None") => Some(false),
            _ => None,
        }
    }

    /// Returns the outcome of `user`, whose first operand has this one.
    fn through(self, user: Node<'_>) -> Option<Outcome> {
        use Behaviour::{DropsError, TestsErr, TestsNone, TestsOk, TestsSome};
        Some(Outcome::Flag(match (self, user.kind()) {
            (Outcome::Flag(value), NodeKind::Operator) if user.name() == "!" => !value,
            (Outcome::Positive, NodeKind::Operator) => {
                match (user.operator()?, user.child(1)?.integer()?) {
                    ("==", 0) | ("<", 1) => false,
                    ("!=" | ">", 0) | (">=", 1) => true,
                    _ => return None,
                }
            }
            (_, NodeKind::Matches) => self
                .fits(user.child(1)?)
                .filter(|fits| !fits || user.child(2).is_none())?,
            _ if user.does(TestsOk) || user.does(TestsSome) => self.is_success()?,
            _ if user.does(TestsErr) || user.does(TestsNone) => !self.is_success()?,
            _ if user.does(DropsError) => {
                return Some(Outcome::Variant(if self.is_success()? {
                    "Some"
                } else {
                    "None"
                }));
            }
            (Outcome::Variant("Ok" | "Err"), _) if user.does(Behaviour::ConvertsError) => {
                return Some(self);
            }
            (_, NodeKind::Await) => return Some(self),
            _ => return None,
        }))
    }
}

impl<'t> Walk<'_, 't> {
    /// Returns the outcomes that a walked expression can have if the handle is still held.
    pub(super) fn outcomes(&self, value: Node<'t>) -> Vec<Outcome> {
        self.outcomes_within(value, &mut 0)
    }

    /// Returns `true` if a tested value may tell, in an unknown way, that a race was won, and a
    /// further wait can follow.
    pub(super) fn may_tell_of_race(&self, value: Node<'t>) -> bool {
        let mut races = self
            .uses
            .iter()
            .filter(|(_, disposition)| disposition.is_raced());
        races.any(|(raced, _)| {
            let is_set_by_race = |used: Node<'t>| {
                is_changed(used)
                    && used.enclosing().any(|outer| match outer.kind() {
                        NodeKind::Select => outer.contains(*raced),
                        NodeKind::Assign | NodeKind::If | NodeKind::Match => outer
                            .child(0)
                            .is_some_and(|own| inputs(own).contains(raced)),
                        _ => false,
                    })
            };
            let sources = inputs(value);
            let variables = sources.iter().filter_map(|source| source.binding());
            is_waited_for_again(*raced, self.uses)
                && (sources.contains(raced) || variables.flat_map(Node::uses).any(is_set_by_race))
        }) && self.outcomes(value).contains(&Outcome::Unknown)
    }

    fn outcomes_within(&self, value: Node<'t>, n_read: &mut usize) -> Vec<Outcome> {
        *n_read += 1;
        if !may_go_on(
            self.trees.workspace(),
            (*n_read, MAX_EXPRESSIONS),
            "tests of handles",
            value.scope().span(),
        ) {
            return vec![Outcome::Unknown];
        }
        if let Some(known) = self.own_outcome(value) {
            return vec![known];
        }

        let sources = match value.kind() {
            NodeKind::Variable => self.values_of(value),
            NodeKind::Arm | NodeKind::Block | NodeKind::SelectArm => {
                Vec::from_iter(value.last_child())
            }
            NodeKind::If | NodeKind::Match | NodeKind::Select => {
                let branches = value
                    .children()
                    .skip(usize::from(value.kind() != NodeKind::Select));
                branches
                    .filter(|own| self.passed.contains(&own.id()))
                    .collect()
            }
            NodeKind::Await | NodeKind::Matches | NodeKind::MethodCall | NodeKind::Operator => {
                let inner = value
                    .child(0)
                    .into_iter()
                    .flat_map(|operand| self.outcomes_within(operand, n_read));
                return inner
                    .map(|own| own.through(value).unwrap_or(Outcome::Unknown))
                    .collect();
            }
            _ => Vec::new(),
        };
        match sources.is_empty() {
            true => vec![Outcome::Unknown],
            false => sources
                .into_iter()
                .flat_map(|source| self.outcomes_within(source, n_read))
                .collect(),
        }
    }

    /// Returns the outcome of a constant, a constructor, or a call that uses the variable.
    fn own_outcome(&self, value: Node<'t>) -> Option<Outcome> {
        let of_use = self.uses.iter().find_map(|(used, disposition)| {
            if disposition.race == Some(value) && value.kind() != NodeKind::Select {
                return Some(Outcome::Variant("Err"));
            }
            match move_of(value.receiver().filter(|own| own == used)?) {
                Move::Library(HandleEffect::TestsEmpty(Some(if_empty)), _) => {
                    Some(Outcome::Flag(!if_empty))
                }
                Move::Library(HandleEffect::TestsEmpty(None), _) => Some(Outcome::Positive),
                _ => None,
            }
        });
        of_use
            .or_else(|| value.constant().map(Outcome::Flag))
            .or_else(|| is_variant(value).then(|| Outcome::Variant(value.name())))
    }

    /// Returns the expressions that may have given a variable its value, or none if one is unknown.
    fn values_of(&self, variable: Node<'t>) -> Vec<Node<'t>> {
        let is_whole = |binding: &Node<'t>| {
            binding
                .parent()
                .is_some_and(|owner| matches!(owner.kind(), NodeKind::Let | NodeKind::SelectArm))
        };
        let Some((binding, first)) = variable
            .binding()
            .filter(is_whole)
            .zip(variable.definition())
        else {
            return Vec::new();
        };
        // A value from before the store says nothing about the new handle.
        let is_literal = first.kind() == NodeKind::Literal;
        let is_stale = self.store.is_some_and(|store| !store.precedes(first))
            || !is_literal && !self.passed.contains(&first.id());
        let may_change = |used: Node<'t>| match move_of(used) {
            // An assignment after the join does not matter.
            Move::Overwritten(assignment) => !self.follows_won_race(assignment),
            Move::Library(HandleEffect::TestsEmpty(_), _) => false,
            Move::Matched(patterns) => {
                used.is_borrowed() && patterns.iter().any(|own| own.kind() == NodeKind::Binding)
            }
            _ => used.parent().is_some_and(|user| {
                !user.is_format_macro()
                    && (user.kind() == NodeKind::Update
                        || used.is_borrowed()
                        || user.receiver() == Some(used) && !user.does(Behaviour::Unwraps))
            }),
        };
        Vec::from_iter((!is_stale && !binding.uses().any(may_change)).then_some(first))
    }

    /// Returns `true` for code that runs only if a race has joined the task.
    fn follows_won_race(&self, code: Node<'t>) -> bool {
        let mut races = self
            .uses
            .iter()
            .filter(|(_, disposition)| disposition.is_joined_in_branch());
        races.any(|(raced, _)| {
            raced
                .enclosing()
                .find(|outer| outer.kind() == NodeKind::SelectArm)
                .is_some_and(|arm| arm.contains(code))
        })
    }
}

pub(super) fn is_changed(used: Node<'_>) -> bool {
    matches!(move_of(used), Move::Overwritten(_))
}

/// Returns `true` for a constructor or pattern that is written as a variant, and not as a constant.
fn is_variant(node: Node<'_>) -> bool {
    matches!(
        node.kind(),
        NodeKind::Call | NodeKind::Path | NodeKind::Pattern
    ) && node.name().starts_with(char::is_uppercase)
        && node.name().contains(char::is_lowercase)
}
