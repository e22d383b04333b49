//! The words of a story that all its renderings share. Names from the source are between backticks.

use std::collections::BTreeSet;

use interlock_model_runner::internal::story::{
    Action, ActorKind, Awaited, IoVerb, Quote, Site, Step, Story, Stuck,
};
use interlock_model_runner::internal::{LockMode, ObjectKind};

use super::sentences::sentences;
use crate::text::visible::visible_line;

/// The number of steps whose source is shown, and of callers that are listed for each.
const EXCERPTS_MAX: usize = 4;
const CALLERS_MAX: usize = 5;
/// The number of characters of a name or a call.
const CODE_CHARS_MAX: usize = 72;
/// The length from which a function, such as a test, is left out of its variable's name.
const FUNCTION_CHARS_MAX: usize = 12;

type NumberedLine<'a> = (u32, &'a str);

/// A story in words.
pub(crate) struct RenderedStory<'a> {
    /// The race, or each wait with the reason why it never ends.
    pub(crate) sentences: Vec<String>,
    /// The names of the actors that have steps.
    pub(crate) columns: Vec<String>,
    pub(crate) rows: Vec<Row<'a>>,
    /// The rows whose source a reader needs.
    pub(crate) excerpts: Vec<usize>,
}

/// A step in words.
pub(crate) struct Row<'a> {
    /// The step's number. One that did not happen has none.
    pub(crate) number: String,
    pub(crate) actor: String,
    pub(crate) column: usize,
    /// The step's file without its directory, and its line.
    pub(crate) place: String,
    /// The action, after the calls that it is in.
    pub(crate) text: String,
    /// The step's part in the failure.
    pub(crate) mark: Option<&'static str>,
    /// The label of the step's source.
    pub(crate) label: String,
    pub(crate) step: &'a Step,
    is_racing: bool,
    /// `true` if the outermost call is only the closure that was spawned.
    starts_in_closure: bool,
}

impl<'a> RenderedStory<'a> {
    pub(crate) fn of(story: &'a Story) -> RenderedStory<'a> {
        let mut actors = Vec::from_iter(story.steps.iter().map(|step| step.actor));
        actors.sort_unstable();
        actors.dedup();
        let rows = (0..).zip(&story.steps).map(|(at, step)| Row {
            number: number(story, at),
            column: actors.partition_point(|actor| *actor < step.actor),
            actor: actor(story, step.actor),
            place: place(story, step),
            text: match step.missing {
                true => format!("({}{})", callers(story, step), action(story, at)),
                false => callers(story, step) + &action(story, at),
            },
            mark: mark(story, at),
            label: label(story, at),
            step,
            is_racing: story.race.is_some_and(|it| it.early == at || it.late == at),
            starts_in_closure: matches!(&step.calls[..], [.., called, _] if is_own_function(story, step, called)),
        });
        RenderedStory {
            sentences: sentences(story),
            columns: (actors.iter().map(|at| plain(&story.actors[*at].name))).collect(),
            rows: rows.collect(),
            excerpts: excerpts(story),
        }
    }
}

impl Row<'_> {
    /// Returns the step's source with the lines that explain it: for a lock, those that it guards.
    pub(crate) fn source(&self) -> Option<(&Site, &Quote, Vec<NumberedLine<'_>>)> {
        let site = self.step.calls.first()?;
        let quote = site.quote.as_ref()?;
        let (n_before, n_after) = match self.step.action {
            Action::Lock { .. } | Action::Start | Action::Resume if self.is_racing => (1, 4),
            Action::Wait { .. } if self.is_racing => (3, 0),
            _ if site.dependency || site.code.is_none() => (2, 2),
            _ => (0, 0),
        };
        let wanted = quote.start.0.saturating_sub(n_before)..=quote.end.0.saturating_add(n_after);
        let numbered = (quote.first_line..=u32::MAX).zip(quote.lines.iter().map(String::as_str));
        let mut lines = Vec::from_iter(numbered.filter(|(number, _)| wanted.contains(number)));
        let is_idle = |(number, line): &(u32, &str)| {
            *number != quote.end.0 && !line.contains(char::is_alphanumeric)
        };
        // A line that is indented less than its block's end begins something else.
        let indent = |line: &str| line.len() - line.trim_start().len();
        let own = lines.iter().find(|(number, _)| *number == quote.start.0)?.1;
        let closing = lines.iter().position(|(number, line)| {
            *number > quote.end.0 && line.trim().starts_with('}') && indent(line) < indent(own)
        });
        lines.truncate(closing.unwrap_or(usize::MAX));
        while lines.pop_if(|line| is_idle(line)).is_some() {}
        lines.drain(..lines.iter().take_while(|line| is_idle(line)).count());
        Some((site, quote, lines))
    }

    /// Returns the calls that lead to the step: above all those from one file into another.
    pub(crate) fn callers(&self) -> Vec<String> {
        let calls = &self.step.calls[..self.step.calls.len() - usize::from(self.starts_in_closure)];
        let mut listed = Vec::from_iter(1..calls.len());
        listed.dedup_by_key(|at| (&calls[*at].file, calls[*at].line));
        listed.sort_by_key(|&at| {
            let (callee, caller) = (&calls[at - 1], &calls[at]);
            let enters_dependency = callee.dependency && !caller.dependency;
            (at > 1 && !enters_dependency, callee.file == caller.file)
        });
        listed.truncate(CALLERS_MAX);
        listed.sort_unstable();
        Vec::from_iter(listed.into_iter().map(|at| {
            let site = &calls[at];
            let call = site.code.as_ref().map(|call| format!(": {}", code(call)));
            let place = plain_line(&format!("{}:{}", site.file, site.line));
            format!(
                "called from {} at {place}{}",
                code(&site.function),
                call.unwrap_or_default()
            )
        }))
    }
}

/// Returns a user's text without the characters that mean something here.
fn plain_line(text: &str) -> String {
    visible_line(text).replace('`', "'")
}

fn plain(text: &str) -> String {
    match text.char_indices().nth(CODE_CHARS_MAX) {
        Some((end, _)) => plain_line(&text[..end]) + "..",
        None => plain_line(text),
    }
}

pub(super) fn code(text: &str) -> String {
    format!("`{}`", plain(text))
}

pub(super) fn actor(story: &Story, at: usize) -> String {
    match story.actors[at].kind {
        ActorKind::Test => "the test".to_owned(),
        ActorKind::Thread | ActorKind::Task | ActorKind::Future => code(&story.actors[at].name),
    }
}

/// Returns an object's name with that of its type or function, or else its kind.
pub(super) fn object(story: &Story, at: Option<usize>) -> String {
    let object = at.map(|at| &story.objects[at]);
    let kind = object.and_then(|object| object.kind);
    let noun = match (object.and_then(|object| object.name.as_ref()), kind) {
        (Some(name), Some(ObjectKind::File)) => return format!("the file {}", code(name)),
        (Some(name), _) => {
            let (whole, own) = (last_segments(name, 2), last_segments(name, 1));
            let has_long_function = whole.starts_with(char::is_lowercase)
                && whole.len() > own.len() + FUNCTION_CHARS_MAX;
            return code(if has_long_function { own } else { whole });
        }
        (None, Some(ObjectKind::Atomic)) => "an atomic",
        (None, Some(ObjectKind::Channel)) => "a channel",
        (None, Some(ObjectKind::Task)) => "a task",
        (None, Some(ObjectKind::Lock | ObjectKind::AsyncLock | ObjectKind::Shard)) => "a lock",
        (None, _) => "a shared object",
    };
    noun.to_owned()
}

/// Returns the words for a step's object, given its name. A channel has the name of one of its ends,
/// and the step may use the other.
pub(super) fn as_used(story: &Story, step: &Step, name: &str) -> String {
    let channel = step.object.map(|at| &story.objects[at]);
    let channel = channel.filter(|it| it.kind == Some(ObjectKind::Channel));
    let end = channel.and_then(|it| last_segments(it.name.as_ref()?, 1).split(" #").next());
    let code = step.calls.first().and_then(|site| site.code.as_ref());
    match end {
        Some(end) if !code.is_some_and(|it| it.contains(end)) => format!("the channel of {name}"),
        _ => name.to_owned(),
    }
}

/// Returns an object's own name, if that is enough to tell it from the others.
fn short_object(story: &Story, at: Option<usize>) -> String {
    let short = |at: usize| Some(last_segments(story.objects[at].name.as_ref()?, 1));
    let is_unique = |name: &&str| {
        (0..story.objects.len())
            .filter(|it| short(*it) == Some(name))
            .count()
            == 1
            && !name.starts_with(|char: char| char.is_ascii_digit())
    };
    at.and_then(short)
        .filter(is_unique)
        .map_or_else(|| object(story, at), code)
}

pub(super) fn last_segments(path: &str, n: usize) -> &str {
    let head = path.split(['(', '[']).next().unwrap_or(path);
    let start = head.rmatch_indices("::").nth(n - 1);
    start.map_or(path, |(at, _)| &path[at + 2..])
}

pub(super) fn number(story: &Story, at: usize) -> String {
    let n_taken = story.steps[..=at]
        .iter()
        .filter(|step| !step.missing)
        .count();
    String::from_iter((!story.steps[at].missing).then(|| n_taken.to_string()))
}

/// Returns the file and line of a step. If another file of the story has the same name, it gets its crate, or else its
/// folder.
fn place(story: &Story, step: &Step) -> String {
    let Some(site) = step.calls.first().filter(|_| step.action != Action::End) else {
        return String::new();
    };
    let name = file_name(site);
    let others = story.steps.iter().filter_map(|step| step.calls.first());
    let namesakes =
        Vec::from_iter(others.filter(|it| it.file != site.file && file_name(it) == name));
    let name = match crate_of(&site.file) {
        _ if namesakes.is_empty() => name,
        Some(owner) if namesakes.iter().all(|it| crate_of(&it.file) != Some(owner)) => {
            format!("{owner}/{name}")
        }
        _ => site.file.clone(),
    };
    format!("{}:{}", plain(&name), site.line)
}

/// Returns a file's name, with its folder or crate if the name alone says nothing.
fn file_name(site: &Site) -> String {
    let (folder, name) = site.file.rsplit_once('/').unwrap_or(("", &site.file));
    let owner = match name {
        "mod.rs" => folder.rsplit('/').next(),
        "lib.rs" if site.dependency => crate_of(&site.file),
        _ => None,
    };
    String::from_iter(owner.map(|owner| format!("{owner}/"))) + name
}

/// Returns the folder of a file's package, unless that is the workspace's root.
fn crate_of(file: &str) -> Option<&str> {
    let (package, _) = ["/src/", "/tests/"]
        .iter()
        .find_map(|folder| file.split_once(folder))?;
    let name = package.rsplit('/').next()?.split('.').next()?;
    Some(without_version(name))
}

fn without_version(package: &str) -> &str {
    let parts = package
        .rsplit_once('-')
        .filter(|(_, major)| major.parse::<u32>().is_ok());
    parts.map_or(package, |(name, _)| name)
}

/// Returns the functions below an actor's own that a step is in, such as `remap > start: `.
fn callers(story: &Story, step: &Step) -> String {
    let actor = &story.actors[step.actor];
    let mut calls = step.calls.as_slice();
    let is_own = |site: &Site| {
        actor.spawned.iter().any(|it| it.function == site.function)
            || is_own_function(story, step, site)
    };
    if actor.kind == ActorKind::Test {
        calls = &calls[..calls.len().saturating_sub(1)];
    }
    while let [inner @ .., outer] = calls
        && (is_own(outer) || outer.function.is_empty())
    {
        calls = inner;
    }
    let name = |site: &Site| match last_segments(&site.function, 1) {
        "clone" | "drop" | "new" | "poll" | "poll_next" => plain(&site.function),
        method => plain(method),
    };
    match calls {
        [] => String::new(),
        [only] => format!("{}: ", name(only)),
        [inner, .., outer] => format!("{} > {}: ", name(outer), name(inner)),
    }
}

/// Returns `true` if a step's actor is named after the function of a site.
pub(super) fn is_own_function(story: &Story, step: &Step, site: &Site) -> bool {
    story.actors[step.actor].name.split(' ').next() == Some(last_segments(&site.function, 1))
}

/// Returns a step's call as it is written, or else by the name of its function.
pub(super) fn call(step: &Step) -> Option<String> {
    let named = Some(step.method.as_str()).filter(|method| !method.is_empty());
    written_call(step).or(named).map(code)
}

/// Returns a step's code, unless the compiler has made the call, as for a `for` loop or a drop.
fn written_call(step: &Step) -> Option<&str> {
    let code = step.calls.first()?.code.as_deref()?;
    let is_written = match last_segments(&step.method, 1) {
        "drop" => code.contains("drop("),
        _ => code.ends_with([')', '}']) || code.ends_with(".await"),
    };
    is_written.then_some(code)
}

/// Returns the present and the past tense of a use of a file.
pub(super) fn io_verb(verb: IoVerb) -> (&'static str, &'static str) {
    match verb {
        IoVerb::Inspect => ("looks at", "looked at"),
        IoVerb::Open => ("opens", "opened"),
        IoVerb::OpenToWrite => ("begins to write", "began to write"),
        IoVerb::Read => ("reads", "read"),
        IoVerb::Create => ("creates", "created"),
        IoVerb::Write => ("writes to", "wrote to"),
        IoVerb::Replace => ("replaces", "replaced"),
        IoVerb::Remove => ("removes", "removed"),
    }
}

/// Returns the words after "waits", given the name of the object.
pub(super) fn awaited(story: &Story, at: usize, until: Awaited, object: &str) -> String {
    let step = &story.steps[at];
    let stuck = story.stuck.iter().filter(|stuck| stuck.step == at);
    let peers = Vec::from_iter(
        stuck
            .flat_map(|it| &it.peers)
            .map(|it| actor(story, it.actor)),
    );
    match (until, call(step)) {
        (Awaited::Lock, _) => format!("for {object}"),
        (Awaited::Permit, _) => format!("for a permit of {object}"),
        (Awaited::Message, _) => format!("for a message on {}", as_used(story, step, object)),
        (Awaited::Room, _) => format!("for room in {}", as_used(story, step, object)),
        (Awaited::Notification, _) => format!("for a notification on {object}"),
        (Awaited::Timer, _) => "for a timer".to_owned(),
        (Awaited::Child, _) => "for a child process".to_owned(),
        (Awaited::Io, _) => "for a socket or pipe".to_owned(),
        (Awaited::End, _) if !peers.is_empty() => format!("for {} to end", peers.join(" and ")),
        (Awaited::End, Some(call)) => format!("in {call}"),
        (_, Some(call)) if is_bare(story, step) => format!("in {call} on {object}"),
        (_, Some(call)) => match own_poll(step) {
            Some(poll) => format!("for a wake-up of {poll}"),
            None => format!("for a wake-up at {call}"),
        },
        (_, None) => "for a wake-up".to_owned(),
    }
}

/// Returns the hand-written `poll` in which a wait begins, unless that polls another future. The wait is then placed at its
/// last use of the waker, which is not what it waits for.
fn own_poll(step: &Step) -> Option<String> {
    let site = step.calls.first()?;
    let is_poll = last_segments(&site.function, 1).starts_with("poll");
    let polls_another = site.code.as_ref()?.contains("poll");
    (is_poll && !polls_another).then(|| code(&site.function))
}

/// Returns the step in which an actor has last stored or compared its waker before a wait.
pub(super) fn last_use_of_waker(story: &Story, wait: usize) -> Option<usize> {
    story.steps[..wait].iter().rposition(|step| {
        step.actor == story.steps[wait].actor
            && matches!(step.action, Action::KeepWaker | Action::CompareWaker)
    })
}

/// Returns the last poll of the user's future, if a wait is only that of a dependency's `block_on`.
/// The executor's own lock or condition variable says nothing about the hang.
pub(super) fn last_poll(story: &Story, stuck: &Stuck) -> Option<usize> {
    let wait = &story.steps[stuck.step];
    let foreign = Vec::from_iter(wait.calls.iter().take_while(|site| site.dependency));
    let is_parked = stuck.peers.is_empty()
        && last_segments(&foreign.last()?.function, 1) == "block_on"
        && foreign
            .iter()
            .any(|site| last_segments(&site.function, 1) == "park");
    let own = story.steps[..stuck.step].iter().rposition(|step| {
        step.actor == wait.actor && step.calls.first().is_some_and(|site| !site.dependency)
    })?;
    let is_poll = last_segments(&story.steps[own].calls[0].function, 1).starts_with("poll");
    (is_parked && is_poll).then_some(own)
}

/// Returns `true` if a step's object has a name, which its call does not show.
fn is_bare(story: &Story, step: &Step) -> bool {
    written_call(step).is_none()
        && step
            .object
            .is_some_and(|at| story.objects[at].name.is_some())
}

/// Returns `true` if a step takes a lock without a call of its own, as inside the method of a sharded map.
fn is_within_call(step: &Step) -> bool {
    step.method.is_empty() && written_call(step).is_some()
}

pub(super) fn action(story: &Story, at: usize) -> String {
    let step = &story.steps[at];
    let object = short_object(story, step.object);
    let at_call = |words: &str| match call(step) {
        Some(call) => format!("{words} {call}"),
        None => format!("{words} this line"),
    };
    match &step.action {
        Action::Read { value } => format!("{object} is {}", plain(value)),
        Action::Write { after, .. } if step.missing => format!("{object} -> {}", plain(after)),
        Action::Write { before, after } => {
            format!("{object}: {} -> {}", plain(before), plain(after))
        }
        Action::Lock { brief: true, .. } if is_within_call(step) => call(step).unwrap_or_default(),
        Action::Lock { mode, brief } => {
            let verb = match mode {
                Some(LockMode::Read | LockMode::RecursiveRead) => "read-locks",
                Some(LockMode::Permit) => "takes a permit of",
                _ => "locks",
            };
            format!(
                "{verb} {object}{}",
                if *brief { ", and releases it" } else { "" }
            )
        }
        Action::Unlock => format!("releases {object}"),
        Action::DropSender => format!("drops a sender of {object}"),
        Action::DropReceiver => format!("drops a receiver of {object}"),
        Action::Io { verb } if step.object.is_none() => {
            format!("{} a socket or pipe", io_verb(*verb).0)
        }
        Action::Io { verb } => format!("{} {object}", io_verb(*verb).0),
        Action::Wait { until } => format!("waits {}", awaited(story, at, *until, &object)),
        Action::KeepWaker => "leaves its waker".to_owned(),
        Action::CompareWaker => "compares its waker with a stored one".to_owned(),
        Action::Start => "starts".to_owned(),
        Action::Resume => at_call("goes on after"),
        Action::TimeOut => at_call("times out in"),
        Action::Spawn { actor: child } => format!("spawns {}", actor(story, *child)),
        Action::Join { actor: child } => format!("joins {}", actor(story, *child)),
        Action::End => "ends".to_owned(),
        Action::Cancel => at_call("is cancelled in"),
        Action::Panic => "panics".to_owned(),
        Action::Fail => "fails".to_owned(),
        Action::PassError => "passes on an error with `?`".to_owned(),
        Action::Error { text } => format!("a call fails: {}", plain_line(text)),
        Action::Fault { text } => plain_line(text),
        Action::Delay { text } => format!("time passes: {}", plain(text)),
        Action::StartChild => "starts a child process".to_owned(),
        Action::Call if is_bare(story, step) => format!("{} on {object}", at_call("calls")),
        Action::Call => call(step).unwrap_or_else(|| "runs this line".to_owned()),
    }
}

fn mark(story: &Story, at: usize) -> Option<&'static str> {
    let step = &story.steps[at];
    let is_stuck = story.stuck.iter().any(|stuck| stuck.step == at);
    let waits =
        is_stuck && matches!(step.action, Action::Wait { until } if until != Awaited::Timer);
    let (early, late) = story.race.map(|race| (race.early, race.late)).unzip();
    Some(match step.action {
        _ if step.missing => "has not happened",
        _ if early == Some(at) && waits => "too early, and for ever",
        _ if early == Some(at) => "too early",
        _ if late == Some(at) && waits => "too late, and for ever",
        _ if late == Some(at) => "too late",
        _ if story.race.is_some_and(|race| race.first_end == Some(at)) => "before the gap",
        _ if story.beside_child == Some(at) => "the child still runs",
        _ if story.unresumed.contains(&at) => "still here at the failure",
        _ if waits => "for ever",
        _ if is_stuck => "and never ends",
        Action::Fault { .. } => "the fault",
        _ => return None,
    })
}

fn label(story: &Story, at: usize) -> String {
    let step = &story.steps[at];
    let who = actor(story, step.actor);
    let words = match (story.race, &step.action) {
        (Some(race), _) if race.late == at => format!(".. before {who} gets here"),
        (Some(race), Action::Read { value }) if race.early == at => {
            format!("{who} reads {} here ..", code(value))
        }
        (Some(race), _) if race.first_end == Some(at) => format!("{who} begins here"),
        (Some(race), _) if race.early == at => format!("{who} gets here .."),
        (_, Action::Wait { .. }) => format!("{who} waits here"),
        (_, Action::Lock { .. }) => {
            format!("{who} takes {} here", short_object(story, step.object))
        }
        (_, Action::Panic) => format!("{who} panics here"),
        _ => format!("{who}: {}", action(story, at)),
    };
    match step.missing {
        true => words,
        false => format!("{}. {words}", number(story, at)),
    }
}

/// Returns the racing steps, or else the faults and the waits with their guards; then a failure's place.
fn excerpts(story: &Story) -> Vec<usize> {
    let steps = &story.steps;
    let all = || 0..steps.len();
    let racing = story
        .race
        .iter()
        .flat_map(|race| race.first_end.into_iter().chain([race.early, race.late]));
    let mut wanted = Vec::from_iter(racing.chain(story.beside_child));
    // A step whose line is shown for another needs no label of its own.
    let position = |at: usize| {
        steps[at]
            .calls
            .first()
            .map(|it| (&it.file, it.line, it.column))
    };
    if let [first_end, early, _] = wanted[..]
        && position(first_end) == position(early)
    {
        wanted.remove(0);
    }
    wanted.extend(all().filter(|at| matches!(steps[*at].action, Action::Fault { .. })));
    for stuck in &story.stuck {
        let is_join = steps[stuck.step].action
            == Action::Wait {
                until: Awaited::End,
            };
        if story.race.is_none() && !is_join {
            let guards = stuck.peers.iter().filter_map(|peer| peer.step);
            wanted.extend(guards.filter(|at| matches!(steps[*at].action, Action::Lock { .. })));
            wanted.push(last_poll(story, stuck).unwrap_or(stuck.step));
        }
    }
    if story.race.is_none() {
        let mut lines = BTreeSet::new();
        wanted.retain(|at| lines.insert(position(*at)));
        wanted.truncate(EXCERPTS_MAX);
        wanted.sort_unstable();
    }
    let last_wakers = story
        .stuck
        .iter()
        .filter_map(|it| last_use_of_waker(story, it.step));
    wanted.extend(
        last_wakers
            .filter(|at| steps[*at].action == Action::CompareWaker)
            .take(1),
    );
    // The message has the line of a panic in the user's own code.
    let panic = all().find(|at| steps[*at].action == Action::Panic);
    let is_needed = |at: &usize| steps[*at].calls.first().is_some_and(|site| site.dependency);
    wanted.extend(panic.filter(|at| wanted.is_empty() || is_needed(at)));
    wanted.dedup();
    wanted
}

#[cfg(test)]
mod tests {
    use super::*;

    fn places<const N: usize>(files: [&str; N]) -> Vec<String> {
        let steps = files.map(|file| Step {
            calls: vec![Site {
                file: file.to_owned(),
                line: 1,
                ..Site::default()
            }],
            ..Step::default()
        });
        let story = Story {
            steps: steps.to_vec(),
            ..Story::default()
        };
        story.steps.iter().map(|step| place(&story, step)).collect()
    }

    #[test]
    fn files_of_one_name_get_their_crates_or_else_their_folders() {
        assert_eq!(
            places(["crates/wal/src/lib.rs", "api/src/lib.rs", "api/src/pool.rs"]),
            ["wal/lib.rs:1", "api/lib.rs:1", "pool.rs:1"]
        );
        assert_eq!(
            places(["src/pool.rs", "tests/pool.rs"]),
            ["src/pool.rs:1", "tests/pool.rs:1"]
        );
    }

    #[test]
    fn a_hand_written_future_does_not_wait_for_its_last_use_of_the_waker() {
        let words = |code: &str| {
            let site = Site {
                function: "Gate::poll".to_owned(),
                code: Some(code.to_owned()),
                ..Site::default()
            };
            let step = Step {
                calls: vec![site],
                ..Step::default()
            };
            let story = Story {
                steps: vec![step],
                ..Story::default()
            };
            awaited(&story, 0, Awaited::WakeUp, "")
        };
        assert_eq!(words("waiters.any(..)"), "for a wake-up of `Gate::poll`");
        assert_eq!(words("rx.poll(cx)"), "for a wake-up at `rx.poll(cx)`");
    }
}
