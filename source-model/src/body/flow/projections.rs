//! Lowers projections (fields, dereferences and indexing) and borrows.

use crate::base::ids::TypeId;
use crate::base::locks::BodyId;
use crate::body::accessors::dereferenced;
use crate::body::flow::blocks::is_place;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::graph::Place;
use crate::body::flow::implicit::INDEX;
use crate::body::places::{element_of, field_of};
use crate::project::Edition;
use crate::syntax::ir::{Expr, ExprKind, Name, UnaryOp};
use crate::types::Ty;

impl Builder<'_> {
    /// Lowers a field access, dereference or index. If temporary lifetime extension applies to
    /// `a.b`, it also applies to `a`.
    pub(super) fn place_expr(&mut self, expr: &Expr) -> Value {
        match &expr.kind {
            ExprKind::Field { base, name } => {
                if let Some(value) = self.captured_field(base, name) {
                    return value;
                }
                let extend_to = self.extend_to;
                let mut value = self.extended(base, extend_to);
                if extend_to.is_none() && !is_place(base) {
                    value = self.split_guard_tuple(value);
                }
                self.field(value, name)
            }
            ExprKind::Deref(base) => {
                let value = self.extended(base, self.extend_to);
                let ty = self
                    .index
                    .deref_step(&value.ty)
                    .unwrap_or_else(|| value.ty.clone());
                // The content of a `Box` can be moved out.
                let owner = value
                    .owner
                    .filter(|_| self.is_box(&value.ty) && self.owns(&ty));
                // Dereferencing a guard borrows the guarded data, not the variable that owns the
                // guard.
                let borrowed = value
                    .owner
                    .or(value.borrowed)
                    .filter(|_| matches!(value.ty, Ty::Ref(_)) || self.is_box(&value.ty));
                Value {
                    ty,
                    owner,
                    parts: Vec::new(),
                    borrowed,
                    ..value
                }
            }
            ExprKind::Index { base, index } => {
                let value = self.extended(base, self.extend_to);
                let by_range = matches!(index.kind, ExprKind::Range(..));
                let index = self.expr(index);
                match self.run_implicit(INDEX, &[&value, &index], expr.range) {
                    Some(element) => Value {
                        borrowed: value.owner.or(value.borrowed),
                        ..element
                    },
                    None => self.indexed(value, by_range),
                }
            }
            _ => Value::unknown("expression form"),
        }
    }

    /// Lowers `&base`. If temporary lifetime extension applies, `base` lives until the scope
    /// `extend_to` ends.
    pub(super) fn borrow(&mut self, base: &Expr, extend_to: Option<usize>) -> Value {
        self.extendable = extend_to;
        let value = self.extended(base, extend_to);
        self.lend(&value);
        self.lend_flag(base);
        // A reference does not keep track of the elements of a tuple.
        if matches!(value.ty, Ty::Tuple(_)) || value.may_own() && self.has_guard_in_cell(&value.ty)
        {
            self.doubt_borrowed(base, &value);
        }
        let borrowed = value.owner.or(value.borrowed);
        Value {
            ty: Ty::reference(value.ty.clone()),
            borrowed,
            parts: self.borrowed_fields(&value),
            ..value.unowned()
        }
    }

    /// Lowers an expression whose temporary lives until the scope `extend_to` ends, if there is one.
    pub(super) fn extended(&mut self, expr: &Expr, extend_to: Option<usize>) -> Value {
        self.extend_to = extend_to;
        let value = self.expr(expr);
        (self.extend_to, self.extendable) = (None, None);
        match extend_to {
            Some(scope) if !extends_itself(expr) => self.lift(value, scope),
            _ => value,
        }
    }

    pub(crate) fn field(&mut self, base: Value, name: &Name) -> Value {
        let part = base.part(name).cloned();
        if let Some(part) = &part
            && matches!(base.ty, Ty::Tuple(_))
            && (part.place != Place::default() || base.place == Place::default())
        {
            return part.clone();
        }

        if let Ty::Unknown(cause) = base.ty.peeled() {
            // The loser of a race is the second of a pair.
            let loser = base.loser.filter(|_| name == "1");
            return Value {
                within: loser.map(|loser| loser.work).unwrap_or_default(),
                ..Value::of(Ty::Unknown(cause))
            };
        }
        let Some((ty, owner)) = self.index.field(&base.ty, name) else {
            return Value::unknown(
                self.index
                    .undeclared_in(&self.pointee(&base.ty, None), "field of an outside type"),
            );
        };

        let at = dereferenced(self.index, &base.ty, base.place.clone(), 0, |at| {
            at.head() == owner
        });
        let place = self.field_place(&at, owner, name);
        let has_field = |holder: &Ty| holder.head() == owner;
        let can_own = self.owns(&ty) && self.may_be_in_part(&ty, &base.ty, has_field);
        let borrowed = base.borrowed.filter(|_| can_own);
        if can_own {
            self.state_mut()
                .with_fields
                .extend(base.owner.into_iter().chain(borrowed));
        }

        if let Some(part) = part {
            return Value {
                owner: part.owner,
                parts: part.parts,
                borrowed,
                ..Value::of(ty).at(place)
            };
        }
        let owner = base.owner.filter(|_| can_own);
        Value {
            owner,
            borrowed,
            ..Value::of(ty).at(place)
        }
    }

    pub(crate) fn field_place(&self, base: &Place, owner: Option<TypeId>, name: &Name) -> Place {
        field_of(self.index, base, owner, name)
    }

    /// Returns the field `base.name`, if `base` is declared outside the current closure. Since
    /// edition 2021, a closure captures only that field.
    fn captured_field(&mut self, base: &Expr, name: &Name) -> Option<Value> {
        if self.edition < Edition::E2021 {
            return None;
        }
        let (body, whole) = self.uncaptured(base)?;
        self.note_borrow(body, &whole.ty);
        let value = self.field(whole, name);
        Some(self.view(body, value))
    }

    fn uncaptured(&mut self, expr: &Expr) -> Option<(BodyId, Value)> {
        match &expr.kind {
            ExprKind::Path(path) if path.ident().is_some() => {
                let local = self.peek(&path.segments[0].name)?;
                (local.body != self.state().id).then_some((local.body, local.value))
            }
            ExprKind::Field { base, name } => {
                let (body, whole) = self.uncaptured(base)?;
                Some((body, self.field(whole, name)))
            }
            _ => None,
        }
    }

    fn indexed(&mut self, base: Value, by_range: bool) -> Value {
        let element = self.index.element(&base.ty);
        let has_elements =
            |holder: &Ty| !matches!(holder, Ty::Adt(id, _) if !self.index.is_model_type(*id));
        let is_part = self.may_be_in_part(&element, &base.ty, has_elements);
        let borrowed = base.owner.or(base.borrowed).filter(|_| is_part);
        if by_range {
            return Value {
                borrowed,
                ..base.unowned()
            };
        }
        Value {
            borrowed,
            ..Value::of(element).at(element_of(&base.place))
        }
    }
}

/// Returns `true` for a place or call, whose lowering creates any temporary in the extended scope.
/// The finished value of every other expression has to be moved there.
fn extends_itself(expr: &Expr) -> bool {
    use ExprKind as E;
    matches!(
        expr.kind,
        E::Path(_)
            | E::Field { .. }
            | E::Deref(_)
            | E::Index { .. }
            | E::Call { .. }
            | E::MethodCall { .. }
            | E::Await(_)
            | E::Try(_)
            | E::Unary {
                op: UnaryOp::Display | UnaryOp::Debug,
                ..
            }
    )
}
