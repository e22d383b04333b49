//! `cargo interlock init`, `config`, `completions` and `man`.

use std::path::Path;

use clap::CommandFactory;
use clap_mangen::Man;
use interlock_lints::{latest_release, lints};
use interlock_reports::internal::NextCommand;
use interlock_reports::{lock_order_table, order_table, visible};
use interlock_source::Sources;

use crate::args::{CiService, Cli, RootArgs, WorkspaceArgs};
use crate::config::Settings;
use crate::ending::{advised, command_line, print_next};
use crate::exit_code::{Outcome, UsageError};
use crate::output::{print, print_stderr, write_file};
use crate::{baseline, levels};

const BINARY: &str = "cargo-interlock";

/// The lint that is off by default, and that a new configuration offers to turn on.
const OFFERED_LINT: &str = "unawaited-task-handle";

/// Writes an initial `interlock.toml`. It changes no lint level now, but lints added in later
/// releases will only be notes.
pub(crate) fn init(args: &RootArgs) -> anyhow::Result<Outcome> {
    let (sources, settings) = read(args)?;
    let next = |purpose, command: &str| {
        let mut words = vec![command.to_owned()];
        words.extend(
            args.manifest_path
                .iter()
                .map(|path| format!("--manifest-path={}", path.display())),
        );
        NextCommand::new(purpose, command_line(&words))
    };
    if let Some(file) = settings.file {
        let problem = format!("{} has a configuration already", file.display());
        return Err(advised(UsageError(problem), next("to print it", "config")));
    }

    let release = latest_release();
    let mut text = format!(
        "# Lints of later releases are notes until this is raised.\nlints-as-of = \"{release}\"\n\n\
         # The lowest level that fails a run: note, warn or deny.\nfail-on = \"deny\"\n\n\
         # allow, note, warn or deny; for one member, [package.NAME.lints].\n[lints]\n"
    );
    let others = lints().filter(|lint| lint.id != OFFERED_LINT);
    text.extend(others.map(|lint| format!("# {} = \"{}\"\n", lint.id, lint.level)));
    text += &format!(
        "\n# A rule to opt in to: every task is awaited, or detached with `drop(handle)`.\n\
         # {OFFERED_LINT} = \"deny\"\n"
    );
    let file = crate::config::file_in(&sources.project.root);
    write_file(&file, &text)?;
    print_stderr(&format!(
        "wrote {}; edit it to set the levels of lints, and commit it",
        file.display()
    ));
    print_next(&next("to look for bugs, here and as a step in CI", "check"));
    Ok(Outcome::Clean)
}

/// Copies the library of scenarios into the workspace's root.
pub(crate) fn init_scenarios(args: &RootArgs) -> anyhow::Result<Outcome> {
    let (sources, _) = read(args)?;
    crate::scenario_library::add(&sources.project.root)
}

/// Writes the job for a CI service.
pub(crate) fn init_ci(args: &RootArgs, service: CiService) -> anyhow::Result<Outcome> {
    let (sources, _) = read(args)?;
    crate::ci::recipes::init(&sources.project.root, service)
}

/// Prints the configuration as TOML, with the origin of each value as a comment.
pub(crate) fn show_config(args: &RootArgs) -> anyhow::Result<Outcome> {
    let (sources, settings) = read(args)?;
    let root = &sources.project.root;
    let name = |file: &Path| {
        file.strip_prefix(root)
            .unwrap_or(file)
            .display()
            .to_string()
    };
    let file = settings.file.as_deref().map(name).unwrap_or_default();
    let line = |key: &str, value: &dyn std::fmt::Display, origin: &str| {
        format!("{:<44}# {origin}\n", format!("{key} = \"{value}\""))
    };

    let mut text = line(
        "fail-on",
        &settings.fail_on,
        if settings.has_fail_on {
            &file
        } else {
            "default"
        },
    );
    text += &match &settings.as_of {
        Some((release, _)) => line("lints-as-of", release, &file),
        None => line("lints-as-of", &latest_release(), "default: all lints"),
    };
    if !settings.skipped_features.is_empty() {
        text += &format!("skip-features = {:?} # {file}\n", settings.skipped_features);
    }

    text += "\n[lints]\n";
    for lint in lints() {
        let origin = match &settings.as_of {
            Some((_, lowered)) if lowered.contains(&lint.id) => "lints-as-of",
            _ if settings.lints.levels.contains_key(lint.id) => &file,
            _ => "default",
        };
        text += &line(lint.id, &settings.lints.level(lint), origin);
    }
    for (package, levels) in levels::of_packages(&sources, &settings)? {
        text += &format!("\n[package.{package}.lints]\n");
        text.extend(
            levels
                .iter()
                .map(|(lint, (level, origin))| line(lint, level, &name(origin))),
        );
    }

    for order in &settings.orders {
        text += &format!("\n# {file}\n{}", order_table(order));
    }
    // A file with several lists is named by one table.
    let mut lock_orders: Vec<_> = settings.lock_orders.iter().map(lock_order_table).collect();
    lock_orders.dedup();
    for table in lock_orders {
        text += &format!("\n# {file}\n{table}");
    }

    text += &format!(
        "\n# baseline: {}\n",
        if root.join(baseline::FILE).exists() {
            baseline::FILE
        } else {
            "none"
        }
    );
    let models = settings.models.iter().map(|own| {
        format!(
            "# library model of `{}`: {}:{}\n",
            own.krate,
            name(own.file.as_ref()),
            own.line
        )
    });
    text.extend(
        models.chain(
            settings
                .suites
                .iter()
                .map(|own| format!("# model-suite of `{}`: {file}\n", own.package)),
        ),
    );
    print(&visible(&text)).map(|()| Outcome::Clean)
}

/// Prints the completion script for a shell.
pub(crate) fn completions(shell: clap_complete::Shell) -> anyhow::Result<Outcome> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command().name(BINARY), BINARY, &mut script);
    print(&String::from_utf8_lossy(&script)).map(|()| Outcome::Clean)
}

/// Prints one man page that covers all subcommands.
pub(crate) fn man() -> anyhow::Result<Outcome> {
    let mut command = Cli::command().name(BINARY).disable_help_subcommand(true);
    command.build();

    let (top, mut page) = (Man::new(command.clone()), Vec::new());
    for section in [
        Man::render_title,
        Man::render_name_section,
        Man::render_synopsis_section,
        Man::render_extra_section,
    ] {
        section(&top, &mut page)?;
    }
    let mut page = String::from_utf8_lossy(&page).replace(".SH EXTRA", ".SH \"EXIT STATUS\"");

    for own in command
        .get_subcommands()
        .flat_map(|own| std::iter::once(own).chain(own.get_subcommands()))
    {
        let (man, mut part) = (Man::new(own.clone()), Vec::new());
        man.render_description_section(&mut part)?;
        man.render_options_section(&mut part)?;
        let heading = format!(".SH \"{}\"", own.get_bin_name().unwrap_or_default());
        page += &String::from_utf8_lossy(&part)
            .replace(".SH DESCRIPTION", &heading)
            .replace(".SH OPTIONS\n", "");
    }
    print(&page).map(|()| Outcome::Clean)
}

fn read(args: &RootArgs) -> anyhow::Result<(Sources, Settings)> {
    crate::run::read(
        &WorkspaceArgs {
            manifest_path: args.manifest_path.clone(),
            ..WorkspaceArgs::default()
        }
        .options(),
    )
}
