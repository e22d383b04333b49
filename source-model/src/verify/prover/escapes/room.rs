//! Decides which types have a guard in them, and which have room for one.

use crate::types::Ty;
use crate::types::index::Shape;
use crate::verify::prover::lowered::Cursor;

/// The maximum number of nested fields through which a type is searched for a guard.
const MAX_FIELDS: u32 = 4;

impl Cursor<'_> {
    /// Returns `true` unless a value of the type is known to have no place for a guard.
    pub(super) fn has_room(self, ty: &Ty) -> bool {
        self.has_part(ty, &|ty| match ty {
            Ty::Outside(_, args) => !args.is_empty(),
            _ => ty.is_unknown() || self.can_own(ty),
        })
    }

    /// Returns `true` if a known part of the type can own a guard.
    pub(super) fn shows_owner(self, ty: &Ty) -> bool {
        self.has_part(ty, &|ty| !matches!(ty, Ty::Param(..)) && self.can_own(ty))
    }

    /// Returns `true` if the type or a part of it, other than that of a library's error, matches.
    fn has_part(self, ty: &Ty, predicate: &dyn Fn(&Ty) -> bool) -> bool {
        predicate(ty)
            || match ty {
                _ if self.is_library_error(ty) => false,
                Ty::Ref(inner) | Ty::Slice(inner) => self.has_part(inner, predicate),
                Ty::Adt(_, parts) | Ty::Outside(_, parts) | Ty::Tuple(parts) => {
                    parts.iter().any(|part| self.has_part(part, predicate))
                }
                _ => false,
            }
    }

    /// Returns `true` if the type, apart from its arguments, is or may own a guard.
    pub(super) fn can_own(self, ty: &Ty) -> bool {
        match ty {
            Ty::Adt(id, _) => self.index().is_guard(ty) || self.index().holds_guard(*id),
            _ => matches!(
                ty,
                Ty::Param(..) | Ty::Dyn(_) | Ty::Future(_) | Ty::Callable(_)
            ),
        }
    }

    /// Returns `true` for a library's error, such as `PoisonError`. The guard in it is ignored.
    fn is_library_error(self, ty: &Ty) -> bool {
        let index = self.index();
        matches!(ty, Ty::Adt(id, _) if index.is_model_type(*id) && index.type_data(*id).path.ends_with("Error"))
    }

    /// Returns the type of a guard that `ty` is, or has among its type arguments.
    pub(super) fn guard_in(self, ty: &Ty) -> Option<Ty> {
        self.guard_within(ty, 0)
    }

    /// Like [`Self::guard_in`], but also looks into the fields of workspace types.
    pub(super) fn stored_guard(self, ty: &Ty) -> Option<Ty> {
        self.guard_within(ty, MAX_FIELDS)
    }

    fn guard_within(self, ty: &Ty, n_fields: u32) -> Option<Ty> {
        let index = self.index();
        let in_fields = || {
            let Ty::Adt(id, args) = ty else { return None };
            let n_fields = n_fields.checked_sub(1).filter(|_| index.holds_guard(*id))?;
            let variants = match &index.type_data(*id).shape {
                Shape::Struct(def) => vec![(None, &def.fields)],
                Shape::Enum(def) => (0..)
                    .map(Some)
                    .zip(def.variants.iter().map(|variant| &variant.fields))
                    .collect(),
            };
            variants.into_iter().find_map(|(variant, fields)| {
                let mut types = fields
                    .iter()
                    .filter_map(|field| index.declared_field(*id, args, &field.name, variant));
                types.find_map(|field| self.guard_within(&field, n_fields))
            })
        };
        match ty {
            _ if index.is_guard(ty) => Some(ty.clone()),
            _ if self.is_library_error(ty) => None,
            Ty::Slice(item) => self.guard_within(item, n_fields),
            Ty::Adt(_, parts) | Ty::Outside(_, parts) | Ty::Tuple(parts) => parts
                .iter()
                .find_map(|part| self.guard_within(part, n_fields))
                .or_else(in_fields),
            _ => None,
        }
    }
}
