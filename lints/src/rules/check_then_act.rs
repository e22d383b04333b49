//! `check-then-act`: a decision from one critical section is acted on in a later one.

use interlock_source::{LockFamily, Node, NodeKind, Primitive, Trees};

use crate::findings::finding::place_of;
use crate::queries::callbacks::trail;
use crate::queries::data_flow::{
    are_same, controls, decision, is_claimed, neighbours, sources, spawns,
};
use crate::queries::sections::{ADDERS, Access, Section, Sections, is_among};
use crate::{Certainty, Finding, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// Code reads guarded state, releases the lock, and locks it again to act without a second
    /// look. The act unwraps, indexes, starts a task, queues a waiter, marks a worker idle, clears
    /// a copied buffer, writes back an update, passes a limit, or writes the state after a join.
    ///
    /// ## Why it matters
    /// Another thread changes the state in between. The result is a panic, a second task, a lost
    /// update, or a waiter or job that nobody serves.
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
    /// Critical sections are followed one call deep. Other acts, such as filling a cache, are
    /// assumed to be harmless.
    pub(crate) static LINT = {
        id: "check-then-act",
        level: Level::Allow,
        summary: "a decision made under a lock is acted on after the lock was released",
        subject: Subject::ANY_LOCK,
    }
}

/// Methods that take elements out of a collection or `Option`.
const TAKERS: &str = "clear drain pop pop_back pop_front remove retain swap_remove take truncate";

/// Methods that return `None` for an element that is missing.
const GETTERS: &str = "first front get get_mut last pop pop_back pop_front remove take";

/// The way in which a stale decision does harm.
struct Harm<'t> {
    /// The code that runs between the two sections.
    rival: Node<'t>,
    /// The step that describes the rival.
    meanwhile: &'static str,
    /// The step that describes the consequence.
    outcome: &'static str,
}

/// An access, and a later one in another section of the same lock.
struct Pair<'a, 't> {
    trees: &'t Trees<'t>,
    sections: &'a Sections<'t>,
    look: &'a Access<'t>,
    act: &'a Access<'t>,
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let sections = Sections::of(&trees);
    let is_wanted = |section: &Section<'_>, all: &[Section<'_>]| {
        section.acquisition.family != LockFamily::Cell && section.has_partner(all)
    };
    for all in sections.functions(is_wanted) {
        let mut reported = Vec::new();
        for act in all.iter().filter(|act| !act.is_checked) {
            let mut looks = all.iter().filter(|look| look.is_apart_from(act));
            let found = looks.find_map(|look| {
                let pair = Pair {
                    trees: &trees,
                    sections: &sections,
                    look,
                    act,
                };
                Some((look, pair.harm()?))
            });
            if let Some((look, harm)) = found
                && !reported.contains(&look.site)
            {
                reported.push(look.site);
                findings.push(finding(look, act, &harm));
            }
        }
    }
}

impl<'t> Pair<'_, 't> {
    fn harm(&self) -> Option<Harm<'t>> {
        let decided = || {
            self.unwrapped()
                .or_else(|| self.started_twice())
                .or_else(|| self.over_limit())
                .or_else(|| self.queued_late())
                .or_else(|| self.retired_early())
        };
        let is_decided = controls(self.look.site, self.act.site);
        (self
            .written_after_join()
            .or_else(|| self.cleared_after_copy())
            .or_else(|| self.looked_up_late())
            .or_else(|| self.written_back())
            .or_else(|| is_decided.then(decided)?))
        .filter(|_| !is_claimed(self.act.site))
    }

    /// Finds an `unwrap` of an element that the look has seen.
    fn unwrapped(&self) -> Option<Harm<'t>> {
        let Pair { look, act, .. } = self;
        let is_seen = look.is("is_empty is_none is_some len")
            || look.is("contains_key get") && are_same(look.key(), act.key());
        let opens =
            |node: Node<'_>| is_among(node.name(), "as_mut as_ref clone") && is_unwrapped(node);
        let is_opened = look.is("is_none is_some") && trail(act.node).any(opens);
        (is_opened || is_seen && panics(act)).then(|| self.taken())?
    }

    /// Finds an index or key that was computed under the earlier guard.
    fn looked_up_late(&self) -> Option<Harm<'t>> {
        let Pair { look, act, .. } = self;
        if !look.is("iter keys len") {
            return None;
        }

        let parts = sources(act.key()?);
        let is_position = parts.iter().any(|part| part.name() == "position");
        let needs_element = panics(act) || is_position && act.is("remove swap_remove");
        (needs_element && parts.contains(&look.site)).then(|| self.taken())?
    }

    /// Finds a value that is read, changed and written back.
    fn written_back(&self) -> Option<Harm<'t>> {
        let Pair { look, act, .. } = self;
        let is_whole = act.is("=") && (look.verb.is_empty() || look.is("clone"));
        let is_entry = act.is("insert") && look.is("get") && are_same(look.key(), act.key());
        if !((is_whole || is_entry) && look.fields == act.fields && look.node == look.outer) {
            return None;
        }

        let is_read = |node: Node<'t>| trail(node).any(|own| own == look.site);
        let is_changed = |node: Node<'t>| match node.kind() {
            NodeKind::Operator => node.name().is_empty() && node.children().any(is_read),
            NodeKind::Variable if is_read(node) => {
                let uses = node.binding().into_iter().flat_map(Node::uses);
                let mut users = uses.filter_map(|own| Some((own, own.parent()?)));
                users.any(|(own, user)| {
                    user.kind() == NodeKind::Update && user.child(1) == Some(own)
                        || is_among(user.name(), ADDERS) && user.receiver() == Some(own)
                })
            }
            _ => false,
        };
        let is_update = act.values().flat_map(sources).any(is_changed);
        (is_update && self.sections.may_race(&act.section, &act.section)).then_some(Harm {
            rival: look.site,
            meanwhile: "a second call may read the same value here",
            outcome: "this overwrites the other call's update",
        })
    }

    /// Finds a count that is compared with a limit, and changed only later.
    fn over_limit(&self) -> Option<Harm<'t>> {
        let Pair { look, act, .. } = self;
        let is_step = look.verb.is_empty() && act.is("+=");
        if !(is_step && look.fields == act.fields) {
            return None;
        }

        let branch = decision(look.site, act.site).filter(|own| !own.is_loop())?;
        let test = branch.child(0)?;
        let is_limit = |node: Node<'t>| node.name() == "<" && sources(node).contains(&look.site);
        let is_limited = sources(test).into_iter().any(is_limit);
        (is_limited && self.sections.may_race(&act.section, &act.section)).then_some(Harm {
            rival: look.site,
            meanwhile: "a second call may pass the same check here",
            outcome: "both calls go ahead, and the limit is passed",
        })
    }

    /// Finds the code that takes away the element which the act needs.
    fn taken(&self) -> Option<Harm<'t>> {
        let Pair { look, act, .. } = self;
        if look.fields != act.fields {
            return None;
        }

        let takes = |other: &Access<'t>| {
            let empties = other.is("=") && other.values().any(|value| value.name() == "None");
            (other.is(TAKERS) || empties) && other.fields.starts_with(&act.fields)
        };
        Some(Harm {
            rival: self.sections.rival(act, takes)?.site,
            meanwhile: "another thread may take the element here",
            outcome: "the element is gone, and this panics",
        })
    }

    /// Finds a task that is started if a flag or slot is unset, which is set only later.
    fn started_twice(&self) -> Option<Harm<'t>> {
        let Pair { look, act, .. } = self;
        let is_set = act.is("= replace") && look.fields == act.fields;
        let is_start = |value: Node<'_>| {
            is_among(value.name(), "true Running Started Starting")
                || value.primitive() == Some(Primitive::Task)
        };
        if !is_set || !act.values().flat_map(sources).any(is_start) {
            return None;
        }

        let starts =
            |node: &Node<'t>| spawns(self.trees.workspace(), *node) && controls(look.site, *node);
        let spawn = neighbours(act.site).find(starts)?;
        self.sections
            .may_race(&act.section, &act.section)
            .then_some(Harm {
                rival: spawn,
                meanwhile: "a second call passes the same check, and also starts a task here",
                outcome: "two tasks run, and the state records one",
            })
    }

    /// Finds a waiter that is queued because the look found its event outstanding.
    fn queued_late(&self) -> Option<Harm<'t>> {
        let Pair { look, act, .. } = self;
        let is_waiter = |node: Node<'_>| {
            node.primitive() == Some(Primitive::Sender) || is_among(node.name(), "current waker")
        };
        let is_queued = act.is("= insert push push_back replace")
            && look.fields != act.fields
            && act.values().flat_map(sources).any(is_waiter);
        if !is_queued {
            return None;
        }

        let settles = |other: &Access<'t>| {
            let mut beside = self.sections.accesses(&other.section).into_iter();
            other.fields == look.fields
                && (other.is("= += replace") || other.is(ADDERS))
                && beside.any(|own| own.fields == act.fields && !own.is(ADDERS))
                && other.section.point.span != act.section.point.span
        };
        Some(Harm {
            rival: self.sections.rival(act, settles)?.site,
            meanwhile: "another thread may change the state here, and serve the waiters so far",
            outcome: "this waiter comes too late, and is never woken",
        })
    }

    /// Finds a worker that marks itself idle because the look found its queue empty.
    fn retired_early(&self) -> Option<Harm<'t>> {
        let Pair { look, act, .. } = self;
        if !(look.is("is_empty pop pop_front") && act.is("=")) {
            return None;
        }

        let relies = |other: &Access<'t>| {
            let mut beside = self.sections.accesses(&other.section).into_iter();
            other.is(ADDERS)
                && other.fields == look.fields
                && beside.any(|own| own.fields == act.fields && own.verb.is_empty())
        };
        Some(Harm {
            rival: self.sections.rival(act, relies)?.site,
            meanwhile: "another thread may add an element here, and still see the old state",
            outcome: "the state is changed, and the new element is left behind",
        })
    }

    /// Finds a buffer that the function copies itself, and later clears.
    fn cleared_after_copy(&self) -> Option<Harm<'t>> {
        let Pair { look, act, .. } = self;
        let is_copy = look.is("clone to_vec") && look.site == look.node;
        if !(is_copy && act.is("clear") && look.fields == act.fields) {
            return None;
        }

        let adds = |other: &Access<'t>| other.is(ADDERS) && other.fields == act.fields;
        Some(Harm {
            rival: self.sections.rival(act, adds)?.site,
            meanwhile: "another thread may add an element here, which the copy lacks",
            outcome: "that element is cleared unseen",
        })
    }

    /// Finds state that is written after a handle was taken out of it and joined.
    fn written_after_join(&self) -> Option<Harm<'t>> {
        let Pair { look, act, .. } = self;
        if !(look.is("take") && act.is("=")) {
            return None;
        }

        let operations = self.trees.operations_in(act.section.body.id).iter();
        let mut joins = operations.filter(|own| is_among(&own.name, "await join"));
        joins.find(|join| {
            let join = self.trees.node(join.subject);
            sources(join).contains(&look.site) && join.precedes(act.site)
        })?;
        let restarts = |other: &Access<'t>| {
            other.is("= replace")
                && other.fields == look.fields
                && other.values().all(|value| value.name() != "None")
                && other.section.body.id != act.section.body.id
                && !self.is_refused(other)
        };
        Some(Harm {
            rival: self.sections.rival(act, restarts)?.site,
            meanwhile: "a successor may be stored here while the old task is joined",
            outcome: "this overwrites the successor's state",
        })
    }

    /// Returns `true` if `start` depends on the field that the act writes, so that it waits for it.
    fn is_refused(&self, start: &Access<'t>) -> bool {
        let mut beside = self.sections.accesses(&start.section).into_iter();
        beside.any(|own| {
            own.fields == self.act.fields
                && own.fields != self.look.fields
                && controls(own.node, start.node)
        })
    }
}

/// Returns `true` if the access panics when its element is missing.
fn panics(act: &Access<'_>) -> bool {
    act.is("[]") || act.is(GETTERS) && is_unwrapped(act.node)
}

fn is_unwrapped(value: Node<'_>) -> bool {
    let mut calls = value.enclosing().map(Node::name);
    let next = calls.find(|name| !is_among(name, "clone cloned copied"));
    next.is_some_and(|name| is_among(name, "expect unwrap"))
}

fn finding(look: &Access<'_>, act: &Access<'_>, harm: &Harm<'_>) -> Finding {
    let class = &act.section.lock().class;
    let message = format!("this relies on a check of `{class}` that may be out of date");
    Finding::new(&LINT, Certainty::Derived, place_of(act.site), message)
        .because(
            place_of(look.site),
            "the state is read here, and the lock is released",
        )
        .because(place_of(harm.rival), harm.meanwhile)
        .because(place_of(act.site), harm.outcome)
        .about([class])
        .with_help("check and act under one guard, or check again under the second")
}
