//! Computes the regions of a function in which a variable's object is shared with other tasks or
//! threads.

use crate::analysis::exclusive_access::joins::join_of;
use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind};
use crate::analysis::workspace::Workspace;
use crate::base::ids::position;
use crate::base::locks::BodyId;
use crate::base::span::{LineCol, TextRange};
use crate::body::facts::{BodyKind, Dispatch};

/// The regions in which a variable's object is shared with other tasks or threads.
#[derive(Debug, Default)]
pub(crate) struct Uses {
    /// The position of the variable's declaration.
    pub(super) declared: LineCol,
    shared: Vec<SharedRegion>,
    /// The positions at which the declaring body itself uses the variable.
    own: Vec<LineCol>,
}

/// A region of the function in which other tasks or threads can access the object.
#[derive(Clone, Debug)]
struct SharedRegion {
    from: LineCol,
    /// The end of the region, or `None` if the function never waits for the tasks or threads that
    /// share the object.
    to: Option<LineCol>,
    /// The source range of the task that shares the object.
    task: Option<TextRange>,
    loops: Vec<TextRange>,
}

/// Methods that run a closure during the call, possibly many times.
const REPEAT: [&str; 14] = [
    "all",
    "any",
    "filter",
    "filter_map",
    "find",
    "find_map",
    "flat_map",
    "fold",
    "for_each",
    "inspect",
    "map",
    "position",
    "retain",
    "try_for_each",
];

/// Functions that run a closure once, during the call.
const RUN: [&str; 14] = [
    "and_then",
    "block_in_place",
    "catch_unwind",
    "get_or_insert_with",
    "in_scope",
    "is_some_and",
    "map_err",
    "map_or",
    "map_or_else",
    "ok_or_else",
    "or_else",
    "or_insert_with",
    "scope",
    "unwrap_or_else",
];

/// Functions that wrap a future, so that awaiting their result polls that future.
const POLLERS: [&str; 4] = ["pin", "timeout", "timeout_at", "unconstrained"];

/// The way in which a callee uses a closure, block or future that is passed to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ArgumentUse {
    /// The callee stores the argument, which may then run at any time.
    Kept,
    Run,
    Repeated,
    /// The argument is a future that is run to completion, as by `block_on`.
    Polled,
}

/// The way in which an expression refers to the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Hold {
    Borrowed,
    Moved,
    /// The expression creates an additional owner of the object.
    Shared,
    /// The expression refers to a part of the object.
    Part,
}

/// A visitor that records where a body shares one object with other tasks or threads.
struct Walk<'a> {
    workspace: &'a Workspace,
    /// The variables that refer to the object.
    bindings: Vec<Node<'a>>,
    /// `true` if the variable is a plain reference: using it only borrows the object, and a clone
    /// is a different object.
    is_reference: bool,
    loops: Vec<TextRange>,
    found: Uses,
}

impl Uses {
    /// Computes the regions in which the object of a binding is shared.
    pub(super) fn of(workspace: &Workspace, binding: Node<'_>, is_reference: bool) -> Uses {
        let found = Uses {
            declared: binding.extent().range.start,
            ..Uses::default()
        };
        let mut walk = Walk {
            workspace,
            bindings: vec![binding],
            is_reference,
            loops: Vec::new(),
            found,
        };
        walk.visit_children(binding.scope());
        walk.found
    }

    /// Returns `true` if no other task or thread has the object while the code at `at` runs.
    pub(crate) fn has_exclusive_access(&self, at: TextRange) -> bool {
        let at = at.start;
        let mut tasks = self.shared.iter().filter(|one| {
            one.task
                .is_some_and(|code| code.start <= at && at < code.end)
        });
        let own = tasks.next();
        if tasks.next().is_some() {
            return false;
        }

        let (from, to) = own.map_or((at, Some(at)), |task| (task.from, task.to));
        let meets = |other: &SharedRegion| {
            let overlaps =
                to.is_none_or(|to| other.from <= to) && other.to.is_none_or(|end| from <= end);
            overlaps || self.overlaps_next_iteration(&other.loops, other.to, at)
        };
        let is_own = |other: &SharedRegion| own.is_some_and(|current| std::ptr::eq(current, other));
        let uses_meanwhile = |current: &SharedRegion| {
            let code = current.task.unwrap_or_default();
            self.own.iter().any(|mention| {
                let is_within = code.start <= *mention && *mention < code.end;
                let is_meanwhile =
                    *mention >= current.from && current.to.is_none_or(|to| *mention < to);
                !is_within
                    && (is_meanwhile
                        || self.overlaps_next_iteration(&current.loops, current.to, *mention))
            })
        };

        !self
            .shared
            .iter()
            .any(|other| !is_own(other) && meets(other))
            && !own.is_some_and(|current| {
                self.overlaps_next_iteration(&current.loops, current.to, at)
                    || uses_meanwhile(current)
            })
    }

    /// Returns `true` if the object is still shared from an earlier iteration of one of `loops`
    /// when the code at `at` runs. `to` is the position at which the sharing ends, if it does.
    fn overlaps_next_iteration(
        &self,
        loops: &[TextRange],
        to: Option<LineCol>,
        at: LineCol,
    ) -> bool {
        loops.iter().any(|turn| {
            let has = |place: LineCol| turn.start <= place && place < turn.end;
            has(at) && !has(self.declared) && to.is_none_or(|to| to > turn.end)
        })
    }
}

impl ArgumentUse {
    /// Classifies, by the name of `function`, how it uses a closure or future argument.
    fn to(function: &str, is_awaited: bool) -> ArgumentUse {
        match function {
            "block_on" | "run_until" => ArgumentUse::Polled,
            _ if is_awaited && POLLERS.contains(&function) => ArgumentUse::Polled,
            _ if REPEAT.contains(&function) => ArgumentUse::Repeated,
            _ if RUN.contains(&function) => ArgumentUse::Run,
            _ => ArgumentUse::Kept,
        }
    }
}

impl<'a> Walk<'a> {
    /// Visits a node. Any use of the object counts as sharing unless it is known not to let the
    /// object escape.
    fn visit(&mut self, node: Node<'a>, is_awaited: bool) {
        match (self.hold(node), node.kind()) {
            (Some(Hold::Borrowed), NodeKind::Call) | (None, _) => {}
            (Some(Hold::Part), _) => return self.mention(node),
            (Some(_), _) => return self.share(node, None),
        }

        let n_loops = self.loops.len();
        self.loops
            .extend(node.is_loop().then(|| node.extent().range));
        match (node.kind(), node.child(0)) {
            (NodeKind::MethodCall, Some(receiver)) => self.method_call(node, receiver, is_awaited),
            (NodeKind::Call | NodeKind::ValueCall, _) => {
                for arg in node.args() {
                    if self.hold(arg).is_some() && !self.completes(node, is_awaited) {
                        self.share(arg, None);
                    } else {
                        self.argument(arg, ArgumentUse::to(node.name(), is_awaited));
                    }
                }
            }
            (NodeKind::Await, Some(future)) if future.starts().is_some() => {
                self.argument(future, ArgumentUse::Polled)
            }
            (NodeKind::Await | NodeKind::SelectArm, Some(future)) => node
                .children()
                .for_each(|part| self.visit(part, part == future)),
            (NodeKind::Closure | NodeKind::Async, _) => self.argument(node, ArgumentUse::Kept),
            (NodeKind::Macro | NodeKind::Select | NodeKind::Other, _) => self.macro_call(node),
            (NodeKind::Let | NodeKind::Match | NodeKind::Matches, Some(value))
                if self.hold(value).is_some() =>
            {
                let bindings = node
                    .descendants()
                    .filter(|part| part.kind() == NodeKind::Binding);
                self.bindings
                    .extend(bindings.filter(|binding| binding.definition() == Some(value)));
                if node.kind() != NodeKind::Let {
                    self.mention(value);
                }
                node.children()
                    .skip(1)
                    .for_each(|part| self.visit(part, false));
            }
            (
                NodeKind::Operator
                | NodeKind::Index
                | NodeKind::If
                | NodeKind::While
                | NodeKind::For,
                _,
            ) => {
                for part in node.children() {
                    match self.hold(part) {
                        Some(_) => self.mention(part),
                        None => self.visit(part, false),
                    }
                }
            }
            _ => self.visit_children(node),
        }
        self.loops.truncate(n_loops);
    }

    fn visit_children(&mut self, node: Node<'a>) {
        node.children().for_each(|part| self.visit(part, false));
    }

    fn method_call(&mut self, call: Node<'a>, receiver: Node<'a>, is_awaited: bool) {
        match self.hold(receiver) {
            Some(Hold::Borrowed | Hold::Moved)
                if self.borrows_receiver(call) && self.completes(call, is_awaited) =>
            {
                self.mention(receiver)
            }
            _ => self.visit(receiver, is_awaited),
        }
        let given = if is_parallel(receiver) {
            ArgumentUse::Kept
        } else {
            ArgumentUse::to(call.name(), false)
        };
        call.args().for_each(|arg| self.argument(arg, given));
    }

    fn argument(&mut self, arg: Node<'a>, given: ArgumentUse) {
        let Some(body) = arg.starts() else {
            return match self.hold(arg) {
                Some(Hold::Borrowed) if !self.may_be_cloned(arg) => self.mention(arg),
                _ => self.visit(arg, given == ArgumentUse::Polled),
            };
        };
        if !self.is_mentioned(arg) {
            return;
        }

        let range = arg.extent().range;
        if self.workspace.calls().is_spawned(body) {
            let join = join_of(arg).filter(|join| self.bindings[0].scope().contains(*join));
            self.found.shared.push(SharedRegion {
                from: range.start,
                to: join.map(|join| join.extent().range.end),
                task: Some(range),
                loops: self.loops.clone(),
            });
        } else if given == ArgumentUse::Kept {
            return self.share(arg, None);
        }
        let n_loops = self.loops.len();
        self.loops
            .extend((given == ArgumentUse::Repeated).then_some(range));
        self.visit_children(arg);
        self.loops.truncate(n_loops);
    }

    /// Returns `true` if the callee takes `arg` as `&Arc<T>`, and so can keep a clone.
    fn may_be_cloned(&self, arg: Node<'a>) -> bool {
        let Some(call) = arg.parent().filter(|_| !self.is_reference) else {
            return false;
        };
        let index = position(call.children().take_while(|other| *other != arg).count());
        call.targets().into_iter().any(|callee| {
            callee.part == 0
                && self.workspace.is_reference(callee, index)
                && !self.workspace.is_borrowed(callee, index)
        })
    }

    fn macro_call(&mut self, call: Node<'a>) {
        let end = Some(call.extent().range.end);
        match (call.kind(), call.name()) {
            _ if !self.is_mentioned(call) => {}
            (NodeKind::Other, _) => self.share(call, None),
            (NodeKind::Select, _) => {
                let futures = call
                    .children()
                    .filter_map(|arm| arm.child(1).and(arm.child(0)));
                if futures.filter(|future| self.is_mentioned(*future)).count() > 1 {
                    self.share(call, end);
                }
                self.visit_children(call);
            }
            (_, "join" | "try_join" | "join_biased") => self.share(call, end),
            (_, "vec") => self.visit_children(call),
            _ => call
                .args()
                .for_each(|arg| self.argument(arg, ArgumentUse::Kept)),
        }
    }

    fn mention(&mut self, node: Node<'_>) {
        self.found.own.push(node.extent().range.start);
    }

    fn share(&mut self, node: Node<'_>, to: Option<LineCol>) {
        self.found.shared.push(SharedRegion {
            from: node.extent().range.start,
            to,
            task: None,
            loops: self.loops.clone(),
        });
    }

    /// Returns how `value` refers to the object, if it does.
    fn hold(&self, value: Node<'a>) -> Option<Hold> {
        let whole = || {
            self.hold(value.child(0)?)
                .filter(|hold| *hold != Hold::Part)
        };
        let hold = match (value.kind(), value.name()) {
            (NodeKind::Variable, _) => self
                .bindings
                .contains(&value.binding()?)
                .then_some(Hold::Moved)?,
            (NodeKind::Field, _) => self.hold(value.child(0)?).map(|_| Hold::Part)?,
            (NodeKind::MethodCall, "clone") if !self.is_reference => {
                whole().map(|_| Hold::Shared)?
            }
            (NodeKind::Call, "clone" | "downgrade") if value.targets().is_empty() => {
                whole().map(|_| Hold::Shared)?
            }
            _ if is_wrapper(value) => whole()?,
            _ => return None,
        };
        let is_passed_by_reference = self.is_reference || value.is_borrowed();
        Some(match hold {
            _ if value.is_dereferenced() && !value.is_borrowed() => Hold::Part,
            Hold::Moved if is_passed_by_reference => Hold::Borrowed,
            _ => hold,
        })
    }

    fn is_mentioned(&self, code: Node<'a>) -> bool {
        code.descendants().any(|node| match node.kind() {
            // Only the tokens of an unread macro are known.
            NodeKind::Other => node
                .unread_tokens()
                .any(|word| self.bindings.iter().any(|binding| binding.name() == word)),
            _ => node
                .binding()
                .is_some_and(|binding| self.bindings.contains(&binding)),
        })
    }

    /// Returns `true` if a method is known to take its receiver by reference.
    fn borrows_receiver(&self, call: Node<'_>) -> bool {
        let declared = self.workspace.threads.declared();
        match call.call() {
            None => call.acquisition().is_some(),
            Some(call) if call.targets.is_empty() => {
                call.dispatch != Dispatch::Unknown
                    && !call.name.starts_with("into")
                    && !call.name.starts_with("boxed")
            }
            Some(call) => call.targets.iter().all(|target| {
                declared.lends_receiver(target.function)
                    || declared.exclusive_receiver(target.function).is_some()
            }),
        }
    }

    /// Returns `true` if a call has done its work by the end of its expression.
    fn completes(&self, call: Node<'_>, is_awaited: bool) -> bool {
        let is_async = |target: &BodyId| {
            self.workspace.body(BodyId::of(target.function)).kind == BodyKind::AsyncFunction
        };
        call.spawned().is_none() && (is_awaited || !call.targets().iter().any(is_async))
    }
}

/// Returns `true` for a call that only wraps its argument, such as `Arc::new` or `Some`.
pub(crate) fn is_wrapper(call: Node<'_>) -> bool {
    call.kind() == NodeKind::Call
        && matches!(
            (call.library_type(), call.name()),
            (Some("Arc" | "Box" | "Rc"), "new" | "pin") | (_, "Some" | "Ok")
        )
}

/// Returns `true` for a parallel iterator or buffered stream, which runs closures concurrently.
fn is_parallel(chain: Node<'_>) -> bool {
    let calls = std::iter::successors(Some(chain), |link| link.receiver())
        .filter(|link| link.receiver().is_some());
    calls
        .map(Node::name)
        .any(|name| name.starts_with("par_") || name == "into_par_iter" || name.contains("buffer"))
}
