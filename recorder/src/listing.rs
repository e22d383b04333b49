//! The texts in which a running program explains a deadlock or a hang.

use std::collections::BTreeMap;

use crate::actor::{Actor, End, HandleState, Role, Status, Target, Wait};
use crate::deadlock::{Cause, Link, Party, Snapshot};
use crate::site::{Line, is_in_workspace};
use crate::watch::now_ms;

/// The most actors that are listed for one spawn and wait, and the most holders of one lock.
const N_ALIKE_MAX: usize = 4;

pub(crate) fn deadlock(all: &Snapshot, cycle: &[Link]) -> String {
    let mut text = format!("deadlock in `{}`", all.parties[&cycle[0].waiter].actor.test);
    for Link {
        waiter,
        cause,
        blocker,
    } in cycle
    {
        let other = if waiter == blocker {
            "it".to_owned()
        } else {
            name(all, *blocker)
        };
        let cause = match cause {
            Cause::Guard(site, hold) => format!(
                "waits at {} for {}, which {other} has held since {}",
                site.call.at,
                site.lock_name(),
                hold.site.call.at
            ),
            Cause::Queue(site) => format!(
                "waits at {} to read {}, behind the write of {other}",
                site.call.at,
                site.lock_name()
            ),
            Cause::Join(wait) => format!("waits{} for the end of {other}", shown(" at", wait.at)),
            Cause::Thread => format!("is suspended, and {other} blocks its only thread"),
        };
        text += &format!("\n  {} {cause}", name(all, *waiter));
    }
    text
}

/// Lists each actor that waits or holds a guard, or that has ended unnoticed.
pub(crate) fn actors(all: &Snapshot) -> String {
    let (mut text, mut n_alike, mut n_more) = (String::new(), BTreeMap::new(), 0);
    for (id, party @ Party { actor, state }) in &all.parties {
        let facts = facts(all, party);
        if facts.is_empty() {
            continue;
        }
        let lines = state.waits.iter().map(|wait| wait.at);
        let lines = Vec::from_iter(lines.chain(state.held.iter().map(|hold| hold.site.call.at)));
        let has_ended = matches!(state.status, Status::Ended(_));
        let n_alike = n_alike
            .entry((actor.test, actor.spawned_at, lines, has_ended))
            .or_insert(0);
        *n_alike += 1;
        if *n_alike > N_ALIKE_MAX {
            n_more += 1;
        } else {
            text += &format!("\n  {}\n    {}", name(all, *id), facts.join("\n    "));
        }
    }
    if n_more > 0 {
        text += &format!("\n  and {n_more} more at the same lines");
    }
    text
}

fn facts(all: &Snapshot, Party { actor, state }: &Party) -> Vec<String> {
    let mut facts = Vec::from_iter(state.waits.iter().map(|wait| waiting(all, wait)));
    let is_own = actor.spawned_at.is_some() || actor.role == Role::Root;
    match state.status {
        Status::Ended(end) if is_own && state.handle == HandleState::Unread => {
            facts.push(format!(
                "{} {} ago, and its handle has not been read",
                ending(end),
                age(state.active_ms)
            ));
        }
        Status::Suspended if is_own && facts.is_empty() => {
            facts.push(format!(
                "has waited {} for a timer, I/O or another library",
                age(state.active_ms)
            ));
        }
        _ => {}
    }
    facts.extend(state.held.iter().map(|hold| {
        format!(
            "has held {} for {}, since {}",
            hold.site.lock_name(),
            age(hold.since_ms),
            hold.site.call.at
        )
    }));
    facts
}

fn waiting(all: &Snapshot, wait: &Wait) -> String {
    let target = match wait.target {
        Target::Lock(lock, site) => {
            let holds = all.holds_of(lock).iter().take(N_ALIKE_MAX);
            let holders = holds.map(|(id, hold)| {
                format!(", taken at {} by {}", hold.site.call.at, name(all, *id))
            });
            site.lock_name() + &String::from_iter(holders)
        }
        Target::Join(actor) => format!("the end of {}", name(all, actor)),
        Target::Scope(_) => "the threads of a scope".to_owned(),
        Target::Event(event, None) => event.to_owned(),
        Target::Event(event, Some(peer)) => {
            let user = match peer.last_user {
                0 => "has not been used".to_owned(),
                user => format!("was last used by {}", name(all, user)),
            };
            format!(
                "{event}; the other end{} {user}",
                shown(" from", peer.made_at)
            )
        }
    };
    format!(
        "has waited {}{} for {target}",
        age(wait.since_ms),
        shown(" at", wait.at)
    )
}

fn name(all: &Snapshot, id: u32) -> String {
    let Some(Party { actor, .. }) = all.parties.get(&id) else {
        return "a thread or task that has ended".to_owned();
    };
    match (actor.role, actor.spawned_at) {
        (Role::Root, _) => format!("thread `{}`", actor.test),
        (_, Some(at)) => format!("{} {id} (spawned at {at})", role(actor)),
        (_, None) => format!("{} {id} (of a library)", role(actor)),
    }
}

pub(crate) fn role(actor: &Actor) -> &'static str {
    match actor.role {
        Role::Root | Role::Thread | Role::Scoped(_) => "thread",
        Role::Task | Role::LocalTask => "task",
    }
}

pub(crate) fn ending(end: End) -> &'static str {
    match end {
        End::Returned => "ended",
        End::Failed => "returned an `Err`",
        End::Panicked => "panicked",
        End::Cancelled => "was cancelled",
    }
}

/// Returns a preposition and a line, or nothing for a line of a library.
fn shown(preposition: &str, at: Line) -> String {
    if is_in_workspace(at) {
        format!("{preposition} {at}")
    } else {
        String::new()
    }
}

fn age(since_ms: u64) -> String {
    seconds(now_ms().saturating_sub(since_ms))
}

pub(crate) fn seconds(time_ms: u64) -> String {
    format!("{}.{} s", time_ms / 1000, time_ms % 1000 / 100)
}
