//! Finds a future that blocks its task for an async lock, while another future of that task holds
//! the lock or is queued for it.

use interlock_source::internal::{Behaviour, LibraryCall, call_does};
use interlock_source::{LockFamily, Mode, Node, NodeKind, PointKind, Trees, Wait};

use crate::queries::calls::{calls_of, function_of};
use crate::queries::polled::{Reached, polling_functions, reach};

/// The behaviours of the calls that poll several futures.
const POLLS: [Behaviour; 3] = [
    Behaviour::Buffers,
    Behaviour::PollsArguments,
    Behaviour::PollsGroup,
];

/// Two futures of one task that need the same lock.
pub(crate) struct Blocked<'t> {
    /// The place that polls both futures.
    pub(crate) poll: Node<'t>,
    /// The acquisition that is awaited.
    pub(crate) holder: Reached<'t>,
    /// The `block_on` or blocking acquisition.
    pub(crate) block: Reached<'t>,
}

/// Returns the places where a future blocks its task behind a sibling.
pub(crate) fn blocked_siblings<'t>(trees: &'t Trees<'_>) -> Vec<Blocked<'t>> {
    if !blocks_for_a_lock(trees) {
        return Vec::new();
    }
    let functions = polling_functions(trees, |name| POLLS.iter().any(|polls| polls.has_name(name)));
    let nodes = functions.into_iter().flat_map(Node::descendants);
    nodes.filter_map(|node| blocked(trees, node)).collect()
}

/// Returns `true` if any production code blocks its thread for an async lock.
fn blocks_for_a_lock(trees: &Trees<'_>) -> bool {
    let workspace = trees.workspace();
    let bodies = workspace.bodies().iter();
    let mut bodies = bodies.filter(|body| !workspace.is_non_production(body));
    bodies.any(|body| {
        let points = body.points.iter().filter(|point| match &point.kind {
            PointKind::Call(call) => call_does(workspace, call, Behaviour::Blocks),
            _ => false,
        });
        let wrappers = || {
            calls_of(trees, function_of(body.id))
                .into_iter()
                .filter(|call| is_block(*call))
        };
        let mut nodes = points.filter_map(|point| trees.at(body.id, point));
        nodes.any(|node| {
            wrappers()
                .chain([node])
                .any(|block| !locks(trees, block).is_empty())
        })
    })
}

/// Returns `true` for a call that keeps its task from polling until its argument has finished.
fn is_block(node: Node<'_>) -> bool {
    node.does_or_wraps(Behaviour::Blocks)
}

/// Returns the acquisitions of async locks that `code` runs.
fn locks<'t>(trees: &'t Trees<'_>, code: Node<'t>) -> Vec<Reached<'t>> {
    reach(trees, code, |node| {
        let lock = node
            .acquisition()
            .filter(|acquisition| acquisition.family != LockFamily::Semaphore);
        lock.is_some_and(|acquisition| {
            acquisition.wait == Wait::Task || node.name().starts_with("blocking_")
        })
    })
}

/// Returns the expressions that create the futures which `poll` runs at once. An expression that
/// creates several is listed twice.
fn members(poll: Node<'_>) -> Vec<Node<'_>> {
    let value = |future| Node::definition(future).unwrap_or(future);
    match poll.kind() {
        NodeKind::Select => poll
            .children()
            .filter_map(|arm| arm.child(0))
            .map(value)
            .collect(),
        NodeKind::Call | NodeKind::Macro
            if poll.does(Behaviour::PollsArguments) && !polls_group(poll) =>
        {
            poll.children().map(value).collect()
        }
        _ if polls_group(poll) => poll
            .children()
            .flat_map(|futures| [value(futures); 2])
            .collect(),
        _ => Vec::new(),
    }
}

fn blocked<'t>(trees: &'t Trees<'_>, poll: Node<'t>) -> Option<Blocked<'t>> {
    let members = members(poll);
    members.iter().enumerate().find_map(|(position, member)| {
        let mut blocks = reach(trees, *member, is_block).into_iter();
        blocks.find_map(|block| {
            let needed = locks(trees, block.node);
            let others = members[..position].iter().chain(&members[position + 1..]);
            let holder = others
                .flat_map(|future| locks(trees, *future))
                .find(|holder| {
                    // The futures of a group may each have a lock of their own.
                    let root = holder.object().and_then(|object| object.variable);
                    let is_private = root.is_some_and(|variable| member.contains(variable));
                    let is_awaited = !holder.frames().flat_map(Node::ancestors).any(is_block);
                    is_awaited
                        && !is_private
                        && needed
                            .iter()
                            .any(|wanted| conflicts(wanted.node, holder.node))
                })?;
            Some(Blocked {
                poll,
                holder,
                block,
            })
        })
    })
}

/// Returns `true` if two acquisitions exclude each other.
fn conflicts(first: Node<'_>, second: Node<'_>) -> bool {
    let pair = first.acquisition().zip(second.acquisition());
    pair.is_some_and(|(first, second)| {
        first.lock.class == second.lock.class && [first.mode, second.mode] != [Mode::Shared; 2]
    })
}

/// Returns `true` for a call that polls any number of futures on one task.
fn polls_group(call: Node<'_>) -> bool {
    call.does(Behaviour::Buffers) || call.does(Behaviour::PollsGroup)
}
