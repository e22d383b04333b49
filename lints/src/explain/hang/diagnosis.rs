//! The explanation of a dump, as data.

use interlock_source::{BodyKind, LockClass, Mode, Span};

use super::blocking::HangState;
use super::deloxide::DetectedCycle;
use super::dump::DumpFormat;
use crate::Place;
use crate::findings::finding::Finding;

/// The explanation of a dump.
#[derive(Clone, Debug)]
pub struct Hang {
    /// The conclusion.
    pub verdict: HangVerdict,
    /// The formats that were read.
    pub formats: Vec<DumpFormat>,
    /// The threads and tasks: those in cycles first, then those that wait for or hold locks.
    pub parties: Vec<HangParty>,
    /// The cycles of parties that wait for each other.
    pub cycles: Vec<HangCycle>,
    /// The cycles that deloxide reports.
    pub detected: Vec<DetectedCycle>,
    /// The findings that the stacks show.
    pub findings: Vec<Finding>,
    /// The findings that could explain a dump which shows no finding and no cycle.
    pub suspects: Vec<Finding>,
    /// The pairs of a held and a wanted lock.
    pub edges: Vec<HangEdge>,
    /// The things that the dump lacks.
    pub gaps: Vec<DumpGap>,
}

/// The conclusion from a dump.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HangVerdict {
    /// A cycle of waits is certain, or a detector reports one.
    Deadlock,
    /// A cycle of waits rests on an uncertain step.
    ProbableDeadlock,
    /// A wait for a lock is named, or a finding is at the place of another wait, but there is no
    /// cycle.
    Blocked,
    /// The dump does not show why the process hangs.
    Unexplained,
}

/// The strength of the evidence that a party waits for a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HangConfidence {
    /// The frames and the source agree on one acquisition.
    Certain,
    /// One lock fits best.
    Probable,
    /// Several locks fit equally well.
    Possible,
}

/// Threads or tasks that wait in the same way at the same place.
#[derive(Clone, Debug)]
pub struct HangParty {
    /// `true` for tasks, `false` for threads.
    pub is_task: bool,
    /// The numbers that the dump gives them, or their positions in it.
    pub ids: Vec<String>,
    /// The name that all of the threads have.
    pub name: Option<String>,
    /// The thing that they wait for.
    pub state: HangState,
    /// The function outside the analysed code that takes the lock.
    pub inside: Option<String>,
    /// The frames in the workspace, innermost first.
    pub frames: Vec<HangFrame>,
    /// The lock that they wait for, if the source has one that fits.
    pub wait: Option<HangWait>,
    /// The guards that they hold.
    pub holds: Vec<HangGuard>,
}

/// A frame in the workspace.
#[derive(Clone, Debug)]
pub struct HangFrame {
    /// The path of the function.
    pub item: String,
    /// The kind of the body, which is the function's own or one inside it.
    pub kind: BodyKind,
    /// The frame's line, or the start of the function.
    pub span: Span,
    /// `true` if `span` is the frame's line.
    pub has_line: bool,
}

/// A lock, and a place that acquires it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HangLock {
    /// The lock's declaration.
    pub class: LockClass,
    /// The expression that reaches the lock, if the class stands for unrelated locks.
    pub expression: Option<String>,
    /// The lock's type, such as `std::sync::Mutex`.
    pub lock_type: String,
    /// Shared or exclusive access.
    pub mode: Mode,
    /// `true` if the lock is a semaphore, of which the acquisition takes permits.
    pub is_permit: bool,
    /// The acquisition.
    pub place: Place,
}

/// A party's wait for a lock.
#[derive(Clone, Debug)]
pub struct HangWait {
    /// The lock that fits best.
    pub lock: HangLock,
    /// The strength of the evidence for `lock`.
    pub confidence: HangConfidence,
    /// The reasons why it is not certain.
    pub doubts: Vec<String>,
    /// `true` if the wait has a time limit, is one of several of a task, or is for one of several
    /// permits.
    pub can_end: bool,
    /// The other locks that fit.
    pub alternatives: Vec<HangLock>,
    /// The parties that may keep the lock from this one.
    pub blockers: Vec<HangBlocker>,
    /// The awaits at which a task holds the lock, if no stack does.
    pub suspended: Vec<HangSuspension>,
}

/// A guard that a party holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HangGuard {
    /// The lock, and the place since which it is held.
    pub lock: HangLock,
    /// `true` if the guard is held on every path to the frame's line.
    pub is_certain: bool,
}

/// A party that keeps a lock from another.
#[derive(Clone, Debug)]
pub struct HangBlocker {
    /// The position in [`Hang::parties`].
    pub party: usize,
    /// The way in which it blocks.
    pub kind: BlockerKind,
    /// Its acquisition.
    pub lock: HangLock,
    /// `true` if it certainly has the guard, and the dump has no other candidate.
    pub is_certain: bool,
}

/// The way in which a party blocks another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockerKind {
    /// Another thread or task holds the lock.
    Holder,
    /// The waiting thread or task holds the lock itself.
    Itself,
    /// A writer waits for the lock, and new readers queue behind it.
    QueuedWriter,
}

/// An await at which a guard is held.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HangSuspension {
    /// The acquisition.
    pub since: Place,
    /// The first await under the guard.
    pub awaits: Span,
}

/// Parties of which each is blocked by the next, and the last by the first.
#[derive(Clone, Debug)]
pub struct HangCycle {
    /// The positions in [`Hang::parties`].
    pub parties: Vec<usize>,
    /// `true` if every wait and every blocker is certain, and no wait can end in another way.
    pub is_certain: bool,
}

/// A lock that a party holds, and the one that it waits for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HangEdge {
    /// The held lock.
    pub from: LockClass,
    /// The wanted lock.
    pub to: LockClass,
    /// `true` if the lock graph has this edge.
    pub is_in_graph: bool,
}

/// A thing that a dump lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DumpGap {
    /// A stable name, such as `no-lines`.
    pub kind: &'static str,
    /// The lack, as a lower-case fragment.
    pub message: String,
    /// The remedy, as a lower-case fragment.
    pub help: &'static str,
}
