//! Finds methods that appear to return a lock guard, such as `fn lock(&self) -> Guard<T>`. The
//! analysis of other files reads the bodies of these methods. The bodies are therefore included in
//! the file's signature, the digest that invalidates the cache for other files.

use std::sync::Arc;

use crate::syntax::ir::{Generics, Item, ItemKind, Name, Segment, TypeRef};

/// Substrings of the names of methods that acquire a lock.
const ACQUIRING: [&str; 3] = ["lock", "read", "write"];

/// Marks the bodies of an inherent impl's guard-returning methods as visible to other files.
/// Editing such a body then invalidates the cached results of those files.
pub(super) fn expose_guard_methods(generics: &Generics, members: &mut [Item]) {
    for member in members {
        if let ItemKind::Fn(def) = &mut member.kind
            && def
                .self_param
                .as_ref()
                .is_some_and(|receiver| !receiver.mutable)
            && may_be_guard(generics, member.name, &def.ret)
            && let Some(body) = &mut Arc::make_mut(def).body
        {
            body.show();
        }
    }
}

fn may_be_guard(generics: &Generics, method: Name, ty: &TypeRef) -> bool {
    let Some(last) = last_segment(ty) else {
        return false;
    };
    let is_param = |arg: &TypeRef| {
        last_segment(arg)
            .is_some_and(|arg| generics.params.iter().any(|param| param.name == arg.name))
    };
    let is_named =
        || last.name.contains("Guard") || ACQUIRING.iter().any(|word| method.contains(word));
    let is_around = last.name == "Option" || last.name.ends_with("Result");
    (!is_around && last.args.iter().any(is_param) && is_named())
        || (is_around
            && last
                .args
                .first()
                .is_some_and(|arg| may_be_guard(generics, method, arg)))
}

fn last_segment(ty: &TypeRef) -> Option<&Segment> {
    match ty {
        TypeRef::Path(path) => path.segments.last(),
        _ => None,
    }
}
