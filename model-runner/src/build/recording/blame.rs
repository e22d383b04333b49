//! Decides whether the recorder is the cause of a compile error, by compiling the crate once more with
//! the real `std`. Its dependencies keep the recorder's, so a second failure may leave that open.

use std::io;
use std::path::Path;
use std::process::Command;

use cargo_metadata::diagnostic::{Diagnostic, DiagnosticLevel};

use crate::build::invocation::{Invocation, flag};

/// The errors of a missing method, implementation or `const`, and of another type.
const ITEM_ERRORS: [&str; 4] = ["E0599", "E0277", "E0015", "E0308"];

const DIFFERENCE: &str = "A recorded build has larger locks, channels and handles, which may lack \
    unstable and very new items of `std`.";

/// Returns a message if the recorder is to blame for the errors in `stderr`. `plain` is the failed
/// command without the recorder.
pub(super) fn blame(
    mut plain: Invocation,
    stderr: &[u8],
    folder: &Path,
) -> io::Result<Option<String>> {
    let scratch = folder.join(format!("plain-{}", std::process::id()));
    std::fs::create_dir_all(&scratch)?;
    plain.remove("-Cincremental");
    plain.remove("--out-dir");
    plain.arguments.push(flag("--out-dir=", &scratch));
    let second = plain.run(folder, Command::output);
    std::fs::remove_dir_all(scratch)?;

    let (second, name) = (second?, plain.value_of("--crate-name").unwrap_or_default());
    if second.status.success() {
        return Ok(Some(format!(
            "error: the recorder is the cause: `{name}` compiles with the real `std`. {DIFFERENCE}"
        )));
    }

    let (errors, remaining) = (errors_in(stderr), errors_in(&second.stderr));
    let is_suspect = |error: &Diagnostic| {
        let remains = remaining.iter().any(|own| line_of(own) == line_of(error));
        is_about_size(error) || (ITEM_ERRORS.contains(&code_of(error)) && !remains)
    };
    let is_open =
        plain.value_of("--extern").is_some() && !errors.is_empty() && errors.iter().all(is_suspect);
    Ok(is_open.then(|| {
        format!("note: if plain cargo compiles `{name}`, the recorder is the cause. {DIFFERENCE}")
    }))
}

fn errors_in(stderr: &[u8]) -> Vec<Diagnostic> {
    let lines = stderr.split(|byte| *byte == b'\n');
    lines
        .filter_map(|line| serde_json::from_slice::<Diagnostic>(line).ok())
        .filter(|own| own.level == DiagnosticLevel::Error && !own.spans.is_empty())
        .collect()
}

/// Returns `true` for a `transmute` between two sizes, and for a constant that fails at a `size_of`.
fn is_about_size(error: &Diagnostic) -> bool {
    let shows_size = error
        .rendered
        .as_ref()
        .is_some_and(|own| own.contains("size_of"));
    code_of(error) == "E0512" || (code_of(error) == "E0080" && shows_size)
}

fn code_of(error: &Diagnostic) -> &str {
    error.code.as_ref().map_or("", |own| &own.code)
}

fn line_of(error: &Diagnostic) -> Option<(&str, usize)> {
    let span = error.spans.iter().find(|own| own.is_primary)?;
    Some((&span.file_name, span.line_start))
}
