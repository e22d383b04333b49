//! The parameters of a search, and the dispatch to a model checker.

use std::sync::Arc;
use std::time::Duration;

use crate::model::{Limits, Search};
use crate::outcome::{Failure, Outcome};
use crate::shard::Shard;
use crate::verdict::{Cut, Verdict};

/// The body of a model, run once per execution.
pub(crate) type Body = Arc<dyn Fn() + Send + Sync>;

/// The parameters for searching one model body.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The model's name. It seeds the sampled schedules, so they are the same in every process and
    /// on every machine.
    pub name: String,
    /// The search strategy.
    pub search: Search,
    /// The limits that stop a search which would not finish by itself.
    pub limits: Limits,
    /// The part of the search to run, if the search is split across machines.
    pub shard: Shard,
    /// The time budget.
    pub budget: Duration,
}

impl Plan {
    /// Creates a plan for an unsharded search with the default limits.
    pub fn new(name: &str, search: Search) -> Plan {
        let limits = Limits::DEFAULT;
        Plan {
            name: name.to_owned(),
            search,
            limits,
            shard: Shard::WHOLE,
            budget: Duration::from_millis(limits.budget_ms),
        }
    }

    /// Runs the search on the current thread. A model that aborts takes the process down with it,
    /// which is why `model!` uses one process per model.
    pub fn run(&self, body: impl Fn() + Send + Sync + 'static) -> crate::Outcome {
        self.run_body(Arc::new(body)).into_released()
    }

    pub(crate) fn run_body(&self, body: Body) -> Outcome {
        match self.search {
            #[cfg(feature = "model-shuttle")]
            Search::Bounded { .. } | Search::Delays { .. } | Search::Portfolio { .. } => {
                crate::explore::run(self, &body)
            }
            #[cfg(feature = "model-loom")]
            Search::Loom { preemptions } => crate::loom_search::run(self, preemptions, &body),
            #[cfg(not(all(feature = "model-shuttle", feature = "model-loom")))]
            _ => without_engine(self.search),
        }
    }

    /// Runs the single execution that an encoded schedule describes.
    pub(crate) fn replay(&self, way: &str, scheduler: &str, body: &Body) -> Outcome {
        let again = match self.search {
            #[cfg(feature = "model-shuttle")]
            Search::Bounded { .. } | Search::Delays { .. } | Search::Portfolio { .. } => {
                crate::explore::replay(way, scheduler, self, body)
            }
            #[cfg(feature = "model-loom")]
            Search::Loom { .. } => crate::loom_search::replay(way, scheduler, self, body),
            #[cfg(not(all(feature = "model-shuttle", feature = "model-loom")))]
            _ => return without_engine(self.search),
        };
        again.outcome()
    }
}

/// The result of replaying one execution.
pub(crate) struct ReplayResult {
    /// The failure, with its steps.
    pub(crate) failure: Option<Failure>,
    /// The reason why the replay differs from the original execution, if it does.
    pub(crate) other: Option<String>,
    /// The limit that stopped the replay early, if any.
    pub(crate) cut: Option<Cut>,
}

impl ReplayResult {
    fn outcome(self) -> Outcome {
        let verdict = match (&self.failure, self.cut) {
            (Some(_), _) => Verdict::Failed,
            (None, Some(reason)) => Verdict::CutOff { reason, done: None },
            (None, None) => Verdict::NotDeterministic {
                cause: self.other.clone().unwrap_or_default(),
            },
        };
        let mut outcome = Outcome::of(verdict);
        outcome.executions = 1;
        outcome.failure = self.failure;
        if let Some(difference) = self.other {
            outcome.note("replay", difference);
        }
        outcome
    }
}

/// Returns the outcome for a search whose model checker is not part of this build.
#[cfg(not(all(feature = "model-shuttle", feature = "model-loom")))]
fn without_engine(search: Search) -> Outcome {
    let feature = match search {
        Search::Loom { .. } => "model-loom",
        Search::Bounded { .. } | Search::Delays { .. } | Search::Portfolio { .. } => {
            "model-shuttle"
        }
    };
    let mut outcome = Outcome::of(Verdict::NothingExplored);
    outcome.note(
        "no-engine",
        format!("this search needs the feature `{feature}`"),
    );
    outcome
}
