//! The operations on a shared object that a fix has traded for others, and their return in any words.
//!
//! These are read from the events of the function and its callees. So they are still seen in a new getter, under a
//! negation or with another import, where the text of the old line is not.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lints::Certainty;
use interlock_source::internal::Behaviour;
use interlock_source::{Function, Mode, Workspace};

use super::watch::place_of_line;
use crate::base::callee::bare_name;
use crate::base::evidence::Evidence;
use crate::base::words::{tokens, words};
use crate::events::{Event, LOOP, Role, TASK, Trace};
use crate::manifest::{Watch, WatchedObject};
use crate::{Place, QualifierKey};

const ORDERINGS: [&str; 5] = ["Relaxed", "Acquire", "Release", "AcqRel", "SeqCst"];
/// The operation that has no object, and may order the accesses to any.
const FENCE: &str = "fence";
const LOAD: &str = "load";
/// The name of every way to take a lock. The findings of a function tell these apart.
const ACQUIRE: &str = "lock";

/// The operations on one object, each with the place of its first use.
type Operations = BTreeMap<String, Place>;

impl WatchedObject {
    /// Returns the objects on which the two versions of a function have different operations.
    pub(crate) fn changed(
        (before, after): (&Workspace, &Workspace),
        (old, new): (&Function, &Function),
    ) -> Vec<WatchedObject> {
        let (old_trees, new_trees) = (before.trees(), after.trees());
        let (old, new) = (Trace::of(&old_trees, old), Trace::of(&new_trees, new));
        if old.is_cut || new.is_cut {
            return Vec::new();
        }
        let mut objects = Vec::new();
        // The code of a helper that the fix adds is the function's own.
        let is_added = |event: Event<'_, '_>| {
            event.depth() == 0 || before.find_functions(&event.node().body().item).is_empty()
        };
        let own = objects_of(&old, &|event| is_watched(event) && event.depth() == 0);
        for name in own.union(&objects_of(&new, &|event| {
            is_watched(event) && is_added(event)
        })) {
            let versions = |has_orderings: bool| {
                let [old, new] = [&old, &new].map(|trace| operations(trace, name, has_orderings));
                [old, new].map(|operations| Vec::from_iter(operations.into_keys()))
            };
            let (was_locked, was_repeated) = (is_locked(&old, name), is_repeated(&old, name));
            let [old, new] = [false, true]
                .map(versions)
                .into_iter()
                .find(|[old, new]| old != new)
                .unwrap_or_default();
            objects.push(WatchedObject {
                name: name.clone(),
                old,
                new,
                n_lost: 0,
                n_gained: 0,
                n_cures: 0,
                was_locked,
                was_repeated,
            });
        }

        let is_cure = |event: Event<'_, '_>| is_signal(event) || event.role() == Role::Acquire;
        let cures = objects_of(&new, &|event| is_cure(event) && is_added(event));
        // A counter or a read comes and goes for many reasons, unless it takes the place of another operation.
        objects.retain(|it| {
            it.gained().next().is_some() && (it.lost().next().is_some() || cures.contains(&it.name))
        });
        for object in &mut objects {
            object.n_lost = match object.is_addition() {
                true => object.count_waits(after),
                false => object.uses(after, object.telling()).len(),
            };
            object.n_gained = object.uses(after, object.gained()).len();
            object.n_cures = object.count_cures(&new);
        }
        objects
    }

    fn lost(&self) -> impl Iterator<Item = &String> {
        self.old.iter().filter(|it| !self.new.contains(it))
    }

    /// Returns the lost operations that tell of the bug wherever they are. Any function may read.
    fn telling(&self) -> impl Iterator<Item = &String> {
        self.lost().filter(|it| *it != LOAD)
    }

    fn gained(&self) -> impl Iterator<Item = &String> {
        self.new.iter().filter(|it| !self.old.contains(it))
    }

    fn is_addition(&self) -> bool {
        self.lost().next().is_none()
    }

    fn is_added_lock(&self) -> bool {
        self.is_addition() && self.gained().eq([ACQUIRE])
    }

    fn has_orderings(&self) -> bool {
        self.old.iter().chain(&self.new).any(|it| it.contains(' '))
    }

    /// Returns the place of the old operations, if they are all that a function has again.
    fn returned_in(&self, workspace: &Workspace, function: &Function) -> Option<Place> {
        let trees = workspace.trees();
        let trace = Trace::of(&trees, function);
        let today = operations(&trace, &self.name, self.has_orderings());
        let is_as_before = today.keys().all(|it| self.old.contains(it))
            && self.lost().all(|it| today.contains_key(it));
        // A lock around an atomic may do what the fix did, and so may the end of one around a blocking call.
        let may_be_cured = !self.is_addition()
            && (is_locked(&trace, &self.name) != self.was_locked || self.is_retried(&trace));
        // A signal on another object is of use only if a waiter has moved there too.
        let has_cure = self.count_cures(&trace) > self.n_cures
            && (!self.is_addition()
                || self.is_added_lock()
                || self.count_waits(workspace) < self.n_lost);
        let is_exclusive = self.is_added_lock() && takes_mut_self(workspace, function);
        if trace.is_cut || !is_as_before || may_be_cured || has_cure || is_exclusive {
            return None;
        }
        if let Some(lost) = self.lost().next() {
            return Some(today[lost].clone());
        }
        // One way to wake is as good as another. The signal may have moved to a caller, or the object may have a new name.
        let is_own_signal = |event: Event<'_, '_>| is_signal(event) && event.depth() == 0;
        let is_gone = !objects_of(&trace, &is_own_signal).contains(&self.name)
            && !self.is_passed_on(&trace)
            && !self.is_signalled_from(workspace, function)
            // A lock that a caller has had all along may cover the function too, but its signal does not.
            && (self.has_less_of_gained(workspace) && !self.is_added_lock()
                || !self.is_in_caller(workspace, function))
            && self.is_in_use(workspace);
        is_gone.then(|| place_of_line(workspace, function, None))
    }

    /// Returns `true` if the traced code names the object outside its known operations, as in an array to loop over.
    fn is_passed_on(&self, trace: &Trace<'_>) -> bool {
        let (workspace, paths) = (trace.workspace, BTreeSet::from_iter(trace.functions()));
        let traced = workspace
            .functions()
            .iter()
            .filter(|it| paths.contains(&it.path));
        let code =
            Vec::from_iter(traced.map(|function| tokens(workspace.text(function.span)))).join(" ");
        let (all, name) = (Vec::from_iter(code.split(' ')), bare_name(&self.name));
        let is_static = name.starts_with(char::is_uppercase);
        let mentions = all
            .windows(2)
            .filter(|pair| pair[1] == name && (is_static || pair[0] == "."));
        let known = trace.events().filter(|event| is_on(*event, &self.name));
        mentions.count() > BTreeSet::from_iter(known.map(|event| event.node().span())).len()
    }

    /// Returns `true` if an added signal has moved to code that a function runs out of its trace's sight, such as a destructor.
    pub(super) fn is_signalled_from(&self, workspace: &Workspace, function: &Function) -> bool {
        if !self.is_addition() {
            return false;
        }
        let (places, trees) = (self.uses(workspace, self.gained()), workspace.trees());
        let traced = BTreeSet::from_iter(Trace::of(&trees, function).functions());
        let mut run = workspace
            .reach(function)
            .bodies
            .into_iter()
            .map(|id| workspace.body(id).item);
        places.len() >= self.n_gained
            && run.any(|item| {
                !traced.contains(&item) && places.iter().any(|place| place.item == *item)
            })
    }

    /// Returns `true` if a caller of a function has the gained operations, which may have moved there.
    fn is_in_caller(&self, workspace: &Workspace, function: &Function) -> bool {
        let (trees, name) = (workspace.trees(), bare_name(&function.path));
        let others = workspace.functions().iter();
        let mut callers = others.filter(|it| !it.is_test && workspace.text(it.span).contains(name));
        callers.any(|caller| {
            let trace = Trace::of(&trees, caller);
            let today = operations(&trace, &self.name, false);
            trace.functions().any(|path| path == function.path)
                && self.gained().any(|it| today.contains_key(it))
        })
    }

    /// Returns the place of an old operation, if the workspace as a whole has traded a new one for it, and one
    /// function has all that was lost.
    fn returned_anywhere(&self, workspace: &Workspace, file: &str) -> Option<Place> {
        let mut places = self.uses(workspace, self.telling());
        if places.len() <= self.n_lost || !self.has_less_of_gained(workspace) {
            return None;
        }
        let trees = workspace.trees();
        let has_all = |function: &Function| {
            let trace = Trace::of(&trees, function);
            let today = operations(&trace, &self.name, self.has_orderings());
            self.lost().all(|it| today.contains_key(it))
        };
        // The place may be in a setter, whose caller has the rest.
        places.retain(|place| {
            let (name, functions) = (bare_name(&place.item), workspace.functions().iter());
            let mut users =
                functions.filter(|it| !it.is_test && workspace.text(it.span).contains(name));
            users.any(has_all)
        });
        places.into_iter().max_by_key(|place| place.file == file)
    }

    /// Counts what can take the place of the fix: other objects of the kind that it has added, fences for an ordering,
    /// and else conditional exchanges.
    fn count_cures<'t>(&self, trace: &Trace<'t>) -> usize {
        if self.is_addition() {
            let is_alike = |event: Event<'_, '_>| match self.is_added_lock() {
                true => event.depth() == 0 && matches!(event.role(), Role::Acquire | Role::Atomic),
                false => is_signal(event),
            };
            let mut others = objects_of(trace, &is_alike);
            others.remove(&self.name);
            return others.len();
        }
        let is_cure = |event: &Event<'_, 't>| match self.has_orderings() {
            true => self.is_fitting_fence(trace, *event),
            false => {
                is_on(*event, &self.name)
                    && Behaviour::ExchangesIfUnchanged.has_name(event.node().name())
            }
        };
        trace.events().filter(is_cure).count()
    }

    /// Returns `true` for a fence that gives the object's accesses each ordering that the fix has given them.
    fn is_fitting_fence<'t>(&self, trace: &Trace<'t>, fence: Event<'_, 't>) -> bool {
        let is_fence = fence.role() != Role::Call && fence.node().name() == FENCE;
        let gives = |ordering: &str| {
            let is_enough = [ordering, "AcqRel", "SeqCst"]
                .iter()
                .any(|it| fence.has(&QualifierKey::With.of(*it)));
            let mut accesses = trace.events().filter(|event| is_on(*event, &self.name));
            match ordering {
                "Acquire" => is_enough && accesses.any(|access| access.precedes(fence)),
                "Release" => is_enough && accesses.any(|access| fence.precedes(access)),
                _ => ordering == "Relaxed",
            }
        };
        is_fence
            && self
                .gained()
                .flat_map(|it| it.split(' ').skip(1))
                .all(gives)
    }

    /// Returns `true` if the lost operations wait or send, and a new loop repeats them until they succeed.
    fn is_retried(&self, trace: &Trace<'_>) -> bool {
        let is_lost = |event: &Event<'_, '_>| {
            is_on(*event, &self.name) && self.lost().any(|it| *it == event.name().operation)
        };
        let events = Vec::from_iter(trace.events().filter(is_lost));
        let retries = |event: &Event<'_, '_>| {
            event.role().is_signal() && event.has(&QualifierKey::Inside.of(LOOP))
        };
        !self.was_repeated && !events.is_empty() && events.iter().all(retries)
    }

    /// Returns `true` if a function has all that the fix added in place of a write, so that an old `load` is only a fast path.
    fn only_reads_first(&self, trace: &Trace<'_>) -> bool {
        let today = operations(trace, &self.name, false);
        let writes = Vec::from_iter(self.telling());
        !self.has_orderings()
            && !writes.is_empty()
            && !writes.iter().any(|it| today.contains_key(*it))
            && self.gained().all(|it| today.contains_key(it))
    }

    /// Returns `true` if some code has an old operation that no cure needs.
    fn is_written_in(&self, code: &str) -> bool {
        words(code).any(|word| word != LOAD && self.old.iter().any(|it| it == word))
    }

    fn has_less_of_gained(&self, workspace: &Workspace) -> bool {
        self.uses(workspace, self.gained()).len() < self.n_gained
    }

    /// Returns the places of these operations on the object in a workspace, outside tests.
    fn uses<'o>(
        &self,
        workspace: &Workspace,
        operations: impl Iterator<Item = &'o String>,
    ) -> Vec<Place> {
        let operations = BTreeSet::from_iter(operations.cloned());
        self.places(workspace, &|event| {
            operations.contains(&label(event, self.has_orderings()))
        })
    }

    fn count_waits(&self, workspace: &Workspace) -> usize {
        let waits = |event: Event<'_, '_>| matches!(event.role(), Role::Wait | Role::Receive);
        self.places(workspace, &waits).len()
    }

    fn is_in_use(&self, workspace: &Workspace) -> bool {
        !self.places(workspace, &|_| true).is_empty()
    }

    fn places(&self, workspace: &Workspace, counts: &dyn Fn(Event<'_, '_>) -> bool) -> Vec<Place> {
        let (trees, field) = (workspace.trees(), bare_name(&self.name));
        // Only a function that names the object leads to its events, which is quicker to tell.
        let functions = (workspace.functions().iter())
            .filter(|it| !it.is_test && workspace.text(it.span).contains(field));
        let mut places = BTreeMap::new();
        for function in functions {
            let trace = Trace::of(&trees, function);
            let own = trace
                .events()
                .filter(|event| is_on(*event, &self.name) && counts(*event));
            places.extend(own.map(|event| (event.node().span(), event.place())));
        }
        places.into_values().collect()
    }
}

impl Watch {
    /// Returns the evidence that an object is used as it was before the fix.
    pub(crate) fn returned_operations(
        &self,
        workspace: &Workspace,
        has_changed: bool,
    ) -> Option<Evidence> {
        self.objects.first()?;
        let functions = self.functions(workspace);
        self.objects.iter().find_map(|object| {
            let place = match functions[..] {
                [only] if self.lookalikes.is_empty() => object.returned_in(workspace, only),
                _ if has_changed => object.returned_anywhere(workspace, &self.file),
                _ => None,
            }?;
            let [lost, gained] = [
                Vec::from_iter(object.lost()),
                Vec::from_iter(object.gained()),
            ]
            .map(|operations| {
                Vec::from_iter(operations.iter().map(|it| format!("`{it}`"))).join(" and ")
            });
            let (name, function) = (&object.name, &self.function);
            let message = match lost.is_empty() {
                true => format!(
                    "the fix added {gained} on `{name}` to `{function}`, which is gone again"
                ),
                false => format!(
                    "`{name}` gets {lost} again, which the fix of `{function}` replaced by {gained}"
                ),
            };
            Some(Evidence::new(Certainty::Derived, place, message))
        })
    }

    /// Returns `true` if the function is gone or lacks a signal or lock that the fix added.
    pub(crate) fn lacks_addition(&self, workspace: &Workspace) -> bool {
        let mut added = self.objects.iter().filter(|it| it.is_addition());
        added.any(|object| {
            let trees = workspace.trees();
            !self.functions(workspace).into_iter().any(|function| {
                let today = operations(&Trace::of(&trees, function), &object.name, false);
                object.gained().all(|it| today.contains_key(it))
            })
        })
    }

    /// Returns `true` if old `code` is now part of another cure, as a `load` is in a new loop around `compare_exchange`.
    pub(crate) fn is_cured_otherwise(
        &self,
        workspace: &Workspace,
        function: &Function,
        code: &str,
    ) -> bool {
        let trees = workspace.trees();
        let mut named = (self.objects.iter())
            .filter(|it| !it.is_addition())
            .filter(|it| words(code).any(|word| word == bare_name(&it.name)));
        named.any(|object| {
            let trace = Trace::of(&trees, function);
            let is_needed =
                object.count_cures(&trace) > object.n_cures || object.only_reads_first(&trace);
            (is_needed && !object.is_written_in(code)) || object.is_retried(&trace)
        })
    }
}

fn takes_mut_self(workspace: &Workspace, function: &Function) -> bool {
    let (head, _) = workspace
        .text(function.span)
        .split_once('{')
        .unwrap_or_default();
    tokens(head).contains("& mut self")
}

/// Returns `true` for an event on a lock, an atomic or a primitive for signals.
fn is_watched(event: Event<'_, '_>) -> bool {
    event.role() >= Role::Acquire
}

/// Returns `true` for such an event on `object`. One in a spawned task does not hold the function up.
fn is_on(event: Event<'_, '_>, object: &str) -> bool {
    is_watched(event)
        && event.declared_object() == Some(object)
        && !event.has(&QualifierKey::Inside.of(TASK))
}

/// Returns `true` for an event that ends a wait of other code, or waits for its end.
fn is_signal(event: Event<'_, '_>) -> bool {
    event.role() >= Role::Send
}

fn objects_of(trace: &Trace<'_>, counts: &dyn Fn(Event<'_, '_>) -> bool) -> BTreeSet<String> {
    let events = trace
        .events()
        .filter(|event| event.declared_object().is_some() && counts(*event));
    events
        .filter_map(|event| Some(event.declared_object()?.to_owned()))
        .collect()
}

/// Returns `true` if an operation on an object is in a loop.
fn is_repeated(trace: &Trace<'_>, object: &str) -> bool {
    let mut events = trace.events().filter(|event| is_on(*event, object));
    events.any(|event| event.has(&QualifierKey::Inside.of(LOOP)))
}

/// Returns `true` if all operations on an object are under a lock. A shared one does not protect an atomic.
fn is_locked(trace: &Trace<'_>, object: &str) -> bool {
    let is_shared = |event: Event<'_, '_>| {
        event
            .node()
            .acquisition()
            .is_some_and(|it| it.mode == Mode::Shared)
    };
    let may_be_shared = trace.events().any(is_shared);
    let mut events = trace.events().filter(|event| is_on(*event, object));
    events.all(|event| {
        event.qualifiers().any(|it| it.key == QualifierKey::Under)
            && (event.role().is_signal() || !may_be_shared)
    })
}

fn operations(trace: &Trace<'_>, object: &str, has_orderings: bool) -> Operations {
    let mut operations = Operations::new();
    for event in trace.events().filter(|event| is_on(*event, object)) {
        operations
            .entry(label(event, has_orderings))
            .or_insert_with(|| event.place());
    }
    operations
}

/// Names an operation, as `load` or `load Acquire`.
fn label(event: Event<'_, '_>, has_orderings: bool) -> String {
    if event.role() == Role::Acquire {
        return ACQUIRE.to_owned();
    }
    let constants = event
        .qualifiers()
        .filter(|it| has_orderings && it.key == QualifierKey::With);
    let orderings = constants
        .map(|it| it.value.as_str())
        .filter(|it| ORDERINGS.contains(it));
    Vec::from_iter(std::iter::once(event.name().operation.as_str()).chain(orderings)).join(" ")
}
