//! Lint levels configured by the user.

use std::collections::BTreeMap;

use crate::{Level, Lint};

/// The configuration of a lint run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// Levels by lint id, overriding each lint's default.
    pub levels: BTreeMap<String, Level>,
}

impl Config {
    /// Returns the configured or default level of `lint`. It applies to `derived` findings, which
    /// need no assumption.
    #[must_use]
    pub fn level(&self, lint: &Lint) -> Level {
        self.levels.get(lint.id).copied().unwrap_or(lint.level)
    }
}
