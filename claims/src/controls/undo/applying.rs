//! Finds the functions and files that an undo edits in today's workspace, and computes their texts.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use interlock_source::{FileId, Function, LineCol, Span, TextRange, Workspace};

use crate::base::words::tokens;
use crate::manifest::subject::no_function;
use crate::manifest::{OldCode, Undo, UndoEdit};
use crate::upkeep::rename::relocation::meant_functions;

const WHOLE_FILE: TextRange = TextRange {
    start: LineCol { line: 1, column: 1 },
    end: LineCol {
        line: u32::MAX,
        column: 1,
    },
};

/// The texts that result from an undo.
#[derive(Default)]
pub(crate) struct Undone<'w> {
    /// The new text of each edited function and source file. The spans do not overlap.
    pub(crate) texts: BTreeMap<Span, String>,
    /// The edited functions, each with its symbol.
    pub(crate) functions: BTreeMap<Span, (String, &'w Function)>,
    /// The new text of each edited `Cargo.toml`. Only a build reads them.
    manifests: Vec<(PathBuf, String)>,
}

impl Undo {
    /// Analyses a copy of `workspace` in memory, with the edits made.
    pub(crate) fn applied_to(&self, workspace: &Workspace) -> Result<Workspace, String> {
        let texts = self.undone(workspace)?.texts;
        Ok(workspace
            .with_texts(&texts)
            .expect("the spans do not overlap"))
    }

    pub(crate) fn undone<'w>(&self, workspace: &'w Workspace) -> Result<Undone<'w>, String> {
        let mut undone = Undone::default();
        for edit in &self.edits {
            match (&edit.function, edit.file.as_deref().unwrap_or_default()) {
                (Some(symbol), _) => undone.edit_function(workspace, symbol, edit)?,
                (None, path) => undone
                    .edit_file(workspace, path, &edit.code)
                    .map_err(|why| format!("in {path}, {why}"))?,
            }
        }

        let mut pairs = undone.texts.keys().zip(undone.texts.keys().skip(1));
        if pairs.any(|(one, next)| one.file == next.file && one.range.end > next.range.start) {
            return Err("it edits some code twice".to_owned());
        }
        let is_same = |(span, text): (&Span, &String)| workspace.digest_text(*span) == tokens(text);
        if undone.manifests.is_empty() && undone.texts.iter().all(is_same) {
            return Err("the old code is the same as today's".to_owned());
        }
        Ok(undone)
    }
}

impl<'w> Undone<'w> {
    /// Returns the absolute path and the new text of each edited file.
    pub(crate) fn files(self, workspace: &Workspace) -> Vec<(PathBuf, String)> {
        let mut files: BTreeMap<PathBuf, String> = BTreeMap::new();
        for (span, new) in self.texts.iter().rev() {
            let file = workspace.file(span.file);
            let text = files
                .entry(file.absolute.clone())
                .or_insert_with(|| file.text().to_owned());
            text.replace_range(file.bytes(span.range), new);
        }
        files.into_iter().chain(self.manifests).collect()
    }

    /// Edits the first function of the symbol that has the expected code.
    fn edit_function(
        &mut self,
        workspace: &'w Workspace,
        symbol: &str,
        edit: &UndoEdit,
    ) -> Result<(), String> {
        let mut failure = None;
        for function in meant_functions(workspace, symbol, &[edit]) {
            match self.edit(workspace, function.span, &edit.code) {
                Ok(()) => {
                    self.functions
                        .insert(function.span, (symbol.to_owned(), function));
                    return Ok(());
                }
                Err(why) => failure = Some(format!("in `{symbol}`, {why}")),
            }
        }
        Err(failure.unwrap_or_else(|| no_function(workspace, symbol)))
    }

    /// Edits the file at `path`, or else the only other one that has the expected code.
    fn edit_file(
        &mut self,
        workspace: &Workspace,
        path: &str,
        code: &OldCode,
    ) -> Result<(), String> {
        if cargo_manifests(workspace).contains(path) {
            let path = workspace.root().join(path);
            let text = std::fs::read_to_string(&path).map_err(|error| error.to_string())?;
            self.manifests.push((path, code.put_into(&text)?));
            return Ok(());
        }

        let spans = (0..).map(|id| Span {
            file: FileId(id),
            range: WHOLE_FILE,
        });
        let files = workspace.files().iter().zip(spans);
        let named = files.clone().find(|(file, _)| file.path == path);
        let edited = named
            .ok_or("which is not analysed".to_owned())
            .and_then(|(_, span)| self.edit(workspace, span, code));
        let (Err(_), OldCode::Diff(diff)) = (&edited, code) else {
            return edited;
        };
        let lines = code.known_lines();
        let fitting = files.filter(|(file, _)| {
            let n_known = lines
                .iter()
                .filter(|line| file.text().contains(line.trim()))
                .count();
            3 * n_known > 2 * lines.len() && diff.apply_as_written(file.text()).is_ok()
        });
        match Vec::from_iter(fitting)[..] {
            [(_, span)] => self.edit(workspace, span, code),
            _ => edited,
        }
    }

    fn edit(&mut self, workspace: &Workspace, span: Span, code: &OldCode) -> Result<(), String> {
        let text = self
            .texts
            .get(&span)
            .map_or(workspace.text(span), String::as_str);
        self.texts.insert(span, code.put_into(text)?);
        Ok(())
    }
}

impl OldCode {
    fn put_into(&self, text: &str) -> Result<String, String> {
        // A comment in the last line would swallow the code that follows in the file.
        let closed =
            |text: String| match text.lines().last().is_some_and(|last| last.contains("//")) {
                true => text + "\n",
                false => text,
            };
        Ok(closed(match self {
            OldCode::Diff(diff) => diff.apply(text)?,
            OldCode::Function(code) => code.trim().to_owned(),
            OldCode::Helper(code) => format!("{text}\n{}", code.trim_end()),
        }))
    }
}

/// Returns the path of each `Cargo.toml` within a workspace.
pub(super) fn cargo_manifests(workspace: &Workspace) -> BTreeSet<String> {
    let folders = workspace.packages().into_iter().map(|(_, folder)| folder);
    let members = folders.filter(|folder| !folder.is_empty() && !folder.starts_with(".."));
    members
        .map(|folder| format!("{folder}/Cargo.toml"))
        .chain(["Cargo.toml".to_owned()])
        .collect()
}
