//! Gives all fields that hold clones of one lock the same, canonical lock class. That is the class
//! of the field for which the lock was created.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use petgraph::unionfind::UnionFind;
use rustc_hash::FxHashMap as HashMap;

use crate::analysis::objects::sources::{Constructions, ObjectId, Source};
use crate::base::locks::LockClass;
use crate::body::flow::patterns::first_name;
use crate::types::index::Index;

/// The aliasing between fields that hold clones of the same lock.
#[derive(Debug, Default)]
pub(super) struct Names {
    /// Maps the class of a field or parameter that only receives clones of another lock to that
    /// lock's class.
    canonical: HashMap<LockClass, LockClass>,
    /// The group number of each class. Classes that have an object in common are in the same group.
    groups: HashMap<LockClass, u32>,
}

type Sources = BTreeMap<LockClass, BTreeSet<Source>>;

impl Names {
    pub(super) fn of(made: &Constructions<'_>, index: &Index) -> Names {
        let sources = sources_of_fields(made);

        let mut receivers: HashMap<ObjectId, Vec<&LockClass>> = HashMap::default();
        for (field, sources) in &sources {
            for source in sources {
                if let Source::Object(object) = source {
                    receivers.entry(*object).or_default().push(field);
                }
            }
        }

        let params = sources_of_params(made, index, |object| receivers.contains_key(object));
        let class_of = |source: &Source| match source {
            Source::Object(object) => made_for(made, *object, receivers.get(object)?, &sources),
            Source::Class(class) => Some(class.clone()),
            Source::Unknown => None,
        };
        let mut next: HashMap<LockClass, LockClass> = HashMap::default();
        for (field, sources) in sources.iter().chain(&params) {
            // Copying the whole struct adds no new source.
            let mut others = sources
                .iter()
                .filter(|source| **source != Source::Class(field.clone()))
                .map(class_of);
            if let Some(Some(first)) = others.next()
                && first != *field
                && others.all(|other| other.as_ref() == Some(&first))
            {
                next.insert(field.clone(), first);
            }
        }

        Names {
            canonical: followed(&next),
            groups: groups(&sources, &receivers),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.canonical.is_empty()
    }

    /// Returns the canonical class for `class`, or `None` if `class` is already canonical.
    pub(super) fn of_lock(&self, class: &LockClass) -> Option<LockClass> {
        match class {
            LockClass::Field { .. } | LockClass::Param { .. } => self.canonical.get(class).cloned(),
            LockClass::Element(of) => self.of_lock(of).map(|of| LockClass::Element(Arc::new(of))),
            _ => None,
        }
    }

    /// Returns the fields whose canonical class is `class`.
    pub(super) fn others<'a>(
        &'a self,
        class: &'a LockClass,
    ) -> impl Iterator<Item = &'a LockClass> {
        self.canonical
            .iter()
            .filter(move |(_, name)| *name == class)
            .map(|(other, _)| other)
    }

    pub(super) fn may_be_one(&self, first: &LockClass, second: &LockClass) -> bool {
        let group = self.groups.get(first);
        group.is_some() && group == self.groups.get(second)
    }
}

fn sources_of_fields(made: &Constructions<'_>) -> Sources {
    let mut all = Sources::new();
    for literal in &made.literals {
        for field in literal.fields.iter().filter(|field| field.is_lock) {
            let class = LockClass::Field {
                owner: literal.owner,
                field: field.name,
            };
            made.sources(
                literal.function,
                &field.place,
                all.entry(class).or_default(),
            );
        }
    }
    for (function, field, place) in &made.assigned {
        if let Some(known) = all.get_mut(*field) {
            made.sources(*function, place, known);
        }
    }
    all
}

/// Returns the sources of each parameter's value, collected over all known callers.
fn sources_of_params(
    made: &Constructions<'_>,
    index: &Index,
    is_stored: impl Fn(&ObjectId) -> bool,
) -> Sources {
    let mut all = Sources::new();
    for (function, index_of_param, mut sources) in made.params() {
        // A call puts its arguments in place of the parameters, but a spawned closure is not
        // called.
        if made.spawners.contains(&function)
            && matches!(sources.first(), Some(Source::Object(object)) if !is_stored(object))
            && let Some(variable) = made.variable_passed_to(function, index_of_param)
        {
            sources = [Source::Class(variable.clone())].into();
        }
        let data = &index.fns[function as usize];
        let at = (index_of_param as usize).checked_sub(usize::from(data.def.self_param.is_some()));
        let name = at
            .and_then(|at| data.def.params.get(at))
            .and_then(|param| first_name(&param.pat));
        if let Some(name) = name {
            all.insert(
                LockClass::Param {
                    function: data.path,
                    name,
                },
                sources,
            );
        }
    }
    all
}

/// Chooses which of the fields that receive a lock gives the lock its class. The first choice is a
/// field of the type whose function creates the lock. The second is the field for which the most
/// functions create a lock. Ties are broken by name.
fn made_for(
    made: &Constructions<'_>,
    object: ObjectId,
    receivers: &[&LockClass],
    sources: &Sources,
) -> Option<LockClass> {
    let maker = made
        .items
        .get(&object.0)
        .and_then(|item| item.rsplit_once("::"))
        .map(|(owner, _)| owner);
    let is_own = |class: &&&LockClass| matches!(class, LockClass::Field { owner, .. } if Some(owner.as_str()) == maker);
    let own = receivers.iter().filter(is_own).min();
    let widest = || {
        receivers
            .iter()
            .min_by_key(|class| (Reverse(sources.get(**class).map_or(0, n_makers)), **class))
    };
    own.or_else(widest).map(|class| (*class).clone())
}

/// Counts the functions that create a lock for a field. Returns 0 if one function creates several,
/// because the field then does not identify a single lock.
fn n_makers(sources: &BTreeSet<Source>) -> usize {
    let makers = sources.iter().filter_map(|source| match source {
        Source::Object((function, _)) => Some(function),
        _ => None,
    });
    let different: BTreeSet<_> = makers.clone().collect();
    if different.len() == makers.count() {
        different.len()
    } else {
        0
    }
}

/// Maps each class to the end of its alias chain. For a cycle, the smallest class in it is used.
fn followed(next: &HashMap<LockClass, LockClass>) -> HashMap<LockClass, LockClass> {
    let ends = next.keys().map(|class| (class, end_of(next, class)));
    ends.filter(|(class, end)| class != end)
        .map(|(class, end)| (class.clone(), end.clone()))
        .collect()
}

fn end_of<'a>(next: &'a HashMap<LockClass, LockClass>, class: &'a LockClass) -> &'a LockClass {
    let mut chain = vec![class];
    let mut end = class;
    while let Some(to) = next.get(end) {
        if let Some(at) = chain.iter().position(|known| *known == to) {
            return chain[at..].iter().min().copied().unwrap_or(end);
        }
        chain.push(to);
        end = to;
    }
    end
}

fn groups(
    sources: &Sources,
    receivers: &HashMap<ObjectId, Vec<&LockClass>>,
) -> HashMap<LockClass, u32> {
    let (mut sets, mut ids) = (UnionFind::new_empty(), BTreeMap::new());
    for (field, sources) in sources {
        let others = sources.iter().filter_map(|source| match source {
            Source::Class(class) => Some(class),
            Source::Object(object) => receivers.get(object)?.first().copied(),
            Source::Unknown => None,
        });
        for other in others {
            let [own, other] =
                [field, other].map(|class| *ids.entry(class).or_insert_with(|| sets.new_set()));
            sets.union(own, other);
        }
    }

    ids.into_iter()
        .map(|(class, id)| (class.clone(), sets.find(id)))
        .collect()
}
