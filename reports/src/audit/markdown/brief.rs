//! Renders the part of a claim that is not folded away: the bug, the fix, the evidence and its
//! limits, within a number of words.

use interlock_claims::internal::{
    ClaimResult, ControlVerdict, Execution, ExecutionKind, ExecutionResult, Listing, Verdict,
};
use interlock_claims::{Restoration, Status};

use super::claim::runs_of;
use super::execution::outcome;
use super::link::Links;
use super::words::{clipped, n_words, sentence, short_commit, with_short_paths};
use super::{listing, one_line, steps};
use crate::audit::fix::only_pins;
use crate::audit::report::{claim_override, claim_reason, counterexample, unfollowed};
use crate::text::markdown::code;
use crate::text::plural::counted;

/// The amounts of detail that are tried in turn, until the text is short enough.
const ROOMS: [Room; 8] = [
    Room::of(80, 8, 14, 4),
    Room::of(60, 6, 11, 4),
    Room::of(50, 6, 9, 3),
    Room::of(40, 5, 7, 3),
    Room::of(32, 4, 6, 2),
    Room::of(24, 4, 4, 2),
    Room::of(16, 3, 3, 1),
    Room::of(8, 1, 1, 1),
];

/// An amount of detail.
#[derive(Clone, Copy)]
struct Room {
    /// The words of one text.
    n_words: usize,
    n_steps: usize,
    /// The lines of one version of the code.
    n_lines: usize,
    /// The checks, or the assumptions.
    n_items: usize,
}

/// A claim, with what its section refers to.
#[derive(Clone, Copy)]
pub(super) struct Section<'a> {
    /// The claim's 1-based position.
    pub(super) position: usize,
    pub(super) result: &'a ClaimResult,
    pub(super) listing: &'a Listing,
    pub(super) links: &'a Links,
}

impl Room {
    const fn of(n_words: usize, n_steps: usize, n_lines: usize, n_items: usize) -> Room {
        Room {
            n_words,
            n_steps,
            n_lines,
            n_items,
        }
    }

    fn prose(self, text: &str) -> String {
        one_line(&sentence(&clipped(text, self.n_words)))
    }
}

/// Renders a claim with as much detail as `n_words_max` words allow.
pub(super) fn brief(section: Section<'_>, n_words_max: usize) -> String {
    let mut text = String::new();
    for room in ROOMS {
        text = section.within(room);
        if n_words(&text) <= n_words_max {
            break;
        }
    }
    text
}

impl Section<'_> {
    fn within(self, room: Room) -> String {
        let (position, claim) = (self.position, &self.result.claim);
        let title = one_line(&clipped(&claim.title, room.n_words.max(24)));
        // The author's account of the fix does not apply to code that has the bug.
        let fix = claim.fix.as_deref();
        let fix = fix.filter(|_| self.result.verdict != Verdict::Refuted);
        let holds = self.result.verdict.kind().holds();
        let about_fix = if holds && !only_pins(self.result) {
            "Why the fix works"
        } else {
            "How the fix is meant to work"
        };
        let parts = [
            Some(format!("## Claim {position}: {title}\n")),
            Some(self.status(room)),
            self.symptom(room),
            self.root_cause(room),
            self.counterexample(room),
            self.code(room),
            fix.map(|own| format!("**{about_fix}**: {}\n", room.prose(own))),
            list("Evidence", &self.evidence(room)),
            list("Not shown", &self.limits(room)),
        ];
        parts
            .iter()
            .flatten()
            .map(|own| format!("\n{own}"))
            .collect()
    }

    /// Renders the author's symptom, and the way in which a test fails without the fix.
    fn symptom(self, room: Room) -> Option<String> {
        let claim = &self.result.claim;
        let told = claim.symptom.as_deref()?.trim();
        let paragraphs: Vec<String> = told.split("\n\n").map(sentence).collect();
        let mut text = match claim.title.starts_with(told.trim_end_matches('.')) {
            true => "The author describes none beyond the title.".to_owned(),
            false => room.prose(&paragraphs.join(" ")),
        };
        if let Some(run) = self.failed_test() {
            let how = match &run.failure {
                // The message of a hang is a predicate already.
                Some(failure) if run.result == ExecutionResult::Hung => room.prose(failure),
                Some(failure) => format!("{}: {}", outcome(run), room.prose(failure)),
                None => format!("{}.", outcome(run)),
            };
            text += &format!(" Without the fix, the test {how}");
        }
        Some(format!("**Symptom**: {text}\n"))
    }

    /// Returns the run in which a test noticed the bug of an earlier commit.
    fn failed_test(&self) -> Option<&Execution> {
        self.result.executions.iter().find(|own| {
            own.kind == ExecutionKind::Test
                && matches!(own.result, ExecutionResult::Failed | ExecutionResult::Hung)
                && own
                    .control
                    .is_some_and(|number| self.source_of(number - 1).is_some())
        })
    }

    fn status(self, room: Room) -> String {
        let result = self.result;
        let mut text = format!("**{}**", result.verdict);
        text.extend(
            result
                .confidence
                .map(|own| format!(", confidence {own}{}", self.lacking())),
        );
        let mut controls = result.controls.iter();
        let mut checks = result.checks.iter();
        text += &match claim_reason(result) {
            None => ".".to_owned(),
            Some(_) if result.verdict.is_guarded() => ", not proven.".to_owned(),
            // The full reason describes a planted bug, which a hurried reader takes for a real one.
            Some(_)
                if checks.all(|own| own.outcome.status == Status::Pass)
                    && controls.any(|own| matches!(own.verdict, ControlVerdict::DidNotFail(_))) =>
            {
                ": its checks pass, but it is not shown that they would notice the bug.".to_owned()
            }
            Some(why) => format!(": {}", room.prose(&with_short_paths(&why))),
        };
        text.extend(claim_override(result).map(|own| format!(" It is {}", room.prose(&own))));
        text + "\n"
    }

    /// Names the evidence that a higher confidence would need.
    fn lacking(self) -> &'static str {
        let grounds = self.result.grounds;
        match (grounds.static_proof, grounds.execution) {
            (true, false) if only_pins(self.result) => " (in place, not shown to be enough)",
            (true, false) => " (analysed, not run)",
            (false, true) => " (run, not proven)",
            _ => "",
        }
    }

    /// Renders the author's root cause. If it has no steps, those of a control are added.
    fn root_cause(self, room: Room) -> Option<String> {
        let (claim, controls) = (&self.result.claim, &self.result.controls);
        let (mut prose, mut found) = steps::split(claim.root_cause.as_deref().unwrap_or_default());
        let mut control = (0..claim.bugs.len()).find(|idx| self.source_of(*idx).is_some());
        let caught = self.listing.control;
        let caught = caught.and_then(|idx| controls.get(idx)?.evidence.first());
        let is_from_control = caught.is_some() && found.is_empty();
        if let Some(caught) = caught.filter(|_| is_from_control) {
            (found, control) = (steps::of_evidence(caught), self.listing.control);
            if prose.trim().is_empty() {
                prose.clone_from(&caught.message);
            }
        }

        let links = match control.map(|idx| (idx, self.commit_of(idx), self.source_of(idx))) {
            // The author's steps have the lines of the commit, and an undo's own steps do not.
            Some((_, None, Some(commit))) if !is_from_control => self.links.at_commit(commit, &[]),
            Some((idx, ..)) => self.links_of(idx),
            None => Links::none(),
        };
        let prose = match prose.trim() {
            "" if found.is_empty() => return None,
            "" => String::new(),
            prose => format!(" {}", room.prose(&with_short_paths(prose))),
        };
        let gap = match control.filter(|_| is_from_control) {
            Some(idx) if self.commit_of(idx).is_none() => "\nWith the bug put back:\n\n",
            _ if found.is_empty() => "",
            _ => "\n",
        };
        let found = steps::list(&links, &found, room.n_steps);
        Some(format!("**Root cause**:{prose}\n{gap}{found}"))
    }

    fn counterexample(self, room: Room) -> Option<String> {
        let found = steps::of_evidence(counterexample(self.result)?);
        let found = steps::list(self.links, &found, room.n_steps);
        Some(format!("**In the audited code**:\n\n{found}"))
    }

    /// Returns the commit that a control goes back to.
    fn commit_of(&self, control: usize) -> Option<&str> {
        let (Restoration::Commit { revision, .. } | Restoration::CommitWithTests { revision }) =
            &self.result.claim.bugs.get(control)?.by
        else {
            return None;
        };
        let id = self.result.control_digests.get(control);
        Some(id.and_then(Option::as_deref).unwrap_or(revision))
    }

    /// Returns the commit whose code a control puts back, from git or from the manifest.
    fn source_of(&self, control: usize) -> Option<&str> {
        let undo = self.result.claim.bugs.get(control)?.by.undo();
        self.commit_of(control).or_else(|| undo?.commit.as_deref())
    }

    /// Returns the links to the code that a control makes. Only a commit has an address.
    fn links_of(self, control: usize) -> Links {
        match (self.commit_of(control), self.result.claim.bugs.get(control)) {
            (Some(commit), Some(bug)) => match &bug.by {
                Restoration::Commit { files, .. } => self.links.at_commit(commit, files),
                Restoration::CommitWithTests { .. } => self.links.at_commit(commit, &[]),
                _ => Links::none(),
            },
            _ => Links::none(),
        }
    }

    fn code(self, room: Room) -> Option<String> {
        let (own, n_lines) = (self.listing, room.n_lines);
        let block = |lines: &[_], sign| match lines {
            [] => String::new(),
            _ => format!("\n{}", listing::block(lines, &own.locks, sign, n_lines)),
        };
        let legend = listing::legend(own, n_lines);
        let first = own.after.first();
        let place = first.map(|line| format!(", at {}", self.links.line(&line.file, line.number)));
        let (place, after) = (place.unwrap_or_default(), block(&own.after, '+'));
        let Some(control) = own.control.filter(|_| !own.before.is_empty()) else {
            return first.map(|_| format!("**The code**{place}.{legend}\n{after}"));
        };

        let (then, now) = match self.source_of(control).map(short_commit) {
            Some(id) if self.commit_of(control).is_none() => (
                format!("**Before**, as in commit {}", code(id)),
                "**After**",
            ),
            Some(id) => (format!("**Before**, in commit {}", code(id)), "**After**"),
            None => ("**With the bug put back**".to_owned(), "**As audited**"),
        };
        let rest = match listing::n_left_out(own, n_lines) {
            0 => String::new(),
            n_lines => format!(" The fix has {}.", counted(n_lines, "more changed line")),
        };
        let before = block(&own.before, '-');
        Some(format!(
            "{then}.{legend}\n{before}\n{now}{place}.{rest}\n{after}"
        ))
    }

    fn evidence(self, room: Room) -> Vec<String> {
        let result = self.result;
        let n_checks = result.checks.len();
        let checks = (0..n_checks).take(room.n_items);
        let mut lines: Vec<String> = checks.map(|idx| self.check(idx, room)).collect();
        if n_checks > room.n_items {
            lines.push(format!(
                "And {}.",
                counted(n_checks - room.n_items, "more check")
            ));
        }

        let controls = result.controls.iter();
        let noticed = controls.filter(|own| own.verdict == ControlVerdict::MadeFail);
        let subject = if n_checks == 1 { "the" } else { "a" };
        let mut runs = result.executions.iter();
        let run = runs.find(|own| own.control.is_some() && own.kind == ExecutionKind::Test);
        let how = run.map_or_else(String::new, |own| format!(": the test {}", outcome(own)));
        lines.extend(match (noticed.count(), result.controls.len()) {
            (0, _) => None,
            (1, 1) => Some(match self.commit_of(0).map(short_commit) {
                Some(id) => format!(
                    "In commit {}, {subject} check catches the bug{how}.",
                    code(id)
                ),
                None => format!("With the bug put back, {subject} check catches it{how}."),
            }),
            (n_noticed, n_all) => Some(format!(
                "Bugs were put back on purpose: {n_noticed} of {n_all} were caught."
            )),
        });
        lines
    }

    fn check(self, idx: usize, room: Room) -> String {
        let (result, method) = (self.result, &self.result.claim.methods[idx]);
        let own = &result.checks[idx].outcome;
        let found = match (runs_of(result, idx).next(), &own.status) {
            (Some(run), _) if run.kind == ExecutionKind::Model => outcome(run),
            (_, Status::Pass) if method.is_executed() => "passed".to_owned(),
            (_, Status::Pass) => "true by analysis of the source".to_owned(),
            (_, Status::Unresolved(_)) if result.verdict.is_guarded() => {
                "true in the source, as far as calls were followed".to_owned()
            }
            (_, Status::Fail) => "does not hold".to_owned(),
            (_, Status::NotRun(_)) => "not run".to_owned(),
            (_, Status::Vacuous(_) | Status::Unresolved(_)) => "not decided".to_owned(),
        };
        let statement = method.to_string();
        match result.claim.title == statement {
            true => format!("The check: {found}."),
            false => {
                let statement = clipped(&with_short_paths(&statement), room.n_words.max(16));
                format!("Check {} ({}): {found}.", idx + 1, one_line(&statement))
            }
        }
    }

    fn limits(self, room: Room) -> Vec<String> {
        let result = self.result;
        let mut lines = Vec::from_iter(result.claim.limits.iter().map(|own| room.prose(own)));
        if let n_calls @ 1.. = unfollowed(result).count() {
            lines.push(format!(
                "The bug could hide in {} that the analysis could not show to be safe.",
                counted(n_calls, "place")
            ));
        }

        let assumed = result.assumed.iter();
        let assumed: Vec<String> = assumed.map(|own| code(&own.about.to_string())).collect();
        if !assumed.is_empty() {
            let named = assumed[..room.n_items.min(assumed.len())].join(", ");
            let rest = if assumed.len() > room.n_items {
                ", …"
            } else {
                "."
            };
            let count = counted(assumed.len(), "unchecked assumption");
            lines.push(format!("The author makes {count}: {named}{rest}"));
        }
        if !result.unread.is_empty() {
            lines.push("Code behind a disabled `cfg` was not read.".to_owned());
        }

        let methods = &result.claim.methods;
        if only_pins(result) {
            lines.push(
                "The checks only require certain operations, such as a join: they show that the \
                 fix is in place, not that it cures the bug."
                    .to_owned(),
            );
        }
        if result.claim.root_cause.is_none() && methods.iter().all(|own| own.is_executed()) {
            lines
                .push("The root cause: a run shows that the change helps, but not why.".to_owned());
        }
        if result.verdict == Verdict::Verified && !result.grounds.static_proof {
            lines.push(
                "There is no proof: the result holds only for the cases that ran.".to_owned(),
            );
        } else if !methods.iter().any(|own| own.is_executed()) {
            lines.push("This claim runs no test: it rests on reading the source.".to_owned());
        }
        lines
    }
}

fn list(label: &str, lines: &[String]) -> Option<String> {
    let items: String = lines.iter().map(|own| format!("- {own}\n")).collect();
    (!lines.is_empty()).then(|| format!("**{label}**:\n\n{items}"))
}
