//! Finds the errors of one file in the diagnostics that cargo prints.

/// Returns the lines and the message of each error that points into `file`, which is relative to
/// the workspace root.
pub(super) fn errors_in<'a>(diagnostics: &'a str, file: &str) -> Vec<(Vec<usize>, &'a str)> {
    let mut errors = Vec::new();
    let mut is_in_error = false;
    for line in diagnostics.lines() {
        if line.starts_with("error") || line.starts_with("warning") {
            is_in_error = line.starts_with("error");
            let message = line.split_once(": ").map_or(line, |(_, message)| message);
            errors.extend(is_in_error.then_some((Vec::new(), message)));
        } else if is_in_error && let Some((lines, _)) = errors.last_mut() {
            lines.extend(line_in(line, file));
        }
    }
    errors.retain(|(lines, _)| !lines.is_empty());
    errors
}

/// Reads a location such as ` --> src/lib.rs:12:5`.
fn line_in(text: &str, file: &str) -> Option<usize> {
    let text = text.trim();
    let place = text.strip_prefix("--> ").or(text.strip_prefix("::: "))?;
    let (path, line) = place.rsplit_once(':')?.0.rsplit_once(':')?;
    let path = path.replace('\\', "/");
    let is_file = path == file || path.ends_with(&format!("/{file}"));
    line.parse().ok().filter(|_| is_file)
}

#[cfg(test)]
mod tests {
    use super::errors_in;

    #[test]
    fn only_errors_that_point_into_the_file_are_found() {
        let pieces = [
            "error[E0308]: mismatched types\n",
            "warning: unused\n",
            "  --> src/a.rs:12:5\r\n",
            "  --> src/aa.rs:13:5\n",
            " --> é:\n",
        ];
        for seed in 0..pieces.len().pow(4) {
            let chosen = [0, 1, 2, 3].map(|at| seed / pieces.len().pow(at) % pieces.len());
            let text = chosen.map(|at| pieces[at]).concat();
            let follows_error =
                |at: &usize| chosen[..*at].iter().rfind(|own| **own < 2) == Some(&0);
            let n_places = (0..4)
                .filter(|at| chosen[*at] == 2)
                .filter(follows_error)
                .count();

            let errors = errors_in(&text, "src/a.rs");
            assert!(
                errors.iter().all(|own| own.1 == "mismatched types"),
                "{text}"
            );
            let lines: Vec<usize> = errors.into_iter().flat_map(|own| own.0).collect();
            assert_eq!(lines, vec![12; n_places], "{text}");
        }
    }
}
