//! Finds a path on which a variable goes out of scope, or is overwritten, while it holds a handle.

use interlock_source::internal::{
    Behaviour, HandleEffect, LibraryCall, NodeFacts, calls_own_function,
};
use interlock_source::{Node, NodeId, NodeKind};

use super::fates::{Cause, Fate};
use crate::queries::handle_moves::{Move, has_handle, move_of};
use crate::queries::spawned_tasks::ends_process;

/// The moment at which a variable gets the handle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Start<'t> {
    /// When it is declared.
    Bound,
    /// At this assignment or call.
    Stored(Node<'t>),
    /// At any time, through a reference or a clone.
    Shared,
}

/// One pass over the code in which a variable lives. Its state is one `bool`: whether the variable
/// may hold the handle, which is `false` in unreachable code.
struct Walk<'a, 't> {
    region: &'a [Node<'t>],
    store: Option<Node<'t>>,
    uses: &'a [(Node<'t>, Fate<'t>)],
    /// The `break`s and `continue`s that were reached with the handle, each with its target.
    jumps: Vec<(NodeId, NodeKind)>,
    /// The first place that loses the handle.
    loss: Option<(Cause, Node<'t>)>,
}

/// Returns the loss of the handle in a variable, if some path has no use that releases it.
pub(super) fn lost_on_a_path<'t>(
    binding: Node<'t>,
    start: Start<'t>,
    uses: &[(Node<'t>, Fate<'t>)],
) -> Fate<'t> {
    let region = region_of(binding);
    let is_inside = |node: Node<'t>| region.iter().any(|part| part.contains(node));
    let mut releases = uses.iter().filter(|(_, fate)| fate.is_released);
    // A later condition of the same `if` lies outside the region.
    if start == Start::Shared || !releases.all(|(used, _)| is_inside(*used)) {
        return Fate::default();
    }

    let store = match start {
        Start::Stored(store) => Some(store),
        _ => None,
    };
    let mut walk = Walk::new(&region, store, uses);
    if walk.sequence(region.iter().copied(), store.is_none()) {
        walk.lose(Cause::Skipped, binding);
    }
    let Some((cause, at)) = walk.loss else {
        return Fate::default();
    };
    // An abort that no wait follows is the plainer cause.
    let aborts = uses.iter().filter_map(|(_, fate)| fate.abort);
    let mut unawaited = aborts.filter(|abort| {
        let mut waits = uses.iter().filter(|(_, fate)| fate.is_released);
        !waits.any(|(wait, _)| abort.precedes(*wait) && (at == binding || wait.precedes(at)))
    });
    match unawaited.find(|abort| at == binding || abort.precedes(at)) {
        Some(abort) => Fate::lost(Cause::Aborted, abort),
        None => Fate::lost(cause, at),
    }
}

/// Returns a node that leaves a `for` loop before its last element.
pub(super) fn lost_with_the_rest(repeat: Node<'_>) -> Option<Node<'_>> {
    let region = [repeat.last_child()?];
    let mut walk = Walk::new(&region, None, &[]);
    region[0].own_descendants().find(|node| {
        walk.loss = None;
        let is_next = node.kind() == NodeKind::Continue && node.jump_target() == Some(repeat);
        walk.leave_at(*node, !is_next);
        walk.loss.is_some()
    })
}

/// Returns the code in which a variable lives.
fn region_of(binding: Node<'_>) -> Vec<Node<'_>> {
    let mut outer = binding.ancestors();
    let Some(declaration) =
        outer.find(|own| !matches!(own.kind(), NodeKind::Pattern | NodeKind::Binding))
    else {
        return Vec::new();
    };
    match declaration.kind() {
        NodeKind::Let => {
            let statements = declaration.parent().into_iter().flat_map(Node::children);
            statements
                .skip_while(|own| *own != declaration)
                .skip(1)
                .collect()
        }
        NodeKind::Matches => {
            let owner = outer.find(|own| own.kind() != NodeKind::Operator);
            Vec::from_iter(owner.and_then(|owner| owner.child(1)))
        }
        _ => Vec::from_iter(declaration.last_child()),
    }
}

impl<'a, 't> Walk<'a, 't> {
    fn new(
        region: &'a [Node<'t>],
        store: Option<Node<'t>>,
        uses: &'a [(Node<'t>, Fate<'t>)],
    ) -> Self {
        Walk {
            region,
            store,
            uses,
            jumps: Vec::new(),
            loss: None,
        }
    }

    fn sequence(&mut self, nodes: impl Iterator<Item = Node<'t>>, is_held: bool) -> bool {
        nodes.fold(is_held, |is_held, node| self.node(node, is_held))
    }

    fn node(&mut self, node: Node<'t>, is_held: bool) -> bool {
        let has_store = self.store.is_some_and(|store| node.contains(store));
        if !is_held && !has_store {
            return false;
        }
        let after = match node.kind() {
            NodeKind::Closure | NodeKind::Async => return self.nested(node, is_held || has_store),
            NodeKind::If => {
                let (if_true, if_false) = self.test(node.child(0), is_held);
                let then = self.sequence(node.child(1).into_iter(), if_true);
                let otherwise = self.sequence(node.child(2).into_iter(), if_false);
                match self.joins_by_flag(node) {
                    true => then && otherwise,
                    false => then || otherwise,
                }
            }
            NodeKind::Match => {
                let is_held = self.sequence(node.child(0).into_iter(), is_held);
                self.any_of(node.children().skip(1), is_held)
            }
            NodeKind::Select => {
                // The `else` runs once the other branches have nothing left to wait for.
                let (others, waits): (Vec<_>, Vec<_>) =
                    node.children().partition(|arm| arm.child(1).is_none());
                let mut futures = waits.iter().filter_map(|arm| arm.child(0));
                let is_drained = futures.any(|future| self.is_released_in(future, |_| true));
                self.any_of(waits.into_iter(), is_held)
                    | self.any_of(others.into_iter(), is_held && !is_drained)
            }
            NodeKind::Let => {
                let is_held = self.sequence(node.children().take(2), is_held);
                self.sequence(node.child(2).into_iter(), is_held);
                is_held
            }
            _ if node.is_loop() => self.repeat(node, is_held),
            _ => self.sequence(node.children(), is_held),
        };
        let after = self.leave_at(node, after) || self.has_jump(node, NodeKind::Break);

        let mut overwrites = self.uses.iter().flat_map(|(_, fate)| &fate.overwrites);
        // The key of an insertion may be new.
        let has_key = node.kind() == NodeKind::MethodCall && node.args().count() == 2
            || node
                .child(1)
                .is_some_and(|target| target.kind() == NodeKind::Index);
        if !has_key && overwrites.any(|own| *own == node) {
            if after {
                self.lose(Cause::Overwritten, node);
            }
            return self.store == Some(node);
        }
        self.store == Some(node) || after && !self.is_released_in(node, |used| used == node)
    }

    fn any_of(&mut self, branches: impl Iterator<Item = Node<'t>>, is_held: bool) -> bool {
        branches.fold(false, |any, branch| self.node(branch, is_held) | any)
    }

    /// Walks a closure or async block, which runs at an unknown time, as one step.
    fn nested(&mut self, code: Node<'t>, is_held: bool) -> bool {
        if !self.is_released_in(code, |_| true) {
            return is_held;
        }
        // A block that takes the handle over must wait for it on each of its own paths.
        let mut inner = self.uses.iter().filter(|(used, _)| code.contains(*used));
        if code.is_move() && inner.all(|(used, _)| used.primitive().is_some()) {
            let region = Vec::from_iter(code.last_child());
            let mut walk = Walk::new(&region, None, self.uses);
            walk.sequence(region.iter().copied(), true);
            self.loss = self.loss.or(walk.loss);
        }
        false
    }

    fn repeat(&mut self, repeat: Node<'t>, is_held: bool) -> bool {
        let mut at_head = match repeat.kind() {
            NodeKind::For => self.sequence(repeat.child(0).into_iter(), is_held),
            _ => is_held,
        };
        loop {
            let (inside, after) = match repeat.kind() {
                // Each turn takes one handle out, and the rest stay.
                NodeKind::While if self.takes_element(repeat.child(0)) => (at_head, false),
                NodeKind::While => self.test(repeat.child(0), at_head),
                NodeKind::For => (at_head, at_head),
                _ => (at_head, false),
            };
            let again = self.sequence(repeat.last_child().into_iter(), inside)
                || self.has_jump(repeat, NodeKind::Continue);
            if at_head || !again {
                // A `for` that joins one element in each turn is taken to run for all of them.
                let is_drained = repeat.kind() == NodeKind::For
                    && at_head
                    && !again
                    && self.is_released_in(repeat, |used| used.primitive().is_none());
                return after && !is_drained;
            }
            at_head = true;
        }
    }

    /// Returns the states after a condition that is true, and after one that is false.
    fn test(&mut self, condition: Option<Node<'t>>, is_held: bool) -> (bool, bool) {
        let Some(condition) = condition else {
            return (is_held, is_held);
        };
        let (left, right) = (condition.child(0), condition.child(1));
        match (condition.kind(), condition.name()) {
            (NodeKind::Operator, "!") => {
                let (if_true, if_false) = self.test(left, is_held);
                (if_false, if_true)
            }
            (NodeKind::Operator, "&&") => {
                let (goes_on, if_false) = self.test(left, is_held);
                let (if_true, also_false) = self.test(right, goes_on);
                (if_true, if_false || also_false)
            }
            (NodeKind::Operator, "||") => {
                let (if_true, goes_on) = self.test(left, is_held);
                let (also_true, if_false) = self.test(right, goes_on);
                (if_true || also_true, if_false)
            }
            _ => {
                let is_held = self.node(condition, is_held);
                match self.result_if_empty(condition) {
                    Some(result) => (is_held && !result, is_held && result),
                    None => (is_held, is_held),
                }
            }
        }
    }

    /// Returns the result that a test of the variable has if there is no running task in it.
    fn result_if_empty(&self, condition: Node<'t>) -> Option<bool> {
        let mut tested = self
            .uses
            .iter()
            .filter(|(used, _)| condition.contains(*used));
        tested.find_map(|(used, _)| match move_of(*used) {
            Move::Library(HandleEffect::TestsEmpty(Some(result)), _) => Some(result),
            Move::Library(HandleEffect::TestsEmpty(None), _) => {
                match (condition.operator()?, condition.child(1)?.integer()?) {
                    ("==", 0) | ("<", 1) => Some(true),
                    ("!=" | ">", 0) | (">=", 1) => Some(false),
                    _ => None,
                }
            }
            Move::Matched(_) | Move::Library(HandleEffect::Lends, _)
                if condition.kind() == NodeKind::Matches =>
            {
                Some(matches!(condition.child(1)?.name(), "None" | "Err"))
            }
            _ => None,
        })
    }

    /// Returns `true` if a condition takes one of several handles out of the variable.
    fn takes_element(&self, condition: Option<Node<'t>>) -> bool {
        let is_collection = |used: Node<'t>| {
            let Move::Library(_, call) = move_of(used) else {
                return false;
            };
            call.does(Behaviour::RemovesContent) || call.does(Behaviour::PollsNext)
        };
        let pattern = condition.filter(|own| own.kind() == NodeKind::Matches);
        pattern.is_some_and(|own| self.is_released_in(own, is_collection))
    }

    /// Returns `true` if an `if` joins the task, and tests a flag that may say whether there is one.
    /// Such a flag is computed from the handle, is changed, or also decided on the spawn.
    fn joins_by_flag(&self, branch: Node<'t>) -> bool {
        let tested = branch.child(0).into_iter().flat_map(Node::descendants);
        let mut flags = tested.filter_map(Node::binding);
        let start = self.store.or_else(|| self.uses.first()?.0.definition());
        let decides_start = |used: Node<'t>| {
            let other = used.enclosing().find(|own| own.kind() == NodeKind::If);
            other
                .zip(start)
                .is_some_and(|(other, start)| other != branch && other.contains(start))
        };
        self.is_released_in(branch, |_| true)
            && flags.any(|flag| {
                let is_derived =
                    |value: Node<'t>| self.uses.iter().any(|own| value.contains(own.0));
                let is_changed = |used: Node<'t>| matches!(move_of(used), Move::Overwritten(_));
                flag.definition().is_some_and(is_derived)
                    || flag
                        .uses()
                        .any(|used| is_changed(used) || decides_start(used))
            })
    }

    /// Records the loss of the handle if `node` leaves the region. Returns the state after `node`.
    fn leave_at(&mut self, node: Node<'t>, is_held: bool) -> bool {
        let (may_leave, goes_on) = match (node.kind(), node.name()) {
            (NodeKind::Return, _) | (NodeKind::Macro, "bail") => (true, false),
            (NodeKind::Macro, "ensure") => (true, true),
            (NodeKind::Try, _) => (!node.child(0).is_some_and(is_join_result), true),
            (NodeKind::Break | NodeKind::Continue, _) => {
                let is_inside = |to: &Node<'t>| self.region.iter().any(|own| own.contains(*to));
                let target = node.jump_target().filter(is_inside);
                let jump = target.filter(|_| is_held);
                self.jumps.extend(jump.map(|to| (to.id(), node.kind())));
                (target.is_none(), false)
            }
            _ => (false, is_held && !never_returns(node)),
        };
        if is_held && may_leave {
            self.lose(Cause::Skipped, node);
        }
        is_held && goes_on
    }

    fn has_jump(&self, target: Node<'t>, kind: NodeKind) -> bool {
        self.jumps.contains(&(target.id(), kind))
    }

    fn is_released_in(&self, code: Node<'t>, is_wanted: impl Fn(Node<'t>) -> bool) -> bool {
        self.uses.iter().any(|(used, fate)| {
            let is_timed = fate.is_raced() && is_waited_for_again(*used, self.uses);
            (fate.is_released || fate.is_joined_in_branch() || is_timed)
                && code.contains(*used)
                && is_wanted(*used)
        })
    }

    fn lose(&mut self, cause: Cause, at: Node<'t>) {
        self.loss.get_or_insert((cause, at));
    }
}

/// Returns `true` if a timeout is repeated, or is followed by a wait. That is taken to happen
/// whenever the time ran out.
pub(super) fn is_waited_for_again<'t>(race: Node<'t>, uses: &[(Node<'t>, Fate<'t>)]) -> bool {
    let is_repeated = |outer: Node<'t>| {
        matches!(outer.kind(), NodeKind::Loop | NodeKind::While)
            && race.binding().is_some_and(|own| !outer.contains(own))
    };
    let mut waits = uses.iter().filter(|(_, fate)| fate.is_released);
    race.enclosing().any(is_repeated) || waits.any(|(wait, _)| race.precedes(*wait))
}

fn never_returns(node: Node<'_>) -> bool {
    node.is_diverging_macro()
        || ends_process(node)
        || calls_own_function(node) && node.ty().is_never()
}

/// Returns `true` for the result of a join, whose error is the task's panic.
fn is_join_result(value: Node<'_>) -> bool {
    if value.kind() == NodeKind::Variable {
        // `Ok(result)` would bind the task's own result.
        let pattern = value.binding().and_then(Node::parent);
        let is_whole = pattern.is_some_and(|own| own.name() != "Ok");
        return is_whole && value.definition().is_some_and(is_join_result);
    }
    let Some(operand) = value.child(0) else {
        return false;
    };
    match move_of(operand) {
        Move::Library(HandleEffect::Joins, _) if !calls_own_function(operand) => {
            has_handle(operand)
                || operand.child(0).is_some_and(has_handle)
                || operand.does(Behaviour::PollsNext)
                || operand.kind() == NodeKind::Variable && operand.ty().has_unknown()
        }
        _ => value.does(Behaviour::ConvertsError) && is_join_result(operand),
    }
}
