//! A story as Markdown, for a job's summary and for audits.

use interlock_model_runner::internal::story::{Action, Site, Story};

use super::focus::focused;
use super::words::RenderedStory;
use crate::text::markdown::{cell, code, listing, prose};

/// Renders a story as blocks, each after an empty line.
pub(crate) fn story_markdown(story: &Story) -> String {
    blocks(&RenderedStory::of(story))
}

/// Renders the part of a story that bears on a fix, and points out the last step at a line that the fix changes.
pub(crate) fn story_of_fix(
    story: &Story,
    is_in_fixed_function: &dyn Fn(&Site) -> bool,
    is_at_change: &dyn Fn(&Site) -> bool,
) -> String {
    let story = focused(story, &|step| step.calls.iter().any(is_in_fixed_function));
    let is_old_code = |site: &Site| is_in_fixed_function(site) && is_at_change(site);
    let mut rendered = RenderedStory::of(&story);
    let taken = rendered
        .rows
        .iter_mut()
        .rev()
        // The calls of a task's end are those of its spawn.
        .filter(|row| !row.step.missing && row.step.action != Action::End);
    for row in taken {
        if let Some(site) = row.step.calls.iter().find(|site| is_old_code(site)) {
            let (number, function) = (&row.number, &site.function);
            let innermost = row.step.calls.iter().find(|site| !site.dependency);
            let verb = match innermost.is_some_and(|it| it.function == *function) {
                true => "is in",
                false => "is called from",
            };
            rendered.sentences.push(format!(
                "Step {number} {verb} `{function}`, which the fix changes."
            ));
            row.mark.get_or_insert("old code");
            break;
        }
    }
    let label = if story.tells_cause() {
        "Cause"
    } else {
        "Steps"
    };
    format!(
        "**{label}.** With the old code put back, one run went like this.\n{}",
        blocks(&rendered)
    )
}

fn blocks(rendered: &RenderedStory<'_>) -> String {
    let mut text = String::new();
    for sentence in &rendered.sentences {
        text += &format!("\n{}\n", prose(sentence));
    }

    let names = String::from_iter(
        rendered
            .columns
            .iter()
            .map(|name| format!(" {} |", in_table(name))),
    );
    let rule = " --- |".repeat(rendered.columns.len());
    text += &format!("\n| step | where |{names}\n| --: | --- |{rule}\n");
    for row in &rendered.rows {
        let mut cells = vec![String::new(); rendered.columns.len()];
        cells[row.column] = in_table(&row.text);
        cells[row.column].extend(row.mark.map(|mark| format!(" **← {mark}**")));
        text += &format!(
            "| {} | {} | {} |\n",
            row.number,
            in_table(&row.place),
            cells.join(" | ")
        );
    }

    for row in rendered.excerpts.iter().map(|at| &rendered.rows[*at]) {
        let Some((site, _, lines)) = row.source() else {
            continue;
        };
        let place = code(&format!("{}:{}", site.file, site.line));
        text += &format!(
            "\n{} ({place})\n\n{}",
            prose(&row.label),
            listing(&lines, 0)
        );
        let callers =
            String::from_iter(row.callers().iter().map(|it| format!("- {}\n", prose(it))));
        if !callers.is_empty() {
            text += &format!("\n{callers}");
        }
    }
    text
}

/// Renderers disagree on a backslash before a bar in a code span, so such a cell has no spans.
fn in_table(text: &str) -> String {
    match text.contains("\\|") {
        true => prose(&text.replace('`', "")).replace('|', "&#124;"),
        false => cell(text),
    }
}
