//! `guard-held-over-blocking-wait`: a guard is held while its holder waits for a party that needs
//! the same lock.

use interlock_source::{
    Acquisition, Effect, Held, LockClass, LockFamily, Wait as LockWait, Workspace,
};

use crate::findings::context::exclusive_on_either_side;
use crate::findings::finding::{Finding, place, place_of};
use crate::queries::pools::{Pool, jobs, scoped_threads, waits_for_rayon};
use crate::queries::routes::{GuardedEvent, under_guards};
use crate::queries::waits::{Awaited, Wait, Waits, first_effect, is_waited_out};
use crate::{Certainty, LintContext, Place, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A guard is held during a wait, and the party that would end the wait needs the same lock
    /// first. The waits are joins, receives, sends on a bounded channel, notifications, barriers,
    /// condition variables of another mutex, cells, scopes of threads and rayon's parallel calls.
    ///
    /// ## Why it matters
    /// Each side waits for the other. A bounded channel hides the bug until it is full.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::sync::{Arc, Mutex};
    /// fn run(total: Arc<Mutex<u32>>) {
    ///     let own = total.clone();
    ///     let worker = std::thread::spawn(move || *own.lock().unwrap() += 1);
    ///                                                //^^^^^^ the task needs the lock here
    ///     let guard = total.lock().unwrap();
    ///                     //^^^^^^ `example::run::total` is locked here
    ///     worker.join().unwrap();
    ///          //^^^^^^ waits for the end of a task
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use std::sync::{Arc, Mutex};
    /// fn run(total: Arc<Mutex<u32>>) {
    ///     let own = total.clone();
    ///     let worker = std::thread::spawn(move || *own.lock().unwrap() += 1);
    ///     worker.join().unwrap();
    ///     let guard = total.lock().unwrap();
    /// }
    /// ```
    ///
    /// ## Limits
    /// Locks are compared by class, so two objects of one type count as one. A wait for a permit,
    /// with a timeout, in a `select!` or behind a trait call is not seen.
    pub(crate) static LINT = {
        id: "guard-held-over-blocking-wait",
        level: crate::Level::Allow,
        summary: "a guard is held while waiting for a party that needs the lock",
        subject: Subject::ANY_LOCK,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let (workspace, trees) = (context.workspace, context.workspace.trees());
    let waits = Waits::of(&trees);
    let events = Vec::from_iter(
        waits
            .all
            .iter()
            .map(|wait| (wait.node.body(), wait.node.point())),
    );
    for site in under_guards(context, &events, is_waited_out) {
        let wait = &waits.all[site.event];
        let party = match wait.awaited {
            Awaited::End => "the task",
            Awaited::Room => "the receiver",
            _ => "the party that ends the wait",
        };
        if !is_released(&site, wait) && !follows_rendezvous(&waits, &site) {
            let need = waits.blocked_by(wait, site.body, |wanted| needs(workspace, &site, wanted));
            findings.extend(need.map(|need| {
                finding(
                    &site,
                    place_of(wait.node),
                    &wait.object(&trees),
                    party,
                    &need,
                )
            }));
        }
    }

    // These calls wait for jobs without a handle. A waiting worker of rayon runs any other job.
    let pooled = jobs(context, &trees, Pool::Rayon);
    let forks = context.production_points().filter(|(body, point)| {
        waits_for_rayon(point) || !scoped_threads(workspace, body, point).is_empty()
    });
    let forks = Vec::from_iter(forks.map(|(body, point)| (body, Some(point))));
    for site in under_guards(context, &forks, |_| true) {
        let (body, Some(fork)) = forks[site.event] else {
            continue;
        };
        let (object, party, others) = if waits_for_rayon(fork) {
            // A job that runs under this very guard is left to `reentrant-lock`.
            let others = pooled.iter().copied().filter(|job| {
                (job.id == site.body.id || !is_local(site.held))
                    && workspace
                        .calls_of(job.id)
                        .all(|(_, call)| !call.held.contains(site.held))
            });
            (
                "rayon's thread pool",
                "another job of the pool",
                others.collect(),
            )
        } else {
            (
                "the threads of a scope",
                "one of them",
                scoped_threads(workspace, body, fork),
            )
        };
        let need = others.into_iter().find_map(|job| {
            first_effect(workspace, job, &job.points, |wanted| {
                needs(workspace, &site, wanted)
            })
        });
        findings.extend(
            need.map(|need| finding(&site, place(fork.span, &body.item), object, party, &need)),
        );
    }
}

fn needs(workspace: &Workspace, site: &GuardedEvent<'_>, wanted: &Acquisition) -> bool {
    let held = &site.held.acquisition;
    held.family == wanted.family
        && held.family != LockFamily::Cell
        && wanted.wait != LockWait::Never
        && exclusive_on_either_side(held, wanted)
        && workspace.may_be_one_lock(&held.lock, &wanted.lock)
}

/// Returns `true` if the guard is the one that a condition variable is given.
fn is_released(site: &GuardedEvent<'_>, wait: &Wait<'_>) -> bool {
    let given = wait
        .node
        .args()
        .next()
        .filter(|_| wait.awaited == Awaited::Signal);
    given.is_some_and(|guard| match site.calls[..] {
        [] => site
            .held
            .variable
            .is_none_or(|variable| variable == guard.name()),
        _ => wait.node.held().is_empty(),
    })
}

/// Returns `true` if a local lock is only taken after a join or receive, by which time the other
/// party is usually done with it.
fn follows_rendezvous(waits: &Waits<'_>, site: &GuardedEvent<'_>) -> bool {
    is_local(site.held)
        && waits.all.iter().any(|earlier| {
            earlier.operation.body == site.body.id
                && matches!(earlier.awaited, Awaited::End | Awaited::Message)
                && earlier.node.span() < site.held.acquisition.span
        })
}

fn is_local(held: &Held) -> bool {
    matches!(
        held.acquisition.lock.class,
        LockClass::Local { .. } | LockClass::Param { .. }
    )
}

fn finding(
    site: &GuardedEvent<'_>,
    wait: Place,
    object: &str,
    party: &str,
    need: &Effect,
) -> Finding {
    let held = &site.held.acquisition;
    let class = &held.lock.class;
    let primary = site
        .chain
        .first()
        .map_or(wait.clone(), |call| place(call.span, &call.item));
    let message = format!(
        "`{class}` is held while waiting for {object}, and {party} needs it: both wait forever"
    );
    let certainty = Certainty::Assumed("both sides lock the same object".to_owned());
    Finding::new(&LINT, certainty, primary, message)
        .because(
            place(held.span, &site.body.item),
            format!("`{class}` is locked here"),
        )
        .through_held(site.held)
        .through(&site.chain)
        .because(wait, format!("waits for {object}"))
        .through(&need.chain)
        .because(
            place(need.acquisition.span, &need.item),
            format!("{party} needs the lock here"),
        )
        .about([class])
        .with_help("take what the wait needs out of the lock, and release the guard before waiting")
}
