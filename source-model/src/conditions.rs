//! The conditions that a deadlock has to meet: each can be switched off, so that its worth is measured.

/// A condition that a deadlock has to meet. `docs/objects-and-threads.md` explains them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Condition {
    /// Locks are told apart, and recognised, by the places where they are made.
    Objects,
    /// Nobody else reaches a lock that an exclusive receiver or a variable of this function owns.
    Exclusive,
    /// Both parties run at the same time.
    Threads,
    /// Somebody else waits, or is waited for.
    Opponents,
    /// The path can be taken: values that are handed over, and branches on the way, do not contradict each other.
    Paths,
    /// What is dropped is there, and is the last owner of what it shares.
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

    /// The name on the command line.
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

/// The conditions that are switched off: none, unless somebody measures.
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
