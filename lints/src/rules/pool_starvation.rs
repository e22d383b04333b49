//! `pool-starvation`: the holder of a permit, connection or pooled thread waits for another one of
//! the same pool.

use interlock_source::{Acquisition, Body, BodyId, LockFamily, Point, PointKind, Wait as LockWait};

use crate::findings::context::Reentry;
use crate::findings::finding::{from_guard, place, place_of};
use crate::queries::pools::{Pool, jobs, pool_of};
use crate::queries::waits::{Awaited, Reached, Wait, Waits};
use crate::{Certainty, Finding, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// Code holds a semaphore permit or pooled connection and waits for another one of the same
    /// pool, itself or through a task that it joins. Or a job on a thread pool blocks until another
    /// job of that pool has run. The pools are rayon's, and tokio's blocking pool if the workspace
    /// sets `max_blocking_threads`.
    ///
    /// ## Why it matters
    /// The callers all wait for each other once they fill the pool.
    ///
    /// ## Fires
    /// ```rust,fires
    /// struct Db { slots: tokio::sync::Semaphore }
    /// impl Db {
    ///     async fn update(&self) {
    ///         let _slot = self.slots.acquire().await;
    ///                              //^^^^^^^^^ the first is taken here
    ///         let _again = self.slots.acquire().await;
    ///                               //^^^^^^^^^ waits for a second
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// struct Db { slots: tokio::sync::Semaphore }
    /// impl Db {
    ///     async fn update(&self) {
    ///         let _slot = self.slots.acquire().await;
    ///         let _again = self.slots.try_acquire();
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// The size of the pool and the number of callers are not known. A query that borrows the pool,
    /// as in sqlx's `execute(&pool)`, is not seen as a checkout.
    pub(crate) static LINT = {
        id: "pool-starvation",
        level: Level::Allow,
        summary: "the holder of a place in a pool waits for another place in it",
        subject: Subject::Anything,
    }
}

const HELP: &str = "pass on the one that is held, or release it first";

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    nested_permits(context, findings);

    let trees = context.workspace.trees();
    let waits = Waits::of(&trees);
    for wait in &waits.all {
        findings.extend(joins_under_permit(context, &waits, wait));
    }

    let is_limit = |point: &Point| matches!(&point.kind, PointKind::Call(call) if call.name == "max_blocking_threads");
    let is_limited = context
        .production_points()
        .any(|(_, point)| is_limit(point));
    for pool in [Pool::Rayon]
        .into_iter()
        .chain(is_limited.then_some(Pool::Blocking))
    {
        let jobs = jobs(context, &trees, pool);
        let reached = jobs.iter().flat_map(|job| waits.in_body(job));
        findings.extend(reached.filter_map(|reached| waits_for_job(&waits, reached, pool, &jobs)));
    }
}

/// Returns `true` if `wanted` waits for a permit of the kind that `held` has.
fn wants_another(held: &Acquisition, wanted: &Acquisition) -> bool {
    held.family == LockFamily::Semaphore
        && wanted.family == held.family
        && wanted.wait != LockWait::Never
        && !wanted.operation.contains("timeout")
}

fn message(wanted: &Acquisition) -> String {
    let class = &wanted.lock.class;
    format!(
        "a place in `{class}` is held while waiting for another: when the pool runs out, all holders wait"
    )
}

fn nested_permits(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    for reentry in context.reentries(wants_another) {
        let wanted = &reentry.effect.acquisition;
        // A loop that collects permits throttles or drains the pool on purpose.
        if wanted.span == reentry.held.acquisition.span {
            continue;
        }
        let (first, calls) = from_guard(reentry.held, &reentry.body.item, &reentry.effect.chain);
        let primary = place(reentry.effect.begins_at(), &reentry.body.item);
        let finding = Finding::new(&LINT, reentry.certainty.clone(), primary, message(wanted))
            .because(first, "the first is taken here")
            .through_held(reentry.held)
            .through(calls)
            .because(
                place(wanted.span, &reentry.effect.item),
                "waits for a second",
            );
        findings.push(
            finding
                .about([&wanted.lock.class])
                .with_help(HELP)
                .capped(reentry.level(), Reentry::DOUBT),
        );
    }
}

/// Reports a join under a permit, if the joined task needs a permit too.
fn joins_under_permit<'t>(
    context: &LintContext<'_>,
    waits: &Waits<'t>,
    wait: &Wait<'t>,
) -> Option<Finding> {
    let workspace = context.workspace;
    let (held, effect) = wait.node.held().iter().find_map(|held| {
        let first = &held.acquisition;
        let is_wanted = |wanted: &Acquisition, _| {
            wants_another(first, wanted) && workspace.may_be_one_lock(&first.lock, &wanted.lock)
        };
        let tasks = waits.joined_by(wait).into_iter();
        let mut points =
            tasks.flat_map(|task| task.body.points.iter().map(move |point| (task.body, point)));
        let effect = points
            .find_map(|(body, point)| workspace.effects_where(body, point, is_wanted).pop())?;
        Some((first, effect))
    })?;

    let certainty = Certainty::Assumed("both sides use the same pool".to_owned());
    let finding = Finding::new(&LINT, certainty, place_of(wait.node), message(held))
        .because(
            place(held.span, &wait.node.body().item),
            "the first is taken here",
        )
        .because(place_of(wait.node), "waits for the end of a task")
        .through(&effect.chain)
        .because(
            place(effect.acquisition.span, &effect.item),
            "the task waits for a second",
        );
    Some(finding.about([&held.lock.class]).with_help(HELP))
}

/// Reports a job that waits for something that only jobs of the same pool provide.
fn waits_for_job<'t>(
    waits: &Waits<'t>,
    reached: Reached<'t>,
    pool: Pool,
    jobs: &[&Body],
) -> Option<Finding> {
    let wait = &waits.all[reached.wait];
    let workspace = waits.trees.workspace();
    let is_job = |id: BodyId| id != reached.body.id && jobs.iter().any(|job| job.id == id);
    let is_in_job =
        |id: BodyId| is_job(id) || workspace.calls_of(id).any(|(caller, _)| is_job(caller.id));

    let other = if wait.awaited == Awaited::End {
        let mut tasks = waits.joined_by(wait).into_iter();
        tasks
            .find(|task| pool_of(&task.spawn.function) == Some(pool))?
            .node
    } else {
        let providers = waits.providers(wait);
        let are_jobs = providers
            .iter()
            .all(|provider| is_in_job(provider.body().id));
        *providers.first().filter(|_| are_jobs)?
    };

    let object = wait.object(waits.trees);
    let message = format!(
        "a job of a thread pool waits for {object}, which needs another thread of that pool: when all threads wait, nothing runs"
    );
    let certainty = Certainty::Assumed("both jobs run on the same pool".to_owned());
    let finding = Finding::new(&LINT, certainty, place_of(wait.node), message)
        .through(&waits.chain(reached))
        .because(place_of(wait.node), "waits here, and keeps its thread")
        .because(place_of(other), "this needs a free thread of the pool");
    Some(finding.with_help("do the inner work on the same thread, or on a thread outside the pool"))
}
