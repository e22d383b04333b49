//! Decides whether the recorder is the cause of a compile error, by compiling the crate once more with
//! the real `std`. Its dependencies keep the recorder's, so a second failure may leave that open.

use std::io;
use std::path::Path;

use cargo_metadata::diagnostic::{Diagnostic, DiagnosticLevel};

use crate::build::invocation::{Invocation, flag};
use crate::build::macros::read_compiler;

/// The errors of a missing method, implementation or `const`, and of another type.
const ITEM_ERRORS: [&str; 4] = ["E0599", "E0277", "E0015", "E0308"];

const DIFFERENCE: &str = "To record locks, the tool replaces the locks, channels and handles of `std` with larger ones, \
 which may lack unstable and very new methods.";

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
    let second = read_compiler(folder, &plain, |command| {
        command
            .output()
            .map(|output| (output.status, output.stderr))
    });
    std::fs::remove_dir_all(scratch)?;

    let (status, remaining) = second?;
    let name = plain.crate_name();
    if status.success() {
        return Ok(Some(format!(
            "error: lock recording causes this error: `{name}` compiles with the real `std`. {DIFFERENCE}"
        )));
    }

    let errors = errors_in(stderr);
    let remaining = errors_in(&remaining);
    let is_open = plain.value_of("--extern").is_some()
        && !errors.is_empty()
        && errors.iter().all(|error| is_suspect(error, &remaining));
    Ok(is_open.then(|| {
        format!(
            "note: if plain cargo compiles `{name}`, lock recording causes this error. {DIFFERENCE}"
        )
    }))
}

/// Returns the compiler's output as a terminal would show it.
pub(super) fn rendered(stderr: &[u8]) -> String {
    let mut text = String::new();
    for line in String::from_utf8_lossy(stderr).split_inclusive('\n') {
        let diagnostic = serde_json::from_str::<Diagnostic>(line).ok();
        let rendered = diagnostic.and_then(|diagnostic| diagnostic.rendered);
        text.push_str(rendered.as_deref().unwrap_or(line));
    }
    text
}

/// Returns `true` if the recorder may have caused an error, given those that remain without it.
fn is_suspect(error: &Diagnostic, remaining: &[Diagnostic]) -> bool {
    let remains = remaining
        .iter()
        .any(|other| line_of(other) == line_of(error));
    is_about_size(error) || (ITEM_ERRORS.contains(&code_of(error)) && !remains)
}

fn errors_in(stderr: &[u8]) -> Vec<Diagnostic> {
    let lines = stderr.split(|byte| *byte == b'\n');
    lines
        .filter_map(|line| serde_json::from_slice::<Diagnostic>(line).ok())
        .filter(|message| message.level == DiagnosticLevel::Error && !message.spans.is_empty())
        .collect()
}

/// Returns `true` for a `transmute` between two sizes, and for a constant that fails at a `size_of`.
fn is_about_size(error: &Diagnostic) -> bool {
    let shows_size = error
        .rendered
        .as_ref()
        .is_some_and(|text| text.contains("size_of"));
    code_of(error) == "E0512" || (code_of(error) == "E0080" && shows_size)
}

fn code_of(error: &Diagnostic) -> &str {
    error.code.as_ref().map_or("", |code| &code.code)
}

fn line_of(error: &Diagnostic) -> Option<(&str, usize)> {
    let span = error.spans.iter().find(|span| span.is_primary)?;
    Some((&span.file_name, span.line_start))
}
