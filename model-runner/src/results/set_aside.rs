//! The tests that do not count as models: ignored ones, and those that have only one schedule.

use crate::protocol::note::{Note, NoteKind};
use crate::protocol::verdict::Verdict;
use crate::results::model_run::ModelRun;
use crate::suite::ModelKind;

/// The reason why a test is counted apart from the models, and leaves no question open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SetAside {
    /// The test is marked `#[ignore]`, and was not run.
    Ignored,
    /// An ordinary test passed under the checker, which never had a choice between tasks.
    NoChoice,
}

impl SetAside {
    /// Returns the name used in JSON lines.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            SetAside::Ignored => "ignored",
            SetAside::NoChoice => "no-choice",
        }
    }

    /// Returns the note that marks such a run. Notes are kept in the results of a shard, so a merge
    /// sets the same tests aside.
    #[must_use]
    pub fn note(self) -> &'static str {
        match self {
            SetAside::Ignored => "the test is ignored: name it in full, or pass --include-ignored",
            SetAside::NoChoice => {
                "there was no step at which two tasks could go on, and nothing was chosen"
            }
        }
    }

    pub(crate) fn to_note(self) -> Note {
        let kind = match self {
            SetAside::Ignored => NoteKind::Ignored,
            SetAside::NoChoice => NoteKind::NoChoice,
        };
        Note {
            kind,
            text: self.note().to_owned(),
        }
    }
}

impl std::fmt::Display for SetAside {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            SetAside::Ignored => "ignored",
            SetAside::NoChoice => "passed without a choice",
        })
    }
}

impl ModelRun {
    /// Returns the reason why the test does not count as a model, if there is one. A declared model
    /// without a choice does count, because it was written to have one.
    #[must_use]
    pub fn set_aside(&self) -> Option<SetAside> {
        if self.twin.is_some() {
            return None;
        }
        match self.verdict {
            Verdict::NothingExplored(_) | Verdict::NotRun if self.has_note(&NoteKind::Ignored) => {
                Some(SetAside::Ignored)
            }
            Verdict::NothingExplored(_)
                if self.kind == ModelKind::Overlaid && self.has_note(&NoteKind::NoChoice) =>
            {
                Some(SetAside::NoChoice)
            }
            _ => None,
        }
    }

    /// Returns `true` if the result is not as expected, and the test is not set aside.
    #[must_use]
    pub fn needs_attention(&self) -> bool {
        !self.is_fine() && self.set_aside().is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::shard::Shard;
    use crate::results::model_report::ModelReport;

    fn unexplored(kind: ModelKind, reason: SetAside) -> ModelRun {
        ModelRun {
            kind,
            verdict: Verdict::NothingExplored(String::new()),
            notes: vec![reason.to_note()],
            ..ModelRun::default()
        }
    }

    /// Returns the number of models and the exit code, with an explored test beside `run`.
    fn beside_a_model(run: ModelRun) -> (usize, u8) {
        let explored = ModelRun {
            verdict: Verdict::Complete,
            ..ModelRun::default()
        };
        let report = ModelReport {
            runs: vec![explored, run],
            ..ModelReport::default()
        };
        (report.counts().models, report.exit_code())
    }

    #[test]
    fn only_an_overlaid_test_may_lack_a_choice() {
        let check = |kind| beside_a_model(unexplored(kind, SetAside::NoChoice));
        assert_eq!(check(ModelKind::Overlaid), (1, 0));
        assert_eq!(check(ModelKind::Interlock), (2, 4));
    }

    #[test]
    fn an_ignored_test_is_no_open_question_and_no_evidence() {
        let ignored = unexplored(ModelKind::Interlock, SetAside::Ignored);
        assert!(!ignored.is_fine());
        assert_eq!(beside_a_model(ignored), (1, 0));
    }

    #[test]
    fn a_whole_run_has_to_explore_something_and_a_shard_does_not() {
        let mut report = ModelReport {
            runs: vec![unexplored(ModelKind::Overlaid, SetAside::NoChoice)],
            ..ModelReport::default()
        };
        assert_eq!(report.exit_code(), 4);
        report.shard = Shard { index: 0, count: 2 };
        assert_eq!(report.exit_code(), 0);
    }
}
