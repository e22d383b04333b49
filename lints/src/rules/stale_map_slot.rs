//! `stale-map-slot`: a key of a shared map is changed on the strength of an earlier look.

use std::collections::BTreeSet;

use interlock_source::internal::{NodeFacts, derivation, inputs};
use interlock_source::{LockFamily, Mode, Node, NodeKind, PointKind, Primitive, Workspace};

use crate::findings::finding::{Finding, place_of};
use crate::queries::branches::{controls, is_claimed, is_discarded, neighbours, spawns};
use crate::queries::sections::{ADDERS, Access, Section, Sections, is_among};
use crate::queries::words::{SENDING_VERBS, SHUTS_DOWN, has_verb, is_closing_name, users_name};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A shared map holds tasks, senders or state. Code looks at a key and changes it later, with
    /// nothing held in between. Or a clean-up removes a key that a successor may own, or an entry
    /// is registered after the work that removes it has started.
    ///
    /// ## Why it matters
    /// A task runs on without a handle, a successor is removed, or a waiter is never answered.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use tokio::task::AbortHandle;
    /// pub fn swap(runs: &dashmap::DashMap<u32, AbortHandle>, id: u32, next: AbortHandle) {
    ///     if let Some((_, old)) = runs.remove(&id) { old.abort(); }
    ///     runs.insert(id, next);
    ///        //^^^^^^ this `insert` may overwrite
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use tokio::task::AbortHandle;
    /// pub fn swap(runs: &dashmap::DashMap<u32, AbortHandle>, id: u32, next: AbortHandle) {
    ///     if let Some(old) = runs.insert(id, next) { old.abort(); }
    /// }
    /// ```
    ///
    /// ## Limits
    /// Map operations are followed one call deep. Keys are compared by their spelling.
    pub(crate) static LINT = {
        id: "stale-map-slot",
        level: Level::Allow,
        summary: "a key of a shared map is changed although another task may have changed it",
        subject: Subject::ANY_LOCK,
    }
}

/// Functions that tell whether an entry is still in use.
const LIVENESS: &str = "is_closed is_empty is_finished ptr_eq receiver_count same_channel \
                        strong_count upgrade";

/// Types whose value changes behind a shared reference.
const CELLS: &str = "AtomicBool AtomicI64 AtomicU32 AtomicU64 AtomicUsize DashMap DashSet Mutex \
                     RwLock Semaphore";

/// Types that hold several values.
const COLLECTIONS: &str = "BTreeMap BTreeSet HashMap HashSet Vec VecDeque";

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let sections = Sections::of(&trees);
    let mut seen = BTreeSet::new();
    let is_wanted = |section: &Section<'_>, all: &[Section<'_>]| {
        section.acquisition.family != LockFamily::Cell
            && (section.has_partner(all) || may_act_alone(section))
    };
    for all in sections.functions(is_wanted) {
        for act in all.iter().filter(|act| !act.is_checked) {
            let found = match act.verb {
                "insert" => overwritten(context.workspace, &sections, &all, act)
                    .or_else(|| registered_late(&all, act))
                    .or_else(|| asked_early(&sections, act)),
                "remove" => swept(&sections, &all, act).or_else(|| cleaned(&sections, &all, act)),
                _ => None,
            };
            let found = found.filter(|_| seen.insert(act.site.id()));
            findings.extend(found.map(|found| found.about([&act.section.lock().class])));
        }
    }
}

/// Returns `true` for an exclusive section in a `Drop`, or in a function that creates a channel.
fn may_act_alone(section: &Section<'_>) -> bool {
    let makes_channel = section
        .body
        .points
        .iter()
        .any(|point| matches!(&point.kind, PointKind::Call(call) if call.name == "channel"));
    section.acquisition.mode == Mode::Exclusive
        && (makes_channel || section.body.item.ends_with("::drop"))
}

/// Finds an `insert` that relies on an earlier look which found the key vacant.
fn overwritten<'t>(
    workspace: &Workspace,
    sections: &Sections<'t>,
    all: &[Access<'t>],
    act: &Access<'t>,
) -> Option<Finding> {
    let look = looks(all, act).find(|look| {
        look.has_key_of(act)
            && (look.is("remove") && !is_on_early_exit(look.site, act.site)
                || look.is("contains contains_key get get_mut") && controls(look.site, act.site))
    })?;
    let starts = |node: Node<'t>| {
        spawns(workspace, node)
            && controls(look.site, node)
            && (node.precedes(act.site) || act.site.precedes(node))
    };
    let is_lost = stores_live_value(act)
        || neighbours(act.site).any(starts)
        || !look.is("remove") && stores_new_state(sections, look, act);
    let is_racy = sections.may_race(&act.section, &act.section) && !is_claimed(act.site);
    (is_discarded(act.node) && is_lost && is_racy).then(|| {
        let message = "this `insert` may overwrite the entry of a concurrent call";
        finding(act, message)
            .because(
                place_of(look.site),
                "a second call may look here too, before the first inserts",
            )
            .because(
                place_of(act.site),
                "one entry is lost, with its task, its waiters or its state",
            )
            .with_help("use `entry`, or handle the value that `insert` returns")
    })
}

/// Returns `true` if the inserted value is new, and is changed later: through a lock of its own, or
/// in the map. A second copy of any other value is as good as the first.
fn stores_new_state<'t>(sections: &Sections<'t>, look: &Access<'t>, insert: &Access<'t>) -> bool {
    let parts: Vec<Node<'t>> = insert.values().flat_map(inputs).collect();
    if parts.contains(&look.site) {
        return false;
    }

    let is_shared = parts.iter().any(|part| part.name() == "clone");
    let has_state = |word: &str| is_among(word, CELLS) || sections.is_lock_owner(word);
    let is_filled = || {
        let fills = |other: &Access<'t>| other.is("entry get_mut") && other.fields == insert.fields;
        sections.conflict(insert, fills).is_some()
    };
    let is_made = |part: &&Node<'t>| {
        part.kind() == NodeKind::Struct || is_among(part.name(), "default new vec with_capacity")
    };
    let is_changed = parts.iter().filter(is_made).any(|part| {
        let is_whole = insert
            .values()
            .flat_map(derivation)
            .any(|source| source == *part);
        let name = part.ty().name();
        has_state(name)
            || name == "Arc" && part.ty().walk().take(2).any(|ty| has_state(ty.name()))
            || is_whole && is_among(name, COLLECTIONS) && is_filled()
    });

    let mut result = insert
        .node
        .ancestors()
        .last()
        .into_iter()
        .flat_map(|function| function.ty().walk());
    is_changed || is_shared && result.any(|ty| has_state(ty.name()))
}

/// Returns `true` if `node` is in a statement before `later` that may return.
fn is_on_early_exit<'t>(node: Node<'t>, later: Node<'t>) -> bool {
    let outer = node.enclosing().take_while(|outer| !outer.contains(later));
    let mut inner = outer.last().into_iter().flat_map(Node::own_descendants);
    inner.any(|part| part.kind() == NodeKind::Return)
}

/// Finds an `insert` that follows the spawn of the task which removes the key.
fn registered_late<'t>(all: &[Access<'t>], act: &Access<'t>) -> Option<Finding> {
    let mut removals = all.iter().filter(|other| is_removal_of(other, act));
    let (removal, spawn) = removals.find_map(|other| Some((other, spawn_around(other.site)?)))?;
    let is_waiting = neighbours(removal.site)
        .any(|node| node.is_loop() || is_among(node.name(), "cancelled notified recv"));
    (spawn.precedes(act.site) && spawn.held().is_empty()).then(|| {
        finding(act, "the entry is inserted after its task has started")
            .because(place_of(spawn), "the task starts here")
            .because(place_of(removal.site), "a quick task removes the key first")
            .because(place_of(act.site), "the entry then stays for ever")
            .with_help("hold the map's lock from before the spawn until the entry is in")
            .capped(
                if is_waiting { Level::Note } else { Level::Warn },
                "the task must end before its spawner goes on",
            )
    })
}

/// Finds a waiter that is registered after its request has been sent.
fn asked_early<'t>(sections: &Sections<'t>, act: &Access<'t>) -> Option<Finding> {
    let key = act.key()?.binding()?;
    act.values()
        .find(|value| value.primitive() == Some(Primitive::Sender))?;
    let request = neighbours(act.site).find(|node| {
        has_verb(node.name(), SENDING_VERBS)
            && node.precedes(act.site)
            && node.point().is_some_and(|point| point.held.is_empty())
            && (node.args().flat_map(inputs)).any(|part| part.binding() == Some(key))
    })?;
    let conflict = sections.conflict(act, |other| {
        other.is("remove")
            && other.fields == act.fields
            && other.section.body.id != act.section.body.id
    })?;
    let found = finding(act, "the waiter is registered after its request is sent")
        .by_name(users_name(request), "sends a request")
        .because(place_of(request), "the request is sent here")
        .racing(act, &conflict, "a quick answer finds no waiter here")
        .because(place_of(act.site), "the waiter is then never answered");
    Some(found.with_help("insert the waiter before the request is sent"))
}

/// Finds a `remove` that relies on an earlier look which found the entry dead.
fn swept<'t>(sections: &Sections<'t>, all: &[Access<'t>], act: &Access<'t>) -> Option<Finding> {
    let look = looks(all, act).find(|look| {
        let is_same_key = look.is("get get_mut") && look.has_key_of(act);
        let is_listed = look.is("iter")
            && act
                .key()
                .is_some_and(|key| inputs(key).contains(&look.site));
        (is_same_key && controls(look.site, act.site) || is_listed) && tests_liveness(look, act)
    })?;
    let conflict =
        sections.conflict(act, |other| other.is(ADDERS) && other.fields == act.fields)?;
    let found = finding(act, "this `remove` may take an entry that is in use again")
        .because(
            place_of(look.site),
            "the entry is found unused here, and the map is released",
        )
        .racing(act, &conflict, "another task may renew the entry here")
        .because(place_of(act.site), "the renewed entry is removed");
    Some(found.with_help("test the entry again under the lock, as `remove_if` and `retain` do"))
}

/// Returns `true` if the entry that `look` yields is asked whether it is still in use.
fn tests_liveness<'t>(look: &Access<'t>, act: &Access<'t>) -> bool {
    let own = look.node.enclosing();
    let statement = own.take_while(|node| node.kind() != NodeKind::Block).last();
    let mut parts = statement.into_iter().flat_map(Node::descendants);
    let is_test = |node: Node<'_>| is_among(node.name(), LIVENESS);
    let decides = |node: Node<'t>| controls(node, act.site) && inputs(node).contains(&look.node);
    parts.any(is_test) || neighbours(look.node).any(|node| is_test(node) && decides(node))
}

/// Finds a clean-up that removes a key without asking whose entry it is.
fn cleaned<'t>(sections: &Sections<'t>, all: &[Access<'t>], act: &Access<'t>) -> Option<Finding> {
    let is_drop = act.section.body.item.ends_with("::drop");
    let is_owner = |insert: &Access<'t>| {
        insert.is("insert")
            && is_removal_of(act, insert)
            && (spawn_around(act.site).is_some() || serves_between(insert, act))
    };
    let own = all.iter().find(|access| is_owner(access));
    let is_tested = looks(all, act).any(|look| look.is("get") && controls(look.site, act.site));
    if !(is_drop || own.is_some()) || is_tested {
        return None;
    }

    let replaces = |other: &Access<'t>| {
        other.is("insert") && other.fields == act.fields && stop_of_predecessor(other).is_some()
    };
    let is_reused = |insert: &&Access<'t>| {
        let is_given = insert
            .key()
            .and_then(|key| key.binding()?.parent())
            .is_some_and(|owner| owner.kind() == NodeKind::Function);
        let is_vacant = all.iter().any(|look| controls(look.site, insert.site));
        is_given
            && !is_vacant
            && is_discarded(insert.node)
            && stores_live_value(insert)
            && !is_reply(insert)
    };
    let conflict = sections
        .conflict(act, replaces)
        .or(own.filter(is_reused).cloned())?;
    let found = finding(act, "this clean-up may remove the entry of a successor")
        .by_name(
            stop_of_predecessor(&conflict).and_then(users_name),
            SHUTS_DOWN,
        )
        .racing(act, &conflict, "a successor takes over the key here")
        .because(
            place_of(act.site),
            "the predecessor ends later, and removes the key",
        );
    Some(found.with_help("remove the entry only if it is still this one: compare an id or pointer"))
}

/// Returns `true` if a loop runs between the two accesses.
fn serves_between<'t>(first: &Access<'t>, last: &Access<'t>) -> bool {
    neighbours(last.site)
        .any(|node| node.is_loop() && first.site.precedes(node) && node.precedes(last.site))
}

/// Returns the call that tells the value which an `insert` displaces to stop.
fn stop_of_predecessor<'t>(insert: &Access<'t>) -> Option<Node<'t>> {
    neighbours(insert.site).find(|node| {
        (is_closing_name(node.name()) || is_among(node.name(), "notify_one send store try_send"))
            && node
                .receiver()
                .is_some_and(|old| inputs(old).contains(&insert.site))
    })
}

/// Returns the earlier accesses to the map of `act`.
fn looks<'a, 't>(
    all: &'a [Access<'t>],
    act: &'a Access<'t>,
) -> impl Iterator<Item = &'a Access<'t>> {
    all.iter()
        .filter(|look| look.fields == act.fields && look.is_apart_from(act))
}

fn is_removal_of<'t>(removal: &Access<'t>, insert: &Access<'t>) -> bool {
    removal.is("remove")
        && removal.section.lock().class == insert.section.lock().class
        && removal.fields == insert.fields
        && removal.has_key_of(insert)
}

/// Returns the spawn of the task that evaluates `node`.
fn spawn_around(node: Node<'_>) -> Option<Node<'_>> {
    let mut outer = node.ancestors();
    outer.find(|spawn| spawn.spawned().is_some_and(|task| task.contains(node)))
}

/// Returns `true` if the inserted value contains a handle, a sender or something to wait on.
fn stores_live_value(insert: &Access<'_>) -> bool {
    let is_live = |node: Node<'_>| {
        let is_used_up = node.parent().and_then(Node::receiver) == Some(node);
        node.content().is_some_and(|kind| kind != Primitive::Atomic) && !is_used_up
    };
    let is_made = |node: Node<'_>| node.kind() != NodeKind::Field && is_live(node);
    insert.values().flat_map(inputs).any(is_made)
}

/// Returns `true` if the inserted value waits for one reply, so that its key is a request's id.
fn is_reply(insert: &Access<'_>) -> bool {
    let mut types = insert.values().filter_map(Node::content_type);
    types.any(|path| path.contains("oneshot"))
}

fn finding(act: &Access<'_>, message: &str) -> Finding {
    Finding::new(&LINT, Certainty::Derived, place_of(act.site), message)
}
