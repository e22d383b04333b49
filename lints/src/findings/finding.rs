//! Findings and their parts: level, certainty and location.

use std::fmt;

use interlock_source::{ChainStep, Construct, Held, Kept, LockClass, Node, Span};

use crate::Lint;
use crate::findings::help::{Help, HelpKind};
use crate::findings::step::{Step, StepKind};

/// The lints that find a cycle of waits.
const DEADLOCK_LINTS: [&str; 10] = [
    "dashmap-guard-reentry",
    "dashmap-mutation-in-iteration",
    "futurelock",
    "guard-held-over-blocking-wait",
    "lock-order-inversion",
    "pool-starvation",
    "recursive-read",
    "reentrant-init",
    "reentrant-lock",
    "wait-cycle",
];

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    /// Off.
    Allow,
    /// Worth knowing.
    Note,
    /// Probably wrong.
    Warn,
    /// Wrong.
    Deny,
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Level::Allow => "allow",
            Level::Note => "note",
            Level::Warn => "warn",
            Level::Deny => "deny",
        })
    }
}

impl Level {
    /// Parses a level name, ignoring case.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Level> {
        let all = [Level::Allow, Level::Note, Level::Warn, Level::Deny];
        all.into_iter()
            .find(|level| level.to_string().eq_ignore_ascii_case(name.trim()))
    }

    /// Returns the next higher level. `Allow` and `Deny` are unchanged.
    pub(crate) fn raised(self) -> Level {
        match self {
            Level::Allow => Level::Allow,
            Level::Note => Level::Warn,
            Level::Warn | Level::Deny => Level::Deny,
        }
    }
}

/// The strength of the evidence for a finding. It is always computed, never configured.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Certainty {
    /// A model or test reproduced the finding by running shipped code.
    Proven,
    /// The finding follows from resolved facts.
    Derived,
    /// The finding depends on the given assumption.
    Assumed(String),
}

impl Certainty {
    /// Returns `proven`, `derived` or `assumed`.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Certainty::Proven => "proven",
            Certainty::Derived => "derived",
            Certainty::Assumed(_) => "assumed",
        }
    }
}

/// A source location: a span and the item that contains it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Place {
    /// The source range.
    pub span: Span,
    /// Path of the enclosing function, as `crate_name::module::Type::function`.
    pub item: String,
}

/// One problem reported by a lint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The lint that reported the finding.
    pub lint: &'static Lint,
    /// The severity. The lint runner computes it from the lint's default level, the certainty and
    /// the configuration.
    pub level: Level,
    /// The strength of the evidence for the finding.
    pub certainty: Certainty,
    /// The source location that a developer would edit.
    pub primary: Place,
    /// The headline, as a lower-case fragment without a full stop.
    pub message: String,
    /// `true` if the message gives only the cause of a deadlock, so that a report must add that word.
    pub implies_deadlock: bool,
    /// The steps of the explanation in order, including the primary location, followed by
    /// additional locations with the same cause.
    pub steps: Vec<Step>,
    /// The step that raises the level, if any. It also appears in `steps` but does not affect the
    /// fingerprint.
    pub raised_by: Option<Step>,
    /// A suggested fix, and the reasons for the level.
    pub help: Help,
    /// The lock classes involved, as text, sorted.
    pub locks: Vec<String>,
    /// A hash that identifies the finding across versions. It covers the lint, the lock classes,
    /// the items and the tokens of the primary statement, but no line numbers. The lint runner
    /// computes it, and includes any text that the lint has stored here.
    pub fingerprint: String,
    /// The name that a finding without locks is about. Baselines store it, so a lint must not
    /// change, add or remove it.
    pub subject: Option<String>,
    /// The features that the code needs, if the selected build lacks them.
    pub features: Vec<String>,
    /// The reason for a lint's cap on `level`, until the lint runner puts it into the help.
    pub cap_reason: Option<String>,
    /// The release that began to report this form of an older lint by default, as `lints-as-of` names it.
    pub since: Option<(u32, u32)>,
    /// A remark on a limit that the lint reached, until it moves to the report's coverage.
    pub coverage_note: Option<String>,
}

impl Finding {
    /// Creates a finding at its primary location. The builder methods add steps, help and locks.
    #[must_use]
    pub fn new(
        lint: &'static Lint,
        certainty: Certainty,
        primary: Place,
        message: impl Into<String>,
    ) -> Finding {
        Finding {
            lint,
            level: Level::Deny,
            certainty,
            primary,
            message: message.into(),
            implies_deadlock: DEADLOCK_LINTS.contains(&lint.id),
            steps: Vec::new(),
            raised_by: None,
            help: Help::default(),
            locks: Vec::new(),
            fingerprint: String::new(),
            subject: None,
            features: Vec::new(),
            cap_reason: None,
            since: None,
            coverage_note: None,
        }
    }

    /// Marks a form that the lint did not report by default before the release 0.4.
    pub(crate) fn new_in_0_4(mut self) -> Finding {
        self.since = Some((0, 4));
        self
    }

    /// Appends a step to the explanation.
    #[must_use]
    pub fn because(self, place: Place, description: impl Into<String>) -> Finding {
        self.with_step(StepKind::Plain, place, description)
    }

    /// Appends a step with a role that later stages need to know.
    #[must_use]
    pub fn with_step(
        mut self,
        kind: StepKind,
        place: Place,
        description: impl Into<String>,
    ) -> Finding {
        self.steps.push(Step::new(kind, place, description));
        self
    }

    /// Appends one call of a call chain.
    pub(crate) fn calling(self, place: Place, callee: &str) -> Finding {
        self.with_step(
            StepKind::Call(callee.to_owned()),
            place,
            format!("calls `{callee}`"),
        )
    }

    /// Sets [`Finding::subject`].
    pub(crate) fn with_subject(mut self, name: impl Into<String>) -> Finding {
        self.subject = Some(name.into());
        self
    }

    /// Sets [`Finding::coverage_note`].
    pub(crate) fn with_coverage_note(mut self, note: Option<String>) -> Finding {
        self.coverage_note = note;
        self
    }

    /// Appends one step per call in `chain`.
    #[must_use]
    pub fn through(mut self, chain: &[ChainStep]) -> Finding {
        for step in chain {
            let place = Place {
                span: step.span,
                item: step.item.to_string(),
            };
            self = self.calling(place, &step.callee);
        }
        self
    }

    /// Sets the suggested fix.
    #[must_use]
    pub fn with_help(mut self, help: impl Into<String>) -> Finding {
        self.help = Help::new(HelpKind::Advice, help);
        self
    }

    /// Sets the lock classes involved.
    #[must_use]
    pub fn about<'a>(mut self, locks: impl IntoIterator<Item = &'a LockClass>) -> Finding {
        self.locks = locks.into_iter().map(ToString::to_string).collect();
        self.locks.sort();
        self.locks.dedup();
        self
    }

    /// Caps the level at `level`, for a less serious instance of the pattern.
    #[must_use]
    pub fn at_most(mut self, level: Level) -> Finding {
        self.level = self.level.min(level);
        self
    }

    /// Raises the lint's default level by one, for a more serious instance of the pattern, and
    /// appends the reason as a step. A level set by the user is not raised, and an `assumed`
    /// finding is never `deny`.
    #[must_use]
    pub fn raised_because(mut self, reason: Step) -> Finding {
        self.steps.push(reason.clone());
        self.raised_by = Some(reason);
        self
    }
}

impl Finding {
    /// Returns the message for readers, which calls a deadlock by that name.
    #[must_use]
    pub fn title(&self) -> String {
        let effect = match self.certainty {
            _ if !self.implies_deadlock => "",
            Certainty::Proven => "deadlock: ",
            Certainty::Derived if self.level >= Level::Warn => "deadlock: ",
            Certainty::Derived | Certainty::Assumed(_) => "possible deadlock: ",
        };
        format!("{effect}{}", self.message)
    }

    /// Splits the steps into the explanation and the additional locations with the same cause.
    #[must_use]
    pub fn story(&self) -> (Vec<&Step>, Vec<&Step>) {
        self.steps.iter().partition(|step| !step.is_further())
    }

    /// Splits the explanation by thread. Each thread of a lock cycle gets one list of steps, and so
    /// does a competing thread, such as a queued writer.
    #[must_use]
    pub fn threads(&self) -> Vec<Vec<&Step>> {
        let is_opponent =
            |step: &&Step| self.raised_by.as_ref() == Some(*step) || step.queues_readers();
        let (opponents, steps): (Vec<&Step>, Vec<&Step>) =
            self.story().0.into_iter().partition(is_opponent);
        steps
            .split_inclusive(|step| step.ends_thread())
            .chain(opponents.chunks(1))
            .map(<[_]>::to_vec)
            .collect()
    }

    /// Adds a step for the primary location if the finding has steps but none at that location.
    pub(crate) fn with_primary_step(mut self) -> Finding {
        let has_primary = self.steps.is_empty()
            || self
                .steps
                .iter()
                .any(|step| step.place.span == self.primary.span);
        if !has_primary {
            let at = self.steps.len() - usize::from(self.raised_by.is_some());
            self.steps.insert(
                at,
                Step::new(StepKind::Primary, self.primary.clone(), "reported here"),
            );
        }
        self
    }

    /// Removes steps that point into a macro definition. A step stays if the blocked acquisition is
    /// in the same macro invocation.
    pub(crate) fn without_redundant_macro_steps(mut self) -> Finding {
        let steps = std::mem::take(&mut self.steps);
        let is_redundant = |at: usize| {
            let call = at.checked_sub(1).map(|before| steps[before].place.span);
            steps.get(at + 1).map(|after| after.place.span) != call
        };
        let kept = steps
            .iter()
            .enumerate()
            .filter(|(at, step)| !step.is_in_macro() || !is_redundant(*at));
        self.steps = kept.map(|(_, step)| step.clone()).collect();
        self
    }

    /// Adds detail to the last step, which shows the acquisition of `held`. The detail names the
    /// construct that keeps the guard alive, and the calls that returned the guard.
    pub(crate) fn through_held(mut self, held: &Held) -> Finding {
        if let Some(step) = self.steps.last_mut() {
            step.description += &keeper_clause(held, step.place.span);
        }
        self.through_guard_calls(held)
    }

    /// Adds the calls and the macro that acquire `held` around the last step, which shows it.
    pub(crate) fn through_guard_calls(mut self, held: &Held) -> Finding {
        // The calls lead to the acquisition, so they come before it.
        let acquisition = self.steps.pop();
        self = self.through(&held.chain);
        let item = acquisition
            .as_ref()
            .map(|step| step.place.item.clone())
            .unwrap_or_default();
        self.steps.extend(acquisition);
        match held.acquisition.in_macro {
            Some(at) => self.with_step(
                StepKind::InMacro,
                place(at, &item),
                format!("the macro has `{}` here", held.acquisition.operation),
            ),
            None => self,
        }
    }
}

/// Returns the location that acquires `held`, and the calls of `chain` that follow it. Leading
/// calls that `chain` shares with `held.chain` are skipped, so that they are shown only once. The
/// guard is then attributed to the callee.
pub(crate) fn from_guard<'a>(
    held: &Held,
    item: &str,
    chain: &'a [ChainStep],
) -> (Place, &'a [ChainStep]) {
    let is_same = |(first, second): &(&ChainStep, &ChainStep)| {
        first.span == second.span && first.callee == second.callee
    };
    let n_common = held.chain.iter().zip(chain).take_while(is_same).count();
    let holder = held
        .chain
        .last()
        .filter(|_| n_common > 0)
        .map_or(item, |last| last.callee.as_str());
    (place(held.acquisition.span, holder), &chain[n_common..])
}

/// Returns the clause that follows the acquisition of a temporary guard. It is empty for others.
pub(crate) fn keeper_clause(held: &Held, acquired: Span) -> String {
    held.kept_by
        .map_or_else(String::new, |by| format!(", {}", kept(by, acquired)))
}

/// Describes which construct keeps a temporary guard alive, and for how long.
fn kept(by: Kept, acquired: Span) -> String {
    let what = match by.construct {
        Construct::Match | Construct::Arm => "kept by this `match`",
        Construct::IfLet | Construct::Else => "kept by this `if let`",
        Construct::WhileLet => "kept in each turn of this `while let`",
        Construct::For => "kept by this `for`",
        Construct::Argument | Construct::Receiver => {
            return "kept to the end of this statement".to_owned();
        }
        Construct::Tail => return "kept to the end of this block".to_owned(),
    };
    let is_one_line = by.until_line <= acquired.range.end.line;
    if is_one_line {
        format!("{what} to its end")
    } else {
        format!("{what} until line {}", by.until_line)
    }
}

/// Returns the location of a node.
pub(crate) fn place_of(node: Node<'_>) -> Place {
    place(node.span(), &node.body().item)
}

/// Creates a [`Place`] from a span and its enclosing item.
pub(crate) fn place(span: Span, item: &str) -> Place {
    Place {
        span,
        item: item.to_owned(),
    }
}
