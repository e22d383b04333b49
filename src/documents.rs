//! The output documents and their destinations: `--format FORMAT[=PATH]`.

use std::path::PathBuf;

use crate::config::suggestion;
use crate::exit_code::UsageError;
use crate::output::{print, print_exact, write_report};

/// A document to write.
pub(crate) struct Target<F> {
    pub(crate) format: F,
    /// The output file, or `None` for stdout.
    pub(crate) path: Option<PathBuf>,
    has_annotations: bool,
}

impl<F> Target<F> {
    pub(crate) fn write(&self, text: &str) -> anyhow::Result<()> {
        match &self.path {
            Some(path) => write_report(path, text),
            None if self.has_annotations => print_exact(text),
            None => print(text),
        }
    }
}

/// Parses the requested documents. The default is the first known format, on stdout.
pub(crate) fn targets<F: Copy>(
    asked: &[String],
    known: &[(&str, F)],
) -> Result<Vec<Target<F>>, UsageError> {
    if asked.is_empty() {
        return Ok(known
            .iter()
            .take(1)
            .map(|(_, format)| Target {
                format: *format,
                path: None,
                has_annotations: false,
            })
            .collect());
    }
    asked.iter().map(|text| target(text, known)).collect()
}

fn target<F: Copy>(text: &str, known: &[(&str, F)]) -> Result<Target<F>, UsageError> {
    let (name, path) = match text.split_once('=') {
        Some((_, "")) => {
            return Err(UsageError(format!("`--format {text}` names no file")));
        }
        Some((name, path)) => (name, Some(PathBuf::from(path))),
        None => (text, None),
    };

    let found = known
        .iter()
        .find(|(known, _)| known.eq_ignore_ascii_case(name));
    let names: Vec<&str> = known.iter().map(|(known, _)| *known).collect();
    let unknown = || {
        UsageError(format!(
            "unknown message format `{name}` (the formats: {}){}",
            names.join(", "),
            suggestion(name, &names)
        ))
    };
    found
        .map(|(_, format)| Target {
            format: *format,
            path,
            has_annotations: name.eq_ignore_ascii_case("github"),
        })
        .ok_or_else(unknown)
}
