//! Lowers calls of tuple structs and tuple variants.

use crate::base::ids::TypeId;
use crate::base::span::TextRange;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::callee::Callee;
use crate::body::flow::exprs::position_name;
use crate::body::flow::graph::Place;
use crate::syntax::ir::{Name, PathRef, TypeRef};
use crate::types::Ty;
use crate::types::index::Shape;

impl Builder<'_> {
    /// Returns `true` if temporary lifetime extension reaches the arguments of a call, as it does
    /// in `let x = Some(&temp());`. It does not reach those of `Self::Variant(..)`.
    ///
    /// An external item without a declaration can only be told from a function by its capital
    /// letter. That is too weak for a finding, but a proof has to allow for it.
    pub(super) fn extends_arguments(&self, path: &PathRef, callee: &Callee) -> bool {
        let may_construct = |name: &str| self.is_proving() && name.starts_with(char::is_uppercase);
        match (callee, path.segments.as_slice()) {
            (Callee::Constructor(..), [first, _]) => first.name != "Self",
            (Callee::Constructor(..), _) => true,
            // A library model declares a transparent wrapper as a function of the type's name.
            (Callee::Function(function, _), _) => {
                let data = self.index.fn_data(*function);
                data.is_model && data.name.starts_with(char::is_uppercase)
            }
            (Callee::Outside(path), _) => path.rsplit("::").next().is_some_and(may_construct),
            (Callee::Unknown, [.., last]) => may_construct(&last.name),
            _ => false,
        }
    }

    /// Lowers a constructor call such as `Some(x)` or `Wrapper(x)`. The result takes over the
    /// guards, futures and handles in the arguments.
    pub(super) fn construct(
        &mut self,
        range: TextRange,
        (ty, variant): (TypeId, Option<u32>),
        values: &[Value],
        extend_to: Option<usize>,
    ) -> Value {
        let fields: Vec<TypeRef> = match (&self.index.type_data(ty).shape, variant) {
            (Shape::Struct(def), _) => def.fields.iter().map(|field| field.ty.clone()).collect(),
            (Shape::Enum(def), Some(variant)) => def.variants[variant as usize]
                .fields
                .iter()
                .map(|field| field.ty.clone())
                .collect(),
            (Shape::Enum(_), None) => Vec::new(),
        };

        let given: Vec<(TypeRef, Ty)> = fields
            .into_iter()
            .zip(values.iter().map(|value| value.ty.clone()))
            .collect();
        let made = self.index.made_of(ty, &given);

        // `Some(x)` counts as the same object as `x`. A struct is a new object with `x` as a field.
        let stands_for_it = variant.is_some() || self.index.is_model_type(ty);
        let place = match values {
            [only] if stands_for_it || self.index.is_wrapped_lock(ty, "0".into()) => {
                only.place.clone()
            }
            _ if stands_for_it => Place::default(),
            many => self.held_in((0..many.len()).map(position_name).zip(many)),
        };
        let named: Vec<(Name, &Value)> = (0..values.len()).map(position_name).zip(values).collect();
        let place = self.construct_of((ty, variant), &named, place, range);

        self.extend_to = extend_to;
        let owner = self.gather(values, &made);
        // A value with a `Drop` implementation needs an owner even if its arguments own nothing.
        let owner =
            owner.or_else(|| (!stands_for_it && self.owns(&made)).then(|| self.new_temporary()));
        self.extend_to = None;
        Value {
            owner,
            closures: self.wrapped_closure(&made, values),
            ..Value::of(made).at(place)
        }
    }
}
