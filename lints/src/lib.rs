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
mod frames;
mod gates;
mod holders;
mod io_calls;
mod key_order;
mod limits;
mod lint;
mod looping_tasks;
mod opponents;
mod polled;
mod pools;
mod registry;
mod report;
mod routes;
mod rules;
mod run;
mod sections;
mod stop_signals;
mod suppressions;
mod taken_values;
mod wait_graph;
mod waits;
mod wakers;

pub use baseline::{Baseline, BaselineEntry, BaselineError};
pub use config::Config;
pub use context::LintContext;
pub use finding::{Certainty, Finding, Level, Place, Step};
pub use lint::{Lint, Subject};
pub use registry::{UnknownLint, find, latest_release, lints, lints_after, normalised_id, subject};
pub use report::Report;
pub use run::{join_places, run, run_by_place};
