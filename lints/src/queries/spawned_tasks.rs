//! Lists the tasks and threads of a workspace, also those that a helper spawns for its caller.

use interlock_source::internal::{CallBudget, argument, is_unwrap};
use interlock_source::{BodyId, Node, NodeKind, PointKind, Primitive, Spawn, TaskOutput, Trees};

use crate::LintContext;
use crate::queries::calls::{N_NEAR_CALLS, calls_of};
use crate::queries::handle_uses::{HandleUse, handle_uses};
use crate::queries::looping_tasks::{exits, is_main_loop, is_race};
use crate::queries::recurrence::is_accept;

/// A task or thread.
pub(crate) struct SpawnedTask<'t> {
    /// The call that is given the task's code.
    pub(crate) spawn: Node<'t>,
    /// The task's function, closure or async block, or else the call that makes its future.
    pub(crate) code: Node<'t>,
    pub(crate) facts: Spawn,
    /// The closure that receives the error of `code`, as in `spawn(run().map_err(..))`.
    pub(crate) handler: Option<Node<'t>>,
    /// The calls that lead from `code` to the task's main loop, and then that loop. Empty if the
    /// task has none.
    pub(crate) to_loop: Vec<Node<'t>>,
    /// The last uses of the handle. Empty unless dropping the handle detaches the task.
    pub(crate) uses: Vec<(HandleUse, Node<'t>)>,
}

/// Returns the tasks outside tests, examples and benchmarks.
pub(crate) fn spawned_tasks<'t>(
    context: &LintContext<'_>,
    trees: &'t Trees<'_>,
) -> Vec<SpawnedTask<'t>> {
    let mut tasks = Vec::new();
    for (body, point) in context.production_points() {
        if let PointKind::Spawn(facts) = &point.kind
            && let Some(spawn) = trees.at(body.id, point)
            && let Some(work) = spawn.last_child()
        {
            let budget = CallBudget::new(context.workspace, "callers", point.span);
            add_tasks(trees, &budget, facts, &[spawn], work, &mut tasks);
        }
    }
    tasks.sort_by_key(|task| task.spawn.id());
    tasks.dedup_by_key(|task| task.spawn.id());
    tasks
}

impl<'t> SpawnedTask<'t> {
    pub(crate) fn main_loop(&self) -> Option<Node<'t>> {
        self.to_loop.last().copied()
    }

    /// Returns the first use of the handle, if all are of this kind.
    pub(crate) fn only(&self, kind: HandleUse) -> Option<Node<'t>> {
        let first = self.uses.first()?;
        self.uses.iter().all(|own| own.0 == kind).then_some(first.1)
    }

    /// Returns the task's uses of its spawner's variables.
    pub(crate) fn captures(&self) -> impl Iterator<Item = Node<'t>> {
        let given = self.spawn.args().flat_map(Node::descendants);
        given.filter(|used| {
            used.binding()
                .is_some_and(|variable| !self.spawn.contains(variable))
        })
    }

    /// Returns `true` if the task's main loop accepts peers.
    pub(crate) fn is_server(&self) -> bool {
        let mut code = self.main_loop().into_iter().flat_map(Node::own_descendants);
        code.any(|node| is_accept(node) && !node.name().starts_with("accept_"))
    }

    /// Returns `true` if nothing looks at the handle, except to abort the task.
    pub(crate) fn is_unread(&self, trees: &Trees<'_>) -> bool {
        let is_unused = || trees.operations_on(&trees.origins(self.spawn)).is_empty();
        !self.uses.is_empty()
            && self.uses.iter().all(|(kind, at)| match kind {
                HandleUse::Dropped => true,
                // The compiler warns about any other field that is never read.
                HandleUse::Stored => at.name().starts_with('_') && is_unused(),
                _ => at.parent().is_some_and(|user| user.name() == "abort"),
            })
    }

    /// Returns `true` for a server that only an error ends.
    pub(crate) fn serves_until_error(&self) -> bool {
        self.main_loop()
            .filter(|_| self.is_server())
            .is_some_and(|repeat| {
                let test = repeat.child(0).filter(|_| repeat.kind() == NodeKind::While);
                let is_accepted = |test: Node<'_>| {
                    test.child(1).map(Node::name) == Some("Ok") && test.descendants().any(is_accept)
                };
                test.is_none_or(is_accepted)
                    && exits(repeat).all(|exit| {
                        exit.kind() == NodeKind::Try && exit.descendants().any(is_accept)
                    })
                    && !repeat.own_descendants().any(|node| {
                        may_end_task(node) || is_race(node) || node.kind() == NodeKind::Select
                    })
            })
    }

    /// Returns `true` if only an abort ends the task.
    pub(crate) fn is_endless(&self) -> bool {
        self.main_loop().is_some_and(|repeat| {
            (repeat.kind() == NodeKind::Loop || repeat.child(0).is_some_and(is_accept))
                && exits(repeat).next().is_none()
                && !repeat.own_descendants().any(may_end_task)
        })
    }
}

pub(crate) fn ends_process(call: Node<'_>) -> bool {
    matches!(
        call.path(),
        Some("std::process::exit" | "std::process::abort")
    )
}

/// Returns `true` for a call that panics once a channel is closed.
pub(crate) fn panics_on_close(call: Node<'_>) -> bool {
    let is_channel = |part: Node<'_>| {
        matches!(
            part.primitive(),
            Some(Primitive::Sender | Primitive::Receiver)
        )
    };
    is_unwrap(call.name()) && call.name() != "ok" && call.own_descendants().any(is_channel)
}

/// Adds the task that runs `work`, or one for each caller if that is a parameter. `calls` are the
/// library's spawn and then the calls of the helpers around it.
fn add_tasks<'t>(
    trees: &'t Trees<'_>,
    budget: &CallBudget<'_>,
    facts: &Spawn,
    calls: &[Node<'t>],
    work: Node<'t>,
    tasks: &mut Vec<SpawnedTask<'t>>,
) {
    let (spawn, work) = (calls[calls.len() - 1], unwrapped(work));
    if let Some(parameter) = run_parameter(work) {
        let helper = spawn.body().id;
        for call in calls_of(trees, helper) {
            if let Some((given, budget)) = argument(parameter, call).zip(budget.enter(helper)) {
                add_tasks(
                    trees,
                    &budget,
                    facts,
                    &[calls, &[call]].concat(),
                    given,
                    tasks,
                );
            }
        }
        return;
    }

    let handled = work.receiver().filter(|_| is_unwrap(work.name()));
    let (work, handler) = (
        handled.map_or(work, unwrapped),
        handled.and(work.last_child()),
    );
    let is_direct = calls.len() == 1;
    let body = work.starts().or(only_target(work));
    let body = body.or(facts.body.filter(|_| is_direct));
    let known = body.and_then(|body| trees.of(body));
    let is_handle = |call: &Node<'_>| {
        call.content_type()
            .is_some_and(|ty| ty.ends_with("::JoinHandle"))
    };
    let mut uses = Vec::new();
    if let Some(last) = calls.iter().copied().take_while(is_handle).last() {
        uses = handle_uses(trees, last);
    }
    let output = if is_direct {
        facts.output
    } else {
        TaskOutput::Unknown
    };
    tasks.push(SpawnedTask {
        spawn,
        code: known.unwrap_or(work),
        handler,
        facts: Spawn {
            body,
            output,
            ..facts.clone()
        },
        to_loop: known
            .and_then(|code| way_to_loop(trees, code, N_NEAR_CALLS + 1))
            .unwrap_or_default(),
        uses,
    });
}

/// Returns a future or closure without the variables and library calls that only pass it on.
fn unwrapped(work: Node<'_>) -> Node<'_> {
    let inner = match (work.kind(), work.name()) {
        (NodeKind::Variable, _) => work.definition(),
        (NodeKind::Block, _) => work.last_child(),
        _ if !work.targets().is_empty() => None,
        (NodeKind::MethodCall, "boxed" | "in_current_span" | "instrument") => work.receiver(),
        (NodeKind::Call, "pin") | (NodeKind::MethodCall, "scope") => work.last_child(),
        _ => None,
    };
    inner.map_or(work, unwrapped)
}

/// Returns the parameter that `work` is, or whose result it returns.
fn run_parameter(work: Node<'_>) -> Option<Node<'_>> {
    match work.kind() {
        NodeKind::Variable => {
            (work.binding()?.parent()?.kind() == NodeKind::Function).then_some(work)
        }
        NodeKind::Async | NodeKind::Closure => {
            let tail = unwrapped(work.last_child()?);
            let runs = matches!(tail.kind(), NodeKind::Await | NodeKind::ValueCall);
            run_parameter(unwrapped(tail.child(0).filter(|_| runs)?))
        }
        _ => None,
    }
}

fn only_target(call: Node<'_>) -> Option<BodyId> {
    match call.targets()[..] {
        [only] => Some(only),
        _ => None,
    }
}

/// Returns the calls from `code` to the loop in which it stays, and that loop.
fn way_to_loop<'t>(trees: &'t Trees<'_>, code: Node<'t>, n_calls: usize) -> Option<Vec<Node<'t>>> {
    if let Some(repeat) = code.own_descendants().filter(is_main_loop).last() {
        return Some(vec![repeat]);
    }

    // A loop below one of many calls is a detail of that step, such as a retry.
    let n_calls = n_calls.checked_sub(1)?;
    let steps = code
        .own_descendants()
        .filter(|node| *node != code && !node.is_future());
    let steps = steps.filter_map(|node| {
        let is_run = |user: Node<'_>| {
            user.name() == "block_on" || unwrapped(code.last_child().unwrap_or(code)) == node
        };
        let block = node.starts().filter(|_| node.parent().is_some_and(is_run));
        Some((node, block.or(only_target(node))?))
    });
    let cuts_short =
        |outer: Node<'_>| outer.is_loop() || outer.kind() == NodeKind::Select || is_race(outer);
    let steps = Vec::from_iter(steps.filter(|(call, _)| !call.enclosing().any(cuts_short)));
    steps
        .into_iter()
        .rev()
        .take(n_calls + 1)
        .find_map(|(call, body)| {
            let rest = way_to_loop(trees, trees.of(body)?, n_calls)?;
            Some([vec![call], rest].concat())
        })
}

/// Returns `true` for unread code, and for a call that ends the process or panics once a channel
/// is closed.
pub(crate) fn may_end_task(node: Node<'_>) -> bool {
    node.kind() == NodeKind::Other
        || node.kind() == NodeKind::Macro
            && (node.name() == "panic" || node.name().contains("select"))
        || ends_process(node)
        || panics_on_close(node)
}
