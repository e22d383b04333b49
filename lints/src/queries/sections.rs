//! Lists the critical sections of a function, and the accesses to the guarded data in each.

use std::collections::BTreeMap;
use std::sync::Arc;

use interlock_source::internal::{CallBudget, NodeFacts, argument, is_store, is_view, original};
use interlock_source::{
    Acquisition, Body, BodyId, BodyKind, Effect, Held, LockClass, LockFamily, LockRef, Node,
    NodeKind, Overlap, Point, PointKind, Trees, Workspace,
};

use crate::findings::finding::{Finding, place_of};
use crate::queries::branches::{bindings, controls};
use crate::queries::calls::with_callers;
use crate::queries::words::IS_ONE_OBJECT;

/// Methods that add an element to a collection.
pub(crate) const ADDERS: &str = "entry extend insert push push_back";

/// The critical sections of a workspace, outside tests.
pub(crate) struct Sections<'t> {
    trees: &'t Trees<'t>,
    by_function: BTreeMap<u32, Vec<Section<'t>>>,
    by_class: BTreeMap<LockClass, Vec<Section<'t>>>,
}

/// An acquisition, or a call of a function that makes one itself.
#[derive(Clone)]
pub(crate) struct Section<'t> {
    pub(crate) body: &'t Body,
    pub(crate) point: &'t Point,
    /// The acquisition, with the lock named as `body` sees it.
    pub(crate) acquisition: Arc<Acquisition>,
}

/// One access to guarded data.
#[derive(Clone)]
pub(crate) struct Access<'t> {
    pub(crate) section: Section<'t>,
    /// The method call, assignment or read. It may be in a called function.
    pub(crate) node: Node<'t>,
    /// The call of the guarded value's own method that contains `node`, or else `node`.
    pub(crate) outer: Node<'t>,
    /// The node that stands for the access in the section's own function.
    pub(crate) site: Node<'t>,
    /// The fields that lead from the guard to the data.
    pub(crate) fields: Vec<&'static str>,
    /// The method's name, `=` for an assignment, `+=` for an update, or empty for a read.
    pub(crate) verb: &'static str,
    /// `true` if the access depends on another one under the same guard.
    pub(crate) is_checked: bool,
}

/// An access as the function that holds the guard sees it: its node, fields and verb.
type Touch<'t> = (Node<'t>, Vec<&'static str>, &'static str);

/// Returns `true` if `word` is in a list of words that are separated by spaces.
pub(crate) fn is_among(word: &str, words: &str) -> bool {
    words.split(' ').any(|listed| listed == word)
}

impl<'t> Sections<'t> {
    pub(crate) fn of(trees: &'t Trees<'t>) -> Sections<'t> {
        Sections::of_locks(trees, |_| true)
    }

    /// Lists all acquisitions, but follows calls only for the locks that `is_wanted` accepts.
    pub(crate) fn of_locks(
        trees: &'t Trees<'t>,
        is_wanted: impl Fn(&Acquisition) -> bool,
    ) -> Sections<'t> {
        let workspace = trees.workspace();
        let is_followed = |acquisition: &Acquisition| {
            is_wanted(acquisition) || matches!(acquisition.lock.class, LockClass::Param { .. })
        };
        let lockers = workspace.bodies().iter();
        let lockers = lockers.filter(|body| acquisitions(body).next().is_some());

        let mut all = Vec::new();
        for locker in lockers.filter(|body| !workspace.is_non_production(body)) {
            all.extend(acquisitions(locker).map(|(point, acquisition)| Section {
                body: locker,
                point,
                acquisition: Arc::clone(acquisition),
            }));
            if !acquisitions(locker).any(|(_, acquisition)| is_followed(acquisition)) {
                continue;
            }

            let calls = workspace.calls_of(locker.id);
            for (body, point) in calls.filter(|_| locker.id.part == 0) {
                let effects = workspace.effects_where(body, point, |_, n_calls| n_calls <= 1);
                all.extend(effects.into_iter().map(|effect| Section {
                    body,
                    point,
                    acquisition: effect.acquisition,
                }));
            }
        }

        let mut by_function: BTreeMap<u32, Vec<Section<'t>>> = BTreeMap::new();
        let mut by_class: BTreeMap<LockClass, Vec<Section<'t>>> = BTreeMap::new();
        all.retain(|section| !workspace.is_non_production(section.body));
        for section in all {
            let class = section.lock().class.clone();
            by_class.entry(class).or_default().push(section.clone());
            let function = section.body.id.function;
            by_function.entry(function).or_default().push(section);
        }
        Sections {
            trees,
            by_function,
            by_class,
        }
    }

    /// Returns the accesses of each function that has a section for which `is_wanted` holds. The
    /// predicate also receives all sections of the function.
    pub(crate) fn functions(
        &self,
        is_wanted: impl Fn(&Section<'t>, &[Section<'t>]) -> bool,
    ) -> impl Iterator<Item = Vec<Access<'t>>> {
        self.by_function.values().map(move |all| {
            let wanted = all.iter().filter(|section| is_wanted(section, all));
            wanted.flat_map(|section| self.accesses(section)).collect()
        })
    }

    /// Returns the sections that may lock the same object as `lock`.
    pub(crate) fn on(&self, lock: &LockRef) -> impl Iterator<Item = &Section<'t>> {
        let workspace = self.trees.workspace();
        let classes = self.by_class.values();
        classes
            .filter(move |all| workspace.may_be_one_lock(lock, all[0].lock()))
            .flatten()
    }

    /// Returns the bodies that certainly take a lock, themselves or through calls.
    pub(crate) fn takers(&self, lock: &LockRef) -> Vec<(&'t Body, Effect)> {
        let workspace = self.trees.workspace();
        let direct = Vec::from_iter(self.on(lock).map(|section| section.body.id));
        let mut found = Vec::new();
        for body in with_callers(workspace, &direct)
            .into_iter()
            .map(|id| workspace.body(id))
            .filter(|body| !workspace.is_non_production(body))
        {
            let effects = body.points.iter().flat_map(|point| {
                workspace.effects_where(body, point, |wanted, _| wanted.lock.class == lock.class)
            });
            found.extend(
                effects
                    .filter(|effect| effect.assumed.is_none())
                    .map(|effect| (body, effect)),
            );
        }
        found
    }

    /// Returns an access that `is_wanted` accepts, and that may run between the section of `own`
    /// and an earlier one.
    pub(crate) fn conflict(
        &self,
        own: &Access<'t>,
        is_wanted: impl Fn(&Access<'t>) -> bool,
    ) -> Option<Access<'t>> {
        let lock = own.section.lock();
        let classes = self.by_class.iter();
        let twins = classes.filter(|(class, _)| is_namesake(class, &lock.class));
        let twins = twins.flat_map(|(_, all)| all);
        self.on(lock)
            .chain(twins.filter(|other| other.body.span.file == own.section.body.span.file))
            .filter(|other| self.may_race(&own.section, other))
            .flat_map(|other| self.accesses(other))
            .find(is_wanted)
    }

    /// Returns `true` unless threads, `&mut self` or an outer lock keep two sections apart.
    pub(crate) fn may_race(&self, first: &Section<'t>, second: &Section<'t>) -> bool {
        let workspace = self.trees.workspace();
        let is_exclusive = |section: &Section<'_>| {
            workspace
                .exclusive(section.body.id, section.lock())
                .is_some()
        };
        let gates = outer_locks(workspace, first);
        let is_own =
            [Some(first.body.id), first.point.certain_target()].contains(&Some(second.body.id));
        let is_serial = (is_own && is_run_by_one_loop(workspace, first))
            || (is_exclusive(first) && is_exclusive(second));
        workspace.runs_concurrently(first.body.id, second.body.id) != Overlap::Never
            && !is_serial
            && !outer_locks(workspace, second)
                .iter()
                .any(|class| gates.contains(class))
    }

    /// Returns the accesses to the guarded data in a section.
    pub(crate) fn accesses(&self, section: &Section<'t>) -> Vec<Access<'t>> {
        let Some(site) = self.trees.at(section.body.id, section.point) else {
            return Vec::new();
        };
        let callee = section.point.certain_target();
        let inner = callee.and_then(|callee| self.acquisition_in(callee, section));
        let mut touches = Vec::new();
        let first = inner.unwrap_or(site);
        if section.acquisition.family == LockFamily::Map {
            touches.push((first, Vec::new(), first.name()));
        } else if follow(first, Vec::new(), &mut touches) && inner.is_some() {
            touches.clear();
            follow(site, Vec::new(), &mut touches);
        }

        let mut accesses = Vec::new();
        for touch in &touches {
            let outer = touch.0;
            let is_own = outer.body().id.function == section.body.id.function;
            let is_checked = touches.iter().any(|other| controls(other.0, outer));
            let inside = self.touches_in_method(touch);
            let all = std::iter::once(touch).chain(&inside);
            accesses.extend(all.map(|(node, fields, verb)| Access {
                section: section.clone(),
                node: *node,
                outer,
                site: if is_own { outer } else { site },
                fields: fields.clone(),
                verb,
                is_checked: is_checked || inside.iter().any(|other| controls(other.0, *node)),
            }));
        }
        accesses
    }

    /// Returns the accesses that a method of the guarded value makes through `self`.
    fn touches_in_method(&self, (call, fields, verb): &Touch<'t>) -> Vec<Touch<'t>> {
        let target = call
            .receiver()
            .and(call.point())
            .filter(|_| !verb.is_empty());
        let method = target.and_then(|point| self.trees.of(point.certain_target()?));
        let mut touches = Vec::new();
        for variable in method
            .and_then(|function| function.child(0))
            .into_iter()
            .flat_map(Node::uses)
        {
            follow(variable, fields.clone(), &mut touches);
        }
        touches
    }

    /// Returns `true` if a type of this name has a field that is locked somewhere.
    pub(crate) fn is_lock_owner(&self, name: &str) -> bool {
        self.by_class.keys().any(|class| {
            matches!(class, LockClass::Field { owner, .. } if owner.rsplit("::").next() == Some(name))
        })
    }

    fn acquisition_in(&self, callee: BodyId, section: &Section<'t>) -> Option<Node<'t>> {
        let mut own = acquisitions(self.trees.workspace().body(callee));
        let (point, _) =
            own.find(|(_, acquisition)| acquisition.span == section.acquisition.span)?;
        self.trees.at(callee, point)
    }
}

impl Section<'_> {
    pub(crate) fn lock(&self) -> &LockRef {
        &self.acquisition.lock
    }

    /// Returns `true` if another of the sections takes the same lock.
    pub(crate) fn has_partner(&self, all: &[Section<'_>]) -> bool {
        all.iter().any(|other| {
            other.point.span != self.point.span && other.lock().class == self.lock().class
        })
    }
}

impl<'t> Access<'t> {
    /// Returns `true` if the verb is in a list of words.
    pub(crate) fn is(&self, verbs: &str) -> bool {
        is_among(self.verb, verbs)
    }

    /// Returns `true` if `later` locks the same object anew, and no guard is held over both.
    pub(crate) fn is_apart_from(&self, later: &Access<'t>) -> bool {
        let (first, second) = (&self.section, &later.section);
        let is_kept = |held: &Held| {
            held.acquisition.span == first.acquisition.span || first.point.held.contains(held)
        };
        first.body.id == second.body.id
            && first.lock() == second.lock()
            && !first.acquisition.operation.contains("upgradable")
            && first.point.span != second.point.span
            && self.site.precedes(later.site)
            && !second.point.held.iter().any(is_kept)
    }

    /// Returns `true` if the access stores a value.
    pub(crate) fn is_write(&self) -> bool {
        self.is("= +=") || is_store(self.verb)
    }

    /// Returns `true` if both accesses use the same key.
    pub(crate) fn has_key_of(&self, other: &Access<'t>) -> bool {
        self.key()
            .zip(other.key())
            .is_some_and(|(key, other)| key.is_same_expression(other))
    }

    /// Returns the key of a map operation, as an expression of the section's function.
    pub(crate) fn key(&self) -> Option<Node<'t>> {
        let key = match self.node.kind() {
            NodeKind::Index => self.node.child(1),
            _ => self.node.args().next(),
        };
        self.in_caller(original(key?)).map(original)
    }

    /// Returns the stored value: as the access names it, and as the section's function does.
    pub(crate) fn values(&self) -> impl Iterator<Item = Node<'t>> {
        let value = match self.node.kind() {
            NodeKind::Assign => self.node.child(0),
            _ => self.node.args().last(),
        };
        let parts = value.into_iter().flat_map(Node::descendants);
        let passed = parts.filter_map(|part| self.in_caller(part));
        value.into_iter().chain(passed)
    }

    fn in_caller(&self, node: Node<'t>) -> Option<Node<'t>> {
        let lift = |node: Node<'t>, inner: Node<'t>, call: Node<'t>| {
            if inner == call {
                return Some(node);
            }
            argument(original(node), call)
        };
        lift(lift(node, self.node, self.outer)?, self.outer, self.site)
    }
}

impl Finding {
    /// Appends the step of an access that [`Sections::conflict`] has found for `act`.
    pub(crate) fn racing(self, act: &Access<'_>, other: &Access<'_>, message: &str) -> Finding {
        let name = match &other.section.lock().class {
            local @ LockClass::Local { name, .. }
                if is_namesake(local, &act.section.lock().class) =>
            {
                Some(name.as_str())
            }
            _ => None,
        };
        self.because(place_of(other.site), message)
            .by_name(name, IS_ONE_OBJECT)
    }
}

/// Returns `true` for a local lock that is named like a field. The field is taken to hold its
/// clone.
fn is_namesake(local: &LockClass, other: &LockClass) -> bool {
    matches!(
        (local, other),
        (LockClass::Local { name, .. }, LockClass::Field { field, .. }) if name == field
    )
}

fn acquisitions(body: &Body) -> impl Iterator<Item = (&Point, &Arc<Acquisition>)> {
    body.points.iter().filter_map(|point| match &point.kind {
        PointKind::Acquire(acquisition) => Some((point, acquisition)),
        _ => None,
    })
}

/// Returns `true` if a single chain of calls leads to the section from a loop, and no other loop
/// spawns that chain. One task then runs the section again and again.
fn is_run_by_one_loop(workspace: &Workspace, section: &Section<'_>) -> bool {
    let (mut body, mut is_repeated) = (section.body, section.point.in_loop);
    let budget = CallBudget::new(workspace, "callers", body.span);
    while budget.spend() {
        let mut calls = workspace.calls_of(body.id);
        match (calls.next(), calls.next()) {
            (None, _) => break,
            (Some((caller, call)), None) => {
                (body, is_repeated) = (caller, is_repeated | call.in_loop)
            }
            _ => return false,
        }
    }

    let is_started_often = body.parent.is_some_and(|parent| {
        let parent = workspace.body(parent);
        parent.points.iter().any(|point| {
            matches!(&point.kind, PointKind::Spawn(spawn) if spawn.body == Some(body.id))
                && (point.in_loop || parent.kind == BodyKind::Closure)
        })
    });
    is_repeated && !is_started_often
}

/// Returns the locks that the section's function or all its callers hold around it.
fn outer_locks<'w>(workspace: &'w Workspace, section: &Section<'w>) -> Vec<&'w LockClass> {
    let own = section.point.held.iter();
    let around = workspace.gates_around(section.body.id).iter();
    own.map(|held| &held.acquisition.lock.class)
        .chain(around.map(|gate| &gate.class))
        .collect()
}

/// Collects the accesses through `value`, which is a guard or a field behind one. Returns `true` if
/// the function returns the value.
fn follow<'t>(value: Node<'t>, mut fields: Vec<&'static str>, into: &mut Vec<Touch<'t>>) -> bool {
    let Some(parent) = value.parent() else {
        return false;
    };
    let is_first = parent.child(0) == Some(value);
    let is_guard = fields.is_empty();
    let (node, verb) = match parent.kind() {
        NodeKind::Field => {
            fields.push(parent.name());
            return follow(parent, fields, into);
        }
        NodeKind::Function if is_guard => {
            into.push((value, fields, ""));
            return true;
        }
        NodeKind::Await | NodeKind::Try => return follow(parent, fields, into),
        NodeKind::Block if is_guard => return follow(parent, fields, into),
        NodeKind::MethodCall if is_first && is_view(parent.name()) => {
            return follow(parent, fields, into);
        }
        NodeKind::Let | NodeKind::Matches | NodeKind::Match if is_guard => {
            for variable in bindings(parent).flat_map(Node::uses) {
                follow(variable, Vec::new(), into);
            }
            (value, "")
        }
        NodeKind::MethodCall if is_first => (parent, parent.name()),
        NodeKind::Call if is_among(parent.name(), "replace take") => (parent, parent.name()),
        NodeKind::Index if is_first => (parent, "[]"),
        NodeKind::Assign if !is_first => (parent, "="),
        NodeKind::Update if !is_first => (parent, "+="),
        _ => (value, ""),
    };
    into.push((node, fields, verb));
    false
}
