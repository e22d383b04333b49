//! The layout of `--help`: commands and flags grouped by task, with the rare ones last.

use clap::{Command, CommandFactory};

use super::Cli;

const COMMANDS: [(&str, &str); 5] = [
    ("Start with these", "check test audit ci"),
    ("Then", "explain graph init"),
    ("Work with findings", "baseline why prove"),
    ("Investigate a program", "run build hang model"),
    ("Look up", "config lints models completions man"),
];

/// The groups of flags. Any other flag is its command's own, and is listed first.
const FLAGS: [(&str, &str); 9] = [
    (
        "Under many schedules",
        "explore seed executions steps overlay add-test also schedules preemptions max-delay keep-runtime \
         stand-ins keep-std",
    ),
    ("Output", "format out color quiet verbose"),
    ("Lint levels", "allow warn deny fail-on fail-on-unread"),
    (
        "Changes and baselines",
        "since in-diff baseline no-baseline accept-new notes",
    ),
    ("Fixes", "fix dry-run allow-dirty allow-staged allow-no-vcs"),
    (
        "Packages and targets",
        "manifest-path package workspace exclude lib bins bin tests test examples example benches \
         bench all-targets",
    ),
    (
        "Features and cfgs",
        "features all-features no-default-features each-feature no-second-pass cfg target release \
         profile",
    ),
    ("Limits", "budget hang-after memory jobs"),
    (
        "Rarely needed",
        "witness propose also-check external-paths stats no-cache target-dir locked offline frozen",
    ),
];

/// The flags that mean something else in one command, and are among its own there.
const OWN_FLAGS: [(&str, &str); 5] = [
    ("audit", "target"),
    ("diff", "target"),
    ("graph", "propose"),
    ("rename", "target"),
    ("rename", "dry-run"),
];

/// Returns the parser of the command line.
pub(crate) fn command() -> Command {
    let command = with_grouped_flags(Cli::command());
    let styles = command.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());

    // Clap has one heading for all commands, so they are listed here.
    let mut lines = vec!["{about-with-newline}\n{usage-heading} {usage}".to_owned()];
    for (heading, names) in COMMANDS {
        lines.push(format!("\n{header}{heading}:{header:#}"));
        lines.extend(names.split(' ').filter_map(|name| {
            let about = command.find_subcommand(name)?.get_about()?;
            Some(format!("  {literal}{name:13}{literal:#}{about}"))
        }));
    }
    lines.push(
        "\n`cargo interlock COMMAND --help` lists a command's options. Without a command, those of \
         `check` apply.\n`--version` prints the version.{after-help}".to_owned(),
    );
    command.help_template(lines.join("\n"))
}

fn with_grouped_flags(mut command: Command) -> Command {
    for (heading, flags) in FLAGS {
        for (flag_idx, flag) in flags.split(' ').enumerate() {
            let found = command
                .get_arguments()
                .find(|arg| arg.get_long() == Some(flag));
            if let Some(id) = found.map(|arg| arg.get_id().clone())
                && !OWN_FLAGS.contains(&(command.get_name(), flag))
            {
                // This also moves the flag to the end, which puts the headings in order.
                command =
                    command.mut_arg(id, |arg| arg.help_heading(heading).display_order(flag_idx));
            }
        }
    }
    command.mut_subcommands(with_grouped_flags)
}
