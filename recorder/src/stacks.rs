//! Call stacks, reduced to the workspace's lines.

use std::backtrace::Backtrace;
use std::sync::Mutex;

use crate::actor::Role;
use crate::settings::SETTINGS;
use crate::site::Line;
use crate::{locked, record};

const N_FRAMES_MAX: usize = 32;

/// The stacks that are not written yet. Finding their lines would delay a thread that holds a lock.
static STACKS: Mutex<Vec<(u64, Line, Backtrace)>> = Mutex::new(Vec::new());

/// A call in the workspace.
pub(crate) struct Frame {
    /// With line tables alone, a closure or async function has no name.
    pub(crate) function: Option<String>,
    pub(crate) file: String,
    pub(crate) line: u32,
}

pub(crate) fn capture(shape: u64, at: Line) {
    let stack = Backtrace::force_capture();
    locked(&STACKS).push((shape, at, stack));
}

/// Writes the stacks that were captured since the last call.
pub(crate) fn write() {
    // An exiting process waits here for the stacks that the watching thread has taken.
    static WRITING: Mutex<()> = Mutex::new(());
    let _writing = locked(&WRITING);
    let stacks = std::mem::take(&mut *locked(&STACKS));
    let Some(root) = SETTINGS.root() else { return };
    for (shape, at, stack) in stacks {
        let text = format!("{stack:#}");
        let lines = text
            .lines()
            .filter_map(|line| line.trim().strip_prefix("at "));
        // A build keeps its folder's old name after a move, and on Windows a short or substituted one.
        let built_in = Vec::from_iter(lines.clone().filter_map(|line| root_of(at, line)));
        let other_root = built_in
            .first()
            .filter(|_| !built_in.contains(&plain(root)));
        let root = other_root.map_or(root, String::as_str);
        let lines = lines.filter_map(|line| below(root, line));
        let frames = String::from_iter(lines.take(N_FRAMES_MAX).map(|line| format!("\t{line}")));
        record::write(&format!("stack\t{shape}{frames}"));
    }
}

/// Returns the workspace's frames of a stack, innermost first. `Backtrace` offers only its text.
pub(crate) fn workspace_frames(stack: &Backtrace, role: Role) -> Vec<Frame> {
    let mut frames: Vec<Frame> = Vec::new();
    let text = stack.to_string();
    for (symbol, position) in text.lines().zip(text.lines().skip(1)) {
        let function = function_name(symbol);
        // The frames beyond belong to the thread that happens to poll the task.
        if matches!(role, Role::Task | Role::LocalTask) && function.as_deref() == Some("trace_poll")
        {
            break;
        }
        let Some(frame) = parse_frame(function, position) else {
            continue;
        };
        // A closure or async block adds frames of the function that it is written in.
        if frame.function.is_none()
            || frames
                .last()
                .is_none_or(|last| last.function != frame.function || last.file != frame.file)
        {
            frames.push(frame);
        }
    }
    frames.truncate(N_FRAMES_MAX);
    frames
}

/// Reads a line such as `at ./src/lib.rs:3:9`. The column may be missing.
fn parse_frame(function: Option<String>, position: &str) -> Option<Frame> {
    let root = SETTINGS.root()?;
    let mut path = plain(position.trim().strip_prefix("at ")?);
    if let Some(relative) = path.strip_prefix("./") {
        path = format!("{}/{relative}", std::env::current_dir().ok()?.display());
    }
    let position = below(root, &path)?;
    // The runtime and the edited libraries are in the target directory, often below the root.
    if below(root, file!())
        .is_some_and(|runtime| runtime.split('/').next() == position.split('/').next())
    {
        return None;
    }
    let mut parts = position.split(':');
    Some(Frame {
        function,
        // The debug information of the C library has relative paths too.
        file: parts
            .next()
            .filter(|file| file.ends_with(".rs"))?
            .to_owned(),
        line: parts.next()?.parse().ok()?,
    })
}

/// Returns the last named segment of a symbol's path.
fn function_name(symbol: &str) -> Option<String> {
    let symbol = symbol.split_once(": ").map_or(symbol, |(_, name)| name);
    let mut path = String::new();
    let mut depth = 0;
    for character in symbol.trim().replace("->", "").chars() {
        match character {
            '<' => depth += 1,
            '>' => depth -= 1,
            _ if depth == 0 => path.push(character),
            _ => {}
        }
    }
    let name = path
        .rsplit("::")
        .find(|name| !name.is_empty() && !name.starts_with('{'));
    name.map(str::to_owned)
}

/// Returns the part of a path below `root`. It goes by text, because another system may have built
/// the program.
fn below(root: &str, path: &str) -> Option<String> {
    let root = plain(root);
    let path = plain(path);
    let rest = path.strip_prefix(root.trim_end_matches('/'))?;
    rest.strip_prefix('/').map(str::to_owned)
}

/// Spells a path with slashes, with a capital for its drive, and without a verbatim prefix.
fn plain(path: &str) -> String {
    let path = path.replace(r"\\?\UNC\", r"\\").replace(r"\\?\", "");
    let mut path = path.replace('\\', "/");
    if let [_, b':', ..] = path.as_bytes() {
        path[..1].make_ascii_uppercase();
    }
    path
}

/// Returns the folder in which the workspace was built, if `frame` is the line `at`.
fn root_of(at: Line, frame: &str) -> Option<String> {
    let line = format!("/{}:{}:", plain(at.file()), at.line());
    Some((plain(frame) + ":").rsplit_once(&line)?.0.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_is_named_without_its_path_closures_and_generics() {
        for symbol in [
            "  7: app::serve::{{closure}}",
            " 12: <app::A<T> as app::B>::serve::<fn() -> app::C>::{closure#0}",
            "     serve<app::A>",
        ] {
            assert_eq!(function_name(symbol).as_deref(), Some("serve"));
        }
    }

    #[test]
    fn a_frame_is_found_in_any_spelling_of_the_root() {
        for (root, frame) in [
            ("/app", "/app/src/lib.rs:3"),
            ("/", "/src/lib.rs:3"),
            ("/app", r"\app\src\lib.rs:3"),
            (r"\\?\C:\app", r"c:\app\src/lib.rs:3"),
            (r"C:\app", r"\\?\C:\app\src\lib.rs:3"),
            (r"\\?\UNC\host\app", r"\\host\app\src\lib.rs:3"),
        ] {
            assert_eq!(
                below(root, frame).as_deref(),
                Some("src/lib.rs:3"),
                "{root}"
            );
        }
        assert_eq!(below("/app", "/apple/src/lib.rs:3"), None);
    }
}
