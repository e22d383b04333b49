//! The run's findings about one guard: its lock was taken again, or its task was suspended.

use std::collections::BTreeMap;

use interlock_source::BodyKind;
use interlock_waits::internal::{LockKind, Mode};

use super::edges::Edge;
use super::sites::{Located, is_named};
use super::{Joined, Observed};
use crate::findings::context::Reentry;
use crate::findings::finding::Finding;
use crate::queries::opponents::Opponents;
use crate::rules::{
    dashmap_guard_reentry, dashmap_mutation_in_iteration, guard_across_await, recursive_read,
    reentrant_lock,
};
use crate::{Certainty, Level};

pub(super) fn findings(joined: &Joined<'_>) -> Vec<Observed> {
    let opponents = Opponents::of(joined.workspace);
    let reentries = joined
        .edges
        .iter()
        .filter_map(|edge| reentry(joined, &opponents, edge));
    let suspended = joined
        .record
        .suspended
        .iter()
        .filter_map(|(site_idx, (is_task, test))| {
            let located = joined.sites.get(*site_idx)?;
            let is_async = matches!(
                located.body.kind,
                BodyKind::AsyncFunction | BodyKind::AsyncBlock
            );
            let stands_alone = (*is_task || is_async) && !joined.record.moved.contains(site_idx);
            (!located.body.is_test).then(|| Observed {
                stands_alone,
                ..suspension(located, test)
            })
        });
    reentries.chain(suspended).collect()
}

fn reentry(joined: &Joined<'_>, opponents: &Opponents<'_>, edge: &Edge<'_>) -> Option<Observed> {
    let (run, witness) = (
        edge.run.as_ref().filter(|_| !edge.is_in_test)?,
        &edge.witness,
    );
    let same = run
        .samples
        .iter()
        .find(|sample| sample.locks[0] == sample.locks[run.held_idx]);
    let [held, wanted] = edge.classes().map(|class| joined.sites.merged(class));
    // With another key or seed, two shards are one. An iterator takes the next shard under the
    // last.
    let may_be_one_shard = run.sites[0].kind == LockKind::Map
        && held == wanted
        && is_named(joined.workspace, held)
        && run.sites[0].position != run.sites[run.held_idx].position;
    let certainty = match same {
        Some(_) => Certainty::Derived,
        None => may_be_one_shard.then(|| Certainty::Assumed("both are the same map".to_owned()))?,
    };
    let reentry = Reentry {
        is_left_by_future: false,
        takes_each: false,
        body: joined.workspace.body(witness.body),
        held: &witness.held,
        around: &witness.gates,
        effect: witness.acquired.clone(),
        certainty,
        n_assumptions: 0,
        reads_first: false,
        drops_guarded_data: false,
        drops_static: false,
        unbuilt: None,
        is_looked_up: false,
        is_recorded: true,
    };

    let finding = match (edge.held, edge.wanted, run.sites[0].kind) {
        (Mode::Read | Mode::RecursiveRead, Mode::Read, _) => {
            second_read(joined, opponents, &reentry)?
        }
        (_, _, LockKind::Once) => return None,
        (held, wanted, _) if !wanted.conflicts_with_own(held) => return None,
        _ if dashmap_mutation_in_iteration::mutates(
            &witness.held.acquisition,
            &witness.acquired.acquisition,
        ) =>
        {
            dashmap_mutation_in_iteration::finding(&reentry)
        }
        (_, _, LockKind::Map) => dashmap_guard_reentry::finding(&reentry),
        _ => reentrant_lock::finding(&reentry),
    };
    let test = &same.unwrap_or(&run.samples[0]).test;
    // If the source sees both calls and reports nothing, it knows them for two maps.
    let stands_alone = same.is_some() || !edge.is_in_source;
    Some(Observed {
        stands_alone,
        ..Observed::of(finding, &[(edge, Some(test))])
    })
}

/// Lets the source judge a second read, unless only the run knows its writer.
fn second_read(
    joined: &Joined<'_>,
    opponents: &Opponents<'_>,
    reentry: &Reentry<'_>,
) -> Option<Finding> {
    let lock = &reentry.held.acquisition.lock;
    let is_hidden = |writer: &&Located<'_>| {
        let written = &writer.acquisition.lock;
        written.class != lock.class || written.path.is_none() || lock.path.is_none()
    };
    match joined.sites.writer(&lock.class).filter(is_hidden) {
        Some(writer) => Some(recursive_read::behind(reentry, writer.place())),
        None => recursive_read::finding(joined.workspace, reentry, opponents),
    }
}

fn suspension(located: &Located<'_>, test: &str) -> Observed {
    let (class, span) = (&located.acquisition.lock.class, located.acquisition.span);
    let message = format!("guard of `{class}` was held while its task was suspended");
    let finding = Finding::new(
        &guard_across_await::LINT,
        Certainty::Derived,
        located.place(),
        message,
    )
    .because(located.place(), "guard acquired here")
    .about([class])
    .with_help("drop the guard before the task awaits")
    .capped(
        Level::Warn,
        "the run does not show another task that waits for the lock on the same thread",
    );
    Observed {
        finding,
        acquisitions: vec![span],
        ran: BTreeMap::from([(span, test.to_owned())]),
        stands_alone: true,
    }
}
