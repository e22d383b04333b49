//! Says what an edit does, in the names of the user's code.

use interlock_source::{Node, NodeKind, Span};

use super::alignment::{Alignment, Edit};
use super::naming::UNKNOWN;
use super::qualifiers::{Circumstance, LOOP, PASSED_ON, SELECT, TASK};
use super::roles::{DROP, PENDING, UPDATE};
use super::{Event, Role, Trace};
use crate::QualifierKey;
use crate::base::nearest::field_name;

/// The length from which a test is not quoted.
const N_TEST_CHARS_MAX: usize = 60;

impl<'a, 't> Alignment<'a, 't> {
    /// Describes an edit as the rest of a sentence about its function.
    pub(super) fn predicate(&self, edit: Edit<'a, 't>) -> String {
        let event = edit.event();
        let action = action(event);
        let is_kept = self.only_counts(edit);
        match edit {
            Edit::Added(_) | Edit::Removed(_) if self.is_as_frequent(event) => {
                format!("now {action} in another place")
            }
            Edit::Added(_) if is_kept => format!("now {action} in one more place"),
            Edit::Added(_) => match event.callers().last() {
                Some(helper) if !self.before.frames.is_empty() => format!(
                    "now {}, which {action}{}",
                    self::action(helper),
                    if event.depth() > 1 { " indirectly" } else { "" }
                ),
                _ => format!("now {}", action_with_effect(event)),
            },
            Edit::Removed(_) if is_kept => format!("now {action} in one place fewer"),
            Edit::Removed(_) => format!("no longer {}", action_with_effect(event)),
            Edit::Gained(_, changed) | Edit::Lost(_, changed) if self.keeps_test(edit, changed) => {
                format!(
                    "now {action} for another result of {}",
                    self.test(edit, changed)
                )
            }
            Edit::Gained(_, gained) => format!("now {action} {}", self.circumstance(edit, gained)),
            Edit::Lost(_, lost) if lost.condition.is_some() => {
                format!(
                    "no longer tests {} before it {action}",
                    self.test(edit, lost)
                )
            }
            Edit::Lost(_, lost) if lost.qualifier.key == QualifierKey::Result => {
                match lost.qualifier.value.as_str() {
                    PASSED_ON => format!("no longer passes the error on when it {action}"),
                    _ => format!("now keeps the handle when it {action}"),
                }
            }
            Edit::Lost(_, lost) => format!("no longer {action} {}", self.circumstance(edit, lost)),
            Edit::Swapped(_, later) => format!("now {action} before it {}", self::action(later)),
        }
    }

    /// Returns `true` if both versions have an event equally often, with those of their callees.
    fn is_as_frequent(&self, event: Event<'a, 't>) -> bool {
        self.before.named(event.name()).len() == self.after.named(event.name()).len()
    }

    /// Returns `true` if an edit adds or removes an event that the function has elsewhere too.
    pub(super) fn only_counts(&self, edit: Edit<'a, 't>) -> bool {
        matches!(edit, Edit::Added(_) | Edit::Removed(_))
            && self.pairs.iter().any(|(_, new)| {
                new.name() == edit.event().name() && object(*new) == object(edit.event())
            })
    }

    /// Returns `true` if both versions of an event depend on the expression that `changed` tests.
    fn keeps_test(&self, edit: Edit<'a, 't>, changed: &Circumstance<'t>) -> bool {
        let Some(test) = tested_text(self.version_of(edit), changed) else {
            return false;
        };
        let has_test = |event: Event<'a, 't>| {
            let mut all = event.circumstances().iter();
            all.any(|it| tested_text(event.trace, it) == Some(test))
        };
        let mut pairs = self.pairs.iter();
        pairs.any(|(old, new)| *new == edit.event() && has_test(*old) && has_test(*new))
    }

    /// Returns the version that has the circumstance of an edit.
    fn version_of(&self, edit: Edit<'a, 't>) -> &'a Trace<'t> {
        match edit {
            Edit::Lost(..) => self.before,
            _ => self.after,
        }
    }

    fn circumstance(&self, edit: Edit<'a, 't>, circumstance: &Circumstance<'t>) -> String {
        let qualifier = &circumstance.qualifier;
        match (qualifier.key, qualifier.value.as_str()) {
            (QualifierKey::When | QualifierKey::OnlyWhen, _) => {
                format!("depending on {}", self.test(edit, circumstance))
            }
            (QualifierKey::Under, lock) => format!("while it holds `{}`", field_name(lock)),
            (QualifierKey::Inside, TASK) => "in another task or thread".to_owned(),
            (QualifierKey::Inside, LOOP) => "in a loop".to_owned(),
            (QualifierKey::Inside, SELECT) => "in a `select!`".to_owned(),
            (QualifierKey::Result, PASSED_ON) => "and passes the error on".to_owned(),
            (QualifierKey::Result, _) => "and drops the handle".to_owned(),
            _ => qualifier.to_string(),
        }
    }

    /// Quotes the test behind a condition, as the version that has it spells it.
    fn test(&self, edit: Edit<'a, 't>, circumstance: &Circumstance<'t>) -> String {
        match tested_text(self.version_of(edit), circumstance) {
            Some(text) if is_quotable(text) => {
                format!("`{text}`")
            }
            _ => "a condition".to_owned(),
        }
    }
}

/// Describes an event, and for a call the most telling thing that its callee does.
pub(super) fn action_with_effect(event: Event<'_, '_>) -> String {
    match event.effects().into_iter().find(|effect| *effect != event) {
        Some(effect) => format!("{}, which {}", action(event), action(effect)),
        None => action(event),
    }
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
        _ if declared.contains("::") => Some(field_name(declared)),
        Some(subject) if subject.kind() == NodeKind::Variable => Some(subject.name()),
        // A handle that is used where it is made has no name.
        _ if event.role() == Role::Join => None,
        _ => Some(declared).filter(|name| *name != UNKNOWN),
    }
}

fn tested_text<'t>(trace: &Trace<'t>, circumstance: &Circumstance<'t>) -> Option<&'t str> {
    let condition = circumstance.condition.as_ref()?;
    Some(trace.workspace.text(extent(condition.node)))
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
