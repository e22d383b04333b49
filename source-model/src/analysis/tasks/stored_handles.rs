//! Analyses task handles stored in a field, to see if anything stops the task when their owner is
//! dropped.

use crate::syntax::ir::{Expr, ExprKind, FnDef, Item, ItemKind, Name, TypeRef};
use crate::syntax::walk::parts;

/// Returns `true` if the type stores task handles in a field but has neither a `Drop` impl nor a
/// method that joins them, so that dropping it only detaches the tasks. Impls are only searched for
/// in the file that declares the type.
pub(super) fn detaches(items: &[Item], of_type: &str) -> bool {
    let mut fields = Vec::new();
    let mut methods = Vec::new();
    let mut has_drop = false;

    each_item(items, &mut |item| match &item.kind {
        ItemKind::Struct(def) if item.name == *of_type => {
            fields.extend(
                def.fields
                    .iter()
                    .filter(|field| names_handle(&field.ty))
                    .map(|field| field.name),
            );
        }
        ItemKind::Impl(def) if is_named(&def.self_ty, of_type) => {
            let of_trait = def.of_trait.as_ref().and_then(|path| path.segments.last());
            has_drop |= of_trait.is_some_and(|last| last.name == "Drop");
            methods.extend(def.items.iter().filter_map(|item| match &item.kind {
                ItemKind::Fn(def) => Some(def.clone()),
                _ => None,
            }));
        }
        _ => {}
    });

    !fields.is_empty() && !has_drop && !methods.iter().any(|method| waits_for(method, &fields))
}

/// Returns `true` if the type stores task handles in a field.
pub(super) fn keeps_handles(items: &[Item], of_type: &str) -> bool {
    let mut keeps = false;
    each_item(items, &mut |item| match &item.kind {
        ItemKind::Struct(def) if item.name == *of_type => {
            keeps |= def.fields.iter().any(|field| names_handle(&field.ty));
        }
        _ => {}
    });
    keeps
}

/// Returns `true` if the function returns a task handle to its caller.
pub(super) fn returns_handle(function: &FnDef) -> bool {
    names_handle(&function.ret)
}

fn each_item(items: &[Item], visit: &mut dyn FnMut(&Item)) {
    for item in items {
        visit(item);
        if let ItemKind::Module {
            items: Some(items), ..
        }
        | ItemKind::BlockScope { items, .. } = &item.kind
        {
            each_item(items, visit);
        }
    }
}

fn is_named(ty: &TypeRef, name: &str) -> bool {
    matches!(ty, TypeRef::Path(path) if path.segments.last().is_some_and(|last| last.name == *name))
}

fn names_handle(ty: &TypeRef) -> bool {
    match ty {
        TypeRef::Path(path) => path
            .segments
            .last()
            .is_some_and(|last| last.name == "JoinHandle" || last.args.iter().any(names_handle)),
        TypeRef::Tuple(parts) => parts.iter().any(names_handle),
        _ => false,
    }
}

/// Returns `true` if the method joins or awaits something, and mentions one of the handle `fields`.
fn waits_for(method: &FnDef, fields: &[Name]) -> bool {
    let Some(body) = &method.body else {
        return false;
    };
    let block = body.decode();
    let code = Expr {
        range: block.range,
        kind: ExprKind::Block { label: None, block },
    };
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
fn any_own(expr: &Expr, holds: &dyn Fn(&Expr) -> bool) -> bool {
    let is_other = matches!(expr.kind, ExprKind::Async { .. });
    !is_other && (holds(expr) || parts(expr).into_iter().any(|part| any_own(part, holds)))
}
