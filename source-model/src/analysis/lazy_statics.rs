//! Finds the lazily initialised statics, and the functions that their initialisers name.

use rustc_hash::FxHashSet;

use crate::analysis::workspace::Workspace;
use crate::base::ids::FnId;
use crate::base::locks::BodyId;
use crate::base::span::Span;
use crate::syntax::ir::{Code, Expr, ExprKind, Name, TypeRef};
use crate::syntax::walk::{descendants, parts};
use crate::types::index::{Def, Index, StaticData};
use crate::types::infer::TypeScope;
use crate::types::resolve::Namespace;

/// A static that runs its initialiser on first use, such as a `LazyLock`.
#[derive(Clone, Debug)]
pub struct LazyStatic {
    /// The path of the static.
    pub path: Name,
    /// The functions of the workspace that the initialiser calls, each with the place that names it.
    pub calls: Vec<(Span, BodyId)>,
}

impl Workspace {
    /// Returns the lazy statics whose initialisers call functions of the workspace by their paths.
    #[must_use]
    pub fn lazy_statics(&self) -> &[LazyStatic] {
        &self.lazy_statics
    }
}

/// Returns the lazy statics whose initialisers call functions of the workspace.
pub(crate) fn lazy_statics(index: &Index) -> Vec<LazyStatic> {
    let mut found = Vec::new();
    for data in index.statics.iter().filter(|data| is_lazy(index, data)) {
        let scope = TypeScope::of_module(data.module);
        let file = index.module(data.module).file;
        let Some(init) = data.def.init.as_ref().map(Code::decode) else {
            continue;
        };

        let mut calls = Vec::new();
        let mut open: Vec<&Expr> = vec![&init];
        while let Some(expr) = open.pop() {
            if let ExprKind::Call { callee, args } = &expr.kind {
                // `Lazy::new(load)` runs the function that it is given.
                let given = args.iter().filter(|_| std::ptr::eq(expr, &raw const init));
                calls.extend(given.chain([&**callee]).filter_map(|named| {
                    let FnId(function) = function_at(index, &scope, named)
                        .filter(|id| !index.fn_data(*id).is_async)?;
                    Some((index.span(file, named.range), BodyId::of(function)))
                }));
            }
            // A nested closure or async block may be stored, and run later.
            let is_nested =
                |part: &&Expr| is_deferred(part) && !std::ptr::eq(expr, &raw const init);
            open.extend(parts(expr).into_iter().filter(|part| !is_nested(part)));
        }
        if !calls.is_empty() {
            found.push(LazyStatic {
                path: data.path,
                calls,
            });
        }
    }
    found
}

fn is_lazy(index: &Index, data: &StaticData) -> bool {
    let name = index.original_name(data.module, data.def.ty.name());
    matches!(name, "Lazy" | "LazyLock" | "LazyStatic")
}

fn is_deferred(expr: &Expr) -> bool {
    matches!(expr.kind, ExprKind::Closure(_) | ExprKind::Async { .. })
}

/// Returns the functions that the initialiser of any static or constant calls or stores.
pub(crate) fn named_in_statics(index: &Index) -> FxHashSet<FnId> {
    let mut named = FxHashSet::default();
    // Tables of numbers can be huge, and hold no code.
    for data in index
        .statics
        .iter()
        .filter(|data| !is_plain_data(&data.def.ty))
    {
        let scope = TypeScope::of_module(data.module);
        let init = data.def.init.as_ref().map(Code::decode);
        let code = descendants(Vec::from_iter(&init));
        named.extend(code.filter_map(|expr| function_at(index, &scope, expr)));
    }
    named
}

/// Returns the function of the workspace that a path names.
fn function_at(index: &Index, scope: &TypeScope, named: &Expr) -> Option<FnId> {
    let path = named.path()?;
    let resolved = index.resolve_path(scope.module, path, Namespace::Values)?;
    let function = match resolved.def {
        Def::Fn(function) => function,
        Def::Type(_) if resolved.n_used < path.segments.len() => {
            let mut owner = path.clone();
            let name = owner.segments.pop()?.name;
            index
                .method(&index.lower(&TypeRef::Path(owner), scope), &name)?
                .function
        }
        _ => return None,
    };
    let data = index.fn_data(function);
    (!data.is_model && data.def.body.is_some()).then_some(function)
}

/// Returns `true` for primitive types, and for arrays and tuples of them.
fn is_plain_data(ty: &TypeRef) -> bool {
    match ty {
        TypeRef::Ref(inner, _) | TypeRef::Slice(inner) => is_plain_data(inner),
        TypeRef::Tuple(parts) => parts.iter().all(is_plain_data),
        _ => ty.is_primitive(),
    }
}
