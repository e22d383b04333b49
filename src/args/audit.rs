//! The arguments of `cargo interlock audit`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::{CargoArgs, ModelLimitArgs, PackageArgs};

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct AuditArgs {
    #[command(subcommand)]
    pub(crate) command: Option<AuditCommand>,
    /// The audit manifest, its directory, or a directory of audits; by default `audit.toml`, or else
    /// every audit in `audits/`
    #[arg(value_name = "MANIFEST")]
    pub(crate) manifest: Option<PathBuf>,
    /// Write an audit of the fix in this commit, or in the range `BASE..HEAD`, and run it;
    /// looks for a test that fails only without the fix: among those with saved schedules, those that
    /// it adds or changes, and a few older ones that reach its changes
    #[arg(long, value_name = "REV", conflicts_with_all = ["manifest", "target", "claims", "no_controls", "recorded"])]
    pub(crate) from_fix: Option<String>,
    /// With --from-fix: the workspace's Cargo.toml; by default the nearest above the current
    /// directory
    #[arg(
        long,
        value_name = "PATH",
        requires = "from_fix",
        conflicts_with = "manifest"
    )]
    pub(crate) manifest_path: Option<PathBuf>,
    /// With --from-fix: also try this test, which the commit does not add; may be repeated
    #[arg(
        long = "test",
        value_name = "NAME",
        requires = "from_fix",
        conflicts_with = "manifest"
    )]
    pub(crate) tests: Vec<String>,
    /// With --from-fix: inject faults into the tests even if the fix concerns no error or cancel
    #[arg(long, requires = "from_fix", conflicts_with_all = ["manifest", "no_run"])]
    pub(crate) faults: bool,
    /// With --from-fix: the largest number of static claims, and of tests of each kind that are tried
    #[arg(long, value_name = "N", default_value_t = 20, requires = "from_fix", conflicts_with = "manifest", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) limit: u16,
    #[command(flatten)]
    pub(crate) decide: DecideArgs,
    /// Write report.md and report.html to this directory instead of printing the report; with
    /// several audits, to one subdirectory each; with --from-fix, audit.toml too
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    /// markdown, html, json, sarif, junit, github-summary or in-toto; `FORMAT=PATH` writes to a
    /// file; may be repeated
    #[arg(
        long = "format",
        visible_alias = "message-format",
        value_name = "FORMAT[=PATH]"
    )]
    pub(crate) message_format: Vec<String>,
    /// Save the verdicts in verdicts.json next to the manifest
    #[arg(long, conflicts_with_all = ["recorded", "claims", "no_controls", "no_run"])]
    pub(crate) record: bool,
    /// Check only the source, and take all other results from verdicts.json; a claim
    /// is STALE if its source has changed since
    #[arg(long, conflicts_with_all = ["no_controls", "no_run"])]
    pub(crate) recorded: bool,
    /// Do not fail for claims that are NOT RUN
    #[arg(long)]
    pub(crate) allow_not_run: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AuditCommand {
    /// Compare an audit's verdicts in two saved results or commits
    Diff(AuditDiffArgs),
    /// Draft a manifest from today's findings and lock order, or from a commit that fixes a bug
    New(AuditNewArgs),
    /// Update manifests after a function, type, field or lock was renamed, and show the edit
    Rename(AuditRenameArgs),
    /// Convert older drafts, so that an edit without a known bug fails only if its old code is back
    Upgrade(AuditUpgradeArgs),
}

/// The options that affect how claims are decided.
#[derive(Args, Debug)]
pub(crate) struct DecideArgs {
    /// A local checkout of the audited code, if the manifest names a repository
    #[arg(long, value_name = "DIR")]
    pub(crate) target: Option<PathBuf>,
    /// Enable a cfg in every analysed build, such as `loom` or `key="value"`;
    /// `not(debug_assertions)` disables one
    #[arg(long = "cfg", value_name = "CFG")]
    pub(crate) cfgs: Vec<String>,
    /// Check only the claim with this id; may be repeated
    #[arg(long = "claim", value_name = "ID")]
    pub(crate) claims: Vec<String>,
    /// Check the claims without putting their bugs back; no claim can be VERIFIED then
    #[arg(long)]
    pub(crate) no_controls: bool,
    /// Do not build or run anything; claims that have a model or test are then NOT RUN
    #[arg(long)]
    pub(crate) no_run: bool,
    #[command(flatten)]
    pub(crate) limits: ModelLimitArgs,
    /// Number of models and tests that run in parallel; by default the number of processors
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) jobs: Option<u16>,
    #[command(flatten)]
    pub(crate) cargo: CargoArgs,
    #[command(flatten)]
    pub(crate) selection: PackageArgs,
    /// Do not print progress to stderr
    #[arg(long, short)]
    pub(crate) quiet: bool,
    /// Also show cargo's output for the copies that have the old code
    #[arg(long, short, conflicts_with = "quiet")]
    pub(crate) verbose: bool,
}

#[derive(Args, Debug)]
pub(crate) struct AuditDiffArgs {
    /// A verdicts.json or JSON report, or a git revision to audit
    pub(crate) old: String,
    /// The same for the later state
    pub(crate) new: String,
    /// The audit manifest or its directory, for revisions
    #[arg(value_name = "MANIFEST", default_value = "audit.toml")]
    pub(crate) manifest: PathBuf,
    #[command(flatten)]
    pub(crate) decide: DecideArgs,
    /// markdown or json; `FORMAT=PATH` writes to a file; may be repeated
    #[arg(
        long = "format",
        visible_alias = "message-format",
        value_name = "FORMAT[=PATH]"
    )]
    pub(crate) message_format: Vec<String>,
}

#[derive(Args, Debug)]
pub(crate) struct AuditNewArgs {
    /// The workspace's Cargo.toml; by default the nearest above the current directory
    #[arg(long, value_name = "PATH")]
    pub(crate) manifest_path: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) cargo: CargoArgs,
    #[command(flatten)]
    pub(crate) selection: PackageArgs,
    /// Enable a custom cfg, such as `loom` or `key="value"`
    #[arg(long = "cfg", value_name = "CFG")]
    pub(crate) cfgs: Vec<String>,
    /// Write audit.toml to this directory instead of printing it; an existing one is never replaced
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    /// Propose claims whose checks fail before this commit or range (`BASE..HEAD`), and not after it
    #[arg(long, value_name = "REV")]
    pub(crate) from_fix: Option<String>,
    /// The largest number of claims about findings, and of offered tests
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) limit: u16,
    /// Do not print progress, and do not check the new claims
    #[arg(long, short)]
    pub(crate) quiet: bool,
}

#[derive(Args, Debug)]
pub(crate) struct AuditRenameArgs {
    /// The name in the manifest, such as `Till::coins`; by default the renames are detected
    #[arg(requires = "new")]
    pub(crate) old: Option<String>,
    /// The name in today's source, such as `cash` or `Till::cash`
    pub(crate) new: Option<String>,
    /// The audit manifest, its directory, or a directory of audits; by default `audit.toml`, or else
    /// every audit in `audits/`
    #[arg(long, value_name = "MANIFEST")]
    pub(crate) audit: Option<PathBuf>,
    /// A local checkout of the audited code, if the manifest names a repository
    #[arg(long, value_name = "DIR")]
    pub(crate) target: Option<PathBuf>,
    /// Show the edit without making it
    #[arg(long)]
    pub(crate) dry_run: bool,
}

#[derive(Args, Debug)]
pub(crate) struct AuditUpgradeArgs {
    /// The audit manifest, its directory, or a directory of audits; by default `audit.toml`, or else
    /// every audit in `audits/`
    #[arg(value_name = "MANIFEST")]
    pub(crate) manifest: Option<PathBuf>,
    /// A local checkout of the audited code, if the manifest names a repository
    #[arg(long, value_name = "DIR")]
    pub(crate) target: Option<PathBuf>,
    /// Show the edit without making it
    #[arg(long)]
    pub(crate) dry_run: bool,
}
