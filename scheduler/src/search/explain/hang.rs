//! The account of a hang without a lock cycle. `waits/src/explanation.rs` has its frame, and this file
//! the names and the details that the trace adds. It is the `explanation` of the JSON.
//!
//! The hang is replayed with a trace, from which the wait-for graph is built again. The account starts at the test's wait,
//! and goes from each wait to those who could end it. If the test waits for a message, and the only task that has used a
//! sender has failed at a `?`, it names the wait, that task, and the failed call.

use std::cell::RefCell;
use std::io;

use super::table::Names;
use crate::search::base::places::{Place, Places};
use crate::search::executor::run::Run;
use crate::search::oracles::Oracle;
use crate::search::trace::history::{History, Life};
use crate::shared::{Actor, Recording};
use crate::trace::{Awaited, ENTRIES_MAX, EntryKind, Object};
use crate::trace_roles::{End, Use};
use crate::waits::internal::{ActorStatus, Describe, Mode, Signal, Target, Wait};

/// The number of callers that are shown for a line, and of facts of one sort for a wait.
const SHOWN_MAX: usize = 3;
/// The number of cited lines whose source is quoted, and the length of a quotation.
const QUOTED_LINES_MAX: usize = 30;
const QUOTED_CHARS_MAX: usize = 140;
const DETAILED_STEPS_MAX: u64 = ENTRIES_MAX as u64 / 16;

/// The words for the sites of a [`History`]. Lines and names are looked up only when they are shown.
struct Account<'a, 'p, 'n> {
    history: &'a History<'a>,
    start_of_code: usize,
    places: RefCell<&'a mut Places<'p>>,
    names: RefCell<Names<'n>>,
    /// The lines that the account has cited so far.
    cited: RefCell<Vec<Place>>,
}

/// Replays a hang with a trace, and returns the lines of its account.
pub(crate) fn explain(oracle: &mut Oracle<'_>, run: &Run, names: Names<'_>) -> Vec<String> {
    // Details name more waits, but a long execution has no room for them.
    let recording = if run.outcome.n_steps < DETAILED_STEPS_MAX {
        Recording::Details
    } else {
        Recording::Traces
    };
    let mut schedule = run.schedule.clone();
    schedule.plan.hang_after_ns = oracle.hang_after_ns;
    if oracle
        .execute(&schedule, recording)
        .is_none_or(|again| again.ending != run.ending)
    {
        return vec![
            "the waits are not explained: the replay for that did not reach the hang".to_owned(),
        ];
    }
    let trace = &oracle.runs.server.shared().trace;
    let Some(entries) = trace.entries() else {
        return vec![format!(
            "the waits are not explained: the execution has {} events, and a trace holds {ENTRIES_MAX}",
            trace.n_entries
        )];
    };
    let history = History::of(entries);
    let account = Account {
        history: &history,
        start_of_code: trace.start_of_code,
        places: RefCell::new(&mut oracle.runs.places),
        names: RefCell::new(names),
        cited: RefCell::default(),
    };

    // The idle workers of a runtime or pool have no line in the workspace.
    let mut others = Vec::from_iter(history.actors.keys().copied());
    others.retain(|actor| {
        let life = &history.actors[actor];
        let spawn = life.spawn.filter(|_| matches!(actor, Actor::Task(_)));
        [life.step, life.send, life.failed_call, life.panic, spawn]
            .into_iter()
            .flatten()
            .any(|site| !account.stack(site).is_empty())
    });
    others.sort_by_key(|actor| {
        let life = &history.actors[actor];
        let has_failed = life
            .panic
            .or(life.failed_call)
            .or(life.passed_error)
            .is_some();
        (!has_failed, account.has_ended(*actor))
    });
    let main = run.main_waiter();
    let root = run.victim().map_or(main, |victim| victim.actor);
    let mut lines = history.graph.explain(&account, &[root], &others);
    lines.extend(account.quotations());
    lines
}

impl Account<'_, '_, '_> {
    /// Returns the lines of a site's calls that are in the source that steps show, from the innermost.
    fn stack(&self, site: usize) -> Vec<Place> {
        let mut places = self.places.borrow_mut();
        let mut stack = Vec::new();
        for offset in self.history.entries[site]
            .calls
            .into_iter()
            .take_while(|offset| *offset != 0)
        {
            let call = self.start_of_code + offset as usize;
            stack.extend(places.place(call));
            // The callers of the test function are made by its attribute.
            if places.is_in_test_function(call) {
                break;
            }
        }
        stack.dedup();
        stack.truncate(1 + SHOWN_MAX);
        stack
    }

    fn cite(&self, place: &Place) -> String {
        let mut cited = self.cited.borrow_mut();
        if !cited.contains(place) {
            cited.push(place.clone());
        }
        format!("{}:{}", place.0, place.1)
    }

    fn lines(&self, site: usize) -> Vec<String> {
        self.stack(site)
            .iter()
            .map(|place| self.cite(place))
            .collect()
    }

    /// Returns the source of the cited lines, since channels and tasks have no other names.
    fn quotations(&self) -> Vec<String> {
        let mut cited = self.cited.take();
        let n_more = cited.len().saturating_sub(QUOTED_LINES_MAX);
        cited.truncate(QUOTED_LINES_MAX);
        cited.sort();

        let mut lines = Vec::new();
        for places in cited.chunk_by(|a, b| a.0 == b.0) {
            let file = &places[0].0;
            let Some(source) = self.places.borrow().source(file) else {
                continue;
            };
            lines.push(format!("lines of {file}:"));
            for (number, text) in (1..).zip(source.lines()) {
                // The next line shows what a task runs, or what it does with a message.
                let has_words = text.contains(char::is_alphanumeric);
                if places
                    .iter()
                    .any(|(_, line)| *line == number || (has_words && line + 1 == number))
                {
                    lines.push(format!("{number:5} | {:.QUOTED_CHARS_MAX$}", text.trim()));
                }
            }
        }
        if n_more > 0 {
            lines.push(format!("and {n_more} more lines"));
        }
        lines
    }

    /// Returns the line that made an object, with its caller if that tells it from another.
    fn origin(&self, made: usize) -> Option<String> {
        let calls = self.history.entries[made].calls;
        let has_sibling = self.history.entries.iter().any(|other| {
            other.kind == EntryKind::Make
                && other.calls[0] == calls[0]
                && other.calls[1] != calls[1]
        });
        match &self.stack(made)[..] {
            [line, caller, ..] if has_sibling => {
                Some(format!("{} for {}", self.cite(line), self.cite(caller)))
            }
            stack => Some(self.cite(stack.first()?)),
        }
    }

    /// Returns a site's line, followed by those of its callers.
    fn line_and_callers(&self, site: usize) -> Option<String> {
        Some(match self.lines(site).split_first()? {
            (line, []) => line.clone(),
            (line, callers) => format!("{line} (called from {})", callers.join(", ")),
        })
    }

    fn name(&self, actor: Actor) -> String {
        let mut names = self.names.borrow_mut();
        names.add_actor(actor);
        names.actors[&actor].clone()
    }

    fn has_ended(&self, actor: Actor) -> bool {
        matches!(self.history.graph.status(actor), ActorStatus::Ended(_))
    }

    /// Says where the ends that could end a wait were cloned and dropped, since one keeps it open.
    fn ends_of(&self, channel: Object, end: End) -> Vec<String> {
        let noun = match end {
            End::Sender => "sender",
            End::Receiver => "receiver",
        };
        let mut facts = Vec::new();
        for (usage, verb) in [(Use::Clone(end), "cloned"), (Use::Drop(end), "dropped")] {
            let mut users = self.history.users(channel, usage);
            for (actor, site) in users.by_ref().take(SHOWN_MAX) {
                let at = self.line(site).map(|line| format!(" at {line}"));
                facts.push(format!(
                    "{} {verb} a {noun}{}",
                    self.name(actor),
                    at.unwrap_or_default()
                ));
            }
            if let n_more @ 1.. = users.count() {
                facts.push(format!("and {n_more} more {verb} one"));
            }
        }
        facts
    }

    /// Names a future that has a place in the queue of an object, but that nobody awaits.
    fn unpolled_waiter(&self, target: Target<Actor, Object>) -> Option<String> {
        let (actor, site) = self.history.unpolled_waiter(target)?;
        Some(format!(
            "a future of {} queued for it at {} and is no longer polled; unless it was dropped, it is served first",
            self.name(actor),
            self.line_and_callers(site)?
        ))
    }

    fn failed_call(&self, life: &Life) -> Option<String> {
        let site = life.failed_call?;
        let EntryKind::FailedCall(errno) = self.history.entries[site].kind else {
            return None;
        };
        let error = io::Error::from_raw_os_error(errno);
        Some(format!(
            "a call failed at or just before {}: {error}",
            self.line(site)?
        ))
    }

    fn elapsed_timeout(&self, life: &Life) -> Option<String> {
        let (timeout, wait) = life.timeout?;
        Some(format!(
            "earlier, the timeout at {} gave up on a future that waited at {}",
            self.line(timeout)?,
            self.line_and_callers(wait)?
        ))
    }

    /// Tells of a last message after which no receiver has looked at its channel.
    fn unread_message(&self, life: &Life) -> Option<String> {
        let site = life.send?;
        let EntryKind::Used { object, since, .. } = self.history.entries[site].kind else {
            return None;
        };
        let receives = self.history.users(object, Use::Transfer(End::Receiver));
        let reader = match receives.max_by_key(|(_, receive)| *receive) {
            Some((_, receive)) if receive >= since as usize => return None,
            Some((actor, receive)) => format!(
                "{} last received before that, at {}",
                self.name(actor),
                self.line(receive)?
            ),
            None => "nobody was seen to receive from it".to_owned(),
        };
        Some(format!(
            "its last message, sent at {} on {}, is unread: {reader}",
            self.line(site)?,
            self.object(object, site)
        ))
    }
}

impl Describe<Actor, Object, usize> for Account<'_, '_, '_> {
    fn actor(&self, actor: Actor) -> String {
        let name = self.name(actor);
        match self.spawn_line(actor) {
            Some(line) => format!("{name} (spawned at {line})"),
            None => name,
        }
    }

    fn line(&self, site: usize) -> Option<String> {
        Some(self.cite(self.stack(site).first()?))
    }

    fn spawn_line(&self, actor: Actor) -> Option<String> {
        self.line(self.history.actors.get(&actor)?.spawn?)
    }

    fn object(&self, object: Object, site: usize) -> String {
        let noun = match self.history.entries[site].kind {
            EntryKind::Wait(Awaited::Lock(_, Mode::Permit))
            | EntryKind::Acquire(_, Mode::Permit) => "semaphore",
            EntryKind::Wait(Awaited::Lock(..)) | EntryKind::Acquire(..) => "lock",
            EntryKind::Wait(Awaited::Signal(Use::AwaitNotify, _)) => "`Notify`",
            EntryKind::Wait(Awaited::Signal(Use::AwaitCondvar, _)) => "condition variable",
            _ => "channel",
        };
        if let Some(line) = object.made.and_then(|made| self.origin(made as usize)) {
            return format!("the {noun} made at {line}");
        }
        match self.names.borrow().locks.get(&object.address) {
            Some(lock) => match lock.class {
                Some(class) => format!("{noun} #{} (`{class}`)", lock.number),
                None => format!("{noun} #{}", lock.number),
            },
            None => format!("a {noun}"),
        }
    }

    fn outside(&self, site: usize) -> String {
        match self.history.entries[site].kind {
            EntryKind::Wait(Awaited::Timer) => "a timer".to_owned(),
            EntryKind::Wait(Awaited::Child) => "a child process".to_owned(),
            EntryKind::Wait(Awaited::Descriptor) => "a socket or pipe".to_owned(),
            EntryKind::Wait(Awaited::Function(address)) => {
                format!("`{}`", self.places.borrow_mut().function(address))
            }
            _ => "a wake-up that the scheduler does not follow".to_owned(),
        }
    }

    fn wait_details(&self, wait: &Wait<Actor, Object, usize>) -> Vec<String> {
        let mut facts = Vec::new();
        if let [_, callers @ ..] = &self.lines(wait.site)[..]
            && !callers.is_empty()
        {
            facts.push(format!("called from {}", callers.join(", ")));
        }
        match wait.target {
            Target::Signal(channel, Signal::Message) => {
                facts.extend(self.ends_of(channel, End::Sender))
            }
            Target::Signal(channel, Signal::Capacity) => {
                facts.extend(self.ends_of(channel, End::Receiver));
            }
            _ => {}
        }
        facts.extend(self.unpolled_waiter(wait.target));
        facts
    }

    fn actor_details(&self, actor: Actor) -> Vec<String> {
        let Some(life) = self.history.actors.get(&actor) else {
            return Vec::new();
        };
        let is_waiting = self.history.graph.status(actor) == ActorStatus::Waiting;
        let mut facts = Vec::from_iter(self.failed_call(life));
        for (site, words) in [
            (life.receive, "it last received at"),
            (life.passed_error, "a `?` passed on an error at"),
            (life.panic, "it panicked at"),
            (life.cancelled_wait, "it was cancelled while it waited at"),
            (life.step.filter(|_| !is_waiting), "its last step was at"),
        ] {
            if let Some(line) = site.and_then(|site| self.line_and_callers(site)) {
                facts.push(format!("{words} {line}"));
            }
        }
        facts.extend(self.elapsed_timeout(life));
        facts.extend(self.unread_message(life));
        facts
    }
}
