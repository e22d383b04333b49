//! The story of a failure. `words` says it once; the terminal, Markdown and the page only lay that out.

mod focus;
pub(crate) mod json;
pub(crate) mod markdown;
pub(crate) mod parting;
#[cfg(test)]
mod saved_reports;
pub(crate) mod scenario;
pub(crate) mod sentences;
pub(crate) mod text;
pub(crate) mod words;
