//! Questions about the analysed code that the rules share.

pub(crate) mod branches;
pub(crate) mod calls;
pub(crate) mod conditions;
pub(crate) mod deadlock_cycles;
pub(crate) mod gates;
pub(crate) mod holders;
pub(crate) mod io_calls;
pub(crate) mod late_tasks;
pub(crate) mod lock_order;
pub(crate) mod looping_tasks;
pub(crate) mod opponents;
pub(crate) mod polled;
pub(crate) mod pools;
pub(crate) mod retries;
pub(crate) mod routes;
pub(crate) mod sections;
pub(crate) mod siblings;
pub(crate) mod spent_signals;
pub(crate) mod stop_signals;
pub(crate) mod taken_values;
pub(crate) mod task_owners;
pub(crate) mod wait_graph;
pub(crate) mod waits;
pub(crate) mod words;
