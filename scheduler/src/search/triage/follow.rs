//! The run of one schedule for an audit, which compares the steps of a function in two builds.

use crate::json::json;
use crate::search::base::protocol::{self, Conclusion};
use crate::search::base::token::Schedule;
use crate::search::explain::cause::followed_story;
use crate::search::oracles::Oracle;

/// Runs the request's first schedule, and writes the steps that are in a function of `file`.
pub(crate) fn answer(oracle: &mut Oracle<'_>, file: &str, symbol: &str) {
    let settings = oracle.runs.settings;
    let schedule = settings
        .search
        .first
        .first()
        .and_then(|token| Schedule::parse(token));
    oracle.runs.n_executions = 1;
    let story = schedule.and_then(|schedule| {
        oracle.runs.server.shared().has_carrier = schedule.plan.set_up_seed.is_some();
        let run = oracle.run(&schedule)?;
        followed_story(oracle, &run, &|frame| {
            frame.file == file && format!("::{symbol}").ends_with(&format!("::{}", frame.function))
        })
    });
    if let Some(story) = story {
        protocol::write(settings, &json!({"line": "followed", "story": story}));
    }

    let verdict = json!({"kind": "cut-off", "reason": "only one schedule was followed"});
    let conclusion = Conclusion::new(verdict, Vec::new());
    protocol::write(
        settings,
        &protocol::end_line(settings, 1, oracle.runs.started, &conclusion),
    );
}
