//! Resolves patterns and conditions, and recognises a condition that is tested twice.

use std::collections::BTreeSet;
use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;

use super::annotate::Annotator;
use super::code::{Choice, Kind, Meaning, Pattern, Variant, Variants, arm_head};
use crate::body::typed::{Detail, ExprRef, NodeKind};
use crate::syntax::ir::{BinaryOp, Literal, Name};
use crate::types::index::{Def, Shape};

fn is_irrefutable(pattern: ExprRef<'_>) -> bool {
    let is_tuple = pattern.kind() == NodeKind::Pattern
        && pattern.ident().is_empty()
        && *pattern.detail() == Detail::None;
    match pattern.kind() {
        NodeKind::Wildcard | NodeKind::Binding => pattern.child(0).is_none(),
        _ => is_tuple && pattern.children().all(is_irrefutable),
    }
}

/// Returns a hash that is equal for the arms of one variant, or of equal patterns and guards.
pub(super) fn outcome(arm: ExprRef<'_>) -> u64 {
    match (arm.child(0), arm_head(arm)) {
        (Some(pattern), None) if !pattern.segments().is_empty() => {
            FxBuildHasher.hash_one(pattern.ident().as_str())
        }
        (pattern, guard) => {
            FxBuildHasher.hash_one([pattern, guard].map(|part| part.map(ExprRef::syntax_hash)))
        }
    }
}

impl Annotator<'_> {
    pub(super) fn pattern(&self, pattern: ExprRef<'_>) -> Pattern {
        let tag = self.tag_of(pattern.segments());
        let is_whole =
            matches!(pattern.detail(), Detail::Binding { .. }) && pattern.child(0).is_none();
        Pattern {
            tag,
            is_total: is_irrefutable(pattern)
                || (tag.is_some() && pattern.children().all(is_irrefutable)),
            whole: is_whole.then_some((self.unit_idx, pattern.id)),
            bound: (self.unit_idx, pattern.id)..(self.unit_idx, pattern.end()),
            variants: self.variants(pattern),
        }
    }

    /// Returns the variant of a workspace enum that `names` refer to.
    pub(super) fn variant(&self, names: &[Name]) -> Option<Variant> {
        names.last()?;
        let (ty, at) = match self.resolved(names) {
            Some(Def::Variant(ty, at)) => (ty, at as usize),
            _ => {
                let ty = self.owner_of(names)?;
                let Shape::Enum(def) = &self.index.type_data(ty).shape else {
                    return None;
                };
                let mut all = def.variants.iter();
                (
                    ty,
                    all.position(|variant| Some(&variant.name) == names.last())?,
                )
            }
        };
        (!self.index.is_model_type(ty)).then(|| (self.index.type_data(ty).path, at))
    }

    fn variants(&self, pattern: ExprRef<'_>) -> Option<Variants> {
        if pattern.ident() != "|" {
            return Some(Variants {
                any_of: vec![self.variant(pattern.segments())?],
                is_total: pattern.children().all(is_irrefutable),
            });
        }
        let cases: Vec<Variants> = pattern
            .children()
            .map(|case| self.variants(case))
            .collect::<Option<_>>()?;
        Some(Variants {
            is_total: cases.iter().all(|case| case.is_total),
            any_of: cases.into_iter().flat_map(|case| case.any_of).collect(),
        })
    }

    /// Resolves `==` or `!=`. A comparison with a `bool` or a variant is a test of the other side.
    pub(super) fn comparison(&mut self, expr: ExprRef<'_>) -> Meaning {
        let (sides, is_negated) = (Vec::from_iter(expr.children()), expr.ident() == "!=");
        for (value, constant) in [(sides[0], sides[1]), (sides[1], sides[0])] {
            // The variant is built first, so the other side must be free of events.
            let is_plain = value
                .descendants()
                .all(|part| matches!(part.kind(), NodeKind::Deref | NodeKind::Variable));
            let pattern = if let Detail::Literal(Literal::Bool(wanted)) = constant.detail() {
                self.condition(value);
                Pattern::of_tag(*wanted)
            } else if is_plain
                && constant.kind() == NodeKind::Path
                && let Some(variant) = self.variant(constant.segments())
                && !self.has_written_eq(variant)
            {
                self.inspected(value);
                self.expr(constant);
                Pattern {
                    variants: Some(Variants {
                        any_of: vec![variant],
                        is_total: true,
                    }),
                    ..Pattern::default()
                }
            } else {
                continue;
            };
            return Meaning::Test {
                operand: value.id,
                pattern: Box::new(pattern),
                is_negated,
            };
        }
        sides.into_iter().for_each(|side| self.stored(side));
        Meaning::Plain
    }

    fn has_written_eq(&self, (owner, _): Variant) -> bool {
        self.impls.iter().any(|data| {
            data.trait_name().is_some_and(|name| name == "PartialEq")
                && data
                    .self_type
                    .is_some_and(|ty| self.index.type_data(ty).path == owner)
        })
    }

    /// Annotates an expression whose value decides a branch.
    pub(super) fn condition(&mut self, expr: ExprRef<'_>) {
        let hash = match expr.detail() {
            _ if expr.is_not() || expr.kind() == NodeKind::Variable => None,
            Detail::Binary(BinaryOp::And | BinaryOp::Or) => None,
            // `a != b` repeats the test `a == b`.
            Detail::Binary(BinaryOp::Eq | BinaryOp::Ne) => Some(
                FxBuildHasher.hash_one(Vec::from_iter(expr.children().map(ExprRef::syntax_hash))),
            ),
            _ => Some(expr.syntax_hash()),
        };
        if let Some(choice) = hash.and_then(|hash| self.choice(expr, hash)) {
            self.annotation(expr).choice = Some((choice, u64::from(expr.ident() == "!=")));
        }
        self.inspected(expr);
    }

    /// Returns the identity of a tested expression, if it reads local variables and does not wait.
    pub(super) fn choice(&mut self, expr: ExprRef<'_>, hash: u64) -> Option<Choice> {
        if expr.descendants().any(|part| {
            matches!(
                part.kind(),
                NodeKind::Await | NodeKind::Try | NodeKind::Closure
            )
        }) {
            return None;
        }
        let bindings = expr
            .descendants()
            .filter_map(ExprRef::binding)
            .filter(|binding| !expr.contains(*binding));
        let variables = BTreeSet::from_iter(bindings.map(|binding| (self.unit_idx, binding.id)));
        let n_writes = self
            .writes
            .iter()
            .filter(|written| variables.contains(written))
            .count();
        Some(Choice {
            key: (
                *variables.last()?,
                FxBuildHasher.hash_one((&variables, n_writes, hash)),
            ),
            site: self.mark(expr, "condition", Kind::Syntax),
            is_fixed: !expr.descendants().any(|part| {
                part.is_call()
                    || matches!(
                        part.kind(),
                        NodeKind::Macro | NodeKind::Select | NodeKind::Other
                    )
            }),
        })
    }
}
