//! Finds the data that a task shares with the code that spawns it: captured variables, and channels
//! whose sender the task itself holds.

use rustc_hash::FxHashSet;

use crate::analysis::tasks::endings::ends_by_message;
use crate::syntax::ir::{Expr, ExprKind, Item, ItemKind, MacroArgs, Name, Pat, StmtKind, TypeRef};
use crate::syntax::walk::{blocks, parts};

/// Returns the variables that `code` uses but does not bind.
pub(super) fn captured(code: &Expr) -> FxHashSet<Name> {
    let (mut used, mut bound) = (FxHashSet::default(), FxHashSet::default());
    collect(code, &mut used, &mut bound);
    used.retain(|name| !bound.contains(name));
    used
}

fn collect(expr: &Expr, used: &mut FxHashSet<Name>, bound: &mut FxHashSet<Name>) {
    match &expr.kind {
        ExprKind::Path(path) => {
            if let ([only], None) = (path.segments.as_slice(), &path.qself)
                && only
                    .name
                    .starts_with(|c: char| c.is_lowercase() || c == '_')
            {
                used.insert(only.name);
            }
        }
        // A called function's name is not a variable.
        ExprKind::Call { callee, args } if matches!(callee.kind, ExprKind::Path(_)) => {
            args.iter().for_each(|arg| collect(arg, used, bound));
            return;
        }
        ExprKind::Match { arms, .. } => arms.iter().for_each(|arm| bind(&arm.pat, bound)),
        ExprKind::Let { pat, .. } | ExprKind::For { pat, .. } => bind(pat, bound),
        ExprKind::Closure(def) => def.params.iter().for_each(|param| bind(&param.pat, bound)),
        ExprKind::Macro(call) => match &call.args {
            MacroArgs::Select(branches) => branches
                .iter()
                .flat_map(|one| &one.pat)
                .for_each(|pat| bind(pat, bound)),
            MacroArgs::Matches(arm, _) => bind(&arm.pat, bound),
            _ => {}
        },
        _ => {}
    }

    for block in blocks(expr) {
        for stmt in &block.stmts {
            if let StmtKind::Let(binding) = &stmt.kind {
                bind(&binding.pat, bound);
            }
        }
    }

    parts(expr)
        .into_iter()
        .for_each(|part| collect(part, used, bound));
}

/// Returns `true` if `ty` looks like a primitive type, such as `u32` or `bool`.
pub(super) fn is_plain(ty: &TypeRef) -> bool {
    let TypeRef::Path(path) = ty else {
        return false;
    };
    path.segments.len() == 1 && path.segments[0].name.starts_with(char::is_lowercase)
}

/// Adds the names that `pat` binds to `bound`.
pub(crate) fn bind(pat: &Pat, bound: &mut FxHashSet<Name>) {
    match pat {
        Pat::Bind { name, sub, .. } => {
            bound.insert(*name);
            sub.iter().for_each(|sub| bind(sub, bound));
        }
        Pat::Tuple(parts)
        | Pat::TupleStruct { elems: parts, .. }
        | Pat::Slice(parts)
        | Pat::Or(parts) => {
            parts.iter().for_each(|part| bind(part, bound));
        }
        Pat::Struct { fields, .. } => fields.iter().for_each(|(_, pat)| bind(pat, bound)),
        Pat::Typed(inner, _) | Pat::Ref(inner) => bind(inner, bound),
        Pat::Wild | Pat::Path(_) | Pat::Literal | Pat::Rest => {}
    }
}

/// Returns the field of `self` that a loop receives messages from, if no message can end that loop:
/// `for message in &self.inbox`, `while let Some(message) = self.inbox.recv().await`.
pub(super) fn read_field(expr: &Expr) -> Option<Name> {
    let read = match &expr.kind {
        ExprKind::For { body, .. } | ExprKind::While { body, .. } if ends_by_message(body) => None,
        ExprKind::For { iter, .. } => field_of_self(iter),
        ExprKind::While { cond, .. } => match &cond.kind {
            ExprKind::Let { expr, .. } => field_of_self(expr),
            _ => None,
        },
        _ => None,
    };
    read.or_else(|| parts(expr).into_iter().find_map(read_field))
}

fn field_of_self(expr: &Expr) -> Option<Name> {
    match &expr.kind {
        ExprKind::Ref(base) | ExprKind::Await(base) => field_of_self(base),
        ExprKind::MethodCall {
            receiver, method, ..
        } => matches!(
            method.as_str(),
            "iter" | "recv" | "recv_async" | "blocking_recv" | "next" | "into_iter"
        )
        .then(|| field_of_self(receiver))?,
        ExprKind::Field { base, name } => {
            let is_self = matches!(&base.kind, ExprKind::Path(path) if path.segments.len() == 1 && path.segments[0].name == "self");
            is_self.then_some(*name)
        }
        _ => None,
    }
}

/// Returns `true` if the struct `of_type` stores both ends of one channel, with the receiving end
/// in the field `receiver`. The channel then stays open as long as the struct exists.
pub(super) fn keeps_sender(items: &[Item], of_type: &str, receiver: &Name) -> bool {
    let is_receiver = |ty: &TypeRef| matches!(ty, TypeRef::Path(path) if path.segments.last().is_some_and(|last| last.name.ends_with("Receiver")));
    let declares = any_item(items, &mut |item| match &item.kind {
        ItemKind::Struct(def) if item.name == *of_type => def
            .fields
            .iter()
            .any(|field| field.name == *receiver && is_receiver(&field.ty)),
        _ => false,
    });
    declares
        && any_item(items, &mut |item| match &item.kind {
            ItemKind::Fn(def) => def.body.as_ref().is_some_and(|body| {
                let block = body.decode();
                let code = Expr {
                    range: block.range,
                    kind: ExprKind::Block { label: None, block },
                };
                let mut ends = Vec::new();
                channels(&code, &mut ends);
                !ends.is_empty() && stores_both_ends(&code, of_type, receiver, &ends)
            }),
            _ => false,
        })
}

fn any_item(items: &[Item], holds: &mut dyn FnMut(&Item) -> bool) -> bool {
    items.iter().any(|item| {
        holds(item)
            || match &item.kind {
                ItemKind::Module {
                    items: Some(items), ..
                }
                | ItemKind::BlockScope { items, .. } => any_item(items, holds),
                ItemKind::Impl(def) => any_item(&def.items, holds),
                _ => false,
            }
    })
}

/// Collects the names of both ends from each `let (tx, rx) = channel();`.
fn channels(code: &Expr, ends: &mut Vec<(Name, Name)>) {
    for stmt in blocks(code).into_iter().flat_map(|block| &block.stmts) {
        if let StmtKind::Let(binding) = &stmt.kind
            && let Pat::Tuple(pair) = &binding.pat
            && let [
                Pat::Bind { name: sender, .. },
                Pat::Bind { name: receiver, .. },
            ] = pair.as_slice()
        {
            ends.push((*sender, *receiver));
        }
    }
    parts(code)
        .into_iter()
        .for_each(|part| channels(part, ends));
}

/// Returns `true` if a struct literal of the type receives both ends of one channel, with the
/// receiving end in the field `receiver`.
fn stores_both_ends(expr: &Expr, of_type: &str, receiver: &Name, ends: &[(Name, Name)]) -> bool {
    if let ExprKind::Struct { path, fields, .. } = &expr.kind
        && path
            .segments
            .last()
            .is_some_and(|last| last.name == "Self" || last.name == *of_type)
    {
        let given = |value: &Expr| match &value.kind {
            ExprKind::Path(path) => path.segments.last().map(|last| last.name),
            _ => None,
        };
        let own = fields
            .iter()
            .find(|(name, _)| name == receiver)
            .and_then(|(_, value)| given(value));
        let sender = ends
            .iter()
            .find(|(_, end)| Some(*end) == own)
            .map(|(sender, _)| *sender);
        if sender.is_some() && fields.iter().any(|(_, value)| given(value) == sender) {
            return true;
        }
    }

    parts(expr)
        .into_iter()
        .any(|part| stores_both_ends(part, of_type, receiver, ends))
}
