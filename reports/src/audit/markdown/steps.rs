//! Renders the steps that lead to a bug, with consecutive calls as one step.

use interlock_claims::internal::Evidence;

use super::link::Links;
use super::one_line;
use super::words::{clipped, with_short_paths};

/// The maximum number of words of one step.
const N_WORDS_MAX: usize = 24;

/// A step in the explanation of a bug.
pub(super) struct Step<'a> {
    file: &'a str,
    line: u32,
    text: &'a str,
    /// The called function, if the step is only a call.
    callee: Option<&'a str>,
}

/// Splits a root cause into its prose, and its lines of the form `file:line: text`.
pub(super) fn split(root_cause: &str) -> (String, Vec<Step<'_>>) {
    let (mut prose, mut steps) = (Vec::new(), Vec::new());
    for line in root_cause.lines() {
        match step_in(line) {
            Some(step) => steps.push(step),
            None => prose.push(line),
        }
    }
    (prose.join("\n"), steps)
}

fn step_in(line: &str) -> Option<Step<'_>> {
    let (place, text) = line.trim().split_once(": ")?;
    let (file, line) = place.rsplit_once(':')?;
    Some(Step {
        file: Some(file).filter(|own| own.ends_with(".rs") && !own.contains(' '))?,
        line: line.parse().ok()?,
        text,
        callee: written_callee(text),
    })
}

/// Returns `f` if the author of a manifest has written a step as ``calls `f` ``.
fn written_callee(text: &str) -> Option<&str> {
    let callee = text.strip_prefix("calls `")?.strip_suffix('`')?;
    (!callee.contains('`')).then_some(callee)
}

pub(super) fn of_evidence(found: &Evidence) -> Vec<Step<'_>> {
    let steps = found.steps.iter().map(|step| Step {
        file: &step.place.file,
        line: step.place.range.start.line,
        text: &step.message,
        callee: step.callee.as_deref(),
    });
    let mut steps = Vec::from_iter(steps);
    let (file, line) = (found.primary.file.as_str(), found.primary.range.start.line);
    if !steps
        .iter()
        .any(|step| (step.file, step.line) == (file, line))
    {
        steps.push(Step {
            file,
            line,
            text: "it goes wrong here",
            callee: None,
        });
    }
    steps
}

/// Formats steps as a numbered list. Of too many, the last one and the first ones are kept.
pub(super) fn list(links: &Links, steps: &[Step<'_>], n_steps_max: usize) -> String {
    let runs = steps.chunk_by(|one, next| one.callee.is_some() && next.callee.is_some());
    let runs: Vec<&[Step<'_>]> = runs.collect();

    let mut text = String::new();
    for (idx, run) in runs.iter().enumerate() {
        let (number, n_left) = ((idx + 1).min(n_steps_max + 1), runs.len() - idx);
        if number < n_steps_max || n_left == 1 || runs.len() <= n_steps_max + 1 {
            let place = links.line(run[0].file, run[0].line);
            let words = clipped(&with_short_paths(&joined(run)), N_WORDS_MAX);
            text += &format!("{number}. {place}: {}\n", one_line(&words));
        } else if number == n_steps_max {
            text += &format!("{number}. ({} more steps)\n", n_left - 1);
        }
    }
    text
}

fn joined(run: &[Step<'_>]) -> String {
    let callees = run[1..].iter().filter_map(|step| step.callee);
    let mut callees = Vec::from_iter(callees.map(|callee| format!("`{callee}`")));
    if callees.len() > 3 {
        callees.splice(1..callees.len() - 1, ["…".to_owned()]);
    }
    callees.insert(0, run[0].text.to_owned());
    callees.join(" → ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_joined_and_the_last_step_is_kept() {
        let (prose, steps) = split(
            "It waits: for itself\na.rs:1: locked\na.rs:2: calls `k::A::f`\nb.rs:3: calls `k::B::g`\n\
             b.rs:4: waits\nb.rs:5: waits\nb.rs:6: locked again",
        );
        assert_eq!(prose, "It waits: for itself");
        assert_eq!(
            list(&Links::none(), &steps, 3),
            "1. `a.rs:1`: locked\n2. `a.rs:2`: calls `A::f` → `B::g`\n3. (2 more steps)\n\
             4. `b.rs:6`: locked again\n"
        );
    }
}
