//! Lowers expressions other than paths, calls and control flow.

use crate::base::ids::TypeId;
use crate::base::span::TextRange;
use crate::body::flow::blocks::is_place;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::graph::{Op, Place, RESULT};
use crate::body::flow::implicit::{binary_methods, unary_method};
use crate::syntax::ir::{BinaryOp, Expr, ExprKind, Literal, Name, PathRef, TypeRef, UnaryOp};
use crate::types::Ty;
use crate::types::index::Shape;

use std::sync::Arc;

impl Builder<'_> {
    /// Lowers an expression according to its kind. Only `expr` calls this.
    pub(super) fn expr_by_kind(&mut self, expr: &Expr) -> Value {
        let awaiting = std::mem::take(&mut self.awaiting);
        let extend_to = self.extend_to.take();
        let extendable = self.extendable.take();
        match &expr.kind {
            ExprKind::MethodCall {
                receiver,
                method,
                call_range,
                turbofish,
                args,
            } => self.method_call(
                receiver,
                method,
                *call_range,
                turbofish,
                args,
                awaiting,
                extend_to,
            ),
            ExprKind::Call { callee, args } => {
                self.extendable = extendable;
                self.call(expr.range, callee, args, awaiting, extend_to)
            }
            ExprKind::Await(base) => self.await_expr(expr, base, extend_to),
            ExprKind::Try(base) => self.try_expr(base, extend_to),
            ExprKind::Field { .. } | ExprKind::Deref(_) | ExprKind::Index { .. } => {
                self.extend_to = extend_to;
                self.place_expr(expr)
            }
            // In `let x = &temp();`, the borrowed temporary lives until the end of the enclosing
            // block.
            ExprKind::Ref(base) => self.borrow(base, extendable.or(extend_to)),
            ExprKind::Tuple(_)
            | ExprKind::Array(_)
            | ExprKind::Struct { .. }
            | ExprKind::Range(..)
            | ExprKind::Cast { .. } => {
                // The aggregate is dropped before the temporaries of its operands.
                let value = self.aggregate(expr, extendable);
                self.lift(value, self.state().scopes.len() - 1)
            }
            ExprKind::Block { label, block } => {
                self.extendable = extendable;
                self.labelled_block(label.as_ref(), block)
            }
            ExprKind::Match { scrutinee, arms } if let ExprKind::Cfg(_, unit) = &scrutinee.kind => {
                self.selected(unit, arms, extendable, extend_to)
            }
            ExprKind::If { .. } | ExprKind::Match { .. } => {
                self.extendable = extendable;
                self.control(expr)
            }
            ExprKind::Path(path) => {
                let value = self.path(path);
                self.initialise(path, &value, expr.range);
                self.extend_to = extend_to.filter(|_| self.is_unit_struct(&value));
                match self.is_unit_struct(&value) {
                    true => self.made(value, expr.range),
                    false => value,
                }
            }
            ExprKind::Macro(call) => self.macro_call(expr, call, extendable),
            ExprKind::Unary {
                op: op @ (UnaryOp::Display | UnaryOp::Debug),
                base,
            } => {
                self.extendable = extendable;
                let value = self.extended(base, extend_to);
                if let Some(method) = unary_method(*op) {
                    self.show(method, &value, expr.range);
                }
                value
            }
            ExprKind::Async { block, is_move } => self.async_block(expr.range, block, *is_move),
            ExprKind::Closure(def) => self.closure(def, None, &Place::default()),
            _ => self.operator(expr),
        }
    }

    /// Lowers a tuple, array, struct, range or cast expression. These pass temporary lifetime
    /// extension on to their operands.
    fn aggregate(&mut self, expr: &Expr, extendable: Option<usize>) -> Value {
        match &expr.kind {
            ExprKind::Tuple(elems) => {
                let parts = Vec::from_iter(
                    (0..)
                        .map(position_name)
                        .zip(self.elements(elems, extendable)),
                );
                let ty = Ty::Tuple(parts.iter().map(|(_, part)| part.ty.clone()).collect());
                Value {
                    parts,
                    ..Value::of(ty)
                }
            }
            ExprKind::Array(elems) => self.array(elems, extendable),
            ExprKind::Range(bounds, _) => {
                let mut item = None;
                for bound in bounds {
                    self.extendable = extendable;
                    item.get_or_insert(self.expr(bound).ty);
                }
                let item = item.unwrap_or(Ty::Scalar);
                Value::of(Ty::Adt(self.index.well_known.range, Arc::from([item])))
            }
            ExprKind::Struct { path, fields, rest } => {
                let value =
                    self.struct_literal(path, fields, rest.as_deref(), extendable, expr.range);
                self.made(value, expr.range)
            }
            ExprKind::Cast { expr, ty } => {
                self.extendable = extendable;
                let value = self.expr(expr);
                let ty = merged(self.index.lower(ty, &self.types), value.ty.clone());
                // The type before unsizing shows the guard.
                if self.owns(&ty) && self.carries_guard(&value.ty) {
                    return self.lift(value, self.state().scopes.len() - 1);
                }
                if !self.owns(&ty) {
                    self.consume(&value);
                }
                Value {
                    owner: value.owner.filter(|_| self.owns(&ty)),
                    ty,
                    parts: Vec::new(),
                    ..value
                }
            }
            _ => {
                self.note_unread();
                Value::unknown("expression form")
            }
        }
    }

    /// Lowers the elements of an aggregate. Those that are borrows keep their temporaries until the scope
    /// `extendable` ends.
    pub(super) fn elements(&mut self, elems: &[Expr], extendable: Option<usize>) -> Vec<Value> {
        self.each_compiled(elems, |builder, elem| {
            builder.extendable = extendable;
            builder.element(elem)
        })
    }

    /// Lowers an element of an aggregate. A variable used as an element is moved at this point,
    /// even if the aggregate is never used.
    pub(super) fn element(&mut self, elem: &Expr) -> Value {
        let value = self.expr(elem);
        if value.may_own() && is_place(elem) {
            let innermost = self.state().scopes.len() - 1;
            return self.lift(value, innermost);
        }
        value
    }

    fn operator(&mut self, expr: &Expr) -> Value {
        match &expr.kind {
            ExprKind::Unary { op, base } => {
                let value = self.expr(base);
                if *op == UnaryOp::Yield {
                    // The yielded value moves to the code that polls the generator.
                    self.consume(&value);
                    let span = self.span(expr.range);
                    self.op(Op::Await {
                        span,
                        at: span,
                        polls: Box::default(),
                    });
                    return Value::unknown("what a generator is resumed with");
                }
                let made = unary_method(*op)
                    .and_then(|method| self.run_implicit(method, &[&value], expr.range));
                made.unwrap_or_else(|| Value::of(value.ty))
            }
            ExprKind::Binary { op, left, right } => self.binary(*op, left, right, expr.range),
            ExprKind::Assign { left, right } => self.assign(left, right),
            ExprKind::AssignOp { op, left, right } => self.assign_op(*op, left, right, expr.range),
            ExprKind::Repeat { value, count }
                if matches!(count.kind, ExprKind::Literal(Literal::One)) =>
            {
                self.array(std::slice::from_ref(value), None)
            }
            ExprKind::Repeat { value, count } => {
                let element = self.expr(value);
                self.expr(count);
                self.consume(&element);
                Value::of(Ty::Slice(Arc::new(element.ty)))
            }
            ExprKind::Literal(literal) => Value::of(literal_type(*literal)),
            ExprKind::Return(value) => self.return_expr(value.as_deref()),
            _ => self.control(expr),
        }
    }

    fn return_expr(&mut self, value: Option<&Expr>) -> Value {
        let value = value.map_or_else(Value::unit, |value| self.expr(value));
        self.state_mut().returned.get_or_insert(value.ty.clone());
        self.move_to(&value, RESULT);
        self.drop_down_to(0);
        let exit = self.state().exit;
        self.goto(exit);
        Value::of(Ty::Never)
    }

    /// Lowers a binary operator. For `&&` and `||`, each operand drops its own temporaries and the
    /// right side may be skipped.
    fn binary(&mut self, op: BinaryOp, left: &Expr, right: &Expr, range: TextRange) -> Value {
        let Some((method, _)) = binary_methods(op) else {
            self.in_scope(|builder| builder.expr(left));
            let join = self.new_block();
            self.edge(join);
            self.continue_in_new();
            if self.constant(left) == Some(op == BinaryOp::Or) {
                self.skip_operand(join);
            }
            self.in_scope(|builder| builder.expr(right));
            self.edge(join);
            self.switch_to(join);
            return Value::of(Ty::Scalar);
        };
        let left = self.expr(left);
        let right = self.expr(right);
        self.binary_op_call(method, &left, &right, range)
    }

    fn array(&mut self, elems: &[Expr], extendable: Option<usize>) -> Value {
        let (mut item, mut place) = (Ty::Unknown("empty array"), Place::default());
        let mut parts = Vec::new();
        for (at, value) in self.elements(elems, extendable).into_iter().enumerate() {
            // Assume that a future or handle stored in an array is polled or joined later.
            self.lend(&value);
            if item.is_unknown() {
                item = value.ty.clone();
            }
            if elems.len() == 1 && matches!(item, Ty::Ref(_)) {
                place = value.place.clone();
            }
            if value.may_own() && self.owns(&value.ty) {
                parts.push((position_name(at), value));
            }
        }
        Value {
            parts,
            place,
            ..Value::of(Ty::Slice(Arc::new(item)))
        }
    }

    fn struct_literal(
        &mut self,
        path: &PathRef,
        fields: &[(Name, Expr)],
        rest: Option<&Expr>,
        extendable: Option<usize>,
        range: TextRange,
    ) -> Value {
        let mut values = Vec::new();
        let fields = &Vec::from_iter(fields.iter().filter_map(|(name, expr)| {
            let expr = self.compiled(expr)?;
            self.extendable = extendable;
            values.push(self.element(expr));
            Some((*name, expr))
        }));

        let rest = rest.map(|rest| self.expr(rest));
        let mut ty = self.literal_type(path, fields, &values);
        if let Some(rest) = &rest {
            ty = merged(ty, rest.ty.clone());
        }
        let named: Vec<(Name, &Value)> =
            fields.iter().map(|(name, _)| *name).zip(&values).collect();
        let shape = self.shape_of(path, &ty);
        self.note_locks(shape, fields, &values);
        let closures = named
            .iter()
            .filter_map(|(name, value)| Some((*name, self.closure_in(value)?)))
            .collect();
        let is_variant = matches!(shape, Some((_, Some(_))));
        let place = if is_variant {
            Place::default()
        } else {
            self.held_in(named.iter().copied())
        };
        let place = match shape {
            Some(shape) => self.construct_of(shape, &named, place, range),
            None => place,
        };

        let mut parts = Vec::new();
        for ((name, _), value) in fields.iter().zip(values) {
            let declared = self
                .index
                .field(&ty, name)
                .map_or_else(|| value.ty.clone(), |(ty, _)| ty);
            parts.extend(self.literal_part(name, value, declared));
        }
        if let Some(rest) = rest {
            parts.extend(self.parts_from_base(&rest, shape, &ty, fields));
        }
        self.in_declared_order(&ty, &mut parts);

        // If the struct's type cannot own guards, futures or handles, its fields count as consumed.
        // Only fields that run a `Drop` implementation stay tracked.
        let may_own = self.owns_at(&ty, 0);
        let is_kept =
            |part: &Value| may_own || !self.index.drops.of_type(self.index, &part.ty).is_empty();
        let (kept, given): (Vec<_>, Vec<_>) =
            parts.into_iter().partition(|(_, part)| is_kept(part));
        given.iter().for_each(|(_, part)| self.consume(part));
        let parts = kept;

        let owner = (parts.is_empty() && self.owns(&ty)).then(|| self.new_temporary());
        Value {
            owner,
            parts,
            closures,
            ..Value::of(ty)
        }
        .at(place)
    }

    /// Returns the owning fields that a struct literal takes from `..rest`.
    fn parts_from_base(
        &mut self,
        rest: &Value,
        shape: Option<(TypeId, Option<u32>)>,
        ty: &Ty,
        fields: &[(Name, &Expr)],
    ) -> Vec<(Name, Value)> {
        let is_taken = |name: &Name| fields.iter().all(|(written, _)| written != name);
        let declared = shape
            .map(|(id, variant)| self.fields_of(id, variant, ty))
            .unwrap_or_default();
        let owning = declared
            .iter()
            .find(|(name, ty)| is_taken(name) && self.owns(ty))
            .cloned();
        let (base, rest) = (rest.owner, self.split_into_parts(rest, declared));
        // A field that the literal names stays in the base.
        for (_, part) in rest.parts.iter().filter(|(name, _)| !is_taken(name)) {
            if let (Some(base), None) = (base, rest.owner) {
                self.move_to(part, base);
            }
        }
        let mut parts = Vec::from_iter(rest.parts.into_iter().filter(|(name, _)| is_taken(name)));
        let (name, ty) = owning.unwrap_or(("..".into(), rest.ty));
        parts.extend(rest.owner.map(|slot| {
            (
                name,
                Value {
                    owner: Some(slot),
                    ..Value::of(ty)
                },
            )
        }));
        parts
    }

    /// Sorts fields into declaration order, which is also their drop order.
    fn in_declared_order(&self, ty: &Ty, parts: &mut [(Name, Value)]) {
        if let Ty::Adt(id, _) = ty {
            let data = self.index.type_data(*id);
            parts.sort_by_key(|(name, _)| data.fields().position(|field| field.name == *name));
        }
    }

    /// Returns a field of a struct literal as a separately tracked value. Returns `None` if the
    /// field can never own a guard, future, handle or value with `Drop`.
    fn literal_part(&mut self, name: &Name, value: Value, declared: Ty) -> Option<(Name, Value)> {
        let ty = merged(declared, value.ty);
        let is_empty = value.owner.is_none() && value.parts.is_empty();
        let owner = if is_empty && self.owns(&ty) {
            Some(self.new_temporary())
        } else {
            value.owner
        };
        let part = Value {
            owner,
            parts: value.parts,
            ..Value::of(ty)
        };
        part.may_own().then_some((*name, part))
    }

    /// Returns the type of a struct literal. Omitted type arguments are inferred from the field
    /// values.
    fn literal_type(&self, path: &PathRef, fields: &[(Name, &Expr)], values: &[Value]) -> Ty {
        let written = self.index.lower(&TypeRef::Path(path.clone()), &self.types);
        let Ty::Adt(id, args) = &written else {
            return written;
        };
        if !args.iter().any(Ty::is_unknown) {
            return written;
        }

        let variant = path.name().as_str();
        let declared = match &self.index.type_data(*id).shape {
            Shape::Struct(def) => def.fields.as_slice(),
            Shape::Enum(def) => {
                let known = def.variants.iter().find(|known| known.name == variant);
                known
                    .map(|known| known.fields.as_slice())
                    .unwrap_or_default()
            }
        };

        let given = fields.iter().zip(values).filter_map(|((name, _), value)| {
            let field = declared.iter().find(|field| field.name == *name)?;
            Some((field.ty.clone(), value.ty.clone()))
        });
        let given: Vec<(TypeRef, Ty)> = given.collect();
        merged(written.clone(), self.index.made_of(*id, &given))
    }

    fn try_expr(&mut self, base: &Expr, extend_to: Option<usize>) -> Value {
        let value = if is_place(base) && extend_to.is_none() {
            self.element(base)
        } else {
            self.extended(base, extend_to)
        };
        if self.has_live_slots() {
            let failed = self.new_block();
            let passed = self.new_block();
            self.edge(failed);
            self.edge(passed);
            self.switch_to(failed);
            // On the error path the value is only an error, so it owns no guard.
            value
                .owner
                .into_iter()
                .for_each(|slot| self.op(Op::Empty { slot }));
            if let Some((from, target)) = self.error_conversion(&value.ty) {
                let error = self.run_implementation(
                    from,
                    target,
                    &[&Value::of(value.ty.arg(1))],
                    base.range,
                );
                self.consume(&error);
            }
            self.drop_down_to(0);
            let exit = self.state().exit;
            self.edge(exit);
            self.switch_to(passed);
        }

        let ty = match value.ty.peeled() {
            Ty::Unknown(cause) => Ty::Unknown(cause),
            other => other.arg(0),
        };
        let owner = value.owner.filter(|_| self.owns(&ty));
        if let Some(slot) = owner {
            self.op(Op::Confirm { slot });
        }
        Value {
            ty,
            owner,
            place: value.place,
            ..Value::unit()
        }
    }
}

/// Returns the field name for a tuple position: `0`, `1` and so on.
pub(crate) fn position_name(at: usize) -> Name {
    const FEW: [&str; 8] = ["0", "1", "2", "3", "4", "5", "6", "7"];
    FEW.get(at)
        .map_or_else(|| at.to_string().into(), |name| (*name).into())
}

/// Returns the written type with its unknown parts filled in from the inferred type.
pub(crate) fn merged(written: Ty, inferred: Ty) -> Ty {
    match (written, inferred) {
        (Ty::Unknown(_), inferred) => inferred,
        (Ty::Ref(a), Ty::Ref(b)) => Ty::reference(merged((*a).clone(), (*b).clone())),
        (Ty::Adt(a, args), Ty::Adt(b, others)) if a == b => {
            let filled =
                args.iter()
                    .enumerate()
                    .map(|(position, arg)| match others.get(position) {
                        Some(other) => merged(arg.clone(), other.clone()),
                        None => arg.clone(),
                    });
            Ty::Adt(a, filled.collect())
        }
        (Ty::Tuple(parts), Ty::Tuple(others)) if parts.len() == others.len() => Ty::Tuple(
            parts
                .iter()
                .zip(&*others)
                .map(|(part, other)| merged(part.clone(), other.clone()))
                .collect(),
        ),
        // Prefer the inferred type of a future or closure: unlike the written bound, it identifies
        // the code that runs.
        (Ty::Future(_) | Ty::Callable(_), inferred @ (Ty::Future(_) | Ty::Callable(_))) => inferred,
        (written, _) => written,
    }
}

fn literal_type(literal: Literal) -> Ty {
    match literal {
        Literal::Str(_) => Ty::reference(Ty::Str),
        Literal::Bytes(_) => Ty::reference(Ty::Slice(Arc::new(Ty::Scalar))),
        Literal::Bool(_) | Literal::One | Literal::Scalar(_) | Literal::Integer(_) => Ty::Scalar,
    }
}
