//! Analyses task handles stored in a field, to see if anything stops the task when their owner is
//! dropped.

use crate::syntax::ir::{Code, Expr, ExprKind, Item, ItemKind, Name, TypeRef};
use crate::syntax::walk::{all_items, in_block, parts};

/// Returns `true` if the type stores task handles in a field but has neither a `Drop` impl nor a
/// method that joins them, so that dropping it only detaches the tasks. Impls are only searched for
/// in the file that declares the type.
pub(super) fn detaches(items: &[Item], of_type: &str) -> bool {
    let fields = handle_fields(items, of_type);
    let stops = |item: &Item| match &item.kind {
        ItemKind::Impl(def) if def.self_ty.name() == of_type => {
            def.of_trait.iter().any(|path| path.name() == "Drop")
                || def.items.iter().any(|method| waits_for(method, &fields))
        }
        _ => false,
    };
    !fields.is_empty() && !all_items(items).into_iter().any(stops)
}

/// Returns the fields in which the type stores task handles.
pub(super) fn handle_fields(items: &[Item], of_type: &str) -> Vec<Name> {
    let fields = all_items(items)
        .into_iter()
        .flat_map(|item| match &item.kind {
            ItemKind::Struct(def) if item.name == *of_type => &def.fields[..],
            _ => &[],
        });
    let with_handles = fields.filter(|field| names_handle(&field.ty));
    with_handles.map(|field| field.name).collect()
}

pub(super) fn names_handle(ty: &TypeRef) -> bool {
    match ty {
        TypeRef::Tuple(parts) => parts.iter().any(names_handle),
        _ => ty.name() == "JoinHandle" || ty.args().iter().any(names_handle),
    }
}

/// Returns `true` if the method joins or awaits something, and mentions one of the handle `fields`.
fn waits_for(method: &Item, fields: &[Name]) -> bool {
    let ItemKind::Fn(def) = &method.kind else {
        return false;
    };
    let block = def.body.as_ref().map(Code::decode).unwrap_or_default();
    let code = in_block(&block);
    let names_field =
        |expr: &Expr| matches!(&expr.kind, ExprKind::Field { name, .. } if fields.contains(name));
    let waits = |expr: &Expr| match &expr.kind {
        ExprKind::Await(_) => true,
        ExprKind::MethodCall { method, .. } => method == "join",
        _ => false,
    };
    any_own(&code, &names_field) && any_own(&code, &waits)
}

/// Returns `true` if the predicate holds for any expression that the function itself evaluates,
/// outside async blocks.
fn any_own(code: &[&Expr], holds: &dyn Fn(&Expr) -> bool) -> bool {
    code.iter()
        .filter(|expr| !matches!(expr.kind, ExprKind::Async { .. }))
        .any(|expr| holds(expr) || any_own(&parts(expr), holds))
}
