//! Detects getters: methods that only return a part of their receiver. Which part may depend on the
//! receiver's enum variant, so no field name identifies it. Two calls of a getter on the same
//! object return the same object.

use crate::syntax::ir::{Arm, Expr, ExprKind, Name, TypeRef};
use crate::syntax::walk::{bindings_of, only_tail};
use crate::types::index::{FnData, Index, Owner};

/// Methods that return the same object, or a reference-counted pointer to it.
const SAME: [&str; 5] = ["clone", "as_ref", "borrow", "deref", "by_ref"];

/// Returns `true` if every value that the method can return is a part of its receiver.
pub(crate) fn is_getter(data: &FnData) -> bool {
    let def = &data.def;
    let may_be_overridden = matches!(data.owner, Owner::Trait(_));
    let asks_more = def.self_param.is_none() || !def.params.is_empty() || def.is_async;
    if may_be_overridden || asks_more || data.is_rewritten {
        return false;
    }
    let tail = def.body.as_ref().and_then(|body| body.value_and_scope());
    tail.is_some_and(|(tail, _)| is_projection_of(&tail, &mut vec!["self".into()]))
}

/// Returns `true` if the method is a `clone` whose result must share its contents with the
/// original. That is the case if the type's parameters have no `Clone` or `Copy` bound and none of
/// its fields is a lock.
pub(crate) fn shares_by_clone(index: &Index, data: &FnData) -> bool {
    let Owner::Impl(id) = data.owner else {
        return false;
    };

    let of = &index.impls[id as usize];
    let is_clone = data.name == "clone" && of.trait_name().is_some_and(|name| name == "Clone");
    let params = &of.def.generics.params;
    if !is_clone || params.is_empty() {
        return false;
    }

    let mut bounds = params.iter().flat_map(|param| &param.bounds);
    let copies = bounds.any(|bound| matches!(&*bound.name(), "Clone" | "Copy"));
    let is_lock = |ty: &TypeRef| {
        ty.path()
            .and_then(|path| index.type_of_path(of.module, path, 0))
            .is_some_and(|id| index.type_data(id).model.family.is_some())
    };

    !copies
        && of
            .self_type
            .is_some_and(|ty| !index.type_data(ty).fields().any(|field| is_lock(&field.ty)))
}

/// Returns `true` if `expr` is a part of one of the variables in `names`.
fn is_projection_of(expr: &Expr, names: &mut Vec<Name>) -> bool {
    match &expr.kind {
        ExprKind::Path(path) => path.segments.len() == 1 && names.contains(&path.segments[0].name),
        ExprKind::Field { base, .. } | ExprKind::Ref(base) | ExprKind::Deref(base) => {
            is_projection_of(base, names)
        }
        ExprKind::Block { block, label: None } => {
            only_tail(block).is_some_and(|tail| is_projection_of(tail, names))
        }
        ExprKind::Call { callee, args } => {
            callee.is_named("clone") && args.len() == 1 && is_projection_of(&args[0], names)
        }
        ExprKind::MethodCall {
            receiver,
            method,
            args,
            ..
        } => {
            args.is_empty() && SAME.contains(&method.as_str()) && is_projection_of(receiver, names)
        }
        ExprKind::Match { scrutinee, arms } => {
            is_projection_of(scrutinee, names)
                && arms.iter().all(|arm| arm_is_projection_of(arm, names))
        }
        _ => false,
    }
}

fn arm_is_projection_of(arm: &Arm, names: &mut Vec<Name>) -> bool {
    let outer = names.len();
    names.extend(bindings_of(&arm.pat));
    let picked = arm.guard.is_none() && is_projection_of(&arm.body, names);
    names.truncate(outer);
    picked
}
