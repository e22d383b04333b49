//! `callback-under-lock`: a stored closure, listener, waker or destructor runs under a guard.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::{CallBudget, NodeFacts};
use interlock_source::{
    Acquisition, Body, Call, Dispatch, Effect, Held, LockClass, LockFamily, Node, NodeKind,
    Overlap, Point, PointKind, Trees, Wait, Workspace,
};

use crate::findings::context::exclusive_on_either_side;
use crate::findings::finding::{place, place_of};
use crate::queries::callbacks::{feeds, stored_in, takers, trail};
use crate::queries::data_flow::bindings;
use crate::queries::sections::{Section, Sections, is_among};
use crate::queries::wakers::Wakers;
use crate::{Certainty, Finding, Level, LintContext, Place, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A stored closure or listener runs under a lock that it takes too, or that its public setter
    /// takes. Also: a worker runs jobs under its queue's lock, a woken `poll` only tries the held
    /// lock, a task is woken, polled or dropped under its waker's lock, or an upgraded `Weak` is
    /// dropped under its `Drop`'s lock.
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
    /// A callback is matched with its calls by the name of the field that stores it. Public
    /// setters are reported once per file.
    pub(crate) static LINT = {
        id: "callback-under-lock",
        level: Level::Allow,
        summary: "a callback runs under a lock that it may need",
        subject: Subject::ANY_LOCK,
    }
}

/// The step for a public setter. A file usually repeats that design, so it is reported once.
const SETTER: &str = "a callback that calls this setter waits for its own caller";

/// The step for an implementation of `wake`.
const WAKER: &str = "the waker takes the lock here, and waits for its own caller";

/// The help of every finding.
const HELP: &str = "take the value out under the lock, and use it after the guard is dropped";

/// Calls that are judged by their name.
const SPECIAL: &str = "and_then filter_map poll poll_unpin upgrade wake wake_by_ref";

/// The code that needs the held lock, and the step that says what happens to it.
type Opponent = (Place, &'static str);

/// A call under a guard.
struct Site<'t> {
    /// The body that holds the guard, and its point that leads to the call.
    holder: (&'t Body, &'t Point),
    held: &'t Held,
    body: &'t Body,
    point: &'t Point,
    call: &'t Call,
}

/// The code that a site's opponent is searched in.
struct Search<'t> {
    workspace: &'t Workspace,
    trees: &'t Trees<'t>,
    sections: Sections<'t>,
    /// The acquisitions that closures and destructors make, by lock class.
    takers: BTreeMap<&'t LockClass, OnceCell<Vec<(&'t Body, Effect)>>>,
    wakers: Wakers<'t>,
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let workspace = context.workspace;
    let mut sites = Vec::new();
    for holder in context.production_points() {
        for held in &holder.1.held {
            let budget = CallBudget::new(workspace, "callbacks", held.acquisition.span);
            collect(workspace, (holder, held), holder, &budget, &mut sites);
        }
    }

    let trees = workspace.trees();
    let wakers = Wakers::of(workspace);
    sites.retain(|site| site.is_candidate(&trees));
    let classes = sites.iter().map(Site::class);
    let takers: BTreeMap<_, _> = classes.map(|class| (class, OnceCell::new())).collect();
    let search = Search {
        workspace,
        trees: &trees,
        sections: Sections::of_locks(&trees, |own| takers.contains_key(&own.lock.class)),
        takers,
        wakers,
    };
    let mut seen = BTreeSet::new();
    for site in &sites {
        if let Some((what, opponent)) = search.judge(site)
            && seen.insert((site.point.span.file, Some(site.point.span)))
            && (opponent.1 != SETTER || seen.insert((site.point.span.file, None)))
        {
            findings.push(finding(site, what, opponent));
        }
    }

    for (dropped, waker) in search.wakers.dropped_tasks(&trees, &search.sections) {
        let (primary, section) = (place_of(dropped.site), &dropped.section);
        let class = &section.lock().class;
        let message = format!("queued tasks are dropped while `{class}` is held");
        let found = Finding::new(&LINT, Certainty::Derived, primary.clone(), message)
            .because(
                place(section.point.span, &section.body.item),
                "guard acquired here",
            )
            .because(primary, "a dropped future may wake another task here")
            .because(place(waker.acquisition.span, &waker.item), WAKER);
        findings.push(found.about([class]).with_help(HELP));
    }
}

/// Collects the calls at or below a point that may run foreign code.
fn collect<'t>(
    workspace: &'t Workspace,
    (holder, held): ((&'t Body, &'t Point), &'t Held),
    (body, point): (&'t Body, &'t Point),
    budget: &CallBudget<'_>,
    into: &mut Vec<Site<'t>>,
) {
    let PointKind::Call(call) = &point.kind else {
        return;
    };
    if held.argument.is_some() || held.acquisition.family == LockFamily::Semaphore {
        return;
    }

    let is_special = is_among(&call.name, SPECIAL);
    if is_special || call.dispatch == Dispatch::Unknown || is_listener(workspace, body, call) {
        into.push(Site {
            holder,
            held,
            body,
            point,
            call,
        });
    } else if let Some(target) = point.certain_target()
        && let Some(budget) = budget.enter(target)
    {
        let callee = workspace.body(target);
        for inner in &callee.points {
            collect(workspace, (holder, held), (callee, inner), &budget, into);
        }
    }
}

/// Returns `true` for a call through a trait of the caller's crate.
fn is_listener(workspace: &Workspace, body: &Body, call: &Call) -> bool {
    call.path.is_some_and(|path| {
        path.split("::").next() == body.item.split("::").next()
            && (call.targets.iter()).all(|target| workspace.body(*target).item != path)
    })
}

impl<'t> Site<'t> {
    fn class(&self) -> &'t LockClass {
        &self.held.acquisition.lock.class
    }

    /// Returns `false` for an ordinary call whose target is merely unknown.
    fn is_candidate(&self, trees: &Trees<'_>) -> bool {
        let workspace = trees.workspace();
        if is_among(&self.call.name, SPECIAL) || is_listener(workspace, self.body, self.call) {
            return true;
        }
        let node = trees.at(self.body.id, self.point);
        node.is_some_and(|node| node.kind() == NodeKind::ValueCall)
    }

    /// Returns `true` if `wanted` cannot succeed on the thread that holds the guard.
    fn blocks(&self, wanted: &Acquisition) -> bool {
        exclusive_on_either_side(&self.held.acquisition, wanted)
            && wanted.wait != Wait::Never
            && !wanted.reentrant
    }

    /// Returns `true` if the value is reached through the held guard.
    fn guards(&self, value: Node<'_>) -> bool {
        let calls = self.held.chain.first().map(|step| step.span);
        let start = calls.unwrap_or(self.held.acquisition.span);
        trail(value).any(|node| node.span() == start)
    }
}

impl<'t> Search<'t> {
    /// Returns the description of the code that runs at a site, and its opponent.
    fn judge(&self, site: &Site<'t>) -> Option<(&'static str, Opponent)> {
        let waker = || {
            let effect = self.wakers.blocked_by(&site.held.acquisition)?;
            Some((place(effect.acquisition.span, &effect.item), WAKER))
        };
        if is_among(&site.call.name, "wake wake_by_ref") {
            return Some(("a task is woken", self.poller(site).or_else(waker)?));
        }
        if is_among(&site.call.name, "poll poll_unpin") {
            // A task's own lock guards its future, and a waker takes it only on rare paths.
            let is_own = self.wakers.owns(site.class());
            let opponent = waker().filter(|_| !is_own)?;
            return Some(("a future that may wake its task is polled", opponent));
        }
        if is_among(&site.call.name, "and_then filter_map upgrade") {
            return Some(("an upgraded `Weak` is dropped", self.destructor(site)?));
        }

        let node = self.trees.at(site.body.id, site.point)?;
        let is_listener = site.call.path.is_some()
            && node
                .child(0)
                .is_some_and(|object| object.ty().walk().any(|ty| ty.is_trait_object()));
        let is_callback = is_listener || node.kind() == NodeKind::ValueCall;
        let callee = node.child(0).filter(|_| is_callback)?;
        let opponent = self
            .registered(site, callee)
            .filter(|_| !is_listener)
            .or_else(|| self.implementation(site, callee))
            .or_else(|| self.other_worker(site, callee))
            .or_else(|| self.public_setter(site, callee));
        Some(("a callback runs", opponent?))
    }

    /// Returns `true` if `value` is stored where `callee` is taken from.
    fn reaches(&self, value: Node<'t>, callee: Node<'t>) -> bool {
        let mut stores = stored_in(self.trees, value).into_iter();
        stores.any(|store| feeds(self.workspace, store, callee))
    }

    fn takers(&self, site: &Site<'t>) -> impl Iterator<Item = &(&'t Body, Effect)> {
        let find = || takers(self.workspace, &self.sections, &site.held.acquisition.lock);
        let all = self.takers[site.class()].get_or_init(find).iter();
        all.filter(|(_, effect)| effect.assumed.is_none() && site.blocks(&effect.acquisition))
    }

    /// Finds a `poll` that only tries the held lock.
    fn poller(&self, site: &Site<'t>) -> Option<Opponent> {
        let poll = self
            .sections
            .on(&site.held.acquisition.lock)
            .find(|other| {
                other.acquisition.wait == Wait::Never && other.body.item.contains("::poll")
            })?;
        let step = "the woken task only tries the lock here, fails, and is not woken again";
        Some((place(poll.point.span, &poll.body.item), step))
    }

    /// Finds a closure that is stored as `callee` and takes the held lock.
    fn registered(&self, site: &Site<'t>, callee: Node<'t>) -> Option<Opponent> {
        let (_, effect) = self.takers(site).find(|(body, _)| {
            let closure = self.trees.of(body.id);
            body.id != site.holder.0.id && closure.is_some_and(|own| self.reaches(own, callee))
        })?;
        let step = "a registered closure takes the lock here, and waits for its own caller";
        Some((place(effect.acquisition.span, &effect.item), step))
    }

    /// Finds a listener that takes the held lock by a way that `reentrant-lock` does not follow.
    fn implementation(&self, site: &Site<'t>, callee: Node<'t>) -> Option<Opponent> {
        let held = &site.held.acquisition.lock;
        let effects = self
            .workspace
            .effects_where(site.holder.0, site.holder.1, |own, _| {
                own.lock.class == held.class && site.blocks(own) && held.class.is_declaration()
            });
        let is_known = |effect: &Effect| {
            let lock = &effect.acquisition.lock;
            lock.path == held.path || self.workspace.meeting(held, lock).is_some()
        };
        let effect = effects.iter().find(|effect| {
            let mut calls = effect.chain.iter();
            calls.any(|step| step.span == site.point.span) && effect.item != site.holder.0.item
        });
        let effect = effect.filter(|_| !effects.iter().any(is_known))?;
        self.rivals(site)
            .find(|own| self.stores(own.body, callee))?;
        let step = "a listener takes the lock here, and waits for its own caller";
        Some((place(effect.acquisition.span, &effect.item), step))
    }

    /// Finds the other workers of a pool, if the callback is a job from the guarded queue.
    fn other_worker(&self, site: &Site<'t>, job: Node<'t>) -> Option<Opponent> {
        let id = site.body.id;
        let is_pool = |node: &Node<'_>| match node.name() {
            "recv" | "recv_timeout" => true,
            "pop" | "pop_front" => self.workspace.runs_concurrently(id, id) == Overlap::Surely,
            _ => false,
        };
        let taken = trail(job).find(is_pool).filter(|_| site.guards(job))?;
        let step = "the other workers wait for the queue here, so one job runs at a time";
        Some((place_of(taken), step))
    }

    /// Finds a public setter through which only code outside the workspace registers callbacks.
    fn public_setter(&self, site: &Site<'t>, callee: Node<'t>) -> Option<Opponent> {
        let is_open = |body: &Body| {
            site.call.targets.is_empty() && self.workspace.calls_of(body.id).next().is_none()
        };
        let is_public = |body: &Body| {
            self.trees
                .of(body.id)
                .is_some_and(Node::is_in_public_function)
        };
        let setter = self.rivals(site).find(|own| {
            is_open(own.body) && self.stores(own.body, callee) && is_public(own.body)
        })?;
        Some((place(setter.point.span, &setter.body.item), SETTER))
    }

    /// Returns the sections that the site's guard blocks.
    fn rivals(&self, site: &Site<'t>) -> impl Iterator<Item = &Section<'t>> {
        let sections = self.sections.on(&site.held.acquisition.lock);
        sections.filter(|own| site.blocks(&own.acquisition))
    }

    /// Returns `true` if a function stores one of its parameters as `callee`.
    fn stores(&self, body: &Body, callee: Node<'t>) -> bool {
        let parameters = self.trees.of(body.id).into_iter().flat_map(Node::children);
        let mut uses = parameters
            .filter(|own| own.name() != "self")
            .flat_map(Node::uses);
        uses.any(|variable| self.reaches(variable, callee))
    }

    /// Finds the `Drop` of an upgraded value, if it takes the held lock.
    fn destructor(&self, site: &Site<'t>) -> Option<Opponent> {
        let node = self.trees.at(site.body.id, site.point)?;
        let (_, effect) = self.takers(site).find(|(body, _)| {
            let mut types = node
                .receiver()
                .into_iter()
                .flat_map(|weak| weak.ty().walk());
            body.item
                .strip_suffix("::drop")
                .is_some_and(|owner| types.any(|ty| ty.path() == Some(owner)))
        })?;
        let (holder, _) = site.holder;
        let is_reported = holder.points.iter().any(|point| {
            let effects = self.workspace.effects(holder, point);
            point.held.contains(site.held)
                && effects
                    .iter()
                    .any(|own| own.acquisition.span == effect.acquisition.span)
        });

        let upgrades = node.name() == "upgrade" || node.args().any(|own| own.name() == "upgrade");
        let step = "if that was the last reference, `Drop` waits for the lock here for ever";
        (upgrades && !is_reported && is_dropped(site, node))
            .then(|| (place(effect.acquisition.span, &effect.item), step))
    }
}

/// Returns `true` if the value may be dropped before the site's guard is.
fn is_dropped(site: &Site<'_>, value: Node<'_>) -> bool {
    let Some(parent) = value.parent() else {
        return false;
    };
    match parent.kind() {
        NodeKind::Closure => parent.parent().is_some_and(|call| is_dropped(site, call)),
        NodeKind::MethodCall if is_among(parent.name(), "expect unwrap") => {
            is_dropped(site, parent)
        }
        NodeKind::MethodCall => is_among(
            parent.name(),
            "any count filter find for_each is_none is_some is_some_and map map_or",
        ),
        NodeKind::Let if site.held.variable.is_none() => false,
        NodeKind::Let | NodeKind::Matches | NodeKind::Match | NodeKind::For => {
            let mut variables = bindings(parent);
            variables.any(|binding| !binding.uses().any(|own| is_kept(site, binding, own)))
        }
        _ => false,
    }
}

/// Returns `true` if this use moves the variable on every path, or comes after the guard's end.
fn is_kept(site: &Site<'_>, binding: Node<'_>, variable: Node<'_>) -> bool {
    let mut between = variable
        .enclosing()
        .take_while(|node| !node.contains(binding));
    let is_moved = variable.parent().is_some_and(|parent| match parent.kind() {
        NodeKind::Call | NodeKind::MethodCall => is_among(parent.name(), "Ok Some insert push"),
        kind => matches!(kind, NodeKind::Return | NodeKind::Block | NodeKind::Arm),
    });
    let point = variable.enclosing().find_map(Node::point);
    let is_late =
        site.body.id == site.holder.0.id && point.is_some_and(|point| point.held.is_empty());
    is_late || is_moved && between.all(|node| node.kind() != NodeKind::If)
}

fn finding(site: &Site<'_>, what: &str, (opponent, step): Opponent) -> Finding {
    let (holder, class) = (site.holder.0, site.class());
    let primary = place(site.point.span, &site.body.item);
    let message = format!("{what} while `{class}` is held");
    Finding::new(&LINT, Certainty::Derived, primary.clone(), message)
        .because(
            place(site.held.acquisition.span, &holder.item),
            "guard acquired here",
        )
        .through_held(site.held)
        .because(primary, format!("{what} here"))
        .because(opponent, step)
        .about([class])
        .with_help(HELP)
}
