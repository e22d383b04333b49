//! Tracks the identity of objects. Gives each variable a location (`Place`), and records where the
//! field values of each new object come from.

use crate::base::ids::{FnId, TypeId};
use crate::base::locks::{AccessPath, BodyId, LockClass, LockFamily, Projection, Root};
use crate::base::span::TextRange;
use crate::body::constructions::{Construction, FieldSource};
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::exprs::position_name;
use crate::body::flow::graph::Place;
use crate::syntax::ir::{Block, Expr, ExprKind, Literal, Name};
use crate::types::Ty;
use crate::types::index::{Index, Shape};
use crate::types::type_args::TypeArgs;

/// An object that a closure both constructs and receives, as in `Arc::new_cyclic(|me| ..)`.
#[derive(Clone, Debug)]
pub(crate) struct CyclicObject {
    /// The struct expression that creates the object.
    pub(crate) literal: TextRange,
    pub(crate) path: AccessPath,
}

impl Builder<'_> {
    pub(crate) fn param_place(&self, body: BodyId, index: u32, name: &Name) -> Place {
        let root = Root::Param {
            body,
            index,
            name: name.clone(),
        };
        Place {
            path: Some(AccessPath {
                root,
                projections: Vec::new(),
            }),
            class: Some(LockClass::Param {
                function: self.item.clone(),
                name: name.clone(),
            }),
        }
    }

    pub(crate) fn new_local_place(&mut self, name: &Name) -> Place {
        self.n_bindings += 1;
        let name = name.as_written();
        let root = Root::Local {
            body: self.state().id,
            binding: self.n_bindings,
            name,
        };
        Place {
            path: Some(AccessPath {
                root,
                projections: Vec::new(),
            }),
            class: Some(LockClass::Local {
                function: self.item.clone(),
                name,
            }),
        }
    }

    /// Creates the location of a new object that is not yet bound to a variable. `label` names it
    /// in reports, and must not be a valid variable name.
    pub(super) fn new_object(&mut self, label: &str) -> Place {
        self.new_local_place(&label.into())
    }

    /// Creates the location of the object that an `Arc::new_cyclic` closure builds. The closure's
    /// parameter points to the same location.
    pub(super) fn object_to_build(&mut self, closure: Option<&Expr>) -> Place {
        let Some(ExprKind::Closure(def)) = closure.map(|closure| &closure.kind) else {
            return Place::default();
        };
        let Some(literal) = literal_of(&def.body) else {
            return Place::default();
        };
        let place = self.new_object("new_cyclic()");
        self.building = place
            .path
            .clone()
            .map(|path| CyclicObject { literal, path });
        place
    }

    /// Records the construction of a struct or variant from `fields`, and returns the new value's
    /// location.
    pub(super) fn construct_of(
        &mut self,
        (ty, variant): (TypeId, Option<u32>),
        fields: &[(Name, &Value)],
        place: Place,
        range: TextRange,
    ) -> Place {
        if self.index.is_model_type(ty) || self.is_test {
            return place;
        }
        self.note_built(range, |index| owner_of(index, ty, variant));

        let given: Vec<FieldSource> = fields
            .iter()
            .filter_map(|(name, value)| self.field_source(*name, value))
            .collect();
        if given.is_empty() {
            if variant.is_none() {
                let made = Construction::Plain(self.index.type_data(ty).path);
                self.state_mut().made.push(made);
            }
            return place;
        }

        let built = self.building.take_if(|building| building.literal == range);
        let owner = owner_of(self.index, ty, variant);

        // If several fields have known locations, none of them can stand for the struct. The struct
        // then gets a location of its own.
        let is_known = given.iter().any(|given| given.place.path.is_some());
        let place = if place.path.is_none() && is_known && variant.is_none() {
            self.new_object(&format!(
                "{}{{..}}",
                owner.rsplit("::").next().unwrap_or_default()
            ))
        } else {
            place
        };
        let place = match built {
            Some(building) => Place {
                path: Some(building.path),
                ..place
            },
            None => place,
        };

        let object = own_binding(&place);
        self.state_mut().made.push(Construction::Object {
            owner,
            object,
            fields: given.into(),
        });
        place
    }

    /// Returns the names of the type and the function in `Type::function(..)`, and the arguments.
    fn associated_call<'e>(
        &self,
        expr: &'e Expr,
    ) -> Option<(&'static str, &'static str, &'e [Expr])> {
        let ExprKind::Call { callee, args } = &expr.kind else {
            return None;
        };
        let path = callee.path()?;
        let [ty, function] = path.segments.last_chunk()?;
        Some((
            self.index.original_name(self.types.module, ty.name),
            function.name.as_str(),
            args,
        ))
    }

    /// Returns `true` for `Semaphore::new(1)` and `Arc::new(Semaphore::new(1))`.
    fn has_one_permit(&self, expr: &Expr) -> bool {
        match self.associated_call(expr) {
            Some(("Semaphore", _, [n_permits])) => {
                matches!(n_permits.kind, ExprKind::Literal(Literal::One))
            }
            Some(("Arc", _, [inner])) => self.has_one_permit(inner),
            _ => false,
        }
    }

    /// Records two properties of a struct expression's fields: whether a semaphore starts with one
    /// permit, and whether an `Arc` or `Rc` points to a newly created lock.
    pub(super) fn note_locks(
        &mut self,
        shape: Option<(TypeId, Option<u32>)>,
        fields: &[(Name, &Expr)],
        values: &[Value],
    ) {
        let Some((ty, None)) = shape.filter(|_| !self.is_test) else {
            return;
        };
        let owner = self.index.type_data(ty).path;

        for ((name, expr), value) in fields.iter().zip(values) {
            if self.is_semaphore(&value.ty) {
                let field = LockClass::Field {
                    owner,
                    field: *name,
                };
                let is_one = self.has_one_permit(expr);
                self.state_mut()
                    .made
                    .push(Construction::Permits { field, is_one });
            } else if matches!(value.ty, Ty::Adt(id, _) if self.index.well_known.shares(id))
                && self.leads_to_lock(&value.ty)
            {
                let field = LockClass::Field {
                    owner,
                    field: *name,
                };
                let is_new = matches!(
                    self.associated_call(expr),
                    Some(("Arc" | "Rc", "new" | "default", _))
                );
                self.state_mut()
                    .made
                    .push(Construction::Pointer { field, is_new });
            }
        }
    }

    /// Returns `true` if the type is a semaphore or a pointer to one.
    fn is_semaphore(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Adt(id, args) if self.index.is_model_type(*id) => {
                let is_it = self.index.type_data(*id).model.family == Some(LockFamily::Semaphore);
                is_it || args.first().is_some_and(|inner| self.is_semaphore(inner))
            }
            _ => false,
        }
    }

    /// Returns the origin of a field's initial value, if a lock may be reachable through that
    /// value.
    fn field_source(&self, name: Name, value: &Value) -> Option<FieldSource> {
        let is_lock = self.leads_to_lock(&value.ty);
        let is_open = value.ty.peeled().is_unknown() && value.place.path.is_some();
        let matters = is_lock || is_open || self.may_point_to_object(&value.ty);
        // A location that no expression is known to reach cannot identify an object, so leave it
        // out.
        let place = if value.place.path.is_some() {
            value.place.clone()
        } else {
            Place::default()
        };
        matters.then_some(FieldSource {
            name,
            is_lock,
            place,
        })
    }

    /// Returns `true` if the type is a lock or a pointer to one.
    pub(super) fn leads_to_lock(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Adt(id, args) if self.index.is_model_type(*id) => {
                let is_lock = self.index.type_data(*id).model.family.is_some();
                is_lock || args.first().is_some_and(|inner| self.leads_to_lock(inner))
            }
            Ty::Ref(inner) => self.leads_to_lock(inner),
            other => self.index.is_lock(other),
        }
    }

    /// Returns `true` if the type is a lock, or a pointer, collection or other library type that
    /// contains locks.
    pub(super) fn holds_lock(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Adt(id, args) if self.index.is_model_type(*id) => {
                self.leads_to_lock(ty) || args.iter().any(|part| self.holds_lock(part))
            }
            Ty::Ref(inner) => self.holds_lock(inner),
            other => self.leads_to_lock(other),
        }
    }

    /// Returns `true` if the type is, or points to, a workspace struct, a trait object or a type
    /// parameter.
    pub(super) fn may_point_to_object(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Adt(id, args) if self.index.is_model_type(*id) => args
                .first()
                .is_some_and(|inner| self.may_point_to_object(inner)),
            Ty::Adt(id, _) => matches!(self.index.type_data(*id).shape, Shape::Struct(_)),
            Ty::Ref(inner) => self.may_point_to_object(inner),
            Ty::Dyn(_) | Ty::Param(..) => true,
            _ => false,
        }
    }

    /// Records a call that creates an object or receives shared pointers. Returns the location of
    /// the call's result.
    pub(super) fn construct_by(
        &mut self,
        function: FnId,
        values: &[Value],
        ty: &Ty,
        place: Place,
    ) -> Place {
        let data = self.index.fn_data(function);
        if data.is_model || self.is_test {
            return place;
        }

        let output = match ty {
            Ty::Future(future) => &future.output,
            other => other,
        };
        let makes = place.path.is_none() && self.may_point_to_object(output);
        let hands_over = |value: &Value| matches!(value.ty, Ty::Adt(id, _) if self.is_pointer(id));
        if !makes && !values.iter().any(hands_over) {
            return place;
        }

        let place = if makes {
            let label = format!("{}()", data.name);
            Place {
                path: self.new_object(&label).path,
                ..place
            }
        } else {
            place
        };

        let object = own_binding(&place).filter(|_| makes);
        let args = values.iter().map(|value| value.place.clone()).collect();
        self.state_mut().made.push(Construction::Call {
            function: function.0,
            object,
            args,
        });
        place
    }

    fn is_pointer(&self, id: TypeId) -> bool {
        let known = self.index.well_known;
        known.shares(id) || known.lends(id) || self.index.type_data(id).model.family.is_some()
    }

    /// Records that the value `at` is overwritten. A variable that shares ownership of the old
    /// value, such as an `Arc` clone, still refers to the old object. It therefore gets a location
    /// of its own.
    pub(super) fn replaced(&mut self, at: &Value, by: Option<&Place>) {
        let Some(path) = &at.place.path else { return };
        if let (Some(class @ LockClass::Field { .. }), false) = (&at.place.class, self.is_test)
            && (self.leads_to_lock(&at.ty) || self.may_point_to_object(&at.ty))
        {
            let made = Construction::Assigned {
                field: class.clone(),
                place: by.cloned().unwrap_or_default(),
            };
            self.state_mut().made.push(made);
        }

        let mut env = std::mem::take(&mut self.env);
        for (name, local) in env.iter_mut().flatten() {
            let led = local
                .value
                .place
                .path
                .as_ref()
                .is_some_and(|old| old.starts_with(path));
            if led && self.shares(&local.value.ty) {
                let Place { path, class } = self.new_local_place(name);
                let own = local.value.place.class.take();
                local.value.place = Place {
                    path,
                    class: own.or(class),
                };
            }
        }
        self.env = env;
    }

    /// Records that a pointer is stored in a cell or field. It may be a back reference that is set
    /// after construction.
    pub(super) fn note_put(&mut self, into: &Place, given: &Value) {
        let (Some(into), Some(path), false) = (&into.path, &given.place.path, self.is_test) else {
            return;
        };
        if into.projections.is_empty() || !path.projections.is_empty() {
            return;
        }
        if let Some(owner) = self.pointed_to(&given.ty) {
            let put = Construction::Put {
                owner,
                into: into.clone(),
                given: path.clone(),
            };
            self.state_mut().made.push(put);
        }
    }

    /// Returns the path of the workspace struct that a pointer type points to.
    fn pointed_to(&self, ty: &Ty) -> Option<Name> {
        let Ty::Adt(id, args) = ty else { return None };
        match args.first() {
            Some(Ty::Adt(of, _)) if self.is_pointer(*id) && !self.index.is_model_type(*of) => {
                Some(self.index.type_data(*of).path)
            }
            Some(inner) if self.index.is_model_type(*id) => self.pointed_to(inner),
            _ => None,
        }
    }

    /// Returns `true` if the type is a shared pointer such as `Arc`, or an `Option` of one.
    fn shares(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Adt(id, _) if self.is_pointer(*id) => true,
            Ty::Adt(id, args) if *id == self.index.well_known.option => {
                args.first().is_some_and(|inner| self.shares(inner))
            }
            _ => false,
        }
    }

    /// Returns the location that the result of `callback(first)` refers to. `callback` is a closure
    /// or a named function.
    pub(super) fn yielded_by(&self, callback: &Value, first: &Value) -> Place {
        let Some(body) = self
            .callable(&callback.ty)
            .and_then(|callable| callable.body)
        else {
            // `Arc::clone`, `Weak::upgrade`.
            return first.place.clone();
        };

        match self.yielded.get(&body) {
            Some(place) => place.clone(),
            None if body.function != self.function => {
                let (function, given) = (FnId(body.function), std::slice::from_ref(first));
                let caller = self.index.fn_data(FnId(self.function));
                crate::body::accessors::result_place(
                    self.index,
                    function,
                    given,
                    &TypeArgs {
                        caller,
                        scope: None,
                        written: &[],
                    },
                )
            }
            None => Place::default(),
        }
    }

    /// Stores the location that a closure's return value refers to. A path that starts at one of
    /// the closure's own variables is omitted, because it means nothing outside.
    pub(super) fn keep_yielded(&mut self, closure: BodyId, place: &Place) {
        let is_own = place.path.as_ref().is_some_and(|path| match &path.root {
            Root::Param { body, .. } | Root::Local { body, .. } => *body == closure,
            Root::Static(_) => false,
        });
        let class = place
            .class
            .clone()
            .filter(|class| !matches!(class, LockClass::Param { .. }));
        let place = if is_own {
            Place { path: None, class }
        } else {
            place.clone()
        };
        self.yielded.insert(closure, place);
    }

    /// Gives the sender and receiver of a new channel the same location, because both refer to one
    /// object.
    pub(super) fn ends(&mut self, value: Value) -> Value {
        let Ty::Tuple(types) = &value.ty else {
            return value;
        };
        let place = self.new_object("channel()");
        let ends = types.iter().enumerate();
        let parts = ends
            .map(|(at, ty)| (position_name(at), Value::of(ty.clone()).at(place.clone())))
            .collect();
        Value { parts, ..value }
    }

    /// Names a new channel after `variable`, the first variable that binds its sender or receiver.
    pub(super) fn name_channel_ends(&self, value: &mut Value, variable: Option<Name>) {
        let Some(variable) = variable else { return };
        let (first, second) = (value.parts.first(), value.parts.get(1));
        let are_one = first
            .zip(second)
            .is_some_and(|(a, b)| a.1.place.path.is_some() && a.1.place == b.1.place);
        for (_, part) in value.parts.iter_mut().filter(|_| are_one) {
            part.place = self.named_place(&variable, std::mem::take(&mut part.place));
        }
    }

    /// Records the object that the function returns.
    pub(super) fn yields_object(&mut self, place: &Place) {
        let leads = |path: &&AccessPath| {
            matches!(path.projections.last(), Some(Projection::Holder(_)))
                || matches!(path.root, Root::Local { .. })
        };
        if let Some(path) = place
            .path
            .as_ref()
            .filter(leads)
            .filter(|_| !self.is_test)
            .cloned()
        {
            self.state_mut().made.push(Construction::Returned(path));
        }
    }

    /// Names a new object after the variable that it is bound to. An object that already has a name
    /// keeps it.
    pub(super) fn named_place(&self, variable: &Name, mut place: Place) -> Place {
        if let Some(AccessPath {
            root: Root::Local { name, .. },
            projections,
        }) = &mut place.path
            && projections.is_empty()
            && is_label(name)
        {
            *name = variable.as_written();
            if !matches!(place.class, Some(LockClass::Accessor(_))) {
                place.class = Some(LockClass::Local {
                    function: self.item,
                    name: variable.as_written(),
                });
            }
        }
        place
    }
}

/// Returns the path of a struct or variant.
fn owner_of(index: &Index, ty: TypeId, variant: Option<u32>) -> Name {
    let data = index.type_data(ty);
    match (&data.shape, variant) {
        (Shape::Enum(def), Some(variant)) => {
            format!("{}::{}", data.path, def.variants[variant as usize].name).into()
        }
        _ => data.path,
    }
}

fn is_label(name: &Name) -> bool {
    name.ends_with([')', '}'])
}

fn own_binding(place: &Place) -> Option<u32> {
    match place.path.as_ref()? {
        AccessPath {
            root: Root::Local { binding, .. },
            projections,
        } if projections.is_empty() => Some(*binding),
        _ => None,
    }
}

/// Returns the range of the struct expression or call that a closure body evaluates to.
pub(super) fn literal_of(expr: &Expr) -> Option<TextRange> {
    match &expr.kind {
        ExprKind::Struct { .. } | ExprKind::Call { .. } => Some(expr.range),
        ExprKind::Block { block, label: None } => tail_of(block).and_then(literal_of),
        _ => None,
    }
}

fn tail_of(block: &Block) -> Option<&Expr> {
    block.tail.as_deref()
}
