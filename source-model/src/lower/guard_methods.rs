//! Finds methods whose signature suggests that they return a guard of their type's parameter. The
//! index reads their bodies, so the bodies are part of the file's signature.

use std::sync::Arc;

use crate::ir::{Generics, Item, ItemKind, Name, Segment, TypeRef};

/// Substrings of the names of methods that acquire a lock.
const ACQUIRING: [&str; 3] = ["lock", "read", "write"];

/// Adds the bodies of an inherent impl's guard-returning methods to the file's signature.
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
        last_segment(arg).is_some_and(|arg| generics.params.iter().any(|own| own.name == arg.name))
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
