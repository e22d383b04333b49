//! One step of a failing execution.
//!
//! The texts `what`, `object`, `object_name` and `held_by` are only shown. Every decision reads the
//! other fields, so a writer may reword them.

use interlock_waits::internal::Mode;
use serde::{Deserialize, Deserializer};

/// The protocol's name for each mode.
const MODES: [(Mode, &str); 7] = [
    (Mode::Write, "write"),
    (Mode::Read, "read"),
    (Mode::RecursiveRead, "recursive-read"),
    (Mode::Upgradable, "upgradable"),
    (Mode::Upgrade, "upgrade"),
    (Mode::Reentrant, "reentrant"),
    (Mode::Permit, "permit"),
];

/// A step of a failing execution.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct FailureStep {
    /// The step's number, starting at 1.
    pub step: u64,
    /// The task or thread.
    pub task: String,
    /// The source file of the step, if known.
    pub file: Option<String>,
    /// The line in `file`.
    pub line: Option<u32>,
    /// The column, or 0.
    pub column: u32,
    /// The action that the task performed or waits to perform.
    pub what: String,
    /// The operation and its object, such as `lock Mutex 1`.
    pub object: String,
    /// The source location where the object was created, if known.
    pub made: Option<MadeAt>,
    /// The holders of the object, as text.
    pub held_by: Option<String>,
    /// The holders of the object, as structured data.
    pub holders: Vec<HolderAt>,
    /// `true` if the step is part of the model's set-up or clean-up, where tasks run in one fixed
    /// order.
    pub quiet: bool,
    /// The lock class (the declaration that created the lock), if known.
    pub class: Option<String>,
    /// The kind of the action.
    pub kind: StepKind,
    /// The name of the method that the task called, such as `lock`. It may be empty.
    pub operation: String,
    /// The name of the object alone, such as `Mutex 1`. It may be empty.
    pub object_name: String,
    /// The kind of the object.
    pub object_kind: Option<ObjectKind>,
    /// A number that tells the object from the others of its kind.
    pub object_id: Option<u64>,
    /// The access that an operation on a lock asks for.
    #[serde(deserialize_with = "read_mode")]
    pub mode: Option<Mode>,
    /// `true` if the wait suspends a future, and leaves its thread to other tasks.
    pub awaits: bool,
    /// The name of the task for whose end this one waits.
    pub joins: Option<String>,
}

/// The kind of a step.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub enum StepKind {
    /// The task gets a guard or permit at once.
    Acquire,
    /// The task begins to wait.
    Wait,
    /// The task gets the guard or permit for which it has waited.
    AcquireAfterWait,
    /// The task is woken, and holds nothing new.
    Resume,
    /// The task drops the future of its wait.
    Cancel,
    /// The task's wait times out.
    Timeout,
    /// The task drops a guard or permit.
    Release,
    /// The task notifies a condition variable or a `Notify`.
    Notify,
    /// The task starts another.
    Spawn,
    /// The task does something else that needs no wait.
    Operation,
    /// The task panics.
    Panic,
    /// A fault is injected.
    Fault,
    /// Time advances, or a timer fires.
    Clock,
    /// The task runs, and its operations are unknown.
    Run,
    /// The same, after a switch away from a task that could have gone on.
    Preempt,
    /// A passing schedule takes this step here, and the failing one does not.
    Overtaken,
    /// The steps above repeat.
    Repeat,
    /// Steps were not recorded here.
    Gap,
    /// The task still waits when the execution ends.
    Stuck,
    /// The last known step of a task that has not ended, and may not be waiting.
    Unfinished,
    /// A writer has given only text. The readers of lines and shards replace this kind.
    #[default]
    Unstated,
    /// Any other kind, such as one of a later version.
    #[serde(other)]
    Other,
}

/// The kind of a step's object.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "kebab-case")]
pub enum ObjectKind {
    /// A mutex or reader-writer lock that blocks the thread.
    Lock,
    /// A shard of a concurrent map.
    Shard,
    /// The initialisation of a `Once`, `OnceLock` or `LazyLock`.
    Once,
    /// A mutex or reader-writer lock that is awaited.
    AsyncLock,
    /// A semaphore.
    Semaphore,
    /// A condition variable.
    Condvar,
    /// A channel.
    Channel,
    /// A `Notify`.
    Notify,
    /// A task or thread that is joined.
    Task,
    /// An atomic.
    Atomic,
    /// A file.
    File,
    /// Any other kind, such as one of a later version.
    #[serde(other)]
    Other,
}

/// The identity of an object within one execution.
pub(crate) type ObjectKey = (Option<ObjectKind>, Option<u64>);

/// A task that holds an object, with the location of the acquisition.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(default)]
pub struct HolderAt {
    /// The name of the task.
    pub task: String,
    /// The operation that acquired the object.
    pub operation: String,
    /// The source file of the acquisition.
    pub file: String,
    /// The line of the acquisition.
    pub line: u32,
    /// The mode of the guard.
    #[serde(deserialize_with = "read_mode")]
    pub mode: Option<Mode>,
}

/// The source location where an object was created.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct MadeAt {
    /// The source file.
    pub file: String,
    /// The line in `file`.
    pub line: u32,
}

impl FailureStep {
    /// Returns `true` if the step shows where a task is when the execution ends without it.
    #[must_use]
    pub fn is_stuck(&self) -> bool {
        matches!(self.kind, StepKind::Stuck | StepKind::Unfinished)
    }

    pub(crate) fn object_key(&self) -> ObjectKey {
        (self.object_kind, self.object_id)
    }

    pub(crate) fn is_on_lock(&self) -> bool {
        self.is_on_blocking_lock() || self.object_kind == Some(ObjectKind::AsyncLock)
    }

    pub(crate) fn is_on_blocking_lock(&self) -> bool {
        matches!(
            self.object_kind,
            Some(ObjectKind::Lock | ObjectKind::Shard | ObjectKind::Once)
        )
    }

    /// Returns `true` if `holder` acquired its object in this step.
    pub(crate) fn is_acquisition_by(&self, holder: &HolderAt) -> bool {
        matches!(self.kind, StepKind::Acquire | StepKind::AcquireAfterWait)
            && self.task == holder.task
            && self.operation == holder.operation
            && self.file.as_ref() == Some(&holder.file)
            && self.line == Some(holder.line)
    }
}

impl StepKind {
    /// Returns the name used in JSON lines.
    #[must_use]
    pub fn id(self) -> &'static str {
        match self {
            StepKind::Acquire => "acquire",
            StepKind::Wait => "wait",
            StepKind::AcquireAfterWait => "acquire-after-wait",
            StepKind::Resume => "resume",
            StepKind::Cancel => "cancel",
            StepKind::Timeout => "timeout",
            StepKind::Release => "release",
            StepKind::Notify => "notify",
            StepKind::Spawn => "spawn",
            StepKind::Operation => "operation",
            StepKind::Panic => "panic",
            StepKind::Fault => "fault",
            StepKind::Clock => "clock",
            StepKind::Run => "run",
            StepKind::Preempt => "preempt",
            StepKind::Overtaken => "overtaken",
            StepKind::Repeat => "repeat",
            StepKind::Gap => "gap",
            StepKind::Stuck => "stuck",
            StepKind::Unfinished => "unfinished",
            StepKind::Unstated => "unstated",
            StepKind::Other => "other",
        }
    }
}

impl ObjectKind {
    /// Returns the name used in JSON lines.
    #[must_use]
    pub fn id(self) -> &'static str {
        match self {
            ObjectKind::Lock => "lock",
            ObjectKind::Shard => "shard",
            ObjectKind::Once => "once",
            ObjectKind::AsyncLock => "async-lock",
            ObjectKind::Semaphore => "semaphore",
            ObjectKind::Condvar => "condvar",
            ObjectKind::Channel => "channel",
            ObjectKind::Notify => "notify",
            ObjectKind::Task => "task",
            ObjectKind::Atomic => "atomic",
            ObjectKind::File => "file",
            ObjectKind::Other => "other",
        }
    }
}

/// Returns the protocol's name for a mode.
#[must_use]
pub fn mode_name(mode: Mode) -> Option<&'static str> {
    MODES
        .iter()
        .find(|(known, _)| *known == mode)
        .map(|(_, name)| *name)
}

/// Reads a mode. One of a later version is no error, or the whole failure would be lost.
pub(super) fn read_mode<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Mode>, D::Error> {
    let name = Option::<String>::deserialize(deserializer)?;
    let row = MODES
        .iter()
        .find(|(_, known)| Some(*known) == name.as_deref());
    Ok(row.map(|(mode, _)| *mode))
}
