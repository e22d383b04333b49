//! Lowers patterns: declares their bindings, and moves guards, futures and task handles into them.

use crate::base::ids::{TypeId, position};
use crate::base::locks::{AccessPath, Projection};
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::exprs::position_name;
use crate::body::flow::graph::{Place, SlotId};
use crate::body::places::{element_of, variant_field_of};
use crate::syntax::ir::{Name, Pat, PathRef};
use crate::syntax::walk::subpatterns;
use crate::types::Ty;
use crate::types::index::Shape;

/// Returns the first name that a pattern binds.
pub(crate) fn first_name(pat: &Pat) -> Option<Name> {
    match pat {
        Pat::Bind { name, .. } => Some(*name),
        _ => subpatterns(pat).find_map(first_name),
    }
}

impl Builder<'_> {
    /// Declares the bindings of a pattern that matched. The bindings take over the guards, futures
    /// and handles in `value`.
    pub(crate) fn bind(&mut self, pat: &Pat, value: Value) {
        match pat {
            Pat::Bind {
                name, sub: None, ..
            } if self.names_constant(name) => {}
            Pat::Bind {
                name,
                by_ref,
                mutable,
                sub,
                ..
            } => {
                self.bind_name(name, value.clone(), *by_ref, *mutable);
                if let Some(sub) = sub {
                    self.bind(
                        sub,
                        Value {
                            owner: None,
                            ..value
                        },
                    );
                }
            }
            Pat::Typed(inner, ty) => {
                let written = self.index.lower(ty, &self.types);
                let ty = crate::body::flow::exprs::merged(written, value.ty.clone());
                self.bind(inner, Value { ty, ..value });
            }
            Pat::Ref(inner) => {
                let ty = match &value.ty {
                    Ty::Ref(inner) => (**inner).clone(),
                    other => other.clone(),
                };
                self.bind(inner, Value { ty, ..value });
            }
            Pat::Or(cases) => {
                if let Some(first) = cases.first() {
                    self.bind(first, value);
                }
            }
            Pat::Tuple(parts) => {
                self.bind_tuple(parts, &value);
                if let Some(loser) = &value.loser {
                    self.bind_pair(pat, loser);
                }
            }
            Pat::Slice(parts) => {
                let item = self.index.iterated(&value.ty);
                for (at, part) in parts.iter().enumerate() {
                    let element = Value::of(item.clone()).at(element_of(&value.place));
                    let known = value
                        .part(&position_name(at))
                        .filter(|_| !parts[..at].iter().any(|part| matches!(part, Pat::Rest)));
                    let owner = value.owner.filter(|_| parts.len() == 1);
                    let known = known.cloned().unwrap_or_else(|| Value {
                        owner,
                        ..Value::of(item.clone())
                    });
                    self.bind(
                        part,
                        Value {
                            owner: known.owner,
                            parts: known.parts,
                            ..element
                        },
                    );
                }
            }
            Pat::TupleStruct { path, elems } => {
                let fields = elems
                    .iter()
                    .enumerate()
                    .map(|(at, pat)| (Name::from(at.to_string()), pat));
                self.bind_fields(path, fields.collect(), &value);
                self.bind_loser(path.name(), elems, &value);
            }
            Pat::Struct { path, fields } => {
                let fields = fields.iter().map(|(name, pat)| (name.clone(), pat));
                self.bind_fields(path, fields.collect(), &value);
            }
            Pat::Wild | Pat::Path(_) | Pat::Literal(_) | Pat::Rest => {}
        }
    }

    fn bind_name(&mut self, name: &Name, value: Value, by_ref: bool, mutable: bool) {
        let fresh = self.new_local_place(name);
        let value = if by_ref {
            value
        } else {
            self.split_guard_tuple(value)
        };
        let value = Value {
            place: self.named_place(name, value.place),
            ..value
        };

        let ty = if by_ref {
            Ty::reference(value.ty.clone())
        } else {
            value.ty.clone()
        };
        let first = self.state().slot_names.len();
        let (owner, parts) = if by_ref {
            (None, Vec::new())
        } else {
            self.move_into_variable(name, &value, &ty, mutable)
        };
        let state = self.state_mut();
        let (earlier, own) = state.slot_names.split_at(first);
        if own.first().is_some_and(|name| earlier.contains(name)) {
            state.shadows.push(SlotId(position(first)));
        }
        let borrowed = if by_ref {
            value.owner.or(value.borrowed)
        } else {
            value.borrowed.filter(|_| !mutable)
        };

        let place = Place {
            // A mutable variable may later refer to a different object.
            path: value
                .place
                .path
                .filter(|path| !mutable || !(is_reference_like(&ty) || is_holder(path)))
                .or(fresh.path),
            class: value.place.class.or(fresh.class),
        };

        self.declare(
            name.clone(),
            Value {
                closures: value.closures,
                loser: value.loser,
                ty,
                place,
                owner,
                pending: value.pending,
                parts,
                borrowed,
                chain: value.chain,
                within: value.within,
            },
            None,
        );
        self.declare_flag(name, mutable);
    }

    fn bind_tuple(&mut self, parts: &[Pat], value: &Value) {
        let rest = parts.iter().position(|part| matches!(part, Pat::Rest));
        let types: Vec<Ty> = match value.ty.peeled() {
            Ty::Tuple(types) => types.to_vec(),
            _ => Vec::new(),
        };
        let named = types
            .iter()
            .enumerate()
            .map(|(at, ty)| (position_name(at), ty.clone()))
            .collect();
        let mut value = self.split_into_parts(value, named);
        self.name_channel_ends(&mut value, parts.iter().find_map(first_name));
        let value = &value;

        for (at, part) in parts.iter().enumerate() {
            // After `..` positions count from the end.
            let at = match rest {
                Some(rest) if at > rest => (types.len() + at).saturating_sub(parts.len()),
                _ => at,
            };
            let name = position_name(at);
            let whole = value.part(&name).cloned();
            let ty = types
                .get(at)
                .cloned()
                .unwrap_or_else(|| self.unknown_part(&value.ty));
            let place = self.field_place(&value.place, None, &name);
            let bound = match whole {
                // An element with no location of its own is located as a field of the tuple.
                Some(whole)
                    if whole.place == Place::default() && value.place != Place::default() =>
                {
                    Value { place, ty, ..whole }
                }
                Some(whole) => whole,
                None => Value {
                    owner: value.owner.filter(|_| self.owns(&ty)),
                    ..Value::of(ty).at(place)
                },
            };
            self.bind(part, bound);
        }
    }

    /// Binds the fields of a struct or variant pattern. The payload of `Some` or `Ok` counts as the
    /// same object as the whole value.
    fn bind_fields(&mut self, path: &PathRef, fields: Vec<(Name, &Pat)>, value: &Value) {
        let shape = self.shape_of(path, &value.ty);
        let named = shape
            .map(|(ty, variant)| self.fields_of(ty, variant, &value.ty))
            .unwrap_or_default();
        let value = &self.split_into_parts(value, named);
        for (name, pat) in fields {
            let bound = match shape {
                Some((ty, variant)) => self.payload(ty, variant, &name, value),
                None => Value::of(
                    self.foreign_payload(path, &value.ty)
                        .unwrap_or_else(|| self.unknown_part(&value.ty)),
                ),
            };
            self.bind(pat, bound);
        }
    }

    /// Returns the fields of a struct or variant, with their types.
    pub(super) fn fields_of(
        &self,
        ty: TypeId,
        variant: Option<u32>,
        whole: &Ty,
    ) -> Vec<(Name, Ty)> {
        let args = match whole.peeled() {
            Ty::Adt(own, args) if *own == ty => args,
            _ => return Vec::new(),
        };
        let fields = match (&self.index.type_data(ty).shape, variant) {
            (Shape::Struct(def), _) => &def.fields,
            (Shape::Enum(def), Some(variant)) => &def.variants[variant as usize].fields,
            (Shape::Enum(_), None) => return Vec::new(),
        };
        let typed = |name| Some((name, self.index.declared_field(ty, args, &name, variant)?));
        fields
            .iter()
            .filter_map(|field| typed(field.name))
            .collect()
    }

    fn payload(&mut self, ty: TypeId, variant: Option<u32>, name: &Name, value: &Value) -> Value {
        let args: Vec<Ty> = match value.ty.peeled() {
            Ty::Adt(own, args) if *own == ty => args.to_vec(),
            Ty::Unknown(cause) => {
                let n_params = self.index.type_data(ty).generics().params.len();
                vec![Ty::Unknown(cause); n_params]
            }
            _ => Vec::new(),
        };

        let known = self.index.well_known;
        let declared = self.index.declared_field(ty, &args, name, variant);
        let field_ty = declared.unwrap_or_else(|| self.unknown_part(&value.ty));
        let by_ref = matches!(value.ty, Ty::Ref(_));
        let apart = value.part(name).filter(|_| !by_ref).cloned();
        let (owner, parts) = match apart {
            Some(part) => (part.owner, part.parts),
            None => (
                value.owner.filter(|_| !by_ref && self.owns(&field_ty)),
                Vec::new(),
            ),
        };

        let place = if ty == known.option || ty == known.result || self.index.is_model_type(ty) {
            value.place.clone()
        } else {
            variant_field_of(self.index, &value.place, ty, variant, name)
        };
        let field_ty = if by_ref {
            Ty::reference(field_ty)
        } else {
            field_ty
        };
        let borrowed = value.borrowed.filter(|_| by_ref);
        Value {
            owner,
            parts,
            borrowed,
            ..Value::of(field_ty).at(place)
        }
    }

    /// Returns the only field of an external variant that has a signature.
    fn foreign_payload(&self, variant: &PathRef, whole: &Ty) -> Option<Ty> {
        let signature = self.index.signature(whole.peeled(), variant.name())?;
        let [only] = &signature.def.params[..] else {
            return None;
        };
        Some(self.index.lower(&only.ty, &signature.scope))
    }

    fn unknown_part(&self, whole: &Ty) -> Ty {
        Ty::Unknown(
            self.index
                .undeclared_in(whole.peeled(), "part of an unknown shape"),
        )
    }

    /// Returns `true` if the pattern can fail to match.
    pub(crate) fn is_refutable(&self, pat: &Pat) -> bool {
        match pat {
            Pat::Wild | Pat::Rest => false,
            Pat::Bind { name, sub, .. } => {
                sub.as_ref().is_some_and(|sub| self.is_refutable(sub)) || self.names_constant(name)
            }
            Pat::Tuple(parts) => parts.iter().any(|part| self.is_refutable(part)),
            Pat::Ref(inner) | Pat::Typed(inner, _) => self.is_refutable(inner),
            _ => true,
        }
    }

    /// Returns `true` if an identifier in a pattern names a constant or variant, such as `None`.
    pub(crate) fn names_constant(&self, name: &Name) -> bool {
        name.starts_with(char::is_uppercase)
            && self
                .index
                .resolve(
                    self.types.module,
                    std::slice::from_ref(name),
                    crate::types::resolve::Namespace::Values,
                )
                .is_some()
    }
}

fn is_reference_like(ty: &Ty) -> bool {
    matches!(ty, Ty::Ref(_))
}

fn is_holder(path: &AccessPath) -> bool {
    matches!(path.projections.last(), Some(Projection::Holder(_)))
}
