//! One step of a failing execution. `model-runner/src/protocol/step.rs` defines the kinds.

use crate::released::{self, Holder};

/// One row of a failure's step table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Step {
    /// The step's number in the execution, starting at 1.
    pub(crate) number: u64,
    /// `true` if the step is part of the model's set-up or clean-up.
    pub(crate) is_quiet: bool,
    pub(crate) task: String,
    pub(crate) place: Option<(String, u32)>,
    pub(crate) kind: StepKind,
    /// The name of the method that the task called. It may be empty.
    pub(crate) operation: String,
    /// The object as it is shown, such as `Mutex 1`. It may be empty.
    pub(crate) object_name: String,
    pub(crate) object_kind: Option<ObjectKind>,
    pub(crate) object_id: Option<usize>,
    /// The source location where the object was created.
    pub(crate) made: Option<(String, u32)>,
    /// The holders of the object as text.
    pub(crate) held_by: Option<String>,
    pub(crate) holders: Vec<Holder>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum StepKind {
    Acquire,
    #[cfg(feature = "model-overlay")]
    FailedTry,
    Wait,
    AcquireAfterWait,
    Resume,
    Cancel,
    Release,
    Notify,
    #[cfg(feature = "model-overlay")]
    Spawn,
    #[default]
    Operation,
    Clock,
    #[cfg(feature = "model-shuttle")]
    Run,
    #[cfg(feature = "model-shuttle")]
    Preempt,
    Stuck,
    #[cfg(feature = "model-overlay")]
    Unfinished,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ObjectKind {
    Lock,
    Shard,
    AsyncLock,
    Semaphore,
    Condvar,
    Channel,
    Notify,
    Task,
    Other,
}

impl Step {
    /// Returns the operation and its object, as they are shown.
    pub(crate) fn object_text(&self) -> String {
        #[cfg(feature = "model-overlay")]
        if self.kind == StepKind::Unfinished {
            return format!("behind {}", self.operation);
        }
        format!("{} {}", self.operation, self.object_name)
            .trim()
            .to_owned()
    }

    /// Returns `true` if the step is a wait that suspends a future.
    pub(crate) fn awaits(&self) -> bool {
        matches!(self.kind, StepKind::Wait | StepKind::Stuck)
            && !matches!(
                self.object_kind,
                None | Some(ObjectKind::Lock | ObjectKind::Shard | ObjectKind::Condvar)
            )
    }

    /// Returns the protocol's name for the mode in which a method of `interlock-sync` takes the step's
    /// object.
    pub(crate) fn mode_of(&self, method: &str) -> Option<&'static str> {
        match (self.object_kind?, method) {
            (ObjectKind::Lock, "read")
            | (ObjectKind::Shard, "get" | "contains_key" | "iter" | "len") => Some("read"),
            (ObjectKind::Lock | ObjectKind::Shard | ObjectKind::AsyncLock, _) => Some("write"),
            (ObjectKind::Semaphore, "acquire") => Some("permit"),
            _ => None,
        }
    }

    pub(crate) fn into_released(self) -> released::Step {
        released::Step {
            what: self.kind.text().to_owned(),
            object: self.object_text(),
            number: self.number,
            is_quiet: self.is_quiet,
            task: self.task,
            place: self.place,
            made: self.made,
            held_by: self.held_by,
            holders: self.holders,
        }
    }
}

impl StepKind {
    /// Returns the kind of a call that does not wait.
    pub(crate) fn of_call(method: &str) -> StepKind {
        match method {
            "notify_one" | "notify_all" | "notify_waiters" => StepKind::Notify,
            _ => StepKind::Operation,
        }
    }

    /// Returns the name used in the protocol.
    pub(crate) fn id(self) -> &'static str {
        match self {
            StepKind::Acquire => "acquire",
            #[cfg(feature = "model-overlay")]
            StepKind::FailedTry => "operation",
            StepKind::Wait => "wait",
            StepKind::AcquireAfterWait => "acquire-after-wait",
            StepKind::Resume => "resume",
            StepKind::Cancel => "cancel",
            StepKind::Release => "release",
            StepKind::Notify => "notify",
            #[cfg(feature = "model-overlay")]
            StepKind::Spawn => "spawn",
            StepKind::Operation => "operation",
            StepKind::Clock => "clock",
            #[cfg(feature = "model-shuttle")]
            StepKind::Run => "run",
            #[cfg(feature = "model-shuttle")]
            StepKind::Preempt => "preempt",
            StepKind::Stuck => "stuck",
            #[cfg(feature = "model-overlay")]
            StepKind::Unfinished => "unfinished",
        }
    }

    /// Returns the words that are shown. Users of [`released::Step`] have nothing else to read.
    pub(crate) fn text(self) -> &'static str {
        match self {
            StepKind::Acquire => "takes",
            #[cfg(feature = "model-overlay")]
            StepKind::FailedTry => "cannot have",
            StepKind::Wait => "waits",
            StepKind::AcquireAfterWait => "got",
            StepKind::Resume => "goes on",
            StepKind::Cancel => "leaves",
            StepKind::Release => "frees",
            StepKind::Notify => "does",
            #[cfg(feature = "model-overlay")]
            StepKind::Spawn => "spawns",
            StepKind::Operation => "does",
            StepKind::Clock => "fires",
            #[cfg(feature = "model-shuttle")]
            StepKind::Run => "runs",
            #[cfg(feature = "model-shuttle")]
            StepKind::Preempt => "interrupts",
            StepKind::Stuck => "STUCK",
            #[cfg(feature = "model-overlay")]
            StepKind::Unfinished => "STUCK",
        }
    }
}

impl ObjectKind {
    /// Returns the kind of a type of `interlock-sync`.
    pub(crate) fn of_type(name: &str) -> ObjectKind {
        match name {
            "Mutex" | "RwLock" => ObjectKind::Lock,
            "Shard" => ObjectKind::Shard,
            "AsyncMutex" => ObjectKind::AsyncLock,
            "Semaphore" => ObjectKind::Semaphore,
            "Condvar" => ObjectKind::Condvar,
            "mpsc" | "oneshot" => ObjectKind::Channel,
            "Notify" => ObjectKind::Notify,
            "task" => ObjectKind::Task,
            _ => ObjectKind::Other,
        }
    }

    /// Returns the name used in the protocol.
    pub(crate) fn id(self) -> &'static str {
        match self {
            ObjectKind::Lock => "lock",
            ObjectKind::Shard => "shard",
            ObjectKind::AsyncLock => "async-lock",
            ObjectKind::Semaphore => "semaphore",
            ObjectKind::Condvar => "condvar",
            ObjectKind::Channel => "channel",
            ObjectKind::Notify => "notify",
            ObjectKind::Task => "task",
            ObjectKind::Other => "other",
        }
    }
}
