//! The circumstances of an audit: the commit that the target is at, the day, the command.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use interlock_source::Workspace;

use crate::args::AuditArgs;
use crate::git::{commit_of, git};

/// The first second of the year 10000, which has no date of four digits.
const SECONDS_MAX: u64 = 253_402_300_800;

/// The state of the target as git has it.
pub(crate) struct Checkout {
    /// `None` where git is missing, or knows nothing of the target.
    pub(crate) commit: Option<String>,
    /// The ways in which what was read is not that commit, or not the manifest's.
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

/// The sentence about files that were read and are not as the commit has them.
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

/// The day in UTC: that of `SOURCE_DATE_EPOCH`, or today.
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

/// The command with every option that changes a verdict.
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
