//! Says what an edit does, in the names of the user's code.

use interlock_source::{Node, NodeKind, Span};

use super::alignment::{Alignment, Edit};
use super::conditions::Condition;
use super::corroboration::TestChange;
use super::naming::UNKNOWN;
use super::qualifiers::{BIASED_SELECT, Circumstance, LOOP, PASSED_ON, SELECT, TASK};
use super::roles::{DROP, PENDING, UPDATE};
use super::{Event, Role, Trace};
use crate::QualifierKey;
use crate::base::nearest::field_name;

/// The length from which a test is not quoted.
const N_TEST_CHARS_MAX: usize = 60;

impl<'a, 't> Alignment<'a, 't> {
    /// Describes an edit as the rest of a sentence about its function, if both versions bear it out.
    pub(super) fn predicate(&self, edit: Edit<'a, 't>) -> Option<String> {
        let event = edit.event();
        let action = action(event);
        Some(match edit {
            _ if !self.is_corroborated(edit) => return None,
            Edit::Added(_) => self.of_added(event),
            Edit::Removed(_) => self.of_removed(event)?,
            Edit::Gained(_, changed) | Edit::Lost(_, changed) if changed.condition.is_some() => {
                self.of_test(edit, changed.condition.as_ref()?)?
            }
            Edit::Gained(_, gained) => format!("now {action} {}", circumstance(gained)),
            Edit::Lost(_, lost) if lost.qualifier.key == QualifierKey::Result => {
                match lost.qualifier.value.as_str() {
                    PASSED_ON => format!("no longer passes the error on when it {action}"),
                    _ => format!("now keeps the handle when it {action}"),
                }
            }
            Edit::Lost(_, lost) => format!("no longer {action} {}", circumstance(lost)),
            Edit::Swapped(_, later) => format!("now {action} before it {}", self::action(later)),
        })
    }

    fn of_added(&self, event: Event<'a, 't>) -> String {
        match event.callers().last() {
            _ if has_like(self.before, event) => format!("now {} in more places", action(event)),
            Some(helper) if !self.before.frames.is_empty() => {
                format!("now {}, {}", action_in_task(helper), by_helper(event))
            }
            _ => format!("now {}", self.with_own_effect(event, action_in_task)),
        }
    }

    /// Describes an added or removed event, and for a call the most telling effect that the other version has less often.
    fn with_own_effect(&self, event: Event<'a, 't>, words: fn(Event<'_, '_>) -> String) -> String {
        let other = match std::ptr::eq(event.trace, self.after) {
            true => self.before,
            false => self.after,
        };
        let count = |version: &Trace<'t>, effect: Event<'_, 't>| version.named(effect.name()).len();
        let effects = event.effects().into_iter();
        let mut effects = effects.filter(|effect| *effect != event).peekable();
        let first = effects.peek().copied();
        if let Some(own) = effects
            .find(|it| count(event.trace, *it) > count(other, *it))
            .filter(|own| Some(*own) == first || std::ptr::eq(other, self.before))
        {
            return format!("{}, which {}", words(event), action_in_task(own));
        }
        // The other version has the first effect by another call.
        let alike = first
            .into_iter()
            .flat_map(|effect| other.named(effect.name()));
        let mut calls = alike.filter_map(|it| it.callers().last());
        match calls.find(|call| event.trace.named(call.name()).is_empty()) {
            Some(call) if std::ptr::eq(other, self.after) => {
                format!("{}, but {}", words(event), action(call))
            }
            _ => words(event),
        }
    }

    fn of_removed(&self, event: Event<'a, 't>) -> Option<String> {
        let has_namesake = !self.after.named(event.name()).is_empty();
        Some(match event.callers().last() {
            _ if self.only_counts(Edit::Removed(event)) => {
                format!("now {} in fewer places", action(event))
            }
            // The namesake may be about the same object, under another name.
            _ if has_namesake && self.keeps_variable_of(event) => return None,
            Some(helper) => format!("no longer {}, {}", action(helper), by_helper(event)),
            None if has_like(self.after, event) => format!("no longer {} directly", action(event)),
            None => format!("no longer {}", self.with_own_effect(event, action)),
        })
    }

    fn of_test(&self, edit: Edit<'a, 't>, test: &Condition<'t>) -> Option<String> {
        let action = action(edit.event());
        let version = match edit {
            Edit::Lost(..) => self.before,
            _ => self.after,
        };
        let test = quoted(version, test)?;
        Some(match self.test_change(edit.event())? {
            TestChange::Added => format!("now {action} depending on {test}"),
            TestChange::Removed => format!("no longer tests {test} before it {action}"),
            TestChange::Inverted => format!("now {action} for another result of {test}"),
        })
    }

    /// Returns `true` if a kept event only depends on a new test because a branch with new events comes before it.
    pub(super) fn is_beside_new_branch(&self, edit: Edit<'a, 't>) -> bool {
        let Edit::Gained(_, gained) = edit else {
            return false;
        };
        let circumstances = (self.added.iter())
            .filter(|event| event.role().changes_state())
            .flat_map(|event| event.circumstances());
        let mut tests = circumstances.filter_map(|it| it.condition.as_ref());
        (gained.condition.as_ref()).is_some_and(|own| tests.any(|test| test.is_opposite_of(own)))
    }

    /// Returns `true` if an edit adds or removes an event that the function has elsewhere too.
    pub(super) fn only_counts(&self, edit: Edit<'a, 't>) -> bool {
        matches!(edit, Edit::Added(_) | Edit::Removed(_))
            && self.pairs.iter().any(|(_, new)| {
                new.name() == edit.event().name() && object(*new) == object(edit.event())
            })
    }
}

/// Describes an event as a clause about the outermost call that leads to it.
fn by_helper(event: Event<'_, '_>) -> String {
    let distance = if event.depth() > 1 { "indirectly " } else { "" };
    format!("which {distance}{}", action_in_task(event))
}

/// Returns `true` if the `other` version has an event with the same words, perhaps in a callee.
fn has_like<'t>(other: &Trace<'t>, event: Event<'_, 't>) -> bool {
    let mut namesakes = other.named(event.name()).into_iter();
    namesakes.any(|it| action(it) == action(event) && it.role() != Role::Exit)
}

fn circumstance(circumstance: &Circumstance<'_>) -> String {
    let qualifier = &circumstance.qualifier;
    match (qualifier.key, qualifier.value.as_str()) {
        (QualifierKey::Under, lock) => format!("while it holds `{}`", field_name(lock)),
        (QualifierKey::Inside, TASK) => "in another task or thread".to_owned(),
        (QualifierKey::Inside, LOOP) => "in a loop".to_owned(),
        (QualifierKey::Inside, BIASED_SELECT) => "in a biased `select!`".to_owned(),
        (QualifierKey::Inside, SELECT) => "in a future that a `select!` races".to_owned(),
        (QualifierKey::Inside, callee) => format!("in an argument of `{callee}`"),
        (QualifierKey::Result, PASSED_ON) => "and passes the error on".to_owned(),
        (QualifierKey::Result, _) => "and drops the handle".to_owned(),
        _ => qualifier.to_string(),
    }
}

/// Describes an event, and for a call the most telling thing that its callee does.
pub(super) fn action_with_effect(event: Event<'_, '_>) -> String {
    match event.effects().into_iter().find(|effect| *effect != event) {
        Some(effect) => format!(
            "{}, which {}",
            action_in_task(event),
            action_in_task(effect)
        ),
        None => action_in_task(event),
    }
}

/// Describes an event, and says so if its function leaves it to a closure, a task or a thread.
fn action_in_task(event: Event<'_, '_>) -> String {
    let is_spawned = (event.circumstances().iter()).any(|it| {
        it.qualifier == QualifierKey::Inside.of(TASK)
            && event.callers().take(1).all(|call| !call.has(&it.qualifier))
    });
    let mut around = event.node().ancestors();
    let place = match around.any(|outer| outer.kind() == NodeKind::Closure) {
        _ if is_spawned => " in a task or thread that it starts",
        true => " in a closure",
        false => "",
    };
    action(event) + place
}

fn action(event: Event<'_, '_>) -> String {
    let operation = event.name().operation.as_str();
    let Some(object) = object(event) else {
        return match (event.role(), event.node().kind()) {
            (Role::Exit, NodeKind::Return) => "returns early".to_owned(),
            (Role::Exit, NodeKind::Break) => "leaves a loop".to_owned(),
            (Role::Exit, _) => "starts a loop's next round".to_owned(),
            (Role::Join, _) => "waits for a task or thread to end".to_owned(),
            (Role::Poll, _) if operation == PENDING => "returns `Pending`".to_owned(),
            _ if operation == UPDATE => "assigns a value".to_owned(),
            (_, NodeKind::Call | NodeKind::MethodCall) => format!("calls `{operation}`"),
            (_, NodeKind::ValueCall) => "calls a closure".to_owned(),
            _ => "awaits a future".to_owned(),
        };
    };
    match (event.role(), operation) {
        (_, UPDATE) => format!("changes `{object}`"),
        (_, DROP) => format!("drops `{object}`"),
        (_, "await" | "call" | "join" | "lock") => format!("{operation}s `{object}`"),
        (Role::Send, "send") => match event.constants().first() {
            Some(sent) => format!("sends `{}` on `{object}`", sent.value),
            None => format!("sends on `{object}`"),
        },
        _ => format!("calls `{operation}` on `{object}`"),
    }
}

/// Returns the field or variable that an event uses. Its name in a rule may be only a type.
fn object<'a>(event: Event<'a, '_>) -> Option<&'a str> {
    let declared = event.name().object.as_deref()?;
    match event.data().operation.subject {
        // The primitive may only have come out of the declared object, as a part of a message or an entry.
        Some(subject)
            if subject.kind() == NodeKind::Variable
                && matches!(event.role(), Role::Send | Role::Wait | Role::Notify) =>
        {
            Some(subject.name())
        }
        _ if declared.contains("::") => Some(field_name(declared)),
        Some(subject) if subject.kind() == NodeKind::Variable => Some(subject.name()),
        // A handle that is used where it is made has no name.
        _ if event.role() == Role::Join => None,
        _ => Some(declared).filter(|name| *name != UNKNOWN),
    }
}

/// Quotes a test as the `version` that has it spells it, if that is short.
fn quoted<'t>(version: &Trace<'t>, test: &Condition<'t>) -> Option<String> {
    let text = version.workspace.text(extent(test.node));
    is_quotable(text).then(|| format!("`{text}`"))
}

/// Returns the span of an expression with its operands. That of a method call starts at its name.
pub(super) fn extent(node: Node<'_>) -> Span {
    let mut whole = node.span();
    for part in node
        .descendants()
        .map(Node::span)
        .filter(|it| it.file == node.span().file)
    {
        whole.range.start = whole.range.start.min(part.range.start);
        whole.range.end = whole.range.end.max(part.range.end);
    }
    whole
}

fn is_quotable(test: &str) -> bool {
    (1..=N_TEST_CHARS_MAX).contains(&test.len())
        && test != "self"
        && !test.contains(['\n', '`'])
        && test.matches('(').count() == test.matches(')').count()
}
