//! Finds the implementations that a standard trait's method reaches through containers and derives.

use std::sync::OnceLock;

use crate::base::derivable::Derivable;
use crate::base::ids::{FnId, TypeId};
use crate::base::names::Name;
use crate::types::Ty;
use crate::types::index::{Index, Shape};
use crate::types::infer::TypeScope;

/// The most nested structs whose derives are followed.
const MAX_DERIVES: usize = 2;

/// The most implementations that are followed from one derive.
const MAX_REACHED: usize = 32;

/// The containers whose implementations call those of their type arguments.
const CONTAINERS: [&str; 7] = [
    "BTreeMap",
    "BTreeSet",
    "BinaryHeap",
    "HashMap",
    "HashSet",
    "Vec",
    "VecDeque",
];

/// An implementation that runs on a part of a value.
#[derive(Clone, Debug)]
pub(crate) struct Reached {
    pub(crate) path: Vec<Step>,
    pub(crate) function: FnId,
    pub(crate) self_ty: Ty,
}

/// A step from a value to one of its parts.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    Field(TypeId, Name),
    Element,
}

/// The implementations that each derive of a struct reaches, by [`Derivable`].
pub(crate) type Derives = OnceLock<Box<[OnceLock<Vec<Reached>>; Derivable::NAMES.len()]>>;

impl Index {
    /// Returns the implementations that `called` runs on a `ty`: the workspace's or a lock's.
    pub(crate) fn reached_by(&self, called: Derivable, ty: &Ty) -> Vec<Reached> {
        self.reached_within(called, ty, 0)
    }

    fn reached_within(&self, called: Derivable, ty: &Ty, n_derives: usize) -> Vec<Reached> {
        let inner = |ty: &Ty| self.reached_within(called, ty, n_derives);
        let (id, args) = match ty {
            Ty::Ref(target) if called.reads_only() => return inner(target),
            Ty::Slice(item) => return below(Step::Element, inner(item)).collect(),
            Ty::Adt(id, args) => (*id, args),
            _ => return Vec::new(),
        };

        let data = self.type_data(id);
        if self.is_model_type(id) && data.model.family.is_none() {
            let name = || data.path.rsplit(':').next().unwrap_or_default();
            return match &args[..] {
                _ if called == Derivable::Default => Vec::new(),
                // An `Option` is mostly compared with `None`, and pointers by address first.
                [content]
                    if id == self.well_known.option && called != Derivable::PartialEq
                        || self.well_known.shares(id)
                            && called.reads_only()
                            && called != Derivable::PartialEq
                        || name() == "Box" =>
                {
                    inner(content)
                }
                [_, ..] if CONTAINERS.contains(&name()) => args
                    .iter()
                    .flat_map(|arg| below(Step::Element, inner(arg)))
                    .collect(),
                _ => Vec::new(),
            };
        }
        if !data
            .derives
            .iter()
            .any(|derive| *derive == called.method().0)
        {
            let written = self.implemented_here(ty, called.method());
            return Vec::from_iter(written.map(|(function, self_ty)| Reached {
                path: Vec::new(),
                function,
                self_ty,
            }));
        }
        match n_derives {
            0 => data.derived.get_or_init(Box::default)[called as usize]
                .get_or_init(|| self.reached_in_fields(called, id, 1))
                .clone(),
            MAX_DERIVES => Vec::new(),
            _ => self.reached_in_fields(called, id, n_derives + 1),
        }
    }

    fn reached_in_fields(&self, called: Derivable, id: TypeId, n_derives: usize) -> Vec<Reached> {
        let data = self.type_data(id);
        // The variant of an enum is not known, and a derive with options may skip any field.
        let Shape::Struct(def) = &data.shape else {
            return Vec::new();
        };
        let scope = TypeScope::of_module(data.module);
        let fields = def.fields.iter().filter(|field| {
            !def.has_derive_options && self.predicate_holds(data.module, field.cfg.as_ref())
        });
        fields
            .flat_map(|field| {
                below(
                    Step::Field(id, field.name),
                    self.reached_within(called, &self.lower(&field.ty, &scope), n_derives),
                )
            })
            .take(MAX_REACHED)
            .collect()
    }
}

fn below(step: Step, reached: Vec<Reached>) -> impl Iterator<Item = Reached> {
    reached.into_iter().map(move |mut reached| {
        reached.path.insert(0, step);
        reached
    })
}
