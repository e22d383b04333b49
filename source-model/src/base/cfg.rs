//! Conditional compilation: `cfg` predicates, and the set of options they are evaluated against.

use std::collections::BTreeSet;
use std::fmt;

/// A `cfg` predicate.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum CfgExpr {
    /// `unix`
    Flag(String),
    /// `feature = "x"`
    KeyValue(String, String),
    /// `all(..)`
    All(Vec<CfgExpr>),
    /// `any(..)`
    Any(Vec<CfgExpr>),
    /// `not(..)`
    Not(Box<CfgExpr>),
}

impl fmt::Display for CfgExpr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |parts: &[CfgExpr]| {
            parts
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(", ")
        };
        match self {
            CfgExpr::Flag(flag) => f.write_str(flag),
            CfgExpr::KeyValue(key, value) => write!(f, "{key} = {value:?}"),
            CfgExpr::All(parts) if parts.len() == 1 => parts[0].fmt(f),
            CfgExpr::All(parts) => write!(f, "all({})", list(parts)),
            CfgExpr::Any(parts) => write!(f, "any({})", list(parts)),
            CfgExpr::Not(inner) => write!(f, "not({inner})"),
        }
    }
}

impl CfgExpr {
    /// Evaluates the predicate, assuming only that the predicates selected by `is_off` are false.
    /// Returns `None` if the value depends on other options.
    #[must_use]
    pub fn value_given(&self, is_off: &dyn Fn(&CfgExpr) -> bool) -> Option<bool> {
        let combined = |parts: &[CfgExpr], decides: bool| {
            let values: Vec<_> = parts.iter().map(|part| part.value_given(is_off)).collect();
            if values.contains(&Some(decides)) {
                Some(decides)
            } else {
                (!values.contains(&None)).then_some(!decides)
            }
        };
        match self {
            _ if is_off(self) => Some(false),
            CfgExpr::Flag(_) | CfgExpr::KeyValue(..) => None,
            CfgExpr::All(parts) => combined(parts, false),
            CfgExpr::Any(parts) => combined(parts, true),
            CfgExpr::Not(inner) => inner.value_given(is_off).map(|value| !value),
        }
    }
}

/// The `cfg` options that are enabled for one crate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CfgSet {
    flags: BTreeSet<String>,
    values: BTreeSet<(String, String)>,
}

impl CfgSet {
    /// Returns the options of the platform that this tool was built for. `test` and all custom
    /// flags are disabled.
    #[must_use]
    pub fn host() -> CfgSet {
        let printed = env!("INTERLOCK_HOST_CFGS").split_whitespace();
        printed.fold(CfgSet::default(), CfgSet::with_flag)
    }

    /// Returns the `cfg` options for a package. They combine the host's options, the package's
    /// features, the options set by its build (`of_build`), and those from the command line
    /// (`given`).
    pub(crate) fn of_package(
        features: &BTreeSet<String>,
        of_build: &[String],
        given: &[String],
    ) -> CfgSet {
        let features = features.iter();
        features
            .fold(CfgSet::host(), |cfg, feature| cfg.with_feature(feature))
            .with_flags(of_build.iter().chain(given))
    }

    /// Applies [`CfgSet::with_flag`] for each flag in order.
    pub(crate) fn with_flags<'a>(self, flags: impl IntoIterator<Item = &'a String>) -> CfgSet {
        flags
            .into_iter()
            .fold(self, |cfg, flag| cfg.with_flag(flag))
    }

    /// Returns the flags with which [`CfgSet::with_flags`] turns this set into `other`.
    pub(crate) fn changes_to(&self, other: &CfgSet) -> Vec<String> {
        let only_in = |one: &CfgSet, other: &CfgSet| -> Vec<String> {
            let values = one.values.difference(&other.values);
            let values = values.map(|(key, value)| format!("{key}=\"{value}\""));
            values
                .chain(one.flags.difference(&other.flags).cloned())
                .collect()
        };
        let off = only_in(self, other)
            .into_iter()
            .map(|flag| format!("not({flag})"));
        off.chain(only_in(other, self)).collect()
    }

    /// Returns the values that are enabled for a key, such as `feature`.
    pub(crate) fn values_of<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a str> {
        let values = self.values.iter().filter(move |(name, _)| name == key);
        values.map(|(_, value)| value.as_str())
    }

    /// Enables a feature.
    #[must_use]
    pub fn with_feature(mut self, feature: &str) -> CfgSet {
        self.values
            .insert(("feature".to_owned(), feature.to_owned()));
        self
    }

    /// Enables `flag` or `key="value"`, as `--cfg` does. `not(..)` disables one.
    #[must_use]
    pub fn with_flag(mut self, flag: &str) -> CfgSet {
        let flag = flag.trim();
        let off = flag
            .strip_prefix("not(")
            .and_then(|rest| rest.strip_suffix(')'));
        let option = off.unwrap_or(flag);
        let pair = option.split_once('=').map(|(key, value)| {
            let value = value.trim().trim_matches('"');
            (key.trim().to_owned(), value.to_owned())
        });
        match (pair, off) {
            (Some(pair), None) => self.values.insert(pair),
            (Some(pair), Some(_)) => self.values.remove(&pair),
            (None, None) => self.flags.insert(option.to_owned()),
            (None, Some(_)) => self.flags.remove(option.trim()),
        };
        self
    }

    /// Returns `true` if the predicate holds.
    #[must_use]
    pub fn matches(&self, predicate: &CfgExpr) -> bool {
        match predicate {
            CfgExpr::Flag(flag) if flag == "true" => true,
            CfgExpr::Flag(flag) => self.flags.contains(flag),
            CfgExpr::KeyValue(key, value) => self.values.contains(&(key.clone(), value.clone())),
            CfgExpr::All(parts) => parts.iter().all(|part| self.matches(part)),
            CfgExpr::Any(parts) => parts.iter().any(|part| self.matches(part)),
            CfgExpr::Not(inner) => !self.matches(inner),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn custom_flags_are_off_unless_given() {
        let loom = CfgExpr::Flag("loom".to_owned());
        assert!(!CfgSet::host().matches(&loom));
        assert!(CfgSet::host().with_flag("loom").matches(&loom));
        assert!(CfgSet::host().matches(&CfgExpr::Not(Box::new(loom))));
    }

    #[test]
    fn features_are_values() {
        let feature = CfgExpr::KeyValue("feature".to_owned(), "net".to_owned());
        let either = CfgExpr::Any(vec![CfgExpr::Flag("test".to_owned()), feature]);
        assert!(!CfgSet::host().matches(&either));
        assert!(CfgSet::host().with_feature("net").matches(&either));
        assert!(CfgSet::host().with_flag("feature=\"net\"").matches(&either));
    }
}
