//! Follows renamed and moved code.
//!
//! `relocation` lets an audit find a subject that has kept its name. For one that has not,
//! `detection` finds the new name, and `rewriting` puts it into the manifest's text.

mod detection;
pub(crate) mod relocation;
mod rewriting;

use std::collections::BTreeSet;

use interlock_source::internal::has_field;
use interlock_source::{SymbolPattern, Workspace};

use crate::base::callee::bare_name;
use crate::base::words;

/// An old name and its replacement. Each is a path or a single name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Rename {
    /// The name in the manifest.
    pub old: String,
    /// The name in today's source.
    pub new: String,
}

/// The names that one version of a workspace has.
pub struct SourceNames<'w> {
    workspace: &'w Workspace,
    /// The lines other than comments, without their indentation.
    lines: BTreeSet<&'w str>,
    words: BTreeSet<&'w str>,
    locks: Vec<String>,
}

impl<'w> SourceNames<'w> {
    /// Reads all files of a workspace.
    #[must_use]
    pub fn of(workspace: &'w Workspace) -> SourceNames<'w> {
        let lines = workspace
            .files()
            .iter()
            .flat_map(|file| file.text().lines())
            .map(str::trim);
        let lines = BTreeSet::from_iter(lines.filter(|line| !line.starts_with("//")));
        // Every second part is within quotes.
        let code = lines.iter().flat_map(|line| line.split('"').step_by(2));
        SourceNames {
            workspace,
            words: code.flat_map(words::words).collect(),
            locks: workspace
                .lock_classes()
                .iter()
                .map(ToString::to_string)
                .collect(),
            lines,
        }
    }

    /// Checks a rename that a person states. A single new name replaces the last segment of `old`.
    ///
    /// # Errors
    /// One of them is no name, or the source lacks the new one.
    pub fn stated_rename(&self, old: &str, new: &str) -> Result<Rename, String> {
        if let Some(wrong) = [old, new]
            .iter()
            .find(|path| !path.split("::").all(words::is_name))
        {
            return Err(format!(
                "`{wrong}` is neither a name nor a path such as `Type::field`"
            ));
        }
        let new = match old.rsplit_once("::") {
            Some((owner, _)) if !new.contains("::") => format!("{owner}::{new}"),
            _ => new.to_owned(),
        };
        match self.has(&new) || self.words.contains(new.as_str()) {
            true => Ok(Rename {
                old: old.to_owned(),
                new,
            }),
            false => Err(format!("the audited code has nothing called `{new}`")),
        }
    }

    /// Returns `true` if `path` names a function, field, lock, type, variant or constant.
    fn has(&self, path: &str) -> bool {
        let pattern = SymbolPattern::new(path);
        let mut capitalised = path.split("::").filter(|name| is_capitalised(name));
        self.has_function(path)
            || self.locks.iter().any(|lock| pattern.matches(lock))
            || path
                .rsplit_once("::")
                .is_some_and(|(owner, field)| has_field(self.workspace, owner, field))
            || is_capitalised(bare_name(path)) && capitalised.all(|name| self.words.contains(name))
    }

    fn has_function(&self, path: &str) -> bool {
        !self.workspace.find_functions(path).is_empty()
    }
}

fn is_capitalised(name: &str) -> bool {
    name.starts_with(char::is_uppercase)
}
