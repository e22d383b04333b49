//! Proposed orders, as TOML that can be pasted into `interlock.toml`.

use interlock_source::{DeclaredOrder, Habit, Workspace};

/// The number of proposals that are shown.
const SHOWN_MAX: usize = 20;

/// The number of functions that are named for keeping an order.
const KEEPERS_MAX: usize = 3;

/// Renders the first proposals, and counts the rest. All text besides the tables is a comment.
#[must_use]
pub fn proposals(habits: &[Habit], workspace: &Workspace) -> String {
    let shown = habits.iter().take(SHOWN_MAX);
    let mut parts: Vec<String> = shown.map(|habit| proposal(habit, workspace)).collect();
    match habits.len() {
        0 => parts.push("# no order of calls is common enough to propose\n".to_owned()),
        n if n > SHOWN_MAX => parts.push(format!("# and {} more\n", n - SHOWN_MAX)),
        _ => {}
    }
    parts.join("\n")
}

/// Renders an order as an `[[order]]` table.
#[must_use]
pub fn order_table(order: &DeclaredOrder) -> String {
    // A JSON string is also a TOML string.
    let quoted = |text: &String| serde_json::Value::from(text.as_str()).to_string();
    let required: Vec<String> = order.require.iter().map(quoted).collect();
    let keys = [
        ("id", Some(quoted(&order.id))),
        ("after", order.after.as_ref().map(quoted)),
        ("require", Some(format!("[{}]", required.join(", ")))),
        ("before", order.before.as_ref().map(quoted)),
        ("within", order.within.as_ref().map(quoted)),
        ("reason", order.reason.as_ref().map(quoted)),
    ];
    let mut text = "[[order]]\n".to_owned();
    text.extend(
        keys.into_iter()
            .filter_map(|(key, value)| Some(format!("{key} = {}\n", value?))),
    );
    text
}

fn proposal(habit: &Habit, workspace: &Workspace) -> String {
    let n_kept = habit.kept.len();
    let n_places = n_kept + habit.deviations.len();
    let named = habit.kept.iter().take(KEEPERS_MAX);
    let named: Vec<&str> = named
        .map(|path| path.rsplit("::").next().unwrap_or_default())
        .collect();
    let more = if n_kept > KEEPERS_MAX { ", .." } else { "" };
    let mut text = format!(
        "# {}\n# kept at {n_kept} of {n_places} places: {}{more}\n",
        habit.order,
        named.join(", ")
    );
    for breach in &habit.deviations {
        let (span, item) = (breach.at.span, breach.at.item);
        let (file, line) = (&workspace.file(span.file).path, span.range.start.line);
        text += &format!("# deviates: {file}:{line} in {item}\n");
    }
    text + &order_table(&habit.order)
}
