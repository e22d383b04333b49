//! Follows a lock outwards through the frames of a stack, whose arguments say which lock it is.

use interlock_source::internal::{CallBudget, NodeFacts};
use interlock_source::{
    Acquisition, Body, ChainStep, Effect, LockClass, LockRef, Node, NodeKind, Point, PointKind,
    Projection, Root, Workspace,
};

use super::placing::{At, Code};

/// The most expressions through which a lock's value is traced within a function.
const MAX_STEPS: usize = 12;

/// Methods and functions whose result is one of several values.
const CHOICES: [&str; 9] = [
    "map_or",
    "map_or_else",
    "max",
    "min",
    "or",
    "or_else",
    "then_some",
    "unwrap_or",
    "unwrap_or_else",
];

/// The points that one frame may be at.
#[derive(Clone)]
pub(super) struct Level<'w> {
    pub(super) points: Vec<At<'w>>,
    /// `true` if the frame's line selected the points.
    pub(super) is_exact: bool,
}

/// A lock, as the frames of one stack name it.
#[derive(Clone)]
pub(super) struct Named {
    /// The position of each frame that names the lock, with that name, innermost first.
    names: Vec<(usize, LockRef)>,
    /// `true` if the frames do not decide that it is this lock.
    pub(super) is_guessed: bool,
    /// `true` if a branch or an assignment selects the lock. The analysis names only one choice.
    pub(super) is_selected: bool,
}

/// The relation between two locks of one class on one stack.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Sameness {
    Same,
    /// One function reaches them by different expressions.
    Apart,
    Unknown,
}

impl Named {
    /// Returns the locks that an acquisition may be of. The frame at `level_idx` names it, and
    /// reaches it through `chain`.
    pub(super) fn all(
        code: &Code<'_>,
        levels: &[Level<'_>],
        level_idx: usize,
        acquisition: &Acquisition,
        chain: &[ChainStep],
    ) -> Vec<Named> {
        let workspace = code.workspace;
        let mut inner = levels[level_idx].points.first().map(|(body, _)| *body);
        let start = chain.first().map_or(acquisition.span, |step| step.span);
        let at = inner.and_then(|body| code.point(&body.item, start));
        let mut named = Named {
            names: vec![(level_idx, acquisition.lock.clone())],
            is_guessed: false,
            is_selected: at.is_some_and(|at| selects(code, at, &acquisition.lock.class)),
        };
        let mut acquisition = acquisition.clone();
        let is_on_stack = |step: &ChainStep| {
            let mut points = levels.iter().flat_map(|level| &level.points);
            chain.contains(step) || points.any(|(_, point)| point.span == step.span)
        };
        for (outer_idx, level) in levels.iter().enumerate().skip(level_idx + 1) {
            let path = acquisition.lock.path.as_ref();
            if !path.is_some_and(|path| matches!(path.root, Root::Param { .. })) {
                break;
            }
            let points = level.points.iter();
            let mut seen: Vec<Acquisition> = points
                .flat_map(|(body, point)| as_caller(workspace, (body, point), &acquisition, inner))
                .filter(|effect| effect.chain.iter().all(is_on_stack))
                .map(|effect| (*effect.acquisition).clone())
                .collect();
            seen.sort_by(|a, b| a.lock.cmp(&b.lock));
            seen.dedup_by(|a, b| a.lock == b.lock);
            match &seen[..] {
                [] => {}
                [only] => {
                    if only.lock.class != named.lock().class {
                        let mut points = level.points.iter();
                        named.is_guessed |= !level.is_exact;
                        named.is_selected |= points.any(|at| selects(code, *at, &only.lock.class));
                    }
                    named.names.push((outer_idx, only.lock.clone()));
                    acquisition = only.clone();
                }
                _ if seen
                    .iter()
                    .all(|passed| passed.lock.class == named.lock().class) =>
                {
                    break;
                }
                _ => return named.guesses(outer_idx, seen.into_iter().map(|passed| passed.lock)),
            }
            inner = level.points.first().map(|(body, _)| *body);
        }

        let budget = CallBudget::new(workspace, "callers", acquisition.span);
        let passed = passed_locks(workspace, &acquisition, &budget);
        match passed.is_empty() {
            true => vec![named],
            false => named.guesses(usize::MAX, passed.into_iter()),
        }
    }

    fn guesses(&self, level_idx: usize, locks: impl Iterator<Item = LockRef>) -> Vec<Named> {
        let guess = |lock| Named {
            names: [&self.names[..], &[(level_idx, lock)]].concat(),
            is_guessed: true,
            is_selected: self.is_selected,
        };
        locks.map(guess).collect()
    }

    /// Returns the outermost name.
    pub(super) fn lock(&self) -> &LockRef {
        &self.names[self.names.len() - 1].1
    }

    /// Returns the longest expression by which a frame reaches the lock.
    pub(super) fn expression(&self) -> Option<String> {
        let paths = self.names.iter().filter_map(|(_, lock)| lock.path.as_ref());
        let longest = paths.max_by_key(|path| {
            path.projections.len() + usize::from(matches!(path.root, Root::Static(_)))
        });
        longest.map(ToString::to_string)
    }

    /// Returns the field or static that holds the struct with the lock.
    pub(super) fn container(&self) -> Option<&str> {
        self.names.iter().find_map(|(_, lock)| {
            let path = lock.path.as_ref()?;
            match (&path.root, &path.projections[..]) {
                (_, [.., Projection::Field(field), _]) => Some(field.as_str()),
                (Root::Static(name), [_]) => Some(name.as_str()),
                _ => None,
            }
        })
    }

    /// Compares two locks of the same stack.
    pub(super) fn sameness(&self, other: &Named) -> Sameness {
        let mut sameness = Sameness::Unknown;
        for (level_idx, lock) in &self.names {
            let theirs = other
                .names
                .iter()
                .find(|(other_idx, _)| other_idx == level_idx);
            match (&lock.path, theirs.and_then(|(_, lock)| lock.path.as_ref())) {
                (Some(a), Some(b)) if a == b && a.is_exact() => return Sameness::Same,
                (Some(a), Some(b)) if a != b => sameness = Sameness::Apart,
                _ => {}
            }
        }
        sameness
    }
}

/// Returns `true` if each caller decides which lock the class stands for.
pub(super) fn is_parameter(class: &LockClass) -> bool {
    match class {
        LockClass::Element(of) => is_parameter(of),
        class => matches!(class, LockClass::Param { .. }),
    }
}

/// Returns `true` if the receiver of an acquisition, or an argument of a call, is one of several
/// values.
fn selects(code: &Code<'_>, (body, point): At<'_>, class: &LockClass) -> bool {
    let Some(node) = code.trees.at(body.id, point) else {
        return false;
    };
    let n_operands = match point.kind {
        PointKind::Acquire(_) => 1,
        _ => usize::MAX,
    };
    let mut operands = node.children().take(n_operands);
    operands.any(|operand| is_selected(operand, class, MAX_STEPS))
}

fn is_selected(value: Node<'_>, class: &LockClass, n_steps: usize) -> bool {
    let Some(n_steps) = n_steps.checked_sub(1) else {
        return true;
    };
    let is_changed = |used: Node<'_>| {
        used.parent().is_some_and(|parent| match parent.kind() {
            NodeKind::Assign => parent.child(1) == Some(used) && !used.is_dereferenced(),
            NodeKind::Call => ["swap", "replace"].contains(&parent.name()),
            _ => false,
        })
    };
    let source = match value.kind() {
        // The field is the lock's class, whichever object it belongs to.
        NodeKind::Field if matches!(class, LockClass::Field { field, .. } if *field == value.name()) =>
        {
            return false;
        }
        NodeKind::If | NodeKind::Match | NodeKind::Loop | NodeKind::Select => return true,
        NodeKind::Call | NodeKind::MethodCall if CHOICES.contains(&value.name()) => return true,
        NodeKind::Tuple => {
            return value
                .children()
                .any(|part| is_selected(part, class, n_steps));
        }
        NodeKind::Variable
            if value
                .binding()
                .is_some_and(|variable| variable.uses().any(is_changed)) =>
        {
            return true;
        }
        NodeKind::Variable if is_one_of_list(value) => return true,
        NodeKind::Variable => value.definition(),
        NodeKind::Block => value.last_child(),
        NodeKind::Call if value.name() == "new" => None,
        NodeKind::Await
        | NodeKind::Call
        | NodeKind::Field
        | NodeKind::Index
        | NodeKind::MethodCall
        | NodeKind::Try => value.child(0),
        _ => None,
    };
    source.is_some_and(|source| is_selected(source, class, n_steps))
}

/// Returns `true` for the variable of a loop such as `for lock in [&a, &b]`.
fn is_one_of_list(variable: Node<'_>) -> bool {
    let parent = variable.binding().and_then(Node::parent);
    let list = parent
        .filter(|parent| parent.kind() == NodeKind::For)
        .and_then(|turn| turn.child(0));
    list.is_some_and(|list| list.kind() == NodeKind::Tuple)
}

/// Returns an acquisition of the function `inner` as a caller's point names it.
fn as_caller(
    workspace: &Workspace,
    (body, point): (&Body, &Point),
    acquisition: &Acquisition,
    inner: Option<&Body>,
) -> Vec<Effect> {
    workspace.effects_where(body, point, |seen, _| {
        if matches!(point.kind, PointKind::Acquire(_)) {
            // The caller's acquisition stands for the one inside a wrapper's method.
            let method = inner.and_then(|inner| inner.item.rsplit("::").next());
            return method == Some(seen.operation.as_str()) && seen.mode == acquisition.mode;
        }
        seen.span == acquisition.span
            && seen.in_macro == acquisition.in_macro
            && (is_parameter(&acquisition.lock.class) || seen.lock.class == acquisition.lock.class)
    })
}

/// Returns the locks that the callers in the source pass, if the acquisition locks a parameter.
fn passed_locks(
    workspace: &Workspace,
    acquisition: &Acquisition,
    budget: &CallBudget<'_>,
) -> Vec<LockRef> {
    let root = acquisition.lock.path.as_ref().map(|path| &path.root);
    let Some(Root::Param { body, .. }) = root else {
        return Vec::new();
    };
    let Some(budget) = is_parameter(&acquisition.lock.class)
        .then(|| budget.enter(*body))
        .flatten()
    else {
        return Vec::new();
    };
    let mut locks = Vec::new();
    for call in workspace.calls_of(*body) {
        for effect in as_caller(workspace, call, acquisition, None) {
            match passed_locks(workspace, &effect.acquisition, &budget) {
                further if further.is_empty() => locks.push(effect.acquisition.lock.clone()),
                further => locks.extend(further),
            }
        }
    }
    locks.sort();
    locks.dedup();
    locks
}
