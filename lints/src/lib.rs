//! The lints, one per file under `rules/`. Each queries the analysed workspace and pushes findings.
//! None of them prints.

mod argument_order;
mod baseline;
mod callbacks;
mod causes;
mod conditions;
mod config;
mod context;
mod data_flow;
mod deadlock_cycles;
mod deprecated;
mod finding;
mod fixes;
mod frames;
mod gates;
mod hang;
mod holders;
mod io_calls;
mod key_order;
mod late_tasks;
mod levels;
mod limits;
mod lint;
mod lock_order;
mod looping_tasks;
mod opponents;
mod polled;
mod pools;
mod proof;
mod recorded;
mod registry;
mod report;
mod retries;
mod routes;
mod rules;
mod run;
mod sections;
mod shared_suppressions;
mod siblings;
mod silence;
mod spent_signals;
mod stop_signals;
mod suppressions;
mod taken_values;
mod task_owners;
mod wait_graph;
mod waits;
mod wakers;
mod witness;

pub use baseline::{Baseline, BaselineEntry, BaselineError};
pub use config::Config;
pub use context::LintContext;
pub use finding::{Certainty, Finding, Level, Place, Step};
pub use fixes::{AppliedFix, FixRun, Fixes, RefusedFix, automatic_fix, fix, may_have_fix};
pub use hang::{
    BlockerKind, DetectedCycle, Dump, DumpError, DumpFormat, DumpGap, Hang, HangBlocker,
    HangConfidence, HangCycle, HangEdge, HangFrame, HangGuard, HangLock, HangParty, HangState,
    HangSuspension, HangVerdict, HangWait, explain_hang,
};
pub use lint::{Lint, Subject};
pub use lock_order::inverted_rings;
pub use proof::{ProofGoal, ProofRecord, StuckTask, TaskAt};
pub use registry::{UnknownLint, find, latest_release, lints, lints_after, normalised_id, subject};
pub use report::Report;
pub use run::{join_places, run, run_by_place};
pub use silence::{Fate, LineAnswer, LineQuestion, Lowering, WhyRun, why};
pub use witness::{FindingWitness, FindingWitnesses, WitnessStep, WitnessVerdict, run_witnesses};

/// Items that only the crates of this workspace use. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::causes::join_callers;
    pub use crate::levels::sort_by_harm;
    pub use crate::proof::aims::{SourceLines, locking_lines, waiting_lines};
    pub use crate::recorded::{Joined, Record, RecordError, is_recorded, lock_names};
    pub use crate::run::run_joined;
    pub use crate::shared_suppressions::AcceptedHolders;
}
