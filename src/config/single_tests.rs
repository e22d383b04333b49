//! The `[test.NAME]` tables, which give single tests their own settings for `test --explore`.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::Path;

use interlock_model_runner::internal::TestLimits;
use serde::Deserialize;

use super::bad;
use crate::args::{delay, duration};
use crate::exit_code::UsageError;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(super) struct RawTest {
    executions: Option<NonZeroU64>,
    steps: Option<NonZeroU64>,
    max_delay: Option<String>,
    time_limit: Option<String>,
    #[serde(default)]
    pub(super) keep_task_order: bool,
    #[serde(default)]
    pub(super) tolerate_faults: bool,
}

pub(super) fn limits(
    tests: &BTreeMap<String, RawTest>,
    file: &Path,
) -> Result<BTreeMap<String, TestLimits>, UsageError> {
    let mut limits = BTreeMap::new();
    for (name, test) in tests {
        let invalid =
            |key: &str, error: String| bad(file, &format!("`{key}` of the test `{name}`: {error}"));
        let max_delay = test.max_delay.as_deref().map(delay).transpose();
        let time_limit = test.time_limit.as_deref().map(duration).transpose();
        let own = TestLimits {
            executions: test.executions.map(NonZeroU64::get),
            steps: test.steps.map(NonZeroU64::get),
            max_delay: max_delay.map_err(|error| invalid("max-delay", error))?,
            time_limit: time_limit.map_err(|error| invalid("time-limit", error))?,
        };
        limits.insert(name.clone(), own);
    }
    Ok(limits)
}
