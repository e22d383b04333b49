//! Decides the level of a finding, and says why if it is not the level of its lint.

use std::cmp::{Ordering, Reverse};

use crate::findings::finding::Finding;
use crate::findings::help::HelpKind;
use crate::{Certainty, Config, Level};

/// Lints by the harm of their bug. The first group hangs on one thread whenever the code runs, and
/// the second if two threads meet. All other lints follow.
const BY_HARM: [&[&str]; 2] = [
    &[
        "reentrant-lock",
        "reentrant-init",
        "dashmap-mutation-in-iteration",
        "dashmap-guard-reentry",
    ],
    &[
        "lock-order-inversion",
        "recursive-read",
        "wait-cycle",
        "futurelock",
    ],
];

impl Finding {
    /// Caps the level. `reason` completes "lowered because ..".
    pub(crate) fn capped(mut self, level: Level, reason: &str) -> Finding {
        if level >= self.level {
            return self;
        }
        self.cap_reason = Some(reason.to_owned());
        self.at_most(level)
    }
}

/// Sets a finding's level. It starts from the lint's level, and the finding may raise that by one
/// or cap it. A level set by the user is not raised, and an `assumed` finding is never `deny`.
pub(crate) fn set_level(mut finding: Finding, config: &Config) -> Finding {
    let configured = config.level(finding.lint);
    let is_raised = finding.raised_by.is_some() && !config.levels.contains_key(finding.lint.id);
    let start = match is_raised {
        true => (
            configured.raised(),
            "other code is seen to wait for the lock",
        ),
        false => (configured, "of a setting or flag"),
    };
    let capped = finding.cap_reason.take();
    let cap = (
        finding.level,
        capped.as_deref().unwrap_or("this form does less harm"),
    );
    let assumed = matches!(finding.certainty, Certainty::Assumed(_));
    let assumed = assumed.then_some((Level::Warn, "it needs an assumption"));
    let all = [start, cap].into_iter().chain(assumed);
    let (level, reason) = all.min_by_key(|(level, _)| *level).unwrap_or(start);

    // A lint that is off has the level at which the user turned it on.
    let usual = if finding.lint.level == Level::Allow {
        configured
    } else {
        finding.lint.level
    };
    match level.cmp(&usual) {
        Ordering::Less => {
            let text = format!("lowered from {usual} because {reason}");
            finding.help.push(HelpKind::Lowered, text);
        }
        Ordering::Equal => {}
        Ordering::Greater => {
            let text = format!("raised from {usual} because {}", start.1);
            finding.help.push(HelpKind::Raised, text);
        }
    }
    finding.level = level;
    finding
}

/// Sorts findings by level, certainty and the harm of their kind. Among equals, the shortest
/// explanation comes first, because each call on the way is a chance that the path cannot run.
pub fn sort_by_harm<F: std::borrow::Borrow<Finding>>(findings: &mut [F]) {
    findings.sort_by_cached_key(|finding| {
        let finding: &Finding = finding.borrow();
        let kind = BY_HARM
            .iter()
            .position(|lints| lints.contains(&finding.lint.id));
        (
            Reverse(finding.level),
            finding.certainty != Certainty::Proven,
            matches!(finding.certainty, Certainty::Assumed(_)),
            kind.unwrap_or(BY_HARM.len()),
            finding.story().0.iter().filter(|step| step.calls()).count(),
        )
    });
}
