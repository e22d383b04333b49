//! Resolves a path in an expression or a pattern to its value, type or variant.

use std::sync::Arc;

use crate::base::ids::TypeId;
use crate::base::locks::{BodyId, LockClass};
use crate::base::span::TextRange;
use crate::body::facts::Dispatch;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::callee::Callee;
use crate::body::flow::closures::run_of;
use crate::body::flow::graph::{Op, Place, RawCall};
use crate::body::places::static_of;
use crate::syntax::ir::{Name, PathRef};
use crate::types::index::{Def, Shape};
use crate::types::resolve::Namespace;
use crate::types::{CallableTy, Ty, segment_names};

impl Builder<'_> {
    pub(crate) fn path(&mut self, path: &PathRef) -> Value {
        if path.ident().is_some()
            && let Some(local) = self.local(&path.segments[0].name)
        {
            return local.value;
        }

        let names = segment_names(path);
        if let Some(function) = self.named_function(path, &names) {
            return function;
        }
        if names.first().is_some_and(|first| first == "Self") {
            return Value::of(
                self.types
                    .self_ty
                    .clone()
                    .unwrap_or(Ty::Unknown("Self outside an impl")),
            );
        }

        let Some(resolved) = self
            .index
            .resolve(self.types.module, &names, Namespace::Values)
        else {
            return Value::unknown("unresolved path");
        };
        self.value_of(&resolved.def, resolved.n_used == names.len())
    }

    /// Emits an assumed call of the initialiser, if `path` names a lazy static. A proof examines the
    /// static itself.
    pub(super) fn initialise(&mut self, path: &PathRef, value: &Value, range: TextRange) {
        if matches!(value.place.class, Some(LockClass::Static(_)))
            && !self.is_proving()
            && let Some(found) = self
                .index
                .resolve_path(self.types.module, path, Namespace::Values)
            && let Def::Static(id) = found.def
            && let Some(function) = self.index.statics[id as usize].initialiser
            && self.initialised.insert(id)
        {
            let data = self.index.fn_data(function);
            let call = RawCall {
                name: data.name,
                path: Some(data.path),
                dispatch: Dispatch::Trait,
                ..run_of(BodyId::of(function.0), self.span(range), Vec::new())
            };
            self.op(Op::Call {
                call: Box::new(call),
                result: None,
            });
        }
    }

    /// Returns the value of a `Type::function` path, as used to pass a callback by name.
    fn named_function(&mut self, path: &PathRef, names: &[Name]) -> Option<Value> {
        if names.len() < 2 && path.qself.is_none() {
            return None;
        }
        match self.callee(path) {
            Callee::Function(id, self_ty) => {
                self.name_function(id);
                Some(self.function_value(id, self_ty.as_ref()))
            }
            Callee::TraitMethod(id, ..) => {
                self.note_used_as_value(id);
                None
            }
            // Only its case tells an undeclared function from a constant.
            _ if names.last()?.starts_with(char::is_lowercase) => {
                self.note_outside_value();
                None
            }
            _ => None,
        }
    }

    fn value_of(&mut self, def: &Def, whole: bool) -> Value {
        match def {
            Def::Static(id) if whole => {
                let (ty, mut place) = static_of(self.index, *id);
                if self.index.statics[*id as usize].def.is_const {
                    place = self.place_of_copy(&ty, place);
                }
                Value::of(ty).at(place)
            }
            Def::Fn(id) if whole => {
                self.name_function(*id);
                self.function_value(*id, None)
            }
            Def::Variant(ty, variant) if whole => self.constructor(*ty, Some(*variant)),
            Def::Type(ty) if whole => self.constructor(*ty, None),
            Def::Outside(path) => {
                if path
                    .rsplit("::")
                    .next()
                    .is_some_and(|last| last.starts_with(char::is_lowercase))
                {
                    self.note_outside_value();
                }
                Value::of(Ty::Outside(path.clone(), Arc::from([])))
            }
            _ => Value::unknown("path value"),
        }
    }

    /// Returns `true` if the value of a path is a new instance of a struct without fields, and not
    /// a variable that holds one.
    pub(super) fn is_unit_struct(&self, value: &Value) -> bool {
        let Ty::Adt(id, _) = &value.ty else {
            return false;
        };
        let is_new = !value.may_own() && value.place == Place::default();
        is_new
            && matches!(&self.index.type_data(*id).shape, Shape::Struct(def) if def.fields.is_empty())
    }

    /// Returns the value of a path to a struct or variant: the value itself if it has no fields,
    /// otherwise its constructor function.
    fn constructor(&self, ty: TypeId, variant: Option<u32>) -> Value {
        let data = self.index.type_data(ty);
        let args = vec![Ty::Unknown("inferred type argument"); data.generics().params.len()];
        let made = Ty::Adt(ty, args.into());
        let n_fields = match (&data.shape, variant) {
            (Shape::Struct(def), _) => def.fields.len(),
            (Shape::Enum(def), Some(variant)) => def.variants[variant as usize].fields.len(),
            (Shape::Enum(_), None) => 0,
        };
        if n_fields == 0 {
            return Value::of(made);
        }
        let params = vec![Ty::Unknown("inferred type argument"); n_fields];
        Value::of(Ty::Callable(Arc::new(CallableTy {
            params,
            ret: made,
            body: None,
            is_once: false,
        })))
    }

    /// Resolves a path in a pattern or struct literal to its type and, for an enum, its variant.
    pub(crate) fn shape_of(&self, path: &PathRef, scrutinee: &Ty) -> Option<(TypeId, Option<u32>)> {
        let names = segment_names(path);
        if names.first().is_some_and(|first| first == "Self")
            && let Some(Ty::Adt(ty, _)) = self.types.self_ty.as_ref().map(Ty::peeled)
        {
            return Some((
                *ty,
                names
                    .get(1)
                    .and_then(|name| self.index.type_data(*ty).variant_named(*name)),
            ));
        }

        if let Some(resolved) = self
            .index
            .resolve(self.types.module, &names, Namespace::Values)
            && resolved.n_used == names.len()
        {
            match resolved.def {
                Def::Variant(ty, variant) => return Some((ty, Some(variant))),
                Def::Type(ty) => return Some((ty, None)),
                _ => {}
            }
        }

        // The path did not resolve, so look the variant up by name in the scrutinee's type.
        match scrutinee.peeled() {
            Ty::Adt(ty, _) => {
                let variant = self.index.type_data(*ty).variant_named(*names.last()?);
                (variant.is_some() || names.len() == 1).then_some((*ty, variant))
            }
            _ => None,
        }
    }

    /// Resolves a path to a variant, without help from the type of a scrutinee.
    pub(super) fn resolve_variant(&self, names: &[Name]) -> Option<(TypeId, u32)> {
        let module = self.types.module;
        match self.index.resolve(module, names, Namespace::Values)?.def {
            Def::Variant(id, variant) => Some((id, variant)),
            _ => None,
        }
    }
}
