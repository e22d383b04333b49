//! Finds a path on which a variable goes out of scope, or is overwritten, while it holds a handle.

use std::collections::BTreeSet;

use interlock_source::internal::{
    Behaviour, HandleEffect, LibraryCall, NodeFacts, calls_own_function,
};
use interlock_source::{Node, NodeId, NodeKind, Trees};

use super::dispositions::{Cause, Disposition, Use};
use super::outcomes::{Outcome, is_changed};
use super::panics::is_join_result;
use super::races::never_ends;
use crate::queries::handle_moves::{Move, move_of};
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

/// Whether the variable holds the handle at some place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Held {
    /// On no path, as in unreachable code.
    No,
    /// Only on paths through a test that may tell that the task was joined.
    Maybe,
    /// On some path.
    Yes,
}

/// One pass over the code in which a variable lives. Its state is a [`Held`].
pub(super) struct Walk<'a, 't> {
    pub(super) trees: &'t Trees<'t>,
    region: &'a [Node<'t>],
    pub(super) store: Option<Node<'t>>,
    pub(super) uses: &'a [Use<'t>],
    /// The `for` whose iterator holds the handles, if no variable does.
    iteration: Option<Node<'t>>,
    /// The nodes whose end was reached with the handle.
    pub(super) passed: BTreeSet<NodeId>,
    /// The `break`s and `continue`s, each with its target.
    jumps: Vec<(NodeId, NodeKind, Held)>,
    /// The first place that loses the handle.
    loss: Option<(Cause, Node<'t>)>,
}

/// Returns the loss of the handle in a variable, if some path has no use that releases it.
pub(super) fn lost_on_a_path<'t>(
    trees: &'t Trees<'t>,
    binding: Node<'t>,
    start: Start<'t>,
    uses: &[(Node<'t>, Disposition<'t>)],
) -> Disposition<'t> {
    let region = region_of(binding);
    let is_inside = |node: Node<'t>| region.iter().any(|part| part.contains(node));
    let mut releases = uses
        .iter()
        .filter(|(_, disposition)| disposition.is_released);
    // A later condition of the same `if` lies outside the region.
    if start == Start::Shared || !releases.all(|(used, _)| is_inside(*used)) {
        return Disposition::default();
    }

    let store = match start {
        Start::Stored(store) => Some(store),
        _ => None,
    };
    let mut walk = Walk::new(trees, &region, store, uses);
    let at_end = walk.sequence(region.iter().copied(), Held::Yes.only_if(store.is_none()));
    walk.lose(at_end, Cause::Skipped, binding);
    let Some((cause, at)) = walk.loss else {
        return Disposition::default();
    };
    // An abort that no wait follows is the plainer cause.
    let aborts = uses.iter().filter_map(|(_, disposition)| disposition.abort);
    let mut unawaited = aborts.filter(|abort| {
        let mut waits = uses
            .iter()
            .filter(|(_, disposition)| disposition.is_released);
        !waits.any(|(wait, _)| abort.precedes(*wait) && (at == binding || wait.precedes(at)))
    });
    match unawaited.find(|abort| at == binding || abort.precedes(at)) {
        Some(abort) if !cause.is_undecided() => Disposition::lost(Cause::Aborted, abort),
        _ => Disposition::lost(cause, at),
    }
}

/// Returns a node that leaves a `for` loop before its last element.
pub(super) fn lost_with_the_rest<'t>(trees: &'t Trees<'t>, repeat: Node<'t>) -> Option<Node<'t>> {
    let region = [repeat.last_child()?];
    let mut walk = Walk::new(trees, &region, None, &[]);
    walk.iteration = Some(repeat);
    walk.node(region[0], Held::Yes);
    walk.loss.map(|(_, exit)| exit)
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

impl Held {
    fn only_if(self, is_reached: bool) -> Held {
        if is_reached { self } else { Held::No }
    }
}

impl<'a, 't> Walk<'a, 't> {
    fn new(
        trees: &'t Trees<'t>,
        region: &'a [Node<'t>],
        store: Option<Node<'t>>,
        uses: &'a [Use<'t>],
    ) -> Self {
        Walk {
            trees,
            region,
            store,
            uses,
            iteration: None,
            passed: BTreeSet::new(),
            jumps: Vec::new(),
            loss: None,
        }
    }

    fn sequence(&mut self, nodes: impl IntoIterator<Item = Node<'t>>, held: Held) -> Held {
        nodes
            .into_iter()
            .fold(held, |held, node| self.node(node, held))
    }

    fn node(&mut self, node: Node<'t>, held: Held) -> Held {
        if held == Held::No && !self.has_store(node) {
            return Held::No;
        }
        let after = self.parts(node, held);
        let mut after = self
            .leave_at(node, after)
            .max(self.at_jumps(node, NodeKind::Break));

        let mut overwrites = self
            .uses
            .iter()
            .flat_map(|(_, disposition)| &disposition.overwrites);
        // The key of an insertion may be new.
        let has_key = node.kind() == NodeKind::MethodCall && node.args().count() == 2
            || node
                .child(1)
                .is_some_and(|target| target.kind() == NodeKind::Index);
        if !has_key && overwrites.any(|own| *own == node) {
            self.lose(after, Cause::Overwritten, node);
            after = Held::No;
        }
        let after = match self.store == Some(node) {
            true => Held::Yes,
            false => after.only_if(!self.is_released_in(node, |used| used == node)),
        };
        if after != Held::No {
            self.passed.insert(node.id());
        }
        after
    }

    /// Returns the state after the children of a node.
    fn parts(&mut self, node: Node<'t>, held: Held) -> Held {
        match node.kind() {
            NodeKind::Closure | NodeKind::Async => self.nested(node, held),
            NodeKind::If => {
                let (if_true, if_false) = self.test(node.child(0), held);
                let then = self.sequence(node.child(1), if_true);
                let otherwise = self.sequence(node.child(2), if_false);
                match self.joins_by_flag(node) {
                    true => then.min(otherwise),
                    false => merged(held, &[then, otherwise]),
                }
            }
            NodeKind::Match => node
                .child(0)
                .map_or(held, |value| self.arms(node, value, held)),
            NodeKind::Select => {
                // The `else` runs once the other branches have nothing left to wait for.
                let is_wait = |arm: &Node<'t>| arm.child(1).is_some();
                let mut futures = node
                    .children()
                    .filter(is_wait)
                    .filter_map(|arm| arm.child(0));
                let is_drained = futures.any(|future| self.is_released_in(future, |_| true));
                let ends = node
                    .children()
                    .filter(|arm| !(is_wait(arm) && arm.child(0).is_some_and(never_ends)))
                    .map(|arm| self.node(arm, held.only_if(is_wait(&arm) || !is_drained)));
                ends.fold(Held::No, Held::max)
            }
            NodeKind::Let => {
                let held = self.sequence(node.children().take(2), held);
                let (Some(value), Some(pattern), Some(otherwise)) =
                    (node.child(0), node.child(1), node.child(2))
                else {
                    return held;
                };
                let (if_fits, if_not) = self.split(value, held, |own| own.fits(pattern));
                self.node(otherwise, if_not);
                if_fits
            }
            NodeKind::Macro if node.does(Behaviour::FailsUnless) => {
                let (if_true, if_false) = self.test(node.child(0), held);
                self.lose(if_false, Cause::Skipped, node);
                if_true
            }
            _ if node.is_loop() => self.repeat(node, held),
            _ => self.sequence(node.children(), held),
        }
    }

    /// Walks the arms that a `match` of `value` can take.
    fn arms(&mut self, choice: Node<'t>, value: Node<'t>, held: Held) -> Held {
        let held = self.node(value, held);
        let (in_arms, mut left) = (self.after_test(value, held), self.outcomes(value));
        let ends = Vec::from_iter(choice.children().skip(1).map(|arm| {
            let fits = |own: &Outcome| own.fits(arm.child(0)?);
            let is_taken = left.iter().any(|own| fits(own) != Some(false));
            let has_guard = arm.child(2).is_some();
            left.retain(|own| has_guard || fits(own) != Some(true));
            self.node(arm, in_arms.only_if(is_taken))
        }));
        merged(held, &ends)
    }

    /// Walks a closure or async block, which runs at an unknown time, as one step.
    fn nested(&mut self, code: Node<'t>, held: Held) -> Held {
        let waits = self.uses.iter().filter(|(_, disposition)| {
            disposition.is_released || disposition.race.is_some_and(|race| code.contains(race))
        });
        let (inner, outer): (Vec<_>, Vec<_>) = waits
            .map(|(used, _)| *used)
            .partition(|used| code.contains(*used));
        if inner.is_empty() {
            let is_joined = self.is_released_in(code, |_| true);
            return held
                .max(Held::Yes.only_if(self.has_store(code)))
                .only_if(!is_joined);
        }

        // Code that has the last wait must wait on each of its own paths. A closure may be called
        // once for each handle of a collection.
        let runs_once =
            code.kind() == NodeKind::Async || inner.iter().all(|used| used.primitive().is_some());
        let is_repeated = code
            .enclosing()
            .any(|own| own.is_loop() && self.is_inside(own));
        let is_last =
            code.is_move() || !is_repeated && !outer.iter().any(|wait| code.precedes(*wait));
        if !runs_once || !is_last {
            return Held::No;
        }
        let region = Vec::from_iter(code.last_child());
        let mut walk = Walk::new(self.trees, &region, self.store, self.uses);
        walk.loss = self.loss;
        let at_end = walk.sequence(code.last_child(), held);
        walk.lose(at_end, Cause::Skipped, inner[0].binding().unwrap_or(code));
        self.loss = walk.loss;
        Held::No
    }

    fn repeat(&mut self, repeat: Node<'t>, held: Held) -> Held {
        let mut at_head = match repeat.kind() {
            NodeKind::For => self.sequence(repeat.child(0), held),
            _ => held,
        };
        loop {
            let (inside, after) = match repeat.kind() {
                // Each turn takes one handle out, and the rest stay.
                NodeKind::While if self.takes_element(repeat.child(0)) => (at_head, Held::No),
                NodeKind::While => self.test(repeat.child(0), at_head),
                NodeKind::For => (at_head, at_head),
                _ => (at_head, Held::No),
            };
            let again = self
                .sequence(repeat.last_child(), inside)
                .max(self.at_jumps(repeat, NodeKind::Continue));
            if again <= at_head {
                // A `for` that joins one element in each turn is taken to run for all of them.
                let is_drained = repeat.kind() == NodeKind::For
                    && again == Held::No
                    && self.is_released_in(repeat, |used| used.primitive().is_none());
                return after.only_if(!is_drained);
            }
            at_head = again;
        }
    }

    /// Returns the states after a condition that is true, and after one that is false.
    fn test(&mut self, condition: Option<Node<'t>>, held: Held) -> (Held, Held) {
        let Some(condition) = condition else {
            return (held, held);
        };
        let (left, right) = (condition.child(0), condition.child(1));
        match (condition.kind(), condition.name()) {
            (NodeKind::Operator, "!") => {
                let (if_true, if_false) = self.test(left, held);
                (if_false, if_true)
            }
            (NodeKind::Operator, "&&") => {
                let (goes_on, if_false) = self.test(left, held);
                let (if_true, also_false) = self.test(right, goes_on);
                (if_true, if_false.max(also_false))
            }
            (NodeKind::Operator, "||") => {
                let (if_true, goes_on) = self.test(left, held);
                let (also_true, if_false) = self.test(right, goes_on);
                (if_true.max(also_true), if_false)
            }
            _ => {
                let held = self.node(condition, held);
                let if_empty = self.result_if_empty(condition);
                self.split(condition, held, |outcome| match outcome {
                    Outcome::Flag(value) => Some(value),
                    _ => if_empty.map(|result| !result),
                })
            }
        }
    }

    /// Returns the states after `value` has passed a test, and after it has failed it.
    fn split(
        &self,
        value: Node<'t>,
        held: Held,
        passes: impl Fn(Outcome) -> Option<bool>,
    ) -> (Held, Held) {
        let results = Vec::from_iter(self.outcomes(value).into_iter().map(passes));
        let held = if results.contains(&None) {
            self.after_test(value, held)
        } else {
            held
        };
        let after = |result: bool| held.only_if(results.iter().any(|own| *own != Some(!result)));
        (after(true), after(false))
    }

    fn after_test(&self, value: Node<'t>, held: Held) -> Held {
        match self.may_tell_of_race(value) {
            true => held.min(Held::Maybe),
            false => held,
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
            && branch
                .child(0)
                .is_some_and(|test| self.outcomes(test).contains(&Outcome::Unknown))
            && flags.any(|flag| {
                let is_derived =
                    |value: Node<'t>| self.uses.iter().any(|own| value.contains(own.0));
                flag.definition().is_some_and(is_derived)
                    || flag
                        .uses()
                        .any(|used| is_changed(used) || decides_start(used))
            })
    }

    /// Records the loss of the handle if `node` leaves the region. Returns the state after `node`.
    fn leave_at(&mut self, node: Node<'t>, held: Held) -> Held {
        let (goes_on, leaves) = match (node.kind(), node.child(0)) {
            _ if held == Held::No => return held,
            (NodeKind::Return, _) => (Held::No, held),
            (NodeKind::Macro, _) if node.does(Behaviour::Fails) => (Held::No, held),
            (NodeKind::Try, Some(value)) if !is_join_result(self.trees, value) => {
                self.split(value, held, Outcome::is_success)
            }
            (NodeKind::Break | NodeKind::Continue, _) => {
                let target = node.jump_target().filter(|to| self.is_inside(*to));
                self.jumps
                    .extend(target.map(|to| (to.id(), node.kind(), held)));
                (
                    Held::No,
                    held.only_if(target.is_none() && !self.is_next_turn(node)),
                )
            }
            _ => (held.only_if(!never_returns(node)), Held::No),
        };
        self.lose(leaves, Cause::Skipped, node);
        goes_on
    }

    fn is_next_turn(&self, jump: Node<'t>) -> bool {
        jump.kind() == NodeKind::Continue
            && self.iteration.is_some()
            && jump.jump_target() == self.iteration
    }

    fn is_inside(&self, node: Node<'t>) -> bool {
        self.region.iter().any(|own| own.contains(node))
    }

    fn has_store(&self, code: Node<'t>) -> bool {
        self.store.is_some_and(|store| code.contains(store))
    }

    fn at_jumps(&self, target: Node<'t>, kind: NodeKind) -> Held {
        let jumps = self
            .jumps
            .iter()
            .filter(|(to, own, _)| (*to, *own) == (target.id(), kind));
        jumps.fold(Held::No, |any, (.., held)| any.max(*held))
    }

    fn is_released_in(&self, code: Node<'t>, is_wanted: impl Fn(Node<'t>) -> bool) -> bool {
        self.uses.iter().any(|(used, disposition)| {
            (disposition.is_released || disposition.is_joined_in_branch())
                && code.contains(*used)
                && is_wanted(*used)
        })
    }

    /// Keeps the first certain loss, or else the first undecided one.
    fn lose(&mut self, held: Held, cause: Cause, at: Node<'t>) {
        let cause = match held {
            Held::No => return,
            Held::Maybe => Cause::MaybeSkipped,
            Held::Yes => cause,
        };
        if self
            .loss
            .is_none_or(|(first, _)| first.is_undecided() && !cause.is_undecided())
        {
            self.loss = Some((cause, at));
        }
    }
}

/// Returns the state after a choice. If every branch keeps the handle, its test does not matter.
fn merged(before: Held, ends: &[Held]) -> Held {
    ends.iter()
        .copied()
        .fold(before.only_if(!ends.contains(&Held::No)), Held::max)
}

/// Returns `true` if a timeout is repeated, or is followed by a wait.
pub(super) fn is_waited_for_again<'t>(
    race: Node<'t>,
    uses: &[(Node<'t>, Disposition<'t>)],
) -> bool {
    let is_repeated = |outer: Node<'t>| {
        matches!(outer.kind(), NodeKind::Loop | NodeKind::While)
            && race.binding().is_some_and(|own| !outer.contains(own))
    };
    let mut waits = uses
        .iter()
        .filter(|(_, disposition)| disposition.is_released);
    race.enclosing().any(is_repeated) || waits.any(|(wait, _)| race.precedes(*wait))
}

pub(super) fn never_returns(node: Node<'_>) -> bool {
    node.is_diverging_macro()
        || ends_process(node)
        || calls_own_function(node) && node.ty().is_never()
}
