//! The explanation of a hung process for the terminal: the conclusion, the parties, the gaps.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lints::internal::{Finding, Hang};
use interlock_lints::{
    BlockerKind, HangBlocker, HangConfidence, HangCycle, HangFrame, HangLock, HangParty, HangState,
    HangWait,
};
use interlock_source::{BodyKind, LockClass, Mode, Span};

use crate::findings::explanation::{short, short_path};
use crate::graph::class_name::short_name;
use crate::text::place::{Files, clipped, is_too_long};
use crate::text::visible::visible_line;

/// The most entries of one list that are shown. The JSON output has all.
const N_LISTED_MAX: usize = 5;

/// The most parties that are shown in full.
const N_PARTIES_MAX: usize = 20;

struct Text<'a> {
    hang: &'a Hang,
    files: &'a dyn Files,
    /// The short names that several locks have.
    ambiguous: BTreeSet<String>,
    lines: Vec<String>,
}

/// Renders the explanation of a dump as text.
#[must_use]
pub fn hang_text(hang: &Hang, files: &dyn Files) -> String {
    let mut text = Text {
        hang,
        files,
        ambiguous: ambiguous_names(hang),
        lines: Vec::new(),
    };
    text.conclusion();
    text.findings();
    text.parties();
    for gap in &hang.gaps {
        text.lines.push(String::new());
        text.lines.push(format!("note: {}", gap.message));
        text.lines.push(format!("  help: {}", gap.help));
    }
    let lines = text.lines.iter();
    lines.map(|line| visible_line(line) + "\n").collect()
}

fn ambiguous_names(hang: &Hang) -> BTreeSet<String> {
    let mut classes = BTreeSet::new();
    for party in &hang.parties {
        classes.extend(party.holds.iter().map(|guard| &guard.lock.class));
        if let Some(wait) = &party.wait {
            let locks = wait.alternatives.iter().chain([&wait.lock]);
            classes.extend(locks.map(|lock| &lock.class));
        }
    }
    let mut seen = BTreeSet::new();
    let names = classes.into_iter().map(short_name);
    names.filter(|name| !seen.insert(name.clone())).collect()
}

impl Text<'_> {
    fn conclusion(&mut self) {
        let hang = self.hang;
        self.list(&hang.cycles, "", Text::cycle);
        self.list(&hang.detected, "", |_, cycle| {
            let waits = cycle.waits.iter();
            let waits =
                waits.map(|(thread, lock)| format!("thread {thread} waits for lock {lock}"));
            let verdict = match cycle.is_blocked {
                true => "deadlock: deloxide reports that",
                false => "unexplained: deloxide only warns of an order of locks in which",
            };
            format!(
                "{verdict} {} (as numbered by deloxide)",
                listed(waits.collect())
            )
        });
        if !self.lines.is_empty() {
            return;
        }

        let mut waiters: Vec<&HangParty> = hang
            .parties
            .iter()
            .filter(|own| own.wait.is_some())
            .collect();
        // A party that waits for another waiter is not the cause.
        let is_queued = |party: &&HangParty| {
            let mut blockers = party.wait.iter().flat_map(|wait| &wait.blockers);
            blockers.any(|blocker| hang.parties[blocker.party].wait.is_some())
        };
        if !waiters.iter().all(is_queued) {
            waiters.retain(|party| !is_queued(party));
        }
        self.list(&waiters, "", |text, party| text.blocked(party));
        if !self.lines.is_empty() {
            return;
        }

        let is_in = |state| hang.parties.iter().any(|party| party.state == state);
        self.lines.push(String::from(if !hang.findings.is_empty() {
            "blocked: the lock is not identified, but the dump shows a wait at a line that \
             `check` reports"
        } else if is_in(HangState::Lock) {
            "unexplained: the dump shows a wait for a lock, but not which lock of the workspace"
        } else if is_in(HangState::Unknown) {
            "unexplained: the dump does not show what the process waits for"
        } else {
            "unexplained: nothing in the dump waits for a lock"
        }));
    }

    fn cycle(&self, cycle: &HangCycle) -> String {
        let parties: Vec<&HangParty> = cycle
            .parties
            .iter()
            .map(|at| &self.hang.parties[*at])
            .collect();
        let waits = || parties.iter().filter_map(|party| party.wait.as_ref());
        let mut locks: Vec<String> = waits().map(|wait| self.lock(&wait.lock)).collect();
        locks.dedup();
        let is_itself = |wait: &HangWait| {
            wait.blockers
                .iter()
                .any(|own| own.kind == BlockerKind::Itself)
        };
        let verdict = if cycle.is_certain {
            "deadlock"
        } else {
            "probable deadlock"
        };
        match parties[..] {
            [party] if waits().any(is_itself) => {
                let (subject, verb) = (subject(party), verb(party, "wait"));
                let holder = if party.ids.len() == 1 { "it" } else { "each" };
                format!(
                    "{verdict}: {subject} {verb} for {}, which {holder} holds itself",
                    listed(locks)
                )
            }
            _ => {
                let subjects = listed(parties.iter().map(|party| subject(party)).collect());
                format!(
                    "{verdict}: {subjects} wait for each other, on {}",
                    listed(locks)
                )
            }
        }
    }

    fn blocked(&self, party: &HangParty) -> String {
        let Some(wait) = &party.wait else {
            return String::new();
        };
        let cause = match (wait.blockers.first(), wait.suspended.first()) {
            (Some(blocker), _) => {
                let holder = &self.hang.parties[blocker.party];
                let verb = if blocker.is_certain {
                    verb(holder, "hold")
                } else {
                    "may hold".to_owned()
                };
                match blocker.kind {
                    BlockerKind::QueuedWriter => format!("behind {}", subject(holder)),
                    _ => format!("which {} {verb} ({})", subject(holder), activity(holder)),
                }
            }
            (None, Some(suspension)) => {
                let item = short_path(&suspension.since.item);
                format!("which a task that is suspended in `{item}` may hold")
            }
            (None, None) => "which no thread or task in the dump is known to hold".to_owned(),
        };
        let (subject, lock) = (subject(party), self.lock(&wait.lock));
        format!(
            "blocked: {subject} {} for {lock}, {cause}",
            waits(party, wait)
        )
    }

    fn findings(&mut self) {
        let hang = self.hang;
        let finding = |text: &Self, label: &str, finding: &Finding| {
            let place = text.location(finding.primary.span);
            format!(
                "  {label}: {} at {place}: {}",
                finding.lint.id,
                short(&finding.title())
            )
        };
        self.list(&hang.findings, "  ", |text, own| {
            finding(text, "finding", own)
        });
        self.list(&hang.suspects, "  ", |text, own| {
            finding(text, "suspect", own)
        });
        if hang.findings.is_empty() && !hang.cycles.is_empty() {
            self.lines
                .push("  finding: none; `check` does not report this".to_owned());
        }
        self.list(&hang.edges, "  ", |text, edge| {
            let (from, to) = (text.class(&edge.from), text.class(&edge.to));
            let lack = if edge.is_in_graph {
                ""
            } else {
                " (not in the lock graph)"
            };
            format!("  edge: `{from}` -> `{to}`{lack}")
        });
    }

    fn parties(&mut self) {
        let hang = self.hang;
        let waits = hang.parties.iter().filter_map(|party| party.wait.as_ref());
        let blocking: BTreeSet<usize> = waits
            .flat_map(|wait| &wait.blockers)
            .map(|own| own.party)
            .collect();
        let (mut brief, mut n_left_out) = (Vec::new(), 0);
        let mut outside: BTreeMap<(HangState, bool), HangParty> = BTreeMap::new();
        for (party_idx, party) in hang.parties.iter().enumerate() {
            if party.state == HangState::Lock || blocking.contains(&party_idx) {
                match party_idx < N_PARTIES_MAX {
                    true => self.party(party),
                    false => n_left_out += party.ids.len(),
                }
            } else if party.frames.is_empty() {
                let folded = outside.entry((party.state, party.is_task));
                let folded = folded.and_modify(|known| {
                    known.ids.extend(party.ids.iter().cloned());
                    known.name = None;
                });
                folded.or_insert_with(|| party.clone());
            } else if brief.len() < N_PARTIES_MAX {
                brief.push(party);
            } else {
                n_left_out += party.ids.len();
            }
        }

        if !brief.is_empty() || !outside.is_empty() {
            self.lines.push(String::new());
        }
        for party in brief.into_iter().chain(outside.values()) {
            let place = party
                .frames
                .first()
                .map(|frame| format!(", {}", self.frame(frame)));
            let line = format!("{}: {}", named(party), activity(party));
            self.lines.push(line + &place.unwrap_or_default());
            self.holds(party);
        }
        if n_left_out > 0 {
            let line = format!("{n_left_out} more are left out; `--message-format json` lists all");
            self.lines.push(line);
        }
    }

    fn party(&mut self, party: &HangParty) {
        self.lines.push(String::new());
        let mut frames = &party.frames[..];
        if let Some(wait) = &party.wait {
            let (lock, place) = (&wait.lock, &wait.lock.place);
            let (name, verb) = (self.lock(lock), waits(party, wait));
            let kind = format!("{}, {}", lock.lock_type, mode(lock));
            self.lines
                .push(format!("{} {verb} for {name} ({kind})", named(party)));
            let location = self.location(place.span);
            self.lines
                .push(format!("  in `{}` at {location}", short_path(&place.item)));
            self.quote(place.span);
            let own = frames.iter().position(|frame| frame.item == place.item);
            frames = &frames[own.map_or(0, |own| own + 1)..];
        } else {
            self.lines
                .push(format!("{}: {}", named(party), activity(party)));
            if let Some((first, outer)) = frames.split_first() {
                self.lines.push(format!("  {}", self.frame(first)));
                if first.has_line {
                    self.quote(first.span);
                }
                frames = outer;
            }
        }
        self.list(frames, "  ", |text, frame| {
            format!("  called {}", text.frame(frame))
        });
        self.holds(party);
        if let Some(wait) = &party.wait {
            self.causes(wait);
        }
    }

    fn holds(&mut self, party: &HangParty) {
        self.list(&party.holds, "  ", |text, guard| {
            let verb = if guard.is_certain {
                verb(party, "hold")
            } else {
                "may hold".to_owned()
            };
            let part = if guard.lock.is_permit {
                "a permit of "
            } else {
                ""
            };
            format!(
                "  {verb} {part}{} {}",
                text.lock(&guard.lock),
                text.since(&guard.lock)
            )
        });
    }

    fn causes(&mut self, wait: &HangWait) {
        self.list(&wait.blockers, "  ", Text::blocker);
        self.list(&wait.suspended, "  ", |text, own| {
            let (since, awaits) = (text.location(own.since.span), text.location(own.awaits));
            let item = short_path(&own.since.item);
            format!("  perhaps blocked by a suspended task: `{item}` holds the lock from {since} across the await at {awaits}")
        });
        if wait.blockers.is_empty() && wait.suspended.is_empty() {
            let line = "  no thread or task in the dump is known to hold the lock: its guard may be \
             stored, leaked, or on a stack that the dump lacks";
            self.lines.push(line.to_owned());
        }
        if wait.can_end {
            let line = "  the wait may also end by a timeout, another branch or another permit";
            self.lines.push(line.to_owned());
        }
        for doubt in &wait.doubts {
            self.lines.push(format!("  uncertain: {doubt}"));
        }
        self.list(&wait.alternatives, "  ", |text, lock| {
            let place = text.location(lock.place.span);
            format!("  the lock may also be {}, at {place}", text.lock(lock))
        });
    }

    fn blocker(&self, blocker: &HangBlocker) -> String {
        let (other, lock) = (&self.hang.parties[blocker.party], &blocker.lock);
        let blocked = if blocker.is_certain {
            "blocked"
        } else {
            "perhaps blocked"
        };
        let (who, since) = (subject(other), self.since(lock));
        let one_of = if other.ids.len() > 1 { "one of " } else { "" };
        match blocker.kind {
            BlockerKind::Itself => format!("  {blocked} by its own guard, held {since}"),
            BlockerKind::Holder => {
                format!("  {blocked} by the guard of {one_of}{who}, held {since}")
            }
            BlockerKind::QueuedWriter => {
                let place = self.location(lock.place.span);
                format!("  {blocked} by {who}: readers queue behind the write at {place}")
            }
        }
    }

    /// Adds a line for each of the first items, and counts the others.
    fn list<T>(&mut self, items: &[T], indent: &str, line: impl Fn(&Self, &T) -> String) {
        for item in items.iter().take(N_LISTED_MAX) {
            self.lines.push(line(self, item));
        }
        if items.len() > N_LISTED_MAX {
            self.lines
                .push(format!("{indent}and {} more", items.len() - N_LISTED_MAX));
        }
    }

    fn quote(&mut self, span: Span) {
        let start = span.range.start;
        let mut lines = self.files.text(span.file).lines();
        let line = lines
            .nth(start.line.saturating_sub(1) as usize)
            .unwrap_or_default();
        let line = match is_too_long(line) {
            true => clipped(line, start.column as usize),
            false => line.trim().to_owned(),
        };
        self.lines.push(format!("      {line}"));
    }

    fn frame(&self, frame: &HangFrame) -> String {
        let item = short_path(&frame.item);
        let part = match frame.kind {
            BodyKind::Closure => "a closure of ",
            BodyKind::AsyncBlock => "an async block of ",
            BodyKind::Function | BodyKind::AsyncFunction => "",
        };
        match frame.has_line {
            true => format!("in {part}`{item}` at {}", self.location(frame.span)),
            false => format!("in {part}`{item}`"),
        }
    }

    fn since(&self, lock: &HangLock) -> String {
        let reading = if lock.mode == Mode::Shared && !lock.is_permit {
            "for reading "
        } else {
            ""
        };
        let (place, item) = (self.location(lock.place.span), short_path(&lock.place.item));
        format!("{reading}since {place} in `{item}`")
    }

    fn location(&self, span: Span) -> String {
        format!("{}:{}", self.files.path(span.file), span.range.start.line)
    }

    fn lock(&self, lock: &HangLock) -> String {
        match &lock.expression {
            Some(expression) => format!("`{}` (as `{expression}`)", self.class(&lock.class)),
            None => format!("`{}`", self.class(&lock.class)),
        }
    }

    fn class(&self, class: &LockClass) -> String {
        match short_name(class) {
            name if self.ambiguous.contains(&name) => class.to_string(),
            name => name,
        }
    }
}

/// Returns `thread 3`, `threads 3 and 4` or `200 threads (3, 4, 5, ..)`.
fn subject(party: &HangParty) -> String {
    let noun = if party.is_task { "task" } else { "thread" };
    match &party.ids[..] {
        [id] => format!("{noun} {id}"),
        [first, second, third, _, ..] => {
            format!(
                "{} {noun}s ({first}, {second}, {third}, ..)",
                party.ids.len()
            )
        }
        ids => format!("{noun}s {}", listed(ids.to_vec())),
    }
}

fn named(party: &HangParty) -> String {
    match &party.name {
        Some(name) => format!("{} \"{name}\"", subject(party)),
        None => subject(party),
    }
}

fn verb(party: &HangParty, plural: &str) -> String {
    let ending = if party.ids.len() == 1 { "s" } else { "" };
    format!("{plural}{ending}")
}

fn waits(party: &HangParty, wait: &HangWait) -> String {
    let adverb = match wait.confidence {
        HangConfidence::Certain => "certainly",
        HangConfidence::Probable => "probably",
        HangConfidence::Possible => "possibly",
    };
    format!("{adverb} {}", verb(party, "wait"))
}

fn activity(party: &HangParty) -> String {
    if let (HangState::Lock, Some(function)) = (party.state, &party.inside) {
        return format!("waiting for a lock inside `{function}`");
    }
    String::from(match party.state {
        HangState::Lock if party.wait.is_some() => "waiting for a lock",
        HangState::Lock => "waiting for a lock that is not identified",
        HangState::Channel => "waiting for a channel",
        HangState::Join => "waiting to join a thread or task",
        HangState::Signal if party.is_task => "waiting for a notification",
        HangState::Signal => "waiting for a condition variable",
        HangState::Barrier => "waiting at a barrier",
        HangState::Once => "waiting for an initialisation",
        HangState::Future => "waiting for a future",
        HangState::Parked => "parked",
        HangState::Sleep => "sleeping",
        HangState::Io => "in input or output",
        HangState::Running => "not in a wait that the tool recognises",
        HangState::Unknown => "in functions without names",
        HangState::Idle => "idle in a runtime",
    })
}

fn mode(lock: &HangLock) -> &'static str {
    match lock.mode {
        _ if lock.is_permit => "a permit",
        Mode::Shared => "shared",
        Mode::Exclusive => "exclusive",
    }
}

fn listed(mut words: Vec<String>) -> String {
    let n_more = words.len().saturating_sub(N_LISTED_MAX);
    words.truncate(N_LISTED_MAX);
    words.extend((n_more > 0).then(|| format!("{n_more} more")));
    match words.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => words.concat(),
    }
}
