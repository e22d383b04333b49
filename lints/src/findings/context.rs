//! The inputs available to a lint's check: the workspace, the lock graph and the configuration.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lockgraph::LockGraph;
use interlock_source::internal::{
    Feasibility, Sameness, best_path, derivation, node_around, node_at, sameness,
};
use interlock_source::{
    Acquisition, Aliasing, Assumption, Body, BodyId, ChainStep, Effect, Held, KeyComparisons,
    LockClass, LockFamily, Mode, Node, NodeKind, Point, PointKind, Projection, Root, Span,
    TextRange, Trees, Wait, Workspace,
};

use crate::findings::finding::Finding;
use crate::findings::shards::{is_shard_of, takes_each};
use crate::{Certainty, Config, Level};

/// The maximum length of a call chain that includes an assumed call target. A finding with a longer
/// chain is only a note.
pub(crate) const MAX_ASSUMED_CHAIN: usize = 3;

/// The maximum number of re-entries reported per source location. A pair of acquisitions is skipped
/// once both of its locations have reached this limit.
const MAX_PAIRS: usize = 8;

/// The maximum number of re-entries reported for a function that directly locks several elements of
/// one collection. They all merge into one finding, and each costs a search of the function's code.
/// Half of the limit is reserved for re-entries at a new location.
const MAX_ELEMENT_PAIRS: usize = 256;

/// The inputs available to a lint's check.
pub struct LintContext<'a> {
    /// The analysed workspace.
    pub workspace: &'a Workspace,
    /// The lock-order graph.
    pub graph: &'a LockGraph,
    /// The configuration.
    pub config: &'a Config,
}

/// An acquisition of a lock that is already held.
pub(crate) struct Reentry<'a> {
    pub(crate) body: &'a Body,
    pub(crate) held: &'a Held,
    /// All guards held at the second acquisition.
    pub(crate) around: &'a [Held],
    pub(crate) effect: Effect,
    pub(crate) certainty: Certainty,
    /// The number of assumptions needed. `certainty` names only the first.
    pub(crate) n_assumptions: usize,
    /// `true` if the function that makes the second acquisition first read-locks the same lock, and
    /// may return in between.
    pub(crate) reads_first: bool,
    /// The variant that the path needs, if nothing in the workspace builds it.
    pub(crate) unbuilt: Option<&'static str>,
    /// `true` if the lock is the result of a call with arguments, such as `cache.get(id)`.
    pub(crate) is_looked_up: bool,
    /// `true` if a method of the guarded data itself drops the value that locks again.
    pub(crate) drops_guarded_data: bool,
    /// `true` if a nearby `Drop` locks a static.
    pub(crate) drops_static: bool,
    /// `true` if the second acquisition is made for each element of a collection.
    pub(crate) takes_each: bool,
    /// `true` if an awaited function has stored the guard through a reference.
    pub(crate) is_left_by_future: bool,
    /// `true` if a run has shown the two acquisitions.
    pub(crate) is_recorded: bool,
}

impl LintContext<'_> {
    /// Returns every point (acquisition, call, await or spawn) in the workspace, with the body that
    /// contains it.
    pub(crate) fn points(&self) -> impl Iterator<Item = (&Body, &Point)> {
        self.workspace
            .bodies()
            .iter()
            .flat_map(|body| body.points.iter().map(move |point| (body, point)))
    }

    /// Returns the points outside tests, examples and benchmarks, each with its body.
    pub(crate) fn production_points(&self) -> impl Iterator<Item = (&Body, &Point)> {
        let bodies = self.workspace.bodies().iter();
        bodies
            .filter(|body| !self.workspace.is_non_production(body))
            .flat_map(|body| body.points.iter().map(move |point| (body, point)))
    }

    /// Returns the acquisitions of a lock that is already held, once per pair of locations in a
    /// body. `wanted` filters the pairs of first and second acquisition.
    pub(crate) fn reentries<'a>(
        &'a self,
        wanted: impl Fn(&Acquisition, &Acquisition) -> bool,
    ) -> Vec<Reentry<'a>> {
        // Two neighbours in a list deadlock only if other code locks them the other way round.
        let (mut found, mut ascending) = (Vec::new(), BTreeSet::new());
        let mut seen = BTreeSet::new();
        let mut n_pairs: BTreeMap<(BodyId, Span, bool), usize> = BTreeMap::new();
        let mut n_own_pairs = BTreeMap::new();
        let (mut comparisons, trees) = (BTreeMap::new(), self.workspace.trees());

        for (body, point) in self.points().filter(|(_, point)| !point.held.is_empty()) {
            let effects = self.workspace.effects_where(body, point, |again, _| {
                let mut held = point.held.iter();
                held.any(|held| {
                    held.acquisition.lock.class == again.lock.class
                        || is_shard_of(again, &held.acquisition)
                })
            });
            for effect in &effects {
                for held in &point.held {
                    if !wanted(&held.acquisition, &effect.acquisition) || !effect.is_under(held) {
                        continue;
                    }

                    let ends = [
                        (body.id, held.acquisition.span, true),
                        (body.id, effect.acquisition.span, false),
                    ];
                    let is_full = |end| n_pairs.get(end).is_some_and(|n| *n >= MAX_PAIRS);
                    let lock = &held.acquisition.lock;
                    let is_own = is_own_element(held, effect);
                    let n_own = n_own_pairs.entry((body.id, &lock.class)).or_insert(0);
                    let is_new = !n_pairs.contains_key(&ends[1]);
                    let n_own_max = MAX_ELEMENT_PAIRS / if is_new { 1 } else { 2 };
                    if (is_own && *n_own >= n_own_max) || ends.iter().all(is_full) {
                        continue;
                    }

                    let places = (
                        body.id,
                        held.acquisition.span,
                        point.span,
                        effect.acquisition.span,
                    );
                    let distance = is_own.then(|| {
                        let keys = comparisons.entry(body.id);
                        let keys = keys.or_insert_with(|| self.workspace.key_comparisons(body.id));
                        keys.distance(held.acquisition.span, effect.acquisition.span)
                    });
                    let distance = distance.flatten().unwrap_or(0);
                    if distance > 0 {
                        ascending.insert(&lock.class);
                        continue;
                    }
                    let same = self
                        .same_lock(held, effect)
                        .filter(|_| !self.are_two_elements(&mut comparisons, body, held, effect));
                    let Some(doubts) = same.filter(|_| seen.insert(places)) else {
                        continue;
                    };
                    *n_own += usize::from(is_own);
                    if let Some(mut reentry) =
                        Reentry::on_best_path(&trees, (body, point), held, effect, doubts)
                        && (reentry.takes_each || !reentry.is_of_shard())
                    {
                        ends.iter()
                            .for_each(|end| *n_pairs.entry(*end).or_default() += 1);
                        reentry.reads_first = effects
                            .iter()
                            .any(|other| returns_after_read(&trees, other, effect));
                        found.push((reentry, distance < 0));
                    }
                }
            }
        }

        let unless_harmless = |(mut reentry, descends): (Reentry<'a>, bool)| {
            if descends {
                ascending.get(&reentry.held.acquisition.lock.class)?;
                let doubt = "another thread locks the same two elements in ascending order";
                reentry.certainty = Certainty::Assumed(doubt.to_owned());
            }
            Some(reentry)
        };
        found.into_iter().filter_map(unless_harmless).collect()
    }

    /// Returns `true` if the function compares the keys of the two locked elements, which suggests
    /// that they are distinct.
    fn are_two_elements(
        &self,
        comparisons: &mut BTreeMap<BodyId, KeyComparisons>,
        body: &Body,
        held: &Held,
        effect: &Effect,
    ) -> bool {
        let (first, second) = (&held.acquisition, &effect.acquisition);
        is_own_element(held, effect)
            && comparisons
                .entry(body.id)
                .or_insert_with(|| self.workspace.key_comparisons(body.id))
                .compares(first.span, second.span)
    }

    /// Like [`Self::same_lock`], for two locks of one class whose access paths do not meet.
    fn untraced_lock(&self, held: &Held, effect: &Effect) -> Option<Vec<String>> {
        let guard = &held.acquisition;
        let is_only_doubt = held.must
            && effect.assumed.is_none()
            && !matches!(guard.family, LockFamily::Cell | LockFamily::Semaphore);
        let doubt = format!(
            "both acquisitions of `{}` lock one object",
            guard.lock.class
        );
        match is_only_doubt.then(|| sameness(self.workspace, held, effect))? {
            Sameness::Different => None,
            // The lints on maps show a finding with any number of doubts.
            Sameness::Doubtful => (guard.family != LockFamily::Map).then(|| {
                vec![
                    doubt,
                    "the second lock does not belong to another object of that type".to_owned(),
                ]
            }),
            Sameness::Likely => Some(vec![doubt]),
        }
    }

    /// Returns the assumptions under which two acquisitions lock the same object, or `None` if they
    /// lock different objects.
    fn same_lock(&self, held: &Held, effect: &Effect) -> Option<Vec<String>> {
        let (first, second) = (&held.acquisition.lock, &effect.acquisition.lock);
        if first.class != second.class {
            let is_shard = is_shard_of(&effect.acquisition, &held.acquisition) && held.must;
            return is_shard.then(|| {
                vec![format!(
                    "the guard of `{}` is that of one of these elements",
                    first.class
                )]
            });
        }

        // The path from the dropped value to the lock is not tracked, so an equal lock class is
        // only a strong hint.
        if effect.assumed == Some(Assumption::Dropped)
            && matches!(first.class, LockClass::Field { .. })
            && (!self.workspace.is_wrapper(&first.class) || drops_guarded_data(held, effect))
        {
            return Some(vec![Assumption::Dropped.text().to_owned()]);
        }

        let is_equal = first.path.is_some() && first.path == second.path;
        let meeting = if is_equal {
            Some(Aliasing::Certain)
        } else {
            self.workspace.meeting(first, second)
        };
        let Some((path, meeting)) = first.path.as_ref().zip(meeting) else {
            return self.untraced_lock(held, effect);
        };

        // An acquisition in a loop that keeps its guards locks a different element in each
        // iteration.
        let start = |chain: &[ChainStep], acquisition: &Acquisition| {
            chain.first().map_or(acquisition.span, |call| call.span)
        };
        let is_same_place =
            start(&held.chain, &held.acquisition) == start(&effect.chain, &effect.acquisition);
        if !path.is_exact() && is_same_place {
            return None;
        }

        // A future that has yielded its guard at a single poll is finished, and not awaited again.
        let polled_once = Acquisition {
            wait: Wait::Never,
            ..Acquisition::clone(&effect.acquisition)
        };
        if is_same_place
            && effect.acquisition.wait == Wait::Task
            && *held.acquisition == polled_once
        {
            return None;
        }

        let mut doubts = Vec::new();
        if !path.is_exact() {
            doubts.push(format!("`{path}` is the same object both times"));
        }
        if let (true, Some(future)) = (held.is_parked, held.variable) {
            doubts.push(format!(
                "`{future}` holds this lock or is queued for it when its polling stops"
            ));
        } else if !held.must {
            doubts.push("the guard is held on some of the paths to here".to_owned());
        }
        doubts.extend(self.workspace.assumption_of(effect));
        if let Aliasing::Assumed(assumption) = meeting {
            doubts.push(assumption);
        }
        Some(doubts)
    }
}

/// Returns `true` if the wait at a point is a branch of a `select!` that runs once, or is joined
/// with a future that may own the guard.
fn has_rival(trees: &Trees<'_>, (body, point): (&Body, &Point), held: &Held) -> bool {
    let Some(node) = node_at(trees, &body.item, point.span) else {
        return false;
    };
    let is_joined = matches!(&point.kind, PointKind::Call(call) if call.branch.is_some());
    let is_raced = |arm: Node<'_>| {
        arm.kind() == NodeKind::SelectArm
            && arm
                .child(1)
                .and(arm.child(0))
                .is_some_and(|future| future.contains(node))
            && arm.parent().is_some_and(|select| select.child(1).is_some())
    };
    is_joined && held.variable.is_none() && held.chain.is_empty() && held.kept_by.is_none()
        || !point.in_loop && node.ancestors().any(is_raced)
}

fn is_left_by_future(trees: &Trees<'_>, held: &Held) -> bool {
    let mut calls = (held.chain.iter()).filter_map(|step| node_at(trees, &step.item, step.span));
    !held.must
        && calls.any(|call| {
            let is_awaited = call.parent().is_some_and(|it| it.kind() == NodeKind::Await);
            let is_owner =
                |it: Node<'_>| held.variable.is_some_and(|name| name.ends_with(it.name()));
            is_awaited
                && call
                    .children()
                    .any(|it| !it.name().is_empty() && is_owner(it))
        })
}

/// Returns `true` if `held` guards an element of a collection, and the body makes both acquisitions
/// itself.
fn is_own_element(held: &Held, effect: &Effect) -> bool {
    let path = held.acquisition.lock.path.as_ref();
    path.is_some_and(|path| !path.is_exact()) && held.chain.is_empty() && effect.chain.is_empty()
}

/// Returns `true` if `read` is a read acquisition of the same lock in the same function as `later`,
/// with a `return` between the two.
fn returns_after_read(trees: &Trees<'_>, read: &Effect, later: &Effect) -> bool {
    let (first, second) = (&read.acquisition, &later.acquisition);
    if first.mode != Mode::Shared
        || first.lock != second.lock
        || read.item != later.item
        || first.span >= second.span
    {
        return false;
    }
    let between = Span {
        range: TextRange {
            end: second.span.range.start,
            ..first.span.range
        },
        ..first.span
    };
    let functions = trees.workspace().functions();
    let named = functions[functions.partition_point(|function| function.path < read.item)..]
        .iter()
        .take_while(|function| function.path == read.item);
    let mut nodes = named
        .filter_map(|function| node_around(trees, function.bodies[0], between))
        .flat_map(Node::descendants);
    nodes.any(|node| node.kind() == NodeKind::Return && between.range.contains(node.extent().range))
}

/// Returns `true` if the lock is acquired by a `Drop` that runs inside a callee, so that the drop
/// is not visible in the holder's own code.
pub(crate) fn is_dropped_by_callee(effect: &Effect) -> bool {
    effect.assumed == Some(Assumption::Dropped)
        && effect
            .chain
            .first()
            .is_some_and(|call| !call.callee.ends_with("::drop"))
}

fn drops_guarded_data(held: &Held, effect: &Effect) -> bool {
    let [method, drop, rest @ ..] = &effect.chain[..] else {
        return false;
    };
    let owner = method.callee.rsplit_once("::").map(|(owner, _)| owner);
    effect.assumed == Some(Assumption::Dropped)
        && owner == held.acquisition.guarded.as_deref()
        && drop.callee.ends_with("::drop")
        && rest.len() <= MAX_ASSUMED_CHAIN
}

/// Returns `true` if at least one of the two acquisitions is exclusive.
pub(crate) fn exclusive_on_either_side(first: &Acquisition, second: &Acquisition) -> bool {
    first.mode == Mode::Exclusive || second.mode == Mode::Exclusive
}

impl Finding {
    /// Lowers a finding whose path needs a variant that only another workspace could build.
    pub(crate) fn needing(self, unbuilt: Option<&str>) -> Finding {
        match unbuilt {
            Some(variant) => self.capped(
                Level::Note,
                &format!("nothing in this workspace builds `{variant}`"),
            ),
            None => self,
        }
    }
}

impl<'a> Reentry<'a> {
    /// The reason for a [`Self::level`] below `Deny`.
    pub(crate) const DOUBT: &'static str = "the two acquisitions are likely of different objects";

    /// Returns the re-entry on the best path to the lock of `effect`, or `None` if none can run.
    fn on_best_path(
        trees: &Trees<'_>,
        (body, point): (&'a Body, &'a Point),
        held: &'a Held,
        effect: &Effect,
        mut doubts: Vec<String>,
    ) -> Option<Reentry<'a>> {
        let workspace = trees.workspace();
        let (verdict, path) = best_path(trees, held, effect);
        doubts.extend(
            workspace
                .assumption_of(&path)
                .filter(|_| effect.assumed.is_none()),
        );
        doubts.extend(workspace.assumed_branch(body, &path).map(ToOwned::to_owned));
        // An undecided condition keeps a finding from `deny`, but never makes it a note.
        let (n_assumptions, mut unbuilt) = (doubts.len(), None);
        doubts.truncate(1);
        match verdict {
            Feasibility::Impossible => return None,
            Feasibility::Unbuilt(variant) => unbuilt = Some(variant),
            Feasibility::Undecided(condition) => doubts.push(condition),
            Feasibility::Possible => doubts.extend(
                node_at(trees, &path.item, path.acquisition.span)
                    .and_then(initialised_by)
                    .map(|cell| format!("`{}` has no value yet", cell.name())),
            ),
        }

        if doubts.is_empty()
            && path.acquisition.wait == Wait::Task
            && has_rival(trees, (body, point), held)
        {
            doubts.push("no other future of the task ends this wait".to_owned());
        }

        let last = path
            .acquisition
            .lock
            .path
            .as_ref()
            .and_then(|path| path.projections.last());
        let has_no_key = |name: &str| {
            let mut steps = node_at(trees, &path.item, path.acquisition.span)
                .into_iter()
                .flat_map(derivation);
            steps.any(|call| {
                call.kind() == NodeKind::MethodCall
                    && call.name() == name
                    && call.args().next().is_none()
            })
        };
        Some(Reentry {
            body,
            held,
            around: &point.held,
            certainty: if doubts.is_empty() {
                Certainty::Derived
            } else {
                Certainty::Assumed(doubts.join(", and "))
            },
            n_assumptions,
            reads_first: false,
            takes_each: node_at(trees, &path.item, path.acquisition.span).is_some_and(takes_each),
            is_left_by_future: is_left_by_future(trees, held),
            unbuilt,
            is_looked_up: matches!(last, Some(Projection::Call(name)) if !has_no_key(name)),
            drops_guarded_data: drops_guarded_data(held, &path),
            drops_static: drops_static_nearby(workspace, &path),
            is_recorded: false,
            effect: path,
        })
    }

    /// Returns the highest level for a finding about this repeated acquisition.
    ///
    /// The level is `Note` if a long call chain needs an assumption, if a `Drop` in a callee
    /// acquires the lock, or if several assumptions are needed. It is also `Note` if two callees
    /// each lock an element of a collection, because the elements usually differ.
    pub(crate) fn level(&self) -> Level {
        if self.is_recorded {
            return Level::Deny;
        }
        let is_far = self.effect.assumed.is_some() && self.effect.chain.len() > MAX_ASSUMED_CHAIN;
        let drops_static = self.drops_static;
        if (is_far || is_dropped_by_callee(&self.effect) && !drops_static)
            && !self.drops_guarded_data
            || self.n_assumptions > 1 + usize::from(drops_static)
            || self.is_looked_up
            || (self.is_between_lookups() && !self.takes_each)
        {
            Level::Note
        } else {
            Level::Deny
        }
    }

    /// Returns `true` if the second acquisition locks an element inside the held lock.
    pub(crate) fn is_of_shard(&self) -> bool {
        is_shard_of(&self.effect.acquisition, &self.held.acquisition)
    }

    /// Returns `true` if two calls each lock an element of a collection, which they may choose.
    pub(crate) fn is_between_lookups(&self) -> bool {
        let path = self.effect.acquisition.lock.path.as_ref();
        path.is_some_and(|path| !path.is_exact())
            && !self.held.chain.is_empty()
            && !self.effect.chain.is_empty()
    }

    /// Returns the message of the step that shows the first acquisition.
    pub(crate) fn held_message(&self) -> String {
        let held = &self.held.acquisition;
        let how = match held.mode {
            Mode::Exclusive if held.upgradable => "which keeps new readers out",
            Mode::Exclusive => "exclusively",
            Mode::Shared => "shared",
        };
        match &held.lock.path {
            Some(path) if self.held.is_parked => {
                format!("`{path}` is locked here, by a future that is no longer polled")
            }
            Some(path) => format!("`{path}` is locked here, {how}"),
            None => format!("`{}` is locked here, {how}", held.lock.class),
        }
    }

    /// Returns the help text that suggests a fix.
    pub(crate) fn help(&self) -> String {
        match &self.held.variable {
            Some(future) if self.held.is_parked => {
                format!("spawn `{future}`, or drop it first: nothing polls it meanwhile")
            }
            Some(variable) => format!("use the guard already held, `{variable}`, or drop it first"),
            None => "the first guard is a temporary: store the value in a `let` first, so that \
                 the guard is dropped earlier"
                .to_owned(),
        }
    }
}

/// Returns `true` if `wanted` cannot succeed on the thread that holds `held`, for one lock.
pub(crate) fn blocks(held: &Acquisition, wanted: &Acquisition) -> bool {
    exclusive_on_either_side(held, wanted) && wanted.wait != Wait::Never && !wanted.reentrant
}

/// Returns `true` if a `Drop` locks a static, which is the same for every value, and runs at most
/// one function below the holder. A parameter does not count, because it is often a shared pointer.
fn drops_static_nearby(workspace: &Workspace, effect: &Effect) -> bool {
    let path = effect.acquisition.lock.path.as_ref();
    let mut calls = effect
        .chain
        .iter()
        .filter(|step| step.callee != step.item)
        .take(2);
    effect.assumed == Some(Assumption::Dropped)
        && path.is_some_and(|path| matches!(path.root, Root::Static(_)) && path.is_exact())
        && calls.any(|step| {
            step.callee.ends_with("::drop")
                && workspace.bodies().iter().all(|body| body.span != step.span)
        })
}

/// Returns the static that is tested before an acquisition and assigned after it. Such code runs
/// only once, and callers may know that it has.
fn initialised_by(acquisition: Node<'_>) -> Option<Node<'_>> {
    let mut choices = acquisition
        .enclosing()
        .filter(|outer| matches!(outer.kind(), NodeKind::If | NodeKind::Match));
    choices.find_map(|choice| {
        let assigned = choice
            .descendants()
            .filter(|node| node.kind() == NodeKind::Assign);
        let tested = choice.child(0)?;
        assigned
            .filter_map(|assignment| assignment.child(1))
            .find(|target| {
                target.kind() == NodeKind::Path
                    && tested
                        .descendants()
                        .any(|node| node.kind() == NodeKind::Path && node.name() == target.name())
            })
    })
}
