//! The guards held at a line, as text or as one JSON object, schema 1.

use interlock_source::{
    BodyKind, GivenGuard, Held, HeldAt, HeldAtGap, HeldByCaller, LockClass, Span, Workspace,
};
use serde::Serialize;

use super::steps::{
    CallObject, GuardObject, call_objects, guard_object, push_calls, push_guard, push_line,
    push_step,
};
use crate::Heading;
use crate::findings::json::{SpanObject, span_object};
use crate::text::place::format_location;
use crate::text::plural::counted;
use crate::text::visible::json_text;

const SCHEMA: u32 = 1;

/// The maximum number of callers that the text shows for one lock.
const N_CALLERS_MAX: usize = 3;

const EVERY_PATH: &str = "on every path";
const SOME_PATHS: &str = "on some paths";

#[derive(Serialize)]
struct Document<'a> {
    schema: u32,
    version: &'a str,
    workspace: &'a str,
    answers: Vec<AnswerObject<'a>>,
}

#[derive(Serialize)]
struct AnswerObject<'a> {
    place: SpanObject<'a>,
    item: &'a str,
    kind: &'static str,
    held: Vec<GuardObject<'a>>,
    given: Vec<GivenObject<'a>>,
    later: Vec<GuardObject<'a>>,
    calls: usize,
    callers: Vec<CallerObject<'a>>,
    notes: Vec<NoteObject<'a>>,
}

#[derive(Serialize)]
struct GivenObject<'a> {
    parameter: u32,
    must: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    variable: Option<&'a str>,
}

#[derive(Serialize)]
struct CallerObject<'a> {
    guard: GuardObject<'a>,
    chain: Vec<CallObject<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    assumption: Option<&'a str>,
}

#[derive(Serialize)]
struct NoteObject<'a> {
    place: SpanObject<'a>,
    message: &'static str,
}

/// Renders the guards held at a position as text.
#[must_use]
pub fn held_at_text(answers: &[HeldAt], workspace: &Workspace) -> String {
    let texts = answers.iter().map(|answer| answer_text(answer, workspace));
    texts.collect::<Vec<_>>().join("\n")
}

/// Renders the guards held at a position as JSON.
#[must_use]
pub fn held_at_json(answers: &[HeldAt], heading: Heading<'_>, workspace: &Workspace) -> String {
    let document = Document {
        schema: SCHEMA,
        version: heading.version,
        workspace: heading.workspace,
        answers: answers
            .iter()
            .map(|it| answer_object(it, workspace))
            .collect(),
    };
    let text = serde_json::to_string_pretty(&document).expect("the schema has string keys only");
    json_text(&text)
}

fn answer_object<'a>(answer: &'a HeldAt, workspace: &'a Workspace) -> AnswerObject<'a> {
    let body = workspace.body(answer.body);
    let guards = |all: &'a [Held]| all.iter().map(|it| guard_object(it, workspace)).collect();
    let given = |own: &'a GivenGuard| GivenObject {
        parameter: own.param,
        must: own.must,
        variable: own.variable.as_deref(),
    };
    let caller = |own: &'a HeldByCaller| CallerObject {
        guard: guard_object(&own.held, workspace),
        chain: call_objects(&own.chain, workspace),
        assumption: own.assumption.as_deref(),
    };
    let notes = notes(answer).map(|(span, message)| NoteObject {
        place: span_object(span, workspace),
        message,
    });

    AnswerObject {
        place: span_object(answer.span, workspace),
        item: &body.item,
        kind: match body.kind {
            BodyKind::Function | BodyKind::AsyncFunction => "function",
            BodyKind::Closure => "closure",
            BodyKind::AsyncBlock => "async-block",
        },
        held: guards(&answer.own),
        given: answer.given.iter().map(given).collect(),
        later: guards(&answer.later),
        calls: answer.n_calls,
        callers: answer.by_callers.iter().map(caller).collect(),
        notes: notes.collect(),
    }
}

fn answer_text(answer: &HeldAt, workspace: &Workspace) -> String {
    let (body, mut text) = (workspace.body(answer.body), String::new());
    let (part, subject) = match body.kind {
        BodyKind::Function | BodyKind::AsyncFunction => ("", "function"),
        BodyKind::Closure => ("a closure of ", "closure"),
        BodyKind::AsyncBlock => ("an async block of ", "block"),
    };
    let at = format_location(answer.span, workspace);
    push_line(&mut text, 0, &format!("{at}, in {part}`{}`", body.item));

    let is_empty = answer.own.is_empty() && answer.given.is_empty();
    let nothing = if is_empty { " nothing" } else { "" };
    text += &format!("\nheld by the {subject}:{nothing}\n");
    for held in &answer.own {
        let line = format!("{}, {}", owned(held), paths(held));
        push_line(&mut text, 1, &line);
        push_guard(&mut text, 2, held, workspace);
    }
    for given in &answer.given {
        let name = given.variable.map(|name| format!(" in `{name}`"));
        let paths = if given.must { EVERY_PATH } else { SOME_PATHS };
        let line = format!(
            "a guard from the caller{}, {paths}",
            name.unwrap_or_default()
        );
        push_line(&mut text, 1, &line);
    }

    text.extend((!answer.later.is_empty()).then_some("\nalso held later in this line:\n"));
    for held in &answer.later {
        push_line(&mut text, 1, &owned(held));
        push_guard(&mut text, 2, held, workspace);
    }

    let summary = match (answer.n_calls, answer.by_callers.len()) {
        (0, _) => format!(" no call of the {subject} is known"),
        (n_calls, 0) => format!(
            " nothing, at {} or further up the call chain",
            counted(n_calls, "known call")
        ),
        _ => String::new(),
    };
    text += &format!("\nheld by callers:{summary}\n");
    push_callers(&mut text, &answer.by_callers, workspace);

    text.extend((!answer.gaps.is_empty()).then_some("\nnotes:\n"));
    for (span, message) in notes(answer) {
        push_step(&mut text, 1, span, message, workspace);
    }
    text
}

/// Appends the callers' guards by lock, in the order in which the locks first appear.
fn push_callers(text: &mut String, callers: &[HeldByCaller], workspace: &Workspace) {
    let mut by_lock: Vec<(&LockClass, Vec<&HeldByCaller>)> = Vec::new();
    for caller in callers {
        let lock = &caller.held.acquisition.lock.class;
        match by_lock.iter_mut().find(|(known, _)| *known == lock) {
            Some((_, all)) => all.push(caller),
            None => by_lock.push((lock, vec![caller])),
        }
    }

    for (lock, callers) in by_lock {
        for caller in callers.iter().take(N_CALLERS_MAX) {
            let (held, first) = (&caller.held, caller.chain.first());
            let holder = first.map(|call| call.item).unwrap_or_default();
            let line = format!("{} of `{holder}`, {} to its call", owned(held), paths(held));
            push_line(text, 1, &line);
            push_guard(text, 2, held, workspace);
            push_calls(text, 2, &caller.chain, workspace);
            if let Some(assumption) = &caller.assumption {
                push_line(text, 2, &format!("assuming that {assumption}"));
            }
        }
        if callers.len() > N_CALLERS_MAX {
            let more = counted(callers.len() - N_CALLERS_MAX, "more guard");
            push_line(
                text,
                1,
                &format!("{more} of `{lock}`: `--format json` lists all"),
            );
        }
    }
}

/// Names a guard's lock and its owner. A guard that came through calls without reaching a variable
/// may be a temporary, or belong to a callee that runs a closure.
fn owned(held: &Held) -> String {
    let lock = &held.acquisition.lock.class;
    match held.variable {
        Some(variable) => format!("`{lock}` in `{variable}`"),
        None if held.chain.is_empty() => format!("`{lock}` in a temporary"),
        None => format!("`{lock}` through a call"),
    }
}

fn paths(held: &Held) -> &'static str {
    if held.must { EVERY_PATH } else { SOME_PATHS }
}

fn notes(answer: &HeldAt) -> impl Iterator<Item = (Span, &'static str)> {
    answer.gaps.iter().map(|gap| match gap {
        HeldAtGap::Unread(span) => (
            *span,
            "this code could not be read: the answer is for the line where it starts",
        ),
        HeldAtGap::CutOff => (
            answer.span,
            "too many values to track: guards may be missing",
        ),
        HeldAtGap::UnknownCall(span) => (
            *span,
            "a call under a lock has this function's name, but the analysis cannot tell whether \
             it runs this function",
        ),
        HeldAtGap::Spawned(span) => (
            *span,
            "starts it as a task or thread, which does not hold the starter's guards",
        ),
    })
}
