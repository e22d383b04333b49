//! The provenance of an audit: the target's commit, the date and the command line.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use interlock_source::Workspace;

use crate::args::AuditArgs;
use crate::git::{commit_of, git, repository_root};

/// The first second of the year 10000, whose date does not fit a four-digit year.
const SECONDS_MAX: u64 = 253_402_300_800;

/// The git state of the target.
pub(crate) struct Checkout {
    /// The checked-out commit, or `None` if git is missing or does not track the target.
    pub(crate) commit: Option<String>,
    /// The ways in which the analysed source differs from the checked-out commit, or from the
    /// commit that the manifest names.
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
        differences.extend(commit.as_ref().and_then(|_| uncommitted(builds)));

        Checkout {
            commit,
            differences,
        }
    }
}

/// The files besides sources that decide which code is analysed.
const SETTINGS: [&str; 4] = [
    "Cargo.toml",
    "interlock.toml",
    "build.rs",
    ".cargo/config.toml",
];

/// Describes the analysed files that differ from the commit, if there are any.
fn uncommitted(builds: &[Workspace]) -> Option<String> {
    // Path dependencies may lie above the workspace's root, so git is asked about the whole
    // checkout.
    let root = builds[0].root();
    let top = repository_root(root).unwrap_or(root);
    let list = |args: &[&str]| -> Option<BTreeSet<PathBuf>> {
        let names = git(top, args)?;
        let names = names.split('\0').filter(|name| !name.is_empty());
        Some(names.map(|name| top.join(name)).collect())
    };
    let diff = [
        "diff",
        "--no-ext-diff",
        "--no-textconv",
        "--name-only",
        "-z",
        "HEAD",
        "--",
    ];
    let tracked = list(&["ls-tree", "-r", "-z", "--name-only", "HEAD"]);
    let (Some(changed), Some(tracked)) = (list(&diff), tracked) else {
        return Some("git could not say whether the tree is dirty".to_owned());
    };

    // Git lists a submodule in place of its files.
    let is_dirty = |file: &Path| {
        let listed = file.ancestors().find(|above| tracked.contains(*above));
        listed.is_none_or(|listed| changed.contains(listed))
    };
    let files = builds.iter().flat_map(Workspace::files);
    let mut dirty: BTreeSet<String> = files
        .filter(|file| is_dirty(&file.absolute))
        .map(|file| file.path.clone())
        .collect();

    let settings = changed
        .iter()
        .filter(|path| SETTINGS.iter().any(|name| path.ends_with(name)))
        .filter_map(|path| path.strip_prefix(root).ok());
    dirty.extend(settings.map(|path| path.to_string_lossy().replace('\\', "/")));
    for (_, folder) in builds.iter().flat_map(Workspace::packages) {
        let manifest = format!("{folder}/Cargo.toml");
        let is_changed = |path: PathBuf| changed.contains(&path);
        if folder.starts_with("..") && root.join(&manifest).canonicalize().is_ok_and(is_changed) {
            dirty.insert(manifest);
        }
    }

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
