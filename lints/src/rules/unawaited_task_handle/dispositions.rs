//! The results of using a handle, and how they combine.

use interlock_source::{Node, NodeKind};

use super::ownership::Handle;

/// A use of a variable or field, with its result.
pub(super) type Use<'t> = (Node<'t>, Disposition<'t>);

/// The way in which a handle is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    Raced,
    Aborted,
    /// The wait for an aborted task comes after the start of its replacement.
    AwaitedLate,
    Overwritten,
    Discarded,
    UnjoinedVariable,
    UnjoinedField,
    /// Each wait for a field may be given up.
    RacedField,
    /// A field is emptied only to make room for the next handle.
    LastInField,
    /// One of several handles is joined.
    Rest,
    /// Some path does not reach the join.
    Skipped,
    /// A path does not reach the join, but the task may have been joined, or be joined later.
    MaybeSkipped,
    /// The handle goes to unknown code, which may or may not join it.
    Unfollowed,
}

/// The loss of a handle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Loss<'t> {
    pub(super) cause: Cause,
    pub(super) at: Node<'t>,
    /// The node to report. `None` stands for the call from which the losing code got the handle.
    pub(super) place: Option<Node<'t>>,
}

/// The result of using a value.
#[derive(Clone, Debug, Default)]
pub(super) struct Disposition<'t> {
    /// `true` if the value's holder need not care for the handles any more.
    pub(super) is_released: bool,
    /// A call that aborts the tasks.
    pub(super) abort: Option<Node<'t>>,
    /// A wait that borrows the handle, and may be given up.
    pub(super) race: Option<Node<'t>>,
    /// A node that leaves a loop of joins, whose other handles stay with their holder.
    pub(super) exit: Option<Node<'t>>,
    /// The assignments and calls that drop handles which the holder has.
    pub(super) overwrites: Vec<Node<'t>>,
    /// The aborts that a wait follows, each with that wait.
    pub(super) awaited_aborts: Vec<(Node<'t>, Node<'t>)>,
    /// The forms in which a callee returns its argument. Each call follows them on its own.
    pub(super) returned: Vec<Handle<'t>>,
    pub(super) losses: Vec<Loss<'t>>,
}

impl Cause {
    /// Returns `true` if the source does not tell whether the handle is lost. These causes sort last.
    pub(super) fn is_undecided(self) -> bool {
        self >= Cause::MaybeSkipped
    }

    /// Returns `true` if the cause lies in the way of one value, and not in all the uses of a field.
    pub(super) fn is_about_one_owner(self) -> bool {
        (Cause::Aborted..=Cause::UnjoinedVariable).contains(&self) || self == Cause::Skipped
    }
}

impl<'t> Disposition<'t> {
    pub(super) fn released() -> Disposition<'t> {
        Disposition {
            is_released: true,
            ..Disposition::default()
        }
    }

    pub(super) fn lost(cause: Cause, at: Node<'t>) -> Disposition<'t> {
        let names_itself = matches!(
            cause,
            Cause::Raced | Cause::Aborted | Cause::AwaitedLate | Cause::Overwritten
        );
        let place = names_itself.then_some(at);
        Disposition {
            losses: vec![Loss { cause, at, place }],
            ..Disposition::released()
        }
    }

    /// Returns the disposition of a value that has both uses.
    pub(super) fn and(mut self, other: Disposition<'t>) -> Disposition<'t> {
        self.is_released |= other.is_released;
        self.abort = self.abort.or(other.abort);
        self.race = self.race.or(other.race);
        self.exit = self.exit.or(other.exit);
        self.overwrites.extend(other.overwrites);
        self.overwrites.sort_by_key(|node| node.id());
        self.overwrites.dedup();
        self.awaited_aborts.extend(other.awaited_aborts);
        self.awaited_aborts
            .sort_by_key(|(abort, wait)| (abort.id(), wait.id()));
        self.awaited_aborts.dedup();
        for result in other.returned {
            if !self.returned.contains(&result) {
                self.returned.push(result);
            }
        }
        self.losses.extend(other.losses);
        self.losses
            .sort_by_key(|loss| (loss.cause, loss.at.id(), loss.place.map(Node::id)));
        self.losses.dedup();
        self
    }

    /// Returns the disposition of a holder with these uses. If one is seen to join the handles, it does
    /// not matter that another lends them to unknown code.
    pub(super) fn of_uses(uses: &[(Node<'t>, Disposition<'t>)]) -> Disposition<'t> {
        let dispositions = uses.iter().map(|(_, disposition)| disposition);
        let mut all = dispositions
            .clone()
            .cloned()
            .fold(Disposition::default(), Disposition::and);
        if dispositions
            .clone()
            .any(|own| own.is_released && own.losses.is_empty())
        {
            let is_doubt =
                |loss: &Loss<'t>| loss.cause == Cause::Unfollowed && loss.place.is_none();
            all.losses.retain(|loss| !is_doubt(loss));
        }
        all
    }

    /// Returns the disposition of the handles when their holder ends. Unless they were released, they are
    /// lost at `holder`, or at the abort or race that should have been followed by a wait.
    pub(super) fn ended(self, cause: Cause, holder: Node<'t>) -> Disposition<'t> {
        let end = match (self.abort, self.race) {
            _ if self.is_released || !self.returned.is_empty() => Disposition::released(),
            (Some(abort), _) => Disposition::lost(Cause::Aborted, abort),
            (None, Some(race)) if cause == Cause::UnjoinedField => {
                Disposition::lost(Cause::RacedField, race)
            }
            (None, Some(race)) => Disposition::lost(Cause::Skipped, race),
            (None, None) => Disposition::lost(cause, holder),
        };
        end.and(Disposition {
            losses: self.losses,
            returned: self.returned,
            awaited_aborts: self.awaited_aborts,
            ..Disposition::default()
        })
    }

    /// Returns `true` if the use gives the handles to unknown code.
    pub(super) fn is_unfollowed(&self) -> bool {
        self.losses
            .iter()
            .any(|loss| loss.cause == Cause::Unfollowed)
    }

    /// Returns `true` if the use is a wait that may be given up.
    pub(super) fn is_raced(&self) -> bool {
        self.race.is_some()
    }

    /// Returns `true` if the use is a branch of a `select!`, whose handler runs after the join.
    pub(super) fn is_joined_in_branch(&self) -> bool {
        self.race.is_some_and(is_select)
    }

    pub(super) fn reported_at(mut self, source: Node<'t>) -> Disposition<'t> {
        for loss in &mut self.losses {
            loss.place = loss.place.or(Some(source));
        }
        self
    }
}

fn is_select(race: Node<'_>) -> bool {
    race.kind() == NodeKind::Select
}
