//! Renders the answer of `why`.
//!
//! Each reason is observed, by running the lints again with other levels and conditions.
//!
//! `cargo interlock why FILE:LINE [LINT]` takes the options of `check` for features, levels and the
//! baseline. The file is absolute, or relative to the current directory or the workspace. A column
//! is accepted and ignored.
//!
//! | label | meaning |
//! | --- | --- |
//! | `reported` | the line has a finding; if it is below its lint's level, the reason follows |
//! | `step`, `merged` | the line is a step of a finding elsewhere, or has the same cause |
//! | `counted` | the report only counts the finding, because too many functions repeat it |
//! | `suppressed` | a comment hides the finding; its place and reason follow |
//! | `in the baseline`, `outside the repository` | the finding exists, and the named option shows it |
//! | `lint is off` | the lint would report the line if it were on |
//! | `level` | the lint's level, and the default, file, `lints-as-of` or option that sets it |
//! | `ruled out` | the finding appears only without a condition of a deadlock |
//! | `not analysed` | a false `cfg`, a parse error, a macro, no function, or a file in no target |
//! | `unknown`, `no lock` | a receiver or call is unresolved, with the cause that `--stats` gives, or is no known lock |
//! | `no finding` | none of the above hides a finding: the lint's pattern is not in the facts |
//! | `identity`, `condition`, `task`, `not followed`, `guard`, `order`, `library`, `type` | observations on the missing part of the pattern |
//! | `second pass` | the line or its finding is behind a feature; the answer for that feature follows |
//! | `facts` | the line's acquisitions, calls, awaits and spawns, with the guards held at each |

use interlock_lints::internal::{Finding, LineAnswer};
use interlock_lints::{Certainty, Fate, Level, LineQuestion, Lint, Lowering};
use interlock_source::{
    Acquisition, Body, Call, Condition, Dispatch, Held, LineGap, Mode, Point, PointKind,
    ReceiverKind, Workspace,
};

use crate::text::place::format_location;
use crate::text::visible::visible_line;

/// The maximum number of functions or locks that are named for one call.
const MAX_NAMES: usize = 4;

/// The level of a lint at a line, and the setting that decides it.
#[derive(Clone, Debug)]
pub struct LevelSetting {
    /// The lint.
    pub lint: &'static Lint,
    /// The level.
    pub level: Level,
    /// The setting, as a fragment such as "by default".
    pub origin: String,
}

/// Renders the findings that involve a line, the levels of their lints, the gaps in the line's
/// analysis, the observations with their labels, and the line's facts.
#[must_use]
pub fn why_text_with(
    question: LineQuestion,
    answer: &LineAnswer<'_>,
    levels: &[LevelSetting],
    observations: &[(&str, String)],
    workspace: &Workspace,
) -> String {
    let file = workspace.file(question.file);
    let mut lines = vec![format!("{}:{}", file.path, question.line)];
    for (finding, fate) in &answer.findings {
        let paragraph = fate_lines(finding, fate, workspace);
        if !lines.windows(paragraph.len()).any(|own| own == paragraph) {
            lines.extend(paragraph);
        }
    }
    for own in levels {
        lines.push(format!(
            "level: `{}` is `{}` {}",
            own.lint.id, own.level, own.origin
        ));
    }
    for lint in &answer.other_lints {
        lines.push(format!("other lint: `{lint}` has a finding at this line"));
    }

    let gaps = gap_lines(question, answer, workspace);
    let is_skipped = answer.gaps.iter().any(hides_line);
    if answer.findings.is_empty() && !is_skipped {
        lines.push(no_finding(question, levels));
    }
    lines.extend(gaps);
    lines.extend(
        observations
            .iter()
            .map(|(label, text)| format!("{label}: {}", without_modules(text))),
    );

    let mut facts: Vec<Vec<String>> = Vec::new();
    for (body, point) in &answer.points {
        let fact = point_lines(body, point, workspace);
        facts.extend((!facts.contains(&fact)).then_some(fact));
    }
    if !facts.is_empty() {
        lines.push("facts:".to_owned());
    } else if !is_skipped {
        lines
            .push("facts: the analysis sees no lock, call, await or spawn at this line".to_owned());
    }
    lines.extend(facts.into_iter().flatten());
    lines.iter().map(|line| visible_line(line) + "\n").collect()
}

/// The label of a line that the lints never see.
const SKIPPED: &str = "not analysed";

/// Renders the answer for a line in a file that the analysis did not load.
#[must_use]
pub fn why_unloaded_text(path: &str, line: u32, reason: &str) -> String {
    let (path, reason) = (visible_line(path), visible_line(reason));
    format!("{path}:{line}\n{SKIPPED}: {reason}\n")
}

/// Renders the findings of the second pass at a line, and announces the answer for `features`.
#[must_use]
pub fn why_second_pass_text(findings: &[Finding], features: &str, workspace: &Workspace) -> String {
    let headline = |own: &Finding| {
        let at = format_location(own.primary.span, workspace);
        format!(
            "second pass: {}[{}] at {at}: {}",
            own.level, own.lint.id, own.message
        )
    };
    let mut lines = Vec::from_iter(findings.iter().map(headline));
    lines.extend(findings.is_empty().then(|| {
        "second pass: the line is behind a feature that is off, and the quick check of such \
         code reports nothing here"
            .to_owned()
    }));
    lines.push(format!("with `--features {features}`:"));
    lines.iter().map(|line| visible_line(line) + "\n").collect()
}

/// Shortens each path in a text to its crate and the part from its first type on.
fn without_modules(text: &str) -> String {
    let shortened = |word: &str| {
        let mut segments = Vec::from_iter(word.split("::"));
        let first_type = segments
            .iter()
            .position(|own| own.starts_with(char::is_uppercase));
        segments.drain(1..first_type.unwrap_or(0).max(1));
        segments.join("::")
    };
    text.split_inclusive(['`', '<', ' '])
        .map(shortened)
        .collect()
}

fn no_finding(question: LineQuestion, levels: &[LevelSetting]) -> String {
    let Some(lint) = question.lint else {
        return "no finding: no lint reports this line, not even one that is off".to_owned();
    };
    let is_off = levels.iter().any(|own| own.level == Level::Allow);
    format!(
        "no finding: `{}` {} its kind of bug here ({}); `cargo interlock explain {}` lists its limits",
        lint.id,
        if is_off {
            "would not find"
        } else {
            "does not find"
        },
        lint.summary,
        lint.id,
    )
}

fn fate_lines(finding: &Finding, fate: &Fate, workspace: &Workspace) -> Vec<String> {
    let (label, detail) = match fate {
        Fate::Reported(lowering) => (
            "reported",
            lowering.as_ref().map(|own| lowering_text(finding, own)),
        ),
        Fate::Merged => (
            "merged",
            Some("this line has the same cause, so that finding covers it".to_owned()),
        ),
        Fate::Step(message) => (
            "step",
            Some(format!("this line is a step of it: {message}")),
        ),
        Fate::Capped => (
            "counted",
            Some(
                "the report only counts this finding, because too many functions have the same one"
                    .to_owned(),
            ),
        ),
        Fate::Suppressed { comment, reason } => {
            let comment = format_location(*comment, workspace);
            (
                "suppressed",
                Some(format!("by the comment at {comment}: {reason}")),
            )
        }
        Fate::Baselined => (
            "in the baseline",
            Some("`--no-baseline` shows it".to_owned()),
        ),
        Fate::External => (
            "outside the repository",
            Some("`--external-paths` shows it".to_owned()),
        ),
        Fate::Off => (
            "lint is off",
            Some(format!("`-W {}` turns it on", finding.lint.id)),
        ),
        Fate::RuledOut(conditions) => ("ruled out", Some(ruled_out_text(conditions))),
        _ => ("not reported", None),
    };

    // A finding that the run does not produce has no level.
    let level = match fate {
        Fate::Off | Fate::RuledOut(_) => String::new(),
        _ => finding.level.to_string(),
    };
    let headline = format!(
        "{label}: {level}[{}] at {}: {}",
        finding.lint.id,
        format_location(finding.primary.span, workspace),
        finding.title()
    );
    let detail = detail.map(|detail| format!("  {detail}"));
    let mut lines = Vec::from_iter(std::iter::once(headline).chain(detail));
    if finding.level == Level::Note && !level.is_empty() {
        let reason = finding
            .help
            .lowering()
            .filter(|_| !matches!(fate, Fate::Reported(_)));
        lines.extend(reason.map(|reason| format!("  {reason}")));
        if let Certainty::Assumed(assumption) = &finding.certainty {
            lines.push(format!("  it assumes that {assumption}"));
        }
    }
    lines
}

fn lowering_text(finding: &Finding, lowering: &Lowering) -> String {
    match lowering {
        Lowering::Unused(reason) => format!("lowered because {reason}"),
        Lowering::Assumed(assumption) => format!("lowered because it assumes that {assumption}"),
        Lowering::Condition(condition) => format!("lowered by {}", condition_text(*condition)),
        _ => finding
            .help
            .lowering()
            .unwrap_or("lowered because the lint rates this variant of the bug as less serious")
            .to_owned(),
    }
}

fn ruled_out_text(conditions: &[Condition]) -> String {
    let texts: Vec<String> = conditions.iter().copied().map(condition_text).collect();
    match texts.is_empty() {
        true => "because several conditions for a deadlock are not met".to_owned(),
        false => format!("by {}", texts.join(", and by ")),
    }
}

fn condition_text(condition: Condition) -> String {
    let text = match condition {
        Condition::Objects => "the locks must be the same object",
        Condition::Exclusive => "another task or thread must be able to reach the lock",
        Condition::Threads => "the two threads or tasks must be able to run at the same time",
        Condition::Opponents => "another task or thread must wait for the lock",
        Condition::Paths => "the branches that lead there must be possible in one run",
        Condition::Owners => "a dropped value must exist and be the last owner",
    };
    format!(
        "the condition `{}` (for a deadlock, {text})",
        condition.name()
    )
}

/// Returns `true` if the lints never see a line with this gap.
fn hides_line(gap: &LineGap) -> bool {
    !matches!(
        gap,
        LineGap::Test | LineGap::UnexpandedMacro(_) | LineGap::UnknownCall(..)
    )
}

fn gap_lines(
    question: LineQuestion,
    answer: &LineAnswer<'_>,
    workspace: &Workspace,
) -> Vec<String> {
    let gaps = answer.gaps.iter().map(|gap| match gap {
        LineGap::Unparsed(reason) => format!("{SKIPPED}: the code could not be parsed: {reason}"),
        LineGap::Disabled(predicate) => format!(
            "{SKIPPED}: `cfg({predicate})` is false; see --features, --all-targets and --cfg"
        ),
        LineGap::NoFunction => format!(
            "{SKIPPED}: the line is not inside an analysed function; for code in a macro, ask \
             about the line that calls the macro"
        ),
        LineGap::Test => "test code: the lints about waits and tasks skip it".to_owned(),
        LineGap::UnreadMacro(name) => {
            format!("{SKIPPED}: `{name}!` is not expanded, and no argument is read as code")
        }
        LineGap::UnexpandedMacro(name) => {
            format!(
                "macro: `{name}!` is not expanded; the expressions in its arguments are analysed"
            )
        }
        LineGap::UnknownCall(span, cause) => {
            let column = span.range.start.column;
            format!("unknown: cannot tell which function the call at column {column} runs: {cause}")
        }
        other => format!("{SKIPPED}: {other:?}"),
    });

    let receivers = workspace.coverage().receivers.iter();
    let receivers = receivers
        .filter(|own| own.span.file == question.file && own.span.range.start.line == question.line);
    let receivers = receivers.filter_map(|own| match &own.kind {
        ReceiverKind::Lock(_) => None,
        ReceiverKind::Other(ty) => Some(format!(
            "no lock: the receiver of `{}` is a `{ty}`, which is not known as a lock",
            own.method
        )),
        ReceiverKind::Unknown(cause) => Some(format!(
            "unknown: the type of the receiver of `{}`: {cause}",
            own.method
        )),
    });
    let mut lines: Vec<String> = receivers.chain(gaps).collect();
    lines.dedup();
    lines
}

fn point_lines(body: &Body, point: &Point, workspace: &Workspace) -> Vec<String> {
    let event = match &point.kind {
        PointKind::Acquire(acquisition) => format!("acquires {}", lock_text(acquisition)),
        PointKind::Call(call) => call_text(call, workspace),
        PointKind::Await { .. } => "awaits".to_owned(),
        PointKind::Spawn(spawn) => format!("spawns with `{}`", spawn.function),
        PointKind::GuardDiscarded(guard) => {
            format!(
                "drops the guard of {} at once",
                lock_text(&guard.acquisition)
            )
        }
        PointKind::FutureDropped { callee, .. } => format!("drops a future of `{callee}` unpolled"),
        PointKind::HandleDropped { .. } => "drops the handle of a task".to_owned(),
    };
    let mut lines = vec![format!("  {event}")];

    if matches!(point.kind, PointKind::Call(_)) {
        let effects = workspace.effects(body, point);
        let locks: Vec<String> = effects
            .iter()
            .map(|own| lock_text(&own.acquisition))
            .collect();
        lines.extend((!locks.is_empty()).then(|| format!("    which acquires {}", list(locks))));
    }
    lines.extend(point.held.iter().map(|held| held_text(held, workspace)));
    lines.extend(
        point
            .held
            .is_empty()
            .then(|| "    while this function holds no lock".to_owned()),
    );
    lines
}

fn call_text(call: &Call, workspace: &Workspace) -> String {
    let targets = call
        .targets
        .iter()
        .map(|id| format!("`{}`", workspace.body(*id).item));
    let name = call.path.unwrap_or(call.name);
    match call.dispatch {
        Dispatch::Unknown if name.is_empty() => "calls a closure, which is not followed".to_owned(),
        Dispatch::Unknown => format!("calls `{name}`, which is not followed"),
        _ if call.targets.is_empty() => format!("calls `{name}`, outside the workspace"),
        Dispatch::Trait => format!("may call {}", list(targets.collect())),
        _ => format!("calls {}", list(targets.collect())),
    }
}

fn held_text(held: &Held, workspace: &Workspace) -> String {
    let owner = held
        .variable
        .map_or("a temporary".to_owned(), |name| format!("`{name}`"));
    format!(
        "    while {owner} holds {} from {}{}",
        lock_text(&held.acquisition),
        format_location(held.acquisition.span, workspace),
        if held.must { "" } else { ", on some paths" },
    )
}

fn lock_text(acquisition: &Acquisition) -> String {
    let mode = match acquisition.mode {
        Mode::Shared => "shared",
        Mode::Exclusive => "exclusive",
    };
    format!("`{}` ({mode})", acquisition.lock.class)
}

fn list(mut names: Vec<String>) -> String {
    names.sort();
    names.dedup();
    let n_more = names.len().saturating_sub(MAX_NAMES);
    names.truncate(MAX_NAMES);
    names.extend((n_more > 0).then(|| format!("{n_more} more")));
    names.join(", ")
}
