//! Drop glue: the workspace's `Drop` implementations that run when a value of a type is dropped.
//!
//! The content of an `Option`, enum, collection or `Arc` is only dropped if it is known to exist.
//! Either the function that returned the value put it there, or it came out of a call such as
//! `remove`, `take` or `upgrade`. Further rules:
//!
//! - Neither a clone of an `Arc` nor the cloned original is the last owner.
//! - `insert` is assumed to return no old value.
//! - A `Drop` that locks part of its own value never waits, because a guard would borrow the value.
//! - `Weak<T>`, `PhantomData<T>` and `fn() -> T` drop no `T`. Nor does a `Sender<T>` whose receiver
//!   owns the queue.
//! - A condition's variables are dropped in reverse order, so a guard goes before its lock's `Arc`.
//! - `clear`, `truncate`, `retain` and assignment through a guard drop values that other code
//!   stored, unless a branch or `take` showed that there are none.
//! - Fields and tuple parts are dropped in order, after the `Drop` of the whole.
//! - The closure of `unwrap_or_else` runs only where no guard was returned.
//!
//! If a `Drop` implementation takes a lock, dropping the value counts as an acquisition. A `Drop`
//! that runs inside a callee gives only a `note`, because callees usually move or forget the value.
//! A `Drop` that locks a static is also reported from a direct callee.
//!
//! Limits:
//!
//! - A clone that is dropped before its original hides the original's `Drop`.
//! - The result of a stub (a function that never returns) is assumed to contain everything its type
//!   can hold.

use std::collections::HashMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::base::ids::{FnId, TypeId};
use crate::types::Ty;
use crate::types::index::{Index, Mentions, Shape};

/// The maximum number of `Drop` implementations tracked per type. Only types that can hold almost
/// anything have more.
const MAX_GLUE: usize = 8;
/// The maximum depth to which type arguments are searched.
const MAX_DEPTH: u32 = 4;

/// A `Drop` implementation that runs when a value is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Glue {
    pub(crate) function: FnId,
    /// `true` if the value is behind an `Arc` or `Rc`, so it is only dropped with the last
    /// reference.
    pub(crate) shared: bool,
    /// `true` if this `Drop` is known to run. Either every value of the type contains the droppable
    /// part, or the analysis saw it stored in this value. The content of an enum, collection or
    /// `Arc` counts as absent until code stores it.
    pub(crate) present: bool,
}

/// The state of a search for the `Drop` implementations that a type contains.
#[derive(Clone, Copy, Debug)]
struct Search {
    shared: bool,
    present: bool,
    /// If `Some`, only types behind references and `Weak`s count. The flag is `true` once the
    /// search has gone through a reference or `Weak`.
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

/// For each workspace type, the `Drop` implementations that run when a value of it is dropped.
/// Types with none are omitted.
#[derive(Debug, Default)]
pub(crate) struct DropGlue {
    by_type: HashMap<TypeId, Arc<[Glue]>>,
}

impl DropGlue {
    /// Computes the `Drop` implementations that each type runs. Starts at the types that implement
    /// `Drop`, and propagates to the types that own them in fields.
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

    /// Adds the `Drop` implementations of the fields of `ty` to the entry for `ty`. Returns `true`
    /// if any was new.
    fn extend(&mut self, index: &Index, ty: TypeId) -> bool {
        let mut found: Vec<Glue> = self
            .by_type
            .get(&ty)
            .map(|known| known.to_vec())
            .unwrap_or_default();
        let before = found.len();
        let data = index.type_data(ty);
        let mut scope = crate::types::infer::TypeScope::of_module(data.module);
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

    /// Returns the `Drop` implementations that run when a value of the type is dropped.
    pub(crate) fn of_type(&self, index: &Index, ty: &Ty) -> Vec<Glue> {
        self.found(index, ty, Search::OWNED)
    }

    /// Returns the `Drop` implementations of the values that the references and `Weak`s in `ty`
    /// point to. A callee could take or clone such a value.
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
