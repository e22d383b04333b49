//! Finds the opponent of a guard: other code that waits for the lock while the guard is held. Also
//! rates how certain it is that such code exists.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use interlock_source::internal::are_seen_together;
use interlock_source::{
    Acquisition, Body, BodyId, BodyKind, Condition, Held, LockClass, LockRef, Mode, Name, Overlap,
    Point, PointKind, Root, Span, Wait, Workspace,
};

use crate::findings::finding::{Finding, place};
use crate::findings::step::{Step, StepKind};
use crate::queries::gates::{Gated, Guarded, gate_between};
use crate::queries::holders::{ObjectOrigins, owner};
use crate::{Level, Lint, LintContext, Place};

/// An index of all acquisitions outside tests that can wait for a lock.
pub(crate) struct Opponents<'a> {
    workspace: &'a Workspace,
    waiters: OnceCell<Waiters<'a>>,
    holders: ObjectOrigins<'a>,
    /// `true` if [`Self::confirmed`] looks for evidence.
    needs_evidence: bool,
}

/// The result of searching for an opponent: another thread or task that waits for a held lock.
pub(crate) enum Opponent {
    /// No other code can wait for the lock.
    Nobody,
    /// An opponent may exist, but it is unidentified or uncertain.
    Perhaps(Option<Party>),
    /// An acquisition of the same lock class exists, but its callers suggest that it locks another
    /// object or runs at another time.
    OtherObject(Party),
    /// All code that uses the lock borrows its owner exclusively. There can be no contention unless
    /// the owner shares the lock with another object.
    ExclusiveBorrowers,
    /// No competing acquisition was found, but the guard is held in test code, and the search does
    /// not cover tests.
    InTest,
    /// A competing acquisition certainly exists. It is `None` if the search for one is switched
    /// off.
    Surely(Option<Party>),
}

/// An acquisition that competes with a held guard for the same lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Party {
    /// The location of the acquisition.
    pub(crate) place: Place,
    /// The locking method, such as `write`.
    pub(crate) operation: Name,
    /// The path of the function that spawns the task or thread of this acquisition, if any.
    pub(crate) started_in: Option<Name>,
    /// `true` if this acquisition runs in a different task or thread than the code that holds the
    /// guard.
    pub(crate) is_apart: bool,
    /// `true` if this acquisition is in async code, where waiting blocks a worker thread that other
    /// tasks need.
    pub(crate) is_task: bool,
}

#[derive(Clone)]
struct Waiter<'a> {
    body: &'a Body,
    /// The guards that the waiter holds while it waits.
    around: &'a [Held],
    /// The span of the acquisition in `body`, or of the call that leads to it.
    at: Span,
    acquisition: Arc<Acquisition>,
    item: Name,
    /// `true` if no other thread can reach the lock at this point. Computed on first use.
    has_exclusive_access: OnceCell<bool>,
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
            has_exclusive_access: OnceCell::new(),
        }
    }
}

#[derive(Default)]
struct Waiters<'a> {
    by_class: BTreeMap<LockClass, Vec<Waiter<'a>>>,
    /// Waiters by lock type and guarded type, because a lock that is passed around has several lock
    /// classes.
    by_type: BTreeMap<(Name, Name), Vec<Waiter<'a>>>,
}

impl<'a> Opponents<'a> {
    pub(crate) fn of(workspace: &'a Workspace) -> Opponents<'a> {
        Opponents {
            workspace,
            waiters: OnceCell::new(),
            holders: ObjectOrigins::of(workspace),
            needs_evidence: false,
        }
    }

    /// Like [`Self::of`], for a lint whose `deny` needs evidence unless the user has set its level.
    pub(crate) fn for_lint(context: &LintContext<'a>, lint: &Lint) -> Opponents<'a> {
        Opponents {
            needs_evidence: !context.config.levels.contains_key(lint.id),
            ..Opponents::of(context.workspace)
        }
    }

    /// Replaces a certain `opponent` by one that is seen to run at the same time as the holder, or
    /// else makes it uncertain. The other arguments are those of the search that found it.
    pub(crate) fn confirmed(
        &self,
        opponent: Opponent,
        holder: (&Body, Span, &[Held]),
        held: &Acquisition,
        blocks: impl Fn(&Body, &Acquisition) -> bool,
    ) -> Opponent {
        let party = match opponent {
            Opponent::Surely(Some(party)) if self.needs_evidence => party,
            other => return other,
        };
        let own = (holder.0.id, &held.lock.class);
        let is_seen = |body: &Body, wanted: &Acquisition| {
            blocks(body, wanted)
                && are_seen_together(self.workspace, own, (body.id, &wanted.lock.class))
        };
        match self.of_guard_among(holder, held, is_seen) {
            seen @ Opponent::Surely(_) => seen,
            _ => Opponent::Perhaps(Some(party)),
        }
    }

    /// Searches for another thread or task that waits for the lock of `held`. Only acquisitions
    /// that `blocks` accepts are considered. `holder` is the body that holds the guard, the
    /// location in that body, and all guards held there.
    pub(crate) fn of_guard(
        &self,
        holder: (&Body, Span, &[Held]),
        held: &Acquisition,
        blocks: impl Fn(&Acquisition) -> bool,
    ) -> Opponent {
        self.of_guard_among(holder, held, |_, wanted| blocks(wanted))
    }

    /// Searches for another thread or task that waits for the lock of `held`. Unlike in
    /// [`Self::of_guard`], the filter `blocks` also receives the waiting body.
    pub(crate) fn of_guard_among(
        &self,
        (body, at, around): (&Body, Span, &[Held]),
        held: &Acquisition,
        blocks: impl Fn(&Body, &Acquisition) -> bool,
    ) -> Opponent {
        if !self.workspace.is_enabled(Condition::Opponents) {
            return Opponent::Surely(None);
        }
        let own = self.workspace.exclusive(body.id, &held.lock);
        if own.as_ref().is_some_and(|borrow| borrow.is_part)
            || self.has_exclusive_access(body, &held.lock, at)
        {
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

        let mut best: Option<(Overlap, &Waiter<'_>)> = None;
        let mut is_elsewhere = false;
        for waiter in same
            .iter()
            .filter(|waiter| blocks(waiter.body, &waiter.acquisition))
        {
            let concurrency = self.meets((body, around), held, waiter);
            if concurrency == Overlap::Never {
                continue;
            }
            let (own, other) = (
                (body.id, &held.lock),
                (waiter.body.id, &waiter.acquisition.lock),
            );
            let meets = self
                .holders
                .may_share_object(own, other, all())
                .min(concurrency);
            // Prefer a waiter that is uncertain only in its timing over one that seems to use
            // another object.
            let is_apart = meets < concurrency;
            let is_better = |known: (Overlap, &Waiter<'_>)| {
                known.0 == meets
                    && is_elsewhere == is_apart
                    && self.distance(body, waiter) > self.distance(body, known.1)
            };
            if meets > best.map_or(Overlap::Never, |(known, _)| known)
                || (is_elsewhere && !is_apart)
                || best.is_some_and(is_better)
            {
                (best, is_elsewhere) = (Some((meets, waiter)), is_apart);
            }
            // Stop searching: no candidate is better than a certain waiter in another task and
            // another function.
            if meets == Overlap::Surely && self.distance(body, waiter) == (true, true) {
                break;
            }
        }

        match best {
            Some((Overlap::Surely, waiter)) => Opponent::Surely(Some(self.party(body, waiter))),
            Some((_, waiter)) if is_elsewhere || self.is_one_of_many(&held.lock.class) => {
                Opponent::OtherObject(self.party(body, waiter))
            }
            Some((_, waiter)) => Opponent::Perhaps(Some(self.party(body, waiter))),
            None => self.opponent_by_type(waiters, body, held, blocks),
        }
    }

    /// Returns `true` if any code write-locks a local or parameter that may be this lock.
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
                other.mode == Mode::Exclusive && is_alike
            })
    }

    /// Returns `true` if the type that owns the lock has many instances, so that two threads cannot
    /// be assumed to share one.
    fn is_one_of_many(&self, class: &LockClass) -> bool {
        owner(class).is_some_and(|owner| self.workspace.is_made_often(owner))
    }

    /// Decides if `waiter` can wait for the same lock object while `body` holds it.
    fn meets(
        &self,
        (body, around): (&Body, &[Held]),
        held: &Acquisition,
        waiter: &Waiter<'_>,
    ) -> Overlap {
        let (lock, wanted) = (&held.lock, &waiter.acquisition.lock);
        if !self.workspace.may_be_one_lock(lock, wanted) {
            return Overlap::Never;
        }
        if self.both_borrow_exclusively((body.id, lock), (waiter.body.id, wanted)) {
            return Overlap::Never;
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
        if gate == Some(Gated::Surely) {
            return Overlap::Never;
        }

        let concurrency = self.workspace.runs_concurrently(body.id, waiter.body.id);
        if concurrency == Overlap::Never
            || *waiter
                .has_exclusive_access
                .get_or_init(|| self.has_exclusive_access(waiter.body, wanted, waiter.at))
        {
            return Overlap::Never;
        }

        let is_shared = !self.workspace.is_pointed_to(&lock.class)
            || self.in_different_tasks(body, waiter.body)
            || (is_one_variable(lock, wanted)
                && self.workspace.are_joined(body.id, waiter.body.id))
            || (self.workspace.is_given(body.id, lock)
                && self.workspace.is_given(waiter.body.id, wanted));
        if is_shared && gate.is_none() && !is_field_of_local(wanted) {
            concurrency
        } else {
            concurrency.min(Overlap::Perhaps)
        }
    }

    /// Returns `true` if no other thread can reach `lock` while `body` is at `at`.
    fn has_exclusive_access(&self, body: &Body, lock: &LockRef, at: Span) -> bool {
        self.workspace.has_exclusive_access(lock, at)
            || self
                .workspace
                .is_during_construction(body.id, at, &lock.class)
    }

    /// Returns `true` if both bodies borrow the lock's owner exclusively, directly or as part of a
    /// larger object.
    fn both_borrow_exclusively(
        &self,
        (body, lock): (BodyId, &LockRef),
        (other, wanted): (BodyId, &LockRef),
    ) -> bool {
        let receiver = |body, lock| self.workspace.exclusive(body, lock).map(|borrow| borrow.of);
        let Some((own, other)) = receiver(body, lock).zip(receiver(other, wanted)) else {
            return false;
        };
        let is_within = || self.workspace.can_own(own, other) || self.workspace.can_own(other, own);
        (own == other && same_steps(lock, wanted))
            || (self.workspace.has_own_lock(&lock.class) && is_within())
    }

    /// Returns `true` if the two bodies run in different tasks or threads.
    fn in_different_tasks(&self, first: &Body, second: &Body) -> bool {
        let (first, second) = (
            self.workspace.started_in(first.id),
            self.workspace.started_in(second.id),
        );
        first != second
    }

    /// Ranks a waiter by two flags: it is in another task or thread, and it is in another function.
    /// A waiter with neither may just run after the holder.
    fn distance(&self, body: &Body, waiter: &Waiter<'_>) -> (bool, bool) {
        (
            self.in_different_tasks(body, waiter.body),
            waiter.body.id.function != body.id.function,
        )
    }

    /// Searches for a competing acquisition among other locks of the same type. This is the
    /// fallback if no waiter has the same lock class as `held`.
    fn opponent_by_type(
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
                && !self.both_borrow_exclusively((body.id, &held.lock), (waiter.body.id, wanted))
                && self.workspace.runs_concurrently(body.id, waiter.body.id) > Overlap::Never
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
                Opponent::ExclusiveBorrowers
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
            is_apart: self.in_different_tasks(body, waiter.body),
            is_task: matches!(
                waiter.body.kind,
                BodyKind::AsyncFunction | BodyKind::AsyncBlock
            ),
        }
    }
}

impl Opponent {
    /// Returns `true` if the search identified a specific competing acquisition.
    pub(crate) fn is_named(&self) -> bool {
        matches!(
            self,
            Opponent::Perhaps(Some(_)) | Opponent::OtherObject(_) | Opponent::Surely(Some(_))
        )
    }
}

impl Party {
    /// Describes the acquisition and its task or thread, as the subject of a message.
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
    /// Adds a step with `message` that shows `opponent`, the code that competes for the lock. If
    /// the opponent is uncertain, the level stays below `deny`. Returns `None` if no other code can
    /// wait for the lock.
    pub(crate) fn against(self, opponent: Opponent, message: &str) -> Option<Finding> {
        self.against_as(StepKind::Plain, opponent, message)
    }

    /// Like [`Finding::against`], for a step with a role.
    pub(crate) fn against_as(
        self,
        kind: StepKind,
        opponent: Opponent,
        message: &str,
    ) -> Option<Finding> {
        let (party, level, reason) = match opponent {
            Opponent::Nobody => return None,
            Opponent::ExclusiveBorrowers => (
                None,
                Level::Note,
                "all users of the lock borrow its owner exclusively",
            ),
            Opponent::InTest => (None, Level::Note, "the guard is held in a test"),
            Opponent::OtherObject(party) => (
                Some(party),
                Level::Note,
                "the other thread or task seems to lock another object",
            ),
            Opponent::Perhaps(party) => (
                party,
                Level::Warn,
                "it is not certain that other code waits meanwhile",
            ),
            Opponent::Surely(party) => (party, Level::Deny, ""),
        };
        let found = match party {
            Some(party) => {
                let message = format!("{} {message}", party.subject());
                self.raised_because(Step::new(kind, party.place, message))
            }
            None => self,
        };
        Some(found.capped(level, reason))
    }
}

impl<'a> Waiters<'a> {
    fn of(workspace: &'a Workspace) -> Waiters<'a> {
        let mut waiters = Waiters::default();
        // Functions that wait for a lock passed as a parameter. Only their callers know which lock
        // it is.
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

        // Each function is followed once, so this needs no budget.
        let mut seen = by_param.clone();
        while !by_param.is_empty() {
            by_param = waiters.add_callers(workspace, &by_param);
            by_param.retain(|body| seen.insert(*body));
        }

        // The first waiter is the one reported, so prefer code that is known to run over uncalled
        // code.
        for alike in waiters
            .by_class
            .values_mut()
            .chain(waiters.by_type.values_mut())
        {
            alike.sort_by_key(|waiter| !workspace.is_seen_to_run(waiter.body.id));
        }
        waiters
    }

    /// Records a waiter for each call to a function in `by_param`, the functions that lock a
    /// parameter. Returns the callers that pass on one of their own parameters as that lock.
    fn add_callers(
        &mut self,
        workspace: &'a Workspace,
        by_param: &BTreeSet<BodyId>,
    ) -> BTreeSet<BodyId> {
        let mut forwarders = BTreeSet::new();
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
                        forwarders.insert(body.id);
                    }
                    self.add(Waiter::of((body, point), effect.acquisition, effect.item));
                }
            }
        }
        forwarders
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

/// Returns `true` if the access paths of both locks have the same projections.
fn same_steps(first: &LockRef, second: &LockRef) -> bool {
    matches!((&first.path, &second.path), (Some(first), Some(second)) if first.projections == second.projections)
}

/// Returns `true` if both locks are reached from the same local variable.
fn is_one_variable(first: &LockRef, second: &LockRef) -> bool {
    let root = |lock: &LockRef| lock.path.as_ref().map(|path| path.root.clone());
    matches!(root(first), Some(Root::Local { .. })) && root(first) == root(second)
}

/// Returns `true` if the lock is a field of a local variable, which suggests that the function has
/// just created it.
fn is_field_of_local(lock: &LockRef) -> bool {
    matches!(lock.class, LockClass::Field { .. })
        && lock
            .path
            .as_ref()
            .is_some_and(|path| matches!(path.root, Root::Local { .. }))
}
