//! Renders the section of one claim: the bug's effect, cause, fix and evidence, then its open points.

use std::collections::BTreeSet;

use interlock_claims::internal::{
    ClaimResult, ControlVerdict, Evidence, Execution, ExecutionResult, ListedLine, Listing,
    Unguarded, Verdict, Watch,
};
use interlock_claims::{CheckKind, Method, Restoration, Status};
use interlock_model_runner::internal::story::Site;

use super::link::Links;
use super::words::{listed_in_words, paragraph, short_commit, short_path, with_short_paths};
use super::{listing, one_line, steps, witness};
use crate::audit::fix::only_pins;
use crate::audit::report::{AuditPage, claim_override, claim_reason, unfollowed};
use crate::story::markdown::{story_markdown, story_of_fix};
use crate::story::sentences::{bug_of, capitalised};
use crate::text::markdown::code;
use crate::text::plural::counted;

/// The kind of a failure that is no race or hang. The test of a new feature fails without it too, so it need not be a bug.
const FAILING_TEST: &str = "failing test";

/// The numbers of steps and of open points that are not folded away.
const N_STEPS_MAX: usize = 8;
const N_POINTS_MAX: usize = 2;

/// The number of edits that a section lists.
const N_EDITS_MAX: usize = 8;

/// A claim, with what its section refers to.
#[derive(Clone, Copy)]
pub(super) struct Section<'a> {
    pub(super) page: &'a AuditPage<'a>,
    /// The claim's 1-based position.
    pub(super) position: usize,
    pub(super) result: &'a ClaimResult,
    pub(super) listing: &'a Listing,
    pub(super) links: &'a Links,
}

impl<'a> Section<'a> {
    pub(super) fn render(self) -> String {
        let heading = format!("## {}. {}\n", self.position, one_line(&self.name()));
        let parts = match self.result.verdict {
            Verdict::Refuted if self.is_incomplete() => vec![
                self.status(),
                self.further_places(),
                self.gone(),
                self.effect(),
            ],
            // The account of the fix does not apply to code that has the bug.
            Verdict::Refuted => vec![self.status(), self.effect()],
            _ => vec![
                self.status(),
                self.effect(),
                self.cause(),
                self.fix(),
                self.parting(),
                witness::evidence(self),
                self.open_points(),
            ],
        };
        let parts = parts.into_iter().flatten().map(|part| format!("\n{part}"));
        heading + &String::from_iter(parts)
    }

    /// Returns `true` if the claim is refuted because its fix has left the bug.
    pub(super) fn is_incomplete(self) -> bool {
        self.result.verdict == Verdict::Refuted && self.result.account.is_incomplete
    }

    /// Lists the counterexamples after the first.
    fn further_places(self) -> Option<String> {
        let outcomes = self.result.checks.iter().map(|check| &check.outcome);
        let found = outcomes
            .filter(|it| it.status == Status::Fail)
            .flat_map(|it| &it.evidence);
        let mut seen = BTreeSet::new();
        let lines = found
            .map(|it| (&it.primary.file, it.primary.range.start.line))
            .filter(|line| seen.insert(*line));
        let places = Vec::from_iter(
            lines
                .skip(1)
                .map(|(file, line)| self.links.line(file, line)),
        );
        (!places.is_empty()).then(|| format!("**Also left** at {}.\n", listed_in_words(places)))
    }

    /// Lists the paths to the bug that an incomplete fix has removed.
    fn gone(self) -> Option<String> {
        let (parent, written) = (self.parent()?, self.result.account.gone.join("\n"));
        let (commit, (_, paths)) = (code(short_commit(parent)), steps::split(&written));
        Some(if !paths.is_empty() {
            let paths = steps::list(&self.links.at_commit(parent, &[]), &paths, N_STEPS_MAX);
            format!("**Gone.** The change removes this from {commit}:\n\n{paths}")
        } else if self.failed_run().is_some() {
            "**Before.** The test failed in the same way without the change.\n".to_owned()
        } else {
            format!(
                "**Before.** {commit} had this bug too. The change edits its code, and does not remove it.\n"
            )
        })
    }

    /// Returns the bug in a few words, or else the claim's title, as unescaped text.
    pub(super) fn name(self) -> String {
        let of_run = self.bug_of_run().map(|(_, bug)| bug);
        match (self.kind(), self.result.account.bug.clone().or(of_run)) {
            (None | Some("bug" | FAILING_TEST), Some(bug)) => capitalised(&with_short_paths(&bug)),
            (Some(kind), Some(bug)) => format!("{}: {}", capitalised(kind), with_short_paths(&bug)),
            (_, None) => self.result.claim.title.clone(),
        }
    }

    /// Returns the kind of bug as a noun, if the manifest or a run tells it.
    pub(super) fn kind(self) -> Option<&'a str> {
        let stated = self.result.account.kind.as_deref();
        stated.or_else(|| Some(self.bug_of_run()?.0))
    }

    /// Returns the line of today's code that a reader would open first.
    pub(super) fn main_line(self) -> Option<&'a ListedLine> {
        self.listing.after.first()
    }

    /// Returns the commit before the fix.
    pub(super) fn parent(self) -> Option<&'a str> {
        let stated = (self.result.account.found_in.as_deref())
            .or(self.page.fix.and_then(|fix| fix.outline.parent.as_deref()));
        let mut undos = self.result.claim.bugs.iter().filter_map(|it| it.by.undo());
        stated
            .or_else(|| undos.find_map(|undo| undo.commit.as_deref()))
            .or_else(|| (0..self.result.controls.len()).find_map(|idx| self.commit_of(idx)))
    }

    /// Returns the run that shows the bug: in today's code, or else with the bug put back.
    fn failed_run(self) -> Option<&'a Execution> {
        let runs = self.result.executions.iter();
        runs.filter(|run| match run.control {
            Some(number) => self.result.controls.get(number - 1).is_some_and(|control| {
                control.verdict == ControlVerdict::MadeFail
                    && control.failed_checks.contains(&(run.check - 1))
            }),
            None => self
                .result
                .checks
                .get(run.check - 1)
                .is_some_and(|it| it.outcome.status == Status::Fail),
        })
        .min_by_key(|run| (run.control.is_some(), run.story.is_none()))
    }

    fn bug_of_run(self) -> Option<(&'static str, String)> {
        let run = self.failed_run().filter(|_| self.page.fix.is_some())?;
        let test = &run.name;
        let plain = match run.result {
            ExecutionResult::Hung => ("hang", format!("`{test}` does not end in time")),
            _ if run.control.is_none() => (FAILING_TEST, format!("the test `{test}` fails")),
            _ => (
                FAILING_TEST,
                format!("the test `{test}` fails without the fix"),
            ),
        };
        Some(run.story.as_ref().and_then(bug_of).unwrap_or(plain))
    }

    fn status(self) -> Option<String> {
        let result = self.result;
        if result.verdict.kind().holds() {
            return None;
        }
        let passes = result
            .checks
            .iter()
            .all(|it| it.outcome.status == Status::Pass);
        let mut controls = result.controls.iter();
        let is_unnoticed = controls.any(|it| matches!(it.verdict, ControlVerdict::DidNotFail(_)));
        let why = match result.verdict {
            Verdict::Refuted => self
                .refutation()
                .unwrap_or("a check fails.".to_owned())
                .trim_end()
                .to_owned(),
            // The full reason describes a planted bug, which a hurried reader takes for a real one.
            _ if passes && is_unnoticed => {
                "its checks pass, but it is not shown that they would notice the bug.".to_owned()
            }
            _ => paragraph(&with_short_paths(&claim_reason(result).unwrap_or_default())),
        };
        let accepted = claim_override(result).map(|it| format!(" ({})", one_line(&it)));
        Some(format!(
            "**{}**{}: {why}\n",
            result.verdict,
            accepted.unwrap_or_default()
        ))
    }

    /// Renders the counterexample or the failing run in today's code.
    fn refutation(self) -> Option<String> {
        let outcomes = self.result.checks.iter().map(|check| &check.outcome);
        let mut found = outcomes
            .filter(|it| it.status == Status::Fail)
            .flat_map(|it| &it.evidence);
        if self.result.claim.methods == [Method::Watches] {
            let rows = String::from_iter(found.map(|it| format!("- {}\n", self.located(it))));
            return Some(format!(
                "an edit of the fix is undone.\n\n{rows}\nIf that is intended, remove its `[[watch]]` from the manifest."
            ));
        }
        let Some(found) = found.next() else {
            let run = self.failed_run()?;
            let story = run.story.as_ref().map(story_markdown).unwrap_or_default();
            return Some(format!("{}\n{story}", witness::failure(run)));
        };
        Some(format!(
            "{}\n\n{}\n{}",
            paragraph(&with_short_paths(&found.message)),
            steps::list(self.links, &steps::of_evidence(found), N_STEPS_MAX),
            listing::captioned("Now", &self.listing.after, '+')
        ))
    }

    fn effect(self) -> Option<String> {
        let (claim, account) = (&self.result.claim, &self.result.account);
        let Some(fix) = self.page.fix else {
            let effect = account.effect.as_ref().or(claim.symptom.as_ref())?;
            return Some(format!("**Effect.** {}\n", paragraph(effect)));
        };

        let mut sentences = Vec::from_iter(
            account
                .effect
                .as_deref()
                .map(with_short_paths)
                .as_deref()
                .map(paragraph),
        );
        if let Some(run) = self.failed_run().filter(|run| run.control.is_some()) {
            sentences.push(format!("Without the fix, {}", witness::failure(run)));
        }
        // In a draft, the symptom is the message of a commit. The summary quotes that of a single one.
        if let Some(told) = claim
            .symptom
            .as_ref()
            .filter(|_| claim.symptom != fix.outline.message)
        {
            sentences.push(format!("The author writes: \"{}\"", paragraph(told)));
        }
        (!sentences.is_empty()).then(|| format!("**Effect.** {}\n", sentences.join(" ")))
    }

    fn cause(self) -> Option<String> {
        if let Some(text) = self.stated_cause() {
            return Some(
                text + &self
                    .old_code()
                    .map(|it| format!("\n{it}"))
                    .unwrap_or_default(),
            );
        }
        let story = self.failed_run()?.story.as_ref()?;
        Some(story_of_fix(story, &|site| self.is_edited(site), &|site| {
            self.is_at_change(site)
        }))
    }

    /// Returns `true` if the fix changes a call's line in the old code, or only adds lines and does so next to it.
    fn is_at_change(self, site: &Site) -> bool {
        let lines = &self.listing.before;
        let only_adds = lines.iter().all(|line| !line.is_changed);
        lines.iter().any(|line| {
            line.file == site.file && line.number == site.line && (line.is_changed || only_adds)
        })
    }

    /// Returns the edits of functions that may have made the claim's test pass.
    fn edited_functions(self) -> impl Iterator<Item = &'a Watch> {
        let all = self.page.report.audit.watched.iter().map(|it| &it.watch);
        all.filter(|watch| watch.old_digest.is_some() || watch.fails)
    }

    /// Returns the fix's other changes, such as those of constants.
    fn other_changes(self) -> &'a [Unguarded] {
        self.page.fix.map_or(&[], |fix| &fix.outline.unguarded)
    }

    /// Returns the edit that has made the claim's test pass: the confirmed one, or the only one.
    fn fixing_edit(self) -> Option<&'a Watch> {
        let mut edits = self.edited_functions();
        match &self.result.account.fixed_in {
            Some(symbol) => edits.find(|watch| watch.function == *symbol),
            None => edits
                .next()
                .filter(|_| edits.next().is_none() && self.other_changes().is_empty()),
        }
    }

    /// Returns the function whose edit has made the claim's test pass, if that is known.
    pub(super) fn fixed_function(self) -> Option<String> {
        self.failed_run()?;
        Some(short_path(&self.fixing_edit()?.function).to_string())
    }

    /// Returns the file and line of the race or the last step of a run that fails in today's code.
    pub(super) fn line_of_run(self) -> Option<(&'a String, u32)> {
        let run = self.failed_run().filter(|run| run.control.is_none())?;
        let story = run.story.as_ref()?;
        let late = story.race.map(|race| &story.steps[race.late]);
        let steps = late.into_iter().chain(story.steps.iter().rev());
        let site = steps
            .flat_map(|step| &step.calls)
            .find(|site| !site.dependency)?;
        Some((&site.file, site.line))
    }

    /// Returns `true` if a call is in the function that is known to be the fix.
    fn is_edited(self, site: &Site) -> bool {
        self.fixing_edit().is_some_and(|edit| edit.has_site(site))
    }

    /// Renders the manifest's cause. If it has no steps, those of a control are added.
    fn stated_cause(self) -> Option<String> {
        // An edit is no cause, although older drafts describe one as that.
        if self.page.fix.is_some()
            && self
                .result
                .claim
                .methods
                .first()
                .is_some_and(Method::is_pin)
        {
            return None;
        }
        let written = self.result.claim.root_cause.as_deref().unwrap_or_default();
        let (mut prose, mut found) = steps::split(written);
        let mut links = self
            .parent()
            .map_or_else(Links::none, |it| self.links.at_commit(it, &[]));
        let mut source = self
            .parent()
            .map(|it| format!(" In {}:", code(short_commit(it))));
        if let Some(idx) = self.listing.control.filter(|_| found.is_empty())
            && let Some(caught) = self.result.controls.get(idx)?.evidence.first()
        {
            (found, links) = (steps::of_evidence(caught), self.links_of(idx));
            source = Some(format!(" {}:", self.source_of(idx)));
            if prose.trim().is_empty() {
                prose.clone_from(&caught.message);
            }
        }

        let prose = Some(prose.trim()).filter(|it| !it.is_empty());
        let prose = prose.map(|it| format!(" {}", capitalised(&paragraph(&with_short_paths(it)))));
        if !written.is_empty() && !self.shows_bug() {
            let steps = steps::list(&links, &found, N_STEPS_MAX);
            let source = source
                .filter(|_| !found.is_empty())
                .map(|it| format!("{it}\n\n{steps}"));
            return Some(format!(
                "**Cause, according to the author.**{} No finding or run of this audit shows a bug.{}",
                prose.unwrap_or_default(),
                source.as_deref().unwrap_or("\n")
            ));
        }
        if found.is_empty() {
            return Some(format!("**Cause.**{}\n", prose?));
        }
        let (prose, source) = (prose.unwrap_or_default(), source.unwrap_or_default());
        let found = steps::list(&links, &found, N_STEPS_MAX);
        Some(format!("**Cause.**{prose}{source}\n\n{found}"))
    }

    /// Returns `true` if the old code has a finding or fails a run. A rule of the author's only tells it from the new.
    fn shows_bug(self) -> bool {
        let claim = &self.result.claim;
        let is_witness = |idx: &usize| {
            claim.methods[*idx].is_executed()
                || matches!(claim.methods[*idx], Method::GraphAcyclic { .. })
                || matches!(
                    claim.checks[*idx].kind,
                    CheckKind::LintAbsent { .. } | CheckKind::LockNotAcquiredWhile { .. }
                )
        };
        let failed = self
            .result
            .controls
            .iter()
            .flat_map(|control| &control.failed_checks);
        // A claim that an author has added to a draft has no account.
        self.page.fix.is_some() && self.result.account.bug.is_some()
            || failed
                .filter(|idx| **idx < claim.methods.len())
                .any(is_witness)
    }

    /// Lists the lines with the bug. Code that a control has put back has other line numbers than
    /// the commit that it is from, so its caption names none.
    fn old_code(self) -> Option<String> {
        let stored = &self.result.account.old_lines;
        if let Some(parent) = self.parent().filter(|_| !stored.is_empty()) {
            let caption = format!("Before, in {}", code(short_commit(parent)));
            return Some(listing::captioned(&caption, stored, '-'));
        }
        let control = self
            .listing
            .control
            .filter(|_| !self.listing.before.is_empty())?;
        Some(listing::captioned(
            &self.source_of(control),
            &self.listing.before,
            '-',
        ))
    }

    fn fix(self) -> Option<String> {
        let told = self.result.claim.fix.as_deref().map(paragraph);
        let mut blocks = Vec::from_iter(told.or_else(|| self.edit()).map(|text| text + "\n"));
        if let Some(line) = self.main_line() {
            if self.stated_cause().is_none() {
                blocks.extend(self.old_code());
            }
            let caption = format!("Now, at {}", self.links.line(&line.file, line.number));
            blocks.push(listing::captioned(&caption, &self.listing.after, '+'));
        }
        (!blocks.is_empty()).then(|| format!("**Fix.** {}", blocks.join("\n")))
    }

    fn parting(self) -> Option<String> {
        let sentences = self.result.account.parting.as_ref()?;
        Some(format!(
            "**Where the runs part.** {}\n",
            paragraph(sentences)
        ))
    }

    /// Describes the edits of a fix whose code is not listed.
    fn all_edits(self) -> Option<String> {
        self.failed_run()?;
        if let Some(edit) = self.fixing_edit() {
            let function = short_path(&edit.function);
            return Some(paragraph(&format!("`{function}` {}.", edit.change)));
        }
        let functions = self
            .edited_functions()
            .map(|watch| format!("`{}` {}", short_path(&watch.function), watch.change));
        let others = self.other_changes().iter();
        let mut edits =
            Vec::from_iter(functions.chain(others.map(|it| format!("`{}` is changed", it.within))));
        if edits.len() > N_EDITS_MAX {
            let n_more = edits.len() - N_EDITS_MAX;
            edits.splice(N_EDITS_MAX.., [format!("and {n_more} more")]);
        }
        let list = String::from_iter(edits.iter().map(|it| format!("\n- {}", one_line(it))));
        (!edits.is_empty()).then(|| {
            format!(
                "The test passes after these edits. It is not known which one it needs.\n{list}"
            )
        })
    }

    /// Says what the fix has done to the listed function.
    fn edit(self) -> Option<String> {
        let Some(ListedLine { item, .. }) = self.main_line() else {
            return self.all_edits();
        };
        let mut edits = self.page.report.audit.watched.iter();
        let edit = edits.find(|it| it.place.as_ref().is_some_and(|at| at.item == *item))?;
        Some(paragraph(&format!(
            "`{}` {}",
            short_path(&edit.watch.function),
            edit.watch.change
        )))
    }

    /// Returns `true` for a claim of an older draft that only keeps an edit in place.
    pub(super) fn is_pinned(self) -> bool {
        self.page.fix.is_some() && only_pins(self.result)
    }

    fn open_points(self) -> Option<String> {
        let result = self.result;
        let calls = unfollowed(result).take(N_POINTS_MAX);
        let mut points = Vec::from_iter(calls.map(|call| self.located(call)));
        if let Some(n_more @ 1..) = unfollowed(result).count().checked_sub(N_POINTS_MAX) {
            points.push(format!(
                "The evidence below lists {}.",
                counted(n_more, "more such place")
            ));
        }
        if result.verdict == Verdict::Lowered {
            points.extend(self.lapse().map(str::to_owned));
        }

        let intro = match unfollowed(result).next() {
            Some(_) => " The check assumes the worst of code that it cannot follow, so read this.",
            None => "",
        };
        let mut parts = Vec::new();
        if !points.is_empty() {
            let label = if points.len() == 1 {
                "Open point"
            } else {
                "Open points"
            };
            let rows = String::from_iter(points.iter().map(|point| format!("- {point}\n")));
            parts.push(format!("**{label}.**{intro}\n\n{rows}"));
        }
        let limits = result.claim.limits.as_deref().map(paragraph);
        parts.extend(limits.map(|limits| format!("**Not shown.** {limits}\n")));
        (!parts.is_empty()).then(|| parts.join("\n"))
    }

    /// Says what a strict audit would object to, apart from calls that were not followed.
    fn lapse(self) -> Option<&'static str> {
        let mut verdicts = self.result.controls.iter().map(|control| &control.verdict);
        Some(match verdicts.find(|verdict| verdict.has_lapsed()) {
            Some(ControlVerdict::CouldNotApply(_)) => {
                "The old code can no longer be put back, so the checks were not tried on it."
            }
            Some(_) => "The checks no longer fail when the old code is put back.",
            None if unfollowed(self.result).next().is_some() => return None,
            None => "The remarks in the evidence below would fail an audit with `strict = true`.",
        })
    }

    fn located(self, found: &Evidence) -> String {
        let place = self
            .links
            .line(&found.primary.file, found.primary.range.start.line);
        format!("{place}: {}", paragraph(&with_short_paths(&found.message)))
    }

    /// Returns the commit that a control goes back to.
    fn commit_of(self, control: usize) -> Option<&'a str> {
        let (Restoration::Commit { revision, .. } | Restoration::CommitWithTests { revision }) =
            &self.result.claim.bugs.get(control)?.by
        else {
            return None;
        };
        let id = self.result.control_digests.get(control);
        Some(id.and_then(Option::as_deref).unwrap_or(revision))
    }

    fn source_of(self, control: usize) -> String {
        match self.commit_of(control) {
            Some(commit) => format!("Before, in {}", code(short_commit(commit))),
            None if self.page.fix.is_some() => "The old code, put back".to_owned(),
            None => "With the bug put back".to_owned(),
        }
    }

    /// Returns the links to the code that a control makes. Only a commit has an address.
    fn links_of(self, control: usize) -> Links {
        let files = match self.result.claim.bugs.get(control).map(|bug| &bug.by) {
            Some(Restoration::Commit { files, .. }) => &files[..],
            _ => &[],
        };
        self.commit_of(control)
            .map_or_else(Links::none, |commit| self.links.at_commit(commit, files))
    }
}

/// Returns `true` for a claim that only a run could tell anything about, if none was made.
pub(super) fn is_untried(result: &ClaimResult) -> bool {
    matches!(result.verdict, Verdict::NotRun(_))
        && result.claim.root_cause.is_none()
        && result.executions.is_empty()
        && result.claim.methods.iter().all(Method::is_executed)
}
