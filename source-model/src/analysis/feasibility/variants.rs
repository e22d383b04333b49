//! Finds the variants, structs and `bool`s that an expression can evaluate to.

use super::conditions::is_variant;
use crate::analysis::cuts::CallBudget;
use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::analysis::value_flow::argument;
use crate::body::facts::{BodyKind, Dispatch};
use crate::body::typed::Detail;
use crate::internal::Object;
use crate::syntax::exits::is_diverging_macro;
use crate::syntax::ir::{Pat, Pointer, TypeRef};

/// The values of an expression, by the names of their constructors.
pub(super) struct Variants<'t, 'w> {
    trees: &'t Trees<'w>,
    known: Vec<&'static str>,
    /// `true` if there may be others.
    is_open: bool,
}

impl<'t, 'w> Variants<'t, 'w> {
    /// Evaluates `value` in the function that `calls` lead to.
    pub(super) fn of(trees: &'t Trees<'w>, value: Node<'t>, calls: &[Node<'t>]) -> Self {
        let mut found = Variants {
            trees,
            known: Vec::new(),
            is_open: false,
        };
        found.add(
            value,
            &[],
            calls,
            &CallBudget::new(trees.workspace(), "tested values", value.span()),
        );
        found
    }

    /// Returns `true` if all values are known, and pass `test`.
    pub(super) fn are_all(&self, test: impl Fn(&str) -> bool) -> bool {
        !self.is_open && !self.known.is_empty() && self.known.iter().all(|name| test(name))
    }

    /// Adds the values of the part of `value` that `fields` select.
    fn add(
        &mut self,
        value: Node<'t>,
        fields: &[&str],
        calls: &[Node<'t>],
        budget: &CallBudget<'_>,
    ) {
        if !budget.spend() || self.try_add(value, fields, calls, budget).is_none() {
            self.is_open = true;
        }
    }

    fn try_add(
        &mut self,
        value: Node<'t>,
        fields: &[&str],
        calls: &[Node<'t>],
        budget: &CallBudget<'_>,
    ) -> Option<()> {
        let (name, targets) = (value.name(), value.targets());
        match (value.kind(), fields) {
            (NodeKind::Call | NodeKind::MethodCall, _)
                if value.path().is_some() && !targets.is_empty() =>
            {
                self.is_open |= value
                    .call()
                    .is_some_and(|call| call.dispatch != Dispatch::Direct);
                let calls = [calls, &[value]].concat();
                for target in targets {
                    let callee = self
                        .trees
                        .of(target)
                        .filter(|callee| target.part == 0 && callee.body().item.ends_with(name))?;
                    self.add_results(callee, fields, &calls, &budget.enter(target)?)?;
                }
            }
            (NodeKind::Literal, []) if matches!(name, "true" | "false") => self.known.push(name),
            (NodeKind::Call | NodeKind::Path | NodeKind::Struct, []) if is_variant(name) => {
                self.known.push(name)
            }
            (NodeKind::Call, [field, rest @ ..]) if is_variant(name) => {
                self.add(value.child(field.parse().ok()?)?, rest, calls, budget)
            }
            (NodeKind::Struct, [field, rest @ ..]) => {
                let given = value
                    .children()
                    .find(|part| part.kind() == NodeKind::FieldValue && part.name() == *field)?;
                self.add(given.child(0)?, rest, calls, budget);
            }
            (NodeKind::Field, _) => {
                self.add(value.child(0)?, &[&[name], fields].concat(), calls, budget)
            }
            (NodeKind::Variable, _) => {
                let (source, calls) = fixed_source(self.trees, value, calls)?;
                self.add(source, fields, calls, budget);
            }
            (NodeKind::If | NodeKind::Match, _) => value
                .children()
                .skip(1)
                .for_each(|branch| self.add(branch, fields, calls, budget)),
            (NodeKind::Block, _) if !value.expr().is_plain_block() => return None,
            (NodeKind::Await, _)
                if value.child(0)?.targets().iter().all(|body| {
                    self.trees.workspace().body(*body).kind != BodyKind::AsyncFunction
                }) =>
            {
                return None;
            }
            (NodeKind::Arm | NodeKind::Await | NodeKind::Block | NodeKind::Statement, _) => {
                self.add(value.last_child()?, fields, calls, budget)
            }
            (NodeKind::MethodCall, _) if name == "clone" => {
                self.add(value.child(0)?, fields, calls, budget)
            }
            (NodeKind::Break | NodeKind::Continue | NodeKind::Return, _) => {}
            (NodeKind::Macro, _) if is_diverging_macro(name) => {}
            _ => return None,
        }
        Some(())
    }

    fn add_results(
        &mut self,
        function: Node<'t>,
        fields: &[&str],
        calls: &[Node<'t>],
        budget: &CallBudget<'_>,
    ) -> Option<()> {
        self.add(function.last_child()?, fields, calls, budget);
        for node in function.own_descendants() {
            match node.kind() {
                NodeKind::Return => self.add(node.child(0)?, fields, calls, budget),
                // A macro that is not expanded may return too.
                NodeKind::Macro | NodeKind::Other | NodeKind::Try => self.is_open = true,
                _ => {}
            }
        }
        Some(())
    }
}

/// Returns the initialiser or argument of a variable that cannot change, and the calls that lead to
/// the function of that expression.
pub(super) fn fixed_source<'t, 'c>(
    trees: &Trees<'_>,
    variable: Node<'t>,
    calls: &'c [Node<'t>],
) -> Option<(Node<'t>, &'c [Node<'t>])> {
    let binding = variable
        .binding()
        .filter(|binding| is_fixed(trees, *binding))?;
    if binding.parent()?.kind() == NodeKind::Let {
        return Some((binding.definition()?, calls));
    }

    // A closure's frame lies between a parameter and the call that passes it.
    let depth = calls
        .iter()
        .rposition(|call| call.targets().contains(&binding.body().id))?;
    let call = Some(calls[depth])
        .filter(|call| binding.body().item.rsplit("::").next() == Some(call.name()))?;
    Some((argument(variable, call)?, &calls[..depth]))
}

/// Repeats [`fixed_source`] as often as possible.
pub(super) fn first_source<'t, 'c>(
    trees: &Trees<'_>,
    value: Node<'t>,
    calls: &'c [Node<'t>],
) -> (Node<'t>, &'c [Node<'t>]) {
    let sources = std::iter::successors(Some((value, calls)), |(value, calls)| {
        fixed_source(trees, *value, calls)
    });
    sources.last().unwrap_or((value, calls))
}

/// Returns `true` if a variable is neither mutable nor seen to be a mutable reference.
pub(super) fn is_fixed(trees: &Trees<'_>, binding: Node<'_>) -> bool {
    let Some(function) = binding
        .parent()
        .filter(|owner| owner.kind() == NodeKind::Function)
    else {
        let is_temporary = binding
            .definition()
            .is_some_and(|value| value.is_borrowed() && Object::of(value, &[]).is_none());
        return !is_temporary
            && matches!(
                binding.expr().detail(),
                Detail::Binding {
                    is_mutable: false,
                    ..
                }
            );
    };
    let Some(def) = trees.workspace().function_of(function.body().id) else {
        return false;
    };
    match &def.self_param {
        Some(receiver) if binding.name() == "self" => receiver.by_ref && !receiver.mutable,
        _ => def.params.iter().any(|param| {
            matches!(param.pat, Pat::Bind { name, mutable: false, .. } if name == binding.name())
                && !matches!(param.ty, TypeRef::Ref(_, pointer) if pointer != Pointer::Shared)
        }),
    }
}
