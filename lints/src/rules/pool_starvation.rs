//! `pool-starvation`: the holder of a permit, connection or pooled thread waits for another one of
//! the same pool.

use interlock_source::internal::CallGraph;
use interlock_source::{Acquisition, Body, Effect, Held, LockFamily, Wait as LockWait};

use crate::findings::context::Reentry;
use crate::findings::finding::{Finding, from_guard, place, place_of};
use crate::queries::pools::{Pool, jobs};
use crate::queries::waits::{Awaited, Reached, Waits};
use crate::{Certainty, Level, LintContext, Place, Subject, declare_lint};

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

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let (workspace, trees) = (context.workspace, context.workspace.trees());
    for again in context.reentries(wants_another) {
        // A loop that collects permits throttles or drains the pool on purpose.
        if again.effect.acquisition.span != again.held.acquisition.span {
            let primary = place(again.effect.begins_at(), &again.body.item);
            let finding =
                second_permit(again.certainty.clone(), primary, again.held, &again.effect);
            findings.push(finding.capped(again.level(), Reentry::DOUBT));
        }
    }

    let waits = Waits::of(&trees);
    for join in waits.all.iter().filter(|wait| wait.awaited == Awaited::End) {
        findings.extend(join.node.held().iter().find_map(|held| {
            let first = &held.acquisition;
            let second = waits.blocked_by(join, join.node.body(), |wanted| {
                wants_another(first, wanted) && workspace.may_be_one_lock(&first.lock, &wanted.lock)
            })?;
            let certainty = Certainty::Assumed("the joined task uses the same pool".to_owned());
            Some(second_permit(certainty, place_of(join.node), held, &second))
        }));
    }

    let mut limits = CallGraph::of(workspace).external_calls("max_blocking_threads");
    let is_limited = limits.any(|site| !workspace.is_non_production(site.caller));
    for pool in [Pool::Rayon]
        .into_iter()
        .chain(is_limited.then_some(Pool::Blocking))
    {
        let jobs = jobs(context, &trees, pool);
        let reached = jobs.iter().flat_map(|job| waits.in_body(job));
        findings.extend(reached.filter_map(|reached| waits_for_job(&waits, reached, &jobs)));
    }
}

fn wants_another(held: &Acquisition, wanted: &Acquisition) -> bool {
    [held.family, wanted.family] == [LockFamily::Semaphore; 2]
        && wanted.wait != LockWait::Never
        && !wanted.operation.contains("timeout")
}

fn second_permit(certainty: Certainty, primary: Place, held: &Held, second: &Effect) -> Finding {
    let class = &second.acquisition.lock.class;
    let message = format!(
        "a place in `{class}` is held while waiting for another: when the pool runs out, all holders wait"
    );
    let (first, calls) = from_guard(held, &primary.item, &second.chain);
    Finding::new(&LINT, certainty, primary, message)
        .because(first, "the first is taken here")
        .through_held(held)
        .through(calls)
        .because(
            place(second.acquisition.span, &second.item),
            "waits for a second",
        )
        .about([class])
        .with_help("pass on the permit or connection that is held, or release it first")
}

/// Reports a job that waits for something that only other jobs of its pool provide.
fn waits_for_job<'t>(waits: &Waits<'t>, reached: Reached<'t>, jobs: &[&Body]) -> Option<Finding> {
    let (wait, workspace) = (&waits.all[reached.wait], waits.trees.workspace());
    let is_job =
        |body: &Body| body.id != reached.body.id && jobs.iter().any(|job| job.id == body.id);
    let providers = waits.providers(wait);
    let are_jobs = providers.iter().all(|node| {
        is_job(node.body())
            || workspace
                .calls_of(node.body().id)
                .any(|(caller, _)| is_job(caller))
    });
    let joined = waits
        .joined_by(wait)
        .into_iter()
        .find(|task| is_job(task.body));
    let other = joined
        .map(|task| task.node)
        .or(providers.first().copied().filter(|_| are_jobs))?;

    let object = wait.object(waits.trees);
    let message = format!(
        "a job of a thread pool waits for {object}, which needs another thread of that pool: when all threads wait, nothing runs"
    );
    let certainty = Certainty::Assumed("both jobs run on the same pool".to_owned());
    let mut finding = Finding::new(&LINT, certainty, place_of(wait.node), message)
        .through(&waits.chain(reached))
        .because(place_of(wait.node), "waits here, and keeps its thread")
        .because(place_of(other), "this needs a free thread of the pool");
    finding.subject = wait.subject(waits.trees);
    Some(finding.with_help("do the inner work on the same thread, or on a thread outside the pool"))
}
