//! Determines which code may call a function, and how the function receives its parameters.

use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::Span;
use crate::base::tokens::{byte_range, code_tokens};
use crate::body::facts::{Dispatch, PointKind};
use crate::syntax::ir::{FnDef, TypeRef};

impl Workspace {
    /// Returns `true` if `body` has exclusive access to a parameter: by value, or by exclusive
    /// borrow.
    pub(super) fn owns(&self, body: BodyId, index: u32) -> bool {
        let declared = self.threads.declared();
        if body.part != 0 {
            return false;
        }
        if index == 0 && declared.has_receiver(body.function) {
            return declared.owns_receiver(body.function)
                || declared.exclusive_receiver(body.function).is_some();
        }
        let def = self.function_of(body);
        let Some(def) = def else { return false };
        let Some(ty @ TypeRef::Path(path)) = param_type(&def, index) else {
            return false;
        };
        let is_generic = def
            .generics
            .params
            .iter()
            .any(|param| path.segments.iter().any(|one| one.name == param.name));
        !is_generic && !declared.points_to_shared(ty)
    }

    /// Returns `true` if the function takes the parameter at `index` by plain reference, so that it
    /// cannot pass ownership to other code.
    pub(super) fn is_borrowed(&self, body: BodyId, index: u32) -> bool {
        let declared = self.threads.declared();
        if index == 0 && declared.has_receiver(body.function) {
            return declared.lends_receiver(body.function);
        }
        let def = self.function_of(body);
        matches!(def.as_ref().and_then(|def| param_type(def, index)), Some(TypeRef::Ref(to)) if !declared.points_to_shared(to))
    }

    /// Returns `true` if all callers of the function are known and in the workspace: it is not a
    /// trait method, not exported by a library, never spawned, and never passed as a value.
    pub(super) fn has_known_callers(&self, body: BodyId) -> bool {
        !self.threads.declared().is_of_trait(body.function)
            && !self.is_spawned(body)
            && !self.is_exported(body)
            && !self.is_used_as_value(body)
    }

    /// Returns `true` if code outside the workspace can call the function.
    fn is_exported(&self, id: BodyId) -> bool {
        let body = self.body(id);
        let root = body.item.split("::").next().unwrap_or_default();
        let is_library = self
            .sources
            .crates
            .iter()
            .any(|one| one.name == *root && one.kind.is_library());
        if !is_library || !self.is_public(body.span) {
            return false;
        }
        let owner = body
            .item
            .rsplit("::")
            .nth(1)
            .filter(|owner| owner.starts_with(char::is_uppercase));
        owner.is_none_or(|owner| !is_private(self.file(body.span.file).text(), owner))
    }

    /// Returns `true` if the item is `pub` without a restriction.
    fn is_public(&self, item: Span) -> bool {
        let text = self.file(item.file).text();
        let text = &text[byte_range(text, item.range)];
        let mut depth = 0_i32;
        let mut words = code_tokens(text)
            .map(|token| &text[token.bytes()])
            .filter(|word| {
                let is_attribute = depth > 0 || matches!(*word, "#" | "[");
                match *word {
                    "[" => depth += 1,
                    "]" => depth -= 1,
                    _ => {}
                }
                !is_attribute
            });
        words.next() == Some("pub") && words.next() != Some("(")
    }

    /// Returns `true` if the function's own file mentions it without calling it, or contains an
    /// unresolved call with the same name.
    fn is_used_as_value(&self, id: BodyId) -> bool {
        let body = self.body(id);
        let name = body.item.rsplit("::").next().unwrap_or_default();
        let is_open = |body: &crate::body::facts::Body| {
            body.points.iter().any(|point| match &point.kind {
                PointKind::Call(call) => call.dispatch == Dispatch::Unknown && call.name == *name,
                _ => false,
            })
        };

        let text = self.file(body.span.file).text();
        let mut mentions = text
            .match_indices(name)
            .map(|(at, _)| (&text[..at], &text[at + name.len()..]));
        let is_value = |(before, after): (&str, &str)| {
            before.ends_with("::")
                && !after
                    .starts_with(|c: char| c == '(' || c == ':' || c == '_' || c.is_alphanumeric())
        };
        mentions.any(is_value)
            || self
                .bodies
                .iter()
                .filter(|other| other.span.file == body.span.file && !other.is_test)
                .any(is_open)
    }
}

fn param_type(def: &FnDef, index: u32) -> Option<&TypeRef> {
    let at = (index as usize).checked_sub(usize::from(def.self_param.is_some()))?;
    def.params.get(at).map(|param| &param.ty)
}

/// Returns `true` if `text` declares the type `name` so that no other crate can name it.
fn is_private(text: &str, name: &str) -> bool {
    let declares = |word: &str| {
        text.match_indices(&format!("{word} {name}"))
            .find_map(|(at, found)| {
                let goes_on =
                    text[at + found.len()..].starts_with(|c: char| c == '_' || c.is_alphanumeric());
                (!goes_on).then(|| text[..at].trim_end())
            })
    };
    declares("struct")
        .or_else(|| declares("enum"))
        .is_some_and(|before| !before.ends_with("pub"))
}
