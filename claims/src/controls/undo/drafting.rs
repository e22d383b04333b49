//! Makes the edits that undo a change from the workspaces before and after it.

use std::collections::BTreeSet;
use std::path::Path;

use interlock_source::internal::{test_modules, with_tests_of};
use interlock_source::{Function, SourceFile, Workspace};

use super::applying::cargo_manifests;
use super::mixing::{FileVersions, Kept, mix};
use crate::base::callee::bare_name;
use crate::events::difference::FunctionChange;
use crate::manifest::diff::is_code;
use crate::manifest::subject::symbol_of;
use crate::manifest::{Diff, OldCode, Undo, UndoEdit};

/// The id of the edits that undo a whole fix.
const WHOLE_FIX: &str = "the whole fix";
/// The number of lines that a manifest keeps for one control.
const N_LINES_MAX: usize = 2000;

impl Undo {
    /// Returns the edits that undo all changes of the source outside tests, and bring back the
    /// dependencies that were removed. `commit` is that of `before`.
    ///
    /// # Errors
    /// No such code has changed, or too much.
    pub fn of_fix(workspaces: (&Workspace, &Workspace), commit: &str) -> Result<Undo, String> {
        Undo::of_fix_except(workspaces, commit, Kept::Nothing)
    }

    /// Like [`Undo::of_fix`], but leaves a part of the fix in place, so that its tests build.
    pub(crate) fn of_fix_except(
        (before, after): (&Workspace, &Workspace),
        commit: &str,
        kept: Kept<'_>,
    ) -> Result<Undo, String> {
        let (mut texts, mut new_modules) = (Vec::new(), Vec::new());
        for new in after.files() {
            let old = file_at(before, Path::new(&new.path)).or_else(|| {
                before
                    .files()
                    .iter()
                    .find(|old| module_folder(&old.path) == module_folder(&new.path))
            });
            if old.is_none() {
                new_modules.push((module_folder(&new.path), new.text()));
            }
            if let Some(old) =
                old.filter(|old| old.text() != new.text() && !is_for_tests(after, new))
            {
                let old = with_lost_modules((before, after), old);
                texts.push(FileVersions {
                    path: new.path.clone(),
                    new: new.text().to_owned(),
                    old: with_tests_of(&old, new.text()),
                });
            }
        }
        mix(&mut texts, &new_modules, kept);
        for path in cargo_manifests(after) {
            let read =
                |workspace: &Workspace| std::fs::read_to_string(workspace.root().join(&path));
            if let (Ok(old), Ok(new)) = (read(before), read(after)) {
                let old = with_lost_dependencies(&old, &new);
                texts.push(FileVersions { path, new, old });
            }
        }

        let mut edits = Vec::new();
        for FileVersions { path, new, old } in texts {
            let diff = Diff::between(&new, &old).ok_or_else(|| {
                format!(
                    "the changed lines of {path} look the same as other lines, so they cannot be \
                 undone safely"
                )
            })?;
            edits.extend((!diff.is_empty()).then_some(UndoEdit {
                function: None,
                file: Some(path),
                code: OldCode::Diff(diff),
            }));
            if n_lines(&edits) > N_LINES_MAX {
                break;
            }
        }
        Undo::new(WHOLE_FIX, Some(commit), edits).within_limits()
    }

    /// Returns the edits that set one function back, with the helpers that it has lost.
    pub(crate) fn of_piece(
        (before, after): (&Workspace, &Workspace),
        change: &FunctionChange<'_>,
        symbol: &str,
        commit: &str,
    ) -> Result<Undo, String> {
        let new = change.after.ok_or("the function is gone")?;
        let old = change.before.ok_or("the function is new")?;
        let [then, now] = [old, new].map(|function| format!("fn {}", bare_name(&function.path)));
        let text = before.text(old.span).replacen(&then, &now, 1);
        let code = Diff::between(after.text(new.span), &text)
            .filter(|diff| !diff.is_empty())
            .map_or_else(|| OldCode::Function(without_comments(&text)), OldCode::Diff);

        let mut edits = vec![UndoEdit::of(after, new, symbol, code)];
        for helper in before
            .functions()
            .iter()
            .filter(|old| change.helpers.contains(&old.path) && Some(*old) != change.before)
        {
            let is_sibling = |other: &&Function| parent(other) == parent(helper) && !other.is_test;
            let sibling = std::iter::once(new)
                .chain(after.functions())
                .find(is_sibling);
            let sibling = sibling
                .ok_or_else(|| format!("the type or module of `{}` is gone", helper.path))?;
            let name = if sibling == new {
                symbol
            } else {
                symbol_of(after, sibling)
            };
            edits.push(UndoEdit::of(
                after,
                sibling,
                name,
                OldCode::Helper(without_comments(before.text(helper.span))),
            ));
        }
        Undo {
            pieces: vec![symbol.to_owned()],
            ..Undo::new(symbol, Some(commit), edits)
        }
        .within_limits()
    }

    /// Returns the edit that gives a function its present code again, once it has been fixed.
    pub(crate) fn of_function(workspace: &Workspace, function: &Function, symbol: &str) -> Undo {
        let code = OldCode::Function(without_comments(workspace.text(function.span)));
        Undo::new(
            symbol,
            None,
            vec![UndoEdit::of(workspace, function, symbol, code)],
        )
    }

    pub(crate) fn new(id: &str, commit: Option<&str>, edits: Vec<UndoEdit>) -> Undo {
        Undo {
            id: id.to_owned(),
            pieces: Vec::new(),
            commit: commit.map(str::to_owned),
            edits,
        }
    }

    fn within_limits(self) -> Result<Undo, String> {
        match n_lines(&self.edits) {
            0 => Err("no source outside tests has changed".to_owned()),
            1..=N_LINES_MAX => Ok(self),
            _ => Err(format!(
                "a manifest keeps at most {N_LINES_MAX} lines of old code"
            )),
        }
    }
}

impl UndoEdit {
    fn of(workspace: &Workspace, function: &Function, symbol: &str, code: OldCode) -> UndoEdit {
        let file = workspace.file(function.span.file).path.clone();
        UndoEdit {
            function: Some(symbol.to_owned()),
            file: Some(file),
            code,
        }
    }
}

fn n_lines(edits: &[UndoEdit]) -> usize {
    edits
        .iter()
        .map(|edit| edit.code.text().lines().count())
        .sum()
}

fn parent(function: &Function) -> Option<&str> {
    function.path.rsplit_once("::").map(|(parent, _)| parent)
}

fn without_comments(text: &str) -> String {
    text.lines()
        .filter(|line| is_code(line))
        .flat_map(|line| [line, "\n"])
        .collect()
}

fn file_at<'w>(workspace: &'w Workspace, path: &Path) -> Option<&'w SourceFile> {
    workspace
        .files()
        .iter()
        .find(|file| Path::new(&file.path) == path)
}

/// Returns `a/b` for both `a/b.rs` and `a/b/mod.rs`.
fn module_folder(path: &str) -> &Path {
    Path::new(
        path.strip_suffix("/mod.rs")
            .or(path.strip_suffix(".rs"))
            .unwrap_or(path),
    )
}

/// Returns the directory in which a file has its submodules.
fn submodules_folder(path: &str) -> &Path {
    let of_crate = path
        .strip_suffix("/lib.rs")
        .or(path.strip_suffix("/main.rs"));
    of_crate.map_or(module_folder(path), Path::new)
}

/// Returns `true` for a file of an integration test, or of a module under `#[cfg(test)]`.
fn is_for_tests(workspace: &Workspace, file: &SourceFile) -> bool {
    let place = module_folder(&file.path);
    let declares = |above: &SourceFile| {
        let folder = submodules_folder(&above.path);
        place.starts_with(folder)
            && test_modules(above.text())
                .iter()
                .any(|name| place.starts_with(folder.join(module_folder(name))))
    };
    workspace
        .packages()
        .iter()
        .any(|(_, folder)| place.starts_with(Path::new(folder).join("tests")))
        || workspace.files().iter().any(declares)
}

/// Returns the text of an old file, with the modules written out whose files the change deletes.
fn with_lost_modules((before, after): (&Workspace, &Workspace), file: &SourceFile) -> String {
    let written_out = |line: &str| {
        let declaration = line
            .trim_end()
            .strip_suffix(';')
            .filter(|_| is_code(line))?;
        let place = submodules_folder(&file.path).join(declaration.rsplit_once("mod ")?.1);
        let is_there = |other: &&SourceFile| {
            module_folder(&other.path) == place
                && submodules_folder(&other.path) == place
                && other.path != file.path
        };
        let lost = before
            .files()
            .iter()
            .find(is_there)
            .filter(|_| !after.files().iter().any(|other| is_there(&other)))?;
        Some(format!(
            "{declaration} {{\n{}}}",
            with_lost_modules((before, after), lost)
        ))
    };
    let lines = file.text().trim_start_matches('\u{feff}').lines();
    lines
        .map(|line| written_out(line).unwrap_or_else(|| line.to_owned()) + "\n")
        .collect()
}

/// Returns the `Cargo.toml` `new` with the dependencies that only `old` has.
fn with_lost_dependencies(old: &str, new: &str) -> String {
    let mut lines = Vec::from_iter(new.lines().map(str::to_owned));
    for name in ["dependencies", "workspace.dependencies"] {
        let table = |text: &str| {
            let root = toml::Value::Table(text.parse().ok()?);
            name.split('.')
                .try_fold(&root, |table, key| table.get(key))?
                .as_table()
                .cloned()
        };
        let kept = BTreeSet::from_iter(table(new).into_iter().flatten().map(|(key, _)| key));
        for (key, value) in table(old)
            .into_iter()
            .flatten()
            .filter(|(key, _)| !kept.contains(key))
        {
            let (header, entry) = (format!("[{name}]"), format!("{key} = {value}"));
            match lines.iter().position(|line| line.starts_with(&header)) {
                Some(at) => lines.insert(at + 1, entry),
                None => lines.extend([header, entry]),
            }
        }
    }
    lines.join("\n")
}
