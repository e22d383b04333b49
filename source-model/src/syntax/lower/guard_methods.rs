//! Finds methods that appear to return a lock guard, such as `fn lock(&self) -> Guard<T>`. The
//! analysis of other files reads the bodies of these methods. The bodies are therefore included in
//! the file's signature, the digest that invalidates the cache for other files.

use std::sync::Arc;

use crate::syntax::ir::{Generics, Item, ItemKind, Name, TypeRef};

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
    if ty.name() == "Option" || ty.name().ends_with("Result") {
        let payload = ty.args().first();
        return payload.is_some_and(|payload| may_be_guard(generics, method, payload));
    }
    let mut args = ty.args().iter().filter_map(TypeRef::path);
    args.any(|arg| generics.declares(arg))
        && (ty.name().contains("Guard") || ACQUIRING.iter().any(|word| method.contains(word)))
}
