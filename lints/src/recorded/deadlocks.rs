//! The findings for the deadlocks that happened in a run.

use interlock_source::Extent;
use interlock_waits::internal::LockKind;

use super::record::Stuck;
use super::{Joined, Observed};
use crate::findings::finding::{Finding, place};
use crate::findings::step::{Step, StepKind};
use crate::rules::{
    dashmap_guard_reentry, dashmap_mutation_in_iteration, guard_across_await, lock_order_inversion,
    recursive_read, reentrant_init, reentrant_lock, wait_cycle,
};
use crate::{Certainty, Lint};

pub(super) fn findings(joined: &Joined<'_>) -> Vec<Observed> {
    let deadlocks = joined.record.deadlocks.iter();
    deadlocks
        .filter_map(|(parties, test)| observed(joined, parties, test))
        .collect()
}

fn observed(joined: &Joined<'_>, parties: &[Stuck], test: &str) -> Option<Observed> {
    let (mut steps, mut locks, mut acquisitions) = (Vec::new(), Vec::new(), Vec::new());
    // Each party holds the guard for which the one before it waits.
    for (before, own) in parties.iter().zip(parties.iter().cycle().skip(1)) {
        let held = if let Stuck::Guard { held, .. } = before {
            joined.sites.get(*held)
        } else {
            None
        };
        if let Some(held) = held {
            let class = &held.acquisition.lock.class;
            let rest = if *own == Stuck::Thread {
                "while it is suspended, and its thread is blocked"
            } else {
                ".."
            };
            steps.push(Step::new(
                StepKind::Hold(class.to_string()),
                held.place(),
                format!("holds `{class}` {rest}"),
            ));
            locks.push(class);
            acquisitions.push(held.acquisition.span);
        }

        let (at, lock) = match own {
            Stuck::Guard { wanted, .. } | Stuck::Queue(wanted) => {
                let Some(wanted) = joined.sites.get(*wanted) else {
                    continue;
                };
                acquisitions.extend(held.map(|_| wanted.acquisition.span));
                (
                    wanted.place(),
                    Some(wanted.acquisition.lock.class.to_string()),
                )
            }
            Stuck::Join(position) => {
                let Some((body, span)) = joined.sites.caller_at(position) else {
                    continue;
                };
                (place(span, &body.item), None)
            }
            Stuck::Thread => continue,
        };
        let wait = match &lock {
            Some(lock) => format!("waits here for `{lock}`"),
            None => "waits here for the end of a thread or task".to_owned(),
        };
        steps.push(if held.is_some() {
            Step::new(StepKind::WaitWhileHolding(lock), at, wait)
        } else {
            Step::new(StepKind::Wait(lock), at, format!("another party {wait}"))
        });
    }

    let primary = steps.iter().map(|step| &step.place).max()?.clone();
    let ran = steps
        .iter()
        .map(|step| (step.place.span, test.to_owned()))
        .collect();
    acquisitions.extend(acquisitions.is_empty().then_some(primary.span));
    let message = match locks.iter().min() {
        Some(class) => format!("the run deadlocked on `{class}`"),
        None => "the run deadlocked on a cycle of joins".to_owned(),
    };
    let mut finding =
        Finding::new(lint(joined, parties), Certainty::Proven, primary, message).about(locks);
    finding.steps = steps;
    finding.implies_deadlock = false;
    Some(Observed {
        finding,
        acquisitions,
        ran,
        stands_alone: true,
    })
}

fn lint(joined: &Joined<'_>, parties: &[Stuck]) -> &'static Lint {
    match parties {
        _ if parties.contains(&Stuck::Thread) => &guard_across_await::LINT,
        _ if parties.iter().any(|party| matches!(party, Stuck::Join(_))) => &wait_cycle::LINT,
        [Stuck::Queue(_), _] | [_, Stuck::Queue(_)] => &recursive_read::LINT,
        [Stuck::Guard { held, .. }] => match joined.sites.get(*held) {
            Some(held) if held.acquisition.extent == Extent::Iteration => {
                &dashmap_mutation_in_iteration::LINT
            }
            Some(held) if held.site.kind == LockKind::Map => &dashmap_guard_reentry::LINT,
            Some(held) if held.site.kind == LockKind::Once => &reentrant_init::LINT,
            _ => &reentrant_lock::LINT,
        },
        _ => &lock_order_inversion::LINT,
    }
}
