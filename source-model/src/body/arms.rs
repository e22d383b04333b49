//! Finds the lock acquired by a method that matches on an enum: `match self { Inner::A { state } =>
//! state.lock() }`.

use crate::body::accessors::{Scope, acquired_by, evaluate};
use crate::body::flow::graph::Place;
use crate::body::places::variant_field_of;
use crate::syntax::exits::is_diverging_macro;
use crate::syntax::ir::{Arm, Expr, ExprKind, Name, Pat, PathRef};
use crate::syntax::walk::fields_within;
use crate::types::Ty;
use crate::types::index::Index;

/// Returns the place of the lock whose guard every non-diverging arm yields, or `None` if the arms
/// differ.
pub(crate) fn acquired_in_arms(
    index: &Index,
    scrutinee: &Expr,
    arms: &[Arm],
    scope: &Scope<'_>,
) -> Option<Place> {
    let (ty, place) = evaluate(index, scrutinee, scope)?;
    let is_on = |arm: &&Arm| index.predicate_holds(scope.module, arm.cfg.as_ref());
    let mut acquired = arms
        .iter()
        .filter(is_on)
        .filter(|arm| !panics(&arm.body))
        .map(|arm| {
            let mut bound = scope.bound.to_vec();
            bind(index, &arm.pat, &ty, &place, &mut bound);
            acquired_by(index, &arm.body, &scope.within(&bound))
        });
    let first = acquired.next()??;
    acquired
        .all(|place| place.as_ref() == Some(&first))
        .then_some(first)
}

fn panics(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Macro(call) => call
            .path
            .last()
            .is_some_and(|name| is_diverging_macro(name)),
        ExprKind::Block { block, label: None } => block.tail.as_deref().is_some_and(panics),
        _ => false,
    }
}

/// Appends to `bound` the variables that `pat` binds when it matches the value at `place`.
fn bind(index: &Index, pat: &Pat, ty: &Ty, place: &Place, bound: &mut Vec<(Name, Ty, Place)>) {
    match pat {
        Pat::Bind {
            name, sub: None, ..
        } => bound.push((*name, ty.clone(), place.clone())),
        Pat::Ref(inner) => bind(index, inner, ty.peeled(), place, bound),
        Pat::Struct { path, .. } | Pat::TupleStruct { path, .. } => {
            for (name, part) in fields_within(pat) {
                if let Some((ty, place)) = part_of(index, path, &name, ty, place) {
                    bind(index, part, &ty, &place, bound);
                }
            }
        }
        _ => {}
    }
}

/// Returns the type and place of the field `name` in the struct or variant that a pattern matches.
fn part_of(
    index: &Index,
    path: &PathRef,
    name: &Name,
    ty: &Ty,
    base: &Place,
) -> Option<(Ty, Place)> {
    let Ty::Adt(id, args) = ty.peeled() else {
        return None;
    };

    let variant = index.type_data(*id).variant_named(path.name());
    let place = variant_field_of(index, base, *id, variant, name);
    Some((index.declared_field(*id, args, name, variant)?, place))
}
