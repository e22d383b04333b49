//! What a lint reports: a finding, its level, its certainty and its steps.

use std::fmt;

use interlock_source::{ChainStep, Construct, Held, Kept, LockClass, Span};

use crate::Lint;

/// How loud a finding is.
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
    /// The level of a name, in any letter case.
    #[must_use]
    pub fn of_name(name: &str) -> Option<Level> {
        let all = [Level::Allow, Level::Note, Level::Warn, Level::Deny];
        all.into_iter()
            .find(|level| level.to_string().eq_ignore_ascii_case(name.trim()))
    }

    /// The next louder level of what is not off.
    pub(crate) fn raised(self) -> Level {
        match self {
            Level::Allow => Level::Allow,
            Level::Note => Level::Warn,
            Level::Warn | Level::Deny => Level::Deny,
        }
    }
}

/// How sure a finding is: computed, never typed in.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Certainty {
    /// A model or test ran shipped code and reproduced it.
    Proven,
    /// It follows from resolved facts.
    Derived,
    /// It rests on the named assumption.
    Assumed(String),
}

impl Certainty {
    /// `proven`, `derived` or `assumed`.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Certainty::Proven => "proven",
            Certainty::Derived => "derived",
            Certainty::Assumed(_) => "assumed",
        }
    }
}

/// A place in source: a span and the item that contains it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Place {
    /// The range.
    pub span: Span,
    /// Path of the enclosing function, as `crate_name::module::Type::function`.
    pub item: String,
}

/// A step of a finding's argument.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Step {
    /// Where.
    pub place: Place,
    /// What happens there, as a lower-case fragment.
    pub message: String,
}

/// First words of steps that are more than text.
const CALLS: &str = "calls `";
const HOLDS: &str = "holds ";
const FURTHER: &str = "also";
const IN_MACRO: &str = "the macro has ";

impl Step {
    /// Whether it is no part of the argument, but a further place of the same cause.
    #[must_use]
    pub fn is_further(&self) -> bool {
        self.message.starts_with(FURTHER)
    }

    pub(crate) fn item(&self) -> &str {
        &self.place.item
    }

    /// Whether it is a call on the way to what the argument is about.
    #[must_use]
    pub fn calls(&self) -> bool {
        self.message.starts_with(CALLS)
    }

    /// Whether it names a function that holds one lock of several.
    pub(crate) fn holds(&self) -> bool {
        self.message.starts_with(HOLDS)
    }

    /// True for a further place of a ring that holds some lock.
    pub(crate) fn is_further_holder(&self) -> bool {
        self.message.starts_with(&format!("{FURTHER} {HOLDS}"))
    }

    /// True for a further place of a ring that holds this lock.
    pub(crate) fn also_holds(&self, lock: &str) -> bool {
        self.message
            .starts_with(&format!("{FURTHER} {HOLDS}`{lock}`"))
    }

    /// Whether it shows the definition of a macro whose call the step before it names.
    pub(crate) fn is_in_macro(&self) -> bool {
        self.message.starts_with(IN_MACRO)
    }

    /// The step as a place of another finding with the same cause.
    pub(crate) fn further(self) -> Step {
        if self.is_further() {
            self
        } else {
            Step {
                message: format!("{FURTHER}: {}", self.message),
                ..self
            }
        }
    }
}

/// What a lint reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The lint.
    pub lint: &'static Lint,
    /// Set by the runner from the lint's level, the certainty and the configuration.
    pub level: Level,
    /// How sure it is.
    pub certainty: Certainty,
    /// The place that a developer would edit.
    pub primary: Place,
    /// A lower-case fragment without full stop.
    pub message: String,
    /// The argument in order, the primary place among them; then further places of the same cause.
    pub steps: Vec<Step>,
    /// The step that raises the level, if there is one: it stands among the steps and is no part of the identity.
    pub raised_by: Option<Step>,
    /// What to do.
    pub help: Option<String>,
    /// The lock classes involved, as text, sorted.
    pub locks: Vec<String>,
    /// Identity between versions: lint, lock classes, items and the primary statement's tokens; never a line number.
    /// Set by the runner, which takes in what a check has put here.
    pub fingerprint: String,
}

impl Finding {
    /// A finding at its primary place. Steps, help and locks are added by the methods below.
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
            steps: Vec::new(),
            raised_by: None,
            help: None,
            locks: Vec::new(),
            fingerprint: String::new(),
        }
    }

    /// Adds a step of the argument.
    #[must_use]
    pub fn because(mut self, place: Place, message: impl Into<String>) -> Finding {
        self.steps.push(Step {
            place,
            message: message.into(),
        });
        self
    }

    /// Adds the calls between two places, one step each.
    #[must_use]
    pub fn through(mut self, chain: &[ChainStep]) -> Finding {
        for step in chain {
            let place = Place {
                span: step.span,
                item: step.item.to_string(),
            };
            self = self.because(place, format!("{CALLS}{}`", step.callee));
        }
        self
    }

    /// Says what to do.
    #[must_use]
    pub fn with_help(mut self, help: impl Into<String>) -> Finding {
        self.help = Some(help.into());
        self
    }

    /// Names the locks involved.
    #[must_use]
    pub fn about<'a>(mut self, locks: impl IntoIterator<Item = &'a LockClass>) -> Finding {
        self.locks = locks.into_iter().map(ToString::to_string).collect();
        self.locks.sort();
        self.locks.dedup();
        self
    }

    /// Lowers the level: this instance of the pattern matters less.
    #[must_use]
    pub fn at_most(mut self, level: Level) -> Finding {
        self.level = self.level.min(level);
        self
    }

    /// Raises the lint's own level by one and says why, as a step: this instance of the pattern matters more.
    /// A level that the user has set stays, and an assumption is never `deny`.
    #[must_use]
    pub fn raised_because(mut self, place: Place, message: impl Into<String>) -> Finding {
        self = self.because(place, message);
        self.raised_by = self.steps.last().cloned();
        self
    }
}

impl Finding {
    /// The argument, and the further places of the same cause.
    #[must_use]
    pub fn story(&self) -> (Vec<&Step>, Vec<&Step>) {
        self.steps.iter().partition(|step| !step.is_further())
    }

    /// The argument, split by who runs it: each party of a ring, and the opponent.
    #[must_use]
    pub fn threads(&self) -> Vec<Vec<&Step>> {
        let ends_party = |step: &Step| step.message.starts_with(".. and waits");
        let is_opponent = |step: &&Step| {
            self.raised_by.as_ref() == Some(*step) || step.message.ends_with("queue behind it")
        };
        let (opponents, steps): (Vec<&Step>, Vec<&Step>) =
            self.story().0.into_iter().partition(is_opponent);
        steps
            .split_inclusive(|step| ends_party(step))
            .chain(opponents.chunks(1))
            .map(<[_]>::to_vec)
            .collect()
    }

    /// Makes the primary place a step where the argument has others and does not name it.
    pub(crate) fn with_primary_step(mut self) -> Finding {
        let is_told = self.steps.is_empty()
            || self
                .steps
                .iter()
                .any(|step| step.place.span == self.primary.span);
        if !is_told {
            let at = self.steps.len() - usize::from(self.raised_by.is_some());
            self.steps.insert(
                at,
                Step {
                    place: self.primary.clone(),
                    message: "reported here".to_owned(),
                },
            );
        }
        self
    }

    /// Leaves out definitions of macros whose call says enough: what waits stands outside of it.
    pub(crate) fn with_plain_macros(mut self) -> Finding {
        let steps = std::mem::take(&mut self.steps);
        let says_enough = |at: usize| {
            let call = at.checked_sub(1).map(|before| steps[before].place.span);
            steps.get(at + 1).map(|after| after.place.span) != call
        };
        let kept = steps
            .iter()
            .enumerate()
            .filter(|(at, step)| !step.is_in_macro() || !says_enough(*at));
        self.steps = kept.map(|(_, step)| step.clone()).collect();
        self
    }

    /// Adds what keeps a held guard to the step that acquires it, and the calls that it came out of.
    pub(crate) fn through_held(mut self, held: &Held) -> Finding {
        if let (Some(step), Some(by)) = (self.steps.last_mut(), held.kept_by) {
            let (text, end) = step
                .message
                .split_once(" ..")
                .map_or((&*step.message, ""), |(text, _)| (text, " .."));
            step.message = format!("{text}, {}{end}", kept(by, step.place.span));
        }
        // The calls lead to the acquisition, so they come before it.
        let acquisition = self.steps.pop();
        self = self.through(&held.chain);
        let item = acquisition
            .as_ref()
            .map(|step| step.place.item.clone())
            .unwrap_or_default();
        self.steps.extend(acquisition);
        match held.acquisition.in_macro {
            Some(at) => self.because(
                place(at, &item),
                format!("{IN_MACRO}`{}` here", held.acquisition.operation),
            ),
            None => self,
        }
    }
}

/// The place that acquires a guard, and the calls from there to an acquisition. A call that leads to both is told
/// once, and the guard is its callee's.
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

/// Why a temporary guard still lives, and how long.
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

/// A place by its span and item.
pub(crate) fn place(span: Span, item: &str) -> Place {
    Place {
        span,
        item: item.to_owned(),
    }
}
