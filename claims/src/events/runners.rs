//! Finds where a function runs one of its closures or futures, which need not be where it is written.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts};
use interlock_source::{Node, NodeKind, Trees};

use super::parts::Parts;
use super::qualifiers::is_spawn;
use super::roles::is_workspace_call;
use super::trace::DEPTH_MAX;

/// A closure or future that is being followed.
#[derive(Clone, Copy)]
struct Code<'t> {
    trees: &'t Trees<'t>,
    is_future: bool,
    /// The number of calls through which it has been passed.
    depth: usize,
}

/// The next thing that happens to a closure or future.
enum NextUse<'t> {
    RunBy(Node<'t>),
    /// It becomes part of the values of these later expressions.
    HeldBy(Vec<Node<'t>>),
    Gone,
}

/// Returns the nodes that call or poll `code`, which is a closure, an async block or the call of an
/// `async fn`. Code that is spawned or put away has none. For a future that the function returns,
/// the result is the function's root.
pub(super) fn runners<'t>(trees: &'t Trees<'t>, code: Node<'t>) -> Vec<Node<'t>> {
    let is_future = code.kind() != NodeKind::Closure;
    follow(
        Code {
            trees,
            is_future,
            depth: 0,
        },
        vec![code],
    )
}

fn follow<'t>(code: Code<'t>, mut holders: Vec<Node<'t>>) -> Vec<Node<'t>> {
    let mut found = Vec::new();
    let mut n_done = 0;
    while let Some(&holder) = holders.get(n_done) {
        n_done += 1;
        match next_use(code, holder) {
            NextUse::RunBy(runner) => found.push(runner),
            NextUse::HeldBy(mut next) => {
                next.retain(|next| !holders.contains(next));
                holders.extend(next);
            }
            NextUse::Gone => {}
        }
    }
    found
}

/// Returns the next use of `code`, which is part of the value of `holder`.
fn next_use<'t>(code: Code<'t>, holder: Node<'t>) -> NextUse<'t> {
    let Some(user) = holder.parent() else {
        return NextUse::Gone;
    };
    let is_operand = user.operand() == Some(holder);
    match user.kind() {
        NodeKind::Await | NodeKind::ValueCall => NextUse::RunBy(user),
        NodeKind::SelectArm if is_operand => NextUse::RunBy(user),
        NodeKind::Function | NodeKind::Return if code.is_future => {
            NextUse::RunBy(user.ancestors().last().unwrap_or(user))
        }
        NodeKind::Let | NodeKind::Matches | NodeKind::For | NodeKind::Match if is_operand => {
            let bindings = user.descendants().filter(|node| {
                node.kind() == NodeKind::Binding && node.definition() == Some(holder)
            });
            NextUse::HeldBy(bindings.flat_map(Node::uses).collect())
        }
        NodeKind::Assign => stored_in(user.last_child(), user),
        NodeKind::Call | NodeKind::MethodCall | NodeKind::Macro => passed_to(user, code, holder),
        NodeKind::Statement | NodeKind::Function | NodeKind::Return => NextUse::Gone,
        _ => NextUse::HeldBy(vec![user]),
    }
}

fn passed_to<'t>(call: Node<'t>, code: Code<'t>, holder: Node<'t>) -> NextUse<'t> {
    use Behaviour::{
        BlocksOnFuture, Creates, MovesOut, PollsArguments, PollsOnce, SendsMessage, Stores,
    };
    let is_receiver = call.receiver() == Some(holder);
    let is_macro = call.kind() == NodeKind::Macro;
    if is_spawn(call) || call.does(SendsMessage) {
        return NextUse::Gone;
    }
    if call.does(Stores) && !is_receiver {
        return stored_in(call.receiver(), call);
    }

    if is_workspace_call(call) {
        return if may_run_in_callee(code, call, holder) {
            NextUse::RunBy(call)
        } else {
            NextUse::Gone
        };
    }

    let runs = if !code.is_future {
        let wraps = call.does(Creates) || call.name().starts_with(char::is_uppercase);
        !(wraps || is_receiver || call.does(MovesOut))
    } else {
        call.does(BlocksOnFuture) || call.does(PollsOnce) || is_macro && call.does(PollsArguments)
    };
    if runs {
        NextUse::RunBy(call)
    } else {
        NextUse::HeldBy(vec![call])
    }
}

/// Returns `false` if the callees spawn the argument or put it away.
fn may_run_in_callee<'t>(code: Code<'t>, call: Node<'t>, argument: Node<'t>) -> bool {
    let position = call.children().position(|own| own == argument);
    let passed = Code {
        depth: code.depth + 1,
        ..code
    };
    call.targets().into_iter().any(|target| {
        let parameter = position.and_then(|position| code.trees.of(target)?.child(position));
        match parameter {
            Some(parameter) if code.depth < DEPTH_MAX => is_run(passed, parameter.uses().collect()),
            _ => true,
        }
    })
}

/// Returns `true` if the function runs the code, itself or in a closure or async block that it runs.
fn is_run<'t>(code: Code<'t>, holders: Vec<Node<'t>>) -> bool {
    follow(code, holders)
        .into_iter()
        .map(NodeFacts::scope)
        .any(|scope| {
            let is_future = scope.kind() == NodeKind::Async;
            scope.kind() == NodeKind::Function || is_run(Code { is_future, ..code }, vec![scope])
        })
}

/// Follows a value into a variable. One in a field is left for other code to run.
fn stored_in<'t>(place: Option<Node<'t>>, store: Node<'t>) -> NextUse<'t> {
    let uses = place
        .and_then(Node::binding)
        .into_iter()
        .flat_map(Node::uses);
    NextUse::HeldBy(uses.filter(|used| store.precedes(*used)).collect())
}
