//! Edits the text of a single function, and builds a workspace from many edited texts so that one
//! analysis covers them all.

use std::collections::BTreeMap;

use super::{Edit, EditError, apply, spliced};
use crate::analysis::workspace::{Function, Workspace};
use crate::base::pool::in_pool;
use crate::base::span::{FileId, Span};
use crate::syntax::ir::ItemKind;
use crate::syntax::lower::parse_file;

impl Workspace {
    /// Returns a copy of the workspace with functions edited in memory, and the number of matches
    /// of each edit. Nothing is written to disk.
    ///
    /// # Errors
    /// Fails if a pattern is not found or the edited file does not parse.
    pub fn with_edits(
        &self,
        edits: &[(&Function, Edit)],
    ) -> Result<(Workspace, Vec<usize>), EditError> {
        let mut sources = self.sources.clone();
        let mut matches = Vec::new();
        let mut current: Option<Workspace> = None;

        for (function, edit) in edits {
            // An earlier edit may have moved the function: find it again.
            let located = match &current {
                Some(workspace) => workspace
                    .functions()
                    .iter()
                    .find(|known| known.path == function.path)
                    .cloned(),
                None => Some((*function).clone()),
            };
            let Some(located) = located else {
                return Err(EditError::FunctionLost(function.path.to_string()));
            };

            let file = located.span.file;
            let text = sources.file(file).text();
            let (edited, n_matches) = apply(text, located.span.range, located.body_range, edit)?;
            matches.push(n_matches);
            sources = sources.with_text(file, edited);
            current = Some(Workspace::analyse(sources.clone()));
        }

        let workspace = current.unwrap_or_else(|| Workspace::analyse(sources));
        Ok((workspace, matches))
    }

    /// Applies `edit` to `text`, the current source of `function`. Returns the new text and the
    /// number of matches.
    ///
    /// # Errors
    /// Fails if a pattern is not found or the result does not parse.
    pub fn edit_text(
        &self,
        function: &Function,
        text: &str,
        edit: &Edit,
    ) -> Result<(String, usize), EditError> {
        let items = in_pool(|| parse_file(text)).items;
        let Some((range, ItemKind::Fn(def))) = items.first().map(|item| (item.range, &item.kind))
        else {
            return self.edit_in_macro(function, text, edit);
        };
        apply(text, range, def.body.as_ref().map(|body| body.range), edit).map_err(|error| {
            match error {
                EditError::DoesNotParse { line, message } => EditError::DoesNotParse {
                    line: line + function.span.range.start.line as usize - 1,
                    message,
                },
                other => other,
            }
        })
    }

    /// Edits a function inside a macro definition, which only parses together with the rest of its
    /// file.
    fn edit_in_macro(
        &self,
        function: &Function,
        text: &str,
        edit: &Edit,
    ) -> Result<(String, usize), EditError> {
        let file = self.file(function.span.file);
        let bytes = file.bytes(function.span.range);
        let (before, after) = (&file.text()[..bytes.start], &file.text()[bytes.end..]);
        let whole = format!("{before}{text}{after}");

        let end = crate::base::tokens::position_of(&whole, bytes.start + text.len());
        let to_end = |range| crate::base::span::TextRange { end, ..range };
        let (edited, n_matches) = apply(
            &whole,
            to_end(function.span.range),
            function.body_range.map(to_end),
            edit,
        )?;

        let own = edited
            .strip_prefix(before)
            .and_then(|rest| rest.strip_suffix(after));
        Ok((
            own.ok_or_else(|| EditError::FunctionLost(function.path.to_string()))?
                .to_owned(),
            n_matches,
        ))
    }

    /// Returns an in-memory copy of the workspace with the text of some spans replaced, or `None`
    /// if two of the spans overlap.
    #[must_use]
    pub fn with_texts(&self, texts: &BTreeMap<Span, String>) -> Option<Workspace> {
        let mut by_file: BTreeMap<FileId, Vec<(std::ops::Range<usize>, String)>> = BTreeMap::new();
        for (span, text) in texts {
            by_file
                .entry(span.file)
                .or_default()
                .push((self.file(span.file).bytes(span.range), text.clone()));
        }
        let mut sources = self.sources.clone();
        for (file, splices) in by_file {
            if splices
                .windows(2)
                .any(|pair| pair[0].0.end > pair[1].0.start)
            {
                return None;
            }
            sources = sources.with_text(file, spliced(self.file(file).text(), splices));
        }
        Some(Workspace::analyse(sources))
    }
}
