//! Holdings: in how many places a type is made, and which fields may have got one object between them.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::facts::Body;
use crate::ir::Name;
use crate::locks::{AccessPath, LockClass};
use crate::objects::sources::{Made, ObjectId, Source};
use crate::workspace::Workspace;

/// Fields that are followed to find what one may hold.
const MAX_FIELDS: usize = 64;

/// What the fields of all types hold, as far as constructions tell.
#[derive(Debug, Default)]
pub(super) struct Holdings {
    /// How many functions make a value of a type.
    n_makers: HashMap<Name, usize>,
    /// Where what a field holds comes from.
    sources: HashMap<LockClass, Box<[Source]>>,
    /// Fields that point to a lock which every construction makes for them.
    own: HashSet<LockClass>,
    /// Variables that stand for what was made for them.
    made: HashSet<ObjectId>,
}

impl Holdings {
    pub(super) fn of(made: &Made<'_>) -> Holdings {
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

    /// Where what a field holds may have been before, and the field itself.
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
    /// How many functions make a value of a type, outside tests.
    #[must_use]
    pub fn n_makers(&self, owner: &Name) -> usize {
        self.objects
            .holdings
            .n_makers
            .get(owner)
            .copied()
            .unwrap_or_default()
    }

    /// Whether a variable stands for an object that its function makes for it.
    #[must_use]
    pub fn is_made_new(&self, function: u32, binding: u32) -> bool {
        self.objects.holdings.made.contains(&(function, binding))
    }

    /// Whether a field points to a lock that is made for it wherever its type is, and no clone has it, either.
    #[must_use]
    pub fn has_own_lock(&self, field: &LockClass) -> bool {
        let is_cloned =
            || matches!(field, LockClass::Field { owner, .. } if self.can_be_cloned(*owner));
        self.objects.holdings.own.contains(field) && !is_cloned()
    }

    /// True if a field is a lock, or points to one that is made for it: two such fields are two locks.
    pub(crate) fn declares_lock(&self, field: &LockClass) -> bool {
        !self.is_pointed_to(field) || self.objects.holdings.own.contains(field)
    }

    /// Whether some construction gives two fields one object.
    #[must_use]
    pub fn share_object(&self, first: &LockClass, second: &LockClass) -> bool {
        let holdings = &self.objects.holdings;
        first == second
            || !holdings
                .origins(first)
                .is_disjoint(&holdings.origins(second))
    }

    /// What a body hands over at one of its points, as it names that itself.
    #[must_use]
    pub fn handed(&self, body: &Body, point: usize, param: u32) -> Option<&AccessPath> {
        let places = self
            .summaries
            .handed_over(body.id, crate::index::position(point));
        places.get(param as usize)?.path.as_ref()
    }
}
