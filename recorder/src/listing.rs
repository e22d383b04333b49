//! The texts in which a running program explains a deadlock or a hang.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use crate::actor::{HandleState, Role, Status, Target, Wait};
use crate::callers::Stacks;
use crate::diagnostics::Diagnostics;
use crate::history::Access;
use crate::hooks::ChannelKind;
use crate::settings::SETTINGS;
use crate::site::{Line, Site, is_in_workspace};
use crate::snapshot::{ActorState, Edge, Graph, Object, Origin, Snapshot};
use crate::waits::internal::{self as waits, BlockReason, Describe, Ending, Signal};
use crate::watch::now_ms;
use crate::{harness, stacks};

const N_QUOTED_LINES_MAX: usize = 40;
const N_QUOTED_CHARS_MAX: usize = 160;
const N_RECEIVERS_MAX: usize = 2;

/// The recorder's part of the account of a hang.
struct Names<'a> {
    snapshot: &'a Snapshot,
    graph: &'a Graph,
    stacks: &'a Stacks,
    /// The files and lines that the account has named so far.
    cited: RefCell<Vec<(String, u32)>>,
}

pub(crate) fn deadlock(snapshot: &Snapshot, cycle: &[Edge]) -> String {
    let test = snapshot.actors[&cycle[0].wait.waiter].actor.test;
    let mut text = format!("deadlock in `{test}`");
    for Edge {
        wait,
        blocker,
        reason,
    } in cycle
    {
        let other = if wait.waiter == *blocker {
            "it".to_owned()
        } else {
            name(snapshot, *blocker)
        };
        let lock = wait.site.site().map(Site::lock_name).unwrap_or_default();
        let at = position(" at", wait.site.line());
        let cause = match reason {
            BlockReason::Guard(_, hold) => {
                let since = position(" since", hold.line());
                format!("waits{at} for {lock}, which {other} has held{since}")
            }
            BlockReason::QueuedWriter(_) => {
                format!("waits{at} to read {lock}, behind the write of {other}")
            }
            BlockReason::Join => {
                let at = position(" at", wait.site.line().filter(|at| is_in_workspace(at)));
                format!("waits{at} for the end of {other}")
            }
            BlockReason::Thread => format!("is suspended, and {other} blocks its only thread"),
        };
        text += &format!("\n  {} {cause}", name(snapshot, wait.waiter));
    }
    text + &outputs(snapshot, &BTreeSet::from([test]))
}

/// Explains the waits of the `hung` actors, and lists the others that may matter.
pub(crate) fn hang(snapshot: &Snapshot, hung: &[u32], stacks: &Stacks) -> String {
    let tests = BTreeSet::from_iter(hung.iter().map(|id| snapshot.actors[id].actor.test));
    let mut others = Vec::new();
    for (id, entry) in &snapshot.actors {
        let is_related = tests.is_empty() || tests.contains(entry.actor.test);
        if let Some(rank) = rank(entry) {
            // The ended actors of the other tests would crowd out the rest.
            if is_related || !matches!(entry.state.status, Status::Ended(_)) {
                others.push((!is_related, rank, *id));
            }
        }
    }
    others.sort_unstable();
    let others = Vec::from_iter(others.into_iter().map(|(.., id)| id));

    let graph = snapshot.full_graph();
    let names = Names {
        snapshot,
        graph: &graph,
        stacks,
        cited: RefCell::default(),
    };
    let mut text = String::new();
    for line in graph.explain(&names, hung, &others) {
        text += &format!("\n  {line}");
    }
    text + &quotations(names.cited.take()) + &outputs(snapshot, &tests)
}

pub(crate) fn seconds(time_ms: u64) -> String {
    format!("{}.{} s", time_ms / 1000, time_ms % 1000 / 100)
}

/// Returns an actor's place in the list, or `None` if it is of no interest.
fn rank(ActorState { actor, state }: &ActorState) -> Option<u8> {
    match state.status {
        _ if !state.waits.is_empty() || !state.held.is_empty() => Some(1),
        _ if !actor.is_of_workspace() => None,
        Status::Ended(Ending::Failed | Ending::Panicked) => Some(0),
        Status::Ended(Ending::Returned) if state.handle == HandleState::Read => None,
        Status::Ended(_) => Some(3),
        _ => Some(2),
    }
}

impl Describe<u32, Object, Origin> for Names<'_> {
    fn actor(&self, actor: u32) -> String {
        if let Some(at) = self
            .snapshot
            .actors
            .get(&actor)
            .and_then(|entry| entry.actor.spawned_at)
        {
            self.cite(at);
        }
        name(self.snapshot, actor)
    }

    fn line(&self, origin: Origin) -> Option<String> {
        self.cite(origin.line()?).map(ToString::to_string)
    }

    fn object(&self, _: Object, origin: Origin) -> String {
        let Origin::Wait(Wait {
            target: Target::Signal(channel, _),
            ..
        }) = origin
        else {
            return origin.site().map(Site::lock_name).unwrap_or_default();
        };
        let noun = match channel.kind {
            ChannelKind::Queue => "channel",
            ChannelKind::Oneshot => "oneshot channel",
            ChannelKind::Notify => "`Notify`",
            ChannelKind::Condvar => "condition variable",
        };
        match self.cite(channel.made_at) {
            Some(at) => format!("the {noun} made at {at}"),
            None => format!("a {noun}"),
        }
    }

    fn outside(&self, origin: Origin) -> String {
        match origin {
            Origin::Wait(Wait {
                target: Target::Outside(name),
                ..
            }) => name.to_owned(),
            _ => "a timer, I/O or another library".to_owned(),
        }
    }

    fn age(&self, origin: Origin) -> Option<String> {
        match origin {
            Origin::Hold(hold) => Some(seconds(now_ms() - hold.since_ms)),
            Origin::Wait(wait) => Some(seconds(now_ms() - wait.since_ms)),
            Origin::Access(_) | Origin::Unknown => None,
        }
    }

    fn spawn_line(&self, actor: u32) -> Option<String> {
        Some(
            self.snapshot
                .actors
                .get(&actor)?
                .actor
                .spawned_at?
                .to_string(),
        )
    }

    fn actor_details(&self, actor: u32) -> Vec<String> {
        let Some(entry) = self.snapshot.actors.get(&actor) else {
            return Vec::new();
        };
        let mut details = self.call_stacks(entry);
        if let Some(diagnostics) = &entry.state.diagnostics {
            details.extend(self.errors(diagnostics));
        }
        details.extend(self.accesses(entry));
        if matches!(entry.state.status, Status::Ended(_)) {
            match entry.state.handle {
                HandleState::Unread => details.push("its handle has not been read".to_owned()),
                HandleState::Dropped => details.push("its handle was dropped unread".to_owned()),
                HandleState::Read => {}
            }
        }
        let mut seen = BTreeSet::new();
        details.retain(|detail| seen.insert(detail.clone()));
        details
    }
}

impl Names<'_> {
    /// Notes a line for quotation. Returns `None` for a line of a library.
    fn cite(&self, at: Line) -> Option<Line> {
        if !is_in_workspace(at) {
            return None;
        }
        self.cite_line(at.file(), at.line());
        Some(at)
    }

    fn cite_line(&self, file: &str, line: u32) {
        let mut cited = self.cited.borrow_mut();
        let place = (file.replace('\\', "/"), line);
        if !cited.contains(&place) {
            cited.push(place);
        }
    }

    fn call_stacks(&self, ActorState { actor, state }: &ActorState) -> Vec<String> {
        let mut details = Vec::new();
        for stack in self.stacks.get(&actor.id).into_iter().flatten() {
            let frames = stacks::workspace_frames(stack, actor.role);
            // A single frame would only repeat the line of the recorded wait.
            if frames.is_empty()
                || (frames.len() == 1
                    && state
                        .waits
                        .iter()
                        .any(|wait| wait.at.line() == frames[0].line))
            {
                continue;
            }
            let mut calls = Vec::new();
            for frame in frames {
                self.cite_line(&frame.file, frame.line);
                let place = format!("{}:{}", frame.file, frame.line);
                calls.push(match frame.function {
                    Some(function) => format!("`{function}` ({place})"),
                    None => place,
                });
            }
            details.push(format!("it is in {}", calls.join(", from ")));
        }
        details
    }

    fn errors(&self, diagnostics: &Diagnostics) -> Vec<String> {
        let mut details = Vec::new();
        if let Some(error) = &diagnostics.error {
            details.push(format!("its error: {error}"));
        } else if let Some(result_type) = diagnostics.result_type {
            details.push(format!("its result is a `{result_type}`"));
        }
        if let Some(call) = &diagnostics.failed_call {
            let at = position(" at", self.cite(call.at));
            details.push(format!(
                "its `fs::{}` of {:?}{at} failed: {}",
                call.function,
                call.path,
                call.error()
            ));
        } else if let (Some(code), None) = (diagnostics.os_error, &diagnostics.error) {
            let error = io::Error::from_raw_os_error(code);
            details.push(format!(
                "its last failed system call, which it may have handled: {error}"
            ));
        }
        if let Some(at) = diagnostics.timed_out_at {
            let at = position(" at", self.cite(at));
            details.push(format!(
                "earlier, its timeout{at} elapsed, and left the future inside it unfinished"
            ));
        }
        details
    }

    fn accesses(&self, ActorState { actor, state }: &ActorState) -> Vec<String> {
        let has_ended = matches!(state.status, Status::Ended(_));
        let mut details = Vec::new();
        for (access, object, at) in actor.history.entries() {
            // A wait has its own entry, and a live receiver is named under its senders.
            let is_listed = match access {
                Access::Send => self.awaits(actor.id, object, Signal::Capacity),
                Access::Receive => !has_ended,
                _ => false,
            };
            if is_listed || self.cite(at).is_none() {
                continue;
            }
            details.push(match access {
                Access::Send | Access::SendOnce => format!(
                    "it has sent at {at}{}",
                    self.receivers(actor.id, access, object)
                ),
                Access::Receive => format!("it has received at {at}"),
                Access::Notify => format!("it has notified at {at}"),
                Access::AddPermits => format!("it has added permits at {at}"),
                Access::ForgetPermit => format!("it has forgotten a permit at {at}"),
                Access::LeavePermit => format!("it has leaked or handed on its permit from {at}"),
            });
        }
        details
    }

    /// Says where a message went. The sender of a reply is unknown until it sends, but it usually
    /// travels in a request, so this leads to the actor that owes the reply.
    fn receivers(&self, sender: u32, access: Access, channel: u32) -> String {
        let receivers = self.graph.peers(&waits::Wait {
            waiter: sender,
            target: waits::Target::Signal(Object::Channel(channel), Signal::Capacity),
            site: Origin::Unknown,
        });
        if receivers.is_empty() {
            return ", and nobody was seen to receive from that channel".to_owned();
        }
        let mut parts = Vec::new();
        for receiver in receivers.iter().take(N_RECEIVERS_MAX) {
            let mut part = format!(" to {}", self.actor(receiver.actor));
            // A receiver without a recorded wait may be polling the channel.
            let state = self
                .snapshot
                .actors
                .get(&receiver.actor)
                .map(|entry| &entry.state);
            let is_known = state.is_none_or(|state| {
                !state.waits.is_empty() || matches!(state.status, Status::Ended(_))
            });
            if access == Access::Send
                && is_known
                && !self.awaits(receiver.actor, channel, Signal::Message)
            {
                let at = receiver.site.and_then(|origin| self.cite(origin.line()?));
                part += &format!(", which is no longer receiving{}", position(" at", at));
            }
            parts.push(part);
        }
        if receivers.len() > N_RECEIVERS_MAX {
            parts.push(format!(" to {} more", receivers.len() - N_RECEIVERS_MAX));
        }
        parts.join(", or")
    }

    fn awaits(&self, actor: u32, channel: u32, signal: Signal) -> bool {
        let target = waits::Target::Signal(Object::Channel(channel), signal);
        self.graph
            .waits_of(actor)
            .iter()
            .any(|wait| wait.target == target)
    }
}

/// Quotes the cited lines. Only a test is sure to run beside the source that it was built from.
fn quotations(mut cited: Vec<(String, u32)>) -> String {
    let mut text = String::new();
    let Some(root) = SETTINGS.root().filter(|_| SETTINGS.is_test) else {
        return text;
    };
    let n_more = cited.len().saturating_sub(N_QUOTED_LINES_MAX);
    cited.truncate(N_QUOTED_LINES_MAX);
    cited.sort();
    for places in cited.chunk_by(|left, right| left.0 == right.0) {
        let file = &places[0].0;
        let Ok(source) = std::fs::read_to_string(Path::new(root).join(file)) else {
            continue;
        };
        text += &format!("\n  lines of {file}:");
        for (line, number) in source.lines().zip(1..) {
            // The next line shows what a spawn runs, or what follows a wait.
            let has_words = line.contains(char::is_alphanumeric);
            if places
                .iter()
                .any(|place| place.1 == number || (has_words && place.1 + 1 == number))
            {
                text += &format!("\n  {number:5} | {:.N_QUOTED_CHARS_MAX$}", line.trim());
            }
        }
    }
    if n_more > 0 {
        text += &format!("\n  and {n_more} more lines");
    }
    text
}

fn outputs(snapshot: &Snapshot, tests: &BTreeSet<&str>) -> String {
    if SETTINGS.is_test && !cfg!(std_internals) {
        return "\n  with this compiler, a test's output is shown only under `-- --nocapture`"
            .to_owned();
    }
    let actors = snapshot.actors.values().map(|entry| &*entry.actor);
    actors
        .filter(|actor| tests.contains(actor.test))
        .filter_map(harness::output_section)
        .collect()
}

fn name(snapshot: &Snapshot, id: u32) -> String {
    let Some(ActorState { actor, .. }) = snapshot.actors.get(&id) else {
        return format!("thread or task {id}");
    };
    match (actor.role, actor.spawned_at) {
        (Role::Root, _) => format!("thread `{}`", actor.test),
        (role, Some(at)) => format!("{} {id} (spawned at {at})", role.noun()),
        (role, None) => format!("{} {id} (of a library)", role.noun()),
    }
}

fn position(preposition: &str, at: Option<Line>) -> String {
    at.map_or_else(String::new, |at| format!("{preposition} {at}"))
}
