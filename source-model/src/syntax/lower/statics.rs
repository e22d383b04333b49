//! Lowers statics. The initialiser of a lazy one becomes a function, which its uses may call.

use std::sync::Arc;

use crate::syntax::ir::{
    Block, Code, Expr, ExprKind, FnDef, Generics, INITIALISER, Item, ItemKind, StaticDef, TypeRef,
};
use crate::syntax::lower::items::Head;

pub(super) fn add_static(head: Head, ty: TypeRef, init: Option<Expr>, into: &mut Vec<Item>) {
    let lazy = init.as_ref().and_then(|init| lazy_code(&ty, init));
    let item = head.item(ItemKind::Static(Arc::new(StaticDef {
        ty,
        is_const: false,
        init: init.as_ref().map(Code::of),
    })));
    let function = lazy.map(|code| {
        let block = Block {
            range: code.range,
            tail: Some(Box::new(code)),
            ..Block::default()
        };
        let def = FnDef {
            generics: Generics::default(),
            self_param: None,
            params: Vec::new(),
            ret: TypeRef::Infer,
            is_async: false,
            name_range: block.range,
            body: Some(Code::of(&block)),
            allowed_lints: [].into(),
        };
        Item {
            name: format!("{}{INITIALISER}", item.name).into(),
            range: block.range,
            attrs: Vec::new(),
            kind: ItemKind::Fn(Arc::new(def)),
            ..item.clone()
        }
    });
    into.push(item);
    into.extend(function);
}

/// Returns the code that the first use of a static runs.
fn lazy_code(ty: &TypeRef, init: &Expr) -> Option<Expr> {
    match (ty.name().as_str(), &init.kind) {
        ("LazyStatic", _) => Some(init.clone()),
        ("Lazy" | "LazyLock", ExprKind::Call { args, .. }) => Some(match args.first()? {
            Expr {
                kind: ExprKind::Closure(def),
                ..
            } => def.body.clone(),
            named => Expr {
                range: named.range,
                kind: ExprKind::Call {
                    callee: Box::new(named.clone()),
                    args: Vec::new(),
                },
            },
        }),
        _ => None,
    }
}
