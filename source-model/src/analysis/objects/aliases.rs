//! Finds pairs of field paths that lead to the same object. For example, `shop.clerk.shelf` and
//! `shop.stock` do if the clerk was constructed with a clone of `stock`.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap as HashMap;

use crate::analysis::objects::Aliasing;
use crate::analysis::objects::sources::{Constructions, Literal, ObjectId};
use crate::base::locks::{AccessPath, LockClass, Projection, Root};
use crate::syntax::ir::Name;

/// The maximum length of the field paths that are followed.
const MAX_STEPS: usize = 4;
/// The maximum depth to which functions that return another function's result are followed. It is
/// below the common budget, because each level multiplies the paths.
const MAX_CALLS: u32 = 3;
/// The maximum number of field paths followed from one object.
const MAX_PATHS: usize = 64;

/// A sequence of field names.
type Steps = Vec<Name>;

/// The pairs of field paths that always lead to the same object. Each pair lists the types whose
/// constructors all guarantee this.
#[derive(Debug, Default)]
pub(super) struct PathAliases {
    same: HashMap<(Steps, Steps), Vec<Name>>,
    /// For each locally created object, the access paths that its fields were initialized from.
    made: HashMap<ObjectId, Vec<(Name, AccessPath)>>,
}

/// The value that a field path leads to, as a variable of the constructing function plus
/// projections. The variable is identified by number, not by name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct End {
    root: EndRoot,
    projections: Vec<Projection>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum EndRoot {
    Param(u32, u32),
    Local(u32),
    Static(Name),
}

impl End {
    fn of(path: &AccessPath) -> End {
        let root = match &path.root {
            Root::Param { body, index, .. } => EndRoot::Param(body.part, *index),
            Root::Local { binding, .. } => EndRoot::Local(*binding),
            Root::Static(name) => EndRoot::Static(*name),
        };
        End {
            root,
            projections: path.projections.clone(),
        }
    }
}

impl PathAliases {
    pub(super) fn of(made: &Constructions<'_>) -> PathAliases {
        let assigned: BTreeSet<(Name, Name)> = made
            .assigned
            .iter()
            .filter_map(|(_, class, _)| owned(class))
            .collect();
        let mut by_type: BTreeMap<Name, BTreeSet<(Steps, Steps)>> = BTreeMap::new();
        for literal in &made.literals {
            let pairs = pairs(made, literal, &assigned);
            let known = by_type
                .entry(literal.owner)
                .or_insert_with(|| pairs.clone());
            known.retain(|pair| pairs.contains(pair));
        }

        let mut same: HashMap<(Steps, Steps), Vec<Name>> = HashMap::default();
        for (owner, pairs) in by_type {
            for pair in pairs {
                same.entry(pair).or_default().push(owner);
            }
        }

        for (owner, way) in made.back_references() {
            if let Some(steps) =
                steps_of(&way).filter(|steps| !steps.is_empty() && steps.len() <= MAX_STEPS)
            {
                let owners = same.entry((Steps::new(), steps)).or_default();
                if !owners.contains(&owner) {
                    owners.push(owner);
                }
            }
        }

        let mut objects = HashMap::default();
        for literal in &made.literals {
            let Some(object) = literal.object else {
                continue;
            };
            let fields = literal
                .fields
                .iter()
                .filter(|field| !assigned.contains(&(literal.owner, field.name)));
            let known = fields.filter_map(|field| Some((field.name, field.place.path.clone()?)));
            objects.insert((literal.function, object), known.collect());
        }

        PathAliases {
            same,
            made: objects,
        }
    }

    /// Replaces a field of a locally created object by the field's initializer. After
    /// `let a = A { f: x.clone() }`, the path `a.f.g` becomes `x.g`.
    pub(super) fn resolved(&self, path: &AccessPath) -> AccessPath {
        let mut path = path.clone();
        for _ in 0..MAX_STEPS {
            let Root::Local { body, binding, .. } = &path.root else {
                break;
            };
            let Some(Projection::Field(first)) = path.projections.first() else {
                break;
            };
            let mut fields = self
                .made
                .get(&(body.function, *binding))
                .into_iter()
                .flatten();
            let Some((_, given)) = fields.find(|(name, _)| name == first) else {
                break;
            };
            let is_plain = !given
                .projections
                .iter()
                .any(|step| matches!(step, Projection::Holder(_)));
            if !is_plain {
                break;
            }

            let rest = path.projections.split_off(1);
            path = given.clone();
            path.projections.extend(rest);
        }
        path
    }

    /// Determines whether two access paths lead to the same object, and how certain that is.
    pub(super) fn meeting(
        &self,
        first: &AccessPath,
        second: &AccessPath,
        class: &LockClass,
    ) -> Option<Aliasing> {
        let (first, second) = (self.resolved(first), self.resolved(second));
        if first == second {
            return Some(Aliasing::Certain);
        }
        if self.same.is_empty() || first.root != second.root {
            return None;
        }

        let (first, second) = (steps_of(&first)?, steps_of(&second)?);
        let (short, long) = if (first.len(), &first) < (second.len(), &second) {
            (first, second)
        } else {
            (second, first)
        };

        let n_before = short.iter().zip(&long).take_while(|(a, b)| a == b).count();
        let n_behind = short
            .iter()
            .rev()
            .zip(long.iter().rev())
            .take_while(|(a, b)| a == b)
            .count();
        for before in 0..=n_before {
            for behind in 0..=n_behind.min(short.len() - before) {
                let middle = |steps: &Steps| steps[before..steps.len() - behind].to_vec();
                let pair = (middle(&short), middle(&long));
                let Some(owners) = self.same.get(&pair) else {
                    continue;
                };
                if !pair.0.is_empty() {
                    return Some(Aliasing::Certain);
                }
                if let Some(owner) = owners
                    .iter()
                    .find(|owner| declares(owner, &short, behind, class))
                {
                    let way = pair
                        .1
                        .iter()
                        .map(Name::as_str)
                        .collect::<Vec<_>>()
                        .join(".");
                    return Some(Aliasing::Assumed(format!(
                        "`{way}` of a `{owner}` leads back to that same `{owner}`"
                    )));
                }
            }
        }
        None
    }
}

/// Returns `true` if the object that a cyclic field path returns to may be of type `owner`. If the
/// lock is a direct field of that object, the lock's class tells the type.
fn declares(owner: &Name, steps: &Steps, behind: usize, class: &LockClass) -> bool {
    match class {
        LockClass::Field { owner: own, field } if behind == 1 && steps.last() == Some(field) => {
            own == owner
        }
        _ => true,
    }
}

fn owned(class: &LockClass) -> Option<(Name, Name)> {
    match class {
        LockClass::Field { owner, field } => Some((*owner, *field)),
        _ => None,
    }
}

/// Returns the field names along a path. Guarded data counts as part of the object that contains
/// the lock.
fn steps_of(path: &AccessPath) -> Option<Steps> {
    let mut steps = Steps::new();
    for projection in &path.projections {
        match projection {
            Projection::Field(name) => steps.push(*name),
            Projection::Guarded => {}
            Projection::Getter(name) => steps.push(format!("{name}()").into()),
            Projection::Element | Projection::Call(_) | Projection::Holder(_) => return None,
        }
    }
    Some(steps)
}

/// Returns the pairs of field paths from a new object that lead to the same target.
fn pairs(
    made: &Constructions<'_>,
    literal: &Literal<'_>,
    assigned: &BTreeSet<(Name, Name)>,
) -> BTreeSet<(Steps, Steps)> {
    let mut walk = Walk {
        made,
        assigned,
        found: Vec::new(),
        n_calls: 0,
    };
    walk.fields(literal, &Steps::new());
    if let Some(object) = literal.object {
        walk.found.push((
            Steps::new(),
            End {
                root: EndRoot::Local(object),
                projections: Vec::new(),
            },
        ));
    }

    walk.found
        .sort_by(|a, b| (&a.1, a.0.len(), &a.0).cmp(&(&b.1, b.0.len(), &b.0)));
    let mut pairs = BTreeSet::new();
    for one in walk.found.chunk_by(|a, b| a.1 == b.1) {
        for (at, (short, _)) in one.iter().enumerate() {
            let others = one[at + 1..].iter().map(|(long, _)| long);
            // Paths that start with the same field are recorded for that field's type instead.
            pairs.extend(
                others
                    .filter(|long| long.first() != short.first())
                    .map(|long| (short.clone(), long.clone())),
            );
        }
    }
    pairs
}

struct Walk<'a> {
    made: &'a Constructions<'a>,
    assigned: &'a BTreeSet<(Name, Name)>,
    found: Vec<(Steps, End)>,
    /// The call depth of the function being examined.
    n_calls: u32,
}

impl Walk<'_> {
    fn fields(&mut self, literal: &Literal<'_>, steps: &Steps) {
        for field in literal
            .fields
            .iter()
            .filter(|field| !self.assigned.contains(&(literal.owner, field.name)))
        {
            if let Some(path) = &field.place.path {
                self.follow(
                    literal.function,
                    path,
                    &[steps.as_slice(), &[field.name]].concat(),
                );
            }
        }
    }

    /// Records the target of a field path, and follows the path further from there.
    fn follow(&mut self, function: u32, path: &AccessPath, steps: &Steps) {
        if steps.len() > MAX_STEPS || self.found.len() >= MAX_PATHS {
            return;
        }
        if let Some(Projection::Holder(name)) = path.projections.last() {
            let mut inner = path.clone();
            inner.projections.pop();
            self.follow(function, &inner, &[steps.as_slice(), &[*name]].concat());
            return;
        }
        self.found.push((steps.clone(), End::of(path)));
        let Root::Local { binding, .. } = &path.root else {
            return;
        };
        if !path.projections.is_empty() {
            return;
        }
        let object = (function, *binding);
        if let Some(literal) = self.made.objects.get(&object) {
            self.fields(&self.made.literals[*literal], steps);
        } else if let Some((callee, args)) = self.made.calls.get(&object) {
            self.through_call(function, *callee, args, steps);
        }
    }

    /// Follows the arguments that `callee` stores in the object it returns, and records them as
    /// access paths of the calling `function`.
    fn through_call(
        &mut self,
        function: u32,
        callee: u32,
        args: &[crate::body::flow::graph::Place],
        steps: &Steps,
    ) {
        let Some(Some(returned)) = self.made.returned.get(&callee) else {
            return;
        };
        if self.n_calls >= MAX_CALLS {
            self.made.cut_at.borrow_mut().insert(callee);
            return;
        }

        self.n_calls += 1;
        let mut inner = Walk {
            made: self.made,
            assigned: self.assigned,
            found: Vec::new(),
            n_calls: self.n_calls,
        };
        inner.follow(callee, returned, steps);

        for (steps, end) in inner.found {
            let EndRoot::Param(0, index) = end.root else {
                continue;
            };
            let Some(path) = args
                .get(index as usize)
                .and_then(|place| place.path.as_ref())
            else {
                continue;
            };
            let mut path = path.clone();
            path.projections.extend(end.projections);
            self.follow(function, &path, &steps);
        }
        self.n_calls -= 1;
    }
}
