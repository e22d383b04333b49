//! `dashmap-guard-reentry`: a concurrent map is used while a reference into it is held.

use interlock_source::{Acquisition, Extent, LockFamily, Wait};

use crate::findings::context::{Reentry, exclusive_on_either_side};
use crate::findings::finding::{Finding, place};
use crate::rules::dashmap_mutation_in_iteration;
use crate::{Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A `DashMap` operation (`get`, `insert`, `entry`, `len`, `iter`, `remove`, ..) runs, directly
    /// or through calls, while a reference into the map is alive (`Ref`, `RefMut`, `Entry`, an
    /// iterator item). The operation or the reference is exclusive.
    ///
    /// ## Why it matters
    /// A reference into a `DashMap` locks one shard, so the thread deadlocks if it needs that shard
    /// again. `len`, `iter`, `retain` and `clear` always need it; other operations do if their key
    /// is in that shard.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use dashmap::DashMap;
    /// use dashmap::mapref::entry::Entry;
    /// fn admit(peers: &DashMap<u64, String>, id: u64, limit: usize) {
    ///     if let Entry::Vacant(slot) = peers.entry(id) {
    ///                                      //^^^^^^^^^ a reference into `peers` is held from here on
    ///         if peers.len() < limit {
    ///                //^^^^^ `len` on `example::admit::peers` while a reference into it is held
    ///             slot.insert(String::new());
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// Through a method call:
    ///
    /// ```rust,fires
    /// use dashmap::DashMap;
    /// struct Clients { inner: DashMap<u64, u32> }
    /// impl Clients {
    ///     fn unregister(&self, id: u64) {
    ///         self.inner.remove(&id);
    ///                  //^^^^^^^^^^^ `remove` on `example::Clients::inner` while a reference into it is held
    ///     }
    ///     fn send(&self, id: u64) {
    ///         if let Some(client) = self.inner.get(&id) {
    ///                                        //^^^^^^^^ a reference into `self.inner` is held from here on
    ///             if *client == 0 {
    ///                 self.unregister(id);
    ///                    //^^^^^^^^^^^^^^ calls `example::Clients::unregister`
    ///             }
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use dashmap::DashMap;
    /// fn admit(peers: &DashMap<u64, String>, id: u64, limit: usize) {
    ///     let name = peers.get(&id).map(|peer| peer.clone());
    ///     if name.is_none() && peers.len() < limit {
    ///         peers.insert(id, String::new());
    ///     }
    ///     let peer = peers.get(&id);
    ///     drop(peer);
    ///     peers.remove(&id);
    /// }
    /// ```
    ///
    /// Two reads: `DashMap` readers do not queue behind a waiting writer (since 5.3.4; in 5.1 and
    /// 5.2 they did).
    ///
    /// ```rust,silent
    /// use dashmap::DashMap;
    /// fn sum(costs: &DashMap<u64, u64>, a: u64, b: u64) -> Option<u64> {
    ///     let first = costs.get(&a)?;
    ///     let second = costs.get(&b)?;
    ///     Some(*first + *second)
    /// }
    /// ```
    ///
    /// ## Limits
    /// Maps are told apart like the locks of `reentrant-lock`. See
    /// `dashmap-mutation-in-iteration` for changes during iteration and `guard-across-await` for
    /// references held across `.await`.
    pub(crate) static LINT = {
        id: "dashmap-guard-reentry",
        level: Level::Deny,
        summary: "a concurrent map is used while a reference into it is held",
        subject: Subject::MAPS,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    findings.extend(context.reentries(may_deadlock).iter().map(finding));
}

/// Returns `true` if this lint should report the operation `wanted` on a map that `held` already
/// locks.
pub(crate) fn may_deadlock(held: &Acquisition, wanted: &Acquisition) -> bool {
    held.family == LockFamily::Map
        && wanted.wait != Wait::Never
        && exclusive_on_either_side(held, wanted)
        && !dashmap_mutation_in_iteration::mutates(held, wanted)
}

pub(crate) fn finding(reentry: &Reentry<'_>) -> Finding {
    let (held, wanted) = (&reentry.held.acquisition, &reentry.effect.acquisition);
    let class = &wanted.lock.class;
    let primary = place(wanted.span, &reentry.effect.item);
    let message = format!(
        "`{}` on `{class}` while a reference into it is held",
        wanted.operation
    );
    let map = held
        .lock
        .path
        .as_ref()
        .map_or_else(|| class.to_string(), ToString::to_string);
    let help = match &reentry.held.variable {
        Some(variable) => format!("drop `{variable}` first, or copy what is needed out of the map"),
        None => "the reference is a temporary: copy what is needed out of the map first".to_owned(),
    };
    let waits = match wanted.extent {
        Extent::Shard => format!(
            "`{}` waits here for that reference, if its key is in the same shard",
            wanted.operation
        ),
        Extent::Whole | Extent::Iteration => {
            format!(
                "`{}` needs every shard, and waits here for that reference",
                wanted.operation
            )
        }
    };
    Finding::new(&LINT, reentry.certainty.clone(), primary.clone(), message)
        .because(
            place(held.span, &reentry.body.item),
            format!("a reference into `{map}` is held from here on"),
        )
        .through_held(reentry.held)
        .through(&reentry.effect.chain)
        .because(primary, waits)
        .about([class])
        .needing(reentry.unbuilt)
        .with_help(help)
}
