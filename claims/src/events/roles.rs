//! Decides which nodes are events, and what part each plays in synchronisation. The names of
//! library functions are in `source-model/models/behaviours.txt`.

use interlock_source::internal::{
    Behaviour, LibraryCall, NodeFacts, derivation, is_store, is_unwrap, is_view, polls_arguments,
};
use interlock_source::{Acquisition, LockFamily, Mode, Node, NodeKind, PointKind, Primitive};

use super::parts::Parts;
use crate::base::callee::bare_name;
use crate::manifest::EventName;

/// The part that an event plays. Later variants say more about how threads meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Role {
    /// A computed value, or a change of a variable. No rule names one.
    Value,
    /// A call of a library that is not known to synchronise.
    Library,
    /// A call of a function of the workspace, or of a callback.
    Call,
    /// A `return`, `break` or `continue`.
    Exit,
    /// The creation of a channel or another primitive.
    Create,
    /// An awaited call of a library.
    Suspend,
    /// A change of a field that no guard protects.
    Store,
    /// A use of data through its guard.
    Read,
    /// The explicit end of a guard.
    Release,
    /// A change of data through its guard.
    Write,
    /// The acquisition of a lock.
    Acquire,
    /// A read of an atomic, or of the state of another primitive.
    Load,
    /// A change of an atomic, a concurrent map or a reference count.
    Atomic,
    /// A poll of a future, or a result of `Pending`.
    Poll,
    /// A flush or sync of a writer.
    Flush,
    /// The start of a thread or task.
    Spawn,
    /// A wait for a signal, a permit or some time.
    Wait,
    /// The receipt of a message.
    Receive,
    /// The sending of a message.
    Send,
    /// The closing of a channel or connection.
    Close,
    /// A wake-up.
    Notify,
    /// The cancellation of a task.
    Abort,
    /// A wait for the end of a thread or task.
    Join,
}

/// The syntax of an event.
#[derive(Clone, Copy)]
pub(super) struct Operation<'t> {
    pub(super) name: &'static str,
    /// The expression that yields the object.
    pub(super) subject: Option<Node<'t>>,
    pub(super) role: Role,
}

/// The operation of an assignment. In a rule, it stands for any change of its object.
pub(super) const UPDATE: &str = "update";

/// The operation of all ways to let go of a channel's end or a handle.
pub(super) const DROP: &str = "drop";

/// The event of a future that tells its caller to wait.
pub(super) const PENDING: &str = "pending";

const CELLS: &str = "std::cell::";

impl Role {
    /// Returns `true` if the event itself synchronises.
    #[must_use]
    pub fn synchronises(self) -> bool {
        self >= Role::Acquire
    }

    /// Returns `true` if the event starts, waits for or wakes other code, or flushes.
    #[must_use]
    pub fn is_signal(self) -> bool {
        self >= Role::Poll
    }

    pub(super) fn changes_state(self) -> bool {
        matches!(self, Role::Store | Role::Write | Role::Atomic)
    }
}

impl Operation<'_> {
    /// Returns `true` if an event with this operation can have the name.
    pub(super) fn may_be(self, name: &EventName) -> bool {
        match name.object {
            Some(_) => {
                name.operation == self.name || name.operation == UPDATE && self.role.changes_state()
            }
            None => self.role == Role::Call || self.name == bare_name(&name.operation),
        }
    }
}

/// Returns `true` for an operation that only computes a part of a message, and so is no event.
pub(super) fn is_logged(node: Node<'_>, role: Role) -> bool {
    role != Role::Acquire && role < Role::Atomic && node.ancestors().any(NodeFacts::is_format_macro)
}

/// Returns the role of dropping a primitive. The end of a handle only detaches its task.
fn drop_of(value: Node<'_>) -> Role {
    match value.content_type() {
        Some(path) if path.ends_with("::JoinHandle") => Role::Store,
        _ => Role::Close,
    }
}

/// Returns the operation that a node performs, if it is an event.
pub(super) fn operation(node: Node<'_>) -> Option<Operation<'_>> {
    let (name, subject, role) = match node.kind() {
        NodeKind::Call | NodeKind::MethodCall => return call(node),
        NodeKind::ValueCall => ("call", node.operand(), Role::Call),
        NodeKind::Assign
            if node.operand()?.name() == "None" && has_endpoint(node.last_child()?) =>
        {
            (DROP, node.last_child(), drop_of(node.last_child()?))
        }
        NodeKind::Assign | NodeKind::Update => {
            (UPDATE, node.last_child(), change_of(node.last_child()?))
        }
        NodeKind::Return | NodeKind::Break => ("exit", None, Role::Exit),
        NodeKind::Continue => ("continue", None, Role::Exit),
        NodeKind::Path if is_pending(node) => (PENDING, None, Role::Poll),
        NodeKind::Macro if node.does(Behaviour::ReturnsPending) => (PENDING, None, Role::Poll),
        NodeKind::Macro | NodeKind::Other if !node.is_format_macro() => {
            (node.name(), None, Role::Value)
        }
        NodeKind::FieldValue => (node.name(), None, Role::Value),
        NodeKind::Variable | NodeKind::Field if is_polled(node) => {
            ("await", Some(node), wait_for(node))
        }
        NodeKind::Await
            if node.operand()?.primitive().is_some()
                && !matches!(node.operand()?.kind(), NodeKind::Variable | NodeKind::Field) =>
        {
            ("await", node.operand(), wait_for(node.operand()?))
        }
        NodeKind::Variable | NodeKind::Field
            if node.primitive() == Some(Primitive::Receiver)
                && node.parent()?.kind() == NodeKind::For =>
        {
            ("recv", Some(node), Role::Receive)
        }
        NodeKind::Operator | NodeKind::Literal | NodeKind::Path if is_computed_value(node) => {
            ("value", None, Role::Value)
        }
        _ => return None,
    };
    Some(Operation {
        name,
        subject,
        role,
    })
}

fn call(node: Node<'_>) -> Option<Operation<'_>> {
    let (mut name, mut subject) = (node.name(), node.receiver());
    let role = if (node.is_future() || node.does(Behaviour::Listens)) && is_dropped(node) {
        return Some(Operation {
            name: "unawaited",
            subject: None,
            role: Role::Value,
        });
    } else if let Some(acquisition) = node.acquisition() {
        match (acquisition.family, acquisition.mode) {
            _ if is_cell(acquisition) => return None,
            (LockFamily::Map, Mode::Exclusive) => Role::Atomic,
            _ => by_name(node).unwrap_or(Role::Acquire),
        }
    } else if node
        .point()
        .is_some_and(|point| matches!(point.kind, PointKind::Spawn(_)))
    {
        subject = None;
        Role::Spawn
    } else if is_workspace_call(node) {
        Role::Call
    } else if is_view(name)
        || Behaviour::ViewsContent.has_name(name)
        || Behaviour::Copies.has_name(name)
    {
        return None;
    } else if name.starts_with(char::is_uppercase) {
        Role::Value
    } else if empties(node) {
        (name, subject) = (DROP, node.operand());
        drop_of(subject?)
    } else if node.kind() == NodeKind::Call && Behaviour::MovesOut.has_name(name) {
        subject = node.operand();
        match subject? {
            value if name == DROP && is_guard(value) => Role::Release,
            value if name == DROP && empties(value) => return None,
            value if name == DROP && value.content().is_some() => drop_of(value),
            value => change_of(value).max(Role::Store),
        }
    } else {
        by_name(node).unwrap_or_else(|| by_receiver(node))
    };
    Some(Operation {
        name,
        subject,
        role,
    })
}

/// Returns `true` if a call names a function of the workspace. The targets of a library call are
/// the closures that it runs.
pub(super) fn is_workspace_call(node: Node<'_>) -> bool {
    node.targets().iter().any(|target| target.part == 0)
        && !Behaviour::RunsTraitMethod.has_name(node.name())
}

/// Returns the role of a library function by the names that libraries share. The number of
/// arguments tells `join` of a thread from that of a path, and `send` of a channel from that of a
/// request.
fn by_name(call: Node<'_>) -> Option<Role> {
    let name = call.name();
    let stem = ["try_", "blocking_", "unbounded_", "start_"]
        .iter()
        .find_map(|prefix| name.strip_prefix(prefix))
        .unwrap_or(name);
    let is_method = call.kind() == NodeKind::MethodCall;
    if call.args().any(is_memory_ordering) {
        return Some(if Behaviour::ReadsFlag.has_name(name) {
            Role::Load
        } else {
            Role::Atomic
        });
    }

    let does = |behaviour: Behaviour| behaviour.has_name(stem);
    Some(match call.args().count() {
        0 if does(Behaviour::WaitsForEnd) => Role::Join,
        0 if does(Behaviour::GivesUpTask) && is_method => Role::Abort,
        _ if does(Behaviour::Wakes) => Role::Notify,
        0 | 1 if does(Behaviour::Disconnects) && is_method => Role::Close,
        1.. if does(Behaviour::SendsMessage) => Role::Send,
        _ if does(Behaviour::ReceivesMessage) => Role::Receive,
        _ if does(Behaviour::Waits) => Role::Wait,
        1.. if does(Behaviour::StartsTask) => Role::Spawn,
        0 if does(Behaviour::Flushes) && !call.receiver().is_some_and(is_terminal) => Role::Flush,
        _ if does(Behaviour::SyncsFile) => Role::Flush,
        _ if does(Behaviour::Polls) => Role::Poll,
        0 if does(Behaviour::LendsWaker) => Role::Poll,
        0 if does(Behaviour::TakesLock) && is_method => Role::Acquire,
        _ if does(Behaviour::Downgrades) => Role::Atomic,
        0 if does(Behaviour::Upgrades) => Role::Atomic,
        _ if does(Behaviour::CountsOwners) => Role::Load,
        _ if does(Behaviour::BlocksOnFuture) || !is_method && polls_arguments(name) => Role::Wait,
        _ => return None,
    })
}

fn by_receiver(call: Node<'_>) -> Role {
    let other = if is_polled(call) {
        Role::Suspend
    } else {
        Role::Library
    };
    let Some(receiver) = call.receiver() else {
        let takes_primitive = call.args().any(|argument| argument.content().is_some());
        return if call.content().is_some() && !takes_primitive {
            Role::Create
        } else {
            other
        };
    };
    let changes = is_mutation(call.name()) || is_dropped(call);
    match receiver.primitive() {
        Some(Primitive::Once) if !changes => other,
        Some(Primitive::Receiver) if is_polled(call) || call.does(Behaviour::YieldsItems) => {
            Role::Receive
        }
        Some(Primitive::Threads) if changes => Role::Spawn,
        Some(_) if is_polled(call) => Role::Wait,
        Some(_) if changes => Role::Atomic,
        Some(_) if call.does(Behaviour::LeavesState) => other,
        Some(_) => Role::Load,
        None if is_polled(call) => other,
        None if changes => change_of(receiver).max(other),
        None if is_guarded(receiver) => Role::Read,
        None => other,
    }
}

/// Returns `true` for a call that takes channel ends or handles out of their place, and drops them.
fn empties(call: Node<'_>) -> bool {
    // A variable keeps them until the end of its block.
    let is_bound = call
        .parent()
        .and_then(|user| user.pattern())
        .is_some_and(|pattern| pattern.kind() == NodeKind::Binding);
    call.does(Behaviour::Empties)
        && is_dropped(call)
        && !is_bound
        && call.operand().is_some_and(has_endpoint)
}

fn has_endpoint(place: Node<'_>) -> bool {
    matches!(
        place.content(),
        Some(Primitive::Sender | Primitive::Receiver | Primitive::Task)
    )
}

fn is_terminal(writer: Node<'_>) -> bool {
    derivation(writer)
        .filter_map(Node::path)
        .any(|path| matches!(path, "std::io::stdout" | "std::io::stderr"))
}

/// Returns an operation that does all that `operation` does.
pub(super) fn stronger(operation: &str) -> Option<&'static str> {
    match operation {
        "notify_one" => Some("notify_all"),
        "store" => Some("swap"),
        "sync_data" => Some("sync_all"),
        "wake" => Some("wake_by_ref"),
        "wake_by_ref" => Some("wake"),
        _ => None,
    }
}

fn is_mutation(method: &str) -> bool {
    is_store(method) || Behaviour::Shrinks.has_name(method)
}

/// Returns the role of a change of `place`.
fn change_of(place: Node<'_>) -> Role {
    if place.kind() == NodeKind::Variable
        && !place.is_dereferenced()
        && place
            .parent()
            .is_some_and(|user| matches!(user.kind(), NodeKind::Assign | NodeKind::Update))
    {
        Role::Value
    } else if is_guarded(place) {
        Role::Write
    } else if derivation(place).any(|part| part.kind() == NodeKind::Field) {
        Role::Store
    } else {
        Role::Value
    }
}

/// Returns `true` if a value is reached through a guard.
pub(super) fn is_guarded(value: Node<'_>) -> bool {
    derivation(value).any(|part| match part.acquisition() {
        Some(acquisition) => !is_cell(acquisition),
        None => is_guard(part),
    })
}

fn is_guard(value: Node<'_>) -> bool {
    let ty = value.ty();
    ty.is_guard() && !ty.path().is_some_and(|path| path.starts_with(CELLS))
}

/// Returns `true` for the borrow of a `RefCell`, which no other thread can reach.
pub(super) fn is_cell(acquisition: &Acquisition) -> bool {
    acquisition.lock_type.starts_with(CELLS)
}

fn wait_for(future: Node<'_>) -> Role {
    match future.content() {
        Some(Primitive::Task) => Role::Join,
        Some(Primitive::Receiver) => Role::Receive,
        _ => Role::Suspend,
    }
}

/// Returns `true` if the expression around a future polls it.
pub(super) fn is_polled(future: Node<'_>) -> bool {
    future.parent().is_some_and(|user| match user.kind() {
        NodeKind::Await => true,
        NodeKind::SelectArm => user.operand() == Some(future),
        NodeKind::Call | NodeKind::Macro if Behaviour::LimitsTime.has_name(user.name()) => {
            user.last_child() == Some(future)
        }
        NodeKind::Call | NodeKind::Macro => polls_arguments(user.name()),
        _ => Behaviour::BlocksOnFuture.has_name(user.name()) && user.last_child() == Some(future),
    })
}

fn is_pending(path: Node<'_>) -> bool {
    match path.segments() {
        [.., ty, variant] => matches!(
            (ty.as_str(), variant.as_str()),
            ("Poll", "Pending") | ("Async", "NotReady")
        ),
        _ => false,
    }
}

pub(super) fn is_memory_ordering(node: Node<'_>) -> bool {
    node.kind() == NodeKind::Path
        && matches!(
            node.name(),
            "Relaxed" | "Acquire" | "Release" | "AcqRel" | "SeqCst"
        )
}

/// Returns `true` for an initialiser, and for the value of a block, arm or closure.
fn is_computed_value(node: Node<'_>) -> bool {
    node.parent().is_some_and(|user| match user.kind() {
        NodeKind::Let => true,
        NodeKind::Block | NodeKind::Arm | NodeKind::Closure => user.last_child() == Some(node),
        _ => false,
    })
}

/// Returns `true` if nothing uses the value of an expression.
pub(super) fn is_dropped(value: Node<'_>) -> bool {
    value.parent().is_some_and(|user| match user.kind() {
        NodeKind::Statement => true,
        NodeKind::Call => user.does(Behaviour::Drops),
        NodeKind::Let => user.pattern().is_some_and(|pattern| match pattern.kind() {
            NodeKind::Binding => pattern.uses().next().is_none(),
            kind => kind == NodeKind::Wildcard,
        }),
        _ => false,
    })
}

/// Returns the outermost expression that has the result of `call`, awaited or with another error.
pub(super) fn result_of(call: Node<'_>) -> Node<'_> {
    let mut result = call;
    while let Some(user) = result.parent() {
        let converts = user.receiver() == Some(result)
            && is_unwrap(user.name())
            && !user.does(Behaviour::PanicsOnError);
        if user.kind() != NodeKind::Await && !converts {
            break;
        }
        result = user;
    }
    result
}

/// Returns `true` if the function fails where `call` does: by `?`, or in a branch on the result.
pub(super) fn passes_error_on(call: Node<'_>) -> bool {
    let result = result_of(call);
    result.parent().is_some_and(|user| match user.kind() {
        NodeKind::Try => true,
        NodeKind::Let => user
            .pattern()
            .is_some_and(|binding| binding.uses().any(passes_error_on)),
        NodeKind::Match | NodeKind::Matches => {
            let branching = if user.kind() == NodeKind::Match {
                Some(user)
            } else {
                user.parent()
            };
            let exits = branching
                .into_iter()
                .flat_map(Node::own_descendants)
                .filter(|node| is_error_exit(*node));
            exits
                .flat_map(Node::descendants)
                .any(|used| used.definition() == Some(result))
        }
        _ => false,
    })
}

/// Returns `true` for `return Err(..)` and `bail!`.
pub(super) fn is_error_exit(exit: Node<'_>) -> bool {
    let mut values = std::iter::successors(exit.operand(), |value| value.operand())
        .take_while(|value| value.kind() == NodeKind::Call);
    exit.does(Behaviour::Fails)
        || exit.kind() == NodeKind::Return && values.any(|value| value.name() == "Err")
}
