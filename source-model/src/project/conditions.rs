//! The conditions that a deadlock must meet. Each can be disabled, to measure its effect on the
//! findings.

/// A condition that a deadlock must meet. `docs/analysis.md` explains each one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Condition {
    /// The source location at which a lock is created decides whether two locks are the same
    /// object.
    Objects,
    /// The lock is shared. No other task or thread can reach a lock that is owned by an exclusively
    /// held `self` or by a local variable.
    Exclusive,
    /// The two tasks or threads of the deadlock can run at the same time.
    Threads,
    /// The deadlock has a second party: another task or thread that waits, or is waited for.
    Opponents,
    /// The path is feasible: the arguments passed and the branches taken along it do not contradict
    /// each other.
    Paths,
    /// If the deadlock runs through a `Drop` impl, the dropped value exists and is the last owner
    /// of its shared data.
    Owners,
}

impl Condition {
    /// Every condition.
    pub const ALL: [Condition; 6] = [
        Condition::Objects,
        Condition::Exclusive,
        Condition::Threads,
        Condition::Opponents,
        Condition::Paths,
        Condition::Owners,
    ];

    /// Returns the condition's name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Condition::Objects => "objects",
            Condition::Exclusive => "exclusive",
            Condition::Threads => "threads",
            Condition::Opponents => "opponents",
            Condition::Paths => "paths",
            Condition::Owners => "owners",
        }
    }
}

/// The deadlock conditions that `--without` has disabled. The set is empty unless the user is
/// measuring their effect on the findings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ignored(pub(crate) u8);

impl Ignored {
    pub(crate) fn of(conditions: &[Condition]) -> Ignored {
        Ignored(
            conditions
                .iter()
                .fold(0, |all, condition| all | 1 << *condition as u8),
        )
    }

    pub(crate) fn has(self, condition: Condition) -> bool {
        self.0 & 1 << condition as u8 != 0
    }
}
