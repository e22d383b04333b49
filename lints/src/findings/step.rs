//! The steps that explain a finding.

use crate::Place;

/// One step in the explanation of a finding.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Step {
    /// The source location of the step.
    pub place: Place,
    /// A lower-case fragment that can stand alone. Reports show [`Step::message`].
    pub description: String,
    /// The step's role in the finding.
    pub kind: StepKind,
    /// The evidence of a recorded run, if one supports the finding.
    pub observation: Option<Observation>,
}

/// The role of a step. Merging, baselines, witnesses and reports go by it, and never by the wording.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum StepKind {
    /// A step with none of the roles below.
    Plain,
    /// A call of the function with this path, on the way to a later step.
    Call(String),
    /// A thread of a cycle holds this lock.
    Hold(String),
    /// The wait that follows a `Hold`, and is the last step of its thread. A join has no lock.
    WaitWhileHolding(Option<String>),
    /// The wait of a thread of a cycle that holds none of its locks.
    Wait(Option<String>),
    /// A writer waits for this lock, and a reader of the cycle queues behind it.
    QueuedWriter(String),
    /// A waiter on a thread that the lock's holder does not need.
    DelayedWaiter,
    /// A future blocks the task that also polls its siblings.
    BlockedTask,
    /// The spawn of a task that listens too late.
    ListenerSpawn,
    /// A notification that is not stored for later listeners.
    Notification,
    /// The write of a value that was computed from an outdated read.
    LostUpdate,
    /// An acquisition in the definition of the macro that the previous step invokes.
    InMacro,
    /// The primary location, where no other step shows it.
    Primary,
    /// An additional location with the same cause, which is no part of the explanation.
    Further,
    /// An additional location of a `deny` finding, which alone would get a lower level.
    FurtherBelowDeny,
    /// An additional location that holds this lock of a cycle.
    FurtherHold(String),
}

/// The evidence that a recorded run has for a step.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Observation {
    /// The step ran in this test, as the finding describes it.
    RanIn(String),
    /// The step ran, but not together with the others.
    RanApart,
    /// Only the source shows the step.
    NotRun,
}

impl Step {
    /// Creates a step that no run has observed.
    #[must_use]
    pub fn new(kind: StepKind, place: Place, description: impl Into<String>) -> Step {
        Step {
            place,
            description: description.into(),
            kind,
            observation: None,
        }
    }

    /// Returns the step's text, for a list that has the earlier steps too.
    #[must_use]
    pub fn message(&self) -> String {
        let text = format!("{}{}", self.conjunction(), self.description);
        match &self.observation {
            None => text,
            Some(Observation::RanIn(test)) => format!("{text} (ran in `{test}`)"),
            Some(Observation::RanApart) => format!("{text} (ran at another time)"),
            Some(Observation::NotRun) => format!("{text} (from the source)"),
        }
    }

    /// Returns `true` if the step is an additional location with the same cause, rather than part
    /// of the explanation.
    #[must_use]
    pub fn is_further(&self) -> bool {
        matches!(
            self.kind,
            StepKind::Further | StepKind::FurtherBelowDeny | StepKind::FurtherHold(_)
        )
    }

    /// Returns `true` if the step is a call in a call chain.
    #[must_use]
    pub fn calls(&self) -> bool {
        matches!(self.kind, StepKind::Call(_))
    }

    /// Returns `true` if the step waits for the lock of a cycle that `holder` holds.
    #[must_use]
    pub fn waits_for(&self, holder: &Step) -> bool {
        match &self.kind {
            StepKind::WaitWhileHolding(Some(wanted))
            | StepKind::Wait(Some(wanted))
            | StepKind::QueuedWriter(wanted) => {
                matches!(&holder.kind, StepKind::Hold(held) if held == wanted)
            }
            _ => false,
        }
    }

    pub(crate) fn item(&self) -> &str {
        &self.place.item
    }

    pub(crate) fn holds(&self) -> bool {
        matches!(self.kind, StepKind::Hold(_))
    }

    pub(crate) fn ends_thread(&self) -> bool {
        matches!(self.kind, StepKind::WaitWhileHolding(_))
    }

    pub(crate) fn queues_readers(&self) -> bool {
        matches!(self.kind, StepKind::QueuedWriter(_))
    }

    pub(crate) fn only_marks_primary(&self) -> bool {
        self.kind == StepKind::Primary
    }

    pub(crate) fn is_further_holder(&self) -> bool {
        matches!(self.kind, StepKind::FurtherHold(_))
    }

    pub(crate) fn also_holds(&self, lock: &str) -> bool {
        matches!(&self.kind, StepKind::FurtherHold(held) if held == lock)
    }

    pub(crate) fn is_in_macro(&self) -> bool {
        self.kind == StepKind::InMacro
    }

    /// Marks the step as an additional location, for use in another finding with the same cause.
    pub(crate) fn further(mut self) -> Step {
        if !self.is_further() {
            self.description = format!("also: {}{}", self.conjunction(), self.description);
            self.kind = StepKind::Further;
        }
        self
    }

    /// Like [`Self::further`], for a step of a weaker finding that is merged into a `deny` one.
    pub(crate) fn further_below_deny(self) -> Step {
        let mut step = self.further();
        step.description.push_str(" (not `deny` on its own)");
        // Merging and baselines still need the lock of a further holder.
        if step.kind == StepKind::Further {
            step.kind = StepKind::FurtherBelowDeny;
        }
        step
    }

    /// Returns the words that join a wait to the step of its thread's guard.
    fn conjunction(&self) -> &'static str {
        if self.ends_thread() { ".. and " } else { "" }
    }
}
