//! The workflow commands of GitHub Actions that it shows as annotations, within its limits.

use crate::text::visible::visible_line;

/// The maximum number of annotations of one kind per workflow step. GitHub silently drops any more.
const N_OF_KIND_MAX: usize = 10;

/// The maximum size of a message. GitHub cuts one off after this many characters.
const N_BYTES_MAX: usize = 4096;
/// The maximum length of a title, in characters.
const N_TITLE_CHARS_MAX: usize = 255;

/// A function that turns a path of the workspace into one from the repository's root, if the file is in
/// the repository.
pub(crate) type RepositoryPath<'a> = &'a dyn Fn(&str) -> Option<String>;

/// One annotation.
pub(crate) struct Annotation {
    /// The properties that give the file and line, each followed by a comma.
    pub(crate) place: String,
    pub(crate) title: String,
    pub(crate) message: String,
    /// The line that stands for the annotation in a list of those that are too many.
    pub(crate) brief: String,
}

/// Renders the annotations of one kind. If there are too many, the last one lists the rest, which are
/// called `plural`.
pub(crate) fn annotations(kind: &str, plural: &str, all: &[Annotation]) -> String {
    let (shown, more) = all.split_at(if all.len() > N_OF_KIND_MAX {
        N_OF_KIND_MAX - 1
    } else {
        all.len()
    });
    let mut text = String::new();
    for own in shown {
        let title = property(&String::from_iter(
            own.title.chars().take(N_TITLE_CHARS_MAX),
        ));
        text += &format!(
            "::{kind} {}title={title}::{}\n",
            own.place,
            data(&own.message)
        );
    }
    if !more.is_empty() {
        let lines = Vec::from_iter(more.iter().map(|own| own.brief.as_str()));
        let message = data(&lines.join("\n"));
        text += &format!("::{kind} title={} more {plural}::{message}\n", more.len());
    }
    text
}

/// Returns the properties for the first of some places that is in the repository.
pub(crate) fn first_place<'a>(
    places: impl IntoIterator<Item = (&'a Option<String>, Option<u32>)>,
    path: RepositoryPath<'_>,
) -> String {
    let place = places.into_iter().find_map(|(file, line)| {
        Some(format!(
            "file={},line={},",
            property(&path(file.as_ref()?)?),
            line?
        ))
    });
    place.unwrap_or_default()
}

/// Escapes a message. A long one loses its middle, because the end has the bug and the help.
fn data(text: &str) -> String {
    const GAP: &str = "%0A.. shortened to fit an annotation ..%0A";
    let pieces = Vec::from_iter(text.chars().map(|char| match char {
        '%' | '\r' | '\n' => format!("%{:02X}", u32::from(char)),
        _ => visible_line(&char.to_string()),
    }));
    let whole = pieces.concat();
    if whole.len() <= N_BYTES_MAX {
        return whole;
    }

    let fits = |n_bytes: &mut usize, piece: &String| {
        *n_bytes += piece.len();
        (*n_bytes <= (N_BYTES_MAX - GAP.len()) / 2).then_some(piece.len())
    };
    let n_first: usize = pieces.iter().scan(0, fits).sum();
    let n_last: usize = pieces.iter().rev().scan(0, fits).sum();
    [&whole[..n_first], GAP, &whole[whole.len() - n_last..]].concat()
}

pub(crate) fn property(text: &str) -> String {
    data(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tenth_annotation_lists_the_rest() {
        let all = Vec::from_iter((1..=12).map(|number| Annotation {
            place: String::new(),
            title: "t".repeat(300),
            message: format!("message {number}"),
            brief: format!("test {number}"),
        }));
        let text = annotations("error", "tests", &all);
        let lines = Vec::from_iter(text.lines());
        assert_eq!(
            lines[8],
            format!("::error title={}::message 9", "t".repeat(255))
        );
        assert_eq!(
            lines[9..],
            ["::error title=3 more tests::test 10%0Atest 11%0Atest 12"]
        );
    }

    #[test]
    fn a_place_outside_the_repository_is_passed_over() {
        let files = ["pool-1.0.0/src/lib.rs", "src/lib.rs"].map(|file| Some(file.to_owned()));
        let path = |file: &str| file.starts_with("src").then(|| format!("backend/{file}"));
        let place = first_place(files.iter().map(|file| (file, Some(7))), &path);
        assert_eq!(place, "file=backend/src/lib.rs,line=7,");
    }
}
