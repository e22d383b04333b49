//! Over-approximates lock identity: two locks may be the same unless their declarations or types
//! show that they differ.

use crate::base::locks::{Acquisition, LockClass};
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::verify::prover::Prover;
use crate::verify::prover::effects::Escaped;
use crate::verify::prover::lowered::first_segment;
use crate::verify::prover::values::contains;

/// The lock that a reachability query is about, with its type.
pub(super) struct Lock<'a> {
    prover: &'a Prover<'a>,
    pub(super) acquisition: &'a Acquisition,
    ty: Ty,
}

impl Prover<'_> {
    /// Returns the type of the lock at the site of `acquisition`.
    fn lock_type(&self, acquisition: &Acquisition) -> Ty {
        let found = self
            .acquired_in
            .get(&acquisition.span)
            .and_then(|function| {
                let lowered = self.lowered(*function);
                let all = lowered
                    .typed
                    .evaluated()
                    .filter_map(|expr| expr.inferred().acquires.as_ref());
                let mut here = all.filter(|(other, _)| {
                    (other.span, other.in_macro) == (acquisition.span, acquisition.in_macro)
                });
                here.next().map(|(_, ty)| ty.clone())
            });
        found.unwrap_or(Ty::Unknown("lock"))
    }

    /// Returns `true` if the acquired lock is a parameter whose type the callers choose.
    pub(super) fn is_generic(&self, acquisition: &Acquisition) -> bool {
        let is_whole = acquisition
            .lock
            .path
            .as_ref()
            .is_some_and(|path| path.projections.is_empty());
        matches!(acquisition.lock.class, LockClass::Param { .. })
            && is_whole
            && contains(&self.lock_type(acquisition), &|ty| {
                matches!(ty, Ty::Param(..))
            })
    }
}

impl<'a> Lock<'a> {
    pub(super) fn of(prover: &'a Prover<'a>, acquisition: &'a Acquisition) -> Lock<'a> {
        Lock {
            prover,
            acquisition,
            ty: prover.lock_type(acquisition),
        }
    }

    pub(super) fn may_be(&self, other: &Acquisition) -> bool {
        let own = self.acquisition;
        other.lock.class == own.lock.class
            || (other.family == own.family
                && self.may_be_at(Some(&other.lock.class), &self.prover.lock_type(other)))
    }

    /// Returns `true` if `other` may be this lock, for another reason than that a type is unknown.
    pub(super) fn is_like(&self, other: &Acquisition) -> bool {
        let own = self.acquisition;
        other.lock.class == own.lock.class
            || (own.guarded.is_some() && other.guarded == own.guarded && self.may_be(other))
    }

    /// Returns `true` if a value with the given class and type may be this lock.
    pub(super) fn may_be_at(&self, class: Option<&LockClass>, ty: &Ty) -> bool {
        let (workspace, own) = (self.prover.workspace, &self.acquisition.lock.class);
        let is_static = |class: &LockClass| matches!(class, LockClass::Static(_));
        let are_two = class.is_some_and(|other| {
            // A static may hold a clone of the pointer in a field.
            let is_shared = |one: &LockClass, other: &LockClass| {
                is_static(one) && workspace.is_pointed_to(other)
            };
            // The element of `[&self.lock]` is named after that lock.
            let is_element = |one: &LockClass, other: &LockClass| matches!(one, LockClass::Element(of) if **of == *other);
            !is_element(own, other)
                && !is_element(other, own)
                && workspace.declares_lock(own)
                && workspace.declares_lock(other)
                && !is_shared(own, other)
                && !is_shared(other, own)
        });
        let may_fit = || may_be_equal(&self.ty, ty) && self.may_coerce(ty);
        class == Some(own) || (!are_two && *ty != Ty::Never && may_fit())
    }

    /// Returns `false` if one of two locks guards a trait object of the workspace, and the other a
    /// workspace type that does not implement its trait.
    fn may_coerce(&self, ty: &Ty) -> bool {
        let index = self.prover.index;
        let (Some(own), Some(other)) = (self.ty.args().first(), ty.args().first()) else {
            return true;
        };
        let ((Ty::Dyn(bounds), Ty::Adt(id, _)) | (Ty::Adt(id, _), Ty::Dyn(bounds))) = (own, other)
        else {
            return true;
        };
        let traits = bounds.iter().filter_map(|bound| bound.of_trait);
        traits
            .filter(|of_trait| index.is_own_trait(*of_trait))
            .all(|of_trait| {
                let mut impls = index.impls_of_trait(of_trait);
                impls.any(|data| data.self_type.is_none_or(|ty| ty == *id))
            })
    }

    /// Returns `true` if the method `name` acquires locks of this lock's type.
    pub(super) fn has_operation(&self, name: Name) -> bool {
        let index = self.prover.index;
        let acquires = |function| index.fn_data(function).model.acquire.is_some();
        // Unread text asks about each of its words, and few name any acquisition.
        name == self.acquisition.operation
            || (self.prover.named(name).any(acquires)
                && index
                    .method(&self.ty, &name)
                    .is_some_and(|found| acquires(found.function)))
    }

    pub(super) fn may_have(&self, guard: &Escaped) -> bool {
        match guard {
            Escaped::Of(acquisition) => self.may_be(acquisition),
            Escaped::Typed(ty) => {
                let path = self.prover.index.show(ty);
                let is_mapped = path.contains("Mapped") || path.contains("Iter");
                first_segment(&path) == first_segment(&self.acquisition.lock_type)
                    && (is_mapped || all_may_be_equal(ty.args(), self.ty.args()))
            }
        }
    }
}

/// Returns `true` unless the two types are known to differ.
pub(crate) fn may_be_equal(one: &Ty, other: &Ty) -> bool {
    match (one, other) {
        (Ty::Unknown(_) | Ty::Param(..) | Ty::Dyn(_), _)
        | (_, Ty::Unknown(_) | Ty::Param(..) | Ty::Dyn(_)) => true,
        (Ty::Adt(a, these), Ty::Adt(b, those)) => a == b && all_may_be_equal(these, those),
        (Ty::Tuple(these), Ty::Tuple(those)) => {
            these.len() == those.len() && all_may_be_equal(these, those)
        }
        (Ty::Outside(a, _), Ty::Outside(b, _)) => a.rsplit("::").next() == b.rsplit("::").next(),
        (Ty::Ref(a), Ty::Ref(b)) | (Ty::Slice(a), Ty::Slice(b)) => may_be_equal(a, b),
        _ => std::mem::discriminant(one) == std::mem::discriminant(other),
    }
}

fn all_may_be_equal(these: &[Ty], those: &[Ty]) -> bool {
    these
        .iter()
        .zip(those)
        .all(|(one, other)| may_be_equal(one, other))
}
