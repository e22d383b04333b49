//! Prepares a finding's explanation for display: numbered steps, with the middle of long call
//! chains omitted.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use interlock_lints::Certainty;
use interlock_lints::internal::{Finding, Step, StepKind};

use crate::text::place::{Files, format_location};
use crate::text::visible::visible_line;

/// The maximum number of consecutive calls shown. A longer chain is cut to its first and last few
/// calls.
const N_CALLS_MAX: usize = 6;

/// The maximum number of steps shown for one finding.
pub(crate) const N_STEPS_MAX: usize = 40;

/// The maximum number of steps of one finding in the default output.
pub(crate) const N_STEPS_FOLDED: usize = 12;

/// The maximum number of additional locations listed.
const N_FURTHER_MAX: usize = 12;

/// A step with its 1-based position in the explanation.
pub(crate) type Numbered<'a> = (usize, &'a Step);

/// A section of a finding's explanation.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Part<'a> {
    /// Consecutive steps in one function.
    Steps(Vec<Numbered<'a>>),
    /// The positions of omitted steps.
    Omitted(RangeInclusive<usize>),
}

/// Splits a finding's explanation into sections, in order.
pub(crate) fn parts(finding: &Finding) -> Vec<Part<'_>> {
    folded_parts(finding, N_STEPS_MAX)
}

/// Splits a finding's explanation like [`parts`], and keeps at most `n_max` steps.
pub(crate) fn folded_parts(finding: &Finding, n_max: usize) -> Vec<Part<'_>> {
    let steps: Vec<Numbered<'_>> = (1..).zip(finding.story().0).collect();
    let mut parts = Vec::new();
    let mut last = 0;
    for (position, step) in shown(&steps, n_max) {
        if position > last + 1 {
            parts.push(Part::Omitted(last + 1..=position - 1));
        }
        last = position;
        match parts.last_mut() {
            Some(Part::Steps(before)) if is_neighbour(before[0].1, step) => {
                before.push((position, step))
            }
            _ => parts.push(Part::Steps(vec![(position, step)])),
        }
    }
    parts
}

/// Selects at most `n_max` steps. Calls are omitted first, because the other steps make the argument.
fn shown<'a>(steps: &[Numbered<'a>], n_max: usize) -> Vec<Numbered<'a>> {
    let with_calls = |n_calls| {
        let runs = steps.chunk_by(|left, right| left.1.calls() && right.1.calls());
        Vec::from_iter(runs.flat_map(|run| ends(run, n_calls)))
    };
    match with_calls(N_CALLS_MAX) {
        few if few.len() <= n_max => few,
        _ => ends(&with_calls(2), n_max),
    }
}

/// Returns the beginning of the fingerprint, by which `prove` finds a finding.
pub(crate) fn short_id(finding: &Finding) -> &str {
    finding.fingerprint.get(..8).unwrap_or(&finding.fingerprint)
}

/// Returns at most `n_max` steps, half from the start and half from the end.
fn ends<'a>(steps: &[Numbered<'a>], n_max: usize) -> Vec<Numbered<'a>> {
    match steps.len() > n_max {
        true => [&steps[..n_max / 2], &steps[steps.len() - n_max / 2..]].concat(),
        false => steps.to_vec(),
    }
}

fn is_neighbour(left: &Step, right: &Step) -> bool {
    left.place.span.file == right.place.span.file && left.place.item == right.place.item
}

/// Shortens each path in a code span to its last two segments, because the location is shown next
/// to the text.
pub(crate) fn short(text: &str) -> String {
    let pieces = text.split('`').enumerate();
    let short = pieces.map(|(at, piece)| {
        if at % 2 == 1 {
            short_path(piece)
        } else {
            piece
        }
    });
    visible_line(&short.collect::<Vec<_>>().join("`"))
}

/// Returns the last two segments of a path. Other text is returned unchanged.
pub(crate) fn short_path(path: &str) -> &str {
    let is_path = path
        .chars()
        .all(|char| char.is_alphanumeric() || "_:#[]()".contains(char));
    let cut = path.rmatch_indices("::").nth(1).filter(|_| is_path);
    cut.map_or(path, |(at, colons)| &path[at + colons.len()..])
}

/// Lists the other locations with the same cause, as
/// `src/a.rs:3, 9, src/b.rs:4 and 12 more places`. Returns `None` if there are none.
pub(crate) fn further(finding: &Finding, files: &dyn Files) -> Option<String> {
    let further = finding.story().1.into_iter();
    let (weaker, alike): (Vec<&Step>, Vec<&Step>) =
        further.partition(|step| step.kind == StepKind::FurtherBelowDeny);
    let weaker = places(&weaker, files).map(|places| format!("{places} (not deny on their own)"));
    let parts = Vec::from_iter(places(&alike, files).into_iter().chain(weaker));
    (!parts.is_empty()).then(|| parts.join("; "))
}

/// Lists the lines of the first steps by file, and counts the others.
fn places(further: &[&Step], files: &dyn Files) -> Option<String> {
    let mut lines: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for step in further.iter().take(N_FURTHER_MAX) {
        let span = step.place.span;
        let (known, line) = (
            lines.entry(files.path(span.file)).or_default(),
            span.range.start.line.to_string(),
        );
        if !known.contains(&line) {
            known.push(line);
        }
    }
    let named: Vec<String> = lines
        .iter()
        .map(|(path, lines)| format!("{path}:{}", lines.join(", ")))
        .collect();
    let more = match further.len().saturating_sub(N_FURTHER_MAX) {
        0 => String::new(),
        1 => " and one more place".to_owned(),
        n_more => format!(" and {n_more} more places"),
    };
    (!further.is_empty()).then(|| visible_line(&named.join(", ")) + &more)
}

/// Returns the message, the steps and the help as plain lines, for formats with a single text per
/// finding.
pub(crate) fn plain_explanation(finding: &Finding, files: &dyn Files) -> String {
    let mut lines = vec![headline(finding)];
    let steps: Vec<Numbered<'_>> = (1..).zip(finding.story().0).collect();
    lines.extend(shown(&steps, N_STEPS_MAX).iter().map(|(number, step)| {
        format!(
            "{number}. {}: {}",
            format_location(step.place.span, files),
            short(&step.message())
        )
    }));
    lines.extend(further(finding, files).map(|further| format!("also: {further}")));
    lines.extend(assumption(finding));
    lines.extend(
        finding
            .help
            .text()
            .map(|help| format!("help: {}", short(&help))),
    );
    lines.join("\n")
}

/// Returns the message for formats without a field for the certainty, marked if it is proven.
pub(crate) fn headline(finding: &Finding) -> String {
    format!("{}{}", proven_mark(finding), short(&finding.title()))
}

/// Returns the words that precede the message of a proven finding, and otherwise nothing.
pub(crate) fn proven_mark(finding: &Finding) -> &'static str {
    match finding.certainty {
        Certainty::Proven => "proven: ",
        Certainty::Derived | Certainty::Assumed(_) => "",
    }
}

/// Returns the sentence that states an assumed finding's assumption.
pub(crate) fn assumption(finding: &Finding) -> Option<String> {
    let Certainty::Assumed(what) = &finding.certainty else {
        return None;
    };
    Some(format!("assumed: {}", short(what)))
}

#[cfg(test)]
mod tests {
    use interlock_lints::internal::StepKind;

    use super::*;
    use crate::sample::{self, Sample};

    /// Returns the sample's first finding, with `n_steps` more steps of this kind.
    fn with(n_steps: usize, kind: StepKind) -> Finding {
        let mut finding = sample::report().findings.remove(0);
        let more = Step {
            kind,
            ..finding.steps[2].clone()
        };
        finding.steps.extend(vec![more; n_steps]);
        finding
    }

    #[test]
    fn the_middle_of_many_calls_is_left_out() {
        let finding = with(20, StepKind::Call("f".to_owned()));
        let omitted = parts(&finding).into_iter().filter_map(|part| match part {
            Part::Omitted(steps) => Some(steps),
            Part::Steps(_) => None,
        });
        let middle = 7..=20;
        assert_eq!(omitted.collect::<Vec<_>>(), [middle]);
        assert!(
            !parts(&with(6, StepKind::Call("f".to_owned())))
                .iter()
                .any(|part| matches!(part, Part::Omitted(_)))
        );
    }

    #[test]
    fn further_places_are_no_part_of_the_argument_and_cut_with_their_number() {
        let finding = with(400, StepKind::Further);
        assert_eq!(parts(&finding), parts(&with(0, StepKind::Plain)));
        let text = further(&finding, &Sample).unwrap();
        assert_eq!(text, "src/store.rs:3 and 388 more places");
        assert_eq!(further(&with(0, StepKind::Plain), &Sample), None);
    }

    #[test]
    fn paths_are_short_and_other_code_is_not() {
        assert_eq!(
            short("`a::b::C::d` waits for `x::Y` in a::b::c"),
            "`C::d` waits for `x::Y` in a::b::c"
        );
        assert_eq!(
            short("`a::b::C::d[]`, `Vec<a::b::C>`"),
            "`C::d[]`, `Vec<a::b::C>`"
        );
    }
}
