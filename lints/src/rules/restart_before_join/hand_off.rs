//! Finds the shared state that a stopped task changes at its end, and that its successor meets at its start.

use interlock_source::internal::{
    Behaviour, LibraryCall, NodeFacts, Type, creations, derivation, inputs, path_conditions,
};
use interlock_source::{
    Held, LockClass, LockRef, Mode, Node, NodeKind, Operation, Origin, Primitive, Trees,
};

use crate::queries::branches::controls;
use crate::queries::calls::Gap;
use crate::queries::looping_tasks::is_main_loop;
use crate::queries::polled::{Reached, branch_polling, leaves, reach};
use crate::queries::stop_signals::{is_read, is_request};

/// Two accesses to one piece of state, whose order a restart leaves open.
pub(super) struct HandOff<'t> {
    /// The old task's change, after it has been told to stop.
    pub(super) clean_up: Node<'t>,
    /// The access by the new task, or by a test that decides whether it starts.
    pub(super) start_up: Node<'t>,
    /// `true` if only its name shows that the signal ends the task.
    pub(super) is_stop_guessed: bool,
}

/// An atomic, or data behind a lock.
struct SharedState<'t> {
    cell: Cell<'t>,
    /// The fields from the accessed one up to the cell.
    fields: Vec<&'static str>,
}

enum Cell<'t> {
    Lock(&'t LockRef),
    Atomic(Vec<Origin>),
}

/// The time at which a task runs some code, compared with its wait for the stop.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    StartUp,
    Work,
    CleanUp,
}

/// Returns the state that the task `code` hands to its successor, if `stop` and a restart enclose `gap`.
pub(super) fn hand_off<'t>(
    trees: &'t Trees<'_>,
    (spawn, code): (Node<'t>, Node<'t>),
    stop: &Operation,
    gap: &Gap<'t>,
) -> Option<HandOff<'t>> {
    let wait = wait_for(trees, code, stop)?;
    let is_stop_guessed = stop.primitive != Primitive::Task && !ends_loops(&wait);
    if is_stop_guessed && !is_request(trees, stop) {
        return None;
    }
    let accesses = reach(trees, code, is_access);
    let in_phase = |wanted| {
        let such = accesses.iter().filter(|it| phase(&wait, it) == wanted);
        Vec::from_iter(such.map(|it| it.node))
    };
    let (mut early, mut late) = (in_phase(Phase::StartUp), in_phase(Phase::CleanUp));

    if is_exclusive(&wait, &early) {
        return None;
    }

    let accesses_at = |node: &Node<'t>| match node.call() {
        Some(_) => Vec::from_iter(reach(trees, *node, is_access).into_iter().map(|it| it.node)),
        None => Vec::from_iter(Some(*node).filter(|node| is_access(*node))),
    };
    let prepares = |node: &&Node<'t>| {
        let is_test =
            |start: Node<'t>| node.body().id == start.body().id && controls(**node, start);
        is_test(spawn) || is_test(gap.end)
    };
    let gates = Vec::from_iter(gap.code.iter().filter(prepares).flat_map(accesses_at));
    let decides = |access: Node<'t>| gates.contains(&access) || is_tested(access);
    early.extend(&gates);

    // An abort skips the task's own clean-up. That only matters if the successor asks for it, and the starter does not make up for it.
    let mut skipped = Vec::new();
    if stop.primitive == Primitive::Task {
        let mut resets = Vec::from_iter(gap.code.iter().flat_map(accesses_at));
        resets.retain(|it| is_write(*it) && !gates.contains(it) && !is_claim(*it));
        late.retain(|write| !resets.iter().any(|it| is_one_state(trees, *it, *write)));
        skipped.clone_from(&late);
    }
    late.extend(in_destructors(trees, code, &wait));

    let sees_stop = |node: Node<'t>| {
        node != wait.node
            && (trees.operations_at(node).iter()).any(|it| it.shares_object_with(stop))
    };
    let mut writes = late.iter().copied().filter(|write| {
        is_write(*write)
            && !is_checked(trees, &late, *write, sees_stop)
            && !is_fresh(trees, gap, *write)
    });
    writes.find_map(|clean_up| {
        let same = Vec::from_iter(
            early
                .iter()
                .copied()
                .filter(|it| is_one_state(trees, *it, clean_up)),
        );
        // A successor that polls the state waits for its turn.
        if same.iter().any(|it| it.enclosing().any(Node::is_loop)) {
            return None;
        }
        // Each task may have a key of its own, which it then need not look for.
        let is_keyed = clean_up.does(Behaviour::Empties) && clean_up.child(1).is_some();
        let needs_test = is_keyed || skipped.contains(&clean_up);
        let is_start_up =
            |it: &Node<'t>| !it.is_same_expression(clean_up) && (!needs_test || decides(*it));
        Some(HandOff {
            clean_up,
            start_up: same.into_iter().find(is_start_up)?,
            is_stop_guessed,
        })
    })
}

/// Returns `true` if the task holds a lock from its start on, for which its successor waits.
fn is_exclusive(wait: &Reached<'_>, early: &[Node<'_>]) -> bool {
    let around = wait
        .frames()
        .flat_map(|frame| frame.descendants().chain(frame.parent()));
    let is_early = |held: &Held| {
        let mut acquisitions = early.iter().filter_map(|it| it.acquisition());
        held.must
            && held.acquisition.mode == Mode::Exclusive
            && acquisitions.any(|it| it.span == held.acquisition.span)
    };
    around.flat_map(Node::held).any(is_early)
}

/// Returns `true` if the value of an access decides whether its function goes on, or is the function's answer.
fn is_tested(access: Node<'_>) -> bool {
    let is_exit = |node: &Node<'_>| node.kind() == NodeKind::Return || node.is_loop();
    let mut exits = access.scope().own_descendants().filter(is_exit);
    let is_answer = |outer: Node<'_>| !matches!(outer.kind(), NodeKind::Statement | NodeKind::Let);
    exits.any(|exit| controls(access, exit))
        || access.kind() != NodeKind::Assign && access.enclosing().all(is_answer)
}

/// Returns `true` for a write of `true`, with which the starter claims the state for the new task.
fn is_claim(write: Node<'_>) -> bool {
    write.children().any(|value| value.boolean() == Some(true))
}

/// Returns `true` if the starter makes the state anew for each task.
fn is_fresh<'t>(trees: &'t Trees<'_>, gap: &Gap<'t>, access: Node<'t>) -> bool {
    match state_of(trees, access).map(|state| state.cell) {
        Some(Cell::Atomic(origins)) => creations(trees, &origins).any(|made| gap.runs(made)),
        Some(Cell::Lock(lock)) => {
            let made = gap
                .code
                .iter()
                .filter(|it| matches!(it.kind(), NodeKind::Call | NodeKind::Struct));
            let mut types = made
                .filter(|it| !it.does(Behaviour::Copies))
                .map(|it| it.ty().pointee());
            match lock.class {
                LockClass::Field { owner, .. } => types.any(|ty| ty.path() == Some(owner.as_str())),
                LockClass::Local { function, .. } => {
                    gap.code.iter().any(|it| it.body().item == function)
                }
                _ => false,
            }
        }
        None => false,
    }
}

/// Returns the code at which the task is when `stop` reaches it.
fn wait_for<'t>(trees: &'t Trees<'_>, code: Node<'t>, stop: &Operation) -> Option<Reached<'t>> {
    let is_abort = stop.primitive == Primitive::Task;
    let is_wait = |node: Node<'t>| {
        let mut reads = trees.operations_at(node).iter().filter(|it| is_read(it));
        is_abort && is_main_loop(&node) || reads.any(|it| is_abort || it.shares_object_with(stop))
    };
    reach(trees, code, is_wait).into_iter().next()
}

/// Returns `true` if the task goes on to its end once the wait is over, so that the signal is no call to work.
fn ends_loops(wait: &Reached<'_>) -> bool {
    wait.frames().all(|frame| {
        let mut loops = frame.enclosing().filter(|outer| outer.is_loop());
        loops.all(|repeat| {
            // Such a loop goes on while its wait times out.
            let test = repeat.child(0).filter(|it| it.contains(frame));
            repeat.kind() == NodeKind::While && test.is_some_and(|it| it.does(Behaviour::TestsErr))
                || branch_polling(frame).is_some_and(|arm| leaves(arm, repeat))
        })
    })
}

fn phase<'t>(wait: &Reached<'t>, other: &Reached<'t>) -> Phase {
    let mut pairs = wait.frames().zip(other.frames());
    let Some((wait, other)) = pairs.find(|(wait, other)| wait != other) else {
        return Phase::Work;
    };
    let loops = [wait].into_iter().chain(wait.ancestors());
    let repeat = loops.filter(|outer| outer.is_loop()).last();
    match repeat.unwrap_or(wait) {
        repeat if repeat.contains(other) => {
            let mut around = other.ancestors().take_while(|outer| !outer.contains(wait));
            match around.any(|outer| leaves(outer, repeat)) {
                true => Phase::CleanUp,
                false => Phase::Work,
            }
        }
        wait if other.precedes(wait) => Phase::StartUp,
        wait if wait.precedes(other) => Phase::CleanUp,
        _ => Phase::Work,
    }
}

/// Returns the accesses in the destructors of the values that the task `code` owns while it waits.
fn in_destructors<'t>(trees: &'t Trees<'_>, code: Node<'t>, wait: &Reached<'t>) -> Vec<Node<'t>> {
    let declared = wait.frames().flat_map(|frame| {
        let blocks = frame.ancestors().take_while(move |outer| *outer != code);
        let statements = blocks
            .filter(|it| it.kind() == NodeKind::Block)
            .flat_map(Node::children);
        let lets = statements.filter(move |it| it.kind() == NodeKind::Let && it.precedes(frame));
        let is_bound = |it: &Node<'t>| {
            it.child(1)
                .is_some_and(|it| it.kind() != NodeKind::Wildcard)
        };
        lets.filter(is_bound).filter_map(|it| it.child(0))
    });
    let values = declared.chain(code.args().filter(|_| !code.targets().is_empty()));

    let mut found = Vec::new();
    for value in values.filter(|value| !value.is_borrowed()) {
        // The clones of a pointer may outlive the task.
        let parts = value
            .ty()
            .walk()
            .take_while(|ty| !matches!(ty.name(), "Arc" | "Rc"));
        for path in parts.filter(Type::is_own).filter_map(|ty| ty.path()) {
            let functions = trees.workspace().find_functions(&format!("{path}::drop"));
            let destructors = functions
                .iter()
                .filter_map(|it| trees.of(*it.bodies.first()?));
            let accesses = destructors.flat_map(|code| reach(trees, code, is_access));
            found.extend(accesses.map(|it| it.node));
        }
    }
    found
}

fn is_access(node: Node<'_>) -> bool {
    let is_candidate = matches!(
        node.kind(),
        NodeKind::Assign | NodeKind::MethodCall | NodeKind::Field
    );
    is_candidate && node.targets().is_empty() && derivation(place(node)).any(is_cell)
}

fn place(access: Node<'_>) -> Node<'_> {
    let target = access
        .child(1)
        .filter(|_| access.kind() == NodeKind::Assign);
    target.unwrap_or(access)
}

fn is_cell(node: Node<'_>) -> bool {
    node.acquisition().is_some()
        || node.receiver().and_then(Node::primitive) == Some(Primitive::Atomic)
}

/// Returns `true` if an access sets or removes a value. Counting down is no such write, because its order does not matter.
fn is_write(access: Node<'_>) -> bool {
    let behaviours = [
        Behaviour::Empties,
        Behaviour::Overwrites,
        Behaviour::Replaces,
    ];
    access.kind() == NodeKind::Assign || behaviours.into_iter().any(|it| access.does(it))
}

/// Returns `true` if the clean-up first asks whether the state is still the task's own, or whether it has been stopped.
fn is_checked<'t>(
    trees: &'t Trees<'_>,
    clean_up: &[Node<'t>],
    write: Node<'t>,
    sees_stop: impl Fn(Node<'t>) -> bool,
) -> bool {
    let conditions = path_conditions(write).into_iter();
    let mut tested = conditions.flat_map(|condition| inputs(condition.value));
    let is_compared = |node: Node<'t>| {
        (node.ancestors()).any(|outer| matches!(outer.name(), "==" | "!=" | "ptr_eq"))
    };
    tested.any(|node| {
        sees_stop(node)
            || clean_up.contains(&node) && (is_compared(node) || is_one_state(trees, node, write))
    })
}

fn is_one_state<'t>(trees: &'t Trees<'_>, first: Node<'t>, second: Node<'t>) -> bool {
    let Some((first, second)) = state_of(trees, first).zip(state_of(trees, second)) else {
        return false;
    };
    first.fields == second.fields
        && match (first.cell, second.cell) {
            (Cell::Lock(one), Cell::Lock(other)) => {
                one.class == other.class || trees.workspace().may_be_one_lock(one, other)
            }
            (Cell::Atomic(one), Cell::Atomic(other)) => one.iter().any(|it| other.contains(it)),
            _ => false,
        }
}

fn state_of<'t>(trees: &'t Trees<'_>, access: Node<'t>) -> Option<SharedState<'t>> {
    let way = || derivation(place(access));
    let cell = way().find(|node| is_cell(*node))?;
    let fields = way().take_while(|node| *node != cell);
    let fields = fields.filter(|node| node.kind() == NodeKind::Field);
    Some(SharedState {
        fields: fields.map(Node::name).collect(),
        cell: match cell.acquisition() {
            Some(acquisition) => Cell::Lock(&acquisition.lock),
            None => Cell::Atomic(trees.origins(cell.receiver()?)),
        },
    })
}
