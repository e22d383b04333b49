//! `cargo interlock explain` and `lints`.

use interlock_lints::{automatic_fix, find, lints, normalised_id};

use crate::exit_code::{Outcome, UsageError};
use crate::output::print;

/// The introductions to a lint's examples.
const FIRES: &str = "The lint reports this code, in a crate named `example`. A `//^^^` comment shows what\n\
    it says about the code above the carets.\n";
const CONFIGURATION: &str = "The table in the first comment belongs in interlock.toml.\n";
const SILENT: &str = "The lint accepts this code, which is mended or only looks similar.\n\n";

/// Prints a lint's documentation.
pub(crate) fn explain(id: &str) -> anyhow::Result<Outcome> {
    let lint = find(&normalised_id(id)).map_err(|unknown| UsageError(unknown.to_string()))?;
    let mut text = format!(
        "# {}\n\n{} (default level: {})\n\n",
        lint.id, lint.summary, lint.level
    );
    let has_configuration = lint.docs.iter().any(|line| line.starts_with(" // [["));
    for line in lint.docs {
        let line = line.strip_prefix(' ').unwrap_or(line);
        // The words after `rust` only tell the test of the examples what to expect.
        text.push_str(if line.starts_with("```rust,") {
            "```rust"
        } else {
            line
        });
        text.push('\n');
        match line {
            "## Fires" if has_configuration => text.push_str(&format!("{FIRES}{CONFIGURATION}\n")),
            "## Fires" => text.push_str(&format!("{FIRES}\n")),
            "## Silent" => text.push_str(SILENT),
            _ => {}
        }
    }

    text.push_str("\n## Automatic fix\n");
    text.push_str(&match automatic_fix(lint) {
        Some(fix) => {
            format!("`cargo interlock --fix` {fix}.\nIt says why if it leaves a finding.\n")
        }
        None => "`--fix` has no rewrite for this lint.\n".to_owned(),
    });
    print(&text)?;
    Ok(Outcome::Clean)
}

/// Lists the lints, one per line.
pub(crate) fn list() -> anyhow::Result<Outcome> {
    let mut text = String::new();
    for lint in lints() {
        text.push_str(&format!(
            "{:<32} {:<5} {}\n",
            lint.id,
            lint.level.to_string(),
            lint.summary
        ));
    }
    print(&text)?;
    Ok(Outcome::Clean)
}

/// Prints one line for each library whose locks are described by a built-in library model.
pub(crate) fn list_models() -> anyhow::Result<Outcome> {
    let mut models: Vec<_> = interlock_source::curated_models().collect();
    models.sort_unstable();
    let lines = models
        .iter()
        .map(|(name, versions)| format!("{name:<20} {versions}\n"));
    print(&lines.collect::<String>())?;
    Ok(Outcome::Clean)
}
