//! The conditions that a deadlock must meet. Each can be disabled, to measure its effect on the
//! findings.

/// A condition that a deadlock must meet. `docs/objects-and-threads.md` explains each one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Condition {
    /// Locks are distinguished and identified by the source locations at which they are created.
    Objects,
    /// No other task or thread can reach a lock owned by an exclusive receiver or by a local
    /// variable of the function.
    Exclusive,
    /// Both parties run at the same time.
    Threads,
    /// Another task or thread exists that waits, or is waited for.
    Opponents,
    /// The path is feasible: the arguments passed and the branches taken along it do not contradict
    /// each other.
    Paths,
    /// The dropped value exists, and is the last owner of the data it shares.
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

/// The set of disabled conditions. It is empty except when their effect is being measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ignored(u8);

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
