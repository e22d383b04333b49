//! Drop glue: which `Drop` implementations of the workspace run when a value of a type goes.

use std::collections::HashMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::index::{Index, Mentions, Shape};
use crate::types::{FnId, Ty, TypeId};

/// More implementations than this behind one type are cut off: it is a container of everything.
const MAX_GLUE: usize = 8;
/// How deep type arguments are searched.
const MAX_DEPTH: u32 = 4;

/// A `Drop` implementation that runs when a value goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Glue {
    pub(crate) function: FnId,
    /// The value is behind an `Arc` or `Rc`: it goes only with the last of them.
    pub(crate) shared: bool,
    /// It is there: every value of the type has it, or this value was seen to get it. What an enum, a collection or an
    /// `Arc` may hold is not there until somebody puts it in.
    pub(crate) present: bool,
}

/// What is searched of a type.
#[derive(Clone, Copy, Debug)]
struct Search {
    shared: bool,
    present: bool,
    /// Only what references and `Weak`s lead to, and whether one has been met.
    behind: Option<bool>,
    depth: u32,
}

impl Search {
    const OWNED: Search = Search {
        shared: false,
        present: true,
        behind: None,
        depth: 0,
    };

    fn deeper(self) -> Search {
        Search {
            depth: self.depth + 1,
            ..self
        }
    }

    fn referred(self) -> Search {
        Search {
            behind: self.behind.map(|_| true),
            ..self.deeper()
        }
    }
}

/// The drop glue of every type of the workspace that has any.
#[derive(Debug, Default)]
pub(crate) struct DropGlue {
    by_type: HashMap<TypeId, Arc<[Glue]>>,
}

impl DropGlue {
    /// Starts at the types that implement `Drop` and goes outwards to the types whose fields own them.
    pub(crate) fn of(index: &Index, mentions: &Mentions) -> DropGlue {
        let mut glue = DropGlue::default();
        let mut open: Vec<TypeId> = Vec::new();
        for data in index.impls_of_trait(index.well_known.drop) {
            let function = data
                .fns
                .iter()
                .find(|(name, _)| **name == "drop")
                .map(|(_, function)| *function);
            if let (Some(ty), Some(function)) = (data.self_type, function) {
                glue.by_type.insert(
                    ty,
                    Arc::from([Glue {
                        function,
                        shared: false,
                        present: true,
                    }]),
                );
                open.push(ty);
            }
        }
        while let Some(inner) = open.pop() {
            open.extend(
                mentions
                    .of_type(index, inner)
                    .filter(|outer| glue.extend(index, *outer)),
            );
        }
        glue
    }

    /// Collects the glue of a type's fields; whether there is more than before.
    fn extend(&mut self, index: &Index, ty: TypeId) -> bool {
        let mut found: Vec<Glue> = self
            .by_type
            .get(&ty)
            .map(|known| known.to_vec())
            .unwrap_or_default();
        let before = found.len();
        let data = index.type_data(ty);
        let mut scope = crate::infer::TypeScope::of_module(data.module);
        index.declare_params(data.generics(), &mut scope);
        for field in data
            .fields()
            .filter(|field| index.predicate_holds(data.module, field.cfg.as_ref()))
        {
            let search = Search {
                present: !matches!(data.shape, Shape::Enum(_)),
                ..Search::OWNED
            };
            self.collect(index, &index.lower(&field.ty, &scope), search, &mut found);
        }
        found.truncate(MAX_GLUE);
        let more = found.len() > before;
        if more {
            self.by_type.insert(ty, found.into());
        }
        more
    }

    fn collect(&self, index: &Index, ty: &Ty, search: Search, into: &mut Vec<Glue>) {
        match ty {
            _ if search.depth > MAX_DEPTH => {}
            Ty::Tuple(parts) => parts
                .iter()
                .for_each(|part| self.collect(index, part, search.deeper(), into)),
            Ty::Slice(item) => self.collect(
                index,
                item,
                Search {
                    present: false,
                    ..search.deeper()
                },
                into,
            ),
            Ty::Ref(to) if search.behind.is_some() => {
                self.collect(index, to, search.referred(), into)
            }
            Ty::Adt(id, args) if index.is_model_type(*id) => {
                let model = index.type_data(*id).model;
                let lends = index.well_known.lends(*id);
                let is_empty = model.guard.is_some() || model.handle || model.hollow;
                let owns = !is_empty && (!lends || search.behind.is_some());
                let inner = if lends {
                    search.referred()
                } else {
                    search.deeper()
                };
                let shared = search.shared || index.well_known.shares(*id);
                let inner = Search {
                    shared,
                    present: false,
                    ..inner
                };
                for arg in args.iter().filter(|_| owns) {
                    self.collect(index, arg, inner, into);
                }
            }
            Ty::Adt(id, _) if search.behind != Some(false) => {
                for glue in self
                    .by_type
                    .get(id)
                    .map(|known| &**known)
                    .unwrap_or_default()
                {
                    let (shared, present) =
                        (search.shared || glue.shared, search.present && glue.present);
                    match into
                        .iter_mut()
                        .find(|known| known.function == glue.function)
                    {
                        Some(known) => known.present |= present,
                        None => into.push(Glue {
                            shared,
                            present,
                            ..*glue
                        }),
                    }
                }
            }
            _ => {}
        }
    }

    /// What runs when a value of the type goes.
    pub(crate) fn of_type(&self, index: &Index, ty: &Ty) -> Vec<Glue> {
        self.found(index, ty, Search::OWNED)
    }

    /// What runs when something goes that was taken or copied out of what a value only refers to.
    pub(crate) fn behind(&self, index: &Index, ty: &Ty) -> Vec<Glue> {
        self.found(
            index,
            ty,
            Search {
                behind: Some(false),
                ..Search::OWNED
            },
        )
    }

    fn found(&self, index: &Index, ty: &Ty, search: Search) -> Vec<Glue> {
        let mut found = Vec::new();
        if !self.by_type.is_empty() {
            self.collect(index, ty, search, &mut found);
        }
        found
    }
}
