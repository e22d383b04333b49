//! Doubts: calls that might violate a claim and that the analysis cannot follow. There is one for
//! each such call in a checked function, whatever lies behind it.

use std::collections::BTreeSet;

use interlock_lints::Certainty;
use interlock_source::internal::Cause;
use interlock_source::{DoubtStep, Subject, Workspace};

use crate::callee::Callee;
use crate::nearest::last_two_segments;
use crate::outcome::Evidence;
use crate::subject::counted;
use crate::{Assumed, Place};

/// The text between a name and the function that contains it, in assumptions and recorded doubts.
pub(crate) const IN: &str = " in ";
/// The text between a recorded doubt's call and its sources.
const THROUGH: &str = " -> ";
/// The text between two sources of a recorded doubt.
const AND: &str = "; ";

/// A doubt of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Doubt {
    pub(crate) evidence: Evidence,
    /// The name and place of the doubtful call. It has no line, so it outlasts unrelated edits.
    call: String,
    /// The names and places of the code behind the call that is doubtful. The call itself is the
    /// empty text.
    sources: BTreeSet<String>,
    /// The assumption that resolves the doubt, if one can.
    pub(crate) assumption: Option<Assumed>,
    /// `true` for a bug in a function that the check does not run. It suggests that the claim names
    /// the wrong function, and does not bear on the check's own statement.
    pub(crate) is_elsewhere: bool,
}

impl Doubt {
    /// Creates a doubt about `name`, in the function where `evidence` lies.
    pub(crate) fn new(name: &str, evidence: Evidence, assumption: Option<Assumed>) -> Doubt {
        Doubt {
            call: placed(name, &evidence.primary.item),
            sources: BTreeSet::from([String::new()]),
            evidence,
            assumption,
            is_elsewhere: false,
        }
    }

    /// Creates one doubt for each call at which a cause starts. The first cause of a call explains
    /// it.
    pub(crate) fn of_causes(workspace: &Workspace, causes: &[Cause]) -> Vec<Doubt> {
        let mut doubts = Vec::new();
        for cause in causes {
            let steps = &cause.doubt.steps;
            let (first, last) = (&steps[0], &steps[steps.len() - 1]);
            let source = cause.guessed.as_ref().or(steps[1..].last());
            let assumption = match &last.subject {
                Subject::Cfg { predicate, .. } => Assumed::Cfg(predicate.to_string()),
                Subject::Call { .. } => Assumed::Call(step_name(first)),
            };
            doubts.push(Doubt {
                evidence: evidence(workspace, cause),
                call: step_name(first),
                sources: BTreeSet::from([source.map(step_name).unwrap_or_default()]),
                assumption: Some(assumption),
                is_elsewhere: false,
            });
        }
        merged(doubts)
    }

    /// Returns `true` if both doubts are about one call. An expression includes its receiver, and
    /// the analysis reports a call at either.
    fn is_at(&self, other: &Doubt) -> bool {
        let (own, its) = (&self.evidence.primary, &other.evidence.primary);
        self.call == other.call
            && own.file == its.file
            && (own.range.contains(its.range) || its.range.contains(own.range))
    }

    /// Returns `true` if the lines of a check's `doubts` have this call with all of its sources.
    pub(crate) fn is_among(&self, recorded: &[String]) -> bool {
        let known = recorded.iter().filter_map(|line| {
            let (call, sources) = line.split_once(THROUGH).unwrap_or((line, ""));
            (call == self.call).then(|| sources.split(AND))
        });
        let known: BTreeSet<&str> = known.flatten().collect();
        self.sources.iter().all(|own| known.contains(own.as_str()))
    }

    /// Returns the remedy in parentheses, to follow the doubt's message.
    fn advice(&self) -> String {
        match &self.assumption {
            Some(own @ Assumed::Cfg(_)) => {
                format!(" (add a `[[target.build]]` that has it, or assume `{own}`)")
            }
            Some(own) => format!(" (if it does no harm, assume `{own}`)"),
            None => String::new(),
        }
    }

    /// Returns the evidence, with the remedy in its message.
    pub(crate) fn advised(self) -> Evidence {
        Evidence {
            message: format!("{}{}", self.evidence.message, self.advice()),
            ..self.evidence
        }
    }

    /// Describes the doubt with its place and its remedy.
    pub(crate) fn with_advice(&self) -> String {
        self.located() + &self.advice()
    }

    pub(crate) fn located(&self) -> String {
        let Evidence {
            primary, message, ..
        } = &self.evidence;
        format!("{}:{}: {message}", primary.file, primary.range.start.line)
    }
}

/// Joins the doubts that are about one call.
pub(crate) fn merged(doubts: Vec<Doubt>) -> Vec<Doubt> {
    let mut all: Vec<Doubt> = Vec::new();
    for doubt in doubts {
        let Some(known) = all.iter_mut().find(|own| own.is_at(&doubt)) else {
            all.push(doubt);
            continue;
        };
        known.is_elsewhere &= doubt.is_elsewhere;
        known.sources.extend(doubt.sources);
        // No `cfg` resolves a call that has another cause too.
        if known.assumption != doubt.assumption && known.assumption.is_some() {
            known.assumption = Some(Assumed::Call(known.call.clone()));
        }
    }
    all
}

/// Returns the lines with which a check records `doubts`.
pub(crate) fn recorded(doubts: &[Doubt]) -> Vec<String> {
    let mut lines = BTreeSet::new();
    for Doubt { call, sources, .. } in doubts {
        let behind = sources.iter().filter(|own| !own.is_empty());
        let behind: Vec<&str> = behind.map(String::as_str).collect();
        lines.extend(sources.contains("").then(|| call.clone()));
        lines.extend((!behind.is_empty()).then(|| format!("{call}{THROUGH}{}", behind.join(AND))));
    }
    lines.into_iter().collect()
}

/// Returns the block that records `doubts` in a check, with an introduction.
pub(crate) fn recording_block(check: usize, doubts: &[Doubt], new: &[&Doubt]) -> String {
    let mut lines = vec![format!(
        "check {check} has {} that the manifest does not record. Read the code; if it does no \
         harm, replace the check's list with this one:",
        counted(new.len(), "doubt")
    )];
    lines.extend(new.iter().map(|own| comment(&own.located())));
    lines.push("doubts = [".to_owned());
    let quoted = recorded(doubts).into_iter();
    lines.extend(quoted.map(|own| format!("    {},", toml::Value::String(own))));
    lines.push("]".to_owned());
    lines.join("\n")
}

/// Returns the block of assumptions that resolves `doubts`, with an introduction.
pub(crate) fn assuming_block(doubts: &[Doubt]) -> Option<String> {
    let mut assumptions: Vec<&Assumed> = Vec::new();
    for own in doubts.iter().filter_map(|own| own.assumption.as_ref()) {
        if !assumptions.contains(&own) {
            assumptions.push(own);
        }
    }
    let table = |assumed: &&Assumed| {
        let resolved = doubts.iter();
        let resolved = resolved.filter(|own| own.assumption.as_ref() == Some(assumed));
        let comments: Vec<String> = resolved.map(|own| comment(&own.located())).collect();
        let comments = comments.join("\n");
        format!("{comments}\n[[claim.assume]]\n{assumed}\nreason = \"\"")
    };
    let tables: Vec<String> = assumptions.iter().map(table).collect();
    (!tables.is_empty()).then(|| {
        format!(
            "to vouch for the doubts, paste this below the claim and give your reasons. To guard \
             the claim without a proof, add `doubts = []` to its check instead:\n{}",
            tables.join("\n")
        )
    })
}

fn comment(text: &str) -> String {
    format!("# {}", text.replace(char::is_control, " "))
}

/// Returns the name by which an assumption refers to a step, and to no other function's.
fn step_name(step: &DoubtStep) -> String {
    let name = subject_name(&step.subject);
    match name == last_two_segments(&step.item) {
        true => name,
        false => placed(&name, &step.item),
    }
}

pub(crate) fn placed(name: &str, function: &str) -> String {
    format!("{name}{IN}{}", last_two_segments(function))
}

pub(crate) fn subject_name(subject: &Subject) -> String {
    match subject {
        Subject::Cfg { predicate, .. } => format!("cfg({predicate})"),
        call => Callee::of(call).map_or_else(String::new, |own| own.short_name()),
    }
}

fn evidence(workspace: &Workspace, cause: &Cause) -> Evidence {
    let (doubt, steps) = (&cause.doubt, &cause.doubt.steps);
    let (first, last) = (&steps[0], &steps[steps.len() - 1]);
    let (call, inner) = (subject_name(&first.subject), last_two_segments(&last.item));
    let message = match &cause.guessed {
        Some(code) => {
            let function = last_two_segments(&code.item);
            let code = match subject_name(&code.subject).as_str() {
                "closure" => format!("a closure of `{function}`"),
                _ => format!("`{function}`"),
            };
            format!("`{call}` may run {code}, from where {}", doubt.message)
        }
        None if steps.len() == 1 => doubt.message.clone(),
        None if last.item == first.item => format!("`{call}` uses a value whose {}", doubt.message),
        None => format!("`{call}` can lead to `{inner}`, where {}", doubt.message),
    };

    let place = |step: &DoubtStep| Place::new(workspace, step.span, &step.item);
    let certainty =
        Certainty::Assumed("what was not followed does what the claim denies".to_owned());
    let found = Evidence::new(certainty, place(first), message);
    steps[1..].iter().fold(found, |found, step| {
        let name = subject_name(&step.subject);
        found.because(place(step), format!("through `{name}`"))
    })
}
