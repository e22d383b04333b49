//! Tracks how many functions construct each type, and which fields may hold the same object.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::analysis::objects::sources::{Constructions, ObjectId, Source};
use crate::analysis::workspace::Workspace;
use crate::base::locks::{AccessPath, LockClass};
use crate::body::facts::Body;
use crate::syntax::ir::Name;

/// The maximum number of fields followed to find the objects that one field may hold.
const MAX_FIELDS: usize = 64;

/// The possible contents of each struct field, derived from the workspace's struct expressions and
/// assignments.
#[derive(Debug, Default)]
pub(super) struct Holdings {
    /// The number of functions that construct each type.
    n_makers: HashMap<Name, usize>,
    /// The sources of each field's value.
    sources: HashMap<LockClass, Box<[Source]>>,
    /// The pointer fields that are always initialized with a newly created lock, and are never
    /// reassigned.
    own: HashSet<LockClass>,
    /// The variables that hold a freshly created object.
    made: HashSet<ObjectId>,
}

impl Holdings {
    pub(super) fn of(made: &Constructions<'_>) -> Holdings {
        let mut makers: HashMap<Name, BTreeSet<u32>> = HashMap::default();
        let mut sources: HashMap<LockClass, BTreeSet<Source>> = HashMap::default();
        for literal in &made.literals {
            makers
                .entry(literal.owner)
                .or_default()
                .insert(literal.function);
            for field in literal.fields.iter().filter(|field| !field.is_lock) {
                let class = LockClass::Field {
                    owner: literal.owner,
                    field: field.name,
                };
                made.sources(
                    literal.function,
                    &field.place,
                    sources.entry(class).or_default(),
                );
            }
        }

        for (function, field, place) in &made.assigned {
            if let Some(known) = sources.get_mut(*field) {
                made.sources(*function, place, known);
            }
        }

        let assigned: HashSet<&LockClass> =
            made.assigned.iter().map(|(_, field, _)| *field).collect();
        let own = made
            .own
            .iter()
            .filter(|field| !made.shared.contains(*field) && !assigned.contains(*field));
        let objects = made.objects.keys().chain(made.calls.keys()).copied();
        Holdings {
            n_makers: makers
                .into_iter()
                .map(|(owner, functions)| (owner, functions.len()))
                .collect(),
            sources: sources
                .into_iter()
                .map(|(field, sources)| (field, sources.into_iter().collect()))
                .collect(),
            own: own.map(|field| (*field).clone()).collect(),
            made: objects.filter(|object| made.is_new(*object, 0)).collect(),
        }
    }

    /// Returns `field` and all the sources that its value may have come from, transitively.
    fn origins(&self, field: &LockClass) -> BTreeSet<Source> {
        let mut open = vec![Source::Class(field.clone())];
        let mut found = BTreeSet::new();
        while let Some(source) = open.pop().filter(|_| found.len() < MAX_FIELDS) {
            if source == Source::Unknown || !found.insert(source.clone()) {
                continue;
            }
            if let Source::Class(class) = &source {
                open.extend(self.sources.get(class).into_iter().flatten().cloned());
            }
        }
        found
    }
}

impl Workspace {
    /// Returns the number of non-test functions that construct the type `owner`.
    #[must_use]
    pub fn n_makers(&self, owner: &Name) -> usize {
        self.objects
            .holdings
            .n_makers
            .get(owner)
            .copied()
            .unwrap_or_default()
    }

    /// Returns `true` if a variable holds an object that its function freshly creates.
    #[must_use]
    pub fn is_made_new(&self, function: u32, binding: u32) -> bool {
        self.objects.holdings.made.contains(&(function, binding))
    }

    /// Returns `true` if each object has its own lock behind the pointer `field`. The field must
    /// always be initialized with a new lock, and its struct must not be cloneable.
    #[must_use]
    pub fn has_own_lock(&self, field: &LockClass) -> bool {
        let is_cloned =
            || matches!(field, LockClass::Field { owner, .. } if self.can_be_cloned(*owner));
        self.objects.holdings.own.contains(field) && !is_cloned()
    }

    /// Returns `true` if `field` is a lock, or points to a lock created for it. Two such fields are
    /// always different locks.
    pub(crate) fn declares_lock(&self, field: &LockClass) -> bool {
        !self.is_pointed_to(field) || self.objects.holdings.own.contains(field)
    }

    /// Returns `true` if the two fields may hold the same object, because their values have a
    /// common origin.
    #[must_use]
    pub fn share_object(&self, first: &LockClass, second: &LockClass) -> bool {
        let holdings = &self.objects.holdings;
        first == second
            || !holdings
                .origins(first)
                .is_disjoint(&holdings.origins(second))
    }

    /// Returns the access path of the argument that `body` passes for the parameter `param`.
    /// `point` is the index of the call in `body.points`.
    #[must_use]
    pub fn handed(&self, body: &Body, point: usize, param: u32) -> Option<&AccessPath> {
        let places = self
            .summaries
            .call_args(body.id, crate::base::ids::position(point));
        places.get(param as usize)?.path.as_ref()
    }
}
