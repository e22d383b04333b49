//! Opponents: who else waits for a lock while it is held, and whether that surely happens.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use interlock_source::{
    Acquisition, Beside, Body, BodyId, BodyKind, Condition, Held, LockClass, LockRef, Meeting,
    Mode, Name, Point, PointKind, Root, Span, Wait, Workspace,
};

use crate::finding::place;
use crate::gates::{Guarded, gate_between};
use crate::holders::{Holders, owner};
use crate::{Finding, Level, Place};

/// Everybody who waits for locks, outside tests.
pub(crate) struct Opponents<'a> {
    workspace: &'a Workspace,
    waiters: OnceCell<Waiters<'a>>,
    holders: Holders<'a>,
}

/// The other party of a finding.
pub(crate) enum Opponent {
    /// Nobody.
    Nobody,
    /// Somebody may, but who is not known, or not for sure.
    Perhaps(Option<Party>),
    /// Somebody who comes to another object, as far as the ways to both show, or to this one in turn.
    Elsewhere(Party),
    /// Those alone who borrow the object exclusively, one after the other, unless it gives its lock away.
    InTurn,
    /// Not asked, as the code is a test's.
    InTest,
    /// Somebody; who is not known where nobody asks.
    Surely(Option<Party>),
}

/// An acquisition that blocks or is blocked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Party {
    /// The acquisition.
    pub(crate) place: Place,
    /// The operation, as `write`.
    pub(crate) operation: Name,
    /// Path of the function that starts its task or thread, if there is one.
    pub(crate) started_in: Option<Name>,
    /// One of the two runs in a task or thread that the other is no part of.
    pub(crate) is_apart: bool,
    /// Whether it is a task that waits, on a thread that others need.
    pub(crate) is_task: bool,
}

#[derive(Clone)]
struct Waiter<'a> {
    body: &'a Body,
    /// The guards that it holds meanwhile.
    around: &'a [Held],
    /// Where the body acquires the lock, or calls what does.
    at: Span,
    acquisition: Arc<Acquisition>,
    item: Name,
    /// Whether nobody else can reach the lock there; found when somebody asks.
    is_alone: OnceCell<bool>,
}

impl<'a> Waiter<'a> {
    fn of(
        (body, point): (&'a Body, &'a Point),
        acquisition: Arc<Acquisition>,
        item: Name,
    ) -> Waiter<'a> {
        Waiter {
            body,
            around: &point.held,
            at: point.span,
            acquisition,
            item,
            is_alone: OnceCell::new(),
        }
    }
}

#[derive(Default)]
struct Waiters<'a> {
    by_class: BTreeMap<LockClass, Vec<Waiter<'a>>>,
    /// By the lock's type and what it guards: one lock has many names where it is handed around.
    by_type: BTreeMap<(Name, Name), Vec<Waiter<'a>>>,
}

impl<'a> Opponents<'a> {
    pub(crate) fn of(workspace: &'a Workspace) -> Opponents<'a> {
        Opponents {
            workspace,
            waiters: OnceCell::new(),
            holders: Holders::of(workspace),
        }
    }

    /// Who waits for a lock that `body` holds at a place, `around` it all guards that it has, among the acquisitions that
    /// `blocks` says it blocks.
    pub(crate) fn of_guard(
        &self,
        holder: (&Body, Span, &[Held]),
        held: &Acquisition,
        blocks: impl Fn(&Acquisition) -> bool,
    ) -> Opponent {
        self.of_guard_among(holder, held, |_, wanted| blocks(wanted))
    }

    /// The same, where `blocks` is also asked about the body that waits.
    pub(crate) fn of_guard_among(
        &self,
        (body, at, around): (&Body, Span, &[Held]),
        held: &Acquisition,
        blocks: impl Fn(&Body, &Acquisition) -> bool,
    ) -> Opponent {
        if !self.workspace.asks_for(Condition::Opponents) {
            return Opponent::Surely(None);
        }
        let own = self.workspace.exclusive(body.id, &held.lock);
        if own.as_ref().is_some_and(|own| own.is_part) || self.is_alone(body, &held.lock, at) {
            return Opponent::Nobody;
        }
        let waiters = self.waiters.get_or_init(|| Waiters::of(self.workspace));
        let same = waiters
            .by_class
            .get(&held.lock.class)
            .map(Vec::as_slice)
            .unwrap_or_default();
        let all = || {
            same.iter()
                .map(|waiter| (waiter.body.id, &waiter.acquisition.lock))
        };
        let mut best: Option<(Beside, &Waiter<'_>)> = None;
        let mut is_elsewhere = false;
        for waiter in same
            .iter()
            .filter(|waiter| blocks(waiter.body, &waiter.acquisition))
        {
            let beside = self.meets((body, around), held, waiter);
            if beside == Beside::Never {
                continue;
            }
            let (own, other) = (
                (body.id, &held.lock),
                (waiter.body.id, &waiter.acquisition.lock),
            );
            let meets = self.holders.meet(own, other, all()).min(beside);
            // Who is kept from it by nothing else tells more than who may not even run at that time.
            let is_apart = meets < beside;
            let tells_more = |known: (Beside, &Waiter<'_>)| {
                known.0 == meets
                    && is_elsewhere == is_apart
                    && self.distance(body, waiter) > self.distance(body, known.1)
            };
            if meets > best.map_or(Beside::Never, |(known, _)| known)
                || (is_elsewhere && !is_apart)
                || best.is_some_and(tells_more)
            {
                (best, is_elsewhere) = (Some((meets, waiter)), is_apart);
            }
            // Nothing tells more than somebody of another task, in another function.
            if meets == Beside::Surely && self.distance(body, waiter) == (true, true) {
                break;
            }
        }
        match best {
            Some((Beside::Surely, waiter)) => Opponent::Surely(Some(self.party(body, waiter))),
            Some((_, waiter)) if is_elsewhere || self.is_one_of_many(&held.lock.class) => {
                Opponent::Elsewhere(self.party(body, waiter))
            }
            Some((_, waiter)) => Opponent::Perhaps(Some(self.party(body, waiter))),
            None => self.unnamed(waiters, body, held, blocks),
        }
    }

    /// True if anybody writes a lock under its name, or one of its type that is known only as a variable.
    pub(crate) fn may_write(&self, held: &Acquisition) -> bool {
        let waiters = self.waiters.get_or_init(|| Waiters::of(self.workspace));
        waiters
            .by_class
            .values()
            .flatten()
            .map(|waiter| &waiter.acquisition)
            .any(|other| {
                let is_variable = matches!(
                    other.lock.class,
                    LockClass::Local { .. } | LockClass::Param { .. }
                );
                let is_alike = is_variable
                    && (other.lock_type, other.guarded) == (held.lock_type, held.guarded);
                other.mode == Mode::Exclusive && (other.lock.class == held.lock.class || is_alike)
            })
    }

    /// Whether the lock belongs to one of many objects: that two parties have the same one would have to be seen.
    fn is_one_of_many(&self, class: &LockClass) -> bool {
        owner(class).is_some_and(|owner| self.workspace.is_made_often(owner))
    }

    /// Whether a waiter can wait for this very lock while `body` holds it.
    fn meets(
        &self,
        (body, around): (&Body, &[Held]),
        held: &Acquisition,
        waiter: &Waiter<'_>,
    ) -> Beside {
        let (lock, wanted) = (&held.lock, &waiter.acquisition.lock);
        if !self.workspace.may_be_one_lock(lock, wanted) {
            return Beside::Never;
        }
        if self.take_turns((body.id, lock), (waiter.body.id, wanted)) {
            return Beside::Never;
        }
        let own = Guarded {
            body: body.id,
            held: around,
            locks: &[lock],
        };
        let other = Guarded {
            body: waiter.body.id,
            held: waiter.around,
            locks: &[wanted],
        };
        let gate = gate_between(self.workspace, &own, &other);
        if gate == Some(Meeting::Certain) {
            return Beside::Never;
        }
        let beside = self.workspace.runs_beside(body.id, waiter.body.id);
        if beside == Beside::Never
            || *waiter
                .is_alone
                .get_or_init(|| self.is_alone(waiter.body, wanted, waiter.at))
        {
            return Beside::Never;
        }
        let is_shared = !self.workspace.is_pointed_to(&lock.class)
            || self.is_started(body, waiter.body)
            || (is_one_variable(lock, wanted)
                && self.workspace.are_joined(body.id, waiter.body.id))
            || (self.workspace.is_given(body.id, lock)
                && self.workspace.is_given(waiter.body.id, wanted));
        if is_shared && gate.is_none() && !is_made_here(wanted) {
            beside
        } else {
            beside.min(Beside::Perhaps)
        }
    }

    /// Whether nobody else has a lock when a body is at a place.
    fn is_alone(&self, body: &Body, lock: &LockRef, at: Span) -> bool {
        self.workspace.is_alone(lock, at) || self.workspace.is_in_making(body.id, at, &lock.class)
    }

    /// Whether both borrow the object that has the lock exclusively: by itself, or with what it is a part of.
    fn take_turns(
        &self,
        (body, lock): (BodyId, &LockRef),
        (other, wanted): (BodyId, &LockRef),
    ) -> bool {
        let receiver = |body, lock| self.workspace.exclusive(body, lock).map(|own| own.of);
        let Some((own, other)) = receiver(body, lock).zip(receiver(other, wanted)) else {
            return false;
        };
        let is_within = || self.workspace.can_own(own, other) || self.workspace.can_own(other, own);
        (own == other && same_steps(lock, wanted))
            || (self.workspace.has_own_lock(&lock.class) && is_within())
    }

    /// Whether one of two bodies runs in a task or thread that the other is no part of.
    fn is_started(&self, first: &Body, second: &Body) -> bool {
        let (first, second) = (
            self.workspace.started_in(first.id),
            self.workspace.started_in(second.id),
        );
        first != second
    }

    /// The distance of a waiter: in another task or thread, and in another function. One that is in neither may only come after
    /// the holder.
    fn distance(&self, body: &Body, waiter: &Waiter<'_>) -> (bool, bool) {
        (
            self.is_started(body, waiter.body),
            waiter.body.id.function != body.id.function,
        )
    }

    /// Who waits where nobody uses the lock's own name.
    fn unnamed(
        &self,
        waiters: &Waiters<'_>,
        body: &Body,
        held: &Acquisition,
        blocks: impl Fn(&Body, &Acquisition) -> bool,
    ) -> Opponent {
        let alike = type_of(held)
            .and_then(|key| waiters.by_type.get(&key))
            .map(Vec::as_slice)
            .unwrap_or_default();
        let has_own = |class: &LockClass| self.workspace.has_own_lock(class);
        let is_beside = |waiter: &&Waiter<'_>| {
            let wanted = &waiter.acquisition.lock;
            wanted.class != held.lock.class
                && !(has_own(&held.lock.class) && has_own(&wanted.class))
                && !self.take_turns((body.id, &held.lock), (waiter.body.id, wanted))
                && self.workspace.runs_beside(body.id, waiter.body.id) > Beside::Never
        };
        let alike = alike
            .iter()
            .filter(|waiter| blocks(waiter.body, &waiter.acquisition))
            .find(is_beside);
        if alike.is_some() {
            return Opponent::Perhaps(alike.map(|waiter| self.party(body, waiter)));
        }
        let is_known = matches!(
            held.lock.class,
            LockClass::Field { .. } | LockClass::Static(_)
        ) && !self.workspace.is_pointed_to(&held.lock.class)
            && !self.workspace.is_reader(&held.lock_type);
        match is_known {
            _ if body.is_test => Opponent::InTest,
            true => Opponent::Nobody,
            false
                if has_own(&held.lock.class)
                    && self.workspace.exclusive(body.id, &held.lock).is_some() =>
            {
                Opponent::InTurn
            }
            false => Opponent::Perhaps(None),
        }
    }

    fn party(&self, body: &Body, waiter: &Waiter<'_>) -> Party {
        let started = self
            .workspace
            .started_in(waiter.body.id)
            .map(|body| self.workspace.body(body).item);
        Party {
            place: place(waiter.acquisition.span, &waiter.item),
            operation: waiter.acquisition.operation,
            started_in: started,
            is_apart: self.is_started(body, waiter.body),
            is_task: matches!(
                waiter.body.kind,
                BodyKind::AsyncFunction | BodyKind::AsyncBlock
            ),
        }
    }
}

impl Opponent {
    /// Whether it is known who it is.
    pub(crate) fn is_named(&self) -> bool {
        matches!(
            self,
            Opponent::Perhaps(Some(_)) | Opponent::Elsewhere(_) | Opponent::Surely(Some(_))
        )
    }
}

impl Party {
    /// The acquisition, with its task or thread.
    fn subject(&self) -> String {
        match &self.started_in {
            Some(item) => format!(
                "in the task or thread that `{item}` starts, `{}`",
                self.operation
            ),
            None => format!("`{}`", self.operation),
        }
    }
}

impl Finding {
    /// Names the other party, whose part in it is told by `message`. What is not certain is no error, and what nobody waits
    /// for no finding.
    pub(crate) fn against(self, opponent: Opponent, message: &str) -> Option<Finding> {
        let (party, level) = match opponent {
            Opponent::Nobody => return None,
            Opponent::InTurn | Opponent::InTest => (None, Level::Note),
            Opponent::Elsewhere(party) => (Some(party), Level::Note),
            Opponent::Perhaps(party) => (party, Level::Warn),
            Opponent::Surely(party) => (party, Level::Deny),
        };
        let found = match party {
            Some(party) => {
                let message = format!("{} {message}", party.subject());
                self.raised_because(party.place, message)
            }
            None => self,
        };
        Some(found.at_most(level))
    }
}

impl<'a> Waiters<'a> {
    fn of(workspace: &'a Workspace) -> Waiters<'a> {
        let mut waiters = Waiters::default();
        // Functions that wait for a lock which a caller hands over: it is the caller who knows which one.
        let mut by_param: BTreeSet<BodyId> = BTreeSet::new();
        for body in workspace.bodies().iter().filter(|body| !body.is_test) {
            for point in &body.points {
                if let PointKind::Acquire(acquisition) = &point.kind {
                    let is_handed = matches!(acquisition.lock.class, LockClass::Param { .. });
                    waiters.add(Waiter::of(
                        (body, point),
                        Arc::clone(acquisition),
                        body.item,
                    ));
                    if is_handed {
                        by_param.insert(body.id);
                    }
                }
            }
        }
        for _ in 0..3 {
            let found = waiters.add_callers(workspace, &by_param);
            if found.is_empty() {
                break;
            }
            by_param = found;
        }
        // Of several, the first is named: one that a program runs rather than one that nobody calls.
        for alike in waiters
            .by_class
            .values_mut()
            .chain(waiters.by_type.values_mut())
        {
            alike.sort_by_key(|waiter| !workspace.is_seen_to_run(waiter.body.id));
        }
        waiters
    }

    /// Adds what callers hand over; yields those that hand on what they were given.
    fn add_callers(
        &mut self,
        workspace: &'a Workspace,
        by_param: &BTreeSet<BodyId>,
    ) -> BTreeSet<BodyId> {
        let mut handed_on = BTreeSet::new();
        for body in workspace.bodies().iter().filter(|body| !body.is_test) {
            for point in &body.points {
                let PointKind::Call(call) = &point.kind else {
                    continue;
                };
                if !call.targets.iter().any(|target| by_param.contains(target)) {
                    continue;
                }
                for effect in workspace.effects(body, point) {
                    if matches!(effect.acquisition.lock.class, LockClass::Param { .. }) {
                        handed_on.insert(body.id);
                    }
                    self.add(Waiter::of((body, point), effect.acquisition, effect.item));
                }
            }
        }
        handed_on
    }

    fn add(&mut self, waiter: Waiter<'a>) {
        if waiter.acquisition.wait == Wait::Never {
            return;
        }
        if let Some(key) = type_of(&waiter.acquisition) {
            self.by_type.entry(key).or_default().push(waiter.clone());
        }
        self.by_class
            .entry(waiter.acquisition.lock.class.clone())
            .or_default()
            .push(waiter);
    }
}

fn type_of(acquisition: &Acquisition) -> Option<(Name, Name)> {
    Some((acquisition.lock_type, acquisition.guarded?))
}

/// Whether two locks are reached by the same steps.
fn same_steps(first: &LockRef, second: &LockRef) -> bool {
    matches!((&first.path, &second.path), (Some(first), Some(second)) if first.projections == second.projections)
}

/// Whether both locks are reached from one variable.
fn is_one_variable(first: &LockRef, second: &LockRef) -> bool {
    let root = |lock: &LockRef| lock.path.as_ref().map(|path| path.root.clone());
    matches!(root(first), Some(Root::Local { .. })) && root(first) == root(second)
}

/// Whether the lock is a part of what a function has just built.
fn is_made_here(lock: &LockRef) -> bool {
    matches!(lock.class, LockClass::Field { .. })
        && lock
            .path
            .as_ref()
            .is_some_and(|path| matches!(path.root, Root::Local { .. }))
}
