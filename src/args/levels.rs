//! The options `-A`, `-W` and `-D`. The last one given for a lint wins.

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use interlock_lints::{Level, find, lints, normalised_id};

const FLAGS: [(&str, char, Level, &str); 3] = [
    (
        "allow",
        'A',
        Level::Allow,
        "Turn a lint off; `all` names every lint",
    ),
    ("warn", 'W', Level::Warn, "Make a lint warn"),
    (
        "deny",
        'D',
        Level::Deny,
        "Make a lint fail the run where it is sure of a bug; `-D warnings` is `--fail-on warn`",
    ),
];

/// The lint levels set on the command line.
#[derive(Clone, Debug, Default)]
pub(crate) struct LevelArgs {
    /// The lints and their levels, in command-line order.
    pub(crate) levels: Vec<(String, Level)>,
    pub(crate) denies_warnings: bool,
    /// The options that gave `levels`, as arguments of this tool.
    pub(crate) flags: Vec<String>,
}

impl FromArgMatches for LevelArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<LevelArgs, clap::Error> {
        let mut given = Vec::new();
        for (flag, _, level, _) in FLAGS {
            let names = matches.get_many::<String>(flag).into_iter().flatten();
            given.extend(
                matches
                    .indices_of(flag)
                    .into_iter()
                    .flatten()
                    .zip(names)
                    .map(|(at, name)| (at, name, level, flag)),
            );
        }
        given.sort_unstable();

        let mut args = LevelArgs::default();
        for (_, name, level, flag) in given {
            if name != "warnings" {
                args.flags.push(format!("--{flag}={name}"));
            }
            args.denies_warnings |= name == "warnings";
            args.levels.extend(
                lints()
                    .filter(|lint| name == "all" || name == lint.id)
                    .map(|lint| (lint.id.to_owned(), level)),
            );
        }
        Ok(args)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        LevelArgs::from_arg_matches(matches).map(|args| *self = args)
    }
}

impl Args for LevelArgs {
    fn augment_args(command: Command) -> Command {
        command.args(FLAGS.map(|(flag, short, level, help)| {
            let known =
                move |name: &str| match normalised_id(name.trim_start_matches("interlock::")) {
                    name if name == "all" || (name == "warnings" && level == Level::Deny) => {
                        Ok(name)
                    }
                    name => find(&name).map(|_| name),
                };
            let arg = Arg::new(flag)
                .long(flag)
                .short(short)
                .value_name("LINT")
                .help(help);
            arg.action(ArgAction::Append)
                .value_delimiter(',')
                .value_parser(known)
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        LevelArgs::augment_args(command)
    }
}
