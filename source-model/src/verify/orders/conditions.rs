//! Reduces patterns and conditions, and recognises a condition that is tested twice.

use std::collections::BTreeSet;

use super::code::{Choice, Code, Kind, Pattern, Var, Variant, Variants};
use super::lower::{Lowerer, branch, sequence};
use crate::base::span::TextRange;
use crate::syntax::ir::{Arm, BinaryOp, Expr, ExprKind, Literal, MacroArgs, Name, Pat, UnaryOp};
use crate::syntax::walk::parts;
use crate::types::index::{Def, Shape};
use crate::types::segment_names;

fn negated_if(is_negated: bool, code: Code) -> Code {
    branch(None, code, Code::Tag(!is_negated), Code::Tag(is_negated))
}

/// Returns the path with which a pattern names a variant.
fn names_of(pat: &Pat) -> Option<Vec<Name>> {
    match pat {
        Pat::Bind {
            name, sub: None, ..
        } if name.starts_with(char::is_uppercase) => Some(vec![*name]),
        Pat::Path(path) | Pat::TupleStruct { path, .. } | Pat::Struct { path, .. } => {
            Some(segment_names(path).to_vec())
        }
        _ => None,
    }
}

fn is_irrefutable(pat: &Pat) -> bool {
    matches!(pat, Pat::Wild | Pat::Rest | Pat::Bind { sub: None, .. }) && names_of(pat).is_none()
}

impl Lowerer<'_> {
    pub(super) fn binding(&mut self, name: Name) -> Pattern {
        let variable = self.n_variables;
        self.n_variables += 1;
        self.variables.push((name, variable));
        Pattern {
            tag: None,
            is_total: true,
            whole: Some(variable),
            bound: variable..variable + 1,
            variants: None,
        }
    }

    pub(super) fn pattern(&mut self, pat: &Pat) -> Pattern {
        let first = self.n_variables;
        let mut all = |parts: &mut dyn Iterator<Item = &Pat>| {
            let parts: Vec<Pattern> = parts.map(|part| self.pattern(part)).collect();
            parts.iter().all(|part| part.is_total && part.tag.is_none())
        };
        let (tag, is_total) = match pat {
            Pat::Ref(inner) | Pat::Typed(inner, _) => return self.pattern(inner),
            Pat::Bind { name, .. } if name.starts_with(char::is_uppercase) => {
                let tag = self.tag_of(&[*name]);
                (tag, tag.is_some())
            }
            Pat::Bind {
                name, sub: None, ..
            } => return self.binding(*name),
            Pat::Bind { name, sub, .. } => {
                all(&mut sub.as_deref().into_iter());
                self.binding(*name);
                (None, false)
            }
            Pat::Wild | Pat::Rest => (None, true),
            Pat::Literal | Pat::Path(_) => (None, false),
            Pat::Tuple(parts) => (None, all(&mut parts.iter())),
            Pat::Slice(parts) | Pat::Or(parts) => {
                all(&mut parts.iter());
                (None, false)
            }
            Pat::Struct { fields, .. } => {
                all(&mut fields.iter().map(|(_, part)| part));
                (None, false)
            }
            Pat::TupleStruct { path, elems } => {
                let is_total = all(&mut elems.iter());
                let tag = self.tag_of(&crate::types::segment_names(path));
                (tag, is_total && tag.is_some())
            }
        };
        Pattern {
            tag,
            is_total,
            whole: None,
            bound: first..self.n_variables,
            variants: self.variants(pat),
        }
    }

    /// Returns the variant of a workspace enum that `names` refer to.
    pub(super) fn variant(&self, names: &[Name]) -> Option<Variant> {
        let (ty, at) = match self.resolved(names) {
            Some(Def::Variant(ty, at)) => (ty, at as usize),
            _ => {
                let ty = self.owner_of(names)?;
                let Shape::Enum(def) = &self.index.type_data(ty).shape else {
                    return None;
                };
                let mut all = def.variants.iter();
                (ty, all.position(|own| Some(&own.name) == names.last())?)
            }
        };
        (!self.index.is_model_type(ty)).then(|| (self.index.type_data(ty).path, at))
    }

    fn variants(&self, pat: &Pat) -> Option<Variants> {
        let is_total = match pat {
            Pat::Or(parts) => {
                let parts = parts.iter().map(|own| self.variants(own));
                let parts: Vec<Variants> = parts.collect::<Option<_>>()?;
                return Some(Variants {
                    is_total: parts.iter().all(|own| own.is_total),
                    any_of: parts.into_iter().flat_map(|own| own.any_of).collect(),
                });
            }
            Pat::TupleStruct { elems, .. } => elems.iter().all(is_irrefutable),
            Pat::Struct { fields, .. } => fields.iter().all(|(_, own)| is_irrefutable(own)),
            _ => true,
        };
        let any_of = vec![self.variant(&names_of(pat)?)?];
        Some(Variants { any_of, is_total })
    }

    /// Reduces `==` or `!=`. A comparison with a `bool` or a variant is a test of the other side.
    pub(super) fn comparison(&mut self, op: BinaryOp, left: &Expr, right: &Expr) -> Code {
        for (value, constant) in [(left, right), (right, left)] {
            let variant = match &constant.kind {
                ExprKind::Literal(Literal::Bool(wanted)) => {
                    return negated_if(*wanted == (op == BinaryOp::Ne), self.condition(value));
                }
                ExprKind::Path(path) => self.variant(&segment_names(path)),
                _ => None,
            };
            let is_by_hand = |(owner, _): &Variant| {
                self.impls.iter().any(|data| {
                    data.trait_name().is_some_and(|name| name == "PartialEq")
                        && data
                            .self_type
                            .is_some_and(|ty| self.index.type_data(ty).path == *owner)
                })
            };
            // The variant is built first, so the other side must be free of events.
            let is_plain = self.variable(value).is_some()
                || matches!(value.kind, ExprKind::Deref(_) if parts(value).iter().all(|own| self.variable(own).is_some()));
            if let Some(variant) = variant.filter(|own| is_plain && !is_by_hand(own)) {
                let pattern = Pattern {
                    variants: Some(Variants {
                        any_of: vec![variant],
                        is_total: true,
                    }),
                    ..Pattern::default()
                };
                let test = Code::Test(pattern, Box::new(self.inspected(value)));
                return sequence(vec![
                    self.expr(constant),
                    negated_if(op == BinaryOp::Ne, test),
                ]);
            }
        }
        self.stored([left, right])
    }

    /// Reduces an expression whose value decides a branch.
    pub(super) fn condition(&mut self, expr: &Expr) -> Code {
        let (text, is_negated) = match &expr.kind {
            ExprKind::Path(_)
            | ExprKind::Unary {
                op: UnaryOp::Not, ..
            }
            | ExprKind::Binary {
                op: BinaryOp::And | BinaryOp::Or,
                ..
            } => return self.inspected(expr),
            ExprKind::Binary {
                op: op @ (BinaryOp::Eq | BinaryOp::Ne),
                left,
                right,
            } => (
                format!("{}=={}", self.text(left), self.text(right)),
                *op == BinaryOp::Ne,
            ),
            _ => (self.text(expr).to_owned(), false),
        };
        let choice = self.choice(expr, &text);
        let code = self.inspected(expr);
        let Some(choice) = choice else { return code };
        let taking = |holds: bool| {
            let outcome = Name::from((holds != is_negated).to_string());
            Code::Chosen(choice, outcome, Box::new(Code::Tag(holds)))
        };
        branch(None, code, taking(true), taking(false))
    }

    fn text(&self, expr: &Expr) -> &str {
        self.workspace.text(self.span(expr.range))
    }

    /// Returns a name for an arm that is equal for the arms of equal patterns. `previous` is the
    /// expression before the arm.
    pub(super) fn outcome(&self, previous: &Expr, arm: &Arm) -> Name {
        let variant = names_of(&arm.pat).and_then(|names| names.last().copied());
        variant.filter(|_| arm.guard.is_none()).unwrap_or_else(|| {
            let range = TextRange {
                start: previous.range.end.min(arm.body.range.start),
                end: arm.body.range.start,
            };
            let text = self.workspace.text(self.span(range));
            let is_kept = |c: &char| !c.is_whitespace() && !matches!(c, ',' | '{');
            Name::from(text.chars().filter(is_kept).collect::<String>())
        })
    }

    /// Returns the identity of a tested expression, if it reads local variables and does not wait.
    pub(super) fn choice(&mut self, expr: &Expr, text: &str) -> Option<Choice> {
        let (mut open, mut variables, mut is_fixed) = (vec![expr], BTreeSet::<Var>::new(), true);
        while let Some(next) = open.pop() {
            match &next.kind {
                ExprKind::Await(_) | ExprKind::Try(_) | ExprKind::Closure(_) => return None,
                ExprKind::Macro(call) if matches!(call.args, MacroArgs::Matches(..)) => {}
                ExprKind::Call { .. } | ExprKind::MethodCall { .. } | ExprKind::Macro(_) => {
                    is_fixed = false
                }
                _ => variables.extend(self.variable(next)),
            }
            open.extend(parts(next));
        }
        let writes = self.writes.iter().filter(|own| variables.contains(own));
        let text: String = text.split_whitespace().collect();
        Some(Choice {
            key: (
                *variables.last()?,
                Name::from(format!("{variables:?} {} {text}", writes.count())),
            ),
            site: self.mark(expr.range, "condition", Kind::Syntax),
            is_fixed,
        })
    }

    /// Returns the variable of which an assignment to `place` changes a part.
    pub(super) fn written(&mut self, place: &Expr) -> Option<Var> {
        let mut bases = std::iter::successors(Some(place), |own| parts(own).first().copied());
        let variable = bases.find_map(|own| self.variable(own));
        self.writes.extend(variable);
        variable
    }
}
