//! The result of one run of a model.

use crate::discover::{FoundModel, ModelId};
use crate::protocol::bound::BoundDone;
use crate::protocol::exploration::Exploration;
use crate::protocol::failure::{Diagnosis, Failure};
use crate::protocol::note::{Note, NoteKind};
use crate::protocol::shard::Shard;
use crate::protocol::subject::Subject;
use crate::protocol::verdict::{CutReason, Judgement, Verdict};
use crate::protocol::{Description, SearchPlan, Twin};
use crate::suite::ModelKind;

/// The result of one run of a model, with or without a known bug switched on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ModelRun {
    /// The identity of the model.
    pub id: ModelId,
    /// The display name of the model.
    pub name: String,
    /// The kind of test.
    pub kind: ModelKind,
    /// The thing that an explored run has executed.
    pub subject: Subject,
    /// The known bug that was switched on for this run, if any.
    pub twin: Option<Twin>,
    /// The model's own description, from its `model` line.
    pub description: Option<Description>,
    /// The part of the search that was run, if the search is split across machines.
    pub shard: Shard,
    /// The verdict of the run.
    pub verdict: Verdict,
    /// The number of executions, excluding `prefixes` and `checked`.
    pub executions: u64,
    /// The number of executions that were started only to work out how to split the search among
    /// shards (separate machines).
    pub prefixes: u64,
    /// The number of executions of the determinism check.
    pub checked: u64,
    /// The limits on preemptions or delays within which every schedule was searched.
    pub bounds: Vec<BoundDone>,
    /// The total running time, in milliseconds.
    pub elapsed_ms: u64,
    /// The first failure.
    pub failure: Option<Failure>,
    /// The file that holds the replay token, if that is too long to print.
    pub replay_file: Option<String>,
    /// The command-line options that the model was built with, which a replay must repeat.
    pub replay_options: Vec<String>,
    /// `true` if the number of executions differs from the number that the model declares in
    /// `pinned`.
    pub is_off_pin: bool,
    /// Additional notes on the run.
    pub notes: Vec<Note>,
    /// The account of a hang that has no `failure`.
    pub diagnosis: Diagnosis,
    /// The further facts about an overlaid test.
    pub exploration: Exploration,
}

impl ModelRun {
    /// Returns the failure, if the search has gone on after it and has found no new one.
    pub(crate) fn accepted_failure(&self) -> Option<&Failure> {
        (self.failure.as_ref()).filter(|failure| failure.has_passed_otherwise.is_some())
    }

    /// Creates a run that has not started yet.
    pub(crate) fn of(model: &FoundModel, twin: Option<&Twin>, shard: Shard) -> ModelRun {
        ModelRun {
            id: model.id.clone(),
            name: model.name.clone(),
            kind: model.kind,
            subject: model.subject(),
            twin: twin.cloned(),
            shard,
            ..ModelRun::default()
        }
    }

    /// Returns the run as one that was cut off before it began.
    pub(crate) fn cut_off(self, reason: CutReason) -> ModelRun {
        let verdict = Verdict::CutOff { reason, done: None };
        ModelRun { verdict, ..self }
    }

    /// Returns `true` if this kind of test reports its number of executions.
    #[must_use]
    pub fn counts_executions(&self) -> bool {
        self.kind != ModelKind::OwnTest
    }

    /// Flags the run if its number of executions differs from the model's `pinned` value. This
    /// applies only to a finished, unsplit search of the default size (`ci`).
    pub(crate) fn check_pinned(&mut self, scale: &str) {
        let pinned = self
            .description
            .as_ref()
            .and_then(|description| description.pinned);
        let is_whole =
            self.twin.is_none() && self.shard.is_whole() && self.verdict.claims_completion();
        let Some(pinned) = pinned.filter(|_| is_whole && scale == "ci") else {
            return;
        };
        if pinned != self.executions {
            self.is_off_pin = true;
            let text = format!(
                "the model expects {pinned} executions (`pinned`), but ran another number: the \
                 model or its search has changed"
            );
            self.notes.push(Note::about("pinned", text));
        }
    }

    /// Returns the twins that the model declares.
    pub(crate) fn declared_twins(&self) -> &[Twin] {
        self.description
            .as_ref()
            .map_or(&[], |description| &description.twins)
    }

    /// Returns the twin that switches `bug` on. If the model declares none, it has no symptom.
    pub(crate) fn twin_for(&self, bug: &str) -> Twin {
        match self.declared_twins().iter().find(|twin| twin.bug == bug) {
            Some(twin) => twin.clone(),
            None => Twin {
                bug: bug.to_owned(),
                ..Twin::default()
            },
        }
    }

    pub(crate) fn has_note(&self, kind: &NoteKind) -> bool {
        self.notes.iter().any(|note| note.kind == *kind)
    }

    /// Returns `true` if a test seems to fail only because it assumes the order of tasks on one
    /// thread.
    #[must_use]
    pub fn assumes_order(&self) -> bool {
        self.verdict.is_failure() && self.has_note(&NoteKind::AssumesOrder)
    }

    /// Returns the model's name, followed by `+BUG` if a known bug is switched on.
    #[must_use]
    pub fn full_name(&self) -> String {
        match &self.twin {
            Some(twin) => format!("{}+{}", self.name, twin.bug),
            None => self.name.clone(),
        }
    }

    /// Returns the search that the model declared.
    #[must_use]
    pub fn search(&self) -> SearchPlan {
        self.description
            .as_ref()
            .map(|description| description.search.clone())
            .unwrap_or_default()
    }

    /// Returns whether the model found the known bug that was switched on, or `None` if this run
    /// has no such bug.
    #[must_use]
    pub fn judgement(&self) -> Option<Judgement> {
        Judgement::of(
            self.twin.as_ref()?,
            &self.search(),
            &self.verdict,
            self.failure.as_ref(),
        )
    }

    /// Returns `true` if the result is as expected: the search passed and went as far as requested,
    /// or it found the known bug that was switched on.
    #[must_use]
    pub fn is_fine(&self) -> bool {
        match self.judgement() {
            Some(judgement) => judgement == Judgement::Caught,
            None if self.verdict == Verdict::NotRun => true,
            None => !self.is_off_pin && self.verdict.answers(&self.search(), self.shard.count),
        }
    }

    /// Returns `true` if the run shows a defect: the model's property was violated, or the model
    /// did not find a known bug as declared.
    #[must_use]
    pub fn is_failure(&self) -> bool {
        match self.judgement() {
            Some(judgement) => !matches!(judgement, Judgement::Caught | Judgement::Undecided),
            None => self.verdict.is_failure(),
        }
    }

    /// Returns the argument for `cargo interlock model replay`: the replay token, or the file that
    /// holds it.
    #[must_use]
    pub fn replay_argument(&self) -> Option<String> {
        self.replay_file.clone().or_else(|| self.replay_token())
    }

    /// Returns `true` if a replay passed, and found its failure under no schedule nearby.
    #[must_use]
    pub fn is_failure_gone(&self) -> bool {
        self.has_note(&NoteKind::FailureGone)
    }

    /// Returns the command that replays the run's failure.
    #[must_use]
    pub fn replay_command(&self) -> Option<String> {
        let options: String = self
            .replay_options
            .iter()
            .map(|option| format!(" {option}"))
            .collect();
        Some(format!(
            "cargo interlock model replay '{}'{options}",
            self.replay_argument()?.replace('\'', r"'\''")
        ))
    }

    /// Returns the replay token of the run's failure: `NAME=TOKEN`, or `NAME+BUG=TOKEN` if a known
    /// bug was switched on.
    #[must_use]
    pub fn replay_token(&self) -> Option<String> {
        let token = &self
            .failure
            .as_ref()
            .filter(|failure| !failure.token.is_empty())?
            .token;
        Some(format!("{}={token}", self.full_name()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_number_than_the_pinned_one_is_noticed() {
        let description = Description {
            pinned: Some(6),
            ..Description::default()
        };
        let run = |executions, scale| {
            let verdict = Verdict::Complete;
            let mut run = ModelRun {
                verdict,
                executions,
                description: Some(description.clone()),
                ..ModelRun::default()
            };
            run.check_pinned(scale);
            run.is_fine()
        };
        assert!(run(6, "ci") && !run(5, "ci") && run(5, "full"));
    }

    #[test]
    fn a_token_names_its_model_and_its_twin() {
        let failure = Some(Failure {
            token: "x=9".to_owned(),
            ..Failure::default()
        });
        let mut run = ModelRun {
            name: "slot".to_owned(),
            failure,
            ..ModelRun::default()
        };
        assert_eq!(run.replay_token().as_deref(), Some("slot=x=9"));
        run.twin = Some(Twin {
            bug: "M-02".to_owned(),
            ..Twin::default()
        });
        assert_eq!(run.replay_token().as_deref(), Some("slot+M-02=x=9"));
    }
}
