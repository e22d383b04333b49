//! Advice about a claim that does not affect its verdict.

use std::fmt;

/// A piece of advice.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Remark {
    /// The advice, as a lower-case fragment.
    pub text: String,
    /// The lines to paste into the manifest.
    pub toml: Option<String>,
}

impl Remark {
    pub(crate) fn new(text: impl Into<String>) -> Remark {
        Remark {
            text: text.into(),
            toml: None,
        }
    }

    pub(crate) fn with_toml(text: impl Into<String>, toml: impl Into<String>) -> Remark {
        Remark {
            text: text.into(),
            toml: Some(toml.into()),
        }
    }
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.toml {
            Some(toml) => write!(f, "{}\n{toml}", self.text),
            None => f.write_str(&self.text),
        }
    }
}
