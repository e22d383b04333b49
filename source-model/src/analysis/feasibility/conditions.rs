//! Lists the conditions under which a function reaches one of its nodes.

use crate::analysis::typed::{Node, NodeKind};
use crate::analysis::value_flow::parts::is_variant;

/// A test whose outcome a path needs.
#[derive(Clone, Debug)]
pub struct PathCondition<'t> {
    /// The tested expression.
    pub value: Node<'t>,
    /// The variants, or `true`, that the value is compared with. Empty for any other test.
    pub(super) variants: Vec<&'static str>,
    /// `true` if the value must be one of the variants, and `false` if it must be none of them.
    pub(super) holds: bool,
}

impl<'t> PathCondition<'t> {
    /// Returns `true` if a value of this variant, or this `bool`, may pass the test.
    #[must_use]
    pub fn admits(&self, variant: &str) -> bool {
        self.variants.is_empty() || self.variants.contains(&variant) == self.holds
    }

    fn of_pattern(value: Node<'t>, pattern: Node<'t>, holds: bool) -> PathCondition<'t> {
        let choices = if pattern.name() == "|" {
            pattern.children().collect()
        } else {
            vec![pattern]
        };
        let variant = |choice: &Node<'_>| {
            // `Some(1)` also fails for a `Some`.
            let is_total = choice.children().all(is_catch_all);
            (choice.kind() == NodeKind::Pattern && is_variant(choice.name()) && (holds || is_total))
                .then(|| choice.name())
        };
        let variants: Option<_> = choices.iter().map(variant).collect();
        PathCondition {
            value,
            variants: variants.unwrap_or_default(),
            holds,
        }
    }
}

/// Returns the conditions of the branches around `node` and of the early exits before it, within
/// its function, closure or async block.
#[must_use]
pub fn path_conditions(node: Node<'_>) -> Vec<PathCondition<'_>> {
    let mut found = Vec::new();
    for (inner, outer) in [node]
        .into_iter()
        .chain(node.enclosing())
        .zip(node.enclosing())
    {
        let (Some(first), Some(second)) = (
            outer.child(0).filter(|first| *first != inner),
            outer.child(1),
        ) else {
            continue;
        };
        match (outer.kind(), outer.name()) {
            (NodeKind::If | NodeKind::While, _) => add_test(first, inner == second, &mut found),
            (NodeKind::Operator, name @ ("&&" | "||")) => add_test(first, name == "&&", &mut found),
            (NodeKind::Let, _) if inner != second => {
                found.push(PathCondition::of_pattern(first, second, false))
            }
            (NodeKind::Match, _) => {
                let own = inner.child(0).filter(|pattern| !is_catch_all(*pattern));
                found.extend(own.map(|pattern| PathCondition::of_pattern(first, pattern, true)));
                let earlier = outer
                    .children()
                    .skip(1)
                    .take_while(|arm| *arm != inner && own.is_none());
                found.extend(earlier.filter_map(|arm| passed_over(first, arm)));
            }
            (NodeKind::Block, _) => {
                for earlier in outer.children().take_while(|earlier| *earlier != inner) {
                    add_exits(earlier, node, &mut found);
                }
            }
            _ => {}
        }
    }

    found
}

fn is_catch_all(pattern: Node<'_>) -> bool {
    matches!(pattern.kind(), NodeKind::Binding | NodeKind::Wildcard) && pattern.child(0).is_none()
}

/// Returns the condition that an arm without a guard does not match.
fn passed_over<'t>(value: Node<'t>, arm: Node<'t>) -> Option<PathCondition<'t>> {
    let pattern = arm.child(0).filter(|_| arm.child(2).is_none())?;
    Some(PathCondition::of_pattern(value, pattern, false))
}

/// Adds the conditions under which `code` does not jump past `goal`.
fn add_exits<'t>(code: Node<'t>, goal: Node<'t>, found: &mut Vec<PathCondition<'t>>) {
    let Some(first) = code.child(0) else { return };
    let leaves = |position| {
        code.child(position)
            .is_some_and(|branch| branch.leaves_before(goal))
    };
    match code.kind() {
        NodeKind::Block if code.expr().is_plain_block() => code
            .children()
            .for_each(|part| add_exits(part, goal, found)),
        NodeKind::Let if leaves(2) => found.extend(
            code.child(1)
                .map(|pattern| PathCondition::of_pattern(first, pattern, true)),
        ),
        NodeKind::Let | NodeKind::Statement => add_exits(first, goal, found),
        NodeKind::Try if first.binding().is_some() => found.push(PathCondition {
            value: first,
            variants: vec!["Err", "None"],
            holds: false,
        }),
        NodeKind::If if leaves(1) || leaves(2) => add_test(first, leaves(2), found),
        NodeKind::Match => {
            let variant =
                |arm: Node<'_>| arm.child(0).map(Node::name).filter(|name| is_variant(name));
            let (exits, others): (Vec<_>, Vec<_>) = code
                .children()
                .skip(1)
                .partition(|arm| arm.leaves_before(goal));
            // An earlier arm may take a part of the same variant.
            let is_whole = |exit: &Node<'_>| {
                others.iter().all(|arm| {
                    arm.id() > exit.id()
                        || variant(*arm)
                            .zip(variant(*exit))
                            .is_some_and(|(own, other)| own != other)
                })
            };
            found.extend(
                exits
                    .into_iter()
                    .filter(is_whole)
                    .filter_map(|arm| passed_over(first, arm)),
            );
        }
        _ => {}
    }
}

/// Adds the conditions under which `test` evaluates to `holds`.
fn add_test<'t>(test: Node<'t>, holds: bool, found: &mut Vec<PathCondition<'t>>) {
    let is = |value, variant, holds| PathCondition {
        value,
        variants: vec![variant],
        holds,
    };
    let condition = match (test.kind(), test.name(), test.child(0), test.child(1)) {
        (NodeKind::Operator, "!", Some(operand), _) => return add_test(operand, !holds, found),
        (NodeKind::Operator, name @ ("&&" | "||"), ..) if holds == (name == "&&") => {
            return test
                .children()
                .for_each(|operand| add_test(operand, holds, found));
        }
        (NodeKind::Operator, name @ ("==" | "!="), Some(value), Some(other))
            if other.kind() == NodeKind::Path && is_variant(other.name()) =>
        {
            is(value, other.name(), holds == (name == "=="))
        }
        (NodeKind::Matches, _, Some(value), Some(pattern)) if holds || test.child(2).is_none() => {
            PathCondition::of_pattern(value, pattern, holds)
        }
        (NodeKind::MethodCall, name @ ("is_some" | "is_none"), Some(value), _)
            if test.targets().is_empty() =>
        {
            is(value, "Some", holds == (name == "is_some"))
        }
        (NodeKind::MethodCall, name @ ("is_ok" | "is_err"), Some(value), _)
            if test.targets().is_empty() =>
        {
            is(value, "Ok", holds == (name == "is_ok"))
        }
        _ => is(test, if holds { "true" } else { "false" }, true),
    };
    found.push(condition);
}
