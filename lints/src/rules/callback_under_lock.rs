//! `callback-under-lock`: a stored closure, listener, waker or destructor runs under a guard.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::{NodeFacts, Object, derivation, is_store, is_unwrap, stores};
use interlock_source::{
    Body, BodyKind, Dispatch, Effect, Held, LockFamily, Node, NodeKind, Point, PointKind, Trees,
    Wait,
};

use crate::findings::context::blocks;
use crate::findings::finding::{Finding, place, place_of};
use crate::queries::branches::bindings;
use crate::queries::calls::{owner_and_name, run_by};
use crate::queries::routes::{guarded_points, is_guard};
use crate::queries::sections::{Sections, is_among};
use crate::queries::words::IS_ONE_OBJECT;
use crate::{Certainty, Level, LintContext, Place, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A stored closure, a listener, a waker or the `Drop` of an upgraded `Weak` runs under a lock
    /// that it takes too, or that its public setter takes. Also a worker that runs jobs under the
    /// lock of their channel, and a woken `poll` that only tries the held lock.
    ///
    /// ## Why it matters
    /// The callback waits for its own caller, the pool runs one job at a time, or the wake-up is
    /// lost.
    ///
    /// ## Fires
    /// ```rust,fires
    /// pub struct Bell { hooks: std::sync::Mutex<Vec<Box<dyn Fn()>>> }
    /// impl Bell {
    ///     pub fn add(&self, hook: Box<dyn Fn()>) { self.hooks.lock().unwrap().push(hook); }
    ///     pub fn ring(&self) {
    ///         for hook in self.hooks.lock().unwrap().iter() {
    ///             hook();
    ///           //^^^^^^ a callback runs
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// pub fn ring(hooks: &std::sync::Mutex<Vec<Box<dyn Fn()>>>) {
    ///     let hooks = std::mem::take(&mut *hooks.lock().unwrap());
    ///     for hook in hooks { hook(); }
    /// }
    /// ```
    ///
    /// ## Limits
    /// A callback is matched with its calls by the name of the field that stores it. Public setters
    /// are reported once per file. A future that is polled under its waker's lock is missed.
    /// Every implementation of a listener's trait counts, also one that is never registered.
    pub(crate) static LINT = {
        id: "callback-under-lock",
        level: Level::Allow,
        summary: "a callback runs under a lock that it may need",
        subject: Subject::ANY_LOCK,
    }
}

/// A call that may run code which it does not name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ForeignCall {
    Callback,
    Wake,
    DropOfTasks,
    DropOfUpgraded,
}

impl ForeignCall {
    fn description(self) -> &'static str {
        match self {
            ForeignCall::Callback => "a callback runs",
            ForeignCall::Wake => "a task is woken",
            ForeignCall::DropOfTasks => "queued tasks are dropped",
            ForeignCall::DropOfUpgraded => "an upgraded `Weak` is dropped",
        }
    }
}

/// The code that needs the lock during a [`ForeignCall`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Contender {
    WokenTask,
    Closure,
    Waker,
    Drop,
    Listener,
    Setter,
    Workers,
}

impl Contender {
    fn description(self) -> &'static str {
        match self {
            Contender::WokenTask => {
                "the woken task only tries the lock here, fails, and is not woken again"
            }
            Contender::Closure => {
                "a registered closure takes the lock here, and waits for its own caller"
            }
            Contender::Waker => "the waker takes the lock here, and waits for its own caller",
            Contender::Drop => {
                "if that was the last reference, `Drop` waits for the lock here for ever"
            }
            Contender::Listener => "a listener takes the lock here, and waits for its own caller",
            Contender::Setter => "a callback that calls this setter waits for its own caller",
            Contender::Workers => {
                "the other workers wait for the queue here, so one job runs at a time"
            }
        }
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let sections = Sections::of(&trees);
    let reentries = context
        .reentries(blocks)
        .into_iter()
        .filter(|again| again.level() > Level::Note || again.effect.assumed.is_some());
    let reentries = BTreeSet::from_iter(
        reentries.map(|again| (again.held.acquisition.span, again.effect.acquisition.span)),
    );
    let (mut takers, mut seen) = (BTreeMap::new(), BTreeSet::new());

    for (holder, point, held) in guarded_points(context)
        .filter(|(.., held)| held.acquisition.family != LockFamily::Semaphore)
    {
        let guard = &held.acquisition;
        let class = &guard.lock.class;
        for (call, what) in foreign_calls(&trees, holder, point) {
            let takers = takers
                .entry(class)
                .or_insert_with(|| sections.takers(&guard.lock));
            let opponent = takers.iter().find_map(|(taker, effect)| {
                let wanted = &effect.acquisition;
                let is_new =
                    taker.id != holder.id && !reentries.contains(&(guard.span, wanted.span));
                let contender =
                    is_new.then(|| harm(&trees, (call, what, held), taker, effect))??;
                Some((place(wanted.span, &effect.item), contender))
            });
            let Some((opponent, contender)) = opponent.or_else(|| job_queue(call, held)) else {
                continue;
            };
            // A file usually repeats the design of its setters.
            if !seen.insert((
                call.span().file,
                (contender != Contender::Setter).then_some(call.id()),
            )) {
                continue;
            }

            let slot = call
                .child(0)
                .filter(|_| what == ForeignCall::Callback)
                .and_then(Object::containing);
            let what = what.description();
            let finding = Finding::new(
                &LINT,
                Certainty::Derived,
                place_of(call),
                format!("{what} while `{class}` is held"),
            )
            .because(place(guard.span, &holder.item), "guard acquired here")
            .through_held(held)
            .because(place_of(call), format!("{what} here"))
            .because(opponent, contender.description())
            .by_name(slot.map(|slot| slot.name()), IS_ONE_OBJECT)
            .with_help("take the value out under the lock, and use it after the guard is dropped");
            findings.push(finding.about([class]));
        }
    }
}

/// Returns the calls at or below a point that may run code which they do not name.
fn foreign_calls<'t>(
    trees: &'t Trees<'_>,
    holder: &Body,
    point: &Point,
) -> Vec<(Node<'t>, ForeignCall)> {
    let workspace = trees.workspace();
    let callees = point
        .certain_target()
        .into_iter()
        .flat_map(|callee| run_by(workspace, callee));
    let below = callees.flat_map(|id| {
        workspace
            .body(id)
            .points
            .iter()
            .map(move |point| (id, point))
    });
    let foreign = [(holder.id, point)]
        .into_iter()
        .chain(below)
        .filter_map(|(body, point)| {
            let PointKind::Call(call) = &point.kind else {
                return None;
            };
            // The path is that of a trait of this crate, and not that of an implementation.
            let is_listener = call.path.is_some_and(|path| {
                path.split("::").next() == workspace.body(body).item.split("::").next()
                    && call
                        .targets
                        .iter()
                        .all(|target| workspace.body(*target).item != path)
            });
            let node = || trees.at(body, point);
            let what = match call.name.as_str() {
                "wake" | "wake_by_ref" => ForeignCall::Wake,
                "clear" | "drain" | "pop" | "pop_front" | "retain" if body == holder.id => {
                    ForeignCall::DropOfTasks
                }
                "and_then" | "filter_map" | "upgrade" if upgrades(node()?) => {
                    ForeignCall::DropOfUpgraded
                }
                _ if is_listener
                    && node()?.child(0)?.ty().walk().any(|ty| ty.is_trait_object()) =>
                {
                    ForeignCall::Callback
                }
                _ if call.dispatch == Dispatch::Unknown
                    && node()?.kind() == NodeKind::ValueCall =>
                {
                    ForeignCall::Callback
                }
                _ => return None,
            };
            Some((node()?, what))
        });
    foreign.collect()
}

/// Returns the role of `taker` if `call` may run it. It takes the held lock with `effect`.
fn harm<'t>(
    trees: &'t Trees<'_>,
    (call, what, held): (Node<'t>, ForeignCall, &Held),
    taker: &Body,
    effect: &Effect,
) -> Option<Contender> {
    let ((owner, name), value) = (owner_and_name(taker), call.child(0)?);
    let wakes = call.name().starts_with("wake");
    let drops_owner =
        || value.ty().walk().any(|ty| ty.path() == Some(owner)) && is_dropped_under(call, held);
    let code = || trees.of(taker.id);
    let is_stored = |given| {
        stores(trees, given)
            .into_iter()
            .any(|slot| is_same_slot(trees, slot, value))
    };

    match name {
        _ if wakes && effect.acquisition.wait == Wait::Never => {
            name.starts_with("poll").then_some(Contender::WokenTask)
        }
        _ if !blocks(&held.acquisition, &effect.acquisition) => None,
        _ if taker.kind == BodyKind::Closure => {
            (call.kind() == NodeKind::ValueCall && is_stored(code()?)).then_some(Contender::Closure)
        }
        // A dropped future may wake another task.
        "wake" | "wake_by_ref" => (code()?.child(0)?.ty().name() == "Arc"
            && (wakes || drops_owner()))
        .then_some(Contender::Waker),
        "drop" => (upgrades(call) && drops_owner()).then_some(Contender::Drop),
        _ if what != ForeignCall::Callback => None,
        _ if call.targets().contains(&taker.id) => derivation(value)
            .any(|source| is_guard(source, held))
            .then_some(Contender::Listener),
        _ if !call.targets().is_empty() || trees.workspace().is_called(taker.id) => None,
        _ => {
            let mut parameters = code()?
                .children()
                .filter(|child| child.kind() == NodeKind::Binding && child.name() != "self");
            (effect.chain.len() <= 1
                && code()?.is_in_public_function()
                && parameters.any(is_stored))
            .then_some(Contender::Setter)
        }
    }
}

/// Finds the other workers of a pool, if the callback is a job from the guarded channel.
fn job_queue(call: Node<'_>, held: &Held) -> Option<(Place, Contender)> {
    let mut sources = derivation(
        call.child(0)
            .filter(|_| call.kind() == NodeKind::ValueCall)?,
    );
    let receive = sources.find(|source| source.name().starts_with("recv"))?;
    sources.find(|source| is_guard(*source, held))?;
    Some((place_of(receive), Contender::Workers))
}

fn is_same_slot(trees: &Trees<'_>, stored: Node<'_>, called: Node<'_>) -> bool {
    Object::containing(stored)
        .zip(Object::containing(called))
        .is_some_and(|(stored, called)| {
            let are_locks = stored.lock.and(called.lock).is_some();
            stored.may_alias(trees, &called) || !are_locks && stored.name() == called.name()
        })
}

fn upgrades(call: Node<'_>) -> bool {
    call.args()
        .chain([call])
        .any(|node| node.name() == "upgrade")
}

/// Returns `true` if the value may be dropped before the guard is.
fn is_dropped_under(value: Node<'_>, held: &Held) -> bool {
    let Some(user) = value.parent() else {
        return false;
    };
    match (user.kind(), user.name()) {
        (NodeKind::Statement, _)
        | (_, "any" | "count" | "filter" | "find" | "for_each" | "is_some" | "map") => true,
        (NodeKind::Closure, _) => user
            .parent()
            .is_some_and(|call| is_dropped_under(call, held)),
        (NodeKind::Let, _) if held.variable.is_none() => false,
        (NodeKind::Let | NodeKind::Matches | NodeKind::Match | NodeKind::For, _) => bindings(user)
            .any(|variable| {
                !variable.uses().any(|used| {
                    let mut around = used
                        .enclosing()
                        .take_while(|outer| !outer.contains(variable));
                    let is_moved = used.parent().is_some_and(|to| {
                        matches!(
                            to.kind(),
                            NodeKind::Arm | NodeKind::Block | NodeKind::Return
                        ) || is_among(to.name(), "Ok Some")
                            || is_store(to.name())
                    });
                    let is_late = used
                        .enclosing()
                        .find_map(Node::point)
                        .is_some_and(|point| point.held.is_empty());
                    is_late || is_moved && around.all(|outer| outer.kind() != NodeKind::If)
                })
            }),
        (_, name) => is_unwrap(name) && is_dropped_under(user, held),
    }
}
