//! `check-then-act`: a decision from one critical section is acted on in a later one.

use std::collections::BTreeSet;

use interlock_source::internal::{NodeFacts, derivation, inputs, is_view};
use interlock_source::{LockFamily, Node, NodeKind, Primitive, Trees};

use crate::findings::finding::{Finding, place_of};
use crate::findings::step::StepKind;
use crate::queries::branches::{controls, is_claimed, neighbours, spawns};
use crate::queries::polled::awaits;
use crate::queries::sections::{Access, Sections, is_among};
use crate::queries::stop_signals::is_join;
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// Code reads guarded state, releases the lock, and locks it again to act without a second
    /// look. The act unwraps, indexes, starts a task, queues a waiter, writes back the value, or
    /// writes the state after a join.
    ///
    /// ## Why it matters
    /// Another thread changes the state in between. The result is a panic, a second task, a lost
    /// update, or a waiter that nobody serves.
    ///
    /// ## Fires
    /// ```rust,fires
    /// pub fn next(jobs: &std::sync::Mutex<Vec<u32>>) -> u32 {
    ///     if jobs.lock().unwrap().is_empty() { return 0; }
    ///     jobs.lock().unwrap().pop().unwrap()
    ///                        //^^^^^ this relies on a check
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// pub fn next(jobs: &std::sync::Mutex<Vec<u32>>) -> u32 {
    ///     jobs.lock().unwrap().pop().unwrap_or(0)
    /// }
    /// ```
    ///
    /// ## Limits
    /// Critical sections are followed one call deep. Other acts are assumed to be harmless, such as
    /// filling a cache, clearing a buffer, passing a limit or storing a copy that was changed in
    /// place.
    pub(crate) static LINT = {
        id: "check-then-act",
        level: Level::Allow,
        summary: "a decision made under a lock is acted on after the lock was released",
        subject: Subject::ANY_LOCK,
    }
}

/// Methods that take elements out of a collection or `Option`.
const TAKERS: &str = "clear drain pop pop_back pop_front remove retain swap_remove take truncate";

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let sections = Sections::of(&trees);
    for all in sections.functions(|section, all| {
        section.acquisition.family != LockFamily::Cell && section.has_partner(all)
    }) {
        let mut reported = BTreeSet::new();
        for act in all.iter().filter(|act| !act.is_checked) {
            let mut looks = all.iter().filter(|look| look.is_apart_from(act));
            let Some((look, (other, outcome))) =
                looks.find_map(|look| Some((look, race(&trees, &sections, look, act)?)))
            else {
                continue;
            };
            if is_claimed(act.site) || !reported.insert(look.section.point.span) {
                continue;
            }

            let class = &act.section.lock().class;
            let message = format!("this relies on a check of `{class}` that may be out of date");
            // A variable may carry the value from its read into the later statement.
            let mut read = place_of(look.site);
            if act.site.contains(look.site) {
                read.span = look.section.point.span;
            }
            let stored = Vec::from_iter(act.values().flat_map(inputs));
            let last = match act.is_write() && is_written_back(look, act, &stored) {
                true => StepKind::LostUpdate,
                false => StepKind::Plain,
            };
            let finding = Finding::new(&LINT, Certainty::Derived, place_of(act.site), message)
                .because(read, "the state is read here, and the lock is released")
                .racing(act, &other, "another thread may change the state here")
                .with_step(last, place_of(act.site), outcome)
                .with_help("check and act under one guard, or check again under the second");
            findings.push(finding.about([class]));
        }
    }
}

/// Returns an access that may come between `look` and `act`, and the harm that it does.
fn race<'t>(
    trees: &Trees<'_>,
    sections: &Sections<'t>,
    look: &Access<'t>,
    act: &Access<'t>,
) -> Option<(Access<'t>, &'static str)> {
    let writer = |is_wanted: &dyn Fn(&Access<'t>) -> bool| {
        sections.conflict(act, |other| {
            other.fields.starts_with(&look.fields) && is_wanted(other)
        })
    };
    let second_call = || {
        sections
            .may_race(&act.section, &act.section)
            .then(|| act.clone())
    };
    let empties = |other: &Access<'t>| other.values().any(|value| value.name() == "None");
    let is_same_data = look.fields == act.fields;

    if is_same_data && needs_element(look, act) {
        return writer(&|other| other.is(TAKERS) || empties(other))
            .zip(Some("the element is gone, and this panics"));
    }
    if !act.is_write() {
        return None;
    }
    let (stored, is_decided) = (
        Vec::from_iter(act.values().flat_map(inputs)),
        controls(look.site, act.site),
    );
    let has = |kind| stored.iter().any(|value| value.primitive() == Some(kind));
    let mut joins = trees
        .operations_in(act.section.body.id)
        .iter()
        .filter(|operation| is_join(operation))
        .map(|join| trees.node(join.subject));

    if is_written_back(look, act, &stored) {
        let other = if is_same_data {
            second_call()
        } else {
            writer(&Access::is_write)
        };
        other.zip(Some("this overwrites the other call's update"))
    } else if look.is("take") && act.is("=") && !stored.contains(&look.site) {
        joins.find(|handle| inputs(*handle).contains(&look.site) && handle.precedes(act.site))?;
        let is_held_back = |other: &Access<'t>| {
            sections
                .accesses(&other.section)
                .iter()
                .any(|test| test.fields == act.fields && controls(test.node, other.node))
        };
        writer(&|other| other.is_write() && !is_held_back(other) && !empties(other))
            .zip(Some("this overwrites the successor's state"))
    } else if is_decided && is_same_data && act.is("= replace") {
        neighbours(act.site)
            .find(|node| spawns(trees.workspace(), *node) && controls(look.site, *node))?;
        let is_start = has(Primitive::Task) || act.values().any(|value| value.name() == "true");
        second_call().zip(
            is_start
                .then_some("a second call starts a task too, but only one task is kept track of"),
        )
    } else if is_decided
        && !is_same_data
        && (has(Primitive::Sender)
            || stored.iter().any(|value| {
                value.name() == "waker" && value.receiver().is_some() && value.targets().is_empty()
            }))
    {
        let serves = |other: &Access<'t>| {
            sections
                .accesses(&other.section)
                .iter()
                .any(|beside| beside.fields == act.fields && beside.is(TAKERS))
        };
        writer(&|other| other.is_write() && serves(other))
            .zip(Some("this waiter comes too late, and is never woken"))
    } else {
        None
    }
}

/// Returns `true` if `act` panics without an element that `look` has seen.
fn needs_element<'t>(look: &Access<'t>, act: &Access<'t>) -> bool {
    let unwraps = |node: Node<'_>| is_among(node.name(), "expect unwrap");
    let mut users = act
        .node
        .enclosing()
        .skip_while(|user| is_among(user.name(), "clone cloned copied"));
    let is_lookup = act.is(TAKERS) || act.is("clone first front get get_mut last");
    let is_opened = act
        .node
        .receiver()
        .filter(|option| unwraps(*option))
        .and_then(Node::receiver)
        .is_some_and(|view| is_view(view.name()));
    let key = act.key().map(inputs).unwrap_or_default();
    let is_index =
        act.is("[]") || act.is(TAKERS) && key.iter().any(|part| part.name() == "position");
    if !(is_index || is_opened || is_lookup && users.next().is_some_and(unwraps)) {
        return false;
    }
    let is_tested = look.is("is_empty is_none is_some len")
        || look.is("contains_key get") && look.has_key_of(act);
    let is_listed = look.is("iter keys len") && key.contains(&look.site);
    is_listed || is_tested && controls(look.site, act.site)
}

/// Returns `true` if `act` stores the value of `look`: changed, or tested and kept over an await.
fn is_written_back<'t>(look: &Access<'t>, act: &Access<'t>, stored: &[Node<'t>]) -> bool {
    let is_whole = act.is("=") && (look.verb.is_empty() || look.is("clone"));
    let is_entry = act.is("insert") && look.is("get") && look.has_key_of(act);
    if !(is_whole || is_entry) || look.node != look.site || !stored.contains(&look.site) {
        return false;
    }
    if look.fields == act.fields {
        let sums = stored
            .iter()
            .filter(|node| (node.kind(), node.name()) == (NodeKind::Operator, ""));
        return sums
            .flat_map(|sum| sum.children())
            .flat_map(derivation)
            .any(|source| source == look.site);
    }
    let test = look.site.parent().and_then(|user| user.child(1));
    look.is("clone")
        && test.is_some_and(|pattern| pattern.name() == "Some")
        && controls(look.site, act.site)
        && awaits(act.site.scope())
            .any(|pause| look.site.precedes(pause) && pause.precedes(act.site))
}
