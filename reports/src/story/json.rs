//! A story as JSON (`story` in `docs/schema/model-1.json`), which the runner can read again.

use interlock_model_runner::internal::story::{Action, Site, Story};
use interlock_model_runner::internal::{ObjectKind, mode_name};
use serde_json::{Value, json};

use super::sentences::sentences;

pub(crate) fn story_json(story: &Story) -> Value {
    let actors = story.actors.iter().map(|actor| {
        json!({
            "name": actor.name, "kind": actor.kind.id(), "task": actor.task,
            "spawned": sites(&actor.spawned),
        })
    });
    let objects = story.objects.iter();
    let objects = objects.map(|it| json!({"kind": it.kind.map(ObjectKind::id), "name": it.name}));
    let steps = story.steps.iter().map(|step| {
        json!({
            "actor": step.actor, "action": action(&step.action), "object": step.object,
            "method": step.method, "calls": sites(&step.calls), "missing": step.missing,
        })
    });
    let race = story.race.map(|race| {
        json!({
            "early": race.early, "late": race.late, "object": race.object, "endless": race.endless,
            "first_end": race.first_end, "reader": race.reader,
        })
    });
    let stuck = story.stuck.iter().map(|stuck| {
        let peers = stuck.peers.iter();
        let peers =
            peers.map(|it| json!({"actor": it.actor, "step": it.step, "fate": it.fate.id()}));
        json!({"step": stuck.step, "peers": Value::from_iter(peers)})
    });
    json!({
        "sentences": sentences(story),
        "actors": Value::from_iter(actors),
        "objects": Value::from_iter(objects),
        "steps": Value::from_iter(steps),
        "race": race,
        "stuck": Value::from_iter(stuck),
        "unresumed": story.unresumed,
        "beside_child": story.beside_child,
    })
}

fn sites(sites: &[Site]) -> Value {
    Value::from_iter(sites.iter().map(|site| {
        let quote = site.quote.as_ref().map(|it| {
            json!({"first_line": it.first_line, "lines": it.lines, "start": it.start, "end": it.end})
        });
        json!({
            "function": site.function, "file": site.file, "line": site.line, "column": site.column,
            "dependency": site.dependency, "code": site.code, "quote": quote,
        })
    }))
}

fn action(action: &Action) -> Value {
    match action {
        Action::Read { value } => json!({"kind": "read", "value": value}),
        Action::Write { before, after } => {
            json!({"kind": "write", "before": before, "after": after})
        }
        Action::Lock { mode, brief } => {
            json!({"kind": "lock", "mode": mode.and_then(mode_name), "brief": brief})
        }
        Action::Unlock => json!({"kind": "unlock"}),
        Action::DropSender => json!({"kind": "drop-sender"}),
        Action::DropReceiver => json!({"kind": "drop-receiver"}),
        Action::Io { verb } => json!({"kind": "io", "verb": verb.id()}),
        Action::Wait { until } => json!({"kind": "wait", "until": until.id()}),
        Action::KeepWaker => json!({"kind": "keep-waker"}),
        Action::CompareWaker => json!({"kind": "compare-waker"}),
        Action::Start => json!({"kind": "start"}),
        Action::Resume => json!({"kind": "resume"}),
        Action::TimeOut => json!({"kind": "time-out"}),
        Action::Spawn { actor } => json!({"kind": "spawn", "actor": actor}),
        Action::Join { actor } => json!({"kind": "join", "actor": actor}),
        Action::End => json!({"kind": "end"}),
        Action::Cancel => json!({"kind": "cancel"}),
        Action::Panic => json!({"kind": "panic"}),
        Action::Fail => json!({"kind": "fail"}),
        Action::PassError => json!({"kind": "pass-error"}),
        Action::Error { text } => json!({"kind": "error", "text": text}),
        Action::Fault { text } => json!({"kind": "fault", "text": text}),
        Action::Delay { text } => json!({"kind": "delay", "text": text}),
        Action::StartChild => json!({"kind": "start-child"}),
        Action::Call => json!({"kind": "call"}),
    }
}

#[cfg(test)]
mod tests {
    use interlock_model_runner::internal::Failure;

    use super::*;
    use crate::story::markdown::story_markdown;
    use crate::story::text::story_text;

    fn sample() -> Value {
        let quote = json!({"first_line": 6, "lines": ["// é", "\tzähler.load();"], "start": [7, 2], "end": [7, 8]});
        let site = json!({"function": "f", "file": "a.rs", "line": 7, "column": 9, "quote": quote});
        let steps = [
            json!({"kind": "read", "value": "no"}),
            json!({"kind": "write", "before": "no", "after": "yes"}),
            json!({"kind": "lock", "mode": "read", "brief": true}),
            json!({"kind": "spawn", "actor": 0}),
            json!({"kind": "compare-waker"}),
            json!({"kind": "wait", "until": "lock"}),
        ]
        .map(|action| json!({"actor": 0, "action": action, "object": 0, "calls": [site]}));
        json!({
            "actors": [{"name": "f", "kind": "task"}], "objects": [{"kind": "atomic", "name": "n"}],
            "steps": steps, "race": {"early": 0, "late": 1, "object": 0, "endless": false, "first_end": 2, "reader": 0},
            "unresumed": [4], "beside_child": 3,
            "stuck": [{"step": 5, "peers": [{"actor": 0, "step": 2, "fate": "waits"}]}],
        })
    }

    fn read(story: &str) -> Option<Story> {
        let failure: Failure = serde_json::from_str(&format!("{{\"story\":{story}}}")).unwrap();
        failure.story
    }

    #[test]
    fn a_story_is_read_as_it_was_written() {
        let story = read(&sample().to_string()).unwrap();
        assert_eq!(read(&story_json(&story).to_string()), Some(story));
    }

    #[test]
    fn a_story_with_any_wrong_number_is_rendered_or_dropped() {
        let text = sample().to_string();
        let mut n_dropped = 0;
        for (at, _) in text.match_indices(|char: char| char.is_ascii_digit()) {
            for wrong in [0, 1, 6, 99, u32::MAX] {
                match read(&format!("{}{wrong}{}", &text[..at], &text[at + 1..])) {
                    Some(story) => {
                        assert!(story_text(&story).contains(" before "));
                        assert!(story_markdown(&story).contains(" before "));
                    }
                    None => n_dropped += 1,
                }
            }
        }
        assert!(n_dropped > 0);
    }
}
