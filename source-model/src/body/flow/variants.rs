//! Enum variants that cannot contain a guard. On a path where a pattern shows such a variant, the
//! value holds no guard.

use crate::base::ids::{TypeId, position};
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::graph::{Op, SlotId};
use crate::syntax::ir::Pat;
use crate::syntax::walk::fields_within;
use crate::types::Ty;
use crate::types::index::Shape;

impl Builder<'_> {
    /// Records that `value` owns nothing on the path where `pat` matched. Only applies if the
    /// matched variants cannot own a guard or other tracked value.
    pub(super) fn empty_if_matched(&mut self, pat: &Pat, value: &Value) {
        self.empty_if(value, |builder, ty| builder.matches_only_empty(pat, ty));
    }

    /// Records that `value` owns nothing on the path where none of `pats` matched. Only applies if
    /// the remaining variants cannot own a guard or other tracked value.
    pub(super) fn empty_if_unmatched(&mut self, pats: &[&Pat], value: &Value) {
        self.empty_if(value, |builder, ty| builder.cover_all_owning(pats, ty));
    }

    fn empty_if(&mut self, value: &Value, is_empty: impl Fn(&Self, &Ty) -> bool) {
        // An empty field says nothing about the other fields that are tracked under the same owner.
        let is_whole = |slot: &SlotId| !self.state().with_fields.contains(slot);
        let Some(slot) = value.owner.or(value.borrowed).filter(is_whole) else {
            return;
        };
        let ty = value.ty.peeled();
        if self.owns_at(ty, 0) && is_empty(self, ty) {
            self.op(Op::Empty { slot });
        }
    }

    /// Returns `true` if no value that matches the pattern can own a guard or other tracked value.
    fn matches_only_empty(&self, pat: &Pat, ty: &Ty) -> bool {
        match pat {
            Pat::Or(cases) => cases.iter().all(|case| self.matches_only_empty(case, ty)),
            Pat::Ref(inner)
            | Pat::Bind {
                sub: Some(inner), ..
            } => self.matches_only_empty(inner, ty),
            _ => self.variant_of(pat, ty).is_some_and(|(id, variant)| {
                let within = fields_within(pat);
                self.fields_of(id, Some(variant), ty)
                    .iter()
                    .all(|(name, ty)| {
                        self.is_plain_data(ty)
                            || within
                                .iter()
                                .any(|(of, pat)| of == name && self.matches_only_empty(pat, ty))
                    })
            }),
        }
    }

    /// Returns `true` if the patterns cover every variant that can own a guard or other tracked
    /// value.
    fn cover_all_owning(&self, pats: &[&Pat], ty: &Ty) -> bool {
        let Some((id, n_variants)) = self.plain_enum(ty) else {
            return false;
        };
        (0..position(n_variants)).all(|variant| {
            pats.iter().any(|pat| self.takes_variant(pat, ty, variant))
                || self
                    .fields_of(id, Some(variant), ty)
                    .iter()
                    .all(|(_, ty)| self.is_plain_data(ty))
        })
    }

    fn takes_variant(&self, pat: &Pat, ty: &Ty, variant: u32) -> bool {
        match pat {
            Pat::Or(cases) => cases
                .iter()
                .any(|case| self.takes_variant(case, ty, variant)),
            _ => {
                let is_whole = || {
                    fields_within(pat)
                        .iter()
                        .all(|(_, pat)| !self.is_refutable(pat))
                };
                self.variant_of(pat, ty)
                    .is_some_and(|(_, matched)| matched == variant)
                    && is_whole()
            }
        }
    }

    fn is_plain_data(&self, ty: &Ty) -> bool {
        !self.index.may_hold_guard(ty) && !self.owns(ty)
    }

    /// Returns the id and variant count of an enum that is not a guard itself and has no `Drop`
    /// implementation.
    fn plain_enum(&self, ty: &Ty) -> Option<(TypeId, usize)> {
        let Ty::Adt(id, _) = ty else { return None };
        let Shape::Enum(def) = &self.index.type_data(*id).shape else {
            return None;
        };
        let has_drop = self
            .index
            .drops
            .of_type(self.index, ty)
            .into_iter()
            .any(|glue| self.is_own(glue, ty));
        (!self.is_bare_guard(ty) && !has_drop).then_some((*id, def.variants.len()))
    }

    /// Returns the variant of `ty` that a pattern names.
    fn variant_of(&self, pat: &Pat, ty: &Ty) -> Option<(TypeId, u32)> {
        let (own, _) = self.plain_enum(ty)?;
        let (id, variant) = match pat {
            Pat::Path(path) | Pat::TupleStruct { path, .. } | Pat::Struct { path, .. } => {
                self.shape_of(path, ty)?
            }
            Pat::Bind {
                name, sub: None, ..
            } => return self.resolve_variant(&[*name]).filter(|(id, _)| *id == own),
            _ => return None,
        };

        variant.filter(|_| id == own).map(|variant| (id, variant))
    }
}
