//! `cargo interlock graph --held-at`.

use std::fmt;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use interlock_reports::{held_at_json, held_at_text};
use interlock_source::internal::RealPath;
use interlock_source::{FileId, Workspace};

use super::{AnswerFormat, heading};
use crate::exit_code::UsageError;

/// The maximum number of files that an error lists.
const N_FILES_MAX: usize = 5;

/// A position as the user writes it: `FILE:LINE` or `FILE:LINE:COLUMN`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Position {
    file: PathBuf,
    line: u32,
    column: Option<u32>,
}

impl FromStr for Position {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Position, Self::Err> {
        const FORM: &str = "write FILE:LINE or FILE:LINE:COLUMN, counted from 1";
        let counted = |digits: &str| digits.parse().map(NonZeroU32::get).map_err(|_| FORM);
        let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());

        // Compilers end a location with a colon.
        let text = text.trim().trim_end_matches(':');
        let (rest, last) = text.rsplit_once(':').ok_or(FORM)?;
        let (file, line, column) = match rest.rsplit_once(':') {
            Some((file, line)) if is_number(line) => (file, counted(line)?, Some(counted(last)?)),
            _ => (rest, counted(last)?, None),
        };
        if file.is_empty() {
            return Err(FORM);
        }
        let file = file.into();
        Ok(Position { file, line, column })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file.display(), self.line)?;
        self.column.map_or(Ok(()), |column| write!(f, ":{column}"))
    }
}

/// Renders the guards held at a position.
pub(super) fn render(
    workspace: &Workspace,
    at: &Position,
    format: AnswerFormat,
) -> Result<String, UsageError> {
    let answers = workspace
        .held_at(file_id(workspace, &at.file)?, at.line, at.column)
        .map_err(|cause| UsageError(format!("no answer for {at}: {cause}")))?;
    Ok(match format {
        AnswerFormat::Text => held_at_text(&answers, workspace),
        AnswerFormat::Json => held_at_json(&answers, heading(workspace), workspace),
    })
}

/// Finds a file by its path from the current directory or the workspace root, or by the end of its
/// path.
fn file_id(workspace: &Workspace, path: &Path) -> Result<FileId, UsageError> {
    let files = || (0..).map(FileId).zip(workspace.files());
    let candidates = [path.to_owned(), workspace.root().join(path)];
    if let Some(real) = candidates.iter().find_map(|own| own.real_path().ok()) {
        let found = files().find(|(_, file)| file.absolute == real);
        return found
            .map(|(id, _)| id)
            .ok_or_else(|| not_analysed(workspace, path, &real));
    }

    let like: Vec<_> = files()
        .filter(|(_, file)| file.absolute.ends_with(path))
        .collect();
    let path = path.display();
    match like.as_slice() {
        [(only, _)] => Ok(*only),
        [] => Err(UsageError(format!(
            "there is no file `{path}` in the current directory or in {}",
            workspace.root().display()
        ))),
        all => {
            let shown = all
                .iter()
                .take(N_FILES_MAX)
                .map(|(_, file)| file.path.as_str());
            let more = if all.len() > N_FILES_MAX { ", .." } else { "" };
            Err(UsageError(format!(
                "`{path}` matches {} files: {}{more}",
                all.len(),
                shown.collect::<Vec<_>>().join(", ")
            )))
        }
    }
}

/// Explains why an existing file is not part of the analysis. `real` is its canonical path.
fn not_analysed(workspace: &Workspace, path: &Path, real: &Path) -> UsageError {
    let mut gaps = workspace.coverage().unparsed.iter();
    let cause = match gaps.find(|gap| workspace.root().join(&gap.file) == real) {
        Some(gap) => format!("it was not read: {}", gap.reason),
        None if !real.is_file() => "it is not a regular file".to_owned(),
        None if !real.starts_with(workspace.root()) => {
            format!("it is outside {}", workspace.root().display())
        }
        None => "no crate of this build has it as a module; tests, examples and benchmarks need \
                 `--all-targets`, and a module behind a `cfg` needs `--features` or `--cfg`"
            .to_owned(),
    };
    UsageError(format!("`{}` is not analysed: {cause}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::Position;

    #[test]
    fn a_position_is_read_back_as_it_is_written() {
        for file in ["a.rs", "C:\\src\\a.rs", "7", "a b/é:x.rs"] {
            for end in [":1", ":12:34", ":4294967295"] {
                let text = format!("{file}{end}");
                let position: Position = format!(" {text}: ").parse().unwrap();
                assert_eq!(position.file.to_str(), Some(file));
                assert_eq!(position.to_string(), text);
            }
        }
    }

    #[test]
    fn a_position_needs_a_file_and_a_line() {
        for text in [
            "", "a.rs", "a.rs:", ":3", "a.rs:0", "a.rs:0:1", "a.rs:1:0", "a.rs:x",
        ] {
            assert!(text.parse::<Position>().is_err(), "{text}");
        }
    }
}
