//! The functions of `internals` for a compiler that has the features.

use std::fmt::Debug;

/// Returns the buffer to which this thread's `print!` goes.
pub(crate) fn output_capture() -> Option<super::Capture> {
    // There is no getter. The `try_` form does not panic in a thread that is exiting.
    let capture = std::io::try_set_output_capture(None).ok()?;
    std::io::try_set_output_capture(capture.clone()).ok()?;
    capture
}

/// Calls `in_parent` at each spawn of this thread and its descendants. If that returns `true`, the
/// new thread begins with `in_child`.
pub(crate) fn add_spawn_hook(in_parent: fn() -> bool, in_child: fn()) {
    std::thread::add_spawn_hook(move |_| {
        let is_wanted = in_parent();
        move || {
            if is_wanted {
                in_child();
            }
        }
    });
}

/// Returns the error of a `Result`, if it can be printed. A spawn puts no such bound on its output.
pub(crate) fn error_of<T>(output: &T) -> Option<&dyn Debug> {
    Output::error(output)
}

trait Output {
    fn error(&self) -> Option<&dyn Debug>;
}

impl<T> Output for T {
    default fn error(&self) -> Option<&dyn Debug> {
        None
    }
}

impl<T, E: Debug> Output for Result<T, E> {
    fn error(&self) -> Option<&dyn Debug> {
        Some(self.as_ref().err()?)
    }
}
