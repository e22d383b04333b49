//! The faults that an execution is given, and its log of them in the shared memory.
//!
//! The code of each kind reaches a [`Point`], and asks whether a fault is injected there. The log needs no
//! allocation, which would move the test's addresses. All zero bytes are a valid value of each type.

use crate::cancel::{CancelLog, Control};
use crate::random::mix;
use crate::shared::Actor;

/// The number of faults of one execution.
pub(crate) const FAULTS_MAX: usize = 16;
/// The numbers of distinct points and of facts that one execution can report.
const POINTS_MAX: usize = 1 << 11;
const FACTS_MAX: usize = 1 << 12;
/// The number of calls that a stack keeps, counted from the innermost.
const CALLS_MAX: usize = 64;

/// A kind of fault, as `--faults` names it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum FaultKind {
    #[default]
    Io,
    Cancel,
    Capacity,
}

impl FaultKind {
    pub(crate) const ALL: [FaultKind; 3] = [FaultKind::Io, FaultKind::Cancel, FaultKind::Capacity];

    /// Returns the protocol's id.
    pub(crate) fn id(self) -> &'static str {
        match self {
            FaultKind::Io => "io",
            FaultKind::Cancel => "cancel",
            FaultKind::Capacity => "capacity",
        }
    }

    /// Returns `true` if a fault is injected again at each later visit of its point.
    pub(crate) fn is_lasting(self) -> bool {
        self == FaultKind::Capacity
    }
}

/// A set of kinds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FaultKinds(u8);

impl FaultKinds {
    pub(crate) fn add(&mut self, kind: FaultKind) {
        self.0 |= 1 << kind as u8;
    }

    pub(crate) fn has(self, kind: FaultKind) -> bool {
        self.0 & (1 << kind as u8) != 0
    }

    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = FaultKind> {
        FaultKind::ALL
            .into_iter()
            .filter(move |kind| self.has(*kind))
    }
}

/// The thing that a fault changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Operation {
    Write,
    /// A write that fills the disk: it writes a part, and the next one fails.
    ShortWrite,
    Sync,
    Rename,
    Truncate,
    Reset,
    Accept,

    Timeout,
    Select,
    Abort,
    /// A call into the code under test, in a task that the test has spawned.
    Call,

    Channel,
    BlockingPool,
    Processors,
}

impl Operation {
    /// Returns the operation's kind, and its id in the protocol.
    pub(crate) fn kind_and_id(self) -> (FaultKind, &'static str) {
        match self {
            Operation::Write | Operation::ShortWrite => (FaultKind::Io, "write"),
            Operation::Sync => (FaultKind::Io, "sync"),
            Operation::Rename => (FaultKind::Io, "rename"),
            Operation::Truncate => (FaultKind::Io, "truncate"),
            Operation::Reset => (FaultKind::Io, "reset"),
            Operation::Accept => (FaultKind::Io, "accept"),

            Operation::Timeout => (FaultKind::Cancel, "timeout"),
            Operation::Select => (FaultKind::Cancel, "select"),
            Operation::Abort => (FaultKind::Cancel, "abort"),
            Operation::Call => (FaultKind::Cancel, "call"),

            Operation::Channel => (FaultKind::Capacity, "channel"),
            Operation::BlockingPool => (FaultKind::Capacity, "blocking-pool"),
            Operation::Processors => (FaultKind::Capacity, "processors"),
        }
    }
}

/// A list with room for `N` items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ArrayVec<T, const N: usize> {
    len: usize,
    /// `true` if an item found no room.
    pub(crate) is_cut: bool,
    items: [T; N],
}

impl<T, const N: usize> ArrayVec<T, N> {
    pub(crate) fn push(&mut self, item: T) {
        if self.len == N {
            self.is_cut = true;
        } else {
            self.items[self.len] = item;
            self.len += 1;
        }
    }

    pub(crate) fn retain(&mut self, keeps: impl Fn(&T) -> bool) {
        let len = std::mem::take(&mut self.len);
        for item_idx in 0..len {
            if keeps(&self.items[item_idx]) {
                self.items.swap(self.len, item_idx);
                self.len += 1;
            }
        }
    }

    pub(crate) fn clear(&mut self) {
        self.len = 0;
        self.is_cut = false;
    }
}

impl<T: Copy + Default, const N: usize> Default for ArrayVec<T, N> {
    fn default() -> Self {
        ArrayVec {
            len: 0,
            is_cut: false,
            items: [T::default(); N],
        }
    }
}

impl<T: Copy + Default, const N: usize> FromIterator<T> for ArrayVec<T, N> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        let mut list = Self::default();
        for item in items.into_iter().take(N + 1) {
            list.push(item);
        }
        list
    }
}

impl<T, const N: usize> std::ops::Deref for ArrayVec<T, N> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.items[..self.len]
    }
}

impl<T, const N: usize> std::ops::DerefMut for ArrayVec<T, N> {
    fn deref_mut(&mut self) -> &mut [T] {
        &mut self.items[..self.len]
    }
}

/// Return addresses in the code under test, from the innermost.
pub(crate) type Stack = ArrayVec<usize, CALLS_MAX>;

/// A place at which a fault can be injected.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Point {
    pub(crate) operation: Operation,
    pub(crate) stack: Stack,
    /// A number that tells points with one operation and stack apart.
    pub(crate) salt: u64,
    /// A number for the rules of the kind, such as a real size.
    pub(crate) detail: u64,
    /// The number of different faults that are possible here.
    pub(crate) n_variants: u8,
}

impl Point {
    pub(crate) fn new(operation: Operation, stack: Stack) -> Point {
        Point {
            operation,
            stack,
            salt: 0,
            detail: 0,
            n_variants: 1,
        }
    }

    pub(crate) fn kind(&self) -> FaultKind {
        self.operation.kind_and_id().0
    }

    /// Returns the point's identity within one search. It is never 0.
    pub(crate) fn id(&self) -> u64 {
        let mut hash = mix(self.salt, self.operation as u64);
        for call in self.stack.iter() {
            hash = mix(hash, *call as u64);
        }
        hash | 1
    }
}

/// The decision that a fault is injected. It names its moment twice: the point and its visit stay valid
/// under another schedule, and the index does in another build.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fault {
    pub(crate) kind: FaultKind,
    pub(crate) variant: u8,
    /// The point's id, or 0 in a token, and the number of its earlier visits.
    pub(crate) point: u64,
    pub(crate) visit: u32,
    /// The number of earlier visits of all points of the kind.
    pub(crate) index: u32,
}

/// The part of a plan that concerns faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FaultPlan {
    /// The kinds whose points the execution looks for.
    pub(crate) kinds: FaultKinds,
    /// `true` if the test's assertions hold after a fault too.
    pub(crate) is_tolerated: bool,
    /// `true` if points are counted as if a module such as `load_test` were test code, as in older tokens.
    pub(crate) has_wide_test_code: bool,
    pub(crate) given: ArrayVec<Fault, FAULTS_MAX>,
    pub(crate) control: Control,
}

/// A fault that was injected.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InjectedFault {
    pub(crate) fault: Fault,
    pub(crate) point: Point,
    pub(crate) actor: Actor,
}

/// A point that an execution has reached, as it was at the first visit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reached {
    pub(crate) id: u64,
    pub(crate) n_visits: u32,
    pub(crate) point: Point,
}

/// An event that the verdict on a fault depends on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fact {
    pub(crate) kind: FactKind,
    pub(crate) actor: Actor,
    pub(crate) value: u64,
    pub(crate) stack: Stack,
    /// In a traced execution, the number of earlier entries of the trace.
    pub(crate) site: usize,
}

/// The kind of a fact.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum FactKind {
    /// The value is the index of the fault.
    Injected,
    Panicked,
    /// A panic while the tasks run on after the test.
    PanickedInDrain,
    /// It follows each panic. The stack has the running functions that the code under test has called
    /// directly, of which one has raised the panic, and one may catch it.
    Unwinds,
    /// In a trace, a join after a panic. The value is the thread, or the entry that made the task.
    JoinedThread,
    JoinedTask,

    /// The actor is the one on whose behalf the failed call was made.
    CallFailed,
    ErrorFormatted,
    /// The actor's first write to `stdout` or `stderr` since it has formatted the error.
    Printed,
    ErrorDropped,
    ErrorLostInBuffer,
    /// The actor has ended with the error as its result, and had no handle.
    ErrorReturnedDetached,
    /// The error was a result that is dropped with its handle, or that of a detached blocking task.
    ErrorNeverJoined,
    /// The code under test has reached a logging macro while the error existed.
    Logged,
    /// The test has called the code under test after the end of the actor whose call failed.
    Outlived,
    /// An `accept` has followed the failed one, or a `connect` the reset.
    Retried,
    /// In a trace, a write to a connection of the test.
    Sent,
    /// In a trace, a call of `accept`.
    Accepts,
}

impl FactKind {
    pub(crate) fn is_panic(self) -> bool {
        matches!(self, FactKind::Panicked | FactKind::PanickedInDrain)
    }
}

/// The points, injected faults and facts of one execution.
pub(crate) struct FaultLog {
    pub(crate) is_paused: bool,
    /// `true` after a panic in a search with faults. Joins are logged from then on.
    pub(crate) has_panic: bool,
    /// For each kind, the number of visits of its points.
    pub(crate) n_visits: [u32; FaultKind::ALL.len()],
    pub(crate) points: ArrayVec<Reached, POINTS_MAX>,
    pub(crate) injected_faults: ArrayVec<InjectedFault, FAULTS_MAX>,
    pub(crate) facts: ArrayVec<Fact, FACTS_MAX>,
    pub(crate) cancel: CancelLog,
}

impl FaultLog {
    /// Prepares the log for the next execution.
    pub(crate) fn clear(&mut self) {
        self.is_paused = false;
        self.has_panic = false;
        self.n_visits.fill(0);
        self.points.clear();
        self.injected_faults.clear();
        self.facts.clear();
        self.cancel.clear();
    }

    /// Counts a visit of a point, and returns the fault that would be injected at it.
    pub(crate) fn visit(&mut self, point: &Point) -> Fault {
        let kind = point.kind();
        let mut fault = Fault {
            kind,
            point: point.id(),
            index: self.n_visits[kind as usize],
            ..Fault::default()
        };
        self.n_visits[kind as usize] += 1;
        match self
            .points
            .iter_mut()
            .rfind(|known| known.id == fault.point)
        {
            Some(known) => {
                fault.visit = known.n_visits;
                known.n_visits += 1;
            }
            None => self.points.push(Reached {
                id: fault.point,
                n_visits: 1,
                point: *point,
            }),
        }
        fault
    }
}
