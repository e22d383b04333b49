//! The explanation of a hung process as one JSON object, as `docs/schema/hang-1.json` describes it.

use interlock_lints::internal::{Finding, Hang};
use interlock_lints::{
    BlockerKind, DumpFormat, HangConfidence, HangLock, HangParty, HangState, HangVerdict, HangWait,
};
use interlock_source::Mode;
use serde_json::{Value, json};

use crate::Heading;
use crate::findings::json::span_object;
use crate::text::place::Files;
use crate::text::visible::json_text;

const SCHEMA: u32 = 1;

/// Renders the explanation of a dump as JSON.
#[must_use]
pub fn hang_json(hang: &Hang, heading: Heading<'_>, files: &dyn Files) -> String {
    let document = json!({
        "schema": SCHEMA,
        "version": heading.version,
        "workspace": heading.workspace,
        "verdict": verdict(hang.verdict),
        "formats": each(&hang.formats, |own| json!(format(*own))),
        "parties": each(&hang.parties, |own| party(own, files)),
        "cycles": each(&hang.cycles, |cycle| {
            json!({"parties": cycle.parties, "certain": cycle.is_certain})
        }),
        "detected": each(&hang.detected, |cycle| {
            let waits = each(&cycle.waits, |(thread, lock)| json!({"thread": thread, "lock": lock}));
            json!({"waits": waits, "blocked": cycle.is_blocked})
        }),
        "findings": each(&hang.findings, |own| finding(own, files)),
        "suspects": each(&hang.suspects, |own| finding(own, files)),
        "edges": each(&hang.edges, |edge| {
            let (from, to) = (edge.from.to_string(), edge.to.to_string());
            json!({"from": from, "to": to, "in_graph": edge.is_in_graph})
        }),
        "gaps": each(&hang.gaps, |gap| {
            json!({"kind": gap.kind, "message": gap.message, "help": gap.help})
        }),
    });
    json_text(&document.to_string())
}

fn each<T>(items: &[T], object: impl Fn(&T) -> Value) -> Value {
    items.iter().map(object).collect()
}

fn party(party: &HangParty, files: &dyn Files) -> Value {
    let frames = each(&party.frames, |frame| {
        let mut object = json!({"item": frame.item, "file": files.path(frame.span.file)});
        if frame.has_line {
            object["line"] = json!(frame.span.range.start.line);
        }
        object
    });
    let mut object = json!({
        "kind": if party.is_task { "task" } else { "thread" },
        "ids": party.ids,
        "state": state(party.state),
        "frames": frames,
        "holds": each(&party.holds, |guard| {
            json!({"lock": lock(&guard.lock, files), "certain": guard.is_certain})
        }),
    });
    if let Some(name) = &party.name {
        object["name"] = json!(name);
    }
    if let Some(function) = &party.inside {
        object["inside"] = json!(function);
    }
    if let Some(own) = &party.wait {
        object["wait"] = wait(own, files);
    }
    object
}

fn wait(wait: &HangWait, files: &dyn Files) -> Value {
    let confidence = match wait.confidence {
        HangConfidence::Certain => "certain",
        HangConfidence::Probable => "probable",
        HangConfidence::Possible => "possible",
    };
    let blockers = each(&wait.blockers, |blocker| {
        let kind = match blocker.kind {
            BlockerKind::Holder => "holder",
            BlockerKind::Itself => "itself",
            BlockerKind::QueuedWriter => "queued-writer",
        };
        let lock = lock(&blocker.lock, files);
        json!({"party": blocker.party, "kind": kind, "lock": lock, "certain": blocker.is_certain})
    });
    let suspended = each(&wait.suspended, |own| {
        let (since, awaits) = (
            span_object(own.since.span, files),
            span_object(own.awaits, files),
        );
        json!({"item": own.since.item, "since": since, "await": awaits})
    });
    json!({
        "lock": lock(&wait.lock, files),
        "confidence": confidence,
        "doubts": wait.doubts,
        "can_end": wait.can_end,
        "alternatives": each(&wait.alternatives, |own| lock(own, files)),
        "blockers": blockers,
        "suspended": suspended,
    })
}

fn lock(lock: &HangLock, files: &dyn Files) -> Value {
    let mut object = json!({
        "class": lock.class.to_string(),
        "lock_type": lock.lock_type,
        "mode": if lock.mode == Mode::Shared { "shared" } else { "exclusive" },
        "item": lock.place.item,
        "place": span_object(lock.place.span, files),
    });
    if let Some(expression) = &lock.expression {
        object["expression"] = json!(expression);
    }
    object
}

fn finding(finding: &Finding, files: &dyn Files) -> Value {
    json!({
        "lint": finding.lint.id,
        "message": finding.message,
        "fingerprint": finding.fingerprint,
        "place": span_object(finding.primary.span, files),
    })
}

fn verdict(verdict: HangVerdict) -> &'static str {
    match verdict {
        HangVerdict::Deadlock => "deadlock",
        HangVerdict::ProbableDeadlock => "probable-deadlock",
        HangVerdict::Blocked => "blocked",
        HangVerdict::Unexplained => "unexplained",
    }
}

fn format(format: DumpFormat) -> &'static str {
    match format {
        DumpFormat::Gdb => "gdb",
        DumpFormat::Lldb => "lldb",
        DumpFormat::Backtrace => "backtrace",
        DumpFormat::TokioTasks => "tokio",
        DumpFormat::Deloxide => "deloxide",
    }
}

fn state(state: HangState) -> &'static str {
    match state {
        HangState::Lock => "lock",
        HangState::Channel => "channel",
        HangState::Join => "join",
        HangState::Signal => "signal",
        HangState::Barrier => "barrier",
        HangState::Once => "once",
        HangState::Future => "future",
        HangState::Parked => "parked",
        HangState::Sleep => "sleep",
        HangState::Io => "io",
        HangState::Running => "running",
        HangState::Unknown => "unknown",
        HangState::Idle => "idle",
    }
}
