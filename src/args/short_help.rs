//! The pages that `-h` prints. Each fits one screen, and leaves the rest to `--help`.

use std::ffi::OsString;

use clap::Command;

const TOP: &str = "\
Finds deadlocks, races and hangs in Rust workspaces.

Usage: cargo interlock COMMAND [OPTIONS]

Start with these:
  check    Find deadlocks by reading the source (the default)
  test     Find deadlocks and races by running your tests
  audit    Verify a fix, and keep its bug from coming back
  ci       Do all three as one CI job, with one summary

Then:
  explain  Describe a lint or a finding, with examples
  graph    Draw which lock is taken while which is held
  init     Write interlock.toml, to set the levels of lints

Examples:
  cargo interlock check
  cargo interlock test --explore
  cargo interlock audit --from-fix HEAD

`cargo interlock check -h` shows how to use a command.
`cargo interlock --help` lists all commands, and the exit codes.
";

const CHECK: &str = "\
Find deadlocks by reading the source. Nothing is compiled or run.

Usage: cargo interlock check [OPTIONS] [PATH]...

Examples:
  cargo interlock check
  cargo interlock check src/cache --fail-on warn
  cargo interlock check --since origin/main

What to check:
  [PATH]...               Report only findings in these directories or files
  -p, --package NAME      Report only findings in this package
      --since REV         Report only findings that your branch adds to REV
      --all-targets       Read tests, examples and benchmarks too
  -F, --features LIST     Turn these features on

Levels (only a `deny` finding fails the run):
  -A, --allow LINT        Turn a lint off
  -W, --warn LINT         Turn a lint on, as a warning
  -D, --deny LINT         Fail if a lint is sure of a bug
      --fail-on LEVEL     Fail on `warn` or `note` too

Output:
      --format FORMAT     human, full, short, json, html, sarif and more;
                          FORMAT=PATH writes a file
      --fix               Edit the source where an automatic fix is known

`cargo interlock lints` lists the lints.
`cargo interlock check --help` lists all options.
";

const TEST: &str = "\
Find deadlocks and races by running your tests, which need no change.

Usage: cargo interlock test [OPTIONS] [ARGUMENTS OF CARGO TEST]

Examples:
  cargo interlock test
  cargo interlock test --explore
  cargo interlock test --explore -p store --lib flaky_test --executions 50000

By default, each test runs once. The locks that it takes are recorded, to
predict deadlocks and to explain a test that hangs.
      --hang-after TIME   End a test that has waited this long, such as 5s
      --nextest           Run each test in its own process, as nextest does

To find why a test is flaky (needs Linux):
      --explore           Run each test many times, and switch between its
                          threads and tasks at different points each time
      --executions N      Run each test N times
      --since REV         Only the tests that execute your changes since REV
      --seed N            Try a different set of thread schedules
      --faults            Also fail writes, cancel futures and shrink queues
      --replay TOKEN      Repeat a failure, by the token or name that it printed
      --accept            Accept today's failures, and fail only on new ones

Output:
      --format FORMAT     human, json, junit, markdown, html or github;
                          FORMAT=PATH writes a file

`cargo interlock test --help` lists all options.
";

const AUDIT: &str = "\
Verify a fix, and keep its bug from coming back. An audit is a file of claims
about your code, with checks that pass now and fail when the bug is put back.

Usage: cargo interlock audit [OPTIONS] [DIR]

Examples:
  cargo interlock audit --from-fix HEAD --out audits/my-fix
  cargo interlock audit

Write an audit:
      --from-fix REV      The commit of the fix, or a range such as main..HEAD
      --test NAME         Also try this test, which existed before the fix
      --out DIR           Save audit.toml, report.md and report.html here

Run saved audits:
  [DIR]                   One audit's directory; by default all in audits/
      --claim ID          Check only this claim

Both:
      --no-run            Only read the source; do not build or run tests
      --format FORMAT     markdown, html, json, junit, sarif and more;
                          FORMAT=PATH writes a file

The usual verdicts:
  VERIFIED      ok: the checks pass, and catch the old bug
  GUARDED       ok: the same, but the report has an open point
  REFUTED       FAILED: the bug is in the code
  INCONCLUSIVE  incomplete: the audit cannot tell, and says why

`cargo interlock audit --help` lists all options and subcommands.
";

const EXPLAIN: &str = "\
Describe a lint or a finding, with examples.

Usage: cargo interlock explain LINT|ID

Examples:
  cargo interlock explain lock-order-inversion
  cargo interlock explain de3fa7ef --all-targets

`check` prints an id under each finding. With an id, pass the features, targets
and lint levels that `check` had.

`cargo interlock lints` lists the lints.
`cargo interlock explain --help` lists all options.
";

const GRAPH: &str = "\
Draw which lock is taken while which is held. A cycle is a possible deadlock.

Usage: cargo interlock graph [OPTIONS]

Examples:
  cargo interlock graph --format svg=locks.svg
  cargo interlock graph --format html=locks.html --focus Shop::till

Options:
      --format FORMAT     dot (the default), svg, html, mermaid or json;
                          FORMAT=PATH writes a file
      --focus LOCK        Draw only this lock and its neighbours
  -p, --package NAME      Draw only this package's locks and their neighbours
      --since REV         List the lock orders that your branch adds to REV
      --held-at FILE:LINE List the locks that are held at this line

`cargo interlock graph --help` lists all options.
";

/// Gives the parser its short pages, if the command line asks for help with `-h`.
pub(crate) fn with_short_help(parser: Command, arguments: &[OsString]) -> Command {
    let help_flag = arguments
        .iter()
        .find(|word| *word == "-h" || *word == "--help");
    if help_flag.is_none_or(|flag| flag != "-h") {
        return parser;
    }
    parser
        .override_help(TOP)
        .mut_subcommand("check", |check| check.override_help(CHECK))
        .mut_subcommand("test", |test| test.override_help(TEST))
        .mut_subcommand("audit", |audit| audit.override_help(AUDIT))
        .mut_subcommand("explain", |explain| explain.override_help(EXPLAIN))
        .mut_subcommand("graph", |graph| graph.override_help(GRAPH))
}
