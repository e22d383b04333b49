//! Renders findings as tables of steps. A row shows a function's action and its location. If the
//! function waits for a lock, the row also names the lock's holder.

use interlock_lints::FindingWitnesses;
use interlock_lints::internal::{Finding, Report, Step};

use crate::findings::coverage_text::verdict;
use crate::findings::explanation::{Part, further, headline, parts, short};
use crate::findings::human::{HumanStyle, push_wrapped};
use crate::findings::witness_table::push_witness;
use crate::model::text::table;
use crate::text::place::{Files, format_location};

/// Renders the report as one short table per finding, with each finding's witness under its table.
#[must_use]
pub fn steps_table_with_witnesses(
    report: &Report,
    witnesses: &FindingWitnesses,
    files: &dyn Files,
    style: HumanStyle,
) -> String {
    let mut text = String::new();
    for finding in &report.findings {
        push_finding(&mut text, finding, files, style);
        if let Some(witness) = witnesses.get(&finding.fingerprint) {
            push_witness(&mut text, finding, witness, files, style);
            text.push('\n');
        }
    }
    text + &verdict(report) + "\n"
}

fn push_finding(text: &mut String, finding: &Finding, files: &dyn Files, style: HumanStyle) {
    let place = format_location(finding.primary.span, files);
    text.push_str(&format!("{}[{}] {place}\n", finding.level, finding.lint.id));
    push_wrapped(text, "  ", &headline(finding), style);
    text.push('\n');

    let mut rows = vec![["step", "who", "where", "what", "held by"].map(str::to_owned)];
    for part in parts(finding) {
        match part {
            Part::Steps(steps) => rows.extend(
                steps
                    .iter()
                    .map(|(position, step)| row(*position, step, finding, files)),
            ),
            Part::Omitted(steps) => rows.push([
                "..".to_owned(),
                String::new(),
                String::new(),
                left_out(&steps),
                String::new(),
            ]),
        }
    }
    if rows.iter().skip(1).all(|row| row[4].is_empty()) {
        rows[0][4].clear();
    }

    if rows.len() > 1 {
        table(&rows, &[0])
            .iter()
            .for_each(|line| text.push_str(&format!("  {line}\n")));
        text.push('\n');
    }
    if let Some(further) = further(finding, files) {
        text.push_str(&format!("  also: {further}\n\n"));
    }
}

fn left_out(steps: &std::ops::RangeInclusive<usize>) -> String {
    format!("{} more calls", steps.clone().count())
}

fn row(position: usize, step: &Step, finding: &Finding, files: &dyn Files) -> [String; 5] {
    let path = files.path(step.place.span.file);
    // The headline already shows the directory of the primary location.
    let is_told = step.place.span.file == finding.primary.span.file;
    let file = if is_told {
        path.rsplit('/').next().unwrap_or(path)
    } else {
        path
    };
    let place = format!("{file}:{}", step.place.span.range.start.line);
    [
        position.to_string(),
        function(step).to_owned(),
        place,
        short(&step.message()),
        holder(step, finding),
    ]
}

/// Returns the function's name without its path, because the location is shown next to it.
fn function(step: &Step) -> &str {
    let item = &step.place.item;
    item.rsplit("::").next().unwrap_or(item)
}

/// If `step` waits for a lock, returns the function that holds the lock and the number of that
/// function's step. Otherwise returns an empty string.
fn holder(step: &Step, finding: &Finding) -> String {
    let found = (1..)
        .zip(finding.story().0)
        .find(|(_, other)| step.waits_for(other));
    found.map_or_else(String::new, |(position, other)| {
        format!("{}, step {position}", function(other))
    })
}

#[cfg(test)]
mod tests {
    use interlock_lints::internal::StepKind;

    use super::*;
    use crate::sample::{self, Sample};

    #[test]
    fn a_report_reads_like_this() {
        let mut report = sample::report();
        let steps = &mut report.findings[0].steps;
        let lock = "a::Node::raft".to_owned();
        steps[0].kind = StepKind::Hold(lock.clone());
        steps[0].description = "holds `a::Node::raft` ..".to_owned();
        steps[2].kind = StepKind::WaitWhileHolding(Some(lock));
        steps[2].description = "waits here for `a::Node::raft`".to_owned();
        sample::check_document(
            &steps_table_with_witnesses(
                &report,
                &FindingWitnesses::new(),
                &Sample,
                HumanStyle {
                    color: false,
                    width: 100,
                },
            ),
            include_str!("../expected/steps.txt"),
        );
    }
}
