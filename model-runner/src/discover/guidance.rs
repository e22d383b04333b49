//! The knowledge that guides an overlay's search: the analyser's (`scheduler/src/search/base/hints.rs`), and
//! the configuration's.

use std::path::Path;

use interlock_lints::internal::SourceLines;
use serde_json::{Value, json};

use crate::discover::FoundModel;

const HINTS_VARIABLE: &str = "INTERLOCK_OVERLAY_HINTS";
const KEEP_ORDER_VARIABLE: &str = "INTERLOCK_OVERLAY_KEEP_ORDER";

/// The guidance for all tests of a run.
#[derive(Clone, Debug, Default)]
pub struct Guidance {
    /// The acquisitions, each with the name of its lock. One inside a wrapper has none.
    pub locks: Vec<(SourceLines, Option<String>)>,
    /// The lines before which the holder of a lock is held back.
    pub aims: Vec<SourceLines>,
    /// `true` if a test that takes no lock in those lines runs only once.
    pub only_aimed: bool,
    /// `true` if the order of tasks on one thread is varied even where the runtime is kept.
    pub reorders: bool,
    /// The tests whose tasks run in tokio's own order.
    pub keeps_order: Vec<String>,
}

impl Guidance {
    /// Writes the hints to `file`, and makes the tests follow them.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn give_to(&self, models: &mut [FoundModel], file: &Path) -> std::io::Result<()> {
        let hints = json!({
            "locks": Vec::from_iter(self.locks.iter().map(|(lines, name)| entry(lines, name.as_deref()))),
            "aims": Vec::from_iter(self.aims.iter().map(|lines| entry(lines, None))),
            "only_aimed": self.only_aimed,
            "reorders": self.reorders,
        });
        std::fs::write(file, hints.to_string())?;
        for model in models {
            model
                .environment
                .insert(HINTS_VARIABLE.to_owned(), file.display().to_string());
            if self.keeps_order.iter().any(|name| model.is_called(name)) {
                model
                    .environment
                    .insert(KEEP_ORDER_VARIABLE.to_owned(), "1".to_owned());
            }
        }
        Ok(())
    }
}

fn entry(place: &SourceLines, name: Option<&str>) -> Value {
    json!([place.file, place.lines.start(), place.lines.end(), name])
}
