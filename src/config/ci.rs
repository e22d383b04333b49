//! The table `[ci]`.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::args::Part;

/// The settings of `cargo interlock ci`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct CiSettings {
    /// The parts that run, if not the usual ones.
    pub(crate) parts: Option<Vec<Part>>,
    /// `true` if the job fails when the audit of the change finds an incomplete fix.
    pub(crate) fail_on_incomplete_fix: bool,
    /// Further arguments of each part's command.
    pub(crate) args: BTreeMap<Part, Vec<String>>,
}
