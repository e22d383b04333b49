//! Follows a failure that has become a `bool` or `None`, to the error that is reported for it.

use interlock_source::internal::{Behaviour, CallBudget, LibraryCall, NodeFacts};
use interlock_source::{Node, NodeKind, Trees};

use super::final_uses::{is_unrelated, unrelated_outcome};
use crate::queries::calls::calls_of;
use crate::queries::polled::{bound_to, leaves};

/// An expression whose value tells only whether a write has failed.
#[derive(Clone, Copy)]
pub(super) struct Flag<'t> {
    pub(super) value: Node<'t>,
    /// The value after a failure. `None` and a failed `Option` count as `false`.
    pub(super) on_failure: bool,
}

impl<'t> Flag<'t> {
    /// Returns the `bool` or `None` that `branch` yields or assigns at its end.
    pub(super) fn yielded_by(branch: Node<'t>) -> Option<Flag<'t>> {
        let on_failure = match branch.kind() {
            NodeKind::Block | NodeKind::Arm | NodeKind::Statement | NodeKind::Return => {
                return Flag::yielded_by(branch.last_child()?);
            }
            NodeKind::Assign => return Flag::yielded_by(branch.child(0)?),
            NodeKind::Path if branch.name() == "None" => false,
            _ => branch.boolean()?,
        };
        Some(Flag {
            value: branch,
            on_failure,
        })
    }

    /// Returns the unrelated error that some code reports when the flag shows a failure.
    pub(super) fn outcome(self, trees: &'t Trees<'_>, budget: &CallBudget<'_>) -> Option<Node<'t>> {
        let (value, user) = (self.value, self.value.parent()?);
        let follow = |value| Flag { value, ..self }.outcome(trees, budget);
        let after = |branch: Node<'t>| {
            unrelated_outcome(branch).or_else(|| Flag::yielded_by(branch)?.outcome(trees, budget))
        };
        let is_first = user.child(0) == Some(value);
        let is_failure = |pattern: Node<'t>| match pattern.name() {
            "None" | "Some" => pattern.name() == "None",
            _ => pattern.boolean().is_none_or(|it| it == self.on_failure),
        };

        match user.kind() {
            NodeKind::Operator if user.name() == "!" => Flag {
                value: user,
                on_failure: !self.on_failure,
            }
            .outcome(trees, budget),
            NodeKind::Operator if matches!(user.name(), "&&" | "||") => follow(user),
            NodeKind::Assign | NodeKind::Update if is_first => {
                let uses = user.child(1)?.binding()?.uses();
                uses.filter(|used| user.id() < used.id() && !user.contains(*used))
                    .find_map(follow)
            }
            NodeKind::Closure => {
                let tests =
                    |it: &Node<'t>| it.does(Behaviour::TestsAll) || it.does(Behaviour::TestsAny);
                follow(user.parent().filter(tests)?)
            }
            NodeKind::If if is_first => match user.child(if self.on_failure { 1 } else { 2 }) {
                Some(branch) => after(branch),
                None => skipped_to(user).find_map(after),
            },
            NodeKind::While if is_first && self.on_failure => {
                user.descendants().find(|node| is_unrelated(*node))
            }
            NodeKind::Match if is_first => {
                let mut arms = user.children().skip(1);
                after(arms.find(|arm| arm.child(0).is_some_and(is_failure))?)
            }
            NodeKind::Matches if is_first => Flag {
                value: user,
                on_failure: is_failure(user.child(1)?),
            }
            .outcome(trees, budget),
            NodeKind::Let => match user.child(2) {
                Some(otherwise) => after(otherwise),
                None => bound_to(value)?.uses().find_map(follow),
            },
            NodeKind::Await | NodeKind::Block | NodeKind::Arm | NodeKind::If | NodeKind::Match => {
                follow(user)
            }
            NodeKind::Function | NodeKind::Return | NodeKind::Try => {
                let function = value.body().id;
                let budget = budget.enter(function)?;
                let mut calls = calls_of(trees, function).into_iter();
                calls.find_map(|value| Flag { value, ..self }.outcome(trees, &budget))
            }
            _ if !is_first => None,
            _ if user.does(Behaviour::RequiresValue) || user.does(Behaviour::FailsUnless) => {
                let mut error = user.children().skip(1).flat_map(Node::descendants);
                error.find(|node| is_unrelated(*node) && !self.on_failure)
            }
            _ if user.does(Behaviour::TestsNone) => Flag {
                value: user,
                on_failure: true,
            }
            .outcome(trees, budget),
            NodeKind::MethodCall if user.targets().is_empty() => {
                matches!(user.name(), "then" | "then_some" | "is_some" | "map")
                    .then(|| follow(user))?
            }
            _ => None,
        }
    }
}

/// Returns the statements that run only if the `if` before them is not entered, also after a loop of attempts.
fn skipped_to(choice: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    let is_exit = (choice.child(1)).is_some_and(|block| leaves(block, choice.scope()));
    let around = choice.enclosing().filter(move |_| is_exit);
    let around = around.take_while(|it| !matches!(it.kind(), NodeKind::If | NodeKind::Arm));
    let blocks = around.filter(|it| it.kind() == NodeKind::Block);
    blocks.flat_map(move |block| {
        block
            .children()
            .skip_while(move |it| !it.contains(choice))
            .skip(1)
    })
}
