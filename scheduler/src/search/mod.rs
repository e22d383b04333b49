//! The search: it plans executions, judges them, and writes the lines of the model protocol.
//!
//! Its folders are layers, each of which imports only those before it: [`base`], [`executor`], [`trace`],
//! [`oracles`], [`explain`], [`triage`] and [`strategies`].

mod base;
mod executor;
mod explain;
mod oracles;
mod strategies;
mod trace;
mod triage;

use self::base::protocol;
use self::executor::budget::N_COMPLETE_MIN;
use self::executor::runs::Runs;
use self::oracles::Oracle;
use crate::settings::Settings;
use crate::sys::ForkServer;

/// Answers the runner's request.
pub(crate) fn answer(settings: &Settings, server: ForkServer) {
    let mut oracle = Oracle::new(Runs::new(settings, server));
    protocol::describe(settings, settings.search.least.unwrap_or(N_COMPLETE_MIN));
    match (&settings.token, &settings.search.follows) {
        (Some(token), _) => triage::replay::answer(&mut oracle, token),
        (None, Some((file, symbol))) => triage::follow::answer(&mut oracle, file, symbol),
        (None, None) => strategies::search(oracle),
    }
}
