//! Collects the workspace's operations that create or store objects, and traces an object back to
//! where it was created.

use std::cell::RefCell;
use std::collections::BTreeSet;

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::analysis::cuts::MAX_CALL_DEPTH;
use crate::base::locks::{AccessPath, LockClass, Projection, Root};
use crate::body::built::BuiltBody;
use crate::body::constructions::{Construction, FieldSource};
use crate::body::flow::graph::Place;
use crate::syntax::ir::Name;

/// The maximum number of sources tracked for a field. Further sources count as unknown.
const MAX_SOURCES: usize = 32;

/// Identifies an object by the function that created it and the variable it was first bound to.
pub(super) type ObjectId = (u32, u32);

/// The origin of an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Source {
    /// The object was created for this variable, or was first bound to it.
    Object(ObjectId),
    /// The object comes from another field or a static.
    Class(LockClass),
    Unknown,
}

/// A struct expression.
pub(super) struct Literal<'a> {
    pub(super) function: u32,
    pub(super) owner: Name,
    pub(super) object: Option<u32>,
    pub(super) fields: &'a [FieldSource],
}

/// All operations in non-test code that create an object or store one in a field.
#[derive(Default)]
pub(super) struct Constructions<'a> {
    pub(super) literals: Vec<Literal<'a>>,
    /// The position in `literals` of each object, keyed by the variable that holds it.
    pub(super) objects: HashMap<ObjectId, usize>,
    /// The functions that create an object without binding it to a variable. Such a function is
    /// assumed to return that object, unless it is known to return a variable.
    unnamed: HashSet<u32>,
    /// The calls that create an object, each with its callee and arguments.
    pub(super) calls: HashMap<ObjectId, (u32, &'a [Place])>,
    callers: HashMap<u32, Vec<(u32, &'a [Place])>>,
    /// The access path that each function returns, or `None` if it returns several different ones.
    pub(super) returned: HashMap<u32, Option<&'a AccessPath>>,
    pub(super) assigned: Vec<(u32, &'a LockClass, &'a Place)>,
    /// The stores into existing places, as (function, type, destination, stored value).
    put: Vec<(u32, Name, &'a AccessPath, &'a AccessPath)>,
    /// The fields that are initialized somewhere with a pointer to a newly created lock. `shared`
    /// holds those that receive an existing lock.
    pub(super) own: HashSet<&'a LockClass>,
    pub(super) shared: HashSet<&'a LockClass>,
    /// The functions that start a task or thread.
    pub(super) spawners: HashSet<u32>,
    /// The paths of the functions that contain a construction.
    pub(super) items: HashMap<u32, Name>,
    /// The functions at which a search has stopped for lack of budget.
    pub(super) cut_at: RefCell<BTreeSet<u32>>,
}

impl<'a> Constructions<'a> {
    pub(super) fn of(bodies: &'a [BuiltBody]) -> Constructions<'a> {
        let spawners = bodies
            .iter()
            .filter(|body| body.has_spawn)
            .map(|body| body.id.function);
        let mut made = Constructions {
            spawners: spawners.collect(),
            ..Constructions::default()
        };
        for body in bodies
            .iter()
            .filter(|body| !body.made.is_empty() && !body.is_test)
        {
            made.items.insert(body.id.function, body.item);
            for construction in &body.made {
                made.add(body.id.function, construction);
            }
        }
        made
    }

    fn add(&mut self, function: u32, construction: &'a Construction) {
        match construction {
            Construction::Object {
                owner,
                object,
                fields,
            } => {
                match object {
                    Some(object) => drop(
                        self.objects
                            .insert((function, *object), self.literals.len()),
                    ),
                    None => drop(self.unnamed.insert(function)),
                }
                self.literals.push(Literal {
                    function,
                    owner: *owner,
                    object: *object,
                    fields,
                });
            }
            Construction::Call {
                function: callee,
                object,
                args,
            } => {
                self.callers
                    .entry(*callee)
                    .or_default()
                    .push((function, args));
                if let Some(object) = object {
                    self.calls.insert((function, *object), (*callee, args));
                }
            }
            Construction::Assigned { field, place } => self.assigned.push((function, field, place)),
            Construction::Permits { .. } => {}
            Construction::Pointer {
                field,
                is_new: true,
            } => drop(self.own.insert(field)),
            Construction::Pointer {
                field,
                is_new: false,
            } => drop(self.shared.insert(field)),
            Construction::Put { owner, into, given } => {
                self.put.push((function, *owner, into, given))
            }
            Construction::Returned(path) => {
                let known = self.returned.entry(function).or_insert(Some(path));
                *known = known.filter(|known| *known == path);
            }
            Construction::Named(_) | Construction::NamedOutside | Construction::Plain(_) => {}
        }
    }

    /// Returns `true` if a search that has followed `depth` calls may enter `function`.
    pub(super) fn may_enter(&self, function: u32, depth: usize) -> bool {
        let fits = depth < MAX_CALL_DEPTH;
        self.cut_at.borrow_mut().extend((!fits).then_some(function));
        fits
    }

    /// Returns the cyclic access paths, each with the type of the object at which it starts. A path
    /// is cyclic if a pointer to that same object was stored at its end.
    pub(super) fn back_references(&self) -> Vec<(Name, AccessPath)> {
        let mut found = Vec::new();
        for (function, owner, into, given) in &self.put {
            if into.root == given.root {
                found.push((*owner, (*into).clone()));
            }

            // In a setter both paths start at parameters, so look at the callers' arguments.
            let (Root::Param { index: at, .. }, Root::Param { index: by, .. }) =
                (&into.root, &given.root)
            else {
                continue;
            };
            for (_, args) in self.callers.get(function).into_iter().flatten() {
                let path = |index: &u32| {
                    args.get(*index as usize)
                        .and_then(|place| place.path.as_ref())
                };
                let (Some(holder), Some(object)) = (path(at), path(by)) else {
                    continue;
                };
                if object.projections.is_empty()
                    && holder.root == object.root
                    && !holder.projections.is_empty()
                {
                    let mut way = holder.clone();
                    way.projections.extend(into.projections.iter().cloned());
                    found.push((*owner, way));
                }
            }
        }

        found
    }

    /// Returns the parameters of the functions that receive shared objects, each with the sources
    /// of its value.
    pub(super) fn params(&self) -> impl Iterator<Item = (u32, u32, BTreeSet<Source>)> {
        self.callers.iter().flat_map(move |(function, callers)| {
            let n_params = callers
                .iter()
                .map(|(_, args)| args.len())
                .max()
                .unwrap_or(0);
            (0..crate::base::ids::position(n_params)).map(move |at| {
                let mut search = Search {
                    made: self,
                    found: BTreeSet::new(),
                    asked: BTreeSet::new(),
                };
                search.param(*function, at, 0);
                (*function, at, search.found)
            })
        })
    }

    /// Returns the class of the variable that all callers pass for a parameter.
    pub(super) fn variable_passed_to(&self, function: u32, at: u32) -> Option<&LockClass> {
        let mut places = self
            .callers
            .get(&function)?
            .iter()
            .map(|(_, args)| args.get(at as usize));
        let first = places.next()??;
        first.class.as_ref().filter(|class| {
            matches!(class, LockClass::Local { .. }) && places.all(|other| other == Some(first))
        })
    }

    /// Returns `true` if the object is created for its variable, by a struct expression or by a
    /// function that returns a new object.
    pub(super) fn is_new(&self, object: ObjectId, depth: usize) -> bool {
        let yields_new = |callee: &u32| match self.returned.get(callee) {
            Some(Some(AccessPath { projections, .. })) if !projections.is_empty() => {
                matches!(projections.last(), Some(Projection::Holder(_)))
            }
            Some(Some(AccessPath {
                root: Root::Local { binding, .. },
                ..
            })) => self.is_new((*callee, *binding), depth + 1),
            None => self.unnamed.contains(callee),
            _ => false,
        };
        self.objects.contains_key(&object)
            || self
                .calls
                .get(&object)
                .is_some_and(|(callee, _)| self.may_enter(*callee, depth) && yields_new(callee))
    }

    /// Adds the possible sources of the lock at `place` to `into`.
    pub(super) fn sources(&self, function: u32, place: &Place, into: &mut BTreeSet<Source>) {
        let mut search = Search {
            made: self,
            found: std::mem::take(into),
            asked: BTreeSet::new(),
        };
        search.place(function, place, 0);
        *into = search.found;
    }
}

/// A search for the possible sources of an object.
struct Search<'a> {
    made: &'a Constructions<'a>,
    found: BTreeSet<Source>,
    /// The parameters whose callers have already been searched.
    asked: BTreeSet<(u32, u32)>,
}

impl Search<'_> {
    fn param(&mut self, function: u32, at: u32, depth: usize) {
        // Whatever another crate passes is one object. No variable has such a high number.
        if !self.made.callers.contains_key(&function) {
            self.found.insert(Source::Object((function, u32::MAX - at)));
            return;
        }
        let callers = self
            .made
            .callers
            .get(&function)
            .filter(|_| self.made.may_enter(function, depth));
        let Some(callers) = callers.filter(|_| self.found.len() < MAX_SOURCES) else {
            self.found.insert(Source::Unknown);
            return;
        };
        if self.asked.insert((function, at)) {
            for (caller, args) in callers {
                match args.get(at as usize) {
                    Some(place) => self.place(*caller, place, depth + 1),
                    None => drop(self.found.insert(Source::Unknown)),
                }
            }
        }
    }

    fn place(&mut self, function: u32, place: &Place, depth: usize) {
        let whole = place
            .path
            .as_ref()
            .filter(|path| path.projections.is_empty())
            .map(|path| &path.root);
        let source = match (whole, &place.class) {
            (Some(Root::Local { binding, .. }), _) => Source::Object((function, *binding)),
            (Some(Root::Param { body, index, .. }), _) if body.part == 0 => {
                return self.param(function, *index, depth);
            }
            (_, Some(class @ (LockClass::Field { .. } | LockClass::Static(_)))) => {
                Source::Class(class.clone())
            }
            _ => Source::Unknown,
        };
        self.found.insert(source);
    }
}
