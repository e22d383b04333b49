//! The sentences with which a story begins: its race, and why each of its waits never ends.

use interlock_model_runner::internal::Subject;
use interlock_model_runner::internal::story::{
    Action, ActorKind, Awaited, Fate, Peer, Race, Site, Step, Story, Stuck,
};

use super::words::{
    actor, as_used, awaited, call, code, io_verb, is_own_function, last_poll, last_segments,
    last_use_of_waker, number, object,
};

pub(super) fn sentences(story: &Story) -> Vec<String> {
    let mut sentences = Vec::from_iter(story.race.map(|it| race(story, it)));
    sentences.extend(story.race.and_then(|it| interruption(story, it)));
    sentences.extend(story.beside_child.map(|at| look_beside_child(story, at)));
    sentences.extend(story.stuck.iter().map(|stuck| wait(story, stuck)));
    sentences.dedup();
    sentences
}

/// Returns the kind of a story's bug, and the bug in a few words.
pub(crate) fn bug_of(story: &Story) -> Option<(&'static str, String)> {
    if !story.stuck.is_empty() {
        let deadlocked = deadlocked(story);
        let mut waits = deadlocked.iter().copied().chain(&story.stuck);
        let named = waits.find_map(|stuck| hang(story, stuck));
        return Some((
            if deadlocked.is_empty() {
                "hang"
            } else {
                "deadlock"
            },
            named.unwrap_or("a thread or task never ends".to_owned()),
        ));
    }
    let bug = match story.race?.object {
        at @ Some(_) => format!("the result depends on who uses {} first", object(story, at)),
        None => "the result depends on the order of two steps".to_owned(),
    };
    Some(("race", bug))
}

/// Returns the waits for locks that are in a cycle of such waits, or behind one.
fn deadlocked(story: &Story) -> Vec<&Stuck> {
    let step_of = |stuck: &Stuck| &story.steps[stuck.step];
    let mut waits = Vec::from_iter(&story.stuck);
    waits.retain(|it| {
        matches!(
            step_of(it).action,
            Action::Wait {
                until: Awaited::Lock
            }
        )
    });
    loop {
        let waiters = Vec::from_iter(waits.iter().map(|it| step_of(it).actor));
        waits.retain(|it| it.peers.iter().any(|peer| waiters.contains(&peer.actor)));
        if waits.len() == waiters.len() {
            return waits;
        }
    }
}

/// Names an endless wait by its object, or else by the user's function in which it is.
fn hang(story: &Story, stuck: &Stuck) -> Option<String> {
    if let Some(poll) = last_poll(story, stuck) {
        return Some(format!(
            "{} is never woken",
            code(&story.steps[poll].calls[0].function)
        ));
    }
    let step = &story.steps[stuck.step];
    let name = step.object.and_then(|at| story.objects[at].name.as_ref());
    if name.is_some_and(|name| !name.contains('(')) && !step.calls.first()?.dependency {
        return Some(format!(
            "a wait for {} never ends",
            object(story, step.object)
        ));
    }
    let site = step
        .calls
        .iter()
        .find(|it| !it.dependency && !it.function.is_empty())?;
    let waits = matches!(step.action, Action::Wait { until } if until != Awaited::End);
    waits.then(|| format!("a wait in {} never ends", code(&site.function)))
}

fn race(story: &Story, race: Race) -> String {
    let (early, late) = (&story.steps[race.early], &story.steps[race.late]);
    let (first, second) = match race.object {
        Some(_) => {
            let name = object(story, race.object);
            let other_end = [early, late]
                .map(|step| as_used(story, step, &name))
                .into_iter()
                .find(|it| *it != name);
            (other_end.unwrap_or(name), "it".to_owned())
        }
        None => (object(story, early.object), object(story, late.object)),
    };
    let mut text = format!(
        "{} before {}{}.",
        deed(story, race.early, &first, race),
        deed(story, race.late, &second, race),
        if has_quit(story, race.early) {
            ", and then ended"
        } else {
            ""
        }
    );
    let noun = story.subject.noun();
    text += &match story.subject {
        _ if race.endless => format!(" In the other order, the {noun} gets well past this point."),
        Subject::Test => " In the other order, the test passes.".to_owned(),
        Subject::Pair => " In the other order, both tests pass.".to_owned(),
        Subject::Program => " In the other order, the program succeeds.".to_owned(),
    };
    // The report of a pair says what its tests share.
    if race.object.is_none() && story.subject != Subject::Pair {
        text += " The object on which they meet is not known.";
    }
    capitalised(&text)
}

/// Returns `true` if an actor that could have ended a wait does nothing but end after a step.
fn has_quit(story: &Story, at: usize) -> bool {
    let actor = story.steps[at].actor;
    let later = story.steps[at + 1..]
        .iter()
        .filter(|step| step.actor == actor && !step.missing);
    let mut peers = story.stuck.iter().flat_map(|stuck| &stuck.peers);
    let is_due = |peer: &Peer| peer.step.is_some_and(|at| story.steps[at].missing);
    peers.any(|peer| peer.actor == actor && is_due(peer))
        && later
            .map(|step| &step.action)
            .find(|it| **it != Action::Unlock)
            == Some(&Action::End)
}

/// Names both ends of the update that a race interrupts.
fn interruption(story: &Story, race: Race) -> Option<String> {
    let ends = [race.first_end?, race.late];
    let [first, second] = ends.map(|at| story.steps[at].calls.iter().rev());
    let (first, second) = first
        .zip(second)
        .find(|(a, b)| (a.line, a.column) != (b.line, b.column))?;
    let end = |at: usize, site: &Site| {
        let step = match story.steps[at].missing {
            true => format!("line {}", site.line),
            false => format!("step {}", number(story, at)),
        };
        site.code
            .as_ref()
            .map_or(step.clone(), |call| format!("{} ({step})", code(call)))
    };
    let late = &story.steps[race.late];
    let is_outermost = late.calls.last() == Some(second) || is_own_function(story, late, second);
    let within = if is_outermost {
        String::new()
    } else {
        format!(" in {}", code(&second.function))
    };
    Some(format!(
        "That interrupts {}{within}, between {} and {}.",
        actor(story, late.actor),
        end(ends[0], first),
        end(ends[1], second)
    ))
}

fn look_beside_child(story: &Story, at: usize) -> String {
    let step = &story.steps[at];
    let verb = match step.action {
        Action::Io { verb } => io_verb(verb).1,
        _ => "used",
    };
    capitalised(&format!(
        "{} {verb} {} (step {}) while a child process was still running.",
        actor(story, step.actor),
        object(story, step.object),
        number(story, at)
    ))
}

/// Says what an actor did in a racing step, and in which function.
fn deed(story: &Story, at: usize, object: &str, race: Race) -> String {
    let step = &story.steps[at];
    let call = call(step).unwrap_or_else(|| "its last step".to_owned());
    let words = match &step.action {
        // The step only marks the point at which the order is decided.
        Action::Read { .. } | Action::Write { .. } | Action::Lock { .. }
            if race.object.is_none() =>
        {
            format!("reached {call}")
        }
        // In the other order, this call has changed the value.
        Action::Read { .. } if at == race.late && step.method != "load" => {
            format!("called {} on {object}", code(&step.method))
        }
        Action::Read { value } => format!("read {} from {object}", code(value)),
        Action::Write { after, .. } => format!("set {object} to {}", code(after)),
        Action::Lock { .. } if race.reader == Some(at) => format!("read {object}"),
        Action::Lock { .. } if race.reader.is_some() => format!("changed {object}"),
        Action::Lock { .. } => format!("acquired {object}"),
        Action::Unlock => format!("released {object}"),
        Action::DropSender => format!("dropped a sender of {object}"),
        Action::DropReceiver => format!("dropped a receiver of {object}"),
        Action::Io { verb } if step.object.is_none() => {
            format!("{} a socket or pipe", io_verb(*verb).1)
        }
        Action::Io { verb } => format!("{} {object}", io_verb(*verb).1),
        Action::Wait { .. } if race.object.is_some() => format!("began to wait for {object}"),
        Action::Wait { .. } => format!("began to wait at {call}"),
        Action::TimeOut if race.object.is_some() => format!("timed out on {object}"),
        Action::TimeOut => format!("timed out at {call}"),
        Action::Spawn { actor: child } => format!("spawned {}", actor(story, *child)),
        Action::Join { actor: child } => format!("joined {}", actor(story, *child)),
        Action::Start => return format!("{} started", actor(story, step.actor)),
        Action::End => return format!("{} ended", actor(story, step.actor)),
        Action::Cancel => "was cancelled".to_owned(),
        Action::Panic => "panicked".to_owned(),
        Action::Call
            if race.object.is_some()
                && !step.method.is_empty()
                && !step.method.ends_with("::poll") =>
        {
            format!("called {} on {object}", code(&step.method))
        }
        Action::Call if race.object.is_some() => format!("used {object} with {call}"),
        Action::Call => format!("ran {call}"),
        _ => format!("went on from {call}"),
    };
    // An actor may have its name from the function that the other one is in.
    let other = &story.steps[if at == race.early {
        race.late
    } else {
        race.early
    }];
    let own = &story.actors[step.actor];
    let is_namesake = |site: &Site| last_segments(&site.function, 1) == own.name;
    let who = match own.kind != ActorKind::Test && other.calls.first().is_some_and(is_namesake) {
        true => format!("the {} {}", own.kind.id(), code(&own.name)),
        false => actor(story, step.actor),
    };
    format!("{who} {words}{}", within(story, at))
}

/// Names the function of a step, unless that is the actor's own.
fn within(story: &Story, at: usize) -> String {
    let step = &story.steps[at];
    match &step.calls[..] {
        [site, _, ..] if !is_own_function(story, step, site) => {
            format!(" in {}", code(&site.function))
        }
        _ => String::new(),
    }
}

fn wait(story: &Story, stuck: &Stuck) -> String {
    let step = &story.steps[stuck.step];
    let (who, within) = (actor(story, step.actor), within(story, stuck.step));
    let Action::Wait { until } = step.action else {
        let number = number(story, stuck.step);
        return capitalised(&format!(
            "{who} never ends; it was last seen{within} at step {number}."
        ));
    };
    if let Some(poll) = last_poll(story, stuck) {
        let (function, number) = (
            code(&story.steps[poll].calls[0].function),
            number(story, poll),
        );
        return capitalised(&format!(
            "{who} waits for a future, which last ran in {function} (step {number}). Nobody wakes it."
        ));
    }
    let awaited = awaited(story, stuck.step, until, &object(story, step.object));
    let own_call = step.calls.iter().skip(1).find(|site| !site.dependency);
    let mut text = match own_call.and_then(|site| site.code.as_ref()) {
        Some(own) if step.calls[0].dependency => {
            format!("{who} is in {}, and waits{within} {awaited}", code(own))
        }
        _ => format!("{who} waits{within} {awaited}"),
    };
    text += match (until, stuck.peers.is_empty()) {
        (Awaited::Message, true) => ", but nobody was seen to send one.",
        (Awaited::Room, true) => ", but nobody was seen to receive.",
        (Awaited::Notification, true) => ", which never comes.",
        (Awaited::Lock, true) => ". Nobody else is known to hold it.",
        (Awaited::WakeUp, _) => ". Nobody wakes it.",
        _ => ".",
    };
    if let Some(used) = last_use_of_waker(story, stuck.step) {
        let (within, number) = (self::within(story, used), number(story, used));
        let deed = match story.steps[used].action {
            Action::KeepWaker => "It has left its waker",
            _ => "Its last poll only compared its waker with a stored one",
        };
        text += &format!(" {deed}{within} (step {number}).");
    }
    for peer in stuck.peers.iter().filter(|_| until != Awaited::End) {
        text += &format!(" {}.", capitalised(&reason(story, stuck, until, peer)));
    }
    let is_gone = |peer: &Peer| matches!(peer.fate, Fate::Ended | Fate::Panicked | Fate::Cancelled);
    // Only the channel of a trusted library, whose call is one step, is sure to wake its receiver.
    let is_due = |peer: &Peer| peer.step.is_some_and(|at| story.steps[at].missing);
    if until == Awaited::Message
        && !step.method.is_empty()
        && stuck.peers.iter().all(|it| is_gone(it) && !is_due(it))
    {
        text += " The channel stays open, because a sender is still kept.";
    }
    capitalised(&text)
}

/// Says what a peer has to do with a wait, and why it does not end it.
fn reason(story: &Story, stuck: &Stuck, until: Awaited, peer: &Peer) -> String {
    let is_self = peer.actor == story.steps[stuck.step].actor;
    let who = if is_self {
        "it".to_owned()
    } else {
        actor(story, peer.actor)
    };
    if let Some(due) = peer.step.filter(|at| story.steps[*at].missing) {
        return missing_wake(story, due, peer.fate);
    }
    let at = peer.step.map(|at| format!(" (step {})", number(story, at)));
    let at = at.unwrap_or_default();
    let is_queued =
        (peer.step).is_some_and(|at| matches!(story.steps[at].action, Action::Wait { .. }));
    let is_owned = (peer.step).is_some_and(|at| story.steps[at].method.ends_with("_owned"));
    let role = match until {
        _ if peer.fate == Fate::LeftFuture => "has left a future in the queue",
        Awaited::Lock if is_queued => return format!("{who} is ahead of it in the queue{at}"),
        // The guard may have been moved to another task.
        Awaited::Lock if is_owned => "took an owned guard of that lock",
        Awaited::Permit if is_owned => "took an owned permit",
        Awaited::Lock => "holds that lock",
        Awaited::Permit => "has a permit",
        Awaited::Message => "was seen with a sender",
        Awaited::Room => "was seen with the receiver",
        _ => "notified it earlier",
    };
    let fate = match peer.fate {
        Fate::LeftFuture => ", and no longer polls it",
        _ if is_self => return format!("{who} {role} itself{at}"),
        Fate::Ended => ", and has ended",
        Fate::Panicked => ", and has panicked",
        Fate::Cancelled => ", and was cancelled",
        Fate::Waits => ", and waits too",
        Fate::NeedsThread => ", and needs the thread that this wait blocks",
        Fate::Runs => "",
    };
    format!("{who} {role}{at}{fate}")
}

/// Says which step ends a wait when the test passes, and why its actor does not get there.
fn missing_wake(story: &Story, due: usize, fate: Fate) -> String {
    let step = &story.steps[due];
    let is_taken = |other: &Step| {
        other.actor == step.actor
            && !other.missing
            && !matches!(other.action, Action::End | Action::Unlock)
    };
    let last = story.steps.iter().rposition(is_taken);
    let after = String::from_iter(last.map(|at| format!(" after step {}", number(story, at))));
    let fate = match fate {
        Fate::Ended => format!("has ended{after}"),
        Fate::Panicked => "has panicked".to_owned(),
        Fate::Cancelled => "was cancelled".to_owned(),
        Fate::Waits => "waits too".to_owned(),
        _ if last.is_none() => "never starts".to_owned(),
        _ => "never gets there".to_owned(),
    };
    let with = String::from_iter(call(step).map(|call| format!(" with {call}")));
    format!(
        "when the {} passes, {} ends this wait{with}{}; here it {fate}",
        story.subject.noun(),
        actor(story, step.actor),
        within(story, due)
    )
}

pub(crate) fn capitalised(text: &str) -> String {
    let mut chars = text.chars();
    let first = chars.next().map(|char| char.to_ascii_uppercase());
    first.into_iter().chain(chars).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Names the hang of an actor that polls a future of its own, and then parks in a dependency.
    fn hang_in(entrance: &str) -> String {
        let site = |function: &str, dependency| Site {
            function: function.to_owned(),
            dependency,
            ..Site::default()
        };
        let poll = Step {
            calls: vec![site("Acquire::poll", false)],
            ..Step::default()
        };
        let wait = Step {
            action: Action::Wait {
                until: Awaited::Notification,
            },
            calls: vec![
                site("Inner::park", true),
                site(entrance, true),
                site("Pool::get", false),
            ],
            ..Step::default()
        };
        let story = Story {
            steps: vec![poll, wait],
            stuck: vec![Stuck {
                step: 1,
                peers: Vec::new(),
            }],
            ..Story::default()
        };
        bug_of(&story).unwrap().1
    }

    /// Returns the kind of bug in which each actor waits for a lock that the given one holds.
    fn kind_with_holders(holders: &[usize]) -> &'static str {
        let mut story = Story::default();
        for (actor, holder) in holders.iter().enumerate() {
            story.steps.push(Step {
                actor,
                action: Action::Wait {
                    until: Awaited::Lock,
                },
                ..Step::default()
            });
            let peers = vec![Peer {
                actor: *holder,
                step: None,
                fate: Fate::Waits,
            }];
            story.stuck.push(Stuck { step: actor, peers });
        }
        bug_of(&story).unwrap().0
    }

    #[test]
    fn only_a_cycle_of_locks_is_called_a_deadlock() {
        assert_eq!(kind_with_holders(&[0]), "deadlock");
        assert_eq!(kind_with_holders(&[1, 2, 1]), "deadlock");
        assert_eq!(kind_with_holders(&[1, 2]), "hang");
    }

    #[test]
    fn a_hang_in_a_dependency_is_named_after_the_users_code() {
        assert_eq!(hang_in("block_on"), "`Acquire::poll` is never woken");
        assert_eq!(
            hang_in("Receiver::recv"),
            "a wait in `Pool::get` never ends"
        );
    }
}
