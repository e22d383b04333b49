//! The ways in which a test does not pass, as `interlock-accepted.toml` names them.

use std::fmt;

use interlock_model_runner::internal::{
    AcceptedFailure, Failure, FailureClass, FaultKinds, TestOutcome, TestResult, UNAVOIDABLE,
    UNSCHEDULED, Unexplored,
};
use serde::Deserialize;

/// The separators in an entry such as `hangs #0badf00d with io`.
const NUMBER: &str = " #";
const WITH: &str = " with ";

/// The way in which a test does not pass. It has no place or message, because those change with
/// every edit and with the schedule.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(try_from = "String")]
pub(super) struct Symptom {
    /// The kinds of fault that a run needs in order to show it.
    pub(super) faults: FaultKinds,
    kind: SymptomKind,
    /// The hash of a failing statement. An entry without one accepts every failure of its kind.
    pub(super) fingerprint: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum SymptomKind {
    Failure(FailureClass),
    NotExplored,
    NotSupported,
}

impl Symptom {
    /// Returns the symptoms of a result, in a run with the `enabled` kinds of fault. A pass has none.
    pub(super) fn of(result: &TestResult, enabled: FaultKinds) -> Vec<Symptom> {
        let failure = result.run.failure.clone().unwrap_or_default();
        let mut symptoms = Symptom::of_failure(&failure, !failure.has_too_many_forms());
        let kind = match (&result.outcome, failure.has_passed_otherwise) {
            (TestOutcome::Failed, None | Some(true)) => return symptoms,
            // Whether plain runs share that failure is a matter of luck.
            (
                TestOutcome::NotExplored(
                    Unexplored::FailsOnlyWhenScheduled
                    | Unexplored::FailsOnlyWhenInstrumented { .. },
                ),
                Some(true),
            ) => return symptoms,
            (TestOutcome::NotExplored(Unexplored::Interrupted), _) => return Vec::new(),
            (TestOutcome::NotExplored(_) | TestOutcome::Failed, _) => SymptomKind::NotExplored,
            (TestOutcome::Unsupported { .. }, _) => SymptomKind::NotSupported,
            (TestOutcome::Passed | TestOutcome::NotConcurrent | TestOutcome::Ignored, _) => {
                return Vec::new();
            }
        };
        // Only a failure after which the search has gone on stands beside the lack of a verdict.
        symptoms.retain(|_| failure.has_passed_otherwise.is_some());
        let faults = match result.has_ended_before_faults() {
            true => FaultKinds::default(),
            false => enabled,
        };
        symptoms.push(Symptom {
            faults,
            kind,
            fingerprint: None,
        });
        symptoms
    }

    fn of_failure(failure: &Failure, has_fingerprints: bool) -> Vec<Symptom> {
        let further = (failure.further.iter()).map(|it| (it.kind, &it.faults, &it.fingerprints));
        let first = (failure.kind, &failure.faults, &failure.fingerprints);
        let mut symptoms = Vec::new();
        for (kind, faults, fingerprints) in [first].into_iter().chain(further) {
            let unscheduled = fingerprints.is_empty().then_some(&UNSCHEDULED);
            symptoms.extend(fingerprints.iter().chain(unscheduled).map(|it| Symptom {
                faults: faults.iter().map(|fault| fault.kind).collect(),
                kind: SymptomKind::Failure(kind.class()),
                fingerprint: has_fingerprints.then_some(*it),
            }));
        }
        let races = failure.races.iter().filter(|_| has_fingerprints);
        symptoms.extend(races.map(|it| Symptom {
            faults: FaultKinds::default(),
            kind: SymptomKind::Failure(FailureClass::Races),
            fingerprint: Some(*it),
        }));
        symptoms
    }

    /// Returns the symptom that stands for all failures of this kind.
    pub(super) fn of_any_place(self) -> Symptom {
        Symptom {
            fingerprint: None,
            ..self
        }
    }

    /// Returns the entry as a search takes it, if it is that of a failure.
    pub(super) fn to_failure(self) -> Option<AcceptedFailure> {
        let SymptomKind::Failure(class) = self.kind else {
            return None;
        };
        Some(AcceptedFailure {
            class,
            fingerprint: self.fingerprint,
            faults: self.faults.ids().into_iter().map(str::to_owned).collect(),
        })
    }

    pub(super) fn is_failure(self) -> bool {
        matches!(self.kind, SymptomKind::Failure(_))
    }

    pub(super) fn is_race(self) -> bool {
        self.kind == SymptomKind::Failure(FailureClass::Races)
    }

    pub(super) fn is_unavoidable(self) -> bool {
        self.is_race() && self.fingerprint == Some(UNAVOIDABLE)
    }

    /// A failure needs its own entry. A test without a verdict is covered by any entry that needs no
    /// further faults and names no single failure, since nobody relies on that test passing in such a run.
    pub(super) fn is_covered_by(self, known: &[Symptom]) -> bool {
        if self.is_failure() {
            return known.contains(&self) || known.contains(&self.of_any_place());
        }
        known
            .iter()
            .any(|entry| entry.fingerprint.is_none() && entry.faults.is_subset(self.faults))
    }
}

impl SymptomKind {
    const ALL: [SymptomKind; 6] = [
        Self::Failure(FailureClass::Fails),
        Self::Failure(FailureClass::Hangs),
        Self::Failure(FailureClass::Crashes),
        Self::Failure(FailureClass::Races),
        Self::NotExplored,
        Self::NotSupported,
    ];

    fn id(self) -> &'static str {
        match self {
            Self::Failure(FailureClass::Fails) => "fails",
            Self::Failure(FailureClass::Hangs) => "hangs",
            Self::Failure(FailureClass::Crashes) => "crashes",
            Self::Failure(FailureClass::Races) => "races",
            Self::NotExplored => "not-explored",
            Self::NotSupported => "not-supported",
        }
    }
}

impl TryFrom<String> for Symptom {
    type Error = String;

    fn try_from(entry: String) -> Result<Symptom, String> {
        let (name, faults) = match entry.split_once(WITH) {
            Some((name, kinds)) => (name, kinds.parse()?),
            None => (entry.as_str(), FaultKinds::default()),
        };
        let (name, fingerprint) = match name.split_once(NUMBER) {
            Some((name, digits)) => match u32::from_str_radix(digits, 16) {
                Ok(fingerprint) => (name, Some(fingerprint)),
                Err(_) => return Err(format!("`#{digits}` is no fingerprint: remove it")),
            },
            None => (name, None),
        };
        let Some(kind) = SymptomKind::ALL.into_iter().find(|kind| kind.id() == name) else {
            let known = SymptomKind::ALL.map(SymptomKind::id).join(", ");
            return Err(format!("unknown entry `{name}`: write one of {known}"));
        };
        Ok(Symptom {
            faults,
            kind,
            fingerprint,
        })
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.id())?;
        if let Some(fingerprint) = self.fingerprint {
            write!(f, "{NUMBER}{fingerprint:08x}")?;
        }
        if !self.faults.is_empty() {
            write!(f, "{WITH}{}", self.faults)?;
        }
        Ok(())
    }
}
