//! `cargo interlock explain` and `lints`.

use interlock_lints::internal::Finding;
use interlock_lints::{Lint, automatic_fix, find, lints, normalised_id};
use interlock_reports::HumanStyle;
use interlock_reports::internal::{NextCommand, finding_text};
use interlock_source::Workspace;

use crate::args::{CheckArgs, Color, ExplainArgs};
use crate::ending::advised;
use crate::exit_code::{Outcome, UsageError};
use crate::output::{print, wants_color, width};

/// The fewest hexadecimal digits that are read as the id of a finding.
const N_ID_DIGITS_MIN: usize = 4;

/// The introductions to a lint's examples.
const FIRES: &str = "The lint reports this code, in a crate named `example`. A `//^^^` comment shows what\n\
    it says about the code above the carets.\n";
const CONFIGURATION: &str = "The table in the first comment belongs in interlock.toml.\n";
const SILENT: &str = "The lint accepts this code, which is corrected or only looks similar.\n\n";

/// Prints a lint's documentation, or a finding with that of its lint.
pub(crate) fn explain(args: ExplainArgs) -> anyhow::Result<Outcome> {
    let name = args.lint;
    if name.len() >= N_ID_DIGITS_MIN && name.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        let check = CheckArgs {
            explained_id: Some(name.to_ascii_lowercase()),
            since: args.since,
            workspace: args.workspace,
            levels: args.levels,
            ..CheckArgs::default()
        };
        return crate::check::run(&check, &[]);
    }

    let lint = find(&normalised_id(&name)).map_err(|unknown| {
        let next = NextCommand::new("to list the lints", "cargo interlock lints");
        advised(UsageError(unknown.to_string()), next)
    })?;
    print(&documentation(lint))?;
    Ok(Outcome::Clean)
}

/// Prints each finding whose fingerprint starts with `id`, and the documentation of its lint.
pub(crate) fn explain_finding(
    id: &str,
    findings: &[Finding],
    workspace: &Workspace,
) -> anyhow::Result<Outcome> {
    let style = HumanStyle {
        color: wants_color(Color::Auto),
        width: width(),
    };
    let matching = findings
        .iter()
        .filter(|finding| finding.fingerprint.starts_with(id));
    let texts = Vec::from_iter(matching.map(|finding| {
        finding_text(finding, workspace, style) + "\n" + &documentation(finding.lint)
    }));
    if texts.is_empty() {
        let problem = format!(
            "no finding has the id `{id}`; pass the features, targets and lint levels of the run that \
             printed it, or `--all-targets` after `test`"
        );
        let next = NextCommand::new("to see today's ids", "cargo interlock check");
        return Err(advised(UsageError(problem), next));
    }
    print(&texts.join("\n"))?;
    Ok(Outcome::Clean)
}

/// Renders a lint's Markdown as plain text: headings end with a colon, and code is indented.
fn documentation(lint: &Lint) -> String {
    let mut text = format!(
        "{}\n\n{} (default level: {})\n\n",
        lint.id, lint.summary, lint.level
    );
    let has_configuration = lint.docs.iter().any(|line| line.starts_with(" // [["));
    let configuration = if has_configuration { CONFIGURATION } else { "" };
    let mut is_code = false;
    for line in lint.docs {
        match line.strip_prefix(' ').unwrap_or(line) {
            fence if fence.starts_with("```") => is_code = !is_code,
            "" => text.push('\n'),
            code if is_code => text += &format!("    {code}\n"),
            "## Fires" => text += &format!("Reported:\n{FIRES}{configuration}\n"),
            "## Silent" => text += &format!("Not reported:\n{SILENT}"),
            line if let Some(heading) = line.strip_prefix("## ") => {
                text += &format!("{heading}:\n")
            }
            prose => text += &format!("{prose}\n"),
        }
    }
    text.push_str("\nAutomatic fix:\n");
    text.push_str(&match automatic_fix(lint) {
        Some(fix) => {
            format!(
                "`cargo interlock check --fix` {fix}.\nIf it cannot fix a finding, it says why.\n"
            )
        }
        None => "`--fix` cannot fix the findings of this lint.\n".to_owned(),
    });
    text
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
