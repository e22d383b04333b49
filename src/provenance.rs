//! The provenance of an audit: the target's commit, the date and the command line.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use interlock_source::Workspace;

use crate::args::AuditArgs;
use crate::git::{commit_of, git};

/// The first second of the year 10000, whose date does not fit a four-digit year.
const SECONDS_MAX: u64 = 253_402_300_800;

/// The git state of the target.
pub(crate) struct Checkout {
    /// The checked-out commit, or `None` if git is missing or does not track the target.
    pub(crate) commit: Option<String>,
    /// The differences between the analysed source and that commit, or the manifest's commit.
    pub(crate) differences: Vec<String>,
}

impl Checkout {
    pub(crate) fn of(builds: &[Workspace], wanted: Option<&str>) -> Checkout {
        let root = builds[0].root();
        let resolved = |name: &str| commit_of(root, name);
        let tracked =
            git(root, &["ls-tree", "-r", "-z", "--name-only", "HEAD"]).unwrap_or_default();
        let commit = resolved("HEAD").filter(|_| !tracked.is_empty());

        let mut differences = Vec::new();
        match (&commit, wanted) {
            (None, Some(wanted)) => differences.push(format!(
                "git does not know the target: nothing shows that it is at `{wanted}`"
            )),
            (Some(commit), Some(wanted)) if resolved(wanted).as_ref() != Some(commit) => {
                differences.push(format!(
                    "the manifest names commit `{wanted}`, and the target is at `{commit}`"
                ));
            }
            _ => {}
        }
        differences.extend(
            commit
                .as_ref()
                .and_then(|_| uncommitted(builds, &tracked.split('\0').collect())),
        );

        Checkout {
            commit,
            differences,
        }
    }
}

/// Describes the analysed files that differ from the commit, if there are any.
fn uncommitted(builds: &[Workspace], tracked: &BTreeSet<&str>) -> Option<String> {
    let diff = [
        "diff",
        "--no-ext-diff",
        "--no-textconv",
        "--name-only",
        "--relative",
        "-z",
        "HEAD",
        "--",
    ];
    let Some(changed) = git(builds[0].root(), &diff) else {
        return Some("git could not say whether the tree is dirty".to_owned());
    };

    let read: BTreeSet<&str> = builds
        .iter()
        .flat_map(Workspace::files)
        .map(|file| file.path.as_str())
        .collect();
    let is_input = |path: &&str| {
        read.contains(path) || path.ends_with("Cargo.toml") || path.ends_with("interlock.toml")
    };
    let dirty: BTreeSet<&str> = changed
        .split('\0')
        .filter(is_input)
        .chain(read.difference(tracked).copied())
        .collect();

    let more = if dirty.len() > 1 {
        format!(" and {} more", dirty.len() - 1)
    } else {
        String::new()
    };
    Some(format!(
        "the tree is dirty: uncommitted changes in `{}`{more}",
        dirty.first()?
    ))
}

/// Returns the UTC date of `SOURCE_DATE_EPOCH`, or else today's.
pub(crate) fn today() -> String {
    let given = std::env::var("SOURCE_DATE_EPOCH")
        .ok()
        .and_then(|seconds| seconds.parse().ok());
    let now = || {
        SystemTime::UNIX_EPOCH
            .elapsed()
            .unwrap_or_default()
            .as_secs()
    };
    let time = SystemTime::UNIX_EPOCH
        + Duration::from_secs(given.unwrap_or_else(now).min(SECONDS_MAX - 1));
    humantime::format_rfc3339_seconds(time)
        .to_string()
        .chars()
        .take_while(|c| *c != 'T')
        .collect()
}

/// Returns the command line, with every option that affects a verdict.
pub(crate) fn command_line(args: &AuditArgs) -> String {
    let quoted = |word: &str| match word
        .chars()
        .all(|c| c.is_alphanumeric() || "-_./=".contains(c))
    {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    };

    let mut words = vec![format!(
        "cargo interlock audit {}",
        quoted(&args.manifest.to_string_lossy())
    )];
    words.extend(
        args.target
            .iter()
            .map(|target| format!("--target {}", quoted(&target.to_string_lossy()))),
    );
    words.extend(
        args.features
            .iter()
            .map(|feature| format!("--features {}", quoted(feature))),
    );
    words.extend(args.cfgs.iter().map(|cfg| format!("--cfg {}", quoted(cfg))));
    words.extend(args.no_controls.then(|| "--no-controls".to_owned()));
    words.join(" ")
}
