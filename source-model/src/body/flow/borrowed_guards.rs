//! Finds the guards that a callee stores or releases through a `&mut`, as in `self.guard.take()`.

use std::cell::RefCell;

use rustc_hash::FxHashMap;

use crate::base::ids::position;
use crate::base::span::Span;
use crate::body::accessors::read_any_body;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::exprs::merged;
use crate::body::flow::graph::{Op, RawCall, Resource, SlotId};
use crate::syntax::ir::{Expr, ExprKind, Name, Pat, Pointer, TypeRef};
use crate::syntax::walk::{in_block, parts};
use crate::types::Ty;
use crate::types::index::{Def, FnData};
use crate::types::methods::MethodMatch;
use crate::types::resolve::Namespace;

/// The number of calls through which a reference is followed. A deeper one may release the guard.
const MAX_CALLS: u32 = 3;

/// Whether a function empties what a parameter refers to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Release {
    Never,
    Maybe,
    Always,
}

/// The known releases, by function, parameter and depth of the call.
pub(crate) type Releases = RefCell<FxHashMap<(Span, usize, u32), Release>>;

/// A parameter that refers to an owner of guards.
struct Borrowed<'a> {
    function: &'a FnData,
    name: Name,
    ty: &'a Ty,
    n_calls: u32,
}

impl RawCall {
    /// Returns the operations that take over what the call stores through these arguments.
    pub(super) fn stores(&self, filled: &[(u32, SlotId)]) -> Vec<Op> {
        let store = |&(argument, slot): &(u32, SlotId)| Op::Stored {
            call: Box::new(self.clone()),
            argument,
            slot,
        };
        filled.iter().map(store).collect()
    }
}

impl Builder<'_> {
    /// Returns the slot for the guards that the function stores through its parameter `at`.
    pub(super) fn borrowed_param(
        &mut self,
        data: &FnData,
        at: u32,
        name: Name,
        ty: &Ty,
    ) -> Option<SlotId> {
        if !self.may_store(data, at as usize, ty) {
            return None;
        }
        let slot = self.undropped_slot(Some(name));
        self.state_mut().borrowed_params.push((at, slot));
        // The caller's guards are held until they are taken out, which a plain field never is.
        if !self.surely_owns(ty.peeled()) {
            let resource = self.new_resource(Resource::Given { param: at });
            self.op(Op::Make { resource, slot });
        }
        Some(slot)
    }

    /// Prepares the variable in `&mut variable` for the guards that the callee may store in it.
    pub(super) fn prepare_to_fill(&mut self, arg: &Expr, value: &mut Value, declared: &Ty) {
        if let ExprKind::Ref(variable) = &arg.kind
            && self.can_be_emptied(declared.peeled())
            && !self.is_proving()
        {
            value.borrowed = value.borrowed.or_else(|| self.slot_to_fill(variable));
            self.refine_variable(value, declared);
            value.ty = merged(value.ty.clone(), declared.clone());
        }
    }

    /// Returns the arguments through which a function may store guards, each with the slot for those.
    pub(super) fn filled_by(&self, data: &FnData, values: &[Value]) -> Vec<(u32, SlotId)> {
        let store = |(at, value): (usize, &Value)| {
            let mut fields = value.parts.iter().filter(|(name, _)| *name != "..");
            // The callee's fields are not told apart.
            let slot = match (fields.next(), fields.next()) {
                (None, _) => value.borrowed?,
                (Some((_, only)), None) => only.borrowed?,
                _ => return None,
            };
            self.may_store(data, at, &value.ty)
                .then(|| (position(at), slot))
        };
        values.iter().enumerate().filter_map(store).collect()
    }

    fn may_store(&self, data: &FnData, at: usize, ty: &Ty) -> bool {
        let def = &data.def;
        let is_mutable = match at.checked_sub(usize::from(def.self_param.is_some())) {
            Some(at) => def
                .params
                .get(at)
                .is_some_and(|param| matches!(param.ty, TypeRef::Ref(_, Pointer::Mutable))),
            None => def
                .self_param
                .as_ref()
                .is_some_and(|param| param.by_ref && param.mutable),
        };
        is_mutable && !data.is_model && !self.is_proving() && self.can_be_emptied(ty.peeled())
    }

    /// Releases the guards that a workspace function takes out of its borrowed arguments. A proof
    /// keeps them. Returns those that are held until the callee releases them, by argument.
    pub(super) fn release_borrowed_guards(
        &mut self,
        data: &FnData,
        values: &[Value],
    ) -> Vec<(u32, SlotId)> {
        let mut taken = Vec::new();
        if data.is_model || self.is_proving() {
            return taken;
        }
        for (at, value) in values.iter().enumerate() {
            let parts = value
                .parts
                .iter()
                .map(|(_, part)| part)
                .filter(|part| self.can_be_emptied(&part.ty));
            let mut slots = Vec::from_iter(parts.filter_map(|part| part.borrowed));
            // The callee's fields are not told apart.
            let at_most = if slots.len() > 1
                || slots.is_empty()
                    && value.borrowed.is_some()
                    && self.surely_owns(value.ty.peeled())
            {
                Release::Maybe
            } else {
                Release::Always
            };
            if slots.is_empty() {
                slots.extend(value.borrowed);
            }
            for slot in slots {
                match self.release_by(data, at, value.ty.peeled(), 0).min(at_most) {
                    Release::Never => break,
                    // Stored guards are given up at the first call that may release them.
                    Release::Maybe
                        if self
                            .state()
                            .borrowed_params
                            .iter()
                            .any(|(_, own)| *own == slot) =>
                    {
                        self.op(Op::Empty { slot })
                    }
                    Release::Maybe => {
                        self.op(Op::Doubt { slot });
                        self.op(Op::Refute { slot });
                    }
                    Release::Always if self.sees_release(data, at) => {
                        let to = self.new_temporary();
                        self.op(Op::Share {
                            from: slot,
                            to,
                            position: None,
                        });
                        self.op(Op::Empty { slot });
                        taken.push((position(at), to));
                    }
                    Release::Always => self.op(Op::Empty { slot }),
                }
                self.state_mut().changed.push(slot);
            }
        }
        taken
    }

    /// Returns `true` if a function's summary shows where it releases a parameter's guards.
    fn sees_release(&self, data: &FnData, at: usize) -> bool {
        let scope = self.index.fn_scope(data, None);
        let declared = match at.checked_sub(usize::from(data.def.self_param.is_some())) {
            Some(at) => data
                .def
                .params
                .get(at)
                .map(|param| self.index.lower(&param.ty, &scope)),
            None => scope.self_ty,
        };
        !data.is_async
            && declared
                .is_some_and(|ty| self.may_store(data, at, &ty) && !self.surely_owns(ty.peeled()))
    }

    /// Makes the guards in a borrowed value uncertain, if the borrower could take them out.
    pub(super) fn doubt_borrowed(&mut self, written: &Expr, value: &Value) {
        if !value.may_own() || self.is_proving() || self.surely_owns(&value.ty) {
            return;
        }
        let mut bases = std::iter::successors(Some(written), |place| match &place.kind {
            ExprKind::Field { base, .. } | ExprKind::Index { base, .. } | ExprKind::Deref(base) => {
                Some(base)
            }
            _ => None,
        });
        let is_mutable = bases
            .find_map(Expr::ident)
            .and_then(|name| self.peek(&name))
            .is_some_and(|local| local.is_mutable);
        if is_mutable && self.may_lose_guard(&value.ty) || self.has_guard_in_cell(&value.ty) {
            value
                .slots()
                .into_iter()
                .for_each(|slot| self.op(Op::Doubt { slot }));
        }
    }

    /// Makes the guards behind a reference uncertain, where the reference is not followed further.
    pub(super) fn doubt_passed_reference(&mut self, reference: &Value) {
        if let (Some(slot), Ty::Ref(owner)) = (reference.borrowed, &reference.ty)
            && self.may_lose_guard(owner)
            && !self.surely_owns(owner)
            && !self.is_proving()
        {
            self.op(Op::Doubt { slot });
        }
    }

    /// Returns `true` if a method may take guards out of its receiver unseen.
    pub(super) fn may_release_unseen(&self, found: &MethodMatch, receiver: &Value) -> bool {
        let data = self.index.fn_data(found.function);
        let is_mutable = data
            .def
            .self_param
            .as_ref()
            .is_some_and(|param| param.mutable);
        // A model's method hands out the elements, which matters if they are more than guards.
        let is_unseen = if data.is_model {
            !data.model.put
                && !data.model.take
                && self.can_be_emptied(&self.index.iterated(&receiver.ty))
        } else {
            found.through_trait.is_some()
        };
        is_mutable && is_unseen || self.has_guard_in_cell(&receiver.ty)
    }

    fn may_lose_guard(&self, ty: &Ty) -> bool {
        self.can_be_emptied(ty) || self.is_box(ty) && matches!(ty.arg(0), Ty::Dyn(_))
    }

    pub(super) fn has_guard_in_cell(&self, ty: &Ty) -> bool {
        let is_cell = |ty: &Ty| {
            ty.head()
                .is_some_and(|id| self.index.type_data(id).path == "std::cell::Cell")
                || self.contains_cell(ty)
        };
        self.can_be_emptied(ty)
            && self
                .index
                .derefs(ty)
                .take_while(|at| !self.is_bare_guard(at))
                .any(|at| is_cell(&at))
    }

    /// Returns the fields that a reference to a struct lends, if they own guards separately.
    pub(super) fn borrowed_fields(&self, value: &Value) -> Vec<(Name, Value)> {
        let fields = value.parts.iter().filter(|(_, part)| {
            !self.is_proving()
                && value.ty.peeled().head().is_some()
                && self.can_be_emptied(&part.ty)
        });
        fields
            .map(|(name, part)| {
                (
                    *name,
                    Value {
                        borrowed: part.owner.or(part.borrowed),
                        ..part.clone().unowned()
                    },
                )
            })
            .collect()
    }

    /// Returns what a function does to the guards in its argument `at`, which refers to a `ty`.
    fn release_by(&self, function: &FnData, at: usize, ty: &Ty, n_calls: u32) -> Release {
        let model = function.model;
        if !self.can_be_emptied(ty) {
            return Release::Never;
        }
        if model.clear || model.take && !model.element {
            return Release::Always;
        }
        if model.take || model.replaces || n_calls > MAX_CALLS {
            return Release::Maybe;
        }

        let def = &function.def;
        let name = match at
            .checked_sub(usize::from(def.self_param.is_some()))
            .and_then(|at| def.params.get(at))
            .map(|param| &param.pat)
        {
            Some(Pat::Bind { name, .. }) => *name,
            None if def.self_param.as_ref().is_some_and(|param| param.mutable) => Name::new("self"),
            _ => return Release::Never,
        };
        let borrowed = Borrowed {
            function,
            name,
            ty,
            n_calls,
        };
        let key = (function.span, at, n_calls);
        if let Some(known) = self.releases.borrow().get(&key) {
            return *known;
        }
        let body = read_any_body(self.index, function);
        let code = body.iter().flat_map(in_block);
        // A reference that a `let` binds, or that is returned, is not followed.
        let release = code
            .map(|expr| match self.borrowed_part(expr, &borrowed) {
                Some(_) => Release::Maybe,
                None => self.release_in(expr, &borrowed),
            })
            .fold(Release::Never, Release::max);
        self.releases.borrow_mut().insert(key, release);
        release
    }

    fn release_in(&self, expr: &Expr, borrowed: &Borrowed<'_>) -> Release {
        let n_certain = match expr.kind {
            ExprKind::If { .. }
            | ExprKind::Match { .. }
            | ExprKind::While { .. }
            | ExprKind::For { .. }
            | ExprKind::Binary { .. } => 1,
            ExprKind::Closure(_) | ExprKind::Async { .. } => 0,
            _ => usize::MAX,
        };
        let inner = parts(expr).into_iter().enumerate().map(|(at, part)| {
            let release = self.release_in(part, borrowed);
            if at < n_certain {
                release
            } else {
                release.min(Release::Maybe)
            }
        });
        inner
            .chain(self.release_at(expr, borrowed))
            .fold(Release::Never, Release::max)
    }

    /// Returns the effect of an assignment or call, without that of its operands.
    fn release_at(&self, expr: &Expr, borrowed: &Borrowed<'_>) -> Option<Release> {
        let index = self.index;
        let (function, at, ty) = match &expr.kind {
            ExprKind::Assign { left, right } => {
                self.borrowed_part(left, borrowed)?;
                // Anything but a path such as `None` may contain a new guard.
                return Some(if right.path().is_some() {
                    Release::Always
                } else {
                    Release::Maybe
                });
            }
            ExprKind::MethodCall {
                receiver, method, ..
            } => {
                let ty = self.borrowed_part(receiver, borrowed)?;
                (
                    index
                        .method(&ty, method)
                        .filter(|found| found.n_derefs == 0)?
                        .function,
                    0,
                    ty,
                )
            }
            ExprKind::Call { callee, args } => {
                let (at, ty) = args
                    .iter()
                    .enumerate()
                    .find_map(|(at, arg)| Some((at, self.borrowed_part(arg, borrowed)?)))?;
                let Def::Fn(function) = index
                    .resolve_path(borrowed.function.module, callee.path()?, Namespace::Values)?
                    .def
                else {
                    return None;
                };
                (function, at, ty)
            }
            _ => return None,
        };
        Some(self.release_by(index.fn_data(function), at, &ty, borrowed.n_calls + 1))
    }

    /// Returns the type of `expr`, if it is the parameter or a field of it that can be emptied.
    fn borrowed_part(&self, expr: &Expr, borrowed: &Borrowed<'_>) -> Option<Ty> {
        let ty = match &expr.kind {
            ExprKind::Ref(base) => self.borrowed_part(base, borrowed)?,
            ExprKind::Deref(base) if base.ident().is_some() => {
                self.borrowed_part(base, borrowed)?
            }
            ExprKind::Field { base, name } => {
                self.index
                    .field(&self.borrowed_part(base, borrowed)?, name)?
                    .0
            }
            _ if expr.ident() == Some(borrowed.name) => borrowed.ty.clone(),
            _ => return None,
        };
        self.can_be_emptied(&ty).then_some(ty)
    }

    pub(super) fn can_be_emptied(&self, ty: &Ty) -> bool {
        self.carries_guard(ty) && !self.is_bare_guard(ty)
    }
}
