//! Adds patterns to the arena, and brings their variables into scope.

use super::BodyBuilder;
use crate::base::span::TextRange;
use crate::body::typed::{Detail, ExprId, NodeKind};
use crate::syntax::ir::{Literal, Name, Pat};
use crate::syntax::lower::literals::hash;

impl BodyBuilder<'_> {
    pub(super) fn binding(&mut self, name: Name, range: TextRange, sub: Option<&Pat>) -> ExprId {
        let id = self.patterns(NodeKind::Binding, name.as_written(), range, sub);
        self.variables.push((name, id));
        id
    }

    /// Adds a node whose children are patterns.
    fn patterns<'p>(
        &mut self,
        kind: NodeKind,
        name: Name,
        range: TextRange,
        parts: impl IntoIterator<Item = &'p Pat>,
    ) -> ExprId {
        self.node(kind, name, range, |tree| {
            for part in parts {
                tree.pattern(part, range);
            }
        })
    }

    /// Adds a pattern. Only bindings have a range of their own, so the others get `around`.
    pub(super) fn pattern(&mut self, pat: &Pat, around: TextRange) -> ExprId {
        let (kind, nameless) = (NodeKind::Pattern, Name::default());
        let id = match pat {
            Pat::Ref(inner) | Pat::Typed(inner, _) => self.pattern(inner, around),
            Pat::Bind { name, .. } if name.starts_with(char::is_uppercase) => {
                let id = self.patterns(kind, *name, around, []);
                return self.with_segments(id, [*name], false);
            }
            Pat::Bind {
                name, sub, range, ..
            } => self.binding(*name, *range, sub.as_deref()),
            Pat::Wild | Pat::Rest => self.patterns(NodeKind::Wildcard, nameless, around, []),
            Pat::Literal(_) => self.patterns(NodeKind::Literal, nameless, around, []),
            Pat::Path(path) => self.patterns(kind, path.name(), around, []),
            Pat::Tuple(parts) | Pat::Slice(parts) => self.patterns(kind, nameless, around, parts),
            Pat::Or(parts) => self.patterns(kind, "|".into(), around, parts),
            Pat::TupleStruct { path, elems } => self.patterns(kind, path.name(), around, elems),
            Pat::Struct { path, fields } => self.patterns(
                kind,
                path.name(),
                around,
                fields.iter().map(|(_, part)| part),
            ),
        };
        self.data(id).rest ^= match pat {
            Pat::Struct { fields, .. } => fields.iter().fold(0, |all, (name, _)| hash((all, name))),
            _ => u32::from(matches!(pat, Pat::Rest)),
        };
        match pat {
            Pat::Bind {
                by_ref, mutable, ..
            } => self.detailed(
                id,
                Detail::Binding {
                    is_ref: *by_ref,
                    is_mutable: *mutable,
                },
            ),
            Pat::Literal(hash) => self.detailed(id, Detail::Literal(Literal::Scalar(*hash))),
            Pat::Slice(_) => self.detailed(id, Detail::Slice),
            Pat::Path(path) | Pat::TupleStruct { path, .. } | Pat::Struct { path, .. } => {
                self.with_path(id, path)
            }
            _ => id,
        }
    }
}
