//! Finds the variants, structs and `bool`s that an expression can evaluate to.

use crate::analysis::cuts::CallBudget;
use crate::analysis::typed::{NodeKind, Trees};
use crate::analysis::value_flow::parts::{Part, is_variant};
use crate::body::facts::Dispatch;
use crate::syntax::exits::is_diverging_macro;

/// The values of an expression, by the names of their constructors.
pub(super) struct Variants<'t, 'w> {
    trees: &'t Trees<'w>,
    known: Vec<&'static str>,
    /// `true` if there may be others.
    is_open: bool,
}

impl<'t, 'w> Variants<'t, 'w> {
    /// Evaluates a part of a value.
    pub(super) fn of(trees: &'t Trees<'w>, part: &Part<'t>) -> Self {
        let mut found = Variants {
            trees,
            known: Vec::new(),
            is_open: false,
        };
        let budget = CallBudget::new(trees.workspace(), "tested values", part.value.span());
        found.add(part, &budget);
        found
    }

    /// Returns `true` if all values are known, and pass `test`.
    pub(super) fn are_all(&self, test: impl Fn(&str) -> bool) -> bool {
        !self.is_open && !self.known.is_empty() && self.known.iter().all(|name| test(name))
    }

    fn add(&mut self, part: &Part<'t>, budget: &CallBudget<'_>) {
        if !budget.spend() || self.try_add(part, budget).is_none() {
            self.is_open = true;
        }
    }

    fn try_add(&mut self, part: &Part<'t>, budget: &CallBudget<'_>) -> Option<()> {
        let value = part.value;
        let (name, targets) = (value.name(), value.targets());
        match (value.kind(), &part.fields[..]) {
            (NodeKind::Call | NodeKind::MethodCall, _)
                if value.path().is_some() && !targets.is_empty() =>
            {
                self.is_open |= value
                    .call()
                    .is_some_and(|call| call.dispatch != Dispatch::Direct);
                for target in targets {
                    let callee = self
                        .trees
                        .of(target)
                        .filter(|callee| target.part == 0 && callee.body().item.ends_with(name))?;
                    let function = Part {
                        calls: part.frames(),
                        ..part.at(callee)
                    };
                    self.add_results(&function, &budget.enter(target)?)?;
                }
            }
            (NodeKind::Literal, []) if matches!(name, "true" | "false") => self.known.push(name),
            (NodeKind::Call | NodeKind::Path | NodeKind::Struct, []) if is_variant(name) => {
                self.known.push(name)
            }
            (NodeKind::If | NodeKind::Match, _) => value
                .children()
                .skip(1)
                .for_each(|branch| self.add(&part.at(branch), budget)),
            (NodeKind::Break | NodeKind::Continue | NodeKind::Return, _) => {}
            (NodeKind::Macro, _) if is_diverging_macro(name) => {}
            _ => self.add(&part.copied(self.trees)?, budget),
        }
        Some(())
    }

    fn add_results(&mut self, function: &Part<'t>, budget: &CallBudget<'_>) -> Option<()> {
        self.add(&function.at(function.value.last_child()?), budget);
        for node in function.value.own_descendants() {
            match node.kind() {
                NodeKind::Return => self.add(&function.at(node.child(0)?), budget),
                // A macro that is not expanded may return too.
                NodeKind::Macro | NodeKind::Other | NodeKind::Try => self.is_open = true,
                _ => {}
            }
        }
        Some(())
    }
}
