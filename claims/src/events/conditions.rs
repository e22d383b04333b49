//! The tests that decide whether a branch runs, in a form that is the same for `if let`, `match`,
//! `is_some` and an early return.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts};
use interlock_source::{Node, NodeKind};

use super::naming::{Naming, UNKNOWN, literal};
use super::parts::Parts;

/// The outcome of one test.
#[derive(Clone)]
pub(super) struct Condition<'t> {
    pub(super) text: String,
    /// The text of the other outcome.
    opposite: String,
    /// `false` for one of several alternatives.
    pub(super) is_necessary: bool,
    /// The variant of an `Option`, `Result` or `Poll` that is tested for. Empty for other tests.
    pub(super) variant: &'static str,
    /// The tested expression.
    pub(super) node: Node<'t>,
    /// The earlier exit that the other outcome leads to.
    pub(super) exit: Option<Node<'t>>,
}

/// A jump, with the conditions under which the code after it is reached.
pub(super) struct EarlyExit<'t> {
    jump: Node<'t>,
    /// The `if`, `match` or `let` that decides the jump.
    branching: Node<'t>,
    pub(super) otherwise: Vec<Condition<'t>>,
}

impl<'t> Condition<'t> {
    /// Returns `true` for a test of a `Result`.
    pub(super) fn is_outcome(&self) -> bool {
        matches!(self.variant, "Ok" | "Err")
    }

    pub(super) fn is_opposite_of(&self, other: &Condition<'t>) -> bool {
        self.opposite == other.text
    }

    fn new(node: Node<'t>, text: String, opposite: String) -> Condition<'t> {
        Condition {
            text,
            opposite,
            is_necessary: true,
            variant: "",
            node,
            exit: None,
        }
    }
}

impl<'t> EarlyExit<'t> {
    pub(super) fn all_in(naming: Naming<'_, 't>, function: Node<'t>) -> Vec<EarlyExit<'t>> {
        let jumps = function.descendants().filter(|node| is_jump(*node));
        jumps
            .filter_map(|jump| EarlyExit::of(naming, jump))
            .collect()
    }

    fn of(naming: Naming<'_, 't>, jump: Node<'t>) -> Option<EarlyExit<'t>> {
        let mut branches = jump
            .enclosing()
            .map(|branch| (branch, of_branch(naming, branch)));
        let (mut branch, mut taken) = branches.find(|(_, taken)| !taken.is_empty())?;
        // An `if` that is all of another one's block is the same as `&&`.
        while let Some(block) = branch
            .parent()
            .filter(|test| test.kind() == NodeKind::If)
            .and_then(sole_content_of)
        {
            taken.extend(of_branch(naming, block));
            branch = block;
        }
        let mut otherwise = negated(taken);
        otherwise
            .iter_mut()
            .for_each(|condition| condition.exit = Some(jump));
        Some(EarlyExit {
            jump,
            branching: branch.parent()?,
            otherwise,
        })
    }

    /// Returns `true` if taking the exit leaves out `later`.
    pub(super) fn skips(&self, later: Node<'t>) -> bool {
        let left = self.jump.jump_target().unwrap_or_else(|| self.jump.scope());
        self.jump.id() < later.id() && left.contains(later) && self.branching.precedes(later)
    }
}

/// Returns the block of an `if` that has nothing but this expression.
fn sole_content_of(expression: Node<'_>) -> Option<Node<'_>> {
    let block = expression
        .ancestors()
        .find(|outer| outer.kind() != NodeKind::Statement)?;
    (block.kind() == NodeKind::Block
        && block.children().count() == 1
        && block.parent()?.kind() == NodeKind::If)
        .then_some(block)
}

pub(super) fn is_jump(node: Node<'_>) -> bool {
    matches!(
        node.kind(),
        NodeKind::Return | NodeKind::Break | NodeKind::Continue
    ) || node.kind() == NodeKind::Macro && node.does(Behaviour::Fails)
}

/// Returns the conditions under which a node runs once its parent does.
pub(super) fn of_branch<'t>(naming: Naming<'_, 't>, branch: Node<'t>) -> Vec<Condition<'t>> {
    let Some((parent, first)) = branch
        .parent()
        .and_then(|parent| Some((parent, parent.operand()?)))
    else {
        return Vec::new();
    };
    match (parent.kind(), parent.pattern()) {
        (NodeKind::Select, _) => of_select_arm(naming, branch),
        _ if branch == first => Vec::new(),
        _ if parent.then_branch() == Some(branch) => of_test(naming, first),
        (NodeKind::If, _) => negated(of_test(naming, first)),
        (NodeKind::Operator, _) if parent.name() == "&&" => of_test(naming, first),
        (NodeKind::Operator, _) if parent.name() == "||" => negated(of_test(naming, first)),
        (NodeKind::Let, Some(pattern)) if pattern != branch => {
            negated(of_pattern(naming, first, pattern))
        }
        (NodeKind::Match, _) => {
            let conditions = of_arm(naming, first, branch);
            if !conditions.is_empty() {
                return conditions;
            }
            let earlier = parent.children().skip(1).take_while(|arm| *arm != branch);
            earlier
                .flat_map(|arm| negated(of_arm(naming, first, arm)))
                .collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the value of a test that literals decide.
pub(super) fn constant<'t>(naming: Naming<'_, 't>, test: Node<'t>) -> Option<bool> {
    let (naming, test) = naming.resolved(test);
    let operand = |idx| constant(naming, test.child(idx)?);
    match test.name() {
        "!" => operand(0).map(|value| !value),
        "&&" => [operand(0), operand(1)]
            .contains(&Some(false))
            .then_some(false),
        "||" => [operand(0), operand(1)]
            .contains(&Some(true))
            .then_some(true),
        _ => test.boolean(),
    }
}

fn of_select_arm<'t>(naming: Naming<'_, 't>, arm: Node<'t>) -> Vec<Condition<'t>> {
    match Vec::from_iter(arm.children())[..] {
        [_, _, precondition, _] => of_test(naming, precondition),
        _ => Vec::new(),
    }
}

fn of_arm<'t>(naming: Naming<'_, 't>, scrutinee: Node<'t>, arm: Node<'t>) -> Vec<Condition<'t>> {
    match Vec::from_iter(arm.children())[..] {
        [pattern, guard, _] => [
            of_pattern(naming, scrutinee, pattern),
            of_test(naming, guard),
        ]
        .concat(),
        [pattern, _] => of_pattern(naming, scrutinee, pattern),
        _ => Vec::new(),
    }
}

fn of_test<'t>(naming: Naming<'_, 't>, test: Node<'t>) -> Vec<Condition<'t>> {
    let (naming, test) = naming.resolved(test);
    let operands = Vec::from_iter(test.children());
    let compared = |left: Node<'t>, (yes, no): (&str, &str), right: Node<'t>| {
        let (left, right) = (naming.expression(left), naming.expression(right));
        vec![Condition::new(
            test,
            format!("{left} {yes} {right}"),
            format!("{left} {no} {right}"),
        )]
    };
    match (test.operator().unwrap_or(test.name()), &operands[..]) {
        (_, [scrutinee, pattern, guard @ ..]) if test.kind() == NodeKind::Matches => {
            let mut conditions = of_pattern(naming, *scrutinee, *pattern);
            conditions.extend(guard.iter().flat_map(|guard| of_test(naming, *guard)));
            conditions
        }
        ("!", [operand]) => negated(of_test(naming, *operand)),
        ("&&", [left, right]) => [of_test(naming, *left), of_test(naming, *right)].concat(),
        ("||", [left, right]) => {
            alternatives([of_test(naming, *left), of_test(naming, *right)].concat())
        }
        ("==" | "<=", [value, zero]) if zero.integer() == Some(0) => is_zero(naming, *value),
        ("!=" | ">", [value, zero]) | ("<", [zero, value]) if zero.integer() == Some(0) => {
            negated(is_zero(naming, *value))
        }
        ("==", [left, right]) => compared(*left, ("==", "!="), *right),
        ("!=", [left, right]) => compared(*left, ("!=", "=="), *right),
        ("<", [less, more]) | (">", [more, less]) => compared(*less, ("<", ">="), *more),
        (">=", [more, less]) | ("<=", [less, more]) => compared(*more, (">=", "<"), *less),
        ("is_some", [value]) => vec![is_variant(naming, *value, "Some")],
        ("is_none", [value]) => vec![is_variant(naming, *value, "None")],
        ("is_ok", [value]) => vec![is_variant(naming, *value, "Ok")],
        ("is_err", [value]) => vec![is_variant(naming, *value, "Err")],
        ("is_ready", [value]) => vec![is_variant(naming, *value, "Ready")],
        ("is_pending", [value]) => vec![is_variant(naming, *value, "Pending")],
        _ => {
            let text = naming.expression(test);
            vec![Condition::new(test, text.clone(), format!("!{text}"))]
        }
    }
}

fn of_pattern<'t>(
    naming: Naming<'_, 't>,
    scrutinee: Node<'t>,
    pattern: Node<'t>,
) -> Vec<Condition<'t>> {
    match pattern.boolean() {
        Some(true) => of_test(naming, scrutinee),
        Some(false) => negated(of_test(naming, scrutinee)),
        None if pattern.name() == "|" => alternatives(
            pattern
                .children()
                .flat_map(|choice| of_pattern(naming, scrutinee, choice))
                .collect(),
        ),
        None => {
            Vec::from_iter(pattern_name(pattern).map(|name| is_variant(naming, scrutinee, &name)))
        }
    }
}

/// Returns the variants and literals of a pattern, or `None` if it matches anything.
fn pattern_name(pattern: Node<'_>) -> Option<String> {
    let mut parts = Vec::from_iter(pattern.children().map(pattern_name));
    while parts.last() == Some(&None) {
        parts.pop();
    }
    let parts =
        Vec::from_iter(parts.iter().map(|part| part.as_deref().unwrap_or(UNKNOWN))).join(", ");
    match (pattern.kind(), pattern.name()) {
        (NodeKind::Literal, _) => literal(pattern).or(Some(UNKNOWN.to_owned())),
        (NodeKind::Binding, _) | (_, "" | "|") if parts.is_empty() => None,
        (NodeKind::Binding, _) | (_, "|") => Some(parts),
        (_, name) if parts.is_empty() => Some(name.to_owned()),
        (_, name) => Some(format!("{name}({parts})")),
    }
}

fn is_variant<'t>(naming: Naming<'_, 't>, value: Node<'t>, variant: &str) -> Condition<'t> {
    let other = match other_variant(variant) {
        "" => &format!("not {variant}"),
        other => other,
    };
    let name = naming.expression(value);
    Condition {
        variant: other_variant(other_variant(variant)),
        ..Condition::new(
            value,
            format!("{name} is {variant}"),
            format!("{name} is {other}"),
        )
    }
}

fn other_variant(variant: &str) -> &'static str {
    match variant {
        "Some" => "None",
        "None" => "Some",
        "Ok" => "Err",
        "Err" => "Ok",
        "Ready" => "Pending",
        "Pending" => "Ready",
        _ => "",
    }
}

/// Counts are not negative, so `n > 0` is `n != 0`, and a length of zero is `is_empty`.
fn is_zero<'t>(naming: Naming<'_, 't>, count: Node<'t>) -> Vec<Condition<'t>> {
    let name = naming.expression(count);
    vec![match name
        .strip_suffix("len()")
        .filter(|_| Behaviour::Counts.has_name(naming.resolved(count).1.name()))
    {
        Some(of) => Condition::new(count, format!("{of}is_empty()"), format!("!{of}is_empty()")),
        None => Condition::new(count, format!("{name} == 0"), format!("{name} != 0")),
    }]
}

fn alternatives(mut conditions: Vec<Condition<'_>>) -> Vec<Condition<'_>> {
    conditions
        .iter_mut()
        .for_each(|condition| condition.is_necessary = false);
    conditions
}

/// Applies De Morgan's laws: alternatives become necessary, and a conjunction becomes alternatives.
fn negated(mut conditions: Vec<Condition<'_>>) -> Vec<Condition<'_>> {
    let is_necessary =
        conditions.len() == 1 || conditions.iter().all(|condition| !condition.is_necessary);
    for condition in &mut conditions {
        std::mem::swap(&mut condition.text, &mut condition.opposite);
        condition.is_necessary = is_necessary;
        condition.variant = other_variant(condition.variant);
    }
    conditions
}
