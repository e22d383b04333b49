//! Decides whether an edit may be put into words.
//!
//! An edit is a difference between two analyses. The version that lacks an event, a guard or a test may have it in
//! a form that the analysis does not follow. "Now" and "no longer" are therefore said only if that version's syntax
//! leaves no room for it. The edit is watched either way.

use std::collections::BTreeSet;

use interlock_source::internal::NodeFacts;
use interlock_source::{Node, NodeKind};

use super::alignment::{Alignment, Edit, statement_of};
use super::conditions::Condition;
use super::naming::is_declared;
use super::parts::Parts;
use super::qualifiers::{Circumstance, PASSED_ON, TASK};
use super::roles::{is_dropped, is_guarded};
use super::wording::extent;
use super::{Event, Role, Trace};
use crate::QualifierKey;

/// The way in which the tests before an event have changed.
pub(super) enum TestChange {
    Added,
    Removed,
    /// The event runs for the other result of the same test.
    Inverted,
}

impl<'a, 't> Alignment<'a, 't> {
    /// Returns `true` if both versions bear an edit out.
    pub(super) fn is_corroborated(&self, edit: Edit<'a, 't>) -> bool {
        let event = edit.event();
        // The `return` of a helper or a closure does not leave the function.
        if event.role() == Role::Exit && (event.depth() > 0 || n_deferrals(event) > 0) {
            return false;
        }
        match edit {
            Edit::Added(_) => self.is_surplus(event, self.before),
            Edit::Removed(_) => self.is_surplus(event, self.after),
            // Among several namesakes, the pairs are a guess.
            Edit::Gained(_, gained) if has_namesake_with(self.before, event, gained) => false,
            Edit::Lost(_, lost) if has_namesake_with(self.after, event, lost) => false,
            Edit::Gained(_, changed) | Edit::Lost(_, changed) if changed.condition.is_some() => {
                changed.qualifier.key == QualifierKey::When
                    && event.role() != Role::Exit
                    && self.test_change(event).is_some()
            }
            Edit::Gained(_, gained) => surely_lacks(self.old_version(event), event, gained),
            Edit::Lost(_, lost) => surely_lacks(event, self.old_version(event), lost),
            Edit::Swapped(first, second) => [first, second].iter().all(|event| {
                [self.before, self.after]
                    .iter()
                    .all(|it| it.named(event.name()).len() == 1)
            }),
        }
    }

    /// Returns the change of the tests before a kept event, unless they may only be written in another way.
    pub(super) fn test_change(&self, new: Event<'a, 't>) -> Option<TestChange> {
        let old = self.old_version(new);
        let (lost, gained) = (tests_only_of(old, new), tests_only_of(new, old));
        if let ([old], [new]) = (&lost[..], &gained[..])
            && old.is_opposite_of(new)
        {
            return Some(TestChange::Inverted);
        }

        let sides = [
            (&lost, self.before, self.after),
            (&gained, self.after, self.before),
        ];
        let is_hidden = sides
            .iter()
            .any(|(tests, own, other)| tests.iter().any(|test| self.may_hide(other, own, test)));
        match (&lost[..], &gained[..]) {
            _ if is_hidden => None,
            ([], [_, ..]) => Some(TestChange::Added),
            ([_, ..], []) => Some(TestChange::Removed),
            _ => None,
        }
    }

    fn old_version(&self, kept: Event<'a, 't>) -> Event<'a, 't> {
        let pair = self.pairs.iter().find(|(_, new)| *new == kept);
        pair.expect("only a kept event gains or loses anything").0
    }

    /// Returns `true` if the `other` version has an event less often, also with those of its callees.
    fn is_surplus(&self, event: Event<'a, 't>, other: &'a Trace<'t>) -> bool {
        let node = event.node();
        let n_written = |trace: &'a Trace<'t>| {
            let nodes = self.roots(trace).flat_map(Node::descendants);
            nodes.filter(|it| is_written_alike(*it, node)).count()
        };
        if event.role() == Role::Exit {
            return n_written(other) == 0;
        }

        // A report says "sends" or "locks" of several methods.
        let has_synonym = matches!(event.role(), Role::Send | Role::Join | Role::Acquire)
            && other.events().any(|it| {
                (it.role() == event.role() || event.role() == Role::Send)
                    && it.object() == event.object()
                    && it.name().operation != event.name().operation
            });
        let is_call = matches!(node.kind(), NodeKind::Call | NodeKind::MethodCall);
        event.trace.named(event.name()).len() > other.named(event.name()).len()
            && (!is_call || n_written(event.trace) > n_written(other))
            && !has_synonym
    }

    /// Returns `true` if the `other` version has the expression of a test, so that it may depend on that too.
    fn may_hide(&self, other: &'a Trace<'t>, own: &Trace<'t>, test: &Condition<'t>) -> bool {
        let tokens = own.workspace.digest_text(extent(test.node));
        let has_tokens =
            |root: Node<'t>| other.workspace.digest_text(extent(root)).contains(&tokens);
        // A `for` loop tests the result of a method that it does not name.
        let receiver = test
            .node
            .receiver()
            .map(|it| own.workspace.digest_text(extent(it)));
        let is_iterated = |node: Node<'t>| {
            let items = node.operand().filter(|_| node.kind() == NodeKind::For);
            items.is_some_and(|it| Some(other.workspace.digest_text(extent(it))) == receiver)
        };
        (self.roots(other)).any(|root| has_tokens(root) || root.descendants().any(is_iterated))
    }

    /// Returns `true` if the new version uses the variable of a removed event.
    pub(super) fn keeps_variable_of(&self, removed: Event<'a, 't>) -> bool {
        let subject = removed.data().operation.subject;
        let mut nodes = self.roots(self.after).flat_map(Node::descendants);
        subject.is_some_and(|it| {
            it.kind() == NodeKind::Variable
                && nodes.any(|node| node.kind() == it.kind() && node.name() == it.name())
        })
    }

    /// Returns the code of one version of the function and of its helpers.
    fn roots(&self, trace: &'a Trace<'t>) -> impl Iterator<Item = Node<'t>> {
        let kept = self.pairs.iter().flat_map(|(old, new)| [old, new]);
        let events = kept.chain(&self.removed).chain(&self.added);
        let own = events.filter(|event| std::ptr::eq(event.trace, trace));
        let frames = BTreeSet::from_iter(own.map(|event| event.data().frame).chain([0]));
        (frames.into_iter()).filter_map(|idx| Some(trace.frames.get(idx)?.root))
    }
}

fn has_namesake_with<'t>(
    version: &Trace<'t>,
    event: Event<'_, 't>,
    changed: &Circumstance<'t>,
) -> bool {
    let namesakes = version.named(event.name());
    namesakes.iter().any(|it| it.has(&changed.qualifier))
}

/// Returns `true` if `event` cannot have the circumstance of its `other` version.
fn surely_lacks<'t>(
    event: Event<'_, 't>,
    other: Event<'_, 't>,
    lacking: &Circumstance<'t>,
) -> bool {
    let value = lacking.qualifier.value.as_str();
    match lacking.qualifier.key {
        QualifierKey::Under => !may_hide_guard(event, other, value),
        // A closure may go to a function that repeats or spawns it.
        QualifierKey::Inside => {
            let (n_own, n_other) = (n_deferrals(event), n_deferrals(other));
            n_own == 0 || n_own < n_other || n_own == n_other && value != TASK
        }
        QualifierKey::Result if value == PASSED_ON => ends_in_its_statement(event.node()),
        _ => true,
    }
}

/// Returns `true` if an event may run under the guard of `lock` after all, or if that lock has no name.
fn may_hide_guard<'t>(event: Event<'_, 't>, other: Event<'_, 't>, lock: &str) -> bool {
    let has_alias = event.qualifiers().any(|own| {
        own.key == QualifierKey::Under
            && !other.has(own)
            && !(is_declared(&own.value) && is_declared(lock))
    });
    // The guard may reach a closure as its argument, inside an `Option` or a `Result`.
    let is_passed_in = || {
        let scope = event.node().scope();
        let mut acquisitions = event.trace.events().filter(|it| it.role() == Role::Acquire);
        scope.kind() == NodeKind::Closure
            && acquisitions.any(|acquisition| {
                let mut chain = acquisition.callers().chain([acquisition]);
                chain
                    .any(|it| statement_of(scope).contains(it.node()) && !scope.contains(it.node()))
            })
    };
    let subject = event.data().operation.subject;
    !lock
        .chars()
        .all(|sign| sign.is_alphanumeric() || "_:.".contains(sign))
        || has_alias
        || event.qualifiers().all(|own| own.key != QualifierKey::Under)
            && subject.is_some_and(is_guarded)
        || is_passed_in()
}

/// Returns `true` if the result of a call can neither leave its function nor outlive its statement.
fn ends_in_its_statement(call: Node<'_>) -> bool {
    let is_expression = |outer: &Node<'_>| {
        use NodeKind::{Async, Block, Closure, Function, Let, Statement};
        !matches!(
            outer.kind(),
            Async | Block | Closure | Function | Let | Statement
        )
    };
    let whole = call
        .enclosing()
        .take_while(is_expression)
        .last()
        .unwrap_or(call);
    let passes_on = |part: Node<'_>| {
        matches!(
            part.kind(),
            NodeKind::Return | NodeKind::Try | NodeKind::Break | NodeKind::Assign
        )
    };
    is_dropped(whole) && !whole.descendants().any(passes_on)
}

/// Returns `true` if both nodes name the same function, or are the same kind of jump.
fn is_written_alike(one: Node<'_>, other: Node<'_>) -> bool {
    use NodeKind::{Call, MethodCall, Path, Return, Try};
    match (one.kind(), other.kind()) {
        (Call | MethodCall | Path, Call | MethodCall) => one.name() == other.name(),
        (Try, Return) => true,
        (kind, other) => kind == other,
    }
}

/// Returns the number of closures and async blocks around an event, with those around the calls that lead to it.
fn n_deferrals(event: Event<'_, '_>) -> usize {
    let around = event
        .callers()
        .chain([event])
        .flat_map(|it| it.node().ancestors());
    around
        .filter(|outer| matches!(outer.kind(), NodeKind::Closure | NodeKind::Async))
        .count()
}

fn tests_of<'a, 't>(event: Event<'a, 't>) -> impl Iterator<Item = &'a Condition<'t>> {
    let circumstances = event.circumstances().iter();
    circumstances
        .filter(|it| it.qualifier.key == QualifierKey::When)
        .filter_map(|it| it.condition.as_ref())
}

fn tests_only_of<'a, 't>(event: Event<'a, 't>, other: Event<'a, 't>) -> Vec<&'a Condition<'t>> {
    let mut seen = BTreeSet::from_iter(tests_of(other).map(|test| &test.text));
    Vec::from_iter(tests_of(event).filter(|test| seen.insert(&test.text)))
}
