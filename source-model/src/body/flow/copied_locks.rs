//! Finds the locks that are new because a value is copied: by the use of a `const`, or on write.

use crate::body::flow::build::{Builder, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::graph::Place;
use crate::syntax::ir::{ExprKind, Pointer, TypeRef};
use crate::types::Ty;

/// The depth of fields that is searched for locks. A deeper field may point to one.
const MAX_DEPTH: u32 = 4;

/// The ways in which a type has locks.
#[derive(Clone, Copy, Default)]
struct Storage {
    has_inline: bool,
    /// `true` if a field may point to a lock, which a copy then shares.
    has_pointer: bool,
}

impl Builder<'_> {
    /// Returns the place of a copy of the value at `original`.
    pub(super) fn place_of_copy(&mut self, ty: &Ty, original: Place) -> Place {
        match self.storage(ty, 0) {
            Storage {
                has_inline: false, ..
            } => original,
            Storage {
                has_pointer: true, ..
            } => Place {
                path: None,
                ..original
            },
            _ => self.new_object("copy()"),
        }
    }

    /// Returns the place of a call's result. A library function that turns `&mut Arc<T>` or
    /// `&mut Rc<T>` into `&mut T` gives the pointer a copy of its own, if the target is shared.
    pub(super) fn unshared(
        &mut self,
        site: &CallSite<'_>,
        values: &[Value],
        place: Place,
    ) -> Place {
        let data = self.index.fn_data(site.function);
        let ([param], [pointer], [arg]) = (&data.def.params[..], values, site.args) else {
            return place;
        };
        let is_mutable = |ty: &TypeRef| matches!(ty, TypeRef::Ref(_, Pointer::Mutable));
        if !(data.model.same && is_mutable(&param.ty) && is_mutable(&data.def.ret)) {
            return place;
        }
        let pointer = pointer.ty.peeled();
        if !pointer
            .head()
            .is_some_and(|id| self.index.well_known.shares(id))
        {
            return place;
        }

        let path = self.place_of_copy(&pointer.arg(0), place.clone()).path;
        // The call may be in a branch, or copy nothing.
        if self.is_proving() {
            return place;
        }
        if let ExprKind::Ref(variable) = &arg.kind
            && let Some(name) = variable.ident()
            && let Some(local) = self
                .env
                .iter_mut()
                .rev()
                .find_map(|scope| scope.get_mut(&name))
        {
            local.value.place.path.clone_from(&path);
        }
        Place { path, ..place }
    }

    fn storage(&self, ty: &Ty, depth: u32) -> Storage {
        let parts = match ty {
            _ if self.index.is_lock(ty) => {
                let inner = self.storage(&ty.arg(0), depth + 1);
                return Storage {
                    has_inline: true,
                    ..inner
                };
            }
            Ty::Scalar | Ty::Str | Ty::Never => Vec::new(),
            Ty::Slice(element) => vec![Ty::clone(element)],
            Ty::Tuple(parts) => parts.to_vec(),
            Ty::Adt(id, _) if depth < MAX_DEPTH && !self.index.is_model_type(*id) => {
                let fields = self.fields_of(*id, None, ty).into_iter();
                fields.map(|(_, field)| field).collect()
            }
            _ => {
                return Storage {
                    has_inline: false,
                    has_pointer: self.holds_lock(ty) || self.may_point_to_object(ty),
                };
            }
        };
        let all = parts.iter().map(|part| self.storage(part, depth + 1));
        all.fold(Storage::default(), |all, part| Storage {
            has_inline: all.has_inline || part.has_inline,
            has_pointer: all.has_pointer || part.has_pointer,
        })
    }
}
