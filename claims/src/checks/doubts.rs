//! Doubts: calls that might violate a claim and that the analysis cannot follow. There is one for
//! each such call in a checked function, whatever lies behind it.

mod sources;

use std::collections::{BTreeMap, BTreeSet};

use interlock_lints::Certainty;
use interlock_source::internal::{Blind, Cause};
use interlock_source::{DoubtStep, Name, Span, Subject, Workspace};

use crate::base::callee::Callee;
use crate::base::evidence::Evidence;
use crate::base::nearest::last_two_segments;
use crate::internal::Remark;
use crate::manifest::subject::counted;
use crate::{Assumed, Place};
use sources::Sources;
pub(crate) use sources::digest;

/// The text between a name and the function that contains it, in assumptions and recorded doubts.
pub(crate) const IN: &str = " in ";
/// The text between a recorded doubt's call and its sources.
const THROUGH: &str = " -> ";
/// The text between two sources of a recorded doubt.
const AND: &str = "; ";
/// The text before the digest of the code for which an assumption or a recorded doubt stands.
pub(crate) const DIGEST: &str = " #";

/// A doubt of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Doubt {
    pub(crate) evidence: Evidence,
    /// The name and place of the doubtful call. It has no line, so it outlasts unrelated edits.
    call: String,
    sources: Sources,
    /// The assumption that resolves the doubt, if one can.
    pub(crate) assumption: Option<Assumed>,
    /// An assumption for each wait behind the call, if it has no other cause. Unlike one about the
    /// call, these cover no code that a callee gains later.
    waits: Option<Vec<Assumed>>,
    pub(crate) relevance: Relevance,
    /// `true` if the call leads to the lock without a guess.
    pub(crate) reaches_lock: bool,
    /// The steps behind this call at which a guard is no longer followed.
    pub(crate) lost_guards: Vec<(Name, Span)>,
}

/// The meaning of a doubt for its check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Relevance {
    /// A bug in which the checked code takes no part. It suggests that the claim names the wrong
    /// function.
    Elsewhere,
    /// The checked code may have the bug.
    Open,
    /// A lint finds the claim's bug in the checked code, in another form. No manifest can record it.
    Found,
}

impl Doubt {
    /// Creates a doubt about `name`, in the function where `evidence` lies. Manifests record the
    /// name, so it must never change; the message of the evidence may.
    pub(crate) fn new(name: &str, evidence: Evidence, assumption: Option<Assumed>) -> Doubt {
        Doubt {
            call: placed(name, &evidence.primary.item),
            sources: Sources::own(),
            evidence,
            assumption,
            waits: None,
            reaches_lock: false,
            lost_guards: Vec::new(),
            relevance: Relevance::Open,
        }
    }

    /// Creates one doubt for each call at which a cause starts. The first cause of a call explains
    /// it.
    pub(crate) fn of_causes(workspace: &Workspace, causes: &[Cause]) -> Vec<Doubt> {
        let mut by_call: Vec<Vec<&Cause>> = Vec::new();
        for cause in causes {
            let is_same = |own: &&mut Vec<&Cause>| {
                let (known, new) = (&own[0].doubt.steps[0], &cause.doubt.steps[0]);
                known.span == new.span && known.subject == new.subject
            };
            match by_call.iter_mut().find(is_same) {
                Some(known) => known.push(cause),
                None => by_call.push(vec![cause]),
            }
        }
        merged(
            by_call
                .iter()
                .map(|own| Doubt::of_call(workspace, own))
                .collect(),
        )
    }

    fn of_call(workspace: &Workspace, causes: &[&Cause]) -> Doubt {
        let first = &causes[0].doubt.steps[0];
        let call = step_name(first);
        let disabled = |cause: &&Cause| match &cause.doubt.steps.last()?.subject {
            Subject::Cfg { predicate, .. } => Some(predicate.to_string()),
            Subject::Call { .. } => None,
        };
        let predicate = disabled(&causes[0]);
        let assumption = match predicate {
            Some(own)
                if causes
                    .iter()
                    .all(|cause| disabled(cause).as_ref() == Some(&own)) =>
            {
                Assumed::Cfg(own)
            }
            _ if causes
                .iter()
                .any(|own| matches!(own.blind, Some(Blind::Guard | Blind::Acquisition))) =>
            {
                Assumed::Call(format!(
                    "{call}{DIGEST}{}",
                    digest(workspace, &[&first.item])
                ))
            }
            _ => Assumed::Call(call.clone()),
        };
        let wait = |cause: &&Cause| {
            let last = cause
                .doubt
                .steps
                .last()
                .filter(|_| cause.is_wait && !cause.is_guess)?;
            Some(Assumed::Call(step_name(last)))
        };
        let lost = causes.iter().filter(|own| own.blind == Some(Blind::Guard));
        let lost = lost.filter_map(|own| own.doubt.steps.last());
        Doubt {
            evidence: evidence(workspace, causes[0]),
            call,
            sources: Sources::of(workspace, causes),
            assumption: Some(assumption),
            waits: causes.iter().map(wait).collect(),
            reaches_lock: causes.iter().any(|own| own.blind == Some(Blind::Values)),
            lost_guards: lost.map(|own| (own.item, own.span)).collect(),
            relevance: Relevance::Open,
        }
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
        self.relevance != Relevance::Found && self.sources.are_among(&known)
    }

    /// Returns `true` if the doubt is likely the claim's own bug in another form: a lint finds that
    /// bug, or a call that `recorded` lacks leads to the lock without a guess.
    pub(crate) fn is_own_bug(&self, recorded: &[String]) -> bool {
        let is_this_call = |line: &String| line.split(THROUGH).next() == Some(&self.call);
        self.relevance == Relevance::Found
            || self.reaches_lock && !recorded.iter().any(is_this_call)
    }

    /// Returns the narrowest assumptions that together resolve the doubt.
    fn suggested(&self) -> &[Assumed] {
        let is_about_call =
            matches!(&self.assumption, Some(Assumed::Call(call)) if *call == self.call);
        let waits = self.waits.as_deref().filter(|_| is_about_call);
        waits.unwrap_or(self.assumption.as_slice())
    }

    /// Returns the remedy in parentheses, to follow the doubt's message.
    fn advice(&self) -> String {
        match self.suggested() {
            [] => String::new(),
            [own @ Assumed::Cfg(_)] => {
                format!(" (add a `[[target.build]]` that has it, or assume `{own}`)")
            }
            [own, ..] => format!(" (if it does no harm, assume `{own}`)"),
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
        self.evidence.located() + &self.advice()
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
        known.relevance = known.relevance.max(doubt.relevance);
        known.sources.extend(doubt.sources);
        known.waits = known
            .waits
            .take()
            .zip(doubt.waits)
            .map(|(own, its)| [own, its].concat());
        known.reaches_lock |= doubt.reaches_lock;
        known.lost_guards.extend(doubt.lost_guards);
        // No `cfg` resolves a call that has another cause too.
        if known.assumption != doubt.assumption && known.assumption.is_some() {
            let is_pinned =
                |own: &Assumed| matches!(own, Assumed::Call(call) if call.contains(DIGEST));
            let pinned = known
                .assumption
                .take()
                .into_iter()
                .chain(doubt.assumption)
                .find(is_pinned);
            known.assumption = pinned.or_else(|| Some(Assumed::Call(known.call.clone())));
        }
    }
    all
}

/// Numbers the doubts whose calls have one name, so that a record of some does not cover more.
pub(crate) fn numbered(mut doubts: Vec<Doubt>) -> Vec<Doubt> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for doubt in &mut doubts {
        let count = counts.entry(doubt.call.clone()).or_default();
        *count += 1;
        doubt.sources.n_calls = *count;
    }
    doubts
}

fn is_closure(step: &DoubtStep) -> bool {
    matches!(step.subject, Subject::Call { name, .. } if name == "closure")
}

/// Returns the lines with which a check records `doubts`.
pub(crate) fn recorded(doubts: &[Doubt]) -> Vec<String> {
    let mut by_call: BTreeMap<&str, Sources> = BTreeMap::new();
    for Doubt { call, sources, .. } in doubts {
        by_call.entry(call).or_default().extend(sources.clone());
    }
    let mut lines = Vec::new();
    for (call, sources) in by_call {
        let (own, behind): (Vec<_>, Vec<_>) =
            sources.names().into_iter().partition(String::is_empty);
        lines.extend(own.first().map(|_| call.to_owned()));
        lines.extend((!behind.is_empty()).then(|| format!("{call}{THROUGH}{}", behind.join(AND))));
    }
    lines
}

/// Returns the block that records `doubts` in a check, with an introduction.
pub(crate) fn recording_block(check: usize, doubts: &[Doubt], new: &[&Doubt]) -> Remark {
    let text = format!(
        "check {check} has {} (code that could hide the bug) that the manifest does not list. \
         Read the code; if it does no harm, replace the check's list with this one:",
        counted(new.len(), "doubt")
    );
    let mut lines = Vec::from_iter(new.iter().map(|own| comment(&own.evidence.located())));
    lines.push("doubts = [".to_owned());
    let quoted = recorded(doubts).into_iter();
    lines.extend(quoted.map(|own| format!("    {},", toml::Value::String(own))));
    lines.push("]".to_owned());
    Remark::with_toml(text, lines.join("\n"))
}

/// Returns the block of assumptions that resolves `doubts`, with an introduction.
pub(crate) fn assuming_block(doubts: &[Doubt]) -> Option<Remark> {
    let mut assumptions: Vec<&Assumed> = Vec::new();
    for own in doubts.iter().flat_map(Doubt::suggested) {
        if !assumptions.contains(&own) {
            assumptions.push(own);
        }
    }
    let table = |assumed: &&Assumed| {
        let resolved = doubts.iter();
        let resolved = resolved.filter(|own| own.suggested().contains(assumed));
        let comments: Vec<String> = resolved
            .map(|own| comment(&own.evidence.located()))
            .collect();
        let comments = comments.join("\n");
        format!("{comments}\n[[claim.assume]]\n{assumed}\nreason = \"\"")
    };
    let tables: Vec<String> = assumptions.iter().map(table).collect();
    (!tables.is_empty()).then(|| {
        Remark::with_toml(
            "if the code that could not be followed is harmless, paste this below the claim and \
             give your reasons. To pass as GUARDED without a proof, add `doubts = []` to its \
             check instead:",
            tables.join("\n"),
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
            let code = match is_closure(code) {
                true => format!("a closure of `{function}`"),
                false => format!("`{function}`"),
            };
            format!("`{call}` may run {code}, from where {}", doubt.message)
        }
        None if steps.len() == 1 => doubt.message.clone(),
        None if !last.item.contains("::") => format!("behind `{call}`, {}", doubt.message),
        None if cause.is_guess => format!(
            "if `{call}` leads to `{inner}`, which is only a guess, {}",
            doubt.message
        ),
        None if last.item == first.item => format!(
            "`{call}` can lead back to this function, where {}",
            doubt.message
        ),
        None if inner.ends_with(call.as_str()) => format!("in `{inner}`, {}", doubt.message),
        None => format!("`{call}` can lead to `{inner}`, where {}", doubt.message),
    };

    let place = |step: &DoubtStep| Place::new(workspace, step.span, &step.item);
    let certainty =
        Certainty::Assumed("the code that could not be followed contains the bug".to_owned());
    let found = Evidence::new(certainty, place(first), message);
    steps[1..].iter().fold(found, |found, step| {
        let name = subject_name(&step.subject);
        found.because(place(step), format!("through `{name}`"))
    })
}
