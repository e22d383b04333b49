//! `guard-held-over-blocking-wait`: a guard is held while its holder waits for a party that needs
//! the same lock.

use interlock_source::{
    Acquisition, Body, ChainStep, Effect, Held, LockClass, LockFamily, Node, Point, PointKind,
    Wait as LockWait, Workspace,
};

use crate::findings::context::exclusive_on_either_side;
use crate::findings::finding::{place, place_of};
use crate::queries::pools::{Pool, jobs, waits_for_rayon};
use crate::queries::routes::Routes;
use crate::queries::waits::{Awaited, Reached, Wait, Waits, points_in, serving_loop};
use crate::{Certainty, Finding, LintContext, Place, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A guard is held during a wait, and the party that would end the wait needs the same lock
    /// first. The waits are joins, receives, sends on a bounded channel, notifications, barriers,
    /// condition variables of another mutex, semaphore permits and rayon's parallel calls.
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
    /// Locks are compared by class, so two objects of one type count as one. A wait with a timeout,
    /// in a `select!` or behind a trait call is not seen.
    pub(crate) static LINT = {
        id: "guard-held-over-blocking-wait",
        level: crate::Level::Allow,
        summary: "a guard is held while waiting for a party that needs the lock",
        subject: Subject::ANY_LOCK,
    }
}

/// A guard, and the place in its body where a wait begins.
#[derive(Clone, Copy)]
struct Holder<'t> {
    workspace: &'t Workspace,
    body: &'t Body,
    held: &'t Held,
}

/// The other party's acquisition of the held lock.
struct Need {
    place: Place,
    chain: Vec<ChainStep>,
    /// The party, as the subject of a sentence.
    party: &'static str,
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let workspace = context.workspace;
    let trees = workspace.trees();
    let waits = Waits::of(&trees);

    let own = waits.all.iter().enumerate().filter_map(|(wait, own)| {
        let (body, call) = (own.node.body(), None);
        Some((Reached { wait, body, call }, own.node.point()?))
    });
    let guarded = || {
        context
            .production_points()
            .filter(|(_, point)| !point.held.is_empty())
    };
    let through = guarded().flat_map(|(body, point)| {
        waits
            .through(body, point)
            .map(move |reached| (reached, point))
    });
    for (reached, point) in own.chain(through) {
        let wait = &waits.all[reached.wait];
        for held in point
            .held
            .iter()
            .filter(|held| is_kept(held, wait, reached) && !is_after_meeting(&waits, held, reached))
        {
            let holder = Holder {
                workspace,
                body: reached.body,
                held,
            };
            if let Some(need) = need_of(&waits, wait, holder) {
                let object = wait.object(&trees);
                findings.push(finding(
                    holder,
                    &waits.chain(reached),
                    place_of(wait.node),
                    &object,
                    need,
                ));
            }
        }
    }

    under_rayon(context, findings);
    for (body, point) in guarded() {
        findings.extend(under_permit(context, body, point));
        findings.extend(under_scope(workspace, body, point));
    }
}

/// Returns `true` if the guard stays locked during the wait. A condition variable releases the guard
/// that it is given, and so may a callee that receives one.
fn is_kept(held: &Held, wait: &Wait<'_>, reached: Reached<'_>) -> bool {
    let given = wait
        .node
        .args()
        .next()
        .filter(|_| wait.awaited == Awaited::Signal);
    let is_given = given.is_some_and(|guard| match reached.call {
        None => held
            .variable
            .is_none_or(|variable| variable == guard.name()),
        Some(_) => wait.node.held().is_empty(),
    });
    held.argument.is_none() && !is_given
}

/// Returns `true` for a lock in a variable or parameter, whose users are all in sight.
fn is_local(held: &Held) -> bool {
    matches!(
        held.acquisition.lock.class,
        LockClass::Local { .. } | LockClass::Param { .. }
    )
}

/// Returns `true` if a local lock is only taken after a join or receive, by which time the other
/// party is usually done with it.
fn is_after_meeting(waits: &Waits<'_>, held: &Held, reached: Reached<'_>) -> bool {
    let is_earlier = |own: &Wait<'_>| {
        own.operation.body == reached.body.id
            && matches!(own.awaited, Awaited::End | Awaited::Message)
            && own.node.span() < held.acquisition.span
    };
    is_local(held) && waits.all.iter().any(is_earlier)
}

/// Returns the acquisition by which the party that would end the wait is blocked.
fn need_of<'t>(waits: &Waits<'t>, wait: &Wait<'t>, holder: Holder<'t>) -> Option<Need> {
    if wait.awaited == Awaited::End {
        let tasks = waits.joined_by(wait);
        return tasks
            .iter()
            .find_map(|task| holder.need_among(task.body, &task.body.points, "the task"));
    }

    let need = |provider: Node<'t>| match wait.awaited {
        _ if provider.body().id == holder.body.id => None,
        Awaited::Room => {
            let in_loop =
                |serves| holder.need_among(provider.body(), points_in(serves), "the receiver");
            serving_loop(provider)
                .and_then(in_loop)
                .or_else(|| holder.need_in_drop(provider))
        }
        _ => holder.need_before(waits, provider),
    };
    let needs: Option<Vec<Need>> = waits.providers(wait).into_iter().map(need).collect();
    needs?.into_iter().next()
}

impl<'t> Holder<'t> {
    /// Returns `true` if `wanted` waits for as long as the guard is held.
    fn blocks(self, wanted: &Acquisition) -> bool {
        let held = &self.held.acquisition;
        wanted.wait != LockWait::Never
            && held.family != LockFamily::Cell
            && held.family == wanted.family
            && exclusive_on_either_side(held, wanted)
            && self.workspace.may_be_one_lock(&held.lock, &wanted.lock)
    }

    /// Returns the first acquisition at `points` that the guard blocks.
    fn need_among(
        self,
        body: &Body,
        points: impl IntoIterator<Item = &'t Point>,
        party: &'static str,
    ) -> Option<Need> {
        let is_unlimited =
            |point: &&Point| !matches!(&point.kind, PointKind::Call(call) if call.is_bounded);
        let effects = |point| {
            self.workspace
                .effects_where(body, point, |wanted, _| self.blocks(wanted))
        };
        let is_certain = |effect: &Effect| effect.assumed.is_none();
        let effect = points
            .into_iter()
            .filter(is_unlimited)
            .flat_map(effects)
            .find(is_certain)?;
        Some(Need {
            place: place(effect.acquisition.span, &effect.item),
            chain: effect.chain,
            party,
        })
    }

    /// Returns an acquisition that the guard blocks, in the `Drop` of the type that stores the
    /// receiver. The channel only closes after that `Drop` has returned.
    fn need_in_drop(self, receive: Node<'t>) -> Option<Need> {
        let LockClass::Field { owner, .. } = receive.child(0)?.stored_in()? else {
            return None;
        };
        let functions = self.workspace.find_functions(&format!("{owner}::drop"));
        let body = self.workspace.body(*functions.first()?.bodies.first()?);
        self.need_among(body, &body.points, "the receiver's `Drop`")
    }

    /// Returns an acquisition that the guard blocks, on the way to `signal` in its function or in
    /// that function's only caller.
    fn need_before(self, waits: &Waits<'t>, signal: Node<'t>) -> Option<Need> {
        let before = |later: Node<'t>| {
            let earlier = later.ancestors().last()?.descendants();
            let earlier =
                earlier.filter(|node| node.body().id == later.body().id && node.precedes(later));
            self.need_among(
                later.body(),
                earlier.filter_map(Node::point),
                "the party that ends the wait",
            )
        };
        before(signal).or_else(|| match waits.calls_of(signal.body().id)[..] {
            [call] if call.body().id != self.body.id => before(call),
            _ => None,
        })
    }
}

/// Reports guards that are held over a parallel call of rayon, if another of rayon's jobs takes the
/// lock. A waiting worker runs such jobs itself, and blocked workers run nothing.
fn under_rayon(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let workspace = context.workspace;
    let calls: Vec<_> = context
        .production_points()
        .filter(|(_, point)| waits_for_rayon(point))
        .collect();
    let routes = Routes::to(workspace, calls.iter().map(|(body, _)| body.id), |_, _| {
        true
    });
    let trees = workspace.trees();
    let jobs = jobs(context, &trees, Pool::Rayon);

    for (body, point) in context
        .production_points()
        .filter(|(_, point)| !point.held.is_empty())
    {
        let own = waits_for_rayon(point).then(|| (place(point.span, &body.item), Vec::new()));
        let reached = routes.through(point).next().map(|event| {
            let (owner, call) = calls[event];
            (
                place(call.span, &owner.item),
                routes.chain(body, point, event),
            )
        });
        let Some((at, chain)) = own.or(reached) else {
            continue;
        };

        for held in &point.held {
            let holder = Holder {
                workspace,
                body,
                held,
            };
            // A job that the holder runs under its own guard is a re-entrant lock.
            let mut others = jobs.iter().filter(|job| {
                !is_run_under(workspace, job, held) && (job.id == body.id || !is_local(held))
            });
            let need = others
                .find_map(|job| holder.need_among(job, &job.points, "another job of the pool"));
            findings.extend(
                need.map(|need| finding(holder, &chain, at.clone(), "rayon's thread pool", need)),
            );
        }
    }
}

fn is_run_under(workspace: &Workspace, job: &Body, held: &Held) -> bool {
    let mut calls = workspace.calls_of(job.id);
    calls.any(|(_, call)| {
        call.held
            .iter()
            .any(|own| own.acquisition.span == held.acquisition.span)
    })
}

/// Reports a guard that is held around `thread::scope`, if one of the scope's threads takes the lock.
fn under_scope(workspace: &Workspace, body: &Body, point: &Point) -> Option<Finding> {
    let scope = point.certain_target().filter(|closure| closure.part > 0)?;
    let threads = workspace
        .body(scope)
        .points
        .iter()
        .filter_map(|own| match &own.kind {
            PointKind::Spawn(spawn) if spawn.function.ends_with("thread::<Scope>::spawn") => {
                spawn.body
            }
            _ => None,
        });
    threads
        .map(|thread| workspace.body(thread))
        .find_map(|thread| {
            point.held.iter().find_map(|held| {
                let holder = Holder {
                    workspace,
                    body,
                    held,
                };
                let need = holder.need_among(thread, &thread.points, "one of them")?;
                Some(finding(
                    holder,
                    &[],
                    place(point.span, &body.item),
                    "the threads of a scope",
                    need,
                ))
            })
        })
}

/// Reports a guard that is held while a permit is awaited, if a holder of such a permit takes the
/// lock.
fn under_permit(context: &LintContext<'_>, body: &Body, point: &Point) -> Option<Finding> {
    let workspace = context.workspace;
    let is_permit = |wanted: &Acquisition, _| {
        wanted.family == LockFamily::Semaphore && wanted.wait != LockWait::Never
    };
    let permit = workspace
        .effects_where(body, point, is_permit)
        .into_iter()
        .next()?;
    let class = &permit.acquisition.lock.class;
    let has_permit = |point: &Point| {
        point.held.iter().any(|held| {
            held.acquisition.family == LockFamily::Semaphore
                && held.acquisition.lock.class == *class
        })
    };

    point.held.iter().find_map(|held| {
        let holder = Holder {
            workspace,
            body,
            held,
        };
        let mut others = context
            .production_points()
            .filter(|(_, other)| has_permit(other));
        let need = others
            .find_map(|(other, at)| holder.need_among(other, [at], "the holder of a permit"))?;
        let at = place(permit.acquisition.span, &permit.item);
        Some(finding(
            holder,
            &permit.chain,
            at,
            &format!("a permit of `{class}`"),
            need,
        ))
    })
}

fn finding(
    holder: Holder<'_>,
    chain: &[ChainStep],
    wait: Place,
    object: &str,
    need: Need,
) -> Finding {
    let held = &holder.held.acquisition;
    let class = &held.lock.class;
    let primary = chain
        .first()
        .map_or(wait.clone(), |call| place(call.span, &call.item));
    let party = need.party;
    let message = format!(
        "`{class}` is held while waiting for {object}, and {party} needs it: both wait forever"
    );
    let certainty = Certainty::Assumed("both sides lock the same object".to_owned());

    Finding::new(&LINT, certainty, primary, message)
        .because(
            place(held.span, &holder.body.item),
            format!("`{class}` is locked here"),
        )
        .through_held(holder.held)
        .through(chain)
        .because(wait, format!("waits for {object}"))
        .through(&need.chain)
        .because(need.place, format!("{party} needs the lock here"))
        .about([class])
        .with_help("take what the wait needs out of the lock, and release the guard before waiting")
}
