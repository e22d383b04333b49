//! `dashmap-mutation-in-iteration`: a concurrent map is changed while it is iterated.

use interlock_source::{Acquisition, Extent, LockFamily, Mode, Wait};

use crate::findings::context::Reentry;
use crate::findings::finding::{Finding, place};
use crate::{Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A `DashMap` is changed (`insert`, `remove`, `entry`, `get_mut`, `retain`, `clear`, ..) while
    /// its iterator or a yielded item is alive, directly or through calls.
    ///
    /// ## Why it matters
    /// A `DashMap` iterator read-locks its current shard, so the thread deadlocks if the changed
    /// key is in that shard.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use dashmap::DashMap;
    /// fn sweep(beats: &DashMap<String, u64>, now: u64) {
    ///     for beat in beats.iter() {
    ///                     //^^^^^^ iterated here
    ///         if *beat.value() < now {
    ///             beats.remove(beat.key());
    ///                 //^^^^^^^^^^^^^^^^^^ `remove` on `example::sweep::beats` while it is iterated
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use dashmap::DashMap;
    /// fn sweep(beats: &DashMap<String, u64>, now: u64) {
    ///     let late: Vec<String> = beats.iter().filter(|b| *b.value() < now).map(|b| b.key().clone()).collect();
    ///     for key in late {
    ///         beats.remove(&key);
    ///     }
    ///     beats.retain(|_, at| *at >= now);
    /// }
    /// ```
    ///
    /// ## Limits
    /// Maps reached by different expressions count as different maps. See `dashmap-guard-reentry`
    /// for other uses while a reference is held.
    pub(crate) static LINT = {
        id: "dashmap-mutation-in-iteration",
        level: Level::Deny,
        summary: "a concurrent map is changed while it is iterated",
        subject: Subject::MAPS,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    findings.extend(context.reentries(mutates).iter().map(finding));
}

/// Returns `true` if `wanted` changes a map that `held` is iterating over.
pub(crate) fn mutates(held: &Acquisition, wanted: &Acquisition) -> bool {
    held.family == LockFamily::Map
        && held.extent == Extent::Iteration
        && wanted.mode == Mode::Exclusive
        && wanted.wait != Wait::Never
}

pub(crate) fn finding(reentry: &Reentry<'_>) -> Finding {
    let wanted = &reentry.effect.acquisition;
    let class = &wanted.lock.class;
    let primary = place(wanted.span, &reentry.effect.item);
    let message = format!("`{}` on `{class}` while it is iterated", wanted.operation);
    let waits = format!(
        "`{}` waits here for the shard that the iterator has locked",
        wanted.operation
    );
    Finding::new(&LINT, reentry.certainty.clone(), primary.clone(), message)
        .because(
            place(reentry.held.acquisition.span, &reentry.body.item),
            "iterated here",
        )
        .through_held(reentry.held)
        .through(&reentry.effect.chain)
        .because(primary, waits)
        .about([class])
        .needing(reentry.unbuilt)
        .with_help("collect the keys first and change the map after the loop, or use `retain`")
}
